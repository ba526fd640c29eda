//! Machines that others already use. What they have there must continue.

use anyhow::{Result, ensure};
use arcus_lab::{Node, World, wait_until};
use arcus_tests::{Checkout, Scenes};

use super::LIMIT;
use super::files::GATEWAY;

/// The address of another team.
const THEIRS: &str = "10.97.0.50";
const FOLDER: &str = "/etc/keepalived";

pub fn play(world: &World, scenes: &mut Scenes) {
    scenes.play("keepalived also serves another team's address", || {
        added(world, "keepalived.conf")
    });
    scenes.play("the same, and it reads another file", || {
        added(world, "lb.conf")
    });
    scenes.play("one instance has both addresses", || replaced(world));
}

/// Writes a file on a node.
fn write(node: &Node<'_>, path: &str, text: &str) -> Result<()> {
    let text = text.replace('\n', "\\n");
    node.sh(&format!(
        "mkdir -p \"$(dirname {path})\" && printf '{text}' >{path}"
    ))
    .map(drop)
}

/// A VRRP instance with these addresses.
fn instance(addresses: &[&str]) -> String {
    let addresses: String = addresses
        .iter()
        .map(|address| format!("    {address}/24 dev eth0\n"))
        .collect();
    format!(
        "vrrp_instance theirs {{\n  state MASTER\n  interface eth0\n  virtual_router_id 51\n  priority 200\n  advert_int 1\n  \
         virtual_ipaddress {{\n{addresses}  }}\n}}\n"
    )
}

fn has(node: &Node<'_>, address: &str) -> Result<bool> {
    Ok(node
        .sh("ip -4 addr show eth0")?
        .contains(&format!(" {address}/")))
}

/// Starts keepalived on a node, and waits until it has the other team's address.
fn start(node: &Node<'_>) -> Result<()> {
    node.sh("systemctl restart keepalived")?;
    wait_until("the other team's address", LIMIT, || has(node, THEIRS)).map(drop)
}

/// Arcus adds its address to their configuration, without a question and without an interruption.
fn added(world: &World, main: &str) -> Result<()> {
    let checkout = Checkout::from_text(world, GATEWAY)?;
    let (one, two) = (world.node("one")?, world.node("two")?);
    two.sh("apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq -y install keepalived >/dev/null 2>&1")?;
    // Debian's unit starts only if this file has content, also if keepalived reads another one.
    write(
        &two,
        &format!("{FOLDER}/keepalived.conf"),
        "# see the others\n",
    )?;
    let main = format!("{FOLDER}/{main}");
    write(&two, &main, "include conf.d/*.conf\n")?;
    write(
        &two,
        "/etc/default/keepalived",
        &format!("DAEMON_ARGS=\"-f {main}\"\n"),
    )?;
    write(
        &two,
        &format!("{FOLDER}/conf.d/theirs.conf"),
        &instance(&[THEIRS]),
    )?;
    start(&two)?;
    checkout.converged(&[], LIMIT)?;
    ensure!(has(&two, THEIRS)?, "the other team's address is gone");
    ensure!(has(&one, "10.97.0.100")?, "the gateway has no address");
    // Arcus's instance can take over.
    one.sh("systemctl stop keepalived")?;
    wait_until("the other gateway to have the address", LIMIT, || {
        has(&two, "10.97.0.100")
    })?;
    one.sh("systemctl start keepalived")?;
    ensure!(has(&two, THEIRS)?, "the other team's address is gone");
    two.sh(&format!(
        "systemctl stop keepalived; rm -r {FOLDER}/* /etc/default/keepalived"
    ))
    .map(drop)
}

/// Their instance must go. The plan names their address, and needs consent for it.
fn replaced(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, GATEWAY)?;
    let two = world.node("two")?;
    write(
        &two,
        &format!("{FOLDER}/keepalived.conf"),
        &instance(&[THEIRS, "10.97.0.100"]),
    )?;
    start(&two)?;
    let risk = format!("replace:{THEIRS}");
    let plan = checkout.json(&["plan"], 0, LIMIT)?;
    let risks = plan["risks"].as_array().cloned().unwrap_or_default();
    ensure!(risks.iter().any(|one| *one == risk), "{risks:?}");
    let refused = checkout
        .run(
            &["-o", "json", "apply", "--yes", "--accept", "outage"],
            LIMIT,
        )?
        .code(2)?;
    ensure!(
        refused.json()?.to_string().contains(&risk),
        "{}",
        refused.stdout
    );
    ensure!(has(&two, THEIRS)?, "the address is gone without consent");
    checkout.converged(&["--accept", "outage", "--accept", &risk], LIMIT)?;
    ensure!(!has(&two, THEIRS)?, "the replaced instance still runs");
    Ok(())
}
