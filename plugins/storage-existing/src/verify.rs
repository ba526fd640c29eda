//! Verification: the right file system on every node, its entry in fstab, and read and write access.

use crate::config::Config;
use crate::mounting::{difference, same_source};
use arcus_sdk::{Finding, prelude::*};

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) {
    let Some(shared) = shared::attached(cluster) else {
        return;
    };
    let (config, path) = (&cluster.config, &shared.path);
    let nodes = cluster.named(&shared.nodes);
    // In separate batches: access to a mount without its server hangs, and delays all other probes of its batch.
    let seen = cluster.ask_each(nodes.iter().copied(), probe::mounts());
    let inside = cluster.ask_each(nodes.iter().copied(), probe::directory(path));
    for node in &nodes {
        let (mounts, directory) = (seen.of(node), inside.of(node));
        checks.on(node, "mounted").evaluate(mounts, |mounts| {
            match (difference(config, path, mounts), directory) {
                (Some(difference), _) => failed(difference.message),
                (None, Known(Some(_))) => passed(format!(
                    "{} from {} at {path}",
                    config.r#type, config.source
                )),
                // Without its server, the mount is still listed, but every access fails or waits.
                (None, Unknown(problem)) => {
                    failed(format!("mounted, but cannot be read: {}", problem.message))
                }
                (None, Known(None)) => failed("mounted, but cannot be read"),
            }
        });
        checks
            .on(node, "fstab")
            .evaluate(mounts, |mounts| fstab_finding(config, path, mounts));
    }
    // Without the mount, a node would count the inodes of its own disk.
    let has_it = |node: &&Node| {
        seen.of(node)
            .is_known_and(|it| difference(config, path, it).is_none())
    };
    let users = Vec::from_iter(nodes.iter().copied().filter(has_it));
    shared::check_inodes(cluster, &users, checks);
    checks.witness("shared", nodes.iter().copied(), path);
    // A server can allow writes as root for one node only.
    for node in nodes.iter().skip(1) {
        checks.witness("writable", [*node, nodes[0]], path);
    }
}

fn fstab_finding(config: &Config, path: &str, mounts: &[Mounted]) -> Finding {
    let line = mounts
        .iter()
        .filter(|mounted| mounted.target == path)
        .find_map(|mounted| Some((mounted, mounted.fstab.as_ref()?)));
    match line {
        // A systemd unit or an automounter can mount it too.
        None => warned(format!(
            "no entry for {path}; check that something else mounts it after a reboot"
        )),
        Some((mounted, _)) if !same_source(&mounted.source, &config.source) => failed(format!(
            "source is {}, should be {}",
            mounted.source, config.source
        )),
        Some((
            Mounted {
                boot_file: Some(file),
                ..
            },
            _,
        )) => passed(format!("from {}, by {file}", config.source)),
        Some((_, options)) if options != config.options() && config.names_options() => {
            failed(format!(
                "options are {}, should be {}",
                options.join(","),
                config.options().join(",")
            ))
        }
        Some((_, options)) if options != config.options() => warned(format!(
            "options are {}, but nodes that the platform adds would not use them",
            options.join(",")
        ))
        .help(format!(
            "write `options: {options:?}` in the section of this storage in the cluster file"
        )),
        Some(_) => passed(format!("from {}", config.source)),
    }
}
