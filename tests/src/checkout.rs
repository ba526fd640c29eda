//! An operator's folder: a cluster file, the nodes' host keys, and the commands that run in it.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{World, standin};

use crate::{Ended, Running};

/// A temporary folder with `cluster.yaml` and `known_hosts`.
pub struct Checkout<'w> {
    world: &'w World,
    arcus: PathBuf,
    folder: PathBuf,
    /// The operator's state outside of the folder: approvals.
    side: PathBuf,
    /// Deletes both at the end.
    temporary: Vec<tempfile::TempDir>,
    login: Vec<OsString>,
    grctl: &'static str,
    artifacts: Vec<OsString>,
    variables: Vec<(&'static str, &'static str)>,
}

impl<'w> Checkout<'w> {
    /// Copies the cluster file and the lab's host keys. An operator would run `arcus trust` instead.
    ///
    /// # Errors
    /// If the folder cannot be created or the binary does not exist.
    pub fn new(world: &'w World, file: &Path) -> Result<Self> {
        let text = fs::read_to_string(file).with_context(|| file.display().to_string())?;
        match file.starts_with(crate::root().join("examples")) {
            true => Self::from_text(world, &arcus_lab::fit(&text)),
            false => Self::from_text(world, &text),
        }
    }

    /// As [`Checkout::new`], with this text as cluster file.
    ///
    /// # Errors
    /// As [`Checkout::new`].
    pub fn from_text(world: &'w World, text: &str) -> Result<Self> {
        let this = Self::empty(world)?;
        this.write(text)?;
        fs::copy(world.known_hosts(), this.folder().join("known_hosts"))
            .context("copying the host keys")?;
        Ok(this)
    }

    /// An empty folder.
    ///
    /// # Errors
    /// If the folder cannot be created or the binary does not exist.
    pub fn empty(world: &'w World) -> Result<Self> {
        let folder = tempfile::Builder::new()
            .prefix("arcus-checkout-")
            .permissions(fs::Permissions::from_mode(0o700))
            .tempdir()?;
        let side = tempfile::Builder::new()
            .prefix("arcus-operator-")
            .permissions(fs::Permissions::from_mode(0o700))
            .tempdir()?;
        let mut this = Self::at(world, folder.path().into(), side.path().into())?;
        this.temporary.extend([folder, side]);
        Ok(this)
    }

    /// A folder that lasts as long as the lab, so that a later test finds it again.
    ///
    /// # Errors
    /// As [`Checkout::empty`].
    pub fn of_lab(world: &'w World) -> Result<Self> {
        let [folder, side] = ["operator", "operator-state"].map(|it| world.dir().join(it));
        for path in [&folder, &side] {
            fs::DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(path)?;
        }
        Self::at(world, folder, side)
    }

    fn at(world: &'w World, folder: PathBuf, side: PathBuf) -> Result<Self> {
        let login = [
            "--identity".into(),
            world.key().into_os_string(),
            "--no-agent".into(),
        ]
        .to_vec();
        Ok(Self {
            world,
            arcus: crate::arcus()?,
            folder,
            side,
            temporary: Vec::new(),
            login,
            grctl: "grctl-5.1",
            artifacts: Vec::new(),
            variables: Vec::new(),
        })
    }

    /// Replaces the login options `--identity KEY --no-agent`.
    #[must_use]
    pub fn with_login<S: Into<OsString>>(mut self, arguments: impl IntoIterator<Item = S>) -> Self {
        self.login = arguments.into_iter().map(Into::into).collect();
        self
    }

    /// Sets an environment variable for all commands.
    #[must_use]
    pub fn with_variable(mut self, name: &'static str, value: &'static str) -> Self {
        self.variables.push((name, value));
        self
    }

    /// Uses the stand-in for another version of the installer.
    #[must_use]
    pub fn with_grctl(mut self, standin: &'static str) -> Self {
        self.grctl = standin;
        self
    }

    /// Runs the next commands with another binary, such as that of an earlier release.
    pub fn use_binary(&mut self, arcus: PathBuf) {
        self.arcus = arcus;
    }

    /// Adds a file for the artifact `name` of a plugin.
    #[must_use]
    pub fn with_artifact(mut self, name: &str, file: &Path) -> Self {
        let artifact = format!("{name}={}", file.display());
        self.artifacts
            .extend(["--artifact".into(), artifact.into()]);
        self
    }

    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The operator's `XDG_STATE_HOME`, with approvals and accepted host keys.
    #[must_use]
    pub fn state_home(&self) -> &Path {
        &self.side
    }

    /// The cluster file.
    #[must_use]
    pub fn file(&self) -> PathBuf {
        self.folder().join("cluster.yaml")
    }

