//! A fake cluster with simulations of kubeadm, kubectl, etcd and the kubelet.

pub mod der;
mod failover;
pub mod hardening;
pub mod keys;
mod objects;
mod rebuild;
pub mod scripts;

use arcus_kubernetes::fake::{self, names};
use arcus_sdk::contract::facts::{Output, Socket};
use arcus_sdk::fake::{Invocation, Package, World};
use serde_json::{Value, json};

pub const KUBELET: &str = "/etc/kubernetes/kubelet.conf";
pub const ADMIN: &str = "/etc/kubernetes/admin.conf";
pub const AUTHORITY: &str = "/etc/kubernetes/pki/ca.crt";
pub const ETCD: &str = "/etc/kubernetes/manifests/etcd.yaml";
pub const DATA: &str = "/var/lib/etcd/member";
pub const KUBELET_CONFIG: &str = "/var/lib/kubelet/config.yaml";
pub const SNAPSHOT: &str = "/var/lib/etcd/snapshot.db";
const FOLDER: &str = "/var/lib/arcus-kubernetes";
/// Process of the test application's sockets.
const TEST_APP: &str = "test-app";

/// Adds the packages and programs to a world that has all its nodes.
pub fn simulate(world: &mut World) {
    for name in &Vec::from_iter(world.machines.keys().cloned()) {
        let memory = &mut world.machine(name).memory;
        memory.insert("days".into(), "364".into());
        world.directory(name, "/sys/fs/cgroup");
        world.write(
            name,
            "/sys/fs/cgroup/cgroup.controllers",
            "cpuset cpu io memory pids\n",
        );
    }
    world.offers(
        Package::new("containerd", "1.6.20")
            .unit("containerd.service")
            .reads(&["/etc/containerd/config.toml"])
            .started(),
    );
    world.offers(Package::new("ca-certificates", "20230311"));
    world.offers(Package::new("curl", "7.88.1"));
    world.offers(Package::new("conntrack", "1.4.7"));
    world.offers(Package::new("iptables", "1.8.9"));
    offer(world, "1.34.3");
    world.simulate(fake::registries);
    objects::serve(world);
    world.simulate(fake::pods);
    world.simulate(failover::simulate);
    world.simulate(hardening::simulate);
    world.simulate(keys::simulate);
    world.simulate(rebuild::simulate);
    world.simulate(scripts::simulate);
    world.simulate(|world, run| {
        let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
        match words.as_slice() {
            ["cat", "/proc/swaps"] => Some(run.prints(swaps(world, &run.node))),
            ["timeout", _, "kubeadm", "config", "images", "pull", ..] => Some(run.prints("")),
            ["swapoff", "-a"] => {
                world.machine(&run.node).memory.remove("swap");
                Some(run.prints(""))
            }
            ["systemctl", "mask", "swap.target"] => {
                world.machine(&run.node).unit("swap.target").masked = true;
                Some(run.prints(""))
            }
            ["rm", "-rf", path] => {
                world.machine(&run.node).directories.remove(*path);
                Some(run.prints(""))
            }
            ["find", path, unit, _] => {
                let age = if *unit == "-mmin" { 1_800 } else { 7 * 86_400 };
                let file = world.read(&run.node, path);
                Some(match file.filter(|file| file.changed + age > world.now) {
                    Some(_) => run.prints(format!("{path}\n")),
                    None => run.prints(""),
                })
            }
            ["stat", .., path] => Some(match world.read(&run.node, path) {
                Some(file) => run.prints(format!("{}\n{}\n", world.now, file.changed)),
                None => run.fails(1, "No such file or directory\n"),
            }),
            ["grep", "-Hs", text, paths @ ..] => Some(run.prints(lines(world, run, text, paths))),
            ["/var/lib/arcus-kubernetes/change-endpoint", what] => {
                Some(change_endpoint(world, run, what))
            }
            ["/var/lib/arcus-kubernetes/restore", "prune", kept @ ..] => {
                let stays = |key: &str| {
                    key.strip_prefix("node ")
                        .is_none_or(|it| kept.contains(&it))
                };
                world.memory.retain(|key, _| stays(key));
                Some(run.prints(""))
            }
            [
                "/var/lib/arcus-kubernetes/restore",
                what @ ("read" | "read-backup" | "stop" | "leave" | "start"),
            ] => Some(restore(world, run, what)),
            ["curl", .., "--dump-header", "-", url] => {
                let answers = url.contains("registry.k8s.io/") || url.contains("docker.io/");
                Some(match answers {
                    true => run.prints("HTTP/1.1 200 OK\r\n"),
                    false => run.fails(60, "curl: (60) SSL certificate problem\n"),
                })
            }
            ["curl", .., "--output", "/dev/null", url] => Some(reach(world, run, url)),
            ["curl", .., "--cacert", _, "--cert", _, "--key", _, url] => etcd(world, run, url),
            ["curl", .., "--data", _, url] => etcd(world, run, url),
            ["kubeadm", rest @ ..] if has_program(world, &run.node, "kubeadm") => {
                kubeadm(world, run, rest)
            }
            ["kubectl", "--kubeconfig", ADMIN, rest @ ..]
                if has_program(world, &run.node, "kubectl") =>
            {
                Some(kubectl(world, run, rest))
            }
            ["systemctl", "restart", "kubelet.service"] => {
                restart_kubelet(world, &run.node);
                Some(run.prints(""))
            }
            ["/var/lib/arcus-kubernetes/renew-certificates"] => {
                world
                    .machine(&run.node)
                    .memory
                    .insert("days".into(), "364".into());
                Some(run.prints(""))
            }
            _ => None,
        }
    });
}

