//! Installs and checks the agent (`host/agent`), which gives applications volumes, addresses and fast failover.

mod addresses;
mod changes;
mod config;
mod deleted;
mod drill_app;
mod drills;
mod inventory;
mod lift;
mod lost;
mod objects;
mod outage_limits;
mod pending;
mod plan;
mod repair;
mod reset;
mod settings;
mod space;
mod state;
mod units;
mod verify;
mod volumes;

use arcus_kubernetes::{addon, layout};
use arcus_sdk::contract::tasks::{Task, TaskRequest, VolumeLine};
use arcus_sdk::prelude::*;
pub use config::Config;

/// The plugin.
pub struct Agent;

impl Plugin for Agent {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        plan::plan(cluster, plan)
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("apply", addon::is_applied)
            .on("unfence", reset::has_no_table)
            .on("unreject", reset::has_no_table)
            .on("clean", reset::is_clean)
            .on("issue", plan::is_issued)
            .on("works", plan::works)
            .on("declare-off", lost::is_declared_off)
            .on("give-up", repair::is_given_up)
            .on("replaced", lift::is_lifted)
            .on("restored", lift::is_restored)
            .on("repair-disk", volumes::is_repaired)
            .on("undelete", deleted::has_moved)
            .on("discard", deleted::has_moved)
            .on("unused", deleted::is_unused)
            .on("still-unused", deleted::is_unused)
            .on("placed", drills::are_placed)
            .on("moved", drills::have_moved)
            .on("rejoined", drills::has_rejoined)
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        let internal = |nodes, port| firewall::internal(nodes, Protocol::Tcp, port..=port);
        let (servers, all) = (
            layout::control_planes(cluster),
            Vec::from_iter(&cluster.nodes),
        );
        Ok(vec![
            internal(&servers, config::CONTROLLER_PORT),
            internal(&all, config::NODE_PORT),
        ])
    }

    fn reset(cluster: &Cluster<Config>, _: bool, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        reset::plan(cluster, plan);
        Ok(())
    }

    fn repair(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        Ok(repair::plan(cluster, plan)?)
    }

    fn restore(
        cluster: &Cluster<Config>,
        request: &RestoreRequest,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        if let (Some(claim), RestoreStage::Data) = (&request.claim, request.stage) {
            deleted::mention(cluster, claim, plan);
        }
        Ok(lift::restore(cluster, request, plan)?)
    }

    fn undelete(
        cluster: &Cluster<Config>,
        request: &RestoreRequest,
        copy: Option<&str>,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        Ok(deleted::undelete(cluster, request, copy, plan)?)
    }

    fn task(
        cluster: &Cluster<Config>,
        request: &TaskRequest,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        match &request.task {
            Task::DeleteCopies(paths) => Ok(inventory::delete_copies(cluster, paths, plan)?),
            _ => Ok(()),
        }
    }

    fn volumes(cluster: &Cluster<Config>) -> Result<Vec<VolumeLine>, Vec<Problem>> {
        Ok(inventory::lines(cluster)?)
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::health(cluster, checks);
        Ok(())
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::verify(cluster, checks)
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        Ok(config::requirements(cluster))
    }

    fn downloads(cluster: &Cluster<Config>) -> Result<DownloadSet, Vec<Problem>> {
        Ok(DownloadSet {
            images: vec![cluster.config.drill_image.clone()],
            ..DownloadSet::default()
        })
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        config::mistakes_in_offers(cluster)
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        lost::check_removal(cluster, node)?;
        plan::remove_node(cluster, node, plan);
        Ok(())
    }

    fn fence_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        lost::fence_node(cluster, node, plan)
    }

    fn pending(cluster: &Cluster<Config>) -> Result<Vec<Problem>, Vec<Problem>> {
        lost::pending(cluster)
    }

    fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
        drills::drills(cluster)
    }
}

arcus_sdk::export!(agent + requirements + membership + fencing + firewall + pending + drills + downloads + maintenance + restore + volumes + health: Agent);
