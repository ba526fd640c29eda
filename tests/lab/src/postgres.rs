//! Debian's PostgreSQL on a node.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::Node;

const PACKAGES: [&str; 3] = ["postgresql-15", "postgresql-client-15", "libpq5"];
/// The folder with its programs.
pub const BIN: &str = "/usr/lib/postgresql/15/bin";

/// The lab's repository lacks the packages, so this machine downloads them.
pub fn install(nodes: &[Node<'_>]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut download = Command::new("apt-get");
    download.args(["-qq", "download"]).args(PACKAGES);
    let output = download.current_dir(&folder).output()?;
    ensure!(output.status.success(), "{download:?}: {output:?}");
    for package in fs::read_dir(&folder)? {
        let package = package?.path();
        for node in nodes {
            fs::copy(&package, node.path("/root/next.deb")?)?;
            node.sh("dpkg-deb --extract /root/next.deb /")?;
        }
    }
    Ok(())
}
