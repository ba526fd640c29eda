//! Saved plans. `plan --out` writes one; `apply FILE` makes a new plan and applies it only if it equals the saved one.

use std::collections::BTreeMap;
use std::path::Path;

use arcus_cluster::Cluster;
use arcus_engine::stored::{self, Unreadable};
use arcus_engine::{Error, Kind, PlanPreview};
use serde::{Deserialize, Serialize};

use crate::cli::paint::Paint;
use crate::cli::safe::Safe;
use crate::cli::untrusted::{PlainJson, Untrusted};
use crate::cli::write;
use crate::safe;

const FORMAT: u32 = 1;
/// Largest file that is read, in bytes.
const MAX_SIZE: u64 = 64 << 20;

/// The parts of a saved plan that are compared.
#[derive(Debug, Serialize, Deserialize)]
pub struct Saved {
    cluster_id: String,
    /// Time of saving, in UTC (RFC 3339).
    saved_at: String,
    digest: String,
    plugins: BTreeMap<String, String>,
    steps: Vec<SavedStep>,
    later: Vec<SavedStep>,
    #[serde(default)]
    risks: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct SavedStep {
    id: String,
    plugin: String,
    node: String,
    title: String,
    #[serde(default)]
    what: String,
    #[serde(default)]
    diff: Option<serde_json::Value>,
    #[serde(default)]
    disrupts: serde_json::Value,
    #[serde(default)]
    loses: Option<String>,
    #[serde(default)]
    once: bool,
}

/// Converts a plan to the JSON of saved plans and of `-o json`.
pub fn as_json(preview: &PlanPreview) -> serde_json::Value {
    let mut value = serde_json::to_value(preview).expect("a plan is plain data");
    if let Some(keys) = value.as_object_mut() {
        // The approved scope is computed from the steps, never read from a file.
        keys.remove("envelope");
        keys.insert("risks".into(), serde_json::json!(preview.risks()));
    }
    value
}

/// Writes a plan with mode 0600, because it contains the differences of files.
pub fn write(path: &Path, cluster: &Cluster, preview: &PlanPreview) -> Result<(), Error> {
    let mut value = as_json(preview);
    if let Some(keys) = value.as_object_mut() {
        keys.insert("format".into(), FORMAT.into());
        keys.insert("cluster_id".into(), cluster.id.to_string().into());
        keys.insert(
            "saved_at".into(),
            jiff::Timestamp::now()
                .strftime("%Y-%m-%dT%H:%M:%SZ")
                .to_string()
                .into(),
        );
        keys.insert("arcus".into(), crate::cli::args::VERSION.into());
    }
    let text = PlainJson::text(&value) + "\n";
    write::replace(path, 0o600, text.as_bytes()).map_err(|error| {
        Error::new(
            Kind::Input,
            "saved.unwritable",
            format!("cannot write the plan to {}: {error}", path.display()),
        )
        .help("choose a writable folder")
    })
}

/// Reads a saved plan. Fails if it is for another cluster.
pub fn read(path: &Path, cluster: &Cluster) -> Result<Saved, Error> {
    let unreadable = |why: String| {
        Error::new(
            Kind::Input,
            "saved.unreadable",
            format!("{}: {why}", path.display()),
        )
        .help("to save a plan: arcus plan --out FILE")
    };
    let metadata = std::fs::metadata(path).map_err(|error| unreadable(error.to_string()))?;
    if !metadata.is_file() || metadata.len() > MAX_SIZE {
        return Err(unreadable("not a saved plan".into()));
    }
    let bytes = std::fs::read(path).map_err(|error| unreadable(error.to_string()))?;
    let saved: Saved = stored::parse(&bytes, FORMAT).map_err(|why| match why {
        Unreadable::Newer { .. } => unreadable(why.to_string()).help(stored::NEWER_HELP),
        Unreadable::Damaged(why) => unreadable(format!("not a saved plan: {why}")),
    })?;
    if saved.cluster_id != cluster.id.to_string() {
        return Err(Error::new(
            Kind::Input,
            "saved.other-cluster",
            format!(
                "{} is a plan for another cluster ({})",
                path.display(),
                saved.cluster_id
            ),
        )
        .help("`-f FILE` selects the cluster file"));
    }
    Ok(saved)
}

impl Saved {
    pub fn equals(&self, now: &PlanPreview) -> bool {
        // The digest covers the plan. Plugins are compared because another version may return the same plan. The steps
        // are compared because somebody may have edited the file before a review.
        self.digest == now.digest
            && self.plugins == now.plugins
            && self.steps == part(now, "steps")
            && part(now, "later")
                .iter()
                .all(|later| self.later.contains(later))
            && self.risks == now.risks()
    }

