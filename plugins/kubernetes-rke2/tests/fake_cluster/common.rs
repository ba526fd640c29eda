//! A fake cluster with a simulation of RKE2: who may join, and what its service reads and leaves.

use arcus_kubernetes::fake::{self, names};
pub use arcus_kubernetes::fake::{FEW, NODES};
pub use arcus_kubernetes::fake::{alarms, forget as unset, only, remember as set};
use arcus_kubernetes_rke2::Rke2;
use arcus_sdk::contract::facts::Output;
use arcus_sdk::contract::inputs::GatewayOffer;
use arcus_sdk::fake::{Fixture, Invocation, Lab, Machine, Package, World};
use serde_json::{Value, json};

pub const MANIFEST: &str = include_str!("../../manifest.toml");
pub const RELEASE: &str = "1.34.3+rke2r1";
pub const CONFIG: &str = r#"{"version": "1.34.3+rke2r1"}"#;
pub const OWN_SETTINGS: &str = "/etc/rancher/rke2/config.yaml";
pub const SETTINGS: &str = "/etc/rancher/rke2/config.yaml.d/arcus.yaml";
pub const REGISTRIES: &str = "/etc/rancher/rke2/registries.yaml";
pub const TOKEN: &str = "/var/lib/arcus-kubernetes/token";
const SERVER_TOKEN: &str = "/var/lib/rancher/rke2/server/token";
const PASSWORD: &str = "/etc/rancher/node/password";
const ADMIN: &str = "/etc/rancher/rke2/rke2.yaml";
const SNAPSHOT: &str = "/var/lib/arcus-kubernetes/etcd.db";
const SERVER: &str = "rke2-server.service";
const AGENT: &str = "rke2-agent.service";

/// Bare machines. The first server holds the virtual address.
pub fn world(nodes: &[(&str, &str, &[&str])]) -> World {
    let mut world = fake::machines(nodes);
    world.offers(Package::new("curl", "7.88.1"));
    world.offers(Package::new("iptables", "1.8.9"));
    world.offers(Package::new("apparmor", "3.0.8"));
    let dns =
        json!({ "namespace": "kube-system", "name": "dns", "labels": { "k8s-app": "kube-dns" } });
    world.put_object("v1/services", json!({ "metadata": dns }));
    world.on_start(start);
    world.simulate(fake::registries);
    world.simulate(fake::pods);
    world.simulate(|world, run| {
        let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
        let machine = world.machine(&run.node);
        match words.as_slice() {
            ["tar", "xzf", archive, "-C", "/usr/local"] => {
                let release = world.text(&run.node, archive).expect("the archive");
                install(world, &run.node, &release);
                Some(run.prints(""))
            }
            ["tar", "--version"] => (!machine.memory.contains_key("minimal")
                || machine.packages.contains_key("tar"))
            .then(|| run.prints("")),
            ["iptables", "--version"] => machine
                .packages
                .contains_key("iptables")
                .then(|| run.prints("")),
            ["apparmor_parser", "--version"] => machine
                .packages
                .contains_key("apparmor")
                .then(|| run.prints("")),
            ["cmp", "--silent", one, other] => {
                let [one, other] = [one, other].map(|path| world.text(&run.node, path));
                Some(run.fails(i32::from(one.is_none() || one != other), ""))
            }
            ["rke2", "--version"] => {
                let release = release(machine)?;
                Some(run.prints(format!(
                    "rke2 version v{release} (abc)\ngo version go1.24\n"
                )))
            }
            ["rke2", "certificate", "check"] => {
                release(machine)?;
                let state = match machine.memory.contains_key("old certificates") {
                    true => "will expire within 120 days at 2027-02-01T10:00:00Z",
                    false => "is ok, expires at 2027-12-22T23:39:00Z",
                };
                let line = format!("client-kubelet.crt: certificate CN=system:node {state}");
                Some(run.prints(format!("level=info msg=\"{line}\"\n")))
            }
            ["systemctl", "restart", unit] => {
                start(world, &run.node, unit).expect("it starts");
                Some(run.prints(""))
            }
            ["/var/lib/arcus-kubernetes/save-snapshot"] => {
                world.write(&run.node, SNAPSHOT, "snapshot");
                Some(run.prints(""))
            }
            ["find", path, rest @ ..] => Some(find(world, run, path, rest)),
            ["grep", "-E", ..] => {
                Some(run.prints("  sandbox = 'index.docker.io/rancher/mirrored-pause:3.6'\n"))
            }
            ["rke2-uninstall.sh"] => {
                uninstall(world, &run.node);
                Some(run.prints(""))
            }
            ["/var/lib/rancher/rke2/bin/kubectl", _, _, rest @ ..] => kubectl(world, run, rest),
            _ => None,
        }
    });
    world
}

