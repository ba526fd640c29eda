//! Hostile cluster files must not get anything from the operator's machine.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};
use arcus_tests::{Scenes, errors, new_key, page};

use super::operator::{Operator, SECRET, control_character};

const FILE: &str = "\
cluster: { name: prod, id: 9b1f7a52-6c0e-4d8e-9f43-5d2b8c7a1e60 }
ssh: { user: root }
nodes:
  - { name: one, address: 10.96.0.11, roles: [manage], ssh: { address: 127.0.0.1, port: PORT } }
  - { name: two, address: 10.96.0.12, roles: [compute], ssh: { address: 127.0.0.2, port: PORT } }
  - { name: three, address: 10.96.0.13, roles: [compute], ssh: { address: 127.0.0.3, port: PORT } }
storage: { use: nfs, nfs: { server: 10.96.0.9, export: /srv/grdata } }
";

/// Name, defence, original text, replacement, and the error's code. The first two are in `docs/reference/attacks.md`.
struct Attack(
    &'static str,
    &'static str,
    &'static str,
    &'static str,
    &'static str,
);

const SCHEMA: &str = "there is no such key: the operator sets this on the local machine";
const FOLDER: &str = "paths and links must stay in the file's folder";

const ATTACKS: [Attack; 19] = [
    Attack(
        "a private key as plugin",
        FOLDER,
        "storage: { use: nfs, nfs: { server: 10.96.0.9, export: /srv/grdata } }",
        "storage: { use: x }\nplugins: { storage-x: ~/.ssh/id_rsa }",
        "cluster.path-outside",
    ),
    Attack(
        "an absolute path",
        FOLDER,
        "storage: { use: nfs, nfs: { server: 10.96.0.9, export: /srv/grdata } }",
        "storage: { use: x }\nplugins: { storage-x: HOME/.aws/credentials }",
        "cluster.path-outside",
    ),
    Attack(
        "a path with `..`",
        FOLDER,
        "storage: { use: nfs, nfs: { server: 10.96.0.9, export: /srv/grdata } }",
        "storage: { use: x }\nplugins: { storage-x: ../home/.aws/credentials }",
        "cluster.path-outside",
    ),
    Attack(
        "a link to a private file",
        FOLDER,
        "storage: { use: nfs, nfs: { server: 10.96.0.9, export: /srv/grdata } }",
        "storage: { use: x }\nplugins: { storage-x: ./x.wasm }",
        "cluster.path-outside",
    ),
    Attack(
        "a password read from a file",
        "secrets are never in the cluster file",
        "export: /srv/grdata }",
        "export: /srv/grdata, password: { file: ~/.aws/credentials } }",
        "config.unknown-key",
    ),
    Attack(
        "names an SSH key",
        SCHEMA,
        "ssh: { user: root }",
        "ssh: { user: root, identity: ~/.ssh/id_rsa }",
        "cluster.unknown-key",
    ),
    Attack(
        "sets SSH options",
        SCHEMA,
        "ssh: { user: root }",
        "ssh: { options: { ProxyCommand: touch x } }",
        "cluster.unknown-key",
    ),
    Attack(
        "forwards the ssh-agent",
        SCHEMA,
        "ssh: { user: root }",
        "ssh: { forward-agent: true }",
        "cluster.unknown-key",
    ),
    Attack(
        "disables host key checks",
        SCHEMA,
        "ssh: { user: root }",
        "ssh: { strict-host-key-checking: false }",
        "cluster.unknown-key",
    ),
    Attack(
        "runs a command on the local machine",
        SCHEMA,
        "ssh: { user: root }",
        "hooks: { before: touch x }",
        "cluster.unknown-key",
    ),
    Attack(
        "an SSH option as address",
        "the format is checked, and no command line is built",
        "address: 127.0.0.1",
        "address: -oProxyCommand=touch x",
        "cluster.bad-address",
    ),
    Attack(
        "an SSH option as user",
        "the format is checked",
        "ssh: { user: root }",
        "ssh: { user: root -oProxyCommand=x }",
        "cluster.wrong-form",
    ),
    Attack(
        "a command as address",
        "the format of addresses is checked",
        "address: 127.0.0.1",
        "address: \"127.0.0.1;touch x\"",
        "cluster.bad-address",
    ),
    Attack(
        "includes a file with a YAML tag",
        "tags are refused",
        "export: /srv/grdata",
        "export: !include ~/.aws/credentials",
        "yaml.tag",
    ),
    Attack(
        "expands aliases without end",
        "aliases are limited to 1 MiB, and cannot contain themselves",
        "export: /srv/grdata",
        "export: &a [x, *a]",
        "yaml.alias",
    ),
    Attack(
        "a template that reads a file",
        "there is no template language",
        "export: /srv/grdata",
        "export: \"{{ lookup('file', '~/.aws/credentials') }}\"",
        "config.wrong-form",
    ),
    Attack(
        "a shell command in a value",
        "no shell reads values",
        "export: /srv/grdata",
        "export: \"$(cat ~/.aws/credentials)\"",
        "config.wrong-form",
    ),
    Attack(
        "escape sequences for the terminal",
        "untrusted text is escaped",
        "name: one",
        "name: \"\\e[2J\\e]0;all is well\\a\\u202E\"",
        "yaml.hidden-character",
    ),
    Attack(
        "a line break in a name",
        "the format of names is checked",
        "name: one",
        "name: \"one\\nall is well\"",
        "cluster.bad-name",
    ),
];