    /// Time of saving, in UTC (RFC 3339).
    pub fn saved_at(&self) -> &str {
        &self.saved_at
    }

    /// Lists the differences between the saved plan and a new one, one per line.
    pub fn differences(&self, now: &PlanPreview, paint: Paint) -> Safe {
        let mut text = Safe::new();
        for (name, digest) in &now.plugins {
            match self.plugins.get(name) {
                Some(before) if before == digest => {}
                Some(before) => text.line(&safe!(
                    "~ plugin {}: {} became {}",
                    Untrusted::word(name),
                    Untrusted::capped(before, 12),
                    Untrusted::capped(digest, 12)
                )),
                None => text.line(&safe!("+ plugin {}", Untrusted::word(name))),
            }
        }
        for (what, before, after) in [
            ("step", &self.steps, part(now, "steps")),
            ("later", &self.later, part(now, "later")),
        ] {
            let find = |all: &[SavedStep], one: &SavedStep| {
                all.iter()
                    .find(|step| (&step.plugin, &step.id) == (&one.plugin, &one.id))
                    .cloned()
            };
            for step in before.iter().filter(|step| find(&after, step).is_none()) {
                text.line(&paint.red(safe!("- {} {}", what, line(step))));
            }
            for step in &after {
                match find(before, step) {
                    None => text.line(&paint.green(safe!("+ {} {}", what, line(step)))),
                    Some(was) if was != *step => {
                        text.line(&paint.yellow(safe!("~ {} {}", what, line(step))))
                    }
                    Some(_) => {}
                }
            }
        }
        if self.risks != now.risks() {
            text.line(&safe!(
                "~ risks: {} became {}",
                Untrusted::line(&self.risks.join(", ")),
                Untrusted::line(&now.risks().join(", "))
            ));
        }
        if text.is_empty() {
            text.line(&"the steps are the same, but the desired state of a step that is in sync has changed");
        }
        text
    }
}

/// The steps of a new plan below a key, as they would be saved.
fn part(now: &PlanPreview, key: &str) -> Vec<SavedStep> {
    as_json(now)
        .get(key)
        .cloned()
        .and_then(|steps| serde_json::from_value(steps).ok())
        .unwrap_or_default()
}

fn line(step: &SavedStep) -> Safe {
    safe!(
        "{}/{} on {}: {}",
        Untrusted::word(&step.plugin),
        Untrusted::word(&step.id),
        Untrusted::word(&step.node),
        Untrusted::line(&step.title)
    )
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;
    use crate::cli::output::samples;

    fn cluster() -> Cluster {
        let text = arcus_cluster::template(
            "demo",
            "4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01".parse().unwrap(),
        );
        arcus_cluster::File::parse("cluster.yaml", &text)
            .unwrap()
            .cluster()
            .unwrap()
    }

    #[test]
    fn differences_from_the_saved_plan_are_listed() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("plan.json");
        let preview = samples::preview();
        write(&path, &cluster(), &preview).unwrap();
        assert_eq!(
            std::fs::metadata(&path).unwrap().permissions().mode() & 0o777,
            0o600
        );
        let saved = read(&path, &cluster()).unwrap();
        assert!(saved.equals(&preview));

        let mut now = samples::preview();
        now.digest = "other".into();
        let mut added = now.steps[0].clone();
        added.id = "added".into();
        now.steps.remove(0);
        now.steps[0].what = "run something else".into();
        now.steps.push(added);
        now.later.clear();
        now.plugins.insert("storage-glusterfs".into(), "ff".into());
        assert!(!saved.equals(&now));
        insta::assert_snapshot!(saved.differences(&now, Paint::new(false)).as_str());
    }

