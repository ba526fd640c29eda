//! Simulates GlusterFS on the fake cluster: daemons, pools and volumes. The behaviour and the errors are those of
//! version 10.

use arcus_sdk::contract::facts::{Fact, Mounted, Output, Probe, Reachability};
use arcus_sdk::fake::{Invocation, Package, World};
use std::collections::BTreeSet;

const UNIT: &str = "glusterd.service";
const ARCHIVE: &str = "/var/lib/glusterd/arcus-description.tar.gz";
const INFO: &str = "/var/lib/glusterd/glusterd.info";

/// A name in a memory, for this volume or brick. Those for the volume of disks begin with `disks-`.
fn key(owner: &str, name: &str) -> String {
    match owner.ends_with("-disks") || owner.ends_with("-shards") {
        true => format!("disks-{name}"),
        false => name.into(),
    }
}

/// Adds the packages and programs.
pub fn simulate(world: &mut World) {
    world.simulate(arcus_sdk::oom::simulate);
    world.offers(Package::new("glusterfs-server", "10.3").unit(UNIT));
    world.offers(Package::new("glusterfs-client", "10.3"));
    world.offers(Package::new("glusterfs-fuse", "10.3"));
    world.offers(Package::new("centos-release-gluster", "1.0"));
    world.simulate(gluster);
    simulate_guard(world);
    // `unlisted` is the age of a brick that runs although glusterd lists it as stopped. Each look takes a second. At the
    // age `signs-in`, glusterd learns of it.
    world.simulate(|world, run| {
        run.matches(["ps"])?;
        let listed = processes(world, &run.node);
        let memory = &mut world.machine(&run.node).memory;
        let Some(age) = memory.get("unlisted").map(|it| it.parse::<u32>().unwrap()) else {
            return Some(run.prints(listed));
        };
        memory.insert("unlisted".into(), (age + 1).to_string());
        if memory.get("signs-in") == memory.get("unlisted") {
            memory.remove("brick-dead");
        }
        Some(run.prints(format!(
            "  {age} /usr/sbin/glusterfsd -s host --brick-name /data/brick --brick-port 51095\n"
        )))
    });
    world.simulate(|world, run| {
        let [name] = run.matches(["getent", "ahostsv4"])? else {
            return None;
        };
        Some(match node_of(world, name) {
            Some(node) => {
                let address = address_of(world, &node);
                run.prints(format!("{address}  STREAM {name}\n{address}  DGRAM\n"))
            }
            None => run.fails(2, ""),
        })
    });
    world.simulate(|world, run| {
        // It comes with gluster.
        let installed = world
            .at(&run.node)
            .packages
            .contains_key("glusterfs-server");
        let [_, paths @ ..] = run.matches(["getfattr", "--absolute-names", "-m"])? else {
            return None;
        };
        let lines = paths
            .iter()
            .filter(|path| is_marked(world, &run.node, path))
            .map(|path| format!("# file: {path}\ntrusted.glusterfs.volume-id\n\n"));
        installed.then(|| run.prints(lines.collect::<String>()))
    });
    world.simulate(others);
    world.on_start(|world, node, unit| {
        if unit == UNIT {
            let mut bricks = volume_of(world, node, "data")
                .into_iter()
                .flat_map(|it| it.bricks);
            if bricks.any(|it| world.read(node, &brick_file("data", &it)).is_none()) {
                return Err("Unable to restore volume: data".into());
            }
            create_uuid(world, node);
            rejoin(world, node);
        }
        Ok(())
    });
    world.on_probe(|world, node, probe| match probe {
        Probe::Reach((_, 54008)) if !is_fenced(world, node) => {
            Some(Fact::Reach(Reachability::Open))
        }
        _ => None,
    });
    // /proc/mounts and fstab use different names for the type.
    world.on_probe(|world, node, probe| {
        if !matches!(probe, Probe::Mounts) {
            return None;
        }
        let seen = |mounted: &Mounted| Mounted {
            fstype: if mounted.live && mounted.fstype == "glusterfs" {
                "fuse.glusterfs".into()
            } else {
                mounted.fstype.clone()
            },
            // The kernel names the device of a label.
            source: world
                .at(node)
                .memory
                .iter()
                .find(|(_, label)| mounted.live && mounted.source == format!("LABEL={label}"))
                .map_or(&mounted.source, |(device, _)| device)
                .clone(),
            ..mounted.clone()
        };
        Some(Fact::Mounts(
            world.at(node).mounts.iter().map(seen).collect(),
        ))
    });
    world.on_mount(|world, node, mount| {
        if mount.fstype == "xfs" {
            return Ok(());
        }
        let (server, volume) = mount
            .source
            .split_once(":/")
            .ok_or("not a GlusterFS source")?;
        if !["glusterfs-client", "glusterfs-fuse"]
            .iter()
            .any(|name| world.at(node).packages.contains_key(*name))
        {
            return Err("mount: unknown filesystem type 'glusterfs'".into());
        }
        let server = node_of(world, server).ok_or("no such host")?;
        match volume_of(world, &server, volume) {
            Some(volume) if up(world, &server) && volume.status == "Started" => Ok(()),
            _ => Err("Mount failed. Check the log file for more details.".into()),
        }
    });
    world.on_tick(|world| {
        if let Some(left) = world
            .memory
            .get("heal")
            .and_then(|left| left.parse::<u64>().ok())
        {
            world
                .memory
                .insert("heal".into(), left.saturating_sub(1).to_string());
        }
    });
}

/// Whether the memory has a time for the key, and that time is still to come.
fn is_before(world: &World, key: &str) -> bool {
    let end = world.memory.get(key);
    end.is_some_and(|it| world.now < it.parse().unwrap())
}

