//! Checks what Kubernetes needs from a machine: resource limits of the kernel, no swap, and a registry.

use super::packages::{self, Facts};
use crate::config::version::Version;
use crate::config::{Config, layout};
use crate::facts::node_report::NodeReport;
use crate::facts::report::observed;
use crate::steps::machine::kernel;
use crate::steps::shared::kubeadm_config;
use arcus_kubernetes::{preflight, registry};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

pub fn inspect(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
    let (config, nodes) = (&cluster.config, layout::all(cluster));
    let version = Version::supported(&config.version)?;
    preflight::inspect(cluster, &nodes, version.minor, checks);
    let seen = cluster.ask_each(nodes.iter().copied(), Facts::ask(cluster));
    for node in &nodes {
        let Facts { system, report, .. } = seen.of(node);
        (checks.on(node, "swap")).evaluate(&system.swaps, |it| swap(config, it));
        packages::check_containerd(version, node, seen.of(node), checks);
        if !config.kubelet.contains_key("resolvConf") {
            check_resolver(node, report, checks);
        }
        if cluster.preparation.proxy.is_none()
            && report.is_known_and(|it| NodeReport::of(it).proxy.evidence().is_some())
        {
            checks.on(node, "proxy").warned("/etc/environment has a proxy: containerd ignores it, and kubeadm copies it into the pods of Kubernetes; write `machines: { proxy: URL }`");
        }
        // Earlier and later versions only warn.
        if [32, 33].contains(&version.minor) && !kubeadm_config::ignores_system(config) {
            checks
                .on(node, "kernel-version")
                .evaluate(&system.os, kernel);
        }
    }

    if cluster.preparation.bundle.is_some() {
        return Ok(());
    }
    if !config.image_bundle {
        let image = format!("{}/pause:{}", config.image_repository(), version.pause());
        let mirrors = config.mirrors();
        let access = config.access(cluster.preparation.proxy.as_ref());
        registry::inspect(cluster, &nodes, &image, &mirrors, access, checks);
        let network = cluster.offers.network.as_ref();
        let mut others = vec!["docker.io/library/busybox:latest"];
        others.extend(network.and_then(|it| match it.kind.as_str() {
            "calico" => Some("quay.io/calico/node:latest"),
            "flannel" => Some("ghcr.io/flannel-io/flannel:latest"),
            _ => None,
        }));
        registry::inspect_others(cluster, &nodes, &others, &mirrors, access, checks);
    }
    if !config.artifacts {
        packages::check_kubernetes(cluster, version, &nodes, &seen, checks);
    }
    Ok(())
}

fn swap(config: &Config, output: &Output) -> Finding {
    let text = output.text();
    let areas: Vec<&str> = text
        .lines()
        .skip(1)
        .filter_map(|line| line.split_whitespace().next())
        .collect();
    match areas.join(", ") {
        areas if areas.is_empty() => passed("none"),
        areas if kernel::allows_swap(config) => passed(areas),
        areas => warned(format!(
            "{areas}; `arcus apply` turns it off, also for later boots"
        )),
    }
}

pub fn check_resolver(node: &Node, answer: &Observed<Output>, checks: &mut Checks) {
    let report = NodeReport::seen(answer);
    checks
        .on(node, "resolver")
        .evaluate(
            &observed(answer, report.resolver_fault()),
            |found| match found {
                Some(fault) => failed(fault),
                None => passed("pods can use them"),
            },
        );
}

fn kernel(os: &Os) -> Finding {
    let numbers: Vec<u32> = os
        .kernel
        .split('.')
        .take(2)
        .filter_map(|part| part.parse().ok())
        .collect();
    match numbers < vec![4, 19] {
        true => failed(format!("{}, which this kubeadm refuses", os.kernel)),
        false => passed(os.kernel.as_str()),
    }
}
