//! Every check passes on machines that meet the requirements, and fails when one fact changes.

use arcus_preflight::Inspection;
use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::contract::facts::{
    Fact, FileChange, Mounted, NetworkInterface, Probe, Route, Socket,
};
use arcus_sdk::contract::inputs::{
    AddressRange, Connection, Disk, DiskKind, Machine, PodNodes, SharedDirectory, StorageOffer,
};
use arcus_sdk::fake::{Fixture, Invocation, World, inspect};

const MANIFEST: &str = include_str!("../manifest.toml");

fn mount(target: &str, gb: u64) -> Mounted {
    Mounted {
        source: format!("/dev/{}", target.replace('/', "_")),
        target: target.into(),
        fstype: "xfs".into(),
        options: vec![],
        size_bytes: gb * 1_000_000_000,
        free_bytes: gb * 900_000_000,
        live: true,
        fstab: None,
        boot_file: None,
    }
}

/// Machines that meet the requirements of [`fixture`].
fn world() -> World {
    let mut world = World::new();
    world.node("manage01", "10.99.0.11", &["manage", "gateway"]);
    world.node("manage02", "10.99.0.12", &["manage", "gateway"]);
    world.node("compute01", "10.99.0.21", &["compute"]);
    world.node("storage01", "10.99.0.31", &["storage"]);
    let names: Vec<String> = world.nodes.iter().map(|node| node.name.clone()).collect();
    for name in &names {
        world.directory(name, "/run/systemd/system");
        let machine = world.machine(name);
        machine.mounts = vec![
            mount("/", 40),
            mount("/var/lib/docker", 100),
            mount("/opt/app", 50),
            mount("/data", 500),
        ];
    }
    world.simulate(|world, run: &Invocation| {
        run.matches(["id", "-u"])?;
        let user = world.memory.get("user").cloned();
        Some(run.prints(user.unwrap_or("0\n".into())))
    });
    world
}

fn machine(role: &str, cpus: u32, memory_gib: u32) -> Machine {
    Machine {
        role: role.into(),
        installed_unit: Some("app.service".into()),
        cpus,
        memory_gib,
        architectures: vec!["x86_64".into()],
        systems: vec!["debian".into(), "centos".into()],
        disks: vec![],
        ports: vec![],
        connections: vec![],
    }
}

fn fixture(world: World) -> Fixture {
    let disk = |path: &str, gb, kind| Disk {
        path: path.into(),
        gb,
        kind,
        nodes: vec![],
    };
    let range = |range: &str, purpose: &str| AddressRange {
        range: range.into(),
        purpose: purpose.into(),
        pointer: None,
    };
    let connection = |to: &str, port, service: &str, running| Connection {
        to: to.into(),
        port,
        service: service.into(),
        running,
    };
    let members = || {
        ["manage01", "manage02", "compute01"]
            .map(str::to_owned)
            .to_vec()
    };
    Fixture::new(MANIFEST, "{}", world).given(|given| {
        let requirements = &mut given.requirements;
        requirements.machines = vec![
            Machine {
                disks: vec![
                    disk("/", 40, DiskKind::Any),
                    disk("/var/lib/docker", 100, DiskKind::Local),
                    disk("/opt/app", 50, DiskKind::Local),
                ],
                ports: vec![53, 80, 2379],
                connections: vec![
                    connection("manage", 2380, "etcd", false),
                    connection("compute", 22, "ssh", true),
                ],
                ..machine("manage", 16, 32)
            },
            Machine {
                disks: vec![disk("/var/lib/docker", 100, DiskKind::Local)],
                ports: vec![10250],
                ..machine("compute", 16, 64)
            },
            machine("gateway", 4, 8),
            Machine {
                systems: vec![],
                disks: vec![disk("/data", 500, DiskKind::Separate)],
                ..machine("storage", 4, 8)
            },
        ];
        requirements.ranges = vec![
            range("10.244.0.0/16", "pods"),
            range("172.30.0.0/16", "containers"),
        ];
        requirements.pods = Some(PodNodes {
            nodes: members(),
            cni_directory: "/etc/cni/net.d".into(),
            cni_programs: "/opt/cni/bin".into(),
        });
        requirements.shared = Some(SharedDirectory {
            path: "/srv/shared".into(),
            nodes: members(),
            attach: true,
            users: vec![],
        });
        given.offers.storage.push((
            "glusterfs".into(),
            StorageOffer {
                servers: vec![("10.99.0.31".into(), 24007)],
                source: "10.99.0.31:/data".into(),
                fstype: "glusterfs".into(),
                options: vec![],
                local: vec![],
            },
        ));
    })
}

