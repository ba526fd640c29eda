//! What `verify` finds has a way out, and what would stop an apply is found before the first change.

use crate::common::{CONFIG, DATA, FEW, installed, members, offer, only, set, unset, with, world};
use arcus_kubernetes::fake::finds;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::actions::Disruption;
use arcus_sdk::fake::{Lab, World};

/// Output of `kubeadm upgrade diff`.
const EDITED_BY_HAND: &str = "--- /etc/kubernetes/manifests/kube-apiserver.yaml\n+++ new manifest\n\
    -    - --encryption-provider-config=/e\n-    - --v=1\n+    - --v=1\n\
    --- /etc/kubernetes/manifests/kube-scheduler.yaml\n+++ new manifest\n-    - --x=1\n";

#[test]
fn apply_restores_what_verify_finds() {
    let mut lab = installed();
    let flag = "kube-controller-manager down Error: unknown flag: --x\n";
    for (id, node, says, key, value) in [
        (
            "service-rules",
            "w1",
            "flushed",
            "signs",
            "flushed KUBE-SVC-X\n",
        ),
        ("parts", "k2", "unknown flag: --x", "parts", flag),
        (
            "swap",
            "w1",
            "the next boot",
            "signs",
            "swap /dev/sda2 none swap sw 0 0\n",
        ),
    ] {
        let damage = |world: &mut World| set(world, node, key, value);
        only(&mut lab, &format!("{id}@{node}"), says, damage).follow();
    }
    only(&mut lab, "system-pods", "coredns was deleted", |world| {
        world.memory.insert("deleted coredns".into(), String::new());
    })
    .follow();
    only(&mut lab, "at-boot@k3", "is 0, but it must be 1", |world| {
        let sysctls = &mut world.machine("k3").sysctls;
        sysctls.insert("net.ipv4.ip_forward".into(), "0".into());
    })
    .follow();
}

#[test]
fn a_broken_manifest_is_written_again_only_if_it_loses_no_other_argument() {
    let lab = installed();
    set(&mut lab.world(), "k2", "difference", EDITED_BY_HAND);
    set(
        &mut lab.world(),
        "k2",
        "parts",
        "kube-scheduler down Error: unknown flag: --x\n",
    );
    assert_eq!(lab.step("parts:k2").title, "restore kube-scheduler");
    set(
        &mut lab.world(),
        "k2",
        "parts",
        "kube-apiserver down Error: unknown flag: --y\n",
    );
    assert!(
        lab.refusal()[0]
            .message
            .ends_with("remove --encryption-provider-config=/e")
    );
}

#[test]
fn a_query_that_fails_gives_no_consent_and_hides_no_obstacle() {
    let mut lab = installed();
    let before = lab.world().clone();
    set(&mut lab.world(), "k3", "fails", "# node-report");
    lab.world().memory.remove("node k3");
    assert_eq!(lab.step("clean:k3").disrupts, [Disruption::Data]);

    *lab.world() = before;
    lab.fixture().config = r#"{"version": "1.35.0", "package-version": "1.35.0-1.1"}"#.into();
    offer(&mut lab.world(), "1.35.0");
    set(&mut lab.world(), "k1", "fails", "diff");
    assert_eq!(lab.refusal()[0].code, "kubernetes.manual-edit");
    (lab.world()).refuse_resource("policy/v1/poddisruptionbudgets", "out of memory");
    assert_eq!(lab.refusal()[0].code, "kubernetes.budget");
}

#[test]
fn a_failed_run_of_the_renewal_is_found() {
    let run = |world: &mut World, fails| {
        world
            .machine("k2")
            .unit("arcus-certificates.service")
            .failed = fails
    };
    only(&mut installed(), "renewal-run@k2", "failed", |it| {
        run(it, true)
    })
    .by_hand("`systemctl start arcus-certificates`", |lab| {
        run(&mut lab.world(), false)
    })
    .follow();
}

