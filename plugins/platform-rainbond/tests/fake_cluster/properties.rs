//! Tests the rules for all plugins on a fake cluster.

use crate::common::{bare, foreign, with};
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::fake::Fixture;

arcus_sdk::properties!(Rainbond, bare);

mod existing {
    use super::*;

    fn fixture() -> Fixture {
        with(r#"{"existing": true}"#, foreign())
    }

    arcus_sdk::properties!(Rainbond, fixture);
}

#[test]
fn every_edit_is_applied_or_refused() {
    // `existing: true` needs other machines; see `rainbond_of_others_is_not_installed_again`.
    // The offer of storage is fixed here, so `shared-directory` only gets its default.
    let edits = [
        ("/existing", "false"),
        ("/version", r#""6""#),
        ("/database", r#"{"host": "10.99.0.9", "user": "rainbond"}"#),
        (
            "/registry",
            r#"{"host": "registry.example.com", "namespace": "apps", "user": "robot"}"#,
        ),
        ("/hub-password", r#""derived""#),
        // `settings.rs` has the logins that the console refuses.
        ("/admin", r#"{"user": "admin"}"#),
        ("/drill-image", r#""example.com/busybox""#),
        ("/vendor-reports", "true"),
        ("/images", r#""registry.example.com/goodrain""#),
        ("/storage-class", r#""nfs""#),
        ("/shared-directory", r#""/srv/shared""#),
        ("/nodes/k2/roles", r#"["control-plane", "worker"]"#),
    ];
    // With an external registry, the name and login of Rainbond's own stay: older images are still there.
    // The first user and an unused database also stay.
    let history = ["runs", "/etc/hosts", "/hub-login", "admin", "priority"];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Rainbond>(bare, &edits, &history);
}
