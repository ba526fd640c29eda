//! A Service with `externalTrafficPolicy: Local` gets its address only when every gateway can answer there.

use anyhow::{Result, ensure};
use arcus_lab::users::Users;
use arcus_tests::Checkout;

use super::LIMIT;

const OBJECTS: &str = "
apiVersion: v1
kind: Service
metadata: { name: near }
spec: { type: LoadBalancer, externalTrafficPolicy: Local, selector: { app: near }, ports: [{ port: 8091 }] }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: near }
spec:
  selector: { matchLabels: { app: near } }
  template:
    metadata: { labels: { app: near } }
    spec:
      nodeSelector: { kubernetes.io/hostname: k3 }
      terminationGracePeriodSeconds: 1
      containers: [{ name: near, image: busybox, command: [sh, -c, 'echo near > /tmp/index.html; exec httpd -f -p 8091 -h /tmp'] }]
";
const ADDRESS: &str = "get service near -o jsonpath='{.status.loadBalancer.ingress[*].ip}'";

pub fn waits_for_its_pods(users: &Users<'_>, checkout: &Checkout<'_>) -> Result<()> {
    let reason = "there is no ready one on k1, k2;";
    users.apply(OBJECTS)?;
    users.until("get events", |all| all.contains(reason))?;
    let address = users.node.kubectl(ADDRESS)?;
    ensure!(address.is_empty(), "{address}");
    let verified = checkout.run(&["-o", "json", "verify", "--read-only"], LIMIT)?;
    verified
        .code(0)?
        .says("Service default/near: with `externalTrafficPolicy")?;

    let everywhere = OBJECTS.replace("      nodeSelector: { kubernetes.io/hostname: k3 }\n", "");
    users.apply(&everywhere)?;
    users.gets(8091, "any", "near")?;
    // The other gateways can still answer, so the address stays.
    users.apply(&OBJECTS.replace("hostname: k3", "hostname: k1"))?;
    users.until("get events --field-selector reason=LocalTraffic", |all| {
        all.contains("no ready one on k2, k3;")
    })?;
    ensure!(
        !users.node.kubectl(ADDRESS)?.is_empty(),
        "the address is gone"
    );
    users.node.kubectl("delete svc/near ds/near").map(drop)
}
