//! Tests that a third-party plugin is used only if exactly this file is pinned and approved for this cluster.

use std::fs;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use arcus_plan::manifest::Manifest;
use arcus_plugin::{Approval, ApprovalError, Approvals, Inspection, Lock, Pin, Refusal, admit};

const CLUSTER: &str = "4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01";
const OTHER: &str = "9b1f7a52-6c0e-4d8e-9f43-5d2b8c7a1e60";

fn component(version: &str, write: &str) -> Inspection {
    let text = format!(
        "name = \"storage-x\"\nversion = {version:?}\nconcern = \"storage\"\ncontract = \"0.5\"\nsummary = \"x\"\n[permissions]\nroles = [\"storage\"]\nactions = [\"file\"]\nwrite = [{write:?}]\n"
    );
    let manifest = Manifest::from_toml(&text).unwrap();
    Inspection {
        digest: arcus_plugin::digest(text.as_bytes()),
        manifest,
        size: text.len(),
        imports: vec![],
        withheld: vec![],
        exports: vec![],
        interfaces: vec![],
    }
}

fn lock(inspection: &Inspection) -> Lock {
    Lock {
        pins: [(
            "storage-x".to_owned(),
            Pin::of(inspection, "./x.wasm", None),
        )]
        .into(),
    }
}

/// The operator's folder of approvals, and the folder of a cluster file.
struct Folders {
    temp: tempfile::TempDir,
}

impl Folders {
    fn new() -> Self {
        let temp = tempfile::tempdir().unwrap();
        fs::create_dir(temp.path().join("project")).unwrap();
        Self { temp }
    }

    fn path(&self) -> PathBuf {
        self.temp.path().join("state/approvals")
    }

    fn project(&self) -> PathBuf {
        self.temp.path().join("project")
    }

    fn open(&self) -> Approvals {
        Approvals::open(&self.path(), &self.project()).unwrap()
    }

    fn record(&self, cluster: &str, inspection: &Inspection) -> PathBuf {
        self.path()
            .join(cluster)
            .join("storage-x")
            .join(&inspection.digest)
            .with_extension("json")
    }
}

fn approve(approvals: &Approvals, inspection: &Inspection, at: &str) {
    approvals
        .keep(&Approval::of(inspection, CLUSTER, "eva@desk", at))
        .unwrap();
}

#[test]
fn plugin_must_be_pinned_and_approved() {
    let folders = Folders::new();
    let approvals = folders.open();
    let one = component("1.0.0", "/srv/x");
    assert!(matches!(
        admit(&Lock::default(), Some(&approvals), CLUSTER, &one),
        Err(Refusal::NotPinned)
    ));
    assert!(matches!(
        admit(&lock(&one), Some(&approvals), CLUSTER, &one),
        Err(Refusal::NotApproved(None))
    ));
    // Without a folder of approvals, nothing is approved.
    assert!(matches!(
        admit(&lock(&one), None, CLUSTER, &one),
        Err(Refusal::NotApproved(None))
    ));
    approve(&approvals, &one, "2026-01-01");
    admit(&lock(&one), Some(&approvals), CLUSTER, &one).unwrap();
    // The approval is stored on disk.
    admit(&lock(&one), Some(&folders.open()), CLUSTER, &one).unwrap();
    assert!(approvals.forget(CLUSTER, "storage-x").unwrap());
    assert!(matches!(
        admit(&lock(&one), Some(&approvals), CLUSTER, &one),
        Err(Refusal::NotApproved(None))
    ));
}

#[test]
fn approval_is_valid_for_one_file_in_one_cluster() {
    let folders = Folders::new();
    let approvals = folders.open();
    let (one, two) = (
        component("1.0.0", "/srv/x"),
        component("1.1.0", "/etc/cron.d"),
    );
    approve(&approvals, &one, "2026-01-01");
    assert!(matches!(
        admit(&lock(&one), Some(&approvals), OTHER, &one),
        Err(Refusal::NotApproved(None))
    ));
    // The file was replaced between plan and apply.
    let refusal = admit(&lock(&one), Some(&approvals), CLUSTER, &two).unwrap_err();
    assert!(
        matches!(&refusal, Refusal::OtherThanPinned(pin) if pin.version == "1.0.0"),
        "{refusal:?}"
    );
    // Another person pinned the new file, and it arrived with `git pull`.
    let refusal = admit(&lock(&two), Some(&approvals), CLUSTER, &two).unwrap_err();
    assert!(
        matches!(&refusal, Refusal::NotApproved(Some(before)) if before.version == "1.0.0"),
        "{refusal:?}"
    );
    let message = refusal.message(&two);
    assert!(
        message.contains("1.0.0 was") && message.contains("+ permissions.write = \"/etc/cron.d\""),
        "{message}"
    );
    assert!(
        refusal
            .help("storage-x")
            .contains("arcus plugin approve storage-x")
    );
}

