//! What an operator asks of the backup: one file, a copy of a PVC, a namespace, and the list of volumes.

use std::fs;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::maintenance::APPLY;
use crate::life::cluster::Cluster;

const BLOG: &str = include_str!("../../../cases/blog.yaml");
const DEFINITION: &str = "{ apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: { name: themes.blog.example },
  spec: { group: blog.example, scope: Namespaced, names: { plural: themes, kind: Theme },
    versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } } }] } }";
const THEME: &str = "{ apiVersion: blog.example/v1, kind: Theme, metadata: { name: dark, namespace: blog }, spec: { size: 9007199254740993 } }";
const WRITE: &str = "echo one >/data/posts; chown 7:8 /data; chmod 2750 /data; mkdir /uploads/a; echo logo >/uploads/a/图.png
    ln -s /etc/passwd /uploads/a/out; ln -s 图.png /uploads/a/in; mkfifo /uploads/a/pipe; sync";
const READ: &str =
    "cat /data/starts /data/posts /uploads/a/in; stat -c %u:%g:%a /data; echo $PASSWORD";
const FILES: &str = "first start\none\nlogo\n7:8:2750\nword";
const DELETE_COPIES: &str = "volumes --delete-copies --yes --accept data-loss:deleted-claims";

fn json(cluster: &Cluster<'_>, line: &str) -> Result<Value> {
    Ok(serde_json::from_str(
        &cluster.arcus(&format!("{line} -o json"))?.stdout,
    )?)
}

/// Returns the id.
pub fn backup(cluster: &Cluster<'_>, options: &str) -> Result<String> {
    let saved = json(cluster, &format!("backup{options}"))?;
    Ok(saved["backup"]
        .as_str()
        .with_context(|| saved.to_string())?
        .into())
}

fn in_pod(cluster: &Cluster<'_>, namespace: &str, line: &str) -> Result<String> {
    let users = cluster.users()?;
    users.until(&format!("-n {namespace} exec db-0 -- true"), |_| true)?;
    Ok(cluster
        .kubectl(&format!("-n {namespace} exec db-0 -- sh -ec '{line}'"))?
        .trim()
        .into())
}

fn has_files(cluster: &Cluster<'_>, namespace: &str) -> Result<()> {
    let found = in_pod(cluster, namespace, READ)?;
    ensure!(found == FILES, "{namespace} has {found:?}");
    Ok(())
}

fn delete(cluster: &Cluster<'_>, namespace: &str) -> Result<()> {
    let users = cluster.users()?;
    cluster.kubectl(&format!("delete namespace {namespace} --wait=false"))?;
    users.until("get namespaces -o name", |it| {
        !it.lines().any(|it| it == format!("namespace/{namespace}"))
    })?;
    users
        .until("get pv", |it| !it.contains(&format!(" {namespace}/")))
        .map(drop)
}

pub fn namespace(cluster: &Cluster<'_>) -> Result<()> {
    let users = cluster.users()?;
    users.apply(DEFINITION).and_then(|()| users.apply(BLOG))?;
    users.apply(THEME)?;
    cluster.kubectl(
        r#"-n blog patch serviceaccount default -p '{"imagePullSecrets":[{"name":"pull"}]}'"#,
    )?;
    in_pod(cluster, "blog", WRITE)?;
    let id = backup(cluster, " --namespace blog --keep 30d")?;
    cluster
        .arcus("restore --list")?
        .says("only blog is new; kept until ")?;
    refusals(cluster, &id)?;
    one_folder(cluster)?;

    cluster
        .arcus("restore --yes --namespace blog --into staging")?
        .says("Ingress.networking.k8s.io/blog")?;
    let copied = cluster.kubectl(
        "-n staging get pods,ingresses,rolebindings,themes,statefulsets,cronjobs,services \
        -o jsonpath='{range .items[*]}{.kind}:{.spec.replicas}{.spec.suspend}{.spec.type} {end}'",
    )?;
    ensure!(
        copied.trim() == "StatefulSet:0 CronJob:true Service:ClusterIP",
        "{copied}"
    );
    in_pod(cluster, "blog", "echo two >/data/posts; sync")?;
    backup(cluster, " --claim blog/data-db-0")?;
    cluster.arcus("restore --yes --claim blog/data-db-0 --into staging/data-db-0")?;
    cluster.kubectl("-n staging scale statefulset db --replicas=1")?;
    ensure!(in_pod(cluster, "staging", "cat /data/posts")? == "two");
    delete(cluster, "staging")?;

    delete(cluster, "blog")?;
    backup(cluster, "")?;
    cluster.kill_at(
        &format!("restore --yes --namespace blog --from {id}"),
        "create 11 objects",
    )?;
    cluster.arcus(&format!("restore --yes --namespace blog --from {id}"))?;
    has_files(cluster, "blog")?;
    let objects = cluster.kubectl("-n blog get theme/dark service/db ingress/blog rolebinding/editors namespace/blog \
        -o jsonpath='{range .items[*]}{.spec.size}{.spec.ports[0].nodePort}{.metadata.labels.team} {end}'")?;
    ensure!(
        objects.trim() == "9007199254740993 30880   web",
        "{objects}"
    );
    let pull = "-n blog get serviceaccount default -o jsonpath={.imagePullSecrets[0].name}";
    ensure!(cluster.kubectl(pull)? == "pull");
    in_pod(cluster, "blog", "echo three >/data/posts")?;
    cluster.kubectl("-n blog delete cronjob mail")?;
    (cluster.arcus("restore --yes --namespace blog")?).says("PersistentVolumeClaim/data-db-0")?;
    cluster.kubectl("-n blog get cronjob mail")?;
    ensure!(in_pod(cluster, "blog", "cat /data/posts")? == "three");
    inventory(cluster)?;
    delete(cluster, "blog")?;
    cluster.kubectl("delete crd themes.blog.example")?;
    cluster.arcus(DELETE_COPIES).map(drop)
}

