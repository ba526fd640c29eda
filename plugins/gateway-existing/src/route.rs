//! Lets control planes reach the API without the load balancer. Many balancers drop a connection that they would send
//! back to the machine where it began.

use crate::Config;
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Unit, iptables};

pub const UNIT: &str = "arcus-api-route.service";
const UNIT_FILE: &str = "/etc/systemd/system/arcus-api-route.service";
pub const PROGRAM: &str = "/usr/local/sbin/arcus-api-route";

/// The API behind the load balancer.
pub struct Api<'a> {
    /// Address or name of the load balancer.
    pub host: &'a str,
    pub port: &'a str,
    /// Where a control plane reports its health.
    pub path: &'a str,
    /// The control planes, by name.
    pub nodes: Vec<&'a Node>,
}

impl<'a> Api<'a> {
    /// `None`: no plugin runs an API that reports its health over HTTPS.
    pub fn of(cluster: &'a Cluster<Config>) -> Option<Self> {
        let mut checks = cluster.requirements.health.iter();
        let check = checks.find(|it| it.purpose == AddressPurpose::ControlPlane)?;
        let (port, path) = check
            .url
            .strip_prefix("https://127.0.0.1:")?
            .split_once('/')?;
        let mut nodes = cluster.role(&check.role);
        nodes.sort_by_key(|node| &node.name);
        let config = &cluster.config;
        let host = config.control_plane.as_ref().unwrap_or(&config.address);
        Some(Api {
            host,
            port,
            path,
            nodes,
        })
    }

    /// The program, and the unit of a node. The node prefers its own API.
    pub fn files(&self, node: &Node) -> [FileSpec; 2] {
        let others = self.nodes.iter().filter(|it| it.name != node.name);
        let targets: Vec<&str> = [&node]
            .into_iter()
            .chain(others)
            .map(|it| it.address.as_str())
            .collect();
        let Api {
            host, port, path, ..
        } = self;
        let start = format!("{PROGRAM} {host} {port} /{path} {}", targets.join(" "));
        let unit = Unit::new("Reach the API without the load balancer")
            .set("After", "network.target")
            .set("StartLimitIntervalSec", 0)
            .section("Service")
            .set("ExecStart", start)
            .set("ExecStopPost", PROGRAM)
            .restart_after(1)
            .at_boot();
        [
            file(PROGRAM).content(include_str!("route.sh")).mode(0o755),
            unit.file(UNIT),
        ]
    }

    /// Returns the last step of each control plane.
    pub fn plan(&self, cluster: &Cluster<Config>, plan: &mut Plan) -> Vec<Planned> {
        let packages = cluster.ask_each(self.nodes.iter().copied(), iptables::Package::ask());
        let run = |node: &&Node| {
            let [program, unit] = self.files(node);
            let before = [
                plan.package("curl", node, "curl"),
                packages.of(node).plan(node, plan),
                plan.file("program", node, program),
                plan.file("unit", node, unit),
            ];
            plan.service("route", node, UNIT)
                .newer_than([PROGRAM])
                .title("reach the API without the load balancer")
                .after(&before)
        };
        self.nodes.iter().map(run).collect()
    }
}

/// Removes the route from a node that leaves.
pub fn remove(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) {
    if cluster
        .ask_one(node, probe::service(UNIT))
        .is_known_and(Option::is_some)
    {
        let stopped = plan.service("stop", node, UNIT).stopped().disabled();
        plan.absent("forget-unit", node, UNIT_FILE)
            .after([&stopped]);
        plan.absent("forget-program", node, PROGRAM)
            .after([&stopped]);
    }
}
