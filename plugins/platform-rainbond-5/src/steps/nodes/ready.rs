//! Checks and backups before a manager joins. Once registered in etcd, it counts for the majority, even if it never runs.

use crate::config::{Config, paths, role};
use crate::facts::bootstrap::{BootstrapNode, Stage};
use crate::facts::etcd;
use crate::facts::etcd_cluster::{self, EtcdCluster, Other};
use crate::facts::grctl::{self, Listed};
use arcus_sdk::prelude::*;

/// Number of writes in the disk test, each with its own sync.
const WRITES: u32 = 200;
/// Maximum time per write. With slower disks an etcd member falls behind, because its heartbeat is 100 ms.
const WRITE_MS: f64 = 50.0;
/// Maximum difference of clocks. etcd warns above it; Rainbond considers nodes lost at 30 s.
const SKEW_MS: i64 = 1000;
/// Free space for the member's data and the images of its services, in bytes.
const ROOM: u64 = 2 << 30;

/// Whether applications run, which a failure would put at risk. Assumed if an unfinished join hides the list of nodes.
pub fn in_use(bootstrap: &BootstrapNode<'_>, etcd_cluster: &EtcdCluster<'_>) -> bool {
    let hidden = !matches!(bootstrap.nodes, Known(_)) && !etcd_cluster.half_joined().is_empty();
    hidden
        || bootstrap.stage == Stage::Done
            && bootstrap.nodes.is_known_and(|nodes: &Vec<Listed>| {
                nodes.iter().any(|node| {
                    node.roles.contains(&role::Role::Compute) && node.status.is_in_service()
                })
            })
}

/// Port of the registry on the first manager, from which a node gets the images of its services.
const IMAGES: u16 = 443;

/// Plans the checks. Returns the steps after which the manager may be added.
pub fn plan(
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    other: &Other<'_>,
    after: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let (node, home) = (other.node, &other.facts.home);
    // The test must write to the disk that etcd will use.
    let path = paths::DISK_TESTS[usize::from(!home.is_known_and(Option::is_some))];
    let argv = [
        "dd".to_owned(),
        "if=/dev/zero".into(),
        format!("of={path}"),
        "bs=2048".into(),
        format!("count={WRITES}"),
        "oflag=dsync".into(),
    ];
    let disk_test = plan
        .job("disk-test", node, argv)
        .until(
            [probe::job(format!("disk-test:{}", node.name)).on(node)],
            "the disk is fast enough for etcd",
            5,
        )
        .title("test how fast the disk is")
        .timeout_s(120)
        .known(home)
        .after(after);

    let requests = vec![
        etcd::ask_members(bootstrap.node).on(bootstrap.node),
        probe::query("etcd-health", []).on(bootstrap.node),
        probe::reach(node.address.as_str(), 2380).on(bootstrap.node),
        probe::reach(bootstrap.node.address.as_str(), 2379).on(node),
        probe::reach(bootstrap.node.address.as_str(), 2380).on(node),
        probe::clock().on(node),
        probe::clock().on(bootstrap.node),
        probe::query("room", []).on(node),
        probe::reach(bootstrap.node.address.as_str(), IMAGES).on(node),
    ];
    let expect = format!("{} can join etcd", node.name);
    // etcd may need time after the previous member joined.
    let ready = plan
        .wait("ready", node, requests, &expect, 60)
        .group(etcd_cluster::MEMBERSHIP)
        .after([&disk_test]);
    if !in_use(bootstrap, etcd_cluster) {
        return vec![ready];
    }
    backup(bootstrap, etcd_cluster, node, &ready, plan)
}

/// Deletes the files of the disk test.
pub fn clear(other: &Other<'_>, joins: bool, plan: &mut Plan) {
    let files = paths::DISK_TESTS.iter().zip(&other.facts.disk_tests);
    for (number, (path, left)) in files.enumerate() {
        if joins || left.is_known_and(Option::is_some) {
            let verb = ["delete-disk-test", "delete-disk-test-beside"][number.min(1)];
            plan.absent(verb, other.node, *path)
                .title("delete the file of the disk test")
                .known(left);
        }
    }
}

