//! Charts and manifests of the operator, with the real Helm, on a node that gets everything from a bundle.

mod edits;
mod public;
mod surprises;

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{KUBECTL, NodeSpec, System, World};
use arcus_tests::{Checkout, Running, Scenes, bare, offline, stage};

const LIMIT: Duration = Duration::from_secs(900);
const FILE: &str = "\
cluster: { name: addons, id: 6b2e9d47-0f18-4c3a-8e65-d1a7f3c0b924 }
nodes: [{ name: k1, address: 10.99.0.11, roles: [control-plane, worker, gateway] }]
kubernetes: { use: kubeadm, kubeadm: { version: 1.34.3, mirrors: { _default: ['http://10.99.0.1:5000'] } } }
network: { use: routes }
ingress: { use: traefik, traefik: { image: 'traefik:v3.7.1' } }
preflight: { relax: [cpu, memory, disk-size, os, time-sync, cgroups] }
addons:
  - name: shop
    namespace: shop
    chart: shop
    repository: https://charts.example
    version: 1.0.0
    values: { image: 'lab/mariadb:10.11', Title: first, logins: [<secret:shop-password>] }
    secrets: { login: { password: <secret:shop-password>, user: admin } }
  - { name: notes, manifest: notes.yaml }
";
const PASSWORD: &str = r#"a "b" \n $(c) & {{ d }}: 密码"#;
const CHART: &str = "{ apiVersion: v2, name: shop, version: VERSION, kubeVersion: '>= 1.30', \
    dependencies: [{ name: old, version: 1.0.0, condition: old.enabled }] }";
const TEMPLATE: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: { name: shop }
spec:
  replicas: 1
  selector: { matchLabels: { app: shop } }
  template:
    metadata: { labels: { app: shop } }
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: shop
          image: {{ .Values.image }}
          command: [sleep, infinity]
          readinessProbe: { exec: { command: [test, '!', -e, /tmp/broken] }, periodSeconds: 2, initialDelaySeconds: 8 }
          env:
            - { name: TITLE, value: {{ .Values.Title }}-{{ .Chart.Version }} }
            - { name: LOGIN, value: {{ first .Values.logins | toJson }} }
            - { name: PASSWORD, valueFrom: { secretKeyRef: { name: login, key: password } } }
";
const DEFINITION: &str = "\
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: notes.example.com, labels: { version: VERSION } }
spec:
  group: example.com
  scope: Namespaced
  names: { kind: Note, plural: notes }
  versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object, properties: { text: { type: string } } } } }]
";
/// It needs the definition of the chart before it.
const NOTES: &str = "\u{feff}\
apiVersion: example.com/v1\r\nkind: Note\r\nmetadata: { name: one, namespace: shop }\r\ntext: '{{ no template }}'\r\n";
const MORE: &str = "---\napiVersion: v1\nkind: ConfigMap\nmetadata: { name: more }\n";

/// A node for the cluster, and one that makes its bundle.
fn world() -> Result<World> {
    let node =
        |(name, last)| NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last)).like(System::Kubernetes);
    bare(&[("k1", 11), ("online", 9)].map(node), |options| options)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long offline"]
fn addons_are_installed_from_a_bundle_upgraded_and_repaired() -> Result<()> {
    let world = world()?;
    let site = Site {
        checkout: Checkout::from_text(&world, FILE)?,
        users: Users::on(&world, "k1")?,
        world: &world,
    };
    stage("install from a bundle", || site.is_built())?;
    let mut scenes = Scenes::default();
    scenes.play("killed during an upgrade, without the secret", || {
        site.upgrades()
    });
    scenes.play("`verify` finds damage, and `apply` repairs it", || {
        site.repairs()
    });
    scenes.play("edits are undone, and an autoscaler's stay", || {
        edits::are_undone(&site)
    });
    scenes.play("a release of others needs consent", || site.adopts());
    surprises::scenes(&site, &mut scenes);
    scenes.play("a removed add-on stays", || site.keeps());
    scenes.end();
    drop(site);
    world.stop()
}

struct Site<'w> {
    world: &'w World,
    checkout: Checkout<'w>,
    users: Users<'w>,
}

