//! Other machines reach only what is public. The operator's machine is such a machine.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::users::ADDRESS;
use arcus_lab::{Node, World};
use arcus_tests::Checkout;

use super::SOON;
use crate::machines::outside::{self, expect};

/// Counts the packets of this test that have passed Arcus's table. Real ones are longer.
const COUNTERS: &str = "nft -f - <<'END'
table inet test {
  chain input {
    type filter hook input priority 0;
    udp dport 4789 udp length 9 counter
    ip protocol 112 ip length 22 counter
  }
}
END";
/// Sends two bytes of VRRP with a router id. keepalived ignores them.
const VRRP: &str = "socket(S, 2, 3, 112) && send(S, pack('CC', 0, $ARGV[1]), 0, \
    pack('SnC4x8', 2, 0, split /\\./, $ARGV[0])) or die $!";

/// The application `shop`, which must run.
struct Shop<'w> {
    node: Node<'w>,
    pod: String,
    service: String,
    node_port: u16,
}

impl<'w> Shop<'w> {
    /// Also gives the operator's machine routes to its pod and its ClusterIP.
    fn with_routes(world: &'w World) -> Result<Self> {
        let fields = "{.items[0].spec.nodeName} {.items[0].status.podIP}";
        let leader = world.node("k1")?;
        let pod = leader.kubectl(&format!("get pods -l app=shop -o jsonpath='{fields}'"))?;
        let service = "get service shop -o jsonpath='{.spec.clusterIP} {.spec.ports[0].nodePort}'";
        let service = leader.kubectl(service)?;
        let (node, pod) = pod.split_once(' ').context("no pod")?;
        let (service, node_port) = service.split_once(' ').context("no Service")?;
        let node = world.node(node)?;
        for to in [pod, service] {
            let route = ["route", "replace", to, "via", &node.address().to_string()];
            ensure!(world.operator("ip").args(route).status()?.success());
        }
        Ok(Self {
            node,
            pod: pod.into(),
            service: service.into(),
            node_port: node_port.parse()?,
        })
    }

    fn expect(&self, world: &World, is_open: bool) -> Result<()> {
        expect(world, self.pod.parse()?, &[8080], is_open)?;
        expect(world, self.service.parse()?, &[8080], is_open)
    }
}

pub fn only_public_ports_are_open(world: &World) -> Result<()> {
    let shop = Shop::with_routes(world)?;
    let (node, address) = (&shop.node, shop.node.address());
    node.sh("systemd-run --quiet --unit other busybox httpd -f -p 8000")?;
    expect(
        world,
        address,
        &[22, 80, 6443, 10256, shop.node_port, 8000],
        true,
    )?;
    node.sh("systemctl stop other")?;
    expect(world, ADDRESS, &[80, 443, 6443, 8080], true)?;
    for address in [address, ADDRESS] {
        expect(
            world,
            address,
            &[2379, 2380, 9471, 9472, 10250, 24007],
            false,
        )?;
    }
    shop.expect(world, false)?;
    // Without the table, the same connections arrive.
    node.sh("systemctl stop arcus-close-storage")?;
    let open = (shop.expect(world, true)).and(expect(world, address, &[2379, 9472, 10250], true));
    node.sh("systemctl start arcus-close-storage")?;
    open
}

pub fn only_nodes_use_tunnels_and_vrrp(world: &World) -> Result<()> {
    let shop = Shop::with_routes(world)?;
    let other = world.node(if shop.node.name() == "k1" { "k2" } else { "k1" })?;
    let pod = "$(grep -lsxz 'HOSTNAME=shop-.*' /proc/[0-9]*/environ | head -n 1 | cut -d / -f 3)";
    let id = other.sh("sed -n 's/ *virtual_router_id //p' /etc/keepalived/keepalived.conf")?;
    let id: u8 = id.trim().parse()?;
    for (target, peer) in [(&shop.node, &other), (&other, &shop.node)] {
        let address = target.address().to_string();
        let udp = format!("printf x >/dev/udp/{address}/4789");
        let from_outside = |program: &str, words: &[&str]| {
            ensure!(world.operator(program).args(words).status()?.success());
            Ok(())
        };
        let arrived = || {
            std::thread::sleep(Duration::from_millis(200));
            target.sh("nft list table inet test | grep -o 'packets [0-9]*' | xargs")
        };
        target.sh(COUNTERS)?;
        from_outside("bash", &["-c", &udp])?;
        from_outside("perl", &["-e", VRRP, &address, &id.to_string()])?;
        shop.node
            .sh(&format!("nsenter --net -t {pod} bash -c '{udp}'"))?;
        let refused = arrived()?;
        // A node's packet, and the router id of another cluster.
        peer.exec(["bash", "-c", &udp])?.ok()?;
        from_outside("perl", &["-e", VRRP, &address, &(id % 255 + 1).to_string()])?;
        let allowed = arrived()?;
        target.sh("nft delete table inet test")?;
        ensure!(
            refused.trim() == "packets 0 packets 0",
            "{address}: {refused}"
        );
        ensure!(
            allowed.trim() == "packets 1 packets 1",
            "{address}: {allowed}"
        );
    }
    Ok(())
}

pub fn the_list_opens_all_but_the_storage(world: &World, checkout: &Checkout<'_>) -> Result<()> {
    let shop = Shop::with_routes(world)?;
    let (address, operator) = (shop.node.address(), world.operator_address()?);
    let apply = ["apply", "--yes", "--only", "machines"];
    let text = checkout.text()?;
    checkout.write(&format!("{text}\nmachines: {{ trusted: [{operator}] }}\n"))?;
    checkout.run(&apply, SOON)?.code(0)?;
    shop.expect(world, true)?;
    expect(world, address, &[24007], false)?;

    let connections = [
        outside::connect(world, address, 10250)?,
        outside::connect(world, shop.service.parse()?, 8080)?,
    ];
    checkout.write(&text)?;
    let refusal = checkout
        .run(&[&apply[..], &["-v"]].concat(), SOON)?
        .code(2)?;
    refusal.says(&format!("{operator} is connected to"))?;
    drop(connections);
    checkout
        .run(&[&apply[..], &["--accept", "outage"]].concat(), SOON)?
        .code(0)?;
    shop.expect(world, false)?;
    outside::is_verified(checkout)
}
