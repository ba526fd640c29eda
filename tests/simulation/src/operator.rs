//! An operator who runs `arcus apply --yes`, and accepts the risks that the plan shows.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arcus_engine::{ApplyOptions, Engine, Error, Event, Operator, PlanPreview, Setup};
use arcus_plugin::Cache;
use cap_std::fs::Dir;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::network::Network;
use crate::state;

/// The machines of the operators. Each has a folder with the cluster file.
pub const FIRST: &str = "desk";
pub const SECOND: &str = "laptop";
const AGENT_DIGEST: &str = "d4f0bc5a29de06b510f9aa428f1eedba926012b591fef7a518e776a7c9bd1824";

thread_local! {
    /// Has the folder of each operator.
    pub static HOME: RefCell<PathBuf> = RefCell::default();
}

/// One run of Arcus.
#[derive(Default)]
pub struct Process {
    pub runs: bool,
    pub killed: CancellationToken,
    pub sleeps_until: Option<Instant>,
    /// Its `--limit`.
    pub limit: Vec<String>,
    /// The steps of the plan that the operator saw, with their nodes.
    pub approved: BTreeMap<String, String>,
    /// Its place in the order in which the processes began their first round.
    pub turn: usize,
}

/// Opens the cluster, as a new process.
pub fn open(machine: &str, limit: &[String]) -> (usize, Engine) {
    let (process, is_first) = state::with(|state| {
        let is_first = !state.processes.iter().any(|other| other.runs);
        state.processes.push(Process {
            runs: true,
            limit: limit.to_vec(),
            ..Process::default()
        });
        (state.processes.len() - 1, is_first)
    });
    let folder = HOME.with_borrow(|home| home.join(machine));
    let events = move |event| {
        if let Event::Round { number: 1, .. } = event {
            state::with(|state| {
                let last = state.processes.iter().map(|other| other.turn).max();
                state.processes[process].turn = last.unwrap_or_default() + 1;
            });
        }
    };
    // Without xtask, the plugins come without machine code.
    let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join("cache/arcus");
    let setup = Setup {
        folder: Dir::open_ambient_dir(folder, cap_std::ambient_authority()).unwrap(),
        file: "cluster.yaml".into(),
        transport: Arc::new(Network { process }),
        ssh: arcus_node::SshSettings::default(),
        embedded: arcus_embedded::embedded(),
        cache: Some(Arc::new(Cache::open(&cache).unwrap())),
        approvals: None,
        bindings: arcus_engine::Bindings {
            built_in: &[("agent-amd64", AGENT_DIGEST, b"agent")],
            ..Default::default()
        },
        jobs: 100,
        limit: limit.to_vec(),
        only: vec![],
        operator: Operator {
            user: "eva".into(),
            // No process has this id, so Arcus takes over from every earlier run on the same machine. Runs that overlap need
            // machines of their own.
            pid: i32::MAX as u32,
            host: if is_first && machine == FIRST {
                machine.into()
            } else {
                format!("{machine}-{process}")
            },
        },
        events: Arc::new(events),
        stop: CancellationToken::new(),
    };
    // Plugins load on other threads. The simulated clock would not wait for them.
    let load = || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build();
        runtime.unwrap().block_on(Engine::open(setup))
    };
    let engine = std::thread::scope(|scope| scope.spawn(load).join().unwrap());
    (process, engine.unwrap_or_else(|fault| panic!("{fault:#?}")))
}

/// Applies until the end, or until the process is killed.
pub async fn start(machine: &str, limit: &[String]) -> Result<(), String> {
    let (process, engine) = open(machine, limit);
    let killed = state::with(|state| {
        state.note(format!(
            "apply {process} starts on {machine}, --limit {limit:?}"
        ));
        state.processes[process].killed.clone()
    });
    let result = match killed.run_until_cancelled(apply(process, &engine)).await {
        Some(result) => result.map_err(|fault| fault.to_string()),
        None => Err("killed".into()),
    };
    state::with(|state| {
        state.processes[process].runs = false;
        state.note(format!("apply {process} ends: {result:?}"));
    });
    result
}

async fn apply(process: usize, engine: &Engine) -> Result<(), Error> {
    let preview = engine.plan_to_apply().await?;
    if preview.runnable == 0 {
        return preview
            .refusal()
            .or(preview.standstill())
            .map_or(Ok(()), Err);
    }
    state::with(|state| state.processes[process].approved = steps_of(&preview));
    let options = ApplyOptions {
        accept: preview.risks(),
        despite_unreachable: true,
    };
    engine.apply(&preview, &options).await.map(drop)
}

/// The steps of a plan as in a saved plan, by the ids that their tasks have.
fn steps_of(preview: &PlanPreview) -> BTreeMap<String, String> {
    let saved = serde_json::to_value(&preview.envelope).unwrap();
    let steps = saved["intents"].as_object().unwrap().iter();
    steps
        .map(|(id, step)| {
            (
                id.replacen('/', ".", 1),
                step["node"].as_str().unwrap().into(),
            )
        })
        .collect()
}
