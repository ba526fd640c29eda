//! Converts probes of plugins and of the host into requests to nodes, and the results into facts of the contract.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use arcus_contract::actions::{Action, Step};
use arcus_contract::facts::{Answer, Fact, FileMatch, FileProbe, ObjectsProbe, Probe, Request};
use arcus_contract::files::{Content, Piece};
use arcus_contract::types::Problem;
use arcus_node::{NodeRequest, NodeResponse};
use arcus_plan::file_match;
use arcus_plan::file_match::Missing;
use arcus_plan::manifest::{Manifest, Query, Secret};
use arcus_plan::objects;
use arcus_plan::pattern::holes;
use arcus_plan::status::CONTENT_LIMIT;
use arcus_plugin::{Fetch, Wanted};
use async_trait::async_trait;

use crate::cluster::kubectl;
use crate::cluster::nodes::Fleet;
use crate::cluster::objects::Reader;
use crate::cluster::prerequisites::{self, GatedProbe, Prerequisites};
use crate::cluster::secrets::redact::Redactor;
use crate::cluster::secrets::store::{Known, NodeFiles, SecretStore};
use crate::cluster::vrrp::VrrpCache;

/// The largest file that is copied from one node to another, in bytes.
pub const NODE_FILE_LIMIT: u64 = 8 << 20;

/// Probes nodes for one plan. Requested secrets and node files are read in the next round trip.
pub struct Observer {
    fleet: Arc<Fleet>,
    store: Arc<SecretStore>,
    vrrp_cache: Arc<VrrpCache>,
    manifests: BTreeMap<String, Arc<Manifest>>,
    secrets: Mutex<Vec<(String, String)>>,
    /// Nodes that were already asked for all the generated secrets they store.
    secrets_read: Mutex<BTreeSet<String>>,
    files: Mutex<Vec<(String, String)>>,
    node_files: Mutex<NodeFiles>,
    artifacts: Mutex<BTreeSet<String>>,
    /// Nodes with a conflict. For plugins, they do not answer.
    conflicts: BTreeSet<String>,
    /// Queries may make temporary changes.
    temporary: AtomicBool,
    /// Empty: every query runs.
    prerequisites: OnceLock<Prerequisites>,
}

impl Observer {
    /// `manifests` are those of the loaded plugins, by name.
    pub fn new(
        fleet: Arc<Fleet>,
        store: Arc<SecretStore>,
        vrrp_cache: Arc<VrrpCache>,
        manifests: BTreeMap<String, Arc<Manifest>>,
    ) -> Self {
        Self {
            fleet,
            store,
            vrrp_cache,
            manifests,
            secrets: Mutex::default(),
            secrets_read: Mutex::default(),
            files: Mutex::default(),
            node_files: Mutex::default(),
            artifacts: Mutex::default(),
            conflicts: BTreeSet::new(),
            temporary: AtomicBool::new(false),
            prerequisites: OnceLock::new(),
        }
    }

