//! Add-ons on a fake Kubernetes: their order, their secrets, and mistakes in the section. A model replaces the script.

use arcus_addons::Addons;
use arcus_kubernetes::fake::{FEW, finds, machines, running};
use arcus_sdk::contract::actions::Disruption;
use arcus_sdk::fake::{Fixture, Lab, Trouble, World};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::process::Command;

const TWO: &str = r#"[
    {"name": "db", "chart": "pg", "repository": "https://charts.example", "version": "v1.2.3", "values": {"word": "<secret:word>"}},
    {"name": "app", "manifest": "app.yaml"}
]"#;
const SECRET: &str = "/var/lib/arcus-addons/secrets/word";

/// The memory has the mark of each release, and `pods`.
fn world() -> World {
    let mut world = machines(&FEW);
    world.simulate(|world, run| {
        if run.argv.iter().any(|it| it == "owner=helm") {
            let all = world
                .memory
                .iter()
                .filter(|it| it.0.starts_with("default/"));
            return Some(run.prints(String::from_iter(
                all.map(|(name, mark)| format!("{name} 1 deployed {mark}\n")),
            )));
        }
        if run.matches(["/var/lib/arcus-addons/helm"]).is_some() {
            return Some(run.prints("v4.2.0"));
        }
        let [task, name, _, file, _] = run.matches(["/var/lib/arcus-addons/addon"])? else {
            return None;
        };
        let read = |file: &str| {
            world.text(
                &run.node,
                &format!("/var/lib/arcus-addons/releases/{name}/{file}"),
            )
        };
        let (Some(chart), Some(values)) = (read(file), read("values.yaml")) else {
            return Some(run.fails(1, "a file is missing"));
        };
        let secret = world
            .text(&run.node, SECRET)
            .filter(|_| values.contains("<secret:"));
        let mut digest = DefaultHasher::new();
        (chart, values, secret).hash(&mut digest);
        if task == "install" {
            world
                .memory
                .insert(format!("default/{name}"), format!("{}-1", digest.finish()));
        }
        let pods = world.memory.get("pods").cloned().unwrap_or_default();
        Some(run.prints(format!("{}\n{pods}", digest.finish())))
    });
    world
}

