//! What the plugins need from a bundle, and what they learn about the one that the operator gives.

use std::collections::BTreeSet;
use std::sync::Arc;

use arcus_bundle::{ARTIFACT, Bundle, Needs, Package};
use arcus_cluster::{Diagnostic, File, POLICIES};
use arcus_contract::inputs;
use arcus_plan::manifest::{Concern, Manifest};

use crate::cluster::plugins::{PluginInstance, PluginSet, failed};
use crate::model::error::{Error, Kind};

/// Collects the downloads of all plugins.
pub async fn needs(plugins: &PluginSet, file: &File) -> Result<Needs, Error> {
    collect(plugins, file, true).await
}

/// `with_optional`: also those that an apply can do without, and that bundles of earlier releases lack.
async fn collect(plugins: &PluginSet, file: &File, with_optional: bool) -> Result<Needs, Error> {
    let mut all = Needs::default();
    for instance in &plugins.instances {
        let (plugin, input) = (&instance.plugin, &instance.input);
        let own = plugin
            .downloads(input)
            .await
            .map_err(|failure| failed(file, instance, failure))?;
        refuse_unlisted(instance, &own)?;
        let is_machines = plugin.manifest().concern == Concern::Machines;
        let is_needed = |name: &&String| match name.as_str() {
            "chrony" if is_machines => input.preparation.time_sync,
            "nftables" if is_machines => {
                with_optional || input.preparation.storage_clients.is_some()
            }
            // Nearly all systems have them, so their lack must not keep an offline site from closing its ports.
            "e2fsprogs" | "tar" if plugin.manifest().concern == Concern::Agent => with_optional,
            // Another name of `iptables`, which is in the same manifest.
            "iptables-nft" => with_optional,
            // For the connections to public servers, which a bundle replaces.
            "ca-certificates" => instance.outside.is_some(),
            _ => true,
        };
        for name in plugin
            .manifest()
            .permissions
            .packages
            .iter()
            .filter(is_needed)
        {
            let source = own.packages.iter().find(|it| it.name == *name);
            all.packages.insert(Package {
                name: name.clone(),
                version: source.and_then(|it| it.version.clone()),
                deb: source.and_then(|it| it.deb.clone()),
                rpm: source.and_then(|it| it.rpm.clone()),
            });
        }
        for image in own.images {
            match image.strip_prefix(ARTIFACT) {
                Some(name) => all.artifacts.insert(name.to_owned()),
                None => all.images.insert(image),
            };
        }
        let words = own.image_lists.iter().flatten();
        let used = words.filter_map(|word| word.strip_prefix(ARTIFACT));
        all.artifacts.extend(used.map(str::to_owned));
        all.image_lists.extend(own.image_lists);
        all.mirrors.extend(own.mirrors);
    }
    Ok(all)
}

/// These downloads happen on the operator's machine, with the operator's logins.
fn refuse_unlisted(instance: &PluginInstance, own: &inputs::DownloadSet) -> Result<(), Error> {
    let manifest = instance.plugin.manifest();
    let is_word = |it: &str| {
        !it.is_empty()
            && it
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b".+~:*/_-".contains(&b))
    };
    let is_url = |it: &str| it.starts_with("http") && is_word(it);
    let is_allowed = |it: &inputs::PackageSource| {
        manifest.permissions.packages.contains(&it.name)
            && it.version.as_deref().is_none_or(is_word)
            && it.deb.iter().all(|(url, key)| is_url(url) && is_url(key))
            // dnf has variables, such as `$basearch`.
            && it.rpm.iter().all(|(url, key)| is_url(&url.replace('$', "")) && is_url(key))
    };
    let why = if !own.packages.iter().all(is_allowed) {
        "a package that is not in its manifest, or has a wrong version or URL"
    } else if instance.outside.is_some() && !own.image_lists.is_empty() {
        "a command on your machine"
    } else if manifest.concern != Concern::Kubernetes && !own.mirrors.is_empty() {
        "mirrors, but is no plugin for Kubernetes"
    } else {
        return Ok(());
    };
    let error = Error::new(
        Kind::Input,
        "bundle.denied",
        format!("the plugin {} asks for {why}", manifest.name),
    );
    Err(error.help("tell its author"))
}

/// The images that the network has only for the policies that another plugin needs.
async fn images_for_policies(plugins: &PluginSet, file: &File) -> Result<BTreeSet<String>, Error> {
    let mut all = plugins.instances.iter();
    let is_needed = all.clone().any(|it| it.plugin.manifest().needs_policies);
    let network = all.find(|it| it.plugin.manifest().concern == Concern::Network);
    let Some(network) = network.filter(|_| is_needed) else {
        return Ok(BTreeSet::new());
    };
    let mut config: serde_json::Value =
        serde_json::from_str(&network.input.config).unwrap_or_default();
    match config.get_mut(POLICIES) {
        Some(setting) => *setting = false.into(),
        None => return Ok(BTreeSet::new()),
    }
    let off = inputs::Input {
        config: config.to_string(),
        ..network.input.clone()
    };
    let images = async |input| match network.plugin.downloads(input).await {
        Ok(own) => Ok(BTreeSet::from_iter(own.images)),
        Err(failure) => Err(failed(file, network, failure)),
    };
    Ok(&images(&network.input).await? - &images(&off).await?)
}

/// Refuses a bundle for another cluster file. Otherwise, tells the plugins of it, and returns the warnings.
pub async fn offer(
    bundle: &Arc<Bundle>,
    plugins: &mut PluginSet,
    file: &File,
) -> Result<Vec<Diagnostic>, Error> {
    let index = &bundle.index;
    let mut needs = collect(plugins, file, false).await?;
    // The operator cannot turn these policies off, and the site must still protect ports, replace nodes and restore.
    let later = &images_for_policies(plugins, file).await? - &index.needs.images;
    needs.images.retain(|it| !later.contains(it));
    let lacking = needs.beyond(&index.needs);
    if !lacking.is_empty() {
        let message = format!(
            "the bundle was made for another cluster file or version, and lacks {}",
            lacking.join(", ")
        );
        return Err(Error::new(Kind::Input, "bundle.other-cluster", message)
            .help("run `arcus bundle create` with this cluster file"));
    }
    let offered = inputs::Bundle {
        id: bundle.id.clone(),
        system: index.system.clone(),
        pieces: index
            .pieces
            .iter()
            .map(|it| (it.name.clone(), it.size))
            .collect(),
        versions: index.versions.clone().into_iter().collect(),
    };
    for instance in plugins.instances.iter_mut().chain(&mut plugins.preflight) {
        instance.input.preparation.bundle = Some(offered.clone());
        if instance.plugin.manifest().concern == Concern::Machines {
            let mut manifest = Manifest::clone(instance.plugin.manifest());
            manifest
                .permissions
                .artifacts
                .extend(index.pieces.iter().map(|it| it.name.clone()));
            instance.plugin = instance.plugin.with_manifest(manifest);
        }
    }
    let warning = |image: &String| {
        let message = format!(
            "the bundle lacks the image {image}; a node without it enforces no network policies, and `verify` fails"
        );
        file.diagnose("bundle.no-policies", "/network", message)
            .help("apply now; then run `arcus bundle create` with this cluster file, and apply the new bundle")
            .warning()
    };
    Ok(later.iter().map(warning).collect())
}
