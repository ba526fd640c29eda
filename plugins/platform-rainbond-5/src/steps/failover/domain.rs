//! Wildcard domains that Rainbond's vendor gave to existing clusters. They lead to the first node until `grctl domain` sends another address
//! to the vendor. Only a name lookup shows the result.

use crate::config::addresses::Addresses;
use crate::config::{Config, Install, paths};
use crate::facts::bootstrap::{BootstrapNode, Stage};
use crate::facts::regions::{self, Region};
use arcus_sdk::prelude::*;

/// The vendor gives domains below this one.
const VENDORS: &str = ".grapps.cn";
/// Written by the installer of 5.1 if the vendor gave none. `grctl domain` does nothing for it.
const PLACEHOLDER: &str = "pass.grapps.cn";

/// Whether the cluster may have a domain of the vendor.
fn may_have_vendor_domain(config: &Config) -> bool {
    config.domain.is_none() && config.install == Install::Online
}

/// A name below the vendor's domain of this data centre. `None`: the domain is another one, or unknown.
pub fn vendor_name(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>) -> Option<String> {
    match regions::parse_regions(bootstrap.regions.known()?, &cluster.config.region) {
        Region::Found(entry)
            if entry.httpdomain.ends_with(VENDORS) && entry.httpdomain != PLACEHOLDER =>
        {
            Some(format!("arcus.{}", entry.httpdomain))
        }
        _ => None,
    }
}

/// Refuses a `domain` that the data centre does not have: only the installer sets it. Without the setting, any domain is right.
pub fn refuse_change(config: &Config, bootstrap: &BootstrapNode<'_>, plan: &mut Plan) {
    if let (Some(new), Stage::Done, Known(output)) =
        (&config.domain, &bootstrap.stage, &bootstrap.regions)
        && let Region::Found(entry) = regions::parse_regions(output, &config.region)
        && !entry.httpdomain.is_empty()
        && !entry.httpdomain.eq_ignore_ascii_case(new)
    {
        let old = entry.httpdomain;
        let message =
            format!("applications have the domain {old}, which Arcus cannot change to {new}");
        let help = format!("write `domain: {old}`, or remove the setting");
        plan.problem(problem("rainbond.fixed", message).at("/domain").help(help));
    }
}

/// Makes the vendor's domain lead to the gateways.
pub fn plan(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    after: &Planned,
    plan: &mut Plan,
) {
    let Some(addresses) =
        Addresses::of(cluster).filter(|_| may_have_vendor_domain(&cluster.config))
    else {
        return;
    };
    let title = format!("point the domain of applications to {}", addresses.gateways);
    let step = match (&bootstrap.stage, vendor_name(cluster, bootstrap)) {
        (Stage::Done, Some(name)) => plan
            .command(
                "domain",
                bootstrap.node,
                [paths::GRCTL, "domain", "--ip", addresses.gateways],
            )
            .ignore_exit_status()
            .until(
                [probe::query("resolves", [name.as_str()]).on(bootstrap.node)],
                format!("{name} resolves to {}", addresses.gateways),
                60,
            ),
        (Stage::Done, None) if bootstrap.regions.known().is_some() => return,
        // Arcus gives a domain to `init`, so the vendor gives none.
        (Stage::Bare | Stage::Running, _) => return,
        _ => plan.deferred(
            "domain",
            bootstrap.node,
            "the database of the console answers",
            &["command"],
        ),
    };
    step.title(title)
        .after([after])
        .needs_anywhere(milestone::VIP_ANSWERING);
}

/// Whether the only address in the output is `wanted`. `Err`: what the output has instead.
pub fn resolves_to(output: &Output, wanted: &str) -> Result<(), String> {
    let text = output.text();
    let found: std::collections::BTreeSet<&str> = text
        .lines()
        .filter_map(|line| line.split_whitespace().next())
        .collect();
    match found.len() {
        1 if found.contains(wanted) => Ok(()),
        0 => Err("the name does not resolve".into()),
        _ => Err(format!(
            "it resolves to {}",
            found.into_iter().collect::<Vec<_>>().join(", ")
        )),
    }
}

/// Evaluates `domain`.
pub fn evaluate(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let Some(addresses) = Addresses::of(cluster) else {
        return met();
    };
    resolves_to(case.get::<Output>(0)?, addresses.gateways).or_else(unmet)
}

/// Resolves a name of the vendor's domain, if that must lead to the virtual address.
pub fn lookup(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>) -> Option<Ask<Output>> {
    Addresses::of(cluster).filter(|_| may_have_vendor_domain(&cluster.config))?;
    let name = vendor_name(cluster, bootstrap)?;
    Some(probe::query("resolves", [name.as_str()]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_must_resolve_to_one_address() {
        let output = |text: &str| Output {
            status: 0,
            stdout: text.into(),
            stderr: vec![],
            truncated: false,
        };
        assert_eq!(
            resolves_to(&output("10.0.0.1  STREAM x\n10.0.0.1  DGRAM\n"), "10.0.0.1"),
            Ok(())
        );
        assert_eq!(
            resolves_to(&output("10.0.0.2  STREAM x\n"), "10.0.0.1").unwrap_err(),
            "it resolves to 10.0.0.2"
        );
        assert!(
            resolves_to(
                &output("10.0.0.1  STREAM x\n10.0.0.2  STREAM\n"),
                "10.0.0.1"
            )
            .is_err()
        );
        assert_eq!(
            resolves_to(&output(""), "10.0.0.1").unwrap_err(),
            "the name does not resolve"
        );
    }
}
