//! Who may use the volume: the list of clients, and TLS.

use crate::common::{self, HA, converged, volume_of};
use arcus_sdk::fake::{Fixture, Lab};
use arcus_sdk::prelude::*;
use arcus_storage_glusterfs::Gluster;

fn option(lab: &Lab<Gluster>, name: &str) -> Option<String> {
    let options = volume_of(&lab.world(), "storage01", "data")
        .unwrap()
        .options;
    options.into_iter().find(|it| it.0 == name).map(|it| it.1)
}

fn with_tls() -> Fixture {
    common::fixture(3, &HA.replace('}', r#", "tls": true}"#))
}

arcus_sdk::properties!(Gluster, with_tls);

#[test]
fn the_list_of_clients_follows_the_cluster_file_and_an_open_volume_warns() {
    let mut lab = converged();
    assert_eq!(option(&lab, "auth.allow").unwrap(), "10.99.0.0/24,10.1.0.5");
    lab.fixture().given.preparation.storage_clients = None;
    lab.apply();
    assert_eq!(option(&lab, "auth.allow"), None);
    let (_, check) = lab
        .checks()
        .into_iter()
        .find(|it| it.0 == "closed")
        .unwrap();
    assert!(
        check.outcome.word() == "warned" && check.detail.contains("close-storage: true"),
        "{check:?}"
    );
}

#[test]
fn tls_stops_a_running_volume_with_consent_and_gives_all_nodes_one_key() {
    let mut fixture = with_tls();
    fixture.world = converged().world().clone();
    let mut lab = Lab::<Gluster>::new(fixture);
    assert_eq!(lab.step("tls-stop:data").disrupts, [Disruption::Outage]);
    assert!(
        lab.step("tls-stop:data")
            .after
            .contains(&"tls-certificate:storage03".into())
    );
    lab.apply();
    assert_eq!(lab.world().memory["server.ssl"], "on");
    assert_eq!(
        lab.world()
            .text("compute01", "/etc/ssl/arcus-gluster.key")
            .unwrap(),
        "key of storage01"
    );
    assert!(lab.bad_checks().is_empty() && lab.apply().performed().is_empty());

    let mut fixture = common::ha();
    fixture.world = lab.world().clone();
    let mut lab = Lab::<Gluster>::new(fixture);
    lab.apply();
    assert_eq!(lab.world().memory["server.ssl"], "off");
    assert!(lab.bad_checks().is_empty());
}

#[test]
fn with_an_agent_the_volume_always_has_a_list_of_refused_clients() {
    let mut lab = converged();
    assert_eq!(option(&lab, "auth.reject"), None);
    lab.fixture().given.offers.agent = Some(arcus_sdk::contract::inputs::AgentOffer {
        disks: false,
        addresses: Vec::new(),
    });
    assert!(!lab.fixture().given.fast_failover);
    lab.apply();
    assert_eq!(option(&lab, "auth.reject").unwrap(), "0.0.0.0");
}

#[test]
fn ranges_are_split_at_whole_bytes() {
    let mut lab = converged();
    let set = |lab: &mut Lab<Gluster>, all: &[&str]| {
        lab.fixture().given.preparation.storage_clients =
            Some(all.iter().map(ToString::to_string).collect())
    };
    set(&mut lab, &["10.1.2.0/23", "10.2.0.6/31", "10.3.0.0/16"]);
    lab.apply();
    assert_eq!(
        option(&lab, "auth.allow").unwrap(),
        "10.1.2.0/24,10.1.3.0/24,10.2.0.6,10.2.0.7,10.3.0.0/16"
    );
    set(&mut lab, &["10.1.0.0/17", "10.2.0.0/17", "10.3.0.0/17"]);
    assert_eq!(lab.refusal()[0].code, "gluster.many-clients");
}

#[test]
fn the_key_of_the_first_server_does_not_replace_another() {
    const KEY: &str = "/etc/ssl/arcus-gluster.key";
    let mut lab = Lab::<Gluster>::new(with_tls());
    lab.apply();
    lab.world().write("storage01", KEY, "another");
    assert_eq!(lab.refusal()[0].code, "secret.conflict");
    lab.world().remove("storage01", KEY);
    lab.apply();
    let key = lab.world().text("storage01", KEY);
    assert_eq!(key.unwrap(), "key of storage01");
}
