//! The clusters and their changes, and the course of one seed.

use std::collections::BTreeMap;
use std::time::Duration;

use arcus_sdk::contract::facts::Mounted;
use arcus_sdk::fake::World;
use tokio::time::{Instant, sleep, timeout};

use crate::node::Node;
use crate::operator::{self, FIRST, HOME, SECOND};
use crate::programs::{gluster, keepalived, kubeadm, routes};
use crate::state::{self, State};
use crate::{api, faults};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Scenario {
    /// GlusterFS and keepalived on bare machines.
    Storage,
    /// After it, keepalived gets another setting.
    Gateway,
    /// Kubernetes with three control planes and a worker, on bare machines.
    Kubernetes,
    /// After it, the next version.
    Upgrade,
}

use Scenario::{Gateway, Kubernetes, Storage, Upgrade};

/// Each seed takes the next of these.
const TURNS: [Scenario; 8] = [
    Storage, Gateway, Kubernetes, Storage, Gateway, Upgrade, Storage, Kubernetes,
];
pub const PERIOD: u64 = TURNS.len() as u64;

/// Longest simulated time of one seed.
const DEADLINE: Duration = Duration::from_secs(6 * 3600);
/// After this time, the lock of a killed run has expired, and restarts are over.
const REST: Duration = Duration::from_secs(65);

impl Scenario {
    /// What was applied before.
    fn base(self) -> Option<Self> {
        match self {
            Gateway => Some(Storage),
            Upgrade => Some(Kubernetes),
            Storage | Kubernetes => None,
        }
    }

    /// Names, addresses and roles.
    fn nodes(self) -> Vec<(String, String, &'static str)> {
        let roles = match self {
            Storage | Gateway => ["manage, storage, gateway"; 3].to_vec(),
            Kubernetes | Upgrade => {
                [["control-plane, gateway"; 3].as_slice(), &["worker"]].concat()
            }
        };
        let node = |(number, roles)| (format!("n{number}"), format!("10.99.0.1{number}"), roles);
        (1..).zip(roles).map(node).collect()
    }

    fn version(self) -> &'static str {
        if self == Upgrade { "1.34.3" } else { "1.33.4" }
    }

    fn file(self) -> String {
        let line = |(name, address, roles)| {
            format!("  - {{ name: {name}, address: {address}, roles: [{roles}] }}\n")
        };
        let nodes: String = self.nodes().into_iter().map(line).collect();
        let (advert, version) = (if self == Gateway { 450 } else { 250 }, self.version());
        let rest = match self {
            Storage | Gateway => {
                "storage: { use: glusterfs, glusterfs: { volume: data, brick: /data/brick } }"
                    .into()
            }
            Kubernetes | Upgrade => format!(
                "kubernetes: {{ use: kubeadm, kubeadm: {{ version: {version}, package-version: {version}-1.1 }} }}\n\
                 network: {{ use: routes, routes: {{ pods: 10.244.0.0/16, policies: false }} }}"
            ),
        };
        format!(
            "cluster: {{ name: simulated, id: 4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01 }}\nnodes:\n{nodes}\
             gateway: {{ use: keepalived, keepalived: {{ vip: 10.99.0.100/24, advert: {advert}ms }} }}\n{rest}\n"
        )
    }

    fn bare(self) -> World {
        let mut world = empty_world();
        for (name, address, roles) in self.nodes() {
            add_node(&mut world, &name, &address, roles);
        }
        if self == Storage {
            gluster::simulate(&mut world);
        } else {
            kubeadm::simulate(&mut world);
            routes::simulate(&mut world);
        }
        keepalived::simulate(&mut world);
        world
    }
}

pub fn empty_world() -> World {
    let mut world = arcus_kubernetes::fake::machines(&[]);
    world.simulate(api::simulate);
    world.offers(arcus_sdk::fake::Package::new("nftables", "1.0.6"));
    // The programs that keep the tables of nftables.
    world.simulate(|world, run| {
        match Vec::from_iter(run.argv.iter().map(String::as_str))[..] {
            ["/var/lib/arcus-machines/install-nftables", ..] => {
                let packages = &mut world.machine(&run.node).packages;
                packages.insert("nftables".into(), "1.0.6".into());
            }
            ["/usr/local/sbin/arcus-close-storage", _] => {}
            _ => return None,
        }
        Some(run.prints(""))
    });
    // Arcus fetches files with `dd`.
    world.simulate(|world, run| {
        let path = run.matches(["dd"])?[0].strip_prefix("if=")?;
        Some(run.prints(world.text(&run.node, path)?))
    });
    world
}

