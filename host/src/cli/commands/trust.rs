//! `arcus trust`: shows the nodes' host keys and pins those that the operator accepts.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arcus_cluster::Cluster;
use arcus_engine::{Error, ErrorDetail, Kind};
use arcus_node::{Endpoint, HostKey, KnownHosts};
use futures::stream::{self, StreamExt as _};

use crate::cli::accepted::AcceptedHostKeys;
use crate::cli::args::Trust;
use crate::cli::console::count;
use crate::cli::folder::{Folder, KNOWN_HOSTS};
use crate::cli::output::keys;
use crate::cli::ssh::{pins, settings, ssh};
use crate::cli::trust::{Decision, Host, Refusal, State, TrustOptions, endpoints};
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, prompts};
use crate::safe;

const MAX_CONNECTIONS: usize = 64;

pub async fn run(context: &Context, args: &Trust) -> Result<(), Error> {
    let folder = Folder::open(&context.global.file)?;
    let cluster = folder.cluster()?;
    accept_keys(context, &folder, &cluster, args).await
}

/// Pins the host keys of these nodes in the folder, if the operator accepts them.
pub async fn accept_keys(
    context: &Context,
    folder: &Folder,
    cluster: &Cluster,
    args: &Trust,
) -> Result<(), Error> {
    let settings = settings(context, cluster).await?;
    let all = endpoints(cluster, &settings, &[]);
    let options = options(context, args, cluster, &all)?;
    let mut only = args.nodes.clone();
    only.extend(args.replace.iter().cloned());
    let console = &context.console;
    let (mut report, mut pinned, mut troubles) = (Vec::new(), Vec::new(), Vec::new());
    let mut accepted = AcceptedHostKeys::open(&context.environment, folder)?;
    // The keys of jump hosts must be pinned before the nodes behind them can be reached.
    for group in endpoints(cluster, &settings, &only) {
        if group.is_empty() {
            continue;
        }
        let mut known = pins(folder)?;
        let mut hosts = read_keys(context, folder, cluster, &group, &known, &options).await?;
        // A key that somebody else pinned in the cluster's folder is new to this operator.
        let unaccepted = accepted
            .as_ref()
            .map(|accepted| accepted.unaccepted(&known, &group))
            .unwrap_or_default();
        for host in hosts.iter_mut().filter(|host| {
            unaccepted.iter().any(|key| key.name == host.name)
                && matches!(host.state, State::Pinned)
        }) {
            host.state = State::New;
        }
        console.data(keys::hosts(&hosts, console.terminal().out));
        let warnings = keys::warnings(&hosts, console.terminal().err);
        if !warnings.is_empty() {
            console.say(warnings);
        }
        report.extend(hosts.iter().map(json));
        console.report("hosts", &report);
        let decisions: Vec<Decision> = hosts.iter().map(|host| options.decide(host)).collect();
        let confirmed = confirm(context, cluster, &hosts, &decisions)?;
        let (mut names, mut confirmed_keys) = (Vec::new(), Vec::new());
        for (host, decision) in hosts.iter().zip(&decisions) {
            let keys = match decision {
                Decision::Pin(keys) => keys,
                Decision::Ask if confirmed => &host.keys,
                Decision::Refuse(refusal) => {
                    troubles.push(refused(host, *refusal));
                    continue;
                }
                Decision::Ask | Decision::Leave => {
                    if let State::NotReached(error) = &host.state {
                        troubles.push(ErrorDetail::of(None, error.to_problem()));
                    }
                    continue;
                }
            };
            pin(context, &mut known, host, keys)?;
            names.push(host.name.clone());
            confirmed_keys.extend(keys.iter().map(HostKey::fingerprint));
        }
        if !names.is_empty() {
            known
                .save(&folder.path.join(KNOWN_HOSTS))
                .map_err(|error| unusable(&error))?;
            if let Some(accepted) = &mut accepted {
                accepted.begin(&known)?;
                accepted.add(confirmed_keys.into_iter())?;
            }
        }
        pinned.extend(names);
    }
    console.report("pinned", &pinned);
    if pinned.is_empty() {
        console.note("no new host keys");
    } else {
        console.note(safe!(
            "{} pinned in {}",
            count(pinned.len(), "host", "hosts"),
            KNOWN_HOSTS
        ));
    }
    Error::many(Kind::Unreachable, troubles).into_result()
}

/// Adds the keys of a host, or replaces its old ones. Comments in the file say who did it, and when.
fn pin(
    context: &Context,
    known: &mut KnownHosts,
    host: &Host,
    keys: &[HostKey],
) -> Result<(), Error> {
    let today = jiff::ZonedDateTime::now().strftime("%Y-%m-%d").to_string();
    let by = format!("{} {today}", context.environment.operator());
    let who = format!("{} pinned by {by}", host.name);
    let (name, port) = (&host.known_as.0, host.known_as.1);
    if matches!(host.state, State::Changed { .. }) {
        let note = format!("replaced by {by}");
        return known
            .replace(name, port, keys, &who, &note)
            .map_err(|error| unusable(&error));
    }
    for key in keys {
        known.add(name, port, key, &who);
    }
    Ok(())
}

