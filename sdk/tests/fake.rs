//! Tests the fake cluster: a correct plugin passes all properties, and each faulty one fails the right property.

use arcus_sdk::copies;
use arcus_sdk::fake::properties as property;
use arcus_sdk::fake::{Fixture, Lab, Package, Trouble, World};
use arcus_sdk::prelude::*;
use std::cell::Cell;

/// Correct.
const CORRECT: u8 = 0;
/// The service does not name its configuration file in `newer_than`.
const MISSING_RESTART: u8 = 1;
/// Two steps write different content to one file.
const CONFLICTING_STEPS: u8 = 2;
/// A step appears only after another one is done.
const UNANNOUNCED_STEP: u8 = 3;
/// Every plan is different.
const RANDOM_PLAN: u8 = 4;
/// A node joins before its service runs.
const MISSING_DEPENDENCY: u8 = 5;
/// Verification only checks that the unit exists.
const INCOMPLETE_CHECK: u8 = 6;
/// Verification passes without an answer.
const PASSES_WITHOUT_ANSWER: u8 = 7;
/// The goal of a command does not match its effect.
const WRONG_GOAL: u8 = 8;
/// A step writes a file without permission.
const FORBIDDEN_FILE: u8 = 9;
/// The plan for one node depends on which nodes answer, without announcing it.
const DEPENDS_ON_ANSWERS: u8 = 10;
/// The offer mounts a directory that the plugin may not write.
const FORBIDDEN_OFFER: u8 = 11;
/// The manifest has no title for a check.
const UNTITLED_CHECK: u8 = 12;
/// The drill leaves its test page on the node.
const INCOMPLETE_UNDO: u8 = 13;
/// Verification ignores a mount of the plan.
const UNCHECKED_MOUNT: u8 = 14;
/// Verification ignores the configuration file.
const UNCHECKED_FILE: u8 = 15;
/// The goal of a command is met as long as its query fails.
const MET_TOO_EARLY: u8 = 16;

/// A service `echod` on all nodes. The first node lets the others join.
struct Echo<const FLAW: u8>;

#[derive(serde::Deserialize)]
struct Config {
    port: u16,
}

const CONF: &str = "/etc/echod.conf";
const UNIT: &str = "echod.service";
const TEST_PAGE: &str = "/etc/echod.test";

thread_local! {
    static DICE: Cell<u32> = const { Cell::new(0) };
}

fn conf(port: u16) -> File {
    file(CONF)
        .mode(0o600)
        .content(text![
            "port ",
            port.to_string(),
            "\ntoken ",
            secret("token"),
            "\n"
        ])
        .into()
}

