//! Chooses the program of each node. Arcus can lack the binary, as after `cargo install` on a Mac.

use crate::config::{Config, PROGRAM};
use crate::status::{self, Installed};
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Finding};

probes! {
    pub struct Facts() {
        status: Observed<Output> = probe::query("status", []),
        os: Observed<Os> = probe::os(),
    }
}

impl Facts {
    pub fn installed(&self) -> Option<Installed> {
        status::installed(self.status.known()?)
    }

    fn artifact(&self) -> Option<&'static str> {
        match self.os.known().map(|it| it.arch.as_str()) {
            Some("x86_64") | None => Some("agent-amd64"),
            Some("aarch64") => Some("agent-arm64"),
            Some(_) => None,
        }
    }

    /// `None`: Arcus has none for this node.
    pub fn binary(&self, cluster: &Cluster<Config>) -> Option<FileSpec> {
        let name = self
            .artifact()
            .filter(|name| cluster.artifacts.iter().any(|it| it == name))?;
        Some(file(PROGRAM).artifact(name).mode(0o700))
    }

    fn help(&self, command: &str) -> String {
        match self.artifact() {
            Some(name) => format!(
                "{command} `--artifact {name}=agents/{name}`, from the archive of this version of Arcus"
            ),
            None => {
                "the program runs on x86_64 and aarch64, so give the control plane such machines"
                    .into()
            }
        }
    }

    pub fn check(&self, node: &Node, checks: &mut Checks) {
        (checks.on(node, "program")).evaluate(&self.status, |_| self.finding());
    }

    fn finding(&self) -> Finding {
        let help = self.help("run `arcus apply` with");
        match self.installed() {
            Some(Installed::Binary) => passed("installed"),
            Some(Installed::Other) => {
                failed(format!("{PROGRAM} is damaged, or from an earlier release")).help(help)
            }
            None => failed(format!("{PROGRAM} is missing")),
        }
    }
}

/// `None`: the node keeps the program that it has.
pub fn install(
    cluster: &Cluster<Config>,
    node: &Node,
    own: &Facts,
    plan: &mut Plan,
) -> Result<Option<Planned>, Problem> {
    if let Some(binary) = own.binary(cluster) {
        return Ok(Some(
            plan.file("program", node, binary)
                .known(&own.os)
                .timeout_s(600),
        ));
    }
    if own.status.known().is_none() || own.installed() == Some(Installed::Binary) {
        return Ok(None);
    }
    let message = format!("Arcus has no backup program for {}", node.name);
    Err(problem("backup.no-program", message)
        .on(node)
        .help(own.help("add")))
}
