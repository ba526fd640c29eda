//! Reads the tunnels and routes of a node's kernel from the output of iproute2, and compares them with the desired
//! ones.

use crate::Config;
use crate::files::DEVICE;
use crate::layout::{self, Endpoint, Layout};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Maximum number of nodes that a message names.
const MAX_NAMED: usize = 3;

/// A tunnel device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tunnel {
    pub name: String,
    pub up: bool,
    pub mtu: u32,
    pub mac: String,
    pub vni: u32,
    pub port: u16,
    pub local: String,
    pub learns: bool,
}

/// The answers to [`asks`], by the id of the query.
pub type Tables<'a> = BTreeMap<&'static str, &'a Output>;

/// The queries for [`differences`].
pub fn asks() -> BTreeMap<&'static str, Ask<Output>> {
    let ids = ["tunnels", "address", "routes", "neighbours", "forwarding"];
    ids.map(|id| (id, probe::query(id, []))).into()
}

/// The word after `key`.
fn after<'w>(words: &[&'w str], key: &str) -> Option<&'w str> {
    words
        .get(words.iter().position(|word| *word == key)? + 1)
        .copied()
}

/// Parses all VXLAN tunnels. Other lines are skipped.
pub fn tunnels(output: &Output) -> Vec<Tunnel> {
    let text = output.text();
    let read = |line: &str| {
        let words: Vec<&str> = line
            .split_whitespace()
            .filter(|word| *word != "\\")
            .collect();
        let (name, flags) = (words.get(1)?, words.get(2)?);
        let own = words
            .iter()
            .position(|word| *word == "vxlan")
            .map(|place| &words[place..])?;
        Some(Tunnel {
            name: name.trim_end_matches(':').split('@').next()?.to_owned(),
            up: flags
                .trim_matches(['<', '>'])
                .split(',')
                .any(|flag| flag == "UP"),
            mtu: after(&words, "mtu")?.parse().ok()?,
            mac: after(&words, "link/ether").unwrap_or_default().to_owned(),
            vni: after(own, "id")?.parse().ok()?,
            port: after(own, "dstport")?.parse().ok()?,
            local: after(own, "local").unwrap_or("any").to_owned(),
            learns: !own.contains(&"nolearning"),
        })
    };
    text.lines().filter_map(read).collect()
}

/// Another tunnel with our number and port. The kernel does not allow both.
pub fn conflicting<'t>(config: &Config, tunnels: &'t [Tunnel]) -> Option<&'t Tunnel> {
    tunnels.iter().find(|tunnel| {
        tunnel.name != DEVICE && tunnel.vni == config.vni && tunnel.port == config.port
    })
}

/// Differences between the kernel and the desired state.
pub fn differences(
    config: &Config,
    layout: &Layout<'_>,
    endpoint: &Endpoint<'_>,
    tables: &Tables<'_>,
) -> Vec<String> {
    let tunnels = tunnels(tables["tunnels"]);
    let Some(tunnel) = tunnels.iter().find(|tunnel| tunnel.name == DEVICE) else {
        return vec![format!("the device {DEVICE} does not exist")];
    };
    let mut all = Vec::new();
    let mut expect = |ok: bool, what: String| {
        if !ok {
            all.push(what)
        }
    };
    expect(tunnel.up, format!("{DEVICE} is down"));
    expect(
        tunnel.vni == config.vni,
        format!("its VNI is {}", tunnel.vni),
    );
    expect(
        tunnel.port == config.port,
        format!("its port is {}", tunnel.port),
    );
    expect(
        tunnel.local == endpoint.address.to_string(),
        format!("its local address is {}", tunnel.local),
    );
    expect(
        tunnel.mac == endpoint.mac(),
        format!("its hardware address is {}", tunnel.mac),
    );
    expect(
        tunnel.mtu == config.mtu,
        format!("its MTU is {}", tunnel.mtu),
    );
    expect(!tunnel.learns, "it learns addresses by itself".into());
    let own = format!("{}/32", endpoint.own());
    expect(
        tables["address"]
            .text()
            .split_whitespace()
            .any(|word| word == own),
        format!("its address {own} is missing"),
    );
    all.extend(missing_peers(config, layout, endpoint, tables));
    all
}

