//! Simulates the files, arguments and serving certificates of `hardening`. The lab suite `kubernetes` has the real ones.

use super::{KUBELET_CONFIG, runs_etcd};
use arcus_kubernetes::yaml;
use arcus_sdk::contract::facts::Output;
use arcus_sdk::fake::{Invocation, World};

/// Keys in the memory of a machine.
pub const SERVING: &str = "serving certificate";
pub const PROTECTED: &str = "protected files";
const ARGUMENTS: &str = "arguments";

/// The programs of this control plane start with these settings of kubeadm.
pub fn start(world: &mut World, node: &str, settings: &str) {
    let (all, mut lines) = (yaml::read(settings).unwrap(), String::new());
    for (section, name) in [
        ("apiServer", "kube-apiserver"),
        ("controllerManager", "kube-controller-manager"),
        ("scheduler", "kube-scheduler"),
    ] {
        lines += &format!("runs {name}\n");
        for it in all[section]["extraArgs"].as_array().into_iter().flatten() {
            let [key, value] = ["name", "value"].map(|key| it[key].as_str().unwrap());
            lines += &format!("{name} --{key} {value}\n");
        }
    }
    let files = lines.split_whitespace();
    for path in files.filter(|it| it.starts_with("/var/lib/arcus-kubernetes/api-server/")) {
        assert!(world.read(node, path).is_some(), "no {path} on {node}");
        assert!(settings.contains("arcus-files"), "{settings}");
    }
    if lines.contains("--audit-policy-file") {
        let policy = "/var/lib/arcus-kubernetes/audit-policy.yaml";
        assert!(world.read(node, policy).is_some(), "no policy on {node}");
        assert!(settings.contains("arcus-audit-log"), "{settings}");
    }
    world.machine(node).memory.insert(ARGUMENTS.into(), lines);
}

fn asks(world: &World, node: &str) -> bool {
    let config = world.text(node, KUBELET_CONFIG).unwrap_or_default();
    config.contains("serverTLSBootstrap: true")
}

fn has_certificate(world: &World, node: &str) -> bool {
    asks(world, node) && world.at(node).memory.contains_key(SERVING)
}

/// Whether `kubectl logs` and `exec` reach the kubelet of this node through every API server.
pub fn is_reached(world: &World, node: &str) -> bool {
    let checks = |name: &String| {
        let arguments = world.at(name).memory.get(ARGUMENTS);
        arguments.is_some_and(|it| it.contains("--kubelet-certificate-authority"))
    };
    has_certificate(world, node) || !asks(world, node) && !world.machines.keys().any(checks)
}

pub fn simulate(world: &mut World, run: &Invocation) -> Option<Output> {
    let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
    let node = run.node.as_str();
    Some(match words[..] {
        ["sh"] if run.stdin.starts_with(b"# hardening") => {
            let memory = &world.at(node).memory;
            let is_installed = world.read(node, KUBELET_CONFIG).is_some();
            let (owner, mode) = match is_installed && memory.contains_key(PROTECTED) {
                true => ("etcd:etcd", 600),
                false => ("root:root", 644),
            };
            let arguments = memory.get(ARGUMENTS).filter(|_| runs_etcd(world, node));
            run.prints(format!(
                "{}owner /var/lib/etcd {owner}\nmode config.yaml {mode} for a\nmode kubelet.service {mode} for b\n",
                arguments.cloned().unwrap_or_default()
            ))
        }
        [program, "protect"] if program.ends_with("/reconfigure") => {
            assert!(world.read(node, KUBELET_CONFIG).is_some(), "{node}");
            (world.machine(node).memory).insert(PROTECTED.into(), String::new());
            run.prints("")
        }
        [program, name] if program.ends_with("/approve-certificates") => {
            let nodes = world.text(node, program).expect("the program");
            if !asks(world, name) || !nodes.contains(&format!("{name} 10.99.0.")) {
                return Some(run.fails(1, "error: it has no serving certificate\n"));
            }
            (world.machine(name).memory).insert(SERVING.into(), String::new());
            run.prints("")
        }
        ["curl", .., url] if url.ends_with(":10250/healthz") => {
            match has_certificate(world, node) {
                true => run.prints(""),
                false if world.read(node, KUBELET_CONFIG).is_none() => run.fails(7, "refused\n"),
                false => run.fails(35, "tlsv1 alert internal error\n"),
            }
        }
        _ => return None,
    })
}
