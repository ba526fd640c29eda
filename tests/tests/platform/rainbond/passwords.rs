//! An installation with the passwords of earlier releases gets generated ones, and keeps its data.

use anyhow::{Result, ensure};
use arcus_lab::{KUBECTL, wait_until};

use super::{APPLY, Rainbond, SOON};

/// The default of Rainbond's operator.
const MINIO: &str = "admin1234";
/// As long as the one that the operator derives.
const DATABASE: &str = "0badc0de";
const STORED: &str = "/var/lib/arcus/*/secrets/platform-rainbond";

impl Rainbond<'_> {
    /// Leaves Rainbond with the old passwords, and the nodes without stored ones. `secrets`: arguments for `apply`.
    pub fn has_old_passwords(&self, secrets: &[&str]) -> Result<()> {
        let derived = self.derived()?;
        let old = [
            ("hub", derived.as_str()),
            ("minio", MINIO),
            ("own-database", DATABASE),
        ];
        let each_file = |command: &dyn Fn(&str) -> String| -> Result<()> {
            for (name, password) in old {
                let script = format!(
                    "for file in {STORED}.{name}-password; do [ ! -e $file ] || {}; done",
                    command(password)
                );
                for node in &self.world.nodes()[..3] {
                    node.sh(&script)?;
                }
            }
            Ok(())
        };
        each_file(&|password| format!("printf {password} > $file"))?;
        self.checkout.applied(secrets, APPLY)?;
        each_file(&|_| "rm $file".into())?;
        ensure!(self.login(&derived)? == "200", "the registry refuses it");
        ensure!(self.database_accepts(DATABASE)?, "the database refuses it");
        if self.has_minio()? {
            let stored = self.minio(MINIO, "--request PUT", "old")?
                + &self.minio(MINIO, "--request PUT --data-binary kept", "old/file")?;
            ensure!(stored == "200200", "MinIO answers with {stored}");
        }
        Ok(())
    }

    /// The next apply replaces the old passwords, without consent.
    pub fn changes_passwords(&self, secrets: &[&str]) -> Result<()> {
        let words = [&["-v", "apply", "--yes"], secrets].concat();
        let mut applied = self.checkout.run(&words, APPLY)?.code(0)?;
        for name in ["hub", "minio", "own-database"] {
            applied = applied.never_says(&self.stored(name)?)?;
        }
        self.has_new_passwords()?;
        (self.checkout).nothing_is_left_with(secrets, "changed", SOON)
    }

    /// After [`Rainbond::has_old_passwords`], and an apply or a restore.
    pub fn has_new_passwords(&self) -> Result<()> {
        self.is_generated()?;
        ensure!(
            !self.database_accepts(DATABASE)?,
            "the database accepts its old password"
        );
        ensure!(
            self.database_accepts(&self.stored("own-database")?)?,
            "the database refuses its new password"
        );
        ensure!(
            self.logs_in("admin", &self.admin_password()?)?,
            "the administrator is gone"
        );
        let password = self.stored("minio")?;
        let container = ".spec.template.spec.containers[0]";
        for name in ["rbd-api", "rbd-worker"] {
            let found = self.field(&format!("deployment {name}"), container)?;
            for part in ["key=$(ARCUS_MINIO_PASSWORD)", "RAINBOND_TELEMETRY_DISABLED"] {
                ensure!(found.contains(part), "{name} lacks {part}");
            }
            ensure!(!found.contains(&password), "{name} shows the password");
        }
        if self.has_minio()? {
            let (old, new) = (
                self.minio(MINIO, "", "old/file")?,
                self.minio(&password, "", "old/file")?,
            );
            ensure!(old.ends_with("403"), "MinIO accepts its old password");
            ensure!(new == "kept200", "MinIO answers with {new}");
            let log = self.world.nodes()[0].kubectl("-n rbd-system logs deployment/rbd-api")?;
            ensure!(
                !log.contains("SignatureDoesNotMatch"),
                "MinIO refuses the API"
            );
        }
        Ok(())
    }

    /// As after a restore that has kept newer files of the database.
    pub fn replaces_unknown_password(&self) -> Result<()> {
        self.world.nodes()[0].kubectl(&format!(
            "-n rbd-system exec rbd-db-0 -- mysql -h127.0.0.1 -uroot -p{} \
             -e \"ALTER USER root@'%' IDENTIFIED BY 'lost', root@localhost IDENTIFIED BY 'lost'\"",
            self.stored("own-database")?
        ))?;
        let verified = self.checkout.run(&["verify", "--no-wait"], SOON)?;
        verified.code(6)?.says("its generated password")?;
        self.checkout.converged(&[], APPLY)?;
        self.has_new_passwords()
    }

    fn stored(&self, name: &str) -> Result<String> {
        self.world.nodes()[0].sh(&format!("cat {STORED}.{name}-password"))
    }

    fn database_accepts(&self, password: &str) -> Result<bool> {
        let said = self.world.nodes()[0].sh(&format!(
            "{KUBECTL} -n rbd-system exec rbd-db-0 -- mysql -h127.0.0.1 -uroot -p{password} -e 'SELECT 1' 2>&1 && echo accepted || :"
        ))?;
        let is_accepted = said.contains("accepted");
        ensure!(is_accepted || said.contains("Access denied"), "{said}");
        Ok(is_accepted)
    }

    /// The stand-in has none.
    fn has_minio(&self) -> Result<bool> {
        let name = self.field("statefulset minio --ignore-not-found", ".metadata.name")?;
        Ok(!name.is_empty())
    }

    /// The body and the status of MinIO's answer.
    fn minio(&self, password: &str, options: &str, path: &str) -> Result<String> {
        let address = self.field("service minio-service", ".spec.clusterIP")?;
        let curl = format!(
            "curl --silent --noproxy '*' --max-time 30 --write-out '%{{http_code}}' --aws-sigv4 aws:amz:us-east-1:s3 \
             --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' --user admin:{password} {options} http://{address}:9000/{path}"
        );
        let node = &self.world.nodes()[0];
        let live = format!(
            "curl --fail --silent --noproxy '*' --max-time 5 http://{address}:9000/minio/health/ready"
        );
        wait_until("MinIO", SOON, || Ok(node.sh(&live).is_ok()))?;
        node.sh(&curl)
    }
}
