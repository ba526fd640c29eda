//! Checks of each node: its services, files, settings and certificates.

use super::preflight;
use crate::config::layout::PORT;
use crate::config::names::{self, CONTAINERD_UNIT, END_PODS_UNIT, IMAGES_UNIT, KUBELET_UNIT};
use crate::config::{Config, paths};
use crate::facts::answers::NodeFacts;
use crate::facts::applied;
use crate::facts::node_report::NodeReport;
use crate::facts::report::observed;
use crate::facts::state::State;
use crate::facts::system::{self, SystemFacts};
use crate::steps::components::component_repair;
use crate::steps::keys::serving;
use crate::steps::machine::{containerd, programs};
use arcus_kubernetes::checks::{API_START_S, check_ready, reached, runs};
use arcus_kubernetes::{machines, pods};
use arcus_sdk::prelude::*;
use arcus_sdk::{Finding, files, kernel, startup_time_left};

probes! {
    pub struct Facts(cluster: &Cluster<Config>, state: &State<'_>, node: &Node) {
        containerd: Observed<Option<ServiceFact>> =
            probe::service_with(CONTAINERD_UNIT, containerd::files(&cluster.config, &state.machine(node).system)),
        kubelet: Observed<Option<ServiceFact>> = probe::service_with(KUBELET_UNIT, programs::kubelet_files(cluster)),
        images: Option<Observed<Option<ServiceFact>>> =
            cluster.config.image_bundle.then(|| probe::service_with(IMAGES_UNIT, [paths::IMAGES])),
        end_pods: Observed<Option<ServiceFact>> = probe::service(END_PODS_UNIT),
        swap_target: Observed<Option<ServiceFact>> = probe::service("swap.target"),
        api: Observed<Reachability> = probe::reach(state.endpoint.address, PORT),
        missing_files: Option<Observed<Vec<&'static str>>> = needed_files(cluster, state.machine(node)).map(files::missing),
        kernel: kernel::Facts = kernel::Facts::ask(&kernel_parameters(), &["overlay", "br_netfilter"]),
        machine: machines::Facts = machines::Facts::of(cluster),
    }
}

impl Facts {
    /// The seconds that the API and etcd on this node still have to start.
    pub fn api_starts(&self) -> Option<u32> {
        startup_time_left(&self.kubelet, API_START_S)
    }
}

fn kernel_parameters() -> [(&'static str, &'static str); 3] {
    names::SYSCTLS.map(|(_, key)| (key, "1"))
}

/// The files of Arcus without which a service does not start again, if there are any.
fn needed_files(cluster: &Cluster<Config>, node: &NodeFacts) -> Option<Vec<&'static str>> {
    let mut files = programs::kubelet_files(cluster);
    files.extend((node.system.own_configuration().is_none()).then_some(paths::CONTAINERD));
    files.extend(cluster.config.image_bundle.then_some(paths::IMAGES));
    (!files.is_empty()).then_some(files)
}

pub fn check_machine(state: &State<'_>, node: &Node, facts: &Facts, checks: &mut Checks) {
    let (system, report) = (&state.machine(node).system, state.report(node));
    facts.machine.check(checks, node, "run `arcus apply`");
    facts.kernel.check(checks, node, &kernel_parameters());
    (checks.on(node, "swap")).evaluate(&facts.swap_target, |it| swap(system, report, it.as_ref()));
    if let Some(missing) = &facts.missing_files {
        files::check(checks, node, missing);
    }
    if let Some(unit) = report.bundle.evidence() {
        checks.on(node, "bundle").is(match unit {
            "active" => passed("the node serves them"),
            other => failed(format!("arcus-bundle.socket is {other}")),
        });
    }
}

