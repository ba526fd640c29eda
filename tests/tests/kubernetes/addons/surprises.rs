//! Situations in which an add-on could do something else than Helm, or than its plan says.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use arcus_tests::Scenes;

use super::{LIMIT, NOTES, Site};

const APPLY: [&str; 3] = ["apply", "--yes", "--no-verify"];
const DOOR: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: { name: {{ if .Values.guests }}open{{ else }}closed{{ end }} }
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: { name: door, annotations: { ingressclass.kubernetes.io/is-default-class: "{{ .Values.default }}" } }
spec: { controller: example.com/door }
---
apiVersion: batch/v1
kind: Job
metadata: { name: setup, annotations: { helm.sh/hook: post-install } }
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers: [{ name: a, image: 'lab/mariadb:10.11', command: [sh, -c, 'echo guests are {{ .Values.guests }}; ! {{ .Values.guests }}'] }]
"#;

pub fn scenes(site: &Site<'_>, scenes: &mut Scenes) {
    scenes.play("deleting a Namespace needs consent", || namespace(site));
    scenes.play("a downgrade from a registry needs consent", || {
        downgrade(site)
    });
    scenes.play("a failed hook runs again, with a file of values", || {
        hook(site)
    });
    scenes.play("`no` and a second default class are named", || {
        warnings(site)
    });
    scenes.play("a killed rollback of others needs consent", || {
        rollback(site)
    });
}

fn namespace(
    Site {
        checkout, users, ..
    }: &Site<'_>,
) -> Result<()> {
    let manifest = checkout.folder().join("notes.yaml");
    fs::write(
        &manifest,
        format!("{NOTES}---\napiVersion: v1\nkind: Namespace\nmetadata: {{ name: team }}\n"),
    )?;
    checkout
        .run(&APPLY, LIMIT)?
        .code(0)?
        .says("creates Namespace team")?;
    users.node.kubectl("-n team create secret generic theirs")?;
    fs::write(&manifest, NOTES)?;
    checkout
        .run(&APPLY, LIMIT)?
        .code(2)?
        .says("Namespace team")?
        .says("--accept data-loss:notes")?;
    checkout.run(&["plan"], LIMIT)?.says("Namespace team")?;
    users.node.kubectl("-n team get secret theirs")?;
    checkout.applied(&["--accept", "data-loss:notes"], LIMIT)?;
    users
        .until("get namespaces", |it| {
            it.contains("shop") && !it.contains("team")
        })
        .map(drop)
}

/// The lab's web server plays the registry, and checks no login.
fn downgrade(
    site @ Site {
        checkout, world, ..
    }: &Site<'_>,
) -> Result<()> {
    let chart = world.dir().join("charts/shop-0.9.0.tgz");
    let sum = Command::new("sha256sum").arg(&chart).output()?.stdout;
    let digest = format!("sha256:{}", String::from_utf8_lossy(&sum[..64]));
    let manifest = serde_json::json!({ "layers": [{ "mediaType": "application/vnd.cncf.helm.chart.content.v1.tar+gzip", "digest": digest }] });
    let url = "https://charts.example/v2/shop";
    world.publish(&format!("{url}/manifests/0.9.0"), manifest.to_string())?;
    world.publish(&format!("{url}/blobs/{digest}"), fs::read(chart)?)?;
    checkout.replace("https://charts.example", "oci://charts.example")?;
    checkout.replace(
        "version: 1.1.0",
        "version: 0.9.0\n    login: { user: me, password: <secret:charts> }",
    )?;
    checkout
        .run(&["plan"], LIMIT)?
        .says("--secret charts=prompt")?;
    let apply = ["apply", "--yes", "--secret", "charts=file:password"];
    checkout
        .run(&apply, LIMIT)?
        .code(2)?
        .says("from shop 1.1.0 to shop 0.9.0")?;
    checkout.applied(&["--accept", "data-loss:shop"], LIMIT)?;
    site.runs("second-0.9.0")
}

fn hook(
    site @ Site {
        checkout, users, ..
    }: &Site<'_>,
) -> Result<()> {
    let chart = "{ apiVersion: v2, name: door, version: VERSION }";
    site.pack(
        "door",
        "1.0.0",
        &[("Chart.yaml", chart), ("templates/door.yaml", DOOR)],
    )?;
    let folder = checkout.folder();
    fs::copy(
        site.world.dir().join("charts/door-1.0.0.tgz"),
        folder.join("door.tgz"),
    )?;
    let entry = "  - { name: door, chart: door.tgz, values-files: [door.yaml], values: { default: true } }\n";
    checkout.replace("addons:\n", &format!("addons:\n{entry}"))?;
    fs::write(folder.join("door.yaml"), "guests: yes")?;
    checkout
        .run(&APPLY, LIMIT)?
        .code(1)?
        .says("guests are true")?;
    fs::write(folder.join("door.yaml"), "guests: no")?;
    checkout
        .run(&APPLY, LIMIT)?
        .code(0)?
        .says("deletes ConfigMap open")?;
    users.until("logs job/setup", |it| it.contains("guests are false"))?;
    let maps = users.node.kubectl("get configmaps")?;
    ensure!(maps.contains("closed") && !maps.contains("open"), "{maps}");
    Ok(())
}

fn warnings(Site { checkout, .. }: &Site<'_>) -> Result<()> {
    checkout.replace("default: true", "default: no")?;
    checkout
        .run(&["plan"], LIMIT)?
        .code(3)?
        .says("reads `no` in line")?;
    checkout.replace("default: no", "default: true")?;
    let plan = checkout.run(&["plan"], LIMIT)?.code(0)?;
    plan.says("second default ingress class")?;
    checkout.replace("default: true", "default: false")?;
    checkout
        .run(&APPLY, LIMIT)?
        .code(0)?
        .says("changes IngressClass door")
        .map(drop)
}

fn rollback(
    Site {
        checkout, users, ..
    }: &Site<'_>,
) -> Result<()> {
    // The pod of that revision needs longer than this to become ready.
    users.node.sh("! timeout -s KILL 6 /var/lib/arcus-addons/helm --kubeconfig /etc/kubernetes/admin.conf -n shop rollback shop --wait")?;
    checkout
        .run(&APPLY, LIMIT)?
        .code(2)?
        .says("pending-rollback")?
        .says("--accept adopt:shop")?;
    checkout.converged(
        &["--accept", "adopt:shop", "--accept", "data-loss:shop"],
        LIMIT,
    )
}
