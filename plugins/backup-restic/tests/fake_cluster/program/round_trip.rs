//! Seeded trees return as they were, in a folder and in a disk. `ARCUS_SEED` chooses another tree.

use super::cluster::TestCluster;

/// Formats of `printf`.
const NAMES: [&str; 10] = [
    "plain",
    "two words ",
    "-rf",
    r"line\nbreak",
    r"back\\slash",
    "*?[a]",
    r"\047\042$x",
    "数据",
    r"\377\376",
    "%0200d",
];

/// Commands that create `$it`. `$file` is an earlier file, and `$number` is random.
const KINDS: [&str; 8] = [
    r#"seq $number >"$it"; file=$it"#,
    r#"mkdir "$it"; set -- "$@" "$it""#,
    r#": >"$it""#,
    r#"ln "$file" "$it""#,
    r#"ln -s "../missing $number" "$it""#,
    r#"ln -s /srv/etcd "$it""#,
    r#"mkfifo "$it""#,
    r#"mkdir "$it"; echo older >"$it/than-acl"; setfacl -d -m g:$number:rwx "$it"; set -- "$@" "$it""#,
];

/// Commands that change a file or folder.
const CHANGES: [&str; 6] = [
    r#"setfacl -m u:$number:rw,u:1:r,g::r "$it""#,
    r#"setfattr -n "user.a=$number" -v 0x000aff "$it""#,
    r#"setfattr -n trusted.overlay.opaque -v y "$it""#,
    r#"[ -d "$it" ] || setfattr -n security.capability -v 0x0100000200040000000000000000000000000000 "$it""#,
    r#"chmod $(printf %o $((number % 4096))) "$it""#,
    r#"touch -d @${number}00000.123456789 "$it""#,
];

/// Prints all that must return.
const DESCRIBE: &str = r"{
    find . -printf '%p %y %m %U:%G %T@ %l\n' ! -type d -printf '%p %s %n\n' -type f -exec cksum {} +
    find . -exec getfattr -h -d -m - -e hex {} + | awk '/^# file/ { file = $0; next } NF { print file, $0 }'
    echo holes take little space: $(($(stat -c %b holes) < 8192))
} | sort | cat -v";

/// Commands that create a tree in the current directory. The arguments of their shell are its folders.
fn tree(mut seed: u64) -> String {
    let mut below = |limit: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) as usize % limit
    };
    let mut lines = vec![String::from(
        "set -- .; chown 70:71 .; chmod 2750 .; echo a >holes; truncate -s 8M holes; echo b >>holes; truncate -s 16M holes",
    )];
    for index in 0..64 {
        let (number, name) = (below(20_000), NAMES[below(NAMES.len())]);
        let changes = [(); 3].map(|()| CHANGES[below(CHANGES.len())]).join("; ");
        lines.push(format!(
            r#"number={number}; it=$(shift $((number % $#)); printf %s/ "$1"; printf -- '{name}'){index}
            {}; chown -h {}:{number} "$it"; if [ ! -L "$it" ] && [ ! -p "$it" ]; then {changes}; fi"#,
            KINDS[index % KINDS.len()],
            below(4_000_000),
        ));
    }
    lines.join("\n")
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn links_holes_owners_attributes_and_odd_names_return() {
    super::sandbox::keep_root();
    let tree = tree(std::env::var("ARCUS_SEED").map_or(1, |it| it.parse().unwrap()));
    let folder = "/srv/shared/claims/folder";
    let mut old = TestCluster::new();
    old.sh(&format!("mkdir -p {folder}; cd {folder}; {tree}"));
    old.add_disk("shared/claims/disk", 64, &tree);
    old.lab.apply();
    let mut new = old.reinstalled();
    assert_eq!(new.restore_with_warnings(), [""; 0]);
    for (source, restored) in [
        (
            "/srv/disks/disk",
            new.in_disk("shared/claims/disk", DESCRIBE),
        ),
        (folder, new.sh(&format!("cd {folder}; {DESCRIBE}"))),
    ] {
        old.install("/srv/restored", &(restored + "\n"));
        old.sh(&format!(
            "cd {source}; {DESCRIBE} | diff - /srv/restored >&2"
        ));
    }
    assert_eq!(new.sh("cat /var/lib/arcus-backup/notes/lost-acls || :"), "");
}
