//! What an application that is written for any cloud gets: a volume, an address and an ingress.

use std::process::Command;

use anyhow::{Result, ensure};
use arcus_lab::users::{ADDRESS, Users};
use arcus_lab::{KUBECTL, World, wait_until};
use arcus_tests::{Checkout, Running, root};

use super::SOON;

pub fn run_unchanged(users: &Users<'_>) -> Result<()> {
    users.apply(include_str!("../../../cases/ordinary-app.yaml"))?;
    users.gets(8080, "any", "shop")?;
    users.gets(80, "shop.example", "shop")?;
    let shown =
        "get service/shop ingress/shop -o jsonpath='{.items[*].status.loadBalancer.ingress[*].ip}'";
    users
        .until(shown, |both| both == format!("{ADDRESS} {ADDRESS}"))
        .map(drop)
}

pub fn get_tls_from_a_secret(users: &Users<'_>) -> Result<()> {
    users.node.sh(
        "cd /tmp && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out crt \
         -subj /CN=shop.example -addext subjectAltName=DNS:shop.example",
    )?;
    users
        .node
        .kubectl("create secret tls shop --cert /tmp/crt --key /tmp/key")?;
    let tls = r#"{"spec":{"tls":[{"hosts":["shop.example"],"secretName":"shop"}]}}"#;
    users
        .node
        .kubectl(&format!("patch ingress shop -p '{tls}'"))?;
    let get = format!(
        "curl -sf -m 5 --cacert /tmp/crt --resolve shop.example:443:{ADDRESS} https://shop.example"
    );
    let has_page = || Ok(users.node.sh(&get).is_ok_and(|page| page == "shop\n"));
    wait_until("the page, with this certificate", SOON, has_page).map(drop)
}

pub fn never_take_a_used_port(users: &Users<'_>) -> Result<()> {
    for (port, user) in [
        (22, "the cluster itself"),
        (6443, "the cluster itself"),
        (8080, "the Service default/shop"),
    ] {
        users.node.kubectl(&format!(
            "create service loadbalancer port-{port} --tcp {port}"
        ))?;
        let events = format!("get events --field-selector involvedObject.name=port-{port}");
        users.until(&events, |all| all.contains(&format!("is used by {user}")))?;
        let status = format!("get service port-{port} -o jsonpath='{{.status.loadBalancer}}'");
        ensure!(
            users.node.kubectl(&status)? == "{}",
            "port {port} has the address"
        );
    }
    let edit = r#"patch service shop --type json -p '[{"op":"replace","path":"/spec/ports/0/port","value":6443}]'"#;
    let refused = format!("{:?}", users.node.kubectl(edit));
    ensure!(
        refused.contains("the cluster itself uses the ports"),
        "{refused}"
    );
    for (address, port, is_allowed) in [
        ("10.99.0.100", 6443, false),
        ("10.99.0.12", 24007, false),
        ("10.99.0.12", 50000, false),
        ("10.99.0.12", 4789, false),
        ("10.96.0.1", 8443, false),
        ("10.99.0.12", 8443, true),
        ("192.0.2.1", 6443, true),
    ] {
        let expose = format!(
            "expose deployment shop --name outside --dry-run=server --external-ip {address} --port {port}"
        );
        let said = format!("{:?}", users.node.kubectl(&expose));
        let wanted = if is_allowed {
            "service/outside exposed"
        } else {
            "arcus-external-addresses"
        };
        ensure!(said.contains(wanted), "{address}:{port}: {said}");
    }
    Ok(())
}

