//! Checks that names, addresses and lists of etcd members do not depend on the first node.

use crate::config::addresses::Addresses;
use crate::config::{Config, member, paths};
use crate::facts::bootstrap::BootstrapNode;
use crate::facts::installed::{InstalledSettings, Text};
use crate::facts::regions::{self, Entry, Region, Row};
use crate::steps::failover::apiserver::{self, GATEWAY_PORT};
use crate::steps::failover::endpoints::{self, CNI, List};
use crate::steps::failover::names::{self, UNIT};
use crate::steps::failover::{certificate, domain};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

const APPLY: &str = "run `arcus apply`";
/// Arcus edits the files of the installer, but cannot write them anew.
const COPY: &str = "copy the file from a node with the same roles, and correct the node's own address and id in it; then run `arcus apply`";

survey! {
    pub struct Facts(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>) {
        certificate: Option<certificate::Certificate> = certificate::ask(cluster, bootstrap),
        domain: Option<Observed<Output>> = survey::one(bootstrap.node, domain::lookup(cluster, bootstrap)),
        names: PerNode<Option<NameService>> = survey::each(member::all(cluster), Addresses::of(cluster).map(NameService::ask)),
        readers: PerNode<Option<Observed<Option<ServiceFact>>>> = survey::each_of(member::all(cluster), endpoints::reader),
        apis: PerNode<Api> = survey::each(member::managers(cluster), Api::ask()),
    }
}

probes! {
    struct NameService(addresses: Addresses<'_>) {
        hosts: Observed<FileMatch> = probe::file_is(names::hosts(addresses)),
        running: Observed<Option<ServiceFact>> = probe::service(UNIT),
    }

    struct Api() {
        file: Observed<Option<FileFact>> = probe::content(paths::KUBERNETES, 65_536),
        service: Observed<Option<ServiceFact>> = probe::service_with(apiserver::UNIT, [paths::KUBERNETES_UNIT]),
        health: Observed<Output> = probe::query("kubernetes-health", []),
    }
}

/// A warning only: clients that do not check the certificate still work.
pub fn certificate(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    facts: &Facts,
    checks: &mut Checks,
) {
    if let (Some(certificate), Some(addresses)) = (&facts.certificate, Addresses::of(cluster)) {
        if let Some(expires) = certificate.expires {
            let kind = AssetKind::Certificate(expires);
            checks.asset(bootstrap.node, "Rainbond's API", kind);
        }
        let check = checks.on(bootstrap.node, "api-certificate");
        if certificate.is_valid {
            check.passed(format!("valid for {}", addresses.managers))
        } else {
            check.warned(format!(
                "not valid for {}: `arcus plan` shows how to create a new one",
                addresses.managers
            ))
        }
    }
}

pub fn region(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>, checks: &mut Checks) {
    let Some(addresses) = Addresses::of(cluster) else {
        return;
    };
    let region = &cluster.config.region;
    let wanted = Row::wanted(&cluster.config, addresses);
    checks.of_cluster("region").evaluate(
        &bootstrap.regions,
        |output| match regions::parse_regions(output, region) {
            Region::Found(Entry { row, .. }) => match row.differences(&wanted).as_slice() {
                [] => passed(format!(
                    "{region}: {}, {}, {}",
                    row.url, row.wsurl, row.tcpdomain
                )),
                differences => failed(format!("{region}: {}", differences.join("; "))),
            },
            Region::Missing(others) => failed(regions::no_region(region, &others)),
            Region::NoAnswer(why) => {
                unknown(format!("the console's database does not answer: {why}"))
            }
        },
    );
}

pub fn domain(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    facts: &Facts,
    checks: &mut Checks,
) {
    let name = domain::vendor_name(cluster, bootstrap);
    let (Some(addresses), Some(name), Some(output)) = (Addresses::of(cluster), name, &facts.domain)
    else {
        return;
    };
    checks.of_cluster("domain").evaluate(output, |output| {
        match domain::resolves_to(output, addresses.gateways) {
            Ok(()) => passed(format!("{name} resolves to {}", addresses.gateways)),
            Err(why) => failed(format!("{name}: {why}")),
        }
    });
}

pub fn names(
    cluster: &Cluster<Config>,
    settings: &InstalledSettings,
    facts: &Facts,
    checks: &mut Checks,
) {
    let Some(addresses) = Addresses::of(cluster) else {
        return;
    };
    for node in member::all(cluster) {
        let Some(NameService { hosts, running }) = facts.names.of(node) else {
            continue;
        };
        let check = checks.on(node, "names");
        check.evaluate(hosts, |file_match| match file_match {
            FileMatch::Same => passed(format!("{} points to {}", paths::HOSTS, addresses.gateways)),
            FileMatch::Differs => failed(format!(
                "{} has other addresses than {}, or none",
                paths::HOSTS,
                addresses.gateways
            )),
            FileMatch::Absent => failed(format!("there is no {}", paths::HOSTS)),
        });
        let installed = settings.of(node);
        let check = checks.on(node, "dns");
        match (&installed.dns, &installed.dns_unit, running) {
            (Known(file), Known(unit), Known(service)) => check.is(dns_finding(
                addresses,
                file.as_deref(),
                unit.as_deref(),
                service.as_ref(),
            )),
            (Unknown(problem), ..) | (_, Unknown(problem), _) | (.., Unknown(problem)) => {
                check.unanswered(problem)
            }
        }
    }
}

