//! The table of the cluster. CI's clusters try its rules in a real kernel.

use super::{findings, world};
use arcus_machines::Machines;
use arcus_sdk::contract::facts::Fact;
use arcus_sdk::contract::inputs::Proxy;
use arcus_sdk::fake::{Fixture, Lab, World};
use arcus_sdk::prelude::*;
use serde_json::json;

const RULES: &str = "/var/lib/arcus-machines/cluster";
const UNIT: &str = "arcus-close-storage.service";

/// Kubernetes with a pod network of Arcus, a VIP, and GlusterFS on `a`. The file has nothing about machines but `config`.
pub fn on(world: World, config: &str) -> Fixture {
    let nodes = world.nodes.clone();
    let names = Vec::from_iter(nodes.iter().map(|it| it.name.clone()));
    let nodes = Vec::from_iter(&nodes);
    let openings = vec![
        firewall::internal(&nodes, Protocol::Tcp, 10250..=10250),
        firewall::internal(&nodes, Protocol::Udp, 4789..=4789),
        firewall::internal(&nodes[..2], Protocol::Vrrp, 0..=0),
        firewall::internal(&nodes[..1], Protocol::Tcp, 49152..=60999),
        firewall::public(&nodes, 6443),
    ];
    Fixture::new(include_str!("../../manifest.toml"), config, world).given(|given| {
        given.preparation.openings = openings;
        given.requirements.machines = vec![Machine {
            role: "worker".into(),
            ports: vec![8443],
            ..Machine::default()
        }];
        given.requirements.pods = Some(PodNodes {
            nodes: names.clone(),
            ..PodNodes::default()
        });
        given.offers.network = Some(NetworkOffer {
            pods: "10.244.0.0/16".into(),
            ..NetworkOffer::default()
        });
        given.offers.gateway = Some(GatewayOffer {
            address: "10.0.0.100".into(),
            nodes: names[..2].to_vec(),
            control_plane: None,
        });
        given.offers.kubernetes = Some(KubernetesOffer {
            pods: "10.244.0.0/16".into(),
            services: "10.96.0.0/16".into(),
            kubeconfig: "/etc/kubernetes/admin.conf".into(),
            nodes: names[..2].to_vec(),
            ..KubernetesOffer::default()
        });
        let storage = StorageOffer {
            fstype: "glusterfs".into(),
            servers: vec![("10.0.0.1".into(), 24007)],
            ..StorageOffer::default()
        };
        given.offers.storage = vec![("glusterfs".into(), storage)];
    })
}

fn plain() -> Fixture {
    on(world(), "{}")
}

arcus_sdk::properties!(Machines, plain);

fn applied(fixture: Fixture) -> Lab<Machines> {
    let mut lab = Lab::new(fixture);
    lab.apply();
    lab
}

fn rules(lab: &Lab<Machines>, node: &str) -> String {
    lab.world().text(node, RULES).unwrap()
}

/// The list on `a`, in one line.
fn trusted(lab: &Lab<Machines>) -> String {
    let list = lab.world().text("a", "/etc/arcus-trusted").unwrap();
    Vec::from_iter(list.lines().filter_map(|it| it.split(' ').nth(1))).join(" ")
}

fn chain(rules: &str, name: &str) -> String {
    let (_, rest) = rules.split_once(&format!("chain {name} {{")).unwrap();
    rest.split_once("\n  }").unwrap().0.to_owned()
}

fn add_interface(lab: &Lab<Machines>, node: &str, name: &str, address: &str) {
    lab.world().machine(node).interfaces.push(NetworkInterface {
        name: name.into(),
        addresses: vec![address.into()],
        ..NetworkInterface::default()
    });
}

fn remember(lab: &Lab<Machines>, node: &str, key: &str, text: &str) {
    (lab.world().machine(node).memory).insert(key.into(), text.into());
}

fn warnings(lab: &Lab<Machines>) -> Vec<String> {
    let all = lab.plan().unwrap().warnings.into_iter();
    Vec::from_iter(all.map(|it| format!("{}; {}", it.message, it.help.unwrap_or_default())))
}

