//! Adopts a cluster that was built by hand with the commands of Rainbond's guide, including its mistakes. The plan must
//! explain each difference and change nothing else. `verify` must fail for every fault that the guide checks by hand.

mod guide;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{World, nodes_of};
use arcus_tests::{Checkout, Scenes, bare, root};
use guide::{COMPUTE, MANAGERS};

/// Longest time for an apply.
const LIMIT: Duration = Duration::from_secs(240);
/// Longest time for a plan or verification.
const LOOK: Duration = Duration::from_secs(120);

#[test]
#[ignore = "needs root and time: cargo xtask test --long rainbond-5"]
fn adopts_a_cluster_built_by_hand() -> Result<()> {
    let file = root().join("examples/rainbond-5/guide/cluster.yaml");
    let world = bare(&nodes_of(&file)?, |options| {
        options
            .knob("version", "5.0\n")
            .knob("install-seconds", "0\n")
    })?;
    let operator = Checkout::new(&world, &file)?.with_grctl("grctl-5.0");
    let cluster = ManualCluster {
        world: &world,
        operator: &operator,
    };
    let mut scenes = Scenes::default();
    scenes.play("build the cluster with the guide's commands", || {
        guide::build(&world)
    });
    scenes.play("the plan shows each difference with its reason", || {
        cluster.plan_explains_differences()
    });
    scenes.play(
        "verify works without a journal and reports the same differences",
        || cluster.verify_reports_differences(),
    );
    scenes.play(
        "apply corrects the cluster without remounting storage",
        || cluster.apply_adopts(),
    );
    scenes.play(
        "guide 3.4: storage faults that `mount | grep` does not show",
        || cluster.storage(),
    );
    scenes.play(
        "guide 5.2, 6.2 and 8.2: faults of managers and compute nodes",
        || cluster.nodes(),
    );
    scenes.play("guide 7.2: faults of the virtual address", || {
        cluster.address()
    });
    scenes.end();
    world.stop()
}

/// A cluster without a journal, and its operator.
struct ManualCluster<'w> {
    world: &'w World,
    operator: &'w Checkout<'w>,
}

const SERVERS: [&str; 2] = ["server1", "server2"];
/// Nodes that mount the shared directory.
const MEMBERS: [&str; 5] = ["manage01", "manage02", "manage03", "compute01", "compute02"];
const ALL: [&str; 7] = [
    "server1",
    "server2",
    "manage01",
    "manage02",
    "manage03",
    "compute01",
    "compute02",
];

/// Steps that the plan must have: verb, nodes or subject, and a part of the reason.
const DIFFERENCES: [(&str, &[&str], &str); 29] = [
    // The packaged unit of glusterd ends the bricks with it.
    ("unit-folder", &SERVERS, ""),
    ("unit-program", &SERVERS, "does not exist"),
    ("unit", &SERVERS, "does not exist"),
    ("unit-loaded", &SERVERS, "can end the bricks"),
    // Nothing protects GlusterFS from the OOM killer, or from a full disk.
    ("oom-program", &ALL, "does not exist"),
    ("oom-folder-0", &ALL, "does not exist"),
    ("oom-unit-0", &ALL, "does not exist"),
    ("oom", &ALL, "systemd has no OOM score for it"),
    ("reserve", &["data"], "it has none"),
    // The guide's fstab entry has no `_netdev`.
    ("mount", &MEMBERS, "fstab has other options"),
    (
        "options",
        &["data"],
        "network.ping-timeout is not set, should be 10",
    ),
    ("forward", &MEMBERS, "does not survive a reboot"),
    // The guide's keepalived has no health check, equal priorities and a well-known password.
    ("health", &MANAGERS, "does not exist"),
    ("configure", &MANAGERS, "differs"),
    ("run", &MANAGERS, CHANGES),
    // Without the health check, the best gateway is unknown.
    (
        "answering",
        &["vip"],
        "there is no program /etc/keepalived/arcus-gateway-check on this node",
    ),
    // Most addresses still point to the first manager.
    ("region", &["rainbond"], "wsurl is ws://10.99.0.11:6060"),
    ("domain", &["manage01"], "it resolves to 10.99.0.11"),
    ("names", &MEMBERS, "differs"),
    ("dns", &MEMBERS, "differs"),
    ("dns-update", &MEMBERS, "goodrain.me points to 10.99.0.11"),
    // These files contain only the managers that existed when the node was installed.
    ("pods-etcd", &MANAGERS, "differs"),
    ("agent-etcd", &MANAGERS, "differs"),
    ("agent-run", &MANAGERS, CHANGES),
    ("agent-healthy", &MANAGERS, CHANGES),
    // The installer leaves this file readable for everybody.
    ("protect-passwords", &["manage01"], "has the mode 0644"),
    // The guide does not bring compute nodes online.
    ("up", &COMPUTE, "offline"),
    ("joined", &COMPUTE, "offline"),
    ("proxy-run", &COMPUTE, "offline"),
];

