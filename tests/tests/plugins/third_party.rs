//! A third-party plugin on real nodes: built with its author's commands, added and approved by an operator, applied,
//! verified and drilled. Also the plugin `network-routes`, without a platform.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{World, nodes_of, wait_until};
use arcus_tests::{Checkout, approved, bare, component, offline, outside, stage};
use serde_json::Value;

/// Time limit for an apply or a drill.
const LIMIT: Duration = Duration::from_secs(300);
/// Time limit for other commands, and until a node is back.
const SOON: Duration = Duration::from_secs(120);

/// A lab with the nodes of this cluster file.
fn lab(text: &str) -> Result<World> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(file.path(), text)?;
    bare(&nodes_of(file.path())?, |options| options)
}

/// Adds and approves a plugin as an operator does. Before the approval, `plan` must refuse.
fn admit(operator: &Checkout<'_>, name: &str, component: &Path) -> Result<()> {
    operator
        .run(&["plugin", "add", &component.display().to_string()], SOON)?
        .code(0)?;
    operator
        .run(&["plan"], SOON)?
        .code(7)?
        .says("plugin.not-approved")?
        .says(&format!("arcus plugin approve {name}"))?;
    operator
        .run(
            &["plugin", "approve", name, "--digest", &approved(component)?],
            SOON,
        )?
        .code(0)?;
    operator
        .run(&["plugin", "list"], SOON)?
        .code(0)?
        .says(name)?
        .says("approved, unsigned")
        .map(drop)
}

/// Waits until exactly these checks fail, written as `id@node`.
fn failing(operator: &Checkout<'_>, wanted: &[&str]) -> Result<()> {
    let mut found = Vec::new();
    let waited = wait_until(
        &format!("exactly these checks to fail: {wanted:?}"),
        SOON,
        || {
            found = operator.failing(SOON)?;
            found.sort();
            Ok(found == wanted)
        },
    );
    waited.map(drop).with_context(|| format!("{found:?} fail"))
}

/// Runs one drill, which must restore everything.
fn drilled(operator: &Checkout<'_>, id: &str) -> Result<Value> {
    let ended = operator.run(
        &["-o", "json", "drill", id, "--accept", "outage", "--yes"],
        LIMIT,
    )?;
    let report = ended.json()?;
    let drill = report["drills"]
        .as_array()
        .and_then(|drills| drills.first())
        .with_context(|| format!("no drill: {report:#}\n{}", ended.stderr))?;
    ensure!(
        drill["id"] == id && drill["recovered"] != false && drill["restored"] != false,
        "{report:#}"
    );
    ensure!(
        report["not_verified"] == serde_json::json!([]),
        "checks fail after the drill: {report:#}"
    );
    for watch in drill["watches"].as_array().into_iter().flatten() {
        eprintln!(
            "           {} {}: {} ms of at most {}, {} on the way back, from {}",
            drill["id"],
            watch["id"],
            watch["outage_ms"],
            watch["at_most_ms"],
            watch["fail_back_ms"],
            watch["vantage"]
        );
    }
    Ok(drill.clone())
}

const VXLAN: &str = "\
cluster: { name: tunnels, id: 5e0c1d64-8b7e-4d52-9a1b-6f0b9a3c2e71 }
ssh: { user: root, port: 22 }
nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage] }
  - { name: compute01, address: 10.99.0.21, roles: [compute] }
  - { name: compute02, address: 10.99.0.22, roles: [compute] }
network: { use: routes, routes: { masquerade: false } }
preflight: { relax: [cpu, memory, disk-size, time-sync] }
";

#[test]
#[ignore = "needs root and time: cargo xtask test --long plugins"]
fn routes_connect_pods() -> Result<()> {
    let world = lab(VXLAN)?;
    let operator = Checkout::from_text(&world, VXLAN)?;
    let mesh = Mesh {
        world: &world,
        operator: &operator,
    };
    stage("a platform with its own network is refused", || {
        mesh.refused_by_the_platform()
    })?;
    stage("apply and verify", || mesh.applied())?;
    stage(
        "pods of different nodes exchange packets up to the MTU",
        || mesh.pods(),
    )?;
    stage(
        "verify finds removed routes and tunnels, and apply restores them",
        || mesh.restored(),
    )?;
    stage("drills isolate and stop a node", || mesh.drilled())?;
    stage("a node has its tunnels again after a power loss", || {
        mesh.power_loss()
    })?;
    world.stop()
}

struct Mesh<'w> {
    world: &'w World,
    operator: &'w Checkout<'w>,
}

