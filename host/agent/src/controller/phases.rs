//! The rules of a failover: which phase follows from what is observed. No requests.

use std::collections::BTreeSet;

use crate::config::Fence;
use crate::state::{Lost, Phase};

/// What is observed about one node.
#[derive(Debug, Clone, Default)]
pub struct Facts {
    /// Why it counts as lost. `None`: it does not.
    pub loss: Option<String>,
    /// It runs, is lost for lack of the storage, and still lacks it.
    pub lacks_storage: bool,
    /// It neither reports nor accepts a connection.
    pub is_silent: bool,
    /// The operator has declared that it is off.
    pub declared_off: bool,
    /// A new machine has its place. It cannot write before it has joined.
    pub is_replaced: bool,
    /// Its fence is from before a restore of etcd, so its old pods must end even if it seems healthy.
    pub is_recovered: bool,
    /// It has pods or volumes that must not be in two places.
    pub needs_fence: bool,
    /// It has pods whose volumes no fence of Arcus covers.
    pub has_foreign_volumes: bool,
    /// Servers that enforce its present fence. A storage outside the cluster counts as one.
    pub enforced_by: BTreeSet<String>,
    /// Those of them that still run, and so can be expected to lift it.
    pub refused_by: Vec<String>,
    /// Why a storage outside the cluster has not begun or ended the fence.
    pub obstacle: Option<String>,
    /// It has pods that a fence releases.
    pub has_pods: bool,
    /// Its agent has ended all deleted pods and the old mount.
    pub is_clean: bool,
    /// It is Ready, and has the shared directory.
    pub works: bool,
}

/// The next phase. `None`: the node is back.
pub fn next(phase: Phase, facts: &Facts, fence: Option<&Fence>) -> Option<Phase> {
    let is_lost = facts.loss.is_some();
    Some(match phase {
        // The declaration was about the old machine. After a restore of etcd, Kubernetes can still list that as Ready.
        Phase::Lost if facts.is_replaced && (is_lost || facts.declared_off) => Phase::Lost,
        Phase::Lost | Phase::Fencing if facts.declared_off => Phase::Fenced,
        // Also if it is back: its pods have lost their locks.
        Phase::Fencing if holds(fence, &facts.enforced_by) => Phase::Fenced,
        Phase::Fencing if facts.is_recovered => Phase::Fencing,
        // Later phases ignore it: only a node whose fence is lifted can find out that its link is back.
        Phase::Lost | Phase::Fencing if facts.lacks_storage && fence.is_some() => Phase::Fencing,
        Phase::Lost | Phase::Fencing if !is_lost => return None,
        Phase::Lost if facts.needs_fence && fence.is_some() => Phase::Fencing,
        Phase::Fenced if facts.is_clean && !facts.has_pods && !is_lost => Phase::Rejoining,
        Phase::Rejoining if is_lost || facts.declared_off => Phase::Lost,
        Phase::Rejoining if facts.works && facts.refused_by.is_empty() => return None,
        phase => phase,
    })
}

/// Whether so many servers refuse the node that it can write nowhere.
pub fn holds(fence: Option<&Fence>, enforced_by: &BTreeSet<String>) -> bool {
    fence.is_some_and(|fence| {
        if !fence.outside.is_empty() {
            return !enforced_by.is_empty();
        }
        fence.groups.iter().all(|group| {
            let confirmed = group.nodes.iter().filter(|it| enforced_by.contains(*it));
            confirmed.count() >= group.needed
        })
    })
}