/// Until the agent lifts the fence.
fn is_fenced(world: &World, node: &str) -> bool {
    is_before(world, &format!("fenced {}", address_of(world, node)))
}

/// The output of `ps` for the bricks that glusterd lists as online.
fn processes(world: &World, node: &str) -> String {
    let volumes = ["data", "data-disks"].map(|it| volume_of(world, node, it));
    let own = format!("{}:", address_of(world, node));
    let bricks = volumes.iter().flatten().flat_map(|it| &it.bricks);
    bricks
        .filter_map(|it| it.strip_prefix(&own))
        .filter(|it| !world.at(node).memory.contains_key(&key(it, "brick-dead")))
        .map(|path| format!("99 glusterfsd --brick-name {path} --brick-port 54008\n"))
        .collect()
}

/// The programs besides gluster.
fn others(world: &mut World, run: &Invocation) -> Option<Output> {
    let node = &run.node;
    match Vec::from_iter(run.argv.iter().map(String::as_str))[..] {
        ["openssl", .., "-keyout", key, "-out", certificate] => {
            world.write(node, key, format!("key of {node}"));
            world.write(node, certificate, format!("certificate of {node}"));
        }
        ["ss", .., "dst", host, _, _, _, _] => {
            let program = world.at(node).memory.get(&format!("connected to {host}"));
            let line = program
                .map(|it| format!("0 0 {node}:49150 {host}:54008 users:(({it:?},pid=7,fd=9))\n"));
            return Some(run.prints(line.unwrap_or_default()));
        }
        ["mv", .., from, to] => {
            for (rest, file) in world.below(node, from) {
                world.remove(node, &format!("{from}{rest}"));
                world.write(node, &format!("{to}{rest}"), file.content);
            }
            let folders = &mut world.machine(node).directories;
            folders.retain(|path, _| !std::path::Path::new(path).starts_with(from));
        }
        ["umount", .., path] => world
            .machine(node)
            .mounts
            .iter_mut()
            .filter(|it| it.target == path)
            .for_each(|it| it.live = false),
        ["getfattr", .., "hex", _, _, path] if is_marked(world, node, path) => {
            let id = world
                .at(node)
                .memory
                .get("other-id")
                .map_or("0a1b", String::as_str);
            return Some(run.prints(format!("trusted.glusterfs.volume-id=0x{id}\n")));
        }
        ["systemctl", "daemon-reload"] => world.write(
            node,
            "/run/reloaded",
            "glusterd.service.d/arcus-no-restart.conf",
        ),
        ["systemctl", "show", ..] => {
            return Some(run.prints(world.text(node, "/run/reloaded").unwrap_or_default()));
        }
        ["/usr/local/sbin/arcus-place-shards", name, digits] => {
            world
                .memory
                .insert(key(name, "user.arcus.shard-sets"), digits.into());
        }
        ["/usr/local/sbin/arcus-gluster-fstab", line] => {
            let (fields, mounts) = (
                Vec::from_iter(line.split(' ')),
                &mut world.machine(node).mounts,
            );
            mounts.retain(|it| it.live || it.target != fields[1]);
            let live = mounts.iter_mut().find(|it| it.target == fields[1])?;
            live.fstab = None;
            let noted = Mounted {
                source: fields[0].into(),
                live: false,
                fstab: Some(fields[3].split(',').map(String::from).collect()),
                ..live.clone()
            };
            mounts.push(noted);
        }
        ["sh"] if run.stdin.starts_with(b"# hosts") && world.memory.contains_key("moves") => {
            return None;
        }
        ["stat", "-f", ..] => {
            let counts = world.at(node).memory.get("inodes");
            return Some(run.prints(counts.map_or("1000 900\n", String::as_str)));
        }
        ["sh"] if run.stdin.starts_with(b"# bricks") => {
            let name = str::from_utf8(&run.stdin).ok()?.split('\'').nth(1)?;
            let words = [
                "gluster",
                "--log-file=/dev/null",
                "--mode=script",
                "--timeout=20",
                "volume",
                "status",
                name,
                "--xml",
            ];
            let argv = words.map(String::from).into();
            return gluster(
                world,
                &Invocation {
                    argv,
                    ..run.clone()
                },
            );
        }
        ["sh"] if run.stdin.starts_with(b"# links") => return Some(links(world, run)),
        ["sh"] if run.stdin.starts_with(b"# room") => return Some(run.prints(room(world, run)?)),
        ["sh"] if run.stdin.starts_with(b"# description") => {
            let own = description(world, node);
            let is_packed = world.text(node, ARCHIVE).as_ref() == Some(&own);
            return Some(run.prints(own + if is_packed { "packed\n" } else { "" }));
        }
        ["/usr/local/sbin/arcus-gluster-description", "drop"] => {
            drop_nfs(world, node);
            let end = (world.now + 3).to_string();
            world.memory.insert(format!("reconnected {node}"), end);
        }
        [
            "/usr/local/sbin/arcus-gluster-description",
            ref first @ ..,
            "pack",
        ] => {
            if first == ["drop"] {
                drop_nfs(world, node);
            }
            world.write(node, ARCHIVE, description(world, node));
        }
        ["/usr/local/sbin/arcus-gluster-description", "take"] => {
            let packed = world.text(node, ARCHIVE)?;
            world.remove(node, ARCHIVE);
            let memory = &mut world.machine(node).memory;
            memory.retain(|key, _| !["rejected", "outdated"].contains(&key.as_str()));
            memory
                .extend((!packed.contains("unused-nfs")).then(|| ("no-nfs".into(), String::new())));
        }
        ["sh"] | ["/usr/local/sbin/arcus-storage-fence"] => {}
        _ => return None,
    }
    Some(run.prints(""))
}