/// Puts this version of Kubernetes into the package repositories.
pub fn offer(world: &mut World, version: &str) {
    let package = |name: &str| Package::new(name, &format!("{version}-1.1"));
    world.offers(package("kubelet").unit("kubelet.service"));
    world.offers(package("kubeadm"));
    world.offers(package("kubectl"));
}

/// The kubelet runs in the installed version from now on.
fn restart_kubelet(world: &mut World, node: &str) {
    if !listed(world).iter().any(|name| name == node) && world.read(node, KUBELET).is_some() {
        fake::register(world, node, json!({}));
    }
    let package = world.at(node).packages.get("kubelet");
    // A file of the operator has the version of the cluster.
    let of_cluster = || setting(world, "kubernetesVersion").replace(['"', 'v'], "");
    let version = package.map_or_else(of_cluster, |own| own.trim_end_matches("-1.1").to_owned());
    let now = world.now;
    let machine = world.machine(node);
    machine.memory.insert("kubelet".into(), version);
    let kubelet = machine.unit("kubelet.service");
    (kubelet.active, kubelet.started) = (true, now);
}

/// A line of the cluster's settings.
fn setting(world: &World, key: &str) -> String {
    let settings = &world.memory["settings"];
    let value = |line: &str| Some(line.strip_prefix(key)?.strip_prefix(": ")?.to_owned());
    let found = settings.lines().find_map(value);
    found.unwrap_or_else(|| panic!("no {key} in {settings}"))
}

/// `grep -Hs TEXT PATH...`.
fn lines(world: &World, run: &Invocation, text: &str, paths: &[&str]) -> String {
    let mut found = String::new();
    for path in paths {
        let content = world.text(&run.node, path).unwrap_or_default();
        for line in content.lines().filter(|line| line.contains(text)) {
            found += &format!("{path}:{line}\n");
        }
    }
    found
}

/// A kubeconfig file with the address of the API that kubeadm has now.
fn kubeconfig(world: &World) -> String {
    let endpoint = setting(world, "controlPlaneEndpoint");
    format!("    server: https://{}\n", endpoint.trim_matches('"'))
}

