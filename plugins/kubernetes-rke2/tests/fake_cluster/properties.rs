//! Tests the rules for all plugins on a fake cluster.

use crate::common::{self, CONFIG, FEW, with, world};
use arcus_kubernetes_rke2::Rke2;
use arcus_sdk::fake::Fixture;

fn bare() -> Fixture {
    with(CONFIG, world(&FEW))
}

arcus_sdk::properties!(Rke2, bare);

#[test]
fn every_edit_is_applied_or_refused() {
    // These need another archive, packages or a storage plugin.
    let others = ["version", "package-version", "volumes"];
    let is_tested = |table: &&str| {
        !others
            .iter()
            .any(|name| table.starts_with(&format!("schema.properties.{name}")))
    };
    let tables: Vec<&str> = common::MANIFEST.split("\n[").filter(is_tested).collect();
    let manifest = tables.join("\n[").replace("required = [\"version\"]", "");
    let fixture = || {
        common::with_manifest(&manifest, CONFIG, world(&FEW))
            .secret("registry-login", "dXNlcjpwYXNz")
    };
    let edits = [
        ("/image-bundle", "true"),
        (
            "/mirrors",
            r#"{"docker.io": ["https://mirror.example.com"]}"#,
        ),
        (
            "/registries",
            r#"{"quay.io": {"login": {"user": "a", "password": "<secret:registry-login>"}}}"#,
        ),
        ("/private-registry", r#""harbor.example.com""#),
        ("/cni", r#""cilium""#),
        ("/pods", r#""10.52.0.0/16""#),
        ("/services", r#""10.53.0.0/16""#),
        ("/names", r#"["api.example.com"]"#),
        ("/settings", r#"{"kubelet-arg": ["max-pods=200"]}"#),
        ("/shared-directory", r#""/srv/other""#),
        ("/nodes/w1/labels/zone", r#""a""#),
    ];
    // The archive stays, because a node without a registry needs it again.
    let history = ["/agent/images/"];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Rke2>(fixture, &edits, &history);
}
