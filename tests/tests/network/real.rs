//! flannel and Calico on Kubernetes: their manifests come from the stand-in for the internet, and their real programs from
//! the lab's folder of images.

mod policies;

use std::fs;
use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{Folder, NodeSpec, World, nodes_of, wait_until};
use arcus_tests::{Checkout, Ended, Power, Scenes, bare, offline, stage};

use crate::storage::promises;

const APPLY: Duration = Duration::from_secs(1200);
const SOON: Duration = Duration::from_secs(300);
const ROUTES: &str = "network:\n  use: routes\n  routes:\n    pods: 10.244.0.0/16\n    \
    policies: false\n";
const FLANNEL: &str =
    "https://github.com/flannel-io/flannel/releases/download/v0.28.9/kube-flannel.yml";
/// GitHub sends the files of a release from another host.
const ASSET: &str = "https://release-assets.githubusercontent.com/kube-flannel.yml";
const CALICO: &str =
    "https://raw.githubusercontent.com/projectcalico/calico/v3.32.1/manifests/calico.yaml";
const DENY_ALL: &str = "
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: deny-all, namespace: NAMESPACE }
spec: { podSelector: {}, policyTypes: [Ingress, Egress] }
";
/// Prints all that a network can leave on a node.
const TRACES: &str = "{ ip -o address; ip route; iptables-save; iptables-legacy-save; cat /proc/mounts; \
    find /etc/cni /opt/cni /usr/lib/cni /run/flannel /run/calico /var/lib/calico /var/lib/arcus-* ! -type d; } 2>/dev/null | \
    grep -Ei 'flannel|cali|cni0|kube-router|10[.]244[.]' || :";

