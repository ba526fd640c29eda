//! Simulates the plugin's own scripts. The lab suites `kubernetes::faults` and `kubernetes` run the real ones.
//!
//! A test adds lines to the queries with `signs` and `parts` in the memory of a machine. With `fails`, it
//! names a word of the queries that fail.

use super::{ADMIN, AUTHORITY, DATA, ETCD, KUBELET, KUBELET_CONFIG, SNAPSHOT, der, hardening};
use arcus_kubernetes::{fake, yaml};
use arcus_sdk::contract::facts::Output;
use arcus_sdk::fake::{Invocation, World};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const FOLDER: &str = "/var/lib/arcus-kubernetes";
const ROLE: &str = "node-role.kubernetes.io/control-plane";

/// What `kubeadm init` stores for the kubelet and kube-proxy.
pub fn store_components(world: &mut World, settings: &str) {
    for (kind, name) in [
        ("KubeletConfiguration", "kubelet-config"),
        ("KubeProxyConfiguration", "kube-proxy"),
    ] {
        let mut value = settings
            .split("---\n")
            .find(|text| text.contains(kind))
            .and_then(yaml::read)
            .unwrap_or(json!({}));
        value
            .as_object_mut()
            .unwrap()
            .retain(|key, _| key != "kind" && key != "apiVersion");
        world
            .memory
            .insert(format!("map {name}"), yaml::document(&value));
    }
}

/// A node that has joined has the stored settings, and is registered.
pub fn installed(world: &mut World, node: &str, is_plane: bool) {
    let kubelet = world.memory["map kubelet-config"].replace('"', "");
    world.write(node, KUBELET_CONFIG, kubelet);
    let own = world.nodes.iter().find(|own| own.name == node).unwrap();
    let taints = if own.has_role("worker") {
        json!([])
    } else {
        json!([{ "key": ROLE, "effect": "NoSchedule" }])
    };
    let roles = if is_plane {
        json!({ ROLE: "" })
    } else {
        json!({})
    };
    fake::register(world, node, json!({ "roles": roles, "taints": taints }));
    for key in [hardening::SERVING, hardening::PROTECTED] {
        world.machine(node).memory.remove(key);
    }
    if is_plane {
        hardening::start(world, node, &world.memory["settings"].clone());
        let server = server(&world.memory["settings"]);
        world
            .machine(node)
            .memory
            .insert("API server".into(), server);
    }
}

/// Settings as `kubeadm init` gets them.
pub fn without_defaults(settings: &str) -> String {
    let mut all = yaml::read(settings).unwrap();
    all["certificatesDir"] = Value::Null;
    normalize(&mut all);
    yaml::document(&all)
}

/// Removes empty fields, and sorts the lists of volumes, whose order has no effect.
fn normalize(value: &mut Value) {
    let Some(fields) = value.as_object_mut() else {
        return;
    };
    if let Some(Value::Array(volumes)) = fields.get_mut("extraVolumes") {
        volumes.sort_by_key(Value::to_string);
    }
    fields.values_mut().for_each(normalize);
    fields.retain(|_, it| ![json!([]), json!({}), Value::Null].contains(it));
}

/// The names and arguments of the API server in these settings.
fn server(settings: &str) -> String {
    let all = yaml::read(settings).unwrap();
    ["certSANs", "extraArgs"]
        .map(|key| {
            all["apiServer"][key]
                .as_array()
                .cloned()
                .unwrap_or_default()
        })
        .map(|list| json!(list).to_string())
        .concat()
}

