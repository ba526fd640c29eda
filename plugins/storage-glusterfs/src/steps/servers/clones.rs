//! Cloned machines have the same glusterd UUID. gluster refuses them as peers, but only after others have joined.

use crate::config::Config;
use crate::config::layout::storage;
use crate::facts::identity;
use arcus_sdk::contract::facts::Fact;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// A storage node with its UUID.
pub struct Member<'a> {
    pub node: &'a Node,
    pub uuid: Option<&'a str>,
    /// It has peers or volumes, which a new UUID would break.
    pub is_used: bool,
    /// The step that runs its glusterd.
    pub daemon: &'a Planned,
}

/// Gives clones a UUID of their own. Returns the steps, which come before the first peer.
pub fn plan(cluster: &Cluster<Config>, members: &[Member<'_>], plan: &mut Plan) -> Vec<Planned> {
    let mut by_uuid: BTreeMap<&str, Vec<&Member<'_>>> = BTreeMap::new();
    for member in members {
        if let Some(uuid) = member.uuid {
            by_uuid.entry(uuid).or_default().push(member);
        }
    }
    let mut steps = Vec::new();
    for (uuid, mut same) in by_uuid {
        // The first one keeps it.
        same.sort_by_key(|member| !member.is_used);
        let (first, clones) = same.split_first().expect("each UUID has a node");
        for clone in clones {
            if clone.is_used {
                plan.problem(both_used(uuid, first.node, clone.node));
                continue;
            }
            let step = plan
                .command(
                    "new-id",
                    clone.node,
                    ["gluster", "--mode=script", "system::", "uuid", "reset"],
                )
                .until(
                    identity::ask().on_each(storage(cluster)),
                    "no other storage node has the UUID of its glusterd",
                    20,
                )
                .title(format!(
                    "give glusterd a new UUID: {} has the same",
                    first.node.name
                ))
                .after([clone.daemon]);
            steps.push(step);
        }
    }
    steps
}

fn both_used(uuid: &str, first: &Node, clone: &Node) -> Problem {
    let message = format!(
        "{} and {} have the same glusterd UUID {uuid}, and both have peers or volumes",
        first.name, clone.name
    );
    problem("gluster.same-uuid", message).on(clone).help(
        "one is a clone of the other: on the clone, stop glusterd and rename /var/lib/glusterd, then run `arcus apply`",
    )
}

/// Evaluates `new-id`: the node's UUID is unique.
pub fn is_unique(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    let (mut own, mut others) = (None, Vec::new());
    for (request, answer) in (0..case.len()).filter_map(|place| case.raw(place)) {
        let Ok(Fact::File(Some(info))) = answer else {
            continue;
        };
        let uuid = identity::uuid(info);
        if request.node == node.name {
            own = uuid;
        } else {
            others.push((request.node.as_str(), uuid));
        }
    }
    match others
        .iter()
        .find(|(_, uuid)| uuid.is_some() && *uuid == own)
    {
        Some((other, _)) => unmet(format!("{other} has the same UUID")),
        None => met(),
    }
}
