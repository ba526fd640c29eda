//! Helps tests of the plugins: machines, a simulated `kubectl`, and a search for checks. The API's objects are in the
//! memory of the world, such as `node k1`.

use arcus_sdk::Plugin;
use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::contract::facts::Output;
use arcus_sdk::contract::inputs::{GatewayOffer, KubernetesOffer, Registry};
use arcus_sdk::fake::{Advice, Document, Fixture, Invocation, Lab, World};
use arcus_sdk::milestone;
use serde_json::{Value, json};

/// Name, address and roles of a node.
type Line = (&'static str, &'static str, &'static [&'static str]);

/// Three control planes, which are the gateways, and two workers.
pub const NODES: [Line; 5] = [
    ("k1", "10.99.0.11", &["control-plane", "gateway"]),
    ("k2", "10.99.0.12", &["control-plane", "gateway"]),
    ("k3", "10.99.0.13", &["control-plane", "gateway"]),
    ("w1", "10.99.0.21", &["worker"]),
    ("w2", "10.99.0.22", &["worker"]),
];

/// The fewest nodes with everything that one node can do for another.
pub const FEW: [Line; 3] = [NODES[0], NODES[1], NODES[3]];

/// Services that run a kubelet.
const KUBELETS: [&str; 3] = [
    "kubelet.service",
    "rke2-agent.service",
    "rke2-server.service",
];

/// Bare machines. The first one holds the virtual address.
pub fn machines(nodes: &[(&str, &str, &[&str])]) -> World {
    let mut world = World::new();
    serve(&mut world);
    for (name, address, roles) in nodes {
        world.node(name, address, roles);
    }
    if let Some((first, ..)) = nodes.first() {
        let interface = &mut world.machine(first).interfaces[1];
        interface.addresses.push("10.99.0.100/24".into());
    }
    world
}

/// Breaks something, and expects that only this check of `verify` reports it.
#[track_caller]
pub fn finds<P: Plugin>(
    lab: &Lab<P>,
    (id, node): (&str, Option<&str>),
    says: &str,
    damage: impl FnOnce(&mut World),
) {
    let bad = || {
        let verified = lab.verify().unwrap_or_else(|trouble| panic!("{trouble}"));
        let checks = verified.checks.into_iter();
        let bad = checks.filter(|check| check.outcome != Outcome::Passed);
        bad.collect::<Vec<Check>>()
    };
    let before = bad();
    damage(&mut lab.world());
    let mut found = bad();
    found.retain(|check| !before.contains(check));
    let is_it = |check: &Check| {
        check.id == id && check.node.as_deref() == node && check.detail.contains(says)
    };
    assert!(found.len() == 1 && is_it(&found[0]), "{found:#?}");
}

/// As [`Lab::advice`], and no other check may report the damage.
#[track_caller]
pub fn only<'a, P: Plugin>(
    lab: &'a mut Lab<P>,
    name: &str,
    says: &str,
    damage: impl FnOnce(&mut World),
) -> Advice<'a, P> {
    let check = (name.split_once('@')).map_or((name, None), |(id, node)| (id, Some(node)));
    let whole = lab.world().clone();
    finds(lab, check, says, damage);
    let damaged = std::mem::replace(&mut *lab.world(), whole);
    lab.advice(name, says, |world| *world = damaged)
}

/// Writes to the memory of a machine.
pub fn remember(world: &mut World, node: &str, key: &str, value: &str) {
    world.machine(node).memory.insert(key.into(), value.into());
}

/// A manual step that ends what [`remember`] began.
pub fn forget<P>(node: &str, key: &str) -> impl FnOnce(&mut Lab<P>) + use<P> {
    let (node, key) = (node.to_owned(), key.to_owned());
    move |lab| drop(lab.world().machine(&node).memory.remove(&key))
}

/// The quick checks that do not pass, as `ID@NODE: DETAIL` or `ID: DETAIL`.
pub fn alarms<P: Plugin>(lab: &Lab<P>) -> Vec<String> {
    let mut checks = lab.health().unwrap_or_else(|trouble| panic!("{trouble}"));
    checks.retain(|it| it.outcome != Outcome::Passed);
    let line = |it: Check| match it.node {
        Some(node) => format!("{}@{node}: {}", it.id, it.detail),
        None => format!("{}: {}", it.id, it.detail),
    };
    checks.into_iter().map(line).collect()
}

