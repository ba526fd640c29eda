//! The state of etcd and of the managers as its members.

use crate::config::{Config, member, paths};
use crate::facts::bootstrap::BootstrapNode;
use crate::facts::etcd::{self, Member};
use arcus_sdk::prelude::*;

/// Group of the steps that change the members of etcd. Only one of them runs at a time.
pub const MEMBERSHIP: &str = "membership";

/// A manager other than the first.
pub struct Other<'a> {
    pub node: &'a Node,
    pub facts: Manager,
}

survey! {
    pub struct Manager(first: &Node, node: &Node) {
        install: Observed<Option<JobFact>> = survey::one(first, probe::job(format!("install:{}", node.name))),
        /// Whether the first manager can connect to its etcd.
        pub reached: Observed<Reachability> = survey::one(first, probe::reach(node.address.as_str(), 2379)),
        pub unit: Observed<Option<ServiceFact>> = survey::one(node, probe::service(etcd::UNIT)),
        pub data: Observed<Option<DirectoryFact>> = survey::one(node, probe::directory(paths::ETCD)),
        pub home: Observed<Option<DirectoryFact>> = survey::one(node, probe::directory(paths::HOME)),
        pub disk_tests: Vec<Observed<Option<FileFact>>> = survey::one(node, paths::DISK_TESTS.map(probe::file).to_vec()),
        gateway: Observed<Option<ServiceFact>> = survey::one(node, probe::service("rbd-gateway.service")),
    }
}

impl Other<'_> {
    /// Whether its etcd runs, as far as the first manager can see.
    pub fn runs(&self) -> bool {
        self.facts
            .reached
            .is_known_and(|reach| *reach == Reachability::Open)
    }

    /// Whether the first manager is installing it.
    fn is_installing(&self) -> bool {
        self.facts
            .install
            .is_known_and(|job| job.as_ref().is_some_and(|job| job.running))
    }

    /// Whether the installation of its gateway failed. Rainbond then still reports the node as running, and `grctl node install` skips it.
    pub fn has_no_gateway(&self) -> bool {
        !self.is_installing() && self.facts.gateway == Known(None)
    }

    /// Whether Arcus tried to install it, without success.
    fn has_failed(&self) -> bool {
        self.facts.install.is_known_and(|job| {
            job.as_ref()
                .is_some_and(|job| !job.running && !job.text().contains("successful"))
        })
    }
}

/// The state of etcd.
pub struct EtcdCluster<'a> {
    /// Registered members, as the first manager lists them.
    pub members: Observed<Vec<Member>>,
    /// Whether etcd on the first manager has a majority.
    pub healthy: Observed<bool>,
    /// Start script of etcd on the first manager.
    pub script: Observed<Option<FileFact>>,
    /// Unit of Rainbond's own database, if it has one.
    pub database: Observed<Option<ServiceFact>>,
    /// The other managers of the file.
    pub others: Vec<Other<'a>>,
    /// Names of nodes whose machine has none of Rainbond's software.
    pub bare: Vec<String>,
}

survey! {
    pub struct EtcdFacts(cluster: &Cluster<Config>, first: &Node) {
        members: Observed<Output> = survey::one(first, etcd::ask_members(first)),
        health: Observed<Output> = survey::one(first, probe::query("etcd-health", [])),
        script: Observed<Option<FileFact>> = survey::one(first, probe::content(paths::START_ETCD, 16_384)),
        database: Observed<Option<ServiceFact>> = survey::one(first, probe::service("rbd-db.service")),
        others: Vec<Manager> = survey::all(others(cluster, first).into_iter().map(|node| Manager::ask(first, node))),
        agents: PerNode<Observed<Option<ServiceFact>>> = survey::each(member::joining(cluster, first), probe::service("node.service")),
        homes: PerNode<Observed<Option<DirectoryFact>>> = survey::each(member::joining(cluster, first), probe::directory(paths::HOME)),
    }
}

fn others<'a>(cluster: &'a Cluster<Config>, first: &Node) -> Vec<&'a Node> {
    let mut managers = member::managers(cluster);
    managers.retain(|node| node.name != first.name);
    managers
}

/// Reads the state in a round trip of its own.
pub fn read<'a>(cluster: &'a Cluster<Config>, bootstrap: &BootstrapNode<'_>) -> EtcdCluster<'a> {
    let facts = cluster.survey(EtcdFacts::ask(cluster, bootstrap.node));
    EtcdCluster::new(cluster, bootstrap.node, facts)
}

impl<'a> EtcdCluster<'a> {
    pub fn new(cluster: &'a Cluster<Config>, first: &Node, facts: EtcdFacts) -> Self {
        let members = match facts.members.map(|output| etcd::members(&output)) {
            Known(Ok(members)) => Known(members),
            Known(Err(why)) => Unknown(problem("rainbond.etcd-silent", why).on(first).retryable()),
            Unknown(problem) => Unknown(problem),
        };
        let others = others(cluster, first).into_iter().zip(facts.others);
        let bare = (facts.agents.known())
            .filter(|(node, agent)| agent.is_none() && facts.homes.get(node) == Some(&Known(None)));
        EtcdCluster {
            members,
            healthy: facts.health.map(|output| etcd::is_healthy(&output)),
            script: facts.script,
            database: facts.database,
            others: others.map(|(node, facts)| Other { node, facts }).collect(),
            bare: bare.map(|(node, _)| node.to_owned()).collect(),
        }
    }

    /// Whether a member with this address is registered.
    pub fn has(&self, address: &str) -> bool {
        self.members
            .is_known_and(|members| members.iter().any(|member| member.is(address)))
    }

    /// Whether a member with this address is registered and has started at least once.
    pub fn has_run(&self, address: &str) -> bool {
        self.members.is_known_and(|members| {
            members
                .iter()
                .any(|member| member.is(address) && !member.name.is_empty())
        })
    }

    /// Managers that are registered, but whose installation failed or stopped, or whose machine was reinstalled. They count for the
    /// majority, but will never start by themselves.
    pub fn half_joined(&self) -> Vec<(&Other<'_>, &Member)> {
        let Known(members) = &self.members else {
            return Vec::new();
        };
        let is_bare = |other: &Other<'_>| self.bare.contains(&other.node.name);
        // Any other member that has run before is only stopped. Somebody has to start it.
        let of = |other: &Other<'_>| {
            members.iter().find(|member| {
                member.is(&other.node.address) && (member.name.is_empty() || is_bare(other))
            })
        };
        // If the first manager does not answer, the state of the others is unknown.
        let is = |other: &&Other<'_>| {
            (other.has_failed() || is_bare(other))
                && !other.is_installing()
                && !other.runs()
                && matches!(other.facts.reached, Known(_))
        };
        self.others
            .iter()
            .filter(is)
            .filter_map(|other| Some((other, of(other)?)))
            .collect()
    }

    /// Whether etcd on the first manager would drop all other members at its next start.
    pub fn starts_alone(&self) -> bool {
        self.script.is_known_and(|script| {
            script
                .as_ref()
                .is_some_and(|script| etcd::forces_new_cluster(&script.text()))
        })
    }
}
