//! Turns questions to a node into calls of shell functions, and their output into answers.
//!
//! Questions of one kind share a process: one `stat` for all paths, one `systemctl show` for all units. Each call
//! prints numbered parts, and a parser turns them into answers. If a part is missing, the answer is *unknown*.
mod boot;
mod file_change;
mod many_files;
mod mounts;
mod network;
mod packages;
mod paths;
pub(crate) mod query;
mod services;
mod slow;
mod state;
mod system;
#[cfg(test)]
mod transcripts;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, SystemTime};

use arcus_contract::facts::{Fact, Probe};
use arcus_contract::types::Problem;

use crate::library::Piece;
use crate::{Answer, Layout, NodeRequest, NodeResponse, quote};

/// Status of a part: what the probe asks for does not exist. `say` in `sh/core.sh` lists these numbers, too.
const ABSENT: i32 = 20;
/// Status of a part: no permission to find out.
const DENIED: i32 = 13;

/// A part of the script's output.
#[derive(Debug, Clone, Default)]
pub struct Part {
    /// 0, `ABSENT`, `DENIED`, or the exit status of a command that failed.
    pub status: i32,
    pub bytes: Vec<u8>,
}

/// All parts of the output.
pub struct Parts {
    /// By their id.
    pub parts: HashMap<u32, Part>,
    /// The problem that explains a missing part.
    pub missing: Problem,
    /// For the clock probe: when its byte was sent, and how long its answer took.
    pub clock: Option<(SystemTime, Duration)>,
}

impl Parts {
    fn get(&self, id: u32) -> Result<&Part, Problem> {
        self.parts.get(&id).ok_or_else(|| self.missing.clone())
    }

    /// The text of a part whose command succeeded.
    fn text(&self, id: u32) -> Result<String, Problem> {
        let part = self.get(id)?;
        match part.status {
            0 => Ok(part.text()),
            127 => Err(missing_tool()),
            _ => Err(unreadable(&part.text())),
        }
    }

    /// As [`Parts::text`]. None: what the probe asks for does not exist.
    fn text_if_any(&self, id: u32) -> Result<Option<String>, Problem> {
        match self.get(id)?.status {
            ABSENT => Ok(None),
            _ => self.text(id).map(Some),
        }
    }
}

impl Part {
    /// The part as text. Invalid UTF-8 is replaced.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.bytes).into_owned()
    }
}

type Parser = Box<dyn FnOnce(&Parts) -> Vec<(usize, Answer)> + Send>;

/// A part of a script that answers questions, and the parsers for its output.
pub struct ProbeScript {
    /// Calls of shell functions.
    pub script: String,
    /// Pieces of the shell library that they need.
    pub needs: BTreeSet<Piece>,
    /// Whether they need a private folder.
    pub private: bool,
    /// Time limit for all questions together.
    pub patience: Duration,
    /// Whether no plugin may read a path's content.
    private_paths: fn(&str) -> bool,
    parsers: Vec<Parser>,
    count: usize,
    next: u32,
}

impl ProbeScript {
    /// Reserves ids of parts, and returns the first.
    fn ids(&mut self, count: usize) -> u32 {
        let first = self.next;
        self.next += count as u32;
        first
    }

    fn line(&mut self, piece: Piece, line: &str) {
        self.needs.insert(piece);
        self.script.push_str(line);
        self.script.push('\n');
    }

    fn parser(&mut self, parser: impl FnOnce(&Parts) -> Vec<(usize, Answer)> + Send + 'static) {
        self.parsers.push(Box::new(parser));
    }

    /// Calls a shell function, whose answer is for all questions with these indexes. `call` has its name and arguments;
    /// the id of its first part comes between them. None of these functions prints more than two parts.
    fn ask(
        &mut self,
        indexes: Vec<usize>,
        piece: Piece,
        call: &[&str],
        parser: impl FnOnce(&Parts, u32) -> Answer + Send + 'static,
    ) {
        if indexes.is_empty() {
            return;
        }
        let id = self.ids(2);
        let words = quote::words(call[1..].iter().copied());
        self.line(piece, &format!("{} {id} {words}", call[0]));
        self.parser(move |parts| same(indexes, parser(parts, id)));
    }

