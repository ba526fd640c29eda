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
        version: Observed<Option<String>> = probe::package("chrony"),
        daemons: Vec<Observed<Option<ServiceFact>>> = DAEMONS.map(probe::service).to_vec(),
    }
}

impl Facts {
    /// From 4.7, chrony waits five minutes after its start before it serves its own clock. Earlier ones refuse the option.
    fn waits(&self) -> bool {
        let version = self.version.known().and_then(Option::as_deref);
        let numbers = (version.unwrap_or_default().split(['.', '-', '~', '+']))
            .map_while(|it| it.parse::<u32>().ok());
        numbers.ge([4, 7])
    }
}

pub fn opening(cluster: &Cluster<Config>) -> Option<Opening> {
    let servers = cluster.lock_nodes();
    (cluster.preparation.time_sync)
        .then(|| firewall::internal(&servers, Protocol::Udp, PORT..=PORT))
}

pub fn is_opening(opening: &Opening) -> bool {
    (opening.protocol, opening.ports) == (Protocol::Udp, (PORT, PORT))
}

/// Only the chrony of Arcus gets `time-servers`.
pub fn unused_servers(cluster: &Cluster<Config>) -> Option<Problem> {
    let is_unused = !cluster.config.time_servers.is_empty() && !cluster.preparation.time_sync;
    let found = problem(
        "machines.time-servers",
        "`time-servers` has no effect without `time-sync`",
    );
    is_unused.then(|| {
        found
            .at("/time-servers")
            .help("add `time-sync: true`, or remove this line")
    })
}

/// How a system has set up chrony.
#[derive(Clone, Copy)]
enum Setup {
    Debian,
    /// From 25.04, its time servers use NTS.
    Ubuntu,
    RedHat,
}

impl Setup {
    const ALL: [Setup; 3] = [Setup::Debian, Setup::Ubuntu, Setup::RedHat];

    fn of(os: &Observed<Os>) -> Self {
        match os.known() {
            Some(os) if Family::of(os) == Some(Family::RedHat) => Setup::RedHat,
            Some(os) if os.id == "ubuntu" && os.version.as_str() >= "25.04" => Setup::Ubuntu,
            _ => Setup::Debian,
        }
    }

    fn path(self) -> &'static str {
        match self {
            Setup::RedHat => "/etc/chrony.conf",
            Setup::Debian | Setup::Ubuntu => "/etc/chrony/chrony.conf",
        }
    }

    fn unit(self) -> &'static str {
        match self {
            Setup::RedHat => "chronyd.service",
            Setup::Debian | Setup::Ubuntu => "chrony.service",
        }
    }
}

/// Lines that are added to those of the distribution.
fn settings(
    cluster: &Cluster<Config>,
    node: &Node,
    setup: Setup,
    waits: bool,
) -> arcus_sdk::FileSpec {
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
        let wait = if waits { " waitunsynced 0" } else { "" };
        let _ = writeln!(text, "local stratum 10 orphan{wait}");
        for client in sorted(cluster.nodes.iter().collect()) {
            let _ = writeln!(text, "allow {client}");
        }
    }
    // Otherwise, chrony uses none of these servers while no NTS server answers. chrony 3 does not start with this line.
    if let Setup::Ubuntu = setup {
        text += "authselectmode ignore\n";
    }
    file(setup.path()).block("arcus").content(text)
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
    let setup = Setup::of(os);
    let path = setup.path();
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
    let has_version = facts.version.is_known_and(Option::is_some);
    let written = plan
        .file(
            "configure-chrony",
            node,
            settings(cluster, node, setup, facts.waits()),
        )
        .known(os)
        .later_unless(has_version, "chrony is installed")
        .after([&installed]);
    plan.service("run-chrony", node, setup.unit())
        .newer_than([path])
        .known(os)
        .after([&written]);
}

probes! {
    struct Chrony(cluster: &Cluster<Config>, node: &Node, setup: Setup) {
        written: [Observed<FileMatch>; 2] = [false, true].map(|it| probe::file_is(settings(cluster, node, setup, it))),
        unit: Observed<Option<ServiceFact>> = probe::service_with(setup.unit(), [setup.path()]),
    }
}

probes! {
    pub struct Kept(cluster: &Cluster<Config>, node: &Node) {
        facts: Facts = Facts::ask(),
        /// For each setup, because the system is not known before this round trip.
        chrony: [Chrony; 3] = Setup::ALL.map(|it| Chrony::ask(cluster, node, it)),
        tracking: Observed<Output> = probe::query("tracking", []),
    }
}

impl Kept {
    pub fn check(&self, node: &Node, checks: &mut Checks) {
        let Facts { clock, note, .. } = &self.facts;
        let Chrony { written, unit } = &self.chrony[Setup::of(&self.facts.os) as usize];
        let written = &written[usize::from(self.facts.waits())];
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
