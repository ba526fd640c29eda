//! Parses flannel's settings and subnet leases in etcd.

use arcus_sdk::Finding;
use arcus_sdk::net::IpNet;
use arcus_sdk::prelude::*;

#[derive(serde::Deserialize)]
struct Answer {
    node: Option<Key>,
    message: Option<String>,
}

#[derive(serde::Deserialize)]
struct Key {
    #[serde(default)]
    key: String,
    value: Option<String>,
    #[serde(default)]
    nodes: Vec<Key>,
}

#[derive(serde::Deserialize)]
struct StoredNetwork {
    #[serde(rename = "Network")]
    network: String,
    #[serde(rename = "Backend", default)]
    backend: Option<Backend>,
}

#[derive(serde::Deserialize)]
struct Backend {
    #[serde(rename = "Type")]
    kind: String,
}

#[derive(serde::Deserialize)]
struct Lease {
    #[serde(rename = "PublicIP")]
    address: String,
}

/// The key in etcd's answer, or an error message.
fn key(said: &Output) -> Result<Key, String> {
    if !said.is_ok() {
        return Err(format!(
            "etcd does not answer: {}",
            said.error_text().trim()
        ));
    }
    let answer: Answer = said.json().ok_or_else(|| {
        format!(
            "unexpected answer from etcd: {:?}",
            said.text().chars().take(80).collect::<String>()
        )
    })?;
    answer
        .node
        .ok_or_else(|| format!("error from etcd: {}", answer.message.unwrap_or_default()))
}

/// Whether flannel's settings have the configured range and direct routes.
pub fn has_settings(range: &IpNet, said: &Output) -> Finding {
    let key = match key(said) {
        Ok(key) => key,
        Err(why) => return failed(why),
    };
    let Some(settings) = key
        .value
        .as_deref()
        .and_then(|value| serde_json::from_str::<StoredNetwork>(value).ok())
    else {
        return failed("flannel's settings in etcd are not valid");
    };
    let backend = settings
        .backend
        .map_or_else(|| "udp".to_owned(), |backend| backend.kind);
    match (
        settings.network.parse::<IpNet>().ok().as_ref() == Some(range),
        backend.as_str(),
    ) {
        (true, "host-gw") => passed(format!("{range}, host-gw")),
        (true, other) => failed(format!("the backend is {other}, should be host-gw")),
        (false, _) => failed(format!(
            "flannel uses {}, should be {range}",
            settings.network
        )),
    }
}

/// Whether every node has exactly one lease, and other machines have none.
pub fn leases(members: &[&Node], said: &Output) -> Finding {
    let key = match key(said) {
        Ok(key) => key,
        Err(why) => return failed(why),
    };
    let mut unlisted = Vec::new();
    let mut holders = Vec::new();
    for lease in &key.nodes {
        let subnet = lease
            .key
            .rsplit('/')
            .next()
            .unwrap_or_default()
            .replace('-', "/");
        let Some(held) = lease
            .value
            .as_deref()
            .and_then(|value| serde_json::from_str::<Lease>(value).ok())
        else {
            return failed(format!("the lease of {subnet} is not valid"));
        };
        match members.iter().find(|node| node.address == held.address) {
            Some(node) => holders.push((node.name.as_str(), subnet)),
            None => unlisted.push(format!("{subnet} belongs to {}", held.address)),
        }
    }
    let count = |node: &&&Node| {
        holders
            .iter()
            .filter(|(name, _)| *name == node.name)
            .count()
    };
    let without: Vec<&str> = members
        .iter()
        .filter(|node| count(node) == 0)
        .map(|node| node.name.as_str())
        .collect();
    if !without.is_empty() {
        return failed(format!(
            "{} {} none",
            without.join(", "),
            if without.len() == 1 { "has" } else { "have" }
        ));
    }
    if let Some(twice) = members.iter().find(|node| count(node) > 1) {
        return failed(format!("{} has {}", twice.name, count(&twice)));
    }
    match unlisted.is_empty() {
        true => passed(format!("{} subnets", holders.len())),
        false => warned(format!(
            "{}, which is not in the cluster file; the lease of a removed node ends after a day",
            unlisted.join(", ")
        )).help("add the machine to the cluster file; or stop flannel on it, and wait until its lease ends"),
    }
}
