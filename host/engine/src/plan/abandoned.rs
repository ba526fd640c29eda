//! Finds the plugins that the last applied cluster file had, and this one lacks. Arcus uninstalls none of them.

use arcus_cluster::{Cluster, Concern, Use};

use crate::local::applied::last_applied;
use crate::model::error::ErrorDetail;
use crate::model::mode::PlanMode;
use crate::plan::Planner;

/// A plugin whose work stays on the nodes, although nothing maintains it.
pub struct Abandoned {
    pub warning: ErrorDetail,
    /// Its section, if applications depend on it, so that the operator must accept this.
    pub risk: Option<String>,
}

impl Planner<'_> {
    /// Only the first plan of an apply asks.
    pub(super) fn abandoned(&self, mode: &PlanMode) -> Vec<Abandoned> {
        let (folder, cluster) = (&self.site.folder, &self.site.cluster);
        if *mode != PlanMode::Plan || self.is_running {
            return Vec::new();
        }
        last_applied(folder, cluster).map_or_else(Vec::new, |(_, last)| between(&last, cluster))
    }
}

fn between(last: &Cluster, cluster: &Cluster) -> Vec<Abandoned> {
    // A storage plugin itself refuses the mount of another one, until `arcus migrate` has moved the data.
    let is_kept = |old: &Use| {
        let mut all = cluster.uses();
        all.any(|new| {
            new.concern == old.concern
                && (new.plugin == old.plugin || new.concern == Concern::Storage)
        })
    };
    let abandoned = |old: &Use| {
        let (effect, is_risk) = effect(old.concern)?;
        let warning = ErrorDetail {
            code: "cluster.abandoned".into(),
            message: format!(
                "the cluster file no longer uses {}, which stays on the nodes: {effect}",
                old.plugin
            ),
            help: Some(
                "to keep managing it, write its lines again; `.arcus` has the last applied file"
                    .into(),
            ),
            ..ErrorDetail::default()
        };
        let risk = is_risk.then(|| old.concern.to_string());
        Some(Abandoned { warning, risk })
    };
    last.uses()
        .filter(|it| !is_kept(it))
        .filter_map(abandoned)
        .collect()
}

/// What follows if the plugin of this section goes, and whether that needs consent.
fn effect(concern: Concern) -> Option<(&'static str, bool)> {
    Some(match concern {
        Concern::Storage => (
            "new nodes do not mount it, and nothing checks its copies",
            true,
        ),
        Concern::Gateway => ("nothing keeps its address working", true),
        Concern::Kubernetes => ("Arcus no longer adds nodes to it, or repairs it", true),
        Concern::Network => ("pods on new nodes get no network from it", true),
        Concern::Agent => (
            "new nodes get no volumes, and backups can leave the volumes out",
            true,
        ),
        Concern::Platform => (
            "nodes can lose its registry and its ports, and backups can leave its data out",
            true,
        ),
        Concern::Ingress => ("it keeps serving until you delete its objects", false),
        Concern::Addons => ("the add-ons keep running until you uninstall them", false),
        Concern::Backup => (
            "its timers keep saving backups until you disable them, and nothing checks these",
            false,
        ),
        Concern::Machines | Concern::Migration | Concern::Preflight => return None,
    })
}

#[cfg(test)]
mod tests {
    use arcus_cluster::File;
    use arcus_node::{Report, Simulated};

    use super::*;
    use crate::testing::TestEngine;
    use crate::{ApplyOptions, Kind};

    const START: &str = "cluster: { name: demo, id: 4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01 }\n\
        nodes: [{ name: k1, address: 10.0.0.1, roles: [worker] }]\n";

    #[test]
    fn a_deleted_section_or_another_plugin_asks_or_warns() {
        let read = |line: &str| {
            let file = File::parse("cluster.yaml", &format!("{START}{line}\n"));
            file.unwrap().cluster().unwrap()
        };
        for (before, after, expected) in [
            ("storage: nfs", "", "storage"),
            ("storage: nfs", "storage: glusterfs", ""),
            ("gateway: keepalived", "", "gateway"),
            ("gateway: keepalived", "gateway: existing", "gateway"),
            ("kubernetes: kubeadm", "kubernetes: existing", "kubernetes"),
            ("network: routes", "", "network"),
            ("agent: { volumes: true }", "", "agent"),
            ("agent: { volumes: true }", "failover: fast", ""),
            ("failover: fast", "", "agent"),
            ("platform: rainbond", "", "platform"),
            ("", "platform: rainbond", ""),
            ("ingress: traefik", "", "a warning"),
            ("backup: restic", "", "a warning"),
            ("addons: [{ name: a }]", "", "a warning"),
        ] {
            let found = between(&read(before), &read(after)).into_iter();
            let found = String::from_iter(found.map(|it| it.risk.unwrap_or("a warning".into())));
            assert_eq!(found, expected, "{before} to {after}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_apply_needs_the_consent_until_its_file_is_stored() {
        let engine = TestEngine::new(Simulated::new(|_, _| Ok(Report::default()))).await;
        let site = engine.site();
        let last = File::parse("cluster.yaml", &format!("{START}failover: fast\n")).unwrap();
        crate::local::applied::keep(&site.folder, &site.cluster, &last).unwrap();

        let plan = engine.plan().await.unwrap();
        assert_eq!(plan.risks(), ["abandon:agent"]);
        assert!(
            plan.has_drift()
                && plan
                    .warnings
                    .iter()
                    .any(|it| it.code == "cluster.abandoned")
        );
        let refused = engine.apply(&plan, &ApplyOptions::default()).await;
        assert_eq!(refused.unwrap_err().kind, Kind::Pending);

        engine.keep_file();
        assert!(engine.plan().await.unwrap().is_empty());
    }
}
