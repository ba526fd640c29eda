//! Makes idle TCP connections send one packet, so that the rules of [`crate::node::network::unreachable`] can end them.
//!
//! A program that only waits for an answer sends nothing, and would wait for ever. So its socket gets a stray SYN-ACK,
//! which never leaves its network namespace. TCP ignores that, but repeats its last ACK (RFC 5961, 4.2). A living peer
//! ignores the ACK too, so it does not matter which pod is behind the address of a Service.

use std::collections::BTreeSet;
use std::fs::File;
use std::net::{IpAddr, SocketAddrV4};
use std::os::fd::AsFd as _;
use std::os::unix::fs::MetadataExt as _;

use anyhow::{Context, Result};
use ipnet::IpNet;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use socket2::{Domain, Protocol, Socket, Type};

use super::kernel;

/// The protocol of a socket whose packets have their own IP header.
const RAW: i32 = 255;
const TCP: u8 = 6;
const SYN_ACK: u8 = 0x12;
/// Bytes of an IP header, and of a TCP header.
const HEADER: u8 = 20;

/// Wakes the connections of this machine and its pods to these addresses.
pub fn connections_to(peers: &[IpNet]) -> Result<()> {
    let (mut seen, mut result) = (BTreeSet::new(), Ok(()));
    for process in kernel::processes() {
        // The process may have ended.
        let Ok(namespace) = File::open(format!("/proc/{process}/ns/net")) else {
            continue;
        };
        if seen.insert(namespace.metadata()?.ino()) {
            // A thread of its own, because it stays in the namespace.
            let woken = std::thread::scope(|scope| scope.spawn(|| wake(&namespace, peers)).join());
            result = result.and(woken.expect("a panic ends the program"));
        }
    }
    result.context("cannot wake idle connections")
}

fn wake(namespace: &File, peers: &[IpNet]) -> Result<()> {
    move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?;
    let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::from(RAW)))?;
    for (own, peer) in kernel::connections()? {
        if peers.iter().any(|it| it.contains(&IpAddr::V4(*peer.ip()))) {
            // The firewall of a pod may refuse it.
            let _ = socket.send_to(&packet(peer, own), &SocketAddrV4::new(*own.ip(), 0).into());
        }
    }
    Ok(())
}

/// The kernel fills in the length and the checksum of the IP header.
fn packet(from: SocketAddrV4, to: SocketAddrV4) -> Vec<u8> {
    let addresses = [from.ip().octets(), to.ip().octets()].concat();
    let mut tcp = [from.port().to_be_bytes(), to.port().to_be_bytes()].concat();
    tcp.resize(HEADER.into(), 0);
    (tcp[12], tcp[13]) = ((HEADER / 4) << 4, SYN_ACK);
    let sum = checksum(&[&addresses[..], &[0, TCP, 0, HEADER], &tcp].concat());
    tcp[16..18].copy_from_slice(&sum.to_be_bytes());
    let ip = [0x45, 0, 0, 0, 0, 0, 0, 0, 1, TCP, 0, 0];
    [&ip[..], &addresses, &tcp].concat()
}

/// RFC 1071.
fn checksum(bytes: &[u8]) -> u16 {
    let words = bytes.chunks(2).map(|it| u16::from_be_bytes([it[0], it[1]]));
    !words.fold(0, |sum: u16, word| {
        let (sum, carry) = sum.overflowing_add(word);
        sum + u16::from(carry)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_is_that_of_the_example_in_its_standard() {
        let bytes = [0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7];
        assert_eq!(checksum(&bytes), !0xddf2);
    }
}
