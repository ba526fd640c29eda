//! Parsers for the output of `grctl`. Only its tables are reliable, not its exit status and not its stderr.

use crate::config::role::{Role, Roles};
use arcus_sdk::prelude::*;

/// A row of `grctl node list`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// Id of the node.
    pub uid: String,
    /// Internal address.
    pub ip: String,
    /// Host name, as the node's agent reports it. Empty until the agent runs.
    pub host: String,
    pub roles: Roles,
    /// The cell as printed, for example `manage,gateway`.
    pub roles_text: String,
    pub status: Status,
}

/// The status of a node: `running(unschedulable,unhealth)`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// For example `running`, `offline` or `not_installed`.
    pub word: String,
    /// The words in brackets.
    pub marks: Vec<String>,
}

impl std::fmt::Display for Status {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.marks.is_empty() {
            true => f.write_str(&self.word),
            false => write!(f, "{}({})", self.word, self.marks.join(",")),
        }
    }
}

impl Status {
    /// Parses a cell of the table.
    pub fn read(text: &str) -> Self {
        let (word, marks) = text.split_once('(').unwrap_or((text, ""));
        let marks = marks
            .trim_end_matches(')')
            .split(',')
            .map(str::trim)
            .filter(|mark| !mark.is_empty());
        Status {
            word: word.trim().to_owned(),
            marks: marks.map(str::to_owned).collect(),
        }
    }

    /// Whether the status is exactly `running`, the only one without a fault.
    pub fn is_good(&self) -> bool {
        self.word == "running" && self.marks.is_empty()
    }

    /// Whether Rainbond is installed there, healthy or not.
    pub fn is_installed(&self) -> bool {
        matches!(
            self.word.as_str(),
            "install_success" | "running" | "offline" | "unknown" | "error"
        )
    }

    /// Whether the agent reports, and a compute node accepts applications. Its health may be reported later.
    pub fn is_in_service(&self) -> bool {
        self.word == "running" && !self.has("unschedulable")
    }

    /// Whether the brackets contain this word.
    pub fn has(&self, mark: &str) -> bool {
        self.marks.iter().any(|known| known == mark)
    }
}

/// Parses the list of nodes. `Err`: there is no table; contains the first line of the output.
pub fn nodes(output: &Output) -> Result<Vec<Listed>, String> {
    let text = output.text();
    let Some(table) = parse::table(&text, "Uid") else {
        return Err(no_table(output));
    };
    let row = |row: parse::Row<'_>| {
        let cell = |name| row.get(name).unwrap_or_default();
        Some(Listed {
            uid: row.get("Uid").filter(|uid| !uid.is_empty())?.to_owned(),
            ip: cell("IP").to_owned(),
            host: cell("HostName").to_owned(),
            roles: roles(cell("NodeRole")),
            roles_text: cell("NodeRole").to_owned(),
            status: Status::read(cell("Status")),
        })
    };
    Ok(table.rows().filter_map(row).collect())
}

/// The node with this address.
pub fn at<'a>(nodes: &'a [Listed], address: &str) -> Option<&'a Listed> {
    nodes.iter().find(|node| node.ip == address)
}

/// The list of nodes from a request of a goal.
pub fn nodes_of(case: &Case<'_>) -> GoalResult<Vec<Listed>> {
    Ok(nodes(case.query("nodes")?)?)
}

/// The step's node in that list. `None`: Rainbond does not list it.
pub fn own_row(case: &Case<'_>) -> GoalResult<Option<Listed>> {
    let node = case.node()?;
    Ok(at(&nodes_of(case)?, &node.address).cloned())
}

/// The step's node in that list, which must have it.
pub fn listed(case: &Case<'_>) -> GoalResult<Listed> {
    match own_row(case)? {
        Some(listed) => Ok(listed),
        None => unmet(format!("Rainbond does not list {}", case.subject())),
    }
}

/// Met if the step's node has such a status.
pub fn has_status(case: &Case<'_>, fits: fn(&Status) -> bool) -> GoalResult {
    let status = listed(case)?.status;
    match fits(&status) {
        true => met(),
        false => unmet(format!("{} is {status}", case.subject())),
    }
}

// Documents and tools of 5.0 use other words than 5.1.
fn roles(text: &str) -> Roles {
    let role = |word: &str| match word.trim() {
        "manage" | "master" => Some(Role::Manage),
        "compute" | "worker" => Some(Role::Compute),
        "gateway" | "loadbalance" | "lb" => Some(Role::Gateway),
        _ => None,
    };
    text.split(',').filter_map(role).collect()
}

