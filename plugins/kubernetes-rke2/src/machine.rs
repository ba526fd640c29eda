//! Prepares a machine: the files that RKE2 reads, its programs, and its container images.

use crate::config::Config;
use crate::release::Release;
use crate::state::State;
use crate::{paths, programs, settings};
use arcus_kubernetes::registry::copy_authorities;
use arcus_kubernetes::{inotify, layout, mark};
use arcus_sdk::prelude::*;

/// Verbs and paths of the folders that RKE2 also uses.
const FOLDERS: [(&str, &str); 7] = [
    ("folder-rancher", "/etc/rancher"),
    ("folder-rke2", "/etc/rancher/rke2"),
    ("folder-settings", "/etc/rancher/rke2/config.yaml.d"),
    // The others are for images.
    ("folder-data", "/var/lib/rancher"),
    ("folder-data-rke2", "/var/lib/rancher/rke2"),
    ("folder-agent", "/var/lib/rancher/rke2/agent"),
    ("folder-images", "/var/lib/rancher/rke2/agent/images"),
];
/// How many of them are for settings.
const SETTINGS_FOLDERS: usize = 3;

const NETWORK_MANAGER_UNIT: &str = "NetworkManager.service";
/// Interfaces of the pod networks that RKE2 can install.
const UNMANAGED: &str = "# Written by Arcus.\n[keyfile]\nunmanaged-devices=interface-name:flannel*;interface-name:cali*;interface-name:tunl*;interface-name:vxlan.calico;interface-name:vxlan-v6.calico;interface-name:wireguard.cali;interface-name:wg-v6.cali;interface-name:cilium*;interface-name:lxc*\n";

probes! {
    /// What [`plan`] reads from each node.
    pub struct Facts() {
        pub os: Observed<Os> = probe::os(),
        folders: Vec<Observed<Option<DirectoryFact>>> = Vec::from(FOLDERS.map(|(_, path)| probe::directory(path))),
        network_manager: Observed<Option<ServiceFact>> = probe::service(NETWORK_MANAGER_UNIT),
        kubectl: Observed<Option<FileFact>> = probe::content(paths::KUBECTL_IN_PATH, 1_024),
        /// Output of `rke2 --version`.
        release: Observed<Output> = probe::query("release", []),
        pub programs: programs::Facts = programs::Facts::ask(),
        inotify: inotify::Limits = inotify::Limits::ask(),
        registries_copy: Observed<Option<FileFact>> = probe::file(paths::OWN_REGISTRIES),
        /// Succeeds if the registries are the same as that copy.
        registries_match: Observed<Output> = probe::query("own-registries", []),
    }
}

impl Facts {
    /// Whether the operator has no `kubectl` of their own there. It could be a link to that of RKE2.
    pub fn may_write_kubectl(&self) -> bool {
        let is_own = |file: &FileFact| file.text() != kubectl();
        !self
            .kubectl
            .is_known_and(|file| file.as_ref().is_some_and(is_own))
    }
}

/// Whether `rke2 --version` prints this release.
fn prints(output: &Output, release: Release) -> bool {
    let wanted = format!("v{release}");
    output.text().split_whitespace().any(|word| word == wanted)
}

