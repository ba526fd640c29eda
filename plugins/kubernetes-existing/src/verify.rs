//! Checks the API with its certificate, the administrator's permissions, the version, and the nodes.

use crate::{Config, ROLE};
use arcus_kubernetes::api::{self, Listed};
use arcus_kubernetes::checks::{certificates, succeeded};
use arcus_kubernetes::vitals::{self, Vitals};
use arcus_kubernetes::{machines, obstacles::Obstacles};
use arcus_sdk::{Finding, prelude::*};

/// Roles of the machines that run pods.
const RUN_PODS: [&str; 3] = [ROLE, "worker", "gateway"];
/// How containerd gets to know a registry.
const REGISTRIES: &str = "write them to `registries.yaml` of RKE2 or K3s and restart it, or to a folder of \
    /etc/containerd/certs.d";
const DAY_S: u64 = 86_400;

probes! {
    struct Plane(cluster: &Cluster<Config>) {
        api: Observed<Output> = crate::api(cluster),
        access: Observed<Output> = probe::query("access", [cluster.config.kubeconfig.as_str()]),
        version: Observed<Output> = probe::query("version", [cluster.config.kubeconfig.as_str()]),
        view: View = View::ask(&cluster.config),
    }

    /// The cluster, as one control plane sees it.
    struct View(config: &Config) {
        listed: Observed<Vec<Listed>> = probe::list::<Listed>(),
        connection: Observed<Output> = probe::query("certificate", [format!("{}/", config.api).as_str()]),
        now: Observed<Output> = probe::query("now", []),
        vitals: Vitals = Vitals::ask(None),
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>) {
        machines: PerNode<machines::Facts> = survey::each(cluster.any_role(&RUN_PODS), machines::Facts::of(cluster)),
        planes: PerNode<Plane> = survey::each(cluster.role(ROLE), Plane::ask(cluster)),
    }
}

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) {
    let (config, seen) = (&cluster.config, cluster.survey(Facts::ask(cluster)));
    for node in cluster.any_role(&RUN_PODS) {
        seen.machines.of(node).check(checks, node, REGISTRIES);
    }
    for node in cluster.role(ROLE) {
        let Plane { api, access, .. } = seen.planes.of(node);
        (checks.on(node, "api"))
            .evaluate(api, |it| succeeded(it, format!("{} is ready", config.api)));
        // `kubectl` prints `no` and ends with status 1 if the user may not.
        (checks.on(node, "access")).evaluate(access, |access| match access.text().trim() {
            "yes" => passed("all permissions"),
            "no" => failed("the kubeconfig's user may not change everything"),
            _ => failed(api::reason(access)),
        });
    }
    // The rest is the same everywhere.
    if let Some((node, plane)) = seen.planes.iter().min_by_key(|(_, it)| it.view.gaps()) {
        plane.view.check(node, checks);
        (checks.of_cluster("version")).evaluate(&plane.version, |it| same_minor(config, it));
        if let Some(node) = cluster
            .node(node)
            .filter(|_| plane.view.listed.known().is_some())
        {
            let asks = Obstacles::ask(cluster);
            cluster.ask_node(node, asks).check(cluster, node, checks);
        }
    }
}

/// The quick checks of `arcus status`.
pub fn health(cluster: &Cluster<Config>, checks: &mut Checks) {
    let seen = cluster.ask_each(cluster.role(ROLE), View::ask(&cluster.config));
    if let Some((node, view)) = seen.iter().min_by_key(|(_, it)| it.gaps()) {
        view.check(node, checks);
    }
}

impl View {
    /// Sorts a node that reaches the API first, and one that is off last.
    fn gaps(&self) -> [bool; 2] {
        [self.listed.known().is_none(), self.now.known().is_none()]
    }

    fn check(&self, node: &str, checks: &mut Checks) {
        let check = checks.of_cluster("certificate");
        match &self.connection {
            Known(connection) => check.is(certificate(connection, &self.now)),
            Unknown(problem) if problem.code == "query.missing" => {
                check.warned(format!("unknown until curl is installed on {node}"));
            }
            Unknown(problem) => check.unanswered(problem),
        }
        (checks.of_cluster("nodes")).evaluate(&api::answered(self.listed.as_ref()), |it| {
            it.as_ref().map_or_else(failed, |it| ready(it))
        });
        vitals::check([&self.vitals], checks);
    }
}

/// Whether the API's certificate expires soon. `connection`: what `curl` prints about it.
fn certificate(connection: &Output, now: &Observed<Output>) -> Finding {
    let text = connection.error_text();
    let line = text
        .lines()
        .find_map(|line| line.split_once("expire date:"));
    let expires = line.and_then(|(_, time)| parse::openssl_time(time));
    let now = now
        .known()
        .and_then(|now| now.text().trim().parse::<u64>().ok());
    let (Some(expires), Some(now)) = (expires, now) else {
        return unknown(api::reason(connection));
    };
    let days = expires.saturating_sub(now) / DAY_S;
    certificates(
        u32::try_from(days).ok(),
        "run `kubeadm certs renew all`, or restart K3s or RKE2, on each control plane",
    )
}

fn same_minor(config: &Config, output: &Output) -> Finding {
    let version = match api::version(output) {
        Ok(version) => version,
        Err(why) => return failed(why),
    };
    let minor = |version: &str| {
        let mut numbers = version.trim_start_matches('v').splitn(3, '.');
        Some((numbers.next()?.to_owned(), numbers.next()?.to_owned()))
    };
    match minor(&version) == minor(&config.version) {
        true => passed(version),
        false => warned(format!(
            "{version}, but `version` is {}; correct it in the cluster file",
            config.version
        )),
    }
}

fn ready(listed: &[Listed]) -> Finding {
    let broken = Vec::from_iter(listed.iter().filter_map(|node| {
        let why = node.not_ready.as_deref().or_else(|| node.pressure())?;
        Some((&node.name, why))
    }));
    let Some((first, _)) = broken.first() else {
        return passed(format!("all {} are Ready", listed.len()));
    };
    let reasons = Vec::from_iter(broken.iter().map(|(name, why)| format!("{name}: {why}")));
    failed(reasons.join("; ")).help(format!(
        "correct what `kubectl describe node {first}` shows; on {first}, `journalctl --unit kubelet` shows more"
    ))
}
