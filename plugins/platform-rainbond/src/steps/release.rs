//! Installs Rainbond's chart with Helm, and again after each change of the chart or its settings.

use crate::config::layout::{self, Kubernetes, NAMESPACE};
use crate::config::{Config, paths, values};
use crate::facts::components::Components;
use crate::facts::leader::Observations;
use crate::facts::setup;
use crate::steps::{backup, changes, chart, definitions, existing, storage};
use arcus_kubernetes::helm;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

/// Time limit of `helm upgrade` in seconds. It does not wait for pods.
const HELM_S: u32 = 900;

/// The step that runs Helm, with the requests of its goal.
pub struct HelmRun {
    pub step: Planned,
    pub requests: Vec<Request>,
}

/// What Helm gets, and the steps that it waits for.
pub struct Inputs {
    pub chart: chart::Copied,
    pub values: FileSpec,
    pub before: Vec<Planned>,
    /// The step that gives Rainbond its database.
    pub database: Planned,
}

/// The chart's settings.
pub fn settings(cluster: &Cluster<Config>, observed: &Observations, plan: &mut Plan) -> FileSpec {
    let components = observed.components.known();
    let variables = components.and_then(Components::other_variables);
    if variables == Some(true) && !cluster.config.reports() {
        let message = "Rainbond's console sends reports to its vendor, because Arcus keeps the variables that others have given it";
        let [first, second] = values::NO_REPORTS.map(|(name, value)| format!("{name}={value}"));
        let help = format!(
            "add {first} and {second} to `Component.rbd_app_ui.env` with Helm, or write `vendor-reports: true`"
        );
        plan.warn(problem("rainbond.reports", message).help(help));
    }
    values::file(cluster, variables.is_some())
}

/// Adds the steps that install the chart. `folder` creates Arcus's folder on the leader.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    observed: &Observations,
    inputs: Inputs,
    folder: &Planned,
    plan: &mut Plan,
) -> HelmRun {
    let (leader, chart, mut before) = (kubernetes.leader, inputs.chart, inputs.before);
    backup::list_files(leader, folder, plan);
    if cluster.config.has_volumes() {
        let class = &observed.class;
        before.push(storage::plan(cluster, kubernetes, class, folder, plan));
    }
    let mut requests = vec![
        setup::helm_run(leader).on(leader),
        setup::operator().on(leader),
        setup::revisions().on(leader),
        probe::query("changed", []).on(leader),
        probe::file_is(inputs.values.clone()).on(leader),
    ];
    requests.extend(chart.compared.clone());
    let program = (paths::HELM, &observed.helm);
    before.extend(helm::install(cluster, leader, program, folder, plan));
    before.extend(chart.step);
    before.push(write_values(cluster, leader, observed, inputs.values, plan).after([folder]));
    if observed.is_upgrade(chart.is_new) {
        let defined = definitions::define(kubernetes, chart.compared, &before, plan);
        before.push(defined);
    }
    if observed.is_interrupted() {
        before.push(recover(kubernetes, observed, plan));
    }
    before.push(inputs.database.after(&before));
    let step = install(cluster, kubernetes, observed, chart.is_new, &requests, plan).after(&before);
    HelmRun { step, requests }
}

fn write_values(
    cluster: &Cluster<Config>,
    leader: &Node,
    observed: &Observations,
    values: FileSpec,
    plan: &mut Plan,
) -> Planned {
    let written = plan
        .file("values", leader, values)
        .later_unless(!observed.may_be_blind(), "Kubernetes answers");
    match changes::left_registry(cluster, observed, plan) {
        None => written.title("write the settings of Rainbond"),
        Some(old) => written
            .of(format!("{old}@{}", leader.name))
            .title(format!("let Rainbond leave the registry {old}"))
            .disrupts(Disruption::Data),
    }
}

