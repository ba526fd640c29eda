//! Never two writers, and no false alarm: faults of all kinds hit a real MariaDB, and a writer that takes no locks.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use arcus_lab::users::{ADDRESS, Users};
use arcus_lab::{Node, World, nodes_of, wait_until};
use arcus_tests::{Checkout, bare, root, stage};

const LIMIT: Duration = Duration::from_secs(900);
const FAULTS: u64 = 20;
/// How long a paused node stays so, and how long an old writer gets to show itself.
const PAUSE: Duration = Duration::from_secs(60);
const OVERLAP: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy)]
enum Fault {
    Power,
    Isolation,
    Kubelet,
    Api,
    Pause,
}
const KINDS: [Fault; 5] = [
    Fault::Power,
    Fault::Isolation,
    Fault::Kubelet,
    Fault::Api,
    Fault::Pause,
];

impl Fault {
    fn inject(self, node: &Node<'_>) -> Result<()> {
        match self {
            Self::Power => node.power_off(),
            Self::Isolation => node.cut(),
            Self::Kubelet => node.sh("systemctl stop kubelet").map(drop),
            Self::Api => node
                .sh("iptables -I OUTPUT -p tcp --dport 6443 -j DROP")
                .map(drop),
            Self::Pause => node.pause(),
        }
    }

    fn restore(self, node: &Node<'_>) -> Result<()> {
        match self {
            Self::Power => node.power_on().map(drop),
            Self::Isolation => node.heal(),
            Self::Kubelet => node.sh("systemctl start kubelet").map(drop),
            Self::Api => node
                .sh("iptables -D OUTPUT -p tcp --dport 6443 -j DROP")
                .map(drop),
            Self::Pause => node.resume(),
        }
    }
}

struct Cluster<'w> {
    world: &'w World,
    checkout: Checkout<'w>,
    /// The node that the next requests must avoid.
    victim: Mutex<String>,
}

/// Builds the example, starts both applications, and runs the test.
fn with_writers(test: impl FnOnce(&Cluster<'_>) -> Result<()>) -> Result<()> {
    let file = root().join("examples/kubernetes/cluster.yaml");
    let world = bare(&nodes_of(&file)?, |options| options)?;
    let cluster = Cluster {
        checkout: Checkout::new(&world, &file)?,
        world: &world,
        victim: Mutex::default(),
    };
    stage("build the cluster, and start both writers", || {
        cluster.checkout.converged(&[], LIMIT)?;
        cluster
            .users()?
            .apply(include_str!("../cases/writers.yaml"))?;
        cluster.users()?.runs("app=writer", "")?;
        cluster
            .eventually("CREATE TABLE IF NOT EXISTS test.numbers (n INT PRIMARY KEY)")
            .map(drop)
    })?;
    test(&cluster)?;
    drop(cluster);
    world.stop()
}

#[test]
#[ignore = "half an hour: cargo xtask test --long fencing"]
fn no_committed_row_is_lost_and_writers_never_overlap() -> Result<()> {
    let seed: u64 = std::env::var("ARCUS_SEED").map_or(Ok(1), |seed| seed.parse())?;
    with_writers(|cluster| {
        let (committed, _) = cluster.inserting(|| {
            let mut kinds = KINDS;
            let mut random = seed;
            for number in 0..FAULTS as usize {
                random = random
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1);
                // Each round of five has every kind, in a seeded order.
                let place = number % kinds.len();
                kinds.swap(
                    place,
                    place + (random >> 33) as usize % (KINDS.len() - place),
                );
                let target = ["app=database", "app=writer"][(random >> 63) as usize];
                let name = format!(
                    "seed {seed}, fault {number}: {:?} hits {target}",
                    kinds[place]
                );
                stage(&name, || {
                    cluster.survives(kinds[place], target)?;
                    ensure!(cluster.overlaps()? == 0, "two writers overlap");
                    Ok(())
                })?;
            }
            Ok(())
        })?;
        stage("all committed rows exist", || cluster.has(&committed))
    })
}

