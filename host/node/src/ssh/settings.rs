//! The operator's own settings for `ssh`, as `ssh -G HOST` reports them.
//!
//! `ssh` itself evaluates its configuration, because only it knows all of `Include`, `Match` and the patterns. It runs
//! only for hosts that the configuration could concern.
use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::known_hosts::{covers, matches};
use crate::{AgentChoice, Endpoint, SshOptions};

/// `ssh -G` that run at the same time.
const PARALLEL: usize = 16;
/// `Match exec` can run slow programs.
const TIME_LIMIT: Duration = Duration::from_secs(60);
/// More jump hosts than that are a loop.
const MAX_JUMPS: usize = 8;

/// The keywords that Arcus follows.
const KEYWORDS: [&str; 15] = [
    "canonicalizehostname",
    "certificatefile",
    "connecttimeout",
    "globalknownhostsfile",
    "hostkeyalias",
    "hostname",
    "identitiesonly",
    "identityagent",
    "identityfile",
    "port",
    "proxycommand",
    "proxyjump",
    "stricthostkeychecking",
    "user",
    "userknownhostsfile",
];

/// How to run `ssh -G`.
#[derive(Debug, Clone, Default)]
pub struct SshConfig {
    /// Which configuration files count.
    pub file: ConfigFile,
    /// Keys that the operator has named, which come first.
    pub identities: Vec<PathBuf>,
    /// The operator's environment variables, for `~` and `${NAME}` in paths.
    pub environment: HashMap<String, String>,
}

/// Which configuration files count, as with `ssh -F`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum ConfigFile {
    /// `~/.ssh/config` and `/etc/ssh/ssh_config`.
    #[default]
    Usual,
    /// None.
    None,
    /// Only this one.
    Only(PathBuf),
}

/// A machine as the cluster file names it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SshTarget {
    /// IP address or host name; the `HOST` of `ssh HOST`.
    pub address: String,
    /// The port, if the cluster file sets it.
    pub port: Option<u16>,
    /// The login name, if the cluster file sets it.
    pub user: Option<String>,
}

/// The settings for all machines of a cluster.
#[derive(Debug, Clone, Default)]
pub struct SshSettings {
    hosts: HashMap<SshTarget, HostSettings>,
    /// The usual files, for hosts that the configuration does not concern.
    known_hosts: Vec<PathBuf>,
    /// Whether the configuration could concern a node, but there is no `ssh` program to evaluate it.
    pub no_program: bool,
}

/// The settings for one host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct HostSettings {
    address: String,
    port: u16,
    user: String,
    /// The machine nearest to the host is the last one.
    jumps: Vec<SshTarget>,
    options: SshOptions,
}

/// The configuration cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("ssh -G {host}: {reason}")]
pub struct SshSettingsError {
    /// Which host it was asked about.
    pub host: String,
    /// What `ssh` says.
    pub reason: String,
}

impl SshSettings {
    /// Reads the settings for these machines, and for the jump hosts on the way to them.
    pub async fn read(
        config: &SshConfig,
        targets: impl IntoIterator<Item = SshTarget>,
    ) -> Result<Self, SshSettingsError> {
        let lines = config.lines();
        let mut settings = Self {
            known_hosts: config.usual_known_hosts(),
            ..Self::default()
        };
        let mut next: Vec<SshTarget> = targets
            .into_iter()
            .filter(|target| lines.iter().any(|line| line.could_concern(&target.address)))
            .collect();
        let limit = Arc::new(Semaphore::new(PARALLEL));
        let mut from_cluster_file = true;
        while !next.is_empty() {
            let mut running = JoinSet::new();
            let mut started = HashSet::new();
            for target in next.drain(..) {
                if settings.hosts.contains_key(&target) || !started.insert(target.clone()) {
                    continue;
                }
                let (limit, command) = (limit.clone(), config.command(&target));
                running.spawn(async move {
                    let _permit = limit.acquire().await;
                    (target, run(command).await)
                });
            }
            while let Some(done) = running.join_next().await {
                let Ok((target, output)) = done else { continue };
                let error = |reason| SshSettingsError {
                    host: target.address.clone(),
                    reason,
                };
                let text = match output {
                    Ok(text) => text,
                    Err(Failure::NoProgram) => {
                        settings.no_program = true;
                        return Ok(settings);
                    }
                    Err(Failure::Message(reason)) => return Err(error(reason)),
                };
                let mut host = parse(&text, &target, &config.environment).map_err(error)?;
                // Without a configured user, `ssh` takes the local login name, but nodes are administered as root.
                let configured = |line: &Line| {
                    line.user.as_ref() == Some(&host.user) && line.could_concern(&target.address)
                };
                if from_cluster_file && target.user.is_none() && !lines.iter().any(configured) {
                    host.user = "root".into();
                }
                next.extend(host.jumps.iter().cloned());
                settings.hosts.insert(target, host);
            }
            from_cluster_file = false;
        }
        Ok(settings)
    }

