//! Gives all members of the pool the same description of the volumes. glusterd rejects a peer whose checksum of it differs,
//! and a rejected node starts no bricks. Version 11 cannot receive it from version 10, and stores it without `nfs.disable`.

use crate::config::Config;
use crate::config::layout::Layout;
use crate::facts::description::{self, Description};
use crate::facts::identity::{self, Identity};
use crate::facts::pool::{self, error_line};
use crate::facts::server::Server;
use crate::facts::state::State;
use crate::facts::versions::{self, PACKAGE};
use arcus_sdk::prelude::*;
use std::cmp::Reverse;

const PROGRAM: &str = "/usr/local/sbin/arcus-gluster-description";
const ARCHIVE: &str = "/var/lib/glusterd/arcus-description.tar.gz";
/// The goal of a `pack` that drops the options of NFS.
const WITHOUT: &str = "it is packed without `nfs.disable`";
/// The title of the steps that drop them.
const FOR_BOTH: &str = "describe the volumes in a form that GlusterFS 10 and 11 accept";
/// The steps, each with its kind of action.
const VERBS: [(&str, &str); 5] = [
    ("description-program", "file"),
    ("pack", "job"),
    ("drop-nfs", "job"),
    ("description", "file"),
    ("take", "job"),
];
/// From this version on, glusterd has no NFS server.
const WITHOUT_NFS: u32 = 11;

fn rejections(server: &Server) -> usize {
    pool::rejections(server.known_peers())
}

/// Whether the nodes have different versions, or can get them: a node without GlusterFS has another system.
fn may_be_mixed(state: &State) -> bool {
    let servers = || state.servers.iter();
    let system = |it: &Server| it.os.known().map(|os| (os.id.clone(), os.version.clone()));
    let differs = |new: &Server| {
        servers()
            .filter_map(system)
            .any(|it| Some(it) != system(new))
    };
    versions::mixed(servers().map(|it| (it.node.name.as_str(), &it.version))).is_some()
        || servers().any(|it| it.version == Known(None) && differs(it))
}

/// For an apply, whose commands would fail or leave the node out.
pub fn refusal(state: &State) -> Result<(), Problem> {
    let Some(node) = pool::rejected(state.servers.iter().map(|it| (it.node, rejections(it))))
    else {
        return Ok(());
    };
    let message = format!(
        "the GlusterFS pool rejects {}, {}",
        node.name,
        pool::REJECTED
    );
    Err(problem("gluster.rejected", message).help("run `arcus repair`"))
}

/// The steps, if the pool needs them.
#[derive(Default)]
pub struct Agreement {
    /// They should follow the installation of a new node, and precede its join.
    pub packed: Vec<Planned>,
    /// They should follow the join, and precede each command for a volume.
    pub taken: Vec<Planned>,
}

/// For the volumes that exist. `joining`: the nodes that join the pool in this plan.
pub fn plan(states: &[State], joining: &[&Node], plan: &mut Plan) -> Result<Agreement, Problem> {
    let state = &states[0];
    let members = state
        .servers
        .iter()
        .filter(|it| !it.lacks_state() && it.volume().is_some());
    // Of equal ones, the model of the last round stays: only its steps are approved.
    let rank = |it: &Server| it.description.known().map(|it| (it.changes, it.is_packed));
    let Some(model) = members.min_by_key(|it| (rejections(it), Reverse(rank(it)))) else {
        return Ok(Agreement::default());
    };
    let (Known(wanted), is_mixed) = (&model.description, may_be_mixed(state)) else {
        return Ok(Agreement::default());
    };
    let drops_nfs = is_mixed && wanted.has_unused_nfs;
    let needs_it = |it: &&Server| {
        let is_in_pool = !it.known_peers().is_empty() || joining.contains(&it.node);
        let differs = it
            .description
            .is_known_and(|it| drops_nfs || !it.covers(wanted));
        it.node != model.node && (rejections(it) > 0 || is_mixed && is_in_pool && differs)
    };
    let mut others = Vec::from_iter(state.servers.iter().filter(needs_it));
    // The peers of a rejected node need no step once it has restarted.
    others.sort_by_key(|it| Reverse(rejections(it)));
    for other in others.iter().filter(|it| rejections(it) > 0) {
        states
            .iter()
            .try_for_each(|it| require_same_bricks(it, other.node, model.node))?;
    }
    if others.is_empty() && !drops_nfs {
        return Ok(Agreement::default());
    }
    let is_equal = |it: &&Server| drops_nfs && it.description.is_known_and(|it| it.covers(wanted));
    let (equal, others): (Vec<_>, Vec<_>) = others.into_iter().partition(is_equal);
    let [equal, others] = [equal, others].map(|it| Vec::from_iter(it.iter().map(|it| it.node)));
    let mut packed = vec![pack(state, model.node, &others, is_mixed, plan)];
    for node in equal {
        packed.push(drop_nfs(state, model.node, node, plan).after(&packed));
    }
    let is_packed = wanted.is_packed && !drops_nfs;
    let taken = others
        .iter()
        .map(|node| take(state, (model.node, node), &packed, is_packed, plan))
        .collect();
    Ok(Agreement { packed, taken })
}

