//! Finds the *bootstrap* node: the manager that Rainbond is installed from. It keeps the playbooks and the console, and adds all others.
//!
//! A second `grctl init` would destroy a running cluster. So the decision never depends on the order of the cluster file alone, and a
//! manager that does not answer never counts as empty.

use crate::config::console::Database;
use crate::config::version::Version;
use crate::config::{Config, Install, init, member, paths};
use crate::facts::etcd;
use crate::facts::grctl::{self, Listed};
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

/// Probes for every manager: the success file, what an unfinished `init` leaves behind, and its job.
type ManagerProbes = (
    Ask<Option<FileFact>>,
    Ask<Option<FileFact>>,
    Ask<Option<DirectoryFact>>,
    Ask<Option<DirectoryFact>>,
    Ask<Option<JobFact>>,
);
type ManagerAnswers = <ManagerProbes as arcus_sdk::Probes>::Answers;
/// Probes for the bootstrap node.
type BootstrapProbes = (Ask<Output>, Ask<Output>, Ask<Output>);

fn manager_probes(node: &Node) -> ManagerProbes {
    (
        probe::content(paths::MARK, 64),
        probe::file(paths::NODE_ID),
        probe::directory(paths::INIT),
        probe::directory(paths::ETCD),
        probe::job(format!("init:{}", node.name)),
    )
}

fn bootstrap_probes(cluster: &Cluster<Config>) -> BootstrapProbes {
    (
        probe::query("nodes", []),
        Database::of(cluster).regions(),
        probe::query("version", []),
    )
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
    let mut batch = cluster.batch();
    let managers_ticket = batch.each_of(managers.iter().map(|node| (*node, manager_probes(node))));
    let first_ticket = batch.one(guess, bootstrap_probes(cluster));
    let mut got = batch.send();
    let (states, answers) = (got.take(managers_ticket), got.take(first_ticket));

    let (node, stage) = find_stage(cluster, &managers, guess, &states)?;
    // The first guess is nearly always right, and then this needs no second round trip.
    let answers = if node.name == guess.name {
        answers
    } else {
        cluster
            .ask_each([node], bootstrap_probes(cluster))
            .of(node)
            .clone()
    };
    let (nodes, regions, version) = answers;
    if let Some(line) = version
        .known()
        .and_then(|output| Version::of_grctl(&output.text()))
    {
        check_version(cluster, node, &line, "grctl has the version")?;
    }
    let nodes = match (&stage, nodes) {
        (Stage::Bare | Stage::Running, _) => Known(Vec::new()),
        (Stage::Unknown(problem), _) => Unknown(problem.clone()),
        (Stage::Done, Known(output)) => match grctl::nodes(&output) {
            Ok(nodes) => Known(nodes),
            Err(why) => Unknown(problem("rainbond.api-silent", why).on(node).retryable()),
        },
        (Stage::Done, Unknown(problem)) => Unknown(problem),
    };
    let patch = version
        .known()
        .and_then(|output| Version::patch(&output.text()));
    Ok(BootstrapNode {
        node,
        stage,
        nodes,
        regions,
        patch,
    })
}

fn find_stage<'a>(
    cluster: &'a Cluster<Config>,
    managers: &[&'a Node],
    guess: &'a Node,
    states: &PerNode<ManagerAnswers>,
) -> Result<(&'a Node, Stage), Problem> {
    let marked: Vec<&Node> = managers
        .iter()
        .copied()
        .filter(|node| states.of(node).0.is_known_and(Option::is_some))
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
        if let Some(Some(mark)) = states.of(node).0.known()
            && let Some(line) = Version::line(&mark.text())
        {
            check_version(cluster, node, &line, "the installed version is")?;
        }
        return Ok((node, Stage::Done));
    }
    let running = |node: &&&Node| {
        states
            .of(node)
            .4
            .is_known_and(|job| job.as_ref().is_some_and(|job| job.running))
    };
    if let Some(node) = managers.iter().find(running).copied() {
        check_init_node(cluster, node, "is being installed as the first node")?;
        return Ok((node, Stage::Running));
    }
    // Rainbond may have been installed from any manager that does not answer.
    let unanswered = |node: &Node| match &states.of(node).0 {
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
    if let Some(problem) = running_cluster(cluster, &holders) {
        return Err(problem);
    }
    let (_, id, _, _, job) = states.of(node);
    let job = job.known().and_then(Option::as_ref);
    // A manager that joined later has etcd data, but never ran `init`.
    let is_guess = node.name == guess.name;
    let ran_init = job.is_some() || is_guess && id.is_known_and(Option::is_some);
    if !ran_init {
        return Err(leftover_data(node, what));
    }
    // The order of the managers can have changed since.
    let logs = cluster.ask_each([*node], probe::query("fail-log", []));
    Err(unfinished_init(cluster, node, what, job, logs.of(node)))
}