    /// How a machine of the cluster file is reached. Its jump host in the cluster file replaces those of the
    /// configuration.
    pub fn endpoint(
        &self,
        name: &str,
        target: &SshTarget,
        bastion: Option<(&str, &SshTarget)>,
    ) -> Endpoint {
        let mut endpoint = self.configured(name, target, MAX_JUMPS);
        if let Some((name, target)) = bastion {
            endpoint.options.proxy_command = None;
            endpoint.bastion = Some(Arc::new(self.endpoint(name, target, None)));
        }
        endpoint
    }

    fn configured(&self, name: &str, target: &SshTarget, jumps_left: usize) -> Endpoint {
        let Some(host) = self.hosts.get(target) else {
            let mut endpoint = Endpoint::new(name, &target.address);
            endpoint.port = target.port.unwrap_or(endpoint.port);
            endpoint.user = target.user.clone().unwrap_or(endpoint.user);
            endpoint.options.known_hosts = self.known_hosts.clone();
            return endpoint;
        };
        let mut bastion: Option<Arc<Endpoint>> = None;
        for jump in &host.jumps {
            // Two jump hosts can name each other.
            if jumps_left == 0 {
                break;
            }
            let mut endpoint = self.configured(&jump.address, jump, jumps_left - 1);
            if bastion.is_some() {
                endpoint.options.proxy_command = None;
                endpoint.bastion = bastion;
            }
            bastion = Some(Arc::new(endpoint));
        }
        Endpoint {
            name: name.into(),
            address: host.address.clone(),
            port: host.port,
            user: host.user.clone(),
            bastion,
            options: host.options.clone(),
        }
    }
}

/// A line that Arcus follows.
struct Line {
    /// The patterns of the `Host` lines that it is under. All must match.
    hosts: Vec<String>,
    /// The value of `User`.
    user: Option<String>,
}

impl Line {
    fn could_concern(&self, host: &str) -> bool {
        let host = host.to_ascii_lowercase();
        self.hosts.iter().all(|patterns| covers(patterns, &host))
    }
}

impl SshConfig {
    /// `~/.ssh`.
    fn folder(&self) -> Option<PathBuf> {
        let home = self.environment.get("HOME")?;
        Some(Path::new(home).join(".ssh"))
    }

    fn usual_known_hosts(&self) -> Vec<PathBuf> {
        let own = self.folder().map(|folder| folder.join("known_hosts"));
        own.into_iter()
            .chain(["/etc/ssh/ssh_known_hosts".into()])
            .collect()
    }

    /// The lines that could matter. `Match` counts as a match: only `ssh` can evaluate it.
    fn lines(&self) -> Vec<Line> {
        let mut found = Vec::new();
        let folder = self.folder().unwrap_or_default();
        match &self.file {
            ConfigFile::None => {}
            ConfigFile::Only(path) => {
                self.scan(path, &folder, &[], 0, &mut found);
                if !path.exists() {
                    // `ssh` fails and says so.
                    found.push(Line {
                        hosts: vec![],
                        user: None,
                    });
                }
            }
            ConfigFile::Usual => {
                self.scan(&folder.join("config"), &folder, &[], 0, &mut found);
                let system = Path::new("/etc/ssh");
                self.scan(&system.join("ssh_config"), system, &[], 0, &mut found);
            }
        }
        found
    }

