//! The checks of `verify` and of `status`.

use crate::ingresses::Objects;
use crate::{Config, OBJECTS, PORTS, certificates, conflicts, facts, gateways, protection};
use arcus_kubernetes::addon::{self, Addon};
use arcus_kubernetes::api;
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::prelude::*;

survey! {
    struct Gateways(cluster: &Cluster<Config>, pods: Survey<Observed<Vec<Pod>>>) {
        pods: Observed<Result<Vec<Pod>, String>> = pods.convert(api::answered),
        sockets: PerNode<Observed<Vec<Socket>>> = survey::each(gateways(cluster), probe::sockets()),
    }

    struct Facts(cluster: &Cluster<Config>, writer: Addon<'_>, leader: &Node) {
        gateways: Gateways = Gateways::ask(cluster, survey::one(leader, facts::pods())),
        differences: Vec<Observed<Output>> = survey::one(writer.leader, differences(cluster, writer)),
        objects: Observed<Result<Objects, String>> = survey::one(leader, Objects::ask(&cluster.config)).convert(api::answered),
    }
}

fn differences(cluster: &Cluster<Config>, writer: Addon<'_>) -> Vec<Ask<Output>> {
    let strict = cluster
        .config
        .strict
        .then(|| writer.query("strict-difference"));
    [writer.query("difference")]
        .into_iter()
        .chain(strict)
        .collect()
}

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Problem> {
    let (writer, Addon { leader, .. }) = Addon::with_file_and_api(cluster, OBJECTS)?;
    let seen = cluster.survey(Facts::ask(cluster, writer, leader));
    let differences = Observed::<Vec<Output>>::from_iter(seen.differences);
    (checks.of_cluster("objects")).evaluate(&differences, |all| {
        (all.iter().try_for_each(addon::is_same))
            .map_or_else(failed, |()| passed("as Arcus wrote them"))
    });
    (checks.of_cluster("ingresses")).evaluate(&seen.objects, |objects| match objects {
        Ok(objects) => objects.finding(),
        Err(why) => warned(format!("not checked: {why}")),
    });
    seen.gateways.check(cluster, checks);
    let Known(Ok(objects)) = &seen.objects else {
        return Ok(());
    };
    if !cluster.config.strict && objects.served().next().is_some() {
        checks.of_cluster("strict").warned(
            "uploads end after 60 s, the prefix /api also matches /api-docs, and Traefik publishes pages that nginx would protect",
        );
    }
    let mut others = objects.classes.iter().filter(|it| !conflicts::is_own(it));
    if let Some(class) = others.find(|it| it.default == "true") {
        let name = &class.name;
        (checks.of_cluster("default-class")).is(warned(conflicts::second_default(name).message).help(format!(
            "turn that off in the values of its chart, or run `kubectl annotate ingressclass {name} ingressclass.kubernetes.io/is-default-class-`"
        )));
    }
    // All gateways read the same Secrets.
    let works = |node: &&Node| seen.gateways.state(node).is_known_and(Result::is_ok);
    let gateway = gateways(cluster).into_iter().find(works);
    protection::check(cluster, gateway, leader, objects, checks);
    if let Some(gateway) = gateway {
        certificates::check(cluster, gateway, leader, objects, checks);
    }
    Ok(())
}

pub fn health(cluster: &Cluster<Config>, checks: &mut Checks) {
    let asked = Gateways::ask(cluster, addon::ask_any(cluster, facts::pods()));
    cluster.survey(asked).check(cluster, checks);
}

impl Gateways {
    fn state(&self, node: &Node) -> Observed<Result<(), String>> {
        match (self.sockets.of(node), &self.pods) {
            (Unknown(why), _) | (_, Unknown(why)) => Unknown(why.clone()),
            (_, Known(Err(why))) => Known(Err(why.clone())),
            (Known(sockets), Known(Ok(pods))) => Known(serves(node, pods, sockets)),
        }
    }

    fn check(&self, cluster: &Cluster<Config>, checks: &mut Checks) {
        for node in gateways(cluster) {
            (checks.on(node, "traefik")).evaluate(&self.state(node), |state| match state {
                Ok(()) => passed("ready on ports 80 and 443"),
                Err(why) => pending(pods::START_S, why),
            });
        }
    }
}

/// Whether Traefik is ready on this gateway, and has its ports.
pub fn serves(node: &Node, listed: &[Pod], sockets: &[Socket]) -> Result<(), String> {
    pods::ready_on(node, "Traefik", listed)?;
    match PORTS.into_iter().find(|port| sockets.tcp(*port).is_none()) {
        Some(port) => Err(format!("port {port} is closed")),
        None => Ok(()),
    }
}
