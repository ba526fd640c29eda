//! Prepares a machine for Kubernetes: kernel settings, swap, containerd, the programs of Kubernetes and its images.

pub mod repository;
pub mod shutdown;

use crate::config::version::Version;
use crate::config::{Config, containerd_config, paths};
use crate::facts::node_report::NodeReport;
use crate::facts::state::State;
use crate::steps::components::failover;
use crate::steps::shared::obstacles;
use arcus_kubernetes::mark;
use arcus_sdk::prelude::*;

/// Kernel parameters that let pods reach each other and services.
const SYSCTLS: [(&str, &str); 3] = [
    ("forward", "net.ipv4.ip_forward"),
    ("filter-bridges", FILTERS_BRIDGES),
    ("filter-bridges-6", "net.bridge.bridge-nf-call-ip6tables"),
];
/// Exists if the kernel has the module `br_netfilter`.
const FILTERS_BRIDGES: &str = "net.bridge.bridge-nf-call-iptables";

/// The programs of Kubernetes. Packages and artifacts have the same names.
pub const PROGRAMS: [&str; 3] = ["kubeadm", "kubelet", "kubectl"];
/// Configuration files are read up to this size in bytes.
const CONFIG_LIMIT: u32 = 65_536;
/// Docker's package of containerd.
pub const CONTAINERD_IO: &str = "containerd.io";

pub const CONTAINERD_UNIT: &str = "containerd.service";
/// Nodes that have joined restart containerd one at a time, so that a wrong setting stops only the first one.
const RESTARTS: &str = "containerd";
const LIMITS: &str = "/etc/systemd/system/containerd.service.d/30-arcus-limits.conf";
pub const KUBELET_UNIT: &str = "kubelet.service";
const KUBELET_FILE: &str = "/etc/systemd/system/kubelet.service";
const KUBELET_PROGRAM: &str = "/usr/local/bin/kubelet";
pub const IMAGES_UNIT: &str = "arcus-images.service";
const IMAGES_FILE: &str = "/etc/systemd/system/arcus-images.service";

/// Whether a kernel module is loaded, and whether its parameters exist.
type Module = (Observed<bool>, Observed<Option<String>>);

/// What [`plan`] reads from each node.
#[derive(Clone)]
pub struct Facts {
    pub os: Observed<Os>,
    /// Versions of the packages [`CONTAINERD_IO`], `containerd` and `kubelet`.
    packages: [Observed<Option<String>>; 3],
    swaps: Observed<Output>,
    bridges: Module,
    conntrack: Module,
    /// The kubelet's configuration. It exists once the node has joined.
    kubelet: Observed<Option<FileFact>>,
    containerd: (Observed<Option<FileFact>>, Observed<Option<ServiceFact>>),
    /// The unit of a kubelet that is no package.
    own_unit: Observed<Option<FileFact>>,
}

/// The probes for [`Facts::of`].
pub type Probes = (
    Ask<Os>,
    (
        Ask<Option<String>>,
        Ask<Option<String>>,
        Ask<Option<String>>,
    ),
    Ask<Output>,
    (
        (Ask<bool>, Ask<Option<String>>),
        (Ask<bool>, Ask<Option<String>>),
    ),
    Ask<Option<FileFact>>,
    (Ask<Option<FileFact>>, Ask<Option<ServiceFact>>),
    Ask<Option<FileFact>>,
);
type Answers = <Probes as arcus_sdk::Probes>::Answers;

impl Facts {
    pub fn ask() -> Probes {
        (
            probe::os(),
            (
                probe::package(CONTAINERD_IO),
                probe::package("containerd"),
                probe::package("kubelet"),
            ),
            probe::query("swaps", []),
            (
                (
                    probe::kernel_module("br_netfilter"),
                    probe::sysctl(FILTERS_BRIDGES),
                ),
                (
                    probe::kernel_module("nf_conntrack"),
                    probe::sysctl(failover::UNANSWERED),
                ),
            ),
            probe::content(paths::KUBELET_CONFIG, CONFIG_LIMIT),
            (
                probe::content(paths::CONTAINERD, CONFIG_LIMIT),
                probe::service(CONTAINERD_UNIT),
            ),
            probe::content(KUBELET_FILE, CONFIG_LIMIT),
        )
    }