/// The first word of a line of iproute2, and words that must follow somewhere.
type Entry = (String, Vec<String>);

/// A message for each table that lacks the entries of other nodes.
fn missing_peers(
    config: &Config,
    layout: &Layout<'_>,
    endpoint: &Endpoint<'_>,
    tables: &Tables<'_>,
) -> Vec<String> {
    let mut all = Vec::new();
    let mut expect = |table: &str, what: &str, entry: &dyn Fn(&Endpoint<'_>) -> Entry| {
        let text = tables[table].text();
        let mut lines = BTreeMap::<&str, Vec<&str>>::new();
        for (first, rest) in text.lines().filter_map(|line| line.split_once(' ')) {
            lines.entry(first).or_default().extend(rest.split(' '));
        }
        let exists = |(first, wanted): Entry| {
            let words = lines.get(first.as_str());
            words.is_some_and(|words| wanted.iter().all(|it| words.contains(&it.as_str())))
        };
        let missing = layout.others(endpoint).filter(|it| !exists(entry(it)));
        let names = Vec::from_iter(missing.map(|it| it.node.name.as_str()));
        match names.split_at(names.len().min(MAX_NAMED)) {
            ([], _) => {}
            (named, []) => all.push(format!("{what} {}", named.join(", "))),
            (named, rest) => all.push(format!(
                "{what} {} and {} more",
                named.join(", "),
                rest.len()
            )),
        }
    };
    expect("routes", "no route to", &|it| {
        let via = if config.direct { it.address } else { it.own() };
        (it.block.to_string(), vec![via.to_string()])
    });
    expect("neighbours", "no hardware address of", &|it| {
        (
            it.own().to_string(),
            vec!["lladdr".into(), it.mac(), "PERMANENT".into()],
        )
    });
    expect("forwarding", "no tunnel to", &|it| {
        (it.mac(), vec![it.address.to_string()])
    });
    all
}

/// Evaluates `mesh`: the kernel has the desired tunnels and routes.
pub fn is_meshed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let layout = layout::read(cluster)?;
    let endpoint = layout.of(&case.node()?.name)?;
    let tables = asks().into_keys().map(|id| Ok((id, case.query(id)?)));
    let tables = tables.collect::<GoalResult<_>>()?;
    match differences(&cluster.config, &layout, endpoint, &tables).as_slice() {
        [] => met(),
        all => unmet(all.join("; ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tunnels_are_parsed_one_per_line() {
        let line = "9: arcus-vxlan: <BROADCAST,MULTICAST,UP,LOWER_UP> mtu 1450 qdisc noqueue state UNKNOWN mode DEFAULT group default qlen 1000\\    link/ether 02:76:0a:63:00:0b brd ff:ff:ff:ff:ff:ff promiscuity 0  allmulti 0 minmtu 68 maxmtu 65535 \\    vxlan id 76 local 10.99.0.11 srcport 0 0 dstport 4789 nolearning ttl auto ageing 300 udpcsum noudp6zerocsumtx numtxqueues 1\n";
        let other = "4: flannel.1@eth0: <BROADCAST,MULTICAST> mtu 1450 qdisc noop state DOWN \\    link/ether 0e:00:00:00:00:01 brd ff:ff:ff:ff:ff:ff \\    vxlan id 1 local 10.99.0.11 dev eth0 srcport 0 0 dstport 8472 ttl auto\n";
        let output = Output {
            status: 0,
            stdout: format!("{line}{other}nonsense\n").into_bytes(),
            stderr: vec![],
            truncated: false,
        };
        let found = tunnels(&output);
        assert_eq!(found.len(), 2, "{found:?}");
        let ours = Tunnel {
            name: DEVICE.into(),
            up: true,
            mtu: 1450,
            mac: "02:76:0a:63:00:0b".into(),
            vni: 76,
            port: 4789,
            local: "10.99.0.11".into(),
            learns: false,
        };
        assert_eq!(found[0], ours);
        assert!(
            found[1].name == "flannel.1"
                && found[1].learns
                && !found[1].up
                && (found[1].vni, found[1].port) == (1, 8472)
        );
    }
}
