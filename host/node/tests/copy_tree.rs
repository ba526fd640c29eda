//! Tests of copying and comparing directory trees in real shells.
#![cfg(unix)]

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, thread, time::Duration};

const LIBRARY: &str = concat!(
    include_str!("../src/sh/copy-tree/main.sh"),
    include_str!("../src/sh/copy-tree/scan.sh"),
    include_str!("../src/sh/copy-tree/copy.sh"),
    include_str!("../src/sh/copy-tree/remember.sh"),
    include_str!("../src/sh/copy-tree/compare.sh"),
);

struct Trees {
    folder: tempfile::TempDir,
}

struct Ended {
    status: i32,
    output: String,
}

impl Trees {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        for name in ["from/d/e", "to", "memory"] {
            fs::create_dir_all(folder.path().join(name)).unwrap();
        }
        let trees = Self { folder };
        for number in 0..30 {
            trees.write(&format!("from/d/f{number}"), &"x".repeat(number * 100));
        }
        for name in [
            &b"new\nline"[..],
            b"tab\there",
            b"back\\slash",
            b"back\\nslash",
            b"cr\rx",
            b"\xff\xfe latin",
            b"-",
            b"--help",
            b" lead",
            b"trail ",
            b"*",
            b"'q\"",
            b"$(x)",
        ] {
            fs::write(trees.at("from").join(OsStr::from_bytes(name)), name).unwrap();
        }
        fs::hard_link(trees.at("from/d/f1"), trees.at("from/hard")).unwrap();
        symlink("new\nline", trees.at("from/sym")).unwrap();
        symlink("/nowhere\t\\x", trees.at("from/dangling")).unwrap();
        fs::File::create(trees.at("from/sparse"))
            .unwrap()
            .set_len(20 << 20)
            .unwrap();
        fs::set_permissions(trees.at("from/d/f2"), fs::Permissions::from_mode(0o4751)).unwrap();
        fs::set_permissions(trees.at("from/d/e"), fs::Permissions::from_mode(0o1777)).unwrap();
        trees
    }

    fn at(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.at(name), text).unwrap();
    }

    fn sh(&self, shell: &[&str], line: &str) -> Ended {
        let script = format!(
            "{LIBRARY}\nset -u\ncd {}\n{line}\n",
            self.folder.path().display()
        );
        let output = Command::new(shell[0])
            .args(&shell[1..])
            .arg("-c")
            .arg(script)
            .env("LC_ALL", "C")
            .output()
            .unwrap();
        let printed = format!(
            "{}{}",
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr)
        );
        Ended {
            status: output.status.code().unwrap_or(-1),
            output: printed,
        }
    }

    /// The call of `copy_tree`, which copies `from` to `to`.
    fn call(&self, compare: bool) -> String {
        let (here, compare) = (self.folder.path().display(), u8::from(compare));
        format!("copy_tree {here}/from {here}/to 1 {compare} {here}/memory/receipt {here}/kept")
    }

    /// Copies `from` to `to`. Runs the shell code `meanwhile` between the copy and the comparison.
    fn copy(&self, compare: bool, meanwhile: &str) -> Ended {
        let between = if meanwhile.is_empty() {
            String::new()
        } else {
            format!(
                "eval \"real_$(sed -n '/^copy() {{/,/^}}/p' library)\"; copy() {{ real_copy \"$@\"; {meanwhile}; }}"
            )
        };
        fs::write(self.at("library"), LIBRARY).unwrap();
        self.sh(&["sh"], &format!("{between}\n{}", self.call(compare)))
    }

    fn receipt(&self) -> Option<String> {
        fs::read_to_string(self.at("memory/receipt")).ok()
    }

    /// Number of files of one side whose digests are stored from an earlier copy.
    fn kept(&self, side: &str) -> usize {
        fs::read(self.at("kept").join(side))
            .map_or(0, |bytes| bytes.iter().filter(|b| **b == b'\n').count())
    }
}

