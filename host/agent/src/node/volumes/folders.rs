//! The folders of volumes in the shared directory.

use std::fs::{self, DirBuilder, Permissions};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use k8s_openapi::jiff::Timestamp;
use rustix::fs::{AtFlags, CWD, StatxFlags, statx};

use crate::compat::HOST_PATHS;
use crate::state::EPHEMERAL;

/// Only root can enter these two. Pods get their own folder as a mount.
pub const CLAIMS: &str = "claims";
pub const DELETED: &str = "deleted-claims";
/// How the folders of `arcus drill` begin. They have only test data.
const OF_DRILLS: &str = "arcus-drill_";

/// Anybody who may create a volume chooses its name.
pub fn check_name(name: &str) -> Result<()> {
    let is_plain = !name.is_empty() && !name.starts_with('.') && !name.contains('/');
    ensure!(is_plain, "{name:?} is not the name of a folder");
    Ok(())
}

/// Makes this node see what others have changed. A client of NFS remembers times, and the names in a folder, for a minute.
pub fn refresh(path: &Path) {
    // The next use of the path meets the same error.
    let _ = statx(CWD, path, AtFlags::STATX_FORCE_SYNC, StatxFlags::MTIME);
}

/// The entry that has this name now. After a restore, a remembered name would lead a pod to the replaced files.
pub fn path(parent: &Path, name: &str) -> Result<PathBuf> {
    check_name(name)?;
    refresh(parent);
    Ok(parent.join(name))
}

/// Does not create the shared directory itself.
pub fn private(path: &Path) -> Result<()> {
    match DirBuilder::new().mode(0o700).create(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        created => created.with_context(|| format!("cannot create {}", path.display())),
    }
}

/// The folder of a volume, or the file of a disk. An empty one must never replace it.
pub fn open(shared: &Path, name: &str) -> Result<PathBuf> {
    let path = path(&shared.join(CLAIMS), name)?;
    let shown = path.display();
    ensure!(
        path.try_exists()
            .with_context(|| format!("cannot read {shown}"))?,
        "the folder of this volume is missing; run `arcus repair`, which looks for it in `deleted-claims`, or `arcus restore --claim`; to begin with no files, run `mkdir -m 777 {shown}`"
    );
    Ok(path)
}

/// Creates the folder of a new volume, open to all, because pods run as any user. An existing one keeps its mode.
pub fn create(shared: &Path, name: &str) -> Result<()> {
    let path = path(&shared.join(CLAIMS), name)?;
    if !path.try_exists()? {
        private(&shared.join(CLAIMS))?;
        // Under another name first, so that no interruption leaves a folder that pods cannot write to.
        let new = path.with_file_name(format!(".{name}"));
        private(&new)?;
        fs::set_permissions(&new, Permissions::from_mode(0o777))?;
        let renamed = fs::rename(&new, &path);
        // Another node may have been faster.
        if !path.is_dir() {
            renamed.with_context(|| format!("cannot create {}", path.display()))?;
        }
    }
    Ok(())
}

/// A free path with this name, in a folder of `deleted-claims` with today's date.
pub fn deleted_today(root: &Path, name: &str) -> Result<PathBuf> {
    let (all, now) = (root.join(DELETED), Timestamp::now());
    let mut day = all.join(now.strftime("%F").to_string());
    // A restore of etcd brings a volume back, so it can be deleted twice.
    if path(&day, name)?.try_exists()? {
        day = all.join(now.strftime("%F-%H%M%S%3f").to_string());
    }
    private(&all)?;
    private(&day)?;
    Ok(day.join(name))
}

