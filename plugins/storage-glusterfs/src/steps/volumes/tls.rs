//! Encrypts the traffic between clients and bricks. All nodes share one key, and accept only its certificate.

use crate::config::Config;
use crate::config::layout::Layout;
use crate::facts::server::{CERTIFICATE, KEY};
use crate::facts::state::State;
use crate::facts::volume::{self, Volume};
use crate::steps::volumes;
use arcus_sdk::copies::{self, Kept};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

#[rustfmt::skip]
const CREATE: [&str; 14] = [
    "openssl", "req", "-x509", "-newkey", "rsa:3072", "-nodes", "-days", "36500", "-subj", "/CN=arcus",
    "-keyout", KEY, "-out", CERTIFICATE,
];
#[rustfmt::skip]
const FILES: [&str; 6] = ["ssl.private-key", KEY, "ssl.own-cert", CERTIFICATE, "ssl.ca-list", CERTIFICATE];

/// How the volume differs from the cluster file. TLS with the operator's own certificates stays.
pub fn difference(config: &Config, volume: &Volume) -> Option<&'static str> {
    let is_on = volume.option("server.ssl") == Some("on")
        && volume.option("ssl.own-cert") == Some(CERTIFICATE);
    (is_on != config.tls).then_some(if is_on { "TLS is on" } else { "TLS is off" })
}

/// Whether the volume exists, and must change.
pub fn changes(config: &Config, state: &State) -> bool {
    let volume = state.driver().volume();
    volume.is_some_and(|it| difference(config, it).is_some())
}

/// The step after which a node has the key, by its name.
pub type Keys = BTreeMap<String, Planned>;

/// Gives the key to all nodes.
pub fn keys(cluster: &Cluster<Config>, state: &State, plan: &mut Plan) -> Keys {
    if !cluster.config.tls {
        return BTreeMap::new();
    }
    let servers = Vec::from_iter(state.servers.iter().map(|it| it.node));
    let holder = holder(state, plan);
    let source = holder.unwrap_or(servers[0]);
    let mut created = plan
        .command("tls-key", source, CREATE)
        .until(
            [probe::file(CERTIFICATE).on(source)],
            "the node has a certificate",
            10,
        )
        .title("create the key for TLS");
    // A node that does not answer may have the key of the others.
    for node in servers.iter().filter(|_| holder.is_none()) {
        created = created.known(&state.server(node).certificate);
    }
    let mut last = BTreeMap::from([(source.name.clone(), created.clone())]);
    for node in servers
        .into_iter()
        .chain(state.clients.iter().map(|it| it.node))
    {
        last.entry(node.name.clone()).or_insert_with(|| {
            let copy = |path| file(path).from_node(source, path).mode(0o600);
            let key = plan.file("tls-copy-key", node, copy(KEY)).after([&created]);
            plan.file("tls-certificate", node, copy(CERTIFICATE))
                .after([&key])
        });
    }
    last
}

/// The first server with key and certificate. If servers have different ones, the operator must choose.
fn holder<'a>(state: &'a State, plan: &mut Plan) -> Option<&'a Node> {
    let complete = state
        .servers
        .iter()
        .map(|it| (it.node, state.server(it.node)));
    let complete = complete.filter(|(_, it)| {
        it.certificate.is_known_and(Option::is_some) && it.key.is_known_and(Option::is_some)
    });
    let keys = complete.clone().map(|(node, it)| (node, &it.key));
    let certificates = complete.map(|(node, it)| (node, &it.certificate));
    copies::holder(Kept::Key(KEY), keys)
        .and_then(|_| copies::holder(Kept::Key(CERTIFICATE), certificates))
        .unwrap_or_else(|conflict| {
            plan.problem(conflict);
            None
        })
}

/// Removes the key from a node that leaves.
pub fn forget(config: &Config, node: &Node, plan: &mut Plan) {
    if config.tls {
        let certificate = plan.absent("forget-certificate", node, CERTIFICATE);
        plan.absent("forget-key", node, KEY).after([&certificate]);
    }
}

/// Switches TLS on or off, and returns the last step. Bricks and clients read this setting only when they start.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State,
    keys: &Keys,
    mut last: Planned,
    plan: &mut Plan,
) -> Planned {
    let (config, layout, driver) = (&cluster.config, state.layout, state.driver().node);
    let (name, info) = (layout.volume.as_str(), volume::ask(layout).on(driver));
    let changes = changes(config, state);
    if !config.tls && !changes {
        return last;
    }

    let word = if config.tls { "on" } else { "off" };
    let (mut ended, is_switched) = (Vec::new(), changes || state.driver().volume().is_none());
    if changes {
        let expect = "the volume is stopped";
        last = volumes::change(state, "tls-stop", &["stop", name], expect, plan)
            .title(format!("stop the volume {name}, to switch TLS {word}"))
            .disrupts(Disruption::Outage)
            .after(keys.values().chain([&last]));
        // No client may miss this, because the next plan could not tell.
        for client in &state.clients {
            last = last.known(&client.mounts);
        }
        if let Some(shared) = shared::attached(cluster) {
            ended.extend(state.clients.iter().map(|client| {
                plan.command(
                    &layout.id("tls-unmount"),
                    client.node,
                    [
                        "umount",
                        "--force",
                        "--lazy",
                        "--no-canonicalize",
                        layout.target(shared),
                    ],
                )
                .ignore_exit_status()
                .until(
                    [info.clone(), probe::mounts().on(client.node)],
                    "the old client has ended",
                    30,
                )
                .title(format!("end the mount of {}", layout.target(shared)))
                .after([&last])
            }));
        }
    }
    let switches = ["client.ssl", word, "server.ssl", word];
    let words = [&["set", name][..], &FILES, &switches].concat();
    volumes::change(state, "tls", &words, &format!("TLS is {word}"), plan)
        .title(format!("switch TLS {word}"))
        .after(
            ended
                .iter()
                .chain(keys.values().filter(|_| is_switched))
                .chain([&last]),
        )
}

/// Evaluates `tls-key`.
pub fn has_certificate(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<FileFact>>(0)? {
        Some(file) if file.size_bytes > 0 => met(),
        _ => unmet(format!("there is no {CERTIFICATE}")),
    }
}

/// Evaluates `tls`.
pub fn is_set(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let config = &cluster.config;
    difference(config, &volume::existing(cluster, case)?).map_or(met(), unmet)
}

/// Evaluates `tls-stop`.
pub fn is_stopped(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match volume::existing(cluster, case)?.is_started() {
        true => is_set(cluster, case),
        false => met(),
    }
}

/// Evaluates `tls-unmount`.
pub fn is_unmounted(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let path = Layout::of_case(cluster, case)?.target(shared::directory(cluster)?);
    match case
        .fact(probe::mounts())?
        .at(path)
        .is_some_and(|it| it.live)
    {
        true => is_set(cluster, case),
        false => met(),
    }
}
