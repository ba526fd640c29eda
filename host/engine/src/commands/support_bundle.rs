//! `arcus support-bundle`: collects what others need to find a fault. Each part can fail without the others.

use std::collections::BTreeSet;

use arcus_contract::facts::Fact;
use arcus_node::{NodeRequest, NodeResponse};
use serde::Serialize;
use serde_json::{Value, json};

use crate::cluster::observer::command;
use crate::cluster::site::Site;
use crate::commands::addon_values::AddonValues;
use crate::commands::preflight::preflight;
use crate::commands::verify::{VerifyOptions, verify};
use crate::local::folder::existing_state_folder;
use crate::local::journal::Journal;
use crate::model::error::Error;
use crate::model::mode::PlanMode;
use crate::model::preview::PlanPreview;
use crate::plan::Planner;

/// So many of the last runs are included.
const RUNS: usize = 5;
/// Limits for one file of a node.
const TIMEOUT_S: u32 = 120;
const BYTES: u32 = arcus_node::MAX_OUTPUT;
const MACHINE: &str = include_str!("support_bundle/machine.sh");
const SERVICES: &str = include_str!("support_bundle/services.sh");
const FILES: &str = include_str!("support_bundle/files.sh");

/// Names and contents of the files of the archive.
pub async fn collect(site: &Site, planner: Planner<'_>, arcus: &str) -> Vec<(String, String)> {
    let options = VerifyOptions {
        no_wait: true,
        read_only: true,
    };
    // These also read the secrets of the nodes, so that they can be removed from the rest.
    let (plan, checks, machines) = tokio::join!(
        planner.plan(PlanMode::Plan),
        verify(site, options),
        preflight(site)
    );
    let mut results = vec![
        ("plan.json".to_owned(), as_json(plan.map(without_files))),
        ("verify.json".to_owned(), as_json(checks)),
        ("preflight.json".to_owned(), as_json(machines)),
    ];
    if let Some(state) = existing_state_folder(&site.folder) {
        let runs = Journal::runs(&state).unwrap_or_default();
        for run in runs.iter().rev().take(RUNS) {
            results.push((
                format!("runs/{run}.json"),
                as_json(Journal::read(&state, run)),
            ));
        }
    }
    let logs = of_nodes(site).await;
    let values = AddonValues::of(site);
    results.iter_mut().for_each(|(_, it)| values.remove(it));
    let versions = json!({ "arcus": arcus, "plugins": site.plugins.digests() });
    let first = [
        ("versions.json".to_owned(), versions),
        ("cluster.json".to_owned(), values.cluster_file.clone()),
    ];
    let results = first.into_iter().chain(results);
    let results = results.map(|(name, it)| (name, values.without_secrets(format!("{it:#}\n"))));
    let logs = logs.into_iter().map(|(name, it)| (name, values.text(it)));
    results.chain(logs).collect()
}

/// The differences of files would show what others have written on the nodes.
fn without_files(mut plan: PlanPreview) -> PlanPreview {
    for step in &mut plan.steps {
        step.diff = None;
    }
    plan
}

fn as_json(result: Result<impl Serialize, Error>) -> Value {
    match result {
        Ok(value) => serde_json::to_value(value).unwrap_or_else(|error| error.to_string().into()),
        Err(error) => json!({ "errors": error.troubles }),
    }
}

async fn of_nodes(site: &Site) -> Vec<(String, String)> {
    let manifests = site.plugins.manifests();
    let (mut units, mut logs) = (BTreeSet::new(), BTreeSet::new());
    let mut parts = Vec::new();
    for manifest in manifests.values() {
        units.extend(manifest.permissions.services.iter().cloned());
        logs.extend(manifest.support.logs.iter().cloned());
        for id in &manifest.support.queries {
            let look = manifest.query(id).and_then(|it| command(it, &[]).ok());
            parts.extend(look.map(|look| (format!("{}/{id}.txt", manifest.name), look)));
        }
    }
    let mut instances = site.plugins.instances.iter();
    let kubernetes = instances.find_map(|it| it.input.offers.kubernetes.as_ref());
    let kubeconfig = kubernetes.map_or("", |it| &it.kubeconfig);
    for (name, program, first, words) in [
        ("machine.txt", MACHINE, Some(kubeconfig), &units),
        ("services.log", SERVICES, None, &units),
        ("files.log", FILES, None, &logs),
    ] {
        let argv = ["sh", "-s", "--"]
            .into_iter()
            .chain(first)
            .map(String::from);
        let look = NodeRequest::Command {
            argv: argv.chain(words.iter().cloned()).collect(),
            stdin: format!("{{\n{program}\n}} </dev/null 2>&1\n"),
            timeout_s: TIMEOUT_S,
            limit: BYTES,
        };
        parts.push((name.to_owned(), look));
    }
    let (mut names, mut asks) = (Vec::new(), Vec::new());
    for node in site.fleet.names() {
        for (name, look) in &parts {
            names.push(format!("nodes/{node}/{name}"));
            asks.push((node.to_owned(), look.clone()));
        }
    }
    let text = |answer: arcus_node::Answer| match answer {
        Ok(NodeResponse::Fact(Fact::Query(output))) => {
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
        }
        Ok(_) => "not collected: the node's answer is invalid\n".into(),
        Err(problem) => format!("not collected: {}\n", problem.message),
    };
    let answers = site.fleet.look(asks).await;
    names
        .into_iter()
        .zip(answers.into_iter().map(text))
        .collect()
}

#[cfg(test)]
mod tests {
    use arcus_contract::facts::Output;

    use super::*;
    use crate::testing::{TestEngine, answering, not_simulated};

    #[tokio::test(flavor = "multi_thread")]
    async fn the_logs_of_nodes_have_no_value_of_an_addon() {
        let root = std::env::temp_dir().join(format!("arcus-logs-{}", uuid::Uuid::new_v4()));
        for (path, text) in [
            (
                "lib/arcus/1/jobs/addons.install%3ashop/output",
                "Error: an earlier MARKER",
            ),
            ("lib/arcus/1/jobs/machines.update/output", "3 upgraded"),
            (
                "log/pods/kube-system_csi/csi/0.log",
                "login to 10.0.0.11 as MARKER-user, pin 73519024, password=MARKER, dsn db://a:MARKER@db/MARKER",
            ),
        ] {
            let path = root.join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        let script = FILES.replace(" /var/", &format!(" {}/", root.display()));
        let printed = std::process::Command::new("sh")
            .args(["-c", &script])
            .output();
        let stdout = printed.unwrap().stdout;
        std::fs::remove_dir_all(root).unwrap();
        let transport = answering(move |_, look| match look {
            NodeRequest::Command { stdin, .. } if stdin.contains(FILES) => {
                Ok(NodeResponse::Fact(Fact::Query(Output {
                    status: 0,
                    stdout: stdout.clone(),
                    stderr: vec![],
                    truncated: false,
                })))
            }
            _ => Err(not_simulated()),
        });
        let addons = "addons: [{ name: csi, values: { a: [MARKER-user, 73519024, 10.0.0.11, password, 'db://a:MARKER@db/MARKER'] } }]";
        let engine = TestEngine::new(transport).await.with_lines(addons);
        let files = engine.support_bundle("1").await;
        let (_, log) = files
            .iter()
            .find(|it| it.0 == "nodes/m1/files.log")
            .unwrap();
        assert!(log.contains("3 upgraded"), "{log}");
        assert!(
            log.contains("login to 10.0.0.11 as (secret), pin (secret)"),
            "{log}"
        );
        assert!(!format!("{files:?}").contains("MARKER"), "{files:?}");
    }
}