pub fn simulate(world: &mut World, run: &Invocation) -> Option<Output> {
    let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
    let (node, stdin) = (run.node.as_str(), String::from_utf8_lossy(&run.stdin));
    let own = |key: &str| world.at(node).memory.get(key).cloned();
    if own("fails").is_some_and(|word| stdin.starts_with(&word) || words.contains(&word.as_str())) {
        return Some(run.fails(1, "out of memory\n"));
    }
    let text = match (&words[..], stdin.lines().next().unwrap_or_default()) {
        (["sh"], "# node-report") => {
            signs(world, node)
                + &super::keys::report(world, node)
                + &super::rebuild::report(world, node)
        }
        (["sh"], "# offered") => {
            let version = stdin.split_once("version='")?.1.split('\'').next()?;
            let has = own("repository").and_then(|it| Some(it.split_once(' ')?.0.to_owned()));
            return Some(
                match has.filter(|it| format!("{it}.").starts_with(&format!("{version}."))) {
                    Some(version) => run.prints(format!("{version}-1.1\n")),
                    None => run.fails(1, ""),
                },
            );
        }
        (["/var/lib/arcus-kubernetes/repository", _, version, url, ..], _) => {
            let memory = &mut world.machine(node).memory;
            memory.insert("repository".into(), format!("{version} {url}"));
            memory.remove("key");
            String::new()
        }
        (_, "# registry-by-apt") => "HTTP/1.1 200\n".into(),
        (_, "# published") => {
            let published = world.memory.get("published").map(String::as_str);
            published.unwrap_or("1.34.3-1.1\n1.34.0-1.1\n").into()
        }
        (["sh", "/run/arcus-kubernetes-reset", _], _) => {
            for path in [KUBELET, KUBELET_CONFIG, ADMIN, AUTHORITY, SNAPSHOT, ETCD] {
                world.remove(node, path);
            }
            let machine = world.machine(node);
            machine.directories.remove(DATA);
            machine.memory.remove("etcd");
            machine.memory.remove("parts");
            machine.sockets.retain(|socket| socket.port != 6443);
            machine.unit("kubelet.service").active = false;
            String::new()
        }
        (["sh", "/run/arcus-kubernetes-reset"], _) => {
            world.remove(node, KUBELET);
            let machine = world.machine(node);
            machine
                .directories
                .retain(|path, _| !path.starts_with(FOLDER));
            machine.files.retain(|path, _| !path.starts_with(FOLDER));
            String::new()
        }
        (["sh"], "# certificates") => match world.at(node).memory.get("days") {
            Some(days) => {
                let seconds = days.parse().map_or(-1, |days: i64| days * 86_400);
                // The certificate expires at the start of 2028, and the clock varies.
                let certificate = der::certificate(node, "280101");
                format!(
                    "{}\npki/apiserver.crt {certificate}\n",
                    1_830_297_600 - seconds
                )
            }
            None => return Some(run.fails(1, "no certificates")),
        },
        (["sh"], "# parts") => {
            own("parts").unwrap_or_default()
                + "kube-apiserver listens\nkube-controller-manager listens\nkube-scheduler listens\netcd listens\netcd_mvcc_db_total_size_in_bytes 1e+08\netcd_server_quota_backend_bytes 2e+09\n"
        }
        (["dpkg-query", ..], _) => own("held").unwrap_or_default(),
        (["kubeadm", "upgrade", "diff", ..], _) => own("difference").unwrap_or_default(),
        _ => return change(world, run, &words),
    };
    Some(run.prints(text))
}

fn signs(world: &World, node: &str) -> String {
    let machine = world.at(node);
    let mut text = machine.memory.get("signs").cloned().unwrap_or_default()
        + "seconds 1798243200\nkube-proxy runs\n";
    let key = machine.memory.get("key").into_iter();
    text.extend(
        key.flat_map(|it| it.lines())
            .map(|it| format!("key {it}\n")),
    );
    if world.read(node, KUBELET).is_some() {
        let end = machine
            .memory
            .get("kubelet expires")
            .map_or("271222", String::as_str);
        text += &format!("certificate {}\n", der::certificate(node, end));
    }
    if machine.directories.contains_key(DATA) {
        text += "etcd-file member\n";
    }
    for folder in machine
        .directories
        .keys()
        .filter(|it| it.contains("/certs.d/"))
    {
        if !machine.files.keys().any(|it| it.starts_with(folder)) {
            text += &format!("mirror {folder}/hosts.toml\n");
        }
    }
    let mirrors = machine.files.iter().filter(|(path, file)| {
        path.ends_with("/hosts.toml") && file.content.starts_with(b"# Written by Arcus")
    });
    text + &mirrors
        .map(|(path, _)| format!("mirror {path}\n"))
        .collect::<String>()
}

