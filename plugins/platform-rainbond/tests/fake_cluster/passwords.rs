//! Tests the generated passwords, the operator's passwords, and reports to the vendor.

use crate::common::{MIRROR, VALUES, foreign, installed, login, only, with, world};
use arcus_plan::manifest::Manifest;
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::fake::Lab;

/// What release 2 wrote for `{}`, and for [`EXTERNAL`].
const OLD: &str = include_str!("../../../../tests/fixtures/release-2/rainbond/values.yaml");
const OLD_EXTERNAL: &str =
    include_str!("../../../../tests/fixtures/release-2/rainbond/values-external.yaml");
/// The password in [`OLD`].
const DERIVED: &str = "8627b54a-2bee-5818-8fe5-aa6af8e268f9";
const EXTERNAL: &str = r#"{
    "database": {"host": "10.99.0.9", "user": "rainbond"},
    "registry": {"host": "registry.example.com:5000", "namespace": "apps", "user": "robot"},
    "images": "registry.example.com/goodrain",
    "storage-class": "nfs"
}"#;
const NO_REPORTS: &str = "- name: \"DISABLE_LOG\"\n      value: \"true\"\n";

/// A cluster as release 2 left it.
fn of_release_2(config: &str, values: &str) -> Lab<Rainbond> {
    let lab = installed(config);
    let mut world = lab.world();
    for node in ["k1", "k2"] {
        for name in [
            "hub-login",
            "database-login",
            "minio-password",
            "use-database",
            "set-components",
        ] {
            world.remove(node, &format!("/var/lib/arcus-rainbond/{name}"));
        }
    }
    let files = &mut world.machine("k1").files;
    files.get_mut(VALUES).unwrap().content = values.into();
    world.memory.remove("components");
    if values.contains(DERIVED) {
        world.memory.remove("login");
        world.memory.insert("hub password".into(), DERIVED.into());
    }
    drop(world);
    lab
}

fn values(lab: &Lab<Rainbond>) -> String {
    lab.world().text("k1", VALUES).unwrap()
}

fn hub_password(lab: &Lab<Rainbond>) -> String {
    lab.world().memory["hub password"].clone()
}

fn failed(lab: &Lab<Rainbond>) -> Vec<String> {
    lab.bad_checks().into_iter().map(|(id, _)| id).collect()
}

fn has_generated_passwords(lab: &Lab<Rainbond>) {
    assert!(hub_password(lab).starts_with("value-of-hub-password"));
    let memory = lab.world().memory.clone();
    assert!(memory["login"].contains("value-of-own-database-password"));
    assert!(memory["operator"].contains("value-of-minio-password"));
    assert!(memory["components"].starts_with("value-of-minio-password"));
    assert!(memory["components"].ends_with("reports='no'"));
    assert!(values(lab).contains(NO_REPORTS));
    assert_eq!(failed(lab), [""; 0]);
}

#[test]
fn a_new_installation_has_generated_passwords_and_sends_no_reports() {
    let lab = installed("{}");
    has_generated_passwords(&lab);
    for name in ["hub-login", "database-login", "minio-password"] {
        let path = format!("/var/lib/arcus-rainbond/{name}");
        assert_eq!(lab.world().read("k2", &path).unwrap().mode, 0o600);
    }
    let lab = installed(r#"{"vendor-reports": true}"#);
    assert!(!values(&lab).contains("DISABLE_LOG"));
    assert!(lab.world().memory["components"].ends_with("reports='yes'"));
}

#[test]
fn an_installation_of_release_2_gets_them_without_consent() {
    for config in ["{}", r#"{"hub-password": "derived"}"#] {
        let mut lab = of_release_2(config, OLD);
        assert_eq!(
            failed(&lab),
            ["hub-password@k1", "database", "minio-password"]
        );
        let (steps, report) = (lab.steps(), lab.apply());
        let mut risky = steps.iter().filter(|step| !step.disrupts.is_empty());
        assert!(risky.all(|step| !report.performed().contains(&step.id.as_str())));
        has_generated_passwords(&lab);
        let login = lab.requirements().unwrap().registries.remove(0);
        assert_eq!(login.secret(), Some("hub-password"));
    }
    let mut lab = of_release_2(EXTERNAL, OLD_EXTERNAL);
    lab.apply();
    assert!(values(&lab).contains(NO_REPORTS));
}

#[test]
fn verify_names_a_file_that_still_has_the_derived_password() {
    let mut lab = installed("{}");
    lab.advice("hub-password@w1", "follows from `cluster.id`", |world| {
        let line = format!("Authorization = \"Basic {}\"\n", login(DERIVED));
        world.write("w1", MIRROR, line);
    })
    .by_hand("give it the new login", |lab| {
        lab.world().remove("w1", MIRROR)
    })
    .follow();
}

#[test]
fn passwords_of_an_older_snapshot_are_replaced_again() {
    for (id, key) in [("database", "login"), ("minio-password", "components")] {
        only(&mut installed("{}"), id, "differs", |world| {
            world.memory.remove(key);
        })
        .follow();
    }
    let mut lab = installed("{}");
    (lab.world().memory).insert("installed id".into(), "older".into());
    assert!(lab.apply().performed().contains(&"install:k1"));
}

#[test]
fn a_rainbond_of_others_keeps_its_passwords() {
    let lab = Lab::<Rainbond>::new(with(r#"{"existing": true}"#, foreign()));
    let plan = format!("{:?}", lab.steps());
    for word in ["-password", "use-database", "set-components"] {
        assert!(!plan.contains(word), "{word}");
    }
}

#[test]
fn passwords_and_users_arrive_unchanged() {
    const PASSWORD: &str = r#"a$b&c/d"e'f\g<h> 密码$"#;
    let config = r#"{
        "database": {"host": "10.99.0.9", "user": "me@example.org"},
        "registry": {"host": "registry.example.com", "namespace": "apps", "user": "<database-password>$ci"}
    }"#;
    let secrets = Manifest::read(env!("CARGO_MANIFEST_DIR"))
        .unwrap()
        .permissions
        .secrets;
    let mut fixture = with(config, world());
    for name in ["database-password", "registry-password"] {
        assert!(secrets[name].accepts(PASSWORD.as_bytes()));
        for changed in ["a$$b", "a$$", "$(HOME)", "a\nb", ""] {
            assert!(!secrets[name].accepts(changed.as_bytes()), "{changed:?}");
        }
        fixture = fixture.secret(name, PASSWORD);
    }
    let mut lab = Lab::<Rainbond>::new(fixture);
    lab.apply();
    let values = values(&lab);
    let written = r#"password: "a$b&c/d\"e'f\\g<h> 密码$""#;
    assert_eq!(values.matches(written).count(), 3, "{values}");
    assert!(
        values.contains("username: \"<database-password>$ci\"\n"),
        "{values}"
    );
}
