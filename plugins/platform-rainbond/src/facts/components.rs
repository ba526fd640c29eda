//! The components of Rainbond, and all pods of the cluster.

use crate::config::layout::{self, Kubernetes};
use crate::config::requirements::PORTS;
use crate::config::{Config, values};
use crate::steps::{release, storage};
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Time in seconds until all components run. Their images have several GB.
pub const READY_S: u32 = 3600;
/// Time in seconds until a workload reports the state of its pods.
const FOLLOWS_S: u32 = 20;
/// Component that is not used with an external registry. It never gets ready then.
const HUB: &str = "rbd-hub";
pub const GATEWAY: &str = "rbd-gateway";
pub const CONSOLE: &str = "rbd-app-ui";
pub const DATABASE: &str = "rbd-db";
const NAMESPACES: [&str; 2] = [release::NAMESPACE, storage::NAMESPACE];
/// Deployments that steps of this plugin start. They are no components.
const DEPLOYMENTS: [&str; 2] = ["rainbond-operator", storage::NAMESPACE];

/// The requests of the goal `ready`.
pub fn requests(kubernetes: Kubernetes<'_>) -> Vec<Request> {
    let leader = kubernetes.leader;
    let pods = |namespace| kubernetes.pods_of(namespace).on(leader);
    let mut requests = vec![kubernetes.query("components").on(leader)];
    requests.extend(NAMESPACES.map(pods));
    requests
}

/// Waits until Rainbond runs.
pub fn wait(kubernetes: Kubernetes<'_>, before: &[Planned], plan: &mut Plan) -> Planned {
    let expect = "all components of Rainbond run";
    plan.wait(
        "ready",
        kubernetes.leader,
        requests(kubernetes),
        expect,
        READY_S,
    )
    .after(before)
}

/// Evaluates `started`.
pub fn has_started(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let listed = case.get::<Output>(0)?;
    let all = objects(listed);
    match pair(&all, CONSOLE) {
        Some((wanted, found))
            if found.image == wanted.image && found.is_current && found.ready > 0 =>
        {
            met()
        }
        _ if lacks_console(listed) => met(),
        _ => unmet(format!(
            "waiting for {CONSOLE}; see `kubectl -n {} get pods`",
            release::NAMESPACE
        )),
    }
}

/// Evaluates `ready`. The requests are the components, then the pods of each namespace.
pub fn are_ready(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    for (place, deployment) in DEPLOYMENTS.into_iter().enumerate() {
        let mut own = pods::current(case.get::<Output>(place + 1)?)?;
        own.retain(|pod| pod.name.starts_with(deployment));
        pods::are_ready(&own)?;
    }
    let listed = case.get::<Output>(0)?;
    match waiting(cluster, listed) {
        (0, _) => unmet("Rainbond has no components yet"),
        (_, waiting) if waiting.is_empty() => {
            gateways_run(cluster, case.get::<Output>(1)?)?;
            operator_has_acted(cluster, &objects(listed))
        }
        (_, waiting) => unmet(format!("waiting for {}", waiting.join(", "))),
    }
}

/// Until Rainbond's operator has read new settings, the workloads look ready with the old ones.
fn operator_has_acted(cluster: &Cluster<Config>, all: &[Object]) -> GoalResult {
    for wanted in all.iter().filter(|it| it.is_component) {
        let Some((_, found)) = pair(all, &wanted.name) else {
            continue;
        };
        let lacks_rule = !wanted.placement.is_empty() && wanted.is_spread && !found.is_spread;
        if lacks_rule || (wanted.name == CONSOLE && is_old_console(cluster, wanted, found)) {
            return unmet(format!(
                "Rainbond's operator has not updated {} yet",
                wanted.name
            ));
        }
    }
    met()
}

/// Whether the console's workload has older settings than its component.
fn is_old_console(cluster: &Cluster<Config>, wanted: &Object, found: &Object) -> bool {
    let count = |object: &Object, name| object.variables.iter().filter(|it| *it == name).count();
    let gets_address = (!cluster.config.existing || cluster.offers.gateway.is_some())
        && count(wanted, "REGION_TCP_DOMAIN") == 0;
    if gets_address && !["", layout::address(cluster)].contains(&found.address.as_str()) {
        return true;
    }
    // The operator sets this variable twice until its first restart, which then restarts the console.
    let will_restart = count(found, "ENTERPRISE_ID") > 1;
    !wanted.placement.is_empty() && (found.wanted < wanted.wanted || will_restart)
}