    pub fn of(answers: &Answers) -> Self {
        let (os, packages, swaps, (bridges, conntrack), kubelet, containerd, own_unit) =
            answers.clone();
        Facts {
            os,
            packages: packages.into(),
            swaps,
            bridges,
            conntrack,
            kubelet,
            containerd,
            own_unit,
        }
    }

    fn family(&self) -> Option<Family> {
        self.os.known().and_then(Family::of)
    }

    /// Whether the machine uses swap now or after a boot, as far as it answered, and its kubelet does not allow that.
    fn may_swap(&self, signs: &NodeReport) -> bool {
        (!self.swaps.is_known_and(|output| !swaps(output)) || signs.first("swap").is_some())
            && self.kubelet_setting("failSwapOn").as_deref() != Some("false")
    }

    /// The check `swap`: the kubelet does not start with it. `target`: the unit that turns it on at boot.
    pub fn swap(&self, signs: &NodeReport, target: Option<&ServiceFact>) -> arcus_sdk::Finding {
        if !self.may_swap(signs) {
            passed("none that the kubelet refuses")
        } else if self.swaps.is_known_and(swaps) {
            failed("in use, so the kubelet will not start again")
        } else if target.is_some_and(|unit| unit.masked) {
            passed("off, also after a reboot")
        } else {
            failed(format!(
                "the next boot turns on swap, and the kubelet will not start: {}",
                signs.first("swap").unwrap_or_default()
            ))
        }
    }

    /// A field of the kubelet's configuration.
    pub fn kubelet_setting(&self, key: &str) -> Option<String> {
        let text = self.kubelet_text();
        let mut lines = text.lines();
        let value = lines.find_map(|line| line.strip_prefix(key)?.strip_prefix(": "));
        value.map(|value| value.trim_matches('"').to_owned())
    }

    /// The kubelet's configuration. Empty: there is none.
    pub fn kubelet_text(&self) -> String {
        self.kubelet
            .known()
            .and_then(Option::as_ref)
            .map(FileText::text)
            .unwrap_or_default()
    }

    /// Version of the package `kubelet`.
    pub fn kubelet_package(&self) -> Option<Version> {
        Version::parse(self.packages[2].known()?.as_ref()?)
    }

    fn containerd_text(&self) -> Option<String> {
        Some(self.containerd.0.known()?.as_ref()?.text())
    }

    /// The image with which containerd begins each pod, if its settings name one.
    pub fn pause_image(&self) -> Option<String> {
        let text = self.containerd_text()?;
        let line = text
            .lines()
            .find(|line| line.trim_start().starts_with("sandbox") && line.contains("pause"))?;
        line.split(['"', '\'']).nth(1).map(str::to_owned)
    }