/// Shows that the test above can fail. The new database cannot start here, because the old one keeps its locks.
#[test]
#[ignore = "five minutes: cargo xtask test --long fencing"]
fn without_the_fence_two_writers_overlap() -> Result<()> {
    with_writers(|cluster| {
        cluster.on_all("printf '#!/bin/sh\\ncat >/dev/null\\n' > /usr/sbin/nft")?;
        let victim = cluster.injects(Fault::Api, "app=writer")?;
        cluster.users()?.runs("app=writer", victim.name())?;
        sleep(OVERLAP);
        let count = cluster.overlaps()?;
        eprintln!("   {count} lines of an old writer");
        ensure!(count > 0, "no overlap was found");
        Ok(())
    })
}

#[test]
#[ignore = "twenty minutes: cargo xtask test --long fencing"]
fn a_healthy_node_is_never_lost_and_all_recover_from_a_power_loss() -> Result<()> {
    with_writers(|cluster| {
        let pods = "get pods -o jsonpath='{range .items[*]}{.metadata.uid} {.status.containerStatuses[*].restartCount} {end}'";
        let before = cluster.users()?.until(pods, |_| true)?;
        let (mut committed, failed) = cluster.inserting(|| {
            stage("ten minutes of full load", || {
                cluster.is_busy(Duration::from_secs(600))
            })
        })?;
        ensure!(failed == 0, "{failed} inserts failed under load");
        // Requests to the virtual address fail while it moves, so only the writer counts here.
        let (more, _) = cluster.inserting(|| {
            for node in cluster.world.nodes() {
                stage(
                    &format!("a network pause of 3 s on {}", node.name()),
                    || {
                        node.cut()?;
                        sleep(Duration::from_secs(3));
                        node.heal()?;
                        sleep(Duration::from_secs(20));
                        Ok(())
                    },
                )?;
                stage(&format!("a restart of the API on {}", node.name()), || {
                    node.sh("pkill -KILL -x kube-apiserver")?;
                    let own = format!("--server https://{}:6443 get --raw /readyz", node.address());
                    cluster.users()?.until(&own, |_| true).map(drop)
                })?;
            }
            stage("the whole API is down for a minute", || {
                cluster.on_all("pkill -STOP -x kube-apiserver")?;
                sleep(PAUSE);
                cluster.on_all("pkill -CONT -x kube-apiserver")?;
                sleep(Duration::from_secs(30));
                Ok(())
            })
        })?;
        committed.extend(more);
        stage("nothing was evicted, and no write has failed", || {
            let users = cluster.users()?;
            let lost = users.until(
                "get events --field-selector reason=NodeLost -o name",
                |_| true,
            )?;
            ensure!(lost.is_empty(), "{}", users.node.kubectl("get events")?);
            ensure!(
                users.until(pods, |_| true)? == before,
                "a pod was replaced or restarted"
            );
            let log = users.until("logs deployment/writer", |_| true)?;
            ensure!(log.is_empty(), "{log}");
            Ok(())
        })?;
        stage("all machines lose power, and return slowly", || {
            let nodes = cluster.world.nodes();
            nodes.iter().try_for_each(Node::power_off)?;
            for node in nodes.iter().rev() {
                node.power_on()?;
                sleep(Duration::from_secs(40));
            }
            cluster.has(&committed)?;
            cluster.users()?.all_have_rejoined()?;
            ensure!(cluster.overlaps()? == 0, "two writers overlap");
            // A file that is being written always seems to need healing.
            cluster
                .users()?
                .node
                .kubectl("delete deployment/writer statefulset/database")?;
            cluster.checkout.run(&["verify"], LIMIT)?.code(0).map(drop)
        })
    })
}

