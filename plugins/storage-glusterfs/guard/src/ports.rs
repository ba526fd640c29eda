//! The table of nftables. It exists only while a brick must not be used.

use std::io::Write as _;
use std::net::Ipv4Addr;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::BRICK_PORTS;

const TABLE: &str = "inet arcus_bricks";

pub fn are_closed() -> Result<bool> {
    let listed = Command::new("nft")
        .args(["list", "chain", TABLE, "input"])
        .output();
    Ok(listed.context("cannot run nft")?.status.success())
}

/// `closed`: no client reaches this node's bricks. `shut_out`: this node's clients do not reach the bricks there.
pub fn set(closed: bool, shut_out: &[Ipv4Addr]) -> Result<()> {
    // Outgoing connections have their own ports in the same range.
    let (first, last) = BRICK_PORTS;
    let refuse = format!("tcp dport {first}-{last} ct direction original reject with tcp reset");
    let chain = |hook: &str, rule: &str| {
        format!(
            "table {TABLE} {{ chain {hook} {{ type filter hook {hook} priority -20; {rule}; }}; }}\n"
        )
    };
    let mut script = format!("table {TABLE}\ndelete table {TABLE}\n");
    script.extend(closed.then(|| chain("input", &refuse)));
    script.extend((shut_out.iter()).map(|it| chain("output", &format!("ip daddr {it} {refuse}"))));
    let nft = Command::new("nft")
        .args(["-f", "-"])
        .stdin(Stdio::piped())
        .spawn();
    let mut nft = nft.context("cannot run nft")?;
    (nft.stdin.take().context("nft has no input")?).write_all(script.as_bytes())?;
    ensure!(nft.wait()?.success(), "nft has refused the table {TABLE}");
    Ok(())
}
