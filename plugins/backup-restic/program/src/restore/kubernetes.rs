//! Downloads the backup of Kubernetes, with the secrets and the files of plugins.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use anyhow::{Context, Result};

use crate::model::choice;
use crate::run::locks;
use crate::system::machine::Machine;
use crate::system::notes::{self, RESTORING};
use crate::system::{kubernetes, restic};

/// `ids`: the backup of Kubernetes, then that of the volumes.
pub fn download(machine: &Machine, ids: &[&str]) -> Result<()> {
    if Path::new(RESTORING).is_dir() {
        return Ok(());
    }
    let Machine {
        settings, restic, ..
    } = machine;
    let (new, access) = (
        Path::new(RESTORING).with_extension("new"),
        locks::access(machine),
    );
    let get = |id: &str, target: &Path| {
        locks::download(machine, access, |access| {
            notes::remove(target)?;
            restic.restore(
                restic
                    .reading(&["restore", id], access)
                    .arg("--target")
                    .arg(target),
            )
        })
    };
    get(ids[0], &new)?;
    // Arcus reads them there, and gives them to the other nodes.
    kubernetes::copy_files(&new.join("secrets"), &kubernetes::secrets(settings))?;
    if let Some(files) = choice::files(&restic::noted_catalog(), &settings.node, ids[0]) {
        get(&files.id, &new.join("node"))?;
        place_files(&new.join("node"))?;
    }
    notes::write_lines(new.join("backups"), [ids.join(" ")])?;
    rustix::fs::syncfs(File::open(&new)?)?;
    Ok(fs::rename(new, RESTORING)?)
}

fn place_files(download: &Path) -> Result<()> {
    let target = |path: &Path| anyhow::Ok(Path::new("/").join(path.strip_prefix(download)?));
    for folder in notes::entries(download.join("var/lib"), "arcus-")? {
        notes::create_folder(&target(&folder)?, folder.metadata()?.mode())?;
        for file in notes::entries(&folder, "")? {
            let path = target(&file)?;
            notes::append("placed", &path.to_string_lossy())?;
            fs::rename(&file, &path).with_context(|| format!("cannot write {}", path.display()))?;
        }
    }
    notes::remove(download)
}

/// A reset deletes only the files that steps have written.
pub fn remove_placed() -> Result<()> {
    for path in notes::lines("placed") {
        notes::if_present(fs::remove_file(&path))?;
        let _ = Path::new(&path).parent().map(fs::remove_dir);
    }
    Ok(())
}