#[test]
fn policies_that_deny_everything_only_cause_a_warning() {
    let lab = installed();
    let policy = "networkpolicy.networking.k8s.io/deny-all";
    lab.world().memory.insert("policies".into(), policy.into());
    let checks = lab.verify().unwrap().checks;
    let tested = Vec::from_iter(checks.iter().filter(|it| it.id == "test-pod"));
    assert!(!tested.is_empty());
    for check in tested {
        let is_warned = check.outcome == arcus_sdk::contract::checks::Outcome::Warned;
        assert!(is_warned && check.detail.contains(policy), "{check:?}");
    }
    // They do not hide a Service that is not reached.
    finds(&lab, ("test-pod", Some("w2")), "No route", |world| {
        set(world, "w2", "pod network", "No route to host");
    });
}

#[test]
fn verify_names_what_only_the_operator_can_change() {
    let mut lab = installed();
    let loopback = "name-server /etc/resolv.conf:nameserver 10.0.0.1\n\
                    name-server /etc/resolv.conf:nameserver 127.0.0.53\n";
    let event = "loadFlannelSubnetEnv failed";
    let crash = "kube-scheduler down open /etc/own.yaml: no such file\n";
    let second = "manifest /etc/kubernetes/manifests/etcd.yaml.bak\n";
    for (id, node, says, key, value, step) in [
        (
            "resolver",
            "w1",
            "127.0.0.53",
            "signs",
            loopback,
            "write the address of a real name server",
        ),
        (
            "resolver",
            "w1",
            "/etc/resolv.conf has no line `nameserver`",
            "signs",
            "name-server /etc/resolv.conf\n",
            "write the address of a real name server",
        ),
        (
            "test-pod",
            "w2",
            event,
            "sandbox",
            event,
            "correct what `kubectl",
        ),
        (
            "test-pod",
            "w2",
            "Could not resolve",
            "pod network",
            "Could not resolve host",
            "allow it in firewalls",
        ),
        (
            "parts",
            "k2",
            "/etc/own.yaml",
            "parts",
            crash,
            "correct the error",
        ),
        (
            "parts",
            "k2",
            "a second manifest",
            "signs",
            second,
            "etcd.yaml.bak on k2 to another folder",
        ),
    ] {
        let damage = |world: &mut World| set(world, node, key, value);
        only(&mut lab, &format!("{id}@{node}"), says, damage)
            .by_hand(step, unset(node, key))
            .follow();
    }
    let write = |world: &mut World, text: &str| world.write("k1", "/etc/sysctl.conf", text);
    let edit = |world: &mut World| write(world, "net.ipv4.ip_forward=0\n");
    only(&mut lab, "at-boot@k1", "/etc/sysctl.conf sets", edit)
        .by_hand("remove a line", |lab| write(&mut lab.world(), ""))
        .follow();
}

#[test]
fn a_kubelet_that_is_newer_than_the_api_is_replaced() {
    only(&mut installed(), "kubelet-version@w1", "1.35.0", |world| {
        let packages = &mut world.machine("w1").packages;
        packages.insert("kubelet".into(), "1.35.0-1.1".into());
        set(world, "w1", "kubelet", "1.35.0");
    })
    .by_hand("run `arcus apply --accept outage`", |lab| {
        assert_eq!(lab.step("older-kubelet:w1").disrupts, [Disruption::Outage]);
    })
    .follow();
}

#[test]
fn a_deleted_node_registers_again_without_a_reset() {
    let delete = |world: &mut World| drop(world.memory.remove("node k3"));
    installed()
        .advice("ready@k3", "the API does not list it", delete)
        .by_hand("run `arcus apply`", |lab| {
            let report = lab.apply();
            let done = report.performed();
            let ran = ["register:k3", "taints:k1", "clean:k3"].map(|it| done.contains(&it));
            assert_eq!(ran, [true, true, false], "{done:?}");
        })
        .follow();
}

#[test]
fn the_reset_of_a_working_node_needs_consent() {
    let expel = |world: &mut World| drop(world.memory.remove("member k3"));
    installed()
        .advice("etcd-members", "k3 is no voting member", expel)
        .by_hand("run `arcus apply`", |lab| {
            assert_eq!(lab.step("clean:k3").disrupts, [Disruption::Data]);
        })
        .follow();
}

