//! Faults that leave most processes running. `status --health` or `verify` must name each cause, and their advice must work.

use std::net::UdpSocket;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{KUBECTL, wait_until};
use arcus_tests::Ended;

use super::maintenance::APPLY;
use crate::life::cluster::{Cluster, Member, SOON};

const HEALTH: &str = "status --health";
const VERIFY: &str = "verify --no-wait";

/// Repeats a command until it says this.
fn until(cluster: &Cluster<'_>, line: &str, says: &str) -> Result<Ended> {
    let mut last = None;
    let waited = wait_until(says, SOON, || {
        let ended = last.insert(cluster.try_arcus(line)?);
        Ok(ended.stdout.contains(says))
    });
    let last = last.context("it has not run")?;
    waited.with_context(|| last.stdout.clone())?;
    Ok(last)
}

/// The checks of `verify` must show one cause in few lines, besides the warning about the lab's old version.
pub fn is_short(cluster: &Cluster<'_>, cause: &str) -> Result<Ended> {
    let verified = until(cluster, VERIFY, cause)?.code(6)?;
    let text = &verified.stdout;
    let causes = ["failed ", "pending ", "unknown "];
    let shown = text
        .lines()
        .filter(|line| causes.iter().any(|it| line.starts_with(it)));
    ensure!(shown.count() == 1 && text.lines().count() <= 12, "{text}");
    Ok(verified)
}

/// The commands in the help of the check that says this.
fn advised(text: &str, says: &str) -> Result<Vec<String>> {
    let mut lines = text.lines().skip_while(|it| !it.contains(says));
    let help = lines.find(|it| it.trim_start().starts_with("help: "));
    let commands = help
        .with_context(|| format!("no help for `{says}`: {text}"))?
        .split('`');
    Ok(Vec::from_iter(
        commands
            .skip(1)
            .step_by(2)
            .map(|it| it.replacen("kubectl", KUBECTL, 1)),
    ))
}

fn on_planes(cluster: &Cluster<'_>, line: &str) -> Result<()> {
    (cluster.planes()?.iter()).try_for_each(|it| it.machine.sh(line).map(drop))
}

pub fn no_false_alarm(cluster: &Cluster<'_>) -> Result<()> {
    (0..100).try_for_each(|_| cluster.arcus(HEALTH).map(drop))
}

pub fn hide_bricks(cluster: &Cluster<'_>) -> Result<()> {
    let [.., Member { name, machine }] = cluster.planes()?;
    machine.sh(
        "nft 'add table inet other; add chain inet other in { type filter hook input priority 0; }; \
         add rule inet other in iifname != lo tcp dport 49152-60999 ct direction original drop'",
    )?;
    let says = format!("no other node reaches the bricks of {name}");
    until(cluster, HEALTH, &says)?
        .code(6)?
        .says("allow the TCP ports")?;
    (cluster.arcus("repair --yes")?)
        .says("but the cluster is not healthy")?
        .says(&says)?;
    machine.sh("nft delete table inet other").map(drop)
}

/// The watchdog would start the brick again. A second fault has nothing to do with it.
pub fn stop_brick(cluster: &Cluster<'_>) -> Result<()> {
    let [_, other, Member { name, machine }] = cluster.planes()?;
    machine.sh("pkill -STOP -f /usr/local/sbin/arcus-brick[s] && pkill -KILL -f -- '--brick-name /data/bric[k] '")?;
    is_short(cluster, &format!("not online: {name}"))?;
    other
        .machine
        .sh("systemctl stop arcus-certificates.timer")?;
    let verified = cluster.try_arcus(VERIFY)?.says("not online")?;
    verified.says(&format!(
        "automatic renewal of certificates: {}",
        other.name
    ))?;
    cluster.arcus(APPLY)?;
    machine
        .sh("pkill -CONT -f /usr/local/sbin/arcus-brick[s]")
        .map(drop)
}

