//! Asks the plugins for their volumes, and for the results of tasks. This needs no lock.

use std::collections::BTreeMap;

use arcus_contract::tasks::{TaskOutcome, TaskRequest, VolumeLine};
use arcus_contract::types::Problem;
use arcus_node::{Hidden, MAX_OUTPUT, NodeRequest, NodeResponse};
use arcus_plugin::Failure;
use futures::future::join_all;

use crate::cluster::site::Site;
use crate::model::error::{Error, ErrorDetail, Kind};

/// `results` has one for each plugin.
fn of_all<T>(site: &Site, results: Vec<Result<T, Failure>>) -> Result<Vec<T>, Error> {
    let (mut all, mut error) = (Vec::new(), Error::many(Kind::Input, vec![]));
    for (instance, result) in site.plugins.instances.iter().zip(results) {
        match result {
            Ok(value) => all.push(value),
            Err(failure) => site.blame(instance, failure, &mut error),
        }
    }
    error.into_result().map(|()| all)
}

pub async fn outcome(site: &Site, request: &TaskRequest) -> Result<Option<TaskOutcome>, Error> {
    let (_, probes) = site.prober.batch();
    let all = site.plugins.instances.iter();
    let calls = all.map(|it| it.plugin.outcome(probes.handle(), &it.input, request));
    let outcomes = of_all(site, join_all(calls).await)?;
    Ok(outcomes.into_iter().flatten().next())
}

/// No plugin gets the content, so it keeps its secrets.
pub async fn archive_piece(site: &Site, (node, path): &(String, String)) -> Result<Hidden, Error> {
    let request = NodeRequest::Content {
        path: path.clone(),
        limit: MAX_OUTPUT.into(),
    };
    let problem = match site.fleet.look_one(node, request).await {
        Ok(NodeResponse::Content(Some(content))) => return Ok(content.bytes),
        Ok(_) => Problem::new("restore.download-gone", format!("{path} is gone"))
            .on(node)
            .help("run the command again, when no other restore runs"),
        Err(problem) => problem,
    };
    Err(Error::one(Kind::Step, ErrorDetail::of(None, problem)))
}

pub async fn list(site: &Site) -> Result<Vec<VolumeLine>, Error> {
    let (_, probes) = site.prober.batch();
    let all = site.plugins.instances.iter();
    let calls = all.map(|it| it.plugin.volumes(probes.handle(), &it.input));
    let lines = of_all(site, join_all(calls).await)?;
    site.fleet
        .absences
        .do_without(site.fleet.missing().await.into_keys());
    Ok(joined(lines.concat()))
}

fn joined(lines: Vec<VolumeLine>) -> Vec<VolumeLine> {
    let mut all = BTreeMap::new();
    for mut line in lines {
        let key = (
            line.deleted.is_some(),
            line.claim.clone(),
            line.deleted.clone(),
        );
        let known: Option<VolumeLine> = all.remove(&key);
        if let Some(known) = known {
            line.kind = known.kind.or(line.kind);
            line.size = known.size.or(line.size);
            line.used_bytes = known.used_bytes.or(line.used_bytes);
            line.saved = known.saved.or(line.saved);
            line.nodes.extend(known.nodes);
        }
        line.nodes.sort();
        line.nodes.dedup();
        all.insert(key, line);
    }
    all.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_has_one_line_and_its_copies_follow_all_claims() {
        let line = |name: &str| VolumeLine {
            claim: ("shop".into(), name.into()),
            ..VolumeLine::default()
        };
        let (mut copy, mut stored, mut saved) = (line("a"), line("a"), line("a"));
        copy.deleted = Some(("/copy".into(), String::new()));
        (stored.used_bytes, saved.saved) = (Some(1), Some(2));
        let all = joined(vec![copy.clone(), line("b"), stored.clone(), saved]);
        stored.saved = Some(2);
        assert_eq!(all, [stored, line("b"), copy]);
    }
}
