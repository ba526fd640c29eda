//! Refuses a cluster that cannot use the file system which its storage offers for disks.

use arcus_cluster::File;
use arcus_contract::DISK_DIRECTORY;
use arcus_contract::inputs::Input;
use arcus_contract::types::Problem;
use arcus_plan::manifest::{Concern, Manifest};
use arcus_plan::pattern::is_under;

use crate::cluster::plugins::PluginSet;
use crate::model::error::Error;

/// Contracts without `offers.disks`. The manifest counts, because a new build does not teach old source about it.
const CONTRACTS_WITHOUT_DISKS: [&str; 3] = ["0.1", "0.2", "0.3"];

pub fn check(plugins: &PluginSet, file: &File) -> Result<(), Error> {
    let mut found = Vec::new();
    for instance in &plugins.instances {
        let (manifest, input) = (instance.plugin.manifest(), &instance.input);
        if let Some(problem) = too_old(manifest, input).or_else(|| nested(manifest, input)) {
            let diagnostic = file.diagnose(&problem.code, &instance.pointer, problem.message);
            found.push(diagnostic.help(problem.help.unwrap_or_default()));
        }
    }
    if found.is_empty() {
        Ok(())
    } else {
        Err(Error::file(found))
    }
}

/// Such a plugin looks only in the shared directory. Its backup or copy would succeed, and lack the disks.
fn too_old(manifest: &Manifest, input: &Input) -> Option<Problem> {
    let (storage, _) = input.offers.disks.first()?;
    let reads_disks = matches!(
        manifest.concern,
        Concern::Agent | Concern::Backup | Concern::Migration
    );
    (reads_disks && CONTRACTS_WITHOUT_DISKS.contains(&manifest.contract.as_str())).then(|| {
        let message = format!(
            "the plugin {} has contract {}, so it would miss the disks that the storage {storage} keeps in {DISK_DIRECTORY}",
            manifest.name, manifest.contract
        );
        Problem::new("plugin.old-contract", message).help(
            "use a version of the plugin for contract 0.4 or later; if no disk is there yet, you can turn that file system off in the settings of the storage",
        )
    })
}

/// One mount would hide the other. Reported for the agent, whose settings have the path.
fn nested(manifest: &Manifest, input: &Input) -> Option<Problem> {
    let (storage, _) = input.offers.disks.first()?;
    let shared = &input.requirements.shared.as_ref()?.path;
    let overlaps = is_under(shared, DISK_DIRECTORY) || is_under(DISK_DIRECTORY, shared);
    (overlaps && manifest.concern == Concern::Agent).then(|| {
        let message = format!(
            "the shared directory {shared} overlaps with {DISK_DIRECTORY}, where the storage {storage} mounts its file system for disks"
        );
        Problem::new("storage.disks-overlap", message).help(
            "for a new cluster, choose another shared directory; otherwise, turn that file system off in the settings of the storage",
        )
    })
}

#[cfg(test)]
mod tests {
    use arcus_contract::inputs::{SharedDirectory, StorageOffer};

    use super::*;

    fn manifest(concern: &str, contract: &str) -> Manifest {
        toml::from_str(&format!(
            "name = \"x\"\nversion = \"0.1.0\"\nconcern = \"{concern}\"\ncontract = \"{contract}\"\nsummary = \"x\""
        ))
        .unwrap()
    }

    fn input(shared: &str, has_disks: bool) -> Input {
        let mut input = Input::default();
        input.requirements.shared = Some(SharedDirectory {
            path: shared.into(),
            ..SharedDirectory::default()
        });
        if has_disks {
            input.offers.disks = vec![("x".into(), StorageOffer::default())];
        }
        input
    }

    #[test]
    fn only_old_plugins_that_would_miss_disks_are_refused() {
        for (concern, contract, is_refused) in [
            ("backup", "0.3", true),
            ("agent", "0.2", true),
            ("migration", "0.1", true),
            ("backup", "0.4", false),
            ("gateway", "0.3", false),
            ("storage", "0.3", false),
        ] {
            let manifest = manifest(concern, contract);
            let found = too_old(&manifest, &input("/srv/shared", true));
            assert_eq!(found.is_some(), is_refused, "{concern} {contract}");
            assert_eq!(too_old(&manifest, &input("/srv/shared", false)), None);
        }
    }

    #[test]
    fn the_shared_directory_must_not_overlap_with_the_disks() {
        let agent = manifest("agent", "0.4");
        for (shared, is_refused) in [
            ("/srv", true),
            ("/srv/arcus-disks", true),
            ("/srv/arcus-disks/shared", true),
            ("/srv/arcus", false),
        ] {
            let found = nested(&agent, &input(shared, true));
            assert_eq!(found.is_some(), is_refused, "{shared}");
            assert_eq!(nested(&agent, &input(shared, false)), None);
        }
    }
}
