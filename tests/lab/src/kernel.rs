//! Features that the lab needs, and that a kernel or a container may not allow.
//!
//! `cargo xtask` includes this file to check them before it compiles anything, so it uses only the standard library.

use std::fs;
use std::path::Path;
use std::process::Command;

/// Device, its kernel module, and what needs it.
const DEVICES: [(&str, &str, &str); 3] = [
    ("/dev/fuse", "fuse", "GlusterFS mounts"),
    ("/dev/net/tun", "tun", "nodes with their own kernel"),
    ("/dev/loop-control", "loop", "disks"),
];
/// On a new machine, `ip` can be missing. The lab installs it, and then checks again.
const LINKS: &str =
    "command -v ip || exit 0; ip link add br0 type bridge && ip link add v0 type veth peer name v1";

/// What this machine lacks for the lab, each with its remedy. Needs root.
pub fn missing_features() -> Vec<String> {
    let mut missing = Vec::new();
    let has = |file, text| fs::read_to_string(file).is_ok_and(|all| all.contains(text));
    let loads = |module| {
        Command::new("modprobe")
            .arg(module)
            .status()
            .is_ok_and(|it| it.success())
    };
    if !has("/proc/filesystems", "\toverlay\n") && !loads("overlay") {
        missing
            .push("overlay: the kernel has no overlay file system; run `modprobe overlay`".into());
    }
    for (device, module, users) in DEVICES {
        if !Path::new(device).exists() {
            missing.push(format!("{device}: {users} need it; run `modprobe {module}`, or pass the device to the container"));
        }
    }
    if !has("/proc/self/mountinfo", " - cgroup2 ") {
        missing.push(
            "cgroup2: it is not mounted; run `mount -t cgroup2 cgroup2 /sys/fs/cgroup/unified`"
                .into(),
        );
    }
    // Try the namespaces: containers and hardened kernels can refuse them in many ways.
    let mut unshare = Command::new("unshare");
    unshare.args(["-mnpf", "--mount-proc", "--propagation", "private"]);
    match unshare.args(["sh", "-c", LINKS]).output() {
        Ok(output) if output.status.success() => {}
        Ok(output) => missing.push(format!(
            "namespaces, bridge, veth: {}; use a virtual machine or a privileged container",
            String::from_utf8_lossy(&output.stderr).trim()
        )),
        Err(error) => missing.push(format!("unshare: {error}; install util-linux")),
    }
    missing
}
