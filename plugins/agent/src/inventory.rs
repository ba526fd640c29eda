//! `arcus volumes`: all claims with their use, and the copies of deleted ones.

use crate::config::Config;
use crate::deleted::{moved, program, root_of};
use crate::units::PROGRAM;
use crate::volumes::Volume;
use arcus_kubernetes::addon::Addon;
use arcus_sdk::contract::tasks::VolumeLine;
use arcus_sdk::deleted::{self, Kept};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// A folder can have millions of files.
const DISCARD_S: u32 = 6 * 3600;

object! {
    pub struct Claim in "v1/persistentvolumeclaims" {
        namespace: String = "metadata.namespace",
        name: String = "metadata.name",
        class: String = "spec.storageClassName",
        size: Option<String> = "status.capacity.storage",
    }

    struct Pod in "v1/pods" {
        namespace: String = "metadata.namespace",
        node: String = "spec.nodeName",
        claims: Vec<String> = "spec.volumes[*].persistentVolumeClaim.claimName",
    }
}

probes! {
    struct Facts(roots: &[&str]) {
        claims: Observed<Vec<Claim>> = probe::list::<Claim>(),
        volumes: Observed<Vec<Volume>> = probe::list::<Volume>(),
        pods: Observed<Vec<Pod>> = probe::list::<Pod>().matching("status.phase!=Succeeded,status.phase!=Failed"),
        sizes: Vec<Observed<Output>> = Vec::from_iter(roots.iter().map(|it| probe::query("sizes", [*it]))),
    }
}

fn kind(is_disk: bool) -> String {
    if is_disk { "disk" } else { "folder" }.into()
}

pub fn lines(cluster: &Cluster<Config>) -> Result<Vec<VolumeLine>, Problem> {
    let (leader, roots) = (Addon::find(cluster, None)?.leader, deleted::roots(cluster));
    let seen = cluster.ask_node(leader, Facts::ask(&roots));
    let counted = String::from_iter(seen.sizes.iter().filter_map(|it| Some(it.known()?.text())));
    let sizes = BTreeMap::from_iter(counted.lines().filter_map(|line| {
        let (kib, path) = line.split_once('\t')?;
        Some((path, kib.parse::<u64>().ok()? << 10))
    }));
    let (volumes, pods) = (seen.volumes.or_problem()?, seen.pods.or_problem()?);
    let volumes = volumes.iter().filter(|it| it.is_in_use());
    let volumes = BTreeMap::from_iter(volumes.map(|it| (it.claim(), it)));
    let mut all = Vec::new();
    for Claim {
        namespace,
        name,
        class,
        size,
    } in seen.claims.or_problem()?
    {
        let own = volumes.get(&format!("{namespace}/{name}"));
        let used = |root| {
            sizes
                .get(&*format!("{root}/claims/{}", own?.folder))
                .copied()
        };
        let users = pods
            .iter()
            .filter(|it| it.namespace == namespace && it.claims.contains(&name));
        all.push(VolumeLine {
            kind: own
                .map(|it| kind(it.bytes().is_some()))
                .or((!class.is_empty()).then_some(class)),
            size,
            used_bytes: roots.iter().find_map(used),
            nodes: users
                .map(|it| it.node.clone())
                .filter(|it| !it.is_empty())
                .collect(),
            claim: (namespace, name),
            ..VolumeLine::default()
        });
    }
    for copy in deleted::look(cluster, leader)? {
        let (namespace, name) = copy.claim().unwrap_or(("?", "?"));
        all.push(VolumeLine {
            claim: (namespace.into(), name.into()),
            kind: Some(kind(copy.is_disk)),
            used_bytes: sizes.get(copy.path.as_str()).copied(),
            deleted: Some((copy.path, copy.time)),
            ..VolumeLine::default()
        });
    }
    Ok(all)
}

/// `paths`: empty for all copies that are not reserved.
pub fn delete_copies(
    cluster: &Cluster<Config>,
    paths: &[String],
    plan: &mut Plan,
) -> Result<(), Problem> {
    let leader = Addon::find(cluster, None)?.leader;
    let all = deleted::look(cluster, leader)?;
    let paths = Vec::from_iter(paths.iter().map(|it| it.trim_end_matches('/')));
    for path in paths
        .iter()
        .filter(|path| all.iter().all(|it| it.path != **path))
    {
        // The next round of this run no longer finds it.
        let job = cluster.ask_one(
            leader,
            probe::job(format!("discard:{}", subject(cluster, path))),
        );
        if job.or_problem()?.is_none() {
            let found = problem(
                "agent.no-copy",
                format!("{path} is no copy in `deleted-claims`"),
            );
            return Err(found.help("`arcus volumes` shows their paths"));
        }
    }
    let is_wanted =
        |it: &&Kept| paths.contains(&&*it.path) || paths.is_empty() && !it.is_reserved();
    let mut before = None;
    for copy in all.iter().filter(is_wanted) {
        let earlier = before.unwrap_or_else(|| program(cluster, leader, plan));
        let step = plan.job("discard", leader, [PROGRAM, "discard", &copy.path]);
        before = Some(
            step.until(
                [deleted::ask(root_of(copy)).on(leader)],
                moved(&copy.path),
                30,
            )
            .of(subject(cluster, &copy.path))
            .title(format!("delete {}", copy.describe()))
            .timeout_s(DISCARD_S)
            .disrupts(Disruption::Data)
            .after([&earlier]),
        );
    }
    Ok(())
}

/// One consent covers all copies.
fn subject(cluster: &Cluster<Config>, path: &str) -> String {
    format!("deleted-claims@@{}", cluster.stable_uuid(path))
}
