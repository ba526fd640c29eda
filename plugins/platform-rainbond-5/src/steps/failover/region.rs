//! The row of a data centre in the console's database: the addresses of its API, its events and its TCP applications. The installer writes
//! addresses of the first node.

use crate::config::Config;
use crate::config::addresses::{self, Addresses};
use crate::config::console::Database;
use crate::facts::bootstrap::{BootstrapNode, Stage};
use arcus_sdk::prelude::*;

/// The columns in the order of the query.
const HEADER: [&str; 5] = ["region_name", "url", "wsurl", "tcpdomain", "httpdomain"];

/// A row of `console.region_info`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub row: Row,
    /// Default domain of applications. Arcus does not change it.
    pub httpdomain: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// URL of the API.
    pub url: String,
    /// URL of the events.
    pub wsurl: String,
    /// Address of TCP applications.
    pub tcpdomain: String,
}

impl Row {
    /// The row with the virtual addresses.
    pub fn wanted(config: &Config, addresses: Addresses<'_>) -> Self {
        // The certificate of 5.0 is valid for the name only.
        let api = if config.version.names_its_api() {
            addresses::BY_MANAGERS
        } else {
            addresses.managers
        };
        Row {
            url: format!("https://{api}:8443"),
            wsurl: format!("ws://{}:6060", addresses.managers),
            tcpdomain: addresses.gateways.to_owned(),
        }
    }

    /// The SQL statement for this data centre.
    pub fn update(&self, region: &str) -> String {
        let Row {
            url,
            wsurl,
            tcpdomain,
        } = self;
        format!(
            "UPDATE console.region_info SET url='{url}', wsurl='{wsurl}', tcpdomain='{tcpdomain}' WHERE region_name='{region}';\n"
        )
    }

    /// The columns with other values, for messages.
    pub fn differences(&self, wanted: &Row) -> Vec<String> {
        let pairs = [
            ("url", &self.url, &wanted.url),
            ("wsurl", &self.wsurl, &wanted.wsurl),
            ("tcpdomain", &self.tcpdomain, &wanted.tcpdomain),
        ];
        pairs
            .iter()
            .filter(|(_, have, want)| have != want)
            .map(|(column, have, want)| format!("{column} is {have}, not {want}"))
            .collect()
    }

    /// Whether the values are safe in the SQL statement that restores them.
    fn can_be_restored(&self) -> bool {
        let place = |url: &str, scheme: &str| {
            let rest = url
                .strip_prefix(scheme)
                .and_then(|rest| rest.rsplit_once(':'));
            rest.is_some_and(|(host, port)| is_address(host) && port.parse::<u16>().is_ok())
        };
        place(&self.url, "https://") && place(&self.wsurl, "ws://") && is_address(&self.tcpdomain)
    }
}

fn is_address(text: &str) -> bool {
    !text.is_empty()
        && text.len() <= 128
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b"._-:".contains(&b))
        && (!text.contains(':') || text.parse::<std::net::IpAddr>().is_ok())
}

/// Result of the query for data centres.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Region {
    /// The row of this data centre.
    Found(Entry),
    /// There is no such data centre. Contains the names of the others.
    Missing(Vec<String>),
    /// The database did not answer. Contains the error.
    NoAnswer(String),
}

/// Parses the output of the query for data centres.
pub fn parse_regions(output: &Output, region: &str) -> Region {
    let text = output.text();
    let mut rows = text
        .lines()
        .map(|line| line.split('\t').map(str::trim).collect::<Vec<_>>());
    let has_header = rows.next().is_some_and(|header| header == HEADER);
    // Without rows, mysql prints no header either.
    if !output.is_ok() || !(has_header || text.trim().is_empty()) {
        let why = output.error_text();
        let why = why
            .lines()
            .chain(text.lines())
            .map(str::trim)
            .find(|line| !line.is_empty())
            .unwrap_or("nothing")
            .to_owned();
        return Region::NoAnswer(parse::strip_ansi(&why));
    }
    let mut others = Vec::new();
    for row in rows {
        match row.as_slice() {
            [name, url, wsurl, tcpdomain, httpdomain] if *name == region => {
                let row = Row {
                    url: (*url).to_owned(),
                    wsurl: (*wsurl).to_owned(),
                    tcpdomain: (*tcpdomain).to_owned(),
                };
                return Region::Found(Entry {
                    row,
                    httpdomain: (*httpdomain).to_owned(),
                });
            }
            [name, ..] if !name.is_empty() => others.push((*name).to_owned()),
            _ => {}
        }
    }
    Region::Missing(others)
}

