//! An open cluster: the engine together with the operator's login, the progress display and interrupts.

use std::sync::{Arc, Mutex, OnceLock};

use arcus_cluster::{Cluster, File};
use arcus_embedded::embedded;
use arcus_engine::{
    Admission, Bindings, Engine, Error, ErrorDetail, Event, Events, Kind, Operator, PlanPreview,
    Setup, last_applied,
};
use arcus_node::{Ssh, Transport};
use arcus_plugin::{Approvals, Cache, LOCK};
use tokio_util::sync::CancellationToken;

use crate::cli::Context;
use crate::cli::commands::plugin::ask_for_approvals;
use crate::cli::console::Console;
use crate::cli::environment::host;
use crate::cli::folder::Folder;
use crate::cli::policy::policy;
use crate::cli::progress::{Progress, RunSummary};
use crate::cli::untrusted::Untrusted;
use crate::cli::{bindings, interrupt, ssh};
use crate::safe;

pub struct ClusterSession {
    pub engine: Engine,
    /// The checked cluster file.
    pub cluster: Cluster,
    /// A node that the operator has declared to be off.
    pub off: Option<String>,
    transport: Arc<Ssh>,
    bindings: Bindings,
    events: Events,
    progress: Arc<Mutex<Option<Progress>>>,
    stop: CancellationToken,
}

impl ClusterSession {
    /// Reads the cluster file, asks for missing approvals and loads the plugins. Does not connect to nodes yet.
    pub async fn open(context: &Context) -> Result<Self, Error> {
        Self::open_with(context, |ssh| ssh).await
    }

    /// Like [`ClusterSession::open`], for a command that reports the present state. It does not wait for a node to return.
    pub async fn open_to_read(context: &Context) -> Result<Self, Error> {
        Self::open_with(context, Ssh::without_patience).await
    }

    async fn open_with(context: &Context, adjust: fn(Ssh) -> Ssh) -> Result<Self, Error> {
        let folder = Folder::open(&context.global.file)?;
        let cluster = folder.cluster()?;
        require_plugins(&cluster)?;
        let admission = Admission::open(&folder.dir, approvals(context, &folder, &cluster)?)?;
        ask_for_approvals(context, &folder, &cluster, &admission)?;
        let stop = CancellationToken::new();
        let progress = Arc::new(Mutex::new(None::<Progress>));
        interrupt::listen(&context.console, &stop, &progress);
        let settings = ssh::settings(context, &cluster).await?;
        // The progress does not exist yet.
        let late_events = Arc::new(OnceLock::<Events>::new());
        let notes = {
            let events = late_events.clone();
            Arc::new(move |text| {
                if let Some(events) = events.get() {
                    events(Event::NodeNote(text));
                }
            })
        };
        let (transport, unpinned) =
            ssh::transport(context, &folder, &cluster, &settings, notes).await?;
        let transport = Arc::new(adjust(transport));
        // Before the progress display starts, because this may prompt for secrets.
        let bindings =
            bindings::bindings(&context.global.bind, &context.environment, &context.console)?;
        let display = Progress::begin(&context.console, context.global.quiet);
        let events = display.events();
        let _ = late_events.set(events.clone());
        *progress.lock().expect("no panic while held") = Some(display);
        let setup = Setup {
            transport: transport.clone(),
            ssh: settings,
            bindings: bindings.clone(),
            events: events.clone(),
            stop: stop.clone(),
            ..offline(context, folder, admission.approvals)
        };
        let opened = async {
            let engine = Engine::open(setup).await?;
            engine.check_stored()?;
            tokio::select! {
                trusted = ssh::require_trust(&transport, &unpinned) => trusted?,
                () = stop.cancelled() => return Err(interrupted()),
            }
            Ok(engine)
        };
        match opened.await {
            Ok(engine) => Ok(Self {
                engine,
                cluster,
                off: None,
                transport,
                bindings,
                events,
                progress,
                stop,
            }),
            Err(error) => {
                progress.lock().expect("no panic while held").take();
                Err(error)
            }
        }
    }

    /// The same cluster as the last applied cluster file describes it, with the same login and progress display.
    /// `None`: that file is not known here.
    pub async fn last_applied(&self, context: &Context) -> Result<Option<Self>, Error> {
        let mut folder = Folder::open(&context.global.file)?;
        let Some((name, cluster)) = last_applied(&folder.dir, &self.cluster) else {
            return Ok(None);
        };
        folder.name = name;
        let settings = ssh::settings(context, &cluster).await?;
        ssh::require_accepted(context, &folder, &cluster, &settings)?;
        let approvals = approvals(context, &folder, &cluster)?;
        let setup = Setup {
            transport: self.transport.clone(),
            ssh: settings,
            bindings: self.bindings.clone(),
            events: self.events.clone(),
            stop: self.stop.clone(),
            ..offline(context, folder, approvals)
        };
        Ok(Some(Self {
            off: None,
            engine: Engine::open(setup).await?,
            cluster,
            transport: self.transport.clone(),
            bindings: self.bindings.clone(),
            events: self.events.clone(),
            progress: self.progress.clone(),
            stop: self.stop.clone(),
        }))
    }

