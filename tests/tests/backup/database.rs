//! A real MariaDB under writes and a grown disk, for a cluster that is destroyed. The database returns as
//! `docs/tasks/backup-databases.md` says.

use anyhow::{Context, Result, ensure};
use arcus_lab::claim::Claim;
use arcus_lab::users::{ADDRESS, Users};
use arcus_lab::{KUBECTL, wait_until};

use crate::storage::promises;

const DUMP: &str = "mariadb-dump --socket=/tmp/socket --single-transaction --databases shop";
const CLIENT: &str = "mariadb --socket=/tmp/socket --skip-column-names";
const FIRST_ROWS: u32 = 100_000;
/// An ACL that lets the user 1001 write, and the group only read.
const ACL: &str =
    "0x0200000001000600ffffffff02000600e903000004000400ffffffff10000600ffffffff20000000ffffffff";

pub fn refuses_half_a_dump(users: &Users<'_>) -> Result<()> {
    let claim = Claim::disk(users, "slow", "32Mi")?;
    let hook = "echo first half; touch /files/begun; sleep 100; echo second half";
    (users.node).kubectl(&format!("annotate pod slow 'arcus/backup-dump={hook}'"))?;
    let saved = std::thread::scope(|scope| {
        let backup = scope.spawn(|| users.node.exec(["arcus-backup", "now"]));
        claim.sh("until [ -e begun ]; do sleep 1; done; systemctl restart kubelet")?;
        backup.join().expect("running a command does not panic")
    })?;
    let error = saved.ok().err().context("half a dump has passed")?;
    ensure!(format!("{error:#}").contains("default/slow"), "{error:#}");
    users.node.sh("! arcus-backup dump default/slow")?;
    claim.delete()
}

/// What must return after the loss of the cluster.
pub struct Saved<'u> {
    users: &'u Users<'u>,
    grown: Claim<'u>,
    committed: u32,
}

pub fn save<'u>(users: &'u Users<'u>) -> Result<Saved<'u>> {
    Ok(Saved {
        users,
        grown: grown_disk_with_an_acl(users)?,
        committed: saves_under_writes(users)?,
    })
}

impl Saved<'_> {
    /// Later scenes expect no other claims.
    pub fn check_and_delete(self) -> Result<()> {
        let users = self.users;
        let result = has_its_size_and_acl(users, &self.grown)
            .and_then(|()| loads_the_dump(users, self.committed));
        let objects = "statefulset/database service/database pvc/data-database-0";
        users.until(&format!("delete {objects} --ignore-not-found"), |_| true)?;
        users.until("get pv", |all| !all.contains("data-database-0"))?;
        result.and(self.grown.delete())
    }
}

fn grown_disk_with_an_acl<'u>(users: &'u Users<'u>) -> Result<Claim<'u>> {
    let grown = Claim::disk(users, "grown", "64Mi")?;
    grown.sh(&format!(
        "touch file; setfattr -n system.posix_acl_access -v {ACL} file"
    ))?;
    // Containers cannot enlarge a mounted ext4, so this also does the kubelet's part.
    let request = r#"{"spec":{"resources":{"requests":{"storage":"256Mi"}}}}"#;
    (users.node).kubectl(&format!("patch pvc grown -p '{request}'"))?;
    users.until("get pv", |all| {
        (all.lines()).any(|it| it.contains("default/grown") && it.contains("256Mi"))
    })?;
    let status = r#"{"status":{"capacity":{"storage":"256Mi"}}}"#;
    let words = format!("patch pvc grown --subresource status -p '{status}'");
    users.node.kubectl(&words)?;
    Ok(grown)
}

fn has_its_size_and_acl(users: &Users<'_>, grown: &Claim<'_>) -> Result<()> {
    users.until("exec grown -- ls /files/file", |_| true)?;
    let size: u32 = (grown.sh("df -m --output=size . | tail -n 1")?.trim()).parse()?;
    ensure!((200..=256).contains(&size), "the disk has {size} MiB");
    let acl = grown.sh("getfattr -n system.posix_acl_access -e hex file")?;
    ensure!(acl.contains(ACL), "{acl}");
    Ok(())
}

fn start_database(users: &Users<'_>) -> Result<()> {
    let objects = Vec::from_iter(promises::WRITERS.split("---\n").take(2));
    users.apply(&objects.join("---\n"))?;
    users.runs("app=database", "").map(drop)
}

fn sql(users: &Users<'_>, statement: &str) -> Result<String> {
    (users.node).kubectl(&format!("exec database-0 -- {CLIENT} -e '{statement}'"))
}

fn number(users: &Users<'_>, statement: &str) -> Result<u32> {
    Ok(sql(users, statement)?.trim().parse()?)
}

/// Each transaction adds the next number to two tables. Returns the number of rows before the backup.
fn saves_under_writes(users: &Users<'_>) -> Result<u32> {
    start_database(users)?;
    (users.node).kubectl(&format!(
        "annotate pod database-0 'arcus/backup-dump={DUMP}'"
    ))?;
    let table = format!("(n INT PRIMARY KEY) SELECT seq AS n FROM seq_1_to_{FIRST_ROWS}");
    sql(
        users,
        &format!(
            "CREATE DATABASE shop; USE shop; CREATE TABLE orders {table}; CREATE TABLE payments {table}"
        ),
    )?;
    let transaction = "BEGIN; INSERT INTO orders VALUES (&); INSERT INTO payments VALUES (&); COMMIT; DO SLEEP(0.2);";
    users.node.sh(&format!(
        "systemd-run --unit writer -p Restart=on-failure -p RestartSec=3 sh -c \"seq {} 999999 | sed 's/.*/{transaction}/' | \
         mariadb --no-defaults -h {ADDRESS} -P 13306 shop\"",
        FIRST_ROWS + 1
    ))?;
    let rows = || number(users, "SELECT COUNT(*) FROM shop.orders");
    wait_until("the writer", users.limit, || Ok(rows()? > FIRST_ROWS))?;
    let before = rows()?;
    users.node.sh("arcus-backup now")?;
    ensure!(rows()? > before + 10, "the writer has stopped");
    Ok(before)
}

fn loads_the_dump(users: &Users<'_>, committed: u32) -> Result<()> {
    users
        .node
        .sh("arcus-backup dump default/data-database-0 >/root/dump.sql")?;
    users
        .node
        .kubectl("delete statefulset/database pvc/data-database-0")?;
    start_database(users)?;
    users.node.sh(&format!(
        "{{ cat /root/dump.sql && echo \"SELECT 'loaded';\"; }} | {KUBECTL} exec -i database-0 -- {CLIENT} | grep -x loaded"
    ))?;
    let orders = number(users, "SELECT COUNT(*) FROM shop.orders")?;
    let payments = number(users, "SELECT COUNT(*) FROM shop.payments")?;
    let last = number(users, "SELECT MAX(n) FROM shop.orders")?;
    eprintln!("   {orders} rows; {committed} were committed before the backup");
    ensure!(
        orders >= committed && payments == orders && last == orders,
        "{orders} orders up to {last}, and {payments} payments"
    );
    Ok(())
}
