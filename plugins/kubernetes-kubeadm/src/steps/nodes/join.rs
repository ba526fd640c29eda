//! Adds nodes to the cluster: control planes one at a time, and workers in parallel.

use crate::config::version::Version;
use crate::config::{Config, layout, paths};
use crate::facts::etcd;
use crate::facts::state::{Standing, State};
use crate::steps::components::change_endpoint::Change;
use crate::steps::keys::{encryption, serving};
use crate::steps::machine::{self, KUBELET_UNIT};
use crate::steps::shared::{kubeadm_config, membership};
use arcus_kubernetes::api::{self, Listed};
use arcus_kubernetes::{job, objects};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Time limit of `kubeadm join` in seconds. It downloads container images.
const JOIN_S: u32 = 1200;
/// Time in seconds until a new member of etcd is healthy.
const MEMBER_S: u32 = 300;
/// Time in seconds until a node is Ready. Not shorter: the kubelet can wait five minutes before it starts etcd or the API
/// again.
const READY_S: u32 = 300;

/// The steps before `kubeadm join`, by node.
pub type Prepared = BTreeMap<String, Vec<Planned>>;

/// Adds the steps. `created`: the cluster exists. `address`: it gets another one. Returns the steps after which the API
/// lists all nodes that answer, and whether one saves a snapshot of etcd.
pub fn plan(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    prepared: &Prepared,
    created: Option<&Planned>,
    address: &Change,
    plan: &mut Plan,
) -> (Vec<Planned>, bool) {
    let founder = state.founder().map(|node| node.name.as_str());
    let nodes: Vec<(&Node, Standing)> = layout::all(cluster)
        .into_iter()
        .map(|node| match founder {
            Some(founder) if founder == node.name => (node, Standing::Joined),
            _ => (node, state.standing(node)),
        })
        .collect();
    let (planes, workers): (Vec<_>, Vec<_>) = nodes
        .iter()
        .filter(|(_, standing)| *standing != Standing::Joined)
        .partition(|(node, _)| layout::is_control_plane(node));
    let mut gate: Vec<Planned> = created.into_iter().chain(&address.done).cloned().collect();
    let has_planes = !planes.is_empty();
    if has_planes || !workers.is_empty() {
        gate = invite(cluster, version, state, has_planes, &gate, plan);
    }
    let join = |node: &Node, standing: &Standing, gate: &[Planned], plan: &mut Plan| {
        let mut before = prepared[&node.name].clone();
        before.extend(gate.iter().cloned());
        let before = leave(state, node, standing, &before, plan);
        let joined = join(cluster, version, state, node, &before, plan);
        serving::after(cluster, state, node, joined, prepared, plan)
    };
    let (invited, mut joined) = (gate.clone(), BTreeMap::new());
    for (node, standing) in planes {
        if !cluster.config.image_bundle {
            let settings = kubeadm_config::images(cluster, version, state.endpoint, node);
            download_images(node, settings, &prepared[&node.name], plan);
        }
        let last = join(node, standing, &gate, plan);
        let member = plan
            .wait(
                "member",
                node,
                membership::member_probes(state.leader, node),
                &format!("{} is a healthy member of etcd", node.name),
                MEMBER_S,
            )
            .after([&last]);
        if *standing != Standing::Unknown {
            // The next control plane joins after this one.
            gate.push(member.clone());
        }
        gate.extend(returned(state, node, standing, &member, plan));
        joined.insert(node.name.as_str(), member);
    }
    for (node, standing) in workers {
        // A new worker needs only the API. One that leaves first waits until the control planes are back.
        let is_new = *standing == Standing::Bare { replaced: false };
        let gate = if is_new { &invited } else { &gate };
        joined.insert(&node.name, join(node, standing, gate, plan));
    }
    revoke(
        state,
        &joined,
        created,
        &objects::settled(state.returning(cluster)),
        plan,
    );
    for (node, _) in nodes.iter().filter(|(node, _)| state.is_deleted(node)) {
        let restart = plan.command("register", node, ["systemctl", "restart", KUBELET_UNIT]);
        let restart = restart.until(
            [probe::query("nodes", []).on(state.leader)],
            format!("the API lists {}", node.name),
            120,
        );
        joined.insert(
            &node.name,
            restart.title("restart the kubelet, which registers its node again"),
        );
    }
    let mut listed: Vec<Planned> = created.into_iter().cloned().collect();
    let mut restarted = None;
    for (node, standing) in &nodes {
        let own = match joined.get(node.name.as_str()) {
            Some(joined) => Some(joined),
            None => created.filter(|_| founder == Some(&node.name)),
        };
        if *standing != Standing::Unknown {
            listed.extend(own.cloned());
        }
        let mut before: Vec<Planned> = own.into_iter().cloned().collect();
        let changed = address.kubelets.get(&node.name);
        let moves = changed.is_some() || *standing == Standing::Joined && state.has_moved(node);
        let is_tuned = cluster.fast_failover && state.standing(node) == Standing::Joined;
        if is_tuned {
            before.extend(prepared[&node.name].iter().cloned());
        }
        if moves || is_tuned {
            // If the new settings do not work, only one node is affected.
            before.extend(changed.into_iter().chain(&restarted).cloned());
        }
        let ready = run(cluster, state, node, moves, &before, plan);
        if moves || is_tuned && state.machine(node).facts.os.known().is_some() {
            restarted = Some(ready);
        }
    }
    (listed, has_planes)
}

