//! Read-only commands change nothing on the nodes: files, mounts, units, processes, sockets, routes, GlusterFS, etcd
//! and databases. The control is an SSH login that does nothing.

use std::path::Path;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use arcus_lab::{World, wait_until};
use arcus_tests::{
    Allowed, Checkout, Difference, Picture, Scenes, component, example, unexplained,
};

/// Longest time for a read-only command.
const LIMIT: Duration = Duration::from_secs(180);
/// Longest time until the nodes are at rest.
const SETTLES: Duration = Duration::from_secs(480);

/// Differences that are allowed, with their reasons. At most ten, including those for `verify`.
const ALLOWED: [Allowed; 6] = [
    Allowed {
        what: "file /var/log/wtmp",
        why: "who logged in; written by sshd",
    },
    Allowed {
        what: "file /data/brick/.glusterfs/health_check",
        why: "GlusterFS tests the disk twice a minute",
    },
    Allowed {
        what: "file /etc/calico/bird.conf.new",
        why: "the stand-in of calico writes it every few seconds, and removes it if nothing changed",
    },
    Allowed {
        what: "file /var/log/glusterfs/*.log",
        why: "GlusterFS logs every query",
    },
    Allowed {
        what: "file /var/log/glusterfs/bricks/*.log",
        why: "GlusterFS logs every query",
    },
    Allowed {
        what: "file /var/log/gluster.log",
        why: "GlusterFS logs every query on its clients",
    },
];

/// Read-only commands with their allowed exit codes.
const READ_ONLY: [(&[&str], &[i32]); 4] = [
    (&["validate"], &[0]),
    (&["plan"], &[0]),
    (&["status"], &[0]),
    (&["status", "--health", "--timeout", "60"], &[0, 6]),
];

/// `verify` also writes, reads and removes a test file on the shared volume.
const ALLOWED_BY_VERIFY: [Allowed; 3] = [
    Allowed {
        what: "file /data/brick",
        why: "the test file changes the modification time of its directory",
    },
    Allowed {
        what: "file /data/brick/.glusterfs/*",
        why: "GlusterFS keeps directories for the ids of removed files",
    },
    Allowed {
        what: "file /data/brick/.glusterfs/*/*",
        why: "GlusterFS keeps directories for the ids of removed files",
    },
];

/// Logs in on every node without running a command.
fn log_in(world: &World) -> Result<()> {
    let start = |name: &str| -> Result<Child> {
        let mut ssh = world.ssh(name)?;
        Ok(ssh
            .arg("true")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?)
    };
    let logins: Vec<(String, Child)> = world
        .nodes()
        .iter()
        .map(|node| Ok((node.name().to_owned(), start(node.name())?)))
        .collect::<Result<_>>()?;
    for (name, mut login) in logins {
        // `ConnectTimeout` limits it.
        ensure!(login.wait()?.success(), "cannot log in on {name}");
    }
    Ok(())
}

/// Waits until the processes of finished sessions are gone.
fn settle() {
    std::thread::sleep(Duration::from_millis(1500));
}

/// Differences after an action, and after a control of the same length with as many logins.
struct Compared {
    found: Vec<Difference>,
    control: Vec<Difference>,
    /// The state at the end.
    end: Picture,
}

fn compare(
    world: &World,
    before: &Picture,
    logins: usize,
    act: impl FnOnce() -> Result<()>,
) -> Result<Compared> {
    let began = Instant::now();
    act()?;
    let took = began.elapsed();
    settle();
    let after = Picture::take(world)?;
    let began = Instant::now();
    for _ in 0..logins {
        log_in(world)?;
    }
    std::thread::sleep(took.saturating_sub(began.elapsed()));
    settle();
    let end = Picture::take(world)?;
    Ok(Compared {
        found: before.differences(&after),
        control: after.differences(&end),
        end,
    })
}

