//! Reads the files of a mounted disk with tar, and finds out whether they have changed meanwhile.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::{Child, Stdio};
use std::{fs, io};

use anyhow::{Context, Result, bail};
use k8s_openapi::jiff::{SignedDuration, Timestamp};

/// The kernel takes the times of files from a clock that lags by less than this.
const TICK: SignedDuration = SignedDuration::from_millis(20);

/// What a sound archive has.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Files {
    Unchanged,
    /// They have changed while they were read, or nobody knows.
    Changed,
}

pub fn start(folder: &Path, output: Stdio) -> Result<Child> {
    let mut tar = arcus_backup::reading::create_command(folder);
    tar.stdout(output).spawn().context("cannot run tar")
}

pub fn finish(mut tar: Child) -> Result<Files> {
    match tar.wait()?.code() {
        Some(0) => Ok(Files::Unchanged),
        Some(1) => Ok(Files::Changed),
        _ => bail!("tar has not read all files"),
    }
}

/// Looks at the change time of each entry. tar notices only a change of the entry that it is reading, and so not that one
/// file was read before a transaction, and another one after it.
pub fn since(begun: Timestamp, root: &Path, mut may_go_on: impl FnMut() -> bool) -> Files {
    let mut search = || {
        let mut paths = vec![root.join(".")];
        while let Some(path) = paths.pop() {
            let about = fs::symlink_metadata(&path)?;
            let time = Timestamp::new(about.ctime(), about.ctime_nsec().try_into()?)?;
            // A later time is from a clock that was wrong.
            if (begun - TICK..=Timestamp::now()).contains(&time) || !may_go_on() {
                return Ok(Files::Changed);
            }
            if about.is_dir() {
                let entries = fs::read_dir(path)?.map(|it| Ok(it?.path()));
                paths.extend(entries.collect::<io::Result<Vec<_>>>()?);
            }
        }
        anyhow::Ok(Files::Unchanged)
    };
    search().unwrap_or(Files::Changed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read as _;

    /// What tar and the search say if this happens while tar is in the middle of a file.
    fn read_during(event: impl Fn(&Path)) -> [Files; 2] {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        fs::create_dir(root.join("mail")).unwrap();
        fs::write(root.join("mail/index"), "1").unwrap();
        fs::write(root.join("large"), vec![1; 4 << 20]).unwrap();
        std::os::unix::fs::symlink("/", root.join("outside")).unwrap();
        std::thread::sleep(2 * TICK.unsigned_abs());
        let begun = Timestamp::now();
        let mut tar = start(root, Stdio::piped()).unwrap();
        let mut output = tar.stdout.take().unwrap();
        output.read_exact(&mut vec![0; 1 << 16]).unwrap();
        event(root);
        io::copy(&mut output, &mut io::sink()).unwrap();
        [finish(tar).unwrap(), since(begun, root, || true)]
    }

    #[test]
    fn every_change_during_the_read_is_noticed() {
        assert_eq!(read_during(|_| ()), [Files::Unchanged; 2]);
        let renamed = read_during(|it| fs::rename(it.join("mail"), it.join("new")).unwrap());
        assert_eq!(renamed[1], Files::Changed);
        let shrunk = read_during(|it| fs::write(it.join("large"), "2").unwrap());
        assert_eq!(shrunk, [Files::Changed; 2]);
        let elsewhere = read_during(|it| fs::write(it.join("mail/index"), "2").unwrap());
        assert_eq!(elsewhere, [Files::Unchanged, Files::Changed]);
    }
}