    /// The content of the cluster file.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn text(&self) -> Result<String> {
        fs::read_to_string(self.file()).context("reading the cluster file")
    }

    /// Replaces the cluster file.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write(&self, text: &str) -> Result<()> {
        fs::write(self.file(), text).context("writing the cluster file")
    }

    /// Replaces the first occurrence of `from` in the cluster file.
    ///
    /// # Errors
    /// If the file does not contain it.
    pub fn replace(&self, from: &str, to: &str) -> Result<()> {
        let text = self.text()?;
        ensure!(
            text.contains(from),
            "the cluster file does not contain {from:?}"
        );
        self.write(&text.replacen(from, to, 1))
    }

    /// Copies a third-party component into the folder as `NAME.wasm` and approves it. The cluster file must name the
    /// plugin.
    ///
    /// # Errors
    /// If it cannot be approved.
    pub fn approve(&self, name: &str, component: &Path) -> Result<()> {
        fs::copy(
            component,
            self.folder
                .join(name.split_once('-').map_or(name, |(_, own)| own))
                .with_extension("wasm"),
        )
        .with_context(|| component.display().to_string())?;
        let digest = approved(component)?;
        self.run(
            &["plugin", "approve", name, "--digest", &digest],
            Duration::from_secs(60),
        )?
        .code(0)
        .map(drop)
    }

    /// Deletes `.arcus/`, the local state of Arcus.
    ///
    /// # Errors
    /// If it does not exist or cannot be removed.
    pub fn forget(&self) -> Result<()> {
        fs::remove_dir_all(self.folder().join(".arcus")).context("removing .arcus")
    }

    /// An `arcus` command in this folder, in the lab's network.
    ///
    /// # Errors
    /// If the stand-in for grctl does not exist.
    pub fn command(&self, words: &[&str]) -> Result<Command> {
        let mut command = self.world.operator(&self.arcus);
        let grctl = standin(self.grctl)?;
        command
            .current_dir(self.folder())
            .env_remove("SSH_AUTH_SOCK")
            .env("XDG_CACHE_HOME", cache())
            .env("XDG_STATE_HOME", &self.side)
            .envs(self.variables.iter().copied())
            .env("NO_COLOR", "1");
        // Tests wait for single steps. `-v` would also change the reports.
        if !words.iter().any(|word| word.starts_with("-v")) {
            command.env("ARCUS_LOG", "steps=warn");
        }
        command.arg("-f").arg(self.file()).args(&self.login);
        command
            .arg("--artifact")
            .arg(format!("grctl={}", grctl.display()))
            .args(&self.artifacts)
            .args(words)
            .stdin(Stdio::null());
        Ok(command)
    }

    /// Runs a command until it ends.
    ///
    /// # Errors
    /// If it cannot be started or does not end within `limit`.
    pub fn run(&self, words: &[&str], limit: Duration) -> Result<Ended> {
        self.start(words)?.end(limit)
    }

    /// Starts a command.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn start(&self, words: &[&str]) -> Result<Running> {
        Running::start(words.join(" "), &mut self.command(words)?)
    }

    /// Runs a command and parses its JSON output.
    ///
    /// # Errors
    /// If it does not end with `code`, or does not print JSON.
    pub fn json(&self, words: &[&str], code: i32, limit: Duration) -> Result<serde_json::Value> {
        let ended = self
            .run(&[&["-o", "json"], words].concat(), limit)?
            .code(code)?;
        serde_json::from_str(&ended.stdout)
            .with_context(|| format!("the output is not JSON:\n{}", ended.stdout))
    }

    /// The steps of a plan and the deferred steps, as one line each with the reason.
    ///
    /// # Errors
    /// If there is no plan.
    pub fn planned(&self, limit: Duration) -> Result<(Vec<String>, Vec<String>)> {
        self.planned_with(&[], limit)
    }

    fn planned_with(&self, words: &[&str], limit: Duration) -> Result<(Vec<String>, Vec<String>)> {
        let plan = self.json(&[words, &["plan"]].concat(), 0, limit)?;
        let line = |step: &serde_json::Value| {
            let of = |key: &str| step[key].as_str().unwrap_or_default();
            format!(
                "{}  {}, of {}: {}",
                of("node"),
                of("title"),
                of("plugin"),
                of("why")
            )
        };
        let lines = |key: &str| {
            plan[key]
                .as_array()
                .map(|steps| steps.iter().map(line).collect())
                .with_context(|| format!("the plan has no {key}"))
        };
        Ok((lines("steps")?, lines("later")?))
    }

    /// Checks that a plan is empty. `when` describes the situation for the error message.
    ///
    /// # Errors
    /// If steps are left, or there is no plan.
    pub fn nothing_is_left(&self, when: &str, limit: Duration) -> Result<()> {
        self.nothing_is_left_with(&[], when, limit)
    }

    /// As [`Checkout::nothing_is_left`], with options before the command.
    ///
    /// # Errors
    /// If steps are left, or there is no plan.
    pub fn nothing_is_left_with(&self, words: &[&str], when: &str, limit: Duration) -> Result<()> {
        let (steps, later) = self.planned_with(words, limit)?;
        ensure!(
            steps.is_empty() && later.is_empty(),
            "{when}, these steps are left:\n  {}",
            [steps, later].concat().join("\n  ")
        );
        Ok(())
    }

    /// The checks that do not pass now, as `id@node`, or `id` for checks of the whole cluster.
    ///
    /// # Errors
    /// If there are no checks.
    pub fn failing(&self, limit: Duration) -> Result<Vec<String>> {
        let ended = self.run(&["-o", "json", "verify", "--no-wait"], limit)?;
        let printed: serde_json::Value =
            serde_json::from_str(&ended.stdout).with_context(|| {
                format!("the output is not JSON:\n{}{}", ended.stdout, ended.stderr)
            })?;
        let checks = printed["checks"]
            .as_array()
            .filter(|checks| !checks.is_empty())
            .with_context(|| format!("there are no checks: {printed:#}"))?;
        let bad = checks
            .iter()
            .filter(|check| !matches!(check["result"].as_str(), Some("passed" | "warned")));
        let names: Vec<String> = bad.map(name).collect();
        ensure!(
            ended.status.success() == names.is_empty(),
            "it ended with {}, but these checks did not pass: {names:?}",
            ended.status
        );
        Ok(names)
    }

    /// Runs these drills of applications. They must restore all nodes, and lose no data. Outages are printed, but never
    /// asserted, because a busy machine makes them longer.
    ///
    /// # Errors
    /// If data is lost, other drills ran, an application never answers again, or the cluster does not recover.
    pub fn drill_app(&self, options: &[&str], drills: &[&str], limit: Duration) -> Result<()> {
        let words = ["-o", "json", "drill", "--accept", "outage", "--yes"];
        let ended = self.run(&[&words[..], drills, options].concat(), limit)?;
        let report: serde_json::Value = serde_json::from_str(&ended.stdout)
            .with_context(|| format!("no JSON:\n{}\n{}", ended.stdout, ended.stderr))?;
        let results = report["drills"].as_array().context("no drills")?;
        let ids: Vec<&serde_json::Value> = results.iter().map(|drill| &drill["id"]).collect();
        ensure!(ids == drills, "{report:#}");
        for drill in results {
            let monitors = drill["watches"].as_array().context("no monitors")?;
            for monitor in monitors {
                eprintln!(
                    "          {}, {}: outage {} ms, and {} ms while restoring; {} of {} requests failed",
                    drill["id"],
                    monitor["id"],
                    monitor["outage_ms"],
                    monitor["fail_back_ms"],
                    monitor["failed"],
                    monitor["attempts"]
                );
                ensure!(monitor["outage_ms"].is_u64(), "{drill:#}");
            }
            let stores = |it: &&serde_json::Value| it["acknowledged"].is_u64();
            let writers: Vec<_> = monitors.iter().filter(stores).collect();
            let is_whole =
                |it: &&serde_json::Value| it["acknowledged"].as_u64() > Some(3) && it["lost"] == 0;
            ensure!(
                drill["restored"] == true && !writers.is_empty() && writers.iter().all(is_whole),
                "{drill:#}"
            );
        }
        ensure!(
            report["not_verified"] == serde_json::json!([]),
            "{report:#}"
        );
        Ok(())
    }

    /// Applies with these options, verifies, and checks that the next plan is empty.
    ///
    /// # Errors
    /// If a command fails, or steps are left.
    pub fn converged(&self, words: &[&str], limit: Duration) -> Result<()> {
        self.applied(words, limit)?;
        self.verified(limit)
    }

    /// Applies the cluster file, without verifying.
    ///
    /// # Errors
    /// If the apply fails.
    pub fn applied(&self, words: &[&str], limit: Duration) -> Result<()> {
        let apply = [&["apply", "--yes", "--no-verify"], words].concat();
        self.run(&apply, limit)?.code(0).map(drop)
    }

    /// Verifies the cluster, and plans again.
    ///
    /// # Errors
    /// If a check fails, or the plan has steps.
    pub fn verified(&self, limit: Duration) -> Result<()> {
        self.run(&["verify"], limit)?.code(0)?;
        self.nothing_is_left("applied and verified", limit)
    }
}

/// The digest of a component, for `plugin approve --digest`.
///
/// # Errors
/// If it cannot be read.
pub fn approved(component: &Path) -> Result<String> {
    use sha2::Digest as _;
    let bytes = fs::read(component).with_context(|| component.display().to_string())?;
    Ok(hex::encode(sha2::Sha256::digest(bytes)))
}

/// The name of a check with its node.
fn name(check: &serde_json::Value) -> String {
    let id = check["id"].as_str().unwrap_or_default();
    match check["node"].as_str() {
        Some(node) => format!("{id}@{node}"),
        None => id.to_owned(),
    }
}

/// The cache of compiled plugins, shared by all tests.
fn cache() -> PathBuf {
    crate::root().join("target/tmp/cache")
}
