//! Tests of open drills, on simulated nodes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use arcus_contract::actions::{Action, Command, Goal, Step};
use arcus_contract::checks::{Drill, Fault};
use arcus_contract::facts::{Fact, FileChange, FileFact, Os, Probe, Request};
use arcus_contract::files::{Content, File, Part, Piece};
use arcus_node::{
    Batch, Change, ConnectError, DrillNote, Ended, LockFact, LockOwner, NodeRequest, NodeResponse,
    Outcome, Report, Simulated, TimerFact,
};
use arcus_plan::manifest::Manifest;

use super::PowerHook;
use crate::model::error::Kind;
use crate::testing::{TestEngine, not_simulated, step};

/// A simulated node.
#[derive(Default)]
struct Machine {
    silent: bool,
    epoch: u64,
    owner: Option<LockOwner>,
    note: Option<DrillNote>,
    timers: Vec<TimerFact>,
    /// By path.
    files: BTreeMap<String, FileFact>,
    /// Changes made on it, in order.
    done: Vec<String>,
}

type Machines = Arc<Mutex<BTreeMap<String, Machine>>>;

fn perform(machine: &mut Machine, batch: &Batch) -> Report {
    let mut report = Report::default();
    for task in &batch.tasks {
        if let Some(fence) = &batch.fence {
            if machine.epoch > fence.epoch {
                report.outcomes.push(Outcome::Fenced {
                    epoch: machine.epoch,
                });
                return report;
            }
            machine.epoch = fence.epoch;
        }
        match &task.change {
            Change::LockTake { owner, .. } => {
                (machine.epoch, machine.owner) = (owner.epoch, Some(owner.clone()))
            }
            Change::LockRelease { .. } => machine.owner = None,
            Change::ForgetDrill { run }
                if machine.note.as_ref().is_some_and(|note| note.run == *run) =>
            {
                machine.note = None
            }
            Change::Service { name, actions, .. } => {
                machine.done.push(format!("{actions:?} {name}"))
            }
            Change::Arm { id, after_s, argv } => machine
                .done
                .push(format!("in {after_s} s by {id}: {}", argv.join(" "))),
            // On a real node each of these is one script, which sets its timer first.
            Change::HoldDown { unit, id, for_s } => machine
                .done
                .push(format!("hold {unit} for {for_s} s by {id}")),
            Change::Isolate {
                interface, for_s, ..
            } => machine.done.push(format!("cut {interface} for {for_s} s")),
            Change::Disarm { id } => {
                machine.timers.clear();
                machine.done.push(format!("disarm {id}"));
            }
            Change::Fire { id } => machine.done.push(format!("fire {id}")),
            Change::ForgetWatch { id } => machine.done.push(format!("forget {id}")),
            Change::Command { argv, .. } => machine.done.push(argv.join(" ")),
            Change::WriteFile { path, .. } => {
                machine.files.insert(path.clone(), FileFact::default());
                machine.done.push(format!("write {path}"));
            }
            Change::Remove { path, .. } => {
                machine.files.remove(path);
                machine.done.push(format!("remove {path}"));
            }
            _ => {}
        }
        report.outcomes.push(Outcome::Done(Ended::default()));
    }
    report.answers = batch
        .looks
        .iter()
        .map(|look| match look {
            NodeRequest::Lock => Ok(NodeResponse::Lock(LockFact {
                lacks_defaults: false,
                epoch: machine.epoch,
                owner: machine.owner.clone(),
                idle_s: 0,
            })),
            NodeRequest::Drill => Ok(NodeResponse::Drill(machine.note.clone())),
            NodeRequest::Timers => Ok(NodeResponse::Timers(machine.timers.clone())),
            NodeRequest::Probe(Probe::Os) => Ok(NodeResponse::Fact(Fact::Os(os_fact()))),
            NodeRequest::Probe(Probe::Interfaces) => {
                Ok(NodeResponse::Fact(Fact::Interfaces(vec![])))
            }
            NodeRequest::Probe(Probe::File(file)) => Ok(NodeResponse::Fact(Fact::File(
                machine.files.get(&file.path).cloned(),
            ))),
            NodeRequest::Probe(Probe::FileChange(_)) => {
                Ok(NodeResponse::Fact(Fact::FileChange(FileChange::default())))
            }
            _ => Err(not_simulated()),
        })
        .collect();
    report
}

fn os_fact() -> Os {
    let text = |text: &str| text.to_owned();
    Os {
        id: text("debian"),
        version: text("12"),
        like: vec![],
        kernel: text("6.1"),
        arch: text("x86_64"),
        hostname: text("m"),
        machine_id: text("1"),
        boot_id: text("1"),
    }
}

