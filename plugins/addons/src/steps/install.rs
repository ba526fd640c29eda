//! Runs Helm for each add-on. An existing release changes only after the plan has shown a dry run.

use super::change::Change;
use super::files::{self, Copied};
use super::{copies, edits, unlisted};
use crate::config::{Config, Entry, EntryWait, PROGRAM};
use crate::facts::history::{History, Mode};
use crate::facts::{self, objects::Object, state::State};
use arcus_kubernetes::helm::{self, Revision};
use arcus_kubernetes::{addon::Addon, layout};
use arcus_sdk::contract::facts::Probe;
use arcus_sdk::deleted::Kept;
use arcus_sdk::prelude::*;
use std::cell::OnceCell;

/// Helm can use its time limit once for the objects, and once for each hook.
const WAITS: u32 = 4;
const SAME: Observed<FileMatch> = Known(FileMatch::Same);

probes! {
    struct Facts(addon: Addon<'_>, entry: &Entry, copied: &Copied) {
        script: Observed<FileMatch> = probe::file_is(files::script()),
        files: Vec<Observed<FileMatch>> = Vec::from_iter(copied.files.iter().cloned().map(probe::file_is)),
        state: Observed<Output> = facts::ask_state(addon, entry),
    }
}

/// How far the plan for an add-on gets.
enum Next {
    /// Helm can run. `last` is the revision that it must find.
    Run { mode: Mode, last: u32 },
    /// Kubernetes does not answer yet, or the node lacks a file.
    Later,
    /// This dry run fails. An earlier add-on may bring what it needs.
    Retry(Ask<Output>),
}

/// `revisions`: `None` if Kubernetes does not answer. `copied` has an item for each add-on.
pub fn plan(
    cluster: &Cluster<Config>,
    addon: Addon<'_>,
    revisions: Option<&[Revision]>,
    copied: &[Copied],
    mut before: Vec<Planned>,
    plan: &mut Plan,
) {
    let (all, nodes) = (
        cluster.config.iter().zip(copied),
        layout::answering(cluster),
    );
    let asks = all
        .clone()
        .map(|(entry, copied)| Facts::ask(addon, entry, copied));
    let facts = cluster.ask_node(addon.leader, Vec::from_iter(asks));
    let known = OnceCell::new();
    let orphans = || {
        known
            .get_or_init(|| copies::orphans(cluster, addon.leader))
            .as_deref()
    };
    for ((entry, copied), facts) in all.zip(facts) {
        let history = revisions.map(|it| History::of(entry, it));
        let current = (history.iter().flatten()).find_map(|it| current(entry, it, &facts));
        let (next, change) = match history {
            _ if let Some((last, _)) = current => {
                let mode = Mode::Upgrade;
                (Next::Run { mode, last }, Change::none(entry))
            }
            None => (Next::Later, Change::none(entry)),
            Some(None) => {
                let all = revisions.unwrap_or_default();
                let old = unlisted::predecessor(cluster, addon.leader, entry, all);
                let mut change = Change::first(entry, old);
                (
                    first(cluster, addon, entry, &facts, orphans(), &mut change),
                    change,
                )
            }
            Some(Some(history)) => decide(cluster, addon, entry, &history, &facts, &orphans),
        };
        for line in &change.lines {
            plan.warn(problem("addons.changes", format!("{}: {line}", entry.name)));
        }
        let compared = compare(addon, entry, &next, plan)
            .after(before.iter().chain(&copied.steps))
            .needs(milestone::KUBERNETES_JOINED, nodes.clone());
        let mut step = install(addon, entry, &next, &change, copied, plan)
            .after(before.iter().chain(&copied.steps).chain([&compared]))
            .needs(milestone::KUBERNETES_JOINED, nodes.clone());
        // Helm waits for claims and addresses, which the agent gives.
        if cluster.offers.agent.is_some() {
            step = step.needs(milestone::AGENT_RUNNING, nodes.clone());
        }
        before.push(step);
        let undone = edits::plan(addon, entry, current.as_ref(), plan).after(&before);
        before.extend(current.map(|_| undone));
    }
}

/// The deleted copies of missing claims.
type Orphans<'a> = Result<&'a [Kept], &'a Problem>;

/// There is no release. It needs a dry run only if a claim of its chart could have a deleted copy.
fn first(
    cluster: &Cluster<Config>,
    addon: Addon<'_>,
    entry: &Entry,
    facts: &Facts,
    orphans: Orphans<'_>,
    change: &mut Change,
) -> Next {
    let run = Next::Run {
        mode: Mode::Install,
        last: 0,
    };
    let orphans = match orphans {
        Ok([]) => return run,
        Ok(all) if facts.script == SAME && facts.files.iter().all(|it| *it == SAME) => all,
        Ok(_) => return Next::Later,
        Err(why) => {
            change.lines.push(why.message.clone());
            return Next::Later;
        }
    };
    let ask = facts::ask_first(addon, entry);
    match dry_run(cluster, addon, entry, &ask) {
        Ok(preview) => copies::guard(change, orphans, &preview),
        Err(why) => {
            change.lines.push(why);
            return Next::Retry(ask);
        }
    }
    run
}

/// One at a time: that of a large chart needs much memory on the control plane.
fn dry_run(
    cluster: &Cluster<Config>,
    addon: Addon<'_>,
    entry: &Entry,
    ask: &Ask<Output>,
) -> Result<State, String> {
    match cluster.ask_one(addon.leader, ask.clone()) {
        Known(output) => State::read_preview(entry, &output),
        Unknown(why) => Err(why.message),
    }
}

