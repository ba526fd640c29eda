//! Storage plugin for NFS: mounts a share of a NAS or another NFS server where the platform needs its shared directory.

mod access;
mod config;
mod facts;
mod mounting;
mod names;
mod options;
mod plan;
mod share;
mod verify;

use arcus_sdk::prelude::*;
pub use config::{Config, Preset};

pub struct Nfs;

impl Plugin for Nfs {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        plan::plan(cluster, &share::read(cluster)?, plan);
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("mount", plan::is_mounted)
            .on("released", shared::is_released)
            .on("serves", plan::is_served)
            .on("root", access::is_owned_by_root)
            .on("lock", access::is_locked)
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        shared::remove_node(cluster, node, plan);
        Ok(())
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        let share = share::read(cluster)?;
        if let Some(directory) = shared::attached(cluster) {
            let (clients, _) = plan::members(cluster, &share, directory);
            // The server may have other names. Only `verify` resolves them.
            let is_ours = |it: &Mounted| mounting::server(it, &share).is_some();
            let mounted = shared::check_mounts(cluster, &clients, checks, is_ours);
            shared::check_inodes(cluster, &mounted, checks);
        }
        Ok(())
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::verify(cluster, &share::read(cluster)?, checks);
        shared::warn_if_open(cluster, "any pod", checks);
        Ok(())
    }
}

impl Storage for Nfs {
    fn offer(cluster: &Cluster<Config>) -> Result<StorageOffer, Vec<Problem>> {
        let share = share::read(cluster)?;
        let ports = share.ports.iter();
        Ok(StorageOffer {
            servers: ports
                .map(|port| (cluster.config.server.clone(), *port))
                .collect(),
            source: share.source,
            fstype: mounting::TYPE.into(),
            options: share.options,
            local: share.local.into_iter().collect(),
        })
    }
}

arcus_sdk::export!(storage + membership + health: Nfs);
