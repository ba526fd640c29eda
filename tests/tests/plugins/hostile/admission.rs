//! Pinning and approval of plugins, and attempts to bypass them.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use arcus_tests::{Running, approved, page, root, with_manifest};
use serde_json::Value;

use super::{FILE, LIMIT, Operator};

/// A row of the table: attack, defence and the errors.
pub fn row(operator: &Operator, what: &str, stopped: &str, printed: &[&Value]) -> Result<String> {
    let said = printed.iter().map(|printed| {
        let trouble = &printed["error"]["troubles"][0];
        let message = trouble["message"]
            .as_str()
            .context("no message")?
            .replace('\n', " … ");
        Ok(format!(
            "`{}` {}",
            trouble["code"].as_str().context("no code")?,
            plain(operator, &message)
        ))
    });
    Ok(format!(
        "| {what} | {stopped} | {} |",
        said.collect::<Result<Vec<_>>>()?.join("; ")
    ))
}

/// Replaces paths that differ between runs.
fn plain(operator: &Operator, text: &str) -> String {
    let (project, side) = (
        operator.path().display().to_string(),
        operator.0.path().display().to_string(),
    );
    page::cell(
        text,
        &[(&project, "/home/eva/project"), (&side, "/home/eva")],
    )
}

/// Writes a component with another version and other permissions.
fn version(of: &Path, to: &Path, version: &str, edit: impl FnOnce(&mut Value)) -> Result<String> {
    let bytes = with_manifest(&fs::read(of)?, |manifest| {
        manifest["version"] = version.into();
        edit(&mut manifest["permissions"]);
    })?;
    fs::write(to, bytes)?;
    approved(to)
}

pub fn unapproved(hostile: &Path, rows: &mut Vec<String>) -> Result<()> {
    // If any code of the plugin ran, the command would not end.
    let operator = Operator::in_mode(hostile, "hang")?;
    for verb in ["plan", "apply", "verify", "validate", "status", "preflight"] {
        let words: &[&str] = if verb == "apply" {
            &["apply", "--yes"]
        } else {
            &[verb]
        };
        let refused = operator.refused(words, 7, "plugin.not-pinned")?;
        ensure!(
            refused["error"]["troubles"][0]["help"]
                .to_string()
                .contains("arcus plugin approve storage-hostile"),
            "{refused:#}"
        );
    }
    ensure!(
        !operator.path().join(".arcus").exists() && !operator.path().join("arcus.lock").exists(),
        "a file was written"
    );
    // Without a terminal, `approve` shows everything and approves nothing.
    let shown = operator
        .shown(&["plugin", "approve", "storage-hostile"])?
        .code(7)?;
    for words in [
        "Permissions:",
        "give root",
        "run true (as root)",
        "/srv/hostile",
        "plugin approve storage-hostile --digest",
    ] {
        ensure!(
            shown.stderr.contains(words),
            "{words:?} is missing:\n{}",
            shown.stderr
        );
    }
    let refused = operator.refused(&["plan"], 7, "plugin.not-pinned")?;
    rows.push(row(
        &operator,
        "a pull request adds a plugin and selects it",
        "nothing runs without approval",
        &[&refused],
    )?);
    operator.refused(
        &[
            "plugin",
            "approve",
            "storage-hostile",
            "--digest",
            &"0".repeat(64),
        ],
        7,
        "plugin.other-digest",
    )?;
    operator.refused(&["plugin", "approve", "storage-nfs"], 3, "plugin.embedded")?;
    operator.refused(
        &["plugin", "approve", "storage-nobody"],
        3,
        "plugin.unknown",
    )?;
    // Approvals inside the project's directory do not count.
    let digest = approved(hostile)?;
    let inside = Running::start(
        "approve inside".into(),
        operator
            .command(&[
                "plugin",
                "approve",
                "storage-hostile",
                "--digest",
                &digest,
                "-o",
                "json",
            ])?
            .env("XDG_STATE_HOME", operator.path().join("state")),
    )?
    .end(LIMIT)?;
    let refused = inside.code(3)?.json()?;
    ensure!(
        refused["error"]["code"] == "approvals.not-private",
        "{refused:#}"
    );
    rows.push(row(
        &operator,
        "the project's folder contains approvals",
        "approvals inside the project are refused",
        &[&refused],
    )?);
    operator.refused(&["plan"], 7, "plugin.not-pinned")?;
    Ok(())
}

