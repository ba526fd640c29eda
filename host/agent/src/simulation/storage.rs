//! A model of the storage: three bricks, of which a client needs two.

use super::kubelet::Container;
use super::scenario::Kind::BrickDown;
use super::scenario::{SERVERS, Writer};
use super::world::{World, address};

pub const BRICK_PORT: u16 = 50000;
pub const QUORUM: usize = 2;

impl World {
    pub fn has_brick(&self, node: usize) -> bool {
        node < SERVERS && self.runs(node) && !self.has(node, BrickDown)
    }

    /// Whether the brick would serve the client if no node had rules.
    pub fn could_serve(&self, brick: usize, client: usize) -> bool {
        self.has_brick(brick) && self.reaches(client, brick)
    }

    pub fn refuses(&self, brick: usize, client: usize) -> bool {
        let (table, from) = (&self.nodes[brick].table, address(client));
        self.nodes[brick].rejects.contains(&from)
            || table.refuses_all.contains(&from)
            || table.refuses_new.contains(&from) && !self.nodes[client].connections[brick]
    }

    pub fn avoids(&self, client: usize, brick: usize) -> bool {
        self.nodes[client].table.avoids.contains(&address(brick))
    }

    pub fn serves(&self, brick: usize, client: usize) -> bool {
        self.could_serve(brick, client)
            && !self.refuses(brick, client)
            && !self.avoids(client, brick)
    }

    pub fn has_quorum(&self, client: usize) -> bool {
        is_quorum(|brick| self.serves(brick, client))
    }

    /// Clients connect again at once.
    pub fn reconnect(&mut self) {
        for client in 0..self.nodes.len() {
            self.nodes[client].connections =
                std::array::from_fn(|brick| self.serves(brick, client));
        }
    }

    /// Whether a write of this container of the writer succeeds.
    pub fn accepts_write(&self, node: usize, container: Container) -> bool {
        match self.scenario.writer {
            Writer::InlineNfs => self.is_online(node),
            _ => container.mount == self.nodes[node].mount && self.has_quorum(node),
        }
    }
}

pub fn is_quorum(counts: impl Fn(usize) -> bool) -> bool {
    (0..SERVERS).filter(|brick| counts(*brick)).count() >= QUORUM
}
