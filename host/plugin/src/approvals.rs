//! Stores the operator's approvals, outside the folder of the cluster file, because other people can write to that
//! folder.
//!
//! One file per approval, `<folder>/<cluster id>/<plugin>/<digest>.json`.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use arcus_component::Inspection;
use cap_std::fs::{Dir, DirBuilder, DirBuilderExt as _, MetadataExt as _};
use rustix::fs::OFlags;

use crate::approval::{Approval, ApprovalError};
use crate::format::Unreadable;
use crate::private::{exposed, open_file, open_folder, replace_file};
use crate::signature::Policy;
use crate::statement::Statements;

/// Maximum size of an approval that is read, in bytes.
const MAX_SIZE: u64 = 1 << 20;

/// The folder of approvals. It stays open, so that the checked folder is the used one.
#[derive(Debug)]
pub struct Approvals {
    dir: Dir,
    path: PathBuf,
    statements: Option<Statements>,
}

impl Approvals {
    /// Opens the folder. Creates it with mode 0700, and its parents, if it does not exist.
    ///
    /// # Errors
    /// If it cannot be used, belongs to another user, or others can write to it. Also if it is inside `project`, the
    /// folder of the cluster file: approvals there could come from other people.
    pub fn open(path: &Path, project: &Path) -> Result<Self, ApprovalError> {
        let io = |source| ApprovalError::Io {
            path: path.to_owned(),
            source,
        };
        let approvals = Self {
            dir: open_folder(path).map_err(io)?,
            path: path.to_owned(),
            statements: None,
        };
        if let (Ok(path), Ok(project)) = (path.canonicalize(), project.canonicalize())
            && path.starts_with(&project)
        {
            return Err(approvals.not_private(format!(
                "it is inside the folder of the cluster file, {}",
                project.display()
            )));
        }
        let meta = approvals.dir.dir_metadata().map_err(io)?;
        approvals.check_private(&meta)?;
        Ok(approvals)
    }

    /// Also accepts signed approvals in the folder of the cluster file, by the approvers of this policy.
    #[must_use]
    pub fn with_statements(self, folder: Dir, policy: Policy) -> Self {
        Self {
            statements: Some(Statements { folder, policy }),
            ..self
        }
    }

    /// The approval of exactly this file with exactly these permissions in this cluster: the operator's own, or a
    /// signed one.
    ///
    /// # Errors
    /// If an approval exists but cannot be read or trusted.
    pub fn find(
        &self,
        cluster: &str,
        inspection: &Inspection,
    ) -> Result<Option<Approval>, ApprovalError> {
        match (self.own(cluster, inspection)?, &self.statements) {
            (None, Some(statements)) => statements.find(cluster, inspection),
            (own, _) => Ok(own),
        }
    }

    fn own(
        &self,
        cluster: &str,
        inspection: &Inspection,
    ) -> Result<Option<Approval>, ApprovalError> {
        let Some(folder) = self.folder(cluster, &inspection.manifest.name)? else {
            return Ok(None);
        };
        let place = Path::new(cluster).join(&inspection.manifest.name);
        let found = self.read(&folder, &place, &format!("{}.json", inspection.digest))?;
        Ok(found.filter(|found| found.is_for(inspection, cluster)))
    }

    /// The latest approval of any version of a plugin in a cluster.
    ///
    /// # Errors
    /// If an approval exists but cannot be read or trusted.
    pub fn last(&self, cluster: &str, plugin: &str) -> Result<Option<Approval>, ApprovalError> {
        let Some(folder) = self.folder(cluster, plugin)? else {
            return Ok(None);
        };
        let mut all = Vec::new();
        for entry in folder.entries().map_err(|error| self.io(error))? {
            let name = entry.map_err(|error| self.io(error))?.file_name();
            let Some(name) = name.to_str().filter(|name| name.ends_with(".json")) else {
                continue;
            };
            all.extend(
                self.read(&folder, &Path::new(cluster).join(plugin), name)?
                    .filter(|found| found.cluster == cluster && found.plugin == plugin),
            );
        }
        all.sort_by(|one, other| (&one.at, &one.digest).cmp(&(&other.at, &other.digest)));
        Ok(all.pop())
    }

