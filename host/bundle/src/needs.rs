//! What a cluster file needs from a bundle.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The beginning of a word that stands for the file of an artifact.
pub const ARTIFACT: &str = "artifact:";

/// What the plugins of a cluster download. A bundle records it, so that it is not used for another cluster file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Needs {
    pub packages: BTreeSet<Package>,
    pub images: BTreeSet<String>,
    /// Commands that print more images.
    pub image_lists: BTreeSet<Vec<String>>,
    /// Artifacts that the bundle must have, by name.
    #[serde(skip)]
    pub artifacts: BTreeSet<String>,
    /// URLs to try before a registry, by its name or `_default`.
    #[serde(skip)]
    pub mirrors: BTreeMap<String, Vec<String>>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Package {
    pub name: String,
    /// It can end in `-*`. None: any, and a system without this package does not need it.
    pub version: Option<String>,
    /// For apt: URLs of a repository and its key, if the system lacks the package.
    #[serde(skip)]
    pub deb: Option<(String, String)>,
    /// For dnf, likewise.
    #[serde(skip)]
    pub rpm: Option<(String, String)>,
}

impl Package {
    /// As apt takes it.
    pub fn word(&self) -> String {
        let version = self.version.as_ref().map(|it| format!("={it}"));
        format!("{}{}", self.name, version.unwrap_or_default())
    }
}

impl Needs {
    /// The packages. One with a version like `1.35.*` keeps the release that an earlier bundle has.
    pub fn packages_after(&self, earlier: &BTreeMap<String, String>) -> BTreeSet<Package> {
        let kept = |package: &Package| {
            let start = package.version.as_ref()?.strip_suffix('*')?;
            let had = earlier.get(&package.name)?;
            had.starts_with(start).then(|| format!("{had}-*"))
        };
        let packages = self.packages.iter().map(|package| Package {
            version: kept(package).or_else(|| package.version.clone()),
            ..package.clone()
        });
        packages.collect()
    }

    /// What is needed here, but was not when `had` was recorded.
    pub fn beyond(&self, had: &Self) -> Vec<String> {
        let words = |needs: &Self| {
            let packages = needs
                .packages
                .iter()
                .map(|it| format!("the package {}", it.word()));
            let images = needs.images.iter().map(|it| format!("the image {it}"));
            let lists = needs
                .image_lists
                .iter()
                .map(|it| format!("the images of `{}`", it.join(" ")));
            Vec::from_iter(packages.chain(images).chain(lists))
        };
        let had = words(had);
        words(self)
            .into_iter()
            .filter(|it| !had.contains(it))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_open_patch_release_follows_the_earlier_bundle() {
        let earlier = BTreeMap::from([("kubeadm".to_owned(), "1.35.2".to_owned())]);
        for (wanted, chosen) in [
            ("1.35.*", "1.35.2-*"),
            ("1.36.*", "1.36.*"),
            ("1.3.*", "1.3.*"),
            ("1.35.4-*", "1.35.4-*"),
        ] {
            let with = |version: &str| Package {
                name: "kubeadm".into(),
                version: Some(version.into()),
                deb: None,
                rpm: None,
            };
            let needs = Needs {
                packages: [with(wanted)].into(),
                ..Needs::default()
            };
            assert_eq!(needs.packages_after(&earlier), [with(chosen)].into());
        }
    }
}
