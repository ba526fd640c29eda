//! Add-ons on a fake Kubernetes: their order, their secrets, and mistakes in the section. A model replaces the script.

#[path = "addons/changes.rs"]
mod changes;

use arcus_addons::Addons;
use arcus_kubernetes::fake::{FEW, machines, pod, running, waiting};
use arcus_sdk::contract::actions::Disruption;
use arcus_sdk::fake::{Fixture, Lab, Trouble, World};
use serde_json::{Value, json};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::process::Command;

const TWO: &str = r#"[
    {"name": "db", "chart": "pg", "repository": "https://charts.example", "version": "v1.2.3", "values": {"word": "<secret:word>"}},
    {"name": "app", "manifest": "app.yaml"}
]"#;
const SECRET: &str = "/var/lib/arcus-addons/secrets/word";

/// Stores a revision as Helm does.
fn record(world: &mut World, name: &str, number: u32, status: &str, mark: &str) {
    record_in(world, ("default", name), number, status, mark);
}

fn record_in(
    world: &mut World,
    (namespace, name): (&str, &str),
    number: u32,
    status: &str,
    mark: &str,
) {
    let labels = json!({ "owner": "helm", "name": name, "version": number.to_string(), "status": status, "arcus": mark });
    let metadata =
        json!({ "namespace": namespace, "name": format!("{name}.v{number}"), "labels": labels });
    world.put_object("v1/secrets", json!({ "metadata": metadata }));
}

