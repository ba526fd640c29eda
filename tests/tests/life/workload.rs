//! The applications: MariaDB and the writer of the fence's tests, and a disk and a shared folder behind the Ingress.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use arcus_lab::users::get_from;
use arcus_lab::{World, backups, wait_until};

use super::cluster::{Cluster, Member, SOON};
use crate::storage::promises;

const DUMP: &str =
    "mariadb-dump --no-defaults --socket=/tmp/socket --single-transaction --databases test";

/// Stores numbers, and acknowledges each when it is synced.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Store {
    Database,
    Disk,
    Folder,
}

impl Store {
    pub const ALL: [Self; 3] = [Self::Database, Self::Disk, Self::Folder];

    pub fn write(self, world: &World, vip: Ipv4Addr, number: u64) -> Result<()> {
        match self {
            Self::Database => sql(
                world,
                vip,
                &format!("INSERT INTO test.numbers VALUES ({number})"),
            ),
            Self::Disk | Self::Folder => self.get(world, vip, &format!("write?{number}"), "stored"),
        }
        .map(drop)
    }

    /// A line for each number. In a file, the id of its writer follows it.
    pub fn read(self, world: &World, vip: Ipv4Addr) -> Result<String> {
        match self {
            Self::Database => sql(world, vip, "SELECT n FROM test.numbers"),
            Self::Disk | Self::Folder => self.get(world, vip, "read", "end"),
        }
    }

    fn get(self, world: &World, vip: Ipv4Addr, program: &str, end: &str) -> Result<String> {
        let (host, path) = (
            format!("{self:?}.example").to_lowercase(),
            format!("/cgi-bin/{program}"),
        );
        let page = world
            .in_network(|| get_from((vip, 80).into(), &host, &path, Duration::from_secs(15)))?;
        let page = page.as_ref().and_then(|it| it.strip_suffix(end));
        Ok(page
            .with_context(|| format!("{host}{path} has failed"))?
            .into())
    }
}

/// From a machine that no operation touches.
fn sql(world: &World, vip: Ipv4Addr, statement: &str) -> Result<String> {
    promises::sql(&world.node(&backups::machine().name)?, vip, statement)
}

pub fn start(cluster: &Cluster<'_>) -> Result<()> {
    cluster
        .users()?
        .apply(include_str!("../../cases/numbers.yaml"))?;
    start_database(cluster)?;
    // Nobody touches these again, so only the healer can copy them. Those of the disk fill more than one shard.
    for (pod, kib) in [("disk-0", 8192), ("deployment/folder", 8)] {
        cluster.kubectl(&format!(
            "exec {pod} -- sh -ec 'for n in $(seq 9); do mkdir -p /data/cold/$n/deep; \
             dd if=/dev/urandom of=/data/cold/$n/deep/file bs={kib}k count=1 conv=fsync; done; \
             md5sum /data/cold/*/deep/file >/data/sums; sync /data/sums'"
        ))?;
    }
    let (vip, table) = (
        cluster.vip()?,
        "CREATE TABLE IF NOT EXISTS test.numbers (n BIGINT PRIMARY KEY)",
    );
    wait_until("the table", SOON, || {
        Ok(sql(cluster.world, vip, table).is_ok())
    })
    .map(drop)
}

fn start_database(cluster: &Cluster<'_>) -> Result<()> {
    let (users, labels) = (cluster.users()?, "metadata: { labels: { app: database }");
    let with_hook = format!("{labels}, annotations: {{ arcus/backup-dump: {DUMP} }}");
    users.apply(&promises::WRITERS.replace(labels, &with_hook))?;
    users.runs("app=database", "").map(drop)
}

/// Follows `docs/tasks/backup-databases.md`. `saved`: when the backup began.
pub fn load_dump(cluster: &Cluster<'_>, saved: u64) -> Result<()> {
    let node = cluster.users()?.node;
    node.sh("umask 077 && arcus-backup dump default/data-database-0 >/root/dump.sql")?;
    cluster.kubectl("delete statefulset/database pvc/data-database-0 --ignore-not-found")?;
    cluster.ledger.roll_back(Store::Database, saved);
    start_database(cluster)?;
    let said = node.sh(&format!(
        "{{ cat /root/dump.sql && echo \"SELECT 'loaded';\"; }} | {} exec -i database-0 -- mariadb --no-defaults --socket=/tmp/socket -N",
        arcus_lab::KUBECTL
    ))?;
    ensure!(said == "loaded\n", "{said}");
    Ok(())
}

/// Moves all pods that need a fence to this node.
pub fn move_to(cluster: &Cluster<'_>, Member { name, .. }: &Member<'_>) -> Result<()> {
    let (users, others) = (
        cluster.users()?,
        format!("-l kubernetes.io/hostname!={name}"),
    );
    cluster.kubectl(&format!("cordon {others}"))?;
    cluster.kubectl(&format!(
        "delete pods -l 'app in (database,disk,writer)' --field-selector spec.nodeName!={name}"
    ))?;
    for app in ["database", "disk", "writer"] {
        ensure!(
            users.runs(&format!("app={app}"), "")? == *name,
            "{app} has not moved"
        );
    }
    // If a power loss hits Kubernetes while it removes the taint of a cordon, it tries again only after five minutes.
    wait_until("the end of the cordons", SOON, || {
        cluster.kubectl(&format!("uncordon {others}"))?;
        Ok(!cluster
            .kubectl("get nodes -o jsonpath='{.items[*].spec}'")?
            .contains("unschedulable"))
    })
    .map(drop)
}

/// Waits until the node is fenced, and its pods run elsewhere.
pub fn fails_over(cluster: &Cluster<'_>, lost: &Member<'_>) -> Result<()> {
    let begun = Instant::now();
    cluster.wait_for_phase(&lost.name, "fenced")?;
    for app in ["disk", "database", "writer"] {
        cluster.users()?.runs(&format!("app={app}"), &lost.name)?;
        eprintln!(
            "          {:>4} s  until {app} runs elsewhere",
            begun.elapsed().as_secs()
        );
    }
    Ok(())
}