/// Writes the virtual addresses. Undo restores the old values, so the step is deferred until they are known.
pub fn plan(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    after: &Planned,
    plan: &mut Plan,
) {
    let Some(addresses) = Addresses::of(cluster) else {
        return;
    };
    let region = &cluster.config.region;
    let wanted = Row::wanted(&cluster.config, addresses);
    let database = Database::of(cluster);
    let found = match (&bootstrap.stage, &bootstrap.regions) {
        (Stage::Done, Known(output)) => parse_regions(output, region),
        _ => Region::NoAnswer(String::new()),
    };
    let command = |plan: &mut Plan| {
        let expect = format!(
            "the console has {}, {} and {}",
            wanted.url, wanted.wsurl, wanted.tcpdomain
        );
        plan.command("region", bootstrap.node, database.client())
            .stdin(text![wanted.update(region)])
            .until([database.regions().on(bootstrap.node)], expect, 15)
    };
    let step = match found {
        Region::Found(Entry { row: old, .. }) if old != wanted && old.can_be_restored() => {
            let argv = database.client().into_iter().map(str::to_owned).collect();
            command(plan).undo(Action::Command(Command {
                argv,
                stdin: text![old.update(region)],
                ignore_exit_status: false,
            }))
        }
        // If there is no such data centre, the goal reports it. Other steps continue.
        Region::Found(_) | Region::Missing(_) => command(plan),
        Region::NoAnswer(_) => plan.deferred(
            "region",
            bootstrap.node,
            "the database of the console answers",
            &["command"],
        ),
    };
    step.of(region.as_str())
        .title(format!(
            "point the data centre {region} to {}",
            if addresses.are_one() {
                addresses.gateways.to_owned()
            } else {
                format!("{} and {}", addresses.managers, addresses.gateways)
            }
        ))
        .after([after])
        .needs_anywhere(milestone::VIP_ANSWERING)
        .needs_anywhere(addresses.managers_answering());
}

/// Evaluates `region`.
pub fn evaluate(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let Some(addresses) = Addresses::of(cluster) else {
        return met();
    };
    match parse_regions(case.get::<Output>(0)?, &cluster.config.region) {
        Region::Found(found) => match found
            .row
            .differences(&Row::wanted(&cluster.config, addresses))
            .as_slice()
        {
            [] => met(),
            differences => unmet(differences.join("; ")),
        },
        Region::Missing(others) => will_fail(
            problem(
                "rainbond.no-region",
                no_region(&cluster.config.region, &others),
            )
            .at("/region")
            .help("write the name that the console shows"),
        ),
        Region::NoAnswer(why) => unmet(format!("the console's database does not answer: {why}")),
    }
}

pub fn verify(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>, checks: &mut Checks) {
    let Some(addresses) = Addresses::of(cluster) else {
        return;
    };
    let region = &cluster.config.region;
    let wanted = Row::wanted(&cluster.config, addresses);
    checks
        .of_cluster("region")
        .evaluate(&bootstrap.regions, |output| {
            match parse_regions(output, region) {
                Region::Found(Entry { row, .. }) => match row.differences(&wanted).as_slice() {
                    [] => passed(format!(
                        "{region}: {}, {}, {}",
                        row.url, row.wsurl, row.tcpdomain
                    )),
                    differences => failed(format!("{region}: {}", differences.join("; "))),
                },
                Region::Missing(others) => failed(no_region(region, &others)),
                Region::NoAnswer(why) => {
                    unknown(format!("the console's database does not answer: {why}"))
                }
            }
        });
}

fn no_region(region: &str, others: &[String]) -> String {
    match others {
        [] => format!("the console has no data centre {region}"),
        others => format!(
            "the console has no data centre {region}; it has {}",
            others.join(", ")
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn output(status: i32, stdout: &str, stderr: &str) -> Output {
        Output {
            status,
            stdout: stdout.into(),
            stderr: stderr.into(),
            truncated: false,
        }
    }

    fn row(url: &str, wsurl: &str, tcpdomain: &str) -> Row {
        Row {
            url: url.into(),
            wsurl: wsurl.into(),
            tcpdomain: tcpdomain.into(),
        }
    }

    #[test]
    fn finds_the_row_of_the_data_centre() {
        let text = "region_name\turl\twsurl\ttcpdomain\thttpdomain\nother\thttps://a:8443\tws://a:6060\ta\tx\nrainbond\thttps://b:8443\tws://b:6060\tb\ty\n";
        assert_eq!(
            parse_regions(&output(0, text, ""), "rainbond"),
            Region::Found(Entry {
                row: row("https://b:8443", "ws://b:6060", "b"),
                httpdomain: "y".into()
            })
        );
        assert_eq!(
            parse_regions(&output(0, text, ""), "third"),
            Region::Missing(vec!["other".into(), "rainbond".into()])
        );
        assert_eq!(
            parse_regions(&output(0, "", ""), "rainbond"),
            Region::Missing(vec![])
        );
    }

    #[test]
    fn a_stopped_database_is_no_answer() {
        let region = parse_regions(
            &output(
                1,
                "",
                "Error response from daemon: Container rbd-db is not running\n",
            ),
            "rainbond",
        );
        assert_eq!(
            region,
            Region::NoAnswer("Error response from daemon: Container rbd-db is not running".into())
        );
    }

    #[test]
    fn unsafe_values_are_not_restored() {
        assert!(
            row(
                "https://10.0.0.1:8443",
                "ws://apps.example.org:6060",
                "fd00::1"
            )
            .can_be_restored()
        );
        for bad in [
            row("https://10.0.0.1:8443", "ws://a:6060", "x' OR '1'='1"),
            row("https://a'b:8443", "ws://a:6060", "a"),
            row("http://a:8443", "ws://a:6060", "a"),
            row("https://a:8443", "ws://a", "a"),
            row("https://a:8443", "ws://a:6060", ""),
        ] {
            assert!(!bad.can_be_restored(), "{bad:?}");
        }
    }
}
