//! The dump of the database, and its return. The programs really run, with a stand-in for `kubectl` and MySQL.

use crate::common::{installed, with, world};
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::fake::Lab;
use arcus_sdk::prelude::*;
use std::path::PathBuf;
use std::process::Command;

const SAVE: &str = "/usr/local/sbin/arcus-save-rainbond";
const LOAD: &str = "/var/lib/arcus-rainbond/load-database";
const SAVED: &str = "/var/lib/arcus-restore/plugins/rainbond";
const EXTERNAL: &str = r#"{"database": {"host": "db.example.com", "user": "rainbond"}}"#;
const OWN: [&str; 3] = ["dump.sql", "pod.json", "folder"];
const DUMP: &str = "rows\n-- Dump completed\n";
const FOLDER: &str = "/srv/shared/claims/db";

/// A temporary folder that plays the root of a node.
struct Machine(PathBuf);

impl Machine {
    fn new() -> Self {
        let made = Command::new("mktemp").arg("-d").output().unwrap();
        let machine = Self(String::from_utf8(made.stdout).unwrap().trim().into());
        machine.write("/kubectl", include_str!("kubectl-standin.sh"));
        let mut chmod = Command::new("chmod");
        assert!(
            chmod
                .arg("+x")
                .arg(machine.path("/kubectl"))
                .status()
                .unwrap()
                .success()
        );
        machine
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.join(&path[1..])
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.path(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    fn read(&self, path: &str) -> Option<String> {
        std::fs::read_to_string(self.path(path)).ok()
    }

    /// Runs a program that the plugin has written. `Err`: its error.
    fn run(&self, lab: &Lab<Rainbond>, program: &str) -> Result<(), String> {
        let top = self.0.display();
        let mut text = lab.world().text("k1", program).unwrap();
        for folder in ["/var/lib/arcus-r", "/srv/shared", "/srv/arcus-disks"] {
            text = text.replace(folder, &format!("{top}{folder}"));
        }
        let ran = Command::new("timeout")
            .args(["60", "sh", "-c", &text, program])
            .arg(&self.0)
            .env("TOP", &self.0)
            .env("PATH", format!("{top}:/usr/bin:/bin"))
            .output()
            .unwrap();
        let error = String::from_utf8_lossy(&ran.stderr).into_owned();
        ran.status.success().then_some(()).ok_or(error)
    }

    /// With the download of a backup, and a server that has tables in so many databases.
    fn restoring(lab: &Lab<Rainbond>, databases: &str) -> Self {
        let machine = Self::new();
        machine.write("/databases", databases);
        machine.write(&format!("{SAVED}/dump.sql"), DUMP);
        let login = "/var/lib/arcus-rainbond/database-login";
        if let Some(text) = lab.world().text("k1", login) {
            machine.write(login, &text);
        } else {
            let folder = machine.path(FOLDER);
            machine.write(&format!("{SAVED}/folder"), folder.to_str().unwrap());
            machine.write(&format!("{FOLDER}/ibdata1"), "torn");
        }
        machine
    }

    fn has_dump(&self) -> bool {
        self.read("/received")
            .is_some_and(|it| it.starts_with(DUMP))
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Empty machines at this stage of a restore, whose backup has these files of Rainbond.
fn restoring(config: &str, saved: &[&str], stage: RestoreStage) -> Lab<Rainbond> {
    let mut world = world();
    for name in saved {
        world.write("k1", &format!("{SAVED}/{name}"), "");
    }
    world.simulate(|world, run| {
        run.matches([LOAD])?;
        world.write("k1", &format!("{SAVED}/loaded"), "");
        Some(run.prints(""))
    });
    let mut lab = Lab::new(with(config, world).secret("database-password", r#" a "pass" \word"#));
    lab.restoring(RestoreRequest {
        stage,
        id: "1".into(),
        before: None,
        claim: None,
    });
    lab
}

fn loaded(config: &str, saved: &[&str]) -> Lab<Rainbond> {
    let mut lab = restoring(config, saved, RestoreStage::Data);
    lab.apply();
    lab
}

#[test]
fn the_leader_lists_helm_and_the_chart_and_each_control_plane_can_dump() {
    let lab = installed("{}");
    let world = lab.world();
    let list = world.text("k1", "/var/lib/arcus-rainbond/backup-files");
    assert!(list.unwrap().starts_with("helm\nrainbond-chart.tgz\n"));
    let can_dump = ["k1", "k2", "w1"].map(|node| world.read(node, SAVE).is_some());
    assert_eq!(can_dump, [true, true, false]);
    for node in ["k1", "k2"] {
        let labels = world.text(node, "/var/lib/arcus-rainbond/namespaces");
        assert!(labels.unwrap().contains("metadata.name=rbd-system\n"));
    }
}

#[test]
fn only_a_complete_dump_counts() {
    let (lab, machine) = (installed("{}"), Machine::new());
    machine.run(&lab, SAVE).unwrap();
    assert_eq!(machine.read("/dump.sql"), None, "Rainbond is not installed");
    machine.write("/installed", "");
    machine.write("/dump", DUMP);
    for (volume, folder) in [
        ("volumes.arcus:db_1", "/srv/shared/claims/db_1\n"),
        (
            "/var/lib/arcus-volumes/pvc-1:",
            "/srv/shared/rainbond/pvc-1\n",
        ),
    ] {
        machine.write("/volume", volume);
        machine.run(&lab, SAVE).unwrap();
        assert!(machine.read("/folder").unwrap().ends_with(folder));
        let covers = machine.read("/covers").unwrap();
        assert_eq!(format!("/srv/shared/{covers}"), folder);
    }
    assert_eq!(machine.read("/dump.sql").unwrap(), DUMP);
    let arguments = machine.read("/arguments").unwrap();
    assert!(arguments.contains("--databases console region plugin\n"));
    machine.write("/dump", "half of the rows");
    assert!(
        machine
            .run(&lab, SAVE)
            .unwrap_err()
            .contains("not complete")
    );
}

#[test]
fn the_password_of_an_external_database_is_no_argument() {
    let mut lab = Lab::new(with(EXTERNAL, world()).secret("database-password", "word"));
    lab.apply();
    let machine = Machine::new();
    machine.write("/installed", "");
    machine.write("/external", "");
    machine.write("/dump", DUMP);
    machine.run(&lab, SAVE).unwrap();
    assert_eq!(machine.read("/dump.sql").unwrap(), DUMP);
    assert_eq!(machine.read("/password").unwrap(), r#"a "pass" \word"#);
    assert!(!machine.read("/arguments").unwrap().contains(r"\word"));
}

#[test]
fn the_dump_replaces_restored_files_but_not_those_that_have_survived() {
    let lab = loaded("{}", &OWN);
    let machine = Machine::restoring(&lab, "0");
    machine.write("/srv/arcus-disks/claims/db", "torn");
    machine.run(&lab, LOAD).unwrap();
    assert!(machine.has_dump());
    assert_eq!(machine.read("/srv/arcus-disks/claims/db"), None);
    assert!(machine.path("/srv/arcus-disks/deleted-claims").exists());
    assert_eq!(machine.read(&format!("{FOLDER}/ibdata1")), None);
    assert!(machine.path("/srv/shared/deleted-claims").exists());

    let machine = Machine::restoring(&lab, "2");
    machine.write("/var/lib/arcus-restore/kept", "claims/db\n");
    machine.run(&lab, LOAD).unwrap();
    assert!(!machine.has_dump() && machine.read(&format!("{FOLDER}/ibdata1")).is_some());
    assert!(machine.read(&format!("{SAVED}/loaded")).is_some());

    let machine = Machine::restoring(&lab, "2");
    machine.write("/installed", "");
    assert!(machine.run(&lab, LOAD).unwrap_err().contains("already has"));
    assert!(machine.read(&format!("{FOLDER}/ibdata1")).is_some());
}

#[test]
fn an_external_database_gets_the_dump_only_if_it_is_empty() {
    let lab = loaded(EXTERNAL, &["dump.sql"]);
    for (databases, succeeds, loads) in [("0", true, true), ("1", false, false), ("2", true, false)]
    {
        let machine = Machine::restoring(&lab, databases);
        assert_eq!(machine.run(&lab, LOAD).is_ok(), succeeds, "{databases}");
        assert_eq!(machine.has_dump(), loads, "{databases}");
        assert_eq!(machine.read("/password").unwrap(), r#" a "pass" \word"#);
    }
}

#[test]
fn a_restore_refuses_the_database_of_another_rainbond() {
    let lab = loaded(EXTERNAL, &["dump.sql"]);
    let dump = "INSERT INTO `tenant_services` VALUES ('shop','team-1');\n";
    for (teams, is_ours) in [("team-2\nteam-1\n", true), ("team-2\n", false), ("", false)] {
        let machine = Machine::restoring(&lab, "2");
        machine.write(&format!("{SAVED}/dump.sql"), dump);
        machine.write("/teams", teams);
        assert_eq!(machine.run(&lab, LOAD).is_ok(), is_ours, "{teams}");
        let used = machine.read("/var/lib/arcus-rainbond/database-restored");
        assert_eq!(used.as_deref(), is_ours.then_some("db.example.com:3306\n"));
    }
}

#[test]
fn an_interrupted_load_is_repeated() {
    let lab = loaded(EXTERNAL, &["dump.sql"]);
    let machine = Machine::restoring(&lab, "0");
    machine.write("/breaks", "");
    assert!(machine.run(&lab, LOAD).unwrap_err().contains("not taken"));
    assert_eq!(machine.read(&format!("{SAVED}/loaded")), None);
    std::fs::remove_file(machine.path("/breaks")).unwrap();
    machine.run(&lab, LOAD).unwrap();
    assert_eq!(machine.read("/databases").unwrap(), "2\n");
}

#[test]
fn a_restore_warns_if_it_cannot_use_a_dump() {
    let service = r#"{"database": {"host": "db.shop.svc", "user": "rainbond"}}"#;
    for (config, saved, why) in [
        ("{}", &[][..], "has no dump"),
        ("{}", &OWN[..2], "cannot reach its volume"),
        (service, &OWN[..1], "a Service"),
    ] {
        let plan = restoring(config, saved, RestoreStage::Data).plan().unwrap();
        assert!(plan.steps.is_empty() && plan.warnings[0].message.contains(why));
    }
}

#[test]
fn the_backup_of_an_external_database_needs_one() {
    let refused = restoring("{}", &["dump.sql"], RestoreStage::Keys).refusal();
    assert_eq!(refused[0].code, "rainbond.restore-database");
}