fn options(
    context: &Context,
    args: &Trust,
    cluster: &Cluster,
    endpoints: &[Vec<Arc<Endpoint>>],
) -> Result<TrustOptions, Error> {
    let mut fingerprints = Vec::new();
    for pair in &args.fingerprints {
        match pair.split_once('=') {
            Some((node, fingerprint)) if fingerprint.starts_with("SHA256:") => fingerprints.push((
                arcus_cluster::clean_name(node),
                fingerprint.trim_end_matches('=').to_owned(),
            )),
            _ => {
                return Err(Error::new(
                    Kind::Input,
                    "trust.fingerprint",
                    format!("--fingerprint {pair}: expected NODE=SHA256:..."),
                )
                .help(
                    "to print it on the machine: ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub",
                ));
            }
        }
    }
    let mut names: Vec<&str> = cluster
        .nodes
        .iter()
        .map(|member| member.node.name.as_str())
        .collect();
    for endpoint in endpoints.iter().flatten() {
        if !names.contains(&endpoint.name.as_str()) {
            names.push(&endpoint.name);
        }
    }
    for name in args
        .nodes
        .iter()
        .chain(&args.replace)
        .chain(fingerprints.iter().map(|(name, _)| name))
    {
        if !names.contains(&name.as_str()) {
            return Err(Error::new(
                Kind::Input,
                "trust.unknown-node",
                format!("the cluster file has no node `{name}`"),
            )
            .help(format!("nodes: {}", names.join(", "))));
        }
    }
    let is_known = |word: &str| word == "host-keys";
    prompts::check_accepted(&args.accept, is_known, "--accept host-keys")?;
    let from = args
        .from
        .as_ref()
        .map(|path| from(context, path, endpoints));
    Ok(TrustOptions {
        fingerprints,
        from: from.transpose()?,
        ssh: known_to_ssh(endpoints),
        accept_all: !args.accept.is_empty(),
        replace: args.replace.clone(),
    })
}

/// Reads the file of `--from`. Lines that Arcus cannot read are skipped, unless they concern these hosts.
fn from(
    context: &Context,
    path: &Path,
    endpoints: &[Vec<Arc<Endpoint>>],
) -> Result<KnownHosts, Error> {
    let shown = path.display();
    let bytes = std::fs::read(path).map_err(|error| {
        Error::new(
            Kind::Input,
            "trust.from",
            format!("--from {shown}: {error}"),
        )
        .help("the file must have the format of ~/.ssh/known_hosts")
    })?;
    let (hosts, skipped) = KnownHosts::read_foreign(&bytes);
    for line in &skipped {
        let concerned = endpoints.iter().flatten().find(|endpoint| {
            let (host, port) = endpoint.known_as();
            line.concerns(host, port)
        });
        if let Some(endpoint) = concerned {
            return Err(Error::new(
                Kind::Input,
                "trust.from",
                format!(
                    "{shown}:{}: cannot read the key of {}: {}",
                    line.line, endpoint.name, line.reason
                ),
            )
            .help("correct the line or delete it; the format is that of ~/.ssh/known_hosts"));
        }
    }
    if let Some(first) = skipped.first() {
        let more = match skipped.len() - 1 {
            0 => String::new(),
            more => format!(", and {more} more"),
        };
        let message = format!(
            "{shown}:{}: line skipped{more}: {}",
            first.line, first.reason
        );
        let console = &context.console;
        console.note(safe!(
            "{} {}",
            console.terminal().err.yellow("warning:"),
            Untrusted::line(&message)
        ));
    }
    Ok(hosts)
}

/// The keys that the operator has accepted in `ssh`.
fn known_to_ssh(endpoints: &[Vec<Arc<Endpoint>>]) -> KnownHosts {
    let files: BTreeSet<&PathBuf> = endpoints
        .iter()
        .flatten()
        .flat_map(|endpoint| &endpoint.options.known_hosts)
        .collect();
    // Each file has its own encoding. `ssh` ignores missing files too.
    let read = |file| arcus_plan::text::decode(std::fs::read(file).unwrap_or_default());
    let texts = Vec::from_iter(files.into_iter().map(read));
    KnownHosts::read_foreign(texts.join("\n").as_bytes()).0
}

