//! Whether the plugins of a cluster can remove it, restore it, and restart its nodes.

use arcus_cluster::Use;
use arcus_plugin::Export;

use crate::cluster::site::Site;
use crate::model::error::{Error, Kind};
use crate::model::mode::PlanMode;

/// Without these plugins, the host would take storage and addresses away from applications that still run.
pub fn refuse(site: &Site, mode: &PlanMode) -> Result<(), Error> {
    let cluster = &site.cluster;
    let lacking = |used: Option<&Use>| {
        let plugin = site.plugins.by_name(&used?.plugin)?;
        (!plugin.exports(Export::Reset)).then(|| plugin.name().to_owned())
    };
    let runner = lacking(cluster.kubernetes.as_ref().or(cluster.platform.as_ref()));
    let (plugin, what, help) = match mode {
        PlanMode::Reset(_) if !site.scope.is_whole() => {
            let message =
                "`arcus reset` removes the whole cluster, so it takes neither --limit nor --only";
            let help = "to remove one node, run `arcus node remove NODE`";
            return Err(Error::new(Kind::Input, "reset.partial", message).help(help));
        }
        PlanMode::Restore(_) | PlanMode::Undelete(..) | PlanMode::Task(_)
            if !site.scope.is_whole() =>
        {
            let message = format!("`arcus {}` takes neither --limit nor --only", mode.verb());
            let help =
                "leave them out; `arcus restore` and `arcus backup` have --claim and --namespace";
            return Err(Error::new(Kind::Input, "restore.partial", message).help(help));
        }
        PlanMode::Reset(true) if runner.is_none() => (
            lacking(cluster.storage.as_ref()),
            "delete the files of applications",
            "delete them in the shared directory, then run `arcus reset` without --delete-data",
        ),
        PlanMode::Reset(_) => (
            runner,
            "remove its cluster",
            "reinstall the machines instead",
        ),
        PlanMode::BeforeReboot(_) => (
            runner,
            "move applications away from a node",
            "reboot one node at a time by hand, and run `arcus verify` after each",
        ),
        _ => return Ok(()),
    };
    plugin.map_or(Ok(()), |plugin| {
        let message = format!("the plugin {plugin} cannot {what}");
        Err(Error::new(Kind::Input, "maintenance.unsupported", message).help(help))
    })
}
