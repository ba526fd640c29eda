//! Addresses of nodes must be usable and unique.

use std::collections::HashMap;
use std::hash::Hash;
use std::net::{IpAddr, Ipv4Addr};

use ipnet::IpNet;
use serde_json::Value;

use crate::diagnostic::Diagnostic;
use crate::valid_parts::{ValidParts, ip};
use crate::{pointer, wording};

/// Nodes have usable IP addresses. SSH addresses can also be host names.
pub fn usable(parts: &ValidParts<'_>) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    let nodes = parts.value.get("nodes").and_then(Value::as_array);
    for (node, at) in nodes.into_iter().flatten().zip(&parts.nodes) {
        if let Some(text) = node.get("address").and_then(Value::as_str) {
            let at = pointer::join(&at.pointer, "address");
            match ip(text) {
                None => found.push(not_an_address(parts, &at, text)),
                Some(ip) => found.extend(unusable(ip).map(|why| {
                    parts
                        .text
                        .diagnose(
                            "cluster.bad-address",
                            &at,
                            format!(
                                "{} {why}, but the other nodes must connect to this node",
                                wording::quoted(text)
                            ),
                        )
                        .help("use an address that the other nodes can reach")
                })),
            }
        }
        if let Some(text) = node.pointer("/ssh/address").and_then(Value::as_str) {
            found.extend(ssh_address(
                parts,
                &format!("{}/ssh/address", at.pointer),
                text,
            ));
        }
    }
    for (name, host) in parts
        .value
        .pointer("/ssh/hosts")
        .and_then(Value::as_object)
        .into_iter()
        .flatten()
    {
        if let Some(text) = host.get("address").and_then(Value::as_str) {
            found.extend(ssh_address(
                parts,
                &pointer::join(&pointer::join("/ssh/hosts", name), "address"),
                text,
            ));
        }
    }
    found
}

/// An error for a text that is not an IP address, with help for common mistakes.
fn not_an_address(parts: &ValidParts<'_>, at: &str, text: &str) -> Diagnostic {
    let help = match text.parse::<IpNet>() {
        Ok(_) => "remove the `/` and the prefix length",
        Err(_) if text.parse::<std::net::SocketAddr>().is_ok() => {
            "remove the port, and set it with `ssh: { port: … }`"
        }
        Err(_) if text.contains(|c: char| c.is_alphabetic()) && !text.contains(':') => {
            "use the IP address, because other nodes may resolve the name differently"
        }
        Err(_) => {
            "an IPv4 address has four numbers from 0 to 255 without leading zeros, such as `10.0.0.11`; an IPv6 address looks like `fd00::11`"
        }
    };
    parts
        .text
        .diagnose(
            "cluster.bad-address",
            at,
            format!("{} is not an IP address", wording::quoted(text)),
        )
        .help(help)
}

/// Also refuses text that resembles an IP address but is none. Otherwise, SSH would look it up in the DNS.
fn ssh_address(parts: &ValidParts<'_>, at: &str, text: &str) -> Option<Diagnostic> {
    let like_v4 = text
        .trim_end_matches('.')
        .rsplit('.')
        .next()
        .is_some_and(|last| !last.is_empty() && last.bytes().all(|byte| byte.is_ascii_digit()));
    if ip(text).is_none()
        && (like_v4 || text.contains(':'))
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || ".:-_".contains(c))
    {
        return Some(not_an_address(parts, at, text));
    }
    ip(text)
        .filter(|ip| ip.is_unspecified() || ip.is_multicast())
        .map(|_| {
            parts
                .text
                .diagnose(
                    "cluster.bad-address",
                    at,
                    format!("{} is not the address of a machine", wording::quoted(text)),
                )
                .help("use the address that SSH connects to")
        })
}

fn unusable(ip: IpAddr) -> Option<&'static str> {
    let link_local = match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    match ip {
        _ if ip.is_unspecified() => Some("is not the address of a machine"),
        _ if ip.is_loopback() => Some("is a loopback address"),
        _ if ip.is_multicast() => Some("is a multicast address"),
        IpAddr::V4(Ipv4Addr::BROADCAST) => Some("is the broadcast address"),
        _ if link_local => Some("is a link-local address"),
        _ => None,
    }
}

/// Each node has its own address.
pub fn unique(parts: &ValidParts<'_>) -> Vec<Diagnostic> {
    let all = parts.nodes.iter().filter_map(|node| {
        Some((
            node.address?,
            pointer::join(&node.pointer, "address"),
            node.label(),
        ))
    });
    duplicates(
        parts,
        all,
        "cluster.duplicate-address",
        |ip, label| format!("`{ip}` is already the address of `{label}`"),
        "give each node its own address",
    )
}

/// Each node has its own SSH address and port. Otherwise, two nodes would be the same machine.
pub fn unique_over_ssh(parts: &ValidParts<'_>) -> Vec<Diagnostic> {
    // `unique` reports nodes with the same address.
    let mut addresses: HashMap<IpAddr, usize> = HashMap::new();
    for node in &parts.nodes {
        *addresses
            .entry(node.address.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED)))
            .or_default() += 1;
    }
    let all = parts
        .nodes
        .iter()
        .filter(|node| node.address.is_none_or(|address| addresses[&address] == 1))
        .filter_map(|node| {
            let own = format!("{}/ssh/address", node.pointer);
            let at = if parts.value.pointer(&own).is_some() {
                own
            } else {
                pointer::join(&node.pointer, "address")
            };
            Some((node.ssh.clone()?, at, node.label()))
        });
    duplicates(
        parts,
        all,
        "cluster.duplicate-ssh-address",
        |(address, port), label| {
            format!("`{label}` has the same SSH address, `{address}` port {port}")
        },
        "give each node its own SSH address or port",
    )
}

fn duplicates<K: Hash + Eq>(
    parts: &ValidParts<'_>,
    all: impl Iterator<Item = (K, String, String)>,
    code: &str,
    message: impl Fn(&K, &str) -> String,
    help: &str,
) -> Vec<Diagnostic> {
    let mut first: HashMap<K, (String, String)> = HashMap::new();
    let mut found = Vec::new();
    for (key, at, label) in all {
        match first.get(&key) {
            None => {
                first.insert(key, (at, label));
            }
            Some((other, other_label)) => {
                found.push(
                    parts
                        .text
                        .diagnose(code, &at, message(&key, other_label))
                        .help(help)
                        .related(parts.text.span(other), "the first"),
                );
            }
        }
    }
    found
}

/// Warns once about all addresses that are reserved for examples (RFC 5737).
pub fn example(parts: &ValidParts<'_>) -> Vec<Diagnostic> {
    let mut found = parts
        .nodes
        .iter()
        .filter(
            |node| matches!(node.address, Some(IpAddr::V4(ip)) if ip.octets()[..3] == [192, 0, 2]),
        )
        .map(|node| pointer::join(&node.pointer, "address"));
    let Some(first) = found.next() else {
        return Vec::new();
    };
    let finding = parts
        .text
        .diagnose(
            "cluster.example-address",
            &first,
            "this address is reserved for examples",
        )
        .help("use the addresses of your machines")
        .warning();
    vec![found.fold(finding, |finding, at| {
        finding.related(parts.text.span(&at), "also reserved")
    })]
}
