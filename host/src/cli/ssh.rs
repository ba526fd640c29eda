//! SSH to the nodes, with the operator's login and SSH configuration, and the pinned host keys.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use arcus_cluster::Cluster;
use arcus_engine::{Error, Kind, ssh_targets};
use arcus_node::{ConfigFile, Endpoint, KnownHosts, Layout, Ssh, SshConfig, SshSettings};

use crate::cli::Context;
use crate::cli::accepted::AcceptedHostKeys;
use crate::cli::environment::Environment;
use crate::cli::folder::{Folder, KNOWN_HOSTS};
use crate::cli::trust::endpoints;
use crate::cli::{accepted, login};
use crate::safe;

/// Receives notes while a connection takes long.
pub type Notes = Arc<dyn Fn(String) + Send + Sync>;

/// Prepares SSH to the nodes of a cluster. Does not connect yet. If no host key is pinned, also returns some hosts for
/// [`require_trust`].
///
/// # Errors
/// Fails if `known_hosts` next to the cluster file pins a key that the operator has not accepted.
pub async fn transport(
    context: &Context,
    folder: &Folder,
    cluster: &Cluster,
    settings: &SshSettings,
    notes: Notes,
) -> Result<(Ssh, Vec<Arc<Endpoint>>), Error> {
    require_accepted(context, folder, cluster, settings)?;
    let pins = pins(folder)?;
    let groups = endpoints(cluster, settings, &[]);
    let all = groups.concat();
    let is_pinned = |endpoint: &Arc<Endpoint>| {
        let (host, port) = endpoint.known_as();
        !pins.pinned(host, port).is_empty()
    };
    let unpinned = match groups.into_iter().next() {
        Some(first) if !all.iter().any(is_pinned) => first,
        _ => Vec::new(),
    };
    Ok((ssh(context, folder, cluster, notes).await?, unpinned))
}

/// Fails if `known_hosts` next to the cluster file pins a key that the operator has not accepted.
pub fn require_accepted(
    context: &Context,
    folder: &Folder,
    cluster: &Cluster,
    settings: &SshSettings,
) -> Result<(), Error> {
    let Some(mut accepted) = AcceptedHostKeys::open(&context.environment, folder)? else {
        return Ok(());
    };
    let pins = pins(folder)?;
    let unaccepted = accepted.unaccepted(&pins, &endpoints(cluster, settings, &[]).concat());
    if !unaccepted.is_empty() {
        return Err(accepted::refused(&unaccepted));
    }
    accepted.begin(&pins)
}

/// Fails if one of these hosts answers, so that a cluster without any pinned host key has one error, not one per node.
pub async fn require_trust(ssh: &Ssh, unpinned: &[Arc<Endpoint>]) -> Result<(), Error> {
    if any_answers(ssh, unpinned).await {
        return Err(Error::new(
            Kind::Input,
            "trust.needed",
            "the host keys of the nodes are not accepted yet",
        )
        .help("arcus trust"));
    }
    Ok(())
}

/// Whether one of these hosts sends a host key. If none does, `arcus trust` cannot help.
async fn any_answers(ssh: &Ssh, endpoints: &[Arc<Endpoint>]) -> bool {
    let keys = endpoints
        .iter()
        .map(|endpoint| Box::pin(ssh.host_keys(endpoint, &[], &[])));
    if endpoints.is_empty() {
        return false;
    }
    let first = tokio::time::timeout(Duration::from_secs(5), futures::future::select_ok(keys));
    matches!(first.await, Ok(Ok(_)))
}

/// The same without the check of accepted keys, for `arcus trust`.
pub async fn ssh(
    context: &Context,
    folder: &Folder,
    cluster: &Cluster,
    notes: Notes,
) -> Result<Ssh, Error> {
    let login = login::login(
        &context.global.reach,
        &context.environment,
        &context.console,
    )?;
    let layout = Layout::new(&cluster.id.to_string()).keeping(arcus_plan::vet::is_private);
    let answers = context
        .environment
        .cache()
        .map(|cache| cache.join("ssh-answers"));
    let ssh = Ssh::new(layout, login, pins(folder)?)
        .with_notes(notes)
        .with_answers(answers);
    ssh.check_identities().await.map_err(|reason| {
        Error::new(Kind::Input, "cli.identity", reason)
            .help("name a private key, or the public key of one that your ssh-agent has: -i FILE")
    })?;
    Ok(ssh)
}

