//! Loads plugins: one WebAssembly engine for all plugins of a process.

use std::{
    borrow::Cow,
    collections::{BTreeMap, HashMap},
    fmt,
    hash::Hasher,
    io::Read as _,
    num::NonZero,
    path::{Path, PathBuf},
    sync::{Arc, LazyLock},
    thread,
};

use arcus_component::{
    Anatomy, CONTRACT_VERSION, ComponentError, Inspection, MAX_SIZE, check_complexity,
    check_header, digest,
};
use arcus_contract::tasks::{TaskOutcome, TaskRequest, VolumeLine};
use arcus_contract::{
    actions::Desired,
    checks::{Check, Drill, GoalInput, Observation, Verdict, Verified},
    inputs::{
        DownloadSet, FenceOffer, GatewayOffer, Input, KubernetesOffer, NetworkOffer, Opening,
        OutsideOffer, RequirementSet, RestoreRequest, SavedBackup, StorageOffer,
    },
    types::Problem,
};
use arcus_plan::manifest::{Concern, Role};
use sha2::{Digest as _, Sha256};
use tokio::sync::{Semaphore, oneshot};
use wasmtime::{
    Engine,
    component::{
        Component, ComponentExportIndex, InstancePre,
        types::{ComponentFunc, ComponentItem},
    },
};

use crate::{
    cache::{Compiled, MAGIC, entry, is_whole},
    export::Export,
    guest::Guest,
    limits::Limits,
    native,
    plugin::{Code, Loaded, Plugin},
    runtime::{self, Options, Runtime},
};

/// A plugin that is part of the binary.
#[derive(Debug, Clone, Copy)]
pub struct Embedded {
    /// Name of its crate and manifest, e.g. `storage-glusterfs`.
    pub name: &'static str,
    /// The JSON for [`Embedded::roles`].
    pub roles: &'static str,
    /// The component.
    pub bytes: &'static [u8],
    /// Its SHA-256, lower-case hex.
    pub digest: &'static str,
    /// Machine code from [`precompile`]. Empty: the plugin is compiled when it is first used.
    pub compiled: &'static [u8],
}

impl Embedded {
    /// The concern and the roles from its manifest. Every command needs them, also of the plugins that it does not read.
    pub fn roles(&self) -> Option<(Concern, BTreeMap<String, Role>)> {
        serde_json::from_str(self.roles).ok()
    }
}

/// Compiles a plugin to machine code that a binary can contain. `target` is a target triple such as `x86_64-unknown-linux-gnu`.
/// `old` is the result of an earlier call; it is returned unchanged if it is still valid.
///
/// # Errors
/// If the component is not a plugin, or this build has no compiler for the target.
pub fn precompile(component: &[u8], target: &str, old: Vec<u8>) -> Result<Vec<u8>, ComponentError> {
    let refusal = |message| {
        ComponentError::new(
            "plugin.compile",
            message,
            "Build the plugin again, and this program for the target.",
        )
    };
    let wrong = |error: wasmtime::Error| refusal(format!("it does not compile: {}", chain(&error)));
    let engine = runtime::engine(&Limits::default(), target).map_err(wrong)?;
    let key = key(&digest(component), compatibility(&engine));
    if is_whole(&old, &key) {
        return Ok(old);
    }
    let anatomy = Anatomy::read(component)?;
    let code = engine.precompile_component(component).map_err(wrong)?;
    entry(&key, &code, &anatomy).map_err(|error| refusal(error.to_string()))
}

/// Where a plugin comes from.
#[derive(Debug, Clone)]
pub enum Source<'a> {
    /// A file of the operator.
    File(&'a Path),
    /// Content, and its name in errors.
    Bytes(&'a str, &'a [u8]),
    /// A plugin that is part of the binary.
    Embedded(Embedded),
}

/// Why a plugin cannot be loaded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, miette::Diagnostic)]
#[error("plugin {origin} cannot be used: {cause}")]
#[diagnostic(forward(cause))]
pub struct LoadError {
    /// Path, or name of an embedded plugin.
    pub origin: String,
    /// The reason, and what to do.
    pub cause: ComponentError,
}

