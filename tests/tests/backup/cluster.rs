//! A real Kubernetes from a bundle, on machines that reach no repository and no registry. Real restic saves it to rclone's
//! REST server. Then all machines are reinstalled.

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{NodeSpec, System, World, nodes_of, wait_until};
use arcus_tests::{Checkout, Scenes, bare, offline, root};

use super::database;
use crate::storage::promises::WRITERS;

const APPLY: Duration = Duration::from_secs(1500);
const SOON: Duration = Duration::from_secs(180);
const NODES: [&str; 3] = ["k1", "k2", "k3"];
const APP: &str = include_str!("../../cases/ordinary-app.yaml");
const BACKUP: &str = "backup: { use: restic, restic: { repository: 'rest:http://10.99.0.9:8000/one', user: saver } }\n";
const GIVEN: [&str; 6] = [
    "--bundle",
    "cluster.bundle",
    "--secret",
    "backup-password=file:password",
    "--secret",
    "repository-password=file:login",
];

#[test]
#[ignore = "needs root and time: cargo xtask test --long backup"]
fn offline_cluster_returns_from_its_backup() -> Result<()> {
    let file = root().join("examples/kubernetes/cluster.yaml");
    let mut nodes = nodes_of(&file)?;
    nodes.push(NodeSpec::new("online", Ipv4Addr::new(10, 99, 0, 9)).like(System::Kubernetes));
    let world = bare(&nodes, |options| options)?;
    let checkout = Checkout::new(&world, &file)?;
    checkout.write(&(checkout.text()? + BACKUP))?;
    for (name, text) in [
        ("password", "a long password"),
        ("login", "p@ss/w%rd"),
        ("app.yaml", APP),
        ("database.yaml", WRITERS),
    ] {
        private(&checkout, name, text)?;
    }
    world.node("online")?.sh(
        "apt-get -q update && apt-get -q -y install rclone && mkdir /srv/backup && \
         systemd-run --unit rest rclone serve restic --addr :8000 --user saver --pass 'p@ss/w%rd' /srv/backup",
    )?;
    let site = Site {
        users: Users::on(&world, "k1")?,
        world: &world,
        checkout,
    };
    let mut scenes = Scenes::default();
    scenes.play("a connected machine makes the bundle", || site.bundles());
    scenes.play("a wrong bundle changes nothing", || site.refuses_bundles());
    scenes.play("the application runs, after a transfer was killed", || {
        site.builds()
    });
    scenes.play("etcd has no Secret as plain text", || site.encrypts());
    scenes.play("a wrong password or a lost server is named", || {
        site.names_faults()
    });
    scenes.play("one claim returns", || site.restores_claim());
    let (users, mut saved) = (Users::on(&world, "k2")?, None);
    scenes.play("a dump whose kubelet restarts does not count", || {
        database::refuses_half_a_dump(&users)
    });
    scenes.play("save a grown disk, and a database under writes", || {
        saved = Some(database::save(&users)?);
        Ok(())
    });
    scenes.play("a backup whose storage ends does not count", || {
        site.loses_its_client()
    });
    scenes.play("all returns on reinstalled machines", || {
        site.restores_all()
    });
    scenes.play("the disk has its size and ACL, the dump every row", || {
        saved.context("they were not saved")?.check_and_delete()
    });
    scenes.play(
        "a deleted claim returns on a storage that has survived",
        || site.restores_each_volume(),
    );
    scenes.play("after a reset, the bundle builds a new cluster", || {
        site.starts_over()
    });
    scenes.end();
    drop(site);
    world.stop()
}

fn private(checkout: &Checkout<'_>, name: &str, text: &str) -> Result<()> {
    let path = checkout.folder().join(name);
    fs::write(&path, text)?;
    Ok(fs::set_permissions(
        path,
        fs::Permissions::from_mode(0o600),
    )?)
}

struct Site<'w> {
    world: &'w World,
    checkout: Checkout<'w>,
    users: Users<'w>,
}

