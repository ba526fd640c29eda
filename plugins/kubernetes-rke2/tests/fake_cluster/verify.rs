//! Tests what `arcus validate`, `preflight`, `verify` and `status` report.

use crate::common::{
    CONFIG, FEW, REGISTRIES, SETTINGS, alarms, bare, installed, only, set, unset, with, world,
};
use arcus_kubernetes::fake::{self, registry};
use arcus_kubernetes_rke2::Rke2;
use arcus_sdk::fake::{Lab, Trouble, World, inspect};
use serde_json::{Value, json};

#[test]
fn missing_registries_full_disks_and_old_certificates() {
    let fixture = bare().given(|given| given.requirements.registries.push(registry()));
    let mut lab = Lab::<Rke2>::new(fixture);
    lab.apply();
    let says = "no settings for apps.example.com";
    let lose = |world: &mut World| world.remove("w1", REGISTRIES);
    only(&mut lab, "registries@w1", says, lose).follow();
    let free = |world: &mut World, gib: u64| world.machine("k2").mounts[0].free_bytes = gib << 30;
    only(&mut lab, "disk@k2", "/ is 90 % full", |it| free(it, 50))
        .by_hand("delete files", |lab| free(&mut lab.world(), 400))
        .follow();
    let says = "`arcus apply` restarts RKE2, which renews them";
    let age = |world: &mut World| set(world, "k3", "old certificates", "");
    only(&mut lab, "certificates@k3", says, age).follow();
}

#[test]
fn apply_starts_rke2_and_writes_its_files() {
    let mut lab = installed();
    let stop = |world: &mut World| world.machine("w1").unit("rke2-agent.service").active = false;
    lab.advice("rke2@w1", "does not run", stop).follow();
    let lose = |world: &mut World| world.remove("w1", SETTINGS);
    lab.advice("files@w1", SETTINGS, lose).follow();
}

#[test]
fn disk_pressure_fails_verify_and_status() {
    let why = "kubelet has disk pressure";
    let press = |world: &mut World| fake::set(world, "k2", "disk pressure", why.into());
    installed()
        .advice("pressure@k2", "its disk is full", press)
        .by_hand("free space on k2", |lab| {
            let names = Vec::from_iter(lab.bad_checks().into_iter().map(|it| it.0));
            assert_eq!(names, ["ready@k2", "pressure@k2"]);
            let alarm = |id, why| format!("{id}@k2: {why}, so Kubernetes stops pods there");
            let both = [alarm("ready", why), alarm("pressure", "its disk is full")];
            assert_eq!(alarms(lab), both);
            fake::set(&mut lab.world(), "k2", "disk pressure", Value::Null);
        })
        .follow();
}

#[test]
fn a_silent_scheduler_is_an_alarm_and_a_deleted_pvc_a_warning() {
    let mut lab = installed();
    let renew = |world: &mut World, time: &str| {
        let metadata = json!({ "namespace": "kube-system", "name": "kube-scheduler" });
        let lease = json!({ "metadata": metadata, "spec": { "renewTime": time } });
        world.put_object("coordination.k8s.io/v1/leases", lease);
    };
    // The clock of the world stays in the first day of 1970.
    let stop = |world: &mut World| renew(world, "1970-01-01T00:00:00.000000Z");
    only(&mut lab, "leaders", "no kube-scheduler has worked", stop)
        .by_hand("`systemctl restart rke2-server`", |lab| {
            assert!(alarms(lab)[0].starts_with("leaders: "));
            renew(&mut lab.world(), "1970-01-02T00:00:00.000000Z");
        })
        .follow();
    let claims = "v1/persistentvolumeclaims";
    only(&mut lab, "claims", "shop/data", |world| {
        let metadata = json!({ "namespace": "shop", "name": "data", "deletionTimestamp": "1970-01-01T00:00:00Z" });
        world.put_object(claims, json!({ "metadata": metadata, "spec": { "volumeName": "pv-7" } }));
    })
    .by_hand("stop its pods", |lab| lab.world().delete_object(claims, "shop/data"))
    .follow();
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
            "the upgrade of w1 has not finished, so it accepts no new pods, or its pods with a local volume are not back",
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
    let block = |world: &mut World| set(world, "w2", "pod network", "Could not resolve host");
    only(&mut installed(), "test-pod@w2", "Could not resolve", block)
        .by_hand("allow it in firewalls", unset("w2", "pod network"))
        .follow();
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
