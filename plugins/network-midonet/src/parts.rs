//! Checks the parts of a MidoNet installation, for the plan and for verify.

use crate::{Config, Page, cni, hosts};
use arcus_network::cni_file;
use arcus_network::module::Module;
use arcus_network::other_networks;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// MidoNet's agent, which runs on every host.
pub const AGENT: &str = "midolman.service";
/// Forwards the packets of pods.
const SWITCH: Module = Module {
    name: "openvswitch",
    query: "switch-module",
};
const ZOOKEEPER: u16 = 2181;
const CASSANDRA: u16 = 9042;

/// The result for one part, on one node or for the whole cluster.
pub struct Part {
    /// Id of the check. The problem's code is `midonet.` and this id.
    pub id: &'static str,
    /// The node, if the part belongs to one.
    pub node: Option<Node>,
    /// JSON pointer into the plugin's settings.
    pub pointer: Option<&'static str>,
    /// The result; `Err` if the node did not answer.
    pub found: Result<Finding, Problem>,
    /// Why the part is missing; `None` if it is not.
    why: Option<String>,
    help: &'static str,
}

/// Problems for all missing parts. Nodes with the same problem share one message. Nodes that did not answer are
/// ignored.
pub fn missing(parts: &[Part]) -> Vec<Problem> {
    let mut merged: Vec<(&Part, &str, Vec<&Node>)> = Vec::new();
    for part in parts {
        let Some(why) = part.why.as_deref() else {
            continue;
        };
        match merged
            .iter_mut()
            .find(|(known, known_why, _)| known.id == part.id && *known_why == why)
        {
            Some((.., nodes)) => nodes.extend(&part.node),
            None => merged.push((part, why, part.node.iter().collect())),
        }
    }
    let problem_of = |(part, why, nodes): (&Part, &str, Vec<&Node>)| {
        let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
        let message = if names.is_empty() {
            why.to_owned()
        } else {
            format!("{}: {why}", names.join(", "))
        };
        let mut found = problem(format!("midonet.{}", part.id), message).help(part.help);
        found.node = if let [node] = nodes.as_slice() {
            Some(node.name.clone())
        } else {
            None
        };
        found.pointer = part.pointer.map(str::to_owned);
        found
    };
    merged.into_iter().map(problem_of).collect()
}

probes! {
    struct Host(config: &Config) {
        agent: Observed<Option<ServiceFact>> = probe::service(AGENT),
        switch: Observed<bool> = SWITCH.exists(),
        zookeeper: Observed<Vec<Reachability>> = reach(&config.zookeeper, ZOOKEEPER),
        cassandra: Observed<Vec<Reachability>> = reach(&config.cassandra, CASSANDRA),
        api: Option<Observed<Reachability>> = Page::of(&config.api).map(|it| probe::reach(it.host, it.port)),
    }

    struct Member(cluster: &Cluster<Config>) {
        conf: Observed<Option<FileFact>> = probe::content(cni_file(cluster, cni::FILE), 16_384),
        programs: Observed<Vec<Option<FileFact>>> = programs(cluster).map(probe::file).convert(Observed::from_iter),
    }

    /// Answers of the servers outside the cluster.
    struct Outside(config: &Config) {
        pages: Vec<Observed<Output>> = Vec::from_iter(pages(config).iter().map(|(.., url)| probe::query("page", [*url]))),
        zookeeper: Vec<Observed<Output>> =
            Vec::from_iter(config.zookeeper.iter().map(|it| probe::query("zookeeper-ok", [it.as_str()]))),
    }
}

survey! {
    /// All parts of MidoNet, and conflicts with other networks.
    pub struct Installation(cluster: &Cluster<Config>) {
        hosts: PerNode<Host> = survey::each(hosts(cluster), Host::ask(&cluster.config)),
        members: PerNode<Member> = survey::each(cluster.pod_nodes(), Member::ask(cluster)),
        outside: PerNode<Outside> = survey::each(asker(cluster), Outside::ask(&cluster.config)),
        pub others: Vec<Problem> = other_networks::ask(cluster, &hosts(cluster), "midonet"),
    }
}

/// The node that tests the servers outside the cluster: a network node, or any host.
fn asker(cluster: &Cluster<Config>) -> Option<&Node> {
    cluster
        .role("network")
        .into_iter()
        .next()
        .or_else(|| hosts(cluster).into_iter().next())
}

fn pages(config: &Config) -> Vec<(&'static str, &'static str, &str)> {
    let mut pages = vec![("api", "/api", config.api.as_str())];
    pages.extend(
        config
            .keystone
            .as_deref()
            .map(|url| ("keystone", "/keystone", url)),
    );
    pages.retain(|(.., url)| Page::of(url).is_some());
    pages
}

/// Possible paths of the CNI program.
fn programs(cluster: &Cluster<Config>) -> [String; 2] {
    let pods = cluster.requirements.pods.as_ref();
    let directory = pods.map_or("", |pods| pods.cni_programs.as_str());
    cni::PROGRAMS.map(|name| format!("{directory}/{name}"))
}

fn reach(addresses: &[String], port: u16) -> Asks<Observed<Vec<Reachability>>> {
    Vec::from_iter(addresses.iter().map(|it| probe::reach(it, port))).convert(Observed::from_iter)
}

