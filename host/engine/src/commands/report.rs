//! `arcus report`: collects what the cluster file, the plugins, the last verification and the journal say about the
//! cluster. Connects to no node.

mod acceptance;
mod history;

use std::mem::take;

use arcus_plan::manifest::Permissions;
use arcus_report::{
    Approved, Check, Cluster, Node, Permission, Plugin, Relaxed, Report, SharedDirectory, Title,
    Verification, VirtualAddress,
};
use serde_json::Value;

use crate::cluster::plugins::PluginInstance;
use crate::cluster::site::Site;
use crate::commands::addon_values::AddonValues;
use crate::commands::report::acceptance::acceptance;
use crate::commands::report::history::{drills, run};
use crate::local::folder::existing_state_folder;
use crate::local::journal::{Entry, Journal};
use crate::local::verification::{LastVerification, last_verification};
use crate::model::time::now;
use crate::model::verified::CheckReport;

/// Everything that `arcus report` shows. `arcus` is the version of Arcus.
pub fn report(site: &Site, arcus: &str) -> Report {
    let last = last_verification(&site.folder);
    let runs = journals(site);
    let mut report = Report {
        arcus: arcus.to_owned(),
        at: now(),
        operator: site.operator.name(),
        redacted: false,
        cluster: Cluster {
            name: site.cluster.name.clone(),
            id: site.cluster.id.to_string(),
            file_sha256: site.file_digest(),
        },
        nodes: report_nodes(site, last.as_ref()),
        shared: shared_directory(site, last.as_ref()),
        addresses: virtual_addresses(site, last.as_ref()),
        verification: last.map(verification),
        relaxed: relaxed(site),
        plugins: site.plugins.instances.iter().map(plugin).collect(),
        runs: runs
            .iter()
            .rev()
            .filter_map(|(id, entries)| run(id, entries))
            .collect(),
        drills: drills(&runs),
        acceptance: vec![],
    };
    remove_values(&AddonValues::of(site), &mut report);
    report.acceptance = acceptance(site, &report);
    report
}

/// Only failures and warnings quote other programs.
fn remove_values(values: &AddonValues, report: &mut Report) {
    let checks = report.verification.iter_mut().flat_map(|it| &mut it.checks);
    for check in checks.filter(|it| it.result != "passed") {
        check.detail = values.detail(&check.plugin, take(&mut check.detail));
    }
    for step in report.runs.iter_mut().flat_map(|it| &mut it.steps) {
        step.detail = values.detail(&step.plugin, take(&mut step.detail));
    }
    for drill in &mut report.drills {
        drill.detail = values.text(take(&mut drill.detail));
    }
}

/// The report without names and addresses, to show it in public.
pub fn redacted_report(site: &Site, arcus: &str) -> Report {
    let mut hosts = vec![site.operator.user.clone(), site.operator.host.clone()];
    host_names(site.file.value(), &mut hosts);
    hosts.retain(|host| host != "root" && !host.is_empty());
    arcus_report::redact(&report(site, arcus), &hosts)
}

/// All journals, oldest first. Without those that cannot be read.
fn journals(site: &Site) -> Vec<(String, Vec<Entry>)> {
    let Some(state) = existing_state_folder(&site.folder) else {
        return vec![];
    };
    let runs = Journal::runs(&state).unwrap_or_default();
    let read = |run: String| {
        Journal::read(&state, &run)
            .ok()
            .map(|entries| (run, entries))
    };
    runs.into_iter().filter_map(read).collect()
}

fn report_nodes(site: &Site, last: Option<&LastVerification>) -> Vec<Node> {
    let nodes = site.cluster.nodes.iter();
    nodes
        .map(|member| {
            let facts = last.map(|last| last.result.nodes.get(member.name()));
            Node {
                name: member.node.name.clone(),
                address: member.node.address.clone(),
                roles: member.node.roles.clone(),
                reached: facts.map(|facts| facts.is_some()),
                system: facts.flatten().map(|facts| facts.system.clone()),
            }
        })
        .collect()
}

fn shared_directory(site: &Site, last: Option<&LastVerification>) -> Option<SharedDirectory> {
    let input = &site.plugins.instances.first()?.input;
    let shared = input.requirements.shared.as_ref()?;
    let (storage, offer) = input.offers.storage.first()?;
    let facts = last.into_iter().flat_map(|last| &last.result.nodes);
    Some(SharedDirectory {
        path: shared.path.clone(),
        storage: storage.clone(),
        source: offer.source.clone(),
        nodes: shared.nodes.clone(),
        mounted: facts
            .filter(|(node, facts)| facts.mounted && shared.nodes.contains(node))
            .map(|(node, _)| node.clone())
            .collect(),
    })
}

