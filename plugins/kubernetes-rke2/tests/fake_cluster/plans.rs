//! Tests how the cluster is created, taken over, changed and upgraded, and how nodes come and go.

use crate::common::{
    CONFIG, FEW, NODES, OWN_SETTINGS, REGISTRIES, SETTINGS, TOKEN, bare, installed, with,
    with_server, world,
};
use arcus_kubernetes::fake::{names, registry};
use arcus_kubernetes_rke2::Rke2;
use arcus_sdk::contract::actions::{Action, Disruption};
use arcus_sdk::contract::types::Problem;
use arcus_sdk::fake::{Fixture, Lab, Package, Trouble, World, properties};

fn refusals(lab: &Lab<Rke2>) -> Vec<Problem> {
    match lab.plan() {
        Err(Trouble::Refused(problems)) => problems,
        Ok(_) => panic!("it was planned"),
        Err(trouble) => panic!("{trouble}"),
    }
}

fn code(fixture: Fixture) -> String {
    refusals(&Lab::new(fixture)).remove(0).code
}

/// Puts a new machine in place of this node.
fn replace(lab: &Lab<Rke2>, name: &str) {
    let fresh = world(&NODES).machines.remove(name).unwrap();
    *lab.world().machine(name) = fresh;
}

/// Steps with one of these verbs, in the order of the run.
fn performed<'a>(steps: &[&'a str], verbs: &[&str]) -> Vec<&'a str> {
    let has_verb = |id: &&&str| verbs.contains(&id.split(':').next().unwrap_or_default());
    steps.iter().filter(has_verb).copied().collect()
}

#[test]
fn the_token_is_only_in_files_for_root() {
    let lab = installed();
    let world = lab.world();
    for (name, machine) in &world.machines {
        for (path, file) in &machine.files {
            let text = String::from_utf8_lossy(&file.content);
            let is_ours = !path.starts_with("/var/lib/rancher/");
            assert!(
                !is_ours || path == TOKEN || !text.contains("secret"),
                "{name}: {path}"
            );
        }
    }
    assert_eq!(world.read("w1", TOKEN).unwrap().mode, 0o600);
    assert!(world.read("k1", TOKEN).is_none(), "it created the token");
}

#[test]
fn the_login_of_a_private_registry_is_only_in_a_file_for_root() {
    let config = r#"{"version": "1.34.3+rke2r1", "private-registry": "harbor.example.com"}"#;
    let fixture = with(config, world(&FEW)).given(|given| {
        let mut platform = registry();
        // It tries to get the operator's login.
        platform.login = Some(("admin".into(), "<registry-login>".into()));
        given.requirements.registries.push(platform);
    });
    let mut lab = Lab::<Rke2>::new(fixture.secret("registry-login", "dXNlcjpwYXNz"));
    lab.apply();
    let world = lab.world();
    assert_eq!(world.read("w1", REGISTRIES).unwrap().mode, 0o600);
    let text = world.text("w1", REGISTRIES).unwrap();
    let login = "  harbor.example.com:\n    auth:\n      auth: \"dXNlcjpwYXNz\"\n";
    assert!(text.contains(login), "{text}");
    assert_eq!(text.matches("dXNlcjpwYXNz").count(), 1, "{text}");
}

#[test]
fn a_registry_gets_its_authority_and_login_and_is_tested() {
    let config = r#"{"version": "1.34.3+rke2r1", "mirrors": {"docker.io": ["https://harbor.example/v2/hub"]},
        "registries": {"harbor.example": {"authority": "ca.pem", "login": {"user": "user", "password": "<secret:harbor>"}}}}"#;
    let mut lab = Lab::<Rke2>::new(with(config, world(&FEW)).secret("harbor", "pass"));
    lab.apply();
    let ca = "/etc/rancher/rke2/arcus-authority-harbor.example.pem";
    let text = lab.world().text("w1", REGISTRIES).unwrap();
    let access = format!(
        "  harbor.example:\n    auth:\n      auth: dXNlcjpwYXNz\n    tls:\n      ca_file: \"{ca}\""
    );
    assert!(text.contains(&access), "{text}");
    assert!(lab.world().read("w1", ca).is_some());
    let refuse = |world: &mut World| crate::common::set(world, "w1", "registries", "https 401");
    crate::common::only(&mut lab, "pull@w1", "v2/hub refuses the login", refuse)
        .by_hand(
            "or the registry itself",
            crate::common::unset("w1", "registries"),
        )
        .follow();
}