/// The reason of a step that depends on a changed step.
const CHANGES: &str = "an earlier step changes what it depends on";

/// Checks of `verify` that must fail, with their nodes.
const FAILING: [(&str, &[&str]); 14] = [
    ("at-boot", &MEMBERS),
    ("options", &[]),
    ("fstab", &MEMBERS),
    ("configuration", &MANAGERS),
    ("right-holder", &[]),
    ("member", &COMPUTE),
    ("cluster-status", &[]),
    ("services", &[]),
    ("region", &[]),
    ("domain", &[]),
    ("names", &MEMBERS),
    ("dns", &MEMBERS),
    ("etcd-endpoints", &MANAGERS),
    ("passwords", &["manage01"]),
];

impl ManualCluster<'_> {
    fn sh(&self, node: &str, line: &str) -> Result<String> {
        self.world.node(node)?.sh(line)
    }

    /// Checks that fail now.
    fn failing(&self) -> Result<BTreeSet<String>> {
        Ok(self.operator.failing(LOOK)?.into_iter().collect())
    }

    /// Runs the commands in `broken`, requires that the checks in `wanted` fail, then runs the commands in `repairs`.
    fn fail(
        &self,
        broken: &[(&str, &str)],
        wanted: &[&str],
        repairs: &[(&str, &str)],
    ) -> Result<()> {
        let do_all = |lines: &[(&str, &str)]| {
            lines.iter().try_for_each(|(node, line)| {
                self.sh(node, line)
                    .map(drop)
                    .with_context(|| format!("{node}: {line}"))
            })
        };
        let seen = do_all(broken).and_then(|()| self.failing());
        do_all(repairs)?;
        let seen = seen?;
        let missing: Vec<&&str> = wanted
            .iter()
            .filter(|name| !seen.contains(**name))
            .collect();
        ensure!(
            missing.is_empty(),
            "{missing:?} pass; what fails is {seen:?}"
        );
        Ok(())
    }

    fn verify_passes(&self) -> Result<()> {
        self.operator.run(&["verify"], LIMIT)?.code(0).map(drop)
    }

    fn plan_explains_differences(&self) -> Result<()> {
        let plan = self.operator.json(&["plan"], 0, LOOK)?;
        let steps = plan["steps"].as_array().context("no steps")?;
        let wanted: BTreeSet<String> = DIFFERENCES
            .iter()
            .flat_map(|(verb, on, _)| on.iter().map(move |on| format!("{verb}:{on}")))
            .collect();
        let reasons: BTreeMap<String, String> = steps
            .iter()
            .filter(|step| step["plugin"] != "machines")
            .map(|step| {
                (
                    step["id"].as_str().unwrap_or_default().to_owned(),
                    step["why"].as_str().unwrap_or_default().to_owned(),
                )
            })
            .collect();
        let planned: BTreeSet<String> = reasons.keys().cloned().collect();
        ensure!(
            planned == wanted,
            "missing steps: {:?}; unexpected steps: {:#?}",
            &wanted - &planned,
            reasons
                .iter()
                .filter(|(id, _)| !wanted.contains(*id))
                .collect::<Vec<_>>()
        );
        for (id, why) in &reasons {
            let word = DIFFERENCES
                .iter()
                .find(|(verb, ..)| id.split(':').next() == Some(verb))
                .map_or("", |(.., word)| word);
            ensure!(
                why.starts_with("first time: ") && why.contains(word),
                "the reason of {id} is {why:?}, without {word:?}"
            );
        }
        ensure!(
            plan["later"].as_array().is_some_and(Vec::is_empty),
            "deferred steps: {}",
            plan["later"]
        );
        // The text output shows the old and the new lines of files.
        self.operator
            .run(&["plan", "-v", "--diff"], LOOK)?
            .code(0)?
            .says("auth_pass 1111")?
            .says("fstab has other options")
            .map(drop)
    }

    fn verify_reports_differences(&self) -> Result<()> {
        let seen = self.failing()?;
        let of = |(check, on): &(&str, &[&str])| match on.is_empty() {
            true => vec![(*check).to_owned()],
            false => on.iter().map(|node| format!("{check}@{node}")).collect(),
        };
        let wanted: BTreeSet<String> = FAILING.iter().flat_map(of).collect();
        ensure!(
            seen == wanted,
            "too many: {:?}; missing: {:?}",
            &seen - &wanted,
            &wanted - &seen
        );
        ensure!(
            !self.operator.folder().join(".arcus/runs").exists(),
            "there is a journal"
        );
        Ok(())
    }

    /// Mount ids, which change with a new mount.
    fn mounts(&self) -> Result<Vec<String>> {
        MEMBERS
            .iter()
            .map(|node| {
                self.sh(
                    node,
                    "awk '$5 == \"/grdata\" { print $1, $3 }' /proc/self/mountinfo",
                )
            })
            .collect()
    }

    fn apply_adopts(&self) -> Result<()> {
        let before = self.mounts()?;
        self.operator.converged(&["--accept", "outage"], LIMIT)?;
        ensure!(
            self.mounts()? == before,
            "the shared directory was remounted"
        );
        for node in MEMBERS {
            self.sh(node, "[ \"$(grep -c /grdata /etc/fstab)\" = 1 ] && grep -q '^server1:/data /grdata glusterfs .*_netdev' /etc/fstab").with_context(|| format!("fstab of {node}"))?;
        }
        for node in MANAGERS {
            self.sh(node, "grep -q 'auth_pass 1111' /etc/keepalived/keepalived.conf.arcus-original && grep -q 'virtual_router_id 51' /etc/keepalived/keepalived.conf && ! grep -q 1111 /etc/keepalived/keepalived.conf")
                .with_context(|| format!("keepalived on {node}"))?;
        }
        ensure!(
            self.sh("manage01", "cat /var/log/standin-grctl-init.log")?
                .lines()
                .count()
                == 1,
            "the platform was initialised again"
        );
        Ok(())
    }

    fn storage(&self) -> Result<()> {
        // Lazy, because the platform reads the directory from time to time.
        let gone = ("compute01", "umount -l /grdata");
        let back = ("compute01", "umount -l /grdata; mount /grdata");
        self.fail(&[gone], &["mounted@compute01", "shared@compute01"], &[back])?;
        let content = "mkdir -p /srv/old && mount --bind /srv/old /grdata && mount | grep /grdata && ! findmnt -t fuse.glusterfs /grdata";
        self.fail(
            &[gone, ("compute01", content)],
            &["mounted@compute01", "shared@compute01"],
            &[back],
        )?;
        self.fail(
            &[
                (
                    "compute02",
                    "sed -i.was /grdata/d /etc/fstab && mount | grep /grdata",
                ),
                ("server2", "pkill -x glusterfsd"),
            ],
            &["fstab@compute02", "bricks"],
            &[("compute02", "mv /etc/fstab.was /etc/fstab")],
        )?;
        // `arcus apply` also starts the stopped brick.
        self.operator.converged(&[], LIMIT)
    }

    fn nodes(&self) -> Result<()> {
        let first = "manage01";
        let uid = self.sh(
            first,
            "grctl node list | awk '$4 == \"10.99.0.21\" { print $2 }'",
        )?;
        let (cordon, uncordon) = (
            format!("grctl node cordon {}", uid.trim()),
            format!("grctl node uncordon {}", uid.trim()),
        );
        self.fail(
            &[
                ("manage02", "systemctl stop node rbd-gateway"),
                ("manage03", "systemctl stop etcd"),
                (first, &cordon),
                ("compute02", "systemctl stop node"),
                // The guide's own check still shows these nodes as running.
                (first, "grctl node list | grep -q '10.99.0.12 .* running ' && grctl node list | grep -q '10.99.0.22 .* running '"),
            ],
            &[
                "member@manage02", "gateway@manage02", "gateway-reached@manage02", "etcd@manage03", "etcd-reached@manage03", "member@compute01",
                "member@compute02",
            ],
            &[("manage02", "systemctl start rbd-gateway node"), ("manage03", "systemctl start etcd"), (first, &uncordon), ("compute02", "systemctl start node")],
        )?;
        self.fail(
            &[(first, "systemctl stop rbd-api")],
            &[
                "api@manage01",
                "api-reached@manage01",
                "cluster-status",
                "services",
            ],
            &[(first, "systemctl start rbd-api")],
        )?;
        self.verify_passes()
    }

    fn address(&self) -> Result<()> {
        // One backup is stopped. The guide would only see the address move to the other.
        self.fail(
            &[("manage02", "systemctl stop keepalived")],
            &["keepalived@manage02"],
            &[("manage02", "systemctl start keepalived")],
        )?;
        // With a wrong router id, two nodes hold the address.
        let mistyped = "cp /etc/keepalived/keepalived.conf /root/right && sed -i 's/virtual_router_id 51/virtual_router_id 52/' /etc/keepalived/keepalived.conf && systemctl restart keepalived && \
                        for i in $(seq 100); do ip -4 addr show eth0 | grep -q 10.99.0.100 && exit 0; sleep 0.1; done; exit 1";
        self.fail(
            &[("manage02", mistyped)],
            &["one-holder", "configuration@manage02"],
            &[(
                "manage02",
                "cp /root/right /etc/keepalived/keepalived.conf && systemctl restart keepalived",
            )],
        )?;
        // A machine that is not a gateway in the cluster file uses the router id.
        let speaks = format!("systemd-run -q --unit=stranger /usr/bin/perl -e '{STRANGER}'");
        self.fail(&[("compute01", &speaks)], &["unlisted"], &[])?;
        // Only a plan that starts or reconfigures keepalived listens for other routers.
        self.sh("manage02", "systemctl stop keepalived")?;
        let planned = self.operator.run(&["plan"], LOOK)?.code(0);
        self.sh("manage02", "systemctl start keepalived")?;
        self.sh("compute01", "systemctl stop stranger")?;
        planned?.says("compute01 at 10.99.0.21 (priority 90)")?;
        self.verify_passes()
    }
}

/// Sends VRRP version 2 advertisements with router id 51 and priority 90.
const STRANGER: &str = r#"socket(S, 2, 3, 112) or die; setsockopt(S, 0, 33, pack("C", 255));
while (1) {
  send(S, pack("C8", 0x21, 51, 90, 1, 0, 1, 0, 0) . pack("C4", 10, 99, 0, 100), 0, pack("Sna4x8", 2, 0, pack("C4", 224, 0, 0, 18)));
  select(undef, undef, undef, 0.3);
}"#;