/// In the memory, `state` and `preview` have more lines for these queries. A run of Helm clears `state`, and writes its last
/// arguments to `run`, and its input to `release NAMESPACE/NAME`.
/// The dry run of a manifest with the text `broken` fails.
fn world() -> World {
    let mut world = machines(&FEW);
    world.simulate(|world, run| {
        if run.matches(["/var/lib/arcus-addons/helm"]).is_some() {
            return Some(run.prints("v4.2.0"));
        }
        if let Some([folder]) = run.matches(["ls"]) {
            let names = world.below(&run.node, folder).into_keys();
            return Some(
                run.prints(
                    names
                        .map(|it| format!("{}\n", &it[1..]))
                        .collect::<String>(),
                ),
            );
        }
        let [task, name, namespace, file, _, count, rest @ ..] =
            run.matches(["/var/lib/arcus-addons/addon"])?
        else {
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
        let given = (
            &chart,
            values,
            secret,
            read("values-0.yaml").filter(|_| count != "0"),
            read("secrets.yaml"),
        );
        given.hash(&mut digest);
        let given = format!("{namespace} {name} {given:?}");
        let digest = digest.finish();
        if task == "install" {
            let number = rest[1].parse::<u32>().unwrap() + 1;
            world
                .memory
                .insert(format!("release {namespace}/{name}"), given);
            record_in(
                world,
                (namespace, name),
                number,
                "deployed",
                &format!("{digest}-{number}"),
            );
            world
                .memory
                .insert("run".into(), [&rest[..2], &rest[4..]].concat().join(" "));
            world.memory.insert("wait".into(), rest[2..4].join(" "));
            world.memory.remove("state");
        }
        if task == "undo" {
            world.memory.remove("state");
            return Some(run.prints(""));
        }
        let more = |key: &str| world.memory.get(key).cloned().unwrap_or_default();
        let (state, new) = (more("state"), self::chart("new", "1.2.3"));
        Some(match rest {
            [] => run.prints(format!("{digest}\n{state}")),
            _ if chart == "broken" => run.fails(1, "Error: no YAML"),
            _ => run.prints(format!("{digest}\n{state}{new}{}", more("preview"))),
        })
    });
    world
}

fn chart(side: &str, version: &str) -> String {
    format!(
        "{}\n",
        json!({ side: { "name": "pg", "version": version } })
    )
}

/// A line of the script about the object `a`.
fn object(side: &str, (api, kind): (&str, &str), mut fields: Value) -> String {
    (fields["api"], fields["kind"], fields["name"]) = (api.into(), kind.into(), "a".into());
    format!("{}\n", json!({ side: fields }))
}

fn changes(lab: &Lab<Addons>) -> String {
    let warnings = lab.plan().unwrap().warnings.into_iter();
    warnings.map(|it| it.message + "\n").collect()
}

fn with(config: &str, world: World) -> Fixture {
    running(include_str!("../manifest.toml"), config, world)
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
fn the_same_chart_from_two_repositories_gets_a_warning() {
    let other = r#""chart": "pg", "repository": "https://other.example", "version": "1.2.3""#;
    let config = TWO.replace(r#""manifest": "app.yaml""#, other);
    let said = changes(&Lab::<Addons>::new(with(&config, world())));
    assert!(said.contains("db gets its chart from the repository of app"));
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
fn only_a_type_of_kubernetes_is_no_data_of_a_secret() {
    let written = |kind: &str| {
        let secrets = format!(r#""secrets": {{"a": {{"type": "{kind}", "b": "c"}}}}, "manifest""#);
        let mut lab = Lab::<Addons>::new(with(&TWO.replace(r#""manifest""#, &secrets), world()));
        lab.apply();
        let text = lab
            .world()
            .text("k1", "/var/lib/arcus-addons/releases/app/secrets.yaml");
        text.unwrap().replace('"', "")
    };
    assert!(written("kubernetes.io/tls").contains("\ntype: kubernetes.io/tls"));
    assert!(!written("kubernetes.io/tls").contains(" type:"));
    assert!(written("git").contains("\n  type: git"));
}

#[test]
fn the_whole_file_replaces_its_first_line_only_with_consent() {
    let risks = |first: &str| {
        let mut before = Lab::<Addons>::new(bare().secret("word", "one"));
        before.apply();
        let fixture = with(TWO, before.world().clone()).secret("word", &format!("{first}\nmore\n"));
        let lab = Lab::<Addons>::new(fixture.secret("word.first-line", first));
        let mut steps = lab.plan().unwrap().steps.into_iter();
        steps.find(|it| it.id == "secret-word:k1").unwrap().disrupts
    };
    assert_eq!(risks("one"), [Disruption::Outage]);
    assert_eq!(risks("two"), []);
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
fn copies_of_a_secret_that_differ_need_the_value() {
    let differing = || {
        let mut world = installed();
        world.write("k2", SECRET, "\"newer\"");
        with(TWO, world)
    };
    let found = Lab::<Addons>::new(differing().without_secret("word")).refusal();
    assert!(found[0].message.ends_with("on k1; another on k2"));
    assert!(found[0].help.as_ref().unwrap().contains("--secret word="));
    let mut lab = Lab::<Addons>::new(differing());
    assert_eq!(lab.apply().performed(), ["secret-word:k2"]);
}

#[test]
fn a_node_that_was_away_loses_only_the_replaced_secret() {
    let replaced = |foreign: Option<&str>| {
        let mut lab = Lab::<Addons>::new(with(TWO, installed()).secret("word", "newer"));
        lab.world().machine("k1").reachable = false;
        drop(lab.converge());
        let mut world = lab.world().clone();
        assert_eq!(world.text("k2", SECRET).unwrap(), "\"newer\"");
        world.machine("k1").reachable = true;
        foreign
            .into_iter()
            .for_each(|it| world.write("k1", SECRET, it));
        Lab::<Addons>::new(with(TWO, world).without_secret("word"))
    };
    let mut lab = replaced(None);
    let report = lab.apply();
    assert_eq!(report.performed(), ["secret-word:k1", "replaced-word:k2"]);
    assert_eq!(lab.world().text("k1", SECRET).unwrap(), "\"newer\"");
    assert_eq!(
        replaced(Some("\"other\"")).refusal()[0].code,
        "secret.conflict"
    );
}

#[test]
fn releases_of_others_need_consent_and_removed_ones_stay() {
    let mut world = installed();
    record(&mut world, "app", 1, "deployed", "");
    record(&mut world, "old", 1, "deployed", "1-1");
    record(&mut world, "theirs", 1, "deployed", "");
    let lab = Lab::<Addons>::new(with(TWO, world));
    assert_eq!(lab.step("install:app").disrupts, [Disruption::Adopt]);
    let said = changes(&lab);
    assert!(
        said.contains("default/old") && !said.contains("theirs"),
        "{said}"
    );
}

#[test]
fn deleting_what_holds_data_needs_consent() {
    for (kind, policy, says) in [
        (
            ("v1", "Namespace"),
            "",
            "app: deletes, with all data in it: Namespace a",
        ),
        (
            ("db.example/v1", "Cluster"),
            "",
            "app: deletes, with all data in it: Cluster a",
        ),
        (
            ("networking.k8s.io/v1", "Ingress"),
            "",
            "app: deletes Ingress a",
        ),
        (("v1", "Namespace"), "keep", ""),
    ] {
        let mut world = installed();
        let lines = object("released", kind, json!({}))
            + &object("live", kind, json!({ "policy": policy }));
        world.memory.insert("preview".into(), lines);
        let mut lab = Lab::<Addons>::new(with(TWO, world).artifact("addon-app", b"shorter"));
        assert_eq!(lab.round().unwrap().performed, ["chart-app:k1"]);
        assert_eq!(changes(&lab).lines().next().unwrap_or_default(), says);
        assert_eq!(
            lab.step("install:app").disrupts == [Disruption::Data],
            says.contains("data")
        );
    }
}

#[test]
fn the_plan_names_both_versions_and_a_downgrade_needs_consent() {
    for (version, verb) in [
        ("1.10.0", "downgrade"),
        ("1.2.4-rc.1", "downgrade"),
        ("1.2.3-rc.1", "upgrade"),
        ("v1.2", "upgrade"),
    ] {
        let mut world = installed();
        world
            .memory
            .insert("state".into(), chart("installed", version));
        let mut lab = Lab::<Addons>::new(with(TWO, world).secret("word", "other"));
        for _before_and_after_the_upload in 0..2 {
            assert!(changes(&lab).contains(&format!("db: {verb} from pg {version} to pg ")));
            assert_eq!(
                lab.step("install:db").disrupts == [Disruption::Data],
                verb == "downgrade"
            );
            lab.round().unwrap();
        }
    }
}

#[test]
fn each_unfinished_release_recovers_and_those_of_others_need_consent() {
    for (statuses, mark, run, is_of_others) in [
        (
            &["failed"][..],
            "x-1",
            "install 1 /Service./default/a",
            false,
        ),
        (
            &["pending-install"],
            "x-1",
            "install 1 /Service./default/a",
            false,
        ),
        (
            &["failed", "failed"],
            "x-2",
            "install 2 /Service./default/a",
            false,
        ),
        (
            &["superseded", "uninstalling"],
            "x-2",
            "install 2 /Service./default/a",
            true,
        ),
        (&["deployed", "failed"], "x-2", "upgrade 2", false),
        (
            &["superseded", "pending-upgrade"],
            "x-2",
            "upgrade 2",
            false,
        ),
        (&["deployed", "pending-upgrade"], "x-1", "upgrade 2", true),
        (&["deployed", "pending-rollback"], "x-1", "upgrade 2", true),
    ] {
        let mut world = installed();
        for (number, status) in (1..).zip(statuses) {
            record(&mut world, "app", number, status, mark);
        }
        let lines = ["released", "live"].map(|side| {
            object(side, ("v1", "Service"), json!({ "owner": "default/app" }))
                + &object(
                    side,
                    ("v1", "ConfigMap"),
                    json!({ "owner": "default/other" }),
                )
        });
        world.memory.insert("preview".into(), lines.concat());
        let mut lab = Lab::<Addons>::new(with(TWO, world));
        assert_eq!(
            lab.step("install:app").disrupts == [Disruption::Adopt],
            is_of_others,
            "{statuses:?}"
        );
        lab.apply();
        assert_eq!(lab.world().memory["run"], run, "{statuses:?}");
        assert_eq!(lab.world().memory["wait"], "watcher 10");
    }
}

#[test]
fn helm_does_not_run_if_its_dry_run_fails() {
    let mut lab = Lab::<Addons>::new(with(TWO, installed()).artifact("addon-app", b"broken"));
    let (step, why) = lab.failure();
    assert!(
        step == "compare:app" && why.contains("no YAML"),
        "{step}: {why}"
    );
}

#[test]
fn a_file_of_values_reaches_the_node_unchanged() {
    let config = TWO.replace(r#""values""#, r#""values-files": ["a.yaml"], "values""#);
    let mut lab =
        Lab::<Addons>::new(with(&config, installed()).artifact("values-db-0", b"guests: no"));
    assert_eq!(lab.apply().performed(), ["file-0-db:k1", "install:db"]);
    let copy = lab
        .world()
        .text("k1", "/var/lib/arcus-addons/releases/db/values-0.yaml");
    assert_eq!(copy.unwrap(), "guests: no");
}

#[test]
fn an_edit_is_named_and_undone_without_helm() {
    let edit = |world: &mut World| {
        let edit = json!({ "edited": { "object": "Ingress a", "fields": ["spec.rules[0].host"] } });
        world.memory.insert("state".into(), edit.to_string());
    };
    let mut lab = Lab::<Addons>::new(with(TWO, installed()));
    let says = "db: Ingress a was edited: spec.rules[0].host";
    lab.advice("addon", says, edit).follow();
    edit(&mut lab.world());
    assert!(changes(&lab).contains(says));
    assert_eq!(lab.apply().performed(), ["undo:db"]);
}

#[test]
fn a_stopped_workload_without_a_number_is_named_unless_keda_may_stop_it() {
    let stop = |world: &mut World, other: (&str, &str)| {
        let kind = ("apps/v1", "Deployment");
        let lines = object("released", kind, json!({}))
            + &object("live", kind, json!({ "namespace": "default", "pods": 0 }))
            + &object("released", other, json!({}));
        world.memory.insert("state".into(), lines);
    };
    let mut lab = Lab::<Addons>::new(with(TWO, installed()));
    stop(&mut lab.world(), ("v1", "Service"));
    assert!(format!("{:?}", lab.bad_checks()).contains("Deployment a is scaled to 0"));
    stop(&mut lab.world(), ("keda.sh/v1alpha1", "ScaledObject"));
    assert!(lab.apply().performed().is_empty() && lab.bad_checks().is_empty());
}

#[test]
fn verify_finds_pods_that_are_not_ready() {
    let mut lab = Lab::<Addons>::new(with(TWO, installed()));
    let says = "db: Deployment web has 0 of 2 pods ready (not on k2; not on w1); app";
    lab.advice("addon", says, |world| {
        let web = json!({ "live": { "kind": "Deployment", "name": "web", "pods": 2 } });
        let logs =
            json!({ "live": { "kind": "DaemonSet", "name": "logs", "pods": 3, "ready": 3 } });
        world
            .memory
            .insert("state".into(), format!("{web}\n{logs}\n"));
        for (name, node) in [("web-1", "k2"), ("web-2", "w1"), ("other-1", "k1")] {
            world.put_object(
                "v1/pods",
                waiting(pod("default", name, node), "ErrImagePull"),
            );
        }
    })
    .by_hand("`kubectl --namespace default describe pods`", |lab| {
        assert!(lab.apply().performed().is_empty());
        lab.world().memory.remove("state");
    })
    .follow();
}

#[test]
fn each_mistake_has_its_place() {
    for (entry, place) in [
        (r#""name": "b""#, "name"),
        (
            r#""name": "b", "chart": "oci://r/c", "version": "1.0.0""#,
            "chart",
        ),
        (
            r#""name": "b", "manifest": "m", "values-files": ["v"]"#,
            "values-files",
        ),
        (
            r#""name": "b", "chart": "c", "login": {"user": "u", "password": "<secret:p>"}"#,
            "login",
        ),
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

/// Each release, and the number of `values-files` of its add-on `shop`.
const RELEASES: [(u8, usize); 3] = [(4, 0), (5, 1), (6, 1)];

/// The add-ons of a release, each with the file of its chart or manifest, and its number of `values-files`.
fn released_addons(values_files: usize) -> [(&'static str, &'static str, usize); 2] {
    [
        ("shop", "addon-shop.tgz", values_files),
        ("notes", "manifest.yaml", 0),
    ]
}

fn released_path(release: u8, name: &str) -> String {
    let own = env!("CARGO_MANIFEST_DIR");
    format!("{own}/../../tests/fixtures/release-{release}/addons/{name}")
}

fn released(release: u8, name: &str) -> String {
    std::fs::read_to_string(released_path(release, name)).unwrap()
}

/// With one other byte in these files, the first apply of a newer Arcus would upgrade the add-on.
#[test]
fn the_files_of_a_release_are_written_unchanged() {
    for (release, values_files) in RELEASES {
        let fixture = with(&released(release, "section.json"), world());
        let mut lab = Lab::<Addons>::new(fixture.secret("word", "xxxxxxxx"));
        lab.apply();
        let today = |path: &str| lab.world().text("k1", &format!("/var/lib/{path}"));
        let mut paths = vec!["arcus-addons/secrets/word".to_owned()];
        for (name, chart, count) in released_addons(values_files) {
            let path = |file: &str| format!("arcus-addons/releases/{name}/{file}");
            assert!(today(&path(chart)).is_some(), "{chart}");
            assert_eq!(today(&path("values-0.yaml")).is_some(), count > 0);
            paths.extend(["values.yaml", "secrets.yaml"].map(path));
        }
        for path in paths {
            assert_eq!(today(&path), Some(released(release, &path)), "{path}");
        }
    }
}

/// Runs the real script. It prints the digest, and then ends because the stored folder has no Helm.
#[test]
fn the_marks_of_a_release_have_the_digests_of_its_files() {
    for (release, values_files) in RELEASES {
        let program = released_path(release, "arcus-addons/addon");
        for (name, chart, count) in released_addons(values_files) {
            let ran = Command::new("sh")
                .args(["-c", include_str!("../src/addon.sh"), &program])
                .args(["state", name, "default", chart, "/dev/null"])
                .arg(count.to_string())
                .output()
                .unwrap();
            let digest = String::from_utf8_lossy(&ran.stdout);
            let line = format!("default/{name} 1 deployed {}-1\n", digest.trim());
            assert!(released(release, "releases").contains(&line), "{ran:?}");
        }
    }
}

/// Helm quotes a value that the schema of a chart refuses, and the plan shows its error.
#[test]
fn an_error_of_helm_does_not_show_a_stored_secret() {
    let programs = "kubectl() { :; }; timeout() { echo \"'xxxxxxxx' is too short\" >&2; false; }\n";
    let script = [programs, include_str!("../src/addon.sh")].concat();
    for (release, _) in RELEASES {
        let ran = Command::new("sh")
            .args(["-c", &script, &released_path(release, "arcus-addons/addon")])
            .args(["state", "shop", "default", "addon-shop.tgz", "/dev/null"])
            .output()
            .unwrap();
        assert!(!ran.status.success());
        let said = String::from_utf8_lossy(&ran.stderr);
        assert_eq!(said, "'(secret)' is too short\n");
    }
}

#[test]
fn a_stored_secret_is_hidden_with_escapes_and_line_by_line() {
    let script = include_str!("../src/addon.sh");
    let start = script.find("without_secrets() {").unwrap();
    let (function, _) = script[start..].split_once("\n}\n").unwrap();
    let run = r#"
        }
        top=$(mktemp -d) && work=$top && mkdir "$top/secrets" && printf %s "$0" >"$top/secrets/a"
        printf %s "$1" | without_secrets; rm -r "$top""#;
    for (stored, printed, shown) in [
        (r#""a\"b\\nc""#, r#"a\"b\\nc a"b\nc"#, "(secret) (secret)\n"),
        (r#""{\nkey: 1234\n}""#, "key: 1234\n}", "(secret)\n}\n"),
    ] {
        let ran = Command::new("sh")
            .args(["-c", &[function, run].concat(), stored, printed])
            .output()
            .unwrap();
        assert_eq!(String::from_utf8_lossy(&ran.stdout), shown);
    }
}
