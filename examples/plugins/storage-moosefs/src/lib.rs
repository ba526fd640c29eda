//! MooseFS as shared storage: a master with all metadata, a chunk server on every storage node, and metaloggers that
//! back up the metadata. The platform's nodes mount it.

mod drills;
mod layout;
mod master;
mod mounting;
mod plan;
mod remove_node;
mod servers;
mod verify;

use arcus_sdk::prelude::*;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

/// The plugin. It has no state and reads everything with probes.
pub struct Moose;

impl Plugin for Moose {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        plan::plan(cluster, &layout::read(cluster)?, plan);
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("metadata", master::has_metadata)
            .on("answers", master::answers)
            .on("connected", servers::are_connected)
            .on("mount", mounting::is_mounted)
            .on("copies", mounting::has_copies)
            .on("released", remove_node::is_released)
            .on("served", drills::is_served)
            .on("healed", drills::is_whole)
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        // The master listens for metaloggers, chunk servers and clients. Chunk servers use the last port.
        let ports = 9419..=9422;
        Ok(vec![firewall::internal(
            &cluster.role("storage"),
            Protocol::Tcp,
            ports,
        )])
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::verify(cluster, &layout::read(cluster)?, checks);
        shared::warn_if_open(cluster, "any pod", checks);
        Ok(())
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        remove_node::plan(cluster, node, plan)
    }

    fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
        Ok(drills::trials(cluster, &layout::read(cluster)?))
    }
}

impl Storage for Moose {
    fn offer(cluster: &Cluster<Config>) -> Result<StorageOffer, Vec<Problem>> {
        let layout = layout::read(cluster)?;
        Ok(StorageOffer {
            servers: vec![(layout.master.address.clone(), layout::PORT)],
            source: layout.source(),
            fstype: layout::TYPE.into(),
            options: layout.options(),
            local: Vec::new(),
        })
    }
}

arcus_sdk::export!(storage + membership + drills + firewall: Moose);
