//! The packages and images that an offline bundle needs.

use crate::config::names::{CONTAINERD_IO, PROGRAMS};
use crate::config::version::Version;
use crate::config::{Config, package_source};
use arcus_sdk::prelude::*;

const METRICS_SERVER: &str = "v0.8.1";

/// What a bundle needs.
pub fn all(config: &Config, version: Version) -> DownloadSet {
    let (packages, release) = match config.exact_version() {
        Some(exact) => (config.packages(exact), format!("v{exact}")),
        None => (format!("1.{}.*", version.minor), "version:kubeadm".into()),
    };
    let public = |is_rpm| {
        let key = package_source::keys(config, version.minor, is_rpm).remove(0);
        Some((package_source::url(config, version.minor, is_rpm), key))
    };
    let source = |name: &str| PackageSource {
        name: name.into(),
        version: Some(packages.clone()),
        deb: public(false),
        rpm: public(true),
    };
    let mut packages = PROGRAMS.map(source).to_vec();
    packages.push(PackageSource {
        name: CONTAINERD_IO.into(),
        version: None,
        deb: None,
        rpm: Some(package_source::docker_source(
            config,
            "$releasever",
            "$basearch",
        )),
    });
    let images = config.image_repository();
    let list = format!(
        "/usr/bin/kubeadm config images list --kubernetes-version {release} --image-repository {images}"
    );
    DownloadSet {
        packages,
        images: [
            format!("{images}/pause:{}", version.pause()),
            config.drill_image.clone(),
        ]
        .into_iter()
        .chain(metrics_image(config))
        .collect(),
        image_lists: vec![list.split(' ').map(str::to_owned).collect()],
        mirrors: config.mirrors().into_iter().collect(),
    }
}

/// `None`: the cluster has no metrics-server of Arcus.
pub fn metrics_image(config: &Config) -> Option<String> {
    // As for CoreDNS, mirrors have no folder for it.
    config.metrics.then(|| match config.image_repository() {
        public @ "registry.k8s.io" => {
            format!("{public}/metrics-server/metrics-server:{METRICS_SERVER}")
        }
        other => format!("{other}/metrics-server:{METRICS_SERVER}"),
    })
}
