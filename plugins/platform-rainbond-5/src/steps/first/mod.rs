//! Installation of the first node.

pub mod bundle;
pub mod database;
pub mod fixed;
pub mod network;
pub mod tool;

use crate::config::addresses::Addresses;
use crate::config::{Config, Install, init, member, paths};
use crate::facts::bootstrap::{BootstrapNode, Stage};
use crate::steps::nodes::{installer, join};
use arcus_sdk::prelude::*;

survey! {
    pub struct Facts(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>) {
        os: Observed<Os> = survey::one(bootstrap.node, probe::os()),
        exposed: Vec<Observed<Option<FileFact>>> = survey::one(bootstrap.node, database::files()),
        fixed: Option<fixed::Facts> = fixed::ask(cluster, bootstrap),
        tool: PerNode<Observed<Option<FileFact>>> = tool::ask(cluster, bootstrap),
    }
}

/// Plans the first node. Returns the step after which Rainbond reports it as healthy.
pub fn plan(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    facts: &Facts,
    plan: &mut Plan,
) -> Result<Planned, Problem> {
    let config = &cluster.config;
    let node = bootstrap.node;
    if let Some(facts) = &facts.fixed {
        fixed::refuse(cluster, node, facts, plan);
    }
    // The installer and its folder are needed only until `init` has started.
    let started = matches!(bootstrap.stage, Stage::Done | Stage::Running);
    if !started {
        warn_of_exports(cluster, node, plan);
        warn_of_domain(cluster, node, plan);
    }
    let folder = (!started || config.database.is_some()).then(|| {
        plan.directory("folder", node, paths::FOLDER, 0o755)
            .known(&bootstrap.stage.known())
    });
    let mut ready = match &folder {
        Some(folder) if !started => prepare(cluster, bootstrap, folder, plan),
        _ => Vec::new(),
    };
    if let Some(folder) = &folder {
        ready.extend(database::prepare(
            cluster, bootstrap, &facts.os, folder, plan,
        ));
    }

    let marks = sorted(member::managers(cluster))
        .into_iter()
        .map(|manager| probe::content(paths::MARK, 64).on(manager));
    let job_and_log = [
        probe::job(format!("init:{}", node.name)).on(node),
        probe::query("fail-log", []).on(node),
    ];
    let init = plan
        .job("init", node, init::argv(cluster, node)?)
        .ignore_exit_status()
        .until(
            marks.chain(job_and_log),
            format!("the installation of {} is finished", node.name),
            5,
        )
        .title(format!(
            "install Rainbond {} on the first node (grctl init)",
            config.version
        ))
        .timeout_s(config.timeouts.init)
        .once()
        .known(&bootstrap.stage.known())
        .after(&ready)
        .provides(milestone::PLATFORM_INITIALISED);
    let init = installer::after_others(cluster, node, init);
    let init = match Addresses::of(cluster) {
        Some(addresses) if config.version.asks_at_virtual_address() => {
            init.needs_anywhere(addresses.managers_answering())
        }
        _ => init,
    };
    database::protect_passwords(bootstrap, &facts.exposed, &init, plan);

    let settings = tool::plan(cluster, bootstrap, &facts.tool, plan);
    let joined = join::joined(cluster, bootstrap, node, plan);
    Ok(joined.after([&init].into_iter().chain(&settings)))
}

/// If the first node has the shared directory on its own disk, the installer exports it over NFS, even if another plugin does so
/// already (rainbond-ansible, `roles/storage/nfs/server`).
fn warn_of_exports(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) {
    if cluster
        .offers
        .storage
        .iter()
        .any(|(_, offer)| offer.local.contains(&node.name))
    {
        let message = format!(
            "the installer replaces /etc/exports on {}: any client of its NFS server can then mount {} and folders of Rainbond, with root access",
            node.name,
            paths::SHARED
        );
        plan.warn(problem("rainbond.exports", message).on(node).help("keep a copy of the file; after the installation, allow only the cluster's nodes in it and run `exportfs -ra`"));
    }
}

fn warn_of_domain(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) {
    if cluster.config.domain.is_none() {
        let message = format!(
            "the file sets no domain, so applications get names below {}, which only public name servers resolve",
            init::domain(cluster, node)
        );
        plan.warn(problem("rainbond.no-domain", message).help(
            "write domain: apps.example.org, with a wildcard record that leads to the gateways; Arcus cannot change it later",
        ));
    }
}

/// Puts the installer on the first node, checks its version, and prepares what it needs.
fn prepare(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    folder: &Planned,
    plan: &mut Plan,
) -> Vec<Planned> {
    let config = &cluster.config;
    let node = bootstrap.node;
    let known = bootstrap.stage.known();
    let digest = probe::query("installer-digest", []).on(node);
    let installer = match &config.grctl.url {
        Some(url) => {
            let fetched = plan
                .command(
                    "fetch",
                    node,
                    [
                        "curl",
                        "-fsSL",
                        "--max-time",
                        "900",
                        "--output",
                        paths::FETCHED,
                        url,
                    ],
                )
                .until(
                    [probe::query("fetched-digest", []).on(node)],
                    "the downloaded file has the digest grctl.sha256",
                    30,
                )
                .title(format!("download grctl from {url}"))
                .timeout_s(930)
                .known(&known)
                .after([folder]);
            plan.command(
                "install-grctl",
                node,
                ["install", "-m", "0755", paths::FETCHED, paths::INSTALLER],
            )
            .until(
                [digest, probe::file(paths::INSTALLER).on(node)],
                "the installer is at /opt/arcus/grctl",
                30,
            )
            .title("install grctl to /opt/arcus")
            .known(&known)
            .after([&fetched])
        }
        None => {
            let spec = file(paths::INSTALLER).artifact("grctl").mode(0o755);
            let upload = plan
                .file("upload", node, spec)
                .title("upload grctl")
                .timeout_s(600)
                .known(&known)
                .after([folder]);
            match config.grctl.sha256 {
                Some(_) => upload.until(
                    [digest],
                    "the uploaded file has the digest grctl.sha256",
                    30,
                ),
                None => upload,
            }
        }
    };
    let mut ready = Vec::new();
    let requests = [
        probe::query("installer-version", []).on(node),
        probe::query("installer-help", []).on(node),
    ];
    ready.push(
        plan.wait(
            "version",
            node,
            requests,
            &format!("the installer is for Rainbond {}", config.version),
            20,
        )
        .after([&installer]),
    );
    if config.install == Install::Offline {
        ready.push(bundle::plan(cluster, bootstrap, folder, plan));
    }
    if let Some(addresses) = Addresses::of(cluster)
        && config.version.asks_at_virtual_address()
    {
        let expect = format!(
            "{} is on {}, the only node that can answer there during the installation",
            addresses.managers, node.name
        );
        let has_address = plan
            .wait("address", node, [probe::interfaces().on(node)], &expect, 60)
            .after([&installer]);
        ready.push(has_address.needs_anywhere(addresses.managers_answering()));
    }
    ready
}

/// By name, so that the order in the cluster file does not change the step.
fn sorted(mut nodes: Vec<&Node>) -> Vec<&Node> {
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    nodes
}
