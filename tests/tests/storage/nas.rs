//! Uses a real NFS server as shared directory, on virtual machines, because the host's kernel may not support NFS. The
//! platform plugin needs only the directory.

mod examples;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::NodeSpec;
use arcus_tests::uml::{INSTALL_NFS, Image, Machines};
use arcus_tests::{Checkout, Scenes, component, errors};

const SERVER: &str = "10.95.0.9";
const MANAGER: &str = "10.95.0.11";
const COMPUTE: &str = "10.95.0.21";
/// Longest time for a command. Virtual machines are slow: each system call needs several on the host.
const LIMIT: Duration = Duration::from_secs(600);
const APPLY: &[&str] = &["apply", "--yes", "--no-verify"];

const FILE: &str = "\
cluster: { name: nas, id: 5b1e7a90-2c4d-4f86-9a3b-6d0e8f1c2a75 }
ssh: { user: root }
nodes:
  - { name: manage01, address: 10.95.0.11, roles: [manage, gateway] }
  - { name: compute01, address: 10.95.0.21, roles: [compute] }
storage: { use: nfs, nfs: { server: 10.95.0.9, export: /srv/grdata } }
platform: { use: shelf }
plugins: { platform-shelf: ./shelf.wasm }
preflight: { relax: [cpu, memory, disk-size, os, time-sync] }
";

