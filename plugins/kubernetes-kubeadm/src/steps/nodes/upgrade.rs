//! Upgrades the cluster to the version in the cluster file: control planes first, one node at a time.

use crate::config::version::Version;
use crate::config::{self, Config, layout, paths};
use crate::facts::installed::Installed;
use crate::facts::state::{Standing, State};
use crate::steps::machine::{self, KUBELET_UNIT};
use crate::steps::nodes::join::Prepared;
use crate::steps::shared::{kubeadm_config, membership, obstacles};
use arcus_kubernetes::api::{self, Listed};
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

/// Reads the query `version`.
pub fn version_of(output: &Output) -> Result<Version, String> {
    let text = api::version(output)?;
    Version::parse(&text).ok_or_else(|| format!("{text} is not a version of Kubernetes"))
}

/// What is to be upgraded.
#[derive(Debug, Default)]
pub struct Upgrade<'a> {
    /// In this order.
    nodes: Vec<&'a Node>,
    /// The control plane that upgrades the settings of the cluster. `None`: they have the new version.
    first: Option<&'a Node>,
}

impl<'a> Upgrade<'a> {
    /// Compares the versions. `Err`: settings that an existing cluster cannot get.
    pub fn of(
        cluster: &'a Cluster<Config>,
        version: Version,
        state: &State<'_>,
    ) -> Result<Self, Vec<Problem>> {
        let Known(installed) = &state.installed else {
            return Ok(Self::default());
        };
        let driver = state
            .machine(state.leader)
            .facts
            .kubelet_setting("cgroupDriver");
        let mut problems = changed(cluster, installed, &driver.unwrap_or_default());
        let (old, new) = (installed.version, version);
        let wrong = |code: &str, message: String, help: String| {
            problem(code, message).at("/version").help(help)
        };
        if new < old {
            problems.push(wrong(
                "kubernetes.downgrade",
                format!("the cluster runs Kubernetes {old}, and cannot go back to {new}"),
                format!("write `version: {old}`"),
            ));
        } else if new.minor > old.minor + 1 {
            problems.push(wrong(
                "kubernetes.skipped",
                format!(
                    "the cluster runs Kubernetes {old}, and cannot skip 1.{}",
                    old.minor + 1
                ),
                format!("upgrade to 1.{} first", old.minor + 1),
            ));
        } else if new > old {
            problems.extend(not_ready(cluster, state, old));
            // Later, a node has the new kubeadm, which writes other manifests.
            if !layout::all(cluster)
                .iter()
                .any(|node| state.is_closed(node))
            {
                problems.extend(obstacles::of_upgrade(cluster, state));
            }
        }
        if !problems.is_empty() {
            return Err(problems);
        }
        let planes = layout::control_planes(cluster);
        let first = planes.first().copied().filter(|_| new > old);
        let is_old = |node: &&Node| {
            first.is_some_and(|first| first.name == node.name)
                || state.is_closed(node)
                || state.standing(node) == Standing::Joined && needs_programs(version, state, node)
        };
        let nodes: Vec<&Node> = layout::all(cluster).into_iter().filter(is_old).collect();
        Ok(Upgrade { nodes, first })
    }

    /// Whether all nodes have the wanted version.
    pub fn is_done(&self) -> bool {
        self.nodes.is_empty()
    }

    /// Whether the settings of the cluster get the new version. A snapshot of etcd is saved before.
    pub fn changes_settings(&self) -> bool {
        self.first.is_some()
    }

    /// Whether the steps here install the programs of this node.
    pub fn has(&self, node: &Node) -> bool {
        self.nodes.iter().any(|own| own.name == node.name)
    }
}

/// Whether the node runs an old API or kubelet.
fn needs_programs(version: Version, state: &State<'_>, node: &Node) -> bool {
    let kubelet = |nodes: &Vec<Listed>| {
        let listed = api::find(nodes, &node.name);
        listed
            .is_some_and(|listed| Version::parse(&listed.version).is_some_and(|own| own < version))
    };
    state.listed.is_known_and(kubelet) || state.version(node).is_some_and(|own| own < version)
}

/// Settings that are fixed when the cluster is created. `driver`: what limits the resources of containers now.
fn changed(cluster: &Cluster<Config>, installed: &Installed, driver: &str) -> Vec<Problem> {
    let config = &cluster.config;
    let (pods, repository) = (layout::pods(cluster), installed.repository());
    [
        (
            "image-repository",
            "the repository of images",
            repository.as_str(),
            config.image_repository(),
        ),
        (
            "services",
            "the range of the services",
            installed.services.as_str(),
            config.services.as_str(),
        ),
        (
            "pods",
            "the range of the pods",
            installed.pods.as_str(),
            pods,
        ),
        (
            "domain",
            "the domain of the services",
            installed.domain.as_str(),
            config.domain.as_str(),
        ),
        (
            "cgroup-driver",
            "the manager of resource limits",
            driver,
            config.cgroup_driver.word(),
        ),
    ]
    .into_iter()
    // kubeadm knows the range of the pods only if somebody has told it.
    .filter(|(_, _, old, new)| old != new && !old.is_empty())
    .map(|(key, what, old, new)| {
        let found = obstacles::fixed(what, old, new);
        // The network plugin can set the range of the pods.
        match key == "pods" && config.pods.is_none() {
            true => found,
            false if key == "image-repository" && [old, new].contains(&config::CHINA) => found.at("/region").help(format!(
                "`region: china` selects another one; to keep the cluster's, write `image-repository: {old}`")),
            false => found.at(format!("/{key}")),
        }
    })
    .collect()
}

