//! Refuses a cluster that cannot use the file system which its storage offers for disks.

use arcus_cluster::File;
use arcus_contract::DISK_DIRECTORY;
use arcus_contract::inputs::Input;
use arcus_contract::types::Problem;
use arcus_plan::manifest::{Concern, Manifest};
use arcus_plan::pattern::is_under;

use crate::cluster::plugins::PluginSet;
use crate::model::error::Error;

pub fn check(plugins: &PluginSet, file: &File) -> Result<(), Error> {
    let mut found = Vec::new();
    for instance in &plugins.instances {
        let (manifest, input) = (instance.plugin.manifest(), &instance.input);
        if let Some(problem) = nested(manifest, input) {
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

    fn manifest(concern: &str) -> Manifest {
        toml::from_str(&format!(
            "name = \"x\"\nversion = \"0.1.0\"\nconcern = \"{concern}\"\ncontract = \"0.5\"\nsummary = \"x\""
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
    fn the_shared_directory_must_not_overlap_with_the_disks() {
        let agent = manifest("agent");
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