/// Loads and runs plugins. One per process; cheap to clone.
#[derive(Clone)]
pub struct Sandbox(Arc<Inner>);

struct Inner {
    runtime: Arc<Runtime>,
    compatibility: [u8; 32],
    /// Limits parallel compilations to the number of processors.
    compilers: Semaphore,
}

impl fmt::Debug for Sandbox {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sandbox")
            .field("limits", &self.0.runtime.options.limits)
            .finish_non_exhaustive()
    }
}

impl Sandbox {
    /// Creates the engine and the thread that interrupts plugins after their time limit.
    ///
    /// # Errors
    /// If this machine cannot run WebAssembly, or no thread can be started.
    pub fn new(options: Options) -> Result<Self, LoadError> {
        let runtime = Runtime::new(options).map_err(|error| LoadError {
            origin: "engine".into(),
            cause: ComponentError::new(
                "plugin.engine",
                format!("this machine cannot run plugins: {error}"),
                "Report this with the kind of processor and system.",
            ),
        })?;
        let compilers = Semaphore::new(thread::available_parallelism().map_or(2, NonZero::get));
        Ok(Self(Arc::new(Inner {
            compatibility: compatibility(&runtime.engine),
            runtime: Arc::new(runtime),
            compilers,
        })))
    }

    /// Reads, checks and compiles a plugin, or takes its machine code from the cache. Runs none of its code.
    ///
    /// # Errors
    /// If the plugin cannot be used. A cache that cannot be written is only logged.
    pub async fn load(&self, source: Source<'_>) -> Result<Plugin, LoadError> {
        let (origin, content) = source.content();
        self.on_thread(origin, move |inner| inner.load(inner.read(content)?))
            .await
    }

    /// Reads and checks a plugin without compiling it. [`Sandbox::load_read`] continues.
    ///
    /// # Errors
    /// If the plugin cannot be used.
    pub async fn read(&self, source: Source<'_>) -> Result<Read, LoadError> {
        let (origin, content) = source.content();
        let component = self
            .on_thread(origin.clone(), move |inner| inner.read(content))
            .await?;
        Ok(Read { origin, component })
    }

    /// Compiles a plugin that was read, or takes its machine code from the cache.
    ///
    /// # Errors
    /// If the plugin cannot be used.
    pub async fn load_read(&self, read: Read) -> Result<Plugin, LoadError> {
        self.on_thread(read.origin, move |inner| inner.load(read.component))
            .await
    }

    /// Runs `work` on a thread of its own, because a compilation cannot be cancelled.
    async fn on_thread<T: Send + 'static>(
        &self,
        origin: String,
        work: impl FnOnce(&Arc<Inner>) -> Result<T, ComponentError> + Send + 'static,
    ) -> Result<T, LoadError> {
        let (inner, limit) = (Arc::clone(&self.0), self.0.runtime.options.limits.compile);
        let refusal = |message: String| {
            ComponentError::new(
                "plugin.compile",
                message,
                "Report this with the plugin's file.",
            )
        };
        let (sender, receiver) = oneshot::channel();
        let turn = self.0.compilers.acquire().await;
        let begun = thread::Builder::new()
            .name("plugin-compiler".into())
            .spawn(move || {
                let _ = sender.send(work(&inner));
            });
        let done = match begun {
            Err(error) => Err(refusal(format!(
                "cannot start a thread to compile it: {error}"
            ))),
            Ok(_) => match tokio::time::timeout(limit, receiver).await {
                Ok(Ok(done)) => done,
                Ok(Err(_)) => Err(refusal("the compiler ended without a result".into())),
                Err(_) => Err(refusal(format!(
                    "compiling it timed out after {} s",
                    limit.as_secs_f64()
                ))),
            },
        };
        drop(turn);
        done.map_err(|cause| LoadError { origin, cause })
    }
}

/// A plugin that was read and checked, but not compiled.
pub struct Read {
    origin: String,
    component: Unloaded,
}

impl Read {
    /// Manifest, imports and exports.
    pub fn inspection(&self) -> &Inspection {
        &self.component.inspection
    }
}