/// The registry of a platform.
pub fn registry() -> Registry {
    Registry {
        name: "apps.example.com".into(),
        urls: vec!["https://apps.example.com".into()],
        login: Some(("admin".into(), "public".into())),
        verify_certificate: false,
    }
}

/// Files with this name of a registry in the settings of containerd, as the query `registries` finds them.
pub fn registries(world: &mut World, run: &Invocation) -> Option<Output> {
    let [_, _, _, host, folders @ ..] = run.matches(["grep", "--recursive"])? else {
        return None;
    };
    let is_found = |(path, file): &(&String, &Document)| {
        let mut folders = folders.iter();
        folders.any(|folder| path.starts_with(folder.as_str()))
            && String::from_utf8_lossy(&file.content).contains(host.as_str())
    };
    let files = world.at(&run.node).files.iter().filter(is_found);
    let found: String = files.map(|(path, _)| format!("{path}\n")).collect();
    Some(match found.is_empty() {
        true => run.fails(1, ""),
        false => run.prints(found),
    })
}

/// The queries about pods. In the memory of a machine, `pod network` is why its pods reach nothing, `open storage`
/// is a server that they reach, `dead mounts` and `cut-off pods` have pods, `wildcards` has search domains,
/// and `sandbox` is why no pod starts. The world's `policies` are
/// network policies that deny everything in `kube-system`.
pub fn pods(world: &mut World, run: &Invocation) -> Option<Output> {
    let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
    let own = |key: &str| world.at(&run.node).memory.get(key).cloned();
    let sandbox = |name: &str| world.machines.get(name)?.memory.get("sandbox").cloned();
    let running = |name: &String| match sandbox(name) {
        Some(_) => format!("test-{name} {name} Pending ContainerCreating\n"),
        None => format!("test-{name} {name} Running \n"),
    };
    let policies = world.memory.get("policies").cloned();
    let script = String::from_utf8_lossy(&run.stdin);
    Some(match (&words[..], script.lines().next()) {
        (_, Some("# test-pods")) => {
            run.prints(names(world, "node").iter().map(running).collect::<String>())
        }
        (_, Some("# in-test-pod")) => match (own("pod network"), policies) {
            (Some(why), _) => run.fails(6, why),
            (None, Some(_)) if script.contains("Attempt 1") => run.fails(28, "timed out"),
            (None, Some(_)) => run.fails(53, "Resolving timed out"),
            (None, None) => run.prints(own("wildcards").unwrap_or_default()),
        },
        (_, Some("# cut-off-pods")) => run.prints(own("cut-off pods").unwrap_or_default()),
        (_, Some("# allow-test-pods")) => run.prints(policies.unwrap_or_default()),
        (_, Some("# test-pod-event")) => {
            let node = script
                .split_once("name=test-")?
                .1
                .split([' ', '\''])
                .next()?;
            run.prints(sandbox(node).unwrap_or_default())
        }
        (_, Some("# storage-from-pod")) => run.prints(own("open storage").unwrap_or_default()),
        (_, Some("# pull")) => pull(&own("registries").unwrap_or_default(), run),
        (_, Some("# dead-mounts")) => run.prints(own("dead mounts").unwrap_or_default()),
        (_, Some("# usage")) => run.prints(world.memory.get("usage").cloned().unwrap_or_default()),
        (["date", "+%s"], _) => run.prints(format!("{}\n", world.now)),
        ([.., "logs", _] | [.., "job", "arcus-verify", _, _], _) => run.prints(""),
        _ => return None,
    })
}

/// Each line of `answers` has the beginning of a URL, and an HTTP status or an exit code of curl. Other URLs deliver.
fn pull(answers: &str, run: &Invocation) -> Output {
    let script = String::from_utf8_lossy(&run.stdin);
    let mut answers = answers.lines().filter_map(|it| it.split_once(' '));
    let answer = answers.find(|(url, _)| script.contains(&format!(" url='{url}")));
    match answer.and_then(|it| it.1.parse().ok()).unwrap_or(200) {
        code @ ..100 => run.fails(code, format!("curl: ({code})")),
        status => run.prints(format!("{status}\n")),
    }
}

/// Names of all objects of this kind.
pub fn names(world: &World, kind: &str) -> Vec<String> {
    let prefix = format!("{kind} ");
    let names = world
        .memory
        .keys()
        .filter_map(|key| key.strip_prefix(&prefix));
    names.map(str::to_owned).collect()
}

