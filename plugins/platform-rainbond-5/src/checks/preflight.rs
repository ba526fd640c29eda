//! Checks that only Rainbond's installer needs: settings that stop it, and what it changes without asking.

use crate::config::{Config, member};
use crate::steps::nodes::installer;
use arcus_sdk::prelude::*;

/// Services that the installer removes.
const REMOVED: [&str; 4] = ["firewalld", "dnsmasq", "nscd", "ufw"];

probes! {
    struct Answers() {
        agent: Observed<Option<ServiceFact>> = probe::service("node.service"),
        removed: [Observed<Option<ServiceFact>>; 4] = REMOVED.map(|name| probe::service(format!("{name}.service"))),
        resolv: Observed<Option<FileFact>> = probe::content("/etc/resolv.conf", 8_192),
        /// Metadata only.
        key: Observed<Option<FileFact>> = probe::file("/root/.ssh/id_rsa"),
        overcommit: Observed<Option<String>> = probe::sysctl("vm.overcommit_memory"),
        os: Observed<Os> = probe::os(),
        own_address: Observed<Output> = probe::query("own-address", []),
        swaps: Observed<Output> = probe::query("swaps", []),
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>, first: Option<&Node>, others: &[&Node]) {
        nodes: PerNode<Answers> = survey::each(member::all(cluster), Answers::ask()),
        logins: PerNode<Vec<Observed<Reachability>>> = survey::each(first, installer::reach_ssh(others)),
    }
}

pub fn inspect(cluster: &Cluster<Config>, checks: &mut Checks) {
    let first = member::managers(cluster).first().copied();
    let mut others = member::all(cluster);
    others.retain(|node| first.is_some_and(|first| first.name != node.name));
    let Facts { nodes, logins } = cluster.survey(Facts::ask(cluster, first, &others));
    let is_down =
        |node: &Node| matches!(&nodes.of(node).os, Unknown(it) if it.code == "node.unreachable");
    let mut new = Vec::new();
    for node in member::all(cluster).into_iter().filter(|it| !is_down(it)) {
        let answers = nodes.of(node);
        of_node(node, answers, checks);
        if !answers.agent.is_known_and(Option::is_some) {
            new.push((node, answers));
        }
    }
    if let Some(first) = first {
        let results = others.iter().copied().zip(logins.of(first));
        let results: Vec<_> = results.filter(|(node, _)| !is_down(node)).collect();
        check_logins(first, &results, checks);
    }
    changes(&new, checks);
}

fn of_node(node: &Node, answers: &Answers, checks: &mut Checks) {
    checks
        .on(node, "installer-kernel")
        .evaluate(&answers.os, |os| match (os.id.as_str(), build(&os.kernel)) {
            ("centos", Some(862 | 957)) => warned(format!(
                "{}: the installer of Rainbond 5.0 stops and asks a question on this kernel; install a kernel 4.x",
                os.kernel
            )),
            _ => passed(os.kernel.clone()),
        });
    checks
        .on(node, "overcommit")
        .evaluate(&answers.overcommit, |value| match value.as_deref().map(str::trim) {
            Some("2") => failed(
                "vm.overcommit_memory is 2, which the installer refuses: set it to 0 or 1 in /etc/sysctl.conf",
            ),
            Some(other) => passed(format!("vm.overcommit_memory is {other}")),
            None => arcus_sdk::unknown("the kernel has no vm.overcommit_memory"),
        });
    checks
        .on(node, "swap")
        .evaluate(&answers.swaps, |output| match swap_kib(output) {
            Some(0) => passed("none"),
            Some(kib) => warned(format!(
                "{} MiB: the installer disables it and deletes all lines with `swap` from /etc/fstab",
                kib / 1024
            )),
            None => arcus_sdk::unknown("cannot read /proc/swaps"),
        });
    checks
        .on(node, "dns")
        .evaluate(&answers.resolv, |file| {
            let text = file.as_ref().map(|file| file.text()).unwrap_or_default();
            match name_servers(&text).as_slice() {
                [] => warned(
                    "/etc/resolv.conf has none, so the installer sets 114.114.114.114: add the server of your network",
                ),
                [first, ..] if first.starts_with("127.") => warned(format!(
                    "{first} is on this machine, and the installer would forward its own DNS to it: put the server of your network first"
                )),
                all => passed(all.join(", ")),
            }
        });
    let check = checks.on(node, "hostname-resolves");
    match &answers.own_address {
        Unknown(problem) if problem.code == "query.missing" => {
            check.unknown("the program hostname is not installed");
        }
        _ => check.evaluate(&answers.own_address, |output| {
            let address = output.text().split_whitespace().next().map(str::to_owned);
            match address {
                Some(address) if output.status == 0 => passed(address),
                _ => warned("the host name has no address, and Rainbond's package store needs one: add it to /etc/hosts"),
            }
        }),
    }
}