    /// Parameters of the kernel that pods need, and the modules that must be loaded for them.
    pub fn kernel() -> ([(&'static str, &'static str); 3], [&'static str; 2]) {
        (
            SYSCTLS.map(|(_, key)| (key, "1")),
            ["overlay", "br_netfilter"],
        )
    }

    /// Whether the kubelet is a file of the operator. It would keep running instead of a package.
    fn has_files(&self) -> bool {
        let is_ours = |unit: &FileFact| unit.text().starts_with("# Written by Arcus.");
        self.own_unit
            .is_known_and(|unit| unit.as_ref().is_some_and(is_ours))
    }

    /// Whether others have installed the kubelet, and not as a package.
    pub fn lacks_package(&self) -> bool {
        self.packages[2].is_known_and(Option::is_none)
    }

    /// Whether others have installed containerd, and not as a package.
    fn has_own_containerd(&self) -> bool {
        self.containerd.1.is_known_and(Option::is_some)
            && self.packages[..2]
                .iter()
                .all(|package| package.is_known_and(Option::is_none))
    }

    /// The configuration of containerd, if others have written it and pods run with it. Arcus does not change it.
    pub fn own_configuration(&self) -> Option<String> {
        let text = self.containerd_text()?;
        (self.has_joined() && !text.starts_with(containerd_config::HEADER)).then_some(text)
    }

    /// Whether the node has joined a cluster, as far as it answered.
    pub fn has_joined(&self) -> bool {
        self.kubelet.is_known_and(Option::is_some)
    }
}

/// The kernel has the module built in, so nothing can load it.
fn is_built_in((loaded, parameter): &Module) -> bool {
    *loaded == Known(false) && parameter.is_known_and(Option::is_some)
}

/// `/proc/swaps` has a line for each swap area below its header.
fn swaps(output: &Output) -> bool {
    output.text().lines().count() > 1
}

/// Evaluates `swapoff`.
pub fn is_without_swap(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match swaps(case.get::<Output>(0)?) {
        true => unmet("the machine still uses swap"),
        false => met(),
    }
}

/// Evaluates `hold`.
pub fn are_held(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Output>(0)?.text().matches("hold").count() == PROGRAMS.len() {
        true => met(),
        false => unmet("a system update would change them"),
    }
}

/// Evaluates `mask-swap`.
pub fn is_swap_masked(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<ServiceFact>>(0)? {
        Some(unit) if unit.masked => met(),
        _ => unmet("the next boot turns swap on"),
    }
}

/// Which version of its programs a node gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Programs {
    /// That of the cluster file.
    Wanted,
    /// The one that it has: nobody knows whether the cluster can have another.
    Present,
    /// An upgrade installs them.
    Upgraded,
}

/// Adds the steps for one machine, and returns those that kubeadm needs.
pub fn plan(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    node: &Node,
    programs: Programs,
    plan: &mut Plan,
) -> Vec<Planned> {
    let (facts, signs, adopts) = (
        &state.machine(node).facts,
        state.signs(node),
        state.is_adopted(node),
    );
    let config = &cluster.config;
    let mut done = kernel(config, node, facts, &signs, plan);
    if cluster.fast_failover {
        done.extend(failover::machine(node, is_built_in(&facts.conntrack), plan));
    }
    let present = programs == Programs::Present;
    let folder = plan.directory("folder", node, paths::FOLDER, 0o700);
    let mut sources = repository::Sources::new(cluster, node, &facts.os, &folder);
    let mut installed = packages(config, version, node, facts, &mut sources, plan);
    let downloads = cluster.preparation.bundle.is_none() && !config.image_bundle;
    if downloads && signs.first("no-authorities").is_some() && !facts.has_joined() {
        installed.push(plan.package("authorities", node, "ca-certificates"));
    }
    let has_version = facts
        .kubelet_package()
        .is_some_and(|own| present || own == version);
    let source = (!config.artifacts && !has_version && cluster.preparation.bundle.is_none())
        .then(|| sources.kubernetes(version, &installed, plan));
    if source.is_none() && cluster.preparation.bundle.is_none() {
        sources.renew_key(version, &signs, plan);
    }
    done.extend(source.clone());
    installed.extend(
        PROGRAMS
            .into_iter()
            .filter(|_| programs != Programs::Upgraded)
            // A file has only the wanted version.
            .filter(|name| !(present && config.artifacts && *name == "kubelet"))
            .map(|name| {
                program(config, node, name, (!present).then_some(version), plan).after(&source)
            }),
    );
    if !config.artifacts && facts.family() != Some(Family::RedHat) {
        plan.command(
            "hold",
            node,
            [&["apt-mark", "hold"][..], &PROGRAMS].concat(),
        )
        .until(
            [probe::query("held", []).on(node)],
            "no system update changes them",
            10,
        )
        .undo(command(&[&["apt-mark", "unhold"][..], &PROGRAMS].concat()))
        .title("hold the packages of Kubernetes")
        .known(&facts.os)
        .after(&installed);
    }
    let runtime = runtime(cluster, version, node, (facts, &signs), &installed, plan);
    if config.artifacts {
        if facts.packages[2].is_known_and(Option::is_some) {
            plan.problem(has_packages(node));
        }
        done.extend(files(config, version, node, plan));
    } else if facts.has_files() {
        plan.problem(obstacles::fixed("`artifacts`", "true", "false").on(node));
    }
    let marked = mark::write(cluster, node, adopts, &folder, plan);
    shutdown::plan(cluster, node, std::slice::from_ref(&marked), plan);
    done.push(marked);
    if cluster.config.image_bundle {
        done.push(images(node, &folder, &runtime, plan));
    }
    done.extend(installed);
    done.push(runtime);
    done
}

