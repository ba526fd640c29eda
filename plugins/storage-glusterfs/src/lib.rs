//! Storage plugin for GlusterFS: a replicated volume on the storage nodes, mounted where the platform needs its shared
//! directory. A second volume can hold the agent's disks.

mod checks;
mod config;
mod facts;
mod steps;

use arcus_sdk::prelude::*;
use checks::{drills, verify};
pub use config::Config;
use config::layout::{self, Layout, Purpose};
use config::requirements;
use facts::{pool, volume};
use steps::{
    operations::{reboot, remove_node, repair, reset},
    plan,
    servers::{clones, disk, failover},
    volumes::{access, bricks, mounting, tls, tuning},
};

/// Gives each goal to the steps of both volumes; see [`Layout::id`].
macro_rules! goals_of_volumes {
    ($($verb:literal => $goal:expr,)+) => {
        Goals::new()$(.on($verb, $goal).on(concat!("disks-", $verb), $goal))+
    };
}

pub struct Gluster;

impl Plugin for Gluster {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        Ok(plan::plan(cluster, &layout::read(cluster)?, plan)?)
    }

    fn goals() -> Goals<Config> {
        let goals = goals_of_volumes! {
            "create" => volume::is_created,
            "options" => volume::is_set,
            "allow" => access::is_set,
            "tls-stop" => tls::is_stopped,
            "tls-unmount" => tls::is_unmounted,
            "tls" => tls::is_set,
            "reset" => tuning::is_reset,
            "unmark" => tuning::is_unmarked,
            "restore" => repair::is_online,
            "start" => volume::is_started,
            "brick-start" => bricks::none_is_starting,
            "stop-brick" => bricks::has_port_or_is_stopped,
            "brick" => bricks::are_online,
            "mount" => mounting::is_mounted,
            "released" => shared::is_released,
            "served" => drills::is_served,
            "healed" => drills::is_healed,
        };
        goals
            .on("glusterd", pool::answers)
            .on("format", disk::is_formatted)
            .on("stop-bricks", reset::are_unused)
            .on("delete", reset::is_deleted)
            .on("unfence", reset::has_no_fences)
            .on("new-id", clones::is_unique)
            .on("peer", pool::has_joined)
            .on("tls-key", tls::has_certificate)
            .on("rejoined", repair::has_rejoined)
            .on("restart", repair::has_rejoined)
    }

    fn repair(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        Ok(repair::plan(cluster, &layout::read(cluster)?, plan)?)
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
        reboot::before_reboot(cluster, &layout::read(cluster)?, node, plan);
        Ok(())
    }

    fn after_reboot(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        Ok(reboot::after_reboot(
            cluster,
            &layout::read(cluster)?,
            node,
            plan,
        )?)
    }

    fn fence(cluster: &Cluster<Config>) -> Result<Option<FenceOffer>, Vec<Problem>> {
        // `offer` reports the mistakes.
        Ok(Layout::of(cluster).ok().as_ref().and_then(failover::fence))
    }

    fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
        Ok(drills::list(cluster, &layout::read(cluster)?))
    }
}

impl Preflight for Gluster {
    type Config = Config;

    fn inspect(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        checks::preflight::inspect(cluster, checks);
        Ok(())
    }
}

impl Storage for Gluster {
    fn offer(cluster: &Cluster<Config>) -> Result<StorageOffer, Vec<Problem>> {
        Ok(offer(&layout::read(cluster)?[0]))
    }
}

impl Disks for Gluster {
    fn offer(cluster: &Cluster<Config>) -> Result<Option<StorageOffer>, Vec<Problem>> {
        let layouts = layout::read(cluster)?;
        Ok(layouts
            .iter()
            .find(|it| it.purpose == Purpose::Disks)
            .map(offer))
    }
}

fn offer(layout: &Layout) -> StorageOffer {
    let (source, options) = layout.mounted();
    StorageOffer {
        servers: layout
            .servers()
            .into_iter()
            .map(|address| (address.to_owned(), requirements::PORT))
            .collect(),
        source,
        fstype: "glusterfs".into(),
        options,
        local: Vec::new(),
    }
}

arcus_sdk::export!(storage + requirements + membership + fencing + disks + firewall + maintenance + drills + preflight: Gluster);
