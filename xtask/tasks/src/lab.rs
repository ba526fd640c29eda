//! `cargo xtask lab`: runs real nodes for a cluster file, for manual tests.

use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result, bail};
use arcus_lab::{Base, Folder, Node, Options, System, World, nodes_of, standin};
use clap::Subcommand;

/// Commands of `cargo xtask lab`.
#[derive(Subcommand)]
pub enum Lab {
    /// Start the nodes of a cluster file
    Up {
        /// Cluster file
        file: PathBuf,
        /// Version of Rainbond that the stand-ins imitate
        #[arg(long, default_value = "5.1", value_parser = ["5.0", "5.1"])]
        version: String,
        /// Duration of the stand-in for `grctl init`, in seconds
        #[arg(long, default_value_t = 5)]
        init_seconds: u32,
        /// Folder with real images, which replace those of the lab; CONTRIBUTING.md names its layout
        #[arg(long)]
        folder: Option<PathBuf>,
    },
    /// Run a command on a node, or on this machine in the lab's network
    Exec {
        /// Node; default: this machine
        node: Option<String>,
        /// Command
        #[arg(last = true, required = true)]
        command: Vec<String>,
    },
    /// Open an SSH session to a node
    Ssh {
        /// Node
        node: String,
    },
    /// Simulate a power loss of a node
    PowerOff {
        /// Node
        node: String,
    },
    /// Switch a node on and wait for its SSH server
    PowerOn {
        /// Node
        node: String,
    },
    /// Replace a node by a bare machine with the same address
    Reinstall {
        /// Node
        node: String,
        /// Install Debian 13 on a node of Kubernetes
        #[arg(long)]
        debian_13: bool,
    },
    /// Disconnect a node from the network
    Cut {
        /// Node
        node: String,
    },
    /// Connect a node again
    Heal {
        /// Node
        node: String,
    },
    /// Limit the bandwidth of a node
    Slow {
        /// Node
        node: String,
        /// Kilobits per second; 0 removes the limit
        kbit: u32,
    },
    /// Print the path of a program for `arcus drill vip --power-hook`
    PowerHook,
    /// Show the nodes
    Status,
    /// Stop the lab and remove it
    Down,
    /// Test storage migrations on separate nodes: interrupt them at every journal entry, in both directions
    Soak {
        /// Number of files to move
        #[arg(long, default_value_t = 3000)]
        files: u32,
        /// Minutes after which runs are no longer interrupted; both directions are always completed
        #[arg(long, default_value_t = 600)]
        minutes: u64,
    },
}

/// Runs the command.
pub fn run(root: &Path, lab: Lab) -> Result<()> {
    let dir = dir(root);
    match lab {
        Lab::Up {
            file,
            version,
            init_seconds,
            folder,
        } => {
            let mut options = Options::default().knob("init-seconds", &format!("{init_seconds}\n"));
            if let Some(folder) = folder {
                options = options.folder(&Folder::at(&folder)?);
            }
            up(&dir, &file, &version, options)
        }
        Lab::Exec { node, command } => {
            let (program, args) = command.split_first().context("the command is missing")?;
            let world = World::attach(&dir)?;
            let mut command = match node {
                None => world.operator(program),
                Some(node) => world.node(&node)?.command(program)?,
            };
            // Replace this process, so that signals and the exit status are those of the command.
            let error = command.args(args).exec();
            bail!("running {program}: {error}")
        }
        Lab::Ssh { node } => bail!("running ssh: {}", World::attach(&dir)?.ssh(&node)?.exec()),
        Lab::PowerOff { node } => on(&dir, &node, |node| node.power_off()),
        Lab::PowerOn { node } => on(&dir, &node, |node| node.power_on().map(drop)),
        Lab::Reinstall { node, debian_13 } => on(&dir, &node, |node| match debian_13 {
            true => node.reinstall_as(System::Debian13).map(drop),
            false => node.reinstall().map(drop),
        }),
        Lab::Cut { node } => on(&dir, &node, |node| node.cut()),
        Lab::Heal { node } => on(&dir, &node, |node| node.heal()),
        Lab::Slow { node, kbit: 0 } => on(&dir, &node, |node| node.unslow()),
        Lab::Slow { node, kbit } => on(&dir, &node, |node| node.slow(kbit)),
        Lab::PowerHook => {
            println!("{}", power_hook(&dir)?.display());
            Ok(())
        }
        Lab::Status => {
            let world = World::attach(&dir)?;
            for node in world.nodes() {
                let state = if node.is_on() { "on" } else { "off" };
                println!(
                    "{:<14} {:<15} {state:<4} {}",
                    node.name(),
                    node.address(),
                    node.spec().roles.join(",")
                );
            }
            Ok(())
        }
        Lab::Soak { files, minutes } => soak(files, minutes),
        Lab::Down => {
            let began = Instant::now();
            World::end(&dir)?;
            eprintln!("lab: down in {:.1} s", began.elapsed().as_secs_f32());
            Ok(())
        }
    }
}

