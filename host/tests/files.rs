//! The commands that connect to nobody, as the built binary does them.

use crate::common::{Folder, GOOD};

#[test]
fn init_writes_a_file_that_is_valid_and_never_overwrites() {
    let folder = Folder::new();
    let first = folder.run(&["init", "--name", "demo"]);
    assert_eq!(
        (first.code, first.out.as_str()),
        (0, "cluster.yaml\n"),
        "{first:?}"
    );
    let written = folder.read("cluster.yaml");
    let again = folder.run(&["init"]);
    assert_eq!(again.code, 3, "{again:?}");
    assert!(again.err.contains("init.exists"), "{again:?}");
    assert_eq!(folder.read("cluster.yaml"), written);
    let other = folder
        .run(&["init", "-f", "other.yaml", "-o", "json"])
        .json();
    assert_ne!(
        folder.read("other.yaml"),
        written,
        "each cluster has an id of its own"
    );
    assert!(
        folder
            .read("other.yaml")
            .contains(other["cluster"]["id"].as_str().unwrap())
    );

    let checked = folder.run(&["validate", "-o", "json"]);
    let said = checked.json();
    assert_eq!(checked.code, 0, "{checked:?}");
    assert_eq!(
        (&said["valid"], &said["cluster"]["name"]),
        (&true.into(), &"demo".into())
    );
}