/// Downloads the images of a control plane while it waits for its turn. Nothing depends on this step, and it may fail:
/// `kubeadm join` downloads what is missing, and an offline machine can have the images already.
fn download_images(node: &Node, settings: Vec<Piece>, prepared: &[Planned], plan: &mut Plan) {
    let written = plan
        .file(
            "configure-pull",
            node,
            file(paths::DOWNLOAD).content(settings).mode(0o600),
        )
        .title("write the settings for the download of images")
        .after(prepared);
    let argv = [
        "timeout",
        "60",
        "kubeadm",
        "config",
        "images",
        "pull",
        "--config",
        paths::DOWNLOAD,
    ];
    let job = probe::job(format!("pull:{}", node.name)).on(node);
    plan.job("pull", node, argv)
        .ignore_exit_status()
        .until([job], "the download has ended", 10)
        .title("download the images of Kubernetes")
        .timeout_s(120)
        .after([&written]);
}

/// Evaluates `pull`.
pub fn has_pulled(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<JobFact>>(0)? {
        Some(job) if !job.running => met(),
        _ => unmet("the images are not downloaded yet"),
    }
}

/// Lets new nodes join: creates a token, and uploads the certificates for control planes.
pub fn invite(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    has_planes: bool,
    after: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let leader = state.leader;
    let settings = kubeadm_config::invitation(cluster, version, state.endpoint, leader);
    let settings = file(paths::INVITATION).content(settings).mode(0o600);
    let written = plan
        .file("invitation", leader, settings)
        .title("write the token for new nodes")
        .after(after);
    let invited = || [probe::query("invited", []).on(leader)];
    let token = [
        "kubeadm",
        "init",
        "phase",
        "bootstrap-token",
        "--config",
        paths::INVITATION,
        "--skip-token-print",
    ];
    let mut gate = vec![
        plan.command("token", leader, token)
            .until(invited(), "the API accepts the token", 10)
            .title("let new nodes join for two hours")
            .after([&written]),
    ];
    if has_planes {
        let certificates = [
            "kubeadm",
            "init",
            "phase",
            "upload-certs",
            "--upload-certs",
            "--config",
            paths::INVITATION,
            "--skip-certificate-key-print",
        ];
        gate.push(
            plan.command("certificates", leader, certificates)
                .until(invited(), "the API has the certificates", 10)
                .title("upload the encrypted certificates for new control planes")
                .after(&gate),
        );
        gate.push(membership::snapshot(state, membership::FRESH, &gate, plan));
    }
    gate
}

/// Names of Secrets in the cluster while nodes join.
const TOKEN: &str = "bootstrap-token-arcus0";
const CERTIFICATES: &str = "kubeadm-certs";

/// Evaluates `token`.
pub fn has_token(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    has_secret(case, TOKEN)
}

/// Evaluates `certificates`.
pub fn has_certificates(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    has_secret(case, CERTIFICATES)
}

fn has_secret(case: &Case<'_>, name: &str) -> GoalResult {
    let answer = case.get::<Output>(0)?;
    match answer.text().contains(name) {
        true => met(),
        false if answer.is_ok() => unmet(format!("there is no Secret {name}")),
        false => unmet(api::reason(answer)),
    }
}

/// Deletes the token and the certificates after all nodes have joined.
pub fn revoke(
    state: &State<'_>,
    joined: &BTreeMap<&str, Planned>,
    created: Option<&Planned>,
    settled: &Observed<()>,
    plan: &mut Plan,
) {
    let leader = state.leader;
    let argv = membership::admin(state).kubectl(&[
        "--namespace",
        "kube-system",
        "delete",
        "secret",
        TOKEN,
        CERTIFICATES,
        "--ignore-not-found",
    ]);
    let mut requests = vec![probe::query("invited", []).on(leader)];
    // Before that, the Secrets may not exist yet.
    requests.extend(
        joined
            .keys()
            .map(|name| arcus_sdk::contract::facts::Request {
                node: (*name).to_owned(),
                probe: Probe::File(arcus_sdk::contract::facts::FileProbe {
                    path: paths::KUBELET.into(),
                    content: 0,
                }),
            }),
    );
    let revoked = plan
        .command("revoke", leader, argv)
        .until(requests, "the token is deleted", 10)
        .title("delete the token for new nodes")
        .after(joined.values())
        .after(created)
        .known(settled);
    plan.absent("forget-invitation", leader, paths::INVITATION)
        .after([&revoked]);
}