    /// Answers no probes of these nodes, which have a conflict.
    #[must_use]
    pub fn without<'a>(mut self, nodes: impl IntoIterator<Item = &'a String>) -> Self {
        self.conflicts.extend(nodes.into_iter().cloned());
        self
    }

    /// Also runs the queries that make temporary changes.
    pub fn allow_temporary(&self) {
        self.temporary.store(true, Ordering::Relaxed);
    }

    /// Skips queries if the query that they need fails. Not for a cluster that this run is changing: its services can fail
    /// such a test for a moment.
    pub fn run_prerequisites_first(&self) {
        self.prerequisites.get_or_init(Prerequisites::default);
    }

    /// The query that shows whether the service of this probe answers. It can be the probe itself.
    fn needed(&self, wanted: &Wanted) -> Option<NodeRequest> {
        let (Probe::Query(query), Some(manifest)) = (&wanted.request.probe, self.manifest(wanted))
        else {
            return None;
        };
        let all = manifest.permissions.query.iter();
        let itself = all
            .filter_map(|it| it.needs.as_ref())
            .find(|id| **id == query.id);
        let first = manifest.query(manifest.query(&query.id)?.needs.as_ref().or(itself)?)?;
        command(first, query.args.get(..holes(&first.argv))?).ok()
    }

    /// Sends the probes together with the first requests of the reader, and then its further ones.
    async fn send(
        &self,
        mut asks: Vec<GatedProbe>,
        reader: &mut Reader,
    ) -> Vec<arcus_node::Answer> {
        let known = self.prerequisites.get();
        let has_failed =
            |node: &str, look: &NodeRequest| known.is_some_and(|it| it.has_failed(node, look));
        let count = asks.len();
        asks.extend(reader.requests(has_failed));
        let mut answers = kubectl::look(&self.fleet, known, asks).await;
        reader.receive(answers.split_off(count.min(answers.len())));
        loop {
            let asks = reader.requests(has_failed);
            if asks.is_empty() {
                return answers;
            }
            reader.receive(prerequisites::look(&self.fleet, known, asks).await);
        }
    }

    /// The `kubectl` that answers a probe of Kubernetes.
    fn kubectl(&self, wanted: &Wanted, probe: &ObjectsProbe) -> Result<Vec<String>, Problem> {
        let request = &wanted.request;
        let missing =
            || request.problem("kubernetes.missing", "the cluster file has no Kubernetes");
        let permissions = &self.manifest(wanted).ok_or_else(missing)?.permissions;
        objects::permit(permissions, probe).map_err(|why| request.problem("node.denied", why))?;
        objects::kubectl(permissions).ok_or_else(missing)
    }

    /// Sorts the probes by what answers them. The map has the answers of refused ones, by their index.
    fn sort(&self, wanted: &[&Wanted]) -> (Vec<GatedProbe>, Reader, BTreeMap<usize, Answer>) {
        let (mut asks, mut reader, mut refused) = (Vec::new(), Reader::default(), BTreeMap::new());
        for (index, want) in wanted.iter().enumerate() {
            let (node, needs) = (want.request.node.clone(), self.needed(want));
            let added = match &want.request.probe {
                Probe::Objects(probe) => {
                    (self.kubectl(want, probe)).map(|it| reader.add(index, &node, it, probe))
                }
                _ => (self.look(want)).map(|look| asks.push(GatedProbe { node, look, needs })),
            };
            refused.extend(added.err().map(|problem| (index, Err(problem))));
        }
        (asks, reader, refused)
    }

    fn conflict(&self, request: &Request) -> Option<Answer> {
        self.conflicts
            .contains(&request.node)
            .then(|| Err(request.problem("node.conflict", has_conflict(&request.node))))
    }

    /// Reads what this content needs in the next round trip: generated secrets on `node`, a file of another node, or
    /// the digest of an artifact. Returns the names of the secrets.
    pub fn want_content<'a>(
        &self,
        manifest: &Manifest,
        content: &'a Content,
        node: &str,
    ) -> Vec<&'a str> {
        match content {
            Content::Pieces(pieces) => return self.want_secrets(manifest, pieces, node),
            Content::NodeFile((node, path)) => self.want_file(node.clone(), path.clone()),
            Content::Artifact(name) => self.want_artifact(name.clone()),
        }
        vec![]
    }

    /// Reads the generated secrets in these pieces on `node` in the next round trip. Returns their names.
    pub fn want_secrets<'a>(
        &self,
        manifest: &Manifest,
        pieces: &'a [Piece],
        node: &str,
    ) -> Vec<&'a str> {
        let declared = &manifest.permissions.secrets;
        let mut names = Vec::new();
        for piece in pieces {
            if let Some(name) = piece.secret()
                && declared.get(name).is_some_and(is_generated)
            {
                names.push(name);
            }
        }
        let mut secrets = self.secrets.lock().expect("no panic while held");
        for name in &names {
            let secret = (SecretStore::key(&manifest.name, name), node.to_owned());
            if !secrets.contains(&secret) {
                secrets.push(secret);
            }
        }
        names
    }

    /// Reads this file in the next round trip, to copy it to another node.
    pub fn want_file(&self, node: String, path: String) {
        let mut files = self.files.lock().expect("no panic while held");
        if !files.contains(&(node.clone(), path.clone())) {
            files.push((node, path));
        }
    }

    /// Computes the digest of this artifact during the next round trip.
    fn want_artifact(&self, name: String) {
        self.artifacts
            .lock()
            .expect("no panic while held")
            .insert(name);
    }

    /// Files read so far, to copy them to other nodes.
    pub fn node_files(&self) -> NodeFiles {
        self.node_files.lock().expect("no panic while held").clone()
    }

    /// Redacts the output of nodes.
    pub fn redactor(&self) -> Arc<Redactor> {
        self.store.redactor()
    }

    fn manifest(&self, wanted: &Wanted) -> Option<&Arc<Manifest>> {
        self.manifests.get(wanted.plugin.as_deref()?)
    }

    /// Converts a probe into a request to its node.
    pub fn look(&self, wanted: &Wanted) -> Result<NodeRequest, Problem> {
        match &wanted.request.probe {
            Probe::FileIs(file) => Ok(NodeRequest::Probe(Probe::File(FileProbe {
                path: file.path.clone(),
                content: CONTENT_LIMIT,
            }))),
            Probe::Job(step) => {
                let plugin = wanted.plugin.as_deref().unwrap_or_default();
                Ok(NodeRequest::Probe(Probe::Job(job_id(plugin, step))))
            }
            Probe::Query(query) => {
                let known = self
                    .manifest(wanted)
                    .and_then(|manifest| manifest.query(&query.id));
                let Some(known) = known else {
                    let message = format!("the plugin's manifest has no query `{}`", query.id);
                    return Err(wanted.request.problem("node.denied", message));
                };
                if known.temporary && !self.temporary.load(Ordering::Relaxed) {
                    return Err(wanted
                        .request
                        .problem("query.skipped", "this command only reads"));
                }
                command(known, &query.args)
                    .map_err(|reason| wanted.request.problem("node.denied", reason))
            }
            probe => Ok(NodeRequest::Probe(probe.clone())),
        }
    }

    /// Converts a node's answer into a fact.
    pub fn answer(&self, wanted: &Wanted, seen: arcus_node::Answer) -> Answer {
        let shape = || {
            let message = "the node's answer does not match the probe";
            wanted.request.problem("answer.shape", message)
        };
        let fact = seen?.fact().ok_or_else(shape)?;
        match (&wanted.request.probe, fact) {
            (Probe::FileIs(file), Fact::File(fact)) => {
                let Some(manifest) = self.manifest(wanted) else {
                    return Err(shape());
                };
                let files = self.node_files();
                let contents = self.store.contents(manifest, &files);
                let is_new = |name: &str| {
                    let key = SecretStore::key(&manifest.name, name);
                    matches!(self.store.known(&key), Known::None)
                };
                match file_match::file_match(file, fact.as_ref(), &contents) {
                    Ok(found) => Ok(Fact::FileIs(found)),
                    // No file has a value that is not generated yet.
                    Err(Missing::Secret(name)) if is_new(&name) => Ok(Fact::FileIs(match fact {
                        Some(_) => FileMatch::Differs,
                        None => FileMatch::Absent,
                    })),
                    Err(missing) => {
                        let message = missing.to_string();
                        Err(wanted.request.problem("file.content-unknown", message))
                    }
                }
            }
            (Probe::Query(query), Fact::Query(mut output)) => {
                if let Some(known) = self
                    .manifest(wanted)
                    .and_then(|manifest| manifest.query(&query.id))
                {
                    output.stdout = redact(known, output.stdout);
                }
                Ok(Fact::Query(output))
            }
            (_, fact) => Ok(fact),
        }
    }

    /// Generated secrets on the probed nodes. They must be known before file content and command output are redacted,
    /// because these may contain them.
    fn stored_secrets(&self, wanted: &[&Wanted]) -> Vec<(String, String)> {
        let may_contain_secrets = |probe: &Probe| match probe {
            Probe::File(file) => file.content > 0,
            Probe::Query(_) | Probe::Objects(_) | Probe::Job(_) => true,
            _ => false,
        };
        let mut secrets_read = self.secrets_read.lock().expect("no panic while held");
        let nodes: Vec<&String> = wanted
            .iter()
            .map(|want| &want.request)
            .filter(|request| {
                may_contain_secrets(&request.probe) && secrets_read.insert(request.node.clone())
            })
            .map(|request| &request.node)
            .collect();
        let keys = || {
            self.manifests.values().flat_map(|manifest| {
                manifest
                    .permissions
                    .secrets
                    .iter()
                    .filter(|(_, secret)| is_generated(secret))
                    .map(|(name, _)| SecretStore::key(&manifest.name, name))
            })
        };
        nodes
            .into_iter()
            .flat_map(|node| keys().map(move |key| (node.clone(), key)))
            .collect()
    }

    /// Computes the digests of the requested artifacts. In a thread of its own, because an artifact can have several GB.
    async fn read_artifacts(&self) {
        let names = std::mem::take(&mut *self.artifacts.lock().expect("no panic while held"));
        if names.is_empty() {
            return;
        }
        let store = self.store.clone();
        let read = move || {
            for name in names {
                store.artifacts.digest(&name);
            }
        };
        // Without a digest, the artifact counts as missing.
        let _ = tokio::task::spawn_blocking(read).await;
    }

    /// Sends the probes, with one round trip per node.
    async fn ask(&self, wanted: &[&Wanted]) -> Vec<Answer> {
        for want in wanted {
            if let (Probe::FileIs(file), Some(manifest)) =
                (&want.request.probe, self.manifest(want))
            {
                self.want_content(manifest, &file.content, &want.request.node);
            }
        }
        let secrets = std::mem::take(&mut *self.secrets.lock().expect("no panic while held"));
        let files = std::mem::take(&mut *self.files.lock().expect("no panic while held"));
        let stored = self.stored_secrets(wanted);

        let (mut asks, mut reader, mut ready) = self.sort(wanted);
        let count = asks.len();
        for (key, node) in secrets.clone() {
            asks.push(GatedProbe::plain(node, NodeRequest::Secret(key)));
        }
        for (node, path) in files.clone() {
            let limit = NODE_FILE_LIMIT;
            asks.push(GatedProbe::plain(
                node,
                NodeRequest::Content { path, limit },
            ));
        }
        for (node, key) in stored {
            asks.push(GatedProbe::plain(node, NodeRequest::Secret(key)));
        }

        let (seen, ()) = tokio::join!(self.send(asks, &mut reader), self.read_artifacts());
        ready.extend(reader.answers());
        let mut seen = seen.into_iter();
        let mut answers = Vec::from_iter(seen.by_ref().take(count)).into_iter();
        for (key, node) in &secrets {
            let value = match seen.next() {
                Some(Ok(NodeResponse::Secret(value))) => Ok(value),
                _ => Err(()),
            };
            self.store.note(key, node, value);
        }
        for place in files {
            if let Some(Ok(NodeResponse::Content(content))) = seen.next() {
                let bytes = content.map(|content| content.bytes);
                self.node_files
                    .lock()
                    .expect("no panic while held")
                    .insert(place, bytes);
            }
        }
        for answer in seen {
            if let Ok(NodeResponse::Secret(Some(value))) = answer {
                self.store.add_value(&value);
            }
        }
        // Converted only now: file comparison and redaction need the secrets.
        let answer = |(index, want): (usize, &&Wanted)| match ready.remove(&index) {
            Some(answer) => answer,
            None => self.answer(want, answers.next().ok_or_else(lost)?),
        };
        wanted.iter().enumerate().map(answer).collect()
    }
}

