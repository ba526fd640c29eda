//! For a storage with the interface `outside-fence`: lifts a fence that an earlier machine or cluster has left.
//!
//! `docs/writing-plugins/fences.md` lists what the manifest needs.

use crate::prelude::*;
pub use arcus_contract::outside::PROGRAM;
use arcus_contract::outside::USED;
use std::collections::BTreeMap;

probes! {
    /// What one node knows. `offer`: that of the storage.
    pub struct Leftover(offer: &StorageOffer) {
        mounts: Observed<Vec<Mounted>> = probe::mounts(),
        used: Observed<Option<FileFact>> = probe::file(USED),
        routes: Vec<Observed<Output>> =
            Vec::from_iter(offer.servers.iter().map(|(host, _)| probe::query("route", [host.as_str()]))),
    }
}

impl Leftover {
    /// Adds the steps `unblock`, which the first mount at `path` must wait for. `installed`: the steps that [`PROGRAM`] needs.
    pub fn plan(
        &self,
        offer: &StorageOffer,
        node: &Node,
        path: &str,
        installed: &[Planned],
        plan: &mut Plan,
    ) -> Vec<Planned> {
        // From the first mount on, only the agent knows whether a fence may end.
        if matches!(&self.mounts, Known(all) if all.iter().any(|it| it.target == path)) {
            return Vec::new();
        }
        // A step has the name of a server: that is known before the node answers, and its own address is not.
        let hosts = offer.servers.iter().map(|(host, _)| host.as_str());
        let step = |(server, route): (&str, &Observed<Output>)| {
            let probes = [probe::query("blocked", []), probe::query("route", [server])];
            let probes = probes.map(|it| it.on(node));
            let address = route.known().and_then(source);
            let step = match (&self.used, address) {
                (Known(None), Some(address)) => {
                    let expect = format!("the storage accepts {address}");
                    let remove = plan.command("unblock", node, [PROGRAM, "remove", &address]);
                    remove.until(probes, expect, 30)
                }
                // An old pod could still write.
                (Known(Some(_)), Some(address)) => {
                    let name = &node.name;
                    let expect = format!("the storage accepts {address}; if not, reboot {name}");
                    plan.wait("unblock", node, probes, &expect, 30)
                }
                _ => {
                    let until = format!("it has a route to {server}");
                    plan.deferred("unblock", node, &until, &["command", "wait"])
                }
            };
            let title = format!("ask {server} to lift an old fence of the node, if there is one");
            (step.of(format!("{server}@{}", node.name)).title(title))
                .known(&self.mounts)
                .after(installed)
        };
        let routes = BTreeMap::from_iter(hosts.zip(&self.routes));
        routes.into_iter().map(step).collect()
    }
}

/// The node's own address in the output of `ip route get`.
fn source(route: &Output) -> Option<String> {
    let text = route.text();
    let mut words = text.split_whitespace().skip_while(|it| *it != "src");
    words.nth(1).map(str::to_owned)
}

/// Evaluates `unblock`.
pub fn is_lifted<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let Some(address) = source(case.query("route")?) else {
        return unmet("the node has no route to the storage");
    };
    let list = case.query("blocked")?;
    if !list.is_ok() {
        let said = String::from_utf8_lossy(&list.stderr);
        return unmet(format!("{PROGRAM} fails: {}", said.trim()));
    }
    match list.text().lines().any(|it| it.trim() == address) {
        true => unmet(format!("{address} is blocked")),
        false => met(),
    }
}
