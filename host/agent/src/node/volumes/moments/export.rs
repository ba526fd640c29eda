//! Gives the files of a disk to a backup, as a tar archive. The node that has mounted the disk sends them.
//!
//! An empty frame is the end. One more frame follows if no file has changed meanwhile. Release 4 neither sends nor reads that one.

use std::fs::File;
use std::io::{self, Read as _};
use std::process::{Child, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use k8s_openapi::jiff::Timestamp;
use rustix::mount::MountFlags;
use rustix::process::{Pid, Signal, kill_process};

use super::archive::{self, Files};
use super::copy;
use super::link::{FRAME, Frames, Link, PATIENCE};
use crate::config::Config;
use crate::node::volumes::disks::device::Device;
use crate::node::volumes::disks::header::Header;
use crate::node::volumes::disks::mounted::{MountedDisk, WATCH};
use crate::node::volumes::disks::{check, image};
use crate::node::volumes::folders;

const UNCHANGED: &[u8] = b"unchanged";
/// The exit status for a sound archive whose files have changed while they were read.
const STATUS_CHANGED: i32 = 3;

/// Answers one request. Without the disk, it closes the connection at once.
pub fn serve(volume: &str, mut link: Link) -> Result<()> {
    if let Some(copy) = copy::of_disk(volume) {
        let tar = archive::start(&copy, Stdio::piped())?;
        let files = send(tar, &|| true, |data| link.write(data))?;
        ensure!(
            files == Files::Unchanged && copy::of_disk(volume) == Some(copy),
            "the copy is gone"
        );
        return link
            .write(Vec::new())
            .and_then(|()| link.write(UNCHANGED.into()));
    }
    let Some(disk) = MountedDisk::of(volume) else {
        return Ok(());
    };
    let (is_mounted, begun) = (|| disk.is_mounted(), Timestamp::now());
    let tar = archive::start(&image::path_of(&disk.open()?), Stdio::piped())?;
    let files = send(tar, &is_mounted, |data| link.write(data))?;
    ensure!(!disk.device.has_errors(), "the disk has failed");
    link.write(Vec::new())?;
    if files == Files::Unchanged && search(begun, &disk.open()?, is_mounted) == Files::Unchanged {
        link.write(UNCHANGED.into())?;
    }
    Ok(())
}

/// Looks for changes while the reader waits and the pod runs.
fn search(begun: Timestamp, root: &File, is_mounted: impl Fn() -> bool) -> Files {
    let (start, mut watched) = (Instant::now(), Instant::now());
    archive::since(begun, &image::path_of(root), || {
        if watched.elapsed() < WATCH {
            return true;
        }
        watched = Instant::now();
        start.elapsed() < PATIENCE && is_mounted()
    })
}

/// Passes on the output of tar. Ends tar when the pod has ended.
fn send(
    mut tar: Child,
    is_mounted: &(impl Fn() -> bool + Sync),
    mut write: impl FnMut(Vec<u8>) -> Result<()>,
) -> Result<Files> {
    let (id, mut output) = (
        Pid::from_child(&tar),
        tar.stdout.take().context("tar has no output")?,
    );
    let (done, ended) = mpsc::channel::<()>();
    let sent = std::thread::scope(|scope| {
        scope.spawn(move || {
            while ended.recv_timeout(WATCH) == Err(mpsc::RecvTimeoutError::Timeout) {
                if !is_mounted() {
                    let _ = kill_process(id, Signal::KILL);
                }
            }
        });
        let (_done, output) = (done, &mut output);
        loop {
            let mut data = Vec::new();
            if output.take(FRAME).read_to_end(&mut data)? == 0 {
                return anyhow::Ok(());
            }
            write(data)?;
        }
    });
    drop(output);
    sent.and(archive::finish(tar))
}

/// Prints the archive of a volume. Ends the program with [`STATUS_CHANGED`] if its files have changed meanwhile.
pub fn print(config: &Config, volume: &str) -> Result<()> {
    match read(config, volume)? {
        Files::Unchanged => Ok(()),
        Files::Changed => std::process::exit(STATUS_CHANGED),
    }
}

fn read(config: &Config, volume: &str) -> Result<Files> {
    let shared = config
        .shared
        .as_deref()
        .context("this cluster has no shared directory")?;
    let file = image::find(config, volume)?;
    if let Some(node) = image::holder(shared, volume).and_then(|name| config.member(&name))
        && let Some(mut link) = Link::open(shared, node.address, volume)?
    {
        let files = receive(&mut link.input, &mut link.stream, &mut io::stdout().lock());
        return files.with_context(|| format!("{} has not sent all files of the disk", node.name));
    }
    // No pod has it. A device that cannot write does no harm if one starts meanwhile.
    let changed = || {
        folders::refresh(&file);
        file.metadata()?.modified()
    };
    let before = changed()?;
    let (device, disk) = Device::attach(&file, None)?;
    // tar would not miss a folder that the damage hides.
    let damage = check::noted_damage(&check::damage_note(shared, volume)?, &disk)?;
    ensure!(
        damage.is_none() && !Header::read(&disk)?.needs_check(),
        "the disk has errors; start a pod with the claim, and run `arcus verify`"
    );
    let root = device.open_root(MountFlags::RDONLY).context(
        "the disk was not unmounted, and no node sends its files; start a pod with the claim",
    )?;
    let files = archive::finish(archive::start(&image::path_of(&root), Stdio::inherit())?)?;
    ensure!(!device.has_errors(), "the disk has failed");
    // The client of GlusterFS has a cache of its own, for one second.
    std::thread::sleep(Duration::from_millis(1100));
    ensure!(changed()? == before, "a pod has mounted the disk meanwhile");
    Ok(files)
}

/// Copies the archive. Fails unless its end arrives.
fn receive(
    frames: &mut Frames,
    from: &mut impl io::Read,
    to: &mut impl io::Write,
) -> Result<Files> {
    while let data @ [_, ..] = &frames.read(from)?[..] {
        to.write_all(data)?;
    }
    to.flush()?;
    Ok(match frames.read(from).as_deref() {
        Ok(UNCHANGED) => Files::Unchanged,
        _ => Files::Changed,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_whole_stream_with_its_key_counts() {
        let (mut frames, mut sent) = (Frames::new(&[1; 32], 0).unwrap(), Vec::new());
        for data in ["one", "two", ""] {
            frames.write(&mut sent, data.into()).unwrap();
        }
        let read = |key: u8, mut stream: &[u8]| {
            let mut content = Vec::new();
            let copied = receive(
                &mut Frames::new(&[key; 32], 0).unwrap(),
                &mut stream,
                &mut content,
            );
            copied.ok().map(|files| (content, files))
        };
        // Release 4 sends no more.
        assert_eq!(read(1, &sent), Some(("onetwo".into(), Files::Changed)));
        assert!(!sent.windows(3).any(|it| it == b"one"));
        assert!(read(2, &sent).is_none() && read(1, &sent[23..]).is_none());
        assert!((0..sent.len()).all(|end| read(1, &sent[..end]).is_none()));
        frames.write(&mut sent, UNCHANGED.into()).unwrap();
        assert_eq!(read(1, &sent), Some(("onetwo".into(), Files::Unchanged)));
    }
}
