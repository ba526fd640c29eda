//! Decides for `arcus trust` which host keys are pinned, new or changed, and which may be pinned.

use std::sync::Arc;

use arcus_cluster::Cluster;
use arcus_engine::endpoint;
use arcus_node::{ConnectError, Endpoint, HostKey, KnownHosts, SshSettings, Verdict};

/// A node or jump host, with the host keys that it presents.
#[derive(Debug, Clone)]
pub struct Host {
    pub name: String,
    /// Address of its SSH server.
    pub address: String,
    pub port: u16,
    /// Host and port in known_hosts files.
    pub known_as: (String, u16),
    /// Whether a key in the operator's known_hosts files was compared. It was not with `StrictHostKeyChecking no`.
    pub ssh_is_strict: bool,
    pub keys: Vec<HostKey>,
    pub state: State,
}

/// Result of comparing a host's keys with `known_hosts`.
#[derive(Debug, Clone)]
pub enum State {
    /// At least one of its keys is pinned.
    Pinned,
    /// No key is pinned for the host.
    New,
    /// Keys are pinned for the host, but it presents none of them.
    Changed {
        /// Line of the first pin, from 1.
        line: usize,
        pinned: Vec<String>,
        /// Comment of that line: who pinned the key, and when.
        pinned_by: String,
    },
    /// It presents a revoked key.
    Revoked {
        /// Line that revokes the key, from 1.
        line: usize,
    },
    /// It did not answer.
    NotReached(ConnectError),
}

impl State {
    pub fn word(&self) -> &'static str {
        match self {
            Self::Pinned => "pinned",
            Self::New => "new",
            Self::Changed { .. } => "changed",
            Self::Revoked { .. } => "revoked",
            Self::NotReached(_) => "not reached",
        }
    }
}

impl Host {
    /// Compares the keys that an endpoint presents with the pinned ones.
    pub fn compare(
        endpoint: &Endpoint,
        found: Result<Vec<HostKey>, ConnectError>,
        pins: &KnownHosts,
    ) -> Self {
        let host = |keys, state| Self {
            name: endpoint.name.clone(),
            address: endpoint.address.clone(),
            port: endpoint.port,
            known_as: (endpoint.known_as().0.to_owned(), endpoint.known_as().1),
            ssh_is_strict: !endpoint.options.known_hosts.is_empty(),
            keys,
            state,
        };
        let keys = match found {
            Ok(keys) => keys,
            Err(error) => return host(vec![], State::NotReached(error)),
        };
        let mut state = State::New;
        for key in &keys {
            match pins.check(endpoint.known_as().0, endpoint.known_as().1, key) {
                Verdict::Revoked { line } => return host(keys.clone(), State::Revoked { line }),
                // One pinned key proves the host's identity, so its other keys may be new.
                Verdict::Pinned => state = State::Pinned,
                Verdict::Changed { line, pinned } if matches!(state, State::New) => {
                    state = State::Changed {
                        line,
                        pinned,
                        pinned_by: comment(pins, line),
                    };
                }
                Verdict::Changed { .. } | Verdict::Unknown => {}
            }
        }
        host(keys, state)
    }

    pub fn target(&self) -> String {
        if self.address.contains(':') {
            format!("[{}]:{}", self.address, self.port)
        } else {
            format!("{}:{}", self.address, self.port)
        }
    }
}

/// The comment of a line in `known_hosts`.
fn comment(pins: &KnownHosts, line: usize) -> String {
    let text = pins.text();
    let line = text.lines().nth(line.saturating_sub(1)).unwrap_or_default();
    let words: Vec<&str> = line.split_whitespace().skip(3).collect();
    if words.is_empty() {
        "no comment".into()
    } else {
        words.join(" ")
    }
}

/// Decisions of the operator from the command line.
#[derive(Debug, Default)]
pub struct TrustOptions {
    /// Expected keys, as node and fingerprint.
    pub fingerprints: Vec<(String, String)>,
    /// Keys from another known_hosts file.
    pub from: Option<KnownHosts>,
    /// Keys that the operator has accepted in `ssh`.
    pub ssh: KnownHosts,
    /// Accept all new keys without a prompt.
    pub accept_all: bool,
    /// Nodes whose changed key may be replaced.
    pub replace: Vec<String>,
}

/// Decision on the keys of a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// Change nothing: the host is pinned already, or was not reached.
    Leave,
    /// Pin these keys without a prompt.
    Pin(Vec<HostKey>),
    Ask,
    /// Pin nothing and report an error.
    Refuse(Refusal),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// The host does not present an expected key.
    UnexpectedKey,
    /// The key has changed, and `--replace` does not name the node.
    Changed,
    Revoked,
}