    /// Whether the script prints a part with this id.
    pub fn expects(&self, id: u32) -> bool {
        (1..self.next).contains(&id)
    }

    /// One answer for each question, in order.
    pub fn answers(self, parts: &Parts) -> Vec<Answer> {
        let mut answers: Vec<Option<Answer>> = vec![None; self.count];
        for parser in self.parsers {
            for (index, answer) in parser(parts) {
                answers[index] = Some(answer);
            }
        }
        answers
            .into_iter()
            .map(|answer| answer.unwrap_or_else(|| Err(parts.missing.clone())))
            .collect()
    }
}

/// Writes the calls for all questions.
pub fn render(looks: &[NodeRequest], layout: &Layout) -> ProbeScript {
    let mut all = ProbeScript {
        script: String::new(),
        needs: BTreeSet::new(),
        private: false,
        patience: Duration::from_secs(30),
        private_paths: layout.private,
        parsers: Vec::new(),
        count: looks.len(),
        next: 1,
    };
    let mut sorted = Sorted::default();
    for (index, look) in looks.iter().enumerate() {
        if let Err(problem) = sorted.add(index, look) {
            all.parser(move |_| vec![(index, Err(problem))]);
        }
    }
    // The clock first, while nothing else runs.
    system::clock(&mut all, &sorted.clock);
    for (function, (piece, parser, indexes)) in sorted.calls.clone() {
        all.ask(indexes, piece, &[function], move |parts, id| {
            parser(parts, id).map(NodeResponse::Fact)
        });
    }
    // After the sockets, because these probes open some.
    slow::start(&mut all, &sorted);
    system::render(&mut all, &sorted);
    packages::render(&mut all, &sorted.packages);
    state::render(&mut all, &sorted, layout);
    // The next two use the digests of the files again.
    paths::render(&mut all, &sorted);
    services::render(&mut all, &sorted.services);
    file_change::render(&mut all, &sorted.file_changes, layout);
    mounts::render(&mut all, &sorted.mounts, layout);
    query::render(&mut all, &sorted.commands);
    slow::gather(&mut all, &sorted);
    all
}

/// Makes a fact of the parts that a shell function prints. The first part has this id.
type FactParser = fn(&Parts, u32) -> Result<Fact, Problem>;

/// Questions by kind, each with its index.
#[derive(Default)]
struct Sorted<'a> {
    clock: Vec<usize>,
    /// Probes without arguments, by the shell function that answers them.
    calls: BTreeMap<&'static str, (Piece, FactParser, Vec<usize>)>,
    modules: Vec<(usize, String)>,
    sysctls: Vec<(usize, String)>,
    at_boot: Vec<(usize, String)>,
    packages: Vec<(usize, String)>,
    services: Vec<(usize, arcus_contract::facts::ServiceProbe)>,
    files: Vec<(usize, arcus_contract::facts::FileProbe)>,
    file_changes: Vec<(usize, (String, bool))>,
    directories: Vec<(usize, String)>,
    contents: Vec<(usize, String, u64)>,
    names: Vec<(usize, String, String)>,
    mounts: Vec<usize>,
    neighbours: Vec<(usize, String)>,
    vrrp: Vec<(usize, String)>,
    reach: Vec<(usize, String, u16)>,
    holders: Vec<(usize, String)>,
    jobs: Vec<(usize, String)>,
    locks: Vec<usize>,
    secrets: Vec<(usize, String)>,
    records: Vec<(usize, String)>,
    watches: Vec<(usize, String)>,
    timers: Vec<usize>,
    drills: Vec<usize>,
    /// Equal commands run once, also if they are of different plugins.
    commands: Vec<(Vec<usize>, query::Command<'a>)>,
}

