//! Records what the last release stores with Kubernetes: add-ons, a disk, a backup and a fence.

use std::fs;

use anyhow::{Context, Result};
use arcus_lab::claim::Claim;
use arcus_lab::releases;
use arcus_lab::users::Users;
use arcus_lab::{Node, backups, wait_until};
use arcus_tests::Checkout;
use serde_json::Value;

use super::{LAST, LIMIT, fixtures, record};
use crate::storage::promises;

const DUMPS: &str = "
apiVersion: v1
kind: Pod
metadata: { name: note, labels: { app: note }, annotations: { arcus/backup-dump: echo in a dump } }
spec: { nodeName: k2, containers: [{ name: idle, image: busybox, command: [sleep, infinity] }] }
";
const MARKS: &str = "get secrets -l owner=helm -o 'go-template={{range .items}}{{.metadata.namespace}}/\
    {{with .metadata.labels}}{{.name}} {{.version}} {{.status}} {{.arcus}}{{end}}{{\"\\n\"}}{{end}}'";
const SUMS: &str = "for it in etcd.db ca.crt ca.key version; do \
    path=$(arcus-backup restic ls --tag kubernetes latest | grep \"/$it$\" | grep -v /etcd/); \
    arcus-backup restic dump --tag kubernetes latest $path | sha256sum | sed s/-/$it/; done";

pub fn all() -> Result<()> {
    let world = promises::lab(&[])?;
    let mut checkout = Checkout::new(&world, &fixtures(LAST).join("examples/kubernetes.yaml"))?
        .with_artifact("helm", &world.helm()?);
    checkout.use_binary(releases::binary(LAST));
    backups::start_server(&world)?;
    add_addons(&checkout)?;
    checkout.write(&(checkout.text()? + backups::SECTION))?;
    let word = backups::secret(&world, "word", "xxxxxxxx")?;
    checkout.applied(&[&backups::password(&world)?, &word], LIMIT)?;

    let (users, first) = (Users::on(&world, "k2")?, world.node("k1")?);
    record::text("addons/releases", &users.node.kubectl(MARKS)?)?;
    let addons = "arcus-addons/releases arcus-addons/secrets";
    copy(&first, addons, "addons")?;

    let note =
        |place| format!("echo in a {place} >note; chown 70:71 note; chmod 640 note; sync note");
    Claim::disk(&users, "note-disk", "32Mi")?.sh(&note("disk"))?;
    Claim::folder(&users, "note-folder", "32Mi")?.sh(&note("folder"))?;
    users.apply(DUMPS)?;
    users.runs("app=note", "")?;
    first.sh("arcus-backup now && arcus-backup check")?;
    record::text("backup/kubernetes.sha256", &first.sh(SUMS)?)?;
    let settings = "arcus-backup/wanted/settings arcus-backup/notes/working/settings";
    copy(&first, settings, "backup")?;
    let repository = "-C /srv/backup --transform s/^one/backups/ one";
    pack(&world.node("backups")?, repository, "backup/repository.tar")?;
    for name in ["shared", "arcus-disks"] {
        let words = format!("-z --sparse -C /srv/{name} .");
        pack(&users.node, &words, &format!("disk/{name}.tar.gz"))?;
    }

    first.power_off()?;
    fence(&users)?;
    drop(checkout);
    world.stop()
}

/// The same add-ons as in the release before.
fn add_addons(checkout: &Checkout<'_>) -> Result<()> {
    let before = fixtures(LAST - 1).join("addons");
    for (stored, name) in [
        ("shop/addon-shop.tgz", "shop-1.0.0.tgz"),
        ("shop/values-0.yaml", "shop.yaml"),
        ("notes/manifest.yaml", "notes.yaml"),
    ] {
        let stored = before.join("arcus-addons/releases").join(stored);
        fs::copy(stored, checkout.folder().join(name))?;
    }
    let section = fs::read_to_string(before.join("section.json"))?;
    record::text("addons/section.json", &section)?;
    let section: Value = serde_json::from_str(&section)?;
    checkout.write(&format!("{}addons: {section}\n", checkout.text()?))
}

/// What the agent stores while k1 is fenced.
fn fence(users: &Users<'_>) -> Result<()> {
    let state = users.until("-n arcus-system get configmap state -o json", |it| {
        it.contains(r#"\"phase\":\"fenced\""#)
    })?;
    record::text("agent/state.json", &state)?;
    let fences = || users.node.sh("cat /var/lib/arcus-agent/fences.json");
    wait_until("the fence", LIMIT, || Ok(fences()?.contains("\"fenced\"")))?;
    record::text("agent/fences.json", &fences()?)?;
    let settings = users.node.sh("cat /etc/arcus-agent/config.json")?;
    record::text("agent/config.json", &settings)?;
    let items = |words: &str| -> Result<Value> {
        let list = users.until(&format!("{words} -o json"), |_| true)?;
        Ok(serde_json::from_str::<Value>(&list)?["items"].take())
    };
    let leases = items("-n arcus-system get leases")?;
    record::text("agent/leases.json", &format!("{leases:#}\n"))?;
    let volumes = items("get pv")?;
    let mut volumes = volumes.as_array().into_iter().flatten();
    let disk = volumes.find(|it| it["spec"]["claimRef"]["name"] == "note-disk");
    record::text(
        "agent/volume.json",
        &format!("{:#}\n", disk.context("no disk")?),
    )
}

/// Copies these paths below `/var/lib`.
fn copy(node: &Node<'_>, paths: &str, folder: &str) -> Result<()> {
    let files = node.sh(&format!("cd /var/lib; find {paths} -type f"))?;
    files.lines().try_for_each(|file| {
        fetch(
            node,
            &format!("/var/lib/{file}"),
            &format!("{folder}/{file}"),
        )
    })
}

fn pack(node: &Node<'_>, words: &str, name: &str) -> Result<()> {
    // Status 1: a file has changed, as a mounted disk does.
    node.sh(&format!("tar -cf /root/packed {words} || [ $? = 1 ]"))?;
    fetch(node, "/root/packed", name)
}

fn fetch(node: &Node<'_>, path: &str, name: &str) -> Result<()> {
    let target = fixtures(LAST).join(name);
    fs::create_dir_all(target.parent().context("no folder")?)?;
    Ok(fs::write(target, fs::read(node.path(path)?)?)?)
}
