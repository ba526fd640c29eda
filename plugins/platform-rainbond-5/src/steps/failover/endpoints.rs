//! The lists of etcd members on the nodes. The installer writes the managers of that day, or only the first one. Arcus writes all of them, so
//! that a node does not depend on one manager.
//!
//! `start-etcd.sh` needs no change: a member reads its list only before it has data.

use crate::config::{Config, member, paths};
use crate::facts::bootstrap::BootstrapNode;
use crate::facts::grctl;
use crate::facts::installed::{self, InstalledSettings, NodeSettings, Text};
use arcus_sdk::prelude::*;

/// A list of etcd members in a file.
pub struct List {
    /// Verb of the step that writes the list.
    verb: &'static str,
    what: &'static str,
    pub path: &'static str,
    /// Start of the line with the list.
    key: &'static str,
    /// Text directly before the list.
    before: &'static str,
    ends: &'static [char],
    /// The step that restarts the service, and its unit. `None`: calico reads its file for each pod.
    restart: Option<(&'static str, &'static str)>,
}

/// Start script of Rainbond's agent.
const AGENT: List = List {
    verb: "agent-etcd",
    what: "Rainbond's agent",
    path: paths::START_NODE,
    key: "NODE_OPTS",
    before: "--etcd=",
    ends: &['"'],
    restart: Some(("agent-run", "node.service")),
};
/// Start script of the etcd proxy.
const PROXY: List = List {
    verb: "proxy-etcd",
    what: "the etcd proxy",
    path: paths::START_PROXY,
    key: "--endpoints",
    before: "--endpoints=",
    ends: &[],
    restart: Some(("proxy-run", "etcd-proxy.service")),
};
/// Group of the agents, which restart on one node at a time.
const AGENTS: &str = "agents";
/// Settings of calico for pods.
pub const CNI: List = List {
    verb: "pods-etcd",
    what: "calico",
    path: paths::CALICO,
    key: "\"etcd_endpoints\"",
    before: "\"etcd_endpoints\": ",
    ends: &[','],
    restart: None,
};

/// The lists on a node. On compute nodes, the agent and calico use the proxy.
pub fn lists<'a>(node: &Node, installed: &'a NodeSettings) -> Vec<(&'static List, &'a Text)> {
    match has_proxy(node) {
        true => vec![(&PROXY, &installed.proxy)],
        false => vec![(&AGENT, &installed.agent), (&CNI, &installed.cni)],
    }
}

fn has_proxy(node: &Node) -> bool {
    member::is_compute(node) && !member::is_manager(node)
}

/// The service that reads the node's list at its start.
pub fn reader(node: &Node) -> Option<Ask<Option<ServiceFact>>> {
    let list = if has_proxy(node) { PROXY } else { AGENT };
    (list.restart).map(|(_, unit)| probe::service_with(unit, [list.path]))
}

/// The URLs of all managers.
pub fn wanted(cluster: &Cluster<Config>) -> String {
    let urls: Vec<String> = member::managers(cluster)
        .iter()
        .map(|node| format!("http://{}:2379", node.address))
        .collect();
    urls.join(",")
}

/// Whether two lists have the same URLs, in any order.
pub fn same_members(found: &str, wanted: &str) -> bool {
    let set = |text: &str| {
        text.split(',')
            .map(|url| url.trim().trim_end_matches('/').to_owned())
            .collect::<std::collections::BTreeSet<_>>()
    };
    set(found) == set(wanted)
}

impl List {
    pub fn found<'t>(&self, text: &'t str) -> Option<(&'t str, std::ops::Range<usize>, &'t str)> {
        let line = installed::line(text, self.key)?;
        let (place, value) = installed::value(line, self.before, self.ends)?;
        Some((line, place, value))
    }

    /// Whether the list in this text is complete.
    fn is_right(&self, text: &str, wanted: &str) -> bool {
        self.found(text)
            .is_some_and(|(_, _, found)| same_members(found, wanted))
    }

    /// The line with the complete list. `None`: the text has no such line.
    fn line(&self, text: &str, wanted: &str) -> Option<String> {
        let (line, place, found) = self.found(text)?;
        if same_members(found, wanted) {
            return Some(line.to_owned());
        }
        // JSON needs the quotes; in a shell string they would end it.
        let quotes = if self.path == CNI.path { "\"" } else { "" };
        Some(format!(
            "{}{quotes}{wanted}{quotes}{}",
            &line[..place.start],
            &line[place.end..]
        ))
    }
}

