//! Interrupts the applies of one cluster in every way: killed, interrupted, disconnected, suspended and overtaken, and
//! with a changed order of nodes. The next apply must continue, with one initialisation in total.
//!
//! Each stage needs the state that the previous one left.

mod gateways;
mod history;

use std::collections::BTreeSet;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use arcus_lab::{World, wait_until};
use arcus_tests::{Checkout, Running, staged};
use rustix::process::Signal;

const APPLY: &[&str] = &["apply", "--yes", "--no-verify"];
/// The same, with consent to an outage of the virtual address.
const APPLY_WITH_OUTAGE: &[&str] = &["apply", "--yes", "--no-verify", "--accept", "outage"];
/// Time limit for an expected output line.
const SOON: Duration = Duration::from_secs(90);
/// Time limit for an apply.
const LIMIT: Duration = Duration::from_secs(150);
const MANAGERS: [&str; 3] = ["manage01", "manage02", "manage03"];
/// Two interrupts within this time count as one.
const TOGETHER: Duration = Duration::from_millis(400);
const AT_ONCE: Duration = Duration::from_secs(3);
const INIT: &str = "begin   install Rainbond 5.1 on the first node";

/// Builds the cluster of this file on bare nodes, which have the knob `init-waits`.
pub fn next_apply_continues(world: &World, file: &str) -> Result<()> {
    // The first stages stop the installation of other plugins' packages, which comes after that of nftables.
    let prepare = [APPLY, &["--only", "machines"]].concat();
    (Checkout::from_text(world, file)?.run(&prepare, LIMIT)?).code(0)?;
    let cluster = Cluster {
        world,
        one: Checkout::from_text(world, file)?,
        other: Checkout::from_text(world, file)?,
    };
    staged(
        &cluster,
        &[
            (
                "a second apply is refused; an interrupt finishes running steps",
                Cluster::second_apply_is_refused,
            ),
            (
                "a second interrupt stops at once",
                Cluster::interrupted_twice,
            ),
            (
                "killed right after a file was written",
                Cluster::killed_after_a_file,
            ),
            (
                "killed while the volume is created",
                Cluster::killed_while_the_volume_is_created,
            ),
            (
                "interrupted during the initialisation, which continues as a job",
                Cluster::interrupted_during_init,
            ),
            (
                "disconnected during the initialisation, with managers in another order",
                Cluster::cut_off_during_init,
            ),
            (
                "killed while a node is installed",
                Cluster::killed_while_a_node_is_installed,
            ),
            (
                "a suspended and overtaken apply changes nothing when it continues",
                Cluster::suspended_and_overtaken,
            ),
            (
                "the plan is empty, also without a journal and for other operators",
                Cluster::nothing_is_left,
            ),
            ("managers in the original order", Cluster::original_order),
            (
                "killed between a file and its service's restart",
                Cluster::killed_before_the_restart,
            ),
            (
                "suspended between a file and its service's restart, until its lock expires",
                Cluster::suspended_until_its_lock_expires,
            ),
        ],
    )
}

/// Steps that had begun and not ended before the first interrupt, as `TITLE on NODE`.
fn running_at_interrupt(stderr: &str) -> BTreeSet<String> {
    let mut running = BTreeSet::new();
    let lines = stderr
        .lines()
        .take_while(|line| !line.starts_with("interrupted"));
    for line in lines {
        // `12:00:00 NODE  begin   TITLE`, and at the end `12:00:00 NODE  done    TITLE (2 s)`.
        let Some((node, step)) = line
            .split_once(' ')
            .and_then(|(_, rest)| rest.split_once("  "))
        else {
            continue;
        };
        if let Some(title) = step.strip_prefix("begin   ") {
            running.insert(format!("{title} on {node}"));
        } else if let Some((title, _)) = step
            .strip_prefix("done    ")
            .or_else(|| step.strip_prefix("in sync "))
            .and_then(|rest| rest.rsplit_once(" ("))
        {
            running.remove(&format!("{title} on {node}"));
        }
    }
    running
}