/// Refuses an upgrade before all nodes have joined: new nodes would need the old programs.
fn not_ready(cluster: &Cluster<Config>, state: &State<'_>, old: Version) -> Option<Problem> {
    let mut nodes = layout::all(cluster).into_iter();
    let node = nodes.find(|node| state.standing(node) != Standing::Joined)?;
    let message = format!(
        "{} has not joined the cluster, so it cannot be upgraded",
        node.name
    );
    Some(
        problem("kubernetes.upgrade-waits", message)
            .on(node)
            .at("/version")
            .help(format!(
                "write `version: {old}`, and run `arcus apply` first"
            )),
    )
}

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
    let mut before: Vec<Planned> = prepared.values().flatten().cloned().collect();
    if upgrade.first.is_some() {
        before.push(membership::snapshot(
            state,
            membership::FRESH,
            &before,
            plan,
        ));
    }
    for node in &upgrade.nodes {
        let stays_closed = state.stays_closed(node);
        let mut done = before.clone();
        let is_first = upgrade.first.is_some_and(|first| first.name == node.name);
        if is_first || needs_programs(version, state, node) {
            if !stays_closed {
                done.push(admin::close(node, "upgrade", &done, plan).rolling(GROUP));
            }
            done = vec![programs(
                cluster, version, state, node, is_first, &done, plan,
            )];
        }
        if !stays_closed {
            let opened = membership::admin(state)
                .uncordon(node, &done, plan)
                .rolling(GROUP);
            plan.absent("opened", node, paths::CLOSED)
                .title("remove the note about new pods")
                .rolling(GROUP)
                .after([&opened]);
            done.push(opened.clone());
            let settled = membership::admin(state).settle(node, KUBELET_UNIT, &[opened], plan);
            done.push(settled.rolling(GROUP));
        }
        last.extend(done);
    }
    last
}

/// Upgrades the programs of one node. Returns the last step.
fn programs(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    node: &Node,
    is_first: bool,
    before: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let config = &cluster.config;
    let installed = machine::program(config, node, "kubeadm", Some(version), plan)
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
        requests.push(probe::query("configuration", []).on(node));
    } else {
        requests.push(probe::query("nodes", []).on(state.leader));
    }
    let ready = others_are_healthy(cluster, "others-before-upgrade", node, &[installed], plan);
    let upgraded = plan
        .job("upgrade", node, argv)
        .until(
            requests,
            format!("{} has the settings of {version}", node.name),
            180,
        )
        .of(subject)
        .title(format!("upgrade {} to Kubernetes {version}", node.name))
        .timeout_s(UPGRADE_S)
        .rolling(GROUP)
        .after(&ready);
    let drained = membership::admin(state)
        .drain(node, &[upgraded], plan)
        .rolling(GROUP);
    let kubelet = ["kubelet", "kubectl"].map(|name| {
        machine::program(config, node, name, Some(version), plan)
            .rolling(GROUP)
            .after([&drained])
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
    let mut requests = vec![probe::query("nodes", []).on(state.leader)];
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

/// Evaluates `upgrade`. The requests are the job; then the API's version and the cluster's settings for a control plane,
/// or the list of nodes for a worker.
pub fn is_upgraded(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (name, version) = case.subject().split_once('@').unwrap_or_default();
    let version = Version::supported(version)?;
    let job = case.get::<Option<JobFact>>(0)?.as_ref();
    if let Some(running) = job.filter(|job| job.running) {
        return unmet(job::progress("kubeadm", running));
    }
    let is_done = match case.len() {
        3 => {
            let api = version_of(case.get::<Output>(1)?);
            let settings = Installed::read(case.get::<Output>(2)?);
            api.is_ok_and(|api| api >= version)
                && settings.is_ok_and(|settings| settings.version >= version)
        }
        _ => {
            job.is_some_and(|job| job.status == Some(0))
                || api::find(&api::nodes_of(case, 1)?, name)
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
    let nodes = api::nodes_of(case, 0)?;
    let Some(listed) = api::find(&nodes, &node.name) else {
        return unmet(format!("the API does not list {}", node.name));
    };
    match (&listed.not_ready, Version::parse(&listed.version)) {
        (_, own) if own.is_none_or(|own| own < version) => {
            return unmet(format!("{} runs {}", node.name, listed.version));
        }
        (Some(why), _) => return unmet(format!("{}: {why}", node.name)),
        (None, _) => {}
    }
    if case.len() == 1 {
        return met();
    }
    match case.get::<Option<ServiceFact>>(1)? {
        Some(kubelet) if kubelet.since_s >= SETTLE_S => membership::serves(case, 2),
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
