//! An existing Kubernetes: nothing is changed, and `verify` finds what other plugins could not use.

use arcus_kubernetes::fake::{self, finds};
use arcus_kubernetes_existing::Existing;
use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::contract::inputs::Registry;
use arcus_sdk::fake::{Fixture, Lab, Trouble, World};
use serde_json::json;

const CONFIG: &str = r#"{
    "version": "1.34.3",
    "api": "https://10.99.0.100:6443",
    "pods": "10.244.0.0/16",
    "services": "10.96.0.0/16"
}"#;

/// Two machines with kubeconfigs, and one without. `memory` has what `kubectl` prints.
fn fixture() -> Fixture {
    let mut world = World::new();
    world.node("k1", "10.99.0.11", &["control-plane"]);
    world.node("k2", "10.99.0.12", &["control-plane"]);
    world.node("other", "10.99.0.13", &["storage"]);
    for (key, value) in [
        ("access", "yes\n"),
        ("version", r#"{"gitVersion": "v1.34.5+vendor"}"#),
        ("second", "True"),
        ("expires", "Dec 22 23:39:00 2027 GMT"),
    ] {
        world.memory.insert(key.into(), value.into());
    }
    world.serve("v1/nodes", |world| {
        let node = |name: &str, status: &str| {
            let ready = json!({ "type": "Ready", "status": status, "message": "no network" });
            json!({ "metadata": { "name": name }, "status": { "conditions": [ready] } })
        };
        vec![node("k1", "True"), node("k2", &world.memory["second"])]
    });
    world.simulate(fake::registries);
    world.simulate(|world, run| {
        let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
        match words.as_slice() {
            ["date", "+%s"] => return Some(run.prints("1790000000\n")),
            ["curl", .., "https://10.99.0.100:6443/"] => {
                let expires = &world.memory["expires"];
                return Some(run.fails(0, format!("*  expire date: {expires}\n")));
            }
            _ => {}
        }
        let [
            "kubectl",
            "--kubeconfig",
            "/etc/kubernetes/admin.conf",
            _,
            rest @ ..,
        ] = words.as_slice()
        else {
            return None;
        };
        if world.at(&run.node).memory.contains_key("offline") {
            return Some(run.fails(1, "The connection to the server was refused\n"));
        }
        Some(match rest {
            ["--server", "https://10.99.0.100:6443/", .., "/readyz"]
            | ["get", "--raw", "/readyz"] => run.prints("ok"),
            ["get", "--raw", "/version"] => run.prints(world.memory["version"].clone()),
            ["auth", "can-i", "*", "*", "--all-namespaces"] => {
                run.prints(world.memory["access"].clone())
            }
            _ => return None,
        })
    });
    Fixture::new(include_str!("../manifest.toml"), CONFIG, world)
}

arcus_sdk::properties!(Existing, fixture);

#[test]
fn other_plugins_do_not_wait_for_a_worker() {
    let mut fixture = fixture();
    fixture.world.node("w1", "10.99.0.21", &["worker"]);
    let steps = Lab::<Existing>::new(fixture).plan().unwrap().steps;
    let own = Vec::from_iter(steps.iter().filter(|it| it.node == "w1"));
    assert_eq!(own[0].provides, ["kubernetes.joined"]);
}

fn checks(lab: &Lab<Existing>) -> Vec<Check> {
    let answer = lab.verify().unwrap_or_else(|trouble| panic!("{trouble}"));
    answer.checks
}

#[test]
fn nothing_is_changed() {
    let mut lab = Lab::<Existing>::new(fixture());
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert!(report.is_done() && report.performed().is_empty());
    let offer = lab
        .kubernetes_offer()
        .unwrap_or_else(|trouble| panic!("{trouble}"));
    assert_eq!(
        (offer.api.as_str(), offer.nodes.join(" ").as_str()),
        ("https://10.99.0.100:6443", "k1 k2")
    );
    let checks = checks(&lab);
    assert!(
        checks.iter().all(|check| check.outcome == Outcome::Passed),
        "{checks:#?}"
    );
}

#[test]
fn a_node_that_cannot_use_the_api_is_refused() {
    let lab = Lab::<Existing>::new(fixture());
    let offline = |machine: &str| {
        let mut world = lab.world();
        let memory = &mut world.machine(machine).memory;
        memory.insert("offline".into(), String::new());
    };
    offline("k2");
    let Err(Trouble::Refused(problems)) = lab.plan() else {
        panic!("it was planned");
    };
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert!(
        problems[0].code == "kubernetes.no-api"
            && problems[0].node.as_deref() == Some("k2")
            && problems[0].message.contains("was refused"),
        "{problems:?}"
    );
}

#[test]
fn the_plan_warns_if_the_api_has_the_address_of_one_node() {
    let mut lab = Lab::<Existing>::new(fixture());
    assert_eq!(lab.plan().unwrap().warnings, []);
    lab.fixture().config = CONFIG.replace("10.99.0.100", "10.99.0.12");
    let warnings = lab.plan().unwrap().warnings;
    assert!(warnings[0].message.contains("if k2 fails"), "{warnings:?}");
}

#[test]
fn status_needs_one_control_plane_and_fails_without_the_api() {
    let lab = Lab::<Existing>::new(fixture());
    let outcomes = || Vec::from_iter(lab.health().unwrap().into_iter().map(|it| it.outcome));
    lab.world().machine("k1").reachable = false;
    assert_eq!(outcomes(), [Outcome::Passed, Outcome::Passed]);
    (lab.world().machine("k2").memory).insert("offline".into(), String::new());
    assert_eq!(outcomes(), [Outcome::Passed, Outcome::Failed]);
}

#[test]
fn failures_are_reported() {
    for (key, value, name, outcome, says, step) in [
        (
            "access",
            "no\n",
            "access@k1",
            Outcome::Failed,
            "may not change",
            "put a kubeconfig",
        ),
        (
            "version",
            r#"{"gitVersion": "v1.35.0"}"#,
            "version",
            Outcome::Warned,
            "v1.35.0, but `version` is 1.34.3",
            "write the version",
        ),
        (
            "second",
            "False",
            "nodes",
            Outcome::Failed,
            "k2: no network",
            "`kubectl describe node k2`",
        ),
        (
            "expires",
            "Oct  1 23:39:00 2026 GMT",
            "certificate",
            Outcome::Warned,
            "10 days left; run `kubeadm certs renew all`",
            "renew it",
        ),
    ] {
        let mut lab = Lab::<Existing>::new(fixture());
        let before = lab.world().memory.clone();
        lab.advice(name, says, |it| {
            drop(it.memory.insert(key.into(), value.into()))
        })
        .by_hand(step, |lab| {
            assert_eq!(lab.bad_checks()[0].1.outcome, outcome, "{name}");
            match key {
                "version" => lab.fixture().config = CONFIG.replace("1.34.3", "1.35.0"),
                _ => lab.world().memory = before,
            }
        })
        .follow();
    }
}

#[test]
fn a_silent_scheduler_is_an_alarm_and_a_deleted_pvc_a_warning() {
    let mut lab = Lab::<Existing>::new(fixture());
    // The nodes print 14:13:20.
    let renew = |world: &mut World, time: &str| {
        let metadata = json!({ "namespace": "kube-system", "name": "kube-scheduler" });
        let spec = json!({ "renewTime": format!("2026-09-21T{time}.000000Z") });
        world.put_object(
            "coordination.k8s.io/v1/leases",
            json!({ "metadata": metadata, "spec": spec }),
        );
    };
    let says = "no kube-scheduler has worked for 80 s";
    lab.advice("leaders", says, |it| renew(it, "14:12:00"))
        .by_hand("start them", |lab| {
            let is_alarm = |it: &Check| it.outcome != Outcome::Passed && it.detail.contains(says);
            assert!(lab.health().unwrap().iter().any(is_alarm));
            renew(&mut lab.world(), "14:13:18");
        })
        .follow();
    let claims = "v1/persistentvolumeclaims";
    lab.advice("claims", "shop/data", |world| {
        let metadata = json!({ "namespace": "shop", "name": "data", "deletionTimestamp": "2026-09-21T14:00:00Z" });
        world.put_object(claims, json!({ "metadata": metadata, "spec": { "volumeName": "pv-7" } }));
    })
    .by_hand("stop its pods", |lab| lab.world().delete_object(claims, "shop/data"))
    .follow();
}

#[test]
fn a_node_that_does_not_know_the_platforms_registry_is_found() {
    const FILE: &str = "/etc/rancher/k3s/registries.yaml";
    let registry = Registry {
        name: "apps.example.com:5000".into(),
        ..fake::registry()
    };
    let fixture = fixture().given(|given| given.requirements.registries = vec![registry]);
    let mut lab = Lab::<Existing>::new(fixture);
    let write = |lab: &mut Lab<Existing>| {
        for node in ["k1", "k2"] {
            lab.world().write(node, FILE, "apps.example.com:5000");
        }
    };
    let says = "write them to `registries.yaml`";
    let lose = |world: &mut World| world.remove("k2", FILE);
    write(&mut lab);
    finds(&lab, ("registries", Some("k2")), says, lose);
    write(&mut lab);
    lab.advice("registries@k2", says, lose)
        .by_hand("give containerd the login", write)
        .follow();
}

/// The settings only describe the cluster, so no edit leaves anything on a node.
#[test]
fn every_edit_is_applied_or_refused() {
    let fixture = || {
        let mut fixture = fixture();
        fixture
            .world
            .simulate(|_, run| (run.argv.last()? == "/readyz").then(|| run.prints("ok")));
        fixture
    };
    let edits = [
        ("/version", r#""1.35.0""#),
        ("/api", r#""https://10.99.0.101:6443""#),
        ("/pods", r#""10.42.0.0/16""#),
        ("/services", r#""10.43.0.0/16""#),
        ("/kubeconfig", r#""/etc/rancher/k3s/k3s.yaml""#),
    ];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Existing>(fixture, &edits, &[]);
}

/// The settings describe a cluster of others, so this plugin changes nothing.
#[test]
fn each_change_is_applied_asks_or_is_refused() {
    use arcus_changes::{Table, Unchanged, change, each};
    let offered = Unchanged("only other plugins use it, from the offer");
    let with = |config: &str| {
        let mut fixture = fixture();
        fixture.config = config.into();
        let ready = |_: &mut World, run: &arcus_sdk::fake::Invocation| {
            (run.argv.last()? == "/readyz").then(|| run.prints("ok"))
        };
        fixture.world.simulate(ready);
        fixture
    };
    let kubeconfigs = ["/etc/rancher/k3s/k3s.yaml", "/etc/kubernetes/admin.conf"];
    Table::<Existing>::new(CONFIG.parse().unwrap(), with)
        .harmless(&["/version"])
        .check([
            change(
                "/api",
                "https://10.99.0.100:6443",
                "https://10.99.0.101:6443",
                offered,
            ),
            change("/pods", "10.244.0.0/16", "10.42.0.0/16", offered),
            change("/services", "10.96.0.0/16", "10.43.0.0/16", offered),
            each("/kubeconfig", kubeconfigs[0], kubeconfigs[1], offered),
        ]);
}
