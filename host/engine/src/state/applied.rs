//! Keeps a copy of the last applied cluster file, to find the nodes whose lines the operator has deleted or added since.

use arcus_cluster::{Cluster, Diagnostic, File, Severity};
use arcus_contract::types::{Node, Problem};
use arcus_node::{Answer, Look, Seen};
use arcus_plugin::replace_file;
use cap_std::fs::Dir;

use crate::engine::Engine;
use crate::error::Fault;
use crate::event::Event;
use crate::plan::mode::PlanMode;
use crate::state::journal::{Entry, Journal, existing_state_folder, state_folder};
use crate::state::stored::{self, Unreadable};

/// Name of the copy in `.arcus`. Several clusters can share this folder.
fn name(cluster: &Cluster) -> String {
    format!("applied-{}.yaml", cluster.id)
}

/// The last applied file of this cluster: its path, from the folder of the cluster file, and its content.
pub fn last_applied(folder: &Dir, cluster: &Cluster) -> Option<(String, Cluster)> {
    existing_state_folder(folder)?;
    let path = format!(".arcus/{}", name(cluster));
    let last = File::read(folder, &path).ok()?.cluster().ok()?;
    Some((path, last))
}

/// Fails if the copy is newer or damaged. The files that it names need not exist anymore.
pub fn check(state: &Dir, cluster: &Cluster) -> Result<(), Fault> {
    let name = name(cluster);
    let damaged = |mistakes: Vec<Diagnostic>| {
        let first = mistakes.iter().find(|one| one.severity == Severity::Error);
        Unreadable::Damaged(first.map_or_else(String::new, |one| match one.span {
            Some(span) => format!("line {}: {}", span.line, one.message),
            None => one.message.clone(),
        }))
    };
    let read = || {
        let Some(bytes) = stored::content(state, &name)? else {
            return Ok(());
        };
        let file = File::from_bytes(&name, &bytes).map_err(damaged)?;
        stored::check_version(file.value(), arcus_cluster::FORMAT)?;
        file.cluster().map(drop).map_err(damaged)
    };
    let loss = "the next apply does not remove nodes whose lines you have deleted";
    read().map_err(|why| why.fault(&name, loss))
}

impl Engine {
    /// Stores the copy, unless only a part of the file is applied. Without it, apply only warns of deleted nodes, so an
    /// error is a note.
    pub fn keep_file(&self) {
        if !self.limit.is_empty() || !self.only.is_empty() {
            return;
        }
        let text = self.file.source().text();
        let written = state_folder(&self.folder)
            .and_then(|state| replace_file(&state, name(&self.cluster), 0o600, text.as_bytes()));
        if let Err(error) = written {
            let note = format!("cannot store a copy of the cluster file in .arcus: {error}");
            self.emit(Event::Note(note));
        }
    }

    /// Nodes within `--limit` that Arcus has not changed yet for this cluster. Those in the last applied file are not
    /// asked. The others know the fencing token of an apply that did not finish, or of another operator.
    pub(crate) async fn new_nodes(&self) -> Vec<&Node> {
        let last = last_applied(&self.folder, &self.cluster);
        let is_applied = |name: &str| matches!(&last, Some((_, last)) if last.node(name).is_some());
        let nodes = self.cluster.nodes.iter().map(|member| &member.node);
        let nodes: Vec<&Node> = nodes
            .filter(|node| !is_applied(&node.name) && self.node_within_limit(&node.name))
            .collect();
        let asks = nodes.iter().map(|node| (node.name.clone(), Look::Lock));
        let answers = self.fleet.look(asks.collect()).await;
        let is_new = |answer: &Answer| matches!(answer, Ok(Seen::Lock(lock)) if lock.epoch == 0);
        let answers = nodes.into_iter().zip(answers);
        answers
            .filter(|(_, answer)| is_new(answer))
            .map(|(node, _)| node)
            .collect()
    }