fn checks(world: World) -> Vec<Check> {
    inspect::<Inspection>(fixture(world)).unwrap_or_else(|trouble| panic!("{trouble}"))
}

fn find(checks: &[Check], id: &str, node: &str) -> Check {
    let found = checks
        .iter()
        .find(|check| check.id == id && check.node.as_deref() == Some(node));
    found
        .unwrap_or_else(|| panic!("no check {id} on {node}"))
        .clone()
}

/// Changes one fact. Then this check must have this outcome on this node, with these words.
fn changed(change: impl Fn(&mut World), id: &str, node: &str, outcome: Outcome, words: &str) {
    let mut world = world();
    change(&mut world);
    let check = find(&checks(world), id, node);
    assert_eq!(check.outcome, outcome, "{id}: {}", check.detail);
    assert!(check.detail.contains(words), "{id}: {}", check.detail);
}

#[test]
fn machines_that_meet_the_requirements_pass() {
    let checks = checks(world());
    let bad: Vec<&Check> = checks
        .iter()
        .filter(|check| check.outcome != Outcome::Passed)
        .collect();
    assert!(bad.is_empty(), "{bad:#?}");
    let manifest = arcus_plan::manifest::Manifest::read(env!("CARGO_MANIFEST_DIR")).unwrap();
    let is_rare = |id: &str| ["answers", "apparmor", "kernel-modules"].contains(&id);
    for id in manifest.checks.keys().filter(|id| !is_rare(id)) {
        assert!(
            checks.iter().any(|check| check.id == *id),
            "nothing checks {id}"
        );
    }
}

#[test]
fn one_round_trip_answers_all_probes() {
    let rounds = std::rc::Rc::new(std::cell::Cell::new(0));
    let (counter, given) = (rounds.clone(), fixture(world()));
    let input = arcus_sdk::contract::inputs::Input {
        nodes: given.world.nodes.clone(),
        requirements: given.given.requirements.clone(),
        offers: given.given.offers.clone(),
        ..Default::default()
    };
    let answers = move |requests: &[arcus_sdk::contract::facts::Request]| {
        counter.set(counter.get() + 1);
        requests
            .iter()
            .map(|_| Err(arcus_sdk::problem("node.timeout", "no answer in time")))
            .collect()
    };
    let checks =
        arcus_sdk::native::with(answers, || arcus_sdk::guest::inspect::<Inspection>(input))
            .unwrap();
    assert_eq!(rounds.get(), 1);
    let passed: Vec<&Check> = checks
        .iter()
        .filter(|check| check.outcome == Outcome::Passed)
        .collect();
    assert!(passed.is_empty(), "unknown facts never pass: {passed:#?}");
}

#[test]
fn the_disk_behind_a_symbolic_link_is_measured() {
    let linked = |gb: u64| {
        move |world: &mut World| {
            world.simulate(|_, run: &Invocation| {
                let paths = run.matches(["readlink", "-m", "--"])?;
                let place = |path: &String| path.replace("/var/lib/docker", "/big/docker") + "\n";
                Some(run.prints(paths.iter().map(place).collect::<String>()))
            });
            let mounts = &mut world.machine("compute01").mounts;
            mounts.retain(|mount| mount.target != "/var/lib/docker");
            mounts.push(mount("/big", gb));
        }
    };
    let needed = "needed: /var/lib/docker (/big/docker) 100";
    changed(
        linked(100),
        "disk-size",
        "compute01",
        Outcome::Passed,
        needed,
    );
    changed(
        linked(90),
        "disk-size",
        "compute01",
        Outcome::Failed,
        needed,
    );
}

