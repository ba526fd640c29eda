//! What plugins, the host and the agent share of the interface `outside-fence`.

use crate::inputs::{FenceGroup, FenceOffer, OutsideOffer};

/// The program that blocks addresses at the storage.
pub const PROGRAM: &str = "/usr/local/sbin/arcus-storage-block";
/// The agent writes it when it starts. Without it, no pod has had a volume since the machine booted.
pub const USED: &str = "/run/arcus-storage-used";

impl From<OutsideOffer> for FenceOffer {
    /// The form in which other plugins get it, because the types of the contract never change.
    fn from(offer: OutsideOffer) -> Self {
        let group = FenceGroup {
            nodes: offer.servers,
            needed: 0,
        };
        Self {
            ports: offer.ports,
            groups: vec![group],
            units: Vec::new(),
        }
    }
}

impl FenceOffer {
    /// The addresses and ranges of the servers, if they are outside the cluster.
    pub fn outside(&self) -> Option<&[String]> {
        let group = self.groups.iter().find(|it| it.needed == 0)?;
        Some(&group.nodes)
    }

    /// The groups of nodes that enforce it. One outside the cluster has none.
    pub fn of_nodes(&self) -> impl Iterator<Item = &FenceGroup> {
        self.groups.iter().filter(|it| it.needed > 0)
    }
}