/// With the permissions that Arcus adds for [`TWO`].
fn with(config: &str, world: World) -> Fixture {
    let added = r#"["helm", "chart-pg-1.2.3", "addon-app"]
secrets.word.origin = "operator""#;
    running(
        &include_str!("../manifest.toml").replace(r#"["helm"]"#, added),
        config,
        world,
    )
}

fn bare() -> Fixture {
    with(TWO, world())
}

arcus_sdk::properties!(Addons, bare);

fn installed() -> World {
    let mut lab = Lab::<Addons>::new(bare());
    let report = lab.apply();
    let mut order = report.performed();
    order.retain(|it| it.starts_with("install:"));
    assert_eq!(order, ["install:db", "install:app"]);
    lab.world().clone()
}

#[test]
fn a_download_is_needed_once_and_only_control_planes_get_a_secret() {
    let later = with(TWO, installed()).without_artifact("chart-pg-1.2.3");
    let mut lab = Lab::<Addons>::new(later);
    assert!(lab.apply().performed().is_empty() && lab.bad_checks().is_empty());
    assert!(lab.world().text("k2", SECRET).is_some() && lab.world().text("w1", SECRET).is_none());
}

#[test]
fn a_new_secret_upgrades_only_its_addon() {
    let mut lab = Lab::<Addons>::new(with(TWO, installed()).secret("word", "other"));
    assert_eq!(
        lab.apply().performed(),
        ["secret-word:k1", "secret-word:k2", "install:db"]
    );
}

#[test]
fn a_secret_is_given_once_and_a_replaced_control_plane_copies_it() {
    match Lab::<Addons>::new(bare().without_secret("word")).plan() {
        Err(Trouble::Refused(found)) => assert_eq!(found[0].code, "addons.no-secret"),
        other => panic!("{other:?}"),
    }
    let mut world = installed();
    let secret = world.text("k1", SECRET).unwrap();
    world.machine("k1").files.remove(SECRET);
    let mut lab = Lab::<Addons>::new(with(TWO, world).without_secret("word"));
    assert_eq!(lab.apply().performed(), ["secret-word:k1"]);
    assert_eq!(lab.world().text("k1", SECRET), Some(secret));
}

#[test]
fn releases_of_others_need_consent_and_removed_ones_stay() {
    let mut world = installed();
    world.memory.insert("default/app".into(), String::new());
    world.memory.insert("default/old".into(), "1-1".into());
    world.memory.insert("default/theirs".into(), String::new());
    let lab = Lab::<Addons>::new(with(TWO, world));
    assert_eq!(lab.step("install:app").disrupts, [Disruption::Adopt]);
    let warnings = lab.plan().unwrap().warnings;
    assert!(
        warnings.len() == 1 && warnings[0].message.contains("default/old"),
        "{warnings:?}"
    );
}

#[test]
fn verify_finds_pods_that_are_not_ready() {
    let lab = Lab::<Addons>::new(with(TWO, installed()));
    finds(
        &lab,
        ("addon", None),
        "db: Deployment web has 0 of 2 pods ready; app",
        |world| {
            let pods = "Deployment web 2 <none> <none> <none>\nDaemonSet logs <none> <none> 3 3\n";
            world.memory.insert("pods".into(), pods.into());
        },
    );
}

#[test]
fn each_mistake_has_its_place() {
    for (entry, place) in [
        (r#""name": "b""#, "name"),
        (r#""name": "a", "manifest": "m""#, "name"),
        (r#""name": "b", "chart": "c", "manifest": "m""#, "manifest"),
        (
            r#""name": "b", "chart": "c", "repository": "https://r""#,
            "repository",
        ),
        (
            r#""name": "b", "chart": "c.tgz", "version": "1.0.0""#,
            "version",
        ),
        (
            r#""name": "b", "chart": "r/c", "repository": "https://r", "version": "1.0.0""#,
            "chart",
        ),
        (
            r#""name": "b", "manifest": "m", "values": {"a": 1}"#,
            "values",
        ),
        (
            r#""name": "b", "chart": "c", "values": {"url": "db://<secret:word>@db"}"#,
            "name",
        ),
    ] {
        let config = format!(r#"[{{"name": "a", "manifest": "m"}}, {{{entry}}}]"#);
        match Lab::<Addons>::new(with(&config, world())).requirements() {
            Err(Trouble::Refused(found)) => {
                assert_eq!(found[0].pointer, Some(format!("/1/{place}")), "{entry}")
            }
            other => panic!("{entry}: {other:?}"),
        }
    }
}

const RELEASE_4: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/fixtures/release-4/addons"
);
/// The add-ons in that folder, each with the file of its chart or manifest.
const RELEASED: [(&str, &str); 2] = [("shop", "addon-shop.tgz"), ("notes", "manifest.yaml")];

fn released(name: &str) -> String {
    std::fs::read_to_string(format!("{RELEASE_4}/{name}")).unwrap()
}

/// With one other byte in these files, the first apply of a newer Arcus would upgrade the add-on.
#[test]
fn the_files_of_release_4_are_written_unchanged() {
    let added = r#"["helm", "addon-shop", "addon-notes"]
secrets.word.origin = "operator""#;
    let manifest = include_str!("../manifest.toml").replace(r#"["helm"]"#, added);
    let fixture = running(&manifest, &released("section.json"), world());
    let mut lab = Lab::<Addons>::new(fixture.secret("word", "xxxxxxxx"));
    lab.apply();
    let today = |path: &str| lab.world().text("k1", &format!("/var/lib/{path}"));
    let mut paths = vec!["arcus-addons/secrets/word".to_owned()];
    for (name, chart) in RELEASED {
        let path = |file: &str| format!("arcus-addons/releases/{name}/{file}");
        assert!(today(&path(chart)).is_some(), "{chart}");
        paths.extend(["values.yaml", "secrets.yaml"].map(path));
    }
    for path in paths {
        assert_eq!(today(&path), Some(released(&path)), "{path}");
    }
}

/// Runs the real script. It prints the digest, and then ends because the stored folder has no Helm.
#[test]
fn the_marks_of_release_4_have_the_digests_of_its_files() {
    let program = format!("{RELEASE_4}/arcus-addons/addon");
    for (name, chart) in RELEASED {
        let ran = Command::new("sh")
            .args(["-c", include_str!("../src/addon.sh"), &program])
            .args(["state", name, "default", chart, "/dev/null"])
            .output()
            .unwrap();
        let digest = String::from_utf8_lossy(&ran.stdout);
        let line = format!("default/{name} 1 deployed {}-1\n", digest.trim());
        assert!(released("releases").contains(&line), "{ran:?}");
    }
}
