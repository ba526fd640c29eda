//! Migration of the shared directory to another storage: who plans during it, and which commands are refused.

use arcus_cluster::Cluster;
use arcus_contract::actions::Desired;
use arcus_node::{Answer, Hidden, NodeRequest, NodeResponse};
use arcus_plan::manifest::Concern;
use arcus_plugin::{BatchHandle, Failure};

use crate::cluster::observer::Observer;
use crate::cluster::plugins::PluginInstance;
use crate::cluster::secrets::store::NodeFiles;
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::model::mode::{Direction, PlanMode};

/// File on every manager in which the migration plugin stores its progress, as one line. Without a migration it does
/// not exist.
const PHASE: &str = "/var/lib/arcus-migration/phase";
const PHASE_LIMIT: u64 = 4096;

/// Also reads the migration progress in the next round trip, unless the cluster file describes a migration itself.
pub fn request_progress(cluster: &Cluster, observer: &Observer) {
    managers(cluster).for_each(|node| observer.want_file(node.to_owned(), PHASE.into()));
}

/// Probes for the migration progress, for callers without an [`Observer`].
pub fn progress_probes(cluster: &Cluster) -> impl Iterator<Item = (String, NodeRequest)> {
    managers(cluster).map(|node| {
        (
            node.to_owned(),
            NodeRequest::Content {
                path: PHASE.into(),
                limit: PHASE_LIMIT,
            },
        )
    })
}

/// Finds an unknown migration in the answers to [`progress_probes`]. Same result as [`unknown`].
pub fn unknown_in_answers(
    cluster: &Cluster,
    answers: impl Iterator<Item = Answer>,
) -> Option<(String, String)> {
    managers(cluster)
        .zip(answers)
        .find_map(|(node, answer)| match answer {
            Ok(NodeResponse::Content(Some(content))) => {
                Some((node.to_owned(), first_line(&content.bytes)))
            }
            _ => None,
        })
}

/// A migration that this cluster file does not describe: the manager that reports it, and its progress.
pub fn unknown(cluster: &Cluster, files: &NodeFiles) -> Option<(String, String)> {
    managers(cluster).find_map(|node| {
        Some((
            node.to_owned(),
            first_line(files.get(&(node.to_owned(), PHASE.to_owned()))?.as_ref()?),
        ))
    })
}

fn first_line(text: &Hidden) -> String {
    String::from_utf8_lossy(text.reveal())
        .lines()
        .next()
        .unwrap_or_default()
        .to_owned()
}

/// What to do about an unknown migration.
pub const UNKNOWN_HELP: &str = "use the cluster file that the migration was started with, which has `migrating-from` under `storage`; then `arcus migrate status` shows its progress";

/// Refuses to plan during a migration that this cluster file does not describe.
pub fn refuse_unknown(cluster: &Cluster, files: &NodeFiles) -> Result<(), Error> {
    match unknown(cluster, files) {
        None => Ok(()),
        Some((node, words)) => {
            let message = format!(
                "a storage migration is running that this cluster file does not describe: {words}"
            );
            let trouble = ErrorDetail {
                code: "migrate.under-way".into(),
                message,
                node: Some(node),
                help: Some(UNKNOWN_HELP.into()),
                ..ErrorDetail::default()
            };
            Err(Error::one(Kind::Input, trouble))
        }
    }
}

fn managers(cluster: &Cluster) -> impl Iterator<Item = &str> {
    let wanted = cluster.migrating.is_none();
    cluster
        .lock_nodes
        .iter()
        .filter(move |_| wanted)
        .map(String::as_str)
}

/// During a migration that the cluster file describes, refuses all other plans. The rest of the file is for the new
/// storage.
pub fn refuse(cluster: &Cluster, mode: &PlanMode) -> Result<(), Error> {
    let migrating = cluster.migrating.as_ref();
    match (mode, migrating) {
        (PlanMode::Migrate(_), Some(_))
        | (
            PlanMode::Plan
            | PlanMode::Repair
            | PlanMode::RollBack(_)
            | PlanMode::Leave(_)
            | PlanMode::Reset(_)
            | PlanMode::Restore(_)
            | PlanMode::Undelete(..)
            | PlanMode::Task(_)
            | PlanMode::Prepare
            | PlanMode::Rebuild
            | PlanMode::BeforeReboot(_)
            | PlanMode::AfterReboot(_),
            None,
        )
        | (PlanMode::Fence(_), _) => Ok(()),
        (PlanMode::Migrate(_), None) => {
            let help = "under `storage`, set `use` to the new storage and `migrating-from` to the mounted one, and keep the sections of both";
            Err(Error::new(
                Kind::Input,
                "migrate.not-wanted",
                "the cluster file has no `migrating-from`",
            )
            .help(help))
        }
        (_, Some(migrating)) => {
            let to = cluster
                .storage
                .as_ref()
                .map_or("", |used| used.name.as_str());
            let message = format!(
                "the cluster file describes a storage migration from {} to {to}, which this command does not perform",
                migrating.from.name
            );
            let help = "`arcus migrate start` performs it, `arcus migrate status` shows its progress; when it is confirmed, remove `migrating-from` from the file";
            Err(Error::new(Kind::Input, "migrate.pending", message).help(help))
        }
    }
}

