//! Rainbond's chart on the control planes. A running cluster keeps its chart until the operator asks for another.

use crate::config::layout::Kubernetes;
use crate::config::{Config, paths, provisioner};
use crate::facts::charts::{self, Chart};
use crate::facts::components::{Components, GATEWAY};
use crate::facts::setup;
use arcus_kubernetes::helm;
use arcus_kubernetes::layout::by_name;
use arcus_sdk::prelude::*;

/// The steps that bring the chart to the leader.
#[derive(Default)]
pub struct Copied {
    pub step: Option<Planned>,
    /// Compares the leader's chart with the one that it must get.
    pub compared: Option<Request>,
    /// It replaces another chart.
    pub is_new: bool,
    /// `None`: it is known only after the copy.
    pub version: Option<[u32; 3]>,
}

/// Gives all control planes the same chart, so that it outlives the leader.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    charts: &PerNode<Chart>,
    folders: &[(&Node, Planned)],
    plan: &mut Plan,
) -> Copied {
    let is_given = charts::is_given(cluster);
    let digest = |node: &Node| Some(&charts.of(node).file.known()?.as_ref()?.sha256);
    let nodes = by_name(cluster.named(kubernetes.names));
    let holder = nodes.iter().copied().find(|node| digest(node).is_some());
    let wanted = cluster.config.version.as_deref().and_then(charts::numbers);
    let found = holder.and_then(|node| charts.of(node).version);
    let is_other = !is_given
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
    if holder.is_none() && !is_given && wanted.is_none() {
        let releases = cluster.ask_each(nodes.iter().copied(), setup::revisions());
        if releases.known().any(|(_, it)| !it.is_empty()) {
            let message = "Rainbond is installed, but no control plane that answers has its chart";
            let help = "write the installed version below `rainbond:`, such as `version: 6.9.3`, or add `--artifact rainbond-chart=PATH`";
            plan.problem(problem("rainbond.no-chart", message).help(help));
            return Copied::default();
        }
    }
    let source = holder.filter(|_| !is_given && !is_other);
    let is_new = is_other
        || holder.map_or(is_given, |node| {
            charts.of(node).compared == Some(Known(FileMatch::Differs))
        });
    let mut copied = Copied {
        is_new,
        version: match is_given {
            true => found.filter(|_| !is_new),
            false => wanted.or(found),
        },
        ..Copied::default()
    };
    for (node, folder) in folders {
        let chart = match source {
            Some(source) if digest(node) == digest(source) => continue,
            Some(source) => file(paths::CHART).from_node(source, paths::CHART),
            None => charts::artifact(),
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
    components: &Observed<Components>,
) -> bool {
    let running = components.known().and_then(|listed| listed.get(GATEWAY));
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

/// What a bundle needs: the images that the chart names, and those of Arcus's own provisioner.
pub fn downloads(config: &Config) -> DownloadSet {
    if config.existing {
        return DownloadSet::default();
    }
    let list = format!(
        "artifact:{} template rainbond artifact:{} --set-string Cluster.rainbondImageRepository={}",
        helm::ARTIFACT,
        charts::ARTIFACT,
        config.images
    );
    DownloadSet {
        images: [
            &provisioner::images(&config.images)[..],
            std::slice::from_ref(&config.drill_image),
        ]
        .concat(),
        image_lists: vec![list.split(' ').map(str::to_owned).collect()],
        ..DownloadSet::default()
    }
}
