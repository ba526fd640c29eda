//! The questions of a repair. Each plugin gives the evidence that its own software has left on the machines.

use crate::prelude::*;
use std::net::IpAddr;

/// The old address, if the machine has moved. `stored`: the one that the software has written down for this machine. A host
/// name proves nothing.
pub fn moved_from<'a>(
    stored: Option<&'a str>,
    interfaces: &Observed<Vec<NetworkInterface>>,
) -> Option<&'a str> {
    let is_lost = |old: &&str| interfaces.is_known_and(|it| it.with_address(old).is_none());
    stored
        .filter(|it| it.parse::<IpAddr>().is_ok())
        .filter(is_lost)
}

/// The machines that lack the software's state. `has_state` gives `None` without an answer, and such a machine is not new.
pub fn new_machines<'a>(
    nodes: impl IntoIterator<Item = &'a Node>,
    has_state: impl Fn(&Node) -> Option<bool>,
) -> Vec<&'a Node> {
    Vec::from_iter(nodes.into_iter().filter(|it| has_state(it) == Some(false)))
}

/// Whether the others are no majority, if this many of all members are gone.
pub fn lacks_majority(gone: usize, members: usize) -> bool {
    gone > 0 && gone * 2 >= members
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_evidence_proves_nothing() {
        let (none, silent) = (Known(vec![]), Unknown(problem("node.timeout", "no answer")));
        assert_eq!(moved_from(Some("10.0.0.1"), &none), Some("10.0.0.1"));
        assert_eq!(moved_from(Some("10.0.0.1"), &silent), None);
        assert_eq!(moved_from(Some("node1"), &none), None);
        let found = [(0, 0), (1, 3), (2, 3), (1, 2)].map(|(gone, all)| lacks_majority(gone, all));
        assert_eq!(found, [false, false, true, true]);
    }
}
