//! Conflicts that Arcus finds on nodes.

use std::fs;

use anyhow::{Context, Result, ensure};
use arcus_lab::World;
use arcus_tests::{Allowed, Checkout, Picture, Scenes, component};
use serde_json::Value;

use super::files::{GATEWAY, MOUNTED, STORAGE, shared};
use super::{LIMIT, errors, has_error, no_node_changed, nothing_changed, runs};

/// Runs all scenes. The last ones install packages.
pub fn play(world: &World, scenes: &mut Scenes) {
    scenes.play("an address outside the gateways' network", || {
        outside(world)
    });
    scenes.play("an address that another machine has", || taken(world));
    scenes.play("a virtual router id that another machine uses", || {
        vrid(world)
    });
    scenes.play("an fstab entry for other storage", || fstab(world));
    scenes.play("an apply continues on the nodes without a conflict", || {
        other_nodes_continue(world)
    });
    scenes.play("a disk that was a brick of another volume", || {
        old_brick(world)
    });
    scenes.play("a file that changed since the plan", || changed_file(world));
    scenes.play("a cluster file that changed since the plan", || {
        changed_cluster(world)
    });
    scenes.play("a new machine that fails a check", || fails_a_check(world));
    scenes.play("a node with a full disk", || no_space(world, "four"));
    scenes.play("a manager with a full disk", || no_space(world, "one"));
    scenes.play("a package that is in no repository", || no_package(world));
    scenes.play("a volume of this name with other bricks", || {
        other_volume(world)
    });
}

/// Runs an apply that must end with this exit code, and returns its output.
fn apply(checkout: &Checkout<'_>, code: i32) -> Result<Value> {
    checkout
        .run(&["-o", "json", "apply", "--yes", "--no-verify"], LIMIT)?
        .code(code)?
        .json()
}

/// Plan and apply must report the same error and change nothing.
fn refused(
    world: &World,
    checkout: &Checkout<'_>,
    code: &str,
    node: &str,
    words: &[&str],
) -> Result<()> {
    let before = Picture::of_files(world)?;
    has_error(
        &checkout.json(&["plan"], 3, LIMIT)?,
        code,
        Some(node),
        words,
    )?;
    has_error(&apply(checkout, 3)?, code, Some(node), words)?;
    nothing_changed(world, checkout, &before, &[])
}

/// The plan must report a conflict on one node, and still have the steps of the others. Nothing is applied.
fn blocked(
    world: &World,
    checkout: &Checkout<'_>,
    code: &str,
    node: &str,
    words: &[&str],
) -> Result<()> {
    let before = Picture::of_files(world)?;
    let plan = checkout.json(&["plan"], 3, LIMIT)?;
    has_error(&plan, code, Some(node), words)?;
    let steps = plan["steps"].as_array().context("no steps")?;
    ensure!(
        steps.iter().any(|step| step["node"] != node),
        "the conflict on {node} blocks all nodes: {plan:#}"
    );
    // On the other nodes, it is no error.
    let dry_run = &["apply", "--dry-run", "--yes", "--limit", "four"];
    checkout.json(dry_run, 0, LIMIT)?;
    nothing_changed(world, checkout, &before, &[])
}

fn outside(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, &GATEWAY.replace("10.97.0.100", "10.96.0.100"))?;
    refused(
        world,
        &checkout,
        "vip.outside-subnet",
        "one",
        &["10.96.0.100"],
    )?;
    let plan = checkout.json(&["plan"], 3, LIMIT)?;
    has_error(&plan, "vip.outside-subnet", Some("two"), &["10.96.0.100"])?;
    for error in errors(&plan) {
        ensure!(
            error["pointer"] == "/gateway/keepalived/vip" && error["span"]["line"].is_u64(),
            "no location in the cluster file: {error}"
        );
    }
    checkout
        .run(&["plan"], LIMIT)?
        .code(3)?
        .says("─────")
        .map(drop)
}

fn taken(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, GATEWAY)?;
    for stranger in ["five", "three"] {
        let node = world.node(stranger)?;
        let mac = node.sh("cat /sys/class/net/eth0/address")?;
        node.sh("ip addr add 10.97.0.100/24 dev eth0")?;
        let result = refused(
            world,
            &checkout,
            "vip.taken",
            "one",
            &["10.97.0.100", mac.trim()],
        );
        node.sh("ip addr del 10.97.0.100/24 dev eth0")?;
        result.with_context(|| format!("held by {stranger}"))?;
    }
    Ok(())
}

