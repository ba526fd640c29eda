//! Runs every drill on the nodes of the example. Faults are real, their effects are measured from other nodes, and
//! everything is restored. If Arcus is killed during a drill, nodes restore themselves, `status` reports the drill, and
//! the next command cleans up.
//!
//! Outages are printed, but never asserted, because a busy machine makes them longer.

use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use arcus_lab::{World, wait_until};
use arcus_tests::{Checkout, Power, Scenes, example};
use serde_json::Value;

/// Time limit for an apply.
const APPLY: Duration = Duration::from_secs(480);
/// Time limit for drills.
const DRILLS: Duration = Duration::from_secs(600);
/// Time limit for other commands, and until a node is back.
const SOON: Duration = Duration::from_secs(180);
const VIP: &str = "10.99.0.100";
const MANAGERS: [&str; 3] = ["manage01", "manage02", "manage03"];

/// The cluster must have the settings of [`with_short_timeouts`].
pub fn measure_and_restore(
    world: &World,
    operator: &Checkout<'_>,
    scenes: &mut Scenes,
) -> Result<()> {
    with_power(world, operator, |scene| {
        scenes.play("drills are refused while a check fails", || scene.refused());
        scenes.play("isolate a storage node while a client writes", || {
            scene.storage()
        });
        scenes.play(
            "killed during an isolation: the node restores itself",
            || scene.killed_in_an_isolation(),
        );
        scenes.play(
            "stop, isolate and power off the holder of the address",
            || scene.address(),
        );
        scenes.play(
            "kill only the gateway process, measured from a compute node",
            || scene.gateway(),
        );
        scenes.play("power off the first manager", || scene.manager());
        scenes.play(
            "killed while keepalived is stopped: `drill restore` starts it",
            || scene.killed_in_a_stop(),
        );
        scenes.play(
            "killed during a power loss: only the power hook restores the node",
            || scene.killed_in_a_power_loss(),
        );
        slow_drills(scene, scenes);
    })
}

/// Slow drills, and those that differ from the others only in how the node fails.
fn slow_drills(scene: &Scene<'_>, scenes: &mut Scenes) {
    scenes.play("power off a storage node while a client writes", || {
        scene.storage_without_power()
    });
    scenes.play("isolate the first manager", || scene.manager_cut_off());
    for (drill, node, has_fault) in UNATTENDED {
        scenes.play(
            &format!("killed during {drill}: the node restores itself"),
            || scene.killed_and_left_alone(drill, node, has_fault),
        );
    }
}

/// Drills whose node restores itself, the node, and a command that succeeds during the fault.
const UNATTENDED: [(&str, &str, &str); 5] = [
    (
        "vip-stop",
        "manage01",
        "! systemctl -q is-active keepalived",
    ),
    (
        "vip-isolate",
        "manage01",
        "ip link show eth0 | grep -q 'state DOWN'",
    ),
    (
        "gateway-kill",
        "manage01",
        "! systemctl -q is-active rbd-gateway",
    ),
    (
        "storage-isolate",
        "storage01",
        "ip link show eth0 | grep -q 'state DOWN'",
    ),
    (
        "manager-isolate",
        "manage01",
        "ip link show eth0 | grep -q 'state DOWN'",
    ),
];

/// Runs scenes with working power switches.
fn with_power(world: &World, operator: &Checkout<'_>, play: impl FnOnce(&Scene<'_>)) -> Result<()> {
    let power = Power::new(world)?;
    let scene = Scene {
        world,
        operator,
        hook: power.hook(),
    };
    power.while_serving(|| play(&scene));
    Ok(())
}

/// The example, with short timeouts of the storage.
pub fn with_short_timeouts(world: &World) -> Result<Checkout<'_>> {
    let operator = Checkout::new(world, &example())?;
    // Seconds that writes wait for a lost storage node, and between two heals. Both are shorter than the defaults, to
    // save time.
    operator.replace(
        "    arbiter: storage03\n",
        "    arbiter: storage03\n    ping-timeout: 3\n    options: { cluster.heal-timeout: 10 }\n",
    )?;
    Ok(operator)
}

struct Scene<'w> {
    world: &'w World,
    operator: &'w Checkout<'w>,
    hook: PathBuf,
}

