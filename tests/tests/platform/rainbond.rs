//! Rainbond 6 on three bare machines, with a stand-in for its chart. A new platform is closed. Every node reaches its image
//! registry, whose password is a secret. `backup/rainbond.rs` also uses these scenes, with the real programs too.

mod closed;
mod gate;
mod losses;
mod passwords;

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{KUBECTL, World, nodes_of, rainbond_chart};
use arcus_tests::{Checkout, Scenes, registry_is_at, root};
use uuid::Uuid;

/// Longest time for an apply, on a busy machine.
const APPLY: Duration = Duration::from_secs(1800);
/// Longest time for other commands.
const SOON: Duration = Duration::from_secs(180);
const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 100);
/// An image of the lab's registry that no node has, because the cluster runs another version.
const IMAGE: &str = "kube-scheduler";

pub const EXAMPLE: &str = "examples/rainbond-6/cluster.yaml";
/// The roles of each node of the example.
const ALL_ROLES: &str = "control-plane, worker, gateway, build, storage";

/// Lets the lab's stand-in for the internet offer Helm and this chart, as their publishers do.
fn publish(world: &World, chart: &Path) -> Result<()> {
    let folder = world.dir().join("published");
    fs::create_dir_all(folder.join("linux-amd64"))?;
    fs::copy(world.helm()?, folder.join("linux-amd64/helm"))?;
    let archive = folder.join("helm.tar.gz");
    let mut tar = Command::new("tar");
    tar.args([
        "--use-compress-program=gzip -1",
        "-cf",
        "helm.tar.gz",
        "linux-amd64",
    ]);
    ensure!(tar.current_dir(&folder).status()?.success(), "tar failed");
    let digest = |file: &Path| -> Result<String> {
        let sum = Command::new("sha256sum").arg(file).output()?.stdout;
        Ok(String::from_utf8(sum)?.chars().take(64).collect())
    };
    let helm = "https://get.helm.sh/helm-v4.2.0-linux-amd64.tar.gz";
    world.publish(helm, fs::read(&archive)?)?;
    world.publish(
        &format!("{helm}.sha256sum"),
        format!("{}  helm.tar.gz\n", digest(&archive)?),
    )?;
    let entry = format!(
        "{{ version: 6.9.3, digest: {}, urls: [rainbond-6.9.3.tgz] }}",
        digest(chart)?
    );
    world.publish(
        "https://chart.rainbond.com/index.yaml",
        format!("entries:\n  rainbond:\n  - {entry}\n"),
    )?;
    world.publish(
        "https://chart.rainbond.com/rainbond-6.9.3.tgz",
        fs::read(chart)?,
    )
}

/// With one control plane, because each further one takes a minute.
#[test]
#[ignore = "needs root and time: cargo xtask test --long rainbond-6"]
fn rainbond_6_keeps_its_registry_on_every_node() -> Result<()> {
    let world = arcus_tests::bare(&nodes_of(&root().join(EXAMPLE))?, |options| options)?;
    let rainbond = Rainbond {
        checkout: Checkout::new(&world, &root().join(EXAMPLE))?,
        world: &world,
    };
    for node in &world.nodes()[1..] {
        let line = |roles| format!("{}, roles: [{roles}]", node.address());
        (rainbond.checkout).replace(&line(ALL_ROLES), &line("worker, storage"))?;
    }
    let mut scenes = Scenes::default();
    scenes.require("apply and verify", || {
        rainbond.installs(&rainbond_chart(world.dir())?, &[])?;
        rainbond.checkout.nothing_is_left("applied", SOON)
    });
    scenes.play("strangers get neither an account nor the routes", || {
        rainbond.is_closed()
    });
    scenes.play("the registry accepts only a generated password", || {
        rainbond.is_generated()
    });
    scenes.play("verify finds a wrong line, and apply corrects it", || {
        rainbond.is_corrected()
    });
    scenes.play("every node downloads an image from the registry", || {
        rainbond.push()?;
        rainbond.pull()
    });
    scenes.play("the passwords of an earlier release are replaced", || {
        rainbond.has_old_passwords(&[])?;
        rainbond.changes_passwords(&[])?;
        rainbond.pull()
    });
    scenes.play(
        "apply sets a password of the database that nobody has",
        || rainbond.replaces_unknown_password(),
    );
    scenes.end();
    drop(rainbond);
    world.stop()
}

pub struct Rainbond<'w> {
    pub checkout: Checkout<'w>,
    pub world: &'w World,
}

