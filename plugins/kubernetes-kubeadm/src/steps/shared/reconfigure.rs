//! Runs the program `reconfigure` on a node, with its input.

use crate::config::paths;
use crate::steps::shared::{Prepared, programs};
use arcus_sdk::CommandStep;
use arcus_sdk::prelude::*;

/// Writes the program and the input of a task, and adds the job, whose verb is the task. `input`: texts by name.
/// `each` sets what the input and the job have in common. The job needs it too, after its goal.
pub fn job(
    task: &str,
    node: &Node,
    input: &[(&str, String)],
    prepared: &Prepared,
    each: impl Fn(Planned) -> Planned,
    plan: &mut Plan,
) -> (CommandStep, [Planned; 2]) {
    let text: String = input
        .iter()
        .map(|(name, text)| format!("=== {name}\n{}\n", text.trim_end()))
        .collect();
    let program =
        file(paths::RECONFIGURE).content(programs::with_parts(include_str!("reconfigure.sh")));
    let (verb, after) = (format!("{task}-program"), &prepared[&node.name]);
    let input = file(format!("{}.{task}", paths::RECONFIGURE))
        .content(text)
        .mode(0o600);
    let written = [
        plan.file_once(&verb, node, program.mode(0o700), after),
        each(plan.file(&format!("{task}-input"), node, input)),
    ];
    (plan.job(task, node, [paths::RECONFIGURE, task]), written)
}