/// Adds a machine with a disk for the storage.
pub fn add_node(world: &mut World, name: &str, address: &str, roles: &str) {
    let machine = world.node(name, address, &Vec::from_iter(roles.split(", ")));
    let disk = Mounted {
        source: "/dev/vdb1".into(),
        target: "/data".into(),
        ..machine.mounts[0].clone()
    };
    machine.mounts.push(disk);
}

/// The machines at some moment.
type Machines = (World, BTreeMap<String, Node>);

/// For each scenario, the machines after an apply without faults, and the number of its changes.
#[derive(Default)]
pub struct Starts(BTreeMap<Scenario, (Machines, u64)>);

impl Starts {
    fn before(&mut self, scenario: Scenario) -> Machines {
        let (mut world, nodes) = match scenario.base() {
            Some(base) => self.after(base).0.clone(),
            None => (scenario.bare(), BTreeMap::new()),
        };
        kubeadm::offer(&mut world, scenario.version());
        world.now += 3600;
        (world, nodes)
    }

    fn after(&mut self, scenario: Scenario) -> &(Machines, u64) {
        if !self.0.contains_key(&scenario) {
            let machines = self.before(scenario);
            run(0, scenario, machines, None);
            state::with(|state| {
                assert!(
                    state.broken.is_empty(),
                    "without faults:\n{}",
                    state.trace.join("\n")
                )
            });
            let State {
                world,
                nodes,
                changes,
                ..
            } = state::take();
            self.0.insert(scenario, ((world, nodes), changes));
        }
        &self.0[&scenario]
    }
}

/// Leaves its result in the thread's [`State`].
pub fn play(seed: u64, starts: &mut Starts) {
    let scenario = TURNS[(seed % PERIOD) as usize];
    let changes = starts.after(scenario).1;
    run(seed, scenario, starts.before(scenario), Some(changes));
}

/// `changes`: how many an apply without faults makes. `None`: this is that apply.
fn run(seed: u64, scenario: Scenario, machines: Machines, changes: Option<u64>) {
    simulate(seed, &scenario.file(), machines, async {
        state::with(|state| {
            state.faults = changes.map_or_else(Vec::new, |changes| faults::choose(state, changes));
            state.note(format!("{scenario:?}: {:?}", state.faults));
        });
        course(changes.is_some()).await
    });
}

/// Runs `course` with this cluster file, and a simulated clock.
pub fn simulate(
    seed: u64,
    file: &str,
    (world, nodes): Machines,
    course: impl Future<Output = Result<(), String>>,
) {
    // The journal is synced after each step, which takes no time in memory.
    let home = tempfile::tempdir_in("/dev/shm")
        .or_else(|_| tempfile::tempdir())
        .unwrap();
    for machine in [FIRST, SECOND] {
        let folder = home.path().join(machine);
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(folder.join("cluster.yaml"), file).unwrap();
    }
    HOME.set(home.path().to_owned());
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    runtime.block_on(async {
        state::with(|state| {
            *state = State {
                seed,
                begun: Some(Instant::now()),
                world,
                nodes,
                ..State::default()
            };
        });
        let result = tokio::select! {
            biased;
            never = clock() => match never {},
            result = timeout(DEADLINE, course) => result,
        };
        let result = result.unwrap_or_else(|_| Err("it does not end".into()));
        state::with(|state| match result {
            Ok(()) => state.check_services(),
            Err(why) => state.breaks(format!("converges: {why}")),
        });
    });
}

async fn clock() -> std::convert::Infallible {
    loop {
        sleep(Duration::from_secs(1)).await;
        state::with(State::tick);
    }
}

async fn course(has_faults: bool) -> Result<(), String> {
    // The operator tries again at once, as long as faults are to come. Some first try one node.
    let tries = if has_faults { 3 } else { 0 };
    for number in 0..tries {
        let limit = state::with(|state| match (number, state.dice("limit", 12)) {
            (0, node @ 1..=3) => vec![format!("n{node}")],
            _ => vec![],
        });
        let result = operator::start(FIRST, &limit).await;
        if result.is_ok() && limit.is_empty() {
            break;
        }
    }
    state::with(|state| state.faults.clear());
    let is_quiet =
        |state: &mut State| state.is_quiet() && state.processes.iter().all(|process| !process.runs);
    loop {
        let was_quiet = state::with(is_quiet);
        sleep(REST).await;
        if was_quiet && state::with(is_quiet) {
            break;
        }
    }
    operator::start(FIRST, &[]).await?;
    let (_, engine) = operator::open(FIRST, &[]);
    let plan = engine.plan().await.map_err(|fault| fault.to_string())?;
    match plan.is_empty() && plan.blocked.is_empty() {
        true => Ok(()),
        false => Err(format!(
            "the plan after the last apply has {:?}",
            (plan.steps, plan.later, plan.blocked)
        )),
    }
}
