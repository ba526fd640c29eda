//! An opened cluster: its file, its plugins and its nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use arcus_cluster::{Cluster, Concern, File, Use};
use arcus_contract::inputs::GatewayOffer;
use arcus_contract::types::{Node, Problem};
use arcus_node::{SshSettings, Transport};
use arcus_plan::file_match::digest;
use arcus_plan::vet;
use arcus_plugin::{Approvals, Cache, Embedded, Failure, Limits, LogLine, Options, Sandbox};
use cap_std::fs::Dir;
use tokio_util::sync::CancellationToken;

use crate::cluster::admission::Admission;
use crate::cluster::downloads::Downloads;
use crate::cluster::endpoints::endpoint;
use crate::cluster::lock::Lock;
use crate::cluster::nodes::Fleet;
use crate::cluster::plugins::{PluginInstance, PluginSet, broken, place};
use crate::cluster::prober::Prober;
use crate::cluster::scope::Scope;
use crate::cluster::secrets::store::{Bindings, SecretStore};
use crate::local::applied;
use crate::local::migrations::{accepts_any_secret, migrate};
use crate::model::error::{Error, ErrorDetail, Kind, NEEDS_NODE};
use crate::model::event::{Event, Events};
use crate::model::operator::Operator;

/// Everything an engine needs. Nothing comes from the environment.
pub struct Setup {
    /// Folder of the cluster file. Arcus keeps its local state below it.
    pub folder: Dir,
    /// Name of the cluster file in that folder.
    pub file: String,
    /// Connects to the nodes.
    pub transport: Arc<dyn Transport>,
    /// The operator's own settings for `ssh`.
    pub ssh: SshSettings,
    /// Plugins that are part of the binary.
    pub embedded: &'static [Embedded],
    /// Cache of compiled plugins.
    pub cache: Option<Arc<Cache>>,
    /// The operator's approvals of third-party plugins. Without it, no third-party plugin is approved.
    pub approvals: Option<Arc<Approvals>>,
    /// The operator's secrets and artifacts.
    pub bindings: Bindings,
    /// Maximum number of steps that run at the same time.
    pub jobs: usize,
    /// Nodes that may be changed; all if empty. Does not limit which nodes are read.
    pub limit: Vec<String>,
    /// Concerns whose plugins may change something; all if empty. The others still plan, because steps can depend on them.
    pub only: Vec<Concern>,
    pub operator: Operator,
    pub events: Events,
    /// When cancelled, the engine starts nothing new and ends cleanly.
    pub stop: CancellationToken,
}

impl Setup {
    /// Every cluster gets the plugin `machines`, which closes its internal ports, also without that section. But its steps
    /// come first, so they would hold back a run that `--only` limits to other sections. A storage would open without it.
    fn needs_machines(&self, cluster: &Cluster) -> bool {
        let name = Concern::Machines.as_str();
        let is_selected = self.only.is_empty() || self.only.contains(&Concern::Machines);
        self.bindings.bundle.is_some()
            || (is_selected || cluster.storage.is_some())
                && self.embedded.iter().any(|it| it.name == name)
    }
}

/// What plans and commands work with. Opening it connects to no node.
pub struct Site {
    /// Folder of the cluster file.
    pub folder: Dir,
    pub file: File,
    pub cluster: Cluster,
    pub plugins: PluginSet,
    pub fleet: Arc<Fleet>,
    pub store: Arc<SecretStore>,
    pub downloads: Downloads,
    pub prober: Prober,
    pub scope: Scope,
    /// Maximum number of steps that run at the same time.
    pub jobs: usize,
    pub operator: Operator,
    pub events: Events,
    pub stop: CancellationToken,
    /// The improvements that have failed in this command.
    pub given_up: std::sync::Mutex<arcus_plan::rounds::GivenUp>,
}

impl Site {
    /// Reads and checks the cluster file, loads the plugins and collects their offers.
    pub async fn open(mut setup: Setup) -> Result<Self, Error> {
        migrate(&setup.folder)?;
        let mut file = File::read(&setup.folder, &setup.file).map_err(Error::file)?;
        if applied::is_copy(&setup.file) {
            file = file.into_record();
        }
        let mut cluster = file.cluster().map_err(Error::file)?;
        if cluster.machines.is_none() && setup.needs_machines(&cluster) {
            cluster.machines = Some(Use::built_in(Concern::Machines, BTreeMap::new()));
        }
        // Before the plugins are loaded, which can take seconds.
        Scope::new(&cluster, &setup.limit, &setup.only)?;
        let events = setup.events.clone();
        let log = {
            let events = events.clone();
            Arc::new(move |line: LogLine| {
                events(Event::Log {
                    plugin: line.plugin,
                    level: line.level,
                    message: line.message,
                })
            })
        };
        let sandbox = Sandbox::new(Options {
            permit: Arc::new(vet::permit),
            log,
            cache: setup.cache.take(),
            limits: Limits::default(),
        })?;
        let read = |path: &str| setup.folder.read(path);
        let gate = Admission::open(&setup.folder, setup.approvals.take())?;
        let mut plugins =
            PluginSet::load(&sandbox, setup.embedded, &file, &mut cluster, &gate, read).await?;
        if let Some(bundle) = &setup.bindings.bundle {
            let warnings = super::bundle::offer(bundle, &mut plugins, &file).await?;
            cluster.notes.extend(warnings);
        }
        Self::with_plugins(setup, file, cluster, plugins)
    }

