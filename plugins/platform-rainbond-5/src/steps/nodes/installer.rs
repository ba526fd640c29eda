//! What would stop the installer half-way, found before the first change: it logs in on port 22 only, and it searches for the
//! addresses of nodes with a plain `grep` (rainbond-ansible, `scripts/node.sh` and `add-cluster.sh.j2`).

use crate::config::{Config, member, paths};
use crate::facts::bootstrap::{BootstrapNode, Stage};
use crate::facts::etcd_cluster::EtcdCluster;
use arcus_sdk::prelude::*;

/// The port on which the installer logs in to every node, the first included.
const SSH: u16 = 22;

survey! {
    pub struct Facts(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>, new: &[&Node]) {
        /// A node that answers Arcus is up, so a closed port is no outage.
        os: PerNode<Observed<Os>> = survey::each(login_nodes(bootstrap, new), probe::os()),
        ssh: Vec<Observed<Reachability>> = survey::one(bootstrap.node, reach_ssh(&login_nodes(bootstrap, new))),
        inventory: Option<Observed<Option<FileFact>>> = survey::one(bootstrap.node, inventory(cluster, bootstrap, new)),
    }
}

/// Nodes on which Rainbond is still to be installed, without the first one, in the order of their installation. None while Rainbond does
/// not list its nodes.
pub fn new_nodes<'a>(cluster: &'a Cluster<Config>, bootstrap: &BootstrapNode<'_>) -> Vec<&'a Node> {
    let mut nodes = member::joining(cluster, bootstrap.node);
    nodes.retain(|node| matches!(bootstrap.nodes, Known(_)) && !bootstrap.has_installed(node));
    nodes
}

