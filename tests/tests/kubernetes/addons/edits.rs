//! People edit the objects of add-ons, beside a running autoscaler.

use std::fs;

use anyhow::{Result, ensure};

use super::{LIMIT, NOTES, PASSWORD, Site};

/// The autoscaler needs no metrics to reach its minimum.
const MANIFEST: &str = "---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 1
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - { name: web, image: 'lab/mariadb:10.11', command: [sleep, infinity], env: [{ name: A, value: '' }, { name: B, value: b }], resources: { requests: { cpu: 0.01 } } }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: { name: web }
spec: { minReplicas: 2, maxReplicas: 2, scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: web } }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: web }
spec: { rules: [{ host: web.test }] }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: web }
data: { ca.crt: placeholder, title: one }
";
const EDITS: [&str; 4] = [
    "set env deployment/web B-",
    r#"patch ingress web --patch '{"spec":{"rules":[{"host":"other.test"}]}}'"#,
    r#"patch configmap web --patch '{"data":{"title":"two"}}'"#,
    r#"-n shop patch secret login --patch '{"stringData":{"password":"by-hand"}}'"#,
];

pub fn are_undone(site: &Site<'_>) -> Result<()> {
    let (checkout, node) = (&site.checkout, &site.users.node);
    let manifest = checkout.folder().join("notes.yaml");
    fs::write(&manifest, format!("{NOTES}{MANIFEST}"))?;
    checkout.applied(&[], LIMIT)?;
    let replicas = "get deployment web -o jsonpath={.status.readyReplicas}";
    site.users.until(replicas, |it| it == "2")?;
    // A stand-in for cainjector.
    node.kubectl(r#"patch configmap web --field-manager cainjector --patch '{"data":{"ca.crt":"injected"}}'"#)?;
    checkout.nothing_is_left("after the changes of controllers", LIMIT)?;

    let revisions = || node.kubectl("get secrets -A -l owner=helm -o name");
    let before = revisions()?;
    for edit in EDITS {
        node.kubectl(edit)?;
    }
    let plan = checkout.run(&["plan", "--detailed-exitcode"], LIMIT)?;
    plan.code(2)?
        .says("containers[web].env[B].value")?
        .says("Ingress web was edited: spec.rules[0].host")?
        .says("ConfigMap web was edited: data.title\n")?
        .says("Secret login was edited: data.password")?
        .never_says("by-hand")?
        .never_says(PASSWORD)?;
    checkout.converged(&[], LIMIT)?;
    let fields = node.kubectl("get deployment/web ingress/web configmap/web -o jsonpath='{range .items[*]}\
        {.spec.replicas} {.spec.template.spec.containers[*].env[*].name}{.spec.rules[*].host}{.data.title} {.data.ca\\.crt};{end}'")?;
    ensure!(fields == "2 A B ; web.test ; one injected;", "{fields}");
    let password = "-n shop get secret login -o 'go-template={{base64decode .data.password}}'";
    ensure!(node.kubectl(password)? == PASSWORD && revisions()? == before);
    fs::write(
        &manifest,
        format!("{NOTES}{MANIFEST}").replace("title: one", "title: new"),
    )?;
    (checkout.run(&["plan", "--diff"], LIMIT)?)
        .says("notes.yaml: changes ConfigMap web")?
        .says("+ data.title: new")?;
    fs::write(&manifest, NOTES)?;
    checkout.applied(&[], LIMIT).map(drop)
}
