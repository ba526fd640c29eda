//! Work that is not finished, for `arcus status`.

use crate::layout::control_planes;
use arcus_sdk::prelude::*;

/// An upgrade, a reboot or a removal of this node that has begun and not ended. `note`: why Arcus keeps new pods away, see
/// [`crate::admin::close`].
pub fn closed(node: &Node, note: &Observed<Option<FileFact>>) -> Option<Problem> {
    let work = note.known()?.as_ref()?.text();
    let message = format!(
        "the {} of {} has not finished, so it accepts no new pods, or its pods with a local volume are not back",
        work.trim(),
        node.name
    );
    Some(problem("kubernetes.closed", message).on(node).help(
        "`arcus apply` continues an upgrade, and opens the node again; `arcus node remove` continues a removal",
    ))
}

/// Control planes that etcd lacks. `members`: how many it has.
pub fn missing_members<C>(cluster: &Cluster<C>, members: usize) -> Option<Problem> {
    let planes = control_planes(cluster).len();
    let tolerated = members.saturating_sub(1) / 2;
    let message = format!(
        "{members} of {planes} control planes are members of etcd, which tolerates {tolerated} failures"
    );
    (members < planes).then(|| {
        problem("kubernetes.planes-missing", message).help("run `arcus apply` to add the others")
    })
}
