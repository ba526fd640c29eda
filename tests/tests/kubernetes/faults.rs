//! Edits and faults on a real Kubernetes: `verify` finds each one, and `apply` or `repair` ends it.

mod connections;
mod rainbond_claims;

use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::{World, nodes_of, wait_until};
use arcus_tests::{Checkout, Ended, Scenes, bare, root};

/// Longest time for a command, on a busy machine.
const LONG: Duration = Duration::from_secs(900);
const VERSION: &str = "    version: 1.34.3\n";
/// How the settings of the kubelet begin in the example.
const KUBELET: &str = "    kubelet: { ";
const SETTINGS: &str =
    "    names: [api.corp.example]\n    api-server: { service-node-port-range: \"20000-32767\" }\n";
const MANIFESTS: &str = "/etc/kubernetes/manifests";

#[test]
#[ignore = "needs root and time: cargo xtask test --long faults"]
fn what_verify_finds_in_kubernetes_has_a_way_out() {
    let file = root().join("examples/kubernetes/cluster.yaml");
    let world = bare(&nodes_of(&file).expect("the example"), |options| options).expect("a lab");
    let cluster = Cluster {
        checkout: Checkout::new(&world, &file).expect("a checkout"),
        world: &world,
    };
    for node in ["k1", "k2"] {
        cluster
            .sh(node, "mkdir -p /var/lib/etcd/lost+found")
            .expect("a disk for etcd");
    }
    cluster.checkout.converged(&[], LONG).expect("a cluster");

    let mut scenes = Scenes::default();
    scenes.play("a test pod runs, except with --read-only", || {
        cluster.starts_pods()
    });
    scenes.play("an API server that does not start is restored", || {
        cluster.rolls_back()
    });
    scenes.play("edited settings are applied", || cluster.takes_settings());
    scenes.play("several faults are found, and one apply ends them", || {
        cluster.is_restored()
    });
    scenes.play("what would stop an upgrade or a boot is named", || {
        cluster.names_files()
    });
    scenes.play("a full etcd and an expired kubelet are repaired", || {
        cluster.is_repaired()
    });
    scenes.play("a damaged member of etcd is replaced", || {
        cluster.replaces_a_member()
    });
    scenes.play("a failed check shows the log of its program", || {
        cluster.sh("k3", "cp /var/lib/kubelet/config.yaml /tmp && echo 'maxPods: many' >> /var/lib/kubelet/config.yaml && systemctl restart kubelet")?;
        let found = cluster.finds(&["KubeletConfiguration.maxPods"]);
        cluster.sh("k3", "cp /tmp/config.yaml /var/lib/kubelet && systemctl restart kubelet")?;
        found
    });
    scenes.play("another shared directory is refused", || {
        let text = cluster.checkout.text()?;
        cluster.checkout.write(
            &text
                .replace(
                    VERSION,
                    &format!("{VERSION}    shared-directory: /srv/other\n"),
                )
                .replace("agent:\n", "agent:\n  shared-directory: /srv/other\n"),
        )?;
        let plan = cluster.arcus("plan");
        cluster.checkout.write(&text)?;
        plan?.says("the volume uploads is in /srv/shared").map(drop)
    });
    scenes.play("a shared directory with mode 0777 gets a volume", || {
        cluster.sh("k1", "chmod 777 /srv/shared")?;
        cluster
            .checkout
            .replace("uploads: 10Gi", "uploads: 10Gi\n      more: 1G")?;
        cluster.arcus("apply --yes --no-verify")?.code(0)?;
        cluster
            .sh("k2", "[ -d /srv/shared/volumes/more ]")
            .map(drop)
    });
    scenes.play(
        "a pod has its volume again after the client of GlusterFS was killed",
        || cluster.survives_its_client(),
    );
    scenes.play("pods reach each other with the FORWARD policy DROP", || {
        for node in ["k1", "k2", "k3"] {
            cluster.sh(node, "iptables -P FORWARD DROP")?;
        }
        cluster.arcus("verify")?.code(0).map(drop)
    });
    scenes.play("the agent protects old and new claims of Rainbond", || {
        rainbond_claims::are_protected(&world)
    });
    scenes.play(
        "connections to the pods of a lost node fail at once",
        || connections::fail_at_once(&world),
    );
    scenes.play("the test pod finds a Service for names without pods", || {
        let control = world.node("k1")?;
        control.kubectl("-n kube-system patch service kube-dns --patch '{\"spec\": {\"selector\": {\"k8s-app\": \"none\"}}}'")?;
        wait_until("the test pod fails", Duration::from_secs(90), || {
            // Its check follows from that of the name servers, so only `-v` shows it.
            let said = cluster.arcus("verify --no-wait -v")?.stdout;
            Ok(said.contains("no name server is ready") && said.contains("it does not reach the Service"))
        })
        .map(drop)
    });
    scenes.end();
    world.stop().expect("the end of the lab");
}