/// What must happen next, for `arcus status`.
pub fn waits(name: &str, lost: &Lost, facts: &Facts, fence: Option<&Fence>) -> String {
    let decide = match facts.lacks_storage {
        true => "check its network to the storage nodes".into(),
        false => format!("if it is off, run `arcus node fence {name}`"),
    };
    let is_outside = fence.is_some_and(|it| !it.outside.is_empty());
    let why = facts
        .obstacle
        .as_ref()
        .map(|it| format!(" ({it})"))
        .unwrap_or_default();
    match lost.phase {
        Phase::Fencing if is_outside => {
            format!("pods with state wait until the storage blocks it{why}; {decide}")
        }
        Phase::Rejoining if is_outside && !facts.refused_by.is_empty() => {
            format!("the storage must unblock it{why}")
        }
        Phase::Lost if facts.is_replaced => "it has a new machine, which `arcus apply` adds".into(),
        Phase::Lost if facts.needs_fence => {
            format!("pods with state wait, because the storage has no fence; {decide}")
        }
        Phase::Fencing => {
            let servers = fence.iter().flat_map(|fence| &fence.groups);
            let missing = servers.flat_map(|group| &group.nodes).map(String::as_str);
            let missing: BTreeSet<&str> = missing
                .filter(|server| *server != name && !facts.enforced_by.contains(*server))
                .collect();
            let missing = Vec::from_iter(missing).join(", ");
            format!("pods with state wait until {missing} confirm the fence; {decide}")
        }
        Phase::Fenced if facts.lacks_storage => {
            format!("it must end its old pods and its old mount; {decide}")
        }
        Phase::Lost | Phase::Fenced if facts.has_foreign_volumes && !facts.declared_off => {
            format!("pods with volumes of another storage wait; {decide}")
        }
        Phase::Fenced if facts.loss.is_none() => {
            "it answers again, and must end its old pods and its old mount".into()
        }
        Phase::Lost | Phase::Fenced => "it rejoins by itself when it answers again".into(),
        Phase::Rejoining if !facts.refused_by.is_empty() => {
            format!(
                "the agent on {} must lift its fence",
                facts.refused_by.join(", ")
            )
        }
        Phase::Rejoining if facts.lacks_storage => {
            format!(
                "it still cannot use the storage, and gets no pods until it can; {decide}, and `journalctl -u arcus-agent` on it"
            )
        }
        Phase::Rejoining if lost.without_storage => {
            "it gets pods again when it is Ready, and its mounts keep working".into()
        }
        Phase::Rejoining => "it must mount the shared directory, and become Ready".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Config, Group};
    use Phase::{Fenced, Fencing, Rejoining};

    fn lost_with(servers: &[&str]) -> Facts {
        Facts {
            loss: Some("silent".into()),
            needs_fence: true,
            enforced_by: servers.iter().map(ToString::to_string).collect(),
            ..Facts::default()
        }
    }

    #[test]
    fn a_fence_needs_enough_servers_of_every_group() {
        let mut fence = Config::example("k1").fence.unwrap();
        let after =
            |servers: &[&str], fence: &Fence| next(Fencing, &lost_with(servers), Some(fence));
        assert_eq!(after(&["k2"], &fence), Some(Fencing));
        assert_eq!(after(&["k2", "k3"], &fence), Some(Fenced));
        fence.groups.push(Group {
            nodes: vec!["k4".into(), "k5".into(), "k6".into()],
            needed: 2,
        });
        assert_eq!(after(&["k1", "k2", "k3", "k4"], &fence), Some(Fencing));
        assert_eq!(after(&["k2", "k3", "k4", "k6"], &fence), Some(Fenced));
    }

    #[test]
    fn without_a_fence_only_the_operator_releases_pods() {
        let mut facts = lost_with(&["k1", "k2", "k3"]);
        assert_eq!(next(Phase::Lost, &facts, None), Some(Phase::Lost));
        let why = waits("k1", &Lost::default(), &facts, None);
        assert!(why.contains("no fence") && why.contains("`arcus node fence k1`"));
        facts.declared_off = true;
        assert_eq!(next(Phase::Lost, &facts, None), Some(Fenced));
    }

    #[test]
    fn a_new_machine_is_not_fenced_for_the_pods_of_the_old_one() {
        let fence = Config::example("k1").fence;
        let mut facts = Facts {
            is_replaced: true,
            declared_off: true,
            ..lost_with(&[])
        };
        assert_eq!(next(Phase::Lost, &facts, fence.as_ref()), Some(Phase::Lost));
        facts.loss = None;
        assert_eq!(next(Phase::Lost, &facts, fence.as_ref()), Some(Phase::Lost));
        facts.declared_off = false;
        assert_eq!(next(Phase::Lost, &facts, fence.as_ref()), None);
    }

    /// All combinations of facts.
    #[test]
    fn a_fence_begins_only_with_proof_and_ends_only_after_the_cleanup() {
        let fence = Config::example("k1").fence;
        for bits in 0..128 {
            let bit = |place: u32| bits >> place & 1 == 1;
            let facts = Facts {
                loss: bit(0).then(String::new),
                declared_off: bit(1),
                needs_fence: bit(2),
                has_pods: bit(3),
                is_clean: bit(4),
                works: bit(5),
                ..lost_with(if bit(6) { &["k2", "k3"] } else { &["k2"] })
            };
            let after = |phase| next(phase, &facts, fence.as_ref());
            assert_eq!(after(Phase::Lost) == Some(Fenced), bit(1), "{facts:?}");
            assert_eq!(
                after(Fencing) == Some(Fenced),
                bit(1) || bit(6),
                "{facts:?}"
            );
            let lifted = bit(4) && !bit(3) && !bit(0);
            let wanted = if lifted { Rejoining } else { Fenced };
            assert_eq!(after(Fenced), Some(wanted), "{facts:?}");
            assert_ne!(
                after(Rejoining),
                Some(Fenced),
                "an old fence proves nothing"
            );
        }
    }
}
