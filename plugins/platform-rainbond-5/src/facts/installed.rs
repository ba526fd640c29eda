//! Settings that the installer wrote on the nodes. Read once for all modules that check or correct them.

use crate::config::paths;
use arcus_sdk::prelude::*;

/// Maximum size of a file, in bytes.
const MAX_BYTES: u32 = 65_536;

/// Text of a file; `None` if the file does not exist.
pub type Text = Observed<Option<String>>;

/// The settings on all nodes with Rainbond.
pub type InstalledSettings = PerNode<NodeSettings>;

probes! {
    pub struct NodeSettings() {
        /// Settings of the node's name server, and the unit that the agent creates from them.
        pub dns: Text = text(paths::DNS),
        pub dns_unit: Text = text(paths::DNS_UNIT),
        /// Start scripts of the agent, and of the etcd proxy on compute nodes.
        pub agent: Text = text(paths::START_NODE),
        pub proxy: Text = text(paths::START_PROXY),
        pub cni: Text = text(paths::CALICO),
        /// Network services that the agent runs.
        pub network_services: Text = text(paths::NETWORK_SERVICES),
        /// The installer's choice of network, on the first node.
        pub network_choice: Text = text(paths::NETWORK_CHOICE),
        /// Template from which cloud-init writes `/etc/hosts` at each boot.
        pub hosts_template: Option<String> = probe::file_change(paths::HOSTS).convert(|it| it.known()?.template.clone()),
        pub agent_unit: Observed<Option<ServiceFact>> = probe::service_with("node.service", [paths::START_NODE]),
    }
}

/// On nodes that will be installed, the installer replaces the files of an earlier installation.
pub fn without_those_of(new: &[&Node], all: InstalledSettings) -> InstalledSettings {
    let mut all = Vec::from_iter(all);
    for (name, own) in &mut all {
        for file in [&mut own.dns, &mut own.agent, &mut own.proxy, &mut own.cni] {
            if file.known().is_some() && new.iter().any(|it| it.name == *name) {
                *file = Known(None);
            }
        }
    }
    all.into_iter().collect()
}

fn text(path: &str) -> Asks<Text> {
    probe::content(path, MAX_BYTES).convert(|it| it.map(|file| file.map(|file| file.text())))
}

/// Met if the service of a goal runs with its current files.
pub fn runs_with_new_settings(case: &Case<'_>) -> GoalResult {
    let service = case
        .answers::<Option<ServiceFact>>(|it| matches!(it.probe, Probe::Service(_)))
        .pop();
    match service.map_or(Ok(&None), |(_, fact)| fact)? {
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
