//! Claims of `examples/kubernetes` behave like disks. `fencing` has the losses of nodes, and `vm` a disk that grows.

mod addresses;
mod damage;
mod sizes;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{Node, World, bricks, wait_until};
use arcus_tests::{Checkout, Scenes, stage};

use crate::kubernetes::new_cluster::applications;
use crate::storage::promises;

const LIMIT: Duration = Duration::from_secs(900);
const OBJECTS: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: NAME }
spec: { accessModes: [MODE], resources: { requests: { storage: SIZE } } }
---
apiVersion: v1
kind: Pod
metadata: { name: NAME, labels: { app: NAME } }
spec:
  nodeName: k1
  terminationGracePeriodSeconds: 1
  securityContext: { runAsUser: 1001, fsGroup: 2002 }
  volumes: [{ name: files, persistentVolumeClaim: { claimName: NAME } }]
  containers:
    - name: idle
      image: busybox
      command: [sleep, infinity]
      volumeMounts: [{ name: files, mountPath: /files }, { name: files, mountPath: /part, subPath: part }]
";
const FILE: &str = "/srv/arcus-disks/claims/default_disk_*";

/// A claim and its pod on k1.
fn objects(name: &str, mode: &str, size: &str) -> String {
    OBJECTS
        .replace("NAME", name)
        .replace("MODE", mode)
        .replace("SIZE", size)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long disks"]
fn a_claim_behaves_like_a_disk() -> Result<()> {
    let world = promises::lab(&[])?;
    let cluster = Cluster {
        checkout: Checkout::new(&world, &promises::example())?,
        users: Users::on(&world, "k2")?,
        holder: world.node("k1")?,
        world: &world,
    };
    let (users, checkout) = (&cluster.users, &cluster.checkout);
    stage("build the cluster", || checkout.converged(&[], LIMIT))?;
    let mut scenes = Scenes::default();
    scenes.play("a disk of 200Gi heals quickly, and frees space", || {
        sizes::a_large_disk_heals_quickly_and_frees_space(users)
    });
    scenes.play("a disk that is almost full is named, and grows", || {
        sizes::a_full_disk_is_named(users, checkout)
    });
    scenes.play("a damaged disk is named, and repaired with consent", || {
        damage::waits_for_consent(users, checkout)
    });
    scenes.require("start the applications", || {
        users.apply(include_str!("../../cases/ordinary-app.yaml"))?;
        users.apply(&objects("folder", "ReadWriteMany", "1Gi"))?;
        cluster.starts()
    });
    scenes.play("the size is enforced, and `fsGroup` works", || {
        cluster.is_limited()
    });
    scenes.play("ext4 refuses a second mount", || {
        cluster.refuses_a_second_mount()
    });
    scenes.play("a pod does not end while its disk is in use", || {
        cluster.waits_for_the_unmount()
    });
    scenes.play("the storage loses its quorum", || {
        cluster.loses_the_storage()
    });
    scenes.play("the client of the storage dies", || {
        cluster.recovers(|| {
            cluster
                .holder
                .sh("pkill -KILL -f 'glusterfs .* /srv/arcus-disk[s]'")
                .map(drop)
        })
    });
    scenes.play("healing copies only what has changed", || {
        cluster.heals_the_changes()
    });
    scenes.play(
        "both kinds have metrics, and `verify` names the space",
        || cluster.shows_the_space(),
    );
    scenes.play("a disk without a pod returns from its backup", || {
        cluster.is_saved_while_idle()
    });
    scenes.play("Prometheus can watch the agent and the backup", || {
        applications::are_watched(&world, users)
    });
    scenes.play("Services on port 80 get further addresses", || {
        addresses::serve_port_80(users, checkout)
    });
    scenes.play("the operator's own class can be the default", || {
        cluster.allows_another_default()
    });
    scenes.play("a node without the storage is fenced, and rejoins", || {
        damage::pods_leave_a_node_without_storage(users)?;
        // Nothing replaces a pod without a controller.
        let events = "get events --field-selector reason=VolumeFailed";
        users.until(events, |all| all.contains("delete the pod"))?;
        cluster.ends()?;
        cluster.starts()?;
        cluster.has_its_files()
    });
    scenes.end();
    drop(cluster);
    world.stop()
}

struct Cluster<'w> {
    world: &'w World,
    checkout: Checkout<'w>,
    users: Users<'w>,
    /// The node of the pods.
    holder: Node<'w>,
}