fn gateways_run(cluster: &Cluster<Config>, pods: &Output) -> GoalResult {
    let mut pods = pods::current(pods)?;
    pods.retain(|pod| pod.name.starts_with(GATEWAY) && pod.is_ready);
    let mut lacking = layout::gateways(cluster);
    lacking.retain(|node| pods.iter().all(|pod| pod.node != node.name));
    match layout::names(&lacking).as_str() {
        "" => met(),
        names => unmet(format!("waiting for {GATEWAY} on {names}")),
    }
}

/// A line of the query `components`: a component, or a Deployment, StatefulSet or DaemonSet.
pub struct Object {
    pub is_component: bool,
    pub name: String,
    /// Numbers of copies.
    ready: usize,
    pub wanted: usize,
    /// No copy has older settings.
    is_current: bool,
    /// The id of the rules that Arcus has applied.
    pub placement: String,
    pub priority: String,
    /// It has a rule that keeps its copies apart.
    is_spread: bool,
    pub image: String,
    /// Names of its variables, and the address of the gateways in one of them.
    variables: Vec<String>,
    address: String,
}

impl Object {
    fn parse(line: &str) -> Option<Self> {
        let fields: Vec<&str> = line.split('|').collect();
        let (
            [
                kind,
                name,
                ready,
                wanted,
                updated,
                all,
                generation,
                observed,
            ],
            more,
        ) = fields.split_first_chunk()?;
        // Kubernetes omits a count of 0.
        let count = |text: &str| text.parse::<usize>().unwrap_or_default();
        let more = |place: usize| more.get(place).copied().unwrap_or_default().to_owned();
        // The database gets new settings only with its next pod.
        let is_updated = count(updated) >= count(wanted).max(count(all)) || *name == DATABASE;
        Some(Object {
            is_component: *kind == "RbdComponent",
            name: (*name).to_owned(),
            ready: count(ready),
            wanted: count(wanted),
            is_current: count(observed) >= count(generation) && is_updated,
            placement: more(0),
            priority: more(1),
            is_spread: !more(2).is_empty(),
            image: more(3),
            variables: more(4).split_whitespace().map(str::to_owned).collect(),
            address: more(5),
        })
    }

    /// All wanted copies are ready.
    fn runs(&self) -> bool {
        self.ready >= self.wanted.max(1)
    }
}

/// All lines of the query `components`.
pub fn objects(output: &Output) -> Vec<Object> {
    output.text().lines().filter_map(Object::parse).collect()
}

/// The component of this name.
pub fn component(output: &Output, name: &str) -> Option<Object> {
    objects(output)
        .into_iter()
        .find(|it| it.is_component && it.name == name)
}

/// A component and its workload.
fn pair<'a>(all: &'a [Object], name: &str) -> Option<(&'a Object, &'a Object)> {
    let find = |is_component| {
        all.iter()
            .find(|it| it.is_component == is_component && it.name == name)
    };
    find(true).zip(find(false))
}

/// Rainbond is installed without its console: a value of the chart switches it off.
pub fn lacks_console(output: &Output) -> bool {
    component(output, GATEWAY).is_some() && component(output, CONSOLE).is_none()
}

/// The console has variables that neither the chart nor Arcus has set. `Some(true)`: they leave its reports on.
pub fn other_variables(output: &Output) -> Option<bool> {
    let names = component(output, CONSOLE)?.variables;
    let own = values::NO_REPORTS.map(|(name, _)| name);
    let is_other = |name: &String| name != "DB_TYPE" && !own.contains(&name.as_str());
    let reports = own.iter().any(|own| !names.iter().any(|name| name == own));
    names.iter().any(is_other).then_some(reports)
}

