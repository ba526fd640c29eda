//! The services that ask for a login before a request reaches Rainbond. The folder `gate` has their program.

use crate::config::Config;
use crate::config::layout::{self, BUILD, GATEWAY};
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Unit};
use std::net::Ipv4Addr;

pub const PROGRAM: &str = "/usr/local/sbin/arcus-rainbond-gate";
pub const CONSOLE_PORT: u16 = 7070;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Gate {
    /// On gateways, in front of the console.
    Console,
    /// On build nodes, in front of the API's port for browsers. Builds download runtimes there, and may do nothing else.
    Builds,
}

impl Gate {
    pub const ALL: [Self; 2] = [Self::Console, Self::Builds];

    pub fn name(self) -> &'static str {
        match self {
            Self::Console => "gate",
            Self::Builds => "builds",
        }
    }

    pub fn unit(self) -> String {
        format!("arcus-rainbond-{}.service", self.name())
    }

    pub fn unit_file(self) -> String {
        format!("/etc/systemd/system/{}", self.unit())
    }

    /// Where it listens. Clients use Rainbond's own ports.
    pub fn port(self) -> u16 {
        match self {
            Self::Console => 9474,
            Self::Builds => 9475,
        }
    }

    /// What happens on a node without the program.
    pub fn without_it(self) -> &'static str {
        match self {
            Self::Console => {
                "Arcus has no gate for this node, so only the addresses in `machines.trusted` reach Rainbond's console there"
            }
            Self::Builds => {
                "Arcus has no gate for this node, so builds cannot download the runtimes that you have uploaded"
            }
        }
    }

    pub fn is_on(self, cluster: &Cluster<Config>, node: &Node) -> bool {
        let role = match self {
            Self::Console => GATEWAY,
            Self::Builds => BUILD,
        };
        cluster.role(role).iter().any(|it| it.name == node.name)
    }

    pub fn ask(self) -> Ask<Option<ServiceFact>> {
        probe::service_with(self.unit(), [PROGRAM])
    }

    fn service(self, description: &str, servers: &str) -> Unit {
        let folder = format!("arcus-rainbond-{}", self.name());
        Unit::new(description)
            .set("StartLimitIntervalSec", 0)
            .section("Service")
            .set(
                "ExecStart",
                format!("{PROGRAM} 0.0.0.0:{} {servers}", self.port()),
            )
            .set("DynamicUser", "yes")
            .set("CapabilityBoundingSet", "")
            .set("LimitNOFILE", 65536)
            .set("MemoryMax", "1G")
            // For uploads. A private /tmp can be in memory.
            .set("CacheDirectory", &folder)
            .set("Environment", format!("TMPDIR=/var/cache/{folder}"))
            .restart_after(1)
    }
}

/// The unit of [`Gate::Console`]. Rainbond's gateway leads its own port to the console.
pub fn of_console() -> FileSpec {
    let console = format!("127.0.0.1:{CONSOLE_PORT}");
    let unit = Gate::Console.service("Gate of Rainbond's console", &console);
    unit.at_boot().file(Gate::Console.unit())
}

/// The unit of [`Gate::Builds`], from the addresses of two Services.
pub fn of_builds(console: Ipv4Addr, api: Ipv4Addr) -> FileSpec {
    let servers = format!("{console}:{CONSOLE_PORT} {api}:6060");
    let unit = Gate::Builds.service("Gate of Rainbond's builds", &servers);
    // `ports.sh` redirects this address while the folder exists.
    let unit = unit.set("RuntimeDirectory", format!("arcus-rainbond-builds/{api}"));
    unit.at_boot().file(Gate::Builds.unit())
}

/// The name of the binary for a processor, as in `uname -m`.
pub fn artifact(architecture: &str) -> Option<&'static str> {
    match architecture {
        "x86_64" => Some("agent-amd64"),
        "aarch64" => Some("agent-arm64"),
        _ => None,
    }
}

/// What a firewall must let in, and what only trusted addresses reach.
pub fn openings(cluster: &Cluster<Config>) -> Vec<Opening> {
    let gateways = layout::gateways(cluster);
    let public = [80, 443, CONSOLE_PORT, Gate::Console.port()];
    let public = public.map(|port| firewall::public(&gateways, port));
    // Metrics of the ingress controller and of the proxy, with the names of all routes.
    let internal = |port| firewall::internal(&gateways, firewall::Protocol::Tcp, port..=port);
    public
        .into_iter()
        .chain([7080, 8099].map(internal))
        .collect()
}
