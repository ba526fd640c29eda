//! Tests the drills: their machines, and the test application that must keep answering.

use crate::common::{CONFIG, FEW, NODES, installed, storage, with, world};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::actions::Action;
use arcus_sdk::contract::checks::{AvailabilityCheck, Drill, Fault};
use arcus_sdk::contract::files::{Content, Piece};
use arcus_sdk::fake::Lab;

const VOLUMES: &str = r#"{"version": "1.34.3", "volumes": {"uploads": "10Gi"}}"#;

/// An installed cluster with a shared directory, which these machines store.
fn with_volumes(servers: &[&str]) -> Lab<Kubeadm> {
    let mut nodes = world(&NODES);
    for (name, ..) in NODES {
        nodes.directory(name, "/srv/shared");
    }
    let fixture = with(VOLUMES, nodes).given(|given| {
        let (kind, mut offer) = storage();
        let addresses = servers.iter().map(|address| ((*address).to_owned(), 24007));
        offer.servers = addresses.collect();
        given.offers.storage.push((kind, offer));
    });
    let mut lab = Lab::new(fixture);
    let requirements = lab.requirements().unwrap_or_else(|why| panic!("{why}"));
    lab.fixture().given.requirements = requirements;
    lab.apply();
    lab
}

fn drills(lab: &Lab<Kubeadm>) -> Vec<Drill> {
    lab.drills().unwrap_or_else(|trouble| panic!("{trouble}"))
}

fn find(lab: &Lab<Kubeadm>, id: &str) -> Drill {
    let found = drills(lab).into_iter().find(|drill| drill.id == id);
    found.unwrap_or_else(|| panic!("no drill {id}"))
}

/// Name, node and longest outage of each drill that isolates a machine.
fn isolated(lab: &Lab<Kubeadm>) -> Vec<(String, String, u32)> {
    let drills = drills(lab).into_iter();
    drills
        .filter_map(|drill| match drill.fault {
            Fault::Isolate((node, _)) => Some((drill.id, node, drill.monitors[0].at_most_ms)),
            _ => None,
        })
        .collect()
}

fn named(all: &[(&str, &str, u32)]) -> Vec<(String, String, u32)> {
    let owned = |(id, node, ms): &(&str, &str, u32)| ((*id).into(), (*node).into(), *ms);
    all.iter().map(owned).collect()
}

