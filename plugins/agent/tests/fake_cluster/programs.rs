//! Simulates the agent and its objects.

use arcus_sdk::fake::{Invocation, Package, World};
use serde_json::{Value, json};

pub const APPLIED: &str = "objects /etc/arcus-agent/objects.yaml";
pub const DRILL: &str = "objects /etc/arcus-agent/drill.yaml";
pub const CLASSES: &str = "storage.k8s.io/v1/storageclasses";
pub const VOLUMES: &str = "v1/persistentvolumes";
const NOW: &str = "2026-12-26T10:00:00";

pub fn simulate(world: &mut World) {
    world.offers(Package::new("nftables", "1.0.6"));
    serve(world);
    world.simulate(|world, run| Some(run.prints(kubectl(world, run)?)));
    world.simulate(|world, run| {
        let verb = run.matches(["/usr/local/bin/arcus-agent", "credentials"])?;
        let accounts = world.nodes.iter().map(|node| format!("node-{}", node.name));
        for account in Vec::from_iter(accounts.chain(["controller".into()])) {
            let path = format!("/etc/arcus-agent/issued/{account}.json");
            if verb[0] == "write" {
                world.directory(&run.node, "/etc/arcus-agent/issued");
                world.write(&run.node, &path, account);
            } else if world.read(&run.node, &path).is_none() {
                return Some(run.fails(1, format!("{path} is missing")));
            }
        }
        Some(run.prints(""))
    });
}

fn kubectl(world: &mut World, run: &Invocation) -> Option<String> {
    let has = |word: &str| run.argv.iter().any(|it| it == word);
    let kept = |key: &str| world.memory.get(key).cloned().unwrap_or_default();
    Some(match () {
        () if has("date") => NOW.into(),
        () if has("replaced") => world.memory.remove("lost").map(|_| String::new())?,
        () if has("restored") => {
            world.write(&run.node, "/etc/arcus-agent/restored", "");
            world.memory.remove("lost").unwrap_or_default()
        }
        () if run.stdin.starts_with(b"# booted") => "60\n".into(),
        () if run.stdin.starts_with(b"# ago") => kept("booted"),
        () if run.stdin.starts_with(b"# deleted") => kept("deleted"),
        () if run.stdin.starts_with(b"# sizes") => kept("sizes"),
        () if has("reserve") || has("discard") => {
            let (copy, all) = (&run.argv[2], kept("deleted"));
            let (day, name) = copy.rsplit_once('/')?;
            let reserved = format!("{}/reserved/{name}", day.rsplit_once('/')?.0);
            let others = all
                .split_inclusive('\n')
                .filter(|it| has("reserve") || !it.contains(copy));
            world.memory.insert(
                "deleted".into(),
                others.map(|it| it.replace(copy, &reserved)).collect(),
            );
            String::new()
        }
        () if has("undelete") => {
            let (copy, target) = (&run.argv[2], run.argv[3].rsplit('/').next()?);
            let (all, folders) = (kept("deleted"), kept("folders"));
            let others = all
                .split_inclusive('\n')
                .filter(|it| !it.ends_with(&format!("{copy}\n")));
            world.memory.insert("deleted".into(), others.collect());
            world
                .memory
                .insert("folders".into(), format!("{folders}{target}\n"));
            world.memory.insert("undeleted".into(), copy.clone());
            String::new()
        }
        () if has("repair") => world.machine(&run.node).memory.remove("failed")?,
        () if has("sh") && String::from_utf8_lossy(&run.stdin).contains("# space") => {
            let is_place = String::from_utf8_lossy(&run.stdin).contains(arcus_sdk::DISK_DIRECTORY);
            "storage 4096 1000000 500000\n".to_owned()
                + &kept(if is_place { "place" } else { "space" })
        }
        () if run.stdin.starts_with(b"# disk-tools") => world
            .at(&run.node)
            .memory
            .get("lacks")
            .cloned()
            .unwrap_or_default(),
        () if has("ls") => kept("folders"),
        () if has("delete") => world.memory.remove(DRILL).unwrap_or_default(),
        () if has("taint") => {
            let node = &run.argv[run.argv.len() - 2];
            let lost = json!({ node: { "phase": "fenced" } });
            world.memory.insert("lost".into(), lost.to_string());
            world.memory.insert("off".into(), node.clone());
            String::new()
        }
        () => return None,
    })
}

fn serve(world: &mut World) {
    world.serve("coordination.k8s.io/v1/leases", leases);
    world.serve("v1/configmaps", |world| {
        vec![json!({ "metadata": own("state"), "data": { "lost": world.memory.get("lost") } })]
    });
    world.serve(CLASSES, |world| {
        let applied = world.memory.get(APPLIED);
        let applied = applied.filter(|it| it.contains("provisioner: volumes.arcus"));
        Vec::from_iter(applied.map(|_| class("storageclass", "arcus", true)))
    });
}

fn own(name: &str) -> Value {
    json!({ "name": name, "namespace": "arcus-system", "labels": { "arcus": "agent" } })
}

pub fn class(kind: &str, name: &str, is_default: bool) -> Value {
    let key = format!("{kind}.kubernetes.io/is-default-class");
    json!({ "metadata": { "name": name, "annotations": { key: is_default.to_string() } } })
}

/// The volume of the claim `a/NAME`, in the folder `NAME`.
pub fn volume(name: &str, mode: &str, disk_mib: Option<u64>) -> Value {
    let bytes = disk_mib.map(|it| (it << 20).to_string());
    json!({
        "metadata": { "name": name, "annotations": { "arcus/folder-created": "true", "arcus/disk-bytes": bytes } },
        "spec": {
            "claimRef": { "namespace": "a", "name": name }, "csi": { "volumeHandle": name },
            "storageClassName": "arcus", "accessModes": [mode],
        },
        "status": { "phase": "Bound" },
    })
}

fn leases(world: &World) -> Vec<Value> {
    let mut items = Vec::new();
    for (node, machine) in world.machines.iter().filter(|it| it.1.reachable) {
        let failed = (machine.memory.get("failed")).map_or(json!({}), |it| it.parse().unwrap());
        let report = json!({
            "failed": failed,
            "full": (machine.memory.get("full")).map_or(json!({}), |it| it.parse().unwrap()),
            "registered": !machine.memory.contains_key("no-driver"),
            "disconnected": machine.memory.contains_key("no-storage"),
        });
        let leases = [
            ("arcus-agent.service", format!("node-{node}")),
            ("arcus-controller.service", "controller".into()),
        ];
        for (_, name) in leases.iter().filter(|(unit, _)| machine.runs(unit)) {
            let mut metadata = own(name);
            metadata["annotations"] = json!({ "arcus/report": report.to_string() });
            items.push(json!({
                "metadata": metadata,
                "spec": { "holderIdentity": node, "renewTime": format!("{NOW}.5Z") },
            }));
        }
    }
    items
}