fn virtual_addresses(site: &Site, last: Option<&LastVerification>) -> Vec<VirtualAddress> {
    let Some(offer) = site.gateway() else {
        return vec![];
    };
    let address = |address: &String, purpose: &str, nodes: &[String]| VirtualAddress {
        address: address.clone(),
        purpose: purpose.into(),
        nodes: nodes.to_vec(),
        holders: last
            .into_iter()
            .flat_map(|last| &last.result.nodes)
            .filter(|(_, facts)| facts.addresses.contains(address))
            .map(|(node, _)| node.clone())
            .collect(),
    };
    let mut all = vec![address(&offer.address, "users", &offer.nodes)];
    // It moves between the nodes that store the lock.
    let own = offer.control_plane.iter();
    all.extend(own.map(|own| address(own, "control-plane", &site.cluster.lock_nodes)));
    all
}

fn relaxed(site: &Site) -> Vec<Relaxed> {
    let manifests = site.plugins.manifests();
    let title = |id: &str| {
        let found = manifests
            .values()
            .find_map(|manifest| manifest.checks.get(id));
        found.map(|title| Title {
            en: title.en.clone(),
            zh: title.zh.clone(),
        })
    };
    let relaxed = site.cluster.relax.iter();
    relaxed
        .map(|relaxed| Relaxed {
            name: relaxed.name.clone(),
            title: title(&relaxed.name),
        })
        .collect()
}

fn verification(last: LastVerification) -> Verification {
    let check = |check: CheckReport| Check {
        plugin: check.plugin,
        id: check.id,
        title: Title {
            en: check.title,
            zh: check.title_zh,
        },
        node: check.node,
        result: check.result,
        detail: check.detail,
    };
    let mut assets: Vec<arcus_report::Asset> = Vec::new();
    for asset in last.result.assets {
        // Two plugins, or two addresses of one plugin, can report the same.
        if !assets.contains(&asset) {
            assets.push(asset);
        }
    }
    Verification {
        at: last.at,
        operator: last.operator,
        file_sha256: last.file_sha256,
        checks: last.result.checks.into_iter().map(check).collect(),
        assets,
    }
}

fn plugin(instance: &PluginInstance) -> Plugin {
    let manifest = instance.plugin.manifest();
    Plugin {
        name: manifest.name.clone(),
        version: manifest.version.clone(),
        summary: manifest.summary.clone(),
        sha256: instance.plugin.digest().to_owned(),
        approved: instance.outside.as_ref().map(|outside| Approved {
            by: outside.approval.by.clone(),
            at: outside.approval.at.clone(),
            signed_by: outside.approval.signed_by.clone(),
        }),
        permissions: permissions(&manifest.permissions),
    }
}

/// The permissions in brief: of commands only the programs.
fn permissions(permissions: &Permissions) -> Vec<Permission> {
    let program = |argv: &Vec<String>| argv.first().cloned();
    let commands = permissions.command.iter().map(|command| &command.argv);
    let queries = permissions.query.iter().map(|query| &query.argv);
    let all = [
        ("roles", permissions.roles.clone()),
        ("write", permissions.write.clone()),
        ("read", permissions.read.clone()),
        ("packages", permissions.packages.clone()),
        ("services", permissions.services.clone()),
        ("sysctls", permissions.sysctls.clone()),
        ("kernel-modules", permissions.kernel_modules.clone()),
        ("artifacts", permissions.artifacts.clone()),
        ("command", commands.filter_map(program).collect()),
        ("query", queries.filter_map(program).collect()),
        ("secrets", permissions.secrets.keys().cloned().collect()),
    ];
    let mut shown = Vec::new();
    for (kind, mut values) in all {
        values.sort();
        values.dedup();
        if !values.is_empty() {
            let kind = kind.into();
            shown.push(Permission { kind, values });
        }
    }
    shown
}

