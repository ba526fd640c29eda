//! The real scripts that rewrite the files of glusterd, killed before each change.

use arcus_changes::script::{Files, Script};

const STAND_INS: &str = "systemctl() { :; }; pkill() { :; }; glusterd() { :; }";

fn of_glusterd<'a>(files: &'a Files, path: &str) -> Option<&'a str> {
    Some(files.get(&format!("/var/lib/glusterd/{path}"))?)
}

#[test]
fn a_move_swaps_addresses_once() {
    let info = "brick-0=10.0.0.1:-data\nbrick-1=10.0.0.2:-data\nbrick-2=10.0.0.11:-data\n";
    let script = Script {
        text: include_str!("../../src/steps/operations/move.sh"),
        stand_ins: STAND_INS,
        files: &[
            ("/var/lib/glusterd/glusterd.info", "UUID=a\n"),
            ("/var/lib/glusterd/peers/b", "hostname1=10.0.0.2\n"),
            ("/var/lib/glusterd/vols/data/info", info),
            (
                "/var/lib/glusterd/vols/data/bricks/10.0.0.1:-data",
                "uuid=a\n",
            ),
            (
                "/var/lib/glusterd/arcus-move/addresses",
                "10.0.0.1 10.0.0.2\n10.0.0.2 10.0.0.3\n",
            ),
        ],
    };
    script.survives_each_kill(&[&["write"], &["finish"]], |files| {
        let moved = "brick-0=10.0.0.2:-data\nbrick-1=10.0.0.3:-data\nbrick-2=10.0.0.11:-data\n\
            user.arcus.former.10.0.0.1=moved\nuser.arcus.former.10.0.0.2=moved\n";
        assert_eq!(of_glusterd(files, "vols/data/info"), Some(moved));
        assert_eq!(of_glusterd(files, "peers/b"), Some("hostname1=10.0.0.3\n"));
        assert_eq!(
            of_glusterd(files, "vols/data/bricks/10.0.0.2:-data"),
            Some("uuid=a\n")
        );
        assert_eq!(of_glusterd(files, "vols/data/bricks/10.0.0.1:-data"), None);
        assert!(
            files.values().any(|it| it == info),
            "the old files are kept"
        );
    });
}

#[test]
fn a_taken_description_keeps_the_ports_of_the_own_bricks() {
    // Between `pack` and `take`, this becomes a node with an older description.
    let text = include_str!("../../src/steps/servers/description.sh").replace(
        "for action; do",
        "age() { echo version=1 >vols/data/info; echo port=2 >vols/data/bricks/own; command rm -f vols/data/bricks/new; }\nfor action; do",
    );
    let script = Script {
        text: &text,
        stand_ins: STAND_INS,
        files: &[
            (
                "/var/lib/glusterd/vols/data/info",
                "version=2\nnfs.disable=on\n",
            ),
            ("/var/lib/glusterd/vols/data/bricks/own", "port=1\n"),
            ("/var/lib/glusterd/vols/data/bricks/new", "port=3\n"),
        ],
    };
    script.survives_each_kill(&[&["drop", "pack"], &["age"], &["take"]], |files| {
        let found = ["info", "bricks/own", "bricks/new"]
            .map(|it| of_glusterd(files, &format!("vols/data/{it}")));
        assert_eq!(found, ["version=2\n", "port=2\n", "port=3\n"].map(Some));
        assert!(
            files.values().any(|it| it == "version=1\n"),
            "the old description is kept"
        );
    });
}
