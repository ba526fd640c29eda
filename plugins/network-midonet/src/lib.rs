//! Network plugin for an existing MidoNet installation. Checks all its parts before anything changes, and changes
//! nothing itself.

mod cni;
mod parts;
mod verify;

use arcus_network::range::Share;
use arcus_sdk::prelude::*;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

/// MidoNet has one range for all nodes.
const SHARE: Share = Share {
    network: "midonet",
    what: "pod",
    length: 30,
    longest: 24,
    lost: 0,
};

pub struct Midonet;

/// Nodes that run MidoNet's agent: those with pods, and the network nodes, through which traffic leaves.
fn hosts(cluster: &Cluster<Config>) -> Vec<&Node> {
    let members = cluster.pod_nodes();
    let hosts = cluster.nodes.iter().filter(|node| {
        node.has_role("network") || members.iter().any(|member| member.name == node.name)
    });
    hosts.collect()
}

survey! {
    struct Facts(cluster: &Cluster<Config>) {
        found: parts::Installation = parts::Installation::ask(cluster),
        interfaces: PerNode<Observed<Vec<NetworkInterface>>> = survey::each(hosts(cluster), probe::interfaces()),
        routes: PerNode<Observed<Vec<Route>>> = survey::each(hosts(cluster), probe::routes()),
    }
}

impl Plugin for Midonet {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let hosts = hosts(cluster);
        let facts = cluster.survey(Facts::ask(cluster));
        for problem in facts.found.others.iter().cloned() {
            plan.problem(problem);
        }
        if let Ok(range) = SHARE.range(&cluster.config.pods) {
            for node in &hosts {
                let (Known(interfaces), Known(routes)) =
                    (facts.interfaces.of(node), facts.routes.of(node))
                else {
                    continue;
                };
                SHARE
                    .used_on(cluster, node, &range, interfaces, routes)
                    .into_iter()
                    .for_each(|problem| plan.problem(problem));
            }
        }
        for problem in parts::missing(&facts.found.parts(cluster)) {
            plan.problem(problem);
        }
        // This step never changes anything. It provides the milestone that the platform waits for.
        for node in cluster.pod_nodes() {
            plan.wait(
                "ready",
                node,
                [probe::service(parts::AGENT).on(node)],
                "MidoNet's agent runs",
                5,
            )
            .title("check MidoNet's agent")
            .provides(milestone::NETWORK_READY);
        }
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new().on("ready", |_, case| {
            match case.get::<Option<ServiceFact>>(0)? {
                Some(agent) if agent.active => met(),
                _ => unmet(format!("{} does not run", parts::AGENT)),
            }
        })
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::verify(cluster, checks)
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        let mistakes = mistakes(&cluster.config);
        if !mistakes.is_empty() {
            return Err(mistakes);
        }
        let network_nodes = NodeCount {
            role: "network".into(),
            minimum: 1,
            recommended: 2,
            maximum: None,
            odd: false,
            reason: "traffic of applications passes through these nodes, and failover is manual"
                .into(),
        };
        Ok(RequirementSet {
            counts: vec![network_nodes],
            ..SHARE.requirements(&cluster.config.pods)?
        })
    }
}

impl Network for Midonet {
    fn offer(cluster: &Cluster<Config>) -> Result<NetworkOffer, Vec<Problem>> {
        SHARE.offer(cluster, &cluster.config.pods, false)
    }
}

/// Every mistake in the settings.
fn mistakes(config: &Config) -> Vec<Problem> {
    let mut problems: Vec<Problem> = SHARE.range(&config.pods).err().into_iter().collect();
    let count = config.zookeeper.len();
    if count < 3 || count.is_multiple_of(2) {
        problems.push(
            problem("midonet.zookeeper-count", format!("the cluster file has {count} ZooKeeper servers, but MidoNet needs an odd number, three or more"))
                .at("/zookeeper")
                .help("three servers survive the loss of one, five the loss of two"),
        );
    }
    for (key, url) in [
        ("api", Some(&config.api)),
        ("keystone", config.keystone.as_ref()),
    ] {
        if let Some(url) = url.filter(|url| Page::of(url).is_none()) {
            problems.push(
                problem("midonet.url", format!("{url} is not a valid URL"))
                    .at(format!("/{key}"))
                    .help("write it like http://10.0.0.41:8080/midonet-api"),
            );
        }
    }
    problems
}

/// Host and port of a URL.
struct Page<'a> {
    host: &'a str,
    port: u16,
}

impl<'a> Page<'a> {
    fn of(url: &'a str) -> Option<Self> {
        let (scheme, rest) = url.split_once("://")?;
        let standard = match scheme {
            "http" => 80,
            "https" => 443,
            _ => return None,
        };
        let (authority, _) = rest.split_once('/')?;
        let (host, port) = match authority.rsplit_once(':') {
            Some((host, port)) => (host, port.parse().ok()?),
            None => (authority, standard),
        };
        (!host.is_empty()).then_some(Page { host, port })
    }
}

arcus_sdk::export!(network + requirements: Midonet);
