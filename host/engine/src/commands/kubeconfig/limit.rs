//! Makes a namespace a limit for its users: none of its pods gets at a node, or at the storage of others.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::api::{Api, last_line};
use super::baseline::{self, NETWORK_VOLUMES};
use super::rights::Metadata;
use crate::model::error::{Error, Kind};

const ENFORCE: &str = "pod-security.kubernetes.io/enforce";
const WARN: &str = "pod-security.kubernetes.io/warn";
/// The label of the namespaces to which [`POLICY`] applies.
const LIMITED: &str = "arcus/limited";
const POLICY: &str = "arcus-limited-namespaces";
/// How long the API server may take to notice a label or a policy.
const NOTICED: Duration = Duration::from_secs(30);
const BY_POD_SECURITY: &str = "violates PodSecurity";
const TRY_POD: [&str; 4] = [
    "create",
    "--dry-run=server",
    "--validate=false",
    "--filename=-",
];

/// A running pod that its namespace will not start again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Violation {
    pub namespace: String,
    pub pod: String,
    pub reasons: String,
}

#[derive(Deserialize)]
pub struct Namespace {
    pub metadata: Metadata,
}

impl Namespace {
    /// The level that its label enforces, if that is enough for a limit.
    fn level(&self) -> Option<&'static str> {
        let label = self.metadata.labels.get(ENFORCE)?;
        ["baseline", "restricted"]
            .into_iter()
            .find(|it| it == label)
    }

    /// What somebody has removed of its limit.
    pub fn lost_label(&self) -> Option<String> {
        let Metadata { name, labels, .. } = &self.metadata;
        let label = match self.level() {
            None => format!("{ENFORCE}=baseline"),
            Some(_) if labels.get(LIMITED).is_some_and(|it| it == "true") => return None,
            Some(_) => format!("{LIMITED}=true"),
        };
        Some(format!("the namespace `{name}` lacks the label {label}"))
    }
}

/// What a namespace will enforce.
#[derive(Debug)]
pub struct Limit {
    pub namespace: String,
    pub level: &'static str,
    /// With `warn`, `kubectl` says at once that the pods of a Deployment will be refused.
    lacks_warning: bool,
}

/// Refuses the namespaces of Kubernetes and of Arcus. `default` has the Service through which all pods reach the API.
pub fn refuse_system(namespace: &str) -> Result<(), Error> {
    if namespace != "default"
        && !["kube-", "arcus-"]
            .iter()
            .any(|it| namespace.starts_with(it))
    {
        return Ok(());
    }
    let message =
        format!("the namespace `{namespace}` has objects on which the whole cluster depends");
    Err(
        Error::new(Kind::Input, "kubeconfig.system-namespace", message)
            .help("give the application a namespace of its own: `kubectl create namespace NAME`"),
    )
}

impl Limit {
    /// Changes nothing. `all`: the namespaces of the cluster.
    pub async fn plan(api: &Api<'_>, all: &[Namespace], name: &str) -> Result<Self, Error> {
        let Some(namespace) = all.iter().find(|it| it.metadata.name == name) else {
            let message = format!("there is no namespace `{name}`");
            let help = format!("correct the name, or first run `kubectl create namespace {name}`");
            return Err(Error::new(Kind::Input, "kubeconfig.no-namespace", message).help(help));
        };
        let level = match namespace.level() {
            Some(level) => level,
            None => at_least_baseline(api, name).await?,
        };
        Ok(Self {
            namespace: name.into(),
            level,
            lacks_warning: !namespace.metadata.labels.contains_key(WARN),
        })
    }

    /// Changes nothing.
    pub async fn violations(&self, api: &Api<'_>) -> Result<Vec<Violation>, Error> {
        let words = [
            "get",
            "pods",
            "--namespace",
            &self.namespace,
            "--field-selector=status.phase!=Succeeded,status.phase!=Failed",
            r#"--output=jsonpath={range .items[*]}{.metadata.name} {.spec}{"\n"}{end}"#,
        ];
        let listed = api.run(&words, String::new()).await?.stdout;
        let mut pods = BTreeMap::new();
        for line in String::from_utf8_lossy(&listed).lines() {
            let (name, spec) = line.split_once(' ').unwrap_or_default();
            let spec = serde_json::from_str(spec).map_err(|_| api.not_understood(&words))?;
            pods.insert(name.to_owned(), baseline::violations(&spec).join(", "));
        }
        let warnings = self.label(api, "--dry-run=server").await?;
        if warnings.contains("is exempt from Pod Security") {
            return Err(self.not_enforced(Kind::Input, "it exempts that namespace"));
        }
        // A newer Kubernetes can have more rules. It writes `Warning: POD (and 2 other pods): REASONS`.
        for line in warnings.lines() {
            if let [_, who, why] = Vec::from_iter(line.splitn(3, ": "))[..]
                && let Some(reasons) = who.split(' ').next().and_then(|it| pods.get_mut(it))
                && reasons.is_empty()
            {
                *reasons = why.into();
            }
        }
        pods.retain(|_, reasons| !reasons.is_empty());
        let violation = |(pod, reasons)| Violation {
            namespace: self.namespace.clone(),
            pod,
            reasons,
        };
        Ok(pods.into_iter().map(violation).collect())
    }

