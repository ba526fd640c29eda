//! For tests: an engine with a cluster of simulated nodes, in a temporary folder.

use std::ops::Deref;
use std::path::PathBuf;
use std::sync::Arc;

use arcus_cluster::{Concern, File, Use};
use arcus_contract::types::Problem;
use arcus_node::{Answer, ConnectError, Content, Endpoint, Hidden, NodeRequest, Report, Simulated};
use cap_std::fs::Dir;
use tokio_util::sync::CancellationToken;

use crate::cluster::plugins::PluginSet;
use crate::cluster::scope::Scope;
use crate::cluster::site::Site;
use crate::{Bindings, Engine, Operator, Setup};

#[path = "../../../sdk/plan/src/samples.rs"]
mod samples;
pub use samples::step;

const FILE: &str = "cluster:\n  name: demo\n  id: 4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01\nnodes:\n  \
    - { name: m1, address: 10.0.0.1, roles: [manage, gateway] }\n  - { name: m2, address: 10.0.0.2, roles: [manage, gateway] }\n  \
    - { name: m3, address: 10.0.0.3, roles: [manage, gateway] }\n  - { name: c1, address: 10.0.0.11, roles: [compute] }\n  - { name: c2, address: 10.0.0.12, roles: [compute] }\n";

/// An engine with three managers, `m1` to `m3`, and two compute nodes, `c1` and `c2`. Deletes its folder when dropped.
pub struct TestEngine {
    folder: PathBuf,
    engine: Engine,
}

impl TestEngine {
    pub async fn new(transport: Simulated) -> Self {
        Self::with(transport, &[], &[]).await
    }

    /// With these artifacts (name and content), and with the option `--limit`.
    pub async fn with(transport: Simulated, artifacts: &[(&str, &str)], limit: &[&str]) -> Self {
        let folder =
            std::env::temp_dir().join(format!("arcus-engine-{}", uuid::Uuid::new_v4().simple()));
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(folder.join("cluster.yaml"), FILE).unwrap();
        let mut bindings = Bindings::default();
        for (name, content) in artifacts {
            let path = folder.join(name);
            std::fs::write(&path, content).unwrap();
            bindings.artifacts.insert((*name).to_owned(), path);
        }
        let setup = Setup {
            folder: Dir::open_ambient_dir(&folder, cap_std::ambient_authority()).unwrap(),
            file: "cluster.yaml".into(),
            transport: Arc::new(transport),
            ssh: arcus_node::SshSettings::default(),
            embedded: &[],
            cache: None,
            approvals: None,
            bindings,
            jobs: 4,
            limit: limit.iter().map(|node| (*node).to_owned()).collect(),
            only: vec![],
            operator: Operator {
                user: "eva".into(),
                host: "desk".into(),
                pid: std::process::id(),
            },
            events: Arc::new(|_| {}),
            stop: CancellationToken::new(),
        };
        let file = File::read(&setup.folder, &setup.file).unwrap();
        let mut cluster = file.cluster().unwrap();
        // The roles of a plugin would say this.
        cluster.lock_nodes = ["m1", "m2", "m3"].map(str::to_owned).to_vec();
        let plugins = PluginSet {
            instances: vec![],
            preflight: None,
            defaults: vec![],
        };
        let engine = Engine::of(Site::with_plugins(setup, file, cluster, plugins).unwrap());
        Self { folder, engine }
    }

    pub fn site(&self) -> &Site {
        self.engine.planner().site
    }

    /// Without this node in the cluster file.
    pub fn without(mut self, node: &str) -> Self {
        let nodes = &mut self.engine.site_mut().cluster.nodes;
        nodes.retain(|member| member.node.name != node);
        self
    }

    /// With these lines at the end of the cluster file. They load no plugin.
    pub fn with_lines(mut self, lines: &str) -> Self {
        let file = File::parse("cluster.yaml", &format!("{FILE}{lines}\n"));
        self.engine.site_mut().file = file.unwrap();
        self
    }

    pub fn add_default(&mut self, setting: arcus_cluster::DefaultSetting) {
        self.engine.site_mut().plugins.defaults.push(setting);
    }

    /// With the option `--only gateway`, where `plugin` is the one of this section.
    pub fn only_gateway(mut self, plugin: &str) -> Self {
        let site = self.engine.site_mut();
        site.cluster.gateway = Some(Use {
            concern: Concern::Gateway,
            name: plugin.into(),
            plugin: plugin.into(),
            config: serde_json::Value::Null,
            pointer: "/gateway".into(),
        });
        site.scope = Scope::new(&site.cluster, &[], &[Concern::Gateway]).unwrap();
        self
    }
}

impl Deref for TestEngine {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        &self.engine
    }
}

impl Drop for TestEngine {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

/// Nodes that only answer probes. The closure gets the node's name and a probe.
pub fn answering(
    answer: impl Fn(&str, &NodeRequest) -> Answer + Send + Sync + 'static,
) -> Simulated {
    Simulated::new(move |node, batch| {
        let answers = batch.looks.iter().map(|look| answer(node, look));
        Ok(Report {
            answers: answers.collect(),
            ..Report::default()
        })
    })
}

/// For [`Simulated::with_door`]: these nodes refuse connections.
pub fn refuse(
    nodes: &'static [&'static str],
) -> impl Fn(&Endpoint) -> Result<(), ConnectError> + Send + Sync + 'static {
    move |endpoint: &Endpoint| {
        if nodes.contains(&endpoint.name.as_str()) {
            return Err(ConnectError::Refused {
                node: endpoint.name.clone(),
                target: "port 22".into(),
                limited: false,
            });
        }
        Ok(())
    }
}

/// A file on a simulated node.
pub fn content(text: &str) -> Content {
    Content {
        bytes: Hidden::from(text),
        sha256: String::new(),
        mode: 0o600,
        owner: "root".into(),
        group: "root".into(),
    }
}

/// The answer to probes that a test does not simulate.
pub fn not_simulated() -> Problem {
    Problem::new("look.bad", "not simulated")
}

/// The text of a file in `tests/fixtures/release-N`, for each release since the second.
pub fn released(name: &str) -> [String; 5] {
    let folder = env!("CARGO_MANIFEST_DIR");
    [2, 3, 4, 5, 6].map(|release| {
        let path = format!("{folder}/../../tests/fixtures/release-{release}/{name}");
        std::fs::read_to_string(&path).expect(&path)
    })
}
