//! Enforces fences twice: a table of nftables refuses connections from a fenced node, and so does the storage itself.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use anyhow::{Context, Result};

use crate::config::{Config, Group};
use crate::node::system::FOLDER;
use crate::node::system::directory::Presence;
use crate::node::system::machine::Machine;
use crate::state::{Lost, Phase, State};

const TABLE: &str = "inet arcus_fence";
/// A reload of the firewall can remove the rules. They are back after this time.
pub const GUARD: Duration = Duration::from_millis(250);

type ByNode = BTreeMap<String, Lost>;

/// The fences that this node knows. They are on its disk, so that they hold after a reboot without the API.
pub struct Fences {
    config: &'static Config,
    machine: &'static dyn Machine,
    /// Held while the rules, the storage and the file change.
    applied: Mutex<Applied>,
    /// Those that the kernel must have.
    known: Mutex<ByNode>,
    /// The ids of those that are also in the storage and on the disk.
    confirmed: Mutex<BTreeSet<String>>,
}

#[derive(Default)]
struct Applied {
    /// The last script that `nft` has accepted.
    script: String,
    /// Servers whose bricks this node does without.
    avoided: BTreeSet<IpAddr>,
    /// The last change has succeeded everywhere.
    is_complete: bool,
}

pub fn path() -> PathBuf {
    Path::new(FOLDER).join("fences.json")
}

fn lock<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().expect("a panic ends the program")
}

fn addresses(lost: &ByNode) -> BTreeSet<IpAddr> {
    lost.values()
        .flat_map(|it| &it.addresses)
        .copied()
        .collect()
}

impl Fences {
    /// Enforces what was known before this program started.
    pub fn restore(config: &'static Config, machine: &'static dyn Machine) -> Result<Self> {
        let known: ByNode = match machine.read_fences() {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => BTreeMap::new(),
            read => serde_json::from_slice(&read?)
                .with_context(|| format!("{} is damaged; remove it", path().display()))?,
        };
        let fences = Self {
            config,
            machine,
            applied: Mutex::default(),
            confirmed: Mutex::new(known.iter().map(|(node, lost)| lost.id(node)).collect()),
            known: Mutex::new(known.clone()),
        };
        fences.load(&mut lock(&fences.applied), &known)?;
        Ok(fences)
    }

    /// The other nodes that the storage has confirmed to refuse. The operator's word that one is off does not count.
    pub fn confirmed_others(&self) -> BTreeSet<String> {
        let mut known = lock(&self.known).clone();
        known.retain(|node, it| {
            it.phase == Phase::Fenced && !it.declared && *node != self.config.own
        });
        known.into_keys().collect()
    }

    /// The fences of this server that the state has lost in a restore of etcd.
    pub fn forgotten(&self, state: &State) -> ByNode {
        let mut known = lock(&self.known).clone();
        known.retain(|node, it| it.noted && !state.knows(node, it));
        known
    }

    /// The lost nodes of the state, and those that it has forgotten.
    pub fn wanted(&self, state: &State) -> ByNode {
        let mut lost = state.lost.clone();
        for (node, it) in &mut lost {
            it.noted = self.config.remembers(&self.config.own) && state.knows(node, it);
        }
        lost.extend(self.forgotten(state));
        lost
    }

    /// Enforces the fences of these nodes, and no others.
    pub fn set(&self, mut lost: ByNode) -> Result<()> {
        lost.retain(|_, lost| lost.is_blocked());
        let mut applied = lock(&self.applied);
        let old = lock(&self.known).clone();
        if old == lost && applied.is_complete {
            return Ok(());
        }
        applied.is_complete = false;
        // A client that the storage refuses can end. So the rules come first, and go last.
        let (before, after) = (addresses(&old), addresses(&lost));
        let lifted = match before.is_subset(&after) {
            true => Ok(()),
            false => self.refuse(&(&before & &after)),
        };
        if lifted.is_err() {
            lost = old.into_iter().chain(lost).collect();
        }
        let ids = BTreeSet::from_iter(lost.iter().map(|(node, lost)| lost.id(node)));
        lock(&self.confirmed).retain(|id| ids.contains(id));
        lock(&self.known).clone_from(&lost);
        self.choose_avoided(&mut applied, &lost);
        self.load(&mut applied, &lost)?;
        // A server that has started in between may have accepted a connection.
        self.load(&mut applied, &lost)?;
        self.refuse(&addresses(&lost))?;
        self.machine.store_fences(&serde_json::to_vec(&lost)?)?;
        *lock(&self.confirmed) = ids;
        applied.is_complete = lifted.is_ok();
        lifted
    }

    /// The ids of the enforced fences.
    pub fn enforced(&self) -> BTreeSet<String> {
        lock(&self.confirmed).clone()
    }

