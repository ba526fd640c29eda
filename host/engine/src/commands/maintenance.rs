//! `arcus node maintenance`: the steps around a reboot, with any time between them.

use std::time::{Duration, Instant};

use arcus_contract::planned::{self, PATH, Record};
use arcus_node::{Change, Expect, Hidden, Source};
use futures::future::join_all;
use jiff::Timestamp;

use crate::cluster::site::Site;
use crate::commands::health::health;
use crate::commands::reboot::{PAUSE, RECOVERY, Reboot};
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::model::event::Event;
use crate::model::health::HealthResult;
use crate::model::mode::PlanMode;
use crate::run::Run;

/// The reasons for a failed login that a machine without power can have.
const SILENT: [&str; 4] = [
    "node.unreachable",
    "node.timeout",
    "node.bastion",
    "node.maintenance",
];

/// Whether the cluster stops while these nodes are off: too few others keep the lock, or the storage.
pub fn stops_without(site: &Site, nodes: &[&str]) -> bool {
    let off = |group: &[String]| {
        group
            .iter()
            .filter(|it| nodes.contains(&it.as_str()))
            .count()
    };
    let is_off = |address: &String| {
        let mut members = nodes.iter().filter_map(|it| site.cluster.node(it));
        members.any(|it| it.node.address == *address)
    };
    let managers = &site.cluster.lock_nodes;
    let offers = site.plugins.instances.first().map(|it| &it.input.offers);
    let mut storage = offers
        .iter()
        .flat_map(|it| it.storage.iter().chain(&it.disks));
    let mut groups = offers
        .iter()
        .flat_map(|it| &it.fence)
        .flat_map(|it| it.of_nodes());
    off(managers) > 0 && off(managers) * 2 >= managers.len()
        || groups.any(|it| off(&it.nodes) >= it.needed as usize)
        || storage
            .any(|(_, it)| !it.servers.is_empty() && it.servers.iter().all(|it| is_off(&it.0)))
}

/// Whether the node answers. This also reads the records of all nodes.
async fn answers(site: &Site, node: &str) -> bool {
    site.fleet.absences.admit(node);
    join_all(site.fleet.names().map(|it| site.fleet.boot_id(it))).await;
    !site.fleet.missing().await.contains_key(node)
}

/// Whether the node has pods to move away. Fails if the machine runs, but Arcus cannot log in.
pub async fn is_on(site: &Site, node: &str) -> Result<bool, Error> {
    if answers(site, node).await {
        return Ok(true);
    }
    match site.fleet.missing().await.remove(node) {
        Some(why) if !SILENT.contains(&why.code.as_str()) => {
            let message = format!(
                "{node} runs, but Arcus cannot move its pods: {}",
                why.message
            );
            let help = "repair its SSH, or switch it off; then run this command again";
            Err(Error::new(Kind::Unreachable, "maintenance.no-login", message).help(help))
        }
        _ => Ok(false),
    }
}

/// A node that is off has nothing to move away, so its loss only becomes a maintenance.
pub async fn begin(own: &Reboot<'_>, node: &str, accepted: Vec<String>) -> Result<(), Error> {
    let site = own.site;
    let is_on = is_on(site, node).await?;
    let run = Run::begin(site, &format!("node maintenance {node}"), accepted).await?;
    let work = async {
        if is_on {
            if let Some(found) = own.failed_check(Duration::ZERO).await? {
                let message = format!("a check does not pass, so {node} keeps working: {found}");
                let help = format!(
                    "`arcus verify` shows what to do; if the fault is on {node} itself, switch it off, and run this command again"
                );
                return Err(
                    Error::new(Kind::Verification, "maintenance.unhealthy", message).help(help),
                );
            }
            own.perform(&run, PlanMode::BeforeReboot(node.into()))
                .await?;
        }
        let mut record = site.fleet.absences.newest();
        let (since, by) = (format!("{:.0}", Timestamp::now()), site.operator.name());
        let entry = record.nodes.entry(node.into());
        entry.or_insert(planned::Maintenance { since, by });
        store(site, &run, record, node).await
    };
    let result = work.await;
    run.end_with(&result).await;
    result
}

/// The record goes first: a machine with a new disk needs `arcus repair` before it is healthy.
pub async fn end(own: &Reboot<'_>, node: &str) -> Result<(), Error> {
    let site = own.site;
    if !answers(site, node).await {
        let message = format!("{node} does not answer, so it stays in maintenance");
        let help =
            format!("start it; if it was reinstalled, run `arcus trust --replace {node}` first");
        let mut error = Error::new(Kind::Unreachable, "maintenance.no-answer", message).help(help);
        error.troubles.extend(site.missing().await.remove(node));
        return Err(error);
    }
    let run = Run::begin(site, &format!("node maintenance {node} --end"), vec![]).await?;
    let work = async {
        forget(site, &run, node).await?;
        own.perform(&run, PlanMode::AfterReboot(node.into()))
            .await?;
        wait_for_health(site, node).await
    };
    let result = work.await;
    run.end_with(&result).await;
    result
}

/// Not `verify`: that also fails for each change that the node has missed.
async fn wait_for_health(site: &Site, node: &str) -> Result<(), Error> {
    let end = Instant::now() + RECOVERY;
    loop {
        let mut lines = health(site).await?.lines.into_iter();
        let Some(line) = lines.find(|it| it.result > HealthResult::Warned) else {
            return Ok(());
        };
        if Instant::now() >= end || site.stop.is_cancelled() {
            let message = format!(
                "{node} works again, but the cluster is not healthy: {}",
                line.summary
            );
            let help = "`arcus status` shows what to do";
            return Err(
                Error::new(Kind::Verification, "maintenance.unhealthy", message).help(help),
            );
        }
        site.emit(Event::Waiting(line.summary));
        tokio::time::sleep(PAUSE).await;
        site.fleet.retry().await;
    }
}

