//! Arguments: help, misuse, exit codes, and what goes to which output.

use crate::common::{Folder, GOOD};

#[test]
fn the_version_is_one_line_with_the_commit_if_that_is_known() {
    let ran = Folder::new().run(&["--version"]);
    assert_eq!((ran.code, ran.err.as_str()), (0, ""));
    let rest = ran
        .out
        .strip_prefix(concat!("arcus ", env!("CARGO_PKG_VERSION")))
        .unwrap();
    let commit = rest
        .strip_prefix(" (")
        .and_then(|it| it.strip_suffix(")\n"));
    let is_commit = |it: &str| it.len() >= 8 && it.bytes().all(|byte| byte.is_ascii_hexdigit());
    assert!(rest == "\n" || commit.is_some_and(is_commit), "{ran:?}");
}

#[test]
fn help_is_where_people_look_for_it() {
    let folder = Folder::new();
    let asked = |arguments: &[&str]| {
        let ran = folder.run(arguments);
        assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{arguments:?}");
        ran.out
    };
    let plan = asked(&["help", "plan"]);
    assert!(plan.contains("Usage: arcus plan "), "{plan}");
    assert_eq!(plan, asked(&["plan", "--help"]));
    assert_eq!(plan, asked(&["plan", "-h"]));
    assert!(asked(&["help", "plugin", "add"]).contains("Usage: arcus plugin add "));
    assert_eq!(asked(&["help"]), asked(&["--help"]));
    let options = asked(&["help", "options"]);
    assert!(
        options.contains("--identity") && !plan.contains("--identity"),
        "{options}"
    );
    let unknown = folder.run(&["help", "nonsense"]);
    assert!(
        unknown.code == 3 && unknown.err.contains("nonsense"),
        "{unknown:?}"
    );
}

#[test]
fn usual_arguments_do_what_people_expect() {
    let folder = Folder::new();
    folder.write("other.yaml", "nodes: 1\n");
    let ran = folder.run(&["validate", "other.yaml", "--json"]);
    assert_eq!(
        (ran.code, &ran.json()["valid"]),
        (3, &false.into()),
        "{ran:?}"
    );
    assert!(ran.err.contains("other.yaml"), "{ran:?}");
    let folder = Folder::with(GOOD);
    let ran = folder.run(&["apply", "--dry-run", "--json"]);
    assert!(ran.code == 4 && ran.json()["plan"].is_object(), "{ran:?}");
    let ran = folder.run(&["plan", "cluster.yaml"]);
    assert!(
        ran.code == 3 && ran.err.contains("-f cluster.yaml"),
        "{ran:?}"
    );
}

#[test]
fn a_shell_completes_commands_and_names() {
    let folder = Folder::with(GOOD);
    let completed = |words: &[&str]| {
        let index = (words.len() - 1).to_string();
        let environment = [("COMPLETE", "bash"), ("_CLAP_COMPLETE_INDEX", &index)];
        let ran = folder.run_with(&[&["--"], words].concat(), &environment, "");
        assert_eq!(ran.code, 0, "{ran:?}");
        ran.out.lines().map(str::to_owned).collect::<Vec<_>>()
    };
    let commands = completed(&["arcus", ""]);
    assert_eq!(commands[..2], ["init", "adopt"], "{commands:?}");
    assert!(!commands.contains(&"man".to_owned()), "{commands:?}");
    let nodes = completed(&["arcus", "plan", "c"]);
    assert_eq!(nodes, ["compute01", "compute02"]);
    let risks = completed(&["arcus", "apply", "--accept", "o"]);
    assert_eq!(risks, ["outage"]);
    let script = folder.run(&["completion", "bash"]);
    assert!(
        script.code == 0 && script.out.contains("COMPLETE=\"bash\""),
        "{script:?}"
    );
}

