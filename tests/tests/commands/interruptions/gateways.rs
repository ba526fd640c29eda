//! Compares keepalived's running configuration with its file. They differ between the write and the restart.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{Node, World, wait_until};

/// Advertisement intervals of one gateway, in milliseconds.
#[derive(Debug)]
pub struct Intervals {
    /// In the running process.
    pub runs: u32,
    /// In the configuration file.
    pub written: u32,
}

/// The cluster file with another advertisement interval.
pub fn with_advert(text: &str, ms: u32) -> Result<String> {
    let (before, after) = text
        .split_once("    vip: 10.99.0.100/24\n")
        .context("the file has another address")?;
    let rest = match after.strip_prefix("    advert: ") {
        Some(old) => old.split_once('\n').context("the file ends early")?.1,
        None => after,
    };
    Ok(format!(
        "{before}    vip: 10.99.0.100/24\n    advert: {ms}ms\n{rest}"
    ))
}

/// The intervals of these gateways.
pub fn seen(world: &World, nodes: &[&str]) -> Result<Vec<Intervals>> {
    nodes
        .iter()
        .map(|name| intervals(&world.node(name)?))
        .collect()
}

/// Identifies the running process of keepalived on each node.
pub fn starts(world: &World, nodes: &[&str]) -> Result<Vec<String>> {
    nodes.iter().map(|name| world.node(name)?.sh("systemctl show -p InvocationID -p ExecMainPID keepalived.service; stat -c %y /etc/keepalived/keepalived.conf")).collect()
}

fn intervals(node: &Node<'_>) -> Result<Intervals> {
    let file = node.sh("cat /etc/keepalived/keepalived.conf")?;
    let written = file
        .lines()
        .find_map(|line| line.trim().strip_prefix("advert_int "))
        .context("the file has no interval")?;
    let written: f64 = written.trim().parse()?;
    Ok(Intervals {
        runs: runs(node)?,
        written: (written * 1000.0).round() as u32,
    })
}

/// keepalived writes its running configuration to a file when it gets the signal USR1.
fn runs(node: &Node<'_>) -> Result<u32> {
    let mut interval = None;
    node.sh(
        "rm -f /tmp/keepalived.data; systemctl kill -s USR1 --kill-who=main keepalived.service",
    )?;
    wait_until(
        "keepalived's running configuration",
        Duration::from_secs(10),
        || {
            let data = node.sh("cat /tmp/keepalived.data 2> /dev/null || true")?;
            interval = data.lines().find_map(|line| {
                line.trim()
                    .strip_prefix("Advert interval = ")
                    .map(str::to_owned)
            });
            Ok(interval.is_some())
        },
    )
    .with_context(|| format!("on {}", node.name()))?;
    let interval = interval.context("no interval")?;
    let (number, unit) = interval.split_once(' ').context("no unit")?;
    ensure!(unit.starts_with("milli"), "unexpected unit {unit}");
    Ok(number.parse()?)
}
