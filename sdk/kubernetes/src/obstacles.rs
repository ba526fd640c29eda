//! Objects of users that stop applications, or soon will. These checks only warn, because Arcus does not own the objects.
//! The manifest must include `queries/applications.toml`.

use crate::capacity;
use crate::checks::of_applications;
use crate::layout::WORKER;
use crate::vitals::Slice;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;
use serde::Deserialize;

const HOOK_KINDS: [&str; 2] = [
    "mutatingwebhookconfigurations",
    "validatingwebhookconfigurations",
];

object! {
    struct ApiService in "apiregistration.k8s.io/v1/apiservices" {
        name: String = "metadata.name",
        owner: String = "metadata.labels.arcus",
        available: String = "status.conditions[type=Available].status",
        message: String = "status.conditions[type=Available].message",
    }

    struct Hooks in "" {
        name: String = "metadata.name",
        all: Vec<Hook> = "webhooks",
    }

    struct Claim in "v1/persistentvolumeclaims" {
        namespace: String = "metadata.namespace",
        name: String = "metadata.name",
        deleted: Option<String> = "metadata.deletionTimestamp",
        volume: String = "spec.volumeName",
    }

    struct Pod in "v1/pods" {
        namespace: String = "metadata.namespace",
        name: String = "metadata.name",
        reason: String = "status.conditions[type=PodScheduled].reason",
        message: String = "status.conditions[type=PodScheduled].message",
    }