impl Cluster<'_> {
    fn users(&self) -> Result<Users<'_>> {
        Users::beside(
            self.world,
            &self.victim.lock().expect("no panic while held"),
        )
    }

    fn on_all(&self, line: &str) -> Result<()> {
        let nodes = self.world.nodes();
        nodes.iter().try_for_each(|node| node.sh(line).map(drop))
    }

    fn sql(&self, statement: &str) -> Result<String> {
        let client = format!(
            "timeout 30 mariadb --no-defaults --connect-timeout=10 -N -h {ADDRESS} -P 13306"
        );
        self.users()?.node.sh(&format!("{client} -e '{statement}'"))
    }

    fn eventually(&self, statement: &str) -> Result<String> {
        let mut answer = Ok(String::new());
        let waited = wait_until("the database", LIMIT / 3, || {
            sleep(Duration::from_secs(1));
            answer = self.sql(statement);
            Ok(answer.is_ok())
        });
        answer.and_then(|answer| waited.map(|_| answer))
    }

    /// Inserts rows while `during` runs. Returns the committed ones, and the number of the others.
    fn inserting(&self, during: impl FnOnce() -> Result<()>) -> Result<(Vec<u32>, usize)> {
        let first: u32 = self
            .eventually("SELECT COALESCE(MAX(n), 0) + 100 FROM test.numbers")?
            .trim()
            .parse()?;
        let stop = AtomicBool::new(false);
        thread::scope(|scope| {
            let inserts = scope.spawn(|| {
                let numbers = (first..).take_while(|_| !stop.load(Ordering::Relaxed));
                let (committed, failed): (Vec<u32>, Vec<u32>) = numbers.partition(|number| {
                    sleep(Duration::from_millis(300));
                    self.sql(&format!("INSERT INTO test.numbers VALUES ({number})"))
                        .is_ok()
                });
                (committed, failed.len())
            });
            let result = during();
            stop.store(true, Ordering::Relaxed);
            result.map(|()| inserts.join().expect("inserting does not panic"))
        })
    }

    fn has(&self, committed: &[u32]) -> Result<()> {
        let rows = self.eventually("SELECT n FROM test.numbers")?;
        let rows: BTreeSet<u32> = rows.lines().filter_map(|row| row.parse().ok()).collect();
        let lost: Vec<&u32> = committed.iter().filter(|it| !rows.contains(it)).collect();
        eprintln!("   {} committed rows", committed.len());
        ensure!(committed.len() > 100 && lost.is_empty(), "lost: {lost:?}");
        Ok(())
    }

    /// Injects the fault into the node of this pod.
    fn injects(&self, fault: Fault, target: &str) -> Result<Node<'_>> {
        let name = self.users()?.runs(target, "")?;
        let victim = self.world.node(&name)?;
        *self.victim.lock().expect("no panic while held") = name;
        fault.inject(&victim).map(|()| victim)
    }

    /// Takes the node of this pod away until both applications run elsewhere, and waits until it has rejoined.
    fn survives(&self, fault: Fault, target: &str) -> Result<()> {
        let victim = self.injects(fault, target)?;
        let (name, users, begun) = (victim.name(), self.users()?, Instant::now());
        users.runs("app=database", name)?;
        users.runs("app=writer", name)?;
        self.eventually("SELECT COUNT(*) FROM test.numbers")?;
        eprintln!(
            "   both run without {name} after {:.0} s",
            begun.elapsed().as_secs_f32()
        );
        sleep(match fault {
            Fault::Pause => PAUSE.saturating_sub(begun.elapsed()),
            _ => OVERLAP,
        });
        fault.restore(&victim)?;
        users.all_have_rejoined()?;
        let own = format!(
            "--server https://{}:6443 get --raw /readyz",
            victim.address()
        );
        users.until(&own, |_| true).map(drop)
    }

    /// The number of lines that a writer has added after its successor began. The present one must have written.
    fn overlaps(&self) -> Result<usize> {
        let users = self.users()?;
        let lines = users
            .node
            .sh("cat /srv/shared/claims/default_writer_*/lines")?;
        let mut writers: Vec<&str> = Vec::new();
        let mut late = 0;
        for line in lines.lines() {
            match writers.iter().position(|writer| *writer == line) {
                None => writers.push(line),
                Some(place) => late += usize::from(place + 1 < writers.len()),
            }
        }
        let pods = users.until("get pods -l app=writer -o name", |_| true)?;
        let last = writers.last().unwrap_or(&"nobody");
        ensure!(
            late > 0 || pods.contains(last),
            "{last} wrote last, not {pods}"
        );
        Ok(late)
    }

    /// Keeps all processors busy, with programs on the nodes.
    fn is_busy(&self, time: Duration) -> Result<()> {
        let unit = format!(
            "systemd-run -p RuntimeMaxSec={} --collect sh -c 'while :; do :; done'",
            time.as_secs()
        );
        self.on_all(&format!("for _ in $(seq $(nproc)); do {unit}; done"))?;
        sleep(time);
        Ok(())
    }
}
