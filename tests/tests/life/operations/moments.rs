//! Backups of volumes that are being written to, and of those that are not.

use std::fs;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{claim, postgres, wait_until};

use super::parts::backup;
use crate::life::cluster::{Cluster, Member, SOON};

const BANK: &str = "{ apiVersion: v1, kind: Namespace, metadata: { name: bank, labels: { pod-security.kubernetes.io/enforce: privileged } } }";
const CLONE: &str = "/usr/local/sbin/arcus-storage-clone";
const HELD: &str = "/run/arcus-agent-held";

fn new_claim(namespace: &str, name: &str, mode: &str) -> String {
    format!(
        "{{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{ name: {name}, namespace: {namespace} }}, \
         spec: {{ accessModes: [ReadWrite{mode}], resources: {{ requests: {{ storage: 4Gi }} }} }} }}"
    )
}

/// The last line of the list for a claim must have no mark.
fn is_unmarked(cluster: &Cluster<'_>, claim: &str) -> Result<usize> {
    let listed = cluster
        .arcus(&format!("restore --list --claim {claim}"))?
        .stdout;
    ensure!(listed.trim_end().ends_with(" -"), "{listed}");
    Ok(listed.lines().count() - 1)
}

fn clean_up(cluster: &Cluster<'_>, objects: &str) -> Result<()> {
    cluster.kubectl(&format!("delete {objects} --wait=false"))?;
    let is_left = |it: &str| {
        ["bank/", "/steps", "/quiet"]
            .iter()
            .any(|name| it.contains(name))
    };
    cluster.users()?.until("get pv", |it| !is_left(it))?;
    cluster.arcus("volumes --delete-copies --yes --accept data-loss:deleted-claims")?;
    nothing_stays(cluster)
}

/// No freeze, copy or clone.
fn nothing_stays(cluster: &Cluster<'_>) -> Result<()> {
    let line = format!(
        "find {HELD} /var/lib/arcus-agent/copies -mindepth 1 2>/dev/null; grep arcus-agent-clones /proc/mounts
         ls -l /proc/$(systemctl show -P MainPID arcus-agent)/fd | grep glusterfs/; :"
    );
    for member in cluster.planes()? {
        let mut left = String::new();
        let waited = wait_until("the clean-up", Duration::from_secs(30), || {
            left = member.machine.sh(&line)?;
            Ok(left.is_empty())
        });
        waited.with_context(|| left.clone())?;
    }
    Ok(())
}

/// PostgreSQL under pgbench, without a hook: the disk is cloned, and the writers of the folder pause.
pub fn databases(cluster: &Cluster<'_>) -> Result<()> {
    let users = cluster.users()?;
    postgres::install(&cluster.planes()?.map(|it| it.machine))?;
    users.apply(BANK)?;
    let start = |name: &str| {
        users.apply(&include_str!("../../../cases/pgbench.yaml").replace("NAME", name))
    };
    let log = |name: &str, end: &str| {
        users.until(&format!("-n bank logs {name} -c postgres"), |it| {
            it.contains(end)
        })
    };
    let kinds = [("disk", "Once"), ("folder", "Many")];
    for (name, mode) in kinds {
        users
            .apply(&new_claim("bank", name, mode))
            .and_then(|()| start(name))?;
    }
    kinds
        .iter()
        .try_for_each(|it| log(it.0, "running").map(drop))?;
    let mut ids = Vec::new();
    for _ in 0..5 {
        ids.push(backup(cluster, " --namespace bank")?);
        kinds
            .iter()
            .try_for_each(|it| is_unmarked(cluster, &format!("bank/{}", it.0)).map(drop))?;
    }
    let ways = users.node.sh("arcus-backup restic snapshots --json")?;
    ensure!(
        ["-clone\",\"bytes=4294967296\"", "-copy\""]
            .iter()
            .all(|it| ways.matches(it).count() >= 5),
        "{ways}"
    );
    cluster.kubectl("-n bank delete pods --all")?;
    for (name, _) in kinds {
        for (number, id) in ids.iter().enumerate() {
            cluster.arcus(&format!(
                "restore --yes --claim bank/{name} --from {id} --into {name}-{number}"
            ))?;
            start(&format!("{name}-{number}"))?;
        }
    }
    for (name, _) in kinds {
        let mut counts = Vec::new();
        for number in 0..ids.len() {
            let pod = format!("{name}-{number}");
            users.until(
                &format!("-n bank get pod {pod} -o jsonpath={{.status.phase}}"),
                |it| ["Succeeded", "Failed"].contains(&it),
            )?;
            let said = log(&pod, "")?;
            let count = said.trim().strip_prefix("balances: 1, transactions: ");
            counts.push(
                count
                    .with_context(|| format!("{pod}: {said}"))?
                    .parse::<u64>()?,
            );
        }
        eprintln!("          transactions in the backups of the {name}: {counts:?}");
        ensure!(
            counts[0] > 0 && counts.is_sorted_by(|one, next| one < next),
            "{counts:?}"
        );
    }
    clean_up(cluster, "namespace bank")
}

