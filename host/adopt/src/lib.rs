//! Adopt: describes a running cluster in a cluster file, so that Arcus can manage it.
//!
//! ```text
//! address or file ── source ──▶ machines ── running, one round trip ──▶ RunningCluster ──▶ cluster file, what is missing
//! ```

// Only the command line interface prints.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

mod file;
mod inventory;
mod kubernetes;
mod missing;
mod rainbond;
mod running;
mod source;
mod yaml;

pub use file::{Wishes, is_folder, is_virtual_address};
pub use rainbond::{PLUGIN, Roles};
pub use running::{RunningCluster, read};
pub use source::{Machine, machines};

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use arcus_contract::facts::{Fact, Mounted, NetworkInterface, Output, Probe};
    use arcus_contract::types::Problem;
    use arcus_node::{Answer, Endpoint, NodeRequest, NodeResponse, Report, Simulated};

    use super::*;
    use arcus_engine::{Error, Kind};

    /// A cluster that somebody created with kubeadm: one control plane and two workers.
    const KUBEADM: [(&str, &str); 8] = [
        (
            "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout=10s get nodes",
            r#"{"kind": "List", "items": [
                {"kind": "Node", "metadata": {"name": "k2"}, "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.12"}]}},
                {"kind": "Node", "metadata": {"name": "k3"}, "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.13"}]}},
                {"kind": "Node", "metadata": {"name": "k1", "labels": {"node-role.kubernetes.io/control-plane": ""}},
                    "spec": {"podCIDR": "10.244.0.0/24", "taints": [{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}]},
                    "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.11"}, {"type": "Hostname", "address": "k1"}], "nodeInfo": {"kubeletVersion": "v1.34.3"}}},
                {"kind": "Service", "metadata": {"name": "kubernetes"}, "spec": {"clusterIP": "10.96.0.1"}}
            ]}"#,
        ),
        (
            "get configmap kubeadm-config",
            "apiServer: {}\napiVersion: kubeadm.k8s.io/v1beta4\nclusterName: kubernetes\nimageRepository: registry.k8s.io\n\
             kind: ClusterConfiguration\nkubernetesVersion: v1.34.3\nnetworking:\n  dnsDomain: cluster.local\n  podSubnet: 10.244.0.0/16\n  serviceSubnet: 10.96.0.0/12\n",
        ),
        (
            "-in /etc/kubernetes/pki/apiserver.crt",
            "notAfter=Dec  2 23:39:00 2027 GMT\n",
        ),
        ("ls /etc/cni/net.d", "10-flannel.conflist\n"),
        ("grep ^cgroupDriver:", "cgroupDriver: cgroupfs\n"),
        (
            "grep -rvE",
            "/etc/containerd/certs.d/_default/hosts.toml:[host.\"http://10.0.0.9:5000\"]\n\
             /etc/containerd/certs.d/own.example/hosts.toml:[host.\"https://own.example\"]\n\
             /etc/containerd/certs.d/own.example/hosts.toml:  skip_verify = true\n",
        ),
        (
            "cat /etc/hosts",
            "127.0.0.1 localhost\n10.0.0.11 k1 k1.example.com registry.example.com # own\n",
        ),
        ("dpkg kubelet", "1.34.3-1.1"),
    ];

    /// A server of K3s, whose files are on an NFS server, with keepalived.
    const K3S: [(&str, &str); 4] = [
        (
            "k3s kubectl --kubeconfig /etc/rancher/k3s/k3s.yaml --request-timeout=10s get nodes",
            r#"{"items": [
                {"kind": "Node", "metadata": {"name": "k1", "labels": {"node-role.kubernetes.io/master": "true"},
                    "annotations": {"k3s.io/node-args": "[\"server\",\"--token\",\"********\",\"--cluster-cidr\",\"10.50.0.0/16\"]"}},
                    "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.11"}], "nodeInfo": {"kubeletVersion": "v1.33.4+k3s1"}}},
                {"kind": "StorageClass", "provisioner": "rancher.io/local-path"}
            ]}"#,
        ),
        (
            "find /etc/keepalived",
            "  virtual_ipaddress {\n    10.0.0.100 dev eth0\n  }\n",
        ),
        ("mounts", "10.0.0.9:/srv/data"),
        (
            "ls -t /var/lib/arcus",
            "4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01\n",
        ),
    ];

    /// Servers of RKE2 with their own settings, and Rainbond.
    const RKE2: [(&str, &str); 2] = [
        (
            "/var/lib/rancher/rke2/bin/kubectl --kubeconfig /etc/rancher/rke2/rke2.yaml --request-timeout=10s get nodes",
            r#"{"items": [
                {"kind": "Node", "metadata": {"name": "k1", "labels": {"node-role.kubernetes.io/control-plane": "true"},
                    "annotations": {"rke2.io/node-args": "[\"server\",\"--cni\",\"calico\",\"--disable-kube-proxy\",\"--etcd-s3\",\"--cluster-domain\",\"own.local\"]"}},
                    "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.11"}], "nodeInfo": {"kubeletVersion": "v1.34.3+rke2r1"}}},
                {"kind": "Node", "metadata": {"name": "k2"}, "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.12"}]}},
                {"kind": "StorageClass", "provisioner": "driver.longhorn.io"}
            ]}"#,
        ),
        (
            "get rainbondclusters",
            "k1\tk2\t10.0.0.9\t3306\trainbond\tgoodrain.me\t\tadmin",
        ),
    ];

    fn answer(look: &NodeRequest, output: &[(&str, &str)]) -> Answer {
        let of = |words: &str| {
            let found = output.iter().find(|(key, _)| words.contains(key));
            found.map(|(_, text)| (*text).to_owned())
        };
        let fact = match look {
            NodeRequest::Command { argv, .. } => {
                let text = of(&argv.join(" "));
                Fact::Query(Output {
                    status: i32::from(text.is_none()),
                    stdout: text.unwrap_or_default().into(),
                    stderr: b"error: no such file\n".to_vec(),
                    truncated: false,
                })
            }
            NodeRequest::Probe(Probe::Interfaces) => Fact::Interfaces(vec![NetworkInterface {
                name: "eth0".into(),
                up: true,
                mtu: 1500,
                mac: String::new(),
                addresses: vec!["10.0.0.11/24".into()],
            }]),
            NodeRequest::Probe(Probe::Mounts) => {
                Fact::Mounts(of("mounts").map_or(vec![], |source| {
                    let mount = |target: &str| Mounted {
                        source: source.clone(),
                        target: target.into(),
                        fstype: "nfs4".into(),
                        options: vec![],
                        size_bytes: 0,
                        free_bytes: 0,
                        live: true,
                        fstab: None,
                        boot_file: None,
                    };
                    vec![mount("/var/lib/kubelet/pods/x"), mount("/srv/shared")]
                }))
            }
            NodeRequest::Probe(Probe::Package(name)) => Fact::Package(of(&format!("dpkg {name}"))),
            _ => return Err(Problem::new("look.bad", "not simulated")),
        };
        Ok(NodeResponse::Fact(fact))
    }

    /// Reads a simulated node. Also returns the number of round trips.
    async fn read_node(
        output: &[(&'static str, &'static str)],
    ) -> (Result<RunningCluster, Error>, usize) {
        let output = output.to_vec();
        let trips = Arc::new(Mutex::new(0));
        let counted = trips.clone();
        let transport = Simulated::new(move |_, batch| {
            *counted.lock().unwrap() += 1;
            assert!(batch.tasks.is_empty(), "nothing is changed");
            Ok(Report {
                answers: batch
                    .looks
                    .iter()
                    .map(|look| answer(look, &output))
                    .collect(),
                ..Report::default()
            })
        });
        let folder = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../plugins/platform-rainbond"
        );
        let roles = arcus_plan::manifest::Manifest::read(folder).unwrap().roles;
        let found = read(&transport, &Endpoint::new("10.0.0.11", "10.0.0.11"), &roles).await;
        let trips = *trips.lock().unwrap();
        (found, trips)
    }

    fn written(cluster: &RunningCluster, source: &str, wishes: &Wishes) -> String {
        let id = "4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01".parse().unwrap();
        let asked = machines(source).unwrap().0.remove(0);
        let text = cluster.file("demo", id, &asked, std::slice::from_ref(&asked), wishes);
        let file = arcus_cluster::File::parse("cluster.yaml", &text).unwrap();
        file.cluster()
            .unwrap_or_else(|found| panic!("{found:#?}\n{text}"));
        text
    }

    /// The plugins accept their settings.
    fn check_settings(text: &str) {
        let file = arcus_cluster::File::parse("cluster.yaml", text).unwrap();
        for used in file.cluster().unwrap().uses() {
            let folder = env!("CARGO_MANIFEST_DIR");
            let manifest = format!("{folder}/../../plugins/{}/manifest.toml", used.plugin);
            let manifest = std::fs::read_to_string(&manifest).expect(&manifest);
            let manifest: serde_json::Value = toml::from_str(&manifest).unwrap();
            let mistakes = file.check_config(&used.pointer, &manifest["schema"]);
            assert!(mistakes.is_empty(), "{mistakes:#?}\n{text}");
        }
    }

    fn missing(cluster: &RunningCluster) -> Vec<String> {
        let all = cluster.missing().into_iter();
        all.map(|one| format!("{}: {}", one.code, one.message))
            .collect()
    }

    #[tokio::test]
    async fn a_cluster_of_kubeadm_is_described_after_one_round_trip() {
        let (found, trips) = read_node(&KUBEADM).await;
        let cluster = found.unwrap();
        assert_eq!(trips, 1);
        insta::assert_snapshot!(written(&cluster, "root@10.0.0.11", &Wishes::default()));
        insta::assert_snapshot!(missing(&cluster).join("\n"));
    }

    #[tokio::test]
    async fn answers_of_the_operator_complete_the_file() {
        let cluster = read_node(&KUBEADM).await.0.unwrap();
        let wishes = Wishes {
            virtual_address: Some("10.0.0.100/24".into()),
            brick: Some("/data/brick".into()),
        };
        let text = written(&cluster, "ops@203.0.113.7:2222", &wishes);
        check_settings(&text);
        insta::assert_snapshot!(text);
    }

    #[tokio::test]
    async fn a_cluster_of_k3s_is_described_as_it_is() {
        let cluster = read_node(&K3S).await.0.unwrap();
        let text = written(&cluster, "10.0.0.11", &Wishes::default());
        check_settings(&text);
        insta::assert_snapshot!(text);
        // Arcus has changed this cluster before, so it knows its id, and keeps snapshots.
        assert!(cluster.id.is_some());
        assert_eq!(missing(&cluster).len(), 1);
    }

    #[tokio::test]
    async fn settings_of_rke2_are_kept() {
        let cluster = read_node(&RKE2).await.0.unwrap();
        let text = written(&cluster, "10.0.0.11", &Wishes::default());
        check_settings(&text);
        let (_, nodes) = text.split_once("\nnodes:\n").unwrap();
        insta::assert_snapshot!(nodes);
        // Its snapshots are elsewhere, and its volumes are replicated.
        assert_eq!(missing(&cluster).len(), 2);
    }

    #[tokio::test]
    async fn users_and_names_stay_text() {
        const NODES: &str = r#"{"items": [{"kind": "Node", "metadata": {"name": "123", "labels": {"node-role.kubernetes.io/master": ""},
            "annotations": {"rke2.io/node-args": "[\"--cluster-cidr\",\"10.50.0.0/16,fd00::/56\",\"--disable\",\"rke2-ingress-nginx,x\"]"}},
            "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.11"}], "nodeInfo": {"kubeletVersion": "v1.34.3+rke2r1"}}}]}"#;
        for (fields, admin, namespace, user) in [
            (
                "\t\tdb\t3306\tme@example.org\tr.example\tapps\trobot$ci",
                "me@example.org",
                "apps",
                "robot$ci",
            ),
            (
                "\t\tdb\t3306\tnull\tr.example\t123\ttrue",
                "null",
                "123",
                "true",
            ),
            ("\t\tdb\t\ta|b\tgoodrain.me.example\t\t", "a|b", "", ""),
        ] {
            let answers = [(RKE2[0].0, NODES), (RKE2[1].0, fields)];
            let cluster = read_node(&answers).await.0.unwrap();
            let text = written(&cluster, "true@10.0.0.11", &Wishes::default());
            check_settings(&text);
            let file = arcus_cluster::File::parse("cluster.yaml", &text).unwrap();
            for (pointer, wanted) in [
                ("/platform/rainbond/database/user", admin),
                ("/platform/rainbond/registry/namespace", namespace),
                ("/platform/rainbond/registry/user", user),
                ("/nodes/0/name", "123"),
                ("/ssh/user", "true"),
                ("/kubernetes/rke2/pods", "10.50.0.0/16"),
            ] {
                let found = file.value().pointer(pointer);
                assert_eq!(found, Some(&wanted.into()), "{pointer}\n{text}");
            }
            assert!(!text.contains("ingress-controller"), "{text}");
            assert!(
                text.contains("#   - the address range \"fd00::/56\""),
                "{text}"
            );
        }
    }

    #[tokio::test]
    async fn settings_of_rainbond_that_cannot_be_read_are_reported() {
        let answers = [RKE2[0], (RKE2[1].0, "k1\tk2")];
        let cluster = read_node(&answers).await.0.unwrap();
        assert!(cluster.left_out[0].contains("Rainbond"), "{cluster:?}");
    }

    #[tokio::test]
    async fn hostile_and_empty_answers_are_refused() {
        const NODES: &str = "admin.conf --request-timeout=10s get nodes";
        const ADDRESS: &str = r#"{"items": [{"kind": "Node", "metadata": {"name": "k1", "labels": {"node-role.kubernetes.io/master": ""}}, "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.11, roles: [x] }\n"}]}}]}"#;
        const VERSION: &str = r#"{"items": [{"kind": "Node", "metadata": {"name": "k1", "labels": {"node-role.kubernetes.io/master": ""}}, "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.11"}], "nodeInfo": {"kubeletVersion": "v1.34.3\nstorage: {}"}}}]}"#;
        let cases: [(&'static [(&str, &str)], &str); 6] = [
            (&[], "adopt.no-control-plane"),
            (&[(NODES, "")], "adopt.no-control-plane"),
            (&[(NODES, r#"{"items": 7}"#)], "adopt.no-control-plane"),
            (
                &[(
                    NODES,
                    r#"{"items": [{"kind": "Node", "metadata": {"name": "k1: {}"}}]}"#,
                )],
                "adopt.node-name",
            ),
            (&[(NODES, ADDRESS)], "adopt.no-address"),
            (&[(NODES, VERSION)], "adopt.version"),
        ];
        for (output, code) in cases {
            let error = read_node(output).await.0.unwrap_err();
            assert_eq!(
                (error.kind, error.troubles[0].code.as_str()),
                (Kind::Input, code),
                "{output:?}"
            );
        }
    }
}
