//! The folder with real images, charts and manifests that the developer brings. CONTRIBUTING.md names its layout.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use crate::images;

const VARIABLE: &str = "ARCUS_LAB_FOLDER";
const HELP: &str = "\"Real programs\" in CONTRIBUTING.md names the downloads";

/// A folder with `images/`, `charts/` and `manifests/`. [`crate::Options::folder`] gives its images to a world.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Folder(PathBuf);

impl Folder {
    /// The folder that `ARCUS_LAB_FOLDER` names. A relative path begins at the root of the workspace.
    pub fn from_env() -> Result<Self> {
        let path = std::env::var_os(VARIABLE)
            .filter(|path| !path.is_empty())
            .with_context(|| {
                format!("this test needs a folder with real programs; set {VARIABLE}; {HELP}")
            })?;
        Self::at(&crate::root().join(path)).context(VARIABLE)
    }

    /// The folder at this path.
    pub fn at(path: &Path) -> Result<Self> {
        ensure!(
            ["images", "charts"].iter().any(|it| path.join(it).is_dir()),
            "{} has no folder `images` or `charts`; {HELP}",
            path.display()
        );
        Ok(Self(path.canonicalize()?))
    }

    /// The path of a file, such as `manifests/calico.yaml`. Fails if the folder lacks it.
    pub fn file(&self, name: &str) -> Result<PathBuf> {
        let path = self.0.join(name);
        ensure!(path.is_file(), "{} is missing; {HELP}", path.display());
        Ok(path)
    }

    /// Fails unless the folder has all these images, such as `quay.io/calico/node:v3.32.1`. Without this check, a
    /// test could get the lab's stand-in of the same name.
    pub fn require_images<S: AsRef<str>>(&self, wanted: impl IntoIterator<Item = S>) -> Result<()> {
        let mut present = Vec::new();
        for archive in self.archives()? {
            present.extend(images::names_in(&archive)?);
        }
        let missing: Vec<String> = wanted
            .into_iter()
            .map(|name| name.as_ref().to_owned())
            .filter(|name| !present.contains(&images::without_registry(name)))
            .collect();
        ensure!(
            missing.is_empty(),
            "no archive in {}/images has {}; {HELP}",
            self.0.display(),
            missing.join(", ")
        );
        Ok(())
    }

    /// The path of a manifest, such as `calico.yaml`. Fails if the folder lacks it, or one of its images.
    pub fn manifest(&self, name: &str) -> Result<PathBuf> {
        let path = self.file(&format!("manifests/{name}"))?;
        let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
        let mut names: Vec<&str> = text
            .lines()
            .filter_map(|line| line.trim_start_matches([' ', '-']).strip_prefix("image: "))
            .map(|name| name.trim().trim_matches('"'))
            .collect();
        names.sort_unstable();
        names.dedup();
        self.require_images(names)?;
        Ok(path)
    }

    /// The files `images/*.tar`, sorted by name.
    pub(crate) fn archives(&self) -> Result<Vec<PathBuf>> {
        let folder = self.0.join("images");
        let mut archives = Vec::new();
        for entry in fs::read_dir(&folder).with_context(|| folder.display().to_string())? {
            let path = entry?.path();
            if path.extension().is_some_and(|it| it == "tar") {
                archives.push(path);
            }
        }
        archives.sort();
        Ok(archives)
    }
}
