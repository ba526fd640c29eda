//! Installs Rainbond's chart with Helm, and again after each change of the chart or its settings.

use crate::config::Config;
use crate::layout::{self, Kubernetes};
use crate::requirements::PORTS;
use crate::{compat, components, existing, helm, hub, paths, storage, values};
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

pub const NAMESPACE: &str = "rbd-system";
/// Time limit of `helm upgrade` in seconds. It does not wait for pods.
const HELM_S: u32 = 900;

/// What the leader knows.
pub struct Observations {
    helm: Observed<Option<FileFact>>,
    chart: Observed<Option<FileFact>>,
    /// Compares the chart with the operator's. Empty: the operator gives none.
    new_chart: Vec<Observed<FileMatch>>,
    /// Compares the settings with those of [`compat::values`]. Empty: there are none.
    old_values: Vec<Observed<FileMatch>>,
    job: Observed<Option<JobFact>>,
    releases: Observed<Output>,
    /// Images, nodes and addresses in Rainbond's settings.
    pub settings: Observed<Output>,
    /// Rainbond's operator, and who has changed it.
    pub operator: Observed<Output>,
    /// The storage class `local-path`.
    class: Observed<Output>,
    /// The storage class that the operator uses.
    used_class: Observed<Output>,
    /// When the chart changed, in its first line.
    changed: Observed<Output>,
}

type Probes = (
    (Ask<Option<FileFact>>, Ask<Option<FileFact>>),
    (Vec<Ask<FileMatch>>, Vec<Ask<FileMatch>>),
    Ask<Option<JobFact>>,
    (Ask<Output>, Ask<Output>, Ask<Output>, Ask<Output>),
    (Ask<Output>, Ask<Output>),
);

/// Name of the chart in the manifest.
const CHART: &str = "rainbond-chart";
/// Name of Helm in the manifest.
const HELM: &str = "helm";

fn chart() -> FileSpec {
    file(paths::CHART).artifact(CHART)
}

/// The operator gives artifacts for an installation or an upgrade. At other times, the node has them.
fn is_given(cluster: &Cluster<Config>, name: &str) -> bool {
    cluster.artifacts.iter().any(|given| given == name)
}

impl Observations {
    pub fn ask(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>) -> Probes {
        let new_chart = is_given(cluster, CHART).then(|| probe::file_is(chart()));
        let old_values = compat::values(cluster).filter(|_| !cluster.config.existing);
        (
            (probe::file(paths::HELM), probe::file(paths::CHART)),
            (
                new_chart.into_iter().collect(),
                old_values.into_iter().map(probe::file_is).collect(),
            ),
            probe::job(format!("install:{}", kubernetes.leader.name)),
            (
                kubernetes.query("releases"),
                kubernetes.query("settings"),
                kubernetes.query("operator"),
                kubernetes.query("class"),
            ),
            (kubernetes.query("used-class"), probe::query("changed", [])),
        )
    }

    pub fn of(answers: <Probes as arcus_sdk::Probes>::Answers) -> Self {
        let (
            (helm, chart),
            (new_chart, old_values),
            job,
            (releases, settings, operator, class),
            (used_class, changed),
        ) = answers;
        Observations {
            helm,
            chart,
            new_chart,
            old_values,
            job,
            releases,
            settings,
            operator,
            class,
            used_class,
            changed,
        }
    }

    /// Kubernetes answers, and has no Rainbond yet.
    fn is_first(&self) -> bool {
        let is_missing = |output: &Output| output.is_ok() && status(output).is_none();
        self.releases.is_known_and(is_missing)
    }

    /// Rainbond is installed, and Helm has not run with this chart yet.
    fn is_upgrade(&self) -> bool {
        let changed = self
            .changed
            .known()
            .and_then(|times| times.text().lines().next()?.parse::<u64>().ok());
        let is_used = |job: &Option<JobFact>| {
            job.as_ref()
                .zip(changed)
                .is_some_and(|(job, changed)| changed <= job.started_s)
        };
        let is_new =
            self.new_chart.contains(&Known(FileMatch::Differs)) || !self.job.is_known_and(is_used);
        is_new
            && self
                .releases
                .is_known_and(|output| status(output).is_some())
    }

    /// Helm was killed. Until its record is removed, it refuses to run.
    fn is_interrupted(&self) -> bool {
        let is_running = |job: &Option<JobFact>| job.as_ref().is_some_and(|job| job.running);
        let is_pending =
            |output: &Output| status(output).is_some_and(|status| status.starts_with("pending"));
        self.releases.is_known_and(is_pending) && !self.job.is_known_and(is_running)
    }

