//! How the other nodes are added, and the checks of the whole cluster.

use crate::common;
use crate::common::*;
use arcus_platform_rainbond_5::Rainbond;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::fake::{Lab, World};

fn bad(lab: &Lab<Rainbond>, id: &str, node: Option<&str>) -> String {
    let found = check(lab, id, node);
    assert!(
        matches!(found.outcome, Outcome::Failed | Outcome::Pending(_)),
        "{id}: {found:?}"
    );
    found.detail
}

#[test]
fn managers_join_one_at_a_time_then_gateways_then_compute_nodes() {
    let mut given = of_5_1();
    given.world.node("edge01", "10.99.0.41", &["gateway"]);
    let mut lab = lab(given
        .provided("storage.mounted", &["edge01"])
        .provided("network.ready", &["edge01"]));
    let performed = done(&mut lab);
    let order = [
        "init:manage01",
        "key:manage02",
        "add:manage02",
        "install:manage02",
        "add:manage03",
        "install:manage03",
        "add:edge01",
        "install:edge01",
        "add:compute01",
        "install:compute01",
        "up:compute01",
        "add:compute02",
        "install:compute02",
        "up:compute02",
    ];
    let places: Vec<usize> = order.iter().map(|id| place(&performed, id)).collect();
    assert!(places.is_sorted(), "{performed:?}");
    let after = |id: &str| lab.step(id).after;
    assert!(
        after("add:manage03").contains(&"member:manage02".into()),
        "the second must be a member of etcd before"
    );
    assert!(
        after("settled:manage02").contains(&"member:manage03".into()),
        "full health is wanted when all are there"
    );
    assert!(after("joined:manage02").contains(&"restart-agent:manage02".into()));
    assert!(
        after("add:compute01").contains(&"joined:manage03".into()),
        "compute nodes need healthy managers"
    );
    assert_eq!(argv(&lab.step("add:edge01"))[8], "gateway");
}

#[test]
fn a_node_is_added_with_a_stable_id_and_a_key() {
    let lab = lab(of_5_1());
    let add = lab.step("add:manage02");
    let argv = argv(&add);
    assert_eq!(argv[..4], ["/usr/local/bin/grctl", "node", "add", "--id"]);
    assert_eq!(
        argv[5..],
        [
            "--host",
            "manage02",
            "--role",
            "manage,gateway",
            "--internal-ip",
            "10.99.0.12",
            "--private-key",
            "/root/.ssh/id_rsa"
        ]
    );
    assert_eq!(
        (add.node.as_str(), add.about.as_deref()),
        ("manage01", Some("manage02"))
    );
    assert_eq!(
        argv[4],
        common::argv(&lab.step("install:manage02"))[3],
        "one id in all steps"
    );
    assert_ne!(argv[4], common::argv(&lab.step("add:manage03"))[4]);
}

#[test]
fn a_failed_installation_is_reported_and_repeated() {
    let mut lab = lab(of_5_1());
    lab.world()
        .memory
        .insert("install-fails".into(), "yes".into());
    let (step, why) = lab.failure();
    assert_eq!(step, "install:manage02");
    assert!(why.contains("the installation of manage02 failed"), "{why}");
    lab.world().memory.remove("install-fails");
    let performed = done(&mut lab);
    assert!(
        performed
            .iter()
            .all(|id| id != "init:manage01" && id != "add:manage02")
            && performed.iter().any(|id| id == "install:manage02")
    );
}

