//! A virtual machine with Debian's own kernel is worker and storage node. It reboots, and loses its power.

mod memory;

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::users::{self, ADDRESS, Users};
use arcus_lab::{Folder, KUBECTL, Node, NodeSpec, OPSPW_PASSWORD, System, World, wait_until};
use arcus_tests::{Checkout, Scenes, bare, stage};

use crate::storage::promises;

/// Enough for the first apply under emulation, on a busy machine.
const LIMIT: Duration = Duration::from_secs(3000);
/// The checks of sizes.
const SMALL: [&str; 3] = ["cpu", "memory", "disk-size"];
const FORMAT_DISK: [&str; 2] = ["--accept", "data-loss:vm:scsi-0QEMU_QEMU_HARDDISK_data"];

const FILE: &str = "\
cluster: { name: vm, id: 5c1e7a92-3b64-4d08-9f27-a8d0c4e6b153 }
ssh: { user: opspw }
nodes:
  - { name: k1, address: 10.99.0.11, roles: [control-plane, worker, gateway, storage] }
  - { name: k2, address: 10.99.0.12, roles: [worker, storage] }
  - { name: vm, address: 10.99.0.13, roles: [worker, storage] }
failover: fast
machines: { close-storage: true, time-sync: true }
storage:
  use: glusterfs
  glusterfs:
    volume: data
    brick: /data/brick
    shards: true
    disk: { vm: /dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_data }
    options: { cluster.post-op-delay-secs: 0 }
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }
kubernetes: { use: kubeadm, kubeadm: { version: 1.34, metrics: true, mirrors: { _default: ['http://10.99.0.1:5000'] } } }
network: { use: routes }
ingress: { use: traefik, traefik: { image: 'traefik:v3.7.1' } }
agent: { volumes: true, disks: true, load-balancer: true }
preflight: { relax: [cpu, memory, disk-size, time-sync, cgroups, gateway-count, control-plane-count] }
";

/// A package, files, a service, and a generated secret.
const GATEWAY: &str = "\
cluster: { name: power, id: 9b3f0d61-7e28-4c45-a1d9-2f6c8e5b7a04 }
ssh: { user: root }
nodes: [{ name: vm, address: 10.99.0.13, roles: [control-plane, gateway] }]
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }
preflight: { relax: [cpu, memory, disk-size, time-sync, gateway-count] }
";

/// dpkg starts programs in its own folder, so a hardened system must make an exception for it.
const NOEXEC: &str = "mount --rbind /var/lib /var/lib && mount --bind /var/lib/dpkg /var/lib/dpkg && \
    mount -o remount,bind,noexec /var/lib";

/// An emulated shutdown takes minutes, so the node would be fenced in the middle of it. This stand-in for its kubelet renews
/// its lease until its network stops.
const RENEW_LEASE: &str = r#"while ping -c 1 -w 10 10.99.0.13; do
  KUBECTL -n kube-node-lease patch lease vm \
    -p "{\"spec\": {\"renewTime\": \"$(date -u +%FT%T.%6NZ)\"}}"
  sleep 5
done"#;

fn spec(name: &str, last: u8, system: System) -> NodeSpec {
    NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last))
        .role("storage")
        .like(system)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long vm"]