#[test]
fn init_with_addresses_writes_a_file_that_needs_no_edit() {
    let folder = Folder::new();
    let nodes = "10.0.0.11, 10.0.0.12，10.0.0.13 10.0.0.14,";
    let ran = folder.run(&["init", "--nodes", nodes, "--vip", "10.0.0.100"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let text = folder.read("cluster.yaml");
    for line in [
        "name: node3, address: 10.0.0.13, roles: [control-plane, worker, gateway, storage] }\n",
        "name: node4, address: 10.0.0.14, roles: [worker] }\n",
        "vip: 10.0.0.100\n",
    ] {
        assert!(
            text.contains(line) && !text.contains("192.0.2."),
            "{line}{text}"
        );
    }
    let checked = folder.run(&["validate"]);
    assert_eq!(checked.code, 0, "{checked:?}");
}

#[test]
fn init_writes_a_valid_file_for_each_network_and_for_rainbond() {
    for network in ["routes", "flannel", "calico"] {
        for platform in [&[][..], &["--platform", "rainbond"]] {
            let folder = Folder::new();
            let ran = folder.run(&[&["init", "--network", network], platform].concat());
            assert_eq!(ran.code, 0, "{ran:?}");
            let text = folder.read("cluster.yaml");
            assert!(text.contains(&format!("\n  use: {network}\n")), "{text}");
            assert_eq!(text.contains("\nplatform:"), !platform.is_empty(), "{text}");
            let checked = folder.run(&["validate"]);
            assert_eq!(checked.code, 0, "{checked:?}");
        }
    }
}

#[test]
fn init_with_wrong_addresses_writes_nothing() {
    let folder = Folder::new();
    let three = "10.0.0.11,10.0.0.12,10.0.0.13";
    for (nodes, vip, says) in [
        (
            "10.0.0.11,10.0.0.12",
            "10.0.0.100",
            "needs 3 machines, not 2",
        ),
        ("10.0.0.11,10.0.0.12,10.0.0.11", "10.0.0.100", "named twice"),
        (
            "10.0.0.11,10.0.0.12,k3}",
            "10.0.0.100",
            "`k3}` is not an IPv4",
        ),
        (
            "127.0.0.1,10.0.0.12,10.0.0.13",
            "10.0.0.100",
            "cannot connect",
        ),
        (three, "10.0.0.255/24", "vip.not-a-host"),
        (three, "192.168.5.100/24", "not in the network"),
        (three, "10.0.0.12", "the address of a machine"),
        (three, "10.0.0.100/24\nx: y", "prefix length"),
    ] {
        let ran = folder.run(&["init", "--nodes", nodes, "--vip", vip]);
        assert!(ran.code == 3 && ran.err.contains(says), "{says}: {ran:?}");
        assert!(!folder.path().join("cluster.yaml").exists());
    }
    assert_eq!(folder.run(&["init", "--nodes", three]).code, 3);
}

#[test]
fn init_writes_a_valid_file_for_any_addresses() {
    let networks = [
        "10.0.1",
        "10.0.2",
        "10.96.0",
        "10.244.7",
        "10.245.0",
        "192.168.0",
    ];
    for seed in 0..12 {
        let count = [1, 3, 5][seed % 3];
        let address = |at: usize| {
            format!(
                "{}.{}",
                networks[(seed + at * (seed / 3)) % 6],
                11 + at / 2 + at % 2 * (seed % 2) * 9
            )
        };
        let nodes = std::collections::BTreeSet::from_iter((0..count).map(address));
        let list = Vec::from_iter(nodes.iter().cloned()).join(",");
        let vip = format!("{}.100", networks[seed % 6]);
        let mut words = vec!["init", "--user", "ubuntu", "--nodes", &list];
        words.extend(["--vip", &vip].into_iter().filter(|_| nodes.len() > 1));
        let folder = Folder::new();
        let ran = folder.run(&words);
        assert_eq!(ran.code == 0, nodes.len() != 2, "{words:?}: {ran:?}");
        assert_eq!(folder.run(&["validate"]).code, ran.code, "{words:?}");
    }
    let ran = Folder::new().run(&["init", "--user", "a\nb: c"]);
    assert!(
        ran.code == 3 && ran.err.contains("nothing was written"),
        "{ran:?}"
    );
}

#[test]
fn the_words_of_other_programs_get_the_right_tip() {
    for (words, right, wrong) in [
        ("destroy", "arcus reset", "restore"),
        ("upgrade", "arcus apply", "migrate"),
        ("up", "arcus apply", "support-bundle"),
        ("version", "--version", "verify"),
        ("node add", "arcus trust", "similar"),
        ("plan --config a", "-f FILE", "similar"),
    ] {
        let ran = Folder::new().run(&Vec::from_iter(words.split(' ')));
        assert!(
            ran.code == 3 && ran.err.contains(right) && !ran.err.contains(wrong),
            "{ran:?}"
        );
    }
}

#[test]
fn a_cluster_cannot_be_called_just_anything() {
    let folder = Folder::new();
    for name in ["", "a b", "x: y", "../x", "\u{1b}[31m"] {
        let ran = folder.run(&["init", "--name", name]);
        assert_eq!(ran.code, 3, "{name:?}: {ran:?}");
        assert!(!ran.err.contains('\u{1b}'));
        assert!(!folder.path().join("cluster.yaml").exists());
    }
}

#[test]
fn a_good_file_is_valid() {
    let folder = Folder::with(GOOD);
    let ran = folder.run(&["validate"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(
        ran.out
            .starts_with("cluster.yaml: valid; cluster demo, 3 nodes"),
        "{ran:?}"
    );
    assert_eq!(folder.run_with(&["validate", "-f", "-"], &[], GOOD).code, 0);
    assert!(
        !folder.path().join(".arcus").exists(),
        "looking leaves nothing behind"
    );
}

#[test]
fn all_mistakes_are_told_at_once_underlined_and_in_json() {
    let folder = Folder::with(
        &GOOD
            .replace("roles: [compute]", "role: [compute]")
            .replace("  name: demo", "  naem: demo"),
    );
    let ran = folder.run(&["validate"]);
    assert_eq!((ran.code, ran.out.as_str()), (3, ""), "{ran:?}");
    insta::assert_snapshot!(ran.err);
    let said = folder.run(&["validate", "-o", "json"]);
    let json = said.json();
    assert_eq!(
        (said.code, &json["exit"]["code"], &json["valid"]),
        (3, &3.into(), &false.into())
    );
    let found: Vec<(&str, u64, u64)> = json["error"]["diagnostics"]
        .as_array()
        .unwrap()
        .iter()
        .map(|one| {
            (
                one["code"].as_str().unwrap(),
                one["span"]["line"].as_u64().unwrap(),
                one["span"]["column"].as_u64().unwrap(),
            )
        })
        .collect();
    assert!(
        found.contains(&("cluster.unknown-key", 2, 3))
            && found.contains(&("cluster.unknown-key", 6, 85)),
        "{found:?}"
    );
}

#[test]
fn plugins_sections_are_checked_by_the_plugins() {
    let storage: String = (1..=3)
        .map(|number| {
            format!(
                "  - {{ name: storage0{number}, address: 10.99.0.3{number}, roles: [storage] }}\n"
            )
        })
        .collect();
    let folder = Folder::with(&format!(
        "{GOOD}{storage}storage: {{ use: glusterfs, glusterfs: {{ volume: data, brikc: /data/brick, arbiter: storage03 }} }}\n"
    ));
    let ran = folder.run(&["validate", "-o", "json"]);
    let json = ran.json();
    assert_eq!(ran.code, 3, "{ran:?}");
    let found: Vec<&str> = json["error"]["diagnostics"]
        .as_array()
        .unwrap()
        .iter()
        .map(|one| one["code"].as_str().unwrap())
        .collect();
    assert!(found.contains(&"config.unknown-key"), "{json}");
    assert!(ran.out.contains("did you mean `brick`?"), "{json}");
}

#[test]
fn an_unknown_plugin_is_an_error() {
    let folder = Folder::with(&format!("{GOOD}network: {{ use: calcio, calcio: {{}} }}\n"));
    let ran = folder.run(&["validate", "-o", "json"]);
    let json = ran.json();
    assert_eq!(ran.code, 3, "{ran:?}");
    assert_eq!(
        json["error"]["diagnostics"][0]["code"],
        "cluster.unknown-plugin"
    );
    assert_eq!(
        json["error"]["diagnostics"][0]["help"],
        "did you mean `calico`?"
    );
}

#[test]
fn an_even_number_of_control_planes_is_refused() {
    let folder = Folder::with(
        "\
cluster: { name: demo, id: 4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01 }
nodes:
  - { name: k1, address: 10.99.0.11, roles: [control-plane, worker] }
  - { name: k2, address: 10.99.0.12, roles: [control-plane, worker] }
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }
kubernetes: { use: kubeadm, kubeadm: { version: 1.34.3 } }
",
    );
    let json = folder.run(&["validate", "-o", "json"]).json();
    let found = &json["error"]["diagnostics"][0];
    assert_eq!(found["code"], "cluster.node-count", "{json}");
    let message = found["message"].as_str().unwrap();
    let says = "2 nodes have the role `control-plane`, an even number";
    assert!(message.starts_with(says), "{json}");
}

#[test]
fn what_is_no_file_is_told_and_nothing_hangs() {
    let folder = Folder::new();
    for (file, code) in [
        ("none.yaml", "file.missing"),
        ("/nowhere/x.yaml", "file.no-folder"),
        ("/dev/zero", "file.no-file"),
        ("..", "cli.file-name"),
    ] {
        let ran = folder.run(&["validate", "-o", "json", "-f", file]);
        ran.must_fail(3, code);
    }
    assert_eq!(
        folder
            .run_with(&["validate", "-f", "-"], &[], "\0\u{1}")
            .code,
        3
    );
}

#[test]
fn the_schema_describes_the_file() {
    let ran = Folder::new().run(&["schema"]);
    let schema = ran.json();
    assert_eq!(
        (ran.code, &schema["title"]),
        (0, &"cluster.yaml of Arcus".into())
    );
    assert!(schema["properties"]["nodes"].is_object());
    assert!(schema["$defs"]["storage-glusterfs"]["properties"]["brick"].is_object());
}

#[test]
fn every_shell_has_completions() {
    let folder = Folder::new();
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let ran = folder.run(&["completion", shell]);
        assert!(
            ran.code == 0 && ran.out.contains("arcus") && ran.out.contains("COMPLETE"),
            "{shell}: {ran:?}"
        );
    }
}

#[test]
fn a_plugin_shows_everything_it_asks_for() {
    let folder = Folder::new();
    let list = folder.run(&["plugin", "list"]);
    assert_eq!(list.code, 0, "{list:?}");
    let json = folder.run(&["plugin", "list", "-o", "json"]).json();
    for plugin in json["plugins"].as_array().unwrap() {
        let name = plugin["name"].as_str().unwrap();
        let ran = folder.run(&["plugin", "inspect", name]);
        assert!(
            ran.code == 0 && ran.out.contains(plugin["digest"].as_str().unwrap()),
            "{ran:?}"
        );
        // What first-party components import is part of the contract.
        for import in plugin["imports"].as_array().unwrap() {
            assert!(
                [
                    "arcus:plugin/log@0.5.0#emit",
                    "arcus:plugin/observe@0.5.0#ask"
                ]
                .contains(&import.as_str().unwrap()),
                "{name}: {import}"
            );
        }
    }
    folder.write("bad.wasm", "not wasm");
    let bad = folder.run(&["plugin", "inspect", "./bad.wasm", "-o", "json"]);
    bad.must_fail(3, "plugin.not-wasm");
    assert_eq!(folder.run(&["plugin", "inspect", "/dev/zero"]).code, 3);
    assert_eq!(folder.run(&["plugin", "inspect", "no-such"]).code, 3);
}

#[test]
fn a_log_that_is_not_there_is_empty_and_made_by_nobody() {
    let folder = Folder::with(GOOD);
    let ran = folder.run(&["log", "-o", "json"]);
    assert_eq!(
        (ran.code, &ran.json()["runs"]),
        (0, &serde_json::json!([])),
        "{ran:?}"
    );
    assert!(!folder.path().join(".arcus").exists());
    assert_eq!(folder.run(&["log", "r1"]).code, 3);
}

#[test]
fn a_log_tells_runs_and_their_steps() {
    use std::os::unix::fs::DirBuilderExt as _;
    let folder = Folder::with(GOOD);
    std::fs::DirBuilder::new()
        .mode(0o700)
        .recursive(true)
        .create(folder.path().join(".arcus/runs"))
        .unwrap();
    folder.write(
        ".arcus/runs/r1.jsonl",
        concat!(
            r#"{"event":"run","format":1,"run":"r1","verb":"apply","operator":"eva@desk","at":"2026-05-01T10:00:00.000Z","plugins":{}}"#,
            "\n",
            r#"{"event":"intent","plugin":"p","step":"s","node":"manage01","action":"file","wanted":"ab","at":"2026-05-01T10:00:01.000Z"}"#,
            "\n",
            r#"{"event":"outcome","plugin":"p","step":"s","node":"manage01","end":"failed","detail":"disk full\u001b[2J","at":"2026-05-01T10:00:02.000Z"}"#,
            "\n{\"torn",
        ),
    );
    let all = folder.run(&["log"]);
    assert_eq!(
        (all.code, all.out.as_str()),
        (
            0,
            "2026-05-01T10:00:00.000Z  r1  apply  eva@desk  interrupted  0 done, 1 failed\n"
        ),
        "{all:?}"
    );
    let one = folder.run(&["log", "r1"]);
    assert!(
        one.out.contains(r"disk full\u{1b}[2J") && !one.out.contains('\u{1b}'),
        "{one:?}"
    );
    assert_eq!(
        folder.run(&["log", "r1", "-o", "json"]).json()["entries"]
            .as_array()
            .unwrap()
            .len(),
        3
    );
}

#[test]
fn an_error_does_not_show_a_password_from_the_file() {
    let example = include_str!("../../examples/kubernetes/cluster.yaml");
    for login in [
        "{ user: robot, password: x7531902 }",
        "{ user: robot, password: 7531902 }",
        "{ user: robot, password: \"x7531902 }",
        "\n          usr: robot\n          Password: x7531902",
    ] {
        let registry =
            format!("    registries:\n      hub.example:\n        login: {login}\n    kubelet:");
        let folder = Folder::with(&example.replace("    kubelet:", &registry));
        for arguments in [&["validate"][..], &["validate", "-o", "json"]] {
            let ran = folder.run(arguments);
            assert_eq!(ran.code, 3, "{ran:?}");
            assert!(!format!("{ran:?}").contains("7531902"), "{ran:?}");
        }
    }
}

#[test]
fn an_error_shows_no_login_or_token_but_says_where_it_belongs() {
    let example = include_str!("../../examples/kubernetes/cluster.yaml");
    let addon = "addons:\n  - name: shop\n    chart: shop.tgz\n    values:\n";
    for (text, says) in [
        (
            format!(
                "{example}backup:\n  use: restic\n  restic:\n    repository: rest:https://me:7531902@host/x\n"
            ),
            "repository-password",
        ),
        (
            format!("{example}machines:\n  proxy: http://me:7531902@proxy:3128\n"),
            "A login is not supported",
        ),
        (
            format!("{example}{addon}      apiToken:\n        x7531902\n      a: [\n"),
            "yaml.",
        ),
        (
            format!("{example}{addon}      token: 75319027531902753190275319027531902\n"),
            "cannot be stored exactly",
        ),
        (
            format!(
                "{example}{addon}      secretName: tls\n      a: 1\n      a: 2\n      clientSecret: x7531902\n"
            ),
            "secretName: tls",
        ),
    ] {
        let folder = Folder::with(&text);
        for arguments in [&["validate"][..], &["validate", "-o", "json"]] {
            let ran = folder.run(arguments);
            assert_eq!(ran.code, 3, "{ran:?}");
            assert!(!format!("{ran:?}").contains("7531902"), "{ran:?}");
        }
        let words = folder.run(&["validate"]).err;
        let words = Vec::from_iter(words.split_whitespace()).join(" ");
        assert!(words.contains(says), "{words}");
    }
}

#[test]
fn the_log_names_the_changes_of_a_run_that_still_runs() {
    use std::os::unix::fs::DirBuilderExt as _;
    let folder = Folder::with(GOOD);
    let runs = folder.path().join(".arcus/runs");
    std::fs::DirBuilder::new()
        .mode(0o700)
        .recursive(true)
        .create(&runs)
        .unwrap();
    let mut text = r#"{"event":"run","format":1,"run":"r1","verb":"restore","operator":"eva","at":"now","plugins":{},"accepted":[]}"#.to_owned();
    for (step, action, title, end) in [
        ("a", "file", "write /etc/a", "done"),
        ("b", "wait", "wait for the API", "done"),
        ("c", "job", "download shop/db", "done"),
        ("d", "job", "download shop/db", "done"),
        ("e", "command", "restart b", "became-so"),
        ("f", "command", "replace the files of shop/db", "done"),
    ] {
        let entry = |event| {
            serde_json::json!({
                "event": event, "plugin": "p", "step": step, "node": "k1", "at": "now",
                "action": action, "title": title, "wanted": "", "end": end, "detail": "",
            })
        };
        text = format!("{text}\n{}\n{}", entry("intent"), entry("outcome"));
    }
    folder.write(".arcus/runs/r1.jsonl", &(text + "\n"));
    assert!(folder.run(&["log"]).out.contains("interrupted"));
    let writer = std::fs::File::open(runs.join("r1.jsonl")).unwrap();
    writer.lock().unwrap();
    assert_eq!(
        folder.run(&["log"]).out,
        "now  r1  restore  eva  running  5 done  download shop/db; replace the files of shop/db; and 1 more\n"
    );
    writer.unlock().unwrap();
    assert!(folder.run(&["log"]).out.contains("interrupted"));
}

/// The file of `init`, after this edit, and what `validate` says.
fn validate_edited(edit: impl Fn(String) -> String) -> crate::common::Ran {
    let folder = Folder::new();
    let nodes = "10.0.0.11,10.0.0.12,10.0.0.13";
    folder.run(&["init", "--nodes", nodes, "--vip", "10.0.0.100"]);
    let file = folder.path().join("cluster.yaml");
    std::fs::write(&file, edit(std::fs::read_to_string(&file).unwrap())).unwrap();
    folder.run(&["validate"])
}

#[test]
fn a_file_that_lacks_something_is_told_what_to_write() {
    let ran = validate_edited(|it| it.replace("  id: ", "  # id: "));
    let id = ran.err.split('`').find_map(|it| it.strip_prefix("id:"));
    let line = format!("  id: {} # ", id.unwrap().trim());
    assert_eq!(validate_edited(|it| it.replace("  id: ", &line)).code, 0);

    let network = "network:\n  use: routes\n  routes:\n    pods: 10.244.0.0/16\n";
    let ran = validate_edited(|it| it.replace(network, ""));
    assert!(ran.err.contains("cluster.no-network"), "{ran:?}");
    let ran = validate_edited(|it| it.split("failover:").next().unwrap().into());
    assert!(ran.err.contains("nothing would be installed"), "{ran:?}");
    assert_eq!(
        validate_edited(|it| it).err.matches("cluster.no-").count(),
        0
    );
}

#[test]
fn the_line_for_a_load_balancer_works_with_the_file_of_init() {
    let keepalived = "gateway:\n  use: keepalived\n  keepalived:\n    vip: 10.0.0.100\n";
    let line = "gateway: { use: existing, existing: { address: 10.0.0.9 } }\n";
    let ran = validate_edited(|it| it.replace(keepalived, line));
    assert!(ran.out.contains("gateway-existing"), "{ran:?}");
}

#[test]
fn many_nodes_give_a_short_error() {
    for (count, says) in [(200, "and 90 more"), (997, "/14 or larger")] {
        let node = |it| {
            let address = format!("10.0.{}.{}", 1 + it / 100, 20 + it % 100);
            format!("  - {{ name: w{it}, address: {address}, roles: [worker] }}\n")
        };
        let nodes = String::from_iter((0..count).map(node));
        let ran = validate_edited(|it| it.replace("nodes:\n", &format!("nodes:\n{nodes}")));
        assert!(ran.err.contains(says), "{ran:?}");
        assert!(ran.err.lines().count() < 150, "{ran:?}");
    }
}
