//! Tests the probe of Kubernetes on the fake cluster: fields, selectors, errors and permissions.

use arcus_kubernetes::api::Name;
use arcus_kubernetes::fake;
use arcus_sdk::fake::{Lab, World};
use arcus_sdk::prelude::*;
use serde_json::{Value, json};
use std::cell::Cell;

type Test = fn(&Cluster<Value>, &Node);
thread_local!(static TEST: Cell<Option<Test>> = const { Cell::new(None) });

struct Runner;

impl Plugin for Runner {
    type Config = Value;
    fn plan(_: &Cluster<Value>, _: &mut Plan) -> Result<(), Vec<Problem>> {
        Ok(())
    }
    fn verify(cluster: &Cluster<Value>, _: &mut Checks) -> Result<(), Vec<Problem>> {
        TEST.take().unwrap()(cluster, &cluster.nodes[0]);
        Ok(())
    }
}

/// Runs `test` inside a plugin with these permissions.
fn run(permissions: &str, world: World, test: Test) {
    let head = "name = 'ingress-x'\nversion = '1.0.0'\nconcern = 'ingress'\ncontract = '0.5'\nsummary = 'x'";
    let manifest = format!("{head}\n[permissions]\n{permissions}");
    TEST.set(Some(test));
    let _ = Lab::<Runner>::new(fake::running(&manifest, "{}", world)).verify();
    assert!(TEST.get().is_none(), "the test has not run");
}

fn world() -> World {
    let mut world = fake::machines(&fake::FEW);
    let mut web = fake::pod("shop", "web", "w1");
    web["metadata"]["labels"] = json!({ "a.b/c": "d" });
    web["spec"]["containers"] =
        json!([{ "ports": [{ "hostPort": 80 }, {}] }, {}, { "ports": [{ "hostPort": 443 }] }]);
    world.put_object("v1/pods", web);
    world.put_object("v1/pods", fake::waiting(fake::pod("test", "web", ""), "x"));
    world
}

object! {
    struct Pod in "v1/pods" {
        label: Option<String> = "metadata.labels[a.b/c]",
        ready: String = "status.conditions[type=Ready].status",
        first: u16 = "spec.containers[0].ports[0].hostPort",
        ports: Vec<u16> = "spec.containers[*].ports[*].hostPort",
    }
    struct Misfit in "v1/pods" { name: u32 = "metadata.name" }
    struct JsonPath in "v1/pods" { all: Value = "spec..name" }
    struct Data in "v1/secrets" { all: Value = "data" }
    struct Metadata in "v1/secrets" { all: Value = "metadata" }
}

fn names(resource: &str) -> arcus_sdk::objects::List<Name> {
    probe::list().resource(resource)
}

fn code<T>(answer: Observed<T>) -> String {
    answer.problem().map_or("", |it| &it.code).into()
}

#[test]
fn selected_objects_fill_the_struct() {
    run("kubernetes = ['v1/pods']", world(), |cluster, node| {
        let shop = Pod {
            label: Some("d".into()),
            ready: "True".into(),
            first: 80,
            ports: vec![80, 443],
        };
        let test = Pod {
            ready: "False".into(),
            ..Pod::default()
        };
        let all = probe::list::<Pod>;
        for (probe, pod) in [
            (all().namespace("shop"), &shop),
            (all().labels("a.b/c in (x,d)").labels("!e"), &shop),
            (all().labels("a.b/c!=d"), &test),
            (all().matching("status.phase=Pending,spec.nodeName="), &test),
        ] {
            assert_eq!(cluster.ask_node(node, probe), Known(vec![pod.clone()]));
        }
        assert_eq!(cluster.ask_node(node, probe::get::<Pod>("x")), Known(None));
    });
}

#[test]
fn errors_are_no_empty_lists() {
    let mut world = world();
    world.remove_resource("a.io/v1/things");
    world.refuse_resource("v1/nodes", "forbidden");
    let permissions = "kubernetes = ['v1/pods', 'v1/nodes', 'a.io/v1/things']";
    run(permissions, world, |cluster, node| {
        let ask = |probe| cluster.ask_node(node, probe);
        assert_eq!(ask(names("a.io/v1/things").optional()), Known(vec![]));
        assert_eq!(code(ask(names("a.io/v1/things"))), "kubernetes.no-resource");
        assert_eq!(code(ask(names("v1/nodes").optional())), "kubernetes.silent");
        let misfit = cluster.ask_node(node, probe::list::<Misfit>());
        let twice = cluster.ask_node(node, probe::get::<Pod>("web"));
        assert_eq!([code(misfit), code(twice)], ["kubernetes.answer"; 2]);
    });
}

#[test]
fn only_permitted_lists_are_read() {
    let permissions = "kubernetes = ['v1/pods']\nkubernetes-secrets = ['a']";
    run(permissions, world(), |cluster, node| {
        let ask = |probe| code(cluster.ask_node(node, probe));
        assert_eq!(ask(names("v1/secrets").namespace("a")), "");
        let refused = [
            ask(names("v1/nodes")),
            ask(names("v1/pods/web/exec")),
            ask(names("v1/pods").namespace("..")),
            ask(names("v1/pods").namespace("a/secrets?")),
            ask(names("v1/secrets")),
            ask(names("v1/secrets").namespace("b")),
            code(cluster.ask_node(node, probe::list::<Data>().namespace("a"))),
            code(cluster.ask_node(node, probe::list::<Metadata>().namespace("a"))),
            code(cluster.ask_node(node, probe::list::<JsonPath>())),
        ];
        assert_eq!(refused, ["node.denied"; 9]);
    });
}

#[test]
fn a_manifest_cannot_permit_more_than_lists() {
    for permissions in [
        "kubernetes = ['v1/secrets']",
        "kubernetes = ['v1/pods/exec']",
        "kubernetes = ['../v1/secrets']",
        "kubernetes = ['v1/nodes/k1/proxy']",
        "kubectl = '/srv/kubectl'",
    ] {
        let panic = std::panic::catch_unwind(|| run(permissions, world(), |_, _| ()));
        let message = panic.unwrap_err().downcast::<String>().unwrap();
        assert!(message.contains("permissions.kube"), "{message}");
    }
}
