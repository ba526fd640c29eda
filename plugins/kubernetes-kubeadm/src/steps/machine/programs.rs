//! Installs kubeadm, the kubelet and kubectl, as packages or from files of the operator, and the packages that they need.

use crate::config::names::{CONTAINERD_IO, KUBELET_UNIT, PROGRAMS};
use crate::config::paths::{self, KUBELET_FILE};
use crate::config::version::Version;
use crate::config::{Config, containerd_config};
use crate::facts::state::State;
use crate::facts::system::SystemFacts;
use crate::steps::machine::repository::Sources;
use crate::steps::machine::timeouts;
use crate::steps::shared;
use arcus_sdk::Unit;
use arcus_sdk::prelude::*;

const KUBELET_PROGRAM: &str = "/usr/local/bin/kubelet";

/// Which version of its programs a node gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Programs {
    /// That of the cluster file.
    Wanted,
    /// The one that it has: nobody knows whether the cluster can have another.
    Present,
    /// An upgrade installs them.
    Upgraded,
}

/// Returns the step that adds the repository of Kubernetes, if it is needed, and the steps that install something.
pub fn plan(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    node: &Node,
    programs: Programs,
    folder: &Planned,
    plan: &mut Plan,
) -> (Option<Planned>, Vec<Planned>) {
    let (facts, report) = (&state.machine(node).system, state.report(node));
    let (config, present) = (&cluster.config, programs == Programs::Present);
    let sources = Sources {
        cluster,
        node,
        os: &facts.os,
        folder,
    };
    let mut installed = dependencies(version, node, facts, &sources, plan);
    let downloads = cluster.preparation.bundle.is_none() && !config.image_bundle;
    if downloads && report.no_authorities.evidence().is_some() && !facts.has_joined() {
        installed.push(plan.package("authorities", node, "ca-certificates"));
    }
    let has_version = facts
        .kubelet_version()
        .is_some_and(|own| present || own == version);
    let source = (!config.artifacts && !has_version && cluster.preparation.bundle.is_none())
        .then(|| sources.kubernetes(version, &installed, plan));
    if source.is_none() && cluster.preparation.bundle.is_none() {
        sources.renew_key(version, report, plan);
    }
    installed.extend(
        PROGRAMS
            .into_iter()
            .filter(|_| programs != Programs::Upgraded)
            // A file has only the wanted version.
            .filter(|name| !(present && config.artifacts && *name == "kubelet"))
            .map(|name| {
                program(config, node, name, (!present).then_some(version), plan).after(&source)
            }),
    );
    if !config.artifacts && facts.family() != Some(Family::RedHat) {
        hold(node, plan).known(&facts.os).after(&installed);
    }
    (source, installed)
}

fn hold(node: &Node, plan: &mut Plan) -> Planned {
    let mark = |how| [&["apt-mark", how][..], &PROGRAMS].concat();
    let held = [probe::query("held", []).on(node)];
    plan.command("hold", node, mark("hold"))
        .until(held, "no system update changes them", 10)
        .undo(shared::command(&mark("unhold")))
        .title("hold the packages of Kubernetes")
}

/// Installs kubeadm, the kubelet or kubectl. Without a version, an installed one stays.
pub fn program(
    config: &Config,
    node: &Node,
    name: &str,
    version: Option<Version>,
    plan: &mut Plan,
) -> Planned {
    if config.artifacts {
        return artifact(node, name, plan);
    }
    let step = plan.package(name, node, name);
    match version {
        Some(version) => step.version(config.packages(version)),
        None => step,
    }
}

fn artifact(node: &Node, name: &str, plan: &mut Plan) -> Planned {
    let program = file(format!("/usr/local/bin/{name}"))
        .artifact(name)
        .mode(0o755);
    plan.file(name, node, program)
        .timeout_s(600)
        .title(format!("copy {name} to the node"))
}

