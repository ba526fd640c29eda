//! Plans and checks on several nodes, with a stand-in for the program.

use arcus_backup_restic::Restic;
use arcus_backup_types::{Backup, Kind, Listing, Status};
use arcus_sdk::fake::{Fixture, Lab, Package, World};
use arcus_sdk::prelude::*;
use serde_json::json;

pub const PROGRAM: &str = "/usr/local/sbin/arcus-backup";
const WANTED: &str = "/var/lib/arcus-backup/wanted";
pub const WORKING: &str = "/var/lib/arcus-backup/notes/working";

/// A stand-in for the program. The memory of the world has the backups, and the passwords in `keys REPOSITORY`.
pub fn world() -> World {
    let mut world = World::new();
    for (last, name) in (1..).zip(["k1", "k2", "w1", "w2", "w3"]) {
        world.node(name, &format!("10.0.0.{last}"), &["worker"]);
    }
    world.offers(Package::new("restic", "0.14"));
    // A backup at the time 0 counts as none.
    world.now += 3600;
    world.simulate(|world, run| {
        let (node, now) = (run.node.as_str(), world.now / 3600 * 3600);
        let read = |path: String| world.text(node, &path).unwrap_or_default();
        let [wanted, working] = [WANTED, WORKING].map(|it| read(format!("{it}/settings")));
        let password = read(format!("{WANTED}/password"));
        match Vec::from_iter(run.argv.iter().map(String::as_str))[..] {
            ["sh"] => {
                let value =
                    |key| Some(setting(&working, key).to_owned()).filter(|it| !it.is_empty());
                let is_connected =
                    !working.is_empty() && world.below(node, WANTED) == world.below(node, WORKING);
                let status = Status {
                    listing: is_connected.then(|| Listing {
                        now,
                        backups: backups(world),
                    }),
                    repository: value("repository"),
                    shared: value("shared"),
                    ..Status::default()
                };
                return Some(match world.text(node, PROGRAM) {
                    None if working.is_empty() => run.prints(""),
                    Some(it) if !it.starts_with("#!") => run.prints(json!(status).to_string()),
                    _ => run.fails(1, ""),
                });
            }
            [_, "create" | "connect"] => {
                let keys = world
                    .memory
                    .entry(format!("keys {}", setting(&wanted, "repository")));
                let keys = keys.or_insert_with(|| password.clone());
                if !keys.lines().any(|it| it == password) {
                    return Some(run.fails(1, "the repository has another password"));
                }
                let copies = world.below(node, WANTED).into_iter();
                let files = &mut world.machine(node).files;
                files.retain(|path, _| !path.starts_with(WORKING));
                files.extend(copies.map(|(name, file)| (format!("{WORKING}{name}"), file)));
            }
            [_, "forget"] => {
                let machine = world.machine(node);
                let is_gone = |path: &String| path.starts_with(WANTED) || path.starts_with(WORKING);
                machine.files.retain(|path, _| !is_gone(path));
                machine.directories.retain(|path, _| !is_gone(path));
            }
            [_, "due"] => {
                let kinds = wanted.lines().find_map(|it| it.strip_prefix("kinds="))?;
                let mut all = backups(world);
                let saved = Kind::ALL.into_iter().filter(|it| kinds.contains(it.word()));
                all.extend(saved.map(|kind| Backup {
                    kind,
                    id: format!("{}{now}", kind.word()),
                    time: "2026-05-01 10:00:00".into(),
                    seconds: now,
                    ..Backup::default()
                }));
                world
                    .memory
                    .insert("catalog".into(), json!(all).to_string());
            }
            _ => return None,
        }
        Some(run.prints(""))
    });
    world
}

fn backups(world: &World) -> Vec<Backup> {
    let stored = world.memory.get("catalog");
    stored.map_or(Vec::new(), |it| serde_json::from_str(it).unwrap())
}

fn setting<'a>(settings: &'a str, key: &str) -> &'a str {
    let mut all = settings.lines().filter_map(|it| it.split_once('='));
    all.find(|it| it.0 == key).map_or("", |it| it.1)
}

