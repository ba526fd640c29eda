//! Compares the copies of a secret or key that a plugin keeps on several nodes.
//!
//! Neither the majority nor a file's time shows which copy is right: a run can end after its first node, and a machine
//! can return from an old snapshot. So the operator decides, unless Arcus has [recorded](Copies) that it replaced a value.

use crate::FileSpec;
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

crate::probes! {
    /// One node's copy of a secret. `record`: a secret path, for the value that a node which was away still has.
    #[derive(Clone)]
    pub struct Stored(path: &str, record: &str) {
        file: Observed<Option<FileFact>> = probe::file(path),
        replaced: Observed<Option<FileFact>> = probe::file(record),
    }

    /// One node's answers for [`Given`].
    #[derive(Clone)]
    pub struct Written(name: &str, path: &str) {
        copy: Stored = Stored::ask(path, &record(path)),
        matches: Observed<FileMatch> = probe::file_is(secret_file(name, path)),
    }
}

fn record(path: &str) -> String {
    format!("{path}.replaced")
}

/// A file that has nothing but a secret of the operator. Its path, also with the ending `.replaced`, must be in `permissions.secret`.
pub fn secret_file(name: &str, path: impl Into<String>) -> FileSpec {
    let content = vec![Piece::Secret(name.into())];
    file(path).content(content).mode(0o600)
}

/// A secret that the operator gives only once. After that, each node keeps its [`secret_file`], and a new node gets a copy.
pub struct Given<'a> {
    /// Of the secret. It is also the verb of the steps.
    pub name: &'a str,
    /// Of its file.
    pub path: &'a str,
    /// All nodes that can have it.
    pub nodes: Vec<(&'a Node, Written)>,
}

impl<'a> Given<'a> {
    /// Asks the nodes for their copies.
    pub fn ask<C>(cluster: &Cluster<C>, nodes: &[&'a Node], name: &'a str, path: &'a str) -> Self {
        let seen = cluster.ask_each(nodes.iter().copied(), Written::ask(name, path));
        let nodes = Vec::from_iter(nodes.iter().map(|it| (*it, seen.of(it).clone())));
        Self { name, path, nodes }
    }

    fn copies(&self) -> Copies<'_> {
        Copies(Vec::from_iter(
            self.nodes.iter().map(|it| (it.0, &it.1.copy)),
        ))
    }

    fn compared(&self, node: &Node) -> Option<&Observed<FileMatch>> {
        Some(
            &self
                .nodes
                .iter()
                .find(|it| it.0.name == node.name)?
                .1
                .matches,
        )
    }

    fn is_left_out(&self, node: &Node) -> bool {
        matches!(self.compared(node), Some(Unknown(why)) if why.code == "file.content-unknown")
    }

    /// Whether the node can get it neither from the operator nor from another node. `arcus apply` then asks for it.
    pub fn is_missing(&self, node: &Node) -> bool {
        self.is_left_out(node) && matches!(self.copies().holder(self.name), Ok(None))
    }

    /// Adds the step that writes the file, unless the node keeps its copy. `folder`: the step that creates its folder.
    ///
    /// # Errors
    /// As [`holder`].
    pub fn plan(
        &self,
        node: &Node,
        folder: &Planned,
        plan: &mut Plan,
    ) -> Result<Option<Planned>, Problem> {
        let (name, path, copies) = (self.name, self.path, self.copies());
        let (verb, paths) = (format!("replaced-{name}"), (path, &*record(path)));
        let recorded =
            (self.compared(node)).and_then(|it| copies.plan_record(&verb, node, paths, it, plan));
        let mut wanted = secret_file(name, path);
        if self.is_left_out(node)
            && let Some(holder) = copies.holder(name)?
        {
            if copies.is_current(node) {
                return Ok(None);
            }
            wanted = file(path).from_node(holder, path).mode(0o600);
        }
        let step = plan.file(name, node, wanted);
        Ok(Some(step.after([folder]).after(&recorded)))
    }
}

fn digest(file: &Observed<Option<FileFact>>) -> Option<&str> {
    Some(&file.known()?.as_ref()?.sha256)
}

/// The copies of a secret that the operator can replace while a node is away. The others then keep the old value as a record,
/// until that node has caught up. Only a copy that equals such a record is overwritten without the operator.
pub struct Copies<'a>(pub Vec<(&'a Node, &'a Stored)>);

impl<'a> Copies<'a> {
    fn of(&self, node: &Node) -> Option<&Stored> {
        Some(self.0.iter().find(|it| it.0.name == node.name)?.1)
    }

    /// Not a value that the operator has given again: then the node has it as its own record, too.
    fn is_replaced(&self, own: &Stored) -> bool {
        let value = digest(&own.file);
        let replaces = |it: &Stored| digest(&it.replaced) == value && digest(&it.file) != value;
        value.is_some() && digest(&own.replaced) != value && self.0.iter().any(|it| replaces(it.1))
    }

    /// As [`holder`], without the copies that were replaced.
    pub fn holder(&self, name: &str) -> Result<Option<&'a Node>, Problem> {
        let current = self.0.iter().filter(|it| !self.is_replaced(it.1));
        holder(
            Kept::Secret(name),
            current.map(|(node, it)| (*node, &it.file)),
        )
    }

    /// Whether the node has a copy that can stay.
    pub fn is_current(&self, node: &Node) -> bool {
        (self.of(node)).is_some_and(|it| digest(&it.file).is_some() && !self.is_replaced(it))
    }

    /// Keeps or removes the record on this node. Returns the step that must precede a new value. `compared`: the node's copy
    /// with what the operator gives.
    pub fn plan_record(
        &self,
        verb: &str,
        node: &Node,
        (path, record): (&str, &str),
        compared: &Observed<FileMatch>,
        plan: &mut Plan,
    ) -> Option<Planned> {
        let own = self.of(node)?;
        let all_answer = self.0.iter().all(|it| it.1.file.known().is_some());
        if digest(&own.replaced).is_some() {
            if all_answer {
                let is_needed = self.0.iter().any(|it| self.is_replaced(it.1));
                plan.absent(verb, node, record)
                    .title("delete the replaced value of a secret")
                    .later_unless(!is_needed, "all nodes have the new value");
            }
            return None;
        }
        let changes =
            digest(&own.file).is_some() && compared.is_known_and(|it| *it != FileMatch::Same);
        (changes && !all_answer).then(|| {
            plan.file(verb, node, file(record).from_node(node, path).mode(0o600))
                .title("record the value that a node which is away still has")
        })
    }
}
