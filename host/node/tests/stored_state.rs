//! The state that the releases left on nodes opens. Newer or damaged state stops a script before it changes anything.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use crate::common::{Node, SHELLS, node, task};
use arcus_contract::facts::{Fact, Probe};
use arcus_node::{Batch, Change, Fence, LockOwner, NodeRequest, NodeResponse, Quiet};

/// Each release, and the node with jobs in its fixture `migration`.
const RELEASES: [(u8, &str); 4] = [(2, "one"), (3, "m1"), (4, "one"), (5, "one")];
/// A node of the small cluster.
const SMALL: &str = "small/nodes/one.json";

/// A node with the cluster's folder of a fixture, and these files by their path in it.
async fn restored(shell: &[&str], release: u8, fixture: &str) -> (Node, BTreeMap<String, String>) {
    let node = node(shell).await;
    let folder = env!("CARGO_MANIFEST_DIR");
    let path = format!("{folder}/../../tests/fixtures/release-{release}/{fixture}");
    let all: BTreeMap<String, String> = serde_json::from_slice(&fs::read(path).unwrap()).unwrap();
    let mut files = BTreeMap::new();
    for (path, text) in all {
        let Some(path) = path.strip_prefix("/var/lib/arcus/") else {
            continue;
        };
        let (_, name) = path.split_once('/').unwrap();
        let path = node.path(&format!("state/{name}"));
        fs::create_dir_all(Path::new(&path).parent().unwrap()).unwrap();
        fs::write(path, &text).unwrap();
        files.insert(name.to_owned(), text);
    }
    (node, files)
}

fn take(epoch: u64, over: Option<String>) -> Change {
    Change::LockTake {
        owner: LockOwner {
            run: "today".into(),
            epoch,
            user: "eva".into(),
            host: "desk".into(),
            pid: 1,
            since: 0,
            verb: "apply".into(),
        },
        stale_after_s: 3600,
        over,
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn the_open_drill_lock_and_secret_of_a_release_are_found() {
    for (release, shell) in RELEASES
        .iter()
        .flat_map(|&(release, _)| SHELLS.iter().map(move |shell| (release, shell)))
    {
        let (node, files) = restored(shell, release, SMALL).await;
        let Ok(NodeResponse::Lock(lock)) = node.look(NodeRequest::Lock).await else {
            panic!("{shell:?}: no lock")
        };
        let owner = lock.owner.unwrap();
        assert_eq!((lock.epoch, owner.epoch, &*owner.verb), (3, 3, "drill"));

        let Ok(NodeResponse::Drill(Some(note))) = node.look(NodeRequest::Drill).await else {
            panic!("{shell:?}: no drill")
        };
        assert_eq!(
            [&note.run, &note.drill, &note.fault, &note.node],
            [&owner.run, "vip-stop", "stop", "one"]
        );
        assert_eq!(note.what.as_deref(), Some("keepalived.service"));
        let Ok(NodeResponse::Timers(timers)) = node.look(NodeRequest::Timers).await else {
            panic!("{shell:?}: no timers")
        };
        assert!(
            matches!(&timers[..], [timer] if timer.unit.ends_with(&note.timer.unwrap())),
            "{timers:?}"
        );

        let secret = NodeRequest::Secret("gateway-keepalived.vrrp".into());
        let Ok(NodeResponse::Secret(Some(secret))) = node.look(secret).await else {
            panic!("{shell:?}: no secret")
        };
        assert_eq!(secret.reveal(), b"xxxxxxxx");

        let apply = files.keys().find_map(|name| name.strip_prefix("steps/"));
        let Ok(NodeResponse::Record(steps)) =
            node.look(NodeRequest::Record(apply.unwrap().into())).await
        else {
            panic!("{shell:?}: no record")
        };
        assert!(steps.contains(&"storage-glusterfs.create:data".to_owned()));

        // The old lock holds until it is taken over. Then the state gets its version.
        assert!(!node.change(take(4, None)).await.is_done());
        let has_version = fs::exists(node.path("state/format")).unwrap();
        assert_eq!(has_version, files.contains_key("format"));
        assert!(node.change(take(4, Some(owner.run))).await.is_done());
        assert_eq!(fs::read(node.path("state/format")).unwrap(), b"1\n");
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn the_jobs_of_a_release_are_found() {
    for (release, name) in RELEASES {
        let fixture = format!("migration/nodes/{name}.json");
        let (node, _) = restored(&["sh"], release, &fixture).await;
        let init = NodeRequest::Probe(Probe::Job(format!("platform-rainbond-5.init:{name}")));
        let Ok(NodeResponse::Fact(Fact::Job(Some(job)))) = node.look(init).await else {
            panic!("no job")
        };
        assert_eq!((job.running, job.status), (false, Some(0)));
        assert!(job.started_s > 0);
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_newer_or_damaged_version_stops_probes_and_changes() {
    for shell in SHELLS {
        let node = node(shell).await;
        let (marker, ran) = (node.path("state/format"), node.path("ran"));
        let touch = Change::Command {
            argv: vec!["touch".into(), ran.clone()],
            stdin: "".into(),
            ignore_exit_status: false,
        };
        let batch = Batch {
            fence: Some(Fence {
                epoch: 1,
                run: "a".into(),
            }),
            tasks: vec![task("touch", touch)],
            ..Batch::default()
        };
        fs::create_dir(node.path("state")).unwrap();
        for (text, code) in [
            ("2\n", "node.newer-state"),
            ("10", "node.newer-state"),
            ("two\n", "node.unreadable-state"),
            ("0\n", "node.unreadable-state"),
            ("\n1\n", "node.unreadable-state"),
            ("99999999999999999999\n", "node.unreadable-state"),
        ] {
            fs::write(&marker, text).unwrap();
            let lost = node.link.run(&batch, &mut Quiet).await.unwrap_err();
            assert_eq!(
                (lost.code, lost.untouched),
                (code, true),
                "{shell:?} {text:?}"
            );
            assert!(lost.reason.contains(&node.path("state")), "{lost:?}");
            let lost = node.link.look(vec![NodeRequest::Lock]).await.unwrap_err();
            assert_eq!(lost.code, code);
            assert_eq!(fs::read_to_string(&marker).unwrap(), text);
            assert_eq!(fs::read_dir(node.path("state")).unwrap().count(), 1);
            assert!(!fs::exists(&ran).unwrap());
        }
        // A power failure can leave the new file empty.
        fs::write(&marker, "").unwrap();
        assert!(node.run(&batch).await.outcomes[0].is_done());
        assert_eq!(fs::read(&marker).unwrap(), b"1\n");
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn damaged_records_are_reported_with_their_path() {
    for (name, look) in [
        ("drill", NodeRequest::Drill),
        ("lock", NodeRequest::Lock),
        ("epoch", NodeRequest::Lock),
    ] {
        let (node, _) = restored(&["sh"], 3, SMALL).await;
        let path = node.path(&format!("state/{name}"));
        fs::write(&path, "run\n{\"other\":1}\n").unwrap();
        let problem = node.look(look).await.unwrap_err();
        assert_eq!(problem.code, "node.unreadable-state");
        assert!(problem.message.contains(&path) && problem.help.is_some());
    }
}