#[test]
fn the_token_of_the_leader_does_not_replace_a_rotated_one() {
    let mut lab = Lab::<Rke2>::new(with(CONFIG, world(&NODES)));
    lab.apply();
    lab.world()
        .write("k2", "/var/lib/rancher/rke2/server/token", "rotated");
    assert_eq!(lab.refusal()[0].code, "secret.conflict");
}

#[test]
fn a_password_of_a_registry_becomes_a_secret_without_a_restart() {
    const PASSWORD: &str = "a$b&c/d\"e'f\\g<h> 密码";
    let with_password = |password: &str| {
        let mut registry = registry();
        registry.login = Some(("robot$ci".into(), password.into()));
        let fixture = bare().secret("platform-x/hub", PASSWORD);
        fixture.given(|given| given.requirements.registries.push(registry))
    };
    let mut lab = Lab::<Rke2>::new(with_password(PASSWORD));
    lab.apply();
    *lab.fixture() = with_password("<secret:platform-x/hub>");
    assert_eq!(lab.apply().performed(), [""; 0]);
    let text = lab.world().text("w1", REGISTRIES).unwrap();
    let login = r#"password: "a$b&c/d\"e'f\\g<h> 密码""#;
    assert!(text.contains(login), "{text}");
}

#[test]
fn a_new_mirror_restarts_one_node_after_the_other() {
    let mut lab = installed();
    let config =
        r#"{"version": "1.34.3+rke2r1", "mirrors": {"docker.io": ["https://mirror.example.com"]}}"#;
    lab.fixture().config = config.into();
    let report = lab.apply();
    let runs = performed(&report.performed(), &["run"]);
    assert_eq!(runs, ["run:k1", "run:k2", "run:k3", "run:w1", "run:w2"]);
}

#[test]
fn a_dead_server_prevents_restarts_of_the_others_but_no_new_agent() {
    let mut lab = installed();
    let mut world = lab.world().clone();
    world.machine("k3").reachable = false;
    world.node("w3", "10.99.0.23", &["worker"]);
    let mut lab_with_new = Lab::<Rke2>::new(with(CONFIG, world));
    let report = lab_with_new
        .converge()
        .unwrap_or_else(|trouble| panic!("{trouble}"));
    assert!(
        report.performed().contains(&"run:w3"),
        "{:#?}",
        report.left()
    );

    lab.world().machine("k3").reachable = false;
    lab.fixture().config = r#"{"version": "1.34.3+rke2r1", "names": ["api.example.com"]}"#.into();
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert_eq!(performed(&report.performed(), &["run"]), [""; 0]);
}

#[test]
fn a_server_of_the_operator_becomes_highly_available() {
    let own = "token: \"secret\"\ningress-controller: \"none\"\n";
    let mut world = with_server(own);
    // It can be a link to that of RKE2, which must not be overwritten.
    world.write("k1", "/usr/local/bin/kubectl", "their own");
    let mut lab = Lab::<Rke2>::new(with(CONFIG, world));
    let steps = lab.plan().unwrap().steps;
    let mut adopting = steps
        .iter()
        .filter(|step| step.disrupts == [Disruption::Adopt]);
    assert_eq!(adopting.next().unwrap().id, "mark:kubernetes@k1");
    assert!(adopting.next().is_none());
    let report = lab.apply();
    // The snapshot is from before the first change of members.
    assert_eq!(
        performed(&report.performed(), &["run", "snapshot"]),
        [
            "run:k1",
            "snapshot:k1",
            "run:k2",
            "run:k3",
            "run:w1",
            "run:w2"
        ]
    );
    let world = lab.world();
    assert_eq!(world.text("k1", OWN_SETTINGS).as_deref(), Some(own));
    let settings = world.text("k1", SETTINGS).unwrap();
    assert!(settings.contains("10.99.0.100") && !settings.contains("server: "));
    assert_eq!(names(&world, "node").len(), 5);
    let kubectl = |node: &str| world.text(node, "/usr/local/bin/kubectl").unwrap();
    assert_eq!(kubectl("k1"), "their own");
    assert!(kubectl("k2").contains("/var/lib/rancher/rke2/bin/kubectl"));
}

