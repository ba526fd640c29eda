//! Certificates, the database of containerd, or a host name.

use anyhow::{Result, ensure};
use arcus_lab::wait_until;
use arcus_tests::offline;

use super::diagnosis;
use super::maintenance::APPLY;
use crate::life::cluster::{Cluster, Member, SOON};
use crate::life::workload;

/// As after more than a year without power.
pub fn certificates(cluster: &Cluster<'_>) -> Result<()> {
    let (all, [first, ..]) = (cluster.all()?, cluster.planes()?);
    for Member { machine, .. } in &all {
        std::fs::copy(
            first.machine.path("/etc/kubernetes/pki/ca.key")?,
            machine.path("/run/ca.key")?,
        )?;
        machine.sh(include_str!("expire.sh"))?;
    }
    all.iter().try_for_each(|it| it.machine.power_off())?;
    all.iter()
        .try_for_each(|it| it.machine.power_on().map(drop))?;
    cluster
        .try_arcus("plan")?
        .says("run `arcus repair`, which renews them")?;
    cluster.kill_at("repair --yes", "give the kubelet a new certificate")?;
    cluster.arcus("repair --yes").map(drop)
}

/// Without a power loss, the old containers keep writing. That is the harder case.
pub fn runtime(cluster: &Cluster<'_>) -> Result<()> {
    rebuild_runtime(cluster, "")
}

/// The node reaches no registry until its repair has ended.
pub fn runtime_offline(cluster: &Cluster<'_>) -> Result<()> {
    let (connected, [.., broken]) = (cluster.spare()?, cluster.planes()?);
    connected.reinstall()?;
    let helm = cluster.checkout.folder().join("helm");
    std::fs::copy(cluster.world.helm()?, &helm)?;
    offline::bundle(
        &connected,
        cluster.checkout,
        "./arcus bundle create --artifact helm=helm",
    )?;
    workload::move_to(cluster, &broken)?;
    let rule = "to 10.99.0.1 ipproto tcp dport 5000 prohibit";
    broken.machine.sh(&format!("ip rule add {rule}"))?;
    rebuild_runtime(cluster, " --bundle cluster.bundle")?;
    broken.machine.sh(&format!("ip rule del {rule}"))?;
    std::fs::remove_file(helm)?;
    Ok(std::fs::remove_file(
        cluster.checkout.folder().join("cluster.bundle"),
    )?)
}

fn rebuild_runtime(cluster: &Cluster<'_>, options: &str) -> Result<()> {
    let [.., broken] = cluster.planes()?;
    workload::move_to(cluster, &broken)?;
    let writers = broken.machine.sh("pgrep -d , mariadbd")?;
    broken.machine.sh(
        "systemctl stop containerd && cd /var/lib/containerd/io.containerd.metadata.v1.bolt && size=$(stat -c %s meta.db) && \
         truncate -s 8192 meta.db && truncate -s $size meta.db && systemctl start --no-block containerd",
    )?;
    // It can report its start before it reads the damaged pages.
    wait_until("the crash of containerd", SOON, || {
        let state = broken
            .machine
            .sh("systemctl show -p NRestarts containerd")?;
        Ok(state.trim() != "NRestarts=0")
    })?;
    cluster
        .try_arcus("plan")?
        .says("is damaged: panic: ")?
        .says("run `arcus repair`")?;
    if options.is_empty() {
        // Kubernetes needs some time to see the consequences.
        let words = format!("get node {}", broken.name);
        cluster
            .users()?
            .until(&words, |it| it.contains("NotReady"))?;
        diagnosis::is_short(cluster, "is damaged: panic: ")?.says("help: run `arcus repair`")?;
    }
    let (repair, plan) = cluster.proposed_repair(options)?;
    plan.says("also those of other programs")?;
    cluster.kill_at(&repair, "end all containers")?;
    cluster.arcus(&repair)?;
    let line = format!("ls /var/lib/containerd/damaged-*/*.bolt/meta.db && ! ps -p {writers}");
    broken.machine.sh(&line).map(drop)
}

/// The first node has the arguments that release 5 gave its kubelet.
pub fn host_name(cluster: &Cluster<'_>) -> Result<()> {
    let [old, new, _] = cluster.planes()?;
    old.machine
        .sh("sed -i 's/--hostname-override=[^ \"]* *//' /var/lib/kubelet/kubeadm-flags.env")?;
    for Member { name, machine } in [&old, &new] {
        machine.sh(&format!("echo srv-{name} >/etc/hostname && hostname srv-{name} && echo 127.0.1.1 srv-{name} >>/etc/hosts && systemctl restart kubelet"))?;
    }
    let is_lost = |it: &Member<'_>| {
        Ok(cluster
            .kubectl(&format!("get node {}", it.name))?
            .contains("NotReady"))
    };
    wait_until("the loss of the node", SOON, || is_lost(&old))?;
    ensure!(
        !is_lost(&new)?,
        "the name of {} depends on its host name",
        new.name
    );
    cluster.arcus(APPLY).map(drop)
}

/// As after `apt-get install containerd.io`, if the operator takes the file of the package.
pub fn runtime_settings(cluster: &Cluster<'_>) -> Result<()> {
    let [first, ..] = cluster.planes()?;
    let line = r#"disabled_plugins = ["cri"]"#;
    first.machine.sh(&format!(
        "echo '{line}' >/etc/containerd/config.toml && systemctl restart containerd"
    ))?;
    let verified = cluster.try_arcus("verify --no-wait")?.code(6)?;
    let consent = "--accept adopt:containerd";
    verified.says(line)?.says(consent)?;
    let refused = cluster.try_arcus("apply --yes")?;
    refused.says("apply.unaccepted")?.says("line 1 of")?;
    cluster.arcus(&format!("apply --yes {consent}")).map(drop)
}