impl<const FLAW: u8> Plugin for Echo<FLAW> {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let seen = cluster.ask_each(&cluster.nodes, (probe::os(), probe::package("echod")));
        let port = cluster.config.port;
        let mut up = Vec::new();
        for node in &cluster.nodes {
            let (os, installed) = seen.of(node);
            let name = os
                .known()
                .filter(|os| os.is_like("debian"))
                .map_or("echo-server", |_| "echod");
            let package = plan.package("install", node, name).known(os);
            let mut written = plan.file("configure", node, conf(port)).after([&package]);
            if FLAW == CONFLICTING_STEPS {
                written = plan
                    .file("configure-again", node, file(CONF).content("port 1\n"))
                    .after([&written]);
            }
            if FLAW == RANDOM_PLAN {
                let dice = DICE.with(|dice| dice.replace(dice.get() + 1));
                written = written.title(format!("roll {dice}"));
            }
            if FLAW == FORBIDDEN_FILE {
                plan.file("reach", node, file("/etc/passwd").content(""))
                    .after([&written]);
            }
            if FLAW == UNCHECKED_MOUNT {
                let directory = plan.directory("create", node, "/srv/echo", 0o755);
                plan.mount(
                    "mount",
                    node,
                    mount("/var/log", "/srv/echo", "none").options(["bind"]),
                )
                .after([&directory]);
            }
            let mut service = plan
                .service("run", node, UNIT)
                .after([&written])
                .group("echo");
            if FLAW != MISSING_RESTART {
                service = service.newer_than([CONF]);
            }
            if FLAW == UNANNOUNCED_STEP && installed.is_known_and(Option::is_some) {
                plan.file("surprise", node, file("/etc/echod.d").content(""))
                    .after([&service]);
            }
            up.push(service);
        }
        let first = if FLAW == DEPENDS_ON_ANSWERS {
            seen.iter()
                .find(|(_, (os, _))| os.known().is_some())
                .and_then(|(name, _)| cluster.node(name))
                .unwrap_or(&cluster.nodes[0])
        } else {
            &cluster.nodes[0]
        };
        for (place, node) in cluster
            .nodes
            .iter()
            .enumerate()
            .filter(|(_, node)| node.name != first.name)
        {
            let requests = if FLAW == WRONG_GOAL {
                vec![probe::service(UNIT).on(node)]
            } else {
                vec![probe::query("members", []).on(first)]
            };
            let mut join = plan
                .command("join", first, ["echoctl", "join", &node.address])
                .until(requests, format!("{} is a member", node.name), 5)
                .about(node);
            if FLAW != MISSING_DEPENDENCY {
                join = join.after([&up[place], &up[0]]);
            }
            join.provides("echo.joined");
        }
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new().on("join", |_, case| {
            if FLAW == WRONG_GOAL {
                return if case
                    .get::<Option<ServiceFact>>(0)?
                    .as_ref()
                    .is_some_and(|unit| unit.active)
                {
                    met()
                } else {
                    unmet("not up")
                };
            }
            if FLAW == MET_TOO_EARLY && !case.get::<Output>(0).is_ok_and(Output::is_ok) {
                return met();
            }
            let members = case.get::<Output>(0)?.text();
            let address = &case.node()?.address;
            if members.lines().any(|line| line == address) {
                met()
            } else {
                unmet(format!("{address} is not a member"))
            }
        })
    }

    fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
        let node = &cluster.nodes[0];
        let undo = if FLAW == INCOMPLETE_UNDO {
            CONF
        } else {
            TEST_PAGE
        };
        let mut steps = Plan::default();
        steps
            .file("write-page", node, file(TEST_PAGE).content("hello"))
            .undo(Action::Absent(undo.into()));
        Ok(vec![
            DrillBuilder::stop("echo-stop", "stop echod", node, UNIT)
                .before_fault(steps)
                .drill(),
        ])
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        let asks = (
            probe::service_with(UNIT, [CONF]),
            probe::file_is(conf(cluster.config.port)),
        );
        let seen = cluster.ask_each(&cluster.nodes, asks);
        for node in &cluster.nodes {
            let (service, file) = seen.of(node);
            let id = if FLAW == UNTITLED_CHECK {
                "up"
            } else {
                "running"
            };
            let check = checks.on(node, id);
            match (service, file) {
                (Known(Some(_)), _) if FLAW == INCOMPLETE_CHECK => {
                    check.passed("the service is there")
                }
                (Unknown(_), _) if FLAW == PASSES_WITHOUT_ANSWER => {
                    check.passed("no problem was reported")
                }
                (Unknown(problem), _) | (_, Unknown(problem)) => check.unanswered(problem),
                (Known(Some(unit)), Known(FileMatch::Absent))
                    if FLAW == UNCHECKED_FILE && unit.active =>
                {
                    check.passed("up")
                }
                (Known(Some(unit)), Known(FileMatch::Same)) if unit.active && !unit.stale => {
                    check.passed("up")
                }
                (Known(Some(unit)), _) if unit.since_s < 3 => {
                    check.pending(3 - unit.since_s as u32, "settling")
                }
                _ => check.failed("not running with its configuration"),
            }
        }
        Ok(())
    }
}

impl<const FLAW: u8> Storage for Echo<FLAW> {
    fn offer(_: &Cluster<Config>) -> Result<StorageOffer, Vec<Problem>> {
        let own = FLAW == FORBIDDEN_OFFER;
        let (source, fstype, options) = if own {
            ("/root", "none", vec!["bind".into()])
        } else {
            ("10.0.0.9:/srv", "nfs4", vec![])
        };
        Ok(StorageOffer {
            servers: vec![],
            source: source.into(),
            fstype: fstype.into(),
            options,
            local: vec![],
        })
    }
}

const MANIFEST: &str = r#"
name = "storage-echo"
version = "0.1.0"
concern = "storage"
contract = "0.5"
summary = "For the harness's tests."
[checks]
members = { en = "members", zh = "成员" }
running = { en = "echod service", zh = "echod 服务" }
[permissions]
actions = ["package", "file", "absent", "service", "command", "directory", "mount"]
packages = ["echod", "echo-server"]
services = ["echod.service"]
read = ["/etc/echod.conf"]
write = ["/etc/echod.conf", "/etc/echod.d", "/etc/echod.test", "/srv/echo", "/var/log"]
[[permissions.command]]
argv = ["echoctl", "join", "<address>"]
[[permissions.query]]
id = "members"
argv = ["echoctl", "members"]
[permissions.secrets.token]
origin = "generated"
length = 12
"#;