/// The answer to the query `links`. `hidden` in the memory of a server has the clients that its firewall refuses.
fn links(world: &World, run: &Invocation) -> Output {
    let script = String::from_utf8_lossy(&run.stdin);
    let mut mounts = world.at(&run.node).mounts.iter();
    let found = mounts
        .find(|it| it.live && script.contains(&format!("{}/.meta", it.target)))
        .and_then(|it| {
            let name = it.source.split_once(":/")?.1;
            let mut servers = world.machines.keys();
            Some((name, servers.find_map(|it| volume_of(world, it, name))?))
        });
    let Some((name, volume)) = found else {
        return run.fails(2, "sh: 3: cd: can't cd\n");
    };
    let mut text = String::new();
    for (number, brick) in volume.bricks.iter().enumerate() {
        let (host, path) = brick.split_once(':').unwrap();
        let server = node_of(world, host).and_then(|it| world.machines.get(&it));
        let serves = server.is_some_and(|it| {
            let hides = (it.memory.get("hidden")).is_some_and(|from| from.contains(&run.node));
            it.reachable && !hides && !it.memory.contains_key(&key(name, "brick-dead"))
        });
        let client = format!("./{name}-client-{number}");
        text += &format!(
            "{client}/options/remote-host:{host}\n{client}/options/remote-subvolume:{path}\n\
             {client}/private:connected = {}\n",
            u8::from(serves && volume.status == "Started")
        );
    }
    run.prints(text)
}

/// The answer to the query `room`.
fn room(world: &World, run: &Invocation) -> Option<String> {
    let disk = world
        .at(&run.node)
        .mounts
        .iter()
        .find(|it| it.target == "/data")?;
    let is_second = String::from_utf8_lossy(&run.stdin).contains("data-disks");
    let volume = volume_of(
        world,
        &run.node,
        if is_second { "data-disks" } else { "data" },
    );
    let mut options = volume.into_iter().flat_map(|it| it.options);
    let reserve = options
        .find(|it| it.0 == "storage.reserve")
        .unwrap_or_default()
        .1;
    Some(format!(
        "1 {} {}\n{reserve}\n",
        disk.size_bytes, disk.free_bytes
    ))
}

fn is_version_11(world: &World, node: &str) -> bool {
    let version = world
        .machines
        .get(node)
        .and_then(|it| it.packages.get("glusterfs-server"));
    version.is_some_and(|it| it.starts_with("11"))
}

/// Until its peers see a restarted glusterd again. It sees them at once.
fn is_reconnecting(world: &World, node: &str) -> bool {
    is_before(world, &format!("reconnected {node}"))
}

fn drop_nfs(world: &mut World, node: &str) {
    if !world.memory.contains_key("used-nfs") {
        let memory = &mut world.machine(node).memory;
        memory.insert("no-nfs".into(), String::new());
    }
}

/// The answer to that query. In the machine's memory, `rejected` is another checksum, and `outdated` an older version.
fn description(world: &World, node: &str) -> String {
    if !world.machines.contains_key(node) || volume_of(world, node, "data").is_none() {
        return String::new();
    }
    let has = |key| world.at(node).memory.contains_key(key);
    let nfs = match world.memory.contains_key("used-nfs") {
        _ if has("no-nfs") || is_version_11(world, node) => "",
        true => "used-nfs",
        false => "unused-nfs",
    };
    let version = 5 - 2 * u8::from(has("outdated"));
    format!("volume {version} {nfs}{} data\n{nfs}\n", has("rejected"))
}

/// Whether two peers have different checksums for the same version. They compare them only after a restart.
fn rejects(world: &World, one: &str, other: &str) -> bool {
    let has = |node: &str, key| {
        world
            .machines
            .get(node)
            .is_some_and(|it| it.memory.contains_key(key))
    };
    if ![one, other]
        .iter()
        .any(|it| has(it, "rejected") || has(it, "upgraded") || has(it, "no-nfs"))
    {
        return false;
    }
    let [one, other] = [one, other].map(|it| description(world, it));
    one != other && one.split(' ').nth(1) == other.split(' ').nth(1)
}

/// A volume as glusterd stores it.
#[derive(Clone)]
pub struct Volume {
    pub shape: String,
    pub bricks: Vec<String>,
    pub status: String,
    pub options: Vec<(String, String)>,
}

impl Volume {
    fn write(&self) -> String {
        let options: Vec<String> = self
            .options
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        [
            self.shape.as_str(),
            &self.bricks.join(" "),
            &self.status,
            &options.join(" "),
        ]
        .join("|")
    }
    fn read(text: &str) -> Self {
        let parts: Vec<&str> = text.split('|').collect();
        let words = |text: &str| {
            text.split_whitespace()
                .map(str::to_owned)
                .collect::<Vec<_>>()
        };
        let pairs = words(parts[3]);
        let options = pairs
            .iter()
            .filter_map(|option| option.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.to_owned()));
        Volume {
            shape: parts[0].into(),
            bricks: words(parts[1]),
            status: parts[2].into(),
            options: options.collect(),
        }
    }
}

/// The node with this name or address. Names resolve, as with /etc/hosts: `gfs01` and `gfs01.lan` are `storage01`.
fn node_of(world: &World, host: &str) -> Option<String> {
    let name = host.trim_end_matches(".lan").replace("gfs", "storage");
    let is = |node: &&arcus_sdk::contract::types::Node| node.name == name || node.address == host;
    let listed = world.nodes.iter().find(is).map(|node| node.name.clone());
    listed.or_else(|| world.by_address(host).map(str::to_owned))
}

