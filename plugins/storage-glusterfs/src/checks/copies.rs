//! Checks the processes of the bricks, healing and split-brain.

use crate::config::layout::Layout;
use crate::config::{Config, offers, options};
use crate::facts::identity::Identity;
use crate::facts::volume::Listed;
use crate::facts::{pool, status};
use arcus_sdk::prelude::*;

pub struct Copies {
    bricks: Observed<Output>,
    heal: Observed<Output>,
    split: Observed<Output>,
}

probes! {
    struct Lists(volume: &str) {
        bricks: Observed<Output> = probe::query("bricks", [volume]),
        heal: Observed<Output> = probe::query("heal", [volume]),
    }
}

/// These probes lock a volume, or take several seconds. They run on one node only.
pub fn ask(cluster: &Cluster<Config>, layouts: &[&Layout], speaker: &Node) -> Vec<Copies> {
    let names = || layouts.iter().map(|it| it.volume.as_str());
    let first = cluster.ask_node(speaker, Vec::from_iter(names().map(Lists::ask)));
    // Not at the same time as `heal`: before GlusterFS 7.1, both lock the directories, and this list lacks locked ones.
    let second = Vec::from_iter(names().map(|it| probe::query("split-brain", [it])));
    let both = first.into_iter().zip(cluster.ask_node(speaker, second));
    both.map(|(Lists { bricks, heal }, split)| Copies {
        bricks,
        heal,
        split,
    })
    .collect()
}

pub fn verify(
    cluster: &Cluster<Config>,
    identity: &Identity,
    layout: &Layout,
    speaker: &Node,
    Copies {
        bricks,
        heal,
        split,
    }: Copies,
    starts: Option<u32>,
    checks: &mut Checks,
) {
    let name = &layout.volume;
    checks
        .of_cluster(layout.id("bricks"))
        .evaluate(&bricks, |output| {
            match status::online(output) {
                // Another command can hold the pool's lock for a moment.
                None => pending(15, format!("{}: {}", speaker.name, first_line(output))),
                Some(online) => match status::offline(identity, layout, &online).as_slice() {
                    [] => match wrong_port(cluster, output) {
                        Some(why) => failed(why).pending_for(starts),
                        None => passed(format!("{} of {}", online.len(), layout.bricks.len())),
                    },
                    offline => failed(format!(
                        "not online: {}; if the nodes run, use `arcus apply`",
                        offline.join(", ")
                    ))
                    .pending_for(starts),
                },
            }
        });
    checks
        .of_cluster(layout.id("heal"))
        .evaluate(&heal, |output| match status::entries(output) {
            None => unknown(format!("{}: {}", speaker.name, first_line(output))),
            Some((_, silent)) if !silent.is_empty() => {
                failed(format!("no answer from {}", silent.join(", "))).pending_for(starts)
            }
            Some((0, _)) => passed("0 files"),
            Some((count, _)) => pending(
                options::after_restore(&cluster.config),
                status::files(count),
            ),
        });
    checks
        .of_cluster(layout.id("split-brain"))
        .evaluate(&split, |output| match status::entries(output) {
            None => unknown(format!("{}: {}", speaker.name, first_line(output))),
            Some((0, silent)) if silent.is_empty() => passed("0 files"),
            Some((0, silent)) => unknown(format!("no answer from {}", silent.join(", "))),
            Some((count, _)) => failed(format!(
                "{}: see `gluster volume heal {name} info split-brain`",
                status::files(count)
            )),
        });
}

/// A brick that runs, but that clients cannot find, or that no fence would close.
fn wrong_port(cluster: &Cluster<Config>, status: &Output) -> Option<String> {
    let (first, last) = offers::PORTS;
    status::ports(status).into_iter().find_map(|(Listed { host, path, .. }, port)| match port {
        None => Some(format!(
            "{host}:{path} runs without a port; run `arcus apply`, which restarts it"
        )),
        Some(port) if cluster.fast_failover && !(first..=last).contains(&port) => Some(format!(
            "{host}:{path} has port {port}, and a fence closes only {first} to {last}; correct `base-port` and `max-port` in /etc/glusterfs/glusterd.vol"
        )),
        Some(_) => None,
    })
}

fn first_line(output: &Output) -> String {
    let text = output.text();
    let reason = text
        .split_once("<opErrstr>")
        .and_then(|(_, rest)| rest.split_once("</opErrstr>"));
    reason.map_or_else(|| pool::error_line(output), |(reason, _)| reason.to_owned())
}
