//! What the steps that close Rainbond read from the nodes and the API.

use crate::config::gate::{self, Gate};
use crate::config::layout::{self, NAMESPACE};
use crate::config::{Config, policy, private_ports};
use arcus_sdk::iptables;
use arcus_sdk::prelude::*;
use std::net::Ipv4Addr;

object! {
    pub struct Policy in "networking.k8s.io/v1/networkpolicies" {
        pub nodes: Vec<String> = "spec.ingress[*].from[*].ipBlock.cidr",
    }

    pub struct Readiness in "v1/nodes" {
        pub name: String = "metadata.name",
        pub ready: String = "status.conditions[type=Ready].status",
    }

    pub struct Service in "v1/services" {
        name: String = "metadata.name",
        address: String = "spec.clusterIP",
    }
}

probes! {
    /// The services that close Rainbond on a node.
    pub struct Services() {
        pub os: Observed<Os> = probe::os(),
        pub iptables: iptables::Package = iptables::Package::ask(),
        pub ports: Observed<Option<ServiceFact>> = private_ports::ask(),
        console: Observed<Option<ServiceFact>> = Gate::Console.ask(),
        builds: Observed<Option<ServiceFact>> = Gate::Builds.ask(),
    }
}

impl Services {
    pub fn gate(&self, gate: Gate) -> &Observed<Option<ServiceFact>> {
        match gate {
            Gate::Console => &self.console,
            Gate::Builds => &self.builds,
        }
    }

    /// The name of the gate's binary for this node, whether Arcus has it or not.
    fn artifact(&self) -> Option<&'static str> {
        gate::artifact(self.os.known().map_or("x86_64", |it| &it.arch))
    }

    /// `None`: Arcus has no binary for this node.
    pub fn binary(&self, cluster: &Cluster<Config>) -> Option<&'static str> {
        let is_given = |name: &&str| cluster.artifacts.iter().any(|it| it == name);
        self.artifact().filter(is_given)
    }

    /// How the node gets the binary.
    pub fn binary_help(&self) -> String {
        match self.artifact() {
            Some(name) => format!(
                "run `arcus apply` with `--artifact {name}=agents/{name}`, from the archive of this version of Arcus"
            ),
            None => "the gate runs on x86_64 and aarch64, so give the roles `gateway` and `build` to such machines".into(),
        }
    }
}

survey! {
    pub struct Facts(cluster: &Cluster<Config>, leader: &Node) {
        pub units: PerNode<Services> = survey::each(layout::all(cluster), Services::ask()),
        pub interfaces: PerNode<Observed<Vec<NetworkInterface>>> = survey::each(layout::all(cluster), probe::interfaces()),
        pub nodes: Observed<Vec<Readiness>> = survey::one(leader, probe::list::<Readiness>()),
        pub policy: Observed<Option<Policy>> = survey::one(leader, probe::get::<Policy>(policy::NAME).namespace(NAMESPACE)),
        pub services: Observed<Vec<Service>> = survey::one(leader, probe::list::<Service>().namespace(NAMESPACE)),
    }
}

/// The addresses of the console and of the API's port for browsers, once Rainbond's operator has created them.
pub fn addresses(services: &[Service]) -> Option<(Ipv4Addr, Ipv4Addr)> {
    let address = |name| {
        services
            .iter()
            .find(|it| it.name == name)?
            .address
            .parse()
            .ok()
    };
    address("rbd-app-ui").zip(address("rbd-api-websocket"))
}