#[test]
fn repair_frees_etcd_and_renews_the_certificate_of_a_kubelet() {
    let mut lab = installed();
    let size = "etcd_mvcc_db_total_size_in_bytes 1.8e+09\n";
    let fill = |world: &mut World| set(world, "k2", "parts", size);
    only(&mut lab, "etcd-space@k2", "90 %", fill).follow();
    let expire = |world: &mut World| set(world, "w1", "kubelet expires", "260102");
    only(
        &mut lab,
        "kubelet-certificate@w1",
        "expired on 2026-01-02",
        expire,
    )
    .follow();
    assert!(
        !lab.world()
            .memory
            .contains_key("secret bootstrap-token-arcus0")
    );
}

#[test]
fn a_roll_back_does_not_repair() {
    let mut lab = installed();
    let size = "etcd_mvcc_db_total_size_in_bytes 1.8e+09\n";
    set(&mut lab.world(), "k2", "parts", size);
    lab.repairing();
    assert!(!lab.steps().is_empty());
    lab.after_failure();
    assert!(lab.steps().is_empty());
}

#[test]
fn a_damaged_member_is_replaced_with_consent() {
    let panic = "etcd down panic: freepages: failed to get all reachable pages\n";
    for (name, says, parts) in [
        ("etcd@k3", "not healthy", panic),
        ("parts@k3", "etcd.yaml is missing", "etcd missing\n"),
    ] {
        let mut lab = installed();
        lab.advice(name, says, |world| {
            world.machine("k3").memory.remove("etcd");
            set(world, "k3", "parts", parts);
        })
        .by_hand("run `arcus repair`", |lab| {
            lab.repairing();
            assert_eq!(lab.step("expel:k3").disrupts, [Disruption::Data]);
            lab.apply();
            lab.planning();
            assert_eq!(lab.step("clean:k3").disrupts, []);
        })
        .follow();
        assert_eq!(members(&lab.world()), ["k1", "k2", "k3"]);
    }
}

#[test]
fn an_upgrade_is_refused_before_it_would_stop_or_lose_something() {
    let mut lab = installed();
    lab.fixture().config = r#"{"version": "1.35.0", "package-version": "1.35.0-1.1"}"#.into();
    let mut world = lab.world();
    offer(&mut world, "1.35.0");
    for (name, allowed, pods) in [("db", 0, 1), ("web", 1, 2), ("idle", 0, 0)] {
        let budget = serde_json::json!({
            "metadata": { "namespace": "shop", "name": name },
            "status": { "disruptionsAllowed": allowed, "expectedPods": pods },
        });
        world.put_object("policy/v1/poddisruptionbudgets", budget);
    }
    set(&mut world, "k1", "difference", EDITED_BY_HAND);
    set(
        &mut world,
        "k2",
        "signs",
        "manifest /etc/kubernetes/manifests/etcd.yaml\nmanifest /etc/kubernetes/manifests/etcd.yaml.bak\n",
    );
    drop(world);
    let found = lab.refusal();
    assert_eq!(found.len(), 3, "{found:#?}");
    for (problem, says) in found.iter().zip([
        "shop/db",
        "remove --encryption-provider-config=/e --x=1",
        "etcd.yaml.bak on k2",
    ]) {
        assert!(problem.message.contains(says), "{problem:?}");
    }
}

#[test]
fn a_used_machine_keeps_its_data() {
    let mut used = world(&FEW);
    set(
        &mut used,
        "k1",
        "signs",
        "etcd-file lost+found\nswap /dev/sda2 none swap sw 0 0\n",
    );
    used.directory("w1", "/etc/containerd");
    used.write(
        "w1",
        "/etc/containerd/config.toml",
        "version = 2\nroot = \"/data/containerd\"\n",
    );
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, used.clone()));
    assert!(
        format!("{:?}", lab.step("configure:k1").action).contains("DirAvailable--var-lib-etcd")
    );
    assert_eq!(
        lab.step("configure-containerd:containerd@w1").disrupts,
        [Disruption::Adopt]
    );
    assert!(lab.apply().performed().contains(&"mask-swap:k1"));
    assert!(
        lab.world()
            .text("w1", "/etc/containerd/config.toml")
            .unwrap()
            .contains("\nroot = \"/data/containerd\"\n")
    );

    used.directory("k2", DATA);
    assert_eq!(
        Lab::<Kubeadm>::new(with(CONFIG, used)).refusal()[0].code,
        "kubernetes.old-data"
    );
}

