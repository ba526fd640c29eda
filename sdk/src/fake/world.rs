//! The machines of the fake cluster, the simulated programs, and the clock.

use super::machine::{Document, Machine};
use arcus_contract::actions::Mount;
use arcus_contract::facts::{Fact, JobFact, Output, Probe};
use arcus_contract::types::Node;
use std::collections::BTreeMap;
use std::rc::Rc;

type Simulation = Rc<dyn Fn(&mut World, &Invocation) -> Option<Output>>;
type StartHook = Rc<dyn Fn(&mut World, &str, &str) -> Result<(), String>>;
type MountHook = Rc<dyn Fn(&mut World, &str, &Mount) -> Result<(), String>>;
type TickHook = Rc<dyn Fn(&mut World)>;
type ProbeHook = Rc<dyn Fn(&World, &str, &Probe) -> Option<Fact>>;

/// The fake cluster. A clone is independent, so simulations must keep their state in the world or in a machine.
#[derive(Clone, Default)]
pub struct World {
    /// The nodes, in the order of the cluster file.
    pub nodes: Vec<Node>,
    /// Machines by node name.
    pub machines: BTreeMap<String, Machine>,
    /// Free use for simulations: state of the whole cluster.
    pub memory: BTreeMap<String, String>,
    /// Clock in seconds. Every change and every wait advances it.
    pub now: u64,
    /// Files fetched to the local machine, by node and name.
    pub kept: BTreeMap<(String, String), Vec<u8>>,
    /// Address and open TCP port of each server outside the cluster.
    pub servers: Vec<(String, u16)>,
    /// Files of mounted volumes, by source. A local disk also has the node in its key.
    pub(super) volumes: BTreeMap<String, BTreeMap<String, Document>>,
    pub(super) packages: BTreeMap<String, Package>,
    /// Running jobs: the step's id and the command.
    jobs: Vec<(String, Invocation)>,
    simulations: Vec<Simulation>,
    started: Vec<StartHook>,
    mounting: Vec<MountHook>,
    ticking: Vec<TickHook>,
    answering: Vec<ProbeHook>,
    pub(super) sources: Vec<super::objects::Source>,
}

/// A package that machines can install.
#[derive(Clone)]
pub struct Package {
    pub(super) name: String,
    pub(super) version: String,
    pub(super) units: Vec<(String, Vec<String>)>,
    pub(super) files: Vec<(String, String)>,
    pub(super) started: bool,
}

impl Package {
    /// A package with this name and version.
    pub fn new(name: &str, version: &str) -> Self {
        Package {
            name: name.into(),
            version: version.into(),
            units: vec![],
            files: vec![],
            started: false,
        }
    }
    /// The package contains this unit.
    pub fn unit(mut self, unit: &str) -> Self {
        self.units.push((unit.into(), vec![]));
        self
    }
    /// The last added unit reads these files when it starts.
    pub fn reads(mut self, paths: &[&str]) -> Self {
        let (_, reads) = self.units.last_mut().expect("`reads` comes after `unit`");
        reads.extend(paths.iter().map(ToString::to_string));
        self
    }
    /// The package contains this file.
    pub fn file(mut self, path: &str, content: &str) -> Self {
        self.files.push((path.into(), content.into()));
        self
    }
    /// Installing the package starts and enables its units, as on Debian.
    pub fn started(mut self) -> Self {
        self.started = true;
        self
    }
}

/// A command or query to simulate.
#[derive(Debug, Clone)]
pub struct Invocation {
    /// The node that runs it.
    pub node: String,
    /// Program and arguments.
    pub argv: Vec<String>,
    /// Standard input.
    pub stdin: Vec<u8>,
}

impl Invocation {
    /// The remaining arguments, if the command begins with these words.
    pub fn matches<'a, const N: usize>(&'a self, words: [&str; N]) -> Option<&'a [String]> {
        let (head, tail) = self.argv.split_at_checked(N)?;
        head.iter()
            .zip(words)
            .all(|(have, want)| have == want)
            .then_some(tail)
    }
    /// Succeeds with this standard output.
    pub fn prints(&self, text: impl Into<String>) -> Output {
        Output {
            status: 0,
            stdout: text.into().into_bytes(),
            stderr: vec![],
            truncated: false,
        }
    }
    /// Fails with this status and standard error.
    pub fn fails(&self, status: i32, text: impl Into<String>) -> Output {
        Output {
            status,
            stdout: vec![],
            stderr: text.into().into_bytes(),
            truncated: false,
        }
    }
}

impl World {
    /// A world without machines.
    pub fn new() -> Self {
        World {
            now: 1_000,
            ..World::default()
        }
    }

    /// Adds a bare machine: Debian 12, sshd, and one interface `eth0` with this address (/24).
    pub fn node(&mut self, name: &str, address: &str, roles: &[&str]) -> &mut Machine {
        assert!(!self.machines.contains_key(name), "two nodes called {name}");
        self.nodes.push(Node {
            name: name.into(),
            address: address.into(),
            roles: roles.iter().map(ToString::to_string).collect(),
            labels: vec![],
        });
        self.machines
            .entry(name.into())
            .or_insert_with(|| Machine::new(name, address, self.nodes.len()))
    }

