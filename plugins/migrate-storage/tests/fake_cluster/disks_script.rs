//! Runs `disks.sh` and the host's copy with real rsync. Local folders stand for the mounts, and a function for `mountpoint`.

use std::path::PathBuf;
use std::process::Command;

const LIBRARY: &str = r#"
R=$(pwd -P) P=old/.arcus-migration
copy() { sh -c "$(cat "$CRATE"/../../host/node/src/sh/copy-tree/*.sh); copy_tree \"\$@\"" - "$R/$1" "$R/$2" 1 "$3" "$R/notes/$4" "$R/kept-$2"; }
# task NAME [CODE]: the code can replace programs.
task() { echo "$1" | sh -c "mountpoint() { :; }; sync() { :; }; ${2-:}; . \"\$CRATE/src/disks.sh\"" "$R/notes/disks.sh" "$R"; }
# Kills the task after each rename.
interrupted() {
  for _ in $(seq 20); do task "$1" 'mv() { command mv "$@"; kill -9 $$; }' && return; done
  return 1
}
put() { mkdir -p "${1%/*}" && echo "$2" >"$1"; }
show() { (cd "$1" && grep -ram 1 . . | sed 's/^..//; s/[0-9-]\{10\}/TODAY/' | sort); }
"#;

struct Folder(PathBuf);

impl Folder {
    fn new(name: &str) -> Self {
        let path = std::env::temp_dir().join(format!("arcus-{name}-{}", std::process::id()));
        std::fs::create_dir(&path).unwrap();
        let folder = Self(path);
        folder.sh("mkdir new notes; put $P/claims/db one; truncate -s 2M $P/claims/db");
        folder
    }

    fn sh(&self, lines: &str) -> String {
        let output = Command::new("timeout")
            .args(["120", "sh", "-ec", &format!("{LIBRARY}{lines}")])
            .envs([("CRATE", env!("CARGO_MANIFEST_DIR")), ("LC_ALL", "C")])
            .current_dir(&self.0)
            .output()
            .unwrap();
        assert!(output.status.success(), "{lines}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Each file with its first line.
    fn assert_files(&self, folder: &str, expected: &[&str]) {
        let found = self.sh(&format!("show {folder}"));
        assert_eq!(Vec::from_iter(found.lines()), expected);
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

#[test]
#[ignore = "needs rsync: cargo xtask test --lab"]
fn disks_join_the_other_volumes_and_return_with_their_changes() {
    let folder = Folder::new("disks-return");
    folder.sh("put old/claims/files/a folder; put old/claims/early early
        put old/deleted-claims/day/a a; put $P/deleted-claims/day/b b
        put $P/claims/brief brief; put $P/claims/logs logs; chmod 751 $P
        copy old new 0 live
        rm $P/claims/brief; echo two 1<>$P/claims/db
        task touch; copy old new 1 final; interrupted merge
        [ $(stat -c %b new/claims/db) -lt 1000 ]");
    folder.assert_files(
        "new",
        &[
            "claims/db:two",
            "claims/early:early",
            "claims/files/a:folder",
            "claims/logs:logs",
            "deleted-claims/day/a:a",
            "deleted-claims/day/b:b",
        ],
    );
    folder.sh("echo three 1<>new/claims/db; put new/claims/late late
        mv new/claims/logs new/deleted-claims/day; rm -r new/.arcus-migration
        mv old back; P=back/.arcus-migration
        interrupted split; copy new back 1 back
        [ $(find back -newermt tomorrow) = $P/claims/db ]
        task check; [ $(find back -newermt tomorrow | wc -l) = 0 ]
        [ $(stat -c %b $P/claims/db) -lt 1000 ]; [ $(stat -c %a $P) = 751 ]");
    folder.assert_files(
        "back",
        &[
            ".arcus-migration/claims/db:three",
            ".arcus-migration/deleted-claims/day/b:b",
            "claims/early:early",
            "claims/files/a:folder",
            "claims/late:late",
            "deleted-claims/day/a:a",
            "deleted-claims/day/logs:logs",
        ],
    );
}

#[test]
fn of_two_volumes_with_one_name_the_one_in_use_keeps_it() {
    let folder = Folder::new("disks-names");
    folder.sh(
        "put old/claims/db/a packed; put old/claims/web used; put $P/claims/web stale
        cp -a old/. new; touch notes/final; interrupted merge",
    );
    folder.assert_files(
        "new",
        &[
            "claims/db:one",
            "claims/web:used",
            "deleted-claims/TODAY/db.unused/a:packed",
            "deleted-claims/TODAY/web.unused:stale",
        ],
    );
}

#[test]
fn copy_that_has_missed_the_place_loses_its_receipt() {
    Folder::new("disks-missed").sh(r#"ln -s old back
        refuses() { touch notes/$2; if task $1 "$3"; then exit 1; fi; [ ! -e notes/$2 ]; }
        mkdir new/.arcus-migration
        refuses merge final :
        cp -a old/. new
        refuses merge final 'mountpoint() { [ "${3##*/}" = new ]; }'
        touch -d @1 $P/claims/db
        refuses check back :"#);
}

#[test]
fn only_a_disk_that_needs_recovery_gets_a_new_time() {
    let changed = Folder::new("disks-touch").sh(r"cp $P/claims/db $P/claims/crashed
        printf '\302' | dd of=$P/claims/db bs=1 seek=1120 conv=notrunc
        printf '\306' | dd of=$P/claims/crashed bs=1 seek=1120 conv=notrunc
        touch -d @1 $P/claims/*; task touch
        find $P -type f -newermt @2 -printf %f");
    assert_eq!(changed, "crashed");
}
