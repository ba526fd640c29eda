//! Keeps a page from becoming public although an annotation should protect it.
//!
//! If the provider for nginx cannot use an annotation, it skips the path, and a shorter path of another Ingress gets the
//! requests. So Arcus admits only values that work. `strict.yaml` has the same rules for new Ingresses.

use crate::Config;
use crate::facts::{self, Ingress, ROUTER};
use crate::ingresses::Objects;
use crate::nginx::{self, PREFIX};
use crate::routes::Routes;
use arcus_kubernetes::api::Name;
use arcus_sdk::prelude::*;
use regex_lite::Regex;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// An annotation of nginx with one of these words limits who can see a page.
const WORDS: [&str; 6] = [
    "auth",
    "source-range",
    "snippet",
    "modsecurity",
    "owasp",
    "jwt",
];
/// With these, the provider skips the protection, or can skip the path.
const CONFLICTS: [&str; 5] = [
    "canary",
    "custom-http-errors",
    "proxy-next-upstream",
    "proxy-ssl-secret",
    "ssl-passthrough",
];
/// Annotations of Traefik that can protect a page, with the values that do not.
const OF_TRAEFIK: [(&str, &str); 3] = [
    ("middlewares", "^https@file$"),
    ("entrypoints", "^web(secure)?(, ?web(secure)?)?$"),
    ("tls.options", "^$"),
];

