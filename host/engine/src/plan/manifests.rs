//! Compares a manifest of Kubernetes with its copy on a node, object by object and field by field.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use arcus_contract::actions::Action;
use arcus_contract::files::Content;
use arcus_node::{NodeRequest, NodeResponse};
use arcus_plan::marks::FileContent;
use libyaml_safer::{EventData, Parser};
use similar::{Algorithm, ChangeTag, capture_diff_slices_deadline};

use crate::cluster::marked_files::MAX_FILE;
use crate::model::error::ErrorDetail;
use crate::model::preview::PlannedStep;
use crate::plan::Planner;
use crate::plan::evaluated::EvaluatedPlan;

/// A line of the plan names at most so many objects.
const NAMED: usize = 10;

impl Planner<'_> {
    /// Gives each step that replaces a manifest the fields that change. Returns lines that name the objects.
    pub async fn compare_manifests(
        &self,
        evaluated: &EvaluatedPlan,
        steps: &mut [PlannedStep],
    ) -> Vec<ErrorDetail> {
        let mut lines = Vec::new();
        for step in steps
            .iter_mut()
            .filter(|it| it.diff.is_some() && !it.is_new)
        {
            let Some((name, changes)) = self.changes(evaluated, step).await else {
                continue;
            };
            lines.extend(changes.summary().map(|it| ErrorDetail {
                code: "manifest.changes".into(),
                message: format!("{name}: {it}"),
                ..ErrorDetail::default()
            }));
            if let Some(diff) = step.diff.as_mut().filter(|_| !changes.text.is_empty()) {
                diff.text = Some(self.site.store.redactor().text(changes.text));
            }
        }
        lines
    }

    /// With the path of the manifest, as the cluster file has it.
    async fn changes(
        &self,
        evaluated: &EvaluatedPlan,
        step: &PlannedStep,
    ) -> Option<(String, Changes)> {
        let mut items = evaluated.sequence.items().iter();
        let item = items.find(|it| it.plugin == step.plugin && it.step.id == step.id)?;
        let Action::File(file) = &item.step.action else {
            return None;
        };
        let manifest = self.site.plugins.by_name(&step.plugin)?.manifest();
        let marked = manifest.files.iter().find(|it| {
            it.content == FileContent::Objects
                && matches!(&file.content, Content::Artifact(name) if *name == it.artifact)
        })?;
        if super::explain::is_secret(manifest, file) {
            return None;
        }
        let look = NodeRequest::Content {
            path: file.path.clone(),
            limit: MAX_FILE << 20,
        };
        let NodeResponse::Content(Some(old)) =
            self.site.fleet.look_one(&step.node, look).await.ok()?
        else {
            return None;
        };
        let new = self.site.store.artifacts.content(&marked.artifact)?;
        Some((marked.path.clone(), Changes::of(old.bytes.reveal(), &new)?))
    }
}

/// The path of each field with its value, sorted by the paths. A text has one entry for each of its lines.
type Fields = Vec<(String, String)>;

#[derive(Debug, Default)]
struct Changes {
    /// The objects, by what happens to them.
    objects: BTreeMap<&'static str, Vec<String>>,
    /// The fields of the objects that stay, without the values of Secrets.
    text: String,
}

impl Changes {
    /// `None`: one of them is no YAML.
    fn of(old: &[u8], new: &[u8]) -> Option<Self> {
        let (old, new, mut changes) = (objects(old)?, objects(new)?, Self::default());
        for name in BTreeSet::from_iter(old.keys().chain(new.keys())) {
            let verb = match (old.get(name), new.get(name)) {
                (Some(old), Some(new)) if old == new => continue,
                (Some(old), Some(new)) => {
                    changes.text += &format!("@ {name}\n{}", difference(old, new));
                    "changes"
                }
                (Some(_), None) => "removes",
                (None, _) => "adds",
            };
            changes.objects.entry(verb).or_default().push(name.clone());
        }
        Some(changes)
    }

    fn summary(&self) -> impl Iterator<Item = String> {
        self.objects
            .iter()
            .map(|(verb, all)| match all.split_at_checked(NAMED) {
                Some((named, more @ [_, ..])) => {
                    format!("{verb} {}, and {} more", named.join(", "), more.len())
                }
                _ => format!("{verb} {}", all.join(", ")),
            })
    }
}

fn difference(old: &Fields, new: &Fields) -> String {
    // A List can have a Secret, too.
    let is_secret = (old.iter().chain(new)).any(|(path, value)| {
        value == "Secret"
            && (path == "kind" || path.starts_with("items[") && path.ends_with("].kind"))
    });
    let deadline = Instant::now() + Duration::from_secs(1);
    let edits = capture_diff_slices_deadline(Algorithm::Myers, old, new, Some(deadline));
    let mut shown = Vec::new();
    for change in edits.iter().flat_map(|it| it.iter_changes(old, new)) {
        let (path, value) = change.value_ref();
        let value = if is_secret { "(secret)" } else { value };
        if change.tag() != ChangeTag::Equal {
            shown.push(format!("{} {path}: {value}\n", change.tag()));
        }
    }
    shown.dedup();
    shown.concat()
}

