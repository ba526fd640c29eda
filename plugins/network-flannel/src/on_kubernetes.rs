//! Installs flannel on Kubernetes.

use crate::{Backend, Config, prerequisites};
use arcus_network::daemon_set::{DaemonSet, Files, Fixed, Wanted};
use arcus_network::{Underlay, kube_router};
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

pub const FLANNEL: DaemonSet = DaemonSet {
    network: "flannel",
    namespace: "kube-flannel",
    name: "kube-flannel-ds",
    container: "kube-flannel",
    programs: "cni-plugin",
    files: Files {
        settings: &["10-flannel.conflist"],
        programs: &["flannel"],
        others: &[crate::subnets::FILE],
    },
    interfaces: &["cni0", "flannel."],
    policies: arcus_network::policies,
};

/// What passes between the nodes.
fn traffic(cluster: &Cluster<Config>) -> &'static str {
    match backend(cluster) {
        Backend::Vxlan => "UDP port 8472",
        Backend::HostGw => "packets with addresses of pods",
    }
}

pub fn pods(cluster: &Cluster<Config>) -> Fixed<'_> {
    Fixed {
        key: "pods",
        marker: r#"\"Network\":\""#,
        value: &cluster.config.pods,
    }
}

fn backend(cluster: &Cluster<Config>) -> Backend {
    cluster.config.backend.unwrap_or(Backend::Vxlan)
}

pub fn plan(cluster: &Cluster<Config>, kubernetes: &KubernetesOffer, plan: &mut Plan) {
    let backend = backend(cluster);
    prerequisites::plan(cluster, backend, plan);
    FLANNEL.refuse_old_bridges(cluster, kubernetes, "cni0", plan);
    let backend = backend.word();
    let fixed = [
        pods(cluster),
        Fixed {
            key: "backend",
            marker: r#"\"Type\":\""#,
            value: backend,
        },
    ];
    let wanted = Wanted {
        version: cluster.config.version.as_deref(),
        patches: &patches(cluster, backend),
        fixed: &fixed,
    };
    FLANNEL.plan(cluster, kubernetes, &wanted, plan);
}

fn patches(cluster: &Cluster<Config>, backend: &str) -> [Value; 2] {
    let network = json!({ "Network": cluster.config.pods, "Backend": { "Type": backend } });
    let settings = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": { "name": "kube-flannel-cfg", "namespace": FLANNEL.namespace },
        "data": { "net-conf.json": network.to_string() },
    });
    // By default, flannel uses the interface with the default route, which other nodes may not reach.
    let interface = json!([{
        "name": "FLANNELD_IFACE",
        "valueFrom": { "fieldRef": { "fieldPath": "status.hostIP" } },
    }]);
    [settings, FLANNEL.patch(cluster, &interface)]
}

survey! {
    struct Facts(cluster: &Cluster<Config>) {
        policies: kube_router::Facts = kube_router::Facts::ask(cluster),
        underlay: Underlay = Underlay::ask(&cluster.pod_nodes(), prerequisites::modules(backend(cluster))),
    }
}

pub fn verify(cluster: &Cluster<Config>, kubernetes: &KubernetesOffer, checks: &mut Checks) {
    FLANNEL.verify(cluster, kubernetes, |_| traffic(cluster), checks);
    let facts = cluster.survey(Facts::ask(cluster));
    facts.policies.check(cluster, checks);
    facts.underlay.check(&cluster.pod_nodes(), checks);
}