    /// The operator restarts all gateways at the same time if their nodes or images change.
    fn restarts_gateways(&self, cluster: &Cluster<Config>) -> bool {
        let names = layout::names(&layout::gateways(cluster));
        let wanted = format!("{}|{names}|", cluster.config.images);
        let is_upgraded = self.new_chart.contains(&Known(FileMatch::Differs));
        let differs = |output: &Output| {
            let found = output.text();
            !found.trim().is_empty() && (!found.starts_with(&wanted) || is_upgraded)
        };
        self.settings.is_known_and(differs)
    }
}

/// The status of the last release, from the query `releases`: lines with a number and a status.
fn status(output: &Output) -> Option<String> {
    let text = output.text();
    let releases = text.lines().filter_map(|line| {
        let (number, status) = line.split_once(' ')?;
        Some((number.parse::<u32>().ok()?, status.to_owned()))
    });
    releases.max().map(|(_, status)| status)
}

/// Adds the steps until Rainbond runs. `fallback`: the password that its own registry already has.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    observed: &Observations,
    fallback: Option<&str>,
    plan: &mut Plan,
) {
    let is_old = observed.old_values.contains(&Known(FileMatch::Same));
    let old = compat::values(cluster).filter(|_| is_old);
    let values = old.unwrap_or_else(|| values::file(cluster, fallback));
    let installed = install(cluster, kubernetes, observed, values, plan);
    let ready = components::wait(kubernetes, &installed, plan);
    if cluster.config.has_hub() && !is_old {
        hub::wait(cluster, kubernetes, fallback, &ready, plan);
    }
}

/// Preflight cannot tell Rainbond's gateway from other programs on a node that runs pods.
fn refuse_programs_on_ports(cluster: &Cluster<Config>, plan: &mut Plan) {
    let gateways = layout::gateways(cluster);
    let sockets = cluster.ask_each(gateways.iter().copied(), probe::sockets());
    for node in gateways {
        let on = |port: &u16| sockets.of(node).known()?.tcp(*port);
        if let Some(Socket { process, port, .. }) = PORTS.iter().find_map(on) {
            let message = format!(
                "the program {process} uses port {port} on {}, which Rainbond's gateway needs",
                node.name
            );
            let help = "stop and disable it, or give the role `gateway` to other nodes";
            plan.problem(problem("rainbond.ports", message).on(node).help(help));
        }
    }
}

/// Adds the steps that install the chart with these settings, and returns the last one.
fn install(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    observed: &Observations,
    values: FileSpec,
    plan: &mut Plan,
) -> Planned {
    let leader = kubernetes.leader;
    if observed.operator.is_known_and(existing::is_of_others) {
        let message = "others have installed Rainbond on this Kubernetes";
        let help = "write `rainbond: { existing: true }` below `use: rainbond`, and Arcus keeps its settings";
        plan.problem(problem("rainbond.existing", message).help(help));
    }
    // Later, `verify` finds them. Asking for all pods takes time, so only the first installation does.
    if observed.is_first()
        && let Known(pods) = cluster.ask_one(leader, kubernetes.query("pods"))
        && let Some(taken) = components::taken_port(&pods, &layout::gateways(cluster))
    {
        let message = format!("{taken}, which Rainbond's gateway needs");
        plan.problem(problem("rainbond.ports", message).help(components::FREE_PORT));
    }
    if observed.is_first() {
        refuse_programs_on_ports(cluster, plan);
    }
    storage::refuse_other_class(cluster, kubernetes, &observed.used_class, plan);
    let folder = plan.directory("folder", leader, paths::FOLDER, 0o700);
    let mut before = Vec::new();
    if cluster.config.has_volumes() {
        let class = &observed.class;
        before.push(storage::plan(cluster, kubernetes, class, &folder, plan));
    }
    let mut compared = vec![probe::file_is(values.clone()).on(leader)];
    let copied =
        (is_given(cluster, HELM) || !observed.helm.is_known_and(Option::is_some)).then(|| {
            let program = file(paths::HELM).artifact(HELM).mode(0o755);
            let copied = plan.file("helm", leader, program).timeout_s(600);
            copied.title("copy Helm to the node").after([&folder])
        });
    before.push(helm::check(leader, copied.as_ref(), plan));
    before.extend(copied);
    if is_given(cluster, CHART) || !observed.chart.is_known_and(Option::is_some) {
        compared.push(probe::file_is(chart()).on(leader));
        let copied = plan.file("chart", leader, chart());
        before.push(copied.title("copy the chart to the node").after([&folder]));
    }
    let written = plan
        .file("values", leader, values)
        .title("write the settings of Rainbond")
        .after([&folder]);
    before.push(written);
    if observed.is_upgrade() {
        let is_copied = is_given(cluster, CHART).then(|| probe::file_is(chart()).on(leader));
        before.push(helm::define(kubernetes, is_copied, &before, plan));
    }
    if observed.is_interrupted() {
        before.push(recover(kubernetes, plan));
    }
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
    let mut requests = vec![
        probe::job(format!("install:{}", leader.name)).on(leader),
        kubernetes.query("releases").on(leader),
        probe::query("changed", []).on(leader),
    ];
    requests.extend(compared);
    let installed = plan
        .job("install", leader, argv)
        .until(requests, "Helm has installed the chart", 30)
        .title("install Rainbond with Helm")
        .timeout_s(HELM_S)
        .after(&before)
        .needs(milestone::KUBERNETES_JOINED, [leader])
        // Rainbond's gateway must run on each of them before Arcus continues, and they may join through this control plane.
        .needs(milestone::KUBERNETES_JOINED, layout::gateways(cluster))
        .provides(milestone::PLATFORM_INITIALISED);
    match observed.restarts_gateways(cluster) {
        true => installed.disrupts(Disruption::Outage),
        false => installed,
    }
}

