//! Plans for a storage with a place for disks. The fake cluster's copy does not enter mounts, so these tests check the
//! order of steps, and `disks_script.rs` checks the files.

use crate::common::*;
use crate::plans::{back, interrupt, refused};
use arcus_migrate_storage::Migrate;
use arcus_sdk::DISK_DIRECTORY;
use arcus_sdk::contract::facts::{FileUser, Mounted, Output};
use arcus_sdk::fake::{Fixture, Invocation, Lab, Trouble, World};

const PLACE: &str = "10.99.0.9:/disks";
const MEMORY: &str = "/var/lib/arcus-migration";

fn place(source: &str) -> Mounted {
    Mounted {
        target: DISK_DIRECTORY.into(),
        ..client(source)
    }
}

/// Gives the new (0) or the old (1) storage a place in the cluster file.
fn offering(mut fixture: Fixture, storage: usize) -> Fixture {
    let mut offer = fixture.given.offers.storage[storage].clone();
    offer.1.source = PLACE.into();
    fixture.given.offers.disks.push(offer);
    fixture
}

pub fn with_place() -> Fixture {
    let mut fixture = offering(nas(), 1);
    for node in MEMBERS {
        fixture.world.machine(node).mounts.push(place(PLACE));
    }
    fixture.world.simulate(script);
    fixture
}

/// Now, or in fstab.
fn has_mount(world: &World, node: &str, path: &str) -> bool {
    world.at(node).mounts.iter().any(|it| it.target == path)
}

/// Checks what each task of `disks.sh` relies on, and remembers the last one.
fn script(world: &mut World, invocation: &Invocation) -> Option<Output> {
    invocation.matches(["sh"])?;
    let (node, task) = (
        &invocation.node,
        str::from_utf8(&invocation.stdin).unwrap().trim(),
    );
    let (side, copy, next) = match task {
        "touch" => ("old", "live", Some("final")),
        "merge" => ("old", "final", None),
        "split" => ("back", "final", Some("back")),
        _ => ("back", "back", None),
    };
    let stored = |name| world.text(node, &format!("{MEMORY}/{name}"));
    assert!(stored("disks.sh").is_some() && next.and_then(stored).is_none());
    assert_eq!(stored("back-live"), None, "it would empty the place");
    let inner = format!("/mnt/arcus-migration/{side}/.arcus-migration");
    assert!(has_mount(world, node, &inner), "{task}");
    for node in MEMBERS {
        assert!(
            source(world, node).is_none() && !has_mount(world, node, DISK_DIRECTORY),
            "{task}: {node}"
        );
    }
    let receipt = format!("{}disks: {task}\n", stored(copy).unwrap());
    world.write(node, &format!("{MEMORY}/{copy}"), receipt);
    world
        .machine(node)
        .memory
        .insert("task".into(), task.into());
    Some(invocation.prints(""))
}

/// A node with users finds the current disks, and no others.
fn assert_finds_disks(lab: &Lab<Migrate>, when: &str) {
    assert_safe(lab, when);
    let world = lab.world();
    let task = world.at("manage01").memory.get("task").map(String::as_str);
    for node in MEMBERS {
        let has_place = has_mount(&world, node, DISK_DIRECTORY);
        if source(&world, node).as_deref() == Some(VOLUME) {
            assert_eq!(task, Some("merge"), "{when}: {node}");
        }
        if world.at(node).units.values().any(|unit| unit.active) {
            let is_home = source(&world, node).as_deref() == Some(NAS);
            assert!(
                has_place == is_home && task != Some("split"),
                "{when}: {node}"
            );
        }
    }
}

fn assert_unstaged(lab: &Lab<Migrate>) {
    let world = lab.world();
    let mounts = &world.at("manage01").mounts;
    assert!(!mounts.iter().any(|it| it.target.starts_with("/mnt/")));
    assert_eq!(world.text("manage01", &format!("{MEMORY}/disks.sh")), None);
}