/// Backs up etcd and the console's database on the first manager, and copies both to the local machine.
fn backup(
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    node: &Node,
    ready: &Planned,
    plan: &mut Plan,
) -> Vec<Planned> {
    let folder = plan
        .directory("backup-folder", bootstrap.node, paths::BACKUP, 0o700)
        .about(node)
        .title("create a folder for backups")
        .after([ready]);
    let job = |what: &str| probe::job(format!("{what}:{}", node.name)).on(bootstrap.node);
    let snapshot = plan
        .job(
            "snapshot",
            bootstrap.node,
            [
                "env",
                "ETCDCTL_API=3",
                "etcdctl",
                "snapshot",
                "save",
                paths::SNAPSHOT,
            ],
        )
        .until(
            [
                job("snapshot"),
                probe::query("snapshot-fresh", []).on(bootstrap.node),
            ],
            "there is a recent snapshot of etcd",
            10,
        )
        .about(node)
        .title(format!(
            "save a snapshot of etcd before {} joins",
            node.name
        ))
        .timeout_s(300)
        .after([&folder]);
    let mut kept = vec![
        plan.fetch(
            "keep-snapshot",
            bootstrap.node,
            paths::SNAPSHOT,
            format!("etcd-before-{}.db", node.name),
        )
        .about(node)
        .until(
            [probe::query("snapshot-fresh", []).on(bootstrap.node)],
            "the snapshot is recent",
            10,
        )
        .after([&snapshot]),
    ];
    // The operator backs up an external database.
    if etcd_cluster.database.is_known_and(Option::is_some) {
        let dump = plan
            .job(
                "dump",
                bootstrap.node,
                [
                    "docker",
                    "exec",
                    "-i",
                    "rbd-db",
                    "mysqldump",
                    "--all-databases",
                    "--single-transaction",
                    "--result-file=/tmp/arcus-console.sql",
                ],
            )
            .until([job("dump")], "the dump is finished", 5)
            .about(node)
            .title(format!(
                "dump the console's database before {} joins",
                node.name
            ))
            .timeout_s(1800)
            .after([&folder]);
        let copied = plan
            .command(
                "copy-dump",
                bootstrap.node,
                ["docker", "cp", "rbd-db:/tmp/arcus-console.sql", paths::DUMP],
            )
            .until(
                [
                    job("dump"),
                    probe::query("dump-fresh", []).on(bootstrap.node),
                ],
                "there is a recent dump on the node",
                10,
            )
            .about(node)
            .title("copy the dump out of its container")
            .after([&dump]);
        kept.push(
            plan.fetch(
                "keep-dump",
                bootstrap.node,
                paths::DUMP,
                format!("console-before-{}.sql", node.name),
            )
            .about(node)
            .until(
                [probe::query("dump-fresh", []).on(bootstrap.node)],
                "the dump is recent",
                10,
            )
            .after([&copied]),
        );
    }
    kept
}

/// Evaluates `disk-test`.
pub fn disk_is_fast_enough(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.job()? {
        None => unmet("the disk test has not run"),
        Some(job) if job.running => unmet("the disk test is running"),
        Some(job) => {
            let output = job.text();
            match (job.status, seconds(&output)) {
                (Some(0), Some(seconds)) => {
                    let each = seconds * 1000.0 / f64::from(WRITES);
                    if each <= WRITE_MS {
                        return met();
                    }
                    let message = format!(
                        "{} needs {each:.0} ms to write 2 kB to its disk, and etcd needs less than {WRITE_MS:.0} ms",
                        case.subject()
                    );
                    will_fail(problem("rainbond.slow-disk", message).help("use a faster disk for /opt/rainbond; the next `arcus apply` repeats the test"))
                }
                _ => unmet(format!(
                    "the disk test failed: {}",
                    grctl::last_line(&output).unwrap_or_else(|| "nothing".into())
                )),
            }
        }
    }
}

/// Parses `... copied, 0.0107 s, 38 MB/s`.
fn seconds(output: &str) -> Option<f64> {
    let rest = output
        .lines()
        .rev()
        .find_map(|line| line.split_once("copied, "))?
        .1;
    rest.split(" s").next()?.trim().parse().ok()
}

