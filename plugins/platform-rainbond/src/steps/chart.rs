//! Rainbond's chart on the control planes. A running cluster keeps its chart until the operator asks for another.

use crate::config::layout::Kubernetes;
use crate::config::{Config, paths};
use crate::facts::components::{self, GATEWAY};
use crate::steps::release;
use arcus_kubernetes::layout::by_name;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

/// Name of the chart in the manifest.
pub const ARTIFACT: &str = "rainbond-chart";

/// The operator's chart, or the one that Arcus downloads.
fn artifact() -> FileSpec {
    file(paths::CHART).artifact(ARTIFACT)
}

/// For each control plane: its chart, its `Chart.yaml`, and a comparison with the operator's chart, if there is one.
pub type Probes = (Ask<Option<FileFact>>, Ask<Output>, Vec<Ask<FileMatch>>);
pub type Charts = PerNode<<Probes as arcus_sdk::Probes>::Answers>;

pub fn ask(cluster: &Cluster<Config>) -> Probes {
    let compared = release::is_given(cluster, ARTIFACT).then(|| probe::file_is(artifact()));
    (
        probe::file(paths::CHART),
        probe::query("chart", []),
        compared.into_iter().collect(),
    )
}

/// The three numbers of a version. `6` has none.
fn numbers(version: &str) -> Option<[u32; 3]> {
    let numbers = version
        .trim()
        .trim_matches(['"', '\''])
        .split('.')
        .map(|it| it.parse().ok());
    numbers.collect::<Option<Vec<u32>>>()?.try_into().ok()
}

/// The steps that bring the chart to the leader.
#[derive(Default)]
pub struct Copied {
    pub step: Option<Planned>,
    /// Compares the leader's chart with the one that it must get.
    pub compared: Option<Request>,
    /// It replaces another chart.
    pub is_new: bool,
}

/// Gives all control planes the same chart, so that it outlives the leader. `folders`: see [`release::plan`].
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    charts: &Charts,
    folders: &[(&Node, Planned)],
    plan: &mut Plan,
) -> Copied {
    let digest = |node: &Node| Some(&charts.of(node).0.known()?.as_ref()?.sha256);
    let nodes = by_name(cluster.named(kubernetes.names));
    let holder = nodes.iter().copied().find(|node| digest(node).is_some());
    let wanted = cluster.config.version.as_deref().and_then(numbers);
    let found = holder.and_then(|node| {
        let text = charts.of(node).1.known()?.text();
        numbers(
            text.lines()
                .find_map(|line| line.strip_prefix("version:"))?,
        )
    });
    let is_other = !release::is_given(cluster, ARTIFACT)
        && wanted
            .zip(found)
            .is_some_and(|(wanted, found)| wanted != found);
    if let Some([major, minor, patch]) = found.filter(|_| is_other && wanted < found) {
        let message = format!(
            "Rainbond {major}.{minor}.{patch} is installed, and its database cannot go back to an older version"
        );
        let help = format!("write `version: {major}.{minor}.{patch}`, or remove the line");
        plan.problem(
            problem("rainbond.downgrade", message)
                .at("/version")
                .help(help),
        );
        return Copied::default();
    }
    if holder.is_none() && !release::is_given(cluster, ARTIFACT) && wanted.is_none() {
        let releases = cluster.ask_each(nodes.iter().copied(), kubernetes.query("releases"));
        if releases
            .iter()
            .any(|(_, it)| it.known().and_then(release::status).is_some())
        {
            let message = "Rainbond is installed, but no control plane that answers has its chart";
            let help = "write the installed version below `rainbond:`, such as `version: 6.9.3`, or add `--artifact rainbond-chart=PATH`";
            plan.problem(problem("rainbond.no-chart", message).help(help));
            return Copied::default();
        }
    }
    let source = holder.filter(|_| !release::is_given(cluster, ARTIFACT) && !is_other);
    let mut copied = Copied {
        is_new: is_other
            || holder.is_some_and(|node| charts.of(node).2.contains(&Known(FileMatch::Differs))),
        ..Copied::default()
    };
    for (node, folder) in folders {
        let chart = match source {
            Some(source) if digest(node) == digest(source) => continue,
            Some(source) => file(paths::CHART).from_node(source, paths::CHART),
            None => artifact(),
        };
        let step = plan.file("chart", node, chart.clone()).after([folder]);
        let step = step.title("copy the chart to the node");
        if node.name == kubernetes.leader.name {
            copied.step = Some(step);
            copied.compared = Some(probe::file_is(chart).on(node));
        }
    }
    copied
}

/// Whether the leader's chart has other images for the gateway than Rainbond uses. In doubt, it has.
pub fn changes_gateway(
    cluster: &Cluster<Config>,
    leader: &Node,
    components: &Observed<Output>,
) -> bool {
    let running = components
        .known()
        .and_then(|listed| components::component(listed, GATEWAY));
    let (Some(running), Known(objects)) = (
        running,
        cluster.ask_one(leader, probe::query("template", [])),
    ) else {
        return true;
    };
    // The image of this component is two names with `@` between them. A new repository has a check of its own.
    let names = |images: &str| -> Vec<String> {
        let name = |image: &str| image.rsplit('/').next().unwrap_or(image).to_owned();
        images.trim().split('@').map(name).collect()
    };
    let text = objects.text();
    let mut images = text
        .lines()
        .filter_map(|line| line.trim().strip_prefix("image:"));
    !images.any(|image| names(image) == names(&running.image))
}
