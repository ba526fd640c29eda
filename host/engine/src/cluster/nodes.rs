//! Probes many nodes at once, with one connection and one round trip per node.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use arcus_contract::facts::{Fact, NetworkInterface, Probe};
use arcus_contract::types::Problem;
use arcus_node::{
    Answer, Batch, Change, Endpoint, Fence, Link, Lost, NodeRequest, NodeResponse, Quiet, Report,
    Sink, Task, Transport,
};
use futures::future::join_all;
use tokio::sync::Mutex as AsyncMutex;

use crate::cluster::absences::Absences;
use crate::cluster::deadline::Deadline;
use crate::model::event::{Event, Events};

/// All nodes of the cluster and their connections.
pub struct Fleet {
    transport: Arc<dyn Transport>,
    connections: BTreeMap<String, NodeConnection>,
    events: Events,
    /// See [`Fleet::hurry`].
    is_hurried: AtomicBool,
    /// See [`Fleet::end_within`].
    deadline: OnceLock<Deadline>,
    pub absences: Absences,
}

/// The longest time for the second attempt of a query.
pub(crate) const PATIENCE_S: u32 = 120;

struct NodeConnection {
    endpoint: Endpoint,
    link: AsyncMutex<Option<Result<Arc<dyn Link>, Problem>>>,
    /// See [`Fleet::mark_replaced`].
    gone: OnceLock<Problem>,
}

impl Fleet {
    /// Does not connect yet.
    pub fn new(
        transport: Arc<dyn Transport>,
        endpoints: impl IntoIterator<Item = Endpoint>,
        events: Events,
    ) -> Self {
        let connection = |endpoint: Endpoint| {
            (
                endpoint.name.clone(),
                NodeConnection {
                    endpoint,
                    link: AsyncMutex::new(None),
                    gone: OnceLock::new(),
                },
            )
        };
        Self {
            transport,
            connections: endpoints.into_iter().map(connection).collect(),
            events,
            is_hurried: AtomicBool::new(false),
            deadline: OnceLock::new(),
            absences: Absences::default(),
        }
    }

    /// From now on, a query that passes its time limit gets no second attempt.
    pub fn hurry(&self) {
        self.is_hurried.store(true, Ordering::Relaxed);
    }

    /// After this time, all probes fail at once.
    pub fn end_within(&self, limit: Duration) {
        self.deadline.get_or_init(|| Deadline::after(limit));
    }

