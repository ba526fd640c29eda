//! Loads kernel modules, sets kernel parameters, and turns swap off.

use crate::config::{Config, names};
use crate::facts::node_report::NodeReport;
use crate::facts::system::{self, SystemFacts};
use crate::steps::shared::command;
use arcus_sdk::prelude::*;

pub fn plan(
    config: &Config,
    node: &Node,
    facts: &SystemFacts,
    report: &NodeReport,
    plan: &mut Plan,
) -> Vec<Planned> {
    let mut done = vec![plan.kernel_module("load-overlay", node, "overlay")];
    if !facts.bridges.is_built_in() {
        done.push(plan.kernel_module("load-bridge-filter", node, "br_netfilter"));
    }
    for (verb, key) in names::SYSCTLS {
        let set = plan.sysctl(verb, node, key, "1").after(&done);
        done.push(set);
    }
    done.extend(facts.inotify.plan(node, plan));
    if facts.may_swap(report) && !allows_swap(config) {
        let masked = plan
            .command("mask-swap", node, ["systemctl", "mask", "swap.target"])
            .until(
                [probe::service("swap.target").on(node)],
                "no boot turns swap on",
                10,
            )
            .undo(command(&["systemctl", "unmask", "swap.target"]));
        let off = plan
            .command("swapoff", node, ["swapoff", "-a"])
            .until(
                [probe::query("swaps", []).on(node)],
                "the machine uses no swap",
                10,
            )
            .undo(command(&["swapon", "-a"]))
            .title("turn swap off")
            .timeout_s(600)
            .after([&masked]);
        done.push(off);
    }
    done
}

/// Whether the operator wants the kubelet to run on machines with swap.
pub fn allows_swap(config: &Config) -> bool {
    config.kubelet.get("failSwapOn") == Some(&false.into())
}

/// Evaluates `swapoff`.
pub fn is_without_swap(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match system::swaps(case.get::<Output>(0)?) {
        true => unmet("the machine still uses swap"),
        false => met(),
    }
}

/// Evaluates `mask-swap`.
pub fn is_swap_masked(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<ServiceFact>>(0)? {
        Some(unit) if unit.masked => met(),
        _ => unmet("the next boot turns swap on"),
    }
}
