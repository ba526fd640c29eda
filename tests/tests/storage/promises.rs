//! The two promises that matter most: a volume never has two writers, and a claim returns from its backup.
//!
//! CI plays these scenes in `kubernetes`. The long test `fencing` shows that each one fails with a planted fault.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{Node, NodeSpec, World, backups, nodes_of, wait_until};
use arcus_tests::{Checkout, bare, root};

const LIMIT: Duration = Duration::from_secs(600);
/// How long an old writer gets to show itself.
pub const OVERLAP: Duration = Duration::from_secs(5);
/// Cuts a node off from the API. Its pods continue, and still reach the storage.
pub const CUT_API: &str = "iptables -I OUTPUT -p tcp --dport 6443 -j DROP";
pub const RESTORE_API: &str = "iptables -D OUTPUT -p tcp --dport 6443 -j DROP";
/// The messages of broken promises.
pub const TWO_WRITERS: &str = "two writers overlap";
pub const OTHER_FILES: &str = "the restored files differ";

/// MariaDB and its Service; then the writer, which takes no locks, with its claim.
pub const WRITERS: &str = include_str!("../../cases/writers.yaml");

const CLAIM: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: orders }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
";
const POD: &str = "
apiVersion: v1
kind: Pod
metadata:
  name: orders
  labels: { app: orders }
  annotations: { arcus/before-backup: 'cat /files/old/* > /files/dump' }
spec:
  terminationGracePeriodSeconds: 1
  securityContext: { runAsUser: 1001 }
  volumes: [{ name: files, persistentVolumeClaim: { claimName: orders } }]
  containers: [{ name: orders, image: busybox, command: [sleep, infinity], volumeMounts: [{ name: files, mountPath: /files }] }]
";

/// The bare nodes of `examples/kubernetes`, a machine for backups, and these others by the last part of their address.
pub fn lab(others: &[(&str, u8)]) -> Result<World> {
    let mut nodes = nodes_of(&example())?;
    nodes.push(backups::machine());
    for (name, last) in others {
        nodes.push(NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, *last)).like(nodes[0].system));
    }
    bare(&nodes, |options| options)
}

pub fn example() -> PathBuf {
    root().join("examples/kubernetes/cluster.yaml")
}

/// Starts the server for backups, adds it to the cluster file, and applies that.
pub fn add_backups(world: &World, checkout: &Checkout<'_>) -> Result<()> {
    backups::start_server(world)?;
    checkout.write(&(checkout.text()? + backups::SECTION))?;
    checkout.applied(&[&backups::password(world)?], LIMIT)
}

/// The nodes of the example.
pub fn members(world: &World) -> Vec<Node<'_>> {
    let mut nodes = world.nodes();
    nodes.retain(|node| ["k1", "k2", "k3"].contains(&node.name()));
    nodes
}

/// The writer with its claim.
pub fn writer() -> Result<&'static str> {
    WRITERS.splitn(3, "---\n").nth(2).context("no writer")
}

/// Sends a statement from this machine to the MariaDB at the virtual address.
pub fn sql(client: &Node<'_>, address: Ipv4Addr, statement: &str) -> Result<String> {
    client.sh(&format!(
        "timeout 30 mariadb --no-defaults --connect-timeout=10 -N -h {address} -P 13306 -e '{statement}'"
    ))
}

/// A file that is being written always seems to need healing, so `verify` needs this.
pub fn stop_the_writers(users: &Users<'_>) -> Result<()> {
    users.until(
        "delete deployment/writer statefulset/database --ignore-not-found",
        |_| true,
    )?;
    let pods = "get pods -l 'app in (writer,database)' -o name";
    users.until(pods, str::is_empty).map(drop)
}

/// `e2fsck` finds no fault in this disk, which no node has mounted.
pub fn is_consistent(node: &Node<'_>, file: &str) -> Result<()> {
    has_no_fault(&node.sh(&format!("e2fsck -fn {file} 2>&1 || :"))?)
}

/// `said`: the output of `e2fsck -fn`. The agent removes `lost+found` on purpose.
pub fn has_no_fault(said: &str) -> Result<()> {
    let harmless = [
        "e2fsck 1.",
        // Also after a clean unmount, depending on the time between the last two marks of ext4.
        "MMP interval is ",
        "Pass ",
        "/lost+found not found",
        "still has errors",
        "non-contiguous",
    ];
    let is_harmless = |line: &str| line.is_empty() || harmless.iter().any(|it| line.contains(it));
    ensure!(
        said.contains("Pass 5") && said.lines().all(is_harmless),
        "{said}"
    );
    Ok(())
}

/// Stops the database, checks its disk, and starts it again.
pub fn database_is_consistent(users: &Users<'_>) -> Result<()> {
    users.until("scale statefulset database --replicas 0", |_| true)?;
    users.until("get pods -l app=database -o name", str::is_empty)?;
    is_consistent(
        &users.node,
        "/srv/arcus-disks/claims/default_data-database-0_*",
    )?;
    users.until("scale statefulset database --replicas 1", |_| true)?;
    users.runs("app=database", "").map(drop)
}

