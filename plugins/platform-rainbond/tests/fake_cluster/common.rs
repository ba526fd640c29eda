//! A fake cluster with simulations of Helm, `kubectl` and Rainbond.

use crate::{api, database, network, operator};
use arcus_kubernetes::fake;
pub use arcus_kubernetes::fake::only;
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::contract::facts::Output;
use arcus_sdk::contract::inputs::{GatewayOffer, KubernetesOffer, SharedDirectory, StorageOffer};
use arcus_sdk::fake::{Fixture, Invocation, Lab, Package, World};
use base64::prelude::{BASE64_STANDARD, Engine as _};

pub const MANIFEST: &str = include_str!("../../manifest.toml");
pub const VALUES: &str = "/var/lib/arcus-rainbond/values.yaml";
pub const CHART: &str = "/var/lib/arcus-rainbond/rainbond-chart.tgz";
/// Lets containerd use Rainbond's registry.
pub const MIRROR: &str = "/etc/containerd/certs.d/goodrain.me/hosts.toml";
const LINK: &str = "/var/lib/arcus-volumes";

const NODES: [(&str, &str, &[&str]); 3] = [
    (
        "k1",
        "10.99.0.11",
        &["control-plane", "worker", "gateway", "build"],
    ),
    (
        "k2",
        "10.99.0.12",
        &["control-plane", "worker", "gateway", "build"],
    ),
    ("w1", "10.99.0.21", &["worker"]),
];

/// Nodes with Kubernetes. `memory` has the state of Rainbond.
pub fn world() -> World {
    let mut world = World::new();
    for (name, address, roles) in NODES {
        world.node(name, address, roles);
        world.directory(name, "/srv/shared");
        world.write(name, "/etc/hosts", "127.0.0.1 localhost\n");
    }
    for name in ["curl", "iptables"] {
        world.offers(Package::new(name, "1"));
    }
    api::serve(&mut world);
    network::simulate(&mut world);
    world.simulate(fake::registries);
    world.simulate(operator::programs);
    world.simulate(database::programs);
    world.simulate(|world, run| {
        let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
        Some(match words.as_slice() {
            ["ln", .., target, LINK] => {
                let memory = &mut world.machine(&run.node).memory;
                memory.insert("link".into(), (*target).into());
                run.prints("")
            }
            ["readlink", LINK] => match world.at(&run.node).memory.get("link") {
                Some(target) => run.prints(format!("{target}\n")),
                None => run.fails(1, ""),
            },
            ["find", LINK, ..] => {
                match world.at(&run.node).memory.contains_key("folder in the way") {
                    true => run.prints(format!("{LINK}\n")),
                    false => run.prints(""),
                }
            }
            ["stat", "--format=%Y", paths @ ..] => {
                let changed = |path: &&str| Some(world.read(&run.node, path)?.changed);
                let times = paths.iter().filter_map(changed);
                run.prints(times.map(|time| format!("{time}\n")).collect::<String>())
            }
            ["grep", "--file=-", .., certs, rancher, VALUES] => {
                grep(world, run, &[*certs, *rancher, VALUES])
            }
            ["curl", "--config", options, ..] => {
                let sent = world.text(&run.node, options).unwrap_or_default();
                let password = world.memory.get("hub password");
                let login = password.map(|password| login(password));
                let is_right =
                    login.is_some_and(|login| sent.contains(&format!("Basic {login}\"")));
                run.prints(if is_right { "200" } else { "401" })
            }
            ["/var/lib/arcus-rainbond/helm", "version", "--short"] => {
                match world
                    .memory
                    .get("helm")
                    .map_or("v4.2.0+gabc", String::as_str)
                {
                    "" => run.fails(126, "cannot execute binary file: Exec format error\n"),
                    version => run.prints(format!("{version}\n")),
                }
            }
            [
                "/var/lib/arcus-rainbond/apply-definitions",
                "/etc/kubernetes/admin.conf",
            ] => {
                let chart = world.text(&run.node, CHART).expect("the chart");
                world.write(
                    &run.node,
                    "/var/lib/arcus-rainbond/defined.tgz",
                    chart.clone(),
                );
                world.memory.insert("definitions".into(), chart);
                run.prints("")
            }
            ["curl", .., "http://127.0.0.1:80/"] => {
                match world.at(&run.node).memory.contains_key("broken proxy") {
                    true => run.fails(7, "curl: (7) Failed to connect\n"),
                    false => run.prints("404"),
                }
            }
            ["curl", .., url] => {
                let key = if url.contains("7080") {
                    "gateway"
                } else {
                    "registry"
                };
                let machine = world.at(&run.node);
                if machine.memory.contains_key("address moves") && key == "registry" {
                    return Some(
                        run.fails(35, "curl: (35) Recv failure: Connection reset by peer\n"),
                    );
                }
                let is_broken = machine.memory.contains_key(&format!("broken {key}"));
                match (world.memory.contains_key("settings"), is_broken) {
                    (true, false) if key == "registry" => run.prints("401"),
                    (true, false) => run.prints("200"),
                    (true, true) => run.prints("503"),
                    (false, _) => run.fails(7, "curl: (7) Failed to connect\n"),
                }
            }
            [
                "/var/lib/arcus-rainbond/helm",
                "upgrade",
                "rainbond",
                CHART,
                ..,
            ] => helm(world, run),
            [
                "kubectl",
                "--kubeconfig",
                "/etc/kubernetes/admin.conf",
                rest @ ..,
            ] => kubectl(world, run, rest),
            _ => return None,
        })
    });
    world
}