/// Builds while the lab downloads its packages, which needs little CPU time.
pub fn prepare<T, U: Send>(
    build: impl FnOnce() -> Result<T>,
    fetch: impl FnOnce(&mut dyn FnMut(&str)) -> Result<U> + Send,
) -> Result<(T, U)> {
    arcus_lab::ensure_root()?;
    std::thread::scope(|scope| {
        let fetching = scope.spawn(|| {
            let say = &mut |line: &str| eprintln!("{line}");
            arcus_lab::ensure(say)?;
            fetch(say)
        });
        let built = build()?;
        let fetched = fetching.join().expect("fetching does not panic")?;
        Ok((built, fetched))
    })
}

/// The folder of the running lab. Each work tree has its own.
pub fn dir(root: &Path) -> PathBuf {
    crate::build::target(root).join("lab")
}

fn on(dir: &Path, name: &str, act: impl FnOnce(&Node<'_>) -> Result<()>) -> Result<()> {
    let world = World::attach(dir)?;
    act(&world.node(name)?).with_context(|| name.to_owned())
}

/// Removes what an ended lab has left in this folder. Fails if one is running there.
pub fn clear(dir: &Path) -> Result<()> {
    if World::attach(dir).is_ok() {
        bail!(
            "a lab is already running; see `cargo xtask lab status`, or stop it with `cargo xtask lab down`"
        );
    }
    World::end(dir)
}

fn up(dir: &Path, file: &Path, version: &str, options: Options) -> Result<()> {
    let nodes = nodes_of(file)?;
    clear(dir)?;
    let say = &mut |line: &str| eprintln!("{line}");
    arcus_lab::ensure(say)?;
    let base = Base::ensure_for(&nodes, say)?;
    let began = Instant::now();
    let options = Options {
        dir: Some(dir.to_owned()),
        keep: true,
        ..options.knob("version", &format!("{version}\n"))
    };
    let world = World::start(&base, &nodes, &options)?;
    eprintln!(
        "lab: {} nodes are ready after {:.1} s",
        nodes.len(),
        began.elapsed().as_secs_f32()
    );
    let hook = power_hook(dir)?;
    let mut file = file.canonicalize()?;
    if file.ancestors().any(|it| it.ends_with("examples")) {
        let text = arcus_lab::fit(&std::fs::read_to_string(&file)?);
        file = dir.join("cluster.yaml");
        std::fs::write(&file, text)?;
    }
    for node in &nodes {
        println!(
            "{:<14} {:<15} {}",
            node.name,
            node.address,
            node.roles.join(",")
        );
    }
    println!();
    println!("key           {}", world.key().display());
    println!("known hosts   {}", world.known_hosts().display());
    println!("a node        cargo xtask lab ssh {}", nodes[0].name);
    println!(
        "              cargo xtask lab exec -- ssh {} root@{}",
        world.ssh_args().join(" "),
        nodes[0].address
    );
    println!(
        "arcus         cargo xtask lab exec -- target/debug/arcus -f {} --identity {} plan",
        file.display(),
        world.key().display()
    );
    println!(
        "grctl         {} (a stand-in)",
        standin(&format!("grctl-{version}"))?.display()
    );
    println!("power hook    {}", hook.display());
    println!("stop          cargo xtask lab down");
    world.leave();
    Ok(())
}

/// Runs the migration test with these limits.
fn soak(files: u32, minutes: u64) -> Result<()> {
    crate::build::run(
        std::process::Command::new(std::env::current_exe()?)
            .args(["test", "--long", "killed_at_every_entry_of_the_journal"])
            .env("ARCUS_SOAK_FILES", files.to_string())
            .env("ARCUS_SOAK_MINUTES", minutes.to_string()),
    )
}

/// Writes a script for `--power-hook`.
pub fn power_hook(dir: &Path) -> Result<PathBuf> {
    script(dir, "power-hook", r#""power-$1" "$2""#)
}

/// Writes a script that runs this command in the lab's network, with the script's arguments after it.
pub fn operator_script(dir: &Path, name: &str, command: &[&str]) -> Result<PathBuf> {
    let words = Vec::from_iter(command.iter().map(|word| quote(word))).join(" ");
    script(dir, name, &format!(r#"exec -- {words} "$@""#))
}

/// Writes a script to the lab's folder `bin`. It runs `cargo xtask lab` for this lab, with these words of the shell.
fn script(dir: &Path, name: &str, words: &str) -> Result<PathBuf> {
    let own = std::env::current_exe().context("finding this program")?;
    let text = format!(
        "#!/bin/sh\nset -eu\nexport CARGO_TARGET_DIR={}\nexec {} lab {words}\n",
        quote(&dir.parent().context("no parent")?.to_string_lossy()),
        quote(&own.to_string_lossy())
    );
    std::fs::create_dir_all(dir.join("bin"))?;
    let path = dir.join("bin").join(name);
    std::fs::write(&path, text).with_context(|| format!("writing {}", path.display()))?;
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755))?;
    Ok(path)
}

/// The text as one word of the shell.
pub fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}
