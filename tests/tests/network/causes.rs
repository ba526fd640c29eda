//! `verify` names a bad certificate of an Ingress, and the node that loses packets.

use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::{KUBECTL, World, wait_until};
use arcus_tests::{Checkout, Scenes};

const LIMIT: Duration = Duration::from_secs(180);

/// For a running cluster of examples/kubernetes.
pub fn scenes(world: &World, checkout: &Checkout<'_>, scenes: &mut Scenes) {
    scenes.play("verify names bad certificates of Ingresses", || {
        certificates(world, checkout)
    });
    scenes.play("verify names the node that loses packets", || {
        packet_loss(world, checkout)
    });
}

fn certificates(world: &World, checkout: &Checkout<'_>) -> Result<()> {
    let node = world.node("k1")?;
    node.sh(&format!(
        r#"set -e; cd "$(mktemp -d)"
        k() {{ {KUBECTL} --namespace tls "$@"; }}
        secret() {{
          openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -subj /O=test -addext subjectAltName=DNS:$2 -out request
          openssl x509 -req -in request -key key -copy_extensions copy -days $3 -out certificate
          k create secret tls $1 --cert certificate --key key
        }}
        k create namespace tls
        k create service clusterip web --tcp 80
        secret old old.test -1; secret soon soon.test 10; secret wrong other.test 90; secret good good.test 90
        for it in old soon wrong lost good; do k create ingress $it --rule $it.test/=web:80,tls=$it; done"#
    ))?;
    let shown = "true | openssl s_client -connect 127.0.0.1:443 -servername good.test 2>&1 || true";
    wait_until("Traefik has the certificates", LIMIT, || {
        Ok(node.sh(shown)?.contains("O = test"))
    })?;
    let verified = checkout.run(&["-o", "json", "verify", "--read-only"], LIMIT);
    node.kubectl("--namespace tls delete ingresses --all")?;
    node.kubectl("delete namespace tls --wait=false")?;
    let expected = [
        "\"tls/old: the certificate for old.test expired 1 day ago",
        "tls/lost: there is no Secret `lost` for lost.test",
        "tls/wrong: the Secret `wrong` has no certificate for wrong.test, or a wrong key",
        "tls/soon: the certificate for soon.test expires in 9 days\"",
    ];
    verified?.code(0)?.says(&expected.join("; ")).map(drop)
}

fn packet_loss(world: &World, checkout: &Checkout<'_>) -> Result<()> {
    let node = world.node("k2")?;
    let rule = "PREROUTING ! -i lo -m statistic --mode nth --every 10 --packet 0 -j DROP";
    node.sh(&format!("iptables -w -t mangle -I {rule}"))?;
    let verified = checkout.run(&["-o", "json", "verify", "--read-only", "--no-wait"], LIMIT);
    node.sh(&format!("iptables -w -t mangle -D {rule}"))?;
    let said = verified?.stdout;
    ensure!(!said.contains("check that firewalls"), "{said}");
    let is_named = |node| said.contains(&format!("{node} loses about"));
    ensure!(
        ["k1", "k2", "k3"].map(is_named) == [false, true, false],
        "{said}"
    );
    Ok(())
}
