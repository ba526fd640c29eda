//! Runs the stages of a scenario. Each stage needs the result of the previous one, so the first failure ends the
//! scenario.

use std::time::Instant;

use anyhow::Result;

/// One stage on the lab `L`.
pub type Stage<L> = fn(&L) -> Result<()>;

/// Runs the stages in order and prints their names.
///
/// # Errors
/// The first failure, with the name of its stage.
pub fn staged<L>(lab: &L, stages: &[(&str, Stage<L>)]) -> Result<()> {
    stages
        .iter()
        .try_for_each(|(what, run)| stage(what, || run(lab)))
}

/// Runs one stage, and prints its name and how long it took.
///
/// # Errors
/// If the stage fails.
pub fn stage<T>(what: &str, run: impl FnOnce() -> Result<T>) -> Result<T> {
    let began = Instant::now();
    eprintln!("== {what}");
    let result = run().inspect_err(crate::scenes::hold);
    let value = result.map_err(|error| error.context(format!("stage: {what}")))?;
    eprintln!("      ok  ({:.1} s)", began.elapsed().as_secs_f32());
    Ok(value)
}