const OTHER: &str = "vrrp_instance other {\n  state MASTER\n  interface eth0\n  virtual_router_id 77\n  priority 200\n  advert_int 1\n  \
                     virtual_ipaddress {\n    10.97.0.200/24\n  }\n}\n";

fn vrid(world: &World) -> Result<()> {
    let five = world.node("five")?;
    five.sh("apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq -y install keepalived >/dev/null 2>&1")?;
    five.sh(&format!(
        "printf '{}' >/etc/keepalived/keepalived.conf && systemctl restart keepalived",
        OTHER.replace('\n', "\\n")
    ))?;
    arcus_lab::wait_until("the other machine to hold its address", LIMIT, || {
        Ok(five.sh("ip -4 addr show eth0")?.contains("10.97.0.200"))
    })?;
    let result = (|| {
        let with = Checkout::from_text(world, &GATEWAY.replace("vip: ", "vrid: 77, vip: "))?;
        refused(
            world,
            &with,
            "vrid.in-use",
            "one",
            &["10.97.0.15", "77", "priority 200"],
        )?;
        // Without a configured id, Arcus finds a free one.
        let without = Checkout::from_text(world, GATEWAY)?;
        let plan = without.json(&["plan"], 0, LIMIT)?;
        let shown = plan.to_string();
        ensure!(
            shown.contains("virtual_router_id") && !shown.contains("virtual_router_id 77"),
            "{plan:#}"
        );
        Ok(())
    })();
    five.sh("systemctl stop keepalived")?;
    result
}

fn fstab(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, &shared())?;
    let two = world.node("two")?;
    // systemd reads `/grdata/` as `/grdata`, and uses the first of two lines.
    let old = "10.97.0.9:/old /grdata/ nfs defaults,noauto 0 0";
    let new = "10.97.0.13:/data /grdata glusterfs defaults,noauto 0 0";
    for lines in [vec![old], vec![old, new]] {
        two.sh(&format!(
            "printf '%s\\n' '{}' >>/etc/fstab",
            lines.join("' '")
        ))?;
        let result = blocked(
            world,
            &checkout,
            "gluster.other-in-fstab",
            "two",
            &["/grdata", "fstab", "10.97.0.9:/old", "nfs"],
        );
        two.sh("sed -i '\\,/grdata,d' /etc/fstab")?;
        result?;
    }
    // A unit of the operator comes before fstab.
    let unit = "/etc/systemd/system/grdata.mount";
    two.sh(&format!(
        "printf '[Mount]\\nWhat=10.97.0.9:/old\\nWhere=/grdata\\nType=nfs\\n' >{unit}"
    ))?;
    let result = blocked(
        world,
        &checkout,
        "mount.at-boot",
        "two",
        &[unit, "10.97.0.9:/old"],
    );
    two.sh(&format!("rm {unit}"))?;
    result?;
    // Files that a mount would hide are a conflict too.
    two.sh("mkdir /grdata && echo precious >/grdata/file")?;
    let result = blocked(
        world,
        &checkout,
        "mount.foreign",
        "two",
        &["/grdata", "has files"],
    );
    two.sh("rm -r /grdata")?;
    result
}

/// One node has other storage than the file says. The others are applied, and this one when it is corrected.
fn other_nodes_continue(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, MOUNTED)?;
    checkout.approve("platform-shelf", &component("tests/shelf-plugin")?)?;
    let names = ["one", "two", "three"];
    let mount = |name: &str, share: &str| {
        let source = format!("10.97.0.9:/{share}");
        let mount = format!("mkdir -p /grdata && mount -t ramfs {source} /grdata");
        world.node(name)?.sh(&mount)
    };
    // The platform writes this file once the shared directory is mounted.
    let begun = || -> Result<Vec<&str>> {
        let mut begun = Vec::new();
        for name in names {
            let has_file = "[ ! -e /etc/shelf ] || echo yes";
            if !world.node(name)?.sh(has_file)?.is_empty() {
                begun.push(name);
            }
        }
        Ok(begun)
    };
    let result = (|| {
        for (name, share) in names.into_iter().zip(["srv", "old", "srv"]) {
            mount(name, share)?;
        }
        let conflict = "existing.other-mounted";
        let applied = apply(&checkout, 3)?;
        has_error(&applied, conflict, Some("two"), &["10.97.0.9:/old"])?;
        ensure!(
            errors(&applied).len() == 1,
            "other nodes have errors too: {:#}",
            applied["error"]
        );
        ensure!(begun()? == ["one", "three"], "applied on {:?}", begun()?);
        world.node("two")?.sh("umount /grdata")?;
        mount("two", "srv")?;
        apply(&checkout, 0)?;
        ensure!(begun()? == names, "applied on {:?}", begun()?);
        checkout.nothing_is_left("corrected and applied", LIMIT)
    })();
    for name in names {
        let clean = "umount /grdata; rmdir /grdata; rm -f /etc/shelf";
        world.node(name)?.sh(clean)?;
    }
    result
}

