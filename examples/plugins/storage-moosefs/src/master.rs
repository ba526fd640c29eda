//! The master: its settings, its exports, and its metadata, which is created only once.

use crate::layout::Layout;
use crate::{Config, servers};
use arcus_sdk::contract::facts::Request;
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Planned, Unit};
use std::fmt::Write as _;

/// The systemd unit.
pub const UNIT: &str = "moosefs-master.service";
/// The configuration files.
pub const SETTINGS: &str = "/etc/mfs/mfsmaster.cfg";
pub const EXPORTS: &str = "/etc/mfs/mfsexports.cfg";
/// Additions to the unit of the package.
const OVERRIDES: &str = "/etc/systemd/system/moosefs-master.service.d";
/// The metadata: of a stopped master, of a running master, and the copy of a metalogger.
const METADATA: [&str; 2] = [
    "/var/lib/mfs/metadata.mfs",
    "/var/lib/mfs/metadata.mfs.back",
];
const BACKUP: &str = "/var/lib/mfs/metadata_ml.mfs.back";
/// Time until the master answers, in seconds. Reading much metadata takes long.
const START_LIMIT_S: u32 = 120;

probes! {
    /// What a storage node has of an existing file system.
    pub struct Data(config: &Config) {
        metadata: [Observed<Option<FileFact>>; 2] = METADATA.map(probe::file),
        backup: Observed<Option<FileFact>> = probe::file(BACKUP),
        chunks: Observed<Option<DirectoryFact>> = probe::directory(&config.disk),
    }
}

impl Data {
    fn has_metadata(&self) -> bool {
        self.metadata.iter().any(exists)
    }

    fn has_chunks(&self) -> bool {
        matches!(&self.chunks, Known(Some(folder)) if folder.entries > 0)
    }
}

fn exists(observed: &Observed<Option<FileFact>>) -> bool {
    observed.is_known_and(Option::is_some)
}

/// Reports problems that make new metadata too dangerous: a master deletes all chunks that it does not know.
pub fn report_problems(layout: &Layout<'_>, data: &PerNode<Data>, plan: &mut Plan) {
    let others = || {
        layout
            .servers
            .iter()
            .copied()
            .filter(|node| node.name != layout.master.name)
    };
    if let Some(other) = others().find(|node| data.of(node).has_metadata()) {
        let message = format!(
            "{} has the metadata of a master, but the cluster file names {}",
            other.name, layout.master.name
        );
        let help = format!(
            "write `master: {}`, or move the master as the plugin's README describes",
            other.name
        );
        plan.problem(
            problem("moosefs.other-master", message)
                .on(other)
                .at("/master")
                .help(help),
        );
    }
    if data.of(layout.master).has_metadata() {
        return;
    }
    let backup = others()
        .find(|node| exists(&data.of(node).backup))
        .map(|node| (node, "has a copy of a master's metadata"));
    let chunks = layout
        .servers
        .iter()
        .copied()
        .find(|node| data.of(node).has_chunks())
        .map(|node| (node, "has chunks of existing files"));
    if let Some((node, what)) = backup.or(chunks) {
        let message = format!(
            "{} {what}, but {} has no metadata; new metadata would delete all files",
            node.name, layout.master.name
        );
        let help = "restore the metadata from a metalogger as the plugin's README describes; if the files are not needed, remove them by hand";
        plan.problem(problem("moosefs.names-lost", message).on(node).help(help));
    }
}

/// Requests to all nodes that may have metadata.
fn metadata_requests(layout: &Layout<'_>) -> Vec<Request> {
    layout
        .servers
        .iter()
        .flat_map(|node| METADATA.map(|path| probe::file(path).on(node)))
        .collect()
}

/// Plans the master. Returns the step after which it answers.
pub fn plan(
    cluster: &Cluster<Config>,
    layout: &Layout<'_>,
    all_answered: &Observed<()>,
    plan: &mut Plan,
) -> Planned {
    let node = layout.master;
    let package = plan.package("master", node, "moosefs-master");
    let tools = plan.package("tools", node, "moosefs-cli");
    let metadata = plan
        .command(
            "metadata",
            node,
            [
                "cp",
                "--no-clobber",
                "/var/lib/mfs/metadata.mfs.empty",
                METADATA[0],
            ],
        )
        .until(
            metadata_requests(layout),
            format!("{} has its metadata", node.name),
            5,
        )
        .title("create the metadata")
        .once()
        .known(all_answered)
        .after([&package]);
    let settings = plan.file("settings", node, settings()).after([&package]);
    let exports = plan
        .file("exports", node, exports(cluster))
        .after([&package])
        .title("write the list of nodes that may mount");
    let folder = plan.directory("overrides", node, OVERRIDES, 0o755);
    let recovery = plan
        .file("recovery", node, recovery())
        .after([&folder, &package])
        .title("let the master recover by itself after a power loss");
    // Reload the settings, because files cannot be read or written during a restart.
    let run = plan
        .service("run-master", node, UNIT)
        .newer_than([SETTINGS, EXPORTS])
        .reload()
        .after([&tools, &metadata, &settings, &exports, &recovery]);
    plan.wait(
        "answers",
        node,
        [probe::query("servers", [node.address.as_str()]).on(node)],
        "the master answers",
        START_LIMIT_S,
    )
    .after([&run])
}

fn settings() -> FileSpec {
    // Write the change log to disk before a change is acknowledged, so that a power loss loses no file metadata.
    let text = text![
        "# Written by Arcus (storage-moosefs).\nCHANGELOG_SAVE_MODE = 2\nREPLICATIONS_DELAY_INIT = 30\nCHUNKS_LOOP_MIN_TIME = 60\nAUTH_CODE = ",
        secret("auth"),
        "\n"
    ];
    file(SETTINGS)
        .content(text)
        .mode(0o640)
        .owner("root", "mfs")
}

/// After a crash, the package's unit does not start until somebody runs `mfsmaster -a`. This does it automatically.
fn recovery() -> FileSpec {
    Unit::with_header("# Written by Arcus (storage-moosefs).")
        .section("Service")
        .set("ExecStart", "")
        .set("ExecStart", "/usr/sbin/mfsmaster -c ${CFGFILE} -a -f start")
        .set("Restart", "on-failure")
        .set("RestartSec", 5)
        .file(format!("{UNIT}.d/arcus.conf"))
}

fn exports(cluster: &Cluster<Config>) -> FileSpec {
    let mut text = String::from("# Written by Arcus (storage-moosefs).\n");
    let clients = cluster
        .requirements
        .shared
        .as_ref()
        .map(|shared| cluster.named(&shared.nodes))
        .unwrap_or_default();
    for node in clients {
        let _ = writeln!(text, "{} / rw,alldirs,maproot=0:0", node.address);
    }
    file(EXPORTS).content(text)
}

/// Evaluates `metadata`: metadata on any storage node counts, also on a wrong one.
pub fn has_metadata(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let found = case
        .all::<Option<FileFact>>()?
        .into_iter()
        .any(|(_, file)| file.is_some());
    if found {
        met()
    } else {
        unmet("there is no metadata")
    }
}

/// Evaluates `answers`: the master answers.
pub fn answers(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let output = case.query("servers")?;
    if output.is_ok() {
        met()
    } else {
        unmet(servers::error_message(output))
    }
}
