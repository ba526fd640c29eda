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
        if !config.image_bundle {
            let own = config.settings.get("system-default-registry");
            let images = own.and_then(|own| own.as_str()).unwrap_or("docker.io");
            let private = config.private_registry.as_deref();
            registry::inspect(
                cluster,
                &nodes,
                images,
                &config.mirrors,
                (private, None),
                checks,
            );
        }
        Ok(())
    }
}