/// The installed release, from the archive or from packages.
fn release(machine: &Machine) -> Option<String> {
    let mut packages = machine.packages.iter();
    let package = packages.find(|(name, _)| name.starts_with("rke2-"));
    let packaged = package.and_then(|(_, version)| version.split('-').next());
    let unpacked = machine.memory.get("rke2").cloned();
    unpacked.or_else(|| Some(packaged?.replace('~', "+")))
}

/// The programs of the release archive.
fn install(world: &mut World, node: &str, release: &str) {
    let machine = world.machine(node);
    machine.memory.insert("rke2".into(), release.into());
    for unit in [SERVER, AGENT] {
        let reads = [OWN_SETTINGS, SETTINGS, REGISTRIES, TOKEN];
        machine.unit(unit).reads = reads.map(str::to_owned).into();
    }
}

fn uninstall(world: &mut World, node: &str) {
    for path in [
        OWN_SETTINGS,
        SETTINGS,
        REGISTRIES,
        SERVER_TOKEN,
        PASSWORD,
        ADMIN,
    ] {
        world.remove(node, path);
    }
    let machine = world.machine(node);
    machine.memory.clear();
    machine.units.remove(SERVER);
    machine.units.remove(AGENT);
    machine.sockets.retain(|socket| socket.port == 22);
}

/// The arguments that RKE2 makes of its settings files.
fn arguments(world: &World, node: &str) -> Vec<String> {
    let files = [OWN_SETTINGS, SETTINGS];
    let text: String = files
        .iter()
        .filter_map(|path| world.text(node, path))
        .collect();
    let mut arguments = vec!["server".to_owned()];
    let mut last = String::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let value = match line.trim().strip_prefix("- ") {
            Some(value) => value,
            None => {
                let (key, value) = line.split_once(':').expect("a key");
                last = format!("--{}", key.trim_matches(['"', '+']));
                value.trim()
            }
        };
        if !value.is_empty() {
            arguments.extend([last.clone(), value.trim_matches('"').to_owned()]);
        }
    }
    arguments
}

fn has_quorum(world: &World) -> bool {
    let servers: Vec<&String> = world
        .memory
        .iter()
        .filter(|(key, state)| key.starts_with("node ") && state.contains("\"votes\":true"))
        .map(|(key, _)| key)
        .collect();
    let runs = |key: &&&String| {
        let machine = world.machines.get(&key[5..]);
        machine.is_some_and(|machine| machine.reachable && machine.runs(SERVER))
    };
    servers.iter().filter(runs).count() * 2 > servers.len()
}

