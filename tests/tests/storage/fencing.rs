//! Never two writers, and no false alarm: faults of all kinds hit a real MariaDB, and a writer that takes no locks.
//! At the end, planted faults show that the scenes of CI can fail.

mod limits;

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use arcus_lab::users::{ADDRESS, Users};
use arcus_lab::{Node, World, wait_until};
use arcus_tests::{Checkout, stage};

use crate::storage::promises::{self, CUT_API, OVERLAP, RESTORE_API};

const LIMIT: Duration = Duration::from_secs(900);
/// How long all processors are busy. A node counts as lost after a few seconds.
const LOAD: Duration = Duration::from_secs(180);
/// How long a paused node stays so.
const PAUSE: Duration = Duration::from_secs(60);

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
            Self::Api => node.sh(CUT_API).map(drop),
            Self::Pause => node.pause(),
        }
    }

    fn restore(self, node: &Node<'_>) -> Result<()> {
        match self {
            Self::Power => node.power_on().map(drop),
            Self::Isolation => node.heal(),
            Self::Kubelet => node.sh("systemctl start kubelet").map(drop),
            Self::Api => node.sh(RESTORE_API).map(drop),
            Self::Pause => node.resume(),
        }
    }
}

struct Cluster<'w> {
    world: &'w World,
    checkout: Checkout<'w>,
    /// The node that the next requests must avoid.
    victim: Mutex<String>,
    /// The rows that the database has acknowledged.
    committed: Mutex<Vec<u32>>,
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long fence"]
fn no_committed_row_is_lost_and_writers_never_overlap() -> Result<()> {
    on_a_cluster(&[
        ("build the cluster, and start both writers", |it| {
            it.starts()
        }),
        ("a healthy node is never lost", |it| it.has_no_false_alarm()),
        ("each kind of fault", |it| it.survives_faults()),
        ("all machines lose power, and return slowly", |it| {
            it.returns()
        }),
        ("delete the claims of both writers", |it| {
            it.deletes_claims()
        }),
        ("`verify` notices an open storage", |it| {
            it.notices_an_open_storage()
        }),
        ("without a fence, pods wait and the quorum stays", |it| {
            limits::pods_wait_and_the_quorum_stays(it.world).and_then(|()| it.heals())
        }),
        ("a removed node writes nothing", |it| {
            limits::a_removed_node_writes_nothing(it.world, &it.checkout)
        }),
        ("CI notices a backup that omits files", |it| {
            it.notices_a_bad_backup()
        }),
        ("CI notices a fence that does nothing", |it| {
            it.notices_a_bad_fence()
        }),
    ])
}

