//! Runs the program `reconfigure` on a node, with its input.

use crate::config::paths;
use arcus_sdk::CommandStep;
use arcus_sdk::prelude::*;

const PROGRAM: &str = include_str!("reconfigure.sh");

/// Writes the program and the input of a task, and adds the job, whose verb is the task. `input`: texts by name.
/// `each` sets what all of these steps have in common. The job needs it too, after its goal.
pub fn job(
    task: &str,
    node: &Node,
    input: &[(&str, String)],
    each: impl Fn(Planned) -> Planned,
    plan: &mut Plan,
) -> (CommandStep, [Planned; 2]) {
    let text: String = input
        .iter()
        .map(|(name, text)| format!("=== {name}\n{}\n", text.trim_end()))
        .collect();
    let program = file(paths::RECONFIGURE).content(PROGRAM).mode(0o700);
    let input = file(format!("{}.{task}", paths::RECONFIGURE))
        .content(text)
        .mode(0o600);
    let written = [("program", program), ("input", input)]
        .map(|(what, file)| each(plan.file(&format!("{task}-{what}"), node, file)));
    (plan.job(task, node, [paths::RECONFIGURE, task]), written)
}
