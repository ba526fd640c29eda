//! Lets Rainbond use the database of the cluster file, with all its data and a generated password.
//!
//! Rainbond deletes all applications that its database does not know. So a program moves the data and switches before
//! Helm runs. Only a pod can read a server, so that program also decides what is refused: see `database/use.sh`.

use crate::config::layout::Kubernetes;
use crate::config::{Config, database, paths, program, values};
use crate::facts::leader::Observations;
use crate::steps::ready::ANSWERS_S;
use arcus_kubernetes::api;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

const PROGRAM: &str = "/var/lib/arcus-rainbond/use-database";
/// The operator accepts the loss by this name: that of an older copy, or of a dead server.
const OLD: &str = "old-database";
/// Time limit in seconds. The pod with MySQL's client ends then.
const MOVE_S: u32 = 7200;

/// Exit statuses of the program.
const OLDER_COPY: i32 = 10;
const NO_DATA: i32 = 11;
const OTHER_DATA: i32 = 12;
const LACKS_APPLICATIONS: i32 = 13;

/// Prints what differs from the cluster file, or nothing.
pub fn differences(kubernetes: Kubernetes<'_>) -> Ask<Output> {
    kubernetes.query("database")
}

fn subject(leader: &Node) -> String {
    format!("{OLD}@{}", leader.name)
}

fn last_run(leader: &Node) -> Ask<Option<JobFact>> {
    probe::job(format!("use-database:{}", subject(leader)))
}

/// Rainbond may start without its users. Then the first one to register would become its administrator.
pub fn starts_empty(cluster: &Cluster<Config>, leader: &Node, observed: &Observations) -> bool {
    matches!(
        Consent::needed(cluster, leader, observed),
        Some(Consent::StartEmpty)
    )
}

/// Adds the steps, and returns the last one. `folders`: the step that creates Arcus's folder on each control plane.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    observed: &Observations,
    folders: &[(&Node, Planned)],
    plan: &mut Plan,
) -> Planned {
    let (leader, login) = (kubernetes.leader, database::login(&cluster.config));
    let mut before = Vec::new();
    // Nodes store the secrets that they use. So the password outlives the leader.
    for (node, folder) in folders {
        let written = [
            plan.file("database-login", node, login.clone())
                .title("write the login of Rainbond's database"),
            plan.file("database-program", node, joined(cluster)),
        ]
        .map(|step| step.after([folder]));
        if node.name == leader.name {
            before.extend(written);
        }
    }
    let server = database::server(&cluster.config);
    let present = observed.present_database().filter(|it| *it != server);
    let mut title = format!("give Rainbond the login of its database {server}");
    let consent = Consent::needed(cluster, leader, observed);
    if let Some(present) = present {
        title = format!("move Rainbond's data from {present} to {server}");
        let message = format!(
            "Rainbond's console and builds stop while its data moves from {present} to {server}; applications keep running"
        );
        let help = format!(
            "if {present} is dead, nothing moves: Rainbond takes {server} as it is, if that knows all running applications"
        );
        plan.warn(problem("rainbond.database-moves", message).help(help));
    }
    let requests = [
        last_run(leader).on(leader),
        probe::file_is(login).on(leader),
        differences(kubernetes).on(leader),
    ];
    let mode = consent.map_or("apply", Consent::word);
    let step = plan
        .job(
            "use-database",
            leader,
            [PROGRAM, kubernetes.kubeconfig, mode],
        )
        // The goal turns it into a problem with a code.
        .ignore_exit_status()
        .until(requests, "Rainbond has this database", ANSWERS_S)
        .of(subject(leader))
        .timeout_s(MOVE_S)
        .after(&before)
        .needs(milestone::KUBERNETES_JOINED, [leader]);
    match consent {
        None => step.title(title),
        Some(consent) => step
            .title(consent.title(&title, &server))
            .disrupts(Disruption::Data),
    }
}