/// Commands search `/usr/bin` first, and the packages also change the kubelet's unit.
fn has_packages(node: &Node) -> Problem {
    let message = format!(
        "{} has packages of Kubernetes, whose programs would run instead of your files",
        node.name
    );
    problem("kubernetes.has-packages", message).on(node).help(
        "delete `artifacts: true`; or, if the node runs no pods yet, remove the packages kubeadm, kubelet and kubectl",
    )
}

/// Whether the operator wants the kubelet to run on machines with swap.
pub fn allows_swap(config: &Config) -> bool {
    config.kubelet.get("failSwapOn") == Some(&false.into())
}

fn kernel(
    config: &Config,
    node: &Node,
    facts: &Facts,
    signs: &NodeReport,
    plan: &mut Plan,
) -> Vec<Planned> {
    let mut done = vec![plan.kernel_module("load-overlay", node, "overlay")];
    if !is_built_in(&facts.bridges) {
        done.push(plan.kernel_module("load-bridge-filter", node, "br_netfilter"));
    }
    for (verb, key) in SYSCTLS {
        let set = plan.sysctl(verb, node, key, "1").after(&done);
        done.push(set);
    }
    if facts.may_swap(signs) && !allows_swap(config) {
        let masked = plan
            .command("mask-swap", node, ["systemctl", "mask", "swap.target"])
            .until(
                [probe::service("swap.target").on(node)],
                "no boot turns swap on",
                10,
            )
            .undo(command(&["systemctl", "unmask", "swap.target"]));
        let off = plan
            .command("swapoff", node, ["swapoff", "-a"])
            .until(
                [probe::query("swaps", []).on(node)],
                "the machine uses no swap",
                10,
            )
            .undo(command(&["swapon", "-a"]))
            .title("turn swap off")
            .timeout_s(600)
            .after([&masked]);
        done.push(off);
    }
    done
}

fn command(argv: &[&str]) -> Action {
    Action::Command(Command {
        argv: argv.iter().map(ToString::to_string).collect(),
        stdin: Vec::new(),
        ignore_exit_status: false,
    })
}

/// Installs kubeadm, the kubelet or kubectl. Without a version, an installed one stays.
pub fn program(
    config: &Config,
    node: &Node,
    name: &str,
    version: Option<Version>,
    plan: &mut Plan,
) -> Planned {
    if config.artifacts {
        return artifact(node, name, plan);
    }
    let step = plan.package(name, node, name);
    match version {
        Some(version) => step.version(config.packages(version)),
        None => step,
    }
}

fn artifact(node: &Node, name: &str, plan: &mut Plan) -> Planned {
    let program = file(format!("/usr/local/bin/{name}"))
        .artifact(name)
        .mode(0o755);
    plan.file(name, node, program)
        .timeout_s(600)
        .title(format!("copy {name} to the node"))
}