/// Writes the lists after all managers have joined.
pub fn plan(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    settings: &InstalledSettings,
    plan: &mut Plan,
) {
    let managers = member::managers(cluster);
    if managers.len() < 2 {
        return;
    }
    let wanted = wanted(cluster);
    for node in member::all(cluster) {
        let once_joined = |step: Planned| {
            step.needs(
                milestone::PLATFORM_JOINED,
                managers.iter().copied().chain([node]),
            )
        };
        let installed = settings.of(node);
        for (list, text) in lists(node, installed) {
            let step = match text {
                // Only calico has this file.
                _ if list.path == CNI.path && !uses_calico(cluster) => continue,
                Known(None) => {
                    plan.deferred(list.verb, node, "Rainbond is installed there", &["file"])
                }
                Unknown(_) => plan
                    .line(list.verb, node, list.path, list.key, "")
                    .known(text),
                Known(Some(text)) => match list.line(text, &wanted) {
                    Some(line) => plan.line(list.verb, node, list.path, list.key, line),
                    None => {
                        let message = format!(
                            "{} on {} has no list of etcd members after {}",
                            list.path, node.name, list.before
                        );
                        plan.warn(
                            problem("rainbond.etcd-by-hand", message)
                                .on(node)
                                .help(format!("write {wanted} there by hand")),
                        );
                        continue;
                    }
                },
            };
            let title = format!("configure {} with all members of etcd", list.what);
            let file = once_joined(step.title(title));
            let Some((verb, unit)) = list.restart else {
                continue;
            };
            let nodes = probe::query("nodes", []).on(bootstrap.node);
            let is_running = format!("Rainbond reports {} as running", node.name);
            let time = cluster.config.timeouts.healthy;
            let restart = plan
                .service(verb, node, unit)
                .newer_than([list.path])
                .until(
                    [
                        probe::service_with(unit, [list.path]).on(node),
                        nodes.clone(),
                    ],
                    is_running.as_str(),
                    time,
                )
                .after([&file])
                .known(text);
            let restart = once_joined(restart);
            if list.path != AGENT.path {
                continue;
            }
            // Agents report the health of nodes, so the next one restarts when this node is healthy again.
            let restart = restart.rolling(AGENTS);
            let is_current = matches!(&installed.agent_unit, Known(Some(it)) if it.active && !it.stale)
                && text.is_known_and(|text| {
                    text.as_deref()
                        .is_some_and(|text| list.is_right(text, &wanted))
                });
            // Without a restart, no step depends on the health of the nodes.
            if !is_current {
                let healthy = plan
                    .wait("agent-healthy", node, [nodes], &is_running, time)
                    .after([&restart]);
                once_joined(healthy).rolling(AGENTS);
            }
        }
    }
}

pub fn uses_calico(cluster: &Cluster<Config>) -> bool {
    cluster
        .offers
        .network
        .as_ref()
        .is_some_and(|network| network.kind == "calico")
}

/// Evaluates `agent-run` and `proxy-run`.
pub fn restarted(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    installed::runs_with_new_settings(case)?;
    // Its health may be reported later. Compute nodes may be unschedulable for other reasons.
    grctl::has_status(case, |status| status.word == "running")
}

/// Evaluates `agent-healthy`. A compute node may be unschedulable for other reasons.
pub fn is_healthy(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    grctl::has_status(case, |status| {
        status.word == "running" && !status.has("unhealth")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_replaced_in_the_lines_of_the_installer() {
        let all = "http://a:2379,http://b:2379";
        let agent = "#!/bin/bash\n\nNODE_OPTS=\"--log-level=info --etcd=http://127.0.0.1:2379   --hostIP=a --noderule manage\"\n\nexec node $NODE_OPTS\n";
        let line = AGENT.line(agent, all).unwrap();
        assert_eq!(
            line,
            "NODE_OPTS=\"--log-level=info --etcd=http://a:2379,http://b:2379   --hostIP=a --noderule manage\""
        );
        assert_eq!(AGENT.line(&line, all).unwrap(), line);
        let proxy = "exec docker \\\n  run \\\n  --endpoints=http://a:2379 \\\n  --listen-addr=127.0.0.1:2379\n";
        assert_eq!(
            PROXY.line(proxy, all).unwrap(),
            "  --endpoints=http://a:2379,http://b:2379 \\"
        );
        let cni = "{\n    \"name\": \"x\",\n    \"etcd_endpoints\": \"http://a:2379\",\n    \"ipam\": {}\n}";
        assert_eq!(
            CNI.line(cni, all).unwrap(),
            "    \"etcd_endpoints\": \"http://a:2379,http://b:2379\","
        );
        // Another order of the members is fine.
        let other = "  --endpoints=http://b:2379,http://a:2379 \\";
        assert_eq!(PROXY.line(other, all).unwrap(), other);
        assert_eq!(AGENT.line("NODE_OPTS=\"--x\"", all), None);
        // With inner quotes, as in Rainbond's documents. They are removed.
        let quoted = "NODE_OPTS=\"--etcd=\"http://c:2379\" --x\"";
        assert_eq!(
            AGENT.line(quoted, all).unwrap(),
            "NODE_OPTS=\"--etcd=http://a:2379,http://b:2379 --x\""
        );
    }
}
