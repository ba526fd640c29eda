//! Storage plugin for GlusterFS: a replicated volume on the storage nodes, mounted where the platform needs its shared
//! directory.

mod access;
mod bricks;
mod clones;
mod config;
mod conflicts;
mod disk;
mod drills;
mod failover;
mod identity;
mod layout;
mod maintenance;
mod marks;
mod mounting;
mod options;
mod plan;
mod pool;
mod preflight;
mod remove_node;
mod repair;
mod requirements;
mod reset;
mod role;
mod space;
mod state;
mod tls;
mod verify;
mod volume;

use arcus_sdk::prelude::*;
pub use config::Config;
use layout::Layout;

pub struct Gluster;

impl Plugin for Gluster {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        plan::plan(cluster, &layout::read(cluster)?, plan);
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("glusterd", pool::answers)
            .on("format", disk::is_formatted)
            .on("stop-bricks", reset::are_unused)
            .on("delete", reset::is_deleted)
            .on("unfence", reset::has_no_fences)
            .on("new-id", clones::is_unique)
            .on("peer", pool::has_joined)
            .on("create", volume::is_created)
            .on("options", volume::is_set)
            .on("allow", access::is_set)
            .on("tls-key", tls::has_certificate)
            .on("tls-stop", tls::is_stopped)
            .on("tls-unmount", tls::is_unmounted)
            .on("tls", tls::is_set)
            .on("reset", options::is_reset)
            .on("unmark", options::is_unmarked)
            .on("rejoined", repair::has_rejoined)
            .on("restart", repair::has_rejoined)
            .on("restore", repair::is_online)
            .on("start", volume::is_started)
            .on("brick-start", bricks::none_is_starting)
            .on("stop-brick", bricks::has_port_or_is_stopped)
            .on("brick", bricks::are_online)
            .on("mount", mounting::is_mounted)
            .on("released", shared::is_released)
            .on("served", drills::is_served)
            .on("healed", drills::is_healed)
    }

    fn repair(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        repair::plan(cluster, &layout::read(cluster)?, plan);
        Ok(())
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        remove_node::plan(cluster, node, plan)
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::verify(cluster, &layout::read(cluster)?, checks);
        disk::verify(cluster, checks);
        shared::warn_if_open(cluster, "any machine in the network, and any pod,", checks);
        Ok(())
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        match disk::mistakes(cluster) {
            mistakes if mistakes.is_empty() => Ok(requirements::all(cluster)),
            mistakes => Err(mistakes),
        }
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        let (first, last) = failover::PORTS;
        Ok(vec![firewall::internal(
            &layout::storage(cluster),
            Protocol::Tcp,
            first..=last,
        )])
    }

    fn reset(
        cluster: &Cluster<Config>,
        delete_data: bool,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        reset::plan(cluster, delete_data, plan)
    }

    fn before_reboot(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        maintenance::before_reboot(cluster, node, plan);
        Ok(())
    }

    fn after_reboot(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        maintenance::after_reboot(cluster, &layout::read(cluster)?, node, plan);
        Ok(())
    }

    fn fence(cluster: &Cluster<Config>) -> Result<Option<FenceOffer>, Vec<Problem>> {
        // `offer` reports the mistakes.
        Ok(Layout::of(cluster).ok().as_ref().and_then(failover::fence))
    }

    fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
        Ok(drills::list(cluster, &layout::read(cluster)?))
    }
}

impl Storage for Gluster {
    fn offer(cluster: &Cluster<Config>) -> Result<StorageOffer, Vec<Problem>> {
        let layout = layout::read(cluster)?;
        let (source, options) = layout.mounted(&cluster.config.volume);
        Ok(StorageOffer {
            servers: layout
                .servers()
                .into_iter()
                .map(|address| (address.to_owned(), requirements::PORT))
                .collect(),
            source,
            fstype: "glusterfs".into(),
            options,
            local: Vec::new(),
        })
    }
}

arcus_sdk::export!(storage + requirements + membership + fencing + firewall + maintenance + drills + preflight: Gluster);
