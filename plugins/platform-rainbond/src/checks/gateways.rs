//! Checks the gateways.

use crate::config::requirements::PORTS;
use crate::config::{Config, layout};
use crate::facts::running;
use arcus_kubernetes::api;
use arcus_kubernetes::pods::Pod;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

survey! {
    pub struct Facts(node: &Node) {
        controller: Observed<Output> = survey::one(node, probe::query("gateway", [])),
        proxy: Observed<Output> = survey::one(node, probe::query("proxy", [])),
        sockets: Observed<Vec<Socket>> = survey::one(node, probe::sockets()),
    }
}

impl Facts {
    pub fn check(&self, cluster: &Cluster<Config>, node: &Node, pods: &[Pod], checks: &mut Checks) {
        let check = checks.on(node, "gateway");
        match &self.proxy {
            Known(proxy) => check.evaluate(&self.controller, |it| match running::doubled(pods) {
                Some(pod) if it.text().trim() != "200" => elsewhere(cluster, pod),
                _ => gateway(it, proxy, &self.sockets).pending_for(running::starts(pods)),
            }),
            Unknown(problem) => check.unanswered(problem),
        }
    }
}

/// The node has no gateway, because this one is the second on another node.
fn elsewhere(cluster: &Cluster<Config>, pod: &Pod) -> Finding {
    let remedy = match cluster.config.existing {
        true => format!("kubectl -n {} delete pod {}", layout::NAMESPACE, pod.name),
        false => "arcus apply".into(),
    };
    failed(format!(
        "it has none, and {} has two; run `{remedy}`",
        pod.node
    ))
    .help(format!("run `{remedy}`"))
}

/// The gateway's health. If it does not run, another program may use its ports.
fn gateway(output: &Output, proxy: &Output, sockets: &Observed<Vec<Socket>>) -> Finding {
    if output.text().trim() == "200" {
        // Any status code shows that the proxy works: it depends on the routes of applications.
        return match proxy.is_ok() {
            true => passed("healthy"),
            false => failed(format!(
                "its proxy does not answer on port 80: {}",
                api::reason(proxy)
            )),
        };
    }
    let sockets = sockets.known().into_iter().flatten();
    let taken = sockets
        .filter(|socket| socket.tcp && PORTS.contains(&socket.port))
        .find(|socket| !socket.process.is_empty());
    failed(match taken {
        Some(socket) => format!("not healthy; {} uses port {}", socket.process, socket.port),
        None => "not healthy, and nothing uses its ports".into(),
    })
}
