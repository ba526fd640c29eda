//! Checks that links in Markdown files, and paths of pages in messages, lead to files and headings of the repository.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

/// Returns one line, `FILE:LINE: problem`, for each broken link.
///
/// Links to other sites are not checked.
pub fn check(root: &Path) -> Result<Vec<String>> {
    let listed = super::files(root, &["--cached", "--others", "--exclude-standard"])?;
    // A deleted file can still be in the index.
    let files: BTreeSet<String> = listed
        .into_iter()
        .filter(|path| root.join(path).exists())
        .collect();
    let mut pages = BTreeMap::new();
    for path in files.iter().filter(|path| path.ends_with(".md")) {
        let text = fs::read_to_string(root.join(path)).with_context(|| path.clone())?;
        pages.insert(path.clone(), text);
    }
    let mut problems = broken_links(&files, &pages);
    for path in files.iter().filter(|path| can_name_pages(path)) {
        // Binary files name no pages.
        let text = fs::read_to_string(root.join(path)).unwrap_or_default();
        for (number, line) in (1..).zip(text.lines()) {
            let missing = named_pages(line).filter(|page| !files.contains(*page));
            problems.extend(missing.map(|page| format!("{path}:{number}: no file {page}")));
        }
    }
    Ok(problems)
}

/// Files of earlier releases never change, and the tests of this file invent pages.
fn can_name_pages(path: &str) -> bool {
    let excepted = ["tests/fixtures/", "CHANGELOG.md", file!()];
    !excepted.iter().any(|start| path.starts_with(start))
}

/// The paths such as `docs/tasks/backup.md` in a line.
fn named_pages(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| !c.is_ascii_alphanumeric() && !"/.-_".contains(c))
        .map(|word| word.trim_end_matches('.'))
        .filter(|word| word.starts_with("docs/") && word.ends_with(".md"))
}

/// Finds broken links. `files` are all paths of the repository, `pages` the text of its Markdown files.
fn broken_links(files: &BTreeSet<String>, pages: &BTreeMap<String, String>) -> Vec<String> {
    let mut problems = Vec::new();
    for (page, text) in pages {
        for (line, target) in links(text) {
            let (path, anchor) = target.split_once('#').unwrap_or((&target, ""));
            let problem = match resolve(page, path) {
                Some(path) if exists(files, &path) => match pages.get(&path) {
                    Some(text) if !anchor.is_empty() && !anchors(text).contains(anchor) => {
                        format!("no heading `#{anchor}` in {path}")
                    }
                    _ => continue,
                },
                Some(path) => format!("no file {path}"),
                None => format!("`{target}` is outside the repository"),
            };
            problems.push(format!("{page}:{line}: {problem}"));
        }
    }
    problems
}

/// Whether a file or folder exists. The path of the root is empty.
fn exists(files: &BTreeSet<String>, path: &str) -> bool {
    let folder = format!("{path}/");
    path.is_empty() || files.contains(path) || files.iter().any(|file| file.starts_with(&folder))
}

/// The target of a link on `page`, as a path from the root of the repository. `None`: it is outside.
fn resolve(page: &str, link: &str) -> Option<String> {
    if link.is_empty() {
        return Some(page.to_owned());
    }
    let mut parts: Vec<&str> = page.split('/').collect();
    parts.pop();
    if link.starts_with('/') {
        parts.clear();
    }
    for part in link.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()?),
            name => parts.push(name),
        }
    }
    Some(parts.join("/"))
}

/// The relative targets of `[text](target)`, with their lines.
fn links(text: &str) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (number, line) in lines(text) {
        let line = without_code(line);
        for rest in line.split("](").skip(1) {
            // A title may follow the target.
            let target = rest.split([')', ' ']).next().unwrap_or_default();
            let target = target.trim_matches(['<', '>']);
            let other_site = target.contains("://") || target.starts_with("mailto:");
            if !other_site {
                found.push((number, target.to_owned()));
            }
        }
    }
    found
}

