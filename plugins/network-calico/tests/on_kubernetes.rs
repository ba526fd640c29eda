//! Calico on a fake Kubernetes.

use arcus_network::fake::{kernel, kubernetes, on_kubernetes};
use arcus_network_calico::Calico;
use arcus_sdk::fake::{Fixture, Lab};

fn bare() -> Fixture {
    let mut world = kubernetes("calico-node");
    kernel(&mut world, "ipip");
    for machine in world.machines.values_mut() {
        machine.memory.insert("ipip".into(), String::new());
    }
    let config = r#"{"pods": "10.77.0.0/16"}"#;
    on_kubernetes(include_str!("../manifest.toml"), config, world)
}

arcus_sdk::properties!(Calico, bare);

#[test]
fn the_manifest_gets_the_range_of_the_cluster_file() {
    let mut lab = Lab::<Calico>::new(bare());
    assert!(!lab.network_offer().unwrap().by_platform);
    lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    let settings = lab
        .world()
        .text("k1", "/var/lib/arcus-calico/kustomization.yaml")
        .unwrap();
    let range = r#"{"name":"CALICO_IPV4POOL_CIDR","value":"10.77.0.0/16"}"#;
    assert!(settings.contains(range), "{settings}");
}

#[test]
fn apply_is_not_done_before_the_pods_are_ready() {
    let mut lab = Lab::<Calico>::new(bare());
    let crashes = ("crashes".to_owned(), String::new());
    lab.world().machine("w2").memory.extend([crashes]);
    let trouble = lab.converge().expect_err("a pod crashes").to_string();
    let says = "w2: its pod of calico-node is not Ready";
    assert!(trouble.contains(says), "{trouble}");
}