/// The number of components, and the names of those that are not ready.
///
/// Rainbond's operator stops counting once a component is ready, so the workload of the same name decides.
fn waiting(cluster: &Cluster<Config>, output: &Output) -> (usize, Vec<String>) {
    let objects = objects(output).into_iter();
    let (components, workloads): (Vec<_>, Vec<_>) = objects.partition(|one| one.is_component);
    let is_ready =
        |component: &Object| match workloads.iter().find(|one| one.name == component.name) {
            _ if component.name == HUB && cluster.config.registry.is_some() => true,
            Some(workload) => workload.runs() && workload.is_current,
            // Workloads of other components can have other names.
            None => !component.name.starts_with("rbd-") && component.runs(),
        };
    let waiting = components.iter().filter(|one| !is_ready(one));
    (
        components.len(),
        waiting.map(|one| one.name.clone()).collect(),
    )
}

/// The state of all components.
pub fn finding(cluster: &Cluster<Config>, output: &Output) -> Finding {
    match waiting(cluster, output) {
        (0, _) => failed("Kubernetes has none"),
        (count, waiting) if waiting.is_empty() => passed(format!("{count} run")),
        (_, waiting) => failed(format!("not ready: {}", waiting.join(", "))),
    }
}

/// The pods of Rainbond and of its volumes, from the query `pods`.
fn own(output: &Output) -> Vec<Pod> {
    let mut own = pods::all(output);
    own.retain(|pod| NAMESPACES.contains(&pod.namespace.as_str()));
    own
}

/// Seconds that checks wait: pods are not ready, and none of them reports an error.
pub fn starts(output: &Output) -> Option<u32> {
    let own = own(output);
    let is_starting = pods::are_ready(&own).is_err() && own.iter().all(Pod::may_settle);
    is_starting.then_some(pods::START_S)
}

/// As [`starts`], for components. Their workloads report a moment later than their pods, and a moved pod can be missing.
pub fn follows(output: &Output) -> Option<u32> {
    starts(output).or(pods::are_ready(&own(output)).is_ok().then_some(FOLLOWS_S))
}

/// Pods of Rainbond and of its volumes that do not run.
pub fn pods_finding(output: &Output) -> Finding {
    let own = own(output);
    match pods::are_ready(&own) {
        Ok(()) => passed(format!("{} run", own.len())),
        Err(why) => failed(why).pending_for(starts(output)),
    }
}

/// What frees the port in [`taken_port`].
pub const FREE_PORT: &str =
    "remove its application or ingress controller, or keep it away from the gateways";

/// A pod of others that takes a port of the gateway, such as that of another ingress controller.
pub fn taken_port(output: &Output, gateways: &[&Node]) -> Option<String> {
    let is_gateway = |pod: &Pod| gateways.iter().any(|node| node.name == pod.node);
    pods::all(output)
        .into_iter()
        .filter(|pod| pod.namespace != release::NAMESPACE && is_gateway(pod) && !pod.has_ended())
        .find_map(|pod| {
            let port = pod.ports.iter().find(|port| PORTS.contains(port))?;
            Some(format!(
                "{}/{} uses port {port} of {}",
                pod.namespace, pod.name, pod.node
            ))
        })
}

/// Whether the ports are free for the gateway.
pub fn ports_finding(output: &Output, gateways: &[&Node]) -> Finding {
    match taken_port(output, gateways) {
        Some(taken) => failed(format!("{taken}: {FREE_PORT}")),
        None => passed("only Rainbond's gateway uses them"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_wait_only_for_pods_without_an_error() {
        let finding = |reason: &str| {
            pods_finding(&Output {
                status: 0,
                stdout: format!("rbd-system\toperator\tk2\tPending\tFalse\t{reason}\t\n").into(),
                stderr: vec![],
                truncated: false,
            })
        };
        let detail = |why: &str| format!("1 of 1 are not ready: operator on k2: {why}");
        assert_eq!(finding(""), pending(pods::START_S, detail("Pending")));
        assert_eq!(finding("ErrImagePull"), failed(detail("ErrImagePull")));
    }

    #[test]
    fn components_may_report_later_than_their_pods() {
        let output = |pod: &str| Output {
            status: 0,
            stdout: pod.into(),
            stderr: vec![],
            truncated: false,
        };
        assert_eq!(
            follows(&output("rbd-system\tdb\tk2\tRunning\tTrue\t\t\n")),
            Some(FOLLOWS_S)
        );
        assert_eq!(
            follows(&output(
                "rbd-system\tdb\tk2\tPending\tFalse\tErrImagePull\t\n"
            )),
            None
        );
    }
}
