//! Fixtures of the tests.

pub use crate::programs::*;
use arcus_sdk::contract::inputs::PodNodes;
use arcus_sdk::fake::{Fixture, World};

pub const MANIFEST: &str = include_str!("../../manifest.toml");
pub const NODES: [(&str, &str, &str); 4] = [
    ("manage01", "10.99.0.11", "manage"),
    ("compute01", "10.99.0.21", "compute"),
    ("compute02", "10.99.0.22", "compute"),
    ("storage01", "10.99.0.31", "storage"),
];

pub fn bare_world() -> World {
    let mut world = World::new();

    for (name, address, role) in NODES {
        world.node(name, address, &[role]);
        world.directory(name, "/etc/systemd/system");
    }
    simulate(&mut world);
    world
}

/// Storage nodes run no pods.
pub fn with(config: &str, world: World) -> Fixture {
    let members = world.nodes.iter().filter(|node| !node.has_role("storage"));
    let nodes = members.map(|node| node.name.clone()).collect();
    Fixture::new(MANIFEST, config, world).given(|given| {
        given.lock_nodes = vec!["manage01".into()];
        given.requirements.pods = Some(PodNodes {
            nodes,
            cni_directory: "/etc/cni/net.d".into(),
            cni_programs: "/opt/cni/bin".into(),
        });
    })
}

pub fn fixture(world: World) -> Fixture {
    with("{}", world)
}

pub fn bare() -> Fixture {
    fixture(bare_world())
}

/// Bare machines with the names w1, w2 and so on.
pub fn workers(count: usize) -> World {
    let mut world = World::new();
    for n in 1..=count {
        world.node(&format!("w{n}"), &format!("10.99.0.{n}"), &["compute"]);
    }
    simulate(&mut world);
    world
}
