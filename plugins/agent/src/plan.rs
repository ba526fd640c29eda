//! Installs the agent on its nodes, and removes it from one.

use crate::config::Config;
use crate::state::State;
use crate::units::{self, AGENT, CONTROLLER, FOLDER, PROGRAM, VOLUMES};
use crate::{changes, lift, objects, settings, verify};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::{api, layout};
use arcus_sdk::{DISK_DIRECTORY, prelude::*};

pub const OBJECTS: &str = "/etc/arcus-agent/objects.yaml";
/// Time in seconds until a new agent reports, and a controller leads.
const WORKS_S: u32 = 120;

object! {
    struct Class in "storage.k8s.io/v1/storageclasses" {
        name: String = "metadata.name",
        default: String = "metadata.annotations[storageclass.kubernetes.io/is-default-class]",
    }
}

survey! {
    /// `has_place`: the storage offers a place for disks.
    struct Facts(cluster: &Cluster<Config>, addon: Addon<'_>, has_place: bool) {
        credentials: Observed<Output> = survey::one(addon.leader, addon.query("credentials")),
        systems: PerNode<Observed<Os>> = survey::each(settings::nodes(cluster), probe::os()),
        agents: PerNode<Observed<Option<ServiceFact>>> = survey::each(settings::nodes(cluster), probe::service(AGENT)),
        volumes: Observed<Option<ServiceFact>> = survey::one(addon.leader, probe::service(VOLUMES)),
        had: serde_json::Value = survey::one(addon.leader, changes::ask()),
        classes: Observed<Vec<Class>> = survey::one(addon.leader, probe::list::<Class>()),
        tools: PerNode<Observed<Output>> =
            survey::each(layout::all(cluster).into_iter().filter(|_| cluster.config.disks), probe::query("disk-tools", [])),
        settings: PerNode<Observed<Option<FileFact>>> =
            survey::each(layout::all(cluster).into_iter().filter(|_| has_place), probe::content(units::SETTINGS, 65536)),
        mounts: PerNode<Observed<Vec<Mounted>>> =
            survey::each((!has_place && shared::attached(cluster).is_some()).then_some(addon.leader), probe::mounts()),
    }
}

pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    let addon = Addon::with_file(cluster, OBJECTS)?;
    let (leader, nodes) = (addon.leader, settings::nodes(cluster));
    let has_place = settings::disk_directory(cluster).is_some();
    let mut facts = cluster.survey(Facts::ask(cluster, addon, has_place));
    // A first apply that stops before Kubernetes leaves settings that no application has used.
    let is_off = |unit: &Option<ServiceFact>| unit.as_ref().is_none_or(|it| !it.enabled);
    if facts.classes.problem().is_some() && facts.agents.of(leader).is_known_and(is_off) {
        facts.had = serde_json::Value::Null;
    }
    let mut refusals = Vec::from_iter(hidden_place(&facts.mounts));
    refusals.extend(lacks_devices(&facts.tools));
    refusals.extend(other_default_class(cluster, &facts));
    refusals.extend(volumes_switched_off(cluster, &facts));
    refusals.extend(changes::moved_directory(cluster, leader, &facts.had));
    if !refusals.is_empty() {
        return Err(refusals);
    }
    let no_fence = verify::missing_fence(cluster);
    // So far, Kubernetes has moved these pods after five minutes.
    let begins_to_hold = no_fence.is_some() && facts.had["fast-failover"] == false;
    if let Some(why) = no_fence {
        plan.warn(problem("agent.no-fence", why).help(verify::WITHOUT_FENCE));
    }
    let lost = changes::lost_addresses(cluster, leader, &facts.had);
    lost.iter().for_each(|it| plan.warn(it.clone()));

    let written = settings::Settings::new(cluster, &addon.offer.api);
    let (systems, agents) = (&facts.systems, &facts.agents);
    let installed: Vec<Planned> = (nodes.iter())
        .map(|node| {
            let step = install(cluster, node, systems.of(node), &written.text, plan);
            let step = step.after(&install_tools(node, &facts.tools, plan));
            let step = match begins_to_hold && layout::is_control_plane(node) {
                true => step
                    .title("let stateful pods of a lost node wait for `arcus node fence`")
                    .disrupts(Disruption::Outage),
                false => step,
            };
            // An agent that learns of the place before it exists would take the storage for broken.
            let step = match is_place_new(&facts.settings, node) {
                true => step.needs(milestone::STORAGE_MOUNTED, [*node]),
                false => step,
            };
            let at_start = file(units::AT_START).content(written.at_start(node));
            let step = plan.file("at-start", node, at_start).after([&step]);
            match lost.is_some() && layout::is_control_plane(node) {
                true => step.disrupts(Disruption::Outage),
                false => step,
            }
        })
        .collect();
    let own = nodes.iter().position(|node| node.name == leader.name);
    let own = own.map(|place| &installed[place]).ok_or_else(|| {
        let message = format!(
            "{} has `kubectl`, but is no node of Kubernetes",
            leader.name
        );
        problem("agent.outside", message).help("give it the role `control-plane`")
    })?;
    let issued = create_accounts(cluster, addon, own, plan);
    let bare = lift::without_agent(cluster, agents);
    let controllers = nodes.iter().zip(&installed).filter(|(node, _)| {
        layout::is_control_plane(node) && systems.of(node).known().is_some() && !bare.contains(node)
    });
    let controllers = Vec::from_iter(controllers.map(|(_, step)| step.clone()));
    let lifted = lift::replaced(cluster, addon, &bare, Some(&controllers), plan)?;
    // After a restore of etcd, a node and the leader can have the same invalid token.
    let has_old_tokens = facts.credentials.is_known_and(|it| !it.is_ok());
    for (node, installed) in nodes.iter().zip(&installed) {
        let is_new = !(agents.of(node)).is_known_and(|it| it.as_ref().is_some_and(|it| it.enabled));
        let started = run(
            cluster,
            leader,
            node,
            is_new,
            is_new || !has_old_tokens,
            [installed, &issued],
            plan,
        );
        // A new agent would end the fence that has its name.
        for step in started.iter().filter(|_| is_new) {
            step.clone().after(&lifted);
        }
        let requests = State::requests(leader);
        let works = plan
            .wait("works", node, requests, "the agent reports", WORKS_S)
            .provides(milestone::AGENT_RUNNING)
            .after(&started);
        // The objects are in sync while a node joins again, so their step does not delay this one.
        if layout::runs_pods(node) {
            works.needs(milestone::KUBERNETES_JOINED, [*node, leader]);
        }
    }
    Ok(())
}

/// Applies the objects, and saves the tokens on the leader. Returns the last step.
pub fn create_accounts(
    cluster: &Cluster<Config>,
    addon: Addon<'_>,
    after: &Planned,
    plan: &mut Plan,
) -> Planned {
    let objects = (OBJECTS, objects::text(cluster));
    let applied = addon
        .apply(cluster, objects, &objects::PRUNE, after, plan)
        .title("create the accounts and classes of the agent");
    let kubeconfig = addon.offer.kubeconfig.as_str();
    plan.command(
        "issue",
        addon.leader,
        [PROGRAM, "credentials", "write", kubeconfig],
    )
    .until(
        [
            addon.query("credentials").on(addon.leader),
            addon.query("difference").on(addon.leader),
        ],
        "each account of the agent has its token in a file",
        30,
    )
    .title("save the tokens of the agent")
    .timeout_s(120)
    .after([&applied])
}

/// With `--only agent`, the refusal of the storage is only a warning.
fn hidden_place(mounts: &PerNode<Observed<Vec<Mounted>>>) -> Option<Problem> {
    let has_place = |all: &Vec<Mounted>| all.iter().any(|it| it.target == DISK_DIRECTORY);
    let (node, _) = mounts.iter().find(|it| it.1.is_known_and(has_place))?;
    let message = format!(
        "{node} mounts {DISK_DIRECTORY}, but the cluster file has no place for disks; pods would not find theirs"
    );
    let help = "write the setting of the storage again, such as `shards: true`";
    Some(problem("agent.hidden-disks", message).help(help))
}