#[test]
fn a_node_whose_storage_is_not_mounted_is_not_installed() {
    let members = ["manage01", "manage02", "manage03", "compute01"];
    let mut given = of_5_1();
    let others = given.given.clone();
    given = arcus_sdk::fake::Fixture::new(MANIFEST, r#"{"version": "5.1"}"#, given.world)
        .provided("storage.mounted", &members)
        .provided(
            "network.ready",
            &["manage01", "manage02", "manage03", "compute01", "compute02"],
        )
        .provided("vip.answering", &["manage01"])
        .given(|now| *now = others);
    let mut lab = lab(given);
    let report = lab.converge().unwrap();
    assert!(
        report.left().contains_key("install:compute02")
            && !report.performed().contains(&"install:compute02")
    );
    assert!(
        report.performed().contains(&"joined:compute01")
            || !report.left().contains_key("joined:compute01")
    );
}

#[test]
fn a_cluster_built_by_hand_is_adopted() {
    let given = of_5_1();
    let lab = lab(given);
    {
        let world = &mut *lab.world();
        for (place, (name, address, roles)) in [
            ("manage01", "10.99.0.11", "manage,gateway"),
            ("manage02", "10.99.0.12", "manage,gateway"),
            ("manage03", "10.99.0.13", "manage,gateway"),
            ("compute01", "10.99.0.21", "compute"),
            ("compute02", "10.99.0.22", "compute"),
        ]
        .into_iter()
        .enumerate()
        {
            let uid = format!("ffffffff-aaaa-4aaa-8aaa-00000000000{place}");
            software(world, name, roles, "5.1");
            put(
                world,
                &Row {
                    uid: uid.clone(),
                    ip: address.into(),
                    roles: roles.into(),
                    state: "install_success".into(),
                    since: 1,
                },
            );
            world.memory.insert(format!("up/{uid}"), "yes".into());
        }
        world.write("manage01", MARK, "5.1\n");
        world.machine("manage01").unit("rbd-db.service").active = true;
        world
            .memory
            .insert("region/rainbond".into(), region("10.99.0.11"));
        world.memory.insert("vendor".into(), VIP.into());
        world.pass(60);
    }
    let mut lab = lab;
    let performed = done(&mut lab);
    // Only settings that lead to the first node change.
    assert!(
        performed.iter().any(|id| id == "region:rainbond"),
        "{performed:?}"
    );
    let known = [
        "region",
        "names",
        "dns",
        "dns-update",
        "agent-etcd",
        "agent-run",
        "agent-healthy",
        "proxy-etcd",
        "proxy-run",
        "pods-etcd",
    ];
    assert!(
        performed
            .iter()
            .all(|id| known.contains(&id.split(':').next().unwrap())),
        "{performed:?}"
    );
    assert_eq!(
        argv(&lab.step("install:compute02"))[3],
        "ffffffff-aaaa-4aaa-8aaa-000000000004"
    );
}

#[test]
fn a_missing_data_centre_is_an_error() {
    let mut lab = lab(fixture(
        world("5.1"),
        r#"{"version": "5.1", "region": "third"}"#,
    ));
    let (step, why) = lab.failure();
    assert_eq!(step, "region:third");
    assert!(
        why.contains("no data centre third; it has other, rainbond"),
        "{why}"
    );
}

#[test]
fn a_stopped_gateway_fails_several_checks() {
    let mut lab = lab(of_5_1());
    done(&mut lab);
    let whole = lab.world().clone();
    lab.world()
        .machine("manage02")
        .unit("rbd-gateway.service")
        .active = false;
    lab.world()
        .machine("manage02")
        .sockets
        .retain(|socket| socket.port != 80);
    assert!(bad(&lab, "gateway", Some("manage02")).contains("Failed to connect"));
    assert!(bad(&lab, "gateway-reached", Some("manage02")).contains("connection refused"));
    assert_eq!(bad(&lab, "member", Some("manage02")), "running(unhealth)");
    assert!(bad(&lab, "cluster-status", None).contains("unhealthy"));
    assert_eq!(bad(&lab, "services", None), "Ready 4/5");
    assert_eq!(
        check(&lab, "gateway", Some("manage01")).outcome,
        Outcome::Passed
    );
    let stopped = lab.world().clone();
    for (name, words) in [
        ("gateway@manage02", "`systemctl restart rbd-gateway`"),
        ("gateway-reached@manage02", "correct the check `gateway`"),
        ("cluster-status", "correct the nodes and services"),
        ("services", "read the journal of each service"),
    ] {
        *lab.world() = whole.clone();
        lab.advice(name, "", |world| *world = stopped.clone())
            .by_hand(words, |lab| {
                let mut world = lab.world();
                world.machine("manage02").unit("rbd-gateway.service").active = true;
                world.machine("manage02").listen(80, "nginx");
            })
            .follow();
    }
}

#[test]
fn every_other_fault_fails_a_check() {
    let mut lab = lab(of_5_1());
    done(&mut lab);
    let whole = lab.world().clone();
    let mut broken = |change: &dyn Fn(&mut World),
                      (id, node),
                      says,
                      (words, step): (&str, &dyn Fn(&mut World))| {
        *lab.world() = whole.clone();
        lab.advice(&name(id, node), says, change)
            .by_hand(words, |lab| {
                assert!(bad(lab, id, node).contains(says));
                step(&mut lab.world());
            })
            .follow();
    };
    for (id, node, unit, says, words) in [
        (
            "member",
            "compute01",
            "node.service",
            "does not run",
            "run `systemctl start node` on compute01",
        ),
        (
            "etcd",
            "manage03",
            "etcd.service",
            "Failed to connect",
            "run `systemctl restart etcd` on manage03",
        ),
    ] {
        let stop = |world: &mut World| world.machine(node).unit(unit).active = false;
        let start = |world: &mut World| world.machine(node).unit(unit).active = true;
        broken(&stop, (id, Some(node)), says, (words, &start));
    }
    for (id, node, port) in [
        ("etcd-reached", "manage03", 2379),
        ("api-reached", "manage03", 8443),
        ("console-reached", "manage01", 7070),
    ] {
        let close = |world: &mut World| world.machine(node).sockets.retain(|it| it.port != port);
        let open = |world: &mut World| world.machine(node).listen(port, "server");
        broken(
            &close,
            (id, Some(node)),
            "connection refused",
            (&format!("open port {port}"), &open),
        );
    }
    broken(
        &|world| drop(world.machine("manage01").interfaces[1].addresses.pop()),
        ("traffic-by-vip", None),
        "no answer",
        ("those of the virtual address", &|world| {
            (world.machine("manage01").interfaces[1].addresses).push(format!("{VIP}/24"))
        }),
    );
    let is_its_row =
        |key: &str, value: &str| key.starts_with("node/") && value.contains("10.99.0.22");
    *lab.world() = whole.clone();
    lab.advice("member@compute02", "does not list", |world| {
        world.memory.retain(|key, value| !is_its_row(key, value))
    })
    .follow();
    for (_, value) in (lab.world().memory.iter_mut()).filter(|(key, value)| is_its_row(key, value))
    {
        *value = value.replace("compute", "manage");
    }
    assert!(bad(&lab, "member", Some("compute02")).contains("has the roles manage"));
    assert!(
        lab.refusal()
            .iter()
            .any(|it| it.code == "rainbond.role-changed")
    );
}

#[test]
fn nodes_that_are_not_in_the_file_fail_a_check() {
    let mut lab = lab(of_5_1());
    done(&mut lab);
    let whole = lab.world().clone();
    put(
        &mut lab.world(),
        &Row {
            uid: "x".into(),
            ip: "10.99.0.77".into(),
            roles: "compute".into(),
            state: "not_installed".into(),
            since: 0,
        },
    );
    let check = check(&lab, "unlisted", None);
    assert_eq!(check.outcome, Outcome::Failed);
    assert!(check.detail.contains("10.99.0.77"), "{}", check.detail);
    let listed = std::mem::replace(&mut *lab.world(), whole);
    lab.advice("unlisted", "10.99.0.77", |world| *world = listed)
        .by_hand("run `arcus plan`", |lab| {
            let warnings = lab.plan().unwrap().warnings;
            assert!(
                warnings
                    .iter()
                    .any(|it| it.code == "rainbond.unlisted-node")
            );
            lab.world()
                .memory
                .retain(|_, row| !row.contains("10.99.0.77"));
        })
        .follow();
}

#[test]
fn a_silent_api_makes_checks_unknown() {
    let mut lab = lab(of_5_1());
    done(&mut lab);
    for node in ["manage01", "manage02", "manage03"] {
        lab.world().machine(node).unit("rbd-api.service").active = false;
    }
    for id in ["unlisted", "cluster-status", "services"] {
        let check = check(&lab, id, None);
        assert_eq!(check.outcome, Outcome::Unknown, "{id}");
        assert!(
            check.detail.contains("not working properly"),
            "{}",
            check.detail
        );
    }
}

#[test]
fn a_changed_address_is_refused() {
    let mut lab = lab(of_5_1());
    done(&mut lab);
    lab.world()
        .nodes
        .iter_mut()
        .find(|node| node.name == "compute02")
        .unwrap()
        .address = "10.99.0.29".into();
    let problems = lab.refusal();
    assert_eq!(problems[0].code, "rainbond.address-moved");
    assert!(
        problems[0].message.contains("10.99.0.22") && problems[0].message.contains("10.99.0.29"),
        "{}",
        problems[0].message
    );
}

#[test]
fn managers_are_gateways_by_default() {
    let mut given = of_5_1();
    for node in &mut given.world.nodes {
        node.roles.retain(|role| *role != "gateway");
    }
    let mut lab = lab(given);
    assert_eq!(argv(&lab.step("init:manage01"))[3], "manage,gateway");
    done(&mut lab);
    assert_eq!(
        check(&lab, "gateway", Some("manage03")).outcome,
        Outcome::Passed
    );
    assert_eq!(
        check(&lab, "member", Some("manage03")).outcome,
        Outcome::Passed
    );
}