/// What the real filter of the query `node-report` prints for this output of `iptables -S`.
fn flushed(rules: &str) -> String {
    let query = include_str!("../../queries/node-report.sh");
    let (_, rest) = query.split_once("$rules\" | awk '").unwrap();
    let output = std::process::Command::new("sh")
        .args(["-c", r#"printf %s "$1" | awk "$0""#])
        .args([rest.split_once('\'').unwrap().0, rules])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_flush_is_found_although_some_rules_have_returned() {
    let other = "-A POSTROUTING -s 10.244.0.0/16 -j MASQUERADE\n";
    let own = [
        ("PREROUTING", "KUBE-SERVICES"),
        ("OUTPUT", "KUBE-SERVICES"),
        ("POSTROUTING", "KUBE-POSTROUTING"),
        ("KUBE-SVC-A", "KUBE-SEP-A"),
    ];
    let without = |lost: &str| {
        let kept = own.iter().filter(|(chain, _)| *chain != lost);
        let rules = String::from_iter(kept.map(|(chain, to)| format!("-A {chain} -j {to}\n")));
        flushed(&format!("-N KUBE-SVC-A\n{other}{rules}"))
    };
    assert_eq!(without("none"), "");
    assert_eq!(flushed(other), "", "kube-proxy can have another mode");
    for (chain, _) in own {
        assert_eq!(without(chain), format!("{chain}\n"));
    }
}

/// What the real query `parts` says of a scheduler that does not listen. `logs` has pod and text, the oldest first.
fn reason(logs: &[(&str, &str)]) -> String {
    const NODE: &str = r#"
        folder=$(mktemp -d) && cd "$folder" || exit
        trap 'rm -r "$folder"' EXIT
        curl() { return 7; }
        touch kube-scheduler.yaml
        run=0
        while [ $# != 0 ]; do
          run=$((run + 1)) && link=kube-scheduler-k1_kube-system_kube-scheduler-$run.log
          mkdir -p "$1" && printf '%b' "${2:+TIME stderr F $2\n}" >"$1/$run.log"
          ln -s "$folder/$1/$run.log" "$link" && touch -h -d "@$run" "$1/$run.log" "$link"
          shift 2
        done
    "#;
    let query = include_str!("../../queries/parts.sh");
    let script = format!("{NODE}{query}")
        .replace("/var/log/containers", ".")
        .replace("/etc/kubernetes/manifests", ".");
    let output = std::process::Command::new("timeout")
        .args(["60", "sh", "-c", &script, "node"])
        .args(logs.iter().flat_map(|(pod, text)| [pod, text]))
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let (_, rest) = text.split_once("kube-scheduler down ").unwrap();
    rest.lines().next().unwrap().to_owned()
}

#[test]
fn a_program_keeps_its_error_while_it_restarts_with_the_same_manifest() {
    let error = "Error: unknown flag: --x";
    assert_eq!(reason(&[("a", error)]), error);
    assert_eq!(reason(&[("a", error), ("a", "")]), error);
    assert_eq!(reason(&[("a", error), ("a", "Usage:")]), error);
    assert_eq!(reason(&[("a", error), ("a", "panic: b")]), "panic: b");
    assert_eq!(reason(&[("a", error), ("b", "Starting")]), "Starting");
    assert_eq!(reason(&[]), "");
}

#[test]
fn the_operator_chooses_between_two_keys_for_secrets() {
    const KEY: &str = "/etc/kubernetes/pki/arcus-encryption.yaml";
    let mut lab = installed();
    let right = lab.world().text("k2", KEY);
    let replace = |world: &mut World| world.write("k1", KEY, "another");
    lab.advice("encryption@k2", "differs from that on k1", replace)
        .by_hand("delete the file", |lab| {
            assert!(lab.refusal()[0].message.ends_with("k1; another on k2, k3"));
            lab.world().remove("k1", KEY);
        })
        .follow();
    assert_eq!(lab.world().text("k1", KEY), right);
    let lose = |world: &mut World| world.remove("k3", KEY);
    only(&mut lab, "encryption@k3", "is missing", lose).follow();
}
