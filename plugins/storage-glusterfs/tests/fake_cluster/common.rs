//! Fixtures of the tests.

pub use crate::programs::*;
use arcus_sdk::contract::facts::Mounted;
use arcus_sdk::contract::inputs::{AgentOffer, SharedDirectory};
use arcus_sdk::fake::{Fixture, Lab, World};
use arcus_storage_glusterfs::Gluster;

pub const MANIFEST: &str = include_str!("../../manifest.toml");
pub const HA: &str = r#"{"volume": "data", "brick": "/data/brick", "arbiter": "storage03"}"#;

/// `storage` storage nodes with one disk each, one manager and one compute node. Nothing is installed.
pub fn world(storage: usize) -> World {
    let mut world = World::new();
    world.node("manage01", "10.99.0.11", &["manage", "gateway"]);
    world.node("compute01", "10.99.0.21", &["compute"]);
    for number in 1..=storage {
        let machine = world.node(
            &format!("storage0{number}"),
            &format!("10.99.0.3{number}"),
            &["storage"],
        );
        machine.mounts.push(Mounted {
            source: "/dev/vdb1".into(),
            target: "/data".into(),
            fstype: "xfs".into(),
            options: vec!["rw".into()],
            size_bytes: 500 << 30,
            free_bytes: 490 << 30,
            live: true,
            fstab: Some(vec!["defaults".into()]),
            boot_file: None,
        });
    }
    for name in Vec::from_iter(world.machines.keys().cloned()) {
        world.directory(&name, "/etc/ssl");
    }
    simulate(&mut world);
    world
}

pub fn fixture(storage: usize, config: &str) -> Fixture {
    Fixture::new(MANIFEST, config, world(storage)).given(|given| {
        given.preparation.storage_clients = Some(vec!["10.99.0.0/24".into(), "10.1.0.5".into()]);
        let nodes = vec!["manage01".into(), "compute01".into()];
        given.requirements.shared = Some(SharedDirectory {
            path: "/grdata".into(),
            nodes,
            attach: true,
            users: vec![],
        });
    })
}

pub fn ha() -> Fixture {
    fixture(3, HA)
}

/// Adds an agent with disks.
pub fn with_agent(fixture: Fixture) -> Fixture {
    fixture.given(|given| {
        given.offers.agent = Some(AgentOffer {
            disks: true,
            addresses: Vec::new(),
        })
    })
}

/// As [`ha`], with fast failover and the volume for disks.
pub fn sharded() -> Fixture {
    let more = r#", "shards": true, "options": {"cluster.post-op-delay-secs": 0}}"#;
    with_agent(fixture(3, &HA.replace('}', more))).given(|given| given.fast_failover = true)
}

/// The HA cluster after an apply.
pub fn converged() -> Lab<Gluster> {
    let mut lab = Lab::<Gluster>::new(ha());
    lab.apply();
    lab
}

/// Sets a value in the memory of a machine, which the simulated programs read.
pub fn note(world: &mut World, node: &str, key: &str, value: &str) {
    world.machine(node).memory.insert(key.into(), value.into());
}

/// The names of the checks that do not pass.
pub fn bad(lab: &Lab<Gluster>) -> Vec<String> {
    lab.bad_checks().into_iter().map(|it| it.0).collect()
}

/// As [`ha`], but Arcus formats the disk of storage03.
pub fn with_disk() -> Fixture {
    let mut fixture = fixture(
        3,
        &HA.replace('}', r#", "disk": {"storage03": "/dev/vdb"}}"#),
    );
    let world = &mut fixture.world;
    world
        .machine("storage03")
        .mounts
        .retain(|it| it.target != "/data");
    simulate_disks(world);
    fixture
}

pub fn simulate_disks(world: &mut World) {
    world.offers(arcus_sdk::fake::Package::new("xfsprogs", "6"));
    world.simulate(|world, run| {
        let (labels, device) = (&mut world.machine(&run.node).memory, run.argv.last()?);
        match run.argv[0].as_str() {
            "mkfs.xfs" => drop(labels.insert(device.clone(), run.argv[4].clone())),
            "wipefs" => {}
            "blkid" => {
                let found = labels.iter().find(|(_, label)| *label == device);
                return Some(found.map_or(run.fails(2, ""), |(disk, _)| run.prints(disk)));
            }
            _ => return None,
        }
        Some(
            run.prints(
                labels
                    .get(device)
                    .map(|label| format!("vdb 0x0 xfs {label}\n"))
                    .unwrap_or_default(),
            ),
        )
    });
}