impl Scene<'_> {
    fn sh(&self, node: &str, line: &str) -> Result<String> {
        self.world.node(node)?.sh(line)
    }

    /// Runs drills and returns their checked reports.
    fn drill(&self, what: &[&str]) -> Result<Vec<Value>> {
        let words = [
            &["-o", "json", "drill"],
            what,
            &["--accept", "outage", "--yes"],
        ]
        .concat();
        let ended = self.operator.run(&words, DRILLS)?;
        let report = ended.json()?;
        let drills = report["drills"]
            .as_array()
            .with_context(|| format!("no drills: {report:#}\n{}", ended.stderr))?
            .clone();
        for drill in &drills {
            check_drill(drill).with_context(|| format!("{report:#}"))?;
            for watch in drill["watches"].as_array().into_iter().flatten() {
                eprintln!(
                    "           {} {}: {} ms of at most {}, {} on the way back, from {}",
                    drill["id"],
                    watch["id"],
                    watch["outage_ms"],
                    watch["at_most_ms"],
                    watch["fail_back_ms"],
                    watch["vantage"]
                );
            }
        }
        let late = drills.iter().any(|drill| drill["passed"] == false);
        ensure!(
            report["not_verified"] == serde_json::json!([]),
            "checks fail after the drill: {report:#}"
        );
        ensure!(
            ended.status.code() == Some(if late { 6 } else { 0 }),
            "the drill ended with {}: {report:#}",
            ended.status
        );
        Ok(drills)
    }

    fn holders(&self) -> Result<Vec<&'static str>> {
        let mut holders = Vec::new();
        for node in MANAGERS {
            let Ok(found) = self.sh(
                node,
                "ip -4 -o addr show dev eth0; ip -o link show dev eth0",
            ) else {
                continue;
            };
            if found.contains(&format!(" {VIP}/")) && found.contains("LOWER_UP") {
                holders.push(node);
            }
        }
        Ok(holders)
    }

    fn is_active(&self, node: &str, unit: &str) -> Result<bool> {
        Ok(self
            .sh(node, &format!("systemctl is-active {unit} || true"))?
            .trim()
            == "active")
    }

    /// Drills must remove their files, timers and jobs from all nodes.
    fn nothing_is_left(&self) -> Result<()> {
        for node in self.world.nodes() {
            let left = node.sh("find /var/lib/arcus -path '*/timers/*' -o -path '*/watches/*' -o -name drill; ls -d /run/systemd/system/*.d 2> /dev/null || true")?;
            ensure!(left.is_empty(), "left on {}: {left}", node.name());
        }
        let files = self.sh("compute01", "ls -A /grdata | grep arcus-drill || true")?;
        ensure!(files.is_empty(), "left in /grdata: {files}");
        let open = self.operator.json(&["status"], 0, SOON)?;
        ensure!(
            open["drills"] == serde_json::json!([]),
            "status still shows a drill: {open:#}"
        );
        Ok(())
    }

    fn refused(&self) -> Result<()> {
        self.sh("manage03", "systemctl stop keepalived")?;
        let ended = self
            .operator
            .run(&["drill", "all", "--accept", "outage", "--yes"], SOON)?
            .code(6)?;
        ended
            .says("drill.not-verified")?
            .says("manage03")?
            .never_says("stop: keepalived")?;
        self.sh("manage03", "systemctl start keepalived")?;
        self.operator
            .run(
                &[
                    "drill",
                    "vip",
                    "--vantage",
                    "nobody",
                    "--accept",
                    "outage",
                    "--yes",
                ],
                SOON,
            )?
            .code(3)?
            .says("drill.unknown-vantage")?;
        self.operator
            .run(&["drill", "nonsense", "--accept", "outage", "--yes"], SOON)?
            .code(3)?
            .says("vip-stop, vip-isolate")?;
        let status = self.operator.json(&["status"], 0, SOON)?;
        ensure!(
            status["holder"].is_null(),
            "a refused drill keeps the lock: {status:#}"
        );
        Ok(())
    }

    fn address(&self) -> Result<()> {
        // Two nodes may hold the address at once only for a moment.
        let (over, longest) = (AtomicBool::new(false), Mutex::new(Duration::ZERO));
        let drills = std::thread::scope(|scope| {
            scope.spawn(|| {
                let mut since: Option<Instant> = None;
                while !over.load(Ordering::Relaxed) {
                    match self.holders() {
                        Ok(holders) if holders.len() > 1 => {
                            let since = *since.get_or_insert_with(Instant::now);
                            let mut longest = longest.lock().expect("nobody panics");
                            *longest = longest.max(since.elapsed());
                        }
                        _ => since = None,
                    }
                    std::thread::sleep(Duration::from_millis(20));
                }
            });
            let drills = self.drill(&["vip", "--power-hook", &self.hook.to_string_lossy()]);
            over.store(true, Ordering::Relaxed);
            drills
        })?;
        let longest = *longest.lock().expect("nobody panics");
        ensure!(
            longest < Duration::from_secs(2),
            "two nodes held the address for {longest:?}"
        );
        let faults: Vec<(&str, &str)> = drills
            .iter()
            .map(|drill| (text(drill, "id"), text(drill, "fault")))
            .collect();
        ensure!(
            faults
                == [
                    ("vip-stop", "stop"),
                    ("vip-isolate", "isolate"),
                    ("vip-power", "power")
                ],
            "{faults:?}"
        );
        for drill in &drills {
            let of = |key| text(drill, key);
            ensure!(
                (of("holder_before"), of("holder_during"), of("holder_after"))
                    == ("manage01", "manage02", "manage01"),
                "{drill:#}"
            );
            ensure!(
                of("vantage") == "local" && of("node") == "manage01",
                "{drill:#}"
            );
            // A real fault causes an outage. A clean stop can be too short to measure.
            ensure!(
                of("fault") == "stop" || drill["outage_ms"].as_u64() > Some(300),
                "{drill:#}"
            );
        }
        self.nothing_is_left()
    }

    fn gateway(&self) -> Result<()> {
        let boot = |node| {
            self.sh(node, "cat /proc/sys/kernel/random/boot_id; systemctl show -p ActiveEnterTimestampMonotonic keepalived")
        };
        let before = boot("manage01")?;
        let drills = self.drill(&["gateway", "--vantage", "compute02"])?;
        let [drill] = drills.as_slice() else {
            bail!("{drills:#?}")
        };
        let of = |key| text(drill, key);
        ensure!(
            (of("id"), of("fault"), of("unit"), of("vantage"))
                == ("gateway-kill", "kill", "rbd-gateway.service", "compute02"),
            "{drill:#}"
        );
        ensure!(
            (of("holder_before"), of("holder_during"), of("holder_after"))
                == ("manage01", "manage02", "manage01"),
            "{drill:#}"
        );
        ensure!(
            boot("manage01")? == before,
            "manage01 or its keepalived restarted"
        );
        ensure!(
            self.is_active("manage01", "rbd-gateway.service")?,
            "the gateway process does not run"
        );
        // The health check needs some time to detect the fault.
        ensure!(drill["outage_ms"].as_u64() > Some(1000), "{drill:#}");
        self.nothing_is_left()
    }

    fn storage(&self) -> Result<()> {
        self.lost_storage(&self.drill(&["storage-isolate"])?)
    }

    fn storage_without_power(&self) -> Result<()> {
        self.lost_storage(&self.drill(&[
            "storage-power",
            "--power-hook",
            &self.hook.to_string_lossy(),
        ])?)
    }

    fn lost_storage(&self, drills: &[Value]) -> Result<()> {
        let [drill] = drills else {
            bail!("{drills:#?}")
        };
        let writes = &drill["watches"][0];
        ensure!(
            text(drill, "node") == "storage01" && text(writes, "vantage") == "compute01",
            "{drill:#}"
        );
        ensure!(
            writes["acknowledged"].as_u64() > Some(10) && writes["lost"] == 0,
            "{drill:#}"
        );
        ensure!(
            drill["outage_ms"].as_u64() > Some(1000),
            "no write waited: {drill:#}"
        );
        let heal = self.sh(
            "storage02",
            "gluster volume heal data info | grep 'Number of entries'",
        )?;
        ensure!(
            heal.lines().count() == 3 && heal.lines().all(|line| line.trim_end().ends_with(": 0")),
            "{heal}"
        );
        self.nothing_is_left()
    }

    fn manager(&self) -> Result<()> {
        self.lost_manager(&[
            "manager-power",
            "--power-hook",
            &self.hook.to_string_lossy(),
        ])
    }

    fn manager_cut_off(&self) -> Result<()> {
        self.lost_manager(&["manager-isolate"])
    }

    fn lost_manager(&self, what: &[&str]) -> Result<()> {
        let revision =
            "ETCDCTL_API=3 etcdctl --endpoints=http://127.0.0.1:2379 member list | wc -l";
        let before = self.sh("manage02", revision)?;
        let drills = self.drill(what)?;
        let [drill] = drills.as_slice() else {
            bail!("{drills:#?}")
        };
        ensure!(
            text(drill, "node") == "manage01" && text(drill, "vantage") == "manage02",
            "{drill:#}"
        );
        let watches: Vec<&str> = drill["watches"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|watch| text(watch, "id"))
            .collect();
        ensure!(watches == ["grctl", "etcd"], "{watches:?}");
        ensure!(
            self.sh("manage02", revision)? == before,
            "the members of etcd changed"
        );
        self.nothing_is_left()
    }

    /// Starts a drill, and kills Arcus when the fault exists.
    fn killed(&self, what: &[&str], has_fault: impl Fn() -> Result<bool>) -> Result<()> {
        let words = [&["drill"], what, &["--accept", "outage", "--yes"]].concat();
        let drill = self.operator.start(&words)?;
        wait_until("the fault", DRILLS, has_fault)?;
        drill.kill()?;
        Ok(())
    }

    /// The open drill in `status`. Some nodes may be unreachable.
    fn open(&self, id: &str) -> Result<Value> {
        let ended = self.operator.run(&["-o", "json", "status"], SOON)?;
        ensure!(
            matches!(ended.status.code(), Some(0 | 4)),
            "status ended with {}\n{}",
            ended.status,
            ended.stderr
        );
        let status = ended.json()?;
        let drills = status["drills"].as_array().context("no drills")?;
        ensure!(
            drills.len() == 1 && text(&drills[0], "id") == id,
            "{status:#}"
        );
        ensure!(
            status["open"]
                .to_string()
                .contains(&format!("drill {id} of run")),
            "{status:#}"
        );
        Ok(drills[0].clone())
    }

    fn killed_in_a_stop(&self) -> Result<()> {
        self.killed(&["vip-stop"], || {
            Ok(!self.is_active("manage01", "keepalived")?)
        })?;
        let open = self.open("vip-stop")?;
        ensure!(
            open["restores_in_s"].as_u64() > Some(0),
            "no time until the restore: {open:#}"
        );
        self.operator
            .run(&["drill", "restore"], SOON)?
            .code(0)?
            .says("restored: vip-stop on manage01")?;
        ensure!(
            self.is_active("manage01", "keepalived")?,
            "keepalived does not run"
        );
        self.operator
            .run(&["drill", "restore"], SOON)?
            .code(0)?
            .says("nothing to restore")?;
        self.nothing_is_left()
    }

    fn killed_in_an_isolation(&self) -> Result<()> {
        self.killed(&["storage-isolate"], || {
            Ok(self
                .sh("storage01", "ip link show eth0")?
                .contains("state DOWN"))
        })?;
        self.open("storage-isolate")?;
        // The node's own timer restores it.
        wait_until("storage01 to come back by itself", SOON, || {
            Ok(self
                .sh("storage01", "ip link show eth0")?
                .contains("state UP"))
        })?;
        self.open("storage-isolate")?;
        let ended = self.operator.run(&["apply", "--yes"], APPLY)?.code(0)?;
        ended.says("restored: storage-isolate on storage01")?;
        self.operator.run(&["verify"], DRILLS)?.code(0)?;
        self.nothing_is_left()
    }

    fn killed_and_left_alone(&self, drill: &str, node: &str, has_fault: &str) -> Result<()> {
        let fault = || Ok(self.sh(node, has_fault).is_ok());
        self.killed(&[drill], fault)?;
        ensure!(fault()?, "the fault of {drill} ended when Arcus was killed");
        wait_until("the node to restore itself", SOON, || Ok(!fault()?))?;
        wait_until("no timer on the node", SOON, || {
            Ok(self
                .sh(node, "! systemctl list-timers --all --plain | grep arcus")
                .is_ok())
        })?;
        // Only the record of the drill is left; the next command removes it.
        self.operator
            .run(&["drill", "restore"], SOON)?
            .code(0)?
            .says(&format!("restored: {drill} on {node}"))?;
        // Connections between nodes need some time.
        wait_until("everything to verify", SOON, || {
            Ok(self.operator.run(&["verify"], DRILLS)?.code(0).is_ok())
        })?;
        ensure!(self.holders()? == ["manage01"], "{:?}", self.holders()?);
        self.nothing_is_left()
    }

    fn killed_in_a_power_loss(&self) -> Result<()> {
        let hook = self.hook.to_string_lossy().into_owned();
        self.killed(&["vip-power", "--power-hook", &hook], || {
            Ok(!self.world.node("manage01")?.is_on())
        })?;
        let open = self.open("vip-power")?;
        ensure!(
            open["restores_in_s"].is_null() && text(&open, "node") == "manage01",
            "{open:#}"
        );
        self.operator
            .run(&["drill", "restore"], SOON)?
            .code(4)?
            .says("drill.left-open")?
            .says("--power-hook")?;
        self.operator
            .run(&["drill", "restore", "--power-hook", &hook], SOON)?
            .code(0)?
            .says("restored: vip-power on manage01")?;
        self.operator.run(&["verify"], DRILLS)?.code(0)?;
        ensure!(self.holders()? == ["manage01"], "{:?}", self.holders()?);
        self.nothing_is_left()
    }
}

fn text<'v>(value: &'v Value, key: &str) -> &'v str {
    value[key].as_str().unwrap_or_default()
}

/// Checks that hold for every drill, however long its outage was.
fn check_drill(drill: &Value) -> Result<()> {
    let detail = text(drill, "detail");
    ensure!(
        detail
            .split("; ")
            .all(|part| part.is_empty() || part.contains("outage of")),
        "{detail}"
    );
    ensure!(
        drill["passed"] == detail.is_empty(),
        "`passed` and `detail` contradict each other"
    );
    ensure!(
        drill["restored"] == true && drill["timers_left"] == serde_json::json!([]),
        "not everything was restored"
    );
    ensure!(drill["outage_ms"].is_u64(), "nothing was measured");
    Ok(())
}
