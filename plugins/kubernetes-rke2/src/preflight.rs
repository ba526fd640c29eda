//! Checks what RKE2 needs from a machine: resource limits of the kernel, and a registry.

use crate::Rke2;
use crate::config::Config;
use crate::release::Release;
use arcus_kubernetes::{layout, preflight, registry};
use arcus_sdk::prelude::*;

impl Preflight for Rke2 {
    type Config = Config;

    fn inspect(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        let (config, nodes) = (&cluster.config, layout::all(cluster));
        let release = Release::supported(&config.version)?;
        preflight::inspect(cluster, &nodes, release.minor, checks);
        let probes = (probe::mounts(), probe::service("firewalld.service"));
        let seen = cluster.ask_each(nodes.iter().copied(), probes);
        for node in &nodes {
            let (mounts, firewalld) = seen.of(node);
            // https://docs.rke2.io/known_issues#firewalld-conflicts-with-default-networking
            if firewalld.is_known_and(|it| it.as_ref().is_some_and(|it| it.active)) {
                let why = "firewalld runs, and would block the traffic of pods";
                checks.on(node, "firewalld").failed(why);
            }
            if let Some(target) = mounts.known().and_then(|it| without_exec(it)) {
                let why = format!("{target} has `noexec`, so RKE2 cannot start its programs");
                checks.on(node, "noexec").failed(why);
            }
        }
        if !config.image_bundle {
            let own = config.settings.get("system-default-registry");
            let images = own.and_then(|own| own.as_str()).unwrap_or("docker.io");
            registry::inspect(
                cluster,
                &nodes,
                images,
                &config.mirrors,
                config.access(),
                checks,
            );
        }
        Ok(())
    }
}

/// The mount point above RKE2's programs, if it lets none run.
fn without_exec(mounts: &[Mounted]) -> Option<&str> {
    let programs = std::path::Path::new("/var/lib/rancher/rke2");
    let above = (mounts.iter()).filter(|it| it.live && programs.starts_with(&it.target));
    let nearest = above.max_by_key(|it| it.target.len())?;
    (nearest.options.iter().any(|it| it == "noexec")).then_some(&nearest.target)
}