    #[test]
    fn an_edited_plan_is_refused() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("plan.json");
        let preview = samples::preview();
        write(&path, &cluster(), &preview).unwrap();
        let original: serde_json::Value =
            serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        let edited = |edit: &dyn Fn(&mut serde_json::Value)| {
            let mut value = original.clone();
            edit(&mut value);
            std::fs::write(&path, value.to_string()).unwrap();
            let saved = read(&path, &cluster()).unwrap();
            (
                saved.equals(&preview),
                saved
                    .differences(&preview, Paint::new(false))
                    .as_str()
                    .to_owned(),
            )
        };
        assert!(edited(&|_| ()).0);
        for (edit, words) in [
            (
                &(|it: &mut serde_json::Value| drop(it["steps"].as_array_mut().unwrap().remove(1)))
                    as &dyn Fn(&mut serde_json::Value),
                "+ step storage-glusterfs/volume on storage01",
            ),
            (
                &|it| it["steps"][1]["what"] = "run true".into(),
                "~ step storage-glusterfs/volume on storage01",
            ),
            (
                &|it| it["steps"][2]["diff"]["text"] = "nothing".into(),
                "~ step gateway-keepalived/conf-manage01 on manage01",
            ),
            (
                &|it| it["steps"][1]["disrupts"] = serde_json::json!([]),
                "~ step storage-glusterfs/volume on storage01",
            ),
            (
                &|it| it["steps"][1]["loses"] = "nothing".into(),
                "~ step storage-glusterfs/volume on storage01",
            ),
            (
                &|it| it["later"] = serde_json::json!([]),
                "+ later platform-rainbond-5/up-compute01 on manage01",
            ),
            (&|it| it["risks"] = serde_json::json!([]), "~ risks:"),
        ] {
            let (same, shown) = edited(edit);
            assert!(!same && shown.contains(words), "{words}: {shown}");
        }
    }

    #[test]
    fn plans_of_the_releases_open() {
        for release in [2, 3, 4, 5, 6] {
            let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/fixtures");
            let path = fixtures.join(format!("release-{release}/small/plan.json"));
            let mut cluster = cluster();
            cluster.id = "5d1f7c32-9b64-4e0a-8c27-3a6e1f0b9d44".parse().unwrap();
            let saved = read(&path, &cluster).unwrap();
            let stored: serde_json::Value =
                serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
            assert_eq!(stored["digest"], saved.digest);
            assert_eq!(stored["steps"].as_array().unwrap().len(), saved.steps.len());
            assert_eq!(stored["later"].as_array().unwrap().len(), saved.later.len());
            let first = saved.steps.iter().find(|it| it.id == "install:one");
            let first = first.unwrap();
            assert_eq!(
                [&first.plugin, &first.id, &first.node, &first.what],
                [
                    "storage-glusterfs",
                    "install:one",
                    "one",
                    "install glusterfs-server"
                ]
            );
            assert!(saved.steps.iter().any(|step| step.diff.is_some()));
            assert!(saved.plugins.contains_key("gateway-keepalived"));
        }
    }

    #[test]
    fn a_newer_plan_is_refused() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("plan.json");
        std::fs::write(&path, r#"{"format":2}"#).unwrap();
        let error = read(&path, &cluster()).unwrap_err().troubles.remove(0);
        assert!(error.message.contains("it has format 2"), "{error:?}");
        assert_eq!(error.help.as_deref(), Some(stored::NEWER_HELP));
    }

    #[test]
    fn another_clusters_plan_is_refused() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("plan.json");
        write(&path, &cluster(), &samples::preview()).unwrap();
        let mut other = cluster();
        other.id = "4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a02".parse().unwrap();
        assert_eq!(
            read(&path, &other).unwrap_err().troubles[0].code,
            "saved.other-cluster"
        );
        std::fs::write(&path, "{}").unwrap();
        assert_eq!(
            read(&path, &cluster()).unwrap_err().troubles[0].code,
            "saved.unreadable"
        );
    }
}
