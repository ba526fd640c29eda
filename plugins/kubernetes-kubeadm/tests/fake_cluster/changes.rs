//! Changes of ranges, addresses, folders, registries and keys on a running cluster.

use crate::common::{CONFIG, FEW, storage, with, world};
use arcus_changes::*;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::inputs::SharedDirectory;
use arcus_sdk::fake::{Fixture, Lab, World, with_nodes};

const FIXED: Outcome = Refused("kubernetes.fixed");
const LOSES_DATA: Outcome = Consent("data-loss:k1 data-loss:k2");
const OUTAGE: Outcome = Consent("outage");
const ENCRYPTION: &str = "/api-server/encryption-provider-config";
const LOGIN: &str = "/registries/quay.io/login";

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
    fixture.given(|given| {
        given.offers.storage.push(storage());
        // The plugin may write to all these folders.
        given.requirements.shared = Some(SharedDirectory {
            path: "/srv".into(),
            nodes: vec![],
            users: vec![],
            attach: true,
        });
    })
}

/// What the programs of Kubernetes and containerd have, and the input of `kubectl apply`. The notes of Arcus do not count.
fn programs(world: &World) -> String {
    let mut all = Vec::from_iter(world.memory.values().cloned());
    for machine in world.machines.values() {
        all.extend(machine.memory.values().cloned());
        let mut files = machine.files.clone();
        files.retain(|path, _| {
            !path.starts_with("/var/lib/arcus") || path.ends_with("/objects.yaml")
        });
        for (path, file) in files {
            all.push(format!("{path} {}", String::from_utf8_lossy(&file.content)));
        }
    }
    all.join("\n")
}

/// The gateways have this address, and no other.
fn move_vip(fixture: &mut Fixture, address: &Value) {
    let address = address.as_str().unwrap();
    let offered = &mut fixture.given.offers.gateway.as_mut().unwrap().address;
    let old = std::mem::replace(offered, address.into());
    if old != address {
        let interface = &mut fixture.world.machine("k1").interfaces[1];
        *interface.addresses.last_mut().unwrap() = format!("{address}/24");
        fixture.world.memory.insert("old address".into(), old);
    }
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    let login = |user: &str, secret: &str| json!({ "user": user, "password": format!("<secret:{secret}>") });
    let in_base64 = |row: Row| {
        (row.seen_as("eva", "").seen_as("bob", ""))
            .seen_as("<secret:one>", "ZXZhOmZpcnN0")
            .seen_as("<secret:two>", "Ym9iOnNlY29uZA==")
    };
    let list = |one: &str| json!([one]);
    Table::<Kubeadm>::new(json!({ "version": "1.34.3" }), fixture)
        .harmless(&[
            "/artifacts",
            "/cgroup-driver",
            "/cni-programs",
            "/drill-image",
            "/hardening",
            "/ignore-preflight-errors",
            "/image-bundle",
            "/metrics",
            "/package-version",
            "/skip-phases",
            "/taints",
            "/version",
        ])
        .view(programs)
        .check([
            each("/services", "10.97.0.0/16", "10.98.0.0/16", FIXED),
            each("/pods", "10.77.0.0/16", "10.78.0.0/16", FIXED)
                .also(|it, _| it.given.offers.network = None),
            each("/domain", "one.example", "two.example", FIXED),
            change("the VIP", "10.99.0.100", "10.99.0.101", Applied).also(move_vip),
            each("/names", list("one.example"), list("two.example"), Applied),
            each("/volumes/uploads", "10Gi", "20Gi", Applied),
            each("/shared-directory", "/srv/one", "/srv/two", FIXED)
                .with("/volumes/uploads", "10Gi"),
            add(
                "/shared-directory",
                "/srv/one",
                Unchanged("there are no volumes"),
            ),
            each("/image-repository", "one.example", "two.example", FIXED),
            add("/region", "china", FIXED),
            delete("/region", "china", FIXED),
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
            in_base64(each(
                LOGIN,
                login("eva", "one"),
                login("bob", "two"),
                Applied,
            )),
            change("secret:one", "first", "other", Applied)
                .with(LOGIN, login("eva", "one"))
                .seen_as("first", "ZXZhOmZpcnN0")
                .seen_as("other", "ZXZhOm90aGVy"),
            add("/registries/quay.io/authority", "ca.pem", Applied).seen_as("ca.pem", "ca = "),
            delete("/registries/quay.io/authority", "ca.pem", Applied).seen_as("ca.pem", "ca = "),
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
                "/api-server/oidc-issuer-url",
                "https://one.example",
                "https://two.example",
                Applied,
            ),
            each("/api-server-files/oidc-ca-file", "first", "second", Applied)
                .seen_as("first", "oidc-ca-file.first\n")
                .seen_as("second", "oidc-ca-file.second\n"),
            each(
                "/controller-manager/cluster-name",
                "first",
                "second",
                Applied,
            ),
            each("/scheduler/bind-address", "0.0.0.0", "127.0.0.2", Applied),
            each("/etcd/snapshot-count", "4321", "5432", Applied),
            each("/api-server/etcd-prefix", "/first", "/second", LOSES_DATA),
            add(
                "/api-server/etcd-servers",
                "https://one.example:2379",
                LOSES_DATA,
            ),
            add(ENCRYPTION, "/etc/one.yaml", FIXED),
            change(ENCRYPTION, "/etc/one.yaml", "/etc/two.yaml", LOSES_DATA),
            delete(ENCRYPTION, "/etc/one.yaml", LOSES_DATA),
            add(
                "/api-server/service-cluster-ip-range",
                "10.97.0.0/16",
                OUTAGE,
            ),
            add(
                "/api-server/service-account-issuer",
                "https://one.example",
                OUTAGE,
            ),
            each(
                "/kubelet/resolvConf",
                "/etc/one.conf",
                "/etc/two.conf",
                Applied,
            ),
            add("/kubelet/clusterDomain", "one.example", OUTAGE),
            delete("/kubelet/clusterDomain", "one.example", FIXED),
            each(
                "/kube-proxy/nodePortAddresses",
                list("10.1.0.0/24"),
                list("10.2.0.0/24"),
                OUTAGE,
            ),
        ]);
}

#[test]
fn a_change_of_use_from_rke2_is_refused() {
    let mut machines = world(&FEW);
    machines.machine("k2").unit("rke2-server.service").active = true;
    machines.machine("w1").unit("rke2-agent.service").active = true;
    let found = with_nodes(&Lab::<Kubeadm>::new(with(CONFIG, machines)).refusal());
    assert_eq!(found, ["kubernetes.foreign k2", "kubernetes.foreign w1"]);
}
