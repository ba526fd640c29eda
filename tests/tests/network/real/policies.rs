//! The real kube-router begins to enforce network policies on a running cluster with flannel.

use anyhow::{Context, Result, ensure};
use arcus_lab::wait_until;

use super::{Cluster, SOON};

const SERVER: &str = "
apiVersion: v1
kind: Pod
metadata: { name: guarded, labels: { app: guarded } }
spec:
  nodeName: k3
  terminationGracePeriodSeconds: 0
  containers: [{ name: web, image: busybox, command: [sh, -c, 'exec httpd -f -p 8080 -h /tmp'] }]
";
const ONLY_FROM: &str = "
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: only-k1 }
spec:
  podSelector: { matchLabels: { app: guarded } }
  ingress: [{ from: [{ ipBlock: { cidr: ADDRESS/32 } }] }]
";

impl Cluster<'_> {
    /// kube-router stays, so the later scenes and the reset have it too.
    pub(super) fn begins_to_enforce(&self) -> Result<()> {
        let node = &self.users.node;
        let block = node.kubectl("get node k1 -o 'jsonpath={.spec.podCIDR}'")?;
        let (tunnel, _) = block.split_once('/').context("k1 has no range")?;
        let policy = ONLY_FROM.replace("ADDRESS", tunnel);
        self.users.apply(&format!("{SERVER}---{policy}"))?;
        self.users.runs("app=guarded", "")?;
        self.admits(&["k1", "k2", "k3"])?;
        self.run(&["verify", "--read-only"])?
            .code(0)?
            .says("nothing enforces default/only-k1")?;

        self.checkout.replace("policies: false", "policies: true")?;
        let refused = self.run(&["apply", "--yes"])?;
        ensure!(!refused.status.success(), "the apply needs no consent");
        refused.says("default/only-k1")?.says("--accept outage")?;
        self.admits(&["k1", "k2", "k3"])?;

        self.run(&["apply", "--yes", "--accept", "outage"])?
            .code(0)?;
        // k3 is the pod's own node.
        self.admits(&["k1", "k3"])?;
        self.checkout.nothing_is_left("with policies", SOON)?;
        node.kubectl("delete networkpolicy only-k1")?;
        self.admits(&["k1", "k2", "k3"])?;
        node.kubectl("delete pod guarded").map(drop)
    }

    /// Waits until exactly these nodes reach the pod.
    fn admits(&self, wanted: &[&str]) -> Result<()> {
        let node = &self.users.node;
        let address = node.kubectl("get pod guarded -o 'jsonpath={.status.podIP}'")?;
        let request = format!("curl -sS --max-time 3 http://{}:8080/", address.trim());
        let reaches = |name: &&str| self.world.node(name).and_then(|it| it.sh(&request)).is_ok();
        let waited = wait_until(&format!("only {wanted:?} reach the pod"), SOON, || {
            Ok(Vec::from_iter(["k1", "k2", "k3"].into_iter().filter(reaches)) == wanted)
        });
        waited.map(drop)
    }
}
