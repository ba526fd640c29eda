//! The real script of the watchdog: when it restarts a brick, and when it must not.

mod node;

use node::{ALWAYS, watch};

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_brick_that_serves_is_left_alone_and_has_metrics() {
    let run = watch(&[]);
    assert!(run.is_left_alone());
    assert_eq!(run.metric("serves"), "1");
    assert_eq!(run.metric("files_to_heal"), "2");
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_brick_without_clients_is_killed_after_30_s() {
    let run = watch(&[("no-clients", 30..=90)]);
    assert_eq!((run.brick(), run.shards()), ("killed", "runs"));
    assert_eq!(run.systemctl(), ["try-restart glusterd.service at 60 s"]);
    assert_eq!(run.metric("serves"), "0");
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_brick_whose_port_glusterd_has_lost_is_killed() {
    assert_eq!(watch(&[("port-lost", ALWAYS)]).brick(), "killed");
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn each_restart_for_a_dead_brick_gets_time_to_work() {
    let run = watch(&[("brick-dead", ALWAYS)]);
    let mut restarts = run.systemctl();
    restarts.retain(|it| it.starts_with("try-restart"));
    assert_eq!(
        restarts,
        [
            "try-restart glusterd.service at 40 s",
            "try-restart glusterd.service at 80 s"
        ]
    );
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn short_gaps_do_not_add_up() {
    assert!(watch(&[("no-clients", 10..=30), ("no-clients", 50..=70)]).is_left_alone());
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_brick_that_cannot_serve_is_left_alone() {
    for cause in ["volume-stopped", "disk-missing", "alone"] {
        let run = watch(&[("no-clients", ALWAYS), (cause, ALWAYS)]);
        assert!(run.is_left_alone(), "{cause}");
        assert_eq!(run.metric("serves"), "0", "{cause}");
    }
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn one_good_answer_of_glusterd_is_enough() {
    assert!(watch(&[("get-state-fails", 20..=90)]).is_left_alone());
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_brick_with_clients_is_left_alone_while_get_state_fails() {
    assert!(watch(&[("get-state-fails", ALWAYS)]).is_left_alone());
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_brick_whose_clients_may_need_it_for_their_quorum_is_left_alone() {
    for cause in ["peer-down", "other-port-lost", "status-fails"] {
        assert!(
            watch(&[("port-lost", ALWAYS), (cause, ALWAYS)]).is_left_alone(),
            "{cause}"
        );
    }
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn the_brick_for_disks_follows_the_state_of_its_own_volume() {
    let run = watch(&[("shards-unused", ALWAYS), ("volume-stopped", ALWAYS)]);
    assert_eq!((run.brick(), run.shards()), ("runs", "killed"));
}