/// Whether the node has settings without the place for disks. `written` has only the nodes that get that place.
fn is_place_new(written: &PerNode<Observed<Option<FileFact>>>, node: &Node) -> bool {
    let file = written.get(&node.name).and_then(|it| it.known()?.as_ref());
    file.is_some_and(|it| !it.text().contains("\"disk-directory\""))
}

/// Minimal systems lack some of the programs for disks.
fn install_tools(
    node: &Node,
    answers: &PerNode<Observed<Output>>,
    plan: &mut Plan,
) -> Vec<Planned> {
    let answer = answers.get(&node.name).and_then(Observed::known);
    let missing = answer.map(|it| it.text().to_string()).unwrap_or_default();
    let names = ["e2fsprogs", "tar"].into_iter();
    let names = names.filter(|name| missing.lines().any(|it| it == *name));
    names.map(|it| plan.package(it, node, it)).collect()
}

/// What disks need of the kernel. `answers` also names the packages that a node lacks.
fn lacks_devices(answers: &PerNode<Observed<Output>>) -> Vec<Problem> {
    let of = |(node, answer): (&str, &Observed<Output>)| {
        let text = answer.known()?.text();
        let missing = Vec::from_iter(text.lines().filter(|it| it.starts_with('/'))).join(", ");
        let help = "run `modprobe -a loop fuse` there, or write `disks: false`";
        let message = format!("disks need {missing} on {node}");
        (!missing.is_empty()).then(|| {
            problem("agent.disk-tools", message)
                .on(node)
                .at("/disks")
                .help(help)
        })
    };
    answers.iter().filter_map(of).collect()
}

/// Kubernetes would use the newer of two default classes.
fn other_default_class(cluster: &Cluster<Config>, facts: &Facts) -> Option<Problem> {
    let is_wanted = cluster.config.volumes && cluster.config.default_class;
    let is_other = |it: &&Class| is_wanted && it.default == "true" && it.name != objects::CLASS;
    let other = &facts.classes.known()?.iter().find(is_other)?.name;
    let message = format!("Kubernetes already has the default storage class `{other}`");
    Some(problem("agent.default-class", message).at("/volumes").help(format!(
        "to keep that one, write `default-class: false` below `agent`; or run `kubectl annotate storageclass {other} storageclass.kubernetes.io/is-default-class-`"
    )))
}

/// Without the driver, pods with volumes could neither start nor end. The unit shows that the class is the agent's.
fn volumes_switched_off(cluster: &Cluster<Config>, facts: &Facts) -> Option<Problem> {
    let class = objects::CLASS;
    facts.classes.known()?.iter().find(|it| it.name == class)?;
    if cluster.config.volumes || !facts.volumes.is_known_and(Option::is_some) {
        return None;
    }
    let message = format!(
        "`volumes` cannot change from true to false while the storage class `{class}` exists: pods would lose their volumes"
    );
    let help = format!(
        "set `volumes: true`; or delete the claims of this class, wait until their volumes are gone, and run `kubectl delete storageclass {class}`"
    );
    let refusal = problem("agent.volumes-in-use", message);
    Some(refusal.at("/volumes").help(help))
}

pub fn copy_program(node: &Node, os: &Observed<Os>, plan: &mut Plan) -> Planned {
    let artifact = match os.known().map(|os| os.arch.as_str()) {
        Some("aarch64") => "agent-arm64",
        Some("x86_64") | None => "agent-amd64",
        Some(other) => {
            let message = format!(
                "the agent runs on x86_64 and aarch64, and {} is {other}",
                node.name
            );
            let help = "remove `failover` and `agent` from the cluster file";
            plan.problem(problem("agent.architecture", message).on(node).help(help));
            "agent-amd64"
        }
    };
    let program = file(PROGRAM).artifact(artifact).mode(0o755);
    plan.file("program", node, program).known(os).timeout_s(600)
}

/// Copies the program and the settings. Returns the last step.
fn install(
    cluster: &Cluster<Config>,
    node: &Node,
    os: &Observed<Os>,
    settings: &str,
    plan: &mut Plan,
) -> Planned {
    let mut done = vec![
        copy_program(node, os, plan),
        plan.directory("folder", node, FOLDER, 0o755),
    ];
    if settings::fence(cluster).is_some() || cluster.fast_failover {
        done.push(plan.package("nftables", node, "nftables"));
    }
    plan.file("settings", node, file(units::SETTINGS).content(settings))
        .after(&done)
}

