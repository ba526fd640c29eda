//! Imports the operator's container images, for `image-bundle`.

use crate::config::names::{CONTAINERD_UNIT, IMAGES_UNIT};
use crate::config::paths;
use arcus_sdk::prelude::*;

const IMAGES_FILE: &str = "/etc/systemd/system/arcus-images.service";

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
    let unit = format!(
        "# Written by Arcus.\n\
         [Unit]\n\
         Description=Import the container images of Kubernetes\n\
         Wants={CONTAINERD_UNIT}\n\
         After={CONTAINERD_UNIT}\n\
         \n\
         [Service]\n\
         Type=oneshot\n\
         RemainAfterExit=yes\n\
         ExecStart=/usr/bin/ctr --namespace k8s.io images import {}\n\
         \n\
         [Install]\n\
         WantedBy=multi-user.target\n",
        paths::IMAGES
    );
    let unit = plan.file("images-unit", node, file(IMAGES_FILE).content(unit));
    plan.service("import-images", node, IMAGES_UNIT)
        .newer_than([paths::IMAGES])
        .title("import the container images")
        .timeout_s(1800)
        .after([&copied, &unit, runtime])
}
