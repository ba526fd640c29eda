//! Traefik's objects in Kubernetes.

use crate::{Config, PING_PORT, gateways, ingresses, nginx, protection, redirects};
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

/// Those of `--providers.kubernetesIngressNGINX`, besides the class and the address.
const NGINX_ARGUMENTS: [&str; 9] = [
    "httpEntryPoint=web",
    "httpsEntryPoint=websecure",
    // Such a Service could lead to the ports at 127.0.0.1 of the gateway.
    "disableSvcExternalName=true",
    // It would skip an Ingress that has an expression as its `Prefix`, and another one would get the requests.
    "strictValidatePathType=false",
    // As for the other class, but it takes only whole seconds.
    "proxyConnectTimeout=1",
    "proxyNextUpstreamTries=30",
    "upstreamKeepaliveTimeout=1",
    "proxyReadTimeout=3600",
    "proxySendTimeout=3600",
];

/// The file with the class `nginx` and the policies. They come in such an order that no page loses its protection.
pub fn strict_text(cluster: &Cluster<Config>) -> String {
    let config = &cluster.config;
    let policies = include_str!("strict.yaml");
    let class = include_str!("class.yaml");
    let (parts, controller) = match config.reads_nginx() {
        true => (
            vec![class, policies, include_str!("passwords.yaml")],
            nginx::CONTROLLER,
        ),
        false => (vec![policies, class], ingresses::CONTROLLER),
    };
    let text = parts
        .join("---\n")
        .replace("<served>", include_str!("served.yaml").trim());
    // The provider for nginx redirects by itself.
    let redirect = redirects::for_agent(cluster).filter(|_| !config.reads_nginx());
    let own = [
        ("<controller>", controller.to_owned()),
        ("<redirect>", redirect.unwrap_or_default()),
        ("<reads-nginx>", config.reads_nginx().to_string()),
    ];
    let all = own
        .into_iter()
        .chain(nginx::in_cel())
        .chain(protection::in_cel());
    all.fold(text, |text, (name, value)| text.replace(name, &value))
}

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
    if cluster.config.strict {
        arguments.extend(STRICT_ARGUMENTS.map(str::to_owned));
    }
    let notes = redirects::for_agent(cluster);
    let mut more = "";
    if cluster.config.reads_nginx() {
        let address = (cluster.offers.gateway.iter())
            .map(|it| format!("publishStatusAddress={}", it.address));
        let own = NGINX_ARGUMENTS
            .map(str::to_owned)
            .into_iter()
            .chain(address);
        let own = own.chain([format!("controllerClass={}", nginx::CONTROLLER)]);
        arguments.extend(own.map(|it| format!("--providers.kubernetesIngressNGINX.{it}")));
        more = ", configmaps, namespaces";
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
    OBJECTS
        .replace(
            "<notes>",
            &notes.map(|it| format!(", {it}")).unwrap_or_default(),
        )
        .replace("<more>", more)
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
