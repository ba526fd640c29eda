//! For the source of plugins of release 4. Their manifests have queries of `kubectl` instead of `permissions.kubernetes`.

#[cfg(not(target_family = "wasm"))]
pub mod fake;

use crate::admin::{Tolerant, Toleration};
use crate::api::{self, Listed, Name};
use crate::budgets::Budget;
use crate::objects::{Record, Volume};
use crate::pods::{self, Pod};
use crate::test_app::HostPorts;
use arcus_sdk::objects::{List, Object};
use arcus_sdk::prelude::*;
use serde_json::Value;

/// All objects, which an old manifest reads with the query of this id.
pub fn list<T: Object>(query: &str) -> List<T> {
    probe::list().formerly(probe::query(query, []))
}

fn text(output: &Output) -> Result<String, String> {
    match output.is_ok() {
        true => Ok(output.text()),
        false => Err(api::reason(output)),
    }
}

/// The nodes from `kubectl get nodes --output json`. New code uses `probe::list::<Listed>()`.
pub fn nodes(output: &Output) -> Result<Vec<Listed>, String> {
    if !output.is_ok() {
        return Err(format!("the API does not answer: {}", api::reason(output)));
    }
    let list: Value = output.json().unwrap_or_default();
    let node = |item: &Value| {
        let field = |path: &&str| path.split('.').fold(item, |it, key| &it[key]).clone();
        Listed::decode(&mut Listed::FIELDS.iter().map(field).collect())
    };
    let items = list["items"].as_array();
    let items = items.ok_or("`kubectl` printed no list of nodes")?;
    items.iter().map(node).collect()
}

/// All pods in the output of a query, with tabs between their fields. New code uses `probe::list::<Pod>()`.
pub fn all(output: &Output) -> Vec<Pod> {
    let pod = |line: &str| {
        let fields: Vec<&str> = line.split('\t').collect();
        let ([namespace, name, node, phase, ready, reason, ports], rest) =
            fields.split_first_chunk()?;
        let ports = ports.split(' ').filter_map(|port| port.parse().ok());
        Some(Pod {
            namespace: (*namespace).to_owned(),
            name: (*name).to_owned(),
            node: (*node).to_owned(),
            phase: (*phase).to_owned(),
            is_ready: *ready == "True",
            reason: (*reason).to_owned(),
            ports: ports.collect(),
            is_deleted: rest.first().is_some_and(|time| !time.is_empty()),
        })
    };
    output.text().lines().filter_map(pod).collect()
}

/// [`pods::active`] for the output of a query. `Err`: why there is no list.
pub fn current(output: &Output) -> Result<Vec<Pod>, String> {
    text(output).map(|_| pods::active(all(output)))
}

/// [`pods::ready_on`] for the output of a query.
pub fn runs_on(node: &Node, program: &str, listed: &Output) -> Result<(), String> {
    pods::ready_on(node, program, &current(listed)?)
}

/// Words such as `NAMESPACE/NAME`, `NAMESPACE` or `<none>`.
pub fn names(output: &Output) -> Result<Vec<Name>, String> {
    let name = |word: &str| {
        let (namespace, name) = word.split_once('/').unwrap_or((word, ""));
        Name {
            namespace: namespace.replace("<none>", ""),
            name: name.into(),
        }
    };
    Ok(text(output)?.split_whitespace().map(name).collect())
}

pub fn tolerant(output: &Output) -> Result<Vec<Tolerant>, String> {
    let pod = |Name { namespace, name }| Tolerant {
        namespace,
        name,
        tolerations: vec![Toleration::default()],
    };
    Ok(names(output)?.into_iter().map(pod).collect())
}

pub fn budgets(output: &Output) -> Result<Vec<Budget>, String> {
    let budget = |line: &str| {
        let [namespace, name, allowed, pods] =
            Vec::from_iter(line.split([' ', '/'])).try_into().ok()?;
        Some(Budget {
            namespace: namespace.into(),
            name: name.into(),
            allowed: allowed.parse().ok()?,
            pods: pods.parse().ok()?,
        })
    };
    Ok(text(output)?.lines().filter_map(budget).collect())
}

pub fn volumes(output: &Output) -> Result<Vec<Volume>, String> {
    let volume = |line: &str| {
        let (name, folder) = line.split_once(' ')?;
        Some(Volume {
            name: name.into(),
            folder: folder.into(),
        })
    };
    Ok(text(output)?.lines().filter_map(volume).collect())
}

pub fn record(output: &Output) -> Result<Vec<Record>, String> {
    let id = text(output)?.trim().into();
    Ok(vec![Record { id }])
}

pub fn host_ports(output: &Output) -> Result<Vec<HostPorts>, String> {
    let text = text(output)?;
    let ports = Vec::from_iter(text.split_whitespace().filter_map(|it| it.parse().ok()));
    Ok(vec![HostPorts { ports }])
}
