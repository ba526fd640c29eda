//! Removes what the pods of the network have left on the nodes, after Kubernetes is gone.

use super::{DaemonSet, Fixed, cni_programs, control_planes};
use arcus_sdk::net::IpNet;
use arcus_sdk::prelude::*;

/// The part of the script that all networks share.
const SCRIPT: &str = include_str!("reset.sh");

impl DaemonSet {
    /// Does nothing unless Arcus has installed the network. `own` is a script that removes the network's interfaces and
    /// folders, with `remove_rules` and the variable `programs`.
    pub fn reset<C>(&self, cluster: &Cluster<C>, pods: &Fixed<'_>, own: &str, plan: &mut Plan) {
        let Some(kubernetes) = &cluster.offers.kubernetes else {
            return;
        };
        let folder = self.folder();
        let settings = probe::content(format!("{folder}/kustomization.yaml"), 8_192);
        let seen = cluster.ask_each(control_planes(cluster, kubernetes), settings);
        // Not the range of the cluster file, which can have changed to one that others use.
        let range = seen.known().find_map(|(_, file)| {
            let text = file.as_ref()?.text();
            pods.installed(&text)?.parse::<IpNet>().ok()
        });
        let Some(range) = range else {
            return;
        };
        let quoted = |path: &str| format!("'{}'", path.replace('\'', r"'\''"));
        let files = Vec::from_iter(self.paths(cluster).iter().map(|it| quoted(it))).join(" ");
        let programs = quoted(cni_programs(cluster));
        // The files go last, because they show that the script must run.
        let script = format!(
            "{SCRIPT}programs={programs}\n{own}\nremove_routes {range}\nrm -f {folder}/manifest.yaml {files}\n"
        );
        let path = format!("{folder}/reset");
        for node in cluster.pod_nodes() {
            let created = plan.directory("folder", node, &folder, 0o755);
            let program = file(&path).content(script.clone()).mode(0o600);
            let written = plan.file("reset-program", node, program).after([&created]);
            let expect = format!("the machine has no files of {}", self.network);
            plan.command("reset", node, ["sh", &path])
                .until([self.ask_files(cluster).on(node)], expect, 10)
                .title(format!(
                    "remove the files, interfaces, routes and firewall rules of {}",
                    self.network
                ))
                .after([&written]);
        }
    }

    /// Evaluates `reset`.
    pub fn is_reset<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
        match case.get::<Output>(0)?.text().trim().is_empty() {
            true => met(),
            false => unmet("its files exist"),
        }
    }
}
