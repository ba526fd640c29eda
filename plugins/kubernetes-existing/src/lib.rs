//! Kubernetes that the operator has installed. Checks it and changes nothing.

mod verify;

use arcus_kubernetes::{api, layout, requirements};
use arcus_sdk::net;
use arcus_sdk::prelude::*;

/// The nodes that have the administrator's kubeconfig.
const ROLE: &str = "control-plane";

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

/// The plugin.
pub struct Existing;

/// The API, at the URL that other plugins get.
fn api(cluster: &Cluster<Config>) -> Ask<Output> {
    let config = &cluster.config;
    let api = format!("{}/", config.api);
    probe::query("api", [config.kubeconfig.as_str(), &api])
}

impl Plugin for Existing {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let nodes = cluster.role(ROLE);
        let seen = cluster.ask_each(nodes.iter().copied(), api(cluster));
        for node in nodes {
            if let Known(answer) = seen.of(node)
                && !answer.is_ok()
            {
                let message = format!(
                    "{} does not answer `kubectl` on {}: {}",
                    cluster.config.api,
                    node.name,
                    api::reason(answer)
                );
                plan.problem(problem("kubernetes.no-api", message).on(node).help(format!(
                    "install `kubectl` and {} there, and check `api`; with `use: kubeadm`, Arcus installs Kubernetes",
                    cluster.config.kubeconfig
                )));
            }
            // This step never changes anything. It provides the milestones that other plugins wait for.
            plan.wait(
                "answers",
                node,
                [api(cluster).on(node)],
                "the API answers",
                30,
            )
            .provides(milestone::KUBERNETES_INITIALISED)
            .provides(milestone::KUBERNETES_JOINED);
        }
        for node in layout::all(cluster) {
            if !layout::is_control_plane(node) {
                plan.join("joined", node, [])
                    .needs_anywhere(milestone::KUBERNETES_INITIALISED)
                    .provides(milestone::KUBERNETES_JOINED);
            }
        }
        let authority = cluster.config.api.trim_start_matches("https://");
        layout::warn_of_one_address(cluster, layout::host_of(authority), plan);
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new().on("answers", |_, case| {
            let answer = case.get::<Output>(0)?;
            match answer.is_ok() {
                true => met(),
                false => unmet(api::reason(answer)),
            }
        })
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::health(cluster, checks);
        Ok(())
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::verify(cluster, checks);
        Ok(())
    }

    /// Reserves the ranges, so that other plugins do not use them.
    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        let config = &cluster.config;
        let mut mistakes = Vec::new();
        let mut ranges = Vec::new();
        for (purpose, range) in [("pods", &config.pods), ("services", &config.services)] {
            match net::network(range, &format!("/{purpose}")) {
                Ok(_) => ranges.push(requirements::range(range, purpose)),
                Err(problem) => mistakes.push(problem),
            }
        }
        if !mistakes.is_empty() {
            return Err(mistakes);
        }
        let count = NodeCount {
            role: ROLE.into(),
            minimum: 1,
            recommended: 1,
            maximum: None,
            odd: false,
            reason: "other plugins run `kubectl` there".into(),
        };
        Ok(RequirementSet {
            counts: vec![count],
            ranges,
            ..RequirementSet::default()
        })
    }
}

impl Kubernetes for Existing {
    fn offer(cluster: &Cluster<Config>) -> Result<KubernetesOffer, Vec<Problem>> {
        let config = &cluster.config;
        let nodes = cluster.role(ROLE).into_iter();
        Ok(KubernetesOffer {
            version: config.version.clone(),
            api: config.api.clone(),
            pods: config.pods.clone(),
            services: config.services.clone(),
            kubeconfig: config.kubeconfig.clone(),
            nodes: nodes.map(|node| node.name.clone()).collect(),
        })
    }
}

arcus_sdk::export!(kubernetes + requirements + health: Existing);
