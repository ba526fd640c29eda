//! A real Kubernetes on Debian 13 with firewalls: it passes the drills, its nodes reboot one at a time, and a reset makes room
//! for a new cluster.
//! Another one is behind a real HAProxy, and downloads through a real proxy.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::life::REMOVE_USER_ETCD;
use arcus_lab::users::Users;
use arcus_lab::{NodeSpec, System, World, nodes_of, wait_until};
use arcus_tests::{Checkout, Power, Scenes, bare, firewalls, root};

use crate::life::init_for_the_lab;

/// Longest time for a command that changes the cluster, on a busy machine.
const APPLY: Duration = Duration::from_secs(1200);
const SOON: Duration = Duration::from_secs(180);
const NODES: [&str; 3] = ["k1", "k2", "k3"];

fn on_each(world: &World, script: &str) -> Result<Vec<String>> {
    NODES
        .iter()
        .map(|name| world.node(name)?.sh(script))
        .collect()
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long firewalls"]
fn cluster_behind_firewalls_is_rebooted_reset_and_built_again() -> Result<()> {
    let file = root().join("examples/kubernetes/cluster.yaml");
    let nodes = nodes_of(&file)?.into_iter();
    let nodes = Vec::from_iter(nodes.map(|node| node.like(System::Debian13)));
    let world = bare(&nodes, |options| options)?;
    firewalls::firewalld(&world.node("k1")?)?;
    firewalls::ufw(&world.node("k2")?)?;
    let checkout = Checkout::new(&world, &file)?;
    checkout.replace(
        "failover: fast\n",
        "failover: fast\nmachines:\n  firewall: true\n  time-sync: true\n",
    )?;
    let users = Users::on(&world, "k3")?;
    let serves = || {
        users.gets(8080, "any", "shop")?;
        users.gets(80, "shop.example", "shop").map(drop)
    };
    let runs_application = || {
        checkout.converged(&[], APPLY)?;
        users.apply(include_str!("../../cases/ordinary-app.yaml"))?;
        serves()
    };
    let mut scenes = Scenes::default();
    scenes.play(
        "an application runs behind firewalld and ufw",
        runs_application,
    );
    scenes.play("it answers after a reload of both", || {
        world.node("k1")?.sh("firewall-cmd --reload")?;
        world.node("k2")?.sh("ufw reload")?;
        serves()?;
        wait_until("all checks to pass", SOON, || {
            Ok(checkout.failing(SOON)?.is_empty())
        })
        .map(drop)
    });
    let power = Power::new(&world)?;
    power.while_serving(|| {
        scenes.play("it passes the drills", || {
            let hook = power.hook();
            let options = ["--power-hook", &hook.to_string_lossy()];
            checkout.drill_app(&options, &["app-failover-power"], APPLY)?;
            let drills = [
                "vip-stop",
                "control-plane-isolate",
                "storage-isolate",
                "network-stop",
            ];
            let words = [&["drill", "--accept", "outage", "--yes"][..], &drills].concat();
            eprint!("{}", checkout.run(&words, APPLY)?.code(0)?.stdout);
            serves()
        });
    });
    scenes.play("the nodes reboot one at a time", || {
        let boots = || on_each(&world, "cat /proc/sys/kernel/random/boot_id");
        let before = boots()?;
        checkout.run(&["node", "reboot", "--yes"], APPLY)?.code(0)?;
        ensure!(
            before.iter().zip(boots()?).all(|(old, new)| *old != new),
            "a node has not rebooted"
        );
        serves()?;
        checkout.nothing_is_left("rebooted", SOON)
    });
    scenes.play("a reset removes the cluster, and keeps the files", || {
        checkout.run(&["reset", "--yes", "--accept", "data-loss:kubernetes"], APPLY)?.code(0)?;
        let left = on_each(
            &world,
            "pgrep -l 'kube|etcd|gluster|keepalived|containerd|arcus|traefik'; command -v kubelet gluster; \
             ls -d /etc/kubernetes /var/lib/etcd/member /etc/apt/sources.list.d/* /etc/systemd/system/arcus*; \
             grep -e kubelet -e gluster /proc/mounts /etc/fstab; ip -o link | grep -e cni -e arcus; :",
        )?;
        ensure!(left.concat().is_empty(), "{left:#?}");
        on_each(&world, "grep -r shop /data/brick-shards").map(drop)
    });
    scenes.play("the next apply builds a new cluster", runs_application);
    scenes.end();
    world.stop()
}

/// The file of `init`, for nodes in China behind a proxy.
fn behind_a_proxy(checkout: &Checkout<'_>) -> Result<()> {
    let settings =
        "    version: 1.34.3\n    region: china\n    image-repository: registry.k8s.io\n";
    init_for_the_lab(checkout, settings)?;
    checkout.replace("machines:\n", "machines:\n  proxy: http://10.99.0.9:8888\n")
}

/// As in a cloud, a connection that the load balancer would send back to its own node gets no answer.
fn haproxy() -> String {
    let mut text =
        "defaults\n mode tcp\n timeout connect 10s\n timeout client 1h\n timeout server 1h\n"
            .to_owned();
    for (port, check) in [(6443, "/readyz"), (80, "")] {
        text += &format!("frontend at-{port}\n bind :{port}\n default_backend from-0-{port}\n");
        for own in 11..=13 {
            text += &format!(" use_backend from-{own}-{port} if {{ src 10.99.0.{own} }}\n");
        }
        for own in [0, 11, 12, 13] {
            text += &format!("backend from-{own}-{port}\n balance roundrobin\n");
            let tls = if check.is_empty() {
                ""
            } else {
                "check-ssl verify none"
            };
            if !check.is_empty() {
                text += &format!(" option httpchk GET {check}\n");
            }
            for node in 11..=13 {
                text += &match node == own {
                    true => " server lost 10.99.0.9:9\n".to_owned(),
                    false => format!(" server k{node} 10.99.0.{node}:{port} check {tls}\n"),
                };
            }
        }
    }
    text
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long firewalls"]
fn cluster_works_behind_a_load_balancer_and_a_proxy() -> Result<()> {
    let nodes = [("k1", 11), ("k2", 12), ("k3", 13), ("edge", 9)];
    let nodes = nodes.map(|(name, last)| {
        let node = NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last));
        node.like(System::Kubernetes).role("storage")
    });
    let world = bare(&nodes, |options| options)?;
    let edge = world.node("edge")?;
    edge.sh(&format!(
        "apt-get -q update && apt-get -q -y install haproxy tinyproxy iptables && iptables -A INPUT -p tcp --dport 9 -j DROP && \
         echo 'Allow 10.99.0.0/24' >> /etc/tinyproxy/tinyproxy.conf && \
         cat > /etc/haproxy/haproxy.cfg << 'END' && systemctl restart haproxy tinyproxy\n{}END",
        haproxy()
    ))?;
    // Only the proxy reaches the repositories and the registry.
    on_each(
        &world,
        "echo '10.99.0.9 balancer.example' >> /etc/hosts && \
         for port in 443 5000; do ip rule add to 10.99.0.1 ipproto tcp dport $port prohibit; done",
    )?;
    // As in a cloud, the network delivers nothing to an address that it has not given out.
    on_each(
        &world,
        &format!(
            "{REMOVE_USER_ETCD} && apt-get -q update && apt-get -q -y install iptables && \
         iptables -t raw -A PREROUTING -i eth0 -d 10.99.0.100 -j DROP"
        ),
    )?;
    let checkout = Checkout::empty(&world)?;
    behind_a_proxy(&checkout)?;
    checkout.replace("name: node1", "name: k1")?;
    checkout.replace("name: node2", "name: k2")?;
    checkout.replace("name: node3", "name: k3")?;
    checkout
        .run(&["trust", "--accept", "host-keys"], SOON)?
        .code(0)?;
    let api = "curl -fsk -m 3 https://127.0.0.1:6443/readyz";
    let mut scenes = Scenes::default();
    scenes.require(
        "the apply stops before Kubernetes, and names a line",
        || {
            let line = "gateway: { use: existing, existing: { address: ADDRESS } }";
            checkout.run(&["apply", "--yes"], APPLY)?.says(line)?;
            on_each(&world, "test ! -e /etc/kubernetes/admin.conf")?;
            let old = "gateway:\n  use: keepalived\n  keepalived:\n    vip: 10.99.0.100";
            checkout.replace(old, &line.replace("ADDRESS", "balancer.example"))
        },
    );
    scenes.play("with it, the cluster is built", || {
        checkout.converged(&[], APPLY)?;
        on_each(&world, "grep mirrors.aliyun.com /etc/apt/sources.list.d/* && ! grep -ri _proxy /etc/kubernetes/manifests")?;
        edge.sh(api).map(drop)
    });
    scenes.play("verify notices a load balancer that is off", || {
        edge.sh("systemctl stop haproxy")?;
        let verified = checkout.run(&["verify", "--no-wait"], SOON);
        edge.sh("systemctl start haproxy")?;
        verified?
            .code(6)?
            .says("API through the load balancer")?
            .says("applications through the load balancer")
            .map(drop)
    });
    scenes.play("a control plane whose API has stopped uses another one", || {
        let node = world.node("k1")?;
        node.sh("mv /etc/kubernetes/manifests/kube-apiserver.yaml /root && pkill -KILL kube-apiserver")?;
        let works = || Ok(node.sh(api).is_err() && node.kubectl("--request-timeout=3s get nodes").is_ok() && edge.sh(api).is_ok());
        wait_until("the API answers on k1, and at the load balancer", SOON, works).map(drop)
    });
    scenes.end();
    world.stop()
}