impl fmt::Debug for Read {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Read")
            .field("origin", &self.origin)
            .finish_non_exhaustive()
    }
}

struct Unloaded {
    bytes: Cow<'static, [u8]>,
    /// Name of its entry in the cache.
    key: String,
    anatomy: Anatomy,
    inspection: Inspection,
    /// Machine code from the cache.
    code: Option<Compiled>,
    built_in: bool,
}

enum Content {
    File(PathBuf),
    Here(Vec<u8>),
    Embedded(Embedded),
}

impl Source<'_> {
    /// Name in errors, and the content in a form that another thread can use.
    fn content(self) -> (String, Content) {
        match self {
            Self::File(path) => (path.display().to_string(), Content::File(path.to_owned())),
            Self::Bytes(name, bytes) => (name.to_owned(), Content::Here(bytes.to_vec())),
            Self::Embedded(plugin) => (plugin.name.to_owned(), Content::Embedded(plugin)),
        }
    }
}

impl Content {
    /// Returns the bytes and their digest.
    fn read(self) -> Result<(Cow<'static, [u8]>, String), ComponentError> {
        let bytes = match self {
            Self::Embedded(plugin) => return Ok((plugin.bytes.into(), plugin.digest.to_owned())),
            Self::Here(bytes) => bytes,
            Self::File(path) => read(&path)?,
        };
        // Checks the size before the digest is computed.
        check_header(&bytes)?;
        let digest = digest(&bytes);
        Ok((bytes.into(), digest))
    }
}

fn read(path: &Path) -> Result<Vec<u8>, ComponentError> {
    let refusal = |error: std::io::Error| {
        ComponentError::new(
            "plugin.unreadable",
            format!("it cannot be read: {error}"),
            "Check the path given in the cluster file under `plugins:`.",
        )
    };
    let file = std::fs::File::open(path).map_err(refusal)?;
    if !file.metadata().map_err(refusal)?.is_file() {
        return Err(refusal(std::io::Error::other("not a regular file")));
    }
    let mut bytes = Vec::new();
    // One byte more than allowed, so that the size check fails.
    file.take(MAX_SIZE as u64 + 1)
        .read_to_end(&mut bytes)
        .map_err(refusal)?;
    Ok(bytes)
}

impl Inner {
    /// Reads a plugin, with machine code and inspection from the cache if possible.
    fn read(&self, content: Content) -> Result<Unloaded, ComponentError> {
        let built_in = matches!(content, Content::Embedded(_));
        let embedded = match &content {
            Content::Embedded(plugin) => plugin.compiled,
            _ => &[],
        };
        let (bytes, digest) = content.read()?;
        let key = key(&digest, self.compatibility);
        let cache = self.runtime.options.cache.as_ref();
        let compiled = Compiled::embedded(embedded, &key);
        let (code, anatomy) = match compiled.or_else(|| cache?.get(&key)) {
            Some((code, anatomy)) => (Some(code), anatomy),
            None => (None, Anatomy::read(&bytes)?),
        };
        let inspection = anatomy.inspect(digest, bytes.len())?;
        Ok(Unloaded {
            bytes,
            key,
            anatomy,
            inspection,
            code,
            built_in,
        })
    }

    fn load(self: &Arc<Self>, read: Unloaded) -> Result<Plugin, ComponentError> {
        let (inner, inspection) = (Arc::clone(self), read.inspection.clone());
        // Most commands need only the manifest of this plugin.
        let can_wait = inspection.manifest.concern == Concern::Preflight
            && matches!(read.code, Some(Compiled::Embedded(_)));
        let loaded = Loaded {
            runtime: Arc::clone(&self.runtime),
            inspection,
            code: LazyLock::new(Box::new(move || inner.link(&read))),
        };
        if !can_wait && let Err(error) = &*loaded.code {
            return Err(error.clone());
        }
        Ok(Plugin::new(loaded))
    }

