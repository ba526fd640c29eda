//! What `arcus-backup` prints for its plugin, as JSON. A `time` is in UTC: `2026-05-01 10:00:00`.

use std::collections::BTreeSet;

use arcus_contract::types::Problem;
use serde::{Deserialize, Serialize};

/// In a line of `arcus restore --list`, `before` is this word and the ids of its snapshots.
pub const CHOICE: &str = "ids ";
/// Among the arguments for the restore of a claim, another volume follows this word, whose backup it gets.
pub const ORIGIN: &str = "FROM";

/// The task `status`: what a node knows about the backups.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Status {
    /// `None`: the repository has not opened with the current settings.
    pub listing: Option<Listing>,
    /// The repository to which the node saves now.
    pub repository: Option<String>,
    /// The shared directory whose volumes it saves now.
    pub shared: Option<String>,
    /// The repository already had backups when the node first opened it, and nobody has adopted them since.
    pub is_earlier: bool,
    /// Whether the files that plugins have listed on the node are saved. `None`: there are none.
    pub are_files_saved: Option<bool>,
    /// The result of the last check of the repository. `Err`: what restic has said.
    pub checked: Option<Result<(), String>>,
    /// The volumes that were restored without their ACLs.
    pub lost_acls: BTreeSet<String>,
    /// Why the last run has failed.
    pub error: Option<String>,
    /// The ids of the backups that a restore has chosen, in the order of [`Kind::ALL`].
    pub restoring: Option<Vec<String>>,
    /// What that restore has not simply brought back.
    pub outcomes: Vec<(Outcome, String)>,
}

impl Status {
    pub fn is_connected(&self) -> bool {
        self.listing.is_some()
    }

    /// Whether the node may write to the repository.
    pub fn is_owner(&self) -> bool {
        self.repository.is_some() && !self.is_earlier
    }

    /// The oldest first.
    pub fn backups(&self, kind: Kind) -> Vec<&Backup> {
        self.listing.as_ref().map_or(Vec::new(), |it| it.of(kind))
    }

    pub fn with_outcome(&self, wanted: Outcome) -> Vec<&str> {
        let all = self.outcomes.iter().filter(|it| it.0 == wanted);
        all.map(|it| it.1.as_str()).collect()
    }
}

/// The task `list all`: the backups, the oldest of each kind first.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Listing {
    /// The node's clock, in seconds.
    pub now: u64,
    pub backups: Vec<Backup>,
}

impl Listing {
    pub fn of(&self, kind: Kind) -> Vec<&Backup> {
        self.backups.iter().filter(|it| it.kind == kind).collect()
    }
}

/// What a backup has. Different nodes can save the two.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    #[default]
    Kubernetes,
    Volumes,
}

impl Kind {
    pub const ALL: [Self; 2] = [Self::Kubernetes, Self::Volumes];

    /// The tag in restic.
    pub fn word(self) -> &'static str {
        match self {
            Self::Kubernetes => "kubernetes",
            Self::Volumes => "volumes",
        }
    }

    pub fn title(self) -> &'static str {
        match self {
            Self::Kubernetes => "Kubernetes",
            Self::Volumes => "the volumes",
        }
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Backup {
    pub kind: Kind,
    pub id: String,
    pub time: String,
    pub seconds: u64,
    /// Its time has not come yet, so the clock of some node is or was wrong.
    pub is_future: bool,
    pub bytes: Option<u64>,
    /// How long the last run over all volumes took. Ages count from the start of a run.
    pub took_s: u64,
    /// Seconds and path of its oldest volume. 0: the backup lacks it.
    pub oldest: Option<(u64, String)>,
    /// The volumes that its run could not save.
    pub behind: Vec<Older>,
    /// The dumps whose pods did not run.
    pub waiting: Vec<Older>,
    /// Its run is still at work, or was interrupted.
    pub is_unfinished: bool,
    /// It stays only for some volumes.
    pub is_partial: bool,
    pub marks: BTreeSet<String>,
    /// Its run has saved only this namespace or PVC.
    pub scope: Option<String>,
    /// It does not expire before this time.
    pub kept_until: Option<String>,
    /// Only in the last backup.
    pub marked: Vec<Marked>,
}

/// A volume or dump that returns from an earlier backup.
#[derive(Debug, Serialize, Deserialize)]
pub struct Older {
    pub path: String,
    /// `None`: it was never saved.
    pub time: Option<String>,
}

/// A volume or dump whose files may not fit together.
#[derive(Debug, Serialize, Deserialize)]
pub struct Marked {
    pub path: String,
    pub mark: String,
    /// Why no copy from one moment was possible: `too-large` or `too-busy`.
    pub obstacle: Option<String>,
    /// The time of its last backup without a mark.
    pub unmarked: Option<String>,
}

/// What became of a volume in the restore of a cluster. It comes with a path, or the arguments that print a dump.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// It still had files.
    Left,
    Failed,
    Lacks,
    Marked,
    /// Its claim was excluded.
    Empty,
    /// Its files are restored, and it has a dump.
    Dump,
    OnlyDump,
    /// Its files have survived, and are newer.
    SpareDump,
}

/// The task `list FOLDER NAME` has one for each snapshot that the volume can get.
#[derive(Debug, Serialize, Deserialize)]
pub struct VolumeCopy {
    pub id: String,
    pub seconds: u64,
    pub bytes: Option<u64>,
    pub path: String,
    pub marks: Vec<String>,
}

/// The task `inspect`: what the restore of a claim would get.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Inspection {
    /// Why the backup has nothing for it.
    pub refused: Option<String>,
    pub time: Option<String>,
    pub bytes: Option<u64>,
    pub mark: Option<String>,
    /// The arguments that print each dump.
    pub dumps: Vec<String>,
    /// With a text that names the other choices.
    pub doubt: Option<(Doubt, String)>,
    /// It becomes a folder, and its files can have ACLs.
    pub has_acls: bool,
    pub space: Option<Space>,
}

/// Why the operator may want another snapshot.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Doubt {
    Empty,
    /// It is empty, and an earlier volume of the claim had files.
    Recreated,
    OtherVolumes,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Space {
    pub needed_mib: u64,
    pub free_mib: u64,
    pub directory: String,
}

/// The task `preview`: what a request of the operator would do. The program prints a problem instead if it cannot work.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Preview {
    pub title: String,
    pub warnings: Vec<Problem>,
    /// The backups that it has chosen, for the request that runs.
    pub before: Option<String>,
}
