//! Copies images from archives into the folder of a registry: <https://distribution.github.io/distribution/>.

use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::world::run;

const OCI: &str = "application/vnd.oci.image";

/// An entry of `manifest.json`, which `docker save`, `ctr images export` and skopeo's `docker-archive` all write.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Image {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Vec<String>,
}

impl Image {
    fn names(&self) -> impl Iterator<Item = String> {
        let names = self.repo_tags.iter().flatten();
        names.map(|name| without_registry(name))
    }
}

/// The name under which a mirror has an image.
pub(crate) fn without_registry(name: &str) -> String {
    let (registry, path) = match name.split_once('/') {
        Some((host, path)) if host.contains(['.', ':']) || host == "localhost" => (host, path),
        _ => ("docker.io", name),
    };
    if registry == "docker.io" && !path.contains('/') {
        format!("library/{path}")
    } else {
        path.to_owned()
    }
}

/// The images of an archive, without their registry.
pub(crate) fn names_in(archive: &Path) -> Result<Vec<String>> {
    Ok(images_in(archive)?.iter().flat_map(Image::names).collect())
}

fn images_in(archive: &Path) -> Result<Vec<Image>> {
    let mut tar = Command::new("tar");
    tar.args(["--extract", "--to-stdout", "--file"]);
    let output = tar.arg(archive).arg("manifest.json").output();
    let images: Vec<Image> =
        serde_json::from_slice(&output.context("running tar")?.stdout).unwrap_or_default();
    ensure!(
        images.iter().flat_map(Image::names).next().is_some(),
        "{} names no image in a manifest.json; write it with `docker save`, `ctr images export`, or \
         `skopeo copy docker://IMAGE docker-archive:FILE:IMAGE`",
        archive.display()
    );
    Ok(images)
}

/// The folder of a registry.
pub(crate) struct Store(PathBuf);

impl Store {
    /// A new folder with links to the files of another one, which stays as it is.
    pub(crate) fn on_top_of(below: &Path, folder: &Path) -> Result<Self> {
        let mut copy = Command::new("cp");
        copy.args(["--recursive", "--symbolic-link", "--no-target-directory"]);
        run(copy.arg(below).arg(folder), None)?;
        Ok(Self(folder.join("docker/registry/v2")))
    }

    /// Adds the images of an archive. They replace images of the same name.
    pub(crate) fn add(&self, archive: &Path) -> Result<()> {
        let unpacked = tempfile::tempdir_in(&self.0)?;
        let folder = unpacked.path();
        let images = images_in(archive)?;
        let mut tar = Command::new("tar");
        tar.args(["--extract", "--file"]).arg(archive);
        run(tar.arg("--directory").arg(folder), None)?;
        for (number, image) in images.iter().enumerate() {
            let config = self.blob(&folder.join(&image.config), "config.v1+json")?;
            let mut layers = Vec::new();
            for layer in &image.layers {
                let file = folder.join(layer);
                layers.push(self.blob(&file, layer_type(&file)?)?);
            }
            let manifest = json!({
                "schemaVersion": 2,
                "mediaType": format!("{OCI}.manifest.v1+json"),
                "config": config,
                "layers": layers,
            });
            let file = folder.join(format!("manifest-{number}"));
            fs::write(&file, manifest.to_string())?;
            let manifest = self.blob(&file, "manifest.v1+json")?;
            for name in image.names() {
                let (repository, tag) = name.rsplit_once(':').unwrap_or((&name, "latest"));
                let link = |place: &str, blob: &Value| self.link(repository, place, blob);
                for blob in layers.iter().chain([&config]) {
                    link("_layers/DIGEST", blob)?;
                }
                link("_manifests/revisions/DIGEST", &manifest)?;
                link(&format!("_manifests/tags/{tag}/current"), &manifest)?;
            }
        }
        Ok(())
    }

    /// Stores a file under its digest. Returns its descriptor.
    fn blob(&self, file: &Path, kind: &str) -> Result<Value> {
        // An archive has links for layers that occur twice.
        let file = file.canonicalize()?;
        let output = Command::new("sha256sum").arg(&file).output()?;
        let text = String::from_utf8_lossy(&output.stdout);
        let digest = text.get(..64).context("sha256sum has failed")?;
        let folder = self.0.join("blobs/sha256").join(&digest[..2]).join(digest);
        if !folder.exists() {
            fs::create_dir_all(&folder)?;
            fs::hard_link(&file, folder.join("data"))?;
        }
        Ok(json!({
            "mediaType": format!("{OCI}.{kind}"),
            "digest": format!("sha256:{digest}"),
            "size": file.metadata()?.len(),
        }))
    }

    fn link(&self, repository: &str, place: &str, blob: &Value) -> Result<()> {
        let digest = blob["digest"].as_str().context("a blob has no digest")?;
        let place = place.replace("DIGEST", &digest.replace(':', "/"));
        let folder = self.0.join("repositories").join(repository).join(place);
        fs::create_dir_all(&folder)?;
        // Writing to an existing link would change the folder below.
        fs::write(folder.join("new"), digest)?;
        Ok(fs::rename(folder.join("new"), folder.join("link"))?)
    }
}

fn layer_type(file: &Path) -> Result<&'static str> {
    let mut start = Vec::new();
    let opened = File::open(file).with_context(|| file.display().to_string())?;
    opened.take(4).read_to_end(&mut start)?;
    Ok(match start[..] {
        [0x1f, 0x8b, ..] => "layer.v1.tar+gzip",
        [0x28, 0xb5, 0x2f, 0xfd] => "layer.v1.tar+zstd",
        _ => "layer.v1.tar",
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images_have_the_names_that_containerd_asks_a_mirror_for() {
        for (name, mirrored) in [
            ("busybox:1", "library/busybox:1"),
            ("docker.io/busybox:1", "library/busybox:1"),
            ("calico/node:v3", "calico/node:v3"),
            ("quay.io/calico/node:v3", "calico/node:v3"),
            ("registry.k8s.io/etcd:3.6.5-0", "etcd:3.6.5-0"),
            ("localhost:5000/a/b:c", "a/b:c"),
        ] {
            assert_eq!(without_registry(name), mirrored);
        }
    }
}