#[test]
fn sizes_have_a_tolerance_and_roles_do_not_add_up() {
    let cpus = |count| move |world: &mut World| world.machine("manage01").hardware.cpus = count;
    changed(
        cpus(16),
        "cpu",
        "manage01",
        Outcome::Passed,
        "manage needs 16",
    );
    changed(
        cpus(15),
        "cpu",
        "manage01",
        Outcome::Failed,
        "15 processors",
    );
    let memory =
        |bytes| move |world: &mut World| world.machine("compute01").hardware.memory_bytes = bytes;
    changed(
        memory(61 << 30),
        "memory",
        "compute01",
        Outcome::Passed,
        "compute needs 64",
    );
    changed(
        memory(60 << 30),
        "memory",
        "compute01",
        Outcome::Failed,
        "60.0 GiB",
    );
    let disk = |target: &'static str, gb: u64| {
        move |world: &mut World| {
            let mounts = &mut world.machine("manage01").mounts;
            mounts
                .iter_mut()
                .find(|mount| mount.target == target)
                .unwrap()
                .size_bytes = gb * 1_000_000_000;
        }
    };
    let docker = "/var/lib/docker";
    changed(
        disk(docker, 95),
        "disk-size",
        "manage01",
        Outcome::Passed,
        "95.0 GB",
    );
    changed(
        disk(docker, 94),
        "disk-size",
        "manage01",
        Outcome::Failed,
        "94.0 GB",
    );
    changed(
        disk("/", 37),
        "disk-size",
        "manage01",
        Outcome::Failed,
        "relax `disk-size`",
    );
}

#[test]
fn paths_on_one_file_system_add_up() {
    let root =
        |gb| move |world: &mut World| world.machine("manage01").mounts = vec![mount("/", gb)];
    let needed = "/ 40 + /var/lib/docker 100 + /opt/app 50";
    changed(root(190), "disk-size", "manage01", Outcome::Passed, needed);
    changed(root(180), "disk-size", "manage01", Outcome::Failed, needed);
    let data = |mounts: Vec<Mounted>| {
        move |world: &mut World| world.machine("storage01").mounts = mounts.clone()
    };
    changed(
        data(vec![mount("/", 2000)]),
        "disk-size",
        "storage01",
        Outcome::Failed,
        "/data has no file system of its own",
    );
    changed(
        data(vec![mount("/", 40), mount("/data/brick", 500)]),
        "disk-size",
        "storage01",
        Outcome::Passed,
        "/data/brick",
    );
    let network = |world: &mut World| {
        let mut found = mount("/var/lib/docker", 100);
        found.fstype = "nfs4".into();
        world.machine("compute01").mounts.push(found);
    };
    changed(
        network,
        "disk-type",
        "compute01",
        Outcome::Failed,
        "local disk",
    );
}

#[test]
fn clocks_are_compared_with_each_other() {
    let ahead = |ms| move |world: &mut World| world.machine("compute01").clock.offset_ms = ms;
    let id = "time-offset";
    changed(
        ahead(40_000),
        id,
        "compute01",
        Outcome::Failed,
        "40000 ms ahead of",
    );
    changed(ahead(-40_000), id, "compute01", Outcome::Failed, "behind");
    changed(
        ahead(40_000),
        id,
        "manage01",
        Outcome::Passed,
        "equal to the median",
    );
    changed(
        ahead(20_000),
        id,
        "compute01",
        Outcome::Warned,
        "etcd warns",
    );
    changed(ahead(900), id, "compute01", Outcome::Passed, "900 ms");
    // The clock of the local machine does not matter.
    let all = |world: &mut World| {
        world
            .machines
            .values_mut()
            .for_each(|machine| machine.clock.offset_ms = 3_600_000)
    };
    changed(all, id, "manage01", Outcome::Passed, "equal to the median");
    let unsynchronised = |world: &mut World| world.machine("manage02").clock.synchronised = false;
    changed(
        unsynchronised,
        "time-sync",
        "manage02",
        Outcome::Failed,
        "time-sync: true",
    );
}

#[test]
fn cloned_machines_are_found() {
    let name = |world: &mut World| world.machine("manage02").os.hostname = "manage01".into();
    let id = "hostname-unique";
    changed(
        name,
        id,
        "manage01",
        Outcome::Failed,
        "also the host name of manage02",
    );
    changed(name, id, "manage02", Outcome::Failed, "hostnamectl");
    let localhost =
        |world: &mut World| world.machine("compute01").os.hostname = "localhost.localdomain".into();
    changed(
        localhost,
        id,
        "compute01",
        Outcome::Failed,
        "set a unique one",
    );
    let machine_id = |world: &mut World| {
        let id = world.at("manage01").os.machine_id.clone();
        world.machine("storage01").os.machine_id = id;
    };
    let id = "machine-id-unique";
    changed(
        machine_id,
        id,
        "storage01",
        Outcome::Failed,
        "manage01 has the same id",
    );
}