fn bare() -> Fixture {
    let mut world = World::new();
    for (name, address) in [
        ("one", "10.0.0.1"),
        ("two", "10.0.0.2"),
        ("three", "10.0.0.3"),
    ] {
        world.node(name, address, &["storage"]);
    }
    world.offers(
        Package::new("echod", "1.2")
            .file(CONF, "port 7\n")
            .unit(UNIT)
            .reads(&[CONF])
            .started(),
    );
    world.simulate(|world, run| {
        run.matches(["echoctl", "members"])?;
        if !world.at(&run.node).runs(UNIT) {
            return Some(run.fails(1, "echod does not run\n"));
        }
        Some(run.prints(world.memory.get("members").cloned().unwrap_or_default()))
    });
    world.simulate(|world, run| {
        let [address] = run.matches(["echoctl", "join"])? else {
            return None;
        };
        let other = world.by_address(address)?.to_owned();
        let talks = |node: &str| {
            world
                .at(node)
                .runs_with(UNIT, CONF)
                .is_some_and(|conf| conf.contains("token value-of"))
        };
        if !talks(&run.node) || !talks(&other) {
            return Some(run.fails(2, format!("{address} does not talk to us\n")));
        }
        let members = world.memory.entry("members".into()).or_default();
        if members.lines().any(|member| member == address) {
            return Some(run.fails(3, format!("{address} is a member already\n")));
        }
        members.push_str(&format!("{address}\n"));
        let sorted = {
            let mut all: Vec<_> = members.lines().collect();
            all.sort();
            all.join("\n") + "\n"
        };
        *members = sorted;
        Some(run.prints("joined\n"))
    });
    Fixture::new(MANIFEST, r#"{"port": 7007}"#, world)
}

mod correct {
    use super::*;
    arcus_sdk::properties!(Echo<CORRECT>, bare);
}

#[test]
#[should_panic(expected = "still runs with the old content of /etc/echod.conf")]
fn a_missing_restart_is_found() {
    // With one node no command fails, so only the property can detect the missing restart.
    property::apply_then_plan_is_empty::<Echo<MISSING_RESTART>>(single_node);
}

/// One node, so nothing joins.
fn single_node() -> Fixture {
    let mut fixture = bare();
    fixture.world.nodes.truncate(1);
    fixture.world.machines.retain(|name, _| name == "one");
    fixture
}

#[test]
#[should_panic(expected = "does not converge: step configure:one is out of sync again")]
fn steps_that_undo_each_other_are_found() {
    property::apply_then_plan_is_empty::<Echo<CONFLICTING_STEPS>>(single_node);
}

#[test]
#[should_panic(expected = "this needs a second apply")]
fn a_step_that_is_skipped_too_early_is_found() {
    property::apply_then_plan_is_empty::<Echo<MET_TOO_EARLY>>(bare);
}

#[test]
#[should_panic(expected = "the approved plan has no such step")]
fn an_unannounced_step_is_found() {
    property::later_rounds_were_announced::<Echo<UNANNOUNCED_STEP>>(bare);
}

#[test]
#[should_panic(expected = "with one silent at first, then back: not covered by the first plan")]
fn a_plan_that_depends_on_who_answers_is_found() {
    property::later_rounds_were_announced::<Echo<DEPENDS_ON_ANSWERS>>(bare);
}

#[test]
#[should_panic(expected = "two plans from the same input differ")]
fn a_random_plan_is_found() {
    property::deterministic::<Echo<RANDOM_PLAN>>(bare);
}

#[test]
#[should_panic(expected = "a query changed the cluster")]
fn a_query_that_changes_something_is_found() {
    property::deterministic::<Echo<CORRECT>>(|| {
        let mut fixture = bare();
        let mut world = World::new();
        world.simulate(|world, run| {
            run.matches(["echoctl", "members"])?;
            let asked = world.memory.entry("asked".into()).or_default();
            asked.push('x');
            Some(run.prints(""))
        });
        world.nodes = fixture.world.nodes.clone();
        world.machines = fixture.world.machines.clone();
        fixture.world = world;
        fixture
    });
}

#[test]
#[should_panic(expected = "does not talk to us")]
fn a_missing_dependency_is_found() {
    property::apply_then_plan_is_empty::<Echo<MISSING_DEPENDENCY>>(bare);
}

#[test]
#[should_panic(expected = "but every check passes")]
fn an_incomplete_check_is_found() {
    property::verify_is_honest::<Echo<INCOMPLETE_CHECK>>(bare);
}

#[test]
#[should_panic(expected = "/srv/echo is not mounted on one, but every check passes")]
fn an_unchecked_mount_is_found() {
    property::verify_is_honest::<Echo<UNCHECKED_MOUNT>>(bare);
}

#[test]
#[should_panic(expected = "one has lost /etc/echod.conf, but every check passes")]
fn an_unchecked_file_is_found() {
    property::verify_is_honest::<Echo<UNCHECKED_FILE>>(bare);
}

#[test]
#[should_panic(expected = "does not answer, but its check `running` passes")]
fn a_check_that_passes_without_an_answer_is_found() {
    property::verify_is_honest::<Echo<PASSES_WITHOUT_ANSWER>>(bare);
}

#[test]
#[should_panic(expected = "drill echo-stop does not undo write-page:one")]
fn a_drill_that_leaves_something_behind_is_found() {
    property::verify_is_honest::<Echo<INCOMPLETE_UNDO>>(bare);
}

#[test]
#[should_panic(expected = "the result differs from an uninterrupted run")]
fn a_goal_that_does_not_match_its_command_is_found() {
    // The goal is met as soon as the service runs. After a crash before the command, the command is never executed.
    property::every_prefix_can_be_resumed::<Echo<WRONG_GOAL>>(bare);
}

#[test]
fn steps_without_permission_are_denied() {
    let lab = Lab::<Echo<FORBIDDEN_FILE>>::new(bare());
    let Err(Trouble::Denied(reasons)) = lab.plan() else {
        panic!("it was planned")
    };
    assert!(
        reasons.iter().any(|reason| reason.contains("/etc/passwd")),
        "{reasons:?}"
    );
}

#[test]
fn offers_without_permission_are_denied() {
    assert!(Lab::<Echo<CORRECT>>::new(bare()).storage_offer().is_ok());
    let Err(Trouble::Denied(reasons)) = Lab::<Echo<FORBIDDEN_OFFER>>::new(bare()).storage_offer()
    else {
        panic!("it was offered")
    };
    assert_eq!(
        reasons,
        [
            "storage-echo: other plugins would mount the local directory /root, which it may not write"
        ]
    );
}

#[test]
fn a_check_without_a_title_is_denied() {
    let Err(Trouble::Denied(reasons)) = Lab::<Echo<UNTITLED_CHECK>>::new(bare()).verify() else {
        panic!("it was verified")
    };
    assert_eq!(
        reasons,
        ["storage-echo: `[checks]` in its manifest has no title for the check `up`"]
    );
}

#[test]
fn a_silent_node_is_not_changed_and_the_run_is_incomplete() {
    let mut lab = Lab::<Echo<CORRECT>>::new(bare());
    lab.world().machine("two").reachable = false;
    let report = lab.converge().unwrap();
    assert!(!report.is_done());
    let left = report.left();
    assert!(left["install:two"].starts_with("deferred:"), "{left:?}");
    assert!(left.contains_key("join:two"), "{left:?}");
    assert_eq!(lab.world().at("two").packages.len(), 0);
    // The group of its service is blocked, because one of its nodes did not answer.
    assert!(
        left["run:one"].contains("without an answer: two"),
        "{left:?}"
    );
}

#[test]
fn a_restart_missed_by_a_crash_is_repeated() {
    let mut lab = Lab::<Echo<CORRECT>>::new(single_node());
    // After the package and the file, before the restart.
    lab.crash_after(Some(2));
    assert_eq!(lab.converge().unwrap_err(), Trouble::Crashed);
    assert_eq!(
        lab.world().at("one").runs_with(UNIT, CONF).unwrap(),
        "port 7\n"
    );
    lab.crash_after(None);
    assert!(lab.converge().unwrap().is_done());
    assert!(
        lab.world()
            .at("one")
            .runs_with(UNIT, CONF)
            .unwrap()
            .starts_with("port 7007\n")
    );
    assert_eq!(lab.world().at("one").units[UNIT].starts, 2);
}

#[test]
fn a_changed_file_is_restored_and_its_service_restarted() {
    let mut lab = Lab::<Echo<CORRECT>>::new(bare());
    lab.converge().unwrap();
    lab.world().write("three", CONF, "port 1\n");
    let report = lab.converge().unwrap();
    assert!(report.is_done());
    assert_eq!(report.performed(), ["configure:three", "run:three"]);
}

/// The actions and limits of the contract, as the fake cluster simulates them.
mod simulated {
    use super::*;
    use arcus_sdk::contract::checks::Outcome;

    /// Sets kernel parameters, restarts units one node at a time, and reads a long list.
    struct Kernel;

    impl Plugin for Kernel {
        type Config = Config;
        fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
            for verb in ["drain", "restart"] {
                for node in &cluster.nodes {
                    plan.directory(verb, node, format!("/srv/{verb}"), 0o755)
                        .rolling("nodes");
                }
            }
            for node in &cluster.nodes {
                plan.sysctl("swap", node, "vm.swappiness", "10");
                plan.kernel_module("load", node, "ipip");
            }
            Ok(())
        }
        fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
            let list = cluster.ask_one(&cluster.nodes[0], probe::query("members", []));
            checks
                .of_cluster("members")
                .evaluate(&list, |list| match list.is_ok() {
                    true => passed(format!("{} bytes", list.stdout.len())),
                    false => failed("the list is truncated"),
                });
            Ok(())
        }
    }

    /// Writes a file for each node on the first one, and refuses the second one.
    struct Choosy;

    impl Plugin for Choosy {
        type Config = Config;
        fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
            let [first, second] = cluster.nodes.as_slice() else {
                return Ok(());
            };
            cluster.ask_each([first, second], probe::os());
            plan.problem(problem("echo.name", "two is no good name").on(second));
            for node in [first, second] {
                plan.directory("create", node, "/srv/own", 0o755);
                plan.directory("list", first, format!("/srv/{}", node.name), 0o755)
                    .about(node);
            }
            Ok(())
        }
        fn verify(_: &Cluster<Config>, _: &mut Checks) -> Result<(), Vec<Problem>> {
            Ok(())
        }
    }

    fn lab(query: &str) -> Lab<Kernel> {
        Lab::new(fixture(query))
    }

    fn fixture(query: &str) -> Fixture {
        let manifest = MANIFEST
            .replace(
                "actions = [",
                "actions = [\"directory\", \"sysctl\", \"kernel-module\", ",
            )
            .replace("write = [", "write = [\"/srv\", ")
            .replace(
                "services = [",
                "sysctls = [\"vm.swappiness\"]\nkernel-modules = [\"ipip\"]\nservices = [",
            )
            .replace("id = \"members\"", &format!("id = \"members\"\n{query}"));
        let mut world = World::new();
        for (name, address) in [("one", "10.0.0.1"), ("two", "10.0.0.2")] {
            world.node(name, address, &["storage"]);
        }
        world.simulate(|_, run| Some(run.prints("x".repeat(100_000))));
        Fixture::new(&manifest, r#"{"port": 7007}"#, world)
    }

    #[test]
    fn a_conflict_of_one_node_stops_only_its_own_steps() {
        let mut lab = Lab::<Choosy>::new(fixture(""));
        assert!(matches!(lab.plan(), Err(Trouble::Refused(_))));
        // As the host does after the first plan.
        lab.world().machine("two").has_conflict = true;
        let report = lab.converge().unwrap();
        assert_eq!(report.performed(), ["create:one", "list:one"]);
        assert!(report.left().contains_key("list:two"));
    }

    #[test]
    fn kernel_settings_are_active_and_survive_a_reboot() {
        let mut lab = lab("");
        assert!(lab.converge().unwrap().is_done());
        let world = lab.world();
        assert_eq!(world.at("one").sysctls["vm.swappiness"], "10");
        assert!(world.at("one").modules.contains("ipip"));
        let files = [
            (
                "/etc/sysctl.d/60-arcus-storage-echo-vm.swappiness.conf",
                "vm.swappiness = 10\n",
            ),
            ("/etc/modules-load.d/arcus-storage-echo-ipip.conf", "ipip\n"),
        ];
        for (path, text) in files {
            assert_eq!(world.text("one", path).unwrap(), text);
        }
    }

    #[test]
    fn a_rolling_group_finishes_one_node_before_the_next() {
        let report = lab("").converge().unwrap();
        let performed = report.performed();
        let rolling: Vec<&str> = performed
            .into_iter()
            .filter(|id| id.starts_with("drain") || id.starts_with("restart"))
            .collect();
        assert_eq!(
            rolling,
            ["drain:one", "restart:one", "drain:two", "restart:two"]
        );
    }

    #[test]
    fn the_manifest_limits_the_output_of_a_query() {
        for (query, wanted) in [
            ("", Outcome::Failed),
            ("max-output-kib = 100", Outcome::Passed),
        ] {
            let checks = lab(query).verify().unwrap().checks;
            assert_eq!(checks[0].outcome, wanted, "{checks:?}");
        }
    }
}

