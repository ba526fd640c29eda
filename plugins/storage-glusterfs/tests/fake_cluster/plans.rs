//! Planned steps and refused plans.

use crate::common::{
    HA, Volume, converged, fixture, ha, install, peers_of, pool, put_volume, volume_of,
};
use arcus_sdk::contract::actions::{Action, Step};
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::contract::facts::Mounted;
use arcus_sdk::contract::inputs::SharedDirectory;
use arcus_sdk::contract::types::Problem;
use arcus_sdk::fake::{Fixture, Lab, Trouble, World, with_pointers};
use arcus_sdk::guest;
use arcus_storage_glusterfs::Gluster;

fn argv(step: &Step) -> Vec<String> {
    match &step.action {
        Action::Command(command) => command.argv.clone(),
        other => panic!("{} is not a command: {other:?}", step.id),
    }
}

fn refused(fixture: Fixture) -> Vec<Problem> {
    Lab::<Gluster>::new(fixture).refusal()
}

fn codes(problems: &[Problem]) -> Vec<&str> {
    problems
        .iter()
        .map(|problem| problem.code.as_str())
        .collect()
}

/// The volume of the HA example, as gluster reports it.
fn volume(status: &str) -> Volume {
    let bricks = [
        "10.99.0.31:/data/brick",
        "10.99.0.32:/data/brick",
        "10.99.0.33:/data/brick",
    ];
    Volume {
        shape: "Replicate/1 x (2 + 1) = 3".into(),
        bricks: bricks.map(Into::into).to_vec(),
        status: status.into(),
        options: vec![],
    }
}

/// A file of gluster in each brick.
const HEALTH_CHECK: &str = "/data/brick/.glusterfs/health_check";

/// A cluster that was built by hand.
fn built_by_hand(volume: &Volume) -> Fixture {
    let mut fixture = ha();
    let nodes = ["storage01", "storage02", "storage03"];
    install(&mut fixture.world, &nodes);
    pool(&mut fixture.world, &nodes);
    put_volume(&mut fixture.world, "storage01", "data", volume);
    for node in nodes {
        fixture.world.write(node, HEALTH_CHECK, "");
    }
    fixture
}

#[test]
fn volume_layout_does_not_depend_on_node_order() {
    let lab = Lab::<Gluster>::new(ha());
    let wanted = "gluster --mode=script volume create data replica 3 arbiter 1 10.99.0.31:/data/brick 10.99.0.32:/data/brick 10.99.0.33:/data/brick";
    assert_eq!(argv(&lab.step("create:data")).join(" "), wanted);
    lab.world().nodes.reverse();
    assert_eq!(argv(&lab.step("create:data")).join(" "), wanted);

    let three = Lab::<Gluster>::new(fixture(3, "{}"));
    assert!(argv(&three.step("create:data")).join(" ").starts_with(
        "gluster --mode=script volume create data replica 3 10.99.0.31:/data/glusterfs"
    ));
}

