//! A platform that needs network policies, with the built plugins.

use crate::common::Folder;

const EXAMPLE: &str = include_str!("../../examples/rainbond-6/cluster.yaml");
const PODS: &str = "    pods: 10.244.0.0/16\n";

#[test]
fn policies_cannot_be_turned_off_beside_it() {
    let existing = "use: rainbond\n  rainbond: { existing: true }\n";
    for network in ["routes", "flannel"] {
        let file = EXAMPLE.replace("routes", network);
        for file in [file.replace("use: rainbond\n", existing), file] {
            let validate = |line: &str| {
                let file = file.replace(PODS, &format!("{PODS}{line}"));
                Folder::with(&file).run(&["validate", "-o", "json"])
            };
            for line in ["", "    policies: true\n"] {
                let ran = validate(line);
                assert_eq!(ran.code, 0, "{ran:?}");
            }
            let ran = validate("    Policies: no\n");
            ran.must_fail(3, "cluster.policies-needed");
            let place = format!("/network/{network}/policies");
            assert!(ran.out.contains(&place), "{ran:?}");
        }
    }
}

#[test]
fn flannel_has_no_policies_without_kubernetes() {
    let file = include_str!("../../examples/rainbond-5/flannel/cluster.yaml");
    let validate = |line: &str| {
        let file = file.replace(PODS, &format!("{PODS}{line}"));
        Folder::with(&file).run(&["validate", "-o", "json"])
    };
    assert_eq!(validate("    policies: false\n").code, 0);
    validate("    policies: true\n").must_fail(3, "kubernetes.missing");
}