fn packages(
    config: &Config,
    version: Version,
    node: &Node,
    facts: &Facts,
    sources: &mut repository::Sources<'_>,
    plan: &mut Plan,
) -> Vec<Planned> {
    let is_debian = facts.family() != Some(Family::RedHat);
    let has_dockers = facts.packages[0].is_known_and(Option::is_some);
    let is_in_system = facts.packages[1].is_known_and(Option::is_some)
        || facts.os.is_known_and(containerd_config::is_in_system);
    let (mut names, mut installed) = (Vec::new(), Vec::new());
    if !facts.has_own_containerd() {
        if has_dockers {
            names.push(("containerd", CONTAINERD_IO));
        } else if is_debian || is_in_system {
            names.push(("containerd", "containerd"));
        } else {
            let source = sources.docker(plan);
            installed.push(
                plan.package("containerd", node, CONTAINERD_IO)
                    .after(&source),
            );
        }
    }
    if is_debian {
        // Gateways check the API with it. Red Hat always has one of two packages with this program.
        names.push(("curl", "curl"));
    }
    if config.artifacts {
        names.push(("iptables", "iptables"));
    }
    // The packages of 1.31.14 do not bring it: https://github.com/kubernetes/kubernetes/issues/135306.
    if version.needs_crictl_and_conntrack() {
        let conntrack = if is_debian {
            "conntrack"
        } else {
            "conntrack-tools"
        };
        names.push(("conntrack", conntrack));
    }
    let names = names.into_iter();
    installed.extend(names.map(|(verb, name)| plan.package(verb, node, name).known(&facts.os)));
    installed
}

/// Configures and runs containerd.
fn runtime(
    cluster: &Cluster<Config>,
    version: Version,
    node: &Node,
    (facts, signs): (&Facts, &NodeReport),
    installed: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let config = &cluster.config;
    let folder = plan
        .directory("containerd-folder", node, "/etc/containerd", 0o755)
        .after(installed);
    let mut before = vec![folder.clone()];
    let own = facts.own_configuration();
    if own.is_none() {
        let found = facts.containerd_text().unwrap_or_default();
        let text = containerd_config::text(config, version, &found);
        let settings = file(paths::CONTAINERD).content(text).keep_original();
        let mut written = plan.file("configure-containerd", node, settings);
        if containerd_config::has_settings_of_others(&found) {
            written = written
                .of(format!("containerd@{}", node.name))
                .title("replace the settings of containerd, except the places of its data")
                .disrupts(Disruption::Adopt);
        }
        let folder = plan
            .directory(
                "limits-folder",
                node,
                "/etc/systemd/system/containerd.service.d",
                0o755,
            )
            .after([&folder]);
        before.push(
            plan.file(
                "limits",
                node,
                file(LIMITS).content(containerd_config::drop_in(cluster)),
            )
            .after([&folder]),
        );
        before.push(written.after([&folder]));
    }
    let has_bundle = cluster.preparation.bundle.is_some() || signs.first("bundle").is_some();
    let registries =
        containerd_config::registries(config, &cluster.requirements.registries, has_bundle);
    for path in signs.all("mirror") {
        let name = path.rsplit('/').nth(1).unwrap_or_default();
        if !registries.contains_key(name) {
            plan.absent("old-mirror", node, path)
                .of(format!("{name}@{}", node.name));
        }
    }
    if !registries.is_empty() && own.is_some_and(|text| !text.contains(paths::MIRRORS)) {
        plan.problem(reads_no_mirrors(node));
    }
    if !registries.is_empty() {
        let parent = plan
            .directory("mirrors-folder", node, paths::MIRRORS, 0o755)
            .after([&folder]);
        for (name, text) in registries {
            let subject = format!("{name}@{}", node.name);
            let path = format!("{}/{name}", paths::MIRRORS);
            let folder = plan
                .directory("mirror-folder", node, &path, 0o755)
                .of(&subject)
                .after([&parent]);
            let hosts = file(format!("{path}/hosts.toml")).content(text).mode(0o600);
            before.push(
                plan.file("mirror", node, hosts)
                    .of(&subject)
                    .after([&folder]),
            );
        }
    }
    let runs = plan
        .service("run-containerd", node, CONTAINERD_UNIT)
        .newer_than(containerd_files(facts))
        .after(&before);
    match facts.has_joined() {
        true => runs.rolling(RESTARTS),
        false => runs,
    }
}