struct DrillContext {
    machines: Machines,
    engine: TestEngine,
}

impl DrillContext {
    async fn new(prepare: impl FnOnce(&mut BTreeMap<String, Machine>)) -> Self {
        let mut all: BTreeMap<String, Machine> = ["m1", "m2", "m3", "c1", "c2"]
            .map(|name| (name.to_owned(), Machine::default()))
            .into();
        prepare(&mut all);
        let machines: Machines = Arc::new(Mutex::new(all));
        let (running, connecting) = (machines.clone(), machines.clone());
        let transport = Simulated::new(move |node, batch| {
            Ok(perform(
                running.lock().unwrap().get_mut(node).unwrap(),
                batch,
            ))
        })
        .with_door(move |endpoint| {
            match connecting.lock().unwrap()[&endpoint.name].silent {
                true => Err(ConnectError::Unreachable {
                    node: endpoint.name.clone(),
                    target: endpoint.address.clone(),
                    reason: "no answer".into(),
                }),
                false => Ok(()),
            }
        });
        Self {
            machines,
            engine: TestEngine::new(transport).await,
        }
    }

    fn done(&self, node: &str) -> Vec<String> {
        self.machines.lock().unwrap()[node].done.clone()
    }

    fn is_noted(&self) -> bool {
        self.machines
            .lock()
            .unwrap()
            .values()
            .any(|machine| machine.note.is_some())
    }
}

/// The note of a drill that was started on m1 and did not finish.
fn note(fault: &str) -> DrillNote {
    DrillNote {
        run: "r1".into(),
        plugin: "gateway-x".into(),
        drill: format!("vip-{fault}"),
        fault: fault.into(),
        node: "m1".into(),
        what: Some("x.service".into()),
        timer: Some("drill-vip".into()),
        observers: vec![("c1".into(), "vip.address".into())],
        steps: vec![],
        operator: "tom@laptop".into(),
        since: 0,
    }
}

fn noted(all: &mut BTreeMap<String, Machine>, fault: &str) {
    for name in ["m1", "m2", "m3"] {
        all.get_mut(name).unwrap().note = Some(note(fault));
    }
    all.get_mut("m1").unwrap().timers = vec![TimerFact {
        unit: "arcus-timer".into(),
        left_s: 41,
    }];
}

