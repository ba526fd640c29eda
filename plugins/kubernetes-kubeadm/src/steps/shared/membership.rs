//! Removes members from etcd, and waits until members are healthy.

use crate::config::{Config, layout};
use crate::facts::etcd;
use crate::facts::state::{Standing, State};
use arcus_kubernetes::api;
use arcus_sdk::prelude::*;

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

/// The machine that a node had before can have had another address.
fn member_of<'a>(members: &'a [etcd::Member], node: &Node) -> Option<&'a etcd::Member> {
    etcd::find(members, &node.address).or(members.iter().find(|it| it.name == node.name))
}

/// Removes the member of this node from etcd, if it has one.
pub fn expel(
    state: &State<'_>,
    node: &Node,
    after: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    let members = state.etcd.known()?;
    let member = match state.standing(node) {
        Standing::Bare { .. } => member_of(members, node)?,
        _ => etcd::find(members, &node.address)?,
    };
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
    match member_of(&etcd::members_of(case)?, node) {
        Some(_) => unmet(format!("{} is still a member of etcd", node.name)),
        None => met(),
    }
}

/// Waits until the control plane [`serves`]. `leader` lists the members.
pub fn wait(leader: &Node, node: &Node, within_s: u32, plan: &mut Plan) -> Planned {
    let expect = format!("{} is a healthy member of etcd", node.name);
    plan.wait(
        "member",
        node,
        member_probes(leader, node),
        &expect,
        within_s,
    )
}

/// Evaluates `member`, from [`member_probes`]: the control plane is a healthy member of etcd, and its API answers.
pub fn serves(case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    match etcd::find(&etcd::members_of(case)?, &node.address) {
        None => return unmet(format!("etcd has no member on {}", node.name)),
        Some(member) if !member.votes() => {
            return unmet(format!("etcd on {} does not vote yet", node.name));
        }
        Some(_) => {}
    }
    if !etcd::is_healthy(case.query("etcd-health")?) {
        return unmet(format!("etcd on {} is not healthy", node.name));
    }
    let answer = case.query("api")?;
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
pub fn member_probes(leader: &Node, node: &Node) -> Vec<Request> {
    vec![
        probe::query("etcd-members", []).on(leader),
        probe::query("etcd-health", []).on(node),
        probe::query("api", [layout::own_api(node).as_str()]).on(node),
    ]
}

/// Evaluates `quorum`. A member of etcd is healthy only with a quorum.
pub fn has_quorum(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let answers = case.all::<Output>()?;
    match answers.iter().find(|(_, output)| !etcd::is_healthy(output)) {
        Some((node, _)) => unmet(format!("etcd on {node} is not healthy")),
        None => met(),
    }
}
