//! Services whose ports are taken at the virtual address get further addresses.

use std::net::Ipv4Addr;

use anyhow::{Result, ensure};
use arcus_lab::users::{ADDRESS, Users};
use arcus_lab::wait_until;
use arcus_tests::Checkout;

use super::LIMIT;

fn address(users: &Users<'_>, service: &str, wanted: &str) -> Result<()> {
    let words =
        format!("get service {service} -o 'jsonpath={{.status.loadBalancer.ingress[*].ip}}'");
    users.until(&words, |it| it == wanted).map(drop)
}

/// The machine for backups is no part of the cluster.
fn answers(users: &Users<'_>, address: &str) -> Result<()> {
    let (outside, get) = (
        users.world.node("backups")?,
        format!("curl -sf -m 2 http://{address}"),
    );
    wait_until(&get, users.limit, || {
        Ok(outside.sh(&get).is_ok_and(|it| it == "shop\n"))
    })
    .map(drop)
}

/// Needs the ordinary application.
pub fn serve_port_80(users: &Users<'_>, checkout: &Checkout<'_>) -> Result<()> {
    for name in ["first", "second"] {
        users.node.kubectl(&format!(
            "expose deployment shop --name {name} --type LoadBalancer --port 80 --target-port 8080"
        ))?;
        users.until("get events", |all| all.contains(&format!("service/{name}")))?;
    }
    let text = checkout.text()?;
    let with = |range: &str| {
        checkout.write(&text.replace("agent:\n", &format!("agent:\n  addresses: {range}\n")))
    };
    for (range, code) in [
        ("10.99.0.8-10.99.0.10", "vip.taken"),
        ("10.98.0.1", "vip.other-network"),
    ] {
        with(range)?;
        checkout.run(&["plan"], LIMIT)?.says(code)?;
    }
    with("10.99.0.101-10.99.0.102")?;
    checkout.converged(&[], LIMIT)?;
    address(users, "first", "10.99.0.101")?;
    address(users, "second", "10.99.0.102")?;
    answers(users, "10.99.0.101")?;
    with("[10.99.0.102, 10.99.0.103]")?;
    let asked = checkout.run(&["apply", "--yes"], LIMIT)?.code(2)?;
    asked.says("default/first (10.99.0.101)")?;
    checkout.converged(&["--accept", "outage"], LIMIT)?;
    address(users, "first", "10.99.0.103")?;
    address(users, "second", "10.99.0.102")?;

    let holder = users.world.holder(ADDRESS)?;
    holder.sh("systemctl stop keepalived")?;
    let moved = answers(users, "10.99.0.102")
        .and_then(|()| users.world.holder(Ipv4Addr::new(10, 99, 0, 103)));
    holder.sh("systemctl start keepalived")?;
    ensure!(moved?.name() != holder.name(), "the address has not moved");
    Ok(())
}
