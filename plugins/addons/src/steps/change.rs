//! Says what a run of Helm does to a release, and which consent that needs.

use crate::config::Entry;
use crate::facts::history::{History, Mode};
use crate::facts::objects::{Chart, Object};
use crate::facts::state::State;
use arcus_sdk::prelude::*;

/// So many objects share a line of the plan. The host cuts long lines.
const PER_LINE: usize = 5;

#[derive(Default)]
pub struct Change {
    pub title: String,
    /// What the plan shows below its steps.
    pub lines: Vec<String>,
    pub risks: Vec<Disruption>,
    /// Objects of a failed installation that the next one lacks, for `addon.sh`. Only an upgrade would delete them.
    pub leftovers: Vec<String>,
}

impl Change {
    /// There is no release yet, or it is current.
    pub fn none(entry: &Entry) -> Self {
        Self {
            title: format!("install the add-on {}", entry.name),
            ..Self::default()
        }
    }

    /// There is no release yet. `predecessor`: the namespace and name of one that has its data.
    pub fn first(entry: &Entry, predecessor: Option<(&String, &String)>) -> Self {
        let mut change = Self::none(entry);
        if let Some((namespace, name)) = predecessor {
            change.lines = vec![
                format!(
                    "starts without the data of {namespace}/{name}, because Helm cannot rename or move a release"
                ),
                format!(
                    "to keep using that one, write `name: {name}` and `namespace: {namespace}`"
                ),
            ];
            change.risks.push(Disruption::Data);
        }
        change
    }

    /// What is known before the dry run.
    pub fn announced(entry: &Entry, history: &History<'_>, state: &State) -> Self {
        let named = entry.chart.clone().zip(entry.version.clone());
        let new = named.map(|(name, version)| Chart { name, version });
        let mut change = Self::of_chart(entry, history, state, new.as_ref());
        change.title += ", after a dry run";
        change
    }

    pub fn of(entry: &Entry, history: &History<'_>, preview: &State) -> Self {
        let mut change = Self::of_chart(entry, history, preview, preview.new.as_ref());
        let namespace = &entry.namespace;
        let (mut created, mut changed) = (Vec::new(), preview.applied.clone());
        for object in &preview.wanted {
            let name = object.to_string();
            let is_edited = preview.edited.iter().any(|it| it.object == name);
            match (
                object.find_in(&preview.released, namespace),
                object.find_in(&preview.live, namespace),
            ) {
                (None, _) | (_, None) => created.push(name),
                (Some(old), _) if old.content != object.content || is_edited => changed.push(name),
                (Some(_), Some(_)) => {}
            }
        }
        change.list("creates", &created);
        change.list("changes", &changed);
        change.add_deletions(entry, history.mode(), preview);
        change
    }

    fn of_chart(entry: &Entry, history: &History<'_>, state: &State, new: Option<&Chart>) -> Self {
        let mut change = Self::default();
        // A failed upgrade may also have converted data, so the last revision counts, too.
        let newer = new.and_then(|new| state.installed.iter().find(|it| it.is_newer_than(new)));
        let (verb, warning) = match (newer, history.mode()) {
            (Some(_), _) => (
                "downgrade",
                "; an older version may damage the data of a newer one",
            ),
            (None, Mode::Install) => ("reinstall", ""),
            (None, Mode::Upgrade) => ("upgrade", ""),
        };
        change.title = format!("{verb} the add-on {}", entry.name);
        change.risks.extend(newer.map(|_| Disruption::Data));
        if let (Some(old), Some(new), None) =
            (newer.or(state.installed.last()), new, &entry.manifest)
        {
            change.lines.push(match old == new {
                true => format!("the chart stays {old}"),
                false => format!("{verb} from {old} to {new}{warning}"),
            });
        }
        if let Some(what) = history.of_others() {
            change.lines.push(what);
            change.risks.push(Disruption::Adopt);
        }
        change
    }

    fn add_deletions(&mut self, entry: &Entry, mode: Mode, preview: &State) {
        let (mut harmless, mut with_data) = (Vec::new(), Vec::new());
        let is_gone = |it: &&Object| it.find_in(&preview.wanted, &entry.namespace).is_none();
        for object in preview.released.iter().filter(is_gone) {
            match (object.find_in(&preview.live, &entry.namespace), mode) {
                // Helm reads this annotation from Kubernetes, not from the chart.
                (Some(live), _) if live.policy == "keep" => continue,
                (Some(live), Mode::Install) if live.owner == entry.release() => {
                    let kind = format!("{}.{}", live.kind, live.group());
                    let place = if live.namespace.is_empty() {
                        &entry.namespace
                    } else {
                        &live.namespace
                    };
                    self.leftovers
                        .push(format!("/{kind}/{place}/{}", live.name));
                }
                (_, Mode::Install) => continue,
                (_, Mode::Upgrade) => {}
            }
            match object.may_hold_data() {
                true => with_data.push(object.to_string()),
                false => harmless.push(object.to_string()),
            }
        }
        self.list("deletes", &harmless);
        self.list("deletes, with all data in it:", &with_data);
        if !with_data.is_empty() {
            self.lines.push("to keep an object, first run `kubectl annotate KIND NAME helm.sh/resource-policy=keep`".into());
            self.risks.retain(|it| *it != Disruption::Data);
            self.risks.push(Disruption::Data);
        }
    }

    fn list(&mut self, verb: &str, objects: &[String]) {
        let line = |some: &[String]| format!("{verb} {}", some.join(", "));
        self.lines.extend(objects.chunks(PER_LINE).map(line));
    }
}
