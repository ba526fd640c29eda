//! Named credentials. Each is a `ServiceAccount` with one token and one `ClusterRoleBinding`.
//!
//! Kubernetes stores them all, so every operator sees the same list. They take no lock, because a revocation must not
//! wait for an apply. Each command is safe to repeat.

use arcus_contract::facts::Fact;
use arcus_contract::text::quoted;
use arcus_contract::types::Problem;
use arcus_node::{Hidden, MAX_OUTPUT, NodeRequest, NodeResponse};
use arcus_plan::manifest::Concern;
use jiff::Timestamp;
use serde::Serialize;
use serde_json::{Value, json};

use super::{for_other_machines, offer};
use crate::cluster::nodes::PATIENCE_S;
use crate::cluster::site::Site;
use crate::model::error::{Error, ErrorDetail, Kind};

const NAMESPACE: &str = "arcus-users";
/// Its value is the name of the credential. Arcus lists and deletes only objects that have it.
const LABEL: &str = "arcus/credential";
const EXPIRES: &str = "arcus/expires";

/// A credential, without its token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NamedCredential {
    pub name: String,
    /// A `ClusterRole`.
    pub role: String,
    /// In UTC, as in RFC 3339.
    pub expires: String,
    pub expired: bool,
}

impl NamedCredential {
    fn of(binding: &Value) -> Self {
        let expires = text(&binding["metadata"]["annotations"][EXPIRES]);
        Self {
            name: text(&binding["metadata"]["labels"][LABEL]).into(),
            role: text(&binding["roleRef"]["name"]).into(),
            expires: expires.into(),
            expired: expires
                .parse()
                .is_ok_and(|it: Timestamp| it < Timestamp::now()),
        }
    }
}

/// The credentials of a cluster, through a control plane whose API answers.
pub struct NamedCredentials<'a> {
    site: &'a Site,
    node: &'a str,
    api: &'a str,
    kubectl: [&'a str; 4],
    /// As they were when the control plane answered.
    pub all: Vec<NamedCredential>,
}

impl<'a> NamedCredentials<'a> {
    pub(crate) async fn open(site: &'a Site) -> Result<Self, Error> {
        let offer = offer(site)?;
        let mut manifests = site.plugins.instances.iter().map(|it| it.plugin.manifest());
        let installer = manifests.find(|it| it.concern == Concern::Kubernetes);
        let program = installer.and_then(|it| it.permissions.kubectl.as_deref());
        let mut failures = Vec::new();
        for node in &offer.nodes {
            let mut this = Self {
                site,
                node,
                api: &offer.api,
                kubectl: [
                    program.unwrap_or("kubectl"),
                    "--kubeconfig",
                    &offer.kubeconfig,
                    "--request-timeout=10s",
                ],
                all: Vec::new(),
            };
            match this
                .json(&[
                    "get",
                    "clusterrolebindings",
                    "--selector",
                    LABEL,
                    "--output=json",
                ])
                .await
            {
                Ok(list) => {
                    let bindings = list["items"].as_array().into_iter().flatten();
                    this.all = bindings.map(NamedCredential::of).collect();
                    return Ok(this);
                }
                Err(error) => failures.extend(error.troubles),
            }
        }
        Err(Error::many(Kind::Unreachable, failures))
    }

    /// Creates a credential, and returns it with its kubeconfig file. The API server can shorten the lifetime.
    ///
    /// # Errors
    /// If a valid one has this name, or Kubernetes refuses.
    pub async fn create(
        &self,
        name: &str,
        role: &str,
        lifetime_s: u64,
    ) -> Result<(NamedCredential, Hidden), Error> {
        if let Some(old) = self.all.iter().find(|it| it.name == name && !it.expired) {
            let message = format!(
                "the credential `{name}` exists, and is valid until {}",
                old.expires
            );
            return Err(
                Error::new(Kind::Input, "kubeconfig.exists", message).help(format!(
                    "choose another name, or first run `arcus kubeconfig revoke {name}`"
                )),
            );
        }
        let cluster = [
            "config",
            "view",
            "--minify",
            "--flatten",
            "--output=jsonpath={.clusters[0].cluster}",
        ];
        let cluster = self.json(&cluster).await?;
        // An interrupted revocation can have left the account. Its old token must not get the new role.
        self.delete(name).await?;
        self.apply(&account(name)).await?;
        let duration = format!("--duration={lifetime_s}s");
        let issued = self
            .json(&["create", "token", name, &duration, "--output=json"])
            .await?;
        // Until this last step, the token allows nothing.
        let binding = binding(name, role, text(&issued["status"]["expirationTimestamp"]));
        self.apply(&binding).await?;
        let file = file(
            &self.site.cluster.name,
            &cluster,
            name,
            text(&issued["status"]["token"]),
        );
        Ok((
            NamedCredential::of(&binding),
            for_other_machines(&file, self.api),
        ))
    }

    /// Ends a credential.
    ///
    /// # Errors
    /// If none has this name, or Kubernetes refuses.
    pub async fn revoke(&self, name: &str) -> Result<(), Error> {
        if self.delete(name).await? || self.all.iter().any(|it| it.name == name) {
            return Ok(());
        }
        let message = format!("there is no credential `{name}`");
        Err(Error::new(Kind::Input, "kubeconfig.unknown", message)
            .help("`arcus kubeconfig list` shows the names"))
    }