/// Each copy blames the two others.
pub fn split_file(cluster: &Cluster<'_>) -> Result<()> {
    let (node, file) = (cluster.users()?.node, "\"it's split\"");
    let id = node.sh(&format!(
        "cd /srv/shared && echo kept >{file} && sync {file} && getfattr --only-values -n glusterfs.gfid.string {file}"
    ))?;
    on_planes(
        cluster,
        &format!(
            "cd /data/brick && for client in $(grep -Lw $(hostname -I | cut -d' ' -f1) /srv/shared/.meta/graphs/active/*-client-*/options/remote-host | cut -d/ -f7); \
             do setfattr -n trusted.afr.$client -v 0x000000010000000000000000 {file}; done"
        ),
    )?;
    // Only now, or the healer would take the first blame as the truth.
    on_planes(
        cluster,
        &format!(
            "cd /data/brick/.glusterfs/indices/xattrop && touch xattrop-{id} && ln -f xattrop-{id} {id}"
        ),
    )?;
    let says = "/it's split in the volume data cannot be read";
    let health = until(cluster, HEALTH, says)?.code(6)?;
    let (_, problems) = health.stdout.split_once("\n\n").context("no problems")?;
    node.sh(&advised(problems, says)?[0])?;
    node.sh(&format!(
        "grep kept /srv/shared/{file} && rm /srv/shared/{file}"
    ))
    .map(drop)
}

pub fn use_up_inodes(cluster: &Cluster<'_>) -> Result<()> {
    on_planes(
        cluster,
        "mount -o remount,nr_inodes=$(($(stat -f -c '%c - %d' /data) + 2)) /data",
    )?;
    (cluster.try_arcus(HEALTH)?.code(6)?)
        .says("no file can be created in /data/brick")?
        .says("enlarge the disk")?;
    on_planes(cluster, "mount -o remount,nr_inodes=1000000 /data")
}

pub fn stop_schedulers(cluster: &Cluster<'_>) -> Result<()> {
    on_planes(cluster, "rm /etc/kubernetes/manifests/kube-scheduler.yaml")?;
    until(cluster, HEALTH, "no kube-scheduler has worked")?
        .code(6)?
        .says("run `arcus apply`")?;
    cluster.arcus(APPLY).map(drop)
}

const FILLER: &str = "
apiVersion: v1
kind: Pod
metadata: { name: filler, labels: { app: filler } }
spec:
  nodeName: NODE
  priorityClassName: system-node-critical
  terminationGracePeriodSeconds: 1
  containers: [{ name: filler, image: busybox, command: [sleep, '9999'] }]";

/// Kubernetes evicts all pods but the one that has filled the disk, because that one is critical.
/// It uses no `emptyDir`, whose files the kubelet does not count on the lab's overlay file system.
pub fn fill_root_disk(cluster: &Cluster<'_>) -> Result<()> {
    let (users, [_, Member { name, machine }, _]) = (cluster.users()?, cluster.planes()?);
    users.apply(&FILLER.replace("NODE", &name))?;
    users.runs("app=filler", "")?;
    let bytes = machine.sh("echo $(($(stat -f -c '(%a - %b / 20) * %S' /)))")?;
    cluster.kubectl(&format!(
        "exec filler -- fallocate -l {} /large",
        bytes.trim()
    ))?;
    let says = "the pod default/filler has";
    until(cluster, HEALTH, says)?
        .code(6)?
        .never_says("arcus apply")?;
    users
        .node
        .sh(&advised(&is_short(cluster, says)?.stdout, says)?[0])?;
    // The kubelet reports the pressure for five more minutes.
    let taints = format!("get node {name} -o jsonpath='{{.spec.taints}}'");
    let is_over = || Ok(cluster.kubectl(&taints)?.is_empty());
    wait_until("the end of the pressure", SOON * 2, is_over)?;
    cluster
        .kubectl("delete pods -A --field-selector status.phase=Failed")
        .map(drop)
}

