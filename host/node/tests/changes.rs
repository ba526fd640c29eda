//! Tests of changes on a local node, in each shell.

use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use std::{fs, io};

use crate::common::{SHELLS, code, command, done, fact, file, node, task, write};
use arcus_contract::facts::Fact;
use arcus_node::{
    Batch, Change, Event, Expect, Failure, Fence, Hidden, LockOwner, NodeRequest, NodeResponse,
    Outcome, Quiet, Source,
};

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn commands_get_exact_arguments_and_their_own_stdin() {
    for shell in SHELLS {
        let node = node(shell).await;
        let odd = "a b'c\"d$(false)`x`\\ *\n;é";
        let tail = done(
            &node
                .change(command(&["printf", "%s|", odd, "", "-n"]))
                .await,
        );
        assert_eq!(
            String::from_utf8_lossy(&tail),
            format!("{odd}||-n|"),
            "{shell:?}"
        );
        // A command that reads all of its stdin must not read the script.
        let report = node
            .run(&Batch {
                tasks: vec![
                    task("a", command(&["cat"])),
                    task("b", command(&["echo", "still here"])),
                ],
                ..Batch::default()
            })
            .await;
        assert_eq!(done(&report.outcomes[0]), b"");
        assert_eq!(done(&report.outcomes[1]), b"still here\n");
        let bytes: Vec<u8> = (0..=255u8).cycle().take(70_000).collect();
        let outcome = node
            .change(Change::Command {
                argv: vec!["sha256sum".into()],
                stdin: Hidden::new(bytes.clone()),
                ignore_exit_status: false,
            })
            .await;
        assert!(
            done(&outcome).starts_with(Hidden::new(bytes).sha256().as_bytes()),
            "{shell:?}"
        );
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn programs_start_on_a_file_system_with_noexec() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| format!("{}/{name}", folder.path().display());
    fs::write(at("script"), "#!/bin/sh -e\necho \"${0##*/} $1\"\n").unwrap();
    fs::copy(at("script"), at("text")).unwrap();
    fs::set_permissions(at("script"), fs::Permissions::from_mode(0o700)).unwrap();
    fs::copy("/usr/bin/echo", at("binary")).unwrap();
    let mount = r#"mount --bind "$0" "$0" && mount -o remount,bind,noexec "$0" && mount -t tmpfs none /usr/local && exec "$@""#;
    for shell in SHELLS {
        let node = node(
            &[
                &["unshare", "--mount", "sh", "-c", mount, &at("")][..],
                shell,
            ]
            .concat(),
        )
        .await;
        for (name, wanted) in [("script", "script a b\n"), ("binary", "a b\n")] {
            let ran = node.change(command(&[&at(name), "a b"])).await;
            assert_eq!(done(&ran), wanted.as_bytes(), "{shell:?}");
            let look = NodeRequest::Command {
                argv: vec![at(name), "a b".into()],
                stdin: String::new(),
                timeout_s: 60,
                limit: 100,
            };
            let Fact::Query(output) = fact(&node.look(look).await) else {
                panic!("no output")
            };
            assert_eq!(output.stdout, wanted.as_bytes(), "{shell:?}");
        }
        assert!(matches!(
            node.change(command(&[&at("text")])).await,
            Outcome::Failed(_) | Outcome::Refused(_)
        ));
        assert_eq!(
            done(&node.change(command(&["ls", "-A", "/usr/local"])).await),
            b""
        );
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_batch_stops_at_the_first_failed_task() {
    for shell in SHELLS {
        let node = node(shell).await;
        let batch = Batch {
            tasks: vec![
                task("a", command(&["true"])),
                task("b", command(&["sh", "-c", "echo why; exit 3"])),
                task("c", command(&["true"])),
            ],
            looks: vec![NodeRequest::Lock],
            ..Batch::default()
        };
        let mut events = Vec::new();
        let report = node
            .link
            .run(&batch, &mut |event| events.push(event))
            .await
            .unwrap();
        let Outcome::Failed(Failure {
            code, status, tail, ..
        }) = &report.outcomes[1]
        else {
            panic!("{:?}", report.outcomes)
        };
        assert_eq!(
            (code.as_str(), *status, tail.as_slice()),
            ("command.failed", Some(3), &b"why\n"[..])
        );
        assert_eq!(report.outcomes[2], Outcome::NotReached);
        assert_eq!(
            report.answers[0].as_ref().unwrap_err().code,
            "node.not-reached"
        );
        assert_eq!(events.len(), 4, "{events:?}");
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn an_ignored_exit_status_is_reported() {
    let node = node(&["sh"]).await;
    let Outcome::Done(ended) = node
        .change(Change::Command {
            argv: vec!["false".into()],
            stdin: Hidden::new(vec![]),
            ignore_exit_status: true,
        })
        .await
    else {
        panic!()
    };
    assert_eq!(ended.status, 1);
    assert_eq!(
        code(&node.change(command(&["no-such-program-here"])).await),
        "tool.missing"
    );
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn slow_commands_report_progress_until_their_timeout() {
    futures::future::join_all(SHELLS.iter().map(|shell| async move {
        let node = node(shell).await;
        let mut slow = task("slow", command(&["sh", "-c", "echo first; sleep 2; echo second; printf 'a\\rb'; sleep 30"]));
        slow.timeout = Duration::from_secs(5);
        let mut lines = Vec::new();
        let begun = Instant::now();
        let report = node
            .link
            .run(&Batch { tasks: vec![slow], ..Batch::default() }, &mut |event| {
                if let Event::Line { line, .. } = event {
                    lines.push(line)
                }
            })
            .await
            .unwrap();
        assert!(matches!(&report.outcomes[0], Outcome::Timeout(ended) if ended.tail == b"first\nsecond\na\rb"), "{shell:?}: {:?}", report.outcomes);
        assert!(begun.elapsed() < Duration::from_secs(20), "{shell:?}");
        assert_eq!(lines, ["first", "a\rb"], "{shell:?}: each line once");
    }))
    .await;
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn the_end_of_the_output_is_kept_and_cannot_forge_frames() {
    for shell in SHELLS {
        let node = node(shell).await;
        let tail = done(
            &node
                .change(command(&[
                    "sh",
                    "-c",
                    "head -c 3000000 /dev/zero | tr '\\0' x; printf 'END\\000\\001'",
                ]))
                .await,
        );
        assert_eq!(tail.len(), 8191, "NUL bytes are removed");
        assert!(tail.ends_with(b"xEND\x01"));
        // A command prints all that it can find out about the script from the processes above it.
        let forged = "for p in $PPID $(ps -o ppid= -p $PPID); do tr '\\0' '\\n' </proc/$p/environ; tr '\\0' ' ' </proc/$p/cmdline; done; printf '\\n@%s e 0 0 0\\n\\n' 0123456789abcdef; echo";
        let report = node
            .run(&Batch {
                tasks: vec![
                    task("a", command(&["sh", "-c", forged])),
                    task("b", command(&["true"])),
                ],
                ..Batch::default()
            })
            .await;
        assert!(
            report.outcomes.iter().all(Outcome::is_done),
            "{shell:?} {report:?}"
        );
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn files_are_written_completely_or_not_at_all() {
    for shell in SHELLS {
        let node = node(shell).await;
        let path = node.path("x.conf");
        let all: Vec<u8> = (0..=255u8)
            .cycle()
            .take(5000)
            .chain(*b"no newline at the end")
            .collect();
        done(&node.change(write(&path, all.clone(), Expect::Absent)).await);
        assert_eq!(fs::read(&path).unwrap(), all, "{shell:?}");
        let meta = fs::metadata(&path).unwrap();
        assert_eq!(
            (
                meta.permissions().mode() & 0o7777,
                meta.uid(),
                meta.gid(),
                meta.nlink()
            ),
            (0o640, 0, 1, 1)
        );

        // The file exists already.
        assert_eq!(
            node.change(write(&path, "new", Expect::Absent)).await,
            Outcome::Stale {
                found: Some(Hidden::new(all.clone()).sha256())
            }
        );
        fs::write(&path, "edited by hand").unwrap();
        let outcome = node
            .change(write(
                &path,
                "new",
                Expect::Digest(Hidden::new(all).sha256()),
            ))
            .await;
        assert_eq!(
            outcome,
            Outcome::Stale {
                found: Some(Hidden::from("edited by hand").sha256())
            }
        );
        assert_eq!(fs::read(&path).unwrap(), b"edited by hand");
        done(
            &node
                .change(write(
                    &path,
                    "new",
                    Expect::Digest(Hidden::from("edited by hand").sha256()),
                ))
                .await,
        );
        assert_eq!(fs::read(&path).unwrap(), b"new");
        fs::remove_file(&path).unwrap();
        assert_eq!(
            node.change(write(
                &path,
                "new",
                Expect::Digest(Hidden::from("new").sha256())
            ))
            .await,
            Outcome::Stale { found: None }
        );

        // No temporary file is left.
        let left: Vec<_> = fs::read_dir(node.folder.path())
            .unwrap()
            .map(|entry| entry.unwrap().file_name())
            .collect();
        assert!(left.is_empty(), "{shell:?}: {left:?}");
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_kernel_setting_is_undone_if_its_file_cannot_be_written() {
    for shell in SHELLS {
        let node = node(shell).await;
        let (now, boot) = (node.path("now"), node.path("boot.conf"));
        let words = |words: &[&str]| words.iter().map(ToString::to_string).collect();
        let set = |argv: &[&str], path: &str| Change::KernelSetting {
            argv: words(argv),
            undo: words(&["rm", &now]),
            path: path.into(),
            text: "x = 1\n".into(),
        };
        assert_eq!(
            code(&node.change(set(&["false"], &boot)).await),
            "command.failed"
        );
        assert!(!fs::exists(&boot).unwrap(), "{shell:?}");
        // The setting is active already.
        done(&node.change(set(&[], &boot)).await);
        assert_eq!(fs::read_to_string(&boot).unwrap(), "x = 1\n");
        done(&node.change(set(&["touch", &now], &boot)).await);
        assert!(fs::exists(&now).unwrap(), "{shell:?}");
        let other = node.path("other.conf");
        done(&node.change(set(&["touch", &now], &other)).await);
        assert_eq!(fs::read_to_string(&other).unwrap(), "x = 1\n", "{shell:?}");

        let nowhere = node.path("missing/boot.conf");
        assert_eq!(
            code(&node.change(set(&["touch", &now], &nowhere)).await),
            "file.no-parent"
        );
        assert!(!fs::exists(&now).unwrap(), "{shell:?}");
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn only_the_first_original_is_kept() {
    let node = node(&["sh"]).await;
    let keep = |path: &str, text: &str| {
        let mut change = write(path, text, Expect::Any);
        if let Change::WriteFile { keep_original, .. } = &mut change {
            *keep_original = true;
        }
        change
    };
    let (old, new) = (node.path("old"), node.path("new"));
    fs::write(&old, "theirs").unwrap();
    for text in ["one", "two"] {
        done(&node.change(keep(&old, text)).await);
        done(&node.change(keep(&new, text)).await);
    }
    assert_eq!(
        fs::read_to_string(format!("{old}.arcus-original")).unwrap(),
        "theirs"
    );
    assert_eq!(fs::read_to_string(&old).unwrap(), "two");
    assert!(
        !fs::exists(format!("{new}.arcus-original")).unwrap(),
        "there was no original"
    );
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn changes_do_not_follow_symbolic_links() {
    for shell in SHELLS {
        let node = node(shell).await;
        let target = node.path("target");
        fs::create_dir(&target).unwrap();
        fs::write(node.path("target/passwd"), "precious").unwrap();
        symlink(&target, node.path("way")).unwrap();
        symlink(node.path("target/passwd"), node.path("name")).unwrap();
        for path in ["way/passwd", "way/new", "name"] {
            assert_eq!(
                code(
                    &node
                        .change(write(&node.path(path), "evil", Expect::Any))
                        .await
                ),
                "file.symlink",
                "{shell:?} {path}"
            );
        }
        let mkdir = |path: String| Change::Directory {
            path,
            mode: 0o777,
            owner: "root".into(),
            group: "root".into(),
            shared_parent: false,
        };
        assert_eq!(
            code(&node.change(mkdir(node.path("way/dir"))).await),
            "file.symlink"
        );
        assert_eq!(
            code(&node.change(mkdir(node.path("way"))).await),
            "file.symlink"
        );
        let remove = Change::Remove {
            path: node.path("way/passwd"),
            expect: Expect::Any,
            shared_parent: false,
        };
        assert_eq!(code(&node.change(remove).await), "file.symlink");
        done(
            &node
                .change(Change::Remove {
                    path: node.path("name"),
                    expect: Expect::Any,
                    shared_parent: false,
                })
                .await,
        );
        assert_eq!(
            fs::read_to_string(node.path("target/passwd")).unwrap(),
            "precious"
        );
        assert!(!fs::exists(node.path("target/new")).unwrap());
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn folders_that_other_users_can_write_need_permission() {
    let node = node(&["sh"]).await;
    let theirs = node.path("theirs");
    fs::create_dir(&theirs).unwrap();
    std::os::unix::fs::chown(&theirs, Some(65534), None).unwrap();
    let path = format!("{theirs}/x");
    assert_eq!(
        code(&node.change(write(&path, "x", Expect::Any)).await),
        "file.shared-parent"
    );
    std::os::unix::fs::chown(&theirs, Some(0), None).unwrap();
    fs::set_permissions(&theirs, fs::Permissions::from_mode(0o775)).unwrap();
    assert_eq!(
        code(&node.change(write(&path, "x", Expect::Any)).await),
        "file.shared-parent"
    );
    let mut change = write(&path, "x", Expect::Any);
    if let Change::WriteFile { shared_parent, .. } = &mut change {
        *shared_parent = true;
    }
    done(&node.change(change).await);
    assert_eq!(fs::read_to_string(path).unwrap(), "x");
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn large_contents_are_streamed() {
    for shell in SHELLS {
        let node = node(shell).await;
        let bytes: Vec<u8> = (0..3_000_000u32)
            .flat_map(|n| n.wrapping_mul(2_654_435_761).to_le_bytes())
            .collect();
        let (path, other) = (node.path("big"), node.path("other"));
        let (sha256, size) = (Hidden::new(bytes.clone()).sha256(), bytes.len() as u64);
        let shared = std::sync::Arc::new(bytes);
        let stream = |sha256: String| {
            let shared = shared.clone();
            let open = std::sync::Arc::new(move || {
                Ok(Box::new(io::Cursor::new(shared.to_vec())) as Box<dyn io::Read + Send>)
            });
            let mut change = write(&path, "", Expect::Absent);
            if let Change::WriteFile { content, .. } = &mut change {
                *content = Source::Stream { size, sha256, open };
            }
            change
        };
        assert_eq!(
            code(&node.change(stream("0".repeat(64))).await),
            "file.failed",
            "{shell:?}: the node checks the digest"
        );
        assert!(!fs::exists(&path).unwrap());
        let report = node
            .run(&Batch {
                tasks: vec![
                    task("a", stream(sha256)),
                    task(
                        "b",
                        write(&other, shared[..400_000].to_vec(), Expect::Absent),
                    ),
                ],
                ..Batch::default()
            })
            .await;
        assert!(
            report.outcomes.iter().all(Outcome::is_done),
            "{shell:?}: {:?}",
            report.outcomes
        );
        assert!(
            fs::read(&path).unwrap() == *shared && fs::read(&other).unwrap() == shared[..400_000],
            "{shell:?}"
        );
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn large_files_are_sent_once_and_compared_without_reading_them() {
    for shell in SHELLS {
        let node = node(shell).await;
        let path = node.path("big");
        let size = (64 << 20) + 1;
        let sha256 = Hidden::new(vec![b'x'; size]).sha256();
        let sent = Arc::new(AtomicUsize::new(0));
        let put = |expect: Expect| {
            let sent = sent.clone();
            let open = move || {
                sent.fetch_add(1, Ordering::Relaxed);
                let content = io::Read::take(io::repeat(b'x'), size as u64);
                Ok(Box::new(content) as Box<dyn io::Read + Send>)
            };
            let mut change = write(&path, "", expect);
            if let Change::WriteFile { content, .. } = &mut change {
                *content = Source::Stream {
                    size: size as u64,
                    sha256: sha256.clone(),
                    open: Arc::new(open),
                };
            }
            change
        };
        let known = async || match fact(&node.look(file(&path, 0)).await) {
            Fact::File(Some(fact)) => fact.sha256,
            other => panic!("{other:?}"),
        };
        done(&node.change(put(Expect::Absent)).await);
        assert_eq!(known().await, sha256, "{shell:?}");

        // Only the mode differs.
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
        done(&node.change(put(Expect::Digest(sha256.clone()))).await);
        assert_eq!(
            fs::metadata(&path).unwrap().permissions().mode() & 0o7777,
            0o640
        );
        // Another program has written the same content.
        let written = fs::File::options().write(true).open(&path).unwrap();
        written.set_modified(std::time::SystemTime::now()).unwrap();
        assert_eq!(known().await, "", "{shell:?}");
        done(&node.change(put(Expect::Any)).await);
        assert_eq!(known().await, sha256, "{shell:?}");
        assert_eq!(sent.load(Ordering::Relaxed), 1, "{shell:?}");

        // Other content of the same size.
        io::Write::write_all(&mut &written, b"y").unwrap();
        assert_eq!(known().await, "", "{shell:?}");
        done(&node.change(put(Expect::Any)).await);
        assert_eq!(sent.load(Ordering::Relaxed), 2, "{shell:?}");
        assert_eq!(known().await, sha256, "{shell:?}");
        let left = fs::read_dir(node.folder.path()).unwrap();
        let left: Vec<_> = left.map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(left.len(), 2, "{shell:?}: the file and the state: {left:?}");
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn directories() {
    for shell in SHELLS {
        let node = node(shell).await;
        let make = |path: String, mode| Change::Directory {
            path,
            mode,
            owner: "daemon".into(),
            group: "root".into(),
            shared_parent: false,
        };
        done(&node.change(make(node.path("d"), 0o2750)).await);
        let meta = fs::metadata(node.path("d")).unwrap();
        assert_eq!(
            (meta.permissions().mode() & 0o7777, meta.uid()),
            (0o2750, 1),
            "{shell:?}"
        );
        done(&node.change(make(node.path("d"), 0o700)).await);
        assert_eq!(
            fs::metadata(node.path("d")).unwrap().permissions().mode() & 0o777,
            0o700
        );
        assert_eq!(
            code(&node.change(make(node.path("no/parent"), 0o700)).await),
            "file.no-parent"
        );
        fs::write(node.path("f"), "").unwrap();
        assert_eq!(
            code(&node.change(make(node.path("f"), 0o700)).await),
            "file.not-a-directory"
        );
        let remove = |name: &str| Change::Remove {
            path: node.path(name),
            expect: Expect::Any,
            shared_parent: false,
        };
        assert_eq!(code(&node.change(remove("d")).await), "file.not-a-file");
        done(&node.change(remove("f")).await);
        done(&node.change(remove("f")).await);
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn invalid_changes_are_refused_before_they_are_sent() {
    let node = node(&["sh"]).await;
    for change in [
        write("relative", "", Expect::Any),
        write("/tmp/../etc/passwd", "", Expect::Any),
        write("/tmp/a\nb", "", Expect::Any),
        command(&[]),
        command(&["a\0b"]),
        Change::Package {
            name: "rm-".into(),
            version: None,
        },
    ] {
        assert_eq!(code(&node.change(change).await), "change.bad");
    }
}

fn owner(run: &str, epoch: u64) -> LockOwner {
    LockOwner {
        run: run.into(),
        epoch,
        user: "me".into(),
        host: "here".into(),
        pid: 1,
        since: 7,
        verb: "apply".into(),
    }
}

fn take(run: &str, epoch: u64, stale_after_s: u32) -> Change {
    Change::LockTake {
        owner: owner(run, epoch),
        stale_after_s,
        over: None,
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_stopped_run_ends_after_its_current_task() {
    for shell in SHELLS {
        let node = node(shell).await;
        let ran = node.path("ran");
        let batch = |run: &str, first: &str| Batch {
            fence: Some(Fence {
                epoch: 1,
                run: run.into(),
            }),
            tasks: vec![
                task("one", command(&["sleep", first])),
                task("two", command(&["touch", &ran])),
            ],
            ..Batch::default()
        };
        let first = batch("a", "2");
        let (report, stopped) = tokio::join!(node.run(&first), async {
            tokio::time::sleep(Duration::from_millis(500)).await;
            node.change(Change::StopRun { run: "a".into() }).await
        });
        done(&stopped);
        done(&report.outcomes[0]);
        assert_eq!(report.outcomes[1], Outcome::NotReached, "{shell:?}");
        assert!(!fs::exists(&ran).unwrap());
        // The next run is not affected.
        let next = node.run(&batch("b", "0")).await;
        assert!(next.outcomes.iter().all(Outcome::is_done), "{shell:?}");
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_newer_run_takes_over_the_lock_and_stops_the_old_one() {
    for shell in SHELLS {
        let node = node(shell).await;
        assert_eq!(
            node.look(NodeRequest::Lock).await,
            Ok(NodeResponse::Lock(Default::default()))
        );
        done(&node.change(take("a", 1, 60)).await);
        let Ok(NodeResponse::Lock(fact)) = node.look(NodeRequest::Lock).await else {
            panic!()
        };
        assert_eq!((fact.epoch, fact.owner), (1, Some(owner("a", 1))));
        assert_eq!(code(&node.change(take("b", 2, 60)).await), "lock.held");
        done(&node.change(take("a", 1, 60)).await);
        done(&node.change(Change::LockBeat { run: "a".into() }).await);

        let fenced = |run: &str, epoch| Batch {
            fence: Some(Fence {
                epoch,
                run: run.into(),
            }),
            tasks: vec![
                task("one", command(&["touch", &node.path("ran")])),
                task("two", Change::Nothing),
            ],
            ..Batch::default()
        };
        assert!(
            node.run(&fenced("a", 1))
                .await
                .outcomes
                .iter()
                .all(Outcome::is_done)
        );
        assert_eq!(
            node.look(NodeRequest::Record("a".into())).await,
            Ok(NodeResponse::Record(vec!["one".into(), "two".into()]))
        );
        fs::remove_file(node.path("ran")).unwrap();

        // No heartbeat for too long: another run takes over, and the first can change nothing more.
        assert_eq!(code(&node.change(take("b", 1, 0)).await), "lock.epoch");
        done(&node.change(take("b", 2, 0)).await);
        assert_eq!(
            node.run(&fenced("a", 1)).await.outcomes,
            [Outcome::Fenced { epoch: 2 }, Outcome::NotReached]
        );
        assert!(!fs::exists(node.path("ran")).unwrap(), "{shell:?}");
        assert_eq!(
            node.change(Change::LockBeat { run: "a".into() }).await,
            Outcome::Fenced { epoch: 2 }
        );
        done(&node.change(Change::LockRelease { run: "a".into() }).await);
        let Ok(NodeResponse::Lock(fact)) = node.look(NodeRequest::Lock).await else {
            panic!()
        };
        assert_eq!(
            fact.owner.map(|owner| owner.run).as_deref(),
            Some("b"),
            "a run cannot release the lock of another run"
        );
        done(&node.change(Change::LockRelease { run: "b".into() }).await);
        let Ok(NodeResponse::Lock(fact)) = node.look(NodeRequest::Lock).await else {
            panic!()
        };
        assert_eq!(
            (fact.epoch, fact.owner),
            (2, None),
            "the fencing token stays"
        );
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_full_disk_is_not_reported_as_another_run() {
    for shell in SHELLS {
        let node = node(shell).await;
        fs::create_dir(node.path("state")).unwrap();
        symlink("/dev/full", node.path("state/epoch.new")).unwrap();
        let batch = Batch {
            fence: Some(Fence {
                epoch: 1,
                run: "a".into(),
            }),
            tasks: vec![task("one", command(&["touch", &node.path("ran")]))],
            ..Batch::default()
        };
        let lost = node.link.run(&batch, &mut Quiet).await.unwrap_err();
        assert!(
            lost.code == "node.no-state"
                && lost.reason.contains("No space left on device")
                && lost.untouched,
            "{shell:?}: {lost:?}"
        );
        assert!(
            !fs::exists(node.path("ran")).unwrap()
                && !fs::exists(node.path("state/epoch")).unwrap()
        );
        symlink("/dev/full", node.path("state/epoch.new")).unwrap();
        let Outcome::Failed(failure) = node.change(take("a", 1, 60)).await else {
            panic!("{shell:?}")
        };
        assert_eq!(failure.code, "node.no-space");
        assert!(
            String::from_utf8_lossy(&failure.tail).contains("No space left on device"),
            "{shell:?}: {failure:?}"
        );
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn the_fencing_token_is_checked_before_each_task() {
    let node = node(&["sh"]).await;
    let epoch = node.path("state/epoch");
    let batch = Batch {
        fence: Some(Fence {
            epoch: 3,
            run: "a".into(),
        }),
        tasks: vec![
            task("one", command(&["sh", "-c", &format!("echo 9 >{epoch}")])),
            task("two", command(&["touch", &node.path("ran")])),
        ],
        ..Batch::default()
    };
    let report = node.run(&batch).await;
    assert!(report.outcomes[0].is_done());
    assert_eq!(report.outcomes[1], Outcome::Fenced { epoch: 9 });
    assert!(!fs::exists(node.path("ran")).unwrap());
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn only_one_of_several_runs_gets_the_lock() {
    let node = node(&["sh"]).await;
    for round in 1..6u64 {
        let takes = (0..8).map(|n| {
            let (link, change) = (
                node.link.clone(),
                take(&format!("run-{round}-{n}"), round, 3600),
            );
            tokio::spawn(async move {
                let report = link
                    .run(
                        &Batch {
                            tasks: vec![task("lock", change)],
                            ..Batch::default()
                        },
                        &mut Quiet,
                    )
                    .await
                    .unwrap();
                report.outcomes[0].clone()
            })
        });
        let outcomes = futures::future::join_all(takes).await;
        let winners: Vec<usize> = (0..8)
            .filter(|n| outcomes[*n].as_ref().unwrap().is_done())
            .collect();
        assert_eq!(winners.len(), 1, "{outcomes:?}");
        done(
            &node
                .change(Change::LockRelease {
                    run: format!("run-{round}-{}", winners[0]),
                })
                .await,
        );
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn stored_secrets_are_private_and_cannot_be_replaced() {
    for shell in SHELLS {
        let node = node(shell).await;
        let keep = |value: &str| Change::KeepSecret {
            name: "vrrp/pass".into(),
            value: value.into(),
        };
        assert_eq!(
            node.look(NodeRequest::Secret("vrrp/pass".into())).await,
            Ok(NodeResponse::Secret(None))
        );
        done(&node.change(keep("s3cret'\n")).await);
        done(&node.change(keep("s3cret'\n")).await);
        assert_eq!(
            node.change(keep("other")).await,
            Outcome::Stale {
                found: Some(Hidden::from("s3cret'\n").sha256())
            }
        );
        assert_eq!(
            node.look(NodeRequest::Secret("vrrp/pass".into())).await,
            Ok(NodeResponse::Secret(Some("s3cret'\n".into()))),
            "{shell:?}"
        );
        let path = node.path("state/secrets/vrrp%2fpass");
        assert_eq!(
            fs::metadata(path).unwrap().permissions().mode() & 0o777,
            0o600
        );
        assert_eq!(
            fs::metadata(node.path("state"))
                .unwrap()
                .permissions()
                .mode()
                & 0o777,
            0o700
        );
        assert!(!format!("{:?}", keep("s3cret")).contains("s3cret"));
    }
}

/// While a batch runs, the secrets in its files and stdin are in no process's arguments or environment.
#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn secrets_are_in_no_process_list() {
    let node = node(&["sh"]).await;
    let secret = "VERY-SECRET-VALUE-42";
    let listing = node.path("ps");
    let spy = format!(
        "for i in 1 2 3; do cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ 2>/dev/null | tr '\\0' '\\n' >>{listing}; sleep 0.1; done"
    );
    let batch = Batch {
        tasks: vec![
            task("w", write(&node.path("f"), secret, Expect::Any)),
            task(
                "c",
                Change::Command {
                    argv: vec!["sh".into(), "-c".into(), format!("cat >/dev/null; {spy}")],
                    stdin: secret.into(),
                    ignore_exit_status: false,
                },
            ),
        ],
        ..Batch::default()
    };
    assert!(node.run(&batch).await.outcomes.iter().all(Outcome::is_done));
    let listed = fs::read(&listing).unwrap();
    assert!(listed.len() > 100);
    // The arguments of this test do not contain the secret either.
    assert!(!String::from_utf8_lossy(&listed).contains(secret));
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn private_folders_are_removed_after_a_batch() {
    for shell in SHELLS {
        let node = node(shell).await;
        node.change(command(&["false"])).await;
        node.change(command(&["true"])).await;
        let left: Vec<String> = fs::read_dir(node.folder.path())
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        assert!(left.is_empty(), "{shell:?}: {left:?}");
    }
}