#[test]
fn taking_over_a_server_can_be_interrupted_after_any_step() {
    let own = "ingress-controller: \"none\"\n";
    properties::every_prefix_can_be_resumed::<Rke2>(|| with(CONFIG, with_server(own)));
}

#[test]
fn the_plan_warns_before_it_replaces_registries_of_the_operator() {
    let config =
        r#"{"version": "1.34.3+rke2r1", "mirrors": {"docker.io": ["https://mirror.example.com"]}}"#;
    let mut world = with_server("ingress-controller: \"none\"\n");
    world.write("k1", REGISTRIES, "configs: {}\n");
    let mut lab = Lab::<Rke2>::new(with(config, world));
    assert_eq!(
        lab.plan().unwrap().warnings[0].code,
        "kubernetes.registries"
    );
    lab.apply();
    let original = format!("{REGISTRIES}.arcus-original");
    assert_eq!(
        lab.world().text("k1", &original).as_deref(),
        Some("configs: {}\n")
    );
    assert_eq!(lab.plan().unwrap().warnings, []);
}

#[test]
fn packages_and_an_image_archive_can_be_used() {
    let config = r#"{"version": "1.34.3+rke2r1", "package-version": "1.34.3~rke2r1-0.el9", "image-bundle": true}"#;
    let mut world = world(&FEW);
    for package in ["rke2-server", "rke2-agent"] {
        let unit = format!("{package}.service");
        world.offers(Package::new(package, "1.34.3~rke2r1-0.el9").unit(&unit));
    }
    world.directory("w1", "/etc/NetworkManager/conf.d");
    world.machine("w1").unit("NetworkManager.service").active = true;
    let mut lab = Lab::<Rke2>::new(with(config, world));
    let report = lab.apply();
    let verbs = ["install", "unpack", "reload-network", "images"];
    assert_eq!(
        performed(&report.performed(), &verbs),
        [
            "images:k1",
            "install:k1",
            "images:k2",
            "images:w1",
            "reload-network:w1",
            "install:k2",
            "install:w1"
        ]
    );
}

#[test]
fn a_cluster_with_other_settings_is_refused_before_the_first_change() {
    for (own, wanted) in [
        (
            "ingress-controller: \"ingress-nginx\"\n",
            "kubernetes.ingress",
        ),
        ("cluster-cidr: \"10.244.0.0/16\"\n", "kubernetes.fixed"),
        ("cni: \"cilium\"\n", "kubernetes.fixed"),
        ("egress-selector-mode: \"cluster\"\n", "kubernetes.fixed"),
    ] {
        assert_eq!(code(with(CONFIG, with_server(own))), wanted, "{own}");
    }
    let chosen =
        r#"{"version": "1.34.3+rke2r1", "settings": {"ingress-controller": "ingress-nginx"}}"#;
    let mut lab = Lab::<Rke2>::new(with(chosen, with_server("")));
    lab.apply();
}

#[test]
fn machines_of_other_clusters_and_with_other_names_are_refused() {
    let lab = installed();
    lab.world()
        .write("w1", "/var/lib/arcus-kubernetes/cluster", "another\n");
    let problem = refusals(&lab).remove(0);
    assert_eq!(
        (problem.code.as_str(), problem.node.as_deref()),
        ("kubernetes.foreign", Some("w1"))
    );

    let mut world = with_server("ingress-controller: \"none\"\n");
    let entry = world.memory.remove("node k1").unwrap();
    world.memory.insert("node other".into(), entry);
    world.nodes.push(arcus_sdk::contract::types::Node {
        name: "other".into(),
        address: "10.99.0.11".into(),
        roles: vec![],
        labels: vec![],
    });
    let own = world.machines["k1"].clone();
    world.machines.insert("other".into(), own);
    assert_eq!(code(with(CONFIG, world)), "kubernetes.name");
}

