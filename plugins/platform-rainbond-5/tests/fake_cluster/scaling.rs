//! Managers that join or fail to join, nodes that are not in the file, and nodes that are removed.

use crate::common::*;
use arcus_platform_rainbond_5::Rainbond;
use arcus_sdk::contract::actions::{Action, Disruption};
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::contract::facts::JobFact;
use arcus_sdk::fake::{Fixture, Lab, Trouble, World};

/// A running cluster with one manager and two compute nodes.
fn small() -> Lab<Rainbond> {
    let mut world = World::new();
    for name in ["manage01", "compute01", "compute02"] {
        put_node(&mut world, name);
    }
    world.memory.insert("version".into(), "5.1".into());
    simulate(&mut world);
    let all = [
        "manage01",
        "manage02",
        "manage03",
        "compute01",
        "compute02",
        "compute03",
        "edge01",
    ];
    let mut given =
        Fixture::new(MANIFEST, r#"{"version": "5.1"}"#, world).provided("storage.mounted", &all);
    given.given.offers.storage = of_5_1().given.offers.storage;
    let mut lab = lab(given);
    done(&mut lab);
    lab
}

fn put_node(world: &mut World, name: &str) {
    let (_, address, roles) = NODES
        .into_iter()
        .chain(MORE)
        .find(|node| node.0 == name)
        .unwrap();
    world.node(name, address, roles);
}

const MORE: [(&str, &str, &[&str]); 2] = [
    ("compute03", "10.99.0.23", &["compute"]),
    ("edge01", "10.99.0.41", &["gateway"]),
];

fn says(lab: &Lab<Rainbond>) -> Vec<String> {
    lab.pending()
        .unwrap()
        .into_iter()
        .map(|problem| format!("{} {}", problem.code, problem.message))
        .collect()
}

/// Lets this manager fail after its registration in etcd.
fn fails(lab: &mut Lab<Rainbond>, name: &str) {
    lab.world()
        .memory
        .insert("etcd-fails-on".into(), name.into());
    let (step, why) = lab.failure();
    assert_eq!(step, format!("install:{name}"));
    assert!(why.contains("etcd failed"), "{why}");
    lab.world().memory.remove("etcd-fails-on");
}

#[test]
fn managers_join_one_at_a_time_after_checks_and_a_backup() {
    let mut lab = small();
    for name in ["manage02", "manage03"] {
        put_node(&mut lab.world(), name);
    }
    let plan = lab.plan().unwrap();
    let risky: Vec<&str> = plan
        .steps
        .iter()
        .filter(|step| step.disrupts == [Disruption::Quorum])
        .map(|step| step.id.as_str())
        .collect();
    assert_eq!(
        risky,
        ["install:manage02"],
        "only from one to two is there no majority until it runs"
    );
    assert_eq!(
        says(&lab),
        [
            "rainbond.managers-missing 1 of 3 managers are members of etcd, which tolerates 0 failures"
        ]
    );
    let performed = done(&mut lab);
    let order = [
        "disk-test:manage02",
        "snapshot:manage02",
        "keep-snapshot:manage02",
        "add:manage02",
        "install:manage02",
        "disk-test:manage03",
        "snapshot:manage03",
        "keep-snapshot:manage03",
        "add:manage03",
        "install:manage03",
    ];
    let places: Vec<usize> = order.iter().map(|id| place(&performed, id)).collect();
    assert!(places.is_sorted(), "{performed:?}");
    assert!(place(&performed, "keep-dump:manage03") < place(&performed, "add:manage03"));
    let kept = |name: &str| {
        String::from_utf8(lab.world().kept[&("manage01".to_owned(), name.to_owned())].clone())
            .unwrap()
    };
    assert_eq!(kept("etcd-before-manage02.db"), "snapshot of 10.99.0.11");
    assert_eq!(
        kept("etcd-before-manage03.db"),
        "snapshot of 10.99.0.11 10.99.0.12"
    );
    assert!(kept("console-before-manage02.sql").contains("console"));
    assert!(says(&lab).is_empty());
    assert!(
        performed
            .iter()
            .all(|id| !id.ends_with("compute02") || id.starts_with("proxy")),
        "what is there is left alone: {performed:?}"
    );
    // The files of the disk test are deleted.
    for name in ["manage02", "manage03"] {
        assert!(
            lab.world()
                .at(name)
                .files
                .keys()
                .all(|path| !path.ends_with(".arcus-disk-test"))
        );
    }
}

#[test]
fn status_reports_that_two_managers_tolerate_no_failure() {
    let mut lab = small();
    put_node(&mut lab.world(), "manage02");
    done(&mut lab);
    put_node(&mut lab.world(), "manage03");
    assert_eq!(
        says(&lab),
        ["rainbond.half-way etcd has 2 members and tolerates no failure; the file has 3 managers"]
    );
    let plan = lab.plan().unwrap();
    assert!(
        plan.steps.iter().all(|step| step.disrupts.is_empty()),
        "from two to three there is a majority all the time"
    );
}

#[test]
fn repair_removes_a_second_manager_that_failed_to_join() {
    let mut lab = small();
    for name in ["manage02", "manage03"] {
        put_node(&mut lab.world(), name);
    }
    fails(&mut lab, "manage02");
    assert!(!etcd_cluster::has_majority(&lab.world()));
    let told = says(&lab);
    assert!(
        told[0].contains(
            "manage02 was registered as a member of etcd, but does not run: etcd has no majority"
        ),
        "{told:?}"
    );

    lab.repairing();
    let performed = done(&mut lab);
    assert_eq!(
        performed,
        [
            "halt:manage02",
            "force-new-cluster:manage01",
            "restart-alone:manage01",
            "accept-members:manage01",
            "restart-together:manage01",
            "move-data:manage02"
        ]
    );
    assert_eq!(etcd_cluster::members(&lab.world()), ["10.99.0.11"]);
    assert_eq!(
        lab.world().memory["forced"],
        "1",
        "once, and started as ever after that"
    );
    assert!(
        !lab.world()
            .text("manage01", SCRIPT)
            .unwrap()
            .contains("force-new-cluster")
    );
    assert!(
        lab.world()
            .text("manage02", "/opt/rainbond/data/etcd.failed/member")
            .is_some()
            && lab
                .world()
                .text("manage02", "/opt/rainbond/data/etcd/member")
                .is_none()
    );
    assert!(done(&mut lab).is_empty(), "nothing is broken any more");

    lab.planning();
    let performed = done(&mut lab);
    assert!(place(&performed, "install:manage02") < place(&performed, "install:manage03"));
    assert_eq!(etcd_cluster::members(&lab.world()).len(), 3);
}

#[test]
fn a_roll_back_removes_a_third_manager_that_failed_to_join() {
    let mut lab = small();
    put_node(&mut lab.world(), "manage02");
    done(&mut lab);
    put_node(&mut lab.world(), "manage03");
    fails(&mut lab, "manage03");
    assert!(etcd_cluster::has_majority(&lab.world()));
    lab.after_failure();
    assert_eq!(
        done(&mut lab),
        [
            "halt:manage03",
            "remove-member:manage03",
            "move-data:manage03"
        ]
    );
    assert_eq!(
        etcd_cluster::members(&lab.world()),
        ["10.99.0.11", "10.99.0.12"]
    );
    assert!(!lab.world().memory.contains_key("forced"));
}

#[test]
fn repair_keeps_members_that_may_have_newer_data() {
    let mut lab = small();
    put_node(&mut lab.world(), "manage02");
    done(&mut lab);
    put_node(&mut lab.world(), "manage03");
    fails(&mut lab, "manage03");
    lab.world().machine("manage02").unit("etcd.service").active = false;
    lab.repairing();
    let problems = lab.refusal();
    assert_eq!(problems[0].code, "rainbond.no-majority");
    assert!(
        problems[0].message.contains("10.99.0.12"),
        "{}",
        problems[0].message
    );
    lab.world().machine("manage02").unit("etcd.service").active = true;
    assert_eq!(
        done(&mut lab),
        [
            "halt:manage03",
            "remove-member:manage03",
            "move-data:manage03"
        ]
    );
}

#[test]
fn an_interrupted_repair_continues() {
    for steps in 1..6 {
        let mut lab = small();
        put_node(&mut lab.world(), "manage02");
        fails(&mut lab, "manage02");
        lab.repairing();
        lab.crash_after(Some(steps));
        assert_eq!(lab.converge().unwrap_err(), Trouble::Crashed);
        lab.crash_after(None);
        done(&mut lab);
        assert_eq!(
            etcd_cluster::members(&lab.world()),
            ["10.99.0.11"],
            "cut after {steps}"
        );
        assert!(
            !lab.world()
                .text("manage01", SCRIPT)
                .unwrap()
                .contains("force-new-cluster"),
            "cut after {steps}"
        );
        lab.planning();
        done(&mut lab);
        assert_eq!(
            etcd_cluster::members(&lab.world()).len(),
            2,
            "cut after {steps}"
        );
    }
}

#[test]
fn apply_repairs_before_other_changes() {
    let mut lab = small();
    put_node(&mut lab.world(), "manage02");
    fails(&mut lab, "manage02");
    // The run ended before it could repair this.
    let performed = done(&mut lab);
    assert!(place(&performed, "restart-together:manage01") < place(&performed, "install:manage02"));
    assert_eq!(etcd_cluster::members(&lab.world()).len(), 2);
}

#[test]
fn running_members_and_running_installations_are_not_removed() {
    let mut lab = small();
    put_node(&mut lab.world(), "manage02");
    done(&mut lab);
    // A stopped member stays, even if its first installation had failed.
    lab.world()
        .machine("manage01")
        .jobs
        .get_mut("install:manage02")
        .unwrap()
        .tail = b" !!! it failed, and was then done by hand".to_vec();
    lab.world().machine("manage02").unit("etcd.service").active = false;
    lab.world()
        .machine("manage02")
        .sockets
        .retain(|socket| socket.port != 2379 && socket.port != 2380);
    // Registered by an installation that has not copied any software yet.
    put_node(&mut lab.world(), "manage03");
    register(&mut lab.world(), "10.99.0.13");
    let running = JobFact {
        running: true,
        ..JobFact::default()
    };
    lab.world()
        .machine("manage01")
        .jobs
        .insert("install:manage03".into(), running);
    lab.repairing();
    assert!(lab.plan().unwrap().steps.is_empty());
}

/// Registers a member of etcd that has never run.
fn register(world: &mut World, address: &str) {
    world.memory.insert(format!("etcd/{address}"), "170".into());
}

#[test]
fn a_registered_manager_that_never_ran_has_no_data_to_lose() {
    let mut lab = small();
    for (name, address, repair) in [
        // Without a majority, the first manager goes on alone.
        ("manage02", "10.99.0.12", "restart-alone:manage01"),
        ("manage03", "10.99.0.13", "remove-member:manage03"),
    ] {
        put_node(&mut lab.world(), name);
        register(&mut lab.world(), address);
        let steps = lab.plan().unwrap().steps;
        assert!(steps.iter().any(|step| step.id == repair), "{name}");
        assert!(
            steps
                .iter()
                .all(|step| !step.disrupts.contains(&Disruption::Data)),
            "{name}"
        );
        done(&mut lab);
    }
    assert_eq!(etcd_cluster::members(&lab.world()).len(), 3);
}

/// The small cluster with these managers, and one of its machines reinstalled.
fn reinstalled(managers: &[&str], name: &str) -> Lab<Rainbond> {
    let mut lab = small();
    for manager in managers {
        put_node(&mut lab.world(), manager);
    }
    let (_, address, roles) = NODES.into_iter().find(|node| node.0 == name).unwrap();
    let bare = World::new().node(name, address, roles).clone();
    done(&mut lab);
    *lab.world().machine(name) = bare;
    lab
}

#[test]
fn a_reinstalled_node_is_replaced_if_the_operator_accepts_it() {
    for (managers, name, removed) in [
        (&["manage02", "manage03"][..], "manage02", true),
        // Without a majority, the first manager goes on alone.
        (&["manage02"][..], "manage02", false),
        (&[][..], "compute02", false),
    ] {
        let mut lab = reinstalled(managers, name);
        let plan = lab.plan().unwrap();
        let risky: Vec<&str> = plan
            .steps
            .iter()
            .filter(|step| step.disrupts.contains(&Disruption::Data))
            .map(|step| step.id.as_str())
            .collect();
        let (expel, delete) = (format!("remove-member:{name}"), format!("delete:{name}"));
        assert_eq!(risky.contains(&expel.as_str()), removed, "{risky:?}");
        assert!(risky.contains(&delete.as_str()), "{risky:?}");
        let warning = plan
            .warnings
            .iter()
            .find(|warning| warning.code == "rainbond.reinstalled")
            .expect("a warning");
        let accept = format!("--accept data-loss:{name}");
        assert!(warning.help.as_ref().unwrap().contains(&accept));

        let performed = done(&mut lab);
        let (add, install) = (format!("add:{name}"), format!("install:{name}"));
        assert!(place(&performed, &delete) < place(&performed, &add));
        assert!(place(&performed, &add) < place(&performed, &install));
        assert_eq!(
            etcd_cluster::members(&lab.world()).len(),
            managers.len() + 1
        );
        assert!(done(&mut lab).is_empty());
    }
}

#[test]
fn a_manager_does_not_join_if_a_check_fails() {
    let fit = |change: &dyn Fn(&mut World), at: &str, words: &str| {
        let mut lab = small();
        put_node(&mut lab.world(), "manage02");
        change(&mut lab.world());
        let (step, why) = lab.failure();
        assert_eq!(step, at);
        assert!(why.contains(words), "{why}");
        assert_eq!(
            etcd_cluster::members(&lab.world()),
            ["10.99.0.11"],
            "nobody was registered"
        );
    };
    fit(
        &|world| {
            drop(
                world
                    .machine("manage02")
                    .memory
                    .insert("disk-s".into(), "24.0".into()),
            )
        },
        "disk-test:manage02",
        "120 ms",
    );
    fit(
        &|world| world.machine("manage02").clock.offset_ms = 4_000,
        "ready:manage02",
        "differ by 4000 ms",
    );
    fit(
        &|world| {
            drop(
                world
                    .machine("manage02")
                    .memory
                    .insert("free-kib".into(), "900000".into()),
            )
        },
        "ready:manage02",
        "878 MiB free",
    );
    fit(
        &|world| {
            world
                .machine("manage01")
                .sockets
                .retain(|socket| socket.port != 2380)
        },
        "ready:manage02",
        "port 2380 of the first manager refuses connections",
    );
    fit(
        &|world| {
            world
                .machine("manage01")
                .sockets
                .retain(|socket| socket.port != 443)
        },
        "ready:manage02",
        "port 443 of the first manager, from which manage02 gets its images",
    );
}

#[test]
fn an_agent_that_stays_unhealthy_is_restarted() {
    let mut lab = small();
    put_node(&mut lab.world(), "manage02");
    lab.world()
        .machine("manage01")
        .memory
        .insert("stale".into(), "yes".into());
    lab.world()
        .machine("manage02")
        .memory
        .insert("stale".into(), "yes".into());
    // The first manager is unhealthy already, and the plan waits for it as usual.
    let first = lab.converge();
    assert!(
        matches!(&first, Err(Trouble::Failed { step, .. }) if step == "joined:manage01"),
        "{first:?}"
    );
    lab.world().machine("manage01").memory.remove("stale");
    let performed = done(&mut lab);
    assert!(
        performed.contains(&"restart-agent:manage02".into()),
        "{performed:?}"
    );
}

#[test]
fn adding_a_node_does_not_change_the_others() {
    let mut lab = small();
    put_node(&mut lab.world(), "compute03");
    put_node(&mut lab.world(), "edge01");
    let before = lab.world().clone();
    let performed = done(&mut lab);
    assert!(place(&performed, "install:compute03") < place(&performed, "up:compute03"));
    assert_eq!(argv(&lab.step("add:edge01"))[8], "gateway");
    for name in ["compute01", "compute02"] {
        assert_eq!(lab.world().at(name).files, before.at(name).files, "{name}");
        assert_eq!(lab.world().at(name).jobs, before.at(name).jobs, "{name}");
    }
    assert!(
        lab.step("install:compute03")
            .needs
            .iter()
            .any(|need| need.milestone == "storage.mounted" && need.nodes == ["compute03"])
    );
}

#[test]
fn nodes_that_are_not_in_the_file_cause_a_warning() {
    let mut lab = small();
    lab.world().nodes.retain(|node| node.name != "compute02");
    let plan = lab.plan().unwrap();
    let warning = plan
        .warnings
        .iter()
        .find(|warning| warning.code == "rainbond.unlisted-node")
        .expect("no warning");
    assert!(
        warning.message.contains("10.99.0.22")
            && warning.message.contains("Arcus does not change it"),
        "{}",
        warning.message
    );
    assert!(plan.steps.iter().all(|step| step.node != "compute02"));
    let check = |id: &str| {
        lab.verify()
            .unwrap()
            .checks
            .into_iter()
            .find(|check| check.id == id)
            .unwrap()
    };
    assert_eq!(check("unlisted").outcome, Outcome::Failed);
    assert_eq!(check("unlisted-members").outcome, Outcome::Passed);
    lab.world()
        .memory
        .insert("etcd/10.99.0.77".into(), "171".into());
    assert_eq!(check("unlisted-members").outcome, Outcome::Failed);
    let plan = lab.plan().unwrap();
    let warning = plan
        .warnings
        .iter()
        .find(|warning| warning.code == "rainbond.unlisted-member")
        .expect("no warning");
    assert!(
        warning.message.contains("ab at 10.99.0.77")
            && warning
                .help
                .as_deref()
                .unwrap()
                .contains("etcdctl member remove ab"),
        "{warning:?}"
    );
    let key = "etcd/10.99.0.77";
    let id = lab.world().memory.remove(key).unwrap();
    lab.advice("unlisted-members", "ab at 10.99.0.77", |world| {
        world.memory.insert(key.into(), id);
    })
    .by_hand("run `arcus plan`", |lab| {
        lab.world().memory.remove(key);
    })
    .follow();
}

#[test]
fn a_manager_missing_in_the_file_is_refused() {
    let mut lab = small();
    for name in ["manage02", "manage03"] {
        put_node(&mut lab.world(), name);
    }
    done(&mut lab);
    lab.world().nodes.retain(|node| node.name != "manage03");
    let problems = lab.refusal();
    assert_eq!(
        problems
            .iter()
            .map(|problem| problem.code.as_str())
            .collect::<Vec<_>>(),
        ["rainbond.manager-left-out"]
    );
    let help = problems[0].help.as_deref().unwrap();
    assert!(
        problems[0].message.contains("manage03 at 10.99.0.13")
            && help.contains("add it to the file again"),
        "{problems:?}"
    );
    assert!(
        help.contains("etcdctl member remove a2")
            && help.contains("2 members remain, of which 0 may fail"),
        "{help}"
    );
}

fn with_three_managers() -> Lab<Rainbond> {
    let mut lab = small();
    for name in ["manage02", "manage03"] {
        put_node(&mut lab.world(), name);
    }
    done(&mut lab);
    lab
}

/// Whether a text advises to destroy data.
fn destroys(text: &str) -> bool {
    text.contains("rm -rf") || text.contains("remove /opt/rainbond")
}

#[test]
fn a_missing_first_manager_is_not_an_unfinished_init() {
    for demoted in [false, true] {
        let lab = with_three_managers();
        match demoted {
            false => lab.world().nodes.retain(|node| node.name != "manage01"),
            true => {
                lab.world()
                    .nodes
                    .iter_mut()
                    .find(|node| node.name == "manage01")
                    .unwrap()
                    .roles = vec!["compute".into()]
            }
        }
        let problems = lab.refusal();
        assert_eq!(problems[0].code, "rainbond.first-left-out");
        let help = problems[0].help.as_deref().unwrap();
        assert!(
            problems[0]
                .message
                .starts_with("manage02 and manage03 take part in a running etcd cluster with "),
            "{}",
            problems[0].message
        );
        assert!(
            problems[0].message.contains(if demoted {
                "manage01 (10.99.0.11, not a manager in the file)"
            } else {
                "with 10.99.0.11,"
            }),
            "{}",
            problems[0].message
        );
        assert!(
            help.contains("add that manager to the file again") && !destroys(help),
            "{help}"
        );
    }
}

#[test]
fn a_running_cluster_without_success_file_is_not_an_unfinished_init() {
    let lab = with_three_managers();
    lab.world().remove("manage01", MARK);
    let problems = lab.refusal();
    assert_eq!(problems[0].code, "rainbond.mark-lost");
    let help = problems[0].help.as_deref().unwrap();
    assert!(
        help.contains("`echo 5.1 > /opt/rainbond/.rainbond.success`") && !destroys(help),
        "{help}"
    );
}

#[test]
fn stopped_members_are_not_an_unfinished_init() {
    let lab = with_three_managers();
    lab.world().nodes.retain(|node| node.name != "manage01");
    for name in ["manage02", "manage03"] {
        lab.world().machine(name).unit("etcd.service").active = false;
    }
    let problems = lab.refusal();
    assert_eq!(problems[0].code, "rainbond.remains");
    assert!(
        problems[0]
            .help
            .as_deref()
            .unwrap()
            .starts_with("if you deleted a manager from the file, add it again"),
        "{problems:?}"
    );
}

/// Stops etcd on a manager that keeps running.
fn stop_etcd(lab: &Lab<Rainbond>, name: &str) {
    let mut world = lab.world();
    let machine = world.machine(name);
    machine.unit("etcd.service").active = false;
    machine
        .sockets
        .retain(|socket| socket.port != 2379 && socket.port != 2380);
}

#[test]
fn status_and_plans_report_stopped_members() {
    let lab = with_three_managers();
    let warned = |code: &str| {
        lab.plan()
            .unwrap()
            .warnings
            .into_iter()
            .find(|warning| warning.code == code)
            .unwrap_or_else(|| panic!("no {code}"))
    };
    stop_etcd(&lab, "manage03");
    assert_eq!(
        says(&lab),
        [
            "rainbond.member-down etcd on manage03 does not answer: 2 of 3 members run, and 0 more may fail"
        ]
    );
    assert!(
        warned("rainbond.member-down")
            .help
            .unwrap()
            .contains("`systemctl start etcd` on manage03")
    );

    stop_etcd(&lab, "manage02");
    let lost = "etcd has no majority of its 3 members: applications run, but nothing can be changed; manage01 cannot reach manage02 and manage03";
    assert_eq!(says(&lab), [format!("rainbond.no-majority {lost}")]);
    assert_eq!(warned("rainbond.no-majority").message, lost);
    // Rainbond lists no nodes now. Former members are not added, tested or backed up again.
    let plan = lab.plan().unwrap();
    let begun: Vec<&str> = plan
        .steps
        .iter()
        .map(|step| step.id.as_str())
        .filter(|id| {
            ["disk-test:", "delete-disk-test:", "snapshot:", "ready:"]
                .iter()
                .any(|verb| id.starts_with(verb))
        })
        .collect();
    assert!(begun.is_empty(), "{begun:?}");

    stop_etcd(&lab, "manage01");
    assert!(
        says(&lab)[0].starts_with("rainbond.etcd-silent etcd on manage01 does not answer"),
        "{:?}",
        says(&lab)
    );
}

#[test]
fn changed_roles_are_refused() {
    let lab = small();
    lab.world()
        .nodes
        .iter_mut()
        .find(|node| node.name == "compute02")
        .unwrap()
        .roles = vec!["gateway".into()];
    let problems = lab.refusal();
    assert_eq!(problems[0].code, "rainbond.role-changed");
    assert!(
        problems[0]
            .message
            .contains("has the roles compute in Rainbond, but the file has it with gateway"),
        "{}",
        problems[0].message
    );
    // Rainbond has no such role.
    lab.world()
        .nodes
        .iter_mut()
        .find(|node| node.name == "compute02")
        .unwrap()
        .roles = vec!["storage".into()];
    let problems = lab.refusal();
    assert_eq!(
        problems
            .iter()
            .map(|problem| problem.code.as_str())
            .collect::<Vec<_>>(),
        ["rainbond.role-changed"]
    );
    assert!(
        problems[0].message.contains(
            "has the roles compute in Rainbond, but the file has it with no role in Rainbond"
        ),
        "{}",
        problems[0].message
    );
}

#[test]
fn a_compute_node_is_removed_in_steps() {
    let mut lab = small();
    lab.removing("compute02");
    let performed = done(&mut lab);
    let order = [
        "cordon:compute02",
        "down:compute02",
        "stop:node.service",
        "delete:compute02",
    ];
    let places: Vec<usize> = order.iter().map(|id| place(&performed, id)).collect();
    assert!(places.is_sorted(), "{performed:?}");
    assert!(
        !lab.world().at("compute02").runs("node.service")
            && !lab.world().at("compute02").units["node.service"].enabled
    );
    assert!(rows(&lab.world()).iter().all(|row| row.ip != "10.99.0.22"));
    lab.planning();
    lab.world().nodes.retain(|node| node.name != "compute02");
    assert!(done(&mut lab).is_empty());

    lab.removing("compute01");
    assert_eq!(lab.refusal()[0].code, "rainbond.last-one");
    lab.removing("manage01");
    let problems = lab.refusal();
    assert_eq!(problems[0].code, "rainbond.manager-stays");
    assert!(
        problems[0]
            .help
            .as_deref()
            .unwrap()
            .contains("the only manager"),
        "{problems:?}"
    );
}

#[test]
fn losing_local_files_of_applications_needs_consent() {
    let mut lab = small();
    lab.removing("compute02");
    let risks = |lab: &Lab<Rainbond>| lab.step("down:compute02").disrupts;
    lab.world().directory("compute02", "/grlocaldata");
    assert_eq!(risks(&lab), []);
    lab.world()
        .write("compute02", "/grlocaldata/tenant/db/ibdata1", "rows");
    assert_eq!(risks(&lab), [Disruption::Data]);
    assert!(
        lab.step("down:compute02")
            .title
            .ends_with("without their files in /grlocaldata")
    );
    // A lost machine can still be removed, with all its files.
    lab.world()
        .remove("compute02", "/grlocaldata/tenant/db/ibdata1");
    lab.world().machine("compute02").reachable = false;
    assert!(matches!(
        lab.step("down:compute02").action,
        Action::Command(_)
    ));
    assert_eq!(risks(&lab), [Disruption::Data]);
}

#[test]
fn old_snapshots_are_replaced() {
    let mut lab = small();
    put_node(&mut lab.world(), "manage02");
    lab.world()
        .machine("manage02")
        .memory
        .insert("disk-s".into(), "24.0".into());
    lab.converge().unwrap_err();
    lab.world().machine("manage02").memory.remove("disk-s");
    lab.world()
        .write("manage01", "/opt/rainbond/backup/etcd.db", "of last week");
    lab.world().kept.insert(
        ("manage01".into(), "etcd-before-manage02.db".into()),
        b"of last week".to_vec(),
    );
    lab.world().pass(4000);
    done(&mut lab);
    assert_eq!(
        lab.world().kept[&("manage01".to_owned(), "etcd-before-manage02.db".to_owned())],
        b"snapshot of 10.99.0.11"
    );
    let is_fetch = |action: &Action| matches!(action, Action::Fetch(_));
    assert!(
        !lab.plan()
            .unwrap()
            .steps
            .iter()
            .any(|step| is_fetch(&step.action)),
        "not once it has joined"
    );
}

#[test]
fn a_separate_gateway_needs_grctl_5_1_4() {
    let lab = small();
    put_node(&mut lab.world(), "edge01");
    lab.world().memory.insert("patch".into(), "3".into());
    let problems = lab.refusal();
    assert_eq!(problems[0].code, "rainbond.gateway-alone");
    assert!(
        problems[0].message.contains("edge01") && problems[0].message.contains("5.1.4"),
        "{}",
        problems[0].message
    );
    lab.world().memory.insert("patch".into(), "4".into());
    assert!(lab.plan().is_ok());
}

#[test]
fn managers_are_not_added_again_without_a_list_of_members() {
    let mut lab = small();
    for name in ["manage02", "manage03"] {
        put_node(&mut lab.world(), name);
    }
    done(&mut lab);
    lab.world().memory.insert("no-list".into(), "yes".into());
    let plan = lab.plan().unwrap();
    assert!(
        plan.steps
            .iter()
            .all(|step| !step.id.starts_with("disk-test:") && !step.id.starts_with("snapshot:"))
    );
    assert!(done(&mut lab).is_empty());
    let check = lab
        .verify()
        .unwrap()
        .checks
        .into_iter()
        .find(|check| check.id == "unlisted-members")
        .unwrap();
    assert_eq!(check.outcome, Outcome::Unknown);
}