impl TrustOptions {
    /// The fingerprints that the operator has given for a host.
    pub fn fingerprints_of(&self, name: &str) -> Vec<String> {
        self.fingerprints
            .iter()
            .filter(|(host, _)| host == name)
            .map(|(_, fingerprint)| fingerprint.clone())
            .collect()
    }

    pub fn decide(&self, host: &Host) -> Decision {
        match &host.state {
            State::NotReached(_) | State::Pinned => return Decision::Leave,
            State::Revoked { .. } => return Decision::Refuse(Refusal::Revoked),
            State::Changed { .. } if !self.replace.contains(&host.name) => {
                return Decision::Refuse(Refusal::Changed);
            }
            State::Changed { .. } | State::New => {}
        }
        let wanted = self.fingerprints_of(&host.name);
        if !wanted.is_empty() {
            return pin(host
                .keys
                .iter()
                .filter(|key| wanted.contains(&key.fingerprint())));
        }
        if let Some(from) = &self.from {
            let verdicts: Vec<Verdict> = host
                .keys
                .iter()
                .map(|key| from.check(&host.known_as.0, host.known_as.1, key))
                .collect();
            if verdicts
                .iter()
                .any(|verdict| matches!(verdict, Verdict::Revoked { .. }))
            {
                return Decision::Refuse(Refusal::Revoked);
            }
            if verdicts.iter().any(|verdict| *verdict != Verdict::Unknown) {
                return pin(host
                    .keys
                    .iter()
                    .zip(&verdicts)
                    .filter(|(_, verdict)| **verdict == Verdict::Pinned)
                    .map(|(key, _)| key));
            }
        }
        let known = host.keys.iter().filter(|key| {
            host.ssh_is_strict
                && self.ssh.check(&host.known_as.0, host.known_as.1, key) == Verdict::Pinned
        });
        let known: Vec<HostKey> = known.cloned().collect();
        if !known.is_empty() {
            Decision::Pin(known)
        } else if self.accept_all {
            Decision::Pin(host.keys.clone())
        } else {
            Decision::Ask
        }
    }
}

fn pin<'a>(keys: impl Iterator<Item = &'a HostKey>) -> Decision {
    let keys: Vec<HostKey> = keys.cloned().collect();
    if keys.is_empty() {
        Decision::Refuse(Refusal::UnexpectedKey)
    } else {
        Decision::Pin(keys)
    }
}

