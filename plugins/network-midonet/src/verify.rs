//! Verification of MidoNet: all its parts, and that no other network runs.

use crate::{Config, parts};
use arcus_network::other_networks;
use arcus_sdk::prelude::*;

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
    let found = cluster.survey(parts::Installation::ask(cluster));
    other_networks::check(checks, &found.others);
    for part in found.parts(cluster) {
        let check = match &part.node {
            Some(node) => checks.on(node, part.id),
            None => checks.of_cluster(part.id),
        };
        match part.found {
            Ok(finding) => check.is(finding),
            Err(problem) => check.unanswered(&problem),
        }
    }
    Ok(())
}
