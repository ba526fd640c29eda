//! A new machine replaces a dead storage node, and gets the files that nobody touches.

use crate::common::{fixture, world};
use arcus_sdk::fake::{Fixture, Lab, Trouble};
use arcus_storage_glusterfs::Gluster;

const OLD: &str = "storage01";
const ADDRESS: &str = "10.99.0.31";
const COLD: &str = "/data/brick/cold";
const MARK: &str = "/data/brick/.glusterfs/health_check";
const RECORD: &str = "/var/lib/glusterd/arcus-repair";

/// Three storage nodes, of which the first one also mounts the volume.
fn built() -> Fixture {
    let mut fixture = fixture(3, r#"{"brick": "/data/brick"}"#).given(|given| {
        given
            .requirements
            .shared
            .as_mut()
            .unwrap()
            .nodes
            .push(OLD.into());
    });
    let mut lab = Lab::<Gluster>::new(fixture.clone());
    lab.apply();
    fixture.world = lab.world().clone();
    for node in [OLD, "storage02", "storage03"] {
        fixture.world.write(node, COLD, "rows");
    }
    fixture
}

/// Writes a new machine in place of the first node.
fn replaced(built: &Fixture, name: &str, address: &str, keeps_disk: bool) -> Lab<Gluster> {
    let (mut fixture, bare) = (built.clone(), world(3).at(OLD).clone());
    let world = &mut fixture.world;
    let uuid = crate::programs::uuid_of(world, OLD);
    for path in [COLD, MARK] {
        world.remove(OLD, path);
    }
    let mut dead = world.machines.remove(OLD).unwrap();
    // The pool knows its members by address and UUID.
    let member = if address == ADDRESS { name } else { "dead" };
    world.memory.insert(format!("uuid {member}"), uuid);
    for peers in world
        .machines
        .values_mut()
        .filter_map(|it| it.memory.get_mut("peers"))
    {
        *peers = peers.replace(OLD, member);
    }
    if address != ADDRESS {
        dead.reachable = false;
        world.machines.insert(member.into(), dead);
        world.memory.insert(
            format!("uuid {name}"),
            "00000004-0000-4000-8000-000000000000".into(),
        );
    }
    world.machines.insert(name.into(), bare);
    world.machine(name).interfaces[1].addresses = vec![format!("{address}/24")];
    let line = world.nodes.iter_mut().find(|it| it.name == OLD).unwrap();
    (line.name, line.address) = (name.into(), address.into());
    if keeps_disk {
        world.write(name, MARK, "");
        world.write(name, COLD, "rows");
    }
    Lab::new(fixture.given(|given| {
        *given
            .requirements
            .shared
            .as_mut()
            .unwrap()
            .nodes
            .last_mut()
            .unwrap() = name.into();
    }))
}

fn fence(lab: &Lab<Gluster>, seconds: u64) {
    let end = lab.world().now + seconds;
    lab.world()
        .memory
        .insert(format!("fenced {ADDRESS}"), end.to_string());
}

/// Runs the command to its end. If `is_killed`, it is started again after every two steps.
pub fn finish(lab: &mut Lab<Gluster>, is_killed: bool) {
    let is_done = (0..40).any(|_| {
        lab.crash_after(is_killed.then_some(2));
        match lab.converge() {
            Err(Trouble::Crashed) => false,
            ended => ended.unwrap().is_done(),
        }
    });
    assert!(is_done);
}

fn assert_returns(lab: &mut Lab<Gluster>, name: &str, is_killed: bool) {
    lab.repairing();
    finish(lab, is_killed);
    lab.planning();
    finish(lab, is_killed);
    assert_eq!(lab.world().text(name, COLD).as_deref(), Some("rows"));
    assert_eq!(lab.apply().performed(), [""; 0]);
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
}

