//! The shell code that runs on nodes, from the folder `sh`.

use std::sync::LazyLock;

/// The search path of every program on a node. `/usr/local` comes last, so that the system's tools
/// are used.
pub const PATH: &str = "/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/sbin:/usr/local/bin";

/// A file of shell functions. A script contains only those that it needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Piece {
    Core,
    Digests,
    Paths,
    FileChange,
    System,
    Clock,
    Packages,
    Services,
    Mounts,
    Network,
    Slow,
    Vrrp,
    Query,
    JobRuns,
    JobProbe,
    StateProbe,
    Replace,
    Task,
    Write,
    Service,
    Package,
    Mount,
    Job,
    State,
    Drill,
    Watch,
    DrillProbe,
}

/// The text of each piece, without comments, because it travels with every batch.
pub static PIECES: LazyLock<Vec<(Piece, String)>> = LazyLock::new(|| {
    [
        (
            Piece::Core,
            concat!(include_str!("sh/core.sh"), include_str!("sh/noexec.sh")),
        ),
        (Piece::Digests, include_str!("sh/digests.sh")),
        (Piece::Paths, include_str!("sh/paths.sh")),
        (Piece::FileChange, include_str!("sh/file-change.sh")),
        (Piece::System, include_str!("sh/system.sh")),
        (Piece::Clock, include_str!("sh/clock.sh")),
        (Piece::Packages, include_str!("sh/packages.sh")),
        (Piece::Services, include_str!("sh/services.sh")),
        (Piece::Mounts, include_str!("sh/mounts.sh")),
        (Piece::Network, include_str!("sh/network.sh")),
        (Piece::Slow, include_str!("sh/slow.sh")),
        (Piece::Vrrp, include_str!("sh/vrrp.sh")),
        (Piece::Query, include_str!("sh/query.sh")),
        (Piece::JobRuns, include_str!("sh/job-runs.sh")),
        (Piece::JobProbe, include_str!("sh/job-look.sh")),
        (Piece::StateProbe, include_str!("sh/state-look.sh")),
        (
            Piece::Replace,
            concat!(include_str!("sh/flush.sh"), include_str!("sh/replace.sh")),
        ),
        (
            Piece::Task,
            concat!(include_str!("sh/task.sh"), include_str!("sh/installed.sh")),
        ),
        (Piece::Write, include_str!("sh/write.sh")),
        (Piece::Service, include_str!("sh/service.sh")),
        (
            Piece::Package,
            concat!(include_str!("sh/proxies.sh"), include_str!("sh/package.sh")),
        ),
        (Piece::Mount, include_str!("sh/mount.sh")),
        (Piece::Job, include_str!("sh/job.sh")),
        (Piece::State, include_str!("sh/state.sh")),
        (Piece::Drill, include_str!("sh/drill.sh")),
        (Piece::Watch, include_str!("sh/watch.sh")),
        (Piece::DrillProbe, include_str!("sh/drill-look.sh")),
    ]
    .into_iter()
    .map(|(piece, text)| (piece, without_comments(text)))
    .collect()
});

/// The beginning of a job's program, before its command.
pub static JOB_WRAPPER: LazyLock<String> = LazyLock::new(|| {
    without_comments(concat!(
        include_str!("sh/proxies.sh"),
        include_str!("sh/flush.sh"),
        include_str!("sh/noexec.sh"),
        include_str!("sh/job-wrapper.sh")
    ))
});

/// Prints those of its arguments that no repository of the node has as a package. The first two are a proxy and the
/// hosts that need none.
pub static UNAVAILABLE: LazyLock<String> = LazyLock::new(|| {
    without_comments(concat!(
        include_str!("sh/proxies.sh"),
        include_str!("sh/unavailable.sh")
    ))
});

/// The program that measures availability, after the variables that say what to measure.
pub static OBSERVER: LazyLock<String> =
    LazyLock::new(|| without_comments(include_str!("sh/observer.sh")));

/// The function `copy_tree`, which copies and compares directory trees in a job.
pub static COPY_TREE: LazyLock<String> = LazyLock::new(|| {
    without_comments(concat!(
        include_str!("sh/copy-tree/main.sh"),
        include_str!("sh/copy-tree/scan.sh"),
        include_str!("sh/copy-tree/copy.sh"),
        include_str!("sh/copy-tree/remember.sh"),
        include_str!("sh/copy-tree/compare.sh"),
    ))
});