    /// The machine of this node, to change it.
    ///
    /// # Panics
    /// If the node does not exist.
    pub fn machine(&mut self, node: &str) -> &mut Machine {
        self.machines
            .get_mut(node)
            .unwrap_or_else(|| panic!("there is no node {node}"))
    }

    /// The machine of this node, to read it.
    ///
    /// # Panics
    /// If the node does not exist.
    pub fn at(&self, node: &str) -> &Machine {
        self.machines
            .get(node)
            .unwrap_or_else(|| panic!("there is no node {node}"))
    }

    /// The name of the node with this address on one of its interfaces.
    pub fn by_address(&self, address: &str) -> Option<&str> {
        self.machines
            .iter()
            .find(|(_, machine)| machine.has_address(address))
            .map(|(name, _)| name.as_str())
    }

    /// Makes a package available to all machines.
    pub fn offers(&mut self, package: Package) {
        // A step can still name the version that was offered before.
        if let Some(old) = self.packages.insert(package.name.clone(), package) {
            self.packages
                .insert(format!("{} {}", old.name, old.version), old);
        }
    }

    /// Simulates programs. The first simulation that returns `Some` handles the command. Without one, a query returns
    /// `query.missing` and a command fails. Queries must not change the world.
    pub fn simulate(
        &mut self,
        simulation: impl Fn(&mut World, &Invocation) -> Option<Output> + 'static,
    ) {
        self.simulations.push(Rc::new(simulation));
    }

    /// Runs `hook` with node and unit after a unit started or reloaded and read its files. `Err`: the start fails.
    pub fn on_start(
        &mut self,
        hook: impl Fn(&mut World, &str, &str) -> Result<(), String> + 'static,
    ) {
        self.started.push(Rc::new(hook));
    }

    /// Runs `hook` before a mount on a node. `Err`: the mount fails, for example because the server is down.
    pub fn on_mount(
        &mut self,
        hook: impl Fn(&mut World, &str, &Mount) -> Result<(), String> + 'static,
    ) {
        self.mounting.push(Rc::new(hook));
    }

    /// Runs `hook` for every second that passes, to simulate what takes time.
    pub fn on_tick(&mut self, hook: impl Fn(&mut World) + 'static) {
        self.ticking.push(Rc::new(hook));
    }

    /// Answers a probe with `hook` if it returns `Some`, instead of the machine's own state.
    pub fn on_probe(&mut self, hook: impl Fn(&World, &str, &Probe) -> Option<Fact> + 'static) {
        self.answering.push(Rc::new(hook));
    }

    /// A file as programs on this node see it, through mounts.
    pub fn read(&self, node: &str, path: &str) -> Option<&Document> {
        let machine = self.at(node);
        match machine.mounted_above(path) {
            None => machine.files.get(path),
            Some(_) if machine.resolve_bind(path).is_some() => {
                machine.files.get(&machine.resolve_bind(path)?)
            }
            Some(mount) => self
                .volumes
                .get(&volume(node, &mount.source))?
                .get(path.strip_prefix(&mount.target)?),
        }
    }

    /// The content of a file as text.
    pub fn text(&self, node: &str, path: &str) -> Option<String> {
        self.read(node, path)
            .map(|file| String::from_utf8_lossy(&file.content).into_owned())
    }

    /// Writes a file (owner root, mode 0644) as a program on this node would, through mounts.
    pub fn write(&mut self, node: &str, path: &str, content: impl Into<Vec<u8>>) {
        let changed = self.advance_clock();
        let document = Document {
            content: content.into(),
            mode: 0o644,
            owner: "root".into(),
            group: "root".into(),
            changed,
        };
        self.put(node, path, document);
    }

    /// Removes a file if it exists.
    pub fn remove(&mut self, node: &str, path: &str) {
        self.advance_clock();
        let (files, path) = self.files_at(node, path);
        files.remove(&path);
    }

    /// Creates a directory (owner root, mode 0755) and its parents.
    pub fn directory(&mut self, node: &str, path: &str) {
        let machine = self.machine(node);
        let ends = path
            .match_indices('/')
            .map(|(end, _)| end)
            .skip(1)
            .chain([path.len()]);
        for end in ends {
            machine
                .directories
                .entry(path[..end].to_owned())
                .or_insert((0o755, "root".into(), "root".into()));
        }
    }