/// The steps that the message after an interrupt lists with these words.
fn listed_steps(stderr: &str, words: &str) -> BTreeSet<String> {
    stderr
        .lines()
        .filter_map(|line| line.strip_prefix("  ")?.strip_prefix(words))
        .map(str::to_owned)
        .collect()
}

/// The cluster and two operators.
struct Cluster<'w> {
    world: &'w World,
    one: Checkout<'w>,
    other: Checkout<'w>,
}

impl Cluster<'_> {
    /// Number of initialisations that started on all managers.
    fn inits(&self) -> Result<usize> {
        let mut lines = 0;
        for manager in MANAGERS {
            let log = self
                .world
                .node(manager)?
                .sh("cat /var/log/standin-grctl-init.log 2> /dev/null || true")?;
            lines += log.lines().count();
        }
        Ok(lines)
    }

    fn inits_are(&self, wanted: usize) -> Result<()> {
        let inits = self.inits()?;
        ensure!(
            inits == wanted,
            "{inits} initialisations started, not {wanted}"
        );
        Ok(())
    }

    /// Reverses the order of the managers in both cluster files.
    fn reverse_managers(&self) -> Result<()> {
        for checkout in [&self.one, &self.other] {
            let text = checkout.text()?;
            let is_manager = |line: &&str| line.trim_start().starts_with("- { name: manage");
            let mut managers: Vec<&str> = text.lines().filter(is_manager).collect();
            ensure!(
                managers.len() == MANAGERS.len(),
                "the file has other managers"
            );
            let lines: Vec<&str> = text
                .lines()
                .map(|line| {
                    if is_manager(&line) {
                        managers.pop().unwrap_or(line)
                    } else {
                        line
                    }
                })
                .collect();
            checkout.write(&(lines.join("\n") + "\n"))?;
        }
        Ok(())
    }

    /// Holds dpkg's lock on every node. Installations wait for it up to a minute.
    fn lock_packages(&self) -> Result<()> {
        const HOLD: &str = "import fcntl, time; file = open(\"/var/lib/dpkg/lock-frontend\", \"w\"); fcntl.lockf(file, fcntl.LOCK_EX); open(\"/run/held\", \"w\"); time.sleep(600)";
        for node in self.world.nodes() {
            node.sh(&format!("rm -f /run/held; systemd-run -q --unit=hold python3 -c '{HOLD}'; until [ -e /run/held ]; do sleep 0.02; done"))?;
        }
        Ok(())
    }

    fn unlock_packages(&self) -> Result<()> {
        for node in self.world.nodes() {
            node.sh("systemctl stop hold")?;
        }
        Ok(())
    }

    fn second_apply_is_refused(&self) -> Result<()> {
        self.lock_packages()?;
        let mut first = self.one.start(APPLY)?;
        first.says("begin   install glusterfs-server", SOON)?;
        let run = history::last(&self.one)?;
        let status = self.other.json(&["status"], 0, SOON)?;
        let holder = &status["holder"];
        let since = holder["since"].as_u64().context("nobody holds the lock")?;
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
        ensure!(
            now.abs_diff(since) < 120,
            "the lock is from {since}, but it is {now}"
        );
        ensure!(
            holder["nodes"]
                .as_array()
                .is_some_and(|nodes| nodes.len() == MANAGERS.len()),
            "not all managers have the lock: {status}"
        );

        let second = self.other.run(APPLY, SOON)?.code(5)?;
        let second = second
            .says("lock.held")?
            .says(&format!("{} (process {})", run.operator(), first.id()))?
            .says(&run.id)?;
        let second = second
            .says("has been running `apply` since 20")?
            .says("arcus unlock")?
            .never_says("begin   ")?;
        ensure!(second.took < SOON, "the refusal took too long");
        ensure!(
            !self.other.folder().join(".arcus/runs").exists()
                || history::runs(&self.other)?.is_empty(),
            "a refused run has a journal"
        );

        first.signal(Signal::INT)?;
        first.says("no new steps start", SOON)?;
        let before = history::last(&self.one)?.begun();
        self.unlock_packages()?;
        let ended = first
            .end(LIMIT)?
            .code(130)?
            .says("running: install glusterfs-server on storage0")?;
        let (listed, running) = (
            listed_steps(&ended.stderr, "running: "),
            running_at_interrupt(&ended.stderr),
        );
        ensure!(
            listed == running,
            "the interrupt lists {listed:?}, but {running:?} were running:\n{}",
            ended.stderr
        );
        let run = history::last(&self.one)?;
        ensure!(
            run.begun() == before,
            "steps started after the interrupt: {:?}\n{}",
            &run.begun()[before.len()..],
            ended.stderr
        );
        ensure!(run.open().is_empty(), "left open: {:?}", run.open());
        ensure!(
            run.end().as_deref() == Some("interrupted"),
            "it ended as {:?}",
            run.end()
        );
        Ok(())
    }

    fn interrupted_twice(&self) -> Result<()> {
        self.lock_packages()?;
        // The other operator can start immediately, because the lock was released.
        let mut second = self.other.start(APPLY)?;
        second.says("begin   install keepalived", SOON)?;
        second.signal(Signal::INT)?;
        second.says("again to stop at once", SOON)?;
        // Two interrupts at the same time count as one: a terminal and a wrapper can both send it.
        std::thread::sleep(TOGETHER);
        second.signal(Signal::INT)?;
        let ended = second.end(AT_ONCE);
        self.unlock_packages()?;
        let ended = ended?.code(130)?;
        let left = listed_steps(&ended.stderr, "continues by itself: ");
        for step in running_at_interrupt(&ended.stderr) {
            ensure!(
                !step.starts_with("install ") || left.contains(&step),
                "`{step}` is not listed:\n{}",
                ended.stderr
            );
        }
        self.are_installed(&left)?;
        ensure!(
            history::last(&self.other)?.end().is_none(),
            "the journal has an end"
        );
        let open = history::last(&self.other)?.open();
        ensure!(
            open.iter()
                .any(|(_, step)| step.starts_with("install:manage0")),
            "no package is open: {open:?}"
        );
        Ok(())
    }

    /// Installations that continue by themselves must end without Arcus.
    fn are_installed(&self, steps: &BTreeSet<String>) -> Result<()> {
        let packages: Vec<(&str, &str)> = steps
            .iter()
            .filter_map(|step| step.strip_prefix("install ")?.split_once(" on "))
            .collect();
        ensure!(!packages.is_empty(), "no installation continues: {steps:?}");
        for (package, node) in packages {
            let node = self.world.node(node)?;
            let status = format!("dpkg-query -W -f '${{db:Status-Status}}' {package} || true");
            wait_until(package, SOON, || Ok(node.sh(&status)? == "installed"))?;
        }
        Ok(())
    }

    fn killed_after_a_file(&self) -> Result<()> {
        // The killed process still holds the lock, but no longer exists on this machine.
        let mut first = self.one.start(APPLY)?;
        first.says("begin   write /etc/keepalived/keepalived.conf", SOON)?;
        first.kill()?;
        let open = history::last(&self.one)?.open();
        ensure!(
            open.iter()
                .any(|(_, step)| step.starts_with("configure:manage0")),
            "no file is open: {open:?}"
        );
        Ok(())
    }

    fn killed_while_the_volume_is_created(&self) -> Result<()> {
        let mut first = self.one.start(APPLY)?;
        first.says("begin   create the volume", SOON)?;
        first.kill()?;
        let open = history::last(&self.one)?.open();
        ensure!(
            open.contains(&("storage-glusterfs".into(), "create:data".into())),
            "the volume is not open: {open:?}"
        );
        Ok(())
    }

    /// Waits until the installer has started.
    fn init_began(&self, running: &mut Running) -> Result<()> {
        running.says(INIT, SOON)?;
        wait_until("the installer's first line", SOON, || Ok(self.inits()? > 0)).map(drop)
    }

    fn interrupted_during_init(&self) -> Result<()> {
        let mut first = self.one.start(APPLY)?;
        self.init_began(&mut first)?;
        first.signal(Signal::INT)?;
        let ended = first
            .end(SOON)?
            .code(130)?
            .says("still running on manage01")?;
        ensure!(
            ended.stderr.contains("no new steps start"),
            "the message is missing:\n{}",
            ended.stderr
        );
        let volume = ("storage-glusterfs".to_owned(), "create:data".to_owned());
        let runs = history::runs(&self.one)?;
        let words: Vec<String> = runs
            .iter()
            .flat_map(|run| runs.iter().flat_map(|earlier| run.decided(earlier)))
            .filter(|(step, _)| *step == volume)
            .map(|(_, word)| word)
            .collect();
        ensure!(
            words == ["done"] || words == ["not-done"],
            "the volume was decided as {words:?}"
        );

        self.reverse_managers()?;
        let mut again = self.one.start(APPLY)?;
        again.says(INIT, SOON)?;
        again.kill()?;
        let runs = history::runs(&self.one)?;
        let [.., interrupted, killed] = runs.as_slice() else {
            anyhow::bail!("there are {} runs", runs.len())
        };
        let init = ("platform-rainbond-5".to_owned(), "init:manage01".to_owned());
        let decided = killed.decided(interrupted);
        ensure!(
            decided.contains(&(init.clone(), "running".into())),
            "the result of the running initialisation is {decided:?}"
        );
        ensure!(
            killed.open().contains(&init),
            "init is not open in the run that was killed: {:?}",
            killed.open()
        );
        self.inits_are(1)
    }

    fn cut_off_during_init(&self) -> Result<()> {
        let manager = self.world.node("manage01")?;
        let mut first = self.one.start(APPLY)?;
        first.says(INIT, SOON)?;
        // Usually, Arcus has reconnected to the job by now. Otherwise, the connection breaks earlier, which is also
        // fine.
        std::thread::sleep(Duration::from_secs(2));
        // Before that, the installer needs the shared directory, and would fail without a network.
        wait_until("the installer's last stage", SOON, || {
            Ok(manager.sh("test -e /run/standin-init-waits").is_ok())
        })?;
        manager.cut()?;
        manager.sh("echo no >/etc/arcus-lab/init-waits")?;
        let fresh = self.lock_stays_fresh(Duration::from_secs(45));
        let ended = first.end(LIMIT).and_then(|ended| {
            ended.code(4)?.says("node.lost")?.says(
                "run `arcus apply` again: it probes the node to see whether the step was applied",
            )
        });
        // While the first manager is unreachable, no other one may be initialised.
        let blind = self.one.run(APPLY, LIMIT);
        manager.heal()?;
        fresh?;
        ended?;
        blind?.code(4)?.says("manage01")?.never_says(INIT)?;
        self.inits_are(1)?;
        self.world.wait_ssh(&["manage01"], SOON).map(drop)
    }

    /// A running apply refreshes its lock on all reachable managers. After a minute without that, others may take it.
    fn lock_stays_fresh(&self, long: Duration) -> Result<()> {
        let until = Instant::now() + long;
        while Instant::now() < until {
            for manager in ["manage02", "manage03"] {
                let age = self
                    .world
                    .node(manager)?
                    .sh("echo $(( $(date +%s) - $(stat -c %Y /var/lib/arcus/*/lock) ))")?;
                let age: u64 = age.trim().parse().context("no lock")?;
                ensure!(
                    age <= 25,
                    "the lock on {manager} was last refreshed {age} s ago"
                );
            }
            std::thread::sleep(Duration::from_secs(1));
        }
        Ok(())
    }

    fn killed_while_a_node_is_installed(&self) -> Result<()> {
        let mut first = self.one.start(APPLY)?;
        first.says("begin   install Rainbond on manage0", SOON)?;
        first.kill()?;
        let open = history::last(&self.one)?.open();
        ensure!(
            open.iter()
                .any(|(_, step)| step.starts_with("install:manage0")),
            "no installation is open: {open:?}"
        );
        self.inits_are(1)
    }

    fn suspended_and_overtaken(&self) -> Result<()> {
        let mut first = self.one.start(APPLY)?;
        first.says("begin   install Rainbond on ", SOON)?;
        first.signal(Signal::STOP)?;
        let run = history::last(&self.one)?;
        self.other.run(APPLY, SOON)?.code(5)?.says(&run.id)?;
        self.other
            .run(&["unlock", "--run", "20200101T000000-abcdef"], SOON)?
            .code(5)?
            .says(&run.id)?;
        self.other
            .run(&["unlock", "--run", &run.id], SOON)?
            .code(0)?;
        self.other.run(&["apply", "--yes"], LIMIT)?.code(0)?;
        self.other
            .nothing_is_left("applied by the other operator", SOON)?;

        let mark = "/run/before-it-goes-on";
        for node in self.world.nodes() {
            node.sh(&format!("touch {mark}"))?;
        }
        let began = run.begun();
        let ended_before = first.lines().len();
        first.signal(Signal::CONT)?;
        let ended = first.end(LIMIT)?.code(5)?.says("run.fenced")?;
        let after = history::last(&self.one)?;
        ensure!(
            after.id == run.id && after.end().as_deref() == Some("fenced"),
            "it ended as {:?}",
            after.end()
        );
        let lines: Vec<&str> = ended
            .stderr
            .lines()
            .skip(ended_before)
            .filter(|line| line.contains("  done    "))
            .collect();
        for node in self.world.nodes() {
            // All paths that Arcus's steps write, without the data of running services. Calico's daemon rewrites its
            // peers every few seconds.
            let places = "/etc /opt/arcus /root /usr /var/lib/arcus /var/lib/dpkg /var/lib/glusterd/vols /var/log/standin-grctl-init.log /opt/rainbond/.init /opt/rainbond/rainbond-ansible";
            let changed = node.sh(&format!("for p in {places}; do [ ! -e $p ] || find $p -xdev -newer {mark} ! -name guard ! -name bird.conf.new ! -type d; done"))?;
            ensure!(
                changed.trim().is_empty(),
                "{} was changed:\n{changed}after {began:?}; then {lines:?}",
                node.name()
            );
        }
        let log = self.other.json(&["status"], 0, SOON)?;
        ensure!(
            log["holder"].is_null(),
            "the lock is still held: {}",
            log["holder"]
        );
        self.inits_are(1)
    }

    fn nothing_is_left(&self) -> Result<()> {
        history::all_decided(&self.one)?;
        history::all_decided(&self.other)?;
        let log = self
            .one
            .run(&["log", &history::last(&self.one)?.id], SOON)?
            .code(0)?;
        log.says("decided")?.says("pending since run")?;
        self.one.run(&["verify"], LIMIT)?.code(0)?;
        self.one
            .nothing_is_left("for the overtaken operator", SOON)?;
        self.one.forget()?;
        self.one.nothing_is_left("without .arcus", SOON)?;
        let third = Checkout::new(self.world, &self.one.file())?;
        third.nothing_is_left("from another checkout", SOON)?;
        Ok(())
    }

    fn original_order(&self) -> Result<()> {
        self.reverse_managers()?;
        let plan = self.one.json(&["plan"], 0, SOON)?;
        for step in plan["steps"]
            .as_array()
            .into_iter()
            .chain(plan["later"].as_array())
            .flatten()
        {
            // Only the holder of the virtual address can depend on the order.
            ensure!(
                step["plugin"] == "gateway-keepalived",
                "the order of nodes changes {step}"
            );
        }
        self.one
            .run(APPLY_WITH_OUTAGE, LIMIT)?
            .code(0)?
            .never_says(INIT)?;
        self.one.nothing_is_left("applied in the old order", SOON)?;
        self.inits_are(1)
    }

    fn killed_before_the_restart(&self) -> Result<()> {
        // Advertisement interval in milliseconds. On a busy machine, the test can miss the right moment.
        let mut before = 250;
        for wanted in [300, 350, 400] {
            self.one
                .write(&gateways::with_advert(&self.one.text()?, wanted)?)?;
            let mut first = self.one.start(APPLY_WITH_OUTAGE)?;
            for manager in MANAGERS {
                first.says(
                    &format!("{manager}  done    write /etc/keepalived/keepalived.conf"),
                    SOON,
                )?;
            }
            first.kill()?;
            let gateways_now = gateways::seen(self.world, &MANAGERS)?;
            ensure!(
                gateways_now.iter().all(|gateway| gateway.written == wanted),
                "not all files were written: {gateways_now:?}"
            );
            if !gateways_now.iter().any(|gateway| gateway.runs == before) {
                before = wanted;
                continue;
            }
            // The files are already right, so the next apply must notice the missing restart.
            let ended = self.one.run(APPLY_WITH_OUTAGE, LIMIT)?.code(0)?;
            ensure!(
                !ended.stderr.contains("write /etc/keepalived"),
                "files were written again:\n{}",
                ended.stderr
            );
            let gateways_now = gateways::seen(self.world, &MANAGERS)?;
            ensure!(
                gateways_now.iter().all(|gateway| gateway.runs == wanted),
                "a restart was lost: {gateways_now:?}"
            );
            self.one.nothing_is_left("restarted", SOON)?;
            self.one.run(&["verify"], LIMIT)?.code(0)?;
            return self.inits_are(1);
        }
        anyhow::bail!("all gateways restarted before Arcus was killed, three times")
    }

    fn suspended_until_its_lock_expires(&self) -> Result<()> {
        for checkout in [&self.one, &self.other] {
            checkout.write(&gateways::with_advert(&self.one.text()?, 450)?)?;
        }
        let mut first = self.one.start(APPLY_WITH_OUTAGE)?;
        first.says("done    write /etc/keepalived/keepalived.conf", SOON)?;
        first.signal(Signal::STOP)?;
        self.other.run(APPLY_WITH_OUTAGE, SOON)?.code(5)?;
        // Makes the lock more than a minute old.
        for manager in MANAGERS {
            self.world
                .node(manager)?
                .sh("touch -d '61 seconds ago' /var/lib/arcus/*/lock")?;
        }
        self.other.run(APPLY_WITH_OUTAGE, LIMIT)?.code(0)?;
        self.other.nothing_is_left("applied by the other", SOON)?;
        let gateways_now = gateways::seen(self.world, &MANAGERS)?;
        ensure!(
            gateways_now
                .iter()
                .all(|gateway| gateway.runs == 450 && gateway.written == 450),
            "not all gateways use the new file: {gateways_now:?}"
        );

        let before = gateways::starts(self.world, &MANAGERS)?;
        first.signal(Signal::CONT)?;
        first.end(LIMIT)?.code(5)?.says("run.fenced")?;
        ensure!(
            gateways::starts(self.world, &MANAGERS)? == before,
            "the overtaken apply restarted a gateway"
        );
        ensure!(
            history::last(&self.one)?.end().as_deref() == Some("fenced"),
            "the journal has another end"
        );
        self.other
            .nothing_is_left("after the overtaken apply", SOON)?;
        self.inits_are(1)
    }
}
