//! The fake cluster that plugins of release 1 expect.

use arcus_contract::facts::Output;
use arcus_plan::manifest::Manifest;
use arcus_sdk::fake::{Invocation, World};

/// What was fixed in the clusters of a release.
#[derive(Clone, Copy)]
pub struct Cluster {
    pub roles: &'static [&'static str],
    /// Roles of the nodes that mount the shared directory and run pods.
    pub users: &'static [&'static str],
    /// Path of the shared directory. Manifests had no placeholder for it.
    pub shared: &'static str,
}

/// None: the plugin fits any cluster.
pub fn cluster(manifest: &Manifest) -> Option<Cluster> {
    manifest.release_1.as_ref().map(|_| Cluster {
        roles: &["manage", "compute", "gateway", "storage", "network"],
        users: &["manage", "compute"],
        shared: "/grdata",
    })
}

/// Simulates `sysctl -w`, because release 1 had no action for kernel parameters.
pub fn sysctl(world: &mut World, run: &Invocation) -> Option<Output> {
    let (program, words) = run.argv.split_first()?;
    let (key, value) = words.iter().find_map(|word| word.split_once('='))?;
    if program.rsplit('/').next() != Some("sysctl") {
        return None;
    }
    let machine = world.machine(&run.node);
    machine.sysctls.insert(key.into(), value.into());
    Some(run.prints(""))
}
