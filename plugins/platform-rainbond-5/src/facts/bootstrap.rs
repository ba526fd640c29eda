//! Finds the *bootstrap* node: the manager that Rainbond is installed from. It keeps the playbooks and the console, and adds all others.
//!
//! A second `grctl init` would destroy a running cluster. So the decision never depends on the order of the cluster file alone, and a
//! manager that does not answer never counts as empty.

use crate::config::console::Database;
use crate::config::version::Version;
use crate::config::{Config, Install, member, paths};
use crate::facts::grctl::{self, Listed};
use crate::facts::leftovers;
use arcus_sdk::prelude::*;

/// The bootstrap node and its state.
pub struct BootstrapNode<'a> {
    pub node: &'a Node,
    /// State of its installation.
    pub stage: Stage,
    /// Nodes that Rainbond lists. Known to be empty before the installation.
    pub nodes: Observed<Vec<Listed>>,
    /// Rows of the console's database with the data centres.
    pub regions: Observed<Output>,
    /// Patch release of its `grctl`, if that prints one.
    pub patch: Option<u32>,
}

impl BootstrapNode<'_> {
    /// The id that Rainbond uses for a node, or will use.
    pub fn uid(&self, cluster: &Cluster<Config>, node: &Node) -> String {
        let listed = self
            .nodes
            .known()
            .and_then(|nodes| grctl::at(nodes, &node.address));
        // A node that was added by hand may have another id.
        listed.map_or_else(
            || cluster.stable_uuid(&format!("node/{}", node.name)),
            |listed| listed.uid.clone(),
        )
    }

    /// Whether Rainbond lists a node as installed.
    pub fn has_installed(&self, node: &Node) -> bool {
        self.nodes.is_known_and(|nodes| {
            grctl::at(nodes, &node.address).is_some_and(|listed| listed.status.is_installed())
        })
    }
}

/// State of the installation of the bootstrap node.
#[derive(Debug, Clone, PartialEq)]
pub enum Stage {
    /// Every manager answered, and none has data of a cluster.
    Bare,
    /// `grctl init` is running.
    Running,
    /// `grctl init` was successful.
    Done,
    /// This manager did not answer, and Rainbond may have been installed from it.
    Unknown(Problem),
}

impl Stage {
    /// For steps that must wait until the state is known.
    pub fn known(&self) -> Observed<()> {
        match self {
            Stage::Unknown(problem) => Unknown(problem.clone()),
            _ => Known(()),
        }
    }
}

probes! {
    /// The success file of `init`, what an unfinished one leaves behind, and its job.
    struct Traces(node: &Node) {
        mark: Observed<Option<FileFact>> = probe::content(paths::MARK, 64),
        id: Observed<Option<FileFact>> = probe::file(paths::NODE_ID),
        init: Observed<Option<DirectoryFact>> = probe::directory(paths::INIT),
        etcd: Observed<Option<DirectoryFact>> = probe::directory(paths::ETCD),
        job: Observed<Option<JobFact>> = probe::job(format!("init:{}", node.name)),
    }

    struct Reports(cluster: &Cluster<Config>) {
        nodes: Observed<Output> = probe::query("nodes", []),
        regions: Observed<Output> = Database::of(cluster).regions(),
        version: Observed<Output> = probe::query("version", []),
    }
}

survey! {
    struct Search(cluster: &Cluster<Config>, guess: &Node) {
        states: PerNode<Traces> = survey::each_of(member::managers(cluster), Traces::ask),
        reports: Reports = survey::one(guess, Reports::ask(cluster)),
    }
}

/// Finds the bootstrap node. `Err`: no plan is possible.
pub fn find(cluster: &Cluster<Config>) -> Result<BootstrapNode<'_>, Problem> {
    let managers = member::managers(cluster);
    let named = cluster
        .config
        .init_node
        .as_deref()
        .and_then(|name| cluster.node(name));
    let Some(guess) = named.or_else(|| managers.first().copied()) else {
        return Err(problem("rainbond.no-manager", "the cluster has no manager"));
    };
    let Search { states, reports } = cluster.survey(Search::ask(cluster, guess));

    let (node, stage) = find_stage(cluster, &managers, guess, &states)?;
    // The first guess is nearly always right, and then this needs no second round trip.
    let reports = match node.name == guess.name {
        true => reports,
        false => cluster.ask_node(node, Reports::ask(cluster)),
    };
    let version = reports.version.known().map(OutputText::text);
    if let Some(line) = version.as_deref().and_then(Version::of_grctl) {
        check_version(cluster, node, &line, "grctl has the version")?;
    }
    let nodes = match (&stage, reports.nodes) {
        (Stage::Bare | Stage::Running, _) => Known(Vec::new()),
        (Stage::Unknown(problem), _) => Unknown(problem.clone()),
        (Stage::Done, Known(output)) => match grctl::nodes(&output) {
            Ok(nodes) => Known(nodes),
            Err(why) => Unknown(problem("rainbond.api-silent", why).on(node).retryable()),
        },
        (Stage::Done, Unknown(problem)) => Unknown(problem),
    };
    Ok(BootstrapNode {
        node,
        stage,
        nodes,
        regions: reports.regions,
        patch: version.as_deref().and_then(Version::patch),
    })
}

