//! The part that needs root, on each node: fences, the mount of the shared directory, and volumes for the kubelet.
//!
//! Each module imports only those before it: `system`, `network`, `mount`, `volumes`, `linux`.

mod linux;
pub mod mount;
pub mod network;
pub mod system;
pub mod volumes;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use anyhow::Result;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client};
use serde_json::json;
#[cfg(not(test))]
use tokio::task::spawn_blocking;
use tokio::time::Instant;

use crate::client::{self, answer};
use crate::config::Config;
use crate::metrics::{self, Page};
use crate::repeat;
#[cfg(test)]
use crate::simulation::spawn_blocking;
use crate::state::{self, Phase, REPORT, Report, STATE, State};
use linux::Linux;
use mount::Mount;
use network::fence::Fences;
use network::orders::Orders;
use network::unreachable::Unreachable;
use system::PORT;
use system::machine::{Chore, Machine};
use volumes::{csi, disks, failures, moments, recovery, usage};

/// Files `*.prom` of other programs, such as those of the storage. The agent serves them with its own metrics.
const METRICS: &str = "/run/arcus-metrics";
const TICK: Duration = Duration::from_millis(700);
/// A report without changes is repeated after this time.
const HEARTBEAT: Duration = Duration::from_secs(1);
/// In bytes. A smaller state costs little more than its metadata.
const LARGE_STATE: usize = 4096;

/// What the agent of one node works with.
pub struct Agent {
    config: &'static Config,
    machine: &'static dyn Machine,
    client: Client,
    fences: &'static Fences,
    mount: &'static Mount,
    unreachable: &'static Unreachable,
    orders: &'static Orders,
    /// Those from which it has reached a storage outside the cluster, since its last fence. Routes can change.
    addresses: BTreeSet<IpAddr>,
    /// The last report that the API has, and its time.
    sent: Option<(Report, Instant)>,
    /// The last state and its version, if it was large.
    large_state: Option<(String, State)>,
}

pub async fn run(config: &'static Config) -> Result<()> {
    let fences: &Fences = Box::leak(Box::new(Fences::restore(config, &Linux)?));
    let mount: &Mount = Box::leak(Box::new(Mount::new(config, &Linux, fences)));
    let unreachable: &Unreachable = Box::leak(Box::new(Unreachable::new(config, &Linux)));
    let orders: &Orders = Box::leak(Box::new(Orders::new(
        config,
        &Linux,
        Timestamp::now().to_string(),
    )));
    if config.outside().is_some() {
        std::fs::write(arcus_contract::outside::USED, "")?;
        std::thread::spawn(|| orders.keep());
    }
    moments::clean_up();
    let client = client::connect(&config.api).await?;
    let agent = Agent::new(config, &Linux, client, fences, mount, unreachable, orders);
    notify_systemd()?;
    // These have threads of their own, because the storage and `nft` can hang.
    std::thread::spawn(|| fences.guard());
    std::thread::spawn(|| mount.keep());
    mount.watch();
    std::thread::spawn(|| recovery::keep(mount));
    std::thread::spawn(|| unreachable.keep());
    std::thread::spawn(|| disks::repair::watch(mount));
    std::thread::spawn(usage::keep);
    if config.trim {
        std::thread::spawn(|| disks::trim::keep(config, mount));
    }
    let export = |stream| {
        let served = mount
            .usable()
            .and_then(|it| moments::serve(config, it, stream));
        let _ = served.inspect_err(|error| eprintln!("backup: {error:#}"));
    };
    tokio::select! {
        ended = metrics::serve(config.me().address, PORT, || page(mount), || mount.health(), export) => ended.map(drop),
        () = csi::serve(config, mount) => Ok(()),
        () = config.follow_nodes() => Ok(()),
        () = agent.work() => Ok(()),
    }
}

/// Tells systemd that the fences are in place, so the storage may start.
fn notify_systemd() -> Result<()> {
    if let Some(socket) = std::env::var_os("NOTIFY_SOCKET") {
        UnixDatagram::unbound()?.send_to(b"READY=1", socket)?;
    }
    Ok(())
}

impl Agent {
    pub fn new(
        config: &'static Config,
        machine: &'static dyn Machine,
        client: Client,
        fences: &'static Fences,
        mount: &'static Mount,
        unreachable: &'static Unreachable,
        orders: &'static Orders,
    ) -> Self {
        Self {
            config,
            machine,
            client,
            fences,
            mount,
            unreachable,
            orders,
            addresses: BTreeSet::new(),
            sent: None,
            large_state: None,
        }
    }

    /// Follows the controller for ever.
    pub async fn work(mut self) {
        repeat("report", TICK, async || self.exchange().await).await
    }