/// Runs all attacks, and adds a row of the table for each.
pub fn play(scenes: &mut Scenes, rows: &mut Vec<String>) {
    scenes.play("the original cluster file is valid", good);
    for attack in &ATTACKS {
        scenes.play(attack.0, || refused(attack, rows));
    }
    scenes.play("a cluster file outside the directory", || elsewhere(rows));
    scenes.play("a host key in the repository", || pinned(rows));
    scenes.play("links next to the cluster file", || beside(rows));
}

/// A listener that counts connections.
struct Listener {
    port: u16,
    connections: Arc<AtomicUsize>,
}

impl Listener {
    fn open() -> Result<Self> {
        Self::at("127.0.0.1")
    }

    fn at(host: &str) -> Result<Self> {
        let socket = TcpListener::bind((host, 0))?;
        let listener = Self {
            port: socket.local_addr()?.port(),
            connections: Arc::default(),
        };
        let connections = listener.connections.clone();
        std::thread::spawn(move || {
            while socket.accept().is_ok() {
                connections.fetch_add(1, Ordering::SeqCst);
            }
        });
        Ok(listener)
    }

    fn file(&self) -> String {
        FILE.replace("PORT", &self.port.to_string())
    }

    fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }
}

/// The original file causes connections, so their absence below proves something.
fn good() -> Result<()> {
    let (operator, listener) = (Operator::new()?, Listener::open()?);
    operator.write("cluster.yaml", &listener.file())?;
    let (_, plan) = operator.run(&["plan"])?;
    ensure!(
        listener.connections() > 0 && plan["error"].is_null() && plan["missing"]["one"].is_object(),
        "{plan:#}"
    );
    Ok(())
}

fn row(operator: &Operator, what: &str, stopped: &str, error: &serde_json::Value) -> String {
    let said = page::cell(
        error["message"].as_str().unwrap_or_default(),
        &[
            (&operator.word("home"), "/home/eva"),
            (&operator.word(""), "/…/"),
        ],
    );
    format!(
        "| {what} | {stopped} | `{}` {said} |",
        error["code"].as_str().unwrap_or_default()
    )
}

