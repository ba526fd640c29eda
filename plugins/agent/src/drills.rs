//! Drills `app-failover-*`: a node fails while ordinary applications get requests at the virtual address.

use crate::config::Config;
use crate::drill_app::{Applications, MANY, NAMESPACE, NUMBERS, PAGE, SINGLE, STATEFUL};
use crate::outage_limits::{INGRESS, ONE_REPLICA, SERVICE, STATEFUL_SET, WRITES};
use crate::settings;
use crate::state::State;
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::{api, layout};
use arcus_sdk::get;
use arcus_sdk::prelude::*;

const OBJECTS: &str = "/etc/arcus-agent/drill.yaml";
/// The Services get the first of these node ports that are free.
const PORTS: std::ops::Range<u16> = 30900..32000;
/// Milliseconds between two requests. Writes are rarer, because each is synced on all copies.
const EVERY: u32 = 100;
const EVERY_WRITE: u32 = 250;
/// Seconds of an isolation, of the wait for pods, and of the wait until the node has rejoined.
const ISOLATION: u32 = 90;
const STARTS: u32 = 180;
const REJOINS: u32 = 240;

object! {
    struct Service in "v1/services" {
        node_ports: Vec<u16> = "spec.ports[*].nodePort",
    }

    struct IngressClass in "networking.k8s.io/v1/ingressclasses" {
        default: String = "metadata.annotations[ingressclass.kubernetes.io/is-default-class]",
    }

    struct Pod in "v1/pods" {
        application: String = "metadata.labels.app",
        victim: String = "metadata.labels.fails",
        node: String = "spec.nodeName",
        ready: String = "status.conditions[type=Ready].status",
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>, leader: &Node) {
        interfaces: PerNode<Observed<Vec<NetworkInterface>>> = survey::each(layout::all(cluster), probe::interfaces()),
        nodes: Observed<Vec<api::Listed>> = survey::one(leader, probe::list::<api::Listed>()),
        services: Observed<Vec<Service>> = survey::one(leader, probe::list::<Service>()),
        classes: Observed<Vec<IngressClass>> = survey::one(leader, probe::list::<IngressClass>()),
    }
}

pub fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
    let gateway = cluster.offers.gateway.as_ref();
    let Some(gateway) = gateway.filter(|it| cluster.fast_failover && it.nodes.len() > 1) else {
        return Ok(Vec::new());
    };
    let addon = Addon::find(cluster, None)?;
    let seen = cluster.survey(Facts::ask(cluster, addon.leader));
    let (Known(nodes), Known(services), Known(classes)) =
        (&seen.nodes, &seen.services, &seen.classes)
    else {
        return Ok(Vec::new());
    };
    let has_address = |node: &Node| {
        (seen.interfaces.of(node)).is_known_and(|all| all.with_address(&gateway.address).is_some())
    };
    let Some(victim) = victim(cluster, nodes, has_address) else {
        return Ok(Vec::new());
    };
    let mut free = PORTS.filter(|port| !services.iter().any(|it| it.node_ports.contains(port)));
    let applications = Applications {
        image: &cluster.config.drill_image,
        victim: &victim.name,
        ports: std::array::from_fn(|_| free.next().unwrap_or(PORTS.end)),
        has_ingress: classes.iter().any(|it| it.default == "true"),
        has_state: cluster.config.volumes && settings::fence(cluster).is_some(),
    };
    let addon = Addon::find(cluster, Some(victim))?;
    let title = |what: &str| {
        format!(
            "{what} {}, while ordinary applications get requests",
            victim.name
        )
    };
    let both = [
        DrillBuilder::isolate("app-failover-isolate", title("isolate"), victim, ISOLATION),
        DrillBuilder::power("app-failover-power", title("power off"), victim),
    ];
    let drill = |builder| complete(cluster, builder, addon, &gateway.address, &applications);
    Ok(both.into_iter().map(drill).collect())
}

/// The node to take away: the holder of the address if it runs applications, else another one that does.
fn victim<'a>(
    cluster: &'a Cluster<Config>,
    listed: &[api::Listed],
    has_address: impl Fn(&Node) -> bool,
) -> Option<&'a Node> {
    let mut workers = layout::all(cluster);
    workers.retain(|node| api::find(listed, &node.name).is_some_and(|it| it.taints.is_empty()));
    let can_fail = |node: &&Node| {
        let mut storage = cluster.offers.storage.iter();
        (!layout::is_control_plane(node) || layout::control_planes(cluster).len() > 2)
            && !storage.any(|(_, offer)| offer.local.contains(&node.name))
    };
    let possible = workers.iter().copied().filter(can_fail);
    possible
        .min_by_key(|node| !has_address(node))
        .filter(|_| workers.len() > 1)
}