    /// Lets time pass. Jobs end, and the hooks of [`World::on_tick`] run every second.
    pub fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.now += 1;
            for (step, invocation) in std::mem::take(&mut self.jobs) {
                self.end_job(&step, &invocation);
            }
            for hook in self.ticking.clone() {
                hook(self);
            }
        }
    }

    pub(super) fn start_job(&mut self, step: &str, invocation: Invocation) {
        let job = JobFact {
            running: true,
            status: None,
            started_s: self.now,
            tail: vec![],
        };
        self.machine(&invocation.node)
            .jobs
            .insert(step.to_owned(), job);
        self.jobs.push((step.to_owned(), invocation));
    }

    fn end_job(&mut self, step: &str, invocation: &Invocation) {
        let output = self
            .run(invocation)
            .unwrap_or_else(|| invocation.fails(127, "nothing simulates this job\n"));
        if let Some(job) = self.machine(&invocation.node).jobs.get_mut(step) {
            (job.running, job.status) = (false, Some(output.status));
            job.tail = [output.stdout, output.stderr].concat();
        }
    }

    /// Advances the clock by one second, so that every change has its own time.
    pub(super) fn advance_clock(&mut self) -> u64 {
        self.now += 1;
        self.now
    }

    pub(super) fn put(&mut self, node: &str, path: &str, document: Document) {
        let (files, path) = self.files_at(node, path);
        files.insert(path, document);
    }

    fn files_at(&mut self, node: &str, path: &str) -> (&mut BTreeMap<String, Document>, String) {
        if let Some(path) = self.at(node).resolve_bind(path) {
            return (&mut self.machine(node).files, path);
        }
        let mounted = self.at(node).mounted_above(path);
        match mounted.map(|mount| {
            (
                volume(node, &mount.source),
                path[mount.target.len()..].to_owned(),
            )
        }) {
            None => (&mut self.machine(node).files, path.to_owned()),
            Some((volume, rest)) => (self.volumes.entry(volume).or_default(), rest),
        }
    }

    /// All files below a directory as seen on this node, by relative path with a leading `/`.
    pub fn below(&self, node: &str, directory: &str) -> BTreeMap<String, Document> {
        let machine = self.at(node);
        let relative = |files: &BTreeMap<String, Document>, root: &str| {
            let below = files.iter().filter_map(|(path, file)| {
                Some((path.strip_prefix(root)?.to_owned(), file.clone()))
            });
            below.filter(|(rest, _)| rest.starts_with('/')).collect()
        };
        if let Some(directory) = machine.resolve_bind(directory) {
            return relative(&machine.files, directory.trim_end_matches('/'));
        }
        match machine.mounted_above(directory) {
            None => relative(&machine.files, directory.trim_end_matches('/')),
            Some(mount) => {
                let files = self.volumes.get(&volume(node, &mount.source));
                files
                    .map(|files| relative(files, &directory[mount.target.len()..]))
                    .unwrap_or_default()
            }
        }
    }

    /// Runs a program. `None`: nothing simulates it.
    pub fn run(&mut self, invocation: &Invocation) -> Option<Output> {
        self.simulations
            .clone()
            .iter()
            .find_map(|simulation| simulation(self, invocation))
    }

    pub(super) fn run_start_hooks(&mut self, node: &str, unit: &str) -> Result<(), String> {
        self.started
            .clone()
            .iter()
            .try_for_each(|hook| hook(self, node, unit))
    }

    pub(super) fn run_mount_hooks(&mut self, node: &str, mount: &Mount) -> Result<(), String> {
        self.mounting
            .clone()
            .iter()
            .try_for_each(|hook| hook(self, node, mount))
    }

    pub(super) fn answers(&self, node: &str, probe: &Probe) -> Option<Fact> {
        self.answering
            .iter()
            .find_map(|hook| hook(self, node, probe))
    }

    /// The state without times and counters, to compare two runs.
    pub(super) fn comparable_state(&self) -> ComparableState {
        let mut machines = self.machines.clone();
        let mut volumes = self.volumes.clone();
        for machine in machines.values_mut() {
            for unit in machine.units.values_mut() {
                (unit.started, unit.starts) = (0, 0);
            }
            machine.jobs.values_mut().for_each(|job| job.started_s = 0);
            machine.files.values_mut().for_each(|file| file.changed = 0);
            machine
                .mounts
                .sort_by(|one, other| one.target.cmp(&other.target));
            machine
                .sockets
                .sort_by_key(|socket| (socket.port, socket.address.clone()));
        }
        volumes
            .values_mut()
            .flat_map(BTreeMap::values_mut)
            .for_each(|file| file.changed = 0);
        ComparableState {
            machines,
            volumes,
            memory: self.memory.clone(),
        }
    }
}

/// See [`World::comparable_state`].
#[derive(Debug, PartialEq)]
pub(super) struct ComparableState {
    machines: BTreeMap<String, Machine>,
    volumes: BTreeMap<String, BTreeMap<String, Document>>,
    memory: BTreeMap<String, String>,
}

/// The key of a mounted volume. A source with a colon is on the network and shared; any other is a disk of this node.
fn volume(node: &str, source: &str) -> String {
    if source.contains(':') {
        source.to_owned()
    } else {
        format!("{node} {source}")
    }
}
