//! Tests of probes on the local machine and in network namespaces, in each shell.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::common;
use crate::common::namespace::Namespace;
use crate::common::{Node, SHELLS, fact, file, link, node, task};
use crate::odd_lines;
use arcus_contract::facts::{Fact, Probe, Reachability, ServiceProbe, Vrrp};
use arcus_contract::files::{Content, File, Part};
use arcus_node::{Answer, Batch, Change, Hidden, Layout, Named, NodeRequest, NodeResponse, Quiet};

fn code(answer: &Answer) -> &str {
    &answer.as_ref().expect_err("a problem").code
}

fn query(argv: &[&str]) -> NodeRequest {
    NodeRequest::Command {
        argv: argv.iter().map(|word| (*word).to_owned()).collect(),
        stdin: String::new(),
        timeout_s: 2,
        limit: 1000,
    }
}

async fn look(node: &Node, looks: Vec<NodeRequest>) -> Vec<Answer> {
    tokio::time::timeout(Duration::from_secs(60), node.link.look(looks))
        .await
        .expect("no timeout")
        .unwrap()
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn operating_system_and_hardware() {
    for shell in SHELLS {
        let node = node(shell).await;
        let answers = look(
            &node,
            vec![
                NodeRequest::Probe(Probe::Os),
                NodeRequest::Probe(Probe::Hardware),
                NodeRequest::Probe(Probe::Sysctl("net.ipv4.tcp_rmem".into())),
                NodeRequest::Probe(Probe::Sysctl("no.such.key".into())),
                NodeRequest::Probe(Probe::KernelModule("no-such-module".into())),
                NodeRequest::Probe(Probe::Package("dash".into())),
                NodeRequest::Probe(Probe::Package("no-such-package".into())),
                NodeRequest::Probe(Probe::Clock),
                NodeRequest::Probe(Probe::Mounts),
            ],
        )
        .await;
        let Fact::Os(os) = fact(&answers[0]) else {
            panic!()
        };
        assert_eq!(
            (os.kernel, os.boot_id),
            (
                read("/proc/sys/kernel/osrelease"),
                read("/proc/sys/kernel/random/boot_id")
            ),
            "{shell:?}"
        );
        let Fact::Hardware(hardware) = fact(&answers[1]) else {
            panic!()
        };
        assert_eq!(
            hardware.cpus as usize,
            std::thread::available_parallelism().unwrap().get()
        );
        assert!(hardware.memory_bytes > 256 << 20);
        assert_eq!(
            fact(&answers[2]),
            Fact::Sysctl(Some(read("/proc/sys/net/ipv4/tcp_rmem")))
        );
        assert_eq!(fact(&answers[3]), Fact::Sysctl(None));
        assert_eq!(fact(&answers[4]), Fact::KernelModule(false));
        assert!(
            matches!(fact(&answers[5]), Fact::Package(Some(version)) if version.starts_with("0."))
        );
        assert_eq!(fact(&answers[6]), Fact::Package(None));
        let Fact::Clock(clock) = fact(&answers[7]) else {
            panic!()
        };
        assert!(
            clock.offset_ms.unsigned_abs() <= u64::from(clock.error_ms) + 2,
            "{clock:?}"
        );
        let Fact::Mounts(mounts) = fact(&answers[8]) else {
            panic!()
        };
        assert!(mounts.iter().any(|mount| mount.target == "/"
            && mount.live
            && mount.size_bytes > 1 << 20
            && mount.free_bytes < mount.size_bytes));
    }
}

fn read(path: &str) -> String {
    fs::read_to_string(path).unwrap().trim().to_owned()
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn files_of_the_kernel_are_read_although_their_size_is_wrong() {
    // The first has the size 0, and the second 4096.
    for path in ["/proc/filesystems", "/sys/devices/system/cpu/possible"] {
        let whole = fs::read(path).unwrap();
        assert_ne!(fs::metadata(path).unwrap().len(), whole.len() as u64);
        for (shell, limit) in SHELLS
            .iter()
            .flat_map(|&it| [1, 1024, 65536].map(|limit| (it, limit)))
        {
            let answers = look(&node(shell).await, vec![file(path, limit)]).await;
            let Fact::File(Some(found)) = fact(&answers[0]) else {
                panic!("{shell:?} {answers:?}")
            };
            let sent = whole.len().min(limit as usize);
            assert_eq!(found.content, whole[..sent], "{path}");
            assert_eq!(found.size_bytes > sent as u64, sent < whole.len(), "{path}");
        }
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn files_and_folders() {
    for shell in SHELLS {
        let node = node(shell).await;
        let bytes: Vec<u8> = (0..=255u8).cycle().take(3000).collect();
        let (plain, odd, empty) = (
            node.path("plain"),
            node.path("odd na'me \\ $x"),
            node.path("empty"),
        );
        fs::write(&plain, &bytes).unwrap();
        fs::set_permissions(&plain, fs::Permissions::from_mode(0o4750)).unwrap();
        fs::write(&odd, "x\n").unwrap();
        fs::write(&empty, "").unwrap();
        symlink(&plain, node.path("link")).unwrap();
        symlink("/nonexistent", node.path("dangling")).unwrap();
        fs::create_dir(node.path("folder")).unwrap();
        for name in ["a", ".b", "..c", "d e", "*"] {
            fs::write(node.path(&format!("folder/{name}")), "").unwrap();
        }
        fs::create_dir(node.path("hollow")).unwrap();
        symlink("loop", node.path("loop")).unwrap();
        let answers = look(
            &node,
            vec![
                file(&plain, 65536),
                file(&odd, 1),
                file(&empty, 10),
                file(&node.path("link"), 0),
                file(&node.path("dangling"), 10),
                file(&node.path("plain/below"), 10),
                file(&node.path("folder"), 10),
                file(&node.path("loop"), 10),
                NodeRequest::Probe(Probe::Directory(node.path("folder"))),
                NodeRequest::Probe(Probe::Directory(node.path("hollow"))),
                NodeRequest::Probe(Probe::Directory(node.path("none"))),
                NodeRequest::Probe(Probe::Directory(plain.clone())),
                NodeRequest::Content {
                    path: odd.clone(),
                    limit: 100,
                },
                NodeRequest::Content {
                    path: plain.clone(),
                    limit: 100,
                },
                NodeRequest::Content {
                    path: node.path("none"),
                    limit: 100,
                },
                file(&plain, 65536),
            ],
        )
        .await;
        let Fact::File(Some(found)) = fact(&answers[0]) else {
            panic!("{shell:?} {answers:?}")
        };
        assert_eq!(
            (found.mode, found.owner.as_str(), found.size_bytes),
            (0o4750, "root", 3000)
        );
        assert!(
            found.content == bytes && found.sha256 == Hidden::new(bytes.clone()).sha256(),
            "{shell:?}"
        );
        let Fact::File(Some(found)) = fact(&answers[1]) else {
            panic!("{shell:?} {:?}", answers[1])
        };
        assert_eq!(
            (found.content.as_slice(), found.sha256),
            (&b"x"[..], Hidden::from("x\n").sha256()),
            "{shell:?}"
        );
        assert!(
            matches!(fact(&answers[2]), Fact::File(Some(found)) if found.size_bytes == 0 && found.content.is_empty() && found.sha256 == Hidden::from("").sha256())
        );
        assert!(
            matches!(fact(&answers[3]), Fact::File(Some(found)) if found.size_bytes == 3000 && found.content.is_empty())
        );
        assert_eq!(fact(&answers[4]), Fact::File(None));
        assert_eq!(fact(&answers[5]), Fact::File(None));
        assert_eq!(code(&answers[6]), "node.not-a-file");
        assert_eq!(
            code(&answers[7]),
            "node.unreadable",
            "a loop of links is unreadable, not absent"
        );
        assert!(
            matches!(fact(&answers[8]), Fact::Directory(Some(found)) if found.entries == 5),
            "{shell:?} {:?}",
            answers[8]
        );
        assert!(matches!(fact(&answers[9]), Fact::Directory(Some(found)) if found.entries == 0));
        assert_eq!(fact(&answers[10]), Fact::Directory(None));
        assert_eq!(code(&answers[11]), "node.not-a-directory");
        assert!(
            matches!(&answers[12], Ok(NodeResponse::Content(Some(content))) if content.bytes.reveal() == b"x\n" && content.mode & 0o600 == 0o600)
        );
        assert_eq!(code(&answers[13]), "node.truncated");
        assert_eq!(answers[14], Ok(NodeResponse::Content(None)));
        assert_eq!(answers[15], answers[0]);
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn one_process_reads_the_files_that_only_root_can_change() {
    common::need::need(&[("strace", "strace")]);
    let folder = tempfile::tempdir_in("/var/lib").unwrap();
    let at = |name: &str| format!("{}/{name}", folder.path().display());
    let content = |number: usize| Vec::from_iter((0..=255u8).cycle().take(number.pow(3)));
    let names = Vec::from_iter((0..50).map(|it| at(&it.to_string())));
    for (number, name) in names.iter().enumerate() {
        fs::write(name, content(number)).unwrap();
    }
    fs::create_dir_all(at("open/own")).unwrap();
    fs::set_permissions(at("open"), fs::Permissions::from_mode(0o777)).unwrap();
    fs::write(at("open/own/file"), "x").unwrap();
    symlink(folder.path(), at("open/link")).unwrap();
    for shell in SHELLS {
        let log = at("log");
        let traced = ["strace", "-fqz", "-s999", "--trace=execve", "-o", &log];
        let node = node(&[&traced, *shell].concat()).await;
        let others = [at("open/own/file"), at("open/link/2")];
        let all = names.iter().chain(&others).map(|it| file(it, 65536));
        let answers = look(&node, all.collect()).await;
        let expected = (0..names.len()).map(content).chain([b"x".to_vec()]);
        for (answer, mut bytes) in answers.iter().zip(expected) {
            let Fact::File(Some(found)) = fact(answer) else {
                panic!("{shell:?} {answer:?}")
            };
            assert_eq!(found.sha256, Hidden::new(bytes.clone()).sha256());
            bytes.truncate(65536);
            assert!(found.content == bytes, "{shell:?}");
        }
        assert_eq!(code(answers.last().unwrap()), "node.unreadable");
        // BusyBox has these programs built in.
        if shell[0] != "busybox" {
            let log = read(&log);
            let heads = Vec::from_iter(log.lines().filter(|it| it.contains("[\"head\"")));
            assert_eq!(heads.len(), 2, "{heads:?}");
            assert!(!heads[0].contains("/open/"), "{heads:?}");
        }
    }
}

/// An unreadable path is "denied", never "absent".
#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn denied_paths_are_not_reported_as_absent() {
    let folder = tempfile::tempdir().unwrap();
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let at = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    fs::create_dir(at("closed")).unwrap();
    fs::write(at("closed/file"), "x").unwrap();
    fs::set_permissions(at("closed"), fs::Permissions::from_mode(0o700)).unwrap();
    fs::write(at("secret"), "x").unwrap();
    fs::set_permissions(at("secret"), fs::Permissions::from_mode(0o600)).unwrap();
    let nobody = [
        "setpriv",
        "--reuid=65534",
        "--regid=65534",
        "--clear-groups",
        "sh",
    ];
    let link = link(Layout::below(&at("none")), &nobody).await;
    let answers = link
        .look(vec![
            file(&at("closed/file"), 0),
            file(&at("secret"), 0),
            file(&at("absent"), 0),
            NodeRequest::Probe(Probe::Directory(at("closed"))),
            NodeRequest::Content {
                path: at("secret"),
                limit: 10,
            },
        ])
        .await
        .unwrap();
    assert_eq!(code(&answers[0]), "node.denied", "{:?}", answers[0]);
    assert_eq!(code(&answers[1]), "node.unreadable");
    assert_eq!(fact(&answers[2]), Fact::File(None));
    assert_eq!(code(&answers[3]), "node.denied");
    assert_eq!(code(&answers[4]), "node.denied");
    assert!(
        answers
            .iter()
            .filter_map(|answer| answer.as_ref().err())
            .all(|problem| problem.node.as_deref() == Some("n1"))
    );
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn queries_are_limited_in_time_and_size() {
    for shell in SHELLS {
        let node = node(shell).await;
        let begun = Instant::now();
        let answers = look(
            &node,
            vec![
                query(&["sh", "-c", "printf 'out\\000\\377'; printf err >&2; exit 3"]),
                query(&["yes"]),
                query(&["sleep", "60"]),
                query(&["/no/such/program"]),
                query(&["cat"]),
                query(&["sh", "-c", "exit 124"]),
                query(&["sh", "-c", "head -c 1000 /dev/zero"]),
                query(&["sh", "-c", "head -c 1001 /dev/zero >&2"]),
            ],
        )
        .await;
        let Fact::Query(out) = fact(&answers[0]) else {
            panic!()
        };
        assert_eq!(
            (
                out.status,
                out.stdout.as_slice(),
                out.stderr.as_slice(),
                out.truncated
            ),
            (3, &b"out\0\xff"[..], &b"err"[..], false),
            "{shell:?}"
        );
        let Fact::Query(out) = fact(&answers[1]) else {
            panic!("{shell:?} {:?}", answers[1])
        };
        assert!(out.truncated && out.stdout.len() == 1000, "{shell:?}");
        assert_eq!(code(&answers[2]), "node.timeout");
        assert_eq!(code(&answers[3]), "query.missing");
        assert!(
            matches!(fact(&answers[4]), Fact::Query(out) if out.status == 0 && out.stdout.is_empty())
        );
        assert!(
            matches!(fact(&answers[5]), Fact::Query(out) if out.status == 124),
            "a status of 124 is not a timeout"
        );
        assert!(
            matches!(fact(&answers[6]), Fact::Query(out) if !out.truncated && out.stdout.len() == 1000)
        );
        assert!(
            matches!(fact(&answers[7]), Fact::Query(out) if out.truncated && out.stderr.len() == 1000)
        );
        assert!(
            begun.elapsed() < Duration::from_secs(15),
            "{shell:?}: {:?}",
            begun.elapsed()
        );
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_query_can_have_a_large_output() {
    const LIMIT: u32 = 8 << 20;
    for shell in SHELLS {
        let node = node(shell).await;
        let print = |bytes: u32| NodeRequest::Command {
            argv: ["head", "-c", &bytes.to_string(), "/dev/zero"]
                .map(str::to_owned)
                .to_vec(),
            stdin: String::new(),
            timeout_s: 10,
            limit: LIMIT,
        };
        for (bytes, truncated) in [(LIMIT, false), (LIMIT + 1, true)] {
            let answers = look(&node, vec![print(bytes)]).await;
            let Fact::Query(out) = fact(&answers[0]) else {
                panic!("{shell:?}")
            };
            assert_eq!(
                (out.stdout.len(), out.truncated),
                (LIMIT as usize, truncated),
                "{shell:?}"
            );
        }
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn queries_get_their_exact_stdin() {
    for shell in SHELLS {
        let node = node(shell).await;
        let cat = |stdin: &str| NodeRequest::Command {
            argv: vec!["cat".into()],
            stdin: stdin.into(),
            timeout_s: 2,
            limit: 1000,
        };
        let text = "SELECT 'it''s $HOME' FROM t;\n\\\n";
        let answers = look(&node, vec![cat(text), cat(""), cat("no newline")]).await;
        for (answer, wanted) in answers.iter().zip([text, "", "no newline"]) {
            assert!(
                matches!(fact(answer), Fact::Query(out) if out.stdout == wanted.as_bytes()),
                "{shell:?}: {answer:?}"
            );
        }
    }
}

/// Each query waits until all four run.
#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn four_queries_run_at_the_same_time() {
    for shell in SHELLS {
        let node = node(shell).await;
        let folder = node.path("queries");
        fs::create_dir(&folder).unwrap();
        let meet = |number: usize| {
            patient_query(&format!(
                "cd {folder}; : >{number}; until [ \"$(echo *)\" = '0 1 2 3' ]; do sleep 0.1; done; echo {number}"
            ))
        };
        let answers = look(&node, (0..4).map(meet).collect()).await;
        for (number, answer) in answers.iter().enumerate() {
            assert!(
                matches!(fact(answer), Fact::Query(out) if out.stdout == format!("{number}\n").as_bytes()),
                "{shell:?}: {answer:?}"
            );
        }
    }
}

/// A query that runs this line of shell code.
fn patient_query(line: &str) -> NodeRequest {
    NodeRequest::Command {
        argv: vec!["sh".into()],
        stdin: line.into(),
        timeout_s: 30,
        limit: 1000,
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_slow_query_does_not_delay_the_others() {
    for shell in SHELLS {
        let node = node(shell).await;
        let mark = node.path("mark");
        let queries = (0..10).map(|number| match number {
            0 => format!("until [ -e {mark}9 ]; do sleep 0.1; done; echo 0"),
            _ => format!(": >{mark}{number}; echo {number}"),
        });
        let answers = look(&node, queries.map(|it| patient_query(&it)).collect()).await;
        for (number, answer) in answers.iter().enumerate() {
            assert!(
                matches!(fact(answer), Fact::Query(out) if out.stdout == format!("{number}\n").as_bytes()),
                "{shell:?}: {answer:?}"
            );
        }
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_query_whose_shell_is_killed_does_not_hold_up_the_script() {
    // Its shell is the child of the one that reads the queue.
    const KILL: &str = r#"pid=$PPID
        while ! readlink /proc/$pid/fd/6 | grep -q '/ended$'; do last=$pid; pid=$(awk '/^PPid/ { print $2 }' /proc/$pid/status); [ $pid -gt 1 ] || exit; done
        kill -9 $last"#;
    for shell in SHELLS {
        let node = node(shell).await;
        let last = NodeRequest::Probe(Probe::OpenFiles(node.path("unused")));
        let looks = vec![patient_query(KILL), patient_query("true"), last];
        let answers = look(&node, looks).await;
        let answered = Vec::from_iter(answers.iter().map(Result::is_ok));
        assert_eq!(answered, [false, true, true], "{shell:?}: {answers:?}");
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn queries_run_while_a_node_listens_for_vrrp() {
    let here = Namespace::start("-n", "true");
    here.sh("ip link set lo up");
    for shell in SHELLS {
        let folder = tempfile::tempdir().unwrap();
        let layout = Layout::below(folder.path().to_str().unwrap());
        let link = link(layout, &here.enter(shell)).await;
        // 0x70 is the protocol of VRRP.
        let sees = patient_query("until grep -q :0070 /proc/net/raw; do sleep 0.1; done");
        let listen = NodeRequest::Probe(Probe::VrrpHeard("lo".into()));
        let answers = link.look(vec![listen, sees]).await.unwrap();
        assert_eq!(fact(&answers[0]), Fact::VrrpHeard(vec![]));
        assert!(matches!(fact(&answers[1]), Fact::Query(out) if out.status == 0));
    }
}

/// A question that hangs does not affect the other answers.
#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn late_answers_are_timeouts() {
    let node = node(&["sh"]).await;
    let batch = Batch {
        looks: vec![
            NodeRequest::Probe(Probe::Hardware),
            NodeRequest::Command {
                argv: vec!["sleep".into(), "30".into()],
                stdin: String::new(),
                timeout_s: 60,
                limit: 10,
            },
        ],
        look_within: Duration::from_secs(2),
        ..Batch::default()
    };
    let begun = Instant::now();
    let report = node.link.run(&batch, &mut Quiet).await.unwrap();
    assert!(report.answers[0].is_ok());
    assert_eq!(code(&report.answers[1]), "node.timeout");
    assert!(
        begun.elapsed() < Duration::from_secs(30),
        "it has waited for `sleep`"
    );
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn invalid_questions_are_refused_before_they_are_sent() {
    let node = node(&["sh"]).await;
    let wanted = File {
        path: "/x".into(),
        part: Part::Whole,
        content: Content::Pieces(vec![]),
        mode: 0,
        owner: String::new(),
        group: String::new(),
        keep_original: false,
    };
    let answers = look(
        &node,
        vec![
            file("relative", 0),
            file("/a\nb", 0),
            file("/a/../b", 0),
            NodeRequest::Probe(Probe::Package("$(reboot)".into())),
            NodeRequest::Probe(Probe::Service(ServiceProbe {
                name: "--all".into(),
                newer_than: vec![],
            })),
            NodeRequest::Probe(Probe::Neighbour("; reboot".into())),
            NodeRequest::Command {
                argv: vec![],
                stdin: String::new(),
                timeout_s: 1,
                limit: 1,
            },
        ],
    )
    .await;
    for answer in &answers {
        assert_eq!(code(answer), "look.bad");
    }
    let answers = look(
        &node,
        vec![
            NodeRequest::Probe(Probe::FileIs(wanted)),
            NodeRequest::Probe(Probe::Hardware),
        ],
    )
    .await;
    assert_eq!(code(&answers[0]), "look.unresolved");
    assert!(answers[1].is_ok());
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn names_with_a_prefix() {
    for shell in SHELLS {
        let node = node(shell).await;
        fs::create_dir(node.path("d")).unwrap();
        for name in [".arcus-1", ".arcus-2", "other"] {
            fs::write(node.path(&format!("d/{name}")), "").unwrap();
        }
        let ask = |directory: String| NodeRequest::Names {
            directory,
            prefix: ".arcus-".into(),
        };
        let answers = look(&node, vec![ask(node.path("d")), ask(node.path("none"))]).await;
        let Ok(NodeResponse::Names(names)) = &answers[0] else {
            panic!("{answers:?}")
        };
        assert_eq!(
            names
                .iter()
                .map(|Named { name, .. }| name.as_str())
                .collect::<Vec<_>>(),
            [".arcus-1", ".arcus-2"]
        );
        assert!(names.iter().all(|name| name.age_s < 60));
        assert_eq!(answers[1], Ok(NodeResponse::Names(vec![])));
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn processes_that_use_a_folder() {
    for shell in SHELLS {
        let node = node(shell).await;
        fs::create_dir(node.path("a [b]")).unwrap();
        fs::create_dir(node.path("a b")).unwrap();
        let mut reader = fs::File::open(node.folder.path().join("a [b]")).unwrap();
        let writer = fs::File::create(node.path("a [b]/x")).unwrap();
        let mut sleeper = Command::new("sleep")
            .arg("60")
            .current_dir(node.path("a [b]"))
            .spawn()
            .unwrap();
        let answers = look(
            &node,
            vec![
                NodeRequest::Probe(Probe::OpenFiles(node.path("a [b]"))),
                NodeRequest::Probe(Probe::OpenFiles(node.path("a b"))),
            ],
        )
        .await;
        sleeper.kill().unwrap();
        sleeper.wait().unwrap();
        let Fact::OpenFiles(holders) = fact(&answers[0]) else {
            panic!()
        };
        let by = |pid: u32| {
            holders
                .iter()
                .find(|holder| holder.pid == pid)
                .unwrap_or_else(|| panic!("{shell:?} {holders:?}"))
        };
        assert!(by(std::process::id()).writing, "{holders:?}");
        assert!(!by(sleeper.id()).writing && by(sleeper.id()).command == "sleep");
        assert_eq!(holders.len(), 2, "{holders:?}");
        assert_eq!(fact(&answers[1]), Fact::OpenFiles(vec![]));
        drop((&mut reader, writer));
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn network_probes() {
    let (here, there) = (
        Namespace::start("-n", "true"),
        Namespace::start("-n", "true"),
    );
    here.sh(&format!(
        "ip link set lo up; ip link add eth0 type veth peer name eth0 netns {}",
        there.id
    ));
    here.sh("ip addr add 10.9.0.1/24 dev eth0; ip addr add fd00::1/64 dev eth0; ip link set eth0 mtu 1400 up; ip route add default via 10.9.0.2; ip route add blackhole 10.244.0.0/26 proto bird");
    there.sh("ip link set lo up; ip addr add 10.9.0.2/24 dev eth0; ip link set eth0 up");
    let mac = there.sh("ip -o link show eth0");
    let mac = mac
        .split("link/ether ")
        .nth(1)
        .unwrap()
        .split(' ')
        .next()
        .unwrap()
        .to_owned();
    let listen = "use IO::Socket::INET; my $s = IO::Socket::INET->new(Listen => 5, LocalAddr => $ARGV[0], LocalPort => $ARGV[1]) or die; sleep 120";
    let spawn = |namespace: &Namespace, argv: &[&str]| {
        let mut command = namespace.command(argv);
        command.stdin(Stdio::null()).stdout(Stdio::null());
        command.spawn().unwrap()
    };
    let mut servers = vec![
        spawn(&here, &["perl", "-e", listen, "0.0.0.0", "8443"]),
        spawn(&there, &["perl", "-e", listen, "10.9.0.2", "7000"]),
    ];
    // Sends an advertisement of router 51 with priority 150 each second.
    let advert = "socket(S, 2, 3, 112) or die; setsockopt(S, 0, 32, pack('a4a4l', pack('C4', 224,0,0,18), pack('C4', 10,9,0,2), 0)); for (1..100) { send(S, pack('C8', 0x31, 51, 150, 1, 0, 100, 0, 0) . pack('C4', 10,9,0,100), 0, pack('S n C4 x8', 2, 0, 224,0,0,18)); sleep 1 }";
    servers.push(spawn(&there, &["perl", "-e", advert]));
    tokio::time::sleep(Duration::from_millis(500)).await;

    let checks = SHELLS.iter().map(|shell| {
        let (mac, shell) = (mac.trim().to_owned(), here.enter(shell));
        async move {
            let folder = tempfile::tempdir().unwrap();
            let link = link(Layout::below(folder.path().to_str().unwrap()), &shell).await;
            let reach = |host: &str, port| NodeRequest::Probe(Probe::Reach((host.into(), port)));
            let begun = Instant::now();
            let answers = link
                .look(vec![
                    NodeRequest::Probe(Probe::Interfaces),
                    NodeRequest::Probe(Probe::Routes),
                    NodeRequest::Probe(Probe::Sockets),
                    reach("10.9.0.2", 7000),
                    reach("10.9.0.2", 7001),
                    reach("10.9.0.77", 22),
                    reach("127.0.0.1", 8443),
                    reach("10.9.0.2", 7000),
                    NodeRequest::Probe(Probe::Neighbour("10.9.0.2".into())),
                    NodeRequest::Probe(Probe::Neighbour("10.9.0.1".into())),
                    NodeRequest::Probe(Probe::Neighbour("10.9.0.55".into())),
                    NodeRequest::Probe(Probe::VrrpHeard("eth0".into())),
                    NodeRequest::Probe(Probe::VrrpHeard("none0".into())),
                ])
                .await
                .unwrap();
            let Fact::Interfaces(interfaces) = fact(&answers[0]) else {
                panic!()
            };
            let eth0 = interfaces
                .iter()
                .find(|interface| interface.name == "eth0")
                .unwrap();
            assert!(
                eth0.up
                    && eth0.mtu == 1400
                    && eth0.addresses.contains(&"10.9.0.1/24".into())
                    && eth0.addresses.contains(&"fd00::1/64".into()),
                "{eth0:?}"
            );
            let Fact::Routes(routes) = fact(&answers[1]) else {
                panic!()
            };
            assert!(
                routes.iter().any(|route| route.to == "0.0.0.0/0"
                    && route.via.as_deref() == Some("10.9.0.2")
                    && route.dev == "eth0"),
                "{routes:?}"
            );
            assert!(
                routes.iter().any(|route| route.to == "10.244.0.0/26"
                    && route.proto == "bird"
                    && route.dev.is_empty()),
                "{routes:?}"
            );
            assert!(
                routes.iter().any(|route| route.to == "fd00::/64"),
                "{routes:?}"
            );
            let Fact::Sockets(sockets) = fact(&answers[2]) else {
                panic!()
            };
            assert!(
                sockets.iter().any(|socket| socket.tcp
                    && socket.port == 8443
                    && socket.address == "0.0.0.0"
                    && socket.process == "perl"),
                "{sockets:?}"
            );
            let reached: Vec<Fact> = answers[3..8].iter().map(fact).collect();
            use Reachability::{Open, Refused, Silent};
            assert_eq!(
                reached,
                [Open, Refused, Silent, Open, Open].map(Fact::Reach),
                "{shell:?}"
            );
            assert_eq!(fact(&answers[8]), Fact::Neighbour(Some(mac)), "{shell:?}");
            assert_eq!(
                fact(&answers[9]),
                Fact::Neighbour(None),
                "its own address has no neighbour"
            );
            assert_eq!(fact(&answers[10]), Fact::Neighbour(None), "{shell:?}");
            assert_eq!(
                fact(&answers[11]),
                Fact::VrrpHeard(vec![Vrrp {
                    source: "10.9.0.2".into(),
                    router_id: 51,
                    priority: 150
                }]),
                "{shell:?}"
            );
            assert!(answers[12].is_err());
            assert!(
                begun.elapsed() < Duration::from_secs(25),
                "slow probes run in parallel: {:?}",
                begun.elapsed()
            );
        }
    });
    futures::future::join_all(checks).await;
    for mut server in servers {
        server.kill().unwrap();
        server.wait().unwrap();
    }
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn odd_lines_of_fstab() {
    for shell in SHELLS {
        let node = node(shell).await;
        for (line, fields) in odd_lines::FSTAB {
            fs::write(node.path("fstab"), format!("{line}\n")).unwrap();
            let Fact::Mounts(mounts) = fact(&node.look(NodeRequest::Probe(Probe::Mounts)).await)
            else {
                panic!()
            };
            let found: Vec<&str> = mounts
                .iter()
                .filter(|mount| mount.target == "/srv/data")
                .flat_map(|mount| [mount.source.as_str(), mount.target.as_str()])
                .collect();
            assert_eq!(found, *fields, "{shell:?} {line:?}");
            let unmount = Change::Unmount {
                target: "/srv/data".into(),
                source: None,
            };
            assert!(node.change(unmount).await.is_done());
            let left = fs::read_to_string(node.path("fstab")).unwrap();
            assert_eq!(left.is_empty(), !fields.is_empty(), "{shell:?} {line:?}");
        }
    }
}

/// Each batch runs in a mount namespace of its own.
#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn mounts_and_their_fstab_lines() {
    for shell in SHELLS {
        let node = node(&[&["unshare", "-m"], *shell].concat()).await;
        let target = node.path("mnt point");
        let mount = |source: &str, over| Change::Mount {
            live: true,
            source: source.into(),
            target: target.clone(),
            fstype: "tmpfs".into(),
            options: vec!["size=4m".into(), "noexec".into()],
            persist: true,
            may_replace: over,
        };
        use arcus_node::MayReplace;
        let foreign = "# by hand\nUUID=1 / ext4 defaults 0 1\n\nother:/x /y nfs ro 0 0";
        fs::write(node.path("fstab"), foreign).unwrap();
        fs::set_permissions(node.path("fstab"), fs::Permissions::from_mode(0o640)).unwrap();
        let report = node
            .run(&Batch {
                tasks: vec![
                    task("a", mount("one", MayReplace::Nothing)),
                    task("b", mount("one", MayReplace::Nothing)),
                ],
                looks: vec![NodeRequest::Probe(Probe::Mounts)],
                ..Batch::default()
            })
            .await;
        assert!(
            report.outcomes.iter().all(arcus_node::Outcome::is_done),
            "{shell:?} {:?}",
            report.outcomes
        );
        let Fact::Mounts(mounts) = fact(&report.answers[0]) else {
            panic!()
        };
        let ours: Vec<_> = mounts
            .iter()
            .filter(|mount| mount.target == target)
            .collect();
        assert_eq!(ours.len(), 1, "{shell:?} {ours:?}");
        assert!(
            ours[0].live
                && ours[0].source == "one"
                && ours[0].size_bytes == 4 << 20
                && ours[0].fstab.as_deref() == Some(&["size=4m".to_owned(), "noexec".into()]),
            "{ours:?}"
        );
        let line = format!(
            "one {} tmpfs size=4m,noexec 0 0",
            target.replace(' ', "\\040")
        );
        assert_eq!(
            fs::read_to_string(node.path("fstab")).unwrap(),
            format!("{foreign}\n{line}\n"),
            "{shell:?}"
        );
        assert_eq!(
            fs::metadata(node.path("fstab"))
                .unwrap()
                .permissions()
                .mode()
                & 0o777,
            0o640
        );

        // The mount is gone with its namespace, but the fstab line exists. Mount it again, replace it, then remove it.
        let report = node
            .run(&Batch {
                tasks: vec![
                    task("a", mount("one", MayReplace::Nothing)),
                    task("b", mount("two", MayReplace::Mount("one".into()))),
                    task(
                        "u",
                        Change::Unmount {
                            target: target.clone(),
                            source: Some("two".into()),
                        },
                    ),
                ],
                looks: vec![NodeRequest::Probe(Probe::Mounts)],
                ..Batch::default()
            })
            .await;
        assert!(
            report.outcomes.iter().all(arcus_node::Outcome::is_done),
            "{shell:?} {:?}",
            report.outcomes
        );
        assert_eq!(
            fs::read_to_string(node.path("fstab")).unwrap(),
            format!("{foreign}\n"),
            "{shell:?}"
        );
        let Fact::Mounts(mounts) = fact(&report.answers[0]) else {
            panic!()
        };
        assert!(mounts.iter().all(|mount| mount.target != target));

        // Mounts and files of others are refused, and nothing changes.
        let refused = |tasks| {
            let node = &node;
            async move {
                let report = node
                    .run(&Batch {
                        tasks,
                        ..Batch::default()
                    })
                    .await;
                assert_eq!(
                    common::code(report.outcomes.last().unwrap()),
                    "mount.foreign",
                    "{:?}",
                    report.outcomes
                );
            }
        };
        refused(vec![
            task("a", mount("one", MayReplace::Nothing)),
            task("b", mount("two", MayReplace::Nothing)),
        ])
        .await;
        refused(vec![task("b", mount("two", MayReplace::Nothing))]).await;
        assert!(
            fs::read_to_string(node.path("fstab"))
                .unwrap()
                .contains("\none "),
            "{shell:?}"
        );
        refused(vec![task(
            "u",
            Change::Unmount {
                target: target.clone(),
                source: Some("three".into()),
            },
        )])
        .await;
        node.change(Change::Unmount {
            target: target.clone(),
            source: None,
        })
        .await;
        fs::write(node.path("mnt point/theirs"), "").unwrap();
        refused(vec![task("b", mount("two", MayReplace::Nothing))]).await;
        assert!(node.change(mount("two", MayReplace::Files)).await.is_done());
        assert!(fs::exists(node.path("mnt point/theirs")).unwrap());
    }
}

/// systemd decides what a reboot mounts. `command` puts the test's units where it looks for them.
#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn mounts_of_the_next_boot() {
    let fstab = "  #old:/c /srv/comment nfs ro 0 0\n\
        old:/a //srv/./first/ nfs ro 0 0\n\
        new:/a /srv/first nfs rw 0 0\n\
        new:/u /srv/unit nfs rw 0 0\n\
        new:/m /srv/masked nfs rw 0 0\n\
        new:/p /srv/plain/ nfs rw 0 0\n";
    for shell in SHELLS {
        let node = node(&[&["unshare", "-m"], *shell].concat()).await;
        let units = node.path("units");
        fs::create_dir(&units).unwrap();
        fs::write(
            node.path("units/srv-unit.mount"),
            "[Mount]\nWhat=old:/u\nWhere=/srv/unit\nType=nfs\n",
        )
        .unwrap();
        symlink("/dev/null", node.path("units/srv-masked.mount")).unwrap();
        fs::write(node.path("fstab"), fstab).unwrap();
        let report = node
            .run(&Batch {
                tasks: vec![task(
                    "units",
                    common::command(&["mount", "--bind", &units, "/etc/systemd/system"]),
                )],
                looks: vec![NodeRequest::Probe(Probe::Mounts)],
                ..Batch::default()
            })
            .await;
        let Fact::Mounts(mounts) = fact(&report.answers[0]) else {
            panic!()
        };
        let found: Vec<(&str, &str, bool, bool)> = mounts
            .iter()
            .filter(|mount| mount.target.starts_with("/srv/"))
            .map(|mount| {
                (
                    mount.target.as_str(),
                    mount.source.as_str(),
                    mount.fstab.is_some(),
                    mount.boot_file.is_some(),
                )
            })
            .collect();
        assert_eq!(
            found,
            [
                ("/srv/first", "old:/a", true, false),
                ("/srv/plain", "new:/p", true, false),
                ("/srv/masked", "", false, true),
                ("/srv/unit", "old:/u", true, true),
            ],
            "{shell:?}"
        );
        // A line with another spelling of the mount point is the same line.
        let outcome = node
            .change(Change::Unmount {
                target: "/srv/first".into(),
                source: None,
            })
            .await;
        assert!(outcome.is_done(), "{shell:?} {outcome:?}");
        assert!(
            !fs::read_to_string(node.path("fstab"))
                .unwrap()
                .contains("first"),
            "{shell:?}"
        );
    }
}