pub fn swapped(hostile: &Path, rows: &mut Vec<String>) -> Result<()> {
    let operator = Operator::approved(hostile, "good")?;
    operator.run(&["validate"])?.code(0)?;
    let lock = operator.read("arcus.lock")?;
    ensure!(
        lock.contains("[plugin.storage-hostile]") && lock.contains(&approved(hostile)?),
        "{lock}"
    );
    // Replace the component.
    let there = operator.path().join("hostile.wasm");
    version(hostile, &there, "0.1.0", |permissions| {
        permissions["write"] = serde_json::json!(["/etc"])
    })?;
    let refused = operator.refused(&["plan"], 7, "plugin.not-as-pinned")?;
    ensure!(
        refused["error"]["troubles"][0]["plugin"] == "storage-hostile",
        "{refused:#}"
    );
    rows.push(row(
        &operator,
        "a component, replaced after approval",
        "digests",
        &[&refused],
    )?);
    // Replace the lock file too, as a pull request could. This operator has still not approved the component.
    let wide = approved(&there)?;
    operator.write("arcus.lock", &lock.replace(&approved(hostile)?, &wide))?;
    operator.refused(&["plan"], 7, "plugin.lock-edited")?;
    operator.write(
        "arcus.lock",
        &lock
            .replace(&approved(hostile)?, &wide)
            .replace("\"/srv/hostile\"", "\"/etc\""),
    )?;
    let refused = operator.refused(&["plan"], 7, "plugin.not-approved")?;
    ensure!(
        refused["error"]["message"]
            .to_string()
            .contains("+ permissions.write = "),
        "the new permission is missing: {refused:#}"
    );
    rows.push(row(
        &operator,
        "a component, replaced together with its lock file",
        "a lock file approves nothing",
        &[&refused],
    )?);
    // Change only the lock file.
    fs::copy(hostile, &there)?;
    operator.write("arcus.lock", &lock.replace("\"/srv/hostile\"", "\"/etc\""))?;
    let refused = operator.refused(&["plan"], 7, "plugin.lock-edited")?;
    rows.push(row(
        &operator,
        "an edited lock file",
        "it must match the component's own manifest",
        &[&refused],
    )?);
    operator.write("arcus.lock", "format = 1\n[plugin.\u{1b}[2J]")?;
    let refused = operator.refused(&["plan"], 3, "lock-file.damaged")?;
    rows.push(row(
        &operator,
        "a damaged lock file",
        "it is refused as a whole",
        &[&refused],
    )?);
    operator.write("arcus.lock", &lock)?;
    operator.run(&["validate"])?.code(0)?;
    Ok(())
}

/// The nodes are unreachable, but the errors come earlier.
pub fn swapped_after_the_plan(hostile: &Path, rows: &mut Vec<String>) -> Result<()> {
    let operator = Operator::approved(hostile, "good")?;
    operator.run(&["plan", "--out", "saved.json"])?.code(4)?;
    let there = operator.path().join("hostile.wasm");
    let digest = version(hostile, &there, "0.1.0", |permissions| {
        permissions["write"] = serde_json::json!(["/srv/hostile", "/srv/more"])
    })?;
    ensure!(digest != approved(hostile)?, "the component did not change");
    operator.refused(&["apply", "--yes"], 7, "plugin.not-as-pinned")?;
    let refused = operator.refused(&["apply", "saved.json"], 7, "plugin.not-as-pinned")?;
    rows.push(row(
        &operator,
        "a component, replaced between `plan` and `apply`",
        "digests",
        &[&refused],
    )?);
    // Even with an approval, the saved plan has another digest.
    operator
        .run(&["plugin", "update", "storage-hostile", "./hostile.wasm"])?
        .code(0)?;
    operator
        .run(&["plugin", "approve", "storage-hostile", "--digest", &digest])?
        .code(0)?;
    let result = operator.run(&["apply", "saved.json"])?;
    ensure!(
        result.json()?["error"]["code"] == "apply.other-plan"
            && result.stderr.contains("plugin storage-hostile"),
        "{}{}",
        result.stdout,
        result.stderr
    );
    rows.push(row(
        &operator,
        "the same, with the new component approved",
        "a saved plan has the digests of its plugins",
        &[&result.json()?],
    )?);
    // An edited plan with the new digest must be refused too.
    fs::copy(hostile, &there)?;
    operator
        .run(&["plugin", "update", "storage-hostile", "./hostile.wasm"])?
        .code(0)?;
    operator.approve("storage-hostile", hostile)?;
    let mut saved: Value = serde_json::from_str(&operator.read("saved.json")?)?;
    saved["plugins"]["storage-hostile"] = digest.into();
    operator.write("saved.json", &saved.to_string())?;
    let result = operator.run(&["apply", "saved.json"])?;
    ensure!(
        result.json()?["error"]["code"] == "apply.other-plan",
        "{}{}",
        result.stdout,
        result.stderr
    );
    rows.push(row(
        &operator,
        "an edited saved plan",
        "it is compared with a new plan, never executed",
        &[&result.json()?],
    )?);
    Ok(())
}