/// Mistakes that the SDK refuses before the plan leaves the plugin.
mod refused {
    use super::*;

    struct Careless;
    impl Plugin for Careless {
        type Config = Config;
        fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
            let node = &cluster.nodes[0];
            let _ = plan.command("bare", node, ["echoctl", "join", "10.0.0.9"]);
            plan.wait(
                "evaluated-by-nobody",
                node,
                [probe::os().on(node)],
                "something",
                1,
            );
            plan.join("twice", node, []);
            plan.join("twice", node, []);
            plan.join("Not Plain", node, []);
            Ok(())
        }
        fn goals() -> Goals<Config> {
            Goals::new()
        }
        fn verify(_: &Cluster<Config>, _: &mut Checks) -> Result<(), Vec<Problem>> {
            Ok(())
        }
    }

    #[test]
    fn all_mistakes_are_reported_together() {
        let Err(Trouble::Refused(problems)) = Lab::<Careless>::new(bare()).plan() else {
            panic!("it was planned")
        };
        let codes: Vec<&str> = problems
            .iter()
            .map(|problem| problem.code.as_str())
            .collect();
        assert_eq!(
            codes,
            [
                "plugin.no-goal",
                "plugin.goal-missing",
                "plugin.duplicate-step",
                "plugin.verb"
            ]
        );
    }

    #[test]
    fn an_invalid_setting_is_reported_with_its_pointer() {
        let mut fixture = bare();
        fixture.config = r#"{"port": "seven"}"#.into();
        let Err(Trouble::Refused(problems)) = Lab::<Careless>::new(fixture).plan() else {
            panic!("it was planned")
        };
        assert_eq!(
            (problems[0].code.as_str(), problems[0].pointer.as_deref()),
            ("plugin.config", Some("/port"))
        );
    }
}

