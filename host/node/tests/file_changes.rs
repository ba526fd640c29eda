//! What a change of a file runs into, in each shell.

use std::fs;
use std::os::unix::fs::{PermissionsExt, chown, symlink};
use std::process::Command;

use crate::common::{Node, SHELLS, code, done, fact, node, write};
use crate::odd_lines;
use arcus_contract::facts::{Fact, FileChange, Probe};
use arcus_node::{Change, Expect, NodeRequest};

/// Gives the shell after it a network of its own, with two addresses of a service.
const ADDRESSES: &str = "ip link set lo up; ip addr add 10.9.0.50/32 dev lo; ip addr add fd00::50/128 dev lo; exec \"$@\"";

/// A local node that has the addresses 10.9.0.50 and fd00::50.
async fn gateway(shell: &[&str]) -> Node {
    let network = ["unshare", "-n", "sh", "-c", ADDRESSES, "_"];
    node(&[&network[..], shell].concat()).await
}

async fn look(node: &Node, path: &str, whole: bool) -> FileChange {
    let probe = Probe::FileChange((path.to_owned(), whole));
    match fact(&node.look(NodeRequest::Probe(probe)).await) {
        Fact::FileChange(change) => change,
        other => panic!("{other:?}"),
    }
}

async fn provides(node: &Node, path: &str) -> Vec<String> {
    look(node, path, true).await.provides
}

/// Text of a file, and what it provides.
const FILES: [(&str, &[&str]); 12] = [
    ("", &[]),
    ("10.9.0.50/32 dev lo\n", &["10.9.0.50"]),
    ("    10.9.0.50", &["10.9.0.50"]),
    (
        "bind 10.9.0.50:443,[fd00::50]:443\n",
        &["10.9.0.50", "fd00::50"],
    ),
    (
        "virtual_server_group x { 10.9.0.50-60 80 }\n",
        &["10.9.0.50"],
    ),
    ("address=\"10.9.0.50\";\n", &["10.9.0.50"]),
    ("10.9.0.5 10.9.0.500 110.9.0.50 10.9.0.51 127.0.0.1\n", &[]),
    (
        "# 10.9.0.50\n  #10.9.0.50\n! 10.9.0.50\nx # 10.9.0.50\n",
        &[],
    ),
    ("include parts/*.conf\n", &["10.9.0.50"]),
    ("  include \"parts/one.conf\";\n", &["10.9.0.50"]),
    ("#include parts/one.conf\n", &[]),
    // Two files that include each other.
    ("include circle\n", &["fd00::50"]),
];

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_file_provides_the_addresses_that_it_names() {
    for shell in SHELLS {
        let node = gateway(shell).await;
        fs::create_dir(node.path("parts")).unwrap();
        fs::write(node.path("parts/one.conf"), "10.9.0.50\n").unwrap();
        fs::write(node.path("circle"), "fd00::50\ninclude circle\n").unwrap();
        let path = node.path("main conf");
        for (text, names) in FILES {
            fs::write(&path, text).unwrap();
            assert_eq!(provides(&node, &path).await, names, "{shell:?} {text:?}");
        }
        fs::write(&path, "10.9.0.50\n").unwrap();
        assert_eq!(look(&node, &path, false).await, FileChange::default());
        assert!(provides(&node, &node.path("none")).await.is_empty());
        assert!(provides(&node, &node.path("parts")).await.is_empty());
    }
}

/// Haproxy has port 8080 open, and 8081 for this machine only. BusyBox plays it, with the control group of its unit.
const HAPROXY: &str = "ip link set lo up
    for address in 0.0.0.0:8080 127.0.0.1:8081; do
      setpriv --pdeathsig KILL busybox httpd -f -p $address </dev/null >/dev/null 2>&1 &
      mount --bind /etc/cgroup /proc/$!/cgroup
      until ss -ltn | grep -q $address; do sleep 0.05; done
    done; true";

