//! Injects a fault and restores the node. Before the fault, a timer is set on the node, so that it restores itself even
//! if Arcus crashes.

use std::time::{Duration, Instant};

use arcus_contract::checks::{Drill, Fault};
use arcus_contract::facts::{Fact, Probe};
use arcus_node::{Change, DrillNote, Fence, NodeRequest, NodeResponse, ServiceAction, TimerFact};

use crate::cluster::nodes::interface_with;
use crate::commands::drill::{Drills, PowerHook};

/// How long a node may take to boot after its power is back.
const REBOOT: Duration = Duration::from_secs(180);
/// How long a node may take to answer after its isolation ended.
const REJOIN: Duration = Duration::from_secs(60);
/// Maximum duration of an isolation.
pub const LONGEST_ISOLATION: Duration = Duration::from_secs(120);
/// How long timers may stay active after the node was restored.
const TIMER_GRACE: Duration = Duration::from_secs(10);
/// How long a node may still accept connections after the power hook switched it off.
const POWER_OFF_GRACE: Duration = Duration::from_secs(10);

/// In a note: no fault was injected yet.
pub const NO_FAULT: &str = "none";

/// The fault's name in reports, its node and its unit.
pub fn fault_parts(fault: &Fault) -> (&'static str, &String, Option<&String>) {
    match fault {
        Fault::Stop((node, unit)) => ("stop", node, Some(unit)),
        Fault::Kill((node, unit)) => ("kill", node, Some(unit)),
        Fault::Isolate((node, _)) => ("isolate", node, None),
        Fault::Power(node) => ("power", node, None),
    }
}

/// The node that cannot be reached during the fault.
pub fn unreachable_node(fault: &Fault) -> Option<&String> {
    match fault {
        Fault::Stop(_) | Fault::Kill(_) => None,
        Fault::Isolate((node, _)) | Fault::Power(node) => Some(node),
    }
}

/// Seconds after which the node restores itself. Longer than a successful drill, which restores the node earlier.
pub fn restore_timeout(drill: &Drill) -> Option<u32> {
    match drill.fault {
        Fault::Stop(_) | Fault::Kill(_) => {
            let waits: u32 = drill
                .during_fault
                .iter()
                .filter_map(|step| Some(step.goal.as_ref()?.within_s))
                .sum();
            let max_outage = drill
                .monitors
                .iter()
                .map(|watch| watch.at_most_ms)
                .max()
                .unwrap_or(0);
            Some((waits + max_outage / 500 + 30).min(900))
        }
        Fault::Isolate((_, seconds)) => Some(seconds),
        Fault::Power(_) => None,
    }
}

/// Name of the timer on the node.
pub fn timer(drill: &str) -> String {
    format!("drill-{drill}")
}