/// The protections that the part `real-ingress` tests, each with the pattern of its values.
fn admitted() -> [(&'static str, String); 10] {
    let (byte, groups) = (
        "(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])",
        "([0-9a-fA-F]{1,4}(:[0-9a-fA-F]{1,4}){0,3})?",
    );
    let four = format!("({byte}[.]){{3}}{byte}(/(3[0-2]|[12]?[0-9]))?");
    let six = format!(
        "({groups}::{groups}|[0-9a-fA-F]{{1,4}}(:[0-9a-fA-F]{{1,4}}){{7}})(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?"
    );
    let range = format!("[[:space:]]*({four}|{six})[[:space:]]*");
    let ranges = format!("^{range}(,{range})*$");
    [
        ("allowlist-source-range", ranges.clone()),
        ("whitelist-source-range", ranges),
        ("auth-type", "^basic$".into()),
        ("auth-secret", "^([a-z0-9-]+/)?[a-z0-9.-]+$".into()),
        ("auth-secret-type", "^auth-(file|map)$".into()),
        ("auth-realm", String::new()),
        ("auth-url", "^https?://[^[:space:]]+$".into()),
        ("auth-method", "^(GET|HEAD|POST)$".into()),
        ("auth-signin", String::new()),
        ("auth-response-headers", String::new()),
    ]
}

/// These rules for the policy, by their placeholders.
pub fn in_cel() -> [(&'static str, String); 4] {
    let admitted = Value::from_iter(admitted().map(|(name, it)| (format!("{PREFIX}{name}"), it)));
    let of_traefik = Value::from_iter(OF_TRAEFIK.map(|(name, it)| (format!("{ROUTER}{name}"), it)));
    [
        ("<protections>", WORDS.join("|")),
        ("<admitted>", admitted.to_string()),
        (
            "<conflicts>",
            json!(CONFLICTS.map(|it| format!("{PREFIX}{it}"))).to_string(),
        ),
        ("<of-traefik>", of_traefik.to_string()),
    ]
}

fn keys(ingress: &Ingress) -> impl Iterator<Item = &str> {
    nginx::keys(ingress).filter(|key| WORDS.iter().any(|word| key.contains(word)))
}

pub fn has_any(ingress: &Ingress) -> bool {
    keys(ingress).next().is_some()
}

/// Why the policy refuses this Ingress. `is_read`: the provider for nginx serves it.
pub fn refusal(ingress: &Ingress, is_read: bool) -> Option<String> {
    let ignores = |key: &str| Some(format!("Traefik ignores {key}, so the page is public"));
    let fits = |pattern: &str, value: &str| Regex::new(pattern).is_ok_and(|it| it.is_match(value));
    for (name, harmless) in OF_TRAEFIK.into_iter().filter(|_| is_read) {
        let key = format!("{ROUTER}{name}");
        if ingress
            .annotations
            .get(&key)
            .is_some_and(|it| !fits(harmless, it))
        {
            return ignores(&key);
        }
    }
    keys(ingress).next()?;
    let admitted = admitted();
    for key in keys(ingress) {
        let pattern = admitted
            .iter()
            .find(|it| is_read && key.strip_prefix(PREFIX) == Some(it.0));
        match pattern {
            None => return ignores(key),
            Some((_, it)) if fits(it, ingress.annotation(key)) => {}
            Some(_) => {
                return Some(format!(
                    "Traefik cannot protect the page with this value of {key}"
                ));
            }
        }
    }
    let secret = ingress.of_nginx("auth-secret");
    let has_path = |test: fn(&facts::Path) -> bool| ingress.paths().any(|it| test(it.1));
    let cause = match CONFLICTS.iter().find(|it| ingress.of_nginx(it).is_some()) {
        Some(name) => name,
        None if secret.is_some() != ingress.of_nginx("auth-type").is_some() => {
            "only one of auth-type and auth-secret"
        }
        None if secret
            .and_then(|it| it.split_once('/'))
            .is_some_and(|it| it.0 != ingress.namespace) =>
        {
            "the Secret of another namespace"
        }
        None if ingress.default_backend.is_some() => "a defaultBackend",
        None if has_path(|it| it.path_type == "Exact") => "an Exact path",
        None if has_path(|it| Regex::new(&it.path).is_err()) => {
            "a path that is no expression of RE2"
        }
        None => return None,
    };
    Some(format!("with {cause}, the page can become public"))
}

/// A message for each Ingress that the policy would refuse.
pub fn refusals(objects: &Objects) -> impl Iterator<Item = String> {
    objects.served().filter_map(|it| {
        let why = refusal(it, objects.is_of_nginx(it))?;
        Some(format!("the Ingress {}: {why}", it.full_name()))
    })
}

/// Evaluates `protected`.
pub fn is_protected(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let objects = Objects {
        ingresses: case.objects()?,
        classes: case.objects()?,
        services: Vec::new(),
        is_strict: true,
        reads_nginx: cluster.config.reads_nginx(),
    };
    refusals(&objects).next().map_or(met(), unmet)
}

/// Adds the check `protection`, for what a policy cannot see: other Ingresses, and a Secret that never was right.
pub fn check(
    cluster: &Cluster<Config>,
    gateway: Option<&Node>,
    leader: &Node,
    objects: &Objects,
    checks: &mut Checks,
) {
    let all = Vec::from_iter(
        objects
            .served()
            .filter(|it| objects.is_of_nginx(it) && has_any(it)),
    );
    if all.is_empty() {
        return;
    }
    let routes = Routes::of(objects);
    let open = gateway
        .map(|it| without_password(cluster, it, &all, &routes))
        .unwrap_or_default();
    let trouble = |ingress: &Ingress, secrets: &[Name]| {
        let secret = ingress
            .of_nginx("auth-secret")
            .and_then(|it| it.rsplit('/').next());
        let exists = |name: &&str| {
            secrets
                .iter()
                .any(|it| it.name == *name && it.namespace == ingress.namespace)
        };
        let why = match secret.filter(|it| !exists(it)) {
            Some(name) => format!(
                "there is no Secret `{name}`, so other Ingresses of its host get its requests"
            ),
            None => routes
                .public_path(ingress)
                .or_else(|| open.get(&ingress.full_name()).cloned())?,
        };
        Some(format!("{}: {why}", ingress.full_name()))
    };
    let secrets = cluster.ask_node(leader, facts::secrets());
    checks
        .of_cluster("protection")
        .evaluate(&secrets, |secrets| {
            match Vec::from_iter(all.iter().filter_map(|it| trouble(it, secrets))).join("; ") {
                none if none.is_empty() => passed(format!(
                    "{} Ingresses get all requests for their paths",
                    all.len()
                )),
                found => failed(found),
            }
        });
}

/// The Ingresses with a password for which this gateway asks for none, each with a message.
fn without_password(
    cluster: &Cluster<Config>,
    gateway: &Node,
    all: &[&Ingress],
    routes: &Routes<'_>,
) -> BTreeMap<String, String> {
    let sample = |it: &&Ingress| {
        let redirect = it
            .of_nginx("permanent-redirect")
            .or(it.of_nginx("temporal-redirect"));
        it.of_nginx("auth-secret").filter(|_| redirect.is_none())?;
        Some((it.full_name(), routes.sample(it)?))
    };
    let samples = Vec::from_iter(all.iter().filter_map(sample));
    let queries = Vec::from_iter(
        samples
            .iter()
            .map(|it| probe::query("status", [it.1.as_str()])),
    );
    let answers = samples.into_iter().zip(cluster.ask_node(gateway, queries));
    BTreeMap::from_iter(answers.filter_map(|((name, url), answer)| {
        let status = answer
            .known()
            .filter(|it| it.is_ok())?
            .text()
            .parse::<u16>()
            .ok()?;
        let why = format!("{url} needs no password; each line of its Secret must be USER:HASH");
        (![401, 403, 429].contains(&status)).then_some((name, why))
    }))
}