#[test]
#[ignore = "needs root and time: cargo xtask test --long nfs"]
fn nfs_server_as_shared_directory() {
    let image = Image::ensure().expect("a disk");
    let shelf = component("tests/shelf-plugin").expect("the platform");
    // The lab needs one container for its network.
    let world = arcus_tests::bare(
        &[NodeSpec::new("none", [10, 95, 0, 250].into())],
        |options| options,
    )
    .expect("a lab");
    let mut machines = Machines::new(&world, &image);
    for (name, address) in [
        ("nas", SERVER),
        ("manage01", MANAGER),
        ("compute01", COMPUTE),
    ] {
        machines.boot(name, address).expect("it boots");
    }
    machines
        .wait(&[SERVER, MANAGER, COMPUTE])
        .expect("they answer");
    let checkout = Checkout::from_text(&world, FILE).expect("a checkout");
    checkout
        .approve("platform-shelf", &shelf)
        .expect("the platform");
    let share = Share {
        machines: &machines,
        checkout: &checkout,
    };
    let mut scenes = Scenes::default();
    scenes.play("an unreachable server is refused before any change", || {
        share.unreachable()
    });
    scenes.play("a missing export shows the error of mount", || {
        share.not_exported()
    });
    scenes.play("squashed root stops the apply before the platform", || {
        share.squashed()
    });
    scenes.play("apply and verify", || share.applied());
    scenes.play("apply corrects fstab without remounting", || share.fstab());
    scenes.play("verify finds faults on a node", || share.broken());
    scenes.play(
        "a stale file handle fails on every node until the directory returns",
        || share.stale(),
    );
    scenes.play("the same directory as existing storage", || {
        share.existing()
    });
    scenes.play("another storage in the cluster file is refused", || {
        share.another_kind()
    });
    scenes.play("mount options of a NAS", || share.as_a_nas());
    let children = machines.into_children();
    world.stop().expect("the lab ends");
    for mut child in children {
        child.wait().expect("it ended");
    }
    scenes.end();
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long nfs"]
fn examples_nas() {
    examples::nas();
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long nfs"]
fn examples_nfs_then_glusterfs() {
    examples::nfs_then_glusterfs();
}

/// Command that exports a directory over NFS.
fn serving(path: &str, export: &str) -> String {
    format!(
        "{INSTALL_NFS} && mkdir -p -m 0777 {path} && echo '{path} {export}' > /etc/exports && systemctl enable --now nfs-server && exportfs -ra"
    )
}

struct Share<'a> {
    machines: &'a Machines<'a>,
    checkout: &'a Checkout<'a>,
}

impl Share<'_> {
    fn on(&self, address: &str, line: &str) -> Result<String> {
        self.machines.sh(address, line, LIMIT)
    }

    fn on_clients(&self, line: &str) -> Result<()> {
        self.on(MANAGER, line)?;
        self.on(COMPUTE, line).map(drop)
    }

    /// Exports the directory and a second one.
    fn export(&self, options: &str) -> Result<()> {
        let client = format!("10.95.0.0/24({options},sync,no_subtree_check)");
        self.on(
            SERVER,
            &format!(
                "printf '%s {client}\\n' /srv/grdata /srv/other > /etc/exports && exportfs -ra"
            ),
        )
        .map(drop)
    }

    /// Error codes of a refused plan.
    fn refused(&self) -> Result<Vec<String>> {
        let ended = self.checkout.run(&["-o", "json", "plan"], LIMIT)?;
        let printed = ended.json()?;
        let mut codes: Vec<String> = errors(&printed)
            .iter()
            .map(|error| error["code"].as_str().unwrap_or_default().to_owned())
            .collect();
        codes.dedup();
        ensure!(
            !ended.status.success() && !codes.is_empty(),
            "not refused: {printed:#}"
        );
        Ok(codes)
    }

    fn failing(&self) -> Result<Vec<String>> {
        self.checkout.failing(LIMIT)
    }

    fn not_begun(&self) -> Result<()> {
        self.on_clients("[ ! -e /etc/shelf ]")
            .context("the platform plugin already ran")
    }

    fn unreachable(&self) -> Result<()> {
        ensure!(
            self.refused()? == ["nfs.unreachable"],
            "{:?}",
            self.refused()?
        );
        self.on_clients("! command -v mount.nfs && [ ! -e /grdata ]")
            .context("the refused apply changed something")
    }

    fn not_exported(&self) -> Result<()> {
        self.on(SERVER, "mkdir -m 0777 /srv/grdata")?;
        self.machines.sh(
            SERVER,
            &serving("/srv/other", "10.95.0.0/24(rw,sync,no_subtree_check)"),
            2 * LIMIT,
        )?;
        let ended = self.checkout.run(APPLY, LIMIT)?.says("mount.nfs: ")?;
        ensure!(
            !ended.status.success(),
            "the apply succeeded:\n{}",
            ended.stderr
        );
        self.not_begun()
    }

    fn squashed(&self) -> Result<()> {
        self.export("rw,root_squash")?;
        let ended = self
            .checkout
            .run(APPLY, LIMIT)?
            .says("maps root to another user")?;
        ensure!(
            !ended.status.success(),
            "the apply succeeded:\n{}",
            ended.stderr
        );
        self.not_begun()?;
        // From now on, the plan already refuses.
        ensure!(
            self.refused()? == ["nfs.root-squash"],
            "{:?}",
            self.refused()?
        );
        ensure!(
            self.on(SERVER, "stat -c %U /srv/grdata/.arcus")?.trim() == "nobody",
            "the test directory does not belong to nobody"
        );
        // The directory belongs to root, but squashed root cannot read it.
        self.on(SERVER, "chown root:root /srv/grdata/.arcus")?;
        ensure!(
            self.refused()? == ["nfs.root-squash"],
            "{:?}",
            self.refused()?
        );
        self.on(SERVER, "rmdir /srv/grdata/.arcus")?;
        self.export("rw,no_root_squash")
    }

    fn applied(&self) -> Result<()> {
        self.checkout.converged(&[], LIMIT)?;
        self.on_clients("[ -e /etc/shelf ] && findmnt -n -t nfs4 /grdata | grep -q '10.95.0.9:/srv/grdata.*vers=4.1'")?;
        // `verify` removes its test files. The files that prove root access and locks stay.
        let left = self.on(SERVER, "ls -A /srv/grdata /srv/grdata/.arcus")?;
        ensure!(
            left.split_whitespace().collect::<Vec<_>>()
                == ["/srv/grdata:", ".arcus", "/srv/grdata/.arcus:", "lock"],
            "{left}"
        );
        Ok(())
    }

    fn fstab(&self) -> Result<()> {
        self.on(COMPUTE, "sed -i 's/,noatime//' /etc/fstab && ! grep -q 'grdata.*noatime' /etc/fstab && echo > /grdata/in-use && (exec 9< /grdata/in-use; setsid sleep 600 <&9 > /dev/null 2>&1 &)")?;
        ensure!(
            self.failing()? == ["fstab@compute01"],
            "{:?}",
            self.failing()?
        );
        let planned = self.checkout.planned(LIMIT)?;
        // Steps that wait for the mount are planned again, but change nothing.
        let changes: Vec<&String> = planned
            .0
            .iter()
            .filter(|step| !step.contains("  wait until "))
            .collect();
        ensure!(
            changes.len() == 1
                && changes[0].contains("fstab has other options")
                && planned.1.is_empty(),
            "the plan should have one step: {planned:#?}"
        );
        self.checkout.run(APPLY, LIMIT)?.code(0)?;
        self.on(
            COMPUTE,
            "grep -q 'grdata.*noatime' /etc/fstab && [ \"$(grep -c grdata /etc/fstab)\" = 1 ]",
        )?;
        self.on(COMPUTE, "pkill -x sleep; rm /grdata/in-use")?;
        ensure!(self.failing()?.is_empty(), "{:?}", self.failing()?);
        Ok(())
    }

    fn broken(&self) -> Result<()> {
        // The mount is gone, and a local file replaces its content.
        self.on(COMPUTE, "umount /grdata && echo local > /grdata/here")?;
        let failing = self.failing()?;
        ensure!(
            failing.contains(&"mounted@compute01".into())
                && failing.contains(&"shared@compute01".into()),
            "{failing:?}"
        );
        self.on(
            COMPUTE,
            "rm /grdata/here && mount -t nfs -o vers=3,nolock 10.95.0.9:/srv/grdata /grdata",
        )?;
        ensure!(
            self.refused()? == ["nfs.mounted-otherwise"],
            "{:?}",
            self.refused()?
        );
        self.on(
            COMPUTE,
            "umount /grdata && mount -t nfs -o vers=4.1 10.95.0.9:/srv/other /grdata",
        )?;
        ensure!(
            self.refused()? == ["nfs.other-mounted"],
            "{:?}",
            self.refused()?
        );
        ensure!(
            self.failing()?.contains(&"mounted@compute01".into()),
            "verify accepts the wrong export"
        );
        self.on(COMPUTE, "umount /grdata && mount /grdata")?;
        // The export is read-only for one node.
        self.on(SERVER, "echo '/srv/grdata 10.95.0.11(rw,no_root_squash,sync,no_subtree_check) 10.95.0.21(ro,no_root_squash,sync,no_subtree_check)' > /etc/exports && exportfs -ra")?;
        let failing = self.failing()?;
        ensure!(
            failing.contains(&"writable@compute01".into())
                && !failing.iter().any(|name| name.ends_with("manage01")),
            "{failing:?}"
        );
        // Root is squashed for one node. Its client caches read permission, but asks the server for each write.
        self.on(SERVER, "echo '/srv/grdata 10.95.0.11(rw,no_root_squash,sync,no_subtree_check) 10.95.0.21(rw,sync,no_subtree_check)' > /etc/exports && exportfs -ra")?;
        let failing = self.failing()?;
        ensure!(
            failing.contains(&"writable@compute01".into()),
            "squashed for one node: {failing:?}"
        );
        self.on(SERVER, "touch /srv/grdata/.arcus")?;
        let failing = self.failing()?;
        ensure!(
            failing.contains(&"root@compute01".into()),
            "the check `root` passes on the squashed node: {failing:?}"
        );
        self.export("rw,no_root_squash")?;
        self.on(SERVER, "touch /srv/grdata/.arcus")?;
        ensure!(self.failing()?.is_empty(), "{:?}", self.failing()?);
        Ok(())
    }

    /// Another directory replaces the exported one, so the clients' file handles become stale.
    fn stale(&self) -> Result<()> {
        self.on(
            SERVER,
            "mv /srv/grdata /srv/aside && mkdir /srv/grdata && exportfs -ra && exportfs -f",
        )?;
        self.on(
            COMPUTE,
            "! ls /grdata 2> /tmp/said; grep -q 'Stale file handle' /tmp/said",
        )
        .context("the file handle is not stale")?;
        let verified = self.checkout.run(&["verify", "--no-wait"], LIMIT)?;
        let failing = self.failing();
        let planned = self.checkout.run(&["plan"], LIMIT);
        self.on(
            SERVER,
            "rmdir /srv/grdata && mv /srv/aside /srv/grdata && exportfs -ra && exportfs -f",
        )?;
        verified
            .says("mounted, but cannot be read")?
            .says("restore the directory on the server")?;
        let failing = failing?;
        ensure!(
            ["mounted@manage01", "mounted@compute01"]
                .iter()
                .all(|check| failing.iter().any(|name| name == check)),
            "{failing:?}"
        );
        // The plan must not remount a directory in use.
        planned?.never_says("umount")?;
        ensure!(self.failing()?.is_empty(), "{:?}", self.failing()?);
        Ok(())
    }

    fn existing(&self) -> Result<()> {
        let before = self.checkout.text()?;
        self.checkout.replace(
            "{ use: nfs, nfs: { server: 10.95.0.9, export: /srv/grdata } }",
            "{ use: existing, existing: { source: \"10.95.0.9:/srv/grdata\", type: nfs, options: [vers=4.1, proto=tcp, hard, timeo=600, retrans=2, noatime, _netdev] } }",
        )?;
        self.checkout
            .nothing_is_left("mounted by the operator", LIMIT)?;
        ensure!(self.failing()?.is_empty(), "{:?}", self.failing()?);
        self.on(COMPUTE, "umount /grdata")?;
        let refused = self.refused();
        self.on(
            COMPUTE,
            "mount -t nfs -o vers=4.1 10.95.0.9:/srv/other /grdata",
        )?;
        let other = self.refused();
        self.on(COMPUTE, "umount /grdata && mount /grdata")?;
        ensure!(
            refused? == ["existing.not-mounted"] && other? == ["existing.other-mounted"],
            "refused with other codes"
        );
        self.checkout.write(&before)
    }

    /// The mount stays, and the error names `arcus migrate`.
    fn another_kind(&self) -> Result<()> {
        let before = self.checkout.text()?;
        self.checkout.replace("{ use: nfs, nfs: { server: 10.95.0.9, export: /srv/grdata } }", "{ use: glusterfs, glusterfs: { accept-split-brain-risk: true, accept-brick-on-root: true } }")?;
        self.checkout.replace(
            "roles: [manage, gateway]",
            "roles: [manage, gateway, storage]",
        )?;
        self.checkout
            .replace("roles: [compute]", "roles: [compute, storage]")?;
        let ended = self
            .checkout
            .run(APPLY, LIMIT)?
            .says("gluster.other-mounted")?
            .says("10.95.0.9:/srv/grdata (nfs4)")?
            .says("arcus migrate")?;
        ensure!(
            ended.status.code() == Some(3),
            "apply ended with {}",
            ended.status
        );
        self.on_clients(
            "findmnt -n -t nfs4 /grdata | grep -q 10.95.0.9:/srv/grdata && ! command -v gluster",
        )?;
        self.checkout.write(&before)
    }

    fn as_a_nas(&self) -> Result<()> {
        self.on_clients("umount /grdata && sed -i /grdata/d /etc/fstab")?;
        // A NAS accepts any client port; a Linux server needs `insecure`.
        self.export("rw,no_root_squash,insecure")?;
        self.checkout
            .replace("export: /srv/grdata", "export: /srv/grdata, preset: nas")?;
        self.checkout.converged(&[], LIMIT)?;
        self.on_clients("findmnt -n -t nfs /grdata | grep '10.95.0.9:/srv/grdata.*vers=3' | grep -q local_lock=all")
    }
}
