//! Arcus adds storage, a virtual address, the agent and an ingress to a Kubernetes that it only uses.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{NodeSpec, System, World, kubeadm};
use arcus_tests::{Checkout, Scenes, bare};

const APPLY: Duration = Duration::from_secs(900);
const SOON: Duration = Duration::from_secs(180);

const FILE: &str = "\
cluster: { name: theirs, id: 3c8e1d52-6b0a-4f77-9e14-a5d2c7b9e630 }
nodes:
  - { name: k1, address: 10.99.0.11, roles: [control-plane, gateway, storage] }
  - { name: k2, address: 10.99.0.12, roles: [worker, gateway, storage] }
  - { name: k3, address: 10.99.0.13, roles: [worker, gateway, storage] }
storage: { use: glusterfs, glusterfs: { volume: data, brick: /data/brick } }
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100 } }
kubernetes:
  use: existing
  existing: { version: 1.34.3, api: 'https://10.99.0.11:6443', pods: 10.244.0.0/16, services: 10.96.0.0/16 }
ingress: { use: traefik, traefik: { image: 'traefik:v3.7.1' } }
agent: { volumes: true, load-balancer: true }
preflight: { relax: [cpu, memory, disk-size, os, time-sync] }
";

/// The files and processes of Kubernetes and containerd.
fn installation(world: &World) -> Result<Vec<String>> {
    let line = "find /etc/kubernetes /etc/containerd /etc/cni /var/lib/kubelet/config.yaml -type f -exec md5sum {} + | sort; \
        pgrep -x 'kubelet|containerd|kube-apiserver'";
    world.nodes().iter().map(|it| it.sh(line)).collect()
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long adoption"]
fn cluster_of_others_is_used_and_stays_as_it_is() -> Result<()> {
    let nodes = [(1, "control-plane"), (2, "worker"), (3, "worker")].map(|(number, role)| {
        let node = NodeSpec::new(&format!("k{number}"), Ipv4Addr::new(10, 99, 0, 10 + number));
        node.role(role).role("storage").like(System::Kubernetes)
    });
    let world = bare(&nodes, |options| options)?;
    kubeadm(&world, "1.34.3", None, &mut |line| eprintln!("{line}"))?;
    let (checkout, before) = (Checkout::from_text(&world, FILE)?, installation(&world)?);
    let users = Users::on(&world, "k1")?;
    let mut scenes = Scenes::default();
    scenes.require("a wrong address of the API is refused", || {
        checkout.write(&FILE.replace(":6443", ":6444"))?;
        checkout.run(&["plan"], SOON)?.says("kubernetes.no-api")?;
        checkout.write(FILE)
    });
    scenes.require("an application gets a volume and its addresses", || {
        checkout.converged(&[], APPLY)?;
        users.apply(include_str!("../../cases/ordinary-app.yaml"))?;
        users.gets(8080, "any", "shop")?;
        users.gets(80, "shop.example", "shop").map(drop)
    });
    scenes.play("Kubernetes has not changed", || {
        let now = installation(&world)?;
        ensure!(now == before, "{before:#?}\n{now:#?}");
        Ok(())
    });
    scenes.play("verify names a node that is not ready", || {
        world.node("k3")?.sh("systemctl stop kubelet")?;
        users.until("get node k3", |it| it.contains("NotReady"))?;
        let verify = ["verify", "--only", "kubernetes", "--no-wait"];
        checkout.run(&verify, SOON)?.code(6)?.says("k3").map(drop)
    });
    scenes.end();
    world.stop()
}
