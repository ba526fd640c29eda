//! Disks return as new files with ext4. A stand-in for the agent sends their files.

use super::cluster::TestCluster;
use super::restore::{DAMAGE, noise, open_for_volume};

const SHARED: &str = "shared/claims/shop_db_1";
const PLACED: &str = "arcus-disks/claims/shop_db_1";
/// Prints the files of both file systems, with their sizes.
const FILES: &str = "cd /srv; find arcus-disks shared -type f -size +0 -printf '%p %s\\n' | sed 's|/20[0-9-]*/|/|' | sort";

fn saved(path: &str, mib: u32, commands: &str) -> TestCluster {
    let mut cluster = TestCluster::new().with_place();
    cluster.add_disk(path, mib, commands);
    cluster.lab.apply();
    cluster
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_disk_returns_with_its_size_from_its_last_complete_export() {
    super::sandbox::keep_root();
    let old = saved(PLACED, 256, "echo one >rows");
    old.sh("echo half >/srv/disks/shop_db_1/rows; echo 1 >/srv/statuses");
    assert!(!old.save_now());
    // An empty folder must not be saved in its stead.
    old.sh(&format!("umount /srv/arcus-disks; mkdir /srv/{SHARED}"));
    assert!(!old.save_now());
    assert_eq!(
        old.check("run"),
        "warned: error: /srv/arcus-disks is not mounted"
    );

    let mut new = old.reinstalled().with_place();
    new.restore_all(None);
    assert_eq!(new.sh(FILES), format!("{PLACED} {}", 256 << 20));
    assert_eq!(new.in_disk(PLACED, "ls -A; cat rows"), "rows\none");
    assert!(new.restore_with_warnings()[0].ends_with("still have files: claims/shop_db_1"));
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_restore_moves_a_disk_to_the_place_if_it_fits() {
    super::sandbox::keep_root();
    let mut cluster = saved(SHARED, 64, "yes | head -c 20M >rows; truncate -s 1T holes");
    cluster.sh("mount -o remount,size=45M /srv/arcus-disks");
    open_for_volume(&mut cluster, "shop_db_1", Some(128));
    assert_eq!(cluster.lab.refusal()[0].code, "backup.no-space");
    cluster.sh("mount -o remount,size=60M /srv/arcus-disks");
    cluster.lab.apply();
    assert_eq!(
        cluster.sh(FILES),
        format!(
            "{PLACED} {}\nshared/deleted-claims/shop_db_1.run1 {}",
            128 << 20,
            64 << 20
        )
    );
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --long backup"]
fn a_failed_download_leaves_the_disk_and_nothing_else() {
    super::sandbox::keep_root();
    let mut cluster = saved(PLACED, 32, &format!("{} >rows", noise("3M")));
    let before = cluster.sh(FILES);
    open_for_volume(&mut cluster, "shop_db_1", Some(32));
    let storage_fills = "case $* in *' dump '*) mount -o remount,size=2M /srv/arcus-disks ;; esac";
    for (commands, event) in [(storage_fills, ":"), (":", DAMAGE)] {
        cluster.before_restic(commands);
        cluster.sh(&format!(
            "mount -o remount,size=1G /srv/arcus-disks; {event}"
        ));
        let (_, error) = cluster.lab.failure();
        assert!(
            error.contains("claims/shop_db_1 is not restored"),
            "{error}"
        );
        assert_eq!(cluster.sh(FILES), before);
    }
    let mut new = cluster.reinstalled();
    assert!(new.restore_with_warnings()[0].contains("has failed: claims/shop_db_1 ("));
    assert_eq!(new.sh(FILES), "");
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --long backup"]
fn files_that_do_not_fit_into_a_new_disk_get_a_larger_one() {
    super::sandbox::keep_root();
    let mut old = TestCluster::new();
    old.add_disk(SHARED, 32, "yes | head -c 31M >rows");
    old.add_disk("shared/claims/many", 32, "seq 2100 | xargs touch");
    old.lab.apply();
    let mut new = old.reinstalled();
    assert_eq!(new.restore_with_warnings(), [""; 0]);
    new.in_disk(SHARED, "yes | head -c 31M | cmp - rows");
    assert_eq!(new.in_disk("shared/claims/many", "ls | wc -l"), "2100");
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --long backup"]
fn a_disk_that_release_4_has_saved_returns_with_its_acls() {
    super::sandbox::keep_root();
    let mut cluster = TestCluster::new();
    let host = cluster.lab.input().cluster_id;
    cluster.sh(&format!(
        "mkdir /srv/disk; cd /srv/disk; echo one >rows; chmod 640 rows; setfacl -m u:1:rw rows
         save() {{ restic backup --host {host} --stdin --tag \"$@\"; }}
         tar --create --sparse --xattrs --acls --numeric-owner . |
           save volume,path=claims/shop_db_1,run=1,disk --stdin-filename files.tar
         echo | save volume-list,full=1,$(ls /srv/nas/backups/snapshots | cut -c 1-8)
         echo | save kubernetes"
    ));
    cluster.restore_all(None);
    assert_eq!(
        cluster.in_disk(SHARED, "cat rows; getfacl -cn rows | xargs"),
        "one\nuser::rw- user:1:rw- group::r-- mask::rw- other::---"
    );
    cluster.sh(&format!(
        "tune2fs -f -O ^mmp /srv/{SHARED}; truncate -s 100G /srv/{SHARED}; resize2fs -f /srv/{SHARED}"
    ));
    assert_eq!(cluster.in_disk(SHARED, "cat rows"), "one");
}

/// A disk with a clone, whose files these commands create.
fn cloned(commands: &str) -> TestCluster {
    let mut cluster = TestCluster::new().with_place();
    cluster.add_disk(PLACED, 32, ":");
    cluster.sh(&format!(
        "mkdir -p /srv/clones/claims/shop_db_1; cd /srv/clones/claims/shop_db_1; {commands}"
    ));
    cluster.lab.apply();
    cluster
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn restic_reads_a_clone_itself_and_its_files_return_as_a_disk() {
    super::sandbox::keep_root();
    const LIST: &str = "find . -printf '%p %U %m %n %T@ %l\\n' | sort; getfacl -cn . rows; getfattr -d rows; cat rows";
    let old = cloned(
        "mkdir claims; echo one >rows; ln rows claims/twin; ln -s rows link; setfattr -n user.a -v b rows
         setfacl -m u:1:rw rows; setfacl -dm u:2:r .; chown 7 .; chmod 2750 .",
    );
    assert_eq!(old.count("tree"), 1);
    let files = old.sh(&format!("cd /srv/clones/claims/shop_db_1; {LIST}"));
    let mut new = old.reinstalled().with_place();
    new.restore_all(None);
    assert_eq!(new.in_disk(PLACED, LIST), files);

    old.sh("echo 1 >/srv/clones/stamp");
    assert!(old.save_now() && old.save_now());
    assert_eq!(old.count("tree"), 2, "an unchanged disk keeps its snapshot");
    old.sh("/usr/local/sbin/arcus-backup restic rebuild-index");
    assert!(old.run_timer() && old.save_now());
    assert_eq!(old.count("tree"), 3, "after a repair, it is read once");
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --long backup"]
fn a_clone_with_files_that_restic_would_damage_becomes_an_archive() {
    super::sandbox::keep_root();
    for (commands, check, wanted) in [
        ("truncate -s 1T holes", "stat -c %s holes", "1099511627776"),
        (
            "ln -s \"$(printf '\\377')\" link",
            "readlink link | od -An -tx1 | xargs",
            "ff 0a",
        ),
    ] {
        let old = cloned(commands);
        assert_eq!([old.count("tree"), old.count("disk")], [0, 1]);
        let mut new = old.reinstalled().with_place();
        new.restore_all(None);
        assert_eq!(new.in_disk(PLACED, check), wanted);
    }
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --long backup"]
fn a_clone_that_does_not_fit_into_a_new_disk_gets_a_larger_one() {
    super::sandbox::keep_root();
    let mut new = cloned("yes | head -c 31M >rows").reinstalled().with_place();
    assert_eq!(new.restore_with_warnings(), [""; 0]);
    new.in_disk(PLACED, "yes | head -c 31M | cmp - rows");
}