/// Adds the steps that change no running program, and returns them.
pub fn plan(
    cluster: &Cluster<Config>,
    release: Release,
    state: &State<'_>,
    node: &Node,
    plan: &mut Plan,
) -> Vec<Planned> {
    let config = &cluster.config;
    let facts = &state.machine(node).facts;
    let folder = plan.directory("folder", node, paths::FOLDER, 0o700);
    // Nothing else changes on a machine with its own RKE2 before the operator consents.
    let marked = mark::write(cluster, node, state.is_adopted(node), &folder, plan);
    let mut done = vec![marked.clone()];
    for raised in facts.inotify.plan(node, plan) {
        raised.after([&marked]);
    }
    let (settings_folders, image_folders) = FOLDERS.split_at(SETTINGS_FOLDERS);
    let (own, of_images) = facts.folders.split_at(SETTINGS_FOLDERS);
    let parent = folders(node, settings_folders, own, &marked, plan);
    done.extend(files(cluster, state, node, &parent, plan));
    if config.image_bundle {
        let parent = folders(node, image_folders, of_images, &marked, plan);
        let images = file(paths::IMAGES).artifact("images").mode(0o600);
        let images = plan
            .file("images", node, images)
            .timeout_s(3600)
            .title("copy the container images to the node")
            .after([&parent]);
        done.push(images);
    }
    let is_installed = facts.release.is_known_and(|output| prints(output, release));
    if config.package_version.is_none() && !is_installed {
        let archive = file(paths::ARCHIVE).artifact("rke2").mode(0o600);
        let archive = plan
            .file("archive", node, archive)
            .timeout_s(600)
            .title("copy the release archive of RKE2 to the node")
            .after([&marked]);
        done.push(archive);
        if facts.programs.may_lack_tar() {
            let tar = plan.package("tar", node, "tar").known(&facts.os);
            done.push(tar.after([&marked]));
        }
    }
    let is_active = |service: &Option<ServiceFact>| {
        let service = service.as_ref();
        service.is_some_and(|service| service.active)
    };
    // Gateways check the API with it. Red Hat always has one of two packages with this program.
    let is_red_hat = facts.os.known().and_then(Family::of) == Some(Family::RedHat);
    if layout::is_control_plane(node) && !is_red_hat {
        let curl = plan.package("curl", node, "curl").known(&facts.os);
        done.push(curl.after([&marked]));
    }
    // A node that runs may have no package source, so only `verify` names what it lacks.
    if !state.has_started(node) {
        // A node that does not answer may need both.
        let packages = facts.os.known().map_or_else(
            || vec!["iptables", "apparmor"],
            |os| programs::missing(os, &facts.programs),
        );
        for package in packages {
            let installed = plan.package(package.trim_end_matches("-nft"), node, package);
            done.push(installed.known(&facts.os).after([&marked]));
        }
    }
    if facts.network_manager.is_known_and(is_active) {
        let ignored = file(paths::NETWORK_MANAGER).content(UNMANAGED);
        let ignored = plan
            .file("ignore-interfaces", node, ignored)
            .after([&marked]);
        let reloaded = plan
            .service("reload-network", node, NETWORK_MANAGER_UNIT)
            .newer_than([paths::NETWORK_MANAGER])
            .reload()
            .after([&ignored]);
        done.push(reloaded);
    }
    done
}

/// Creates the folders after this step, one in the other. Those that exist keep their mode. Returns the last step.
fn folders(
    node: &Node,
    folders: &[(&str, &str)],
    present: &[Observed<Option<DirectoryFact>>],
    after: &Planned,
    plan: &mut Plan,
) -> Planned {
    let mut parent = after.clone();
    for ((verb, path), present) in folders.iter().zip(present) {
        let present = present.known().and_then(Option::as_ref);
        let mode = present.map_or(0o755, |folder| folder.mode);
        parent = plan.directory(verb, node, *path, mode).after([&parent]);
    }
    parent
}

