//! Installs the operator's Helm charts and manifests, one after the other.

mod config;
mod release;
mod secrets;

use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::{helm, layout, pods, yaml};
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;
pub use config::Config;
use config::Entry;
use release::Release;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const FOLDER: &str = "/var/lib/arcus-addons";
const PROGRAM: &str = "/var/lib/arcus-addons/addon";
const HELM: &str = "/var/lib/arcus-addons/helm";
/// Time limit of an installation in seconds. Helm waits ten minutes for its pods, and as long for each hook.
const INSTALL_S: u32 = 2400;

/// The plugin.
pub struct Addons;

impl Plugin for Addons {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let addon = Addon::with_file(cluster, PROGRAM)?;
        let leader = addon.leader;
        let charts = Vec::from_iter(
            cluster
                .config
                .iter()
                .map(|it| probe::file(path(it, &it.file()))),
        );
        let seen = cluster.ask_each(
            [leader],
            (addon.query("releases"), probe::file(HELM), charts),
        );
        let (releases, program, charts) = seen.of(leader);
        for name in releases
            .known()
            .into_iter()
            .flat_map(|it| release::unlisted(&cluster.config, it))
        {
            plan.warn(unlisted(&name, addon));
        }
        if cluster.config.is_empty() {
            return Ok(());
        }
        let names = BTreeSet::from_iter(cluster.config.iter().flat_map(Entry::given_secrets));
        let mut nodes = layout::by_name(cluster.named(&addon.offer.nodes));
        nodes.retain(|node| !names.is_empty() && node.name != leader.name);
        let top = plan.directory("folder", leader, FOLDER, 0o700);
        let mut folders = vec![(leader, top.clone())];
        folders.extend(
            nodes
                .into_iter()
                .map(|node| (node, plan.directory("folder", node, FOLDER, 0o700))),
        );
        for (node, step) in &mut folders {
            *step = plan
                .directory("secrets", node, format!("{FOLDER}/secrets"), 0o700)
                .after([&*step]);
        }
        let mut stored = BTreeMap::new();
        for name in names {
            stored.insert(
                name,
                secrets::store(cluster, name, (leader, &folders), plan)?,
            );
        }
        let script = file(PROGRAM).content(include_str!("addon.sh")).mode(0o700);
        let mut before = helm::install(cluster, leader, (HELM, program), &top, plan);
        before.push(plan.file("program", leader, script).after([&top]));
        let parent = plan
            .directory("releases", leader, format!("{FOLDER}/releases"), 0o700)
            .after([&top]);
        for (entry, chart) in cluster.config.iter().zip(charts) {
            let folder = plan
                .directory(
                    &format!("folder-{}", entry.name),
                    leader,
                    path(entry, ""),
                    0o700,
                )
                .after([&parent]);
            let (mut steps, mut compared) = (before.clone(), Vec::new());
            for (verb, wanted) in files(entry, chart.is_known_and(Option::is_some)) {
                steps.push(
                    plan.file(&format!("{verb}-{}", entry.name), leader, wanted.clone())
                        .after([&folder]),
                );
                compared.push(wanted);
            }
            for own in entry.given_secrets().into_iter().map(|name| &stored[name]) {
                steps.extend(own.steps.clone());
                compared.extend(own.files.clone());
            }
            let mut installed = install(cluster, addon, entry, compared, plan).after(&steps);
            if releases
                .known()
                .and_then(|it| Release::of(entry, it))
                .is_some_and(|it| it.mark.is_empty())
            {
                let title = format!(
                    "take over the release {} of others, and replace its values",
                    entry.name
                );
                installed = installed.title(title).disrupts(Disruption::Adopt);
            }
            before.push(installed);
        }
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("helm-version", helm::is_supported)
            .on("install", is_installed)
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        let addon = Addon::with_file(cluster, PROGRAM)?;
        let states = Vec::from_iter(cluster.config.iter().map(|it| state(addon, it)));
        let seen = cluster.ask_each([addon.leader], (addon.query("releases"), states));
        let (releases, states) = seen.of(addon.leader);
        checks.of_cluster("addon").evaluate(releases, |releases| {
            let (mut broken, mut waiting, mut good) = (Vec::new(), Vec::new(), Vec::new());
            for (entry, state) in cluster.config.iter().zip(states) {
                let say = |what: String| format!("{}: {what}", entry.name);
                match (release::is_deployed(entry, releases), state) {
                    (Err(why), _) => broken.push(say(why)),
                    (_, Unknown(why)) => return unknown(say(why.message.clone())),
                    (Ok(last), Known(state)) => {
                        broken.extend(last.is_current(state).err().map(say));
                        waiting.extend(release::unready(state).into_iter().map(say));
                        good.push(say(last.describe()));
                    }
                }
            }
            match (broken.is_empty(), waiting.is_empty()) {
                (false, _) => failed([broken, waiting].concat().join("; ")),
                (true, false) => pending(pods::START_S, waiting.join("; ")),
                (true, true) if good.is_empty() => passed("none"),
                (true, true) => passed(good.join("; ")),
            }
        });
        Ok(())
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        config::mistakes(cluster)
    }

    fn downloads(cluster: &Cluster<Config>) -> Result<DownloadSet, Vec<Problem>> {
        Ok(config::downloads(cluster))
    }
}

