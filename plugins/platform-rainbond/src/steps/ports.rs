//! Closes the ports of the gateway that need no login, or only a constant key.

use crate::config::{Config, layout};
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Finding};

const UNIT: &str = "arcus-rainbond-ports.service";
const UNIT_FILE: &str = "/etc/systemd/system/arcus-rainbond-ports.service";
const PROGRAM: &str = "/usr/local/sbin/arcus-rainbond-ports";
/// The ports, with the risk of each. `ports.sh` has them too.
const PRIVATE: [(u16, &str); 2] = [
    (9180, "accepts changes of routes with a constant key"),
    (12379, "gives all routes and TLS entries without a login"),
];

/// The unit of a node.
pub fn ask() -> Ask<Option<ServiceFact>> {
    probe::service_with(UNIT, [PROGRAM])
}

/// The program and its unit.
pub fn files() -> [FileSpec; 2] {
    let open = arcus_sdk::Unit::only_at_stop(format!("{PROGRAM} open"));
    let unit = format!(
        "# Written by Arcus.\n\
         [Unit]\n\
         Description=Close the private ports of Rainbond's gateway\n\
         Before=kubelet.service rke2-server.service rke2-agent.service k3s.service k3s-agent.service\n\
         StartLimitIntervalSec=0\n\
         \n\
         [Service]\n\
         ExecStartPre={PROGRAM} close\n\
         ExecStart={PROGRAM} keep\n\
         ExecStopPost={open}\n\
         Restart=always\n\
         RestartSec=1\n\
         \n\
         [Install]\n\
         WantedBy=multi-user.target\n"
    );
    [
        file(PROGRAM).content(include_str!("ports.sh")).mode(0o755),
        file(UNIT_FILE).content(unit),
    ]
}

/// Adds the steps, and returns the last one of each gateway.
pub fn plan(
    cluster: &Cluster<Config>,
    units: &PerNode<Observed<Option<ServiceFact>>>,
    plan: &mut Plan,
) -> Vec<Planned> {
    let gateways = layout::gateways(cluster);
    let mut last = Vec::new();
    for node in layout::all(cluster) {
        if gateways.iter().any(|gateway| gateway.name == node.name) {
            let [program, unit] = files();
            let before = [
                plan.package("curl", node, "curl"),
                plan.package("iptables", node, "iptables"),
                plan.file("ports-program", node, program),
                plan.file("ports-unit", node, unit),
            ];
            let closed = plan
                .service("close-ports", node, UNIT)
                .newer_than([PROGRAM]);
            let title = "close the private ports of Rainbond's gateway";
            last.push(closed.title(title).after(&before));
        } else if units.of(node).is_known_and(Option::is_some) {
            let stopped = plan.service("open-ports", node, UNIT).stopped().disabled();
            for (verb, path) in [("forget-unit", UNIT_FILE), ("forget-program", PROGRAM)] {
                plan.absent(verb, node, path).after([&stopped]);
            }
        }
    }
    last
}

/// Whether the rules return after a reboot, and after a reload of the firewall.
pub fn unit_finding(unit: Option<&ServiceFact>, files: &[Observed<FileMatch>]) -> Finding {
    let has_files = files.iter().all(|file| *file == Known(FileMatch::Same));
    match unit {
        Some(unit) if has_files && unit.active && unit.enabled && !unit.stale => passed("it runs"),
        Some(_) => failed(format!(
            "{UNIT} does not run with its current files; run `arcus apply`"
        )),
        None if files.iter().any(|file| *file != Known(FileMatch::Absent)) => {
            failed(format!("{UNIT} is missing; run `arcus apply`"))
        }
        // Earlier releases had none.
        None => warned(format!("there is no {UNIT}; run `arcus apply`")),
    }
}

/// For a node: tries the ports of the gateway after it, so that another node tries each gateway.
pub fn tries<'a>(
    cluster: &'a Cluster<Config>,
    node: &Node,
) -> Option<(&'a Node, Vec<Ask<Output>>)> {
    let all = layout::all(cluster);
    let place = all.iter().position(|it| it.name == node.name)?;
    let next = all[(place + 1) % all.len()];
    let is_gateway = layout::gateways(cluster)
        .iter()
        .any(|it| it.name == next.name);
    let connect = |(port, _)| {
        let url = format!("http://{}:{port}/", next.address);
        probe::query("connects", [url.as_str()])
    };
    (is_gateway && all.len() > 1).then(|| (next, PRIVATE.map(connect).to_vec()))
}

/// Checks the answers to [`tries`]. Without an answer, other checks report the node that should try.
pub fn finding(cluster: &Cluster<Config>, answers: &[Observed<Output>]) -> Option<Finding> {
    let mut open = Vec::new();
    for ((port, risk), answer) in PRIVATE.iter().zip(answers) {
        if answer.known()?.text().trim() != "0" {
            open.push(format!("port {port} {risk}"));
        }
    }
    let open = open.join(", and ");
    Some(match (open.is_empty(), cluster.config.existing) {
        (true, _) => passed("other machines cannot connect to 9180 and 12379"),
        (false, true) => warned(format!("{open}; close them in the firewall")),
        (false, false) => warned(format!("{open}; run `arcus apply`")),
    })
}
