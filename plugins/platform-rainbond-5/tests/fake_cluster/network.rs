//! The pod network that the installer set up must be the one that the cluster file selects.

use crate::common::{CHOSEN_NETWORK, NETWORK_SERVICES, NODES, done, lab, of_5_1};
use arcus_platform_rainbond_5::Rainbond;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::fake::Lab;

/// A cluster with Calico, as the cluster file selects.
fn installed() -> Lab<Rainbond> {
    let mut lab = lab(of_5_1());
    done(&mut lab);
    lab
}

#[test]
fn another_network_is_refused() {
    // The last value counts.
    let choice = "CLUSTER_NETWORK: calico\nCLUSTER_NETWORK: flannel\n";
    let services = "services:\n- name: flannel\n";
    for (nodes, path, text) in [
        (&["manage01"][..], CHOSEN_NETWORK, choice),
        (&["compute01", "compute02"], NETWORK_SERVICES, services),
    ] {
        let lab = installed();
        for node in nodes {
            lab.world().write(node, path, text);
        }
        let problems = lab.refusal();
        let expected = format!(
            "Rainbond set up flannel on {}, but the cluster file selects calico",
            nodes.join(", ")
        );
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert_eq!(problems[0].code, "rainbond.other-network");
        assert_eq!(problems[0].message, expected);
    }
}

#[test]
fn an_unfinished_installation_has_not_chosen_a_network() {
    let lab = lab(of_5_1());
    lab.world()
        .write("manage01", CHOSEN_NETWORK, "CLUSTER_NETWORK: flannel\n");
    assert!(lab.plan().is_ok());
}

#[test]
fn verify_finds_another_network() {
    let lab = installed();
    lab.world()
        .write("manage01", CHOSEN_NETWORK, "CLUSTER_NETWORK: flannel\n");
    lab.world().write(
        "compute01",
        NETWORK_SERVICES,
        "services:\n  - name: \"flannel\"\n",
    );
    let checks = lab.verify().unwrap().checks;
    for (id, node, detail) in [
        ("network", None, "flannel is deployed, not calico"),
        ("network-service", Some("compute01"), "flannel, not calico"),
    ] {
        let check = checks
            .iter()
            .find(|check| check.id == id && check.node.as_deref() == node)
            .unwrap_or_else(|| panic!("no check {id}"));
        assert!(
            check.outcome == Outcome::Failed && check.detail.contains(detail),
            "{check:?}"
        );
    }

    let mut lab = installed();
    let services = lab.world().text("compute02", NETWORK_SERVICES).unwrap();
    lab.advice("network-service@compute01", "flannel", |world| {
        world.write(
            "compute01",
            NETWORK_SERVICES,
            services.replace("calico", "flannel"),
        )
    })
    .by_hand("copy the file", |lab| {
        lab.world()
            .write("compute01", NETWORK_SERVICES, services.as_str())
    })
    .follow();
    lab.advice("network", "flannel is deployed", |world| {
        world.write("manage01", CHOSEN_NETWORK, "CLUSTER_NETWORK: flannel\n");
        for (node, ..) in NODES {
            world.write(
                node,
                NETWORK_SERVICES,
                services.replace("calico", "flannel"),
            );
        }
    })
    .by_hand("`network: { use: flannel }`", |lab| {
        lab.fixture().given.offers.network.as_mut().unwrap().kind = "flannel".into()
    })
    .follow();
}

#[test]
fn the_quick_check_passes_after_the_installation() {
    let checks = installed().health().unwrap();
    assert!(checks.iter().any(|it| it.id == "etcd"));
    assert!(checks.iter().all(|it| it.outcome == Outcome::Passed));
}