#[test]
fn expiring_certificates_restart_one_node_after_the_other() {
    let mut lab = installed();
    for name in ["k1", "k3", "w1"] {
        let mut world = lab.world();
        let memory = &mut world.machine(name).memory;
        memory.insert("old certificates".into(), String::new());
    }
    let report = lab.apply();
    assert_eq!(report.performed(), ["renew:k1", "renew:k3", "renew:w1"]);
}

#[test]
fn each_node_is_upgraded_after_the_one_before() {
    let old = r#"{"version": "1.33.7+rke2r1"}"#;
    let mut lab = Lab::<Rke2>::new(with(old, world(&NODES)));
    lab.apply();
    lab.world().pass(3_600);
    let mut world = lab.world().clone();
    for node in ["k3", "w1", "w2"] {
        arcus_kubernetes::fake::local_replica(&mut world, node, 180);
    }
    let mut lab = Lab::<Rke2>::new(with(CONFIG, world));
    let report = lab.apply();
    let verbs = ["snapshot", "drain", "unpack", "run", "uncordon"];
    let mut wanted = vec!["snapshot:k1".to_owned()];
    for (name, ..) in NODES {
        wanted.extend(verbs[1..].iter().map(|verb| format!("{verb}:{name}")));
    }
    assert_eq!(performed(&report.performed(), &verbs), wanted);
    let world = lab.world();
    for (name, ..) in NODES {
        assert_eq!(world.at(name).memory["kubelet"], "1.34.3+rke2r1");
        assert!(!world.memory[&format!("node {name}")].contains("\"cordoned\":true"));
    }
}

#[test]
fn an_upgrade_can_be_interrupted_after_any_step() {
    properties::every_prefix_can_be_resumed::<Rke2>(|| {
        let old = r#"{"version": "1.33.7+rke2r1"}"#;
        let mut lab = Lab::<Rke2>::new(with(old, world(&FEW)));
        lab.apply();
        lab.world().pass(3_600);
        let world = lab.world().clone();
        with(CONFIG, world)
    });
}

