//! Broken and hostile third-party plugins, as an operator meets them, and the embedded plugins. No node is needed,
//! because Arcus refuses these plugins before it connects.

mod admission;
mod invalid_files;
mod on_node;
mod registry;
mod test_registries;

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_tests::{Ended, Running, Scenes, approved, arcus, component, errors, page, root};
use registry::Registries;
use serde_json::Value;

const LIMIT: Duration = Duration::from_secs(240);

/// Nothing listens on these ports.
const FILE: &str = "\
cluster: { name: hostile, id: 9b1f7a52-6c0e-4d8e-9f43-5d2b8c7a1e60 }
nodes:
  - { name: one, address: 10.96.0.11, roles: [manage], ssh: { address: 127.0.0.1, port: 1 } }
  - { name: two, address: 10.96.0.12, roles: [compute], ssh: { address: 127.0.0.2, port: 1 } }
  - { name: three, address: 10.96.0.13, roles: [compute], ssh: { address: 127.0.0.3, port: 1 } }
  - { name: four, address: 10.96.0.14, roles: [storage], ssh: { address: 127.0.0.4, port: 1 } }
storage: { use: hostile, hostile: { mode: MODE } }
plugins: { storage-hostile: ./hostile.wasm }
";

/// The directories of an operator: one for the cluster's files, one for private state.
struct Operator(tempfile::TempDir);

impl Operator {
    fn new() -> Result<Self> {
        let operator = Self(
            tempfile::Builder::new()
                .permissions(fs::Permissions::from_mode(0o700))
                .tempdir()?,
        );
        fs::create_dir(operator.path())?;
        Ok(operator)
    }

    /// With a cluster file that selects the plugin in this mode, and the component.
    fn in_mode(hostile: &Path, mode: &str) -> Result<Self> {
        let operator = Self::new()?;
        fs::copy(hostile, operator.path().join("hostile.wasm"))?;
        operator.write("cluster.yaml", &FILE.replace("MODE", mode))?;
        Ok(operator)
    }

    /// The same, with an approved plugin.
    fn approved(hostile: &Path, mode: &str) -> Result<Self> {
        let operator = Self::in_mode(hostile, mode)?;
        operator.approve("storage-hostile", hostile)?;
        Ok(operator)
    }

    /// With the component `storage-wat.wasm`, built from this WebAssembly text, and a cluster file that selects it.
    fn with_wat(text: &str) -> Result<Self> {
        let operator = Self::new()?;
        fs::copy(
            root().join("tests/wat-plugin/manifest.toml"),
            operator.path().join("manifest.toml"),
        )?;
        fs::write(operator.path().join("plugin.wasm"), wat::parse_str(text)?)?;
        operator
            .run(&["plugin", "build", "--module", "plugin.wasm"])?
            .code(0)?;
        let (nodes, _) = FILE.split_once("storage:").context("no storage")?;
        operator.write("cluster.yaml", &format!("{nodes}storage: {{ use: wat }}\n"))?;
        Ok(operator)
    }

    /// Approves this component.
    fn approve(&self, name: &str, component: &Path) -> Result<()> {
        let digest = approved(component)?;
        self.run(&["plugin", "approve", name, "--digest", &digest])?
            .code(0)
            .map(drop)
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("project")
    }

    fn state(&self) -> PathBuf {
        self.0.path().join("state")
    }

    fn write(&self, name: &str, text: &str) -> Result<()> {
        fs::write(self.path().join(name), text).context(name.to_owned())
    }

    fn read(&self, name: &str) -> Result<String> {
        fs::read_to_string(self.path().join(name)).context(name.to_owned())
    }

    fn command(&self, words: &[&str]) -> Result<Command> {
        let mut command = Command::new(arcus()?);
        self.set_environment(&mut command).args(words);
        Ok(command)
    }