/// The operator's own settings for `ssh`, for all machines of a cluster.
pub async fn settings(context: &Context, cluster: &Cluster) -> Result<SshSettings, Error> {
    let (reach, environment) = (&context.global.reach, &context.environment);
    let config = SshConfig {
        file: config_file(reach.ssh_config.as_deref(), environment),
        identities: login::named_identities(reach, environment),
        environment: environment.texts().collect::<HashMap<_, _>>(),
    };
    let targets = cluster.nodes.iter().flat_map(|member| {
        let (target, jump) = ssh_targets(member);
        std::iter::once(target).chain(jump.map(|(_, target)| target))
    });
    let settings = SshSettings::read(&config, targets).await.map_err(|error| {
        Error::new(Kind::Input, "ssh.config", error.to_string())
            .help("correct the SSH configuration, or use another one: -F FILE, -F none")
    })?;
    if settings.no_program {
        context.console.note(safe!(
            "there is no program `ssh`, so your SSH configuration is not used (install openssh-client)"
        ));
    }
    Ok(settings)
}

/// `ssh` finds its configuration through /etc/passwd, but Arcus uses HOME, as for keys. If they differ, HOME counts.
fn config_file(given: Option<&Path>, environment: &Environment) -> ConfigFile {
    if let Some(path) = given {
        return if path == Path::new("none") {
            ConfigFile::None
        } else {
            ConfigFile::Only(path.to_owned())
        };
    }
    let Some(home) = environment.home() else {
        return ConfigFile::Usual;
    };
    if passwd_home().is_none_or(|other| other == home) {
        return ConfigFile::Usual;
    }
    [home.join(".ssh/config"), "/etc/ssh/ssh_config".into()]
        .into_iter()
        .find(|path| path.exists())
        .map_or(ConfigFile::None, ConfigFile::Only)
}

/// The home folder of this user in /etc/passwd.
fn passwd_home() -> Option<PathBuf> {
    let text = std::fs::read("/etc/passwd").ok()?;
    home_of(
        rustix::process::getuid().as_raw(),
        &String::from_utf8_lossy(&text),
    )
}

fn home_of(user: u32, passwd: &str) -> Option<PathBuf> {
    let mut lines = passwd.lines().map(str::trim_start);
    lines.find_map(|line| {
        let fields: Vec<&str> = line.split(':').collect();
        let (id, home) = (fields.get(2)?, fields.get(5)?);
        (!line.starts_with('#') && id.parse() == Ok(user)).then(|| home.into())
    })
}

/// Reads the pinned host keys from `known_hosts` next to the cluster file.
pub fn pins(folder: &Folder) -> Result<KnownHosts, Error> {
    let text = match folder.dir.read(KNOWN_HOSTS).map(arcus_plan::text::decode) {
        Ok(text) => text,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
        Err(error) => {
            return Err(Error::new(
                Kind::Input,
                "trust.unreadable",
                format!("cannot read the nodes' host keys in {KNOWN_HOSTS}: {error}"),
            )
            .help("it must be a regular file next to the cluster file"));
        }
    };
    KnownHosts::parse(&text).map_err(|error| {
        Error::new(
            Kind::Input,
            "trust.unreadable",
            format!("{KNOWN_HOSTS}: {error}"),
        )
        .help("fix the line, or delete it and run `arcus trust`")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn odd_lines_of_passwd() {
        for (line, fields) in crate::odd_lines::PASSWD {
            let home = fields.get(1).map(PathBuf::from);
            assert_eq!(home_of(1000, line), home, "{line:?}");
        }
    }
}