pub fn keep_their_image(users: &Users<'_>) -> Result<()> {
    let pod = users.node.kubectl("get pods -l app=shop -o name")?;
    let patch = |path: &str, value: &str| {
        let patch = format!(r#"[{{"op":"replace","path":"/spec/{path}","value":{value}}}]"#);
        // kubectl reads the pod first, which the controller may not.
        users.node.sh(&format!(
            "curl -sS --cacert /etc/kubernetes/pki/ca.crt -X PATCH -H 'Content-Type: application/json-patch+json' -d '{patch}' \
             -H \"Authorization: Bearer $({KUBECTL} -n arcus-system create token controller)\" \
             'https://10.99.0.100:6443/api/v1/namespaces/default/pods/{}?dryRun=All'",
            pod.trim().trim_start_matches("pod/")
        ))
    };
    let refused = patch("containers/0/image", "\"other\"")?;
    ensure!(refused.contains("may change neither images"), "{refused}");
    let allowed = patch("tolerations/0/tolerationSeconds", "12345")?;
    ensure!(
        allowed.contains("12345") && !allowed.contains("Failure"),
        "{allowed}"
    );
    Ok(())
}

/// A rollout on another node waits until the first pod has ended.
pub fn write_on_one_node_at_a_time(users: &Users<'_>) -> Result<()> {
    let first = users.runs("app=shop", "")?;
    users.node.kubectl(&format!("cordon {first}"))?;
    users.node.kubectl("rollout restart deployment shop")?;
    let waited = users.until("get events", |all| all.contains("Multi-Attach"));
    users.node.kubectl(&format!("uncordon {first}"))?;
    waited?;
    let mounts = "grep -c 'kubernetes.io~csi.* ext4 ' /proc/mounts || true";
    for node in users.world.nodes() {
        let wanted = if node.name() == first { "1\n" } else { "0\n" };
        ensure!(node.sh(mounts)? == wanted, "mounts on {}", node.name());
    }
    Ok(())
}

pub fn delete(users: &Users<'_>) -> Result<()> {
    users
        .node
        .kubectl("delete deployment/shop pvc/shop --wait=false")?;
    users
        .node
        .kubectl("delete pods -l app=shop --grace-period=1 --wait=false")
        .map(drop)
}

pub fn keep_the_files_of_a_deleted_claim(users: &Users<'_>, checkout: &Checkout<'_>) -> Result<()> {
    users.until("get pv -o name", |all| !all.contains("pvc-"))?;
    let kept = users
        .node
        .sh("debugfs -R 'cat index.html' /srv/arcus-disks/deleted-claims/20*/default_shop_*")?;
    ensure!(kept == "shop\n", "{kept}");
    let verified = checkout.run(&["verify"], SOON)?.code(0)?;
    verified
        .says("/srv/arcus-disks/deleted-claims has the files")
        .map(drop)
}

/// The real `promtool` accepts the metrics and the rules, and each metric that a rule uses exists.
pub fn are_watched(world: &World, users: &Users<'_>) -> Result<()> {
    let folder = root().join("host/agent");
    let metrics = users
        .node
        .sh("systemctl start arcus-backup && curl -sf http://127.0.0.1:9471/metrics http://127.0.0.1:9472/metrics")?;
    let rules = std::fs::read_to_string(folder.join("alerts.yaml"))?;
    let words = rules.split(|c: char| !(c.is_ascii_alphanumeric() || c == '_'));
    // These have a value only for a broken or full volume, as in `storage::disks`.
    let words = words.filter(|word| !word.starts_with("arcus_volume_"));
    for name in words.filter(|word| word.starts_with("arcus_")) {
        ensure!(
            metrics.contains(&format!("\n{name}{{")) || metrics.contains(&format!("\n{name} ")),
            "no {name} in:\n{metrics}"
        );
    }
    let file = world.dir().join("metrics");
    std::fs::write(&file, metrics)?;
    for words in [
        "check metrics",
        "check rules alerts.yaml",
        "test rules alerts.test.yaml",
    ] {
        let mut promtool = Command::new("sh");
        promtool.args(["-c", &format!("exec \"$0\" {words} <\"$1\"")]);
        promtool
            .arg(world.promtool()?)
            .arg(&file)
            .current_dir(&folder);
        Running::start(format!("promtool {words}"), &mut promtool)?
            .end(SOON)?
            .code(0)?;
    }
    Ok(())
}