impl Site<'_> {
    /// Runs the local Helm in the folder `charts` of the lab.
    fn helm(&self, words: &[&str]) -> Result<()> {
        let (mut helm, folder) = (
            Command::new(self.world.helm()?),
            self.world.dir().join("charts"),
        );
        fs::create_dir_all(&folder)?;
        Running::start("helm".into(), helm.args(words).current_dir(folder))?
            .end(LIMIT)?
            .code(0)
            .map(drop)
    }

    /// Packs these files as a chart, into the folder `charts` of the lab.
    fn pack(&self, name: &str, version: &str, files: &[(&str, &str)]) -> Result<()> {
        for (path, text) in files {
            let path = self.world.dir().join(name).join(path);
            fs::create_dir_all(path.with_file_name(""))?;
            fs::write(path, text.replace("VERSION", version))?;
        }
        self.helm(&["package", &format!("../{name}")])
    }

    /// Publishes the chart, with the index that Helm writes. Its disabled subchart has an older CRD.
    fn publish(&self) -> Result<()> {
        let (repository, older) = (
            self.world.dir().join("charts"),
            DEFINITION.replace("VERSION", "older"),
        );
        let files = [
            ("Chart.yaml", CHART),
            ("values.yaml", "old: { enabled: false }"),
            ("templates/shop.yaml", TEMPLATE),
            ("crds/notes.yaml", DEFINITION),
            (
                "charts/old/Chart.yaml",
                "{ apiVersion: v2, name: old, version: 1.0.0 }",
            ),
            ("charts/old/crds/notes.yaml", &older),
        ];
        for version in ["0.9.0", "1.0.0", "1.1.0"] {
            self.pack("shop", version, &files)?;
        }
        self.helm(&["repo", "index", "."])?;
        for name in ["index.yaml", "shop-1.0.0.tgz", "shop-1.1.0.tgz"] {
            self.world.publish(
                &format!("https://charts.example/{name}"),
                fs::read(repository.join(name))?,
            )?;
        }
        Ok(())
    }

    fn is_built(&self) -> Result<()> {
        let folder = self.checkout.folder();
        self.checkout
            .run(&["validate"], LIMIT)?
            .code(3)?
            .says("config.unreadable")?;
        self.publish()?;
        fs::write(folder.join("notes.yaml"), format!("{NOTES}{MORE}"))?;
        fs::copy(self.world.helm()?, folder.join("helm"))?;
        let create = "./arcus bundle create --artifact helm=helm";
        let said = offline::bundle(&self.world.node("online")?, &self.checkout, create)?;
        ensure!(said.contains("lab/mariadb:10.11"), "{said}");
        offline::disconnect(&self.users.node)?;
        let (given, requests) = (["--bundle", "cluster.bundle"], self.world.requested()?);
        let plan = self
            .checkout
            .run(&[&given[..], &["plan"]].concat(), LIMIT)?;
        plan.says("--secret shop-password=prompt")?;
        fs::write(folder.join("password"), PASSWORD)?;
        fs::set_permissions(folder.join("password"), fs::Permissions::from_mode(0o600))?;
        self.checkout.converged(
            &[&given[..], &["--secret", "shop-password=file:password"]].concat(),
            LIMIT,
        )?;
        ensure!(
            self.world.requested()? == requests,
            "Arcus has downloaded something"
        );
        self.runs("first-1.0.0")?;
        self.users
            .until("-n shop get note one -o jsonpath={.text}", |it| {
                it == "{{ no template }}"
            })?;
        self.checkout
            .nothing_is_left("without bundle and secret", LIMIT)
    }

    fn runs(&self, title: &str) -> Result<()> {
        let wanted = format!("{title}\n{PASSWORD}\n{PASSWORD}\n");
        let variables = r#"-n shop exec deployment/shop -- sh -c 'printf "%s\n" "$TITLE" "$LOGIN" "$PASSWORD"'"#;
        self.users.until(variables, |it| it == wanted).map(drop)
    }

    fn upgrades(&self) -> Result<()> {
        self.checkout.replace("version: 1.0.0", "version: 1.1.0")?;
        self.checkout.replace("Title: first", "Title: second")?;
        fs::write(self.checkout.folder().join("notes.yaml"), NOTES)?;
        let running = self.checkout.start(&["apply", "--yes"])?;
        self.users.until(
            "-n shop get secrets -l status=pending-upgrade -o name",
            |it| !it.is_empty(),
        )?;
        running.kill()?;
        self.users.node.sh("pkill -KILL -x helm")?;
        self.checkout.converged(&[], LIMIT)?;
        self.runs("second-1.1.0")?;
        self.users.until("get crd -l version=1.1.0 -o name", |it| {
            it.contains("notes")
        })?;
        ensure!(
            self.users.node.kubectl("get configmap more").is_err(),
            "it is still there"
        );
        Ok(())
    }

    fn repairs(&self) -> Result<()> {
        let helm = format!(
            "/var/lib/arcus-addons/{}",
            KUBECTL.replace("kubectl", "helm")
        );
        for (damage, says) in [
            (
                format!("{KUBECTL} -n shop scale deployment shop --replicas 0"),
                "Deployment shop was edited: spec.replicas",
            ),
            (
                format!("{KUBECTL} -n shop delete deployment shop"),
                "\"shop\" not found",
            ),
            (
                format!("{KUBECTL} -n shop delete secret login"),
                "\"login\" not found",
            ),
            (
                format!("{helm} -n shop rollback shop 1"),
                "another chart or other values",
            ),
        ] {
            self.users.node.sh(&damage)?;
            self.checkout.run(&["verify"], LIMIT)?.code(6)?.says(says)?;
            self.checkout.converged(&[], LIMIT)?;
            self.runs("second-1.1.0")?;
        }
        Ok(())
    }

    fn adopts(&self) -> Result<()> {
        self.users
            .node
            .kubectl("label secrets -l name=notes arcus-")?;
        self.checkout
            .run(&["apply", "--yes"], LIMIT)?
            .says("--accept adopt:notes")?;
        self.checkout.converged(&["--accept", "adopt:notes"], LIMIT)
    }

    fn keeps(&self) -> Result<()> {
        self.checkout
            .replace("  - { name: notes, manifest: notes.yaml }\n", "")?;
        let applied = self.checkout.run(&["apply", "--yes"], LIMIT)?.code(0)?;
        applied.says("--namespace default uninstall notes")?;
        self.users.node.kubectl("-n shop get note one").map(drop)
    }
}
