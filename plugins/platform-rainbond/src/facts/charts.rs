//! The chart that a control plane has.

use crate::config::{Config, paths};
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

/// Name of the chart in the manifest.
pub const ARTIFACT: &str = "rainbond-chart";

/// The operator's chart, or the one that Arcus downloads.
pub fn artifact() -> FileSpec {
    file(paths::CHART).artifact(ARTIFACT)
}

/// The three numbers of a version. `6` has none.
pub fn numbers(version: &str) -> Option<[u32; 3]> {
    let numbers = version
        .trim()
        .trim_matches(['"', '\''])
        .split('.')
        .map(|it| it.parse().ok());
    numbers.collect::<Option<Vec<u32>>>()?.try_into().ok()
}

/// The operator gives a chart for an installation or an upgrade. At other times, the nodes have it.
pub fn is_given(cluster: &Cluster<Config>) -> bool {
    cluster.artifacts.iter().any(|given| given == ARTIFACT)
}

probes! {
    pub struct Chart(cluster: &Cluster<Config>) {
        pub file: Observed<Option<FileFact>> = probe::file(paths::CHART),
        pub version: Option<[u32; 3]> = probe::query("chart", []).convert(|it| version(&it.known()?.text())),
        /// A comparison with the operator's chart, if there is one.
        pub compared: Option<Observed<FileMatch>> = is_given(cluster).then(|| probe::file_is(artifact())),
    }
}

fn version(chart_yaml: &str) -> Option<[u32; 3]> {
    numbers(
        chart_yaml
            .lines()
            .find_map(|it| it.strip_prefix("version:"))?,
    )
}
