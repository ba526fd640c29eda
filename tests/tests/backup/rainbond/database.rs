//! Rainbond's data moves to an external server and back, while its application runs.

use anyhow::{Result, ensure};
use arcus_lab::{KUBECTL, wait_until};
use arcus_tests::{Ended, Scenes};

use super::{APPLY, DATABASE_PASSWORD, EXTERNAL, OWN, PASSWORD, SERVER, SOON, Site};

const ACCEPT: [&str; 2] = ["--accept", "data-loss:old-database"];
/// Prints the unit of the job that moves the data.
const JOB: &str =
    "ps -e -ww -o unit=,args= | awk '/use-database [^ ]* [a]pply$/ { print $1; exit }'";

impl Site<'_> {
    pub(super) fn moves(&self, scenes: &mut Scenes) {
        scenes.play("a server with other data is refused", || {
            self.start_external_database()?;
            self.keeps_application(|| self.refuses_other_data())
        });
        scenes.play("the data moves out, with an interruption", || {
            self.keeps_application(|| self.moves_out())
        });
        scenes.play("a new password takes effect", || {
            self.keeps_application(|| self.changes_password())
        });
        scenes.play("the data moves back, with consent", || {
            self.keeps_application(|| self.moves_back())
        });
        scenes.play("an older copy on the server needs consent", || {
            self.keeps_application(|| self.refuses_older_copy())
        });
    }

    /// Rainbond's own server would start empty.
    pub(super) fn stays_with_dead_server(&self) -> Result<()> {
        self.keeps_application(|| {
            self.sh(SERVER, "systemctl stop mariadb")?;
            self.rainbond.checkout.replace(EXTERNAL, OWN)?;
            let applied = self.apply(&ACCEPT);
            self.sh(SERVER, "systemctl start mariadb")?;
            self.rainbond.checkout.replace(OWN, EXTERNAL)?;
            applied?.says("rbd-db does not know: shop/shop")?;
            self.apply(&[])?.code(0).map(drop)
        })
    }

    fn apply(&self, words: &[&str]) -> Result<Ended> {
        let words = [&["apply", "--yes"], words, &PASSWORD, &DATABASE_PASSWORD].concat();
        self.rainbond.checkout.run(&words, APPLY)
    }

    fn on_server(&self, statements: &str) -> Result<String> {
        let rows = self.sh(SERVER, &format!("mariadb -N -e \"{statements}\""))?;
        Ok(rows.trim().into())
    }

    /// The host in Rainbond's console.
    fn used_host(&self) -> Result<String> {
        self.kubectl(r#"-n rbd-system get deployment rbd-app-ui -o 'jsonpath={.spec.template.spec.containers[0].env[?(@.name=="MYSQL_HOST")].value}'"#)
    }

    /// Afterwards, the application has the same pod and claim, and the administrator can log in.
    fn keeps_application(&self, change: impl FnOnce() -> Result<()>) -> Result<()> {
        let namespace = self.application()?.namespace;
        let ids = format!("-n {namespace} get pods,pvc -o 'jsonpath={{.items[*].metadata.uid}}'");
        let before = self.kubectl(&ids)?;
        change()?;
        let password = self.rainbond.admin_password()?;
        wait_until("the login", SOON, || {
            self.rainbond.logs_in("admin", &password)
        })?;
        // The worker deletes within this time.
        self.sh("k1", "sleep 30")?;
        ensure!(self.kubectl(&ids)? == before, "the application has changed");
        self.has_order()
    }

    fn refuses_other_data(&self) -> Result<()> {
        self.on_server("CREATE TABLE region.theirs (id INT)")?;
        self.rainbond.checkout.replace(OWN, EXTERNAL)?;
        self.apply(&ACCEPT)?.says("other data")?;
        ensure!(self.used_host()? == "rbd-db-rw", "Rainbond has switched");
        let tables = self.on_server("SHOW TABLES FROM region; DROP TABLE region.theirs")?;
        ensure!(tables == "theirs", "the server has the tables {tables}");
        Ok(())
    }

    /// Kills the job when it has stopped Rainbond's worker.
    fn moves_out(&self) -> Result<()> {
        let words = [&["apply", "--yes"][..], &PASSWORD, &DATABASE_PASSWORD].concat();
        let running = self.rainbond.checkout.start(&words)?;
        let workers = format!(
            "{KUBECTL} -n rbd-system get deployment rbd-worker -o 'jsonpath={{.spec.replicas}}'"
        );
        wait_until("the stop of the worker", SOON, || {
            Ok(self.sh("k1", &workers)?.trim() == "0")
        })?;
        self.sh("k1", &format!("systemctl kill --signal KILL \"$({JOB})\""))?;
        running.end(APPLY)?.says("use-database")?;
        ensure!(
            self.used_host()? == "rbd-db-rw",
            "the job was not interrupted"
        );
        self.has_order()?;

        self.apply(&[])?.code(0)?;
        ensure!(
            self.used_host()? == "10.99.0.9",
            "Rainbond has not switched"
        );
        let count = self.on_server("SELECT COUNT(*) FROM region.tenant_services")?;
        ensure!(count == "1", "the server knows {count} applications");
        (self.rainbond.checkout).nothing_is_left_with(&DATABASE_PASSWORD, "moved", SOON)
    }

    fn changes_password(&self) -> Result<()> {
        self.on_server("ALTER USER rainbond IDENTIFIED BY 'another one'")?;
        let file = self.rainbond.checkout.folder().join("database");
        std::fs::write(file, "another one")?;
        // The old volume knows the application, but the server that refuses the login has newer data.
        self.rainbond.checkout.replace(EXTERNAL, OWN)?;
        let moved = self.apply(&ACCEPT);
        self.rainbond.checkout.replace(OWN, EXTERNAL)?;
        moved?.says("it can have newer data")?;
        self.apply(&[])?
            .code(0)?
            .never_says("another one")
            .map(drop)
    }

    /// The volume of Rainbond's own server still has the data from before the move.
    fn moves_back(&self) -> Result<()> {
        self.on_server("CREATE TABLE region.later (id INT); INSERT INTO region.later VALUES (7)")?;
        self.rainbond.checkout.replace(EXTERNAL, OWN)?;
        self.apply(&[])?.says(ACCEPT[1])?;
        ensure!(self.used_host()? == "10.99.0.9", "it has not asked");
        self.apply(&ACCEPT)?.code(0)?;
        ensure!(
            self.used_host()? == "rbd-db-rw",
            "Rainbond has not switched"
        );
        let row = self.sh(
            "k1",
            &format!("echo 'SELECT id FROM region.later' | {}", Self::mysql()),
        )?;
        ensure!(row.trim() == "7", "Rainbond has the older copy");
        self.rainbond.checkout.nothing_is_left("moved back", SOON)
    }

    fn refuses_older_copy(&self) -> Result<()> {
        self.on_server("DROP TABLE region.later")?;
        self.rainbond.checkout.replace(OWN, EXTERNAL)?;
        let moved = self.apply(&[]);
        self.rainbond.checkout.replace(EXTERNAL, OWN)?;
        moved?.says("rainbond.older-database")?;
        ensure!(self.used_host()? == "rbd-db-rw", "Rainbond has switched");
        self.apply(&[])?.code(0).map(drop)
    }
}
