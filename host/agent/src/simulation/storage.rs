//! A model of the storage: one or two volumes, each with three bricks, of which a client needs two.

use std::ops::Range;

use super::kubelet::Container;
use super::scenario::Kind::{BrickDown, DiskBrickDown, StorageCut};
use super::scenario::{CUTS, SERVERS, Writer};
use super::world::{World, address, second_address};

/// The volumes by their index.
pub const SHARED: usize = 0;
pub const DISKS: usize = 1;
pub const DISK_DIRECTORY: &str = "/srv/arcus-disks";
pub const BRICK_PORTS: [u16; 2] = [50000, 50001];
pub const QUORUM: usize = 2;

impl World {
    pub fn volumes(&self) -> Range<usize> {
        0..1 + usize::from(self.scenario.has_place)
    }

    pub fn volume_of_writer(&self) -> usize {
        match self.scenario.has_place && self.scenario.writer.has_claim() {
            true => DISKS,
            false => SHARED,
        }
    }

    pub fn has_brick(&self, volume: usize, node: usize) -> bool {
        let is_down = self.has(node, BrickDown) || volume == DISKS && self.has(node, DiskBrickDown);
        node < SERVERS && self.runs(node) && !is_down
    }

    /// Whether the brick would serve the client if no node had rules.
    pub fn could_serve(&self, volume: usize, brick: usize, client: usize) -> bool {
        if self.scenario.is_outside {
            // Its network can still work while that of the cluster does not.
            return self.runs(client) && !self.has(client, StorageCut);
        }
        let is_cut = self.has(client, CUTS[brick])
            || brick != client && (self.has(client, StorageCut) || self.has(brick, StorageCut));
        self.has_brick(volume, brick) && self.reaches(client, brick) && !is_cut
    }

    /// Whether the client could write to all volumes if no node had rules.
    pub fn reaches_storage(&self, client: usize) -> bool {
        (self.volumes()).all(|volume| is_quorum(|brick| self.could_serve(volume, brick, client)))
    }

    pub fn refuses(&self, volume: usize, brick: usize, client: usize) -> bool {
        let (table, from) = (&self.nodes[brick].table, (address(client), volume));
        self.nodes[brick].rejects.contains(&from.0)
            || self.blocked.contains(&second_address(client))
            || table.refuses_all.contains(&from)
            || table.refuses_new.contains(&from) && !self.nodes[client].connections[volume][brick]
    }

    pub fn avoids(&self, volume: usize, client: usize, brick: usize) -> bool {
        (self.nodes[client].table.avoids).contains(&(address(brick), volume))
    }

    pub fn serves(&self, volume: usize, brick: usize, client: usize) -> bool {
        self.could_serve(volume, brick, client)
            && !self.refuses(volume, brick, client)
            && !self.avoids(volume, client, brick)
    }

    pub fn has_quorum(&self, volume: usize, client: usize) -> bool {
        is_quorum(|brick| self.serves(volume, brick, client))
    }

    /// Clients connect again at once.
    pub fn reconnect(&mut self) {
        for client in 0..self.nodes.len() {
            for volume in self.volumes() {
                self.nodes[client].connections[volume] =
                    std::array::from_fn(|brick| self.serves(volume, brick, client));
            }
            // Stands for the recovery of dead mounts, which is not simulated.
            let node = &mut self.nodes[client];
            if node.evicted.is_some() && node.mounts[0] != node.evicted {
                for pod in &mut node.pods {
                    pod.container.take_if(|it| it.mount == node.evicted);
                }
            }
        }
    }

    /// Whether a write of this container of the writer succeeds.
    pub fn accepts_write(&self, node: usize, container: Container) -> bool {
        let volume = self.volume_of_writer();
        match self.scenario.writer {
            Writer::InlineNfs => self.is_online(node),
            _ => {
                let own = &self.nodes[node];
                container.mount == own.mounts[volume]
                    && container.mount != own.evicted
                    && self.has_quorum(volume, node)
            }
        }
    }
}

pub fn is_quorum(counts: impl Fn(usize) -> bool) -> bool {
    (0..SERVERS).filter(|brick| counts(*brick)).count() >= QUORUM
}
