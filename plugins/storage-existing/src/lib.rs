//! Storage plugin for a shared directory that the operator has mounted. Checks it and changes nothing.

mod config;
mod mounting;
mod verify;

use arcus_sdk::prelude::*;
pub use config::Config;
use mounting::{Difference, difference};

pub struct Existing;

impl Plugin for Existing {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        config::read(cluster)?;
        let Some(shared) = shared::attached(cluster) else {
            return Ok(());
        };
        let nodes = cluster.named(&shared.nodes);
        let seen = cluster.ask_each(nodes.iter().copied(), probe::mounts());
        for node in nodes {
            if let Known(mounts) = seen.of(node)
                && let Some(difference) = difference(&cluster.config, &shared.path, mounts)
            {
                plan.problem(refusal(&cluster.config, &shared.path, node, &difference));
            }
            // This step never changes anything. It provides the milestones that other plugins wait for.
            plan.wait(
                "mounted",
                node,
                [probe::mounts().on(node)],
                "the shared directory is mounted",
                5,
            )
            .provides(milestone::STORAGE_READY)
            .provides(milestone::STORAGE_MOUNTED);
        }
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new().on("mounted", |cluster, case| {
            let shared = shared::directory(cluster)?;
            match difference(&cluster.config, &shared.path, case.get::<Vec<Mounted>>(0)?) {
                None => met(),
                Some(difference) => unmet(difference.message),
            }
        })
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        if let Some(directory) = shared::attached(cluster) {
            let is_ours = |it: &Mounted| mounting::same_source(&it.source, &cluster.config.source);
            let nodes = cluster.named(&directory.nodes);
            let mounted = shared::check_mounts(cluster, &nodes, checks, is_ours);
            shared::check_inodes(cluster, &mounted, checks);
        }
        Ok(())
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        config::read(cluster)?;
        verify::verify(cluster, checks);
        shared::warn_if_open(cluster, "any pod", checks);
        Ok(())
    }
}

fn refusal(config: &Config, path: &str, node: &Node, difference: &Difference) -> Problem {
    let message = format!("{path} on {}: {}", node.name, difference.message);
    let (code, help) = match difference.other {
        true => (
            "existing.other-mounted",
            "correct `source` and `type`, or move the data with `arcus migrate`".to_owned(),
        ),
        false => {
            let help = format!(
                "mount {} ({}) there, or correct `source` and `type`; with `use: nfs` or `use: glusterfs`, Arcus mounts it",
                config.source, config.r#type
            );
            ("existing.not-mounted", help)
        }
    };
    problem(code, message).on(node).help(help)
}

impl Storage for Existing {
    fn offer(cluster: &Cluster<Config>) -> Result<StorageOffer, Vec<Problem>> {
        config::read(cluster)?;
        let config = &cluster.config;
        Ok(StorageOffer {
            servers: Vec::new(),
            source: config.source.clone(),
            fstype: config.r#type.clone(),
            options: config.options().to_vec(),
            local: Vec::new(),
        })
    }
}

arcus_sdk::export!(storage + health: Existing);
