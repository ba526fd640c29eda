//! Reads what the agent has stored in Kubernetes. `host/agent/src/state.rs` describes it.

use crate::objects;
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::api;
use arcus_sdk::prelude::*;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

pub struct State {
    /// By the name of the node.
    pub lost: BTreeMap<String, Lost>,
    /// The Leases that were renewed in the last seconds, by name: holder and report.
    current: BTreeMap<String, (String, Value)>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Lost {
    since: String,
    phase: String,
    reason: String,
    waits: String,
    pub blocks_pods: bool,
    pub addresses: Vec<String>,
    removed: bool,
    /// It runs, but does not reach the storage.
    pub without_storage: bool,
}

/// A volume that a node cannot mount.
pub struct Failure {
    pub node: String,
    pub folder: String,
    /// With the next step.
    pub cause: String,
    pub damaged: bool,
}

/// The probes for [`State::read`].
pub fn ask(addon: Addon<'_>) -> Vec<Ask<Output>> {
    vec![addon.query("state"), probe::query("recently", [])]
}

impl State {
    pub fn read(state: &Output, recently: &Output) -> Result<Self, String> {
        let list = state.json::<Value>().filter(|_| state.is_ok());
        let list = list.ok_or_else(|| api::reason(state))?;
        let recently = recently.text();
        let (mut lost, mut current) = (BTreeMap::new(), BTreeMap::new());
        for item in list["items"].as_array().into_iter().flatten() {
            let text = |pointer| item.pointer(pointer).and_then(Value::as_str);
            if let Some(text) = text("/data/lost") {
                let damaged =
                    |error| format!("the ConfigMap arcus-system/state is damaged: {error}");
                lost = serde_json::from_str(text).map_err(damaged)?;
            }
            // Both times have the same format.
            if text("/spec/renewTime").is_some_and(|time| time >= recently.trim()) {
                let [name, holder] = ["/metadata/name", "/spec/holderIdentity"]
                    .map(|pointer| text(pointer).unwrap_or_default().to_owned());
                let report = text("/metadata/annotations/arcus~1report").unwrap_or_default();
                current.insert(
                    name,
                    (holder, serde_json::from_str(report).unwrap_or_default()),
                );
            }
        }
        Ok(Self { lost, current })
    }

    /// From the answers to [`ask`].
    pub fn of(answers: &[Observed<Output>], leader: &Node) -> Observed<Self> {
        let answers = answers.iter().map(Observed::as_ref);
        match answers.collect::<Observed<Vec<&Output>>>() {
            Known(both) => Self::read(both[0], both[1]).map_or_else(
                |why| Unknown(problem("kubernetes.silent", why).on(leader).retryable()),
                Known,
            ),
            Unknown(problem) => Unknown(problem),
        }
    }

    /// From the first two requests of a goal.
    pub fn of_goal(case: &Case<'_>) -> GoalResult<Self> {
        Ok(Self::read(case.get(0)?, case.get(1)?)?)
    }

    /// The node whose controller leads.
    pub fn leader(&self) -> Option<&str> {
        Some(&self.current.get(objects::CONTROLLER)?.0)
    }

    /// Whether the node reports that its kubelet has accepted the driver for volumes.
    pub fn has_driver(&self, node: &Node) -> bool {
        let own = self.current.get(&objects::account(node));
        own.is_some_and(|(_, report)| report["registered"] == true)
    }

    /// Sorted by folder.
    pub fn failures(&self) -> Vec<Failure> {
        let mut all = Vec::new();
        for (node, report) in self.current.values() {
            for (folder, it) in report["failed"].as_object().into_iter().flatten() {
                all.push(Failure {
                    node: node.clone(),
                    folder: folder.clone(),
                    cause: it["cause"].as_str().unwrap_or_default().into(),
                    damaged: it["damaged"] == true,
                });
            }
        }
        all.sort_by(|a, b| a.folder.cmp(&b.folder));
        all
    }

    /// Whether the node reports that it cannot mount the storage, or has lost its connection.
    pub fn is_disconnected(&self, node: &Node) -> bool {
        let own = self.current.get(&objects::account(node));
        own.is_some_and(|(_, report)| report["disconnected"] == true)
    }

    pub fn reports(&self, node: &Node) -> bool {
        self.current.contains_key(&objects::account(node))
    }
}

impl Lost {
    pub fn is_fenced(&self) -> bool {
        self.phase == "fenced"
    }

    /// It has left the cluster, and stays fenced. Nothing waits for it.
    pub fn is_over(&self) -> bool {
        self.removed && self.is_fenced()
    }

    /// Its state, for people.
    pub fn describe(&self, node: &str) -> String {
        let state = match self.phase.as_str() {
            "fenced" => "is fenced",
            "rejoining" => "rejoins",
            _ => "is lost",
        };
        let Self {
            since,
            reason,
            waits,
            ..
        } = self;
        format!("{node} {state}: {waits} (since {since}: {reason})")
    }
}
