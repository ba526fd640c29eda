//! A gateway with the files that release 1 wrote.

use crate::common::{CONF, ha};
use arcus_gateway_keepalived::Keepalived;
use arcus_sdk::fake::Lab;

const FOLDER: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/fixtures/release-1/keepalived"
);

#[test]
fn files_of_release_1_stay_until_they_differ_in_more_than_its_comments() {
    let mut lab = Lab::<Keepalived>::new(ha());
    let files = ["keepalived.conf", "arcus-gateway-check"].map(|name| {
        let text = std::fs::read_to_string(format!("{FOLDER}/{name}")).unwrap();
        (format!("/etc/keepalived/{name}"), text)
    });
    lab.world().directory("manage02", "/etc/keepalived");
    for (path, text) in &files {
        lab.world().write("manage02", path, text.as_str());
    }
    lab.apply();
    for (path, text) in &files {
        assert_eq!(lab.world().text("manage02", path).as_ref(), Some(text));
    }

    let edited = format!("{}# by hand\n", files[0].1);
    lab.world().write("manage02", CONF, edited.as_str());
    lab.apply();
    let text = lab.world().text("manage02", CONF).unwrap();
    assert!(text.contains("Arcus overwrites manual changes"), "{text}");
}