/// `examples/kubernetes` with this line for the network.
fn with_network(line: &str) -> Result<String> {
    let example = arcus_lab::fit(&fs::read_to_string(promises::example())?);
    ensure!(example.contains(ROUTES), "the example has changed");
    // One scene turns flannel's policies on.
    let line = line.replace("flannel }", "flannel, flannel: { } }");
    let line = line.replace("flannel: {", "flannel: { policies: false,");
    Ok(example.replace(ROUTES, &format!("network: {line}\n")))
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long offline"]
fn a_manifest_is_downloaded_once_and_bundled() -> Result<()> {
    let mut nodes = nodes_of(&promises::example())?;
    nodes.push(NodeSpec::new("online", Ipv4Addr::new(10, 99, 0, 9)).like(nodes[0].system));
    let world = bare(&nodes, |options| options)?;
    let checkout = Checkout::from_text(&world, &with_network("{ use: flannel }")?)?;
    let plan = |words: &[&str]| checkout.run(&[words, &["plan"]].concat(), SOON);
    let manifest = "kind: Pod\nimage: docker.io/library/busybox:latest\n";
    stage(
        "without internet, three control planes cause one error",
        || {
            let ended = plan(&[])?.code(3)?;
            let all = format!("{}{}", ended.stdout, ended.stderr);
            ensure!(all.matches("artifact.missing").count() == 1, "{all}");
            let help = "get kube-flannel.yml from https://github.com/flannel-io/flannel/releases";
            ensure!(all.contains(help), "{all}");
            Ok(())
        },
    )?;
    world.redirect(FLANNEL, ASSET)?;
    world.publish(ASSET, manifest)?;
    stage("`--artifact` and `status` download nothing", || {
        fs::write(checkout.folder().join("own.yml"), manifest)?;
        plan(&["--artifact", "flannel-manifest=own.yml"])?.code(0)?;
        checkout.run(&["status"], SOON)?;
        ensure!(world.requested()?.is_empty());
        Ok(())
    })?;
    stage("two plans download it once", || {
        plan(&[])?.code(0)?.says("the artifact has the SHA-256")?;
        plan(&[])?.code(0)?.never_says("downloading")?;
        let requested = world.requested()?;
        ensure!(requested == [FLANNEL, ASSET], "{requested:?}");
        Ok(())
    })?;
    stage("a later download must have the same digest", || {
        fs::remove_file(
            checkout
                .folder()
                .join(".arcus/downloads/flannel-manifest@0.28.9"),
        )?;
        world.publish(ASSET, "kind: Other\n")?;
        plan(&[])?.code(3)?.says("artifact.changed")?;
        world.publish(ASSET, manifest)
    })?;
    stage("a bundle has the manifest and its images", || {
        let said = offline::bundle(&world.node("online")?, &checkout, "./arcus bundle create")?;
        ensure!(said.contains("docker.io/library/busybox:latest"), "{said}");
        world.unpublish()?;
        checkout.forget()?;
        plan(&["--bundle", "cluster.bundle"])?.code(0)?;
        checkout.write(&with_network(
            "{ use: flannel, flannel: { version: 0.28.8 } }",
        )?)?;
        let other = plan(&["--bundle", "cluster.bundle"])?.code(3)?;
        other
            .says("version 0.28.8 is missing: the bundle lacks it")
            .map(drop)
    })?;
    drop(checkout);
    world.stop()
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long real-networks"]
fn the_real_flannel_follows_the_real_calico() -> Result<()> {
    let folder = Folder::from_env()?;
    let flannel = fs::read(folder.manifest("kube-flannel.yml")?)?;
    folder.require_images([super::KUBE_ROUTER])?;
    let calico = fs::read(folder.manifest("calico.yaml")?)?;
    let world = bare(&nodes_of(&promises::example())?, |it| it.folder(&folder))?;
    let (cluster, mut scenes) = (Cluster::of(&world)?, Scenes::default());
    world.publish(CALICO, calico)?;
    stage("install Calico", || cluster.installs("calico", "3.32.1"))?;
    scenes.play("policies that deny everything", || {
        cluster.passes_with_policies()
    });
    cluster.play(
        &mut scenes,
        "10-calico.conflist",
        "/var/lib/calico/nodename",
    )?;
    world.publish(FLANNEL, flannel)?;
    stage("install flannel on the same nodes", || {
        cluster.installs("flannel", "0.28.9")
    })?;
    scenes.play("policies begin to block only with consent", || {
        cluster.begins_to_enforce()
    });
    cluster.play(
        &mut scenes,
        "10-flannel.conflist",
        "/run/flannel/subnet.env",
    )?;
    scenes.end();
    drop(cluster);
    world.stop()
}

struct Cluster<'w> {
    checkout: Checkout<'w>,
    users: Users<'w>,
    world: &'w World,
}

impl<'w> Cluster<'w> {
    fn of(world: &'w World) -> Result<Self> {
        Ok(Self {
            checkout: Checkout::new(world, &promises::example())?,
            users: Users::on(world, "k2")?,
            world,
        })
    }

    /// The scenes of both networks. They end with a reset.
    fn play(&self, scenes: &mut Scenes, cni_file: &str, other: &str) -> Result<()> {
        scenes.play("apply repairs lost files", || self.repairs(cni_file, other));
        scenes.play("verify names lost large packets", || {
            self.names_lost_packets()
        });
        let power = Power::new(self.world)?;
        let hook = power.hook().to_string_lossy().into_owned();
        power.while_serving(|| {
            scenes.play("applications survive the loss of a machine", || {
                let drills = ["app-gateway-isolate", "app-failover-power"];
                self.checkout
                    .drill_app(&["--power-hook", &hook], &drills, APPLY)
            });
        });
        scenes.play("a reset leaves nothing of the network", || self.resets());
        Ok(())
    }

    fn run(&self, words: &[&str]) -> Result<Ended> {
        self.checkout.run(words, APPLY)
    }

    /// Afterwards, it needs neither the internet nor the download, also with its version in the file.
    fn installs(&self, network: &str, version: &str) -> Result<()> {
        self.checkout
            .write(&with_network(&format!("{{ use: {network} }}"))?)?;
        self.checkout.converged(&[], APPLY)?;
        self.world.unpublish()?;
        fs::remove_dir_all(self.checkout.folder().join(".arcus/downloads"))?;
        self.checkout.nothing_is_left("without internet", SOON)?;
        let line = format!("{{ use: {network}, {network}: {{ version: {version} }} }}");
        self.checkout.write(&with_network(&line)?)?;
        self.checkout.nothing_is_left("with its version", SOON)
    }

    fn passes_with_policies(&self) -> Result<()> {
        let users = &self.users;
        users.apply(include_str!("../../cases/ordinary-app.yaml"))?;
        users.gets(80, "shop.example", "shop")?;
        let listed = users
            .node
            .kubectl("get namespaces -o jsonpath='{.items[*].metadata.name}'")?;
        let policies = listed
            .split_whitespace()
            .map(|it| DENY_ALL.replace("NAMESPACE", it));
        users.apply(&Vec::from_iter(policies).join("---"))?;
        let verified = wait_until("the policies are enforced", SOON, || {
            let page = self
                .world
                .in_network(|| arcus_lab::users::get(80, "shop.example"))?;
            Ok(page.is_none())
        })
        .and_then(|_| self.run(&["verify"]));
        users
            .node
            .kubectl("delete networkpolicies --all --all-namespaces")?;
        users.node.kubectl("delete deployment shop")?;
        verified?
            .code(0)?
            .says("reaches a Service, but no name server")
            .map(drop)
    }

    /// Waits until `verify` fails with these words.
    fn verify_says(&self, words: &str) -> Result<()> {
        let mut last = String::new();
        let waited = wait_until(words, SOON, || {
            let ended = self.run(&["verify", "--no-wait", "--read-only", "-v"])?;
            last = format!("{}{}", ended.stdout, ended.stderr);
            Ok(!ended.status.success() && last.contains(words))
        });
        waited.map(drop).map_err(|error| error.context(last))
    }

    /// containerd does not notice a CNI file that is moved back. k1 also runs the steps that wait for it.
    fn repairs(&self, cni_file: &str, other: &str) -> Result<()> {
        let path = format!("/etc/cni/net.d/{cni_file}");
        let node = self.world.node("k1")?;
        node.sh(&format!("mv {path} /root/"))?;
        self.verify_says(&format!("{path} is missing"))?;
        self.users
            .until("get node k1", |it| it.contains("NotReady"))?;
        node.sh(&format!("mv /root/{cni_file} {path}"))?;
        self.world.node("k3")?.sh(&format!("rm {other}"))?;
        self.verify_says("has not loaded the CNI file")?;
        self.verify_says(&format!("{other} is missing"))?;
        self.checkout.converged(&[], APPLY)
    }

    /// Only packets of pings and tunnels are lost, so that the storage and the API keep working.
    fn names_lost_packets(&self) -> Result<()> {
        let rules = ["-p icmp", "-p udp -m multiport --dports 4789,8472"]
            .map(|what| format!("PREROUTING -t raw {what} -m length --length 1300: -j DROP"));
        let node = self.world.node("k3")?;
        let change = |how: &str| {
            rules
                .iter()
                .try_for_each(|rule| node.sh(&format!("iptables {how} {rule}")).map(drop))
        };
        change("-I")?;
        let named = self.verify_says("answer small packets, but not those of 14");
        change("-D")?;
        named
    }

    fn resets(&self) -> Result<()> {
        self.run(&["reset", "--yes", "--accept", "data-loss:kubernetes"])?
            .code(0)?;
        for node in self.world.nodes() {
            let left = node.sh(TRACES)?;
            ensure!(left.is_empty(), "{} has:\n{left}", node.name());
        }
        Ok(())
    }
}
