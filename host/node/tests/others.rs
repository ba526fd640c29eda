//! Tests of attacks by other users and programs on a node, in real shells. They also write the table "Local users and
//! programs" in `docs/reference/attacks.md`.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::Path;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use crate::common;
use crate::common::namespace::Namespace;
use crate::common::{Node, SHELLS, command, done, fact, file, link, node, task, write};
use arcus_contract::facts::Fact;
use arcus_node::{
    Batch, Change, Expect, Failure, Hidden, Layout, MayReplace, NodeRequest, NodeResponse, Outcome,
};
use arcus_tests::page;

const HEAD: &str = "| Local users and programs | Defence | Error |";

/// Lines of the table.
#[derive(Default)]
struct Rows(Mutex<Vec<String>>);

impl Rows {
    fn add(&self, what: &str, stopped: &str, refused: &Failure, node: &Node) {
        self.once(
            what,
            stopped,
            &refused.code,
            &refused.message,
            node.folder.path(),
        );
    }

    /// Adds a row, unless the table already has it from another shell.
    fn once(&self, what: &str, stopped: &str, code: &str, message: &str, folder: &Path) {
        let message = page::cell(message, &[(folder.to_str().expect("plain"), "/srv")]);
        self.push(format!("| {what} | {stopped} | `{code}` {message} |"));
    }

    fn push(&self, row: String) {
        let mut rows = self.0.lock().unwrap();
        if !rows.contains(&row) {
            rows.push(row);
        }
    }
}

