//! Reports the age of the last backups, and whether the next ones will be saved.

use crate::config::Config;
use crate::nodes::Savers;
use crate::status::{self, Backup, Kind, Last, Status};
use crate::volumes::Coverage;
use crate::{marks, program};
use arcus_backup_types::Older;
use arcus_sdk::prelude::*;
use arcus_sdk::{Finding, timer::Installed};

survey! {
    struct Facts(savers: &Savers<'_>) {
        status: PerNode<Observed<Status>> = survey::each(savers.all(), status::ask()),
        timers: PerNode<Installed> = survey::each_of(savers.all(), |it| Installed::ask(&savers.timer(), it, &[])),
        programs: PerNode<program::Facts> = survey::each(savers.all(), program::Facts::ask()),
    }
}

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) {
    let savers = Savers::of(cluster);
    let seen = cluster.survey(Facts::ask(&savers));
    for node in savers.all() {
        (savers.timer()).check(checks, node, "timer", seen.timers.of(node));
        let status = seen.status.of(node);
        seen.programs.of(node).check(node, checks);
        check_run(node, status, checks);
        let lost = status.known().into_iter().flat_map(|it| &it.lost_acls);
        let lost = Vec::from_iter(lost.map(String::as_str));
        if !lost.is_empty() {
            checks.on(node, "acls").warned(format!(
                "the storage has refused the ACLs of {}, so users and groups have lost their rights to those files",
                lost.join(", ")
            ));
        }
    }
    for kind in Kind::ALL {
        let own = Vec::from_iter(savers.of_kind(kind).iter().map(|it| seen.status.of(it)));
        let last = check_age(&cluster.config, kind, &own, "", checks);
        if let Some(last) = last.filter(|_| kind == Kind::Volumes) {
            (checks.of_cluster("consistency")).is(marks::finding(&last.backup.marked));
        }
    }
    let planes = savers.of_kind(Kind::Kubernetes);
    let has_hooks = planes.iter().any(|it| savers.saves(it, Kind::Volumes));
    let shared = cluster
        .requirements
        .shared
        .as_ref()
        .map(|it| it.path.as_str());
    let mut reached = planes
        .into_iter()
        .filter(|it| seen.status.of(it).known().is_some());
    // Without the API, the checks of Kubernetes fail.
    if let Some(finding) = reached.find_map(|it| {
        cluster
            .ask_node(it, Coverage::ask())
            .finding(shared, has_hooks)
    }) {
        checks.of_cluster("coverage").is(finding);
    }
}

/// The quick checks of `arcus status`.
pub fn health(cluster: &Cluster<Config>, checks: &mut Checks) {
    let savers = Savers::of(cluster);
    let seen = cluster.ask_each(savers.all(), status::ask());
    for node in savers.all() {
        check_run(node, seen.of(node), checks);
    }
    for (kind, label) in Kind::ALL.into_iter().zip(["Kubernetes: ", "volumes: "]) {
        let own = Vec::from_iter(savers.of_kind(kind).iter().map(|it| seen.of(it)));
        check_age(&cluster.config, kind, &own, label, checks);
    }
}

/// If most machines are new, the operator chooses between the data of the others and the backup.
pub fn name_last_backup(cluster: &Cluster<Config>, plan: &mut Plan) {
    let seen = cluster.ask_each(Savers::of(cluster).all(), status::ask());
    let (old, new): (Vec<_>, Vec<_>) = seen
        .known()
        .map(|(_, it)| it)
        .partition(|it| it.is_connected());
    if old.is_empty() || new.len() < old.len() {
        return;
    }
    let times = Kind::ALL.map(|kind| {
        let last = status::last(old.iter().copied(), kind).map(|it| &it.backup.time);
        format!(
            "{}: {}",
            kind.title(),
            last.map_or("none".into(), |it| format!("{it} UTC"))
        )
    });
    let message = format!(
        "the last backup that the remaining nodes know: {}",
        times.join("; ")
    );
    plan.warn(
        problem("backup.last", message)
            .help("to use a backup instead, reinstall all machines, and run `arcus restore`"),
    );
}

