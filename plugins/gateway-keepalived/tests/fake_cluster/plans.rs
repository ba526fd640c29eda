//! Planned steps and refused plans.

use crate::common::{self, CONF, HA, VIP, converged, fixture, ha, holders, shared, text};
use arcus_gateway_keepalived::Keepalived;
use arcus_sdk::contract::actions::{Action, Disruption};
use arcus_sdk::contract::facts::Vrrp;
use arcus_sdk::contract::inputs::{AddressPurpose, HealthCheck};
use arcus_sdk::contract::types::Problem;
use arcus_sdk::fake::{Fixture, Lab, Trouble, with_nodes, with_pointers};
use arcus_sdk::guest;

fn refused(fixture: Fixture) -> Vec<Problem> {
    Lab::<Keepalived>::new(fixture).refusal()
}

fn vrid(text: &str) -> u8 {
    text.lines()
        .find_map(|line| line.trim().strip_prefix("virtual_router_id "))
        .unwrap()
        .parse()
        .unwrap()
}

fn heard(fixture: &mut Fixture, node: &str, source: &str, router_id: u8) {
    let router = Vrrp {
        source: source.into(),
        router_id,
        priority: 100,
    };
    fixture
        .world
        .machine(node)
        .heard
        .entry("eth0".into())
        .or_default()
        .push(router);
}

#[test]
fn configuration_of_a_gateway() {
    let steps = Lab::<Keepalived>::new(ha()).steps();
    let conf = text(&steps, "configure:manage02");
    let number = vrid(&conf);
    let wanted = format!(
        "# Written by Arcus for the cluster 6b0d6a51-3a3f-4f0e-9a55-2f7d1c1e8a10. Arcus overwrites manual changes.
# The original file is /etc/keepalived/keepalived.conf.arcus-original.
global_defs {{
    router_id manage02
    vrrp_version 3
    enable_script_security
    script_user root
    # Short advertisement intervals need real-time priority. By default, the kernel kills a real-time process that runs for 10 ms
    # without a pause. On a slow machine, keepalived would then stop for a minute and leave the address behind.
    vrrp_rt_priority 50
    vrrp_rlimit_rttime 1000000
}}

vrrp_script gateway {{
    script \"/etc/keepalived/arcus-gateway-check\"
    interval 2
    timeout 2
    fall 2
    rise 2
    # A failed check lowers the priority below that of every healthy gateway. If all fail, their order stays the same.
    weight -30
    init_fail
}}

vrrp_instance vip {{
    state BACKUP
    interface eth0
    virtual_router_id {number}
    priority 130
    advert_int 0.25
    unicast_peer {{
        10.99.0.11
        10.99.0.13
    }}
    virtual_ipaddress {{
        10.99.0.100/24 dev eth0
    }}
    track_script {{
        gateway
    }}
}}
"
    );
    assert_eq!(conf, wanted);
    for (node, priority) in [("manage01", 140), ("manage03", 120)] {
        assert!(
            text(&steps, &format!("configure:{node}")).contains(&format!("priority {priority}\n"))
        );
    }
}

#[test]
fn version_2_has_a_password_file() {
    let steps = Lab::<Keepalived>::new(fixture(
        2,
        r#"{"vip": "10.99.0.100/24", "version": 2, "unicast": false}"#,
    ))
    .steps();
    let conf = text(&steps, "configure:manage01");
    assert!(
        conf.contains("    advert_int 1\n")
            && conf.contains("    include /etc/keepalived/arcus-auth.conf\n")
            && conf.contains("vrrp_version 2\n")
    );
    assert!(
        !conf.contains("unicast") && !conf.contains("rt_priority"),
        "{conf}"
    );
    assert_eq!(
        text(&steps, "password:manage01"),
        "authentication {\n    auth_type PASS\n    auth_pass <vrrp>\n}\n"
    );
    let Action::File(file) = &steps
        .iter()
        .find(|step| step.id == "password:manage01")
        .unwrap()
        .action
    else {
        panic!()
    };
    assert_eq!(file.mode, 0o600);
    let Action::Service(service) = &steps
        .iter()
        .find(|step| step.id == "run:manage01")
        .unwrap()
        .action
    else {
        panic!()
    };
    assert!(service.newer_than.contains(&file.path));
}

