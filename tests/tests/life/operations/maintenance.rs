//! A power loss, and planned changes of the nodes.

use std::net::Ipv4Addr;

use anyhow::{Result, ensure};

use super::local;
use crate::life::cluster::{Cluster, Member, NEW_VERSION, OLD_VERSION};
use crate::life::workload;

/// The validation verifies.
pub const APPLY: &str = "apply --yes --no-verify";

/// Switches off the first node while it runs the pods with state.
pub fn lose_first<'w>(cluster: &Cluster<'w>) -> Result<Member<'w>> {
    let [first, ..] = cluster.planes()?;
    workload::move_to(cluster, &first)?;
    first.machine.power_off()?;
    workload::fails_over(cluster, &first)?;
    Ok(first)
}

pub fn power_loss(cluster: &Cluster<'_>) -> Result<()> {
    let lost = lose_first(cluster)?;
    lost.machine.power_on()?;
    let taints = format!("get node {} -o jsonpath='{{.spec.taints}}'", lost.name);
    cluster.users()?.until(&taints, str::is_empty).map(drop)
}

/// Kills a command while it drains this node. A pod that takes its time to end keeps the drain from being skipped.
pub fn kill_in_drain(cluster: &Cluster<'_>, line: &str, node: &str) -> Result<()> {
    let container = "{ name: slow, image: busybox, command: [sleep, \"9999\"] }";
    let pod = format!(
        "nodeName: {node}, terminationGracePeriodSeconds: 5, restartPolicy: Never, containers: [{container}]"
    );
    let job =
        format!("backoffLimit: 0, ttlSecondsAfterFinished: 0, template: {{ spec: {{ {pod} }} }}");
    cluster.users()?.apply(&format!(
        "{{ apiVersion: batch/v1, kind: Job, metadata: {{ name: slow-{node} }}, spec: {{ {job} }} }}"
    ))?;
    cluster.kill_at(line, &format!("move the pods of {node} to other nodes"))
}

/// Kills Arcus while the pods leave the first node.
pub fn begin_upgrade(cluster: &Cluster<'_>) -> Result<()> {
    let [Member { name, .. }, ..] = cluster.planes()?;
    cluster.checkout.replace(OLD_VERSION, NEW_VERSION)?;
    kill_in_drain(cluster, APPLY, &name)?;
    cluster
        .try_arcus("status")?
        .says(&format!("the upgrade of {name} has not finished"))
        .map(drop)
}

pub fn has_new_version(cluster: &Cluster<'_>) -> Result<()> {
    let found = cluster.kubectl(
        "get nodes,pods -A -o jsonpath='{..kubeletVersion} {..spec.containers[*].image}'",
    )?;
    ensure!(
        found.contains(NEW_VERSION) && !found.contains(OLD_VERSION),
        "{found}"
    );
    Ok(())
}

pub fn upgrade(cluster: &Cluster<'_>) -> Result<()> {
    local::with_slow_replica(cluster, || {
        begin_upgrade(cluster)?;
        cluster.arcus(APPLY).map(drop)
    })?;
    has_new_version(cluster)
}

/// Each node gets its updates while it is drained, but none of Kubernetes.
pub fn update_systems(cluster: &Cluster<'_>) -> Result<()> {
    let planes = cluster.planes()?;
    for Member { machine, .. } in &planes {
        machine.sh("rm -rf /srv/updates")?;
        machine.sh(include_str!("../../machines/publish-updates.sh"))?;
    }
    let names = planes.each_ref().map(|it| it.name.as_str()).join(" ");
    local::with_slow_replica(cluster, || {
        cluster
            .arcus(&format!("node reboot --update --yes {names}"))
            .map(drop)
    })?;
    for Member { machine, .. } in &planes {
        machine.sh(
            "rm /etc/apt/sources.list.d/updates.list && grep SchedulingDisabled /srv/updates/node",
        )?;
        let updated = machine.sh("dpkg-query -W | awk '$2 == 99 { print $1 }'")?;
        ensure!(updated == "tool\ntool-data\n", "{updated}");
    }
    Ok(())
}

pub fn worker_line(worker: &Member<'_>) -> String {
    format!("{} roles: [worker] }}\n", worker.line())
}

pub fn add_worker(cluster: &Cluster<'_>) -> Result<()> {
    let new = Member {
        name: "worker1".into(),
        machine: cluster.spare()?,
    };
    new.machine.reinstall()?;
    cluster
        .checkout
        .replace("\nnodes:\n", &format!("\nnodes:\n{}", worker_line(&new)))?;
    cluster.trust(&new)?;
    cluster.arcus(APPLY)?;
    workload::move_to(cluster, &new)
}

pub fn remove_worker(cluster: &Cluster<'_>) -> Result<()> {
    let old = cluster.worker()?;
    workload::move_to(cluster, &old)?;
    cluster.checkout.replace(&worker_line(&old), "")?;
    let notice = format!("{} is no longer in the cluster file", old.name);
    cluster.arcus("plan")?.says(&notice)?;
    local::with_lost_replica(cluster, &old, || {
        let applied = cluster.arcus(&format!("{APPLY} --accept data-loss:{}", old.name))?;
        applied.says("is no longer in the cluster file")
    })?;
    ensure!(
        cluster.refuses(&old.machine).is_err(),
        "its volumes have needed a fence"
    );
    let is_clean = "[ ! -e /etc/kubernetes/kubelet.conf ] && ! systemctl -q is-active kubelet && ! grep glusterfs /proc/mounts";
    old.machine.sh(is_clean).map(drop)
}

pub fn change_vip(cluster: &Cluster<'_>) -> Result<()> {
    let old = cluster.vip()?;
    let new = Ipv4Addr::from_bits(old.to_bits() + 1);
    cluster
        .checkout
        .replace(&format!("vip: {old}"), &format!("vip: {new}"))?;
    cluster.arcus(&format!("{APPLY} --accept outage"))?;
    ensure!(cluster.world.holder(old).is_err(), "a node still has {old}");
    services_follow_the_vip(cluster)
}

pub fn services_follow_the_vip(cluster: &Cluster<'_>) -> Result<()> {
    let new = cluster.vip()?;
    let shown = "get service/database ingress/disk -o jsonpath='{..loadBalancer.ingress[*].ip}'";
    cluster
        .users()?
        .until(shown, |it| it == format!("{new} {new}"))
        .map(drop)
}