#[test]
fn misuse_is_3_on_stderr_and_an_object_in_json() {
    let folder = Folder::with(GOOD);
    for arguments in [
        &["nonsense"][..],
        &["plan", "--nonsense"],
        &["plan", "-j", "0"],
        &["plan", "-j", "many"],
        &["completion"],
        &["validate", "-o", "yaml"],
        &["plan", "-v", "-q"],
    ] {
        let ran = folder.run(arguments);
        assert!(
            ran.code == 3 && ran.out.is_empty() && !ran.err.is_empty(),
            "{arguments:?}: {ran:?}"
        );
    }
    let ran = folder.run(&["nonsense\u{1b}[31m", "-o", "json"]);
    assert!(
        !ran.err.contains('\u{1b}') && !ran.out.contains('\u{1b}'),
        "{ran:?}"
    );
    let json = ran.json();
    assert_eq!(
        (
            &json["error"]["kind"],
            &json["error"]["code"],
            &json["error"]["exit_code"],
            &json["exit"]["code"]
        ),
        (&"input".into(), &"cli.usage".into(), &3.into(), &3.into())
    );
    let nothing = folder.run(&[]);
    assert!(
        nothing.code == 3 && nothing.err.contains("Usage: arcus"),
        "{nothing:?}"
    );
}

#[test]
fn bad_input_is_3_before_anybody_is_asked() {
    let folder = Folder::with(GOOD);
    for (arguments, code) in [
        (&["plan", "--limit", "nobody"][..], "limit.unknown-node"),
        (&["plan", "--artifact", "grctl"], "cli.binding"),
        (
            &["plan", "--artifact", "grctl=/nowhere/grctl"],
            "artifact.unreadable",
        ),
        (&["plan", "--secret", "pass=hunter2"], "cli.binding"),
        (
            &["plan", "--secret", "pass=env:NOT_SET"],
            "cli.secret-missing",
        ),
        (&["plan", "--secret", "pass=prompt"], "cli.nobody-to-ask"),
        (&["plan", "--ask-pass"], "cli.nobody-to-ask"),
        (
            &["plan", "--password-file", "/nowhere/p"],
            "cli.secret-file",
        ),
        (&["apply", "--accept", "everything"], "cli.unknown-risk"),
        (&["apply", "nowhere.json"], "saved.unreadable"),
        (&["drill", "vip", "--accept", "quorum"], "cli.unknown-risk"),
        (&["drill", "vip", "--power-hook", "'"], "cli.power-hook"),
        (&["drill", "vip"], "cli.nobody-to-ask"),
        (&["drill", "restore", "vip"], "cli.drill"),
        (&["kubeconfig"], "kubeconfig.no-kubernetes"),
        (&["trust", "nobody"], "trust.unknown-node"),
        (
            &["trust", "--fingerprint", "manage01=abc"],
            "trust.fingerprint",
        ),
        (&["trust", "--accept", "everything"], "cli.unknown-risk"),
        (&["trust", "--from", "/nowhere/known_hosts"], "trust.from"),
    ] {
        let ran = folder.run(&[arguments, &["-o", "json"]].concat());
        ran.must_fail(3, code);
        assert!(
            !ran.out.contains("hunter2") && !ran.err.contains("hunter2"),
            "{ran:?}"
        );
    }
}

#[test]
fn a_damaged_pin_file_is_no_empty_pin_file() {
    let folder = Folder::with(GOOD);
    folder.write("known_hosts", "[127.99.0.11]:9 ssh-ed25519 !!!\n");
    let ran = folder.run(&["plan", "-o", "json"]);
    ran.must_fail(3, "trust.unreadable");
}

#[test]
fn nodes_that_are_not_there_are_4_and_each_is_named() {
    let folder = Folder::with(GOOD);
    let ran = folder.run(&["status", "-o", "json"]);
    let json = ran.json();
    assert_eq!(
        (ran.code, &json["exit"]["causes"]),
        (4, &serde_json::json!(["unreachable"])),
        "{ran:?}"
    );
    for node in ["manage01", "compute01", "compute02"] {
        assert_eq!(
            json["nodes"][node]["trouble"]["code"], "node.refused",
            "{json}"
        );
    }
    let text = folder.run(&["status"]);
    assert!(text.out.contains("0 of 3 nodes reached"), "{text:?}");
    let trusted = folder.run(&["trust", "-o", "json"]);
    let json = trusted.json();
    assert_eq!(
        (trusted.code, json["hosts"].as_array().unwrap().len()),
        (4, 3),
        "{trusted:?}"
    );
    assert!(!folder.path().join("known_hosts").exists());
}

