//! Chooses the program of each node. Arcus can lack the binary, as after `cargo install` on a Mac.

use crate::compat;
use crate::config::{Config, PROGRAM};
use crate::status::{Installed, Status};
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Finding};

probes! {
    pub struct Facts() {
        pub status: Observed<Status> = Status::ask(),
        os: Observed<Os> = probe::os(),
    }
}

impl Facts {
    pub fn installed(&self) -> Option<Installed> {
        self.status.known()?.program()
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

    /// The check `program`.
    pub fn finding(&self, cluster: &Cluster<Config>) -> Finding {
        let help = self.help("run `arcus apply` with");
        match self.installed() {
            Some(Installed::Binary) => passed("installed"),
            Some(Installed::Script) if self.binary(cluster).is_some() => warned(compat::RISKS),
            Some(Installed::Script) => warned(compat::RISKS).help(help),
            Some(Installed::Other) => failed(format!(
                "{PROGRAM} is damaged, or the agent of an earlier release"
            ))
            .help(help),
            None => failed(format!("{PROGRAM} is missing")),
        }
    }
}

pub fn script() -> FileSpec {
    file(PROGRAM).content(compat::SCRIPT).mode(0o700)
}

/// `all`: of the nodes that save backups. `None`: the node keeps the program that it has.
pub fn install(
    cluster: &Cluster<Config>,
    node: &Node,
    all: &PerNode<Facts>,
    plan: &mut Plan,
) -> Result<Option<Planned>, Problem> {
    let own = all.of(node);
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
    let refusal = |why: String| {
        let message = format!("Arcus has no backup program for {}, and {why}", node.name);
        problem("backup.no-program", message)
            .on(node)
            .help(own.help("add"))
    };
    if let Some((key, _)) = new_settings(&cluster.config).next() {
        return Err(
            refusal(format!("the script of release 5 does not know `{key}`")).at(format!("/{key}")),
        );
    }
    let has_script = all
        .iter()
        .any(|(_, it)| it.installed() == Some(Installed::Script));
    let may_have_binary = |it: &Facts| match it.status.known() {
        Some(status) => status.program() == Some(Installed::Binary) || it.binary(cluster).is_some(),
        None => !has_script,
    };
    match all.iter().find(|(_, it)| may_have_binary(it)) {
        None => Ok(Some(plan.file("program", node, script()))),
        Some(_) if own.installed() == Some(Installed::Script) => Ok(None),
        // The plan goes on when that node answers.
        Some((_, other)) if other.status.known().is_none() => Ok(Some(
            plan.file("program", node, script()).known(&other.status),
        )),
        Some((name, _)) => Err(refusal(format!(
            "the script of release 5 could delete what the program on {name} keeps"
        ))),
    }
}

/// The given settings that the script lacks, each with the repositories that it is for.
pub fn new_settings(
    config: &Config,
) -> impl Iterator<Item = (&'static str, &'static [&'static str])> {
    let all = [
        config
            .authority
            .as_ref()
            .map(|_| ("authority", &["s3:", "rest:https:"][..])),
        config
            .s3_path_style
            .then_some(("s3-path-style", &["s3:"][..])),
        config.sftp_port.map(|_| ("sftp-port", &["sftp:"][..])),
    ];
    all.into_iter().flatten()
}
