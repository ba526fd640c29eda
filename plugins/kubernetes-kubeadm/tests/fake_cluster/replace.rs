//! Runs the real scripts that replace the settings of a program, also after an interruption.

use std::process::Command;

const RECONFIGURE: &str = include_str!("../../src/steps/shared/reconfigure.sh");
const FAILOVER: &str = include_str!("../../src/steps/components/failover.sh");
const REPLACE: &str = include_str!("../../src/steps/shared/replace.sh");

/// `changed`: the setting. `refused`: a text with which no program starts. The last run has no fault.
fn run(script: &str, changed: &str, refused: &str, faults: &[&str]) -> String {
    let task = if script == FAILOVER {
        "components"
    } else {
        "settings"
    };
    let script = script
        .replace("# <replace.sh>", REPLACE)
        .replace("<arguments>", "--leader-elect-retry-period=1s");
    let input = format!("=== note\n{{}}\n=== {changed}\nnew\n");
    let output = Command::new("timeout")
        .args(["120", "sh", "-c", include_str!("replace-node.sh")])
        .args(["node", &script, task, &input])
        .args(faults)
        .arg("none")
        .env("REFUSED", refused)
        .output()
        .unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn settings_that_do_not_work_are_taken_back_also_after_an_interruption() {
    let manager = "kube-controller-manager";
    for (script, changed, program, refused, faults) in [
        (RECONFIGURE, "kubelet", "kubelet", "new", &["power"][..]),
        (RECONFIGURE, "api-server", "kube-apiserver", "new", &[]),
        (
            RECONFIGURE,
            "api-server",
            "kube-apiserver",
            "new",
            &["power"],
        ),
        // The first power loss strikes while the API server restarts.
        (RECONFIGURE, "hardening", manager, "new-c", &["power"; 2]),
        // The old process still runs, and is healthy.
        (FAILOVER, "", manager, "elect", &["killed"]),
    ] {
        let failure = "did not start, and has its old settings again: see its log";
        let said = run(script, changed, refused, faults);
        assert_eq!(said, format!("error: {program} {failure}\nstatus 1\n"));
    }
}

#[test]
fn settings_that_work_stay_after_a_power_loss() {
    for (script, changed) in [
        (RECONFIGURE, "kubelet"),
        (RECONFIGURE, "hardening"),
        (FAILOVER, ""),
    ] {
        assert_eq!(run(script, changed, "nothing", &["power"]), "status 0\n");
    }
}
