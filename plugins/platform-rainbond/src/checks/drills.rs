//! Drills `rainbond-*`: a node fails while people use the console, the registry and an application.

use crate::checks::test_app::{self, PAGE, STARTS};
use crate::config::layout::{self, Kubernetes, NAMESPACE};
use crate::config::{AdminPassword, Config, gate, paths};
use crate::facts::components::DATABASE;
use crate::facts::{console, running};
use crate::steps::{admin, ready};
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::get;
use arcus_sdk::prelude::*;

const PROGRAM: &str = "/usr/local/sbin/arcus-use-rainbond";
const PASSWORD: &str = "/run/arcus-use-rainbond.password";
const HUB_LOGIN: &str = "/run/arcus-use-rainbond.hub-login";
const LOGGED_IN: &str = "/run/arcus-use-rainbond.logged-in";
/// Milliseconds between two requests to the application, and between two uses of the console or the registry.
const EVERY: u32 = 250;
const EVERY_USE: u32 = 1_000;
/// Longest outages in milliseconds: twice the usual bound, because a busy machine starts pods more slowly.
const CONSOLE: u32 = 90_000;
const REGISTRY: u32 = 60_000;
const APPLICATION: u32 = 60_000;
/// Seconds of an isolation, and of the wait until all components run again.
const ISOLATION: u32 = 120;
const RETURNS: u32 = 300;

survey! {
    struct Places(cluster: &Cluster<Config>, planes: &[&Node]) {
        interfaces: PerNode<Observed<Vec<NetworkInterface>>> = survey::each(layout::gateways(cluster), probe::interfaces()),
        pods: PerNode<Observed<Vec<Pod>>> = survey::each(planes.iter().copied(), running::list(NAMESPACE)),
        admin_created: PerNode<Observed<Option<FileFact>>> = survey::each(planes.iter().copied(), probe::file(paths::ADMIN_CREATED)),
    }
}

pub fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
    let gateway = cluster.offers.gateway.as_ref();
    // The limits of these drills need the short timeouts.
    if !cluster.fast_failover || gateway.is_none() || layout::gateways(cluster).len() < 2 {
        return Ok(Vec::new());
    }
    let kubernetes = Kubernetes::of(cluster)?;
    let places = cluster.survey(Places::ask(cluster, &cluster.named(kubernetes.names)));
    let listed = places.pods.known().next().map(|(_, all)| all.clone());
    let listed = pods::active(listed.unwrap_or_default());
    let logs_in = cluster.config.admin.password == AdminPassword::Given
        || places.admin_created.known().any(|(_, it)| it.is_some());

    let database = running::of(&listed, DATABASE).next();
    let database = layout::all(cluster)
        .into_iter()
        .find(|node| database.is_some_and(|pod| pod.node == node.name));
    let holder = layout::gateways(cluster).into_iter().find(|node| {
        let has_address =
            |all: &Vec<NetworkInterface>| all.with_address(layout::address(cluster)).is_some();
        places.interfaces.of(node).is_known_and(has_address)
    });
    let mut drills = Vec::new();
    for (part, victim) in [("database", database), ("gateway", holder)] {
        let Some(victim) = victim.filter(|node| can_fail(cluster, kubernetes, node)) else {
            continue;
        };
        let mut others = cluster.named(kubernetes.names).into_iter();
        let Some(leader) = others.find(|node| node.name != victim.name) else {
            continue;
        };
        let id = |fault| format!("rainbond-{part}-{fault}");
        let title = |what| format!("{what} {}, which has Rainbond's {part}", victim.name);
        for drill in [
            DrillBuilder::isolate(id("isolate"), title("isolate"), victim, ISOLATION),
            DrillBuilder::power(id("power"), title("power off"), victim),
        ] {
            let kubernetes = Kubernetes {
                leader,
                ..kubernetes
            };
            drills.push(complete(cluster, kubernetes, victim, logs_in, drill));
        }
    }
    Ok(drills)
}

/// Whether Kubernetes and the storage work without this node.
fn can_fail(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>, node: &Node) -> bool {
    let mut storage = cluster.offers.storage.iter();
    (!kubernetes.names.contains(&node.name) || kubernetes.names.len() > 2)
        && !storage.any(|(_, offer)| offer.local.contains(&node.name))
        && layout::workers(cluster)
            .iter()
            .any(|it| it.name != node.name)
}

/// Adds the test application, the monitors and the goals. The leader of `kubernetes` measures.
fn complete(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    victim: &Node,
    logs_in: bool,
    mut drill: DrillBuilder,
) -> Drill {
    let (runner, address) = (kubernetes.leader, layout::address(cluster));
    let (url, user) = (console::url(cluster), cluster.config.admin.user.as_str());
    let absent = |path: &str| Action::Absent(path.into());
    let mut steps = Plan::default();
    let program = file(PROGRAM).content(include_str!("drill.sh")).mode(0o755);
    steps
        .file("test-program", runner, program)
        .undo(absent(PROGRAM));
    if logs_in {
        let password = admin::password(cluster, PASSWORD);
        steps
            .file("test-password", runner, password)
            .undo(absent(PASSWORD));
        // Only once: after four wrong passwords, the console blocks the user.
        let pages = format!("{url}/console");
        let login = test_app::run(&[PROGRAM, "login", &pages, user]);
        steps
            .action("test-login", runner, "log in to the console", login, 30)
            .until(
                [probe::file(LOGGED_IN).on(runner)],
                "the console has accepted the password",
                5,
            )
            .undo(absent(LOGGED_IN));
        let login = responds("use-console", [pages.as_str(), user]);
        drill = drill.monitor("login", runner, login, EVERY_USE, CONSOLE);
    } else {
        let page = get(address, gate::CONSOLE_PORT, console::INFO);
        drill = drill.monitor("console", runner, page, EVERY_USE, CONSOLE);
    }
    if cluster.config.registry.is_none() {
        let prepare = test_app::run(&[PROGRAM, "prepare", kubernetes.kubeconfig]);
        let prepared = steps.action(
            "test-registry",
            runner,
            "read the login of the registry",
            prepare,
            60,
        );
        prepared
            .until(
                [probe::file(HUB_LOGIN).on(runner)],
                "the node has the login",
                5,
            )
            .undo(absent(HUB_LOGIN));
        drill = drill.monitor(
            "push-and-pull",
            runner,
            responds("use-registry", []),
            EVERY_USE,
            REGISTRY,
        );
    }
    let pages = test_app::start(cluster, kubernetes, victim, &mut steps);
    drill
        .monitor(
            "application",
            runner,
            get(address, 80, PAGE),
            EVERY,
            APPLICATION,
        )
        .before_fault(steps)
        .during_fault(
            "answers",
            runner,
            pages,
            "the application and the console answer",
            STARTS,
        )
        .after_restore(
            "ready",
            runner,
            ready::requests(kubernetes),
            "all components of Rainbond run",
            RETURNS,
        )
        .drill()
}

/// Evaluates `test-login` and `test-registry`.
pub fn is_prepared(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<FileFact>>(0)? {
        Some(_) => met(),
        None => unmet("it has not run yet"),
    }
}
