//! The volumes of the agent: names those that a node cannot mount, and offers the repair of damaged disks.

use crate::config::Config;
use crate::state::{self, State};
use crate::units::PROGRAM;
use crate::{lost, settings};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::api;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Time in seconds in which a node mounts a disk again after its cause has ended.
const MOUNTED_S: u32 = 60;
/// A repair copies the whole disk.
const REPAIR_S: u32 = 24 * 3600;
/// Characters of a claim's name in the id of a step, which has at most 200.
const SUBJECT: usize = 180;

/// A volume that has a claim, and has had its folder.
pub struct Volume<'a> {
    pub claim: &'a str,
    pub folder: &'a str,
    /// It has the agent's class, and only one node mounts it.
    pub could_be_disk: bool,
    /// The size of a disk.
    pub bytes: Option<u64>,
}

/// Reads the query `volumes`.
pub fn list(text: &str) -> Vec<Volume<'_>> {
    let lines = text.lines().filter_map(|it| it.strip_prefix("Bound true "));
    let all = lines.filter_map(|line| {
        let mut parts = line.split('|');
        let (claim, folder) = parts.next()?.split_once(' ')?;
        let could_be_disk = matches!(
            parts.next(),
            Some("arcus ReadWriteOnce" | "arcus ReadWriteOncePod")
        );
        let bytes = parts.next().and_then(|it| it.parse().ok());
        Some(Volume {
            claim,
            folder,
            could_be_disk,
            bytes,
        })
    });
    all.collect()
}

/// `NAMESPACE/NAME`, or the name of the folder if it has no claim.
fn claim_of<'a>(volumes: &[Volume<'a>], folder: &'a str) -> &'a str {
    volumes
        .iter()
        .find(|it| it.folder == folder)
        .map_or(folder, |it| it.claim)
}

/// The check `volumes`. `small`: the claims that are larger than their disks.
pub fn finding(state: &State, volumes: &[Volume<'_>], small: &[String]) -> Finding {
    let failures = state.failures();
    let all = (failures.iter()).map(|it| {
        format!(
            "{} on {}: {}",
            claim_of(volumes, &it.folder),
            it.node,
            it.cause
        )
    });
    match Vec::from_iter(all).join(". ") {
        text if failures.iter().any(|it| it.damaged) => failed(text),
        text if !text.is_empty() => pending(MOUNTED_S, text),
        _ if !small.is_empty() => warned(format!(
            "{}; if a disk does not grow within minutes, start or restart its pod",
            small.join(", ")
        )),
        _ => passed("no node reports a failed mount"),
    }
}

/// Adds a step for each damaged disk. Without the API it adds none, so that other plugins can repair that.
pub fn repair(cluster: &Cluster<Config>, plan: &mut Plan) {
    let (Some(shared), Ok(addon)) = (&cluster.requirements.shared, Addon::find(cluster, None))
    else {
        return;
    };
    let Known(state) = lost::look(cluster, addon) else {
        return;
    };
    let mut damaged = state.failures();
    damaged.retain(|it| it.damaged);
    damaged.dedup_by(|a, b| a.folder == b.folder);
    if damaged.is_empty() {
        return;
    }
    let listed = api::text(&cluster.ask_one(addon.leader, addon.query("volumes")));
    let volumes = list(listed.as_deref().unwrap_or_default());
    let is_new = |node: &&Node| !state.reports(node) && !state.lost.contains_key(&node.name);
    let joining = settings::nodes(cluster).into_iter().find(is_new);
    for failure in &damaged {
        let (folder, claim) = (&failure.folder, claim_of(&volumes, &failure.folder));
        let Some(node) = cluster.node(&failure.node) else {
            continue;
        };
        // Arcus repairs a failed join by itself, but only if no step of any plugin needs consent.
        if let Some(other) = joining {
            let message = format!(
                "the damaged disk of {claim} is not repaired while {} does not report",
                other.name
            );
            let help = format!(
                "run `arcus apply` first; or, at the risk of losing files, `arcus-agent repair {folder}` on {}",
                node.name
            );
            plan.warn(problem("agent.repair-waits", message).help(help));
            continue;
        }
        // As a path, because the name can be too long for `<ident>`.
        let path = format!("{}/claims/{folder}", shared.path);
        let requests = state::ask(addon)
            .into_iter()
            .chain([addon.query("volumes")]);
        plan.job("repair-disk", node, [PROGRAM, "repair", &path])
            .until(
                requests.map(|ask| ask.on(addon.leader)),
                format!("the disk of {claim} is sound"),
                3 * MOUNTED_S,
            )
            .of(subject(claim))
            .title(format!(
                "repair a copy of the disk of {claim}, and keep the damaged one in deleted-claims"
            ))
            .group("repair-disk")
            .timeout_s(REPAIR_S)
            .disrupts(Disruption::Data);
    }
}

/// The id of a step has no slash.
fn subject(claim: &str) -> String {
    claim.replace('/', "_").chars().take(SUBJECT).collect()
}

/// Evaluates `repair-disk`.
pub fn is_repaired(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (state, listed) = (State::of_goal(case)?, case.get::<Output>(2)?);
    if !listed.is_ok() {
        return unmet(api::reason(listed));
    }
    let text = listed.text();
    let volumes = list(&text);
    let is_own = |folder: &str| subject(claim_of(&volumes, folder)) == case.subject();
    match state.failures().into_iter().find(|it| is_own(&it.folder)) {
        Some(failure) => unmet(failure.cause),
        None => met(),
    }
}