#[tokio::test(flavor = "multi_thread")]
async fn open_drill_is_shown_and_restored_by_another_machine() {
    let context = DrillContext::new(|all| noted(all, "stop")).await;
    let status = context.engine.status().await.unwrap();
    assert!(
        status.open[0].contains("drill vip-stop of run r1 by tom@laptop")
            && status.open[0].contains("in 41 s"),
        "{:?}",
        status.open
    );
    assert_eq!(
        status.drills.len(),
        1,
        "three managers report the same drill"
    );

    let done = context.engine.restore_drills(None).await.unwrap();
    assert_eq!(done, ["vip-stop on m1, left open by run r1 of tom@laptop"]);
    assert_eq!(
        context.done("m1"),
        ["[Start] x.service", "disarm drill-vip"]
    );
    assert_eq!(context.done("c1"), ["forget vip.address"]);
    assert!(!context.is_noted());
    assert_eq!(context.engine.status().await.unwrap().drills, []);
    assert!(
        context.engine.holder().await.unwrap().is_none(),
        "the lock is released"
    );
    assert_eq!(
        context.engine.restore_drills(None).await.unwrap(),
        Vec::<String>::new(),
        "no drill is open any more"
    );
    let epoch = context.machines.lock().unwrap()["m1"].epoch;
    assert_eq!(
        context.engine.finish_drills().await.unwrap(),
        Vec::<String>::new()
    );
    assert_eq!(
        context.machines.lock().unwrap()["m1"].epoch,
        epoch,
        "no lock is taken without an open drill"
    );
    assert_eq!(context.done("m1").len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_unit_is_restored_by_running_its_timer_early() {
    let context = DrillContext::new(|all| noted(all, "kill")).await;
    context.engine.restore_drills(None).await.unwrap();
    assert_eq!(context.done("m1"), ["fire drill-vip"]);
    assert!(!context.is_noted());
}

#[tokio::test(flavor = "multi_thread")]
async fn node_without_power_needs_the_power_hook_or_the_operator() {
    let context = DrillContext::new(|all| {
        noted(all, "power");
        all.get_mut("m1").unwrap().silent = true;
    })
    .await;
    let status = context.engine.status().await.unwrap();
    assert!(
        status
            .open
            .iter()
            .any(|open| open.contains("m1 has no power; switch it on by hand")),
        "{:?}",
        status.open
    );
    let fault = context.engine.restore_drills(None).await.unwrap_err();
    assert_eq!(
        (fault.kind, fault.troubles[0].code.as_str()),
        (Kind::Unreachable, "drill.left-open")
    );
    assert!(
        fault.troubles[0]
            .help
            .as_ref()
            .unwrap()
            .contains("--power-hook")
            && context.is_noted()
    );
    assert!(
        context.engine.holder().await.unwrap().is_none(),
        "the lock is released"
    );

    // A hook that fails, then an operator who switches the node on.
    let hook = PowerHook {
        argv: vec!["false".into()],
        environment: vec![("PATH".into(), "/usr/bin:/bin".into())],
    };
    let fault = context
        .engine
        .restore_drills(Some(&hook))
        .await
        .unwrap_err();
    assert!(
        fault.troubles[0]
            .message
            .contains("the power hook `false … on m1` ended with"),
        "{fault:?}"
    );
    context
        .machines
        .lock()
        .unwrap()
        .get_mut("m1")
        .unwrap()
        .silent = false;
    context.engine.restore_drills(None).await.unwrap();
    assert!(!context.is_noted());
}

#[tokio::test(flavor = "multi_thread")]
async fn run_with_an_outdated_fencing_token_restores_nothing() {
    let context = DrillContext::new(|all| noted(all, "stop")).await;
    let held = context
        .engine
        .site()
        .lock()
        .take("old", "drill")
        .await
        .unwrap();
    // Another run takes over while this one sleeps.
    context
        .machines
        .lock()
        .unwrap()
        .values_mut()
        .for_each(|machine| machine.epoch += 1);
    let fault = context
        .engine
        .drills()
        .restore_open_drills(&held, None, None)
        .await
        .unwrap_err();
    assert!(
        fault.troubles[0]
            .message
            .contains("another run has taken over"),
        "{fault:?}"
    );
    assert!(context.done("m1").is_empty() && context.is_noted());
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_drill_changes_nothing() {
    let context = DrillContext::new(|_| {}).await;
    let options = |vantage: Option<&str>, accept: &[&str]| super::DrillOptions {
        vantage: vantage.map(Into::into),
        accept: accept.iter().map(|word| (*word).to_owned()).collect(),
        ..super::DrillOptions::default()
    };
    let code = async |options| {
        context.engine.drill(&options).await.unwrap_err().troubles[0]
            .code
            .clone()
    };
    assert_eq!(code(options(None, &[])).await, "drill.unaccepted");
    assert_eq!(
        code(options(Some("nobody"), &["outage"])).await,
        "drill.unknown-vantage"
    );
    assert_eq!(
        code(options(Some("c1"), &["outage"])).await,
        "drill.none",
        "no plugin offers any"
    );
    assert!(context.engine.holder().await.unwrap().is_none());
}

/// A drill on m1 without monitors.
fn drill_with(fault: Fault) -> Drill {
    let text = |text: &str| text.to_owned();
    Drill {
        id: text("vip-x"),
        title: text("x"),
        fault,
        before_fault: vec![],
        monitors: vec![],
        during_fault: vec![],
        after_restore: vec![],
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_timer_is_set_before_the_fault() {
    let (node, unit) = ("m1".to_owned(), "x.service".to_owned());
    let faults = [
        (
            Fault::Stop((node.clone(), unit.clone())),
            vec![
                "in 30 s by drill-vip-x: systemctl start x.service",
                "[Stop] x.service",
            ],
        ),
        (
            Fault::Kill((node.clone(), unit.clone())),
            vec!["hold x.service for 30 s by drill-vip-x"],
        ),
        (Fault::Isolate((node.clone(), 9)), vec!["cut eth0 for 9 s"]),
    ];
    for (fault, wanted) in faults {
        let context = DrillContext::new(|_| {}).await;
        let drill = drill_with(fault);
        let held = context
            .engine
            .site()
            .lock()
            .take("r1", "drill")
            .await
            .unwrap();
        let (word, ..) = super::inject::fault_parts(&drill.fault);
        let what = if word == "isolate" {
            "eth0"
        } else {
            unit.as_str()
        };
        let note = DrillNote {
            what: Some(what.into()),
            ..note(word)
        };
        context
            .engine
            .drills()
            .inject_fault(&drill, &note, None, &held.fence())
            .await
            .unwrap();
        assert_eq!(context.done("m1"), wanted, "{word}");
        assert!(
            super::inject::restore_timeout(&drill).is_some_and(|seconds| seconds > 0),
            "{word}"
        );
        held.release().await;
    }
}

const MANIFEST: &str = "name = \"gateway-x\"\nversion = \"0.1.0\"\nconcern = \"gateway\"\ncontract = \"0.5\"\nsummary = \"x\"\n\
    [permissions]\nactions = [\"file\", \"absent\", \"command\"]\nwrite = [\"/srv/test\"]\n[[permissions.command]]\nargv = [\"test-app\", \"<enum:start|stop>\"]\n";

/// A test application on m1: its page, then its process.
fn test_app() -> Vec<Step> {
    let command = |argv: [&str; 2]| {
        Action::Command(Command {
            argv: argv.map(str::to_owned).to_vec(),
            stdin: vec![],
            ignore_exit_status: false,
        })
    };
    let page = File {
        path: "/srv/test/page".into(),
        part: Part::Whole,
        content: Content::Pieces(vec![Piece::Text("hello".into())]),
        mode: 0o644,
        owner: "root".into(),
        group: "root".into(),
        keep_original: false,
    };
    let app_step = |verb: &str, action: Action, undo: Action, goal: Option<Goal>| Step {
        title: format!("{verb} the test application"),
        goal,
        undo: Some(undo),
        ..step(&format!("{verb}:m1"), "m1", action)
    };
    let answers = Goal {
        requests: vec![Request {
            node: "m1".into(),
            probe: Probe::Os,
        }],
        expect: "it answers".into(),
        within_s: 5,
    };
    vec![
        app_step(
            "write",
            Action::File(page),
            Action::Absent("/srv/test/page".into()),
            None,
        ),
        app_step(
            "start",
            command(["test-app", "start"]),
            command(["test-app", "stop"]),
            Some(answers),
        ),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn steps_before_the_fault_are_undone_in_reverse_order() {
    let context = DrillContext::new(|_| {}).await;
    let engine = &context.engine;
    let held = engine.site().lock().take("r1", "drill").await.unwrap();
    let fence = held.fence();
    let manifest = Manifest::from_toml(MANIFEST).unwrap();
    let note = DrillNote {
        steps: test_app(),
        ..note("stop")
    };
    for step in &note.steps {
        engine
            .drills()
            .run_step("vip-stop", &manifest, step, &fence)
            .await
            .unwrap();
    }
    let applied = ["write /srv/test/page", "test-app start"];
    assert_eq!(context.done("m1"), applied);
    // An interrupt must not keep them from being undone.
    engine.site().stop.cancel();
    engine
        .drills()
        .undo_all(&manifest, &note, &fence)
        .await
        .unwrap();
    let undone = ["test-app stop", "remove /srv/test/page"];
    assert_eq!(context.done("m1")[2..], undone);
    // Again, as after a run that was killed before it removed the note.
    engine
        .drills()
        .undo_all(&manifest, &note, &fence)
        .await
        .unwrap();
    assert_eq!(context.done("m1")[4..], ["test-app stop"]);
    held.release().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_cannot_use_a_note_to_run_other_commands() {
    let context = DrillContext::new(|_| {}).await;
    let held = context
        .engine
        .site()
        .lock()
        .take("r1", "drill")
        .await
        .unwrap();
    let manifest = Manifest::from_toml(MANIFEST).unwrap();
    let mut steps = test_app();
    steps[0].undo = Some(Action::Absent("/etc/passwd".into()));
    let note = DrillNote {
        steps,
        ..note("stop")
    };
    let refused = context
        .engine
        .drills()
        .undo_all(&manifest, &note, &held.fence())
        .await
        .unwrap_err();
    assert!(
        refused.contains("it may not write /etc/passwd"),
        "{refused}"
    );
    assert!(context.done("m1").is_empty());
    held.release().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_note_stays_until_its_steps_are_undone() {
    let context = DrillContext::new(|all| {
        noted(all, "stop");
        for machine in all.values_mut() {
            if let Some(note) = &mut machine.note {
                note.steps = test_app();
            }
        }
    })
    .await;
    let status = context.engine.status().await.unwrap();
    assert!(
        status.open[0].ends_with("undoes: write the test application, start the test application"),
        "{:?}",
        status.open
    );
    // This cluster has no plugins, so nothing says what the steps may do.
    let fault = context.engine.restore_drills(None).await.unwrap_err();
    assert!(
        fault.troubles[0]
            .message
            .contains("the cluster file no longer uses gateway-x"),
        "{fault:?}"
    );
    assert_eq!(
        context.done("m1"),
        ["[Start] x.service", "disarm drill-vip"],
        "the fault is restored in any case"
    );
    assert!(context.is_noted());
}