fn address_of(world: &World, node: &str) -> String {
    let found = world.nodes.iter().find(|known| known.name == node);
    // A peer outside the cluster file has no address there.
    let former = || match world.machines.get(node) {
        Some(machine) => machine.interfaces[1].addresses[0].replace("/24", ""),
        None => node.replace("storage0", "10.99.0.3"),
    };
    found.map_or_else(former, |known| known.address.clone())
}

/// The UUID of a node's glusterd.
pub fn uuid_of(world: &World, node: &str) -> String {
    let stored = world
        .machines
        .contains_key(node)
        .then(|| world.text(node, INFO))
        .flatten();
    match stored.as_deref().and_then(|text| text.lines().next()) {
        Some(line) => line.trim_start_matches("UUID=").to_owned(),
        None => first_uuid(world, node),
    }
}

/// Whether gluster takes a directory for a brick. `marked` in the machine's memory has one without gluster's own directory.
fn is_marked(world: &World, node: &str, path: &str) -> bool {
    let machine = world.at(node);
    let own = format!("{path}/.glusterfs");
    machine.directories.contains_key(&own)
        || world.text(node, &format!("{own}/health_check")).is_some()
        || machine
            .memory
            .get("marked")
            .is_some_and(|marked| marked == path)
}

/// The UUID under which the pool knows, or will know, this node.
fn first_uuid(world: &World, node: &str) -> String {
    let chosen = world.memory.get(&format!("uuid {node}"));
    chosen.cloned().unwrap_or_else(|| new_uuid(node))
}

fn new_uuid(seed: &str) -> String {
    let number = seed.bytes().fold(7_u32, |sum, byte| {
        sum.wrapping_mul(31).wrapping_add(u32::from(byte))
    });
    format!("{number:08x}-0000-4000-8000-000000000000")
}

fn create_uuid(world: &mut World, node: &str) {
    if world.text(node, INFO).is_none() {
        let uuid = first_uuid(world, node);
        world.write(
            node,
            INFO,
            format!("UUID={uuid}\noperating-version=100000\n"),
        );
    }
}

/// A glusterd that starts with the UUID that its peers know, and with files about them, gets their volume. Its brick
/// stays offline if it has no mark.
fn rejoin(world: &mut World, node: &str) {
    world.machine(node).memory.remove("imported");
    if !peers_of(world, node).is_empty() || uuid_of(world, node) != first_uuid(world, node) {
        return;
    }
    let has_file = |peer: &&String| {
        world
            .text(
                node,
                &format!("/var/lib/glusterd/peers/{}", uuid_of(world, peer)),
            )
            .is_some()
    };
    let peers: BTreeSet<String> = world.machines.keys().filter(has_file).cloned().collect();
    for (name, brick) in [
        ("data", "/data/brick"),
        ("data-disks", "/data/brick-shards"),
    ] {
        let Some(volume) = peers.iter().find_map(|peer| volume_of(world, peer, name)) else {
            return;
        };
        remember_peers(world, node, peers.clone());
        put_volume(world, node, name, &volume);
        let is_empty = !is_marked(world, node, brick);
        let memory = &mut world.machine(node).memory;
        memory.insert("imported".into(), String::new());
        if is_empty {
            memory.insert(key(name, "brick-dead"), String::new());
        }
    }
}

fn reset_brick(world: &mut World, run: &Invocation, brick: &str) -> Output {
    let (host, path) = brick.split_once(':').unwrap();
    let node = node_of(world, host).unwrap();
    let memory = &mut world.machine(&node).memory;
    if memory.contains_key("imported") {
        return run.fails(
            1,
            "When destination brick is new, please use replace-brick\n",
        );
    }
    if memory.remove(&key(brick, "brick-dead")).is_none() {
        return run.fails(1, "Source brick must be stopped.\n");
    }
    world.write(&node, &format!("{path}/.glusterfs/health_check"), "");
    // The brick has its id by now. Through a mount, gluster then tells the others that it lacks their files.
    if is_fenced(world, &node) || world.memory.remove("reset-fails").is_some() {
        world.remove(&node, &brick_file("data", brick));
        return run.fails(
            1,
            "volume reset-brick: failed: Commit failed on localhost\n",
        );
    }
    fill(world, &node, path);
    run.prints("volume reset-brick: success\n")
}

/// Heals the file `cold`, which no client touches.
fn fill(world: &mut World, node: &str, brick: &str) {
    let path = format!("{brick}/cold");
    let mut others = world.machines.keys().filter(|it| up(world, it));
    if let Some(text) = others.find_map(|it| world.text(it, &path)) {
        world.write(node, &path, text);
    }
}

fn up(world: &World, node: &str) -> bool {
    world.at(node).reachable && world.at(node).runs(UNIT)
}

pub fn peers_of(world: &World, node: &str) -> BTreeSet<String> {
    world
        .at(node)
        .memory
        .get("peers")
        .map(|peers| {
            peers
                .split(' ')
                .filter(|peer| !peer.is_empty())
                .map(str::to_owned)
                .collect()
        })
        .unwrap_or_default()
}

fn pool_of(world: &World, node: &str) -> BTreeSet<String> {
    let mut pool = peers_of(world, node);
    pool.insert(node.to_owned());
    pool
}

pub fn volume_of(world: &World, node: &str, name: &str) -> Option<Volume> {
    world
        .at(node)
        .memory
        .get(&format!("volume {name}"))
        .map(|text| Volume::read(text))
}

/// Puts these nodes into one pool.
pub fn pool(world: &mut World, nodes: &[&str]) {
    for node in nodes {
        let peers: Vec<&str> = nodes
            .iter()
            .copied()
            .filter(|other| other != node)
            .collect();
        remember_peers(world, node, peers.into_iter().map(str::to_owned).collect());
    }
}