/// Takes the node out of the record, also out of an older one of its own.
pub async fn forget(site: &Site, run: &Run<'_>, node: &str) -> Result<(), Error> {
    let mut record = site.fleet.absences.newest();
    record.nodes.remove(node);
    match record.revision {
        0 => Ok(()),
        _ => store(site, run, record, node).await,
    }
}

/// Writes the record to all nodes that answer. It must arrive on the lock nodes, and on `node`. An empty one stays too,
/// because a snapshot can bring an older one back.
async fn store(site: &Site, run: &Run<'_>, mut record: Record, node: &str) -> Result<(), Error> {
    record.revision += 1;
    let (fleet, fence) = (&site.fleet, &run.held.fence());
    let text = serde_json::to_string(&record).expect("the keys are strings");
    let change = Change::WriteFile {
        path: PATH.into(),
        content: Source::Bytes(Hidden::from(text)),
        mode: 0o644,
        owner: "root".into(),
        group: "root".into(),
        keep_original: false,
        whole: false,
        expect: Expect::Any,
        shared_parent: false,
    };
    let each = (fleet.names()).map(|it| fleet.fenced(it, "maintenance", change.clone(), fence));
    let (written, missing) = (join_all(each).await, fleet.missing().await);
    let mut troubles = Vec::new();
    for (name, result) in fleet.names().zip(written) {
        let is_needed = name == node || site.cluster.lock_nodes.iter().any(|it| it == name);
        match result {
            Ok(()) => fleet.absences.stores(name, record.clone()),
            Err(why) if is_needed && !missing.contains_key(name) => troubles.push(ErrorDetail {
                code: "maintenance.not-recorded".into(),
                message: format!("cannot write {PATH}: {why}"),
                help: Some("correct the cause, and run the same command again".into()),
                node: Some(name.into()),
                ..ErrorDetail::default()
            }),
            Err(_) => {}
        }
    }
    Error::many(Kind::Step, troubles).into_result()
}

#[cfg(test)]
mod tests {
    use arcus_contract::facts::Fact;
    use arcus_node::{NodeRequest, NodeResponse};

    use super::*;
    use crate::testing::{TestEngine, answering, content, refuse};

    const BEGUN: &str = r#"{"revision": 1, "nodes": {"m3": {"since": "today", "by": "eva@desk"}}}"#;
    const ENDED: &str = r#"{"revision": 2, "nodes": {}}"#;

    /// `records`: of m1, m2 and m3.
    async fn engine(records: [&'static str; 3], down: &'static [&'static str]) -> TestEngine {
        let nodes = answering(move |node, look| {
            let own = ["m1", "m2", "m3"]
                .into_iter()
                .zip(records)
                .find(|it| it.0 == node);
            Ok(match look {
                NodeRequest::Content { path, .. } if path != PATH => NodeResponse::Content(None),
                NodeRequest::Content { .. } => NodeResponse::Content(own.map(|it| content(it.1))),
                _ => NodeResponse::Fact(Fact::Interfaces(vec![])),
            })
        });
        TestEngine::new(nodes.with_door(refuse(down))).await
    }

    #[tokio::test]
    async fn only_the_newest_record_excuses_a_node() {
        let cases: [(_, &[&str], _); 6] = [
            ([BEGUN; 3], &[], HealthResult::Warned),
            ([BEGUN; 3], &["m3"], HealthResult::Warned),
            ([BEGUN; 3], &["m3", "c1"], HealthResult::Failed),
            ([BEGUN, ENDED, ENDED], &[], HealthResult::Passed),
            ([BEGUN, ENDED, ENDED], &["m3"], HealthResult::Failed),
            (["{"; 3], &["m3"], HealthResult::Failed),
        ];
        for (records, down, result) in cases {
            let health = engine(records, down).await.health(None).await.unwrap();
            assert_eq!(health.result, result, "{records:?} {down:?}");
        }
    }

    #[tokio::test]
    async fn a_machine_that_only_refuses_ssh_is_not_taken_for_off() {
        let engine = engine([ENDED; 3], &["m3"]).await;
        assert!(is_on(engine.site(), "m2").await.unwrap());
        let refused = is_on(engine.site(), "m3").await.unwrap_err();
        assert_eq!(refused.troubles[0].code, "maintenance.no-login");
    }

    #[tokio::test]
    async fn a_snapshot_does_not_bring_a_maintenance_back() {
        let engine = engine([ENDED, ENDED, BEGUN], &[]).await;
        let health = engine.health(None).await.unwrap();
        assert_eq!(health.result, HealthResult::Failed);
    }

    #[tokio::test]
    async fn a_node_in_maintenance_is_not_used_although_it_answers() {
        let engine = engine([BEGUN; 3], &[]).await;
        let summary = engine.health(None).await.unwrap().lines.remove(0).summary;
        assert!(
            summary.ends_with("by eva@desk; no further node may fail"),
            "{summary}"
        );
        engine.site().fleet.retry().await;
        assert!(engine.site().fleet.link("m3").await.is_err());
        assert!(engine.needs("m2") && !engine.needs("c1"));
        let refused = engine.plan_for(PlanMode::Reset(false)).await.unwrap_err();
        assert!(
            refused.to_string().contains("needs all nodes, but m3"),
            "{refused}"
        );
    }
}
