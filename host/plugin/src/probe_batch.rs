//! Combines the probes that plugins send at the same time into one round trip.
//!
//! Each concurrent call has a [`BatchHandle`]. When the calls of all handles wait for an answer, all their new probes
//! are sent at once. Answers are kept, so within one batch every plugin gets the same answer to the same probe.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    panic::AssertUnwindSafe,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
    time::Duration,
};

use arcus_contract::facts::{Answer, Probe, Request};
use async_trait::async_trait;
use futures::FutureExt as _;
use tokio::{runtime::Handle, sync::oneshot, task::AbortHandle};

use crate::ask::{self, Asker};

/// A probe, and the plugin that it belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Wanted {
    /// The plugin whose manifest defines the probe: ids of queries, jobs, secrets and artifacts are unique only within
    /// a plugin. None if the probe means the same for every plugin.
    pub plugin: Option<Arc<str>>,
    pub request: Request,
}

impl Wanted {
    /// A probe of this plugin.
    pub fn new(plugin: &str, request: Request) -> Self {
        let own = matches!(
            request.probe,
            Probe::Query(_) | Probe::Objects(_) | Probe::Job(_) | Probe::FileIs(_)
        );
        Self {
            plugin: own.then(|| plugin.into()),
            request,
        }
    }
}

/// Sends probes to the nodes.
#[async_trait]
pub trait Fetch: Send + Sync {
    /// Returns one answer per probe, in the same order. A batch never sends the same probe twice.
    async fn fetch(&self, wanted: Vec<Wanted>) -> Vec<Answer>;

    /// Converts an answer for plugins, for example to redact secrets. The host uses the original answer.
    fn shown(&self, answer: Answer) -> Answer {
        answer
    }
}

/// The answers of one planning round. Create a new batch after every change on a node.
#[derive(Clone)]
pub struct ProbeBatch(Arc<Shared>);

/// The part of one plugin call in a batch. When it is dropped, the batch no longer waits for that call.
pub struct BatchHandle {
    shared: Arc<Shared>,
    number: u64,
    /// A call sends only one request at a time.
    turn: tokio::sync::Mutex<()>,
}

struct Shared {
    fetch: Arc<dyn Fetch>,
    runtime: Handle,
    max_wait: Duration,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    next: u64,
    handles: BTreeMap<u64, CallState>,
    last_fetch: u64,
    snapshot: HashMap<Wanted, Kept>,
    fetches: usize,
    tasks: Vec<AbortHandle>,
}

struct Kept {
    answer: Answer,
    /// A plugin or the host has received it.
    is_used: bool,
}

/// State of the call that has a handle.
enum CallState {
    Running,
    /// Waits until all other calls wait too.
    Queued(Ask),
    /// Waits for the answers of the fetch with this number.
    Sent(u64, Ask),
}

struct Ask {
    wanted: Vec<Wanted>,
    answer: oneshot::Sender<Vec<Answer>>,
}

impl ProbeBatch {
    /// How long a waiting call waits for a running one. A running call reaches its limit of processor time earlier, so
    /// this matters only for handles that are never used.
    const MAX_WAIT: Duration = Duration::from_secs(30);

    /// An empty batch.
    ///
    /// # Panics
    /// If called outside a tokio runtime.
    pub fn new(fetch: Arc<dyn Fetch>) -> Self {
        Self::with_patience(fetch, Self::MAX_WAIT)
    }

    /// Like [`ProbeBatch::new`], with another maximum time to wait for running calls. The default is 30 s.
    ///
    /// # Panics
    /// If called outside a tokio runtime.
    pub fn with_patience(fetch: Arc<dyn Fetch>, max_wait: Duration) -> Self {
        Self(Arc::new(Shared {
            fetch,
            runtime: Handle::current(),
            max_wait,
            state: Mutex::default(),
        }))
    }

    /// Creates the handle for one call. Create the handles of all concurrent calls before the first call starts, as
    /// `join_all` does.
    pub fn handle(&self) -> BatchHandle {
        let mut state = self.0.lock();
        let number = state.next;
        state.next += 1;
        state.handles.insert(number, CallState::Running);
        BatchHandle {
            shared: Arc::clone(&self.0),
            number,
            turn: tokio::sync::Mutex::default(),
        }
    }

    /// Answers probes of the host itself. Sends only those without an answer.
    pub async fn look(&self, wanted: Vec<Wanted>) -> Vec<Answer> {
        self.fetch(&wanted).await;
        self.0.lock().answers(&wanted)
    }

    /// Sends the probes that have no answer yet. This does not count as a use of their answers.
    pub async fn fetch(&self, wanted: &[Wanted]) {
        let unknown = {
            let mut state = self.0.lock();
            let unknown = state.unknown(wanted.iter());
            state.fetches += usize::from(!unknown.is_empty());
            unknown
        };
        let found = gather(&*self.0.fetch, unknown).await;
        self.0.lock().learn(found);
    }

    /// Calls `visit` for all probes whose answers were used, in no particular order.
    pub fn each(&self, mut visit: impl FnMut(&Wanted, &Answer)) {
        for (wanted, kept) in &self.0.lock().snapshot {
            if kept.is_used {
                visit(wanted, &kept.answer);
            }
        }
    }

    /// Number of round trips so far.
    pub fn fetches(&self) -> usize {
        self.0.lock().fetches
    }
}

