//! The commands that read a list from Kubernetes, and their output.

use arcus_contract::facts::ObjectsProbe;
use arcus_node::{MAX_OUTPUT, NodeRequest};
use arcus_plan::objects::{IS_READY, SECRETS};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::cluster::nodes::PATIENCE_S;
use crate::cluster::prerequisites::GatedProbe;

/// The data of Secrets must not leave the node, so `kubectl` prints only these fields.
const SECRET_LINES: &str = r#"--output=jsonpath={range .items[*]}{.metadata.namespace} {.metadata.name} {.metadata.labels}{"\n"}{end}"#;

/// `kubectl` on a node, with the options that choose the API server.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Login {
    pub node: String,
    kubectl: Vec<String>,
}

/// A list in the API. Probes that differ only in their fields have the same one.
#[derive(PartialEq)]
pub struct Source {
    pub login: Login,
    resource: String,
    namespace: Option<String>,
    labels: String,
    fields: String,
}

/// A part of a list.
#[derive(Deserialize)]
pub struct Page {
    /// Some servers write an empty list as `null`.
    #[serde(deserialize_with = "Option::deserialize")]
    pub items: Option<Vec<Value>>,
    pub metadata: Value,
}

impl Login {
    /// Reads all paths through one proxy. Each start of `kubectl` takes a tenth of a second.
    pub fn by_proxy(&self, paths: impl Iterator<Item = String>) -> GatedProbe {
        let script = ["sh", "-c", include_str!("read.sh"), "read"].map(String::from);
        let look = NodeRequest::Command {
            argv: [&script, &self.kubectl[..]].concat(),
            stdin: String::from_iter(paths.map(|it| format!("url = \"http://localhost{it}\"\n"))),
            // The script limits its own time. With this limit, it gets no second attempt.
            timeout_s: PATIENCE_S,
            limit: MAX_OUTPUT,
        };
        GatedProbe::plain(self.node.clone(), look)
    }

    /// Has the default limits of a query, so that it shares its answer with equal queries of the plugins.
    pub fn is_ready(&self) -> NodeRequest {
        self.command(&IS_READY, 10, 64 << 10)
    }

    fn get(&self, arguments: &[&str]) -> GatedProbe {
        let arguments = [&["--request-timeout=10s", "get"], arguments].concat();
        GatedProbe {
            node: self.node.clone(),
            look: self.command(&arguments, 20, MAX_OUTPUT),
            needs: Some(self.is_ready()),
        }
    }

    fn command(&self, arguments: &[&str], timeout_s: u32, limit: u32) -> NodeRequest {
        let arguments = arguments.iter().map(ToString::to_string);
        NodeRequest::Command {
            argv: self.kubectl.iter().cloned().chain(arguments).collect(),
            stdin: String::new(),
            timeout_s,
            limit,
        }
    }
}

impl Source {
    pub fn new(node: &str, mut kubectl: Vec<String>, probe: &ObjectsProbe) -> Self {
        if let Some(port) = probe.local_port {
            // The certificate of an API server has this name, but not always this address.
            kubectl.push(format!("--server=https://127.0.0.1:{port}"));
            kubectl.push("--tls-server-name=kubernetes".into());
        }
        let node = node.to_owned();
        Self {
            login: Login { node, kubectl },
            resource: probe.api_resource.clone(),
            namespace: probe.namespace.clone(),
            labels: probe.label_selector.clone(),
            fields: probe.field_selector.clone(),
        }
    }

    pub fn has_secrets(&self) -> bool {
        self.resource == SECRETS
    }

    /// The path of the page that begins at `token`.
    pub fn path(&self, size: u32, token: &str) -> String {
        let (version, plural) = self.resource.rsplit_once('/').unwrap_or_default();
        let root = if version == "v1" { "api" } else { "apis" };
        let namespace = self.namespace.iter().map(|it| format!("/namespaces/{it}"));
        let namespace = String::from_iter(namespace);
        let mut path = format!("/{root}/{version}{namespace}/{plural}?limit={size}");
        let options = [
            ("labelSelector", &*self.labels),
            ("fieldSelector", &self.fields),
            ("continue", token),
        ];
        for (key, value) in options.iter().filter(|(_, value)| !value.is_empty()) {
            path += &format!("&{key}=");
            path.extend(value.bytes().map(|it| format!("%{it:02X}")));
        }
        path
    }

    /// Reads a page with a `kubectl` of its own.
    pub fn directly(&self, path: &str) -> GatedProbe {
        if !self.has_secrets() {
            return self.login.get(&["--raw", path]);
        }
        let namespace = match &self.namespace {
            Some(name) => format!("--namespace={name}"),
            None => "--all-namespaces".into(),
        };
        let labels = format!("--selector={}", self.labels);
        let fields = format!("--field-selector={}", self.fields);
        (self.login).get(&["secrets", &namespace, &labels, &fields, SECRET_LINES])
    }

    /// `None`: the text is no page of this list.
    pub fn page(&self, text: &str) -> Option<Page> {
        if !self.has_secrets() {
            return serde_json::from_str(text).ok();
        }
        let secret = |line: &str| {
            let [namespace, name, labels] = Vec::from_iter(line.splitn(3, ' ')).try_into().ok()?;
            let labels = if labels.is_empty() { "null" } else { labels };
            let labels: Value = serde_json::from_str(labels).ok()?;
            Some(json!({ "metadata": { "namespace": namespace, "name": name, "labels": labels } }))
        };
        Some(Page {
            items: Some(text.lines().map(secret).collect::<Option<_>>()?),
            metadata: Value::Null,
        })
    }
}

/// HTTP status and body of each complete answer in the output of the proxy.
pub fn responses(mut text: &str) -> impl Iterator<Item = (&str, &str)> {
    std::iter::from_fn(move || {
        let (body, rest) = text.split_once("\nstatus ")?;
        let status;
        (status, text) = rest.split_once('\n')?;
        Some((status, body))
    })
}