    /// Adds the lines of one file. `folder` is where relative paths of `Include` start.
    fn scan(
        &self,
        path: &Path,
        folder: &Path,
        outer: &[String],
        depth: usize,
        found: &mut Vec<Line>,
    ) {
        // If the file exists and cannot be read, `ssh` cannot read it either.
        let bytes = std::fs::read(path).unwrap_or_default();
        let mut hosts = outer.to_vec();
        for line in String::from_utf8_lossy(&bytes).lines() {
            let (keyword, arguments) = words(line);
            match keyword.as_str() {
                "host" => {
                    hosts = outer.to_vec();
                    hosts.push(arguments.join(","));
                }
                "match" => hosts = outer.to_vec(),
                "include" if depth < 16 => {
                    for argument in &arguments {
                        let path = expand(argument, &Tokens::default(), &self.environment);
                        for file in files(&folder.join(path)) {
                            self.scan(&file, folder, &hosts, depth + 1, found);
                        }
                    }
                }
                keyword if KEYWORDS.contains(&keyword) => found.push(Line {
                    hosts: hosts.clone(),
                    user: arguments.into_iter().next().filter(|_| keyword == "user"),
                }),
                _ => {}
            }
        }
    }

    fn command(&self, target: &SshTarget) -> tokio::process::Command {
        let mut command = tokio::process::Command::new("ssh");
        command.args(["-G", "-T"]);
        match &self.file {
            ConfigFile::Usual => {}
            ConfigFile::None => {
                command.args(["-F", "none"]);
            }
            ConfigFile::Only(path) => {
                command.arg("-F").arg(path);
            }
        }
        for identity in &self.identities {
            command.arg("-i").arg(identity);
        }
        if let Some(port) = target.port {
            command.args(["-p", &port.to_string()]);
        }
        if let Some(user) = &target.user {
            command.args(["-l", user]);
        }
        command.arg("--").arg(&target.address);
        command
    }
}

enum Failure {
    NoProgram,
    /// What `ssh` printed.
    Message(String),
}

async fn run(mut command: tokio::process::Command) -> Result<String, Failure> {
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    match timeout(TIME_LIMIT, command.output()).await {
        Ok(Ok(output)) if output.status.success() => {
            Ok(String::from_utf8_lossy(&output.stdout).into_owned())
        }
        Ok(Ok(output)) => {
            let text = String::from_utf8_lossy(&output.stderr);
            let lines: Vec<&str> = text
                .lines()
                .map(str::trim)
                .filter(|line| !line.is_empty())
                .collect();
            Err(Failure::Message(lines.join("; ")))
        }
        Ok(Err(error)) if error.kind() == std::io::ErrorKind::NotFound => Err(Failure::NoProgram),
        Ok(Err(error)) => Err(Failure::Message(error.to_string())),
        Err(_) => Err(Failure::Message(format!(
            "no answer within {} s",
            TIME_LIMIT.as_secs()
        ))),
    }
}

/// A line of a configuration file: its keyword in lower case, and its arguments without quotes.
fn words(line: &str) -> (String, Vec<String>) {
    let line = line.trim();
    let end = line
        .find(|c: char| c.is_whitespace() || c == '=')
        .unwrap_or(line.len());
    let (keyword, rest) = line.split_at(end);
    let mut arguments = Vec::new();
    let (mut word, mut quoted, mut begun) = (String::new(), false, false);
    for c in rest
        .trim_start_matches(|c: char| c.is_whitespace() || c == '=')
        .chars()
    {
        match c {
            '"' => (quoted, begun) = (!quoted, true),
            c if c.is_whitespace() && !quoted => {
                if std::mem::take(&mut begun) {
                    arguments.push(std::mem::take(&mut word));
                }
            }
            c => {
                begun = true;
                word.push(c);
            }
        }
    }
    if begun {
        arguments.push(word);
    }
    (keyword.to_ascii_lowercase(), arguments)
}

