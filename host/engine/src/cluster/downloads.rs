//! Gets artifacts that the operator does not give: from the bundle, from an earlier download, or from their publisher.

mod chart_index;
mod release;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::Read as _;
use std::sync::{Arc, Mutex};

use arcus_bundle::Bundle;

use crate::cluster::downloads::release::Release;
use crate::cluster::plugins::PluginInstance;
use crate::cluster::site::Site;
use crate::local::downloaded;
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::model::event::Event;

/// The code of the error for an artifact that Arcus does not have.
pub const MISSING: &str = "artifact.missing";

/// Reaches public servers from the local machine.
pub trait Internet: Debug + Send + Sync {
    /// The content at this URL, of at most `most` bytes. At `oci://`, it is a Helm chart. Blocks.
    ///
    /// # Errors
    /// Why there is none, with the URL.
    fn get(&self, url: &str, login: Option<&Credentials>, most: u64) -> Result<Vec<u8>, String>;
}

/// The operator's login for a publisher.
#[derive(Debug, Clone)]
pub struct Credentials {
    pub user: String,
    pub password: arcus_node::Hidden,
}

/// An artifact for a bundle.
pub struct Published {
    /// Its name there: `NAME@VERSION`. So it does not count as given by the operator, and updates no running cluster.
    pub part: String,
    pub content: Vec<u8>,
}

/// What a command may take from publishers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MayDownload {
    /// For a command that only reports the present state.
    Nothing,
    /// Only versions that the cluster file names. For a restore: the default version would replace that of the backup.
    Chosen,
    All,
}

/// The downloads of one command.
pub struct Downloads {
    internet: Option<Arc<dyn Internet>>,
    may: Mutex<MayDownload>,
    /// By the name of the artifact. A command plans several times, but waits only once for a server.
    failed: Mutex<BTreeMap<String, Error>>,
}

impl Downloads {
    pub fn new(internet: Option<Arc<dyn Internet>>) -> Self {
        Self {
            internet,
            may: Mutex::new(MayDownload::All),
            failed: Mutex::default(),
        }
    }

    /// For the next plans.
    pub fn allow(&self, may: MayDownload) {
        *self.may.lock().expect("no panic while held") = may;
        self.failed.lock().expect("no panic while held").clear();
    }

    /// Why [`provide`] failed for this artifact.
    pub fn failure(&self, name: &str) -> Option<ErrorDetail> {
        let failed = self.failed.lock().expect("no panic while held");
        failed.get(name)?.troubles.first().cloned()
    }
}

/// Makes an artifact available to the steps of this command. It must have a publisher in the plugin's manifest. `arch` is
/// the output of `uname -m` on the node that needs it.
pub async fn provide(
    site: &Site,
    instance: &PluginInstance,
    name: &str,
    arch: &str,
) -> Result<(), Error> {
    let failed = &site.downloads.failed;
    if let Some(error) = failed.lock().expect("no panic while held").get(name) {
        return Err(error.clone());
    }
    let bundle = site.store.artifacts.bundle.as_deref();
    let release = release(site, instance, name, arch, bundle);
    match content(site, &release, instance.outside.is_none()).await {
        Ok(content) => {
            site.store.artifacts.add(name, content);
            Ok(())
        }
        Err(error) => {
            let mut failed = failed.lock().expect("no panic while held");
            Err(failed.entry(name.to_owned()).or_insert(error).clone())
        }
    }
}

/// The version is that of the cluster file, else that of the bundle, else the default.
fn release(
    site: &Site,
    instance: &PluginInstance,
    name: &str,
    arch: &str,
    bundle: Option<&Bundle>,
) -> Release {
    let publisher = &instance.plugin.manifest().publishers[name];
    let mut parts = bundle.into_iter().flat_map(Bundle::parts);
    let bundled = parts.find_map(|it| it.name.strip_prefix(name)?.strip_prefix('@'));
    let mut release = Release::of(name, publisher, &instance.input.config, bundled, arch);
    release.login = publisher.login.as_ref().and_then(|login| {
        Some(Credentials {
            user: login.user.clone(),
            password: site.store.bound(instance.plugin.name(), &login.secret)?,
        })
    });
    release
}

async fn content(site: &Site, release: &Release, is_built_in: bool) -> Result<Vec<u8>, Error> {
    // Its URLs are not among the permissions that the operator has approved.
    if !is_built_in {
        return Err(release.missing("Arcus downloads nothing for third-party plugins"));
    }
    if let Some(bundle) = &site.store.artifacts.bundle {
        return from_bundle(bundle, release);
    }
    let may = *site.downloads.may.lock().expect("no panic while held");
    if may == MayDownload::Chosen && !release.is_chosen {
        return Err(release.unknown());
    }
    if let Some(content) = downloaded::read(&site.folder, &release.stored_name())? {
        return Ok(content);
    }
    let internet = site.downloads.internet.clone();
    let internet = internet.filter(|_| may != MayDownload::Nothing);
    let internet = internet.ok_or_else(|| release.missing("`arcus plan` downloads it"))?;
    site.emit(Event::Note(format!("downloading {release}")));
    let own = release.clone();
    let download = tokio::task::spawn_blocking(move || own.download(&*internet));
    let (url, content) = tokio::select! {
        done = download => done.map_err(|error| release.missing(&error.to_string()))??,
        () = site.stop.cancelled() => return Err(release.missing("the download was interrupted")),
    };
    let sha256 = downloaded::write(&site.folder, &release.stored_name(), &url, &content)?;
    site.emit(Event::Note(format!(
        "downloaded {url}; the artifact has the SHA-256 {sha256}"
    )));
    Ok(content)
}

fn from_bundle(bundle: &Bundle, release: &Release) -> Result<Vec<u8>, Error> {
    let help = "run `arcus bundle create` with this cluster file";
    let Some(part) = bundle.parts().find(|it| it.name == release.part()) else {
        return Err(release.missing("the bundle lacks it").help(help));
    };
    let mut content = Vec::new();
    let read = bundle.read(part);
    match read.and_then(|mut it| it.read_to_end(&mut content)) {
        Ok(_) => Ok(content),
        Err(error) => {
            let message = format!("cannot read {release} from the bundle: {error}");
            Err(Error::new(Kind::Input, "artifact.unreadable", message).help(help))
        }
    }
}

/// Downloads an artifact for the processor of this machine. None: Arcus neither has it nor knows its publisher.
pub fn for_bundle(
    site: &Site,
    name: &str,
    internet: &dyn Internet,
    earlier: Option<&Bundle>,
) -> Result<Option<Published>, Error> {
    let mut built_in = site
        .plugins
        .instances
        .iter()
        .filter(|it| it.outside.is_none());
    let Some(instance) = built_in.find(|it| it.plugin.manifest().publishers.contains_key(name))
    else {
        // A file that a setting names.
        let part = format!("{name}@file");
        let content = site.store.artifacts.content(name);
        return Ok(content.map(|content| Published { part, content }));
    };
    let release = release(site, instance, name, std::env::consts::ARCH, earlier);
    let content = match downloaded::read(&site.folder, &release.stored_name())? {
        Some(content) => content,
        None => {
            let (url, content) = release.download(internet)?;
            downloaded::write(&site.folder, &release.stored_name(), &url, &content)?;
            content
        }
    };
    let part = release.part();
    Ok(Some(Published { part, content }))
}