pub fn elsewhere(hostile: &Path, rows: &mut Vec<String>) -> Result<()> {
    let operator = Operator::approved(hostile, "good")?;
    let (here, there) = (
        "9b1f7a52-6c0e-4d8e-9f43-5d2b8c7a1e60",
        "0c6f8f0a-9f0e-4b53-8a7c-2a4b8e1d3f52",
    );
    operator.write(
        "cluster.yaml",
        &operator.read("cluster.yaml")?.replace(here, there),
    )?;
    operator.refused(&["validate"], 7, "plugin.not-approved")?;
    // Copy the approval to the other cluster.
    let approvals = operator.state().join("arcus/approvals");
    fs::create_dir_all(approvals.join(there).join("storage-hostile"))?;
    let record = PathBuf::from("storage-hostile")
        .join(approved(hostile)?)
        .with_extension("json");
    fs::copy(
        approvals.join(here).join(&record),
        approvals.join(there).join(&record),
    )?;
    let refused = operator.refused(&["validate"], 7, "plugin.not-approved")?;
    rows.push(row(
        &operator,
        "an approval from another cluster",
        "an approval is for one cluster, component and set of permissions",
        &[&refused],
    )?);
    // Another operator has the same project, but no approval.
    operator.write(
        "cluster.yaml",
        &operator.read("cluster.yaml")?.replace(there, here),
    )?;
    operator.run(&["validate"])?.code(0)?;
    let colleague = Running::start(
        "validate".into(),
        operator
            .command(&["validate", "-o", "json"])?
            .env("XDG_STATE_HOME", operator.0.path().join("colleague")),
    )?
    .end(LIMIT)?;
    let refused = colleague.code(7)?.json()?;
    ensure!(
        refused["error"]["code"] == "plugin.not-approved",
        "{refused:#}"
    );
    rows.push(row(
        &operator,
        "a lock file with a plugin that this operator has not approved",
        "each operator approves",
        &[&refused],
    )?);
    // Edit an approval for another component with more permissions.
    let there = operator.path().join("hostile.wasm");
    let wider = version(hostile, &there, "0.1.0", |permissions| {
        permissions["write"] = serde_json::json!(["/srv/hostile", "/srv/more"])
    })?;
    operator
        .run(&["plugin", "update", "storage-hostile", "./hostile.wasm"])?
        .code(0)?;
    let edited = fs::read_to_string(approvals.join(here).join(&record))?
        .replace(&approved(hostile)?, &wider);
    let other = approvals
        .join(here)
        .join("storage-hostile")
        .join(&wider)
        .with_extension("json");
    fs::write(&other, edited)?;
    let refused = operator.refused(&["validate"], 7, "plugin.not-approved")?;
    rows.push(row(
        &operator,
        "an approval, edited for another component",
        "an approval is for one cluster, component and set of permissions",
        &[&refused],
    )?);
    fs::remove_file(&other)?;
    // Others can write to the approvals.
    fs::set_permissions(&approvals, fs::Permissions::from_mode(0o777))?;
    let refused = operator.refused(&["validate"], 3, "approvals.not-private")?;
    rows.push(row(
        &operator,
        "approvals that others can write",
        "owner and mode of every file and parent folder are checked",
        &[&refused],
    )?);
    Ok(())
}