    /// Returns whether anything existed. The binding goes first, because the API remembers a valid token for 10 s.
    async fn delete(&self, name: &str) -> Result<bool, Error> {
        let selector = format!("--selector={LABEL}={name}");
        let words = [
            "delete",
            "clusterrolebindings,serviceaccounts",
            &selector,
            "--output=name",
        ];
        Ok(self.run(&words, String::new()).await?.contains(&b'/'))
    }

    async fn apply(&self, object: &Value) -> Result<(), Error> {
        let words = ["apply", "--server-side", "--validate=false", "--filename=-"];
        self.run(&words, object.to_string()).await.map(drop)
    }

    async fn json(&self, words: &[&str]) -> Result<Value, Error> {
        let output = self.run(words, String::new()).await?;
        serde_json::from_slice(&output).map_err(|_| self.failed(words, "its output is not JSON"))
    }

    async fn run(&self, words: &[&str], stdin: String) -> Result<Vec<u8>, Error> {
        let argv = [&self.kubectl[..], &["--namespace", NAMESPACE], words].concat();
        let look = NodeRequest::Command {
            argv: argv.into_iter().map(String::from).collect(),
            stdin,
            timeout_s: PATIENCE_S,
            limit: MAX_OUTPUT,
        };
        match self.site.fleet.look_one(self.node, look).await {
            Ok(NodeResponse::Fact(Fact::Query(output))) if output.status == 0 => Ok(output.stdout),
            Ok(NodeResponse::Fact(Fact::Query(output))) => {
                let said = String::from_utf8_lossy(&output.stderr);
                Err(self.failed(words, said.trim().lines().next_back().unwrap_or_default()))
            }
            Ok(_) => Err(self.failed(words, "the node's answer is not understood")),
            Err(problem) => Err(Error::one(
                Kind::Unreachable,
                ErrorDetail::of(None, problem),
            )),
        }
    }

    fn failed(&self, words: &[&str], why: &str) -> Error {
        let problem = Problem::new("kubeconfig.failed", format!("`kubectl {}` failed: {why}", words[0]))
            .on(self.node)
            .help("`arcus status` shows whether the API answers; named credentials need Kubernetes 1.24 or later");
        Error::one(Kind::Step, ErrorDetail::of(None, problem))
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn account(name: &str) -> Value {
    json!({ "apiVersion": "v1", "kind": "List", "items": [
        { "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": NAMESPACE } },
        { "apiVersion": "v1", "kind": "ServiceAccount", "automountServiceAccountToken": false,
          "metadata": { "name": name, "labels": { LABEL: name } } },
    ]})
}

fn binding(name: &str, role: &str, expires: &str) -> Value {
    json!({
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "ClusterRoleBinding",
        "metadata": {
            "name": format!("{NAMESPACE}:{name}"),
            "labels": { LABEL: name },
            "annotations": { EXPIRES: expires },
        },
        "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role },
        "subjects": [{ "kind": "ServiceAccount", "name": name, "namespace": NAMESPACE }],
    })
}

/// `cluster`: server and authority, as the administrator's file has them.
fn file(cluster_name: &str, cluster: &Value, name: &str, token: &str) -> Hidden {
    let (user, cluster_name) = (
        quoted(&format!("{name}@{cluster_name}")),
        quoted(cluster_name),
    );
    let (server, authority) = (
        text(&cluster["server"]),
        text(&cluster["certificate-authority-data"]),
    );
    Hidden::from(format!(
        "apiVersion: v1
kind: Config
clusters:
- name: {cluster_name}
  cluster:
    server: {server}
    certificate-authority-data: {authority}
users:
- name: {user}
  user:
    token: {token}
contexts:
- name: {user}
  context: {{ cluster: {cluster_name}, user: {user} }}
current-context: {user}
"
    ))
}

#[cfg(test)]
mod tests {
    use arcus_contract::facts::Output;

    use super::*;
    use crate::testing::{TestEngine, answering};

    #[tokio::test]
    async fn only_an_expired_name_is_given_again() {
        let transport = answering(|_, _| {
            let stdout =
                json!({ "server": "https://127.0.0.1:6443", "status": { "token": "t0ken" } });
            Ok(NodeResponse::Fact(Fact::Query(Output {
                status: 0,
                stdout: stdout.to_string().into(),
                stderr: vec![],
                truncated: false,
            })))
        });
        let engine = TestEngine::new(transport).await;
        let until = |name, time| NamedCredential::of(&binding(name, "view", time));
        let credentials = NamedCredentials {
            site: engine.site(),
            node: "m1",
            api: "https://10.0.0.100:6443",
            kubectl: ["kubectl"; 4],
            all: vec![
                until("ann", "2999-01-01T00:00:00Z"),
                until("bo", "2020-01-01T00:00:00Z"),
            ],
        };
        let error = credentials.create("ann", "edit", 600).await.unwrap_err();
        assert_eq!(error.troubles[0].code, "kubeconfig.exists");
        let (created, file) = credentials.create("bo", "edit", 600).await.unwrap();
        let file = String::from_utf8_lossy(file.reveal());
        assert_eq!(created.role, "edit");
        assert!(file.contains("token: t0ken") && file.contains("server: https://10.0.0.100:6443"));
    }
}