fn refused(Attack(what, stopped, from, to, code): &Attack, rows: &mut Vec<String>) -> Result<()> {
    let (operator, listener) = (Operator::new()?, Listener::open()?);
    let file = listener.file();
    ensure!(
        file.contains(from),
        "the cluster file does not contain {from:?}"
    );
    let to = to.replace("HOME", &operator.word("home"));
    symlink(
        operator.path("home/.ssh/id_rsa"),
        operator.path("project/x.wasm"),
    )?;
    operator.write("cluster.yaml", &file.replacen(from, &to, 1))?;
    let mut error = None;
    for verb in [
        &["validate"][..],
        &["plan"],
        &["apply", "--yes"],
        &["status"],
        &["trust", "--accept", "host-keys"],
    ] {
        // `trust` does not read the settings of plugins.
        if verb[0] == "trust" && code.starts_with("config.") {
            continue;
        }
        let (ended, printed) = operator.run(verb)?;
        ended.code(3)?;
        let found = errors(&printed)
            .into_iter()
            .find(|error| error["code"] == *code)
            .cloned();
        error.get_or_insert(found.with_context(|| format!("{verb:?}: no {code}: {printed:#}"))?);
        let shown = operator.shown(verb)?;
        for text in [&shown.stdout, &shown.stderr] {
            ensure!(!text.contains(SECRET), "{verb:?} shows the secret: {text}");
            ensure!(
                control_character(text).is_none(),
                "{verb:?} prints control characters: {text:?}"
            );
        }
    }
    let error = error.context("nothing refused it")?;
    ensure!(
        error["help"].as_str().is_some_and(|help| !help.is_empty()),
        "no help: {error:#}"
    );
    ensure!(listener.connections() == 0, "Arcus connected to a node");
    ensure!(
        !operator.path("project/x").exists() && !operator.path("project/.arcus").exists(),
        "a command ran, or a file was created"
    );
    rows.push(row(&operator, what, stopped, &error));
    Ok(())
}

/// The cluster file is a link, a pipe, too large, or in a directory that everybody can write.
fn elsewhere(rows: &mut Vec<String>) -> Result<()> {
    let (operator, listener) = (Operator::new()?, Listener::open()?);
    let file = operator.path("project/cluster.yaml");
    symlink(operator.path("home/.aws/credentials"), &file)?;
    let (ended, printed) = operator.run(&["plan"])?;
    let ended = ended.code(3)?;
    ensure!(
        printed["error"]["code"] == "file.outside" && !ended.stderr.contains(SECRET),
        "{printed:#}"
    );
    rows.push(row(
        &operator,
        "is a link to a private file",
        FOLDER,
        errors(&printed)[0],
    ));
    fs::remove_file(&file)?;
    ensure!(
        Command::new("mkfifo").arg(&file).status()?.success(),
        "no pipe"
    );
    let (ended, printed) = operator.run(&["plan"])?;
    ended.code(3)?;
    ensure!(printed["error"]["code"] == "file.no-file", "{printed:#}");
    rows.push(row(
        &operator,
        "is a pipe without end",
        "it must be a regular file",
        errors(&printed)[0],
    ));
    fs::remove_file(&file)?;
    operator.write("cluster.yaml", &listener.file().repeat(3000))?;
    let (ended, printed) = operator.run(&["plan"])?;
    ended.code(3)?;
    ensure!(printed["error"]["code"] == "file.too-large", "{printed:#}");
    rows.push(row(
        &operator,
        "too large for a cluster file",
        "1 MiB",
        errors(&printed)[0],
    ));
    operator.write("cluster.yaml", &listener.file())?;
    fs::set_permissions(operator.path("project"), fs::Permissions::from_mode(0o777))?;
    let (ended, printed) = operator.run(&["plan"])?;
    ended.code(3)?;
    ensure!(
        printed["error"]["code"] == "file.open-folder",
        "{printed:#}"
    );
    rows.push(row(
        &operator,
        "is in a folder that everybody can write",
        "such folders are refused",
        errors(&printed)[0],
    ));
    ensure!(listener.connections() == 0, "Arcus connected to a node");
    Ok(())
}