fn remember_peers(world: &mut World, node: &str, peers: BTreeSet<String>) {
    for peer in &peers {
        world.directory(node, "/var/lib/glusterd/peers");
        if world
            .text(node, &format!("/var/lib/glusterd/peers/{peer}"))
            .is_none()
        {
            world.write(
                node,
                &format!("/var/lib/glusterd/peers/{peer}"),
                "state=3\n",
            );
        }
    }
    let text = peers.into_iter().collect::<Vec<_>>().join(" ");
    world.machine(node).memory.insert("peers".into(), text);
}

fn brick_file(volume: &str, brick: &str) -> String {
    format!(
        "/var/lib/glusterd/vols/{volume}/bricks/{}",
        brick.replace('/', "-")
    )
}

pub fn put_volume(world: &mut World, node: &str, name: &str, volume: &Volume) {
    for member in pool_of(world, node) {
        let directory = format!("/var/lib/glusterd/vols/{name}");
        world.directory(&member, &format!("{directory}/bricks"));
        for brick in &volume.bricks {
            world.write(&member, &brick_file(name, brick), "");
        }
        let bricks = volume
            .bricks
            .iter()
            .map(|it| format!("brick-0={}\n", it.replace('/', "-")));
        world.write(
            &member,
            &format!("{directory}/info"),
            format!("volume-id=0a-1b\n{}", String::from_iter(bricks)),
        );
        world
            .machine(&member)
            .memory
            .insert(format!("volume {name}"), volume.write());
    }
}

/// Installs gluster on these nodes and starts its daemon.
pub fn install(world: &mut World, nodes: &[&str]) {
    for node in nodes {
        let machine = world.machine(node);
        machine
            .packages
            .insert("glusterfs-server".into(), "10.3".into());
        let unit = machine.unit(UNIT);
        (unit.active, unit.enabled) = (true, true);
        world.directory(node, "/var/lib/glusterd");
        create_uuid(world, node);
    }
}

fn gluster(world: &mut World, run: &Invocation) -> Option<Output> {
    if run.argv[0] != "gluster"
        || !world
            .at(&run.node)
            .packages
            .contains_key("glusterfs-server")
    {
        return None;
    }
    if !up(world, &run.node) {
        return Some(run.fails(
            1,
            "Connection failed. Please check if gluster daemon is operational.\n",
        ));
    }
    let words: Vec<&str> = run.argv[1..]
        .iter()
        .map(String::as_str)
        .filter(|word| !word.starts_with("--") || *word == "--xml")
        .collect();
    Some(match words.as_slice() {
        ["peer", "status"] => {
            let status = peer_status(world, run);
            let node = &run.node;
            if world.memory.remove(&format!("refuses {node}")).is_some() {
                // Longer than the other steps before the volume.
                let end = (world.now + 30).to_string();
                world.memory.insert(format!("reconnected {node}"), end);
            }
            status
        }
        ["peer", "probe", address] => probe(world, run, address),
        ["system::", "uuid", "reset"] => {
            if !peers_of(world, &run.node).is_empty() {
                return Some(run.fails(1, "trusted storage pool has been already formed.\n"));
            }
            let uuid = new_uuid(&format!("second {}", run.node));
            world.write(&run.node, INFO, format!("UUID={uuid}\n"));
            run.prints("resetting the peer uuid has been successful\n")
        }
        ["volume", "info", name, "--xml"] => info(world, run, name),
        ["volume", "add-brick", name, bricks @ ..] => change_bricks(world, run, name, None, bricks),
        ["volume", "replace-brick", name, old, new, "commit", "force"] => {
            change_bricks(world, run, name, Some(old), &[new, "force"])
        }
        ["peer", "detach", host, "force"] => {
            let old = node_of(world, host)?;
            for member in pool_of(world, &run.node) {
                let mut peers = peers_of(world, &member);
                peers.remove(&old);
                remember_peers(world, &member, peers);
            }
            run.prints("peer detach: success\n")
        }
        ["volume", "create", name, rest @ ..] => create(world, run, name, rest),
        ["volume", "set", name, options @ ..] => match volume_of(world, &run.node, name) {
            None => run.fails(
                1,
                format!("volume set: failed: Volume {name} does not exist\n"),
            ),
            Some(mut volume) => {
                for pair in options.chunks(2) {
                    if is_kept_apart(pair[0]) {
                        world.memory.insert(key(name, pair[0]), pair[1].into());
                        continue;
                    }

                    volume.options.retain(|(known, _)| known != pair[0]);
                    volume.options.push((pair[0].into(), pair[1].into()));
                }
                volume.options.sort();
                put_volume(world, &run.node, name, &volume);
                run.prints("volume set: success\n")
            }
        },
        ["volume", "reset", name, option] => {
            let mut volume = volume_of(world, &run.node, name)?;
            volume.options.retain(|(known, _)| known != option);
            put_volume(world, &run.node, name, &volume);
            run.prints("volume reset: success\n")
        }
        ["volume", "reset-brick", _, brick, _, "commit", "force"] => reset_brick(world, run, brick),
        ["volume", "reset-brick", _, brick, "start"] => {
            let node = node_of(world, brick.split_once(':').unwrap().0).unwrap();
            let memory = &mut world.machine(&node).memory;
            memory.remove(&key(brick, "port"));
            memory.remove("unlisted");
            memory.insert(key(brick, "brick-dead"), String::new());
            run.prints("volume reset-brick: success\n")
        }
        ["volume", "start", name] => match volume_of(world, &run.node, name) {
            None => run.fails(
                1,
                format!("volume start: {name}: failed: Volume {name} does not exist\n"),
            ),
            Some(volume) if volume.status == "Started" => run.fails(
                1,
                format!("volume start: {name}: failed: Volume {name} already started\n"),
            ),
            Some(mut volume) => {
                volume.status = "Started".into();
                put_volume(world, &run.node, name, &volume);
                run.prints(format!("volume start: {name}: success\n"))
            }
        },
        ["volume", "stop", name] => {
            let volume = Volume {
                status: "Stopped".into(),
                ..volume_of(world, &run.node, name)?
            };
            put_volume(world, &run.node, name, &volume);
            run.prints("volume stop: success\n")
        }
        ["volume", "start", name, "force"] => start_bricks(world, run, name),
        ["volume", "status", name, "--xml"] => status(world, run, name),
        ["volume", "heal", name, "info"] => heal(world, run, name, "Number of entries", "heal"),
        ["volume", "heal", name, "info", "split-brain"] => heal(
            world,
            run,
            name,
            "Number of entries in split-brain",
            "split-brain",
        ),
        other => run.fails(1, format!("unrecognized command {other:?}\n")),
    })
}

