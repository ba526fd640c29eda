//! Tests that a new platform is closed: its administrator, its registration, its ports and its reports.

use crate::common::{VALUES, bare, foreign, installed, with, world};
use crate::operator::{PASSWORD, PORTS};
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::fake::{Lab, World};

/// The outcome and the text of the first check with this id.
pub fn check(lab: &Lab<Rainbond>, id: &str) -> (Outcome, String) {
    let mut checks = lab.verify().unwrap().checks.into_iter();
    let found = checks.find(|check| check.id == id).expect(id);
    (found.outcome, found.detail)
}

#[track_caller]
pub fn warns(lab: &Lab<Rainbond>, id: &str, says: &str) {
    let (outcome, detail) = check(lab, id);
    assert!(
        outcome == Outcome::Warned && detail.contains(says),
        "{outcome:?}: {detail}"
    );
}

/// A Rainbond of release 3, whose users have registered themselves.
pub fn of_release_3() -> Lab<Rainbond> {
    let lab = installed("{}");
    {
        let mut world = lab.world();
        for key in [
            "admin",
            "placement",
            "gateway rule",
            "priority",
            "variables",
        ] {
            world.memory.remove(key);
        }
        world.memory.insert("console".into(), "open".into());
        for node in ["k1", "k2"] {
            world.machine(node).units.get_mut(PORTS).unwrap().active = false;
            world.remove(node, PASSWORD);
            world.remove(node, "/var/lib/arcus-rainbond/admin-created");
        }
    }
    lab
}

#[test]
fn ports_close_before_helm_runs_and_the_administrator_comes_last() {
    let mut lab = Lab::<Rainbond>::new(bare().secret("generated-admin-password", "Random1"));
    let report = lab.apply();
    let performed = report.performed();
    let place = |id: &str| performed.iter().position(|step| *step == id).expect(id);
    assert!(place("close-ports:k1").max(place("close-ports:k2")) < place("install:k1"));
    assert!(place("spread:k1").max(place("place:k1")) < place("admin:k1"));
    assert_eq!(lab.world().memory["admin"], "admin:Random1");
    assert_eq!(lab.world().text("k2", PASSWORD).unwrap(), "Random1");
    assert_eq!(check(&lab, "registration").0, Outcome::Passed);
    let address =
        format!("http://10.99.0.100:7070, user admin; its first password is in {PASSWORD} on k1");
    assert_eq!(check(&lab, "web-address"), (Outcome::Passed, address));
}

#[test]
fn a_given_password_is_needed_only_once() {
    let fixture = with(
        r#"{"admin": {"user": "chief", "password": "given"}}"#,
        world(),
    );
    let mut lab = Lab::<Rainbond>::new(fixture.secret("admin-password", "My own one"));
    lab.apply();
    assert_eq!(lab.world().memory["admin"], "chief:My own one");
    *lab.fixture() = lab.fixture().clone().without_secret("admin-password");
    assert_eq!(lab.apply().performed(), [""; 0]);
}

#[test]
fn an_interrupted_run_closes_the_registration_later() {
    let mut lab = Lab::<Rainbond>::new(bare());
    lab.world()
        .memory
        .insert("fails admin".into(), String::new());
    assert_eq!(lab.failure().0, "admin:k1");
    assert_eq!(lab.world().memory["console"], "open");
    lab.apply();
    assert_eq!(lab.world().memory["console"], "closed");
}

#[test]
fn apply_says_why_the_console_does_not_answer() {
    let mut lab = Lab::<Rainbond>::new(bare());
    lab.world()
        .memory
        .insert("no route to pods".into(), String::new());
    let (step, why) = lab.failure();
    assert_eq!(step, "console:k1");
    assert!(why.contains("no route to host"), "{why}");
}

#[test]
fn after_a_reset_the_first_plan_has_the_administrator_again() {
    let mut lab = installed("{}");
    lab.resetting(false);
    lab.apply();
    let mut world = lab.world().clone();
    world.memory.clear();
    let steps = Lab::<Rainbond>::new(with("{}", world))
        .plan()
        .unwrap()
        .steps;
    assert!(steps.iter().any(|step| step.id == "admin:k1"));
}

#[test]
fn an_older_installation_keeps_its_users_and_gets_a_warning() {
    let mut lab = of_release_3();
    assert_eq!(check(&lab, "private-ports").0, Outcome::Failed);
    let steps = lab.plan().unwrap().steps;
    assert!(steps.iter().all(|step| step.disrupts.is_empty()));
    lab.apply();
    assert_eq!(check(&lab, "private-ports").0, Outcome::Passed);
    warns(&lab, "registration", "anybody can create an account");
    assert_eq!(check(&lab, "web-address").1, "http://10.99.0.100:7070");
    assert!(lab.world().text("k1", PASSWORD).is_none());

    let mut lab = installed("{}");
    let console = |world: &mut World, state: &str| {
        world.memory.insert("console".into(), state.into());
    };
    lab.advice("registration", "anybody", |world| console(world, "open"))
        .by_hand("switch off the registration", |lab| {
            console(&mut lab.world(), "closed")
        })
        .follow();
    lab.advice("registration", "no administrator", |world| {
        console(world, "new")
    })
    .follow();
}

#[test]
fn a_rainbond_of_others_without_a_user_gets_a_warning() {
    let mut lab = Lab::<Rainbond>::new(with(r#"{"existing": true}"#, foreign()));
    lab.world().memory.insert("console".into(), "new".into());
    lab.apply();
    warns(&lab, "registration", "first becomes its administrator");
}

#[test]
fn the_console_sends_no_reports_and_keeps_the_variables_of_others() {
    let mut lab = installed("{}");
    let variables = |lab: &Lab<Rainbond>| lab.world().memory["variables"].clone();
    assert_eq!(
        variables(&lab),
        "RAINBOND_TELEMETRY_DISABLED FIRST_DEPLOY_REPORT_URL"
    );
    lab.fixture().config = r#"{"vendor-reports": true}"#.into();
    lab.apply();
    assert_eq!(variables(&lab), "");

    lab.world()
        .memory
        .insert("variables".into(), "THEIRS".into());
    lab.fixture().config = "{}".into();
    lab.apply();
    assert_eq!(variables(&lab), "THEIRS");
    assert!(
        !lab.world()
            .text("k1", VALUES)
            .unwrap()
            .contains("rbd_app_ui")
    );
    let warnings = lab.plan().unwrap().warnings;
    assert!(warnings.iter().any(|it| it.code == "rainbond.reports"));
}