/// The summary that `grctl cluster` prints.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Health {
    /// `healthy`, `unhealthy` or `unavailable`.
    pub status: String,
    /// Reason if not healthy, otherwise empty.
    pub message: String,
    /// Services that are not healthy everywhere: name, `1/2`, message.
    pub unhealthy: Vec<(String, String, String)>,
    /// Number of all services.
    pub services: usize,
}

/// Parses the summary. `Err`: there is no table; contains the first line of the output.
pub fn health(output: &Output) -> Result<Health, String> {
    let text = output.text();
    let Some(table) = parse::table(&text, "Service") else {
        return Err(no_table(output));
    };
    let mut health = Health {
        status: String::new(),
        message: String::new(),
        unhealthy: Vec::new(),
        services: 0,
    };
    for row in table.rows() {
        let (Some(name), Some(count)) = (row.get("Service"), row.get("HealthyQuantity/Total"))
        else {
            continue;
        };
        let message = row.get("Message").unwrap_or_default();
        if name == "ClusterStatus" {
            health.status = count.to_owned();
            health.message = message.to_owned();
            continue;
        }
        health.services += 1;
        let all = count
            .split_once('/')
            .is_some_and(|(good, total)| good.trim() == total.trim());
        if !all || !message.is_empty() {
            health
                .unhealthy
                .push((name.to_owned(), count.to_owned(), message.to_owned()));
        }
    }
    // The order of the rows is random.
    health.unhealthy.sort();
    match health.status.is_empty() {
        true => Err("the output has no ClusterStatus".into()),
        false => Ok(health),
    }
}

/// The first line of an output without a table. Stdout goes first, because stderr has errors even on success.
fn no_table(output: &Output) -> String {
    let line = |text: String| {
        text.lines()
            .map(str::trim)
            .find(|line| !line.is_empty())
            .map(|line| cut(line).to_owned())
    };
    match line(output.text()).or_else(|| line(output.error_text())) {
        Some(line) => format!("grctl printed: {line}"),
        None => format!("grctl printed nothing (exit status {})", output.status),
    }
}

/// The reason for a failure in a log of the installer: the last line with `!!!`, otherwise the last one with `FAILED`.
pub fn reason(log: &str) -> Option<String> {
    let log = parse::strip_ansi(log);
    let last = |has: fn(&str) -> bool| {
        log.lines()
            .rev()
            .map(str::trim)
            .find(|line| has(line))
            .map(|line| cut(line).to_owned())
    };
    last(|line| line.starts_with("!!!"))
        .or_else(|| last(|line| line.contains("FAILED") || line.starts_with("fatal:")))
}

pub fn last_line(log: &str) -> Option<String> {
    let log = parse::strip_ansi(log);
    log.lines()
        .rev()
        .map(str::trim)
        .find(|line| !line.is_empty())
        .map(|line| cut(line).to_owned())
}

