//! The state of etcd and of the managers as its members.

use crate::config::{Config, member, paths};
use crate::facts::bootstrap::BootstrapNode;
use crate::facts::etcd::{self, Member};
use crate::steps::nodes::reinstalled;
use arcus_sdk::prelude::*;
use arcus_sdk::{Batch, Got};

/// Group of the steps that change the members of etcd. Only one of them runs at a time.
pub const MEMBERSHIP: &str = "membership";

/// A manager other than the first.
pub struct Other<'a> {
    pub node: &'a Node,
    /// Job on the first manager that installs this one.
    pub install: Observed<Option<JobFact>>,
    /// Whether the first manager can connect to its etcd.
    pub reached: Observed<Reachability>,
    /// Unit of its etcd.
    pub unit: Observed<Option<ServiceFact>>,
    /// Folder with the data of its etcd.
    pub data: Observed<Option<DirectoryFact>>,
    /// Folder of Rainbond.
    pub home: Observed<Option<DirectoryFact>>,
    /// Files of the disk test, by path.
    pub disk_tests: Vec<(&'static str, Observed<Option<FileFact>>)>,
    /// Unit of its gateway.
    pub gateway: Observed<Option<ServiceFact>>,
}

impl Other<'_> {
    /// Whether its etcd runs, as far as the first manager can see.
    pub fn runs(&self) -> bool {
        self.reached
            .is_known_and(|reach| *reach == Reachability::Open)
    }

    /// Whether the first manager is installing it.
    fn is_installing(&self) -> bool {
        self.install
            .is_known_and(|job| job.as_ref().is_some_and(|job| job.running))
    }

    /// Whether the installation of its gateway failed. Rainbond then still reports the node as running, and `grctl node install` skips it.
    pub fn has_no_gateway(&self) -> bool {
        !self.is_installing() && self.gateway == Known(None)
    }

    /// Whether Arcus tried to install it, without success.
    fn has_failed(&self) -> bool {
        self.install.is_known_and(|job| {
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

/// Reads the state.
pub fn read<'a>(cluster: &'a Cluster<Config>, bootstrap: &BootstrapNode<'_>) -> EtcdCluster<'a> {
    read_with(cluster, bootstrap, cluster.batch()).0
}

/// As [`read`], together with the questions that are already in the batch.
pub fn read_with<'a>(
    cluster: &'a Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    mut batch: Batch<'_, Config>,
) -> (EtcdCluster<'a>, Got) {
    let others: Vec<&Node> = member::managers(cluster)
        .into_iter()
        .filter(|node| node.name != bootstrap.node.name)
        .collect();
    let own = batch.one(
        bootstrap.node,
        (
            etcd::ask_members(bootstrap.node),
            probe::query("etcd-health", []),
            probe::content(paths::START_ETCD, 16_384),
            probe::service("rbd-db.service"),
        ),
    );
    let views: Vec<_> = others
        .iter()
        .map(|node| {
            (
                probe::job(format!("install:{}", node.name)),
                probe::reach(node.address.as_str(), 2379),
            )
        })
        .collect();
    let views = batch.one(bootstrap.node, views);
    let units = batch.each(
        others.iter().copied(),
        (
            probe::service(etcd::UNIT),
            probe::directory(paths::ETCD),
            probe::directory(paths::HOME),
            paths::DISK_TESTS.map(probe::file).to_vec(),
            probe::service("rbd-gateway.service"),
        ),
    );
    let software = batch.each(
        member::joining(cluster, bootstrap.node),
        reinstalled::probes(),
    );
    let mut got = batch.send();
    let bare = reinstalled::bare(&got.take(software));
    let (list, health, script, database) = got.take(own);
    let views = got.take(views);
    let units = got.take(units);
    let members = match list {
        Known(output) => match etcd::members(&output) {
            Ok(members) => Known(members),
            Err(why) => Unknown(
                problem("rainbond.etcd-silent", why)
                    .on(bootstrap.node)
                    .retryable(),
            ),
        },
        Unknown(problem) => Unknown(problem),
    };
    let others = others
        .into_iter()
        .zip(views)
        .map(|(node, (install, reached))| {
            let (unit, data, home, disk_tests, gateway) = units.of(node).clone();
            let disk_tests = paths::DISK_TESTS.into_iter().zip(disk_tests).collect();
            Other {
                node,
                install,
                reached,
                unit,
                data,
                home,
                disk_tests,
                gateway,
            }
        });
    let etcd_cluster = EtcdCluster {
        members,
        healthy: health.map(|output| etcd::is_healthy(&output)),
        script,
        database,
        others: others.collect(),
        bare,
    };
    (etcd_cluster, got)
}

impl EtcdCluster<'_> {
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
                && matches!(other.reached, Known(_))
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
