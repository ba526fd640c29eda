//! The page on Let's Encrypt, with the real cert-manager and Pebble.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use arcus_lab::Folder;

use super::{FILE, LIMIT, NEW, Site, protection};

const PAGE: &str = include_str!("../../../../docs/tasks/lets-encrypt.md");
const VERSION: &str = "v1.21.1";
const PARTS: [&str; 5] = [
    "acmesolver",
    "cainjector",
    "controller",
    "startupapicheck",
    "webhook",
];

/// Fails if the folder lacks the chart, or one of its images.
pub fn chart(folder: &Folder) -> Result<PathBuf> {
    folder
        .require_images(PARTS.map(|it| format!("quay.io/jetstack/cert-manager-{it}:{VERSION}")))?;
    folder.file(&format!("charts/cert-manager-{VERSION}.tgz"))
}

pub fn are_issued(site: &Site<'_>, chart: &Path) -> Result<()> {
    let (checkout, node) = (&site.checkout, &site.users.node);
    let blocks = Vec::from_iter(PAGE.split("```").skip(1).step_by(2));
    let block = |at: usize| Some(blocks.get(at)?.split_once('\n')?.1);
    let [addons, issuer, command] = [0, 1, 2].map(|at| block(at).context("the page has changed"));
    // The lab has neither the internet nor a name server.
    let hosts =
        "hostAliases: [{ ip: 10.99.0.100, hostnames: [traefik.acme.test, nginx.acme.test] }]";
    let source =
        format!("cert-manager\n    repository: https://charts.jetstack.io\n    version: {VERSION}");
    checkout.write(&format!("{FILE}{NEW}{}", addons?))?;
    checkout.replace(&source, "cert-manager.tgz")?;
    checkout.replace("values: {", &format!("values: {{ {hosts},"))?;
    fs::copy(chart, checkout.folder().join("cert-manager.tgz"))?;
    let issuer = issuer?.replace(
        "acme-v02.api.letsencrypt.org/directory",
        "pebble.default:14000/dir\n    skipTLSVerify: true",
    );
    fs::write(checkout.folder().join("issuer.yaml"), issuer)?;
    checkout.applied(&[], LIMIT)?;

    let command = command?.trim().trim_start_matches("kubectl ");
    for class in ["traefik", "nginx"] {
        let words = (command.replace("shop.example.com", &format!("{class}.acme.test")))
            .replace("shop:80", "front:8080")
            .replace("shop", &format!("acme-{class}"));
        node.kubectl(&format!("{words} --class {class}"))?;
    }
    // Neither the redirect nor a password keeps the server from its challenge.
    let notes = protection::PASSWORD.split(';');
    let notes = String::from_iter(notes.map(|it| format!(" nginx.ingress.kubernetes.io/{it}")));
    node.kubectl(&format!("annotate ingress acme-nginx{notes}"))?;
    let wait = "wait --for condition=Ready certificate acme-traefik-tls acme-nginx-tls";
    site.users.until(wait, |_| true)?;
    for class in ["traefik", "nginx"] {
        let words = format!("-v -u eva:secret https://{class}.acme.test/");
        site.gets(&words, "issuer: CN=Pebble Intermediate|front got")?;
        site.gets(&format!("http://{class}.acme.test/"), "Location: https:")?;
    }

    // What cainjector has written is no edit.
    let webhook = "validatingwebhookconfiguration cert-manager-webhook";
    let bundle = format!("get {webhook} -o jsonpath={{.webhooks[0].clientConfig.caBundle}}");
    let injected = node.kubectl(&bundle)?;
    ensure!(!injected.is_empty());
    checkout.verified(LIMIT)?;
    let edit = r#"[{"op":"replace","path":"/webhooks/0/timeoutSeconds","value":7}]"#;
    node.kubectl(&format!("patch {webhook} --type json --patch '{edit}'"))?;
    (checkout.run(&["plan", "--detailed-exitcode"], LIMIT)?)
        .code(2)?
        .says("timeoutSeconds")?;
    checkout.converged(&[], LIMIT)?;
    ensure!(node.kubectl(&bundle)? == injected);
    Ok(())
}