/// A file, its text, and what it provides while haproxy runs.
const WITH_PORTS: [(&str, &str, &[&str]); 7] = [
    ("haproxy/haproxy.cfg", "bind *:8080\n", &["8080/tcp"]),
    ("haproxy/haproxy.cfg", "listen 8080;\n", &["8080/tcp"]),
    ("haproxy/haproxy.cfg", "bind *:8081\nmaxconn 80800\n", &[]),
    ("haproxy/haproxy.cfg", "# bind *:8080\n", &[]),
    ("haproxy.cfg", "bind [::]:8080\n", &["8080/tcp"]),
    ("other/other.cfg", "server 10.9.0.9:8080\n", &[]),
    (
        "systemd/system/haproxy.service",
        "ExecStart=/usr/sbin/haproxy --port=8080\n",
        &["8080/tcp"],
    ),
];

/// A folder for `/etc`, and a local node that has it there after this command.
async fn with_etc(setup: &str, shell: &[&str]) -> (tempfile::TempDir, Node) {
    let etc = tempfile::tempdir().unwrap();
    // `awk` is a link to a link there.
    let copied = Command::new("cp")
        .args(["-a", "/etc/alternatives"])
        .arg(etc.path())
        .status();
    assert!(copied.unwrap().success());
    let mount = format!("mount --bind {} /etc", etc.path().display());
    let command = format!("{mount} && {setup} && exec \"$@\"");
    let alone = ["unshare", "-n", "-m", "sh", "-c", &command, "_"];
    (etc, node(&[&alone[..], shell].concat()).await)
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_file_provides_the_ports_that_it_opens() {
    for shell in SHELLS {
        let (etc, node) = with_etc(HAPROXY, shell).await;
        let group = "0::/system.slice/haproxy.service\n";
        fs::write(etc.path().join("cgroup"), group).unwrap();
        for (name, text, ports) in WITH_PORTS {
            let path = etc.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
            let found = provides(&node, &format!("/etc/{name}")).await;
            assert_eq!(found, ports, "{shell:?} {name} {text:?}");
        }
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn odd_lines_of_fstab_and_exports() {
    const IN_USE: &str = "mount -t tmpfs none /srv && mkdir /srv/data && mount -t tmpfs none /srv/data \
        && mount -t tmpfs none /var/lib && mkdir /var/lib/nfs && echo '/srv/data *(rw)' > /var/lib/nfs/etab";
    for shell in SHELLS {
        let (etc, node) = with_etc(IN_USE, shell).await;
        for (name, lines) in [("fstab", odd_lines::FSTAB), ("exports", odd_lines::EXPORTS)] {
            for (line, fields) in lines {
                fs::write(etc.path().join(name), format!("{line}\n")).unwrap();
                let found = provides(&node, &format!("/etc/{name}")).await;
                let is_named = fields.contains(&"/srv/data");
                assert_eq!(found == ["/srv/data"], is_named, "{shell:?} {line:?}");
            }
        }
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn what_arcus_wrote_provides_nothing_to_others() {
    for shell in SHELLS {
        let node = gateway(shell).await;
        let path = node.path("main.conf");
        let write = |part: bool| {
            let mut change = write(&path, "10.9.0.50\n", Expect::Any);
            if let Change::WriteFile { whole, .. } = &mut change {
                *whole = !part;
            }
            change
        };
        // Only a part of this file is from the plan.
        done(&node.change(write(true)).await);
        assert_eq!(provides(&node, &path).await, ["10.9.0.50"], "{shell:?}");
        done(&node.change(write(false)).await);
        assert!(provides(&node, &path).await.is_empty(), "{shell:?}");
        // Somebody has added something since.
        fs::write(&path, "10.9.0.50\nfd00::50\n").unwrap();
        assert_eq!(
            provides(&node, &path).await,
            ["10.9.0.50", "fd00::50"],
            "{shell:?}"
        );
    }
}

/// A local node with a mount namespace of its own, in which this command has run.
async fn with_mounts(command: &str, shell: &[&str]) -> Node {
    let command = format!("{command} && exec \"$@\"");
    let mounts = ["unshare", "-m", "sh", "-c", &command, "_"];
    node(&[&mounts[..], shell].concat()).await
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn read_only_files_have_an_obstacle() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    fs::create_dir(path("fixed")).unwrap();
    fs::write(path("fixed/file"), "").unwrap();
    fs::write(path("file"), "").unwrap();
    let fixed = path("fixed");
    let mount = format!("mount --bind {fixed} {fixed} && mount -o remount,bind,ro {fixed}");
    // BusyBox's `test` does not ask the kernel.
    for shell in SHELLS.iter().filter(|shell| shell[0] != "busybox") {
        let node = with_mounts(&mount, shell).await;
        let obstacle = async |name: &str| look(&node, &path(name), false).await.obstacle;
        let found = Some(format!("{fixed} is read-only or immutable"));
        for name in ["fixed/file", "fixed/new", "fixed/no/parent"] {
            assert_eq!(obstacle(name).await, found, "{shell:?} {name}");
        }
        for name in ["file", "new", "no/parent"] {
            assert_eq!(obstacle(name).await, None, "{shell:?} {name}");
        }
    }
}

/// Settings of cloud-init, and whether it writes `/etc/hosts` at each boot.
const CLOUD_INIT: [(&str, bool); 6] = [
    ("manage_etc_hosts: true", true),
    ("manage_etc_hosts: 'template'", true),
    ("manage_etc_hosts: localhost", false),
    ("manage_etc_hosts: true\nmanage_etc_hosts: false", false),
    ("# manage_etc_hosts: true", false),
    ("", false),
];

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_file_that_cloud_init_writes_has_a_template() {
    for shell in SHELLS {
        for (settings, expected) in CLOUD_INIT {
            let make = format!(
                "mount -t tmpfs none /etc && mount -t tmpfs none /run && mkdir -p /run/cloud-init /etc/cloud/templates \
                 && touch /run/cloud-init/result.json /etc/hosts /etc/debian_version /etc/cloud/templates/hosts.debian.tmpl \
                 && echo \"{settings}\" > /etc/cloud/cloud.cfg"
            );
            let node = with_mounts(&make, shell).await;
            let template = expected.then(|| "/etc/cloud/templates/hosts.debian.tmpl".to_owned());
            let found = look(&node, "/etc/hosts", false).await.template;
            assert_eq!(found, template, "{shell:?} {settings:?}");
            assert_eq!(look(&node, "/etc/other", false).await.template, None);
        }
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn changes_follow_links_that_only_root_can_change() {
    for shell in SHELLS {
        // Not below /tmp, where all users can create files.
        let folder = tempfile::tempdir_in("/root").unwrap();
        let path = |name: &str| folder.path().join(name);
        fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o755)).unwrap();
        for name in ["real", "real/deep", "theirs"] {
            fs::create_dir(path(name)).unwrap();
        }
        for (link, target) in [
            ("way", "real"),
            ("name", "real/file"),
            ("real/inner", "deep"),
            ("theirs/way", "/srv/real"),
            ("hop", "theirs/way"),
        ] {
            symlink(target, path(link)).unwrap();
        }
        chown(path("theirs"), Some(65534), None).unwrap();
        let mount = format!("mount --bind {} /srv", folder.path().display());
        let node = with_mounts(&mount, shell).await;
        for (name, real) in [("/srv/way/new", "real/new"), ("/srv/name", "real/file")] {
            let change = look(&node, name, false).await;
            assert!(change.obstacle.is_none() && change.link.is_some());
            done(&node.change(write(name, "new", Expect::Any)).await);
            assert_eq!(fs::read_to_string(path(real)).unwrap(), "new", "{shell:?}");
        }
        // Root in a container can make the first one, and another user the second one.
        for (name, link) in [
            ("/srv/real/inner/new", "/srv/real/inner"),
            ("/srv/hop/new", "/srv/theirs/way"),
        ] {
            let refused = node.change(write(name, "new", Expect::Any)).await;
            assert_eq!(code(&refused), "file.symlink", "{shell:?} {name}");
            let obstacle = look(&node, name, false).await.obstacle.unwrap();
            assert!(
                obstacle.starts_with(&format!("{link} is a symbolic link")),
                "{obstacle}"
            );
        }
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_mount_point_is_written_in_place() {
    for shell in SHELLS {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
        for name in ["source", "hosts"] {
            fs::write(path(name), name).unwrap();
        }
        let mount = format!("mount --bind {} {}", path("source"), path("hosts"));
        let node = with_mounts(&mount, shell).await;
        let planned = Expect::Digest(arcus_node::Hidden::from("source").sha256());
        done(&node.change(write(&path("hosts"), "new", planned)).await);
        assert_eq!(fs::read_to_string(path("source")).unwrap(), "new");
        assert_eq!(fs::read_to_string(path("hosts")).unwrap(), "hosts");
        let mode = fs::metadata(path("source")).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o640, "{shell:?}");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2);
    }
}
