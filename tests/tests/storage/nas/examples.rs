//! Builds two examples whose shared directory is on an NFS server. Nodes that mount or export it are virtual machines;
//! GlusterFS nodes are the lab's usual containers.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{NodeSpec, nodes_of};
use arcus_tests::uml::{INSTALL_NFS, Image, Machines};
use arcus_tests::{Checkout, Scenes, root};

/// Longest time for an apply of a whole cluster.
const LIMIT: Duration = Duration::from_secs(2400);
/// Longest time for one command on a node.
const LINE: Duration = Duration::from_secs(180);
/// The NAS, which is not in the cluster file.
const NAS: &str = "10.99.0.9";
const FIRST: &str = "10.99.0.11";
/// Nodes that mount the shared directory.
const USERS: [&str; 5] = [
    FIRST,
    "10.99.0.12",
    "10.99.0.13",
    "10.99.0.21",
    "10.99.0.22",
];

fn example(name: &str) -> PathBuf {
    root()
        .join("examples/rainbond-5")
        .join(name)
        .join("cluster.yaml")
}

/// Boots the machines of an example, and one for the NFS server if it is not a node.
fn on_machines(name: &str, act: impl FnOnce(&Machines<'_>, &Checkout<'_>)) -> Result<()> {
    let image = Image::ensure()?;
    let file = example(name);
    let (usual, own): (Vec<NodeSpec>, Vec<NodeSpec>) = nodes_of(&file)?
        .into_iter()
        .partition(|node| node.is("storage"));
    // The lab needs at least one container.
    let usual = if usual.is_empty() {
        vec![NodeSpec::new("none", Ipv4Addr::new(10, 99, 0, 250))]
    } else {
        usual
    };
    // Programs start slowly on these machines. With the usual pauses, the stand-ins use half of their time.
    let world = arcus_tests::bare(&usual, |options| {
        options
            .knob("idle-seconds", "45\n")
            .knob("unknown-seconds", "180\n")
    })?;
    let mut machines = Machines::new(&world, &image);
    let mut addresses: Vec<String> = Vec::new();
    for node in &own {
        addresses.push(node.address.to_string());
        machines.boot(&node.name, &node.address.to_string())?;
    }
    if usual[0].name == "none" {
        addresses.push(NAS.into());
        machines.boot("nas", NAS)?;
    }
    machines.wait(&addresses.iter().map(String::as_str).collect::<Vec<_>>())?;
    let checkout = Checkout::new(&world, &file)?;
    act(&machines, &checkout);
    drop(checkout);
    let children = machines.into_children();
    world.stop()?;
    for mut child in children {
        child.wait().context("a virtual machine did not stop")?;
    }
    Ok(())
}

fn serve(machines: &Machines<'_>, address: &str, options: &str) -> Result<()> {
    let export = format!(
        "{INSTALL_NFS} && mkdir -p /grdata && echo '/grdata 10.99.0.0/24({options},sync,no_subtree_check)' > /etc/exports && systemctl enable -q --now nfs-server && exportfs -ra"
    );
    machines.sh(address, &export, LINE).map(drop)
}

/// All nodes must read a file that one node wrote.
fn shared(machines: &Machines<'_>, fstype: &str) -> Result<()> {
    machines.sh(USERS[4], "echo from-compute02 > /grdata/who", LINE)?;
    for address in USERS {
        let found = machines.sh(
            address,
            "cat /grdata/who; findmnt -n -o FSTYPE /grdata || echo its own",
            LINE,
        )?;
        let wanted = if fstype == "nfs4" && address == FIRST {
            "its own"
        } else {
            fstype
        };
        ensure!(
            found == format!("from-compute02\n{wanted}\n"),
            "{address} has {found}"
        );
    }
    Ok(())
}

/// `examples/rainbond-5/nas`.
pub fn nas() {
    let mut scenes = Scenes::default();
    let made = on_machines("nas", |machines, checkout| {
        // A NAS accepts any client port; a Linux server needs `insecure`.
        scenes.play("set up the NAS", || {
            serve(machines, NAS, "rw,no_root_squash,insecure")
        });
        scenes.play("apply and verify", || checkout.converged(&[], LIMIT));
        scenes.play("all nodes mount the NAS with NFS 3", || {
            machines.sh(USERS[4], "echo from-compute02 > /grdata/who", LINE)?;
            for address in USERS {
                let found = machines.sh(
                    address,
                    "cat /grdata/who; findmnt -n -o FSTYPE,SOURCE,OPTIONS /grdata",
                    LINE,
                )?;
                ensure!(
                    found.starts_with("from-compute02\nnfs")
                        && found.contains(&format!("{NAS}:/grdata"))
                        && found.contains("vers=3"),
                    "{address} has {found}"
                );
            }
            Ok(())
        });
    });
    made.expect("a lab");
    scenes.end();
}

/// `examples/rainbond-5/nfs-then-glusterfs`.
pub fn nfs_then_glusterfs() {
    let mut scenes = Scenes::default();
    let made = on_machines("nfs-then-glusterfs", |machines, checkout| {
        let moves = checkout.text().expect("the file");
        scenes.play("set up the first manager as NFS server", || {
            serve(machines, FIRST, "rw,no_root_squash")?;
            checkout.replace("  use: glusterfs\n  migrating-from: nfs\n", "  use: nfs\n")?;
            without(
                checkout,
                "  glusterfs:\n    volume: data\n    brick: /data/brick\n    arbiter: storage03\n",
            )
        });
        scenes.play("apply and verify with NFS", || {
            checkout.converged(&[], LIMIT)
        });
        scenes.play("all nodes use the first manager's directory", || {
            shared(machines, "nfs4")
        });
        scenes.play("plan refuses the new storage", || {
            checkout.write(&moves)?;
            checkout
                .run(&["plan"], LIMIT)?
                .code(3)?
                .says("arcus migrate start")
                .map(drop)
        });
        scenes.play("migrate", || {
            checkout
                .run(&["migrate", "start", "--yes", "--accept", "outage"], LIMIT)?
                .code(0)
                .map(drop)
        });
        scenes.play("all nodes use the volume with the old files", || {
            machines.sh(FIRST, "[ \"$(cat /grdata/who)\" = from-compute02 ]", LINE)?;
            shared(machines, "fuse.glusterfs")
        });
        scenes.play(
            "confirm, remove nfs from the cluster file, apply and verify",
            || {
                checkout
                    .run(&["migrate", "confirm", "--yes"], LIMIT)?
                    .code(0)?;
                without(checkout, "  migrating-from: nfs\n")?;
                without(
                    checkout,
                    "  nfs:\n    server: 10.99.0.11\n    export: /grdata\n",
                )?;
                checkout.converged(&[], LIMIT)
            },
        );
    });
    made.expect("a lab");
    scenes.end();
}

fn without(checkout: &Checkout<'_>, words: &str) -> Result<()> {
    checkout.replace(words, "")
}