impl Rainbond<'_> {
    /// Installs Rainbond from the internet, while a stranger tries to register. Afterwards, there is no internet.
    pub fn installs(&self, chart: &Path, secrets: &[&str]) -> Result<()> {
        publish(self.world, chart)?;
        let words = [&["apply", "--yes"], secrets].concat();
        closed::beside_a_stranger(self.world, || self.checkout.run(&words, APPLY))?
            .code(0)?
            .looks_healthy()?
            .says("http://10.99.0.100:7070, user admin")?;
        self.world.unpublish()?;
        // A further machine is not in the cluster.
        registry_is_at(&self.world.nodes()[..3], ADDRESS)
    }

    /// A field of an object of Rainbond.
    fn field(&self, object: &str, path: &str) -> Result<String> {
        let get = format!("{KUBECTL} -n rbd-system get {object} -o jsonpath='{{{path}}}'");
        Ok(self.world.nodes()[0].sh(&get)?.trim().to_owned())
    }

    /// The password that Rainbond has for its registry.
    fn password(&self) -> Result<String> {
        self.field("rainbondcluster rainbondcluster", ".spec.imageHub.password")
    }

    /// The password that follows from the cluster file.
    fn derived(&self) -> Result<String> {
        let text = self.checkout.text()?;
        let id = text
            .lines()
            .find_map(|line| line.trim().strip_prefix("id: "));
        let id: Uuid = id.context("the cluster file has no id")?.parse()?;
        Ok(Uuid::new_v5(&id, b"goodrain.me").to_string())
    }

    /// The registry's status code for a login with this password.
    fn login(&self, password: &str) -> Result<String> {
        let code = self.world.nodes()[0].sh(&format!(
            "curl --silent --insecure --noproxy '*' --max-time 30 --output /dev/null --write-out '%{{http_code}}' \
             --user 'admin:{password}' https://goodrain.me/v2/"
        ))?;
        Ok(code.trim().to_owned())
    }

    fn is_generated(&self) -> Result<()> {
        let password = self.password()?;
        ensure!(password.len() == 32, "the password has another length");
        ensure!(self.login(&password)? == "200", "the password is refused");
        for known in [self.derived()?.as_str(), "admin1234"] {
            ensure!(self.login(known)? == "401", "{known} is not refused");
        }
        let variable = r#".spec.template.spec.containers[0].env[?(@.name=="DISABLE_LOG")].value"#;
        let is_disabled = self.field("deployment rainbond-operator", variable)? == "true";
        ensure!(is_disabled, "the operator sends reports");
        let plan = self.checkout.run(&["-o", "json", "plan"], SOON)?.code(0)?;
        plan.never_says(&password).map(drop)
    }

    /// Rainbond's operator leaves such a line if the first gateway has changed.
    fn is_corrected(&self) -> Result<()> {
        let nodes = self.world.nodes();
        let (first, last) = (&nodes[0], &nodes[nodes.len() - 1]);
        last.sh(&format!(
            "sed -i '1i {} goodrain.me' /etc/hosts",
            first.address()
        ))?;
        ensure!(
            registry_is_at(&self.world.nodes(), ADDRESS).is_err(),
            "the line has no effect"
        );
        self.checkout
            .run(&["verify", "--no-wait"], SOON)?
            .code(6)?
            .says("goodrain.me")?;
        self.checkout.converged(&[], APPLY)?;
        registry_is_at(&self.world.nodes(), ADDRESS)
    }

    /// Starts an application of the stand-in from this image of BusyBox: a row in its database, and a namespace with a
    /// Deployment and a claim at `/data`. All have this name.
    pub fn create_application(&self, name: &str, image: &str) -> Result<()> {
        let users = Users::on(self.world, "k1")?;
        users.node.kubectl(&format!(
            "-n rbd-system exec deployment/rbd-app-ui -- sh /files/sql.sh \
             \"INSERT INTO region.tenants VALUES (UUID()); INSERT INTO region.tenant_services VALUES ('{name}')\""
        ))?;
        users.apply(
            &include_str!("rainbond/application.yaml")
                .replace("NAME", name)
                .replace("IMAGE", image),
        )?;
        users.runs(&format!("app={name}"), "").map(drop)
    }

    fn push(&self) -> Result<()> {
        self.copy_image(
            &format!("registry.k8s.io/{IMAGE}:v1.33.4"),
            &format!("goodrain.me/test/{IMAGE}:1"),
        )
    }

    /// Copies an image of the lab to Rainbond's registry, from the first node.
    pub fn copy_image(&self, from: &str, to: &str) -> Result<()> {
        let login = "{.spec.imageHub.username}:{.spec.imageHub.password}";
        self.world.nodes()[0]
            .sh(&format!(
                "login=$({KUBECTL} -n rbd-system get rainbondcluster rainbondcluster -o jsonpath='{login}') \
                 && images='ctr --namespace k8s.io images' \
                 && $images pull --hosts-dir /etc/containerd/certs.d {from} > /dev/null \
                 && $images tag {from} {to} \
                 && $images push --skip-verify --user \"$login\" {to} > /dev/null"
            ))
            .map(drop)
    }

    /// Runs a pod with this image on each node.
    fn pull(&self) -> Result<()> {
        let nodes = self.world.nodes();
        for node in &nodes {
            let (name, begun) = (node.name(), Instant::now());
            let pod = format!("{IMAGE}-{name}");
            nodes[0].sh(&format!(
                r#"{KUBECTL} delete pod/{pod} --ignore-not-found || exit
{KUBECTL} apply -f - << 'END'
apiVersion: v1
kind: Pod
metadata: {{ name: {pod} }}
spec:
  nodeName: {name}
  restartPolicy: Never
  containers: [{{ name: pull, image: "goodrain.me/test/{IMAGE}:1", imagePullPolicy: Always, command: [{IMAGE}, --version] }}]
END
{KUBECTL} wait pod/{pod} --for=jsonpath='{{.status.phase}}'=Succeeded --timeout=170s"#
            ))?;
            eprintln!(
                "          {name} has the image after {:.1} s",
                begun.elapsed().as_secs_f32()
            );
        }
        Ok(())
    }
}
