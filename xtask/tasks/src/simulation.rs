//! The bugs that the simulations must find.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::build::{WORKSPACE, cargo};

/// Code with a simulation.
pub struct Subject {
    folder: &'static str,
    /// Selects the simulation for `cargo test`.
    test: &'static [&'static str],
    bugs: [Bug; 3],
}

/// A change that breaks it.
struct Bug {
    what: &'static str,
    /// Below the folder.
    file: &'static str,
    right: &'static str,
    wrong: &'static str,
    /// The rule that a seed must break.
    rule: &'static str,
}

pub const ENGINE: Subject = Subject {
    folder: "host/engine/src",
    test: &[WORKSPACE, "--test", "simulation"],
    bugs: [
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
    ],
};

pub const BACKUP: Subject = Subject {
    folder: "plugins/backup-restic/program/src",
    test: &["--package", "arcus-backup", "no_history"],
    bugs: [
        Bug {
            what: "a backup counts although another node has pruned its data",
            file: "run/session.rs",
            right: "fails()? && fails()?",
            wrong: "fails()? && !fails()?",
            rule: "restorable",
        },
        Bug {
            what: "a claim without a pod loses its last dump",
            file: "model/next_list.rs",
            right: "for claim in all.outside() {",
            wrong: "for claim in all.outside().skip(1) {",
            rule: "kept",
        },
        Bug {
            what: "a volume that has never been saved is left out of the report",
            file: "model/report.rs",
            right: "list.is_behind(it)",
            wrong: "it.id.is_some() && list.is_behind(it)",
            rule: "named",
        },
    ],
};

impl Bug {
    /// The path of its file, and the file's content.
    fn place(&self, folder: &Path) -> Result<(PathBuf, String)> {
        let path = folder.join(self.file);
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
    for Subject { folder, bugs, .. } in [ENGINE, BACKUP] {
        bugs.iter()
            .try_for_each(|bug| bug.place(&root.join(folder)).map(drop))?;
    }
    Ok(())
}

/// Puts each bug into the source, until the simulation has found it.
pub fn plant_bugs(root: &Path, subject: &Subject) -> Result<()> {
    for bug in &subject.bugs {
        let (path, right) = bug.place(&root.join(subject.folder))?;
        fs::write(&path, right.replace(bug.right, bug.wrong))?;
        let mut cargo = cargo(root);
        cargo
            .arg("test")
            .args(subject.test)
            .args(["--", "--nocapture"]);
        // The seeds of CI.
        let output = cargo.env_remove("ARCUS_SEEDS").output();
        fs::write(&path, right)?;
        let printed = String::from_utf8_lossy(&output?.stderr).into_owned();
        let is_it =
            |line: &&str| line.starts_with("seed ") && line.contains(&format!(": {}: ", bug.rule));
        let found = printed.lines().find(is_it);
        let found = found.with_context(|| {
            format!(
                "no seed finds that {}; see the limits in the README of the simulation\n{printed}",
                bug.what
            )
        })?;
        eprintln!("{}\n  {found}", bug.what);
    }
    Ok(())
}