/// The attacker changes a node's address to their own machine, and adds the matching host key.
fn pinned(rows: &mut Vec<String>) -> Result<()> {
    let (operator, ours, theirs) = (
        Operator::new()?,
        Listener::open()?,
        Listener::at("127.0.0.2")?,
    );
    let key = |name: &str| new_key(&operator.path(name));
    let mut pins = String::new();
    for host in 1..=3 {
        pins += &format!(
            "[127.0.0.{host}]:{} {}\n",
            ours.port,
            key(&format!("host-{host}"))?
        );
    }
    operator.write("cluster.yaml", &ours.file())?;
    operator.write("known_hosts", &pins)?;
    let (_, first) = operator.run(&["plan"])?;
    ensure!(first["error"].is_null(), "{first:#}");
    let stranger = key("stranger")?;
    operator.write(
        "known_hosts",
        &format!("{pins}[127.0.0.2]:{} {stranger} two\n", theirs.port),
    )?;
    operator.write(
        "cluster.yaml",
        &ours.file().replace(
            &format!("127.0.0.2, port: {}", ours.port),
            &format!("127.0.0.2, port: {}", theirs.port),
        ),
    )?;
    let connections = ours.connections();
    for verb in [&["plan"][..], &["apply", "--yes"], &["status"], &["verify"]] {
        let (ended, printed) = operator.run(verb)?;
        ended.code(3)?;
        let all = errors(&printed);
        ensure!(
            all.len() == 1 && all[0]["code"] == "trust.not-accepted" && all[0]["node"] == "two",
            "{verb:?}: {printed:#}"
        );
        if verb[0] == "plan" {
            let mut error = all[0].clone();
            let text = error["message"]
                .as_str()
                .unwrap_or_default()
                .replace(&theirs.port.to_string(), "22")
                .replace("127.0.0.2", "203.0.113.9");
            let fingerprint = text
                .split("SHA256:")
                .nth(1)
                .and_then(|rest| rest.split(')').next())
                .unwrap_or_default()
                .to_owned();
            error["message"] = text.replace(&fingerprint, "…").into();
            rows.push(row(
                &operator,
                "sends a node's traffic elsewhere, with a matching host key",
                "each operator accepts host keys on their own machine",
                &error,
            ));
        }
    }
    ensure!(
        theirs.connections() == 0 && ours.connections() == connections,
        "Arcus connected to a node"
    );
    // The original addresses are still accepted.
    operator.write("known_hosts", &pins)?;
    let (_, again) = operator.run(&["plan"])?;
    ensure!(
        again["missing"]["two"]["code"] == "node.host-key-unknown" || again["error"].is_null(),
        "{again:#}"
    );
    Ok(())
}

/// The repository contains links in place of Arcus's own files.
fn beside(rows: &mut Vec<String>) -> Result<()> {
    let (operator, listener) = (Operator::new()?, Listener::open()?);
    operator.write("cluster.yaml", &listener.file())?;
    for name in ["known_hosts", "arcus.lock"] {
        symlink(
            operator.path("home/.aws/credentials"),
            operator.path("project").join(name),
        )?;
        let (ended, printed) = operator.run(&["plan"])?;
        let ended = ended.code(3)?;
        ensure!(
            !ended.stdout.contains(SECRET) && !ended.stderr.contains(SECRET),
            "{name}: {ended:?}"
        );
        let all = errors(&printed);
        ensure!(!all.is_empty(), "{printed:#}");
        if name == "known_hosts" {
            rows.push(row(&operator, "`known_hosts` is a link", FOLDER, all[0]));
        }
        fs::remove_file(operator.path("project").join(name))?;
    }
    symlink(operator.path("home"), operator.path("project/.arcus"))?;
    let (ended, printed) = operator.run(&["apply", "--yes"])?;
    ensure!(ended.status.code() != Some(0), "{printed:#}");
    let made: Vec<_> = fs::read_dir(operator.path("home"))?
        .map(|entry| entry.map(|entry| entry.file_name()))
        .collect::<Result<_, _>>()?;
    ensure!(
        made.iter()
            .all(|name| [".ssh", ".aws", ".local"].iter().any(|known| name == known)),
        "Arcus wrote through the link: {made:?}"
    );
    Ok(())
}
