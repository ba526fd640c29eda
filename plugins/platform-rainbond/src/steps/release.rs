//! Installs Rainbond's chart with Helm, and again after each change of the chart or its settings.

use crate::config::layout::{self, Kubernetes};
use crate::config::requirements::PORTS;
use crate::config::{Config, compat, hub, paths, values};
use crate::facts::components;
use crate::steps::{backup, chart, console, definitions, existing, placement, storage};
use arcus_kubernetes::layout::by_name;
use arcus_kubernetes::{api, helm};
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

pub const NAMESPACE: &str = "rbd-system";
/// Time limit of `helm upgrade` in seconds. It does not wait for pods.
const HELM_S: u32 = 900;

/// What the leader knows.
pub struct Observations {
    helm: Observed<Option<FileFact>>,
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
    pub components: Observed<Output>,
    /// Rainbond's own pods.
    pub pods: Observed<Output>,
    pub console: Observed<Output>,
    /// The marks of [`paths::CREATE_ADMIN`].
    admin_pending: Observed<Option<FileFact>>,
    admin_created: Observed<Option<FileFact>>,
}

type Probes = (
    Ask<Option<FileFact>>,
    Vec<Ask<FileMatch>>,
    Ask<Option<JobFact>>,
    (Ask<Output>, Ask<Output>, Ask<Output>, Ask<Output>),
    (Ask<Output>, Ask<Output>),
    (
        (Ask<Output>, Ask<Output>, Ask<Output>),
        (Ask<Option<FileFact>>, Ask<Option<FileFact>>),
    ),
);

/// The operator gives artifacts for an installation or an upgrade. At other times, the node has them.
pub fn is_given(cluster: &Cluster<Config>, name: &str) -> bool {
    cluster.artifacts.iter().any(|given| given == name)
}

impl Observations {
    pub fn ask(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>) -> Probes {
        let old_values = compat::values(cluster).filter(|_| !cluster.config.existing);
        (
            probe::file(paths::HELM),
            old_values.into_iter().map(probe::file_is).collect(),
            probe::job(format!("install:{}", kubernetes.leader.name)),
            (
                kubernetes.query("releases"),
                kubernetes.query("settings"),
                kubernetes.query("operator"),
                kubernetes.query("class"),
            ),
            (kubernetes.query("used-class"), probe::query("changed", [])),
            (
                (
                    kubernetes.query("components"),
                    kubernetes.pods_of(NAMESPACE),
                    kubernetes.query("console"),
                ),
                (
                    probe::file(paths::ADMIN_PENDING),
                    probe::file(paths::ADMIN_CREATED),
                ),
            ),
        )
    }

    pub fn of(answers: <Probes as arcus_sdk::Probes>::Answers) -> Self {
        let (
            helm,
            old_values,
            job,
            (releases, settings, operator, class),
            (used_class, changed),
            ((components, pods, console), (admin_pending, admin_created)),
        ) = answers;
        Observations {
            helm,
            old_values,
            job,
            releases,
            settings,
            operator,
            class,
            used_class,
            changed,
            components,
            pods,
            console,
            admin_pending,
            admin_created,
        }
    }

    /// Arcus must create the console's administrator, or may have to.
    fn lacks_admin(&self) -> bool {
        match console::State::known(&self.console) {
            Some(state) => !state.has_user || self.admin_pending.is_known_and(Option::is_some),
            None => !self.admin_created.is_known_and(Option::is_some),
        }
    }

    /// Kubernetes answers, and has no Rainbond yet.
    fn is_first(&self) -> bool {
        let is_missing = |output: &Output| output.is_ok() && status(output).is_none();
        self.releases.is_known_and(is_missing)
    }

