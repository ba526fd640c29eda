//! Imports the operator's container images, for `image-bundle`.

use crate::config::names::{CONTAINERD_UNIT, IMAGES_UNIT};
use crate::config::paths;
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
