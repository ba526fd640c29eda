//! Brings volumes back from `deleted-claims`: for `arcus restore --deleted`, and for claims that a restore of etcd has revived.

use crate::config::Config;
use crate::units::PROGRAM;
use crate::volumes::{self, Volume};
use crate::{plan as apply, settings, space};
use arcus_kubernetes::addon::Addon;
use arcus_sdk::claims;
use arcus_sdk::prelude::*;

/// Characters of a claim's name in that of its volume.
const NAME_LIMIT: usize = 120;
const IN_USE: &str = "agent.claim-in-use";

/// A file or folder in `deleted-claims`.
struct Kept {
    path: String,
    is_disk: bool,
    is_empty: bool,
    /// When it was moved there, in UTC.
    time: String,
}

impl Kept {
    fn read(line: &str) -> Option<Self> {
        let [kind, day, time, path] = Vec::from_iter(line.splitn(4, ' '))[..] else {
            return None;
        };
        Some(Self {
            path: path.into(),
            is_disk: kind == "f",
            is_empty: kind == "e",
            time: format!("{day} {time}"),
        })
    }

    /// The name of its volume, and the ending of a copy that was set aside, such as `.damaged-101500`.
    fn name(&self) -> (&str, &str) {
        let name = self.path.rsplit('/').next().unwrap_or_default();
        let id = name.rfind('_').filter(|_| !name.starts_with("pvc-"));
        name.split_at(
            id.and_then(|at| Some(at + name[at..].find('.')?))
                .unwrap_or(name.len()),
        )
    }

    /// Whether it has the files as they were when their claim was deleted.
    fn is_last_state(&self) -> bool {
        self.name().1.is_empty()
    }

    fn belongs_to(&self, namespace: &str, claim: &str) -> bool {
        let (name, short) = (self.name().0, &claim[..claim.len().min(NAME_LIMIT)]);
        match Vec::from_iter(name.split('_'))[..] {
            // The second form is that of Rainbond's provisioner.
            [first, second, third] => {
                (first, second) == (namespace, short)
                    || first.starts_with("pvc-") && (second, third) == (namespace, claim)
            }
            _ => false,
        }
    }

    fn describe(&self) -> String {
        format!("{} ({})", self.path, self.origin())
    }

    fn origin(&self) -> String {
        let kind = match self.name().1 {
            "" => "deleted",
            ending if ending.starts_with(".damaged") => "damaged, set aside",
            _ => "replaced",
        };
        let empty = if self.is_empty { "empty, " } else { "" };
        format!("{empty}{kind} on {} UTC", self.time)
    }
}

/// All copies, the newest first.
fn look(cluster: &Cluster<Config>, leader: &Node) -> Result<Vec<Kept>, Problem> {
    let shared = cluster
        .requirements
        .shared
        .iter()
        .map(|it| it.path.as_str());
    let roots = shared.chain(settings::disk_directory(cluster));
    let mut all = Vec::new();
    for answer in cluster.ask_node(leader, Vec::from_iter(roots.map(ask))) {
        let output = answer.or_problem()?;
        if !output.is_ok() || output.truncated {
            let message = format!("{} cannot list all files in `deleted-claims`", leader.name);
            return Err(problem("agent.no-list", message)
                .help("`arcus verify` shows whether the storage works"));
        }
        all.extend(output.text().lines().filter_map(Kept::read));
    }
    all.sort_by(|one, other| other.time.cmp(&one.time));
    Ok(all)
}

fn ask(root: &str) -> Ask<Output> {
    probe::query("deleted", [root])
}

fn list(copies: &[&Kept]) -> String {
    Vec::from_iter(copies.iter().map(|it| it.describe())).join(", ")
}

/// The one copy that Arcus may take by itself. `copies` is not empty.
fn only<'k>(claim: &str, copies: &[&'k Kept]) -> Result<&'k Kept, Problem> {
    let deleted = Vec::from_iter(copies.iter().filter(|it| it.is_last_state()));
    if let [one] = deleted[..] {
        return Ok(one);
    }
    let message = format!(
        "Arcus does not choose among the copies of {claim}: {}",
        list(copies)
    );
    let example = deleted.iter().find(|it| !it.is_empty);
    let path = &example.map_or(copies[0], |it| it).path;
    Err(problem("agent.choose-copy", message).help(format!(
        "stop the pods of the claim, and name one, for example: `arcus restore --claim {claim} --deleted {path}`"
    )))
}

/// `subject` tells the job from earlier ones.
fn step(
    leader: &Node,
    (copy, volume): (&Kept, &Volume),
    subject: &str,
    plan: &mut Plan,
) -> Planned {
    let root = copy.path.rsplitn(4, '/').last().unwrap_or_default();
    // As a path, because the name can be too long for `<ident>`.
    let target = format!("{root}/claims/{}", volume.folder);
    plan.job(
        "undelete",
        leader,
        [PROGRAM, "undelete", &copy.path, &target],
    )
    .until([ask(root).on(leader)], moved(&copy.path), 30)
    .of(subject)
    .title(format!(
        "give {} its files ({}) from {}",
        volume.claim(),
        copy.origin(),
        copy.path
    ))
}

/// The agent of an earlier release lacks the command.
fn program(cluster: &Cluster<Config>, leader: &Node, plan: &mut Plan) -> Planned {
    apply::copy_program(leader, &cluster.ask_one(leader, probe::os()), plan)
}

