//! Addresses of the public package repositories of Kubernetes and containerd.

use crate::config::version::KNOWN;
use crate::config::{Config, Region};
use arcus_sdk::prelude::*;

/// One key signs all repositories. When its validity is extended, only the folders of maintained versions get the new
/// copy. This is the oldest one that was maintained when the key last expired.
const RENEWED: u32 = 35;

/// The signed repository of this minor version, with a final slash.
pub fn url(config: &Config, minor: u32, is_rpm: bool) -> String {
    let base = match config.region {
        Some(Region::China) => "https://mirrors.aliyun.com/kubernetes-new/core/stable",
        None => "https://pkgs.k8s.io/core:/stable:",
    };
    let kind = if is_rpm { "rpm" } else { "deb" };
    format!("{base}/v1.{minor}/{kind}/")
}

/// The places of its key, in the order in which they are tried.
pub fn keys(config: &Config, minor: u32, is_rpm: bool) -> Vec<String> {
    let name = match is_rpm {
        true => "repodata/repomd.xml.key",
        false => "Release.key",
    };
    let in_folder = |it| url(config, it, is_rpm) + name;
    with_key(minor).map(in_folder).collect()
}

pub fn with_key(minor: u32) -> impl Iterator<Item = u32> {
    (minor.max(RENEWED)..=KNOWN.1).chain((minor < RENEWED).then_some(minor))
}

pub fn is_red_hat(os: &Observed<Os>) -> bool {
    os.known().and_then(Family::of) == Some(Family::RedHat)
}

/// Docker's repository for the Red Hat family, and its key.
pub fn docker_source(config: &Config, release: &str, arch: &str) -> (String, String) {
    let base = match config.region {
        Some(Region::China) => "https://mirrors.aliyun.com/docker-ce/linux/centos",
        None => "https://download.docker.com/linux/centos",
    };
    (
        format!("{base}/{release}/{arch}/stable/"),
        format!("{base}/gpg"),
    )
}
