//! Ingress plugin for Traefik: one pod on each gateway brings HTTP requests to applications.

mod certificates;
mod checks;
mod conflicts;
mod facts;
mod ingresses;
mod objects;

use arcus_kubernetes::addon::{self, Addon};
use arcus_kubernetes::layout;
use arcus_sdk::prelude::*;
use facts::{NAMESPACE, Rollout};

const FOLDER: &str = "/var/lib/arcus-traefik";
const OBJECTS: &str = "/var/lib/arcus-traefik/objects.yaml";
const GATEWAY: &str = "gateway";
const PORTS: [u16; 2] = [80, 443];
/// Where Traefik reports its health, on 127.0.0.1. `objects.yaml` has it, too.
const PING_PORT: u16 = 9473;
/// Time in seconds until it runs on all gateways. They download its image first.
const READY_S: u32 = 600;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

impl Config {
    fn image(&self) -> &str {
        self.image.as_deref().unwrap_or("traefik:v3.7.13")
    }
}

/// The plugin.
pub struct Traefik;

impl Plugin for Traefik {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let addon = Addon::with_file(cluster, OBJECTS)?;
        let seen = cluster.survey(conflicts::Facts::ask(cluster, addon.leader));
        let conflicts = conflicts::find(cluster, &seen, plan);
        if !conflicts.is_empty() {
            return Err(conflicts);
        }
        let (leader, text) = (addon.leader, objects::text(cluster, &addon.offer.api));
        let folder = plan.directory("folder", leader, FOLDER, 0o700);
        let checked = conflicts::check_protection(cluster, leader, &seen, plan)?;
        let applied = addon
            .apply(cluster, (OBJECTS, text), &[], &folder, plan)
            .title(match seen.is_installed() {
                true => "update Traefik (new settings restart it on one gateway at a time)",
                false => "run Traefik on the gateways",
            })
            .after(&checked);
        for node in gateways(cluster) {
            let rollout = probe::get::<Rollout>("traefik").namespace(NAMESPACE);
            let requests = [
                facts::pods().on(leader),
                rollout.on(leader),
                probe::sockets().on(node),
            ];
            plan.wait("ready", node, requests, "Traefik is ready", READY_S)
                .after([&applied])
                .needs(milestone::KUBERNETES_JOINED, [node]);
        }
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("apply", addon::is_applied)
            .on("protected", conflicts::is_protected)
            .on("ready", is_ready)
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        Ok(PORTS
            .map(|port| firewall::public(&gateways(cluster), port))
            .into())
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        Ok(checks::verify(cluster, checks)?)
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        checks::health(cluster, checks);
        Ok(())
    }

    fn requirements(_: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        Ok(RequirementSet {
            machines: vec![Machine {
                role: GATEWAY.into(),
                installed_unit: Some("kubelet.service".into()),
                ports: [&PORTS[..], &[PING_PORT]].concat(),
                ..Machine::default()
            }],
            health: vec![HealthCheck {
                role: GATEWAY.into(),
                purpose: AddressPurpose::Applications,
                url: format!("http://127.0.0.1:{PING_PORT}/ping"),
                unit: None,
            }],
            ..RequirementSet::default()
        })
    }

    fn downloads(cluster: &Cluster<Config>) -> Result<DownloadSet, Vec<Problem>> {
        Ok(DownloadSet {
            images: vec![cluster.config.image().into()],
            ..DownloadSet::default()
        })
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        let mut found = Vec::from_iter(addon::offer(cluster, "Traefik").err());
        let offer = cluster.offers.kubernetes.as_ref();
        if let Some(offer) = offer.filter(|it| cluster.config.strict && addon::lacks_policies(it)) {
            let message = format!(
                "`strict` needs Kubernetes 1.30 or later, not {}",
                offer.version
            );
            let help = "remove this line until you have upgraded";
            found.push(
                problem("traefik.kubernetes-version", message)
                    .at("/strict")
                    .help(help),
            );
        }
        let machines = cluster.requirements.machines.iter();
        let users = machines.filter(|it| it.role == GATEWAY && it.ports.contains(&PORTS[0]));
        if users.count() > 1 {
            let message = "the platform has its own gateway on ports 80 and 443";
            let help = "remove the section `ingress`";
            found.push(problem("traefik.other-gateway", message).at("").help(help));
        }
        if gateways(cluster).is_empty() {
            let message = format!("no node of Kubernetes has the role `{GATEWAY}`");
            let help = "give it to the nodes that users connect to";
            found.push(problem("traefik.no-gateway", message).help(help));
        }
        found
    }
}

/// The nodes that run Traefik, by name.
fn gateways(cluster: &Cluster<Config>) -> Vec<&Node> {
    let mut nodes = layout::by_name(cluster.role(GATEWAY));
    nodes.retain(|node| layout::runs_pods(node));
    nodes
}

/// Evaluates `ready`.
fn is_ready(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    checks::serves(case.node()?, &case.objects()?, case.fact(probe::sockets())?)?;
    match case.objects::<Rollout>()?.first() {
        Some(it) if it.observed == it.generation && it.updated == it.desired => met(),
        Some(_) => unmet("some pods still have the old settings"),
        None => unmet("the DaemonSet of Traefik does not exist"),
    }
}

arcus_sdk::export!(ingress + requirements + downloads + firewall + health: Traefik);