/// Starts `in-step.sh` on two disks of one pod: four of its eight folders are on the second one.
fn start_steps(cluster: &Cluster<'_>, node: &Member<'_>) -> Result<()> {
    let users = cluster.users()?;
    let script =
        "mkdir -p /second/5 /second/6 /second/7 /second/8; ln -sf /second/* /first; set -- /first\n"
            .to_owned() + include_str!("../../../cases/in-step.sh");
    let mount = |name: &str| serde_json::json!({ "name": name, "mountPath": format!("/{name}") });
    let volume = |name: &str| serde_json::json!({ "name": name, "persistentVolumeClaim": { "claimName": format!("steps-{name}") } });
    let pod = serde_json::json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "steps" },
        "spec": {
            "nodeName": node.name, "terminationGracePeriodSeconds": 0, "volumes": [volume("first"), volume("second")],
            "containers": [{ "name": "steps", "image": "busybox", "command": ["sh", "-c", script], "volumeMounts": [mount("first"), mount("second")] }],
        },
    });
    for name in ["steps-first", "steps-second"] {
        users.apply(&new_claim("default", name, "Once"))?;
    }
    users.apply(&pod.to_string())?;
    users
        .until("exec steps -- cat /first/8/n", |it| !it.is_empty())
        .map(drop)
}

/// Brings a path of a claim's last backup to this machine.
fn fetch(cluster: &Cluster<'_>, claim: &str, path: &str) -> Result<PathBuf> {
    let out = tempfile::tempdir_in(cluster.checkout.folder())?.keep();
    cluster.arcus(&format!(
        "restore --claim {claim} --path {path} --out {}",
        out.display()
    ))?;
    Ok(out.join(path))
}

