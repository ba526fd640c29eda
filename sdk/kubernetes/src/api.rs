//! Reads the output of `kubectl`.

use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// A node as the API lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    pub name: String,
    /// When it joined, such as `2026-12-22T23:39:00Z`.
    pub created: String,
    pub addresses: Vec<String>,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
    pub conditions: Vec<Condition>,
    /// As `key=value:Effect` or `key:Effect`.
    pub taints: Vec<String>,
    /// No new pods are placed on it.
    pub cordoned: bool,
    /// Why it is not ready. `None`: it is.
    pub not_ready: Option<String>,
    /// Version of its kubelet.
    pub version: String,
    /// What runs its containers, such as `containerd://1.6.20`.
    pub runtime: String,
    /// Content of its `/etc/machine-id`.
    pub machine_id: String,
}

/// A condition of a node, such as `Ready`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
pub struct Condition {
    #[serde(rename = "type")]
    pub kind: String,
    /// `True`, `False` or `Unknown`.
    pub status: String,
    #[serde(default)]
    pub message: String,
}

impl Listed {
    /// The condition of this kind.
    pub fn condition(&self, kind: &str) -> Option<&Condition> {
        self.conditions.iter().find(|own| own.kind == kind)
    }

    /// Why Kubernetes stops pods on this node, although it can be Ready: its disk, memory or process ids run out.
    pub fn pressure(&self) -> Option<&str> {
        let mut all = self.conditions.iter();
        let found = all.find(|own| own.kind.ends_with("Pressure") && own.status == "True")?;
        Some(&found.message)
    }
}

#[derive(serde::Deserialize)]
struct List {
    items: Vec<Item>,
}

#[derive(serde::Deserialize)]
struct Item {
    metadata: Metadata,
    #[serde(default)]
    spec: Spec,
    #[serde(default)]
    status: Status,
}

#[derive(serde::Deserialize)]
struct Metadata {
    name: String,
    #[serde(default, rename = "creationTimestamp")]
    created: String,
    #[serde(default)]
    labels: BTreeMap<String, String>,
    #[serde(default)]
    annotations: BTreeMap<String, String>,
}

#[derive(Default, serde::Deserialize)]
#[serde(default)]
struct Spec {
    unschedulable: bool,
    taints: Vec<Taint>,
}

#[derive(serde::Deserialize)]
struct Taint {
    key: String,
    #[serde(default)]
    value: String,
    effect: String,
}

#[derive(Default, serde::Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    addresses: Vec<Address>,
    conditions: Vec<Condition>,
    node_info: NodeInfo,
}

#[derive(serde::Deserialize)]
struct Address {
    address: String,
}

#[derive(Default, serde::Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct NodeInfo {
    kubelet_version: String,
    container_runtime_version: String,
    #[serde(rename = "machineID")]
    machine_id: String,
}

/// The nodes from the query `nodes`. `Err`: why there is no list.
pub fn nodes(output: &Output) -> Result<Vec<Listed>, String> {
    if !output.is_ok() {
        return Err(format!("the API does not answer: {}", reason(output)));
    }
    let list: List = output.json().ok_or("`kubectl` printed no list of nodes")?;
    Ok(list.items.into_iter().map(listed).collect())
}

fn listed(item: Item) -> Listed {
    let ready = item
        .status
        .conditions
        .iter()
        .find(|condition| condition.kind == "Ready");
    let not_ready = match ready {
        Some(condition) if condition.status == "True" => None,
        Some(condition) if condition.message.is_empty() => Some("not Ready".to_owned()),
        Some(condition) => Some(condition.message.clone()),
        None => Some("its kubelet has not reported yet".to_owned()),
    };
    let taint = |taint: Taint| match taint.value.is_empty() {
        true => format!("{}:{}", taint.key, taint.effect),
        false => format!("{}={}:{}", taint.key, taint.value, taint.effect),
    };
    let addresses = item.status.addresses.into_iter();
    Listed {
        name: item.metadata.name,
        created: item.metadata.created,
        addresses: addresses.map(|entry| entry.address).collect(),
        labels: item.metadata.labels,
        annotations: item.metadata.annotations,
        conditions: item.status.conditions,
        taints: item.spec.taints.into_iter().map(taint).collect(),
        cordoned: item.spec.unschedulable,
        not_ready,
        version: item.status.node_info.kubelet_version,
        runtime: item.status.node_info.container_runtime_version,
        machine_id: item.status.node_info.machine_id,
    }
}

/// The version of the API, such as `v1.34.3`, from `kubectl get --raw /version`.
pub fn version(output: &Output) -> Result<String, String> {
    #[derive(serde::Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Answer {
        git_version: String,
    }
    let answer = output.json::<Answer>().filter(|_| output.is_ok());
    answer
        .map(|answer| answer.git_version)
        .ok_or_else(|| reason(output))
}

/// The parsed output of a program on this node. If the program fails, nothing is known.
pub fn parsed<T>(
    answer: Observed<Output>,
    parse: fn(&Output) -> Result<T, String>,
    node: &Node,
) -> Observed<T> {
    match answer {
        Known(output) => match parse(&output) {
            Ok(value) => Known(value),
            Err(why) => Unknown(problem("kubernetes.silent", why).on(node).retryable()),
        },
        Unknown(problem) => Unknown(problem),
    }
}

/// The output of a query. `Err`: why it has failed, or has no answer.
pub fn text(answer: &Observed<Output>) -> Result<String, String> {
    match answer {
        Known(output) if output.is_ok() => Ok(output.text()),
        Known(output) => Err(reason(output)),
        Unknown(problem) => Err(problem.message.clone()),
    }
}

/// The reason of an error: its last line. After a reason, curl can print advice.
pub fn reason(output: &Output) -> String {
    if output.truncated {
        return "the answer is too long".into();
    }
    let text = output.error_text();
    let mut lines = text.lines().map(str::trim);
    let line = lines.clone().find(|line| line.starts_with("curl: ("));
    let line = line.or_else(|| lines.rfind(|line| !line.is_empty()));
    line.map_or_else(|| format!("exit status {}", output.status), str::to_owned)
}

/// The nodes from a request of a goal. Without a list, the goal is not met.
pub fn nodes_of(case: &Case<'_>, place: usize) -> GoalResult<Vec<Listed>> {
    Ok(nodes(case.get::<Output>(place)?)?)
}

/// The entry of a node.
pub fn find<'a>(nodes: &'a [Listed], name: &str) -> Option<&'a Listed> {
    nodes.iter().find(|listed| listed.name == name)
}