/// The files that a pattern of `Include` could name.
fn files(pattern: &Path) -> Vec<PathBuf> {
    let mut found = vec![PathBuf::new()];
    for part in pattern.components() {
        let name = part.as_os_str().to_string_lossy().to_ascii_lowercase();
        if !name.contains(['*', '?', '[', '%', '$']) {
            found.iter_mut().for_each(|path| path.push(part));
            continue;
        }
        // Only `ssh` knows the rest. Too many files do no harm.
        let name = if name.contains(['[', '%', '$']) {
            "*"
        } else {
            name.as_str()
        };
        found = found
            .iter()
            .filter_map(|folder| folder.read_dir().ok())
            .flatten()
            .flatten()
            .filter(|entry| {
                matches(
                    name,
                    &entry.file_name().to_string_lossy().to_ascii_lowercase(),
                )
            })
            .map(|entry| entry.path())
            .collect();
    }
    found
}

/// What `%h` and the other tokens stand for.
#[derive(Default)]
struct Tokens<'a> {
    original: &'a str,
    address: &'a str,
    port: &'a str,
    user: &'a str,
    alias: &'a str,
}

/// Replaces `~/`, tokens and `${NAME}`, which `ssh -G` prints as they are written.
fn expand(text: &str, tokens: &Tokens<'_>, environment: &HashMap<String, String>) -> String {
    let home = environment.get("HOME").map_or("", String::as_str);
    let mut out = String::new();
    let mut rest = match text.strip_prefix("~/") {
        Some(rest) => {
            out = format!("{home}/");
            rest
        }
        None => text,
    };
    while let Some(at) = rest.find(['%', '$']) {
        out.push_str(&rest[..at]);
        rest = &rest[at..];
        if let Some((name, after)) = rest
            .strip_prefix("${")
            .and_then(|rest| rest.split_once('}'))
        {
            out.push_str(environment.get(name).map_or("", String::as_str));
            rest = after;
            continue;
        }
        let value = match rest.as_bytes().get(..2) {
            Some(b"%%") => "%",
            Some(b"%h") => tokens.address,
            Some(b"%n") => tokens.original,
            Some(b"%p") => tokens.port,
            Some(b"%r") => tokens.user,
            Some(b"%k") => tokens.alias,
            Some(b"%d") => home,
            Some(b"%u") => environment.get("USER").map_or("", String::as_str),
            _ => {
                out.push_str(&rest[..1]);
                rest = &rest[1..];
                continue;
            }
        };
        out.push_str(value);
        rest = &rest[2..];
    }
    out + rest
}

