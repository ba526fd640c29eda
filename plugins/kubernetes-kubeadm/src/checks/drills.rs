//! Drills: the first control plane fails, which usually holds the address of the API. The API must keep answering there.
//! Others lose machines while a test application answers.

use crate::config::layout::{self, Endpoint};
use crate::config::{Config, paths};
use crate::facts::state::State;
use arcus_kubernetes::test_app::{API, TestApp};
use arcus_sdk::prelude::*;

/// Duration of the isolation in seconds.
const ISOLATION_S: u32 = 30;
/// Time in seconds until the other control planes are healthy, and the failed one again.
const SETTLES_S: u32 = 180;

/// The drills that are possible now.
pub fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
    let state = State::look(cluster, Endpoint::of(cluster)?);
    if !state.is_initialised() {
        return Ok(Vec::new());
    }
    let app = TestApp {
        nodes: layout::all(cluster),
        control_planes: layout::control_planes(cluster),
        kubectl: &["kubectl", "--kubeconfig", paths::ADMIN],
        file: paths::TEST_APP,
        image: &cluster.config.drill_image,
    };
    let mut drills = of_control_plane(cluster, state.endpoint.first);
    drills.extend(app.drills(cluster));
    Ok(drills)
}

/// Without this control plane, the API and etcd must continue.
fn of_control_plane(cluster: &Cluster<Config>, lost: &Node) -> Vec<Drill> {
    let planes = layout::control_planes(cluster);
    // Two members of etcd tolerate no failure.
    if planes.len() < 3 {
        return Vec::new();
    }
    let others: Vec<&Node> = planes
        .iter()
        .copied()
        .filter(|node| node.name != lost.name)
        .collect();
    let Some((observer, rest)) = others.split_first() else {
        return Vec::new();
    };
    let drill = |builder: DrillBuilder| {
        builder
            .monitor_from(
                "api",
                observer,
                rest.iter().copied(),
                responds("ready", []),
                API.0,
                API.1,
            )
            .during_fault(
                "quorum",
                observer,
                probe::query("etcd-health", []).on_each(planes.iter().copied()),
                "etcd is healthy on every remaining control plane",
                SETTLES_S,
            )
            .drill()
    };
    let title = |what: &str| format!("{what} {}, the first control plane", lost.name);
    vec![
        drill(DrillBuilder::isolate(
            "control-plane-isolate",
            title("isolate"),
            lost,
            ISOLATION_S,
        )),
        drill(DrillBuilder::power(
            "control-plane-power",
            title("power off"),
            lost,
        )),
    ]
}
