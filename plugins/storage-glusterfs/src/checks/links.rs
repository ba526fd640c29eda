//! Counts the copies that a new file would get: the bricks that each mount is connected to.

use crate::config::layout::{Brick, Layout};
use arcus_sdk::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// A client tries again every three seconds, and a fence ends within this time after its node is back.
const CONNECT_S: u32 = 30;

pub fn ask(mount: &str) -> Ask<Output> {
    probe::query("links", [mount])
}

/// Host and path of each brick that the client is not connected to. `None`: the client does not say.
fn missing(answer: &Observed<Output>) -> Option<Vec<(String, String)>> {
    let text = answer.known().filter(|it| it.is_ok())?.text();
    let values = BTreeMap::from_iter(text.lines().filter_map(|it| it.split_once(':')));
    let states = values
        .iter()
        .filter_map(|(file, it)| Some((file.strip_suffix("/private")?, *it)));
    let states = Vec::from_iter(states);
    let option = |client, name| {
        Some(
            values
                .get(&*format!("{client}/options/{name}"))?
                .to_string(),
        )
    };
    let lost = states.iter().filter(|it| it.1 != "connected = 1");
    let lost = lost.map(|it| option(it.0, "remote-host").zip(option(it.0, "remote-subvolume")));
    lost.collect::<Option<_>>().filter(|_| !states.is_empty())
}

/// Adds the check `copies`. `mounts` has the answer of each client. `is_down`: another check reports this brick.
pub fn check<'a>(
    layouts: &[Layout],
    mounts: impl Iterator<Item = (&'a str, &'a Observed<Output>)>,
    is_down: impl Fn(&Brick) -> bool,
    checks: &mut Checks,
) {
    let bricks = || layouts.iter().flat_map(|it| &it.bricks);
    let (mut clients, mut hidden) = (BTreeSet::new(), BTreeMap::<String, BTreeSet<&str>>::new());
    for (client, lost) in mounts.filter_map(|(node, it)| Some((node, missing(it)?))) {
        clients.insert(client);
        for (host, path) in lost {
            let is_there =
                |it: &&Brick| it.path == path && [&it.address, &it.node].contains(&&host);
            let server = match bricks().find(is_there) {
                Some(brick) if is_down(brick) => continue,
                Some(brick) => brick.node.clone(),
                // A volume that was made by hand can have other names for the nodes.
                None if bricks().any(|it| it.path == path && is_down(it)) => continue,
                None => host,
            };
            hidden.entry(server).or_default().insert(client);
        }
    }
    let fault = |(server, own): (&String, &BTreeSet<&str>)| match clients
        .iter()
        .all(|it| it == server || own.contains(it))
        && own.len() > 1
    {
        true => format!("no other node reaches the bricks of {server}"),
        false => {
            let names = Vec::from_iter(own.iter().copied().take(5)).join(", ");
            format!("the bricks of {server} are not reached from {names}")
        }
    };
    if !hidden.is_empty() {
        let faults = Vec::from_iter(hidden.iter().map(fault)).join("; ");
        (checks.of_cluster("copies"))
            .pending(CONNECT_S, format!("new files lack a copy: {faults}"));
    } else if !clients.is_empty() && !bricks().any(is_down) {
        let copies = layouts[0].replica - usize::from(layouts[0].arbiter);
        checks
            .of_cluster("copies")
            .passed(format!("{copies} copies"));
    }
}