fn check_run(node: &Node, status: &Observed<Status>, checks: &mut Checks) {
    checks
        .on(node, "run")
        .evaluate(status, |status| match &status.error {
            _ if status.restoring.is_some() => {
                failed("a restore is not finished").help("run `arcus restore` again")
            }
            _ if !status.is_connected() => {
                failed("the repository has not opened with the current settings and password")
                    .help("run `arcus apply`")
            }
            _ if status.is_earlier => {
                let (fact, next_step) = crate::config::EARLIER.split_once("; ").unwrap_or_default();
                failed(fact).help(next_step)
            }
            Some(error) => warned(error),
            None => passed("no error"),
        });
    match status.known().and_then(|it| it.checked.as_ref()) {
        Some(Ok(())) => checks
            .on(node, "repository")
            .passed("complete, and a sample is readable"),
        Some(Err(said)) => checks.on(node, "repository").failed(said),
        None => {}
    }
}

/// Returns the last backup. `own`: of the nodes that save this kind. `label` begins the detail.
fn check_age<'a>(
    config: &Config,
    kind: Kind,
    own: &[&'a Observed<Status>],
    label: &str,
    checks: &mut Checks,
) -> Option<Last<'a>> {
    if own.is_empty() {
        return None;
    }
    let known = Vec::from_iter(own.iter().filter_map(|it| it.known()));
    let why = known.iter().find_map(|it| it.error.as_ref());
    let why = why.map(|it| format!(": {it}")).unwrap_or_default();
    let future = known
        .iter()
        .find_map(|it| it.backups(kind).pop().filter(|it| it.is_future));
    let last = status::last(known.iter().copied(), kind);
    // Nodes read the list of backups once an hour. So one that does not answer, or was reinstalled, can have saved a newer one.
    let has_gap =
        known.iter().any(|it| it.is_connected()) && !known.iter().all(|it| it.is_connected());
    let old_list = problem(
        "backup.old-list",
        "one node has no list of the backups, and those of the others can be an hour old",
    )
    .help("run `arcus apply`, which reads the list on that node");
    let silent = own.iter().find_map(|it| it.problem());
    let silent = silent.or((has_gap && last.is_none()).then_some(&old_list));
    let is_old = last
        .as_ref()
        .is_none_or(|it| it.behind.is_none() && it.is_late(config));
    if let Some(problem) = silent.filter(|_| is_old && why.is_empty()) {
        checks.of_cluster(kind.word()).unanswered(problem);
        return None;
    }
    checks.of_cluster(kind.word()).is(match &last {
        Some(last) => age(config, last, future, label, &why),
        None => failed(format!("{label}there is none{why}")),
    });
    if let Some(last) = last.as_ref().filter(|it| !it.backup.waiting.is_empty()) {
        let describe = |Older { path, time }: &Older| {
            let dump = match time {
                None => "it has no dump".into(),
                Some(time) => format!("its dump of {time} UTC stays"),
            };
            format!(
                "the pod {} does not run, and {dump}",
                path.trim_start_matches("dump/")
            )
        };
        checks
            .of_cluster("dumps")
            .warned(Vec::from_iter(last.backup.waiting.iter().map(describe)).join("; "));
    }
    last
}

/// `why`: the error of the last run, after a colon.
fn age(
    config: &Config,
    last: &Last<'_>,
    future: Option<&Backup>,
    label: &str,
    why: &str,
) -> Finding {
    let Some(old) = last.age_s.map(old) else {
        return failed(format!(
            "{label}{} has none{why}",
            last.behind.unwrap_or("a volume")
        ));
    };
    match (last.behind, future) {
        (Some(path), _) if last.is_late(config) => failed(format!("{label}{old} for {path}{why}")),
        (None, _) if last.is_late(config) => failed(format!("{label}{old}{why}")),
        (Some(_), _) if last.backup.is_unfinished => {
            passed(format!("{label}{old}; a newer one is not finished"))
        }
        (Some(path), _) => warned(format!(
            "the last run could not save {path}, whose backup is {old}{why}"
        )),
        (None, Some(Backup { id, time, .. })) => warned(format!(
            "{label}{old}; one is dated {time} UTC, and does not count"
        ))
        .help(format!(
            "correct the clocks, then run `arcus-backup restic forget {id}`"
        )),
        (None, None) => passed(format!("{label}{old}")),
    }
}

fn old(seconds: u64) -> String {
    format!("{} old", arcus_sdk::contract::text::age(seconds))
}