#[async_trait]
impl Asker for BatchHandle {
    async fn ask(&self, plugin: &str, requests: Vec<Request>) -> Vec<Answer> {
        let _turn = self.turn.lock().await;
        let wanted: Vec<Wanted> = requests
            .into_iter()
            .map(|request| Wanted::new(plugin, request))
            .collect();
        let (sender, mut answer) = oneshot::channel();
        {
            let mut state = self.shared.lock();
            if state.unknown(wanted.iter()).is_empty() {
                let answers = state.answers(&wanted);
                drop(state);
                return self.shared.shown(answers);
            }
            let ask = Ask {
                wanted: wanted.clone(),
                answer: sender,
            };
            state.handles.insert(self.number, CallState::Queued(ask));
            self.shared.send_if_ready(&mut state, false);
        }
        // If the call ends early, no fetch may wait for it.
        let _cancel = CancelOnDrop(self);
        loop {
            match tokio::time::timeout(self.shared.max_wait, &mut answer).await {
                Ok(Ok(answers)) => return self.shared.shown(answers),
                Ok(Err(_)) => {
                    return wanted
                        .iter()
                        .map(|wanted| ask::lost(&wanted.request))
                        .collect();
                }
                Err(_) => self.shared.send_if_ready(&mut self.shared.lock(), true),
            }
        }
    }
}

/// Cancels the request of a handle when its call stops waiting.
struct CancelOnDrop<'a>(&'a BatchHandle);

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        let mut state = self.0.shared.lock();
        if let Some(state_of_call) = state.handles.get_mut(&self.0.number) {
            *state_of_call = CallState::Running;
        }
    }
}

impl Drop for BatchHandle {
    fn drop(&mut self) {
        let mut state = self.shared.lock();
        state.handles.remove(&self.number);
        self.shared.send_if_ready(&mut state, false);
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        for task in &self
            .state
            .get_mut()
            .unwrap_or_else(PoisonError::into_inner)
            .tasks
        {
            task.abort();
        }
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn shown(&self, answers: Vec<Answer>) -> Vec<Answer> {
        answers
            .into_iter()
            .map(|answer| self.fetch.shown(answer))
            .collect()
    }

    /// Sends the queued probes if all calls wait. With `anyway`, also if some are still running.
    fn send_if_ready(self: &Arc<Self>, state: &mut State, anyway: bool) {
        let running = state
            .handles
            .values()
            .any(|state_of_call| matches!(state_of_call, CallState::Running));
        if running && !anyway {
            return;
        }
        state.last_fetch += 1;
        let number = state.last_fetch;
        let mut queued = Vec::new();
        for state_of_call in state.handles.values_mut() {
            *state_of_call = match std::mem::replace(state_of_call, CallState::Running) {
                CallState::Queued(ask) => {
                    queued.extend(ask.wanted.iter().cloned());
                    CallState::Sent(number, ask)
                }
                other => other,
            };
        }
        if queued.is_empty() {
            return;
        }
        let unknown = state.unknown(queued.iter());
        state.fetches += usize::from(!unknown.is_empty());
        // Runs in its own task: if a call ends early, the other calls still get their answers.
        let (fetch, shared) = (Arc::clone(&self.fetch), Arc::downgrade(self));
        let task = self.runtime.spawn(async move {
            let found = gather(&*fetch, unknown).await;
            deliver(&shared, found, number);
        });
        state.tasks.retain(|task| !task.is_finished());
        state.tasks.push(task.abort_handle());
    }
}

/// Sends the probes. Missing answers become errors, also after a panic.
async fn gather(fetch: &dyn Fetch, unknown: Vec<Wanted>) -> Vec<(Wanted, Answer)> {
    if unknown.is_empty() {
        return Vec::new();
    }
    let mut answers = match AssertUnwindSafe(fetch.fetch(unknown.clone()))
        .catch_unwind()
        .await
    {
        Ok(answers) => answers.into_iter(),
        Err(_) => Vec::new().into_iter(),
    };
    unknown
        .into_iter()
        .map(|wanted| {
            let answer = answers.next().unwrap_or_else(|| ask::lost(&wanted.request));
            (wanted, answer)
        })
        .collect()
}

fn deliver(shared: &Weak<Shared>, found: Vec<(Wanted, Answer)>, number: u64) {
    let Some(shared) = shared.upgrade() else {
        return;
    };
    let mut state = shared.lock();
    state.learn(found);
    let mut ready = Vec::new();
    for state_of_call in state.handles.values_mut() {
        *state_of_call = match std::mem::replace(state_of_call, CallState::Running) {
            CallState::Sent(of, ask) if of == number => {
                ready.push(ask);
                CallState::Running
            }
            other => other,
        };
    }
    for ask in ready {
        let answers = state.answers(&ask.wanted);
        // Fails if that call has ended.
        let _ = ask.answer.send(answers);
    }
}

impl State {
    /// The probes without an answer, without duplicates, in their order.
    fn unknown<'a>(&self, wanted: impl Iterator<Item = &'a Wanted>) -> Vec<Wanted> {
        let mut seen = HashSet::new();
        wanted
            .filter(|wanted| !self.snapshot.contains_key(*wanted) && seen.insert(*wanted))
            .cloned()
            .collect()
    }

    /// Adds answers. The first answer to a probe stays.
    fn learn(&mut self, found: Vec<(Wanted, Answer)>) {
        for (wanted, answer) in found {
            self.snapshot.entry(wanted).or_insert(Kept {
                answer,
                is_used: false,
            });
        }
    }

    fn answers(&mut self, wanted: &[Wanted]) -> Vec<Answer> {
        wanted
            .iter()
            .map(|wanted| match self.snapshot.get_mut(wanted) {
                Some(kept) => {
                    kept.is_used = true;
                    kept.answer.clone()
                }
                None => ask::lost(&wanted.request),
            })
            .collect()
    }
}
