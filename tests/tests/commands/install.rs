//! Installs Arcus as the README says, from a git URL and from the archive, and uses each binary outside the repository.
//!
//! The build folders stay between runs. Cargo's variables apply: `CARGO_PROFILE_RELEASE_OPT_LEVEL=0` shortens the builds.

mod plain_cargo;

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{World, nodes_of};
use arcus_tests::{Checkout, Ended, Running, bare, root, stage};

/// Longest time for a release build on a slow machine.
const BUILD: Duration = Duration::from_secs(3 * 3600);
/// Longest time for other commands. The slowest one compiles the SDK.
const LIMIT: Duration = Duration::from_secs(1200);
/// Name of the repository that is installed from. Cargo names its checkouts after it.
const REPOSITORY: &str = "arcus-install-test";
/// The most memory of a process of the agent, in KiB.
const MEMORY: u32 = 30_000;
const COMPILING: &str = "compiling built-in plugins";

const CLUSTER: &str = "\
cluster: { name: installed, id: 6d1f8a32-9b47-4c05-a7e3-2f5c0b9d4e61 }
ssh: { user: root }
nodes:
  - { name: one, address: 10.99.0.11, roles: [manage, gateway] }
  - { name: two, address: 10.99.0.12, roles: [compute, gateway] }
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }
preflight: { relax: [cpu, memory, disk-size, os, time-sync] }
";