    /// Since when this node itself is lost, if it is fenced.
    pub fn own(&self) -> Option<String> {
        let known = lock(&self.known);
        let own = known.get(&self.config.own)?;
        (own.phase == Phase::Fenced).then(|| own.since.clone())
    }

    /// Puts the fences back whenever others have removed them.
    pub fn guard(&self) {
        let mut last = None;
        for round in 0..u64::MAX {
            std::thread::sleep(GUARD);
            let error = self.repair(round).err().map(|error| format!("{error:#}"));
            if let Some(error) = error.filter(|error| last.as_ref() != Some(error)) {
                eprintln!("{error}");
                last = Some(error);
            }
        }
    }

    /// One round of [`Self::guard`].
    pub fn repair(&self, round: u64) -> Result<()> {
        let mut applied = lock(&self.applied);
        let known = lock(&self.known).clone();
        // The fence of a removed node stays for ever, and must not keep the machine busy.
        let is_urgent = known.values().any(|it| !it.removed);
        let is_slow_round = round.is_multiple_of(8);
        if known.is_empty() || !is_urgent && !is_slow_round {
            return Ok(());
        }
        if round.is_multiple_of(4) {
            self.choose_avoided(&mut applied, &known);
        }
        self.load(&mut applied, &known)?;
        match is_slow_round {
            true => self.refuse(&addresses(&known)),
            false => Ok(()),
        }
    }

    fn refuse(&self, addresses: &BTreeSet<IpAddr>) -> Result<()> {
        match self.config.is_server(&self.config.own) {
            true => self.machine.refuse(addresses),
            false => Ok(()),
        }
    }

    /// This node avoids the brick of a lost one only while it is connected to enough others to keep its quorum.
    fn choose_avoided(&self, applied: &mut Applied, lost: &ByNode) {
        applied.avoided.clear();
        let Some(fence) = self
            .config
            .fence
            .as_ref()
            .filter(|_| lost.values().any(|it| it.avoid))
        else {
            return;
        };
        let connected = self.connected(&fence.ports);
        let address = |name: &String| Some(self.config.member(name)?.address);
        let serves = |name: &&String| {
            !lost.get(*name).is_some_and(|it| it.avoid)
                && address(name).is_some_and(|it| connected.contains(&it))
        };
        let has_quorum = |group: &Group| {
            group.nodes.iter().filter(serves).count() + group.needed > group.nodes.len()
        };
        for (name, _) in lost.iter().filter(|(_, lost)| lost.avoid) {
            if fence
                .groups
                .iter()
                .filter(|it| it.nodes.contains(name))
                .all(has_quorum)
            {
                applied.avoided.extend(address(name));
            }
        }
    }

    /// The servers that all clients of this node are connected to. A server can serve one directory and not the other.
    fn connected(&self, ports: &[(u16, u16)]) -> BTreeSet<IpAddr> {
        let (config, machine) = (self.config, self.machine);
        let of = |mount| machine.connected(mount, ports).unwrap_or_default();
        let needed = config.directories().filter(|path| {
            config.me().runs_pods && machine.presence(config, path) == Presence::Installed
        });
        let each = needed.map(|path| match machine.is_mounted(path) {
            true => of(Some(path)),
            // The next mount may need any server.
            false => BTreeSet::new(),
        });
        each.reduce(|one, other| &one & &other)
            .unwrap_or_else(|| of(None))
    }

    /// Replaces the rules in one transaction, unless the kernel has them.
    fn load(&self, applied: &mut Applied, lost: &ByNode) -> Result<()> {
        if self.config.fence.is_none() || self.config.outside().is_some() {
            return Ok(());
        }
        let script = rules(
            self.config,
            lost,
            &self.machine.listening()?,
            &applied.avoided,
        );
        let is_same = script == applied.script;
        let count = |text: &str| text.matches("reject").count();
        let listed = || {
            self.machine
                .nft(&format!("list table {TABLE}\n"))
                .unwrap_or_default()
        };
        if is_same && count(&listed()) == count(&script) {
            return Ok(());
        }
        self.machine.nft(&script)?;
        if is_same {
            eprintln!("the rules of the fence were missing, and are back");
        }
        applied.script = script;
        Ok(())
    }
}

