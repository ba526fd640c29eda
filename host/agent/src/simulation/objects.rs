//! The objects of the fake API, with versions, finalizers and watches. Namespaces are ignored.

use std::collections::BTreeMap;

use futures::channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use hyper::StatusCode;
use hyper::body::Bytes;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::crowd;
use super::events::now;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resource {
    Nodes,
    Pods,
    Claims,
    Volumes,
    Classes,
    Attachments,
    Services,
    Leases,
    ConfigMaps,
}

pub const PLURALS: [(&str, Resource); 9] = [
    ("configmaps", Resource::ConfigMaps),
    ("leases", Resource::Leases),
    ("pods", Resource::Pods),
    ("nodes", Resource::Nodes),
    ("volumeattachments", Resource::Attachments),
    ("persistentvolumeclaims", Resource::Claims),
    ("persistentvolumes", Resource::Volumes),
    ("storageclasses", Resource::Classes),
    ("services", Resource::Services),
];

pub struct Object {
    pub value: Value,
    /// The same as JSON. Most requests only read, and tests are not optimised.
    pub text: String,
    pub version: usize,
}

/// One line of a watch, and when it happened.
pub type Change = (Instant, Bytes);
/// The object as JSON.
pub type Answer = Result<String, StatusCode>;

#[derive(Default)]
pub struct Objects {
    all: [BTreeMap<String, Object>; PLURALS.len()],
    /// Its length is the latest version.
    history: Vec<(Resource, Change)>,
    /// Each with the node that watches.
    watches: Vec<(usize, Resource, UnboundedSender<Change>)>,
}

impl Objects {
    pub fn all(&self, resource: Resource) -> &BTreeMap<String, Object> {
        &self.all[resource as usize]
    }

    pub fn without_crowd(&self, resource: Resource) -> impl Iterator<Item = (&String, &Object)> {
        self.all(resource).range(..crowd::PREFIX.to_owned())
    }

    pub fn get(&self, resource: Resource, name: &str) -> Result<&Object, StatusCode> {
        self.all(resource).get(name).ok_or(StatusCode::NOT_FOUND)
    }

    pub fn list(&self, resource: Resource, wanted: impl Fn(&Value) -> bool) -> String {
        let items = self.all(resource).values().filter(|it| wanted(&it.value));
        let items = Vec::from_iter(items.map(|it| it.text.as_str())).join(",");
        let version = self.history.len();
        format!(r#"{{"metadata":{{"resourceVersion":"{version}"}},"items":[{items}]}}"#)
    }

    pub fn create(&mut self, resource: Resource, mut value: Value) -> Answer {
        let metadata = &mut value["metadata"];
        let name = metadata["name"].as_str().expect("a name").to_owned();
        if self.get(resource, &name).is_ok() {
            return Err(StatusCode::CONFLICT);
        }
        // As long as a real one.
        metadata["uid"] = format!("uid-{:032}", self.history.len()).into();
        metadata["creationTimestamp"] = format!("{:.0}", now()).into();
        Ok(self.commit(resource, &name, value, "ADDED"))
    }

    /// As in Kubernetes, a write that changes nothing keeps the version.
    pub fn replace(&mut self, resource: Resource, name: &str, value: Value) -> Answer {
        let old = self.get(resource, name)?;
        let metadata = &value["metadata"];
        let is_outdated = |key| {
            metadata
                .get(key)
                .is_some_and(|it| *it != old.value["metadata"][key])
        };
        if is_outdated("resourceVersion") || is_outdated("uid") {
            return Err(StatusCode::CONFLICT);
        }
        if value == old.value {
            return Ok(old.text.clone());
        }
        // A deleted pod waits for its kubelet, not for a finalizer.
        let is_over =
            resource != Resource::Pods && is_deleted(&value) && metadata["finalizers"][0].is_null();
        let event = if is_over { "DELETED" } else { "MODIFIED" };
        Ok(self.commit(resource, name, value, event))
    }

    pub fn patch(&mut self, resource: Resource, name: &str, patch: Value) -> Answer {
        let mut value = self.get(resource, name)?.value.clone();
        merge(&mut value, patch);
        self.replace(resource, name, value)
    }

    /// Begins the deletion. Finalizers and kubelets delay its end.
    pub fn delete(&mut self, resource: Resource, name: &str) -> Answer {
        let old = self.get(resource, name)?;
        if is_deleted(&old.value) {
            return Ok(old.text.clone());
        }
        let patch = json!({ "metadata": { "deletionTimestamp": format!("{:.0}", now()) } });
        self.patch(resource, name, patch)
    }

    /// Deletes at once.
    pub fn remove(&mut self, resource: Resource, name: &str) -> Answer {
        let value = self.get(resource, name)?.value.clone();
        Ok(self.commit(resource, name, value, "DELETED"))
    }

    /// All changes after this version.
    pub fn watch(
        &mut self,
        node: usize,
        resource: Resource,
        version: usize,
    ) -> UnboundedReceiver<Change> {
        let (sender, receiver) = unbounded();
        for (_, change) in self.history[version..].iter().filter(|it| it.0 == resource) {
            let _ = sender.unbounded_send(change.clone());
        }
        self.watches.push((node, resource, sender));
        receiver
    }

    pub fn end_watches(&mut self, node: usize) {
        self.watches.retain(|watch| watch.0 != node);
    }

    fn commit(&mut self, resource: Resource, name: &str, mut value: Value, event: &str) -> String {
        let version = self.history.len() + 1;
        value["metadata"]["resourceVersion"] = version.to_string().into();
        let text = serde_json::to_string(&value).unwrap();
        if resource != Resource::Leases {
            eprintln!("{event} {resource:?} {text}");
        }
        let line = format!("{{\"type\":\"{event}\",\"object\":{text}}}\n");
        let change = (Instant::now(), Bytes::from(line));
        for (.., sender) in self.watches.iter().filter(|watch| watch.1 == resource) {
            let _ = sender.unbounded_send(change.clone());
        }
        self.history.push((resource, change));
        let all = &mut self.all[resource as usize];
        match event {
            "DELETED" => all.remove(name),
            _ => all.insert(
                name.into(),
                Object {
                    value,
                    text: text.clone(),
                    version,
                },
            ),
        };
        text
    }
}

pub fn is_deleted(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

/// A JSON merge patch, except that `null` stays as a value.
fn merge(target: &mut Value, patch: Value) {
    match patch {
        Value::Object(fields) => {
            for (key, value) in fields {
                match (value, target.as_object_mut()) {
                    (Value::Null, Some(fields)) => drop(fields.remove(&key)),
                    (Value::Null, None) => {}
                    (value, _) => merge(&mut target[key], value),
                }
            }
        }
        other => *target = other,
    }
}