/// For volumes that this plan creates. Once they exist, [`plan`] has the steps.
pub fn after_creation(state: &State, before: &[Planned], plan: &mut Plan) {
    if may_be_mixed(state) {
        let why = "the volumes exist";
        for Server { node, .. } in &state.servers {
            for (verb, kind) in VERBS {
                plan.deferred(verb, node, why, &[kind]).after(before);
            }
        }
    }
}

/// Another list of bricks can be the only record of their files.
fn require_same_bricks(state: &State, node: &Node, model: &Node) -> Result<(), Problem> {
    let words = |node| {
        Some(Vec::from_iter(
            state
                .server(node)
                .volume()?
                .bricks
                .iter()
                .map(|it| it.word()),
        ))
    };
    if words(node).is_none() || words(node) == words(model) {
        return Ok(());
    }
    let (volume, name, model) = (&state.layout.volume, &node.name, &model.name);
    let message = format!("{name} and {model} list different bricks for the volume {volume}");
    Err(problem("gluster.rejected", message).help(format!(
        "compare `gluster volume info {volume}` on both; on the one that is wrong, stop glusterd, rename /var/lib/glusterd, and run `arcus repair`"
    )))
}

fn program(node: &Node, plan: &mut Plan) -> Planned {
    let program = file(PROGRAM).content(include_str!("description.sh"));
    plan.file("description-program", node, program.mode(0o700))
}

/// `others`: the nodes that will take the description.
fn pack(state: &State, model: &Node, others: &[&Node], is_mixed: bool, plan: &mut Plan) -> Planned {
    let (argv, title, goal) = match is_mixed {
        true => (&[PROGRAM, "drop", "pack"][..], FOR_BOTH, WITHOUT),
        false => (
            &[PROGRAM, "pack"][..],
            "pack the description of the volumes",
            "it is packed",
        ),
    };
    let mut requests = ask_pool(state, model);
    requests.extend(probe::package(PACKAGE).on_each(others.iter().copied().chain([model])));
    let written = program(model, plan);
    plan.job("pack", model, argv.iter().copied())
        .until(requests, goal, pool::CONNECT_S)
        .title(title)
        .after([&written])
}

/// For a member that has the description which the model had before its `pack`. Until then, they reject each other.
fn drop_nfs(state: &State, model: &Node, node: &Node, plan: &mut Plan) -> Planned {
    follow(state, (model, node), ("drop-nfs", "drop"), plan).title(FOR_BOTH)
}

fn take(
    state: &State,
    (model, node): (&Node, &Node),
    packed: &[Planned],
    is_packed: bool,
    plan: &mut Plan,
) -> Planned {
    // Only the next plan sees the archive, and which nodes have received the description by themselves.
    let later = |step: Planned| step.later_unless(is_packed, "the description is packed");
    let archive = file(ARCHIVE).from_node(model, ARCHIVE).mode(0o600);
    let copied = later(plan.file("description", node, archive)).after(packed);
    let title = format!(
        "take the description of the volumes from {}, and restart glusterd",
        model.name
    );
    later(follow(state, (model, node), ("take", "take"), plan).title(title)).after([&copied])
}