impl<'a> Sorted<'a> {
    /// Adds a question, or refuses its arguments.
    fn add(&mut self, at: usize, look: &'a NodeRequest) -> Result<(), Problem> {
        match look {
            NodeRequest::Probe(probe) => self.probe(at, probe)?,
            NodeRequest::Command {
                argv,
                stdin,
                timeout_s,
                limit,
            } => {
                if argv
                    .first()
                    .is_none_or(|program| program.is_empty() || program.starts_with('-'))
                    || !argv
                        .iter()
                        .chain([stdin])
                        .all(|word| quote::is_argument(word))
                {
                    return Err(bad(
                        "a command has no program, or a NUL in an argument or in its stdin",
                    ));
                }
                let command = query::Command {
                    argv,
                    stdin,
                    timeout_s: *timeout_s,
                    limit: *limit,
                };
                match self.commands.iter_mut().find(|it| it.1 == command) {
                    Some((indexes, _)) => indexes.push(at),
                    None => self.commands.push((vec![at], command)),
                }
            }
            NodeRequest::Content { path: text, limit } => {
                self.contents.push((at, path(text)?, *limit))
            }
            NodeRequest::Names { directory, prefix } => {
                let directory = path(directory)?;
                if prefix.contains(['/', '\0', '\n']) {
                    return Err(bad("the prefix of a name contains a slash, NUL or newline"));
                }
                self.names.push((at, directory, prefix.clone()));
            }
            NodeRequest::Lock => self.locks.push(at),
            NodeRequest::Secret(name) => self.secrets.push((at, name.clone())),
            NodeRequest::Record(run) => self.records.push((at, run.clone())),
            NodeRequest::Watched(id) => self.watches.push((at, id.clone())),
            NodeRequest::Timers => self.timers.push(at),
            NodeRequest::Drill => self.drills.push(at),
        }
        Ok(())
    }

    fn probe(&mut self, at: usize, probe: &Probe) -> Result<(), Problem> {
        match probe {
            Probe::Os => self.call(at, Piece::System, "system", |parts, id| {
                system::os(&parts.text(id)?).map(Fact::Os)
            }),
            Probe::Hardware => self.call(at, Piece::System, "hardware", |parts, id| {
                system::hardware(&parts.text(id)?).map(Fact::Hardware)
            }),
            Probe::Interfaces => self.call(at, Piece::Network, "interfaces", |parts, id| {
                Ok(Fact::Interfaces(network::interfaces(&parts.text(id)?)))
            }),
            Probe::Routes => self.call(at, Piece::Network, "routes", |parts, id| {
                let mut all = network::routes(&parts.text(id)?, "0.0.0.0/0", 32);
                all.extend(network::routes(&parts.text(id + 1)?, "::/0", 128));
                Ok(Fact::Routes(all))
            }),
            Probe::Sockets => self.call(at, Piece::Network, "sockets", |parts, id| {
                Ok(Fact::Sockets(network::sockets(&parts.text(id)?)))
            }),
            Probe::BlockDevices => self.call(at, Piece::Network, "block_devices", |parts, id| {
                let all = network::devices(&parts.text(id)?, &parts.text(id + 1)?);
                Ok(Fact::BlockDevices(all))
            }),
            Probe::Mounts => self.mounts.push(at),
            Probe::Clock => self.clock.push(at),
            Probe::File(file) => {
                path(&file.path)?;
                self.files.push((at, file.clone()));
            }
            Probe::FileChange((text, whole)) => {
                self.file_changes.push((at, (path(text)?, *whole)));
            }
            Probe::Directory(text) => self.directories.push((at, path(text)?)),
            Probe::Package(text) => self.packages.push((at, name(text, b"+.-_:")?)),
            Probe::Service(service) => {
                name(&service.name, b":_.\\@-")?;
                for text in &service.newer_than {
                    path(text)?;
                }
                self.services.push((at, service.clone()));
            }
            Probe::KernelModule(text) => self.modules.push((at, name(text, b"_-")?)),
            Probe::Sysctl(text) => {
                let key = name(text, b"_-./@:")?;
                if key.split(['.', '/']).any(str::is_empty) {
                    return Err(bad(&format!("{key:?} is not a sysctl key")));
                }
                self.sysctls.push((at, key));
            }
            Probe::AtBoot(text) => self.at_boot.push((at, name(text, b"_-./@:")?)),
            Probe::Neighbour(address) => {
                if address.parse::<std::net::IpAddr>().is_err() {
                    return Err(bad(&format!("{address:?} is not an IP address")));
                }
                self.neighbours.push((at, address.clone()));
            }
            Probe::VrrpHeard(text) => self.vrrp.push((at, name(text, b"_-.@:")?)),
            Probe::Reach((host, port)) => self.reach.push((at, name(host, b".-:_")?, *port)),
            Probe::Job(id) => self.jobs.push((at, id.clone())),
            Probe::OpenFiles(text) => self.holders.push((at, path(text)?)),
            Probe::FileIs(_) | Probe::Query(_) | Probe::Objects(_) => {
                return Err(Problem::new(
                    "look.unresolved",
                    "this probe must be resolved before it is sent to a node",
                ));
            }
        }
        Ok(())
    }