fn copy_of(lab: &Lab<Migrate>) -> Lab<Migrate> {
    let copy = Lab::new(with_place());
    *copy.world() = lab.world().clone();
    copy
}

#[test]
fn rollback_after_every_step_mounts_the_place_again() {
    let mut lab = Lab::<Migrate>::new(with_place());
    for steps in 1..200 {
        let (more, when) = (interrupt(&mut lab, 1), format!("after {steps} steps"));
        assert_finds_disks(&lab, &when);
        let home = back(copy_of(&lab), &when);
        assert_home(&home, &when);
        assert_finds_disks(&home, &when);
        assert_unstaged(&home);
        if !more {
            return assert_moved(&lab, &when);
        }
    }
    panic!("the migration does not end");
}

#[test]
fn interrupted_rollback_continues_and_a_new_start_repeats_all_tasks() {
    let mut lab = moved(with_place()).rolling_back();
    let has_ended = (0..200).any(|steps| {
        assert_finds_disks(&lab, &format!("after {steps} steps"));
        interrupt(&mut lab, 1);
        let phase = lab.world().text("manage01", &format!("{MEMORY}/phase"));
        phase.is_none()
    });
    assert!(has_ended);
    // The last run removes the phase from all managers.
    lab.apply();
    assert_home(&lab, "at the end");
    assert_eq!(lab.world().at("manage01").memory["task"], "check");
    // The fake cluster creates every mount point on the node's own disk, also one inside a mount.
    let inner = "/mnt/arcus-migration/old/.arcus-migration";
    lab.world().machine("manage01").directories.remove(inner);
    let report = copy_of(&lab).converge().unwrap();
    assert!(report.is_done(), "{:#?}", report.left());
    for step in ["touch-disks:manage01", "merge-disks:manage01"] {
        assert!(report.performed().contains(&step), "{step}");
    }
}

#[test]
fn disk_in_use_stops_the_freeze() {
    let mut lab = Lab::<Migrate>::new(with_place());
    let device = FileUser {
        pid: 0,
        command: "/dev/loop3".into(),
        unit: None,
        writing: true,
    };
    lab.world()
        .machine("compute01")
        .open_files
        .insert(DISK_DIRECTORY.into(), vec![device]);
    let Err(Trouble::Failed { step, why }) = lab.converge() else {
        panic!("the freeze has passed");
    };
    assert!(
        step == "quiet-disks:compute01" && why.contains("loop3"),
        "{step}: {why}"
    );
}

#[test]
fn confirmation_removes_only_mounts_of_the_old_place() {
    let mut lab = moved(with_place()).confirming();
    lab.world().machine("manage02").mounts.push(place(PLACE));
    lab.world()
        .machine("compute01")
        .mounts
        .push(place("storage01:/disks"));
    lab.apply();
    assert_unstaged(&lab);
    let left = MEMBERS.map(|node| has_mount(&lab.world(), node, DISK_DIRECTORY));
    assert_eq!(left, [false, false, true]);
}

#[test]
fn place_of_the_new_storage_changes_no_step() {
    let steps = |fixture| Lab::<Migrate>::new(fixture).plan().unwrap().steps;
    assert_eq!(steps(offering(nas(), 0)), steps(nas()));
}

#[test]
fn cluster_file_must_describe_the_place_of_the_nodes() {
    let mut lab = Lab::<Migrate>::new(with_place());
    lab.fixture().given.offers.disks.clear();
    assert_eq!(refused(&lab), ["migrate.hidden-disks"]);
    assert_eq!(refused(&Lab::new(offering(nas(), 1))), ["migrate.no-disks"]);
    assert_eq!(
        refused(&Lab::new(offering(served(), 1))),
        ["migrate.unsupported"]
    );
    // After the freeze, only the phase names the place.
    let mut lab = moved(with_place()).rolling_back();
    lab.fixture().given.offers.disks.clear();
    assert_eq!(refused(&lab)[0], "migrate.another");
}
