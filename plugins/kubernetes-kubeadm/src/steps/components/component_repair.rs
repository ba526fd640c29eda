//! Restores what kubeadm has installed and somebody has broken: manifests, add-ons, rules for Services, the kubelet.

use crate::config::names::KUBELET_UNIT;
use crate::config::version::Version;
use crate::config::{Config, layout};
use crate::facts::api_objects::{self, Workload};
use crate::facts::node_report::NodeReport;
use crate::facts::parts::{PARTS, Parts};
use crate::facts::state::State;
use crate::steps::components::settings_input;
use crate::steps::shared::{Prepared, kubeadm_config, obstacles, reconfigure};
use arcus_kubernetes::yaml;
use arcus_sdk::prelude::*;

const GROUP: &str = "parts";
const ALL_RUN: &str = "all of them run";

/// The version that the add-ons need, if the backup is from the middle of an upgrade. kubeadm upgrades them last.
pub fn newer_addons(state: &State<'_>) -> Option<Version> {
    let running = proxy_version(state.addon("kube-proxy").workload.known()?.as_ref()?)?;
    let wanted = state.installed.known()?.version;
    (running < wanted && state.is_restoring()).then_some(wanted)
}

fn proxy_version(addon: &Workload) -> Option<Version> {
    Version::parse(addon.image.split_once("/kube-proxy:")?.1)
}

/// Add-ons that were deleted, or restored in an old version. If their ConfigMap is gone too, somebody has replaced them on purpose.
pub fn deleted_addons(config: &Config, state: &State<'_>) -> Vec<&'static str> {
    let is_deleted = |name: &&str| {
        let addon = state.addon(name);
        addon.config_map.is_known_and(Option::is_some)
            && (addon.workload.is_known_and(Option::is_none) || newer_addons(state).is_some())
            && !config.skip_phases.contains(&format!("addon/{name}"))
    };
    api_objects::ADDONS.into_iter().filter(is_deleted).collect()
}

/// Programs whose manifest is missing, or has a flag that they do not know.
pub fn broken(parts: &Parts) -> Vec<&'static str> {
    let is_broken = |state: &str| state == "missing" || state.contains("unknown flag");
    let without_etcd = parts.programs().take(3);
    Vec::from_iter(
        without_etcd.filter_map(|(name, it)| it.evidence().is_some_and(is_broken).then_some(name)),
    )
}

/// The version of the node's kubelet, if its minor version is newer than the cluster's. Kubernetes forbids that.
pub fn newer_kubelet(state: &State<'_>, node: &Node) -> Option<Version> {
    let running = state
        .entry(node)
        .and_then(|listed| Version::parse(&listed.version));
    let newest = running.max(state.machine(node).system.kubelet_version())?;
    (newest.minor > state.installed.known()?.version.minor).then_some(newest)
}

/// Adds the steps, and returns them. `installed`: the steps that install the packages of each node.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    installed: &Prepared,
    plan: &mut Plan,
) -> Vec<Planned> {
    let (config, mut done) = (&cluster.config, Vec::new());
    let joined = |node: &&Node| state.has_joined(node);
    for node in layout::all(cluster).into_iter().filter(joined) {
        done.extend(manifests_and_addons(cluster, state, node, installed, plan));
        if state.report(node).lacks_rules() == Ok(true) {
            let restart = plan.command(
                "service-rules",
                node,
                ["pkill", "--ns", "1", "--nslist", "net", "^kube-proxy"],
            );
            let restart = restart.until(
                [probe::query("node-report", []).on(node)],
                "the kernel has the rules for Services",
                330,
            );
            done.push(restart.title("restart kube-proxy, whose rules were removed"));
        }
        let wanted = Version::supported(&config.version).ok().map(|it| it.minor);
        if !config.artifacts
            && newer_kubelet(state, node).is_some_and(|own| Some(own.minor) > wanted)
        {
            let restart = plan.command(
                "older-kubelet",
                node,
                ["systemctl", "restart", KUBELET_UNIT],
            );
            let requests = [api_objects::node(node).on(state.leader)];
            let restart = restart.until(
                requests,
                format!("{} is Ready with {}", node.name, config.version),
                300,
            );
            done.push(
                restart
                    .title("restart the kubelet in the version of the cluster")
                    .disrupts(Disruption::Outage)
                    .group(GROUP)
                    .after(&installed[&node.name]),
            );
        }
    }
    done
}