    /// Runs work that changes nothing on the nodes, so an interrupt can end it at once.
    pub async fn read_only<T>(
        &self,
        work: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        tokio::select! {
            result = work => result,
            () = self.stop.cancelled() => Err(interrupted()),
        }
    }

    /// Asks while a run holds the lock of the cluster. An interrupt becomes an error, so that the run releases the lock.
    pub fn ask_during_run<T>(
        &self,
        console: &Console,
        ask: impl FnOnce() -> Result<T, Error>,
    ) -> Result<T, Error> {
        let (kind, code, what) = match console.during_run(&self.stop, ask) {
            _ if self.is_stopped() => (Kind::Interrupted, "run.interrupted", "interrupted"),
            Err(error) if error.troubles.iter().any(|it| it.code == "cli.declined") => {
                (Kind::Pending, "cli.declined", "not confirmed")
            }
            answer => return answer,
        };
        Err(
            Error::new(kind, code, format!("{what}: these steps were not started"))
                .help("`arcus apply` continues from here"),
        )
    }

    pub fn is_stopped(&self) -> bool {
        self.stop.is_cancelled()
    }

    /// Hides the progress until [`ClusterSession::resume`], to show prompts and results.
    pub fn pause(&self) {
        if let Some(progress) = self.progress.lock().expect("no panic while held").as_ref() {
            progress.pause();
        }
    }

    pub fn resume(&self) {
        if let Some(progress) = self.progress.lock().expect("no panic while held").as_ref() {
            progress.resume();
        }
    }

    /// Shows the progress during this work, and hides it again.
    pub async fn with_progress<T>(&self, work: impl Future<Output = T>) -> T {
        self.resume();
        let result = work.await;
        self.pause();
        result
    }

    /// Sets the plan that is applied next, for the number of steps in the progress.
    pub fn expect(&self, plan: &PlanPreview) {
        let steps = plan.steps.iter().filter(|step| !step.outside_limit);
        if let Some(progress) = self.progress.lock().expect("no panic while held").as_ref() {
            let later = plan.later.iter().filter(|step| !step.outside_limit);
            progress.expect(steps.count() + later.count());
        }
    }

    /// Whether it is no error that this node does not answer.
    pub fn is_off(&self, node: &str) -> bool {
        self.off.as_deref() == Some(node) || self.engine.excuses(node)
    }

    /// Closes the connections and the progress display. Returns the totals and records them for the exit code.
    pub async fn end(&self, context: &Context) -> RunSummary {
        let summary = self.close().await;
        // A node that has left had a session of its own, which has recorded its result.
        let counts = |node: &String| self.cluster.node(node).is_some() && !self.is_off(node);
        if summary.missing.iter().any(counts) {
            context.console.cause(Kind::Unreachable);
        }
        if summary.performed > 0 {
            context.console.changed();
        }
        summary
    }

    /// As [`ClusterSession::end`], but a node that was not reached does not change the exit code.
    pub async fn close(&self) -> RunSummary {
        let summary = match self.progress.lock().expect("no panic while held").take() {
            Some(progress) => progress.end(),
            None => RunSummary::default(),
        };
        // A node that hangs must not delay the end.
        let _ = tokio::time::timeout(std::time::Duration::from_secs(3), self.engine.close()).await;
        summary
    }
}

fn interrupted() -> Error {
    Error::new(
        Kind::Interrupted,
        "cli.interrupted",
        "interrupted: nothing was changed",
    )
    .help("run the command again")
}

/// Opens an engine that connects to no node. Its plugins have checked the cluster file and added roles to nodes.
pub async fn open_offline(context: &Context, folder: Folder) -> Result<Engine, Error> {
    let cluster = folder.cluster()?;
    require_plugins(&cluster)?;
    let approvals = approvals(context, &folder, &cluster)?;
    Engine::open(offline(context, folder, approvals)).await
}

/// What an engine needs to check the cluster file.
fn offline(context: &Context, folder: Folder, approvals: Option<Arc<Approvals>>) -> Setup {
    Setup {
        folder: folder.dir,
        file: folder.name,
        transport: no_connections(),
        ssh: arcus_node::SshSettings::default(),
        embedded: embedded(),
        cache: cache(context),
        approvals,
        bindings: Bindings::default(),
        jobs: usize::from(context.global.pace.jobs),
        limit: context.global.pace.limit.clone(),
        only: context.global.pace.only.clone(),
        operator: operator(context),
        events: Arc::new(|_| ()),
        stop: CancellationToken::new(),
    }
}

