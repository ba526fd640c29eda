//! Tests the rules for all plugins on a fake cluster.

use crate::common::bare;
use arcus_network_routes::Routes;

arcus_sdk::properties!(Routes, bare);

#[test]
fn every_edit_is_applied_or_refused() {
    let edits = [
        ("/pods", r#""10.77.0.0/16""#),
        ("/blocks/w1", "7"),
        ("/vni", "77"),
        ("/port", "8472"),
        ("/mtu", "1400"),
        ("/direct", "true"),
        ("/masquerade", "false"),
        ("/policies", "false"),
        ("/policies-image", r#""r.example.com/kube-router:v2""#),
        ("/nodes/w1/address", r#""10.99.0.25""#),
    ];
    let with_networkd = || {
        let mut fixture = crate::policies::bare();
        fixture
            .world
            .machine("w1")
            .unit("systemd-networkd.service")
            .active = true;
        fixture
    };
    // Without kube-router, its files and the marks on the nodes have no effect.
    let history = ["/policies", "mark "];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Routes>(with_networkd, &edits, &history);
}
