//! Compares Arcus with plain Helm on public charts. Their values start no pod, so the lab needs none of their images.

use std::fs;

use anyhow::{Result, ensure};
use arcus_lab::{Folder, Node};
use arcus_tests::{Checkout, offline, stage};

use super::{FILE, LIMIT};

const HELM: &str = "/var/lib/arcus-addons/helm --kubeconfig /etc/kubernetes/admin.conf";
/// Name, version and values. Helm reads `yes` and `no` as booleans.
const CHARTS: [(&str, &str, &str); 3] = [
    (
        "cert-manager",
        "v1.21.1",
        "{ replicaCount: 0, crds: { enabled: yes }, webhook: { replicaCount: 0 }, cainjector: { replicaCount: 0 }, startupapicheck: { enabled: no } }",
    ),
    (
        "traefik",
        "41.3.0",
        "{ fullnameOverride: public, deployment: { replicas: 0 }, service: { enabled: no } }",
    ),
    (
        "metrics-server",
        "3.13.1",
        "{ replicas: 0, apiService: { create: no } }",
    ),
];

#[test]
#[ignore = "needs root and time: cargo xtask test --long real-charts"]
fn public_charts_have_the_objects_and_images_that_helm_gives_them() -> Result<()> {
    let folder = Folder::from_env()?;
    let files = CHARTS
        .iter()
        .map(|(name, version, _)| folder.file(&format!("charts/{name}-{version}.tgz")));
    let files = files.collect::<Result<Vec<_>>>()?;
    let world = super::world()?;
    let mut text = FILE
        .split_inclusive("addons:\n")
        .next()
        .unwrap_or_default()
        .to_owned();
    for (name, ..) in CHARTS {
        text += &format!(
            "  - {{ name: {name}, namespace: {name}, chart: {name}.tgz, values-files: [{name}.yaml] }}\n"
        );
    }
    let checkout = Checkout::from_text(&world, &text)?;
    let site = checkout.folder();
    fs::copy(world.helm()?, site.join("helm"))?;
    for ((name, _, values), file) in CHARTS.iter().zip(files) {
        fs::copy(file, site.join(format!("{name}.tgz")))?;
        fs::write(site.join(format!("{name}.yaml")), values)?;
    }
    // It stops at the first image that the lab lacks, and lists the others.
    let create = "./arcus bundle create --artifact helm=helm; touch cluster.bundle";
    let listed = offline::bundle(&world.node("online")?, &checkout, create)?;
    fs::remove_file(site.join("cluster.bundle"))?;
    stage("install", || {
        checkout.converged(&["--artifact", "helm=helm"], LIMIT)
    })?;
    for (name, _, values) in CHARTS {
        stage(name, || compare(&world.node("k1")?, name, values, &listed))?;
    }
    checkout.replace(
        "[traefik.yaml]",
        "[traefik.yaml], values: { ingressClass: { isDefaultClass: false } }",
    )?;
    checkout
        .run(&["apply", "--yes"], LIMIT)?
        .code(0)?
        .says("traefik: changes IngressClass public\n")?;
    drop(checkout);
    world.stop()
}

/// `listed`: the output of `arcus bundle create`.
fn compare(node: &Node<'_>, name: &str, values: &str, listed: &str) -> Result<()> {
    let chart = format!("/var/lib/arcus-addons/releases/{name}/addon-{name}.tgz");
    let plain = node.sh(&format!("echo '{values}' | {HELM} -n {name} template {name} {chart} --values - --no-hooks --skip-crds --dry-run=server"))?;
    let installed = node.sh(&format!("{HELM} -n {name} get manifest {name}"))?;
    ensure!(
        plain.trim() == installed.trim(),
        "Helm:\n{plain}\nArcus:\n{installed}"
    );

    let definitions = node.sh(&format!("{HELM} show crds {chart}"))?;
    let live = node.kubectl("get crd -o name")?;
    for own in definitions
        .lines()
        .filter_map(|it| it.strip_prefix("  name: "))
    {
        ensure!(live.contains(own), "the CRD {own} is missing");
    }

    let is_image = |word: &&str| {
        ["quay.io/", "docker.io/", "registry.k8s.io/"]
            .iter()
            .any(|it| word.starts_with(it))
    };
    let images = Vec::from_iter(plain.split([' ', '\n', '"', '=']).filter(is_image));
    ensure!(
        !images.is_empty() && images.iter().all(|it| listed.contains(it)),
        "{images:?}\n{listed}"
    );
    Ok(())
}
