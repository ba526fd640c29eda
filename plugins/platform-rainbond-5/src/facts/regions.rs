//! The data centres in the console's database.

use crate::config::Config;
use crate::config::addresses::{self, Addresses};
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
    pub fn can_be_restored(&self) -> bool {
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

pub fn no_region(region: &str, others: &[String]) -> String {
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