    /// Returns when the API server refuses forbidden pods. `version`: that of Kubernetes.
    pub async fn enforce(&self, api: &Api<'_>, version: &str) -> Result<(), Error> {
        self.label(api, "--dry-run=none").await?;
        self.until_refused(api, host_path(), BY_POD_SECURITY)
            .await?;
        let minor = version.split('.').nth(1).and_then(|it| it.parse().ok());
        // Earlier versions have no such policies.
        if minor.is_none_or(|minor: u32| minor >= 30) {
            api.apply(policy()).await?;
            let volume =
                json!({ "name": "test", "nfs": { "server": "test.invalid", "path": "/" } });
            // `restricted` refuses this pod before the policy sees it.
            if self.level != "restricted" {
                self.until_refused(api, volume, POLICY).await?;
            }
        }
        Ok(())
    }

    /// Returns the warnings of the API server.
    async fn label(&self, api: &Api<'_>, dry_run: &str) -> Result<String, Error> {
        let labels = [(LIMITED, "true"), (ENFORCE, self.level), (WARN, self.level)];
        let labels = labels
            .into_iter()
            .filter(|it| it.0 != WARN || self.lacks_warning);
        let labels = Vec::from_iter(labels.map(|(key, value)| format!("{key}={value}")));
        let mut words = vec![
            "label",
            "namespace",
            &self.namespace,
            "--overwrite",
            dry_run,
        ];
        words.extend(labels.iter().map(String::as_str));
        let output = api.run(&words, String::new()).await?;
        Ok(String::from_utf8_lossy(&output.stderr).into_owned())
    }

    /// A label proves nothing: the API server can exempt a user, or run without the admission plugin.
    async fn until_refused(&self, api: &Api<'_>, volume: Value, by: &str) -> Result<(), Error> {
        let deadline = Instant::now() + NOTICED;
        loop {
            let answer = match refusal(api, &self.namespace, &volume).await? {
                Some(why) if why.contains(by) => return Ok(()),
                Some(why) => format!("it answers: {why}"),
                None => "it accepts the pod".into(),
            };
            if Instant::now() >= deadline {
                let why = format!("in a dry run of a pod with the volume {volume}, {answer}");
                return Err(self.not_enforced(Kind::Step, &why));
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }

    fn not_enforced(&self, kind: Kind, why: &str) -> Error {
        let message = format!(
            "no credential was created, because the API server does not enforce the limits of `{}`: {why}",
            self.namespace
        );
        Error::new(kind, "kubeconfig.not-enforced", message).help(
            "turn on its admission plugins PodSecurity and ValidatingAdmissionPolicy, and exempt neither this namespace nor the administrator",
        )
    }
}

/// Without a label, the default of the API server applies. That can be `restricted`, as with RKE2's profile `cis`.
async fn at_least_baseline(api: &Api<'_>, namespace: &str) -> Result<&'static str, Error> {
    // Policies, webhooks and quotas see only pods that Pod Security has accepted.
    let has_passed = |why: &str| why.contains(" denied ") || why.contains(" quota: ");
    match refusal(api, namespace, &host_path()).await? {
        Some(why) if why.contains(&format!("{BY_POD_SECURITY} \"restricted")) => Ok("restricted"),
        Some(why) if !why.contains(BY_POD_SECURITY) && !has_passed(&why) => {
            Err(api.failed(&TRY_POD, &why))
        }
        _ => Ok("baseline"),
    }
}

fn host_path() -> Value {
    json!({ "name": "test", "hostPath": { "path": "/" } })
}

/// Why the API server refuses a pod with this volume in a dry run. `None`: it accepts the pod.
async fn refusal(api: &Api<'_>, namespace: &str, volume: &Value) -> Result<Option<String>, Error> {
    let pod = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "generateName": "arcus-test-", "namespace": namespace },
        "spec": { "containers": [{ "name": "test", "image": "test" }], "volumes": [volume] },
    });
    let output = api.attempt(&TRY_POD, pod.to_string()).await?;
    Ok((output.status != 0).then(|| last_line(&output)))
}

/// Refuses two ways out that `baseline` leaves open. With `externalIPs`, a Service gets the traffic for any address.
fn policy() -> Vec<Value> {
    let is_network = NETWORK_VOLUMES
        .map(|it| format!("has(it.{it})"))
        .join(" || ");
    let rule = |resource: &str, operations: &[&str]| json!({ "apiGroups": [""], "apiVersions": ["v1"], "resources": [resource], "operations": operations });
    let object = |kind: &str, spec: Value| json!({ "apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": { "name": POLICY }, "spec": spec });
    let policy = json!({
        "matchConstraints": {
            "namespaceSelector": { "matchLabels": { LIMITED: "true" } },
            "resourceRules": [rule("pods", &["CREATE"]), rule("services", &["CREATE", "UPDATE"])],
        },
        "validations": [{
            "expression": format!("!dyn(object.spec).?volumes.orValue([]).exists(it, {is_network})"),
            "message": "pods of this namespace reach network storage only through a PersistentVolumeClaim",
        }, {
            "expression": "dyn(object.spec).?externalIPs.orValue([]).all(it, oldObject != null && it in dyn(oldObject.spec).?externalIPs.orValue([]))",
            "message": "Services of this namespace get no new externalIPs; use the type LoadBalancer",
        }],
    });
    let binding = json!({ "policyName": POLICY, "validationActions": ["Deny"] });
    vec![
        object("ValidatingAdmissionPolicy", policy),
        object("ValidatingAdmissionPolicyBinding", binding),
    ]
}
