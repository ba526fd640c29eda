//! The service that keeps both tables of nftables in the kernel: that of the cluster, and that of the storage.

use crate::{Config, FOLDER, Folder, storage, table};
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Finding, Unit};

const PROGRAM: &str = "/usr/local/sbin/arcus-close-storage";
pub const UNIT: &str = "arcus-close-storage.service";
/// Loads the tables that have a file, and removes the others.
pub const LOAD: [&str; 2] = [PROGRAM, "load"];
const INSTALLER: &str = "/var/lib/arcus-machines/install-nftables";
const PACKAGE: &str = "nftables";
/// Exit status of a check in `keeper.sh` if `nft` is missing, or refuses the rules.
const CANNOT_LOAD: i32 = 3;

fn program() -> FileSpec {
    file(PROGRAM).content(include_str!("keeper.sh")).mode(0o700)
}

/// A node that cannot load a table must not stop the apply, so the unit starts anyway. `verify` fails there.
fn unit() -> FileSpec {
    let users = "glusterd.service nfs-server.service keepalived.service containerd.service docker.service kubelet.service \
        rke2-agent.service rke2-server.service";
    Unit::new("Close the internal ports of the cluster, and its storage")
        .set("After", "local-fs.target nftables.service")
        .set("Before", users)
        .set("StartLimitIntervalSec", "0")
        .section("Service")
        .set("ExecStartPre", format!("-{PROGRAM} load"))
        .set("ExecStart", format!("{PROGRAM} keep"))
        .set("ExecReload", format!("-{PROGRAM} load"))
        .set("ExecStop", Unit::only_at_stop(format!("{PROGRAM} open")))
        .restart_after(2)
        .at_boot()
        .file(UNIT)
}

/// The files that the service reads.
fn inputs(cluster: &Cluster<Config>) -> Vec<&'static str> {
    let storage = storage::wanted(cluster).map(|_| storage::RULES);
    Vec::from_iter([PROGRAM, table::RULES].into_iter().chain(storage))
}

probes! {
    pub struct Facts() {
        package: Observed<Option<String>> = probe::package(PACKAGE),
        service: Observed<Option<ServiceFact>> = probe::service_with(UNIT, [PROGRAM]),
        files: Vec<Observed<FileMatch>> = vec![probe::file_is(program()), probe::file_is(unit())],
    }
}

impl Facts {
    /// Whether the service runs with the desired program and unit.
    fn is_current(&self) -> bool {
        let is_same = |it: &Observed<FileMatch>| matches!(it, Known(FileMatch::Same));
        matches!(&self.service, Known(Some(it)) if it.active && !it.stale)
            && self.files.iter().all(is_same)
    }
}

/// Returns the step after which the kernel has `rules`. `sources`: steps that packages need.
pub fn plan(
    cluster: &Cluster<Config>,
    facts: &Facts,
    folder: &mut Folder<'_>,
    sources: &[Planned],
    rules: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let node = folder.node;
    let installed = match storage::wanted(cluster) {
        Some(_) => Some(plan.package("nftables", node, PACKAGE)),
        None if facts.package.is_known_and(Option::is_some) => None,
        None => Some(try_to_install(cluster, folder, plan)),
    };
    let installed = installed.map(|it| it.after(sources));
    let files = [
        plan.file("storage-program", node, program()),
        plan.file("storage-unit", node, unit()),
    ];
    let step = (plan.service("close-storage", node, UNIT))
        .newer_than(inputs(cluster))
        .after(installed.iter().chain(&files).chain(rules));
    // The rules stay during a restart. A reload would not apply a changed unit.
    match facts.is_current() {
        true => step.reload(),
        false => step,
    }
}

/// A package step would stop the apply at a site that cannot get the package. This tries once, and again with a new
/// bundle, or when the repositories have it.
fn try_to_install(cluster: &Cluster<Config>, folder: &mut Folder<'_>, plan: &mut Plan) -> Planned {
    let (node, folder) = (folder.node, folder.created(plan));
    let bundle = cluster.preparation.bundle.as_ref();
    let source = bundle.map_or("repositories", |it| &it.id);
    let script = file(INSTALLER).content(include_str!("install-nftables.sh"));
    let script = (plan.file("nftables-installer", node, script.mode(0o700))).after([&folder]);
    let requests = [
        probe::package(PACKAGE).on(node),
        probe::file(format!("{FOLDER}/no-nftables-from-{source}")).on(node),
        probe::query("nftables-available", []).on(node),
    ];
    let argv = [INSTALLER, &cluster.cluster_id, source];
    plan.job("try-nftables", node, argv)
        .until(requests, "nftables is installed, or cannot be had", 10)
        .title("install nftables")
        .after([&script])
}

/// Evaluates `try-nftables`.
pub fn was_tried(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let is_installed = case.get::<Option<String>>(0)?.is_some();
    let has_failed = case.get::<Option<FileFact>>(1)?.is_some();
    match is_installed || has_failed && !case.query("nftables-available")?.is_ok() {
        true => met(),
        false => unmet("nftables is not installed"),
    }
}

probes! {
    /// Whether the kernel has one of the tables. `query` compares it with its file.
    pub struct Loaded(cluster: &Cluster<Config>, query: &str) {
        unit: Observed<Option<ServiceFact>> = probe::service_with(UNIT, inputs(cluster)),
        in_kernel: Observed<Output> = probe::query(query, []),
    }
}

impl Loaded {
    /// Why the table is not as desired. `has_rules`: the node has its files.
    pub fn fault(&self, node: &Node, has_rules: bool) -> Option<Finding> {
        let runs = matches!(&self.unit, Known(Some(it)) if it.active && it.enabled && !it.stale);
        Some(match &self.in_kernel {
            _ if !has_rules => failed("it has no rules for this cluster file"),
            _ if !runs => failed(format!(
                "{UNIT} does not run with its current files, or is not enabled"
            )),
            Known(output) if output.is_ok() => return None,
            Known(output) if output.status == CANNOT_LOAD => {
                failed(output.text().trim()).help(format!(
                    "on {}, install nftables 0.9 or later and a kernel for it; the rules then load by themselves. \
                     Without repositories, create a new bundle, and run `arcus apply --bundle FILE`",
                    node.name
                ))
            }
            Known(output) => pending(10, output.text().trim()),
            Unknown(problem) => failed(problem.message.clone()),
        })
    }
}