#[test]
fn edited_lock_file_is_reported() {
    let folders = Folders::new();
    let approvals = folders.open();
    let one = component("1.0.0", "/srv/x");
    approve(&approvals, &one, "2026-01-01");
    for (field, edit) in [
        (
            "version",
            (|pin: &mut Pin| pin.version = "9.0.0".into()) as fn(&mut Pin),
        ),
        ("permissions", |pin| {
            pin.permissions.write = vec!["/etc".into()]
        }),
        ("permissions", |pin| pin.permissions.roles.clear()),
    ] {
        let mut lock = lock(&one);
        edit(lock.pins.get_mut("storage-x").unwrap());
        let refusal = admit(&lock, Some(&approvals), CLUSTER, &one).unwrap_err();
        assert!(
            matches!(refusal, Refusal::LockEdited(found) if found == field),
            "{field}: {refusal:?}"
        );
    }
    let mut lock = lock(&one);
    lock.pins.get_mut("storage-x").unwrap().digest = "00".repeat(32);
    assert!(matches!(
        admit(&lock, Some(&approvals), CLUSTER, &one),
        Err(Refusal::OtherThanPinned(_))
    ));
}

#[test]
fn copied_or_edited_approvals_are_invalid() {
    let folders = Folders::new();
    let approvals = folders.open();
    let (one, two) = (
        component("1.0.0", "/srv/x"),
        component("1.1.0", "/etc/cron.d"),
    );
    approve(&approvals, &one, "2026-01-01");
    let copy = |to: &Path, edit: &dyn Fn(String) -> String| {
        let mut private = fs::DirBuilder::new();
        (private.recursive(true).mode(0o700))
            .create(to.parent().unwrap())
            .unwrap();
        fs::write(
            to,
            edit(fs::read_to_string(folders.record(CLUSTER, &one)).unwrap()),
        )
        .unwrap();
        fs::set_permissions(to, fs::Permissions::from_mode(0o600)).unwrap();
    };
    copy(&folders.record(OTHER, &one), &|text| text);
    assert!(matches!(
        admit(&lock(&one), Some(&approvals), OTHER, &one),
        Err(Refusal::NotApproved(None))
    ));
    // An approval under the name of another file, unchanged and with the other file's digest. The permissions still
    // differ.
    copy(&folders.record(CLUSTER, &two), &|text| text);
    assert!(matches!(
        admit(&lock(&two), Some(&approvals), CLUSTER, &two),
        Err(Refusal::NotApproved(_))
    ));
    copy(&folders.record(CLUSTER, &two), &|text| {
        text.replace(&one.digest, &two.digest)
            .replace("1.0.0", "1.1.0")
    });
    assert!(matches!(
        admit(&lock(&two), Some(&approvals), CLUSTER, &two),
        Err(Refusal::NotApproved(_))
    ));
    copy(&folders.record(CLUSTER, &one), &|text| {
        text.replace("{", "{ \"more\": 1, ")
    });
    assert!(matches!(
        admit(&lock(&one), Some(&approvals), CLUSTER, &one),
        Err(Refusal::Unknown(ApprovalError::Damaged { .. }))
    ));
}

#[test]
fn approvals_that_others_can_write_are_refused() {
    let folders = Folders::new();
    let one = component("1.0.0", "/srv/x");
    approve(&folders.open(), &one, "2026-01-01");
    assert_eq!(fs::metadata(folders.path()).unwrap().mode() & 0o7777, 0o700);
    assert_eq!(
        fs::metadata(folders.record(CLUSTER, &one)).unwrap().mode() & 0o7777,
        0o600
    );
    for path in [
        folders.record(CLUSTER, &one),
        folders.path().join(CLUSTER).join("storage-x"),
        folders.path().join(CLUSTER),
    ] {
        let before = fs::metadata(&path).unwrap().permissions();
        fs::set_permissions(&path, fs::Permissions::from_mode(before.mode() | 0o020)).unwrap();
        let refusal = admit(&lock(&one), Some(&folders.open()), CLUSTER, &one).unwrap_err();
        assert!(
            matches!(&refusal, Refusal::Unknown(ApprovalError::NotPrivate { .. })),
            "{}: {refusal:?}",
            path.display()
        );
        fs::set_permissions(&path, before).unwrap();
    }
    fs::set_permissions(folders.path(), fs::Permissions::from_mode(0o777)).unwrap();
    assert!(matches!(
        Approvals::open(&folders.path(), &folders.project()),
        Err(ApprovalError::NotPrivate { .. })
    ));
    // Inside the folder of the cluster file, directly and through a link.
    let inside = folders.project().join("state");
    assert!(matches!(
        Approvals::open(&inside, &folders.project()),
        Err(ApprovalError::NotPrivate { .. })
    ));
    symlink(&inside, folders.temp.path().join("link")).unwrap();
    assert!(matches!(
        Approvals::open(&folders.temp.path().join("link"), &folders.project()),
        Err(ApprovalError::NotPrivate { .. })
    ));
    // A link instead of an approval is not followed.
    fs::set_permissions(folders.path(), fs::Permissions::from_mode(0o700)).unwrap();
    let record = folders.record(CLUSTER, &one);
    fs::rename(&record, folders.temp.path().join("elsewhere")).unwrap();
    symlink(folders.temp.path().join("elsewhere"), &record).unwrap();
    assert!(matches!(
        admit(&lock(&one), Some(&folders.open()), CLUSTER, &one),
        Err(Refusal::Unknown(_))
    ));
}
