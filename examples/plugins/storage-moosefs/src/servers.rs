//! Chunk servers and metaloggers: their files, and the master's view of them.

use crate::Config;
use crate::layout::{self, Layout};
use arcus_sdk::contract::facts::Request;
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Planned};

/// The systemd units.
pub const CHUNKS: &str = "moosefs-chunkserver.service";
pub const LOGGER: &str = "moosefs-metalogger.service";
/// The configuration files.
pub const SETTINGS: &str = "/etc/mfs/mfschunkserver.cfg";
pub const DISKS: &str = "/etc/mfs/mfshdd.cfg";
pub const LOGGER_SETTINGS: &str = "/etc/mfs/mfsmetalogger.cfg";
/// Only one chunk server restarts at a time.
const GROUP: &str = "moosefs-chunks";

fn settings(layout: &Layout<'_>, node: &Node) -> FileSpec {
    let own = format!(
        "# Written by Arcus (storage-moosefs).\nMASTER_HOST = {}\nBIND_HOST = {}\nAUTH_CODE = ",
        layout.master.address, node.address
    );
    file(SETTINGS)
        .content(text![own, secret("auth"), "\n"])
        .mode(0o640)
        .owner("root", "mfs")
}

/// Plans one storage node. `ready` is the step after which the master answers. Returns the step that runs the chunk
/// server.
pub fn plan(
    config: &Config,
    layout: &Layout<'_>,
    node: &Node,
    ready: &Planned,
    plan: &mut Plan,
) -> Planned {
    let package = plan.package("chunks", node, "moosefs-chunkserver");
    let disk = plan
        .directory("disk", node, &config.disk, 0o750)
        .owner("mfs", "mfs")
        .after([&package]);
    let disks = plan
        .file(
            "disks",
            node,
            file(DISKS).content(format!("{}\n", config.disk)),
        )
        .after([&package]);
    let own = plan
        .file("chunk-settings", node, settings(layout, node))
        .after([&package]);
    if node.name != layout.master.name {
        let package = plan.package("logger", node, "moosefs-metalogger");
        let text = format!(
            "# Written by Arcus (storage-moosefs).\nMASTER_HOST = {}\nBIND_HOST = {}\nMETA_DOWNLOAD_FREQ = 1\n",
            layout.master.address, node.address
        );
        let own = plan
            .file("logger-settings", node, file(LOGGER_SETTINGS).content(text))
            .after([&package]);
        plan.service("run-logger", node, LOGGER)
            .newer_than([LOGGER_SETTINGS])
            .after([&own, ready]);
    }
    plan.service("run-chunks", node, CHUNKS)
        .newer_than([SETTINGS, DISKS])
        .group(GROUP)
        .after([&disk, &disks, &own, ready])
}

/// A problem if the chunk server has only other directories. With a new one, it would lose all its chunks.
pub fn other_disk(config: &Config, node: &Node, disks: &FileFact) -> Option<Problem> {
    let text = disks.text();
    let used: Vec<&str> = text.lines().filter(|line| line.starts_with('/')).collect();
    if used.is_empty() || used.contains(&config.disk.as_str()) {
        return None;
    }
    let message = format!(
        "{} has its chunks in {}, but the cluster file names {}",
        node.name,
        used.join(" and "),
        config.disk
    );
    let help = format!(
        "restore `disk`; or on one node after another, stop {CHUNKS}, move the directory, change {DISKS}, and start it again"
    );
    Some(
        problem("moosefs.other-disk", message)
            .on(node)
            .at("/disk")
            .help(help),
    )
}

/// The queries with these ids, which run on the master's node.
pub fn asks(layout: &Layout<'_>, ids: &[&str]) -> Vec<Request> {
    let ask = |id: &str| probe::query(id, [layout.master.address.as_str()]).on(layout.master);
    ids.iter().copied().map(ask).collect()
}

/// Addresses of the connected chunk servers. `None`: the master does not answer.
pub fn connected(output: &Output) -> Option<Vec<String>> {
    let text = output.text();
    let row = |line: &str| {
        Some(
            line.strip_prefix("chunk servers:")?
                .split('\t')
                .find(|cell| !cell.trim().is_empty())?
                .trim()
                .to_owned(),
        )
    };
    output
        .is_ok()
        .then(|| text.lines().filter_map(row).collect())
}

/// Number of chunks with too few copies, and of chunks without a readable copy. `None`: the master does not answer.
pub fn incomplete_chunks(output: &Output) -> Option<(u64, u64)> {
    let text = output.text();
    let of = |class: &str| {
        let line = text
            .lines()
            .find(|line| line.contains(&format!("chunkclass {class}:")))?;
        line.rsplit('\t').next()?.trim().parse::<u64>().ok()
    };
    if !output.is_ok() {
        return None;
    }
    Some((
        of("endangered")?.saturating_add(of("undergoal")?),
        of("missing")?,
    ))
}

/// The first line of a program's error output.
pub fn error_message(output: &Output) -> String {
    let message = [output.error_text(), output.text()]
        .into_iter()
        .find_map(|text| {
            text.lines()
                .map(str::trim)
                .find(|line| !line.is_empty())
                .map(str::to_owned)
        });
    message.unwrap_or_else(|| format!("exit status {}", output.status))
}

/// For some seconds after its chunk servers have connected, the master reports a size of 0.
fn has_size(output: &Output) -> bool {
    let text = output.text();
    text.lines()
        .find_map(|line| line.strip_prefix("master info:\ttotal space\t"))
        .is_some_and(|bytes| bytes.trim() != "0")
}

/// Evaluates `connected`: there are enough chunk servers for all copies, and the master knows their space.
pub fn are_connected(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let output = case.query("servers")?;
    match connected(output) {
        None => unmet(format!(
            "the master does not answer: {}",
            error_message(output)
        )),
        Some(found) if found.len() < cluster.config.copies as usize => unmet(format!(
            "{} storage nodes are connected, but {} are needed",
            found.len(),
            cluster.config.copies
        )),
        Some(_) if !has_size(case.query("space")?) => {
            unmet("the storage nodes have not reported their space")
        }
        Some(_) => met(),
    }
}

/// Checks that all storage nodes are connected and every chunk has its copies. `Err`: what is missing.
pub fn is_whole(
    cluster: &Cluster<Config>,
    servers: &Output,
    chunks: &Output,
) -> Result<(), String> {
    let layout = layout::read(cluster).map_err(|problems| problems[0].message.clone())?;
    let found = connected(servers).ok_or_else(|| {
        format!(
            "cannot read the connected storage nodes: {}",
            error_message(servers)
        )
    })?;
    let missing: Vec<&str> = layout
        .servers
        .iter()
        .filter(|node| !found.contains(&node.address))
        .map(|node| node.name.as_str())
        .collect();
    if !missing.is_empty() {
        return Err(format!(
            "{} {} not connected",
            missing.join(", "),
            if missing.len() == 1 { "is" } else { "are" }
        ));
    }
    match incomplete_chunks(chunks) {
        None => Err(format!(
            "cannot read the number of copies: {}",
            error_message(chunks)
        )),
        Some((0, 0)) => Ok(()),
        Some((few, 0)) => Err(format!("{few} chunks have too few copies")),
        Some((_, none)) => Err(format!("{none} chunks have no readable copy")),
    }
}