#[test]
fn a_floating_address_is_not_the_machines_own() {
    let own = |address: &'static str| {
        move |world: &mut World| {
            let machine = world.machine("manage01");
            let mut bridge = machine.interfaces[1].clone();
            (bridge.name, bridge.addresses) = ("br0".into(), vec!["172.17.0.1/16".into()]);
            machine.interfaces[1].addresses = vec![address.into()];
            machine.interfaces.insert(1, bridge);
            machine.routes.push(Route {
                to: "0.0.0.0/0".into(),
                via: Some("192.168.7.1".into()),
                dev: "eth0".into(),
                proto: "dhcp".into(),
            });
        }
    };
    changed(
        own("192.168.7.20/24"),
        "address",
        "manage01",
        Outcome::Failed,
        "no interface of manage01 has 10.99.0.11; write 192.168.7.20, and the floating one under `ssh.address`",
    );
    changed(
        own("10.99.0.11/32"),
        "address",
        "manage01",
        Outcome::Passed,
        "10.99.0.11 on eth0",
    );
    let none = |world: &mut World| world.machine("manage01").interfaces.truncate(1);
    let message = "give the machine this address";
    changed(none, "address", "manage01", Outcome::Failed, message);
}

#[test]
fn a_hosts_file_from_a_template_warns() {
    let template = |world: &mut World| {
        world.on_probe(|_, node, probe| match probe {
            Probe::FileChange(_) if node == "manage01" => Some(Fact::FileChange(FileChange {
                template: Some("/etc/cloud/templates/hosts.debian.tmpl".into()),
                ..FileChange::default()
            })),
            _ => None,
        });
    };
    let message = "add your own names to /etc/cloud/templates/hosts.debian.tmpl, too";
    changed(template, "hosts-file", "manage01", Outcome::Warned, message);
    changed(template, "hosts-file", "manage02", Outcome::Passed, "stay");
}

#[test]
fn used_ports_fail_until_the_software_is_installed() {
    let dns = |world: &mut World| {
        let socket = Socket {
            tcp: false,
            address: "127.0.0.53".into(),
            port: 53,
            process: "systemd-resolve".into(),
        };
        world.machine("manage01").sockets.push(socket);
    };
    let message = "53 is used by systemd-resolve (127.0.0.53:53)";
    changed(dns, "ports", "manage01", Outcome::Failed, message);
    let listen = |port, name: &'static str| {
        move |world: &mut World| world.machine("compute01").listen(port, name)
    };
    changed(
        listen(10250, "kubelet"),
        "ports",
        "compute01",
        Outcome::Failed,
        "kubelet",
    );
    changed(
        listen(80, "nginx"),
        "ports",
        "compute01",
        Outcome::Passed,
        "free",
    );
    let installed = |world: &mut World| {
        dns(world);
        world.machine("manage01").unit("app.service").active = true;
    };
    changed(
        installed,
        "ports",
        "manage01",
        Outcome::Passed,
        "installed software",
    );
}

#[test]
fn a_refused_connection_proves_that_packets_arrive() {
    let no_ssh = |world: &mut World| world.machine("compute01").sockets.clear();
    let message = "compute01 10.99.0.21:22 (ssh): connection refused";
    changed(no_ssh, "reach", "manage01", Outcome::Failed, message);
    let cut = |world: &mut World| {
        world.on_probe(|_, node, probe| match probe {
            Probe::Reach((address, 24007)) if node == "compute01" && address == "10.99.0.31" => {
                Some(Fact::Reach(
                    arcus_sdk::contract::facts::Reachability::Silent,
                ))
            }
            _ => None,
        });
    };
    let message = "storage01 10.99.0.31:24007 (glusterfs): no answer";
    changed(cut, "reach", "compute01", Outcome::Failed, message);
    changed(|_| {}, "reach", "compute01", Outcome::Passed, "1 ports");
}

