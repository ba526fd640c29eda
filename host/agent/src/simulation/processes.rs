//! Starts, freezes and ends the real controller and the real agent of a node, as systemd and the machine would.

use std::cell::{Cell, OnceCell, RefCell};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use tokio::task::{JoinHandle, spawn_local};
use tokio::time::sleep;

use super::connection::client;
use super::events::SOURCE;
use super::machine::machine;
use super::scenario::Kind::{
    AgentStop, ControllerStop, Freeze, KubeletStop, PowerLoss, ProgramStalls, SlowStorage,
};
use super::scenario::{NAMES, SERVERS};
use super::storage::DISK_DIRECTORY;
use super::world::{address, index, world};
use crate::config::{Config, Member};
use crate::controller::Controller;
use crate::node::Agent;
use crate::node::mount::{Mount, RETRY, TICK};
use crate::node::network::fence::{Fences, GUARD};
use crate::node::network::orders::{self, Orders};
use crate::node::network::unreachable::{self, Applied, Unreachable};

/// Those of one node.
#[derive(Default)]
pub struct Processes {
    controller: Option<Tasks>,
    agent: Option<(Tasks, &'static Mount)>,
    freezer: Rc<Freezer>,
    config: OnceCell<&'static Config>,
}

#[derive(Default)]
struct Freezer {
    is_frozen: Cell<bool>,
    waiting: RefCell<Vec<Waker>>,
}

/// The threads of a process. They end when this is dropped.
struct Tasks(Vec<JoinHandle<()>>);

impl Drop for Tasks {
    fn drop(&mut self) {
        self.0.iter().for_each(JoinHandle::abort);
    }
}

impl Processes {
    /// Runs those that the node's faults allow.
    pub fn supervise(&mut self, node: usize) {
        let has = |kind| world(|world| world.has(node, kind));
        self.freezer.is_frozen.set(has(Freeze));
        if has(PowerLoss) || has(ControllerStop) {
            self.controller = None;
        } else if self.controller.is_none() && node < SERVERS && !has(Freeze) {
            self.controller = Some(self.start_controller(node));
        }
        if has(PowerLoss) || has(AgentStop) {
            self.agent = None;
        } else if self.agent.is_none() && !has(Freeze) {
            self.agent = Some(self.start_agent(node));
        }
        if !has(Freeze) {
            self.freezer
                .waiting
                .take()
                .into_iter()
                .for_each(Waker::wake);
        }
    }

    /// The apply has written new settings.
    pub fn follow_nodes(&self) {
        if let Some(old) = self.config.get() {
            old.nodes.replace(&config(index(&old.own)).nodes);
        }
    }

    fn config(&self, node: usize) -> &'static Config {
        self.config.get_or_init(|| config(node))
    }

    /// Whether the agent would mount a volume for the kubelet.
    pub fn publishes(&self) -> bool {
        self.agent
            .as_ref()
            .is_some_and(|(_, mount)| mount.usable().is_ok() && mount.disk_directory().is_ok())
    }

    /// A panic would end the real program, but tokio hides it.
    pub fn has_crashed(&self) -> bool {
        let all = self
            .controller
            .iter()
            .chain(self.agent.iter().map(|it| &it.0));
        all.flat_map(|tasks| &tasks.0).any(JoinHandle::is_finished)
    }

    fn start_controller(&self, node: usize) -> Tasks {
        let connects = async move |member: &Member| {
            let other = index(&member.name);
            if !world(|world| world.reaches(node, other)) {
                sleep(Duration::from_secs(1)).await;
                return false;
            }
            world(|world| !world.has(other, KubeletStop))
        };
        let config = self.config(node);
        Tasks(vec![self.spawn(node, "controller", async move {
            let (client, _process) = client(node);
            Controller::new(config, client).work(connects).await;
        })])
    }

    /// As `node::run`, with tasks in place of its threads.
    fn start_agent(&self, node: usize) -> (Tasks, &'static Mount) {
        let (config, machine) = (self.config(node), machine(node));
        let fences: &Fences = Box::leak(Box::new(Fences::restore(config, machine).unwrap()));
        let mount: &Mount = Box::leak(Box::new(Mount::new(config, machine, fences)));
        let unreachable: &Unreachable = Box::leak(Box::new(Unreachable::new(config, machine)));
        let run = super::now().to_string();
        let orders: &Orders = Box::leak(Box::new(Orders::new(config, machine, run)));
        let obey = async move {
            loop {
                sleep(orders::TICK).await;
                if let Some(next) = orders.begin() {
                    sleep(Duration::from_secs(1)).await;
                    while world(|world| world.has(node, ProgramStalls)) {
                        sleep(orders::TICK).await;
                    }
                    orders.perform(next);
                }
            }
        };
        let report = async move {
            let (client, _process) = client(node);
            Agent::new(config, machine, client, fences, mount, unreachable, orders)
                .work()
                .await;
        };
        let guard = async move {
            for round in 0..u64::MAX {
                sleep(GUARD).await;
                let _ = fences.repair(round);
            }
        };
        let keep = async move {
            loop {
                sleep(mount.converge().map_or(RETRY, |()| TICK)).await;
            }
        };
        let watch = async move {
            loop {
                sleep(2 * TICK).await;
                if !world(|world| world.has(node, SlowStorage)) {
                    mount.probe();
                }
                mount.probe_servers();
            }
        };
        let reject = async move {
            let mut applied = Applied::default();
            loop {
                unreachable.converge(&mut applied).unwrap();
                sleep(unreachable::TICK).await;
            }
        };
        let mut tasks = vec![
            self.spawn(node, "agent", reject),
            self.spawn(node, "agent", report),
            self.spawn(node, "agent", guard),
            self.spawn(node, "agent", keep),
            self.spawn(node, "agent", watch),
        ];
        tasks.extend(config.outside().map(|_| self.spawn(node, "agent", obey)));
        (Tasks(tasks), mount)
    }

    fn spawn(
        &self,
        node: usize,
        process: &'static str,
        work: impl Future<Output = ()> + 'static,
    ) -> JoinHandle<()> {
        let freezer = self.freezer.clone();
        spawn_local(async move {
            let mut work = pin!(work);
            poll_fn(|context| {
                if freezer.is_frozen.get() {
                    freezer.waiting.borrow_mut().push(context.waker().clone());
                    return Poll::Pending;
                }
                SOURCE.set((NAMES[node], process));
                let result = work.as_mut().poll(context);
                SOURCE.set(("", ""));
                result
            })
            .await;
        })
    }
}

pub fn config(node: usize) -> &'static Config {
    let mut config = Config::example(NAMES[node]);
    config.load_balancer = None;
    world(|world| {
        config.disk_directory = world.scenario.has_place.then(|| DISK_DIRECTORY.into());
        config.fence_without_storage = world.scenario.fence_without_storage;
        config.fast_failover = world.scenario.is_fast;
        if let Some(fence) = config.fence.as_mut().filter(|_| world.scenario.is_outside) {
            (fence.groups, fence.outside) = (Vec::new(), vec![([10, 1, 0, 9].into(), 6789)]);
        }
    });
    let count = world(|world| world.members().end).max(node + 1);
    let workers = (SERVERS..count).map(|it| Member {
        name: NAMES[it].into(),
        address: address(it),
        runs_pods: true,
        control_plane: false,
        gateway: false,
        stores_directory: false,
    });
    config.nodes = Vec::from_iter(config.nodes.iter().cloned().chain(workers)).into();
    Box::leak(Box::new(config))
}
