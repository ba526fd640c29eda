//! Finds the secrets that the operator must give before a plan can run.

use std::collections::BTreeSet;

use arcus_contract::actions::{Action, Step};
use arcus_contract::files::{Content, Piece};
use arcus_contract::types::Problem;
use arcus_plan::file_match::Contents as _;
use arcus_plan::manifest::Secret;
use arcus_plan::sequence::Item;

use crate::cluster::secrets::lending;
use crate::cluster::site::Site;
use crate::model::error::ErrorDetail;
use crate::plan::evaluated::EvaluatedPlan;

/// The secrets of the operator that the chosen steps need, and that have no value.
pub fn missing_secrets(
    site: &Site,
    evaluated: &EvaluatedPlan,
    is_chosen: impl Fn(&Item) -> bool,
) -> Vec<ErrorDetail> {
    let manifests = site.plugins.manifests();
    let mut missing = BTreeSet::new();
    for item in evaluated.sequence.items() {
        let Some(manifest) = manifests.get(&item.plugin) else {
            continue;
        };
        let contents = site.store.contents(manifest, &evaluated.node_files);
        for name in pieces(&item.step).iter().filter_map(Piece::secret) {
            let declared = manifest.permissions.secrets.get(name);
            if matches!(declared, Some(Secret::Operator { .. }))
                && contents.secret(name).is_none()
                && is_chosen(item)
            {
                missing.insert(lending::owner(&item.plugin, name));
            }
        }
    }
    let detail = |(plugin, name): (&str, &str)| {
        let problem = Problem::new(
            "secret.missing",
            format!("the secret `{name}` was not provided"),
        );
        let help = format!("add `--secret {name}=prompt`, or `--secret {name}=file:PATH`");
        ErrorDetail::of(Some(plugin), problem.help(help))
    };
    missing.into_iter().map(detail).collect()
}

fn pieces(step: &Step) -> &[Piece] {
    match &step.action {
        Action::File(file) => match &file.content {
            Content::Pieces(pieces) => pieces,
            Content::Artifact(_) | Content::NodeFile(_) => &[],
        },
        Action::Command(command) | Action::Job(command) => &command.stdin,
        _ => &[],
    }
}
