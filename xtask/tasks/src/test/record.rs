//! The file with the last pass of each long part.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};

pub const FILE: &str = "tests/passed.txt";

pub struct Pass {
    pub commit: String,
    pub minutes: u64,
}

pub struct Record<'a> {
    root: &'a Path,
    comments: String,
    pub passes: BTreeMap<String, Pass>,
}

impl<'a> Record<'a> {
    pub fn read(root: &'a Path) -> Result<Self> {
        let (mut comments, mut passes) = (String::new(), BTreeMap::new());
        for (line, number) in fs::read_to_string(root.join(FILE))
            .context(FILE)?
            .lines()
            .zip(1..)
        {
            match Vec::from_iter(line.split_whitespace())[..] {
                [] => {}
                ["#", ..] => comments += &format!("{line}\n"),
                [part, commit, minutes] if commit.bytes().all(|it| it.is_ascii_hexdigit()) => {
                    let minutes = minutes
                        .parse()
                        .with_context(|| format!("{FILE}:{number}"))?;
                    passes.insert(
                        part.into(),
                        Pass {
                            commit: commit.into(),
                            minutes,
                        },
                    );
                }
                _ => bail!(
                    "{FILE}:{number}: expected a part, a commit and minutes; correct or delete the line"
                ),
            }
        }
        Ok(Self {
            root,
            comments,
            passes,
        })
    }

    pub fn write(&self) -> Result<()> {
        let lines = self
            .passes
            .iter()
            .map(|(part, it)| format!("{part:<17} {} {:>3}\n", it.commit, it.minutes));
        fs::write(
            self.root.join(FILE),
            self.comments.clone() + &String::from_iter(lines),
        )
        .context(FILE)
    }

    /// `None`: Git has failed, as outside of a clone.
    fn git(&self, words: &[&str]) -> Option<String> {
        let output = Command::new("git")
            .args(words)
            .current_dir(self.root)
            .output()
            .ok()?;
        output
            .status
            .success()
            .then(|| String::from_utf8_lossy(&output.stdout).trim().into())
    }

    /// The commit that is checked out, unless a file differs from it.
    pub fn clean_commit(&self) -> Option<String> {
        self.git(&["rev-parse", "--short=8", "HEAD"])
            .filter(|it| self.has_code_of(it))
    }

    /// Whether the files are those of this commit. Only the record itself may differ: tests also read the manual.
    pub fn has_code_of(&self, commit: &str) -> bool {
        self.git(&["diff", "--quiet", commit, "--", &format!(":!{FILE}")])
            .is_some()
            && self
                .git(&["ls-files", "--others", "--exclude-standard"])
                .is_some_and(|new| new.is_empty())
    }

    pub fn has_passed(&self, part: &str) -> bool {
        self.passes
            .get(part)
            .is_some_and(|it| self.has_code_of(&it.commit))
    }

    /// The number of later commits, without those that only change the record. `None`: this clone lacks the commit.
    pub fn age(&self, pass: &Pass) -> Option<String> {
        self.git(&[
            "rev-list",
            "--count",
            &format!("{}..HEAD", pass.commit),
            "--",
            &format!(":!{FILE}"),
        ])
    }
}
