//! Installs Calico on Kubernetes.

use crate::network_manager::Manager;
use crate::{Config, prerequisites};
use arcus_kubernetes::api::{self, Name};
use arcus_network::daemon_set::{DaemonSet, Files, Fixed, Wanted};
use arcus_network::{Policies, Underlay};
use arcus_sdk::prelude::*;
use serde_json::json;

pub const CALICO: DaemonSet = DaemonSet {
    network: "calico",
    namespace: "kube-system",
    name: "calico-node",
    container: "calico-node",
    programs: "cni-bin-dir",
    files: Files {
        settings: &["10-calico.conflist", "calico-kubeconfig"],
        programs: &["calico", "calico-ipam"],
        others: &["/var/lib/calico/nodename"],
    },
    interfaces: &["cali", VXLAN, "tunl0"],
    policies,
};

/// The kinds of policies depend on the version of Calico, so a query finds them. It prints the namespace of each policy.
fn policies(kubernetes: &KubernetesOffer) -> Asks<Policies> {
    let policy = |namespace: &str| Name {
        namespace: namespace.replace("<none>", ""),
        name: String::new(),
    };
    probe::query("policies", [kubernetes.kubeconfig.as_str()]).convert(
        move |answer| match api::text(&answer) {
            Ok(text) => Known(text.split_whitespace().map(policy).collect()),
            Err(why) => Unknown(problem("kubernetes.silent", why).retryable()),
        },
    )
}

/// The interface of the variant `calico-vxlan.yaml`.
pub const VXLAN: &str = "vxlan.calico";

/// What passes between the nodes.
fn traffic(interfaces: &[NetworkInterface]) -> &'static str {
    match interfaces.named(VXLAN) {
        // It uses no tunnel within a segment.
        Some(_) => "UDP port 4789 and packets with addresses of pods",
        None => "TCP port 179 and IPIP (protocol 4)",
    }
}

pub fn pods(cluster: &Cluster<Config>) -> Fixed<'_> {
    Fixed {
        key: "pods",
        marker: r#""CALICO_IPV4POOL_CIDR","value":""#,
        value: &cluster.config.pods,
    }
}

pub fn plan(cluster: &Cluster<Config>, kubernetes: &KubernetesOffer, plan: &mut Plan) {
    prerequisites::plan(cluster, plan);
    let variables = json!([
        { "name": "CALICO_IPV4POOL_CIDR", "value": cluster.config.pods },
        // By default, Calico uses the first interface, which other nodes may not reach.
        { "name": "IP_AUTODETECTION_METHOD", "value": "kubernetes-internal-ip" },
    ]);
    let wanted = Wanted {
        version: cluster.config.version.as_deref(),
        patches: &[CALICO.patch(cluster, &variables)],
        fixed: &[pods(cluster)],
    };
    CALICO.plan(cluster, kubernetes, &wanted, plan);
}

survey! {
    struct Facts(members: &[&Node]) {
        managers: PerNode<Manager> = survey::each(members.iter().copied(), Manager::ask()),
        underlay: Underlay = Underlay::ask(members, &[prerequisites::IPIP.name]),
    }
}

pub fn verify(cluster: &Cluster<Config>, kubernetes: &KubernetesOffer, checks: &mut Checks) {
    CALICO.verify(cluster, kubernetes, traffic, checks);
    let members = cluster.pod_nodes();
    let facts = cluster.survey(Facts::ask(&members));
    for node in &members {
        facts.managers.of(node).check(node, checks);
    }
    facts.underlay.check(&members, checks);
}
