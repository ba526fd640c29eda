//! Steps that change which machines belong to the cluster. A control plane runs them for other nodes.

use crate::config::{Config, layout, paths};
use crate::facts::etcd;
use crate::facts::state::State;
use crate::steps::nodes::reset;
use arcus_kubernetes::admin::Admin;
use arcus_kubernetes::{api, job};
use arcus_sdk::prelude::*;

/// Query that proves a snapshot of the last half hour: before members of etcd, its data or the version change.
pub const FRESH: &str = "snapshot-fresh";
/// Query that proves a snapshot of the last week.
pub const RECENT: &str = "snapshot-recent";
/// Only one of the steps that change etcd's members runs at a time.
pub const GROUP: &str = "membership";

/// etcd's own API, with the certificate that kubeadm made for health checks.
const ETCD: [&str; 13] = [
    "curl",
    "-sS",
    "--max-time",
    "10",
    "--cacert",
    "/etc/kubernetes/pki/etcd/ca.crt",
    "--cert",
    "/etc/kubernetes/pki/etcd/healthcheck-client.crt",
    "--key",
    "/etc/kubernetes/pki/etcd/healthcheck-client.key",
    "--data",
    "@-",
    "https://127.0.0.1:2379/v3/cluster/member/remove",
];

/// `kubectl` on the control plane that runs commands for the whole cluster.
pub fn admin<'a>(state: &State<'a>) -> Admin<'a> {
    Admin {
        node: state.leader,
        program: ["kubectl", "--kubeconfig", paths::ADMIN],
    }
}

/// Saves a snapshot of etcd, and copies it to the local machine, unless the query `age` finds one.
pub fn snapshot(state: &State<'_>, age: &str, after: &[Planned], plan: &mut Plan) -> Planned {
    let leader = state.leader;
    let pod = format!("etcd-{}", leader.name);
    let argv = admin(state).kubectl(&[
        "--namespace",
        "kube-system",
        "exec",
        &pod,
        "--",
        "etcdctl",
        "--endpoints=https://127.0.0.1:2379",
        "--cacert=/etc/kubernetes/pki/etcd/ca.crt",
        "--cert=/etc/kubernetes/pki/etcd/healthcheck-client.crt",
        "--key=/etc/kubernetes/pki/etcd/healthcheck-client.key",
        "snapshot",
        "save",
        paths::SNAPSHOT,
    ]);
    let found = || [probe::query(age, []).on(leader)];
    let expect = match age == FRESH {
        true => "the snapshot is younger than 30 minutes",
        false => "the snapshot is younger than 7 days",
    };
    let saved = plan
        .command("snapshot", leader, argv)
        .until(found(), expect, 10)
        .title("save a snapshot of etcd")
        .timeout_s(600)
        .after(after);
    let key = state.encrypts().then(|| {
        plan.fetch("keep-key", leader, paths::KEY, "encryption-key.yaml")
            .until(found(), expect, 10)
            .after([&saved])
    });
    plan.fetch("keep-snapshot", leader, paths::SNAPSHOT, "etcd.db")
        .until(found(), expect, 10)
        .after([&saved])
        .after(&key)
}

/// Evaluates `snapshot` and `keep-snapshot`.
pub fn is_saved(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Output>(0)?.text().trim() {
        "" => unmet("there is no recent snapshot"),
        _ => met(),
    }
}

/// Removes the member of this node from etcd, if it has one.
pub fn expel(
    state: &State<'_>,
    node: &Node,
    after: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    let members = state.etcd.known()?;
    let member = etcd::find(members, &node.address)?;
    let expelled = plan
        .command("expel", state.leader, ETCD)
        .stdin(text![format!("{{\"ID\":\"{}\"}}", member.id)])
        .until(
            [probe::query("etcd-members", []).on(state.leader)],
            format!("etcd has no member on {}", node.name),
            30,
        )
        .about(node)
        .title(format!("remove {} from etcd", node.name))
        .group(GROUP)
        .after(after);
    Some(expelled)
}

/// Evaluates `expel`.
pub fn is_expelled(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    match etcd::find(&etcd::members_of(case, 0)?, &node.address) {
        Some(_) => unmet(format!("{} is still a member of etcd", node.name)),
        None => met(),
    }
}

/// Deletes the node from the API, if it is listed.
pub fn delete(
    state: &State<'_>,
    node: &Node,
    after: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    api::find(state.listed.known()?, &node.name)?;
    Some(admin(state).delete(node, after, plan))
}

/// Removes Kubernetes from the machine: its containers, certificates and data.
pub fn clean(node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
    let (role, etcd) = match layout::is_control_plane(node) {
        true => ("control-plane", ", /var/lib/etcd"),
        false => ("worker", ""),
    };
    let program = reset::reset_program(node, plan);
    plan.job("clean", node, ["sh", paths::RESET, role])
        .until(
            [
                probe::file(paths::KUBELET).on(node),
                probe::job(format!("clean:{}", node.name)).on(node),
            ],
            "the machine has no Kubernetes",
            30,
        )
        .title(format!(
            "remove Kubernetes from {}: its files in /etc/kubernetes, /var/lib/kubelet{etcd}",
            node.name
        ))
        .timeout_s(600)
        .after(after.iter().chain([&program]))
}

/// Evaluates `clean`.
pub fn is_clean(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let job = case.get::<Option<JobFact>>(1)?.as_ref();
    match (case.get::<Option<FileFact>>(0)?, job) {
        (_, Some(job)) if job.running => unmet(job::progress("kubeadm", job)),
        (None, _) => met(),
        (Some(_), Some(job)) if job.status != Some(0) => unmet(job::failure("kubeadm reset", job)),
        (Some(_), _) => unmet(format!("{} still exists", paths::KUBELET)),
    }
}

/// Evaluates `member`.
pub fn is_member(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    serves(case, 0)
}

/// Whether the control plane is a healthy member of etcd, and its API answers. The answers to [`member_probes`] begin at
/// `place`.
pub fn serves(case: &Case<'_>, place: usize) -> GoalResult {
    let node = case.node()?;
    match etcd::find(&etcd::members_of(case, place)?, &node.address) {
        None => return unmet(format!("etcd has no member on {}", node.name)),
        Some(member) if !member.votes() => {
            return unmet(format!("etcd on {} does not vote yet", node.name));
        }
        Some(_) => {}
    }
    if !etcd::is_healthy(case.get::<Output>(place + 1)?) {
        return unmet(format!("etcd on {} is not healthy", node.name));
    }
    let answer = case.get::<Output>(place + 2)?;
    match answer.is_ok() {
        true => met(),
        false => unmet(format!(
            "the API on {} does not answer: {}",
            node.name,
            api::reason(answer)
        )),
    }
}

/// The probes for [`serves`].
pub fn member_probes(leader: &Node, node: &Node) -> Vec<arcus_sdk::contract::facts::Request> {
    vec![
        probe::query("etcd-members", []).on(leader),
        probe::query("etcd-health", []).on(node),
        probe::query("api", [layout::own_api(node).as_str()]).on(node),
    ]
}