fn find_stage<'a>(
    cluster: &'a Cluster<Config>,
    managers: &[&'a Node],
    guess: &'a Node,
    states: &PerNode<Traces>,
) -> Result<(&'a Node, Stage), Problem> {
    let marked: Vec<&Node> = managers
        .iter()
        .copied()
        .filter(|node| states.of(node).mark.is_known_and(Option::is_some))
        .collect();
    if let [one, other, ..] = marked.as_slice() {
        let message = format!(
            "{} and {} were both installed as a first node, so these are two clusters",
            one.name, other.name
        );
        return Err(problem("rainbond.two-clusters", message)
            .help("delete the nodes of one cluster from the file, or reset them"));
    }
    if let Some(node) = marked.first().copied() {
        check_init_node(cluster, node, "is the node that was installed first")?;
        if let Some(Some(mark)) = states.of(node).mark.known()
            && let Some(line) = Version::line(&mark.text())
        {
            check_version(cluster, node, &line, "the installed version is")?;
        }
        return Ok((node, Stage::Done));
    }
    let running = |node: &&&Node| {
        states
            .of(node)
            .job
            .is_known_and(|job| job.as_ref().is_some_and(|job| job.running))
    };
    if let Some(node) = managers.iter().find(running).copied() {
        check_init_node(cluster, node, "is being installed as the first node")?;
        return Ok((node, Stage::Running));
    }
    // Rainbond may have been installed from any manager that does not answer.
    let unanswered = |node: &Node| match &states.of(node).mark {
        Unknown(problem) => Some(Problem {
            node: Some(node.name.clone()),
            ..problem.clone()
        }),
        Known(_) => None,
    };
    if let Some(problem) =
        unanswered(guess).or_else(|| managers.iter().find_map(|node| unanswered(node)))
    {
        let silent = managers
            .iter()
            .copied()
            .find(|node| problem.node.as_deref() == Some(&node.name));
        // If another manager has etcd data, the bootstrap node is one of those that do not answer.
        let node = if managers
            .iter()
            .any(|node| leftover(cluster, states.of(node)).is_some())
        {
            silent.unwrap_or(guess)
        } else {
            guess
        };
        return Ok((node, Stage::Unknown(problem)));
    }
    let data_on = |node: &'a Node| Some((node, leftover(cluster, states.of(node))?));
    let with_data: Vec<(&Node, &str)> = managers.iter().copied().filter_map(data_on).collect();
    let [(node, what), ..] = with_data.as_slice() else {
        return Ok((guess, Stage::Bare));
    };
    let holders: Vec<&Node> = with_data.iter().map(|(node, _)| *node).collect();
    if let Some(problem) = leftovers::running_cluster(cluster, &holders) {
        return Err(problem);
    }
    let Traces { id, job, .. } = states.of(node);
    let job = job.known().and_then(Option::as_ref);
    // A manager that joined later has etcd data, but never ran `init`.
    let is_guess = node.name == guess.name;
    let ran_init = job.is_some() || is_guess && id.is_known_and(Option::is_some);
    if !ran_init {
        return Err(leftovers::leftover_data(node, what));
    }
    // The order of the managers can have changed since.
    let log = cluster.ask_one(node, probe::query("fail-log", []));
    Err(leftovers::unfinished_init(cluster, node, what, job, &log))
}

/// What an unfinished `init` or an earlier cluster left on a manager.
fn leftover(cluster: &Cluster<Config>, answers: &Traces) -> Option<&'static str> {
    let Traces { id, init, etcd, .. } = answers;
    let has_entries = |observed: &Observed<Option<DirectoryFact>>| {
        observed.is_known_and(|fact| fact.as_ref().is_some_and(|fact| fact.entries > 0))
    };
    if has_entries(etcd) {
        return Some(paths::ETCD);
    }
    if id.is_known_and(Option::is_some) {
        return Some(paths::NODE_ID);
    }
    // An unpacked offline bundle writes there before `init`.
    (cluster.config.install == Install::Online && has_entries(init)).then_some(paths::INIT)
}

fn check_init_node(cluster: &Cluster<Config>, node: &Node, how: &str) -> Result<(), Problem> {
    match &cluster.config.init_node {
        Some(name) if *name != node.name => {
            let message = format!("init-node is {name}, but {} {how}", node.name);
            Err(problem("rainbond.init-node-moved", message)
                .at("/init-node")
                .help(format!("write init-node: {}", node.name)))
        }
        _ => Ok(()),
    }
}

fn check_version(
    cluster: &Cluster<Config>,
    node: &Node,
    line: &str,
    how: &str,
) -> Result<(), Problem> {
    if line == cluster.config.version.word() {
        return Ok(());
    }
    let message = format!(
        "the file has version {}, but on {} {how} {line}",
        cluster.config.version, node.name
    );
    Err(problem("rainbond.version-differs", message)
        .on(node)
        .at("/version")
        .help(format!(
            "write version: \"{line}\"; Arcus does not upgrade Rainbond"
        )))
}
