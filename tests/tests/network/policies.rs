//! The real kube-router enforces network policies beside `routes`, on nodes that install everything from a bundle.

mod model;

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{Folder, NodeSpec, System, World, wait_until};
use arcus_tests::{Checkout, Scenes, bare, offline, stage};
use model::{PODS, PORTS, Pod, Policy};

const LIMIT: Duration = Duration::from_secs(900);
const SOON: Duration = Duration::from_secs(120);
const GIVEN: [&str; 2] = ["--bundle", "cluster.bundle"];
const FILE: &str = "\
cluster: { name: policies, id: 3d6f1b82-7c05-4e9a-b4d3-5a8e0c2f7169 }
nodes:
  - { name: k1, address: 10.99.0.11, roles: [control-plane, worker] }
  - { name: k2, address: 10.99.0.12, roles: [worker] }
kubernetes: { use: kubeadm, kubeadm: { version: 1.34.3, mirrors: { _default: ['http://10.99.0.1:5000'] } } }
network: { use: routes, routes: { policies: true } }
preflight: { relax: [cpu, memory, disk-size, os, time-sync, cgroups] }
";
const DENY_ALL: &str = "{ apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: { name: deny-all, namespace: blue }, \
    spec: { podSelector: {}, policyTypes: [Ingress, Egress] } }";

#[test]
#[ignore = "needs root and time: cargo xtask test --long real-policies"]
fn the_real_kube_router_follows_the_model() -> Result<()> {
    let folder = Folder::from_env()?;
    folder.require_images([super::KUBE_ROUTER])?;
    let node =
        |(name, last)| NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last)).like(System::Kubernetes);
    let nodes = [("k1", 11), ("k2", 12), ("online", 9)].map(node);
    let world = bare(&nodes, |options| options.folder(&folder))?;
    let cluster = Cluster {
        checkout: Checkout::from_text(&world, FILE)?,
        users: Users::on(&world, "k1")?,
        world: &world,
    };
    stage("build the cluster from a bundle", || cluster.is_built())?;
    let mut scenes = Scenes::default();
    scenes.play("seeded policies", || cluster.follows_the_model());
    scenes.play("the rules return after a flush", || {
        cluster.survives_a_flush()
    });
    scenes.play("a new pod is closed until its rules exist", || {
        cluster.closes_a_new_pod()
    });
    scenes.play(
        "after a boot, pods are closed until kube-router runs",
        || cluster.closes_at_boot(),
    );
    scenes.play(
        "without the line, pods are open, and `verify` warns",
        || cluster.opens(),
    );
    scenes.end();
    drop(cluster);
    world.stop()
}

struct Cluster<'w> {
    world: &'w World,
    checkout: Checkout<'w>,
    users: Users<'w>,
}

