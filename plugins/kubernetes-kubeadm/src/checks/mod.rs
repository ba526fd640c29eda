//! The checks of `arcus verify`, `status` and `preflight`, and the drills.

pub mod addons;
pub mod benchmark;
pub mod control_plane;
pub mod drills;
pub mod health;
pub mod nodes;
pub mod packages;
pub mod pending;
pub mod preflight;

use crate::config::Config;
use crate::config::layout::{self, Endpoint};
use crate::facts::state::State;
use crate::steps::keys::authorities;
use arcus_kubernetes::checks::unlisted;
use arcus_kubernetes::obstacles::Obstacles;
use arcus_kubernetes::pressure;
use arcus_kubernetes::registry::pull;
use arcus_kubernetes::test_pod::Test;
use arcus_kubernetes::vitals::{self, Vitals};
use arcus_sdk::prelude::*;

survey! {
    /// What the checks need besides [`State`]. To add a probe, add a field to the `Facts` of its module.
    struct Facts(cluster: &Cluster<Config>, state: &State<'_>, test: Option<Test<'_>>) {
        /// The nodes answer all other probes while these pods start.
        test_pods: Option<Observed<Output>> = survey::one(state.leader, test.map(Test::start)),
        nodes: PerNode<nodes::Facts> = survey::each_of(layout::all(cluster), |it| nodes::Facts::ask(cluster, state, it)),
        planes: PerNode<control_plane::Facts> =
            survey::each_of(layout::control_planes(cluster), |it| control_plane::Facts::ask(cluster, it)),
        addons: addons::Facts = survey::one(state.leader, addons::Facts::ask(&cluster.config)),
        vitals: Vitals = survey::one(state.leader, Vitals::ask(None)),
        obstacles: Obstacles = survey::one(state.leader, Obstacles::ask(cluster)),
        images: Observed<Vec<pull::Images>> = survey::one(state.leader, probe::list::<pull::Images>()),
        benchmark: PerNode<Observed<Output>> = survey::each(layout::all(cluster), probe::query("hardening", [])),
    }
}

/// Runs the checks of `arcus verify`.
pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
    let state = &State::look(cluster, Endpoint::of(cluster)?);
    let image = pause_image(&cluster.config, state);
    let test = Test {
        leader: state.leader,
        listed: state.listed.known().map_or(&[], Vec::as_slice),
        image: image.as_deref().unwrap_or_default(),
        has_names: state.has_addon("coredns"),
    };
    let tested = test.nodes(cluster, |node| image.is_some() && state.answers(node));
    let facts = Facts::ask(cluster, state, (!tested.is_empty()).then_some(test));
    let facts = cluster.survey(facts);
    if let Some(started) = &facts.test_pods {
        test.finish(cluster, &tested, started, checks);
    }
    let planes = layout::control_planes(cluster);
    let starts = |node: &Node| facts.nodes.of(node).api_starts();
    let any_starts = planes.iter().copied().filter_map(starts).max();
    for node in layout::all(cluster) {
        let seen = facts.nodes.of(node);
        nodes::check_machine(state, node, seen, checks);
        nodes::check_services(state, node, seen, any_starts, checks);
        nodes::check_report(cluster, state, node, checks);
    }
    for node in planes {
        let seen = facts.planes.of(node);
        control_plane::check_programs(state, node, checks);
        control_plane::check_health(node, seen, starts(node), checks);
        control_plane::check_keys(cluster, state, node, seen, checks);
        control_plane::add_assets(state.plane(node), node, checks);
    }
    (checks.of_cluster("version")).evaluate(&state.installed, |it| {
        control_plane::version(it.version, &cluster.config)
    });
    authorities::check(cluster, state, checks);
    control_plane::check_members(cluster, state, checks);
    check_pulls(cluster, state, &facts.images, checks);
    benchmark::verify(cluster, &facts.benchmark, checks);
    addons::verify(cluster, state, facts.addons, checks);
    vitals::check([&facts.vitals], checks);
    if let Known(listed) = &state.listed {
        pressure::check(
            cluster,
            state.leader,
            listed,
            |it| state.answers(it),
            checks,
        );
        facts.obstacles.check(cluster, state.leader, checks);
    }
    (checks.of_cluster("unlisted")).evaluate(&state.listed, |it| unlisted(cluster, it));
    control_plane::check_snapshot(cluster, state, checks);
    Ok(())
}

/// Nodes with a bundle need no registry. Their mirrors can be those that `arcus bundle create` uses.
fn check_pulls(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    images: &Observed<Vec<pull::Images>>,
    checks: &mut Checks,
) {
    let (config, mut nodes) = (&cluster.config, layout::all(cluster));
    nodes.retain(|it| state.answers(it) && state.report(it).bundle.evidence().is_none());
    let pause = pause_image(config, state).filter(|_| !config.image_bundle);
    let test = pull::Test {
        mirrors: &config.mirrors(),
        access: config.access(cluster.preparation.proxy.as_ref()),
        needed: pause.as_deref(),
        images: images.known().map_or(&[], Vec::as_slice),
    };
    test.verify(cluster, &nodes, checks);
}

/// The image of the test pods, which every node has. `None`: the API does not answer.
fn pause_image(config: &Config, state: &State<'_>) -> Option<String> {
    let version = state.installed.known()?.version.pause();
    let configured = state.machine(state.leader).system.pause_image();
    configured.or_else(|| Some(format!("{}/pause:{version}", config.image_repository())))
}