/// The current state. Fails if it lacks one of these kinds, because the comparison would then prove nothing.
fn picture(world: &World, kinds: &[&str]) -> Result<Picture> {
    let picture = Picture::take(world)?;
    for kind in [
        "file", "mount", "unit", "process", "socket", "network", "kernel", "memory",
    ]
    .iter()
    .chain(kinds)
    {
        ensure!(picture.count(kind) > 0, "a picture without any {kind}");
    }
    Ok(picture)
}

/// Waits until routes, processes and sockets no longer change.
fn wait_until_stable(world: &World) -> Result<()> {
    let mut last = Picture::default();
    wait_until("routes and processes stay as they are", SETTLES, || {
        let now = Picture::take(world)?;
        let moving = last.differences(&now).iter().any(|one| {
            ["network ", "process ", "socket ", "file /etc/"]
                .iter()
                .any(|kind| one.what.starts_with(kind))
        });
        last = now;
        Ok(!moving)
    })
    .map(drop)
}

/// Fails if a difference is neither in the control nor allowed.
fn no_unexplained_changes(
    found: Vec<Difference>,
    control: &[Difference],
    allowed: &[Allowed],
) -> Result<()> {
    assert!(allowed.len() <= 10 && allowed.iter().all(|allowed| !allowed.why.is_empty()));
    eprintln!(
        "          {} differences, {} in the control",
        found.len(),
        control.len()
    );
    let left: Vec<String> = unexplained(found, control, allowed)
        .iter()
        .map(ToString::to_string)
        .collect();
    ensure!(
        left.is_empty(),
        "changed, and not by the login:\n{}",
        left.join("\n")
    );
    Ok(())
}

fn run_read_only(checkout: &Checkout<'_>) -> Result<()> {
    for (words, codes) in READ_ONLY {
        let ended = checkout.run(words, LIMIT)?;
        ensure!(
            ended
                .status
                .code()
                .is_some_and(|code| codes.contains(&code)),
            "`{}` ended with {}:\n{}",
            ended.name,
            ended.status,
            ended.stderr
        );
    }
    Ok(())
}

pub fn on_bare_nodes(world: &World, checkout: &Checkout<'_>, scenes: &mut Scenes) -> Result<()> {
    let hostile = component("tests/hostile-plugin")?;
    // The first login on a machine creates more files than later ones.
    log_in(world)?;
    // The nodes' own processes must have started completely.
    wait_until_stable(world)?;
    scenes.play("read-only commands on bare nodes change nothing", || {
        let compared = compare(world, &picture(world, &[])?, READ_ONLY.len(), || {
            run_read_only(checkout)
        })?;
        no_unexplained_changes(compared.found, &compared.control, &ALLOWED)
    });
    scenes.play("a change by a query is detected", || {
        query_that_writes_is_detected(world, &hostile)
    });
    Ok(())
}

pub fn on_a_cluster(world: &World, checkout: &Checkout<'_>, scenes: &mut Scenes) -> Result<()> {
    wait_until_stable(world)?;
    let mut later = None;
    scenes.play("read-only commands on a cluster change nothing", || {
        let compared = compare(
            world,
            &picture(world, &["gluster", "etcd", "sql"])?,
            READ_ONLY.len(),
            || run_read_only(checkout),
        )?;
        let result = no_unexplained_changes(compared.found, &compared.control, &ALLOWED);
        later = Some((compared.control, compared.end));
        result
    });
    let mut last = None;
    scenes.play("verify leaves nothing behind", || {
        let (control, before) = later.take().context("there was no cluster")?;
        checkout.run(&["verify"], LIMIT)?.code(0)?;
        settle();
        let after = Picture::take(world)?;
        let result = no_unexplained_changes(
            before.differences(&after),
            &control,
            &[ALLOWED.as_slice(), &ALLOWED_BY_VERIFY].concat(),
        );
        last = Some((control, after));
        result
    });
    scenes.play("preflight leaves nothing behind", || {
        let (control, before) = last.take().context("there was no cluster")?;
        // Preflight reports ports that the installed services use.
        let ended = checkout.run(&["preflight"], LIMIT)?;
        ensure!(
            matches!(ended.status.code(), Some(0 | 3)),
            "{}",
            ended.stderr
        );
        settle();
        no_unexplained_changes(
            before.differences(&Picture::take(world)?),
            &control,
            &ALLOWED,
        )
    });
    scenes.play("every kind of change is detected", || {
        each_kind_is_detected(world)
    });
    Ok(())
}