/// `arcus restore --claim --deleted`.
pub fn undelete(
    cluster: &Cluster<Config>,
    request: &RestoreRequest,
    chosen: Option<&str>,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let (Some((namespace, name)), Some(_)) = (&request.claim, &cluster.requirements.shared) else {
        return Ok(());
    };
    let (leader, claim) = (
        Addon::find(cluster, None)?.leader,
        format!("{namespace}/{name}"),
    );
    // The next round of this run must not take another copy.
    let job = cluster.ask_one(leader, probe::job(format!("undelete:{}", request.id)));
    if job.or_problem()?.is_some_and(|it| it.status == Some(0)) {
        return Ok(());
    }
    let all = look(cluster, leader)?;
    let copies = Vec::from_iter(all.iter().filter(|it| it.belongs_to(namespace, name)));
    let copy = match chosen.map(|it| it.trim_end_matches('/')) {
        _ if copies.is_empty() => {
            return Err(problem("agent.no-copy", format!("`deleted-claims` has no copy of {claim}"))
                .help("if an interrupted restore has already moved it, start the pods; without --deleted, the files come from the backup"));
        }
        None => only(&claim, &copies)?,
        Some(path) => copies.iter().find(|it| it.path == path).ok_or_else(|| {
            problem("agent.no-copy", format!("{path} is no copy of {claim}"))
                .help(format!("name one of these: {}", list(&copies)))
        })?,
    };
    let volumes = cluster
        .ask_node(leader, probe::list::<Volume>())
        .or_problem()?;
    let volume = volumes
        .iter()
        .find(|it| it.is_in_use() && it.claim() == claim);
    let Some(volume) = volume.filter(|it| it.bytes().is_some() || !copy.is_disk) else {
        let (kind, how) = match copy.is_disk {
            true => ("disk", ", with only the access mode ReadWriteOnce"),
            false => ("volume", ""),
        };
        return Err(problem(
            "agent.no-claim",
            format!("there is no claim {claim} with a {kind} of the agent"),
        )
        .help(format!(
            "create the claim again{how}, and wait until `kubectl get pvc` shows it as Bound"
        )));
    };
    let users = cluster
        .ask_node(leader, claims::ask_users(namespace))
        .or_problem()?;
    claims::require_unused(IN_USE, &users, &claim)?;
    // A pod that starts meanwhile would write to the files that are replaced.
    let before = [
        program(cluster, leader, plan),
        claims::wait(
            "unused",
            (leader, leader),
            &claim,
            claims::Source::Driver,
            plan,
        ),
    ];
    let moved = step(leader, (copy, volume), &request.id, plan).after(&before);
    claims::wait(
        "still-unused",
        (leader, leader),
        &claim,
        claims::Source::Driver,
        plan,
    )
    .after([&moved]);
    Ok(())
}

/// For a restore from the backup, which lacks the last writes before a deletion.
pub fn mention(cluster: &Cluster<Config>, (namespace, name): &(String, String), plan: &mut Plan) {
    let found = Addon::find(cluster, None).and_then(|it| look(cluster, it.leader));
    let mut all = found.iter().flatten();
    if let Some(copy) = all.find(|it| it.is_last_state() && it.belongs_to(namespace, name)) {
        let message = format!(
            "the files of {namespace}/{name} also exist as they were when it was deleted, after its last backup: {}",
            copy.describe()
        );
        let help = format!(
            "to take those instead, run `arcus restore --claim {namespace}/{name} --deleted`"
        );
        plan.warn(problem("agent.deleted-copy", message).help(help));
    }
}

/// Moves the files of existing claims back. `stored`: what the storage has in `claims`.
pub fn repair(cluster: &Cluster<Config>, leader: &Node, stored: &space::Stored, plan: &mut Plan) {
    let missing = stored.missing();
    let Some(Ok(all)) = (!missing.is_empty()).then(|| look(cluster, leader)) else {
        return;
    };
    let mut installed = None;
    for volume in missing {
        let claim = volume.claim();
        let copies = Vec::from_iter(all.iter().filter(|it| it.name().0 == volume.folder));
        if copies.is_empty() {
            let message =
                format!("the files of {claim} are missing, and `deleted-claims` has no copy");
            let help = format!("stop its pods, and run `arcus restore --claim {claim}`");
            plan.warn(problem("agent.no-copy", message).help(help));
            continue;
        }
        match only(&claim, &copies) {
            Ok(copy) => {
                let program = installed
                    .get_or_insert_with(|| program(cluster, leader, plan))
                    .clone();
                step(leader, (copy, volume), &volumes::subject(&claim), plan).after([&program]);
            }
            Err(problem) => plan.warn(problem),
        }
    }
}

fn moved(path: &str) -> String {
    format!("{path} has moved")
}

/// Evaluates `undelete`.
pub fn has_moved(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let output = case.query("deleted")?;
    let text = output.text();
    let mut all = text.lines().filter_map(Kept::read);
    match output.is_ok() && !all.any(|it| moved(&it.path) == case.expect) {
        true => met(),
        false => unmet("it is in `deleted-claims`"),
    }
}

/// Evaluates `unused` and `still-unused`.
pub fn is_unused(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    claims::is_unused(IN_USE, case)
}
