//! Runs the program of a storage outside the cluster, when the controller orders it. `controller/blocks.rs` has the rules.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;

use crate::config::Config;
use crate::node::system::machine::Machine;
use crate::state::{Lost, Order, State};

pub const TICK: Duration = Duration::from_millis(100);
/// The kernel still sends the request of a program that was killed, for less than this time.
pub const LINGER: Duration = Duration::from_secs(120);

pub struct Orders {
    config: &'static Config,
    machine: &'static dyn Machine,
    /// Names this run of the agent. It performs no order of an earlier one, which may have performed it.
    pub run: String,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    open: Vec<(IpAddr, Order)>,
    /// By the id of each order that was begun or refused: its error, and when that may be reported. `None`: it runs.
    ended: BTreeMap<String, Option<(String, Instant)>>,
}

impl Orders {
    pub fn new(config: &'static Config, machine: &'static dyn Machine, run: String) -> Self {
        Self {
            config,
            machine,
            run,
            known: Mutex::default(),
        }
    }

    /// Takes the orders of this node, and returns the results of those that have ended. `lost`: with the fences that
    /// a restore of etcd has removed from the state.
    pub fn exchange(
        &self,
        state: &State,
        lost: &BTreeMap<String, Lost>,
    ) -> BTreeMap<String, String> {
        let (mut known, mut results) = (self.known(), BTreeMap::new());
        known.open.clear();
        for (address, block) in &state.blocks {
            let is_fenced = |it: &Lost| it.is_blocked() && it.addresses.contains(address);
            let is_needed = lost.values().any(is_fenced);
            for order in block.orders.iter().filter(|it| it.by == self.config.own) {
                let refusal = match known.ended.get(&order.id) {
                    Some(Some((error, from))) if *from <= Instant::now() => {
                        results.insert(order.id.clone(), error.clone());
                        continue;
                    }
                    Some(_) => continue,
                    None if order.run != self.run => "its agent has restarted",
                    None if order.blocks != is_needed => "the order is out of date",
                    None => {
                        known.open.push((*address, order.clone()));
                        continue;
                    }
                };
                let ended = Some((refusal.to_owned(), Instant::now()));
                known.ended.insert(order.id.clone(), ended);
                results.insert(order.id.clone(), refusal.to_owned());
            }
        }
        results
    }

    /// Performs the orders, for ever. The program can hang, so this has its own thread.
    pub fn keep(&self) {
        loop {
            match self.begin() {
                Some(next) => self.perform(next),
                None => std::thread::sleep(TICK),
            }
        }
    }

    pub fn begin(&self) -> Option<(IpAddr, Order)> {
        let mut known = self.known();
        let next = known.open.pop()?;
        known.ended.insert(next.1.id.clone(), None);
        Some(next)
    }

    pub fn perform(&self, (address, order): (IpAddr, Order)) {
        let result = self.machine.block(address, order.blocks);
        let wait = match (&result, order.blocks) {
            (Err(_), false) => LINGER,
            _ => Duration::ZERO,
        };
        let error = result.err().map(|it| format!("{it:#}"));
        let verb = if order.blocks { "block" } else { "unblock" };
        let said = error.as_deref().unwrap_or("done");
        eprintln!("{verb} {address} at the storage: {said}");
        let error = String::from_iter(error.unwrap_or_default().chars().take(300));
        (self.known().ended).insert(order.id, Some((error, Instant::now() + wait)));
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().expect("a panic ends the program")
    }
}