#[test]
fn only_what_plugins_call_internal_is_closed() {
    let lab = applied(plain());
    let input = chain(&rules(&lab, "a"), "input");
    for closed in [
        "10250",
        "4789",
        "24007",
        "49152-60999",
        "10.244.0.0/16",
        "10.96.0.0/16",
    ] {
        assert!(input.contains(closed), "{closed}: {input}");
    }
    assert!(
        !input.contains("6443") && !input.contains("8443"),
        "{input}"
    );
    let has_vrrp = |node| rules(&lab, node).contains("# vrrp 10.0.0.100\n");
    assert_eq!(["a", "b", "c"].map(has_vrrp), [true, true, false]);
    assert!(!rules(&lab, "b").contains("24007"));
}

#[test]
fn routed_pods_and_networks_of_others_stay_open() {
    let routed = AddressRange {
        range: "10.244.0.0/16".into(),
        purpose: "routed pods".into(),
        pointer: None,
    };
    for fixture in [
        plain().given(|it| it.requirements.ranges.push(routed)),
        plain().given(|it| it.offers.network = None),
        plain().given(|it| it.offers.network.as_mut().unwrap().by_platform = true),
    ] {
        let rules = rules(&applied(fixture), "a");
        assert!(
            !rules.contains("ct original") && rules.contains("10250"),
            "{rules}"
        );
    }
}

#[test]
fn ssh_stays_open_in_the_range_of_the_bricks() {
    let mut world = world();
    world.machine("a").listen(50022, "sshd");
    assert!(rules(&applied(on(world, "{}")), "a").contains("tcp dport 50022 accept"));
}