#[test]
fn unhealthy_gateways_stay_below_healthy_ones() {
    // The simulated election panics for priorities that VRRP does not allow.
    for (gateways, first) in [(2, 140), (7, 140), (9, 140), (9, 18), (2, 4)] {
        let config = format!(r#"{{"vip": "10.99.0.100/24", "priority": {first}}}"#);
        let lab = converged(fixture(gateways, &config));
        let steps = lab.steps();
        let value = |node: usize, key: &str| {
            let text = text(&steps, &format!("configure:manage0{node}"));
            text.lines()
                .find_map(|line| line.trim().strip_prefix(key))
                .unwrap()
                .trim()
                .parse::<i32>()
                .unwrap()
        };
        let (best, worst, penalty) = (
            value(1, "priority "),
            value(gateways, "priority "),
            value(1, "weight "),
        );
        assert!(
            best > worst && best + penalty < worst && worst + penalty >= 1,
            "{gateways} from {first}: {best} {worst} {penalty}"
        );
        for unhealthy in 1..gateways {
            lab.world()
                .machine(&format!("manage0{unhealthy}"))
                .memory
                .insert("unhealthy".into(), String::new());
            lab.world().pass(1);
            assert_eq!(holders(&lab.world()), [format!("manage0{}", unhealthy + 1)]);
        }
        // If all gateways are unhealthy, the address stays.
        lab.world()
            .machine(&format!("manage0{gateways}"))
            .memory
            .insert("unhealthy".into(), String::new());
        lab.world().pass(1);
        assert_eq!(holders(&lab.world()), ["manage01"]);
    }
}

#[test]
fn original_configuration_is_kept() {
    let mut fixture = ha();
    fixture.world.directory("manage01", "/etc/keepalived");
    fixture.world.write("manage01", CONF, "by hand\n");
    let lab = converged(fixture);
    assert_eq!(
        lab.world()
            .text("manage01", &format!("{CONF}.arcus-original"))
            .as_deref(),
        Some("by hand\n")
    );
}

#[test]
fn configuration_is_added_to_that_of_others() {
    let lab = Lab::<Keepalived>::new(shared());
    let planned = lab.steps();
    assert!(
        planned.iter().all(|step| step.disrupts.is_empty()),
        "a reload keeps their address"
    );
    let added = text(&planned, "configure:manage02");
    for line in [
        "vrrp_script arcus_gateway {\n",
        "    user root\n",
        "vrrp_instance arcus_vip {\n    version 3\n    strict_mode off\n",
        "        arcus_gateway\n",
    ] {
        assert!(added.contains(line), "no {line:?} in {added}");
    }
    // Global settings would change their instances, too.
    assert!(!added.contains("script_user") && !added.contains("vrrp_version"));
    let lab = converged(shared());
    assert_eq!(
        lab.world().text("manage02", CONF).as_deref(),
        Some(
            "include conf.d/*.conf\n# >>> arcus\ninclude /etc/keepalived/arcus.conf\n# <<< arcus\n"
        )
    );
    assert!(lab.world().at("manage02").has_address("10.99.0.50"));
    assert_eq!(holders(&lab.world()), ["manage01"]);
    // The router id of their instance is not free.
    let mut asked = shared();
    asked.config = r#"{"vip": "10.99.0.100/24", "vrid": 51}"#.into();
    assert_eq!(with_nodes(&refused(asked)), ["vrid.in-use manage02"]);
}

#[test]
fn configuration_with_the_address_is_replaced() {
    let mut both = shared();
    let theirs = "vrrp_instance VI_1 {\n  virtual_router_id 51\n  virtual_ipaddress {\n    10.99.0.50/24\n    10.99.0.100/24\n  }\n}\n";
    both.world.write("manage02", common::THEIRS, theirs);
    let planned = Lab::<Keepalived>::new(both).steps();
    // The host asks before their address is taken away.
    assert!(text(&planned, "configure:manage02").contains("vrrp_instance vip {"));
    assert!(planned.iter().all(|step| step.id != "include:manage02"));
}

#[test]
fn configuration_is_the_file_that_the_daemon_reads() {
    let other = |file: &str| {
        let mut fixture = ha();
        let arguments = format!("DAEMON_ARGS=\"-f {file}\"\n");
        let path = "/etc/default/keepalived";
        fixture.world.write("manage02", path, arguments);
        fixture
    };
    let planned = Lab::<Keepalived>::new(other("/etc/keepalived/lb.conf")).steps();
    let step = |id: &str| &planned.iter().find(|step| step.id == id).unwrap().action;
    let Action::File(written) = step("configure:manage02") else {
        panic!()
    };
    assert_eq!(written.path, "/etc/keepalived/lb.conf");
    let Action::Service(service) = step("run:manage02") else {
        panic!()
    };
    assert!(service.newer_than.contains(&written.path));
    assert_eq!(
        with_nodes(&refused(other("/opt/lb/keepalived.conf"))),
        ["vrrp.other-folder manage02"]
    );
}

#[test]
fn address_outside_a_gateways_network_is_refused() {
    let outside = fixture(2, r#"{"vip": "10.98.0.100/24"}"#);
    assert_eq!(
        with_nodes(&refused(outside)),
        ["vip.outside-subnet manage01", "vip.outside-subnet manage02"]
    );
    let mut one = ha();
    one.world.machine("manage02").interfaces[1].addresses = vec!["10.98.0.12/24".into()];
    assert_eq!(with_nodes(&refused(one)), ["vip.outside-subnet manage02"]);
    assert_eq!(
        with_nodes(&refused(fixture(
            1,
            r#"{"vip": "10.99.0.100/24", "interface": "bond0"}"#
        ))),
        ["vip.no-interface manage01"]
    );
    assert_eq!(
        with_nodes(&refused(fixture(
            1,
            r#"{"vip": "10.99.0.100/24", "interface": "lo"}"#
        ))),
        ["vip.outside-subnet manage01"]
    );
}

#[test]
fn address_on_an_interface_without_its_own_address() {
    let mut fixture = fixture(2, r#"{"vip": "203.0.113.10/29", "interface": "eth1"}"#);
    for node in ["manage01", "manage02"] {
        let interfaces = &mut fixture.world.machine(node).interfaces;
        let mut public = interfaces[1].clone();
        (public.name, public.addresses) = ("eth1".into(), vec!["fe80::1/64".into()]);
        interfaces.push(public);
    }
    // The address is on its holder already. That is no address of its own.
    let holder = &mut fixture.world.machine("manage01").interfaces;
    holder[2].addresses.push("203.0.113.10/29".into());
    let plan = Lab::<Keepalived>::new(fixture).plan().unwrap();
    for node in ["manage01", "manage02"] {
        let conf = text(&plan.steps, &format!("configure:{node}"));
        for line in [
            "    interface eth0\n",
            "        203.0.113.10/29 dev eth1\n",
            "    track_interface {\n        eth1\n    }\n",
        ] {
            assert!(conf.contains(line), "{line:?} is not in {conf}");
        }
    }
    let warnings: Vec<_> = plan.warnings.iter().map(|one| one.code.as_str()).collect();
    assert_eq!(warnings, ["vip.routes"]);
}

#[test]
fn leftover_address_does_not_select_the_interface() {
    // The address is left over on another interface, which therefore seems to be in the network.
    let mut fixture = ha();
    let mut leftover = fixture.world.at("manage01").interfaces[1].clone();
    (leftover.name, leftover.addresses) = ("eth9".into(), vec!["10.99.0.100/24".into()]);
    fixture
        .world
        .machine("manage01")
        .interfaces
        .insert(0, leftover);
    assert!(
        text(
            &Lab::<Keepalived>::new(fixture).steps(),
            "configure:manage01"
        )
        .contains("interface eth0\n")
    );
}

#[test]
fn address_of_another_machine_is_refused() {
    let mut taken = ha();
    taken
        .world
        .machine("manage02")
        .neighbours
        .insert(VIP.into(), "02:AA:00:00:00:01".into());
    assert_eq!(with_nodes(&refused(taken)), ["vip.taken manage02"]);
    // A gateway that already holds the address is not another machine.
    let mut ours = ha();
    let mac = ours.world.at("manage03").interfaces[1].mac.to_uppercase();
    ours.world
        .machine("manage02")
        .neighbours
        .insert(VIP.into(), mac);
    converged(ours);
}

#[test]
fn router_id_avoids_other_machines() {
    let derived = vrid(&text(
        &Lab::<Keepalived>::new(ha()).steps(),
        "configure:manage01",
    ));
    let mut other = ha();
    heard(&mut other, "manage03", "10.99.0.250", derived);
    heard(&mut other, "manage01", "10.99.0.251", derived % 255 + 1);
    let lab = Lab::<Keepalived>::new(other.clone());
    assert_eq!(
        vrid(&text(&lab.steps(), "configure:manage01")),
        (derived + 1) % 255 + 1
    );
    // Advertisements of the cluster's own gateways do not count.
    let mut own = ha();
    heard(&mut own, "manage03", "10.99.0.11", derived);
    assert_eq!(
        vrid(&text(
            &Lab::<Keepalived>::new(own).steps(),
            "configure:manage01"
        )),
        derived
    );
    // A configured id is used or refused, never replaced.
    let mut asked = fixture(3, r#"{"vip": "10.99.0.100/24", "vrid": 77}"#);
    assert_eq!(
        vrid(&text(
            &Lab::<Keepalived>::new(asked.clone()).steps(),
            "configure:manage01"
        )),
        77
    );
    heard(&mut asked, "manage02", "10.99.0.250", 77);
    let problems = refused(asked);
    assert_eq!(with_nodes(&problems), ["vrid.in-use manage02"]);
    assert_eq!(problems[0].pointer.as_deref(), Some("/vrid"));
}

#[test]
fn router_id_never_changes() {
    let lab = converged(ha());
    let number = vrid(&text(&lab.steps(), "configure:manage01"));
    lab.world().machine("manage01").heard.insert(
        "eth0".into(),
        vec![Vrrp {
            source: "10.99.0.250".into(),
            router_id: number,
            priority: 1,
        }],
    );
    assert_eq!(vrid(&text(&lab.steps(), "configure:manage01")), number);
    // One remaining configuration file is enough.
    for node in ["manage01", "manage02"] {
        lab.world().remove(node, CONF);
    }
    assert_eq!(vrid(&text(&lab.steps(), "configure:manage01")), number);
}

#[test]
fn only_a_plan_that_starts_or_changes_keepalived_warns_of_unlisted_routers() {
    let lab = converged(ha());
    let number = vrid(&text(&lab.steps(), "configure:manage01"));
    let speaks = |node: &str, source: &str, router_id: u8, priority: u8| {
        lab.world()
            .machine(node)
            .heard
            .entry("eth0".into())
            .or_default()
            .push(Vrrp {
                source: source.into(),
                router_id,
                priority,
            });
    };
    lab.world().machine("manage03").unit(common::UNIT).active = false;
    // These are ignored: own gateways, other router ids, and a router that stops.
    speaks("manage02", "10.99.0.11", number, 140);
    speaks("manage02", "10.99.0.250", number % 255 + 1, 100);
    speaks("manage02", "10.99.0.251", number, 0);
    let warnings = || {
        lab.plan()
            .unwrap_or_else(|trouble| panic!("{trouble}"))
            .warnings
    };
    assert!(warnings().is_empty(), "{:#?}", warnings());
    // Another address of an own gateway, which is not in the cluster file.
    lab.world().machine("manage03").interfaces[1]
        .addresses
        .push("10.99.0.213/24".into());
    speaks("manage01", "10.99.0.213", number, 120);
    assert!(warnings().is_empty(), "{:#?}", warnings());
    speaks("manage01", "10.99.0.14", number, 110);
    speaks("manage02", "10.99.0.14", number, 110);
    speaks("manage02", "10.99.0.21", number, 90);
    let warned = warnings();
    assert_eq!(
        with_nodes(&warned),
        ["vrrp.unlisted manage01", "vrrp.unlisted manage02"]
    );
    assert!(
        warned[0]
            .message
            .starts_with("10.99.0.14 (priority 110) uses"),
        "{}",
        warned[0].message
    );
    assert!(
        warned[1]
            .message
            .starts_with("compute01 at 10.99.0.21 (priority 90) uses"),
        "{}",
        warned[1].message
    );
    lab.world().machine("manage03").unit(common::UNIT).active = true;
    assert!(warnings().is_empty(), "{:#?}", warnings());
    assert_eq!(lab.round_trips().unwrap(), 1);
    let edited = text(&lab.steps(), "configure:manage03") + "# edited\n";
    lab.world().write("manage03", CONF, edited);
    assert_eq!(warnings().len(), 2);
    // The warnings change nothing.
    assert_eq!(vrid(&text(&lab.steps(), "configure:manage01")), number);
}

#[test]
fn plan_waits_until_the_best_gateway_has_the_address() {
    let mut lab = converged(ha());
    let at = |lab: &Lab<Keepalived>, from: &str, to: &str| {
        let mut world = lab.world();
        world.machine(from).interfaces[1]
            .addresses
            .retain(|cidr| !cidr.starts_with(VIP));
        world.machine(to).interfaces[1]
            .addresses
            .push(format!("{VIP}/24"));
    };
    // The address moves back within a second. Until then, clients may not reach it.
    at(&lab, "manage01", "manage02");
    assert_eq!(lab.converge().unwrap().performed(), ["answering:vip"]);
    assert_eq!(holders(&lab.world()), ["manage01"]);
    // If the best gateway is unhealthy, the next one is the right holder.
    lab.world()
        .machine("manage01")
        .memory
        .insert("unhealthy".into(), String::new());
    at(&lab, "manage01", "manage02");
    assert!(lab.converge().unwrap().performed().is_empty());
}

#[test]
fn router_id_of_an_existing_configuration_is_kept() {
    let mut fixture = ha();
    fixture.world.directory("manage02", "/etc/keepalived");
    fixture.world.write("manage02", CONF, "vrrp_instance VI_1 {\n  virtual_router_id 51\n  virtual_ipaddress {\n    10.99.0.100\n  }\n}\n");
    assert_eq!(
        vrid(&text(
            &Lab::<Keepalived>::new(fixture).steps(),
            "configure:manage01"
        )),
        51
    );
}

#[test]
fn another_gateway_is_no_outage() {
    let lab = converged(fixture(2, HA));
    let mut more = fixture(2, HA);
    more.world = lab.world().clone();
    let roles = ["manage", "gateway"];
    more.world.node("manage03", "10.99.0.13", &roles);
    let runs = Lab::<Keepalived>::new(more).steps();
    // Otherwise, it would hear no advertisements, and take the address.
    let new = runs.iter().find(|step| step.id == "run:manage03").unwrap();
    assert!(new.after.contains(&"run:manage01".to_owned()));
    assert!(runs.iter().all(|step| step.disrupts.is_empty()));
}

#[test]
fn changed_address_is_an_outage_and_reaches_the_holder_last() {
    let mut lab = converged(ha());
    lab.fixture().config = r#"{"vip": "10.99.0.101/24"}"#.into();
    let runs: Vec<_> = lab
        .steps()
        .into_iter()
        .filter(|step| step.id.starts_with("run:"))
        .collect();
    let ids: Vec<&str> = runs.iter().map(|step| step.id.as_str()).collect();
    assert_eq!(ids, ["run:manage02", "run:manage03", "run:manage01"]);
    for step in &runs {
        assert_eq!(
            step.disrupts == [Disruption::Outage],
            step.id == "run:manage01",
            "{}",
            step.id
        );
    }
    assert!(
        ["run:manage02", "run:manage03"]
            .iter()
            .all(|other| runs[2].after.contains(&(*other).to_owned())),
        "{:?}",
        runs[2].after
    );
}

#[test]
fn changed_interval_is_an_outage_and_reaches_the_holder_last() {
    let mut lab = converged(ha());
    assert_eq!(holders(&lab.world()), ["manage01"]);
    assert!(
        lab.steps().iter().all(|step| step.disrupts.is_empty()),
        "nothing has changed"
    );
    lab.fixture().config = r#"{"vip": "10.99.0.100/24", "advert": "500ms"}"#.into();
    for step in lab.steps() {
        assert_eq!(
            step.disrupts == [Disruption::Outage],
            step.id == "run:manage01",
            "{}",
            step.id
        );
    }
    for first in ["manage01", "manage02", "manage03"] {
        let mut changed = fixture(3, r#"{"vip": "10.99.0.100/24", "advert": "500ms"}"#);
        changed.world = lab.world().clone();
        let mut lab = Lab::<Keepalived>::new(changed);
        lab.hurry(first);
        let report = lab.apply();
        let restarts: Vec<&str> = report
            .performed()
            .into_iter()
            .filter(|id| id.starts_with("run:"))
            .collect();
        assert_eq!(restarts.len(), 3);
        assert_eq!(restarts[2], "run:manage01");
    }
}

#[test]
fn incompatible_settings_can_be_changed() {
    let mut lab = converged(ha());
    for config in [
        r#"{"vip": "10.99.0.100/24", "version": 2}"#,
        r#"{"vip": "10.99.0.100/24", "version": 2, "vrid": 9}"#,
        HA,
    ] {
        lab.fixture().config = config.into();
        let report = lab
            .converge()
            .unwrap_or_else(|trouble| panic!("{config}: {trouble}"));
        assert!(report.is_done());
        assert_eq!(holders(&lab.world()), ["manage01"]);
    }
    // The unused password file is removed.
    assert_eq!(
        lab.world()
            .text("manage01", "/etc/keepalived/arcus-auth.conf"),
        None
    );
}

#[test]
fn no_restart_while_a_gateway_is_unreachable() {
    let mut lab = converged(ha());
    lab.world().machine("manage02").reachable = false;
    lab.fixture().config = r#"{"vip": "10.99.0.100/24", "advert": "500ms"}"#.into();
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert!(!report.is_done());
    assert!(
        !report.performed().iter().any(|id| id.starts_with("run:")),
        "{:?}",
        report.performed()
    );
}

#[test]
fn all_mistakes_are_reported_at_once() {
    let mistakes = |config: &str| {
        let problems =
            guest::gateway_offer::<Keepalived>(Lab::<Keepalived>::new(fixture(3, config)).input())
                .unwrap_err();
        with_pointers(&problems)
    };
    assert_eq!(mistakes(r#"{"vip": "10.99.0"}"#), ["net.cidr /vip"]);
    assert_eq!(mistakes(r#"{"vip": "fd00::1"}"#), ["vip.ipv6 /vip"]);
    assert_eq!(mistakes(r#"{"vip": "10.99.0.31"}"#), ["vip.is-a-node /vip"]);
    assert_eq!(mistakes(r#"{"vip": "fd00::1/64"}"#), ["vip.ipv6 /vip"]);
    assert_eq!(
        mistakes(r#"{"vip": "10.99.0.0/24"}"#),
        ["vip.not-a-host /vip"]
    );
    assert_eq!(
        mistakes(r#"{"vip": "10.99.0.255/24"}"#),
        ["vip.not-a-host /vip"]
    );
    assert_eq!(
        mistakes(r#"{"vip": "10.99.0.31/24"}"#),
        ["vip.is-a-node /vip"]
    );
    assert_eq!(
        mistakes(r#"{"vip": "10.99.0.100/24", "advert": 15}"#),
        ["vrrp.advert /advert"]
    );
    assert_eq!(
        mistakes(r#"{"vip": "10.99.0.100/24", "advert": "fast"}"#),
        ["vrrp.advert /advert"]
    );
    assert_eq!(
        mistakes(r#"{"vip": "10.99.0.100/24", "advert": "250ms", "version": 2}"#),
        ["vrrp.advert /advert"]
    );
    assert_eq!(
        mistakes(r#"{"vip": "10.99.0.31/24", "advert": "60s", "priority": 3}"#),
        [
            "vip.is-a-node /vip",
            "vrrp.advert /advert",
            "vrrp.priority /priority"
        ]
    );
    assert_eq!(mistakes("{}"), ["plugin.config "]);
    let input = Lab::<Keepalived>::new(ha()).input();
    assert_eq!(
        guest::gateway_offer::<Keepalived>(input).unwrap().address,
        VIP
    );
}

/// Two gateways and two managers on different machines.
pub fn separate_managers(config: &str) -> Fixture {
    let mut fixture = fixture(2, config);
    for (place, name) in ["manage01", "manage02"].into_iter().enumerate() {
        fixture
            .world
            .nodes
            .iter_mut()
            .find(|node| node.name == name)
            .unwrap()
            .roles = vec!["manage".into()];
        fixture.world.node(
            &format!("edge0{}", place + 1),
            &format!("10.99.0.4{}", place + 1),
            &["gateway"],
        );
    }
    with_control_plane(fixture)
}

fn with_control_plane(fixture: Fixture) -> Fixture {
    fixture.given(|given| {
        given.requirements.health.push(HealthCheck {
            role: "manage".into(),
            purpose: AddressPurpose::ControlPlane,
            url: "http://127.0.0.1:8888/v2/health".into(),
            unit: Some("rbd-api.service".into()),
        });
    })
}

#[test]
fn managers_can_have_a_second_address() {
    let lab = Lab::<Keepalived>::new(separate_managers(
        r#"{"vip": "10.99.0.100/24", "control-plane": "10.99.0.101/24", "vrid": 255}"#,
    ));
    let steps = lab.steps();
    let (edge, manager) = (
        text(&steps, "configure:edge02"),
        text(&steps, "configure:manage01"),
    );
    assert!(
        edge.contains("10.99.0.100/24")
            && edge.contains("virtual_router_id 255")
            && edge.contains("        10.99.0.41\n"),
        "{edge}"
    );
    assert!(
        manager.contains("10.99.0.101/24")
            && manager.contains("virtual_router_id 1\n")
            && manager.contains("        10.99.0.12\n"),
        "{manager}"
    );
    assert!(
        !manager.contains("10.99.0.41"),
        "the instances must not know each other"
    );
    assert!(
        text(&steps, "health:edge01").contains("rbd-gateway.service")
            && text(&steps, "health:manage02").contains("rbd-api.service")
    );
    let step = |id: &str| {
        steps
            .iter()
            .find(|step| step.id == id)
            .unwrap_or_else(|| panic!("no {id}"))
    };
    assert_eq!(step("answering:vip").provides, ["vip.answering"]);
    assert_eq!(
        (
            step("answering:control-plane-vip").node.as_str(),
            &step("answering:control-plane-vip").provides[..]
        ),
        ("manage01", &["vip.control-plane-answering".to_owned()][..])
    );
    let Ok(offer) = lab.gateway_offer() else {
        panic!("no offer")
    };
    assert_eq!(
        (offer.address.as_str(), offer.control_plane.as_deref()),
        ("10.99.0.100", Some("10.99.0.101"))
    );
    let checks = lab
        .verify()
        .unwrap_or_else(|trouble| panic!("{trouble}"))
        .checks;
    assert!(
        checks
            .iter()
            .any(|check| check.id == "control-plane-one-holder")
    );
}

#[test]
fn two_instances_have_different_router_ids() {
    let lab = Lab::<Keepalived>::new(separate_managers(
        r#"{"vip": "10.99.0.100/24", "control-plane": "10.99.0.101/24"}"#,
    ));
    let number = |id: &str| {
        text(&lab.steps(), id)
            .lines()
            .find_map(|line| {
                line.trim()
                    .strip_prefix("virtual_router_id ")
                    .map(str::to_owned)
            })
            .unwrap()
    };
    assert_ne!(number("configure:edge01"), number("configure:manage01"));
    assert_eq!(number("configure:manage02"), number("configure:manage01"));
}

#[test]
fn second_address_needs_managers_that_are_not_gateways() {
    let refused = |fixture: Fixture| match Lab::<Keepalived>::new(fixture).plan() {
        Err(Trouble::Refused(problems)) => (
            problems[0].code.clone(),
            problems[0].pointer.clone().unwrap(),
        ),
        other => panic!("not refused: {other:?}"),
    };
    let both = fixture(
        2,
        r#"{"vip": "10.99.0.100/24", "control-plane": "10.99.0.101/24"}"#,
    );
    assert_eq!(
        refused(with_control_plane(both)),
        ("vip.one-serves".into(), "/control-plane".into())
    );
    assert_eq!(
        refused(separate_managers(
            r#"{"vip": "10.99.0.100/24", "control-plane": "10.99.0.100/24"}"#
        )),
        ("vip.twice".into(), "/control-plane".into())
    );
    assert_eq!(
        refused(separate_managers(
            r#"{"vip": "10.99.0.100/24", "control-plane": "10.99.0.11/24"}"#
        )),
        ("vip.is-a-node".into(), "/control-plane".into())
    );
}

#[test]
fn the_address_is_not_offered_in_a_network_that_does_not_deliver_it() {
    let mut lab = converged(ha());
    // The fake network gives packets to the first machine with their address.
    lab.world().machine("compute01").reachable = false;
    let addresses = |lab: &mut Lab<Keepalived>, own: &[&str]| {
        lab.world().machine("compute01").interfaces[1].addresses =
            own.iter().map(|it| (*it).into()).collect();
    };
    addresses(&mut lab, &["10.99.0.21/24", "10.99.0.100/24"]);
    let (step, why) = lab.failure();
    assert!(
        step.starts_with("answering") && why.contains("use: existing"),
        "{step}: {why}"
    );
    addresses(&mut lab, &["10.99.0.21/24"]);
    lab.apply();
}

#[test]
fn a_node_with_an_earlier_address_names_its_own_as_the_source() {
    let mut fixture = ha();
    let interfaces = &mut fixture.world.machine("manage02").interfaces;
    let card = interfaces.iter_mut().find(|it| it.name == "eth0").unwrap();
    card.addresses.insert(0, "10.98.0.12/24".into());
    let conf = text(
        &Lab::<Keepalived>::new(fixture).steps(),
        "configure:manage02",
    );
    assert!(conf.contains("    unicast_src_ip 10.99.0.12\n"), "{conf}");
}
