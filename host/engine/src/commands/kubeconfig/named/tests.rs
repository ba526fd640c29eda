//! The order of the requests, with canned answers of `kubectl`. The lab tests what a real API server makes of them.

use std::sync::{Arc, Mutex};

use arcus_contract::facts::{Fact, Output};
use arcus_node::{NodeRequest, NodeResponse};

use super::*;
use crate::testing::{TestEngine, answering};

const BASELINE: &str =
    "pods \"test\" is forbidden: violates PodSecurity \"baseline:latest\": hostPath volumes";

/// What the API server has and says.
#[derive(Default)]
struct Canned {
    /// Roles and bindings.
    rights: Vec<Value>,
    /// Of the namespaces `shop` and `blog`.
    labels: Value,
    pods: &'static str,
    /// For the dry run of a label.
    warnings: &'static str,
    /// Why it refuses a pod before the first change.
    refusal: &'static str,
    ignores_labels: bool,
}

impl Canned {
    /// Standard output and standard error. Only a refused pod has no output.
    fn answer(&self, line: &str, changes: &mut Vec<String>) -> (String, &str) {
        let list = |items: Value| (json!({ "items": items }).to_string(), "");
        let has = |words: &str| line.contains(words);
        let refusal = match () {
            () if has("get clusterrolebindings") => {
                let is_selected =
                    |it: &&Value| !has(LABEL) || it["metadata"]["labels"][LABEL].is_string();
                return list(self.rights.iter().filter(is_selected).cloned().collect());
            }
            () if has("get namespaces") => {
                let labels = self.labels.as_object().cloned().unwrap_or_default();
                let namespace = |name| json!({ "metadata": { "name": name, "labels": labels } });
                return list(json!(["shop", "blog"].map(namespace)));
            }
            () if has("get pods") => return (self.pods.into(), ""),
            () if has("config view") => {
                return (
                    json!({ "server": "https://127.0.0.1:6443" }).to_string(),
                    "",
                );
            }
            () if !has("--dry-run=server") => {
                changes.push(line.into());
                return (json!({ "status": { "token": "t0ken" } }).to_string(), "");
            }
            () if has("label namespace") => return ("labeled".into(), self.warnings),
            () if changes.is_empty() || self.ignores_labels => self.refusal,
            () if has("hostPath") => BASELINE,
            () => "ValidatingAdmissionPolicy 'arcus-limited-namespaces' denied request",
        };
        (
            if refusal.is_empty() { "created" } else { "" }.into(),
            refusal,
        )
    }

    async fn start(self) -> Cluster {
        let changes = Arc::new(Mutex::new(Vec::new()));
        let log = changes.clone();
        let transport = answering(move |_, request| {
            let line = match request {
                NodeRequest::Command { argv, stdin, .. } => {
                    format!("{} {stdin}", argv[4..].join(" "))
                }
                _ => return Err(crate::testing::not_simulated()),
            };
            let (stdout, stderr) = self.answer(&line, &mut log.lock().unwrap());
            Ok(NodeResponse::Fact(Fact::Query(Output {
                status: (stdout.is_empty() && !stderr.is_empty()).into(),
                stdout: stdout.into(),
                stderr: stderr.into(),
                truncated: false,
            })))
        });
        let offer = KubernetesOffer {
            version: "1.34.3".into(),
            api: "https://10.0.0.100:6443".into(),
            nodes: vec!["m1".into()],
            ..KubernetesOffer::default()
        };
        let engine = TestEngine::new(transport).await;
        Cluster {
            engine,
            offer,
            changes,
        }
    }
}

struct Cluster {
    engine: TestEngine,
    offer: KubernetesOffer,
    changes: Arc<Mutex<Vec<String>>>,
}

impl Cluster {
    async fn credentials(&self) -> NamedCredentials<'_> {
        NamedCredentials::through(self.engine.site(), &self.offer)
            .await
            .unwrap()
    }

    /// Also checks that a draft changes nothing.
    async fn draft(&self, name: &str, namespaces: &[&str]) -> Result<Draft, Error> {
        let namespaces = Vec::from_iter(namespaces.iter().map(ToString::to_string));
        let draft = self
            .credentials()
            .await
            .draft(name, "edit", &namespaces)
            .await;
        assert_eq!(self.changes(), "");
        draft
    }

    fn changes(&self) -> String {
        self.changes.lock().unwrap().join("\n")
    }
}

fn binding(name: &str, namespace: Option<&str>, year: u32) -> Value {
    let draft = Draft {
        name: name.into(),
        role: "view".into(),
        limits: vec![],
        violations: vec![],
    };
    let mut binding = draft.bindings(&format!("{year}-01-01T00:00:00Z")).remove(0);
    if let Some(namespace) = namespace {
        binding["metadata"]["namespace"] = namespace.into();
    }
    binding
}

fn by_hand(mut binding: Value) -> Value {
    binding["metadata"]["labels"] = json!({});
    binding
}

#[tokio::test]
async fn only_an_expired_name_is_given_again() {
    let rights = vec![
        binding("ann", Some("shop"), 2999),
        binding("bo", None, 2020),
    ];
    let cluster = Canned {
        rights,
        ..Canned::default()
    }
    .start()
    .await;
    let error = cluster.draft("ann", &[]).await.unwrap_err();
    assert_eq!(error.troubles[0].code, "kubeconfig.exists");
    cluster
        .draft("bo", &["shop"])
        .await
        .expect("its old binding will be deleted");
    let draft = cluster.draft("bo", &[]).await.unwrap();
    let (created, file) = cluster
        .credentials()
        .await
        .create(&draft, 600)
        .await
        .unwrap();
    let file = String::from_utf8_lossy(file.reveal());
    assert_eq!(
        (created.role.as_str(), created.namespaces.len()),
        ("edit", 0)
    );
    assert!(file.contains("token: t0ken") && file.contains("server: https://10.0.0.100:6443"));
    assert!(!file.contains("namespace") && !cluster.changes().contains("label namespace"));
}

