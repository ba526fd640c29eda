//! Runs the real query `node-report` in a folder, with stand-ins for the programs that read the system.

use crate::common::{faults, installed, set};
use arcus_sdk::contract::checks::Outcome;
use std::process::Command;

const QUERY: &str = include_str!("../../queries/node-report.sh");
const NODE: &str = r#"folder=$(mktemp -d) && cd "$folder" || exit
    trap 'rm -r "$folder"' EXIT
    for name in systemctl lsblk iptables; do eval "$name() { :; }"; done
    pgrep() { return 1; }
    mkdir -p etc/kubernetes && touch etc/kubernetes/kubelet.conf"#;

/// All lines but the time.
fn report(damage: &str) -> String {
    let folders = [" /etc/", " /var/", " /run/", "=/var/", "-/etc/"];
    let query = folders.iter().fold(QUERY.to_owned(), |text, it| {
        text.replace(it, &it.replacen('/', "./", 1))
    });
    let mut shell = Command::new("sh");
    let output = shell
        .args(["-c", &format!("{NODE}\n{damage}\n{query}")])
        .env("LC_ALL", "C")
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout)
        .unwrap()
        .split_once('\n')
        .unwrap()
        .1
        .into()
}

#[test]
fn an_absent_file_means_none() {
    assert_eq!(report(""), "");
    assert_eq!(
        report("echo nameserver ::1 >etc/resolv.conf"),
        "name-server ./etc/resolv.conf:nameserver ::1\n"
    );
}

#[test]
fn a_node_without_a_name_server_is_named() {
    let signs = report("echo nameserver 10.0.0.1 >etc/resolv.conf");
    assert_eq!(signs, "name-server ./etc/resolv.conf:nameserver 10.0.0.1\n");
    let lab = installed();
    set(&mut lab.world(), "w1", "signs", &signs);
    assert!(faults(&lab).is_empty());
    let signs = report("printf '# nameserver 10.0.0.1\nsearch .\n' >etc/resolv.conf");
    assert_eq!(signs, "name-server ./etc/resolv.conf\n");
}

#[test]
fn a_failure_makes_only_its_facts_unknown_and_does_not_stop_the_plan() {
    let mut lab = installed();
    for (damage, says, checks) in [
        (
            "iptables() { echo no lock >&2; return 4; }",
            "no lock",
            &["service-rules@w1"][..],
        ),
        (
            "mkdir etc/resolv.conf",
            "Is a directory",
            &["resolver@w1", "outside-names@w1"],
        ),
    ] {
        set(&mut lab.world(), "w1", "signs", &report(damage));
        let bad = faults(&lab);
        assert_eq!(Vec::from_iter(bad.iter().map(|it| &it.0)), checks);
        assert!(
            bad.iter()
                .all(|(_, it)| it.outcome == Outcome::Unknown && it.detail.contains(says)),
            "{bad:?}"
        );
        let warnings = lab.plan().unwrap().warnings;
        assert!(
            warnings
                .iter()
                .any(|it| it.code == "kubernetes.unknown-fact" && it.message.contains(says))
        );
        assert!(lab.apply().performed().is_empty());
    }
}

#[test]
fn the_plugin_knows_each_key_of_the_query_and_no_other() {
    let lab = installed();
    let is_known = |key: &str| {
        set(
            &mut lab.world(),
            "w1",
            "signs",
            &format!("unknown {key} why\n"),
        );
        !format!("{:?}", lab.plan().unwrap().warnings).contains("unknown key")
    };
    let calls = QUERY[QUERY.find("\nfact seconds").unwrap()..].replace("$name", "moves");
    let words = Vec::from_iter(
        calls
            .lines()
            .filter(|it| !it.starts_with('#'))
            .flat_map(str::split_whitespace),
    );
    for pair in words
        .windows(2)
        .filter(|it| ["fact", "of"].contains(&it[0]))
    {
        assert!(is_known(pair[1]), "{pair:?}");
    }
    assert!(!is_known("flused"));
}

#[test]
fn pods_get_no_search_domain_with_a_wildcard_also_when_its_server_is_down() {
    const DROP_IN: &str = "/etc/systemd/system/kubelet.service.d/40-arcus-resolver.conf";
    let node = "printf 'search plain.example wild.example # wild\\nnameserver 10.0.0.2\\n' >etc/resolv.conf
        systemctl() { [ $1 != cat ] || printf 'ExecStart=/bin/old\\nExecStart=\\nExecStart=/bin/kubelet \\\\\\n$ARGS\\n'; }";
    let answers = r#"timeout() { case $4 in *.wild.example.) ;; *) return 2 ;; esac }"#;
    let mut lab = installed();
    let found = report(&format!("{node}; {answers}"));
    set(&mut lab.world(), "w1", "signs", &found);
    assert!(lab.apply().performed().contains(&"run-kubelet:w1"));
    let text = |path: &str| lab.world().text("w1", path).unwrap();
    assert_eq!(
        text("/var/lib/arcus-kubernetes/resolv.conf"),
        "search plain.example # wild\nnameserver 10.0.0.2\n"
    );
    assert!(text(DROP_IN).contains("\nExecStart=/bin/kubelet  $ARGS --resolv-conf=/var/lib/"));
    let stored = format!(
        "mkdir -p $(dirname .{DROP_IN}); echo '{}' >.{DROP_IN}",
        text(DROP_IN)
    );
    assert_eq!(
        report(&format!("{node}; {stored}; timeout() {{ false; }}")),
        found
    );
}
