//! Existing mounts: nothing is planned for correct ones, and wrong ones are refused.

use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::contract::facts::Mounted;
use arcus_sdk::contract::inputs::SharedDirectory;
use arcus_sdk::fake::{Fixture, Lab, World, with_pointers};
use arcus_sdk::guest;
use arcus_storage_existing::Existing;

const NODES: [&str; 3] = ["manage01", "manage02", "compute01"];
const CONFIG: &str =
    r#"{"source": "10.99.0.9:/grdata", "type": "nfs", "options": ["vers=4.1", "_netdev"]}"#;

fn mounted() -> Mounted {
    Mounted {
        source: "10.99.0.9:/grdata".into(),
        target: "/grdata".into(),
        fstype: "nfs4".into(),
        options: vec!["rw".into(), "vers=4.1".into()],
        size_bytes: 100 << 30,
        free_bytes: 90 << 30,
        live: true,
        fstab: Some(vec!["vers=4.1".into(), "_netdev".into()]),
        boot_file: None,
    }
}

fn with(config: &str) -> Fixture {
    let mut world = World::new();
    world.node("manage01", "10.99.0.11", &["manage", "gateway"]);
    world.node("manage02", "10.99.0.12", &["manage", "gateway"]);
    world.node("compute01", "10.99.0.21", &["compute"]);
    for node in NODES {
        world.machine(node).mounts.push(mounted());
    }
    world.simulate(|world, run| {
        run.matches(["stat", "-f"])?;
        let is_mounted = world.at(&run.node).mounts.iter().any(|it| it.live);
        let counts = world.memory.get("inodes").filter(|_| is_mounted);
        Some(run.prints(counts.map_or("1000 900\n", String::as_str)))
    });
    Fixture::new(include_str!("../manifest.toml"), config, world).given(|given| {
        let nodes = NODES.map(str::to_owned).to_vec();
        given.preparation.storage_clients = Some(vec!["10.0.0.0/8".into()]);
        given.requirements.shared = Some(SharedDirectory {
            path: "/grdata".into(),
            nodes,
            attach: true,
            users: vec![],
        });
    })
}

fn fixture() -> Fixture {
    with(CONFIG)
}

fn shared<'w>(world: &'w mut World, node: &str) -> &'w mut Mounted {
    world
        .machine(node)
        .mounts
        .iter_mut()
        .find(|mounted| mounted.target == "/grdata")
        .expect("no mount at /grdata")
}

fn mount_again(lab: &mut Lab<Existing>) {
    *lab.world().machine("compute01").mounts.last_mut().unwrap() = mounted();
}

arcus_sdk::properties!(Existing, fixture);

#[test]
fn correct_mounts_need_no_change() {
    let mut lab = Lab::<Existing>::new(fixture());
    let steps = lab
        .plan()
        .unwrap_or_else(|trouble| panic!("{trouble}"))
        .steps;
    let giving = steps
        .iter()
        .filter(|step| step.provides.contains(&"storage.mounted".to_owned()))
        .count();
    assert_eq!(giving, NODES.len());
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert!(
        report.is_done() && report.performed().is_empty(),
        "{:?}",
        report.performed()
    );
    assert!(
        report.rounds[0].is_empty(),
        "{:?}",
        report.rounds[0].remaining
    );
    let offer = guest::storage_offer::<Existing>(lab.input()).unwrap();
    assert_eq!(
        (
            offer.source.as_str(),
            offer.fstype.as_str(),
            offer.options.join(",").as_str()
        ),
        ("10.99.0.9:/grdata", "nfs", "vers=4.1,_netdev")
    );
}