/// First a selector keeps both pods of CoreDNS on one node, then a taint would keep a restart from spreading them.
pub fn crowd_name_servers(cluster: &Cluster<'_>) -> Result<()> {
    const CROWDED: &str = "so its loss stops DNS";
    let [first, second, third] = cluster.planes()?.map(|it| it.name);
    let label = |words: String| cluster.kubectl(&format!("label node {words}"));
    let select = |value: &str| {
        let patch =
            format!(r#"{{"spec":{{"template":{{"spec":{{"nodeSelector":{{"dns":{value}}}}}}}}}}}"#);
        cluster.kubectl(&format!(
            "-n kube-system patch deployment coredns --patch '{patch}'"
        ))?;
        cluster.kubectl("-n kube-system rollout status deployment coredns --timeout=120s")
    };
    label(format!("{first} dns=yes"))?;
    select("\"yes\"")?;
    cluster.arcus(APPLY)?.says("the cluster works without it")?;
    label(format!("{second} {third} dns=yes"))?;
    cluster.kubectl(&format!("taint node {third} dedicated=db:PreferNoSchedule"))?;
    cluster.arcus(APPLY)?.never_says("name servers")?;
    let verified = until(cluster, VERIFY, CROWDED)?.code(0)?;
    for command in advised(&verified.stdout, CROWDED)? {
        cluster.kubectl(command.trim_start_matches("kubectl "))?;
    }
    cluster.kubectl("-n kube-system rollout status deployment coredns --timeout=120s")?;
    cluster.arcus("verify")?.never_says(CROWDED)?;
    cluster.kubectl(&format!("taint node {third} dedicated-"))?;
    select("null")?;
    label("--all dns-".into())?;
    cluster.arcus(APPLY).map(drop)
}

/// The first name server of the lab never answers, as at a site without one. The new one knows all names.
pub fn change_name_server(cluster: &Cluster<'_>) -> Result<()> {
    const NEW: &str = "10.99.0.53";
    let added = (cluster.world.command("ip"))
        .args(["address", "replace", NEW, "dev", "lo"])
        .status()?;
    ensure!(added.success(), "cannot add {NEW}");
    let socket = cluster.world.in_network(|| UdpSocket::bind((NEW, 53)))??;
    socket.set_read_timeout(Some(Duration::from_secs(1)))?;
    let work = || {
        let line = format!("echo nameserver {NEW} >/etc/resolv.conf");
        (cluster.all()?.iter()).try_for_each(|it| it.machine.sh(&line).map(drop))?;
        is_short(cluster, "CoreDNS still asks")?.says("run `arcus apply`")?;
        cluster.arcus(APPLY)?;
        let words = "exec disk-0 -- nslookup -type=a outside.example.";
        cluster
            .users()?
            .until(words, |it| it.contains("192.0.2.7"))?;
        let search = |domains: &str| {
            on_planes(
                cluster,
                &format!("{line}; echo search {domains} >>/etc/resolv.conf"),
            )
        };
        search("plain.example wild.example")?;
        until(
            cluster,
            VERIFY,
            "every name below wild.example has an address",
        )?
        .code(6)?;
        cluster.arcus(APPLY)?;
        let pod = "run resolver --rm -i --restart Never --image busybox --command -- cat /etc/resolv.conf";
        let found = cluster.kubectl(pod)?;
        let is_right = found.contains("plain.example") && !found.contains("wild.example");
        ensure!(is_right, "{found}");
        let undo = "rm /etc/systemd/system/kubelet.service.d/40-arcus-resolver.conf && systemctl daemon-reload && systemctl restart kubelet";
        on_planes(cluster, &format!("{line}; {undo}"))
    };
    std::thread::scope(|scope| {
        let worker = scope.spawn(work);
        while !worker.is_finished() {
            answer(&socket);
        }
        worker.join().expect("no panic")
    })
}

pub fn add_proxy(cluster: &Cluster<'_>) -> Result<()> {
    let [.., last] = cluster.planes()?;
    on_planes(
        cluster,
        "echo https_proxy=http://10.99.0.1:1 >>/etc/environment",
    )?;
    cluster.arcus(&format!("node reboot {} --yes", last.name))?;
    on_planes(cluster, "sed -i /^https_proxy=/d /etc/environment")
}

pub fn cut_off_pods(cluster: &Cluster<'_>) -> Result<()> {
    let [node, ..] = cluster.planes()?;
    let place = format!(
        r#"--overrides '{{"spec":{{"nodeName":"{}","terminationGracePeriodSeconds":0}}}}'"#,
        node.name
    );
    for (name, damage) in [
        ("loose", "set $link nomaster"),
        ("unplugged", "delete $link"),
    ] {
        cluster.kubectl(&format!(
            "run {name} --image busybox {place} --command -- sleep 3600"
        ))?;
        let index = cluster.kubectl(&format!("exec {name} -- cat /sys/class/net/eth0/iflink"))?;
        let find = format!(
            "ip -oneline link | sed -n 's/^{}: \\([^@]*\\).*/\\1/p'",
            index.trim()
        );
        node.machine
            .sh(&format!("link=$({find}) && ip link {damage}"))?;
    }
    let verified = is_short(cluster, "have lost their network")?;
    verified.says("default/loose")?.says("default/unplugged")?;
    cluster.kubectl("delete pod loose unplugged").map(drop)
}

/// Answers a question for the IPv4 address of a known name with 192.0.2.7, and any other with no record.
fn answer(socket: &UdpSocket) -> Option<usize> {
    let mut query = [0; 1500];
    let (_, client) = socket.recv_from(&mut query).ok()?;
    let end = 12 + query[12..].iter().position(|it| *it == 0)? + 5;
    let name = query.get(12..end - 4)?;
    let is_known = name.starts_with(b"\x07outside") || name.ends_with(b"\x04wild\x07example\0");
    let is_wanted = is_known && query.get(end - 4..end - 2)? == [0, 1];
    let header = [0x81, 0x80, 0, 1, 0, is_wanted.into(), 0, 0, 0, 0];
    let record = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4, 192, 0, 2, 7];
    let record = if is_wanted { &record[..] } else { &[] };
    socket
        .send_to(
            &[&query[..2], &header, &query[12..end], record].concat(),
            client,
        )
        .ok()
}

