//! Prepares a machine for Kubernetes: kernel settings, swap, containerd, the programs of Kubernetes and its images.

pub mod containerd;
pub mod images;
pub mod kernel;
pub mod node_name;
pub mod programs;
pub mod repository;
pub mod resolver;
pub mod shutdown;
pub mod timeouts;

use crate::config::version::Version;
use crate::config::{Config, paths};
use crate::facts::report;
use crate::facts::state::State;
use crate::steps::machine::programs::Programs;
use crate::steps::shared::obstacles;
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
    let (facts, report) = (&state.machine(node).system, state.report(node));
    for why in &report.failures {
        plan.warn(report::unknown(format!("{}: {why}", node.name)).on(node));
    }
    let config = &cluster.config;
    let mut done = kernel::plan(config, node, facts, report, plan);
    if cluster.fast_failover {
        done.extend(timeouts::plan(node, facts.conntrack.is_built_in(), plan));
    }

    let folder = plan.directory("folder", node, paths::FOLDER, 0o700);
    done.extend(resolver::plan(node, report, &folder, plan));
    let (source, installed) =
        programs::plan(cluster, version, state, node, programs, &folder, plan);
    done.extend(source);
    let runtime = containerd::plan(cluster, version, state, node, &installed, plan);
    if config.artifacts {
        if facts.kubelet_package.is_known_and(Option::is_some) {
            plan.problem(programs::has_packages(node));
        }
        done.extend(programs::beside_artifacts(config, version, node, plan));
    } else if facts.has_files() {
        plan.problem(obstacles::fixed("`artifacts`", "true", "false").on(node));
    }
    let marked = mark::write(cluster, node, state.is_adopted(node), &folder, plan);
    shutdown::plan(cluster, node, std::slice::from_ref(&marked), plan);
    done.extend(node_name::plan(
        state,
        node,
        std::slice::from_ref(&marked),
        plan,
    ));
    done.push(marked);
    if cluster.config.image_bundle {
        done.push(images::plan(node, &folder, &runtime, plan));
    }
    done.extend(installed);
    done.push(runtime);
    done
}