/// Finds host names with a domain in the cluster file.
fn host_names(value: &Value, found: &mut Vec<String>) {
    match value {
        Value::String(text) => {
            let words = text
                .split(|letter: char| !(letter.is_ascii_alphanumeric() || "-.".contains(letter)));
            let is_host = |word: &&str| {
                let last = word.rsplit_once('.').map(|(_, last)| last);
                last.is_some_and(|last| {
                    last.len() > 1 && last.bytes().all(|byte| byte.is_ascii_alphabetic())
                })
            };
            found.extend(words.filter(is_host).map(str::to_owned));
        }
        Value::Array(all) => all.iter().for_each(|one| host_names(one, found)),
        Value::Object(all) => all.values().for_each(|one| host_names(one, found)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use arcus_node::Simulated;
    use arcus_report::Drill;

    use super::acceptance::accepted;
    use super::*;
    use crate::commands::verify::save_verification;
    use crate::local::folder::open_state;
    use crate::local::journal::FORMAT;
    use crate::model::drill::{DrillResult, Timeline, WatchResult};
    use crate::model::verified::{CheckReport, NodeFacts, Verified};
    use crate::testing::TestEngine;

    fn at(second: u32) -> String {
        format!("2026-05-01T10:00:{second:02}.000Z")
    }

    fn begin(run: &str, verb: &str, accepted: &[&str]) -> Entry {
        Entry::Run {
            format: FORMAT,
            run: run.into(),
            verb: verb.into(),
            operator: "eva@desk".into(),
            at: at(0),
            plugins: BTreeMap::new(),
            accepted: accepted.iter().map(|risk| (*risk).to_owned()).collect(),
        }
    }

    fn intent(step: &str, second: u32) -> Entry {
        Entry::Intent {
            plugin: "gateway-x".into(),
            step: step.into(),
            node: "m1".into(),
            title: format!("do {step}"),
            action: "command".into(),
            wanted: String::new(),
            at: at(second),
        }
    }

    fn outcome(step: &str, end: &str, took_ms: u64, second: u32) -> Entry {
        Entry::Outcome {
            plugin: "gateway-x".into(),
            step: step.into(),
            node: "m1".into(),
            end: end.into(),
            detail: String::new(),
            took_ms,
            at: at(second),
        }
    }

    fn drill(passed: bool, outage_ms: u64) -> Entry {
        let watch = WatchResult {
            id: "address".into(),
            vantage: "local".into(),
            outage_ms: Some(outage_ms),
            at_most_ms: 300,
            ..WatchResult::default()
        };
        Entry::Drill {
            title: "stop keepalived on m1".into(),
            expected: vec!["only the best gateway holds the address".into()],
            result: Box::new(DrillResult {
                id: "vip-stop".into(),
                fault: "stop".into(),
                node: "m1".into(),
                passed,
                restored: true,
                holder_before: Some("m1".into()),
                watches: vec![watch],
                ..DrillResult::default()
            }),
            timeline: Timeline {
                restoring_ms: 1000,
                ended_ms: 2000,
                answers_ms: vec![vec![-20, 0, 131, 151]],
            },
            at: at(9),
        }
    }

    async fn engine() -> TestEngine {
        TestEngine::new(Simulated::new(|_, _| {
            panic!("a report connects to no node")
        }))
        .await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_history_becomes_a_report() {
        let engine = engine().await;
        let state = open_state(&engine.site().folder).unwrap();
        let write = |run: &str, entries: &[Entry]| {
            let journal = Journal::begin(&state, run, &entries[0]).unwrap();
            journal.write_all(&entries[1..]).unwrap();
        };
        let end = |end: &str| Entry::End {
            end: end.into(),
            at: at(10),
        };
        write(
            "r1",
            &[
                begin("r1", "apply", &["outage"]),
                intent("one", 1),
                intent("two", 1),
                outcome("one", "done", 1500, 3),
                // The machine of the operator lost its power.
            ],
        );
        write(
            "r2",
            &[
                begin("r2", "drill", &["outage"]),
                drill(false, 900),
                end("failed"),
            ],
        );
        write(
            "r3",
            &[
                begin("r3", "drill", &["outage"]),
                drill(true, 131),
                end("done"),
            ],
        );
        save_verification(
            engine.site(),
            &Verified {
                checks: vec![CheckReport {
                    id: "mounted".into(),
                    plugin: "storage-x".into(),
                    node: Some("c1".into()),
                    title: "mount of the share".into(),
                    title_zh: "共享目录的挂载".into(),
                    result: "passed".into(),
                    detail: "from nas".into(),
                    ..CheckReport::default()
                }],
                nodes: BTreeMap::from([("m1".into(), NodeFacts::default())]),
                ..Verified::default()
            },
        );
        let mut report = engine.report("0.1.0");
        report.at = at(30);
        report.verification.as_mut().unwrap().at = at(20);
        insta::assert_json_snapshot!("a_history_becomes_a_report", report);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_report_without_a_history_creates_no_folder() {
        let engine = engine().await;
        let report = engine.report("0.1.0");
        assert!(
            report.verification.is_none() && report.runs.is_empty() && report.drills.is_empty()
        );
        assert_eq!(report.nodes.len(), 5);
        assert!(engine.site().folder.symlink_metadata(".arcus").is_err());
    }

    #[test]
    fn an_acceptance_line_needs_its_drill() {
        let check = |result: &str| Check {
            result: result.into(),
            ..Check::default()
        };
        let drill = |passed| Drill {
            id: "vip-stop".into(),
            passed,
            ..Drill::default()
        };
        let result = |checks: &[Check], names: &[&str], drills: &[Drill]| {
            let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
            accepted(Title::default(), checks.iter(), &names, drills).result
        };
        assert_eq!(result(&[check("passed")], &[], &[]), "passed");
        assert_eq!(
            result(&[check("passed"), check("warned")], &[], &[]),
            "warned"
        );
        assert_eq!(
            result(&[check("passed"), check("unknown")], &[], &[]),
            "unknown"
        );
        assert_eq!(result(&[], &[], &[]), "unknown");
        assert_eq!(result(&[check("passed")], &["vip"], &[]), "unknown");
        assert_eq!(
            result(&[check("passed")], &["vip"], &[drill(true)]),
            "passed"
        );
        assert_eq!(
            result(&[check("passed")], &["vip"], &[drill(false)]),
            "failed"
        );
    }
}
