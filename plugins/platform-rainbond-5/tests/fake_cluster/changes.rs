//! Changes of the database, the addresses and the first node of a Rainbond that runs.

use crate::common::{ARGUMENTS, VIP};
use crate::sources::with_database;
use arcus_changes::*;
use arcus_platform_rainbond_5::Rainbond;
use arcus_sdk::fake::{Fixture, World};

const FIXED: Outcome = Refused("rainbond.fixed");

fn accept(fixture: &mut Fixture, database: &Value) {
    if !database.is_null() {
        fixture.config = fixture
            .config
            .replacen('{', r#"{"accept-argv-secret":"exdb","#, 1);
    }
}

/// As the refusal says, after the operator has given Rainbond's services the new password.
fn correct_password(world: &mut World) {
    let text = world.text("manage01", ARGUMENTS).unwrap();
    world.write(
        "manage01",
        ARGUMENTS,
        text.replace("firstword", "secondword"),
    );
}

fn move_vip(fixture: &mut Fixture, address: &Value) {
    let address = address.as_str().unwrap();
    fixture.given.offers.gateway.as_mut().unwrap().address = address.into();
    let interface = &mut fixture.world.machine("manage01").interfaces[1];
    *interface.addresses.last_mut().unwrap() = format!("{address}/24");
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    let database = json!({ "host": "10.99.0.9", "port": 3306, "user": "rainbond" });
    let outside = |row: Row| {
        row.with("/database", database.clone())
            .with("/accept-argv-secret", "exdb")
    };
    let stays = Unchanged("without the setting, the value of the installation stays");
    Table::<Rainbond>::new(json!({ "version": "5.1" }), with_database)
        // Only the first installation reads `bundle`, `grctl` and `install`.
        .harmless(&[
            "/accept-argv-secret",
            "/bundle",
            "/grctl",
            "/install",
            "/installer-checks",
            "/timeouts",
            "/version",
        ])
        .check([
            add("/database", database.clone(), FIXED).also(accept),
            delete("/database", database.clone(), FIXED).also(accept),
            outside(change("/database/host", "10.99.0.9", "10.99.0.8", FIXED)),
            outside(change("/database/port", 3306, 3307, FIXED)),
            outside(change("/database/user", "rainbond", "other", FIXED)),
            outside(change("secret:exdb", "firstword", "secondword", FIXED)),
            outside(change("secret:exdb", "firstword", "secondword", Applied))
                .running(correct_password),
            add("/eip", "192.0.2.1", FIXED),
            change("/eip", "192.0.2.1", "192.0.2.2", FIXED),
            delete("/eip", "192.0.2.1", stays),
            add("/domain", "one.example", FIXED),
            change("/domain", "one.example", "two.example", FIXED),
            delete("/domain", "one.example", stays),
            add(
                "/init-node",
                "manage02",
                Refused("rainbond.init-node-moved"),
            ),
            change(
                "/init-node",
                "manage01",
                "manage02",
                Refused("rainbond.init-node-moved"),
            ),
            delete("/init-node", "manage01", stays),
            add("/region", "north", Stops("region:north")),
            change("/region", "rainbond", "north", Stops("region:north")),
            delete("/region", "rainbond", Unchanged("it is the default")),
            change("the VIP", VIP, "10.99.0.101", Applied).also(move_vip),
        ]);
}
