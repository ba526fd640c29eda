//! The work of a plugin author: runs the commands of `docs/writing-plugins/first-plugin.md`, and builds a crate for each concern.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::nodes_of;
use arcus_tests::{Ended, Running, approved, arcus, bare, root};

/// Most of the time is for compiling the SDK, about a minute on an idle machine.
const LIMIT: Duration = Duration::from_secs(1200);

/// The author's directories, with `arcus` in `PATH`. All tests share one target directory, because the SDK takes long
/// to compile.
struct Author {
    home: tempfile::TempDir,
}

impl Author {
    fn new() -> Result<Self> {
        let home = tempfile::Builder::new()
            .permissions(fs::Permissions::from_mode(0o700))
            .tempdir()?;
        for folder in ["bin", "work", "state"] {
            fs::create_dir(home.path().join(folder))?;
        }
        std::os::unix::fs::symlink(arcus()?, home.path().join("bin/arcus"))?;
        fs::create_dir(home.path().join(".cargo"))?;
        let target = root().join("target/tests/author");
        fs::write(
            home.path().join(".cargo/config.toml"),
            format!("[build]\ntarget-dir = {:?}\n", target.display().to_string()),
        )?;
        Ok(Self { home })
    }

    fn work(&self) -> PathBuf {
        self.home.path().join("work")
    }

    /// Runs a program in the author's environment.
    fn command(&self, program: &str, folder: &Path) -> Result<Command> {
        let mut command = Command::new(program);
        self.set_environment(&mut command)?.current_dir(folder);
        Ok(command)
    }

    /// Sets the author's environment.
    fn set_environment<'c>(&self, command: &'c mut Command) -> Result<&'c mut Command> {
        let path = std::env::var_os("PATH").context("no PATH")?;
        let path = std::env::join_paths(
            std::iter::once(self.home.path().join("bin")).chain(std::env::split_paths(&path)),
        )?;
        command
            .env("PATH", path)
            .env("SDK", root().join("sdk"))
            .env("CARGO_NET_OFFLINE", "true")
            .stdin(Stdio::null())
            .env("NO_COLOR", "1");
        command
            .env("XDG_STATE_HOME", self.home.path().join("state"))
            .env("XDG_CACHE_HOME", root().join("target/tmp/cache"));
        Ok(command
            .env_remove("CARGO_TARGET_DIR")
            .env_remove("RUSTFLAGS"))
    }

    fn arcus(&self, folder: &Path, words: &[&str]) -> Result<Ended> {
        Running::start(words.join(" "), self.command("arcus", folder)?.args(words))?.end(LIMIT)
    }
}

/// Contents of all code blocks of a kind.
fn fenced(text: &str, kind: &str) -> Vec<String> {
    let (mut found, mut within) = (Vec::new(), None::<String>);
    for line in text.lines() {
        match (&mut within, line.strip_prefix("```")) {
            (None, Some(opened)) => {
                within = Some(if opened == kind {
                    String::new()
                } else {
                    "\0".into()
                })
            }
            (Some(block), Some("")) => {
                if !block.starts_with('\0') {
                    found.push(std::mem::take(block));
                }
                within = None;
            }
            (Some(block), _) => {
                block.push_str(line);
                block.push('\n');
            }
            (None, None) => {}
        }
    }
    found
}

/// Replaces a section of a cluster file with one line.
fn choose(file: &Path, section: &str, line: &str) -> Result<()> {
    let text = fs::read_to_string(file)?;
    let begin = text
        .find(&format!("\n{section}:\n"))
        .with_context(|| format!("{section} is not in\n{text}"))?
        + 1;
    let rest = &text[begin..];
    let end = rest
        .match_indices('\n')
        .map(|(at, _)| at + 1)
        .find(|at| !rest[*at..].starts_with([' ', '\n']))
        .unwrap_or(rest.len());
    fs::write(file, format!("{}{line}\n{}", &text[..begin], &rest[end..])).context("writing it")
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long plugins"]
fn commands_of_the_plugin_guide_work() {
    let page =
        fs::read_to_string(root().join("docs/writing-plugins/first-plugin.md")).expect("the guide");
    let (commands, yaml) = (fenced(&page, "sh"), fenced(&page, "yaml"));
    assert!(
        commands.len() >= 6 && yaml.len() == 1,
        "the guide has changed: {commands:?}"
    );
    let author = Author::new().expect("an author");
    // The commands run in one shell, as for a reader. The cluster file is edited where the page says so. Commands that
    // need nodes run in the next test.
    let (_, commands) = commands.split_last().expect("commands");
    let (last, first) = commands.split_last().expect("commands");
    for (script, folder) in [
        (first.concat(), author.work()),
        (last.clone(), author.work()),
    ] {
        if script == *last {
            choose(
                &author.work().join("cluster.yaml"),
                "storage",
                yaml[0].trim_end(),
            )
            .expect("the line of the page");
        }
        let mut shell = author.command("bash", &folder).expect("a shell");
        let ended = Running::start("the guide".into(), shell.args(["-euxc", &script]))
            .and_then(|running| running.end(LIMIT))
            .expect("it ends");
        let ended = ended.code(0).expect("all commands succeed");
        let all = format!("{}{}", ended.stdout, ended.stderr);
        let expected: &[&str] = if script == *last {
            &["storage-shelf 0.1.0 is approved", "approved, unsigned"]
        } else {
            &[
                "Permissions:",
                "test result: ok",
                " 0 failed, 0 skipped",
                "now approve it",
            ]
        };
        for words in expected {
            assert!(all.contains(words), "{words:?} is missing:\n{all}");
        }
    }
}

/// Bare machines. The test uses a network plugin, because a storage plugin would need an NFS server.
const LAB: &str = "\
cluster: { name: trial, id: 3c7e9b15-4d02-4f6a-8a51-6e0d2b9c7f38 }
nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage] }
  - { name: compute01, address: 10.99.0.21, roles: [compute] }
