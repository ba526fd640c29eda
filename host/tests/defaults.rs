//! The defaults of the built plugins.

use crate::common::Folder;

const KUBERNETES: &str = include_str!("../../examples/kubernetes/cluster.yaml");
const LEFT_OUT: &str = "cluster.default-left-out";

#[test]
fn the_defaults_make_no_example_invalid() {
    for example in [
        include_str!("../../examples/rainbond-5/5.0/cluster.yaml"),
        include_str!("../../examples/rke2/cluster.yaml"),
        include_str!("../../examples/rainbond-5/separate-gateways/cluster.yaml"),
    ] {
        let folder = Folder::with(example);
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
    let checked = validate(&old.replace(
        "use: traefik\n",
        "use: traefik\n  traefik: { strict: true }\n",
    ));
    assert!(
        checked.code == 3 && checked.out.contains("traefik.kubernetes-version"),
        "{checked:?}"
    );
}
