//! The agent's part in a repair: new machines, new addresses, and volumes.

use crate::config::Config;
use crate::lift::{self, Boot};
use crate::state::{Lost, State};
use crate::units::{self, AGENT, CONTROLLER, PROGRAM};
use crate::{deleted, lost, plan as apply, settings, space, volumes};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::layout;
use arcus_sdk::{prelude::*, recovery};
use serde_json::Value;
use std::collections::BTreeMap;

const STATE: &str = "/var/lib/arcus-agent";
/// The agent checks each disk whose last check is older than this file.
const CHECK_DISKS: &str = "/var/lib/arcus-agent/check-disks";
/// Time in seconds until a controller leads again, and has fenced a node.
const FENCED_S: u32 = 180;

survey! {
    struct Facts(nodes: Vec<&Node>) {
        systems: PerNode<Observed<Os>> = survey::each(nodes.clone(), probe::os()),
        interfaces: PerNode<Observed<Vec<NetworkInterface>>> = survey::each(nodes.clone(), probe::interfaces()),
        agents: PerNode<Observed<Option<ServiceFact>>> = survey::each(nodes.clone(), probe::service(AGENT)),
        settings: PerNode<Observed<Option<FileFact>>> = survey::each(nodes, probe::content(units::SETTINGS, 65_536)),
    }
}

#[derive(serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Stored {
    name: String,
    address: String,
    control_plane: bool,
}

impl Facts {
    /// The nodes in the settings on `keeper`.
    fn stored(&self, keeper: &Node) -> Vec<Stored> {
        let read = || {
            let mut all: Value = self
                .settings
                .of(keeper)
                .known()?
                .as_ref()?
                .text()
                .parse()
                .ok()?;
            serde_json::from_value(all.get_mut("nodes")?.take()).ok()
        };
        read().unwrap_or_default()
    }

    fn stored_address(&self, keeper: &Node, node: &Node) -> Option<String> {
        Some(
            self.stored(keeper)
                .into_iter()
                .find(|it| it.name == node.name)?
                .address,
        )
    }

    fn has_moved(&self, node: &Node) -> bool {
        let old = self
            .stored_address(node, node)
            .filter(|it| *it != node.address);
        recovery::moved_from(old.as_deref(), self.interfaces.of(node)).is_some()
    }
}

/// The repairs, each with its condition.
pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Problem> {
    let Some(own) = Machines::look(cluster)? else {
        return Ok(());
    };
    if own.moves() {
        require_no_writer(cluster, own.addon.leader, &own.moved)?;
    }
    let released = match own.lacks_majority {
        true => give_up(cluster, own.addon, &own.facts, &own.gone, plan),
        // The storage repairs a reinstalled node through a mount on that node, so its fence must go.
        false => lift::replaced(cluster, own.addon, &own.bare, None, plan)?,
    };
    let changes_machines = own.moves() || !released.is_empty();
    if changes_machines {
        own.update_agents(cluster, &released, plan);
    }
    volumes::repair(cluster, plan);
    // The other repairs come first: they can restart the API, and end the mounts.
    if !changes_machines && let Some(stored) = space::Stored::look(cluster, own.addon.leader) {
        stored.name_largest(plan);
        deleted::repair(cluster, own.addon.leader, &stored, plan);
    }
    Ok(())
}

/// What has happened to the machines.
struct Machines<'a> {
    facts: Facts,
    addon: Addon<'a>,
    /// The first control plane that has kept its agent.
    keeper: &'a Node,
    running: Vec<&'a Node>,
    moved: Vec<&'a Node>,
    /// New machines.
    bare: Vec<&'a Node>,
    /// Those of them that replace a control plane.
    gone: Vec<&'a Node>,
    lacks_majority: bool,
}

