//! Prepares the machine that runs the lab: packages, kernel limits, and checks of what a kernel or container may not
//! allow.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};

use crate::kernel::missing_features;
use crate::world::run;

/// Debian packages with the programs that the lab runs on this machine.
const FOR_LAB: &[&str] = &[
    "systemd-container", // systemd-nspawn: runs the nodes
    "mmdebstrap",        // builds their base
    "zstd",              // compresses it
    "fping",             // measures outages every 10 ms
    "e2fsprogs",         // creates their disks
    "xfsprogs",          // and those that can clone files
    "iproute2",
    "openssh-client",
    "openssh-server",  // a real server for tests of logins
    "docker-registry", // a real registry for tests of plugins, and for container images
    "python3-venv",    // downloads Kubernetes
    "gnupg",           // signs its package repository
    "openssl",         // creates the certificate of that repository
    "rsync",           // copies directories
    "attr",
    "busybox", // one of the shells that the scripts for nodes support
    "util-linux",
    "procps",
    "ca-certificates",
];

/// What tests need in addition. The demo does not wait for it.
const FOR_TESTS: &[&str] = &[
    "user-mode-linux", // runs nodes with their own kernel, for NFS
    "minisign",        // signs plugins
    "restic",          // tests of the backup
    "strace",          // makes reads of e2fsck fail
    "acl",             // tests that a restore keeps ACLs
    "sudo",            // tests of logins
    "git",             // tests of the record of long tests
    "chromium",        // opens reports
    "fonts-dejavu-core",
    "fonts-wqy-microhei", // Chinese
];

/// Tests also run on a machine with only these packages ([`crate::CleanMachine`]), to find missing ones.
pub(crate) fn packages() -> Vec<&'static str> {
    [FOR_LAB, FOR_TESTS].concat()
}

/// Services that these packages would start at each boot.
const SERVICES: &[(&str, &str)] = &[
    ("openssh-server", "ssh.service"),
    ("docker-registry", "docker-registry.service"),
];

/// Those of these packages that are not installed on this machine.
fn missing<'p>(packages: &[&'p str]) -> Result<Vec<&'p str>> {
    let mut missing = Vec::new();
    for package in packages {
        let output = Command::new("dpkg-query")
            .args(["-W", "-f", "${db:Status-Status}", package])
            .stderr(Stdio::null())
            .output()
            .context("cannot run dpkg-query; the lab needs Debian or Ubuntu")?;
        if output.stdout != b"installed" {
            missing.push(*package);
        }
    }
    Ok(missing)
}

/// Installs the packages that tests and the lab need.
pub fn ensure_packages(say: &mut dyn FnMut(&str)) -> Result<()> {
    install(&packages(), say)
}

/// Installs those of these packages that are missing.
pub fn install(packages: &[&str], say: &mut dyn FnMut(&str)) -> Result<()> {
    let missing = missing(packages)?;
    if missing.is_empty() {
        return Ok(());
    }
    say(&format!(
        "lab: installing with apt-get: {}",
        missing.join(" ")
    ));
    let apt = |args: &[&str]| {
        let mut command = Command::new("apt-get");
        command
            .args(["-q", "-y", "-o", "DPkg::Lock::Timeout=120"])
            .args(args)
            .env("DEBIAN_FRONTEND", "noninteractive");
        run(&mut command, None).with_context(|| format!("apt-get {}", args.join(" ")))
    };
    apt(&["update"])?;
    let mut install = vec!["install", "--no-install-recommends"];
    install.extend(&missing);
    let _quiet = NoServices::begin()?;
    apt(&install)?;
    for (package, service) in SERVICES {
        if missing.contains(package) {
            // The user did not ask for these services. Without systemd there is nothing to disable.
            let _ = Command::new("systemctl")
                .args(["--root=/", "disable", service])
                .stdin(Stdio::null())
                .output();
        }
    }
    Ok(())
}

/// Prevents packages from starting services while it exists; see `policy-rc.d` in invoke-rc.d(8).
struct NoServices(Option<&'static Path>);

impl NoServices {
    fn begin() -> Result<Self> {
        let policy = Path::new("/usr/sbin/policy-rc.d");
        if policy.exists() {
            return Ok(Self(None));
        }
        fs::write(policy, "#!/bin/sh\nexit 101\n")
            .and_then(|()| fs::set_permissions(policy, fs::Permissions::from_mode(0o755)))
            .context("writing policy-rc.d")?;
        Ok(Self(Some(policy)))
    }
}

impl Drop for NoServices {
    fn drop(&mut self) {
        if let Some(policy) = self.0 {
            let _ = fs::remove_file(policy);
        }
    }
}

/// Kernel limits with the values that the lab needs. The defaults allow only about twenty nodes; others fail without an
/// error.
const LIMITS: &[(&str, u64)] = &[
    ("fs/inotify/max_user_instances", 8192),
    ("fs/inotify/max_user_watches", 1_048_576),
    ("kernel/keys/maxkeys", 20_000),
    ("kernel/keys/maxbytes", 2_000_000),
];

/// Raises kernel limits that are too low.
fn ensure_limits(say: &mut dyn FnMut(&str)) -> Result<()> {
    for (name, wanted) in LIMITS {
        let path = Path::new("/proc/sys").join(name);
        let Ok(text) = fs::read_to_string(&path) else {
            continue;
        };
        let now: u64 = text.trim().parse().unwrap_or(0);
        if now < *wanted {
            say(&format!(
                "lab: raising {} from {now} to {wanted}",
                name.replace('/', ".")
            ));
            fs::write(&path, wanted.to_string())
                .with_context(|| format!("raising {}", path.display()))?;
        }
    }
    Ok(())
}

/// Fails if the user is not root.
pub fn ensure_root() -> Result<()> {
    if !rustix::process::geteuid().is_root() {
        bail!("the lab needs root: nodes need mounts, a bridge and trusted.* attributes");
    }
    Ok(())
}

/// Prepares the machine. Fails with a list of everything that it lacks.
pub fn ensure(say: &mut dyn FnMut(&str)) -> Result<()> {
    ensure_root()?;
    install(FOR_LAB, say)?;
    ensure_limits(say)?;
    let missing = missing_features();
    if !missing.is_empty() {
        bail!(
            "this machine cannot run the lab; it lacks:\n  {}",
            missing.join("\n  ")
        );
    }
    Ok(())
}