network: { use: site }
preflight: { relax: [cpu, memory, disk-size, time-sync] }
";

#[test]
#[ignore = "needs root and time: cargo xtask test --long plugins"]
fn edited_template_can_be_applied_to_nodes() {
    on_nodes().expect("from a template to an apply");
}

fn on_nodes() -> Result<()> {
    let page = fs::read_to_string(root().join("docs/writing-plugins/first-plugin.md"))?;
    let as_network = |block: &String| {
        // With the repository's SDK, which the other tests have compiled.
        block
            .replace(
                "--concern storage shelf",
                "--concern network site --sdk \"$SDK\"",
            )
            .replace("storage-shelf", "network-site")
    };
    let blocks: Vec<String> = fenced(&page, "sh").iter().map(as_network).collect();
    let [create, rest @ .., take, approve, nodes] = blocks.as_slice() else {
        anyhow::bail!("the guide has changed: {blocks:?}")
    };
    ensure!(
        create.contains("network site")
            && take.contains("plugin add network-site")
            && nodes.contains("arcus apply"),
        "the guide has changed: {blocks:?}"
    );
    let author = Author::new()?;
    let (work, folder) = (author.work(), author.work().join("network-site"));
    let run = |mut shell: Command, script: &str| {
        Running::start("the guide".into(), shell.args(["-euxc", script]))?
            .end(LIMIT)?
            .code(0)
    };
    run(author.command("bash", &work)?, create)?;
    // The author's change to the template.
    let source = folder.join("src/lib.rs");
    let text = fs::read_to_string(&source)?;
    let edited = text.replace("\"forward packets\"", "\"forward packets at this site\"");
    ensure!(edited != text, "the template has changed:\n{text}");
    fs::write(&source, edited)?;
    run(author.command("bash", &folder)?, &rest.concat())?.says(" 0 failed, 0 skipped")?;
    run(author.command("bash", &folder)?, take)?.says("network-site 0.1.0 is pinned")?;
    // Use the lab's nodes and their host keys.
    let file = work.join("cluster.yaml");
    fs::write(&file, LAB)?;
    let world = bare(&nodes_of(&file)?, |options| options)?;
    fs::copy(world.known_hosts(), work.join("known_hosts"))?;
    run(author.command("bash", &work)?, approve)?.says("approved, unsigned")?;
    let on_lab = |script: &str| {
        let mut operator = world.operator("bash");
        author
            .set_environment(&mut operator)?
            .current_dir(&work)
            .env("ARCUS_IDENTITY", world.key())
            .env_remove("SSH_AUTH_SOCK");
        run(operator, script)
    };
    on_lab(nodes)?.says("forward packets at this site")?;
    for node in ["manage01", "compute01"] {
        let kept = world
            .node(node)?
            .sh("cat /etc/sysctl.d/60-arcus-network-site-*; sysctl -n net.ipv4.ip_forward")?;
        ensure!(kept == "net.ipv4.ip_forward = 1\n1\n", "{node}: {kept}");
    }
    on_lab("arcus plan")?.says("no changes")?;
    world.stop()
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long plugins"]
fn templates_of_all_concerns_build_reproducibly() {
    let author = Author::new().expect("an author");
    let work = author.work();
    let sdk = root().join("sdk").display().to_string();
    for (concern, name, plugin) in [
        ("storage", "first", "storage-first"),
        ("network", "network-first", "network-first"),
        ("gateway", "first", "gateway-first"),
        ("kubernetes", "first", "kubernetes-first"),
        ("ingress", "first", "ingress-first"),
        ("backup", "first", "backup-first"),
        ("platform", "first", "platform-first"),
        ("preflight", "site", "preflight"),
    ] {
        let new = ["plugin", "new", "--concern", concern, name, "--sdk", &sdk];
        let written = author
            .arcus(&work, &[&new[..], &["-o", "json"]].concat())
            .and_then(|ended| ended.code(0)?.json())
            .expect("it is written");
        assert_eq!(written["plugin"], plugin);
        let folder = work.join(written["written"].as_str().expect("a folder"));
        author
            .arcus(&folder, &["plugin", "build", "--offline"])
            .and_then(|ended| ended.code(0))
            .expect("it builds");
        let component = folder.join(plugin).with_extension("wasm");
        let path = component.display().to_string();
        author
            .arcus(&folder, &["plugin", "inspect", &path])
            .and_then(|ended| ended.code(0)?.says(plugin))
            .expect("it is a plugin");
        author
            .arcus(&folder, &["plugin", "test", &path, "--world", "world.toml"])
            .and_then(|ended| ended.code(0)?.says(" 0 failed, 0 skipped"))
            .expect("it conforms");
        if concern == "storage" {
            again(&author, &folder, &component).expect("the same bytes");
            for_wasi(&author, &folder).expect("what cargo makes for WASI");
        }
    }
    // Existing files are not replaced, and invalid names are refused.
    for (name, sdk, code) in [
        ("first", sdk.as_str(), "plugin.not-written"),
        ("../x", sdk.as_str(), "plugin.name"),
        ("x", "/nowhere", "plugin.no-sdk"),
    ] {
        let words = ["plugin", "new", "--concern", "storage", name, "--sdk", sdk];
        author
            .arcus(&work, &words)
            .and_then(|ended| ended.code(3)?.says(code))
            .expect("refused");
    }
    author
        .arcus(&work, &["plugin", "build"])
        .and_then(|ended| ended.code(3)?.says("plugin.no-crate"))
        .expect("refused");
}

/// The same crate in another directory must give the same component.
fn again(author: &Author, folder: &Path, component: &Path) -> Result<()> {
    let elsewhere = author.home.path().join("elsewhere/deeper");
    fs::create_dir_all(elsewhere.join("src"))?;
    for file in ["Cargo.toml", "Cargo.lock", "manifest.toml", "src/lib.rs"] {
        fs::copy(folder.join(file), elsewhere.join(file))?;
    }
    author
        .arcus(&elsewhere, &["plugin", "build", "--offline"])?
        .code(0)?;
    let (one, other) = (
        approved(component)?,
        approved(&elsewhere.join(component.file_name().context("no name")?))?,
    );
    ensure!(one == other, "different digests: {one} and {other}");
    Ok(())
}

/// Builds with cargo for WASI. The plugin gets no WASI functions: a call to one ends the plugin's call with an error.
fn for_wasi(author: &Author, folder: &Path) -> Result<()> {
    const TARGET: &str = "wasm32-wasip2";
    let built = || -> Result<()> {
        let mut cargo = author.command("cargo", folder)?;
        // The same settings as `plugin build`, so that cargo can reuse the compiled SDK.
        for (setting, value) in [
            ("OPT_LEVEL", "z"),
            ("LTO", "true"),
            ("CODEGEN_UNITS", "1"),
            ("PANIC", "abort"),
            ("STRIP", "debuginfo"),
            ("DEBUG", "false"),
        ] {
            cargo.env(format!("CARGO_PROFILE_RELEASE_{setting}"), value);
        }
        Running::start(
            TARGET.into(),
            cargo.args(["build", "--release", "--offline", "--target", TARGET]),
        )?
        .end(LIMIT)?
        .code(0)?;
        let module = root()
            .join("target/tests/author")
            .join(TARGET)
            .join("release/storage_first.wasm")
            .display()
            .to_string();
        author
            .arcus(folder, &["plugin", "build", "--module", &module])?
            .code(0)
            .map(drop)
    };
    let tried = || {
        author.arcus(
            folder,
            &[
                "plugin",
                "test",
                "storage-first.wasm",
                "--world",
                "world.toml",
            ],
        )
    };
    built()?;
    author
        .arcus(folder, &["plugin", "inspect", "./storage-first.wasm"])?
        .code(0)?
        .says("withheld   wasi:cli/environment@0.2.")?;
    tried()?.code(0)?.says(" 0 failed, 0 skipped")?;
    let code = folder.join("src/lib.rs");
    let text = fs::read_to_string(&code)?;
    let begin = "plan: &mut Plan) -> Result<(), Vec<Problem>> {\n";
    ensure!(text.contains(begin), "the template has changed");
    fs::write(
        &code,
        text.replace(
            begin,
            &format!("{begin}        let _ = std::env::var(\"HOME\");\n"),
        ),
    )?;
    built()?;
    tried()?
        .code(6)?
        .says("it called `wasi:cli/environment@0.2.")?
        .says("plugins have no access to the operating system")?;
    Ok(())
}
