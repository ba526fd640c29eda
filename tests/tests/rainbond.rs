//! Rainbond 6 on three bare machines, with a stand-in for its chart: every node reaches its image registry, also after
//! somebody has added wrong lines to `/etc/hosts`. The password of the registry is a secret, and can be replaced.
//! Its database and its registry survive the loss of their machine.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{KUBECTL, World, nodes_of, rainbond_chart, wait_until};
use arcus_tests::{Checkout, Scenes, registry_is_at, root};
use uuid::Uuid;

/// Longest time for an apply, on a busy machine.
const APPLY: Duration = Duration::from_secs(900);
/// Longest time for other commands.
const SOON: Duration = Duration::from_secs(180);
/// Longest outage after the loss of a machine.
const RECOVERY: Duration = Duration::from_secs(60);
const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 100);
/// An image of the lab's registry that no node has, because the cluster runs another version.
const IMAGE: &str = "kube-scheduler";

/// The roles of each node of the example.
const ALL_ROLES: &str = "control-plane, worker, gateway, build, storage";

/// Installs Rainbond, and plays further scenes. `roles`: those of the second and third node.
fn with_rainbond(roles: &str, play: impl FnOnce(&Rainbond<'_>, &mut Scenes)) {
    let file = root().join("examples/rainbond-6/cluster.yaml");
    let nodes = nodes_of(&file).expect("the example");
    let world = arcus_tests::bare(&nodes, |options| options).expect("a lab");
    let chart = rainbond_chart(world.dir()).expect("the chart");
    let rainbond = Rainbond {
        checkout: Checkout::new(&world, &file)
            .expect("a checkout")
            .with_artifact("helm", &world.helm().expect("Helm"))
            .with_artifact("rainbond-chart", &chart),
        world: &world,
    };
    for node in &nodes[1..] {
        let line = |roles| format!("{}, roles: [{roles}]", node.address);
        let changed = rainbond.checkout.replace(&line(ALL_ROLES), &line(roles));
        changed.expect("the cluster file");
    }
    let mut scenes = Scenes::default();
    scenes.play("apply and verify", || {
        let applied = rainbond.checkout.run(&["apply", "--yes"], APPLY)?;
        applied.code(0)?.looks_healthy()?;
        rainbond.checkout.nothing_is_left("applied", SOON)?;
        registry_is_at(&world.nodes(), ADDRESS)
    });
    play(&rainbond, &mut scenes);
    scenes.end();
    world.stop().expect("the end of the lab");
}

/// With one control plane, because each further one takes a minute.
#[test]
#[ignore = "cargo xtask test --long"]
fn rainbond_6_keeps_its_registry_on_every_node() {
    with_rainbond("worker, storage", |rainbond, scenes| {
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
    });
}

#[test]
#[ignore = "cargo xtask test --long"]
fn rainbond_6_gets_a_new_password_and_survives_the_loss_of_a_machine() {
    with_rainbond(ALL_ROLES, |rainbond, scenes| {
        scenes.play(
            "a derived password stays until a setting replaces it",
            || {
                rainbond.push()?;
                rainbond.is_rotated()?;
                rainbond.pull()
            },
        );
        for component in ["rbd-db", "rbd-hub"] {
            scenes.play(&format!("the machine of {component} loses power"), || {
                rainbond.recovers(component)
            });
        }
    });
}

struct Rainbond<'w> {
    checkout: Checkout<'w>,
    world: &'w World,
}

impl Rainbond<'_> {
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
        plan.never_says(&password)?
            .never_says("rainbond.derived-password")
            .map(drop)
    }

    /// Gives the cluster the derived password and no stored one, as release 2 did. Then replaces it.
    fn is_rotated(&self) -> Result<()> {
        let (first, derived, original) = (self.password()?, self.derived()?, self.checkout.text()?);
        let choose = |origin: &str| {
            let setting = format!("  use: rainbond\n  rainbond: {{ hub-password: {origin} }}\n");
            self.checkout.write(&original)?;
            self.checkout.replace("  use: rainbond\n", &setting)?;
            self.checkout.converged(&[], APPLY)
        };
        choose("derived")?;
        for node in self.world.nodes() {
            node.sh("rm /var/lib/arcus/*/secrets/platform-rainbond.hub-password")?;
        }
        self.checkout.write(&original)?;
        let plan = self.checkout.run(&["-o", "json", "plan"], SOON)?.code(0)?;
        plan.says("rainbond.derived-password")?;
        let (steps, _) = self.checkout.planned(SOON)?;
        ensure!(
            !steps.iter().any(|step| step.contains("of kubernetes-")),
            "the nodes would get another login: {steps:?}"
        );
        self.checkout.converged(&[], APPLY)?;
        ensure!(self.password()? == derived, "the password has changed");
        ensure!(
            self.login(&derived)? == "200",
            "the derived password is refused"
        );
        choose("generated")?;
        ensure!(self.password()? != first, "the password is the first one");
        self.is_generated()
    }

    /// The database answers again with its data, and the registry with its image.
    fn recovers(&self, component: &str) -> Result<()> {
        let (password, database) = (
            self.password()?,
            self.field("service rbd-db", ".spec.clusterIP")?,
        );
        let victim = Users::on(self.world, "k1")?.runs(&format!("name={component}"), "")?;
        let (users, victim) = (
            Users::beside(self.world, &victim)?,
            self.world.node(&victim)?,
        );
        let curl = "curl --silent --fail --insecure --noproxy '*' --max-time 2";
        let both = format!(
            "{curl} http://{database}:3306 && \
             {curl} --user 'admin:{password}' https://goodrain.me/v2/test/{IMAGE}/tags/list"
        );
        let before = users.node.sh(&both)?;
        let fault = Instant::now();
        victim.power_off()?;
        let took = wait_until("the database and the registry", SOON, || {
            Ok(users.node.sh(&both).is_ok_and(|now| now == before))
        })
        .map(|_| fault.elapsed());
        victim.power_on()?;
        let took = took?;
        eprintln!("          both answer after {:.0} s", took.as_secs_f32());
        users.all_have_rejoined()?;
        self.checkout.run(&["verify"], APPLY)?.code(0)?;
        let events = "get events -A --sort-by .metadata.creationTimestamp \
            -o custom-columns=AT:.metadata.creationTimestamp,OF:.involvedObject.name,WHAT:.message";
        ensure!(
            took < RECOVERY,
            "it took {took:?}:\n{}",
            users.node.kubectl(events)?
        );
        Ok(())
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

    /// Copies an image to Rainbond's registry, from the first node.
    fn push(&self) -> Result<()> {
        let login = "{.spec.imageHub.username}:{.spec.imageHub.password}";
        let (from, to) = (
            format!("registry.k8s.io/{IMAGE}:v1.33.4"),
            format!("goodrain.me/test/{IMAGE}:1"),
        );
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