#[test]
#[ignore = "needs root and time: cargo xtask test --long cargo-install"]
fn binary_from_a_git_url_works_outside_the_repository() -> Result<()> {
    let user = User::new()?;
    stage("cargo install", || {
        let repository = kept()?.join(REPOSITORY);
        let commit = snapshot(&repository)?;
        let build = build_folder(&commit)?;
        let mut install = user.command("cargo");
        install
            .args(["install", "--locked", "--git"])
            .arg(format!("file://{}", repository.display()))
            .args(["arcus", "--root"])
            .arg(user.home.path())
            .env("CARGO_TARGET_DIR", build);
        run(&mut install, BUILD)?;
        checkout_is_unchanged(&commit)
    })?;
    stage("plugins are compiled at first use", || {
        user.arcus(&["validate"])?.says(COMPILING)?;
        user.arcus(&["validate"])?.never_says(COMPILING).map(drop)
    })?;
    user.uses_arcus()?;
    stage("build a cluster", || user.builds_a_cluster())
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long archive"]
fn binary_from_the_archive_works_outside_the_repository() -> Result<()> {
    let user = User::new()?;
    stage("cargo xtask dist", || {
        let machine = env::consts::ARCH.replace("aarch64", "arm64");
        let mut dist = outside_of_cargo("cargo");
        dist.current_dir(root()).args(["xtask", "dist", &machine]);
        let printed = run(&mut dist, BUILD)?.stdout;
        let archive = printed.lines().last().context("no archive is named")?;
        let mut tar = user.command("tar");
        tar.args(["-xzf", archive, "--strip-components=1", "-C", "bin"]);
        run(&mut tar, LIMIT).map(drop)
    })?;
    stage("plugins come with machine code", || {
        user.arcus(&["validate"])?.never_says(COMPILING).map(drop)
    })?;
    user.uses_arcus()?;
    stage("build the new plugin", || user.builds_the_plugin())?;
    stage("the agent is static, and needs little memory", || {
        user.runs_the_agent()
    })
}

/// A home folder with a cluster file. Arcus is installed as `bin/arcus`.
struct User {
    home: tempfile::TempDir,
}

impl User {
    fn new() -> Result<Self> {
        let home = tempfile::Builder::new()
            .permissions(fs::Permissions::from_mode(0o700))
            .tempdir()?;
        fs::create_dir(home.path().join("bin"))?;
        fs::write(home.path().join("cluster.yaml"), CLUSTER)?;
        Ok(Self { home })
    }

    fn binary(&self) -> PathBuf {
        self.home.path().join("bin/arcus")
    }

    fn command(&self, program: impl AsRef<Path>) -> Command {
        let mut command = outside_of_cargo(program);
        command
            .current_dir(self.home.path())
            .env("XDG_CACHE_HOME", self.home.path().join("cache"))
            .env("XDG_STATE_HOME", self.home.path().join("state"));
        command
    }

    fn arcus(&self, words: &[&str]) -> Result<Ended> {
        run(self.command(self.binary()).args(words), LIMIT)
    }

    fn uses_arcus(&self) -> Result<()> {
        stage("list the built-in plugins", || self.lists_plugins())?;
        stage("create a plugin", || self.creates_a_plugin())
    }

    /// The plugins must be those of the repository's own build, byte for byte.
    fn lists_plugins(&self) -> Result<()> {
        let digests = |binary: PathBuf| -> Result<BTreeMap<String, String>> {
            let mut list = self.command(binary);
            let listed = run(list.args(["plugin", "list", "-o", "json"]), LIMIT)?.json()?;
            let plugins = listed["plugins"].as_array().context("no plugins")?;
            Ok(plugins
                .iter()
                .map(|plugin| (plugin["name"].to_string(), plugin["digest"].to_string()))
                .collect())
        };
        let (installed, own) = (digests(self.binary())?, digests(arcus_tests::arcus()?)?);
        let crates = fs::read_dir(root().join("plugins"))?
            .flatten()
            .filter(|entry| entry.path().join("manifest.toml").is_file());
        ensure!(installed.len() == crates.count(), "{installed:#?}");
        ensure!(installed == own, "{installed:#?} differ from {own:#?}");
        Ok(())
    }

    /// The crate must be the one that the repository's own build writes. So only one of the tests has to compile it.
    fn creates_a_plugin(&self) -> Result<()> {
        let new = ["plugin", "new", "--concern", "storage", "shelf"];
        self.arcus(&new)?;
        let own = self.home.path().join("own");
        fs::create_dir(&own)?;
        let mut arcus = self.command(arcus_tests::arcus()?);
        run(arcus.current_dir(&own).args(new), LIMIT)?;
        let mut diff = self.command("diff");
        run(
            diff.args(["-r", "own/storage-shelf", "storage-shelf"]),
            LIMIT,
        )?;
        self.in_crate(Path::new("cargo"), &["tree", "--offline"])?
            .says("storage-shelf/arcus-sdk/sdk")?
            .never_says(&root().display().to_string())?
            .never_says(REPOSITORY)?;
        Ok(())
    }

    fn in_crate(&self, program: &Path, words: &[&str]) -> Result<Ended> {
        let mut command = self.command(program);
        command
            .current_dir(self.home.path().join("storage-shelf"))
            .env("CARGO_TARGET_DIR", kept()?.join("plugin"));
        run(command.args(words), LIMIT)
    }

    fn builds_the_plugin(&self) -> Result<()> {
        let (cargo, arcus) = (Path::new("cargo"), self.binary());
        self.in_crate(cargo, &["test", "--offline"])?
            .says("test result: ok")?;
        self.in_crate(&arcus, &["plugin", "build", "--offline"])?;
        let test = [
            "plugin",
            "test",
            "storage-shelf.wasm",
            "--world",
            "world.toml",
        ];
        self.in_crate(&arcus, &test)?.says(" 0 failed, 0 skipped")?;
        Ok(())
    }

    fn builds_a_cluster(&self) -> Result<()> {
        let file = self.home.path().join("cluster.yaml");
        let world = bare(&nodes_of(&file)?, |options| options)?;
        let mut checkout = Checkout::new(&world, &file)?;
        checkout.use_binary(self.binary());
        checkout.converged(&[], LIMIT)?;
        one_node_has_the_vip(&world)?;
        world.stop()
    }

    /// The other tests have a debug build of the agent, which is larger and needs shared libraries.
    fn runs_the_agent(&self) -> Result<()> {
        let file = root().join("examples/kubernetes/cluster.yaml");
        let world = bare(&nodes_of(&file)?, |options| options)?;
        let mut checkout = Checkout::new(&world, &file)?;
        checkout.use_binary(self.binary());
        checkout.converged(&[], LIMIT)?;
        one_node_has_the_vip(&world)?;
        let users = Users::on(&world, "k2")?;
        users.apply(include_str!("../../cases/ordinary-app.yaml"))?;
        users.gets(8080, "any", "shop")?;
        for node in world.nodes() {
            node.sh(
                "for id in $(pidof arcus-agent); do ! grep libc.so /proc/$id/maps || exit 1; done",
            )?;
            let peaks = node.sh(
                "for id in $(pidof arcus-agent); do awk '/VmHWM/ { print $2 }' /proc/$id/status; done",
            )?;
            let peaks: Vec<u32> = peaks.lines().filter_map(|line| line.parse().ok()).collect();
            eprintln!("   memory of the agent and the controller: {peaks:?} KiB");
            ensure!(
                peaks.len() == 2 && peaks.iter().all(|peak| *peak < MEMORY),
                "{peaks:?}"
            );
        }
        world.stop()
    }
}

fn one_node_has_the_vip(world: &World) -> Result<()> {
    let mut addresses = String::new();
    for node in world.nodes() {
        addresses += &node.sh("ip addr")?;
    }
    ensure!(
        addresses.matches("10.99.0.100/").count() == 1,
        "{addresses}"
    );
    Ok(())
}

/// The folder that stays between runs.
fn kept() -> Result<PathBuf> {
    let target =
        env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from);
    let folder = target.join("tests/install");
    fs::create_dir_all(&folder)?;
    Ok(folder.canonicalize()?)
}

