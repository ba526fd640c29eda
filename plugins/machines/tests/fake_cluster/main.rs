//! The plugin on the fake cluster. The lab suite `machines` runs its scripts with real firewalls.

mod changes;
mod daily;
mod table;

use arcus_machines::Machines;
use arcus_sdk::contract::inputs::{Preparation, Proxy};
use arcus_sdk::fake::{Fixture, Lab, Package, World};
use arcus_sdk::prelude::*;

const FOLDER: &str = "/var/lib/arcus-machines";
const RULES: &str = "/var/lib/arcus-machines/rules";
const CHRONY: &str = "/etc/chrony/chrony.conf";

/// `a` has firewalld, and `b` has ufw. Nothing keeps the time. `open` and `notes` in the memory of a machine are the
/// rules of its firewall, and the output of the queries `installed` and `updates`.
fn world() -> World {
    let mut world = World::new();
    for (name, address) in [("a", "10.0.0.1"), ("b", "10.0.0.2"), ("c", "10.0.0.3")] {
        world.node(name, address, &["worker"]).clock.synchronised = false;
    }
    world.machine("a").unit("firewalld.service").active = true;
    world.directory("b", "/etc/ufw");
    world.write("b", "/etc/ufw/ufw.conf", "# ENABLED=no\nENABLED=yes\n");
    let chrony = Package::new("chrony", "4.3").unit("chrony.service");
    world.offers(chrony.file(CHRONY, "pool pool.ntp.org\n").reads(&[CHRONY]));
    world.offers(Package::new("nftables", "1.0.6"));
    world.simulate(|world, run| {
        let (node, last) = (&run.node, run.argv.last()?.as_str());
        let own = |key: &str| world.at(node).memory.get(key).cloned();
        let text = match last {
            "open" => {
                let rules = world.text(node, RULES)?;
                world.machine(node).memory.insert("open".into(), rules);
                String::new()
            }
            _ if run.argv[0].ends_with("install-nftables") => {
                match own("offline") {
                    Some(_) => world.write(node, &format!("{FOLDER}/no-nftables-from-{last}"), ""),
                    None => drop(
                        world
                            .machine(node)
                            .packages
                            .insert("nftables".into(), "1.0.6".into()),
                    ),
                }
                String::new()
            }
            "check-cluster" if own("offline").is_some() => {
                let output = run.prints("it cannot load its rules: nftables is not installed");
                return Some(Output {
                    status: 3,
                    ..output
                });
            }
            "check-cluster" | "load" => String::new(),
            _ if run.argv[0] == "kubectl" => "ok".into(),
            "bash" => own("reached").unwrap_or_default(),
            "sh" if run.stdin.starts_with(b"# nftables") && own("offline").is_some() => {
                return Some(run.fails(1, ""));
            }
            "sh" if run.stdin.starts_with(b"# flows") => own("flows").unwrap_or_default(),
            "check" if run.argv[0].ends_with("storage") => String::new(),
            "check" if own("open") == world.text(node, RULES) => String::new(),
            "check" => "missing: allow 80/tcp\n".into(),
            _ if run.argv[0] == "ss" => own("connections").unwrap_or_default(),
            "tracking" => "0A000001,10.0.0.1,11,0,0,Normal\n".into(),
            "sh" => own("notes").unwrap_or_default(),
            _ => return None,
        };
        Some(run.prints(text))
    });
    world
}

fn on(world: World) -> Fixture {
    let nodes = world.nodes.clone();
    let nodes: Vec<&Node> = nodes.iter().collect();
    let openings = vec![
        firewall::internal(&nodes, Protocol::Tcp, 80..=80),
        firewall::public(&nodes[..1], 80),
        firewall::internal(&nodes[..1], Protocol::Udp, 100..=200),
    ];
    let proxy = Some(Proxy {
        url: "http://proxy:3128".into(),
        direct: vec!["localhost".into()],
    });
    let config = r#"{"time-servers": ["ntp.example"]}"#;
    Fixture::new(include_str!("../../manifest.toml"), config, world).given(|given| {
        given.lock_nodes = vec!["a".into(), "b".into()];
        given.preparation = Preparation {
            firewall: true,
            openings,
            bundle: None,
            time_sync: true,
            proxy,
            storage_clients: None,
        };
    })
}

fn bare() -> Fixture {
    on(world())
}

arcus_sdk::properties!(Machines, bare);

#[test]
fn only_public_ports_are_open_to_everybody() {
    let mut lab = Lab::<Machines>::new(bare());
    lab.apply();
    let open = |lab: &Lab<Machines>, node: &str| lab.world().at(node).memory.get("open").cloned();
    assert_eq!(
        open(&lab, "a").unwrap(),
        "10.0.0.2 udp 100-200\n10.0.0.3 udp 100-200\nany tcp 80\n"
    );
    assert_eq!(
        open(&lab, "b").unwrap(),
        "10.0.0.1 tcp 80\n10.0.0.3 tcp 80\n"
    );
    assert_eq!(open(&lab, "c"), None, "it has no firewall");

    lab.fixture().given.preparation = Preparation::default();
    lab.apply();
    assert_eq!(open(&lab, "a").unwrap(), "");
    assert!(lab.world().read("a", "/etc/arcus-proxy").is_none());
}