#[test]
fn the_list_gets_neither_the_storage_nor_the_range_of_the_pods() {
    let config = r#"{"trusted": ["10.240.0.1/13", "10.1.0.5"], "storage-clients": ["10.2.0.5"]}"#;
    let lab = applied(on(world(), config));
    assert_eq!(
        trusted(&lab),
        "10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.100 10.1.0.5 10.240.0.0/14 10.245.0.0/16 10.246.0.0/15"
    );
    let [internal, storage] = ["internal", "storage"].map(|it| chain(&rules(&lab, "a"), it));
    assert!(internal.contains("10.1.0.5") && !internal.contains("10.2.0.5"));
    assert!(storage.contains("10.2.0.5") && !storage.contains("10.1.0.5"));

    let open = rules(&applied(on(world(), r#"{"close-storage": false}"#)), "a");
    assert!(!open.contains("24007") && !open.contains("49152") && open.contains("10250"));
}

#[test]
fn a_node_keeps_its_further_addresses_while_it_is_away() {
    let mut lab = Lab::<Machines>::new(plain());
    for (name, address) in [
        ("eth1", "10.1.0.3/24"),
        ("docker0", "172.17.0.1/16"),
        ("eth2", "fe80::1/64"),
    ] {
        add_interface(&lab, "c", name, address);
    }
    lab.apply();
    let all = "10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.100 10.1.0.3";
    assert_eq!(trusted(&lab), all);
    lab.world().machine("c").reachable = false;
    lab.converge().unwrap();
    assert_eq!(trusted(&lab), all);

    lab.world().machine("c").reachable = true;
    lab.world()
        .machine("c")
        .interfaces
        .retain(|it| it.name != "eth1");
    lab.apply();
    assert!(!trusted(&lab).contains("10.1.0.3"));
}

#[test]
fn a_vip_loses_its_trust_in_the_apply_that_replaces_it() {
    let mut lab = applied(plain());
    add_interface(&lab, "a", "eth0", "10.0.0.100/24");
    lab.fixture().given.offers.gateway.as_mut().unwrap().address = "10.0.0.101".into();
    lab.apply();
    assert_eq!(trusted(&lab), "10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.101");

    // A load balancer outside forwards the connections of others.
    lab.fixture()
        .given
        .offers
        .gateway
        .as_mut()
        .unwrap()
        .nodes
        .clear();
    lab.apply();
    assert_eq!(trusted(&lab), "10.0.0.1 10.0.0.2 10.0.0.3");
}

#[test]
fn nodes_that_only_kubernetes_knows_are_trusted_also_while_its_api_is_down() {
    let mut world = world();
    let addresses = json!([{ "address": "10.0.0.9" }, { "address": "extra" }]);
    let node = json!({ "metadata": { "name": "extra" }, "status": { "addresses": addresses } });
    world.put_object("v1/nodes", node);
    let mut lab = applied(on(world, "{}"));
    assert!(trusted(&lab).contains("10.0.0.9"));
    lab.world()
        .refuse_resource("v1/nodes", "connection refused");
    lab.apply();
    assert!(trusted(&lab).contains("10.0.0.9"));
}

#[test]
fn a_new_node_waits_until_the_others_trust_it() {
    let mut lab = applied(plain());
    lab.world().node("d", "10.0.0.4", &["worker"]);
    let waits_for = lab.step("known:d").after;
    for node in ["a", "b", "c"] {
        let id = format!("close-storage:{node}");
        assert!(waits_for.contains(&id), "{waits_for:?}");
        assert_eq!(lab.step(&id).about.as_deref(), Some("d"));
    }
    lab.apply();
    assert!(trusted(&lab).contains("10.0.0.4"));
}

#[test]
fn repair_updates_the_table_only_for_new_addresses() {
    let mut lab = applied(plain());
    lab.repairing();
    assert_eq!(lab.steps(), []);
    add_interface(&lab, "b", "eth1", "10.1.0.2/24");
    lab.world().machine("c").reachable = false;
    assert!(lab.steps().iter().all(|it| it.node != "c"));
    lab.converge().unwrap();
    assert!(rules(&lab, "a").contains("10.1.0.2"));
}

#[test]
fn an_open_connection_that_would_be_refused_needs_consent() {
    let config = r#"{"trusted": ["10.1.0.5"]}"#;
    for (port, client, list) in [
        (10250, "10.0.0.2", None),
        (10250, "[::ffff:10.244.1.7]", None),
        (10250, "10.1.0.5", None),
        (8443, "10.0.0.99", None),
        (10250, "10.0.0.99", Some("trusted")),
        (24007, "10.1.0.5", Some("storage-clients")),
    ] {
        let lab = Lab::<Machines>::new(on(world(), config));
        lab.world().machine("a").listen(port, "server");
        remember(
            &lab,
            "a",
            "connections",
            &format!("0 0 10.0.0.1:{port} {client}:40000\n"),
        );
        let wanted = Vec::from_iter(list.map(|list| format!(
            "{client} is connected to port {port} on a, and will be refused; if it is yours, add `{list}: [{client}]` to `machines`"
        )));
        assert_eq!(warnings(&lab), wanted);
        assert_eq!(lab.step("table:a").disrupts.len(), wanted.len());
    }
}

#[test]
fn so_does_a_connection_to_a_pod() {
    let lab = Lab::<Machines>::new(plain());
    add_interface(&lab, "b", "cni0", "10.244.1.1/24");
    remember(
        &lab,
        "b",
        "flows",
        "10.0.0.1 10.0.0.2 4789\n10.0.0.99 10.244.1.7 80\n",
    );
    let [warning] = &warnings(&lab)[..] else {
        panic!("{:?}", warnings(&lab))
    };
    assert!(warning.starts_with("10.0.0.99 is connected to 10.244.1.7 port 80 on b"));
    assert_eq!(lab.step("table:b").disrupts, [Disruption::Outage]);
}

#[test]
fn a_former_node_counts_only_if_it_still_runs() {
    for (reach, risks) in [(Reachability::Silent, 0), (Reachability::Open, 1)] {
        let lab = applied(plain());
        lab.world().nodes.retain(|it| it.name != "c");
        lab.world().machine("a").listen(10250, "kubelet");
        remember(
            &lab,
            "a",
            "connections",
            "0 0 10.0.0.1:10250 10.0.0.3:40000\n",
        );
        let answer = move |_: &World, _: &str, probe: &Probe| {
            matches!(probe, Probe::Reach(_)).then_some(Fact::Reach(reach))
        };
        lab.world().on_probe(answer);
        assert_eq!(lab.step("table:a").disrupts.len(), risks);
    }
}

#[test]
fn closing_a_port_of_users_asks_once_also_without_a_connection() {
    let mut world = world();
    world.machine("a").listen(6060, "server");
    let node = world.nodes[0].clone();
    let mut lab = Lab::<Machines>::new(on(world, "{}").given(|it| {
        let internal = firewall::internal(&[&node], Protocol::Tcp, 6060..=6060);
        it.preparation
            .openings
            .extend([internal, firewall::public(&[&node], 6060)]);
    }));
    assert!(warnings(&lab)[0].starts_with("port 6060 of a will be open only to"));
    assert_eq!(lab.step("table:a").disrupts, [Disruption::Outage]);
    lab.apply();
    lab.world().node("d", "10.0.0.4", &["worker"]);
    assert!(warnings(&lab).is_empty() && lab.step("table:a").disrupts.is_empty());
}

#[test]
fn without_nftables_the_apply_goes_on_and_verify_fails() {
    let mut lab = Lab::<Machines>::new(plain());
    remember(&lab, "b", "offline", "");
    lab.apply();
    assert!(lab.world().text("b", "/etc/arcus-trusted").is_some());
    assert_eq!(
        findings(&lab),
        ["table failed: it cannot load its rules: nftables is not installed"]
    );
    // The repositories answer again.
    lab.world().machine("b").memory.remove("offline");
    assert_eq!(lab.apply().performed(), ["try-nftables:b"]);
}

#[test]
fn verify_notices_lost_rules_and_a_connection_that_arrives() {
    let mut lab = applied(plain());
    for path in [RULES, "/etc/arcus-trusted"] {
        lab.advice("table@b", "no rules", |world| world.remove("b", path))
            .follow();
    }
    remember(&lab, "c", "reached", "10.96.0.1 port 443\n");
    let found = findings(&lab);
    assert!(
        found[0].ends_with("not trusted reaches 10.96.0.1 port 443"),
        "{found:?}"
    );
}

#[test]
fn a_node_that_leaves_loses_the_table_but_keeps_the_storage_closed() {
    for clients in [None, Some(vec!["10.0.0.0/24".to_owned()])] {
        let is_closed = clients.is_some();
        let mut lab = applied(plain().given(|it| it.preparation.storage_clients = clients));
        lab.removing("c");
        lab.apply();
        let world = lab.world();
        assert!(
            world.read("c", RULES).is_none() && world.read("c", "/etc/arcus-trusted").is_none()
        );
        assert_eq!(world.at("c").runs(UNIT), is_closed);
    }
}

#[test]
fn a_firewall_lets_the_list_pass_to_internal_ports() {
    let fixture = on(world(), r#"{"trusted": ["10.1.0.5"]}"#);
    let lab = applied(fixture.given(|it| it.preparation.firewall = true));
    let open = lab.world().text("a", super::RULES).unwrap();
    let of_list = Vec::from_iter(open.lines().filter(|it| it.starts_with("10.1.0.5 ")));
    assert_eq!(
        of_list,
        ["10.1.0.5 tcp 10250", "10.1.0.5 udp 4789", "10.1.0.5 vrrp 0"]
    );
    assert!(open.contains("10.0.0.2 tcp 8443\n"), "{open}");
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    use arcus_changes::{Applied, Consent, Table, delete, each};
    let fixture = |config: &str| on(world(), config).given(|it| it.preparation.time_sync = true);
    let connect = |world: &mut World| {
        let machine = world.machine("a");
        machine.listen(10250, "kubelet");
        let line = "0 0 10.0.0.1:10250 10.1.0.5:40000\n";
        machine.memory.insert("connections".into(), line.into());
    };
    // The host makes `preparation` of these settings.
    let proxy = |fixture: &mut Fixture, url: &serde_json::Value| {
        fixture.given.preparation.proxy = url.as_str().map(|url| Proxy {
            url: url.into(),
            direct: Vec::new(),
        });
    };
    let direct = |fixture: &mut Fixture, list: &serde_json::Value| {
        let direct = serde_json::from_value(list.clone()).unwrap_or_default();
        fixture.given.preparation.proxy = Some(Proxy {
            url: "http://proxy".into(),
            direct,
        });
    };
    let list = |entry: &str| json!([entry]);
    let table = Table::<Machines>::new(json!({}), fixture);
    (table.harmless(&["/close-storage", "/firewall", "/time-sync"])).check([
        each("/trusted", list("10.1.0.5"), list("10.2.0.0/24"), Applied),
        delete("/trusted", list("10.1.0.5"), Consent("outage")).running(connect),
        each(
            "/storage-clients",
            list("10.1.0.5"),
            list("10.2.0.0/24"),
            Applied,
        ),
        each(
            "/time-servers",
            list("one.example"),
            list("two.example"),
            Applied,
        ),
        each(
            "/proxy",
            "http://one.example",
            "http://two.example",
            Applied,
        )
        .also(proxy),
        each(
            "/no-proxy",
            list("one.example"),
            list("two.example"),
            Applied,
        )
        .also(direct),
    ]);
}
