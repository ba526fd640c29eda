//! Downloads container images into a folder.
//!
//! `blobs/HEX` has each manifest and layer, `types/HEX` the media type of a manifest, and `tags/REGISTRY/REPOSITORY/_TAG` its digest.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use serde::Deserialize;
use sha2::{Digest as _, Sha256};

use crate::client::Method;
use crate::{Place, Registry, RegistryError, Version, digest, is_digest};

const ACCEPT: &str = "application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.list.v2+json, \
    application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json";
pub(crate) const MAX_MANIFEST: u64 = 4 << 20;

/// The name of an image, completed as container runtimes do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Image(pub Place);

impl Image {
    /// # Errors
    /// If the text is no such name.
    pub fn parse(text: &str) -> Result<Self, RegistryError> {
        let (name, pinned) = text
            .split_once('@')
            .map_or((text, None), |(name, it)| (name, Some(it)));
        let has_host = name
            .split_once('/')
            .is_some_and(|(host, _)| host.contains(['.', ':']) || host == "localhost");
        let (host, path) = name
            .split_once('/')
            .filter(|_| has_host)
            .unwrap_or(("docker.io", name));
        let library = if host == "docker.io" && !path.contains('/') {
            "library/"
        } else {
            ""
        };
        let (path, tag) = path.split_once(':').unwrap_or((path, "latest"));
        let version = pinned.map_or(format!(":{tag}"), |it| format!("@{it}"));
        Place::parse(&format!("oci://{host}/{library}{path}{version}"))
            .map(Self)
            .map_err(|_| {
                RegistryError::new(
                    "registry.image",
                    format!("`{text}` is not the name of an image"),
                    "write it as in a pod, such as busybox:1.36",
                )
            })
    }
}

/// A list of manifests for several processors, or one of them.
#[derive(Deserialize)]
struct Manifest {
    manifests: Option<Vec<Descriptor>>,
    config: Option<Descriptor>,
    #[serde(default)]
    layers: Vec<Descriptor>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: String,
    size: u64,
    platform: Option<Platform>,
}

#[derive(Deserialize)]
struct Platform {
    os: String,
    architecture: String,
}

/// The folder. Layers that an earlier run has left there are not downloaded again.
pub struct Store {
    pub folder: PathBuf,
    /// As images name it: `amd64`.
    pub architecture: &'static str,
    /// The files that the images need.
    pub files: BTreeSet<String>,
}

impl Store {
    /// # Errors
    /// If the registry lacks the image for this processor, or a digest is wrong.
    pub fn add(&mut self, Image(place): &Image, from: &Registry<'_>) -> Result<(), RegistryError> {
        let version = place.version.as_ref().map_or("latest", Version::word);
        let (top, mut manifest) = self.manifest(place, version, from)?;
        if let Some(all) = &manifest.manifests {
            let fits = |it: &&Descriptor| {
                it.platform
                    .as_ref()
                    .is_some_and(|it| it.os == "linux" && it.architecture == self.architecture)
            };
            let own = all.iter().find(fits).filter(|it| is_digest(&it.digest));
            let own = own.ok_or_else(|| {
                wrong(place, &format!("it is not built for {}", self.architecture))
            })?;
            manifest = self.manifest(place, &own.digest, from)?.1;
        }
        let config = manifest
            .config
            .as_ref()
            .ok_or_else(|| wrong(place, "its manifest has no configuration"))?;
        for blob in manifest.layers.iter().chain([config]) {
            let hex = blob
                .digest
                .strip_prefix("sha256:")
                .filter(|_| is_digest(&blob.digest));
            let name = format!(
                "blobs/{}",
                hex.ok_or_else(|| wrong(place, "a layer has no SHA-256"))?
            );
            let path = self.folder.join(&name);
            let is_there = || digest_of(&path).is_ok_and(|it| it == blob.digest);
            if !is_there() {
                from.get(
                    &Method::Save(&path),
                    &format!("blobs/{}", blob.digest),
                    &place.host,
                    blob.size,
                )?;
                if !is_there() {
                    return Err(wrong(
                        place,
                        &format!("the layer {} is damaged", blob.digest),
                    ));
                }
            }
            self.files.insert(name);
        }
        match is_digest(version) {
            true => Ok(()),
            false => self.write(
                format!("tags/{}/{}/_{version}", place.host, place.repository),
                format!("{top}\n").as_bytes(),
            ),
        }
    }

    /// Returns its digest in hex.
    fn manifest(
        &mut self,
        place: &Place,
        version: &str,
        from: &Registry<'_>,
    ) -> Result<(String, Manifest), RegistryError> {
        let reply = from.get(
            &Method::Get(ACCEPT),
            &format!("manifests/{version}"),
            &place.host,
            MAX_MANIFEST,
        )?;
        let found = digest(&reply.body);
        if is_digest(version) && found != version {
            return Err(wrong(place, "its manifest is damaged"));
        }
        let given = reply.header("content-type").unwrap_or_default();
        let kind = ACCEPT.split(", ").find(|it| given.starts_with(it));
        let kind = kind.ok_or_else(|| wrong(place, "its manifest has an unknown format"))?;
        let manifest = serde_json::from_slice(&reply.body)
            .map_err(|error| wrong(place, &error.to_string()))?;
        let hex = found.trim_start_matches("sha256:");
        self.write(format!("blobs/{hex}"), &reply.body)?;
        self.write(format!("types/{hex}"), format!("{kind}\n").as_bytes())?;
        Ok((hex.to_owned(), manifest))
    }

    fn write(&mut self, name: String, content: &[u8]) -> Result<(), RegistryError> {
        let path = self.folder.join(&name);
        let written = fs::create_dir_all(path.parent().unwrap_or(&self.folder))
            .and_then(|()| fs::write(&path, content));
        written.map_err(|error| {
            RegistryError::new(
                "registry.not-saved",
                format!("cannot write {}: {error}", path.display()),
                "choose a disk with free space",
            )
        })?;
        self.files.insert(name);
        Ok(())
    }
}

fn digest_of(path: &std::path::Path) -> io::Result<String> {
    let mut digest = digest_io::IoWrapper(Sha256::new());
    io::copy(&mut File::open(path)?, &mut digest)?;
    Ok(format!("sha256:{}", hex::encode(digest.0.finalize())))
}

fn wrong(place: &Place, why: &str) -> RegistryError {
    let message = format!(
        "cannot use the image {}/{}: {why}",
        place.host, place.repository
    );
    RegistryError::new(
        "registry.image",
        message,
        "run the command again; if it fails again, choose another image or mirror",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_completed_as_in_a_pod() {
        let full = |text: &str| Image::parse(text).map(|it| it.0.to_string()).ok();
        let pinned = format!("@sha256:{}", "0".repeat(64));
        assert_eq!(
            full("busybox").unwrap(),
            "oci://docker.io/library/busybox:latest"
        );
        assert_eq!(
            full("calico/node:v3").unwrap(),
            "oci://docker.io/calico/node:v3"
        );
        assert_eq!(full("hub:5000/a").unwrap(), "oci://hub:5000/a:latest");
        assert_eq!(
            full(&format!("a.io/b:1{pinned}")).unwrap(),
            format!("oci://a.io/b{pinned}")
        );
        assert_eq!(["", "a/../b", "a b", "../b"].map(full), [const { None }; 4]);
    }
}
