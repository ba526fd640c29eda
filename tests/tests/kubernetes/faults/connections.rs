//! Connections to the pods of a lost node fail at once, and no others do.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{World, wait_until};

use crate::storage::promises::CUT_API;

/// From the power loss until all connections have ended. Without the agent, idle ones never do.
const ENDS: Duration = Duration::from_secs(30);
const TABLE: &str = "nft list table inet arcus_lost";

/// An echo server. It has no controller, so it stays on its node.
const SERVER: &str = "
apiVersion: v1
kind: Pod
metadata: { name: on-NODE, labels: { app: on-NODE, test: connections } }
spec:
  nodeName: NODE
  terminationGracePeriodSeconds: 0
  containers: [{ name: server, image: busybox, command: [nc, -ll, -p, '7000', -e, cat] }]
---
apiVersion: v1
kind: Service
metadata: { name: on-NODE, labels: { test: connections } }
spec: { selector: { app: on-NODE }, ports: [{ port: 7000 }] }
";

/// Has two connections to each target: one only waits, and one keeps sending.
const CLIENT: &str = r#"
apiVersion: v1
kind: Pod
metadata: { name: client, labels: { test: connections } }
spec:
  nodeName: k2
  terminationGracePeriodSeconds: 0
  containers:
    - name: client
      image: busybox
      command:
        - sh
        - -c
        - |
          for it in TARGETS; do
            until echo | nc -w 2 $it 7000 > /dev/null; do sleep 1; done
            (echo "open $it"; sleep 9999) | (nc $it 7000; echo "ended idle $it") &
            (echo "open $it"; while echo; do sleep 1; done) | (nc $it 7000; echo "ended busy $it") &
          done
          wait
"#;

pub fn fail_at_once(world: &World) -> Result<()> {
    let (users, lost) = (Users::on(world, "k2")?, world.node("k3")?);
    for node in ["k1", "k3"] {
        users.apply(&SERVER.replace("NODE", node))?;
        users.runs(&format!("app=on-{node}"), "")?;
    }
    let get = |words: &str| users.until(&format!("get {words}"), |it| !it.is_empty());
    let pod = get("pod on-k3 -o jsonpath='{.status.podIP}'")?;
    let [living, service] = ["k1", "k3"].map(|it| {
        get(&format!(
            "service on-{it} -o jsonpath='{{.spec.clusterIP}}'"
        ))
    });
    let (living, service) = (living?, service?);
    users.apply(&CLIENT.replace("TARGETS", &format!("{living} {service} {pod}")))?;
    users.until("logs client", |log| log.matches("open").count() == 6)?;
    // Without the API, which moves.
    let ended = || {
        users
            .node
            .sh("grep -h ended /var/log/pods/*_client_*/*/0.log || :")
    };
    let connects = format!("exec client -- sh -c 'echo yes | nc -w 3 {pod} 7000 2>&1 || :'");

    lost.sh(CUT_API)?;
    users.until("get events --field-selector reason=NodeLost", |all| {
        all.contains("kubelet does not report")
    })?;
    std::thread::sleep(Duration::from_secs(5));
    let (answer, early) = (users.until(&connects, |_| true)?, ended()?);
    ensure!(
        answer.trim() == "yes" && early.is_empty(),
        "a node that has only lost the API is cut off: {answer} {early}"
    );

    lost.power_off()?;
    let begun = Instant::now();
    let all = wait_until("four connections end", ENDS, || {
        Ok(ended()?.lines().count() >= 4)
    });
    all.with_context(|| format!("{:?}\n{:?}", ended(), users.node.sh(TABLE)))?;
    eprintln!("   they ended after {:.1?}", begun.elapsed());
    let answer = users.until(&connects, |_| true)?;
    ensure!(answer.contains("refused"), "a new connection: {answer}");
    let from_node = users.node.sh(&format!(
        "curl --noproxy '*' --silent --max-time 1 {pod}:7000; echo $?"
    ))?;
    ensure!(from_node.trim() == "7", "curl's status is {from_node}");
    let all = ended()?;
    ensure!(
        !all.lines().any(|it| it.ends_with(&living)),
        "a connection to a living pod has ended: {all}"
    );

    lost.power_on()?;
    users.all_have_rejoined()?;
    ensure!(users.node.sh(TABLE).is_err(), "the rules are still there");
    users
        .until("delete pods,services -l test=connections", |_| true)
        .map(drop)
}
