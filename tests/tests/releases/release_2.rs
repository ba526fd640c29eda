//! Release 2 builds a real Kubernetes, and an application stores data in it. Then today's Arcus takes over: nothing is
//! lost, and nothing restarts.

use std::collections::BTreeMap;
use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::releases;
use arcus_lab::{App, KUBECTL, World, nodes_of, wait_until};
use arcus_tests::{Checkout, Scenes, root};
use serde_json::Value;

/// Longest time for an apply, on a busy machine.
const APPLY: Duration = Duration::from_secs(900);
/// Longest time for other commands.
const SOON: Duration = Duration::from_secs(300);
const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 100);
/// Where the nodes mount the shared directory.
const SHARED: &str = "/srv/shared";
/// Services of the nodes that release 2 has started.
const UNITS: [&str; 5] = [
    "containerd.service",
    "kubelet.service",
    "glusterd.service",
    "keepalived.service",
    "arcus-vxlan.service",
];

#[test]
#[ignore = "needs root and time: cargo xtask test --long releases"]
fn takes_over_a_cluster_of_release_2() -> Result<()> {
    let release = releases::binary(2);
    let file = root().join("tests/fixtures/release-2/lab/cluster.yaml");
    let world = arcus_tests::bare(&nodes_of(&file)?, |options| options)?;
    let mut checkout = Checkout::new(&world, &file)?;
    checkout.use_binary(release);
    for node in world.nodes() {
        node.add_kubernetes_repository("1.34.3")?;
    }
    checkout
        .run(&["apply", "--yes", "--no-verify"], APPLY)?
        .code(0)?;
    let control = world.node("k2")?;
    let app = App::deploy(&world, &control, "uploads", ADDRESS)?;
    // The `verify` of release 2 can fail while pods start.
    wait_until("all pods are ready", APPLY, || {
        let pods = control.sh(&format!("{KUBECTL} get pods --all-namespaces -o json"))?;
        let pods: Value = serde_json::from_str(&pods)?;
        let pods = pods["items"].as_array().context("no pods")?;
        Ok(pods.iter().all(is_settled))
    })?;
    checkout.run(&["verify"], SOON)?.code(0)?;
    checkout.nothing_is_left("with release 2", SOON)?;
    app.measure(|| checkout.run(&["status"], SOON)?.code(0).map(drop))?
        .report()?;
    let before = Snapshot::take(&world, &checkout)?;
    let runs = checkout.json(&["log"], 0, SOON)?["runs"].take();
    let runs = runs.as_array().filter(|runs| !runs.is_empty());
    let runs = runs.context("release 2 has no runs")?;

    checkout.use_binary(arcus_tests::arcus()?);
    // The line that the plan shows, and what the lab lacks.
    checkout.replace("  kubeadm:\n", "  kubeadm:\n    hardening: none\n")?;
    checkout.replace("  routes:\n", "  routes:\n    policies: false\n")?;
    let mut scenes = Scenes::default();
    scenes.play("the report has the verification of release 2", || {
        let report = checkout.json(&["report"], 0, SOON)?;
        ensure!(report["verification"].is_object(), "{report:#}");
        Ok(())
    });
    let plan = checkout.json(&["plan"], 0, SOON)?;
    scenes.play("the only risk is that of the defaults", || {
        ensure!(plan["risks"] == serde_json::json!(["defaults"]), "{plan:#}");
        Ok(())
    });
    scenes.play("apply and verify pass; the next plan is empty", || {
        app.measure(|| checkout.converged(&["--accept", "defaults"], APPLY))?
            .report()
    });
    let after = Snapshot::take(&world, &checkout)?;
    scenes.play("no container has restarted", || {
        kept(&before.containers, &after.containers)
    });
    scenes.play("only services in the plan have restarted", || {
        let mut others = before.services.clone();
        others.retain(|name, _| !announces(&plan, name));
        kept(&others, &after.services)
    });
    scenes.play("the application has its data", || {
        kept(&before.data, &after.data)
    });
    scenes.play("secrets and certificate authorities are the same", || {
        kept(&before.secrets, &after.secrets)
    });
    scenes.play("host keys, journals and snapshots are the same", || {
        kept(&before.local, &after.local)
    });
    scenes.play("log and report have the runs of release 2", || {
        has_history(&checkout, runs)
    });
    checkout.use_binary(releases::binary(2));
    scenes.play("release 2 still reads what today's Arcus wrote", || {
        has_history(&checkout, runs)?;
        let report = checkout.json(&["report"], 0, SOON)?;
        ensure!(report["verification"].is_object(), "{report:#}");
        checkout.run(&["status"], SOON)?.code(0).map(drop)
    });
    scenes.end();
    drop(checkout);
    world.stop()
}

/// Whether a pod has finished, or is ready and stays.
fn is_settled(pod: &Value) -> bool {
    if pod["status"]["phase"] == "Succeeded" {
        return true;
    }
    let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
    pod["metadata"]["deletionTimestamp"].is_null()
        && conditions.any(|one| one["type"] == "Ready" && one["status"] == "True")
}

