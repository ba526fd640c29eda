//! Gives a changed `mtu` to the pods that run, and to their bridge.

use crate::Config;
use crate::files::BRIDGE;
use arcus_sdk::prelude::*;

pub const PROGRAM: &str = "/usr/local/sbin/arcus-pod-mtu";

/// The interfaces that connect pods to the bridge.
pub fn ask_ports() -> Ask<Output> {
    probe::query("ports", [])
}

/// What has another MTU than the cluster file, if anything.
pub fn differs(config: &Config, interfaces: &[NetworkInterface], ports: &Output) -> Option<String> {
    let (wanted, text) = (config.mtu, ports.text());
    // Without pods, the bridge is down, and the kernel resets its MTU.
    let bridge = interfaces.iter().find(|it| it.name == BRIDGE && it.up)?;
    if bridge.mtu != wanted {
        let own = bridge.mtu;
        return Some(format!(
            "{BRIDGE} allows packets of {own} bytes, but tunnels {wanted}"
        ));
    }
    let pods = text.lines().filter(|it| it.contains(" link-netns "));
    let others = pods.filter(|it| !it.contains(&format!(" mtu {wanted} ")));
    let count = others.count();
    (count > 0).then(|| format!("{count} pods have another MTU than {wanted}"))
}

/// `written`: the step after which new pods get the MTU.
pub fn plan(config: &Config, node: &Node, written: &Planned, plan: &mut Plan) {
    let program = file(PROGRAM).content(include_str!("set-mtu.sh"));
    let program = plan.file("mtu-program", node, program.mode(0o755));
    let mtu = config.mtu.to_string();
    plan.command("mtu", node, [PROGRAM, &mtu])
        .until(
            [probe::interfaces().on(node), ask_ports().on(node)],
            format!("all pods have the MTU {mtu}"),
            10,
        )
        .title(format!("give running pods the MTU {mtu}"))
        .after([&program, written]);
}

/// Evaluates `mtu`.
pub fn is_set(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (interfaces, ports) = (case.fact(probe::interfaces())?, case.query("ports")?);
    differs(&cluster.config, interfaces, ports).map_or_else(met, unmet)
}
