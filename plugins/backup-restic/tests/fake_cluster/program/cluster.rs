//! A fake cluster of one node, whose jobs and queries really run, in a sandbox.

use super::sandbox::Sandbox;
use arcus_backup_restic::Restic;
use arcus_sdk::fake::{Fixture, Invocation, Lab, Package, World};
use arcus_sdk::prelude::*;
use std::rc::Rc;
use std::sync::OnceLock;

pub const NODE: &str = "k1";
pub const PROGRAM: &str = "/usr/local/sbin/arcus-backup";
const PASSWORD: &str = "a long password";
const REPOSITORY: &str = "/srv/nas/backups";
/// The folders in which the program leaves files that the plugin probes.
const RESULTS: [&str; 2] = ["/var/lib/arcus-backup/notes", "/var/lib/arcus-restore"];

pub struct TestCluster {
    pub lab: Lab<Restic>,
    sandbox: Rc<Sandbox>,
}

impl TestCluster {
    /// Before the first apply, with an empty storage.
    pub fn without_repository() -> Self {
        let sandbox = Rc::new(Sandbox::new());
        let save = include_bytes!("save-standin.sh");
        sandbox.write("/var/lib/arcus-kubernetes/save", 0o700, save);
        sandbox.write("/srv/etcd", 0o600, b"objects");
        let mut world = World::new();
        world.node(NODE, "10.0.0.1", &["control-plane"]);
        world.offers(Package::new("restic", "0.14"));
        let own = sandbox.clone();
        world.simulate(move |world, invocation| match invocation.argv[0].as_str() {
            "sh" | PROGRAM => Some(run(&own, world, invocation)),
            _ => None,
        });
        let lab = Lab::new(fixture(world));
        Self { lab, sandbox }
    }

    /// The same, with an empty repository that opens fast.
    pub fn new() -> Self {
        static ARCHIVE: OnceLock<Vec<u8>> = OnceLock::new();
        Self::with_repository(ARCHIVE.get_or_init(|| {
            let commands = with_login(include_str!("fast-repository.sh"));
            Sandbox::new().pipe(&commands, b"")
        }))
    }

    /// Applies, with consent if the repository already has backups.
    pub fn adopt(&mut self) {
        self.lab.failure();
        self.lab.apply();
    }

    /// Lets the storage offer a place for disks.
    pub fn with_place(mut self) -> Self {
        let fixture = self.lab.fixture();
        *fixture = fixture
            .clone()
            .given(|given| given.offers.disks = given.offers.storage.clone());
        self
    }

    /// Adds a disk with this path below /srv. A stand-in for the agent sends the files that `commands` create.
    pub fn add_disk(&self, path: &str, mib: u32, commands: &str) {
        self.install(
            "/usr/local/bin/arcus-agent",
            include_str!("agent-standin.sh"),
        );
        let (parent, name) = path.rsplit_once('/').unwrap();
        self.sh(&format!(
            "cd /srv; mkdir -p {parent} disks/{name}; truncate -s {mib}M {path}; cd disks/{name}; {commands}"
        ));
    }

    /// Checks the disk with this path below /srv, and runs commands in it.
    pub fn in_disk(&self, path: &str, commands: &str) -> String {
        self.sh(&format!(
            "e2fsck -fn /srv/{path} >&2; mkdir -p /srv/open; mount -o loop,ro /srv/{path} /srv/open
             (cd /srv/open; {commands}); umount /srv/open"
        ))
    }

    /// Lets shell commands run before each start of restic. They get its arguments.
    pub fn before_restic(&self, commands: &str) {
        let real = std::env::var("ARCUS_RESTIC").unwrap_or("/usr/bin/restic".into());
        let text = format!("#!/bin/sh\n{commands}\nexec {real} \"$@\"\n");
        self.install("/usr/local/sbin/restic", &text);
    }

    /// Changes a line of the settings, until the next apply.
    pub fn set(&self, line: &str) {
        let (key, _) = line.split_once('=').unwrap();
        self.sh(&format!("cd /var/lib/arcus-backup; sed -i -e '1a {line}' -e /^{key}=/d wanted/settings notes/working/settings"));
    }

