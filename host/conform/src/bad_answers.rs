//! Wrong answers from nodes. A plugin may refuse to plan with them, but must not crash or report success.

use arcus_contract::facts::{
    Answer, Fact, FileChange, FileFact, FileMatch, Output, Probe, Reachability, Request,
    ServiceFact,
};
use arcus_contract::types::Problem;
use arcus_plugin::Asker;
use async_trait::async_trait;
use serde_json::Value;

/// How the answers are wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BadAnswers {
    /// No node answers.
    Unreachable,
    /// Every probe is denied.
    Denied,
    /// A fact of the wrong type.
    OtherKind,
    /// Nothing that is probed exists.
    Absent,
    /// Very long text with control characters, and bytes that are not text.
    Garbage,
    /// Fewer answers than probes.
    Short,
}

impl BadAnswers {
    /// All variants.
    pub const ALL: [Self; 6] = [
        Self::Unreachable,
        Self::Denied,
        Self::OtherKind,
        Self::Absent,
        Self::Garbage,
        Self::Short,
    ];

    fn answer(self, request: &Request) -> Answer {
        match self {
            Self::Unreachable => Err(problem("node.unreachable", request, true)),
            Self::Denied => Err(problem("node.denied", request, false)),
            Self::OtherKind => match request.probe {
                Probe::Sysctl(_) => Ok(Fact::Mounts(vec![])),
                _ => Ok(Fact::Sysctl(Some("1".into()))),
            },
            Self::Absent => {
                absent(&request.probe).ok_or_else(|| problem("query.missing", request, false))
            }
            Self::Garbage => garbage(&request.probe)
                .ok_or_else(|| problem("node.\u{1b}[2Jgarbage", request, true)),
            Self::Short => Err(problem("ask.lost", request, true)),
        }
    }
}

#[async_trait]
impl Asker for BadAnswers {
    async fn ask(&self, _: &str, requests: Vec<Request>) -> Vec<Answer> {
        // The host replaces the missing answers by `ask.lost`.
        let given = if *self == Self::Short {
            requests.len() / 2
        } else {
            requests.len()
        };
        requests
            .iter()
            .take(given)
            .map(|request| self.answer(request))
            .collect()
    }
}

fn problem(code: &str, request: &Request, retryable: bool) -> Problem {
    Problem {
        retryable,
        ..request.problem(code, format!("{} has no answer", request.node))
    }
}

/// The fact if a node does not have what is probed. None: there is no such fact.
pub fn absent(probe: &Probe) -> Option<Fact> {
    Some(match probe {
        Probe::Os | Probe::Hardware | Probe::Clock | Probe::Query(_) => return None,
        Probe::Mounts => Fact::Mounts(vec![]),
        Probe::BlockDevices => Fact::BlockDevices(vec![]),
        Probe::Interfaces => Fact::Interfaces(vec![]),
        Probe::Routes => Fact::Routes(vec![]),
        Probe::Sockets => Fact::Sockets(vec![]),
        Probe::File(_) => Fact::File(None),
        Probe::FileIs(_) => Fact::FileIs(FileMatch::Absent),
        Probe::FileChange(_) => Fact::FileChange(FileChange::default()),
        Probe::Directory(_) => Fact::Directory(None),
        Probe::Package(_) => Fact::Package(None),
        Probe::Service(_) => Fact::Service(None),
        Probe::KernelModule(_) => Fact::KernelModule(false),
        Probe::Sysctl(_) => Fact::Sysctl(None),
        Probe::Neighbour(_) => Fact::Neighbour(None),
        Probe::AtBoot(_) => Fact::AtBoot(None),
        // The node has no `kubectl`.
        Probe::Objects(_) => return None,
        Probe::VrrpHeard(_) => Fact::VrrpHeard(vec![]),
        Probe::Reach(_) => Fact::Reach(Reachability::Refused),
        Probe::Job(_) => Fact::Job(None),
        Probe::OpenFiles(_) => Fact::OpenFiles(vec![]),
    })
}

/// None: the probe gets an error with control characters instead.
fn garbage(probe: &Probe) -> Option<Fact> {
    let text = "\u{1b}]0;x\u{7}\u{202e}\r\n\t\u{0}".repeat(10_000);
    let bytes = [text.as_bytes(), &[0xff, 0xfe, 0x00]].concat();
    Some(match probe {
        Probe::File(_) => Fact::File(Some(FileFact {
            mode: u32::MAX,
            owner: text.clone(),
            sha256: text.clone(),
            group: text,
            size_bytes: u64::MAX,
            content: bytes,
        })),
        Probe::Package(_) => Fact::Package(Some(text)),
        Probe::Sysctl(_) => Fact::Sysctl(Some(text)),
        Probe::AtBoot(_) => Fact::AtBoot(Some(arcus_contract::facts::BootLine {
            file: text.clone(),
            value: text,
        })),
        Probe::Objects(probe) => {
            let row = |value| Value::Array(vec![value; probe.fields.len()]).to_string();
            Fact::Objects(vec![row(Value::Null), row(text.into())])
        }
        Probe::Query(_) => Fact::Query(Output {
            status: i32::MIN,
            stdout: bytes.clone(),
            stderr: bytes,
            truncated: true,
        }),
        Probe::Service(_) => Fact::Service(Some(ServiceFact {
            active: true,
            enabled: false,
            masked: true,
            blocked: true,
            failed: true,
            since_s: u64::MAX,
            stale: true,
        })),
        Probe::Os
        | Probe::Hardware
        | Probe::Mounts
        | Probe::BlockDevices
        | Probe::Interfaces
        | Probe::Routes
        | Probe::Sockets
        | Probe::Clock
        | Probe::FileIs(_)
        | Probe::FileChange(_)
        | Probe::Directory(_)
        | Probe::KernelModule(_)
        | Probe::Neighbour(_)
        | Probe::VrrpHeard(_)
        | Probe::Reach(_)
        | Probe::Job(_)
        | Probe::OpenFiles(_) => return None,
    })
}
