//! A cluster whose nodes resemble CentOS 7.4: yum, systemd 219, OpenSSH 7.4, no python3 and no perl. `docs/reference/support-matrix.md`
//! describes what this test proves.

use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::{NodeSpec, System, World};
use arcus_tests::{Checkout, Scenes, relaxed};

/// Longest time for a command on a busy machine.
const LIMIT: Duration = Duration::from_secs(400);

const FILE: &str = "\
cluster: { name: el7, id: 0f6d2b8c-7e41-4a95-8d3c-5b9a1e7f2c60 }
ssh: { user: root }
nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage, gateway] }
  - { name: compute01, address: 10.99.0.21, roles: [compute] }
  - { name: storage01, address: 10.99.0.31, roles: [storage] }
  - { name: storage02, address: 10.99.0.32, roles: [storage] }
  - { name: storage03, address: 10.99.0.33, roles: [storage] }
storage: { use: glusterfs, glusterfs: { brick: /data/brick, arbiter: storage03 } }
network: { use: calico, calico: { pods: 10.244.0.0/16 } }
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }
platform: { use: rainbond-5, rainbond-5: { version: \"5.1\" } }
";

#[test]
#[ignore = "needs root and time: cargo xtask test --long rainbond-5"]
fn builds_a_cluster_on_nodes_like_centos_7() {
    let nodes = [
        ("manage01", 11, &["manage", "gateway"][..]),
        ("compute01", 21, &["compute"]),
        ("storage01", 31, &["storage"]),
        ("storage02", 32, &["storage"]),
        ("storage03", 33, &["storage"]),
    ];
    let nodes = nodes.map(|(name, last, roles)| {
        NodeSpec {
            roles: roles.iter().map(|role| (*role).to_owned()).collect(),
            ..NodeSpec::new(name, [10, 99, 0, last].into())
        }
        .like(System::El7)
    });
    let world = arcus_tests::bare(&nodes, |options| options).expect("a lab");
    let text = FILE.to_owned() + &relaxed(&["manage-count", "compute-count"]);
    let cluster = Cluster {
        checkout: Checkout::from_text(&world, &text).expect("a checkout"),
        world: &world,
    };
    let mut scenes = Scenes::default();
    scenes.play("the nodes resemble CentOS 7", || cluster.is_old());
    scenes.play("preflight recognises the system", || cluster.preflight());
    scenes.play("the plan uses CentOS's package names", || cluster.plan());
    scenes.play("apply installs with yum, and the cluster verifies", || {
        cluster.apply()
    });
    scenes.end();
    world.stop().expect("the lab ends");
}

struct Cluster<'w> {
    world: &'w World,
    checkout: Checkout<'w>,
}

impl Cluster<'_> {
    fn on(&self, node: &str, line: &str) -> Result<String> {
        self.world.node(node)?.sh(line)
    }

    fn is_old(&self) -> Result<()> {
        for (line, wanted) in [
            (". /etc/os-release; echo $ID $VERSION_ID", "centos 7"),
            ("readlink /bin/sh", "bash"),
            (
                "command -v yum; command -v dnf apt-get dpkg python3 perl",
                "/usr/bin/yum",
            ),
            (
                "systemd-run --collect true 2>&1",
                "systemd-run: unrecognized option '--collect'",
            ),
            (
                "yum -q list available glusterfs-server 2>&1 | tail -1",
                "Error: No matching Packages to list",
            ),
        ] {
            let said = self.on("storage01", &format!("{line} || true"))?;
            ensure!(said.trim() == wanted, "{line}: {said}");
        }
        Ok(())
    }

    fn preflight(&self) -> Result<()> {
        let printed = self.checkout.json(&["preflight"], 0, LIMIT)?;
        let text = printed.to_string();
        ensure!(text.contains("Arcus was not tested on it"), "{printed:#}");
        Ok(())
    }

    fn plan(&self) -> Result<()> {
        let plan = self.checkout.json(&["plan"], 0, LIMIT)?;
        let text = plan.to_string();
        for name in [
            "centos-release-gluster",
            "glusterfs-server",
            "glusterfs-fuse",
            "keepalived",
        ] {
            ensure!(text.contains(name), "no {name}: {plan:#}");
        }
        ensure!(
            !text.contains("glusterfs-client"),
            "a package name of Debian: {plan:#}"
        );
        Ok(())
    }

    fn apply(&self) -> Result<()> {
        self.checkout
            .run(&["apply", "--yes", "--no-verify"], LIMIT)?
            .code(0)?;
        self.checkout.run(&["verify"], LIMIT)?.code(0)?;
        self.checkout.nothing_is_left("applied", LIMIT)?;
        self.checkout.forget()?;
        self.checkout.nothing_is_left("without memory", LIMIT)?;
        for (node, names) in [
            ("storage01", "centos-release-gluster glusterfs-server"),
            ("compute01", "centos-release-gluster glusterfs-fuse"),
            ("manage01", "keepalived"),
        ] {
            self.on(node, &format!("rpm -q {names}"))?;
        }
        // The services and mounts must survive a reboot.
        self.on("storage01", "systemctl is-enabled glusterd")?;
        self.on("compute01", "grep -q '^10.99.0.31:/data /grdata glusterfs ' /etc/fstab && grep -q ' /grdata fuse.glusterfs ' /proc/mounts")?;
        Ok(())
    }
}