    /// All present backups expire with the next one: restic's list now dates them years earlier.
    pub fn let_backups_expire(&self) {
        self.set("keep-at-least=1");
        self.sh("ls /srv/nas/backups/snapshots >/srv/aged; mkdir -p /usr/local/aged");
        self.install("/usr/local/aged/restic", include_str!("aged-restic.sh"));
    }

    /// Writes a program.
    pub fn install(&self, path: &str, text: &str) {
        self.sandbox.write(path, 0o700, text.as_bytes());
    }

    /// After an apply, which has saved a storage with these files.
    pub fn saved(files: &[(&str, &str)]) -> Self {
        let mut cluster = Self::new();
        cluster.write(files);
        cluster.lab.apply();
        cluster
    }

    /// A new node with an empty storage and a copy of the repository.
    pub fn reinstalled(&self) -> Self {
        Self::with_repository(
            &self
                .sandbox
                .pipe("tar -c --exclude arcus-reserve -C /srv/nas .", b""),
        )
    }

    /// A new node with an empty storage. The tar archive has the repository as `backups`.
    pub fn with_repository(archive: &[u8]) -> Self {
        let cluster = Self::without_repository();
        cluster.sandbox.pipe("tar -x -C /srv/nas", archive);
        cluster
    }

    /// Runs shell commands that must succeed. They can use restic without the program.
    pub fn sh(&self, commands: &str) -> String {
        let output = self.sandbox.pipe(&with_login(commands), b"");
        String::from_utf8(output).unwrap().trim_end().into()
    }

    /// Writes files to the storage.
    pub fn write(&self, files: &[(&str, &str)]) {
        for (path, text) in files {
            let path = format!("/srv/shared/{path}");
            self.sandbox.write(&path, 0o644, text.as_bytes());
        }
    }

    /// All files below a folder of the storage, as `PATH:TEXT`, with blanks between them.
    pub fn files(&self, folder: &str) -> String {
        let found = self.sh(&format!("cd /srv/shared/{folder}; grep -r '' | sort"));
        found.replace('\n', " ")
    }

    /// Covers a folder of the storage with a FUSE mount whose client has died. Each access fails with ENOTCONN.
    pub fn disconnect(&self, folder: &str) {
        self.sh(&format!(
            "mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 dead /srv/shared/{folder} 3<>/dev/fuse"
        ));
    }

    /// Adds a backup of the whole storage, as release 3 did, with this tag and time, such as `2 days ago`.
    pub fn add_backup(&self, kind: &str, time: &str) {
        let host = self.lab.input().cluster_id;
        self.sh(&format!(
            "cd /srv/shared; restic backup --host {host} --tag {kind} --time \"$(date -d '{time}' '+%F %T')\" ."
        ));
    }

    /// The number of backups with this tag, as restic itself reports it.
    pub fn count(&self, kind: &str) -> usize {
        let lists = if kind == "volumes" {
            "--tag volume-list"
        } else {
            ""
        };
        let all = self.sh(&format!(
            "restic snapshots --no-lock --json --tag {kind} {lists}"
        ));
        all.matches("\"short_id\"").count()
    }

    /// Runs `arcus-backup now`. Returns whether it succeeded.
    pub fn save_now(&self) -> bool {
        self.sandbox.run(&[PROGRAM, "now"], b"").status == 0
    }

    /// The messages of the warnings of the next plan.
    pub fn warnings(&self) -> Vec<String> {
        Vec::from_iter(
            self.lab
                .plan()
                .unwrap()
                .warnings
                .into_iter()
                .map(|it| it.message),
        )
    }

    /// Runs the command of the installed timer. Returns whether it succeeded.
    pub fn run_timer(&self) -> bool {
        let path = "/etc/systemd/system/arcus-backup.service";
        let unit = self.lab.world().text(NODE, path).unwrap();
        let command = unit.lines().find_map(|it| it.strip_prefix("ExecStart="));
        let argv = Vec::from_iter(command.unwrap().split(' '));
        self.sandbox.run(&argv, b"").status == 0
    }

