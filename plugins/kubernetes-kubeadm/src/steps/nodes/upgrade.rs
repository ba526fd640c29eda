//! Upgrades the cluster to the version in the cluster file: control planes first, one node at a time.

use crate::config::names::KUBELET_UNIT;
use crate::config::version::Version;
use crate::config::{Config, layout};
use crate::facts::api_objects;
use crate::facts::installed::{self, Installed};
use crate::facts::state::State;
use crate::steps::machine::{images, programs};
use crate::steps::nodes::cordon;
use crate::steps::nodes::upgrade_scope::{self, Upgrade};
use crate::steps::shared::{Prepared, kubeadm_config, membership, snapshot};
use arcus_kubernetes::api::Listed;
use arcus_kubernetes::local_volumes::LocalVolumes;
use arcus_kubernetes::{admin, job};
use arcus_sdk::prelude::*;

/// The group of all steps here: the next node starts when the one before is Ready.
const GROUP: &str = "upgrade";
/// Time limit of `kubeadm upgrade` in seconds. It downloads the container images.
const UPGRADE_S: u32 = 1800;
/// Time in seconds until the new kubelet is Ready.
pub const READY_S: u32 = 300;
/// Time in seconds in which a new kubelet restarts the API and etcd of a control plane. Before that, both still answer.
const SETTLE_S: u64 = 30;

/// Adds the steps, and returns those that end the upgrade of a node.
pub fn plan(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    upgrade: &Upgrade<'_>,
    prepared: &Prepared,
    plan: &mut Plan,
) -> Vec<Planned> {
    let mut last = Vec::new();
    let mut before = vec![plan.join("before-upgrade", state.leader, prepared.values().flatten())];
    if let (Some(first), Known(old)) = (upgrade.first, &state.installed) {
        let waits = |it: &&&Node| it.name != first.name && layout::is_control_plane(it);
        for node in upgrade.nodes.iter().filter(waits) {
            images::download(cluster, state, node, old.version, version, &before, plan);
        }
    }
    if upgrade.first.is_some() {
        before.push(snapshot::save(state, snapshot::FRESH, &before, plan));
    }
    let local = LocalVolumes::read(cluster, state.admin());
    if let Some(first) = upgrade.first {
        before.extend(local.wait_for_others(first, plan));
    }
    for node in &upgrade.nodes {
        let stays_closed = state.stays_closed(node);
        let mut done = before.clone();
        let is_first = upgrade.first.is_some_and(|first| first.name == node.name);
        if is_first || upgrade_scope::needs_programs(version, state, node) {
            if !stays_closed {
                done.push(admin::close(node, "upgrade", &done, plan).rolling(GROUP));
            }
            let upgraded = settings(cluster, version, state, node, is_first, &done, plan);
            done = vec![kubelet(
                cluster, version, state, &local, node, upgraded, plan,
            )];
        }
        if !stays_closed {
            let opened = cordon::open(state, &local, node, &done, plan);
            done.extend(opened.into_iter().map(|it| it.rolling(GROUP)));
        }
        last.extend(done);
    }
    last
}

/// Upgrades kubeadm on one node, and runs it. Returns the last step.
fn settings(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    node: &Node,
    is_first: bool,
    before: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let config = &cluster.config;
    let installed = programs::program(config, node, "kubeadm", Some(version), plan)
        .rolling(GROUP)
        .after(before);
    let version_text = format!("v{version}");
    let mut argv = match is_first {
        true => vec!["kubeadm", "upgrade", "apply", "--yes", &version_text],
        false => vec!["kubeadm", "upgrade", "node"],
    };
    if kubeadm_config::ignores_all(config) {
        argv.extend(["--ignore-preflight-errors", "all"]);
    } else if kubeadm_config::ignores_system(config) {
        argv.extend(["--ignore-preflight-errors", "SystemVerification"]);
    }
    // Each version has its own job, because a worker shows only by its job that this is done.
    let subject = format!("{}@{version}", node.name);
    let mut requests = vec![probe::job(format!("upgrade:{subject}")).on(node)];
    if layout::is_control_plane(node) {
        requests.push(probe::query("version", [layout::own_api(node).as_str()]).on(node));
        requests.push(Installed::ask().on(node));
    } else {
        requests.push(api_objects::node(node).on(state.leader));
    }
    let ready = others_are_healthy(cluster, "others-before-upgrade", node, &[installed], plan);
    plan.job("upgrade", node, argv)
        .until(
            requests,
            format!("{} has the settings of {version}", node.name),
            180,
        )
        .of(subject)
        .title(format!("upgrade {} to Kubernetes {version}", node.name))
        .timeout_s(UPGRADE_S)
        .rolling(GROUP)
        .after(&ready)
}

