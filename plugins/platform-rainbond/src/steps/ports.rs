//! Closes the ports of Rainbond that need no login, and puts the gates in front of the others.

use crate::config::gate::{self, Gate};
use crate::config::private_ports::{self, PROGRAM, UNIT, UNIT_FILE};
use crate::config::{Config, layout};
use crate::facts::access::{self, Facts, Services};
use crate::steps::existing;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

/// Time limit in seconds for the copy of the gate's program.
const COPY_S: u32 = 600;

/// The steps that Rainbond's start waits for, and the nodes that get the gate of builds after it.
#[derive(Default)]
pub struct Closed<'a> {
    pub steps: Vec<Planned>,
    builders: Vec<(&'a Node, Option<Planned>)>,
}

/// Adds the steps that need no Kubernetes. Closing the ports does not wait for the gate's program.
pub fn plan<'a>(cluster: &'a Cluster<Config>, facts: &Facts, plan: &mut Plan) -> Closed<'a> {
    let mut closed = Closed::default();
    for node in layout::all(cluster) {
        let units = facts.units.of(node);
        remove_unused(cluster, node, units, plan);
        if !private_ports::is_on(cluster, node) {
            continue;
        }
        closed.steps.push(close(cluster, node, units, plan));
        let program = units.binary(cluster).map(|name| {
            let program = file(gate::PROGRAM).artifact(name).mode(0o755);
            let copied = plan.file("gate-program", node, program);
            copied.known(&units.os).timeout_s(COPY_S)
        });
        // Without a binary, the node keeps the one that it has.
        let is_wanted = |gate: Gate| {
            let has_it = units.gate(gate).is_known_and(Option::is_some);
            gate.is_on(cluster, node) && (program.is_some() || has_it)
        };
        if is_wanted(Gate::Console) {
            let started = start(Gate::Console, node, gate::of_console(), &program, plan);
            let started = started.title("ask for a login in front of Rainbond's console");
            let is_new = !units.gate(Gate::Console).is_known_and(Option::is_some);
            closed.steps.push(ask(cluster, node, is_new, started));
        } else if Gate::Console.is_on(cluster, node) && units.os.known().is_some() {
            let message = Gate::Console.without_it();
            let warning = problem("rainbond.no-gate", message).on(node);
            plan.warn(warning.help(units.binary_help()));
        }
        if is_wanted(Gate::Builds) {
            closed.builders.push((node, program));
        }
    }
    closed
}

/// Adds the gate of builds. `ready`: Rainbond does not run yet, and has its Services after this step.
pub fn builds(closed: &Closed<'_>, facts: &Facts, ready: Option<&Planned>, plan: &mut Plan) {
    let addresses = facts.services.known().and_then(|it| access::addresses(it));
    for (node, program) in &closed.builders {
        let started = match addresses {
            Some((console, api)) => {
                let unit = gate::of_builds(console, api);
                start(Gate::Builds, node, unit, program, plan)
            }
            None if ready.is_some() || facts.services.known().is_none() => {
                let why = "Rainbond runs";
                let written = plan.deferred("builds-unit", node, why, &["file"]);
                let written = written.after(ready);
                plan.deferred("builds", node, why, &["service"])
                    .after([&written])
            }
            // A Rainbond without a console has no logins.
            None => continue,
        };
        started.title("let builds download runtimes");
    }
}

fn close(cluster: &Cluster<Config>, node: &Node, units: &Services, plan: &mut Plan) -> Planned {
    let [program, unit] = private_ports::files(cluster, node);
    let before = [
        plan.package("curl", node, "curl"),
        units.iptables.plan(node, plan),
        plan.file("ports-program", node, program),
        plan.file("ports-unit", node, unit),
    ];
    let closed = plan
        .service("close-ports", node, UNIT)
        .newer_than([PROGRAM])
        .title("close the private ports of Rainbond")
        .after(&before);
    let is_new = !units.ports.is_known_and(Option::is_some);
    ask(cluster, node, is_new, closed)
}

fn start(
    gate: Gate,
    node: &Node,
    unit: FileSpec,
    program: &Option<Planned>,
    plan: &mut Plan,
) -> Planned {
    let written = plan.file(&format!("{}-unit", gate.name()), node, unit);
    plan.service(gate.name(), node, gate.unit())
        .newer_than([gate::PROGRAM])
        .after([&written.after(program)])
        .after(program)
}

/// A Rainbond of others changes only with consent.
fn ask(cluster: &Cluster<Config>, node: &Node, is_new: bool, step: Planned) -> Planned {
    match cluster.config.existing {
        true => existing::ask(node, is_new, step),
        false => step,
    }
}

fn remove_unused(cluster: &Cluster<Config>, node: &Node, units: &Services, plan: &mut Plan) {
    let mut stopped = Vec::new();
    let mut remove = |name: &str, unit: &str, path: String| {
        let step = plan.service(&format!("stop-{name}"), node, unit);
        let step = step.stopped().disabled();
        let removed = plan.absent(&format!("forget-{name}"), node, path);
        stopped.push(removed.after([&step]));
    };
    for gate in Gate::ALL {
        if !gate.is_on(cluster, node) && units.gate(gate).is_known_and(Option::is_some) {
            remove(gate.name(), &gate.unit(), gate.unit_file());
        }
    }
    if !private_ports::is_on(cluster, node) && units.ports.is_known_and(Option::is_some) {
        remove("ports", UNIT, UNIT_FILE.into());
        plan.absent("forget-program", node, PROGRAM).after(&stopped);
        plan.absent("forget-gate-program", node, gate::PROGRAM)
            .after(&stopped);
    }
}
