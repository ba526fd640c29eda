//! The cluster as a plugin sees it: its settings, the nodes, what other plugins require and offer, and probes.

use crate::ask::answers::{Ask, Observed, PerNode, Probes};
use crate::host;
use crate::problem;
use arcus_contract::facts::{Answer, Request};
use arcus_contract::inputs::{Input, Offers, Preparation, RequirementSet};
use arcus_contract::types::{Node, Problem};
use serde::de::DeserializeOwned;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// The input of a call, with the plugin's settings parsed.
pub struct Cluster<C> {
    /// The plugin's section of the cluster file.
    pub config: C,
    /// UUID, created once by `arcus init`; it never changes.
    pub cluster_id: String,
    /// The cluster's name in the file.
    pub name: String,
    /// All nodes, in the order of the file. The plan must not depend on this order.
    pub nodes: Vec<Node>,
    /// Names of the nodes that store Arcus's lock.
    pub lock_nodes: Vec<String>,
    /// Artifacts of the manifest for which the operator gave a file, or that are part of Arcus.
    pub artifacts: Vec<String>,
    /// What all plugins need, merged.
    pub requirements: RequirementSet,
    /// What the other plugins offer.
    pub offers: Offers,
    /// The cluster file has `failover: fast`.
    pub fast_failover: bool,
    /// What Arcus prepares on every machine: the section `machines`.
    pub preparation: Preparation,
    /// Nodes that have not answered, with the host's error. Their steps become deferred.
    silent: RefCell<BTreeMap<String, Problem>>,
}

impl<C: DeserializeOwned> Cluster<C> {
    /// Parses the settings. `Err`: `plugin.config`, with a pointer to the mistake.
    pub fn new(input: Input) -> Result<Self, Problem> {
        Ok(Cluster {
            config: read_config(&input.config)?,
            cluster_id: input.cluster_id,
            name: input.cluster,
            nodes: input.nodes,
            lock_nodes: input.lock_nodes,
            artifacts: input.artifacts,
            requirements: input.requirements,
            offers: input.offers,
            fast_failover: input.fast_failover,
            preparation: input.preparation,
            silent: RefCell::default(),
        })
    }
}

impl<C> Cluster<C> {
    /// Nodes with this role, in the order of the file.
    pub fn role(&self, role: &str) -> Vec<&Node> {
        self.any_role(&[role])
    }

    /// Nodes with any of these roles, each once, in the order of the file.
    pub fn any_role(&self, roles: &[&str]) -> Vec<&Node> {
        self.nodes
            .iter()
            .filter(|node| roles.iter().any(|role| node.has_role(role)))
            .collect()
    }

    /// Nodes that store Arcus's lock, in the order of the file.
    pub fn lock_nodes(&self) -> Vec<&Node> {
        self.named(&self.lock_nodes)
    }

    /// Nodes whose pods must reach each other, in the order of the file.
    pub fn pod_nodes(&self) -> Vec<&Node> {
        let pods = self.requirements.pods.as_ref();
        pods.map_or_else(Vec::new, |pods| self.named(&pods.nodes))
    }

    /// The node with this name.
    pub fn node(&self, name: &str) -> Option<&Node> {
        self.nodes.iter().find(|node| node.name == name)
    }