fn virtual_machine_joins_reboots_and_loses_its_power() -> Result<()> {
    let nodes = [
        spec("k1", 11, System::Kubernetes),
        spec("k2", 12, System::Kubernetes),
        spec("vm", 13, System::Vm),
    ];
    let (folder, package) = (
        tempfile::tempdir()?,
        "sigs.k8s.io/metrics-server/cmd/metrics-server@v0.8.1",
    );
    let images = Folder::of_go_package(
        folder.path(),
        package,
        "registry.k8s.io/metrics-server/metrics-server:v0.8.1",
    )?;
    let world = bare(&nodes, |options| options.folder(&images))?;
    let checkout = Checkout::from_text(&world, FILE)?;
    let cluster = Cluster {
        checkout: checkout.with_variable("ARCUS_SUDO_PASSWORD", OPSPW_PASSWORD),
        users: Users {
            limit: LIMIT / 4,
            ..Users::on(&world, "k1")?
        },
        vm: world.node("vm")?,
        world: &world,
    };
    stage("build the cluster", || cluster.is_built())?;
    let mut scenes = Scenes::default();
    scenes.play("its checks pass, and the plan is empty", || {
        cluster.is_verified()
    });
    stage("start the applications", || cluster.has_applications())?;
    scenes.play("the disk of a running database grows", || cluster.grows());
    scenes.play("`kubectl top` and an autoscaler get metrics", || {
        cluster.has_metrics()
    });
    scenes.play("a plain reboot", || cluster.reboots());
    scenes.play("a power loss", || cluster.loses_power());
    scenes.play("its checks pass again", || {
        cluster.passes("verify", &["swap", "oom"], "")
    });
    scenes.play("a support bundle without a node and the API", || {
        cluster.gives_a_support_bundle()
    });
    scenes.end();
    drop(cluster);
    world.stop()
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long power"]
fn an_apply_converges_after_three_power_losses() -> Result<()> {
    let world = bare(&[spec("vm", 13, System::Vm)], |options| options)?;
    let (checkout, vm) = (Checkout::from_text(&world, GATEWAY)?, world.node("vm")?);
    let mut random: u64 = std::env::var("ARCUS_SEED").map_or(Ok(1), |seed| seed.parse())?;
    for _ in 0..3 {
        random = random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        let delay = Duration::from_millis((random >> 33) % 6000);
        let mut running = checkout.start(&["apply", "--yes", "--no-verify"])?;
        wait_until("the first step", LIMIT, || {
            Ok(running.is_over()? || running.lines().iter().any(|it| it.contains("begin ")))
        })?;
        sleep(delay);
        vm.power_off()?;
        eprintln!(
            "{delay:?} after the first step: {:?}",
            running.lines().last()
        );
        running.kill()?;
        vm.power_on()?;
    }
    checkout.converged(&[], LIMIT)?;
    vm.sh("! dpkg --verify keepalived | grep -v -e /usr/share/ -e ' c /'")?;
    memory::protected(&vm, &["keepalived"])?;
    drop(checkout);
    world.stop()
}

struct Cluster<'w> {
    world: &'w World,
    checkout: Checkout<'w>,
    users: Users<'w>,
    vm: Node<'w>,
}

