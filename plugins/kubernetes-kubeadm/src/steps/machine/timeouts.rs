//! Short timeouts of the kernel and the kubelet, for `failover: fast`.

use crate::config::{arguments, names};
use arcus_sdk::Unit;
use arcus_sdk::prelude::*;

pub const DROP_INS: &str = "/etc/systemd/system/kubelet.service.d";
pub const DROP_IN: &str = "/etc/systemd/system/kubelet.service.d/30-arcus-failover.conf";

/// Prepares one machine. `has_conntrack`: the kernel has the module built in, so nothing can load it.
pub fn plan(node: &Node, has_conntrack: bool, plan: &mut Plan) -> Vec<Planned> {
    let loaded =
        (!has_conntrack).then(|| plan.kernel_module("load-conntrack", node, "nf_conntrack"));
    let folder = plan.directory("kubelet-folder", node, DROP_INS, 0o755);
    let text = Unit::drop_in()
        .section("Service")
        .set("Environment", arguments::CONNECTION.join(" "))
        .to_string();
    vec![
        plan.sysctl("forget-unanswered", node, names::UNANSWERED, "4")
            .after(&loaded),
        plan.file("kubelet-timeouts", node, file(DROP_IN).content(text))
            .after([&folder]),
    ]
}