    /// Calls a shell function once for all its questions.
    fn call(&mut self, at: usize, piece: Piece, function: &'static str, parser: FactParser) {
        let call = self.calls.entry(function);
        call.or_insert((piece, parser, vec![])).2.push(at);
    }
}

/// Refuses a path that is not absolute and clean.
fn path(text: &str) -> Result<String, Problem> {
    if quote::is_clean_path(text) {
        Ok(text.to_owned())
    } else {
        Err(bad(&format!("{text:?} is not a clean absolute path")))
    }
}

/// Refuses a name with other characters than letters, digits and those in `more`.
fn name(text: &str, more: &[u8]) -> Result<String, Problem> {
    let good = !text.is_empty()
        && !text.starts_with('-')
        && text
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || more.contains(&b));
    if good {
        Ok(text.to_owned())
    } else {
        Err(bad(&format!("{text:?} is not a valid name")))
    }
}

/// The same answer for several questions.
fn same(indexes: Vec<usize>, answer: Answer) -> Vec<(usize, Answer)> {
    indexes.into_iter().map(|at| (at, answer.clone())).collect()
}

/// The same fact for several questions.
fn fact(indexes: Vec<usize>, fact: Result<Fact, Problem>) -> Vec<(usize, Answer)> {
    same(indexes, fact.map(NodeResponse::Fact))
}

fn problem(code: &str, message: impl Into<String>, retryable: bool) -> Problem {
    let message = crate::shortened(&message.into(), 500).replace(char::is_control, " ");
    Problem {
        retryable,
        ..Problem::new(code, message.trim())
    }
}

fn bad(message: &str) -> Problem {
    problem("look.bad", message, false)
}

fn denied(what: &str) -> Problem {
    problem(
        "node.denied",
        format!("no permission to read {what}"),
        false,
    )
}

fn missing_tool() -> Problem {
    problem(
        "query.missing",
        "this node does not have the program that answers this probe",
        false,
    )
}

/// The problem for the error message of a tool.
fn unreadable(output: &str) -> Problem {
    let last = output
        .lines()
        .rev()
        .find(|line| !line.trim().is_empty())
        .unwrap_or("no reason given");
    if last.contains("Permission denied") || last.contains("Operation not permitted") {
        problem("node.denied", last, false)
    } else {
        problem("node.unreadable", last, true)
    }
}

/// Whether the error message of a tool means that a path does not exist.
fn says_absent(output: &str) -> bool {
    let output = output.to_ascii_lowercase();
    output.contains("no such file") || output.contains("not a directory")
}

fn base64(text: &[u8]) -> Result<Vec<u8>, Problem> {
    use base64::Engine as _;
    let packed: Vec<u8> = text
        .iter()
        .copied()
        .filter(|b| !b.is_ascii_whitespace())
        .collect();
    base64::engine::general_purpose::STANDARD
        .decode(packed)
        .map_err(|_| {
            problem(
                "node.nonsense",
                "invalid answer from the node: expected base64",
                true,
            )
        })
}
