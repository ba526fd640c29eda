//! Checks what the installation of the first node has set up.

use crate::config::{Config, Install, member, paths};
use crate::facts::bootstrap::{BootstrapNode, Stage};
use crate::facts::installed::InstalledSettings;
use crate::steps::first::database::{self, EXPOSED};
use crate::steps::first::tool::{self, OWN_API};
use crate::steps::first::{bundle, network};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

survey! {
    pub struct Facts(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>) {
        tool: PerNode<Observed<Option<FileFact>>> = tool::ask(cluster, bootstrap),
        exposed: Vec<Observed<Option<FileFact>>> = survey::one(bootstrap.node, database::files()),
        database: Option<Connections> =
            survey::optional(cluster.config.database.as_ref().map(|it| Connections::ask(cluster, bootstrap.node, &it.host, it.port))),
        bundle: Option<Vec<Observed<Option<FileFact>>>> = survey::one(bootstrap.node, bundle_files(cluster)),
    }

    struct Connections(cluster: &Cluster<Config>, first: &Node, host: &str, port: u16) {
        login: Observed<Output> = survey::one(first, probe::query("database-login", [])),
        reached: PerNode<Observed<Reachability>> = survey::each(member::managers(cluster), probe::reach(host, port)),
    }
}

fn bundle_files(cluster: &Cluster<Config>) -> Option<Vec<Ask<Option<FileFact>>>> {
    let files = bundle::files(cluster).map(probe::file);
    (cluster.config.install == Install::Offline).then(|| files.collect())
}

/// Nodes that join later need the files as well.
pub fn bundle(cluster: &Cluster<Config>, node: &Node, facts: &Facts, checks: &mut Checks) {
    let Some(files) = &facts.bundle else { return };
    let files: Observed<Vec<_>> = files.iter().map(Observed::as_ref).collect();
    checks.on(node, "bundle").evaluate(&files, |files| {
        let all = bundle::files(cluster).zip(files);
        let missing = Vec::from_iter(all.filter(|(_, it)| it.is_none()).map(|(path, _)| path));
        match missing.is_empty() {
            true => passed("all files"),
            false => failed(format!("missing: {}", missing.join(", "))),
        }
    });
}

pub fn tool(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    facts: &Facts,
    checks: &mut Checks,
) {
    let Some(settings) = facts.tool.get(&bootstrap.node.name) else {
        return;
    };
    checks.on(bootstrap.node, "tool").evaluate(settings, |file| {
        let text = file.as_ref().map(FileText::text).unwrap_or_default();
        match (tool::foreign_endpoint(cluster, &text), &bootstrap.nodes) {
            (Some(old), Unknown(_)) => failed(format!("it uses {old}, which is not an address of the cluster and does not answer: run `arcus apply`")),
            _ => passed(tool::endpoints(&text).next().unwrap_or(OWN_API)),
        }
    });
}

pub fn database(cluster: &Cluster<Config>, node: &Node, facts: &Facts, checks: &mut Checks) {
    let exposed = &facts.exposed;
    let check = checks.on(node, "passwords");
    match exposed.iter().find_map(Observed::problem) {
        Some(problem) => check.unanswered(problem),
        None => {
            let open: Vec<String> = EXPOSED
                .iter()
                .zip(exposed)
                .filter_map(|(path, observed)| database::open(path, observed.known()?))
                .collect();
            check.is(if open.is_empty() {
                passed("mode 0600")
            } else {
                failed(open.join("; "))
            });
        }
    }
    let (Some(external), Some(Connections { login, reached })) =
        (&cluster.config.database, &facts.database)
    else {
        return;
    };
    let place = format!("{}:{}", external.host, external.port);
    checks
        .on(node, "database")
        .evaluate(login, |output| -> Finding {
            match database::login(output) {
                Ok(version) => passed(format!("{version} at {place}, as {}", external.user)),
                Err(why) => failed(format!("{place}, as {}: {why}", external.user)),
            }
        });
    for manager in member::managers(cluster) {
        checks
            .on(manager, "database-reached")
            .evaluate(reached.of(manager), |reach| match reach {
                Reachability::Open => passed(format!("connected to {place}")),
                Reachability::Refused => failed(format!("{place} refuses connections")),
                Reachability::Silent => failed(format!("no answer from {place}")),
            });
    }
}

/// Checks the installer's choice, and the network service of every node. Before the installation there is nothing to check.
pub fn network(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    settings: &InstalledSettings,
    checks: &mut Checks,
) {
    let Some(offer) = &cluster.offers.network else {
        return;
    };
    if bootstrap.stage != Stage::Done {
        return;
    }
    let choice = &settings.of(bootstrap.node).network_choice;
    checks
        .of_cluster("network")
        .evaluate(choice, |text| is_chosen(&offer.kind, text.as_deref()));
    for node in member::all(cluster) {
        let services = &settings.of(node).network_services;
        checks
            .on(node, "network-service")
            .evaluate(services, |text| is_service(&offer.kind, text.as_deref()));
    }
}

fn is_chosen(network: &str, text: Option<&str>) -> Finding {
    let Some(text) = text else {
        return unknown(format!("there is no {}", paths::NETWORK_CHOICE));
    };
    match network::chosen(text) {
        Some(found) if found == network => passed(network),
        Some(other) => failed(format!("{other} is deployed, not {network}")).help(format!(
            "write `network: {{ use: {other} }}` in the cluster file, and run `arcus apply`"
        )),
        None => failed(format!("{} contains no network", paths::NETWORK_CHOICE)),
    }
}

fn is_service(network: &str, text: Option<&str>) -> Finding {
    let path = paths::NETWORK_SERVICES;
    let Some(text) = text else {
        return failed(format!("there is no {path}"));
    };
    match network::service_names(text).as_slice() {
        [] => failed(format!("{path} contains no service")),
        names if names.iter().any(|name| name == network) => passed(network),
        names => failed(format!("{path} has {}, not {network}", names.join(", "))),
    }
}
