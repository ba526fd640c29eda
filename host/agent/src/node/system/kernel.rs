//! Reads sockets, mounts and processes from `/proc`. Nothing here touches the shared directory, so nothing hangs.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

/// The state of a TCP socket that listens, and of a UDP socket without a peer.
const LISTEN: &str = "0A";
const UNCONNECTED: &str = "07";
const ESTABLISHED: &str = "01";
/// UDP ports from here on belong to clients.
const EPHEMERAL: u16 = 32768;

/// Address, in the kernel's hexadecimal form, and port of the sockets of a protocol that are in this state.
fn sockets(protocol: &str, state: &str) -> io::Result<Vec<(String, u16)>> {
    let mut found = Vec::new();
    for version in ["", "6"] {
        let file = match File::open(format!("/proc/net/{protocol}{version}")) {
            Err(_) if version == "6" => continue,
            file => file?,
        };
        for line in BufReader::new(file).lines().skip(1) {
            match socket(&line?, state) {
                Some(socket) => found.push(socket),
                // Listening sockets come first, and a gateway can have very many others.
                None if state == LISTEN => break,
                None => {}
            }
        }
    }
    Ok(found)
}

fn socket(line: &str, state: &str) -> Option<(String, u16)> {
    let mut fields = line.split_whitespace();
    let (address, port) = fields.nth(1)?.split_once(':')?;
    let port = u16::from_str_radix(port, 16).ok()?;
    (fields.nth(1)? == state).then(|| (address.to_owned(), port))
}

/// The TCP ports on which programs listen.
pub fn listening() -> io::Result<BTreeSet<u16>> {
    Ok(sockets("tcp", LISTEN)?.into_iter().map(|it| it.1).collect())
}

/// The addresses to which these processes have opened a connection, at a port in one of these ranges. Without
/// processes, all connections of this machine count.
pub fn connected(processes: &[i32], ranges: &[(u16, u16)]) -> io::Result<BTreeSet<IpAddr>> {
    let files = BTreeSet::from_iter(processes.iter().flat_map(|id| open_files(*id)));
    let counts = |line: &str| {
        let inode = line.split_whitespace().nth(9).unwrap_or_default();
        processes.is_empty() || files.contains(Path::new(&format!("socket:[{inode}]")))
    };
    let (listening, mut found) = (listening()?, BTreeSet::new());
    for line in BufReader::new(File::open("/proc/net/tcp")?).lines() {
        let line = line?;
        let Some((_, own)) = socket(&line, ESTABLISHED).filter(|_| counts(&line)) else {
            continue;
        };
        let peer = line
            .split_whitespace()
            .nth(2)
            .and_then(|it| it.split_once(':'));
        let peer = peer.and_then(|(address, port)| {
            Some((ipv4(address)?, u16::from_str_radix(port, 16).ok()?))
        });
        let is_wanted = |port| {
            !listening.contains(&own) && ranges.iter().any(|it| (it.0..=it.1).contains(&port))
        };
        found.extend(
            peer.filter(|it| is_wanted(it.1))
                .map(|it| IpAddr::from(it.0)),
        );
    }
    Ok(found)
}

/// Own and other end of the open TCP connections over IPv4, in the network namespace of this thread.
pub fn connections() -> io::Result<Vec<(SocketAddrV4, SocketAddrV4)>> {
    let mut found = Vec::new();
    for version in ["", "6"] {
        let file = match File::open(format!("/proc/thread-self/net/tcp{version}")) {
            Err(_) if version == "6" => continue,
            file => file?,
        };
        for line in BufReader::new(file).lines() {
            found.extend(connection(&line?));
        }
    }
    Ok(found)
}

fn connection(line: &str) -> Option<(SocketAddrV4, SocketAddrV4)> {
    // A socket of IPv6 can have an address of IPv4.
    let mapped = format!("{:024X}", u32::from_ne_bytes([0, 0, 0xff, 0xff]));
    let end = |field: &str| {
        let (address, port) = field.split_once(':')?;
        let address = address.strip_prefix(&mapped).unwrap_or(address);
        let address = ipv4(address).filter(|_| address.len() == 8)?;
        Some(SocketAddrV4::new(
            address,
            u16::from_str_radix(port, 16).ok()?,
        ))
    };
    let mut fields = line.split_whitespace();
    let ends = (end(fields.nth(1)?)?, end(fields.next()?)?);
    (fields.next()? == ESTABLISHED).then_some(ends)
}

fn ipv4(hexadecimal: &str) -> Option<Ipv4Addr> {
    Some(
        u32::from_str_radix(hexadecimal, 16)
            .ok()?
            .to_ne_bytes()
            .into(),
    )
}

