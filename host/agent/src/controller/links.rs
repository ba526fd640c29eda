//! Notices a node that reaches the API but not the storage, from the reports of all nodes.
//!
//! The time counts only while the fault is clearly that of this node. So after an outage of the whole storage, or after
//! a fence, a node that connects later than the others has its full time.

use std::collections::{BTreeMap, BTreeSet};

use super::phases;
use crate::config::Config;
use crate::state::Report;

/// Rounds of the detector without the storage until a node is fenced.
pub const CUT_ROUNDS: u32 = 30;
/// Rounds with the storage until it gets pods again. A link that returns for a moment must not attract them.
const STEADY_ROUNDS: u32 = 10;

/// A node that is not silent, in one round.
pub struct Seen {
    pub report: Report,
    /// Its agent still reports.
    pub is_current: bool,
    pub is_lost: bool,
}

/// For how many rounds a node has been in each state.
#[derive(Debug, Default, Clone, Copy)]
pub struct Link {
    cut: u32,
    working: u32,
}

impl Link {
    pub fn is_cut(self) -> bool {
        self.cut >= CUT_ROUNDS
    }

    pub fn is_steady(self) -> bool {
        self.working >= STEADY_ROUNDS
    }

    pub fn record(&mut self, config: &Config, node: &str, all: &BTreeMap<&str, Seen>) {
        let count = |rounds: u32, lasts| if lasts { rounds.saturating_add(1) } else { 0 };
        self.cut = count(self.cut, is_cut(config, node, all));
        self.working = count(self.working, all.get(node).is_some_and(Seen::works));
    }
}

impl Seen {
    fn works(&self) -> bool {
        self.is_current && has_storage(&self.report) && !self.report.paused
    }
}

pub fn has_storage(report: &Report) -> bool {
    report.mounted && !report.disconnected
}

/// Whether the node lacks the storage, and a fence would help its pods.
fn is_cut(config: &Config, node: &str, all: &BTreeMap<&str, Seen>) -> bool {
    let complains = |it: &Seen| it.is_current && it.report.disconnected && !it.is_lost;
    if !all.get(node).is_some_and(complains) {
        return false;
    }
    // A server that cannot follow the controller can still have an earlier fence of this node.
    let explains = |(name, Seen { report, .. }): (&&str, &Seen)| {
        let mut fenced = report.fences.iter().filter_map(|id| id.split(' ').next());
        report.paused || report.migrated || config.is_server(name) && fenced.any(|it| it == node)
    };
    let others = config.pod_nodes().filter(|it| it.name != node);
    let others = Vec::from_iter(others.map(|it| all.get(it.name.as_str())));
    let working = (others.iter().flatten()).filter(|it| it.works() && !it.is_lost);
    let current = all.iter().filter(|(_, it)| it.is_current);
    let can_confirm = BTreeSet::from_iter(current.map(|(name, _)| name.to_string()));
    2 * working.count() > others.len()
        && !all.iter().any(explains)
        && phases::holds(config.fence.as_ref(), &can_confirm)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The link of k1 after these rounds. Each has a letter for each node: `w` works, `d` disconnected, `s` slow, `m`
    /// migrated, `f` has a fence of k1, `l` lost and disconnected, `-` no longer reports.
    fn after(config: &Config, rounds: &[(&str, u32)]) -> Link {
        let seen = |sign| Seen {
            report: Report {
                mounted: sign != 's',
                disconnected: "dl".contains(sign),
                migrated: sign == 'm',
                fences: BTreeSet::from_iter((sign == 'f').then(|| "k1 then".into())),
                ..Report::default()
            },
            is_current: sign != '-',
            is_lost: sign == 'l',
        };
        let mut link = Link::default();
        for (signs, count) in rounds {
            let all = ["k1", "k2", "k3"]
                .into_iter()
                .zip(signs.chars().map(seen))
                .collect();
            (0..*count).for_each(|_| link.record(config, "k1", &all));
        }
        link
    }

    #[test]
    fn only_thirty_rounds_in_a_row_with_a_fault_of_this_node_count() {
        let mut config = Config::example("k2");
        assert!(after(&config, &[("dww", 30)]).is_cut());
        for other in [
            "www", "sww", "lww", "ddd", "ddw", "dsw", "dw-", "dwm", "dfw",
        ] {
            let rounds = [("dww", 29), (other, 40), ("dww", 29)];
            assert!(!after(&config, &rounds).is_cut(), "{other}");
        }
        config.fence = None;
        assert!(!after(&config, &[("dww", 30)]).is_cut());
    }

    #[test]
    fn a_link_that_returns_for_a_moment_is_not_steady() {
        let config = Config::example("k2");
        assert!(!after(&config, &[("www", 9), ("dww", 1), ("www", 9)]).is_steady());
        assert!(after(&config, &[("dww", 1), ("www", 10)]).is_steady());
    }
}
