//! Tests the lab: nodes boot, lose power and network, install packages, and leave nothing behind. On a machine that
//! cannot run the lab, these tests fail and name what is missing.

use std::fs;
use std::net::Ipv4Addr;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use arcus_lab::{Base, NodeSpec, Options, World, wait_until};

const VIP: &str = "10.99.0.100";

fn base() -> Base {
    let log = &mut |line: &str| eprintln!("{line}");
    arcus_lab::ensure(log).expect("a machine that can run the lab");
    Base::ensure(log).expect("the base")
}

fn three() -> Vec<NodeSpec> {
    let node = |name: &str, last: u8| NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last));
    vec![
        node("one", 11).role("manage"),
        node("two", 12).role("compute"),
        node("three", 13).role("storage"),
    ]
}

fn world() -> World {
    World::start(
        &base(),
        &three(),
        &Options::default().knob("init-seconds", "1\n"),
    )
    .expect("a world of three nodes")
}

fn output(mut command: Command) -> (i32, String) {
    let output = command
        .stdin(Stdio::null())
        .output()
        .expect("a program that starts");
    let text = [output.stdout, output.stderr].concat();
    (
        output.status.code().unwrap_or(-1),
        String::from_utf8_lossy(&text).into_owned(),
    )
}

fn pings(world: &World, address: &str) -> bool {
    let mut command = world.operator("fping");
    command.args(["-q", "-r", "0", "-t", "300", address]);
    output(command).0 == 0
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long lab"]
fn nodes_are_separate_systems() {
    let world = world();
    let mut ids = std::collections::BTreeSet::new();
    for node in world.nodes() {
        let mut ssh = world.ssh(node.name()).unwrap();
        ssh.arg("hostname; cat /etc/machine-id; cat /etc/ssh/ssh_host_ed25519_key.pub");
        let (status, text) = output(ssh);
        assert_eq!(status, 0, "{text}");
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[0], node.name());
        assert!(
            ids.insert(lines[1].to_owned()) && ids.insert(lines[2].to_owned()),
            "also on another node: {text}"
        );
        wait_until("a running system", Duration::from_secs(20), || {
            Ok(node.exec(["systemctl", "is-system-running"])?.stdout.trim() == "running")
        })
        .unwrap_or_else(|error| {
            panic!(
                "{error}: {}",
                node.sh("systemctl --failed --plain").unwrap_or_default()
            )
        });
        // Software that Arcus installs is missing, and no stand-in is running.
        let bare = node
            .sh("command -v glusterd gluster keepalived docker grctl || true; ss -Hltn")
            .unwrap();
        assert!(bare.lines().all(|line| line.contains(":22 ")), "{bare}");
        assert_eq!(node.sh("cat /etc/arcus-lab/init-seconds").unwrap(), "1\n");
        let data = node.exec(["findmnt", "-no", "FSTYPE", "/data"]).unwrap();
        assert_eq!(
            data.stdout.trim(),
            if node.spec().is("storage") {
                "tmpfs"
            } else {
                ""
            }
        );
    }
    world.node("three").unwrap().sh("touch /data/x && setfattr -n trusted.glusterfs.test -v working /data/x && getfattr -n trusted.glusterfs.test /data/x").unwrap();
    // Users: `ops` with sudo, `opspw` with sudo and a password, `plain` without sudo.
    let one = world.node("one").unwrap();
    assert_eq!(one.sh("su ops -c 'sudo -n id -u'").unwrap(), "0\n");
    assert_ne!(
        one.exec(["su", "opspw", "-c", "sudo -n id -u"])
            .unwrap()
            .status,
        0
    );
    assert_eq!(
        one.sh("su opspw -c 'echo labopspw | sudo -S -p \"\" id -u'")
            .unwrap(),
        "0\n"
    );
    assert_ne!(
        one.exec(["su", "plain", "-c", "echo labplain | sudo -S -p '' id -u"])
            .unwrap()
            .status,
        0
    );
    // Nodes cannot log in to each other until Arcus allows it.
    let inner = one
        .exec([
            "ssh",
            "-o",
            "BatchMode=yes",
            "-o",
            "StrictHostKeyChecking=no",
            "root@10.99.0.12",
            "true",
        ])
        .unwrap();
    assert!(inner.stderr.contains("Permission denied"), "{inner:?}");
    world.stop().unwrap();
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long lab"]
fn addresses_answer_after_a_crash_but_not_after_a_power_loss() {
    let world = world();
    let (one, two) = (world.node("one").unwrap(), world.node("two").unwrap());
    for node in [&one, &two] {
        node.sh(&format!("ip addr add {VIP}/32 dev eth0")).unwrap();
        node.sh("echo kept > /root/kept").unwrap();
    }
    assert!(pings(&world, VIP) && pings(&world, "10.99.0.11"));

    // After a crash, processes have ended, but addresses still answer.
    two.crash().unwrap();
    assert!(!two.is_on());
    assert!(
        pings(&world, "10.99.0.12"),
        "the kernel of a crashed node answers"
    );
    two.power_on().unwrap();
    assert!(two.is_on());

    // After a power loss, neither the node's own address nor the virtual one answers any other machine.
    let silent = ["10.99.0.11", VIP];
    one.power_off().unwrap();
    world
        .operator("ip")
        .args(["neigh", "flush", "all"])
        .status()
        .unwrap();
    for address in silent {
        assert!(
            !pings(&world, address),
            "{address} answers after a power loss"
        );
    }
    let three = world.node("three").unwrap();
    let arp = three
        .exec(["arping", "-c", "2", "-w", "2", "-I", "eth0", VIP])
        .unwrap();
    assert_ne!(arp.status, 0, "the virtual address still answers: {arp:?}");
    assert!(one.exec(["true"]).is_err());

    // After power-on, the node has the same disk and keys, but no longer the virtual address.
    one.power_on().unwrap();
    assert_eq!(one.sh("cat /root/kept").unwrap(), "kept\n");
    let mut ssh = world.ssh("one").unwrap();
    ssh.arg("hostname");
    assert_eq!(output(ssh), (0, "one\n".to_owned()));
    assert!(!pings(&world, VIP));
    world.stop().unwrap();
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long lab"]
fn a_reinstalled_node_has_empty_disks_and_another_host_key() {
    let world = world();
    let three = world.node("three").unwrap();
    let key = "cat /etc/ssh/ssh_host_ed25519_key.pub";
    let before = three.sh(key).unwrap();
    three.sh("touch /root/kept /data/kept").unwrap();
    three.reinstall().unwrap();
    three
        .sh("[ ! -e /root/kept ] && [ ! -e /data/kept ]")
        .unwrap();
    assert_ne!(three.sh(key).unwrap(), before);
    let mut ssh = world.ssh("three").unwrap();
    ssh.arg("hostname");
    assert_eq!(output(ssh), (0, "three\n".to_owned()));
    world.stop().unwrap();
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long lab"]
fn links_disks_and_reboots_can_be_controlled() {
    let world = world();
    let two = world.node("two").unwrap();
    two.cut().unwrap();
    assert!(!pings(&world, "10.99.0.12"));
    assert!(
        two.is_on() && two.sh("echo up").unwrap() == "up\n",
        "the node continues without its network"
    );
    two.heal().unwrap();
    wait_until("the healed link", Duration::from_secs(5), || {
        Ok(pings(&world, "10.99.0.12"))
    })
    .unwrap();

    two.slow(800).unwrap();
    let timed = |bytes: usize| {
        let began = Instant::now();
        let mut ssh = world.ssh("two").unwrap();
        ssh.arg(format!("head -c {bytes} /dev/urandom"));
        assert_eq!(ssh.output().unwrap().stdout.len(), bytes);
        began.elapsed()
    };
    let slow = timed(200_000);
    two.unslow().unwrap();
    // With the limit, this would take 100 s. On a busy machine, the login alone can take seconds.
    let quick = timed(10_000_000);
    assert!(
        slow > Duration::from_millis(1500) && quick < Duration::from_secs(60),
        "{slow:?} {quick:?}"
    );

    let three = world.node("three").unwrap();
    for (data, file) in [(false, "/root/big"), (true, "/data/big")] {
        let write = [
            "dd",
            "if=/dev/zero",
            &format!("of={file}"),
            "bs=64k",
            "count=16",
        ];
        three.fill_disk(data).unwrap();
        let full = three.exec(write).unwrap();
        assert!(
            full.status != 0 && full.stderr.contains("No space left"),
            "{full:?}"
        );
        three.free_disk(data).unwrap();
        three.exec(write).unwrap().ok().unwrap();
    }

    let boot_id = || {
        three
            .sh("systemctl show -p UserspaceTimestampMonotonic")
            .unwrap()
    };
    let before = boot_id();
    three.exec(["systemctl", "reboot"]).unwrap();
    wait_until("the reboot", Duration::from_secs(30), || {
        Ok(three
            .exec(["systemctl", "show", "-p", "UserspaceTimestampMonotonic"])
            .is_ok_and(|now| now.status == 0 && now.stdout != before))
    })
    .unwrap();
    world.wait_ssh(&["three"], Duration::from_secs(30)).unwrap();
    world.stop().unwrap();
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long lab"]
fn packages_can_be_installed_offline() {
    let world = world();
    let one = world.node("one").unwrap();
    let began = Instant::now();
    let update = one.exec(["apt-get", "update"]).unwrap();
    assert_eq!(update.status, 0, "{update:?}");
    assert!(
        !format!("{update:?}").contains("http"),
        "only the node's own repository may be used: {update:?}"
    );
    one.exec([
        "env",
        "DEBIAN_FRONTEND=noninteractive",
        "apt-get",
        "install",
        "-y",
        "keepalived",
    ])
    .unwrap()
    .ok()
    .unwrap();
    eprintln!(
        "keepalived installed in {:.1} s",
        began.elapsed().as_secs_f32()
    );
    assert!(
        one.sh("keepalived --version 2>&1; dpkg -s keepalived")
            .unwrap()
            .contains("Status: install ok installed")
    );
    let unknown = one
        .exec(["apt-get", "install", "-y", "no-such-package"])
        .unwrap();
    assert!(
        unknown.status != 0 && unknown.stderr.contains("Unable to locate"),
        "{unknown:?}"
    );
    let simulated = one
        .sh("apt-get install -s -y glusterfs-server glusterfs-client")
        .unwrap();
    assert!(simulated.contains("Inst glusterfs-server"), "{simulated}");
    world.stop().unwrap();
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long lab"]
fn a_dropped_world_leaves_nothing_behind() {
    let links = || {
        let mut ip = Command::new("ip");
        ip.args(["-o", "link"]);
        output(ip).1
    };
    let before = links();
    let world = world();
    let dir = world.dir().to_owned();
    let group = world.node("one").unwrap().group_path();
    let mut operator = world.operator("sleep").arg("1000").spawn().unwrap();
    assert!(group.is_dir(), "{}", group.display());
    assert_eq!(
        links(),
        before,
        "the lab's links are not visible on the machine"
    );
    drop(world);
    assert!(!dir.exists() && !group.parent().unwrap().exists());
    assert_eq!(links(), before);
    assert!(
        !fs::read_to_string("/proc/self/mountinfo")
            .unwrap()
            .contains(&*dir.to_string_lossy())
    );
    assert_eq!(processes_with(&dir.to_string_lossy()), Vec::<String>::new());
    wait_until(
        "the end of the operator's program",
        Duration::from_secs(2),
        || Ok(operator.try_wait()?.is_some()),
    )
    .unwrap();
}

/// Command lines of processes that contain the folder's name.
fn processes_with(dir: &str) -> Vec<String> {
    let entries = fs::read_dir("/proc").unwrap().flatten();
    let lines = entries.filter_map(|entry| {
        Some(
            String::from_utf8_lossy(&fs::read(entry.path().join("cmdline")).ok()?)
                .replace('\0', " "),
        )
    });
    lines.filter(|line| line.contains(dir)).collect()
}