/// These options are in the memory of the world, so that a comparison of two worlds can leave them out.
fn is_kept_apart(option: &str) -> bool {
    option.starts_with("user.") || option.split('.').any(|part| part == "ssl")
}

fn peer_status(world: &World, run: &Invocation) -> Output {
    let peers = peers_of(world, &run.node);
    let mut text = format!("Number of Peers: {}\n", peers.len());
    for peer in &peers {
        let host = match world.memory.contains_key("host-names") {
            true => peer.replace("storage", "gfs"),
            false => address_of(world, peer),
        };
        let connected = world
            .machines
            .get(peer)
            .is_none_or(|machine| machine.reachable && machine.runs(UNIT));
        let word = if connected && !is_reconnecting(world, peer) {
            "Connected"
        } else {
            "Disconnected"
        };
        let state = match rejects(world, &run.node, peer) {
            true => "Rejected",
            false => "in Cluster",
        };
        text.push_str(&format!(
            "\nHostname: {host}\nUuid: {}\nState: Peer {state} ({word})\n",
            uuid_of(world, peer)
        ));
    }
    run.prints(text)
}

fn probe(world: &mut World, run: &Invocation, address: &str) -> Output {
    let Some(other) = world
        .by_address(address)
        .map(str::to_owned)
        .filter(|other| up(world, other))
    else {
        return run.fails(
            1,
            "peer probe: failed: Probe returned with Transport endpoint is not connected\n",
        );
    };
    let own = pool_of(world, &run.node);
    if own.contains(&other) {
        return run.prints(format!(
            "peer probe: Host {address} port 24007 already in peer list\n"
        ));
    }
    if !peers_of(world, &other).is_empty()
        || world
            .at(&other)
            .memory
            .keys()
            .any(|key| key.starts_with("volume "))
    {
        return run.fails(1, format!("peer probe: failed: {address} is either already part of another cluster or having volumes configured\n"));
    }
    if uuid_of(world, &run.node) == uuid_of(world, &other) {
        let why = format!("Peer uuid (host {address}) is same as local uuid");
        return run.fails(1, format!("peer probe: failed: {why}\n"));
    }
    let volumes: Vec<(String, String)> = world
        .at(&run.node)
        .memory
        .iter()
        .filter(|(key, _)| key.starts_with("volume "))
        .map(|(key, text)| (key.clone(), text.clone()))
        .collect();
    let all: BTreeSet<String> = own.into_iter().chain([other.clone()]).collect();
    for member in &all {
        let peers = all.iter().filter(|peer| *peer != member).cloned().collect();
        remember_peers(world, member, peers);
    }
    // A third member refuses the handshake of the second, which shows it as connected until it has read that answer.
    if all.len() > 2 && world.memory.contains_key("refuses-handshake") {
        world
            .memory
            .insert(format!("refuses {other}"), String::new());
    }
    for (key, text) in volumes {
        put_volume(
            world,
            &run.node,
            key.trim_start_matches("volume "),
            &Volume::read(&text),
        );
    }
    run.prints("peer probe: success\n")
}

fn info(world: &World, run: &Invocation, name: &str) -> Output {
    let Some(volume) = volume_of(world, &run.node, name) else {
        return run.prints("<cliOutput>\n<opRet>-1</opRet>\n<opErrstr>Volume does not exist</opErrstr>\n</cliOutput>\n");
    };
    let (kind, number) = volume.shape.split_once('/').unwrap();
    let (copies, all) = number.split_once(" = ").unwrap_or(("1", number));
    let (copies, arbiters) = match copies.rsplit(" x ").next() {
        Some("(2 + 1)") => ("3", 1),
        Some(copies) => (copies, 0),
        None => ("1", 0),
    };
    let mut text = format!(
        "<cliOutput>\n<opRet>0</opRet>\n<volInfo>\n<volumes>\n<volume>\n<name>{name}</name>\n<statusStr>{}</statusStr>\n\
         <brickCount>{all}</brickCount>\n<replicaCount>{copies}</replicaCount>\n<arbiterCount>{arbiters}</arbiterCount>\n\
         <typeStr>{kind}</typeStr>\n<bricks>\n",
        volume.status
    );
    for (place, brick) in volume.bricks.iter().enumerate() {
        let arbiter = u8::from(arbiters == 1 && place % 3 == 2);
        let host = brick.split_once(':').unwrap().0;
        let uuid = uuid_of(world, &node_of(world, host).unwrap_or_else(|| host.into()));
        text.push_str(&format!(
            "<brick uuid=\"{uuid}\">{brick}<name>{brick}</name><hostUuid>{uuid}</hostUuid><isArbiter>{arbiter}</isArbiter></brick>\n"
        ));
    }
    text.push_str("</bricks>\n<options>\n");
    let usual = [("nfs.disable", "on")].map(|(name, value)| (name.into(), value.into()));
    let marks = world
        .memory
        .clone()
        .into_iter()
        .filter_map(|(stored, value)| {
            let option = stored.trim_start_matches("disks-");
            (is_kept_apart(option) && key(name, option) == stored)
                .then(|| (option.to_owned(), value))
        });
    for (option, value) in volume.options.into_iter().chain(usual).chain(marks) {
        text.push_str(&format!(
            "<option>\n<name>{option}</name>\n<value>{value}</value>\n</option>\n"
        ));
    }
    text.push_str(
        "</options>\n</volume>\n<count>1</count>\n</volumes>\n</volInfo>\n</cliOutput>\n",
    );
    run.prints(text)
}