type Stage = fn(&Cluster<'_>) -> Result<()>;

fn on_a_cluster(stages: &[(&str, Stage)]) -> Result<()> {
    let world = promises::lab(&[("k4", 14)])?;
    let cluster = Cluster {
        checkout: Checkout::new(&world, &promises::example())?,
        world: &world,
        victim: Mutex::default(),
        committed: Mutex::default(),
    };
    for (what, run) in stages {
        stage(what, || run(&cluster))?;
    }
    drop(cluster);
    world.stop()
}

/// Fails unless the scene has failed with this message.
fn fails_with(message: &str, scene: Result<()>) -> Result<()> {
    let error = scene.err().context("the planted fault was not found")?;
    ensure!(error.to_string().starts_with(message), "{error:#}");
    eprintln!(
        "   {}",
        error.to_string().lines().next().unwrap_or_default()
    );
    Ok(())
}

impl Cluster<'_> {
    fn starts(&self) -> Result<()> {
        self.checkout.converged(&[], LIMIT)?;
        self.users()?.apply(promises::WRITERS)?;
        self.users()?.runs("app=writer", "")?;
        self.eventually("CREATE TABLE IF NOT EXISTS test.numbers (n INT PRIMARY KEY)")
            .map(drop)
    }

    fn has_no_false_alarm(&self) -> Result<()> {
        let users = self.users()?;
        let pods = "get pods -o jsonpath='{range .items[*]}{.metadata.uid} {.status.containerStatuses[*].restartCount} {end}'";
        let before = users.until(pods, |_| true)?;
        let failed = self.inserting(|| stage("full load", || self.is_busy(LOAD)))?;
        ensure!(failed == 0, "{failed} inserts failed under load");
        // Requests to the virtual address fail while it moves, so only the writer counts here.
        self.inserting(|| self.is_disturbed())?;
        let lost = "get events --field-selector reason=NodeLost -o name";
        let lost = users.until(lost, |_| true)?;
        ensure!(lost.is_empty(), "{}", users.node.kubectl("get events")?);
        ensure!(
            users.until(pods, |_| true)? == before,
            "a pod was replaced or restarted"
        );
        let log = users.until("logs deployment/writer", |_| true)?;
        ensure!(log.is_empty(), "{log}");
        Ok(())
    }

    /// Faults that must not count as the loss of a node.
    fn is_disturbed(&self) -> Result<()> {
        for node in promises::members(self.world) {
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
                self.users()?.until(&own, |_| true).map(drop)
            })?;
        }
        stage("the whole API is down for a minute", || {
            self.on_all("pkill -STOP -x kube-apiserver")?;
            sleep(PAUSE);
            self.on_all("pkill -CONT -x kube-apiserver")?;
            sleep(Duration::from_secs(30));
            Ok(())
        })
    }

    /// Each kind once, in a seeded order. The simulation of the agent tries the combinations.
    fn survives_faults(&self) -> Result<()> {
        let seed: u64 = std::env::var("ARCUS_SEED").map_or(Ok(1), |seed| seed.parse())?;
        let (mut kinds, mut random) = (KINDS.to_vec(), seed);
        self.inserting(|| {
            while !kinds.is_empty() {
                random = random
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1);
                let kind = kinds.remove((random >> 33) as usize % kinds.len());
                let target = "app=database";
                stage(&format!("seed {seed}: {kind:?} hits {target}"), || {
                    self.survives(kind, target)?;
                    let users = self.users()?;
                    promises::one_writer_at_a_time(&users)?;
                    promises::database_is_consistent(&users)?;
                    // The next one prefers the node of the database, so the next fault hits both.
                    promises::replace_the_writer(&users)
                })?;
            }
            Ok(())
        })?;
        self.has_all_rows()
    }

    fn returns(&self) -> Result<()> {
        let nodes = promises::members(self.world);
        nodes.iter().try_for_each(Node::power_off)?;
        for node in nodes.iter().rev() {
            node.power_on()?;
            sleep(Duration::from_secs(40));
        }
        self.has_all_rows()?;
        let users = self.users()?;
        users.all_have_rejoined()?;
        promises::one_writer_at_a_time(&users)?;
        promises::database_is_consistent(&users)?;
        promises::stop_the_writers(&users)?;
        self.checkout.run(&["verify"], LIMIT)?.code(0).map(drop)
    }

    /// The planted fault of the backup would also hit the disk of the database.
    fn deletes_claims(&self) -> Result<()> {
        let users = self.users()?;
        let delete = "delete service/database pvc/data-database-0 pvc/writer --ignore-not-found";
        users.until(delete, |_| true)?;
        users.until("get pv -o name", |all| !all.contains("pvc-"))?;
        self.heals()
    }

    fn notices_an_open_storage(&self) -> Result<()> {
        let node = self.world.node("k1")?;
        node.sh("systemctl stop arcus-close-storage")?;
        // The text shows only the cause, which is the stopped unit.
        let verified = self.checkout.run(&["-o", "json", "verify"], LIMIT)?;
        node.sh("systemctl start arcus-close-storage")?;
        verified.code(6)?.says("a pod reaches 10.99.0.1").map(drop)
    }

    fn notices_a_bad_backup(&self) -> Result<()> {
        promises::add_backups(self.world, &self.checkout)?;
        self.on_all(
            r#"printf '#!/bin/sh\ncase $* in *--tag=disk*) tar --delete ./old/2 | /usr/bin/restic "$@" ;; *) exec /usr/bin/restic "$@" ;; esac\n' |
            install /dev/stdin /usr/local/sbin/restic"#,
        )?;
        let scene =
            promises::claim_returns_from_its_backup(self.world, &self.users()?, &self.checkout);
        fails_with(promises::OTHER_FILES, scene)
    }

    fn notices_a_bad_fence(&self) -> Result<()> {
        self.on_all("printf '#!/bin/sh\\ncat >/dev/null\\n' | tee /usr/sbin/nft /usr/local/sbin/arcus-storage-fence")?;
        let scene = promises::fence_stops_a_living_writer(self.world);
        fails_with(promises::TWO_WRITERS, scene)
    }

    fn users(&self) -> Result<Users<'_>> {
        Users::beside(
            self.world,
            &self.victim.lock().expect("no panic while held"),
        )
    }

    fn on_all(&self, line: &str) -> Result<()> {
        let nodes = promises::members(self.world);
        nodes.iter().try_for_each(|node| node.sh(line).map(drop))
    }

    fn sql(&self, statement: &str) -> Result<String> {
        promises::sql(&self.users()?.node, ADDRESS, statement)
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

    /// Inserts rows while `during` runs. Returns how many were not committed.
    fn inserting(&self, during: impl FnOnce() -> Result<()>) -> Result<usize> {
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
                self.committed
                    .lock()
                    .expect("no panic while held")
                    .extend(committed);
                failed.len()
            });
            let result = during();
            stop.store(true, Ordering::Relaxed);
            result.map(|()| inserts.join().expect("inserting does not panic"))
        })
    }

    fn has_all_rows(&self) -> Result<()> {
        let committed = self.committed.lock().expect("no panic while held").clone();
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
        users.until(&own, |_| true)?;
        self.heals()
    }

    fn heals(&self) -> Result<()> {
        self.users()?.heals(&promises::members(self.world))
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