/// Reads the output of `ssh -G`.
fn parse(
    text: &str,
    target: &SshTarget,
    environment: &HashMap<String, String>,
) -> Result<HostSettings, String> {
    let pairs: Vec<(&str, &str)> = text
        .lines()
        .filter_map(|line| line.split_once(' '))
        .map(|(key, value)| (key, value.trim()))
        .collect();
    let all = |wanted: &'static str| {
        pairs
            .iter()
            .filter(move |(key, value)| *key == wanted && !value.eq_ignore_ascii_case("none"))
            .map(|(_, value)| *value)
    };
    let one = |wanted| all(wanted).next();
    let address = one("hostname").unwrap_or(&target.address);
    let port = one("port").unwrap_or("22");
    let user = one("user").unwrap_or("root");
    let alias = one("hostkeyalias");
    let tokens = Tokens {
        original: &target.address,
        address,
        port,
        user,
        alias: alias.unwrap_or(&target.address),
    };
    let path = |value: &str| PathBuf::from(expand(value, &tokens, environment));
    if one("proxyusefdpass") == Some("yes") && one("proxycommand").is_some() {
        return Err("ProxyUseFdpass is not supported; set it to `no` for this host, or use -F FILE with other settings".into());
    }
    let agent = match pairs.iter().find(|(key, _)| *key == "identityagent") {
        None | Some((_, "SSH_AUTH_SOCK")) => AgentChoice::Login,
        Some((_, "none")) => AgentChoice::Off,
        Some((_, value)) => match value
            .strip_prefix('$')
            .filter(|name| !name.starts_with('{'))
        {
            Some(name) => environment
                .get(name)
                .map_or(AgentChoice::Off, |value| AgentChoice::Socket(value.into())),
            None => AgentChoice::Socket(path(value)),
        },
    };
    // Without a person who compares keys, a file can hold the key of anybody who answered.
    let confirmed =
        one("stricthostkeychecking").is_none_or(|value| ["ask", "yes", "true"].contains(&value));
    let known_hosts = all("userknownhostsfile")
        .chain(all("globalknownhostsfile"))
        .filter(|_| confirmed)
        .flat_map(str::split_whitespace)
        .map(path)
        .collect();
    let jumps = one("proxyjump")
        .map(|jumps| expand_command(jumps, &tokens))
        .unwrap_or_default();
    let jumps = jumps
        .split(',')
        .filter(|jump| !jump.is_empty())
        .map(|text| jump(text).ok_or_else(|| format!("cannot read the jump host `{text}`")))
        .collect::<Result<_, _>>()?;
    Ok(HostSettings {
        address: address.to_owned(),
        port: port
            .parse()
            .map_err(|_| format!("cannot read port {port}"))?,
        user: user.to_owned(),
        jumps,
        options: SshOptions {
            proxy_command: one("proxycommand").map(|command| expand_command(command, &tokens)),
            host_key_alias: alias.map(str::to_owned),
            connect_timeout: one("connecttimeout")
                .and_then(|seconds| seconds.parse().ok())
                .filter(|seconds| *seconds > 0)
                .map(Duration::from_secs),
            identities: Some(all("identityfile").map(path).collect()),
            certificates: all("certificatefile").map(path).collect(),
            identities_only: one("identitiesonly") == Some("yes"),
            agent,
            known_hosts,
        },
    })
}

/// In commands, only tokens are replaced: the shell does the rest.
fn expand_command(command: &str, tokens: &Tokens<'_>) -> String {
    let mut parts = command.split("%%").map(|part| {
        part.replace("%h", tokens.address)
            .replace("%n", tokens.original)
            .replace("%p", tokens.port)
            .replace("%r", tokens.user)
    });
    let first = parts.next().unwrap_or_default();
    parts.fold(first, |text, part| text + "%" + &part)
}

