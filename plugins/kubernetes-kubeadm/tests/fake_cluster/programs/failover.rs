//! Simulates the script that changes the election of a running cluster.

use arcus_sdk::contract::facts::Output;
use arcus_sdk::fake::{Invocation, World};

const PROGRAM: &str = "/var/lib/arcus-kubernetes/failover";
const ARGUMENTS: &str = "--leader-elect-lease-duration=8s\n--leader-elect-renew-deadline=6s\n--leader-elect-retry-period=1s\n";

/// Simulates `failover.sh` and its queries. kubeadm gives a new control plane the stored arguments; `slow` marks one that
/// was installed before.
pub fn simulate(world: &mut World, run: &Invocation) -> Option<Output> {
    let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
    let text = match words[..] {
        ["grep", "-hso", ..] if world.at(&run.node).memory.contains_key("slow") => String::new(),
        ["grep", "-hso", ..] => ARGUMENTS.repeat(2),
        [PROGRAM, "components"] => world
            .machine(&run.node)
            .memory
            .remove("slow")
            .unwrap_or_default(),
        [PROGRAM, "settings"] => {
            let file = world.text(&run.node, &format!("{PROGRAM}.yaml"))?;
            let settings = file.split_once("---\n")?.1.into();
            world.memory.insert("settings".into(), settings)?
        }
        [.., "set", "env", _, name, first, second] => {
            (world.memory).insert(format!("env {name}"), format!("{first} {second}"));
            String::new()
        }
        _ => return None,
    };
    Some(run.prints(text))
}
