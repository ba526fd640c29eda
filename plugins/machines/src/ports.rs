//! Opens the ports of all plugins in firewalld or ufw. `firewall.sh` turns the rules into those of each program.

use crate::{Config, Folder, table};
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

const PROGRAM: &str = "/var/lib/arcus-machines/firewall";
const RULES: &str = "/var/lib/arcus-machines/rules";

probes! {
    pub struct Facts() {
        running: Observed<Option<&'static str>> = firewall::ask().convert(|it| firewall::running(&it)),
        written: Observed<Option<FileFact>> = probe::file(RULES),
    }
}

probes! {
    pub struct Opened(cluster: &Cluster<Config>, node: &Node) {
        running: Observed<Option<&'static str>> = firewall::ask().convert(|it| firewall::running(&it)),
        rules: Observed<FileMatch> = probe::file_is(rules(cluster, node)),
        program: Observed<FileMatch> = probe::file_is(program()),
        differences: Observed<Output> = probe::query("firewall", []),
    }
}

fn program() -> FileSpec {
    file(PROGRAM)
        .content(include_str!("firewall.sh"))
        .mode(0o700)
}

/// The ports that plugins need on their machines are open to the other nodes.
fn required(cluster: &Cluster<Config>) -> Vec<Opening> {
    let opening =
        |role: &str, port| firewall::internal(&cluster.role(role), Protocol::Tcp, port..=port);
    let mut all = Vec::new();
    for machine in &cluster.requirements.machines {
        all.extend(
            machine
                .ports
                .iter()
                .map(|port| opening(&machine.role, *port)),
        );
        all.extend(
            machine
                .connections
                .iter()
                .map(|it| opening(&it.to, it.port)),
        );
    }
    all
}

/// A line for each rule: `SOURCE PROTOCOL FIRST-LAST`, or `RANGE pods -`.
fn rules(cluster: &Cluster<Config>, node: &Node) -> FileSpec {
    let (declared, required) = (&cluster.preparation.openings, required(cluster));
    let own = declared
        .iter()
        .chain(&required)
        .filter(|_| cluster.preparation.firewall);
    let own: Vec<&Opening> = own.filter(|it| it.nodes.contains(&node.name)).collect();
    let mut lines = BTreeSet::new();
    for opening in &own {
        let (first, last) = opening.ports;
        let ports = match first == last {
            true => first.to_string(),
            false => format!("{first}-{last}"),
        };
        let traffic = format!("{} {ports}", opening.protocol.word());
        let is_same = |it: &&Opening| (it.protocol, it.ports) == (opening.protocol, opening.ports);
        if own.iter().any(|it| it.public && is_same(it)) {
            lines.insert(format!("any {traffic}\n"));
            continue;
        }
        let others = cluster.nodes.iter().filter(|other| other.name != node.name);
        lines.extend(others.map(|other| format!("{} {traffic}\n", other.address)));
        if declared.contains(opening) && !table::is_storage(cluster, node, opening) {
            let trusted = cluster
                .config
                .trusted
                .iter()
                .filter_map(|it| table::source(it));
            lines.extend(trusted.map(|it| format!("{it} {traffic}\n")));
        }
    }
    let offers = &cluster.offers;
    let pods = offers.kubernetes.as_ref().map(|it| &it.pods);
    let pods = pods.or(offers.network.as_ref().map(|it| &it.pods));
    let runs_pods = cluster.pod_nodes().iter().any(|it| it.name == node.name);
    if let Some(pods) = pods.filter(|_| runs_pods && cluster.preparation.firewall) {
        lines.insert(format!("{pods} pods -\n"));
    }
    file(RULES).content(String::from_iter(lines))
}

pub fn plan(cluster: &Cluster<Config>, facts: &Facts, folder: &mut Folder<'_>, plan: &mut Plan) {
    let (node, running) = (folder.node, &facts.running);
    // After the setting is switched off, the rules are removed.
    let is_wanted = cluster.preparation.firewall || facts.written.is_known_and(Option::is_some);
    if !is_wanted || *running == Known(None) {
        return;
    }
    let folder = folder.created(plan);
    let files = [("rules", rules(cluster, node)), ("firewall", program())];
    let files = files.map(|(verb, content)| plan.file(verb, node, content).after([&folder]));
    let requests = [
        probe::file_is(rules(cluster, node)).on(node),
        probe::file_is(program()).on(node),
        probe::query("firewall", []).on(node),
    ];
    let name = running.known().copied().flatten().unwrap_or("the firewall");
    plan.job("open", node, [PROGRAM, "open"])
        .until(requests, "the firewall has the rules of the cluster", 30)
        .title(match cluster.preparation.firewall {
            true => format!("open the ports of the cluster in {name}"),
            false => format!("remove the rules of Arcus from {name}"),
        })
        .known(running)
        .after(&files);
}

/// `Err`: how the firewall differs from the cluster file.
fn difference(files_match: bool, check: Option<&Output>) -> Result<(), String> {
    let check = check.filter(|_| files_match);
    let check = check.ok_or("it has no rules for this cluster file")?;
    if !check.is_ok() {
        return Err(format!(
            "its rules cannot be read: {}",
            check.error_text().trim()
        ));
    }
    let text = check.text();
    match (text.lines().count(), text.lines().next()) {
        (count, Some(first)) => Err(format!("rules that differ: {count}, such as {first}")),
        (_, None) => Ok(()),
    }
}

/// Evaluates `open`.
pub fn are_open(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    Ok(difference(
        case.files_match()?,
        case.query("firewall").ok(),
    )?)
}

impl Opened {
    pub fn check(&self, node: &Node, checks: &mut Checks) {
        let check = checks.on(node, "firewall");
        check.evaluate(&self.running, |running| {
            let Some(name) = running else {
                return passed("neither firewalld nor ufw runs");
            };
            let (Known(rules), Known(program)) = (&self.rules, &self.program) else {
                return unknown("the files of its rules cannot be read");
            };
            let files_match = [rules, program] == [&FileMatch::Same; 2];
            match difference(files_match, self.differences.known()) {
                Ok(()) => passed(format!("open in {name}, also after a reload")),
                Err(why) => failed(format!("{name}: {why}")),
            }
        });
    }
}