/// The node of a writer loses the API. The writer stays alive, but writes nothing after its successor has begun: also
/// when the other nodes lose the rules of the fence, and no agent restores them.
pub fn fence_stops_a_living_writer(world: &World) -> Result<()> {
    let users = Users::on(world, "k1")?;
    users.apply(writer()?)?;
    let old = world.node(&users.runs("app=writer", "")?)?;
    let users = Users::beside(world, old.name())?;
    let first = writes(&users, "")?;
    let mut others = members(world);
    others.retain(|node| node.name() != old.name());
    let on_others = |line| others.iter().try_for_each(|node| node.sh(line).map(drop));
    old.sh(CUT_API)?;
    let watch = || {
        users.runs("app=writer", old.name())?;
        writes(&users, &first)?;
        // A flush that the agent repairs.
        on_others("nft flush table inet arcus_fence")?;
        sleep(OVERLAP / 2);
        one_writer_at_a_time(&users)?;
        on_others("nft list table inet arcus_fence | grep reject")?;
        on_others("systemctl stop arcus-agent && nft flush table inet arcus_fence")?;
        sleep(2 * OVERLAP);
        // A writer that has ended would prove nothing.
        old.sh("pgrep -f 'of=/data/line[s]'")?;
        one_writer_at_a_time(&users)
    };
    let watched = watch();
    on_others("systemctl start arcus-agent")?;
    old.sh(RESTORE_API)?;
    watched?;
    users.all_have_rejoined()?;
    one_writer_at_a_time(&users)
}

/// Each line has the name of the pod that wrote it.
fn lines(users: &Users<'_>) -> Result<String> {
    users
        .node
        .sh("cat /srv/shared/claims/default_writer_*/lines")
}

/// Waits until a present pod other than `not` has written. Returns its name.
pub fn writes(users: &Users<'_>, not: &str) -> Result<String> {
    let pods = users.until(
        "get pods -l app=writer -o jsonpath='{.items[*].metadata.name}'",
        |_| true,
    )?;
    let mut found = None;
    wait_until("a line of the writer", LIMIT / 4, || {
        let lines = lines(users).unwrap_or_default();
        found = pods
            .split(' ')
            .find(|pod| *pod != not && lines.contains(pod));
        Ok(found.is_some())
    })?;
    Ok(found.unwrap_or_default().to_owned())
}

/// Fails if a writer has added a line after its successor began. Each line is the name of its writer. Returns the last one.
pub fn last_of_one_at_a_time<'a>(lines: impl Iterator<Item = &'a str>) -> Result<&'a str> {
    let mut writers: Vec<&str> = Vec::new();
    let mut late = 0;
    for line in lines {
        match writers.iter().position(|writer| *writer == line) {
            None => writers.push(line),
            Some(place) => late += usize::from(place + 1 < writers.len()),
        }
    }
    ensure!(
        late == 0,
        "{TWO_WRITERS}: an old one has added {late} lines"
    );
    Ok(writers.pop().unwrap_or("nobody"))
}

/// Fails if two writers overlap, or if the present one has written no line.
pub fn one_writer_at_a_time(users: &Users<'_>) -> Result<()> {
    let lines = lines(users)?;
    let last = last_of_one_at_a_time(lines.lines())?;
    let pods = users.until("get pods -l app=writer -o name", |_| true)?;
    ensure!(pods.contains(last), "{last} wrote last, not {pods}");
    Ok(())
}

/// Replaces the pod of the writer. If it were only deleted, the next one could start beside it on the same node.
pub fn replace_the_writer(users: &Users<'_>) -> Result<()> {
    users.until("scale deployment writer --replicas=0", |_| true)?;
    users.until("get pods -l app=writer -o name", str::is_empty)?;
    users.until("scale deployment writer --replicas=1", |_| true)?;
    users.runs("app=writer", "").map(drop)
}