/// The target folder for `cargo install`. Of a build of another commit, only the crates from registries stay.
fn build_folder(commit: &str) -> Result<PathBuf> {
    let (folder, record) = (kept()?.join("build"), kept()?.join("commit"));
    if folder.exists() && !fs::read_to_string(&record).is_ok_and(|built| built == commit) {
        let mut clean = outside_of_cargo("cargo");
        clean
            .current_dir(root())
            .args(["clean", "--release", "--workspace", "--target-dir"]);
        run(clean.arg(&folder), LIMIT)?;
    }
    fs::write(record, commit)?;
    Ok(folder)
}

/// A command without the variables that the repository's cargo has set for this test.
fn outside_of_cargo(program: impl AsRef<Path>) -> Command {
    let mut command = Command::new(program.as_ref());
    for (name, _) in env::vars_os() {
        let own = ["ARCUS_PREBUILT_PLUGINS", "CARGO_MANIFEST_", "CARGO_PKG_"];
        if own
            .iter()
            .any(|own| name.to_string_lossy().starts_with(own))
        {
            command.env_remove(name);
        }
    }
    command.env("NO_COLOR", "1").stdin(Stdio::null());
    command
}

fn run(command: &mut Command, limit: Duration) -> Result<Ended> {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let words: Vec<_> = words.map(|word| word.to_string_lossy()).collect();
    Running::start(words.join(" "), command)?
        .end(limit)?
        .code(0)
}

/// Commits the working tree to a bare repository. The same files give the same commit, so cargo can reuse its build.
fn snapshot(repository: &Path) -> Result<String> {
    let mut init = outside_of_cargo("git");
    run(init.args(["init", "--bare"]).arg(repository), LIMIT)?;
    let git = |words: &[&str]| -> Result<String> {
        let mut git = outside_of_cargo("git");
        git.current_dir(root())
            .env("GIT_DIR", repository)
            .env("GIT_WORK_TREE", root());
        for person in ["AUTHOR", "COMMITTER"] {
            git.env(format!("GIT_{person}_NAME"), "test")
                .env(format!("GIT_{person}_EMAIL"), "test@example.org")
                .env(format!("GIT_{person}_DATE"), "2026-01-01T00:00:00Z");
        }
        Ok(run(git.args(words), LIMIT)?.stdout.trim().to_owned())
    };
    git(&["add", "--all"])?;
    let commit = git(&["commit-tree", "-m", "Snapshot", &git(&["write-tree"])?])?;
    git(&["update-ref", "HEAD", &commit])?;
    Ok(commit)
}

/// Checks that the build wrote nothing to cargo's checkout of this commit.
fn checkout_is_unchanged(commit: &str) -> Result<()> {
    let home = env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(env::home_dir()?.join(".cargo")));
    let mut found = 0;
    for entry in fs::read_dir(home.context("no home")?.join("git/checkouts"))? {
        let entry = entry?;
        let checkout = entry.path().join(&commit[..7]);
        if entry.file_name().to_string_lossy().starts_with(REPOSITORY) && checkout.is_dir() {
            let mut status = outside_of_cargo("git");
            // Unlike `git status`, this also lists empty and ignored folders.
            status.current_dir(checkout).args([
                "ls-files",
                "--modified",
                "--others",
                "--directory",
            ]);
            let changed = run(&mut status, LIMIT)?.stdout;
            ensure!(changed == ".cargo-ok\n", "the build wrote:\n{changed}");
            found += 1;
        }
    }
    ensure!(found > 0, "cargo has no checkout of {commit}");
    Ok(())
}