/// Plans a migration. Only the new storage and the migration plugin have steps, and the machines,
/// so that the new storage is closed before it has data.
pub async fn plan(
    cluster: &Cluster,
    instance: &PluginInstance,
    way: Direction,
    handle: BatchHandle,
) -> Result<Desired, Failure> {
    let new = cluster
        .storage
        .as_ref()
        .is_some_and(|used| used.plugin == instance.plugin.name());
    match (instance.plugin.manifest().concern, way) {
        (Concern::Storage, _) if new => instance.plugin.plan(handle, &instance.input).await,
        (Concern::Machines | Concern::Migration, Direction::Forward) => {
            instance.plugin.plan(handle, &instance.input).await
        }
        (Concern::Migration, Direction::Back) => {
            instance.plugin.rollback(handle, &instance.input).await
        }
        (Concern::Migration, Direction::Confirm) => {
            instance.plugin.confirm(handle, &instance.input).await
        }
        _ => {
            drop(handle);
            Ok(Desired {
                steps: vec![],
                warnings: vec![],
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use arcus_node::{Report, Simulated};

    use super::*;
    use crate::testing::{TestEngine, answering, content, not_simulated};

    /// A cluster in which one manager may store the progress of a migration.
    async fn cluster(progress: Option<(&'static str, &'static str)>) -> TestEngine {
        let transport = answering(move |node, look| match look {
            NodeRequest::Content { path, .. } if path == PHASE => {
                let text = progress
                    .filter(|(keeper, _)| *keeper == node)
                    .map(|(_, text)| text);
                Ok(NodeResponse::Content(text.map(content)))
            }
            _ => Err(not_simulated()),
        });
        TestEngine::new(transport).await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn unknown_migration_prevents_other_plans() {
        let engine = cluster(Some((
            "m2",
            "phase 3 of 7, freeze; from nfs to glusterfs\n",
        )))
        .await;
        let error = engine.plan().await.unwrap_err();
        let [trouble] = error.troubles.as_slice() else {
            panic!("{error}")
        };
        assert_eq!(
            (trouble.code.as_str(), trouble.node.as_deref(), error.kind),
            ("migrate.under-way", Some("m2"), Kind::Input)
        );
        assert!(
            trouble
                .message
                .ends_with("phase 3 of 7, freeze; from nfs to glusterfs"),
            "{}",
            trouble.message
        );
        assert!(engine.verify().await.is_err());
        let open = engine.status().await.unwrap().open;
        assert!(
            open.iter().any(
                |line| line.contains("phase 3 of 7, freeze") && line.contains("migrating-from")
            ),
            "{open:?}"
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn status_reads_migration_progress_in_the_same_round_trip() {
        let asked = Arc::new(Mutex::new(Vec::new()));
        let (phase, other) = (
            |look: &NodeRequest| matches!(look, NodeRequest::Content { path, .. } if path == PHASE),
            |look: &NodeRequest| matches!(look, NodeRequest::Drill),
        );
        let seen = asked.clone();
        let transport = Simulated::new(move |node, batch| {
            if node == "m2" && batch.looks.iter().any(phase) {
                seen.lock().unwrap().push(batch.looks.iter().any(other));
            }
            Ok(Report {
                answers: vec![Err(not_simulated()); batch.looks.len()],
                ..Report::default()
            })
        });
        TestEngine::new(transport).await.status().await.unwrap();
        // The second time is for the plan.
        assert_eq!(*asked.lock().unwrap(), [true, false]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn without_a_migration_planning_works() {
        let engine = cluster(None).await;
        assert!(engine.plan().await.is_ok());
        let open = engine.status().await.unwrap().open;
        assert!(!open.iter().any(|line| line.contains("moved")), "{open:?}");
    }
}
