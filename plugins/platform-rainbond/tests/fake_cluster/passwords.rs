//! Tests the password of Rainbond's registry, the operator's passwords, and reports to the vendor.

use crate::common::{MIRROR, VALUES, installed, login, with, world};
use arcus_plan::manifest::Manifest;
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::contract::checks::Outcome;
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

/// A cluster as release 2 left it. No node stores a generated password.
fn of_release_2(config: &str, values: &str) -> Lab<Rainbond> {
    let mut lab = installed(config);
    {
        let mut world = lab.world();
        world.remove("k1", "/var/lib/arcus-rainbond/hub-login");
        let files = &mut world.machine("k1").files;
        files.get_mut(VALUES).unwrap().content = values.into();
        if values.contains(DERIVED) {
            world.memory.insert("hub password".into(), DERIVED.into());
            world.write(
                "w1",
                MIRROR,
                format!("Authorization = \"Basic {}\"\n", login(DERIVED)),
            );
        }
    }
    let fixture = lab.fixture().clone().without_secret("hub-password");
    let fixture = fixture.secret("database-password", "Db.pass@1");
    *lab.fixture() = fixture.secret("registry-password", "Reg=pass#2");
    lab
}

fn values(lab: &Lab<Rainbond>) -> String {
    lab.world().text("k1", VALUES).unwrap()
}

fn hub_password(lab: &Lab<Rainbond>) -> String {
    lab.world().memory["hub password"].clone()
}

/// Whether the plan warns of the derived password, and the nodes on which `verify` does.
fn warnings(lab: &Lab<Rainbond>) -> (bool, Vec<String>) {
    let planned = lab.plan().unwrap().warnings;
    let checks = lab.verify().unwrap().checks.into_iter();
    let warned =
        checks.filter(|check| check.id == "hub-password" && check.outcome != Outcome::Passed);
    (
        planned
            .iter()
            .any(|one| one.code == "rainbond.derived-password"),
        warned.filter_map(|check| check.node).collect(),
    )
}

#[test]
fn a_new_installation_has_a_generated_password_and_sends_no_reports() {
    let mut lab = Lab::<Rainbond>::new(with("{}", world()).secret("hub-password", "Random1"));
    lab.apply();
    assert_eq!(hub_password(&lab), "Random1");
    assert!(!values(&lab).contains(DERIVED));
    let copy = lab.world().text("k2", "/var/lib/arcus-rainbond/hub-login");
    assert!(copy.unwrap().contains(&login("Random1")));
    assert!(values(&lab).contains(NO_REPORTS));
    assert_eq!(warnings(&lab), (false, vec![]));
    assert!(!values(&installed(r#"{"vendor-reports": true}"#)).contains("DISABLE_LOG"));
}

#[test]
fn an_installation_of_release_2_is_not_touched_and_gets_a_warning() {
    let mut lab = of_release_2("{}", OLD);
    assert_eq!(lab.apply().performed(), [""; 0]);
    assert_eq!(warnings(&lab), (true, vec!["k1".into(), "w1".into()]));

    let mut lab = of_release_2(EXTERNAL, OLD_EXTERNAL);
    assert_eq!(lab.apply().performed(), [""; 0]);
    assert_eq!(warnings(&lab), (false, vec![]));
}

#[test]
fn other_changes_keep_the_derived_password_and_end_the_reports() {
    for config in [
        r#"{"images": "registry.example.com/goodrain"}"#,
        r#"{"vendor-reports": false}"#,
    ] {
        let mut lab = of_release_2("{}", OLD);
        lab.fixture().config = config.into();
        lab.apply();
        assert_eq!(hub_password(&lab), DERIVED);
        assert!(values(&lab).contains(NO_REPORTS));
        assert!(warnings(&lab).0);
    }
}

#[test]
fn the_derived_password_outlives_the_node_that_runs_helm() {
    let mut lab = of_release_2("{}", OLD);
    lab.world().remove("k1", VALUES);
    lab.apply();
    assert_eq!(hub_password(&lab), DERIVED);
}

#[test]
fn a_setting_replaces_the_derived_password() {
    let mut lab = of_release_2("{}", OLD);
    let old = std::mem::replace(&mut *lab.world(), installed("{}").world().clone());
    lab.advice("hub-password@k1", "follows from `cluster.id`", |world| {
        *world = old
    })
    .by_hand("write `hub-password: generated`", |lab| {
        *lab.fixture() = lab.fixture().clone().secret("hub-password", "Random2");
        lab.fixture().config = r#"{"hub-password": "generated"}"#.into();
        lab.apply();
        assert_eq!(hub_password(lab), "Random2");
        // The plugin of Kubernetes writes this file. `verify` names it until then.
        assert_eq!(warnings(lab), (false, vec!["w1".into()]));
        lab.world().remove("w1", MIRROR);
    })
    .follow();
    lab.fixture().config = "{}".into();
    assert_eq!(lab.apply().performed(), [""; 0]);
    assert_eq!(warnings(&lab), (false, vec![]));
}

#[test]
fn the_derived_password_can_be_chosen_for_an_old_plugin_of_kubernetes() {
    let mut lab = of_release_2("{}", OLD);
    lab.fixture().config = r#"{"hub-password": "derived"}"#.into();
    assert_eq!(lab.apply().performed(), [""; 0]);
    let login = lab.requirements().unwrap().registries.remove(0).login;
    assert_eq!(login, Some(("admin".into(), DERIVED.into())));
    assert!(warnings(&lab).0);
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
