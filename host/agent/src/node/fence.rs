//! Enforces fences with a table of nftables: a server of the storage refuses connections from a fenced node.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io::Write as _;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::FOLDER;
use super::machine::Machine;
use crate::config::Config;
use crate::state::{Lost, Phase};

const TABLE: &str = "inet arcus_fence";
/// A reload of the firewall can remove the table. It is back after this time.
pub const GUARD: Duration = Duration::from_millis(250);

/// The fences that this node knows. They are on its disk, so that they hold after a reboot without the API.
pub struct Fences {
    config: &'static Config,
    machine: &'static dyn Machine,
    /// Held while the rules and the file change.
    changing: Mutex<()>,
    /// Those that are in the kernel and on the disk, by node.
    known: Mutex<BTreeMap<String, Lost>>,
}

pub fn path() -> PathBuf {
    Path::new(FOLDER).join("fences.json")
}

impl Fences {
    /// Enforces what was known before this program started.
    pub fn restore(config: &'static Config, machine: &'static dyn Machine) -> Result<Self> {
        let known = match machine.read_fences() {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => BTreeMap::new(),
            read => serde_json::from_slice(&read?)
                .with_context(|| format!("{} is damaged; remove it", path().display()))?,
        };
        load(config, machine, &known)?;
        Ok(Self {
            config,
            machine,
            changing: Mutex::new(()),
            known: Mutex::new(known),
        })
    }

    /// Enforces the fences of these nodes, and no others.
    pub fn set(&self, mut lost: BTreeMap<String, Lost>) -> Result<()> {
        lost.retain(|_, lost| lost.is_blocked());
        if *self.known() != lost {
            let _changing = self.changing.lock();
            load(self.config, self.machine, &lost)?;
            self.machine.store_fences(&serde_json::to_vec(&lost)?)?;
            *self.known() = lost;
        }
        Ok(())
    }

    /// The ids of the enforced fences.
    pub fn enforced(&self) -> BTreeSet<String> {
        let known = self.known();
        known.iter().map(|(node, lost)| lost.id(node)).collect()
    }

    /// Since when this node itself is lost, if it is fenced.
    pub fn own(&self) -> Option<String> {
        let known = self.known();
        let own = known.get(&self.config.own)?;
        (own.phase == Phase::Fenced).then(|| own.since.clone())
    }

    /// Puts the rules back whenever others have removed them.
    pub fn guard(&self) {
        loop {
            std::thread::sleep(GUARD);
            self.reload_if_missing();
        }
    }

    /// One round of [`Self::guard`].
    pub fn reload_if_missing(&self) {
        let _changing = self.changing.lock();
        let known = self.known().clone();
        let is_needed = !known.is_empty() && self.config.fence.is_some();
        if is_needed && self.machine.nft(&format!("list table {TABLE}\n")).is_err() {
            match load(self.config, self.machine, &known) {
                Ok(()) => eprintln!("the rules of the fence were missing, and are back"),
                Err(error) => eprintln!("{error:#}"),
            }
        }
    }

    fn known(&self) -> MutexGuard<'_, BTreeMap<String, Lost>> {
        self.known.lock().expect("a panic ends the program")
    }
}

/// Replaces the rules in one transaction.
fn load(config: &Config, machine: &dyn Machine, lost: &BTreeMap<String, Lost>) -> Result<()> {
    if config.fence.is_none() {
        return Ok(());
    }
    let before = machine.listening()?;
    machine.nft(&rules(config, lost, &before))?;
    // A server that has started in between may have accepted a connection.
    let after = machine.listening()?;
    if !lost.is_empty() && !after.is_subset(&before) {
        machine.nft(&rules(config, lost, &after))?;
    }
    Ok(())
}

/// `listening`: the TCP ports of this machine's programs.
fn rules(config: &Config, lost: &BTreeMap<String, Lost>, listening: &BTreeSet<u16>) -> String {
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
        if let Some(server) = config.member(name).filter(|_| lost.avoid) {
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

pub fn nft(script: &str) -> Result<()> {
    let mut child = Command::new("timeout")
        .args(["10", "nft", "--file", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .context("cannot run nft")?;
    let written = child
        .stdin
        .take()
        .map(|mut it| it.write_all(script.as_bytes()));
    let output = child.wait_with_output()?;
    let printed = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "nft failed: {}", printed.trim());
    Ok(written.unwrap_or(Ok(()))?)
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
        let text = rules(&config, &BTreeMap::from([("k3".into(), lost)]), &listening);
        for address in ["10.99.0.13", "10.1.0.13"] {
            assert!(text.contains(&format!("saddr {address} tcp dport 50000 reject")));
            assert!(text.contains(&format!("saddr {address} tcp dport 49152-60999 tcp flags")));
        }
        assert!(
            !text.contains("dport 22") && !text.contains("daddr"),
            "{text}"
        );
        assert!(!rules(&config, &BTreeMap::new(), &listening).contains("reject"));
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
        world(|world| world.refuses(0, 2))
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
            fences.reload_if_missing();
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
