//! Runs `kubectl` as the administrator, on one control plane.

use arcus_contract::facts::{Fact, Output};
use arcus_contract::types::Problem;
use arcus_node::{MAX_OUTPUT, NodeRequest, NodeResponse};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::cluster::nodes::{Fleet, PATIENCE_S};
use crate::model::error::{Error, ErrorDetail, Kind};

pub struct Api<'a> {
    pub fleet: &'a Fleet,
    pub node: &'a str,
    pub program: &'a str,
    pub kubeconfig: &'a str,
}

impl Api<'_> {
    pub async fn apply(&self, objects: Vec<Value>) -> Result<(), Error> {
        let list = serde_json::json!({ "apiVersion": "v1", "kind": "List", "items": objects });
        let words = ["apply", "--server-side", "--validate=false", "--filename=-"];
        self.run(&words, list.to_string()).await.map(drop)
    }

    /// The objects of these kinds in all namespaces.
    pub async fn list<T: DeserializeOwned>(
        &self,
        kinds: &str,
        selector: &str,
    ) -> Result<Vec<T>, Error> {
        #[derive(serde::Deserialize)]
        struct List<T> {
            items: Vec<T>,
        }
        let selector = format!("--selector={selector}");
        let words = ["get", kinds, "--all-namespaces", &selector, "--output=json"];
        Ok(self.json::<List<T>>(&words).await?.items)
    }

    pub async fn json<T: DeserializeOwned>(&self, words: &[&str]) -> Result<T, Error> {
        let output = self.run(words, String::new()).await?;
        serde_json::from_slice(&output.stdout).map_err(|_| self.not_understood(words))
    }

    /// The whole output of a command that must succeed.
    pub async fn run(&self, words: &[&str], stdin: String) -> Result<Output, Error> {
        match self.attempt(words, stdin).await? {
            output if output.truncated => Err(self.failed(words, "its output is too long")),
            output if output.status == 0 => Ok(output),
            output => Err(self.failed(words, &last_line(&output))),
        }
    }

    /// The output of a command that may fail.
    pub async fn attempt(&self, words: &[&str], stdin: String) -> Result<Output, Error> {
        let (program, timeout) = (self.program, "--request-timeout=10s");
        let argv = [&[program, "--kubeconfig", self.kubeconfig, timeout], words].concat();
        let look = NodeRequest::Command {
            argv: argv.into_iter().map(String::from).collect(),
            stdin,
            timeout_s: PATIENCE_S,
            limit: MAX_OUTPUT,
        };
        match self.fleet.look_one(self.node, look).await {
            Ok(NodeResponse::Fact(Fact::Query(output))) => Ok(output),
            Ok(_) => Err(self.not_understood(words)),
            Err(problem) => Err(Error::one(
                Kind::Unreachable,
                ErrorDetail::of(None, problem),
            )),
        }
    }

    pub fn not_understood(&self, words: &[&str]) -> Error {
        self.failed(words, "its output is not understood")
    }

    pub fn failed(&self, words: &[&str], why: &str) -> Error {
        let problem = Problem::new("kubeconfig.failed", format!("`kubectl {}` failed: {why}", words[0]))
            .on(self.node)
            .help("`arcus status` shows whether the API answers; named credentials need Kubernetes 1.24 or later");
        Error::one(Kind::Step, ErrorDetail::of(None, problem))
    }
}

/// Why `kubectl` has failed.
pub fn last_line(output: &Output) -> String {
    let said = String::from_utf8_lossy(&output.stderr);
    said.trim().lines().next_back().unwrap_or_default().into()
}