/// Adds the applications, the monitors and the goals.
fn complete(
    cluster: &Cluster<Config>,
    mut drill: DrillBuilder,
    addon: Addon<'_>,
    address: &str,
    applications: &Applications<'_>,
) -> Drill {
    let (runner, [many, single, stateful]) = (addon.leader, applications.ports);
    let local = Node {
        name: "local".into(),
        ..Node::default()
    };
    if applications.has_ingress {
        drill = drill.monitor("ingress", &local, get(address, 80, PAGE), EVERY, INGRESS);
    }
    drill = drill
        .monitor("service", &local, get(address, many, PAGE), EVERY, SERVICE)
        .monitor(
            "one-replica",
            &local,
            get(address, single, PAGE),
            EVERY,
            ONE_REPLICA,
        );
    if applications.has_state {
        let check = post(address, stateful, NUMBERS);
        drill = drill.monitor("stateful-set", &local, check, EVERY_WRITE, STATEFUL_SET);
    }
    let mut readers = layout::all(cluster);
    readers.retain(|node| node.name != runner.name && node.name != applications.victim);
    if let Some(shared) =
        shared::attached(cluster).filter(|_| applications.has_state && !readers.is_empty())
    {
        drill = drill.monitor_from(
            "writes",
            runner,
            readers,
            write(&shared.path),
            EVERY_WRITE,
            WRITES,
        );
    }
    let pods = [probe::list::<Pod>().namespace(NAMESPACE).on(runner)];
    let state = State::requests(runner);
    drill
        .before_fault(steps(addon, applications))
        .during_fault(
            "moved",
            runner,
            pods,
            "the single pods run on other nodes",
            STARTS,
        )
        .after_restore("rejoined", runner, state, "the node has rejoined", REJOINS)
        .drill()
}

fn steps(addon: Addon<'_>, applications: &Applications<'_>) -> Plan {
    let kubectl = |arguments: &[&str]| {
        Action::Command(Command {
            argv: addon.kubectl(arguments),
            ..Command::default()
        })
    };
    let (runner, mut steps) = (addon.leader, Plan::default());
    steps
        .file(
            "test-objects",
            runner,
            file(OBJECTS).content(applications.text()),
        )
        .undo(Action::Absent(OBJECTS.into()));
    let start = kubectl(&["apply", "--filename", OBJECTS]);
    let end = [
        "delete",
        "namespace",
        NAMESPACE,
        "--ignore-not-found",
        "--timeout=180s",
    ];
    steps
        .action("placed", runner, "start the test applications", start, 200)
        .of(if applications.has_state {
            STATEFUL
        } else {
            SINGLE
        })
        .until(
            [probe::list::<Pod>().namespace(NAMESPACE).on(runner)],
            "each test application is ready, with a pod on the node that will fail",
            STARTS,
        )
        .undo(kubectl(&end));
    steps
}

fn ready_pods(case: &Case<'_>, application: &str) -> GoalResult<Vec<Pod>> {
    let mut pods = case.objects::<Pod>()?;
    pods.retain(|it| it.application == application && it.ready == "True");
    Ok(pods)
}

/// Evaluates `placed`, whose subject is the last application. Without a pod on the victim, the drill would prove nothing.
pub fn are_placed(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    for (application, count) in [(MANY, 3), (SINGLE, 1), (case.subject(), 1)] {
        let ready = ready_pods(case, application)?;
        if ready.len() < count {
            return unmet(format!(
                "`{application}` is not ready; see `kubectl -n arcus-drill describe pods`"
            ));
        }
        if !ready.iter().any(|it| it.node == it.victim) {
            return unmet(format!("`{application}` has no pod on that node"));
        }
    }
    met()
}

/// Evaluates `moved`.
pub fn have_moved(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let has_state = cluster.config.volumes && settings::fence(cluster).is_some();
    for application in [SINGLE].into_iter().chain(has_state.then_some(STATEFUL)) {
        let ready = ready_pods(case, application)?;
        if ready.iter().all(|it| it.node == it.victim) {
            return unmet(format!("`{application}` is not ready on another node"));
        }
    }
    met()
}

/// Evaluates `rejoined`.
pub fn has_rejoined(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match State::of_goal(case)?.lost.iter().next() {
        Some((node, lost)) => unmet(crate::state::describe(node, lost)),
        None => met(),
    }
}