    fn link(&self, read: &Unloaded) -> Result<Code, ComponentError> {
        let (component, cached) = self.compile(read)?;
        let inspection = &read.inspection;
        let mut linker = self.runtime.linker.clone();
        if !inspection.withheld.is_empty() {
            // Language libraries import some interfaces of WASI. A call of these functions ends the plugin's call.
            linker
                .define_unknown_imports_as_traps(&component)
                .map_err(|error| {
                    let message = format!(
                        "imports of its language's library cannot be replaced: {}",
                        chain(&error)
                    );
                    ComponentError::new(
                        "plugin.imports-wasi",
                        message,
                        "Build it for `wasm32-unknown-unknown`, as `arcus plugin build` does.",
                    )
                })?;
        }
        let pre = linker.instantiate_pre(&component).map_err(|error| {
            ComponentError::new(
                "plugin.import-type",
                format!("it imports a function of the contract with another type: {}", chain(&error)),
                "Build it against the contract's own `wit/`, with the version of the SDK that belongs to this Arcus.",
            )
        })?;
        let exports = exports(&component, &pre)?;
        Ok(Code {
            cached,
            pre,
            exports,
        })
    }

    fn compile(&self, read: &Unloaded) -> Result<(Component, bool), ComponentError> {
        let key = &read.key;
        if let Some(code) = &read.code {
            match native::load(&self.runtime.engine, code) {
                Ok(component) => return Ok((component, true)),
                Err(error) => {
                    if let Some(cache) = &self.runtime.options.cache {
                        cache.ignored(key, chain(&error));
                    }
                }
            }
        }
        if read.built_in
            && let Some(cache) = &self.runtime.options.cache
        {
            cache.compiling();
        }
        check_complexity(&read.bytes)?;
        let component = Component::from_binary(&self.runtime.engine, &read.bytes).map_err(|error| {
            ComponentError::new(
                "plugin.compile",
                format!("it does not compile: {}", chain(&error)),
                "The file is damaged, or uses a proposal of WebAssembly that plugins may not use. Get or build it again.",
            )
        })?;
        if let Some(cache) = &self.runtime.options.cache
            && let Err(error) = component
                .serialize()
                .map_err(std::io::Error::other)
                .and_then(|code| cache.put(key, &code, &read.anatomy))
        {
            tracing::warn!(key, %error, "compiled plugin not written to the cache");
        }
        Ok((component, false))
    }
}

/// Finds the exported functions and compares their types with the contract.
fn exports(
    component: &Component,
    pre: &InstancePre<Guest>,
) -> Result<HashMap<Export, ComponentExportIndex>, ComponentError> {
    let mut found = HashMap::new();
    for export in Export::ALL {
        let (interface, function) = export.names();
        let name = format!("arcus:plugin/{interface}@{CONTRACT_VERSION}");
        let Some((_, instance)) = component.get_export(None, name.as_str()) else {
            continue;
        };
        let Some((ComponentItem::ComponentFunc(ty), index)) =
            component.get_export(Some(&instance), function)
        else {
            continue;
        };
        if let Err(error) = typecheck(export, &ty, pre) {
            return Err(ComponentError::new(
                "plugin.export-type",
                format!(
                    "its `{export}` has another type than the contract's: {}",
                    chain(&error)
                ),
                "Build it against the contract's own `wit/`, with the version of the SDK that belongs to this Arcus.",
            ));
        }
        found.insert(export, index);
    }
    Ok(found)
}

