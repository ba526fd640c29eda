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
pub fn stage(what: &str, run: impl FnOnce() -> Result<()>) -> Result<()> {
    let began = Instant::now();
    eprintln!("== {what}");
    if let Err(error) = run() {
        crate::scenes::hold(&error);
        return Err(error.context(format!("stage: {what}")));
    }
    eprintln!("      ok  ({:.1} s)", began.elapsed().as_secs_f32());
    Ok(())
}