/// An application writes a dump before a backup. Then its files are damaged, and lost. They return with their content, owner and mode.
pub fn claim_returns_from_its_backup(
    world: &World,
    users: &Users<'_>,
    checkout: &Checkout<'_>,
) -> Result<()> {
    let in_pod = |line: &str| {
        let words = format!("exec orders -- sh -euc 'cd /files; {line}'");
        users.until(&words, |_| true)
    };
    let files = || {
        in_pod(
            "find . -type f | sort | while read -r it; do stat -c %u:%a $it; sha256sum $it; done",
        )
    };
    users.apply(&format!("{CLAIM}---{POD}"))?;
    users.runs("app=orders", "")?;
    in_pod(
        "mkdir -p old; for n in 1 2 3; do head -c 100000 /dev/urandom > old/$n; done; chmod 600 old/2; sync old/*",
    )?;
    users.node.sh("arcus-backup now")?;
    let saved = files()?;
    ensure!(
        saved.lines().count() == 8,
        "the pod's command has written no dump: {saved}"
    );
    in_pod("rm old/1; echo damaged > old/3; touch later")?;
    users.until("delete pod orders --ignore-not-found", |_| true)?;
    // No pod starts on an empty folder in place of one that is gone.
    users
        .node
        .sh("cd /srv/arcus-disks && mv claims/default_orders_* .moved")?;
    // Other nodes remember the old name for a second, and would give the pod the folder that has moved.
    let folder = users.until(
        "get pv -o jsonpath='{.items[?(@.spec.claimRef.name==\"orders\")].spec.csi.volumeHandle}'",
        |it| !it.is_empty(),
    )?;
    wait_until("no node finds the folder", LIMIT / 10, || {
        let is_gone = format!("[ ! -e /srv/arcus-disks/claims/{folder} ]");
        Ok(members(world).iter().all(|node| node.sh(&is_gone).is_ok()))
    })?;
    users.apply(POD)?;
    users.until(
        "get events --field-selector involvedObject.name=orders",
        |all| all.contains("the folder of this volume is missing"),
    )?;
    users.until("delete pod orders --ignore-not-found", |_| true)?;
    let restore = ["restore", "--yes", "--claim", "default/orders"];
    checkout.run(&restore, LIMIT)?.code(0)?;
    users.apply(POD)?;
    users.runs("app=orders", "")?;
    let restored = files()?;
    users.until("delete pod orders --ignore-not-found", |_| true)?;
    ensure!(
        restored == saved,
        "{OTHER_FILES}:\n{restored}\nsaved:\n{saved}"
    );
    Ok(())
}

/// A claim has `ReadWriteOnce` and `ReadOnlyMany`. One node writes, and the others only read until it has stopped.
pub fn mixed_modes_have_one_writer(users: &Users<'_>) -> Result<()> {
    let pod = |name: &str, node: &str, reads: bool| {
        let pod = POD
            .replace("claimName: orders", "claimName: mixed")
            .replace("orders", name);
        let pod = pod.replace("spec:\n", &format!("spec:\n  nodeName: {node}\n"));
        users.apply(&pod.replace("/files }", &format!("/files, readOnly: {reads} }}")))
    };
    users.apply(
        &CLAIM
            .replace("orders", "mixed")
            .replace("[ReadWriteOnce]", "[ReadOnlyMany, ReadWriteOnce]"),
    )?;
    users.until("get pvc mixed", |line| line.contains("Bound"))?;
    pod("first", "k1", false)?;
    users.until("exec first -- sh -c 'echo one > /files/row'", |_| true)?;
    pod("reader", "k2", true)?;
    users.until("exec reader -- cat /files/row", |row| row == "one\n")?;
    pod("second", "k2", false)?;
    users.until(
        "get events --field-selector involvedObject.name=second",
        |all| all.contains("may only read the volume"),
    )?;
    users.until("delete pod first", |_| true)?;
    users.until("exec second -- sh -c 'echo two > /files/row'", |_| true)?;
    users
        .until("delete pod/reader pod/second --wait=false", |_| true)
        .map(drop)
}

/// A pod cannot write to a `ReadOnlyMany` claim, also after the remount of runc 1.2. The shared directory keeps ACLs.
pub fn read_only_claim_refuses_writes(users: &Users<'_>) -> Result<()> {
    let claim = CLAIM.replace("[ReadWriteOnce]", "[ReadOnlyMany]");
    users.apply(&claim.replace("orders", "fixed"))?;
    let pod = POD.replace(
        "spec:\n",
        &format!("spec:\n  nodeName: {}\n", users.node.name()),
    );
    users.apply(&pod.replace("orders", "fixed"))?;
    users.until("exec fixed -- ls /files", |_| true)?;
    // The user 1001 has no rights.
    let acl = "0x0200000001000600ffffffff02000000e903000004000400ffffffff10000400ffffffff20000400ffffffff";
    users.node.sh(&format!(
        "cd /srv/shared/claims/default_fixed_* && echo one >row && echo two >denied && \
         setfattr -n system.posix_acl_access -v {acl} denied"
    ))?;
    users.until("exec fixed -- cat /files/row", |row| row == "one\n")?;
    let denied = users
        .node
        .kubectl("exec fixed -- sh -c 'cat /files/denied 2>&1 || :'")?;
    ensure!(denied.contains("Permission denied"), "{denied}");
    let written = users.node.sh(
        "cd $(findmnt --list --noheadings --output FSROOT,TARGET | awk '/default_fixed_/ { print $2 }') && \
         mount -o remount,bind,rw . && ! touch new 2>&1",
    )?;
    ensure!(written.contains("Read-only file system"), "{written}");
    users.until("delete pod fixed", |_| true)?;
    let has_ended = "while pgrep -f 'glusterf[s] .*--read-only'; do sleep 0.2; done";
    users
        .node
        .sh(&format!("timeout 30 sh -c \"{has_ended}\""))
        .map(drop)
}
