//! `arcus support-bundle`: collects what others need to find a fault. Each part can fail without the others.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use arcus_contract::facts::Fact;
use arcus_node::{NodeRequest, NodeResponse};
use regex_lite::Regex;
use serde::Serialize;

use crate::cluster::observer::command;
use crate::cluster::site::Site;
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
    let versions = serde_json::json!({ "arcus": arcus, "plugins": site.plugins.digests() });
    let mut files = vec![
        ("versions.json".to_owned(), json(Ok(versions))),
        ("cluster.json".to_owned(), json(Ok(site.file.value()))),
        ("plan.json".to_owned(), json(plan.map(without_files))),
        ("verify.json".to_owned(), json(checks)),
        ("preflight.json".to_owned(), json(machines)),
    ];
    if let Some(state) = existing_state_folder(&site.folder) {
        for run in Journal::runs(&state)
            .unwrap_or_default()
            .iter()
            .rev()
            .take(RUNS)
        {
            files.push((format!("runs/{run}.json"), json(Journal::read(&state, run))));
        }
    }
    files.extend(of_nodes(site).await);
    let redactor = site.store.redactor();
    let clean = |(name, text)| (name, without_credentials(&redactor.text(text)));
    files.into_iter().map(clean).collect()
}

/// The differences of files would show what others have written on the nodes.
fn without_files(mut plan: PlanPreview) -> PlanPreview {
    for step in &mut plan.steps {
        step.diff = None;
    }
    plan
}

fn json(result: Result<impl Serialize, Error>) -> String {
    let text = match result {
        Ok(value) => serde_json::to_string_pretty(&value),
        Err(error) => {
            serde_json::to_string_pretty(&serde_json::json!({ "errors": error.troubles }))
        }
    };
    text.unwrap_or_else(|error| error.to_string()) + "\n"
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

/// Removes what looks like a credential. Arcus does not know those that other programs have created.
fn without_credentials(text: &str) -> String {
    // The groups stay.
    static PATTERNS: LazyLock<[Regex; 6]> = LazyLock::new(|| {
        [
            r#"(-----BEGIN [A-Z ]*PRIVATE KEY-----)[^"]*?(?:-----END [A-Z ]*-----|$)"#,
            r#"(://[^/:@\s"]*:)[^/@\s"]+(@)"#,
            r#"(?i)(authorization\\?"?[:=] *\\?"?(?:basic|bearer) +)[^\s"\\]+"#,
            r#"(?i)((?:password|passwd|secret|token|key|auth_pass)[\w-]*": ")(?:[^"\\]|\\.)+"#,
            r#"(?i)((?:password|passwd|token|[_-]secret|[_-]key)(?:=\\?"?|: )|--(?:password|token|certificate-key) )[^\s"\\]+"#,
            // A JSON Web Token, and a token of kubeadm.
            r"()\b(?:eyJ[\w-]+\.[\w-]+\.[\w-]+|[a-z0-9]{6}\.[a-z0-9]{16}\b)",
        ]
        .map(|pattern| Regex::new(pattern).expect("a valid pattern"))
    });
    PATTERNS.iter().fold(text.to_owned(), |text, pattern| {
        pattern.replace_all(&text, "${1}(secret)${2}").into_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_of_other_programs_are_removed() {
        for line in [
            "proxy http://eva:HIDE@10.0.0.9:3128/",
            "Authorization: Basic HIDE",
            r#"msg="failed password=\"HIDE\" user=eva""#,
            r#"  "dbPassword": "a \"HIDE\" b","#,
            "AWS_SECRET_ACCESS_KEY=HIDE",
            "kubeadm join --token HIDE",
            "invalid bearer eyJHIDE.eyJzdWIi.c2ln",
            "-----BEGIN RSA PRIVATE KEY-----\nHIDE\n-----END RSA PRIVATE KEY-----",
        ] {
            let clean = without_credentials(line);
            assert!(
                !clean.contains("HIDE") && clean.contains("(secret)"),
                "{clean}"
            );
        }
        assert_eq!(without_credentials("abcdef.0123456789abcdef"), "(secret)");
        let harmless = "https://10.0.0.1:6443/readyz: the token has expired";
        assert_eq!(without_credentials(harmless), harmless);
    }
}