/// A plugin whose query writes a file. The plan does not show it, but the comparison does.
fn query_that_writes_is_detected(world: &World, hostile: &Path) -> Result<()> {
    let checkout = Checkout::new(world, &example())?;
    let text = checkout.text()?;
    let (nodes, _) = text
        .split_once("\nstorage:\n")
        .context("the example has changed")?;
    checkout.write(&format!("{nodes}\nstorage: {{ use: hostile, hostile: {{ mode: mutate }} }}\nplugins: {{ storage-hostile: ./hostile.wasm }}\n"))?;
    checkout.approve("storage-hostile", hostile)?;
    let compared = compare(world, &picture(world, &[])?, 1, || {
        checkout.run(&["plan"], LIMIT)?.code(0).map(drop)
    })?;
    let left = unexplained(compared.found, &compared.control, &ALLOWED);
    let seen: Vec<(&str, &str)> = left
        .iter()
        .map(|one| (one.node.as_str(), one.what.as_str()))
        .collect();
    for node in world.nodes() {
        node.sh("rm -f /etc/arcus-was-here")?;
    }
    ensure!(
        seen == [("manage01", "file /etc/arcus-was-here")],
        "{seen:?}"
    );
    Ok(())
}

/// A process that continues after its session.
const PROCESS: &str = "setsid sleep 987 </dev/null >/dev/null 2>&1 &";

/// Every kind of change must appear as an unexplained difference.
fn each_kind_is_detected(world: &World) -> Result<()> {
    let changes: [(&str, &str, &str, &str); 9] = [
        (
            "compute01",
            "mount ",
            "mount -t tmpfs none /mnt",
            "umount /mnt",
        ),
        (
            "manage01",
            "unit keepalived.service",
            "systemctl restart keepalived",
            "true",
        ),
        ("compute02", "process ", PROCESS, "pkill -f 'sleep 987'"),
        (
            "compute01",
            "socket ",
            "busybox httpd -p 127.0.0.1:5999 -h /mnt; sleep 1",
            "pkill -f 127.0.0.1:5999",
        ),
        (
            "compute02",
            "network ",
            "ip route add blackhole 203.0.113.0/24",
            "ip route del blackhole 203.0.113.0/24",
        ),
        (
            "storage01",
            "gluster ",
            "gluster --mode=script volume set data performance.cache-size 48MB",
            "gluster --mode=script volume reset data performance.cache-size",
        ),
        (
            "manage02",
            "etcd \"/test\"",
            "etcdctl --endpoints=http://127.0.0.1:2379 put /test x",
            "etcdctl --endpoints=http://127.0.0.1:2379 del /test",
        ),
        (
            "manage01",
            "sql ",
            "mariadb -e 'create database noted; create table noted.a (b int)'",
            "mariadb -e 'drop database noted'",
        ),
        (
            "compute01",
            "memory /run/noted",
            "touch /run/noted",
            "rm /run/noted",
        ),
    ];
    let before = Picture::take(world)?;
    for (node, _, change, _) in changes {
        if change == PROCESS {
            // Use SSH: the comparison ignores processes that the lab starts in a node.
            ensure!(
                world
                    .ssh(node)?
                    .arg(change)
                    .stdin(Stdio::null())
                    .status()?
                    .success(),
                "{change}"
            );
        } else {
            world.node(node)?.sh(change)?;
        }
    }
    settle();
    settle();
    let found = before.differences(&Picture::take(world)?);
    let left = unexplained(found, &[], &ALLOWED);
    for (node, kind, change, undo) in changes {
        let seen = left
            .iter()
            .any(|one| one.node == node && one.what.starts_with(kind));
        ensure!(seen, "`{change}` on {node} was not seen");
        // Some changes have already undone themselves.
        let _ = world.node(node)?.sh(undo);
    }
    Ok(())
}
