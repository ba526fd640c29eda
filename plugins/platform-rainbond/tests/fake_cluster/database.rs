//! Simulates the servers of Rainbond's database, and the programs `use-database` and `set-components`. The tests of
//! `rainbond-6` run the real programs.
//!
//! `memory["login"]` is the login that Rainbond has, and `memory["data on SERVER"]` what a server has: `ours`, `older`
//! or `other`. Rainbond's worker deletes `memory["application"]` on a server without its data.

use crate::operator::of;
use arcus_sdk::contract::facts::Output;
use arcus_sdk::fake::{Invocation, World};

pub const LOGIN: &str = "/var/lib/arcus-rainbond/database-login";
pub const OWN: &str = "rbd-db";

/// The server of a login.
pub fn server(login: &str) -> String {
    match Vec::from_iter(login.lines())[..] {
        [host, port, ..] if !host.is_empty() => format!("{host}:{port}"),
        _ => OWN.into(),
    }
}

pub fn data_on(server: &str) -> String {
    format!("data on {server}")
}

/// Rainbond starts on this server, as after each run of Helm.
pub fn starts_on(world: &mut World, server: &str) {
    if of(world, &data_on(server)) != "ours" {
        world.memory.remove("application");
    }
}

pub fn programs(world: &mut World, run: &Invocation) -> Option<Output> {
    let [program, _, mode] = Vec::from_iter(run.argv.iter().map(String::as_str))[..] else {
        return None;
    };
    let text = world.text(&run.node, program)?;
    let (key, wanted) = match program.strip_prefix("/var/lib/arcus-rainbond/")? {
        "use-database" => ("login", world.text(&run.node, LOGIN)?),
        "set-components" => {
            let password = world.text(&run.node, "/var/lib/arcus-rainbond/minio-password")?;
            let reports = text.lines().find(|it| it.starts_with("reports="))?;
            ("components", format!("{password} {reports}"))
        }
        _ => return None,
    };
    if mode == "check" {
        let is_same = of(world, key) == wanted;
        return Some(run.prints(if is_same { "" } else { "it differs\n" }));
    }
    if key == "login" {
        if let Err((status, why)) = move_data(world, &server(&wanted), mode) {
            return Some(run.fails(status, format!("error: {} {why}\n", server(&wanted))));
        }
        starts_on(world, &server(&wanted));
    }
    world.memory.insert(key.into(), wanted);
    Some(run.prints(""))
}

fn move_data(world: &mut World, target: &str, mode: &str) -> Result<(), (i32, &'static str)> {
    let present = server(&of(world, "login"));
    if present == target || !world.memory.contains_key("settings") {
        return Ok(());
    }
    let is_dead = world.memory.contains_key("dead server");
    match of(world, &data_on(target)).as_str() {
        "ours" => {}
        _ if is_dead && world.memory.contains_key("application") => return Err((13, "lacks it")),
        "" if is_dead && mode != "start-empty" => return Err((11, "is empty")),
        "older" if mode != "replace" => return Err((10, "has an older copy")),
        "other" => return Err((12, "has other data")),
        _ => {}
    }
    if world.memory.remove("fails move").is_some() {
        return Err((137, "has only a part"));
    }
    world.memory.insert(data_on(target), "ours".into());
    world.memory.insert(data_on(&present), "older".into());
    Ok(())
}