impl Mesh<'_> {
    fn sh(&self, node: &str, line: &str) -> Result<String> {
        self.world.node(node)?.sh(line)
    }

    fn refused_by_the_platform(&self) -> Result<()> {
        let text = self.operator.text()?;
        self.operator.write(&format!(
            "{text}platform: {{ use: rainbond-5, rainbond-5: {{ version: \"5.1\" }} }}\n"
        ))?;
        let refused = self.operator.run(&["validate"], SOON).and_then(|ended| {
            ended
                .code(3)?
                .says("rainbond.network")?
                .says("routes cannot run beside it")
        });
        self.operator.write(&text)?;
        refused.map(drop)
    }

    fn applied(&self) -> Result<()> {
        self.operator.converged(&[], LIMIT)?;
        let made = self.sh("compute01", "ip -d -o link show arcus-vxlan; bridge fdb show dev arcus-vxlan; ip route show dev arcus-vxlan")?;
        for words in [
            "vxlan id 76 local 10.99.0.21",
            "mtu 1450",
            "02:76:0a:63:00:16 dst 10.99.0.22 self permanent",
            "10.244.22.0/24 via 10.244.22.0 proto 76 onlink",
        ] {
            ensure!(made.contains(words), "{words:?} is not in\n{made}");
        }
        // Packets go only to their node: nothing is flooded, and no address is learned.
        ensure!(
            !made.contains("00:00:00:00:00:00") && made.contains("nolearning"),
            "{made}"
        );
        Ok(())
    }

    /// Creates a pod with the CNI programs that the plugin configured, and returns its address.
    fn pod(&self, node: &str, number: u32) -> Result<String> {
        let line = format!(
            "set -e
             [ -x /usr/lib/cni/bridge ] || dpkg-deb --fsys-tarfile /srv/repo/containernetworking-plugins_*.deb | tar -x -C / ./usr/lib/cni/bridge ./usr/lib/cni/host-local
             ip netns add pod{number}
             python3 -c 'import json; list = json.load(open(\"/etc/cni/net.d/10-arcus-vxlan.conflist\")); print(json.dumps(dict(list[\"plugins\"][0], name=list[\"name\"], cniVersion=list[\"cniVersion\"])))' |
               CNI_COMMAND=ADD CNI_CONTAINERID={node}-{number} CNI_NETNS=/run/netns/pod{number} CNI_IFNAME=eth0 CNI_PATH=/usr/lib/cni /usr/lib/cni/bridge"
        );
        let said: Value = serde_json::from_str(&self.sh(node, &line)?)?;
        let address = said["ips"][0]["address"]
            .as_str()
            .and_then(|address| address.split('/').next())
            .with_context(|| format!("no address: {said:#}"))?;
        Ok(address.to_owned())
    }

    fn pods(&self) -> Result<()> {
        let (one, other) = (self.pod("compute01", 1)?, self.pod("compute02", 1)?);
        ensure!(
            one.starts_with("10.244.21.") && other.starts_with("10.244.22."),
            "{one}, {other}"
        );
        for (from, to) in [("compute01", &other), ("compute02", &one)] {
            // 1422 bytes of data and 28 bytes of headers.
            self.sh(
                from,
                &format!("ip netns exec pod1 ping -n -c 2 -W 3 -M do -s 1422 {to}"),
            )?;
            let refused = self.sh(
                from,
                &format!("ip netns exec pod1 ping -n -c 1 -W 3 -M do -s 1423 {to} 2>&1 || true"),
            )?;
            ensure!(
                refused.to_lowercase().contains("message too long") && refused.contains("1450"),
                "{refused}"
            );
        }
        // The packets must pass the tunnel, with the pods' own addresses.
        let wrapped = self.sh(
            "compute02",
            &format!("timeout 20 python3 -c 'import socket; s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x0800)); s.bind((\"eth0\", 0)); s.settimeout(15)
while True:
    p = s.recv(2000)
    if p[23] == 17 and p[36:38] == (4789).to_bytes(2, \"big\") and p[62:64] == b\"\\x08\\x00\":
        print(int.from_bytes(p[46:49], \"big\"), socket.inet_ntoa(p[76:80]), socket.inet_ntoa(p[80:84])); break' & sleep 1; ip netns exec pod1 ping -n -c 3 -W 3 {one} > /dev/null; wait $!"),
        )?;
        ensure!(
            wrapped.trim() == format!("76 {one} {other}")
                || wrapped.trim() == format!("76 {other} {one}"),
            "packets in the tunnel: {wrapped}"
        );
        let verified = self.operator.json(&["verify"], 0, LIMIT)?;
        let proven = verified["checks"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|check| check["id"] == "pods" && check["result"] == "passed")
            .count();
        ensure!(
            proven == 3,
            "the pod checks pass on {proven} nodes: {verified:#}"
        );
        Ok(())
    }

    fn restored(&self) -> Result<()> {
        self.sh("compute01", "ip route del 10.244.22.0/24 && bridge fdb del 02:76:0a:63:00:0b dev arcus-vxlan dst 10.99.0.11")?;
        self.sh("manage01", "ip link del arcus-vxlan")?;
        failing(
            self.operator,
            &[
                "mesh@compute01",
                "mesh@manage01",
                "packets@compute01",
                "packets@compute02",
                "packets@manage01",
                "pods@compute01",
                "pods@compute02",
                "pods@manage01",
            ],
        )?;
        self.operator.converged(&[], LIMIT)
    }

    fn drilled(&self) -> Result<()> {
        let isolated = drilled(self.operator, "network-isolate")?;
        ensure!(isolated["fault"] == "isolate", "{isolated:#}");
        drilled(self.operator, "network-stop").map(drop)
    }

    fn power_loss(&self) -> Result<()> {
        let node = self.world.node("compute01")?;
        node.power_off()?;
        node.power_on()?;
        let mine = || {
            Ok(self
                .sh(
                    "compute01",
                    "ip -o link show arcus-vxlan && systemctl is-active arcus-vxlan",
                )
                .is_ok())
        };
        wait_until("the tunnels after a reboot", SOON, mine)?;
        let pod = self.pod("compute01", 2)?;
        // The restarted node has a new MAC address, which the others must learn.
        let answers = || {
            Ok(self
                .sh(
                    "compute02",
                    &format!("ip netns exec pod1 ping -n -c 2 -W 3 -M do -s 1422 {pod}"),
                )
                .is_ok())
        };
        wait_until("its new pod", SOON, answers)?;
        self.operator.converged(&[], LIMIT)
    }
}

const STORAGE: &str = "\
cluster: { name: moose, id: 8c1f3b7e-2d64-4a0b-9e58-7a3c5d9b1f42 }
ssh: { user: root, port: 22 }
nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage] }
  - { name: compute01, address: 10.99.0.21, roles: [compute] }
  - { name: storage01, address: 10.99.0.31, roles: [storage] }
  - { name: storage02, address: 10.99.0.32, roles: [storage] }
  - { name: storage03, address: 10.99.0.33, roles: [storage] }
