//! The plan: the objects of Traefik, and with `strict` the class `nginx` with its policies.

use crate::conflicts::{self, Facts};
use crate::facts::{self, Class, Ingress, NAMESPACE, Rollout};
use crate::ingresses::{self, Objects};
use crate::nginx::{self, NGINX};
use crate::{
    Config, FOLDER, OBJECTS, STRICT_OBJECTS, checks, gateways, objects, protection, redirects,
};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::layout;
use arcus_sdk::prelude::*;

/// Time in seconds until it runs on all gateways. They download its image first.
const READY_S: u32 = 600;
const BEHIND_PROXY: &str = "behind a proxy that ends TLS, a redirect loops: first write that proxy into `trustedIPs`, \
    or give the Ingress the annotation nginx.ingress.kubernetes.io/ssl-redirect=false";

pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    let addon = Addon::with_file(cluster, OBJECTS)?;
    let (leader, config) = (addon.leader, &cluster.config);
    let seen = cluster.survey(Facts::ask(cluster, leader));
    let conflicts = conflicts::find(cluster, &seen, plan);
    if !conflicts.is_empty() {
        return Err(conflicts);
    }
    let title = match seen.is_installed() {
        true => "update Traefik (new settings restart it on one gateway at a time)",
        false => "run Traefik on the gateways",
    };
    let folder = plan.directory("folder", leader, FOLDER, 0o700);
    let text = objects::text(cluster, &addon.offer.api);
    let applied = addon
        .apply(cluster, (OBJECTS, text), &[], &folder, plan)
        .title(title);
    let ready = Vec::from_iter(gateways(cluster).into_iter().map(|node| {
        let rollout = probe::get::<Rollout>("traefik").namespace(NAMESPACE);
        let requests = [
            facts::pods().on(leader),
            rollout.on(leader),
            probe::sockets().on(node),
        ];
        plan.wait("ready", node, requests, "Traefik is ready", READY_S)
            .after([&applied])
            .needs(milestone::KUBERNETES_JOINED, [node])
    }));
    if !config.strict {
        plan.absent("strict-objects", leader, STRICT_OBJECTS);
        return Ok(());
    }
    let strict = strict_objects(cluster, addon, &folder, plan).title(title);
    // The class moves to the provider for nginx when all running pods have it, and away from it before they lose it.
    if config.reads_nginx()
        && seen
            .class(NGINX)
            .is_some_and(|it| it.controller != nginx::CONTROLLER)
    {
        strict.clone().after(&ready);
    } else {
        applied.clone().after([&strict]);
    }
    check_ingresses(cluster, leader, &seen, [applied, strict], plan)
}

fn strict_objects(
    cluster: &Cluster<Config>,
    addon: Addon<'_>,
    folder: &Planned,
    plan: &mut Plan,
) -> Planned {
    let (leader, text) = (
        addon.leader,
        file(STRICT_OBJECTS).content(objects::strict_text(cluster)),
    );
    let written = plan
        .file("strict-objects", leader, text.clone())
        .after([folder]);
    let requests = [
        probe::file_is(text).on(leader),
        addon.query("strict-difference").on(leader),
    ];
    let argv = addon.kubectl(&["apply", "--filename", STRICT_OBJECTS, "--force"]);
    plan.command("strict", leader, argv)
        .until(requests, "the API has the class nginx and its policies", 30)
        .after([&written, folder])
        .needs(milestone::KUBERNETES_JOINED, layout::answering(cluster))
}

/// Before these steps change how Ingresses are served: no page may lose its protection, and a redirect needs consent.
/// Later, the policy refuses such Ingresses.
fn check_ingresses(
    cluster: &Cluster<Config>,
    leader: &Node,
    seen: &Facts,
    steps: [Planned; 2],
    plan: &mut Plan,
) -> Result<(), Vec<Problem>> {
    let controller = match cluster.config.reads_nginx() {
        true => nginx::CONTROLLER,
        false => ingresses::CONTROLLER,
    };
    let has_class = seen
        .class(NGINX)
        .is_some_and(|it| it.controller == controller);
    let has_agent = cluster.offers.agent.is_some();
    let redirects = seen
        .class("traefik")
        .is_some_and(|it| !it.redirect.is_empty());
    if has_class && (redirects || !has_agent) {
        return Ok(());
    }
    let objects = cluster.ask_node(leader, Objects::ask(&cluster.config));
    let help = "correct or delete the Ingress, as plugins/ingress-traefik/README.md says; or write `strict: false`";
    let refusals = objects
        .known()
        .into_iter()
        .filter(|_| !has_class)
        .flat_map(protection::refusals);
    let refusals = Vec::from_iter(
        refusals.map(|it| problem("traefik.unprotected", it).at("/strict").help(help)),
    );
    if !refusals.is_empty() {
        return Err(refusals);
    }
    let running = objects.known().filter(|_| seen.is_installed());
    let changes = running
        .map(|it| redirects::changes(it, has_agent))
        .unwrap_or_default();
    for line in changes
        .iter()
        .map(String::as_str)
        .chain(changes.first().map(|_| BEHIND_PROXY))
    {
        plan.warn(problem("traefik.changes", line));
    }
    // The API may not answer yet.
    let checked = (!has_class).then(|| {
        let listed = [
            probe::list::<Ingress>().on(leader),
            probe::list::<Class>().on(leader),
        ];
        plan.wait(
            "protected",
            leader,
            listed,
            "no page loses its protection",
            60,
        )
        .needs(milestone::KUBERNETES_JOINED, layout::answering(cluster))
    });
    for step in steps {
        let step = step.after(&checked);
        if !changes.is_empty() {
            step.disrupts(Disruption::Outage);
        } else if seen.has_run() {
            step.known(&objects);
        }
    }
    Ok(())
}

/// Evaluates `ready`.
pub fn is_ready(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    checks::serves(case.node()?, &case.objects()?, case.fact(probe::sockets())?)?;
    match case.objects::<Rollout>()?.first() {
        Some(it) if it.observed == it.generation && it.updated == it.desired => met(),
        Some(_) => unmet("some pods still have the old settings"),
        None => unmet("the DaemonSet of Traefik does not exist"),
    }
}