/// Connects to the API, whose certificate must have the host of the URL.
fn reach(world: &World, run: &Invocation, url: &str) -> Output {
    let host = url.split(['/', ':']).nth(3).unwrap();
    let own = run.argv.iter().any(|word| word == "--connect-to");
    let server = if own {
        Some(run.node.as_str())
    } else {
        world.by_address(host)
    };
    let server = server.filter(|node| runs_etcd(world, node));
    match server.map(|node| &world.at(node).memory["certificate"]) {
        None => run.fails(7, "curl: (7) Failed to connect\n"),
        Some(names) if names.contains(host) => run.prints(""),
        Some(_) => run.fails(60, format!("curl: (60) SSL: no name matches {host}\n")),
    }
}

/// The program that Arcus writes for this.
fn change_endpoint(world: &mut World, run: &Invocation, what: &str) -> Output {
    let text = world.text(&run.node, &format!("{FOLDER}/endpoint.yaml"));
    let text = text.expect("the settings");
    let (init, settings) = text.split_once("---\n").unwrap();
    if what == "certificate" {
        assert!(init.contains(&format!("name: \"{}\"", run.node)), "{init}");
        let memory = &mut world.machine(&run.node).memory;
        memory.insert("certificate".into(), settings.to_owned());
    } else {
        for node in members(world) {
            assert_eq!(world.at(&node).memory["certificate"], settings, "{node}");
        }
        world.memory.insert("settings".into(), settings.to_owned());
    }
    run.prints("")
}

/// The program that restores a snapshot. It fails if the snapshot is damaged.
fn restore(world: &mut World, run: &Invocation, what: &str) -> Output {
    let (node, note) = (run.node.as_str(), format!("{FOLDER}/etcd-new/snapshot"));
    if what == "read" {
        let copy = world.read(node, &format!("{FOLDER}/etcd-snapshot.db"));
        let snapshot = &copy.expect("the snapshot").content;
        if snapshot.starts_with(b"damaged") {
            return run.fails(1, "Error: snapshot missing hash\n");
        }
        let digest = arcus_plan::file_match::digest(snapshot);
        world.write(node, &note, format!("{digest}\n"));
        return run.prints("");
    }
    world.remove(node, ETCD);
    world.machine(node).directories.remove(DATA);
    world.machine(node).memory.remove("etcd");
    if what == "start" {
        let read = world.text(node, &note).expect("the snapshot was read");
        let runs = |other: &String| world.at(other).memory.contains_key("etcd");
        assert!(!members(world).iter().any(runs), "all others are stopped");
        world.remove(node, &note);
        world.memory.retain(|key, _| !key.starts_with("member "));
        start_etcd(world, node);
        world.write(node, &format!("{FOLDER}/restored"), read);
    }
    run.prints("")
}

fn start_etcd(world: &mut World, node: &str) {
    world.write(node, ETCD, "manifest");
    world.directory(node, DATA);
    let place = world.nodes.iter().position(|own| own.name == node).unwrap();
    world
        .memory
        .insert(format!("member {node}"), format!("{}", 100 + place));
    world
        .machine(node)
        .memory
        .insert("etcd".into(), "data".into());
}

fn has(world: &World, node: &str, package: &str) -> bool {
    world.at(node).packages.contains_key(package)
}

fn has_program(world: &World, node: &str, name: &str) -> bool {
    has(world, node, name)
        || world
            .read(node, &format!("/usr/local/bin/{name}"))
            .is_some()
}

fn swaps(world: &World, node: &str) -> String {
    let header = "Filename Type Size Used Priority\n";
    match world.at(node).memory.get("swap") {
        Some(device) => format!("{header}{device} partition 1000 0 -2\n"),
        None => header.into(),
    }
}

/// Names of all members of etcd.
pub fn members(world: &World) -> Vec<String> {
    names(world, "member")
}