/// The nodes and jump hosts. Each group can be reached only through those before it.
pub fn endpoints(
    cluster: &Cluster,
    settings: &SshSettings,
    only: &[String],
) -> Vec<Vec<Arc<Endpoint>>> {
    let mut groups: Vec<Vec<Arc<Endpoint>>> = Vec::new();
    let mut add = |endpoint: &Arc<Endpoint>| {
        let depth = endpoint.bastions().count();
        while groups.len() <= depth {
            groups.push(Vec::new());
        }
        let same = |other: &Arc<Endpoint>| {
            (&other.name, &other.address, other.port)
                == (&endpoint.name, &endpoint.address, endpoint.port)
        };
        if !groups[depth].iter().any(same) {
            groups[depth].push(endpoint.clone());
        }
    };
    for member in &cluster.nodes {
        let endpoint = Arc::new(endpoint(member, settings));
        let wanted = only.is_empty() || only.contains(&member.node.name);
        for bastion in endpoint.bastions() {
            if wanted || only.contains(&bastion.name) {
                add(bastion);
            }
        }
        if wanted {
            add(&endpoint);
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(seed: u8) -> HostKey {
        let mut blob = vec![0, 0, 0, 11];
        blob.extend_from_slice(b"ssh-ed25519");
        blob.push(seed);
        HostKey {
            algorithm: "ssh-ed25519".into(),
            blob,
        }
    }

    fn pinned(pins: &[(&str, HostKey)]) -> KnownHosts {
        let mut hosts = KnownHosts::default();
        for (address, key) in pins {
            hosts.add(address, 22, key, "pinned by eva");
        }
        hosts
    }

    fn host(keys: &[HostKey], pins: &KnownHosts) -> Host {
        Host::compare(&Endpoint::new("a", "10.0.0.1"), Ok(keys.to_vec()), pins)
    }

    #[test]
    fn one_pinned_key_identifies_a_host() {
        let pins = pinned(&[("10.0.0.1", key(1)), ("10.0.0.2", key(9))]);
        assert_eq!(host(&[key(2), key(1)], &pins).state.word(), "pinned");
        assert_eq!(
            host(&[key(9)], &pins).state.word(),
            "changed",
            "the key of another host does not count"
        );
        assert_eq!(host(&[key(9)], &KnownHosts::default()).state.word(), "new");
        let State::Changed {
            line, pinned_by, ..
        } = host(&[key(3)], &pins).state
        else {
            panic!()
        };
        assert_eq!((line, pinned_by.as_str()), (1, "pinned by eva"));
        let revoked = KnownHosts::parse(&format!(
            "@revoked * {}",
            pins.text()
                .lines()
                .next()
                .unwrap()
                .split_once(' ')
                .unwrap()
                .1
        ))
        .unwrap();
        assert_eq!(host(&[key(2), key(1)], &revoked).state.word(), "revoked");
    }

    #[test]
    fn new_keys_need_a_prompt_or_an_expected_fingerprint() {
        let new = host(&[key(1), key(2)], &KnownHosts::default());
        let decide = |options: TrustOptions| options.decide(&new);
        assert_eq!(decide(TrustOptions::default()), Decision::Ask);
        assert_eq!(
            decide(TrustOptions {
                accept_all: true,
                ..TrustOptions::default()
            }),
            Decision::Pin(vec![key(1), key(2)])
        );
        let right = vec![("a".to_owned(), key(2).fingerprint())];
        assert_eq!(
            decide(TrustOptions {
                fingerprints: right,
                ..TrustOptions::default()
            }),
            Decision::Pin(vec![key(2)])
        );
        let wrong = vec![("a".to_owned(), key(3).fingerprint())];
        assert_eq!(
            decide(TrustOptions {
                fingerprints: wrong,
                accept_all: true,
                ..TrustOptions::default()
            }),
            Decision::Refuse(Refusal::UnexpectedKey)
        );
        let others = vec![("b".to_owned(), key(1).fingerprint())];
        assert_eq!(
            decide(TrustOptions {
                fingerprints: others,
                ..TrustOptions::default()
            }),
            Decision::Ask
        );
    }

    #[test]
    fn imported_keys_are_pinned_only_if_the_host_presents_them() {
        let new = host(&[key(1), key(2)], &KnownHosts::default());
        let from = |pins: KnownHosts| {
            TrustOptions {
                from: Some(pins),
                accept_all: true,
                ..TrustOptions::default()
            }
            .decide(&new)
        };
        assert_eq!(
            from(pinned(&[("10.0.0.1", key(1))])),
            Decision::Pin(vec![key(1)])
        );
        assert_eq!(
            from(pinned(&[("10.0.0.1", key(7))])),
            Decision::Refuse(Refusal::UnexpectedKey)
        );
        assert_eq!(
            from(pinned(&[("10.0.0.9", key(7))])),
            Decision::Pin(vec![key(1), key(2)]),
            "the imported file has no key for this host"
        );
    }

    #[test]
    fn accepting_all_keys_does_not_replace_a_changed_key() {
        let pins = pinned(&[("10.0.0.1", key(1))]);
        let changed = host(&[key(2)], &pins);
        assert_eq!(
            TrustOptions {
                accept_all: true,
                ..TrustOptions::default()
            }
            .decide(&changed),
            Decision::Refuse(Refusal::Changed)
        );
        let replace = vec!["a".to_owned()];
        assert_eq!(
            TrustOptions {
                replace: replace.clone(),
                ..TrustOptions::default()
            }
            .decide(&changed),
            Decision::Ask
        );
        assert_eq!(
            TrustOptions {
                replace,
                accept_all: true,
                ..TrustOptions::default()
            }
            .decide(&changed),
            Decision::Pin(vec![key(2)])
        );
    }

    #[test]
    fn a_key_accepted_in_ssh_needs_no_prompt() {
        let mut new = host(&[key(1)], &KnownHosts::default());
        for (known, ssh_is_strict, expected) in [
            (key(1), true, Decision::Pin(vec![key(1)])),
            (key(1), false, Decision::Ask),
            (key(2), true, Decision::Ask),
        ] {
            new.ssh_is_strict = ssh_is_strict;
            let options = TrustOptions {
                ssh: pinned(&[("10.0.0.1", known)]),
                ..TrustOptions::default()
            };
            assert_eq!(options.decide(&new), expected);
        }
    }

    #[test]
    fn jump_hosts_come_first() {
        let text = arcus_cluster::template(
            "demo",
            "4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01".parse().unwrap(),
        );
        let text = text + "ssh: { bastion: node1 }\n";
        let cluster = arcus_cluster::File::parse("cluster.yaml", &text)
            .unwrap()
            .cluster()
            .unwrap();
        let names = |only: &[&str]| -> Vec<Vec<String>> {
            let only: Vec<String> = only.iter().map(|name| (*name).to_owned()).collect();
            endpoints(&cluster, &SshSettings::default(), &only)
                .iter()
                .map(|group| group.iter().map(|one| one.name.clone()).collect())
                .collect()
        };
        assert_eq!(names(&["node1", "node2"]), [["node1"], ["node2"]]);
        assert_eq!(names(&["node2"]), [["node1"], ["node2"]]);
        assert_eq!(names(&["node1"]), [["node1"]]);
    }
}