#[test]
fn the_last_applied_file_describes_deleted_nodes() {
    use std::os::unix::fs::DirBuilderExt as _;
    let (lines, _) = GOOD.split_once("  - { name: compute02").unwrap();
    let folder = Folder::with(lines);
    let words = ["node", "remove", "compute02", "--yes"];
    let ran = folder.run(&words);
    assert!(ran.code == 3 && ran.err.contains("node.unknown"), "{ran:?}");
    std::fs::DirBuilder::new()
        .mode(0o700)
        .create(folder.path().join(".arcus"))
        .unwrap();
    folder.write(
        ".arcus/applied-4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01.yaml",
        GOOD,
    );
    let ran = folder.run(&words);
    assert_eq!(
        ran.out, "compute02 is not a member of the cluster\n",
        "{ran:?}"
    );
}

#[test]
fn without_an_answer_there_is_no_kubeconfig() {
    let nodes = GOOD.replace("manage, gateway", "control-plane, worker");
    let folder = Folder::with(&format!(
        "{nodes}kubernetes: {{ use: kubeadm, kubeadm: {{ version: 1.34.3 }} }}\n"
    ));
    let ran = folder.run(&["kubeconfig", "--out", "demo.conf", "-o", "json"]);
    ran.must_fail(4, "node.refused");
    assert!(!folder.path().join("demo.conf").exists());
}

#[test]
fn a_limit_that_would_be_none_is_refused_before_a_connection() {
    let create = |role, namespace| {
        let words = ["kubeconfig", "create", "ann", "-o", "json", "--role", role];
        Folder::with(GOOD).run(&[&words[..], &["--namespace", namespace]].concat())
    };
    create("cluster-admin", "shop").must_fail(3, "kubeconfig.wider-rights");
    create("edit", "shop,2-blog").must_fail(3, "kubeconfig.no-kubernetes");
    for namespace in ["", "shop,", "Shop", "shop-"] {
        let ran = create("edit", namespace);
        let said = format!("{}{}", ran.out, ran.err);
        assert!(ran.code == 3 && said.contains("up to 63"), "{ran:?}");
    }
}

#[test]
fn colours_only_where_they_are_wanted() {
    let folder = Folder::with("nodes: 1\n");
    let coloured = |arguments: &[&str], environment: &[(&str, &str)]| {
        folder
            .run_with(&[&["validate"], arguments].concat(), environment, "")
            .err
            .contains('\u{1b}')
    };
    assert!(!coloured(&[], &[]), "not into a pipe");
    assert!(coloured(&["--color", "always"], &[]));
    assert!(
        coloured(&["--color", "always"], &[("NO_COLOR", "1")]),
        "who says always means it"
    );
    assert!(!coloured(&["--color", "never"], &[]));
}

#[test]
fn a_folder_open_to_all_is_only_good_for_validate() {
    use std::os::unix::fs::PermissionsExt as _;
    let folder = Folder::with(GOOD);
    std::fs::set_permissions(folder.path(), std::fs::Permissions::from_mode(0o777)).unwrap();
    for words in [&["plan"][..], &["apply", "--yes"], &["trust"]] {
        let ran = folder.run(&[words, &["-o", "json"]].concat());
        ran.must_fail(3, "file.open-folder");
    }
    let ran = folder.run(&["validate", "-o", "json"]);
    let said = ran.json();
    let diagnostics = said["diagnostics"].as_array().unwrap();
    let found = diagnostics
        .iter()
        .find(|one| one["code"] == "file.open-folder");
    assert_eq!(
        (ran.code, found.map(|one| &one["severity"])),
        (0, Some(&"warning".into())),
        "{ran:?}"
    );
}
