//! The copies in `deleted-claims`: gives one to a volume, or deletes it. It only renames, so no pod sees half a copy.

use std::fs;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context, Result, ensure};
use k8s_openapi::jiff::Timestamp;

use super::{image, places};
use crate::config::Config;
use crate::node::system::machine::Places;
use crate::node::system::pause;
use crate::node::volumes::folders;

/// In `deleted-claims`: the copies that the next volumes of their claims get.
const RESERVED: &str = "reserved";

fn places(config: &Config) -> Result<Places<'_>> {
    ensure!(
        !pause::is_paused(),
        "the shared directory moves to another storage; run the command again afterwards"
    );
    Ok(Places {
        shared: places::shared(config)?,
        disks: image::place(config)?,
    })
}

/// The directory in whose `deleted-claims` the copy is.
fn home<'a>(places: Places<'a>, copy: &Path) -> Result<&'a Path> {
    let is_plain = !copy.components().any(|it| it == Component::ParentDir);
    let keeps = |root: &&Path| copy.ancestors().nth(2) == Some(&root.join(folders::DELETED));
    let home = places.all().find(keeps).filter(|_| is_plain);
    let home =
        home.with_context(|| format!("{} is no copy in `deleted-claims`", copy.display()))?;
    copy.symlink_metadata()
        .with_context(|| format!("cannot read {}", copy.display()))?;
    Ok(home)
}

/// `volume` is its name, or a path that ends with it.
pub fn run(config: &Config, copy: &str, volume: &str) -> Result<()> {
    let volume = volume.rsplit('/').next().unwrap_or_default();
    replace(places(config)?, Path::new(copy), volume)
}

pub fn discard(config: &Config, copy: &str) -> Result<()> {
    let copy = Path::new(copy);
    home(places(config)?, copy)?;
    places::remove(copy)?;
    // The output of a disk's repair lies beside its copy.
    places::remove(&copy.with_added_extension("log"))?;
    let _ = copy.parent().map(fs::remove_dir);
    Ok(())
}

/// `NAMESPACE_NAME`, of a volume or a copy.
fn claim_of(name: &str) -> Option<&str> {
    Some(name.rsplit_once('_')?.0)
}

fn reserved(places: Places<'_>, volume: &str) -> Result<Vec<PathBuf>> {
    let mut all = Vec::new();
    for root in places.all() {
        let folder = root.join(folders::DELETED).join(RESERVED);
        folders::refresh(&root.join(folders::DELETED));
        if folder.try_exists()? {
            for entry in fs::read_dir(folder)? {
                let entry = entry?;
                let own = claim_of(&entry.file_name().to_string_lossy()).map(String::from);
                all.extend(
                    (own.is_some() && own.as_deref() == claim_of(volume)).then(|| entry.path()),
                );
            }
        }
    }
    Ok(all)
}

/// Sets a copy aside for a claim that does not exist yet, so that its pods never start without it.
pub fn reserve(config: &Config, copy: &str) -> Result<()> {
    set_aside(places(config)?, Path::new(copy))
}

fn set_aside(places: Places<'_>, copy: &Path) -> Result<()> {
    let folder = home(places, copy)?.join(folders::DELETED).join(RESERVED);
    let name = copy.file_name().unwrap_or_default().to_string_lossy();
    for earlier in reserved(places, &name)?.iter().filter(|it| *it != copy) {
        let own = earlier.file_name().unwrap_or_default().to_string_lossy();
        fs::rename(
            earlier,
            folders::deleted_today(home(places, earlier)?, &own)?,
        )?;
    }
    folders::private(&folder)?;
    fs::rename(copy, folder.join(&*name))?;
    let _ = copy.parent().map(fs::remove_dir);
    Ok(())
}

/// Gives a new volume the copy that is reserved for its claim.
pub fn take_reserved(places: Places<'_>, volume: &str) -> Result<()> {
    match reserved(places, volume)?.first() {
        Some(copy) if places.find(volume).is_err() => replace(places, copy, volume),
        _ => Ok(()),
    }
}

fn replace(places: Places<'_>, copy: &Path, volume: &str) -> Result<()> {
    let home = home(places, copy)?;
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
    fn the_next_volume_of_its_claim_gets_the_last_reserved_copy() {
        let top = tempfile::tempdir().unwrap();
        let (shared, day) = (top.path(), top.path().join("deleted-claims/1"));
        let places = Places {
            shared,
            disks: None,
        };
        fs::create_dir_all(&day).unwrap();
        for name in ["shop_db_1", "shop_db_2"] {
            fs::write(day.join(name), name).unwrap();
        }
        for name in ["shop_db_1", "shop_db_2"] {
            set_aside(places, &day.join(name)).unwrap();
        }
        for volume in ["shop_db-2_3", "shop_db_3", "shop_db_3", "shop_db_4"] {
            places.create(volume).unwrap();
        }
        let content = |volume| fs::read_to_string(places.find(volume).unwrap()).ok();
        assert_eq!(
            ["shop_db-2_3", "shop_db_3", "shop_db_4"].map(content),
            [None, Some("shop_db_2".into()), None]
        );
        let mut days = shared.join("deleted-claims").read_dir().unwrap().flatten();
        assert!(days.next().unwrap().path().join("shop_db_1").exists() && days.next().is_none());
    }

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
