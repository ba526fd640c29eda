//! Ingress plugin for Traefik: one pod on each gateway brings HTTP requests to applications.

mod certificates;
mod checks;
mod conflicts;
mod facts;
mod ingresses;
mod nginx;
mod objects;
mod protection;
mod redirects;
mod routes;
mod steps;

use arcus_kubernetes::addon;
use arcus_kubernetes::layout;
use arcus_sdk::prelude::*;

const FOLDER: &str = "/var/lib/arcus-traefik";
const OBJECTS: &str = "/var/lib/arcus-traefik/objects.yaml";
/// With `strict`: the class `nginx`, and the policies for Ingresses.
const STRICT_OBJECTS: &str = "/var/lib/arcus-traefik/strict.yaml";
const GATEWAY: &str = "gateway";
const PORTS: [u16; 2] = [80, 443];
/// Where Traefik reports its health, on 127.0.0.1. `objects.yaml` has it, too.
const PING_PORT: u16 = 9473;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

impl Config {
    fn image(&self) -> &str {
        self.image.as_deref().unwrap_or("traefik:v3.7.23")
    }
}

/// The plugin.
pub struct Traefik;

impl Plugin for Traefik {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        steps::plan(cluster, plan)
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("apply", addon::is_applied)
            .on("strict", addon::is_applied)
            .on("protected", protection::is_protected)
            .on("ready", steps::is_ready)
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

arcus_sdk::export!(ingress + requirements + downloads + firewall + health: Traefik);
