//! Changes of the clients, the proxy and the time servers of machines that run.

use arcus_changes::*;
use arcus_machines::Machines;
use arcus_sdk::contract::inputs::Proxy;
use arcus_sdk::fake::{Fixture, World};

const OUTAGE: Outcome = Consent("outage");
const ONE: &str = "10.1.0.5";
const OTHER: &str = "10.1.0.6";

/// With what the host derives from these settings.
fn fixture(config: &str) -> Fixture {
    let settings: Value = config.parse().unwrap();
    let list = |key: &str| {
        serde_json::from_value::<Vec<String>>(settings[key].clone()).unwrap_or_default()
    };
    crate::table::on(crate::world(), config).given(|given| {
        let nodes = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
            .map(String::from)
            .to_vec();
        let own = &mut given.preparation;
        own.time_sync = settings["time-sync"] == true;
        own.storage_clients =
            (settings["close-storage"] == true).then(|| [nodes, list("storage-clients")].concat());
        own.proxy = settings["proxy"].as_str().map(|url| Proxy {
            url: url.into(),
            direct: list("no-proxy"),
        });
        given.lock_nodes = vec!["a".into()];
    })
}

/// [`ONE`] connects to this port of a node.
fn connect(world: &mut World, port: u16) {
    let machine = world.machine("a");
    machine.listen(port, "server");
    let line = format!("0 0 10.0.0.1:{port} {ONE}:40000\n");
    machine.memory.insert("connections".into(), line);
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    let list = |one: &str| json!([one]);
    let closed = |row: Row| row.with("/close-storage", true);
    let servers = || (list("one.example"), list("two.example"));
    Table::<Machines>::new(json!({}), fixture)
        .harmless(&["/close-storage", "/firewall", "/time-sync"])
        .check([
            each("/trusted", list(ONE), list(OTHER), Applied),
            change("/trusted", list(ONE), list(OTHER), OUTAGE).running(|it| connect(it, 10250)),
            delete("/trusted", list(ONE), OUTAGE).running(|it| connect(it, 10250)),
            closed(each("/storage-clients", list(ONE), list(OTHER), Applied)),
            closed(delete("/storage-clients", list(ONE), OUTAGE)).running(|it| connect(it, 24007)),
            closed(add(
                "/storage-clients",
                list("10.244.0.0/24"),
                Refused("machines.pods-as-clients"),
            )),
            each(
                "/proxy",
                "http://one.example:3128",
                "http://two.example:3128",
                Applied,
            ),
            each("/no-proxy", servers().0, servers().1, Applied)
                .with("/proxy", "http://proxy:3128"),
            each("/time-servers", servers().0, servers().1, Applied).with("/time-sync", true),
            add(
                "/time-servers",
                servers().0,
                Warned("machines.time-servers"),
            ),
        ]);
}