/// The failure, which must have this code.
fn failure(outcome: &Outcome, code: &str) -> Failure {
    match outcome {
        Outcome::Failed(failure) | Outcome::Refused(failure) if failure.code == code => {
            failure.clone()
        }
        other => panic!("not {code}: {other:?}"),
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn attacks_by_other_users_of_a_node_fail() {
    // In the order of the table.
    let parts: [Rows; 6] = Default::default();
    tokio::join!(
        links_that_appear_during_writes(&parts[0]),
        changes_between_plan_and_write(&parts[1]),
        links_to_private_files(&parts[2]),
        links_in_paths_of_mount_points(&parts[3]),
        forged_answers_with_the_right_nonce(&parts[4]),
        a_full_disk_during_a_write(&parts[5]),
    );
    let rows: Vec<String> = parts
        .into_iter()
        .flat_map(|rows| rows.0.into_inner().unwrap())
        .collect();
    page::table("docs/reference/attacks.md", HEAD, &rows).unwrap();
}

/// A thread that replaces files with links as fast as it can.
struct Flipper {
    stop: std::sync::Arc<std::sync::atomic::AtomicBool>,
    flips: std::sync::Arc<std::sync::atomic::AtomicU64>,
    thread: std::thread::JoinHandle<()>,
}

impl Flipper {
    /// Starts the thread as this user.
    fn start(user: u32, mut flip: impl FnMut() + Send + 'static) -> Self {
        let (stop, flips) = <(
            std::sync::Arc<std::sync::atomic::AtomicBool>,
            std::sync::Arc<std::sync::atomic::AtomicU64>,
        )>::default();
        let thread = std::thread::spawn({
            let (stop, flips) = (stop.clone(), flips.clone());
            move || {
                // This system call changes only this thread. The function of the C library changes all threads.
                let became = rustix::thread::set_thread_res_uid(uid(user), uid(user), uid(user));
                assert!(became.is_ok(), "{became:?}");
                while !stop.load(std::sync::atomic::Ordering::Relaxed) {
                    flip();
                    flips.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
                }
            }
        });
        Self {
            stop,
            flips,
            thread,
        }
    }

    /// Number of replacements so far.
    fn flips(&self) -> u64 {
        self.flips.load(std::sync::atomic::Ordering::Relaxed)
    }

    fn end(self) {
        self.stop.store(true, std::sync::atomic::Ordering::Relaxed);
        self.thread.join().expect("the thread does not fail");
    }
}

fn uid(user: u32) -> rustix::process::Uid {
    rustix::process::Uid::from_raw(user)
}

/// Names, modes, owners and contents of all files below a folder.
fn snapshot(folder: &str) -> Vec<String> {
    let mut all = Vec::new();
    let mut open = vec![std::path::PathBuf::from(folder)];
    while let Some(path) = open.pop() {
        let meta = fs::symlink_metadata(&path).unwrap();
        let content = if meta.is_file() {
            String::from_utf8_lossy(&fs::read(&path).unwrap()).into_owned()
        } else {
            String::new()
        };
        all.push(format!(
            "{} {:o} {} {} {content}",
            path.display(),
            meta.mode(),
            meta.uid(),
            meta.gid()
        ));
        if meta.is_dir() {
            open.extend(
                fs::read_dir(&path)
                    .unwrap()
                    .map(|entry| entry.unwrap().path()),
            );
        }
    }
    all.sort();
    all
}

/// Writes files, creates folders and removes files while another process replaces them with links to an outside folder.
/// The outside folder must not change. The other process runs as root, then as a user in a folder that they own.
async fn links_that_appear_during_writes(rows: &Rows) {
    const USER: u32 = 65534;
    let node = node(&["sh"]).await;
    fs::set_permissions(node.folder.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let outside = node.path("outside");
    fs::create_dir(&outside).unwrap();
    fs::create_dir(format!("{outside}/sub")).unwrap();
    for name in ["passwd", "f0", "f1", "sub/passwd"] {
        fs::write(format!("{outside}/{name}"), "precious").unwrap();
        fs::set_permissions(
            format!("{outside}/{name}"),
            fs::Permissions::from_mode(0o600),
        )
        .unwrap();
    }
    let before = snapshot(&outside);
    let mut ended = [0_usize; 2];
    for (user, shared, home) in [
        (0, false, "ours"),
        (USER, true, "shared"),
        (USER, false, "theirs"),
    ] {
        let home = node.path(home);
        fs::create_dir(&home).unwrap();
        std::os::unix::fs::chown(&home, Some(user), None).unwrap();
        let name = format!("{home}/name");
        let flipper = Flipper::start(user, {
            let (real, name, file, outside, home) = (
                format!("{home}/real"),
                name.clone(),
                format!("{home}/f0"),
                outside.clone(),
                home.clone(),
            );
            move || {
                // Replace the folder by a link to an outside folder, and back.
                let _ = fs::create_dir(&real);
                let _ = fs::rename(&real, &name);
                let _ = fs::rename(&name, &real);
                let _ = symlink(&outside, &name);
                let _ = fs::remove_file(&name);
                // Replace the file by a link to an outside file. If the user owns the folder, also replace our
                // temporary files.
                let _ = fs::remove_file(&file);
                let _ = symlink(format!("{outside}/passwd"), &file);
                if user == 0 {
                    return;
                }
                for entry in fs::read_dir(&home).into_iter().flatten().flatten() {
                    let path = entry.path();
                    if entry.file_name().to_string_lossy().starts_with(".arcus") {
                        let _ = fs::rename(&path, format!("{home}/was"));
                        let _ = symlink(format!("{outside}/passwd"), &path)
                            .or_else(|_| symlink(format!("{outside}/sub"), &path));
                        let _ = fs::remove_file(&path);
                        let _ = fs::rename(format!("{home}/was"), &path);
                    }
                }
            }
        });
        let one = |round: usize, n: usize| {
            let path = if n.is_multiple_of(2) {
                format!("{name}/f{n}")
            } else {
                format!("{home}/f{}", n % 4 / 2)
            };
            let change = match n % 10 {
                7 => Change::Directory {
                    path: format!("{name}/d{n}"),
                    mode: 0o777,
                    owner: "daemon".into(),
                    group: "daemon".into(),
                    shared_parent: shared,
                },
                9 => Change::Remove {
                    path,
                    expect: Expect::Any,
                    shared_parent: shared,
                },
                _ => {
                    let mut change = write(&path, "evil", Expect::Any);
                    if let Change::WriteFile {
                        mode,
                        owner,
                        shared_parent,
                        ..
                    } = &mut change
                    {
                        (*mode, *owner, *shared_parent) = (0o666, "daemon".into(), shared);
                    }
                    change
                }
            };
            task(&format!("{round}.{n}"), change)
        };
        // Each change is a batch of its own, because a batch stops at the first refusal. Four run at the same time.
        let rounds: usize = if shared {
            500
        } else if user == 0 {
            450
        } else {
            50
        };
        // On a busy machine, the replacements are slower than the changes. Then continue until there were enough of
        // them.
        let patience = Instant::now() + Duration::from_secs(60);
        let mut round = 0;
        while round < rounds / 50
            || flipper.flips() <= 2 * rounds as u64 && Instant::now() < patience
        {
            round += 1;
            let batches = (0..50).map(|n| Batch {
                tasks: vec![one(round, n)],
                ..Batch::default()
            });
            let reports = futures::stream::StreamExt::buffer_unordered(
                futures::stream::iter(batches.map(|batch| {
                    let node = &node;
                    async move { node.run(&batch).await }
                })),
                4,
            );
            let reports: Vec<_> = futures::stream::StreamExt::collect(reports).await;
            for report in reports {
                ended[usize::from(report.outcomes[0].is_done())] += 1;
            }
        }
        let flips = flipper.flips();
        flipper.end();
        assert!(flips > 2 * rounds as u64, "only {flips} replacements");
        assert_eq!(
            snapshot(&outside),
            before,
            "as user {user}, {}",
            if shared {
                "shared parent allowed"
            } else {
                "shared parent refused"
            }
        );
        // Record the messages when nothing changes any more.
        if user == USER && !shared {
            let refused = failure(
                &node
                    .change(write(&format!("{home}/f1"), "x", Expect::Any))
                    .await,
                "file.shared-parent",
            );
            rows.add(
                "do the same in a folder that they own",
                "writing to such folders needs permission, and uses a private temporary folder",
                &refused,
                &node,
            );
        }
        if user == 0 {
            let _ = fs::remove_file(&name);
            symlink(&outside, &name).unwrap();
            let refused = failure(
                &node
                    .change(write(&format!("{name}/f0"), "x", Expect::Any))
                    .await,
                "file.symlink",
            );
            rows.add(
                "replace a folder or file with a link, again and again during 1,000 writes",
                "scripts enter the real folder and use plain names there",
                &refused,
                &node,
            );
        }
    }
    // Without both results, the test would prove nothing.
    assert!(
        ended[0] > 50 && ended[1] > 50,
        "{} refused, {} done",
        ended[0],
        ended[1]
    );
}

/// Between plan and write, another process edits the file or replaces it with a link.
async fn changes_between_plan_and_write(rows: &Rows) {
    for shell in SHELLS {
        let node = node(shell).await;
        let (path, precious) = (node.path("app.conf"), node.path("precious"));
        let planned = || Expect::Digest(Hidden::from("as planned").sha256());
        fs::write(&precious, "precious").unwrap();
        fs::write(&path, "as planned").unwrap();
        done(&node.change(write(&path, "as planned", planned())).await);
        fs::write(&path, "edited").unwrap();
        let outcome = node.change(write(&path, "ours", planned())).await;
        assert_eq!(
            outcome,
            Outcome::Stale {
                found: Some(Hidden::from("edited").sha256())
            },
            "{shell:?}"
        );
        assert_eq!(fs::read_to_string(&path).unwrap(), "edited");
        rows.push("| change a file between plan and write | its digest is compared right before the write | no error: nothing is written, and everything is planned again |".into());
        fs::remove_file(&path).unwrap();
        symlink(&precious, &path).unwrap();
        for expect in [planned(), Expect::Any, Expect::Absent] {
            let refused = failure(
                &node.change(write(&path, "ours", expect)).await,
                "file.symlink",
            );
            rows.add(
                "replace a file with a link between plan and write",
                "it is checked again right before the write",
                &refused,
                &node,
            );
        }
        assert_eq!(
            fs::read_to_string(&precious).unwrap(),
            "precious",
            "{shell:?}"
        );
    }
}

/// A user creates a link to a file that only root can read, at a path that root reads.
async fn links_to_private_files(rows: &Rows) {
    const USER: u32 = 65534;
    for shell in SHELLS {
        // Not below /tmp, where all users can create files.
        let root = tempfile::tempdir_in("/root").unwrap();
        let path = |name: &str| root.path().join(name).to_str().unwrap().to_owned();
        let layout =
            Layout::below(root.path().to_str().unwrap()).keeping(|path| path.ends_with("/kept"));
        let link = link(layout, shell).await;
        let look = async |look: NodeRequest| {
            tokio::time::timeout(Duration::from_secs(60), link.look(vec![look]))
                .await
                .expect("no timeout")
                .unwrap()
                .remove(0)
        };
        fs::set_permissions(root.path(), fs::Permissions::from_mode(0o755)).unwrap();
        for folder in ["ours", "theirs"] {
            fs::create_dir(path(folder)).unwrap();
        }
        for (name, text) in [
            ("ours/plain", "fine"),
            ("ours/secret", "precious"),
            ("ours/kept", "precious"),
            ("theirs/plain", "theirs"),
        ] {
            fs::write(path(name), text).unwrap();
        }
        for (from, to) in [
            ("ours/link", "ours/plain"),
            ("ours/to-kept", "ours/kept"),
            ("way", "ours"),
            ("theirs/link", "ours/secret"),
            ("theirs/way", "ours"),
            ("ours/back", "theirs/plain"),
            ("ours/hop", "theirs/way"),
        ] {
            symlink(path(to), path(from)).unwrap();
        }
        std::os::unix::fs::chown(path("theirs"), Some(USER), None).unwrap();
        let content = |name: &str| NodeRequest::Content {
            path: path(name),
            limit: 100,
        };
        for (name, text) in [
            ("ours/plain", "fine"),
            ("ours/link", "fine"),
            ("way/plain", "fine"),
            ("theirs/plain", "theirs"),
        ] {
            assert!(
                matches!(fact(&look(file(&path(name), 100)).await), Fact::File(Some(found)) if found.content == text.as_bytes()),
                "{shell:?} {name}"
            );
            assert!(
                matches!(fact(&look(file(&path(name), 2)).await), Fact::File(Some(found)) if found.content == text.as_bytes()[..2]),
                "{shell:?} {name}"
            );
            assert!(
                matches!(look(content(name)).await, Ok(NodeResponse::Content(Some(found))) if found.bytes.reveal() == text.as_bytes()),
                "{shell:?} {name}"
            );
        }
        for name in [
            "theirs/link",
            "theirs/way/secret",
            "ours/back",
            "ours/hop/secret",
        ] {
            for answer in [
                look(file(&path(name), 100)).await,
                look(file(&path(name), 1)).await,
                look(content(name)).await,
            ] {
                let problem = answer.expect_err("the link is refused");
                assert_eq!(
                    (problem.code.as_str(), problem.retryable),
                    ("node.unreadable", false),
                    "{shell:?} {name}"
                );
                assert!(
                    problem.message.contains("symbolic link")
                        && problem.message.contains("/theirs"),
                    "{}",
                    problem.message
                );
                if name == "theirs/link" {
                    rows.once(
                        "link to a file that only root can read",
                        "only links that root alone can create are followed",
                        &problem.code,
                        &problem.message,
                        root.path(),
                    );
                }
            }
        }
        // A private file stays private if a link leads to it.
        for answer in [
            look(file(&path("ours/to-kept"), 100)).await,
            look(content("ours/to-kept")).await,
        ] {
            let problem = answer.expect_err("the file is private");
            assert!(
                problem.code == "node.denied" && problem.message.contains("/ours/kept"),
                "{problem:?}"
            );
            rows.once(
                "use a link of root's to a private file",
                "a private file stays private under any name",
                &problem.code,
                &problem.message,
                root.path(),
            );
        }
        // Its metadata is not private.
        assert!(
            matches!(fact(&look(file(&path("ours/to-kept"), 0)).await), Fact::File(Some(found)) if found.content.is_empty())
        );

        // During the probes, another process replaces a file with a link and back.
        let (name, secret, other) = (
            path("theirs/flip"),
            path("ours/secret"),
            path("theirs/other"),
        );
        let stop = std::sync::Arc::new(std::sync::atomic::AtomicBool::new(false));
        let flipper = std::thread::spawn({
            let stop = stop.clone();
            move || {
                while !stop.load(std::sync::atomic::Ordering::Relaxed) {
                    let _ = fs::write(&other, "theirs..");
                    let _ = fs::rename(&other, &name);
                    std::thread::sleep(Duration::from_millis(3));
                    let _ = symlink(&secret, &other);
                    let _ = fs::rename(&other, &name);
                    std::thread::sleep(Duration::from_millis(3));
                }
            }
        });
        let mut read = [0; 2];
        for round in 0..60 {
            let flipped = path("theirs/flip");
            let question = if round % 2 == 0 {
                file(&flipped, 8)
            } else {
                NodeRequest::Content {
                    path: flipped,
                    limit: 100,
                }
            };
            let bytes = match look(question).await {
                Ok(NodeResponse::Fact(Fact::File(Some(found)))) => found.content,
                Ok(NodeResponse::Content(Some(found))) => found.bytes.reveal().to_vec(),
                _ => vec![],
            };
            assert_ne!(bytes, b"precious", "{shell:?}");
            read[usize::from(!bytes.is_empty())] += 1;
        }
        stop.store(true, std::sync::atomic::Ordering::Relaxed);
        flipper.join().unwrap();
        assert!(read[0] > 0 && read[1] > 0, "{shell:?}: {read:?}");
    }
}

/// Each attempt has a mount namespace of its own, so that a failed test cannot change this machine's mounts.
async fn links_in_paths_of_mount_points(rows: &Rows) {
    for shell in SHELLS {
        let node = common::node(&[&["unshare", "-m"], *shell].concat()).await;
        let at = |name: &str| Change::Mount {
            live: true,
            source: "one".into(),
            target: node.path(name),
            fstype: "tmpfs".into(),
            options: vec!["size=4m".into()],
            persist: false,
            may_replace: MayReplace::Nothing,
        };
        for folder in ["outside", "theirs"] {
            fs::create_dir(node.path(folder)).unwrap();
        }
        std::os::unix::fs::chown(node.path("theirs"), Some(65534), None).unwrap();
        symlink(node.path("outside"), node.path("way")).unwrap();
        symlink(node.path("nowhere"), node.path("theirs/gone")).unwrap();
        for (name, code) in [
            ("way/mnt", "file.symlink"),
            ("way/a/b", "file.symlink"),
            ("theirs/gone/a", "file.symlink"),
            ("theirs/mnt", "file.shared-parent"),
            ("theirs/a/b", "file.shared-parent"),
        ] {
            let refused = failure(&node.change(at(name)).await, code);
            match name {
                "way/mnt" => rows.add(
                    "place a link in the path of a mount point",
                    "nothing is created or mounted there",
                    &refused,
                    &node,
                ),
                "theirs/mnt" => rows.add(
                    "own a folder in the path of a mount point",
                    "nothing is mounted there",
                    &refused,
                    &node,
                ),
                _ => {}
            }
        }
        assert_eq!(
            fs::read_dir(node.path("outside"))
                .unwrap()
                .chain(fs::read_dir(node.path("theirs")).unwrap())
                .count(),
            1
        );
        assert!(node.change(at("new/deep")).await.is_done(), "{shell:?}");
    }
}

/// A command of root can find the nonce of its script in memory. It still cannot forge an answer.
async fn forged_answers_with_the_right_nonce(rows: &Rows) {
    for shell in SHELLS {
        let spied = tempfile::tempdir().unwrap();
        let script = spied.path().join("script").to_str().unwrap().to_owned();
        // `tee` writes the script to a file before the shell reads it.
        let node = common::node(
            &["sh", "-c", "tee \"$0\" | exec \"$@\"", &script]
                .iter()
                .chain(*shell)
                .copied()
                .collect::<Vec<_>>(),
        )
        .await;
        let forge = format!(
            "n=$(sed -n 's/^NONCE=\\([0-9a-f]*\\) .*/\\1/p' {script} | tail -n 1); [ ${{#n}} -ge 16 ] || exit 9; printf '\\n@%s a 1 0 4\\nevil\\n@%s e 0 0 0\\n\\n' $n $n; printf '@%s d 2 0 0\\n\\n' $n >&2"
        );
        let batch = Batch {
            tasks: vec![
                task("a", command(&["sh", "-c", &forge])),
                task("b", command(&["sh", "-c", "echo honest; exit 3"])),
            ],
            ..Batch::default()
        };
        let report = node.run(&batch).await;
        let printed = String::from_utf8(done(&report.outcomes[0])).unwrap();
        // The command knew the nonce, but its frames are part of its output, and later results are correct.
        let nonce = printed
            .split_whitespace()
            .find_map(|word| word.strip_prefix('@'))
            .unwrap_or_default()
            .to_owned();
        assert!(
            nonce.len() >= 16
                && fs::read_to_string(&script)
                    .unwrap()
                    .contains(&format!("NONCE={nonce}")),
            "{shell:?}: {printed:?}"
        );
        assert!(
            printed.contains(" a 1 0 4\nevil\n"),
            "{shell:?}: {printed:?}"
        );
        assert!(
            matches!(&report.outcomes[1], Outcome::Failed(failure) if failure.status == Some(3) && failure.tail == b"honest\n"),
            "{shell:?}: {:?}",
            report.outcomes
        );
        rows.push("| print a forged answer with the right random number | output is sent with its length | no error: it is what the command printed, and nothing else |".into());
    }
}

/// Replaces a file on a disk that is almost full.
async fn a_full_disk_during_a_write(rows: &Rows) {
    let folder = tempfile::tempdir().unwrap();
    let disk = folder.path().join("disk");
    fs::create_dir(&disk).unwrap();
    let prepare = format!(
        "mount -t tmpfs -o size=64k full {0} && echo theirs >{0}/conf",
        disk.display()
    );
    let machine = Namespace::start("-m", &prepare);
    for shell in SHELLS {
        let node = node(&machine.enter(shell)).await;
        let path = disk.join("conf").to_str().unwrap().to_owned();
        let outcome = node
            .change(write(&path, "x".repeat(200_000), Expect::Any))
            .await;
        let full = failure(&outcome, "node.no-space");
        rows.once(
            "fill the disk during a write",
            "files are written beside the old one, compared, then renamed",
            &full.code,
            &full.message,
            folder.path(),
        );
        assert_eq!(
            machine.sh(&format!("cat {path}; ls -A {}", disk.display())),
            "theirs\nconf\n",
            "{shell:?}"
        );
    }
}

/// A machine with an incomplete fstab does not boot.
#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_full_disk_does_not_damage_fstab() {
    let folder = tempfile::tempdir().unwrap();
    let disk = folder.path().join("disk");
    fs::create_dir(&disk).unwrap();
    // 40 KB of 64 KB, so a second copy does not fit.
    let prepare = format!(
        "mount -t tmpfs -o size=64k full {0} && seq 1000 | sed 's|.*|/dev/disk& /srv/& ext4 nodev,nofail 0 0|' >{0}/fstab",
        disk.display()
    );
    let machine = Namespace::start("-m", &prepare);
    let layout = Layout {
        fstab: disk.join("fstab").to_str().unwrap().into(),
        ..Layout::below(folder.path().to_str().unwrap())
    };
    let list = format!("cd {} && ls -A && sha256sum fstab", disk.display());
    let digest = || machine.sh(&list);
    let whole = digest();
    for shell in SHELLS {
        let link = link(layout.clone(), &machine.enter(shell)).await;
        let node = Node {
            folder: tempfile::tempdir().unwrap(),
            link,
        };
        let unmount = Change::Unmount {
            target: "/srv/5".into(),
            source: None,
        };
        failure(&node.change(unmount).await, "node.no-space");
        assert_eq!(digest(), whole, "{shell:?}");
    }
}