#[test]
fn wrong_mounts_are_refused_on_every_node() {
    type Change = fn(&mut Mounted);
    let cases: [(&str, &str, Change); 5] = [
        (
            "10.99.0.8:/grdata (nfs4) is mounted instead",
            "existing.other-mounted",
            |mounted| mounted.source = "10.99.0.8:/grdata".into(),
        ),
        (
            "(fuse.glusterfs) is mounted instead",
            "existing.other-mounted",
            |mounted| mounted.fstype = "fuse.glusterfs".into(),
        ),
        (
            "is in /etc/fstab, but is not mounted",
            "existing.not-mounted",
            |mounted| mounted.live = false,
        ),
        ("nothing is mounted", "existing.not-mounted", |mounted| {
            mounted.target = "/elsewhere".into()
        }),
        ("read-only", "existing.not-mounted", |mounted| {
            mounted.options = vec!["ro".into()]
        }),
    ];
    for (words, code, change) in cases {
        let lab = Lab::<Existing>::new(fixture());
        for node in ["manage02", "compute01"] {
            change(shared(&mut lab.world(), node));
        }
        let problems = lab.refusal();
        let nodes: Vec<&str> = problems
            .iter()
            .filter_map(|problem| problem.node.as_deref())
            .collect();
        assert_eq!(nodes, ["manage02", "compute01"], "{words}");
        assert!(
            problems
                .iter()
                .all(|problem| problem.code == code && problem.message.contains(words)),
            "{words}: {}",
            problems[0].message
        );
        let names_migrate = problems[0]
            .help
            .as_ref()
            .is_some_and(|help| help.contains("`arcus migrate`"));
        assert_eq!(
            names_migrate,
            code == "existing.other-mounted",
            "{words}: {:?}",
            problems[0].help
        );
        let failed: Vec<String> = lab
            .bad_checks()
            .into_iter()
            .filter(|(name, _)| name.starts_with("mounted@"))
            .map(|(name, _)| name)
            .collect();
        assert_eq!(failed, ["mounted@manage02", "mounted@compute01"], "{words}");
        Lab::<Existing>::new(fixture())
            .advice("mounted@compute01", words, |world| {
                change(shared(world, "compute01"))
            })
            .by_hand("mount the storage on the node", mount_again)
            .follow();
    }
}

#[test]
fn healthy_cluster_passes_and_every_node_writes() {
    let lab = Lab::<Existing>::new(fixture());
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
    let witnesses = lab.verify().unwrap().witnesses;
    let mut writers: Vec<&str> = witnesses
        .iter()
        .map(|witness| witness.writer.as_str())
        .collect();
    writers.sort_unstable();
    assert_eq!(writers, ["compute01", "manage01", "manage02"]);
}

#[test]
fn fstab_entry_is_checked() {
    let outcome = |config: &str, fstab: Option<&[&str]>| {
        let lab = Lab::<Existing>::new(with(config));
        shared(&mut lab.world(), "compute01").fstab =
            fstab.map(|options| options.iter().map(ToString::to_string).collect());
        lab.bad_checks()
            .into_iter()
            .find(|(name, _)| name == "fstab@compute01")
            .map(|(_, check)| check.outcome)
    };
    let silent = r#"{"source": "10.99.0.9:/grdata", "type": "nfs"}"#;
    assert_eq!(outcome(CONFIG, Some(&["vers=4.1", "_netdev"])), None);
    assert_eq!(outcome(CONFIG, None), Some(Outcome::Warned));
    assert_eq!(outcome(CONFIG, Some(&["defaults"])), Some(Outcome::Failed));
    assert_eq!(outcome(silent, Some(&["defaults"])), None);
    assert_eq!(outcome(silent, Some(&["vers=3"])), Some(Outcome::Warned));

    for (says, options) in [
        ("no entry", None),
        ("should be", Some(vec!["defaults".into()])),
    ] {
        Lab::<Existing>::new(fixture())
            .advice("fstab@compute01", says, |world| {
                shared(world, "compute01").fstab = options
            })
            .by_hand("write the mount to /etc/fstab", mount_again)
            .follow();
    }
    let set = |world: &mut World, option: &str| {
        for node in NODES {
            shared(world, node).fstab = Some(vec![option.into()]);
        }
    };
    let mut lab = Lab::<Existing>::new(with(silent));
    set(&mut lab.world(), "defaults");
    lab.advice("fstab@compute01", "options are vers=3", |world| {
        set(world, "vers=3")
    })
    .by_hand(r#"`options: ["vers=3"]`"#, |lab| {
        lab.fixture().config = silent.replace('}', r#", "options": ["vers=3"]}"#);
    })
    .follow();
}

