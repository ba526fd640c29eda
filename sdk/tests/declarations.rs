//! Named facts, systemd units, and manifests that name other files.

use arcus_plan::manifest::Manifest;
use arcus_sdk::Unit;
use arcus_sdk::contract::facts::Fact;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;
use std::path::Path;

/// Its answer is `KEY on NODE`.
fn word(key: &str) -> Asks<String> {
    probe::sysctl(key).convert(|it| it.or_problem().unwrap().unwrap())
}

probes! {
    struct Words(key: &str) {
        key: String = word(key),
        none: Option<String> = key.is_empty().then(|| word("none")),
        list: [String; 2] = ["a", "b"].map(word),
        map: BTreeMap<u8, String> = BTreeMap::from([(2, word("two")), (1, word("one"))]),
    }
}

survey! {
    struct Inner(nodes: &[Node]) {
        words: PerNode<Words> = survey::each_of(nodes, |node| Words::ask(&node.name)),
    }

    struct Outer(nodes: &[Node]) {
        none: Option<Inner> = survey::optional(None),
        inner: Inner = Inner::ask(nodes),
        nodes: PerNode<String> = survey::each(nodes, word("each")),
        list: Vec<String> = survey::all(nodes.iter().map(|node| survey::one(node, word("last")))),
    }
}

#[test]
fn each_field_gets_the_answer_to_its_own_probe() {
    let mut world = arcus_sdk::fake::World::new();
    world.node("z", "10.0.0.1", &[]);
    world.node("y", "10.0.0.2", &[]);
    let mut requests = Vec::new();
    let read = Outer::ask(&world.nodes).add_to(&mut requests);
    let facts = read(
        &mut requests.into_iter().map(|request| match request.probe {
            Probe::Sysctl(key) => Ok(Fact::Sysctl(Some(format!("{key} on {}", request.node)))),
            other => panic!("{other:?}"),
        }),
    );
    let words = facts.inner.words.get("y").unwrap();
    assert!(facts.none.is_none() && words.none.is_none());
    assert_eq!(words.key, "y on y");
    assert_eq!(words.list, ["a on y", "b on y"]);
    assert_eq!(words.map[&2], "two on y");
    assert_eq!(facts.nodes.get("z").unwrap(), "each on z");
    assert_eq!(facts.list, ["last on z", "last on y"]);
}

#[test]
fn units_keep_their_bytes() {
    let unit = Unit::new("Shelf").after_network().oneshot();
    assert_eq!(
        unit.set_each("ExecStart", ["a", "b"]).at_boot().to_string(),
        "# Written by Arcus.\n[Unit]\nDescription=Shelf\nWants=network-online.target\nAfter=network-online.target\n\n\
         [Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=a\nExecStart=b\n\n[Install]\nWantedBy=multi-user.target\n"
    );
    let drop_in = Unit::drop_in().section("Service").restart_after(2);
    assert_eq!(
        drop_in.set("User", "a\nb").to_string(),
        "# Written by Arcus.\n[Service]\nRestart=always\nRestartSec=2\nUser=a b\n"
    );
}

const HEAD: &str =
    "name = 'storage-x'\nversion = '0.1.0'\nconcern = 'storage'\ncontract = '0.5'\nsummary = 'x'\n";
const INCLUDE: &str = "include = [{ file = 'shared/space.toml', with = { folder = '/srv' } }]\n";

fn manifest(text: &str) -> Result<Manifest, String> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    Manifest::from_source(&format!("{HEAD}{text}"), &folder).map_err(|it| it.to_string())
}

#[test]
fn included_files_and_scripts_equal_the_written_manifest() {
    let written = r#"
        checks.space = { en = "space", zh = "空间" }
        permissions.read = ["/etc/x", "/srv"]
        permissions.query = [{ id = "space", argv = ["sh"], stdin = "df '/srv/<ident>'\n" }]"#;
    let included = format!("{INCLUDE}permissions.read = ['/etc/x']");
    assert_eq!(manifest(&included).unwrap(), manifest(written).unwrap());
}

#[test]
fn mistakes_with_other_files_are_named() {
    let query = |fields| format!("{INCLUDE}permissions.query = [{{ id = 'space', {fields} }}]");
    for (text, error) in [
        (query("argv = ['df']"), "two queries have the id `space`"),
        (query("script = 'lost.sh'"), "tests/lost.sh"),
        (query("script = 'shared/space.sh', stdin = ''"), "`stdin`"),
        (format!("{INCLUDE}checks.space.en = ''"), "checks.space.en"),
        (format!("{INCLUDE}permissions.reed = []"), "`reed`"),
        (INCLUDE.replace("/srv", "srv"), "not an absolute path"),
        ("include = ['shared/space.toml']".into(), "`@folder@`"),
        ("include = 'shared/space.toml'".into(), "must be a list"),
        ("unknown = 1".into(), "line 6"),
    ] {
        let found = manifest(&text).unwrap_err();
        assert!(found.contains(error), "{text}: {found}");
    }
}