/// As [`world`], with a Rainbond that others have installed with one gateway.
pub fn foreign() -> World {
    let mut world = world();
    for (key, value) in [
        ("release", "deployed"),
        ("settings", "example.com/own|k1|10.99.0.11 10.99.0.11|w1"),
        ("class", "rancher.io/local-path "),
        ("console", "open"),
    ] {
        world.memory.insert(key.into(), value.into());
    }
    for (name, ..) in NODES {
        world.write(name, MIRROR, "[host.\"https://goodrain.me\"]\n");
    }
    world
}

/// The login of Rainbond's registry with this password, in Base64.
pub fn login(password: &str) -> String {
    BASE64_STANDARD.encode(format!("admin:{password}"))
}

/// Names the files below these paths that have a line of the input.
fn grep(world: &World, run: &Invocation, paths: &[&str]) -> Output {
    let wanted = String::from_utf8_lossy(&run.stdin);
    let mut found = String::new();
    for (path, file) in &world.at(&run.node).files {
        let text = String::from_utf8_lossy(&file.content);
        if paths.iter().any(|folder| path.starts_with(folder))
            && wanted.lines().any(|line| text.contains(line))
        {
            found += &format!("{path}\n");
        }
    }
    run.prints(found)
}

/// Sets the password of the registry, as Rainbond's operator does. It reads its variable only if there is none yet.
fn set_hub_password(world: &mut World, values: &str) {
    let password = listed(values, "imageHub:", "password: ");
    if !password.is_empty() {
        world.memory.insert("hub password".into(), password);
    } else if !world.memory.contains_key("hub password") {
        let first = listed(values, "RBD_HUB_PASSWORD", "value: ");
        world.memory.insert("hub password".into(), first);
    }
}

/// The values of a field in a list of a YAML file.
pub fn listed(text: &str, list: &str, field: &str) -> String {
    let items = text.split(list).nth(1).unwrap_or_default();
    let items = items.lines().skip(1);
    let items = items.take_while(|line| line.starts_with("    "));
    let values = items.filter_map(|line| line.trim().trim_start_matches("- ").strip_prefix(field));
    let values: Vec<&str> = values.map(|value| value.trim_matches('"')).collect();
    values.join(" ")
}

/// The status of the last release.
fn status(world: &World) -> &str {
    world.memory.get("release").map_or("", String::as_str)
}

fn helm(world: &mut World, run: &Invocation) -> Output {
    assert_eq!(world.at(&run.node).files[VALUES].mode, 0o600);
    let values = world.text(&run.node, VALUES).expect("the values");
    if status(world).starts_with("pending") {
        return run.fails(
            1,
            "Error: UPGRADE FAILED: another operation (install/upgrade/rollback) is in progress\n",
        );
    }
    if let Some(error) = world.memory.remove("fails helm") {
        world
            .memory
            .insert("release".into(), "pending-install".into());
        return run.fails(137, error);
    }
    set_hub_password(world, &values);
    operator::installs(world, &values);
    let chart = world.text(&run.node, CHART).expect("the chart");
    let definitions = world
        .memory
        .entry("definitions".into())
        .or_insert(chart.clone());
    assert_eq!(*definitions, chart, "Helm never upgrades definitions");
    let later = listed(&values, "STORAGE_CLASS_NAME", "value: ");
    let class = later.split(' ').next().unwrap_or_default().to_owned();
    world.memory.entry("claims".into()).or_insert(class.clone());
    world.memory.insert("used class".into(), class);
    let runs = world.memory.entry("runs".into()).or_default();
    *runs = format!("{}", runs.parse::<u32>().unwrap_or_default() + 1);
    let names = listed(&values, "nodesForGateway:", "name: ");
    let all = arcus_kubernetes::yaml::read(&values).expect("YAML");
    let text = |pointer| all.pointer(pointer).and_then(|it| it.as_str());
    let images = text("/Cluster/rainbondImageRepository").expect("the images");
    let settings = format!("{images}|{names}||");
    let external = &all["Cluster"]["regionDatabase"];
    let server =
        text("/Cluster/regionDatabase/host").map(|it| format!("{it}:{}", external["port"]));
    database::starts_on(world, server.as_deref().unwrap_or(database::OWN));
    let variables = all["operator"]["env"].to_string();
    for (key, value) in [
        ("release", "deployed"),
        ("settings", settings.as_str()),
        ("installed id", text("/operator/env/0/value").expect("id")),
        ("registry", text("/Cluster/imageHub/domain").expect("hub")),
        // The operator restarts only for other variables.
        ("operator", &variables),
        ("values", &values),
        ("data", "users"),
    ] {
        world.memory.insert(key.into(), value.into());
    }
    run.prints("Release \"rainbond\" has been upgraded. Happy Helming!\n")
}

