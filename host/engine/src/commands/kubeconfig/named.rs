//! Named credentials. Each is a `ServiceAccount` with one token. It has one `ClusterRoleBinding`, or a `RoleBinding`
//! in each of its namespaces.
//!
//! Kubernetes stores them all, so every operator sees the same list. They take no lock, because a revocation must not
//! wait for an apply. Each command is safe to repeat.

use std::collections::BTreeMap;

use arcus_contract::inputs::KubernetesOffer;
use arcus_contract::text::quoted;
use arcus_node::Hidden;
use arcus_plan::manifest::Concern;
use jiff::Timestamp;
use serde::Serialize;
use serde_json::{Value, json};

use super::api::Api;
use super::limit::{self, Limit, Namespace, Violation};
use super::{for_other_machines, offer, rights};
use crate::cluster::site::Site;
use crate::model::error::{Error, Kind};

pub(super) const NAMESPACE: &str = "arcus-users";
/// Its value is the name of the credential. Arcus lists and deletes only objects that have it.
pub(super) const LABEL: &str = "arcus/credential";
const EXPIRES: &str = "arcus/expires";
const BINDINGS: &str = "clusterrolebindings,rolebindings";

/// A credential, without its token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NamedCredential {
    pub name: String,
    /// A `ClusterRole`.
    pub role: String,
    /// Where it has this role. Empty: everywhere.
    pub namespaces: Vec<String>,
    /// In UTC, as in RFC 3339.
    pub expires: String,
    pub expired: bool,
}

impl NamedCredential {
    /// The credentials of these bindings, by name.
    fn of(bindings: &[Value]) -> Vec<Self> {
        let mut all = BTreeMap::new();
        for binding in bindings {
            let metadata = &binding["metadata"];
            let (name, role) = (
                text(&metadata["labels"][LABEL]),
                text(&binding["roleRef"]["name"]),
            );
            let (expires, namespace) = (
                text(&metadata["annotations"][EXPIRES]),
                metadata["namespace"].as_str(),
            );
            // A `RoleBinding` must not hide a wider binding of the same name.
            let credential = all
                .entry((name, role, namespace.is_some()))
                .or_insert_with(|| Self {
                    name: name.into(),
                    role: role.into(),
                    namespaces: Vec::new(),
                    expires: expires.into(),
                    expired: expires
                        .parse()
                        .is_ok_and(|it: Timestamp| it < Timestamp::now()),
                });
            credential.namespaces.extend(namespace.map(String::from));
        }
        all.into_values().collect()
    }
}

/// A credential that can be created. Nothing has changed yet.
#[derive(Debug)]
pub struct Draft {
    name: String,
    role: String,
    limits: Vec<Limit>,
    /// They need the operator's consent.
    pub violations: Vec<Violation>,
}

impl Draft {
    /// The Pod Security level that each namespace will enforce.
    pub fn levels(&self) -> BTreeMap<&str, &'static str> {
        let limits = self.limits.iter();
        limits.map(|it| (it.namespace.as_str(), it.level)).collect()
    }

    fn bindings(&self, expires: &str) -> Vec<Value> {
        let name = &self.name;
        let everywhere = json!({
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "ClusterRoleBinding",
            "metadata": {
                "name": format!("{NAMESPACE}:{name}"),
                "labels": { LABEL: name },
                "annotations": { EXPIRES: expires },
            },
            "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": self.role },
            "subjects": [{ "kind": "ServiceAccount", "name": name, "namespace": NAMESPACE }],
        });
        if self.limits.is_empty() {
            return vec![everywhere];
        }
        let inside = |limit: &Limit| {
            let mut binding = everywhere.clone();
            binding["kind"] = "RoleBinding".into();
            binding["metadata"]["namespace"] = limit.namespace.as_str().into();
            binding
        };
        self.limits.iter().map(inside).collect()
    }
}

/// The credentials of a cluster, through a control plane whose API answers.
pub struct NamedCredentials<'a> {
    cluster: &'a str,
    offer: &'a KubernetesOffer,
    api: Api<'a>,
    /// As they were when the control plane answered.
    pub all: Vec<NamedCredential>,
}

impl<'a> NamedCredentials<'a> {
    pub(crate) async fn open(site: &'a Site) -> Result<Self, Error> {
        Self::through(site, offer(site)?).await
    }

    async fn through(site: &'a Site, offer: &'a KubernetesOffer) -> Result<Self, Error> {
        let mut manifests = site.plugins.instances.iter().map(|it| it.plugin.manifest());
        let installer = manifests.find(|it| it.concern == Concern::Kubernetes);
        let program = installer.and_then(|it| it.permissions.kubectl.as_deref());
        let mut failures = Vec::new();
        for node in &offer.nodes {
            let api = Api {
                fleet: &site.fleet,
                node,
                program: program.unwrap_or("kubectl"),
                kubeconfig: &offer.kubeconfig,
            };
            match api.list(BINDINGS, LABEL).await {
                Ok(bindings) => {
                    return Ok(Self {
                        cluster: &site.cluster.name,
                        offer,
                        api,
                        all: NamedCredential::of(&bindings),
                    });
                }
                Err(error) => failures.extend(error.troubles),
            }
        }
        Err(Error::many(Kind::Unreachable, failures))
    }