/// `starts`: seconds that control planes still have to start.
pub fn check_services(
    state: &State<'_>,
    node: &Node,
    facts: &Facts,
    starts: Option<u32>,
    checks: &mut Checks,
) {
    let images = facts.images.as_ref().map(|it| ("images", IMAGES_UNIT, it));
    (checks.on(node, "containerd")).evaluate(&facts.containerd, |it| {
        match state.machine(node).system.replaced_configuration() {
            Some(why) => failed(why).help("run `arcus apply --accept adopt:containerd`"),
            None => runtime(it.as_ref(), state.report(node)),
        }
    });
    let kubelet = ("kubelet", KUBELET_UNIT, &facts.kubelet);
    for (id, unit, service) in [kubelet].into_iter().chain(images) {
        (checks.on(node, id)).evaluate(service, |it| runs(unit, it.as_ref()));
    }
    checks.on(node, "api-reached").evaluate(&facts.api, |it| {
        reached(state.endpoint.address, PORT, *it).pending_for(starts)
    });
    if let Some(listed) = state.entry(node) {
        let version = AssetKind::Software(listed.version.clone());
        checks.asset(node, "Kubernetes", version);
    }
    check_ready(&state.listed, node, &facts.kubelet, checks);
    (checks.on(node, "end-pods")).evaluate(&facts.end_pods, |it| end_pods(it.as_ref()));
    if let Some(answer) = &state.machine(node).serving {
        (checks.on(node, "serving-certificate")).evaluate(answer, serving_certificate);
    }
}

/// The check `containerd`.
pub fn runtime(service: Option<&ServiceFact>, report: &NodeReport) -> Finding {
    match report.damaged_runtime.evidence() {
        Some(said) => failed(format!("its database is damaged: {said}")).help("run `arcus repair`"),
        None => runs(CONTAINERD_UNIT, service),
    }
}

/// Checks what no service and no condition of the node shows.
pub fn check_report(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    checks: &mut Checks,
) {
    let (seen, report) = (&state.machine(node).report, state.report(node));
    preflight::check_resolver(node, seen, checks);
    (checks.on(node, "outside-names")).evaluate(&observed(seen, report.old_name_server()), |found| match found {
        Some(old) => failed(format!(
            "CoreDNS still asks {old}, which the node no longer uses, so pods can fail to find outside names"
        )),
        None => passed("those of the node"),
    });
    checks
        .on(node, "service-rules")
        .evaluate(&observed(seen, report.lacks_rules()), |lacks| match lacks {
            true => failed("the table nat was flushed, so Services do not work here"),
            false => passed("none is missing"),
        });
    checks
        .on(node, "settings")
        .evaluate(&state.machine(node).settings, |_| {
            match applied::differ(&cluster.config, state, node) {
                true => failed("the cluster file has settings that this node does not have yet"),
                false => passed("applied"),
            }
        });
    match report.expiry() {
        Some((day, true)) => checks
            .on(node, "kubelet-certificate")
            .failed(format!("expired on {day}")),
        Some((day, false)) => checks
            .on(node, "kubelet-certificate")
            .passed(format!("valid until {day}")),
        None => {
            if let Unknown(problem) = observed(seen, report.certificate.first())
                && state.answers(node)
            {
                checks.on(node, "kubelet-certificate").unanswered(&problem);
            }
        }
    }
    if state.answers(node) && state.installed.known().is_some() {
        checks
            .on(node, "kubelet-version")
            .is(match component_repair::newer_kubelet(state, node) {
                Some(version) => failed(format!("{version}, which is newer than the API")),
                None => passed("not newer than the API"),
            });
    }
}

/// The check `swap`: the kubelet does not start with it. `target`: the unit that turns it on at boot.
fn swap(facts: &SystemFacts, report: &NodeReport, target: Option<&ServiceFact>) -> Finding {
    if !facts.may_swap(report) {
        report
            .swap
            .first()
            .map_or_else(warned, |_| passed("none that the kubelet refuses"))
    } else if facts.swaps.is_known_and(system::swaps) {
        failed("in use, so the kubelet will not start again")
    } else if target.is_some_and(|unit| unit.masked) {
        passed("off, also after a reboot")
    } else {
        failed(format!(
            "the next boot turns on swap, and the kubelet will not start: {}",
            report.swap.evidence().unwrap_or_default()
        ))
    }
}

fn end_pods(unit: Option<&ServiceFact>) -> Finding {
    match unit {
        Some(unit) if unit.active && unit.enabled => passed("before the storage and the network"),
        // At a boot, it waits for the shared directory.
        Some(unit) if unit.enabled => pending(120, format!("{END_PODS_UNIT} does not run")),
        _ => warned(format!(
            "{END_PODS_UNIT} is not enabled, so a reboot kills pods; run `arcus apply`"
        )),
    }
}

fn serving_certificate(answer: &Output) -> Finding {
    match serving::has_certificate(answer) {
        Ok(()) => passed("from the authority of the cluster"),
        Err(why) if serving::UNTRUSTED.contains(&answer.status) => failed(why),
        Err(why) => pending(pods::START_S, why),
    }
}