fn cut(line: &str) -> &str {
    let end = line
        .char_indices()
        .nth(200)
        .map_or(line.len(), |(place, _)| place);
    &line[..end]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn output(stdout: &str) -> Output {
        Output {
            status: 0,
            stdout: stdout.into(),
            stderr: b"level=error msg=\"error config k8s\"\n".to_vec(),
            truncated: false,
        }
    }

    const LIST: &str = "
+--------------------------------------+-----------+-----------+----------------+-----------------------------------------+
| Uid                                  | IP        | HostName  | NodeRole       | Status                                  |
+--------------------------------------+-----------+-----------+----------------+-----------------------------------------+
| 11111111-aaaa-4aaa-8aaa-000000000001 | 10.0.0.11 | manage01  | manage,gateway | \u{1b}[0;32;32mrunning\u{1b}[0m                                 |
| 11111111-aaaa-4aaa-8aaa-000000000002 | 10.0.0.12 | manage02  | manage,gateway | running(unhealth)                       |
+--------------------------------------+-----------+-----------+----------------+-----------------------------------------+
| 22222222-bbbb-4bbb-8bbb-000000000001 | 10.0.0.21 | compute01 | compute        | running(unschedulable)                  |
| 22222222-bbbb-4bbb-8bbb-000000000003 | 10.0.0.23 |           | compute        | offline(unschedulable,unhealth,offline) |
+--------------------------------------+-----------+-----------+----------------+-----------------------------------------+
";

    #[test]
    fn parses_the_node_list_of_5_1() {
        let nodes = nodes(&output(LIST)).unwrap();
        assert_eq!(
            nodes.len(),
            4,
            "the rule in the middle is neither a row nor the end"
        );
        assert!(at(&nodes, "10.0.0.11").unwrap().status.is_good());
        let second = &at(&nodes, "10.0.0.12").unwrap().status;
        assert!(!second.is_good() && second.is_in_service() && second.has("unhealth"));
        assert!(!at(&nodes, "10.0.0.21").unwrap().status.is_in_service());
        let last = at(&nodes, "10.0.0.23").unwrap();
        assert_eq!(
            (last.status.word.as_str(), last.host.as_str()),
            ("offline", "")
        );
        assert_eq!(
            last.status.to_string(),
            "offline(unschedulable,unhealth,offline)"
        );
    }

    #[test]
    fn parses_the_extra_column_of_5_0() {
        let text = "| Uid | IP | HostName | NodeRole | NodeMode | Status |\n| u1 | 10.0.0.11 | a | master | node | running |\n| u2 | 10.0.0.21 | b | compute | node | not_installed(unschedulable,unhealth) |\n";
        let nodes = nodes(&output(text)).unwrap();
        assert_eq!(nodes[0].roles, Roles::from([Role::Manage]));
        assert!(nodes[0].status.is_good() && !nodes[1].status.is_installed());
    }

    #[test]
    fn output_without_a_table_is_an_error() {
        let error = nodes(&output(
            "The current cluster api server is not working properly.\nYou can query\n",
        ))
        .unwrap_err();
        assert_eq!(
            error,
            "grctl printed: The current cluster api server is not working properly."
        );
        assert!(
            nodes(&output("| Uid | IP | Status |\n"))
                .unwrap()
                .is_empty()
        );
    }

    #[test]
    fn parses_the_health_of_every_service() {
        let text = format!(
            "\tUsed/Total\tUse of\nCPU\t1/2\t3%\n| Service | HealthyQuantity/Total | Message |\n| ClusterStatus | \u{1b}[0;31;31munhealthy\u{1b}[0m | There is a service exception in the cluster |\n| rbd-api | \u{1b}[0;31;31m 1/2 \u{1b}[0m | manage02:cmd exec failure exit status 1/ |\n| Ready | 2/2 | |\n\n{LIST}"
        );
        let health = health(&output(&text)).unwrap();
        assert_eq!((health.status.as_str(), health.services), ("unhealthy", 2));
        assert_eq!(
            health.unhealthy,
            [(
                "rbd-api".into(),
                "1/2".into(),
                "manage02:cmd exec failure exit status 1/".into()
            )]
        );
        assert!(super::health(&output(LIST)).is_err());
    }

    #[test]
    fn the_last_reason_in_a_log_counts() {
        assert_eq!(
            reason(" --- a... --- \n !!! port 80 is in use\n").as_deref(),
            Some("!!! port 80 is in use")
        );
        assert_eq!(
            reason("TASK x\nfatal: [n1]: FAILED! => {}\nmore\nFAILED - RETRYING (3)\nend")
                .as_deref(),
            Some("FAILED - RETRYING (3)")
        );
        assert_eq!(reason("all good"), None);
        assert_eq!(last_line("a\n\n b \n\n").as_deref(), Some("b"));
    }

    mod fuzz {
        use super::*;

        const HEALTH: &str = "+---------------+------------------------+---------+\n| Service       | HealthyQuantity/Total  | Message |\n+---------------+------------------------+---------+\n| ClusterStatus | unhealthy              | x       |\n| etcd          | 2/3                    | m3 is down |\n";

        #[test]
        fn tables_of_grctl() {
            arcus_fuzz::text(
                &[LIST, HEALTH],
                &[
                    "| Uid |",
                    "| Service |",
                    "running(",
                    ")",
                    "unschedulable",
                    "0/0",
                    "\u{1b}[0m",
                    "ClusterStatus",
                    "manage,gateway",
                ],
                |text| {
                    for output in [
                        output(text),
                        Output {
                            status: 1,
                            stdout: vec![],
                            stderr: text.into(),
                            truncated: true,
                        },
                    ] {
                        if let Ok(nodes) = nodes(&output) {
                            for node in &nodes {
                                assert!(!node.uid.is_empty() && output.text().contains(&node.uid));
                                // Only the bare word counts as good.
                                assert!(
                                    !node.status.is_good() || node.status.to_string() == "running"
                                );
                            }
                        }
                        if let Ok(health) = health(&output) {
                            assert!(
                                !health.status.is_empty()
                                    && health.unhealthy.len() <= health.services
                            );
                        }
                    }
                    for line in [reason(text), last_line(text)].into_iter().flatten() {
                        assert!(line.chars().count() <= 200 && !line.contains(['\n', '\u{1b}']));
                    }
                },
            );
        }
    }
}
