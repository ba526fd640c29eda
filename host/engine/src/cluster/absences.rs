//! Knows the nodes whose absence is no error: those in maintenance, and those that the present command does not need.
//!
//! The first probes of each node also read its record, so this costs no round trip. A node whose own record names it counts
//! as not reached. So no plugin sees or changes a machine on which somebody works.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use arcus_contract::planned::{Maintenance, PATH, Record};
use arcus_contract::types::Problem;
use arcus_node::{Answer, NodeRequest, NodeResponse};
use tokio::sync::watch;

/// The time for a login after another node has said that this one is in maintenance. It is probably off.
const PATIENCE: Duration = Duration::from_secs(2);

#[derive(Default)]
pub struct Absences(watch::Sender<Known>);

#[derive(Default)]
struct Known {
    /// By the node that stores it.
    records: BTreeMap<String, Record>,
    /// The command works on these nodes, also during their maintenance.
    admitted: BTreeSet<String>,
    not_needed: BTreeSet<String>,
}

impl Known {
    fn newest(&self) -> Option<&Record> {
        self.records.values().max_by_key(|it| it.revision)
    }

    fn listed(&self, record: Option<&Record>, node: &str) -> Option<Problem> {
        let Maintenance { since, by } = record?.nodes.get(node)?;
        let message = format!("{node} is in maintenance since {since}, by {by}");
        let help = format!("when the work is done, run `arcus node maintenance {node} --end`");
        let problem = Problem::new("node.maintenance", message).help(help);
        (!self.admitted.contains(node)).then(|| problem.on(node).retryable())
    }
}

impl Absences {
    /// The probe for the record of this node, until it has answered that.
    pub fn request(&self, node: &str) -> Option<NodeRequest> {
        (!self.0.borrow().records.contains_key(node)).then(|| NodeRequest::Content {
            path: PATH.into(),
            limit: 1 << 20,
        })
    }

    /// Takes the answer to [`Absences::request`]. A damaged record excuses nobody.
    pub fn note(&self, node: &str, answer: Answer) {
        if let Ok(NodeResponse::Content(content)) = answer {
            let record = content.and_then(|it| serde_json::from_slice(it.bytes.reveal()).ok());
            self.stores(node, record.unwrap_or_default());
        }
    }

    pub fn stores(&self, node: &str, record: Record) {
        self.0
            .send_modify(|it| drop(it.records.insert(node.into(), record)));
    }

    pub fn newest(&self) -> Record {
        self.0.borrow().newest().cloned().unwrap_or_default()
    }

    /// Why Arcus does not use this node, although it answers.
    pub fn keeps_out(&self, node: &str) -> Option<Problem> {
        let known = self.0.borrow();
        known.listed(known.records.get(node), node)
    }

    pub fn maintenance(&self, node: &str) -> Option<Problem> {
        let known = self.0.borrow();
        known.listed(known.newest(), node)
    }

    /// Ends when it is no longer worth waiting for a login.
    pub async fn gives_up(&self, node: &str) -> Problem {
        let mut changes = self.0.subscribe();
        loop {
            if self.maintenance(node).is_some() {
                tokio::time::sleep(PATIENCE).await;
                if let Some(problem) = self.maintenance(node) {
                    return problem;
                }
            }
            let _ = changes.changed().await;
        }
    }

    /// Call it before the first probe.
    pub fn admit(&self, node: &str) {
        self.0.send_modify(|it| _ = it.admitted.insert(node.into()));
    }

    pub fn do_without(&self, nodes: impl Iterator<Item = String>) {
        self.0.send_modify(|it| it.not_needed.extend(nodes));
    }

    /// Whether it is no error that this node is not reached.
    pub fn excuses(&self, node: &str) -> bool {
        self.maintenance(node).is_some() || self.0.borrow().not_needed.contains(node)
    }
}