/// Nodes on which the installer still has to log in.
fn login_nodes<'a>(bootstrap: &BootstrapNode<'a>, new: &[&'a Node]) -> Vec<&'a Node> {
    let first = (bootstrap.stage == Stage::Bare).then_some(bootstrap.node);
    first.into_iter().chain(new.iter().copied()).collect()
}

pub fn reach_ssh(nodes: &[&Node]) -> Vec<Ask<Reachability>> {
    let reach = |node: &&Node| probe::reach(node.address.as_str(), SSH);
    nodes.iter().map(reach).collect()
}

fn inventory(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    new: &[&Node],
) -> Option<Ask<Option<FileFact>>> {
    (cluster.config.version.greps_inventory() && bootstrap.stage == Stage::Done && !new.is_empty())
        .then(|| probe::content(paths::INVENTORY, 65_536))
}

/// Every reason why the installer would fail, or install the wrong machine.
pub fn problems(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    new: &[&Node],
    Facts { os, ssh, inventory }: &Facts,
) -> Vec<Problem> {
    let closed: Vec<&Node> = login_nodes(bootstrap, new)
        .into_iter()
        .zip(ssh)
        .filter(|(node, reach)| {
            matches!(os.of(node), Known(_))
                && reach.is_known_and(|reach| *reach != Reachability::Open)
        })
        .map(|(node, _)| node)
        .collect();
    let mut found: Vec<Problem> = no_ssh(bootstrap.node, &closed).into_iter().collect();
    found.extend(unregistered(cluster, bootstrap, etcd_cluster));
    if cluster.config.version.greps_inventory() {
        let text = inventory
            .as_ref()
            .and_then(|file| file.known()?.as_ref().map(FileText::text))
            .unwrap_or_default();
        found.extend(confused(bootstrap.node, new, &text));
    }
    found
}

fn no_ssh(first: &Node, closed: &[&Node]) -> Option<Problem> {
    let names: Vec<&str> = closed.iter().map(|node| node.name.as_str()).collect();
    let names = match names.as_slice() {
        [] => return None,
        names => names.join(", "),
    };
    let message = format!(
        "{} cannot connect to port {SSH} of {names}, and Rainbond's installer uses no other SSH port",
        first.name
    );
    Some(problem("rainbond.ssh-port", message).help(format!(
        "let sshd listen on port {SSH} as well: add the line `Port {SSH}` beside the other `Port` in /etc/ssh/sshd_config, restart it, and allow connections from {} ({}); Arcus can keep using the other port",
        first.name, first.address
    )))
}

/// Managers that the installer takes for the first one, because their address contains the first one's. It does not register them in
/// etcd, and reports no error.
fn unregistered(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
) -> Vec<Problem> {
    let first = bootstrap.node;
    let is_joining = |node: &&Node| {
        node.name != first.name
            && match &bootstrap.stage {
                Stage::Bare | Stage::Running => true,
                Stage::Done => {
                    matches!(etcd_cluster.members, Known(_)) && !etcd_cluster.has(&node.address)
                }
                Stage::Unknown(_) => false,
            }
    };
    let managers = member::managers(cluster);
    let affected = managers
        .iter()
        .copied()
        .filter(is_joining)
        .filter(|node| greps(&first.address, &node.address));
    let help = match first_without_confusion(cluster).filter(|_| bootstrap.stage == Stage::Bare) {
        Some(other) => format!(
            "install another manager first: write init-node: {}",
            other.name
        ),
        None => format!("give it an address that does not contain {}", first.address),
    };
    affected
        .map(|node| {
            let message = format!(
                "Rainbond's installer would not add {} to etcd: its address {} contains {}, the address of {}",
                node.name, node.address, first.address, first.name
            );
            problem("rainbond.similar-address", message)
                .on(node)
                .help(help.clone())
        })
        .collect()
}

/// A manager from which all others can be installed.
fn first_without_confusion(cluster: &Cluster<Config>) -> Option<&Node> {
    let managers = member::managers(cluster);
    managers.iter().copied().find(|first| {
        let others = member::joining(cluster, first);
        let all_register = managers
            .iter()
            .filter(|node| node.name != first.name)
            .all(|node| !greps(&first.address, &node.address));
        all_register
            && (!cluster.config.version.greps_inventory()
                || confused(first, &others, "").is_empty())
    })
}

/// New nodes that 5.0 takes for nodes that it has installed before, because their address is a part of that node's. It would
/// reinstall the other machine. `inventory` is the text of [`paths::INVENTORY`].
fn confused(first: &Node, new: &[&Node], inventory: &str) -> Vec<Problem> {
    let mut installed: Vec<&str> = inventory
        .split_whitespace()
        .filter_map(|word| word.strip_prefix("ansible_host="))
        .chain([first.address.as_str()])
        .collect();
    let mut found = Vec::new();
    for node in new {
        let address = node.address.as_str();
        let other = installed
            .iter()
            .find(|installed| greps(address, installed))
            .filter(|_| !installed.contains(&address));
        if let Some(other) = other {
            // `init` does not write the first manager to the list of known nodes, so the installer finds no id to replace.
            let result = if **other == *first.address {
                "fail"
            } else {
                "reinstall that machine"
            };
            let message = format!(
                "the installer of Rainbond 5.0 cannot tell {} ({address}) from the machine at {other}, and would {result}",
                node.name
            );
            found.push(
                problem("rainbond.similar-address", message)
                    .on(node)
                    .help("give it an address that is not a part of another node's address"),
            );
        }
        installed.push(address);
    }
    found
}

/// Lets the installer wait for the plugins that prepare a node. It would mount its own directory if there were none.
pub fn after_others(cluster: &Cluster<Config>, node: &Node, mut step: Planned) -> Planned {
    if !cluster.offers.storage.is_empty() {
        step = step.needs(milestone::STORAGE_MOUNTED, [node]);
    }
    if cluster.offers.network.is_some() {
        step = step.needs(milestone::NETWORK_READY, [node]);
    }
    step
}

/// Whether `grep PATTERN` finds an address in a text: anywhere in it, and a dot stands for any character.
fn greps(pattern: &str, text: &str) -> bool {
    text.as_bytes().windows(pattern.len().max(1)).any(|part| {
        part.iter()
            .zip(pattern.as_bytes())
            .all(|(byte, wanted)| wanted == byte || *wanted == b'.')
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_found_as_grep_finds_them() {
        for (pattern, text, found) in [
            ("10.0.0.1", "10.0.0.12", true),
            ("10.0.0.1", "110.0.0.1", true),
            ("10.1.1.1", "10.101.1.1", true),
            ("10.0.0.12", "10.0.0.1", false),
            ("10.0.0.1", "10.0.0.21", false),
            ("10.0.0.12", "10.0.0.13", false),
        ] {
            assert_eq!(greps(pattern, text), found, "{pattern} in {text}");
        }
    }
}