/// An open mapping or list, at the key or index whose value comes next.
enum Place {
    Key(Option<String>),
    Index(usize),
}

/// The objects by their kinds and names. An alias is a value of its own.
fn objects(text: &[u8]) -> Option<BTreeMap<String, Fields>> {
    let (text, mut parser) = ([text, b"\n"].concat(), Parser::new());
    parser.set_input(text.as_slice());
    let (mut all, mut fields, mut open) = (BTreeMap::new(), Fields::new(), Vec::new());
    for event in parser {
        let value = match event.ok()?.data {
            EventData::MappingStart { .. } => {
                open.push(Place::Key(None));
                continue;
            }
            EventData::SequenceStart { .. } => {
                open.push(Place::Index(0));
                continue;
            }
            EventData::MappingEnd | EventData::SequenceEnd => open.pop().and(None),
            EventData::Scalar { value, .. } => Some(value),
            EventData::Alias { anchor } => Some(format!("*{anchor}")),
            EventData::DocumentEnd { .. } if !fields.is_empty() => {
                fields.sort_by(|one, other| one.0.cmp(&other.0));
                all.insert(name(&fields), std::mem::take(&mut fields));
                continue;
            }
            _ => continue,
        };
        match open.last_mut() {
            None => continue,
            Some(Place::Key(key @ None)) => {
                *key = Some(value.unwrap_or_default().escape_debug().collect());
                continue;
            }
            Some(_) => {}
        }
        let lines = value.iter().flat_map(|it| it.split(['\n', '\r']));
        fields.extend(lines.map(|it| (path(&open), it.to_owned())));
        match open.last_mut()? {
            Place::Key(key) => *key = None,
            Place::Index(index) => *index += 1,
        }
    }
    Some(all)
}

fn path(open: &[Place]) -> String {
    let step = |place: &Place| match place {
        Place::Key(key) => format!(".{}", key.as_deref().unwrap_or_default()),
        Place::Index(index) => format!("[{index}]"),
    };
    String::from_iter(open.iter().map(step)).split_off(1)
}

fn name(fields: &Fields) -> String {
    let of = |path: &str| {
        fields
            .iter()
            .find(|it| it.0 == path)
            .map(|it| it.1.as_str())
    };
    let name = Vec::from_iter(
        ["metadata.namespace", "metadata.name"]
            .into_iter()
            .filter_map(of),
    );
    format!("{} {}", of("kind").unwrap_or_default(), name.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "\
{ kind: Deployment, metadata: { name: web, namespace: shop }, spec: { replicas: 1, args: [a, b] } }
---
{ kind: Secret, metadata: { name: login }, stringData: { password: \"first\\nword\" } }
---
kind: ConfigMap
metadata: { name: pages }
data:
  index: |
    one
    two
---
{ kind: Service, metadata: { name: old } }
---
";

    fn changes(new: &str) -> (Vec<String>, String) {
        let changes = Changes::of(OLD.as_bytes(), new.as_bytes()).unwrap();
        (changes.summary().collect(), changes.text)
    }

    #[test]
    fn objects_and_fields_are_named_without_the_values_of_secrets() {
        let edits = [
            ("replicas: 1", "replicas: 2"),
            ("[a, b]", "[a]"),
            ("first\\nword", "second\\nline"),
            ("    two", "    three"),
            ("name: old", "name: new"),
        ];
        let new = edits
            .iter()
            .fold(OLD.to_owned(), |all, it| all.replace(it.0, it.1));
        let (summary, text) = changes(&new);
        let changed = "changes ConfigMap pages, Deployment shop/web, Secret login";
        assert_eq!(
            summary,
            ["adds Service new", changed, "removes Service old"]
        );
        let expected = "\
@ ConfigMap pages
- data.index: two
+ data.index: three
@ Deployment shop/web
- spec.args[1]: b
- spec.replicas: 1
+ spec.replicas: 2
@ Secret login
- stringData.password: (secret)
+ stringData.password: (secret)
";
        assert_eq!(text, expected);
    }

    #[test]
    fn comments_quotes_and_the_order_of_keys_are_no_change() {
        let new = OLD.replace("replicas: 1, args: [a, b]", "args: ['a', b], replicas: 1") + "# end";
        assert_eq!(changes(&new), Default::default());
    }

    #[test]
    fn a_secret_in_a_list_is_hidden() {
        let list = |word: &str| {
            format!("{{ kind: List, items: [{{ kind: Secret, data: {{ a: {word} }} }}] }}")
        };
        let text = Changes::of(list("one").as_bytes(), list("two").as_bytes())
            .unwrap()
            .text;
        assert!(
            text.contains("items[0].data.a") && !text.contains("two"),
            "{text}"
        );
    }
}
