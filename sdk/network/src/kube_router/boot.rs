//! Keeps the pods of a node closed from its boot until kube-router has written their rules.

use super::{Settings, image};
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::Unit;
use arcus_sdk::prelude::*;

const UNIT: &str = "arcus-policies.service";

fn rules<C: Settings>() -> String {
    format!("{}/policies-boot.rules", C::FOLDER)
}

/// Enables the unit only where kube-router runs. On a node without its image, nothing would open the pods again.
pub(super) fn plan<C: Settings>(
    node: &Node,
    listed: &[Pod],
    pulls_again: bool,
    after: [&Planned; 2],
    plan: &mut Plan,
) {
    let unit = Unit::new("Close all pods until kube-router enforces network policies")
        .set("After", "network-pre.target")
        .set(
            "Before",
            "kubelet.service rke2-agent.service rke2-server.service",
        )
        .set("ConditionPathExists", "!/sys/class/net/cni0")
        .section("Service")
        .set("Type", "oneshot")
        .set(
            "ExecStart",
            format!("/usr/sbin/iptables-restore -w --noflush {}", rules::<C>()),
        )
        .at_boot();
    let [remover, settled] = after;
    let rules = file(rules::<C>()).content(include_str!("boot.rules"));
    let written = [
        plan.file("boot-rules", node, rules).after([remover]),
        plan.file("boot-unit", node, unit.file(UNIT))
            .after([remover]),
    ];
    let step = plan.service("close-at-boot", node, UNIT).stopped();
    let step = step.after(&written).after([settled]);
    match image::waiting_on(node, listed) {
        Some(_) => step
            .disabled()
            .title("keep pods open at a boot")
            .later_unless(!pulls_again, "the node has pulled again"),
        None => step
            .title("close pods at a boot, until their policies apply")
            .later_unless(pods::ready_on(node, "", listed).is_ok(), "kube-router runs"),
    };
}

/// Returns the step after which no boot closes the pods.
pub(super) fn remove<C: Settings>(node: &Node, plan: &mut Plan) -> Planned {
    let disabled = plan
        .service("open-at-boot", node, UNIT)
        .stopped()
        .disabled();
    let unit = plan.absent(
        "forget-boot-unit",
        node,
        format!("/etc/systemd/system/{UNIT}"),
    );
    let rules = plan.absent("forget-boot-rules", node, rules::<C>());
    rules.after([&unit.after([&disabled])])
}