#[test]
fn address_ranges_in_use_are_named_with_their_user() {
    let address = |cidr: &'static str, name: &'static str| {
        move |world: &mut World| {
            let interface = NetworkInterface {
                name: name.into(),
                up: true,
                mtu: 1500,
                mac: String::new(),
                addresses: vec![cidr.into()],
            };
            world.machine("manage02").interfaces.push(interface);
        }
    };
    let id = "cidr-overlap";
    let message = "10.244.0.0/16 for pods overlaps: eth1 has 10.244.7.1/24";
    changed(
        address("10.244.7.1/24", "eth1"),
        id,
        "manage02",
        Outcome::Failed,
        message,
    );
    let message = "172.30.0.0/16 for containers";
    changed(
        address("172.30.9.9/24", "eth1"),
        id,
        "manage02",
        Outcome::Failed,
        message,
    );
    changed(
        address("172.30.42.1/16", "docker0"),
        id,
        "manage02",
        Outcome::Passed,
        "",
    );
    for device in ["tunl0", "vxlan.calico", "cilium_host"] {
        changed(
            address("10.244.0.64/32", device),
            id,
            "manage02",
            Outcome::Passed,
            "",
        );
    }
    let route = |to: &'static str, via: &'static str, proto: &'static str| {
        move |world: &mut World| {
            let route = Route {
                to: to.into(),
                via: Some(via.into()),
                dev: "eth0".into(),
                proto: proto.into(),
            };
            world.machine("compute01").routes.push(route);
        }
    };
    let message = "a route to 10.0.0.0/8";
    changed(
        route("10.0.0.0/8", "10.99.0.1", "static"),
        id,
        "compute01",
        Outcome::Failed,
        message,
    );
    for (to, via, proto) in [
        ("0.0.0.0/0", "10.99.0.1", "static"),
        ("10.244.1.0/26", "10.99.0.1", "bird"),
        ("10.244.1.0/24", "10.99.0.12", "static"),
    ] {
        changed(route(to, via, proto), id, "compute01", Outcome::Passed, "");
    }
}

#[test]
fn unsupported_systems_fail() {
    let os = |id: &'static str, version: &'static str, kernel: &'static str| {
        move |world: &mut World| {
            let os = &mut world.machine("manage01").os;
            (os.id, os.version, os.kernel) = (id.into(), version.into(), kernel.into());
        }
    };
    changed(
        os("centos", "7", "3.10.0-957"),
        "os",
        "manage01",
        Outcome::Warned,
        "not tested",
    );
    changed(
        os("ubuntu", "22.04", "5.15"),
        "os",
        "manage01",
        Outcome::Failed,
        "manage supports debian, centos",
    );
    changed(
        os("centos", "6", "2.6.32-754"),
        "kernel",
        "manage01",
        Outcome::Failed,
        "3.10",
    );
    let storage =
        |id: &'static str| move |world: &mut World| world.machine("storage01").os.id = id.into();
    for id in ["rocky", "almalinux", "anolis", "openEuler", "kylin"] {
        changed(
            storage(id),
            "os",
            "storage01",
            Outcome::Warned,
            "not tested",
        );
    }
    changed(
        storage("arch"),
        "os",
        "storage01",
        Outcome::Failed,
        "package names are unknown",
    );
    let arm = |world: &mut World| world.machine("storage01").os.arch = "aarch64".into();
    changed(arm, "arch", "storage01", Outcome::Failed, "aarch64");
    let no_systemd = |world: &mut World| {
        let directories = &mut world.machine("compute01").directories;
        directories.retain(|path, _| !path.starts_with("/run/systemd"));
    };
    changed(
        no_systemd,
        "systemd",
        "compute01",
        Outcome::Failed,
        "does not exist",
    );
    let user = |world: &mut World| drop(world.memory.insert("user".into(), "1000\n".into()));
    changed(user, "root", "manage01", Outcome::Failed, "user id 1000");
}

#[test]
fn a_node_that_does_not_answer_has_one_unknown_check() {
    let mut world = world();
    world.machine("compute01").reachable = false;
    let checks = checks(world);
    let own: Vec<&Check> = checks
        .iter()
        .filter(|check| check.node.as_deref() == Some("compute01"))
        .collect();
    assert_eq!(own.len(), 1);
    assert_eq!(
        (own[0].id.as_str(), &own[0].outcome),
        ("answers", &Outcome::Unknown)
    );
    // No firewall is to blame for that.
    assert_eq!(find(&checks, "reach", "manage01").outcome, Outcome::Passed);
    assert_eq!(find(&checks, "cpu", "manage02").outcome, Outcome::Passed);
}

