//! Objects and charts, as `addon.sh` describes them.

use serde::Deserialize;
use std::fmt;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Object {
    /// Its `apiVersion`.
    pub api: String,
    pub kind: String,
    pub name: String,
    /// Empty: it has none, or gets that of the release.
    pub namespace: String,
    /// The annotation `helm.sh/resource-policy`.
    pub policy: String,
    /// Its release, as `NAMESPACE/NAME`.
    pub owner: String,
    /// Equal for objects with equal content.
    pub content: u32,
    /// The remaining fields are those of a workload.
    pub pods: Option<u32>,
    pub ready: u32,
    /// The names of its templates for claims, with blanks.
    pub templates: String,
}

impl Object {
    /// Empty for the core of Kubernetes.
    pub fn group(&self) -> &str {
        self.api.split_once('/').map_or("", |(group, _)| group)
    }

    /// Whether deleting it can destroy data. Any custom resource may stand for a database.
    pub fn may_hold_data(&self) -> bool {
        match (self.group(), self.kind.as_str()) {
            ("", "Namespace" | "PersistentVolumeClaim" | "PersistentVolume" | "Secret") => true,
            ("apps", "StatefulSet") | ("apiextensions.k8s.io" | "snapshot.storage.k8s.io", _) => {
                true
            }
            (group, _) => group.contains('.') && !group.ends_with(".k8s.io"),
        }
    }

    /// Whether it is this claim, or a StatefulSet that creates it.
    pub fn creates_claim(&self, name: &str) -> bool {
        let is_of = |template| {
            let number = name.strip_prefix(&format!("{template}-{}-", self.name));
            number.is_some_and(|it| it.parse::<u32>().is_ok())
        };
        self.kind == "PersistentVolumeClaim" && self.name == name
            || self.templates.split_whitespace().any(is_of)
    }

    /// The same object in another list. `default`: the namespace of the release.
    pub fn find_in<'a>(&self, all: &'a [Self], default: &str) -> Option<&'a Self> {
        let is_default = |it: &Self| it.namespace.is_empty() || it.namespace == default;
        all.iter().find(|it| {
            (&it.name, &it.kind, it.group()) == (&self.name, &self.kind, self.group())
                && (it.namespace == self.namespace || is_default(it) && is_default(self))
        })
    }
}

impl fmt::Display for Object {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.kind, self.name)
    }
}

/// The fields of an object that somebody has changed or removed.
#[derive(Debug, Deserialize)]
pub struct Edit {
    /// As an [`Object`] is shown.
    pub object: String,
    fields: Vec<String>,
}

impl fmt::Display for Edit {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "{} was edited: {}",
            self.object,
            self.fields.join(", ")
        )
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Chart {
    pub name: String,
    pub version: String,
}

impl Chart {
    pub fn is_newer_than(&self, other: &Self) -> bool {
        self.name == other.name && self.order() > other.order()
    }

    /// The order of semantic versions: a release follows its pre-releases, and in those, numbers come before words.
    fn order(&self) -> ([u64; 3], bool, Vec<Result<u64, &str>>) {
        let version = self.version.trim_start_matches('v');
        let version = version.split('+').next().unwrap_or_default();
        let (numbers, pre) = version.split_once('-').unwrap_or((version, ""));
        let mut numbers = numbers.split('.').flat_map(str::parse);
        let words = pre.split('.').map(|it| it.parse().or(Err(it)));
        (
            std::array::from_fn(|_| numbers.next().unwrap_or(0)),
            pre.is_empty(),
            words.collect(),
        )
    }
}

impl fmt::Display for Chart {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.name, self.version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stateful_set_creates_a_claim_for_each_template_and_number() {
        let set = Object {
            kind: "StatefulSet".into(),
            name: "db".into(),
            templates: "data logs ".into(),
            ..Object::default()
        };
        let names = ["data-db-0", "logs-db-12", "data-db-old-0", "data-db-", "db"];
        assert_eq!(
            names.map(|it| set.creates_claim(it)),
            [true, true, false, false, false]
        );
    }
}
