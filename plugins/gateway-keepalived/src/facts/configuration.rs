//! What keepalived reads on a gateway: a file, and the files that it includes. Others may have instances there. Then
//! Arcus adds a file of its own, and leaves theirs as they are.

use crate::config::paths::{self, Place};
use crate::facts::daemon;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// How a line begins that gives the file a purpose: instances, servers, and included files that cannot be read.
const SECTIONS: [&str; 3] = ["vrrp_instance", "virtual_server", "include"];

/// Files with the variables of the daemon's unit, on Debian and on Red Hat.
const ENVIRONMENT: [&str; 2] = ["/etc/default/keepalived", "/etc/sysconfig/keepalived"];

/// The configuration of one gateway.
#[derive(Debug, Clone, PartialEq)]
pub struct Configuration {
    /// The file that keepalived reads first.
    main: String,
    /// All files in its folder, by path.
    files: BTreeMap<String, String>,
}

impl Configuration {
    /// Reads the output of the queries `configuration`, with a path before each line, and `start`.
    pub fn read(output: &Output, start: &Output) -> Self {
        let mut files: BTreeMap<String, String> = BTreeMap::new();
        for (path, line) in output
            .text()
            .lines()
            .filter_map(|line| line.split_once(':'))
        {
            let text = files.entry(path.to_owned()).or_default();
            text.push_str(line);
            text.push('\n');
        }
        let environment: String = ENVIRONMENT
            .iter()
            .filter_map(|path| files.remove(*path))
            .collect();
        Configuration {
            main: daemon::file(&start.text(), &environment),
            files,
        }
    }

    /// The text of the main file. `None`: it does not exist, or is empty.
    pub fn main(&self) -> Option<&str> {
        self.file(&self.main)
    }

    /// The text of a file in keepalived's folder.
    pub fn file(&self, path: &str) -> Option<&str> {
        self.files.get(path).map(String::as_str)
    }

    /// Where Arcus's instance belongs. `in_use`: keepalived runs, or starts at boot.
    pub fn place(&self, address: &str, in_use: bool, selinux: bool) -> Place {
        Place {
            main: self.main.clone(),
            added: self.is_shared(address, in_use),
            selinux,
        }
    }

    /// All that keepalived reads, in its order.
    pub fn text(&self) -> String {
        let mut text = String::new();
        self.add(&self.main, &mut Vec::new(), &mut text);
        text
    }

    /// Whether others use the configuration of a keepalived in use for something else than this address. Once Arcus has
    /// added its file, this stays so.
    fn is_shared(&self, address: &str, in_use: bool) -> bool {
        let main = self.main().unwrap_or_default();
        if main.contains(paths::ADDED) {
            return true;
        }
        if !in_use || self.is_own() {
            return false;
        }
        let text = self.text();
        let is_section = |first: &str| SECTIONS.iter().any(|section| first.starts_with(section));
        let is_address = |first: &str| first.split('/').next() == Some(address);
        words(&text).any(|(first, _)| is_section(first))
            && !words(&text).any(|(first, _)| is_address(first))
    }

    /// The VRRP instances of others. They advertise from the gateway's own address, so nobody else can tell them apart.
    pub fn others(&self) -> Vec<Vrrp> {
        let mut routers: Vec<Vrrp> = Vec::new();
        let mut others = self.clone();
        let is_theirs = |path: &String, text: &mut String| {
            path != paths::ADDED && !text.starts_with(paths::HEAD)
        };
        others.files.retain(is_theirs);
        for (first, second) in words(&others.text()) {
            if first == "vrrp_instance" {
                routers.push(Vrrp {
                    source: format!("the instance {second} in {}", self.main),
                    ..Vrrp::default()
                });
            }
            let Some(last) = routers.last_mut() else {
                continue;
            };
            match first {
                "virtual_router_id" => last.router_id = second.parse().unwrap_or_default(),
                "priority" => last.priority = second.parse().unwrap_or_default(),
                _ => {}
            }
        }
        routers
    }

    /// Whether Arcus wrote the main file.
    pub fn is_own(&self) -> bool {
        self.main()
            .is_some_and(|text| text.starts_with(paths::HEAD))
    }

    /// The file with the instance that Arcus wrote for this cluster.
    pub fn of_cluster(&self, id: &str) -> Option<&str> {
        let head = format!("{} {id}.", paths::HEAD);
        [self.main(), self.file(paths::ADDED)]
            .into_iter()
            .flatten()
            .find(|text| text.starts_with(&head))
    }

    /// Adds a file to `text`, with the included files in place of their line. The line stays if there are none.
    fn add(&self, path: &str, seen: &mut Vec<String>, text: &mut String) {
        // Files can include each other.
        if seen.iter().any(|known| known == path) {
            return;
        }
        seen.push(path.to_owned());
        let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
        let lines = self.files.get(path).map(|text| text.lines());
        for line in lines.into_iter().flatten() {
            let mut included: Vec<&String> = Vec::new();
            if let Some((first, pattern)) = words(line).next()
                && first.starts_with("include")
            {
                let pattern = pattern.trim_matches(['"', '\'']);
                let pattern = match pattern.starts_with('/') {
                    true => pattern.to_owned(),
                    false => format!("{folder}/{pattern}"),
                };
                let is_included = |path: &&String| fits(pattern.as_bytes(), path.as_bytes());
                included.extend(self.files.keys().filter(is_included));
            }
            if included.is_empty() {
                text.push_str(line);
                text.push('\n');
            }
            for path in included {
                self.add(path, seen, text);
            }
        }
    }
}

