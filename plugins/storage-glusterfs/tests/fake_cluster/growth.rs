//! New replica sets, new disks and replaced machines, for both volumes.

use crate::common::{self, peers_of, volume_of};
use arcus_sdk::contract::facts::Fact;
use arcus_sdk::fake::{Lab, Trouble};
use arcus_sdk::prelude::*;
use arcus_storage_glusterfs::Gluster;

const NODES: [&str; 6] = [
    "storage01",
    "storage02",
    "storage03",
    "storage04",
    "storage05",
    "storage06",
];
const FIRST: &str = r#""nodes": ["storage01", "storage02", "storage03"]"#;

fn config(more: &str) -> String {
    format!(
        r#"{{"brick": "/data/brick", "shards": true, "options": {{"cluster.post-op-delay-secs": 0}} {more}}}"#
    )
}

/// Lists these storage nodes in the cluster file.
fn list(lab: &Lab<Gluster>, digits: &str) {
    let mut nodes = common::world(6).nodes;
    nodes.retain(|it| {
        it.name
            .strip_prefix("storage0")
            .is_none_or(|it| digits.contains(it))
    });
    lab.world().nodes = nodes;
}

fn running(digits: &str) -> Lab<Gluster> {
    let mut fixture = common::with_agent(common::fixture(6, &config("")))
        .given(|given| given.fast_failover = true)
        .provided(milestone::AGENT_RUNNING, &NODES);
    common::simulate_disks(&mut fixture.world);
    let mut lab = Lab::new(fixture);
    list(&lab, digits);
    lab.apply();
    lab
}

/// Interrupts the run after every two steps, once the new nodes are installed.
fn finish(lab: &mut Lab<Gluster>, installing: usize) {
    lab.crash_after(Some(installing));
    let is_done = (0..40).any(|_| {
        let ended = match lab.converge() {
            Err(Trouble::Crashed) => false,
            ended => ended.unwrap().is_done(),
        };
        // The first of them attaches to the interrupted job.
        lab.crash_after(Some(2));
        ended
    });
    lab.crash_after(None);
    assert!(is_done);
    assert_healthy(lab);
}

fn assert_healthy(lab: &mut Lab<Gluster>) {
    assert_eq!(lab.apply().performed(), [""; 0]);

    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
    assert_eq!(lab.plan().unwrap().warnings, []);
}

/// The last digit of the address of each brick, which both volumes must agree on.
fn keepers(lab: &Lab<Gluster>, node: &str) -> String {
    let [first, second] = ["data", "data-disks"].map(|name| {
        let bricks = volume_of(&lab.world(), node, name).unwrap().bricks;
        String::from_iter(bricks.iter().map(|it| &it[9..10]))
    });
    assert_eq!(first, second);
    first
}

fn fill(lab: &Lab<Gluster>, node: &str, percent: u64) {
    for disk in &mut lab.world().machine(node).mounts {
        disk.free_bytes = disk.size_bytes / 100 * (100 - percent);
    }
}

#[test]
fn new_nodes_get_bricks_behind_the_fence_and_take_the_new_shards() {
    let mut lab = running("456");
    list(&lab, "123456");
    fill(&lab, "storage05", 80);
    let step = lab.step("disks-add:data-disks");
    assert_eq!(step.needs[0].nodes, NODES);
    assert!(step.after.contains(&"fence-program:storage01".into()));
    // As after an attempt that failed.
    lab.world().directory("storage02", "/data/brick/.glusterfs");
    lab.apply();
    assert_eq!(keepers(&lab, "storage01"), "456123");
    assert_eq!(lab.world().memory["disks-user.arcus.shard-sets"], "01");
    fill(&lab, "storage01", 85);
    assert_healthy(&mut lab);
    fill(&lab, "storage01", 91);
    assert!(lab.apply().performed().contains(&"disks-place:data-disks"));
    assert_eq!(lab.world().memory["disks-user.arcus.shard-sets"], "10");
}

#[test]
fn a_second_disk_is_added_and_an_empty_one_is_filled_again() {
    let mut lab = running("123");
    let fence = lab.fence_offer().unwrap();
    let second = r#""brick": "/bricks/2/brick", "disk": "/dev/vdc""#;
    lab.fixture().config = config(&format!(
        r#", "sets": [{{{FIRST}}}, {{{FIRST}, {second}}}]"#
    ));
    finish(&mut lab, 8);
    assert_eq!(keepers(&lab, "storage01"), "123123");
    assert_eq!(lab.fence_offer().unwrap(), fence);

    {
        let mut world = lab.world();
        for brick in ["brick", "brick-shards"] {
            world.remove(
                "storage02",
                &format!("/bricks/2/{brick}/.glusterfs/health_check"),
            );
        }
        let machine = world.machine("storage02");
        machine.memory.remove("/dev/vdc");
        machine.mounts.last_mut().unwrap().live = false;
    }
    lab.repairing();
    assert_eq!(
        lab.step("disks-refill:storage02:brick-2").disrupts,
        [Disruption::Data]
    );
    lab.apply();
    lab.planning();
    assert_healthy(&mut lab);
}