#[tokio::test]
async fn a_limited_credential_is_bound_last_and_only_in_its_namespaces() {
    let cluster = Canned::default().start().await;
    let draft = cluster
        .draft("ann", &["shop", "blog", "shop"])
        .await
        .unwrap();
    let (created, file) = cluster
        .credentials()
        .await
        .create(&draft, 600)
        .await
        .unwrap();
    assert_eq!(created.namespaces, ["shop", "blog"]);
    assert!(String::from_utf8_lossy(file.reveal()).contains("namespace: \"shop\" }"));
    let changes = cluster.changes();
    let (before, last) = changes.rsplit_once('\n').unwrap();
    assert_eq!(before.matches("/enforce=baseline").count(), 2, "{changes}");
    assert_eq!(last.matches("\"RoleBinding\"").count(), 2, "{changes}");
    assert!(!changes.contains("ClusterRoleBinding"), "{changes}");
}

#[tokio::test]
async fn a_namespace_that_is_no_limit_is_refused() {
    let rights = vec![by_hand(binding("bo", Some("bank"), 2999))];
    let cluster = Canned {
        rights,
        ..Canned::default()
    }
    .start()
    .await;
    for (name, namespace, code) in [
        ("ann", "kube-system", "kubeconfig.system-namespace"),
        ("ann", "arcus-users", "kubeconfig.system-namespace"),
        ("ann", "default", "kubeconfig.system-namespace"),
        ("ann", "shpo", "kubeconfig.no-namespace"),
        ("bo", "blog", "kubeconfig.wider-rights"),
    ] {
        let error = cluster.draft(name, &["shop", namespace]).await.unwrap_err();
        assert_eq!(error.troubles[0].code, code, "{namespace}");
    }
}

#[tokio::test]
async fn a_stricter_level_stays() {
    let label = |level| json!({ "pod-security.kubernetes.io/enforce": level });
    for (labels, refusal, level) in [
        (label("restricted"), "", Some("restricted")),
        (label("privileged"), "", Some("baseline")),
        (
            json!({}),
            "violates PodSecurity \"restricted:latest\": restricted volume types",
            Some("restricted"),
        ),
        (json!({}), BASELINE, Some("baseline")),
        (
            json!({}),
            "is forbidden: failed quota: all: must specify cpu",
            Some("baseline"),
        ),
        (json!({}), "failed calling webhook \"sidecar\"", None),
    ] {
        let cluster = Canned {
            labels,
            refusal,
            ..Canned::default()
        }
        .start()
        .await;
        let draft = cluster.draft("ann", &["shop"]).await;
        assert_eq!(draft.ok().map(|it| it.levels()["shop"]), level, "{refusal}");
    }
}

#[tokio::test]
async fn every_running_pod_that_violates_the_level_is_named() {
    let canned = Canned {
        pods: "a {\"hostPID\":true}\nb {\"hostPID\":true}\nc {}\nd {}\n",
        warnings: "Warning: a (and 1 other pod): host namespaces\nWarning: d: a new rule\nWarning: ended: hostPort\n",
        ..Canned::default()
    };
    let draft = canned.start().await.draft("ann", &["shop"]).await.unwrap();
    let named = Vec::from_iter(
        draft
            .violations
            .iter()
            .map(|it| format!("{}: {}", it.pod, it.reasons)),
    );
    assert_eq!(named, ["a: hostPID", "b: hostPID", "d: a new rule"]);
}

#[tokio::test]
async fn an_exempt_namespace_is_refused() {
    let warnings =
        "Warning: namespace \"shop\" is exempt from Pod Security, and the policy will be ignored";
    let cluster = Canned {
        warnings,
        ..Canned::default()
    }
    .start()
    .await;
    let error = cluster.draft("ann", &["shop"]).await.unwrap_err();
    assert_eq!(error.troubles[0].code, "kubeconfig.not-enforced");
}

#[tokio::test(start_paused = true)]
async fn without_enforcement_there_is_no_credential() {
    let cluster = Canned {
        ignores_labels: true,
        ..Canned::default()
    }
    .start()
    .await;
    let draft = cluster.draft("ann", &["shop"]).await.unwrap();
    let error = cluster
        .credentials()
        .await
        .create(&draft, 600)
        .await
        .unwrap_err();
    assert_eq!(error.troubles[0].code, "kubeconfig.not-enforced");
    assert!(!cluster.changes().contains("ann"), "{}", cluster.changes());
}

#[tokio::test]
async fn the_list_has_the_namespaces_and_what_has_broken_their_limit() {
    let rights = vec![
        binding("ann", Some("blog"), 2999),
        binding("ann", Some("shop"), 2999),
        by_hand(binding("ann", None, 2999)),
        binding("bo", None, 2999),
    ];
    let cluster = Canned {
        rights,
        ..Canned::default()
    }
    .start()
    .await;
    let credentials = cluster.credentials().await;
    let places = Vec::from_iter(credentials.all.iter().map(|it| it.namespaces.join(",")));
    assert_eq!(places, ["blog,shop", ""]);
    let broken = credentials.broken_limits().await.unwrap();
    assert_eq!(broken.len(), 3, "{broken:?}");
    assert!(
        broken[0].ends_with("the role `view` in all namespaces"),
        "{broken:?}"
    );
    assert!(broken[1].contains("`shop` lacks the label"), "{broken:?}");
}
