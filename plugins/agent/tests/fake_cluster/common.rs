//! Machines with Kubernetes and a storage. The simulated agent only reports; tests put lost nodes into `lost`.

pub use crate::programs::*;
use arcus_agent_plugin::Agent;
pub use arcus_kubernetes::fake::only;
use arcus_kubernetes::fake::{NODES, machines, running};
use arcus_sdk::contract::inputs::{FenceGroup, FenceOffer, StorageOffer};
use arcus_sdk::fake::{Fixture, Lab, World};
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

pub const ALL: &str = r#"{"volumes": true, "load-balancer": true}"#;

pub fn world(count: usize) -> World {
    let mut world = machines(&NODES[..count]);
    world.serve("v1/nodes", nodes);
    simulate(&mut world);
    world
}

fn nodes(world: &World) -> Vec<Value> {
    let off = json!({ "key": "node.kubernetes.io/out-of-service", "value": "nodeshutdown", "effect": "NoSchedule" });
    let node = |node: &Node| {
        let taints = (world.memory.get("off") == Some(&node.name)).then_some(&off);
        let boot = world
            .memory
            .get("boot id")
            .unwrap_or(&world.at(&node.name).os.boot_id);
        json!({ "metadata": { "name": node.name }, "spec": { "taints": Vec::from_iter(taints) }, "status": { "nodeInfo": { "bootID": boot } } })
    };
    world.nodes.iter().map(node).collect()
}

/// With fast failover, and a storage on the control planes that has a fence.
pub fn with(config: &str, world: World) -> Fixture {
    let nodes: Vec<String> = world.nodes.iter().map(|node| node.name.clone()).collect();
    let fixture = running(include_str!("../../manifest.toml"), config, world);
    let names: Vec<&str> = nodes.iter().map(String::as_str).collect();
    (fixture.provided(milestone::STORAGE_MOUNTED, &names)).given(|given| {
        given.fast_failover = true;
        let kubernetes = given.offers.kubernetes.as_mut().unwrap();
        (kubernetes.pods, kubernetes.services) = ("10.244.0.0/16".into(), "10.96.0.0/16".into());
        given.requirements.shared = Some(SharedDirectory {
            path: "/srv/shared".into(),
            nodes: nodes.clone(),
            attach: true,
            users: Vec::new(),
        });
        given.requirements.machines = vec![Machine {
            role: "control-plane".into(),
            ports: vec![2379, 2380, 6443, 9471, 9472, 10250],
            ..Machine::default()
        }];
        let storage = StorageOffer {
            source: "10.99.0.11:/data".into(),
            ..StorageOffer::default()
        };
        given.offers.storage = vec![("any".into(), storage)];
        given.offers.fence = Some(FenceOffer {
            ports: vec![(49152, 60999)],
            groups: vec![FenceGroup {
                nodes: ["k1", "k2", "k3"].map(Into::into).to_vec(),
                needed: 2,
            }],
            units: vec!["glusterd.service".into()],
        });
    })
}

pub fn installed(count: usize) -> Lab<Agent> {
    let mut lab = Lab::new(with(ALL, world(count)));
    lab.apply();
    lab
}