/// Registers a node, with fields of its state.
pub fn register(world: &mut World, node: &str, mut state: Value) {
    // The number of older nodes replaces the time, so that all runs have the same result.
    state["created"] = json!(names(world, "node").len().to_string());
    world.memory.remove(&format!("noted taints {node}"));
    let own = world.nodes.iter().find(|own| own.name == node);
    state["address"] = json!(own.map(|own| &own.address));
    world
        .memory
        .insert(format!("node {node}"), state.to_string());
}

/// Changes a field in the state of a registered node.
pub fn set(world: &mut World, node: &str, field: &str, value: Value) {
    let mut state = state(world, node);
    state[field] = value;
    let entry = format!("node {node}");
    world.memory.insert(entry, state.to_string());
}

/// The state of a registered node.
fn state(world: &World, node: &str) -> Value {
    let state = world.memory.get(&format!("node {node}"));
    let state = state.unwrap_or_else(|| panic!("{node} has not joined"));
    serde_json::from_str(state).expect("the state is JSON")
}

/// Runs `kubectl` with these arguments after those for its kubeconfig. `None`: nothing simulates them here.
pub fn kubectl(world: &mut World, run: &Invocation, words: &[&str]) -> Option<Output> {
    Some(match words {
        ["get", "--raw", "/readyz"] | ["--server", _, "get", "--raw", "/readyz"] => {
            run.prints("ok")
        }
        ["apply", .., "--filename", path] => {
            let text = world.text(&run.node, path).expect("the objects");
            text.split("---\n").for_each(|object| apply(world, object));
            run.prints("")
        }
        ["drain", name, .., "--dry-run=client"] => {
            let pods = world.memory.get(&format!("pods {name}"));
            run.prints(pods.cloned().unwrap_or_default())
        }
        [verb @ ("drain" | "uncordon"), name, ..] => {
            if *verb == "drain" && !world.memory.contains_key("tolerant pods") {
                world.memory.remove(&format!("pods {name}"));
            }
            if *verb == "drain" {
                let selector = words
                    .iter()
                    .find_map(|it| it.strip_prefix("--pod-selector="));
                evict(world, name, selector.unwrap_or_default());
            }
            restart_replica(world, name, *verb == "drain");
            set(world, name, "cordoned", json!(*verb == "drain"));
            run.prints("")
        }
        [
            "--namespace",
            namespace,
            verb @ ("patch" | "label"),
            "pod",
            name,
            ..,
            value,
        ] => {
            let field = format!("metadata.name={name}");
            let mut pod = world.select("v1/pods", Some(namespace), "", &field).pop()?;
            if *verb == "label" {
                let (key, value) = value.split_once('=')?;
                pod["metadata"]["labels"][key] = value.into();
            } else {
                let added: Vec<Value> = serde_json::from_str(value).ok()?;
                pod["spec"]["tolerations"] = added.iter().map(|it| it["value"].clone()).collect();
            }
            world.put_object("v1/pods", pod);
            run.prints("")
        }
        ["delete", "node", name] => {
            world.memory.remove(&format!("node {name}"));
            run.prints("")
        }
        _ => return None,
    })
}

/// Deletes the node's pods of [`World::put_object`] that have these labels.
fn evict(world: &mut World, node: &str, labels: &str) {
    for pod in world.select("v1/pods", None, labels, &format!("spec.nodeName={node}")) {
        let [namespace, name] = ["namespace", "name"].map(|it| pod["metadata"][it].as_str());
        let name = [namespace, name].map(Option::unwrap_or_default).join("/");
        world.delete_object("v1/pods", &name);
    }
}

/// A pod of a Deployment that runs and is ready.
pub fn pod(namespace: &str, name: &str, node: &str) -> Value {
    json!({
        "metadata": { "namespace": namespace, "name": name, "ownerReferences": [{ "kind": "ReplicaSet", "controller": true }] },
        "spec": { "nodeName": node },
        "status": { "phase": "Running", "conditions": [{ "type": "Ready", "status": "True" }] },
    })
}

/// The pod with a container that does not start, for a reason such as `ImagePullBackOff`.
pub fn waiting(mut pod: Value, reason: &str) -> Value {
    pod["status"] = json!({
        "phase": "Pending",
        "conditions": [{ "type": "Ready", "status": "False" }],
        "containerStatuses": [{ "state": { "waiting": { "reason": reason } } }],
    });
    pod
}

