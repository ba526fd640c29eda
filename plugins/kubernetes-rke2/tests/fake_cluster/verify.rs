//! Tests what `arcus validate`, `preflight`, `verify` and `status` report.

use crate::common::{CONFIG, FEW, REGISTRIES, bare, installed, with, world};
use arcus_kubernetes::fake::{finds, registry, set};
use arcus_kubernetes_rke2::Rke2;
use arcus_sdk::fake::{Lab, Trouble, inspect};

#[test]
fn missing_registries_full_disks_and_old_certificates() {
    let fixture = bare().given(|given| given.requirements.registries.push(registry()));
    let mut lab = Lab::<Rke2>::new(fixture);
    lab.apply();
    let says = "no settings for apps.example.com";
    finds(&lab, ("registries", Some("w1")), says, |world| {
        world.remove("w1", REGISTRIES);
    });
    finds(&lab, ("disk", Some("k2")), "/ is 90 % full", |world| {
        world.machine("k2").mounts[0].free_bytes = 50 << 30;
    });
    let why = "kubelet has disk pressure";
    let says = format!("{why}, so Kubernetes stops pods there");
    finds(&lab, ("ready", Some("k2")), &says, |world| {
        set(world, "k2", "disk pressure", why.into());
    });
    let says = "`arcus apply` restarts RKE2, which renews them";
    finds(&lab, ("certificates", Some("k3")), says, |world| {
        let memory = &mut world.machine("k3").memory;
        memory.insert("old certificates".into(), String::new());
    });
}

#[test]
fn interrupted_upgrades_and_missing_members() {
    let lab = installed();
    assert_eq!(lab.pending().unwrap(), []);
    lab.world()
        .write("w1", "/var/lib/arcus-kubernetes/closed", "upgrade");
    lab.world().memory.remove("node k3");
    let pending = lab.pending().unwrap();
    let messages: Vec<&str> = pending.iter().map(|one| one.message.as_str()).collect();
    assert_eq!(
        messages,
        [
            "the upgrade of w1 has not finished, so it accepts no new pods",
            "2 of 3 control planes are members of etcd, which tolerates 0 failures"
        ]
    );
}

#[test]
fn a_deleted_line_does_not_remove_the_node() {
    let lab = installed();
    lab.world().nodes.retain(|node| node.name != "w2");
    let warnings = lab.plan().unwrap().warnings;
    let help = warnings[0].help.as_deref().unwrap_or_default();
    assert!(help.contains("`arcus node remove w2`"), "{warnings:?}");
}

#[test]
fn machines_that_kubernetes_refuses_are_found_before_the_first_change() {
    let config = r#"{"version": "1.35.7+rke2r1"}"#;
    let mut machines = world(&FEW);
    machines.simulate(|_, run| {
        let is_apt = run.stdin.starts_with(b"# registry-by-apt");
        is_apt.then(|| run.prints("HTTP/1.1 200\n"))
    });
    let checks = inspect::<Rke2>(with(config, machines)).unwrap();
    let of_w1 = checks
        .iter()
        .filter(|check| check.node.as_deref() == Some("w1"));
    let details: Vec<&str> = of_w1.map(|check| check.detail.as_str()).collect();
    assert_eq!(
        details,
        [
            "version 1, which Kubernetes 1.35 refuses; boot with systemd.unified_cgroup_hierarchy=1",
            "https://registry-1.docker.io/v2/"
        ]
    );
}

#[test]
fn gateways_outside_of_kubernetes_are_refused() {
    let mut machines = world(&FEW);
    machines.node("g1", "10.99.0.31", &["gateway"]);
    let lab = Lab::<Rke2>::new(with(CONFIG, machines));
    let Err(Trouble::Refused(problems)) = lab.requirements() else {
        panic!("it is not refused")
    };
    let found = (problems[0].code.as_str(), problems[0].node.as_deref());
    assert_eq!(found, ("kubernetes.gateway-outside", Some("g1")));
}

#[test]
fn preflight_compares_the_address_ranges_on_all_nodes() {
    let required = Lab::<Rke2>::new(bare()).requirements();
    let required = required.unwrap_or_else(|trouble| panic!("{trouble}"));
    let ranges = required.ranges.iter().map(|range| range.range.as_str());
    assert_eq!(ranges.collect::<Vec<_>>(), ["10.43.0.0/16", "10.42.0.0/16"]);
    let nodes = required.pods.unwrap().nodes;
    assert_eq!(nodes, ["k1", "k2", "k3", "w1", "w2"]);
}

#[test]
fn a_pod_that_reaches_no_service_is_found() {
    let lab = crate::common::installed();
    finds(
        &lab,
        ("test-pod", Some("w2")),
        "Could not resolve",
        |world| {
            let memory = &mut world.machine("w2").memory;
            memory.insert("pod network".into(), "Could not resolve host".into());
        },
    );
}

#[test]
fn status_reports_nodes_etcd_and_certificates_while_the_first_server_is_off() {
    let lab = installed();
    let summary = || {
        let all = lab.health().unwrap().into_iter();
        Vec::from_iter(all.filter(|it| it.node.is_none()).map(|it| it.detail))
    };
    let etcd = "3 members; 1 of them may fail";
    assert_eq!(summary()[..2], ["5 of 5 ready", etcd]);
    lab.world().machine("k1").reachable = false;
    let next = "next to expire: on k2, at 2027-12-22T23:39:00Z";
    assert_eq!(summary(), ["4 of 5 ready", "k1: it does not answer", next]);
}