/// Names of all nodes that the API lists.
pub fn listed(world: &World) -> Vec<String> {
    names(world, "node")
}

/// Whether etcd runs on this node: it is a member, has its data and power.
pub fn runs_etcd(world: &World, node: &str) -> bool {
    let machine = world.at(node);
    world.memory.contains_key(&format!("member {node}"))
        && machine.memory.contains_key("etcd")
        && machine.reachable
}

fn has_quorum(world: &World) -> bool {
    let members = members(world);
    let running = members.iter().filter(|node| runs_etcd(world, node)).count();
    running * 2 > members.len()
}

fn etcd(world: &mut World, run: &Invocation, url: &str) -> Option<Output> {
    if !has(world, &run.node, "curl") {
        return None;
    }
    if !runs_etcd(world, &run.node) {
        return Some(run.fails(7, "curl: (7) Failed to connect to 127.0.0.1 port 2379\n"));
    }
    // An etcd that has lost its data starts as a new cluster.
    let is_new = world.at(&run.node).memory.contains_key("new etcd");
    // A learner does not count for the majority.
    let list = |world: &World| {
        let member = |(key, id): (&String, &String)| {
            let (kind, node) = key.split_once(' ')?;
            if is_new && node != run.node {
                return None;
            }
            let address = &world.nodes.iter().find(|own| own.name == node)?.address;
            let address = world
                .memory
                .get(&format!("address of member {id}"))
                .unwrap_or(address);
            let urls = [format!("https://{address}:2380")];
            match kind {
                "member" => Some(json!({ "ID": id, "name": node, "peerURLs": urls })),
                "learner" => Some(json!({ "ID": id, "peerURLs": urls, "isLearner": true })),
                _ => None,
            }
        };
        let members: Vec<Value> = world.memory.iter().filter_map(member).collect();
        json!({ "members": members }).to_string()
    };
    Some(match url.rsplit('/').next()? {
        "health" => {
            let healthy = has_quorum(world) && !world.at(&run.node).memory.contains_key("sick");
            run.prints(format!("{{\"health\":\"{healthy}\"}}"))
        }
        "list" => run.prints(list(world)),
        "remove" => {
            assert!(has_quorum(world), "members change only with a quorum");
            let request: Value = serde_json::from_slice(&run.stdin).unwrap();
            let is_member =
                |key: &String| key.starts_with("member ") || key.starts_with("learner ");
            world
                .memory
                .retain(|key, id| !is_member(key) || request["ID"] != **id);
            run.prints(list(world))
        }
        _ => return None,
    })
}

