//! Measures complete plans for up to a thousand simulated nodes: read the cluster file, load plugins, probe the nodes,
//! plan, and check, compare and order the steps.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context as _, Result, anyhow};
use arcus_embedded::embedded;
use arcus_engine::{Bindings, Engine, Operator, Setup};
use arcus_node::{
    Batch, Ended, LockFact, NodeRequest, NodeResponse, Outcome, Report as BatchReport, Simulated,
};
use arcus_plugin::Cache;
use cap_std::fs::Dir;
use tokio_util::sync::CancellationToken;

use crate::report::Report;
use crate::simulated::{answer, missing, nodes};

const RUNS: usize = 5;

/// Opens a cluster and plans, several times.
pub async fn measure(folder: &Path, report: &mut Report) -> Result<()> {
    for count in [8, 1000] {
        let place = folder.join(format!("figures-{count}"));
        std::fs::create_dir_all(&place).with_context(|| place.display().to_string())?;
        std::fs::write(place.join("cluster.yaml"), file(count))?;
        let (mut opened, mut planned, mut steps) = (Vec::new(), Vec::new(), 0);
        for run in 0..=RUNS {
            let begun = Instant::now();
            let engine = Engine::open(setup(&place, folder)?)
                .await
                .map_err(|error| anyhow!("{error:?}"))?;
            let open = begun.elapsed();
            let begun = Instant::now();
            let preview = engine.plan().await.map_err(|error| anyhow!("{error:?}"))?;
            if run > 0 {
                opened.push(open);
                planned.push(begun.elapsed());
            }
            steps = preview.steps.len() + preview.later.len();
            engine.close().await;
        }
        report.alone(
            format!("open a cluster with {count} nodes and four plugins"),
            opened,
        );
        report.alone(
            format!("plan {steps} steps on {count} simulated nodes"),
            planned,
        );
    }
    Ok(())
}

/// A cluster file with more compute nodes than preflight accepts.
fn file(count: usize) -> String {
    let mut text = String::from(
        "cluster: { name: figures, id: 6b0d6a51-3a3f-4f0e-9a55-2f7d1c1e8a10 }\nnodes:\n",
    );
    for node in nodes(count) {
        let _ = writeln!(
            text,
            "  - {{ name: {}, address: {}, roles: [{}] }}",
            node.name,
            node.address,
            node.roles.join(", ")
        );
    }
    text + "storage: { use: glusterfs, glusterfs: { volume: data, brick: /data/brick } }\n\
        network: { use: calico, calico: { pods: 10.244.0.0/16 } }\n\
        gateway: { use: keepalived, keepalived: { vip: 10.99.200.200/16 } }\n\
        platform: { use: rainbond-5, rainbond-5: { version: \"5.1\" } }\n\
        preflight: { relax: [compute-count] }\n"
}

fn setup(place: &Path, folder: &Path) -> Result<Setup> {
    Ok(Setup {
        folder: Dir::open_ambient_dir(place, cap_std::ambient_authority())?,
        file: "cluster.yaml".into(),
        transport: Arc::new(Simulated::new(|node, batch| Ok(run_batch(node, batch)))),
        ssh: arcus_node::SshSettings::default(),
        embedded: embedded(),
        cache: Some(Arc::new(Cache::open(&folder.join("figures-cache"))?)),
        approvals: None,
        bindings: Bindings::default(),
        jobs: 32,
        limit: vec![],
        only: vec![],
        operator: Operator {
            user: "figures".into(),
            host: "here".into(),
            pid: std::process::id(),
        },
        events: Arc::new(|_| {}),
        stop: CancellationToken::new(),
    })
}

/// The answers of a bare machine to a batch.
fn run_batch(node: &str, batch: &Batch) -> BatchReport {
    let answers = batch.looks.iter().map(|look| match look {
        NodeRequest::Probe(probe) => answer(node, probe).map(NodeResponse::Fact),
        NodeRequest::Command { argv, .. } => {
            Err(missing(node, argv.first().map_or("", String::as_str)))
        }
        NodeRequest::Content { .. } => Ok(NodeResponse::Content(None)),
        NodeRequest::Names { .. } => Ok(NodeResponse::Names(vec![])),
        NodeRequest::Lock => Ok(NodeResponse::Lock(LockFact {
            lacks_defaults: false,
            epoch: 0,
            owner: None,
            idle_s: 0,
        })),
        NodeRequest::Secret(_) => Ok(NodeResponse::Secret(None)),
        NodeRequest::Record(_) => Ok(NodeResponse::Record(vec![])),
        NodeRequest::Watched(_) => Ok(NodeResponse::Watched(None)),
        NodeRequest::Timers => Ok(NodeResponse::Timers(vec![])),
        NodeRequest::Drill => Ok(NodeResponse::Drill(None)),
    });
    BatchReport {
        answers: answers.collect(),
        outcomes: batch
            .tasks
            .iter()
            .map(|_| Outcome::Done(Ended::default()))
            .collect(),
    }
}