/// Moves the folder of a deleted volume to a folder with today's date. Those of drills and ephemeral volumes are deleted.
pub fn archive(shared: &Path, name: &str) -> Result<()> {
    let (parent, name) = match name.strip_prefix(HOST_PATHS) {
        Some(name) => (HOST_PATHS, name),
        None => (CLAIMS, name),
    };
    let path = path(&shared.join(parent), name)?;
    if !path.try_exists()? {
        return Ok(());
    }
    if name.starts_with(OF_DRILLS) || name.contains(&format!("{EPHEMERAL}_")) {
        let remove = if path.is_dir() {
            fs::remove_dir_all
        } else {
            fs::remove_file
        };
        return remove(&path).with_context(|| format!("cannot remove {}", path.display()));
    }
    fs::rename(&path, deleted_today(shared, name)?)
        .with_context(|| format!("cannot move {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_a_deleted_volume_are_kept() {
        let shared = tempfile::tempdir().unwrap();
        let shared = shared.path();
        create(shared, "shop").unwrap();
        let folder = open(shared, "shop").unwrap();
        let mode = || folder.metadata().unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(), 0o777);
        fs::write(folder.join("order"), "1").unwrap();
        fs::set_permissions(&folder, Permissions::from_mode(0o750)).unwrap();
        create(shared, "shop").unwrap();
        assert_eq!(mode(), 0o750);

        archive(shared, "shop").unwrap();
        archive(shared, "shop").unwrap();
        let day = shared.join(DELETED).read_dir().unwrap().next().unwrap();
        assert_eq!(
            fs::read(day.unwrap().path().join("shop/order")).unwrap(),
            b"1"
        );
        let missing = open(shared, "shop").unwrap_err().to_string();
        assert!(
            missing.contains("is missing") && !folder.exists(),
            "{missing}"
        );
    }

    #[test]
    fn an_ephemeral_volume_is_deleted_at_once() {
        let shared = tempfile::tempdir().unwrap();
        let (shared, name) = (shared.path(), format!("shop_job-scratch{EPHEMERAL}_1"));
        create(shared, &name).unwrap();
        archive(shared, &name).unwrap();
        assert!(open(shared, &name).is_err() && !shared.join(DELETED).exists());
    }

    #[test]
    fn a_second_deletion_on_the_same_day_keeps_the_first() {
        let shared = tempfile::tempdir().unwrap();
        let shared = shared.path();
        private(&shared.join(CLAIMS)).unwrap();
        for content in ["first", "second"] {
            fs::write(shared.join(CLAIMS).join("db"), content).unwrap();
            archive(shared, "db").unwrap();
        }
        let days = shared.join(DELETED).read_dir().unwrap().flatten();
        let mut kept = Vec::from_iter(days.map(|it| fs::read(it.path().join("db")).unwrap()));
        kept.sort();
        assert_eq!(kept, [&b"first"[..], b"second"]);
    }

    #[test]
    fn a_host_path_is_kept_too_but_never_mounted() {
        let shared = tempfile::tempdir().unwrap();
        let (shared, name) = (shared.path(), "rainbond/pvc-1_shop_files");
        fs::create_dir_all(shared.join(name).join("order")).unwrap();
        assert!(open(shared, name).is_err());
        archive(shared, name).unwrap();
        let day = shared.join(DELETED).read_dir().unwrap().next().unwrap();
        assert!(day.unwrap().path().join("pvc-1_shop_files/order").exists());
        assert!(!shared.join(name).exists());
    }

    #[test]
    fn nothing_is_created_outside_the_shared_directory() {
        let folder = tempfile::tempdir().unwrap();
        for name in [
            "",
            ".",
            "..",
            "../etc",
            "/etc",
            "a/b",
            "rainbond/",
            "rainbond/..",
            "rainbond/a/b",
        ] {
            assert!(open(folder.path(), name).is_err(), "{name}");
            assert!(create(folder.path(), name).is_err(), "{name}");
            assert!(archive(folder.path(), name).is_err(), "{name}");
        }
        assert!(create(&folder.path().join("missing"), "shop").is_err());
        assert_eq!(folder.path().read_dir().unwrap().count(), 0);
    }
}
