//! Connects to nodes from the operator's machine, which they do not trust.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{World, wait_until};
use arcus_tests::Checkout;

const ANSWER: Duration = Duration::from_secs(5);
const LIMIT: Duration = Duration::from_secs(120);

fn attempt(world: &World, address: Ipv4Addr, port: u16) -> Result<std::io::Result<TcpStream>> {
    world.in_network(|| TcpStream::connect_timeout(&(address, port).into(), ANSWER))
}

pub fn connect(world: &World, address: Ipv4Addr, port: u16) -> Result<TcpStream> {
    attempt(world, address, port)?.with_context(|| format!("connecting to {address}:{port}"))
}

/// Each port must answer, or refuse at once.
pub fn expect(world: &World, address: Ipv4Addr, ports: &[u16], is_open: bool) -> Result<()> {
    for &port in ports {
        if is_open {
            let answers = || Ok(attempt(world, address, port)?.is_ok());
            wait_until(&format!("an answer of {address}:{port}"), LIMIT, answers)?;
        } else {
            let error = attempt(world, address, port)?.err().map(|it| it.kind());
            ensure!(
                error == Some(ErrorKind::ConnectionRefused),
                "{address}:{port}: {error:?}"
            );
        }
    }
    Ok(())
}

/// `verify` has tried it on every node.
pub fn is_verified(checkout: &Checkout<'_>) -> Result<()> {
    let verified = checkout.json(&["verify", "--only", "machines"], 0, LIMIT)?;
    let checks = verified["checks"].as_array().into_iter().flatten();
    let mut checks = Vec::from_iter(checks.filter(|it| it["id"] == "table"));
    // A node that has only the storage has its ports in the storage's table.
    checks.retain(|it| {
        !it["node"]
            .as_str()
            .is_some_and(|it| it.starts_with("storage"))
    });
    let has_tried = |it: &&serde_json::Value| {
        (it["detail"].as_str()).is_some_and(|it| it.ends_with("cannot connect"))
    };
    ensure!(
        !checks.is_empty() && checks.iter().all(has_tried),
        "{checks:#?}"
    );
    Ok(())
}
