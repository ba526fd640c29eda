//! Storage plugin for GlusterFS: a replicated volume on the storage nodes, mounted where the platform needs its shared
//! directory. A second volume can hold the agent's disks.

mod checks;
mod config;
mod facts;
mod steps;

use arcus_brick_guard::PORT as GUARD_PORT;
use arcus_sdk::prelude::*;
use checks::{drills, verify};
pub use config::Config;
use config::layout::{self, Layout, Purpose};
use config::{disks, offers, requirements};
use steps::{
    operations::{reboot, remove_node, repair, reset},
    plan,
};

pub struct Gluster;

impl Plugin for Gluster {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        Ok(plan::plan(cluster, &layout::read(cluster)?, plan)?)
    }

    fn goals() -> Goals<Config> {
        steps::goals::all()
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

        shared::warn_if_open(
            cluster,
            "any pod, and with `close-storage: false` any machine,",
            checks,
        );
        Ok(())
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        checks::health::check(cluster, &layout::read(cluster)?, checks);
        Ok(())
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        match disks::mistakes(cluster) {
            mistakes if mistakes.is_empty() => Ok(requirements::all(cluster)),
            mistakes => Err(mistakes),
        }
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        let (first, last) = offers::PORTS;
        let open = |nodes: &[&Node], ports| firewall::internal(nodes, Protocol::Tcp, ports);
        let mut all = vec![open(&layout::storage(cluster), first..=last)];
        let guarded =
            Layout::of(cluster).map_or(Vec::new(), |it| facts::reverts::guarded(cluster, &it));
        all.extend((!guarded.is_empty()).then(|| open(&guarded, GUARD_PORT..=GUARD_PORT)));
        Ok(all)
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
        Ok(reboot::before_reboot(
            cluster,
            &layout::read(cluster)?,
            node,
            plan,
        )?)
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
        Ok(Layout::of(cluster).ok().as_ref().and_then(offers::fence))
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
        Ok(offers::mount(&layout::read(cluster)?[0]))
    }
}

impl Disks for Gluster {
    fn offer(cluster: &Cluster<Config>) -> Result<Option<StorageOffer>, Vec<Problem>> {
        let layouts = layout::read(cluster)?;
        Ok(layouts
            .iter()
            .find(|it| it.purpose == Purpose::Disks)
            .map(offers::mount))
    }
}

arcus_sdk::export!(storage + requirements + membership + fencing + disks + firewall + maintenance + health + drills + preflight: Gluster);
