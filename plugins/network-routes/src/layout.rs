//! Assigns each node its block of pod addresses. The result depends only on the cluster file, not on the order of nodes
//! or on other nodes.

use crate::{Config, SHARE};
use arcus_sdk::net::{IpNet, Ipv4Net};
use arcus_sdk::prelude::*;
use std::net::Ipv4Addr;

/// A node with its addresses in the pod network.
#[derive(Debug, Clone)]
pub struct Endpoint<'a> {
    /// The node.
    pub node: &'a Node,
    /// The end of its tunnels: the node's address in the cluster file.
    pub address: Ipv4Addr,
    /// The address range of its pods.
    pub block: Ipv4Net,
}

impl Endpoint<'_> {
    /// The node's own address in the pod network: the first one of its block, which no pod gets.
    pub fn own(&self) -> Ipv4Addr {
        self.block.network()
    }

    /// The address of the pods' bridge, which is their default gateway.
    pub fn gateway(&self) -> Ipv4Addr {
        Ipv4Addr::from(u32::from(self.block.network()) + 1)
    }

    /// The hardware address of the node's tunnel end. It is made from the node's address, so other nodes know it.
    pub fn mac(&self) -> String {
        let [a, b, c, d] = self.address.octets();
        format!("02:76:{a:02x}:{b:02x}:{c:02x}:{d:02x}")
    }
}

/// Prefix length of a node's block.
const BLOCK: u8 = SHARE.length;

/// All nodes of the pod network.
#[derive(Debug)]
pub struct Layout<'a> {
    /// The address range of all pods.
    pub range: Ipv4Net,
    /// The nodes, in the order of the cluster file.
    pub endpoints: Vec<Endpoint<'a>>,
}

impl<'a> Layout<'a> {
    /// The node with this name, for a goal.
    pub fn of(&self, node: &str) -> GoalResult<&Endpoint<'a>> {
        let found = self.endpoints.iter().find(|it| it.node.name == node);
        found.map_or_else(|| unmet("the node has no pods"), Ok)
    }

    /// All nodes except this one.
    pub fn others<'s>(
        &'s self,
        endpoint: &'s Endpoint<'a>,
    ) -> impl Iterator<Item = &'s Endpoint<'a>> {
        self.endpoints
            .iter()
            .filter(move |other| other.node.name != endpoint.node.name)
    }
}

/// Assigns the blocks. `Err`: all mistakes in the cluster file.
pub fn read(cluster: &Cluster<Config>) -> Result<Layout<'_>, Vec<Problem>> {
    let range = match SHARE.range(&cluster.config.pods) {
        Ok(IpNet::V4(range)) => range,
        // `Share::range` has refused it.
        Ok(IpNet::V6(_)) => return Err(Vec::new()),
        Err(problem) => return Err(vec![problem]),
    };
    let members = cluster.pod_nodes();
    let count = 1_u32 << (BLOCK - range.prefix_len());
    if members.len() > count as usize {
        let (nodes, bits) = (members.len(), members.len().next_power_of_two().ilog2());
        let message = format!("{range} has {count} blocks of /{BLOCK}, but {nodes} nodes need one");
        let length = u32::from(BLOCK) - bits;
        let help = format!("write a free range of /{length} or larger, such as 10.128.0.0/10");
        let small = problem("routes.small-range", message).at("/pods");
        return Err(vec![small.help(help)]);
    }
    let mut problems = Vec::new();
    for (name, number) in &cluster.config.blocks {
        let pointer = format!("/blocks/{}", name.replace('~', "~0").replace('/', "~1"));
        if !members.iter().any(|node| node.name == *name) {
            problems.push(
                problem(
                    "routes.block-of-nobody",
                    format!("{name} is not a node with pods"),
                )
                .at(pointer)
                .help("write the name of a node with pods"),
            );
        } else if *number >= count {
            problems.push(
                problem(
                    "routes.block-outside",
                    format!(
                        "{range} has {count} blocks of /{BLOCK}, from 0 to {}",
                        count - 1
                    ),
                )
                .at(pointer)
                .help("choose a smaller number, or a larger range"),
            );
        }
    }
    let mut endpoints: Vec<Endpoint<'_>> = Vec::new();
    for node in members {
        let Ok(address) = node.address.parse::<Ipv4Addr>() else {
            let message = format!("{} of {} is not an IPv4 address", node.address, node.name);
            problems.push(
                problem("routes.address", message)
                    .on(node)
                    .help("tunnels need IPv4; write the node's IPv4 address"),
            );
            continue;
        };
        let number = cluster
            .config
            .blocks
            .get(&node.name)
            .copied()
            .unwrap_or(u32::from(address) & (count - 1));
        let Some(block) = block(&range, number.min(count - 1)) else {
            continue;
        };
        if let Some(other) = endpoints.iter().find(|other| other.block == block) {
            let message = format!(
                "{} and {} would both get {block}, because their addresses have the same ending",
                other.node.name, node.name
            );
            let help = format!(
                "set another block for one of them: `blocks: {{ {}: NUMBER }}`; do not change a node that already has pods",
                node.name
            );
            problems.push(
                problem("routes.same-block", message)
                    .on(node)
                    .at("/blocks")
                    .help(help),
            );
        }
        endpoints.push(Endpoint {
            node,
            address,
            block,
        });
    }
    if problems.is_empty() {
        Ok(Layout { range, endpoints })
    } else {
        Err(problems)
    }
}

fn block(range: &Ipv4Net, number: u32) -> Option<Ipv4Net> {
    let first = u32::from(range.network()).checked_add(number << (32 - BLOCK))?;
    Ipv4Net::new(Ipv4Addr::from(first), BLOCK).ok()
}