platform: { use: shelf, shelf: { users: [node.service] } }
plugins: { platform-shelf: ./shelf.wasm }
preflight: { relax: [cpu, memory, disk-size, time-sync] }
";
const GLUSTER: &str = "glusterfs: { volume: data, brick: /data/brick, arbiter: storage03 }";

fn with_storage(storage: &str) -> String {
    format!("{STORAGE}storage: {{ {storage} }}\n")
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long plugins"]
fn third_party_storage_provides_the_shared_directory() -> Result<()> {
    on_moosefs_nodes(|moose, moosefs| {
        let operator = moose.operator;
        stage(
            "select the plugin in the cluster file and approve it",
            || {
                operator.run(&["validate"], SOON)?.code(0)?;
                operator.replace(&format!("use: glusterfs, {GLUSTER}"), "use: moosefs")?;
                admit(operator, "storage-moosefs", moosefs)
            },
        )?;
        stage("apply and verify", || moose.applied())?;
        stage("every file has two copies", || moose.copies())?;
        stage("isolate a storage node while a client writes", || {
            moose.drilled()
        })?;
        stage("clients wait for the master during a power loss", || {
            moose.without_master()
        })?;
        stage("another storage in the cluster file is refused", || {
            moose.not_covered()
        })?;
        stage(
            "a reset removes it, and the next apply, from a bundle, finds the files",
            || {
                let before = moose.sh("compute01", "sha256sum /grdata/one")?;
                operator
                    .run(&["reset", "--yes", "--accept", "data-loss:moose"], LIMIT)?
                    .code(0)?;
                for node in moose.world.nodes() {
                    node.sh("! pgrep mfs && ! command -v mfsmaster && ! grep moosefs /etc/fstab")?;
                }
                let approve = |name: &str, file: &Path| {
                    Ok::<_, anyhow::Error>(format!(
                        "./arcus plugin approve {name} --digest {}",
                        approved(file)?
                    ))
                };
                let script = [
                    approve("platform-shelf", &operator.folder().join("shelf.wasm"))?,
                    approve("storage-moosefs", moosefs)?,
                    "./arcus bundle create".into(),
                ];
                offline::bundle(
                    &moose.world.node("manage01")?,
                    operator,
                    &script.join(" && "),
                )?;
                moose
                    .world
                    .nodes()
                    .iter()
                    .try_for_each(offline::disconnect)?;
                operator.converged(&["--bundle", "cluster.bundle"], LIMIT)?;
                let is_back = || {
                    Ok(moose
                        .sh("compute01", "timeout 10 sha256sum /grdata/one")
                        .is_ok_and(|it| it == before))
                };
                wait_until("the old file", SOON, is_back).map(drop)
            },
        )
    })
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long plugins"]
fn migrates_from_glusterfs_to_third_party_storage() -> Result<()> {
    on_moosefs_nodes(|moose, moosefs| {
        let operator = moose.operator;
        stage(
            "set up a cluster with GlusterFS, files and a writer",
            || moose.on_glusterfs(),
        )?;
        stage("select the new storage and approve its plugin", || {
            operator.write(&with_storage(&format!(
                "use: moosefs, migrating-from: glusterfs, {GLUSTER}"
            )))?;
            admit(operator, "storage-moosefs", moosefs)?;
            let ended = operator
                .run(&["apply", "--yes"], LIMIT)?
                .says("migrate.pending")?
                .says("arcus migrate start")?;
            ensure!(!ended.status.success(), "apply migrated the storage");
            Ok(())
        })?;
        stage("migrate without data loss", || moose.moved())?;
        stage(
            "remove the old storage from the cluster file, apply and verify",
            || {
                operator.write(&with_storage("use: moosefs"))?;
                operator.converged(&[], LIMIT)
            },
        )
    })
}

/// Runs `play` on nodes for a shared directory on GlusterFS, with the component of the plugin for MooseFS.
fn on_moosefs_nodes(play: impl FnOnce(&Moose<'_>, &Path) -> Result<()>) -> Result<()> {
    let (moosefs, shelf) = (
        outside("storage-moosefs")?,
        component("tests/shelf-plugin")?,
    );
    let text = with_storage(&format!("use: glusterfs, {GLUSTER}"));
    let world = lab(&text)?;
    let operator = Checkout::from_text(&world, &text)?;
    operator.approve("platform-shelf", &shelf)?;
    let moose = Moose {
        world: &world,
        operator: &operator,
    };
    play(&moose, &moosefs)?;
    world.stop()
}

struct Moose<'w> {
    world: &'w World,
    operator: &'w Checkout<'w>,
}

impl Moose<'_> {
    fn sh(&self, node: &str, line: &str) -> Result<String> {
        self.world.node(node)?.sh(line)
    }

    fn applied(&self) -> Result<()> {
        self.operator.converged(&[], LIMIT)?;
        let mounted = self.sh("compute01", "grep ' /grdata ' /proc/mounts")?;
        ensure!(
            mounted.starts_with("10.99.0.31:9421:/ /grdata fuse.moosefs "),
            "{mounted}"
        );
        Ok(())
    }

    fn copies(&self) -> Result<()> {
        self.sh(
            "manage01",
            "dd if=/dev/urandom of=/grdata/one bs=1M count=8 conv=fsync 2> /dev/null",
        )?;
        let info = self.sh("compute01", "mfsfileinfo /grdata/one")?;
        let places = info
            .lines()
            .filter(|line| line.contains("status:VALID"))
            .count();
        ensure!(places == 2, "{info}");
        // MooseFS must refuse machines that the platform does not need.
        let stranger = self.sh("storage02", "apt-get -qq -y --no-install-recommends install moosefs-client > /dev/null 2>&1; mkdir -p /mnt/x; mount -t moosefs 10.99.0.31:9421:/ /mnt/x 2>&1 || echo refused")?;
        ensure!(
            stranger.contains("refused"),
            "a machine outside the cluster mounted it: {stranger}"
        );
        Ok(())
    }

    fn drilled(&self) -> Result<()> {
        let drill = drilled(self.operator, "storage-isolate")?;
        ensure!(drill["fault"] == "isolate", "{drill:#}");
        self.operator.converged(&[], LIMIT)
    }

    /// Writes must wait for the master, without data loss and without files below the mount point.
    fn without_master(&self) -> Result<()> {
        let before = self.sh("compute01", "sha256sum /grdata/one")?;
        let master = self.world.node("storage01")?;
        master.power_off()?;
        self.sh("compute01", "systemd-run -q --unit=late sh -c 'echo late > /grdata/late && sync /grdata/late'; sleep 3; systemctl is-active late")?;
        master.power_on()?;
        let mut last = String::new();
        let waited = wait_until("the directory", SOON, || {
            last = self.sh(
                "compute01",
                "timeout -s KILL 10 sh -c 'sha256sum /grdata/one; cat /grdata/late' 2>&1 || true",
            )?;
            Ok(last == format!("{before}late\n"))
        });
        waited.with_context(|| {
            let state = self.sh("storage01", "systemctl --no-pager -n 15 status moosefs-master moosefs-chunkserver 2>&1; ls -l /var/lib/mfs; true");
            format!("{last}\n{}", state.unwrap_or_else(|error| error.to_string()))
        })?;
        self.operator.converged(&[], LIMIT)
    }

    fn not_covered(&self) -> Result<()> {
        let text = self.operator.text()?;
        self.operator
            .write(&with_storage(&format!("use: glusterfs, {GLUSTER}")))?;
        let refused = self.operator.run(&["plan"], SOON).and_then(|ended| {
            ended
                .code(3)?
                .says("gluster.other-mounted")?
                .says("arcus migrate")
        });
        self.operator.write(&text)?;
        refused.map(drop)
    }

    fn on_glusterfs(&self) -> Result<()> {
        self.operator
            .run(&["apply", "--yes", "--no-verify"], LIMIT)?
            .code(0)?;
        let odd = "import os, random
os.chdir('/grdata')
for n in range(200):
    d, f = divmod(n, 50)
    if f == 0: os.makedirs(f'tenant/{d}')
    open(f'tenant/{d}/{f}', 'wb').write(os.urandom(f * 300))
open(b'new\\nline', 'w').write('x'); open(b'\\377\\376', 'w').write('x')
os.link('tenant/1/1', 'hard'); os.symlink('hard', 'soft'); open('sparse', 'w').truncate(8 << 20)
os.utime('tenant/1/4', ns=(10**18 + 123456789, 10**18 + 123456789))
os.setxattr('tenant/1/2', 'user.a', b'b'); os.chown('tenant/1/3', 1234, 4321)";
        self.sh(
            "manage01",
            &format!("cat > /root/odd.py <<'Y'\n{odd}\nY\npython3 /root/odd.py"),
        )?;
        let writer = r#"cat > /usr/local/bin/writer <<'Y'
#!/bin/sh
n=$(tail -n 1 /grdata/log 2>/dev/null); n=${n:-0}
while n=$((n + 1)); do echo "$n" >> /grdata/log && sync /grdata/log && echo "$n" > /run/written || exit 1; sleep 0.3; done
Y
chmod 755 /usr/local/bin/writer
printf '[Service]\nExecStart=/usr/local/bin/writer\nRestart=always\nRestartSec=1\n[Install]\nWantedBy=multi-user.target\n' > /etc/systemd/system/node.service
systemctl daemon-reload && systemctl enable -q --now node.service"#;
        self.sh("compute01", writer).map(drop)
    }

    /// A digest of all files that the writer does not change, with their metadata.
    fn digest(&self) -> Result<String> {
        let line = "cd /grdata && { find . -path ./.trashcan -prune -o ! -name log ! -path . -printf '%y %m %U %G %p %l\\n' | sort; find . -path ./.trashcan -prune -o -type f ! -name log -print0 | sort -z | xargs -0 sha256sum; getfattr -n user.a --only-values tenant/1/2; stat -c %Y tenant/1/4; stat -c %h hard; } | sha256sum";
        self.sh("manage01", line)
    }

    fn moved(&self) -> Result<()> {
        let before = self.digest()?;
        self.operator
            .run(&["migrate", "start", "--yes", "--accept", "outage"], LIMIT)?
            .code(0)?;
        ensure!(self.digest()? == before, "the copied files differ");
        self.operator
            .run(&["migrate", "confirm", "--yes"], LIMIT)?
            .code(0)?;
        let whole = "sleep 2; awk '$1 != NR { print \"line \" NR \" is \" $1; exit 1 }' /grdata/log && [ \"$(wc -l < /grdata/log)\" -ge \"$(cat /run/written)\" ] && systemctl is-active node.service";
        self.sh("compute01", whole).context("lines were lost")?;
        let mounted = self.sh("compute01", "grep ' /grdata ' /proc/mounts")?;
        ensure!(
            mounted.starts_with("10.99.0.31:9421:/ /grdata fuse.moosefs "),
            "{mounted}"
        );
        Ok(())
    }
}
