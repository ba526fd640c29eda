//! Shared code of the network plugins: pod range, other pod networks, kernel settings, policies, and networks on Kubernetes.

pub mod bridge;
pub mod compat;
pub mod daemon_set;
#[cfg(not(target_family = "wasm"))]
pub mod fake;
pub mod kube_router;
pub mod loss;
pub mod module;
pub mod other_networks;
pub mod pods;
pub mod range;

use arcus_kubernetes::addon;
use arcus_kubernetes::api::Name;
use arcus_sdk::kernel;
use arcus_sdk::prelude::*;

/// Largest number of other nodes that each node tests.
const PEERS: usize = 12;
const FORWARDING: [(&str, &str); 1] = [("net.ipv4.ip_forward", "1")];

/// Members that the one at this position tests: all others, or the next ones in the cluster file if there are many.
pub fn peers<T: Copy>(members: &[T], place: usize) -> Vec<T> {
    let count = members.len().saturating_sub(1).min(PEERS);
    (1..=count)
        .map(|step| members[(place + step) % members.len()])
        .collect()
}

/// The names of all network policies.
pub type Policies = Observed<Vec<Name>>;

/// All network policies, if there is a Kubernetes. The manifest must permit `networking.k8s.io/v1/networkpolicies`.
pub fn ask_policies<C>(cluster: &Cluster<C>) -> Survey<Policies> {
    let kubernetes = cluster.offers.kubernetes.clone().unwrap_or_default();
    addon::ask_any(cluster, policies(&kubernetes))
}

/// For a network that enforces no policies: adds the check `policies`, if there are any. `remedy`: what enforces them.
pub fn check_policies(listed: &Policies, remedy: &str, checks: &mut Checks) {
    if let Known(listed) = listed
        && !listed.is_empty()
    {
        let names = Vec::from_iter(listed.iter().map(Name::to_string)).join(", ");
        (checks.of_cluster("policies")).warned(format!("nothing enforces {names}; {remedy}"));
    }
}

/// The network policies of Kubernetes itself.
pub fn policies(_: &KubernetesOffer) -> Asks<Policies> {
    let all = probe::list::<Name>().resource("networking.k8s.io/v1/networkpolicies");
    all.convert(|listed| listed)
}

/// Enables IPv4 forwarding, which every pod network needs on every node.
pub fn forward(node: &Node, plan: &mut Plan) -> Planned {
    plan.sysctl("forward", node, "net.ipv4.ip_forward", "1")
        .title("enable IPv4 forwarding")
        .provides(milestone::NETWORK_READY)
}

survey! {
    /// What every pod network needs of its machines, and of the network between them.
    pub struct Underlay(members: &[&Node], modules: &[&str]) {
        kernels: PerNode<kernel::Facts> = survey::each(members.iter().copied(), kernel::Facts::ask(&FORWARDING, modules)),
        loss: loss::Loss = loss::Loss::ask(members),
    }
}

impl Underlay {
    /// Adds the check `at-boot`, and that of [`loss::Loss::check`].
    pub fn check(&self, members: &[&Node], checks: &mut Checks) {
        for node in members {
            self.kernels.of(node).check(checks, node, &FORWARDING);
        }
        self.loss.check(members, checks);
    }
}

/// Whether a node forwards IPv4 packets, from its kernel setting.
pub fn forwards(setting: &Option<String>) -> arcus_sdk::Finding {
    match setting.as_deref().map(str::trim) {
        Some("1") => passed("net.ipv4.ip_forward is on"),
        _ => failed("net.ipv4.ip_forward is off"),
    }
}

/// Path of a file in the directory with the CNI configuration.
pub fn cni_file<C>(cluster: &Cluster<C>, name: &str) -> String {
    // Arcus always sets the directory if the cluster has a network plugin.
    let pods = cluster.requirements.pods.as_ref();
    let directory = pods.map_or("", |pods| pods.cni_directory.as_str());
    format!("{directory}/{name}")
}

/// Why a network cannot be checked yet. `None`: at least one node has its unit.
pub fn not_installed<'a>(
    unit: &str,
    services: impl IntoIterator<Item = &'a Observed<Option<ServiceFact>>>,
) -> Option<String> {
    let mut why = format!("{unit} is not installed yet; the platform installs it");
    for service in services {
        match service {
            Known(Some(_)) => return None,
            Known(None) => {}
            Unknown(problem) => {
                why = format!(
                    "cannot check whether {unit} is installed: {}",
                    problem.message
                )
            }
        }
    }
    Some(why)
}

/// The first successful answer about the whole network, or else any answer. `None`: no node was asked.
pub fn any_answer(answers: &PerNode<Observed<Output>>) -> Option<&Observed<Output>> {
    let succeeded = answers
        .iter()
        .find(|(_, answer)| answer.is_known_and(OutputText::is_ok));
    succeeded
        .or_else(|| answers.iter().next())
        .map(|(_, answer)| answer)
}

/// Whether the unit of a network runs and starts at boot.
pub fn runs(unit: &str, service: Option<&ServiceFact>) -> arcus_sdk::Finding {
    match service {
        None => failed(format!("there is no {unit}")),
        Some(service) if !service.active => failed(format!(
            "{unit} {}",
            if service.failed {
                "failed"
            } else {
                "does not run"
            }
        )),
        Some(service) if service.stale => {
            failed(format!("{unit} runs with an old version of its unit file"))
        }
        Some(service) if !service.enabled => {
            warned(format!("{unit} runs, but is not started at boot"))
        }
        Some(service) => passed(format!("for {} s", service.since_s)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_is_tested() {
        let nodes: Vec<Node> = (0..20)
            .map(|n| Node {
                name: format!("n{n}"),
                address: format!("10.0.0.{n}"),
                roles: vec![],
                labels: vec![],
            })
            .collect();
        let some: Vec<&Node> = nodes.iter().collect();
        for (place, node) in nodes.iter().enumerate() {
            let tried = peers(&some, place);
            assert_eq!(tried.len(), PEERS);
            assert!(tried.iter().all(|peer| peer.name != node.name));
        }
        assert_eq!(
            peers(&some[..3], 1)
                .iter()
                .map(|peer| peer.name.as_str())
                .collect::<Vec<_>>(),
            ["n2", "n0"]
        );
        assert!(peers(&some[..1], 0).is_empty() && peers::<&Node>(&[], 0).is_empty());
    }
}
