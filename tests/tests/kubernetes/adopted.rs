//! Takes over a Kubernetes that somebody created with kubeadm, with one control plane, two workers, and a stand-in for
//! Rainbond 6. Arcus writes its cluster file and makes it highly available, section by section, while an application
//! answers. It also upgrades the cluster, and restores a snapshot: one cluster for all of this saves minutes.

mod daily;
mod keys;
mod restore;

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{App, KUBECTL, NodeSpec, System, World, kubeadm, wait_until};
use arcus_tests::{Checkout, bare, registry_is_at, staged};

/// Longest time for an apply, on a busy machine.
const APPLY: Duration = Duration::from_secs(900);
/// Longest time for other commands.
const SOON: Duration = Duration::from_secs(180);
/// Versions of Kubernetes before and after the upgrade.
const OLD: &str = "1.33.4";
const NEW: &str = "1.34.3";

const FIRST: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 11);
const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 100);

const GATEWAY: &str = "
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }
";
/// Settings for Rainbond's chart, as its documentation describes them: one node is the gateway.
const RAINBOND: &str = "
Cluster:
  gatewayIngressIPs: 10.99.0.11
  nodesForGateway: [{ name: k1, internalIP: 10.99.0.11, externalIP: 10.99.0.11 }]
  nodesForChaos: [{ name: k2 }, { name: k3 }]
Component: { rbd_app_ui: { enable: false } }
";
/// Volumes for its registry and its database. The stand-in creates none.
const VOLUME: &str = "
apiVersion: v1
kind: PersistentVolume
metadata: { name: rbd-hub }
spec:
  storageClassName: local-path
  capacity: { storage: 200Gi }
  accessModes: [ReadWriteOnce]
  hostPath: { path: /var/lib/rbd-hub, type: DirectoryOrCreate }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: rbd-db }
spec:
  storageClassName: local-path
  capacity: { storage: 200Gi }
  accessModes: [ReadWriteOnce]
  hostPath: { path: /var/lib/rbd-db, type: DirectoryOrCreate }
";
/// Settings of containerd for its registry. No pod of this test needs the login.
const REGISTRY: &str = "
[host.\"https://goodrain.me\"]
  capabilities = [\"pull\", \"resolve\"]
  skip_verify = true
";
/// A pod that returns to its node after a drain.
const TOLERANT: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: { name: tolerant }
spec:
  selector: { matchLabels: { app: tolerant } }
  template:
    metadata: { labels: { app: tolerant } }
    spec:
      nodeSelector: { kubernetes.io/hostname: k2 }
      tolerations: [{ operator: Exists }]
      terminationGracePeriodSeconds: 0
      containers: [{ name: sleep, image: busybox, command: [sleep, infinity] }]
";
/// The lab's nodes are small.
const SMALL: &str = "
preflight: { relax: [cpu, memory, disk-size, os, time-sync, cgroups] }
";

#[test]
#[ignore = "needs root and time: cargo xtask test --long adoption"]
fn cluster_of_others_is_adopted_upgraded_and_restored() -> Result<()> {
    with_adopted_cluster(|cluster| {
        staged(
            cluster,
            &[
                ("a reset is refused", |cluster| {
                    cluster
                        .checkout
                        .run(&["reset", "--yes"], APPLY)?
                        .code(3)?
                        .says("reset.adopted")
                        .map(drop)
                }),
                // Each control plane takes three minutes, so only `life` upgrades three.
                ("upgrade", Cluster::is_upgraded),
                ("save a snapshot between two changes", Cluster::is_saved),
                ("destroy the data of etcd", |cluster| {
                    cluster.breaks(&["k1"])
                }),
                ("restore the snapshot", Cluster::is_restored),
                ("compare the data", Cluster::has_the_old_data),
                ("add control planes", Cluster::gets_control_planes),
                ("save a snapshot between two changes", Cluster::is_saved),
                ("destroy the data of two control planes", |cluster| {
                    cluster.breaks(&["k1", "k2"])
                }),
                ("restore the snapshot", Cluster::is_restored),
                (
                    "add the other control planes, and compare the data",
                    Cluster::has_the_old_data,
                ),
                ("keep daily copies", Cluster::keeps_daily_copies),
                ("renew authorities that expire", Cluster::renews_authorities),
                ("lose the first control plane", Cluster::survives),
            ],
        )
    })
}

/// Creates the cluster, adopts it, and gives it a virtual address.
fn with_adopted_cluster(test: impl FnOnce(&Cluster<'_>) -> Result<()>) -> Result<()> {
    let nodes = [
        ("k1", 11, "control-plane"),
        ("k2", 12, "worker"),
        ("k3", 13, "worker"),
    ]
    .map(|(name, last, role)| {
        NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last))
            .role(role)
            .like(System::Kubernetes)
    });
    let world = bare(&nodes, |options| options)?;
    kubeadm(&world, OLD, None, &mut |line| eprintln!("{line}"))?;
    install_rainbond(&world)?;
    let cluster = Cluster {
        app: App::deploy_without_volume(&world, &world.node("k1")?, FIRST)?,
        checkout: Checkout::empty(&world)?,
        world: &world,
    };
    staged(
        &cluster,
        &[
            ("write the cluster file", Cluster::is_described),
            ("manage the cluster", Cluster::is_managed),
            ("add a virtual address", Cluster::gets_an_address),
        ],
    )?;
    test(&cluster)?;
    drop(cluster);
    world.stop()
}

/// Installs Rainbond with Helm, as its documentation describes it for a Kubernetes that exists.
fn install_rainbond(world: &World) -> Result<()> {
    let folder = "/etc/containerd/certs.d/goodrain.me";
    for node in world.nodes() {
        node.sh(&format!(
            "mkdir {folder} && cat > {folder}/hosts.toml << 'END'{REGISTRY}END"
        ))?;
    }
    let first = world.node("k1")?;
    first.sh(&format!("{KUBECTL} apply -f - << 'END'{VOLUME}END"))?;
    first.sh(&format!(
        "/srv/helm install rainbond /srv/standins/rainbond-chart --kubeconfig /etc/kubernetes/admin.conf \
         --namespace rbd-system --create-namespace --values - << 'END'{RAINBOND}END"
    ))?;
    wait_until("Rainbond's registry has a name", SOON, || {
        Ok(registry_is_at(&world.nodes(), FIRST).is_ok())
    })
    .map(drop)
}

struct Cluster<'w> {
    app: App<'w>,
    checkout: Checkout<'w>,
    world: &'w World,
}

