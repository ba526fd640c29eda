//! Compares the copies of a secret or key that a plugin keeps on several nodes.
//!
//! Neither the majority nor a file's time shows which copy is right: a run can end after its first node, and a machine
//! can return from an old snapshot. So the operator decides.

use crate::prelude::*;

/// Where the right value comes from if the copies differ.
#[derive(Debug, Clone, Copy)]
pub enum Kept<'a> {
    /// The operator gives the secret of this name again.
    Secret(&'a str),
    /// Only the nodes have this file. The plugin must copy it to a node that lacks it.
    Key(&'a str),
}

/// The first node that has the file, from the answers to `probe::file`. Nodes that did not answer do not count.
///
/// # Errors
/// `secret.conflict`, if the copies differ.
pub fn holder<'n, 'f>(
    kept: Kept<'_>,
    files: impl IntoIterator<Item = (&'n Node, &'f Observed<Option<FileFact>>)>,
) -> Result<Option<&'n Node>, Problem> {
    let (mut first, mut groups) = (None, Vec::<(&str, Vec<&str>)>::new());
    for (node, file) in files {
        let Known(Some(file)) = file else { continue };
        first = first.or(Some(node));
        match groups.iter_mut().find(|(digest, _)| *digest == file.sha256) {
            Some((_, nodes)) => nodes.push(&node.name),
            None => groups.push((&file.sha256, vec![&node.name])),
        }
    }
    if groups.len() < 2 {
        return Ok(first);
    }
    let (what, help) = match kept {
        Kept::Secret(name) => (
            format!("the secret `{name}`"),
            format!("give the right value: `arcus apply --secret {name}=prompt`"),
        ),
        Kept::Key(path) => (
            path.to_owned(),
            "on each node with a wrong copy, move that file to a safe place; then `arcus apply` copies the right one".into(),
        ),
    };
    let groups = Vec::from_iter(groups.iter().map(|(_, nodes)| nodes.join(", ")));
    let message = format!(
        "the copies of {what} differ, and the newest is unknown: one value is on {}",
        groups.join("; another on ")
    );
    Err(problem("secret.conflict", message).help(help))
}