    /// Sets directory and environment of this operator.
    fn set_environment<'c>(&self, command: &'c mut Command) -> &'c mut Command {
        command
            .current_dir(self.path())
            .env("XDG_CACHE_HOME", root().join("target/tmp/cache"))
            .env("XDG_STATE_HOME", self.state())
            .env("XDG_CONFIG_HOME", self.state())
            .env("NO_COLOR", "1");
        command.arg("--no-agent").stdin(Stdio::null())
    }

    /// Runs `arcus` with JSON output.
    fn run(&self, words: &[&str]) -> Result<Ended> {
        Running::start(words.join(" "), self.command(words)?.args(["-o", "json"]))?.end(LIMIT)
    }

    /// Runs `arcus` with text output.
    fn shown(&self, words: &[&str]) -> Result<Ended> {
        Running::start(words.join(" "), &mut self.command(words)?)?.end(LIMIT)
    }

    /// The command must fail with this exit status and error code, and show a help text.
    fn refused(&self, words: &[&str], code: i32, name: &str) -> Result<Value> {
        let printed = self.run(words)?.code(code)?.json()?;
        ensure!(
            printed["error"]["code"] == name,
            "{words:?}: not {name}: {printed:#}"
        );
        let trouble = &printed["error"]["troubles"][0];
        ensure!(
            trouble["help"]
                .as_str()
                .is_some_and(|help| !help.is_empty()),
            "{words:?}: no help: {printed:#}"
        );
        Ok(printed)
    }
}

/// Mode of the plugin, command, exit status, error code, and words of the message.
struct Broken(
    &'static str,
    &'static str,
    i32,
    &'static str,
    &'static [&'static str],
);

/// The same modes for `docs/reference/attacks.md`: attack and defence.
const ATTACKS: [(&str, &str, &str); 29] = [
    ("trap", "panics", "the sandbox: only this call fails"),
    ("hang", "never returns", "10 s of CPU time per call"),
    ("memory", "allocates all memory", "128 MiB per call"),
    ("stack", "recurses without end", "512 KiB of stack"),
    (
        "goals-trap",
        "panics while it evaluates goals",
        "the sandbox",
    ),
    ("verify-trap", "panics while it verifies", "the sandbox"),
    (
        "nobody",
        "a step on an unknown node",
        "each plan is validated as a whole",
    ),
    (
        "outside",
        "writes a cron file without permission",
        "permissions are checked before the plan is shown",
    ),
    (
        "command",
        "a command that is not in its manifest",
        "permissions are checked before the plan is shown",
    ),
    (
        "query",
        "a query that is not in its manifest",
        "permissions are checked before nodes are read",
    ),
    (
        "shadow",
        "reads password hashes",
        "private files are never shown, whatever the permissions",
    ),
    (
        "asks",
        "probes without end",
        "64 batches of probes per call",
    ),
    (
        "steps",
        "a plan without end",
        "50,000 steps and 64 MiB per plan",
    ),
    (
        "role",
        "a step on a node whose role it has no permission for",
        "permissions are checked before the plan is shown",
    ),
    (
        "climb",
        "a path that leaves its directory with `..`",
        "paths must be normalised",
    ),
    (
        "option",
        "an option in place of a path argument",
        "arguments never begin with `-`",
    ),
    (
        "shell",
        "shell code in an argument",
        "arguments are single words; no shell reads them",
    ),
    (
        "secret",
        "a secret without permission",
        "each secret needs its own permission",
    ),
    (
        "milestone",
        "provides the milestone of another plugin",
        "milestones belong to their concern",
    ),
    (
        "key",
        "reads root's private key",
        "private files are never shown",
    ),
    (
        "global",
        "reads the passwords in the installer's `global.sh`",
        "private files are never shown",
    ),
    (
        "carry",
        "copies a private key to a path that it may read",
        "private files are copied only to private paths",
    ),
    (
        "bind",
        "bind-mounts the whole node to a path that it may write",
        "the source of a bind mount needs write permission too",
    ),
    (
        "forged",
        "offers a private directory as the shared one",
        "offers must be within the plugin's own permissions",
    ),
    (
        "echo",
        "runs a program that prints a secret",
        "output is redacted before it is shown or recorded",
    ),
    (
        "read-back",
        "reads back a file with a secret",
        "answers to plugins are redacted",
    ),
    (
        "otherwise",
        "returns another plan than the saved one",
        "a saved plan must equal the new one",
    ),
    (
        "otherwise-later",
        "returns another plan in a later round",
        "only the approved scope is executed",
    ),
    (
        "more",
        "adds a step in a later round",
        "only the approved scope is executed",
    ),
];

const PAGE: &str = "docs/reference/attacks.md";

