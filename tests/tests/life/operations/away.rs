//! The operator works while a node is away: lost, without SSH, in maintenance, or without its API server.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use arcus_lab::wait_until;

use super::addons::{self, NOTES};
use super::maintenance::{self, APPLY};
use super::restore;
use crate::life::cluster::{Cluster, SOON};
use crate::life::workload;

const FENCES: &str = "get events -A --field-selector reason=NodeFenced -o name";
const STATEFUL: &str = "get pods -l 'app in (database,disk,writer)' -o jsonpath='{..metadata.uid}'";

/// Fails if `work` causes a fence.
pub fn without_fence(cluster: &Cluster<'_>, work: impl FnOnce() -> Result<()>) -> Result<()> {
    cluster.kubectl("delete events -A --field-selector reason=NodeFenced")?;
    work()?;
    ensure!(
        cluster.kubectl(FENCES)?.trim().is_empty(),
        "a node was fenced"
    );
    Ok(())
}

/// Runs `work` with one more add-on, which has the secret `word`.
fn with_login(cluster: &Cluster<'_>, work: impl FnOnce() -> Result<()>) -> Result<()> {
    let (checkout, before) = (cluster.checkout, cluster.checkout.text()?);
    let objects = "{ apiVersion: v1, kind: ConfigMap, metadata: { name: login } }";
    fs::write(checkout.folder().join("login.yaml"), objects)?;
    let entry =
        "{ name: login, manifest: login.yaml, secrets: { login: { word: '<secret:word>' } } }";
    checkout.replace(NOTES, &format!("{NOTES}, {entry}"))?;
    let result = work();
    checkout.write(&before).and(result)?;
    addons::uninstall(cluster, "login")
}

fn give(cluster: &Cluster<'_>, command: &str, word: &str) -> Result<()> {
    let path = cluster.checkout.folder().join("word");
    fs::write(&path, word)?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o600))?;
    cluster.arcus(&format!("{command} --secret word=file:word"))?;
    has_word(cluster, word)
}

fn has_word(cluster: &Cluster<'_>, word: &str) -> Result<()> {
    let found =
        cluster.kubectl("get secret login -o go-template='{{.data.word | base64decode}}'")?;
    ensure!(found == word, "the secret is {found}");
    Ok(())
}

/// The first node has Helm, and the old secret.
pub fn after_a_loss(cluster: &Cluster<'_>) -> Result<()> {
    with_login(cluster, || {
        give(
            cluster,
            "apply --yes --no-verify --only addons",
            "first-word",
        )?;
        let lost = maintenance::lose_first(cluster)?;
        give(cluster, "apply --yes --only addons", "second-word")?;
        cluster.arcus("kubeconfig")?.says("client-key-data")?;
        restore::pvc(cluster)?;
        let refused = cluster.try_arcus("node reboot --yes node2")?;
        ensure!(
            refused.says(&lost.name)?.code(0).is_err(),
            "a second node has rebooted"
        );
        let command = format!("node maintenance {}", lost.name);
        (cluster.arcus(&format!("{command} --yes"))?).says("only records")?;
        lost.machine.power_on()?;
        cluster.users()?.all_have_rejoined()?;
        cluster.arcus(&format!("{command} --end"))?;
        cluster.arcus(APPLY)?;
        (lost.machine).sh("grep -q second-word /var/lib/arcus-addons/secrets/word")?;
        for member in cluster.planes()? {
            (member.machine).sh("! grep -r first-word /var/lib/arcus-addons")?;
        }
        has_word(cluster, "second-word")
    })
}

