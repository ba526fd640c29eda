//! Adds, changes and deletes each setting that names data, an address or a password, while an application runs.
//! The change takes effect without a loss, asks for consent, or is refused.

use crate::common::{MANIFEST, VALUES, foreign, installed, with};
use crate::database::{self, OWN, data_on};
use crate::operator::of;
use crate::plans::change;
use Edit::{Config, Memory, Secret};
use Outcome::{Asks, Refused, Stops, Takes};
use arcus_plan::loss::lost;
use arcus_plan::manifest::Manifest;
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::contract::actions::Step;
use arcus_sdk::fake::{Lab, Trouble};

#[derive(Debug)]
enum Edit {
    Config(&'static str),
    Secret(&'static str, &'static str),
    /// What has happened to the cluster.
    Memory(&'static str, &'static str),
}

#[derive(Debug, PartialEq)]
enum Outcome<T = &'static str> {
    /// Without a risk. Afterwards, this key of the memory has this text.
    Takes(T, T),
    /// The same, with this consent.
    Asks(T, T, T),
    /// The plan has a problem with this code.
    Refused(T),
    /// A step changes nothing, and fails with this text.
    Stops(T),
}

const NONE: &str = "{}";
const DB: &str = r#"{"database": {"host": "one", "user": "rainbond"}}"#;
const DB_HOST: &str = r#"{"database": {"host": "two", "user": "rainbond"}}"#;
const DB_PORT: &str = r#"{"database": {"host": "one", "port": 3307, "user": "rainbond"}}"#;
const DB_USER: &str = r#"{"database": {"host": "one", "user": "chief"}}"#;
const HUB: &str = r#"{"registry": {"host": "one.example", "namespace": "apps", "user": "robot"}}"#;
const HUB_HOST: &str =
    r#"{"registry": {"host": "two.example", "namespace": "apps", "user": "robot"}}"#;
const HUB_PATH: &str =
    r#"{"registry": {"host": "one.example", "namespace": "new", "user": "robot"}}"#;
const HUB_USER: &str =
    r#"{"registry": {"host": "one.example", "namespace": "apps", "user": "chief"}}"#;
const DERIVED: &str = r#"{"hub-password": "derived"}"#;
const CHIEF: &str = r#"{"admin": {"user": "chief"}}"#;
const GIVEN: &str = r#"{"admin": {"password": "given"}}"#;
const IMAGES: &str = r#"{"images": "one.example/goodrain"}"#;
const IMAGES_HOST: &str = r#"{"images": "two.example/goodrain"}"#;
const SHARED: &str = r#"{"shared-directory": "/srv/other"}"#;
const NFS: &str = r#"{"storage-class": "nfs"}"#;
const LOCAL: &str = r#"{"storage-class": "local-path"}"#;
const EXISTING: &str = r#"{"existing": true}"#;
const EXISTING_DB: &str = r#"{"existing": true, "database": {"host": "one", "user": "rainbond"}}"#;
const EXISTING_HUB: &str =
    r#"{"existing": true, "registry": {"host": "one.example", "namespace": "", "user": ""}}"#;
const OLDER: &str = r#"{"version": "6.9.2"}"#;
const SAME: &str = r#"{"version": "6.9.3"}"#;
const NEWER: &str = r#"{"version": "6.9.8"}"#;
const UPGRADED: Edit = Memory("api image", "example.com:5000/rbd-api:v6.9.8-release");
const DEAD: Edit = Memory("dead server", "");
const FIXED: Outcome = Refused("rainbond.fixed");
const DOWNGRADE: Outcome = Refused("rainbond.downgrade");