impl Cluster<'_> {
    fn is_described(&self) -> Result<()> {
        let adopt = ["adopt", "root@10.99.0.11", "--accept", "host-keys"];
        self.checkout
            .run(&adopt, SOON)?
            .code(0)?
            .says("two control planes: if k1 fails")?
            .says("a virtual address: if k1 fails")?
            .says("goodrain.me at the virtual address")?;
        let text = self.checkout.text()?;
        for line in [
            "name: k1, address: 10.99.0.11, roles: [control-plane]",
            "name: k3, address: 10.99.0.13, roles: [worker]",
            "use: kubeadm",
            &format!("version: {OLD}"),
            "use: rainbond",
            "existing: true",
        ] {
            ensure!(
                text.contains(line),
                "the cluster file lacks {line:?}:\n{text}"
            );
        }
        self.checkout.write(&(text + SMALL))?;
        self.checkout
            .run(&["trust", "--accept", "host-keys"], SOON)?
            .code(0)?;
        self.checkout
            .run(&["plan"], SOON)?
            .code(0)?
            .says("there is no virtual address")?
            .says("1 node has the role `control-plane`")
            .map(drop)
    }

    /// Applies with consent to the risks in the plan, and returns them.
    fn apply_with_consent(&self, options: &[&str]) -> Result<Vec<String>> {
        let plan = self
            .checkout
            .json(&[options, &["plan"]].concat(), 0, SOON)?;
        let risks = plan["risks"].as_array().context("the plan has no risks")?;
        let risks: Vec<String> = risks
            .iter()
            .filter_map(|risk| risk.as_str().map(str::to_owned))
            .collect();
        let accept = risks.join(",");
        let mut words = [options, &["apply", "--yes", "--no-verify"]].concat();
        if !risks.is_empty() {
            words.extend(["--accept", &accept]);
        }
        self.checkout.run(&words, APPLY)?.code(0)?;
        Ok(risks)
    }

    /// The same, while the application must answer.
    fn apply(&self, options: &[&str]) -> Result<Vec<String>> {
        let mut risks = Vec::new();
        let apply = || self.apply_with_consent(options).map(|it| risks = it);
        self.app.measure(apply)?.report()?;
        if options.is_empty() {
            self.is_verified()?;
        }
        Ok(risks)
    }

    /// The pod network of this cluster enforces no policies, so `verify` must find that pods reach Rainbond, and nothing else.
    fn is_verified(&self) -> Result<()> {
        let mut failing = Vec::new();
        let waited = wait_until("the checks", SOON, || {
            failing = self.checkout.failing(SOON)?;
            Ok(failing == ["closed-to-pods"])
        });
        waited.with_context(|| format!("{failing:?}")).map(drop)
    }

    fn is_managed(&self) -> Result<()> {
        self.stores_secret_in_clear()?;
        let risks = self.apply(&[])?;
        self.has_encrypted_secret()?;
        ensure!(
            risks.iter().any(|risk| risk.starts_with("adopt:")),
            "the plan did not ask before it adopts the cluster: {risks:?}"
        );
        self.checkout.nothing_is_left("adopted", SOON)
    }

    fn gets_an_address(&self) -> Result<()> {
        self.checkout.write(&(self.checkout.text()? + GATEWAY))?;
        self.apply(&["--only", "gateway"])?;
        ensure!(self.world.holder(ADDRESS)?.name() == "k1");
        let risks = self.apply(&[])?;
        ensure!(
            risks.iter().any(|risk| risk == "adopt:rainbond"),
            "the plan did not ask before it adopts Rainbond: {risks:?}"
        );
        self.checkout
            .nothing_is_left("with a virtual address", SOON)?;
        self.api_answers()
    }

    fn gets_control_planes(&self) -> Result<()> {
        let first = self.world.node("k1")?;
        first.kubectl(&format!("apply -f - << 'END'{TOLERANT}END"))?;
        let text = self.checkout.text()?;
        let text = text.replace("roles: [worker]", "roles: [control-plane, worker]");
        self.checkout.write(&text)?;
        self.apply(&[])?;
        self.checkout
            .nothing_is_left("with three control planes", SOON)?;
        registry_is_at(&self.world.nodes(), ADDRESS)?;
        let ready = "wait --for=condition=Ready nodes k1 k2 k3 --timeout=60s";
        self.world.node("k2")?.kubectl(ready).map(drop)
    }

    fn is_upgraded(&self) -> Result<()> {
        self.checkout
            .write(&self.checkout.text()?.replace(OLD, NEW))?;
        self.apply(&[])?;
        self.checkout.nothing_is_left("upgraded", SOON)?;
        let versions =
            self.kubectl("get nodes -o jsonpath='{.items[*].status.nodeInfo.kubeletVersion}'")?;
        ensure!(
            versions == format!("v{NEW} v{NEW} v{NEW}"),
            "the nodes have {versions}"
        );
        let images = self.kubectl("-n kube-system get pods -l component=kube-apiserver -o jsonpath='{..spec.containers[0].image}'")?;
        ensure!(images.matches(NEW).count() == 1, "the API runs {images}");
        Ok(())
    }

    fn survives(&self) -> Result<()> {
        let app = App::deploy_without_volume(self.world, &self.world.node("k2")?, ADDRESS)?;
        app.measure(|| {
            self.world.node("k1")?.power_off()?;
            wait_until("the API at the virtual address", SOON, || {
                Ok(self.api_answers().is_ok())
            })
            .map(drop)
        })?
        .report()
    }

    /// Asks the API from the operator's machine, with the file that `arcus kubeconfig` gives.
    fn api_answers(&self) -> Result<()> {
        self.checkout
            .run(&["kubeconfig", "--out", "own.conf"], SOON)?
            .code(0)?;
        let file = self.checkout.folder().join("own.conf");
        let text = std::fs::read_to_string(&file)?;
        ensure!(
            text.contains(&format!("server: https://{ADDRESS}:6443")),
            "the kubeconfig file has another address"
        );
        let program = self.world.node("k2")?.upper().join("usr/bin/kubectl");
        let answer = self
            .world
            .operator(self.world.outside(&program))
            .env("HOME", self.checkout.folder())
            .arg("--kubeconfig")
            .arg(&file)
            .args(["--request-timeout=5s", "get", "nodes"])
            .output()?;
        ensure!(
            answer.status.success(),
            "{}",
            String::from_utf8_lossy(&answer.stderr)
        );
        Ok(())
    }
}