fn manifests_and_addons(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    prepared: &Prepared,
    plan: &mut Plan,
) -> Option<Planned> {
    let installed = state
        .installed
        .known()
        .filter(|_| layout::is_control_plane(node))?;
    let mut addons = deleted_addons(&cluster.config, state);
    addons.retain(|_| node.name == state.leader.name);
    let programs = broken(&Parts::seen(&state.plane(node).parts));
    if programs.is_empty() && addons.is_empty() {
        return None;
    }
    if !programs.is_empty()
        && let Some(problem) = obstacles::manual_edits(cluster, state, &[node], &programs).pop()
    {
        plan.problem(problem);
        return None;
    }
    let mut settings = kubeadm_config::stored(installed, node, &yaml::document(&installed.value()));
    if addons.contains(&"kube-proxy") {
        // Without it, kubeadm would write the defaults.
        settings += &format!(
            "---\n{}",
            settings_input::stored(cluster, state, "kube-proxy", "config.conf").ok()??
        );
    }
    let phases = programs
        .iter()
        .map(|name| format!("control-plane {}\n", name.trim_start_matches("kube-")));
    let phases = phases
        .chain(addons.iter().map(|name| format!("addon {name}\n")))
        .collect();
    let input = [("cluster", settings), ("phases", phases)];
    let each = |step: Planned| step.after(&prepared[&node.name]);
    let (job, written) = reconfigure::job("parts", node, &input, prepared, each, plan);
    let mut requests = vec![probe::query("parts", []).on(node)];
    requests.extend(addons.iter().map(|it| api_objects::workload(it).on(node)));
    let title = format!("restore {}", [programs, addons].concat().join(", "));
    let version = newer_addons(state).map_or(String::new(), |it| format!(" with {it}"));
    Some(
        job.until(requests, format!("{ALL_RUN}{version}"), 180)
            .title(title)
            .group(GROUP)
            .after(&written),
    )
}

/// What is wrong with the programs of a control plane, each with the reason from its log.
pub fn faults(parts: &Parts, names: &[&str]) -> Option<String> {
    let wanted = parts.programs().filter(|it| names.contains(&it.0));
    let faults = Vec::from_iter(wanted.filter_map(|(name, state)| match state.first() {
        Ok(Some("listens")) => None,
        Ok(Some("missing")) => Some(format!("/etc/kubernetes/manifests/{name}.yaml is missing")),
        Ok(state) => Some(format!(
            "{name} does not run:{}",
            state.unwrap_or_default().trim_start_matches("down")
        )),
        Err(why) => Some(format!("the state of {name} is unknown: {why}")),
    }));
    (!faults.is_empty()).then(|| faults.join("; "))
}

/// Evaluates `parts`.
pub fn are_restored(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    for addon in case.places(|it| matches!(it.probe, Probe::Objects(_))) {
        let Some(addon) = case.object::<Workload>(addon)? else {
            return unmet("an add-on was deleted");
        };
        let is_other =
            |it: &Version| case.expect != ALL_RUN && !case.expect.ends_with(&it.to_string());
        if let Some(old) = proxy_version(&addon).filter(is_other) {
            return unmet(format!("kube-proxy has the version {old}"));
        }
    }
    faults(&Parts::of(case.query("parts")?), &PARTS[..3]).map_or(met(), unmet)
}

/// Evaluates `service-rules`.
pub fn have_rules(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    NodeReport::of(case.get(0)?)
        .flushed
        .first()?
        .map_or(met(), |chain| unmet(format!("{chain} lacks its rules")))
}

/// Evaluates `older-kubelet`.
pub fn is_older(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let listed = api_objects::node_in(case)?;
    let is_wanted = Version::parse(&listed.version).is_some_and(|it| cluster.config.accepts(it));
    match is_wanted && listed.not_ready.is_none() {
        true => met(),
        false => unmet("it has another version, or is not Ready"),
    }
}
