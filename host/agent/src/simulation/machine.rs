//! A model of a node's kernel and disk. It reads the real scripts for `nft`.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::path::Path;

use anyhow::{Result, bail, ensure};
use ipnet::IpNet;
use rustix::io::Errno;

use super::scenario::Kind::{DiskFull, Migration, ProgramFails};
use super::scenario::{Millis, SERVERS};
use super::storage::{BRICK_PORTS, DISK_DIRECTORY, DISKS, SHARED};
use super::world::{World, address, second_address, world};
use crate::config::Config;
use crate::node::network::unreachable::EXPIRY;
use crate::node::system::directory::Presence;
use crate::node::system::machine::{Chore, Machine, Places, Space};
use crate::state::Report;

/// Addresses, each with the volume whose port a rule covers.
type Matches = Vec<(IpAddr, usize)>;

/// The table of the fence, as far as it concerns the ports of bricks.
#[derive(Debug, Default)]
pub struct Table {
    pub exists: bool,
    /// Clients that cannot open a connection.
    pub refuses_new: Matches,
    /// Clients whose open connections end, too.
    pub refuses_all: Matches,
    /// Bricks that this node does not connect to.
    pub avoids: Matches,
    /// The addresses in the other table, `arcus_lost`, and when they were written.
    rejected: (Vec<IpAddr>, Millis),
    /// Of all ports.
    count: usize,
}

impl Table {
    pub fn has_rules(&self) -> bool {
        !(self.refuses_new.is_empty() && self.refuses_all.is_empty() && self.avoids.is_empty())
    }

    /// As `nft flush table`.
    pub fn flush(&mut self) {
        *self = Self {
            exists: self.exists,
            rejected: std::mem::take(&mut self.rejected),
            ..Self::default()
        };
    }

    fn run(&mut self, script: &str) -> Result<String> {
        let mut hook = "";
        for line in script.lines() {
            let mut add = |list: fn(&mut Self) -> &mut Matches, address: &str, ports: &str| {
                self.count += 1;
                let (first, last) = ports.split_once('-').unwrap_or((ports, ports));
                for (volume, port) in BRICK_PORTS.iter().enumerate() {
                    if (first.parse().unwrap()..=last.parse().unwrap()).contains(port) {
                        list(self).push((address.parse().unwrap(), volume));
                    }
                }
            };
            match (hook, &Vec::from_iter(line.split(' '))[..]) {
                (_, ["list", "table", ..]) => ensure!(self.exists, "nft failed: no such table"),
                (_, ["delete", "table", ..]) => {
                    self.flush();
                    self.exists = false;
                }
                (_, ["table", ..]) => self.exists = true,
                (_, ["type", "filter", "hook", name, ..]) => hook = name,
                (_, ["chain", ..] | ["}"]) => {}
                ("input", ["ip", "saddr", from, "tcp", "dport", ports, "reject", ..]) => {
                    add(|it| &mut it.refuses_all, from, ports)
                }
                (
                    "input",
                    [
                        "ip",
                        "saddr",
                        from,
                        "tcp",
                        "dport",
                        ports,
                        "tcp",
                        "flags",
                        ..,
                    ],
                ) => add(|it| &mut it.refuses_new, from, ports),
                ("output", ["ip", "daddr", to, "tcp", "dport", ports, "ct", ..]) => {
                    add(|it| &mut it.avoids, to, ports)
                }
                _ => panic!("no model for this line of nft: {line}"),
            }
        }
        Ok("reject\n".repeat(self.count))
    }
}

impl World {
    /// The addresses of lost nodes and their pods that this node rejects, sorted.
    pub fn rejected(&self, node: usize) -> &[IpAddr] {
        let (addresses, since) = &self.nodes[node].table.rejected;
        match u128::from(self.now - since) < EXPIRY.as_millis() {
            true => addresses,
            false => &[],
        }
    }
}

fn volume(path: &Path) -> usize {
    if path.as_os_str() == DISK_DIRECTORY {
        DISKS
    } else {
        SHARED
    }
}

struct Model(usize);

pub fn machine(node: usize) -> &'static dyn Machine {
    Box::leak(Box::new(Model(node)))
}

impl Machine for Model {
    fn nft(&self, script: &str) -> Result<String> {
        world(|world| match world.scenario.nft_works {
            _ if script.contains("arcus_lost") => {
                let addresses = script.split(' ').filter_map(|it| it.parse().ok());
                let sorted = Vec::from_iter(BTreeSet::<IpAddr>::from_iter(addresses));
                world.nodes[self.0].table.rejected = (sorted, world.now);
                Ok(String::new())
            }
            true => world.nodes[self.0].table.run(script),
            false => Ok(String::new()),
        })
    }