/// The installer runs on the first manager and logs in to all other nodes.
fn check_logins(first: &Node, results: &[(&Node, &Observed<Reachability>)], checks: &mut Checks) {
    let blocked: Vec<String> = results
        .iter()
        .filter(|(_, result)| result.is_known_and(|result| *result != Reachability::Open))
        .map(|(node, _)| format!("{} {}:22", node.name, node.address))
        .collect();
    let unknown = results.iter().find_map(|(_, result)| result.problem());
    let check = checks.on(first, "installer-ssh");
    match (blocked.is_empty(), unknown) {
        (false, _) => check.failed(format!(
            "no connection to {}: let sshd listen on port 22 there, and open it in firewalls",
            blocked.join(", ")
        )),
        (true, Some(problem)) => check.unanswered(problem),
        (true, None) => check.passed(format!("{} nodes", results.len())),
    }
}

/// Lists what the installer changes on nodes without Rainbond. Not a failure, but operators should know it before.
fn changes(nodes: &[(&Node, &Answers)], checks: &mut Checks) {
    let check = checks.of_cluster("installer-changes");
    if nodes.is_empty() {
        return check.passed("Rainbond is installed on all nodes that answered");
    }
    let names = |has: &dyn Fn(&Answers) -> bool| {
        nodes
            .iter()
            .filter(|(_, answers)| has(answers))
            .map(|(node, _)| node.name.as_str())
            .collect::<Vec<_>>()
            .join(", ")
    };
    let mut changes = vec![
        "disables SELinux and swap".to_owned(),
        "replaces /etc/resolv.conf, and edits /etc/hosts".to_owned(),
        "changes kernel settings, limits and modules, and requiretty in /etc/sudoers".to_owned(),
        "replaces /root/.ssh/id_rsa with the key of the first node".to_owned(),
        "disables all package sources in an offline installation".to_owned(),
    ];
    for (place, name) in REMOVED.iter().enumerate() {
        let found = names(&|it| it.removed[place].is_known_and(Option::is_some));
        if !found.is_empty() {
            changes.push(format!("removes {name} from {found}"));
        }
    }
    let keys = names(&|it| it.key.is_known_and(Option::is_some));
    if !keys.is_empty() {
        changes.push(format!(
            "{keys} have a key of root now: logins with it to other machines stop working"
        ));
    }
    check.warned(changes.join("; "));
}

/// The addresses in a resolv.conf. As for the C library, a line must begin with the keyword.
fn name_servers(text: &str) -> Vec<&str> {
    text.lines()
        .filter_map(|line| line.strip_prefix("nameserver")?.strip_prefix([' ', '\t']))
        .filter_map(|rest| rest.split_whitespace().next())
        .collect()
}

/// `693` in `3.10.0-693.el7.x86_64`. CentOS 7 has its minor version only there.
fn build(kernel: &str) -> Option<u32> {
    kernel
        .strip_prefix("3.10.0-")?
        .split(['.', '-'])
        .next()?
        .parse()
        .ok()
}

/// The sum of all sizes in `/proc/swaps`, whose first line is a header.
fn swap_kib(output: &Output) -> Option<u64> {
    let text = output.text();
    let mut lines = text.lines();
    lines
        .next()
        .filter(|header| output.status == 0 && header.contains("Size"))?;
    lines
        .map(|line| line.split_whitespace().nth(2)?.parse::<u64>().ok())
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn build_of_a_centos_kernel() {
        assert_eq!(build("3.10.0-693.el7.x86_64"), Some(693));
        assert_eq!(build("6.1.0-18-amd64"), None);
    }

    #[test]
    fn odd_lines_of_resolv_conf() {
        for (line, fields) in crate::odd_lines::RESOLV_CONF {
            assert_eq!(name_servers(line), *fields, "{line:?}");
        }
    }

    #[test]
    fn swap_is_the_sum_of_all_lines() {
        let swap = |text: &str| {
            swap_kib(&Output {
                status: 0,
                stdout: text.into(),
                stderr: vec![],
                truncated: false,
            })
        };
        let header = "Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n";
        assert_eq!(swap(header), Some(0));
        let two = format!("{header}/dev/sda2 partition\t1024\t0\t-2\n/swap file\t512\t0\t-3\n");
        assert_eq!(swap(&two), Some(1536));
        assert_eq!(swap(""), None);
    }
}