fn path(entry: &Entry, name: &str) -> String {
    format!("{FOLDER}/releases/{}/{name}", entry.name)
        .trim_end_matches('/')
        .into()
}

/// The files of an add-on, each with the verb of its step. `has_chart`: the node needs no download.
fn files(entry: &Entry, has_chart: bool) -> Vec<(&'static str, FileSpec)> {
    let secret = |(name, keys)| json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": name }, "stringData": keys });
    let secrets = Vec::from_iter(entry.secrets.iter().map(secret));
    let values = yaml::document(&Value::from(entry.values.clone()));
    let mut all = vec![
        ("values", file(path(entry, "values.yaml")).content(values)),
        (
            "secrets",
            file(path(entry, "secrets.yaml")).content(yaml::documents(&secrets)),
        ),
    ];
    if !(has_chart && entry.is_published()) {
        all.push((
            "chart",
            file(path(entry, &entry.file())).artifact(entry.artifact()),
        ));
    }
    all
}

fn state(addon: Addon<'_>, entry: &Entry) -> Ask<Output> {
    probe::query(
        "state",
        [
            &entry.name,
            &entry.namespace,
            &entry.file(),
            &addon.offer.kubeconfig,
        ]
        .map(String::as_str),
    )
}

/// `files`: what the node must have before.
fn install(
    cluster: &Cluster<Config>,
    addon: Addon<'_>,
    entry: &Entry,
    files: Vec<FileSpec>,
    plan: &mut Plan,
) -> Planned {
    let (leader, name) = (addon.leader, entry.name.as_str());
    let mut requests = vec![
        addon.query("releases").on(leader),
        probe::job(format!("install:{name}")).on(leader),
        state(addon, entry).on(leader),
    ];
    requests.extend(files.into_iter().map(|it| probe::file_is(it).on(leader)));
    let argv = [
        PROGRAM,
        "install",
        name,
        &entry.namespace,
        &entry.file(),
        &addon.offer.kubeconfig,
    ];
    let step = plan
        .job("install", leader, argv)
        .until(requests, "Helm has installed it, and its objects exist", 30)
        .of(name)
        .title(format!("install or upgrade the add-on {name}"))
        .timeout_s(INSTALL_S)
        .needs(milestone::KUBERNETES_JOINED, layout::all(cluster));
    // Helm waits for claims and addresses, which the agent gives.
    match cluster.offers.agent {
        Some(_) => step.needs(milestone::AGENT_RUNNING, layout::all(cluster)),
        None => step,
    }
}

/// Evaluates `install`. The requests are the releases, the job, the state, and comparisons of the files.
fn is_installed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let mut entries = cluster.config.iter();
    let entry = entries
        .find(|it| it.name == case.subject())
        .ok_or("no such add-on".to_owned())?;
    let last = release::is_deployed(entry, case.get(0)?);
    let last = last.map_err(|why| match case.get::<Option<JobFact>>(1) {
        Ok(Some(job)) if !job.running && job.status != Some(0) => helm::failure(job),
        _ => why,
    })?;
    for place in 3..case.len() {
        if *case.get::<FileMatch>(place)? != FileMatch::Same {
            return unmet("its chart, values or secrets have changed");
        }
    }
    Ok(last.is_current(case.get(2)?)?)
}

/// Arcus never uninstalls one: its volumes would go, too. `release` is `NAMESPACE/NAME`.
fn unlisted(release: &str, addon: Addon<'_>) -> Problem {
    let (namespace, name) = release.split_once('/').unwrap_or_default();
    let (node, kubeconfig) = (&addon.leader.name, &addon.offer.kubeconfig);
    problem(
        "addons.unlisted",
        format!(
            "the add-on {release} still runs, but is not in the cluster file; to remove it with its claims, run on {node}: {HELM} --kubeconfig {kubeconfig} --namespace {namespace} uninstall {name}"
        ),
    )
}

arcus_sdk::export!(addons + requirements + downloads: Addons);