fn no_connections() -> Arc<dyn Transport> {
    Arc::new(arcus_node::Simulated::new(|node, _| {
        Err(arcus_node::Lost {
            node: node.to_owned(),
            code: "node.lost",
            reason: "this command does not connect to nodes".into(),
            outcomes: vec![],
            open: None,
            untouched: true,
        })
    }))
}

fn operator(context: &Context) -> Operator {
    Operator {
        user: context.environment.user(),
        host: host(),
        pid: std::process::id(),
    }
}

/// Opens the cache for compiled plugins. Without it, Arcus compiles them in each run.
pub fn cache(context: &Context) -> Option<Arc<Cache>> {
    let path = context.environment.cache()?;
    match Cache::open(&path) {
        Ok(cache) => {
            let (console, once) = (context.console.clone(), std::sync::Once::new());
            let cache = cache.announcing(move || {
                once.call_once(|| {
                    console.note("compiling built-in plugins for this machine; later runs take them from the cache");
                });
            });
            let console = context.console.clone();
            Some(Arc::new(cache.telling(move |ignored| {
                let message = format!(
                    "{}: {}; it is compiled again",
                    ignored.path.display(),
                    ignored.reason
                );
                console.note(safe!(
                    "{} {}",
                    console.terminal().err.yellow("ignored a compiled plugin:"),
                    Untrusted::line(&message)
                ));
            })))
        }
        Err(error) => {
            let console = &context.console;
            let label = console
                .terminal()
                .err
                .yellow("cannot cache compiled plugins:");
            let why = ErrorDetail::of_error(&error);
            console.note(safe!("{} {}", label, Untrusted::line(&why.message)));
            let help = why.help.unwrap_or_default();
            console.note(safe!("  {}", Untrusted::line(&help)));
            None
        }
    }
}

/// Opens the operator's approvals. None if the cluster has no third-party plugins.
pub fn approvals(
    context: &Context,
    folder: &Folder,
    cluster: &Cluster,
) -> Result<Option<Arc<Approvals>>, Error> {
    if cluster.plugins.is_empty() && !folder.dir.exists(LOCK) {
        return Ok(None);
    }
    let Some(path) = context.environment.approvals() else {
        return Ok(None);
    };
    let opened = Approvals::open(&path, &folder.path)?;
    let policy = policy(context)?;
    if !policy.has_approvers() {
        return Ok(Some(Arc::new(opened)));
    }
    let dir = folder.dir.try_clone().map_err(|error| {
        Error::new(
            Kind::Input,
            "file.no-folder",
            format!("cannot open the folder of the cluster file again: {error}"),
        )
        .help("do not move it while Arcus runs")
    })?;
    Ok(Some(Arc::new(opened.with_statements(dir, policy))))
}

/// Fails if the cluster needs built-in plugins, but the binary was built without any.
pub fn require_plugins(cluster: &Cluster) -> Result<(), Error> {
    let missing: Vec<&str> = cluster
        .uses()
        .map(|used| used.plugin.as_str())
        .filter(|plugin| !cluster.plugins.contains_key(*plugin))
        .collect();
    if missing.is_empty() || !embedded().is_empty() {
        return Ok(());
    }
    Err(not_embedded().help(format!(
        "run `cargo xtask build`; the cluster file uses {}",
        missing.join(", ")
    )))
}

pub fn not_embedded() -> Error {
    Error::new(
        Kind::Input,
        "plugin.none-embedded",
        "this binary was built without plugins",
    )
}

/// Runs a command that uses the network or plugins.
pub fn block_on<T>(command: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        // Plugins and connections share the threads. Check the connections after each task, so that a busy plugin does
        // not delay them.
        .event_interval(1)
        .build()
        .map_err(|error| {
            Error::new(
                Kind::Input,
                "cli.runtime",
                format!("cannot start threads: {error}"),
            )
            .help("raise the limit of processes (`ulimit -u`)")
        })?;
    let result = runtime.block_on(command);
    // Do not wait for a prompt on a background thread.
    runtime.shutdown_background();
    result
}

/// Checks the plugins' sections of the cluster file against their schemas, without running a plugin.
pub fn check_sections(file: &File, cluster: &mut Cluster) -> Result<(), Error> {
    let known: Vec<&str> = embedded().iter().map(|plugin| plugin.name).collect();
    let mut found = file.unknown_plugins(cluster, &known);
    for used in cluster.clone().uses() {
        let Some(plugin) = embedded().iter().find(|plugin| plugin.name == used.plugin) else {
            continue;
        };
        if let Ok(inspection) = arcus_plugin::inspect(plugin.bytes) {
            let (manifest, pointer) = (&inspection.manifest, &used.pointer);
            let checked = file.config(pointer, &manifest.schema).and_then(|config| {
                file.check_marks(
                    cluster,
                    &[arcus_cluster::Configured {
                        manifest,
                        pointer,
                        config,
                    }],
                )
            });
            found.extend(checked.err().into_iter().flatten());
        }
    }
    if found.is_empty() {
        Ok(())
    } else {
        Err(Error::file(found))
    }
}