#[test]
fn lock_nodes_serve_the_time_to_the_others() {
    let mut lab = Lab::<Machines>::new(bare());
    lab.apply();
    let (server, client) = {
        let world = lab.world();
        (
            world.text("a", CHRONY).unwrap(),
            world.text("c", CHRONY).unwrap(),
        )
    };
    let lines = "server ntp.example iburst prefer\nserver 10.0.0.2 iburst\nlocal stratum 10 orphan\nallow 10.0.0.2\nallow 10.0.0.3\n";
    assert!(
        server.starts_with("pool ") && server.contains(lines),
        "{server}"
    );
    assert!(
        client.contains("server 10.0.0.1 iburst\n") && !client.contains("allow"),
        "{client}"
    );
}

#[test]
fn chrony_of_ubuntu_does_not_wait_for_nts() {
    let mut world = world();
    for (node, version) in [("a", "26.04"), ("b", "20.04")] {
        let os = &mut world.machine(node).os;
        (os.id, os.version) = ("ubuntu".into(), version.into());
    }
    let mut lab = Lab::<Machines>::new(on(world));
    lab.apply();
    let settings = ["a", "b", "c"].map(|node| lab.world().text(node, CHRONY).unwrap());
    let ignores = settings.map(|it| it.contains("\nauthselectmode ignore\n"));
    assert_eq!(ignores, [true, false, false]);
    assert_eq!(findings(&lab), [""; 0]);
}

#[test]
fn a_new_chrony_serves_its_clock_as_soon_as_an_old_one() {
    for (version, line) in [
        ("4.6.1-3", "orphan\n"),
        ("4.7-1", "orphan waitunsynced 0\n"),
        ("4.10", "orphan waitunsynced 0\n"),
    ] {
        let mut world = world();
        let chrony = Package::new("chrony", version).unit("chrony.service");
        world.offers(chrony.file(CHRONY, "pool pool.ntp.org\n").reads(&[CHRONY]));
        let mut lab = Lab::<Machines>::new(on(world));
        lab.apply();
        let settings = lab.world().text("a", CHRONY).unwrap();
        assert!(settings.contains(line), "{version}: {settings}");
        assert_eq!(findings(&lab), [""; 0]);
    }
}

/// The checks that do not pass, with their details.
fn findings(lab: &Lab<Machines>) -> Vec<String> {
    let checks = lab.verify().unwrap().checks.into_iter();
    let others = checks.filter(|it| it.outcome.word() != "passed");
    Vec::from_iter(others.map(|it| format!("{} {}: {}", it.id, it.outcome.word(), it.detail)))
}

#[test]
fn verify_warns_of_a_node_that_needs_a_reboot() {
    let mut lab = Lab::<Machines>::new(bare());
    lab.apply();
    let found = "kernel vmlinuz-6.1.0-9\nreplaced glusterd.service\nreplaced srv-shared.mount\n";
    let update =
        |world: &mut World| drop((world.machine("b").memory).insert("notes".into(), found.into()));
    let warning = "updates warned: the kernel 6.1.0-9 was installed after the boot; \
        replaced programs or libraries still run in glusterd.service, srv-shared.mount";
    lab.advice("updates@b", "the kernel", update)
        .by_hand("`arcus node reboot b`", |lab| {
            assert_eq!(findings(lab), [warning]);
            lab.world().machine("b").memory.remove("notes");
        })
        .follow();
}

#[test]
fn an_apply_restores_what_a_node_has_lost() {
    let mut lab = Lab::<Machines>::new(bare());
    lab.apply();
    for (name, path) in [
        ("firewall@a", RULES),
        ("needrestart@a", "/etc/needrestart/conf.d/arcus.conf"),
        ("proxy@a", "/etc/arcus-proxy"),
        ("time@a", CHRONY),
    ] {
        lab.advice(name, "", |world| world.remove("a", path))
            .follow();
    }
    lab.advice("firewall@b", "80/tcp", |world| {
        world.machine("b").memory.clear()
    })
    .follow();
}

#[test]
fn a_program_that_keeps_the_time_stays_and_one_that_fails_needs_consent() {
    let mut world = world();
    world.machine("a").clock.synchronised = true;
    world.machine("b").unit("systemd-timesyncd.service").active = true;
    let steps = Lab::<Machines>::new(on(world)).steps();
    let risks = |id: &str| Some(steps.iter().find(|it| it.id == id)?.disrupts.clone());
    assert_eq!(risks("keep-time:time@a"), None);
    assert_eq!(risks("keep-time:time@b"), Some(vec![Disruption::Adopt]));
    assert_eq!(risks("keep-time:time@c"), Some(vec![]));
}