fn old_brick(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, STORAGE)?;
    let three = world.node("three")?;
    let mark = "trusted.glusterfs.volume-id";
    three.sh(&format!(
        "setfattr -n {mark} -v 0x11112222333344445555666677778888 /data"
    ))?;
    let result = refused(
        world,
        &checkout,
        "gluster.marked",
        "three",
        &["/data", "the mark of another GlusterFS volume"],
    );
    three.sh(&format!("setfattr -x {mark} /data"))?;
    result
}

/// A saved plan that no longer matches is refused with exit code 2.
fn other_plan(world: &World, checkout: &Checkout<'_>, words: &str) -> Result<()> {
    let before = Picture::of_files(world)?;
    let ended = checkout
        .run(&["-o", "json", "apply", "saved.json", "--no-verify"], LIMIT)?
        .code(2)?;
    has_error(
        &ended.json()?,
        "apply.other-plan",
        None,
        &["nothing was applied"],
    )?;
    ensure!(
        ended.stderr.contains(words),
        "the difference is not shown ({words:?}):\n{}",
        ended.stderr
    );
    nothing_changed(world, checkout, &before, &[])
}

fn changed_file(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, GATEWAY)?;
    let two = world.node("two")?;
    two.sh("mkdir /etc/keepalived && echo '# first' >/etc/keepalived/keepalived.conf")?;
    checkout
        .run(&["plan", "--out", "saved.json"], LIMIT)?
        .code(0)?;
    two.sh("echo '# mine' >/etc/keepalived/keepalived.conf")?;
    let result = other_plan(world, &checkout, "configure:two on two");
    two.sh("echo '# first' >/etc/keepalived/keepalived.conf")?;
    result?;
    // With the original file, the saved plan matches again.
    let saved: Value = serde_json::from_slice(&fs::read(checkout.folder().join("saved.json"))?)?;
    let now = checkout.json(&["plan"], 0, LIMIT)?;
    ensure!(
        saved["digest"] == now["digest"],
        "the same plan has another digest"
    );
    two.sh("rm -r /etc/keepalived").map(drop)
}

fn changed_cluster(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, GATEWAY)?;
    checkout
        .run(&["plan", "--out", "saved.json"], LIMIT)?
        .code(0)?;
    checkout.replace("10.97.0.100", "10.97.0.101")?;
    other_plan(world, &checkout, "configure:one on one")?;
    // The plan of another cluster is refused.
    checkout.replace("2a7c9d0e-51c4", "2a7c9d0e-51c5")?;
    let before = Picture::of_files(world)?;
    let other = checkout
        .run(&["-o", "json", "apply", "saved.json", "--no-verify"], LIMIT)?
        .code(3)?
        .json()?;
    has_error(&other, "saved.other-cluster", None, &["another cluster"])?;
    nothing_changed(world, &checkout, &before, &[])
}

/// Arcus's own files on nodes after its first change.
const OWN: [Allowed; 5] = [
    Allowed {
        what: "file /var/lib/arcus",
        why: "lock and fencing token",
    },
    Allowed {
        what: "file /var/lib/arcus/*",
        why: "directory of this cluster",
    },
    Allowed {
        what: "file /var/lib/arcus/*/*",
        why: "fencing token and guard",
    },
    Allowed {
        what: "file /var/lib/arcus/*/*/*",
        why: "records of runs",
    },
    Allowed {
        what: "file /var/lib",
        why: "contains the directory",
    },
];

/// Not even the lock is taken.
fn fails_a_check(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, STORAGE)?;
    let four = world.node("four")?;
    let before = Picture::of_files(world)?;
    four.fill_disk(false)?;
    let refused = apply(&checkout, 3);
    four.free_disk(false)?;
    has_error(&refused?, "apply.preflight", None, &["disk-free"])?;
    nothing_changed(world, &checkout, &before, &[])
}

