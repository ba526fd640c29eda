//! A connection from a backup to the agent of a node.
//!
//! The backup puts a *ticket* into the shared directory, where only root can read it: a new key, and a subject. It sends
//! the ticket's name. After that, both send frames with their length, sealed with that key.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::net::{IpAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use socket2::{SockRef, TcpKeepalive};

use crate::metrics::EXPORT_BYTE;
use crate::node::system::PORT;
use crate::node::volumes::disks::image;

/// The bytes of files in one frame.
pub const FRAME: u64 = 1 << 18;
/// Enough for the ranges of the largest disk.
const LONGEST: u64 = 16 << 20;
/// The other side may be silent for this long. A repository can be slow.
pub const PATIENCE: Duration = Duration::from_secs(600);
/// The number of the first frame to the agent. Its own begin at 0, so no number is used twice with a key.
const TO_AGENT: u64 = 1 << 63;

/// The key of one ticket, and the number of the next frame.
pub struct Frames(LessSafeKey, u64);

impl Frames {
    pub fn new(key: &[u8], first: u64) -> Result<Self> {
        let key = UnboundKey::new(&CHACHA20_POLY1305, key)
            .map_err(|_| anyhow!("the ticket has no key"))?;
        Ok(Self(LessSafeKey::new(key), first))
    }

    fn nonce(&mut self) -> Nonce {
        let mut nonce = [0; 12];
        nonce[..8].copy_from_slice(&self.1.to_le_bytes());
        self.1 += 1;
        Nonce::assume_unique_for_key(nonce)
    }

    pub fn write(&mut self, to: &mut impl io::Write, mut data: Vec<u8>) -> Result<()> {
        let nonce = self.nonce();
        (self
            .0
            .seal_in_place_append_tag(nonce, Aad::empty(), &mut data))
        .map_err(|_| anyhow!("cannot seal a frame"))?;
        let length = u32::try_from(data.len())?.to_be_bytes();
        Ok(to.write_all(&[&length[..], &data].concat())?)
    }

    pub fn read(&mut self, from: &mut impl io::Read) -> Result<Vec<u8>> {
        let mut length = [0; 4];
        from.read_exact(&mut length)?;
        let mut data = vec![
            0;
            u64::from(u32::from_be_bytes(length))
                .min(LONGEST)
                .try_into()?
        ];
        from.read_exact(&mut data)?;
        let nonce = self.nonce();
        let content = self.0.open_in_place(nonce, Aad::empty(), &mut data);
        let length = content.map_err(|_| anyhow!("a frame is damaged"))?.len();
        data.truncate(length);
        Ok(data)
    }
}

fn ticket(shared: &Path, name: &[u8; 16]) -> Result<PathBuf> {
    image::work(
        shared,
        &format!("ticket-{:032x}", u128::from_be_bytes(*name)),
    )
}

pub struct Link {
    pub stream: TcpStream,
    pub input: Frames,
    output: Frames,
}

impl Link {
    fn new(stream: TcpStream, key: &[u8], (input, output): (u64, u64)) -> Result<Self> {
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        stream.set_write_timeout(Some(PATIENCE))?;
        // A session can be idle for hours, but must end soon with the machine at its other end.
        let probes = TcpKeepalive::new().with_time(Duration::from_secs(10));
        SockRef::from(&stream).set_tcp_keepalive(&probes.with_interval(Duration::from_secs(3)))?;
        Ok(Self {
            stream,
            input: Frames::new(key, input)?,
            output: Frames::new(key, output)?,
        })
    }

    /// `None`: the node is away, or has nothing for this subject.
    pub fn open(shared: &Path, node: IpAddr, subject: &str) -> Result<Option<Self>> {
        let (mut name, mut key, mut random) = ([0; 16], [0; 32], File::open("/dev/urandom")?);
        random.read_exact(&mut name)?;
        random.read_exact(&mut key)?;
        let path = ticket(shared, &name)?;
        let mut file = File::create(&path)?;
        file.write_all(&[&key, subject.as_bytes()].concat())?;
        file.sync_all()?;
        drop(file);
        let connect = || {
            let stream = TcpStream::connect_timeout(&(node, PORT).into(), Duration::from_secs(5))?;
            let mut link = Self::new(stream, &key, (0, TO_AGENT))?;
            link.stream
                .write_all(&[&[EXPORT_BYTE][..], &name].concat())?;
            anyhow::Ok((link.stream.peek(&mut [0])? > 0).then_some(link))
        };
        let link = connect();
        let _ = fs::remove_file(path);
        Ok(link.unwrap_or_default())
    }

    /// Returns the subject, too. `None`: there is no such ticket.
    pub fn accept(shared: &Path, mut stream: TcpStream) -> Result<Option<(Self, String)>> {
        let mut request = [0; 17];
        stream.read_exact(&mut request)?;
        let path = ticket(shared, request[1..].try_into()?)?;
        let Ok(content) = fs::read(&path) else {
            return Ok(None);
        };
        // Only the first to remove it answers, so no key is used twice.
        fs::remove_file(path)?;
        let (key, subject) = content
            .split_at_checked(32)
            .context("the ticket is cut off")?;
        let link = Self::new(stream, key, (TO_AGENT, 0))?;
        Ok(Some((link, str::from_utf8(subject)?.into())))
    }

    pub fn write(&mut self, data: Vec<u8>) -> Result<()> {
        self.output.write(&mut self.stream, data)
    }

    pub fn read(&mut self) -> Result<Vec<u8>> {
        self.input.read(&mut self.stream)
    }
}