fn joined(cluster: &Cluster<Config>) -> FileSpec {
    let settings = [
        ("cluster", cluster.stable_uuid("database")),
        ("image", database::image(&cluster.config)),
        ("replicas", values::replicas(cluster).to_string()),
    ];
    let settings = settings.each_ref().map(|(name, it)| (*name, it.as_str()));
    let scripts = [
        include_str!("database/client.sh"),
        include_str!("database/servers.sh"),
        include_str!("database/switch.sh"),
        include_str!("database/own.sh"),
        include_str!("database/use.sh"),
    ];
    program::join(PROGRAM, &settings, &scripts)
}

/// What the program may do only with the operator's consent.
#[derive(Clone, Copy)]
enum Consent {
    Replace,
    StartEmpty,
}

impl Consent {
    /// From the last run for this server. The volume of Rainbond's own server is known to have a copy.
    fn needed(cluster: &Cluster<Config>, leader: &Node, observed: &Observations) -> Option<Self> {
        let server = database::server(&cluster.config);
        observed.present_database().filter(|it| *it != server)?;
        let last = cluster.ask_one(leader, last_run(leader));
        let last = last.known().and_then(Option::as_ref);
        let last = last.filter(|job| reason(job).split(' ').any(|word| word == server));
        let has_copy = cluster.config.database.is_none() && observed.has_older_copy();
        match last.and_then(|job| job.status) {
            Some(OLDER_COPY) => Some(Self::Replace),
            Some(NO_DATA) => Some(Self::StartEmpty),
            _ => has_copy.then_some(Self::Replace),
        }
    }

    fn word(self) -> &'static str {
        match self {
            Self::Replace => "replace",
            Self::StartEmpty => "start-empty",
        }
    }

    fn title(self, moves: &str, server: &str) -> String {
        match self {
            Self::Replace => format!("{moves}, and replace the older copy there"),
            Self::StartEmpty => format!("{moves}, or start without it if only {server} answers"),
        }
    }
}

/// Evaluates `use-database`.
pub fn is_used(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let job = case.job()?.as_ref();
    if job.is_some_and(|job| job.running) {
        return unmet("the data is moving");
    }
    if !case.files_match()? {
        return unmet("the login is new");
    }
    let failed = job.filter(|job| job.status != Some(0));
    match (is_same(case.query("database")?), failed) {
        (Ok(()), _) => met(),
        (Err(_), Some(job)) => will_fail(failure(cluster, job)),
        (Err(difference), None) => unmet(difference),
    }
}

/// The result of a query that prints differences. `Err`: the first one.
pub fn is_same(output: &Output) -> Result<(), String> {
    match output.text().lines().next() {
        _ if !output.is_ok() => Err(api::reason(output)),
        Some(difference) => Err(difference.into()),
        None => Ok(()),
    }
}

fn reason(job: &JobFact) -> String {
    let text = job.text();
    let error = text.lines().find_map(|it| it.strip_prefix("error: "));
    let found = error
        .or(text.lines().last())
        .filter(|_| job.status.is_some());
    found
        .unwrap_or("the change of the database was interrupted")
        .into()
}

fn failure(cluster: &Cluster<Config>, job: &JobFact) -> Problem {
    let (message, back) = (reason(job), "or restore the earlier value of `database`");
    let accept = format!("`arcus apply --accept data-loss:{OLD}`");
    match job.status {
        Some(OLDER_COPY) => problem("rainbond.older-database", message).help(format!(
            "{accept} replaces it, and keeps a dump of it in {}; {back}",
            paths::FOLDER
        )),
        Some(NO_DATA) => problem("rainbond.empty-database", message).help(format!(
            "repair the present server, or load a dump into the new one; {accept} starts Rainbond without its users and settings"
        )),
        Some(OTHER_DATA) => problem("rainbond.other-database", message).help(match cluster.config.database {
            Some(_) => format!("name another server, delete the tables of both databases there, {back}"),
            None => format!("run `kubectl -n rbd-system delete pvc {}` if nobody needs that data, {back}", database::CLAIM),
        }),
        Some(LACKS_APPLICATIONS) => problem("rainbond.unknown-applications", message).help(
            "repair the present server; or load the dump of a backup into the server of `database`, and delete the applications that it lacks: see docs/tasks/rainbond-database.md",
        ),
        _ => problem("rainbond.database-unchanged", message)
            .help(format!("correct this and run `arcus apply` again, {back}")),
    }
}