    /// Stores an approval.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn keep(&self, approval: &Approval) -> Result<(), ApprovalError> {
        let place = place(&approval.cluster, &approval.plugin).ok_or_else(|| {
            self.io(std::io::Error::other(
                "the cluster id or the plugin's name is not usable as a folder name",
            ))
        })?;
        let mut builder = DirBuilder::new();
        builder.recursive(true).mode(0o700);
        self.dir
            .create_dir_with(&place, &builder)
            .map_err(|error| self.io(error))?;
        let Some(folder) = self.folder(&approval.cluster, &approval.plugin)? else {
            return Err(self.io(std::io::ErrorKind::NotFound.into()));
        };
        let name = format!("{}.json", approval.digest);
        // Never replace a file that this version cannot read.
        self.read(&folder, &place, &name)?;
        let text = approval.to_text();
        replace_file(&folder, &name, 0o600, text.as_bytes()).map_err(|error| self.io(error))
    }

    /// Removes all approvals of a plugin in a cluster. Returns whether there were any.
    ///
    /// # Errors
    /// If they cannot be removed.
    pub fn forget(&self, cluster: &str, plugin: &str) -> Result<bool, ApprovalError> {
        match self.folder(cluster, plugin)? {
            Some(folder) => folder
                .remove_open_dir_all()
                .map_err(|error| self.io(error))
                .map(|()| true),
            None => Ok(false),
        }
    }

    fn folder(&self, cluster: &str, plugin: &str) -> Result<Option<Dir>, ApprovalError> {
        let Some(place) = place(cluster, plugin) else {
            return Ok(None);
        };
        // Every folder of the path must be private: who can rename one can replace it.
        let mut folder = self.dir.try_clone().map_err(|error| self.io(error))?;
        for part in &place {
            folder = match folder.open_dir(part) {
                Ok(folder) => folder,
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
                Err(error) => return Err(self.io(error)),
            };
            let meta = folder.dir_metadata().map_err(|error| self.io(error))?;
            self.check_private(&meta)?;
        }
        Ok(Some(folder))
    }

    /// `place` is the path of `folder` below the folder of all approvals.
    fn read(
        &self,
        folder: &Dir,
        place: &Path,
        name: &str,
    ) -> Result<Option<Approval>, ApprovalError> {
        let file = open_file(folder, name, OFlags::NOFOLLOW).map_err(|error| self.io(error))?;
        let Some(file) = file else {
            return Ok(None);
        };
        let meta = file.metadata().map_err(|error| self.io(error))?;
        self.check_private(&meta)?;
        if !meta.is_file() {
            return Err(self.io(std::io::Error::other(format!(
                "{name} is not a regular file"
            ))));
        }
        let mut text = Vec::new();
        file.take(MAX_SIZE)
            .read_to_end(&mut text)
            .map_err(|error| self.io(error))?;
        Approval::parse(&text).map(Some).map_err(|error| {
            let place = self.path.join(place).join(name).display().to_string();
            let reason = error.to_string();
            match error {
                Unreadable::Newer(_) => ApprovalError::Newer { place, reason },
                Unreadable::Invalid(_) => ApprovalError::Damaged { place, reason },
            }
        })
    }

    fn check_private(&self, meta: &cap_std::fs::Metadata) -> Result<(), ApprovalError> {
        exposed(meta.uid(), meta.mode()).map_or(Ok(()), |reason| Err(self.not_private(reason)))
    }

    fn not_private(&self, reason: String) -> ApprovalError {
        ApprovalError::NotPrivate {
            path: self.path.clone(),
            reason,
        }
    }

    fn io(&self, source: std::io::Error) -> ApprovalError {
        ApprovalError::Io {
            path: self.path.clone(),
            source,
        }
    }
}

/// Folder of the approvals of a plugin in a cluster. None if a name is not usable in a path.
fn place(cluster: &str, plugin: &str) -> Option<PathBuf> {
    let plain = |word: &str| {
        !word.is_empty() && word.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-')
    };
    (plain(cluster) && plain(plugin)).then(|| Path::new(cluster).join(plugin))
}
