//! Gives the files of a disk to a backup, as a tar archive. The node that has mounted the disk sends them.
//!
//! The reader puts a *ticket* into the shared directory, where only root can read it: a new key, and the volume. It sends
//! the ticket's name. The answer is frames with their length, sealed with that key. An empty frame is the end.
//! One more frame follows if no file has changed meanwhile. Release 4 neither sends nor reads that one.

mod archive;

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use k8s_openapi::jiff::Timestamp;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use rustix::mount::MountFlags;
use rustix::process::{Pid, Signal, kill_process};

use self::archive::Files;
use super::device::Device;
use super::header::Header;
use super::{check, guard_at, image};
use crate::config::Config;
use crate::metrics::EXPORT_BYTE;
use crate::node::system::{PORT, kernel};
use crate::node::volumes::folders;

const FRAME: u64 = 1 << 18;
/// The other side may be silent for this long. A repository can be slow.
const PATIENCE: Duration = Duration::from_secs(600);
/// How often a sender looks whether the pod has ended. It would keep the disk from the next pod.
const WATCH: Duration = Duration::from_millis(500);
const UNCHANGED: &[u8] = b"unchanged";
/// The exit status for a sound archive whose files have changed while they were read.
const STATUS_CHANGED: i32 = 3;

/// The key of one ticket, and the number of the next frame.
struct Frames(LessSafeKey, u64);

impl Frames {
    fn new(key: &[u8]) -> Result<Self> {
        let key = UnboundKey::new(&CHACHA20_POLY1305, key)
            .map_err(|_| anyhow!("the ticket has no key"))?;
        Ok(Self(LessSafeKey::new(key), 0))
    }

    fn nonce(&mut self) -> Nonce {
        let mut nonce = [0; 12];
        nonce[..8].copy_from_slice(&self.1.to_le_bytes());
        self.1 += 1;
        Nonce::assume_unique_for_key(nonce)
    }

    fn write(&mut self, to: &mut impl io::Write, mut data: Vec<u8>) -> Result<()> {
        let nonce = self.nonce();
        (self
            .0
            .seal_in_place_append_tag(nonce, Aad::empty(), &mut data))
        .map_err(|_| anyhow!("cannot seal a frame"))?;
        to.write_all(&u32::try_from(data.len())?.to_be_bytes())?;
        Ok(to.write_all(&data)?)
    }

    fn read(&mut self, from: &mut impl io::Read) -> Result<Vec<u8>> {
        let (mut length, mut data) = ([0; 4], Vec::new());
        from.read_exact(&mut length)?;
        let length = u64::from(u32::from_be_bytes(length)).min(2 * FRAME);
        from.take(length).read_to_end(&mut data)?;
        let nonce = self.nonce();
        let content = self.0.open_in_place(nonce, Aad::empty(), &mut data);
        let length = content.map_err(|_| anyhow!("a frame is damaged"))?.len();
        data.truncate(length);
        Ok(data)
    }

    /// Copies the archive. Fails unless its end arrives.
    fn copy(&mut self, from: &mut impl io::Read, to: &mut impl io::Write) -> Result<Files> {
        while let data @ [_, ..] = &self.read(from)?[..] {
            to.write_all(data)?;
        }
        to.flush()?;
        Ok(match self.read(from).as_deref() {
            Ok(UNCHANGED) => Files::Unchanged,
            _ => Files::Changed,
        })
    }
}

fn ticket(shared: &Path, name: &[u8; 16]) -> Result<std::path::PathBuf> {
    image::work(
        shared,
        &format!("ticket-{:032x}", u128::from_be_bytes(*name)),
    )
}

/// Answers one request. Without the disk, it closes the connection at once.
pub fn serve(shared: &Path, mut stream: TcpStream) -> Result<()> {
    stream.set_write_timeout(Some(PATIENCE))?;
    let mut request = [0; 17];
    stream.read_exact(&mut request)?;
    let path = ticket(shared, request[1..].try_into()?)?;
    let Ok(content) = fs::read(&path) else {
        return Ok(());
    };
    // Only the first to remove it answers, so no key is used twice.
    fs::remove_file(path)?;
    let (key, volume) = content
        .split_at_checked(32)
        .context("the ticket is cut off")?;
    let Some(device) = Device::of(str::from_utf8(volume)?) else {
        return Ok(());
    };
    let mut mounts = device.mounts("self").into_iter();
    let Some(mounted) = mounts.find(|it| guard_at(&it.target).is_some()) else {
        return Ok(());
    };
    let is_mounted =
        || kernel::mount_at(&mounted.target).is_some_and(|it| it.device == mounted.device);
    let open = || {
        let root = File::open(&mounted.target)?;
        ensure!(is_mounted(), "the pod has ended");
        Ok(root)
    };
    let (mut frames, begun) = (Frames::new(key)?, Timestamp::now());
    let tar = archive::start(&image::path_of(&open()?), Stdio::piped())?;
    let files = send(tar, &is_mounted, |data| frames.write(&mut stream, data))?;
    ensure!(!device.has_errors(), "the disk has failed");
    frames.write(&mut stream, Vec::new())?;
    if files == Files::Unchanged && search(begun, &open()?, is_mounted) == Files::Unchanged {
        frames.write(&mut stream, UNCHANGED.into())?;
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
    let holder = image::holder(shared, volume);
    if let Some(node) = holder.and_then(|name| config.member(&name))
        && let Ok(stream) =
            TcpStream::connect_timeout(&(node.address, PORT).into(), Duration::from_secs(10))
        && let Some(files) = receive(shared, volume, stream)
            .with_context(|| format!("{} has not sent all files of the disk", node.name))?
    {
        return Ok(files);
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

/// `None`: the node does not have the disk.
fn receive(shared: &Path, volume: &str, mut stream: TcpStream) -> Result<Option<Files>> {
    let (mut name, mut key, mut random) = ([0; 16], [0; 32], File::open("/dev/urandom")?);
    random.read_exact(&mut name)?;
    random.read_exact(&mut key)?;
    let path = ticket(shared, &name)?;
    let mut file = File::create(&path)?;
    file.write_all(&[&key, volume.as_bytes()].concat())?;
    file.sync_all()?;
    drop(file);
    stream.set_read_timeout(Some(PATIENCE))?;
    let answer = (stream.write_all(&[&[EXPORT_BYTE][..], &name].concat()))
        .and_then(|()| stream.peek(&mut [0]));
    let _ = fs::remove_file(path);
    if answer.is_ok_and(|count| count > 0) {
        let files = Frames::new(&key)?.copy(&mut stream, &mut io::stdout().lock())?;
        return Ok(Some(files));
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_whole_stream_with_its_key_counts() {
        let (mut frames, mut sent) = (Frames::new(&[1; 32]).unwrap(), Vec::new());
        for data in ["one", "two", ""] {
            frames.write(&mut sent, data.into()).unwrap();
        }
        let read = |key: u8, mut stream: &[u8]| {
            let mut content = Vec::new();
            let copied = Frames::new(&[key; 32])
                .unwrap()
                .copy(&mut stream, &mut content);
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
