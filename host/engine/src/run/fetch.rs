//! Copies a file from a node to the local machine, in pieces, because an answer has a maximum size.

use arcus_contract::actions::{Fetch, Step};
use arcus_contract::facts::{Fact, FileProbe, Probe};
use arcus_contract::types::Problem;
use arcus_node::{NodeRequest, NodeResponse};
use cap_std::fs::Dir;
use sha2::{Digest as _, Sha256};

use crate::cluster::nodes::Fleet;
use crate::cluster::secrets::store::SecretStore;
use crate::local::fetched::FetchedFiles;
use crate::local::folder::open_state;

/// Size of one piece, in bytes.
const PIECE: u32 = 4 << 20;

/// Fetches files into the folder of a cluster file.
pub struct Fetcher<'a> {
    pub folder: &'a Dir,
    pub fleet: &'a Fleet,
    pub store: &'a SecretStore,
}

impl Fetcher<'_> {
    /// Fetches a file, compares its digest, and returns its local path.
    ///
    /// # Errors
    /// If the node cannot read it, it changes meanwhile, or it cannot be stored locally.
    pub async fn fetch(&self, run: &str, step: &Step, fetch: &Fetch) -> Result<String, Problem> {
        let state = open_state(self.folder)
            .map_err(|error| step.problem("fetch.not-kept", error.to_string()))?;
        let mut local_file = FetchedFiles::begin(&state, run, &step.node, &fetch.name)
            .map_err(|error| not_stored(step, fetch, &error))?;
        match self.copy(step, fetch, &mut local_file).await {
            Ok(sha256) => {
                let (kept, place) = local_file
                    .end(sha256)
                    .map_err(|error| not_stored(step, fetch, &error))?;
                self.store.keep(&step.node, &fetch.name, kept);
                Ok(place)
            }
            Err(problem) => {
                local_file.discard();
                Err(problem)
            }
        }
    }

    /// Copies the file piece by piece, and returns its digest.
    async fn copy(
        &self,
        step: &Step,
        fetch: &Fetch,
        local_file: &mut FetchedFiles,
    ) -> Result<String, Problem> {
        let before = self.fact(step, fetch).await?;
        let mut digest = Sha256::new();
        for number in 0_u64.. {
            let argv = [
                "dd".to_owned(),
                format!("if={}", fetch.path),
                format!("bs={PIECE}"),
                format!("skip={number}"),
                "count=1".into(),
                "iflag=nofollow".into(),
                "status=none".into(),
            ];
            let look = NodeRequest::Command {
                argv: argv.to_vec(),
                stdin: String::new(),
                timeout_s: 60,
                limit: PIECE,
            };
            let NodeResponse::Fact(Fact::Query(output)) =
                self.fleet.look_one(&step.node, look).await?
            else {
                return Err(wrong_answer(step));
            };
            if output.status != 0 || output.truncated {
                let why = String::from_utf8_lossy(&output.stderr);
                let message = format!("{} cannot be read: {}", fetch.path, why.trim());
                return Err(step.problem("fetch.unreadable", message));
            }
            digest.update(&output.stdout);
            local_file
                .write(&output.stdout)
                .map_err(|error| not_stored(step, fetch, &error))?;
            if output.stdout.len() < PIECE as usize {
                break;
            }
        }
        let sha256 = hex::encode(digest.finalize());
        // Ensures that all pieces come from the same version of the file.
        let after = self.fact(step, fetch).await?;
        if after != before || (!after.0.is_empty() && after.0 != sha256) {
            let message = format!(
                "{} changed while it was fetched; run `arcus apply` again",
                fetch.path
            );
            return Err(step.problem("fetch.changed", message));
        }
        Ok(sha256)
    }

    /// Digest and size of the file on the node.
    async fn fact(&self, step: &Step, fetch: &Fetch) -> Result<(String, u64), Problem> {
        // Requests one byte of content: a probe with content does not follow symbolic links of other users.
        let look = NodeRequest::Probe(Probe::File(FileProbe {
            path: fetch.path.clone(),
            content: 1,
        }));
        match self.fleet.look_one(&step.node, look).await? {
            NodeResponse::Fact(Fact::File(Some(fact))) => Ok((fact.sha256, fact.size_bytes)),
            NodeResponse::Fact(Fact::File(None)) => {
                Err(step.problem("fetch.nothing", format!("{} does not exist", fetch.path)))
            }
            _ => Err(wrong_answer(step)),
        }
    }
}

fn not_stored(step: &Step, fetch: &Fetch, error: &std::io::Error) -> Problem {
    let message = format!("cannot store {} on this machine: {error}", fetch.name);
    step.problem("fetch.not-kept", message)
}

fn wrong_answer(step: &Step) -> Problem {
    step.problem("answer.shape", "the node's answer does not match the probe")
}