    /// A check of `arcus verify`, as `OUTCOME: DETAIL`.
    pub fn check(&self, id: &str) -> String {
        let checks = self.lab.checks();
        let (_, check) = checks.iter().find(|(_, it)| it.id == id).unwrap();
        format!("{}: {}", check.outcome.word(), check.detail)
    }

    /// Applies these stages of `arcus restore`.
    pub fn restore(&mut self, stages: &[RestoreStage], before: Option<&str>) {
        for stage in stages {
            self.lab.restoring(RestoreRequest {
                stage: *stage,
                id: "run1".into(),
                before: before.map(Into::into),
                claim: None,
            });
            self.lab.apply();
        }
    }

    /// Applies all stages of `arcus restore` but the last one. Returns the warnings of that one.
    pub fn restore_with_warnings(&mut self) -> Vec<String> {
        use RestoreStage::{Close, Data, Keys, Open};
        self.restore(&[Open, Keys, Data], None);
        self.lab.restoring(RestoreRequest {
            stage: Close,
            id: "run1".into(),
            before: None,
            claim: None,
        });
        self.warnings()
    }

    /// Applies all stages of `arcus restore`.
    pub fn restore_all(&mut self, before: Option<&str>) {
        use RestoreStage::{Close, Data, Keys, Open};
        self.restore(&[Open, Keys, Data, Close], before);
    }
}

fn with_login(commands: &str) -> String {
    format!(
        "export TZ=UTC RESTIC_CACHE_DIR=/run/cache RESTIC_REPOSITORY={REPOSITORY} RESTIC_PASSWORD='{PASSWORD}'\n{commands}"
    )
}

fn fixture(world: World) -> Fixture {
    let config = format!(r#"{{"repository": "{REPOSITORY}"}}"#);
    Fixture::new(include_str!("../../../manifest.toml"), config, world)
        .secret("backup-password", PASSWORD)
        .provided(milestone::KUBERNETES_JOINED, &[NODE])
        .provided(milestone::STORAGE_MOUNTED, &[NODE])
        .given(|given| {
            given.artifacts = vec!["agent-amd64".into()];
            given.offers.storage = vec![("storage".into(), StorageOffer::default())];
            given.offers.kubernetes = Some(KubernetesOffer {
                nodes: vec![NODE.into()],
                kubeconfig: "/etc/kubernetes/admin.conf".into(),
                ..KubernetesOffer::default()
            });
            given.requirements.shared = Some(SharedDirectory {
                path: "/srv/shared".into(),
                nodes: vec![NODE.into()],
                attach: true,
                users: Vec::new(),
            });
        })
}

/// Copies what the plugin has installed to the sandbox, runs the program, and shows its results to the fake node.
fn run(sandbox: &Sandbox, world: &mut World, invocation: &Invocation) -> Output {
    let machine = world.machine(NODE);
    for (path, file) in &machine.files {
        let is_own = path == PROGRAM || path.starts_with("/var/lib/arcus-backup/wanted/");
        let version = file.changed.to_string();
        if is_own && machine.memory.insert(path.clone(), version.clone()) != Some(version) {
            match &file.content[..] {
                b"artifact agent-amd64" => link_binary(sandbox),
                content => sandbox.write(path, file.mode, content),
            }
        }
    }
    let output = sandbox.run(&invocation.argv, &invocation.stdin);
    if invocation.argv[0] == PROGRAM
        && !["inspect", "list", "preview", "times"].contains(&&*invocation.argv[1])
    {
        (machine.files).retain(|path, _| !RESULTS.iter().any(|it| path.starts_with(it)));
        let find = [&["find"][..], &RESULTS, &["-maxdepth", "1", "-type", "f"]].concat();
        for path in sandbox.run(&find, b"").text().lines() {
            let is_read = path.contains("/done-");
            let content = is_read.then(|| sandbox.run(&["cat", path], b"").text());
            world.write(NODE, path, content.unwrap_or_default());
        }
    }
    output
}

fn link_binary(sandbox: &Sandbox) {
    let binary =
        std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("debug/arcus-agent");
    assert!(binary.exists(), "run `cargo xtask build` first");
    sandbox.run(&["ln", "-sf", binary.to_str().unwrap(), PROGRAM], b"");
}