    /// Names of all nodes, sorted.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.connections.keys().map(String::as_str)
    }

    /// The connection to a node, opened on first use and again after it was lost. A node that could not be reached is
    /// not tried again until [`Fleet::retry`].
    pub async fn link(&self, node: &str) -> Result<Arc<dyn Link>, Problem> {
        let Some(connection) = self.connections.get(node) else {
            let message = format!("the cluster has no node `{node}`");
            return Err(Problem::new("node.unknown", message).on(node).retryable());
        };
        let mut slot = connection.link.lock().await;
        if let Some(why) = (connection.gone.get().cloned()).or(self.absences.keeps_out(node)) {
            *slot = Some(Err(why));
        }
        match slot.as_ref() {
            Some(Ok(link)) if !link.is_lost() => return Ok(link.clone()),
            Some(Err(problem)) => return Err(problem.clone()),
            _ => {}
        }
        let begun = Instant::now();
        let login = async {
            tokio::select! {
                biased;
                result = self.transport.connect(&connection.endpoint) => result.map_err(|it| it.to_problem()),
                why = self.absences.gives_up(node) => Err(why),
            }
        };
        let result = match self.deadline.get() {
            Some(deadline) => deadline.connect(node, login).await,
            None => login.await,
        };
        match &result {
            Ok(_) => (self.events)(Event::Reached {
                node: node.into(),
                took_ms: begun.elapsed().as_millis() as u64,
            }),
            Err(problem) => (self.events)(Event::NotReached {
                node: node.into(),
                problem: problem.clone(),
            }),
        }
        *slot = Some(result.clone());
        result
    }

    /// How to connect to a node.
    pub fn endpoint(&self, node: &str) -> Option<&Endpoint> {
        self.connections
            .get(node)
            .map(|connection| &connection.endpoint)
    }

    /// Allows new attempts to connect to nodes that could not be reached.
    pub async fn retry(&self) {
        self.transport.retry().await;
        for connection in self.connections.values() {
            let mut slot = connection.link.lock().await;
            if matches!(slot.as_ref(), Some(Err(_))) {
                *slot = None;
            }
        }
    }

    /// Drops the connection to a node that a drill made unreachable.
    /// Otherwise a caller would wait for its keepalives to expire.
    pub async fn forget(&self, node: &str) {
        if let Some(connection) = self.connections.get(node) {
            *connection.link.lock().await = None;
        }
    }

    /// Treats a node as off from now on, because another machine answers at its address.
    pub fn mark_replaced(&self, node: &str, why: Problem) {
        if let Some(connection) = self.connections.get(node) {
            connection.gone.get_or_init(|| why);
        }
    }

    /// Nodes that could not be reached, with the reason.
    pub async fn missing(&self) -> BTreeMap<String, Problem> {
        let mut missing = BTreeMap::new();
        for (name, connection) in &self.connections {
            if let Some(Err(problem)) = connection.link.lock().await.as_ref() {
                missing.insert(name.clone(), problem.clone());
            }
        }
        missing
    }

    /// Sends all probes at once: one round trip per node, nodes in parallel. Answers have the order of the probes.
    pub async fn look(&self, asks: Vec<(String, NodeRequest)>) -> Vec<Answer> {
        let mut by_node: BTreeMap<String, Vec<(usize, NodeRequest)>> = BTreeMap::new();
        let total = asks.len();
        for (index, (node, look)) in asks.into_iter().enumerate() {
            by_node.entry(node).or_default().push((index, look));
        }
        let batches = by_node.into_iter().map(|(node, asks)| async move {
            let (indices, looks): (Vec<usize>, Vec<NodeRequest>) = asks.into_iter().unzip();
            let answers = self.look_patiently(&node, looks).await;
            (indices, answers)
        });
        let mut answers = HashMap::with_capacity(total);
        for (indices, batch_answers) in join_all(batches).await {
            answers.extend(indices.into_iter().zip(batch_answers));
        }
        (0..total)
            .map(|index| {
                answers.remove(&index).unwrap_or_else(|| {
                    Err(Problem::new("node.timeout", "the node did not answer").retryable())
                })
            })
            .collect()
    }

    /// Sends one probe to one node.
    pub async fn look_one(&self, node: &str, look: NodeRequest) -> Answer {
        self.look(vec![(node.to_owned(), look)]).await.remove(0)
    }

    /// An id that changes with every boot.
    pub async fn boot_id(&self, node: &str) -> Option<String> {
        match self.look_one(node, NodeRequest::Probe(Probe::Os)).await {
            Ok(NodeResponse::Fact(Fact::Os(os))) => Some(os.boot_id),
            _ => None,
        }
    }

    /// Sends the same probe to several nodes. Answers have the order of the nodes.
    pub async fn look_on_each(&self, nodes: &[String], look: &NodeRequest) -> Vec<Answer> {
        let asks = nodes.iter().map(|node| (node.clone(), look.clone()));
        self.look(asks.collect()).await
    }

    /// On a slow or busy machine, a query can pass its time limit without a fault. So it runs again, with more time.
    async fn look_patiently(&self, node: &str, looks: Vec<NodeRequest>) -> Vec<Answer> {
        let mut answers = self.look_at(node, looks.clone()).await;
        let with_more_time = |(place, (mut look, answer)): (usize, (NodeRequest, &Answer))| {
            let NodeRequest::Command { timeout_s, .. } = &mut look else {
                return None;
            };
            let is_late = answer.as_ref().is_err_and(arcus_node::is_late_query);
            let before = std::mem::replace(timeout_s, timeout_s.saturating_mul(4).min(PATIENCE_S));
            (is_late && before < PATIENCE_S).then_some((place, look))
        };
        let all = looks.into_iter().zip(&answers).enumerate();
        let (places, late): (Vec<usize>, Vec<NodeRequest>) = all.filter_map(with_more_time).unzip();
        if !late.is_empty() && !self.is_hurried.load(Ordering::Relaxed) {
            for (place, answer) in places.into_iter().zip(self.look_at(node, late).await) {
                answers[place] = answer;
            }
        }
        answers
    }

    async fn look_at(&self, node: &str, mut looks: Vec<NodeRequest>) -> Vec<Answer> {
        let count = looks.len();
        looks.extend(self.absences.request(node));
        let mut answers = self.send(node, looks).await;
        if answers.len() > count {
            self.absences.note(node, answers.remove(count));
            if let Some(why) = self.absences.keeps_out(node) {
                self.give_up(node, why.clone()).await;
                answers.fill(Err(why));
            }
        }
        answers
    }

    async fn send(&self, node: &str, looks: Vec<NodeRequest>) -> Vec<Answer> {
        let count = looks.len();
        let failed = |problem: Problem| vec![Err(problem); count];
        // Probes are safe to repeat, so a lost connection is opened again once.
        for attempt in 0..2 {
            let link = match self.link(node).await {
                Ok(link) => link,
                Err(problem) => return failed(problem),
            };
            let answers = match self.deadline.get() {
                Some(deadline) => deadline.look(node, &*link, looks.clone()).await,
                None => link.look(looks.clone()).await,
            };
            match answers {
                Ok(answers) => return answers,
                Err(lost) if attempt == 0 && link.is_lost() => {
                    tracing::debug!(node, %lost, "connection lost, probing again")
                }
                Err(lost) => {
                    // A node that answers nonsense or did not start the batch would only time out again.
                    if lost.code == "node.nonsense" || (lost.untouched && lost.code != "node.lost")
                    {
                        self.give_up(node, lost.to_problem()).await;
                    }
                    return failed(lost.to_problem());
                }
            }
        }
        let problem = Problem::new("node.lost", "the connection broke twice");
        failed(problem.on(node).retryable())
    }

    async fn give_up(&self, node: &str, problem: Problem) {
        let Some(connection) = self.connections.get(node) else {
            return;
        };
        (self.events)(Event::NotReached {
            node: node.into(),
            problem: problem.clone(),
        });
        *connection.link.lock().await = Some(Err(problem));
    }

    /// Runs a batch on one node. Does not retry.
    pub async fn run(
        &self,
        node: &str,
        batch: &Batch,
        sink: &mut dyn Sink,
    ) -> Result<Report, Lost> {
        let link = self.link(node).await.map_err(|problem| Lost {
            node: node.into(),
            code: "node.unreachable",
            reason: problem.message,
            outcomes: vec![],
            open: None,
            untouched: true,
        })?;
        link.run(batch, sink).await
    }

    /// Makes one change under the lock. Refused if another run has taken over.
    pub async fn fenced(
        &self,
        node: &str,
        id: &str,
        change: Change,
        fence: &Fence,
    ) -> Result<(), String> {
        self.change(node, id, change, Some(fence.clone())).await
    }

    /// Makes one change on one node, outside of a plan. Without a fence, no lock is needed.
    pub async fn change(
        &self,
        node: &str,
        id: &str,
        change: Change,
        fence: Option<Fence>,
    ) -> Result<(), String> {
        let batch = Batch {
            fence,
            tasks: vec![Task {
                id: id.into(),
                change,
                timeout: Duration::from_secs(30),
            }],
            ..Batch::default()
        };
        match self.run(node, &batch, &mut Quiet).await {
            Ok(report) => match report.outcomes.into_iter().next() {
                Some(arcus_node::Outcome::Done(_)) => Ok(()),
                Some(
                    arcus_node::Outcome::Failed(failure) | arcus_node::Outcome::Refused(failure),
                ) => Err(failure.message),
                Some(arcus_node::Outcome::Fenced { .. }) => {
                    Err("another run has taken over".into())
                }
                other => Err(format!("{other:?}")),
            },
            Err(lost) => Err(lost.to_string()),
        }
    }

    /// Closes all connections.
    pub async fn close(&self) {
        join_all(self.connections.values().map(|connection| async {
            if let Some(Ok(link)) = connection.link.lock().await.take() {
                link.close().await;
            }
        }))
        .await;
    }
}

/// The interface that has this address.
pub fn interface_with<'a>(
    interfaces: &'a [NetworkInterface],
    address: &str,
) -> Option<&'a NetworkInterface> {
    let has = |cidr: &String| cidr.split('/').next() == Some(address);
    interfaces
        .iter()
        .find(|interface| interface.addresses.iter().any(has))
}
