//! Marks that gluster leaves on the directory of a brick. It refuses a directory with a mark, or below one, because that
//! can be a brick of another volume. `force` overrides this. Arcus uses it only for marks of its own attempt to create
//! the volume, which it records before.

use crate::config::Config;
use crate::config::layout::{Layout, storage};
use arcus_sdk::FactType;
use arcus_sdk::prelude::*;

/// The record of the attempt, on the first storage node.
pub fn record_path(layout: &Layout) -> String {
    format!("/var/lib/glusterd/arcus-{}", layout.id("attempt"))
}

/// A directory with a mark.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mark {
    pub path: String,
    /// It also has gluster's own directory, as after an attempt that failed.
    has_folder: bool,
}

/// The brick directories of a node and all directories above them, except `/`.
fn paths<'l>(layout: &'l Layout, node: &'l Node) -> Vec<&'l str> {
    let parent = |path: &&'l str| path.rsplit_once('/').map(|(parent, _)| parent);
    let mut paths: Vec<&str> = layout
        .on(node)
        .flat_map(|brick| std::iter::successors(Some(brick.path.as_str()), parent))
        .filter(|path| !path.is_empty())
        .collect();
    paths.sort_unstable();
    paths.dedup();
    paths
}

probes! {
    struct Signs(paths: &[&str]) {
        /// Their program comes with gluster.
        attributes: Observed<Output> = probe::query("marks", paths.iter().copied()),
        folders: Vec<Observed<Option<DirectoryFact>>> = Vec::from_iter(paths.iter().map(|it| ask_folder(it))),
    }
}

/// The probe for gluster's own directory in a brick.
pub fn ask_folder(path: &str) -> Ask<Option<DirectoryFact>> {
    probe::directory(format!("{path}/.glusterfs"))
}

/// The marks on a node.
pub fn ask(layout: &Layout, node: &Node) -> Asks<Vec<Mark>> {
    let paths = paths(layout, node);
    let owned = Vec::from_iter(paths.iter().map(ToString::to_string));
    Signs::ask(&paths).convert(move |signs| {
        let paths = Vec::from_iter(owned.iter().map(String::as_str));
        let folders = signs
            .folders
            .iter()
            .map(|it| it.is_known_and(Option::is_some));
        marks_of(&paths, signs.attributes.known(), &Vec::from_iter(folders))
    })
}

/// The paths with a mark. Without the attributes, gluster's own directory is a sign of one.
fn marks_of(paths: &[&str], attributes: Option<&Output>, folders: &[bool]) -> Vec<Mark> {
    let text = attributes.map(OutputText::text);
    let is_marked = |path: &str| {
        let text = text.as_ref()?;
        Some(
            text.lines()
                .any(|line| line.strip_prefix("# file: ") == Some(path)),
        )
    };
    paths
        .iter()
        .zip(folders)
        .filter(|(path, has_folder)| is_marked(path).unwrap_or(**has_folder))
        .map(|(path, has_folder)| Mark {
            path: (*path).to_owned(),
            has_folder: *has_folder,
        })
        .collect()
}

/// The probe for the record.
pub fn ask_attempt(layout: &Layout) -> Ask<Option<FileFact>> {
    probe::content(record_path(layout), 4096)
}

/// The content of the record. With other bricks it is another attempt.
pub fn record(layout: &Layout) -> String {
    format!("{}\n", layout.create(false).join(" "))
}

/// The name of the volume in a record.
pub fn volume_of(attempt: &FileFact) -> Option<String> {
    let text = attempt.text();
    let mut words = text.split(' ').skip_while(|word| *word != "create");
    words.nth(1).map(str::to_owned)
}

/// Whether Arcus tried to create this volume before.
pub fn was_tried(layout: &Layout, attempt: Option<&FileFact>) -> bool {
    attempt.is_some_and(|attempt| attempt.text() == record(layout))
}

/// The first mark of another volume, as a problem.
pub fn foreign(layout: &Layout, node: &Node, marks: &[Mark], was_tried: bool) -> Option<Problem> {
    let is_own = |mark: &Mark| {
        was_tried && mark.has_folder && layout.on(node).any(|brick| brick.path == mark.path)
    };
    let path = &marks.iter().find(|mark| !is_own(mark))?.path;
    let name = &node.name;
    let message = format!("{path} on {name} has the mark of another GlusterFS volume");
    Some(problem("gluster.marked", message).on(node).at("/brick").help(format!(
        "choose another `brick`; if nobody needs that volume, remove its mark on {name}: `setfattr -x trusted.glusterfs.volume-id {path}` and `setfattr -x trusted.gfid {path}`"
    )))
}

/// Requests for the goal of `create`, which checks again: before the first apply, a node may be unable to read marks.
pub fn requests(cluster: &Cluster<Config>, layout: &Layout) -> Vec<Request> {
    let nodes = storage(cluster);
    let mut requests = ask_attempt(layout).on_each(nodes.first().copied());
    for node in nodes {
        let paths = paths(layout, node);
        requests.extend(paths.iter().map(|it| ask_folder(it).on(node)));
        requests.push(probe::query("marks", paths).on(node));
    }
    requests
}

/// The first mark of another volume, from the answers to [`requests`].
pub fn in_case(cluster: &Cluster<Config>, layout: &Layout, case: &Case<'_>) -> Option<Problem> {
    let nodes = storage(cluster);
    let attempt: Option<&Option<FileFact>> = answer(case, &ask_attempt(layout).on(nodes.first()?));
    let was_tried = was_tried(layout, attempt.and_then(Option::as_ref));
    nodes.into_iter().find_map(|node| {
        let paths = paths(layout, node);
        let folders = Vec::from_iter(paths.iter().map(|path| {
            answer(case, &ask_folder(path).on(node)).is_some_and(Option::<DirectoryFact>::is_some)
        }));
        let attributes = answer(case, &probe::query("marks", paths.clone()).on(node));
        let marks = marks_of(&paths, attributes, &folders);
        foreign(layout, node, &marks, was_tried)
    })
}

/// The answer to this request, if there is one.
fn answer<'c, T: FactType>(case: &Case<'c>, wanted: &Request) -> Option<&'c T> {
    let (_, answer) = case.answers(|it| it == wanted).pop()?;
    answer.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_decide_which_directories_have_a_mark() {
        let paths = ["/data", "/data/brick", "/data/other"];
        let output = Output {
            status: 1,
            stdout: b"# file: /data\ntrusted.gfid\n\n# file: /data/brick\ntrusted.glusterfs.volume-id\n\n".to_vec(),
            stderr: b"getfattr: /data/other: No such file or directory\n".to_vec(),
            truncated: false,
        };
        let found = |attributes| {
            marks_of(&paths, attributes, &[false, true, true])
                .into_iter()
                .map(|mark| (mark.path, mark.has_folder))
                .collect::<Vec<_>>()
        };
        assert_eq!(
            found(Some(&output)),
            [("/data".to_owned(), false), ("/data/brick".into(), true)]
        );
        assert_eq!(
            found(None),
            [
                ("/data/brick".to_owned(), true),
                ("/data/other".into(), true)
            ]
        );
    }
}