/// The test application's objects.
fn objects(drill: &Drill) -> String {
    let mut texts = drill
        .before_fault
        .iter()
        .filter_map(|step| match &step.action {
            Action::File(file) => Some(&file.content),
            _ => None,
        });
    let Some(Content::Pieces(pieces)) = texts.next_back() else {
        panic!("{:#?}", drill.before_fault);
    };
    match pieces.as_slice() {
        [Piece::Text(text)] => text.clone(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn each_role_loses_a_machine() {
    assert_eq!(
        isolated(&with_volumes(&["10.99.0.21"])),
        named(&[
            ("control-plane-isolate", "k1", 15_000),
            ("app-gateway-isolate", "k1", 5_000),
            ("app-storage-isolate", "w1", 30_000),
            ("app-worker-isolate", "w2", 5_000),
        ])
    );
}

#[test]
fn a_machine_with_several_roles_fails_once() {
    let lab = with_volumes(&["10.99.0.11", "10.99.0.12", "10.99.0.13"]);
    let wanted = [
        ("control-plane-isolate", "k1", 15_000),
        ("app-gateway-isolate", "k1", 30_000),
        ("app-worker-isolate", "w1", 5_000),
    ];
    assert_eq!(isolated(&lab), named(&wanted));
    assert_eq!(
        find(&lab, "app-gateway-power").fault,
        Fault::Power("k1".into())
    );
}

#[test]
fn a_machine_that_cannot_be_replaced_does_not_fail() {
    // Two members of etcd need both.
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, world(&FEW)));
    lab.apply();
    let wanted = named(&[("app-worker-isolate", "w1", 5_000)]);
    assert_eq!(isolated(&lab), wanted);

    // The only server of the shared directory.
    let mut lab = with_volumes(&["10.99.0.21"]);
    lab.fixture().given.offers.storage[0].1.local = vec!["w1".into()];
    let lost: Vec<String> = isolated(&lab).into_iter().map(|(id, ..)| id).collect();
    let wanted = [
        "control-plane-isolate",
        "app-gateway-isolate",
        "app-worker-isolate",
    ];
    assert_eq!(lost, wanted);
}

#[test]
fn the_test_application_stores_its_data_in_the_shared_directory() {
    let lab = with_volumes(&[]);
    let drill = find(&lab, "app-gateway-power");
    let numbers = "/cgi-bin/numbers".to_owned();
    assert_eq!(
        drill.monitors[0].check,
        AvailabilityCheck::Post(("10.99.0.100".into(), 8090, numbers))
    );
    let api = &drill.monitors[1];
    assert_eq!((api.id.as_str(), api.observer.as_str()), ("api", "k2"));
    insta::assert_snapshot!(objects(&drill));

    let directory = "/srv/shared/arcus-drill";
    // Another control plane removes the application if the first one does not come back.
    let exists = || lab.world().at("k2").directories.contains_key(directory);
    lab.begin_drill(&drill).unwrap();
    assert!(exists());
    lab.world().machine("k1").reachable = false;
    assert!(lab.missing(&drill.during_fault).is_empty());
    lab.end_drill(&drill).unwrap();
    assert!(!exists());
    assert_eq!(
        lab.missing(&drill.during_fault),
        ["it does not answer on k2"]
    );
}

#[test]
fn the_test_application_gets_a_free_port_and_the_operators_image() {
    let config = r#"{"version": "1.34.3", "drill-image": "registry.example.com/busybox:1.36"}"#;
    let mut lab = Lab::<Kubeadm>::new(with(config, world(&NODES)));
    lab.apply();
    let mut pod = arcus_kubernetes::fake::pod("shop", "web", "w1");
    pod["spec"]["containers"] =
        serde_json::json!([{ "ports": [{ "hostPort": 443 }, { "hostPort": 8090 }] }]);
    lab.world().put_object("v1/pods", pod);
    let drill = find(&lab, "app-gateway-isolate");
    // Without a shared directory, it only answers.
    let check = AvailabilityCheck::Connect(("10.99.0.100".into(), 8091));
    assert_eq!(drill.monitors[0].check, check);
    let objects = objects(&drill);
    for part in [
        "hostPort: 8091 }",
        "image: registry.example.com/busybox:1.36\n",
        "{ name: data, emptyDir: {} }",
    ] {
        assert!(objects.contains(part), "no {part} in {objects}");
    }
}

#[test]
fn an_address_without_a_second_gateway_has_no_test_application() {
    let mut lab = installed();
    lab.fixture().given.offers.gateway.as_mut().unwrap().nodes = vec!["k1".into()];
    let all = isolated(&lab);
    assert_eq!(all, named(&[("control-plane-isolate", "k1", 15_000)]));
}

#[test]
fn separate_gateways_follow_kube_proxy() {
    let nodes: [(&str, &str, &[&str]); 2] = [
        ("k1", "10.99.0.11", &["control-plane"]),
        ("g1", "10.99.0.21", &["worker", "gateway"]),
    ];
    let lab = Lab::<Kubeadm>::new(with(CONFIG, world(&nodes)));
    let requirements = lab.requirements().unwrap_or_else(|why| panic!("{why}"));
    let checks = requirements.health.iter();
    let urls: Vec<&str> = checks.map(|check| check.url.as_str()).collect();
    let wanted = [
        "http://127.0.0.1:10256/healthz",
        "https://127.0.0.1:6443/readyz",
    ];
    assert_eq!(urls, wanted);
}
