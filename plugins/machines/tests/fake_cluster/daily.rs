//! Runs the real script for daily copies in a temporary folder.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use tempfile::TempDir;

/// A control plane with a platform, and these older copies.
fn node(older: &[&str]) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    let script = include_str!("../../src/daily.sh")
        .replace("/var/lib/arcus-kubernetes", root.path().to_str().unwrap())
        .replace("/usr/local/sbin", root.path().to_str().unwrap());
    for (name, text) in [
        ("keep-daily", script.as_str()),
        ("save", r#"echo objects >"$1/etcd.db""#),
        ("arcus-save-shop", "#!/bin/sh\necho rows >\"$1/dump.sql\""),
    ] {
        let path = root.path().join(name);
        fs::write(&path, text).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o700)).unwrap();
    }
    for day in older {
        fs::create_dir_all(root.path().join("daily").join(day)).unwrap();
    }
    root
}

/// Returns what the folder has afterwards. `percent`: the use of the disk. `kib`: the size of each copy.
fn run(root: &TempDir, percent: u32, kib: u32) -> Vec<String> {
    let line = format!(
        r#"systemctl() {{ false; }}; date() {{ echo 2027-01-09; }}; df() {{ echo {percent}%; }}; sync() {{ :; }}
        du() {{ set -- 2*; echo $(($# * {kib})); }}; . "$0""#
    );
    let mut command = Command::new("timeout");
    command.args(["60", "sh", "-c", &line]);
    command
        .arg(root.path().join("keep-daily"))
        .output()
        .unwrap();
    let entries = fs::read_dir(root.path().join("daily")).unwrap();
    let mut names =
        Vec::from_iter(entries.map(|it| it.unwrap().file_name().into_string().unwrap()));
    names.sort();
    names
}

#[test]
fn daily_copies_have_the_database_and_a_bounded_size() {
    let days = Vec::from_iter((1..9).map(|it| format!("2027-01-0{it}")));
    let days = Vec::from_iter(days.iter().map(String::as_str));
    for (kib, count) in [(1, 7), (1 << 20, 2), (3 << 20, 1)] {
        let root = node(&days);
        let kept = run(&root, 50, kib);
        assert_eq!(kept[..count - 1], days[9 - count..]);
        assert_eq!(kept[count - 1..], ["2027-01-09"]);
        for file in ["etcd.db", "plugins/shop/dump.sql"] {
            assert!(root.path().join("daily/2027-01-09").join(file).is_file());
        }
    }
}

#[test]
fn a_full_disk_gets_no_copy_and_loses_none() {
    let root = node(&["2027-01-08"]);
    assert_eq!(run(&root, 80, 1), ["2027-01-08", "failed"]);
    assert_eq!(run(&root, 80, 1), ["2027-01-08", "error", "failed"]);
    assert_eq!(run(&root, 79, 1), ["2027-01-08", "2027-01-09"]);
}
