//! Changes of ranges, addresses, folders and registries on a running cluster.

use crate::common::{CONFIG, FEW, RELEASE, with, world};
use arcus_changes::*;
use arcus_kubernetes_rke2::Rke2;
use arcus_sdk::contract::inputs::{SharedDirectory, StorageOffer};
use arcus_sdk::fake::{Fixture, Lab, with_nodes};

const FIXED: Outcome = Refused("kubernetes.fixed");
const LOGIN: &str = "/registries/quay.io/login";
const API: &str = "/settings/kube-apiserver-arg";

fn fixture(config: &str) -> Fixture {
    let mut machines = world(&FEW);
    for (name, ..) in FEW {
        for folder in ["/srv/shared", "/srv/one", "/srv/two"] {
            machines.directory(name, folder);
        }
    }
    let fixture = with(config, machines)
        .secret("one", "first")
        .secret("two", "second");
    (fixture.provided("storage.mounted", &FEW.map(|it| it.0))).given(|given| {
        given.offers.storage = vec![("any".into(), StorageOffer::default())];
        // The plugin may write to all these folders.
        given.requirements.shared = Some(SharedDirectory {
            path: "/srv".into(),
            nodes: vec![],
            users: vec![],
            attach: true,
        });
    })
}

fn move_vip(fixture: &mut Fixture, address: &Value) {
    let address = address.as_str().unwrap();
    fixture.given.offers.gateway.as_mut().unwrap().address = address.into();
    let interface = &mut fixture.world.machine("k1").interfaces[1];
    *interface.addresses.last_mut().unwrap() = format!("{address}/24");
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    let login = |user: &str, secret: &str| json!({ "user": user, "password": format!("<secret:{secret}>") });
    let list = |one: &str| json!([one]);
    let never = |setting, value: &str| add(setting, value, Refused("kubernetes.settings"));
    Table::<Rke2>::new(json!({ "version": RELEASE }), fixture)
        .harmless(&["/image-bundle", "/package-version", "/version"])
        .check([
            each("/services", "10.97.0.0/16", "10.98.0.0/16", FIXED),
            each("/pods", "10.77.0.0/16", "10.78.0.0/16", FIXED),
            change("the VIP", "10.99.0.100", "10.99.0.101", Applied).also(move_vip),
            each("/cni", "calico", "cilium", FIXED),
            each("/names", list("one.example"), list("two.example"), Applied),
            each("/volumes/uploads", "10Gi", "20Gi", Applied),
            each("/shared-directory", "/srv/one", "/srv/two", FIXED)
                .with("/volumes/uploads", "10Gi"),
            each(
                "/mirrors/docker.io",
                list("https://one.example"),
                list("https://two.example"),
                Applied,
            ),
            each("/private-registry", "one.example", "two.example", Applied),
            change(
                "secret:registry-login",
                "b25lOm9uZQ==",
                "dHdvOnR3bw==",
                Applied,
            )
            .with("/private-registry", "one.example"),
            each(LOGIN, login("eva", "one"), login("bob", "two"), Applied)
                .seen_as("eva", "")
                .seen_as("bob", "")
                .seen_as("<secret:one>", "ZXZhOmZpcnN0")
                .seen_as("<secret:two>", "Ym9iOnNlY29uZA=="),
            add("/registries/quay.io/authority", "ca.pem", Applied).seen_as("ca.pem", "ca_file"),
            delete("/registries/quay.io/authority", "ca.pem", Applied).seen_as("ca.pem", "ca_file"),
            change(
                "/registries/quay.io/authority",
                "one.pem",
                "two.pem",
                Applied,
            )
            .also(|fixture, path| {
                let content = path.to_string();
                *fixture = fixture
                    .clone()
                    .artifact("authority-quay.io", content.as_bytes());
            }),
            each(
                "/settings/etcd-snapshot-dir",
                "/srv/one",
                "/srv/two",
                Applied,
            ),
            each(
                "/settings/cluster-domain",
                "one.example",
                "two.example",
                FIXED,
            ),
            each(API, list("event-ttl=2h"), list("event-ttl=3h"), Applied),
            each(
                API,
                list("etcd-prefix=/first"),
                list("etcd-prefix=/second"),
                FIXED,
            ),
            add(
                "/settings/kube-apiserver-arg+",
                list("--etcd-servers=https://one.example"),
                FIXED,
            ),
            never("/settings/data-dir", "/srv/one"),
            never("/settings/token", "word"),
            never("/settings/datastore-endpoint", "postgres://one.example"),
            never("/settings/cluster-reset-restore-path", "/srv/one/snapshot"),
        ]);
}

#[test]
fn a_change_of_use_from_kubeadm_is_refused() {
    let mut machines = world(&FEW);
    machines.machine("k2").unit("kubelet.service").active = true;
    let found = with_nodes(&Lab::<Rke2>::new(with(CONFIG, machines)).refusal());
    assert_eq!(found, ["kubernetes.foreign k2"]);
}