#[test]
fn installed_software_excuses_only_its_own_ports_and_ranges() {
    let check = |installed: &str, id: &str| {
        let mut world = world();
        let node = world.machine("manage01");
        node.unit(installed).active = true;
        node.listen(80, "nginx");
        node.listen(24007, "glusterd");
        node.interfaces[1].addresses.push("10.244.7.1/24".into());
        let storage = Machine {
            installed_unit: Some("glusterd.service".into()),
            ports: vec![24007],
            ..machine("manage", 1, 1)
        };
        let fixture = fixture(world).given(|given| given.requirements.machines.push(storage));
        find(&inspect::<Inspection>(fixture).unwrap(), id, "manage01")
    };
    for (installed, foreign, own) in [
        ("glusterd.service", "nginx", "glusterd"),
        ("app.service", "glusterd", "nginx"),
    ] {
        let ports = check(installed, "ports");
        assert!(
            ports.outcome == Outcome::Failed
                && ports.detail.contains(foreign)
                && !ports.detail.contains(own),
            "{ports:?}"
        );
    }
    assert_eq!(
        check("glusterd.service", "cidr-overlap").outcome,
        Outcome::Failed
    );
    assert_eq!(
        check("app.service", "cidr-overlap").outcome,
        Outcome::Warned
    );
}

#[test]
fn software_in_pods_keeps_its_ports_if_the_kubelet_has_another_unit() {
    let mut world = world();
    world.machine("compute01").unit("app.service").active = true;
    world.machine("compute01").listen(80, "traefik");
    let ingress = Machine {
        installed_unit: Some("kubelet.service".into()),
        ports: vec![80],
        ..machine("compute", 1, 1)
    };
    let fixture = fixture(world).given(|given| given.requirements.machines.push(ingress));
    let ports = find(
        &inspect::<Inspection>(fixture).unwrap(),
        "ports",
        "compute01",
    );
    assert_eq!(ports.outcome, Outcome::Passed, "{ports:?}");
}

#[test]
fn with_kubernetes_only_its_own_sizes_are_a_minimum() {
    let outcomes = |cpus: u32, gib: u64, gb: u64| {
        let mut world = world();
        let machine = world.machine("compute01");
        (machine.hardware.cpus, machine.hardware.memory_bytes) = (cpus, gib << 30);
        machine.mounts[1].size_bytes = gb * 1_000_000_000;
        let fixture = fixture(world).given(|given| {
            given.offers.kubernetes = Some(Default::default());
            let machines = &mut given.requirements.machines;
            let mut kubelet = machines[1].clone();
            (kubelet.cpus, kubelet.memory_gib, kubelet.disks[0].gb) = (2, 2, 20);
            machines[1].ports.clear();
            machines.push(kubelet);
        });
        let checks = inspect::<Inspection>(fixture).unwrap();
        ["cpu", "memory", "disk-size"].map(|id| find(&checks, id, "compute01").outcome)
    };
    assert_eq!(outcomes(16, 64, 100), [const { Outcome::Passed }; 3]);
    assert_eq!(outcomes(2, 2, 20), [const { Outcome::Warned }; 3]);
    assert_eq!(outcomes(1, 1, 10), [const { Outcome::Failed }; 3]);
}

#[test]
fn kernels_of_rocky_10_and_ubuntu_26_get_their_remedy() {
    let found = |kernel: &str| {
        let mut world = world();
        world.machine("compute01").os.kernel = kernel.into();
        world.simulate(|_, run| (run.argv[0] == "modprobe").then(|| run.fails(1, "not found")));
        world.on_probe(|_, _, probe| {
            matches!(probe, Probe::Sysctl(_)).then(|| Fact::Sysctl(Some("1".into())))
        });
        let checks = inspect::<Inspection>(fixture(world)).unwrap().into_iter();
        let others = checks.filter(|it| it.outcome != Outcome::Passed);
        Vec::from_iter(others.map(|it| format!("{} {}", it.id, it.outcome.word())))
    };
    assert_eq!(found("6.12.0-55.el10_0.x86_64"), ["kernel-modules failed"]);
    assert_eq!(found("7.0.0-14-generic"), ["apparmor warned"]);
    assert_eq!(found("6.8.0-31-generic"), [""; 0]);
}
