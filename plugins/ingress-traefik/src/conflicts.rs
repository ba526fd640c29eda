//! Finds what others already run where Traefik would: on its ports, as an ingress class, or as an Ingress that it
//! would publish.

use crate::ingresses::{NGINX, Objects};
use crate::{Config, PORTS, gateways};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::{layout, pods};
use arcus_sdk::prelude::*;

/// All conflicts, as far as the nodes answer.
pub fn find(cluster: &Cluster<Config>, addon: Addon<'_>, plan: &mut Plan) -> Vec<Problem> {
    let mut batch = cluster.batch();
    let sockets = batch.each(gateways(cluster), probe::sockets());
    let local = batch.each(gateways(cluster), probe::query("local-pods", []));
    let queries = ["classes", "host-ports", "pods"].map(|id| addon.query(id));
    let answers = batch.one(addon.leader, queries.to_vec());
    let mut got = batch.send();
    let (sockets, local, answers) = (got.take(sockets), got.take(local), got.take(answers));
    let output = |place: usize| answers[place].known().filter(|output| output.is_ok());
    let text = |place| output(place).map(|it| it.text()).unwrap_or_default();

    let (classes, is_strict) = (text(0), cluster.config.strict);
    let is_installed = classes.lines().any(|it| it.ends_with("|ingress"));
    let mut found = Vec::new();
    for line in classes.lines() {
        match line.split('|').collect::<Vec<_>>()[..] {
            [_, _, "ingress"] => {}
            [name @ "traefik", ..] => found.push(other_class("an ingress class", name)),
            [name, "true", _] if !is_installed => {
                found.push(other_class("the default ingress class", name))
            }
            [NGINX, ..] if is_strict => found.push(nginx_class()),
            // An add-on can bring it. A refusal would also stop the plan that corrects the add-on.
            [name, "true", _] => plan.warn(second_default(name)),
            _ => {}
        }
    }
    for node in gateways(cluster) {
        // Without a list of pods, a running Traefik may be this one.
        let is_ours = |process: &str| {
            let has_pod = |output| pods::all(output).iter().any(|pod| pod.node == node.name);
            let has_logs = local.of(node).is_known_and(|it| !it.text().is_empty());
            process == "traefik" && (has_logs || output(2).is_none_or(has_pod))
        };
        for port in PORTS {
            let socket = sockets.of(node).known().and_then(|all| all.tcp(port));
            let program = socket.filter(|socket| !is_ours(&socket.process));
            let program = program.map(|socket| format!("the program {}", socket.process));
            if let Some(user) = program.or_else(|| pod_with(&text(1), node, port)) {
                let message = format!("{user} uses port {port} on {}", node.name);
                let help = "move it to another port, or remove the section `ingress`";
                found.push(problem("traefik.port", message).help(help));
            }
        }
    }
    found
}

/// Before `strict` adds its class, no Ingress may rely on nginx for its protection. Later, the policy refuses such ones.
/// Returns the step that checks this, because the API may not answer yet.
pub fn check_protection(
    cluster: &Cluster<Config>,
    addon: Addon<'_>,
    plan: &mut Plan,
) -> Result<Option<Planned>, Vec<Problem>> {
    let ask = |id| cluster.ask_one(addon.leader, addon.query(id));
    let has_class = |all: &Output| {
        all.text()
            .lines()
            .any(|it| it.split('|').next() == Some(NGINX))
    };
    if !cluster.config.strict || ask("classes").is_known_and(has_class) {
        return Ok(None);
    }
    if let Some(Ok(objects)) = ask("ingresses").known().map(Objects::read) {
        let help = "delete the Ingress; or protect the page in its application, and remove the annotation; or write `strict: false`";
        let refuse = |message| {
            problem("traefik.unprotected", message)
                .at("/strict")
                .help(help)
        };
        let found = Vec::from_iter(objects.unprotected().map(refuse));
        if !found.is_empty() {
            return Err(found);
        }
    }
    let listed = addon.query("ingresses").on(addon.leader);
    let expect = "no Ingress needs the protection of nginx";
    let checked = plan.wait("protected", addon.leader, [listed], expect, 60);
    Ok(Some(
        checked.needs(milestone::KUBERNETES_JOINED, layout::all(cluster)),
    ))
}

/// Evaluates `protected`.
pub fn is_protected(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let objects = Objects::read(case.get(0)?)?;
    objects.unprotected().next().map_or(met(), unmet)
}

fn nginx_class() -> Problem {
    let message = "Kubernetes already has an ingress class `nginx`";
    let help = "to keep it, write `strict: false`; else run `kubectl delete ingressclass nginx`";
    problem("traefik.class", message).at("/strict").help(help)
}

fn second_default(name: &str) -> Problem {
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

/// The pod that has this port of the node, from the query `host-ports`.
fn pod_with(text: &str, node: &Node, port: u16) -> Option<String> {
    text.lines().find_map(|line| {
        let mut words = line.split(' ');
        let (own, pod) = (words.next()?, words.next()?);
        let has_port = words.any(|word| word.parse() == Ok(port));
        (own == node.name && has_port).then(|| format!("the pod {pod}"))
    })
}
