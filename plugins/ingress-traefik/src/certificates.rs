//! Checks the certificate that a client gets for each host name of an Ingress with `tls`.

use crate::Config;
use crate::facts::{self, Ingress, Tls, covers};
use crate::ingresses::Objects;
use arcus_kubernetes::api::{self, Name};
use arcus_kubernetes::checks::of_applications;
use arcus_sdk::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

const DAY_S: u64 = 86_400;
const WARNING_DAYS: u64 = 30;
/// So many of the longest names fit into the 4,096 bytes of an argument.
const NAMES_PER_QUERY: usize = 16;

/// What is wrong with a certificate. A message names the first ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Flaw {
    Expired {
        days: u64,
    },
    NotYetValid,
    NoHandshake,
    /// Traefik shows a certificate of its own if it has none for a name.
    OtherName,
    Expires {
        days: u64,
    },
}

/// A host name of an Ingress.
struct Site<'a> {
    ingress: &'a Ingress,
    secret: &'a str,
    host: &'a str,
}

/// The hosts of the rules that this entry is for. Without any, its own hosts.
fn sites<'a>(ingress: &'a Ingress, tls: &'a Tls) -> impl Iterator<Item = Site<'a>> {
    let mut hosts = BTreeSet::from_iter(ingress.rules.iter().map(|rule| &rule.host));
    hosts.retain(|host| !host.is_empty());
    hosts.retain(|host| tls.hosts.is_empty() || tls.hosts.iter().any(|it| covers(it, host)));
    if hosts.is_empty() {
        hosts.extend(&tls.hosts);
    }
    let secret = &tls.secret_name;
    hosts.into_iter().map(move |host| Site {
        ingress,
        secret,
        host,
    })
}

impl Site<'_> {
    /// The name that a client sends.
    fn server_name(&self) -> String {
        self.host.replace('*', "arcus-verify")
    }

    /// `secrets`: all that exist, if they are known.
    fn message(&self, flaw: Flaw, secrets: Option<&Vec<Name>>) -> String {
        let (host, secret) = (self.host, self.secret);
        let is_own = |it: &Name| it.name == secret && it.namespace == self.ingress.namespace;
        let time = |days| match days {
            0 => "less than a day".to_owned(),
            1 => "1 day".to_owned(),
            days => format!("{days} days"),
        };
        let why = match flaw {
            Flaw::Expired { days } => {
                format!("the certificate for {host} expired {} ago", time(days))
            }
            Flaw::Expires { days } => {
                format!("the certificate for {host} expires in {}", time(days))
            }
            Flaw::NotYetValid => format!("the certificate for {host} is not valid yet"),
            Flaw::NoHandshake => format!("the TLS handshake for {host} fails"),
            Flaw::OtherName => match secrets.map(|all| all.iter().any(is_own)) {
                _ if secret.is_empty() => format!("{host} has no `secretName`"),
                Some(false) => format!("there is no Secret `{secret}` for {host}"),
                Some(true) => {
                    format!("the Secret `{secret}` has no certificate for {host}, or a wrong key")
                }
                None => format!("clients of {host} get a certificate for another name"),
            },
        };
        format!("{}: {why}", self.ingress.full_name())
    }
}

/// Reads the lines of `openssl x509 -text` about one host. As browsers do, it ignores the common name.
fn flaw(host: &str, text: &str, now: u64) -> Option<Flaw> {
    let time = |key| parse::openssl_time(text.lines().find_map(|it| it.strip_prefix(key))?);
    let (Some(from), Some(until)) = (time("Not Before:"), time("Not After :")) else {
        return Some(Flaw::NoHandshake);
    };
    let mut names = (text.split([',', '\n'])).filter_map(|it| it.trim().strip_prefix("DNS:"));
    let days = until.abs_diff(now) / DAY_S;
    if !names.any(|name| covers(name, host)) {
        Some(Flaw::OtherName)
    } else if until < now {
        Some(Flaw::Expired { days })
    } else if now < from {
        Some(Flaw::NotYetValid)
    } else {
        (days < WARNING_DAYS).then_some(Flaw::Expires { days })
    }
}

/// Connects once for each name. Returns the names with a flaw.
fn flaws(
    cluster: &Cluster<Config>,
    gateway: &Node,
    names: &BTreeSet<String>,
) -> Result<BTreeMap<String, Flaw>, String> {
    let words = Vec::from_iter(names.iter().map(|name| format!("/{name}")));
    let ask = |words: &[String]| probe::query("certificates", [words.concat().as_str()]);
    let queries = Vec::from_iter(words.chunks(NAMES_PER_QUERY).map(ask));
    let mut found = BTreeMap::new();
    for answer in cluster.ask_node(gateway, queries) {
        let output = answer.or_problem().map_err(|problem| problem.message)?;
        let text = output.text();
        let mut parts = text.split("\nname: ");
        let now = (parts.next()).and_then(|it| it.strip_prefix("now: ")?.parse::<u64>().ok());
        let Some(now) = now.filter(|_| output.is_ok() && !output.truncated) else {
            return Err(api::reason(&output));
        };
        for part in parts {
            let (name, lines) = part.split_once('\n').unwrap_or((part, ""));
            found.extend(flaw(name, lines, now).map(|flaw| (name.to_owned(), flaw)));
        }
    }
    Ok(found)
}

/// Adds the check `certificates`, if an Ingress has `tls`. `leader` reads the API.
pub fn check(
    cluster: &Cluster<Config>,
    gateway: &Node,
    leader: &Node,
    objects: &Objects,
    checks: &mut Checks,
) {
    let all = (objects.served()).flat_map(|it| it.tls.iter().flat_map(move |tls| sites(it, tls)));
    let all = Vec::from_iter(all);
    let names = BTreeSet::from_iter(all.iter().map(Site::server_name));
    if names.is_empty() {
        return;
    }
    let check = checks.of_cluster("certificates");
    let flaws = match flaws(cluster, gateway, &names) {
        Ok(flaws) => flaws,
        Err(why) => return check.warned(format!("not checked on {}: {why}", gateway.name)),
    };
    // The records of Helm are large, and have no certificates.
    let list = facts::secrets();
    let secrets = (flaws.values().any(|flaw| *flaw == Flaw::OtherName))
        .then(|| cluster.ask_node(leader, list));
    let secrets = secrets.as_ref().and_then(Observed::known);
    let troubles = BTreeSet::from_iter(all.iter().filter_map(|site| {
        let flaw = *flaws.get(&site.server_name())?;
        Some((flaw, site.message(flaw, secrets)))
    }));
    let troubles = troubles.into_iter().map(|(_, message)| message);
    let count = names.len();
    let fine = format!("{count} of {count} are valid for {WARNING_DAYS} days or more");
    let finding = of_applications(troubles.collect(), fine);
    let has_flaw = |it: &&Site<'_>| !it.secret.is_empty() && flaws.contains_key(&it.server_name());
    check.is(match all.iter().find(has_flaw) {
        Some(Site { ingress, secret, .. }) => finding.help(format!(
            "store a valid certificate with `kubectl --namespace {} create secret tls {secret} --cert FILE --key FILE --dry-run=client -o yaml | kubectl apply -f -`; with cert-manager, read `kubectl describe certificates -A`",
            ingress.namespace
        )),
        None => finding,
    });
}