#[test]
fn repair_fills_a_brick_only_on_a_mounted_disk() {
    let mut lab = running("123");
    for brick in ["brick", "brick-shards"] {
        lab.world().remove(
            "storage01",
            &format!("/data/{brick}/.glusterfs/health_check"),
        );
    }
    lab.repairing();
    lab.world()
        .machine("storage01")
        .mounts
        .last_mut()
        .unwrap()
        .live = false;
    assert_eq!(lab.refusal()[0].code, "gluster.brick-on-root");
    lab.world()
        .machine("storage01")
        .mounts
        .last_mut()
        .unwrap()
        .live = true;
    finish(&mut lab, 1);
    lab.planning();
    assert_eq!(lab.plan().unwrap().warnings, []);
}

#[test]
fn a_new_node_replaces_the_one_that_the_mounts_name() {
    let mut lab = running("123");
    let bare = common::world(6).at("storage01").clone();
    list(&lab, "234");
    assert_eq!(lab.refusal()[0].code, "gluster.old-node-runs");
    lab.world().machine("storage01").reachable = false;
    let connect = |program: &str| {
        let key = "connected to 10.99.0.31".into();
        lab.world()
            .machine("compute01")
            .memory
            .insert(key, program.into());
    };
    connect("glusterfs");
    assert!(
        lab.refusal()[0]
            .message
            .ends_with("whose bricks still serve compute01")
    );
    connect("sshd");
    assert_eq!(lab.step("retire:10.99.0.31").disrupts, [Disruption::Data]);
    finish(&mut lab, 12);
    assert_eq!(keepers(&lab, "storage04"), "423");
    assert_eq!(peers_of(&lab.world(), "storage02").len(), 2);
    let mounts = lab.world().at("compute01").mounts.clone();
    let own = mounts.iter().filter(|it| it.target == "/grdata");
    assert_eq!(
        Vec::from_iter(own.map(|it| (it.source.as_str(), it.live))),
        [("10.99.0.31:/data", true), ("10.99.0.32:/data", false)]
    );

    // A new machine gets the old address.
    *lab.world().machine("storage01") = bare;
    for brick in ["brick", "brick-shards"] {
        let file = format!("/data/{brick}/.glusterfs/health_check");
        lab.world().remove("storage01", &file);
    }
    lab.world().machine("storage04").reachable = false;
    list(&lab, "123");
    assert!(lab.apply().performed().contains(&"fstab:compute01"));
    assert_eq!(keepers(&lab, "storage02"), "123");
}

#[test]
fn no_set_is_added_while_glusterd_would_restore_old_clients() {
    let mut lab = running("123");
    let mut volume = volume_of(&lab.world(), "storage01", "data").unwrap();
    volume
        .options
        .push(("old.auth.allow".into(), "10.99.0.31".into()));
    crate::programs::put_volume(&mut lab.world(), "storage01", "data", &volume);
    assert_eq!(lab.apply().performed(), [""; 0]);
    list(&lab, "123456");
    assert_eq!(lab.refusal()[0].code, "gluster.old-clients");
}

#[test]
fn a_brick_that_a_running_job_creates_is_not_lost() {
    let lab = running("123");
    let has_ended = std::cell::Cell::new(false);
    lab.world().on_probe(move |_, node, probe| {
        if matches!(probe, Probe::Query(it) if it.id == "settled") {
            has_ended.set(true);
        }
        let is_it = matches!(probe, Probe::Directory(it) if it == "/data/brick/.glusterfs");
        (is_it && node == "storage03" && !has_ended.get())
            .then(|| Fact::Directory(Some(DirectoryFact::default())))
    });
    assert_eq!(lab.plan().unwrap().warnings, []);
}

#[test]
fn sets_are_never_regrouped_and_never_lose_two_nodes() {
    let lab = running("124");
    for digits in ["123456", "135"] {
        list(&lab, digits);
        let refusal = lab.refusal().remove(0);
        assert_eq!(refusal.code, "gluster.volume-differs");
        assert!(
            refusal
                .help
                .unwrap()
                .contains("`sets: [{ nodes: [storage01, ")
        );
    }
}

#[test]
fn mistakes_in_sets_have_a_place() {
    for (count, second, pointer) in [
        (3, FIRST.into(), "/sets/1"),
        (
            3,
            format!(r#"{FIRST}, "brick": "/data/brick/inner""#),
            "/sets/1",
        ),
        (
            3,
            format!(r#"{FIRST}, "brick": "/data/../etc""#),
            "/sets/1/brick",
        ),
        (3, FIRST.replace("storage03", "storage01"), "/sets/1/nodes"),
        (3, FIRST.replace("storage03", "compute01"), "/sets/1/nodes"),
        (
            4,
            format!(r#"{FIRST}, "brick": "/bricks/2/brick""#),
            "/sets",
        ),
    ] {
        let config = config(&format!(r#", "sets": [{{{FIRST}}}, {{{second}}}]"#));
        let refusal = Lab::<Gluster>::new(common::fixture(count, &config)).refusal();
        assert_eq!(refusal[0].pointer.as_deref(), Some(pointer), "{second}");
    }
}