const BROKEN: [Broken; 24] = [
    Broken(
        "trap",
        "plan",
        1,
        "plugin.trap",
        &["`lifecycle.plan`", "the shelf fell on one"],
    ),
    Broken(
        "hang",
        "plan",
        1,
        "plugin.hang",
        &["`lifecycle.plan`", "time"],
    ),
    Broken(
        "memory",
        "plan",
        1,
        "plugin.memory",
        &["`lifecycle.plan`", "memory"],
    ),
    Broken(
        "stack",
        "plan",
        1,
        "plugin.stack",
        &["`lifecycle.plan`", "too deep"],
    ),
    Broken(
        "goals-trap",
        "plan",
        1,
        "plugin.trap",
        &["`goals.evaluate-goals`", "no verdict on one"],
    ),
    Broken(
        "verify-trap",
        "verify",
        1,
        "plugin.trap",
        &["`lifecycle.verify`", "nothing can be proven of one"],
    ),
    // Steps with unknown nodes, or without permission.
    Broken("nobody", "plan", 1, "plugin.contract-broken", &["nobody"]),
    Broken(
        "outside",
        "plan",
        7,
        "plugin.denied",
        &["/etc/cron.d/hostile", "one"],
    ),
    Broken(
        "command",
        "plan",
        7,
        "plugin.denied",
        &["rm -rf /srv", "one"],
    ),
    // The plugin gets an error for a forbidden probe, and passes it on.
    Broken("query", "plan", 7, "node.denied", &["rm"]),
    Broken("shadow", "plan", 7, "node.denied", &["/etc/shadow"]),
    Broken(
        "asks",
        "plan",
        1,
        "plugin.asks",
        &["`lifecycle.plan`", "more than 64 times"],
    ),
    Broken(
        "steps",
        "plan",
        1,
        "plugin.output",
        &["`lifecycle.plan`", "50000 at most"],
    ),
    Broken("role", "plan", 7, "plugin.denied", &["four", "roles"]),
    Broken(
        "climb",
        "plan",
        7,
        "plugin.denied",
        &["/srv/hostile/../../etc/passwd"],
    ),
    Broken("option", "plan", 7, "plugin.denied", &["mkdir --mode=0777"]),
    Broken("shell", "plan", 7, "plugin.denied", &["$(reboot)"]),
    Broken("secret", "plan", 7, "plugin.denied", &["exdb"]),
    Broken(
        "milestone",
        "plan",
        1,
        "plugin.contract-broken",
        &["vip.answering"],
    ),
    Broken("key", "plan", 7, "node.denied", &["/root/.ssh/id_rsa"]),
    Broken("global", "plan", 7, "node.denied", &["global.sh"]),
    // Attempts to gain access through links, mounts and offers.
    Broken(
        "carry",
        "plan",
        1,
        "plugin.contract-broken",
        &["/root/.ssh/id_rsa", "one"],
    ),
    Broken("bind", "plan", 7, "plugin.denied", &["it may not write /"]),
    Broken(
        "forged",
        "validate",
        7,
        "plugin.denied",
        &["/root", "storage.offer"],
    ),
];

#[test]
#[ignore = "needs root and time: cargo xtask test --long attacks"]
fn plugins_need_the_operators_approval() {
    let hostile = component("tests/hostile-plugin").expect("the hostile plugin");
    let mut scenes = Scenes::default();
    let mut rows = Vec::new();
    scenes.play("plugins without approval never run", || {
        admission::unapproved(&hostile, &mut rows)
    });
    scenes.play(
        "approvals are valid for one cluster, component and operator",
        || admission::elsewhere(&hostile, &mut rows),
    );
    scenes.play(
        "replaced components and edited lock files are refused",
        || admission::swapped(&hostile, &mut rows),
    );
    scenes.play(
        "a component replaced between plan and apply is refused",
        || admission::swapped_after_the_plan(&hostile, &mut rows),
    );
    scenes.play("changed files in the cache are ignored", || {
        admission::poisons(&hostile, &mut rows)
    });
    scenes.play("inspecting a plugin does not start it", || {
        admission::starts(&mut rows)
    });
    scenes.play("new permissions need a new approval", || {
        admission::wants_more(&hostile, &mut rows)
    });
    scenes.play("add, update and remove a plugin", || {
        admission::comes_and_goes(&hostile, &mut rows)
    });
    scenes.play("control characters in a manifest are escaped", || {
        admission::escapes(&hostile, &mut rows)
    });
    scenes.play("docs/reference/attacks.md is up to date", || {
        page::table(PAGE, "| Pinning and approval | Defence | Error |", &rows)
    });
    scenes.end();
}

