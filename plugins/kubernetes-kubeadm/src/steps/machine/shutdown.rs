//! Lets a node end its pods before systemd takes the shared directory, the storage and the network away.

use crate::config::Config;
use crate::config::names::END_PODS_UNIT;
use arcus_sdk::Unit;
use arcus_sdk::prelude::*;

const PROGRAM: &str = "/var/lib/arcus-kubernetes/end-pods";
const NEEDED_BY_PODS: &str = "network-online.target remote-fs.target dbus.service containerd.service arcus-agent.service arcus-volumes.service";
/// Settings for the units of all containers.
const CONTAINERS: &str = "/etc/systemd/system/cri-containerd-.scope.d";

pub fn plan(cluster: &Cluster<Config>, node: &Node, before: &[Planned], plan: &mut Plan) {
    let shared = cluster.requirements.shared.as_ref();
    let disks = (!cluster.offers.disks.is_empty()).then_some(arcus_sdk::DISK_DIRECTORY);
    let paths = shared.map(|it| it.path.as_str()).into_iter().chain(disks);
    let mounts = String::from_iter(paths.map(|it| format!(" {}", Unit::name_of_mount(it))));
    // systemd stops units in the opposite order. Nothing starts after this one, so it delays no boot.
    let unit = Unit::new("End the pods in order before a shutdown")
        .set("Wants", "network-online.target")
        .set("After", format!("{NEEDED_BY_PODS}{mounts}"))
        .oneshot()
        .set("ExecStop", format!("-/bin/sh {PROGRAM} {}", node.name))
        .set("TimeoutStopSec", 150)
        .at_boot()
        .file(END_PODS_UNIT);
    let program = file(PROGRAM).content(include_str!("end-pods.sh"));

    // Otherwise, systemd signals the containers at once, while they still get requests.
    let order = Unit::drop_in().section("Unit").set("Before", END_PODS_UNIT);
    let order = file(format!("{CONTAINERS}/30-arcus-end-pods.conf")).content(order.to_string());
    let folder = (plan.directory("end-pods-folder", node, CONTAINERS, 0o755)).after(before);
    let written = [
        plan.file("end-pods-order", node, order).after([&folder]),
        (plan.file("end-pods-program", node, program.mode(0o700))).after(before),
        plan.file("end-pods-unit", node, unit).after(before),
    ];
    plan.service("end-pods", node, END_PODS_UNIT)
        .after(&written);
}
