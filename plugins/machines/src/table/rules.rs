//! Writes the table in the language of nftables. It only refuses: what it accepts must still pass the node's firewall.

use super::traffic::{Access, Closed, Traffic};
use super::trust::Trust;
use arcus_sdk::net::IpNet;
use std::net::IpAddr;

/// Only the first packet of a connection: a range also has the ports of this machine's own connections.
const SYN: &str = "tcp flags & (syn | ack) == syn";

/// The file with the rules of one node. `keeper.sh` adds the router ids of the addresses in the comments `vrrp`.
pub fn text(trust: &Trust, traffic: &Traffic) -> String {
    let mut text = format!("# Written by Arcus.\n{}", trust.nodes.comments());
    text.extend(traffic.vrrp.iter().map(|it| format!("# vrrp {it}\n")));
    if traffic.has_storage_table {
        text += "# The storage has a table of its own.\n";
    }
    text += "table inet arcus_cluster {\n";
    let (ipv4, ipv6) = trust.nodes.all().into_iter().partition(IpAddr::is_ipv4);
    text += &(set("nodes4", "ipv4_addr", ipv4) + &set("nodes6", "ipv6_addr", ipv6));
    let hooks = [
        ("input", input(traffic)),
        ("forward", forward(traffic)),
        ("output", output(trust, traffic)),
    ];
    for (name, rules) in senders(trust, traffic) {
        text += &block(&format!("chain {name}"), rules);
    }
    for (hook, rules) in hooks.into_iter().filter(|(_, rules)| !rules.is_empty()) {
        // After the translation of Services, and before the rules of iptables and of firewalls.
        let head = format!("type filter hook {hook} priority -50;");
        text += &block(&format!("chain {hook}"), [vec![head], rules].concat());
    }
    text + "}\n"
}

fn block(head: &str, lines: Vec<String>) -> String {
    let lines = String::from_iter(lines.iter().map(|it| format!("    {it}\n")));
    format!("  {head} {{\n{lines}  }}\n")
}

fn set(name: &str, kind: &str, addresses: Vec<IpAddr>) -> String {
    let elements = Vec::from_iter(addresses.iter().map(IpAddr::to_string)).join(", ");
    let mut lines = vec![format!("type {kind}")];
    lines.extend((!addresses.is_empty()).then(|| format!("elements = {{ {elements} }}")));
    block(&format!("set {name}"), lines)
}

fn family(network: &IpNet) -> &'static str {
    match network {
        IpNet::V4(_) => "ip",
        IpNet::V6(_) => "ip6",
    }
}

/// One rule for each network, because old versions of nftables refuse a set with networks that overlap.
fn from(networks: &[IpNet], verdict: &str) -> Vec<String> {
    let rule = |it: &IpNet| format!("{} saddr {it} {verdict}", family(it));
    Vec::from_iter(networks.iter().map(rule))
}

/// A rule for each family. `side` is `saddr` or `daddr`.
fn nodes(side: &str, then: &str) -> Vec<String> {
    vec![
        format!("ip {side} @nodes4 {then}"),
        format!("ip6 {side} @nodes6 {then}"),
    ]
}

fn line(rule: &str) -> Vec<String> {
    vec![rule.to_owned()]
}

/// The chains that decide by the sender.
fn senders(trust: &Trust, traffic: &Traffic) -> [(&'static str, Vec<String>); 7] {
    let from_pods = |verdict: &str| {
        let by_interface = traffic.inside.iter();
        let by_interface = by_interface.map(|it| format!("iifname \"{it}*\" {verdict}"));
        Vec::from_iter(by_interface.chain(from(trust.pods.as_slice(), verdict)))
    };
    let only = |others: &[IpNet]| {
        [
            line("jump members"),
            from(others, "accept"),
            line("goto refuse"),
        ]
        .concat()
    };
    // A Service can lead to a port of a node, and then gives the packet the address of a node.
    let by_service = Vec::from_iter(traffic.runs_pods.then(|| "ct status dnat drop".to_owned()));
    [
        (
            "refuse",
            [
                line("meta l4proto tcp reject with tcp reset"),
                line("reject"),
            ]
            .concat(),
        ),
        (
            "members",
            [nodes("saddr", "accept"), from_pods("accept")].concat(),
        ),
        ("internal", only(&trust.others)),
        ("storage", only(&trust.clients)),
        ("no_pods", [from_pods("drop"), by_service].concat()),
        (
            "peers",
            [
                line("jump no_pods"),
                nodes("saddr", "accept"),
                from(&trust.others, "accept"),
                line("drop"),
            ]
            .concat(),
        ),
        // Other nodes keep their pods away only from the known addresses of this one.
        (
            // `tunnel` is a keyword of newer versions of nft.
            "to_tunnel",
            [nodes("daddr", "goto peers"), line("drop")].concat(),
        ),
    ]
}

/// The condition for packets to these ports.
pub fn matching(closed: &Closed) -> String {
    match (closed.protocol, closed.ports) {
        ("ipip", _) => "meta l4proto 4".to_owned(),
        (protocol, (first, last)) if first == last => format!("{protocol} dport {first}"),
        (protocol, (first, last)) => format!("{protocol} dport {first}-{last}"),
    }
}

fn tunnels(traffic: &Traffic) -> impl Iterator<Item = String> {
    let all = traffic.closed.iter();
    all.filter(|it| it.access == Access::Tunnel).map(matching)
}

/// By the address before any translation, so NodePorts, LoadBalancers and host ports stay open.
fn to_ranges(traffic: &Traffic) -> impl Iterator<Item = String> {
    let rule = |it: &IpNet| {
        format!(
            "ct state new ct original {} daddr {it} goto internal",
            family(it)
        )
    };
    traffic.ranges.iter().map(rule)
}

fn input(traffic: &Traffic) -> Vec<String> {
    let mut rules = line("iif lo accept");
    rules.extend(tunnels(traffic).map(|it| format!("{it} goto to_tunnel")));
    rules.extend(to_ranges(traffic));
    rules.extend(
        traffic
            .ssh
            .iter()
            .map(|it| format!("tcp dport {it} accept")),
    );
    if traffic.runs_pods {
        // A Service publishes the port of a pod with `hostNetwork`.
        rules.push("meta l4proto { tcp, udp } ct status dnat accept".into());
    }
    for closed in &traffic.closed {
        let chain = match closed.access {
            Access::Internal | Access::Restricted => "internal",
            Access::Storage => "storage",
            Access::Tunnel => continue,
        };
        rules.push(match closed.protocol {
            "tcp" => format!("{} {SYN} goto {chain}", matching(closed)),
            _ => format!("{} goto {chain}", matching(closed)),
        });
    }
    rules
}

/// After this hook, a pod gets the address of its node.
fn forward(traffic: &Traffic) -> Vec<String> {
    let vrrp = traffic.runs_pods.then(|| "meta l4proto 112".to_owned());
    let closed = tunnels(traffic).chain(vrrp);
    let rules = closed.flat_map(|it| nodes("daddr", &format!("{it} jump no_pods")));
    Vec::from_iter(rules.chain(to_ranges(traffic)))
}

/// With IPVS, the packets of a pod to a Service leave like those of the node.
fn output(trust: &Trust, traffic: &Traffic) -> Vec<String> {
    let rules = tunnels(traffic).flat_map(|it| from(trust.pods.as_slice(), &format!("{it} drop")));
    Vec::from_iter(rules)
}
