//! The row of a data centre in the console's database: the addresses of its API, its events and its TCP applications. The installer writes
//! addresses of the first node.

use crate::config::Config;
use crate::config::addresses::Addresses;
use crate::config::console::Database;
use crate::facts::bootstrap::{BootstrapNode, Stage};
use crate::facts::regions::{self, Entry, Region, Row};
use arcus_sdk::prelude::*;

/// Writes the virtual addresses. Undo restores the old values, so the step is deferred until they are known.
pub fn plan(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    after: &Planned,
    plan: &mut Plan,
) {
    let Some(addresses) = Addresses::of(cluster) else {
        return;
    };
    let region = &cluster.config.region;
    let wanted = Row::wanted(&cluster.config, addresses);
    let database = Database::of(cluster);
    let found = match (&bootstrap.stage, &bootstrap.regions) {
        (Stage::Done, Known(output)) => regions::parse_regions(output, region),
        _ => Region::NoAnswer(String::new()),
    };
    let command = |plan: &mut Plan| {
        let expect = format!(
            "the console has {}, {} and {}",
            wanted.url, wanted.wsurl, wanted.tcpdomain
        );
        plan.command("region", bootstrap.node, database.client())
            .stdin(text![wanted.update(region)])
            .until([database.regions().on(bootstrap.node)], expect, 15)
    };
    let step = match found {
        Region::Found(Entry { row: old, .. }) if old != wanted && old.can_be_restored() => {
            let argv = database.client().into_iter().map(str::to_owned).collect();
            command(plan).undo(Action::Command(Command {
                argv,
                stdin: text![old.update(region)],
                ignore_exit_status: false,
            }))
        }
        // If there is no such data centre, the goal reports it. Other steps continue.
        Region::Found(_) | Region::Missing(_) => command(plan),
        Region::NoAnswer(_) => plan.deferred(
            "region",
            bootstrap.node,
            "the database of the console answers",
            &["command"],
        ),
    };
    step.of(region.as_str())
        .title(format!(
            "point the data centre {region} to {}",
            if addresses.are_one() {
                addresses.gateways.to_owned()
            } else {
                format!("{} and {}", addresses.managers, addresses.gateways)
            }
        ))
        .after([after])
        .needs_anywhere(milestone::VIP_ANSWERING)
        .needs_anywhere(addresses.managers_answering());
}

/// Evaluates `region`.
pub fn evaluate(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let Some(addresses) = Addresses::of(cluster) else {
        return met();
    };
    match regions::parse_regions(case.get::<Output>(0)?, &cluster.config.region) {
        Region::Found(found) => match found
            .row
            .differences(&Row::wanted(&cluster.config, addresses))
            .as_slice()
        {
            [] => met(),
            differences => unmet(differences.join("; ")),
        },
        Region::Missing(others) => will_fail(
            problem(
                "rainbond.no-region",
                regions::no_region(&cluster.config.region, &others),
            )
            .at("/region")
            .help("write the name that the console shows"),
        ),
        Region::NoAnswer(why) => unmet(format!("the console's database does not answer: {why}")),
    }
}
