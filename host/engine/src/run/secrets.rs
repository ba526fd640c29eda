//! Generates secrets, and stores them on the nodes.

use std::collections::BTreeSet;

use arcus_node::{Change, Fence};
use arcus_plan::manifest::Secret;

use crate::cluster::secrets::lending;
use crate::cluster::secrets::store::{Known, SecretStore};
use crate::cluster::site::Site;
use crate::model::error::{Error, Kind};
use crate::model::mode::PlanMode;
use crate::plan::evaluated::EvaluatedPlan;

/// Generates secrets that have no value yet, and stores them on every node that uses them. Runs before all other
/// steps.
pub async fn distribute_secrets(
    site: &Site,
    fence: &Fence,
    evaluated: &EvaluatedPlan,
    mode: &PlanMode,
) -> Result<(), Error> {
    let in_order: Vec<String> = site.nodes().into_iter().map(|node| node.name).collect();
    for ((plugin, name), users) in &evaluated.secrets {
        if !site.scope.is_selected(plugin) {
            continue;
        }
        let key = SecretStore::key(plugin, name);
        let (owner, name_there) = lending::owner(plugin, name);
        // A restore has asked the owner before, and has all secrets of its backup.
        let owner_uses_it = *mode == PlanMode::Rebuild
            || evaluated
                .secrets
                .contains_key(&(owner.to_owned(), name_there.to_owned()));
        let (value, nodes) = match site.store.known(&key) {
            Known::One(value, mut without) => {
                without.retain(|node| users.contains(node));
                (value, without)
            }
            // The cluster has a value. Or it may have one, which only the plan of the secret's owner would name.
            Known::None if site.store.fallback(&key).is_some() || !owner_uses_it => {
                continue;
            }
            Known::None if may_be_stored(evaluated, plugin, &in_order, users) => continue,
            Known::None => {
                let manifests = site.plugins.manifests();
                let Some(Secret::Generated { length, alphabet }) = manifests
                    .get(plugin)
                    .and_then(|manifest| manifest.permissions.secrets.get(name))
                else {
                    continue;
                };
                let value = SecretStore::make(*length, alphabet.as_deref())?;
                (value, users.iter().cloned().collect())
            }
            Known::Unknown | Known::Conflict(_) => continue,
        };
        for node in in_order.iter().filter(|node| nodes.contains(node)) {
            let keep = Change::KeepSecret {
                name: key.clone(),
                value: value.clone(),
            };
            let id = format!("secret:{name_there}");

            if site.fleet.fenced(node, &id, keep, fence).await.is_err() {
                let message = format!("cannot store the secret `{name}` of {plugin} on {node}");
                return Err(Error::new(Kind::Step, "secret.not-kept", message).help(
                        "run `arcus apply` again: it reads the values that were stored back from the nodes",
                    ));
            }
            site.store.note(&key, node, Ok(Some(value.clone())));
        }
    }
    Ok(())
}

/// Whether a node that does not answer can be the only one with a value. Values are stored in the order of the cluster
/// file, so it would come before all `users`.
fn may_be_stored(
    evaluated: &EvaluatedPlan,
    plugin: &str,
    in_order: &[String],
    users: &BTreeSet<String>,
) -> bool {
    let items = evaluated.sequence.items();
    in_order
        .iter()
        .take_while(|node| !users.contains(*node))
        .filter(|node| evaluated.unanswered.contains_key(*node))
        .any(|node| (items.iter()).any(|item| item.plugin == plugin && item.step.node == *node))
}