    pub fn with_plugins(
        setup: Setup,
        file: File,
        cluster: Cluster,
        mut plugins: PluginSet,
    ) -> Result<Self, Error> {
        let folder = setup.folder.try_clone().map_err(|error| {
            let message = format!("cannot open the cluster file's folder: {error}");
            Error::new(Kind::Input, "state.unusable", message)
                .help("this process may have too many open files: see `ulimit -n`")
        })?;
        for instance in &mut plugins.instances {
            let known = &instance.plugin.manifest().permissions.artifacts;
            let given = known
                .iter()
                .filter(|name| setup.bindings.has_artifact(name));
            instance.input.artifacts = given.cloned().collect();
        }
        let downloads = Downloads::new(setup.bindings.internet.clone());
        let store = Arc::new(SecretStore::new(setup.bindings, folder));
        for (name, content) in super::marked_files::read_all(&plugins, &file, &setup.folder)? {
            super::marked_files::give_digest(&mut plugins, &name, &content);
            store.artifacts.add(&name, content);
        }
        for instance in &plugins.instances {
            if let Err(error) = store.check(instance.plugin.manifest())
                && !accepts_any_secret(&setup.folder, instance.plugin.name())
            {
                return Err(error);
            }
        }
        let endpoints = cluster
            .nodes
            .iter()
            .map(|member| endpoint(member, &setup.ssh));
        let fleet = Arc::new(Fleet::new(setup.transport, endpoints, setup.events.clone()));
        Ok(Self {
            prober: Prober::new(fleet.clone(), store.clone(), plugins.manifests()),
            scope: Scope::new(&cluster, &setup.limit, &setup.only)?,
            folder: setup.folder,
            file,
            cluster,
            plugins,
            fleet,
            store,
            downloads,
            jobs: setup.jobs.max(1),

            operator: setup.operator,
            events: setup.events,
            stop: setup.stop,
            given_up: Default::default(),
        })
    }

    pub fn nodes(&self) -> Vec<Node> {
        self.cluster
            .nodes
            .iter()
            .map(|member| member.node.clone())
            .collect()
    }

    pub fn emit(&self, event: Event) {
        (self.events)(event);
    }

    pub fn gateway(&self) -> Option<&GatewayOffer> {
        self.plugins
            .instances
            .first()?
            .input
            .offers
            .gateway
            .as_ref()
    }

    /// Adds the errors of a plugin that failed to `error`.
    pub fn blame(&self, instance: &PluginInstance, failure: Failure, error: &mut Error) {
        match failure {
            Failure::Problems(problems) => {
                // A plugin returns this error when Arcus denied one of its probes.
                if problems.iter().all(|problem| problem.code == "node.denied") {
                    error.kind = Kind::Denied;
                }
                for problem in problems {
                    // Outside --limit, a node's conflict is not a mistake in the file.
                    let node = problem.node.as_deref();
                    let place = if node.is_some_and(|node| !self.scope.node_within_limit(node)) {
                        None
                    } else {
                        place(&self.file, instance, &problem)
                    };
                    match place {
                        Some(diagnostic) => error.diagnostics.push(diagnostic),
                        None => error
                            .troubles
                            .push(ErrorDetail::of(Some(instance.plugin.name()), problem)),
                    }
                }
            }
            Failure::Call(call) => {
                error.kind = Kind::Step;
                error.troubles.push(broken(&call));
            }
        }
    }

    pub fn lock(&self) -> Lock<'_> {
        Lock {
            fleet: &self.fleet,
            managers: &self.cluster.lock_nodes,
            operator: &self.operator,
        }
    }

    /// SHA-256 of the cluster file.
    pub fn file_digest(&self) -> String {
        digest(self.file.source().text().as_bytes())
    }

    /// The nodes in maintenance, as far as the nodes have been probed.
    pub fn in_maintenance(&self) -> Vec<Problem> {
        let names = self.fleet.names();
        Vec::from_iter(names.filter_map(|it| self.fleet.absences.maintenance(it)))
    }

    /// Refuses `work`, such as `a reboot`, during a maintenance.
    pub fn require_all_nodes(&self, work: &str) -> Result<(), Error> {
        let refuse = |it: Problem| ErrorDetail {
            code: NEEDS_NODE.into(),
            message: format!("{work} needs all nodes, but {}", it.message),
            ..ErrorDetail::of(None, it)
        };
        let troubles = self.in_maintenance().into_iter().map(refuse);
        Error::many(Kind::Unreachable, troubles.collect()).into_result()
    }

    /// Nodes that could not be reached, with the reason. Not those whose absence is no error.
    pub async fn missing(&self) -> BTreeMap<String, ErrorDetail> {
        let mut missing = self.fleet.missing().await;
        missing.retain(|node, _| !self.fleet.absences.excuses(node));
        missing
            .into_iter()
            .map(|(node, problem)| (node, ErrorDetail::of(None, problem)))
            .collect()
    }
}