impl Site<'_> {
    fn run(&self, words: &[&str]) -> Result<arcus_tests::Ended> {
        self.checkout.run(&[words, &GIVEN].concat(), APPLY)
    }

    fn on_each(&self, script: &str) -> Result<Vec<String>> {
        NODES
            .iter()
            .map(|name| self.world.node(name)?.sh(script))
            .collect()
    }

    fn kubectl(&self, words: &str) -> Result<String> {
        self.world.node("k1")?.kubectl(words)
    }

    fn disconnect(&self) -> Result<()> {
        NODES
            .iter()
            .try_for_each(|name| offline::disconnect(&self.world.node(name)?))
    }

    fn bundles(&self) -> Result<()> {
        self.disconnect()?;
        let said = offline::bundle(
            &self.world.node("online")?,
            &self.checkout,
            "./arcus bundle create --images-of app.yaml --images-of database.yaml",
        )?;
        eprintln!("{}", said.lines().last().unwrap_or_default());
        Ok(())
    }

    fn refuses_bundles(&self) -> Result<()> {
        let folder = self.checkout.folder();
        fs::copy(folder.join("cluster.bundle"), folder.join("cut.bundle"))?;
        fs::File::options()
            .write(true)
            .open(folder.join("cut.bundle"))?
            .set_len(50_000_000)?;
        self.checkout
            .run(&["apply", "--yes", "--bundle", "cut.bundle"], SOON)?
            .code(3)?
            .says("bundle.unreadable")?;
        self.checkout.replace("1.34.3", "1.34.2")?;
        let other_version = self.run(&["apply", "--yes"]);
        self.checkout.replace("1.34.2", "1.34.3")?;
        other_version?
            .code(3)?
            .says("lacks the package kubeadm=1.34.2")?;
        self.checkout
            .run(&["apply", "--yes", "--bundle", "cluster.bundle"], SOON)?
            .code(3)?
            .says("backup.no-password")?;
        let node = self.world.node("k3")?;
        node.sh("sed -i --follow-symlinks '/^VERSION_ID/s/12/13/' /etc/os-release")?;
        let other_system = self.run(&["apply", "--yes"]);
        node.sh("sed -i --follow-symlinks '/^VERSION_ID/s/13/12/' /etc/os-release")?;
        other_system?.says("bundle.other-system")?;
        self.on_each("! ls -d /var/lib/arcus*").map(drop)
    }

    fn builds(&self) -> Result<()> {
        let (node, pieces) = (
            self.world.node("k1")?,
            "ls -i /var/lib/arcus-bundle/pieces-*/packages-0000",
        );
        node.slow(200_000)?;
        let running = self
            .checkout
            .start(&[&["apply", "--yes"][..], &GIVEN].concat())?;
        wait_until("the first piece", SOON, || Ok(node.sh(pieces).is_ok()))?;
        running.kill()?;
        node.unslow()?;
        let plan = self
            .run(&["-o", "json", "plan"])?
            .says("copy-images-0000:k1")?;
        plan.never_says("copy-packages-0000:k1")?;
        self.run(&["apply", "--yes"])?.code(0)?;
        self.runs_application()
    }

    fn runs_application(&self) -> Result<()> {
        // Neither the bundle nor the passwords are needed again.
        self.checkout.nothing_is_left("applied", SOON)?;
        self.users.apply(APP)?;
        self.users.gets(80, "shop.example", "shop").map(drop)
    }

    fn encrypts(&self) -> Result<()> {
        self.kubectl("create secret generic old --from-literal word=secret-of-the-test")?;
        self.kubectl("create configmap old --from-literal word=plain-of-the-test")?;
        let in_etcd = |text: &str| {
            self.on_each(&format!("grep -rqa {text} /var/lib/etcd/member"))
                .is_ok()
        };
        wait_until("the data on all members", SOON, || {
            Ok(in_etcd("plain-of-the-test"))
        })?;
        self.on_each("! grep -rqa secret-of-the-test /var/lib/etcd/member")?;
        self.kubectl("exec deployment/shop -- sh -c 'mkdir /files/orders && echo old-order > /files/orders/index.html'")?;
        self.world.node("k2")?.sh("arcus-backup now").map(drop)
    }

    fn names_faults(&self) -> Result<()> {
        private(&self.checkout, "wrong", "a mistyped word")?;
        let wrong = ["apply", "--yes", "--secret", "backup-password=file:wrong"];
        self.checkout
            .run(&wrong, APPLY)?
            .code(1)?
            .says("the repository has another password")?;
        let (node, server) = (self.world.node("k1")?, self.world.node("online")?);
        // The timer keeps the password that works.
        node.sh("systemctl start arcus-backup")?;
        self.run(&["apply", "--yes", "--no-verify"])?.code(0)?;
        server.sh("mv /srv/backup/one /srv/backup/away")?;
        let failed = node.sh("systemctl start arcus-backup");
        let verified = self.checkout.run(&["verify", "-v"], SOON);
        server.sh("mv /srv/backup/away /srv/backup/one")?;
        ensure!(failed.is_err(), "a backup without a repository succeeded");
        verified?.says("Fatal: ")?.says("min old")?;
        node.sh("systemctl start arcus-backup").map(drop)
    }

    fn has_order(&self) -> Result<()> {
        let read = "exec deployment/shop -- sh -c 'cat /files/orders/index.html && touch /files/orders/new'";
        self.users.until(read, |text| text == "old-order\n")?;
        self.users.gets(8080, "any", "shop").map(drop)
    }

    fn restores_claim(&self) -> Result<()> {
        let restore = ["restore", "--yes", "--claim", "default/shop"];
        self.checkout
            .run(&restore, APPLY)?
            .says("backup.claim-in-use")?;
        self.run(&["restore", "--yes"])?
            .says("restore.cluster-exists")?;
        // The new claim has another folder.
        self.kubectl("delete deployment/shop pvc/shop")?;
        self.users
            .apply(APP.split("---").next().unwrap_or_default())?;
        self.users
            .until("get pvc shop", |text| text.contains("Bound"))?;
        self.checkout
            .run(&[&restore[..], &["--before", "2020-01-01"]].concat(), APPLY)?
            .says("backup.none")?;
        self.checkout.run(&restore, APPLY)?.code(0)?;
        self.users.apply(APP)?;
        self.has_order()?;
        self.world.node("k3")?.sh("arcus-backup now").map(drop)
    }

    /// The next scene restores the last backup that counts.
    fn loses_its_client(&self) -> Result<()> {
        let node = self.world.node("k3")?;
        node.sh("cd /srv/shared/volumes/uploads && mkdir many && for n in $(seq 300); do echo $n >many/$n; done")?;
        let saved = node.sh(
            "(until ls -l /proc/$(pgrep -nx restic)/fd 2>/dev/null | grep -q /many/; do :; done; pkill -KILL -f 'glusterfs .* /srv/share[d]') & \
             arcus-backup now",
        );
        ensure!(format!("{saved:?}").contains("is not saved"), "{saved:?}");
        Ok(())
    }

    fn restores_each_volume(&self) -> Result<()> {
        let node = self.world.node("k1")?;
        node.sh("! ls /srv/shared/volumes/uploads/many && arcus-backup now && echo newer >/srv/shared/volumes/uploads/file")?;
        self.kubectl("delete deployment/shop pvc/shop")?;
        self.users
            .until("get pv -o name", |all| !all.contains("pvc-"))?;
        self.checkout
            .run(
                &["reset", "--yes", "--accept", "data-loss:kubernetes"],
                APPLY,
            )?
            .code(0)?;
        self.run(&["restore", "--yes"])?
            .code(0)?
            .says("because they still have files: volumes/uploads")?;
        node.sh("grep -x newer /srv/shared/volumes/uploads/file")?;
        self.has_order()
    }

    fn restores_all(&self) -> Result<()> {
        let kubeconfig = self
            .world
            .node("k1")?
            .sh("cat /etc/kubernetes/admin.conf")?;
        for name in NODES {
            self.world.node(name)?.reinstall()?;
            self.checkout
                .run(&["trust", "--replace", name, "--accept", "host-keys"], SOON)?
                .code(0)?;
        }
        self.disconnect()?;
        self.checkout.forget()?;
        let mut running = self
            .checkout
            .start(&[&["restore", "--yes"][..], &GIVEN].concat())?;
        let second = self.world.node("k2")?;
        wait_until("etcd stops for the restore", APPLY, || {
            Ok(running.is_over()?
                || second
                    .sh("test -d /var/lib/arcus-kubernetes/stopped")
                    .is_ok())
        })?;
        if running.is_over()? {
            let ended = running.end(SOON)?;
            anyhow::bail!("the restore ended early: {}", ended.stderr);
        }
        running.kill()?;
        self.run(&["restore", "--yes"])?.code(0)?;
        self.checkout.nothing_is_left("restored", SOON)?;
        self.has_order()?;
        let read = format!(
            "cat > /root/old.conf << 'END'\n{kubeconfig}END\nkubectl --kubeconfig /root/old.conf get secret old -o 'jsonpath={{.data.word}}' | base64 -d"
        );
        ensure!(self.on_each(&read)? == ["secret-of-the-test"; 3]);
        Ok(())
    }

    fn starts_over(&self) -> Result<()> {
        self.checkout
            .run(
                &["reset", "--yes", "--accept", "data-loss:kubernetes"],
                APPLY,
            )?
            .code(0)?;
        let left = self.on_each("command -v restic; ls -d /var/lib/arcus-* /etc/systemd/system/arcus* /usr/local/sbin/arcus*; :")?;
        ensure!(left.concat().is_empty(), "{left:#?}");
        self.run(&["apply", "--yes"])?
            .code(2)?
            .says("those of the earlier cluster")?;
        self.run(&["apply", "--yes"])?
            .code(2)?
            .says("run `arcus reset` and `arcus restore`")?
            .says("adopt:backups")?;
        self.run(&["apply", "--yes", "--accept", "adopt:backups"])?
            .code(0)?;
        self.runs_application()
    }
}