/// The step `verb` runs the program with `word`, until the node has the model's description.
fn follow(
    state: &State,
    (model, node): (&Node, &Node),
    (verb, word): (&str, &str),
    plan: &mut Plan,
) -> Planned {
    let written = program(node, plan);
    let mut requests = vec![description::ask().on(model)];
    requests.extend(ask_pool(state, node));
    let goal = "its peers accept its description";
    plan.job(verb, node, [PROGRAM, word])
        .until(requests, goal, pool::CONNECT_S)
        // With a group, it is probed again just before it runs.
        .group("description")
        .after([&written])
}

/// The peers, ids and descriptions of all nodes that answer, `first` first.
fn ask_pool(state: &State, first: &Node) -> Vec<Request> {
    let others = state
        .servers
        .iter()
        .filter(|it| it.node != first && it.os.known().is_some());
    let nodes = Vec::from_iter([first].into_iter().chain(others.map(|it| it.node)));
    let mut requests = pool::ask().on_each(nodes.clone());
    requests.extend(identity::ask().on_each(nodes.clone()));
    requests.extend(description::ask().on_each(nodes));
    requests
}

fn answers<'c>(case: &Case<'c>, id: &str) -> impl Iterator<Item = (&'c str, &'c Output)> + use<'c> {
    let all = case.answers(|it| matches!(&it.probe, Probe::Query(it) if it.id == id));
    all.into_iter()
        .filter_map(|(node, answer)| Some((node, answer.ok()?)))
}

fn is_in_pool(case: &Case<'_>, node: &str) -> bool {
    answers(case, "peers")
        .any(|it| it.0 == node && pool::peers(it.1).is_some_and(|it| !it.is_empty()))
}

/// Evaluates `take`: the node has the description, and is connected to all others that have it. They must say so, too:
/// after a restart of its glusterd, they need some seconds more, and list none of its bricks until then.
pub fn is_taken(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let wanted = Description::of(case.query("description")?);
    let has_it = |node: &str| {
        answers(case, "description").any(|it| it.0 == node && Description::of(it.1).covers(&wanted))
    };
    if !has_it(case.subject()) {
        return unmet("it has another description");
    }
    let (own, identity) = (case.query("peers")?, Identity::of_case(cluster, case));
    pool::peers(own).ok_or_else(|| error_line(own))?;
    let views = answers(case, "peers")
        .filter(|it| has_it(it.0) && is_in_pool(case, it.0))
        .filter_map(|(node, output)| Some((node, pool::peers(output)?)));
    pool::see_each_other(&identity, case.subject(), &Vec::from_iter(views))?;
    met()
}

/// Evaluates `drop-nfs`.
pub fn is_without_nfs(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let mut own = answers(case, "description").filter(|it| it.0 == case.subject());
    match own.any(|it| Description::of(it.1).has_unused_nfs) {
        true => unmet("it has `nfs.disable`"),
        false => is_taken(cluster, case),
    }
}

/// Evaluates `pack`. It also refuses a new node, whose version is known only after its installation.
pub fn is_packed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let own = Description::of(case.query("description")?);
    let mut majors = Vec::new();
    for (node, version) in
        case.answers::<Option<String>>(|it| matches!(it.probe, Probe::Package(_)))
    {
        majors.extend(
            version?
                .as_deref()
                .and_then(versions::major)
                .map(|it| (node, it)),
        );
    }
    let level = case
        .file(identity::INFO)?
        .as_ref()
        .and_then(identity::level);
    let needed = level.unwrap_or_default() / 10_000;
    for (node, major) in majors
        .into_iter()
        .filter(|it| it.0 != case.subject() && !is_in_pool(case, it.0))
    {
        let help = format!("install the system of the other storage nodes on {node}");
        let refusal = |why: String| {
            problem(
                "gluster.version",
                format!("the pool would reject {node}, which has GlusterFS {major}: {why}"),
            )
        };
        if major < needed {
            return will_fail(refusal(format!("it needs {needed}")).help(help));
        }
        if major >= WITHOUT_NFS && own.has_used_nfs {
            let name = Layout::of(cluster)?.volume;
            return will_fail(refusal("a volume uses the NFS server, which that version lacks".into()).help(format!(
                "{help}; or, if nobody uses that server, run `gluster volume set {name} nfs.disable on`"
            )));
        }
    }
    if !own.is_packed || own.has_unused_nfs && case.expect == WITHOUT {
        return unmet("its archive is not up to date");
    }
    let output = case.query("peers")?;
    pool::peers(output).map_or_else(|| unmet(error_line(output)), |_| met())
}
