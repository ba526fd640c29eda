//! Debian's Ceph on a machine outside the cluster, in a second network, in place of GlusterFS.

use std::fs;
use std::net::Ipv4Addr;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use arcus_lab::{Node, NodeSpec, System, World, backups};
use arcus_tests::{Checkout, outside};

pub const ADDRESS: &str = "192.168.99.8";
const NAME: &str = "ceph";
const MIRROR: &str = "https://packages.example/ceph";

pub fn machine() -> NodeSpec {
    let bare = NodeSpec::new(NAME, Ipv4Addr::new(10, 99, 0, 8));
    bare.like(System::Kubernetes).role("second-card")
}

pub fn server(world: &World) -> Result<Node<'_>> {
    world.node(NAME).context("Ceph; start a new lab")
}

/// The address from which this machine reaches Ceph.
pub fn address_of(node: &Node<'_>) -> String {
    format!("192.168.99.{}", node.address().octets()[3])
}

pub fn blocks(world: &World, node: &Node<'_>) -> Result<bool> {
    let list = server(world)?.sh("ceph osd blocklist ls")?;
    Ok(list.contains(&format!("cidr:{}:", address_of(node))))
}

/// The lab's own repository lacks Ceph, because every other test would wait for its download.
pub fn add_repository(node: &Node<'_>) -> Result<()> {
    let line = format!(
        "echo 'deb [trusted=yes] {MIRROR} ./' >/etc/apt/sources.list.d/ceph.list && echo 10.99.0.1 packages.example >>/etc/hosts"
    );
    node.sh(&line).map(drop)
}

fn publish_packages(world: &World) -> Result<()> {
    let [folder, status] = ["ceph", "ceph-status"].map(|it| world.dir().join(it));
    fs::create_dir_all(folder.join("partial"))?;
    // apt would resolve the link to the node's root, and read the file of this machine.
    fs::copy(server(world)?.path("/var/lib/dpkg/status")?, &status)?;
    let line = r#"apt-get -qq -y -o Dir::Cache::archives="$PWD" -o Dir::State::status="$0" -o Debug::NoLocking=1 \
        --no-install-recommends --download-only install ceph-mon ceph-mgr ceph-osd ceph-mds ceph-fuse && n=0 &&
        for deb in *.deb; do n=$((n + 1)); mv "$deb" $n; dpkg-deb -f $n;
          printf 'Filename: %s\nSize: %s\nSHA256: %s\n\n' $n $(stat -c %s $n) $(sha256sum <$n | cut -c-64); done >Packages"#;
    let mut shell = Command::new("sh");
    shell.args(["-c", line]).arg(status).current_dir(&folder);
    ensure!(shell.status()?.success(), "cannot download Ceph");
    for entry in fs::read_dir(&folder)?
        .flatten()
        .filter(|it| it.path().is_file())
    {
        let url = format!("{MIRROR}/{}", entry.file_name().display());
        world.publish(&url, fs::read(entry.path())?)?;
    }
    Ok(())
}

/// Starts Ceph, and writes it into the file of `init`. It still blocks a node of an earlier cluster.
pub fn start(world: &World, checkout: &Checkout<'_>) -> Result<()> {
    let server = server(world)?;
    publish_packages(world)?;
    add_repository(&server)?;
    server.sh("apt-get -q update && apt-get -q -y --no-install-recommends install ceph-mon ceph-mgr ceph-osd ceph-mds")?;
    (server.exec(["sh", "-c", include_str!("ceph.sh"), "ceph", ADDRESS])?).ok()?;
    let leftover = address_of(&world.node("node2")?);
    server.sh(&format!("ceph osd blocklist range add {leftover}/32"))?;

    let text = checkout.text()?.replace(", storage]", "]");
    let (before, rest) = text.split_once("storage:\n").context("no storage")?;
    let (_, after) = rest.split_once("\n\n").context("no further section")?;
    checkout.write(&format!(
        "{before}storage: {{ use: cephfs, cephfs: {{ monitors: [{ADDRESS}], file-system: shop }} }}\n\
         plugins: {{ storage-cephfs: ./cephfs.wasm }}\n\n{after}"
    ))?;
    checkout.approve("storage-cephfs", &outside("storage-cephfs")?)
}

/// The options that give Arcus the two keys, each after a blank.
pub fn keys(world: &World) -> Result<String> {
    let server = server(world)?;
    let option = |name, user| {
        let key = server.sh(&format!("ceph auth get-key client.{user}"))?;
        anyhow::Ok(format!(" {}", backups::secret(world, name, &key)?))
    };
    Ok(option("ceph-key", "arcus")? + &option("ceph-fence-key", "arcus-fence")?)
}
