//! `defaults: YEAR` with the built plugins.

use crate::common::Folder;

const KUBERNETES: &str = include_str!("../../examples/kubernetes/cluster.yaml");
const LEFT_OUT: &str = "cluster.default-left-out";

#[test]
fn the_line_alone_makes_no_example_invalid() {
    for example in [
        include_str!("../../examples/rainbond-5.0/cluster.yaml"),
        include_str!("../../examples/rke2/cluster.yaml"),
        include_str!("../../examples/separate-gateways/cluster.yaml"),
    ] {
        let folder = Folder::with(&format!("{example}defaults: 2027\n"));
        let checked = folder.run(&["validate", "-o", "json"]);
        assert!(
            checked.code == 0 && !checked.out.contains(LEFT_OUT),
            "{checked:?}"
        );
    }
}

#[test]
fn a_refused_setting_is_an_error_only_if_the_operator_wrote_it() {
    let (without_agent, _) = KUBERNETES.split_once("\nagent:").unwrap();
    let old = without_agent
        .replace("failover: fast", "")
        .replace("1.34.3", "1.29.3");
    let validate = |text: &str| Folder::with(text).run(&["validate", "-o", "json"]);
    let checked = validate(&old);
    assert!(
        checked.code == 0 && checked.out.contains(LEFT_OUT),
        "{checked:?}"
    );
    let checked = validate(&old.replace("  traefik:\n", "  traefik:\n    strict: true\n"));
    assert!(
        checked.code == 3 && checked.out.contains("traefik.kubernetes-version"),
        "{checked:?}"
    );
}