#[test]
fn volume_options_come_from_the_plugin_and_the_cluster_file() {
    let three = Lab::<Gluster>::new(fixture(3, "{}"));
    let options = argv(&three.step("options:data")).join(" ");
    assert_eq!(
        options,
        "gluster --mode=script volume set data cluster.heal-timeout 60 cluster.quorum-type auto cluster.server-quorum-type none network.ping-timeout 10"
    );
    // An option in the cluster file replaces the plugin's default.
    let patient = Lab::<Gluster>::new(fixture(3, r#"{"options": {"cluster.heal-timeout": 600}}"#));
    assert!(
        argv(&patient.step("options:data"))
            .join(" ")
            .contains(" cluster.heal-timeout 600 ")
    );
}

#[test]
fn new_peer_has_time_for_a_silent_name_server() {
    let step = Lab::<Gluster>::new(ha()).step("peer:storage02");
    let twelve_lookups = 12 * 10;
    assert!(step.timeout_s >= twelve_lookups);
    assert!(step.goal.unwrap().within_s >= twelve_lookups);
}

#[test]
fn the_volume_waits_for_a_member_that_only_seemed_connected() {
    let mut lab = Lab::<Gluster>::new(ha());
    let refuses = "refuses-handshake".into();
    lab.world().memory.insert(refuses, String::new());
    assert!(lab.apply().performed().contains(&"create:data"));
    assert!(lab.world().memory.contains_key("reconnected storage03"));
}

#[test]
fn one_arbiter_serves_several_sets() {
    let lab = Lab::<Gluster>::new(fixture(
        5,
        r#"{"arbiter": "storage05", "brick": "/data/b"}"#,
    ));
    let argv = argv(&lab.step("create:data"));
    assert_eq!(
        argv[8..].join(" "),
        "1 10.99.0.31:/data/b 10.99.0.32:/data/b 10.99.0.35:/data/b 10.99.0.33:/data/b 10.99.0.34:/data/b 10.99.0.35:/data/b-2"
    );
}

#[test]
fn sizes_follow_the_cluster_file() {
    let disks = |config: &str| {
        let lab = Lab::<Gluster>::new(fixture(3, config));
        let requirements = guest::requirements::<Gluster>(lab.input()).unwrap();
        let disks = requirements.machines[0].disks.clone();
        disks
            .into_iter()
            .map(|disk| format!("{} {} {}", disk.path, disk.gb, disk.nodes.join(" ")))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        disks(r#"{"brick": "/bricks/b1/data", "arbiter": "storage03"}"#),
        [
            "/ 40 ",
            "/bricks/b1/data 500 storage01 storage02",
            "/bricks/b1/data 20 storage03"
        ]
    );
    assert_eq!(
        disks("{}")[1..],
        ["/data/glusterfs 500 storage01 storage02 storage03"]
    );
}

#[test]
fn clients_mount_with_backup_servers() {
    let lab = Lab::<Gluster>::new(ha());
    let Action::Mount(mount) = lab.step("mount:compute01").action else {
        panic!()
    };
    assert_eq!(
        (
            mount.source.as_str(),
            mount.target.as_str(),
            mount.fstype.as_str()
        ),
        ("10.99.0.31:/data", "/grdata", "glusterfs")
    );
    assert_eq!(
        mount.options.join(","),
        "backupvolfile-server=10.99.0.32,acl,use-readdirp=no,log-level=WARNING,log-file=/var/log/gluster.log,_netdev"
    );
    let offer = guest::storage_offer::<Gluster>(lab.input()).unwrap();
    assert_eq!((offer.source, offer.options), (mount.source, mount.options));

    let many = Lab::<Gluster>::new(fixture(6, "{}"));
    let Action::Mount(mount) = many.step("mount:compute01").action else {
        panic!()
    };
    assert_eq!(
        mount.options[0],
        "backup-volfile-servers=10.99.0.32:10.99.0.33:10.99.0.34:10.99.0.35:10.99.0.36"
    );
}

#[test]
fn package_names_follow_the_distribution() {
    let fixture = ha();
    let lab = Lab::<Gluster>::new(fixture);
    lab.world().machine("compute01").os.id = "centos".into();
    lab.world().machine("compute01").os.like = vec!["rhel".into(), "fedora".into()];
    let package = |id: &str| match lab.step(id).action {
        Action::Package(package) => package.name,
        other => panic!("{other:?}"),
    };
    assert_eq!(package("client:compute01"), "glusterfs-fuse");
    assert_eq!(package("client:manage01"), "glusterfs-client");
}

#[test]
fn centos_7_needs_a_package_repository() {
    let lab = |config: &str| {
        let lab = Lab::<Gluster>::new(fixture(3, config));
        for node in ["storage01", "compute01"] {
            let mut world = lab.world();
            let os = &mut world.machine(node).os;
            (os.id, os.version, os.like) = (
                "centos".into(),
                "7".into(),
                vec!["rhel".into(), "fedora".into()],
            );
        }
        lab
    };
    let mut centos = lab("{}");
    for (repository, software) in [
        ("repository:storage01", "install:storage01"),
        ("repository:compute01", "client:compute01"),
    ] {
        assert!(
            matches!(centos.step(repository).action, Action::Package(package) if package.name == "centos-release-gluster")
        );
        assert!(
            centos.step(software).after.contains(&repository.to_owned()),
            "{software}"
        );
    }
    assert!(
        centos
            .steps()
            .iter()
            .all(|step| step.id != "repository:storage02"),
        "Debian needs no extra repository"
    );
    centos.apply();
    assert!(
        lab(r#"{"own-repository": true}"#)
            .steps()
            .iter()
            .all(|step| !step.id.starts_with("repository:"))
    );
}

#[test]
fn unknown_distribution_is_refused() {
    let mut fixture = ha();
    let os = &mut fixture.world.machine("compute01").os;
    (os.id, os.version) = ("alpine".into(), "3.19.0".into());
    let problems = refused(fixture);
    assert_eq!(codes(&problems), ["system.unknown"]);
    assert_eq!(
        (problems[0].node.as_deref(), problems[0].message.as_str()),
        (
            Some("compute01"),
            "compute01 runs alpine 3.19.0, which belongs to no supported family"
        )
    );
}

#[test]
fn nothing_is_mounted_during_a_migration() {
    let fixture = ha().given(|given| given.requirements.shared.as_mut().unwrap().attach = false);
    let mut lab = Lab::<Gluster>::new(fixture);
    lab.apply();
    assert!(
        lab.world()
            .at("compute01")
            .packages
            .contains_key("glusterfs-client")
    );
    assert!(
        lab.world()
            .at("compute01")
            .mounts
            .iter()
            .all(|mounted| mounted.target != "/grdata")
    );
    assert!(lab.verify().unwrap().witnesses.is_empty());
}

fn at_grdata(world: &mut World, node: &str, change: impl Fn(&mut Mounted)) {
    world
        .machine(node)
        .mounts
        .iter_mut()
        .filter(|mounted| mounted.target == "/grdata")
        .for_each(change);
}

#[test]
fn other_storage_at_the_mount_point_is_refused() {
    type Change = fn(&mut Mounted);
    let cases: [(&str, &str, Change); 4] = [
        (
            "gluster.other-mounted",
            "10.99.0.11:/grdata (nfs4)",
            |mounted| {
                (mounted.source, mounted.fstype) = ("10.99.0.11:/grdata".into(), "nfs4".into())
            },
        ),
        (
            "gluster.other-mounted",
            "10.99.0.31:/other (fuse.glusterfs)",
            |mounted| mounted.source = "10.99.0.31:/other".into(),
        ),
        (
            "gluster.other-mounted",
            "10.99.0.77:/data (fuse.glusterfs)",
            |mounted| mounted.source = "10.99.0.77:/data".into(),
        ),
        (
            "gluster.other-in-fstab",
            "/etc/fstab on compute01 mounts 10.99.0.11:/grdata (nfs)",
            |mounted| {
                (mounted.source, mounted.fstype, mounted.live) =
                    ("10.99.0.11:/grdata".into(), "nfs".into(), false);
            },
        ),
    ];
    for (code, words, change) in cases {
        let lab = converged();
        at_grdata(&mut lab.world(), "compute01", change);
        let problems = lab.refusal();
        assert_eq!(codes(&problems), [code], "{words}");
        assert!(
            problems[0].message.contains(words) && problems[0].node.as_deref() == Some("compute01"),
            "{words}: {}",
            problems[0].message
        );
        assert!(
            problems[0]
                .help
                .as_ref()
                .is_some_and(|help| help.contains("`arcus migrate`")),
            "{words}"
        );
    }
}

#[test]
fn mount_by_server_name_is_accepted() {
    let mut lab = converged();
    at_grdata(&mut lab.world(), "compute01", |mounted| {
        mounted.source = "storage02:/data".into();
        mounted.fstab = Some(vec!["backupvolfile-server=storage01".into()]);
    });
    // The fstab entry is corrected; the live mount stays.
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert_eq!(report.performed(), ["mount:compute01"]);
    let mounts = lab.world().at("compute01").mounts.clone();
    let found = mounts
        .iter()
        .find(|mounted| mounted.target == "/grdata")
        .unwrap();
    assert_eq!(found.source, "storage02:/data");
    assert!(
        found.fstab.as_ref().unwrap().contains(&"_netdev".into()),
        "{:?}",
        found.fstab
    );
    let checks = lab.verify().unwrap().checks;
    assert!(
        checks.iter().all(|check| check.outcome == Outcome::Passed),
        "{checks:#?}"
    );
}

#[test]
fn volume_that_differs_is_refused() {
    type Change = fn(&mut Volume);
    let cases: [(&str, Change); 4] = [
        ("it is Replicate 1 x 3 = 3", |volume| {
            volume.shape = "Replicate/1 x 3 = 3".into()
        }),
        ("a brick 10.99.0.33:/data/other", |volume| {
            volume.bricks[2] = "10.99.0.33:/data/other".into()
        }),
        ("it is Distribute 3", |volume| {
            volume.shape = "Distribute/3".into()
        }),
        ("its brick on storage01 is an arbiter", |volume| {
            volume.bricks.rotate_left(1)
        }),
    ];
    for (words, change) in cases {
        let mut other = volume("Started");
        change(&mut other);
        let problems = refused(built_by_hand(&other));
        assert_eq!(codes(&problems), ["gluster.volume-differs"], "{words}");
        let found = &problems[0];
        assert!(found.message.contains(words), "{words}: {}", found.message);
    }
}

#[test]
fn volume_built_by_hand_is_adopted() {
    let mut lab = Lab::<Gluster>::new(built_by_hand(&volume("Started")));
    let report = lab.apply();
    // Only the missing parts are added: options and mounts.
    let wanted = [
        "allow:data",
        "client:compute01",
        "client:manage01",
        "mount:compute01",
        "mount:manage01",
        "options:data",
        "reserve:data",
    ];
    let mut performed = report.performed();
    performed.retain(|id| !id.starts_with("unit") && !id.starts_with("oom"));
    performed.sort_unstable();
    assert_eq!(performed, wanted);
}

#[test]
fn bricks_can_use_node_names() {
    let mut other = volume("Started");
    for (place, brick) in other.bricks.iter_mut().enumerate() {
        *brick = format!("storage0{}:/data/brick", place + 1);
    }
    let lab = Lab::<Gluster>::new(built_by_hand(&other));
    lab.plan().unwrap_or_else(|trouble| panic!("{trouble}"));
}

/// A pool, bricks and a mount that were made with names that are not in the cluster file.
fn built_with_host_names() -> Lab<Gluster> {
    let mut other = volume("Started");
    for (place, brick) in other.bricks.iter_mut().enumerate() {
        *brick = format!("gfs0{}:/data/brick", place + 1);
    }
    let mut fixture = built_by_hand(&other);
    let world = &mut fixture.world;
    world.memory.insert("host-names".into(), String::new());
    world.machine("compute01").mounts.push(Mounted {
        source: "gfs02.lan:/data".into(),
        target: "/grdata".into(),
        fstype: "glusterfs".into(),
        live: true,
        fstab: Some(vec!["defaults".into()]),
        ..Mounted::default()
    });
    Lab::new(fixture)
}

#[test]
fn pool_with_other_host_names_is_adopted() {
    let mut lab = built_with_host_names();
    let plan = lab.plan().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert!(plan.warnings.is_empty(), "{:?}", plan.warnings);
    let report = lab.apply();
    let mut performed = report.performed();
    performed.retain(|id| !id.starts_with("unit") && !id.starts_with("oom"));
    performed.sort_unstable();
    assert_eq!(
        performed,
        [
            "allow:data",
            "client:compute01",
            "client:manage01",
            "mount:compute01",
            "mount:manage01",
            "options:data",
            "reserve:data",
        ]
    );
    let checks = lab.verify().unwrap().checks;
    assert!(
        checks.iter().all(|check| check.outcome == Outcome::Passed),
        "{checks:#?}"
    );
}

#[test]
fn commands_that_remove_members_need_certain_identities() {
    let lab = built_with_host_names();
    lab.world().machine("storage03").reachable = false;
    // Nobody can tell that gfs03 is storage03. That is no reason to refuse the volume, or to remove the peer.
    let plan = lab.plan().unwrap_or_else(|trouble| panic!("{trouble}"));
    let [warning] = plan.warnings.as_slice() else {
        panic!("{:?}", plan.warnings)
    };
    assert_eq!(warning.code, "gluster.unlisted-member");
    assert!(!warning.help.as_ref().unwrap().contains("detach"));

    // Another path on a listed node is no brick of another machine.
    let mut other = volume("Started");
    other.bricks[2] = "gfs03:/data/other".into();
    let help = refused(built_by_hand(&other)).remove(0).help.unwrap();
    assert!(!help.contains("replace-brick"), "{help}");
}

#[test]
fn clones_get_a_uuid_of_their_own_before_the_first_peer() {
    let nodes = ["storage01", "storage02", "storage03"];
    let cloned = || {
        let mut fixture = ha();
        install(&mut fixture.world, &nodes);
        for node in nodes {
            let info = "UUID=11111111-0000-4000-8000-000000000000\n";
            let path = "/var/lib/glusterd/glusterd.info";
            fixture.world.write(node, path, info);
        }
        fixture
    };
    let mut lab = Lab::<Gluster>::new(cloned());
    let report = lab.apply();
    let changed: Vec<&str> = report
        .performed()
        .into_iter()
        .filter(|id| id.starts_with("new-id") || id.starts_with("peer"))
        .collect();
    assert_eq!(
        changed,
        [
            "new-id:storage02",
            "new-id:storage03",
            "peer:storage02",
            "peer:storage03"
        ]
    );

    let mut fixture = cloned();
    pool(&mut fixture.world, &["storage01", "storage02"]);
    assert!(codes(&refused(fixture)).contains(&"gluster.same-uuid"));
}

#[test]
fn pool_is_created_only_if_all_storage_nodes_answer() {
    for silent in ["storage01", "storage02", "storage03"] {
        let mut lab = Lab::<Gluster>::new(ha());
        lab.world().machine(silent).reachable = false;
        let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
        assert!(!report.is_done());
        let made: Vec<&str> = report
            .performed()
            .into_iter()
            .filter(|id| {
                !id.starts_with("install")
                    && !id.starts_with("client")
                    && !id.starts_with("unit")
                    && !id.starts_with("oom")
                    && !id.starts_with("glusterd")
            })
            .collect();
        assert!(made.is_empty(), "{silent} did not answer, but {made:?} ran");
        for node in ["storage01", "storage02", "storage03"] {
            assert!(peers_of(&lab.world(), node).is_empty());
        }
    }
}

#[test]
fn reinstalled_node_joins_the_existing_pool() {
    let mut fixture = built_by_hand(&volume("Started"));
    // The first node by name lost its disk. It must not start a second pool.
    let bare = ha().world.machines["storage01"].clone();
    *fixture.world.machine("storage01") = bare;
    pool(&mut fixture.world, &["storage02", "storage03"]);
    let mut lab = Lab::<Gluster>::new(fixture);
    let peer = lab.step("peer:storage01");
    assert_eq!(peer.node, "storage02");
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert!(
        !report.performed().iter().any(|id| id.starts_with("create")),
        "{:?}",
        report.performed()
    );
    assert_eq!(peers_of(&lab.world(), "storage01").len(), 2);
}

#[test]
fn reinstalled_node_that_the_pool_still_lists_is_refused_with_instructions() {
    for installed in [false, true] {
        let mut fixture = built_by_hand(&volume("Started"));
        *fixture.world.machine("storage01") = ha().world.machines["storage01"].clone();
        if installed {
            install(&mut fixture.world, &["storage01"]);
        }
        let problems = refused(fixture);
        assert_eq!(codes(&problems), ["gluster.reinstalled"]);
        assert_eq!(problems[0].node.as_deref(), Some("storage01"));
        assert!(problems[0].help.as_ref().unwrap().contains("arcus repair"));
    }
}

#[test]
fn stopped_daemons_are_started_without_creating_the_volume_again() {
    let mut lab = converged();
    for node in ["storage01", "storage02", "storage03"] {
        lab.world().machine(node).unit("glusterd.service").active = false;
    }
    let report = lab.apply();
    let mut performed = report.performed();
    performed.retain(|id| !id.starts_with("peer:"));
    assert_eq!(
        performed,
        [
            "glusterd:storage01",
            "glusterd:storage02",
            "glusterd:storage03"
        ]
    );
}

#[test]
fn stopped_volume_is_started() {
    let mut lab = converged();
    let mut stopped = volume_of(&lab.world(), "storage01", "data").unwrap();
    stopped.status = "Stopped".into();
    put_volume(&mut lab.world(), "storage01", "data", &stopped);
    assert_eq!(lab.converge().unwrap().performed(), ["start:data"]);
}

fn stop_brick(lab: &Lab<Gluster>, node: &str) {
    let mut world = lab.world();
    let memory = &mut world.machine(node).memory;
    memory.insert("brick-dead".into(), String::new());
}

#[test]
fn stopped_brick_is_started() {
    let mut lab = converged();
    stop_brick(&lab, "storage03");
    assert_eq!(lab.apply().performed(), ["brick:storage03"]);
    assert!(lab.apply().performed().is_empty());
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());

    // Also while another storage node is down.
    stop_brick(&lab, "storage03");
    lab.world().machine("storage02").reachable = false;
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert_eq!(report.performed(), ["brick:storage03"]);
}

#[test]
fn bricks_without_a_port_restart_one_after_the_other() {
    let mut lab = converged();
    for node in ["storage01", "storage03"] {
        (lab.world().machine(node).memory).insert("port".into(), "N/A".into());
    }
    let after = lab.step("stop-brick:storage03-1").after;
    assert!(
        after.contains(&"brick:storage01".into()),
        "a brick that does not start must keep the others running"
    );
    lab.hurry("storage03");
    assert_eq!(
        lab.apply().performed(),
        [
            "stop-brick:storage01-1",
            "brick:storage01",
            "stop-brick:storage03-1",
            "brick:storage03"
        ]
    );
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
}

fn with_new_unlisted_brick() -> Lab<Gluster> {
    let lab = converged();
    stop_brick(&lab, "storage03");
    (lab.world().machine("storage03").memory).insert("unlisted".into(), "0".into());
    lab
}

#[test]
fn a_brick_that_glusterd_lists_as_stopped_is_restarted_unless_it_is_only_slow() {
    for is_only_slow in [false, true] {
        let mut lab = with_new_unlisted_brick();
        if is_only_slow {
            (lab.world().machine("storage03").memory).insert("signs-in".into(), "8".into());
        }
        let report = lab.apply();
        let is_restarted = report.performed().contains(&"stop-brick:storage03-1");
        assert_eq!(is_restarted, !is_only_slow);
        assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
    }
}

#[test]
fn a_brick_that_loses_its_port_in_a_reboot_is_restarted() {
    let mut lab = with_new_unlisted_brick();
    lab.after_reboot("storage03");
    lab.world()
        .machine("storage03")
        .unit("glusterd.service")
        .active = false;
    assert_eq!(lab.step("healed:storage03").action.word(), "deferred");
    lab.world()
        .machine("storage03")
        .unit("glusterd.service")
        .active = true;
    assert!(lab.apply().performed().contains(&"stop-brick:storage03-1"));
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
}

#[test]
fn bricks_are_started_only_with_a_majority() {
    let mut lab = converged();
    stop_brick(&lab, "storage01");
    for node in ["storage02", "storage03"] {
        lab.world().machine(node).unit("glusterd.service").active = false;
    }
    let mut performed = lab.round().unwrap().performed;
    performed.retain(|id| !id.starts_with("peer:"));
    assert_eq!(performed, ["glusterd:storage02", "glusterd:storage03"]);
    // If gluster does not start it when the majority is back:
    assert_eq!(lab.apply().performed(), ["brick:storage01"]);
}

#[test]
fn lost_brick_is_reported_and_not_started() {
    let mut lab = converged();
    for node in ["storage02", "storage03"] {
        stop_brick(&lab, node);
    }
    lab.world().remove("storage03", HEALTH_CHECK);
    let warnings = lab.plan().unwrap().warnings;
    assert_eq!(codes(&warnings), ["gluster.brick-lost"]);
    assert_eq!(warnings[0].node.as_deref(), Some("storage03"));
    assert_eq!(lab.apply().performed(), ["brick:storage02"]);

    // `force` would make this empty directory a brick.
    stop_brick(&lab, "storage02");
    lab.world().directory("storage03", "/data/brick");
    assert!(lab.apply().performed().is_empty());
    // A new brick looks the same at first, so a later round can need this step.
    assert_eq!(lab.step("brick:storage03").node, "storage03");
}

#[test]
fn unreachable_storage_node_does_not_block_new_clients() {
    let mut lab = converged();
    lab.world().machine("storage02").reachable = false;
    lab.world().node("compute02", "10.99.0.22", &["compute"]);
    lab.fixture()
        .given
        .requirements
        .shared
        .as_mut()
        .unwrap()
        .nodes
        .push("compute02".into());
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    let steps = [
        "oom-program",
        "oom-folder-0",
        "oom-unit-0",
        "oom",
        "client",
        "mount",
    ];
    assert_eq!(
        report.performed(),
        steps.map(|it| format!("{it}:compute02"))
    );
    assert!(!report.is_done(), "an unreachable node is not done");
}

#[test]
fn two_pools_are_never_merged() {
    let mut fixture = built_by_hand(&volume("Started"));
    let alone = fixture.world.machine("storage03");
    alone.memory.clear();
    alone.memory.insert("peers".into(), "stranger".into());
    pool(&mut fixture.world, &["storage01", "storage02"]);
    let problems = refused(fixture);
    assert!(
        codes(&problems).contains(&"gluster.two-pools"),
        "{:?}",
        codes(&problems)
    );
}

#[test]
fn brick_on_the_system_disk_is_refused() {
    let without = |config: &str| {
        let mut fixture = fixture(3, config);
        fixture
            .world
            .machine("storage02")
            .mounts
            .retain(|mounted| mounted.target != "/data");
        fixture
    };
    let problems = refused(without(HA));
    assert_eq!(codes(&problems), ["gluster.brick-on-root"]);
    assert_eq!(problems[0].node.as_deref(), Some("storage02"));
    Lab::<Gluster>::new(without(
        &HA.replace('}', r#", "accept-brick-on-root": true}"#),
    ))
    .plan()
    .unwrap();

    let mut at_mount = ha();
    at_mount
        .world
        .machine("storage01")
        .mounts
        .iter_mut()
        .filter(|mounted| mounted.target == "/data")
        .for_each(|mounted| mounted.target = "/data/brick".into());
    assert_eq!(codes(&refused(at_mount)), ["gluster.brick-is-mount"]);

    // An fstab entry that is not mounted does not count.
    let mut off = ha();
    off.world
        .machine("storage01")
        .mounts
        .iter_mut()
        .filter(|mounted| mounted.target == "/data")
        .for_each(|mounted| mounted.live = false);
    assert_eq!(codes(&refused(off)), ["gluster.brick-on-root"]);
}

#[test]
fn brick_with_old_files_is_refused() {
    let mut fixture = ha();
    fixture
        .world
        .write("storage02", "/data/brick/old", "of something else");
    let problems = refused(fixture);
    assert_eq!(codes(&problems), ["gluster.brick-not-empty"]);
    // The bricks of an existing volume may contain files.
    let lab = converged();
    lab.world()
        .write("storage01", "/data/brick/file", "of the volume");
    lab.plan().unwrap();
}

#[test]
fn bricks_of_a_failed_creation_are_reused() {
    let mut lab = Lab::<Gluster>::new(ha());
    lab.world()
        .memory
        .insert("create-fails".into(), String::new());
    let Err(Trouble::Failed { step: failed, .. }) = lab.converge() else {
        panic!("the volume was created")
    };
    assert_eq!(failed, "create:data");
    lab.world().memory.remove("create-fails");
    assert_eq!(
        argv(&lab.step("create:data")).last().map(String::as_str),
        Some("force")
    );
    assert!(
        lab.converge()
            .unwrap_or_else(|trouble| panic!("{trouble}"))
            .is_done()
    );

    // A brick with a file in it is not from a failed creation.
    let mut fixture = ha();
    fixture.world.directory("storage01", "/data/brick");
    fixture
        .world
        .directory("storage01", "/data/brick/.glusterfs");
    fixture
        .world
        .write("storage01", "/data/brick/.glusterfs/health_check", "");
    assert_eq!(codes(&refused(fixture)), ["gluster.brick-not-empty"]);
}

#[test]
fn marks_of_other_volumes_are_never_overridden() {
    for path in ["/data", "/data/brick"] {
        let mut fixture = ha();
        fixture
            .world
            .directory("storage02", &format!("{path}/.glusterfs"));
        let problems = refused(fixture);
        assert_eq!(codes(&problems), ["gluster.marked"]);
        let message = format!("{path} on storage02 has the mark of another GlusterFS volume");
        assert_eq!(problems[0].message, message);
    }
    // Without gluster, this mark cannot be read. It is found before the volume is created, also with `force`.
    let forced = HA.replace('}', r#", "accept-brick-on-root": true}"#);
    for (config, path) in [
        (HA, "/data"),
        (forced.as_str(), "/data"),
        (forced.as_str(), "/data/brick"),
    ] {
        let mut fixture = fixture(3, config);
        let machine = fixture.world.machine("storage02");
        machine.memory.insert("marked".into(), path.into());
        let mut lab = Lab::<Gluster>::new(fixture);
        let (step, why) = lab.failure();
        assert_eq!(step, "create:data");
        assert!(why.starts_with(&format!("{path} on storage02")), "{why}");
        // The next plan knows it.
        let problems = lab.refusal();
        assert_eq!(codes(&problems), ["gluster.marked"]);
    }
}

#[test]
fn all_mistakes_are_reported_at_once() {
    let offer = |storage: usize, config: &str| {
        guest::storage_offer::<Gluster>(Lab::<Gluster>::new(fixture(storage, config)).input())
    };
    let mistakes = |storage: usize, config: &str| {
        let problems = offer(storage, config).unwrap_err();
        with_pointers(&problems)
    };
    assert_eq!(mistakes(0, "{}"), ["gluster.too-few-nodes "]);
    assert_eq!(mistakes(1, "{}"), ["gluster.too-few-nodes "]);
    assert_eq!(mistakes(2, "{}"), ["gluster.split-brain-risk "]);
    assert_eq!(mistakes(5, "{}"), ["gluster.node-count "]);
    assert_eq!(
        mistakes(5, r#"{"accept-split-brain-risk": true}"#),
        ["gluster.node-count "]
    );
    assert_eq!(
        mistakes(3, r#"{"arbiter": "compute01"}"#),
        ["gluster.arbiter-unknown /arbiter"]
    );
    assert_eq!(
        mistakes(2, r#"{"arbiter": "storage01"}"#),
        ["gluster.arbiter-count /arbiter"]
    );
    assert_eq!(
        mistakes(
            2,
            r#"{"options": {"network.ping-timeout": 5, "auth.allow": "10.*"}}"#
        ),
        [
            "gluster.option-value /options/auth.allow",
            "gluster.option-own /options/network.ping-timeout",
            "gluster.option-own /options/auth.allow",
            "gluster.split-brain-risk "
        ]
    );
    assert_eq!(mistakes(3, r#"{"brik": 1}"#), ["plugin.config /brik"]);
    assert_eq!(
        mistakes(3, r#"{"brick": "/data/../etc"}"#),
        ["gluster.brick-path /brick"]
    );
    assert!(offer(2, r#"{"accept-split-brain-risk": true}"#).is_ok());
    assert!(offer(6, "{}").is_ok());
}

#[test]
fn every_plan_warns_of_risks() {
    let mut lab = Lab::<Gluster>::new(fixture(2, r#"{"accept-split-brain-risk": true}"#));
    for _ in 0..2 {
        let warnings = lab.plan().unwrap().warnings;
        assert_eq!(
            warnings
                .iter()
                .map(|warning| warning.code.as_str())
                .collect::<Vec<_>>(),
            ["gluster.split-brain-risk"]
        );
        lab.converge().unwrap();
    }
    assert_eq!(
        volume_of(&lab.world(), "storage01", "data")
            .unwrap()
            .options[2],
        ("cluster.quorum-type".into(), "none".into())
    );
}

#[test]
fn daemons_restart_one_at_a_time() {
    let mut lab = converged();
    let nodes = ["storage01", "storage02", "storage03"];
    lab.world().pass(10);
    for node in nodes {
        lab.world().write(
            node,
            "/etc/systemd/system/glusterd.service",
            "of an upgrade",
        );
        let group = lab.step(&format!("glusterd:{node}")).group;
        assert_eq!(group.map(|group| group.name).as_deref(), Some("glusterd"));
    }
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert_eq!(
        report.performed(),
        nodes.map(|node| format!("glusterd:{node}"))
    );
    assert!(report.is_done());
}

/// The HA cluster with other roles for the first storage node.
fn with_roles(units: &[&str], roles: &[&str]) -> Lab<Gluster> {
    let mut fixture = ha();
    fixture.world = converged().world().clone();
    fixture
        .world
        .nodes
        .iter_mut()
        .find(|node| node.name == "storage01")
        .unwrap()
        .roles = roles.iter().map(|role| (*role).to_owned()).collect();
    for unit in units {
        fixture.world.machine("storage01").unit(unit);
    }
    Lab::new(fixture.given(|given| {
        let nodes = ["manage01", "compute01", "storage01"]
            .map(str::to_owned)
            .to_vec();
        let users = vec![("compute".to_owned(), "node.service".to_owned())];
        given.requirements.shared = Some(SharedDirectory {
            path: "/grdata".into(),
            nodes,
            attach: true,
            users,
        });
    }))
}

#[test]
fn storage_node_with_data_cannot_become_a_client() {
    let both = ["storage", "compute"];
    let write = |lab: &Lab<Gluster>| {
        lab.world()
            .write("manage01", "/grdata/.trashcan/internal_op/x", "its own");
        lab.world().write("manage01", "/grdata/tenant/a", "one");
    };
    let lab = with_roles(&[], &both);
    // After an interrupted first apply, the volume is empty.
    assert!(
        lab.plan()
            .unwrap()
            .steps
            .iter()
            .any(|step| step.id == "mount:storage01")
    );
    write(&lab);
    let problems = lab.refusal();
    assert_eq!(codes(&problems), ["gluster.role-changed"]);
    assert!(
        problems[0]
            .message
            .starts_with("storage01 stores the volume data, which is in use"),
        "{}",
        problems[0].message
    );
    assert!(
        problems[0]
            .help
            .as_ref()
            .unwrap()
            .contains("`mount -t glusterfs 10.99.0.31:/data /grdata`"),
        "{problems:?}"
    );
    // The same for a gateway, although the platform names no unit for it.
    let gateway = with_roles(&[], &["storage", "gateway"]);
    write(&gateway);
    assert!(matches!(gateway.plan(), Err(Trouble::Refused(_))));
    // The platform's unit exists, so only the mount was lost.
    let lost = with_roles(&["node.service"], &both);
    write(&lost);
    assert!(
        lost.plan()
            .unwrap()
            .steps
            .iter()
            .any(|step| step.id == "mount:storage01")
    );
    // The node does not answer: its mount is neither refused nor done.
    let silent = with_roles(&[], &both);
    write(&silent);
    silent.world().machine("storage01").reachable = false;
    assert!(
        !matches!(silent.plan(), Err(Trouble::Refused(problems)) if codes(&problems).contains(&"gluster.role-changed"))
    );
}
