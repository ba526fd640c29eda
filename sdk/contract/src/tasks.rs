//! What an operator asks of the volumes and backups of a running cluster. No functions. A PVC is its namespace and its name.
//!
//! Generated from `wit/tasks.wit` by `cargo xtask contract`.

/// Saves a backup now.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct SaveTask {
    /// Only the volumes of this namespace. None: all.
    #[cfg_attr(feature = "host", component(name = "namespace"))]
    pub namespace: Option<String>,
    /// Only this PVC of that namespace.
    #[cfg_attr(feature = "host", component(name = "claim"))]
    pub claim: Option<String>,
    /// The backup does not expire for so many days.
    #[cfg_attr(feature = "host", component(name = "keep-days"))]
    pub keep_days: Option<u32>,
}

/// Gives one PVC the saved files of another one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct ClaimCopy {
    /// It does not change.
    #[cfg_attr(feature = "host", component(name = "source"))]
    pub source: (String, String),
    /// It is created if it does not exist.
    #[cfg_attr(feature = "host", component(name = "target"))]
    pub target: (String, String),
}

/// Brings saved files to the operator's machine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct ClaimFiles {
    /// Its pods keep running.
    #[cfg_attr(feature = "host", component(name = "claim"))]
    pub claim: (String, String),
    /// A file or folder, without `.`, `..` and outer slashes. Empty: all files.
    #[cfg_attr(feature = "host", component(name = "path"))]
    pub path: String,
}

/// Creates the saved objects of a namespace that do not exist, with their data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct NamespaceRestore {
    /// Its name in the backup.
    #[cfg_attr(feature = "host", component(name = "name"))]
    pub name: String,
    /// The namespace for a copy, which must not act as the original. None: the same one.
    #[cfg_attr(feature = "host", component(name = "target"))]
    pub target: Option<String>,
}

/// What to do.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(variant)
)]
pub enum Task {
    /// `arcus backup`.
    #[cfg_attr(feature = "host", component(name = "save"))]
    Save(crate::tasks::SaveTask),
    /// `arcus restore --claim --into`. The host first applies the stage `open` of a restore.
    #[cfg_attr(feature = "host", component(name = "copy-claim"))]
    CopyClaim(crate::tasks::ClaimCopy),
    /// `arcus restore --claim --path`.
    #[cfg_attr(feature = "host", component(name = "fetch-files"))]
    FetchFiles(crate::tasks::ClaimFiles),
    /// `arcus restore --namespace`.
    #[cfg_attr(feature = "host", component(name = "restore-namespace"))]
    RestoreNamespace(crate::tasks::NamespaceRestore),
    /// `arcus volumes --delete-copies`, with their paths. Empty: all.
    #[cfg_attr(feature = "host", component(name = "delete-copies"))]
    DeleteCopies(Vec<String>),
    /// The host has read the `archive` of the request with this id, or has given up.
    #[cfg_attr(feature = "host", component(name = "clean-up"))]
    CleanUp,
}

impl Task {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Save(_) => "save",
            Self::CopyClaim(_) => "copy-claim",
            Self::FetchFiles(_) => "fetch-files",
            Self::RestoreNamespace(_) => "restore-namespace",
            Self::DeleteCopies(_) => "delete-copies",
            Self::CleanUp => "clean-up",
        }
    }
}

/// One command of the operator.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct TaskRequest {
    /// Differs in every run of the command. Letters and digits.
    #[cfg_attr(feature = "host", component(name = "id"))]
    pub id: String,
    /// The backup to read, as in `restore-request`.
    #[cfg_attr(feature = "host", component(name = "before"))]
    pub before: Option<String>,
    /// What to do.
    #[cfg_attr(feature = "host", component(name = "task"))]
    pub task: crate::tasks::Task,
}

/// The result of a task whose steps have ended.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct TaskOutcome {
    /// The id of the backup that it has saved.
    #[cfg_attr(feature = "host", component(name = "backup"))]
    pub backup: Option<String>,
    /// What the operator should know, such as the objects that already existed.
    #[cfg_attr(feature = "host", component(name = "notes"))]
    pub notes: Vec<crate::types::Problem>,
    /// For `fetch-files`: the pieces of a tar archive, as files of at most 8 MiB on nodes. Its first entry has all others.
    #[cfg_attr(feature = "host", component(name = "archive"))]
    pub archive: Vec<(crate::types::NodeName, String)>,
}

/// What a plugin knows about a PVC, for `arcus volumes`. The host joins the lines with the same PVC and no `deleted`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct VolumeLine {
    /// The PVC.
    #[cfg_attr(feature = "host", component(name = "claim"))]
    pub claim: (String, String),
    /// `disk`, `folder`, or the name of another storage class.
    #[cfg_attr(feature = "host", component(name = "kind"))]
    pub kind: Option<String>,
    /// As Kubernetes shows it, such as `10Gi`.
    #[cfg_attr(feature = "host", component(name = "size"))]
    pub size: Option<String>,
    /// The space that it takes in the storage.
    #[cfg_attr(feature = "host", component(name = "used-bytes"))]
    pub used_bytes: Option<u64>,
    /// The nodes of its pods.
    #[cfg_attr(feature = "host", component(name = "nodes"))]
    pub nodes: Vec<crate::types::NodeName>,
    /// The time of its last backup, in seconds since 1970.
    #[cfg_attr(feature = "host", component(name = "saved"))]
    pub saved: Option<u64>,
    /// It is a copy that the PVC no longer has: its path, and when it was moved there, in UTC.
    #[cfg_attr(feature = "host", component(name = "deleted"))]
    pub deleted: Option<(String, String)>,
}
