//! Which plugins take part in a backup, and in the restore of a cluster.

use arcus_cluster::{Cluster, File, Use};
use arcus_plan::manifest::Concern;
use arcus_plugin::Export;

use crate::cluster::plugins::PluginSet;
use crate::model::error::Fault;

/// What a restore builds before it brings the data back. The other plugins would fill the empty cluster.
pub const REBUILT: [Concern; 5] = [
    Concern::Machines,
    Concern::Storage,
    Concern::Gateway,
    Concern::Kubernetes,
    Concern::Network,
];

/// Refuses a backup that could not be restored.
pub fn check(cluster: &Cluster, plugins: &PluginSet, file: &File) -> Result<(), Fault> {
    let restores = |used: &Option<Use>| {
        let plugin = used.as_ref().and_then(|used| plugins.by_name(&used.plugin));
        plugin.is_some_and(|plugin| plugin.exports(Export::Restore))
    };
    if cluster.backup.is_none() || restores(&cluster.backup) && restores(&cluster.kubernetes) {
        return Ok(());
    }
    let message = "the plugins of this cluster cannot restore a backup";
    let found = file.diagnose("backup.unsupported", "/backup", message);
    Err(Fault::file(vec![found.help(
        "backups need `kubernetes: { use: kubeadm }`; otherwise, remove this section",
    )]))
}