/// What the service of RKE2 does.
pub fn start(world: &mut World, node: &str, unit: &str) -> Result<(), String> {
    if ![SERVER, AGENT].contains(&unit) {
        return Ok(());
    }
    let arguments = arguments(world, node);
    let value = |key: &str| {
        let place = arguments.iter().position(|word| word == key)?;
        arguments.get(place + 1).cloned()
    };
    let is_server = unit == SERVER;
    let is_new = world.read(node, PASSWORD).is_none();
    if is_new {
        match value("--server") {
            Some(url) => {
                assert_eq!(url, "https://10.99.0.100:9345");
                let token = value("--token-file").and_then(|path| world.text(node, &path));
                assert_eq!(token.as_deref(), Some("K10ca::server:secret"));
                let holder = world.by_address("10.99.0.100").expect("a holder");
                if !world.at(holder).runs(SERVER) || !has_quorum(world) {
                    return Err("the cluster does not answer".into());
                }
                if names(world, "node").contains(&node.to_owned()) {
                    return Err("node password rejected".into());
                }
            }
            None => assert!(
                is_server && names(world, "node").is_empty(),
                "a second cluster on {node}"
            ),
        }
        world.write(node, PASSWORD, "password");
        fake::register(world, node, json!({ "votes": is_server }));
    }
    if is_server {
        if is_new {
            world.write(node, SERVER_TOKEN, "K10ca::server:secret");
            world.write(node, ADMIN, "kubeconfig");
        }
        world.machine(node).listen(6443, "kube-apiserver");
        world.machine(node).listen(9345, "rke2");
    }
    let annotations = json!({ "rke2.io/node-args": json!(arguments).to_string() });
    fake::set(world, node, "annotations", annotations);
    let machine = world.machine(node);
    let release = release(machine).expect("RKE2 is installed");
    machine.memory.insert("kubelet".into(), release);
    machine.memory.remove("old certificates");
    Ok(())
}

fn find(world: &World, run: &Invocation, path: &str, rest: &[&str]) -> Output {
    let age = match rest {
        ["-mmin", "-30"] => 1_800,
        ["-mtime", "-7"] => 7 * 86_400,
        _ if world.read(&run.node, ADMIN).is_some() => return run.prints("1790000000.5\n"),
        _ => return run.fails(1, "No such file or directory\n"),
    };
    match world.read(&run.node, path) {
        Some(file) if file.changed + age > world.now => run.prints(format!("{path}\n")),
        _ => run.prints(""),
    }
}

fn kubectl(world: &mut World, run: &Invocation, words: &[&str]) -> Option<Output> {
    // RKE2 installs it with its first start.
    world.read(&run.node, ADMIN)?;
    if !world.at(&run.node).runs(SERVER) || !has_quorum(world) {
        return Some(run.fails(
            1,
            "The connection to the server 127.0.0.1:6443 was refused\n",
        ));
    }
    let words: Vec<&str> = words
        .iter()
        .copied()
        .filter(|word| !word.starts_with("--request-timeout"))
        .collect();
    let answer = fake::kubectl(world, run, &words);
    Some(answer.unwrap_or_else(|| panic!("no simulation of kubectl {words:?}")))
}

/// A fixture with the offer of keepalived.
pub fn with(config: &str, world: World) -> Fixture {
    with_manifest(MANIFEST, config, world)
}

/// As [`with`], with another manifest.
pub fn with_manifest(manifest: &str, config: &str, world: World) -> Fixture {
    let gateways = world.nodes.iter().filter(|node| node.has_role("gateway"));
    let gateways: Vec<String> = gateways.map(|node| node.name.clone()).collect();
    let first = world.nodes[0].name.clone();
    let config_value: Value = serde_json::from_str(config).unwrap();
    let release = config_value["version"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    Fixture::new(manifest, config, world)
        .artifact("rke2", release.as_bytes())
        .provided("vip.answering", &[&first])
        .given(|given| {
            given.offers.gateway = Some(GatewayOffer {
                address: "10.99.0.100".into(),
                nodes: gateways,
                control_plane: None,
            });
        })
}

pub fn bare() -> Fixture {
    with(CONFIG, world(&NODES))
}

/// An installed cluster.
pub fn installed() -> Lab<Rke2> {
    let mut lab = Lab::new(bare());
    lab.apply();
    lab
}

/// Machines of which the first runs a server that the operator has installed, with these settings.
pub fn with_server(settings: &str) -> World {
    let mut world = world(&NODES);
    install(&mut world, "k1", RELEASE);
    world.write("k1", OWN_SETTINGS, settings);
    start(&mut world, "k1", SERVER).expect("it starts");
    let now = world.now;
    let unit = world.machine("k1").unit(SERVER);
    (unit.active, unit.enabled, unit.started) = (true, true, now);
    world
}
