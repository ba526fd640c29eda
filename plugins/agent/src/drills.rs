//! Drills `app-failover-*`: a node fails while ordinary applications get requests at the virtual address.

use crate::config::Config;
use crate::drill_app::{Applications, MANY, NUMBERS, PAGE, SINGLE, STATEFUL};
use crate::outage_limits::{INGRESS, ONE_REPLICA, SERVICE, STATEFUL_SET, WRITES};
use crate::settings;
use crate::state::{self, State};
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

pub fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
    let gateway = cluster.offers.gateway.as_ref();
    let Some(gateway) = gateway.filter(|it| cluster.fast_failover && it.nodes.len() > 1) else {
        return Ok(Vec::new());
    };
    let addon = Addon::find(cluster, None)?;
    let mut batch = cluster.batch();
    let interfaces = batch.each(layout::all(cluster), probe::interfaces());
    let asked = ["nodes", "node-ports", "classes"].map(|id| addon.query(id));
    let asked = batch.one(addon.leader, asked.to_vec());
    let mut got = batch.send();
    let (interfaces, asked) = (got.take(interfaces), got.take(asked));
    let [Known(nodes), Known(used), Known(classes)] = asked.as_slice() else {
        return Ok(Vec::new());
    };
    let has_address = |node: &Node| {
        (interfaces.of(node)).is_known_and(|all| all.with_address(&gateway.address).is_some())
    };
    let Some(victim) = victim(cluster, nodes, has_address) else {
        return Ok(Vec::new());
    };
    let (used, classes) = (used.text(), classes.text());
    let mut free = PORTS.filter(|port| !used.split(' ').any(|it| it.parse() == Ok(*port)));
    let is_default = |line: &str| line.starts_with("IngressClass ") && line.ends_with(" true");
    let applications = Applications {
        image: &cluster.config.drill_image,
        victim: &victim.name,
        ports: std::array::from_fn(|_| free.next().unwrap_or(PORTS.end)),
        has_ingress: classes.lines().any(is_default),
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
    listed: &Output,
    has_address: impl Fn(&Node) -> bool,
) -> Option<&'a Node> {
    let listed = api::nodes(listed).ok()?;
    let mut workers = layout::all(cluster);
    workers.retain(|node| api::find(&listed, &node.name).is_some_and(|it| it.taints.is_empty()));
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
    let pods = [addon.query("drill-pods").on(runner)];
    let state = state::ask(addon).into_iter().map(|ask| ask.on(runner));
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
        "arcus-drill",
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
            [addon.query("drill-pods").on(runner)],
            "each test application is ready, with a pod on the node that will fail",
            STARTS,
        )
        .undo(kubectl(&end));
    steps
}

/// A line of the query `drill-pods`.
struct Pod<'a> {
    application: &'a str,
    on_victim: bool,
    is_ready: bool,
}

fn pods(text: &str) -> Vec<Pod<'_>> {
    let pod = |line| match str::split(line, '|').collect::<Vec<_>>()[..] {
        [application, victim, node, ready] => Some(Pod {
            application,
            on_victim: victim == node,
            is_ready: ready == "True",
        }),
        _ => None,
    };
    text.lines().filter_map(pod).collect()
}

/// Evaluates `placed`, whose subject is the last application. Without a pod on the victim, the drill would prove nothing.
pub fn are_placed(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let text = case.get::<Output>(0)?.text();
    let pods = pods(&text);
    for (application, count) in [(MANY, 3), (SINGLE, 1), (case.subject(), 1)] {
        let ready = || {
            pods.iter()
                .filter(|it| it.application == application && it.is_ready)
        };
        if ready().count() < count {
            return unmet(format!(
                "`{application}` is not ready; see `kubectl -n arcus-drill describe pods`"
            ));
        }
        if !ready().any(|pod| pod.on_victim) {
            return unmet(format!("`{application}` has no pod on that node"));
        }
    }
    met()
}

/// Evaluates `moved`.
pub fn have_moved(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let text = case.get::<Output>(0)?.text();
    let has_state = cluster.config.volumes && settings::fence(cluster).is_some();
    for application in [SINGLE].into_iter().chain(has_state.then_some(STATEFUL)) {
        let has_moved =
            |it: &Pod<'_>| it.application == application && it.is_ready && !it.on_victim;
        if !pods(&text).iter().any(has_moved) {
            return unmet(format!("`{application}` is not ready on another node"));
        }
    }
    met()
}

/// Evaluates `rejoined`.
pub fn has_rejoined(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match State::of_goal(case)?.lost.iter().next() {
        Some((node, lost)) => unmet(lost.describe(node)),
        None => met(),
    }
}