#[test]
fn a_reset_names_what_it_removes_and_what_stays() {
    let mut world = world();
    let notes = "unnoted old.service\nservice own.service stopped\nservice theirs.service running\nmount /srv/shared \n\
        package one \nreplaced /etc/one.conf\nedited /etc/hosts\n";
    world
        .machine("b")
        .memory
        .insert("notes".into(), notes.into());
    let mut lab = Lab::<Machines>::new(on(world));
    lab.resetting(false);
    let plan = lab.plan().unwrap();
    let titles: Vec<&str> = plan.steps[1..].iter().map(|it| it.title.as_str()).collect();
    let wanted = [
        "stop own; unmount /srv/shared",
        "remove the packages one",
        "remove the files of Arcus; restore /etc/one.conf",
    ];
    assert_eq!(titles, wanted);
    let codes: Vec<&str> = plan.warnings.iter().map(|it| it.code.as_str()).collect();
    assert_eq!(codes, ["reset.edited", "reset.unnoted"]);

    lab.world().machine("c").reachable = false;
    assert_eq!(lab.refusal()[0].code, "node.unreachable");
}

mod closed {
    use super::*;
    use arcus_sdk::contract::facts::{Fact, Probe, Socket};

    fn closed() -> Fixture {
        bare().given(|given| {
            let offer = |source: &str, fstype: &str, servers| StorageOffer {
                source: source.into(),
                fstype: fstype.into(),
                servers,
                ..StorageOffer::default()
            };
            given.offers.storage = vec![
                (
                    "new".into(),
                    offer(
                        "10.0.0.1:/data",
                        "glusterfs",
                        vec![("10.0.0.1".into(), 24007)],
                    ),
                ),
                ("old".into(), offer("nas.example:/data", "nfs4", Vec::new())),
            ];
            given.preparation.storage_clients = Some(
                ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.1.0.0/24"]
                    .map(Into::into)
                    .to_vec(),
            );
        })
    }

    arcus_sdk::properties!(Machines, closed);

    #[test]
    fn all_nodes_keep_pods_away_and_servers_also_other_machines() {
        let mut lab = Lab::<Machines>::new(closed());
        assert!(
            lab.step("close-storage:c")
                .after
                .contains(&"close-storage:a".into())
        );
        lab.apply();
        let rules =
            |lab: &Lab<Machines>, node| lab.world().text(node, "/var/lib/arcus-machines/storage");
        let servers = "server 10.0.0.1 24007\nserver 10.0.0.1 49152-60999\nserver 10.1.0.0/24 24007\n\
                       server 10.1.0.0/24 49152-60999\nserver nas.example 2049\n";
        assert_eq!(rules(&lab, "c").unwrap(), servers);
        let own = "client 10.0.0.1\nclient 10.0.0.2\nclient 10.0.0.3\nclient 10.1.0.0/24\nown 24007\nown 49152-60999\n";
        assert_eq!(rules(&lab, "a").unwrap(), format!("{own}{servers}"));

        lab.fixture().given.preparation.storage_clients = None;
        lab.apply();
        assert!(rules(&lab, "a").is_none());
    }

    #[test]
    fn the_place_for_disks_is_closed_too() {
        let place = StorageOffer {
            servers: vec![("10.0.0.2".into(), 9000)],
            ..StorageOffer::default()
        };
        let mut lab = Lab::<Machines>::new(
            closed().given(|given| given.offers.disks = vec![("new".into(), place)]),
        );
        lab.apply();
        let rules = lab
            .world()
            .text("b", "/var/lib/arcus-machines/storage")
            .unwrap();
        assert!(
            rules.contains("own 9000\n") && rules.contains("server 10.0.0.2 9000\n"),
            "{rules}"
        );
    }

    #[test]
    fn pods_are_no_clients() {
        let network = NetworkOffer {
            pods: "10.1.0.0/16".into(),
            ..NetworkOffer::default()
        };
        let lab =
            Lab::<Machines>::new(closed().given(|given| given.offers.network = Some(network)));
        assert_eq!(lab.refusal()[0].code, "machines.pods-as-clients");
    }

    #[test]
    fn a_client_that_would_be_refused_needs_consent() {
        for (client, needs) in [
            ("10.0.0.2", false),
            ("[::ffff:10.1.0.7]", false),
            ("10.0.0.99", true),
        ] {
            let lab = Lab::<Machines>::new(closed());
            lab.world().on_probe(|_, _, probe| {
                let socket = Socket {
                    tcp: true,
                    address: "*".into(),
                    port: 24007,
                    process: "glusterd".into(),
                };
                matches!(probe, Probe::Sockets).then(|| Fact::Sockets(vec![socket]))
            });
            let listed = format!(
                "Recv-Q Send-Q Local Address:Port Peer Address:Port\n0 0 10.0.0.1:24007 {client}:49151\n"
            );
            lab.world()
                .machine("a")
                .memory
                .insert("connections".into(), listed);
            assert_eq!(
                lab.step("storage-rules:a").disrupts == [Disruption::Outage],
                needs,
                "{client}"
            );
        }
    }
}
