//! Changes of the server, the export and the way to mount it on a running cluster.

use crate::common::{with, world};
use arcus_changes::*;
use arcus_sdk::fake::Fixture;
use arcus_storage_nfs::Nfs;

const OTHER: Outcome = Refused("nfs.other-mounted");

/// A second server answers, and so does the first manager.
fn fixture(config: &str) -> Fixture {
    let mut world = world();
    world.node("second", "10.99.0.8", &[]).listen(2049, "nfsd");
    world.nodes.pop();
    if config.contains("10.99.0.11") {
        world.directory("manage01", "/grdata");
        world.machine("manage01").listen(2049, "nfsd");
    }
    with(config, world)
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    let remount = Refused("nfs.mounted-otherwise");
    Table::<Nfs>::new(
        json!({ "server": "10.99.0.9", "export": "/grdata" }),
        fixture,
    )
    .check([
        change("/server", "10.99.0.9", "10.99.0.8", OTHER),
        change("/server", "10.99.0.9", "10.99.0.11", OTHER),
        change("/server", "10.99.0.11", "10.99.0.9", OTHER),
        change(
            "/server",
            "10.99.0.9",
            "nas.lan",
            Unchanged("it is the same server"),
        ),
        change("/export", "/grdata", "/other", OTHER),
        each("/preset", "nas", "nfs", remount),
        each("/version", "4.2", "3", remount),
        each(
            "/options",
            json!(["timeo=100"]),
            json!(["timeo=200"]),
            Applied,
        ),
    ]);
}