fn dependencies(
    version: Version,
    node: &Node,
    facts: &SystemFacts,
    sources: &Sources<'_>,
    plan: &mut Plan,
) -> Vec<Planned> {
    let is_debian = facts.family() != Some(Family::RedHat);
    let has_dockers = facts.docker_package.is_known_and(Option::is_some);
    let is_in_system = facts.containerd_package.is_known_and(Option::is_some)
        || facts.os.is_known_and(containerd_config::is_in_system);
    let (mut names, mut installed) = (Vec::new(), Vec::new());
    if !facts.has_own_containerd() {
        if has_dockers {
            names.push(("containerd", CONTAINERD_IO));
        } else if is_debian || is_in_system {
            names.push(("containerd", "containerd"));
        } else {
            let source = sources.docker(plan);
            installed.push(
                plan.package("containerd", node, CONTAINERD_IO)
                    .after(&source),
            );
        }
    }
    if is_debian {
        // Gateways check the API with it. Red Hat always has one of two packages with this program.
        names.push(("curl", "curl"));
    }
    // The kubelet's package only recommends it, but `hostPort` and a reset need it.
    installed.push(facts.iptables.plan(node, plan));
    // The packages of 1.31.14 do not bring it: https://github.com/kubernetes/kubernetes/issues/135306.
    if version.needs_crictl_and_conntrack() {
        let conntrack = if is_debian {
            "conntrack"
        } else {
            "conntrack-tools"
        };
        names.push(("conntrack", conntrack));
    }
    let names = names.into_iter();
    installed.extend(names.map(|(verb, name)| plan.package(verb, node, name).known(&facts.os)));
    installed
}

/// Commands search `/usr/bin` first, and the packages also change the kubelet's unit.
pub fn has_packages(node: &Node) -> Problem {
    let message = format!(
        "{} has packages of Kubernetes, whose programs would run instead of your files",
        node.name
    );
    problem("kubernetes.has-packages", message).on(node).help(
        "delete `artifacts: true`; or, if the node runs no pods yet, remove the packages kubeadm, kubelet and kubectl",
    )
}

/// Evaluates `hold`.
pub fn are_held(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Output>(0)?.text().matches("hold").count() == PROGRAMS.len() {
        true => met(),
        false => unmet("a system update would change them"),
    }
}

/// What packages of the programs would bring besides.
pub fn beside_artifacts(
    config: &Config,
    version: Version,
    node: &Node,
    plan: &mut Plan,
) -> Vec<Planned> {
    let mode = if config.is_hardened() { 0o600 } else { 0o644 };
    let unit = kubelet_unit().file(KUBELET_UNIT).mode(mode);
    let mut copied = vec![plan.file("kubelet-unit", node, unit)];
    if version.needs_crictl_and_conntrack() {
        copied.push(artifact(node, "crictl", plan));
    }
    copied
}

/// The same variables and files as in the unit of upstream's packages, because kubeadm writes them.
fn kubelet_unit() -> Unit {
    let files = format!(
        "--config={} --kubeconfig={} --bootstrap-kubeconfig={}",
        paths::KUBELET_CONFIG,
        paths::KUBELET,
        paths::BOOTSTRAP
    );
    let command = format!("{KUBELET_PROGRAM} {files} $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS");
    Unit::new("Kubernetes on this node")
        .after_network()
        .set("StartLimitIntervalSec", 0)
        .section("Service")
        .set("EnvironmentFile", "-/var/lib/kubelet/kubeadm-flags.env")
        .set("EnvironmentFile", "-/etc/default/kubelet")
        .set("ExecStart", command)
        .restart_after(10)
        .at_boot()
}

/// Files that the kubelet reads when it starts.
pub fn kubelet_files(cluster: &Cluster<Config>) -> Vec<&'static str> {
    let mut files = match cluster.config.artifacts {
        true => vec![KUBELET_FILE, KUBELET_PROGRAM],
        false => vec![],
    };
    files.extend(cluster.fast_failover.then_some(timeouts::DROP_IN));
    files
}