fn no_space(world: &World, full: &str) -> Result<()> {
    let checkout = Checkout::from_text(world, STORAGE)?;
    let node = world.node(full)?;
    let before = Picture::of_files(world)?;
    node.fill_disk(false)?;
    let result = (|| {
        let words = ["-o", "json", "apply", "--yes", "--no-preflight"];
        has_error(
            &checkout.run(&words, LIMIT)?.code(3)?.json()?,
            "node.no-space",
            Some(full),
            &["no space left on"],
        )?;
        no_node_changed(world, &before, &OWN)?;
        // Read-only commands need no disk space, and report the full disk.
        let preflight = checkout.json(&["preflight"], 3, LIMIT)?;
        let checks = preflight["checks"].as_array().context("no checks")?;
        let failed: Vec<_> = checks
            .iter()
            .filter(|check| check["result"] == "failed")
            .map(|check| (&check["node"], &check["id"]))
            .collect();
        ensure!(
            failed
                .iter()
                .any(|(node, id)| *node == full && *id == "disk-free"),
            "{failed:?}"
        );
        Ok(())
    })();
    node.free_disk(false)?;
    result?;
    checkout.run(&["preflight"], LIMIT)?.code(0).map(drop)
}

fn no_package(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, STORAGE)?;
    let four = world.node("four")?;
    four.sh("mv /etc/apt/sources.list /root/ && apt-get -qq update")?;
    let before = Picture::of_files(world)?;
    let result = apply(&checkout, 1);
    four.sh("mv /root/sources.list /etc/apt/ && apt-get -qq update")?;
    let error = errors(&result?)
        .first()
        .copied()
        .cloned()
        .context("no error")?;
    ensure!(
        error["code"] == "package.not-found"
            && error["node"] == "four"
            && error["step"] == "install:four",
        "{error:#}"
    );
    ensure!(
        error["message"]
            .as_str()
            .is_some_and(|text| text.contains("glusterfs-server")),
        "{error:#}"
    );
    ensure!(
        error["message"]
            .as_str()
            .is_some_and(|text| text.contains("nothing was changed")),
        "{error:#}"
    );
    ensure!(
        error["help"].as_str().is_some_and(|help| !help.is_empty()),
        "the help is missing: {error:#}"
    );
    // No node has got its package.
    let found: Vec<String> = before
        .differences(&Picture::of_files(world)?)
        .iter()
        .map(ToString::to_string)
        .collect();
    ensure!(
        !found.iter().any(|one| one.contains("gluster")),
        "{}",
        found.join("\n")
    );
    ensure!(runs(&checkout) == 1, "the run is not in the journal");
    Ok(())
}

fn other_volume(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, STORAGE)?;
    let (three, four) = (world.node("three")?, world.node("four")?);
    for node in [&three, &four] {
        node.sh("DEBIAN_FRONTEND=noninteractive apt-get -qq -y install glusterfs-server >/dev/null 2>&1; systemctl start glusterd")?;
    }
    // As if one were a clone of the other. The first by name keeps its UUID.
    four.sh("gluster --mode=script system:: uuid get")?;
    let info = four.sh("cat /var/lib/glusterd/glusterd.info")?;
    three.sh(&format!(
        "systemctl stop glusterd && printf '{}\\n' >/var/lib/glusterd/glusterd.info && systemctl start glusterd",
        info.trim().replace('\n', "\\n")
    ))?;
    let plan = checkout.json(&["plan"], 0, LIMIT)?.to_string();
    ensure!(plan.contains("new-id:three"), "{plan}");
    three.sh("gluster --mode=script system:: uuid reset")?;
    four.sh("gluster --mode=script peer probe 10.97.0.13")?;
    arcus_lab::wait_until("a pool of two nodes", LIMIT, || {
        Ok(four
            .sh("gluster peer status")?
            .contains("Peer in Cluster (Connected)"))
    })?;
    four.sh("gluster --mode=script volume create data replica 2 10.97.0.13:/data/old 10.97.0.14:/data/old")?;
    let words = ["the volume data exists", "/data/brick", "/data/old"];
    let before = four.sh("gluster volume info")?;
    has_error(
        &checkout.json(&["plan"], 3, LIMIT)?,
        "gluster.volume-differs",
        None,
        &words,
    )?;
    has_error(
        &apply(&checkout, 3)?,
        "gluster.volume-differs",
        None,
        &words,
    )?;
    ensure!(
        four.sh("gluster volume info")? == before,
        "the volume was changed"
    );
    ensure!(runs(&checkout) == 0, "a run started");
    Ok(())
}
