//! Verifies the cluster: runs the checks of all plugins and tests shared directories. Unknown is not passed.

pub mod away;
pub mod batches;
pub mod causes;
pub mod checks;
mod deadlines;
pub mod facts;
pub mod logs;
mod witness;

use std::time::{Duration, Instant};

use arcus_contract::checks::{Outcome as CheckOutcome, Verified as Found};
use arcus_plugin::{BatchHandle, Failure};
use futures::future::join_all;

use crate::cluster::migration;
use crate::cluster::observer::Observer;
use crate::cluster::plugins::PluginInstance;
use crate::cluster::site::Site;
use crate::cluster::support;
use crate::commands::preflight::new_nodes;
use crate::commands::verify::batches::Batches;
use crate::commands::verify::causes::{blame, trace};
use crate::commands::verify::checks::{deny_untitled, no_backup, report};
use crate::commands::verify::deadlines::{CheckKey, Deadlines};
use crate::commands::verify::facts::{asset, node_facts};
use crate::commands::verify::logs::add_logs;
use crate::commands::verify::witness::witness_all;
use crate::local::verification;
use crate::model::error::{Error, Kind};
use crate::model::event::Event;
use crate::model::verified::{CheckReport, Verified};

/// Pause before pending checks are repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// How to verify. The default waits for pending checks, and allows test files and test pods.
#[derive(Debug, Clone, Copy, Default)]
pub struct VerifyOptions {
    /// Run every check once. A pending check does not pass.
    pub no_wait: bool,
    /// Skip the checks that make temporary changes.
    pub read_only: bool,
}

/// Runs all checks of all plugins. Repeats pending checks for the time that they ask for.
pub async fn verify(site: &Site, options: VerifyOptions) -> Result<Verified, Error> {
    site.emit(Event::Phase { name: "verify" });
    let mut deadlines = Deadlines::default();
    let all_new = tokio::sync::OnceCell::new();
    let are_all_new = || async { new_nodes(site).await.len() == site.cluster.nodes.len() };
    loop {
        let begun = Instant::now();
        let (mut verified, waits) = verify_once(site, options.read_only).await?;
        verified.is_bare = !verified.passed()
            && verified.assets.is_empty()
            && *all_new.get_or_init(are_all_new).await;
        let may_wait = !options.no_wait && !verified.is_bare && !site.stop.is_cancelled();
        match deadlines.left(waits, begun, Instant::now()) {
            Some(left) if may_wait => {
                let pending: Vec<&CheckReport> = verified
                    .checks
                    .iter()
                    .filter(|check| check.result == "pending")
                    .collect();
                if let Some(check) = pending.iter().min_by_key(|it| it.is_consequence()) {
                    site.emit(Event::Waiting(format!(
                        "{} pending checks, at most {} s: {}: {}",
                        pending.len(),
                        left.as_secs(),
                        check.title,
                        check.detail
                    )));
                }
                tokio::time::sleep(RETRY_INTERVAL.min(left)).await;
            }
            _ => {
                add_logs(site, &mut verified.checks).await;
                save_verification(site, &verified);
                return Ok(verified);
            }
        }
    }
}

/// Runs every check once. Also returns the time that each pending check asks for.
async fn verify_once(
    site: &Site,
    read_only: bool,
) -> Result<(Verified, Vec<(CheckKey, u32)>), Error> {
    let batches = Batches::new(&site.prober);
    if !read_only {
        batches.each(Observer::allow_temporary);
    }
    let (observer, probes) = &batches.shared;
    migration::request_progress(&site.cluster, observer);
    let own = probes.handle();
    let instances = || {
        let all = site.plugins.instances.iter();
        all.filter(|instance| site.scope.is_selected(instance.plugin.name()))
    };
    let calls = instances().map(|it| verify_plugin(site, it, batches.handle(it), read_only));
    let (results, nodes) = tokio::join!(join_all(calls), node_facts(site, own));
    let mut checks = Vec::new();
    let mut witnessed = Vec::new();
    let mut assets = Vec::new();
    let mut error = Error::many(Kind::Verification, vec![]);
    let mut waits = Vec::new();
    for (instance, result) in instances().zip(results) {
        match result {
            Ok((found, tested)) => {
                deny_untitled(instance, &found.checks, &found.witnesses, &mut error);
                assets.extend(found.assets.into_iter().map(asset));
                for check in found.checks {
                    if let CheckOutcome::Pending(seconds) = check.outcome {
                        let plugin = instance.plugin.name().to_owned();
                        waits.push(((plugin, check.id.clone(), check.node.clone()), seconds));
                    }
                    checks.push(report(instance, check, &[]));
                }
                checks.extend(support::ended(instance).map(|it| report(instance, it.check(), &[])));
                checks.extend(no_backup(site, instance).map(|it| report(instance, it, &[])));
                witnessed.extend(tested);
            }
            Err(failure) => site.blame(instance, failure, &mut error),
        }
    }
    let _ = arcus_plugin::Fetch::fetch(&**observer, Vec::new()).await;
    migration::refuse_unknown(&site.cluster, &observer.node_files())?;
    error.into_result()?;
    checks.extend(witnessed);
    let silent = site.fleet.missing().await;
    let members = silent.keys().filter_map(|node| site.cluster.node(node));
    blame(&mut checks, members.map(|member| &member.node));
    trace(site, &mut checks);
    away::drop_explained::<()>(site, &mut checks, &mut Vec::new());
    checks.extend(away::warnings(site));
    // Waiting does not bring a node back.
    waits.retain(|((plugin, id, node), _)| {
        let is_same =
            |check: &&CheckReport| (&check.plugin, &check.id, &check.node) == (plugin, id, node);
        (checks.iter().filter(is_same)).any(|check| check.cause.is_none())
    });
    let missing = site.missing().await;
    Ok((
        Verified {
            checks,
            missing,
            assets,
            nodes,
            is_bare: false,
        },
        waits,
    ))
}

/// Runs the checks of one plugin. Then tests its shared directories, while slower plugins still work.
async fn verify_plugin(
    site: &Site,
    instance: &PluginInstance,
    probes: BatchHandle,
    read_only: bool,
) -> Result<(Found, Vec<CheckReport>), Failure> {
    let found = instance.plugin.verify(probes, &instance.input).await?;
    let tested = match read_only {
        true => Vec::new(),
        false => witness_all(site, instance, &found.witnesses).await,
    };
    Ok((found, tested))
}

/// Stores the result for `arcus report`, which needs the checks of all plugins. An error only costs the report its
/// content, so it is a note.
pub fn save_verification(site: &Site, verified: &Verified) {
    let write = || verification::write(&site.folder, &site.operator, site.file_digest(), verified);
    if site.scope.has_all_plugins()
        && let Err(error) = write()
    {
        let note = format!("cannot store the result for `arcus report` in .arcus: {error}");
        site.emit(Event::Note(note));
    }
}