/// Refuses to install a second cluster if managers belong to a running one whose bootstrap node is missing.
fn running_cluster(cluster: &Cluster<Config>, holders: &[&Node]) -> Option<Problem> {
    let mut batch = cluster.batch();
    let lists = batch.each_of(holders.iter().map(|node| (*node, etcd::ask_members(node))));
    let lists = batch.send().take(lists);
    let members_of = |node: &&Node| {
        Some((
            node.name.clone(),
            etcd::members(lists.of(node).known()?)
                .ok()
                .filter(|members| members.len() > 1)?,
        ))
    };
    let found: Vec<(String, Vec<etcd::Member>)> = holders.iter().filter_map(members_of).collect();
    let (_, members) = found.first()?;
    let names: Vec<&str> = found.iter().map(|(name, _)| name.as_str()).collect();
    let (takes, managers) = (
        if names.len() == 1 { "takes" } else { "take" },
        member::managers(cluster),
    );
    let strangers: Vec<&etcd::Member> = members
        .iter()
        .filter(|member| !managers.iter().any(|node| member.is(&node.address)))
        .collect();
    let never = "never run `grctl init` or `grctl reset` on these machines";
    let (code, message, help) = match strangers.as_slice() {
        [] => (
            "rainbond.mark-lost",
            format!(
                "{} {takes} part in a running etcd cluster, but no manager has the success file of the installer ({})",
                names.join(" and "),
                paths::MARK
            ),
            format!(
                "if only the file is lost, write it on the manager that has /opt/rainbond/rainbond-ansible: `echo {} > {}`; if the first manager was reinstalled, restore that folder from a backup first; {never}",
                cluster.config.version.word(),
                paths::MARK
            ),
        ),
        strangers => {
            let places: Vec<String> = strangers
                .iter()
                .map(|member| describe_member(cluster, member))
                .collect();
            (
                "rainbond.first-left-out",
                format!(
                    "{} {takes} part in a running etcd cluster with {}, but the file does not have the manager that Rainbond was installed from",
                    names.join(" and "),
                    places.join(" and ")
                ),
                format!(
                    "add that manager to the file again, with its old roles, even if the machine is lost; {never}"
                ),
            )
        }
    };
    Some(problem(code, message).help(help))
}

/// Describes a member of etcd that is no manager of the file.
fn describe_member(cluster: &Cluster<Config>, member: &etcd::Member) -> String {
    match cluster.nodes.iter().find(|node| member.is(&node.address)) {
        Some(node) => format!(
            "{} ({}, not a manager in the file)",
            node.name, node.address
        ),
        None => member.place().to_owned(),
    }
}

/// What an unfinished `init` or an earlier cluster left on a manager.
fn leftover(cluster: &Cluster<Config>, answers: &ManagerAnswers) -> Option<&'static str> {
    let (_, id, init, etcd, _) = answers;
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

/// Data of a cluster that may still be needed.
fn leftover_data(node: &Node, what: &str) -> Problem {
    let message = format!(
        "{} has data of a cluster ({what}), but no manager of the file has a finished installation",
        node.name
    );
    problem("rainbond.remains", message).on(node).help(format!(
        "if you deleted a manager from the file, add it again; if Rainbond was installed from {}, write its name as init-node; only if nobody needs the data, run `grctl reset` there and delete /opt/rainbond/.init and /opt/rainbond/data",
        node.name
    ))
}

/// Reports an `init` that did not finish. The operator decides how to continue: Arcus never runs `init` a second time by itself.
fn unfinished_init(
    cluster: &Cluster<Config>,
    node: &Node,
    what: &str,
    job: Option<&JobFact>,
    fail_log: &Observed<Output>,
) -> Problem {
    // With an external database the installer's logs may contain its password. It is redacted from the job's output.
    let log = fail_log
        .known()
        .filter(|output| output.status == 0 && cluster.config.database.is_none())
        .map(OutputText::text);
    let tail = job.map(JobText::text);
    let reason = log
        .as_deref()
        .and_then(grctl::reason)
        .or_else(|| tail.as_deref().and_then(grctl::reason));
    let reason = reason
        .or_else(|| tail.as_deref().and_then(grctl::last_line))
        .unwrap_or_else(|| "its logs give no reason".into());
    let message = format!(
        "`grctl init` on {} did not finish ({what} exists, {} does not): {reason}",
        node.name,
        paths::MARK
    );
    let again = init::argv(cluster, node)
        .map_or_else(|_| "grctl init".to_owned(), |argv| shell_line(&argv));
    problem("rainbond.half-init", message).on(node).help(format!(
        "read /opt/rainbond/rainbond-ansible/log/fail.log and /tmp/install on {node} and fix the cause; then either continue: run `{again}` there until it succeeds; or start again: run `/usr/local/bin/grctl reset` and `rm -rf /opt/rainbond/.init /opt/rainbond/data` there; then `arcus apply`",
        node = node.name
    ))
}

/// A command line to paste into a shell.
fn shell_line(argv: &[String]) -> String {
    let word = |word: &String| {
        if word.contains(' ') {
            format!("'{word}'")
        } else {
            word.clone()
        }
    };
    argv.iter().map(word).collect::<Vec<_>>().join(" ")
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
