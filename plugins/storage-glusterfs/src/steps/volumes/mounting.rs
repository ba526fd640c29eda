//! Mounts the volumes on their clients.

use crate::config::Config;
use crate::config::layout::Layout;
use crate::facts::state::{Client, State};
use crate::facts::{mounts, volume};
use crate::steps::servers::daemon::Repositories;
use crate::steps::volumes::{acceptance, tls};
use arcus_sdk::prelude::*;

/// Evaluates `mount`: a volume of this name is mounted. The plan has refused those of other pools.
pub fn is_mounted(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let layout = Layout::of_case(cluster, case)?;
    let path = layout.target(shared::directory(cluster)?);
    // The first of two requests is that for a volume whose clients must start again.
    if case.len() > 1 {
        tls::is_set(cluster, case)?;
    }
    match case.fact(probe::mounts())?.at(path) {
        Some(found) if found.live && mounts::server(&layout, found).is_some() => met(),
        Some(found) if found.live => unmet(format!(
            "{} ({}) is mounted instead",
            found.source, found.fstype
        )),
        _ => unmet("nothing is mounted"),
    }
}

/// Evaluates `served`: the directory can be read.
pub fn is_served(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<DirectoryFact>>(0)? {
        Some(_) => met(),
        None => unmet("the directory does not exist"),
    }
}

const FSTAB_PROGRAM: &str = "/usr/local/sbin/arcus-gluster-fstab";

/// Installs the client on each node of the shared directory, and mounts the volumes. Returns these mounts.
pub fn plan(
    cluster: &Cluster<Config>,
    states: &[State],
    started: &[Planned],
    keys: &tls::Keys,
    repositories: &mut Repositories,
    plan: &mut Plan,
) -> Vec<Planned> {
    let mut mounted = Vec::new();
    for client in &states[0].clients {
        let installed = install_client(&cluster.config, client, repositories, plan);
        for (state, started) in states.iter().zip(started) {
            let accepted = acceptance::of_client(cluster, state, client, plan);
            let step =
                mount_volume(cluster, state, client, &installed, started, plan).after(&accepted);
            mounted.push(step.after(keys.get(&client.node.name)));
        }
    }
    mounted
}

pub fn install_client(
    config: &Config,
    client: &Client,
    repositories: &mut Repositories,
    plan: &mut Plan,
) -> Planned {
    let (node, os) = (client.node, &client.os);
    let repository = repositories.on(node, os, config, plan);
    plan.software("client", node, Software::GlusterClient, os)
        .after(&repository)
        .provides(milestone::STORAGE_CLIENT)
}

/// Mounts the volume, unless a migration does that. Returns the last step.
pub fn mount_volume(
    cluster: &Cluster<Config>,
    state: &State,
    client: &Client,
    installed: &Planned,
    ready: &Planned,
    plan: &mut Plan,
) -> Planned {
    let (config, layout, node) = (&cluster.config, state.layout, client.node);
    let Some(shared) = shared::attached(cluster) else {
        return installed.clone();
    };
    let path = layout.target(shared);
    let (source, options) = mounts::wanted(&state.identity, layout, path, &client.mounts);
    let found = client.mounts.known();
    let mut spec = mount(&source, path, "glusterfs").options(&options);
    if let Some(old) = found.and_then(|it| mounts::outdated(layout, &state.identity, path, it)) {
        // The running client also knows the other servers.
        if old.live && !tls::changes(config, state) {
            return rewrite_fstab(layout, node, path, plan).after([installed, ready]);
        }
        spec = spec.over_mount(&old.source);
    }
    let mut requests = vec![probe::mounts().on(node)];
    if tls::changes(config, state) {
        requests.insert(0, volume::ask(layout).on(state.driver().node));
    }
    plan.mount(&layout.id("mount"), node, spec)
        .until(
            requests,
            format!("{path} is a mount of the volume {}", layout.volume),
            20,
        )
        .after([installed, ready])
        .provides(milestone::STORAGE_MOUNTED)
}

pub fn rewrite_fstab(layout: &Layout, node: &Node, path: &str, plan: &mut Plan) -> Planned {
    let (source, options) = layout.mounted();
    let line = format!("{source} {path} glusterfs {} 0 0", options.join(","));
    let program = file(FSTAB_PROGRAM).content(include_str!("fstab.sh"));
    let program = plan.file_once("fstab-program", node, program.mode(0o700), &[]);
    plan.command(&layout.id("fstab"), node, [FSTAB_PROGRAM, &line])
        .until(
            [probe::mounts().on(node)],
            "the next mount uses the present servers",
            10,
        )
        .title(format!(
            "replace the old server of {} in /etc/fstab",
            layout.volume
        ))
        .after([&program])
        .provides(milestone::STORAGE_MOUNTED)
}

/// Evaluates `fstab`.
pub fn is_in_fstab(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let layout = Layout::of_case(cluster, case)?;
    let (source, options) = layout.mounted();
    let path = layout.target(shared::directory(cluster)?);
    let (_, noted) = mounts::found(path, case.fact(probe::mounts())?);
    match noted {
        Some(it)
            if it.source == source && (it.fstab == Some(options) || it.boot_file.is_some()) =>
        {
            met()
        }
        Some(Mounted {
            boot_file: Some(file),
            ..
        }) => unmet(format!("write {source} into {file}")),
        _ => unmet("/etc/fstab has other servers"),
    }
}
