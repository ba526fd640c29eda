//! Simulates the scripts that renew authorities and encrypt a running cluster, and their lines in `node-report`.

use super::{ADMIN, AUTHORITY, der, members};
use arcus_sdk::contract::facts::Output;
use arcus_sdk::fake::{Invocation, World};

pub const KEY: &str = "/etc/kubernetes/pki/arcus-encryption.yaml";
const READING: &str = "/etc/kubernetes/pki/arcus-reading.yaml";
/// In the memory of a machine: the last day of its authority, as `YYMMDD`.
pub const ENDS: &str = "authority ends";
/// In the memory of a machine: the file in the manifest of its API server, if kubeadm has not written that.
pub const ARGUMENT: &str = "encrypts with";

fn argument(world: &World, node: &str) -> Option<String> {
    let memory = &world.at(node).memory;
    let of_kubeadm = memory.get("API server").filter(|it| it.contains(KEY));
    memory
        .get(ARGUMENT)
        .cloned()
        .or(of_kubeadm.map(|_| KEY.into()))
}

pub fn report(world: &World, node: &str) -> String {
    let mut text = String::new();
    if let Some(key) = world.text(node, AUTHORITY) {
        let end = world
            .at(node)
            .memory
            .get(ENDS)
            .map_or("361222", String::as_str);
        let holds = world.read(node, ADMIN).map_or("copy", |_| "key");
        text += &format!("authority ca {holds} {}\n", der::authority(&key, end));
    }
    text.extend(argument(world, node).map(|it| format!("encryption {it}\n")));
    text.extend(
        world
            .read(node, READING)
            .map(|_| format!("reading-key {READING}\n")),
    );
    text
}

pub fn simulate(world: &mut World, run: &Invocation) -> Option<Output> {
    let (program, node) = (run.argv[0].as_str(), run.node.as_str());
    let all = Vec::from_iter(members(world).iter().map(|it| argument(world, it)));
    match (
        program.strip_prefix("/var/lib/arcus-kubernetes/")?,
        run.argv.get(1)?.as_str(),
    ) {
        ("renew-authorities", name) => {
            let is_old = |it: &String| world.at(it).memory.contains_key(ENDS);
            assert!(
                name == "ca" || !members(world).iter().any(is_old),
                "{node} copies an old one"
            );
            world.machine(node).memory.remove(ENDS);
        }
        ("encrypt", "read") => {
            let key = world.text(node, KEY).expect("the key");
            world.write(node, READING, key);
            world
                .machine(node)
                .memory
                .insert(ARGUMENT.into(), READING.into());
        }
        ("encrypt", "store") => {
            assert!(all.iter().all(Option::is_some), "not all can read: {all:?}");
            let file = world.text(node, &format!("{program}.yaml"))?;
            world
                .memory
                .insert("settings".into(), file.split_once("---\n")?.1.into());
        }
        ("encrypt", "write") => {
            assert!(all.iter().all(Option::is_some) && world.memory["settings"].contains(KEY));
            world
                .machine(node)
                .memory
                .insert(ARGUMENT.into(), KEY.into());
        }
        ("encrypt", "finish") => {
            assert!(
                all.iter().all(|it| it.as_deref() == Some(KEY)),
                "some write in clear: {all:?}"
            );
            world.remove(node, READING);
        }
        _ => return None,
    }
    Some(run.prints(""))
}