fn reads_no_mirrors(node: &Node) -> Problem {
    let (file, folder) = (paths::CONTAINERD, paths::MIRRORS);
    let message = format!(
        "containerd on {} does not read mirrors from {folder}",
        node.name
    );
    problem("kubernetes.own-containerd", message).on(node).help(format!(
        "others have written {file}: add `config_path = \"{folder}\"` to its section for registries, and restart containerd; or remove it, and Arcus writes its own"
    ))
}

/// Files that containerd reads when it starts. The operator decides when it reads a configuration of others.
pub fn containerd_files(facts: &Facts) -> Vec<&'static str> {
    facts
        .own_configuration()
        .map_or(vec![paths::CONTAINERD, LIMITS], |_| vec![])
}

/// What packages of the programs would bring besides.
fn files(config: &Config, version: Version, node: &Node, plan: &mut Plan) -> Vec<Planned> {
    let mode = if config.is_hardened() { 0o600 } else { 0o644 };
    let unit = file(KUBELET_FILE).content(kubelet_unit()).mode(mode);
    let mut copied = vec![plan.file("kubelet-unit", node, unit)];
    if version.needs_crictl_and_conntrack() {
        copied.push(artifact(node, "crictl", plan));
    }
    copied
}

/// The same variables and files as in the unit of upstream's packages, because kubeadm writes them.
fn kubelet_unit() -> String {
    format!(
        "# Written by Arcus.\n\
         [Unit]\n\
         Description=Kubernetes on this node\n\
         Wants=network-online.target\n\
         After=network-online.target\n\
         StartLimitIntervalSec=0\n\
         \n\
         [Service]\n\
         EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env\n\
         EnvironmentFile=-/etc/default/kubelet\n\
         ExecStart={KUBELET_PROGRAM} --config=/var/lib/kubelet/config.yaml --kubeconfig={} --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS\n\
         Restart=always\n\
         RestartSec=10\n\
         \n\
         [Install]\n\
         WantedBy=multi-user.target\n",
        paths::KUBELET
    )
}

/// Files that the kubelet reads when it starts.
pub fn kubelet_files(cluster: &Cluster<Config>) -> Vec<&'static str> {
    let mut files = match cluster.config.artifacts {
        true => vec![KUBELET_FILE, KUBELET_PROGRAM],
        false => vec![],
    };
    files.extend(cluster.fast_failover.then_some(failover::DROP_IN));
    files
}

/// Imports the operator's images: once after each change, and at each boot, because the kubelet removes unused ones.
fn images(node: &Node, folder: &Planned, runtime: &Planned, plan: &mut Plan) -> Planned {
    let copied = plan
        .file(
            "images",
            node,
            file(paths::IMAGES).artifact("images").mode(0o600),
        )
        .timeout_s(3600)
        .title("copy the container images to the node")
        .after([folder]);
    let unit = format!(
        "# Written by Arcus.\n\
         [Unit]\n\
         Description=Import the container images of Kubernetes\n\
         Wants={CONTAINERD_UNIT}\n\
         After={CONTAINERD_UNIT}\n\
         \n\
         [Service]\n\
         Type=oneshot\n\
         RemainAfterExit=yes\n\
         ExecStart=/usr/bin/ctr --namespace k8s.io images import {}\n\
         \n\
         [Install]\n\
         WantedBy=multi-user.target\n",
        paths::IMAGES
    );
    let unit = plan.file("images-unit", node, file(IMAGES_FILE).content(unit));
    plan.service("import-images", node, IMAGES_UNIT)
        .newer_than([paths::IMAGES])
        .title("import the container images")
        .timeout_s(1800)
        .after([&copied, &unit, runtime])
}