/// The settings of the installation, the edits, and the result.
#[rustfmt::skip]
const TABLE: &[(&str, &[Edit], Outcome)] = &[
    (NONE, &[Config(DB)], Takes("login", "one\n3306\nrainbond\n")),
    (DB, &[Config(DB_HOST)], Takes("login", "two\n")),
    (DB, &[Config(DB_PORT)], Takes("login", "3307")),
    (DB, &[Config(DB_USER)], Takes("login", "chief")),
    (DB, &[Config(NONE)], Takes("login", "\n3306\nroot\n")),
    (DB, &[Memory("data on rbd-db", "older"), Config(NONE)], Asks("old-database", "login", "root")),
    (DB, &[Memory("data on two:3306", "ours"), Config(DB_HOST)], Takes("login", "two\n")),
    (DB, &[Memory("data on two:3306", "older"), Config(DB_HOST)], Stops("has an older copy")),
    (DB, &[Memory("data on two:3306", "other"), Config(DB_HOST)], Stops("has other data")),
    (DB, &[DEAD, Memory("data on two:3306", "ours"), Config(DB_HOST)], Takes("login", "two\n")),
    (DB, &[DEAD, Config(DB_HOST)], Stops("lacks it")),
    (DB, &[Secret("database-password", "New1")], Takes("login", "New1")),
    (NONE, &[Secret("own-database-password", "New1")], Takes("login", "New1")),
    (NONE, &[Secret("minio-password", "New1")], Takes("components", "New1")),
    (NONE, &[Secret("minio-password", "New1")], Takes("operator", "New1")),

    (NONE, &[Config(HUB)], Asks("goodrain.me", "registry", "one.example")),
    (HUB, &[Config(HUB_HOST)], Asks("one.example", "registry", "two.example")),
    (HUB, &[Config(NONE)], Asks("one.example", "registry", "goodrain.me")),
    (HUB, &[Config(HUB_PATH)], Takes("values", "namespace: \"new\"")),
    (HUB, &[Config(HUB_USER)], Takes("values", "username: \"chief\"")),
    (HUB, &[Secret("registry-password", "New1")], Takes("operator", "New1")),
    (NONE, &[Secret("hub-password", "New1")], Takes("hub password", "New1")),
    (NONE, &[Config(DERIVED)], Takes("hub password", "value-of-hub-password")),
    (DERIVED, &[Config(NONE)], Takes("hub password", "value-of-hub-password")),

    (NONE, &[Config(CHIEF)], Stops("the console refuses")),
    (CHIEF, &[Config(NONE)], Stops("the console refuses")),
    (NONE, &[Config(GIVEN)], Stops("the console refuses")),
    (GIVEN, &[Config(NONE)], Stops("the console refuses")),
    (NONE, &[Memory("admin", "admin:Mine-1234"), Secret("admin-password", "Mine-1234"), Config(GIVEN)], Takes("tried", "admin")),

    (NONE, &[Config(IMAGES)], Asks("Outage", "settings", "one.example")),
    (IMAGES, &[Config(IMAGES_HOST)], Asks("Outage", "settings", "two.example")),
    (IMAGES, &[Config(NONE)], Asks("Outage", "settings", "aliyuncs")),

    (NONE, &[Config(SHARED)], FIXED),
    (SHARED, &[Config(NONE)], FIXED),
    (NONE, &[Config(NFS)], FIXED),
    (NONE, &[Config(LOCAL)], FIXED),
    (NFS, &[Config(LOCAL)], FIXED),
    (NFS, &[Config(NONE)], FIXED),

    (NONE, &[Config(EXISTING)], FIXED),
    (EXISTING, &[Config(NONE)], Refused("rainbond.existing")),
    (EXISTING, &[Config(EXISTING_DB)], FIXED),
    (EXISTING, &[Config(EXISTING_HUB)], FIXED),

    (NONE, &[Config(NEWER)], Takes("definitions", "6.9.8")),
    (NONE, &[Config(OLDER)], DOWNGRADE),
    (SAME, &[Config(NONE)], Takes("definitions", "6.9.3")),
    (NONE, &[UPGRADED], DOWNGRADE),
    (NONE, &[UPGRADED, Config(DB)], DOWNGRADE),
    (NONE, &[UPGRADED, Config(SAME)], DOWNGRADE),
    (NONE, &[UPGRADED, Config(NEWER)], Takes("definitions", "6.9.8")),
];

fn configure(lab: &mut Lab<Rainbond>, config: &str) {
    let settings: serde_json::Value = serde_json::from_str(config).unwrap();
    let path = settings["shared-directory"].as_str();
    let fixture = lab.fixture();
    fixture.config = config.into();
    fixture.given.requirements.shared.as_mut().unwrap().path = path.unwrap_or("/srv/shared").into();
}

/// A Rainbond 6.9.3 with an application. The next chart that the host downloads is 6.9.8.
fn running(config: &str) -> Lab<Rainbond> {
    let mut world = match config {
        EXISTING => foreign(),
        _ => crate::common::world(),
    };
    world.directory("k1", "/srv/other");
    let fixture = with(config, world).given(|given| given.artifacts.clear());
    let mut lab = Lab::<Rainbond>::new(fixture.artifact("rainbond-chart", b"6.9.3"));
    configure(&mut lab, config);
    lab.apply();
    change(&mut lab, |it| it.artifact("rainbond-chart", b"6.9.8"));
    deploy(&lab);
    lab
}

fn deploy(lab: &Lab<Rainbond>) {
    let mut world = lab.world();
    let server = database::server(&of(&world, "login"));
    world.memory.insert(data_on(&server), "ours".into());
    world.memory.insert("application".into(), "runs".into());
    world.pass(3_600);
}

/// The data that the operator must accept to lose.
fn risks(lab: &Lab<Rainbond>) -> Vec<String> {
    lab.steps().iter().filter_map(lost).collect()
}

/// What the operator has accepted for the steps that have run.
fn accepted(steps: &[Step], performed: &[&str]) -> String {
    let ran = steps
        .iter()
        .filter(|it| performed.contains(&it.id.as_str()));
    let name = |step: &Step| lost(step).or(step.disrupts.first().map(|it| format!("{it:?}")));
    Vec::from_iter(ran.filter_map(name)).join(" ")
}