/// What an unfinished removal of a chart leaves behind, and a PVC that is deleted while a pod uses it.
pub fn leave_objects(cluster: &Cluster<'_>) -> Result<()> {
    let users = cluster.users()?;
    users.apply(include_str!("../../../cases/leftovers.yaml"))?;
    cluster.kubectl("delete pvc/disk --wait=false")?;
    let verified = until(cluster, VERIFY, "the APIService v1.shop.example")?.code(0)?;
    let verified = verified.says("no node takes the pod default/giant")?;
    for says in ["the APIService v1.shop.example", "the webhook shop"] {
        users.node.sh(&advised(&verified.stdout, says)?[0])?;
    }
    cluster.kubectl("delete pod/giant")?;
    let [keep, free, setting] = &advised(&verified.stdout, "the PVC default/disk was deleted")?[..]
    else {
        anyhow::bail!("other advice: {}", verified.stdout);
    };
    users.node.sh(keep)?;
    cluster.kubectl("scale statefulset/disk --replicas=0")?;
    users.until("get pvc -o name", |it| !it.contains("/disk"))?;
    users.node.sh(free)?;
    users.apply(&format!(
        "{{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{ name: disk }}, \
         spec: {{ accessModes: [ReadWriteOnce], resources: {{ requests: {{ storage: 256Mi }} }}, {setting} }} }}"
    ))?;
    cluster.kubectl("scale statefulset/disk --replicas=1")?;
    users.runs("app=disk", "")?;
    let verified = cluster.arcus("verify")?;
    ["APIService", "webhook", "PVC", "giant"]
        .iter()
        .try_fold(verified, |it, word| it.never_says(word))
        .map(drop)
}
