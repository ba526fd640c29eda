//! Finds what others already run where Traefik would: on its ports, or as an ingress class.

use crate::facts::{self, Class, NAMESPACE};
use crate::nginx::NGINX;
use crate::{Config, PORTS, gateways};
use arcus_kubernetes::pods::Pod;
use arcus_sdk::prelude::*;

survey! {
    pub struct Facts(cluster: &Cluster<Config>, leader: &Node) {
        sockets: PerNode<Observed<Vec<Socket>>> = survey::each(gateways(cluster), probe::sockets()),
        logs: PerNode<Observed<Output>> = survey::each(gateways(cluster), probe::query("local-pods", [])),
        classes: Vec<Class> = survey::one(leader, probe::list::<Class>()).convert(|it| it.or_problem().unwrap_or_default()),
        pods: Observed<Vec<Pod>> = survey::one(leader, facts::pods()),
        /// The other pods of the gateways. A list of all pods would grow with the cluster.
        others: Vec<Observed<Vec<Pod>>> = survey::all(gateways(cluster).iter().map(|node| {
            let fields = format!("spec.nodeName={},metadata.namespace!={NAMESPACE},status.phase=Running", node.name);
            survey::one(leader, probe::list::<Pod>().matching(fields))
        })),
    }
}

impl Facts {
    pub fn is_installed(&self) -> bool {
        self.classes.iter().any(is_own)
    }

    /// Also if the API does not answer.
    pub fn has_run(&self) -> bool {
        self.is_installed() || self.logs.known().any(|it| !it.1.text().is_empty())
    }

    pub fn class(&self, name: &str) -> Option<&Class> {
        self.classes.iter().find(|it| it.name == name)
    }
}

/// All conflicts, as far as the nodes answer.
pub fn find(cluster: &Cluster<Config>, seen: &Facts, plan: &mut Plan) -> Vec<Problem> {
    let is_installed = seen.is_installed();
    let mut found = Vec::new();
    for class in seen.classes.iter().filter(|it| !is_own(it)) {
        match (class.name.as_str(), class.default == "true") {
            (name @ "traefik", _) => found.push(other_class("an ingress class", name)),
            (name, true) if !is_installed => {
                found.push(other_class("the default ingress class", name))
            }
            (NGINX, _) if cluster.config.strict => found.push(nginx_class()),
            // An add-on can bring it. A refusal would also stop the plan that corrects the add-on.
            (name, true) => plan.warn(second_default(name)),
            _ => {}
        }
    }
    for (node, others) in gateways(cluster).into_iter().zip(&seen.others) {
        // Without a list of pods, a running Traefik may be this one.
        let has_pod =
            (seen.pods.known()).is_none_or(|all| all.iter().any(|it| it.node == node.name));
        let has_logs = seen.logs.of(node).is_known_and(|it| !it.text().is_empty());
        for port in PORTS {
            let socket = seen.sockets.of(node).known().and_then(|all| all.tcp(port));
            let program = socket.filter(|it| it.process != "traefik" || !(has_logs || has_pod));
            let program = program.map(|socket| format!("the program {}", socket.process));
            let pod = (others.known().into_iter().flatten()).find(|it| it.ports.contains(&port));
            let pod = pod.map(|it| format!("the pod {}/{}", it.namespace, it.name));
            if let Some(user) = program.or(pod) {
                let message = format!("{user} uses port {port} on {}", node.name);
                let help = "move it to another port, or remove the section `ingress`";
                found.push(problem("traefik.port", message).help(help));
            }
        }
    }
    found
}

pub fn is_own(class: &Class) -> bool {
    class.owner == "ingress"
}

fn nginx_class() -> Problem {
    let message = "Kubernetes already has an ingress class `nginx`";
    let help = "to keep it, write `strict: false`; else run `kubectl delete ingressclass nginx`";
    problem("traefik.class", message).at("/strict").help(help)
}

pub fn second_default(name: &str) -> Problem {
    let message = format!(
        "`{name}` is a second default ingress class, so a new Ingress without a class may not reach the gateways"
    );
    problem("traefik.second-default", message).help(format!(
        "turn that off in the values of its chart, or run `kubectl annotate ingressclass {name} ingressclass.kubernetes.io/is-default-class-`"
    ))
}

fn other_class(how: &str, name: &str) -> Problem {
    let message = format!("Kubernetes already has {how} `{name}`");
    problem("traefik.class", message).help(format!(
        "to keep that ingress, remove the section `ingress`; else run `kubectl delete ingressclass {name}`"
    ))
}
