//! Rainbond returns from its backup on reinstalled machines, with its users, applications, files and images. Real restic
//! saves it to rclone's REST server.

mod database;

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use arcus_lab::users::{Users, without_agent};
use arcus_lab::{KUBECTL, NodeSpec, System, World, nodes_of, rainbond_chart, wait_until};
use arcus_tests::{Checkout, Ended, Scenes, bare, root};
use serde_json::Value;

use crate::platform::rainbond::{EXAMPLE, Rainbond};
use crate::platform::rainbond_real::{self, Console};

const APPLY: Duration = Duration::from_secs(3600);
const SOON: Duration = Duration::from_secs(600);
const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 100);
const NODES: [&str; 3] = ["k1", "k2", "k3"];
/// Has the repository, and the external database.
const SERVER: &str = "outside";
const BACKUP: &str =
    "backup: { use: restic, restic: { repository: 'rest:http://10.99.0.9:8000/one' } }\n";
const PASSWORD: [&str; 2] = ["--secret", "backup-password=file:password"];
const DATABASE_PASSWORD: [&str; 2] = ["--secret", "database-password=file:database"];
/// The platform in the cluster file, with its own database and with the external one.
const OWN: &str = "  use: rainbond\n";
const EXTERNAL: &str =
    "  use: rainbond\n  rainbond: { database: { host: 10.99.0.9, user: rainbond } }\n";
const IMAGE: &str = "goodrain.me/test/busybox:1";
/// Each transaction adds a row to both databases.
const WRITE: &str =
    "BEGIN; INSERT INTO console.written VALUES (); INSERT INTO region.written VALUES (); COMMIT;";

#[test]
#[ignore = "needs root and time: cargo xtask test --long rainbond-6"]
fn rainbond_returns_from_its_backup_and_survives_the_loss_of_a_machine() -> Result<()> {
    let world = bare(&nodes()?, |options| options)?;
    let chart = rainbond_chart(world.dir())?;
    let (site, mut scenes) = (Site::new(&world, &[])?, Scenes::default());
    let rainbond = &site.rainbond;
    scenes.require("an application runs", || {
        site.installs(&chart, || rainbond.create_application("shop", IMAGE))
    });
    site.moves(&mut scenes);
    scenes.play(
        "the backup is of the time before generated passwords",
        || rainbond.has_old_passwords(&PASSWORD),
    );
    site.returns(&mut scenes);
    scenes.play("the restore has replaced them", || {
        rainbond.has_new_passwords()
    });
    scenes.play("the machine of the database loses power", || {
        rainbond.survives()
    });
    scenes.play("apply moves the second gateway of a node", || {
        rainbond.gateway_is_moved()
    });
    scenes.end();
    drop(site);
    world.stop()
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long real-rainbond"]
fn real_rainbond_returns_from_its_backup_and_survives_three_power_losses() -> Result<()> {
    let (folder, chart) = rainbond_real::folder()?;
    folder.require_images(["registry.k8s.io/etcd:3.6.5-0"])?;
    let world = bare(&nodes()?, |options| options.folder(&folder))?;
    let (site, mut scenes) = (Site::new(&world, &[])?, Scenes::default());
    let (rainbond, mut deployed) = (&site.rainbond, None);
    scenes.require("the administrator deploys an application", || {
        site.installs(&chart, || {
            let console = Console::login(&world, ADDRESS, "admin", &rainbond.admin_password()?)?;
            let team = console.create_team("shop")?;
            let application = console.deploy(&team, "shop", IMAGE)?;
            let page = console.wait_for(&application, SOON)?;
            deployed = Some((console, team, application, page));
            Ok(())
        })
    });
    let (console, team, application, page) = deployed.context("no application")?;
    scenes.play("strangers get neither an account nor the routes", || {
        rainbond.is_closed()
    });
    scenes.play("no other route or port works without a login", || {
        rainbond.has_only_public_routes()?;
        rainbond.has_only_public_ports(IMAGE)
    });
    scenes.play("files, logs and the terminal are for the own team", || {
        rainbond.keeps_teams_apart(&console, &team)
    });
    scenes.play("the passwords of an earlier release are replaced", || {
        rainbond.has_old_passwords(&PASSWORD)?;
        rainbond.changes_passwords(&PASSWORD)
    });
    site.moves(&mut scenes);
    site.returns(&mut scenes);
    // The database moves each time, so the drills take different machines.
    for _ in 0..3 {
        scenes.play("the machine of the database loses power", || {
            rainbond.survives()?;
            ensure!(
                console.wait_for(&application, SOON)? == page,
                "the application has lost its files"
            );
            Ok(())
        });
    }
    scenes.end();
    drop(site);
    world.stop()
}

/// The backup is as those of release 3: without secrets and files of plugins. Without the agent, so are the volumes.
#[test]
#[ignore = "needs root and time: cargo xtask test --long rainbond-6"]
fn rainbond_with_an_external_database_returns_without_its_secrets() -> Result<()> {
    let world = bare(&nodes()?, |options| options)?;
    let chart = rainbond_chart(world.dir())?;
    let site = Site::new(&world, &DATABASE_PASSWORD)?;
    let mut scenes = Scenes::default();
    scenes.play("an application runs", || {
        site.use_external_database()?;
        site.installs(&chart, || site.rainbond.create_application("shop", IMAGE))
    });
    scenes.play("a dead server is not left for an empty one", || {
        site.stays_with_dead_server()
    });
    scenes.play("one claim returns", || site.restores_claim());
    scenes.play("what is missing is named first, then all returns", || {
        site.restores_with_artifacts(&chart)
    });
    scenes.end();
    drop(site);
    world.stop()
}

fn nodes() -> Result<Vec<NodeSpec>> {
    let mut nodes = nodes_of(&root().join(EXAMPLE))?;
    nodes.push(NodeSpec::new(SERVER, Ipv4Addr::new(10, 99, 0, 9)).like(System::Kubernetes));
    Ok(nodes)
}

struct Site<'w> {
    rainbond: Rainbond<'w>,
    /// Secrets besides that of the backup.
    secrets: &'static [&'static str],
}

