//! Finds each `sync` that would also wait for a mount whose server is gone. With uutils, `sync FILE` does that, too.

use std::fs;
use std::path::Path;

use anyhow::Result;

pub fn check(root: &Path) -> Result<Vec<String>> {
    let mut findings = Vec::new();
    for path in super::files(
        root,
        &["host/*.sh", "plugins/*.sh", "sdk/*.sh", ":!*/tests/*"],
    )? {
        let text = fs::read_to_string(root.join(&path))?;
        for (number, _) in (1..).zip(text.lines()).filter(|it| waits_for_all(it.1)) {
            findings.push(format!("{path}:{number}: write `sync -f FILE`"));
        }
    }
    Ok(findings)
}

fn waits_for_all(line: &str) -> bool {
    let words = line
        .split([' ', ';', '\'', '(', ')'])
        .filter(|it| !it.is_empty());
    let words = Vec::from_iter(words.take_while(|it| *it != "#"));
    (0..words.len()).any(|at| words[at] == "sync" && words.get(at + 1) != Some(&"-f"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_sync_of_one_file_system_passes() {
        for line in ["  sync", "a && sync $new && b", "if a; then sync; fi"] {
            assert!(super::waits_for_all(line), "{line}");
        }
        for line in ["trap 'sync -f .' EXIT", "# sync", "rsync a b"] {
            assert!(!super::waits_for_all(line), "{line}");
        }
    }
}
