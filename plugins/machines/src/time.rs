//! Sets up chrony on machines whose clock nothing synchronises. The nodes that store the lock serve the time to the
//! others, and agree on one of their clocks while no time server answers.

use crate::{Config, Folder};
use arcus_sdk::prelude::*;
use std::fmt::Write as _;

/// Exists once Arcus keeps the time of the machine.
const NOTE: &str = "/var/lib/arcus-machines/time";
/// Programs that keep the time.
const DAEMONS: [&str; 6] = [
    "chrony.service",
    "chronyd.service",
    "ntp.service",
    "ntpd.service",
    "ntpsec.service",
    "systemd-timesyncd.service",
];
const PORT: u16 = 123;
/// Time in seconds in which a started chrony chooses its source.
const START_S: u32 = 120;

probes! {
    pub struct Facts() {
        os: Observed<Os> = probe::os(),
        clock: Observed<Clock> = probe::clock(),
        note: Observed<Option<FileFact>> = probe::file(NOTE),
        daemons: Vec<Observed<Option<ServiceFact>>> = DAEMONS.map(probe::service).to_vec(),
    }
}

pub fn opening(cluster: &Cluster<Config>) -> Option<Opening> {
    let servers = cluster.lock_nodes();
    (cluster.preparation.time_sync)
        .then(|| firewall::internal(&servers, Protocol::Udp, PORT..=PORT))
}

/// chrony's configuration file and unit in a family of systems.
struct Names {
    path: &'static str,
    unit: &'static str,
}
const DEBIAN: Names = Names {
    path: "/etc/chrony/chrony.conf",
    unit: "chrony.service",
};
const RED_HAT: Names = Names {
    path: "/etc/chrony.conf",
    unit: "chronyd.service",
};

fn by_family<T>(os: &Observed<Os>, debian: T, red_hat: T) -> T {
    match os.known().and_then(Family::of) {
        Some(Family::RedHat) => red_hat,
        Some(Family::Debian) | None => debian,
    }
}

/// Lines that are added to those of the distribution.
fn settings(cluster: &Cluster<Config>, node: &Node, path: &str) -> arcus_sdk::FileSpec {
    let sorted = |nodes: Vec<&Node>| {
        let others = nodes.into_iter().filter(|it| it.name != node.name);
        std::collections::BTreeSet::from_iter(others.map(|it| it.address.clone()))
    };
    let mut text = String::new();
    for server in &cluster.config.time_servers {
        let _ = writeln!(text, "server {server} iburst prefer");
    }
    for server in sorted(cluster.lock_nodes()) {
        let _ = writeln!(text, "server {server} iburst");
    }
    if cluster.lock_nodes.contains(&node.name) {
        text += "local stratum 10 orphan\n";
        for client in sorted(cluster.nodes.iter().collect()) {
            let _ = writeln!(text, "allow {client}");
        }
    }
    file(path).block("arcus").content(text)
}

pub fn plan(
    cluster: &Cluster<Config>,
    facts: &Facts,
    folder: &mut Folder<'_>,
    sources: &[Planned],
    plan: &mut Plan,
) {
    let (node, is_ours) = (folder.node, facts.note.is_known_and(Option::is_some));
    let Facts { os, clock, .. } = facts;
    let Names { path, unit } = by_family(os, DEBIAN, RED_HAT);
    if !cluster.preparation.time_sync {
        if is_ours {
            let message = format!(
                "chrony on {} keeps the settings of Arcus, so that its clock does not drift",
                node.name
            );
            let help =
                format!("to end this, remove the block `arcus` from {path}, and delete {NOTE}");
            plan.warn(problem("machines.time-stays", message).on(node).help(help));
        }
        return;
    }
    if !is_ours && clock.is_known_and(|clock| clock.synchronised) {
        return;
    }
    let folder = folder.created(plan);
    let mut noted = plan
        .file(
            "keep-time",
            node,
            file(NOTE).content("Arcus keeps the time of this machine.\n"),
        )
        .of(format!("time@{}", node.name))
        .title("note that Arcus keeps the time")
        .known(clock)
        .after([&folder]);
    let runs = |found: &Observed<Option<ServiceFact>>| {
        found.is_known_and(|it| it.as_ref().is_some_and(|it| it.active))
    };
    if let Some((other, _)) = DAEMONS
        .iter()
        .zip(&facts.daemons)
        .find(|(_, found)| !is_ours && runs(found))
    {
        let title =
            format!("keep the time with chrony, because {other} does not synchronise the clock");
        noted = noted.title(title).disrupts(Disruption::Adopt);
    }
    let installed = plan
        .package("install-chrony", node, "chrony")
        .after([&noted])
        .after(sources);
    let written = plan
        .file("configure-chrony", node, settings(cluster, node, path))
        .known(os)
        .after([&installed]);
    plan.service("run-chrony", node, unit)
        .newer_than([path])
        .known(os)
        .after([&written]);
}

probes! {
    struct Chrony(cluster: &Cluster<Config>, node: &Node, names: Names) {
        written: Observed<FileMatch> = probe::file_is(settings(cluster, node, names.path)),
        unit: Observed<Option<ServiceFact>> = probe::service_with(names.unit, [names.path]),
    }
}

probes! {
    pub struct Kept(cluster: &Cluster<Config>, node: &Node) {
        facts: Facts = Facts::ask(),
        debian: Chrony = Chrony::ask(cluster, node, DEBIAN),
        red_hat: Chrony = Chrony::ask(cluster, node, RED_HAT),
        tracking: Observed<Output> = probe::query("tracking", []),
    }
}

impl Kept {
    pub fn check(&self, node: &Node, checks: &mut Checks) {
        let Facts { clock, note, .. } = &self.facts;
        let Chrony { written, unit } = by_family(&self.facts.os, &self.debian, &self.red_hat);
        let runs = matches!(unit, Known(Some(it)) if it.active && it.enabled && !it.stale);
        checks.on(node, "time").evaluate(note, |note| match note {
            None if clock.is_known_and(|it| it.synchronised) => {
                passed("another program synchronises the clock")
            }
            None => failed("no program synchronises the clock"),
            Some(_) if *written != Known(FileMatch::Same) => {
                failed("chrony lacks the settings of the cluster file")
            }
            Some(_) if !runs => failed("chrony does not run with its current settings"),
            Some(_) => match self.tracking.known().and_then(source) {
                Some(source) => passed(source),
                None => pending(START_S, "no time server answers chrony"),
            },
        });
    }
}

/// Where chrony gets the time. The second field is its source, and the last one its state.
fn source(tracking: &Output) -> Option<String> {
    let text = tracking.text();
    match text.trim().split(',').collect::<Vec<_>>()[..] {
        [] | [_] | [.., "Not synchronised"] => None,
        ["7F7F0101", ..] => {
            Some("no time server answers, so this node serves its own clock".into())
        }
        [_, source, ..] => Some(format!("chrony follows {source}")),
    }
}