fn kubeadm(world: &mut World, run: &Invocation, words: &[&str]) -> Option<Output> {
    let node = run.node.clone();
    let text = |world: &World, name: &str| world.text(&node, &format!("{FOLDER}/{name}"));
    Some(match words {
        ["init", "phase", phase, ..] => {
            let settings = text(world, "invitation.yaml").expect("an invitation");
            assert!(settings.contains("token: \"arcus0."), "{settings}");
            let secret = match *phase {
                "bootstrap-token" => "secret bootstrap-token-arcus0",
                _ => "secret kubeadm-certs",
            };
            world.memory.insert(secret.into(), String::new());
            run.prints("")
        }
        ["init", ..] => {
            let settings = text(world, "kubeadm.yaml").expect("the settings");
            assert!(
                settings.contains("kind: \"InitConfiguration\""),
                "{settings}"
            );
            assert!(!settings.contains("value-of"), "no secrets in {settings}");
            let continues = settings.contains("DirAvailable--var-lib-etcd");
            assert!(
                members(world).is_empty() || continues,
                "a second cluster on {node}"
            );
            let count = world.memory.entry("inits".into()).or_default();
            *count = format!("{}", count.parse::<u32>().unwrap_or_default() + 1);
            let has_orphans = world
                .machines
                .iter()
                .any(|(name, machine)| *name != node && machine.files.contains_key(AUTHORITY));
            world.memory.insert(
                "authority".into(),
                if has_orphans {
                    "a new authority"
                } else {
                    "the authority"
                }
                .into(),
            );
            world.write(&node, AUTHORITY, world.memory["authority"].clone());
            if let Some(error) = world.memory.remove("fails init") {
                world.write(&node, ADMIN, "kubeconfig");
                return Some(run.fails(1, error));
            }
            let is_cluster = |text: &&str| text.contains("ClusterConfiguration");
            let own = settings.split("---\n").find(is_cluster);
            let own = own.expect("settings of the cluster").to_owned();
            world
                .memory
                .insert("settings".into(), scripts::without_defaults(&own));
            scripts::store_components(world, &settings);
            install(world, &node, true);
            run.prints("Your Kubernetes control-plane has initialized successfully!\n")
        }
        ["join", ..] => {
            let settings = text(world, "kubeadm.yaml").expect("the settings");
            assert!(
                settings.contains("tlsBootstrapToken: \"arcus0."),
                "{settings}"
            );
            if let Some(error) = world.machine(&node).memory.remove("fails join") {
                world.write(&node, KUBELET, "kubeconfig");
                return Some(run.fails(1, error));
            }
            let is_plane = settings.contains("controlPlane:");
            assert!(world.memory.contains_key("secret bootstrap-token-arcus0"));
            assert!(!is_plane || world.memory.contains_key("secret kubeadm-certs"));
            assert_eq!(
                text(world, "ca.crt").as_ref(),
                world.memory.get("authority")
            );
            assert!(world.read(&node, KUBELET).is_none(), "{node} is not clean");
            if !has_quorum(world) {
                return Some(run.fails(
                    1,
                    "error execution phase preflight: the API does not answer\n",
                ));
            }
            install(world, &node, is_plane);
            run.prints("This node has joined the cluster\n")
        }
        ["upgrade", rest @ ..] => {
            world.machine(&node).memory.remove(hardening::PROTECTED);
            let package = &world.at(&node).packages["kubeadm"];
            let version = format!("\"v{}\"", package.trim_end_matches("-1.1"));
            let old = setting(world, "kubernetesVersion");
            if let ["apply", "--yes", wanted] = rest {
                assert_eq!(format!("\"{wanted}\""), version);
                let settings = world.memory["settings"].replace(&old, &version);
                world.memory.insert("settings".into(), settings);
            } else {
                assert_eq!((rest, &old), (["node"].as_slice(), &version));
            }
            if members(world).contains(&node) {
                let memory = &mut world.machine(&node).memory;
                memory.insert("api".into(), version.trim_matches('"').into());
            }
            run.prints("[upgrade] SUCCESS!\n")
        }
        _ => return None,
    })
}

/// What kubeadm leaves on a node, and in the cluster.
fn install(world: &mut World, node: &str, is_plane: bool) {
    let config = kubeconfig(world);
    world.write(node, KUBELET, config.as_str());
    world.write(node, KUBELET_CONFIG, "cgroupDriver: systemd\n");
    world.write(node, AUTHORITY, world.memory["authority"].clone());
    if is_plane {
        world.write(node, ADMIN, config);
        start_etcd(world, node);
        let api = setting(world, "kubernetesVersion");
        let settings = world.memory["settings"].clone();
        let memory = &mut world.machine(node).memory;
        memory.insert("api".into(), api.trim_matches('"').into());
        memory.insert("certificate".into(), settings);
        world.machine(node).sockets.push(Socket {
            address: "*".into(),
            port: 6443,
            tcp: true,
            ..Socket::default()
        });
    }
    scripts::installed(world, node, is_plane);
    let pod = "evicting pod default/app (dry run)\n";
    world.memory.insert(format!("pods {node}"), pod.into());
    restart_kubelet(world, node);
}

