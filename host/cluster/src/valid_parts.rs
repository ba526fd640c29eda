//! The valid parts of a cluster file. Rules use them, so they also work if other parts have mistakes.

use std::net::IpAddr;

use serde_json::Value;

use crate::model::Concern;
use crate::pointer;
use crate::positioned_text::PositionedText;

/// The valid parts of a cluster file.
pub struct ValidParts<'a> {
    pub text: &'a PositionedText,
    pub value: &'a Value,
    pub nodes: Vec<NodeParts<'a>>,
}

/// The valid parts of a node.
pub struct NodeParts<'a> {
    pub pointer: String,
    pub name: Option<&'a str>,
    pub address: Option<IpAddr>,
    /// Address and port for SSH, with defaults filled in.
    pub ssh: Option<(String, u16)>,
}

impl NodeParts<'_> {
    /// The node's name, or `nodes[2]` if it has no valid one.
    pub fn label(&self) -> String {
        self.name
            .map_or_else(|| pointer::short(&self.pointer), str::to_owned)
    }
}

impl<'a> ValidParts<'a> {
    pub fn of(text: &'a PositionedText, value: &'a Value) -> Self {
        let mut parts = Self {
            text,
            value,
            nodes: Vec::new(),
        };
        let port = value
            .pointer("/ssh/port")
            .and_then(Value::as_u64)
            .unwrap_or(22);
        let Some(nodes) = value.get("nodes").and_then(Value::as_array) else {
            return parts;
        };
        for (index, node) in nodes.iter().enumerate() {
            let address = node.get("address").and_then(Value::as_str).and_then(ip);
            let ssh_address = match node.pointer("/ssh/address").and_then(Value::as_str) {
                Some(text) => Some(ip(text).map_or_else(
                    || text.trim_end_matches('.').to_lowercase(),
                    |ip| ip.to_string(),
                )),
                None => address.map(|ip| ip.to_string()),
            };
            let ssh_port = node
                .pointer("/ssh/port")
                .and_then(Value::as_u64)
                .unwrap_or(port);
            parts.nodes.push(NodeParts {
                pointer: pointer::join("/nodes", &index.to_string()),
                name: node.get("name").and_then(Value::as_str),
                address,
                ssh: ssh_address.zip(u16::try_from(ssh_port).ok()),
            });
        }
        parts
    }

    /// Short name of the plugin for a concern.
    pub fn uses(&self, concern: Concern) -> Option<&'a str> {
        self.value.get(concern.as_str())?.get("use")?.as_str()
    }
}

/// Parses an address into a comparable form: `::ffff:10.0.0.1` is `10.0.0.1`.
pub fn ip(text: &str) -> Option<IpAddr> {
    text.parse::<IpAddr>().ok().map(|ip| ip.to_canonical())
}
