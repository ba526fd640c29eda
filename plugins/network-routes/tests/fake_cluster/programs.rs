//! A fake cluster that simulates the kernel's tunnels: it runs the commands of the unit and prints what iproute2 would
//! print.

use arcus_sdk::fake::World;

pub const UNIT: &str = "arcus-vxlan.service";
pub const UNIT_FILE: &str = "/etc/systemd/system/arcus-vxlan.service";

/// Adds the packages and programs to a world that has all its nodes.
pub fn simulate(world: &mut World) {
    world.offers(arcus_sdk::fake::Package::new("iptables", "1.8.9"));
    arcus_network::fake::packet_loss(world);
    world.on_start(|world, node, unit| {
        if unit == UNIT {
            start(world, node)
        } else {
            Ok(())
        }
    });
    world.simulate(|world, run| {
        match run
            .argv
            .iter()
            .map(String::as_str)
            .collect::<Vec<_>>()
            .as_slice()
        {
            ["systemctl", "restart", UNIT] => {
                if let Err(error) = start(world, &run.node) {
                    return Some(run.fails(1, error));
                }
                Some(run.prints(""))
            }
            ["systemctl", "reload", UNIT] => {
                let unit = world.text(&run.node, UNIT_FILE)?;
                iptables(world, &run.node, &unit, "ExecReload=");
                Some(run.prints(""))
            }
            ["/usr/local/sbin/arcus-pod-mtu", mtu] => {
                let machine = world.machine(&run.node);
                let bridge = machine.interfaces.iter_mut().find(|it| it.name == "cni0")?;
                bridge.mtu = mtu.parse().ok()?;
                machine.memory.remove("ports");
                Some(run.prints(""))
            }
            ["iptables", "-w", rule @ ..] if rule[0] != "-S" => {
                let has = world
                    .at(&run.node)
                    .memory
                    .contains_key(&rule_key(&rule.join(" ")));
                Some(if has {
                    run.prints("")
                } else {
                    run.fails(
                        1,
                        "iptables: Bad rule (does a matching rule exist in that chain?).\n",
                    )
                })
            }
            _ => None,
        }
    });
    world.simulate(|world, run| {
        let kernel = |key: &str| world.at(&run.node).memory.get(key).cloned();
        let of_device = |text: Option<String>| match (kernel("device"), text) {
            (None, _) => run.fails(1, "Cannot find device \"arcus-vxlan\"\n"),
            (Some(_), text) => run.prints(text.unwrap_or_default()),
        };
        match run
            .argv
            .iter()
            .map(String::as_str)
            .collect::<Vec<_>>()
            .as_slice()
        {
            ["ip", "-d", "-o", "link", "show", "type", "vxlan"] => Some(run.prints(
                kernel("device").unwrap_or_default() + &kernel("other-device").unwrap_or_default(),
            )),
            ["ip", "-o", "-4", "addr", "show", "dev", "arcus-vxlan"] => {
                Some(of_device(kernel("address")))
            }
            ["ip", "-o", "link", "show", "master", "cni0"] => {
                Some(run.prints(kernel("ports").unwrap_or_default()))
            }
            ["ip", "route", "show", "proto", "76"] => {
                Some(run.prints(kernel("routes").unwrap_or_default()))
            }
            ["ip", "neigh", "show", "dev", "arcus-vxlan"] => Some(of_device(kernel("neighbours"))),
            ["bridge", "fdb", "show", "dev", "arcus-vxlan"] => {
                Some(of_device(kernel("forwarding")))
            }
            ["ls", "/etc/cni/net.d"] => {
                let names: Vec<String> = world
                    .below(&run.node, "/etc/cni/net.d")
                    .into_keys()
                    .map(|name| name.trim_start_matches('/').to_owned())
                    .collect();
                Some(if names.is_empty() {
                    run.fails(2, "ls: cannot access '/etc/cni/net.d'\n")
                } else {
                    run.prints(names.join("\n"))
                })
            }
            ["ls", "-t", "/var/lib/cni/networks/arcus-vxlan"] => Some(kernel("pods").map_or_else(
                || run.fails(2, "ls: cannot access\n"),
                |pods| run.prints(pods),
            )),
            ["ping", .., size, "-I", from, to] => Some(
                if arrives(world, &run.node, from, to, size.parse().unwrap()) {
                    run.prints("1 received\n")
                } else {
                    run.fails(1, "")
                },
            ),
            _ => None,
        }
    });
}

/// Runs the commands of the unit.
fn start(world: &mut World, node: &str) -> Result<(), String> {
    let unit = world
        .text(node, UNIT_FILE)
        .ok_or("the unit does not exist")?;
    for key in ["device", "address", "routes", "neighbours", "forwarding"] {
        world.machine(node).memory.remove(key);
    }
    iptables(world, node, &unit, "ExecStop=");
    iptables(world, node, &unit, "ExecStart=");
    let commands: Vec<String> = unit
        .lines()
        .filter_map(|line| line.strip_prefix("ExecStart="))
        .filter(|line| !line.contains("iptables"))
        .map(|line| line.trim_start_matches('-').to_owned())
        .collect();
    for command in commands {
        let words: Vec<&str> = command.split(' ').collect();
        if let [program, "-batch", file] = words.as_slice() {
            let lines = world
                .text(node, file)
                .ok_or(format!("{file}: no such file"))?;
            for line in lines.lines() {
                kernel(world, node, &format!("{program} {line}"))?;
            }
        } else {
            kernel(world, node, &command)?;
        }
    }
    Ok(())
}

/// The name of a rule in a machine's memory, from the arguments that check, append or delete it.
fn rule_key(arguments: &str) -> String {
    let words = arguments
        .split(' ')
        .filter(|word| !["-A", "-C", "-D", "2>/dev/null"].contains(word));
    format!("rule {}", words.collect::<Vec<_>>().join(" "))
}

