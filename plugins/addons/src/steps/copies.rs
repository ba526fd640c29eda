//! Keeps an add-on from starting on an empty PVC while the files of the deleted one still exist.

use super::change::Change;
use crate::config::Config;
use crate::facts::state::State;
use arcus_sdk::deleted::{self, Kept};
use arcus_sdk::prelude::*;

object! {
    struct Claim in "v1/persistentvolumeclaims" {
        namespace: String = "metadata.namespace",
        name: String = "metadata.name",
    }
}

/// The last copy of each claim that does not exist, unless the operator has reserved one for it.
pub fn orphans(cluster: &Cluster<Config>, leader: &Node) -> Result<Vec<Kept>, Problem> {
    let is_mounted = shared::attached(cluster).is_some_and(|it| it.nodes.contains(&leader.name));
    if cluster.offers.agent.is_none() || !is_mounted {
        return Ok(Vec::new());
    }
    // Before the first apply has mounted the storage, it has no copies.
    let mounts = cluster.ask_one(leader, probe::mounts()).or_problem()?;
    if !deleted::roots(cluster)
        .iter()
        .all(|root| mounts.iter().any(|it| it.live && it.target == *root))
    {
        return Ok(Vec::new());
    }
    let mut all = deleted::look(cluster, leader)?;
    all.retain(|it| it.is_reserved() || it.is_last_state() && !it.is_empty);
    if all.is_empty() {
        return Ok(all);
    }
    let present = cluster
        .ask_node(leader, probe::list::<Claim>())
        .or_problem()?;
    all.retain(|copy| {
        !present
            .iter()
            .any(|it| copy.belongs_to(&it.namespace, &it.name))
    });
    all.sort_by_cached_key(|it| {
        (
            it.claim().map(|it| format!("{}/{}", it.0, it.1)),
            !it.is_reserved(),
        )
    });
    all.dedup_by(|later, first| later.claim() == first.claim());
    all.retain(|it| !it.is_reserved());
    Ok(all)
}

/// Asks for consent if the run of Helm would create such a claim.
pub fn guard(change: &mut Change, orphans: &[Kept], preview: &State) {
    for copy in orphans {
        let Some((namespace, name)) = copy.claim() else {
            continue;
        };
        let mut wanted = preview
            .wanted
            .iter()
            .filter(|it| preview.namespace_of(it) == namespace);
        // A StatefulSet that exists creates its claims without Helm.
        if wanted.any(|it| it.creates_claim(name) && it.find_in(&preview.live, namespace).is_none())
        {
            change.lines.extend([
                format!("would start with an empty {namespace}/{name}, whose files were {}", copy.origin()),
                format!("to take those, first run `arcus restore --claim {namespace}/{name} --deleted`; to start empty, accept the loss"),
            ]);
            change.risks.retain(|it| *it != Disruption::Data);
            change.risks.push(Disruption::Data);
        }
    }
}