fn kubectl(world: &mut World, run: &Invocation, words: &[&str]) -> Output {
    let words: Vec<&str> = words
        .iter()
        .copied()
        .filter(|word| !word.starts_with("--request-timeout"))
        .collect();
    if let Some(output) = operator::kubectl(world, run, &words) {
        return output;
    }
    let of = |key: &str| world.memory.get(key).cloned().unwrap_or_default();
    match words.as_slice() {
        ["apply", .., path] => {
            let text = world.text(&run.node, path).expect("the objects");
            let value = |key: &str| {
                let line = text
                    .lines()
                    .rev()
                    .find_map(|line| line.trim().strip_prefix(key));
                line.expect(key).trim_matches('"').to_owned()
            };
            if text.contains("kind: \"RainbondCluster\"") {
                let images = of("settings")
                    .split('|')
                    .next()
                    .unwrap_or_default()
                    .to_owned();
                let names = listed(&text, "nodesForGateway:", "name: ");
                let address = listed(&text, "gatewayIngressIPs:", "");
                let addresses = listed(&text, "nodesForGateway:", "internalIP: ");
                let builders = listed(&text, "nodesForChaos:", "name: ");
                let settings = format!("{images}|{names}|{address} {addresses}|{builders}");
                world.memory.insert("settings".into(), settings);
                world.memory.insert("changed id".into(), value("arcus: "));
                return run.prints("");
            }
            let class = format!("{} {}", value("provisioner: "), value("arcus: "));
            world.memory.insert("class".into(), class);
            run.prints("")
        }
        ["--namespace", "rbd-system", "delete", "secret", ..] => {
            assert!(words.concat().contains(status(world)));
            world.memory.remove("release");
            run.prints("secret deleted\n")
        }
        other => panic!("no simulation of kubectl {other:?}"),
    }
}

/// A fixture with the offers of GlusterFS, keepalived and kubeadm.
pub fn with(config: &str, world: World) -> Fixture {
    let names: Vec<String> = world.nodes.iter().map(|node| node.name.clone()).collect();
    let all: Vec<&str> = names.iter().map(String::as_str).collect();
    let shared = SharedDirectory {
        path: "/srv/shared".into(),
        nodes: names.clone(),
        attach: true,
        users: vec![],
    };
    Fixture::new(MANIFEST, config, world)
        .provided("storage.mounted", &all)
        .provided("kubernetes.joined", &all)
        .provided("agent.running", &all)
        .given(|given| {
            given.artifacts = ["agent-amd64", "helm", "rainbond-chart"]
                .map(Into::into)
                .into();
            given.requirements.shared = Some(shared);
            let storage = StorageOffer {
                servers: vec![],
                source: "10.99.0.11:/data".into(),
                fstype: "glusterfs".into(),
                options: vec![],
                local: vec![],
            };
            given.offers.storage = vec![("glusterfs".into(), storage)];
            given.offers.gateway = Some(GatewayOffer {
                address: "10.99.0.100".into(),
                nodes: vec!["k1".into(), "k2".into()],
                control_plane: None,
            });
            given.offers.kubernetes = Some(KubernetesOffer {
                version: "1.34.3".into(),
                api: "https://10.99.0.100:6443".into(),
                pods: "10.244.0.0/16".into(),
                services: "10.96.0.0/16".into(),
                kubeconfig: "/etc/kubernetes/admin.conf".into(),
                nodes: vec!["k1".into(), "k2".into()],
            });
        })
}

pub fn bare() -> Fixture {
    with("{}", world())
}

/// An installed Rainbond.
pub fn installed(config: &str) -> Lab<Rainbond> {
    let mut lab = Lab::new(with(config, world()));
    lab.apply();
    lab
}

/// Why `apply` would wait for the components. This does not simulate the hour of that wait.
pub fn why_not_ready(lab: &Lab<Rainbond>) -> String {
    let mut steps = lab.plan().unwrap().steps;
    steps.retain(|step| step.id == "ready:k1");
    lab.missing(&steps).concat()
}