fn dns_finding(
    addresses: Addresses<'_>,
    file: Option<&str>,
    unit: Option<&str>,
    service: Option<&ServiceFact>,
) -> Finding {
    for (what, text) in [(paths::DNS, file), (UNIT, unit)] {
        match text.map(|text| names::wrong_records(text, addresses)) {
            Some(Some(wrong)) if wrong.is_empty() => {}
            Some(Some(wrong)) => {
                return failed(format!("{what}: {}", wrong.join(", "))).help(APPLY);
            }
            Some(None) => {
                return failed(format!("{what} has no records")).help(if what == UNIT {
                    APPLY
                } else {
                    COPY
                });
            }
            None => {
                return failed(format!("there is no {what}")).help(if what == UNIT {
                    APPLY
                } else {
                    COPY
                });
            }
        }
    }
    match service {
        Some(service) if service.active => passed(format!("points to {}", addresses.gateways)),
        _ => failed(format!("{UNIT} does not run"))
            .help(format!("run `systemctl start {UNIT}` on the node")),
    }
}

pub fn endpoints(
    cluster: &Cluster<Config>,
    settings: &InstalledSettings,
    facts: &Facts,
    checks: &mut Checks,
) {
    if member::managers(cluster).len() < 2 {
        return;
    }
    let wanted = endpoints::wanted(cluster);
    for node in member::all(cluster) {
        let started = facts.readers.of(node);
        let installed = settings.of(node);
        let check = checks.on(node, "etcd-endpoints");
        let lists = endpoints::lists(node, installed);
        let unanswered = lists.iter().find_map(|(_, text)| text.problem());
        match unanswered.or_else(|| started.iter().find_map(Observed::problem)) {
            Some(problem) => check.unanswered(problem),
            None => check.is(lists_finding(
                &lists,
                started.as_slice(),
                endpoints::uses_calico(cluster),
                &wanted,
            )),
        }
    }
}

fn lists_finding(
    lists: &[(&List, &Text)],
    started: &[Observed<Option<ServiceFact>>],
    calico: bool,
    wanted: &str,
) -> Finding {
    for (list, text) in lists {
        match text.known().and_then(Option::as_deref) {
            None if list.path == CNI.path && !calico => {}
            None => return failed(format!("there is no {}", list.path)).help(COPY),
            Some(text) => match list.found(text) {
                Some((_, _, found)) if endpoints::same_members(found, wanted) => {}
                Some((_, _, found)) => return failed(format!("{} has {found}", list.path)),
                None => {
                    return failed(format!("{} has no list of etcd members", list.path)).help(COPY);
                }
            },
        }
    }
    let stale = started.iter().any(|observed| {
        observed.is_known_and(|service| {
            service
                .as_ref()
                .is_none_or(|service| !service.active || service.stale)
        })
    });
    if stale {
        failed("the service that reads the list does not run, or still runs with its old settings")
    } else {
        passed(wanted)
    }
}

pub fn apiserver(cluster: &Cluster<Config>, facts: &Facts, checks: &mut Checks) {
    for node in member::managers(cluster) {
        let api = facts.apis.of(node);
        checks
            .on(node, "kubernetes-port")
            .evaluate(&api.file, |file| {
                match file.as_ref().map(|file| apiserver::port(&file.text())) {
                    Some(Some(GATEWAY_PORT)) => failed(format!(
                        "the gateway and the Kubernetes API both use port {GATEWAY_PORT}"
                    )),
                    Some(Some(port)) => passed(format!("the API uses port {port}")),
                    Some(None) => failed(format!("{} has no kube-apiserver", paths::KUBERNETES)),
                    None => failed(format!("there is no {}", paths::KUBERNETES)),
                }
            });
        let check = checks.on(node, "kubernetes");
        match (&api.service, &api.health) {
            (Known(Some(service)), _) if service.active && service.stale => {
                check.failed("it still runs with its old settings")
            }
            (Known(service), Known(output))
                if output.status != 0
                    || !service.as_ref().is_some_and(|service| service.active) =>
            {
                check.failed(
                    output
                        .error_text()
                        .lines()
                        .next()
                        .unwrap_or("it does not answer")
                        .to_owned(),
                );
            }
            (Known(_), Known(_)) => check.passed("it answers"),
            (Unknown(problem), _) | (_, Unknown(problem)) => check.unanswered(problem),
        }
    }
}