/// Compares the type of a function with the contract.
fn typecheck(export: Export, ty: &ComponentFunc, pre: &InstancePre<Guest>) -> wasmtime::Result<()> {
    type Problems = Vec<Problem>;
    let types = &pre.instance_type();
    match export {
        Export::Plan
        | Export::Repair
        | Export::RollBack
        | Export::MigrateBack
        | Export::Confirm => ty.typecheck::<(&Input,), (Result<Desired, Problems>,)>(types),
        Export::Reset => ty.typecheck::<(&Input, bool), (Result<Desired, Problems>,)>(types),
        Export::Restore => {
            ty.typecheck::<(&Input, &RestoreRequest), (Result<Desired, Problems>,)>(types)
        }
        Export::Undelete => ty
            .typecheck::<(&Input, &RestoreRequest, &Option<String>), (Result<Desired, Problems>,)>(
                types,
            ),
        Export::Backups => ty
            .typecheck::<(&Input, &RestoreRequest), (Result<Option<Vec<SavedBackup>>, Problems>,)>(
                types,
            ),
        Export::Task => ty.typecheck::<(&Input, &TaskRequest), (Result<Desired, Problems>,)>(types),
        Export::Outcome => {
            ty.typecheck::<(&Input, &TaskRequest), (Result<Option<TaskOutcome>, Problems>,)>(types)
        }
        Export::Volumes => ty.typecheck::<(&Input,), (Result<Vec<VolumeLine>, Problems>,)>(types),
        Export::Downloads => ty.typecheck::<(&Input,), (Result<DownloadSet, Problems>,)>(types),
        Export::Openings => ty.typecheck::<(&Input,), (Result<Vec<Opening>, Problems>,)>(types),
        Export::RemoveNode | Export::FenceNode | Export::BeforeReboot | Export::AfterReboot => {
            ty.typecheck::<(&Input, &str), (Result<Desired, Problems>,)>(types)
        }
        Export::Pending => ty.typecheck::<(&Input,), (Result<Vec<Problem>, Problems>,)>(types),
        Export::EvaluateGoals => {
            ty.typecheck::<(&Input, &[GoalInput], &[Observation]), (Vec<Verdict>,)>(types)
        }
        Export::Verify => ty.typecheck::<(&Input,), (Result<Verified, Problems>,)>(types),
        Export::Drills => ty.typecheck::<(&Input,), (Result<Vec<Drill>, Problems>,)>(types),
        Export::Requirements => {
            ty.typecheck::<(&Input,), (Result<RequirementSet, Problems>,)>(types)
        }
        Export::CheckOffers => ty.typecheck::<(&Input,), (Problems,)>(types),
        Export::OfferStorage => ty.typecheck::<(&Input,), (Result<StorageOffer, Problems>,)>(types),
        Export::OfferNetwork => ty.typecheck::<(&Input,), (Result<NetworkOffer, Problems>,)>(types),
        Export::OfferGateway => ty.typecheck::<(&Input,), (Result<GatewayOffer, Problems>,)>(types),
        Export::OfferKubernetes => {
            ty.typecheck::<(&Input,), (Result<KubernetesOffer, Problems>,)>(types)
        }
        Export::OfferDisks => {
            ty.typecheck::<(&Input,), (Result<Option<StorageOffer>, Problems>,)>(types)
        }
        Export::OfferOutsideFence => {
            ty.typecheck::<(&Input,), (Result<Option<OutsideOffer>, Problems>,)>(types)
        }
        Export::OfferFence => {
            ty.typecheck::<(&Input,), (Result<Option<FenceOffer>, Problems>,)>(types)
        }
        Export::Inspect | Export::Health => {
            ty.typecheck::<(&Input,), (Result<Vec<Check>, Problems>,)>(types)
        }
    }
}

/// The error with all its causes, in one line.
fn chain(error: &wasmtime::Error) -> String {
    let text = format!("{error:#}");
    let mut line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    if let Some((end, _)) = line.char_indices().nth(500) {
        line.truncate(end);
    }
    line
}

/// Name of a plugin's entry in the cache.
fn key(digest: &str, compatibility: [u8; 32]) -> String {
    let hash = Sha256::new()
        .chain_update(digest)
        .chain_update(compatibility)
        .chain_update(MAGIC);
    hex::encode(hash.finalize())
}

/// Hash of wasmtime's version, the processor and the engine's settings.
fn compatibility(engine: &Engine) -> [u8; 32] {
    let mut hash = Sha(Sha256::new());
    std::hash::Hash::hash(&engine.precompile_compatibility_hash(), &mut hash);
    hash.0.finalize().into()
}

/// A Rust `Hasher` whose result is the same in every run.
struct Sha(Sha256);

impl Hasher for Sha {
    fn write(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn finish(&self) -> u64 {
        0
    }
}