/// A pod on k2 with a volume of the default class.
const READER: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: files }
spec: { accessModes: [ReadWriteMany], resources: { requests: { storage: 1Gi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: reader }
spec:
  nodeSelector: { kubernetes.io/hostname: k2 }
  volumes: [{ name: files, persistentVolumeClaim: { claimName: files } }]
  containers: [{ name: reader, image: busybox, command: [sleep, infinity], volumeMounts: [{ name: files, mountPath: /files }] }]
";

struct Cluster<'w> {
    checkout: Checkout<'w>,
    world: &'w World,
}

impl Cluster<'_> {
    fn sh(&self, node: &str, line: &str) -> Result<String> {
        self.world.node(node)?.sh(line)
    }

    fn arcus(&self, line: &str) -> Result<Ended> {
        self.checkout
            .run(&line.split(' ').collect::<Vec<_>>(), LONG)
    }

    /// Waits until `verify` reports all of these.
    fn finds(&self, texts: &[&str]) -> Result<()> {
        let mut said = String::new();
        let found = wait_until("verify finds it", Duration::from_secs(120), || {
            said = self.arcus("verify --no-wait --read-only --json")?.stdout;
            Ok(texts.iter().all(|text| said.contains(text)))
        });
        found.map(drop).map_err(|error| error.context(said))
    }

    fn starts_pods(&self) -> Result<()> {
        self.arcus("verify -v")?
            .code(0)?
            .says("a new pod: k1 k2 k3")?;
        let said = self.arcus("verify -v --read-only")?.code(0)?.stdout;
        ensure!(!said.contains("a new pod"), "{said}");
        self.sh("k2", "apt-mark showhold | grep -x kubelet")
            .map(drop)
    }

    fn survives_its_client(&self) -> Result<()> {
        let control = self.world.node("k1")?;
        control.kubectl(&format!("apply -f - <<'END'{READER}END"))?;
        control.kubectl("wait --for=condition=Ready pod/reader --timeout=90s")?;
        control.kubectl("exec reader -- touch /files/kept")?;
        // A container that the agent does not know.
        self.sh("k2", "systemd-run --unit=other --setenv=HOSTNAME=other-pod unshare --mount sh -c 'mount --bind /srv/shared/volumes /mnt; exec sleep 600'")?;
        self.arcus("verify")?.code(0)?;
        self.sh(
            "k2",
            "kill -9 $(grep -lsxz '/srv/share[d]' /proc/[0-9]*/cmdline | cut -d/ -f3)",
        )?;
        let reads = || {
            Ok(control
                .kubectl("exec reader -- sh -c 'ls /files/kept && touch /files/new'")
                .is_ok())
        };
        wait_until("the pod reads its file", Duration::from_secs(90), reads)?;
        self.finds(&["other-pod: still has the mount"])?;
        self.sh("k2", "systemctl stop other").map(drop)
    }

    fn takes_settings(&self) -> Result<()> {
        self.checkout
            .replace(KUBELET, &format!("{SETTINGS}{KUBELET}maxPods: 200, "))?;
        self.checkout.converged(&[], LONG)?;
        let pods = self
            .world
            .node("k1")?
            .kubectl("get nodes -o jsonpath='{.items[*].status.capacity.pods}'")?;
        ensure!(pods == "200 200 200", "{pods}");
        self.sh("k3", "pgrep -f -- '--service-node-port-rang[e]=20000' && curl -s --noproxy '*' --cacert /etc/kubernetes/pki/ca.crt --connect-to ::127.0.0.1:6443 https://api.corp.example/livez").map(drop)
    }

    fn is_restored(&self) -> Result<()> {
        let joined = || self.sh("k3", "stat -c %Y /etc/kubernetes/kubelet.conf");
        let before = joined()?;
        self.sh("k1", "iptables -t nat -F")?;
        // A flush looks like this when all Services have changed since.
        self.sh("k2", "iptables -t nat -F PREROUTING")?;
        self.sh("k2", &format!("sed -i 's/^    - kube-controller-manager$/&\\n    - --no-such-flag/' {MANIFESTS}/kube-controller-manager.yaml"))?;
        self.finds(&["the table nat was flushed", "unknown flag: --no-such-flag"])?;
        self.world.node("k1")?.kubectl("delete node k3")?;
        self.checkout.converged(&[], LONG)?;
        ensure!(joined()? == before, "k3 was reset");
        Ok(())
    }

    fn names_files(&self) -> Result<()> {
        let (text, manifest) = (
            self.checkout.text()?,
            format!("{MANIFESTS}/kube-scheduler.yaml"),
        );
        self.sh("k1", &format!("sed -i 's/^    - kube-scheduler$/&\\n    - --v=1/' {manifest} && cp {manifest} {manifest}.bak"))?;
        self.checkout.write(&text.replace("1.34.3", "1.34.4"))?;
        let upgrade = self.arcus("plan");
        self.checkout.write(&text)?;
        self.sh(
            "k1",
            &format!(
                "rm {manifest}.bak && echo net.ipv4.ip_forward=0 > /etc/sysctl.d/99-hardening.conf"
            ),
        )?;
        let boot = self.arcus("plan");
        self.sh("k1", "rm /etc/sysctl.d/99-hardening.conf")?;
        upgrade?.says("kube-scheduler.yaml.bak")?.says("--v=1")?;
        boot?.says("99-hardening.conf").map(drop)
    }

    fn is_repaired(&self) -> Result<()> {
        self.sh(
            "k2",
            "cd /var/lib/kubelet/pki && openssl req -new -newkey rsa:2048 -nodes -subj /O=system:nodes/CN=system:node:k2 -keyout key -out request && \
             openssl x509 -req -in request -days 0 -CA /etc/kubernetes/pki/ca.crt -CAkey /etc/kubernetes/pki/ca.key | cat - key > kubelet-client-current.pem",
        )?;
        self.finds(&["expired on"])?;
        self.arcus("repair --yes")?.code(0)?;
        self.sh(
            "k1",
            r#"cd /etc/kubernetes/pki/etcd; ask() { curl -sS --cacert ca.crt --cert peer.crt --key peer.key -d "$2" https://127.0.0.1:2379/v3/maintenance/$1; }
            id=$(ask status {} | sed 's/.*"member_id": *"\([0-9]*\)".*/\1/'); ask alarm '{"action":"ACTIVATE","alarm":"NOSPACE","memberID":"'$id'"}'"#,
        )?;
        self.finds(&["NOSPACE"])?;
        self.arcus("repair --yes")?.code(0)?;
        self.arcus("verify")?.code(0).map(drop)
    }

    fn rolls_back(&self) -> Result<()> {
        let text = self.checkout.text()?;
        self.checkout.replace(
            KUBELET,
            &format!("    api-server: {{ no-such-flag: x }}\n{KUBELET}maxPods: 150, "),
        )?;
        let failed = self.arcus("apply --yes");
        self.checkout.write(&text)?;
        failed?.says("has its old settings again")?;
        self.checkout.converged(&[], LONG)?;
        self.sh("k1", "! grep 'maxPods: 150' /var/lib/kubelet/config.yaml")
            .map(drop)
    }

    fn replaces_a_member(&self) -> Result<()> {
        self.sh("k3", "dd if=/dev/zero of=/var/lib/etcd/member/snap/db bs=4096 seek=2 count=4000 conv=notrunc; pkill -KILL '^etcd' || :")?;
        wait_until("repair asks for consent", Duration::from_secs(120), || {
            Ok(self.arcus("repair --yes")?.says("data-loss:k3").is_ok())
        })?;
        self.arcus("repair --yes --accept data-loss:k3")?.code(0)?;
        self.checkout.converged(&[], LONG)
    }
}
