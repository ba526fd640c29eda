//! Unpacks files of a backup on this machine. Applications have chosen their names and links, so none is trusted.

use std::fs::{self, File, Permissions};
use std::io::{self, Read, Seek as _, Write as _};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use arcus_engine::{Error, Kind};
use tar::EntryType;

use crate::cli::Context;
use crate::cli::session::ClusterSession;
use crate::cli::untrusted::Untrusted;
use crate::safe;

pub struct Fetched {
    path: PathBuf,
    /// Devices, and links that lead elsewhere.
    left_out: Vec<String>,
}

/// The path inside a volume, as the contract has it.
pub fn clean_path(text: &str) -> Result<String, Error> {
    let parts = Vec::from_iter(text.split('/').filter(|it| !["", "."].contains(it)));
    if parts.contains(&"..") || text.is_empty() || text.len() > 4096 {
        let message = format!("`{text}` is no path inside a volume");
        return Err(Error::new(Kind::Input, "restore.bad-path", message).help(
            "write it from the top of the volume, without `..`; `--path .` takes all files",
        ));
    }
    Ok(parts.join("/"))
}

pub fn require_free(path: &Path) -> Result<(), Error> {
    if path.symlink_metadata().is_err() {
        return Ok(());
    }
    let message = format!("{} exists, and Arcus does not replace it", path.display());
    Err(Error::new(Kind::Input, "restore.out-exists", message)
        .help("move it away, or name another folder with --out"))
}

/// Downloads the archive, and makes its first entry `folder/name`. That appears only when it is complete.
pub async fn fetch(
    context: &Context,
    pieces: &[(String, String)],
    folder: &Path,
    name: &str,
    session: &ClusterSession,
) -> Result<Fetched, Error> {
    let unwritable = |error: io::Error| {
        let message = format!("cannot write to {}: {error}", folder.display());
        Error::new(Kind::Step, "restore.unwritable", message)
            .help("name another folder with --out; it needs twice the size of the files")
    };
    fs::create_dir_all(folder).map_err(unwritable)?;
    let mut archive = tempfile::tempfile_in(folder).map_err(unwritable)?;
    for (done, piece) in (1..).zip(pieces) {
        let content = session
            .read_only(session.engine.archive_piece(piece))
            .await?;
        archive.write_all(content.reveal()).map_err(unwritable)?;
        if done % 16 == 0 {
            (context.console).note(safe!("downloaded {} %", done * 100 / pieces.len()));
        }
    }
    let work = tempfile::Builder::new()
        .prefix(".arcus-")
        .tempdir_in(folder);
    let work = work.map_err(unwritable)?;
    let (new, path) = (work.path().join(name), folder.join(name));
    let unpacked = archive.rewind().and_then(|()| unpack(archive, &new));
    let left_out = unpacked.map_err(unwritable)?;
    require_free(&path)?;
    if new.symlink_metadata().is_err() {
        let message = format!("{name} is a link or a device: {}", left_out.concat());
        return Err(Error::new(Kind::Input, "restore.bad-path", message)
            .help("name a file or a folder with --path"));
    }
    fs::rename(new, &path).map_err(unwritable)?;
    Ok(Fetched { path, left_out })
}

impl Fetched {
    pub fn show(&self, context: &Context) {
        let (console, path) = (&context.console, self.path.to_string_lossy());
        console.report("path", &path);
        console.report("left_out", &self.left_out);
        for name in &self.left_out {
            console.say(safe!(
                "left out, because it is a device or leads outside: {}",
                Untrusted::line(name)
            ));
        }
        console.data(safe!("restored {}", Untrusted::line(&path)));
    }
}

/// Whether a link stays inside, if it is this many folders deep. After a name, `..` could follow another link back out.
fn stays_inside(target: &Path, depth: usize) -> bool {
    let parts = target.components().filter(|it| *it != Component::CurDir);
    let up = parts
        .clone()
        .take_while(|it| *it == Component::ParentDir)
        .count();
    up <= depth && parts.skip(up).all(|it| matches!(it, Component::Normal(_)))
}