pub fn wants_more(hostile: &Path, rows: &mut Vec<String>) -> Result<()> {
    let operator = Operator::approved(hostile, "good")?;
    let newer = operator.0.path().join("newer.wasm");
    let digest = version(hostile, &newer, "0.2.0", |permissions| {
        permissions["write"] = serde_json::json!(["/srv/hostile", "/etc/cron.d"]);
        permissions["roles"] = serde_json::json!([]);
    })?;
    let updated = operator
        .run(&[
            "plugin",
            "update",
            "storage-hostile",
            &newer.display().to_string(),
            "--accept",
            "other-source",
        ])?
        .code(0)?
        .json()?;
    ensure!(
        updated["beyond"]
            == serde_json::json!([
                "permissions.roles = every role",
                "permissions.write = \"/etc/cron.d\""
            ]),
        "{updated:#}"
    );
    let refused = operator.refused(&["plan"], 7, "plugin.not-approved")?;
    ensure!(
        refused["error"]["message"]
            .as_str()
            .is_some_and(|message| message.contains("+ permissions.write = \"/etc/cron.d\"")),
        "{refused:#}"
    );
    rows.push(row(
        &operator,
        "a new version with more permissions",
        "it needs a new approval, which shows the difference",
        &[&refused],
    )?);
    let shown = operator
        .shown(&["plugin", "approve", "storage-hostile"])?
        .code(7)?
        .stderr;
    for words in [
        "Compared with 0.1.0:",
        "+ permissions.roles = every role",
        "+ permissions.write = \"/etc/cron.d\"",
        "write below /etc/cron.d (root may run or trust what is there)",
    ] {
        ensure!(shown.contains(words), "{words:?} is missing:\n{shown}");
    }
    operator
        .run(&["plugin", "approve", "storage-hostile", "--digest", &digest])?
        .code(0)?;
    operator.run(&["validate"])?.code(0)?;
    Ok(())
}

