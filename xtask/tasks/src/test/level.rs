//! The three levels of tests, and which tests a command line chooses.

use anyhow::{Result, bail};

use super::parts;

#[derive(Debug, PartialEq)]
pub enum Level {
    /// Needs neither root nor system packages. Plain `cargo test` runs these too.
    First,
    Lab,
    /// With the name of its part.
    Long(String),
}

impl Level {
    /// The level of a test with `#[ignore = "REASON"]`. The reason ends with the command that runs the test.
    pub fn of_ignored(reason: &str) -> Result<Self> {
        let (_, options) = reason.split_once(": cargo xtask test ").unwrap_or_default();
        match options.strip_prefix("--long ") {
            Some(part) if parts::exists(part) => Ok(Self::Long(part.into())),
            None if options == "--lab" => Ok(Self::Lab),
            _ => bail!(
                "no command would run it; end the reason of its `#[ignore]` with `: cargo xtask test --lab` \
                 or `: cargo xtask test --long PART`, with a part that `cargo xtask test --long` lists"
            ),
        }
    }
}

/// The tests that the developer has asked for.
#[derive(clap::Args, Default)]
pub struct Wanted {
    /// Only tests whose name, or that of their crate, contains one of these words, also those of --lab; with --long, also names of parts, or `before-release`
    pub words: Vec<String>,
    /// Run the tests with real programs and nodes instead; needs root
    #[arg(long, conflicts_with = "long")]
    pub lab: bool,
    /// Run long tests instead; without a word, list their parts
    #[arg(long)]
    pub long: bool,
    /// For the part `life`: only these operations, with commas, in this order
    #[arg(long, requires = "long", value_name = "NAMES")]
    pub operations: Option<String>,
    /// For the parts `life*`: leave the lab up, or use the one that is
    #[arg(long, requires = "long")]
    pub keep: bool,
}

impl Wanted {
    pub fn parts(words: Vec<String>) -> Self {
        Self {
            words,
            long: true,
            ..Self::default()
        }
    }

    pub fn has_whole_parts(&self) -> bool {
        let is_part = |it: &String| parts::exists(it) || it == parts::BEFORE_RELEASE;
        self.long && !self.keep && self.operations.is_none() && self.words.iter().all(is_part)
    }

    /// Whether these are all tests of the first level.
    pub fn is_default(&self) -> bool {
        !self.lab && !self.long && self.words.is_empty()
    }

    /// `name` has the test's package, program and path.
    pub fn has(&self, name: &str, level: &Level) -> bool {
        let mut words = self.words.iter();
        match level {
            Level::Long(part) => {
                self.long
                    && words.any(|word| word == part || !parts::exists(word) && name.contains(word))
            }
            _ if self.long => false,
            Level::First if self.lab => false,
            Level::Lab if self.is_default() => false,
            Level::First | Level::Lab => {
                self.words.is_empty() || words.any(|word| name.contains(word))
            }
        }
    }

    /// The seeds of a long run, if the simulation in this package is wanted.
    pub fn seeds(&self, package: &str) -> Option<&'static str> {
        let mut seeded = self.words.iter().filter_map(|word| parts::seeded(word));
        Some(seeded.find(|it| self.long && it.package == package)?.seeds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ignored_test_must_name_a_command_that_runs_it() {
        let level = |reason| Level::of_ignored(reason).ok();
        assert_eq!(
            level("needs root: cargo xtask test --lab"),
            Some(Level::Lab)
        );
        assert_eq!(
            level("slow: cargo xtask test --long vm"),
            Some(Level::Long("vm".into()))
        );
        for reason in [
            "",
            "flaky",
            "slow: cargo xtask test --long",
            "slow: cargo xtask test --long typo",
        ] {
            assert_eq!(level(reason), None, "{reason}");
        }
    }

    #[test]
    fn each_command_line_chooses_its_levels() {
        let levels = [Level::First, Level::Lab, Level::Long("fence".into())];
        for (line, chosen) in [
            ("", [true, false, false]),
            ("grow", [true, true, false]),
            ("other", [false, false, false]),
            ("--lab", [false, true, false]),
            ("--lab grow", [false, true, false]),
            ("--long fence", [false, false, true]),
            ("--long grow", [false, false, true]),
            // The name of a part means only that part.
            ("--long disks", [false, false, false]),
        ] {
            let words = line.split_whitespace().filter(|it| !it.starts_with('-'));
            let wanted = Wanted {
                words: words.map(String::from).collect(),
                lab: line.contains("--lab"),
                long: line.contains("--long"),
                ..Wanted::default()
            };
            let has = |level| wanted.has("arcus-agent: disks::grow", level);
            assert_eq!(levels.each_ref().map(has), chosen, "{line}");
        }
    }
}
