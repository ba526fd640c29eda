//! Checks what Kubernetes reports: release, components, pods, storage class and console.

use crate::config::layout::{self, Kubernetes, NAMESPACE};
use crate::config::{AdminPassword, Config, paths, provisioner};
use crate::facts::components::Components;
use crate::facts::components::GATEWAY;
use crate::facts::console::{self, State};
use crate::facts::running;
use crate::facts::setup::{self, Class, Settings};
use crate::steps::placement::COPIED;
use arcus_kubernetes::api;
use arcus_kubernetes::capacity;
use arcus_kubernetes::helm::Revision;
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

probes! {
    pub struct Facts(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>) {
        revisions: Option<Observed<Vec<Revision>>> = (!cluster.config.existing).then(setup::revisions),
        pub settings: Option<Observed<Option<Settings>>> = cluster.config.existing.then(setup::settings),
        components: Observed<Components> = Components::ask(),
        pub pods: Observed<Vec<Pod>> = probe::list::<Pod>(),
        requests: Observed<Vec<capacity::Requests>> = probe::list::<capacity::Requests>(),
        sizes: Observed<Vec<capacity::Size>> = probe::list::<capacity::Size>(),
        classes: Observed<Vec<Class>> = probe::list::<Class>(),
        console: Observed<Output> = kubernetes.query("console"),
    }
}

impl Facts {
    /// These facts of the leader. If they have gaps, those of the control plane with the fewest.
    pub fn or_better(mut self, cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>) -> Self {
        if self.gaps() > 0 {
            let planes = cluster.named(kubernetes.names);
            for (_, other) in cluster.ask_each(planes, Self::ask(cluster, kubernetes)) {
                self = std::cmp::min_by_key(self, other, Self::gaps);
            }
        }
        self
    }

    fn gaps(&self) -> usize {
        let has_console = !self.components.is_known_and(Components::lacks_console);
        usize::from(self.pods.problem().is_some())
            + usize::from(self.components.problem().is_some())
            + usize::from(has_console && State::known(&self.console).is_none())
    }

    pub fn check(&self, cluster: &Cluster<Config>, checks: &mut Checks) {
        if let Some(revisions) = &self.revisions {
            check(checks, "release", revisions, |it| match setup::status(it) {
                Some("deployed") => passed("deployed"),
                Some(status) => failed(format!("it is {status}; run `arcus apply`")),
                None => failed("Helm has not installed it; run `arcus apply`"),
            });
        }
        let follows = self.pods.known().and_then(|all| running::follows(all));
        check(checks, "components", &self.components, |it| {
            components(cluster, it).pending_for(follows)
        });
        check(checks, "pods", &self.pods, |all| {
            let own = running::own(all);
            match pods::are_ready(&own) {
                Ok(()) => passed(format!("{} run", own.len())),
                Err(why) => failed(why).pending_for(running::starts(&own)),
            }
        });
        check(
            checks,
            "ports",
            &self.pods,
            |all| match running::taken_port(all, &layout::gateways(cluster)) {
                Some(taken) => failed(format!("{taken}: {}", running::FREE_PORT)),
                None => passed("only Rainbond's gateway uses them"),
            },
        );
        check(checks, "storage-class", &self.classes, |all| {
            storage_class(cluster, all)
        });
        let workers = layout::workers(cluster);
        if let Some(requests) = self.requests.known().filter(|_| workers.len() > 1) {
            check(checks, "copies", &self.pods, |all| copies(all));
            check(checks, "capacity", &self.sizes, |sizes| {
                capacity::finding(&workers, requests, sizes, |it| it.name.starts_with(GATEWAY))
            });
        }
    }

    pub fn has_administrator(&self) -> bool {
        State::known(&self.console).is_some_and(|it| it.has_user)
    }

    pub fn check_console(
        &self,
        cluster: &Cluster<Config>,
        creator: Option<&str>,
        checks: &mut Checks,
    ) {
        if self.components.is_known_and(Components::lacks_console) {
            return;
        }
        (checks.of_cluster("web-address")).evaluate(&self.console, |it| match State::of(it) {
            Ok(_) => address(cluster, creator),
            // The check of the components decides whether it is a failure.
            Err(why) => warned(format!("it does not answer: {why}")),
        });
        if let Some(state) = State::known(&self.console) {
            (checks.of_cluster("registration")).is(registration(cluster, state));
        }
    }
}

