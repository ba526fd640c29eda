//! Goals of the steps. They check the result on the nodes, because `grctl` returns 0 when it fails.

use crate::config::addresses::Addresses;
use crate::config::version::Version;
use crate::config::{Config, Install, member, paths};
use crate::facts::etcd;
use crate::facts::grctl::{self, Status};
use crate::steps::failover::{apiserver, domain, endpoints, names, region};
use crate::steps::first::{bundle, database, tool};
use crate::steps::nodes::{ready, remove_node, repair};
use arcus_sdk::prelude::*;

type ClusterRef<'a> = &'a Cluster<Config>;

/// Which function evaluates which steps.
pub fn goals() -> Goals<Config> {
    Goals::new()
        .on("fetch", digest)
        .on("upload", digest)
        .on("install-grctl", placed)
        .on("version", version)
        .on("bundle-digest", bundle::digest)
        .on("unpack", bundle::unpacked)
        .on("offline", bundle::is_set_up)
        .on("bundle", bundle::is_there)
        .on("database", database::answers)
        .on("protect-passwords", database::passwords_are_protected)
        .on("address", address)
        .on("init", init)
        .on("joined", is_good)
        .on("add", added)
        .on("install", installed)
        .on("member", member)
        .on("disk-test", ready::disk_is_fast_enough)
        .on("ready", ready::is_ready)
        .on("snapshot", ready::is_backed_up)
        .on("dump", ready::is_backed_up)
        .on("copy-dump", ready::is_backed_up)
        .on("keep-snapshot", ready::is_fresh)
        .on("keep-dump", ready::is_fresh)
        .on("settled", settled)
        .on("restart-agent", is_good)
        .on("remove-member", repair::expelled)
        .on("restart-alone", repair::is_alone)
        .on("restart-together", repair::is_healthy)
        .on("move-data", repair::is_aside)
        .on("cordon", remove_node::is_cordoned)
        .on("down", remove_node::is_down)
        .on("others-healthy", remove_node::are_healthy)
        .on("agent-silent", remove_node::is_silent)
        .on("delete", remove_node::is_deleted)
        .on("up", |_, case| {
            grctl::has_status(case, Status::is_in_service)
        })
        .on("region", region::evaluate)
        .on("tool", tool::answers)
        .on("domain", domain::evaluate)
        .on("dns-update", names::updated)
        .on("agent-run", endpoints::restarted)
        .on("proxy-run", endpoints::restarted)
        .on("agent-healthy", endpoints::is_healthy)
        .on("api-update", apiserver::updated)
        .on("api-run", apiserver::runs)
}

/// Evaluates `fetch` and `upload`.
fn digest(cluster: ClusterRef, case: &Case<'_>) -> GoalResult {
    let output = case.query(match case.verb() {
        "fetch" => "fetched-digest",
        _ => "installer-digest",
    })?;
    if output.status != 0 {
        return unmet("there is no such file");
    }
    let text = output.text();
    let found = text.split_whitespace().next().unwrap_or_default();
    match &cluster.config.grctl.sha256 {
        Some(wanted) if wanted == found => met(),
        Some(_) => {
            let message =
                format!("the installer has the digest {found}, which is not grctl.sha256");
            will_fail(
                problem("rainbond.grctl-digest", message)
                    .at("/grctl/sha256")
                    .help("download the installer again, or correct the digest"),
            )
        }
        None => met(),
    }
}

fn placed(cluster: ClusterRef, case: &Case<'_>) -> GoalResult {
    digest(cluster, case)?;
    match case.file(paths::INSTALLER)? {
        Some(fact) if fact.mode & 0o111 != 0 => met(),
        Some(_) => unmet("/opt/arcus/grctl is not executable"),
        None => unmet("there is no /opt/arcus/grctl"),
    }
}

