//! Settings of storage nodes that block GlusterFS: firewalld, SELinux, and name servers that do not answer.
//! Also a file system that cannot clone disks.

use crate::config::layout::Layout;
use crate::config::requirements::PORT;
use crate::config::{Config, offers, shards};
use arcus_sdk::prelude::*;

/// glusterd, and both ends of the range from which bricks get their ports.
const PORTS: [u16; 3] = [PORT, offers::PORTS.0, offers::PORTS.1];

probes! {
    struct Facts(servers: &[&Node]) {
        firewalld: Observed<Option<ServiceFact>> = probe::service("firewalld.service"),
        zone: Observed<Output> = probe::query("firewall", []),
        enforce: Observed<Option<FileFact>> = probe::content("/sys/fs/selinux/enforce", 8),
        lookups: Observed<Output> = probe::query("lookups", servers.iter().map(|it| it.address.as_str())),
    }
}

pub fn inspect(cluster: &Cluster<Config>, checks: &mut Checks) {
    check_reflinks(cluster, checks);
    let nodes = cluster.role("storage");
    let answers = cluster.ask_each(nodes.iter().copied(), Facts::ask(&nodes));
    for node in nodes {
        let Facts {
            firewalld,
            zone,
            enforce,
            lookups,
        } = answers.of(node);
        if matches!(firewalld, Unknown(problem) if problem.code == "node.unreachable") {
            continue;
        }
        checks
            .on(node, "firewalld")
            .evaluate(firewalld, |unit| match unit {
                Some(unit) if unit.active && cluster.preparation.firewall => {
                    passed("`arcus apply` opens the ports")
                }
                Some(unit) if unit.active => match zone {
                    Known(output) if output.is_ok() => evaluate(&Zone::read(&output.text())),
                    Known(output) => unknown(output.error_text().trim()),
                    Unknown(problem) => unknown(&problem.message),
                },
                _ => passed("not running"),
            });
        checks
                .on(node, "selinux")
                .evaluate(enforce, |file| match file {
                    Some(file) if file.text().trim() == "1" => warned(
                        "enforcing: bricks need the boolean gluster_export_all_rw, which is on by default (`getsebool gluster_export_all_rw`)",
                    ),
                    _ => passed("not enforcing"),
                });
        let check = checks.on(node, "lookups");
        match lookups {
            // The other answer shows that only the lookups were slow.
            Unknown(problem) if problem.code == "node.timeout" && enforce.known().is_some() => {
                check.warned(
                        "the name server does not answer, and glusterd waits for it: list all storage nodes in /etc/hosts",
                    );
            }
            // Also if a node has no name.
            _ => check.evaluate(lookups, |_| passed("without delay")),
        }
    }
}

/// Without reflinks, a backup must copy a busy disk to its node. Arcus formats its own disks with XFS.
fn check_reflinks(cluster: &Cluster<Config>, checks: &mut Checks) {
    let Some(layout) = Layout::of(cluster)
        .ok()
        .filter(|_| shards::are_wanted(cluster))
    else {
        return;
    };
    let nodes = cluster.role("storage");
    let answers = cluster.survey(survey::each_of(nodes.clone(), |node| {
        Vec::from_iter(
            layout
                .on(node)
                .filter(|it| it.device.is_none() && !it.arbiter)
                .map(|it| probe::query("file-system", [it.path.as_str()])),
        )
    }));
    for node in nodes {
        let kinds = answers
            .of(node)
            .iter()
            .filter_map(|it| Some(it.known().filter(|it| it.is_ok())?.text()));
        let kinds = Vec::from_iter(kinds);
        match kinds.iter().find(|it| !["xfs", "btrfs"].contains(&it.trim())) {
            Some(kind) => checks.on(node, "reflinks").warned(format!(
                "a brick is on {}, which cannot clone files, so only small or quiet disks get a backup from one moment",
                kind.trim()
            )),
            None if kinds.is_empty() => {}
            None => checks.on(node, "reflinks").passed("the file system can clone files"),
        }
    }
}

fn unknown(why: &str) -> arcus_sdk::Finding {
    arcus_sdk::unknown(format!(
        "firewalld runs, but `firewall-cmd --list-all` failed: {why}"
    ))
}

fn evaluate(zone: &Zone) -> arcus_sdk::Finding {
    let name = &zone.name;
    if zone.permits_glusterfs() {
        return passed(format!("permitted in the zone {name}"));
    }
    failed(format!(
        "blocked in the zone {name}: write `machines: {{ firewall: true }}`, or open 24007/tcp and 49152-60999/tcp to the nodes"
    ))
}

/// The default zone, as `firewall-cmd --list-all` prints it.
#[derive(Debug, Default, PartialEq, Eq)]
struct Zone {
    name: String,
    accepts_all: bool,
    services: Vec<String>,
    /// TCP port ranges: first and last.
    ports: Vec<(u16, u16)>,
}

impl Zone {
    fn read(text: &str) -> Self {
        let mut zone = Zone::default();
        let words = |line: &str| {
            line.split_whitespace()
                .map(str::to_owned)
                .collect::<Vec<_>>()
        };
        for line in text.lines() {
            match line.trim().split_once(':') {
                Some(("target", rest)) => zone.accepts_all = rest.trim() == "ACCEPT",
                Some(("services", rest)) => zone.services = words(rest),
                Some(("ports", rest)) => {
                    zone.ports = words(rest)
                        .iter()
                        .filter_map(|port| range(port.strip_suffix("/tcp")?))
                        .collect();
                }
                // `public (active)`
                None if !line.starts_with(char::is_whitespace) && zone.name.is_empty() => {
                    zone.name = words(line).into_iter().next().unwrap_or_default();
                }
                _ => {}
            }
        }
        zone
    }

    fn permits_glusterfs(&self) -> bool {
        let open = |port: &u16| {
            self.ports
                .iter()
                .any(|(first, last)| first <= port && port <= last)
        };
        self.accepts_all
            || self.services.iter().any(|service| service == "glusterfs")
            || PORTS.iter().all(open)
    }
}

fn range(text: &str) -> Option<(u16, u16)> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some((first.parse().ok()?, last.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Output of firewalld 0.4.4 on CentOS 7.4, from its documentation.
    const PUBLIC: &str = "public (active)\n  target: default\n  icmp-block-inversion: no\n  interfaces: ens33\n  sources: \n  services: dhcpv6-client ssh\n  ports: \n  protocols: \n  masquerade: no\n";

    #[test]
    fn a_zone_permits_glusterfs_by_service_ports_or_target() {
        let zone = Zone::read(PUBLIC);
        assert_eq!((zone.name.as_str(), zone.services.len()), ("public", 2));
        assert!(!zone.permits_glusterfs());
        let with = |from: &str, to: &str| Zone::read(&PUBLIC.replace(from, to)).permits_glusterfs();
        assert!(with("dhcpv6-client ssh", "ssh glusterfs"));
        assert!(with(
            "  ports: \n",
            "  ports: 24007-24008/tcp 49152-60999/tcp\n"
        ));
        assert!(!with("  ports: \n", "  ports: 24007/tcp 49152/tcp\n"));
        assert!(!with("  ports: \n", "  ports: 24007/tcp\n"));
        assert!(!with("  ports: \n", "  ports: 24007/udp 49152/udp\n"));
        assert!(with("target: default", "target: ACCEPT"));
    }
}