/// Adds the pod `shop/db-NODE` with a local volume, and the program that notes it. After a drain, the pod needs this many
/// seconds until it is ready; `db NODE` in the world's memory has that time. Draining a second one before then panics.
pub fn local_replica(world: &mut World, node: &'static str, seconds: u64) {
    let (key, claim) = (format!("db {node}"), format!("data-{node}"));
    let term = json!({ "matchExpressions": [{ "key": "kubernetes.io/hostname", "operator": "In", "values": [node] }] });
    let spec = json!({
        "claimRef": { "namespace": "shop", "name": claim },
        "local": { "path": "/local/db" },
        "nodeAffinity": { "required": { "nodeSelectorTerms": [term] } },
    });
    let volume = json!({ "metadata": { "name": format!("drive-{node}") }, "spec": spec, "status": { "phase": "Bound" } });
    world.put_object("v1/persistentvolumes", volume);
    world.memory.insert(key, "0".into());
    world
        .memory
        .insert(format!("start of db {node}"), seconds.to_string());
    world.serve("v1/pods", move |world| {
        let mut pod = pod("shop", &format!("db-{node}"), node);
        pod["metadata"]["ownerReferences"] = json!([{ "kind": "StatefulSet", "controller": true }]);
        pod["spec"]["volumes"] = json!([{ "persistentVolumeClaim": { "claimName": claim } }]);
        match is_replica_ready(world, node) {
            true => vec![pod],
            false => vec![waiting(pod, "CrashLoopBackOff")],
        }
    });
    world.simulate(move |world, run| {
        run.matches([crate::paths::NOTE_PODS])
            .filter(|_| run.node == node)?;
        let ready = if is_replica_ready(world, node) {
            "True"
        } else {
            "False"
        };
        let line = format!("shop,db-{node},{ready},StatefulSet,data-{node}\n");
        world.write(node, crate::paths::PODS_BEFORE_DRAIN, line);
        Some(run.prints(""))
    });
}

fn is_replica_ready(world: &World, node: &str) -> bool {
    world.memory[&format!("db {node}")]
        .parse()
        .is_ok_and(|time: u64| time <= world.now)
}

/// Ends the pod of [`local_replica`] in a drain, or starts it.
fn restart_replica(world: &mut World, node: &str, is_drain: bool) -> Option<()> {
    let seconds: u64 = world
        .memory
        .get(&format!("start of db {node}"))?
        .parse()
        .ok()?;
    let is_down = |it: &String| it != node && !is_replica_ready(world, it);
    assert!(
        !is_drain || !names(world, "db").iter().any(is_down),
        "two replicas are down"
    );
    let time = if is_drain {
        u64::MAX
    } else {
        world.now + seconds
    };
    world
        .memory
        .insert(format!("db {node}"), time.to_string())
        .map(drop)
}

/// Gives the API the objects that are in the world's memory.
fn serve(world: &mut World) {
    world.serve("v1/nodes", nodes);
    world.serve("v1/persistentvolumes", |world| {
        let volume = |name: &String| {
            let path = &world.memory[&format!("volume {name}")];
            json!({ "metadata": { "name": name }, "spec": { "hostPath": { "path": path } } })
        };
        names(world, "volume").iter().map(volume).collect()
    });
    world.serve("v1/configmaps", |world| {
        let metadata = json!({ "namespace": "kube-system", "name": "arcus" });
        let record = |id| json!({ "metadata": metadata, "data": { "objects": id } });
        Vec::from_iter(world.memory.get("record").map(record))
    });
    world.serve("v1/pods", |world| {
        let tolerant = |name: &str, node: &str| {
            let (namespace, name) = name.split_once('/')?;
            let mut pod = pod(namespace, name, node);
            pod["spec"]["tolerations"] = json!([{ "operator": "Exists" }]);
            Some(pod)
        };
        let names = world.memory.get("tolerant pods").map_or("", String::as_str);
        let mut pods = Vec::new();
        for name in names.split_whitespace() {
            pods.extend(world.nodes.iter().filter_map(|it| tolerant(name, &it.name)));
        }
        pods
    });
}

