//! The SDK's tests for every plugin, with both versions of Rainbond.

use crate::common;
mod five_one {
    use super::common;
    use arcus_platform_rainbond_5::Rainbond;
    arcus_sdk::properties!(Rainbond, common::of_5_1);
}

mod five_zero {
    use super::common;
    use arcus_platform_rainbond_5::Rainbond;
    arcus_sdk::properties!(Rainbond, common::of_5_0);
}

#[test]
fn every_edit_is_applied_or_refused() {
    // These need other machines, another installer or a second setting.
    let others = [
        "version",
        "init-node",
        "grctl",
        "region",
        "install",
        "bundle",
        "database",
        "accept-argv-secret",
    ];
    let is_tested = |table: &&str| {
        !others.iter().any(|name| {
            table
                .split(['.', ']'])
                .take(3)
                .eq(["schema", "properties", name])
        })
    };
    let tables: Vec<&str> = common::MANIFEST.split("\n[").filter(is_tested).collect();
    let manifest = tables.join("\n[").replace("required = [\"version\"]", "");
    let config = r#"{"version": "5.1", "domain": "apps.example.org"}"#;
    let fixture = || common::with_manifest(&manifest, common::world("5.1"), config);
    let edits = [
        ("/domain", r#""apps.example.com""#),
        ("/eip", r#""192.0.2.1""#),
        ("/installer-checks", "false"),
        ("/timeouts", r#"{"init": 600}"#),
    ];
    // The address that the installer would tell the vendor, and its arguments.
    let history = ["vendor", common::ARGUMENTS];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<arcus_platform_rainbond_5::Rainbond>(
        fixture, &edits, &history,
    );
}