/// Evaluates `ready`.
pub fn is_ready(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    let members = etcd::members(case.query("etcd-members")?);
    // Already registered: by hand, or by an earlier attempt.
    if members
        .as_ref()
        .is_ok_and(|members| members.iter().any(|member| member.is(&node.address)))
    {
        return met();
    }
    if !etcd::is_healthy(case.query("etcd-health")?) {
        return unmet("etcd is not healthy, so no member can be added");
    }
    if let Err(why) = members {
        return unmet(why);
    }
    // The first request asks the first manager.
    let first = case.raw(0).and_then(|(it, _)| cluster.node(&it.node));
    let Some(first) = first else {
        return unmet("the first manager is unknown");
    };
    let reach = |to: &Node, port| case.fact(probe::reach(to.address.as_str(), port));
    for (to, port, must_be_free) in [
        (node, 2380, true),
        (first, 2379, false),
        (first, 2380, false),
    ] {
        let what = match must_be_free {
            true => format!("port {port} of {} from the first manager", node.name),
            false => format!("port {port} of the first manager"),
        };
        match reach(to, port)? {
            Reachability::Open if must_be_free => {
                return unmet(format!("another program already uses {what}"));
            }
            Reachability::Open => {}
            // The port is free, and the network lets the connection through.
            Reachability::Refused if must_be_free => {}
            Reachability::Refused => return unmet(format!("{what} refuses connections")),
            Reachability::Silent => {
                return unmet(format!(
                    "{what} does not answer: a firewall may drop the packets"
                ));
            }
        }
    }
    let (own, other) = (clock(case, node)?, clock(case, first)?);
    let apart = (own.offset_ms - other.offset_ms).abs();
    let error = i64::from(own.error_ms) + i64::from(other.error_ms);
    if apart > SKEW_MS + error {
        let message = format!(
            "the clocks of {} and the first manager differ by {apart} ms",
            node.name
        );
        return will_fail(
            problem("rainbond.clocks", message)
                .help("use the same time servers on both, then run `arcus apply` again"),
        );
    }
    match free(case.query("room")?) {
        Some(free) if free < ROOM => {
            let message = format!(
                "/opt on {} has {} MiB free, but a manager needs {} MiB",
                node.name,
                free >> 20,
                ROOM >> 20
            );
            return will_fail(
                problem("rainbond.no-room", message)
                    .help("free some space, then run `arcus apply` again"),
            );
        }
        Some(_) => {}
        None => return unmet("the free space of /opt is unknown"),
    }
    match reach(first, IMAGES)? {
        Reachability::Open => met(),
        Reachability::Refused => unmet(format!(
            "port {IMAGES} of the first manager, from which {} gets its images, refuses connections",
            node.name
        )),
        Reachability::Silent => unmet(format!(
            "port {IMAGES} of the first manager, from which {} gets its images, does not answer: a firewall may drop the packets",
            node.name
        )),
    }
}

fn clock<'a>(case: &Case<'a>, node: &Node) -> GoalResult<&'a Clock> {
    let request = probe::clock().on(node);
    let is_it = |place: &usize| case.raw(*place).is_some_and(|(it, _)| *it == request);
    case.get((0..case.len()).find(is_it).unwrap_or(case.len()))
}

/// Parses the last line of `df -Pk`. Returns bytes.
fn free(output: &Output) -> Option<u64> {
    let text = output.text();
    let fields: Vec<&str> = text.lines().last()?.split_whitespace().collect();
    Some(fields.get(3)?.parse::<u64>().ok()? * 1024)
}

/// Evaluates `snapshot`, `dump` and `copy-dump`: the job, then the age of its file.
pub fn is_backed_up(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.job()? {
        None => return unmet("the backup has not started"),
        Some(job) if job.running => return unmet("the backup is running"),
        Some(job) if job.status != Some(0) => {
            return unmet(
                grctl::last_line(&job.text())
                    .unwrap_or_else(|| "the backup failed and printed nothing".into()),
            );
        }
        Some(_) => {}
    }
    let ages = case.answers(|it| matches!(it.probe, Probe::Query(_)));
    ages.into_iter().try_for_each(|(_, age)| fresh(age?))
}

/// Evaluates `keep-snapshot` and `keep-dump`.
pub fn is_fresh(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    fresh(case.get::<Output>(0)?)
}

/// `find -mmin` prints only young files.
fn fresh(output: &Output) -> GoalResult {
    if output.text().trim().is_empty() {
        unmet("there is no backup from the last 30 minutes")
    } else {
        met()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_output_of_dd_and_df() {
        assert_eq!(
            seconds(
                "200+0 records in\n200+0 records out\n409600 bytes (410 kB, 400 KiB) copied, 0.0107 s, 38 MB/s\n"
            ),
            Some(0.0107)
        );
        assert_eq!(seconds("dd: failed to open"), None);
        let output = |text: &str| Output {
            status: 0,
            stdout: text.into(),
            stderr: vec![],
            truncated: false,
        };
        assert_eq!(
            free(&output(
                "Filesystem 1024-blocks Used Available Capacity Mounted on\noverlay 100 40 60 40% /\n"
            )),
            Some(60 << 10)
        );
        assert_eq!(free(&output("")), None);
    }
}
