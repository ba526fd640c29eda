//! A colleague who is limited to one namespace, against the real API server.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::users::Users;
use arcus_tests::{Checkout, Ended, Running};

const LIMIT: Duration = Duration::from_secs(180);
const CREATE: &str = "kubeconfig create bo --role edit --namespace team --out bo.conf";
/// No node takes this pod.
const OLD_POD: &str = "
apiVersion: v1
kind: Pod
metadata: { name: old, namespace: team }
spec: { hostPID: true, nodeSelector: { nowhere: x }, containers: [{ name: old, image: busybox }] }";
const DEPLOYMENT: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{ name: web, image: busybox, command: [sleep, '600'] }]";
const SERVICE: &str = "
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { ports: [{ port: 8080 }], externalIPs: [192.0.2.1] }";

pub fn stays_in_the_namespace(users: &Users<'_>, checkout: &Checkout<'_>) -> Result<()> {
    users.node.kubectl("create namespace team")?;
    let program = users.node.upper().join("usr/bin/kubectl");
    let colleague = Colleague {
        users,
        checkout,
        program: users.world.outside(&program),
    };
    let result = colleague.is_limited();
    users.node.kubectl("delete namespace team --wait=false")?;
    result
}

struct Colleague<'w> {
    users: &'w Users<'w>,
    checkout: &'w Checkout<'w>,
    program: PathBuf,
}

impl Colleague<'_> {
    fn is_limited(&self) -> Result<()> {
        self.needs_consent()?;
        self.apply(DEPLOYMENT)?.code(0)?;
        for line in [
            "logs --namespace kube-system kube-apiserver-k1",
            "get --raw /api/v1/namespaces/kube-system/pods/kube-apiserver-k1/log",
            "get pods --all-namespaces",
            "label namespace team --overwrite pod-security.kubernetes.io/enforce=privileged",
            "create rolebinding more --clusterrole cluster-admin --serviceaccount team:default",
        ] {
            self.kubectl(line)?
                .code(1)?
                .says("cannot ")?
                .says("arcus-users:bo")?;
        }
        for (object, why) in [
            (pod("hostPath: { path: /srv }"), "hostPath volumes"),
            (
                pod("nfs: { server: nas.invalid, path: / }"),
                "only through a PersistentVolumeClaim",
            ),
            (SERVICE.into(), "no new externalIPs"),
        ] {
            self.apply(&object)?.code(1)?.says(why)?;
        }
        self.kubectl("rollout status deployment web --timeout=150s")?
            .code(0)?;
        let listed = self.checkout.json(&["kubeconfig", "list"], 0, LIMIT)?;
        let is_limited = listed["credentials"][0]["namespaces"][0] == "team";
        ensure!(
            is_limited && listed["broken_limits"][0].is_null(),
            "{listed}"
        );
        self.arcus("kubeconfig revoke bo")?.code(0)?;
        let left = self
            .users
            .node
            .kubectl("--namespace team get rolebindings --output name")?;
        ensure!(left.trim().is_empty(), "{left}");
        self.kubectl("get pods")?.code(1).map(drop)
    }

    fn needs_consent(&self) -> Result<()> {
        let users = self.users;
        users.until("--namespace team get serviceaccount default", |_| true)?;
        users.apply(OLD_POD)?;
        self.arcus(CREATE)?.code(2)?.says("team/old: hostPID")?;
        let labels = users.node.kubectl("get namespace team --show-labels")?;
        ensure!(!labels.contains("pod-security"), "{labels}");
        self.arcus(&format!("{CREATE} --accept outage"))?
            .code(0)
            .map(drop)
    }

    fn arcus(&self, line: &str) -> Result<Ended> {
        self.checkout.run(&Vec::from_iter(line.split(' ')), LIMIT)
    }

    fn apply(&self, object: &str) -> Result<Ended> {
        fs::write(self.checkout.folder().join("bo.yaml"), object)?;
        self.kubectl("create --validate=false --filename bo.yaml")
    }

    fn kubectl(&self, line: &str) -> Result<Ended> {
        let folder = self.checkout.folder();
        let mut kubectl = self.users.world.operator(&self.program);
        kubectl
            .current_dir(folder)
            .env("HOME", folder)
            .env("KUBECONFIG", folder.join("bo.conf"))
            .args(line.split(' '));
        Running::start(format!("kubectl {line}"), &mut kubectl)?.end(LIMIT)
    }
}

fn pod(volume: &str) -> String {
    format!(
        "
apiVersion: v1
kind: Pod
metadata: {{ name: look }}
spec: {{ containers: [{{ name: look, image: busybox }}], volumes: [{{ name: all, {volume} }}] }}"
    )
}
