//! The files on a node. They are complete, so nodes need not compute anything or contact each other.

use crate::layout::{Endpoint, Layout};
use crate::{Config, firewall};
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Unit};
use std::fmt::Write as _;

/// The VXLAN device.
pub const DEVICE: &str = "arcus-vxlan";
/// The bridge for a node's pods. The container runtime creates it with the first pod.
pub const BRIDGE: &str = "cni0";
/// The systemd unit.
pub const UNIT: &str = "arcus-vxlan.service";
pub const UNIT_FILE: &str = "/etc/systemd/system/arcus-vxlan.service";
/// The folder for the other files.
pub const FOLDER: &str = "/etc/arcus-vxlan";
/// Routes and neighbours, for `ip -batch`.
pub const PEERS: &str = "/etc/arcus-vxlan/peers.ip";
/// Tunnel ends by hardware address, for `bridge -batch`.
pub const FORWARDING: &str = "/etc/arcus-vxlan/peers.fdb";
/// The folder for network configurations of the container runtime, and our file in it.
pub const CNI_FOLDER: &str = "/etc/cni/net.d";
pub const CNI: &str = "/etc/cni/net.d/10-arcus-vxlan.conflist";

/// Marks the routes of this plugin in the kernel.
const PROTOCOL: &str = "76";

/// The unit creates the device. A reload or a restart only updates the routes and rules, so traffic continues.
pub fn unit(cluster: &Cluster<Config>, layout: &Layout<'_>, endpoint: &Endpoint<'_>) -> FileSpec {
    let config = &cluster.config;
    let (vni, port, mtu) = (config.vni, config.port, config.mtu);
    let (address, own, mac) = (endpoint.address, endpoint.own(), endpoint.mac());
    // udev replaces the hardware address of a device that was created without one.
    let add = format!(
        "/sbin/ip link add {DEVICE} address {mac} type vxlan id {vni} dstport {port} local {address} nolearning"
    );
    let mut commands = vec![
        format!("-{add}"),
        format!("/sbin/ip link set {DEVICE} address {mac} mtu {mtu} up"),
        format!("/sbin/ip addr replace {own}/32 dev {DEVICE}"),
        format!("/sbin/ip -batch {PEERS}"),
        format!("/sbin/bridge -batch {FORWARDING}"),
    ];
    let rules = firewall::rules(cluster);
    commands.extend(firewall::add(rules, layout));
    let remove = Unit::only_at_stop(format!("/sbin/ip link delete {DEVICE}"));
    // A device with other settings is created again. With `-z`, grep reads all lines as one.
    let settings =
        format!("vxlan id {vni} .*local {address} .*dstport {port} .*nolearning.* inet {own}/32");
    let fits = format!("/sbin/ip -d address show {DEVICE} | grep -qz \"{settings}\"");
    let remove_other = format!("-/bin/sh -c '{fits} || /sbin/ip link delete {DEVICE}'");
    let users = "docker.service containerd.service crio.service kubelet.service";
    Unit::with_header("# Written by Arcus (network-routes).")
        .section("Unit")
        .set("Description", "Pod network: tunnels to the other nodes")
        .after_network()
        .set("Before", users)
        .oneshot()
        .set("ExecStartPre", remove_other)
        .set_each("ExecStart", &commands)
        .set_each("ExecStart", firewall::keep(cluster, layout))
        .set_each("ExecReload", &commands)
        .set("ExecStop", format!("-{remove}"))
        .set_each("ExecStop", firewall::delete(rules, layout))
        .at_boot()
        .file(UNIT)
}

/// Routes to the pods of all other nodes. The hardware addresses are fixed, so the kernel need not request them.
pub fn peers(config: &Config, layout: &Layout<'_>, endpoint: &Endpoint<'_>) -> FileSpec {
    let mut text = format!("route flush proto {PROTOCOL}\n");
    for other in layout.others(endpoint) {
        let (own, mac, block) = (other.own(), other.mac(), other.block);
        let _ = writeln!(
            text,
            "neigh replace {own} lladdr {mac} dev {DEVICE} nud permanent"
        );
        let way = match config.direct {
            true => format!("via {}", other.address),
            false => format!("via {own} dev {DEVICE} onlink"),
        };
        let _ = writeln!(text, "route replace {block} {way} proto {PROTOCOL}");
    }
    file(PEERS).content(text)
}

/// The node address for each hardware address.
pub fn forwarding(layout: &Layout<'_>, endpoint: &Endpoint<'_>) -> FileSpec {
    let mut text = String::new();
    for other in layout.others(endpoint) {
        let _ = writeln!(
            text,
            "fdb replace {} dev {DEVICE} dst {} self permanent",
            other.mac(),
            other.address
        );
    }
    file(FORWARDING).content(text)
}

/// The configuration of the container runtime: a bridge with the node's block and the packet size of the tunnels.
pub fn cni(config: &Config, endpoint: &Endpoint<'_>) -> FileSpec {
    let (mtu, block) = (config.mtu, endpoint.block);
    let text = format!(
        r#"{{
  "cniVersion": "0.4.0",
  "name": "arcus-vxlan",
  "plugins": [
    {{
      "type": "bridge",
      "bridge": "{BRIDGE}",
      "isDefaultGateway": true,
      "hairpinMode": true,
      "mtu": {mtu},
      "ipam": {{ "type": "host-local", "subnet": "{block}" }}
    }},
    {{ "type": "portmap", "capabilities": {{ "portMappings": true }} }}
  ]
}}
"#
    );
    file(CNI).content(text)
}