/// The registered nodes. Those whose kubelet runs are Ready.
pub(crate) fn nodes(world: &World) -> Vec<Value> {
    let item = |name: &String| {
        let state = state(world, name);
        let machine = world.machines.get(name);
        let runs = machine.is_some_and(|machine| {
            machine.reachable && KUBELETS.iter().any(|unit| machine.runs(unit))
        });
        let status = if runs { "True" } else { "Unknown" };
        let condition =
            |kind: &str| json!({ "type": kind, "status": status, "message": "it does not answer" });
        let mut conditions = vec![condition("Ready")];
        if state["votes"] == true {
            conditions.push(condition("EtcdIsVoter"));
        }
        if let Some(why) = state["disk pressure"].as_str() {
            conditions.push(json!({ "type": "DiskPressure", "status": "True", "message": why }));
        }
        let kubelet = machine.and_then(|machine| machine.memory.get("kubelet"));
        let address = state["address"].as_str().unwrap_or_default();
        let object = |key: &str| state[key].as_object().cloned().unwrap_or_default();
        let mut labels = object("labels");
        labels.extend(object("roles"));
        let mut annotations = object("annotations");
        let noted = world.memory.get(&format!("noted taints {name}"));
        annotations.extend(noted.map(|taints| ("arcus-taints".into(), json!(taints))));
        let taints = state["taints"].as_array().cloned().unwrap_or_default();
        json!({
            "metadata": {
                "name": name,
                "creationTimestamp": state["created"],
                "labels": labels,
                "annotations": annotations,
            },
            "spec": { "unschedulable": state["cordoned"] == true, "taints": taints },
            "status": {
                "addresses": [{ "address": address }],
                "conditions": conditions,
                "volumesAttached": state["attached"],
                "capacity": state["capacity"],
                "allocatable": state["allocatable"],
                "nodeInfo": { "containerRuntimeVersion": "containerd://1.6.20", "kubeletVersion": kubelet.map(|version| format!("v{version}")).unwrap_or_default() },
            },
        })
    };
    names(world, "node").iter().map(item).collect()
}

/// `kubectl apply` for one object of the file.
fn apply(world: &mut World, object: &str) {
    let value = |line: &str| line.split('"').nth(1).unwrap_or_default().to_owned();
    let of = |key: &str| object.lines().find(|line| line.starts_with(key)).map(value);
    let name = of("  name:").expect("a name");
    match of("kind:").as_deref() {
        Some("ConfigMap") => {
            let record = of("  objects:").expect("a record");
            world.memory.insert("record".into(), record);
        }
        Some("PersistentVolume") => {
            let path = of("    path:").expect("a folder");
            world.memory.insert(format!("volume {name}"), path);
        }
        Some("Node") => {
            let labels = object
                .lines()
                .skip_while(|line| *line != "  labels:")
                .skip(1)
                .take_while(|line| line.starts_with("    "))
                .filter_map(|line| line.trim().split_once(": "));
            let labels =
                labels.map(|(key, value)| (key.to_owned(), json!(value.trim_matches('"'))));
            set(world, &name, "labels", labels.collect());
        }
        other => panic!("no simulation of {other:?}"),
    }
}

/// A Kubernetes that runs on [`NODES`] or some of them, for plugins that add objects to it. It compares whole files:
/// `objects PATH` in the memory has what was applied.
pub fn running(manifest: &str, config: &str, mut world: World) -> Fixture {
    world.simulate(|world, run| {
        let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
        let file = words.iter().skip_while(|it| **it != "--filename").nth(1);
        let file = file.map(|path| (format!("objects {path}"), world.text(&run.node, path)));
        match (file, words.contains(&"apply")) {
            (None, _) => words.contains(&"/readyz").then(|| run.prints("ok")),
            (Some((_, None)), _) => Some(run.fails(2, "error: the path does not exist")),
            (Some((key, Some(text))), true) => {
                world.memory.insert(key, text);
                Some(run.prints(""))
            }
            (Some((key, text)), false) => Some(Output {
                status: i32::from(world.memory.get(&key) != text.as_ref()),
                ..run.prints("diff -u -N /tmp/LIVE/v1.Namespace..a /tmp/MERGED/v1.Namespace..a\n")
            }),
        }
    });
    let nodes = world.nodes.clone();
    let with = |role| nodes.iter().filter(move |node| node.has_role(role));
    let with = |role| with(role).map(|node| node.name.clone()).collect();
    let all: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
    let fixture = Fixture::new(manifest, config, world);
    (fixture.provided(milestone::KUBERNETES_JOINED, &all)).given(|given| {
        given.offers.kubernetes = Some(KubernetesOffer {
            version: "1.34.3".into(),
            api: "https://10.99.0.100:6443".into(),
            kubeconfig: "/etc/kubernetes/admin.conf".into(),
            nodes: with("control-plane"),
            ..KubernetesOffer::default()
        });
        given.offers.gateway = Some(GatewayOffer {
            address: "10.99.0.100".into(),
            nodes: with("gateway"),
            control_plane: None,
        });
    })
}
