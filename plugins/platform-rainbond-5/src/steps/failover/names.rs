//! The six names of the cluster's own services, in `/etc/hosts` and on the name server of every node. The installer points all of them to
//! the first node.

use crate::config::addresses::Addresses;
use crate::config::{Config, member, paths};
use crate::facts::installed::{self, InstalledSettings, NodeSettings};
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

/// Points the names to the virtual address, after the node and all gateways have joined.
pub fn plan(cluster: &Cluster<Config>, settings: &InstalledSettings, plan: &mut Plan) {
    let Some(addresses) = Addresses::of(cluster) else {
        return;
    };
    for node in member::all(cluster) {
        let once_joined = |step: Planned| {
            let serving = member::gateways(cluster).into_iter().chain([node]);
            let step = step.needs(milestone::PLATFORM_JOINED, serving);
            step.needs_anywhere(milestone::VIP_ANSWERING)
                .needs_anywhere(addresses.managers_answering())
        };
        let title = "point the cluster's names to the virtual address in /etc/hosts";
        let NodeSettings {
            dns,
            hosts_template,
            ..
        } = settings.of(node);
        // The installer writes this file, so its content is unknown before the installation.
        let names = match dns {
            Known(None) => plan.deferred("names", node, "Rainbond is installed there", &["file"]),
            dns => plan.file("names", node, hosts(addresses)).known(dns),
        };
        once_joined(names.title(title));
        if let Some(template) = hosts_template {
            let names = file(template).hosts().content(addresses.entries());
            once_joined(plan.file("names-template", node, names)).title(
                "keep these names after a reboot: cloud-init writes /etc/hosts from this template",
            );
        }
        plan_dns(node, addresses, dns, once_joined, plan);
    }
}

pub fn hosts(addresses: Addresses<'_>) -> FileSpec {
    file(paths::HOSTS).hosts().content(addresses.entries())
}

/// Plans the node's name server.
fn plan_dns(
    node: &Node,
    addresses: Addresses<'_>,
    dns: &installed::Text,
    once_joined: impl Fn(Planned) -> Planned,
    plan: &mut Plan,
) {
    let title = "point the node's name server to the virtual address";
    let written = match dns {
        Known(None) => plan.deferred("dns", node, "Rainbond is installed there", &["file"]),
        Unknown(_) => plan
            .line("dns", node, paths::DNS, RECORDS_KEY, "")
            .known(dns),
        Known(Some(text)) => match records_line(text, addresses) {
            Some(line) => plan.line("dns", node, paths::DNS, RECORDS_KEY, line),
            None => {
                let message = format!(
                    "{} on {} has no line with {RECORDS_KEY}=",
                    paths::DNS,
                    node.name
                );
                plan.warn(problem("rainbond.dns-by-hand", message).on(node).help(
                    "set the addresses of goodrain.me there, then run `node service update`",
                ));
                return;
            }
        },
    };
    let written = once_joined(written.title(title));
    let requests = [
        probe::content(paths::DNS_UNIT, 65_536).on(node),
        probe::service(UNIT).on(node),
    ];
    let updated = plan
        .command("dns-update", node, [paths::NODE_TOOL, "service", "update"])
        .ignore_exit_status()
        .until(requests, "the name server runs with these addresses", 30)
        .title("update the units of Rainbond's services (node service update)");
    once_joined(updated.after([&written]));
}

const RECORDS_KEY: &str = "--recoders";
pub const UNIT: &str = "rbd-dns.service";

/// The name server's records in its arguments: name and address.
fn records(text: &str) -> Vec<(&str, &str)> {
    let found = installed::value(text, "--recoders=", &['"'])
        .map(|(_, value)| value)
        .unwrap_or_default();
    found
        .split(',')
        .filter_map(|record| record.split_once('='))
        .collect()
}

/// The line with the gateways' address in all records. Offline installations have one more, for applications.
fn records_line(text: &str, addresses: Addresses<'_>) -> Option<String> {
    let line = installed::line(text, "--recoders=")?;
    let (place, _) = installed::value(line, "--recoders=", &[])?;
    let set: Vec<String> = records(line)
        .into_iter()
        .map(|(name, _)| format!("{name}={}", addresses.gateways))
        .collect();
    Some(format!(
        "{}{}{}",
        &line[..place.start],
        set.join(","),
        &line[place.end..]
    ))
}

/// Records with another address. `None`: there are no records.
pub fn wrong_records(text: &str, addresses: Addresses<'_>) -> Option<Vec<String>> {
    let records = records(text);
    let wrong = records
        .iter()
        .filter(|(_, address)| *address != addresses.gateways);
    (!records.is_empty()).then(|| {
        wrong
            .map(|(name, address)| format!("{name} points to {address}"))
            .collect()
    })
}

/// Evaluates `dns-update`.
pub fn updated(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let Some(addresses) = Addresses::of(cluster) else {
        return met();
    };
    let Some(unit) = case.file(paths::DNS_UNIT)? else {
        return unmet(format!("there is no {UNIT}"));
    };
    match wrong_records(&unit.text(), addresses) {
        None => return unmet(format!("{UNIT} has no records")),
        Some(wrong) if !wrong.is_empty() => {
            return unmet(format!("{UNIT} has old records: {}", wrong.join(", ")));
        }
        Some(_) => {}
    }
    match case.service(UNIT)? {
        Some(service) if service.active => met(),
        _ => unmet(format!("{UNIT} does not run")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_record_is_replaced() {
        let addresses = Addresses {
            gateways: "10.0.0.100",
            managers: "10.0.0.101",
        };
        let text = "  start: >-\n    docker run\n    --v=2\n    --recoders=goodrain.me=10.0.0.11,*.goodrain.me=10.0.0.11,*.apps.example.org=10.0.0.11\n\n  stop: x\n";
        let line = records_line(text, addresses).unwrap();
        assert_eq!(
            line,
            "    --recoders=goodrain.me=10.0.0.100,*.goodrain.me=10.0.0.100,*.apps.example.org=10.0.0.100"
        );
        assert_eq!(records_line(&line, addresses).unwrap(), line);
        assert_eq!(wrong_records(text, addresses).unwrap().len(), 3);
        assert_eq!(wrong_records(&line, addresses), Some(vec![]));
        assert_eq!(records_line("--nothing", addresses), None);
        assert_eq!(wrong_records("ExecStart=x", addresses), None);
    }
}