/// Writes the files that RKE2 reads when it starts, and `kubectl` on servers.
fn files(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    folder: &Planned,
    plan: &mut Plan,
) -> Vec<Planned> {
    let joins = state.joins(node);
    let text = settings::text(cluster, state.endpoint, node, joins);
    let settings = file(paths::SETTINGS).content(text).mode(0o600);
    let mut done = vec![plan.file("configure", node, settings).after([folder])];
    let place = (paths::AUTHORITIES, folder);
    done.extend(copy_authorities(
        &cluster.config.registries,
        node,
        place,
        plan,
    ));
    if let Some(text) = settings::registries(cluster) {
        let copy = file(paths::OWN_REGISTRIES)
            .content(text.clone())
            .mode(0o600);
        let registries = file(paths::REGISTRIES).content(text).mode(0o600);
        let registries = plan
            .file("registries", node, registries.keep_original())
            .after([folder]);
        let copy = plan
            .file("note-registries", node, copy)
            .title("keep a copy of the registries")
            .after([&registries]);
        done.extend([registries, copy]);
        if state.has_own_registries(node) {
            let message = format!(
                "{} has registries that the cluster file may lack",
                node.name
            );
            let help = format!(
                "copy those in {} to `mirrors`; the old file stays as {0}.arcus-original",
                paths::REGISTRIES
            );
            plan.warn(
                problem("kubernetes.registries", message)
                    .on(node)
                    .help(help),
            );
        }
    }
    if drops_registries(cluster, state, node) {
        let removed = plan
            .absent("no-registries", node, paths::REGISTRIES)
            .title("remove the last mirror or registry")
            .after([folder]);
        // A missing file restarts no service, but a changed one does.
        let copy = file(paths::OWN_REGISTRIES)
            .content("# Removed.\n")
            .mode(0o600);
        let copy = plan
            .file("note-registries", node, copy)
            .title("note that RKE2 must restart")
            .after([&removed]);
        done.extend([removed, copy]);
    }
    if joins {
        let token = file(paths::TOKEN).from_node(state.leader, paths::SERVER_TOKEN);
        let token = plan
            .file("token", node, token.mode(0o600))
            .title("copy the token of the cluster")
            .after([folder]);
        done.push(token);
    }
    if layout::is_control_plane(node) && state.machine(node).facts.may_write_kubectl() {
        let program = file(paths::KUBECTL_IN_PATH).content(kubectl()).mode(0o755);
        done.push(plan.file("kubectl", node, program).after([folder]));
    }
    done
}

/// A program that runs the `kubectl` of RKE2.
fn kubectl() -> String {
    let path = paths::KUBECTL;
    format!("#!/bin/sh\n# Written by Arcus.\nexec {path} \"$@\"\n")
}

/// Whether the cluster file has no registries any more, and RKE2 may still use those that Arcus wrote.
pub fn drops_registries(cluster: &Cluster<Config>, state: &State<'_>, node: &Node) -> bool {
    let machine = state.machine(node);
    let copy = &machine.facts.registries_copy;
    let is_own = (machine.facts.registries_match).is_known_and(OutputText::is_ok)
        || machine.registries.is_known_and(Option::is_none);
    settings::registries(cluster).is_none() && copy.is_known_and(Option::is_some) && is_own
}

/// Files after whose change RKE2 must restart.
pub fn read_at_start(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
) -> Vec<&'static str> {
    let mut files = vec![paths::SETTINGS, paths::RELEASE];
    if drops_registries(cluster, state, node) {
        files.push(paths::OWN_REGISTRIES);
    }
    if settings::registries(cluster).is_some() {
        files.push(paths::REGISTRIES);
    }
    if state.joins(node) {
        files.push(paths::TOKEN);
    }
    files
}

/// Installs the programs. Returns the steps.
pub fn install(config: &Config, release: Release, node: &Node, plan: &mut Plan) -> [Planned; 2] {
    let installed = match &config.package_version {
        Some(version) => {
            let unit = crate::state::unit(node);
            let package = unit.trim_end_matches(".service");
            plan.package("install", node, package).version(version)
        }
        None => plan
            .command(
                "unpack",
                node,
                ["tar", "xzf", paths::ARCHIVE, "-C", "/usr/local"],
            )
            .until(
                [probe::query("release", []).on(node)],
                format!("the node has RKE2 {release}"),
                10,
            )
            .title(format!("install RKE2 {release}")),
    };
    let written = file(paths::RELEASE).content(format!("{release}\n"));
    let written = plan
        .file("release", node, written)
        .title("note the installed release")
        .after([&installed]);
    [installed, written]
}

/// Evaluates `unpack`.
pub fn is_installed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let release = Release::supported(&cluster.config.version)?;
    let output = case.get::<Output>(0)?;
    match prints(output, release) {
        true => met(),
        false => unmet(format!(
            "the node has {}",
            output.text().lines().next().unwrap_or("no RKE2")
        )),
    }
}
