//! Runs the quick checks of all plugins, once. Skips temporary queries, and needs no lock.

use std::collections::BTreeMap;

use arcus_contract::checks::{Check, Outcome};
use arcus_contract::facts::{Probe, Request};
use arcus_contract::types::Problem;
use arcus_plan::vet;
use arcus_plugin::{Asker as _, BatchHandle, Failure};
use futures::future::join_all;

use crate::cluster::observer::Observer;
use crate::cluster::on_nodes::refuse_unreadable;
use crate::cluster::plugins::PluginInstance;
use crate::cluster::site::Site;
use crate::commands::verify::away;
use crate::commands::verify::batches::Batches;
use crate::commands::verify::causes::{blame, trace};
use crate::commands::verify::checks::report;
use crate::commands::verify::logs::add_logs;
use crate::model::error::{Error, ErrorDetail};
use crate::model::health::{Health, NODES};
use crate::model::verified::CheckReport;

/// A plugin that fails is a check without a result, so that the other lines still appear.
pub async fn health(site: &Site) -> Result<Health, Error> {
    let batches = Batches::new(&site.prober);
    batches.each(Observer::run_prerequisites_first);
    let own = batches.shared.1.handle();
    let instances = &site.plugins.instances;
    let calls = (instances.iter()).map(|it| it.plugin.health(batches.handle(it), &it.input));
    let (results, mut silent) = tokio::join!(join_all(calls), silent_nodes(site, own));
    refuse_unreadable(silent.values())?;

    let (mut names, mut checks, mut not_checked) = (Vec::new(), Vec::new(), Vec::new());
    for (instance, result) in instances.iter().zip(results) {
        let manifest = instance.plugin.manifest();
        let reports = reports(instance, result);
        if reports.is_empty() {
            not_checked.push(manifest.name.clone());
        }
        for check in reports {
            let line = manifest.health_line(&check.id);
            names.push(line.unwrap_or(manifest.concern.as_str()));
            checks.push(check);
        }
    }
    let members = silent.keys().filter_map(|node| site.cluster.node(node));
    blame(&mut checks, members.map(|member| &member.node));
    trace(site, &mut checks);
    away::drop_explained(site, &mut checks, &mut names);
    add_logs(site, &mut checks).await;
    checks.extend(away::warnings(site));
    names.resize(checks.len(), NODES);
    let nodes = site.cluster.nodes.len() - site.in_maintenance().len();
    silent.retain(|node, _| site.fleet.absences.maintenance(node).is_none());

    let mut lines = BTreeMap::<String, Vec<CheckReport>>::new();
    for (name, check) in names.into_iter().zip(checks) {
        lines.entry(name.into()).or_default().push(check);
    }
    let missing = (silent.into_iter()).map(|(node, why)| (node, ErrorDetail::of(None, why)));
    Ok(Health::new(lines, nodes, missing.collect(), not_checked))
}

/// The nodes that do not answer, with the reason.
async fn silent_nodes(site: &Site, probes: BatchHandle) -> BTreeMap<String, Problem> {
    let names = Vec::from_iter(site.fleet.names().map(String::from));
    let request = |node: &String| Request {
        node: node.clone(),
        probe: Probe::Os,
    };
    let requests = names.iter().map(request).collect();
    let answers = probes.ask("", requests).await;
    let all = names.into_iter().zip(answers);
    all.filter_map(|(node, answer)| Some((node, answer.err()?)))
        .collect()
}

fn reports(instance: &PluginInstance, result: Result<Vec<Check>, Failure>) -> Vec<CheckReport> {
    let once = |mut check: Check| {
        if let Outcome::Pending(_) = check.outcome {
            check.outcome = Outcome::Failed;
        }
        report(instance, check, &[])
    };
    let reasons: Vec<String> = match result {
        Ok(checks) => match vet::quick_checks(instance.plugin.manifest(), &checks) {
            Ok(()) => return checks.into_iter().map(once).collect(),
            Err(denials) => denials.iter().map(ToString::to_string).collect(),
        },
        Err(Failure::Problems(problems)) => problems.into_iter().map(|it| it.message).collect(),
        Err(Failure::Call(error)) => vec![error.to_string()],
    };
    let plugin = instance.plugin.name();
    vec![CheckReport {
        id: "quick-checks".into(),
        plugin: plugin.into(),
        title: format!("quick checks of {plugin}"),
        title_zh: format!("{plugin} 的快速检查"),
        result: "unknown".into(),
        detail: reasons.join("\n"),
        ..CheckReport::default()
    }]
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};
    use std::time::Duration;

    use arcus_contract::facts::Fact;
    use arcus_node::{NodeRequest, NodeResponse, Report, Simulated};

    use crate::model::health::HealthResult;
    use crate::testing::{TestEngine, answering, refuse};

    #[tokio::test]
    async fn a_node_that_is_not_reached_fails_the_first_line() {
        let cases: [(&[&str], _); 2] =
            [(&[], HealthResult::Passed), (&["c2"], HealthResult::Failed)];
        for (down, result) in cases {
            // Any answer shows that the node was reached.
            let nodes = answering(|_, _| Ok(NodeResponse::Fact(Fact::Interfaces(vec![]))));
            let engine = TestEngine::new(nodes.with_door(refuse(down))).await;
            let health = engine.health(None).await.unwrap();
            assert_eq!((health.result, health.lines[0].result), (result, result));
            assert!(health.missing.keys().eq(down));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_round_trip_gets_only_the_time_that_is_left() {
        let limits = Arc::new(Mutex::new(Vec::new()));
        let noted = limits.clone();
        let engine = TestEngine::new(Simulated::new(move |_, batch| {
            noted.lock().unwrap().push(batch.look_within.as_secs());
            Ok(Report::default())
        }))
        .await;
        let fleet = &engine.site().fleet;
        fleet.end_within(Duration::from_millis(4500));
        for _ in 0..3 {
            let _ = fleet.look_one("m1", NodeRequest::Lock).await;
            tokio::time::sleep(Duration::from_secs(3)).await;
        }
        assert_eq!(*limits.lock().unwrap(), [4, 1]);
    }
}