/// The ports on which programs listen at this address or at all addresses, such as `22/TCP`.
pub fn ports_at(address: IpAddr) -> BTreeSet<String> {
    let is_there = |own: &str| {
        own.bytes().all(|digit| digit == b'0') || ipv4(own).is_some_and(|own| own == address)
    };
    let mut ports = BTreeSet::new();
    for (protocol, state, last) in [
        ("tcp", LISTEN, u16::MAX),
        ("udp", UNCONNECTED, EPHEMERAL - 1),
    ] {
        for (own, port) in sockets(protocol, state).unwrap_or_default() {
            if is_there(&own) && port <= last {
                ports.insert(format!("{port}/{}", protocol.to_uppercase()));
            }
        }
    }
    ports
}

/// A mounted file system.
pub struct Mounted {
    /// Its type and source.
    pub origin: String,
    pub target: PathBuf,
    pub is_fuse: bool,
    /// `MAJOR:MINOR`. Its bind mounts have the same. Another file system can get it after the last of them has ended.
    pub device: String,
    pub is_read_only: bool,
    /// Not only this mount is read-only, but the file system behind it.
    pub refuses_writes: bool,
}

/// The mounts that a process sees, by its id or `self`.
pub fn mounts(process: &str) -> Vec<Mounted> {
    let text = fs::read(format!("/proc/{process}/mountinfo")).unwrap_or_default();
    let mounted = |line: &str| {
        let (own, of_source) = line.split_once(" - ")?;
        Some(Mounted {
            origin: of_source.rsplit_once(' ')?.0.to_owned(),
            target: unescape(own.split(' ').nth(4)?),
            device: own.split(' ').nth(2)?.to_owned(),
            is_read_only: own.split(' ').nth(5)?.starts_with("ro"),
            refuses_writes: of_source.rsplit_once(' ')?.1.starts_with("ro"),
            is_fuse: of_source.starts_with("fuse"),
        })
    };
    String::from_utf8_lossy(&text)
        .lines()
        .filter_map(mounted)
        .collect()
}

/// The kernel writes blanks and backslashes as `\` and three octal digits.
pub fn unescape(path: &str) -> PathBuf {
    let mut parts = path.split('\\');
    let mut bytes = Vec::from(parts.next().unwrap_or_default());
    for (code, rest) in parts.filter_map(|part| part.split_at_checked(3)) {
        bytes.extend(u8::from_str_radix(code, 8));
        bytes.extend(rest.bytes());
    }
    OsString::from_vec(bytes).into()
}

/// The mount at this path.
pub fn mount_at(path: &Path) -> Option<Mounted> {
    mounts("self").into_iter().rfind(|it| it.target == path)
}

/// The ids of all processes.
pub fn processes() -> impl Iterator<Item = i32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

fn open_files(process: i32) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(format!("/proc/{process}/fd")).into_iter();
    (entries.flatten().flatten()).filter_map(|it| it.path().read_link().ok())
}

/// The programs that serve a FUSE mount at this path: they have the device open, and the path as an argument.
pub fn fuse_clients(path: &Path) -> Vec<i32> {
    let is_client = |id: &i32| {
        let line = fs::read(format!("/proc/{id}/cmdline")).unwrap_or_default();
        let mut words = line.split(|byte| b"\0 ".contains(byte));
        words.any(|word| word == path.as_os_str().as_encoded_bytes())
            && open_files(*id).any(|it| it == Path::new("/dev/fuse"))
    };
    processes().filter(is_client).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listening_sockets_count() {
        let line = "   0: 0B00630A:C350 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1";
        assert_eq!(socket(line, LISTEN), Some(("0B00630A".into(), 50000)));
        assert_eq!(socket(&line.replace(" 0A ", " 01 "), LISTEN), None);
    }

    #[test]
    fn connections_over_ipv4_are_found_in_sockets_of_both_versions() {
        let ends = ["10.244.0.5:50000", "10.96.0.9:3306"].map(|it| it.parse().unwrap());
        for (prefix, state, is_found) in [
            ("", "01", true),
            ("0000000000000000FFFF0000", "01", true),
            ("000000000000000000000000", "01", false),
            ("", "06", false),
        ] {
            let line = format!("   0: {prefix}0500F40A:C350 {prefix}0900600A:0CEA {state} 0:0");
            assert_eq!(connection(&line), is_found.then_some(ends.into()), "{line}");
        }
    }

    #[test]
    fn a_connection_counts_only_for_its_process() {
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = server.local_addr().unwrap();
        let _open = std::net::TcpStream::connect(address).unwrap();
        let count = |ids: &[i32]| {
            connected(ids, &[(address.port(), address.port())])
                .unwrap()
                .len()
        };
        let own = std::process::id().cast_signed();
        assert_eq!([count(&[]), count(&[own]), count(&[i32::MAX])], [1, 1, 0]);
    }

    #[test]
    fn mounts_of_this_machine_are_found() {
        assert!(mount_at(Path::new("/proc")).is_some_and(|it| !it.is_fuse));
        assert!(mount_at(Path::new("/proc/self")).is_none());
    }
}
