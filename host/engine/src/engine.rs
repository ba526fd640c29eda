//! An opened cluster: its file, its plugins and its nodes.

use std::sync::{Arc, Mutex};

use arcus_cluster::{Cluster, Concern, File, Member};
use arcus_contract::types::Node;
use arcus_node::{Endpoint, SshSettings, SshTarget, Transport};
use arcus_plan::vet;
use arcus_plugin::{Approvals, Cache, Embedded, Limits, LogLine, Options, Plugin, Sandbox};
use cap_std::fs::Dir;
use tokio_util::sync::CancellationToken;

use crate::admission::Admission;
use crate::error::{Fault, Kind};
use crate::event::{Event, Events};
use crate::nodes::Fleet;
use crate::plan::cached::CachedPlan;
use crate::plan::prefetch::PrefetchList;
use crate::plan::vrrp::VrrpCache;
use crate::plugins::PluginSet;
use crate::secrets::store::{Bindings, SecretStore};

/// The person and process that run Arcus. The lock on the nodes shows this to others.
#[derive(Debug, Clone)]
pub struct Operator {
    pub user: String,
    /// Name of the local machine.
    pub host: String,
    /// Process id on the local machine.
    pub pid: u32,
}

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

/// An opened cluster.
pub struct Engine {
    pub(crate) folder: Dir,
    pub(crate) file: File,
    pub(crate) cluster: Cluster,
    pub(crate) plugins: PluginSet,
    pub(crate) fleet: Arc<Fleet>,
    pub(crate) store: Arc<SecretStore>,
    pub(crate) jobs: usize,
    pub(crate) limit: Vec<String>,
    pub(crate) only: Vec<Concern>,
    pub(crate) operator: Operator,
    pub(crate) events: Events,
    pub(crate) stop: CancellationToken,
    pub(crate) prefetch_list: PrefetchList,
    pub(crate) cached_plan: Mutex<Option<CachedPlan>>,
    pub(crate) vrrp_cache: Arc<VrrpCache>,
}

impl Engine {
    /// Reads and checks the cluster file, loads the plugins and collects their offers. Does not connect to any node.
    ///
    /// # Errors
    /// Every error in the file, the plugins and their sections.
    pub async fn open(mut setup: Setup) -> Result<Self, Fault> {
        let file = File::read(&setup.folder, &setup.file).map_err(Fault::file)?;
        let mut cluster = file.cluster().map_err(Fault::file)?;
        for name in &setup.limit {
            if cluster.node(name).is_none() {
                return Err(Fault::new(
                    Kind::Input,
                    "limit.unknown-node",
                    format!("--limit names `{name}`, which is not a node in the cluster file"),
                )
                .help("use node names from the cluster file, separated by commas"));
            }
        }
        for concern in &setup.only {
            if cluster.uses().all(|used| used.concern != *concern) {
                let message =
                    format!("--only names `{concern}`, but the cluster file has no such section");
                return Err(
                    Fault::new(Kind::Input, "only.unknown-section", message).help(format!(
                        "add the section `{concern}`, or remove the comment signs before it"
                    )),
                );
            }
        }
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
        let plugins =
            PluginSet::load(&sandbox, setup.embedded, &file, &mut cluster, &gate, read).await?;
        Self::with_plugins(setup, file, cluster, plugins)
    }

    pub(crate) fn with_plugins(
        setup: Setup,
        file: File,
        cluster: Cluster,
        mut plugins: PluginSet,
    ) -> Result<Self, Fault> {
        let folder = setup.folder.try_clone().map_err(|error| {
            let message = format!("cannot open the cluster file's folder: {error}");
            Fault::new(Kind::Input, "state.unusable", message)
                .help("this process may have too many open files: see `ulimit -n`")
        })?;
        for instance in &mut plugins.instances {
            let known = &instance.plugin.manifest().permissions.artifacts;
            let given = known
                .iter()
                .filter(|name| setup.bindings.artifacts.contains_key(*name));
            instance.input.artifacts = given.cloned().collect();
        }
        let store = Arc::new(SecretStore::new(setup.bindings, folder));
        for instance in &plugins.instances {
            if let Err(fault) = store.check(instance.plugin.manifest())
                && !crate::compat::accepts_any_secret(&setup.folder, instance.plugin.name())
            {
                return Err(fault);
            }
        }
        let endpoints = cluster
            .nodes
            .iter()
            .map(|member| endpoint(member, &setup.ssh));
        let fleet = Arc::new(Fleet::new(setup.transport, endpoints, setup.events.clone()));
        Ok(Self {
            folder: setup.folder,
            file,
            cluster,
            plugins,
            fleet,
            store,
            jobs: setup.jobs.max(1),
            limit: setup.limit,
            only: setup.only,
            operator: setup.operator,
            events: setup.events,
            stop: setup.stop,
            prefetch_list: PrefetchList::default(),
            cached_plan: Mutex::default(),
            vrrp_cache: Arc::default(),
        })
    }

    /// The cluster as described in the cluster file.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The cluster file, to show excerpts of it.
    pub fn file(&self) -> &File {
        &self.file
    }

    /// The loaded plugins in the order of their plans; preflight is last.
    pub fn plugins(&self) -> impl Iterator<Item = &Plugin> {
        self.plugins
            .instances
            .iter()
            .chain(&self.plugins.preflight)
            .map(|instance| &instance.plugin)
    }

    /// Closes all connections.
    pub async fn close(&self) {
        self.fleet.close().await;
    }

    pub(crate) fn nodes(&self) -> Vec<Node> {
        self.cluster
            .nodes
            .iter()
            .map(|member| member.node.clone())
            .collect()
    }

    pub(crate) fn emit(&self, event: Event) {
        (self.events)(event);
    }

    /// Opens the folder of journals and reports, `.arcus`. Creates it with mode 0700 if it does not exist.
    pub(crate) fn state(&self) -> Result<Dir, Fault> {
        crate::state::journal::state_folder(&self.folder).map_err(|error| {
            Fault::new(Kind::Input, "state.unusable", format!(".arcus: {error}"))
                .help("it must be a folder that you own, with mode 0700")
        })
    }
}

/// How to connect to a node of the cluster.
pub fn endpoint(member: &Member, settings: &SshSettings) -> Endpoint {
    let (target, jump) = ssh_targets(member);
    let jump = jump.as_ref().map(|(name, target)| (*name, target));
    settings.endpoint(&member.node.name, &target, jump)
}

/// A node as the cluster file names it, and its jump host there with its name.
pub fn ssh_targets(member: &Member) -> (SshTarget, Option<(&str, SshTarget)>) {
    let ssh = &member.ssh;
    let target = SshTarget {
        address: ssh.address.clone(),
        port: ssh.port,
        user: ssh.user.clone(),
    };
    let jump = ssh.bastion.as_ref().map(|jump| {
        let target = SshTarget {
            address: jump.address.clone(),
            port: jump.port,
            user: jump.user.clone(),
        };
        (jump.name.as_str(), target)
    });
    (target, jump)
}
