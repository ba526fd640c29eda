//! Offline installation, and an external database.

use crate::common::*;
use arcus_platform_rainbond_5::Rainbond;
use arcus_sdk::contract::actions::Action;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::contract::files::{Content, Piece};
use arcus_sdk::contract::types::Problem;
use arcus_sdk::fake::{Fixture, Lab, Package, Trouble, World};

fn refusals(lab: &Lab<Rainbond>) -> Vec<Problem> {
    match lab.requirements() {
        Err(Trouble::Refused(problems)) => problems,
        other => panic!("not refused: {other:?}"),
    }
}

fn outcome(lab: &Lab<Rainbond>, id: &str, node: &str) -> Outcome {
    check(lab, id, Some(node)).outcome
}

#[test]
fn a_bundle_unpacked_by_hand_must_exist() {
    for version in ["5.0", "5.1"] {
        let mut lab = lab(fixture(
            world(version),
            format!(r#"{{"version": "{version}", "install": "offline"}}"#),
        ));
        assert!(
            lab.plan()
                .unwrap()
                .warnings
                .iter()
                .any(|warning| warning.code == "rainbond.bundle-unchecked")
        );
        let (step, why) = lab.failure();
        assert_eq!(step, "bundle:manage01");
        assert!(why.contains("/offline/base.images.tgz"), "{why}");
        unpacked(&mut lab.world(), "manage01");
        done(&mut lab);
        let path = if version == "5.0" {
            "/grdata/services/offline/rainbond.images.tgz"
        } else {
            "/opt/rainbond/offline/rainbond.images.tgz"
        };
        assert_eq!(outcome(&lab, "bundle", "manage01"), Outcome::Passed);
        lab.advice("bundle@manage01", path, |world| {
            world.remove("manage01", path)
        })
        .by_hand("unpack it", |lab| {
            assert_eq!(outcome(lab, "bundle", "manage01"), Outcome::Failed);
            unpacked(&mut lab.world(), "manage01");
        })
        .follow();
    }
}

fn bundled(version: &str, digest: &str) -> Fixture {
    let mut world = world(version);
    world.write("manage01", "/root/offline.tgz", "the bundle");
    fixture(
        world,
        format!(
            r#"{{"version": "{version}", "install": "offline", "bundle": {{"path": "/root/offline.tgz", "sha256": "{digest}"}}}}"#
        ),
    )
}

#[test]
fn a_bundle_is_unpacked_after_the_shared_directory_is_mounted() {
    let digest = arcus_plan::file_match::digest(b"the bundle");
    for version in ["5.0", "5.1"] {
        let mut lab = lab(bundled(version, &digest));
        let run = lab.step("offline:manage01");
        assert!(
            run.needs
                .iter()
                .any(|need| need.milestone == "storage.mounted" && need.nodes == ["manage01"]),
            "mounted later, it would hide the files"
        );
        assert!(
            lab.step("init:manage01")
                .after
                .contains(&"bundle:manage01".into())
        );
        let performed = done(&mut lab);
        let place = |id: &str| {
            performed
                .iter()
                .position(|step| step == id)
                .unwrap_or_else(|| panic!("no {id}"))
        };
        assert!(
            place("unpack:manage01") < place("offline:manage01")
                && place("offline:manage01") < place("init:manage01"),
            "{performed:?}"
        );
    }
}

#[test]
fn a_bundle_with_another_digest_is_not_unpacked() {
    let mut lab = lab(bundled("5.1", &"0".repeat(64)));
    let (step, why) = lab.failure();
    assert_eq!(step, "bundle-digest:manage01");
    assert!(
        why.contains(&arcus_plan::file_match::digest(b"the bundle")),
        "{why}"
    );
    assert!(
        lab.world()
            .read("manage01", "/opt/arcus/offline/offline.sh")
            .is_none()
    );
    lab.world().remove("manage01", "/root/offline.tgz");
    assert!(lab.failure().1.contains("there is no /root/offline.tgz"));
    assert_eq!(inits(&lab), 0);
}

const DATABASE: &str = r#"{"version": "5.1", "database": {"host": "10.99.0.9", "user": "rainbond"}, "accept-argv-secret": "exdb"}"#;

pub fn with_database(config: &str) -> Fixture {
    let mut world = world("5.1");
    world.offers(Package::new("mariadb-client", "10.11"));
    world
        .node("database", "10.99.0.9", &[])
        .listen(3306, "mysqld");
    // This machine does not belong to the cluster.
    world.nodes.retain(|node| node.name != "database");
    fixture(world, config)
}

#[test]
fn a_password_on_a_command_line_must_be_accepted() {
    let given = with_database(
        r#"{"version": "5.1", "database": {"host": "10.99.0.9", "user": "rainbond"}}"#,
    );
    let problems = refusals(&lab(given));
    assert_eq!(
        (problems[0].code.as_str(), problems[0].pointer.as_deref()),
        ("rainbond.argv-secret", Some("/database"))
    );
    assert!(
        problems[0]
            .help
            .as_deref()
            .unwrap()
            .contains("accept-argv-secret: exdb")
    );
    let problems = refusals(&lab(with_database(&DATABASE.replace("5.1", "5.0"))));
    assert_eq!(problems[0].code, "rainbond.database-version");
    let problems = refusals(&lab(with_database(
        r#"{"version": "5.1", "accept-argv-secret": "exdb"}"#,
    )));
    assert_eq!(problems[0].pointer.as_deref(), Some("/accept-argv-secret"));
}

#[test]
fn the_password_is_in_no_command_of_the_plan() {
    let mut lab = lab(with_database(DATABASE));
    for round in 0..2 {
        let plan = lab.plan().unwrap();
        assert!(
            plan.warnings
                .iter()
                .any(|warning| warning.code == "rainbond.argv-secret"),
            "in round {round}"
        );
        for step in &plan.steps {
            if let Action::Command(command) | Action::Job(command) = &step.action {
                assert!(
                    command.argv.iter().all(|word| !word.contains("passwd")),
                    "{:?}",
                    command.argv
                );
                assert!(
                    command
                        .stdin
                        .iter()
                        .all(|piece| matches!(piece, Piece::Text(_)))
                );
            }
        }
        if round == 0 {
            let init = lab.step("init:manage01");
            assert_eq!(argv(&init)[0], "/opt/arcus/grctl-with-database");
            assert!(
                argv(&init).ends_with(
                    &[
                        "--exdb-host",
                        "10.99.0.9",
                        "--exdb-port",
                        "3306",
                        "--exdb-user",
                        "rainbond"
                    ]
                    .map(str::to_owned)
                )
            );
            let Action::File(file) = lab.step("database-settings:manage01").action else {
                panic!("no file")
            };
            assert_eq!(file.mode, 0o600);
            assert!(
                matches!(&file.content, Content::Pieces(pieces) if pieces.contains(&Piece::Secret("exdb".into())))
            );
            let performed = done(&mut lab);
            assert!(
                performed.contains(&"protect-passwords:manage01".into()),
                "{performed:?}"
            );
        }
    }
    assert!(
        lab.world().memory["region/rainbond"].starts_with("https://10.99.0.100:8443\t"),
        "by the client of the operator's database"
    );
    assert_eq!(lab.world().at("manage01").files["/opt/rainbond/rainbond-ansible/scripts/installer/global.sh"].mode, 0o600);
    assert_eq!(outcome(&lab, "database", "manage01"), Outcome::Passed);
    lab.advice("database-reached@manage02", "refuses", |world| {
        world.machine("database").sockets.clear()
    })
    .by_hand("start MySQL", |lab| {
        assert_eq!(
            outcome(lab, "database-reached", "manage02"),
            Outcome::Failed
        );
        lab.world().machine("database").listen(3306, "mysqld");
    })
    .follow();
    lab.advice("database@manage01", "Access denied", |world| {
        world.memory.insert("login-fails".into(), "yes".into());
    })
    .by_hand("check that MySQL runs and accepts", |lab| {
        assert_eq!(outcome(lab, "database", "manage01"), Outcome::Failed);
        lab.world().memory.remove("login-fails");
    })
    .follow();
}

#[test]
fn a_user_that_begins_with_a_digit_is_refused_only_before_the_installation() {
    let config = DATABASE.replace(r#""user": ""#, r#""user": "5"#);
    let problems = lab(with_database(&config)).refusal();
    assert_eq!(problems[0].code, "rainbond.database-user");

    let mut installed = lab(with_database(DATABASE));
    done(&mut installed);
    installed.fixture().config = config;
    let arguments = crate::common::ARGUMENTS;
    let text = installed.world().text("manage01", arguments).unwrap();
    let text = text.replace("USER=\"", "USER=\"5");
    installed.world().write("manage01", arguments, text);
    assert!(installed.plan().is_ok());
}

#[test]
fn a_database_that_refuses_the_login_stops_the_apply_before_init() {
    let before = |change: &dyn Fn(&mut World)| {
        let mut lab = lab(with_database(DATABASE));
        change(&mut lab.world());
        let (step, why) = lab.failure();
        assert_eq!((step.as_str(), inits(&lab)), ("database:manage01", 0));
        why
    };
    assert!(
        before(&|world| drop(world.memory.insert("login-fails".into(), "yes".into())))
            .contains("Access denied")
    );
    assert!(
        before(&|world| drop(world.memory.insert("mysql".into(), "8.0.36".into())))
            .contains("MySQL 8.0.36")
    );
    assert!(
        before(&|world| world.machine("database").sockets.clear()).contains("refuses connections")
    );
}

#[test]
fn an_offline_bundle_for_an_online_installation_is_refused() {
    let config = r#"{"version": "5.1", "bundle": {"path": "/root/x.tgz", "sha256": "0000000000000000000000000000000000000000000000000000000000000000"}}"#;
    assert_eq!(
        refusals(&lab(fixture(world("5.1"), config)))[0].code,
        "rainbond.bundle-online"
    );
}
