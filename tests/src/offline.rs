//! Nodes without repositories, and the connected machine that makes their bundle.

use std::fs::File;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use arcus_lab::Node;

use crate::Checkout;

/// Takes the repositories and the registry away from a node.
///
/// # Errors
/// These functions fail if a command does.
pub fn disconnect(node: &Node<'_>) -> Result<()> {
    node.sh(
        "if [ -d /etc/apt ]; then echo 'deb https://pkgs.k8s.io/debian bookworm main' > /etc/apt/sources.list; fi && rm -rf /srv/yum && \
         for port in 443 5000; do ip rule add to 10.99.0.1 ipproto tcp dport $port prohibit; done",
    )
    .map(drop)
}

/// Copies Arcus and the operator's files to this machine, runs `script` there, and fetches `cluster.bundle`.
///
/// # Errors
/// As [`disconnect`].
pub fn bundle(connected: &Node<'_>, checkout: &Checkout<'_>, script: &str) -> Result<String> {
    let transfer = |line: &str, from: Stdio, to: Stdio| {
        let mut command = connected.command("sh")?;
        let status = command.args(["-c", line]).stdin(from).stdout(to).status()?;
        ensure!(status.success(), "{line}: {status}");
        Ok(())
    };
    let mut archive = Command::new("tar");
    let mut archive = archive
        .args(["-c", "--exclude=.arcus", "."])
        .current_dir(checkout.folder())
        .stdout(Stdio::piped())
        .spawn()?;
    transfer(
        "mkdir -p /root/site && tar -x -C /root/site",
        archive.stdout.take().context("no pipe")?.into(),
        Stdio::null(),
    )?;
    archive.wait()?;
    transfer(
        "cat > /root/site/arcus",
        File::open(crate::arcus()?)?.into(),
        Stdio::null(),
    )?;
    let said = connected.sh(&format!(
        "cd /root/site && chmod +x arcus && export HOME=/root && {{ {script}; }} 2>&1"
    ))?;
    let fetched = File::create(checkout.folder().join("cluster.bundle"))?;
    transfer(
        "cat /root/site/cluster.bundle",
        Stdio::null(),
        fetched.into(),
    )?;
    Ok(said)
}
