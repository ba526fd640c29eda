//! What the steps of several subjects need.

pub mod adopt;
pub mod kubeadm_config;
pub mod membership;
pub mod obstacles;
pub mod programs;
pub mod reconfigure;
pub mod snapshot;

use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// The steps that prepare each machine, by node.
pub type Prepared = BTreeMap<String, Vec<Planned>>;

/// A command that undoes a step.
pub fn command(argv: &[&str]) -> Action {
    Action::Command(Command {
        argv: argv.iter().map(ToString::to_string).collect(),
        stdin: Vec::new(),
        ignore_exit_status: false,
    })
}

/// For `Planned::known`: while the plan has one of these steps, a later step waits for the next round.
pub fn known_after(steps: &[Planned], what: &str) -> Observed<()> {
    match steps.is_empty() {
        true => Known(()),
        false => Unknown(problem("kubernetes.changes", what)),
    }
}
