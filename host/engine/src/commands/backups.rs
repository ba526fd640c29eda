//! Asks the backup plugin for its backups. This needs no lock.

use arcus_contract::inputs::{RestoreRequest, SavedBackup};
use arcus_plan::manifest::Concern;

use crate::cluster::site::Site;
use crate::model::error::{Error, Kind};

pub async fn backups(
    site: &Site,
    request: &RestoreRequest,
) -> Result<Option<Vec<SavedBackup>>, Error> {
    let mut all = site.plugins.instances.iter();
    let Some(instance) = all.find(|it| it.plugin.manifest().concern == Concern::Backup) else {
        return Ok(Some(Vec::new()));
    };
    let (_, probes) = site.prober.batch();
    let found = (instance.plugin).backups(probes.handle(), &instance.input, request);
    found.await.map_err(|failure| {
        let mut error = Error::many(Kind::Input, vec![]);
        site.blame(instance, failure, &mut error);
        error
    })
}