#[test]
fn one_repair_and_one_apply_are_enough_for_each_kind_of_machine() {
    let built = built();
    for kind in 0..32 {
        let [is_fenced, is_renamed, has_moved, keeps_disk, is_killed] =
            [1, 2, 4, 8, 16].map(|bit| kind & bit != 0);
        println!("kind {kind:05b}");
        let name = if is_renamed { "storage00" } else { OLD };
        let address = if has_moved { "10.99.0.34" } else { ADDRESS };
        let mut lab = replaced(&built, name, address, keeps_disk);
        if is_fenced {
            fence(&lab, if has_moved { 100_000 } else { 60 });
        }
        assert_returns(&mut lab, name, is_killed);
        let aside = lab.world().text(name, "/data/brick.old/cold");
        assert_eq!(aside.is_some(), has_moved && keeps_disk);
    }
}

#[test]
fn no_brick_is_reset_behind_a_fence() {
    let mut lab = replaced(&built(), OLD, ADDRESS, false);
    fence(&lab, 100_000);
    lab.repairing();
    let error = lab.converge().unwrap_err().to_string();
    assert!(
        error.contains("a fence or a firewall closes 10.99.0.32:"),
        "{error}"
    );
    assert!(lab.world().read(OLD, MARK).is_none());
}

#[test]
fn a_failed_reset_is_repeated_although_the_brick_has_its_id_and_runs() {
    for is_release_5 in [false, true] {
        let mut lab = replaced(&built(), OLD, ADDRESS, false);
        lab.world()
            .memory
            .insert("reset-fails".into(), String::new());
        lab.repairing();
        assert!(lab.converge().is_err() && lab.world().read(OLD, MARK).is_some());
        if is_release_5 {
            let mut world = lab.world();
            world.machine(OLD).jobs.clear();
            world.machine(OLD).unit("glusterd.service").active = false;
            world.write(
                OLD,
                RECORD,
                include_str!("../../../../tests/fixtures/release-5/repair/arcus-repair"),
            );
        }
        lab.planning();
        let refusal = lab.refusal();
        let names_repair = |help: &String| help.contains("`arcus repair");
        assert!(
            refusal.iter().all(|it| it.help.iter().any(names_repair)),
            "{refusal:#?}"
        );
        assert_returns(&mut lab, OLD, false);
    }
}

/// storage03 has an id, but is not healed yet. Only storage02 knows that.
#[test]
fn two_empty_bricks_never_outvote_a_copy_that_is_away() {
    for is_off in [true, false] {
        let mut lab = replaced(&built(), OLD, ADDRESS, false);
        lab.world().remove("storage03", COLD);
        let healthy = lab.world().at("storage02").clone();
        lab.world().machine("storage02").reachable = !is_off;
        (lab.world().machine("storage02").memory).insert("brick-dead".into(), String::new());
        lab.repairing();
        assert_eq!(lab.refusal()[0].code, "gluster.no-copy");
        *lab.world().machine("storage02") = healthy;
        assert_returns(&mut lab, OLD, false);
    }
}

#[test]
fn two_new_bricks_have_no_quorum_until_they_are_healed() {
    let mut lab = replaced(
        &built().provided("agent.running", &[OLD]),
        OLD,
        ADDRESS,
        false,
    );
    for path in [COLD, MARK] {
        lab.world().remove("storage02", path);
    }
    lab.repairing();
    let mut whole = Lab::<Gluster>::new(lab.fixture().clone());
    *whole.world() = lab.world().clone();
    whole.repairing();
    let report = whole.apply();
    let place = |id| {
        report
            .performed()
            .iter()
            .position(|it| *it == id)
            .expect(id)
    };
    assert!(
        [
            "guard:storage02",
            "refill:storage01",
            "refill:storage02",
            "unguard:storage02"
        ]
        .map(place)
        .is_sorted()
    );
    lab.crash_after(Some(place("refill:storage02") + 1));
    assert!(lab.converge().is_err());
    assert!(
        lab.step("unguard:storage02")
            .after
            .contains(&"healed:storage02".into())
    );
    lab.planning();
    assert_eq!(lab.refusal()[0].code, "gluster.one-copy");
    assert_returns(&mut lab, OLD, true);
}
