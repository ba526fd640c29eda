//! `arcus preflight`: checks the machines before Arcus changes them.

use arcus_contract::types::Node;
use arcus_node::{Answer, NodeRequest, NodeResponse};
use arcus_plugin::{Export, ProbeBatch};
use futures::future::join_all;

use crate::cluster::plugins::PluginInstance;
use crate::cluster::site::Site;
use crate::commands::verify::checks::{deny_untitled, report};
use crate::local::applied::last_applied;
use crate::model::error::{Error, Kind};
use crate::model::event::Event;
use crate::model::verified::Verified;

/// Checks whether the machines meet the requirements of all plugins.
///
/// # Errors
/// If the checks cannot run.
pub async fn preflight(site: &Site) -> Result<Verified, Error> {
    inspect(site, site.prober.batch().1).await
}

async fn inspect(site: &Site, probes: ProbeBatch) -> Result<Verified, Error> {
    site.emit(Event::Phase { name: "preflight" });
    let relaxed: Vec<&str> = site
        .cluster
        .relax
        .iter()
        .map(|relaxed| relaxed.name.as_str())
        .collect();
    let instances: Vec<&PluginInstance> = site
        .plugins
        .preflight
        .iter()
        .chain(&site.plugins.instances)
        .filter(|instance| instance.plugin.exports(Export::Inspect))
        .collect();
    let calls = instances
        .iter()
        .map(|instance| instance.plugin.inspect(probes.handle(), &instance.input));
    let mut checks = Vec::new();
    let mut error = Error::many(Kind::Input, vec![]);
    for (instance, result) in instances.iter().zip(join_all(calls).await) {
        match result {
            Ok(found) => {
                deny_untitled(instance, &found, &[], &mut error);
                checks.extend(
                    found
                        .into_iter()
                        .map(|check| report(instance, check, &relaxed)),
                );
            }
            Err(failure) => site.blame(instance, failure, &mut error),
        }
    }
    error.into_result()?;
    Ok(Verified {
        checks,
        missing: site.missing().await,
        ..Verified::default()
    })
}

/// Like [`preflight`], if there are machines that Arcus has not changed yet for this cluster. None: there are no
/// such machines, or no checks. `planned` has the answers of a plan that was just made.
///
/// # Errors
/// Same as [`preflight`].
pub async fn preflight_before_apply(
    site: &Site,
    planned: Option<ProbeBatch>,
) -> Result<Option<Verified>, Error> {
    if new_nodes(site).await.is_empty() {
        return Ok(None);
    }
    let probes = planned.unwrap_or_else(|| site.prober.batch().1);
    let mut verified = inspect(site, probes).await?;
    // The plan names them.
    verified.missing.clear();
    Ok((!verified.checks.is_empty()).then_some(verified))
}

/// Nodes within `--limit` that Arcus has not changed yet for this cluster. Those in the last applied file are not
/// asked. The others know the fencing token of an apply that did not finish, or of another operator.
pub(crate) async fn new_nodes(site: &Site) -> Vec<&Node> {
    let last = last_applied(&site.folder, &site.cluster);
    let is_applied = |name: &str| matches!(&last, Some((_, last)) if last.node(name).is_some());
    let nodes = site.cluster.nodes.iter().map(|member| &member.node);
    let nodes: Vec<&Node> = nodes
        .filter(|node| !is_applied(&node.name) && site.scope.node_within_limit(&node.name))
        .collect();
    let asks = nodes
        .iter()
        .map(|node| (node.name.clone(), NodeRequest::Lock));
    let answers = site.fleet.look(asks.collect()).await;
    let is_new =
        |answer: &Answer| matches!(answer, Ok(NodeResponse::Lock(lock)) if lock.epoch == 0);
    let answers = nodes.into_iter().zip(answers);
    answers
        .filter(|(_, answer)| is_new(answer))
        .map(|(node, _)| node)
        .collect()
}
