//! `arcus-agent undelete`: gives a volume the files of a copy in `deleted-claims`. It only renames, so no pod sees half a copy.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use k8s_openapi::jiff::Timestamp;

use super::{image, places};
use crate::config::Config;
use crate::node::system::machine::Places;
use crate::node::system::pause;
use crate::node::volumes::folders;

/// `volume` is its name, or a path that ends with it.
pub fn run(config: &Config, copy: &str, volume: &str) -> Result<()> {
    ensure!(
        !pause::is_paused(),
        "the shared directory moves to another storage; restore the volume afterwards"
    );
    let places = Places {
        shared: places::shared(config)?,
        disks: image::place(config)?,
    };
    let volume = volume.rsplit('/').next().unwrap_or_default();
    replace(places, Path::new(copy), volume)
}

fn replace(places: Places<'_>, copy: &Path, volume: &str) -> Result<()> {
    let keeps = |root: &&Path| copy.ancestors().nth(2) == Some(&root.join(folders::DELETED));
    let home = places.all().find(keeps);
    let home =
        home.with_context(|| format!("{} is no copy in `deleted-claims`", copy.display()))?;
    copy.symlink_metadata()
        .with_context(|| format!("cannot read {}", copy.display()))?;
    let name = format!("{volume}.replaced-{}", Timestamp::now().strftime("%H%M%S"));
    for root in places.all() {
        let present = places::claim(root, volume)?;
        // The empty folder of a new claim is not worth keeping.
        if present.try_exists()? && fs::remove_dir(&present).is_err() {
            let kept = folders::deleted_today(root, &name)?;
            fs::rename(&present, &kept)?;
            println!("the replaced files are in {}", kept.display());
        }
    }
    folders::private(&home.join(folders::CLAIMS))?;
    fs::rename(copy, places::claim(home, volume)?)?;
    // `arcus verify` warns of each folder in `deleted-claims`.
    let _ = copy.parent().map(fs::remove_dir);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_copy_stays_on_its_file_system_and_the_present_files_are_kept() {
        for (present, copy, wanted, kept) in [
            ("", "d/deleted-claims/1/db_1", "d/claims/db_2", ""),
            (
                "s/claims/db_2/",
                "d/deleted-claims/1/db_1",
                "d/claims/db_2",
                "",
            ),
            (
                "s/claims/db_2",
                "d/deleted-claims/1/db_1",
                "d/claims/db_2",
                "s",
            ),
            (
                "d/claims/db_2",
                "s/deleted-claims/1/db_1",
                "s/claims/db_2",
                "d",
            ),
            (
                "s/claims/db_2/file",
                "s/deleted-claims/1/db_1",
                "s/claims/db_2",
                "s",
            ),
        ] {
            let top = tempfile::tempdir().unwrap();
            let path = |name: &str| top.path().join(name);
            for name in ["s/other", "d/other", present, copy] {
                fs::create_dir_all(path(name.rsplit_once('/').unwrap_or_default().0)).unwrap();
                if !name.is_empty() && !name.ends_with('/') {
                    fs::write(path(name), name).unwrap();
                }
            }
            let places = Places {
                shared: &path("s"),
                disks: Some(&path("d")),
            };
            for wrong in ["s/other", "s/deleted-claims/1/missing"] {
                assert!(replace(places, &path(wrong), "db_2").is_err());
                assert!(path(present).exists());
            }
            replace(places, &path(copy), "db_2").unwrap();
            assert_eq!(places.find("db_2").unwrap(), path(wanted));
            assert_eq!(fs::read_to_string(path(wanted)).unwrap(), copy);
            for root in ["s", "d"] {
                let days = path(root).join(folders::DELETED).read_dir();
                assert_eq!(days.map_or(0, Iterator::count), usize::from(root == kept));
            }
        }
    }
}