/// The node and the path of a new brick, or why gluster refuses it. `staged`: the earlier bricks of the command.
fn stage<'a>(
    world: &World,
    run: &Invocation,
    brick: &'a str,
    force: bool,
    staged: &[(String, &str)],
) -> Result<(String, &'a str), String> {
    if staged.len() == 2 && world.memory.contains_key("create-fails") {
        return Err("Staging failed on 10.99.0.33. Error: Host 10.99.0.31 not connected".into());
    }
    let (address, path) = brick.split_once(':').unwrap();
    let node = world.by_address(address).ok_or("no such host")?;
    if !pool_of(world, &run.node).contains(node) || !up(world, node) {
        return Err(format!("Host {address} is not in 'Peer in Cluster' state"));
    }
    if is_reconnecting(world, node) {
        return Err(format!("Host {address} not connected"));
    }
    let on_root = !path.starts_with("/data/") && !path.starts_with("/bricks/");
    if on_root && !force {
        return Err(format!(
            "The brick {brick} is being created in the root partition."
        ));
    }
    let parent = path.rsplit_once('/').unwrap().0;
    if !on_root && parent != "/data" && !world.at(node).directories.contains_key(parent) {
        return Err(format!(
            "Failed to create brick directory for brick {brick}. Reason : No such file or directory"
        ));
    }
    let has_mark = |path| is_marked(world, node, path) || staged.contains(&(node.into(), path));
    if !force && (has_mark(path) || has_mark(parent)) {
        return Err(format!("{brick} is already part of a volume"));
    }
    Ok((node.into(), path))
}

fn create(world: &mut World, run: &Invocation, name: &str, rest: &[&str]) -> Output {
    let failed = |why: &str| run.fails(1, format!("volume create: {name}: failed: {why}\n"));
    if volume_of(world, &run.node, name).is_some() {
        return failed(&format!("Volume {name} already exists"));
    }
    let (replica, arbiter, bricks) = match rest {
        ["replica", replica, "arbiter", "1", bricks @ ..] => (replica, true, bricks),
        ["replica", replica, bricks @ ..] => (replica, false, bricks),
        _ => return failed("wrong usage"),
    };
    let (bricks, force) = match bricks {
        [bricks @ .., "force"] => (bricks, true),
        bricks => (bricks, false),
    };
    let replica: usize = replica.parse().unwrap();
    if bricks.len() % replica != 0 {
        return failed("number of bricks is not a multiple of replica count");
    }
    let mut staged = Vec::new();
    for brick in bricks {
        match stage(world, run, brick, force, &staged) {
            Ok(place) => staged.push(place),
            Err(why) => {
                // The earlier bricks have their marks by then.
                for (node, path) in staged {
                    world.directory(&node, &format!("{path}/.glusterfs"));
                }
                return failed(&why);
            }
        }
    }
    for (node, path) in staged {
        world.write(&node, &format!("{path}/.glusterfs/health_check"), "");
    }
    let sets = bricks.len() / replica;
    let kind = if sets > 1 {
        "Distributed-Replicate"
    } else {
        "Replicate"
    };
    let number = if arbiter {
        format!("{sets} x (2 + 1) = {}", bricks.len())
    } else {
        format!("{sets} x {replica} = {}", bricks.len())
    };
    let volume = Volume {
        shape: format!("{kind}/{number}"),
        bricks: bricks.iter().map(ToString::to_string).collect(),
        status: "Created".into(),
        options: vec![],
    };
    put_volume(world, &run.node, name, &volume);
    run.prints(format!(
        "volume create: {name}: success: please start the volume to access data\n"
    ))
}

/// Adds bricks, or replaces `old`.
fn change_bricks(
    world: &mut World,
    run: &Invocation,
    name: &str,
    old: Option<&str>,
    words: &[&str],
) -> Output {
    let mut volume = volume_of(world, &run.node, name).unwrap();
    if let Some((host, _)) = old.and_then(|it| it.split_once(':')) {
        let lacks = |(name, list): &(String, String)| name == "auth.allow" && !list.contains(host);
        assert!(
            !volume.options.iter().any(lacks),
            "this leaves old.auth.allow"
        );
    }
    for brick in words.iter().filter(|it| **it != "force") {
        assert!(!volume.bricks.iter().any(|it| it == brick));
        match stage(world, run, brick, words.contains(&"force"), &[]) {
            Ok((node, path)) => {
                world.write(&node, &format!("{path}/.glusterfs/health_check"), "");
                fill(world, &node, path);
            }
            Err(why) => return run.fails(1, why),
        }
        match volume.bricks.iter_mut().find(|it| Some(it.as_str()) == old) {
            Some(old) => *old = brick.to_string(),
            None => volume.bricks.push(brick.to_string()),
        }
    }
    if old.is_none() {
        let (_, set) = volume.shape.split_once(" x ").unwrap();
        let ((set, _), all) = (set.split_once(" = ").unwrap(), volume.bricks.len());
        volume.shape = format!("Distributed-Replicate/{} x {set} = {all}", all / 3);
    }
    put_volume(world, &run.node, name, &volume);
    run.prints("success\n")
}