    /// Checks a new credential, and changes nothing. Without `namespaces`, it has its role everywhere.
    ///
    /// # Errors
    /// If a valid one has this name, or it would have rights outside its namespaces.
    pub async fn draft(
        &self,
        name: &str,
        role: &str,
        namespaces: &[String],
    ) -> Result<Draft, Error> {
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
        let mut draft = Draft {
            name: name.into(),
            role: role.into(),
            limits: Vec::new(),
            violations: Vec::new(),
        };
        if namespaces.is_empty() {
            return Ok(draft);
        }
        namespaces
            .iter()
            .try_for_each(|it| limit::refuse_system(it))?;
        let (objects, existing) = self.surroundings().await?;
        refuse_wider(rights::beyond(&objects, name, namespaces))?;
        for namespace in namespaces {
            if draft.limits.iter().all(|it| it.namespace != *namespace) {
                let limit = Limit::plan(&self.api, &existing, namespace).await?;
                draft.violations.extend(limit.violations(&self.api).await?);
                draft.limits.push(limit);
            }
        }
        Ok(draft)
    }

    /// Creates a credential, and returns it with its kubeconfig file. The API server can shorten the lifetime.
    ///
    /// # Errors
    /// If Kubernetes refuses, or does not enforce the limits of a namespace.
    pub async fn create(
        &self,
        draft: &Draft,
        lifetime_s: u64,
    ) -> Result<(NamedCredential, Hidden), Error> {
        let (api, name) = (&self.api, draft.name.as_str());
        let cluster = [
            "config",
            "view",
            "--minify",
            "--flatten",
            "--output=jsonpath={.clusters[0].cluster}",
        ];
        let cluster = api.json(&cluster).await?;
        for limit in &draft.limits {
            limit.enforce(api, &self.offer.version).await?;
        }
        // An interrupted revocation can have left the account. Its old token must not get the new role.
        self.delete(name).await?;
        api.apply(account(name)).await?;
        let duration = format!("--duration={lifetime_s}s");
        let words = [
            "create",
            "token",
            name,
            "--namespace",
            NAMESPACE,
            &duration,
            "--output=json",
        ];
        let issued: Value = api.json(&words).await?;
        // Until this last step, the token allows nothing.
        let bindings = draft.bindings(text(&issued["status"]["expirationTimestamp"]));
        let created = NamedCredential::of(&bindings).remove(0);
        if let Err(error) = api.apply(bindings).await {
            // Some bindings may exist, and would keep the name from the next attempt.
            let _ = self.delete(name).await;
            return Err(error);
        }
        let file = file(
            self.cluster,
            &cluster,
            draft,
            text(&issued["status"]["token"]),
        );
        Ok((created, for_other_machines(&file, &self.offer.api)))
    }

    /// How valid credentials can get out of their namespaces, after changes by others. One sentence for each way.
    ///
    /// # Errors
    /// If Kubernetes does not answer.
    pub async fn broken_limits(&self) -> Result<Vec<String>, Error> {
        let is_limited = |it: &&NamedCredential| !it.expired && !it.namespaces.is_empty();
        let mut found = Vec::new();
        if !self.all.iter().any(|it| is_limited(&it)) {
            return Ok(found);
        }
        let (objects, existing) = self.surroundings().await?;
        for credential in self.all.iter().filter(is_limited) {
            let (name, own) = (&credential.name, &credential.namespaces);
            let mut ways = rights::beyond(&objects, name, own);
            for namespace in existing.iter().filter(|it| own.contains(&it.metadata.name)) {
                ways.extend(namespace.lost_label());
            }
            let sentence = |way| format!("`{name}` is not limited to its namespaces: {way}");
            found.extend(ways.into_iter().map(sentence));
        }
        Ok(found)
    }

    /// Ends a credential. Its namespaces keep their limits, which others may need.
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

    async fn surroundings(&self) -> Result<(Vec<rights::Object>, Vec<Namespace>), Error> {
        let objects = self.api.list(rights::KINDS, "").await?;
        Ok((objects, self.api.list("namespaces", "").await?))
    }

    /// Returns whether anything existed. The bindings go first, because the API remembers a valid token for 10 s.
    async fn delete(&self, name: &str) -> Result<bool, Error> {
        let (selector, own) = (
            format!("--selector={LABEL}={name}"),
            format!("--namespace={NAMESPACE}"),
        );
        let mut existed = false;
        for (kinds, place) in [(BINDINGS, "--all-namespaces"), ("serviceaccounts", &own)] {
            let words = ["delete", kinds, place, &selector, "--output=name"];
            existed |= self
                .api
                .run(&words, String::new())
                .await?
                .stdout
                .contains(&b'/');
        }
        Ok(existed)
    }
}

fn refuse_wider(bindings: Vec<String>) -> Result<(), Error> {
    let detail = |binding| {
        let message = format!("the credential would not be limited to its namespaces: {binding}");
        Error::new(Kind::Input, "kubeconfig.wider-rights", message).troubles
    };
    Error::many(Kind::Input, bindings.into_iter().flat_map(detail).collect())
        .help("if nothing needs such a binding, delete it with `kubectl delete`; otherwise choose a namespace and a name that it does not apply to")
        .into_result()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn account(name: &str) -> Vec<Value> {
    vec![
        json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": NAMESPACE } }),
        json!({ "apiVersion": "v1", "kind": "ServiceAccount", "automountServiceAccountToken": false,
          "metadata": { "name": name, "namespace": NAMESPACE, "labels": { LABEL: name } } }),
    ]
}

/// `cluster`: server and authority, as the administrator's file has them.
fn file(cluster_name: &str, cluster: &Value, draft: &Draft, token: &str) -> Hidden {
    let name = &draft.name;
    let first = draft.limits.first();
    let namespace = first.map(|it| format!(", namespace: {}", quoted(&it.namespace)));
    let namespace = namespace.unwrap_or_default();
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
  context: {{ cluster: {cluster_name}, user: {user}{namespace} }}
current-context: {user}
"
    ))
}

#[cfg(test)]
mod tests;
