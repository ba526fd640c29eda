//! The bugs that `tests/simulation` must find.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::build::{WORKSPACE, cargo};

/// A change that breaks the engine.
struct Bug {
    what: &'static str,
    /// Below `host/engine/src`.
    file: &'static str,
    right: &'static str,
    wrong: &'static str,
    /// The rule that a seed must break.
    rule: &'static str,
}

const BUGS: [Bug; 3] = [
    Bug {
        what: "steps are sent without the fencing token",
        file: "run/executor/batch.rs",
        right: "fence: Some(self.held.fence()),\n            tasks,",
        wrong: "fence: None,\n            tasks,",
        rule: "lock",
    },
    Bug {
        what: "a secret is generated while the node that stores it is off",
        file: "run/secrets.rs",
        right: ".take_while(|node| !users.contains(*node))",
        wrong: ".take_while(|node| users.contains(*node))",
        rule: "converges",
    },
    Bug {
        what: "the executor ignores --limit",
        file: "run/executor.rs",
        right: "&& !self.scope.within_limit(item)",
        wrong: "&& !self.scope.is_selected(&item.plugin)",
        rule: "scope",
    },
];

impl Bug {
    /// The path of its file, and the file's content.
    fn place(&self, root: &Path) -> Result<(PathBuf, String)> {
        let path = root.join("host/engine/src").join(self.file);
        let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
        let count = text.matches(self.right).count();
        ensure!(
            count == 1,
            "{} has `{}` {count} times; change the bug in {}",
            self.file,
            self.right,
            file!()
        );
        Ok((path, text))
    }
}

/// Fails if a bug no longer fits the code, or was left in it.
pub fn check(root: &Path) -> Result<()> {
    BUGS.iter().try_for_each(|bug| bug.place(root).map(drop))
}

/// Puts each bug into the engine's source, until the simulation has found it.
pub fn plant_bugs(root: &Path) -> Result<()> {
    for bug in BUGS {
        let (path, right) = bug.place(root)?;
        fs::write(&path, right.replace(bug.right, bug.wrong))?;
        let mut cargo = cargo(root);
        cargo
            .arg("test")
            .arg(WORKSPACE)
            .args(["--test", "simulation", "--", "--nocapture"]);
        // The seeds of CI.
        let output = cargo.env_remove("ARCUS_SEEDS").output();
        fs::write(&path, right)?;
        let printed = String::from_utf8_lossy(&output?.stderr).into_owned();
        let is_it =
            |line: &&str| line.starts_with("seed ") && line.contains(&format!(": {}: ", bug.rule));
        let found = printed.lines().find(is_it);
        let found = found.with_context(|| {
            format!(
                "no seed finds that {}; see the limits in tests/simulation/README.md\n{printed}",
                bug.what
            )
        })?;
        eprintln!("{}\n  {found}", bug.what);
    }
    Ok(())
}