/// Starts the stopped bricks of a volume that is started. `brick-dead` in the machine's memory means a stopped one.
fn start_bricks(world: &mut World, run: &Invocation, name: &str) -> Output {
    let Some(volume) = volume_of(world, &run.node, name) else {
        return run.fails(
            1,
            format!("volume start: {name}: failed: Volume {name} does not exist\n"),
        );
    };
    for brick in &volume.bricks {
        let (address, path) = brick.split_once(':').unwrap();
        let node = node_of(world, address).unwrap();
        let runs = world.at(&node).memory.contains_key("unlisted");
        if up(world, &node) && is_marked(world, &node, path) && !runs {
            world.machine(&node).memory.remove(&key(name, "brick-dead"));
        }
    }
    run.prints(format!("volume start: {name}: success\n"))
}

fn status(world: &World, run: &Invocation, name: &str) -> Output {
    if world.memory.contains_key("locked") {
        return run.prints("<cliOutput><opRet>-1</opRet><opErrstr>Another transaction is in progress for data. Please try again after some time.</opErrstr></cliOutput>");
    }
    let Some(volume) = volume_of(world, &run.node, name) else {
        return run.prints("<cliOutput>\n<opRet>-1</opRet>\n<opErrstr>Volume data does not exist</opErrstr></cliOutput>");
    };
    let lacks_it = |peer: &String| {
        is_version_11(world, peer) && up(world, peer) && volume_of(world, peer, name).is_none()
    };
    if peers_of(world, &run.node).iter().any(lacks_it) {
        return run
            .prints("<cliOutput><opRet>-1</opRet><opErrstr>Staging failed</opErrstr></cliOutput>");
    }
    if volume.status != "Started" {
        return run.prints("<cliOutput>\n<opRet>-1</opRet>\n<opErrstr>Volume data is not started</opErrstr></cliOutput>");
    }
    let mut text = String::from(
        "<cliOutput>\n  <opRet>0</opRet>\n  <opErrno>0</opErrno>\n  <opErrstr/>\n  <volStatus>\n",
    );
    for brick in &volume.bricks {
        let (address, path) = brick.split_once(':').unwrap();
        let node = node_of(world, address).unwrap();
        if !up(world, &node) || node != run.node && is_reconnecting(world, &node) {
            continue;
        }
        let online = u8::from(
            !world
                .at(&node)
                .memory
                .contains_key(&key(name, "brick-dead")),
        );
        let uuid = uuid_of(world, &node);
        let port = world.at(&node).memory.get(&key(name, "port"));
        let port = port.map_or("54008", String::as_str);
        text.push_str(&format!(
            "        <node>\n          <hostname>{address}</hostname>\n          <path>{path}</path>\n          <peerid>{uuid}</peerid>\n          <status>{online}</status>\n          \
             <port>{port}</port>\n          <ports>\n            <tcp>{port}</tcp>\n          </ports>\n        </node>\n"
        ));
    }
    text.push_str("        <node>\n          <hostname>Self-heal Daemon</hostname>\n          <path>localhost</path>\n          <status>1</status>\n        </node>\n  </volStatus>\n</cliOutput>\n");
    run.prints(text)
}

fn heal(world: &World, run: &Invocation, name: &str, words: &str, memory: &str) -> Output {
    let Some(volume) = volume_of(world, &run.node, name) else {
        return run.fails(
            254,
            format!("Volume {name} does not exist\nVolume heal failed.\n"),
        );
    };
    let mut text = String::new();
    for (place, brick) in volume.bricks.iter().enumerate() {
        let node = node_of(world, brick.split_once(':').unwrap().0).unwrap();
        let (state, count) = if up(world, &node)
            && !world
                .at(&node)
                .memory
                .contains_key(&key(name, "brick-dead"))
        {
            let count = if place == 0 {
                world
                    .memory
                    .get(&key(name, memory))
                    .cloned()
                    .unwrap_or("0".into())
            } else {
                "0".into()
            };
            ("Connected", count)
        } else {
            ("Transport endpoint is not connected", "-".into())
        };
        // Each copy lists the names in `split-brain files`.
        let files = world.memory.get(&key(name, &format!("{memory} files")));
        let files = files.map_or("", String::as_str);
        text.push_str(&format!(
            "Brick {brick}\n{files}Status: {state}\n{words}: {count}\n\n"
        ));
    }
    run.prints(text)
}

/// In the memory, `newer` has the numbers of the nodes that remember a later state.
fn simulate_guard(world: &mut World) {
    world.offers(Package::new("nftables", "1.0"));
    world.simulate(|world, run| {
        if let Some([_, path]) = run.matches(["/usr/local/sbin/arcus-brick-guard"]) {
            world.remove(&run.node, path);
            if !path.ends_with("shards") {
                world.machine(&run.node).memory.remove("newer");
            }
            return Some(run.prints(""));
        }
        run.matches(["cat", "/run/arcus-brick-guard/report.json"])?;
        let machine = world.machine(&run.node);
        if !machine.runs("arcus-brick-guard.service") {
            return Some(run.fails(1, "No such file or directory"));
        }
        let numbers = machine
            .memory
            .get("newer")
            .map_or("", String::as_str)
            .chars();
        let newer = Vec::from_iter(numbers.map(|it| format!("10.99.0.3{it}")));
        let counter =
            serde_json::json!({ "id": run.node, "behind": !newer.is_empty(), "copies": {} });
        let counter = (!machine.memory.contains_key("no counter")).then_some(counter);
        let seen =
            serde_json::json!({ "counter": counter, "newer": newer, "older": [], "silent": [] });
        let report =
            serde_json::json!({ "closed": !newer.is_empty(), "bricks": { "/data/brick": seen } });
        Some(run.prints(report.to_string()))
    });
}