/// Evaluates `revoke`.
pub fn is_revoked(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    for place in 1..case.len() {
        if case.get::<Option<FileFact>>(place)?.is_none() {
            return unmet("not all nodes have joined");
        }
    }
    let answer = case.get::<Output>(0)?;
    match answer.text().trim() {
        "" if answer.is_ok() => met(),
        "" => unmet(api::reason(answer)),
        _ => unmet("new nodes can still join"),
    }
}

/// Removes what is left of an earlier membership, so that the node can join again.
fn leave(
    state: &State<'_>,
    node: &Node,
    standing: &Standing,
    before: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let mut before = before.to_vec();
    let replaced = *standing == Standing::Bare { replaced: true };
    if !replaced && *standing != Standing::Left {
        return before;
    }
    if works(state, node, standing) {
        plan.warn(joins_again(state, node));
        let stays_closed = state.stays_closed(node);
        before.push(membership::admin(state).empty(node, stays_closed, &before, plan));
    }
    if let Some(mut expelled) = membership::expel(state, node, &before, plan) {
        if replaced {
            // If the machine only lacks a disk, its data still exists.
            expelled = expelled.disrupts(Disruption::Data);
            plan.warn(replaced_plane(node));
        }
        before.push(expelled);
    }
    before.extend(membership::delete(state, node, &before, plan));
    if !replaced {
        let mut cleaned = membership::clean(node, &before, plan);
        if state.has_something_to_lose(node) {
            cleaned = cleaned.disrupts(Disruption::Data);
        }
        for (verb, path) in [
            ("forget-kubeconfig", paths::OLD_KUBELET),
            ("forget-closed", paths::CLOSED),
        ] {
            before.push(plan.absent(verb, node, path).after([&cleaned]));
        }
        before.push(cleaned);
    }
    before
}

/// Whether the node works, but must join again to get its new role.
fn works(state: &State<'_>, node: &Node, standing: &Standing) -> bool {
    let is_ready = |nodes: &Vec<Listed>| {
        api::find(nodes, &node.name).is_some_and(|listed| listed.not_ready.is_none())
    };
    *standing == Standing::Left && state.listed.is_known_and(is_ready)
}

/// Waits until a node that worked before is Ready again: the pods of the next one need a place.
fn returned(
    state: &State<'_>,
    node: &Node,
    standing: &Standing,
    member: &Planned,
    plan: &mut Plan,
) -> Option<Planned> {
    if !works(state, node, standing) {
        return None;
    }
    let expect = format!("{} is Ready again", node.name);
    let nodes = probe::query("nodes", []).on(state.leader);
    let waited = plan.wait("returned", node, [nodes], &expect, READY_S);
    Some(waited.after([member]))
}

/// Evaluates `register`.
pub fn is_registered(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    api::find(&api::nodes_of(case, 0)?, case.subject())
        .map_or(unmet("the API does not list it"), |_| met())
}

/// Evaluates `returned`.
pub fn has_returned(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    match api::find(&api::nodes_of(case, 0)?, &node.name) {
        Some(listed) if listed.not_ready.is_none() => met(),
        _ => unmet(format!("{} is not Ready", node.name)),
    }
}

/// What the operator must know before a node that works leaves for a moment.
fn joins_again(state: &State<'_>, node: &Node) -> Problem {
    let name = &node.name;
    let (why, help) = match state.members().iter().any(|member| member.name == *name) {
        true => ("etcd has no member there", String::new()),
        false => (
            "it is no control plane yet",
            format!(
                "; to keep {name} as it is, do not give it the role `{}`",
                layout::CONTROL_PLANE
            ),
        ),
    };
    let message = format!("{name} leaves the cluster and joins again, because {why}");
    problem("kubernetes.joins-again", message)
        .on(node)
        .help(format!("its pods move to other nodes{help}"))
}

/// What the operator must know before accepting the loss of a control plane.
pub fn replaced_plane(node: &Node) -> Problem {
    let name = &node.name;
    let message = format!(
        "{name} is a control plane of the cluster, but the machine has no Kubernetes; perhaps it was reinstalled, or a disk is missing"
    );
    problem("kubernetes.replaced", message).on(node).help(format!(
        "`arcus apply --accept data-loss:{name}` removes the old member from etcd and adds the machine as a new one; if a disk is missing, mount it instead"
    ))
}

