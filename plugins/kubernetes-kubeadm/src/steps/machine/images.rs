//! Gives a node its container images before it needs them: those of `image-bundle`, or those of a control plane.

use crate::config::names::{CONTAINERD_UNIT, IMAGES_UNIT};
use crate::config::version::Version;
use crate::config::{Config, paths};
use crate::facts::state::State;
use crate::steps::shared::kubeadm_config;
use arcus_sdk::Unit;
use arcus_sdk::prelude::*;

/// Imports the operator's images: once after each change, and at each boot, because the kubelet removes unused ones.
pub fn plan(node: &Node, folder: &Planned, runtime: &Planned, plan: &mut Plan) -> Planned {
    let copied = plan
        .file(
            "images",
            node,
            file(paths::IMAGES).artifact("images").mode(0o600),
        )
        .timeout_s(3600)
        .title("copy the container images to the node")
        .after([folder]);
    let import = "/usr/bin/ctr --namespace k8s.io images import";
    let unit = Unit::new("Import the container images of Kubernetes")
        .set("Wants", CONTAINERD_UNIT)
        .set("After", CONTAINERD_UNIT)
        .oneshot()
        .set("ExecStart", format!("{import} {}", paths::IMAGES))
        .at_boot();
    let unit = plan.file("images-unit", node, unit.file(IMAGES_UNIT));
    plan.service("import-images", node, IMAGES_UNIT)
        .newer_than([paths::IMAGES])
        .title("import the container images")
        .timeout_s(1800)
        .after([&copied, &unit, runtime])
}

/// Downloads the images of `wanted` while a control plane waits for its turn. `kubeadm` is the version of that program.
/// Nothing depends on this step, and it may fail: a join or an upgrade downloads what is missing.
pub fn download(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    kubeadm: Version,
    wanted: Version,
    prepared: &[Planned],
    plan: &mut Plan,
) {
    if cluster.config.image_bundle {
        return;
    }
    let settings = kubeadm_config::images(cluster, kubeadm, wanted, state.endpoint, node);
    let settings = file(paths::DOWNLOAD).content(settings).mode(0o600);
    let written = plan
        .file("configure-pull", node, settings)
        .title("write the settings for the download of images")
        .after(prepared);
    let words = "timeout 60 kubeadm config images pull --config".split(' ');
    let subject = format!("{}@{wanted}", node.name);
    let job = probe::job(format!("pull:{subject}")).on(node);
    plan.job("pull", node, words.chain([paths::DOWNLOAD]))
        .ignore_exit_status()
        .until([job], "the download has ended", 10)
        .of(subject)
        .title("download the images of Kubernetes")
        .timeout_s(120)
        .after([&written]);
}

/// Evaluates `pull`.
pub fn has_pulled(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.job()? {
        Some(job) if !job.running => met(),
        _ => unmet("the images are not downloaded yet"),
    }
}