/// Writes a secret of the operator to each node, with `Given` or without.
struct Key<const IS_KEPT: bool>;

const KEY: &str = "/etc/keys/key";

impl<const IS_KEPT: bool> Plugin for Key<IS_KEPT> {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let nodes = Vec::from_iter(&cluster.nodes);
        let given = copies::Given::ask(cluster, &nodes, "key", KEY);
        for node in nodes {
            let folder = plan.directory("folder", node, "/etc/keys", 0o700);
            if IS_KEPT {
                given.plan(node, &folder, plan)?;
            } else {
                let wanted = copies::secret_file("key", KEY);
                plan.file("key", node, wanted).after([&folder]);
            }
        }
        Ok(())
    }

    fn verify(_: &Cluster<Config>, _: &mut Checks) -> Result<(), Vec<Problem>> {
        Ok(())
    }
}

fn with_key() -> Fixture {
    let manifest = r#"name = "storage-key"
        version = "0.1.0"
        concern = "storage"
        contract = "0.5"
        summary = "A key."
        [permissions]
        roles = ["storage"]
        actions = ["directory", "file", "absent"]
        write = ["/etc/keys"]
        secret = ["/etc/keys"]
        secrets.key.origin = "operator""#;
    Fixture::new(manifest, r#"{"port": 7007}"#, bare().world)
}

#[test]
#[should_panic(expected = "needs the secret `key` again after apply")]
fn a_secret_that_each_apply_needs_is_found() {
    property::apply_then_plan_is_empty::<Key<false>>(with_key);
}

#[test]
fn a_node_without_a_secret_gets_it_from_another_one() {
    property::apply_then_plan_is_empty::<Key<true>>(with_key);
    let mut lab = Lab::<Key<true>>::new(with_key().secret("key", "first"));
    assert!(lab.converge().unwrap().is_done());
    *lab.fixture() = with_key().without_secret("key");
    lab.world().remove("one", KEY);
    assert!(lab.converge().unwrap().is_done());
    assert_eq!(lab.world().text("one", KEY).unwrap(), "first");
}
