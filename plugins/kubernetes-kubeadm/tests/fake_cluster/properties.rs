//! Tests the rules for all plugins on a fake cluster.

use crate::common::{CONFIG, FEW, storage, with, world};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::inputs::SharedDirectory;
use arcus_sdk::fake::Fixture;

fn bare() -> Fixture {
    with(CONFIG, world(&FEW))
}

arcus_sdk::properties!(Kubeadm, bare);

#[test]
fn every_edit_is_applied_or_refused() {
    let fixture = || {
        let mut machines = world(&FEW);
        for version in ["1.34.2", "1.34.3"] {
            crate::programs::offer(&mut machines, version);
        }
        for (name, ..) in FEW {
            machines.directory(name, "/srv/shared");
            machines.directory(name, "/srv/other");
        }
        let config = r#"{"version": "1.34.3", "volumes": {"uploads": "10Gi"}, "api-server-files": {"oidc-ca-file": "first.pem"}}"#;
        with(config, machines)
            .secret("registry-login", "dXNlcjpwYXNz")
            .given(|given| {
                given.offers.storage.push(storage());
                // The plugin may write to both shared directories.
                let (path, nodes, users) = ("/srv".into(), vec![], vec![]);
                given.requirements.shared = Some(SharedDirectory {
                    path,
                    nodes,
                    users,
                    attach: true,
                });
            })
    };
    let edits = [
        ("/version", r#""1.34.2""#),
        ("/package-version", r#""1.34.3-1.1""#),
        ("/artifacts", "true"),
        ("/region", r#""china""#),
        ("/image-bundle", "true"),
        ("/image-repository", r#""r.example.com""#),
        (
            "/mirrors",
            r#"{"docker.io": ["https://mirror.example.com"]}"#,
        ),
        (
            "/registries",
            r#"{"quay.io": {"login": {"user": "a", "password": "<secret:registry-login>"}}}"#,
        ),
        ("/private-registry", r#""harbor.example.com""#),
        ("/services", r#""10.97.0.0/16""#),
        ("/pods", r#""10.77.0.0/16""#),
        ("/domain", r#""corp.example""#),
        ("/names", r#"["api.example.com"]"#),
        ("/cni-programs", r#""/usr/lib/cni""#),
        ("/cgroup-driver", r#""cgroupfs""#),
        ("/taints/w1", r#"["dedicated:NoSchedule"]"#),
        ("/shared-directory", r#""/srv/other""#),
        ("/volumes/uploads", r#""20Gi""#),
        ("/drill-image", r#""busybox:1.36""#),
        ("/skip-phases", r#"["addon/kube-proxy"]"#),
        ("/ignore-preflight-errors", r#"["NumCPU"]"#),
        ("/hardening", r#""cis""#),
        ("/metrics", "true"),
        ("/api-server/audit-log-maxage", r#""7""#),
        ("/api-server-files/oidc-ca-file", r#""sso.pem""#),
        ("/controller-manager/bind-address", r#""0.0.0.0""#),
        ("/scheduler/bind-address", r#""0.0.0.0""#),
        ("/etcd/snapshot-count", r#""4321""#),
        ("/kubelet/maxPods", "200"),
        ("/kube-proxy/mode", r#""nftables""#),
        ("/nodes/w1/address", r#""10.99.0.29""#),
        ("/nodes/w1/labels/zone", r#""a""#),
    ];
    // Imported images stay, because a node without a registry needs them again. `certificate` is the fake's copy of all
    // settings; `API server` has the names.
    let history = [
        "/reconfigure",
        "/settings.json",
        "noted taints",
        "images.",
        " certificate",
        // What `hardening` leaves, as its page says.
        "/audit-policy.yaml",
        "/approve-certificates",
        "protected files",
        // Earlier versions of `api-server-files`.
        "/arcus-kubernetes/api-server",
    ];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Kubeadm>(fixture, &edits, &history);
}
