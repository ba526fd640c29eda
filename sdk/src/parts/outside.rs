//! For a storage with the interface `outside-fence`: lifts a fence that an earlier machine or cluster has left.
//!
//! `docs/writing-plugins/fences.md` lists what the manifest needs.

use crate::prelude::*;
pub use arcus_contract::outside::PROGRAM;
use arcus_contract::outside::USED;
use std::collections::BTreeSet;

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
        node: &Node,
        path: &str,
        installed: &[Planned],
        plan: &mut Plan,
    ) -> Vec<Planned> {
        let routes: Observed<Vec<_>> = self.routes.iter().cloned().collect();
        let (Known(mounts), Known(used), Known(routes)) = (&self.mounts, &self.used, routes) else {
            let later = plan.deferred("unblock", node, "it answers", &["command", "wait"]);
            return vec![later.after(installed)];
        };
        // From the first mount on, only the agent knows whether a fence may end.
        if mounts.iter().any(|it| it.target == path) {
            return Vec::new();
        }
        let mut addresses = BTreeSet::from_iter(routes.iter().filter_map(source));
        addresses.insert(node.address.clone());
        let step = |address: String| {
            let list = [probe::query("blocked", []).on(node)];
            let step = match used {
                None => {
                    let expect = format!("the storage accepts {address}");
                    let remove = plan.command("unblock", node, [PROGRAM, "remove", &address]);
                    remove.until(list, expect, 30)
                }
                // An old pod could still write.
                Some(_) => {
                    let expect = format!(
                        "the storage accepts {address}; if not, reboot {}",
                        node.name
                    );
                    plan.wait("unblock", node, list, &expect, 30)
                }
            };
            let title = format!("lift an old fence of {address}, if there is one");
            (step.of(format!("{address}@{}", node.name)).title(title)).after(installed)
        };
        addresses.into_iter().map(step).collect()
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
    let address = case.subject().split('@').next().unwrap_or_default();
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
