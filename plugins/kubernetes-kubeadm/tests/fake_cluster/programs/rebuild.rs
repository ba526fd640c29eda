//! Simulates `rebuild.sh`. A machine has the `revision` of its etcd in its memory. The part `life-emergencies` runs the real one.

use super::{has_quorum, members, runs_etcd, start_etcd};
use arcus_sdk::contract::facts::Output;
use arcus_sdk::fake::{Invocation, World};

const NOTES: [&str; 4] = ["moves", "stays", "revision", "joined"];

fn path(note: &str) -> String {
    format!("/var/lib/arcus-kubernetes/rebuild/{note}")
}

pub fn report(world: &World, node: &str) -> String {
    let line = |note| {
        Some(format!(
            "rebuild-{note} {}\n",
            world.text(node, &path(note))?.lines().next()?
        ))
    };
    NOTES.into_iter().filter_map(line).collect()
}

pub fn simulate(world: &mut World, run: &Invocation) -> Option<Output> {
    if run.stdin.starts_with(b"# stored-members") {
        let line = |name: &String| format!("10.99.0.1{}\n", &name[1..]);
        return Some(run.prints(String::from_iter(members(world).iter().map(line))));
    }
    let (node, words) = (
        run.node.as_str(),
        run.matches(["/var/lib/arcus-kubernetes/restore"])?,
    );
    match words[0].as_str() {
        "prepare" => {
            let memory = &mut world.machine(node).memory;
            memory.retain(|key, _| key != "etcd" && key != "signs");
            let revision = memory.get("revision").cloned().unwrap_or("1".into());
            world.write(node, &path("revision"), revision);
        }
        task @ ("seed" | "rejoin") => {
            if task == "seed" {
                assert!(!members(world).iter().any(|it| runs_etcd(world, it)));
                assert_eq!(world.memory.insert("seed".into(), node.into()), None);
                world.memory.retain(|key, _| !key.starts_with("member "));
            } else {
                assert!(
                    has_quorum(world) && runs_etcd(world, world.by_address(&words[1]).unwrap())
                );
            }
            start_etcd(world, node);
            world.write(node, &path("joined"), task);
        }
        "finish" => NOTES.iter().for_each(|it| world.remove(node, &path(it))),
        _ => return None,
    }
    Some(run.prints(""))
}
