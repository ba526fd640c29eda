//! `hardening: cis` on real nodes. The checks are those of kube-bench's `cfg/cis-1.12`, without Arcus's own queries.

use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::{World, wait_until};
use arcus_tests::Checkout;

const SOON: Duration = Duration::from_secs(180);

pub fn remove_user_etcd(world: &World) -> Result<()> {
    for name in ["k1", "k2", "k3"] {
        (world.node(name)?).sh(arcus_lab::life::REMOVE_USER_ETCD)?;
    }
    Ok(())
}

/// The checks that this control plane fails.
pub fn failures(world: &World, node: &str) -> Result<Vec<&'static str>> {
    let node = world.node(node)?;
    let processes = node.sh("ps -efww")?;
    let argument = |program: &str, name: &str| {
        let line = processes
            .lines()
            .find(|it| it.contains(&format!("{program} --")))?;
        let prefix = format!("--{name}=");
        line.split(' ').find_map(|it| it.strip_prefix(&prefix))
    };
    let api = |name| argument("kube-apiserver", name);
    let number = |name| api(name).and_then(|it| it.parse::<u32>().ok());
    let is_private = |paths: &str| -> Result<bool> {
        let mode = node.sh(&format!("stat -c %a {paths} 2>/dev/null | head -n 1"))?;
        Ok(u32::from_str_radix(mode.trim(), 8)? & !0o600 == 0)
    };
    let units = "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf /etc/systemd/system/kubelet.service \
                 /lib/systemd/system/kubelet.service";
    let off = Some("false");
    let checks = [
        (
            "1.1.12",
            node.sh("stat -c %U:%G /var/lib/etcd")?.trim() == "etcd:etcd",
        ),
        ("1.2.5", api("kubelet-certificate-authority").is_some()),
        ("1.2.15", api("profiling") == off),
        ("1.2.16", api("audit-log-path").is_some()),
        ("1.2.17", number("audit-log-maxage") >= Some(30)),
        ("1.2.18", number("audit-log-maxbackup") >= Some(10)),
        ("1.2.19", number("audit-log-maxsize") >= Some(100)),
        (
            "1.2.30",
            api("service-account-extend-token-expiration") == off,
        ),
        (
            "1.3.2",
            argument("kube-controller-manager", "profiling") == off,
        ),
        ("1.4.1", argument("kube-scheduler", "profiling") == off),
        ("4.1.1", is_private(units)?),
        ("4.1.9", is_private("/var/lib/kubelet/config.yaml")?),
    ];
    Ok(checks
        .into_iter()
        .filter(|it| !it.1)
        .map(|it| it.0)
        .collect())
}

/// No check fails, and the audit log has the creation of a Secret, but not its value.
pub fn holds(world: &World) -> Result<()> {
    for name in ["k1", "k2", "k3"] {
        let failed = failures(world, name)?;
        ensure!(failed.is_empty(), "{name} fails {failed:?}");
    }
    let node = world.node("k2")?;
    node.kubectl("--server https://10.99.0.12:6443 create secret generic audited --from-literal key=abcdefghi")?;
    node.kubectl("delete secret audited")?;
    let find = "grep '\"name\":\"audited\"' /var/log/kubernetes/audit/audit.log";
    wait_until("the audit log has it", SOON, || Ok(node.sh(find).is_ok()))?;
    let lines = node.sh(find)?;
    ensure!(
        lines.contains("kubernetes-admin") && !lines.contains("YWJjZGVmZ2hp"),
        "{lines}"
    );
    Ok(())
}

/// The timer replaces a lost certificate. It approves no request of a node for more than its own name and address.
pub fn approves_only_own_names(world: &World, checkout: &Checkout<'_>) -> Result<()> {
    let node = world.node("k3")?;
    let own = "DNS:k3,IP:10.99.0.13";
    let requests = [
        ("api", format!("DNS:kubernetes,{own}")),
        ("address", format!("{own},IP:10.99.0.100")),
        ("other", "DNS:k2,IP:10.99.0.12".into()),
        // The same commands with the right names prove that the others are refused for theirs.
        ("own", own.into()),
    ];
    for (name, names) in &requests {
        node.sh(&format!(
            "request=$(openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /tmp/request.key \
               -subj /O=system:nodes/CN=system:node:k3 -addext subjectAltName={names} | base64 -w 0) && \
             echo \"{{ apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, metadata: {{ name: csr-{name} }}, \
               spec: {{ signerName: kubernetes.io/kubelet-serving, usages: [digital signature, server auth], request: $request }} }}\" | \
             sed '1i ---' | kubectl --kubeconfig /etc/kubernetes/kubelet.conf create --validate=false -f -"
        ))?;
    }
    node.sh("rm /var/lib/kubelet/pki/kubelet-server-*.pem && systemctl restart kubelet")?;
    let leader = world.node("k1")?;
    wait_until("the timer approves the kubelet's request", SOON, || {
        leader.sh("systemctl start arcus-certificates")?;
        Ok(leader
            .kubectl("-n kube-system logs --tail 1 etcd-k3")
            .is_ok())
    })?;
    for (name, _) in requests {
        let state = leader.kubectl(&format!("get csr csr-{name} --no-headers"))?;
        ensure!(state.contains("Approved") == (name == "own"), "{state}");
    }
    let verified = checkout.run(&["verify", "-v", "--read-only"], SOON)?;
    verified.code(0)?.says("CIS 1.2.5").map(drop)
}