#[async_trait]
impl Fetch for Observer {
    fn shown(&self, answer: Answer) -> Answer {
        self.store.redactor().answer(answer)
    }

    async fn fetch(&self, wanted: Vec<Wanted>) -> Vec<Answer> {
        let known: Vec<Option<Answer>> = wanted
            .iter()
            .map(|want| {
                self.conflict(&want.request)
                    .or_else(|| self.vrrp_cache.known(&want.request))
            })
            .collect();
        let unknown: Vec<&Wanted> = wanted
            .iter()
            .zip(&known)
            .filter(|(_, known)| known.is_none())
            .map(|(want, _)| want)
            .collect();
        let answers = self.ask(&unknown).await;
        for (want, answer) in unknown.iter().zip(&answers) {
            self.vrrp_cache.note(&want.request, answer);
        }
        let mut answers = answers.into_iter();
        known
            .into_iter()
            .map(|known| {
                known
                    .or_else(|| answers.next())
                    .unwrap_or_else(|| Err(lost()))
            })
            .collect()
    }
}

/// The request that runs a query with these arguments.
pub(crate) fn command(query: &Query, args: &[String]) -> Result<NodeRequest, String> {
    let (argv, stdin) = query.filled(args)?;
    Ok(NodeRequest::Command {
        argv,
        stdin,
        timeout_s: query.timeout_s,
        limit: query.max_output(),
    })
}