impl Cluster<'_> {
    fn is_built(&self) -> Result<()> {
        self.users.node.sh(NOEXEC)?;
        // As most guides say. systemd finds the partition again.
        self.vm
            .sh("! command -v curl && swapoff -a && sed -i /swap/d /etc/fstab")?;
        // The hardware clock counts whole seconds, so the node boots behind the others. The apply sets up chrony.
        self.passes(
            "preflight",
            &["cgroups", "registry", "packages"],
            "time-offset",
        )?;
        self.checkout.applied(&FORMAT_DISK, LIMIT)?;
        let versions = "get nodes -o jsonpath='{.items[*].status.nodeInfo.kubeletVersion}'";
        self.users
            .until(versions, |it| it == "v1.34.3 v1.34.3 v1.34.3")?;
        // Under emulation, metrics-server takes most of the machine.
        self.users.until("cordon vm", |_| true)?;
        let on_vm = "-n kube-system -l app=arcus-metrics --field-selector spec.nodeName=vm";
        self.users
            .until(&format!("delete pods {on_vm}"), |_| true)?;
        self.users.until("uncordon vm", |_| true).map(drop)
    }

    fn is_verified(&self) -> Result<()> {
        self.users
            .node
            .sh("systemctl start arcus-certificates.service")?;
        self.passes("preflight", &["time-offset"], "")?;
        self.passes("verify", &["swap", "test-pod"], "")?;
        self.checkout.nothing_is_left("applied and verified", LIMIT)
    }

    /// Every check of the virtual machine passes, except those of sizes and `except`. `some` must be among them.
    fn passes(&self, command: &str, some: &[&str], except: &str) -> Result<()> {
        let printed = self.checkout.json(&[command], 0, LIMIT)?;
        let checks = printed["checks"].as_array().context("no checks")?.iter();
        let own = Vec::from_iter(checks.filter(|it| it["node"] == "vm"));
        let is_bad = |it: &&&serde_json::Value| {
            it["result"] != "passed"
                && it["id"] != except
                && !SMALL.iter().any(|id| it["id"] == *id)
        };
        let bad = Vec::from_iter(own.iter().filter(is_bad));
        ensure!(bad.is_empty(), "{command}: {}", serde_json::json!(bad));
        let has = |id: &&str| own.iter().any(|it| it["id"] == *id);
        ensure!(some.iter().all(has), "{printed:#}");
        Ok(())
    }

    fn has_applications(&self) -> Result<()> {
        self.users.apply(include_str!("../../cases/web.yaml"))?;
        let ready = "get deployment web -o jsonpath='{.status.readyReplicas}'";
        self.users.until(ready, |it| it == "3")?;
        self.users.gets(80, "web.example", "web-")?;
        // Under emulation, creating the database takes too long.
        self.users.until("cordon vm", |_| true)?;
        // Healing reads all of a disk, also its unused part. Under emulation, 1Gi would take most of an hour.
        self.users
            .apply(&promises::WRITERS.replace("1Gi", "80Mi"))?;
        self.eventually("CREATE TABLE IF NOT EXISTS test.numbers (n INT PRIMARY KEY)")?;
        self.users.until("uncordon vm", |_| true)?;
        self.moves_the_writers_to_the_vm()
    }

    fn moves_the_writers_to_the_vm(&self) -> Result<()> {
        let users = &self.users;
        users.until("cordon k1 k2", |_| true)?;
        users.until("delete pods -l app=database", |_| true)?;
        promises::replace_the_writer(users)?;
        for label in ["app=database", "app=writer"] {
            ensure!(users.runs(label, "")? == "vm", "{label} runs elsewhere");
        }
        users.until("uncordon k1 k2", |_| true).map(drop)
    }

    /// Containers lack the right to enlarge a mounted file system.
    fn grows(&self) -> Result<()> {
        let (users, pod) = (
            &self.users,
            "get pod database-0 -o jsonpath={..containerID}",
        );
        let before = users.until(pod, |_| true)?;
        users.node.kubectl(r#"patch pvc data-database-0 -p '{"spec":{"resources":{"requests":{"storage":"96Mi"}}}}'"#)?;
        users.until(
            "get pvc data-database-0 -o jsonpath={.status.capacity.storage}",
            |it| it == "96Mi",
        )?;
        let blocks = users.until("exec database-0 -- stat -f -c %b /data", |_| true)?;
        ensure!(
            blocks.trim().parse::<u64>()? * 4096 > 80 << 20,
            "{blocks} blocks"
        );
        ensure!(
            users.until(pod, |_| true)? == before,
            "the database has restarted"
        );
        Ok(())
    }

    /// Only the virtual machine has figures to report.
    fn has_metrics(&self) -> Result<()> {
        self.users.until("top node vm", |it| it.contains("Mi"))?;
        self.users
            .apply(include_str!("../../cases/autoscaled.yaml"))?;
        let scaled = self
            .users
            .until("get deployment busy -o jsonpath={.spec.replicas}", |it| {
                it == "2"
            });
        self.users.until(
            "delete deployment/busy hpa/busy --cascade=foreground",
            |_| true,
        )?;
        scaled.map(drop)
    }

    fn reboots(&self) -> Result<()> {
        let boot = || self.vm.sh("cat /proc/sys/kernel/random/boot_id");
        let before = boot()?;
        let ids = "jsonpath={..containerStatuses[*].containerID}";
        let ids = format!("get pods --field-selector spec.nodeName=vm -o '{ids}'");
        let containers = self.users.until(&ids, |it| it.split(' ').count() == 3)?;
        let request = |_| users::get(80, "web.example").is_some();
        let (answered, failed) = repeating(
            |number| self.world.in_network(|| request(number)).unwrap_or(false),
            || {
                self.keeps_all_rows(0, || {
                    let renew = RENEW_LEASE.replace("KUBECTL", KUBECTL);
                    self.users
                        .node
                        .sh(&format!("systemd-run sh -c '{renew}'"))?;
                    self.vm.sh("systemd-run --on-active=1 reboot")?;
                    wait_until("the next boot", LIMIT / 3, || {
                        sleep(Duration::from_secs(2));
                        Ok(boot().is_ok_and(|it| it != before))
                    })?;
                    self.is_back()
                })
            },
        )?;
        eprintln!(
            "          {failed} requests failed, {} did not",
            answered.len()
        );
        let log = self.vm.sh(
            "journalctl -b -1 -o short-monotonic -t systemd -t kernel | sed -n '/Stopping arcus-end-pods/,$p'",
        )?;
        let place = |text: &str| {
            log.rfind(text)
                .with_context(|| format!("no `{text}` in\n{log}"))
        };
        for id in containers.replace("containerd://", "").split(' ') {
            let order = [
                place("Stopped kubelet")?,
                place(&format!("{id}.scope: Deactivated"))?,
                place("(loop0): unmounting filesystem")?,
                place("Unmounted srv-arcus")?,
                place("Stopping glusterd")?,
                place("Stopped target network.target")?,
            ];
            ensure!(order.is_sorted(), "{id} in\n{log}");
        }
        ensure!(
            !log.contains("timed out") && !log.contains("Failed unmounting srv"),
            "{log}"
        );
        ensure!(!log.contains("(glusterfsd) remains running"), "{log}");
        ensure!(self.vm.sh("swapon --show")?.is_empty(), "swap is back");
        ensure!(
            failed == 0 && answered.len() > 50,
            "{failed} requests failed"
        );
        Ok(())
    }

    fn is_back(&self) -> Result<()> {
        let ready = "get deployment web -o jsonpath='{.status.readyReplicas}'";
        wait_until("the end of the boot", LIMIT / 4, || {
            Ok(self
                .vm
                .sh("systemctl is-system-running --wait || :")
                .is_ok())
        })?;
        self.users
            .runs("app=web --field-selector spec.nodeName=vm", "")?;
        self.users.until(ready, |it| it == "3")?;
        self.users.all_have_rejoined()?;
        self.users.heals(&self.world.nodes())
    }

    fn loses_power(&self) -> Result<()> {
        self.moves_the_writers_to_the_vm()?;
        self.keeps_all_rows(1_000_000, || {
            self.vm.sh("echo lost > /root/not-synced")?;
            self.vm.power_off()?;
            self.users.runs("app=database", "vm")?;
            self.users.runs("app=writer", "vm").map(drop)
        })?;
        self.vm.power_on()?;
        self.vm.sh("[ ! -s /root/not-synced ]")?;
        self.is_back()?;
        promises::one_writer_at_a_time(&self.users)?;
        promises::stop_the_writers(&self.users)?;
        promises::is_consistent(
            &self.users.node,
            "/srv/arcus-disks/claims/default_data-database-0_*",
        )
    }

    fn gives_a_support_bundle(&self) -> Result<()> {
        let k1 = self.users.node;
        let secret = k1.sh("cat /var/lib/arcus/*/secrets/*encryption-key")?;
        k1.sh(&format!(
            "echo 'leaked {secret} here' >> /var/log/glusterfs/glusterd.log"
        ))?;
        k1.sh("pkill -STOP kube-apiserver")?;
        self.vm.power_off()?;
        self.checkout.run(&["support-bundle"], LIMIT)?.code(0)?;
        let mut tar = Command::new("tar");
        let output = tar
            .arg("-xOf")
            .arg(self.checkout.folder().join("vm-support.tar"))
            .output()?;
        let text = String::from_utf8_lossy(&output.stdout);
        for part in [
            "leaked (secret) here",
            "== kubelet.service",
            "not collected: ",
            "\"checks\"",
        ] {
            ensure!(text.contains(part), "it lacks `{part}`");
        }
        ensure!(
            !text.contains(&secret) && !text.contains(OPSPW_PASSWORD),
            "it has a secret"
        );
        Ok(())
    }

    fn sql(&self, statement: &str) -> Result<String> {
        let client = format!(
            "timeout 30 mariadb --no-defaults --connect-timeout=10 -N -h {ADDRESS} -P 13306"
        );
        self.users.node.sh(&format!("{client} -e '{statement}'"))
    }

    fn eventually(&self, statement: &str) -> Result<String> {
        let mut answer = Ok(String::new());
        wait_until("the database", LIMIT / 4, || {
            sleep(Duration::from_secs(1));
            answer = self.sql(statement);
            Ok(answer.is_ok())
        })?;
        answer
    }

    /// Inserts rows from `first` on, before and during the fault.
    fn keeps_all_rows(&self, first: u32, fault: impl FnOnce() -> Result<()>) -> Result<()> {
        self.eventually("SELECT 1")?;
        let insert = |n| {
            self.sql(&format!("INSERT INTO test.numbers VALUES ({})", first + n))
                .is_ok()
        };
        let (committed, _) = repeating(insert, || {
            sleep(Duration::from_secs(15));
            fault()
        })?;
        let rows = self.eventually("SELECT n FROM test.numbers")?;
        let rows: BTreeSet<u32> = rows.lines().filter_map(|row| row.parse().ok()).collect();
        let lost = Vec::from_iter(
            committed
                .iter()
                .filter(|it| !rows.contains(&(first + **it))),
        );
        eprintln!(
            "          {} acknowledged rows, {} lost",
            committed.len(),
            lost.len()
        );
        ensure!(committed.len() > 10 && lost.is_empty(), "lost: {lost:?}");
        Ok(())
    }
}

/// Makes numbered attempts while `during` runs. Returns the numbers of the good ones, and how many failed.
fn repeating(
    attempt: impl Fn(u32) -> bool + Sync,
    during: impl FnOnce() -> Result<()>,
) -> Result<(Vec<u32>, usize)> {
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        let attempts = scope.spawn(|| {
            let numbers = (0..).take_while(|_| !stop.load(Ordering::Relaxed));
            numbers.partition::<Vec<u32>, _>(|number| {
                sleep(Duration::from_millis(100));
                attempt(*number)
            })
        });
        let result = during();
        stop.store(true, Ordering::Relaxed);
        let (good, failed) = attempts.join().expect("no attempt panics");
        result.map(|()| (good, failed.len()))
    })
}
