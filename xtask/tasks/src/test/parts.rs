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

/// Name, rough minutes after the build, and content.
#[rustfmt::skip]
const PARTS: &[(&str, u32, &str)] = &[
    ("adoption", 21, "a cluster of others is adopted and upgraded, grows, and returns from a snapshot"),
    ("agent", 9, "the simulation of the agent"),
    ("archive", 44, "`cargo xtask dist`, and its agent"),
    ("attacks", 12, "hostile plugins, cluster files and nodes; approvals and registries"),
    ("backup", 44, "restores of a whole cluster without the internet, with MariaDB and a grown disk"),
    (BACKUP_MODEL, 10, "the model test of the backup, and planted bugs"),
    ("cargo-install", 65, "`cargo install` from Git"),
    ("disks", 29, "volumes with ext4: damage, healing, a lost storage; further addresses; alert rules"),
    ("drills", 18, "the guide's cluster with all drills; commands that only read"),
    ("errors", 4, "errors on real nodes; repairs of GlusterFS"),
    ("faults", 38, "repairs of Kubernetes; hardening; a volume through a migration"),
    ("fence", 35, "real faults against MariaDB; no false alarm; planted faults"),
    ("firewalls", 37, "firewalls, time, reboots and a reset on Debian 12 and 13; a load balancer and a proxy"),
    ("installation", 45, "plain Cargo in a fresh clone, without root"),
    ("lab", 3, "the lab itself"),
    ("last-release", 10, "a cluster of release 5 is upgraded; its old backup and a new one return"),
    ("life", 82, "the cluster of `arcus init` under one workload: a dead machine, upgrades, growth, restores"),
    ("life-emergencies", 85, "two of three machines lost; new addresses; certificates, containerd, host names"),
    ("life-health", 25, "faults that leave the processes running: one cause, and advice that works"),
    ("life-replacements", 45, "other kinds of new machines; a restore and growth in another order"),
    ("life-restores", 50, "dumps; S3 and SFTP; etcd beside a fence; a backup from the middle of an upgrade and a removal"),
    ("life-storage", 50, "a full storage; deleted claims; a rejected peer; the move to Debian 13"),
    ("migration", 32, "from one storage to another, with kills"),
    ("nfs", 44, "folders and disks on NFS; a NAS; on kernels of their own"),
    ("nodes", 25, "one control plane becomes three, and one is reinstalled; ten machines"),
    ("offline", 34, "bundles, with charts and manifests; Kubernetes from files"),
    ("plugins", 23, "the guide, templates and examples for plugin authors"),
    ("power", 25, "a virtual machine loses its power during an apply, and runs out of memory"),
    ("rainbond-5", 22, "5.0, scaling, adoption, flannel, CentOS 7"),
    ("rainbond-6", 45, "its administrator and registry; restores from its backup; the loss of a machine"),
    ("real-charts", 24, "three public charts, compared with plain Helm; large CRDs; local-path-provisioner"),
    ("real-networks", 33, "the real Calico, a reset, and the real flannel"),
    ("real-policies", 5, "the real kube-router against a model"),
    ("real-rainbond", 50, "the real Rainbond and etcd 3.6: closed, an application, restores, three power losses"),
    ("releases", 21, "clusters that releases 1, 2 and 4 have built"),
    ("second-year", 32, "health, ports, credentials, a private registry; updates and a growing storage, under a writer"),
    (SIMULATION, 36, "the simulation of the engine, and planted bugs"),
    ("vm", 76, "a virtual machine in a cluster: swap, metrics, a disk that grows, a reboot, a power loss"),
    (WORKERS, 5, "100 workers on the fake cluster: the limits of plugins, and one more worker"),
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
    print_table(
        record,
        "TESTS",
        PARTS.iter().map(|(name, _, what)| (*name, *what)),
    );
    println!(
        "\nthe passes are from {FILE}; AGE counts commits; ~ marks an estimate for two slow CPUs"
    );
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
        let estimate = PARTS.iter().find(|it| it.0 == name).map_or(0, |it| it.1);
        let (minutes, commit, age) = match record.passes.get(name) {
            Some(it) => (
                it.minutes.to_string(),
                it.commit.as_str(),
                record.age(it).unwrap_or("?".into()),
            ),
            None => (format!("~{estimate}"), "none", String::new()),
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
