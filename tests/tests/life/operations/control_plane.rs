//! The settings of `docs/tasks/control-plane.md`: a login through an identity provider, and metrics for Prometheus.

use std::fs;

use anyhow::{Result, ensure};

use super::maintenance::APPLY;
use crate::life::cluster::Cluster;

const BELOW: &str = "  kubeadm:\n";

pub fn change(cluster: &Cluster<'_>) -> Result<()> {
    let [first, second, _] = cluster.planes()?;
    let (address, other) = (first.machine.address(), second.machine.address());
    let provider = include_str!("identity-provider.sh").replace("<address>", &address.to_string());
    let token = first.machine.sh(&provider)?;
    let authority = cluster.checkout.folder().join("sso.pem");
    fs::write(&authority, first.machine.sh("cat /srv/sso/other.pem")?)?;
    let lines = format!(
        "{BELOW}    api-server: {{ oidc-issuer-url: 'https://{address}:8444', oidc-client-id: kubernetes, oidc-username-claim: email }}
    api-server-files: {{ oidc-ca-file: sso.pem }}
    controller-manager: {{ bind-address: 0.0.0.0 }}
    scheduler: {{ bind-address: 0.0.0.0 }}
    etcd: {{ listen-metrics-urls: 'http://0.0.0.0:2381' }}
    kube-proxy: {{ metricsBindAddress: '0.0.0.0:10249' }}\n"
    );
    cluster.checkout.replace(BELOW, &lines)?;
    cluster
        .arcus("plan")?
        .says("`scheduler.bind-address` changes from its default to \"0.0.0.0\"")?;
    let edit = |how: &str| {
        let line = format!("sed -i '{how}' /etc/kubernetes/manifests/etcd.yaml");
        first.machine.sh(&line)?;
        let has_it =
            |it: &str| it.contains("max-txn-ops") == how.contains("=256") && it.ends_with("true");
        let fields = "{.spec.containers[0].command} {.status.containerStatuses[0].ready}";
        let words = format!(
            "-n kube-system get pod etcd-{} -o jsonpath='{fields}'",
            first.name
        );
        cluster.users()?.until(&words, has_it)
    };
    edit("s/^    - etcd$/&\\n    - --max-txn-ops=256/")?;
    (cluster.try_arcus(APPLY)?).says("kubeadm would remove --max-txn-ops=256;")?;
    edit("/max-txn-ops/d")?;
    cluster.arcus(APPLY)?;
    let whoami = format!(
        "--kubeconfig /dev/null --server https://{other}:6443 --insecure-skip-tls-verify --token {} auth whoami",
        token.trim()
    );
    ensure!(
        first.machine.kubectl(&whoami).is_err(),
        "it trusts another authority"
    );

    // Only the content of the file changes.
    fs::write(&authority, first.machine.sh("cat /srv/sso/own.pem")?)?;
    cluster.arcus(APPLY)?;
    (cluster.users()?).until(&whoami, |it| it.contains("eva@example.com"))?;

    let reaches = |port: u16| format!("nc -w 2 {other} {port}");
    for port in [2381, 10249, 10257, 10259] {
        cluster.kubectl(&format!("exec disk-0 -- {}", reaches(port)))?;
        let outside = format!("timeout 2 bash -c '</dev/tcp/{other}/{port}'");
        ensure!(
            cluster.spare()?.sh(&outside).is_err(),
            "port {port} is open"
        );
    }

    let wrong = lines.replace("etcd: {", "etcd: { no-such-flag: '1',");
    cluster.checkout.replace(&lines, &wrong)?;
    let failed = cluster.try_arcus(APPLY)?.code(1)?;
    failed.says("etcd did not start, and has its old settings again: flag provided")?;
    cluster.checkout.replace(&wrong, BELOW)?;
    cluster.arcus(APPLY)?;
    let listening = second
        .machine
        .sh("ss -Hltn '( sport = 2381 or sport = 10257 or sport = 10259 )'")?;
    ensure!(listening.matches("127.0.0.1:").count() == 3, "{listening}");
    first
        .machine
        .sh("systemctl stop sso && rm -r /srv/sso")
        .map(drop)
}
