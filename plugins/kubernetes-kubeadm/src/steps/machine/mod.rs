//! Prepares a machine for Kubernetes: kernel settings, swap, containerd, the programs of Kubernetes and its images.

pub mod containerd;
pub mod images;
pub mod kernel;
pub mod programs;
pub mod repository;
pub mod shutdown;
pub mod timeouts;

use crate::config::names::PROGRAMS;
use crate::config::version::Version;
use crate::config::{Config, paths};
use crate::facts::state::State;
use crate::facts::system;
use crate::steps::machine::programs::Programs;
use crate::steps::shared::{command, obstacles};
use arcus_kubernetes::mark;
use arcus_sdk::prelude::*;

/// Adds the steps for one machine, and returns those that kubeadm needs.
pub fn plan(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    node: &Node,
    programs: Programs,
    plan: &mut Plan,
) -> Vec<Planned> {
    let (facts, signs, adopts) = (
        &state.machine(node).facts,
        state.signs(node),
        state.is_adopted(node),
    );
    let config = &cluster.config;
    let mut done = kernel::plan(config, node, facts, &signs, plan);
    if cluster.fast_failover {
        done.extend(timeouts::plan(
            node,
            system::is_built_in(&facts.conntrack),
            plan,
        ));
    }
    let present = programs == Programs::Present;
    let folder = plan.directory("folder", node, paths::FOLDER, 0o700);
    let mut sources = repository::Sources::new(cluster, node, &facts.os, &folder);
    let mut installed = programs::dependencies(config, version, node, facts, &mut sources, plan);
    let downloads = cluster.preparation.bundle.is_none() && !config.image_bundle;
    if downloads && signs.first("no-authorities").is_some() && !facts.has_joined() {
        installed.push(plan.package("authorities", node, "ca-certificates"));
    }
    let has_version = facts
        .kubelet_package()
        .is_some_and(|own| present || own == version);
    let source = (!config.artifacts && !has_version && cluster.preparation.bundle.is_none())
        .then(|| sources.kubernetes(version, &installed, plan));
    if source.is_none() && cluster.preparation.bundle.is_none() {
        sources.renew_key(version, &signs, plan);
    }
    done.extend(source.clone());
    installed.extend(
        PROGRAMS
            .into_iter()
            .filter(|_| programs != Programs::Upgraded)
            // A file has only the wanted version.
            .filter(|name| !(present && config.artifacts && *name == "kubelet"))
            .map(|name| {
                programs::program(config, node, name, (!present).then_some(version), plan)
                    .after(&source)
            }),
    );
    if !config.artifacts && facts.family() != Some(Family::RedHat) {
        plan.command(
            "hold",
            node,
            [&["apt-mark", "hold"][..], &PROGRAMS].concat(),
        )
        .until(
            [probe::query("held", []).on(node)],
            "no system update changes them",
            10,
        )
        .undo(command(&[&["apt-mark", "unhold"][..], &PROGRAMS].concat()))
        .title("hold the packages of Kubernetes")
        .known(&facts.os)
        .after(&installed);
    }
    let runtime = containerd::plan(cluster, version, node, (facts, &signs), &installed, plan);
    if config.artifacts {
        if facts.packages[2].is_known_and(Option::is_some) {
            plan.problem(programs::has_packages(node));
        }
        done.extend(programs::beside_artifacts(config, version, node, plan));
    } else if facts.has_files() {
        plan.problem(obstacles::fixed("`artifacts`", "true", "false").on(node));
    }
    let marked = mark::write(cluster, node, adopts, &folder, plan);
    shutdown::plan(cluster, node, std::slice::from_ref(&marked), plan);
    done.push(marked);
    if cluster.config.image_bundle {
        done.push(images::plan(node, &folder, &runtime, plan));
    }
    done.extend(installed);
    done.push(runtime);
    done
}
