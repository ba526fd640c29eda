//! Storage nodes with new addresses. Only the state of the move is simulated; `life-emergencies` runs the real script.

use crate::common::ha;
use crate::programs::uuid_of;
use crate::replacement::finish;
use arcus_sdk::fake::Lab;
use arcus_sdk::prelude::*;
use arcus_storage_glusterfs::Gluster;

const NOTE: &str = "/var/lib/glusterd/arcus-move/addresses";
const SERVERS: [&str; 3] = ["storage01", "storage02", "storage03"];

fn moved(count: usize) -> Lab<Gluster> {
    let mut lab = Lab::new(
        ha().provided(milestone::AGENT_RUNNING, &SERVERS)
            .provided(milestone::KUBERNETES_INITIALISED, &SERVERS),
    );
    lab.apply();
    lab.world().memory.insert("moves".into(), String::new());
    lab.world().simulate(move |world, run| {
        let node = run.node.as_str();
        if run.stdin.starts_with(b"# hosts") {
            let note = world.text(node, NOTE).unwrap_or_default();
            let mut text = String::from_iter(note.lines().map(|it| format!("move {it}\n")));
            match (
                world.at(node).memory.get("ended mounts"),
                SERVERS[..count].iter().position(|it| *it == node),
            ) {
                (None, Some(place)) => {
                    text += &format!(
                        "brick {} 192.0.2.{place} /data/brick\n",
                        uuid_of(world, node)
                    )
                }
                (Some(_), _) if !note.is_empty() => text += "written\n",
                _ => {}
            }
            return Some(run.prints(text));
        }
        let words = run.matches(["/usr/local/sbin/arcus-gluster-move"])?;
        if words[0] == "finish" {
            world.remove(node, NOTE);
            return Some(run.prints(""));
        }
        let runs_with_new_files = |it: &&str| {
            world.at(it).memory.contains_key("ended mounts")
                && world.at(it).runs("glusterd.service")
        };
        assert!(!SERVERS.iter().any(runs_with_new_files));
        let machine = world.machine(node);
        assert_eq!(
            machine
                .memory
                .insert("ended mounts".into(), words[1..].join(" ")),
            None
        );
        machine.unit("glusterd.service").active = false;
        Some(run.prints(""))
    });
    lab
}

#[test]
fn a_killed_move_continues_and_one_moved_node_stops_no_other() {
    for count in [1, 3] {
        let mut lab = moved(count);
        assert!(
            lab.refusal()[0]
                .message
                .contains("from 192.0.2.0 to 10.99.0.31")
        );
        lab.repairing();
        finish(&mut lab, true);
        for node in ["storage02", "compute01"] {
            assert_eq!(
                lab.world().at(node).memory["ended mounts"].is_empty(),
                count == 1
            );
        }
        lab.planning();
        finish(&mut lab, false);
    }
}

#[test]
fn nothing_moves_without_a_client() {
    let mut lab = moved(3);
    lab.world().machine("compute01").reachable = false;
    lab.repairing();
    assert!(
        lab.refusal()[0]
            .message
            .starts_with("compute01 does not answer")
    );
}