#[test]
fn all_mistakes_are_reported_at_once() {
    let mistakes = |config: &str| {
        let problems = guest::storage_offer::<Existing>(Lab::<Existing>::new(with(config)).input())
            .err()
            .unwrap_or_default();
        with_pointers(&problems)
    };
    assert!(mistakes(r#"{"source": "10.99.0.31:/data", "type": "glusterfs"}"#).is_empty());
    assert!(mistakes(r#"{"source": "10.0.0.1,10.0.0.2:/", "type": "ceph", "options": ["name=admin", "_netdev"]}"#).is_empty());
    assert_eq!(
        mistakes(r#"{"source": "a b", "type": "xfs", "options": ["_netdev", "a,b"]}"#),
        [
            "existing.source /source",
            "existing.not-shared /type",
            "existing.option /options/1"
        ]
    );
    assert_eq!(mistakes(r#"{"type": "nfs"}"#), ["plugin.config "]);
}

/// The plugin installs nothing, so only edits that describe the same mount have a new installation.
#[test]
fn every_edit_is_applied_or_refused() {
    let edits = [
        ("/source", r#""10.99.0.9:/grdata/""#),
        ("/type", r#""nfs4""#),
        ("/options", "null"),
    ];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Existing>(fixture, &edits, &[]);
}

#[test]
fn the_health_finds_a_mount_that_is_missing_hangs_or_is_full() {
    let problems = |change: fn(&mut Mounted)| {
        let lab = Lab::<Existing>::new(fixture());
        for node in NODES {
            change(shared(&mut lab.world(), node));
        }
        let mut checks = lab.health().unwrap().into_iter();
        let first = checks.find(|it| it.outcome != Outcome::Passed);
        first.map_or(String::new(), |it| {
            format!("{} {}", it.id, it.outcome.word())
        })
    };
    assert_eq!(problems(|_| ()), "");
    assert_eq!(problems(|it| it.live = false), "mounted failed");
    assert_eq!(problems(|it| it.size_bytes = 0), "mounted failed");
    assert_eq!(problems(|it| it.source.push('2')), "mounted failed");
    assert_eq!(problems(|it| it.options[0] = "ro".into()), "mounted failed");
    assert_eq!(problems(|it| it.free_bytes = 1 << 30), "space warned");
    assert_eq!(problems(|it| it.free_bytes = 0), "space failed");
    // The host measures no size for this type.
    assert_eq!(
        problems(|it| (it.fstype, it.size_bytes) = ("gpfs".into(), 0)),
        ""
    );
}

#[test]
fn few_free_inodes_warn_and_none_fail() {
    for (counts, outcome, says) in [
        (
            "1000 0\n",
            Some("failed"),
            "no file can be created in /grdata",
        ),
        ("1000 99\n", Some("warned"), "99 of 1000 inodes are free"),
        ("1000 100\n", Some("passed"), ""),
        ("0 0\n", None, ""),
    ] {
        let damage = |world: &mut World| drop(world.memory.insert("inodes".into(), counts.into()));
        let lab = Lab::<Existing>::new(fixture());
        damage(&mut lab.world());
        for checks in [lab.health().unwrap(), lab.verify().unwrap().checks] {
            let found = checks.iter().find(|it| it.id == "inodes");
            assert_eq!(found.map(|it| it.outcome.word()), outcome, "{counts}");
        }
        if !says.is_empty() {
            Lab::<Existing>::new(fixture())
                .advice("inodes", says, damage)
                .by_hand("delete files", |lab| {
                    drop(lab.world().memory.remove("inodes"))
                })
                .follow();
        }
    }
}

#[test]
fn a_node_without_the_mount_does_not_count_the_inodes() {
    let lab = Lab::<Existing>::new(fixture());
    (lab.world().memory).insert("inodes".into(), "1000 0\n".into());
    lab.world().machine("manage01").mounts.clear();
    assert!(lab.bad_checks().iter().any(|it| it.0 == "inodes"));
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    use arcus_changes::*;
    let other = Refused("existing.other-mounted");
    let options = Unchanged("only nodes that the platform adds get them");
    Table::<Existing>::new(CONFIG.parse().unwrap(), with).check([
        change("/source", "10.99.0.9:/grdata", "10.99.0.8:/grdata", other),
        change("/source", "10.99.0.9:/grdata", "10.99.0.9:/other", other),
        change("/type", "nfs", "glusterfs", other),
        each("/options", json!(["noatime"]), json!(["nodev"]), options),
    ]);
}