#[test]
fn releases_that_the_cluster_cannot_get_are_refused() {
    let world = installed().world().clone();
    for (version, wanted) in [
        ("1.33.7+rke2r1", "kubernetes.downgrade"),
        ("1.36.3+rke2r1", "kubernetes.skipped"),
    ] {
        let config = format!(r#"{{"version": "{version}"}}"#);
        assert_eq!(code(with(&config, world.clone())), wanted);
    }
    let mut more = world;
    more.node("w3", "10.99.0.23", &["worker"]);
    let config = r#"{"version": "1.35.7+rke2r1"}"#;
    assert_eq!(code(with(config, more)), "kubernetes.upgrade-waits");
}

#[test]
fn a_replaced_server_joins_again_with_consent() {
    for name in ["k1", "k2"] {
        let mut lab = installed();
        lab.world().pass(3_600);
        replace(&lab, name);
        if name == "k1" {
            // keepalived has moved the address.
            let address = "10.99.0.100/24".to_owned();
            lab.world().machine("k1").interfaces[1]
                .addresses
                .truncate(1);
            lab.world().machine("k2").interfaces[1]
                .addresses
                .push(address);
        }
        let desired = lab.plan().unwrap();
        let help = desired.warnings[0].help.as_ref().unwrap();
        assert!(help.contains(&format!("--accept data-loss:{name}")));
        let id = format!("delete:{name}");
        let delete = desired.steps.iter().find(|step| step.id == id).unwrap();
        assert_eq!(delete.disrupts, [Disruption::Data]);
        lab.apply();
        let world = lab.world();
        assert_eq!(names(&world, "node").len(), 5);
        let settings = world.text(name, SETTINGS).unwrap();
        assert!(settings.contains("server: \"https://10.99.0.100:9345\""));
    }
}

#[test]
fn a_replaced_agent_gets_its_labels_again() {
    let mut lab = installed();
    lab.world().pass(3_600);
    replace(&lab, "w1");
    let report = lab.apply();
    assert!(report.performed().contains(&"delete:w1"));
    let state = lab.world().memory["node w1"].clone();
    assert!(state.contains("node-role.kubernetes.io/worker"), "{state}");
}

#[test]
fn a_removed_server_leaves_nothing_behind() {
    let mut lab = installed();
    lab.world().pass(3_600);
    lab.removing("k2");
    let uninstall = lab.plan().unwrap().steps;
    let uninstall = uninstall
        .iter()
        .find(|step| step.id == "uninstall:k2")
        .unwrap();
    assert!(matches!(uninstall.action, Action::Job(_)));
    assert_eq!(uninstall.disrupts, [Disruption::Data]);
    let report = lab.apply();
    let verbs = ["snapshot", "drain", "stop", "delete", "uninstall"];
    assert_eq!(
        performed(&report.performed(), &verbs),
        [
            "snapshot:k1",
            "drain:k2",
            "stop:k2",
            "delete:k2",
            "uninstall:k2"
        ]
    );
    let world = lab.world();
    assert_eq!(names(&world, "node"), ["k1", "k3", "w1", "w2"]);
    assert!(world.read("k2", SETTINGS).is_none() && world.read("k2", TOKEN).is_none());
}

#[test]
fn a_server_stays_if_the_others_had_no_majority() {
    let mut lab = installed();
    lab.world().machine("k3").reachable = false;
    lab.removing("k2");
    assert_eq!(refusals(&lab)[0].code, "kubernetes.no-majority");
    // The dead one can go.
    lab.removing("k3");
    lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert_eq!(names(&lab.world(), "node"), ["k1", "k2", "w1", "w2"]);
}

#[test]
fn mistakes_in_the_cluster_file_are_reported_with_their_place() {
    for (config, wanted, pointer) in [
        (
            r#"{"version": "1.28.9+rke2r1"}"#,
            "kubernetes.version",
            "/version",
        ),
        (
            r#"{"version": "1.34.3+rke2r1", "package-version": "1.33.7~rke2r1-0.el9"}"#,
            "kubernetes.package-version",
            "/package-version",
        ),
        (
            r#"{"version": "1.34.3+rke2r1", "settings": {"tls-san": ["a"]}}"#,
            "kubernetes.settings",
            "/settings/tls-san",
        ),
        (
            r#"{"version": "1.34.3+rke2r1", "volumes": {"uploads": "10Gi"}}"#,
            "kubernetes.no-storage",
            "/volumes",
        ),
    ] {
        match Lab::<Rke2>::new(with(config, world(&NODES))).requirements() {
            Err(Trouble::Refused(problems)) => {
                let found = (problems[0].code.as_str(), problems[0].pointer.as_deref());
                assert_eq!(found, (wanted, Some(pointer)));
            }
            other => panic!("{config}: {other:?}"),
        }
    }
}

#[test]
fn other_plugins_get_the_api_at_its_address() {
    let offer = Lab::<Rke2>::new(bare()).kubernetes_offer().unwrap();
    assert_eq!(offer.version, "1.34.3");
    assert_eq!(offer.api, "https://10.99.0.100:6443");
    assert_eq!(offer.nodes, ["k1", "k2", "k3"]);
}

const MIRROR: &str =
    r#"{"version": "1.34.3+rke2r1", "mirrors": {"docker.io": ["https://mirror.example.com"]}}"#;

/// A cluster that has a mirror, and a cluster file without it.
fn without_the_mirror() -> Fixture {
    let mut lab = Lab::<Rke2>::new(with(MIRROR, world(&FEW)));
    lab.apply();
    let world = lab.world().clone();
    with(CONFIG, world)
}

#[test]
fn the_last_mirror_is_removed_unless_the_operator_has_edited_the_file() {
    let mut lab = Lab::<Rke2>::new(without_the_mirror());
    lab.world().write("w1", REGISTRIES, "mirrors: {}\n");
    assert_eq!(
        performed(&lab.apply().performed(), &["run"]),
        ["run:k1", "run:k2"]
    );
    assert!(lab.world().read("k1", REGISTRIES).is_none());
    assert!(lab.world().read("w1", REGISTRIES).is_some());
    properties::every_prefix_can_be_resumed::<Rke2>(without_the_mirror);
}

#[test]
fn a_minimal_system_gets_tar_before_the_archive_is_unpacked() {
    let mut lab = Lab::<Rke2>::new(with(CONFIG, world(&FEW)));
    lab.world()
        .offers(arcus_sdk::fake::Package::new("tar", "1.34"));
    arcus_kubernetes::fake::remember(&mut lab.world(), "w1", "minimal", "");
    let report = lab.apply();
    let mut done = performed(&report.performed(), &["tar", "unpack"]);
    done.retain(|it| it.starts_with("tar:") || it.ends_with(":w1"));
    assert_eq!(done, ["tar:w1", "unpack:w1"]);
}

#[test]
fn the_pod_network_gets_its_ports_and_firewalld_is_refused() {
    for (cni, port) in [("canal", 8472), ("calico", 4789), ("cilium", 8472)] {
        let config = format!(r#"{{"version": "1.34.3+rke2r1", "cni": "{cni}"}}"#);
        let input = Lab::<Rke2>::new(with(&config, world(&FEW))).input();
        let all = arcus_sdk::guest::openings::<Rke2>(input).unwrap();
        let tunnel = all.iter().find(|it| it.ports == (port, port)).unwrap();
        assert_eq!((tunnel.nodes.len(), tunnel.public), (FEW.len(), false));
    }
    let mut world = world(&FEW);
    world.machine("w1").unit("firewalld.service").active = true;
    let checks = arcus_sdk::fake::inspect::<Rke2>(with(CONFIG, world)).unwrap();
    let found = checks.iter().filter(|it| it.id == "firewalld");
    assert_eq!(
        Vec::from_iter(found.map(|it| it.node.as_deref())),
        [Some("w1")]
    );
}

#[test]
fn new_nodes_get_iptables_and_the_parser_if_they_use_apparmor() {
    let mut lab = Lab::<Rke2>::new(with(CONFIG, world(&FEW)));
    lab.world()
        .write("w1", "/sys/module/apparmor/parameters/enabled", "Y\n");
    assert_eq!(
        performed(&lab.apply().performed(), &["iptables", "apparmor"]),
        ["iptables:k1", "iptables:k2", "iptables:w1", "apparmor:w1"]
    );
    let packages = lab.world().at("w1").packages.clone();
    let remove = |world: &mut World| world.machine("w1").packages.clear();
    crate::common::only(
        &mut lab,
        "programs@w1",
        "install iptables and apparmor",
        remove,
    )
    .by_hand("install the named packages on w1", |lab| {
        lab.world().machine("w1").packages = packages;
    })
    .follow();
}

#[test]
fn a_renamed_node_is_refused() {
    let mut world = installed().world().clone();
    let machine = world.machines["k3"].clone();
    world.machines.insert("node3".into(), machine);
    let mut renamed = world.nodes[2].clone();
    renamed.name = "node3".into();
    // The simulated API finds the address of k3 here.
    world.nodes[2].roles.clear();
    world.nodes.push(renamed);
    let problem = refusals(&Lab::new(with(CONFIG, world))).remove(0);
    assert_eq!(problem.message, "Kubernetes knows node3 as k3");
}

#[test]
fn a_disruption_budget_refuses_only_an_upgrade() {
    let mut lab = installed();
    let budget = serde_json::json!({ "metadata": { "namespace": "shop", "name": "web" }, "status": { "expectedPods": 1 } });
    (lab.world()).put_object("policy/v1/poddisruptionbudgets", budget);
    lab.apply();
    lab.fixture().config = r#"{"version": "1.35.7+rke2r1"}"#.into();
    let problem = refusals(&lab).remove(0);
    assert!(
        problem.code == "kubernetes.budget" && problem.message.contains("shop/web"),
        "{problem:?}"
    );
}