impl Cluster<'_> {
    fn starts(&self) -> Result<()> {
        self.users
            .apply(&objects("disk", "ReadWriteOnce", "256Mi"))?;
        self.users.runs("app=disk", "").map(drop)
    }

    fn ends(&self) -> Result<()> {
        self.users
            .until("delete pod disk --ignore-not-found", |_| true)
            .map(drop)
    }

    fn in_pod(&self, pod: &str, line: &str) -> Result<String> {
        self.users.until(
            &format!("exec {pod} -- sh -euc 'cd /files; {line}'"),
            |_| true,
        )
    }

    fn is_limited(&self) -> Result<()> {
        let said = self.in_pod(
            "disk",
            "ls -A; dd if=/dev/zero of=full bs=1M count=300 2>&1 || :; stat -c %g full; rm full",
        )?;
        ensure!(
            said.starts_with("part\n")
                && said.contains("No space left")
                && said.ends_with("\n2002\n"),
            "{said}"
        );
        self.in_pod("disk", "head -c 100000000 /dev/urandom >large; sha256sum large >/part/sum; sync large /part/sum").map(drop)
    }

    fn has_its_files(&self) -> Result<()> {
        self.in_pod("disk", "sha256sum -c /part/sum; date >now; sync now")
            .map(drop)
    }

    fn refuses_a_second_mount(&self) -> Result<()> {
        let mount = format!(
            "device=$(losetup --find --show --direct-io=on {FILE}) && {{ mount -t ext4 $device /mnt; echo $?; umount /mnt; losetup -d $device; }}"
        );
        let status = self.world.node("k3")?.sh(&mount)?;
        ensure!(status == "32\n", "mount has ended with {status}");
        self.has_its_files()
    }

    fn waits_for_the_unmount(&self) -> Result<()> {
        let id = self
            .users
            .node
            .kubectl("get pod disk -o jsonpath={.metadata.uid}")?;
        self.holder.sh(&format!("systemd-run --unit user sh -c 'cd /var/lib/kubelet/pods/{id}/volumes/*csi/*/mount && sleep infinity'"))?;
        self.users.node.kubectl("delete pod disk --wait=false")?;
        let waited = wait_until("the kubelet's complaint", LIMIT / 8, || {
            Ok(self
                .holder
                .sh("journalctl -u kubelet --since -1min | grep -q 'still uses the disk'")
                .is_ok())
        });
        let used = self
            .users
            .node
            .kubectl("get node k1 -o jsonpath={.status.volumesInUse}");
        self.holder.sh("systemctl stop user")?;
        waited?;
        ensure!(
            used?.contains("default_disk_"),
            "another node could get the disk"
        );
        self.ends()?;
        self.starts()
    }

    /// After the fault, the same pod has its files again.
    fn recovers(&self, fault: impl FnOnce() -> Result<()>) -> Result<()> {
        let restarts = "get pod disk -o 'jsonpath={.metadata.uid} {..restartCount}'";
        let before = self.users.node.kubectl(restarts)?;
        fault()?;
        let after = self.users.until(restarts, |it| it != before)?;
        ensure!(after[..36] == before[..36], "the pod is another one");
        self.has_its_files()?;
        self.ends()?;
        promises::is_consistent(&self.holder, FILE)?;
        self.starts()
    }

    fn loses_the_storage(&self) -> Result<()> {
        let cut = damage::CUT;
        self.recovers(|| {
            self.holder.sh(&format!("iptables -I {cut}"))?;
            let written = self
                .users
                .node
                .kubectl("exec disk -- sh -c 'sleep 10; date | dd of=/files/lost conv=fsync'");
            self.holder.sh(&format!("iptables -D {cut}"))?;
            written
                .err()
                .map(drop)
                .context("a write without a quorum has succeeded")
        })
    }

    fn heals_the_changes(&self) -> Result<()> {
        let (node, members) = (self.world.node("k3")?, promises::members(self.world));
        self.users.heals(&members)?;
        node.power_off()?;
        self.in_pod("disk", "head -c 5000000 /dev/urandom >small; sync small")?;
        node.power_on()?;
        self.users.all_have_rejoined()?;
        self.users.heals(&members)?;
        let written = node.sh(&format!(
            "awk '/^wchar/ {{ print $2 }}' /proc/$(pgrep -f {})/io",
            bricks::SHARDS
        ))?;
        let written: u64 = written.trim().parse()?;
        eprintln!("          the brick has written {} MB", written / 1_000_000);
        ensure!(
            (5_000_000..60_000_000).contains(&written),
            "the disk has 105 MB of files"
        );
        self.ends()?;
        let id = self.holder.sh(&format!(
            "getfattr --only-values -n glusterfs.gfid.string {FILE}"
        ))?;
        let line =
            format!("cd /data/brick-shards && sha256sum claims/default_disk_* .shard/{id:.36}.*");
        let sums = members.iter().map(|it| it.sh(&line));
        let sums = sums.collect::<Result<Vec<_>>>()?;
        ensure!(
            sums.iter().all(|it| *it == sums[0]),
            "the copies differ: {sums:?}"
        );
        self.starts()
    }

    fn shows_the_space(&self) -> Result<()> {
        self.in_pod("folder", "head -c 3000000 /dev/urandom >file")?;
        self.users.until("get --raw /api/v1/nodes/k1/proxy/metrics", |all| {
            let value = |name: &str, claim: &str| {
                let start = format!("kubelet_volume_stats_{name}_bytes{{namespace=\"default\",persistentvolumeclaim=\"{claim}\"}} ");
                all.lines().find_map(|it| it.strip_prefix(&start)?.parse::<f64>().ok()).unwrap_or_default()
            };
            (1e8..1.2e8).contains(&value("used", "disk"))
                && (2e8..2.7e8).contains(&value("capacity", "disk"))
                && (3e6..4e6).contains(&value("used", "folder"))
        })?;
        let claim = objects("large", "ReadWriteOnce", "1Ti");
        self.users
            .apply(claim.split("---").next().unwrap_or_default())?;
        self.users
            .until("get events --field-selector reason=StorageTooSmall", |it| {
                it.contains("/large")
            })?;
        self.users
            .until("get pv -o 'jsonpath={..arcus/folder-created}'", |it| {
                it.split(' ').count() == 4
            })?;
        let verified = self
            .checkout
            .run(&["-o", "json", "verify"], LIMIT)?
            .code(0)?;
        verified
            .says("can still grow by 10")?
            .says("largest claims: default/disk")?
            .says("default/folder 3.0 MiB")?;
        self.users.node.kubectl("delete pvc large").map(drop)
    }

    fn is_saved_while_idle(&self) -> Result<()> {
        let list = || {
            self.in_pod(
                "disk",
                "find . | sort | xargs stat -c \"%n %u:%g %a\"; sha256sum -c /part/sum",
            )
        };
        let saved = list()?;
        self.ends()?;
        promises::add_backups(self.world, &self.checkout)?;
        self.starts()?;
        self.in_pod("disk", "rm large")?;
        self.ends()?;
        self.checkout
            .run(&["restore", "--yes", "--claim", "default/disk"], LIMIT)?
            .code(0)?;
        self.starts()?;
        // The kubelet lets the group write to all files.
        let names = |text: &str| {
            Vec::from_iter(
                text.lines()
                    .map(|it| it.rsplit_once(' ').unwrap_or_default().0.to_owned()),
            )
        };
        ensure!(names(&list()?) == names(&saved), "{}\n{saved}", list()?);
        self.holder.sh(&format!("test -f {FILE}")).map(drop)
    }

    fn allows_another_default(&self) -> Result<()> {
        self.users.apply(
            "{ apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: example.com/own, \
             metadata: { name: own, annotations: { storageclass.kubernetes.io/is-default-class: 'true' } } }",
        )?;
        self.checkout
            .run(&["plan"], LIMIT)?
            .says("write `default-class: false`")?;
        self.checkout
            .replace("agent:\n", "agent:\n  default-class: false\n")?;
        self.checkout.converged(&[], LIMIT)?;
        self.users.until("get storageclasses", |it| {
            it.matches("(default)").count() == 1 && it.contains("own (default)")
        })?;
        self.has_its_files()
    }
}
