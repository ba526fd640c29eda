//! Lets each control plane keep daily copies of etcd and of a platform's database, unless Arcus saves backups.

use crate::{Config, Folder};
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;
use arcus_sdk::timer::{Hourly, Installed};

const PROGRAM: &str = "/var/lib/arcus-machines/keep-daily";
const COPIES: &str = "/var/lib/arcus-machines/daily";

/// `None`: the node is no control plane. The program ends at once if it has the copy of today.
fn timer<'a>(cluster: &'a Cluster<Config>, node: &Node) -> Option<Hourly<'a>> {
    let names = &cluster.offers.kubernetes.as_ref()?.nodes;
    names.contains(&node.name).then(|| Hourly {
        name: "arcus-daily",
        description: "Keep daily copies of etcd and of the platform's database",
        command: format!("/bin/sh {PROGRAM}"),
        nodes: cluster.named(names),
    })
}

fn program() -> FileSpec {
    file(PROGRAM).content(include_str!("daily.sh")).mode(0o700)
}

pub fn plan(cluster: &Cluster<Config>, folder: &mut Folder<'_>, plan: &mut Plan) {
    if let Some(timer) = timer(cluster, folder.node) {
        let created = folder.created(plan);
        let written = plan.file("daily-program", folder.node, program());
        timer.plan(folder.node, &[written.after([&created])], plan);
    }
}

/// A node that leaves must not keep the keys of the cluster.
pub fn remove(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) {
    let Some(timer) = timer(cluster, node) else {
        return;
    };
    let installed = cluster.ask_node(node, probe::file(PROGRAM));
    if installed.is_known_and(Option::is_some) {
        let stopped = timer.remove(node, plan);
        let copies = [probe::directory(COPIES).on(node)];
        plan.command("forget-daily", node, ["sh", PROGRAM, "forget"])
            .until(copies, "the node has no copies of etcd", 10)
            .title("delete the daily copies of etcd")
            .after([&stopped]);
    }
}

/// Evaluates `forget-daily`.
pub fn is_forgotten(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<DirectoryFact>>(0)? {
        Some(_) => unmet(format!("{COPIES} exists")),
        None => met(),
    }
}

probes! {
    pub struct Facts(cluster: &Cluster<Config>, node: &Node) {
        timer: Option<Installed> = timer(cluster, node).map(|it| Installed::ask(&it, node, &[program()])),
        error: Option<Observed<Option<FileFact>>> = timer(cluster, node).map(|_| probe::content(format!("{COPIES}/error"), 1024)),
    }
}

impl Facts {
    pub fn check(&self, cluster: &Cluster<Config>, node: &Node, checks: &mut Checks) {
        let Some((timer, installed)) = timer(cluster, node).zip(self.timer.as_ref()) else {
            return;
        };
        timer.check(checks, node, "daily-timer", installed);
        if let Some(Known(Some(error))) = &self.error {
            let detail = format!("today's copy is missing: {}", error.text().trim());
            checks.on(node, "daily").is(warned(detail));
        }
    }
}