impl Cluster<'_> {
    fn is_built(&self) -> Result<()> {
        offline::bundle(
            &self.world.node("online")?,
            &self.checkout,
            "./arcus bundle create",
        )?;
        for name in ["k1", "k2"] {
            let node = self.world.node(name)?;
            offline::disconnect(&node)?;
            node.sh(&format!(
                "cat >/root/echo.py <<'END'\n{}END",
                include_str!("../../cases/echo.py")
            ))?;
        }
        self.checkout.converged(&GIVEN, LIMIT)?;
        self.users.node.kubectl("create namespace blue")?;
        self.users.node.kubectl("create namespace green")?;
        PODS.iter().try_for_each(|pod| self.starts(pod))
    }

    /// The programs run in the network of the pod, with the node's Python.
    fn inside(pod: &Pod) -> String {
        let name = pod.name;
        format!(
            "nsenter --net --target $(pgrep -f '^sh -c sleep infinity; : {name}$') python3 /root/echo.py"
        )
    }

    fn starts(&self, pod: &Pod) -> Result<()> {
        // The account of a new namespace comes a moment later.
        self.users.until(
            &format!("-n {} get serviceaccount default", pod.namespace),
            |_| true,
        )?;
        self.users.apply(&pod.objects())?;
        self.users.runs(&format!("name={}", pod.name), "")?;
        self.serves(pod)
    }

    fn serves(&self, pod: &Pod) -> Result<()> {
        let serve = format!("systemd-run {} serve", Self::inside(pod));
        self.world.node(pod.node)?.sh(&serve).map(drop)
    }

    /// The address of a pod, and that of its Service.
    fn addresses(&self, pod: &Pod) -> Result<Vec<String>> {
        let (namespace, name) = (pod.namespace, pod.name);
        let both = format!(
            "-n {namespace} get pod/{name} service/{name} -o 'jsonpath={{..status.podIP}} {{..spec.clusterIP}}'"
        );
        Ok(self
            .users
            .node
            .kubectl(&both)?
            .split(' ')
            .map(String::from)
            .collect())
    }

    fn tries(&self, from: &Pod, targets: &[String]) -> Result<String> {
        let line = format!("{} try {}", Self::inside(from), targets.join(" "));
        Ok(self.world.node(from.node)?.sh(&line)?.trim().into())
    }

    /// Waits until each pod reaches exactly what the policies allow. Returns how many connections those are, of how many.
    fn agrees(&self, policies: &[Policy]) -> Result<(usize, usize)> {
        let addresses = PODS
            .iter()
            .map(|pod| self.addresses(pod))
            .collect::<Result<Vec<_>>>()?;
        let mut counts = (0, 0);
        for from in &PODS {
            let (mut targets, mut wanted) = (Vec::new(), String::new());
            for (to, addresses) in PODS
                .iter()
                .zip(&addresses)
                .filter(|it| it.0.name != from.name)
            {
                for (address, port) in addresses.iter().flat_map(|it| PORTS.map(|port| (it, port)))
                {
                    targets.push(format!("{}:{address}:{}", port.0, port.1));
                    wanted.push(if model::allows(policies, from, to, port) {
                        '1'
                    } else {
                        '0'
                    });
                }
            }
            let mut found = String::new();
            let waited = wait_until("the model", SOON / 2, || {
                found = self.tries(from, &targets)?;
                Ok(found == wanted)
            });
            waited.with_context(|| {
                format!(
                    "from {}: {found}, not {wanted}, for {targets:?}\n{policies:#?}",
                    from.name
                )
            })?;
            counts = (
                counts.0 + wanted.matches('1').count(),
                counts.1 + wanted.len(),
            );
        }
        Ok(counts)
    }

    fn follows_the_model(&self) -> Result<()> {
        let first: u64 = std::env::var("ARCUS_SEED").map_or(Ok(1), |seed| seed.parse())?;
        self.agrees(&[])?;
        let mut mixed = 0;
        for seed in first..first + 12 {
            let policies = model::seeded(seed);
            let objects = policies
                .iter()
                .enumerate()
                .map(|(place, it)| it.object(place));
            self.users.apply(&Vec::from_iter(objects).join("\n---\n"))?;
            let (open, all) = self
                .agrees(&policies)
                .with_context(|| format!("seed {seed}"))?;
            eprintln!("          seed {seed}: {open} of {all} connections are open");
            mixed += usize::from(0 < open && open < all);
            self.users
                .node
                .kubectl("delete networkpolicies --all --all-namespaces")?;
        }
        ensure!(mixed > 6, "only {mixed} seeds close some connections");
        self.agrees(&[]).map(drop)
    }

    /// Waits until a pod of the namespace `green` does, or does not, reach this one.
    fn reaches(&self, pod: &Pod, is_open: bool) -> Result<Duration> {
        let target = [format!("TCP:{}:7000", self.addresses(pod)?[0])];
        let wanted = if is_open { "1" } else { "0" };
        wait_until("the connection", SOON, || {
            Ok(self.tries(&PODS[2], &target)? == wanted)
        })
    }

    fn survives_a_flush(&self) -> Result<()> {
        self.users.apply(DENY_ALL)?;
        self.reaches(&PODS[0], false)?;
        let flush = "iptables -F && iptables -X && ! iptables -S | grep KUBE-POD-FW";
        let is_back =
            "until iptables -S KUBE-ROUTER-FORWARD | grep KUBE-POD-FW; do sleep 0.1; done";
        for line in [flush, "iptables -F"] {
            let begun = std::time::Instant::now();
            self.users.node.sh(&format!("{line} && {is_back}"))?;
            eprintln!(
                "          back after {:.1} s",
                begun.elapsed().as_secs_f32()
            );
            self.reaches(&PODS[0], false)?;
            self.reaches(&PODS[3], true)?;
            self.users
                .node
                .sh("until iptables -S KUBE-NWPLCY-TAIL | grep REJECT; do sleep 0.5; done")?;
        }
        // The flush has also removed the rules of `routes`.
        self.checkout.converged(&GIVEN, LIMIT)
    }

    fn closes_a_new_pod(&self) -> Result<()> {
        let new = Pod {
            name: "new",
            ..PODS[3]
        };
        let node = self.world.node(new.node)?;
        node.sh("pkill -STOP -x kube-router")?;
        let closed = self.starts(&new).and_then(|()| {
            let target = |pod| anyhow::Ok([format!("TCP:{}:7000", self.addresses(pod)?[0])]);
            let (own, other) = (target(&new)?, target(&PODS[3])?);
            wait_until("its program", SOON, || Ok(self.tries(&new, &own)? == "1"))?;
            Ok(self.tries(&PODS[2], &own)?
                + &self.tries(&PODS[3], &own)?
                + &self.tries(&new, &other)?)
        });
        node.sh("pkill -CONT -x kube-router")?;
        ensure!(closed? == "000", "a connection of the new pod is open");
        self.reaches(&new, true).map(drop)
    }

    fn closes_at_boot(&self) -> Result<()> {
        let node = self.world.node("k2")?;
        // Without this label, the node has no kube-router.
        self.users.node.kubectl("label node k2 arcus/policies-")?;
        self.users.until(
            "-n kube-system get pods -l app=arcus-policies -o wide",
            |all| !all.contains("k2"),
        )?;
        node.sh("sync")?;
        node.power_off()?;
        node.power_on()?;
        for pod in [&PODS[1], &PODS[3]] {
            let line = format!("{} try TCP:127.0.0.1:7000", Self::inside(pod));
            wait_until("the pod", SOON, || Ok(node.sh(&line).is_ok()))?;
            self.serves(pod)?;
        }
        let own = |pod| anyhow::Ok([format!("TCP:{}:7000", self.addresses(pod)?[0])]);
        wait_until("its program", SOON, || {
            Ok(self.tries(&PODS[1], &own(&PODS[1])?)? == "1")
        })?;
        for from in [&PODS[2], &PODS[3]] {
            ensure!(
                self.tries(from, &own(&PODS[1])?)? == "0",
                "{} passes the policy",
                from.name
            );
        }
        self.checkout.converged(&GIVEN, LIMIT)?;
        self.reaches(&PODS[3], true)?;
        self.reaches(&PODS[1], false)?;
        node.sh("! iptables -S | grep BOOT").map(drop)
    }

    fn opens(&self) -> Result<()> {
        self.checkout.replace("policies: true", "policies: false")?;
        self.checkout.applied(&[], LIMIT)?;
        let verified = self.checkout.run(&["verify"], LIMIT)?.code(0)?;
        verified.says("nothing enforces blue/deny-all")?;
        self.checkout.nothing_is_left("without policies", LIMIT)?;
        self.agrees(&[]).map(drop)
    }
}