/// Saves both disks, and compares them with a power loss. `way`: the end of the tag `run`.
fn is_in_step(cluster: &Cluster<'_>, way: &str) -> Result<()> {
    let before: u64 = cluster.kubectl("exec steps -- cat /first/8/n")?.parse()?;
    let said = cluster.arcus("backup --claim steps-first")?.stderr;
    is_unmarked(cluster, "steps-second").context(said)?;
    // A disk is a tree of files, or one archive. A copy has the same time as the snapshot that it replaces.
    let saved = (cluster.users()?.node).sh(&format!(
        r#"set -e; rm -rf /root/saved; mkdir /root/saved; cd /root/saved
        for disk in first second; do
          id=$(arcus-backup restic snapshots --tag disk --json | grep -o "steps-$disk[^}}]*" | grep -e '-{way}"' | tail -n 1 | sed 's/.*"short_id":"//; s/".*//')
          arcus-backup restic restore --quiet "$id" --target $PWD/$disk >/dev/null
          if [ -e $disk/files.tar ]; then tar -xf $disk/files.tar -C $disk; else mv $disk/claims/*/* $disk; fi
        done
        for it in first/[1-4] second/[5-8]; do echo $(cat $it/n) $(md5sum <$it/bulk); done; rm -r /root/saved"#
    ))?;
    let live = cluster
        .kubectl("exec steps -- sh -c 'for it in /first/[1-8]; do md5sum <$it/bulk; done'")?;
    let mut numbers = Vec::new();
    for (saved, live) in saved.lines().zip(live.lines()) {
        let (number, sum) = saved.split_once(' ').context("no sum")?;
        ensure!(sum.get(..32) == live.get(..32), "{saved}, and not {live}");
        numbers.push(number.parse::<u64>()?);
    }
    ensure!(numbers.len() == 8, "{saved}");
    let is_one_moment =
        numbers.is_sorted_by(|one, next| one >= next) && numbers[0] - numbers[7] <= 1;
    ensure!(
        is_one_moment && numbers[7] >= before,
        "{numbers:?}, after {before}"
    );
    Ok(())
}

fn end_steps(cluster: &Cluster<'_>) -> Result<()> {
    clean_up(cluster, "pod/steps pvc/steps-first pvc/steps-second")
}

/// The brick of the node that saves has missed writes. Then no server can clone.
pub fn beside_healing(cluster: &Cluster<'_>) -> Result<()> {
    let planes = cluster.planes()?;
    let [saver, writer, _] = &planes;
    start_steps(cluster, writer)?;
    is_in_step(cluster, "clone")?;
    let brick = "pkill -KILL -f 'brick-name /dat[a]/brick-shards'";
    saver
        .machine
        .sh(&format!("systemctl stop arcus-bricks && {brick}"))?;
    sleep(Duration::from_secs(3));
    let outdated = writer.machine.sh(&format!(
        "cd /srv/arcus-disks/claims && {CLONE} inspect *steps-first*"
    ))?;
    ensure!(outdated.contains("\"outdated\":[\""), "{outdated}");
    is_in_step(cluster, "clone")?;
    saver.machine.sh("systemctl start arcus-bricks")?;
    // While it heals, the lab's storage can be too slow for a freeze.
    let bricks = planes.each_ref().map(|it| it.machine);
    cluster.users()?.heals(&bricks)?;
    on_planes(cluster, &format!("mv {CLONE} /root/clone"))?;
    is_in_step(cluster, "copy")?;
    on_planes(cluster, &format!("mv /root/clone {CLONE}"))?;
    end_steps(cluster)
}

fn on_planes(cluster: &Cluster<'_>, line: &str) -> Result<()> {
    (cluster.planes()?.iter()).try_for_each(|it| it.machine.sh(line).map(drop))
}

/// The shards are on two file systems of each node. Then the backup and the agent die in a freeze, and a server hangs.
pub fn in_two_sets(cluster: &Cluster<'_>) -> Result<()> {
    let [saver, writer, _] = cluster.planes()?;
    start_steps(cluster, &writer)?;
    saver
        .machine
        .sh("ls /bricks/2/brick-shards/.shard/*.* && ls /data/brick-shards/.shard/*.*")?;
    is_in_step(cluster, "clone")?;
    let slow = format!(
        "cp {CLONE} /root/clone && sed -i '2a case \"$*\" in make*steps*) sleep 4; esac' {CLONE}"
    );
    on_planes(cluster, &slow)?;
    for (victim, kill) in [
        (&saver, ":"),
        (
            &saver,
            "pkill -KILL -f 'arcus-backup no[w]|arcus-agent rea[d]'",
        ),
        (&writer, "systemctl kill --signal KILL arcus-agent"),
    ] {
        (saver.machine).sh("systemd-run --unit frozen --collect arcus-backup now")?;
        let is_frozen = format!(
            "ls -l {HELD} | grep -q $(basename $(dirname {}))",
            claim::mount_of(&cluster.users()?, "steps-first")?.replace('*', "x")
        );
        wait_until("a freeze", SOON, || {
            Ok(writer
                .machine
                .sh(&format!(
                    "for _ in $(seq 200); do {is_frozen} && exit; sleep 0.05; done; false"
                ))
                .is_ok())
        })?;
        victim.machine.sh(kill)?;
        // A freeze that did not end by itself would last as long as the slow server.
        let mount = claim::mount_of(&cluster.users()?, "steps-first")?;
        writer
            .machine
            .sh(&format!("cd {mount} && timeout -s KILL 2.5 touch probe"))?;
        saver.machine.sh("systemctl stop frozen; :")?;
    }
    on_planes(cluster, &format!("mv /root/clone {CLONE}"))?;
    backup(cluster, "")?;
    let state =
        cluster.kubectl("-n arcus-system get configmap state -o jsonpath='{.data.last-fences}'")?;
    ensure!(!state.contains(&writer.name), "a fence: {state}");
    end_steps(cluster)
}

/// Writes to a mapped page whenever the file /run/next appears. That of the folder reaches the storage only with a sync.
const MAPPER: &str = "import mmap, os, time
pages = [mmap.mmap(os.open(it + '/mapped', os.O_RDWR), 0) for it in os.sys.argv[1:]]
while True:
    if os.path.exists('/run/next'):
        for page in pages: page[0] += 1
        pages[1].flush()
        os.remove('/run/next')
    time.sleep(0.1)";

/// Neither a writer that keeps size and mtime, nor one that uses `mmap`, leaves a volume with its old snapshot.
pub fn unchanged(cluster: &Cluster<'_>) -> Result<()> {
    let (users, [_, writer, _]) = (cluster.users()?, cluster.planes()?);
    let names = ["quiet-disk", "quiet-folder"];
    for (name, mode) in names.into_iter().zip(["Once", "Many"]) {
        users.apply(&new_claim("default", name, mode))?;
        let volumes = format!("[{{ name: a, persistentVolumeClaim: {{ claimName: {name} }} }}]");
        users.apply(&format!(
            "{{ apiVersion: v1, kind: Pod, metadata: {{ name: {name}, labels: {{ app: {name} }} }}, spec: {{ nodeName: {}, terminationGracePeriodSeconds: 0, \
             volumes: {volumes}, containers: [{{ name: a, image: busybox, command: [sleep, infinity], volumeMounts: [{{ name: a, mountPath: /a }}] }}] }} }}",
            writer.name
        ))?;
        users.runs(&format!("app={name}"), "")?;
    }
    let mounts = names
        .iter()
        .map(|it| claim::mount_of(&users, it))
        .collect::<Result<Vec<_>>>()?
        .join(" ");
    let in_each = |line: &str| {
        writer.machine.sh(&format!(
            "set -e; for it in {mounts}; do cd $it; {line}; done"
        ))
    };
    in_each("mkdir d; printf 0 >d/mapped; printf old >d/same")?;
    fs::write(writer.machine.path("/root/mapper.py")?, MAPPER)?;
    let folders = mounts.replace("/mount", "/mount/d");
    writer.machine.sh(&format!(
        "touch /run/next; systemd-run --unit mapper --collect python3 /root/mapper.py {folders}"
    ))?;
    let settle = || sleep(Duration::from_secs(100));
    let save = || {
        backup(cluster, "")?;
        names
            .iter()
            .map(|it| is_unmarked(cluster, it))
            .collect::<Result<Vec<_>>>()
    };
    let has = |file: &str, text: &str| {
        names.iter().try_for_each(|name| {
            let found = fs::read_to_string(fetch(cluster, name, "d")?.join(file))?;
            ensure!(found == text, "{name} has {found:?} in {file}");
            Ok(())
        })
    };
    settle();
    let first = save()?;
    let has_more = |count: usize| {
        let now = save()?;
        let is_right = now
            .iter()
            .zip(&first)
            .all(|(now, first)| *now == first + count);
        ensure!(is_right, "snapshots: {now:?}, and at first {first:?}");
        Ok(())
    };
    has_more(0)?;
    writer.machine.sh("touch /run/next")?;
    settle();
    has_more(1)?;
    has("mapped", "2")?;
    writer.machine.sh("systemctl stop mapper")?;
    in_each(
        "touch -r d/same /run/time; printf new | dd of=d/same conv=notrunc,fsync status=none; touch -r /run/time d/same",
    )?;
    has_more(2)?;
    has("same", "new")?;
    clean_up(
        cluster,
        "pod/quiet-disk pod/quiet-folder pvc/quiet-disk pvc/quiet-folder",
    )
}
