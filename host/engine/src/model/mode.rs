//! Plan modes: which kind of plan the engine asks the plugins for.

use std::collections::BTreeSet;

use arcus_contract::inputs::{RestoreRequest, RestoreStage};
use arcus_contract::tasks::{Task, TaskRequest};

#[derive(Debug, Clone, Default, PartialEq)]
pub enum PlanMode {
    /// All nodes as the cluster file describes them.
    #[default]
    Plan,
    /// Repairs what an apply cannot.
    Repair,
    /// Takes back the changes of these plugins, whose steps have failed in an apply.
    RollBack(BTreeSet<String>),
    /// Removes this node from the cluster.
    Leave(String),
    /// Releases the work of this node, which the operator declares to be off.
    Fence(String),
    /// Migrates the shared directory to the storage in the cluster file, or back.
    Migrate(Direction),
    /// Removes what Arcus has installed. True: also the files of applications.
    Reset(bool),
    /// Prepares this node for a reboot.
    BeforeReboot(String),
    /// Lets this node work again after its reboot.
    AfterReboot(String),
    /// One stage of a restore from a backup.
    Restore(RestoreRequest),
    /// Gives a claim the files of a deleted volume: of this copy, or else of the only one.
    Undelete(RestoreRequest, Option<String>),
    /// Work with the volumes or backups of a running cluster.
    Task(TaskRequest),
    /// Gives the empty machines of a restore what the other plugins need there before pods start.
    Prepare,
    /// Builds the empty cluster that a restore fills.
    Rebuild,
}

/// Direction of a storage migration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// To the new storage.
    Forward,
    /// Back to the old one.
    Back,
    /// Confirms the migration: afterwards it cannot be rolled back.
    Confirm,
}

impl PlanMode {
    /// Whether this is the first stage of a whole restore. It needs packages, so it prepares the machines, too.
    pub fn opens_restore(&self) -> bool {
        matches!(
            self,
            Self::Restore(RestoreRequest {
                stage: RestoreStage::Open,
                claim: None,
                ..
            })
        )
    }

    /// Whether it works only on volumes. A node that is away has nothing to catch up on.
    pub fn concerns_only_volumes(&self) -> bool {
        matches!(
            self,
            Self::Task(_)
                | Self::Undelete(..)
                | Self::Restore(RestoreRequest { claim: Some(_), .. })
        )
    }

    /// Whether no later apply could do its work on a node that is away.
    pub fn needs_all_nodes(&self) -> bool {
        match self {
            Self::Reset(_) | Self::Migrate(_) | Self::Prepare | Self::Rebuild => true,
            Self::Restore(request) => request.claim.is_none(),
            Self::Plan
            | Self::Repair
            | Self::RollBack(_)
            | Self::Leave(_)
            | Self::Fence(_)
            | Self::BeforeReboot(_)
            | Self::AfterReboot(_)
            | Self::Task(_)
            | Self::Undelete(..) => false,
        }
    }

    /// Whether a conflict on one node must stop the steps on all others.
    pub fn is_all_or_nothing(&self) -> bool {
        matches!(
            self,
            Self::Reset(_)
                | Self::BeforeReboot(_)
                | Self::Restore(_)
                | Self::Undelete(..)
                | Self::Task(_)
                | Self::Prepare
                | Self::Rebuild
        )
    }

    /// The command's name in the lock, the journal and reports.
    pub fn verb(&self) -> String {
        match self {
            Self::Plan | Self::RollBack(_) => "apply".into(),
            Self::Repair => "repair".into(),
            Self::Reset(_) => "reset".into(),
            Self::Restore(_) | Self::Undelete(..) | Self::Prepare | Self::Rebuild => {
                "restore".into()
            }
            Self::Task(request) => match request.task {
                Task::Save(_) => "backup".into(),
                Task::DeleteCopies(_) => "volumes --delete-copies".into(),
                Task::CopyClaim(_)
                | Task::FetchFiles(_)
                | Task::RestoreNamespace(_)
                | Task::CleanUp => "restore".into(),
            },
            Self::BeforeReboot(_) | Self::AfterReboot(_) => "node reboot".into(),
            Self::Leave(node) => format!("node remove {node}"),
            Self::Fence(node) => format!("node fence {node}"),
            Self::Migrate(Direction::Forward) => "migrate start".into(),
            Self::Migrate(Direction::Back) => "migrate rollback".into(),
            Self::Migrate(Direction::Confirm) => "migrate confirm".into(),
        }
    }
}
