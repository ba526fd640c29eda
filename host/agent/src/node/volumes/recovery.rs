//! Brings pods back after the FUSE client of the shared directory has died. Their mounts stay dead also after a new
//! mount, so this binds their volumes again, and ends their containers. The kubelet restarts those.

use std::collections::BTreeSet;
use std::fs;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use anyhow::{Context, Result};
use rustix::fs::{Mode, OFlags, major, minor};
use rustix::io::Errno;
use rustix::mount::{MountFlags, UnmountFlags, mount, mount_bind, mount_remount, unmount};
use rustix::process::{Pid, Signal, kill_process};

use super::{folders, read_only};
use crate::node::mount::{Mount, TICK};
use crate::node::system::KUBELET;
use crate::node::system::kernel::{self, Mounted};
use crate::state::DRIVER;

/// Type and source of the dead mount below each disk of a pod. Recovery leaves it alone.
pub const GUARD: &str = "fuse arcus-disk";

/// Held while a volume is replaced or removed, so that the volume of a deleted pod does not come back.
pub static CHANGING: Mutex<()> = Mutex::new(());

/// Parts of the control groups of containers: the kubelet's, and containerd's if the kubelet creates none.
const CONTAINERS: [&str; 3] = ["/kubepods", "cri-containerd", "/k8s.io/"];

/// Gives pods the new mount after the client of the old one has died, for ever. Anybody may have mounted it.
/// Pods have no mounts of the place for disks: their disks fail with its client, and `disks::repair` mounts them again.
pub fn keep(mount: &Mount) {
    let (mut recovery, mut last) = (Recovery::default(), String::new());
    loop {
        std::thread::sleep(2 * TICK);
        let Ok(path) = mount.usable() else { continue };
        let Some(current) = kernel::mount_at(path).filter(|it| it.is_fuse) else {
            continue;
        };
        let result = recovery.run(&current, &mount.fenced_devices(&current.device));
        let error = result.err().map(|error| format!("{error:#}"));
        if let Some(error) = error.filter(|error| *error != last) {
            eprintln!("{error}");
            last = error;
        }
    }
}

struct Recovery {
    kubelet: PathBuf,
    is_container: fn(i32) -> bool,
    /// Device and origin of the mounts of the shared directory, while something may still hold them.
    known: BTreeSet<(String, String)>,
}

impl Default for Recovery {
    fn default() -> Self {
        Self {
            kubelet: KUBELET.into(),
            is_container,
            known: BTreeSet::new(),
        }
    }
}

impl Recovery {
    /// One round. `current` is the mount of the shared directory. The devices in `fenced` stay dead.
    fn run(&mut self, current: &Mounted, fenced: &BTreeSet<String>) -> Result<()> {
        self.known.insert(key(current));
        let Ok(pods) = self.kubelet.join("pods").canonicalize() else {
            return Ok(());
        };
        let mut old = kernel::mounts("self");
        old.retain(|it| it.is_fuse && it.device != current.device && it.target.starts_with(&pods));
        // A volume that refuses writes has a client of its own.
        old.retain(|it| it.origin != GUARD && (!it.refuses_writes || is_dead(&it.target)));
        // The client may have died while the agent did not run.
        let volumes = old.iter().filter(|it| volume(&it.target).is_some());
        self.known.extend(volumes.map(key));
        self.known.retain(|(device, _)| !fenced.contains(device));
        let is_current = |(device, _): &(String, String)| *device == current.device;
        if self.known.iter().all(is_current) || !answers(current) {
            return Ok(());
        }

        let is_old = |it: &Mounted| it.device != current.device && self.known.contains(&key(it));
        let mut result = Ok(());
        for dead in old.iter().filter(|it| is_old(it) && is_dead(&it.target)) {
            result = result.and(replace(dead, &current.target));
        }
        // Only now, so that the new containers get the new mounts.
        let mut held = BTreeSet::new();
        for id in kernel::processes().filter(|id| (self.is_container)(*id)) {
            let mut own = kernel::mounts(&id.to_string());
            own.retain(is_old);
            held.extend(own.iter().map(key));
            let inside = |it: &Mounted| format!("/proc/{id}/root{}", it.target.display());
            if own.iter().any(|it| is_dead(inside(it).as_ref()))
                && Pid::from_raw(id).is_some_and(|pid| kill_process(pid, Signal::KILL).is_ok())
            {
                eprintln!(
                    "ended process {id} of a container with a dead mount of {}",
                    current.target.display()
                );
            }
        }
        self.known
            .retain(|it| is_current(it) || held.contains(it) || result.is_err());
        result
    }
}

fn key(mounted: &Mounted) -> (String, String) {
    (mounted.device.clone(), mounted.origin.clone())
}

/// Whether this very mount answers. It may have ended since it was listed.
fn answers(mounted: &Mounted) -> bool {
    let is_own = |device| format!("{}:{}", major(device), minor(device)) == mounted.device;
    rustix::fs::statfs(&mounted.target).is_ok()
        && rustix::fs::stat(&mounted.target).is_ok_and(|it| is_own(it.st_dev))
}