/// Drains the node, and upgrades its kubelet. Returns the last step.
fn kubelet(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    local: &LocalVolumes<'_>,
    node: &Node,
    upgraded: Planned,
    plan: &mut Plan,
) -> Planned {
    let (config, mut done) = (&cluster.config, vec![upgraded]);
    done.push(cordon::set(state, node, &done, plan).rolling(GROUP));
    let noted = cordon::note_pods(state, local, node, &done, plan);
    done.extend(noted.into_iter().map(|it| it.rolling(GROUP)));
    let drained = local.drains.for_a_while(node, &done, plan);
    let drained = Vec::from_iter(drained.into_iter().map(|it| it.rolling(GROUP)));
    let kubelet = ["kubelet", "kubectl"].map(|name| {
        programs::program(config, node, name, Some(version), plan)
            .rolling(GROUP)
            .after(&drained)
    });
    let requests = restart_probes(state, node);
    let ready = others_are_healthy(cluster, "others-before-restart", node, &kubelet, plan);
    plan.command(
        "restart-kubelet",
        node,
        ["systemctl", "restart", KUBELET_UNIT],
    )
    .until(
        requests,
        format!("{} is Ready with {version}", node.name),
        READY_S,
    )
    .title("restart the kubelet")
    .rolling(GROUP)
    .after(&ready)
}

/// The probes for [`is_restarted`].
pub fn restart_probes(state: &State<'_>, node: &Node) -> Vec<Request> {
    let mut requests = vec![api_objects::node(node).on(state.leader)];
    if layout::is_control_plane(node) {
        requests.push(probe::service(KUBELET_UNIT).on(node));
        requests.extend(membership::member_probes(state.leader, node));
    }
    requests
}

/// The steps after which etcd on `node` may restart: `before`, and a wait for the other members. One of them can have
/// failed since the plan was made, and two missing members of three stop the cluster.
pub fn others_are_healthy(
    cluster: &Cluster<Config>,
    name: &str,
    node: &Node,
    before: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let others = layout::control_planes(cluster).into_iter();
    let requests: Vec<_> = others
        .filter(|other| other.name != node.name)
        .map(|other| probe::query("etcd-health", []).on(other))
        .collect();
    if requests.is_empty() || !layout::is_control_plane(node) {
        return before.to_vec();
    }
    let expect = "etcd is healthy on the other control planes";
    let waited = plan.wait(name, node, requests, expect, READY_S);
    vec![waited.rolling(GROUP).after(before)]
}

/// Evaluates `upgrade`.
pub fn is_upgraded(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (name, version) = case.subject().split_once('@').unwrap_or_default();
    let version = Version::supported(version)?;
    let job = case.job()?.as_ref();
    if let Some(running) = job.filter(|job| job.running) {
        return unmet(job::progress("kubeadm", running));
    }
    let is_done = match cluster.node(name).is_some_and(layout::is_control_plane) {
        true => {
            let api = installed::version_of(case.query("version")?);
            let settings = Installed::of(case);
            api.is_ok_and(|api| api >= version)
                && settings.is_ok_and(|settings| settings.version >= version)
        }
        false => {
            job.is_some_and(|job| job.status == Some(0))
                || case
                    .objects::<Listed>()?
                    .pop()
                    .and_then(|listed| Version::parse(&listed.version))
                    .is_some_and(|own| own >= version)
        }
    };
    match job {
        _ if is_done => met(),
        Some(job) if job.status != Some(0) => unmet(job::failure("kubeadm upgrade", job)),
        _ => unmet(format!("{name} has an older version")),
    }
}

/// Evaluates `restart-kubelet` and `rebooted`. The next node must wait until a control plane serves again.
pub fn is_restarted(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (version, node) = (Version::supported(&cluster.config.version)?, case.node()?);
    let listed = api_objects::node_in(case)?;
    match (&listed.not_ready, Version::parse(&listed.version)) {
        (_, own) if own.is_none_or(|own| own < version) => {
            return unmet(format!("{} runs {}", node.name, listed.version));
        }
        (Some(why), _) => return unmet(format!("{}: {why}", node.name)),
        (None, _) => {}
    }
    if !layout::is_control_plane(node) {
        return met();
    }
    match case.service(KUBELET_UNIT)? {
        Some(kubelet) if kubelet.since_s >= SETTLE_S => membership::serves(case),
        _ => unmet(format!("the API and etcd on {} may restart", node.name)),
    }
}

/// Evaluates `uncordon`.
pub fn is_uncordoned(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let version = Version::supported(&cluster.config.version)?;
    admin::is_uncordoned(case, |own| {
        Version::parse(own).is_none_or(|own| own < version)
    })
}
