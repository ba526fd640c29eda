//! The measured tools, with their commands.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use arcus_lab::World;

use super::site::{Script, Site};

/// Time limits, with and without the installation of packages.
const LONG: Duration = Duration::from_secs(1200);
const SHORT: Duration = Duration::from_secs(420);

/// A measured tool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contender {
    /// This project.
    Arcus,
    /// One script per node over one connection, with OpenSSH.
    OpenSsh,
    /// The same with plain russh: the least possible time.
    Russh,
}

/// What a tool does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Task {
    /// Brings nodes to the desired state.
    Apply,
    /// Checks whether there is anything to do.
    Again,
}

/// Paths of programs and folders.
pub struct Tools {
    pub arcus: PathBuf,
    /// `arcus-floor`.
    pub floor: PathBuf,
    /// Folder for compiled plugins of Arcus.
    pub cache: PathBuf,
    /// Folder for approvals of Arcus.
    pub state: PathBuf,
}

impl Contender {
    /// The name in options and JSON.
    pub fn name(self) -> &'static str {
        match self {
            Contender::Arcus => "arcus",
            Contender::OpenSsh => "openssh",
            Contender::Russh => "russh",
        }
    }

    /// The name in tables.
    pub fn title(self) -> &'static str {
        match self {
            Contender::Arcus => "Arcus",
            Contender::OpenSsh => "floor, OpenSSH",
            Contender::Russh => "floor, bare russh",
        }
    }

    /// The command, with a time limit.
    pub fn command(self, task: Task, site: &Site, world: &World, tools: &Tools) -> Result<Command> {
        if let Contender::OpenSsh = self {
            return Ok(Self::openssh(site, world, Script::Converge));
        }
        let mut command = limited(world, if task == Task::Apply { LONG } else { SHORT });
        match self {
            Contender::Arcus => {
                let folder = site.folder().join("arcus");
                command
                    .arg(&tools.arcus)
                    .arg("-f")
                    .arg(folder.join("cluster.yaml"))
                    .arg("--identity")
                    .arg(site.key())
                    .arg("--no-agent");
                command
                    .env("XDG_CACHE_HOME", &tools.cache)
                    .env("XDG_STATE_HOME", &tools.state)
                    .current_dir(folder);
                match task {
                    Task::Apply => command.args(["apply", "--yes", "--no-verify"]),
                    Task::Again => command.args(["plan", "--detailed-exitcode"]),
                };
            }
            Contender::Russh => {
                command
                    .arg(&tools.floor)
                    .arg(site.key())
                    .arg(site.known_hosts())
                    .arg(site.scripts(Script::Converge));
            }
            Contender::OpenSsh => unreachable!("handled above"),
        }
        Ok(command)
    }

    /// Runs one OpenSSH process per node, all at the same time.
    pub fn openssh(site: &Site, world: &World, script: Script) -> Command {
        let mut command = limited(world, LONG);
        let ssh = world.ssh_args().join(" ");
        // The paths have no characters that are special in a shell. OpenSSH uses the first value of each option.
        let line = format!(
            "ssh -q -o ConnectTimeout=60 {ssh} -o IdentityAgent=none root@$1 sh -s < {}/$1.sh",
            site.scripts(script).display()
        );
        let nodes: String = site
            .nodes()
            .iter()
            .map(|node| format!("{} ", node.address))
            .collect();
        command.args([
            "sh",
            "-c",
            &format!("echo {nodes} | tr ' ' '\\n' | grep . | xargs -P 100 -n 1 sh -c '{line}' sh"),
        ]);
        command
    }

    /// Whether the output of the tool reports no changes.
    pub fn is_quiet(self, output: &str) -> bool {
        match self {
            // Its exit status reports changes.
            Contender::Arcus => true,
            Contender::OpenSsh => !output.contains("changed "),
            Contender::Russh => output.contains(" 0 changes, 0 failed"),
        }
    }
}

fn limited(world: &World, limit: Duration) -> Command {
    let mut command = world.operator("timeout");
    command.args(["--kill-after=5", &limit.as_secs().to_string()]);
    for (key, value) in [("LC_ALL", "C.UTF-8"), ("NO_COLOR", "1")] {
        command.env(key, value);
    }
    command
}