/// The first two words of each line, without comments.
pub fn words(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.lines().filter_map(|line| {
        let mut words = line.split(['#', '!']).next()?.split_whitespace();
        Some((words.next()?, words.next().unwrap_or_default()))
    })
}

/// The virtual addresses in a configuration, as they are written there.
pub fn addresses(text: &str) -> Vec<&str> {
    let (mut found, mut is_inside) = (Vec::new(), false);
    let lines = text
        .lines()
        .filter_map(|line| line.split(['#', '!']).next());
    for word in lines.flat_map(str::split_whitespace) {
        let address = word.split('/').next().unwrap_or_default();
        if word.starts_with("virtual_ipaddress") {
            is_inside = true;
        } else if word.contains('}') {
            is_inside = false;
        } else if is_inside && address.parse::<std::net::IpAddr>().is_ok() {
            found.push(word);
        }
    }
    found
}

/// Whether a path fits a pattern with `*` and `?`, as in a shell.
fn fits(pattern: &[u8], path: &[u8]) -> bool {
    match (pattern, path) {
        ([], []) => true,
        ([b'*', rest @ ..], _) if fits(rest, path) => true,
        ([b'*', ..], [next, left @ ..]) => *next != b'/' && fits(pattern, left),
        ([b'?', rest @ ..], [next, left @ ..]) => *next != b'/' && fits(rest, left),
        ([one, rest @ ..], [next, left @ ..]) => one == next && fits(rest, left),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADDRESS: &str = "10.0.0.100";
    const THEIRS: &str = "vrrp_instance VI_1 {\n  virtual_router_id 51\n  priority 90\n  virtual_ipaddress {\n    10.0.0.50/24 dev eth0\n  }\n}\n";

    fn configuration(files: &[(&str, &str)]) -> Configuration {
        let lines = files.iter().flat_map(|(path, text)| {
            text.lines()
                .map(move |line| format!("/etc/keepalived/{path}:{line}\n"))
        });
        let output = Output {
            stdout: lines.collect::<String>().into_bytes(),
            ..Output::default()
        };
        Configuration::read(&output, &Output::default())
    }

    #[test]
    fn a_configuration_of_others_is_shared() {
        let main = "keepalived.conf";
        let parts = ("conf.d/theirs.conf", THEIRS);
        for (files, shared) in [
            (vec![], false),
            (vec![(main, "global_defs {\n}\n")], false),
            (vec![(main, THEIRS)], true),
            (vec![(main, "include conf.d/*.conf"), parts], true),
            (vec![(main, "include \"conf.d/theirs.conf\""), parts], true),
            (
                vec![(main, "include /etc/keepalived/c?nf.d/*"), parts],
                true,
            ),
            // Nobody reads this file.
            (vec![(main, "# include conf.d/*.conf"), parts], false),
            // It may have anything.
            (vec![(main, "include /opt/lb/*.conf")], true),
            (vec![(main, "virtual_server 10.0.0.50 80 {\n}\n")], true),
            (vec![(main, paths::HEAD), parts], false),
            (vec![(main, "include /etc/keepalived/arcus.conf")], true),
        ] {
            let found = configuration(&files);
            assert_eq!(found.is_shared(ADDRESS, true), shared, "{files:?}");
        }
        // It has the address itself, so Arcus takes it over.
        let ours = THEIRS.replace("10.0.0.50", ADDRESS);
        assert!(!configuration(&[(main, ours.as_str())]).is_shared(ADDRESS, true));
        assert!(!configuration(&[(main, THEIRS)]).is_shared(ADDRESS, false));
    }

    #[test]
    fn included_files_replace_their_line() {
        let found = configuration(&[
            (
                "keepalived.conf",
                "one\ninclude conf.d/*\nfour\ninclude none",
            ),
            ("conf.d/a", "two\ninclude ../keepalived.conf"),
            ("conf.d/b", "three\ninclude a"),
            ("conf.d/c/d", "not this one"),
        ]);
        assert_eq!(
            found.text(),
            "one\ntwo\ninclude ../keepalived.conf\nthree\nfour\ninclude none\n"
        );
    }

    #[test]
    fn instances_of_others_have_router_ids() {
        let found = configuration(&[
            ("keepalived.conf", "include conf.d/*\ninclude arcus.conf"),
            ("conf.d/theirs", THEIRS),
            (
                "arcus.conf",
                "vrrp_instance arcus_vip {\n  virtual_router_id 7\n}\n",
            ),
        ]);
        let others = found.others();
        assert_eq!(others.len(), 1, "{others:?}");
        assert_eq!((others[0].router_id, others[0].priority), (51, 90));
        assert!(others[0].source.contains("VI_1"), "{others:?}");
    }
}
