//! A machine with its own kernel loses its power, and with it all that was not on its disk.

use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::NodeSpec;
use arcus_tests::Checkout;
use arcus_tests::uml::{Image, Machines};

const ADDRESS: &str = "10.95.0.11";
const LIMIT: Duration = Duration::from_secs(600);
const APPLY: &[&str] = &["apply", "--yes", "--no-verify"];

/// It has a package, files, a service, and a generated secret.
const FILE: &str = "\
cluster: { name: power, id: 2d7c5e18-9a40-4b63-8f1e-7c3a0b9d6e52 }
ssh: { user: root }
nodes:
  - { name: g1, address: 10.95.0.11, roles: [control-plane, gateway] }
gateway: { use: keepalived, keepalived: { vip: 10.95.0.100/24 } }
preflight: { relax: [cpu, memory, disk-size, os, time-sync, gateway-count] }
";

/// The kernel would otherwise write changes back after 30 s, which a slow apply can take.
const NO_WRITEBACK: &str = "sync && sysctl -q -w vm.dirty_writeback_centisecs=0 vm.dirty_background_ratio=90 vm.dirty_ratio=95";
const STORED: &str = "cd /var/lib/arcus/* && sha256sum epoch format installed /etc/keepalived/keepalived.conf \
    $(find written secrets -type f 2>/dev/null | sort) && systemctl is-enabled keepalived && dpkg --verify keepalived \
    && dpkg-query -W -f '${db:Status-Status}' keepalived";

#[test]
#[ignore = "needs root and time: cargo xtask test --long power"]
fn what_an_apply_reports_as_done_survives_a_power_loss() -> Result<()> {
    let image = Image::ensure()?;
    // The lab needs one container for its network.
    let none = NodeSpec::new("none", [10, 95, 0, 250].into());
    let world = arcus_tests::bare(&[none], |options| options)?;
    let mut machines = Machines::new(&world, &image);
    machines.boot("g1", ADDRESS)?;
    machines.wait(&[ADDRESS])?;
    let checkout = Checkout::from_text(&world, FILE)?;

    machines.sh(ADDRESS, NO_WRITEBACK, LIMIT)?;
    checkout.run(APPLY, LIMIT)?.code(0)?;
    let before = machines.sh(ADDRESS, STORED, LIMIT)?;
    machines.sh(ADDRESS, "echo lost > /root/not-synced", LIMIT)?;
    machines.lose_power("g1", ADDRESS)?;
    machines.sh(ADDRESS, "[ ! -s /root/not-synced ]", LIMIT)?;
    let after = machines.sh(ADDRESS, STORED, LIMIT)?;
    ensure!(before == after, "before:\n{before}\nafter:\n{after}");
    checkout.nothing_is_left("after the power loss", LIMIT)?;

    drop(checkout);
    let children = machines.into_children();
    world.stop()?;
    for mut child in children {
        child.wait()?;
    }
    Ok(())
}