/// The anchors that GitHub gives to the headings of a page.
fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for (_, line) in lines(text) {
        let title = line.trim_start_matches('#');
        if title.len() == line.len() || !title.starts_with(' ') {
            continue;
        }
        let anchor: String = without_targets(title)
            .trim()
            .to_lowercase()
            .chars()
            .filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'))
            .map(|c| if c == ' ' { '-' } else { c })
            .collect();
        // The second heading of the same name gets `-1`.
        let unique = (1..).map(|n| format!("{anchor}-{n}"));
        let unique = std::iter::once(anchor.clone())
            .chain(unique)
            .find(|anchor| !anchors.contains(anchor));
        anchors.extend(unique);
    }
    anchors
}

/// The numbered lines that are not in a fenced code block.
fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut in_code = false;
    text.lines().enumerate().filter_map(move |(index, line)| {
        let is_fence = line.trim_start().starts_with("```");
        in_code ^= is_fence;
        (!in_code && !is_fence).then_some((index + 1, line))
    })
}

/// A line without its `code`.
fn without_code(line: &str) -> String {
    line.split('`').step_by(2).collect()
}

/// A title in which `[text](target)` is only `[text]`.
fn without_targets(title: &str) -> String {
    let mut parts = title.split("](");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        text += part.split_once(')').map_or("", |(_, rest)| rest);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn broken(page: &str) -> Vec<String> {
        let pages = BTreeMap::from([
            ("docs/page.md".to_owned(), page.to_owned()),
            (
                "README.md".to_owned(),
                "# Arcus\n## Quick start\n".to_owned(),
            ),
        ]);
        let mut files: BTreeSet<String> = pages.keys().cloned().collect();
        files.insert("host/src/main.rs".to_owned());
        broken_links(&files, &pages)
    }

    #[test]
    fn valid_links_are_accepted() {
        let page = "# Here\n[a](../README.md) [b](../README.md#quick-start) [c](#here) [d](../host/src)\n\
            [e](/host/src/main.rs#L3) [f](https://example.org/x) [g](../README.md \"title\") [h](..)";
        assert_eq!(broken(page), [""; 0]);
    }

    #[test]
    fn broken_links_are_found() {
        let page = "[a](gone.md)\n\n[b](../README.md#slow-start) [c](#there)\n[d](../../secret)\n[e](../host/sr)";
        assert_eq!(
            broken(page),
            [
                "docs/page.md:1: no file docs/gone.md",
                "docs/page.md:3: no heading `#slow-start` in README.md",
                "docs/page.md:3: no heading `#there` in docs/page.md",
                "docs/page.md:4: `../../secret` is outside the repository",
                "docs/page.md:5: no file host/sr",
            ]
        );
    }

    #[test]
    fn links_and_headings_in_code_are_ignored() {
        let page =
            "`[a](gone.md)` [`b`](gone.md)\n```sh\n# comment\n[c](gone.md)\n```\n[d](#comment)";
        assert_eq!(
            broken(page),
            [
                "docs/page.md:1: no file docs/gone.md",
                "docs/page.md:6: no heading `#comment` in docs/page.md",
            ]
        );
    }

    #[test]
    fn pages_in_messages_are_found() {
        let line = "see docs/a/b.md. Or `docs/c.md#d`, but not https://example.org/docs/e.md";
        assert!(named_pages(line).eq(["docs/a/b.md", "docs/c.md"]));
    }

    #[test]
    fn anchors_are_the_same_as_on_github() {
        let page =
            "# What's `new_in` 2.0?\n## A - B\n## A - B\n## [Link](x.md) & more\n#no heading";
        let expected = ["a---b", "a---b-1", "link--more", "whats-new_in-20"];
        assert!(anchors(page).iter().eq(expected), "{:?}", anchors(page));
    }
}