fn kubectl(world: &mut World, run: &Invocation, words: &[&str]) -> Output {
    let node = run.node.clone();
    if world.read(&node, ADMIN).is_none() {
        return run.fails(
            1,
            "error: stat /etc/kubernetes/admin.conf: no such file or directory\n",
        );
    }
    let server = world.text(&node, ADMIN).unwrap_or_default();
    let is_gone = (world.memory.get("old address")).is_some_and(|it| server.contains(it));
    if !has_quorum(world) || is_gone && !words.contains(&"--server") {
        return run.fails(
            1,
            "The connection to the server 10.99.0.100:6443 was refused\n",
        );
    }
    let words: Vec<&str> = words
        .iter()
        .copied()
        .filter(|word| !word.starts_with("--request-timeout"))
        .collect();
    match words.as_slice() {
        [.., "rollout", "restart", "deployment", "coredns"] => {
            (world.memory).insert("spread".into(), String::new());
            for machine in world.machines.values_mut() {
                (machine.memory).retain(|_, it| !it.starts_with("old-name-server "));
            }
            run.prints("")
        }
        ["patch", "node", name, .., patch] => {
            let patch: Value = world
                .text(&node, patch)
                .as_deref()
                .unwrap_or(patch)
                .parse()
                .unwrap();
            fake::set(
                world,
                name,
                "cordoned",
                patch["spec"]["unschedulable"].clone(),
            );
            if let Some(labels) = patch.pointer("/metadata/labels") {
                fake::set(world, name, "labels", labels.clone());
            }
            run.prints("")
        }
        ["--server", url, "get", "--raw", "/version"] => {
            let own = world
                .nodes
                .iter()
                .find(|own| url.contains(&own.address))
                .unwrap();
            let version = &world.at(&own.name).memory["api"];
            run.prints(json!({ "gitVersion": version }).to_string())
        }
        ["--namespace", "kube-system", "delete", "secret", ..] => {
            world.memory.retain(|key, _| !key.starts_with("secret "));
            run.prints("")
        }
        [
            "--namespace",
            "kube-system",
            "exec",
            pod,
            ..,
            "snapshot",
            "save",
            path,
        ] => {
            assert_eq!(*pod, format!("etcd-{node}"));
            assert!(hardening::is_reached(world, &node), "{node}");
            world.write(&node, path, "snapshot");
            run.prints("Snapshot saved\n")
        }
        [verb, .., "/var/lib/arcus-kubernetes/metrics.yaml"] => {
            match *verb {
                "apply" => drop(
                    world
                        .memory
                        .insert("metrics".into(), "metrics|True|".into()),
                ),
                "delete" => drop(world.memory.remove("metrics")),
                _ if !world.memory.contains_key("metrics") => return run.fails(1, ""),
                _ => {}
            }
            run.prints("")
        }
        ["apply", "--filename", path] => {
            let text = world.text(&node, path).expect("the test application");
            start_test_app(world, &text);
            run.prints("")
        }
        ["delete", "namespace", "arcus-drill", ..] => {
            let of_others = |socket: &Socket| socket.process != TEST_APP;
            let machines = world.machines.values_mut();
            machines.for_each(|machine| machine.sockets.retain(of_others));
            run.prints("")
        }
        words => fake::kubectl(world, run, words)
            .unwrap_or_else(|| panic!("no simulation of kubectl {words:?}")),
    }
}

/// Opens the port of the test application on the nodes that it names.
fn start_test_app(world: &mut World, text: &str) {
    let between = |start: &str, end: &str| {
        let (_, rest) = text.split_once(start).expect(start);
        rest.split_once(end).expect(end).0.to_owned()
    };
    let port = between("hostPort: ", " }").parse().expect("a port");
    for node in between("values: [\"", "\"]").split("\", \"") {
        world.machine(node).sockets.push(Socket {
            address: "*".into(),
            port,
            tcp: true,
            process: TEST_APP.into(),
        });
    }
}