fn join(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    node: &Node,
    before: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let authority = file(paths::DISCOVERY_CA).from_node(state.leader, paths::CA);
    let authority = plan
        .file("authority", node, authority)
        .title("copy the certificate of the cluster's authority")
        .after(before);
    let discovery = file(paths::DISCOVERY).content(kubeadm_config::discovery(state.endpoint));
    let discovery = plan
        .file("discovery", node, discovery)
        .title("write the address of the API")
        .after(before);
    let settings = file(paths::CONFIG)
        .content(kubeadm_config::join(
            cluster,
            version,
            node,
            &state.signs(node),
        ))
        .mode(0o600);
    let settings = plan
        .file("configure", node, settings)
        .title("write the settings for `kubeadm join`")
        .after(before);
    let needs_key = layout::is_control_plane(node) && state.encrypts();
    let key = needs_key.then(|| encryption::copy(state, node, before, plan));
    let mut argv = vec!["kubeadm", "join", "--config", paths::CONFIG];
    if kubeadm_config::ignores_all(&cluster.config) {
        argv.extend(["--ignore-preflight-errors", "all"]);
    }
    let what = match layout::is_control_plane(node) {
        true => "control plane",
        false => "worker",
    };
    let mut requests = vec![
        probe::file(paths::KUBELET).on(node),
        probe::job(format!("join:{}", node.name)).on(node),
        probe::query("nodes", []).on(state.leader),
    ];
    if layout::is_control_plane(node) {
        requests.push(probe::query("etcd-members", []).on(state.leader));
    }
    let job = plan
        .job("join", node, argv)
        .until(requests, format!("the API lists {}", node.name), 60)
        .title(format!("add {} as {what}", node.name))
        .timeout_s(JOIN_S)
        .after([&authority, &discovery, &settings])
        .after(&key);
    match state.exists() {
        // Without an answer of the API, nothing can join.
        true => job.known(&state.listed),
        false => job,
    }
}

/// Evaluates `join`.
pub fn has_joined(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    let job = case.get::<Option<JobFact>>(1)?.as_ref();
    if let Some(running) = job.filter(|job| job.running) {
        return unmet(job::progress("kubeadm", running));
    }
    if let Some(failed) = job.filter(|job| job.status != Some(0)) {
        return unmet(job::failure("kubeadm join", failed));
    }
    if case.get::<Option<FileFact>>(0)?.is_none() {
        return unmet(format!("{} has not joined yet", node.name));
    }
    if api::find(&api::nodes_of(case, 2)?, &node.name).is_none() {
        return unmet(format!("the API does not list {}", node.name));
    }
    // It can have joined before, and etcd has lost it since.
    if case.len() > 3 && etcd::find(&etcd::members_of(case, 3)?, &node.address).is_none() {
        return unmet(format!("etcd has no member on {}", node.name));
    }
    met()
}

/// Runs the kubelet from now on, removes the files for kubeadm, and waits until the node is Ready. `moves`: the server in
/// its kubeconfig has changed.
fn run(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    moves: bool,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let runs = plan
        .service("run-kubelet", node, KUBELET_UNIT)
        .newer_than(machine::kubelet_files(cluster))
        .newer_than(moves.then_some(paths::KUBELET))
        .after(after);
    plan.absent("forget", node, paths::CONFIG)
        .title("remove the settings for kubeadm")
        .after(after);
    if layout::is_control_plane(node) {
        plan.absent("forget-pull", node, paths::DOWNLOAD)
            .title("remove the settings for the download of images")
            .after(after);
    }
    let expect = match cluster.offers.network {
        Some(_) => format!("{} is Ready", node.name),
        None => format!("the API lists {}", node.name),
    };
    let ready = plan
        .wait(
            "ready",
            node,
            [probe::query("nodes", []).on(state.leader)],
            &expect,
            READY_S,
        )
        // Its kubelet can run already, although it joins again.
        .after(after)
        .after([&runs])
        .provides(milestone::KUBERNETES_JOINED);
    match cluster.offers.network {
        Some(_) => ready.needs(milestone::NETWORK_READY, [node]),
        None => ready,
    }
}

/// Evaluates `ready`. Without a network plugin, nodes are Ready only after the operator has installed a network.
pub fn is_ready(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    let nodes = api::nodes_of(case, 0)?;
    let Some(listed) = api::find(&nodes, &node.name) else {
        return unmet(format!("the API does not list {}", node.name));
    };
    match &listed.not_ready {
        Some(why) if cluster.offers.network.is_some() => unmet(format!("{}: {why}", node.name)),
        _ => met(),
    }
}