/// The revision and the state of a release for which Helm need not run.
fn current(entry: &Entry, history: &History<'_>, facts: &Facts) -> Option<(u32, State)> {
    let state = history.is_current(entry, facts.state.known()?).ok()?;
    (facts.files.iter().all(|it| *it == SAME)).then(|| (history.last.number(), state))
}

fn decide<'a>(
    cluster: &Cluster<Config>,
    addon: Addon<'_>,
    entry: &Entry,
    history: &History<'_>,
    facts: &Facts,
    orphans: &dyn Fn() -> Orphans<'a>,
) -> (Next, Change) {
    let run = Next::Run {
        mode: history.mode(),
        last: history.last.number(),
    };
    let has_files = facts.files.iter().all(|it| *it == SAME);
    let state = facts
        .state
        .known()
        .and_then(|it| State::read(entry, it).ok());
    let mut announced = Change::announced(entry, history, &state.unwrap_or_default());
    if !has_files || facts.script != SAME {
        announced.lines.push("after the upload, `arcus apply` lists the objects that change, and asks before Helm runs".into());
        return (Next::Later, announced);
    }
    let ask = facts::ask_preview(addon, entry, history);
    match dry_run(cluster, addon, entry, &ask) {
        Ok(preview) => {
            let mut change = Change::of(entry, history, &preview);
            let is_new = |it: &Object| it.find_in(&preview.live, &entry.namespace).is_none();
            let has_claims =
                |it: &&Object| it.kind == "PersistentVolumeClaim" || !it.templates.is_empty();
            if preview.wanted.iter().filter(has_claims).any(is_new) {
                match orphans() {
                    Ok(all) => copies::guard(&mut change, all, &preview),
                    Err(why) => {
                        change.lines.push(why.message.clone());
                        return (Next::Later, change);
                    }
                }
            }
            (run, change)
        }
        Err(why) => {
            announced.lines.push(why);
            (Next::Retry(ask), announced)
        }
    }
}

fn compare(addon: Addon<'_>, entry: &Entry, next: &Next, plan: &mut Plan) -> Planned {
    let (leader, name) = (addon.leader, &entry.name);
    let step = match next {
        Next::Retry(ask) => plan.wait(
            "compare",
            leader,
            [ask.on(leader)],
            "the dry run of Helm works",
            10,
        ),
        Next::Run { .. } | Next::Later => plan.wait(
            "compare",
            leader,
            [helm::revisions().on(leader)],
            "Kubernetes lists the releases",
            120,
        ),
    };
    step.of(name)
        .title(format!("compare the add-on {name} with its release"))
}

fn install(
    addon: Addon<'_>,
    entry: &Entry,
    next: &Next,
    change: &Change,
    copied: &Copied,
    plan: &mut Plan,
) -> Planned {
    let leader = addon.leader;
    let step = if let Next::Run { mode, last } = next {
        let mut requests = vec![
            helm::revisions().on(leader),
            probe::job(format!("install:{}", entry.name)).on(leader),
            facts::ask_state(addon, entry).on(leader),
        ];
        requests.extend(
            copied
                .files
                .iter()
                .map(|it| probe::file_is(it.clone()).on(leader)),
        );
        let mut argv = vec![PROGRAM.to_owned(), "install".into()];
        argv.extend(facts::arguments(addon, entry));
        argv.extend([mode.as_str().into(), last.to_string()]);
        let strategy = match entry.wait {
            EntryWait::All => "watcher",
            EntryWait::Workloads => "legacy",
            EntryWait::Hooks => "hookOnly",
        };
        argv.extend([strategy.into(), entry.wait_minutes.to_string()]);
        argv.extend(change.leftovers.clone());
        plan.job("install", leader, argv)
            .until(requests, "Helm has installed it, and its objects exist", 30)
            .timeout_s(WAITS * 60 * entry.wait_minutes)
    } else {
        plan.deferred(
            "install",
            leader,
            "the add-on is compared with its release",
            &["job"],
        )
    };
    let step = step.of(&entry.name).title(&change.title);
    change
        .risks
        .iter()
        .fold(step, |step, risk| step.disrupts(*risk))
}

pub fn entry<'a>(cluster: &'a Cluster<Config>, case: &Case<'_>) -> Result<&'a Entry, String> {
    let found = cluster.config.iter().find(|it| it.name == case.subject());
    found.ok_or_else(|| "no such add-on".into())
}

/// Evaluates `compare`.
pub fn is_compared(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    if case
        .raw(0)
        .is_some_and(|(request, _)| matches!(request.probe, Probe::Query(_)))
    {
        State::read_preview(entry(cluster, case)?, case.query("preview")?)?;
    } else {
        case.list::<Revision>(0)?;
    }
    met()
}

/// Evaluates `install`.
pub fn is_installed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (entry, revisions) = (entry(cluster, case)?, case.list::<Revision>(0)?);
    let history = History::of(entry, &revisions);
    if history
        .as_ref()
        .is_none_or(|it| it.last.status != "deployed")
        && let Ok(Some(job)) = case.job()
        && !job.running
        && job.status != Some(0)
    {
        return unmet(helm::failure(job));
    }
    let history = history.ok_or("it is not installed".to_owned())?;
    if !case.files_match()? {
        return unmet("its chart, values or secrets have changed");
    }
    history.is_current(entry, case.query("state")?)?;
    met()
}