/// `listening`: the TCP ports of this machine's programs.
fn rules(
    config: &Config,
    lost: &ByNode,
    listening: &BTreeSet<u16>,
    avoided: &BTreeSet<IpAddr>,
) -> String {
    let mut text = format!("table {TABLE}\ndelete table {TABLE}\n");
    let Some(fence) = config.fence.as_ref().filter(|_| !lost.is_empty()) else {
        return text;
    };
    let family = |address: &IpAddr| if address.is_ipv4() { "ip" } else { "ip6" };
    let refuse = "reject with tcp reset";
    let (mut input, mut output) = (String::new(), String::new());
    for ((name, lost), &(first, last)) in lost
        .iter()
        .flat_map(|it| fence.ports.iter().map(move |ports| (it, ports)))
    {
        for address in lost
            .addresses
            .iter()
            .filter(|_| config.is_server(&config.own))
        {
            let from = format!("{} saddr {address} tcp dport", family(address));
            // The range also has the ports of this machine's own connections, for example to etcd. Those must stay.
            let _ = writeln!(
                input,
                "{from} {first}-{last} tcp flags & (syn | ack) == syn {refuse}"
            );
            for port in listening.range(first..=last) {
                let _ = writeln!(input, "{from} {port} {refuse}");
            }
        }
        if let Some(server) = config
            .member(name)
            .filter(|it| avoided.contains(&it.address))
        {
            let to = format!("{} daddr {}", family(&server.address), server.address);
            let _ = writeln!(
                output,
                "{to} tcp dport {first}-{last} ct direction original {refuse}"
            );
        }
    }
    let _ = writeln!(text, "table {TABLE} {{");
    for (hook, rules) in [("input", input), ("output", output)] {
        let _ = writeln!(
            text,
            "chain {hook} {{\ntype filter hook {hook} priority -150;\n{rules}}}"
        );
    }
    text + "}\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::{Kind, in_empty_cluster, machine, world};

    #[test]
    fn new_and_open_connections_from_all_addresses_are_refused() {
        let lost = Lost {
            addresses: ["10.99.0.13", "10.1.0.13"]
                .map(|it| it.parse().unwrap())
                .into(),
            ..Lost::default()
        };
        let (config, listening) = (Config::example("k1"), BTreeSet::from([22, 50000]));
        let text = rules(
            &config,
            &BTreeMap::from([("k3".into(), lost)]),
            &listening,
            &BTreeSet::new(),
        );
        for address in ["10.99.0.13", "10.1.0.13"] {
            assert!(text.contains(&format!("saddr {address} tcp dport 50000 reject")));
            assert!(text.contains(&format!("saddr {address} tcp dport 49152-60999 tcp flags")));
        }
        assert!(
            !text.contains("dport 22") && !text.contains("daddr"),
            "{text}"
        );
        assert!(!rules(&config, &BTreeMap::new(), &listening, &BTreeSet::new()).contains("reject"));
    }

    /// Starts the agent of k1.
    fn restore() -> Fences {
        Fences::restore(Box::leak(Box::new(Config::example("k1"))), machine(0)).unwrap()
    }

    fn k3_is(phase: Phase) -> BTreeMap<String, Lost> {
        let lost = Lost {
            since: "then".into(),
            phase,
            addresses: ["10.99.0.13".parse().unwrap()].into(),
            ..Lost::default()
        };
        BTreeMap::from([("k3".into(), lost)])
    }

    fn refuses_k3() -> bool {
        world(|world| world.nodes[0].table.has_rules())
    }

    fn remove_table() {
        machine(0).nft(&format!("delete table {TABLE}")).unwrap();
    }

    #[test]
    fn a_node_is_refused_and_reported_only_while_it_is_blocked() {
        in_empty_cluster(async {
            let fences = restore();
            for (phase, is_blocked) in [
                (Phase::Lost, false),
                (Phase::Fencing, true),
                (Phase::Fenced, true),
                (Phase::Rejoining, false),
            ] {
                fences.set(k3_is(phase)).unwrap();
                assert_eq!(refuses_k3(), is_blocked, "{phase:?}");
                assert_eq!(
                    fences.enforced().contains("k3 then"),
                    is_blocked,
                    "{phase:?}"
                );
            }
        });
    }

    #[test]
    fn rules_return_after_a_reload_of_the_firewall_and_after_a_reboot() {
        in_empty_cluster(async {
            let fences = restore();
            fences.set(k3_is(Phase::Fenced)).unwrap();
            remove_table();
            assert!(!refuses_k3());
            fences.repair(1).unwrap();
            assert!(refuses_k3());
            world(|world| world.nodes[0].table.flush());
            fences.repair(1).unwrap();
            assert!(refuses_k3());
            remove_table();
            assert_eq!(restore().enforced(), fences.enforced());
            assert!(refuses_k3());
        });
    }

    #[test]
    fn a_fence_is_confirmed_only_after_it_is_stored() {
        in_empty_cluster(async {
            let fences = restore();
            for is_full in [true, false] {
                world(|world| world.set(0, Kind::DiskFull, is_full));
                assert_eq!(fences.set(k3_is(Phase::Fencing)).is_err(), is_full);
                assert_eq!(fences.enforced().is_empty(), is_full);
            }
        });
    }
}