/// Runs Helm. `is_new`: the leader gets another chart first.
fn install(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    observed: &Observations,
    is_new: bool,
    requests: &[Request],
    plan: &mut Plan,
) -> Planned {
    let (leader, is_upgrade) = (kubernetes.leader, observed.is_upgrade(is_new));
    let argv = [
        paths::HELM,
        "upgrade",
        "rainbond",
        paths::CHART,
        "--install",
        "--namespace",
        NAMESPACE,
        "--create-namespace",
        // Values that others have set stay.
        "--reset-then-reuse-values",
        "--values",
        paths::VALUES,
        // The operator writes to the same objects.
        "--force-conflicts",
        "--kubeconfig",
        kubernetes.kubeconfig,
    ];
    let mut restarts = observed.restarts_gateways(cluster);
    let installed = if is_upgrade && is_new {
        let message = "if the new chart has other images for the gateways, all of them restart at the same time";
        let help = "add `--accept outage` to allow this; otherwise, `arcus apply` then stops before the upgrade";
        plan.warn(problem("rainbond.new-chart", message).help(help));
        plan.deferred("install", leader, "the node has the chart", &["job"])
    } else {
        // Without a chart, the leader is new. It gets the chart that Rainbond already has.
        let has_chart = observed.changed.is_known_and(OutputText::is_ok);
        restarts = restarts
            || is_upgrade
                && has_chart
                && chart::changes_gateway(cluster, leader, &observed.components);
        let job = plan.job("install", leader, argv);
        job.until(requests.to_vec(), "Helm has installed the chart", 30)
            .timeout_s(HELM_S)
    };
    let installed = installed
        .title("install Rainbond with Helm")
        .needs(milestone::KUBERNETES_JOINED, [leader])
        // Rainbond's gateway must run on each of them before Arcus continues, and they may join through this control plane.
        .needs(milestone::KUBERNETES_JOINED, layout::gateways(cluster))
        .provides(milestone::PLATFORM_INITIALISED);
    match restarts {
        true => installed.disrupts(Disruption::Outage),
        false => installed,
    }
}

/// Removes the record of the run that was killed. All objects of Rainbond stay, and the next run continues with them.
fn recover(kubernetes: Kubernetes<'_>, observed: &Observations, plan: &mut Plan) -> Planned {
    let records = "owner=helm,name=rainbond,status in (pending-install,pending-upgrade,pending-rollback,uninstalling)";
    let argv = kubernetes.command(&["delete", "secret", "--selector", records]);
    let (leader, expect) = (kubernetes.leader, "Helm can run again");
    let step =
        plan.command("recover", leader, argv)
            .until([setup::revisions().on(leader)], expect, 10);
    if !observed.others_ran_helm() {
        return step.title("remove Helm's record of an interrupted run; Rainbond's data stays");
    }
    step.of(format!("{}@{}", existing::ADOPTION, leader.name))
        .title("remove the record of a Helm run that others have started and not finished")
        .disrupts(Disruption::Adopt)
}

/// Evaluates `recover`.
pub fn is_recovered(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match setup::status(&case.objects()?) {
        Some(status) if setup::is_unfinished(status) => unmet(format!("the release is {status}")),
        _ => met(),
    }
}

/// Evaluates `install`. A replaced node has no job, so Helm runs once more there.
pub fn is_installed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let Some(job) = case.job()? else {
        return unmet("Helm has not run yet");
    };
    if job.running {
        return unmet("Helm is running");
    }
    if job.status != Some(0) {
        return unmet(helm::failure(job));
    }
    match setup::status(&case.objects()?) {
        Some("deployed") => {}
        Some(status) => return unmet(format!("the release is {status}")),
        None => return unmet("Kubernetes has no release of Rainbond"),
    }
    let times = case.query("changed")?.text();
    let mut times = times
        .lines()
        .filter_map(|line| line.trim().parse::<u64>().ok());
    // An older snapshot of etcd has older settings.
    let operator = case.objects::<setup::Operator>()?.pop();
    let is_old = operator.is_none_or(|it| it.installed != values::id(cluster));
    match is_old || !case.files_match()? || times.any(|time| time > job.started_s) {
        true => unmet("the chart or its settings have changed"),
        false => met(),
    }
}