impl<'a> Machines<'a> {
    /// `None`: no control plane has an agent.
    fn look(cluster: &'a Cluster<Config>) -> Result<Option<Self>, Problem> {
        let mut running = settings::nodes(cluster);
        let facts = cluster.survey(Facts::ask(running.clone()));
        let bare = lift::without_agent(cluster, &facts.agents);
        running.retain(|it| facts.agents.of(it).known().is_some() && !bare.contains(it));
        let Some(&keeper) = running.iter().find(|it| layout::is_control_plane(it)) else {
            return Ok(None);
        };
        let mut gone = layout::control_planes(cluster);
        let planes = gone.len();
        gone.retain(|it| bare.contains(it));
        // A node leaves the cluster only while a majority of the old ones answers.
        let mut stored = facts.stored(keeper).into_iter();
        if let Some(old) = stored.find(|it| it.control_plane && cluster.node(&it.name).is_none())
            && recovery::lacks_majority(gone.len(), planes)
        {
            let message = format!(
                "most control planes are new machines, and none has the name {}",
                old.name
            );
            return Err(problem("agent.renamed", message)
                .help("in the cluster file, give the new machines the old names"));
        }
        gone.retain(|it| facts.stored_address(keeper, it).is_some());
        let lacks_majority = recovery::lacks_majority(gone.len(), planes);
        let mut addon = Addon::find(cluster, None)?;
        if lacks_majority || bare.contains(&addon.leader) {
            addon.leader = keeper;
        }
        let moved = Vec::from_iter(running.iter().copied().filter(|it| facts.has_moved(it)));
        Ok(Some(Self {
            facts,
            addon,
            keeper,
            running,
            moved,
            bare,
            gone,
            lacks_majority,
        }))
    }

    fn moves(&self) -> bool {
        !self.moved.is_empty()
    }

    /// An emergency cannot wait for an apply, and an earlier agent lacks parts of the repair. `steps` follow.
    fn update_agents(&self, cluster: &Cluster<Config>, steps: &[Planned], plan: &mut Plan) {
        let Self { addon, keeper, .. } = *self;
        let updated: &[&str] = match self.moves() || self.lacks_majority {
            true => &[AGENT, CONTROLLER],
            false => &[CONTROLLER],
        };
        let written = (self.moves()).then(|| settings::Settings::new(cluster, &addon.offer.api));
        // A snapshot of etcd can be older than the accounts of the agent. Without them, no controller fences the old machines.
        let issued = (self.lacks_majority && !steps.is_empty()).then(|| {
            let folder = plan.directory("folder", keeper, units::FOLDER, 0o755);
            let answers = lost::look(cluster, addon).known().is_some();
            let folder = folder.later_unless(answers, "the API answers");
            apply::create_accounts(cluster, addon, &folder, plan)
        });
        for node in &self.running {
            let mut own = units::of(cluster, node);
            own.retain(|it| updated.contains(it));
            let issued = issued.as_ref().map(|it| (keeper, it));
            let restarted = update(node, &self.facts, &own, written.as_ref(), issued, plan);
            for step in steps {
                step.clone().after(&restarted);
            }
        }
    }
}

/// The repair opens the storage for the new address. A fence follows only when the machine reports to the API again, and
/// its old pods would write in between.
fn require_no_writer(
    cluster: &Cluster<Config>,
    leader: &Node,
    moved: &[&Node],
) -> Result<(), Problem> {
    let files = cluster.ask_each(
        settings::nodes(cluster),
        probe::content(format!("{STATE}/fences.json"), 65_536),
    );
    let read = |file: &Option<FileFact>| serde_json::from_str(&file.as_ref()?.text()).ok();
    let stored: Vec<BTreeMap<String, Lost>> =
        files.known().filter_map(|(_, it)| read(it)).collect();
    for node in moved {
        let mut fences = stored.iter().filter_map(|it| it.get(&node.name));
        if let Some(fence) = fences.find(|it| !it.has_address(&node.address)) {
            lift::require_boot(cluster, leader, node, &node.name, fence)?;
        }
    }
    Ok(())
}

