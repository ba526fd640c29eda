//! Reads the nodes of a cluster file.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, Result, anyhow, bail};
use arcus_cluster::File;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::system::System;

/// Describes a node of the lab.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSpec {
    /// The host name.
    pub name: String,
    /// The address in the lab's network.
    pub address: Ipv4Addr,
    /// The roles. A node with the role `storage` has a data disk at `/data`, and with `second-disk` one at `/bricks/2`.
    pub roles: Vec<String>,
    /// The operating system.
    #[serde(default)]
    pub system: System,
}

impl NodeSpec {
    /// A node without roles.
    pub fn new(name: &str, address: Ipv4Addr) -> Self {
        Self {
            name: name.to_owned(),
            address,
            roles: Vec::new(),
            system: System::default(),
        }
    }

    /// Adds a role.
    pub fn role(mut self, role: &str) -> Self {
        self.roles.push(role.to_owned());
        self
    }

    /// Sets the operating system.
    pub fn like(mut self, system: System) -> Self {
        self.system = system;
        self
    }

    /// Whether the node has this role.
    pub fn is(&self, role: &str) -> bool {
        self.roles.iter().any(|own| own == role)
    }

    /// The number of network cards. The role `second-card` adds one, in 192.168.99.0/24.
    pub(crate) fn cards(&self) -> &'static str {
        if self.is("second-card") { "2" } else { "1" }
    }
}

/// Reads the nodes of a cluster file. They can run Kubernetes if the file has a section for it. The file may break
/// planning rules, so a lab can have only two nodes.
pub fn nodes_of(file: &Path) -> Result<Vec<NodeSpec>> {
    let text = fs::read_to_string(file).with_context(|| format!("reading {}", file.display()))?;
    parse(&file.to_string_lossy(), &text)
        .with_context(|| format!("the nodes of {}", file.display()))
}

fn parse(name: &str, text: &str) -> Result<Vec<NodeSpec>> {
    let file = File::parse(name, text).map_err(|mistakes| {
        let texts: Vec<String> = mistakes.iter().map(ToString::to_string).collect();
        anyhow!("{}", texts.join("\n"))
    })?;
    let nodes = file
        .value()
        .get("nodes")
        .and_then(Value::as_array)
        .context("the file has no list `nodes`")?;
    let system = match file.value().get("kubernetes") {
        Some(_) => System::Kubernetes,
        None => System::default(),
    };
    let mut found = Vec::new();
    for (index, node) in nodes.iter().enumerate() {
        let text = |key: &str| node.get(key).and_then(Value::as_str);
        let name = text("name").with_context(|| format!("node {index} has no name"))?;
        let address = text("address").with_context(|| format!("{name} has no address"))?;
        let roles = node
            .get("roles")
            .and_then(Value::as_array)
            .map(Vec::as_slice)
            .unwrap_or_default();
        found.push(NodeSpec {
            name: name.to_owned(),
            address: address.parse().with_context(|| {
                format!("{name}: the lab only supports IPv4 addresses, not {address:?}")
            })?,
            roles: roles
                .iter()
                .filter_map(Value::as_str)
                .map(str::to_owned)
                .collect(),
            system,
        });
    }
    if found.is_empty() {
        bail!("`nodes` is empty");
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_addresses_and_roles_are_read() {
        let nodes = parse("x", "cluster: {name: x}\nnodes:\n  - {name: a, address: 10.0.0.1, roles: [manage, gateway]}\n  - name: b\n    address: 10.0.0.2\n").unwrap();
        assert_eq!(
            nodes[0],
            NodeSpec::new("a", Ipv4Addr::new(10, 0, 0, 1))
                .role("manage")
                .role("gateway")
        );
        assert!(nodes[0].is("gateway") && !nodes[1].is("gateway"));
        let nodes = parse("x", "kubernetes: {}\nnodes: [{name: a, address: 10.0.0.1}]").unwrap();
        assert_eq!(nodes[0].system, System::Kubernetes);
        assert!(
            parse("x", "nodes: [{name: a}]")
                .unwrap_err()
                .to_string()
                .contains("no address")
        );
        assert!(parse("x", "nodes: []").is_err() && parse("x", "x: 1").is_err());
    }

    #[test]
    fn the_example_cluster_file_is_valid() {
        let text = include_str!("../../../examples/rainbond-5/ha/cluster.yaml");
        let file = File::parse("cluster.yaml", text)
            .map_err(|mistakes| format!("{mistakes:?}"))
            .unwrap();
        let cluster = file
            .cluster()
            .map_err(|mistakes| format!("{mistakes:?}"))
            .unwrap();
        assert_eq!(
            cluster.nodes.len(),
            parse("cluster.yaml", text).unwrap().len()
        );
    }
}