async fn read_keys(
    context: &Context,
    folder: &Folder,
    cluster: &Cluster,
    group: &[Arc<Endpoint>],
    known: &KnownHosts,
    options: &TrustOptions,
) -> Result<Vec<Host>, Error> {
    let console = context.console.clone();
    let notes = Arc::new(move |text: String| console.note(safe!("{}", Untrusted::line(&text))));
    let ssh = ssh(context, folder, cluster, notes).await?;
    context.console.note(safe!(
        "reading the host keys of {}",
        count(group.len(), "host", "hosts")
    ));
    let reads = group.iter().cloned().map(|endpoint| {
        let ssh = ssh.clone();
        // A server shows one key per connection, so ask for the one that can be compared.
        let (host, port) = endpoint.known_as();
        let mut likely = known.algorithms(host, port);
        let fingerprints = if likely.is_empty() || options.replace.contains(&endpoint.name) {
            options.fingerprints_of(&endpoint.name)
        } else {
            vec![]
        };
        for hosts in options.from.iter().chain([&options.ssh]) {
            likely.extend(hosts.algorithms(host, port));
        }
        async move {
            let found = ssh.host_keys(&endpoint, &likely, &fingerprints).await;
            (endpoint, found)
        }
    });
    let found: Vec<_> = stream::iter(reads)
        .buffered(MAX_CONNECTIONS)
        .collect()
        .await;
    Ok(found
        .into_iter()
        .map(|(endpoint, found)| Host::compare(&endpoint, found, known))
        .collect())
}

/// Asks about hosts without an expected key: once for all new ones, and by name for each changed one.
fn confirm(
    context: &Context,
    cluster: &Cluster,
    hosts: &[Host],
    decisions: &[Decision],
) -> Result<bool, Error> {
    let open: Vec<&Host> = hosts
        .iter()
        .zip(decisions)
        .filter(|(_, decision)| **decision == Decision::Ask)
        .map(|(host, _)| host)
        .collect();
    if open.is_empty() {
        return Ok(true);
    }
    let console = &context.console;
    if !console.terminal().person {
        let names: Vec<&str> = open.iter().map(|host| host.name.as_str()).collect();
        return Err(Error::new(Kind::Input, "trust.unconfirmed", format!("cannot ask for confirmation of the host keys of {}: there is no terminal", names.join(", ")))
            .help("--fingerprint NODE=SHA256:... for each; --from FILE, a known_hosts file; or --accept host-keys, if you trust the network"));
    }
    console.say(safe!("Compare the keys on the machines' consoles: ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub"));
    for host in open
        .iter()
        .filter(|host| matches!(host.state, State::Changed { .. }))
    {
        if !console.ask_word(
            safe!(
                "To replace the key of {}, type its name:",
                Untrusted::word(&host.name)
            ),
            &host.name,
        ) {
            return Err(Error::new(
                Kind::Pending,
                "cli.declined",
                "not confirmed: no host key was accepted",
            )
            .help("compare the keys on the machines' consoles, then run `arcus trust` again"));
        }
    }
    let new = open
        .iter()
        .filter(|host| matches!(host.state, State::New))
        .count();
    if new > 0 {
        prompts::by_name(
            console,
            &cluster.name,
            safe!("{} to accept.", count(new, "new host", "new hosts")),
            "--accept host-keys",
        )?;
    }
    Ok(true)
}

fn refused(host: &Host, refusal: Refusal) -> ErrorDetail {
    let presented: Vec<String> = host
        .keys
        .iter()
        .map(|key| format!("{} ({})", key.fingerprint(), key.algorithm))
        .collect();
    let presented = presented.join(", ");
    let (code, message, help) = match refusal {
        Refusal::UnexpectedKey => (
            "trust.other-key",
            format!("{} presents no expected key, but {presented}", host.name),
            "another machine may be answering: check before you continue".to_owned(),
        ),
        Refusal::Changed => (
            "node.host-key-changed",
            format!("the host key of {} has changed to {presented}", host.name),
            format!(
                "if the machine was reinstalled: arcus trust --replace {}; otherwise another machine may be answering",
                host.name
            ),
        ),
        Refusal::Revoked => {
            let place = match host.state {
                State::Revoked { line } => format!(" by line {line} of {KNOWN_HOSTS}"),
                _ => " by the file of --from".to_owned(),
            };
            (
                "node.host-key-revoked",
                format!("the host key of {} is revoked{place}", host.name),
                "create a new host key on the machine".to_owned(),
            )
        }
    };
    ErrorDetail {
        code: code.into(),
        message,
        help: Some(help),
        node: Some(host.name.clone()),
        ..ErrorDetail::default()
    }
}

fn unusable(error: &arcus_node::KnownHostsError) -> Error {
    Error::new(Kind::Input, "trust.unusable", error.to_string())
        .help("fix the line or delete it; the format is that of ~/.ssh/known_hosts")
}

fn json(host: &Host) -> serde_json::Value {
    let keys: Vec<serde_json::Value> = host.keys.iter().map(|key| serde_json::json!({ "algorithm": key.algorithm, "fingerprint": key.fingerprint() })).collect();
    serde_json::json!({ "name": host.name, "address": host.address, "port": host.port, "state": host.state.word(), "keys": keys })
}