/// Returns what it has left out. Links come last, so nothing is written through one.
fn unpack(archive: impl Read, top: &Path) -> io::Result<Vec<String>> {
    let (mut links, mut left_out) = (Vec::new(), Vec::new());
    for entry in tar::Archive::new(io::BufReader::new(archive)).entries()? {
        let mut entry = entry?;
        let name = entry.path()?.into_owned();
        let inner = PathBuf::from_iter(name.components().skip(1));
        if !name
            .components()
            .all(|it| matches!(it, Component::Normal(_)))
        {
            left_out.push(name.display().to_string());
            continue;
        }
        let path = PathBuf::from_iter(top.components().chain(inner.components()));
        path.parent().map(fs::create_dir_all).transpose()?;
        let (header, depth) = (entry.header(), inner.components().count().checked_sub(1));
        let (mode, time) = (header.mode()? & 0o777, header.mtime()?);
        match (header.entry_type(), entry.link_name()?.map(PathBuf::from)) {
            (EntryType::Directory, _) => {
                fs::create_dir_all(&path)?;
                fs::set_permissions(&path, Permissions::from_mode(mode & 0o755 | 0o700))?;
            }
            (EntryType::Regular | EntryType::GNUSparse, _) => {
                let mut file = File::create_new(&path)?;
                io::copy(&mut entry, &mut file)?;
                file.set_permissions(Permissions::from_mode(mode & 0o755))?;
                let time = UNIX_EPOCH.checked_add(Duration::from_secs(time));
                time.map(|it| file.set_modified(it)).transpose()?;
            }
            (EntryType::Symlink, Some(to)) if depth.is_some_and(|it| stays_inside(&to, it)) => {
                links.push((to, path));
            }
            (_, Some(to)) => left_out.push(format!("{} -> {}", inner.display(), to.display())),
            (_, None) => left_out.push(inner.display().to_string()),
        }
    }
    for (target, path) in links {
        symlink(target, path)?;
    }
    Ok(left_out)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each entry is a name, or `NAME>TARGET` for a link.
    fn archive(entries: &str) -> Vec<u8> {
        let mut builder = tar::Builder::new(Vec::new());
        for entry in entries.split(' ') {
            let (name, target) = entry.split_once('>').unwrap_or((entry, ""));
            let mut header = tar::Header::new_gnu();
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            header.as_old_mut().linkname[..target.len()].copy_from_slice(target.as_bytes());
            header.set_entry_type(match target {
                "" => EntryType::Regular,
                _ => EntryType::Symlink,
            });
            header.set_mode(0o4755);
            header.set_mtime(1);
            header.set_size(0);
            header.set_cksum();
            builder.append(&header, io::empty()).unwrap();
        }
        builder.into_inner().unwrap()
    }

    #[test]
    fn no_name_or_link_leads_outside() {
        let folder = tempfile::tempdir().unwrap();
        let top = folder.path().join("top");
        let entries = "t/a/file t/a/near>file t/a/up>../a/file t/dot>. \
            t/../out /abs t/root>/etc t/far>../out t/a/back>../dot/..";
        let left_out = unpack(&archive(entries)[..], &top).unwrap();
        assert_eq!(
            left_out,
            [
                "t/../out",
                "/abs",
                "root -> /etc",
                "far -> ../out",
                "a/back -> ../dot/.."
            ]
        );
        let mode = top.join("a/up").metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o7777, 0o755);
        assert_eq!(folder.path().read_dir().unwrap().count(), 1);

        let through_a_link = archive("t/a/b>.. t/a/b/c>../../out");
        assert!(unpack(&through_a_link[..], &folder.path().join("other")).is_err());
    }

    #[test]
    fn a_path_is_the_same_with_outer_slashes_and_dots() {
        for (typed, clean) in [("/a/b/", "a/b"), ("./a//b", "a/b"), (".", ""), ("/", "")] {
            assert_eq!(clean_path(typed).unwrap(), clean);
        }
        assert!(clean_path("a/../b").is_err() && clean_path("").is_err());
    }
}
