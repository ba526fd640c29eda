//! Lifts the fences of machines that no longer exist: after a replacement, and in the restore of a cluster.

use crate::config::Config;
use crate::state::{Lost, State};
use crate::units::{AGENT, PROGRAM};
use crate::{lost, settings};
use arcus_kubernetes::addon::Addon;
use arcus_sdk::{prelude::*, recovery};

/// The agent writes this file when it has removed the fences of a backup.
const RESTORED: &str = "/etc/arcus-agent/restored";

object! {
    pub struct Boot in "v1/nodes" {
        pub id: String = "status.nodeInfo.bootID",
    }
}

survey! {
    struct Boots(leader: &Node, node: &Node, fenced: &str) {
        old: Observed<Option<Boot>> = survey::one(leader, probe::get::<Boot>(fenced)),
        os: Observed<Os> = survey::one(node, probe::os()),
        seconds: Observed<Output> = survey::one(node, probe::query("booted", [])),
    }
}

type Agents = PerNode<Observed<Option<ServiceFact>>>;

/// The nodes on which no agent would end a fence. An interrupted apply leaves only the file of its unit.
pub fn without_agent<'a>(cluster: &'a Cluster<Config>, agents: &Agents) -> Vec<&'a Node> {
    let is_used =
        |unit: &Option<ServiceFact>| unit.as_ref().is_some_and(|it| it.enabled || it.active);
    recovery::new_machines(settings::nodes(cluster), |it| {
        agents.of(it).known().map(is_used)
    })
}

fn ask_without_agent(cluster: &Cluster<Config>) -> Vec<&Node> {
    let agents = cluster.ask_each(settings::nodes(cluster), probe::service(AGENT));
    without_agent(cluster, &agents)
}

/// Lifts the fences that would keep the `bare` machines from mounting, and returns the steps. `settings`: the steps after
/// which the controllers know the addresses of the cluster file. Only then can a name and a fence be separated.
pub fn replaced(
    cluster: &Cluster<Config>,
    addon: Addon<'_>,
    bare: &[&Node],
    settings: Option<&[Planned]>,
    plan: &mut Plan,
) -> Result<Vec<Planned>, Problem> {
    let (leader, mut steps) = (addon.leader, Vec::new());
    if bare.is_empty() || bare.contains(&leader) {
        return Ok(steps);
    }
    let Known(state) = lost::look(cluster, addon) else {
        return Ok(steps);
    };
    for (name, lost) in state.lost.iter().filter(|(_, it)| it.is_blocked()) {
        let by_address = bare.iter().find(|it| lost.has_address(&it.address));
        let by_name = settings.and(bare.iter().find(|it| it.name == *name));
        let (node, title) = match (by_address, by_name) {
            (Some(node), _) => (
                node,
                format!("lift the fence of {name}, whose address a new machine has"),
            ),
            (None, Some(node)) => (
                node,
                format!("keep the fence of {name} only for its old address"),
            ),
            (None, None) => continue,
        };
        require_boot(cluster, leader, node, name, lost)?;
        steps.push(
            step(addon, name, plan)
                .title(title)
                .after(settings.unwrap_or_default()),
        );
    }
    Ok(steps)
}

pub fn step(addon: Addon<'_>, name: &str, plan: &mut Plan) -> Planned {
    plan.command(
        "replaced",
        addon.leader,
        [PROGRAM, "replaced", name, &addon.offer.kubeconfig],
    )
    .until(
        State::requests(addon.leader),
        format!("{name} has no fence"),
        10,
    )
    .of(name)
}

/// Old pods and mounts outlive the removal of the agent and a change of address, but no boot.
pub fn require_boot(
    cluster: &Cluster<Config>,
    leader: &Node,
    node: &Node,
    fenced: &str,
    lost: &Lost,
) -> Result<(), Problem> {
    let Boots { old, os, seconds } = cluster.survey(Boots::ask(leader, node, fenced));
    if let (Known(Some(old)), Known(os)) = (old, os)
        && !old.id.is_empty()
        && !os.boot_id.is_empty()
        && old.id != os.boot_id
    {
        return Ok(());
    }
    // Kubernetes no longer lists a removed node. The clock of a new machine can be wrong, so the leader's counts.
    if let Some(seconds) = seconds
        .known()
        .and_then(|it| it.text().trim().parse::<u64>().ok())
    {
        let time = cluster.ask_one(leader, probe::query("ago", [seconds.to_string().as_str()]));
        if time.is_known_and(|it| it.text().trim() > lost.since.as_str()) {
            return Ok(());
        }
    }
    let name = &node.name;
    let message = format!(
        "{name} has not booted since the fence of {}, so old pods may still write there",
        lost.since
    );
    // It names no node, so that it stops the whole plan: new settings would lift the fence of a removed node.
    Err(problem("agent.not-rebooted", message)
        .help(format!("run `reboot` on {name}, then this command again")))
}

/// Evaluates `replaced`.
pub fn is_lifted(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match State::of_goal(case)?.lost.get(case.subject()) {
        Some(lost) if lost.is_blocked() => unmet("it is fenced"),
        _ => met(),
    }
}

/// Removes the fences and taints of the backup, after Kubernetes has restored etcd. Not if an agent runs: its fences
/// are in force.
pub fn restore(
    cluster: &Cluster<Config>,
    request: &RestoreRequest,
    plan: &mut Plan,
) -> Result<(), Problem> {
    if request.claim.is_some() || request.stage != RestoreStage::Data {
        return Ok(());
    }
    let (addon, nodes) = (Addon::find(cluster, None)?, settings::nodes(cluster));
    if ask_without_agent(cluster) == nodes {
        plan.command(
            "restored",
            addon.leader,
            [PROGRAM, "restored", &addon.offer.kubeconfig],
        )
        .until(
            [probe::file(RESTORED).on(addon.leader)],
            "no node is fenced",
            10,
        )
        .title("remove the fences and taints that the agent had set")
        .timeout_s(300);
    }
    Ok(())
}

/// Evaluates `restored`.
pub fn is_restored(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.file(RESTORED)? {
        Some(_) => met(),
        None => unmet("the backup can have fences"),
    }
}
