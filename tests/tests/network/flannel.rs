//! flannel on five nodes in one segment, from bare machines to packets between pods. Conflicts are refused before any
//! change, and `verify` finds every fault, even if the platform does not.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{World, nodes_of, wait_until};
use arcus_tests::{Allowed, Checkout, Picture, bare, root, staged, unexplained};
use serde_json::Value;

const PLUGIN: &str = "network-flannel";
/// Time limit for an apply.
const LIMIT: Duration = Duration::from_secs(400);
/// Time limit for other commands.
const LOOK: Duration = Duration::from_secs(120);

#[test]
#[ignore = "needs root and time: cargo xtask test --long rainbond-5"]
fn flannel_connects_pods_of_different_nodes() -> Result<()> {
    let file = root().join("examples/rainbond-5/flannel/cluster.yaml");
    let world = bare(&nodes_of(&file)?, |options| options)?;
    let flannel = Flannel {
        world: &world,
        operator: Checkout::new(&world, &file)?,
    };
    staged(
        &flannel,
        &[
            (
                "MidoNet is refused on bare nodes, with all missing parts",
                Flannel::midonet_is_refused,
            ),
            (
                "a node behind a gateway is refused",
                Flannel::gateway_between_nodes_is_refused,
            ),
            ("apply and verify", Flannel::applied_and_verified),
            (
                "pods of different nodes reach each other",
                Flannel::pods_answer_each_other,
            ),
            ("a change to Calico is refused", Flannel::calico_is_refused),
            ("verify finds every fault", Flannel::every_fault_is_found),
            ("the cluster recovers", Flannel::recovered),
            (
                "a compute node keeps its subnet after a power loss",
                Flannel::power_loss,
            ),
        ],
    )?;
    world.stop()
}

/// Paths where a change by Arcus would appear. Logs change all the time.
const COMPARED: [&str; 5] = [
    "file /etc/",
    "file /opt/",
    "file /usr/",
    "file /var/lib/arcus",
    "file /data",
];

/// Files that change without Arcus.
const ALLOWED: [Allowed; 3] = [
    Allowed {
        what: "file /opt/rainbond/data/etcd/member/snap/*",
        why: "each node's agent reports to etcd every few seconds",
    },
    Allowed {
        what: "file /opt/rainbond/data/etcd/member/wal/*",
        why: "each node's agent reports to etcd every few seconds",
    },
    Allowed {
        what: "file /data/brick/.glusterfs/health_check",
        why: "GlusterFS tests the disk twice a minute",
    },
];

/// The cluster and its operator.
struct Flannel<'w> {
    world: &'w World,
    operator: Checkout<'w>,
}

