//! Parses the list of all pods.

use arcus_sdk::prelude::*;

pub struct Pod {
    pub namespace: String,
    pub name: String,
    pub node: String,
    pub owner: String,
    pub is_ready: bool,
    /// Its running container is ready, or has been. So it has done all that it does at its start.
    pub has_started: bool,
    /// `None`: it uses the network of its node.
    pub address: Option<String>,
}

/// Parses the answer to `all-pods`: a line for each pod, and `<none>` for missing values.
pub fn pods(listed: &Output) -> Vec<Pod> {
    let parse = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [
            namespace,
            name,
            node,
            owner,
            ready,
            uses_host,
            address,
            changed,
            started,
        ] = words.try_into().ok()?;
        let has_own = uses_host != "true" && address.parse::<std::net::IpAddr>().is_ok();
        Some(Pod {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            node: node.to_owned(),
            owner: owner.to_owned(),
            is_ready: ready == "True",
            // Both times are in UTC, with the year first.
            has_started: ready == "True"
                || ![changed, started].contains(&"<none>") && changed > started,
            address: has_own.then(|| address.to_owned()),
        })
    };
    listed.text().lines().filter_map(parse).collect()
}