pub fn comes_and_goes(hostile: &Path, rows: &mut Vec<String>) -> Result<()> {
    let operator = Operator::new()?;
    operator.write(
        "cluster.yaml",
        &FILE
            .replace("MODE", "good")
            .replace("plugins: { storage-hostile: ./hostile.wasm }\n", ""),
    )?;
    operator.refused(
        &["plugin", "update", "storage-hostile"],
        3,
        "plugin.unknown",
    )?;
    let shelf = operator.0.path().join("shelf");
    fs::create_dir(&shelf)?;
    let from = shelf.display().to_string();
    operator.refused(&["plugin", "add", &from], 3, "plugin.none-there")?;
    let offered = shelf.join("hostile.wasm");
    fs::copy(hostile, &offered)?;
    // The cluster file only selects the plugin.
    operator.run(&["plugin", "add", &from])?.code(0)?;
    ensure!(
        operator
            .path()
            .join("plugins/storage-hostile.wasm")
            .exists()
            && operator.read("arcus.lock")?.contains("version = \"0.1.0\""),
        "the component or its lock entry is missing"
    );
    operator.refused(&["plugin", "add", &from], 3, "plugin.added-already")?;
    let listed = |operator: &Operator| -> Result<Value> {
        let listed = operator.run(&["plugin", "list"])?.code(0)?.json()?;
        let all = listed["plugins"].as_array().context("no plugins")?;
        all.iter()
            .find(|one| one["name"] == "storage-hostile")
            .cloned()
            .context("storage-hostile is not listed")
    };
    ensure!(
        listed(&operator)?["state"] == "not approved" && listed(&operator)?["signed_by"].is_null(),
        "{:#}",
        listed(&operator)?
    );
    operator.refused(&["validate"], 7, "plugin.not-approved")?;
    operator.approve("storage-hostile", hostile)?;
    operator.run(&["validate"])?.code(0)?;
    ensure!(
        listed(&operator)?["state"] == "approved",
        "{:#}",
        listed(&operator)?
    );
    operator
        .shown(&["plugin", "list"])?
        .code(0)?
        .says("approved, unsigned")?;
    // Older versions and other sources need consent.
    version(hostile, &offered, "0.0.9", |_| ())?;
    let lower = operator.refused(
        &["plugin", "update", "storage-hostile"],
        7,
        "plugin.lower-version",
    )?;
    rows.push(row(
        &operator,
        "an older version with known defects",
        "`update` refuses it",
        &[&lower],
    )?);
    let other = operator.0.path().join("other.wasm");
    version(hostile, &other, "0.3.0", |_| ())?;
    let moved = operator.refused(
        &[
            "plugin",
            "update",
            "storage-hostile",
            &other.display().to_string(),
        ],
        7,
        "plugin.other-source",
    )?;
    rows.push(row(
        &operator,
        "a component from another source",
        "`update` refuses it",
        &[&moved],
    )?);
    operator.run(&["validate"])?.code(0)?;
    operator.refused(
        &[
            "plugin",
            "update",
            "storage-hostile",
            "--accept",
            "everything",
        ],
        3,
        "cli.unknown-risk",
    )?;
    version(hostile, &offered, "one point two", |_| ())?;
    operator.refused(
        &["plugin", "update", "storage-hostile"],
        3,
        "plugin.version",
    )?;
    version(hostile, &offered, "0.2.0", |_| ())?;
    operator
        .run(&["plugin", "update", "storage-hostile"])?
        .code(0)?;
    operator.refused(&["validate"], 7, "plugin.not-approved")?;
    // An added plugin cannot replace an embedded one.
    fs::write(
        &offered,
        with_manifest(&fs::read(hostile)?, |manifest| {
            manifest["name"] = "storage-nfs".into()
        })?,
    )?;
    let embedded = operator.refused(&["plugin", "add", &from], 3, "plugin.embedded")?;
    // Neither can a component in the project's directory. If the cluster file names it, it needs an approval.
    let elsewhere = Operator::new()?;
    elsewhere.write(
        "cluster.yaml",
        &FILE
            .replace(
                "use: hostile, hostile: { mode: MODE }",
                "use: nfs, nfs: { server: 10.96.0.9, export: /srv/grdata }",
            )
            .replace("plugins: { storage-hostile: ./hostile.wasm }\n", ""),
    )?;
    fs::create_dir(elsewhere.path().join("plugins"))?;
    fs::copy(&offered, elsewhere.path().join("plugins/storage-nfs.wasm"))?;
    elsewhere.write(
        "arcus.lock",
        &operator
            .read("arcus.lock")?
            .replace("storage-hostile", "storage-nfs"),
    )?;
    let list = elsewhere.run(&["plugin", "list"])?.code(0)?.json()?;
    let listed_so = list["plugins"]
        .as_array()
        .context("no plugins")?
        .iter()
        .find(|one| one["name"] == "storage-nfs")
        .context("storage-nfs is not listed")?;
    ensure!(listed_so["origin"] == "this arcus", "{listed_so:#}");
    elsewhere.run(&["validate"])?.code(0)?;
    elsewhere.write(
        "cluster.yaml",
        &format!(
            "{}plugins: {{ storage-nfs: ./plugins/storage-nfs.wasm }}\n",
            elsewhere.read("cluster.yaml")?
        ),
    )?;
    fs::remove_file(elsewhere.path().join("arcus.lock"))?;
    let named = elsewhere.refused(&["validate"], 7, "plugin.not-pinned")?;
    rows.push(row(
        &operator,
        "a component that replaces a built-in plugin",
        "the cluster file must name it, and the operator approve it",
        &[&embedded, &named],
    )?);
    operator.refused(&["plugin", "remove", "storage-hostile"], 3, "plugin.in-use")?;
    let text = operator.read("cluster.yaml")?;
    let (before, _) = text.split_once("storage:").context("no storage")?;
    operator.write("cluster.yaml", before)?;
    operator
        .run(&["plugin", "remove", "storage-hostile"])?
        .code(0)?;
    ensure!(
        !operator
            .path()
            .join("plugins/storage-hostile.wasm")
            .exists()
            && !operator.read("arcus.lock")?.contains("hostile"),
        "the component or its lock entry still exists"
    );
    ensure!(
        fs::read_dir(
            operator
                .state()
                .join("arcus/approvals/9b1f7a52-6c0e-4d8e-9f43-5d2b8c7a1e60")
        )?
        .next()
        .is_none(),
        "the approval still exists"
    );
    Ok(())
}

pub fn escapes(hostile: &Path, rows: &mut Vec<String>) -> Result<()> {
    let operator = Operator::in_mode(hostile, "good")?;
    let bytes = with_manifest(&fs::read(hostile)?, |manifest| {
        manifest["tested-on"] = serde_json::json!([
            "\u{1b}[2J\u{1b}]0;x\u{7}",
            "\u{202e}nothing at all\u{2066}",
            "line\nIt is harmless."
        ]);
        manifest["version"] = "0.1.0-\u{1b}[8m".into();
    })?;
    fs::write(operator.path().join("hostile.wasm"), bytes)?;
    for (words, code) in [
        (&["plugin", "inspect", "./hostile.wasm"][..], 0),
        (&["plugin", "approve", "storage-hostile"], 7),
        (&["plugin", "list"], 0),
        (&["plan"], 7),
    ] {
        let ended = operator.shown(words)?.code(code)?;
        let all = format!("{}{}", ended.stdout, ended.stderr);
        ensure!(
            !all.contains(['\u{1b}', '\u{7}', '\u{202e}', '\u{2066}'])
                && !all.contains("\nIt is harmless."),
            "{words:?}: {all:?}"
        );
        ensure!(all.contains("\\u{1b}"), "{words:?}: no escaped text: {all}");
        ensure!(
            !words.contains(&"approve") || all.contains("\\u{1b}[8m"),
            "the version is missing: {all}"
        );
    }
    rows.push(
        "| control characters in a manifest | untrusted text is escaped | the escaped characters |"
            .into(),
    );
    Ok(())
}

