//! What Traefik answers for a pod that is down or busy, its redirect, and its recipe for a proxy.

use anyhow::{Context, Result, ensure};
use arcus_lab::{backups, wait_until};

use super::maintenance::APPLY;
use crate::life::cluster::{Cluster, SOON};

const SETTINGS: &str = "traefik: { image";

pub fn serve(cluster: &Cluster<'_>) -> Result<()> {
    let (client, vip) = (
        cluster.world.node(&backups::machine().name)?,
        cluster.vip()?,
    );
    let curl = format!(
        "curl -sk -m 60 -w '%{{http_code}} %{{redirect_url}}\\n' -H X-Forwarded-For:192.0.2.1 --connect-to ::{vip}:"
    );
    let gets = |url: &str, text: &str| {
        let mut last = String::new();
        let waited = wait_until(text, SOON / 5, || {
            last = client.sh(&format!("{curl} {url} || :"))?;
            Ok(last.contains(text))
        });
        waited.with_context(|| format!("{url}: {last}"))
    };
    cluster
        .users()?
        .apply(include_str!("../../../cases/paths.yaml"))?;
    cluster.kubectl("delete ingress plain secure --ignore-not-found")?;
    cluster.kubectl("create ingress plain --rule 'plain.example/*=paths:8080' --rule 'plain.example/api*=down:8080'")?;
    cluster.kubectl("create ingress secure --rule 'secure.example/*=paths:8080,tls'")?;
    gets("http://secure.example/a", "301 https://secure.example/a")?;
    gets("https://secure.example/", "page\n200")?;
    gets("http://plain.example/", "page\n200")?;
    gets("http://plain.example/api/", "503")?;

    cluster.kubectl("exec paths -- sh -c 'killall -STOP httpd; (sleep 6; killall -CONT httpd) >/dev/null 2>&1 &'")?;
    let answers = client.sh(&format!(
        "for one in $(seq 30); do {curl} http://plain.example/ & done; wait"
    ))?;
    ensure!(answers.matches("200").count() == 30, "{answers}");

    gets("http://plain.example/cgi-bin/from", "from 10.99.0.9\n")?;
    let trusted = ["web", "websecure"]
        .map(|it| format!("--entryPoints.{it}.forwardedHeaders.trustedIPs=10.99.0.9"));
    cluster.checkout.replace(
        SETTINGS,
        &format!("traefik: {{ arguments: {trusted:?}, image"),
    )?;
    cluster
        .arcus(APPLY)?
        .says("restart it on one gateway at a time")?;
    for url in ["http://plain.example", "https://secure.example"] {
        gets(
            &format!("{url}/cgi-bin/from"),
            "from 192.0.2.1, 10.99.0.9\n",
        )?;
    }
    cluster
        .kubectl("delete ingress/plain ingress/secure service/paths service/down pod/paths")
        .map(drop)
}
