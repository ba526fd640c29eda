//! Runs whole parts of the long tests one after the other, and records each when it ends.

use std::path::Path;
use std::time::Instant;

use anyhow::{Result, ensure};

use super::parts::{self, BEFORE_RELEASE, RELEASE_CHECK};
use super::record::{FILE, Pass, Record};

/// With one of these, a part does other work than usual.
const VARIABLES: [&str; 7] = [
    "ARCUS_LAB_KEEP",
    "ARCUS_OPERATIONS",
    "ARCUS_SEED",
    "ARCUS_SEEDS",
    "ARCUS_SOAK_FILES",
    "ARCUS_SOAK_MINUTES",
    "ARCUS_WORKERS",
];

pub struct Run<'a> {
    root: &'a Path,
    /// The commit before the build. `None`: nothing is recorded.
    commit: Option<String>,
    wanted: Vec<String>,
    /// The wanted parts, without those of the release check that have passed on this code.
    pub due: Vec<String>,
}

impl<'a> Run<'a> {
    /// `words`: names of parts, or the release check.
    pub fn new(root: &'a Path, words: &[String]) -> Result<Self> {
        let record = Record::read(root)?;
        let variable = VARIABLES.iter().find(|it| std::env::var_os(it).is_some());
        let commit = record.clean_commit().filter(|_| variable.is_none());
        let mut wanted = Vec::from_iter(words.iter().filter(|it| *it != BEFORE_RELEASE).cloned());
        let is_release = wanted.len() < words.len();
        if commit.is_none() {
            let step = variable.map_or("commit your changes".into(), |it| format!("unset {it}"));
            ensure!(
                !is_release,
                "the release check could record no pass; first {step}"
            );
            eprintln!("xtask: this run is not recorded in {FILE}; for that, first {step}");
        }
        let further = RELEASE_CHECK.map(String::from).into_iter();
        wanted.extend(further.filter(|it| is_release && !words.contains(it)));
        let due = Vec::from_iter(
            wanted
                .iter()
                .filter(|it| words.contains(it) || !record.has_passed(it))
                .cloned(),
        );
        Ok(Self {
            root,
            commit,
            wanted,
            due,
        })
    }

    /// A failure does not stop the later parts. Ends with one table.
    pub fn each(&self, mut run: impl FnMut(&str) -> Result<()>) -> Result<()> {
        let mut failed = Vec::new();
        for part in &self.due {
            let begun = Instant::now();
            let result = run(part).inspect_err(|error| eprintln!("{error:#}"));
            failed.extend(result.is_err().then_some(part.as_str()));
            self.record(
                part,
                result.ok().map(|()| begun.elapsed().as_secs() / 60 + 1),
            )?;
        }
        let result = |part: &String| match self.due.contains(part) {
            _ if failed.contains(&part.as_str()) => "FAILED",
            true => "passed",
            false => "passed earlier",
        };
        parts::print_table(
            &Record::read(self.root)?,
            "RESULT",
            self.wanted.iter().map(|it| (it.as_str(), result(it))),
        );
        ensure!(
            failed.is_empty(),
            "these parts failed: {}",
            failed.join(", ")
        );
        Ok(())
    }

    /// `minutes`: `None` after a failure, which cancels a pass on the same code.
    fn record(&self, part: &str, minutes: Option<u64>) -> Result<()> {
        let (mut record, Some(commit)) = (Record::read(self.root)?, self.commit.clone()) else {
            return Ok(());
        };
        match minutes {
            _ if !record.has_code_of(&commit) => eprintln!(
                "xtask: `{part}` is not recorded, because files have changed during the run"
            ),
            Some(minutes) => drop(record.passes.insert(part.into(), Pass { commit, minutes })),
            None if record.has_passed(part) => drop(record.passes.remove(part)),
            None => {}
        }
        record.write()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::Command;

    use super::*;

    const COMMIT: &str =
        "git add . && git -c user.name=a -c user.email=a@b -c commit.gpgsign=false commit -qm next";

    fn sh(root: &Path, line: &str) {
        assert!(
            Command::new("sh")
                .args(["-c", line])
                .current_dir(root)
                .status()
                .unwrap()
                .success()
        );
    }

    fn repository() -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        sh(
            folder.path(),
            &format!("git init -q && mkdir tests && touch code {FILE} && {COMMIT}"),
        );
        folder
    }

    /// Returns the parts that have run.
    fn run(root: &Path, word: &str, failing: &str) -> Vec<String> {
        let run = Run::new(root, &[word.into()]).unwrap();
        let result = run.each(|part| {
            ensure!(part != failing);
            Ok(())
        });
        assert_eq!(result.is_ok(), failing.is_empty());
        run.due
    }

    #[test]
    #[ignore = "needs Git: cargo xtask test --lab"]
    fn the_release_check_runs_only_what_has_not_passed_on_this_code() {
        let folder = repository();
        let root = folder.path();
        assert_eq!(run(root, BEFORE_RELEASE, "fence"), RELEASE_CHECK);
        assert_eq!(run(root, BEFORE_RELEASE, ""), ["fence"]);
        sh(root, COMMIT);
        assert!(run(root, BEFORE_RELEASE, "").is_empty());
        assert_eq!(run(root, "life", "life"), ["life"]);
        assert_eq!(run(root, BEFORE_RELEASE, ""), ["life"]);
        sh(root, &format!("echo new >code && {COMMIT}"));
        let record = Record::read(root).unwrap();
        assert_eq!(record.age(&record.passes["fence"]).unwrap(), "1");
        assert_eq!(run(root, BEFORE_RELEASE, ""), RELEASE_CHECK);
    }

    #[test]
    #[ignore = "needs Git: cargo xtask test --lab"]
    fn a_change_before_or_during_a_run_prevents_its_record() {
        for name in ["code", "new"] {
            let folder = repository();
            let root = folder.path();
            let during = Run::new(root, &["life".into()]).unwrap();
            during
                .each(|_| Ok(fs::write(root.join(name), "changed")?))
                .unwrap();
            run(root, "fence", "");
            assert!(Record::read(root).unwrap().passes.is_empty());
            assert!(Run::new(root, &[BEFORE_RELEASE.into()]).is_err());
        }
    }
}