    struct Deployment in "apps/v1/deployments" {
        namespace: String = "metadata.namespace",
        name: String = "metadata.name",
        refusal: Option<String> = "status.conditions[type=ReplicaFailure].message",
    }
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Hook {
    failure_policy: String,
    client_config: Client,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
struct Client {
    service: Option<Service>,
}

#[derive(Debug, Clone, PartialEq, Deserialize)]
struct Service {
    namespace: String,
    name: String,
}

probes! {
    pub struct Obstacles(cluster: &Cluster<impl Sized>) {
        api_services: Observed<Vec<ApiService>> = probe::list::<ApiService>(),
        hooks: Vec<Observed<Vec<Hooks>>> =
            Vec::from(HOOK_KINDS.map(|it| probe::list::<Hooks>().resource(format!("admissionregistration.k8s.io/v1/{it}")))),
        claims: Observed<Vec<Claim>> = probe::list::<Claim>(),
        /// The pods of the system have checks of their own.
        pods: Observed<Vec<Pod>> = probe::list::<Pod>().matching("status.phase=Pending,metadata.namespace!=kube-system"),
        deployments: Observed<Vec<Deployment>> = probe::list::<Deployment>(),
        sample: Vec<Observed<Vec<capacity::Requests>>> = capacity::ask_sample(&cluster.role(WORKER)),
        sizes: Observed<Vec<capacity::Size>> = probe::list::<capacity::Size>(),
    }
}

/// What is wrong with an object, and the next step.
type Trouble = (String, String);

impl Obstacles {
    /// Adds the checks `api-services`, `webhooks`, `claims`, `waiting-pods`, `reserved-memory` and `capacity`.
    /// `leader`: the node that was asked.
    pub fn check<C>(self, cluster: &Cluster<C>, leader: &Node, checks: &mut Checks) {
        let mut add = |id, none, found| checks.of_cluster(id).is(finding(found, none));
        let services = self.api_services.or_problem();
        let found = services.map(|it| it.iter().filter_map(unavailable).collect());
        add("api-services", "all answer", found);
        let found = without_server(cluster, leader, self.hooks);
        add("webhooks", "all have a server", found);
        let claims = self.claims.or_problem();
        let found = claims.map(|it| it.iter().filter_map(terminating).collect());
        add("claims", "none", found);
        add("waiting-pods", "none", waiting(self.pods, self.deployments));
        if let Some(found) = self
            .sizes
            .known()
            .and_then(|it| capacity::reserve(cluster, it))
        {
            checks.of_cluster("reserved-memory").is(found);
        }
        let workers = cluster.role(WORKER);
        if workers.len() > 1 {
            let found = self.sizes.or_problem().and_then(|nodes| {
                let mut pods = Vec::new();
                for list in self.sample {
                    pods.extend(list.or_problem()?);
                }
                if !capacity::is_enough(&workers, &pods, &nodes) {
                    let all = probe::list::<capacity::Requests>();
                    pods = cluster.ask_node(leader, all).or_problem()?;
                }
                Ok(capacity::finding(&workers, &pods, &nodes, |it| {
                    it.has_host_network
                }))
            });
            checks
                .of_cluster("capacity")
                .is(found.unwrap_or_else(not_checked));
        }
    }
}

fn not_checked(problem: Problem) -> Finding {
    warned(format!("not checked: {}", problem.message))
        .help("run `arcus verify` again when the API answers")
}

/// The help is that for the first object.
fn finding(found: Result<Vec<Trouble>, Problem>, none: &str) -> Finding {
    let (texts, helps): (Vec<_>, Vec<_>) = match found {
        Ok(troubles) => troubles.into_iter().unzip(),
        Err(problem) => return not_checked(problem),
    };
    let finding = of_applications(texts, none);
    helps.into_iter().take(1).fold(finding, Finding::help)
}

/// That of Arcus has its own check.
fn unavailable(service: &ApiService) -> Option<Trouble> {
    let ApiService { name, message, .. } = service;
    (service.available == "False" && service.owner.is_empty()).then(|| {
        (
            format!(
                "the APIService {name} has no server, so no namespace can be deleted: {message}"
            ),
            format!("start its server; if nobody needs it, run `kubectl delete apiservice {name}`"),
        )
    })
}

fn without_server<C>(
    cluster: &Cluster<C>,
    leader: &Node,
    lists: Vec<Observed<Vec<Hooks>>>,
) -> Result<Vec<Trouble>, Problem> {
    let mut needed = Vec::new();
    for (kind, list) in HOOK_KINDS.into_iter().zip(lists) {
        for Hooks { name, all } in list.or_problem()? {
            let strict = all.into_iter().filter(|it| it.failure_policy != "Ignore");
            let services = strict.filter_map(|it| it.client_config.service);
            needed.extend(services.map(|it| (kind, name.clone(), it)));
        }
    }
    needed.dedup();
    let ask = |(_, _, it): &(_, _, Service)| {
        Slice::ask(
            &it.namespace,
            &format!("kubernetes.io/service-name={}", it.name),
        )
    };
    let answers = cluster.ask_node(leader, Vec::from_iter(needed.iter().map(ask)));
    let mut troubles = Vec::new();
    for ((kind, hook, Service { namespace, name }), slices) in needed.iter().zip(answers) {
        if slices.is_known_and(|it| Slice::count_ready(it) == 0) {
            troubles.push((
                format!("the webhook {hook} refuses all its requests, because the Service {namespace}/{name} has no ready pod"),
                format!("start its server; if nobody needs it, run `kubectl delete {kind} {hook}`"),
            ));
        }
    }
    Ok(troubles)
}

fn terminating(claim: &Claim) -> Option<Trouble> {
    let Claim {
        namespace,
        name,
        volume,
        ..
    } = claim;
    let patch = |spec| format!("`kubectl patch pv {volume} -p '{{\"spec\":{{{spec}}}}}'`");
    (claim.deleted.is_some() && !volume.is_empty()).then(|| {
        (
            format!("the PVC {namespace}/{name} was deleted, so its pods lose it at their next start"),
            format!(
                "to keep its data, run {}, stop its pods, run {}, and create the PVC again with `volumeName: {volume}`",
                patch("\"persistentVolumeReclaimPolicy\":\"Retain\""),
                patch("\"claimRef\":null")
            ),
        )
    })
}

fn waiting(
    pods: Observed<Vec<Pod>>,
    deployments: Observed<Vec<Deployment>>,
) -> Result<Vec<Trouble>, Problem> {
    let mut troubles = Vec::new();
    for Pod {
        namespace,
        name,
        reason,
        message,
    } in pods.or_problem()?
    {
        if reason == "Unschedulable" {
            // The rest is about evictions.
            let why = message.split(" preemption: ").next().unwrap_or_default();
            troubles.push((
                format!("no node takes the pod {namespace}/{name}: {why}"),
                format!("correct what it asks for, or add a worker; `kubectl -n {namespace} describe pod {name}` shows more"),
            ));
        }
    }
    for Deployment {
        namespace,
        name,
        refusal,
    } in deployments.or_problem()?
    {
        troubles.extend(refusal.map(|why| {
            (
                format!("the API refuses the pods of {namespace}/{name}: {why}"),
                format!("change the rule that refuses them, or run `kubectl -n {namespace} edit deployment {name}`"),
            )
        }));
    }
    Ok(troubles)
}
