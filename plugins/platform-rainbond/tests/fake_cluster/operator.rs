//! Simulates Rainbond's operator and console, and the chart's files.
//!
//! `memory["console"]` is `new` without a user, `open` with the registration on, and `closed`.

use crate::common::{CHART, listed};
use arcus_sdk::contract::facts::Output;
use arcus_sdk::fake::{Invocation, World};

pub const PENDING: &str = "/var/lib/arcus-rainbond/admin-pending";
pub const PASSWORD: &str = "/var/lib/arcus-rainbond/admin-password";
pub const PORTS: &str = "arcus-rainbond-ports.service";

pub fn of(world: &World, key: &str) -> String {
    world.memory.get(key).cloned().unwrap_or_default()
}

/// A chart is its version, perhaps with `+` and the version of its gateway.
fn chart(world: &World, node: &str) -> Option<(String, String)> {
    let text = world.text(node, CHART)?;
    let (version, gateway) = text.split_once('+').unwrap_or((&text, "1.8"));
    Some((
        version.into(),
        format!("example.com/controller:{gateway}@example.com/apisix:3"),
    ))
}

/// What a run of Helm does to the components.
pub fn installs(world: &mut World, values: &str) {
    let (_, gateway) = chart(world, "k1").expect("the chart");
    let memory = &mut world.memory;
    memory.insert("gateway image".into(), gateway);
    memory.insert("consoles".into(), "1".into());
    memory.entry("console".into()).or_insert("new".into());
    if values.contains("rbd_app_ui:") {
        memory.insert("variables".into(), listed(values, "rbd_app_ui:", "name: "));
    }
}

pub fn programs(world: &mut World, run: &Invocation) -> Option<Output> {
    let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
    Some(match words.as_slice() {
        ["tar", "-xzOf", CHART, _] => match chart(world, &run.node) {
            Some((version, _)) => run.prints(format!("name: rainbond\nversion: {version}\n")),
            None => run.fails(2, "No such file or directory\n"),
        },
        [_, "template", "rainbond", CHART] => {
            run.prints(format!("    image: {}\n", chart(world, &run.node)?.1))
        }
        ["/var/lib/arcus-rainbond/try-admin", _, user, origin] => {
            let password = world.text(&run.node, &format!("{PASSWORD}.new"))?;
            if of(world, "admin") != format!("{user}:{password}") {
                return Some(run.fails(1, "the console refuses the user\n"));
            }
            world.memory.insert("tried".into(), (*user).into());
            let setting = "/var/lib/arcus-rainbond/admin-setting";
            let file = world.machine(&run.node).files.get_mut(setting)?;
            file.content = format!("{user} {origin}\n").into();
            run.prints("")
        }
        ["/var/lib/arcus-rainbond/create-admin", _, user] => {
            if of(world, "console") == "new" {
                let password = world.text(&run.node, PASSWORD).expect("the password");
                world
                    .memory
                    .insert("admin".into(), format!("{user}:{password}"));
                world.memory.insert("console".into(), "open".into());
                world.write(&run.node, PENDING, "");
            }
            if world.memory.remove("fails admin").is_some() {
                return Some(run.fails(137, ""));
            }
            if world.read(&run.node, PENDING).is_some() {
                world.memory.insert("console".into(), "closed".into());
                world.remove(&run.node, PENDING);
                world.write(&run.node, "/var/lib/arcus-rainbond/admin-created", "");
            }
            run.prints("")
        }
        _ => return None,
    })
}

pub fn kubectl(world: &mut World, run: &Invocation, words: &[&str]) -> Option<Output> {
    let set = |world: &mut World, key: &str, value: &str| {
        world.memory.insert(key.into(), value.into());
        run.prints("")
    };
    Some(match words {
        ["get", "--raw", path] if path.contains("rbd-app-ui") => match of(world, "console").as_str() {
            _ if world.memory.contains_key("no route to pods") => run.fails(1, "Error from server: dial tcp: no route to host\n"),
            state @ ("new" | "open" | "closed") => run.prints(format!(
                r#"{{"data":{{"bean":{{"is_user_register":{{"enable":true,"value":{}}},"is_regist":{{"enable":{},"value":null}}}}}}}}"#,
                state != "new",
                state != "closed"
            )),
            _ => run.fails(1, "Error from server (ServiceUnavailable): no endpoints\n"),
        },
        ["get", "--raw", "/readyz"] => run.prints("ok"),
        ["apply", .., path] if path.ends_with("/placement.yaml") || path.ends_with("/gateways.yaml") => {
            let text = world.text(&run.node, path)?;
            let value = |key| text.lines().find_map(|line| line.trim().strip_prefix(key));
            let id = value("arcus-placement: ")?.trim_matches('"');
            match value("replicas: ") {
                Some(count) => {
                    set(world, "consoles", count);
                    set(world, "placement", id)
                }
                None => set(world, "gateway rule", id),
            }
        }
        ["apply", .., path] if path.ends_with("/standby.yaml") => {
            assert!(world.text(&run.node, path)?.contains("image: \"mysql:8\""));
            set(world, "standby", "mysql:8")
        }
        [_, _, "patch", "statefulset", ..] => set(world, "priority", "arcus-platform"),
        [_, _, "delete", "pod", name, _] => {
            world.delete_object("v1/pods", &format!("rbd-system/{name}"));
            world.memory.remove("old gateways");
            // The next pod starts on the gateway that had none.
            world.machine("k2").memory.remove("broken gateway");
            run.prints("")
        }
        _ => return None,
    })
}
