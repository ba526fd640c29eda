//! Finds the defaults that change a cluster which an earlier release has built without them.

use arcus_cluster::DefaultSetting;

use crate::local::applied::{self, last_applied};
use crate::model::mode::PlanMode;
use crate::model::preview::NewDefault;
use crate::plan::Planner;

impl Planner<'_> {
    /// Only the first plan of an apply asks. The nodes note that apply, so that colleagues are not asked again.
    pub(super) async fn new_defaults(&self, mode: &PlanMode) -> Vec<NewDefault> {
        let (folder, cluster) = (&self.site.folder, &self.site.cluster);
        let defaults = &self.site.plugins.defaults;
        if *mode != PlanMode::Plan
            || self.is_running
            || defaults.is_empty()
            || applied::has_defaults(folder, cluster)
        {
            return Vec::new();
        }
        let last = last_applied(folder, cluster);
        let had_them = last.map_or(cluster.has_defaults_line, |it| it.1.has_defaults_line);
        match had_them || !self.site.lock().lacks_defaults().await {
            true => Vec::new(),
            false => defaults.iter().map(describe).collect(),
        }
    }
}

fn describe(setting: &DefaultSetting) -> NewDefault {
    let (name, entry) = (setting.name(), &setting.entry);
    let key = entry.keys().last().unwrap_or_default();
    let section = name.trim_end_matches(&key).trim_end_matches('.');
    let line = |off| format!("`{key}: {off}` below `{section}`").replace('"', "");
    NewDefault {
        value: entry.value.clone(),
        risk: entry.risk.clone(),
        keep: entry.off.as_ref().map(line),
        setting: name,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    use arcus_cluster::File;
    use arcus_node::{LockFact, NodeResponse, Report, Simulated};
    use serde_json::json;

    use super::*;
    use crate::testing::TestEngine;

    #[tokio::test(flavor = "multi_thread")]
    async fn only_a_cluster_that_has_run_without_them_is_asked() {
        let is_old = Arc::new(AtomicBool::new(true));
        let state = is_old.clone();
        let mut engine = TestEngine::new(Simulated::new(move |_, batch| {
            let fact = LockFact {
                epoch: 3,
                lacks_defaults: state.load(Ordering::Relaxed),
                ..LockFact::default()
            };
            let answers = batch
                .looks
                .iter()
                .map(|_| Ok(NodeResponse::Lock(fact.clone())));
            Ok(Report {
                answers: answers.collect(),
                ..Report::default()
            })
        }))
        .await;
        let entry =
            json!({ "setting": "/options/a.b", "value": "new", "off": "old", "risk": "slow" });
        engine.add_default(DefaultSetting {
            plugin: "storage-x".into(),
            pointer: "/storage/x/options/a.b".into(),
            entry: serde_json::from_value(entry).unwrap(),
        });
        let asked = async || engine.planner().new_defaults(&PlanMode::Plan).await;
        assert_eq!(
            asked().await[0].keep.as_deref(),
            Some("`a.b: old` below `storage.x.options`")
        );
        is_old.store(false, Ordering::Relaxed);
        assert!(asked().await.is_empty());

        // An earlier release has applied the line, and the operator has deleted it since.
        is_old.store(true, Ordering::Relaxed);
        let site = engine.site();
        let last = format!("{}\ndefaults: 2027\n", site.file.source().text());
        let last = File::parse("cluster.yaml", &last).unwrap();
        applied::keep(&site.folder, &site.cluster, &last).unwrap();
        site.folder
            .remove_file(format!(".arcus/defaults-{}", site.cluster.id))
            .unwrap();
        assert!(asked().await.is_empty());
    }
}