    /// Nodes that only the last applied file has, and that are still in the cluster: a plugin warns of them, or their
    /// removal was interrupted.
    pub(crate) fn leaving(&self, mode: &PlanMode, warnings: &[(String, Problem)]) -> Vec<String> {
        if *mode != PlanMode::Plan || !self.limit.is_empty() || !self.only.is_empty() {
            return Vec::new();
        }
        let Some((_, last)) = last_applied(&self.folder, &self.cluster) else {
            return Vec::new();
        };
        let is_listed = |name: &String| {
            let mut warned = warnings.iter().map(|(_, warning)| &warning.node);
            warned.any(|node| node.as_ref() == Some(name))
        };
        let names = last.nodes.into_iter().map(|member| member.node.name);
        names
            .filter(|name| self.cluster.node(name).is_none())
            .filter(|name| is_listed(name) || self.is_half_removed(name))
            .collect()
    }

    /// Whether the last removal of this node was interrupted.
    fn is_half_removed(&self, node: &str) -> bool {
        let Some(state) = existing_state_folder(&self.folder) else {
            return false;
        };
        let removal = PlanMode::Leave(node.to_owned()).verb();
        let runs = Journal::runs(&state).unwrap_or_default();
        let mut runs = runs
            .iter()
            .rev()
            .filter_map(|run| Journal::read(&state, run).ok());
        let last = runs.find(
            |entries| matches!(entries.first(), Some(Entry::Run { verb, .. }) if *verb == removal),
        );
        last.is_some_and(
            |entries| !matches!(entries.last(), Some(Entry::End { end, .. }) if end == "done"),
        )
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use arcus_node::{LockFact, Report, Simulated};

    use super::*;
    use crate::simulated::{TestEngine, answering, not_simulated, refuse};
    use crate::state::journal::FORMAT;

    /// The journal of a removal of `c2`.
    fn removal(engine: &Engine, run: &str) -> Journal {
        let begun = Entry::Run {
            format: FORMAT,
            run: run.into(),
            verb: "node remove c2".into(),
            operator: "eva@desk".into(),
            at: String::new(),
            plugins: BTreeMap::new(),
            accepted: vec![],
        };
        Journal::begin(&engine.state().unwrap(), run, &begun).unwrap()
    }

    fn leaving(engine: &Engine, warnings: &[(String, Problem)]) -> Vec<String> {
        engine.leaving(&PlanMode::Plan, warnings)
    }

    #[tokio::test]
    async fn deleted_nodes_leave_if_they_are_still_in_the_cluster() {
        let transport = Simulated::new(|_, _| Ok(Report::default()));
        let engine = TestEngine::new(transport).await;
        let warnings = ["c1", "c2", "stranger"].map(|node| {
            let warning = Problem::new("kubernetes.still-there", "it is still there").on(node);
            ("kubernetes".to_owned(), warning)
        });
        engine.keep_file();
        assert!(leaving(&engine, &warnings).is_empty());

        let engine = engine.without("c2");
        assert_eq!(leaving(&engine, &warnings), ["c2"]);
        assert!(leaving(&engine, &[]).is_empty());
        assert!(engine.leaving(&PlanMode::Repair, &warnings).is_empty());

        // The API may already have forgotten the node when its removal is interrupted.
        let journal = removal(&engine, "r1");
        assert_eq!(leaving(&engine, &[]), ["c2"]);
        journal.end("done");
        assert!(leaving(&engine, &[]).is_empty());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn nodes_are_new_until_an_apply_has_changed_them() {
        let asked = Arc::new(AtomicUsize::new(0));
        let count = asked.clone();
        // An apply that did not finish has changed c2.
        let transport = answering(move |node, look| match look {
            Look::Lock => {
                count.fetch_add(1, Ordering::SeqCst);
                Ok(Seen::Lock(LockFact {
                    epoch: u64::from(node == "c2"),
                    owner: None,
                    idle_s: 0,
                }))
            }
            _ => Err(not_simulated()),
        });
        let engine = TestEngine::new(transport.with_door(refuse(&["m3"]))).await;
        let new = engine.new_nodes().await;
        let names: Vec<&str> = new.iter().map(|node| node.name.as_str()).collect();
        assert_eq!(names, ["m1", "m2", "c1"]);

        // The next apply asks no node.
        engine.keep_file();
        asked.store(0, Ordering::SeqCst);
        assert!(engine.new_nodes().await.is_empty());
        assert_eq!(asked.load(Ordering::SeqCst), 0);
    }
}
