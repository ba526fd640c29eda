//! What a change of a file runs into.
use std::collections::{BTreeMap, BTreeSet, HashMap};

use arcus_contract::facts::{Fact, FileChange};
use arcus_contract::types::Problem;

use super::{ProbeScript, fact};
use crate::library::Piece;
use crate::{Layout, quote};

pub fn render(all: &mut ProbeScript, files: &[(usize, (String, bool))], layout: &Layout) {
    if files.is_empty() {
        return;
    }
    let id = all.ids(1);
    // `true` comes last: if any change replaces a whole file, the node also reports what the file provides.
    let changes: BTreeMap<&str, bool> = files
        .iter()
        .map(|(_, (path, whole))| (path.as_str(), *whole))
        .collect::<BTreeSet<_>>()
        .into_iter()
        .collect();
    let record = |path: &str, whole: bool| match whole {
        true => layout.written(path),
        false => "-".into(),
    };
    let words: Vec<String> = changes
        .into_iter()
        .flat_map(|(path, whole)| [path.to_owned(), record(path, whole)])
        .collect();
    all.line(
        Piece::FileChange,
        &format!(
            "file_changes {id} {}",
            quote::words(words.iter().map(String::as_str))
        ),
    );
    let files = files.to_vec();
    all.parser(move |parts| {
        let changes = parts.text(id).map(|text| read(&text));
        let answer = |path: &str, whole: bool| -> Result<Fact, Problem> {
            let mut change = changes
                .as_ref()
                .map_err(Clone::clone)?
                .get(path)
                .cloned()
                .unwrap_or_default();
            if !whole {
                change.provides.clear();
            }
            Ok(Fact::FileChange(change))
        };
        files
            .into_iter()
            .flat_map(|(at, (path, whole))| fact(vec![at], answer(&path, whole)))
            .collect()
    });
}

/// The changes by path. A line with the path comes before its obstacle, link, template or names.
fn read(text: &str) -> HashMap<String, FileChange> {
    let mut all: HashMap<String, FileChange> = HashMap::new();
    let mut path = "";
    for line in text.lines().filter(|line| !line.is_empty()) {
        if let Some(next) = line.strip_prefix('=') {
            path = next;
            continue;
        }
        let change = all.entry(path.to_owned()).or_default();
        if let Some(obstacle) = line.strip_prefix('!') {
            change.obstacle = Some(obstacle.to_owned());
        } else if let Some(link) = line.strip_prefix('@') {
            change.link = Some(link.to_owned());
        } else if let Some(template) = line.strip_prefix('<') {
            change.template = Some(template.to_owned());
        } else if !change.provides.iter().any(|name| name == line) {
            change.provides.push(line.to_owned());
        }
    }
    all
}
