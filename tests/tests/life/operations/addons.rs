//! Add-ons that are large, or whose pods wait for a hook.

use std::fs;

use anyhow::{Context, Result, ensure};
use arcus_lab::{Folder, Node};
use arcus_tests::Ended;

use crate::life::cluster::Cluster;

const HELM: &str = "/var/lib/arcus-addons/helm --kubeconfig /etc/kubernetes/admin.conf";
pub const NOTES: &str = "addons: [{ name: notes, manifest: notes.yaml }";

/// Applies with one more add-on, whose file has this content. Afterwards, the cluster file is as before.
fn apply(cluster: &Cluster<'_>, settings: &str, content: &[u8]) -> Result<Ended> {
    let (checkout, before) = (cluster.checkout, cluster.checkout.text()?);
    fs::write(checkout.folder().join("more"), content)?;
    checkout.replace(NOTES, &format!("{NOTES}, {{ name: more, {settings} }}"))?;
    let applied = cluster.try_arcus("apply --yes --only addons");
    checkout.write(&before).and(applied)
}

/// The node that has Helm, and the files of the add-ons.
fn leader<'w>(cluster: &Cluster<'w>) -> Result<Node<'w>> {
    let mut planes = cluster.planes()?.into_iter().map(|it| it.machine);
    planes
        .find(|it| it.sh("test -x /var/lib/arcus-addons/helm").is_ok())
        .context("no control plane has Helm")
}

pub fn uninstall(cluster: &Cluster<'_>, words: &str) -> Result<()> {
    leader(cluster)?
        .sh(&format!("{HELM} uninstall {words}"))
        .map(drop)
}

/// Runs a line in a new folder with an empty chart.
fn in_chart(cluster: &Cluster<'_>, line: &str) -> Result<String> {
    leader(cluster)?.sh(&format!(
        "set -e; cd $(mktemp -d); mkdir templates; echo '{{ apiVersion: v2, name: manifest, version: 1.0.0 }}' >Chart.yaml; {line}"
    ))
}

pub fn with_late_hook(cluster: &Cluster<'_>) -> Result<()> {
    let (node, objects) = (
        leader(cluster)?,
        include_str!("../../../cases/late-hook.yaml"),
    );
    fs::write(node.path("/root/late.yaml")?, objects)?;
    in_chart(
        cluster,
        &format!("cp /root/late.yaml templates; {HELM} package . -d /root"),
    )?;
    let chart = fs::read(node.path("/root/manifest-1.0.0.tgz")?)?;
    (apply(cluster, "chart: more, wait-minutes: 1", &chart)?.code(1)?)
        .says("raise `wait-minutes`")?
        .says("write `wait: hooks`")?;
    apply(cluster, "chart: more, wait: hooks", &chart)?.code(0)?;
    apply(
        cluster,
        "chart: more, wait: workloads, values: { new: 1 }",
        &chart,
    )?
    .code(0)?;
    uninstall(cluster, "more")?;
    cluster.kubectl("delete configmap migrated").map(drop)
}

pub fn with_real_definitions(cluster: &Cluster<'_>) -> Result<()> {
    let all = fs::read_to_string(Folder::from_env()?.file("manifests/prometheus-crds.yaml")?)?;
    let apply = |text: &str| apply(cluster, "manifest: more", text.as_bytes());
    apply(&all.repeat(2))?
        .code(1)?
        .says("split it into several add-ons")?;
    ensure!(
        !cluster.kubectl("get crd")?.contains("coreos"),
        "it has installed a part"
    );

    // One CRD with an object, in a chart as release 5 made it.
    apply(&String::from_iter(
        all.split("\n---\n")
            .filter(|it| it.contains("name: prometheusrules.")),
    ))?
    .code(0)?;
    in_chart(
        cluster,
        &format!(
            r#"cp /var/lib/arcus-addons/releases/more/manifest.yaml .; echo '{{{{ .Files.Get "manifest.yaml" }}}}' >templates/objects.yaml; {HELM} upgrade more ."#
        ),
    )?;
    let users = cluster.users()?;
    users.apply("{ apiVersion: monitoring.coreos.com/v1, kind: PrometheusRule, metadata: { name: kept }, spec: {} }")?;
    apply(&all)?.code(0)?;
    users
        .node
        .kubectl("get prometheusrule/kept crd/thanosrulers.monitoring.coreos.com")?;
    uninstall(cluster, "more")
}
