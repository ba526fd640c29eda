//! Changes of the volume, its bricks and its disks on a running cluster.

use crate::common::{self, simulate_disks, with_agent};
use arcus_changes::*;
use arcus_sdk::fake::Fixture;
use arcus_storage_glusterfs::Gluster;

const DIFFERS: Outcome = Refused("gluster.volume-differs");
const OUTAGE: Outcome = Consent("outage");

fn fixture(config: &str) -> Fixture {
    let nodes = [
        "compute01",
        "manage01",
        "storage01",
        "storage02",
        "storage03",
    ];
    let mut fixture = with_agent(common::fixture(3, config)).provided("agent.running", &nodes);
    simulate_disks(&mut fixture.world);
    // With `disk`, the operator has mounted none.
    if config.contains("/dev/vdb") {
        for machine in fixture.world.machines.values_mut() {
            machine.mounts.retain(|it| it.target != "/data");
        }
    }
    fixture
}

fn open(fixture: &mut Fixture, _: &Value) {
    fixture.given.preparation.storage_clients = None;
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    let nodes = json!(["storage01", "storage02", "storage03"]);
    let first = json!({ "nodes": nodes });
    let second = json!({ "nodes": nodes, "brick": "/bricks/2/brick", "disk": "/dev/vdc" });
    let two_sets = |row: Row| row.with("/sets", json!([first, second]));
    let tls = |row: Row| row.seen_as("true", "server.ssl on");
    Table::<Gluster>::new(json!({}), fixture)
        .harmless(&[
            "/accept-brick-on-root",
            "/accept-split-brain-risk",
            "/own-repository",
            "/ping-timeout",
        ])
        .check([
            each("/volume", "one", "two", Refused("gluster.other-mounted")),
            add("/volume", "one", Refused("gluster.other-mounted")).and("/brick", "/data/one"),
            each("/brick", "/data/one", "/data/two", DIFFERS),
            each("/arbiter", "storage03", "storage01", DIFFERS),
            add("/disk", "/dev/vdb", Refused("gluster.disk")),
            change(
                "/disk",
                "/dev/vdb",
                "/dev/vdc",
                Warned("gluster.disk-renamed"),
            ),
            delete("/disk", "/dev/vdb", Unchanged("the disk stays mounted")),
            add(
                "/sets",
                json!([first]),
                Unchanged("the volume has this set"),
            ),
            change(
                "/sets/0/nodes",
                nodes.clone(),
                json!(["storage03", "storage02", "storage01"]),
                Unchanged("the set has the same nodes"),
            ),
            add(
                "/sets/1",
                second.clone(),
                Consent("data-loss:storage01:vdc data-loss:storage02:vdc data-loss:storage03:vdc"),
            )
            .with("/sets/0", first.clone())
            .seen_as("storage01", "10.99.0.31:/bricks/2/brick")
            .seen_as("storage02", "10.99.0.32:/bricks/2/brick")
            .seen_as("storage03", "10.99.0.33:/bricks/2/brick"),
            two_sets(delete("/sets/1", second.clone(), DIFFERS)),
            two_sets(change(
                "/sets/1/brick",
                "/bricks/2/brick",
                "/bricks/2/other",
                DIFFERS,
            )),
            two_sets(change(
                "/sets/1/disk",
                "/dev/vdc",
                "/dev/vdd",
                Warned("gluster.disk-renamed"),
            )),
            add("/shards", true, Applied).seen_as("true", "/srv/arcus-disks"),
            delete("/shards", true, Refused("gluster.shards-stay")),
            tls(add("/tls", true, OUTAGE)),
            tls(delete("/tls", true, OUTAGE)),
            each("/options/performance.cache-size", "64MB", "128MB", Applied),
            add(
                "/options/auth.allow",
                "10.1.0.7",
                Refused("gluster.option-own"),
            ),
            add("/options/auth.allow", "10.1.0.7", OUTAGE).also(open),
            change("/options/auth.reject", "10.1.0.7", "10.1.0.8", OUTAGE),
            delete("/options/auth.reject", "10.1.0.7", Applied),
        ]);
}