fn change(world: &mut World, run: &Invocation, words: &[&str]) -> Option<Output> {
    let node = run.node.as_str();
    let memory = &mut world.machine(node).memory;
    match *words {
        ["apt-mark", "hold", ..] => memory.insert("held".into(), "hold hold hold ".into()),
        ["rmdir", _, folder] => world.machine(node).directories.remove(folder).and(None),
        ["pkill", ..] => memory.remove("signs"),
        [program, "shrink"] if program.ends_with("/repair") => memory.remove("parts"),
        [program, "disarm"] if program.ends_with("/repair") => memory.remove("sick"),
        [program, "runtime"] if program.ends_with("/repair") => {
            memory.remove("signs");
            let now = world.now;
            let unit = world.machine(node).unit("containerd.service");
            (unit.active, unit.started) = (true, now);
            None
        }
        [program, "name", ..] if program.ends_with("/repair") => memory.remove("signs"),
        [program, "bootstrap" | "sign", ..] if program.ends_with("/repair") => {
            memory.remove("kubelet expires")
        }
        [program, task] if program.ends_with("/reconfigure") => {
            let text = world
                .text(node, &format!("{program}.{task}"))
                .expect("the input");
            let files = text
                .split("=== ")
                .filter_map(|file| file.split_once('\n'))
                .collect();
            return Some(reconfigure(world, run, task, &files));
        }
        _ => return None,
    };
    Some(run.prints(""))
}

fn reconfigure(
    world: &mut World,
    run: &Invocation,
    task: &str,
    files: &BTreeMap<&str, &str>,
) -> Output {
    let node = run.node.as_str();
    if task == "parts" {
        world.machine(node).memory.remove("parts");
        world.memory.remove("deleted coredns");
    }
    for line in files.get("nodes").into_iter().flat_map(|text| text.lines()) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let taints = words[2..]
            .iter()
            .filter_map(|taint| taint.rsplit_once(':'))
            .map(|(key, effect)| json!({ "key": key, "effect": effect }));
        fake::set(world, words[0], "taints", taints.collect());
        let noted = format!("noted taints {}", words[0]);
        world.memory.insert(noted, words[2..].join(" "));
        if words[1] == "control-plane" {
            fake::set(world, words[0], "roles", json!({ ROLE: "" }));
        }
    }
    let Some(note) = files.get("note") else {
        return run.prints("");
    };
    if let Some(text) = files.get("kubelet") {
        world.write(node, KUBELET_CONFIG, text.replace('"', ""));
    }
    let store = |world: &mut World, file: &str, name: &str, key: &str| {
        if let Some(patch) = files.get(file) {
            let patch: Value = serde_json::from_str(patch).unwrap();
            let text = patch["data"][key].as_str().unwrap();
            world.memory.insert(format!("map {name}"), text.into());
        }
    };
    store(world, "stored-kubelet", "kubelet-config", "kubelet");
    if let Some(note) = files.get("note-after-kubelet") {
        world.write(node, &format!("{FOLDER}/settings.json"), *note);
    }
    if note.contains("no-such-flag") {
        return run.fails(
            1,
            "error: the API server did not start, and has its old settings again\n",
        );
    }
    let restarts = ["names", "api-server", "hardening"].map(|it| files.contains_key(it));
    let of_api = files.get("cluster").filter(|_| restarts.contains(&true));
    let last = [
        "cluster-etcd",
        "cluster-scheduler",
        "cluster-controller-manager",
    ];
    let last = last.iter().find_map(|it| files.get(it)).or(of_api);
    if let Some((_, settings)) = last.and_then(|text| text.split_once("---\n")) {
        world
            .machine(node)
            .memory
            .insert("API server".into(), server(settings));
        world
            .memory
            .insert("settings".into(), without_defaults(settings));
        hardening::start(world, node, settings);
    }
    if files.contains_key("hardening") {
        let nodes = super::listed(world);
        assert!(nodes.iter().all(|it| hardening::is_reached(world, it)));
    }
    store(world, "kube-proxy", "kube-proxy", "config.conf");
    world.write(node, &format!("{FOLDER}/settings.json"), *note);
    world.remove(node, &format!("{FOLDER}/reconfigure.{task}"));
    run.prints("")
}