/// One machine of `ProxyJump`: `[USER@]HOST[:PORT]`, where an IPv6 address has brackets.
fn jump(text: &str) -> Option<SshTarget> {
    let text = text.trim();
    let text = text
        .strip_prefix("ssh://")
        .unwrap_or(text)
        .trim_end_matches('/');
    let (user, host) = match text.rsplit_once('@') {
        Some((user, host)) => (Some(user.to_owned()), host),
        None => (None, text),
    };
    let (address, port) = match host.strip_prefix('[').and_then(|host| host.split_once(']')) {
        Some((address, port)) => (address, port.strip_prefix(':')),
        None => match host.split_once(':') {
            Some((address, port)) if !port.contains(':') => (address, Some(port)),
            _ => (host, None),
        },
    };
    let port = port.map(str::parse).transpose().ok()?;
    (!address.is_empty() && !address.starts_with('-')).then(|| SshTarget {
        address: address.to_owned(),
        port,
        user,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFIG: &str = r#"
Host github.com
  User git
Host 10.0.0.* !10.0.0.9
  Port 2222
  User ops
  IdentityFile ~/.ssh/prod
  IdentityFile /keys/%h-%r
  CertificateFile ~/.ssh/prod-cert.pub
  IdentitiesOnly yes
  ProxyJump me@outer:2200,inner
  ConnectTimeout 7
Host outer
  HostName 203.0.113.9
Host inner
  ProxyJump nobody
Host proxied
  HostName %h.example.com
  Port 44
  ProxyCommand nc -x "100%%" %h %p
  IdentityAgent none
  HostKeyAlias alias
  StrictHostKeyChecking no
Host cloud
  IdentityAgent ~/agent.sock
  UserKnownHostsFile ~/.ssh/cloud
"#;

    fn config(text: &str) -> (tempfile::TempDir, SshConfig) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("config");
        std::fs::write(&path, text).unwrap();
        let environment = [("HOME", "/home/eva"), ("USER", "eva")];
        let config = SshConfig {
            file: ConfigFile::Only(path),
            identities: vec![],
            environment: environment
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
        };
        (folder, config)
    }

    fn target(address: &str) -> SshTarget {
        SshTarget {
            address: address.into(),
            port: None,
            user: None,
        }
    }

    async fn endpoint(text: &str, target: SshTarget) -> Endpoint {
        let (_folder, config) = config(text);
        let settings = SshSettings::read(&config, [target.clone()]).await.unwrap();
        settings.endpoint("n1", &target, None)
    }

    #[tokio::test]
    #[ignore = "needs OpenSSH: cargo xtask test --lab"]
    async fn settings_of_the_operator_are_used() {
        let node = endpoint(CONFIG, target("10.0.0.11")).await;
        assert_eq!(node.to_string(), "ops@10.0.0.11:2222");
        let options = &node.options;
        assert_eq!(
            options.identities,
            Some(vec![
                "/home/eva/.ssh/prod".into(),
                "/keys/10.0.0.11-ops".into()
            ])
        );
        assert_eq!(
            options.certificates,
            [PathBuf::from("/home/eva/.ssh/prod-cert.pub")]
        );
        assert!(options.identities_only);
        assert_eq!(options.connect_timeout, Some(Duration::from_secs(7)));
        // A jump host between others keeps its own way only if it is the first.
        let jumps: Vec<_> = node.bastions().map(|jump| jump.to_string()).collect();
        assert_eq!(jumps.len(), 2, "{jumps:?}");
        assert!(jumps[0].ends_with("@inner:22"), "{jumps:?}");
        assert_eq!(jumps[1], "me@203.0.113.9:2200");

        let proxied = endpoint(CONFIG, target("proxied")).await;
        assert_eq!(proxied.to_string(), "root@proxied.example.com:44");
        assert_eq!(
            proxied.options.proxy_command.as_deref(),
            Some(r#"nc -x "100%" proxied.example.com 44"#)
        );
        assert_eq!(proxied.options.agent, AgentChoice::Off);
        assert_eq!(proxied.known_as(), ("alias", 22));
        assert_eq!(
            proxied.options.known_hosts,
            Vec::<PathBuf>::new(),
            "without a check, the file can hold any key"
        );
        let cloud = endpoint(CONFIG, target("cloud")).await;
        assert!(
            matches!(&cloud.options.agent, AgentChoice::Socket(path) if path.ends_with("agent.sock"))
        );
        assert!(
            cloud.options.known_hosts[0].ends_with(".ssh/cloud"),
            "{cloud:?}"
        );
    }

    #[tokio::test]
    #[ignore = "needs OpenSSH: cargo xtask test --lab"]
    async fn the_cluster_file_takes_precedence() {
        let written = SshTarget {
            address: "10.0.0.11".into(),
            port: Some(22),
            user: Some("root".into()),
        };
        let (_folder, config) = config(CONFIG);
        let jump = target("outer");
        let settings = SshSettings::read(&config, [written.clone(), jump.clone()])
            .await
            .unwrap();
        let node = settings.endpoint("n1", &written, Some(("jump", &jump)));
        assert_eq!(node.to_string(), "root@10.0.0.11:22");
        let jumps: Vec<_> = node.bastions().map(|jump| jump.to_string()).collect();
        assert_eq!(jumps, ["root@203.0.113.9:22"]);
        assert_eq!(node.bastion.unwrap().name, "jump");
    }

    /// `ssh` costs time for each node.
    #[tokio::test]
    #[ignore = "needs OpenSSH: cargo xtask test --lab"]
    async fn ssh_runs_only_where_the_configuration_could_matter() {
        let folder = tempfile::tempdir().unwrap();
        let included = folder.path().join("more.conf");
        std::fs::write(&included, "Port 2222\n").unwrap();
        let include = format!("Include {}/mo*.conf\n", folder.path().display());
        for (text, host, runs) in [
            (CONFIG, "10.0.0.11", true),
            (CONFIG, "10.0.0.9", false),
            (CONFIG, "192.0.2.1", false),
            ("", "a", false),
            ("Host *\n  SendEnv LANG\n  HashKnownHosts yes\n", "a", false),
            ("Host *\n  Port=2222\n", "a", true),
            ("Host \"b\"\n  Port 2222\n", "a", false),
            ("Match exec true\n  Port 2222\n", "a", true),
            (&include, "a", true),
            (&format!("Host b\n{include}"), "a", false),
        ] {
            let (_folder, config) = config(text);
            let settings = SshSettings::read(&config, [target(host)]).await.unwrap();
            assert_eq!(!settings.hosts.is_empty(), runs, "{host}: {text}");
        }
        let (_folder, mut config) = config(CONFIG);
        config.file = ConfigFile::None;
        let settings = SshSettings::read(&config, [target("10.0.0.11")])
            .await
            .unwrap();
        let node = settings.endpoint("n1", &target("10.0.0.11"), None);
        assert_eq!(node.to_string(), "root@10.0.0.11:22");
        assert_eq!(
            node.options.known_hosts[0],
            Path::new("/home/eva/.ssh/known_hosts")
        );
    }

    #[tokio::test]
    #[ignore = "needs OpenSSH: cargo xtask test --lab"]
    async fn the_user_is_root_unless_one_is_configured() {
        for (text, expected) in [
            ("Port 22\n", "root"),
            ("Match host github.com\n  User git\n", "root"),
            ("Match host a\n  User git\n", "git"),
        ] {
            assert_eq!(endpoint(text, target("a")).await.user, expected, "{text}");
        }
    }

    #[tokio::test]
    #[ignore = "needs OpenSSH: cargo xtask test --lab"]
    async fn a_broken_configuration_is_an_error() {
        let (_folder, config) = config("Host *\n  Port 22\n  Nonsense yes\n");
        let error = SshSettings::read(&config, [target("a")]).await.unwrap_err();
        assert!(
            error.reason.contains("line 3") && error.reason.to_lowercase().contains("nonsense"),
            "{error}"
        );
        let missing = SshConfig {
            file: ConfigFile::Only("/nonexistent".into()),
            ..config
        };
        let error = SshSettings::read(&missing, [target("a")])
            .await
            .unwrap_err();
        assert!(error.reason.contains("/nonexistent"), "{error}");
    }

    #[test]
    fn jump_hosts_are_parsed() {
        for (text, address, port, user) in [
            ("a", "a", None, None),
            ("me@a:22", "a", Some(22), Some("me")),
            ("me@corp@a", "a", None, Some("me@corp")),
            ("[2001:db8::1]:2200", "2001:db8::1", Some(2200), None),
            ("2001:db8::1", "2001:db8::1", None, None),
            ("ssh://me@a:22", "a", Some(22), Some("me")),
        ] {
            let expected = SshTarget {
                address: address.into(),
                port,
                user: user.map(str::to_owned),
            };
            assert_eq!(jump(text), Some(expected), "{text}");
        }
        for bad in ["", "-oProxyCommand=x", "a:x"] {
            assert_eq!(jump(bad), None, "{bad}");
        }
    }
}