/// Removes the record of the run that was killed. All objects of Rainbond stay, and the next run continues with them.
fn recover(kubernetes: Kubernetes<'_>, plan: &mut Plan) -> Planned {
    let argv = [
        "kubectl",
        "--kubeconfig",
        kubernetes.kubeconfig,
        "--namespace",
        NAMESPACE,
        "delete",
        "secret",
        "--selector",
        "owner=helm,name=rainbond,status in (pending-install,pending-upgrade,pending-rollback)",
    ];
    plan.command("recover", kubernetes.leader, argv)
        .until(
            [kubernetes.query("releases").on(kubernetes.leader)],
            "Helm can run again",
            10,
        )
        .title("remove Helm's record of an interrupted run; Rainbond's data stays")
}

/// Evaluates `recover`.
pub fn is_recovered(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match status(case.get::<Output>(0)?) {
        Some(status) if status.starts_with("pending") => unmet(format!("the release is {status}")),
        _ => met(),
    }
}

/// Evaluates `install`. The requests are the job, the releases, the times of the files, and comparisons of the files.
///
/// A replaced node has no job, so Helm runs once more there.
pub fn is_installed(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let Some(job) = case.get::<Option<JobFact>>(0)? else {
        return unmet("Helm has not run yet");
    };
    if job.running {
        return unmet("Helm is running");
    }
    if job.status != Some(0) {
        return unmet(failure(job));
    }
    match status(case.get::<Output>(1)?) {
        Some(status) if status == "deployed" => {}
        Some(status) => return unmet(format!("the release is {status}")),
        None => return unmet("Kubernetes has no release of Rainbond"),
    }
    let times = case.get::<Output>(2)?.text();
    let mut times = times
        .lines()
        .filter_map(|line| line.trim().parse::<u64>().ok());
    let mut is_changed = times.any(|time| time > job.started_s);
    for place in 3..case.len() {
        is_changed |= *case.get::<FileMatch>(place)? != FileMatch::Same;
    }
    match is_changed {
        true => unmet("the chart or its settings have changed"),
        false => met(),
    }
}

/// Why Helm failed.
fn failure(job: &JobFact) -> String {
    let text = job.text();
    let reason = text.lines().rev().find(|line| line.starts_with("Error:"));
    match (job.status, reason) {
        (None, _) => "Helm was interrupted".into(),
        (Some(_), Some(reason)) => format!("Helm failed: {}", reason.trim_start_matches("Error: ")),
        (Some(status), None) => format!("Helm ended with status {status}"),
    }
}

/// Describes the release for `verify`.
pub fn finding(output: &Output) -> arcus_sdk::Finding {
    match status(output) {
        Some(status) if status == "deployed" => passed("deployed"),
        Some(status) => failed(format!("it is {status}; run `arcus apply`")),
        None => failed("Helm has not installed it; run `arcus apply`"),
    }
}

/// What a bundle needs: the images that the chart names, and those of Arcus's own provisioner.
pub fn downloads(config: &Config) -> DownloadSet {
    if config.existing {
        return DownloadSet::default();
    }
    let list = format!(
        "artifact:{HELM} template rainbond artifact:{CHART} --set-string Cluster.rainbondImageRepository={}",
        config.images
    );
    DownloadSet {
        images: crate::storage::images(&config.images).into(),
        image_lists: vec![list.split(' ').map(str::to_owned).collect()],
        ..DownloadSet::default()
    }
}