pub fn bare() -> Fixture {
    with(r#"{"repository": "rest:http://backup:8000/a"}"#)
}

pub fn with(config: &str) -> Fixture {
    let fixture = Fixture::new(include_str!("../../manifest.toml"), config, world());
    fixture
        .secret("backup-password", "a long password")
        .provided(milestone::KUBERNETES_JOINED, &["k1", "k2"])
        .provided(milestone::STORAGE_MOUNTED, &["w1", "w2"])
        .given(|given| {
            given.artifacts = vec!["agent-amd64".into()];
            given.offers.kubernetes = Some(KubernetesOffer {
                nodes: vec!["k1".into(), "k2".into()],
                kubeconfig: "/etc/kubernetes/admin.conf".into(),
                ..KubernetesOffer::default()
            });
            given.requirements.shared = Some(SharedDirectory {
                path: "/srv/shared".into(),
                nodes: vec!["w1".into(), "w2".into(), "w3".into()],
                attach: true,
                users: Vec::new(),
            });
        })
}

pub fn applied() -> Lab<Restic> {
    let mut lab = Lab::<Restic>::new(bare());
    lab.apply();
    lab
}

arcus_sdk::properties!(Restic, bare);

#[test]
fn only_two_workers_get_the_password() {
    let lab = applied();
    let has = |node| {
        lab.world()
            .read(node, "/var/lib/arcus-backup/wanted/password")
            .is_some()
    };
    assert_eq!(["k2", "w1", "w2", "w3"].map(has), [true, true, true, false]);
}

#[test]
fn a_late_backup_fails_and_an_apply_saves_one() {
    let mut lab = applied();
    lab.world().now += 26 * 3600;
    assert!(lab.bad_checks().is_empty());
    lab.advice("kubernetes", "28 hours old", |world| world.now += 2 * 3600)
        .follow();
    lab.advice("volumes", "28 hours old", |world| world.now += 28 * 3600)
        .follow();
}

#[test]
fn an_apply_connects_a_reinstalled_node_and_starts_its_timer() {
    for (name, says) in [
        ("run@k1", "has not opened"),
        ("timer@k1", ""),
        ("program@k1", "is missing"),
    ] {
        let reinstall = |all: &mut World| *all.machine("k1") = world().at("k1").clone();
        applied().advice(name, says, reinstall).follow();
    }
}

#[test]
fn one_apply_replaces_an_earlier_program_and_changes_its_settings() {
    let mut lab = applied();
    for node in ["k1", "k2", "w1", "w2"] {
        lab.world().write(node, PROGRAM, "#!/bin/sh");
    }
    let timer = "/etc/systemd/system/arcus-backup.timer";
    lab.world().write("k1", timer, "old");
    lab.apply();
    assert_ne!(lab.world().text("k1", timer).unwrap(), "old");
}

#[test]
fn an_earlier_program_is_replaced_first_so_that_a_move_still_needs_consent() {
    let mut fixture = with(r#"{"repository": "rest:http://other:8000/a"}"#);
    fixture.world = applied().world().clone();
    for node in ["k1", "k2", "w1", "w2"] {
        fixture.world.write(node, PROGRAM, "#!/bin/sh");
    }
    let mut lab = Lab::<Restic>::new(fixture);
    let mut checks = lab.health().unwrap().into_iter();
    assert!(checks.all(|it| it.outcome.word() == "unknown"));
    let performed = lab.round().unwrap().performed;
    assert!(performed.iter().all(|it| it.starts_with("program:")));
    let connects = lab
        .steps()
        .into_iter()
        .filter(|it| it.id.starts_with("connect:"));
    assert_eq!(
        Vec::from_iter(connects.map(|it| it.disrupts)),
        [[Disruption::Data]; 4]
    );
}

#[test]
fn a_backup_is_not_late_while_a_run_as_long_as_the_last_one_is_at_work() {
    let lab = applied();
    let mut all = backups(&lab.world());
    for backup in all.iter_mut().filter(|it| it.kind == Kind::Volumes) {
        backup.took_s = 6 * 3600;
    }
    (lab.world().memory).insert("catalog".into(), json!(all).to_string());
    lab.world().now += 32 * 3600;
    assert_eq!(lab.bad_checks().len(), 1, "only Kubernetes");
    lab.world().now += 2 * 3600;
    assert_eq!(lab.bad_checks().len(), 2);
}

#[test]
fn a_restore_needs_a_backup_before_its_time() {
    let mut lab = applied();
    lab.restoring(RestoreRequest {
        stage: RestoreStage::Keys,
        id: "1".into(),
        before: Some("2026-05-01 10:00:00".into()),
        claim: None,
    });
    let refused = lab.refusal();
    assert_eq!(refused[0].code, "backup.none");
    assert!(
        refused[0]
            .help
            .as_ref()
            .unwrap()
            .contains("2026-05-01 10:00:00 UTC")
    );
}

#[test]
fn the_last_backup_is_unknown_while_a_node_that_can_have_saved_it_is_down() {
    let lab = applied();
    let outcome = |lab: &Lab<Restic>| {
        let checks = lab.checks();
        let found = checks.iter().find(|(_, it)| it.id == "kubernetes");
        found.unwrap().1.outcome.word()
    };
    // As for nodes that have read the list before the first backup.
    lab.world().memory.remove("catalog");
    assert_eq!(outcome(&lab), "failed");
    lab.world().machine("k1").reachable = false;
    assert_eq!(outcome(&lab), "unknown");
}

#[test]
fn status_shows_the_age_of_each_kind_and_fails_when_it_is_late() {
    let lab = applied();
    for (hours, outcome) in [(14, "passed"), (28, "failed")] {
        lab.world().now += 14 * 3600;
        let all = lab.health().unwrap().into_iter();
        let ages = all.filter(|it| it.node.is_none() && it.outcome.word() == outcome);
        let expected = ["Kubernetes", "volumes"].map(|it| format!("{it}: {hours} hours old"));
        assert_eq!(Vec::from_iter(ages.map(|it| it.detail)), expected);
    }
}

#[test]
fn passwords_that_differ_must_be_given_again() {
    let mut fixture = bare().without_secret("backup-password");
    fixture.world = applied().world().clone();
    let path = "/var/lib/arcus-backup/wanted/password";
    fixture.world.write("k2", path, "a newer password");
    let found = Lab::<Restic>::new(fixture).refusal();
    assert!(found[0].message.ends_with("k1, w1, w2; another on k2"));
}

#[test]
fn a_reinstalled_node_gets_the_password_of_the_others_and_their_old_list_proves_nothing() {
    let mut fixture = bare().without_secret("backup-password");
    fixture.world = applied().world().clone();
    *fixture.world.machine("k1") = world().at("k1").clone();
    fixture.world.memory.remove("catalog");
    let mut lab = Lab::<Restic>::new(fixture);
    let age = lab
        .health()
        .unwrap()
        .into_iter()
        .find(|it| it.id == "kubernetes");
    assert_eq!(age.unwrap().outcome.word(), "unknown");
    lab.apply();
    let [new, old] = ["k1", "k2"].map(|it| {
        lab.world()
            .read(it, "/var/lib/arcus-backup/wanted/password")
            .cloned()
            .unwrap()
    });
    assert_eq!((new.content, new.mode), (old.content, 0o600));
}

#[test]
fn a_claim_outside_the_storage_needs_a_dump_or_an_annotation() {
    let volume = |name: &str, path: &str| {
        let spec = json!({ "claimRef": { "namespace": "shop", "name": name }, "hostPath": { "path": path } });
        json!({ "metadata": { "name": name }, "spec": spec, "status": { "phase": "Bound" } })
    };
    for (step, resource, key) in [
        (
            "the annotation `arcus/backup-dump`",
            "v1/pods",
            "arcus/backup-dump",
        ),
        (
            "`kubectl -n shop annotate pvc db arcus/backup=false`",
            "v1/persistentvolumeclaims",
            "arcus/backup",
        ),
    ] {
        let fixture =
            bare().given(|it| it.requirements.shared.as_mut().unwrap().nodes = vec!["k1".into()]);
        let mut lab = Lab::<Restic>::new(fixture.provided(milestone::STORAGE_MOUNTED, &["k1"]));
        lab.world()
            .simulate(|_, run| run.matches(["kubectl"]).map(|_| run.prints("ok")));
        lab.world()
            .put_object("v1/persistentvolumes", volume("web", "/srv/shared/web"));
        lab.apply();
        let object = json!({
            "metadata": { "namespace": "shop", "name": "db", "annotations": { key: "false" } },
            "spec": { "volumes": [{ "persistentVolumeClaim": { "claimName": "db" } }] },
        });
        lab.advice("coverage", "dumps them: shop/db", |it| {
            it.put_object("v1/persistentvolumes", volume("db", "/srv/shared-not"))
        })
        .by_hand(step, |lab| lab.world().put_object(resource, object.clone()))
        .follow();
    }
}

#[test]
fn a_port_in_the_path_of_sftp_is_named() {
    let lab = Lab::<Restic>::new(with(r#"{"repository": "sftp:backup@nas:23/cluster"}"#));
    let help = lab.plan().unwrap().warnings.remove(0).help.unwrap();
    assert!(help.ends_with("`sftp-port: 23`"), "{help}");
}