/// After `umount --lazy`, an old mount can still work.
fn is_dead(path: &Path) -> bool {
    matches!(rustix::fs::statfs(path), Err(Errno::NOTCONN))
}

pub fn is_container(process: i32) -> bool {
    let groups = fs::read_to_string(format!("/proc/{process}/cgroup")).unwrap_or_default();
    CONTAINERS.iter().any(|part| groups.contains(part))
}

/// The name of the agent's volume at this mount point, from the kubelet's file beside it.
pub fn volume(target: &Path) -> Option<String> {
    let folder = target.parent().filter(|it| {
        it.parent()
            .is_some_and(|it| it.ends_with("kubernetes.io~csi"))
    })?;
    let data = fs::read(folder.join("vol_data.json")).ok()?;
    let data: serde_json::Value = serde_json::from_slice(&data).ok()?;
    let name = data["volumeHandle"].as_str()?;
    (data["driverName"] == DRIVER).then(|| name.to_owned())
}

/// Binds a volume again, or removes a `subPath`: the kubelet binds that again when the container starts.
fn replace(dead: &Mounted, shared: &Path) -> Result<()> {
    let target = dead.target.as_path();
    let name = volume(target);
    if name.is_none() && !target.iter().any(|part| part == "volume-subpaths") {
        return Ok(());
    }
    // The storage can hang, so the folder is opened before the lock.
    let open = |name: String| {
        let folder = folders::open(shared, &name)?;
        let opened = rustix::fs::open(&folder, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())
            .with_context(|| format!("cannot open {}", folder.display()))?;
        anyhow::Ok((folder, opened))
    };
    let folder = name.map(open).transpose()?;
    let _changing = CHANGING.lock();
    if kernel::mount_at(target).is_none_or(|it| it.device != dead.device) {
        return Ok(());
    }
    unmount(target, UnmountFlags::DETACH | UnmountFlags::NOFOLLOW)
        .with_context(|| format!("cannot unmount {}", target.display()))?;
    let Some((folder, opened)) = folder else {
        return Ok(());
    };
    let bound = match dead.refuses_writes {
        true => read_only::bind(shared, &folder, target),
        false => {
            mount_bind(format!("/proc/self/fd/{}", opened.as_raw_fd()), target).map_err(Into::into)
        }
    };
    if let Err(error) = bound {
        // On the bare mount point, the pod would write to the node's own disk.
        mount("arcus", target, "tmpfs", MountFlags::RDONLY, c"mode=0")?;
        return Err(error)
            .with_context(|| format!("cannot mount {} again; delete its pod", target.display()));
    }
    if dead.is_read_only {
        mount_remount(target, MountFlags::BIND | MountFlags::RDONLY, "")?;
    }
    eprintln!("mounted {} again", target.display());
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::os::unix::process::ExitStatusExt as _;
    use std::process::{Child, Command, Stdio};

    use super::*;

    /// Set in a test that has its own mounts and processes.
    const ISOLATED: &str = "ARCUS_TEST_ISOLATED";

    /// Runs the calling test again in new namespaces. True there.
    fn is_isolated() -> bool {
        if std::env::var_os(ISOLATED).is_some() {
            return true;
        }
        let unshare = || {
            let mut command = Command::new("unshare");
            if !rustix::process::geteuid().is_root() {
                command.args(["--user", "--map-root-user"]);
            }
            command.args(["--mount", "--pid", "--fork", "--mount-proc"]);
            command
        };
        let tried = unshare().args(["test", "-w", "/dev/fuse"]).status();
        assert!(
            tried.is_ok_and(|it| it.success()),
            "this test needs `unshare`, a writable /dev/fuse, and root or user namespaces; \
             run it with `cargo xtask test --lab`"
        );
        let mut again = unshare();
        again
            .arg(std::env::current_exe().unwrap())
            .env(ISOLATED, "1");
        again.args([
            "--include-ignored",
            "--exact",
            std::thread::current().name().unwrap(),
        ]);
        let output = again.output().unwrap();
        let said = String::from_utf8_lossy(&output.stdout);
        assert!(said.contains("ok. 1 passed"), "{said}");
        false
    }

    /// Mounts a FUSE file system whose client has died.
    fn dead_mount(path: &Path) {
        fs::create_dir_all(path).unwrap();
        let device =
            rustix::fs::open("/dev/fuse", OFlags::RDWR | OFlags::CLOEXEC, Mode::empty()).unwrap();
        let options = format!(
            "fd={},rootmode=40000,user_id=0,group_id=0",
            device.as_raw_fd()
        );
        let options = std::ffi::CString::new(options).unwrap();
        mount(
            "k1:/data",
            path,
            "fuse.glusterfs",
            MountFlags::empty(),
            &*options,
        )
        .unwrap();
    }

    struct Node {
        root: PathBuf,
        shared: PathBuf,
        recovery: Recovery,
    }

    impl Node {
        fn new() -> Self {
            mount("test", "/tmp", "tmpfs", MountFlags::empty(), None).unwrap();
            let root = PathBuf::from("/tmp/a node");
            let shared = root.join("shared");
            fs::create_dir_all(root.join("pods")).unwrap();
            dead_mount(&shared);
            let is_container = |id| {
                fs::read(format!("/proc/{id}/cmdline")).is_ok_and(|it| it.ends_with(b"container\0"))
            };
            let recovery = Recovery {
                kubelet: root.clone(),
                is_container,
                known: BTreeSet::new(),
            };
            Self {
                root,
                shared,
                recovery,
            }
        }

        fn bind(&self, source: &Path, target: &str) -> PathBuf {
            let target = self.root.join(target);
            fs::create_dir_all(&target).unwrap();
            mount_bind(source, &target).unwrap();
            target
        }

        fn publish(&self, source: &Path, pod: &str, driver: &str) -> PathBuf {
            let target = self.bind(
                source,
                &format!("pods/{pod}/volumes/kubernetes.io~csi/pv/mount"),
            );
            let data = serde_json::json!({ "driverName": driver, "volumeHandle": "db" });
            fs::write(target.with_file_name("vol_data.json"), data.to_string()).unwrap();
            target
        }

        fn mount_again(&self) {
            unmount(&self.shared, UnmountFlags::DETACH).unwrap();
            mount("new", &self.shared, "tmpfs", MountFlags::empty(), None).unwrap();
            folders::create(&self.shared, "db").unwrap();
        }

        fn run(&mut self, fenced: &[String]) {
            let current = kernel::mount_at(&self.shared).unwrap();
            self.recovery
                .run(&current, &fenced.iter().cloned().collect())
                .unwrap();
        }
    }

    /// A process that keeps the mounts of this moment, until its input ends.
    fn start(name: &str) -> Child {
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", "echo; read -r _", name]);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        child
    }

    fn was_ended(mut child: Child) -> bool {
        child.wait().unwrap().signal().is_some()
    }

    #[test]
    #[ignore = "needs root and system packages: cargo xtask test --lab"]
    fn volumes_are_bound_again_and_only_their_containers_end() {
        if !is_isolated() {
            return;
        }
        let mut node = Node::new();
        let writes = node.publish(&node.shared, "a", DRIVER);
        let reads = node.publish(&node.shared, "b", DRIVER);
        mount_remount(&reads, MountFlags::BIND | MountFlags::RDONLY, "").unwrap();
        let part = node.bind(&writes, "pods/a/volume-subpaths/pv/app/0");
        let other = node.root.join("other");
        dead_mount(&other);
        let foreign = node.publish(&other, "c", "other.example");
        let (container, service) = (start("container"), start("service"));

        // The agent has never seen the old mount.
        node.mount_again();
        node.run(&[]);
        fs::write(writes.join("file"), "new").unwrap();
        assert!(node.shared.join("claims/db/file").exists());
        assert_eq!(fs::read(reads.join("file")).unwrap(), b"new");
        assert!(fs::write(reads.join("file"), "").is_err());
        assert!(kernel::mount_at(&part).is_none() && is_dead(&foreign));
        assert!(was_ended(container) && !was_ended(service));

        // It holds only the dead mount of others.
        let restarted = start("container");
        node.recovery
            .known
            .insert(("0:0".into(), "fuse.glusterfs k1:/data".into()));
        node.run(&[]);
        assert!(!was_ended(restarted));
        assert_eq!(node.recovery.known.len(), 1);
    }

    #[test]
    #[ignore = "needs root and system packages: cargo xtask test --lab"]
    fn container_with_a_host_path_ends_only_after_the_new_mount() {
        if !is_isolated() {
            return;
        }
        let mut node = Node::new();
        let (early, late) = (start("container"), start("container"));
        node.run(&[]);
        assert!(!was_ended(early));
        node.mount_again();
        node.run(&[]);
        assert!(was_ended(late));
    }

    #[test]
    #[ignore = "needs root and system packages: cargo xtask test --lab"]
    fn no_container_ends_for_a_mount_that_is_gone_again() {
        if !is_isolated() {
            return;
        }
        let mut node = Node::new();
        let container = start("container");
        node.run(&[]);
        node.mount_again();
        let refused = kernel::mount_at(&node.shared).unwrap();
        unmount(&node.shared, UnmountFlags::DETACH).unwrap();
        node.recovery.run(&refused, &BTreeSet::new()).unwrap();
        assert!(!was_ended(container));
    }

    #[test]
    #[ignore = "needs root and system packages: cargo xtask test --lab"]
    fn mounts_that_a_fence_has_ended_stay_dead() {
        if !is_isolated() {
            return;
        }
        let mut node = Node::new();
        let target = node.publish(&node.shared, "a", DRIVER);
        let container = start("container");
        node.mount_again();
        node.run(&[kernel::mount_at(&target).unwrap().device]);
        assert!(is_dead(&target) && !was_ended(container));
    }
}
