//! The volumes of the agent: names those that a node cannot mount, and offers the repair of damaged disks.

use crate::config::Config;
use crate::state::State;
use crate::units::PROGRAM;
use crate::{lost, objects, settings};
use arcus_agent_types::Fill;
use arcus_kubernetes::addon::{self, Addon};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Time in seconds in which a node mounts a disk again after its cause has ended.
const MOUNTED_S: u32 = 60;
/// A repair copies the whole disk.
const REPAIR_S: u32 = 24 * 3600;
/// Characters of a claim's name in the id of a step, which has at most 200.
const SUBJECT: usize = 180;

object! {
    pub struct Volume in "v1/persistentvolumes" {
        phase: String = "status.phase",
        namespace: String = "spec.claimRef.namespace",
        name: String = "spec.claimRef.name",
        pub folder: String = "spec.csi.volumeHandle",
        folder_created: String = "metadata.annotations[arcus/folder-created]",
        class: String = "spec.storageClassName",
        modes: Vec<String> = "spec.accessModes",
        disk_bytes: String = "metadata.annotations[arcus/disk-bytes]",
    }
}

impl Volume {
    pub fn claim(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    /// The agent has created its folder.
    pub fn has_folder(&self) -> bool {
        self.folder_created == "true"
    }

    /// It has a claim, and a folder.
    pub fn is_in_use(&self) -> bool {
        self.phase == "Bound" && self.has_folder()
    }

    /// It has the agent's class, and only one node mounts it.
    pub fn could_be_disk(&self) -> bool {
        self.class == objects::CLASS
            && (self.modes == ["ReadWriteOnce"] || self.modes == ["ReadWriteOncePod"])
    }

    /// The size of a disk.
    pub fn bytes(&self) -> Option<u64> {
        self.disk_bytes.parse().ok()
    }
}

/// For the names of claims. Empty if the API does not answer.
pub fn look(cluster: &Cluster<Config>) -> Vec<Volume> {
    let listed = cluster.survey(addon::ask_any(cluster, probe::list::<Volume>()));
    listed.or_problem().unwrap_or_default()
}

/// `NAMESPACE/NAME`, or the name of the folder if it has no claim.
fn claim_of(volumes: &[Volume], folder: &str) -> String {
    let own = (volumes.iter()).find(|it| it.folder == folder && it.is_in_use());
    own.map_or_else(|| folder.into(), Volume::claim)
}

/// The check `volumes`. `small`: the claims that are larger than their disks.
pub fn finding(state: &State, volumes: &[Volume], small: &[String]) -> Finding {
    let failures = state.failures();
    let all = (failures.iter()).map(|it| {
        let claim = claim_of(volumes, &it.folder);
        format!("{claim} on {}: {}", it.node, it.cause)
    });
    let text = Vec::from_iter(all).join(". ");
    if let Some(damaged) = failures.iter().find(|it| it.damaged) {
        return failed(text).help(format!(
            "run `arcus repair`; or take its last backup with `arcus restore --claim {}`",
            claim_of(volumes, &damaged.folder)
        ));
    }
    match text {
        text if !text.is_empty() => pending(MOUNTED_S, text),
        _ if !small.is_empty() => warned(format!(
            "{}; if a disk does not grow within minutes, start or restart its pod",
            small.join(", ")
        )),
        _ => {
            almost_full(state, volumes).unwrap_or_else(|| passed("no node reports a failed mount"))
        }
    }
}

/// The advice doubles the first disk.
fn almost_full(state: &State, volumes: &[Volume]) -> Option<Finding> {
    let (full, used) = (
        state.full_disks(),
        volumes.iter().filter(|it| it.is_in_use()),
    );
    let full = Vec::from_iter(used.filter_map(|it| Some((it, *full.get(&it.folder)?))));
    let (first, _) = full.first()?;
    let each = |(it, fill): &(&Volume, Fill)| {
        format!(
            "the disk of {} has used {} % of its {}",
            it.claim(),
            fill.percent,
            fill.unit()
        )
    };
    let size = (first.bytes()? * 2) >> 20;
    Some(warned(Vec::from_iter(full.iter().map(each)).join("; ")).help(format!(
        r#"delete files, or run `kubectl -n {} patch pvc {} -p '{{"spec":{{"resources":{{"requests":{{"storage":"{size}Mi"}}}}}}}}'`; the warning ends within two minutes"#,
        first.namespace, first.name
    )))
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
    let volumes = look(cluster);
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
        let mut requests = State::requests(addon.leader);
        requests.push(probe::list::<Volume>().on(addon.leader));
        plan.job("repair-disk", node, [PROGRAM, "repair", &path])
            .until(
                requests,
                format!("the disk of {claim} is sound"),
                3 * MOUNTED_S,
            )
            .of(subject(&claim))
            .title(format!(
                "repair a copy of the disk of {claim}, and keep the damaged one in deleted-claims"
            ))
            .group("repair-disk")
            .timeout_s(REPAIR_S)
            .disrupts(Disruption::Data);
    }
}

/// The id of a step has no slash.
pub fn subject(claim: &str) -> String {
    claim.replace('/', "_").chars().take(SUBJECT).collect()
}

/// Evaluates `repair-disk`.
pub fn is_repaired(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (state, volumes) = (State::of_goal(case)?, case.objects::<Volume>()?);
    let is_own = |folder: &str| subject(&claim_of(&volumes, folder)) == case.subject();
    match state.failures().into_iter().find(|it| is_own(&it.folder)) {
        Some(failure) => unmet(failure.cause),
        None => met(),
    }
}
