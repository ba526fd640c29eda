//! Checks the processes of the bricks, healing and split-brain.

use crate::config::layout::{Brick, Layout, Purpose};
use crate::config::{Config, offers, options};
use crate::facts::identity::Identity;
use crate::facts::volume::Listed;
use crate::facts::{pool, status};
use arcus_sdk::{Finding, prelude::*};

pub struct Copies {
    bricks: Observed<Output>,
    heal: Observed<Output>,
    split: Observed<Output>,
}

impl Copies {
    /// The bricks that glusterd does not list as online.
    pub fn down<'a>(&self, identity: &Identity, layout: &'a Layout) -> Vec<&'a Brick> {
        let online = self
            .bricks
            .known()
            .and_then(status::online)
            .unwrap_or_default();
        let all = layout.bricks.iter();
        all.filter(|it| !status::runs(identity, it, &online))
            .collect()
    }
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
        .evaluate(&bricks, |output| match status::online(output) {
            None => no_status(speaker, output),
            Some(online) => match status::offline(identity, layout, &online).as_slice() {
                [] => match wrong_port(cluster, name, output) {
                    Some(finding) => finding.pending_for(starts),
                    None => passed(format!("{} of {}", online.len(), layout.bricks.len())),
                },
                offline => {
                    failed(format!("not online: {}", offline.join(", "))).pending_for(starts)
                }
            },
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
            )
            .help(format!(
                "bring all bricks online, with free space; `gluster volume heal {name}` on {} then starts healing at once",
                speaker.name
            )),
        });
    checks
        .of_cluster(layout.id("split-brain"))
        .evaluate(&split, |output| match status::entries(output) {
            None => unknown(format!("{}: {}", speaker.name, first_line(output))),
            Some((0, silent)) if silent.is_empty() => passed("0 files"),
            Some((0, silent)) => unknown(format!("no answer from {}", silent.join(", "))),
            Some(_) => split_brain(layout, output),
        });
}

/// For `arcus status`: adds `split-brain` if there is one. A long list of files to heal takes too long; `verify` waits for it.
pub fn check_quickly(
    cluster: &Cluster<Config>,
    layouts: &[&Layout],
    speaker: &Node,
    checks: &mut Checks,
) {
    let asked = layouts
        .iter()
        .map(|it| probe::query("split-brain", [it.volume.as_str()]));
    for (layout, answer) in layouts
        .iter()
        .zip(cluster.ask_node(speaker, Vec::from_iter(asked)))
    {
        let has_files = |it: &&Output| status::entries(it).is_some_and(|it| it.0 > 0);
        if let Some(output) = answer.known().filter(has_files) {
            (checks.of_cluster(layout.id("split-brain"))).is(split_brain(layout, output));
        }
    }
}

/// `list` has the files of each brick, by their path or as `<gfid:ID>`.
fn split_brain(layout: &Layout, list: &Output) -> Finding {
    let (text, mut brick, mut files) = (list.text(), "", Vec::new());
    for line in text.lines() {
        brick = line.strip_prefix("Brick ").unwrap_or(brick);
        if line.starts_with(['/', '<']) && files.iter().take(99).all(|(_, it)| *it != line) {
            files.push((brick, line));
        }
    }
    let (name, Some((brick, first))) = (&layout.volume, files.first()) else {
        return failed("the copies of some files contradict each other");
    };
    let more = if files.len() > 1 { " and others" } else { "" };
    let file = first
        .strip_prefix('<')
        .map_or(*first, |it| it.trim_end_matches('>'));
    let first_step = match layout.purpose {
        Purpose::Disks => {
            "stop the pod of the disk, and keep the same node's copy of all its shards"
        }
        Purpose::Shared => "compare its copies in the bricks, and choose one",
    };
    failed(format!("{first}{more} in the volume {name} cannot be read: the copies contradict each other")).help(format!(
        "{first_step}; for example, `gluster volume heal {name} split-brain source-brick {brick} '{}'` keeps that of this brick",
        file.replace('\'', "'\\''")
    ))
}

/// Another command can hold the pool's lock for a moment.
fn no_status(speaker: &Node, output: &Output) -> Finding {
    let reason = first_line(output);
    let finding = pending(15, format!("{}: {reason}", speaker.name));
    match reason.contains("Another transaction") {
        true => finding.help("wait until the other command of gluster has ended; if none runs, run `systemctl restart glusterd` on one storage node after the other"),
        false => finding,
    }
}

/// A brick that runs, but that clients cannot find, or that no fence would close.
fn wrong_port(cluster: &Cluster<Config>, volume: &str, status: &Output) -> Option<Finding> {
    let (first, last) = offers::PORTS;
    let finding = |(Listed { host, path, .. }, port)| {
        match port {
        None => Some(
            failed(format!("{host}:{path} runs without a port"))
                .help("run `arcus apply`, which restarts the brick"),
        ),
        Some(port) if crate::config::layout::has_fences(cluster) && !(first..=last).contains(&port) => Some(
            failed(format!(
                "{host}:{path} has port {port}, and a fence closes only {first} to {last}"
            ))
            .help(format!(
                "correct `base-port` and `max-port` in /etc/glusterfs/glusterd.vol on {host}, and restart glusterd there; when no file needs healing, stop the brick with `gluster volume reset-brick {volume} {host}:{path} start`, then run `arcus apply`"
            )),
        ),
        Some(_) => None,
    }
    };
    status::ports(status).into_iter().find_map(finding)
}

fn first_line(output: &Output) -> String {
    let reason = crate::facts::xml::read(output, |root| {
        Some(crate::facts::xml::text(root, "opErrstr")?.to_owned())
    });
    reason
        .filter(|it| !it.is_empty())
        .unwrap_or_else(|| pool::error_line(output))
}