fn version(cluster: ClusterRef, case: &Case<'_>) -> GoalResult {
    let output = case.query("installer-version")?;
    // Self-built tools have no version, but a default in their help.
    let line = Version::of_grctl(&output.text());
    let line = line.or_else(|| {
        case.query("installer-help")
            .ok()
            .and_then(|help| Version::of_help(&help.text()))
    });
    match line {
        Some(line) if line == cluster.config.version.word() => {
            let new = member::joining(cluster, case.node()?);
            // An online installation always installs the newest `grctl` of 5.1.
            let patch = Version::patch(&output.text())
                .filter(|_| cluster.config.install == Install::Offline);
            match member::cannot_add(cluster, &new, patch) {
                Some(problem) => will_fail(problem),
                None => met(),
            }
        }
        Some(line) => will_fail(
            problem(
                "rainbond.version-differs",
                format!(
                    "the installer is for Rainbond {line}, but the file has version {}",
                    cluster.config.version
                ),
            )
            .at("/version")
            .help("use an installer of that version, or correct the version"),
        ),
        None => unmet("the installer prints no version"),
    }
}

fn address(cluster: ClusterRef, case: &Case<'_>) -> GoalResult {
    let Some(Addresses { managers, .. }) = Addresses::of(cluster) else {
        return met();
    };
    match case.get::<Vec<NetworkInterface>>(0)?.with_address(managers) {
        Some(_) => met(),
        None => unmet(format!("{managers} is on another node")),
    }
}

/// Evaluates `init`. The requests: the success file on every manager, the job, the log of failures.
fn init(cluster: ClusterRef, case: &Case<'_>) -> GoalResult {
    let bootstrap = case.node()?;
    let mut silent = Ok(());
    for (node, mark) in case.answers::<Option<FileFact>>(|it| matches!(it.probe, Probe::File(_))) {
        match mark {
            Ok(Some(mark)) if node == bootstrap.name => {
                return match Version::line(&mark.text()) {
                    Some(line) if line != cluster.config.version.word() => will_fail(
                        problem(
                            "rainbond.version-differs",
                            format!("the installed version is Rainbond {line}"),
                        )
                        .on(bootstrap)
                        .at("/version"),
                    ),
                    _ => met(),
                };
            }
            Ok(Some(_)) => {
                let message = format!("{node} was already installed as the first node");
                return will_fail(
                    problem("rainbond.init-node-moved", message)
                        .help(format!("write init-node: {node}")),
                );
            }
            Ok(None) => {}
            Err(why) => silent = Err(why),
        }
    }
    silent?;
    let job = case.job()?;
    match job {
        Some(job) if job.running => unmet(progress("init", job)),
        Some(job) => {
            let tail = job.text();
            // With an external database the installer's logs may contain its password. It is redacted from the job's output.
            let quotable = cluster.config.database.is_none();
            let log = case
                .query("fail-log")
                .ok()
                .filter(|output| output.status == 0 && quotable)
                .map(OutputText::text);
            let why = log
                .as_deref()
                .and_then(grctl::reason)
                .or_else(|| grctl::reason(&tail))
                .or_else(|| grctl::last_line(&tail));
            // Not `failed`: the next plan decides from the remaining files whether `init` may run again.
            let why = why.unwrap_or_else(|| "it printed nothing".into());
            unmet(format!(
                "`grctl init` ended without {}: {why} (logs: /opt/rainbond/rainbond-ansible/log/fail.log, /tmp/install)",
                paths::MARK
            ))
        }
        None => unmet(format!("`grctl init` has not run on {}", bootstrap.name)),
    }
}

fn progress(what: &str, job: &JobFact) -> String {
    match grctl::last_line(&job.text()) {
        Some(line) => format!("{what} is running: {line}"),
        None => format!("{what} is running"),
    }
}

fn added(_: ClusterRef, case: &Case<'_>) -> GoalResult {
    grctl::listed(case).map(drop)
}

