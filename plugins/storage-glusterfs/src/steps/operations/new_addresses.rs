//! Gives the members of the pool new addresses. All bricks keep their files.

use crate::config::layout::{Layout, storage};
use crate::config::offers::UNIT;
use crate::config::{Config, requirements};
use crate::facts::moves::{self, Facts};
use crate::facts::pool;
use crate::facts::server::FOLDER;
use crate::steps::servers::guard;
use crate::steps::volumes::mounting;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

const PROGRAM: &str = "/usr/local/sbin/arcus-gluster-move";
const WORK: &str = "/var/lib/glusterd/arcus-move";
/// Seconds until all bricks run again. A node that was fenced must first end its old pods.
const ONLINE_S: u32 = 300;

struct Move<'a> {
    cluster: &'a Cluster<Config>,
    layouts: &'a [Layout],
    moves: &'a BTreeMap<String, String>,
    seen: PerNode<Facts>,
    mounts: PerNode<Observed<Vec<Mounted>>>,
}

pub fn plan(
    cluster: &Cluster<Config>,
    layouts: &[Layout],
    moves: &BTreeMap<String, String>,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let (servers, layout) = (storage(cluster), &layouts[0]);
    let mut nodes = shared::attached(cluster).map_or(Vec::new(), |it| cluster.named(&it.nodes));
    nodes.retain(|it| !servers.contains(it));
    nodes.extend(&servers);
    let seen = cluster.ask_each(nodes.clone(), Facts::ask(layout));
    let own = Move {
        cluster,
        layouts,
        moves,
        seen,
        mounts: cluster.ask_each(nodes.clone(), probe::mounts()),
    };
    own.check(&nodes)?;
    plan.warn(moves::describe(moves));
    let is_member = |node: &&Node| own.seen.of(node).knows_peers == Known(true);
    // Before any node writes its files, all have their note.
    let has_begun = own.seen.iter().any(|it| it.1.has_written());
    nodes.retain(|it| {
        own.seen.of(it).has_note() || !has_begun && (is_member(it) || !own.mounted(it).is_empty())
    });
    let noted = Vec::from_iter(nodes.iter().flat_map(|it| own.note(it, plan)));
    let written = Vec::from_iter(nodes.iter().map(|it| own.write(it, plan).after(&noted)));
    let known = match nodes.iter().all(|it| own.seen.of(it).has_written()) {
        true => Known(()),
        false => Unknown(problem(
            "gluster.not-running",
            "all nodes have the new addresses",
        )),
    };
    let guards = guard::reconnect(cluster, layout, plan);
    // A glusterd with the old files would reject one with the new files.
    let mut done = Vec::from_iter(servers.iter().copied().filter(is_member).map(|node| {
        let runs = plan.service("glusterd", node, UNIT).until(
            [pool::ask().on(node)],
            "glusterd answers",
            pool::CONNECT_S,
        );
        runs.known(&known).after(&written).after(&guards)
    }));
    for layout in layouts.iter().filter(|_| servers.iter().all(is_member)) {
        let status = [probe::query("bricks", [layout.volume.as_str()]).on(servers[0])];
        done.push(
            plan.wait(
                &layout.id("online"),
                servers[0],
                status,
                "all bricks are online",
                ONLINE_S,
            )
            .after(&done),
        );
    }
    for node in nodes {
        let finished = plan
            .command("finish-move", node, [PROGRAM, "finish"])
            .until([moves::ask(layout).on(node)], "the move has ended", 10);
        // The storage nodes come last, because their notes continue an interrupted move.
        done = vec![
            finished
                .title("move the old files of glusterd aside")
                .known(&known)
                .after(&done),
        ];
    }
    Ok(())
}

impl Move<'_> {
    fn check(&self, nodes: &[&Node]) -> Result<(), Problem> {
        if let Some(Node { name, .. }) = nodes
            .iter()
            .find(|it| self.seen.of(it).hosts.known().is_none())
        {
            let message =
                format!("{name} does not answer, and would keep the old addresses of the storage");
            return Err(problem("gluster.new-address", message)
                .help("start it, correct its address in the cluster file, and run `arcus trust`"));
        }
        for old in self
            .moves
            .keys()
            .filter(|old| nodes.iter().all(|it| it.address != **old))
        {
            // Its firewall accepts only the nodes that it knows.
            let answers = self
                .cluster
                .ask_each(storage(self.cluster), probe::reach(old, requirements::PORT));
            if answers.known().any(|(_, it)| *it == Reachability::Open) {
                let help = "write its address into the cluster file again; or switch it off, and reinstall it before its next start";
                return Err(problem(
                    "gluster.old-node-runs",
                    format!("a storage node still runs at {old}"),
                )
                .help(help));
            }
        }
        Ok(())
    }

    /// The volumes in its fstab, with their mount points.
    fn mounted(&self, node: &Node) -> Vec<(&Layout, &str)> {
        let all = self
            .layouts
            .iter()
            .filter_map(|it| Some((it, it.target(shared::attached(self.cluster)?))));
        all.filter(|(_, path)| {
            self.mounts
                .of(node)
                .is_known_and(|it| it.at(path).is_some())
        })
        .collect()
    }

    fn note(&self, node: &Node, plan: &mut Plan) -> [Planned; 2] {
        let text = String::from_iter(self.moves.iter().map(|(old, new)| format!("{old} {new}\n")));
        let parent = plan.directory("folder", node, FOLDER, 0o755);
        let folder = plan
            .directory("move-folder", node, WORK, 0o700)
            .after([&parent]);
        [
            plan.file(
                "move-program",
                node,
                file(PROGRAM).content(include_str!("move.sh")).mode(0o700),
            ),
            plan.file(
                "move-note",
                node,
                file(format!("{WORK}/addresses")).content(text),
            )
            .after([&folder]),
        ]
    }

    fn write(&self, node: &Node, plan: &mut Plan) -> Planned {
        let mounted = self.mounted(node);
        let lines = Vec::from_iter(
            mounted
                .iter()
                .map(|(layout, path)| mounting::rewrite_fstab(layout, node, path, plan)),
        );
        let mut argv = vec![PROGRAM, "write"];
        // Otherwise, the node keeps serving, and its mounts learn the new address from glusterd.
        if self.moves.len() > 1 || self.moves.values().any(|it| *it == node.address) {
            argv.push(arcus_sdk::DISK_DIRECTORY);
            argv.extend(mounted.first().map(|(_, path)| *path));
        }
        plan.job("move", node, argv)
            .until(
                [moves::ask(&self.layouts[0]).on(node)],
                "its files have the new addresses",
                10,
            )
            .title("give GlusterFS the new addresses")
            .disrupts(Disruption::Outage)
            .after(&lines)
            // The old pods of a fenced node must have ended before the bricks accept its new address.
            .needs_anywhere(milestone::KUBERNETES_INITIALISED)
            .needs_anywhere(milestone::AGENT_RUNNING)
    }
}

/// Evaluates `move` and `finish-move`.
pub fn has_run(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case
        .query("hosts")?
        .text()
        .lines()
        .any(|it| it == "written")
        == (case.verb() == "move")
    {
        true => met(),
        false => unmet("the move has not come so far"),
    }
}
