//! What `--limit` and `--only` allow a run to change. They do not limit what is read.

use arcus_cluster::{Cluster, Concern};
use arcus_plan::sequence::Item;

use crate::model::error::{Error, Kind};

/// The nodes and plugins that may change something.
#[cfg_attr(test, derive(Default))]
pub struct Scope {
    /// Empty: all nodes.
    nodes: Vec<String>,
    /// Empty: all plugins.
    plugins: Vec<String>,
    /// `--only addons`: Helm needs only the API.
    pub needs_only_quorum: bool,
}

impl Scope {
    /// # Errors
    /// If the cluster has no such node or section.
    pub fn new(cluster: &Cluster, limit: &[String], only: &[Concern]) -> Result<Self, Error> {
        if let Some(name) = limit.iter().find(|name| cluster.node(name).is_none()) {
            let message =
                format!("--limit names `{name}`, which is not a node in the cluster file");
            return Err(Error::new(Kind::Input, "limit.unknown-node", message)
                .help("use node names from the cluster file, separated by commas"));
        }
        let is_missing = |concern: &&Concern| cluster.uses().all(|used| used.concern != **concern);
        if let Some(concern) = only.iter().find(is_missing) {
            let message =
                format!("--only names `{concern}`, but the cluster file has no such section");
            let help =
                format!("add the section `{concern}`, or remove the comment signs before it");
            return Err(Error::new(Kind::Input, "only.unknown-section", message).help(help));
        }
        let selected = cluster.uses().filter(|used| only.contains(&used.concern));
        Ok(Self {
            needs_only_quorum: only == [Concern::Addons],
            nodes: limit.to_vec(),
            plugins: selected.map(|used| used.plugin.clone()).collect(),
        })
    }

    /// Whether the run has neither option.
    pub fn is_whole(&self) -> bool {
        self.nodes.is_empty() && self.has_all_plugins()
    }

    /// Whether the run has no `--only`.
    pub fn has_all_plugins(&self) -> bool {
        self.plugins.is_empty()
    }

    /// Whether both options allow this step to change something.
    pub fn within_limit(&self, item: &Item) -> bool {
        let about = item.step.about.as_ref();
        self.is_selected(&item.plugin)
            && (self.node_within_limit(&item.step.node)
                || about.is_some_and(|node| self.node_within_limit(node)))
    }

    /// Whether `--only` allows this plugin to change something.
    pub fn is_selected(&self, plugin: &str) -> bool {
        self.has_all_plugins() || self.plugins.iter().any(|allowed| allowed == plugin)
    }

    /// Whether `--limit` allows changes on this node.
    pub fn node_within_limit(&self, node: &str) -> bool {
        self.nodes.is_empty() || self.nodes.iter().any(|allowed| allowed == node)
    }
}