/// The part of a unit's name that its steps have as their verb.
pub fn verb(unit: &str) -> &str {
    unit.trim_start_matches("arcus-")
        .trim_end_matches(".service")
}

/// The path of this unit's token, and the step that copies it from `leader`.
pub fn copy_token(
    unit: &str,
    leader: &Node,
    node: &Node,
    plan: &mut Plan,
) -> Option<(&'static str, Planned)> {
    let (path, account) = match unit {
        AGENT => (units::NODE_TOKEN, objects::account(node)),
        CONTROLLER => (units::CONTROLLER_TOKEN, objects::CONTROLLER.to_owned()),
        _ => return None,
    };
    let token = file(path).from_node(leader, format!("{FOLDER}/issued/{account}.json"));
    Some((
        path,
        plan.file(&format!("{}-token", verb(unit)), node, token.mode(0o600)),
    ))
}

/// Copies the tokens from `leader`, and runs the units.
fn run(
    cluster: &Cluster<Config>,
    leader: &Node,
    node: &Node,
    is_new: bool,
    has_tokens: bool,
    after: [&Planned; 2],
    plan: &mut Plan,
) -> Vec<Planned> {
    let storage = settings::fence(cluster).map_or(&[][..], |fence| &fence.units);
    let mut started = Vec::new();
    for unit in units::of(cluster, node) {
        let text = match unit {
            AGENT => units::agent(node, storage),
            CONTROLLER => units::controller(node),
            _ => units::volumes(),
        };
        let verb = verb(unit);
        let mut before = vec![plan.file(&format!("{verb}-unit"), node, text.file(unit))];
        if let Some((_, copied)) = copy_token(unit, leader, node, plan) {
            before.push(
                copied
                    .later_unless(has_tokens, "the tokens are saved")
                    .after(after),
            );
        }
        let mut runs = plan
            .service(&format!("run-{verb}"), node, unit)
            .newer_than(units::restarted_by(unit))
            .after(before.iter().chain(after));
        // Otherwise both would mount the directory. Later it must not wait: a fenced node needs its agent to mount.
        if is_new && shared::attached(cluster).is_some_and(|it| it.nodes.contains(&node.name)) {
            runs = runs.needs(milestone::STORAGE_MOUNTED, [node]);
        }
        started.push(runs);
    }
    started
}

/// Evaluates `issue`. The tokens of new accounts do not exist until the objects do.
pub fn is_issued(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    arcus_kubernetes::addon::is_same(case.query("difference")?)?;
    match case.query("credentials")? {
        checked if checked.is_ok() => met(),
        checked => unmet(api::reason(checked)),
    }
}

/// Evaluates `works`.
pub fn works(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    let state = State::of_node(case, node)?;
    if !state.reports(node) {
        return unmet(verify::NO_REPORT);
    }
    if layout::is_control_plane(node) && state.leader().is_none() {
        return unmet(verify::NO_LEADER);
    }
    match verify::needs_driver(cluster, node) && !state.report(node).registered {
        true => unmet(verify::NO_DRIVER),
        false => met(),
    }
}

/// Stops the agent of a node that leaves, before its storage is unmounted. The next apply deletes its account.
pub fn remove_node(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) {
    if !settings::nodes(cluster).contains(&node) {
        return;
    }
    let services = cluster.ask_node(node, units::ask(cluster, node));
    let stopped = stop(node, &services, plan);
    for (verb, path) in [
        ("forget-token", units::NODE_TOKEN),
        ("forget-controller", units::CONTROLLER_TOKEN),
    ] {
        plan.absent(verb, node, path).after(&stopped);
    }
}

/// Stops and disables the units of a node.
pub fn stop(node: &Node, services: &units::Services, plan: &mut Plan) -> Vec<Planned> {
    let mut stopped = Vec::new();
    for (&unit, found) in services {
        if !found.is_known_and(Option::is_none) {
            let step = plan.service(&format!("stop-{}", verb(unit)), node, unit);
            stopped.push(step.stopped().disabled());
        }
    }
    stopped
}