/// The only application, as Kubernetes has it.
struct Application {
    namespace: String,
    claim: String,
    /// Kind and name.
    workload: String,
    /// A file in its volume.
    file: PathBuf,
}

impl<'w> Site<'w> {
    fn new(world: &'w World, secrets: &'static [&'static str]) -> Result<Self> {
        let checkout = Checkout::new(world, &root().join(EXAMPLE))?;
        checkout.write(&(checkout.text()? + BACKUP))?;
        for (name, text) in [
            ("password", "a long password"),
            ("database", "a \"pass\" #word"),
        ] {
            let path = checkout.folder().join(name);
            fs::write(&path, text)?;
            fs::set_permissions(path, fs::Permissions::from_mode(0o600))?;
        }
        world.node(SERVER)?.sh(
            "apt-get -q update && apt-get -q -y install rclone && mkdir /srv/backup && \
             systemd-run --unit rest rclone serve restic --addr :8000 /srv/backup",
        )?;
        let rainbond = Rainbond { checkout, world };
        Ok(Self { rainbond, secrets })
    }

    fn run(&self, words: &[&str]) -> Result<Ended> {
        let words = [words, &PASSWORD, self.secrets].concat();
        self.rainbond.checkout.run(&words, APPLY)
    }

    fn sh(&self, node: &str, script: &str) -> Result<String> {
        self.rainbond.world.node(node)?.sh(script)
    }

    fn kubectl(&self, words: &str) -> Result<String> {
        self.rainbond.world.node("k1")?.kubectl(words)
    }

    /// With one control plane, because each further one takes a minute.
    fn use_external_database(&self) -> Result<()> {
        let checkout = &self.rainbond.checkout;
        checkout.write(&without_agent(&checkout.text()?))?;
        for address in ["10.99.0.12", "10.99.0.13"] {
            checkout.replace(
                &format!("{address}, roles: [control-plane, worker, gateway, build, "),
                &format!("{address}, roles: [worker, "),
            )?;
        }
        checkout.replace(OWN, EXTERNAL)?;
        self.start_external_database()
    }

    fn start_external_database(&self) -> Result<()> {
        self.sh(SERVER, r#"printf '[mariadbd]\nbind-address=0.0.0.0\nskip-name-resolve\n' > /etc/mysql/mariadb.conf.d/70-test.cnf &&
            systemctl start mariadb && mariadb << 'END'
CREATE DATABASE console; CREATE DATABASE region;
CREATE USER rainbond IDENTIFIED BY 'a "pass" #word';
GRANT ALL ON console.* TO rainbond; GRANT ALL ON region.* TO rainbond;
END"#).map(drop)
    }

    /// `create`: starts an application from [`IMAGE`], with one volume.
    fn installs(&self, chart: &Path, create: impl FnOnce() -> Result<()>) -> Result<()> {
        let rainbond = &self.rainbond;
        rainbond.installs(chart, &[&PASSWORD, self.secrets].concat())?;
        (rainbond.checkout).nothing_is_left_with(self.secrets, "applied", SOON)?;
        rainbond.copy_image("docker.io/library/busybox:latest", IMAGE)?;
        create()?;
        self.in_application(&self.application()?, "echo old-order >")?;
        self.sh("k1", "arcus-backup now").map(drop)
    }

    fn returns(&self, scenes: &mut Scenes) {
        scenes.play("another node saves during writes", || self.saves());
        scenes.play("one claim returns", || self.restores_claim());
        scenes.play("all returns on reinstalled machines", || {
            self.restores_all()
        });
    }

    fn application(&self) -> Result<Application> {
        let list = |kinds: &str| -> Result<Vec<Value>> {
            let others = "--all-namespaces --field-selector metadata.namespace!=rbd-system";
            let all: Value =
                serde_json::from_str(&self.kubectl(&format!("get {kinds} {others} -o json"))?)?;
            Ok(all["items"].as_array().cloned().unwrap_or_default())
        };
        let text = |value: &Value| {
            value
                .as_str()
                .map(str::to_owned)
                .context("a name is missing")
        };
        let claims = list("pvc")?;
        ensure!(
            claims.len() == 1,
            "applications have {} claims",
            claims.len()
        );
        let (namespace, claim) = (
            &claims[0]["metadata"]["namespace"],
            &claims[0]["metadata"]["name"],
        );
        let workloads = list("deployments,statefulsets")?;
        let workload = workloads
            .iter()
            .find(|it| it["metadata"]["namespace"] == *namespace);
        let workload = workload.context("the application is gone")?;
        let mount = &workload["spec"]["template"]["spec"]["containers"][0]["volumeMounts"][0];
        Ok(Application {
            namespace: text(namespace)?,
            claim: text(claim)?,
            workload: format!(
                "{}/{}",
                text(&workload["kind"])?,
                text(&workload["metadata"]["name"])?
            ),
            file: Path::new(&text(&mount["mountPath"])?).join("order"),
        })
    }

    /// Runs a command that ends with the application's file, as soon as it has a pod.
    fn in_application(&self, application: &Application, command: &str) -> Result<String> {
        let Application {
            namespace,
            workload,
            file,
            ..
        } = application;
        let words = format!(
            "-n {namespace} exec {workload} -- sh -c '{command} {}'",
            file.display()
        );
        let waited = wait_until("the application", SOON, || Ok(self.kubectl(&words).is_ok()));
        waited.with_context(|| self.kubectl("get pods -A -o wide").unwrap_or_default())?;
        self.kubectl(&words)
    }

    fn has_order(&self) -> Result<()> {
        let order = self.in_application(&self.application()?, "cat")?;
        ensure!(order.trim() == "old-order", "the volume has `{order}`");
        Ok(())
    }

    /// The command that runs its input on Rainbond's own database.
    fn mysql() -> String {
        format!(
            "{KUBECTL} -n rbd-system exec -i rbd-db-0 -- sh -c 'MYSQL_PWD=$MYSQL_ROOT_PASSWORD mysql -h127.0.0.1 -uroot -N'"
        )
    }

    /// Not the leader, which alone has Helm.
    fn saves(&self) -> Result<()> {
        let mysql = Self::mysql();
        for database in ["console", "region"] {
            let table = format!("CREATE TABLE {database}.written (id SERIAL);");
            self.sh("k2", &format!("echo '{table}' | {mysql}"))?;
        }
        self.sh("k2", &format!(
            "touch /run/writes; (while [ -e /run/writes ]; do echo '{WRITE}'; sleep 0.1; done | {mysql}) > /dev/null 2>&1 &
             sleep 10; arcus-backup now; status=$?; rm /run/writes; wait; exit $status"
        ))
        .map(drop)
    }

    fn restores_claim(&self) -> Result<()> {
        let application = self.application()?;
        self.in_application(&application, "echo damaged >")?;
        let Application {
            namespace,
            claim,
            workload,
            ..
        } = &application;
        self.kubectl(&format!("-n {namespace} scale {workload} --replicas=0"))?;
        Users::on(self.rainbond.world, "k1")?
            .until(&format!("-n {namespace} get pods -o name"), |pods| {
                pods.trim().is_empty()
            })?;
        self.run(&[
            "restore",
            "--yes",
            "--claim",
            &format!("{namespace}/{claim}"),
        ])?
        .code(0)?;
        self.kubectl(&format!("-n {namespace} scale {workload} --replicas=1"))?;
        self.has_order()
    }

    /// Only the repository and the cluster file stay.
    fn reinstall(&self) -> Result<()> {
        let Rainbond { checkout, world } = &self.rainbond;
        for name in NODES {
            world.node(name)?.reinstall()?;
            let trust = ["trust", "--replace", name, "--accept", "host-keys"];
            checkout.run(&trust, SOON)?.code(0)?;
        }
        checkout.forget()
    }

    /// The new nodes can have the application's image only from the restored registry.
    fn is_back(&self, password: &str) -> Result<()> {
        (self.rainbond.checkout).nothing_is_left_with(self.secrets, "restored", SOON)?;
        ensure!(
            self.rainbond.logs_in("admin", password)?,
            "the user is gone"
        );
        self.has_order()
    }

    fn restores_all(&self) -> Result<()> {
        let hub = "-n rbd-system get rainbondcluster rainbondcluster -o jsonpath={.spec.imageHub.password}";
        let (password, old_hub) = (self.rainbond.admin_password()?, self.kubectl(hub)?);
        let stored = "ls /var/lib/arcus/*/secrets/platform-rainbond.hub-password";
        let is_stored = self.sh("k1", stored).is_ok();
        self.reinstall()?;
        self.run(&["restore", "--yes"])?
            .code(0)?
            .never_says("rainbond.no-dump")?;
        self.is_back(&password)?;
        ensure!(
            (self.kubectl(hub)? == old_hub) == is_stored,
            "only a generated password of the registry must stay"
        );
        let count = "SELECT COUNT(*) FROM console.written; SELECT COUNT(*) FROM region.written;";
        let rows = self.sh("k1", &format!("echo '{count}' | {}", Self::mysql()))?;
        let rows = Vec::from_iter(rows.lines());
        ensure!(
            matches!(rows[..], [console, region] if console == region && console != "0"),
            "the databases have {rows:?} rows"
        );
        // The files of the running server were not used.
        self.sh(
            "k1",
            "ls -d /srv/shared/deleted-claims/*/*rbd-db-rbd-db-0*/ibdata1",
        )?;
        self.sh("k3", "arcus-backup now").map(drop)
    }

    fn restores_with_artifacts(&self, chart: &Path) -> Result<()> {
        let Rainbond { checkout, world } = &self.rainbond;
        let password = self.rainbond.admin_password()?;
        self.sh("k1", "rm -r /var/lib/arcus/*/secrets /var/lib/arcus-*/backup-files && arcus-backup now && \
            arcus-backup restic forget $(awk '$5 == \"files\" { print $4 }' /var/lib/arcus-backup/notes/snapshots)")?;
        self.reinstall()?;
        self.sh(
            SERVER,
            "mariadb -e 'DROP DATABASE console; DROP DATABASE region'",
        )?;

        let restore = ["restore", "--yes"];
        checkout
            .run(&[&restore[..], &PASSWORD].concat(), APPLY)?
            .code(3)?
            .says("--secret database-password")?;
        self.sh("k1", "! ls -d /var/lib/arcus*")?;
        self.run(&restore)?
            .code(3)?
            .says("--artifact helm")?
            .says("--artifact rainbond-chart")?;
        self.sh(
            "k1",
            "! ls /etc/kubernetes/admin.conf && ! ls /var/lib/arcus-rainbond",
        )?;

        let helm = format!("helm={}", world.helm()?.display());
        let chart = format!("rainbond-chart={}", chart.display());
        self.run(&[
            "restore",
            "--yes",
            "--artifact",
            &helm,
            "--artifact",
            &chart,
        ])?
        .code(0)?;
        self.is_back(&password)
    }
}
