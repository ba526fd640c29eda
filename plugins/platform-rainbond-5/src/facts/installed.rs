//! Settings that the installer wrote on the nodes. Read once for all modules that check or correct them.

use crate::config::{Config, member, paths};
use arcus_sdk::prelude::*;

/// Maximum size of a file, in bytes.
const MAX_BYTES: u32 = 65_536;

/// Text of a file; `None` if the file does not exist.
pub type Text = Observed<Option<String>>;

/// The settings on one node.
pub struct NodeSettings {
    /// Settings of the node's name server.
    pub dns: Text,
    /// Unit of the name server, which the agent creates from these settings.
    pub dns_unit: Text,
    /// Start script of the agent.
    pub agent: Text,
    /// Start script of the etcd proxy, on compute nodes.
    pub proxy: Text,
    /// Settings of calico for pods.
    pub cni: Text,
    /// Network services that the agent runs.
    pub network_services: Text,
    /// The installer's choice of network, on the first node.
    pub network_choice: Text,
    /// Template from which cloud-init writes `/etc/hosts` at each boot.
    pub hosts_template: Option<String>,
    /// Whether the agent has started since its script last changed. `false` if unknown.
    pub agent_is_current: bool,
}

/// The settings on all nodes with Rainbond.
pub struct InstalledSettings(PerNode<(Files, Observed<Option<ServiceFact>>, Observed<FileChange>)>);

type Files = Vec<Observed<Option<FileFact>>>;

/// In the order of the fields of [`NodeSettings`].
const PATHS: [&str; 7] = [
    paths::DNS,
    paths::DNS_UNIT,
    paths::START_NODE,
    paths::START_PROXY,
    paths::CALICO,
    paths::NETWORK_SERVICES,
    paths::NETWORK_CHOICE,
];

impl InstalledSettings {
    /// Reads the settings of all nodes.
    pub fn read(cluster: &Cluster<Config>) -> Self {
        let asks = PATHS.map(|path| probe::content(path, MAX_BYTES)).to_vec();
        InstalledSettings(cluster.ask_each(
            member::all(cluster),
            (
                asks,
                probe::service_with("node.service", [paths::START_NODE]),
                probe::file_change(paths::HOSTS),
            ),
        ))
    }

    /// The settings of this node.
    pub fn at(&self, node: &Node) -> NodeSettings {
        let (files, agent, hosts) = self.0.of(node);
        let mut files = files
            .iter()
            .map(|observed| observed.clone().map(|fact| fact.map(|fact| fact.text())));
        let mut next = || files.next().unwrap_or(Known(None));
        NodeSettings {
            dns: next(),
            dns_unit: next(),
            agent: next(),
            proxy: next(),
            cni: next(),
            network_services: next(),
            network_choice: next(),
            hosts_template: hosts.known().and_then(|change| change.template.clone()),
            agent_is_current: agent.is_known_and(|agent| {
                agent
                    .as_ref()
                    .is_some_and(|agent| agent.active && !agent.stale)
            }),
        }
    }
}

/// Met if the service in the first request of a goal runs with its current files.
pub fn runs_with_new_settings(case: &Case<'_>) -> GoalResult {
    match case.get::<Option<ServiceFact>>(0)? {
        Some(service) if service.active && !service.stale => met(),
        Some(service) if service.active => unmet("it still runs with its old settings"),
        _ => unmet("it does not run"),
    }
}

/// The value after this text in a line, and its place. It ends at a blank, at one of `ends`, or at its closing quote.
pub fn value<'a>(
    line: &'a str,
    after: &str,
    ends: &[char],
) -> Option<(std::ops::Range<usize>, &'a str)> {
    let start = line.find(after)? + after.len();
    let rest = &line[start..];
    let (from, length) = match rest.strip_prefix('"') {
        Some(quoted) => (1, quoted.find('"').unwrap_or(quoted.len())),
        None => (
            0,
            rest.find(|c: char| c.is_whitespace() || ends.contains(&c))
                .unwrap_or(rest.len()),
        ),
    };
    let range = start..(start + length + 2 * from).min(line.len());
    Some((range, &rest[from..from + length]))
}

/// The first line that begins with this text, after blanks.
pub fn line<'a>(text: &'a str, begins: &str) -> Option<&'a str> {
    text.lines()
        .find(|line| line.trim_start().starts_with(begins))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_values_with_and_without_quotes() {
        let line = r#"NODE_OPTS="--log-level=info --etcd=http://127.0.0.1:2379   --hostIP=10.0.0.1 --noderule manage""#;
        let (place, found) = value(line, "--etcd=", &['"']).unwrap();
        assert_eq!(found, "http://127.0.0.1:2379");
        assert_eq!(&line[place], found);
        // With inner quotes, as in Rainbond's documents.
        let line =
            r#"NODE_OPTS="--kube=x --etcd="http://a:2379,http://b:2379"   --hostIP=10.0.0.1""#;
        let (place, found) = value(line, "--etcd=", &['"']).unwrap();
        assert_eq!(
            (found, &line[place]),
            (
                "http://a:2379,http://b:2379",
                r#""http://a:2379,http://b:2379""#
            )
        );
        assert_eq!(
            value(
                r#"    "etcd_endpoints": "http://a:2379","#,
                "\"etcd_endpoints\": ",
                &[',']
            )
            .unwrap()
            .1,
            "http://a:2379"
        );
        assert_eq!(
            value(r#"NODE_OPTS="--etcd=x""#, "--etcd=", &['"'])
                .unwrap()
                .1,
            "x"
        );
        assert_eq!(value("nothing", "--etcd=", &[]), None);
    }
}
