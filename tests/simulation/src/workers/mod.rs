//! Installs, plans, verifies and enlarges a cluster of the largest supported size.

mod cluster;
mod usage;

use std::collections::BTreeSet;

use arcus_engine::{Engine, Error, VerifyOptions};
use rustix::time::{ClockId, clock_gettime};
use tracing_subscriber::layer::SubscriberExt as _;

use crate::operator::{self, FIRST, HOME};
use crate::{api, scenario, state};

/// The most that a command may read from the API, for each node. A list of all pods has over 200 kB for each.
const LIST_BYTES: usize = 100_000;
/// What the other nodes may do besides writing files.
const FOR_A_NEW_WORKER: &[&str] = &[
    "[Reload] arcus-close-storage.service",
    "[Reload] arcus-vxlan.service",
    "agent.apply",
    "agent.issue",
    "kubernetes-kubeadm.apply-objects",
    "kubernetes-kubeadm.approve",
    "kubernetes-kubeadm.revoke",
    "kubernetes-kubeadm.token",
    "storage-glusterfs.allow",
    "storage-glusterfs.disks-allow",
];

#[test]
#[ignore = "needs time: cargo xtask test --long workers"]
fn a_hundred_workers_stay_far_from_the_limits_and_one_more_restarts_nothing() {
    let workers = std::env::var("ARCUS_WORKERS").map_or(100, |it| it.parse().expect("a number"));
    let usage = usage::Usage::default();
    let log = tracing_subscriber::registry().with(usage.clone());
    tracing::subscriber::set_global_default(log).unwrap();
    let machines = (cluster::bare(workers + 1), Default::default());
    scenario::simulate(0, &cluster::file(workers), machines, async {
        measure("apply", operator::start(FIRST, &[])).await.0?;
        state::with(|state| cluster::start_applications(&mut state.world, workers));
        let steps = read_all(workers).await;
        add_worker(workers + 1).await?;
        usage.assert_far_from_limits(steps);
        Ok(())
    });
    let broken = state::take().broken;
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

/// The test goes on, because it takes long to get here.
fn report(findings: impl IntoIterator<Item = String>) {
    state::with(|state| state.broken.extend(BTreeSet::from_iter(findings)));
}

/// Prints the CPU time, with that of the simulated nodes. Also returns the bytes of lists from the API.
async fn measure<T>(name: &str, work: impl Future<Output = T>) -> (T, usize) {
    let seconds = || {
        let time = clock_gettime(ClockId::ThreadCPUTime);
        time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
    };
    let (begun, result) = (seconds(), work.await);
    let sent = state::with(|state| state.world.memory.remove(api::SENT));
    let bytes = sent.map_or(0, |it| it.parse().unwrap());
    println!(
        "{name}: {:.1} s of CPU, {} kB of lists",
        seconds() - begun,
        bytes / 1000
    );
    (result, bytes)
}

async fn read<T>(
    name: &str,
    workers: usize,
    command: impl AsyncFn(&Engine) -> Result<T, Error>,
) -> T {
    let (_, engine) = operator::open(FIRST, &[]);
    let (result, bytes) = measure(name, command(&engine)).await;
    let limit = (workers + cluster::SERVERS.len()) * LIST_BYTES;
    report((bytes > limit).then(|| format!("{name} reads too much")));
    result.unwrap_or_else(|fault| panic!("{fault:#?}"))
}

/// Runs the commands that only read. Returns the number of steps.
async fn read_all(workers: usize) -> usize {
    let plan = read("plan", workers, async |it| it.plan().await).await;
    let is_finished = !plan.has_drift() && plan.blocked.is_empty();
    report((!is_finished).then(|| format!("{:?}", (&plan.steps, &plan.later, &plan.blocked))));
    let options = VerifyOptions {
        no_wait: true,
        read_only: false,
    };
    let mut checks = read("verify", workers, async |it| it.verify_with(options).await)
        .await
        .checks;
    println!("{} checks", checks.len());
    checks.retain(|it| !["passed", "warned"].contains(&it.result.as_str()));
    report(
        checks
            .iter()
            .map(|it| format!("{}/{}: {}", it.plugin, it.id, it.detail)),
    );
    read("status --health", workers, async |it| it.health(None).await).await;
    plan.satisfied
}

async fn add_worker(number: usize) -> Result<(), String> {
    let path = HOME.with_borrow(|home| home.join(FIRST).join("cluster.yaml"));
    std::fs::write(path, cluster::file(number)).unwrap();
    state::with(|state| state.seen.changes.clear());
    measure("one more worker", operator::start(FIRST, &[]))
        .await
        .0?;
    let mut changes = state::with(|state| std::mem::take(&mut state.seen.changes));
    assert!(changes.remove(&cluster::worker(number).0).is_some());
    let on_others = changes.into_values().flatten();
    report(on_others.filter(|it| !FOR_A_NEW_WORKER.contains(&it.as_str())));
    Ok(())
}
