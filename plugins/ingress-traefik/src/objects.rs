//! Traefik's objects in Kubernetes.

use crate::ingresses::PROTECTIONS;
use crate::{Config, PING_PORT, gateways};
use arcus_kubernetes::layout;
use arcus_sdk::prelude::*;
use arcus_sdk::quoted;

const OBJECTS: &str = include_str!("objects.yaml");

const ARGUMENTS: [&str; 17] = [
    "--entryPoints.web.address=:80",
    "--entryPoints.web.asDefault=true",
    "--entryPoints.web.http.middlewares=retry@file",
    "--entryPoints.websecure.address=:443",
    "--entryPoints.websecure.asDefault=true",
    "--entryPoints.websecure.http.middlewares=retry@file",
    "--entryPoints.websecure.http.tls=true",
    // While it stops, its health check fails first, so the address leaves before the ports close.
    "--entryPoints.web.transport.lifeCycle.requestAcceptGraceTimeout=10s",
    "--entryPoints.websecure.transport.lifeCycle.requestAcceptGraceTimeout=10s",
    "--providers.file.filename=/settings/retry.yaml",
    "--providers.kubernetesIngress=true",
    // Otherwise a Service without a ready pod loses its route, and another application can get its requests.
    "--providers.kubernetesIngress.allowEmptyServices=true",
    "--providers.providersThrottleDuration=500ms",
    // A request can get the pod of a lost node several times in a row, so each try is short. An idle connection to that
    // pod would swallow a request, so none stays long.
    "--serversTransport.forwardingTimeouts.dialTimeout=100ms",
    "--serversTransport.forwardingTimeouts.idleConnTimeout=1s",
    "--global.checkNewVersion=false",
    "--global.sendAnonymousUsage=false",
];

const STRICT_ARGUMENTS: [&str; 3] = [
    // The time for a whole request. Without any limit, clients that send nothing would keep their connections.
    "--entryPoints.web.transport.respondingTimeouts.readTimeout=1h",
    "--entryPoints.websecure.transport.respondingTimeouts.readTimeout=1h",
    "--providers.kubernetesIngress.strictPrefixMatching=true",
];

/// In CEL, the keys that `ingresses::of_nginx` returns.
const OF_NGINX: &str = "object.metadata.?annotations.orValue({}).filter(key, key.matches('^[^/]*nginx[^/]*/') \
    && !(key.matches('/(allow|white)list-source-range$') && object.metadata.annotations[key].split(',').exists(it, it.trim() == '0.0.0.0/0')))";

/// The file for `kubectl apply`.
pub fn text(cluster: &Cluster<Config>, api: &str) -> String {
    let mut arguments = ARGUMENTS.map(str::to_owned).to_vec();
    arguments.push("--ping.entryPoint=ping".into());
    arguments.push(format!("--entryPoints.ping.address=127.0.0.1:{PING_PORT}"));
    if let Some(gateway) = &cluster.offers.gateway {
        let is_address = gateway.address.parse::<std::net::IpAddr>().is_ok();
        let kind = if is_address { "ip" } else { "hostname" };
        let option = "--providers.kubernetesIngress.ingressEndpoint";
        arguments.push(format!("{option}.{kind}={}", gateway.address));
    }
    let mut objects = OBJECTS.to_owned();
    if cluster.config.strict {
        arguments.extend(STRICT_ARGUMENTS.map(str::to_owned));
        objects += &include_str!("strict.yaml")
            .replace("<served>", include_str!("served.yaml").trim())
            .replace("<of-nginx>", OF_NGINX)
            .replace("<protections>", &PROTECTIONS.join("|"));
    }
    // Kubernetes would replace `$(NAME)`.
    let own = cluster.config.arguments.iter();
    arguments.extend(own.map(|argument| argument.replace('$', "$$")));
    let term = |node: &Node| {
        let name = quoted(&node.name);
        format!("{{ matchFields: [{{ key: metadata.name, operator: In, values: [{name}] }}] }}")
    };
    let list = |items: Vec<String>| format!("[{}]", items.join(", "));
    let (host, port) = layout::api_endpoint(api);
    // The operator's arguments come last, so nothing in them is replaced.
    objects
        .replace(
            "<gateways>",
            &list(gateways(cluster).into_iter().map(term).collect()),
        )
        .replace("<image>", &quoted(cluster.config.image()))
        .replace("<api-host>", &quoted(host))
        .replace("<api-port>", &quoted(port))
        .replace(
            "<arguments>",
            &list(arguments.iter().map(|it| quoted(it)).collect()),
        )
}
