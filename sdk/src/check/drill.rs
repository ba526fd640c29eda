//! Builder for drills: a fault, steps before it, monitors of availability, and goals during the fault and after it is
//! restored.

use crate::plan::steps::Plan;
use arcus_contract::actions::Step;
use arcus_contract::checks::{AvailabilityCheck, Drill, Fault, Monitor};
use arcus_contract::facts::{Query, Request};
use arcus_contract::types::Node;

/// Builds a drill. `id` is stable, such as `vip-stop`.
pub struct DrillBuilder(Drill);

impl DrillBuilder {
    fn new(id: impl Into<String>, title: impl Into<String>, fault: Fault) -> Self {
        DrillBuilder(Drill {
            id: id.into(),
            title: title.into(),
            fault,
            before_fault: Vec::new(),
            monitors: Vec::new(),
            during_fault: Vec::new(),
            after_restore: Vec::new(),
        })
    }
    /// The fault: stop a unit on a node. Restoring starts it again.
    pub fn stop(
        id: impl Into<String>,
        title: impl Into<String>,
        node: &Node,
        unit: impl Into<String>,
    ) -> Self {
        Self::new(id, title, Fault::Stop((node.name.clone(), unit.into())))
    }
    /// The fault: kill all processes of a unit and prevent its start. Restoring starts it again.
    pub fn kill(
        id: impl Into<String>,
        title: impl Into<String>,
        node: &Node,
        unit: impl Into<String>,
    ) -> Self {
        Self::new(id, title, Fault::Kill((node.name.clone(), unit.into())))
    }
    /// The fault: cut a node off from all others for some seconds. A timer on the node restores the network.
    pub fn isolate(
        id: impl Into<String>,
        title: impl Into<String>,
        node: &Node,
        seconds: u32,
    ) -> Self {
        Self::new(id, title, Fault::Isolate((node.name.clone(), seconds)))
    }
    /// The fault: switch off the node's power with the operator's hook.
    pub fn power(id: impl Into<String>, title: impl Into<String>, node: &Node) -> Self {
        Self::new(id, title, Fault::Power(node.name.clone()))
    }

    /// Steps that the drill needs, such as a test application. The host applies them in this order before the fault, and
    /// always undoes them at the end. So set [`Planned::undo`](crate::Planned::undo) for each:
    ///
    /// ```
    /// # use arcus_sdk::prelude::*;
    /// # fn drill(node: &Node, manifest: &str) -> Drill {
    /// let kubectl = |verb: &str| ["kubectl", verb, "-f", "-"].map(str::to_owned).to_vec();
    /// let mut steps = Plan::default();
    /// steps
    ///     .command("test-app", node, kubectl("apply"))
    ///     .stdin(text![manifest])
    ///     .until([probe::reach("10.0.0.100", 80).on(node)], "the test application answers", 120)
    ///     .undo(Action::Command(Command {
    ///         argv: kubectl("delete"),
    ///         stdin: text![manifest],
    ///         ignore_exit_status: true,
    ///     }));
    /// DrillBuilder::power("worker-power", "switch off a worker", node).before_fault(steps).drill()
    /// # }
    /// ```
    pub fn before_fault(mut self, steps: Plan) -> Self {
        self.0.before_fault = steps.into_steps();
        self
    }

    /// Checks availability from `observer` every `every_ms`. The drill fails if an outage is longer than `at_most_ms`.
    pub fn monitor(
        self,
        id: impl Into<String>,
        observer: &Node,
        check: AvailabilityCheck,
        every_ms: u32,
        at_most_ms: u32,
    ) -> Self {
        self.monitor_from(id, observer, [], check, every_ms, at_most_ms)
    }

    /// As [`DrillBuilder::monitor`], where one of `others` may replace the observer. They read back what [`write`]
    /// wrote.
    pub fn monitor_from<'a>(
        mut self,
        id: impl Into<String>,
        observer: &Node,
        others: impl IntoIterator<Item = &'a Node>,
        check: AvailabilityCheck,
        every_ms: u32,
        at_most_ms: u32,
    ) -> Self {
        let others = others.into_iter().map(|node| node.name.clone()).collect();
        self.0.monitors.push(Monitor {
            id: id.into(),
            observer: observer.name.clone(),
            others,
            check,
            every_ms,
            at_most_ms,
        });
        self
    }

    /// A goal that must be met during the fault, and again after it is restored. `goals()` evaluates it by its verb.
    pub fn during_fault(
        mut self,
        verb: &str,
        node: &Node,
        requests: impl IntoIterator<Item = Request>,
        expect: impl Into<String>,
        within_s: u32,
    ) -> Self {
        let goal = goal(verb, node, requests, expect.into(), within_s);
        self.0.during_fault.extend(goal);
        self
    }

    /// A goal that must be met only after the fault is restored.
    pub fn after_restore(
        mut self,
        verb: &str,
        node: &Node,
        requests: impl IntoIterator<Item = Request>,
        expect: impl Into<String>,
        within_s: u32,
    ) -> Self {
        let goal = goal(verb, node, requests, expect.into(), within_s);
        self.0.after_restore.extend(goal);
        self
    }

    /// Returns the drill.
    pub fn drill(self) -> Drill {
        self.0
    }
}

fn goal(
    verb: &str,
    node: &Node,
    requests: impl IntoIterator<Item = Request>,
    expect: String,
    within_s: u32,
) -> Vec<Step> {
    let mut steps = Plan::default();
    steps.wait(verb, node, requests, &expect, within_s);
    steps.into_steps()
}

/// Pings this address (ICMP echo).
pub fn ping(address: impl Into<String>) -> AvailabilityCheck {
    AvailabilityCheck::Ping(address.into())
}
/// Opens a TCP connection to this address and port.
pub fn connect(address: impl Into<String>, port: u16) -> AvailabilityCheck {
    AvailabilityCheck::Connect((address.into(), port))
}
/// Writes records to a new file in this directory and syncs them to disk.
pub fn write(directory: impl Into<String>) -> AvailabilityCheck {
    AvailabilityCheck::Write(directory.into())
}
/// Lets an application store numbers: POST adds the one in the body, GET returns all of them, one on each line.
pub fn post(address: impl Into<String>, port: u16, path: impl Into<String>) -> AvailabilityCheck {
    AvailabilityCheck::Post((address.into(), port, path.into()))
}
/// Requests this path with HTTP GET; available means status 200.
pub fn get(address: impl Into<String>, port: u16, path: impl Into<String>) -> AvailabilityCheck {
    AvailabilityCheck::Get((address.into(), port, path.into()))
}
/// Runs this query of the manifest; available means exit status 0.
pub fn responds<'a>(id: &str, args: impl IntoIterator<Item = &'a str>) -> AvailabilityCheck {
    AvailabilityCheck::Query(Query {
        id: id.to_owned(),
        args: args.into_iter().map(str::to_owned).collect(),
    })
}