/// Where the reason of a failure is.
const LOGS: &str = "read the logs on the first node in /opt/rainbond/rainbond-ansible/log and /tmp/install, fix the cause, and run `arcus apply` again";

fn installed(_: ClusterRef, case: &Case<'_>) -> GoalResult {
    let listed = match grctl::listed(case) {
        Ok(listed) => listed,
        // The list may be missing because of this failure: a second manager that does not run leaves etcd without a majority.
        Err(silence) => {
            let ended = case
                .job()?
                .as_ref()
                .filter(|job| !job.running)
                .map(JobText::text);
            let Some(tail) = ended.filter(|tail| !tail.contains("successful")) else {
                return Err(silence);
            };
            let Some(why) = grctl::reason(&tail) else {
                return Err(silence);
            };
            return will_fail(
                problem(
                    "rainbond.install-failed",
                    format!("the installation of {} failed: {why}", case.subject()),
                )
                .help(LOGS),
            );
        }
    };
    let job = case.job()?.as_ref();
    let tail = job.map(JobText::text).unwrap_or_default();
    // 5.1 reports a node as running as soon as its agent runs: during its installation, and even after that failed.
    let lacks_gateway = matches!(case.service("rbd-gateway.service"), Ok(None));
    match (job, listed.status.word.as_str()) {
        (Some(job), _) if job.running => unmet(progress("installation", job)),
        _ if listed.status.is_installed() && !lacks_gateway => met(),
        (_, word) if word == "install_failed" || lacks_gateway => {
            let why = grctl::reason(&tail)
                .or_else(|| lacks_gateway.then(|| "there is no rbd-gateway.service".into()))
                .or_else(|| grctl::last_line(&tail))
                .unwrap_or_else(|| "it printed nothing".into());
            will_fail(
                problem(
                    "rainbond.install-failed",
                    format!("the installation of {} failed: {why}", case.subject()),
                )
                .help(LOGS),
            )
        }
        (_, word) => match grctl::reason(&tail) {
            Some(why) => unmet(format!("{} is {word}: {why}", case.subject())),
            None => unmet(format!("{} is {word}", case.subject())),
        },
    }
}

fn member(_: ClusterRef, case: &Case<'_>) -> GoalResult {
    grctl::has_status(case, |status| status.word == "running")?;
    match case.fact(probe::reach(case.node()?.address.as_str(), 2379))? {
        Reachability::Open => {}
        Reachability::Refused => {
            return unmet(format!(
                "etcd on {} does not listen on port 2379",
                case.subject()
            ));
        }
        Reachability::Silent => {
            return unmet(format!("port 2379 of {} does not answer", case.subject()));
        }
    }
    // `grctl` alone is not enough.
    let node = case.node()?;
    match etcd::members(case.query("etcd-members")?) {
        Ok(members) if members.iter().any(|member| member.is(&node.address)) => {}
        Ok(_) => return unmet(format!("{} is not registered in etcd", case.subject())),
        // A healthy member proves the same: without its peers it would not be healthy.
        Err(_) => {}
    }
    if etcd::is_healthy(case.query("etcd-health")?) {
        met()
    } else {
        unmet(format!("etcd on {} is not healthy", case.subject()))
    }
}

/// Seconds after its start in which an agent may still report an unhealthy node.
const SETTLES_S: u64 = 60;

fn settled(_: ClusterRef, case: &Case<'_>) -> GoalResult {
    let listed = grctl::listed(case)?;
    if listed.status.is_good() {
        return met();
    }
    match case.service("node.service")? {
        Some(agent) if agent.active && agent.since_s < SETTLES_S => {
            unmet(format!("{} is {}", case.subject(), listed.status))
        }
        _ => met(),
    }
}

/// Evaluates `joined` and `restart-agent`.
fn is_good(_: ClusterRef, case: &Case<'_>) -> GoalResult {
    grctl::has_status(case, Status::is_good)
}