/// Runs these units with today's program. Without `written`, the settings stay as they are. `issued`: the node
/// with new tokens, and the step that saves them.
fn update(
    node: &Node,
    facts: &Facts,
    own: &[&str],
    written: Option<&settings::Settings>,
    issued: Option<(&Node, &Planned)>,
    plan: &mut Plan,
) -> Vec<Planned> {
    if own.is_empty() {
        return Vec::new();
    }
    let (mut files, mut paths) = (
        vec![apply::copy_program(node, facts.systems.of(node), plan)],
        vec![PROGRAM],
    );
    if let Some(written) = written {
        files.push(plan.file(
            "settings",
            node,
            file(units::SETTINGS).content(written.text.as_str()),
        ));
        files.push(
            plan.file(
                "at-start",
                node,
                file(units::AT_START).content(written.at_start(node)),
            )
            .after(&files),
        );
        paths.extend([units::SETTINGS, units::AT_START]);
    }
    Vec::from_iter(own.iter().map(|unit| {
        let token = issued.and_then(|(leader, issued)| {
            let (path, copied) = apply::copy_token(unit, leader, node, plan)?;
            Some((path, copied.after([issued])))
        });
        let (path, copied) = token.unzip();
        plan.service(&format!("run-{}", apply::verb(unit)), node, *unit)
            .newer_than(paths.iter().copied().chain(path))
            .after(&copied)
            .after(&files)
            .provides(milestone::AGENT_RUNNING)
    }))
}

/// Releases the pods of the machines that are `gone`. The controller never does that by itself for most of the nodes.
fn give_up(
    cluster: &Cluster<Config>,
    addon: Addon<'_>,
    facts: &Facts,
    gone: &[&Node],
    plan: &mut Plan,
) -> Vec<Planned> {
    let (leader, state) = (addon.leader, lost::look(cluster, addon));
    let (mut steps, mut lifts, mut machines) = (Vec::new(), Vec::new(), String::new());
    for node in gone {
        let (name, Known(os)) = (&node.name, facts.systems.of(node)) else {
            continue;
        };
        let lift_after = |has_happened, what, plan: &mut Plan| {
            (facts.stored_address(leader, node).as_ref() == Some(&node.address)).then(|| {
                lift::step(addon, name, plan)
                    .title(format!("lift the fence of {name} for its new machine"))
                    .later_unless(has_happened, what)
            })
        };
        let old = cluster.ask_node(leader, probe::get::<Boot>(name));
        // An interrupted apply was adding this node, or a snapshot is older than it.
        if old.is_known_and(|it| it.as_ref().is_none_or(|it| it.id == os.boot_id)) {
            // The storage nodes can still remember its fence, and tell the controller.
            let leads = state.is_known_and(|it| it.leader().is_some());
            let is_blocked =
                state.is_known_and(|it| it.lost.get(name).is_some_and(Lost::is_blocked));
            if !leads || is_blocked {
                lifts.extend(lift_after(leads, "a controller leads", plan));
            }
            continue;
        }
        machines += &format!("{name} {}\n", os.boot_id);
        let declared = plan
            .command(
                "give-up",
                leader,
                addon.kubectl(&["taint", "--overwrite", "node", name, lost::TAINT]),
            )
            .until(
                State::requests(leader),
                format!("{name} is fenced"),
                FENCED_S,
            )
            .about(node)
            .title(format!(
                "declare that the old {name} is off, and release its volumes"
            ))
            .disrupts(Disruption::Data)
            .later_unless(old.known().is_some(), "the API answers");
        let is_fenced = state.is_known_and(|it| is_released(it, name));
        steps.extend(
            lift_after(is_fenced, "the old machine is fenced", plan)
                .map(|it| it.after([&declared])),
        );
        steps.push(declared);
    }
    if !steps.is_empty() && cluster.config.disks {
        for node in layout::all(cluster)
            .into_iter()
            .filter(|it| facts.systems.of(it).known().is_some())
        {
            let folder = plan.directory("state-folder", node, STATE, 0o755);
            let noted = plan
                .file(
                    "check-disks",
                    node,
                    file(CHECK_DISKS).content(machines.as_str()),
                )
                .after([&folder]);
            steps.push(noted.title("check each disk before its next pod starts"));
        }
    }
    Vec::from_iter(steps.into_iter().chain(lifts).map(|it| {
        it.needs_anywhere(milestone::KUBERNETES_INITIALISED)
            .provides(milestone::AGENT_RUNNING)
    }))
}

fn is_released(state: &State, node: &str) -> bool {
    state
        .lost
        .get(node)
        .is_some_and(|it| it.is_fenced() || it.replaced)
}

/// Evaluates `give-up`.
pub fn is_given_up(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match is_released(&State::of_goal(case)?, case.subject()) {
        true => met(),
        false => unmet("no controller has fenced it yet"),
    }
}