fn entries(path: &Path) -> usize {
    fs::read_dir(path).unwrap().count()
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn all_kinds_of_files_are_copied_and_compared() {
    for shell in [&["sh"][..], &["bash"], &["bash", "--posix"]] {
        let trees = Trees::new();
        let here = trees.folder.path().display().to_string();
        let ended = trees.sh(shell, &trees.call(true));
        assert_eq!(ended.status, 0, "{shell:?}: {}", ended.output);
        assert!(
            ended.output.contains("done: 45 files"),
            "{shell:?}: {}",
            ended.output
        );
        let receipt = trees.receipt().unwrap();
        assert!(
            receipt.contains(&format!(
                "source: {here}/from\ntarget: {here}/to\nfiles: 45\n"
            )) && receipt.contains("sha256"),
            "{receipt}"
        );
        assert_eq!(entries(&trees.at("from")), entries(&trees.at("to")));
        assert_eq!(
            fs::read(trees.at("to").join(OsStr::from_bytes(b"\xff\xfe latin"))).unwrap(),
            b"\xff\xfe latin"
        );
        assert_eq!(
            fs::read(trees.at("to").join("new\nline")).unwrap(),
            b"new\nline"
        );
        let meta = |name: &str| fs::metadata(trees.at(name)).unwrap();
        assert_eq!(meta("to/hard").ino(), meta("to/d/f1").ino());
        assert_eq!(meta("to/d/f2").mode() & 0o7777, 0o4751);
        assert!(
            meta("to/sparse").blocks() * 512 < 1 << 20,
            "sparse files stay sparse"
        );
        assert!(
            !trees.at("kept").exists(),
            "stored digests are removed after a comparison"
        );
    }
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_comparison_uses_digests_of_earlier_copies() {
    let trees = Trees::new();
    // Digests of newer files are not stored: such a file could change again with the same timestamp.
    thread::sleep(Duration::from_millis(3100));
    assert_eq!(trees.copy(false, "").status, 0);
    assert!(
        trees
            .receipt()
            .is_some_and(|receipt| !receipt.contains("sha256"))
    );
    assert_eq!(trees.kept("source"), 45);
    thread::sleep(Duration::from_millis(3100));
    assert_eq!(trees.copy(false, "").status, 0);
    assert_eq!(trees.kept("target"), 45);
    trees.write("from/d/f3", "changed");
    fs::remove_file(trees.at("from/d/f4")).unwrap();
    trees.write("from/d/late", "late");
    let counted = format!("add_digests() {{ command :; }}\n{}", trees.call(true));
    let counted = trees.sh(&["sh"], &counted);
    assert_ne!(counted.status, 0, "a file without digest is a difference");
    let ended = trees.copy(true, "");
    assert_eq!(ended.status, 0, "{}", ended.output);
    assert_eq!(fs::read_to_string(trees.at("to/d/f3")).unwrap(), "changed");
    assert!(!trees.at("to/d/f4").exists() && trees.at("to/d/late").exists());
}

/// The final copy handles only the files that changed after the live copy, for each kind of change.
#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn the_final_copy_handles_only_changed_files() {
    let attributes = Command::new("setfattr").arg("--version").output().is_ok();
    let with = |shell: &[&str]| {
        let trees = Trees::new();
        for folder in ["gone/deep", "moved/deep", "still"] {
            fs::create_dir_all(trees.at("from").join(folder)).unwrap();
            for number in 0..20 {
                trees.write(&format!("from/{folder}/x{number}"), "x");
            }
        }
        thread::sleep(Duration::from_millis(3100));
        let copy = |compare: bool, before: &str| {
            trees.sh(shell, &format!("{before}\n{}", trees.call(compare)))
        };
        assert_eq!(copy(false, "").status, 0);
        // After the first copy, its files were still too new to be stored.
        thread::sleep(Duration::from_millis(3100));
        assert_eq!(copy(false, "").status, 0);
        let known = fs::read(trees.at("kept/matched"))
            .unwrap()
            .split(|byte| *byte == b'\n')
            .count();
        assert!(known > 90, "{known} files are known");
        let change = "cd from; rm -r gone d/f4 sym; mv moved d/new; echo changed > d/f3; touch -d 2001-01-01 d/f5; chmod 600 d/f6; chown 12:34 d/f7; ln d/f8 d/again
ln -s elsewhere sym; rm d/f9; mkdir -p d/f9/now; echo late > 'late
line'; printf Y | dd of=d/f10 conv=notrunc status=none; rm dangling; cd ..";
        trees.sh(shell, change);
        if attributes {
            trees.sh(shell, "setfattr -n user.a -v b from/d/f11");
        }
        // Fails if the copy has to search the whole tree.
        let ended = copy(true, "copy() { stop again; }");
        assert_eq!(
            (ended.status, remaining(&trees).as_str()),
            (0, ""),
            "{shell:?}: {}",
            ended.output
        );
        assert!(
            !trees.at("to/gone").exists()
                && trees.at("to/d/f9/now").is_dir()
                && trees.at("to/d/new/deep/x3").exists()
        );
        assert_eq!(
            fs::metadata(trees.at("to/d/again")).unwrap().ino(),
            fs::metadata(trees.at("to/d/f8")).unwrap().ino()
        );
    };
    thread::scope(|scope| {
        scope.spawn(|| with(&["sh"]));
        scope.spawn(|| with(&["bash", "--posix"]));
    });
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_change_of_the_target_is_found() {
    thread::scope(|scope| {
        for (change, named) in [
            ("setfattr -n user.a -v b to/d/f9", "d/f9"),
            ("chmod 600 to/d/f9", "d/f9"),
            (
                "printf Y | dd of=to/d/f9 conv=notrunc status=none; touch -r from/d/f9 to/d/f9",
                "d/f9",
            ),
            ("rm to/d/f9; touch -r from/d to/d", "d/f9"),
            ("echo more > to/d/e/more; touch -r from/d/e to/d/e", "more"),
        ] {
            if change.starts_with("setfattr")
                && Command::new("setfattr").arg("--version").output().is_err()
            {
                continue;
            }
            scope.spawn(move || {
                let trees = Trees::new();
                for _ in 0..2 {
                    thread::sleep(Duration::from_millis(3100));
                    assert_eq!(trees.copy(false, "").status, 0);
                }
                trees.sh(&["sh"], change);
                let ended = trees.copy(true, "");
                assert!(
                    ended.status == 1 && ended.output.contains(named),
                    "{change}: {}",
                    ended.output
                );
                let ended = trees.copy(true, "");
                assert_eq!(
                    (ended.status, remaining(&trees).as_str()),
                    (0, ""),
                    "after {change}: {}",
                    ended.output
                );
            });
        }
    });
}

/// The changes that rsync would still make.
fn remaining(trees: &Trees) -> String {
    trees
        .sh(
            &["sh"],
            "rsync -aHAX --delete --dry-run --itemize-changes from/ to/",
        )
        .output
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_live_copy_corrects_an_existing_target() {
    for shell in [&["sh"][..], &["bash", "--posix"]] {
        let trees = Trees::new();
        // Several parallel copies change the times of folders.
        let old = fs::FileTimes::new()
            .set_modified(std::time::SystemTime::UNIX_EPOCH + Duration::from_secs(1_000_000_000));
        for folder in ["from/d/e", "from/d", "from"] {
            fs::File::open(trees.at(folder))
                .unwrap()
                .set_times(old)
                .unwrap();
        }
        let live = trees.call(false);
        // Fails if the copy has to search the whole tree.
        let ended = trees.sh(shell, &format!("copy() {{ stop again; }}\n{live}"));
        assert_eq!(
            (ended.status, remaining(&trees).as_str()),
            (0, ""),
            "{shell:?}: {}",
            ended.output
        );
        assert!(
            trees.at("to/sparse").metadata().unwrap().blocks() * 512 < 1 << 20,
            "sparse files stay sparse"
        );
        fs::remove_file(trees.at("to/d/f7")).unwrap();
        trees.write("to/d/f8", "torn");
        trees.write("to/d/e/more", "more");
        let ended = trees.sh(shell, &live);
        assert_eq!(
            (ended.status, remaining(&trees).as_str()),
            (0, ""),
            "{shell:?}: {}",
            ended.output
        );
    }
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn parallel_copies_report_their_total_progress() {
    let trees = Trees::new();
    fs::remove_file(trees.at("from/sparse")).unwrap();
    for number in 0..8 {
        trees.write(&format!("from/d/large{number}"), &"x".repeat(1 << 20));
    }
    trees.write("from/large", &"x".repeat(17 << 20));
    let slow = "rsync() { command rsync --bwlimit=7000 \"$@\"; }\ncp() { case $* in *large6*) sleep 2 ;; esac; command cp \"$@\"; }";
    let ended = trees.sh(&["sh"], &format!("{slow}\n{}", trees.call(false)));
    assert_eq!(
        (ended.status, remaining(&trees).as_str()),
        (0, ""),
        "{}",
        ended.output
    );
    let progress: Vec<&str> = ended
        .output
        .lines()
        .filter(|line| line.starts_with("copying: "))
        .collect();
    assert!(
        progress
            .iter()
            .any(|line| line.contains(" of 25 MB, ") && line.contains(" entries to check, about ")),
        "{}",
        ended.output
    );
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn errors_of_parallel_copies_are_reported() {
    let trees = Trees::new();
    // One parallel copy fails, and then the copy of the whole tree.
    let failing = "cp() { case $* in *f9*) echo no room >&2; return 1 ;; *) command cp \"$@\" ;; esac; }
rsync() { case $* in *progress2*' -- '*) command rsync \"$@\" >/dev/null; echo no room >&2; return 11 ;; *) command rsync \"$@\" ;; esac; }";
    let ended = trees.sh(&["sh"], &format!("{failing}\n{}", trees.call(false)));
    assert!(
        ended.status == 1
            && ended.output.contains("no room")
            && ended.output.contains("rsync ended with status 11"),
        "{}",
        ended.output
    );
    assert_eq!(trees.receipt(), None);
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn every_difference_is_found_and_leaves_no_receipt() {
    let trees = Trees::new();
    assert_eq!(trees.copy(true, "").status, 0);
    for (change, named) in [
        (
            "printf Y | dd of=to/d/f9 conv=notrunc status=none; touch -r from/d/f9 to/d/f9",
            "d/f9",
        ),
        ("rm to/d/f9; touch -r from/d to/d", "d/f9"),
        ("chmod 600 to/d/f9", "d/f9"),
        ("chown 12:34 to/d/f9", "d/f9"),
        ("touch -d 2001-01-01 to/d/f9", "d/f9"),
        (
            "rm to/hard; cp -p to/d/f1 to/hard; touch -r from to",
            "hard",
        ),
        (
            "ln -sfn elsewhere to/sym; touch -h -r from/sym to/sym; touch -r from to",
            "sym",
        ),
        ("mkdir to/more; touch -r from to", "more"),
        (
            "cp --sparse=never -p to/sparse s; cat s > to/sparse; touch -r from/sparse to/sparse; rm s",
            "sparse",
        ),
        ("echo > from/more", "more"),
        ("setfattr -n user.a -v b to/d/f9", "d/f9"),
        // `wc` is the last command before the trees count as equal.
        (
            "wc() { echo late >> from/d/f9; command wc \"$@\"; }",
            "changed during the comparison",
        ),
    ] {
        if change.starts_with("setfattr")
            && Command::new("setfattr").arg("--version").output().is_err()
        {
            continue;
        }
        let ended = trees.copy(true, change);
        assert_eq!(ended.status, 1, "{change}: {}", ended.output);
        assert!(ended.output.contains(named), "{change}: {}", ended.output);
        assert_eq!(trees.receipt(), None, "{change}");
        let _ = fs::remove_file(trees.at("from/more"));
        // The next copy corrects it, also if size and time are equal.
        let ended = trees.copy(true, "");
        assert_eq!(ended.status, 0, "after {change}: {}", ended.output);
    }
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn an_empty_folder_without_a_mount_deletes_nothing_in_the_target() {
    let trees = Trees::new();
    trees.write("to/kept", "data");
    let script = format!("rm -rf from && mkdir from\n{}", trees.call(false));
    let ended = trees.sh(&["sh"], &script);
    let said = &ended.output;
    assert!(said.contains("nothing is mounted there"), "{said}");
    assert_eq!((ended.status, entries(&trees.at("to"))), (1, 1));
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn too_little_space_is_an_error_before_the_copy() {
    let trees = Trees::new();
    let full = "df() { printf 'Avail\\n1000\\n'; }";
    let ended = trees.sh(&["sh"], &format!("{full}\n{}", trees.call(false)));
    assert_eq!(ended.status, 1);
    assert!(ended.output.contains("is too small"), "{}", ended.output);
    assert_eq!((entries(&trees.at("to")), trees.receipt()), (0, None));
}
