//! Simulates keepalived on the fake cluster. It reads its files at start. A second later, the best gateway with
//! compatible settings holds the address.

use arcus_sdk::fake::{Package, World};
use std::collections::BTreeMap;

pub const UNIT: &str = "keepalived.service";
pub const CONF: &str = "/etc/keepalived/keepalived.conf";
pub const VIP: &str = "10.99.0.100";
/// Has Arcus's instance if others also use keepalived.
pub const ADDED: &str = "/etc/keepalived/arcus.conf";
/// Configuration of another team, which the main file includes.
pub const THEIRS: &str = "/etc/keepalived/conf.d/theirs.conf";
pub const AUTH: &str = "/etc/keepalived/arcus-auth.conf";
/// Each health check, with the key in a machine's memory that makes it fail.
const CHECKS: [(&str, &str); 2] = [
    ("/etc/keepalived/arcus-gateway-check", "unhealthy"),
    ("/etc/keepalived/arcus-applications-check", "no-ingress"),
];

/// Adds the packages and programs to a world that has all its nodes.
pub fn simulate(world: &mut World) {
    world.simulate(arcus_sdk::oom::simulate);
    world.offers(
        Package::new("keepalived", "2.2.7")
            .file("/etc/keepalived/keepalived.conf.sample", "")
            .unit(UNIT)
            .reads(&[CONF, ADDED, AUTH, THEIRS])
            .started(),
    );
    world.on_start(|world, node, unit| {
        if unit != UNIT {
            return Ok(());
        }
        // A start or restart releases the address.
        release(world, node);
        let others = world.at(node).runs_with(UNIT, THEIRS).is_some();
        if others || group(world, node).is_some() {
            Ok(())
        } else {
            Err("no configuration".into())
        }
    });
    world.on_tick(elect);
    world.simulate(|world, run| {
        run.matches(["grep"])?;
        let files = ["/etc/keepalived", "/etc/default"].map(|folder| {
            let files = world.below(&run.node, folder).into_iter();
            files.map(move |(path, file)| (format!("{folder}{path}"), file))
        });
        let lines = files
            .into_iter()
            .flatten()
            .filter(|(path, _)| path != AUTH)
            .flat_map(|(path, file)| {
                let text = String::from_utf8_lossy(&file.content).into_owned();
                let line = |line: &str| format!("{path}:{line}\n");
                text.lines().map(line).collect::<Vec<_>>()
            });
        Some(run.prints(lines.collect::<String>()))
    });
    world.simulate(|_, run| {
        run.matches(["systemctl", "show"])?;
        Some(run.prints("ExecStart={ path=/usr/sbin/keepalived ; argv[]=/usr/sbin/keepalived --dont-fork $DAEMON_ARGS ; pid=0 }\n"))
    });
    world.simulate(|world, run| {
        let (path, fault) = CHECKS.iter().find(|(path, _)| run.argv[0] == *path)?;
        world.read(&run.node, path)?;
        Some(if world.at(&run.node).memory.contains_key(*fault) {
            run.fails(1, "")
        } else {
            run.prints("")
        })
    });
}

/// The settings that a running keepalived shares with compatible ones, its priority, and its address.
fn group(world: &World, node: &str) -> Option<(String, u32, String)> {
    let mut text = world.at(node).runs_with(UNIT, CONF)?;
    if text.contains(&format!("include {ADDED}\n")) {
        text = world.at(node).runs_with(UNIT, ADDED)?;
    }
    let value = |key: &str| {
        text.lines().find_map(|line| {
            line.trim()
                .strip_prefix(key)?
                .strip_prefix(' ')
                .map(str::to_owned)
        })
    };
    let version = value("vrrp_version").or_else(|| value("version"))?;
    let number = value("virtual_router_id")?;
    let password = if version == "2" {
        world.at(node).runs_with(UNIT, AUTH)?
    } else {
        String::new()
    };
    let mut priority: i64 = value("priority")?.parse().ok()?;
    let weights = text
        .lines()
        .filter_map(|it| it.trim().strip_prefix("weight "));
    for ((_, fault), weight) in CHECKS.iter().zip(weights) {
        if world.at(node).memory.contains_key(*fault) {
            priority += weight.parse::<i64>().unwrap();
        }
    }
    assert!((1..=254).contains(&priority), "a priority of {priority}");
    // keepalived 2.3 also obeys advertisements for other addresses.
    let address = text
        .split_once("virtual_ipaddress {")?
        .1
        .split_whitespace()
        .next()?;
    Some((
        format!("{version} {number} {password}"),
        u32::try_from(priority).unwrap(),
        address.into(),
    ))
}

/// Virtual addresses are 10.99.0.100 to 10.99.0.109.
fn release(world: &mut World, node: &str) {
    for interface in &mut world.machine(node).interfaces {
        interface
            .addresses
            .retain(|cidr| !cidr.starts_with("10.99.0.10"));
    }
}

/// The best gateway of each compatible group takes the address.
pub fn elect(world: &mut World) {
    let names: Vec<String> = world.machines.keys().cloned().collect();
    let mut best: BTreeMap<String, (u32, String, String)> = BTreeMap::new();
    for node in &names {
        if !world.at(node).reachable {
            continue;
        }
        if world.at(node).units.contains_key(UNIT) {
            release(world, node);
        }
        if let Some((group, priority, address)) = group(world, node) {
            let own = (priority, node.clone(), address);
            let found = best.entry(group).or_insert(own.clone());
            if priority > found.0 {
                *found = own;
            }
        }
    }
    for (_, node, address) in best.into_values() {
        let interface = world
            .machine(&node)
            .interfaces
            .iter_mut()
            .find(|interface| interface.name == "eth0")
            .unwrap();
        interface.addresses.push(address);
    }
}

pub fn holders(world: &World) -> Vec<String> {
    world
        .machines
        .iter()
        .filter(|(_, machine)| machine.has_address(VIP))
        .map(|(name, _)| name.clone())
        .collect()
}
