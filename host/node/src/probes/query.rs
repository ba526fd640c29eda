//! Read-only commands. Up to four run at the same time.
use std::time::Duration;

use arcus_contract::facts::{Fact, Output};
use arcus_contract::types::Problem;

use super::{Parts, ProbeScript, fact, missing_tool, problem};
use crate::library::Piece;
use crate::quote;

/// Largest output of a command, in bytes.
pub const MAX_OUTPUT: u32 = 8 << 20;

#[derive(Clone, Copy, PartialEq)]
pub struct Command<'a> {
    pub argv: &'a [String],
    pub stdin: &'a str,
    pub timeout_s: u32,
    pub limit: u32,
}

/// Whether a command has passed its own time limit, while its node answers.
pub fn is_late_query(problem: &Problem) -> bool {
    problem.code == "node.timeout" && problem.message.contains(LATE)
}

const LATE: &str = "took longer than";

/// Each command comes with the indexes of its questions.
pub fn render(all: &mut ProbeScript, commands: &[(Vec<usize>, Command<'_>)]) {
    if commands.len() > 1 {
        all.line(Piece::Query, "open_queue");
    }
    for (indexes, command) in commands.iter().cloned() {
        let Command {
            argv,
            stdin,
            timeout_s,
            limit,
        } = command;
        let id = all.ids(3);
        let limit = limit.min(MAX_OUTPUT);
        let program = argv[0].clone();
        all.private = true;
        // A second for each MiB of output.
        all.patience += Duration::from_secs(u64::from(timeout_s) + 3 + u64::from(limit >> 20));
        all.line(
            Piece::Query,
            &format!(
                "ask {id} {} {limit} {} {}",
                timeout_s.max(1),
                quote::words([stdin]),
                quote::words(argv.iter().map(String::as_str))
            ),
        );
        all.parser(move |parts| {
            fact(
                indexes,
                read(parts, id, limit, &program, timeout_s).map(Fact::Query),
            )
        });
    }
    if commands.len() > 1 {
        all.line(Piece::Query, "send_answers 0");
    }
}

fn read(
    parts: &Parts,
    id: u32,
    limit: u32,
    program: &str,
    timeout_s: u32,
) -> Result<Output, Problem> {
    let head = parts.get(id)?;
    match head.text().as_str() {
        "ran" => {}
        "missing" => {
            return Err(Problem {
                message: format!("there is no program {program} on this node"),
                ..missing_tool()
            });
        }
        "timeout" => {
            return Err(problem(
                "node.timeout",
                format!("{program} {LATE} {timeout_s} s"),
                true,
            ));
        }
        _ => {
            return Err(problem(
                "node.nonsense",
                "invalid answer from the node: expected the result of a command",
                true,
            ));
        }
    }
    let limit = limit as usize;
    let mut stdout = parts.get(id + 1)?.bytes.clone();
    let mut stderr = parts.get(id + 2)?.bytes.clone();
    let truncated = stdout.len() > limit || stderr.len() > limit;
    stdout.truncate(limit);
    stderr.truncate(limit);
    Ok(Output {
        status: head.status,
        stdout,
        stderr,
        truncated,
    })
}