impl Flannel<'_> {
    fn sh(&self, node: &str, line: &str) -> Result<String> {
        self.world.node(node)?.sh(line)
    }

    /// Runs an apply that must be refused with these messages, and must change no files on the nodes.
    fn refused(&self, says: &[&str]) -> Result<()> {
        let before = Picture::of_files(self.world)?;
        let mut ended = self.operator.run(&["apply", "--yes"], LIMIT)?.code(3)?;
        for words in says {
            ended = ended.says(words)?;
        }
        let mut changed = unexplained(
            before.differences(&Picture::of_files(self.world)?),
            &[],
            &ALLOWED,
        );
        changed.retain(|one| COMPARED.iter().any(|top| one.what.starts_with(top)));
        ensure!(
            changed.is_empty(),
            "the refused apply changed {}",
            changed
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("\n")
        );
        Ok(())
    }

    /// Runs `act` with a changed cluster file.
    fn with_file(
        &self,
        change: impl FnOnce(&Checkout<'_>) -> Result<()>,
        act: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let text = self.operator.text()?;
        change(&self.operator)?;
        let done = act();
        self.operator.write(&text)?;
        done
    }

    fn midonet_is_refused(&self) -> Result<()> {
        let words = "  use: midonet\n  midonet:\n    zookeeper: [10.99.0.11, 10.99.0.12, 10.99.0.13]\n    api: http://10.99.0.11:8080/midonet-api\n";
        let ask = |operator: &Checkout<'_>| {
            operator.replace(
                "  use: flannel\n  flannel:\n    pods: 10.244.0.0/16\n",
                words,
            )
        };
        self.with_file(ask, || {
            self.operator
                .run(&["validate"], LOOK)?
                .code(3)?
                .says("cluster.node-count")?
                .says("give `network` to 2 nodes")?;
            for node in [
                "{ name: compute01, address: 10.99.0.21",
                "{ name: compute02, address: 10.99.0.22",
            ] {
                self.operator.replace(
                    &format!("{node}, roles: [compute] }}"),
                    &format!("{node}, roles: [compute, network] }}"),
                )?;
            }
            self.operator
                .run(&["validate"], LOOK)?
                .code(3)?
                .says("midonet cannot run beside it")?;
            self.refused(&["rainbond.network", "midonet cannot run beside it"])?;
            // Without the platform, the plan lists the missing parts.
            self.operator.replace(
                "platform:\n  use: rainbond-5\n  rainbond-5:\n    version: \"5.1\"\n",
                "",
            )?;
            self.refused(&[
                "manage01, manage02, manage03, compute01, compute02: there is no midolman.service",
                "there is no /etc/cni/net.d/10-midonet.conf",
                "10.99.0.11:2181 refuses connections",
                "10.99.0.11:8080 refuses connections",
            ])
        })
    }

    /// The nodes share a subnet, but a route leads through another machine.
    fn gateway_between_nodes_is_refused(&self) -> Result<()> {
        self.sh("compute02", "ip route add 10.99.0.21/32 via 10.99.0.11")?;
        // The other nodes could be applied, so only plan.
        let refused = self.operator.run(&["plan"], LIMIT).and_then(|ended| {
            ended
                .code(3)?
                .says("flannel.not-one-segment")?
                .says("compute02 reaches compute01 through 10.99.0.11, not directly")
                .map(drop)
        });
        self.sh("compute02", "ip route del 10.99.0.21/32")?;
        refused
    }

    fn applied_and_verified(&self) -> Result<()> {
        self.operator.applied(&[], 2 * LIMIT)?;
        let verified = self.operator.json(&["verify"], 0, LIMIT)?;
        for (plugin, id, node) in [
            ("platform-rainbond-5", "network", None),
            (PLUGIN, "config", None),
            (PLUGIN, "leases", None),
            (PLUGIN, "routes", Some("manage03")),
            (PLUGIN, "pods", Some("compute01")),
        ] {
            ensure!(
                result(&verified, plugin, id, node)?.0 == "passed",
                "{id} on {node:?}: {verified:#}"
            );
        }
        self.operator
            .nothing_is_left("applied and verified", LOOK)?;
        self.operator.forget()?;
        self.operator.nothing_is_left("without any memory", LOOK)
    }

    /// Address of the newest pod of a compute node.
    fn pod(&self, node: &str) -> Result<String> {
        Ok(self
            .sh(node, "cat /var/lib/cni/networks/cbr0/last_reserved_ip.0")?
            .trim()
            .to_owned())
    }

    fn pods_answer_each_other(&self) -> Result<()> {
        for (from, to) in [("compute01", "compute02"), ("compute02", "compute01")] {
            let address = self.pod(to)?;
            self.sh(
                from,
                &format!("ip netns exec standin-pod ping -n -c 1 -W 3 {address}"),
            )?;
            // The packets must use the other node directly, without a tunnel.
            let way = self.sh(from, &format!("ip route get {address}"))?;
            let hop = self.world.node(to)?.address();
            ensure!(
                way.contains(&format!("via {hop} dev eth0")),
                "the route from {from} to {address} is {way}"
            );
        }
        Ok(())
    }

    fn calico_is_refused(&self) -> Result<()> {
        let ask = |operator: &Checkout<'_>| {
            operator.replace("  use: flannel\n  flannel:\n", "  use: calico\n  calico:\n")
        };
        self.with_file(ask, || {
            self.refused(&[
                "calico.other-network",
                "manage01 has flannel, but the cluster file selects calico",
                "flannel.service runs",
            ])
        })
    }

    fn every_fault_is_found(&self) -> Result<()> {
        // While flannel starts, failed checks would be pending.
        let age = "test $(($(cut -d. -f1 /proc/uptime) - $(systemctl show -p ActiveEnterTimestampMonotonic --value flannel) / 1000000)) -gt 60";
        for node in ["manage02", "manage03"] {
            wait_until(
                "flannel to finish its start",
                Duration::from_secs(90),
                || Ok(self.sh(node, age).is_ok()),
            )?;
        }
        // A suspended process still counts as running, so the platform notices nothing, and nobody restores the route.
        self.sh("manage03", "systemctl kill -s STOP flannel && ip route del $(ip route | sed -n 's/^\\(10.244[^ ]*\\) via 10.99.0.21 .*/\\1/p')")?;
        self.sh("manage02", "rm /run/flannel/subnet.env")?;
        self.sh("compute01", "mv /opt/rainbond/etc/cni/10-flannel.conflist /root/ && ip addr del $(ip -o -4 addr show cni0 | awk '{ print $4 }') dev cni0")?;
        self.sh("compute02", "sysctl -qw net.ipv4.ip_forward=0")?;
        self.config("vxlan")?;
        let verified = self.operator.json(&["verify"], 6, LIMIT)?;
        for (id, node, wanted, says) in [
            ("config", None, "failed", "the backend is vxlan"),
            (
                "routes",
                Some("manage03"),
                "failed",
                "no route to compute01",
            ),
            (
                "subnet",
                Some("manage02"),
                "failed",
                "there is no /run/flannel/subnet.env",
            ),
            ("subnets", None, "unknown", "4 of 5"),
            (
                "routes",
                Some("manage01"),
                "unknown",
                "the subnet of manage02 is unknown",
            ),
            ("cni", Some("compute01"), "failed", "10-flannel.conflist"),
            // A new bridge looks the same, so `verify` waits. It does not pass.
            ("bridge", Some("compute01"), "pending", "no IPv4 address"),
            ("forward", Some("compute02"), "failed", "is off"),
            (
                "pods",
                Some("manage01"),
                "failed",
                "on compute02, although they answer",
            ),
            (
                "pods",
                Some("manage03"),
                "failed",
                "on compute02, although they answer",
            ),
            ("running", Some("manage03"), "passed", ""),
        ] {
            let (found, detail) = result(&verified, PLUGIN, id, node)?;
            ensure!(
                found == wanted && detail.contains(says),
                "{id} on {node:?} is {found}: {detail}"
            );
        }
        let (status, detail) = result(&verified, "platform-rainbond-5", "cluster-status", None)?;
        ensure!(
            status == "passed",
            "the platform noticed a fault, so this test proves less: {detail}"
        );
        Ok(())
    }

    fn config(&self, backend: &str) -> Result<()> {
        let value = format!(
            r#"{{"Network":"10.244.0.0/16", "SubnetLen": 24, "Backend": {{"Type": "{backend}"}}}}"#
        );
        let put = format!(
            "curl -fsS -X PUT --data-urlencode 'value={value}' http://127.0.0.1:2379/v2/keys/kubernetes/network/config"
        );
        self.sh("manage01", &put).map(drop)
    }

    fn recovered(&self) -> Result<()> {
        self.config("host-gw")?;
        self.sh("manage03", "systemctl kill -s CONT flannel")?;
        self.sh("manage02", "systemctl restart flannel")?;
        self.sh(
            "compute01",
            "mv /root/10-flannel.conflist /opt/rainbond/etc/cni/ && systemctl restart standin-pod",
        )?;
        // Only forwarding belongs to the plugin; apply corrects it.
        let left = self.operator.planned(LOOK)?;
        ensure!(
            left.0.len() == 1 && left.1.is_empty(),
            "the plan should have one step: {left:#?}"
        );
        self.operator
            .run(&["apply", "--yes", "--no-verify"], LIMIT)?
            .code(0)?;
        ensure!(
            self.sh("compute02", "sysctl -n net.ipv4.ip_forward")?
                .trim()
                == "1"
        );
        self.wait_until_healthy()
    }

    /// Waits until all checks of the plugin pass.
    fn wait_until_healthy(&self) -> Result<()> {
        let mut last = String::new();
        let waited = wait_until(
            "all network checks to pass",
            Duration::from_secs(120),
            || {
                let ended = self.operator.run(&["-o", "json", "verify"], LIMIT)?;
                let verified = ended.json()?;
                let not: Vec<String> = of_plugin(&verified, PLUGIN)
                    .filter(|check| check["result"] != "passed")
                    .map(ToString::to_string)
                    .collect();
                last = not.join("\n");
                Ok(not.is_empty())
            },
        );
        waited.map(drop).with_context(|| last.clone())
    }

    fn power_loss(&self) -> Result<()> {
        let subnet = |flannel: &Self| flannel.sh("compute01", "cat /run/flannel/subnet.env");
        let (before, pod) = (subnet(self)?, self.pod("compute01")?);
        let node = self.world.node("compute01")?;
        node.power_off()?;
        node.power_on()?;
        wait_until("its pod", Duration::from_secs(40), || {
            Ok(self
                .sh(
                    "compute01",
                    "ip netns exec standin-pod ip -br addr show eth0",
                )
                .is_ok())
        })?;
        ensure!(subnet(self)? == before, "compute01 has another subnet");
        // The address of the old pod stays recorded. Checks must not use it.
        ensure!(
            self.pod("compute01")? != pod
                && self
                    .sh("compute01", "ls /var/lib/cni/networks/cbr0")?
                    .contains(&pod)
        );
        self.wait_until_healthy()?;
        self.pods_answer_each_other()
    }
}

fn of_plugin<'v>(verified: &'v Value, plugin: &str) -> impl Iterator<Item = &'v Value> {
    let all = verified["checks"]
        .as_array()
        .map(Vec::as_slice)
        .unwrap_or_default();
    all.iter().filter(move |check| check["plugin"] == plugin)
}

/// Result and detail of a check.
fn result<'v>(
    verified: &'v Value,
    plugin: &str,
    id: &str,
    node: Option<&str>,
) -> Result<(&'v str, &'v str)> {
    let check = of_plugin(verified, plugin)
        .find(|check| check["id"] == id && check["node"].as_str() == node);
    let check = check.with_context(|| format!("{plugin} has no check {id} on {node:?}"))?;
    Ok((
        check["result"].as_str().unwrap_or_default(),
        check["detail"].as_str().unwrap_or_default(),
    ))
}