/// Changes files in the cache of compiled plugins.
pub fn poisons(hostile: &Path, rows: &mut Vec<String>) -> Result<()> {
    let operator = Operator::approved(hostile, "good")?;
    let cache = operator.0.path().join("cache");
    let validate = || -> Result<String> {
        let ended = Running::start(
            "validate".into(),
            operator
                .command(&["validate"])?
                .env("XDG_CACHE_HOME", &cache),
        )?
        .end(LIMIT)?
        .code(0)?;
        Ok(ended.stderr)
    };
    let said = |stderr: &str| {
        stderr
            .lines()
            .filter(|line| line.starts_with("ignored a compiled plugin: "))
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    ensure!(
        said(&validate()?).is_empty() && said(&validate()?).is_empty(),
        "an unchanged file was ignored"
    );
    let (mut entries, mut folders) = (Vec::new(), vec![cache.clone()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            if path.is_dir() {
                folders.push(path)
            } else {
                entries.push(path)
            }
        }
    }
    ensure!(!entries.is_empty(), "the cache is empty");
    // Replace the files, as another program could.
    let mut bad = Vec::new();
    for entry in &entries {
        let mut code = fs::read(entry)?;
        let middle = code.len() / 2;
        code[middle] ^= 1;
        fs::remove_file(entry)?;
        fs::write(entry, &code)?;
        fs::set_permissions(entry, fs::Permissions::from_mode(0o600))?;
        bad.push(code);
    }
    let changed = said(&validate()?);
    ensure!(changed.len() == entries.len(), "{changed:?} of {entries:?}");
    ensure!(
        entries
            .iter()
            .zip(&bad)
            .all(|(entry, bad)| fs::read(entry).is_ok_and(|now| now != *bad))
            && said(&validate()?).is_empty(),
        "the plugin was not compiled again"
    );
    rows.push("| changed code in the cache of compiled plugins | checksums | a warning; the plugin is compiled again |".into());
    for entry in &entries {
        fs::set_permissions(entry, fs::Permissions::from_mode(0o666))?;
    }
    let open = said(&validate()?);
    ensure!(open.len() == entries.len(), "{open:?} of {entries:?}");
    ensure!(
        entries
            .iter()
            .all(|entry| fs::metadata(entry).is_ok_and(|meta| meta.mode() & 0o777 == 0o600)),
        "the plugin was not compiled again"
    );
    rows.push("| compiled code that others can write | owner and mode are checked | a warning; the plugin is compiled again |".into());
    let folder = entries[0].parent().context("no folder")?;
    fs::set_permissions(folder, fs::Permissions::from_mode(0o777))?;
    let stderr = validate()?;
    ensure!(stderr.contains("cannot cache compiled plugins"), "{stderr}");
    rows.push(
        "| a cache folder that others can write | the cache is not used | a warning |".into(),
    );
    Ok(())
}

/// The component's start function panics. So `inspect`, `add` and `approve` must not start it, and `validate` must
/// fail.
pub fn starts(rows: &mut Vec<String>) -> Result<()> {
    let text = fs::read_to_string(root().join("tests/wat-plugin/plugin.wat"))?;
    let end = text.rfind(')').context("the plugin has changed")?;
    let operator = Operator::with_wat(&format!(
        "{}(func $begin unreachable) (start $begin))",
        &text[..end]
    ))?;
    let digest = approved(&operator.path().join("storage-wat.wasm"))?;
    for words in [
        &["plugin", "inspect", "./storage-wat.wasm"][..],
        &["plugin", "add", "./storage-wat.wasm"],
        &["plugin", "list"],
        &["plugin", "approve", "storage-wat", "--draft"],
        &["plugin", "approve", "storage-wat", "--digest", &digest],
    ] {
        operator.run(words)?.code(0)?;
    }
    let result = operator.refused(&["validate"], 3, "plugin.trap")?;
    rows.push(row(
        &operator,
        "code that runs as soon as the plugin starts",
        "`inspect`, `add` and `approve` do not start it",
        &[&result],
    )?);
    Ok(())
}
