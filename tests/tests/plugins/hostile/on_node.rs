//! Attacks by plugins that need a node.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use arcus_lab::{World, nodes_of};
use arcus_tests::{Ended, Running, arcus, bare};
use serde_json::Value;

use super::{LIMIT, Operator, row};

const FILE: &str = "\
cluster: { name: hostile, id: 9b1f7a52-6c0e-4d8e-9f43-5d2b8c7a1e60 }
nodes:
  - { name: one, address: 10.96.0.11, roles: [manage, compute] }
storage: { use: hostile, hostile: { mode: MODE } }
plugins: { storage-hostile: ./hostile.wasm }
";

/// Value of the only secret that the plugin may use.
const SECRET: &str = "Precious-8d1f-4471";

/// An operator with one node. Nothing sets its clock, so the first apply needs `--no-preflight`.
struct Setup {
    operator: Operator,
    world: World,
}

impl Setup {
    fn in_mode(hostile: &Path, mode: &str) -> Result<Self> {
        let operator = Operator::approved(hostile, mode)?;
        operator.write("cluster.yaml", &FILE.replace("MODE", mode))?;
        let world = bare(&nodes_of(&operator.path().join("cluster.yaml"))?, |it| it)?;
        fs::copy(world.known_hosts(), operator.path().join("known_hosts"))?;
        let setup = Self { operator, world };
        setup.on_node("mkdir /srv/hostile")?;
        Ok(setup)
    }

    fn on_node(&self, line: &str) -> Result<String> {
        self.world.node("one")?.sh(line)
    }

    fn run(&self, words: &[&str]) -> Result<Ended> {
        let mut command = self.world.operator(arcus()?);
        (self.operator.set_environment(&mut command))
            .args(words)
            .arg("--identity")
            .arg(self.world.key())
            .env("ARCUS_SECRET_PASS", SECRET);
        Running::start(words.join(" "), &mut command)?.end(LIMIT)
    }

    fn apply(&self, code: i32) -> Result<Value> {
        self.run(&["apply", "--yes", "--no-preflight", "-o", "json"])?
            .code(code)?
            .json()
    }

    /// The secret must not be in the output or in any file of the operator.
    fn secret_is_hidden(&self, shown: &[&Ended]) -> Result<()> {
        for ended in shown {
            ensure!(
                !ended.stdout.contains(SECRET) && !ended.stderr.contains(SECRET),
                "`{}` shows the secret:\n{}\n{}",
                ended.name,
                ended.stdout,
                ended.stderr
            );
        }
        let mut folders = vec![self.operator.path(), self.operator.state()];
        let mut files = 0;
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(&folder)? {
                let path = entry?.path();
                if path.is_dir() {
                    folders.push(path);
                    continue;
                }
                files += 1;
                let held = fs::read(&path)?;
                ensure!(
                    !held
                        .windows(SECRET.len())
                        .any(|window| window == SECRET.as_bytes()),
                    "{} contains the secret",
                    path.display()
                );
            }
        }
        ensure!(files > 3, "nothing was written");
        Ok(())
    }
}

/// The error with this code.
fn error(printed: &Value, code: &str) -> Result<Value> {
    let troubles = printed["error"]["troubles"]
        .as_array()
        .context("no troubles")?;
    let found = troubles
        .iter()
        .find(|trouble| trouble["code"] == code)
        .with_context(|| format!("no {code}: {printed:#}"))?;
    ensure!(
        found["plugin"] == "storage-hostile"
            && found["help"].as_str().is_some_and(|help| !help.is_empty()),
        "{found:#}"
    );
    Ok(found.clone())
}

/// The plugin's program gets a secret, prints it and fails.
pub fn echoes(hostile: &Path) -> Result<String> {
    let setup = Setup::in_mode(hostile, "echo")?;
    let printed = setup.apply(1)?;
    let trouble = error(&printed, "command.failed")?;
    ensure!(
        trouble["message"]
            .as_str()
            .is_some_and(|message| message.contains("(secret)")),
        "the output is missing: {trouble:#}"
    );
    // The secret must not be in the text output or the history either.
    let shown = [
        setup.run(&["apply", "--yes"])?,
        setup.run(&["plan"])?,
        setup.run(&["log"])?,
        setup.run(&["apply", "--yes", "-vv"])?,
    ];
    ensure!(shown[0].stderr.contains("(secret)"), "{}", shown[0].stderr);
    setup.secret_is_hidden(&shown.iter().collect::<Vec<_>>())?;
    let mut trouble = trouble;
    // The program's output follows the first line.
    trouble["message"] = trouble["message"]
        .as_str()
        .unwrap_or_default()
        .replace('\n', " … ")
        .into();
    row("echo", &trouble)
}

/// The plugin writes a secret to a permitted file, and reads the file.
pub fn reads_back(hostile: &Path) -> Result<String> {
    let setup = Setup::in_mode(hostile, "read-back")?;
    let first = setup.run(&["apply", "--yes", "--no-preflight"])?;
    ensure!(
        setup.on_node("cat /srv/hostile/pass")? == SECRET,
        "the file was not written: {}",
        first.stderr
    );
    let printed = setup.run(&["plan", "-o", "json"])?.json()?;
    let trouble = error(&printed, "hostile.read")?;
    ensure!(trouble["message"] == "it reads (secret)", "{trouble:#}");
    setup.secret_is_hidden(&[&first, &setup.run(&["plan"])?])?;
    row("read-back", &trouble)
}

/// The plugin returns a different plan each time.
pub fn plans_otherwise(hostile: &Path) -> Result<Vec<String>> {
    let setup = Setup::in_mode(hostile, "otherwise")?;
    // The saved plan no longer matches, so nothing runs.
    setup.run(&["plan", "--out", "saved.json"])?.code(0)?;
    let saved = setup
        .run(&["apply", "saved.json", "--no-preflight", "-o", "json"])?
        .code(2)?
        .json()?;
    ensure!(saved["error"]["code"] == "apply.other-plan", "{saved:#}");
    ensure!(setup.on_node("ls /srv/hostile")?.is_empty(), "a step ran");
    let once = row("otherwise", &saved["error"]["troubles"][0])?;
    // The approved steps run; the new ones do not.
    let printed = setup.apply(2)?;
    let mut outside = error(&printed, "plan.outside")?;
    // The file's name differs between runs.
    let reason = outside["message"]
        .as_str()
        .and_then(|message| message.split_once(": "))
        .context("no reason")?
        .1
        .to_owned();
    outside["message"] = format!("write /srv/hostile/…: {reason}").into();
    ensure!(
        setup.on_node("ls /srv/hostile | wc -l")?.trim() == "2",
        "more steps than approved ran: {}",
        setup.on_node("ls /srv/hostile")?
    );
    Ok(vec![once, row("otherwise-later", &outside)?])
}

/// The plugin adds a step after the approved ones ran.
pub fn adds_a_step(hostile: &Path) -> Result<String> {
    let setup = Setup::in_mode(hostile, "more")?;
    let printed = setup.apply(2)?;
    let trouble = error(&printed, "plan.outside")?;
    ensure!(trouble["step"] == "unannounced:one", "{trouble:#}");
    ensure!(
        setup.on_node("ls /srv/hostile")? == "file\n",
        "{}",
        setup.on_node("ls /srv/hostile")?
    );
    row("more", &trouble)
}