    /// Reads the controller's decisions, follows them, and reports. Without the API, everything stays as it is.
    async fn exchange(&mut self) -> Result<()> {
        let state = self.read_state().await?;
        self.unreachable.set(&state.lost);
        let (fences, lost) = (self.fences, self.fences.wanted(&state));
        let ended = self.orders.exchange(&state, &lost);
        let enforced = spawn_blocking(move || fences.set(lost)).await?;
        let own = &self.config.own;
        let mut report = self.report(&state);
        if self.config.outside().is_some() {
            if report.cleaned.is_some() {
                self.addresses.clear();
            }
            self.addresses.append(&mut report.addresses);
            report.addresses.clone_from(&self.addresses);
            (report.run, report.ended) = (self.orders.run.clone(), ended);
        }
        let is_known = |(sent, at): &(Report, Instant)| *sent == report && at.elapsed() < HEARTBEAT;
        if !self.sent.as_ref().is_some_and(is_known) {
            let begun = Instant::now();
            let patch = Patch::Merge(json!({
                "metadata": { "annotations": { REPORT: serde_json::to_string(&report)? } },
                "spec": { "holderIdentity": own, "renewTime": MicroTime(Timestamp::now()) },
            }));
            let leases = Api::<Lease>::default_namespaced(self.client.clone());
            answer(leases.patch(&state::lease_name(own), &PatchParams::default(), &patch)).await?;
            self.sent = Some((report, begun));
        }
        enforced
    }

    /// Ten lost nodes make the state so large that a hundred agents must not read it again without a change.
    async fn read_state(&mut self) -> Result<State> {
        let maps = Api::<ConfigMap>::default_namespaced(self.client.clone());
        if let Some((version, state)) = &self.large_state
            && answer(maps.get_metadata(STATE))
                .await?
                .metadata
                .resource_version
                .as_ref()
                == Some(version)
        {
            return Ok(state.clone());
        }
        let map = answer(maps.get(STATE)).await?;
        let bytes: usize = map.data.iter().flatten().map(|(_, text)| text.len()).sum();
        let state = State::of(&map)?;
        let version = map
            .metadata
            .resource_version
            .filter(|_| bytes > LARGE_STATE);
        self.large_state = version.map(|it| (it, state.clone()));
        Ok(state)
    }

    fn report(&self, state: &State) -> Report {
        let config = self.config;
        let fenced = state
            .lost
            .get(&config.own)
            .filter(|lost| lost.phase == Phase::Fenced);
        // Until then the kubelet may not know that they are deleted, and would start them again with the new mount.
        let has_ended = |uid: &String| !self.machine.has_pod(uid);
        let cleaned = fenced.filter(|lost| {
            self.mount.has_ended_for(&lost.since) && lost.pods.iter().all(has_ended)
        });
        let assign = |chore, all: &BTreeMap<String, String>| {
            let own = all.iter().filter(|(_, node)| **node == config.own);
            self.mount
                .assign(chore, own.map(|(folder, _)| folder.clone()).collect())
        };
        Report {
            fences: self.fences.enforced(),
            forgotten: self.fences.forgotten(state),
            cleaned: cleaned.map(state::Lost::cleanup_id),
            mounted: self.mount.health().is_ok(),
            disconnected: self.mount.is_disconnected(),
            storage_bytes: self.mount.space().map_or(0, |it| it.size),
            paused: self.machine.is_paused(),
            archived: assign(Chore::Archive, &state.deleted),
            created: assign(Chore::Create, &state.new),
            // During a migration, pods wait on purpose.
            failed: match self.machine.is_paused() {
                true => BTreeMap::new(),
                false => failures::of_this_node().report(std::time::Instant::now()),
            },
            full: usage::full_disks().clone(),
            ..self.machine.report(config)
        }
    }
}

fn page(mount: &Mount) -> Page {
    let mut page = Page::default();
    page.gauge(
        "arcus_shared_directory_works",
        "1 unless this node needs the shared directory or the place for disks, and cannot use it.",
        [(String::new(), u8::from(mount.health().is_ok()))],
    );
    if let Some(space) = mount.space() {
        let of = |bytes| [(String::new(), bytes)];
        page.gauge(
            "arcus_storage_size_bytes",
            "Size of the shared directory.",
            of(space.size),
        );
        page.gauge(
            "arcus_storage_free_bytes",
            "Free space of the shared directory.",
            of(space.free),
        );
    }
    for entry in std::fs::read_dir(METRICS).into_iter().flatten().flatten() {
        if entry.path().extension().is_some_and(|it| it == "prom") {
            page.0 += &std::fs::read_to_string(entry.path()).unwrap_or_default();
        }
    }
    page
}
