//! The parts of the long tests. A test names its part in its `#[ignore]`.

use super::record::{FILE, Record};

/// The name for the parts of [`RELEASE_CHECK`].
pub const BEFORE_RELEASE: &str = "before-release";
/// The shortest first.
pub const RELEASE_CHECK: [&str; 3] = ["last-release", "fence", "life"];
/// The parts that also plant bugs.
pub const SIMULATION: &str = "simulation";
pub const BACKUP_MODEL: &str = "backup-model";
const WORKERS: &str = "workers";

/// Name and content.
#[rustfmt::skip]
const PARTS: &[(&str, &str)] = &[
    ("adoption", "a cluster of others is adopted and upgraded, grows, and returns from a snapshot"),
    ("agent", "the simulation of the agent"),
    ("archive", "`cargo xtask dist`, and its agent"),
    ("attacks", "hostile plugins, cluster files and nodes; approvals and registries"),
    ("backup", "restores of a whole cluster without the internet, with MariaDB and a grown disk"),
    (BACKUP_MODEL, "the model test of the backup, and planted bugs"),
    ("cargo-install", "`cargo install` from Git"),
    ("disks", "volumes with ext4: damage, healing, a lost storage; further addresses; alert rules"),
    ("drills", "the guide's cluster with all drills; commands that only read"),
    ("errors", "errors on real nodes; repairs of GlusterFS"),
    ("faults", "repairs of Kubernetes; hardening; a volume through a migration"),
    ("fence", "real faults against MariaDB; no false alarm; planted faults"),
    ("firewalls", "firewalls, time, reboots and a reset on Debian 12 and 13; a load balancer and a proxy"),
    ("installation", "plain Cargo in a fresh clone, without root"),
    ("lab", "the lab itself"),
    ("last-release", "a cluster of release 6 is upgraded, with and without `defaults`; its old backup and a new one return"),
    ("life", "the cluster of `arcus init` under one workload: a dead machine, upgrades, growth, restores"),
    ("life-backups", "busy databases on XFS; one file, a copy of a PVC, a namespace; `arcus volumes`"),
    ("life-ceph", "a third party's plugin for a real Ceph outside the cluster: five faults, a new machine, a restore"),
    ("life-cloud", "`life` on nodes like cloud images of Ubuntu; a restart of their network"),
    ("life-emergencies", "two of three machines lost; new addresses; certificates, containerd, host names"),
    ("life-away", "a node is lost, in maintenance or back in time, and the operator works on"),
    ("life-health", "faults that leave the processes running: one cause, and advice that works"),
    ("life-replacements", "other kinds of new machines; a restore and growth in another order"),
    ("life-restores", "dumps; S3 and SFTP; etcd beside a fence; a backup from the middle of an upgrade and a removal"),
    ("life-storage", "a full storage; deleted claims; a rejected peer; the move to Debian 13"),
    ("migration", "from one storage to another, with kills"),
    ("nfs", "folders and disks on NFS; a NAS; on kernels of their own"),
    ("nodes", "one control plane becomes three, and one is reinstalled; ten machines"),
    ("offline", "bundles, with charts and manifests; Kubernetes from files"),
    ("plugins", "the guide, templates and examples for plugin authors"),
    ("power", "a virtual machine loses its power during an apply, and runs out of memory"),
    ("rainbond-5", "5.0, scaling, adoption, flannel, CentOS 7"),
    ("rainbond-6", "its administrator and registry; restores from its backup; the loss of a machine"),
    ("real-charts", "three public charts, compared with plain Helm; large CRDs; local-path-provisioner"),
    ("real-ingress", "Traefik's default image: annotations of nginx, protections, redirects; cert-manager and Pebble"),
    ("real-networks", "the real Calico, a reset, and the real flannel with kube-router"),
    ("real-policies", "the real kube-router against a model"),
    ("real-rainbond", "the real Rainbond and etcd 3.6: closed, an application, restores, three power losses"),
    ("releases", "clusters that releases 1, 2, 4 and 5 have built"),
    ("second-year", "health, ports, credentials, a private registry; updates and a growing storage, under a writer"),
    (SIMULATION, "the simulation of the engine, and planted bugs"),
    ("vm", "a virtual machine in a cluster: swap, metrics, a disk that grows, a reboot, a power loss"),
    (WORKERS, "100 workers on the fake cluster: the limits of plugins, and one more worker"),
];

/// A part that runs a package's tests of the first level again, with more seeds.
pub struct Seeded {
    part: &'static str,
    pub package: &'static str,
    pub seeds: &'static str,
}

const SEEDED: &[Seeded] = &[
    Seeded {
        part: "agent",
        package: "arcus-agent",
        seeds: "0..2000",
    },
    Seeded {
        part: BACKUP_MODEL,
        package: "arcus-backup",
        seeds: "0..1000",
    },
    Seeded {
        part: SIMULATION,
        package: "arcus-simulation",
        seeds: "0..1000",
    },
];

pub fn exists(name: &str) -> bool {
    PARTS.iter().any(|(part, ..)| *part == name)
}

/// Whether the part needs no lab.
pub fn is_simulated(name: &str) -> bool {
    name == WORKERS || seeded(name).is_some()
}

pub fn seeded(name: &str) -> Option<&'static Seeded> {
    SEEDED.iter().find(|it| it.part == name)
}

pub fn print(record: &Record<'_>) {
    print_table(record, "TESTS", PARTS.iter().copied());
    println!("\nthe passes are from {FILE}; AGE counts commits");
    println!(
        "run them with `cargo xtask test --long PART...`; CONTRIBUTING.md says which ones a change needs"
    );
    println!("`{BEFORE_RELEASE}` stands for {}", RELEASE_CHECK.join(", "));
}

/// Prints the last pass of each part, and one more column.
pub fn print_table<'a>(
    record: &Record<'_>,
    column: &str,
    rows: impl Iterator<Item = (&'a str, &'a str)>,
) {
    println!("\nPART              MINUTES  LAST PASS   AGE  {column}");
    for (name, text) in rows {
        let (minutes, commit, age) = match record.passes.get(name) {
            Some(it) => (
                it.minutes.to_string(),
                it.commit.as_str(),
                record.age(it).unwrap_or("?".into()),
            ),
            None => (String::new(), "none", String::new()),
        };
        println!("{name:<17} {minutes:>7}  {commit:<9} {age:>5}  {text}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_and_the_release_check_have_only_parts_that_exist() {
        let root = std::path::Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        for name in Record::read(root)
            .unwrap()
            .passes
            .keys()
            .map(String::as_str)
            .chain(RELEASE_CHECK)
        {
            assert!(exists(name), "{name}");
        }
    }

    #[test]
    fn the_guide_for_contributors_names_every_part() {
        let guide = include_str!("../../../../CONTRIBUTING.md");
        for (name, ..) in PARTS {
            assert!(guide.contains(&format!("`{name}`")), "{name}");
        }
    }
}
