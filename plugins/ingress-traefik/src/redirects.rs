//! Plain HTTP for an Ingress with TLS gets a redirect. The provider for nginx does that by itself; for the other
//! Ingresses, the agent adds an annotation that their class names.

use crate::Config;
use crate::facts::{Ingress, ROUTER, covers};
use crate::ingresses::Objects;
use crate::nginx::{self, NGINX};
use arcus_sdk::prelude::*;

/// As `KEY=VALUE`.
fn annotation() -> String {
    format!("{ROUTER}middlewares=https@file")
}

/// The annotations of a class, in YAML. Without an agent they say nothing, so that the plan asks when one comes.
pub fn for_agent(cluster: &Cluster<Config>) -> Option<String> {
    // An Ingress that chooses its ports may have none for HTTPS.
    let notes = format!(
        "arcus/https-redirect: {}, arcus/https-redirect-unless: {ROUTER}entrypoints",
        annotation()
    );
    (cluster.config.strict && cluster.offers.agent.is_some()).then_some(notes)
}

fn has_own(ingress: &Ingress, name: &str) -> bool {
    ingress.annotations.contains_key(&format!("{ROUTER}{name}"))
}

fn is_wanted(ingress: &Ingress) -> bool {
    ingress.is_on("force-ssl-redirect") == Some(true)
        || !ingress.tls.is_empty() && ingress.is_on("ssl-redirect") != Some(false)
}

/// Whether the agent would add the annotation.
fn lacks_annotation(ingress: &Ingress) -> bool {
    is_wanted(ingress) && !has_own(ingress, "middlewares") && !has_own(ingress, "entrypoints")
}

/// For the check `ingresses`.
pub fn trouble(objects: &Objects, ingress: &Ingress) -> Option<String> {
    let is_of_nginx = objects.is_of_nginx(ingress);
    if !is_of_nginx && lacks_annotation(ingress) {
        return objects.is_strict.then(|| {
            format!(
                "plain HTTP is not redirected; without the agent, add the annotation {}",
                annotation()
            )
        });
    }
    let has_tls = |host: &str| {
        (ingress.tls.iter())
            .any(|it| it.hosts.is_empty() || it.hosts.iter().any(|it| covers(it, host)))
    };
    let is_redirected = is_wanted(ingress)
        && (is_of_nginx || ingress.annotations.contains_key("arcus/https-redirect"));
    let plain = ingress
        .rules
        .iter()
        .find(|it| !ingress.tls.is_empty() && !has_tls(&it.host));
    (plain.filter(|_| is_redirected)).map(|it| {
        format!(
            "{} has no TLS, but is redirected with the other hosts; give it an Ingress of its own",
            it.host
        )
    })
}

/// What the next apply changes for the clients of a running Traefik. `has_agent`: the cluster file has one.
pub fn changes(objects: &Objects, has_agent: bool) -> Vec<String> {
    let begins = has_agent
        && objects
            .class("traefik")
            .is_some_and(|it| it.redirect.is_empty());
    let switches = objects
        .class(NGINX)
        .is_none_or(|it| it.controller != nginx::CONTROLLER);
    let mut lines = Vec::new();
    for ingress in objects.served() {
        let (name, is_of_nginx) = (ingress.full_name(), objects.is_of_nginx(ingress));
        let is_redirected = match is_of_nginx {
            true => switches && is_wanted(ingress) && !has_own(ingress, "middlewares"),
            false => begins && lacks_annotation(ingress),
        };
        if is_redirected {
            let hosts = Vec::from_iter(ingress.rules.iter().map(|it| it.host.as_str()));
            lines.push(format!(
                "{name}: plain HTTP is redirected to HTTPS for {}",
                hosts.join(", ")
            ));
        }
        if is_of_nginx && switches && ingress.class.is_none() {
            lines.push(format!("{name}: Traefik begins to serve it"));
        }
    }
    lines
}