    /// The nodes with these names. Unknown names are ignored.
    pub fn named<'a>(&'a self, names: &[String]) -> Vec<&'a Node> {
        self.nodes
            .iter()
            .filter(|node| names.contains(&node.name))
            .collect()
    }

    /// A UUID (version 5) that depends only on the cluster and `key`, such as `node/compute01`.
    pub fn stable_uuid(&self, key: &str) -> String {
        let parsed = uuid::Uuid::parse_str(&self.cluster_id);
        let space = parsed.unwrap_or_else(|_| {
            uuid::Uuid::new_v5(&uuid::Uuid::NAMESPACE_OID, self.cluster_id.as_bytes())
        });
        uuid::Uuid::new_v5(&space, key.as_bytes())
            .hyphenated()
            .to_string()
    }

    /// Sends untyped probes; the answers have the order of the requests. Each call takes at most one round trip per
    /// node, so send all probes together. [`Cluster::survey`] does the same with types.
    pub fn ask(&self, requests: Vec<Request>) -> Vec<Answer> {
        if requests.is_empty() {
            return Vec::new();
        }
        let answers = host::ask(&requests);
        let mut silent = self.silent.borrow_mut();
        for (request, answer) in requests.iter().zip(&answers) {
            if let Err(problem) = answer
                && matches!(problem.code.as_str(), "node.unreachable" | "node.conflict")
            {
                silent
                    .entry(request.node.clone())
                    .or_insert_with(|| problem.clone());
            }
        }
        answers
    }

    /// Sends one probe to one node.
    pub fn ask_one<T: crate::ask::fact::FactType>(&self, node: &Node, ask: Ask<T>) -> Observed<T> {
        ask.seen(&mut self.ask(vec![ask.on(node)]).into_iter())
    }

    /// Sends one or several probes to one node; see [`crate::probes!`].
    pub fn ask_node<P: Probes + 'static>(&self, node: &Node, probes: P) -> P::Answers {
        self.survey(crate::ask::survey::one(node, probes))
    }

    /// Sends one or several probes to many nodes, in one call; see [`crate::probes!`].
    pub fn ask_each<'a, P: Probes + 'static>(
        &self,
        nodes: impl IntoIterator<Item = &'a Node>,
        probes: P,
    ) -> PerNode<P::Answers> {
        self.survey(crate::ask::survey::each(nodes, probes))
    }

    /// Sends different probes to different nodes, in one call; see [`crate::survey!`].
    pub fn survey<S>(&self, survey: crate::ask::survey::Survey<S>) -> S {
        let mut requests = Vec::new();
        let read = survey.add_to(&mut requests);
        read(&mut self.ask(requests).into_iter())
    }

    /// Nodes that have not answered a probe so far.
    pub fn silent(&self) -> Vec<&Node> {
        let silent = self.silent.borrow();
        self.nodes
            .iter()
            .filter(|node| silent.contains_key(&node.name))
            .collect()
    }

    pub(crate) fn silence(&self) -> BTreeMap<String, Problem> {
        self.silent.borrow().clone()
    }
}

/// Parses the settings. A missing section counts as an empty one.
fn read_config<C: DeserializeOwned>(json: &str) -> Result<C, Problem> {
    let json = match json.trim() {
        "" | "null" => "{}",
        json => json,
    };
    let mut reader = serde_json::Deserializer::from_str(json);
    serde_path_to_error::deserialize(&mut reader).map_err(|error| {
        let mut pointer = String::new();
        for segment in error.path() {
            use serde_path_to_error::Segment;
            match segment {
                Segment::Seq { index } => pointer += &format!("/{index}"),
                Segment::Map { key } => {
                    pointer += &format!("/{}", key.replace('~', "~0").replace('/', "~1"))
                }
                Segment::Enum { .. } | Segment::Unknown => {}
            }
        }
        // serde_json adds the line and column of its own one-line JSON, which do not exist in the cluster file.
        let message = error.inner().to_string();
        let message = message
            .rsplit_once(" at line ")
            .map_or(message.as_str(), |(text, _)| text);
        let problem = problem("plugin.config", message);
        if pointer.is_empty() {
            problem
        } else {
            problem.at(pointer)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(serde::Deserialize, Debug)]
    #[serde(deny_unknown_fields)]
    struct Config {
        #[serde(default)]
        bricks: Vec<Brick>,
    }
    #[derive(serde::Deserialize, Debug)]
    struct Brick {
        #[allow(dead_code, reason = "only its type matters")]
        size: u32,
    }

    #[test]
    fn a_config_mistake_points_to_its_place() {
        let problem =
            read_config::<Config>(r#"{"bricks": [{"size": 1}, {"size": "big"}]}"#).unwrap_err();
        assert_eq!(problem.pointer.as_deref(), Some("/bricks/1/size"));
        assert!(
            problem.message.contains("big") && !problem.message.contains("line"),
            "{}",
            problem.message
        );
        assert!(read_config::<Config>("null").unwrap().bricks.is_empty());
    }

    #[test]
    fn ids_are_stable_and_differ_between_clusters() {
        let of = |id: &str| Cluster {
            config: (),
            cluster_id: id.into(),
            name: "demo".into(),
            nodes: vec![],
            lock_nodes: vec![],
            artifacts: vec![],
            requirements: RequirementSet::default(),
            offers: Offers::default(),
            fast_failover: false,
            preparation: Preparation::default(),
            silent: RefCell::default(),
        };
        let one = of("4f1c2f0e-0000-4000-8000-000000000001");
        assert_eq!(one.stable_uuid("node/a"), one.stable_uuid("node/a"));
        assert_ne!(one.stable_uuid("node/a"), one.stable_uuid("node/b"));
        assert_ne!(
            one.stable_uuid("node/a"),
            of("4f1c2f0e-0000-4000-8000-000000000002").stable_uuid("node/a")
        );
    }
}
