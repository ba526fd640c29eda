//! Removing nodes: clients can leave, and storage nodes whose files have other copies.

use crate::common::{self, converged, pool};
use arcus_sdk::fake::Lab;
use arcus_storage_glusterfs::Gluster;

#[test]
fn removed_client_unmounts_the_volume() {
    arcus_sdk::fake::properties::a_node_that_leaves_lets_go(converged(), "compute01", "/grdata");
}

#[test]
fn a_storage_node_stops_only_when_the_other_copies_are_complete() {
    let mut lab = converged();
    lab.removing("storage01");
    lab.world().machine("storage02").reachable = false;
    assert_eq!(lab.refusal()[0].code, "gluster.storage-stays");
    lab.world().machine("storage02").reachable = true;
    lab.world().memory.insert("heal".into(), "5".into());
    assert!(!lab.step("stop:storage01").disrupts.is_empty());
    assert_eq!(
        lab.apply().performed(),
        ["healed:storage01", "stop:storage01"]
    );
}

#[test]
fn detached_storage_node_can_leave() {
    let mut lab = converged();
    pool(&mut lab.world(), &["storage01"]);
    pool(&mut lab.world(), &["storage02", "storage03"]);
    lab.removing("storage01");
    lab.steps();
}

#[test]
fn storage_node_missing_from_the_cluster_file_is_refused_with_instructions() {
    // All clients mount the volume from the first node. Without it in the cluster file, that is still the same volume.
    for (name, brick) in [
        ("storage01", "10.99.0.31:/data/brick"),
        ("storage02", "10.99.0.32:/data/brick"),
    ] {
        let mut lab = converged();
        lab.world().nodes.retain(|node| node.name != name);
        lab.fixture().config =
            r#"{"volume": "data", "brick": "/data/brick", "accept-split-brain-risk": true}"#.into();
        let problems = lab.refusal();
        let [problem] = problems.as_slice() else {
            panic!("{name}: {problems:?}")
        };
        let help = problem.help.clone().unwrap_or_default();
        assert!(
            problem.code == "gluster.volume-differs"
                && help.contains(brick)
                && help.contains("write the new node in its place")
                && !help.contains("migrate"),
            "{problem:?}"
        );
    }
}

/// The brick of storage01 in /data has a file that the others lack.
fn assert_waits_for_its_file(mut lab: Lab<Gluster>) {
    let [own, file] =
        ["xattrop-1", "1111"].map(|it| format!("/data/brick/.glusterfs/indices/xattrop/{it}"));
    lab.world().write("storage01", &own, "");
    lab.world().write("storage01", &file, "");
    lab.removing("storage01");
    assert!(
        lab.step("stop-bricks:storage01")
            .after
            .contains(&"copied:storage01".into())
    );
    let ended = format!("{:?}", lab.converge());
    assert!(
        ended.contains("1 file needs healing from storage01"),
        "{ended}"
    );
    lab.world().remove("storage01", &file);
    lab.apply();
}

#[test]
fn a_node_without_glusterd_waits_for_healing() {
    let lab = converged();
    lab.world()
        .machine("storage01")
        .unit("glusterd.service")
        .active = false;
    assert_waits_for_its_file(lab);
}

#[test]
fn a_node_that_has_lost_one_disk_waits_for_the_other() {
    let nodes = r#""nodes": ["storage01", "storage02", "storage03"]"#;
    let second = r#""brick": "/bricks/2/brick", "disk": "/dev/vdc""#;
    let config =
        format!(r#"{{"brick": "/data/brick", "sets": [{{{nodes}}}, {{{nodes}, {second}}}]}}"#);
    let mut fixture = common::fixture(3, &config);
    common::simulate_disks(&mut fixture.world);
    let mut lab = Lab::new(fixture);
    lab.apply();
    lab.world()
        .remove("storage01", "/bricks/2/brick/.glusterfs/health_check");
    assert_waits_for_its_file(lab);
}
