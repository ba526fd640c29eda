//! Searches all tracked files for words that do not belong there.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

/// A search in tracked files.
struct Rule {
    /// What is wrong, and what to do.
    problem: &'static str,
    /// Extended regular expression.
    pattern: &'static str,
    /// Git path specifications.
    paths: &'static [&'static str],
}

/// The contracts of releases, which never change.
const FROZEN: &str = ":!wit/v*/*";

/// The pages that operators read, without the generated ones.
const MANUAL: &[&str] = &[
    "README.md",
    "docs/getting-started",
    "docs/tasks",
    "docs/reference",
    "plugins/*/README.md",
    ":!docs/reference/attacks.md",
    ":!docs/reference/commands.md",
    ":!docs/reference/settings.md",
    ":!docs/reference/glossary.md",
];

const RULES: [Rule; 5] = [
    Rule {
        problem: "write the terms that operators search for: CPU, DNS, heartbeat, VIP, CRD, PVC",
        // Only outside of backticks, because pages quote messages and flags.
        pattern: r"^[^`]*(`[^`]*`[^`]*)*\b([Pp]rocessors?|[Nn]ame servers?|signs? of life|[Vv]irtual address(es)?|resource definitions?|([Aa]|[Tt]he|[Ii]ts|[Ee]ach) claims?)\b",
        paths: MANUAL,
    },
    Rule {
        problem: "say what was tested only in docs/reference/support-matrix.md",
        pattern: r"^#+ What has run",
        paths: MANUAL,
    },
    Rule {
        problem: "retired names; use those of docs/reference/glossary.md",
        pattern: r"\b(Outlook|Likeness|Veil|Vault|Cast|Heard|Seat|Performer|Weighing|hatch|mend(s|ed|ing)?|demands|blackout)\b",
        paths: &[
            ".",
            ":!docs/reference/glossary.md",
            ":!CHANGELOG.md",
            FROZEN,
            SELF,
        ],
    },
    Rule {
        problem: "retired phrases; write plain English",
        pattern: r"[Ii]s so already|is to be so|is told|made good|is looked at|gone along with|yours to|as is wanted|[Ww]hat( [a-z'-]+){1,3} gets",
        paths: &[".", FROZEN, SELF],
    },
    Rule {
        problem: "only plugins/platform-* may know a platform; state it as a requirement",
        pattern: r"/grdata|/grlocaldata|/opt/rainbond|rbd-[a-z]|goodrain\.me",
        paths: &[
            "host/*/src/*",
            "host/src",
            "sdk",
            "wit",
            "plugins",
            // It describes a running Rainbond.
            ":!host/adopt/*",
            ":!plugins/platform-*",
            ":!*/tests/*",
            ":!*.snap",
            ":!*/samples.txt",
            FROZEN,
        ],
    },
];
const SELF: &str = ":!xtask/tasks/src/check/words.rs";
/// Files that no rule applies to, because they must know what earlier releases wrote.
const EARLIER_RELEASES: [&str; 5] = [
    ":!*/compat.rs",
    ":!host/*/migration*.rs",
    ":!*/tests/release_1.rs",
    ":!tests/fixtures",
    ":!CHANGELOG.md",
];

/// Returns one line, `FILE:LINE:TEXT`, for each finding, below the rule that it breaks.
pub fn check(root: &Path) -> Result<Vec<String>> {
    let mut findings = Vec::new();
    for rule in RULES {
        for path in rule.paths.iter().filter(|path| !path.starts_with(":!")) {
            if super::files(root, &["--", path])?.is_empty() {
                findings.push(format!(
                    "{path}: a rule in {} names this path, but it matches no file",
                    &SELF[2..]
                ));
            }
        }
        let output = Command::new("git")
            .args(["grep", "-nIE", rule.pattern, "--"])
            .args(rule.paths)
            .args(EARLIER_RELEASES)
            .current_dir(root)
            .output()
            .context("cannot run git")?;
        // 1: nothing found.
        ensure!(
            matches!(output.status.code(), Some(0 | 1)),
            "git grep: {}",
            String::from_utf8_lossy(&output.stderr).trim()
        );
        let found = String::from_utf8_lossy(&output.stdout);
        if !found.is_empty() {
            findings.push(format!("{}:\n{}", rule.problem, found.trim_end()));
        }
    }
    Ok(findings)
}