/// Whether the plan says that it restarts this service, given as `UNIT on NODE`.
fn announces(plan: &Value, service: &str) -> bool {
    let (unit, node) = service.split_once(" on ").unwrap_or_default();
    let mut steps = plan["steps"].as_array().into_iter().flatten();
    steps.any(|step| {
        // A drop-in with this name announces the opposite.
        let text = format!("{} {}", step["title"], step["what"]).replace("no-restart.conf", "");
        step["node"] == node && text.contains("restart") && text.contains(unit)
    })
}

fn has_history(checkout: &Checkout<'_>, runs: &[Value]) -> Result<()> {
    let log = checkout.json(&["log"], 0, SOON)?;
    let report = checkout.json(&["report"], 0, SOON)?;
    for run in runs {
        let id = run["run"].as_str().context("no id")?;
        let mut listed = log["runs"].as_array().into_iter().flatten();
        ensure!(
            listed.any(|now| ["run", "verb", "at", "end"]
                .iter()
                .all(|key| now[key] == run[key])),
            "{run} is not in {log:#}"
        );
        ensure!(report["runs"].to_string().contains(id), "{report:#}");
        let journal = checkout.folder().join(format!(".arcus/runs/{id}.jsonl"));
        let lines = fs::read_to_string(journal)?.lines().count();
        let shown = checkout.json(&["log", id], 0, SOON)?;
        ensure!(
            shown["entries"].as_array().map(Vec::len) == Some(lines),
            "the journal has {lines} entries: {shown:#}"
        );
    }
    checkout
        .run(&["report", "--out", "report.html"], SOON)?
        .code(0)?;
    Ok(())
}

/// Things by their name, each with a value that changes if it is replaced or restarted.
type Things = BTreeMap<String, String>;

/// Fails if something is gone or has changed. New things are allowed.
fn kept(before: &Things, after: &Things) -> Result<()> {
    ensure!(!before.is_empty(), "nothing was found to compare");
    let changed = before
        .iter()
        .filter(|(name, value)| after.get(*name) != Some(value));
    let changed: Vec<&String> = changed.map(|(name, _)| name).collect();
    ensure!(changed.is_empty(), "gone or changed: {changed:#?}");
    Ok(())
}

/// What an upgrade of Arcus must keep.
#[derive(Default)]
struct Snapshot {
    containers: Things,
    services: Things,
    data: Things,
    secrets: Things,
    local: Things,
}

impl Snapshot {
    fn take(world: &World, checkout: &Checkout<'_>) -> Result<Self> {
        let mut this = Self::default();
        for node in world.nodes() {
            // The command prints lines of a value and a name.
            let add = |things: &mut Things, command: &str| -> Result<()> {
                let printed = node.sh(command)?;
                ensure!(!printed.trim().is_empty(), "`{command}` printed nothing");
                for line in printed.lines() {
                    let (value, name) = line.split_once(' ').context("no name")?;
                    let name = format!("{} on {}", name.trim(), node.name());
                    things.insert(name, value.to_owned());
                }
                Ok(())
            };
            // The process id of each container, from containerd itself: the API learns of a restart only later.
            add(
                &mut this.containers,
                "ctr --namespace k8s.io tasks list | awk '$3 == \"RUNNING\" { print $2, $1 }'",
            )?;
            for unit in UNITS {
                let started = format!("systemctl show --value -p InvocationID {unit} | grep .");
                add(
                    &mut this.services,
                    &format!("id=$({started}) && echo \"$id {unit}\""),
                )?;
            }
            let files = format!("find {SHARED} -type f -name '[0-9]*' -printf '%i %p\\n'");
            add(&mut this.data, &files)?;
            add(
                &mut this.secrets,
                "find /var/lib/arcus /etc/kubernetes/pki -type f \\( -path '*/secrets/*' -o -name 'ca.*' -o -name 'sa.*' \\) \
                 -exec sha256sum {} +",
            )?;
        }
        ensure!(
            this.secrets.keys().any(|name| name.contains("/secrets/")),
            "no node has a generated secret"
        );
        let folder = checkout.folder();
        let mut paths: Vec<PathBuf> = vec![folder.join("known_hosts")];
        for folder in [
            folder.join(".arcus/runs"),
            folder.join(".arcus/kept"),
            checkout.state_home().join("arcus/accepted-host-keys"),
        ] {
            for entry in fs::read_dir(&folder).with_context(|| folder.display().to_string())? {
                paths.push(entry?.path());
            }
        }
        // The index grows with each snapshot.
        for path in paths.iter().filter(|path| !path.ends_with("index.jsonl")) {
            let digest = arcus_tests::approved(path)?;
            this.local.insert(path.display().to_string(), digest);
        }
        Ok(this)
    }
}
