//! Keeps the values of add-ons out of the files that are made for others. Any value can be a password.
//!
//! Helm, hooks and the API quote values in their errors, also earlier ones. So no text about an add-on is passed on.
//! From the texts of other programs, such as the log of kubelet, the present values are removed.

use std::collections::BTreeSet;
use std::sync::Arc;

use arcus_node::Hidden;
use arcus_plan::manifest::Concern;
use arcus_plan::marks::FileContent;
use serde_json::Value;

use crate::cluster::secrets::patterns::without_credentials;
use crate::cluster::secrets::redact::Redactor;
use crate::cluster::site::Site;
use crate::cluster::yaml::walk;

/// The name of the plugin and of its section. `support_bundle/files.sh` has it, too.
const ADDONS: &str = "addons";
const LEFT_OUT: &str = "(left out)";
/// Keys of steps, checks and errors that never have a value of an add-on. All others may.
const NAMES: [&str; 16] = [
    "action", "as_seen", "at", "code", "disrupts", "end", "event", "id", "kinds", "node", "plugin",
    "result", "run", "step", "title", "title_zh",
];
/// What a manifest has below these keys counts as its values.
const CONTENT: [&str; 5] = ["data", "stringData", "env", "args", "command"];

pub struct AddonValues {
    /// The cluster file. Of each add-on, it has only the settings that are one word or number, such as its chart.
    pub cluster_file: Value,
    /// The warnings about the section of add-ons.
    notes: Vec<String>,
    secrets: Arc<Redactor>,
    values: Redactor,
}

impl AddonValues {
    pub fn of(site: &Site) -> Self {
        let (mut cluster_file, mut values) = (site.file.value().clone(), of_files(site));
        let entries = entries(&mut cluster_file).into_iter();
        for setting in entries
            .filter_map(Value::as_object_mut)
            .flat_map(|it| it.values_mut())
        {
            if setting.is_object() || setting.is_array() {
                add_texts(&std::mem::replace(setting, LEFT_OUT.into()), &mut values);
            }
        }
        let notes = site.cluster.notes.iter();
        let notes = notes.filter(|it| it.pointer.split('/').nth(1) == Some(ADDONS));
        let public = cluster_file.to_string();
        let mut this = Self {
            cluster_file,
            notes: notes.map(|it| it.message.clone()).collect(),
            secrets: site.store.redactor(),
            values: Redactor::default(),
        };
        let mut hidden = BTreeSet::new();
        let lines = values.iter().flat_map(|it| it.lines()).map(str::trim);
        // A value can also be the name of a node, for example, without which no log can be read.
        for line in lines.filter(|it| !public.contains(it)) {
            hidden.extend([line.to_owned(), this.without_secrets(line.into())]);
        }
        this.values = Redactor::new(&Vec::from_iter(hidden.into_iter().map(Hidden::from)));
        this
    }

    /// A text without Arcus's secrets, and without what looks like a credential.
    pub fn without_secrets(&self, text: String) -> String {
        without_credentials(&self.secrets.text(text))
    }

    /// The output of another program, also without the values. They go last: a value such as `password` can be a part
    /// of a secret, or the word by which it is found.
    pub fn text(&self, text: String) -> String {
        self.values.text(self.without_secrets(text))
    }

    /// What remains of a text about a step or a check of this plugin.
    pub fn detail(&self, plugin: &str, text: String) -> String {
        match plugin == ADDONS && !text.is_empty() {
            true => LEFT_OUT.into(),
            false => self.text(text),
        }
    }

    /// Removes the values from a plan, from checks, from errors or from a journal.
    pub fn remove(&self, value: &mut Value) {
        self.remove_below("", value);
    }

    fn remove_below(&self, plugin: &str, value: &mut Value) {
        let is_note = self.notes.iter().any(|it| value["message"] == *it);
        let own = value["plugin"].as_str().unwrap_or(plugin);
        let plugin = if is_note || own == ADDONS { ADDONS } else { "" };
        match value {
            Value::String(text) => *text = self.detail(plugin, std::mem::take(text)),
            Value::Array(items) => items
                .iter_mut()
                .for_each(|it| self.remove_below(plugin, it)),
            Value::Object(keys) => {
                for (key, below) in keys {
                    if below.is_object() || !NAMES.contains(&key.as_str()) {
                        self.remove_below(plugin, below);
                    }
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}

/// The add-ons as they are typed: the key can have another spelling, and a list of one needs no brackets.
fn entries(cluster_file: &mut Value) -> Vec<&mut Value> {
    let mut sections = cluster_file.as_object_mut().into_iter().flatten();
    match sections.find(|(key, _)| key.to_lowercase().replace(['-', '_'], "") == ADDONS) {
        Some((_, Value::Array(all))) => all.iter_mut().collect(),
        Some((_, one)) => vec![one],
        None => Vec::new(),
    }
}

fn add_texts(value: &Value, texts: &mut Vec<String>) {
    match value {
        Value::String(text) => texts.push(text.clone()),
        Value::Number(number) => texts.push(number.to_string()),
        Value::Array(items) => items.iter().for_each(|it| add_texts(it, texts)),
        Value::Object(keys) => keys.values().for_each(|it| add_texts(it, texts)),
        Value::Null | Value::Bool(_) => {}
    }
}

/// The values in `values-files` and in manifests.
fn of_files(site: &Site) -> Vec<String> {
    let manifests = site.plugins.instances.iter().map(|it| it.plugin.manifest());
    let manifests = manifests.filter(|it| it.concern == Concern::Addons);
    let mut texts = Vec::new();
    for file in manifests.flat_map(|it| &it.files) {
        let is_value = |path: &[String]| {
            let is_schema = path.iter().any(|it| it == "openAPIV3Schema");
            file.content != FileContent::Objects
                || !is_schema && path.iter().any(|it| CONTENT.contains(&it.as_str()))
        };
        // A packed chart is no text. Invalid YAML has never reached the cluster.
        let content = site.store.artifacts.content(&file.artifact);
        let text = content
            .filter(|_| file.content != FileContent::Chart)
            .map(arcus_plan::text::decode);
        let _ = walk(&text.unwrap_or_default(), |path, text| {
            texts.extend(is_value(path).then(|| text.to_owned()));
        });
    }
    texts
}
