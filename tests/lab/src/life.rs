//! The cluster of `arcus init`, as the tests of `life` and `bench operations` build it.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::{Node, NodeSpec, System, backups};

pub const OLD_VERSION: &str = "1.33.4";
pub const NEW_VERSION: &str = "1.34.3";
pub const INIT: &str =
    "init --name life --nodes 10.99.0.11,10.99.0.12,10.99.0.13 --vip 10.99.0.100";
/// The lab has Debian's etcd for a stand-in. A user's machine has neither its user nor its folder.
pub const REMOVE_USER_ETCD: &str = "userdel etcd && rm -r /var/lib/etcd";

const ADDON: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: { name: notes }\ndata: { owner: shop }\n";

/// A bare machine with two data disks. [`INIT`] names the first three.
pub fn machine(number: u8, system: System) -> NodeSpec {
    let address = Ipv4Addr::new(10, 99, 0, 10 + number);
    let bare = NodeSpec::new(&format!("node{number}"), address);
    bare.like(system).role("storage").role("second-disk")
}

/// What the installer of the system does, and the lab does not.
pub fn set_up(machine: &Node<'_>, name: &str) -> Result<()> {
    let line = format!(
        "echo {name} >/etc/hostname && hostname {name} && echo 127.0.1.1 {name} >>/etc/hosts && {REMOVE_USER_ETCD}"
    );
    machine.sh(&line).map(drop)
}

/// Changes in the file of [`INIT`] only what the lab cannot offer. `kubeadm`: the lines instead of its version.
pub fn fit(text: &str, kubeadm: &str) -> Result<String> {
    let newest = text.lines().find(|it| it.starts_with("    version: "));
    let version = format!("{kubeadm}    mirrors: {{ _default: [\"http://10.99.0.1:5000\"] }}");
    [
        (newest.context("no version")?, version.as_str()),
        ("metrics: true", "metrics: false"),
        ("  routes:\n", "  routes:\n    policies: false\n"),
        (
            "use: traefik\n",
            "use: traefik\n  traefik: { image: 'traefik:v3.7.1' }\n",
        ),
        (
            "relax: []",
            "relax: [cpu, memory, disk-size, os, time-sync, cgroups]",
        ),
    ]
    .into_iter()
    .try_fold(text.to_owned(), |text, (from, to)| {
        ensure!(text.contains(from), "the file of `init` has no {from:?}");
        Ok(text.replacen(from, to, 1))
    })
}

/// Gives the file of [`INIT`] the old version, a backup and an add-on.
pub fn complete(file: &Path) -> Result<()> {
    let version = format!("    version: {OLD_VERSION}\n");
    let text = fit(&fs::read_to_string(file)?, &version)?;
    fs::write(file.with_file_name("notes.yaml"), ADDON)?;
    let addons = "addons: [{ name: notes, manifest: notes.yaml }]\n";
    Ok(fs::write(file, text + backups::SECTION + addons)?)
}