/// A node without SSH and without its kubelet still writes, although its pod was deleted by force.
pub fn beside_a_writer(cluster: &Cluster<'_>) -> Result<()> {
    let [first, ..] = cluster.planes()?;
    workload::move_to(cluster, &first)?;
    let saved = restore::save(cluster)?;
    first.machine.sh("systemctl stop ssh kubelet")?;
    let maintenance = format!("node maintenance {} --yes", first.name);
    (cluster.try_arcus(&maintenance)?).says("maintenance.no-login")?;
    cluster.kubectl("scale statefulset disk --replicas=0")?;
    cluster.kubectl("delete pod disk-0 --force --ignore-not-found")?;
    let line = "restore --yes --claim default/disk";
    // Kubernetes gives up on the kubelet after a while. The agent then fences the node, and the restore goes on.
    match cluster.try_arcus(line)? {
        done if done.stdout.contains("are restored") => {
            cluster.wait_for_phase(&first.name, "fenced")?
        }
        refused => {
            refused.says("may still write to default/disk")?;
            cluster.wait_for_phase(&first.name, "fenced")?;
            cluster.arcus(line)?;
        }
    }
    cluster.ledger.roll_back(workload::Store::Disk, saved);
    first.machine.sh("systemctl start ssh kubelet")?;
    cluster.kubectl("scale statefulset disk --replicas=1")?;
    cluster.users()?.all_have_rejoined()
}

pub fn in_maintenance(cluster: &Cluster<'_>) -> Result<()> {
    let [first, second, _] = cluster.planes()?;
    let (name, command) = (&first.name, format!("node maintenance {}", first.name));
    workload::move_to(cluster, &first)?;
    let only_warns = || {
        (cluster
            .arcus("status --health")?
            .says("no further node may fail"))
        .map(drop)
    };
    without_fence(cluster, || {
        cluster
            .arcus(&format!("{command} --yes"))?
            .says("default/disk-0")?;
        only_warns()?;
        cluster.arcus("verify")?;
        with_login(cluster, || {
            // The machine still runs. An apply must leave it alone.
            give(cluster, "apply --yes", "first-word")?;
            cluster.kubectl(&format!(
                "get node {name} --no-headers | grep SchedulingDisabled"
            ))?;
            first.machine.power_off()?;
            cluster.wait_for_phase(name, "lost")?;
            wait_until("only a warning", SOON, || Ok(only_warns().is_ok()))?;
            second.machine.sh(&format!(
                "curl -s http://{}:9471/metrics | grep -F 'arcus_node_maintenance{{node=\"{name}\"}} 1'",
                second.machine.address()
            ))?;
            cluster.arcus("plan --detailed-exitcode")?;
            cluster.arcus("status")?.never_says("not applied")?;
            give(cluster, "apply --yes", "second-word")?;
            for line in [
                "node reboot --yes node2",
                "reset --yes",
                "drill all --yes --accept outage",
            ] {
                cluster
                    .try_arcus(line)?
                    .code(4)?
                    .says(&format!("but {name} is in maintenance"))?;
            }
            let line = format!("node maintenance {} --yes", second.name);
            cluster.try_arcus(&line)?.says("--accept outage")?;
            (cluster.try_arcus(&format!("{command} --end"))?).says("maintenance.no-answer")?;
            first.machine.power_on()?;
            cluster.arcus(&format!("{command} --end"))?;
            // The empty record outweighs an older one that a snapshot brings back.
            (second.machine).sh("test -s /var/lib/arcus-maintenance.json")?;
            cluster.arcus(APPLY)?;
            cluster
                .arcus("status --health")?
                .never_says("maintenance")
                .map(drop)
        })
    })
}

/// Longer than Kubernetes and the agent wait for a kubelet.
const WITHOUT_API: Duration = Duration::from_secs(70);

pub fn without_api_server(cluster: &Cluster<'_>) -> Result<()> {
    let [first, ..] = cluster.planes()?;
    workload::move_to(cluster, &first)?;
    let (pods, text) = (cluster.kubectl(STATEFUL)?, cluster.checkout.text()?);
    without_fence(cluster, || {
        let wrong = "  kubeadm:\n    api-server: { oidc-ca-file: /etc/kubernetes/pki/none.crt, oidc-client-id: x, oidc-issuer-url: 'https://login.invalid' }\n";
        cluster.checkout.replace("  kubeadm:\n", wrong)?;
        let (begun, failed) = (Instant::now(), cluster.try_arcus(APPLY));
        cluster.checkout.write(&text)?;
        failed?.code(1)?.says("none.crt: no such file")?;
        ensure!(
            begun.elapsed() > WITHOUT_API,
            "the server was down too briefly to prove anything"
        );
        cluster.arcus(APPLY).map(drop)
    })?;
    ensure!(cluster.kubectl(STATEFUL)? == pods, "pods were replaced");
    Ok(())
}