/// Removes comments and empty lines. Indentation stays, because some files contain Python.
fn without_comments(text: &str) -> String {
    text.lines()
        .filter(|line| {
            let line = line.trim_start();
            !line.is_empty() && line != "#" && !line.starts_with("# ")
        })
        .fold(String::new(), |mut out, line| {
            out.push_str(line);
            out.push('\n');
            out
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    /// Runs shell code after the functions of a file, in each shell. `$1` is a file with this text.
    fn prints(functions: &str, code: &str, text: &str, expected: &str) {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        let script = without_comments(functions) + code;
        for shell in ["sh", "bash"] {
            let output = std::process::Command::new(shell)
                .args(["-c", &script, "_"])
                .arg(file.path())
                .env_clear()
                .env("PATH", PATH)
                .env("LC_ALL", "C")
                .output()
                .unwrap();
            assert_eq!(
                String::from_utf8_lossy(&output.stdout),
                expected,
                "{shell}: {}",
                String::from_utf8_lossy(&output.stderr)
            );
        }
    }

    #[test]
    fn no_proxy_is_asked_for_an_address_of_the_cluster() {
        for (file, expected) in [
            ("", "|\n"),
            ("https_proxy=http://a:1", "10.0.0.1|10.0.0.1\n"),
            (
                "HTTP_PROXY=http://a:1\nNO_PROXY=b",
                "b,10.0.0.1|b,10.0.0.1\n",
            ),
            ("http_proxy=http://a:1\nno_proxy=*", "*|\n"),
        ] {
            let script = r#"unset http_proxy https_proxy no_proxy HTTP_PROXY HTTPS_PROXY NO_PROXY
                use_proxies "$1"; bypass_proxies 10.0.0.1; sh -c 'echo "$no_proxy|$NO_PROXY"'"#;
            prints(include_str!("sh/proxies.sh"), script, file, expected);
        }
    }

    #[test]
    fn proxies_of_the_node_are_exported() {
        prints(
            include_str!("sh/proxies.sh"),
            "use_proxies \"$1\"; env | grep -i _proxy= | sort; use_proxies /nonexistent",
            concat!(
                "PATH=/nowhere\n# http_proxy=http://old:1\nhttp_proxy=http://proxy:3128\n",
                "  export https_proxy=\"http://proxy:3129\"  # for all\n",
                "NO_PROXY='localhost,10.0.0.0/8'\nrsync_proxy=x\nno_proxy=$(id),`id`",
            ),
            concat!(
                "NO_PROXY=localhost,10.0.0.0/8\nhttp_proxy=http://proxy:3128\n",
                "https_proxy=http://proxy:3129\nno_proxy=$(id),`id`\n",
            ),
        );
    }

    #[test]
    fn ports_that_the_kernel_balances_are_read() {
        prints(
            include_str!("sh/file-change.sh"),
            "balanced_ports x.service \"$1\"; balanced_ports x.service /nonexistent",
            concat!(
                "IP Virtual Server version 1.2.1 (size=4096)\n",
                "Prot LocalAddress:Port Scheduler Flags\n",
                "  -> RemoteAddress:Port Forward Weight ActiveConn InActConn\n",
                "TCP  0A630064:01BB rr persistent 50 FFFFFFFF\n",
                "  -> 0A63000B:01BB      Route   1      0          0         \n",
                "UDP  [2001:0db8:0000:0000:0000:0000:0000:0064]:0035 wrr \n",
                "FWM  00000001 rr \n",
            ),
            "port of x.service 443/tcp\nport of x.service 53/udp\n",
        );
    }

    #[test]
    fn a_job_begins_although_a_probe_has_its_lock() {
        let probe = r#"set -- "$(mktemp -d)"; exec 8>"$1/lock"; flock 8; sleep 1 & exec 8>&-"#;
        prints(
            &format!("{probe}\n{}", *JOB_WRAPPER),
            r#"ls "$1"; rm -r "$1""#,
            "",
            "began\nlock\n",
        );
    }

    #[test]
    fn a_probe_does_not_take_another_for_the_job() {
        prints(
            include_str!("sh/job-runs.sh"),
            r#"mkdir "$1.job" && cd "$1.job" || exit; : >began; exec 8>lock
            for kind in -s -x; do flock $kind 8; job_runs .; echo $?; done; rm -r "$1.job""#,
            "",
            "1\n0\n",
        );
    }

    #[test]
    fn a_job_that_ends_during_a_probe_has_its_status() {
        prints(
            concat!(include_str!("sh/core.sh"), include_str!("sh/job-look.sh")),
            r#"mkdir "$1.job" && cd "$1.job" || exit; echo 100 >began
            job_runs() { echo 7 >status; false; }
            say() { echo "$3" | sed -n '1p;2p;5p'; }
            job_fact 1 .; rm -r "$1.job""#,
            "",
            "100\n7\nended\n",
        );
    }

    /// If two pieces define the same function, the shell calls the last one.
    #[test]
    fn function_names_are_unique() {
        let mut known = BTreeMap::new();
        for (piece, text) in PIECES.iter() {
            let defined = text
                .lines()
                .filter_map(|line| line.trim_start().split_once("() {"))
                .map(|(name, _)| name)
                .filter(|name| !name.contains(' '));
            for name in defined {
                assert_eq!(
                    known.insert(name, piece),
                    None,
                    "{piece:?} defines {name} again"
                );
            }
        }
        assert!(known.len() > 50, "{known:?}");
    }
}