impl Installation {
    /// Evaluates the answers.
    pub fn parts(&self, cluster: &Cluster<Config>) -> Vec<Part> {
        let config = &cluster.config;
        let mut parts = Vec::new();
        for node in hosts(cluster) {
            host(config, node, self.hosts.of(node), &mut parts);
        }
        let path = cni_file(cluster, cni::FILE);
        let paths = programs(cluster);
        for node in cluster.pod_nodes() {
            let Member { conf, programs } = self.members.of(node);
            parts.push(part("cni", Some(node), conf, |file| cni::read(&path, file.as_ref(), &config.api)).help(
                "install MidoNet's CNI file and program before the platform; note that the published example has an extra quote",
            ));
            parts.push(
                part("cni-program", Some(node), programs, |files| {
                    let runs = |file: &Option<FileFact>| {
                        file.as_ref().is_some_and(|file| file.mode & 0o111 != 0)
                    };
                    match files.iter().position(runs) {
                        Some(place) => Ok(paths[place].clone()),
                        None => Err(format!("{} does not exist or is not executable", paths[0])),
                    }
                })
                .help("build it from goodrain/midonet-cni and install it"),
            );
        }
        for (_, outside) in self.outside.iter() {
            for ((id, pointer, url), look) in pages(config).into_iter().zip(&outside.pages) {
                parts.push(
                    part(id, None, look, |said| page(url, said))
                        .at(pointer)
                        .help("start it, or correct its URL"),
                );
            }
            for (address, look) in config.zookeeper.iter().zip(&outside.zookeeper) {
                // Some machines have no nc. The connection to the port is tested separately.
                if matches!(look, Unknown(problem) if problem.code == "query.missing") {
                    continue;
                }
                parts.push(
                    part("zookeeper", None, look, |said| match said.text().trim() {
                        "imok" => Ok(format!("{address} answers imok")),
                        "" => Err(format!(
                            "ZooKeeper at {address} does not answer imok: {}",
                            said.error_text().trim()
                        )),
                        other => Err(format!(
                            "ZooKeeper at {address} answers {:?}",
                            other.chars().take(60).collect::<String>()
                        )),
                    })
                    .at("/zookeeper")
                    .help("check its log; a server answers only while it is part of a majority"),
                );
            }
        }
        parts
    }
}

fn host(config: &Config, node: &Node, seen: &Host, parts: &mut Vec<Part>) {
    parts.push(
        part("agent", Some(node), &seen.agent, |unit| match unit {
            None => Err(format!("there is no {AGENT}")),
            Some(unit) if !unit.active => Err(format!("{AGENT} does not run")),
            Some(unit) if !unit.enabled => Err(format!("{AGENT} runs, but is not started at boot")),
            Some(unit) => Ok(format!("for {} s", unit.since_s)),
        })
        .help("install MidoNet's agent (midolman), set its ZooKeeper servers, then enable and start it"),
    );
    parts.push(
        part("switch", Some(node), &seen.switch, |there| match there {
            true => Ok("openvswitch".into()),
            false => Err("the kernel has no module openvswitch".into()),
        })
        .help("install a kernel with this module"),
    );
    for (id, addresses, port, looks, pointer) in [
        (
            "zookeeper-reached",
            &config.zookeeper,
            ZOOKEEPER,
            &seen.zookeeper,
            "/zookeeper",
        ),
        (
            "cassandra-reached",
            &config.cassandra,
            CASSANDRA,
            &seen.cassandra,
            "/cassandra",
        ),
    ] {
        if addresses.is_empty() {
            continue;
        }
        parts.push(
            part(id, Some(node), looks, |seen| {
                let shut: Vec<String> = addresses
                    .iter()
                    .zip(seen)
                    .filter_map(|(address, seen)| shut(address, port, *seen))
                    .collect();
                if shut.is_empty() {
                    Ok(format!(
                        "{0} of {0}: {1}",
                        addresses.len(),
                        addresses.join(", ")
                    ))
                } else {
                    Err(shut.join(", "))
                }
            })
            .at(pointer)
            .help("start it, or open the port in the firewall"),
        );
    }
    if let Some((page, api)) = Page::of(&config.api).zip(seen.api.as_ref()) {
        parts.push(
            part("api-reached", Some(node), api, |seen| {
                match shut(page.host, page.port, *seen) {
                    None => Ok(config.api.clone()),
                    Some(why) => Err(why),
                }
            })
            .at("/api")
            .help("start it, or open the port in the firewall"),
        );
    }
}

fn shut(address: &str, port: u16, seen: Reachability) -> Option<String> {
    match seen {
        Reachability::Open => None,
        Reachability::Refused => Some(format!("{address}:{port} refuses connections")),
        Reachability::Silent => Some(format!("{address}:{port} does not answer")),
    }
}

/// A page that needs a login also counts as an answer.
fn page(url: &str, said: &Output) -> Result<String, String> {
    match said.text().trim() {
        "401" | "403" => Ok(format!("{url} answers, and needs a login")),
        code if code.starts_with('2') || code.starts_with('3') => {
            Ok(format!("{url} answers {code}"))
        }
        "" | "000" => Err(format!(
            "{url} does not answer: {}",
            said.error_text().trim()
        )),
        code => Err(format!("{url} answers {code}")),
    }
}

fn part<T>(
    id: &'static str,
    node: Option<&Node>,
    look: &Observed<T>,
    evaluate: impl FnOnce(&T) -> Result<String, String>,
) -> Part {
    let (found, why) = match look {
        Unknown(problem) => (Err(problem.clone()), None),
        Known(seen) => match evaluate(seen) {
            Ok(seen) => (Ok(passed(seen)), None),
            Err(why) => (Ok(failed(&why)), Some(why)),
        },
    };
    Part {
        id,
        node: node.cloned(),
        pointer: None,
        found,
        why,
        help: "",
    }
}

impl Part {
    fn help(mut self, help: &'static str) -> Self {
        self.help = help;
        self
    }
    fn at(mut self, pointer: &'static str) -> Self {
        self.pointer = Some(pointer);
        self
    }
}