fn is_generated(secret: &Secret) -> bool {
    matches!(secret, Secret::Generated { .. })
}

/// Name of a step's job on its node. Includes the plugin, because step ids are unique only within a plugin.
pub fn job_id(plugin: &str, step: &str) -> String {
    format!("{plugin}.{step}")
}

/// Removes values that the manifest declares secret. Replaces the whole output if it is not valid JSON.
fn redact(query: &Query, stdout: Vec<u8>) -> Vec<u8> {
    if query.redact.is_empty() || stdout.is_empty() {
        return stdout;
    }
    let Ok(mut value) = serde_json::from_slice::<serde_json::Value>(&stdout) else {
        return b"(redacted: not valid JSON)".to_vec();
    };
    for pointer in &query.redact {
        if let Some(place) = value.pointer_mut(pointer) {
            *place = serde_json::Value::String("(redacted)".into());
        }
    }
    value.to_string().into_bytes()
}

fn lost() -> Problem {
    Problem::new("node.lost", "the node did not answer").retryable()
}
/// Why steps wait for a node with a conflict. Plugins repeat it in the reasons of these steps.
pub fn has_conflict(node: &str) -> String {
    format!("{node} has a conflict")
}

/// Whether the node did not answer. A missing program or permission is an answer.
pub(crate) fn is_nodes_fault(problem: &Problem) -> bool {
    problem.code.starts_with("node.")
        && problem.code != "node.denied"
        && problem.code != "node.unreadable"
}

/// Reads what a step and its undo need in the next round trip: generated secrets, files of other nodes, digests of
/// artifacts. Returns the names of the secrets.
pub(crate) fn request_contents<'a>(
    observer: &Observer,
    manifest: &Manifest,
    step: &'a Step,
) -> Vec<&'a str> {
    let actions = std::iter::once(&step.action).chain(&step.undo);
    let secrets = actions.flat_map(|action| match action {
        Action::File(file) => observer.want_content(manifest, &file.content, &step.node),
        Action::Command(command) | Action::Job(command) => {
            observer.want_secrets(manifest, &command.stdin, &step.node)
        }
        _ => vec![],
    });
    secrets.collect()
}