impl Drills<'_> {
    /// The note that a later run needs to restore the node.
    pub(super) async fn drill_note(
        &self,
        run: &str,
        plugin: &str,
        drill: &Drill,
    ) -> Result<DrillNote, String> {
        let (word, node, unit) = fault_parts(&drill.fault);
        let what = match &drill.fault {
            Fault::Isolate(_) => Some(
                self.interface_of(node)
                    .await
                    .ok_or_else(|| format!("cannot find the network interface of {node}"))?,
            ),
            _ => unit.cloned(),
        };
        Ok(DrillNote {
            run: run.to_owned(),
            plugin: plugin.to_owned(),
            drill: drill.id.clone(),
            fault: word.to_owned(),
            node: node.clone(),
            what,
            timer: unit.map(|_| timer(&drill.id)),
            observers: vec![],
            steps: drill.before_fault.clone(),
            operator: self.site.operator.name(),
            since: jiff::Timestamp::now().as_second().max(0) as u64,
        })
    }

    /// Injects the fault.
    pub(super) async fn inject_fault(
        &self,
        drill: &Drill,
        note: &DrillNote,
        hook: Option<&PowerHook>,
        fence: &Fence,
    ) -> Result<(), String> {
        let node = note.node.as_str();
        let for_s = restore_timeout(drill).unwrap_or_default();
        let change = |change| self.site.fleet.fenced(node, "drill", change, fence);
        match (&drill.fault, &note.what) {
            (Fault::Stop(_), Some(unit)) => {
                let argv = ["systemctl", "start", unit.as_str()]
                    .map(str::to_owned)
                    .to_vec();
                change(Change::Arm {
                    id: timer(&drill.id),
                    after_s: for_s,
                    argv,
                })
                .await?;
                change(Change::Service {
                    name: unit.clone(),
                    reads: vec![],
                    actions: vec![ServiceAction::Stop],
                })
                .await
            }
            (Fault::Kill(_), Some(unit)) => {
                change(Change::HoldDown {
                    unit: unit.clone(),
                    id: timer(&drill.id),
                    for_s,
                })
                .await
            }
            (Fault::Isolate(_), Some(interface)) => {
                let movable = self
                    .site
                    .gateway()
                    .into_iter()
                    .flat_map(|offer| std::iter::once(&offer.address).chain(&offer.control_plane))
                    .cloned()
                    .collect();
                change(Change::Isolate {
                    interface: interface.clone(),
                    for_s,
                    movable,
                })
                .await?;
                self.site.fleet.forget(node).await;
                // The node disconnects a moment after its answer.
                tokio::time::sleep(Duration::from_millis(500)).await;
                Ok(())
            }
            (Fault::Power(_), _) => {
                switch_power(hook, "off", node).await?;
                self.site.fleet.forget(node).await;
                self.confirm_power_off(node).await
            }
            _ => Err("the unit or interface of the fault is unknown".into()),
        }
    }

    /// Restores a node. Safe to repeat, even if the fault was never injected.
    pub(super) async fn restore_fault(
        &self,
        note: &DrillNote,
        hook: Option<&PowerHook>,
        fence: &Fence,
    ) -> Result<(), String> {
        let node = note.node.as_str();
        let change = |change| self.site.fleet.fenced(node, "drill", change, fence);
        match (note.fault.as_str(), &note.what, &note.timer) {
            (NO_FAULT, ..) => Ok(()),
            ("stop", Some(unit), Some(timer)) => {
                change(Change::Service {
                    name: unit.clone(),
                    reads: vec![],
                    actions: vec![ServiceAction::Start],
                })
                .await?;
                change(Change::Disarm { id: timer.clone() }).await
            }
            ("kill", _, Some(timer)) => change(Change::Fire { id: timer.clone() }).await,
            // The node cannot be reached. Its own timer ends the isolation.
            ("isolate", ..) => {
                self.wait_until_reachable(node, LONGEST_ISOLATION + REJOIN)
                    .await
            }
            ("power", ..) => {
                if hook.is_some() {
                    switch_power(hook, "on", node).await?;
                }
                self.wait_until_reachable(
                    node,
                    if hook.is_some() {
                        REBOOT
                    } else {
                        Duration::from_secs(1)
                    },
                )
                .await
            }
            (other, ..) => Err(format!(
                "this version of Arcus cannot restore the fault `{other}`"
            )),
        }
    }

    /// Timers that are still active on a node. Waits a while for those that are ending.
    pub(super) async fn timers_left(&self, node: &str) -> Result<Vec<TimerFact>, String> {
        let until = Instant::now() + TIMER_GRACE;
        loop {
            let left = match self.site.fleet.look_one(node, NodeRequest::Timers).await {
                Ok(NodeResponse::Timers(timers)) => timers,
                Ok(_) => return Err("the node did not answer".into()),
                Err(problem) => return Err(problem.message),
            };
            if left.is_empty() || Instant::now() > until {
                return Ok(left);
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }

    /// Waits until a node answers.
    pub(super) async fn wait_until_reachable(
        &self,
        node: &str,
        within: Duration,
    ) -> Result<(), String> {
        let until = Instant::now() + within;
        self.site.fleet.forget(node).await;
        loop {
            self.site.fleet.retry().await;
            match self
                .site
                .fleet
                .look_one(node, NodeRequest::Probe(Probe::Os))
                .await
            {
                Ok(_) => return Ok(()),
                Err(_) if Instant::now() > until => {
                    return Err(format!(
                        "{node} did not answer within {} s",
                        within.as_secs()
                    ));
                }
                Err(_) => tokio::time::sleep(Duration::from_millis(500)).await,
            }
        }
    }

    /// Checks that a node without power accepts no connection, because the exit status of the power hook proves
    /// nothing.
    async fn confirm_power_off(&self, node: &str) -> Result<(), String> {
        let Some(endpoint) = self
            .site
            .fleet
            .endpoint(node)
            .filter(|endpoint| endpoint.is_direct())
        else {
            return Ok(());
        };
        let address = (endpoint.address.clone(), endpoint.port);
        let until = Instant::now() + POWER_OFF_GRACE;
        loop {
            let accepts = matches!(
                tokio::time::timeout(
                    Duration::from_secs(1),
                    tokio::net::TcpStream::connect(address.clone())
                )
                .await,
                Ok(Ok(_))
            );
            if !accepts {
                return Ok(());
            }
            if Instant::now() > until {
                return Err(format!(
                    "the power hook reports that {node} is off, but it still accepts connections"
                ));
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    async fn interface_of(&self, node: &str) -> Option<String> {
        let address = &self.site.cluster.node(node)?.node.address;
        let look = NodeRequest::Probe(Probe::Interfaces);
        let Ok(NodeResponse::Fact(Fact::Interfaces(interfaces))) =
            self.site.fleet.look_one(node, look).await
        else {
            return None;
        };
        interface_with(&interfaces, address).map(|interface| interface.name.clone())
    }
}

async fn switch_power(hook: Option<&PowerHook>, word: &str, node: &str) -> Result<(), String> {
    let hook = hook.ok_or("there is no power hook")?;
    let (program, arguments) = hook.argv.split_first().ok_or("the power hook is empty")?;
    let mut command = tokio::process::Command::new(program);
    command
        .args(arguments)
        .arg(word)
        .arg(node)
        .stdin(std::process::Stdio::null())
        .kill_on_drop(true);
    command
        .env_clear()
        .envs(hook.environment.iter().map(|(name, value)| (name, value)));
    let output = tokio::time::timeout(Duration::from_secs(60), command.output()).await;
    match output {
        Ok(Ok(output)) if output.status.success() => Ok(()),
        Ok(Ok(output)) => Err(format!(
            "the power hook `{program} … {word} {node}` ended with {}: {}",
            output.status,
            String::from_utf8_lossy(&output.stderr).trim()
        )),
        Ok(Err(error)) => Err(format!("cannot run the power hook {program}: {error}")),
        Err(_) => Err(format!(
            "the power hook did not switch {node} {word} within a minute"
        )),
    }
}
