//! Creates the cluster on its first control plane. This happens once.

use crate::config::layout::{self, Endpoint};
use crate::config::version::Version;
use crate::config::{Config, names, paths};
use crate::facts::state::{self, State};
use crate::facts::{answers, api_objects};
use crate::steps::shared::kubeadm_config;
use arcus_kubernetes::api::Listed;
use arcus_kubernetes::job;
use arcus_sdk::prelude::*;

/// Time limit of `kubeadm init` in seconds. It downloads the container images.
const INIT_S: u32 = 1800;
/// Time in seconds until the virtual address is on the first control plane.
const ADDRESS_S: u32 = 60;

/// Adds the steps after those that prepare the machine. Returns the last one.
pub fn plan(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    founder: &Node,
    prepared: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let endpoint = state.endpoint;
    let mut before = prepared.to_vec();
    if !state.is_initialised() {
        before.extend(address(cluster, endpoint, founder, plan));
        let settings = kubeadm_config::init(
            cluster,
            version,
            endpoint,
            state.exists(),
            state.report(founder),
        );
        let written = plan
            .file(
                "configure",
                founder,
                file(paths::CONFIG).content(settings).mode(0o600),
            )
            .title("write the settings of the cluster")
            .after(&before);
        before.push(written);
    }
    // Every control plane can know that the cluster exists.
    let planes = layout::control_planes(cluster);
    let mut requests = vec![
        probe::file(paths::ADMIN).on(founder),
        answers::job("init", founder).on(founder),
        api_objects::node(founder).on(founder),
    ];
    let others = planes.into_iter().filter(|node| node.name != founder.name);
    requests.extend(probe::file(paths::ADMIN).on_each(others));
    let mut argv = vec![
        "kubeadm",
        "init",
        "--config",
        paths::CONFIG,
        "--skip-token-print",
    ];
    for phase in &cluster.config.skip_phases {
        argv.extend(["--skip-phases", phase]);
    }
    if kubeadm_config::ignores_all(&cluster.config) {
        argv.extend(["--ignore-preflight-errors", "all"]);
    }
    let created = plan
        .job("init", founder, argv)
        .until(requests, "the API answers", 60)
        .title(format!("create the cluster with Kubernetes {version}"))
        .once()
        .timeout_s(INIT_S)
        .after(&before)
        .provides(milestone::KUBERNETES_INITIALISED);
    let Some(worker) = state.orphan(cluster) else {
        return created;
    };
    plan.warn(lost_cluster(founder, worker));
    created.disrupts(Disruption::Data)
}

/// What the operator must know before an empty cluster replaces one whose control planes are lost.
fn lost_cluster(founder: &Node, worker: &Node) -> Problem {
    let message = format!(
        "{} belongs to a cluster, but no control plane has Kubernetes; perhaps they were reinstalled, or disks are missing",
        worker.name
    );
    problem("kubernetes.lost", message).on(worker).help(format!(
        "`arcus apply --accept data-loss:{}` creates an empty cluster; then `arcus repair --artifact {}=FILE` restores a snapshot; if disks are missing, mount them instead",
        founder.name,
        names::SNAPSHOT_ARTIFACT
    ))
}

/// Waits until the virtual address is on this control plane: nothing else can answer there yet.
fn address(
    cluster: &Cluster<Config>,
    endpoint: Endpoint<'_>,
    founder: &Node,
    plan: &mut Plan,
) -> Option<Planned> {
    let milestone = endpoint.milestone?;
    if layout::has_load_balancer(cluster) {
        return Some(plan.join("balancer", founder, []).needs_anywhere(milestone));
    }
    let expect = format!("{} is on {}", endpoint.address, founder.name);
    let waited = plan
        .wait(
            "address",
            founder,
            [probe::interfaces().on(founder)],
            &expect,
            ADDRESS_S,
        )
        .needs_anywhere(milestone);
    Some(waited)
}

/// Evaluates `address`.
pub fn has_address(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let endpoint = Endpoint::of(cluster)?;
    match case
        .get::<Vec<NetworkInterface>>(0)?
        .with_address(endpoint.address)
    {
        Some(_) => met(),
        None => unmet(format!("{} is on another node", endpoint.address)),
    }
}

/// Evaluates `init`. The requests are the kubeconfig, the job and the entry in the API of the first control plane, then the
/// kubeconfigs of the others.
pub fn is_initialised(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let founder = case.node()?;
    let has_config = case.file(paths::ADMIN)?.is_some();
    let job = case.job()?.as_ref();
    if let Some(running) = job.filter(|job| job.running) {
        return unmet(job::progress("kubeadm", running));
    }
    let listed = case.objects::<Listed>().ok();
    if has_config && state::has_finished(job, founder, listed.as_deref()) {
        return met();
    }
    for place in case.places(|it| it.node != founder.name) {
        if case.get::<Option<FileFact>>(place)?.is_some() {
            return met();
        }
    }
    match job {
        Some(job) => unmet(job::failure("kubeadm init", job)),
        None => unmet("the cluster does not exist yet"),
    }
}