    /// Rainbond is installed, and Helm has not run with this chart yet. `is_new`: it is not on the node yet.
    fn is_upgrade(&self, is_new: bool) -> bool {
        let changed = self
            .changed
            .known()
            .and_then(|times| times.text().lines().next()?.parse::<u64>().ok());
        let is_used = |job: &Option<JobFact>| {
            job.as_ref()
                .zip(changed)
                .is_some_and(|(job, changed)| changed <= job.started_s)
        };
        (is_new || !self.job.is_known_and(is_used))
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

    /// The operator restarts all gateways at the same time if their nodes or the repository of their images change.
    fn restarts_gateways(&self, cluster: &Cluster<Config>) -> bool {
        let names = layout::names(&layout::gateways(cluster));
        let wanted = format!("{}|{names}|", cluster.config.images);
        let differs = |output: &Output| {
            let found = output.text();
            !found.trim().is_empty() && !found.starts_with(&wanted)
        };
        self.settings.is_known_and(differs)
    }
}

/// The status of the last release, from the query `releases`: lines with a number and a status.
pub fn status(output: &Output) -> Option<String> {
    let text = output.text();
    helm::last(text.lines()).map(|(_, status)| status.to_owned())
}

/// Adds the steps until Rainbond runs. `fallback`: the password that its own registry already has. `closed`: the steps
/// that close the ports of the gateways. `answering`: the gateways that answer.
///
/// Other modules get `folders`: the step that creates Arcus's folder on each control plane, first on the leader.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    (observed, charts): (&Observations, &chart::Charts),
    fallback: Option<&str>,
    (closed, answering): (Vec<Planned>, &[&Node]),
    plan: &mut Plan,
) {
    let mut folders = Vec::new();
    for node in by_name(cluster.named(kubernetes.names)) {
        folders.push((node, plan.directory("folder", node, paths::FOLDER, 0o700)));
    }
    let is_old = observed.old_values.contains(&Known(FileMatch::Same));
    let old = compat::values(cluster).filter(|_| is_old);
    let variables = observed
        .components
        .known()
        .and_then(components::other_variables);
    if variables == Some(true) && cluster.config.vendor_reports != Some(true) {
        let message = "Rainbond's console sends reports to its vendor, because Arcus keeps the variables that others have given it";
        let [first, second] = values::NO_REPORTS.map(|(name, value)| format!("{name}={value}"));
        let help = format!(
            "add {first} and {second} to `Component.rbd_app_ui.env` with Helm, or write `vendor-reports: true`"
        );
        plan.warn(problem("rainbond.reports", message).help(help));
    }
    let values = old.unwrap_or_else(|| values::file(cluster, fallback, variables.is_some()));
    let chart = chart::plan(cluster, kubernetes, charts, &folders, plan);
    let (installed, helm) = install(
        cluster,
        kubernetes,
        observed,
        (chart, values),
        (&folders[0].1, closed),
        plan,
    );
    let mut last = vec![installed.clone()];
    last.extend(placement::move_gateway(
        kubernetes, observed, answering, plan,
    ));
    if !is_old {
        last.extend(placement::plan(
            cluster,
            kubernetes,
            observed,
            (&installed, helm),
            plan,
        ));
    }
    let ready = storage::after_agent(cluster, components::wait(kubernetes, &last, plan));
    if cluster.config.has_hub() && !is_old {
        hub::wait(cluster, kubernetes, fallback, &folders, &ready, plan);
    }
    if observed.lacks_admin() {
        console::plan(cluster, kubernetes, &folders, &ready, plan);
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

/// Adds the steps that install the chart with these settings, and returns the last one with the requests of its goal.
fn install(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    observed: &Observations,
    (chart, values): (chart::Copied, FileSpec),
    (folder, mut before): (&Planned, Vec<Planned>),
    plan: &mut Plan,
) -> (Planned, Vec<Request>) {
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
    backup::list_files(leader, folder, plan);
    if cluster.config.has_volumes() {
        let class = &observed.class;
        before.push(storage::plan(cluster, kubernetes, class, folder, plan));
    }
    let mut compared = vec![probe::file_is(values.clone()).on(leader)];
    before.extend(helm::install(
        cluster,
        leader,
        (paths::HELM, &observed.helm),
        folder,
        plan,
    ));
    before.extend(chart.step);
    compared.extend(chart.compared.clone());
    let written = plan
        .file("values", leader, values)
        .title("write the settings of Rainbond")
        .after([folder]);
    before.push(written);
    let is_upgrade = observed.is_upgrade(chart.is_new);
    if is_upgrade {
        before.push(definitions::define(
            kubernetes,
            chart.compared,
            &before,
            plan,
        ));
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
    let mut restarts = observed.restarts_gateways(cluster);
    let installed = if is_upgrade && chart.is_new && !restarts {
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
        job.until(requests.clone(), "Helm has installed the chart", 30)
            .timeout_s(HELM_S)
    };
    let installed = installed
        .title("install Rainbond with Helm")
        .after(&before)
        .needs(milestone::KUBERNETES_JOINED, [leader])
        // Rainbond's gateway must run on each of them before Arcus continues, and they may join through this control plane.
        .needs(milestone::KUBERNETES_JOINED, layout::gateways(cluster))
        .provides(milestone::PLATFORM_INITIALISED);
    match restarts {
        true => (installed.disrupts(Disruption::Outage), requests),
        false => (installed, requests),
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
    has_run(case, case.len())
}

/// As [`is_installed`], with this number of first requests.
pub fn has_run(case: &Case<'_>, count: usize) -> GoalResult {
    let Some(job) = case.get::<Option<JobFact>>(0)? else {
        return unmet("Helm has not run yet");
    };
    if job.running {
        return unmet("Helm is running");
    }
    if job.status != Some(0) {
        return unmet(helm::failure(job));
    }
    let releases = case.get::<Output>(1)?;
    if !releases.is_ok() {
        return unmet(api::reason(releases));
    }
    match status(releases) {
        Some(status) if status == "deployed" => {}
        Some(status) => return unmet(format!("the release is {status}")),
        None => return unmet("Kubernetes has no release of Rainbond"),
    }
    let times = case.get::<Output>(2)?.text();
    let mut times = times
        .lines()
        .filter_map(|line| line.trim().parse::<u64>().ok());
    let mut is_changed = times.any(|time| time > job.started_s);
    for place in 3..count {
        is_changed |= *case.get::<FileMatch>(place)? != FileMatch::Same;
    }
    match is_changed {
        true => unmet("the chart or its settings have changed"),
        false => met(),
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
        "artifact:{} template rainbond artifact:{} --set-string Cluster.rainbondImageRepository={}",
        helm::ARTIFACT,
        chart::ARTIFACT,
        config.images
    );
    DownloadSet {
        images: [
            &storage::images(&config.images)[..],
            std::slice::from_ref(&config.drill_image),
        ]
        .concat(),
        image_lists: vec![list.split(' ').map(str::to_owned).collect()],
        ..DownloadSet::default()
    }
}