    fn refuse(&self, addresses: &BTreeSet<IpAddr>) -> Result<()> {
        world(|world| {
            if world.scenario.storage_refuses && world.nodes[self.0].rejects != *addresses {
                ensure!(!world.has(self.0, DiskFull), "the disk is full");
                world.nodes[self.0].rejects.clone_from(addresses);
            }
            Ok(())
        })
    }

    fn block(&self, address: IpAddr, blocks: bool) -> Result<()> {
        world(|world| {
            ensure!(!world.has(self.0, ProgramFails), "no such program");
            ensure!(world.reaches_storage(self.0), "no answer");
            match blocks && world.scenario.storage_refuses {
                true => world.blocked.insert(address),
                false => world.blocked.remove(&address),
            };
            Ok(())
        })
    }

    fn reaches(&self, _: &[(IpAddr, u16)]) -> bool {
        world(|world| world.reaches_storage(self.0))
    }

    fn connected(&self, mount: Option<&Path>, _: &[(u16, u16)]) -> io::Result<BTreeSet<IpAddr>> {
        let connections = world(|world| world.nodes[self.0].connections);
        Ok((0..SERVERS)
            .filter(|brick| match mount {
                Some(path) => connections[volume(path)][*brick],
                None => connections.iter().any(|it| it[*brick]),
            })
            .map(address)
            .collect())
    }

    fn answering(&self, nodes: &[IpAddr]) -> BTreeSet<IpAddr> {
        world(|world| {
            let reached = (0..world.nodes.len()).filter(|it| world.reaches(self.0, *it));
            reached
                .map(address)
                .filter(|it| nodes.contains(it))
                .collect()
        })
    }

    fn wake(&self, _: &[IpNet]) -> Result<()> {
        Ok(())
    }

    fn perform(&self, _: Chore, _: Places<'_>, _: &str) -> Result<()> {
        Ok(())
    }

    fn listening(&self) -> io::Result<BTreeSet<u16>> {
        world(|world| {
            let served = world.volumes().filter(|it| world.has_brick(*it, self.0));
            Ok(served.map(|it| BRICK_PORTS[it]).collect())
        })
    }

    fn read_fences(&self) -> io::Result<Vec<u8>> {
        world(|world| world.nodes[self.0].stored.clone()).ok_or(io::ErrorKind::NotFound.into())
    }

    fn store_fences(&self, content: &[u8]) -> Result<()> {
        world(|world| {
            ensure!(!world.has(self.0, DiskFull), "the disk is full");
            world.nodes[self.0].stored = Some(content.into());
            Ok(())
        })
    }

    fn is_mounted(&self, path: &Path) -> bool {
        world(|world| world.nodes[self.0].mounts[volume(path)].is_some())
    }

    fn mount(&self, path: &Path) -> Result<()> {
        world(|world| {
            if !world.has_quorum(volume(path), self.0) {
                bail!("cannot mount without a quorum");
            }
            world.nodes[self.0].mounts[volume(path)] = Some(world.next_number());
            Ok(())
        })
    }

    fn unmount(&self, path: &Path) -> Result<()> {
        world(|world| world.nodes[self.0].mounts[volume(path)] = None);
        Ok(())
    }

    fn ask(&self, path: &Path) -> Result<Space, Errno> {
        let (is_outside, own) = world(|world| {
            let own = &world.nodes[self.0];
            (
                world.scenario.is_outside,
                (own.evicted, own.mounts[volume(path)]),
            )
        });
        if own.0 == own.1 {
            return Err(Errno::SHUTDOWN);
        }
        // Stands for a client that hangs.
        let silent = if is_outside {
            Errno::TIMEDOUT
        } else {
            Errno::NOTCONN
        };
        (!self.is_abandoned(path) && world(|world| world.has_quorum(volume(path), self.0)))
            .then(Default::default)
            .ok_or(silent)
    }

    fn is_abandoned(&self, path: &Path) -> bool {
        world(|world| world.nodes[self.0].abandoned == world.nodes[self.0].mounts[volume(path)])
    }

    fn presence(&self, _: &Config, path: &Path) -> Presence {
        match volume(path) {
            DISKS => world(|world| world.place),
            _ => Presence::Installed,
        }
    }

    fn give_up_disks(&self) -> Result<()> {
        Ok(())
    }

    fn fuse_devices(&self) -> Vec<String> {
        Vec::new()
    }

    fn is_paused(&self) -> bool {
        world(|world| world.has(self.0, Migration))
    }

    fn has_pod(&self, uid: &str) -> bool {
        world(|world| world.nodes[self.0].pods.iter().any(|pod| pod.uid == uid))
    }

    fn report(&self, config: &Config) -> Report {
        Report {
            addresses: [config
                .outside()
                .map_or(address(self.0), |_| second_address(self.0))]
            .into(),
            registered: true,
            migrated: self.is_paused(),
            ..Report::default()
        }
    }
}