/// Runs the last iptables command of each line of the unit with this key.
fn iptables(world: &mut World, node: &str, unit: &str, key: &str) {
    let memory = &mut world.machine(node).memory;
    for line in unit.lines().filter(|line| line.starts_with(key)) {
        let Some((_, rule)) = line.trim_end_matches('\'').rsplit_once("iptables -w ") else {
            continue;
        };
        match rule.contains("-D ") {
            true => memory.remove(&rule_key(rule)),
            false => memory.insert(rule_key(rule), String::new()),
        };
    }
}

/// Runs one command of iproute2.
fn kernel(world: &mut World, node: &str, command: &str) -> Result<(), String> {
    let words: Vec<&str> = command.split(' ').collect();
    let memory = &mut world.machine(node).memory;
    let device_exists = memory.contains_key("device");
    match words.as_slice() {
        [
            "/sbin/ip",
            "link",
            "add",
            name,
            "address",
            mac,
            "type",
            "vxlan",
            "id",
            vni,
            "dstport",
            port,
            "local",
            local,
            "nolearning",
        ] => {
            memory.insert("device".into(), format!("9: {name}: <BROADCAST> mtu 1500 qdisc noop\\    link/ether {mac} brd ff:ff:ff:ff:ff:ff \\    vxlan id {vni} local {local} srcport 0 0 dstport {port} nolearning ttl auto\n"));
        }
        _ if !device_exists => return Err("Cannot find device \"arcus-vxlan\"".into()),
        ["/sbin/ip", "link", "set", _, "address", _, "mtu", mtu, "up"] => {
            let device = memory["device"]
                .replace("<BROADCAST>", "<BROADCAST,UP>")
                .replace("mtu 1500", &format!("mtu {mtu}"));
            memory.insert("device".into(), device);
        }
        ["/sbin/ip", "addr", "replace", address, "dev", name] => drop(memory.insert(
            "address".into(),
            format!("9: {name}    inet {address} scope global {name}\n"),
        )),
        ["/sbin/ip", "route", "flush", "proto", "76"] => drop(memory.remove("routes")),
        [
            "/sbin/ip",
            "neigh",
            "replace",
            to,
            "lladdr",
            mac,
            "dev",
            _,
            "nud",
            "permanent",
        ] => memory
            .entry("neighbours".into())
            .or_default()
            .push_str(&format!("{to} lladdr {mac} PERMANENT\n")),
        [
            "/sbin/ip",
            "route",
            "replace",
            to,
            "via",
            via,
            "dev",
            _,
            "onlink",
            "proto",
            "76",
        ] => memory
            .entry("routes".into())
            .or_default()
            .push_str(&format!("{to} via {via} onlink \n")),
        [
            "/sbin/ip",
            "route",
            "replace",
            to,
            "via",
            via,
            "proto",
            "76",
        ] => memory
            .entry("routes".into())
            .or_default()
            .push_str(&format!("{to} via {via} dev eth0 \n")),
        [
            "/sbin/bridge",
            "fdb",
            "replace",
            mac,
            "dev",
            _,
            "dst",
            to,
            "self",
            "permanent",
        ] => memory
            .entry("forwarding".into())
            .or_default()
            .push_str(&format!("{mac} dst {to} self permanent\n")),
        other => return Err(format!("no such command: {other:?}")),
    }
    Ok(())
}

/// The node whose block contains this address.
fn of_block<'a>(world: &'a World, address: &str) -> Option<&'a str> {
    let mut names = world.nodes.iter().map(|node| node.name.as_str());
    names.find(|name| Some(to_number(world, name)) == address.split('.').nth(2))
}

/// Whether a packet and its answer arrive, according to the state of both kernels.
fn arrives(world: &World, node: &str, from: &str, to: &str, payload: u32) -> bool {
    let Some(target) = of_block(world, to) else {
        return false;
    };
    let exists = to.ends_with(".0") || world.at(target).memory.contains_key(to);
    if target == node {
        return exists;
    }
    let path = |from: &str, to: &str| -> Option<()> {
        let (here, target) = (&world.at(from).memory, world.at(to));
        let number = to_number(world, to);
        let route = here
            .get("routes")?
            .lines()
            .find(|line| line.starts_with(&format!("10.244.{number}.0/24 ")))?
            .split(' ')
            .nth(2)?
            .to_owned();
        let mtu = world.at(from).interfaces[1]
            .mtu
            .min(target.interfaces[1].mtu);
        // Without a tunnel, the other node itself is the gateway.
        if world.by_address(&route) == Some(to) {
            return (payload + 28 <= mtu && target.reachable).then_some(());
        }
        let mac = here
            .get("neighbours")?
            .lines()
            .find(|line| line.starts_with(&format!("{route} ")))?
            .split(' ')
            .nth(2)?
            .to_owned();
        let end = here
            .get("forwarding")?
            .lines()
            .find(|line| line.starts_with(&mac))?
            .split(' ')
            .nth(2)?
            .to_owned();
        let tunnel = target.memory.get("device")?;
        (payload + 78 <= mtu
            && world.by_address(&end) == Some(to)
            && tunnel.contains(&mac)
            && target.reachable
            && !target.memory.contains_key("drops"))
        .then_some(())
    };
    assert!(
        from.ends_with(".0") || world.at(node).memory.contains_key("pods"),
        "{from} is not an address of {node}"
    );
    exists && path(node, target).is_some() && path(target, node).is_some()
}

fn to_number<'a>(world: &'a World, name: &str) -> &'a str {
    let node = world.nodes.iter().find(|node| node.name == name).unwrap();
    node.address.rsplit('.').next().unwrap()
}