/// The quick check of `arcus status`.
pub fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Problem> {
    let planes = cluster.named(Kubernetes::of(cluster)?.names);
    let answers = cluster.ask_each(planes, Components::ask());
    if let Some((_, best)) = answers.iter().min_by_key(|(_, it)| it.problem().is_some()) {
        check(checks, "components", best, |it| components(cluster, it));
    }
    Ok(())
}

/// Adds a check that fails if the API does not answer.
fn check<T>(checks: &mut Checks, id: &str, answer: &Observed<T>, find: impl FnOnce(&T) -> Finding) {
    (checks.of_cluster(id)).evaluate(&api::answered(answer.as_ref()), |it| match it {
        Ok(found) => find(found),
        Err(why) => failed(why),
    });
}

fn components(cluster: &Cluster<Config>, listed: &Components) -> Finding {
    match listed.waiting(&cluster.config) {
        Some(names) => failed(format!("not ready: {names}")),
        None if listed.all.is_empty() => failed("Kubernetes has none"),
        None => passed(format!("{} components run", listed.all.len())),
    }
}

/// Whether strangers can get an account.
fn registration(cluster: &Cluster<Config>, state: State) -> Finding {
    let url = console::url(cluster);
    match (state.has_user, state.registers) {
        (false, _) if cluster.config.existing => {
            warned("the console has no user, and the first becomes its administrator").help(
                "run `ssh -L 7070:127.0.0.1:7070 GATEWAY`, register at http://127.0.0.1:7070, and switch off the registration in the settings of the platform"
                    .replace("GATEWAY", layout::address(cluster)),
            )
        }
        (false, _) => warned("the console has no administrator yet; run `arcus apply`").help("run `arcus apply`"),
        (true, true) => warned(format!(
            "anybody can create an account at {url}; as administrator, switch off the registration in the console's settings"
        )),
        (true, false) => passed("closed"),
    }
}

/// Where users log in. `creator`: the node on which Arcus has created the administrator.
fn address(cluster: &Cluster<Config>, creator: Option<&str>) -> Finding {
    let (url, admin) = (console::url(cluster), &cluster.config.admin);
    passed(match creator {
        Some(node) if admin.password == AdminPassword::Generated => format!(
            "{url}, user {}; its first password is in {} on {node}",
            admin.user,
            paths::ADMIN_PASSWORD
        ),
        _ => url,
    })
}

/// Whether one node has all copies of a component.
fn copies(all: &[Pod]) -> Finding {
    let together = COPIED.iter().find_map(|name| {
        let copies: Vec<&Pod> = running::of(all, name).filter(|pod| pod.is_ready).collect();
        let [first, others @ ..] = copies.as_slice() else {
            return None;
        };
        let is_together = !others.is_empty() && others.iter().all(|pod| pod.node == first.node);
        is_together.then_some((name, *first))
    });
    match together {
        Some((name, pod)) => warned(format!(
            "all copies of {name} run on {}; move one with `kubectl -n {NAMESPACE} delete pod {}`",
            pod.node, pod.name
        ))
        .help(format!(
            "run `kubectl -n {NAMESPACE} delete pod {}`, and Kubernetes starts it on another node",
            pod.name
        )),
        None => passed("no node has all copies of a component"),
    }
}

/// Whether new volumes work on several nodes.
fn storage_class(cluster: &Cluster<Config>, classes: &[Class]) -> Finding {
    let find = |name: &str| classes.iter().find(|it| it.name == name);
    if let Some(own) = &cluster.config.storage_class
        && find(own).is_none()
    {
        return failed(format!(
            "there is no storage class {own}, which Rainbond's own volumes need; create it, or correct `storage-class`"
        )).help(format!("create the storage class {own}, or correct `storage-class`"));
    }
    let class = provisioner::CLASS;
    match find(class).map(|it| &it.provisioner) {
        Some(own) if own == provisioner::PROVISIONER => {
            passed(format!("{class}, in the shared directory"))
        }
        Some(other) => warned(format!(
            "volumes of {class} belong to one node each, because {other} creates them: applications with such volumes stop with their node"
        )).help(match cluster.config.has_volumes() {
            true => format!("run `kubectl delete storageclass {class}`, then `arcus apply`; existing volumes stay on their nodes"),
            false => format!("replace the storage class {class} by one whose volumes work on all nodes"),
        }),
        None if !cluster.config.has_volumes() => warned(format!(
            "there is no storage class {class}, which applications use by default"
        )).help(format!("create the storage class {class}, with volumes that work on all nodes")),
        None => failed(format!(
            "there is no storage class {class}; run `arcus apply`"
        )),
    }
}