/// None of them changes anything.
fn refusals(cluster: &Cluster<'_>, id: &str) -> Result<()> {
    let labels = "mkdir -p /var/lib/arcus-paas && echo kubernetes.io/metadata.name=team >/var/lib/arcus-paas/namespaces";
    for plane in cluster.planes()? {
        plane.machine.sh(labels)?;
    }
    for (line, reason) in [
        (
            "restore --yes --namespace blog --into team",
            "the namespace team belongs to paas",
        ),
        ("backup --claim blog/other", "there is no PVC blog/other"),
        ("restore --yes --namespace other", "backup.no-namespace"),
        (
            "restore --yes --namespace kube-system",
            "backup.protected-namespace",
        ),
        (
            "restore --yes --claim blog/other --into blog/new",
            "has no volume of this PVC",
        ),
        (
            "restore --yes --claim blog/uploads --into blog/data-db-0",
            "scale statefulset db",
        ),
        (
            &format!("restore --claim blog/uploads --from {id} --path b --out files"),
            "backup.no-path",
        ),
    ] {
        cluster.try_arcus(line)?.code(3)?.says(reason)?;
    }
    for plane in cluster.planes()? {
        plane.machine.sh("rm -r /var/lib/arcus-paas")?;
    }
    Ok(())
}

fn one_folder(cluster: &Cluster<'_>) -> Result<()> {
    let out = tempfile::tempdir_in(cluster.checkout.folder())?;
    let line = |path: &str| format!("restore --claim blog/{path} --out {}", out.path().display());
    let result = json(cluster, &line("uploads --path /a/"))?;
    ensure!(result["left_out"][0] == "out -> /etc/passwd", "{result}");
    ensure!(fs::read_to_string(out.path().join("a/in"))? == "logo\n");
    cluster
        .try_arcus(&line("uploads --path a"))?
        .says("restore.out-exists")?;
    cluster.arcus(&line("data-db-0 --path posts"))?;
    ensure!(fs::read_to_string(out.path().join("posts"))? == "one\n");
    cluster
        .users()?
        .node
        .sh("[ ! -e /srv/shared/.arcus-restore ]")
        .map(drop)
}

fn inventory(cluster: &Cluster<'_>) -> Result<()> {
    let listed = json(cluster, "volumes")?;
    let find = |key: &str, claim: &str| {
        let mut all = listed[key].as_array().into_iter().flatten();
        all.find(|it| it["claim"] == claim)
            .with_context(|| listed.to_string())
    };
    let (disk, copy) = (
        find("volumes", "default/disk")?,
        find("copies", "blog/uploads")?,
    );
    ensure!(
        disk["kind"] == "disk" && disk["used_bytes"].as_u64() > Some(1 << 20),
        "{disk}"
    );
    ensure!(
        disk["size"].is_string() && disk["nodes"][0].is_string() && disk["last_backup"].is_string(),
        "{disk}"
    );
    ensure!(
        copy["kind"] == "folder" && copy["used_bytes"].is_u64(),
        "{copy}"
    );
    let path = copy["path"].as_str().unwrap_or_default();
    let line = format!("volumes --yes --delete-copies {path}");
    cluster
        .try_arcus(&line)?
        .says("--accept data-loss:deleted-claims")?;
    cluster.arcus("volumes")?.says(path)?;
    cluster.arcus(&format!("{line} --accept data-loss:deleted-claims"))?;
    cluster
        .arcus("volumes")?
        .never_says(path)?
        .says("staging/uploads")
        .map(drop)
}

/// After its namespace was deleted, an add-on starts empty only with consent.
pub fn addon(cluster: &Cluster<'_>) -> Result<()> {
    let (old, new) = (
        "addons: [",
        "addons: [{ name: blog, namespace: blog, manifest: blog.yaml }, ",
    );
    fs::write(cluster.checkout.folder().join("blog.yaml"), BLOG)?;
    cluster.checkout.replace(old, new)?;
    let apply = format!("{APPLY} --only addons");
    cluster.arcus(&apply)?;
    in_pod(cluster, "blog", WRITE)?;
    delete(cluster, "blog")?;
    for claim in ["blog/data-db-0", "blog/uploads"] {
        let refused = cluster.try_arcus(&apply)?.says("--accept data-loss:blog")?;
        refused.says(&format!("arcus restore --claim {claim} --deleted"))?;
        ensure!(!cluster.kubectl("get namespaces")?.contains("blog"));
        cluster.arcus(&format!("restore --yes --claim {claim} --deleted"))?;
    }
    cluster.arcus(&apply)?;
    has_files(cluster, "blog")?;
    delete(cluster, "blog")?;
    cluster.arcus(&format!("{apply} --accept data-loss:blog"))?;
    ensure!(in_pod(cluster, "blog", "ls /data /uploads | xargs")? == "/data: starts /uploads:");
    cluster.checkout.replace(new, old)?;
    delete(cluster, "blog")?;
    cluster.arcus(DELETE_COPIES)?;
    cluster.arcus(APPLY).map(drop)
}