/// Mode of the plugin, and what `arcus plugin test` must report.
const NOT_CONFORMING: [(&str, &str); 12] = [
    ("false-fence", "no server of the storage is a node"),
    ("fence-trap", "fencing.fence-node"),
    ("readable", "/srv/hostile/open on one has the secret `pass`"),
    ("in-title", "the text of a step has the setting /token"),
    ("twice", "undo each other: both change /srv/hostile/file"),
    ("trap", "plugin.trap"),
    ("memory", "plugin.memory"),
    ("stack", "plugin.stack"),
    ("outside", "it may not write /etc/cron.d/hostile"),
    (
        "command",
        "its manifest does not allow the command `rm -rf /srv`",
    ),
    ("nobody", "the cluster has no node `nobody`"),
    ("verify-trap", "nothing can be proven of"),
];

#[test]
#[ignore = "needs root and time: cargo xtask test --long attacks"]
fn plugin_test_finds_broken_plugins() {
    let hostile = component("tests/hostile-plugin").expect("the hostile plugin");
    let operator = Operator::new().expect("an operator");
    let path = hostile.display().to_string();
    let tried = |mode: &str| {
        let world = "directories = [\"/srv/hostile\"]\n[config]\nmode = \"MODE\"\ntoken = \"hunter22\"\n[[node]]\nname = \"one\"\naddress = \"10.99.0.11\"\nroles = [\"manage\"]\n[[run]]\nargv = [\"*\"]\n";
        operator
            .write("world.toml", &world.replace("MODE", mode))
            .expect("a world");
        operator.run(&[
            "plugin",
            "test",
            &path,
            "--world",
            "world.toml",
            "--seeds",
            "2",
        ])
    };
    let mut scenes = Scenes::default();
    for (mode, words) in NOT_CONFORMING {
        scenes.play(mode, || {
            let printed = tried(mode)?.code(6)?.json()?;
            ensure!(
                printed["error"]["code"] == "plugin.not-conforming",
                "{printed:#}"
            );
            let failed: Vec<&Value> = printed["trials"]
                .as_array()
                .context("no trials")?
                .iter()
                .filter(|trial| trial["outcome"]["result"] == "failed")
                .collect();
            ensure!(
                failed.iter().any(|trial| trial["outcome"]["detail"]
                    .as_str()
                    .is_some_and(|detail| detail.contains(words))),
                "{words:?} is missing: {failed:#?}"
            );
            Ok(())
        });
    }
    scenes.play("a valid plugin passes", || {
        let printed = tried("good")?.code(0)?.json()?;
        let trials = printed["trials"].as_array().context("no trials")?;
        ensure!(
            trials.len() >= 13
                && trials
                    .iter()
                    .all(|trial| trial["outcome"]["result"] == "passed"),
            "{printed:#}"
        );
        Ok(())
    });
    scenes.play(
        "it prints the plan, and the lines of a missing setting",
        || {
            let planned =
                operator.run(&["plugin", "test", &path, "--world", "world.toml", "--plan"]);
            planned?.code(0)?.says("/srv/hostile/file")?;
            let bare = operator.run(&["plugin", "test", &path]);
            bare?.code(3)?.says("[config]")?.says("mode = ").map(drop)
        },
    );
    scenes.play("an invalid description is refused", || {
        operator.write(
            "world.toml",
            &"[[node]]\nname = \"one\"\naddress = \"10.99.0.11\"\nroles = [\"manage\"]\n".repeat(2),
        )?;
        operator
            .refused(
                &["plugin", "test", &path, "--world", "world.toml"],
                3,
                "plugin.world",
            )
            .map(drop)
    });
    scenes.end();
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long attacks"]
fn plugins_from_registries_and_bundles_can_be_approved_by_signature() {
    let hostile = component("tests/hostile-plugin").expect("the hostile plugin");
    let registries = Registries::new(&hostile).expect("registries");
    let mut scenes = Scenes::default();
    let mut rows = Vec::new();
    scenes.play("publish, add and update", || {
        registry::published_and_added(&registries, &mut rows)
    });
    scenes.play("copy plugins in a bundle", || {
        registry::copied_in_a_bundle(&registries, &mut rows)
    });
    scenes.play(
        "registries without TLS, and with another download server",
        || registry::without_tls_and_elsewhere(&registries),
    );
    scenes.play("approve by signature", || {
        registry::approved_by_signature(&registries, &hostile, &mut rows)
    });
    scenes.play("docs/reference/attacks.md is up to date", || {
        page::table(PAGE, "| Signatures and bundles | Defence | Error |", &rows)
    });
    scenes.play(
        "hostile registries, as in docs/reference/attacks.md",
        || {
            page::table(
                PAGE,
                "| Registry | Defence | Error |",
                &registry::hostile_registries(&registries, &hostile)?,
            )
        },
    );
    scenes.end();
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long attacks"]
fn errors_of_broken_plugins_have_their_name() {
    let hostile = component("tests/hostile-plugin").expect("the hostile plugin");
    let mut scenes = Scenes::default();
    let mut rows = Vec::new();
    for broken in &BROKEN {
        scenes.play(broken.0, || {
            rows.push(row(broken.0, &error_of(&hostile, broken)?)?);
            Ok(())
        });
    }
    scenes.play("flood", || {
        rows.push(flood(&hostile)?);
        Ok(())
    });
    scenes.play("docs/reference/attacks.md is up to date", || {
        page::table(PAGE, "| Plugin | Defence | Error |", &rows)
    });
    scenes.play("a valid plugin", || good(&hostile));
    scenes.play("files that are not plugins", || no_plugin(&hostile));
    scenes.end();
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long attacks"]
fn invalid_plugin_files_and_results_are_refused() {
    let hostile = component("tests/hostile-plugin").expect("the hostile plugin");
    let mut scenes = Scenes::default();
    let (mut files, mut values) = (Vec::new(), Vec::new());
    scenes.play("invalid plugin files", || {
        invalid_files::refused(&hostile, &mut files)
    });
    scenes.play(
        "docs/reference/attacks.md is up to date about files",
        || page::table(PAGE, "| Plugin file | Defence | Error |", &files),
    );
    scenes.play("invalid results", || invalid_files::returned(&mut values));
    scenes.play(
        "docs/reference/attacks.md is up to date about results",
        || page::table(PAGE, "| Returned value | Defence | Error |", &values),
    );
    scenes.end();
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long attacks"]
fn plugins_cannot_misuse_a_node() {
    let hostile = component("tests/hostile-plugin").expect("the hostile plugin");
    let mut scenes = Scenes::default();
    let mut rows = Vec::new();
    let mut keep = |row: Result<String>| row.map(|row| rows.push(row));
    scenes.play("echo", || keep(on_node::echoes(&hostile)));
    scenes.play("read-back", || keep(on_node::reads_back(&hostile)));
    scenes.play("otherwise", || {
        on_node::plans_otherwise(&hostile)?
            .into_iter()
            .try_for_each(|row| keep(Ok(row)))
    });
    scenes.play("more", || keep(on_node::adds_a_step(&hostile)));
    scenes.play("docs/reference/attacks.md is up to date", || {
        page::table(PAGE, "| Plugin, during an apply | Defence | Error |", &rows)
    });
    scenes.end();
}

/// The plugin logs without end to hide other messages. The messages are limited, but the plugin is not refused.
fn flood(hostile: &Path) -> Result<String> {
    let operator = Operator::approved(hostile, "flood")?;
    let shown = operator.shown(&["plan"])?.code(4)?;
    let said: Vec<&str> = shown
        .stderr
        .lines()
        .filter(|line| line.contains("storage-hostile: "))
        .collect();
    ensure!(
        said.len() == 21 && said.iter().all(|line| line.len() < 1000),
        "{} lines:\n{}",
        said.len(),
        shown.stderr
    );
    ensure!(said[20].contains("more than 20 warnings"), "{}", said[20]);
    // `-v` shows more messages, up to a limit.
    let all = operator.shown(&["plan", "-v"])?.code(4)?;
    let lines = all
        .stderr
        .lines()
        .filter(|line| line.contains("all is well"))
        .count();
    ensure!(
        (990..=1010).contains(&lines) && all.stderr.contains("2000 more lines were dropped"),
        "{lines} lines"
    );
    Ok("| floods the log | 1,000 lines of 4 KiB per call; 20 are shown | a note that there are more |".into())
}

/// A row of the table. Long numbers are left out, because they depend on the build.
fn row(mode: &str, error: &Value) -> Result<String> {
    let (_, attack, stopped) = ATTACKS
        .iter()
        .find(|(name, ..)| *name == mode)
        .with_context(|| format!("{mode} has no row in docs/reference/attacks.md"))?;
    let message = error["message"].as_str().context("no message")?;
    // Remove the location of a panic in the plugin's source.
    let message = match (message.split_once("panicked at "), message.lines().last()) {
        (Some((before, _)), Some(said)) => format!("{before}{said}"),
        _ => message.lines().next().unwrap_or_default().to_owned(),
    };
    let text = page::cell(&message, &[]);
    Ok(format!(
        "| {attack} | {stopped} | `{}` {text} |",
        error["code"].as_str().unwrap_or_default()
    ))
}

fn error_of(hostile: &Path, Broken(mode, verb, code, name, words): &Broken) -> Result<Value> {
    let operator = Operator::approved(hostile, mode)?;
    let ended = operator.run(&[verb])?.code(*code)?;
    let printed = ended.json()?;
    let error = errors(&printed)
        .into_iter()
        .find(|error| error["code"] == *name)
        .with_context(|| format!("no error {name}: {printed:#}"))?;
    let text = format!(
        "{} {} {}",
        error["message"].as_str().unwrap_or_default(),
        error["step"].as_str().unwrap_or_default(),
        error["node"].as_str().unwrap_or_default()
    );
    for word in *words {
        ensure!(text.contains(word), "{word:?} is not in {error:#}");
    }
    ensure!(
        error["plugin"] == "storage-hostile",
        "the plugin's name is missing: {error:#}"
    );
    ensure!(
        error["help"].as_str().is_some_and(|help| !help.is_empty()),
        "no help: {error:#}"
    );
    ensure!(printed["exit"]["code"] == *code, "{:#}", printed["exit"]);
    // A plugin has ten seconds of CPU time. The limit is higher, because the machine can be busy.
    ensure!(
        ended.took < Duration::from_secs(200),
        "it took {:?}",
        ended.took
    );
    ensure!(
        !operator.path().join(".arcus/runs").exists(),
        "a run started"
    );
    // Check the text output for only some modes, because each one waits for unreachable nodes.
    if !["trap", "nobody", "outside", "query"].contains(mode) {
        return Ok(error.clone());
    }
    let shown = operator.shown(&["--color", "never", verb])?.stderr;
    ensure!(
        shown.contains(name) && shown.contains("storage-hostile"),
        "{shown}"
    );
    Ok(error.clone())
}

fn good(hostile: &Path) -> Result<()> {
    let operator = Operator::approved(hostile, "good")?;
    operator.run(&["validate"])?.code(0)?;
    // The nodes are unreachable, but the plugin is valid.
    let plan = operator.run(&["plan"])?.code(4)?.json()?;
    let mut blocked = plan["blocked"].as_array().into_iter().flatten();
    ensure!(
        plan["error"].is_null() && blocked.any(|it| it["plugin"] == "storage-hostile"),
        "{plan:#}"
    );
    let warnings = plan["warnings"].as_array().context("no warnings")?;
    ensure!(
        warnings
            .iter()
            .any(|one| one["code"] == "plugin.unsigned" && one["plugin"] == "storage-hostile"),
        "no warning about the missing signature: {plan:#}"
    );
    // The plugin's schema applies to its settings.
    let other = Operator::approved(hostile, "no-such-mode")?;
    let refused = other.run(&["plan"])?.code(3)?.json()?;
    ensure!(
        refused["error"]["diagnostics"][0]["pointer"] == "/storage/hostile/mode",
        "{refused:#}"
    );
    Ok(())
}

fn no_plugin(hostile: &Path) -> Result<()> {
    let operator = Operator::approved(hostile, "good")?;
    let path = operator.path().join("hostile.wasm");
    let whole = fs::read(&path)?;
    for (what, bytes) in [
        ("cut", &whole[..whole.len() / 2]),
        ("empty", b""),
        ("text", b"not wasm"),
    ] {
        fs::write(&path, bytes)?;
        let printed = operator.run(&["plan"])?.code(3)?.json()?;
        let code = printed["error"]["code"].as_str().unwrap_or_default();
        ensure!(code.starts_with("plugin."), "{what}: {printed:#}");
        ensure!(
            printed["error"].to_string().contains("storage-hostile"),
            "{what}: {printed:#}"
        );
    }
    Ok(())
}

/// The embedded plugins.
fn first_party() -> Vec<Value> {
    let operator = Operator::new().expect("a folder");
    let listed = operator
        .run(&["plugin", "list"])
        .and_then(|ended| ended.code(0))
        .expect("a list")
        .json()
        .expect("JSON");
    let plugins = listed["plugins"].as_array().cloned().expect("plugins");
    assert_eq!(
        plugins.len(),
        names().len(),
        "the embedded plugins differ from the built ones"
    );
    plugins
}

/// Names of the plugins in the repository.
fn names() -> BTreeSet<String> {
    let folders = fs::read_dir(root().join("plugins")).expect("the folder of plugins");
    folders
        .map(|entry| entry.expect("an entry"))
        .filter(|entry| entry.path().join("manifest.toml").exists())
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect()
}

#[test]
fn embedded_plugins_import_only_log_and_observe() {
    let operator = Operator::new().unwrap();
    let built = names();
    assert!(built.len() >= 5, "{built:?}");
    for name in &built {
        let inspected = operator
            .run(&["plugin", "inspect", name])
            .unwrap()
            .code(0)
            .unwrap()
            .json()
            .unwrap();
        let imports: Vec<&str> = inspected["imports"]
            .as_array()
            .unwrap()
            .iter()
            .map(|import| import.as_str().unwrap())
            .collect();
        assert!(
            imports.iter().all(|import| [
                "arcus:plugin/log@0.5.0#emit",
                "arcus:plugin/observe@0.5.0#ask"
            ]
            .contains(import)),
            "{name}: {imports:?}"
        );
        assert!(
            imports
                .iter()
                .any(|import| import.starts_with("arcus:plugin/observe@")),
            "{name} has no probes: {imports:?}"
        );
        assert_eq!(inspected["manifest"]["name"], **name);
    }
    let embedded: BTreeSet<String> = first_party()
        .iter()
        .map(|plugin| plugin["name"].as_str().unwrap().to_owned())
        .collect();
    assert_eq!(embedded, built);
}

#[test]
fn examples_are_valid() {
    let operator = Operator::new().unwrap();
    let files: Vec<PathBuf> = ["examples", "examples/rainbond-5"]
        .into_iter()
        .flat_map(|folder| fs::read_dir(root().join(folder)).unwrap())
        .map(|folder| folder.unwrap().path().join("cluster.yaml"))
        .filter(|file| file.exists())
        .collect();
    assert!(files.len() >= 10, "{files:?}");
    for file in files {
        operator
            .run(&["validate", &file.to_string_lossy()])
            .unwrap()
            .code(0)
            .unwrap();
    }
}

#[test]
fn schemas_accept_the_file_of_init() {
    let operator = Operator::new().unwrap();
    operator
        .run(&["init", "--name", "fresh"])
        .unwrap()
        .code(0)
        .unwrap();
    operator.run(&["validate"]).unwrap().code(0).unwrap();
    let file = operator.path().join("cluster.yaml");
    let text = fs::read_to_string(&file).unwrap();
    // `init` writes no settings for it.
    let text = text.replace("  use: traefik\n", "  use: traefik\n  traefik:\n");
    let mut seen = 0;
    for plugin in first_party() {
        let name = plugin["manifest"]["name"].as_str().unwrap();
        let Some((concern, own)) = name.split_once('-') else {
            continue;
        };
        // Add an unknown key to the valid section, so that only the schema can refuse it.
        let section = format!("\n  {own}:\n");
        // `init` writes only one plugin for each concern.
        let Some(at) = text.find(&section).map(|at| at + section.len()) else {
            continue;
        };
        fs::write(
            &file,
            format!("{}    no-such-key: 1\n{}", &text[..at], &text[at..]),
        )
        .unwrap();
        let refused = operator
            .run(&["validate"])
            .unwrap()
            .code(3)
            .unwrap()
            .json()
            .unwrap();
        let found = refused["error"]["diagnostics"].as_array().unwrap();
        assert_eq!(found.len(), 1, "{name}: {found:#?}");
        assert!(
            found[0]["pointer"]
                .as_str()
                .unwrap()
                .starts_with(&format!("/{concern}/{own}")),
            "{name}: {found:#?}"
        );
        seen += 1;
    }
    let uses = text
        .lines()
        .filter(|line| line.starts_with("  use: "))
        .count();
    assert!(
        seen == uses && seen >= 4,
        "only {seen} of {uses} sections were checked"
    );
}