/// `Err`: what has happened instead.
fn play(config: &str, edits: &[Edit], expected: &Outcome) -> Result<(), String> {
    let mut lab = running(config);
    for edit in edits {
        match *edit {
            Config(config) => configure(&mut lab, config),
            Secret(name, value) => change(&mut lab, |it| it.secret(name, value)),
            Memory(key, value) => drop(lab.world().memory.insert(key.into(), value.into())),
        }
    }
    let before = lab.world().memory.clone();
    let found = match lab.plan() {
        Err(Trouble::Refused(problems)) => {
            Refused(problems.into_iter().map(|it| it.code).collect())
        }
        planned => match (planned, lab.converge()) {
            (_, Err(Trouble::Failed { why, .. })) => Stops(why),
            (Ok(plan), Ok(report)) if report.is_done() => {
                Takes(accepted(&plan.steps, &report.performed()), String::new())
            }
            (_, other) => return Err(format!("{other:?}")),
        },
    };
    let world = lab.world();
    let is_right = match (&found, expected) {
        (Takes(risks, _), Takes(key, text)) => risks.is_empty() && of(&world, key).contains(text),
        (Takes(risks, _), Asks(risk, key, text)) => risks == risk && of(&world, key).contains(text),
        (Refused(found), Refused(code)) => found.contains(code),
        (Stops(why), Stops(text)) => why.contains(text) && world.memory == before,
        _ => false,
    };
    match (world.memory.contains_key("application"), is_right) {
        (false, _) => Err("Rainbond has deleted its application".into()),
        (true, false) => Err(format!("{found:?}")),
        (true, true) => Ok(()),
    }
}

#[test]
fn each_change_takes_effect_asks_for_consent_or_is_refused() {
    let wrong = TABLE.iter().filter_map(|(config, edits, expected)| {
        let found = play(config, edits, expected).err()?;
        Some(format!(
            "{config} with {edits:?}: {found}, not {expected:?}\n"
        ))
    });
    let wrong: String = wrong.collect();
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn the_table_has_each_setting_and_secret() {
    let manifest = Manifest::from_source(MANIFEST, env!("CARGO_MANIFEST_DIR").as_ref()).unwrap();
    let settings = manifest.schema["properties"].as_object().unwrap().keys();
    let edits = format!("{TABLE:?}");
    // These name no data. The console keeps the first password of its administrator.
    let harmless = ["drill-image", "vendor-reports", "generated-admin-password"];
    for name in settings.chain(manifest.permissions.secrets.keys()) {
        let is_edited = edits.contains(&format!("\"{name}\\\""))
            || edits.contains(&format!("Secret(\"{name}\""));
        assert!(is_edited || harmless.contains(&name.as_str()), "{name}");
    }
}

#[test]
fn a_refused_copy_is_replaced_after_consent_for_that_server_only() {
    let mut lab = running(NONE);
    (lab.world().memory).insert(data_on("one:3306"), "older".into());
    configure(&mut lab, DB);
    assert_eq!(risks(&lab), [""; 0]);
    lab.failure();
    configure(&mut lab, DB_HOST);
    assert_eq!(risks(&lab), [""; 0]);
    configure(&mut lab, DB);
    assert_eq!(risks(&lab), ["old-database"]);
    lab.apply();
    assert_eq!(lab.world().memory[&data_on("one:3306")], "ours");
    assert_eq!(lab.apply().performed(), [""; 0]);
}

#[test]
fn a_dead_server_is_left_for_an_empty_one_only_with_consent() {
    let mut lab = running(DB);
    lab.world().memory.remove("application");
    lab.world()
        .memory
        .insert("dead server".into(), String::new());
    configure(&mut lab, DB_HOST);
    assert_eq!(lab.failure().1, "two:3306 is empty");
    assert_eq!(risks(&lab), ["old-database"]);
    lab.world().memory.remove("console");
    lab.apply();
    assert_eq!(lab.world().memory["console"], "closed");
}

#[test]
fn helm_waits_for_an_interrupted_move() {
    let mut lab = running(NONE);
    lab.world()
        .memory
        .insert("fails move".into(), String::new());
    configure(&mut lab, DB);
    assert_eq!(lab.failure().0, "use-database:old-database@k1");
    assert_eq!(database::server(&of(&lab.world(), "login")), OWN);
    lab.apply();
    assert_eq!(lab.world().memory["application"], "runs");
    assert!(
        lab.world()
            .text("k1", VALUES)
            .unwrap()
            .contains("host: \"one\"")
    );
}

#[test]
fn a_move_can_be_resumed_after_each_step() {
    arcus_sdk::fake::properties::every_prefix_can_be_resumed::<Rainbond>(|| {
        let lab = installed(NONE);
        deploy(&lab);
        with(DB, lab.world().clone())
    });
}

#[test]
fn an_older_chart_of_the_operator_does_not_undo_an_upgrade() {
    let mut lab = running(NONE);
    (lab.world().memory).insert("api image".into(), "x/rbd-api:v6.9.3-release".into());
    change(&mut lab, |fixture| {
        let fixture = fixture.artifact("rainbond-chart", b"6.9.1+2.0");
        fixture.given(|given| given.artifacts.push("rainbond-chart".into()))
    });
    match lab.converge() {
        Err(Trouble::Refused(problems)) => assert_eq!(problems[0].code, "rainbond.downgrade"),
        other => panic!("{other:?}"),
    }
    assert_eq!(lab.world().memory["runs"], "1");
}
