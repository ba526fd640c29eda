//! Valid cluster files: defaults, the model, the template, relaxed requirements and settings of plugins.

use crate::common::{VALID, cluster, codes, edited, findings};
use arcus_cluster::{File, Jump, Severity, schema, template};
use serde_json::json;
use uuid::Uuid;

#[test]
fn defaults_are_filled_in() {
    let text = edited(&[
        (
            "cluster:\n",
            "ssh: { user: ops, port: 2200, bastion: jump, hosts: { jump: { address: jump.example.com, user: me } } }\ncluster:\n",
        ),
        (
            "name: manage01, address: 10.99.0.11, ",
            "name: manage01, address: 10.99.0.11, labels: { rack: 007, b: x }, ssh: { address: 192.168.1.5, port: 22 }, ",
        ),
    ]);
    let cluster = cluster(&text);
    assert_eq!(cluster.name, "demo");
    assert_eq!(
        cluster.id.to_string(),
        "4f1c2f0e-7d3a-4c56-9b1e-2a8f0c6d5e41"
    );
    assert_eq!(cluster.nodes.len(), 8);
    assert!(cluster.notes.is_empty() && cluster.relaxed.is_empty());
    let first = cluster.node("manage01").unwrap();
    assert_eq!(first.node.address, "10.99.0.11");
    assert_eq!(first.node.roles, ["manage", "gateway"]);
    assert_eq!(
        first.node.labels,
        [
            ("b".to_owned(), "x".to_owned()),
            ("rack".to_owned(), "007".to_owned())
        ]
    );
    assert_eq!(
        (
            first.ssh.address.as_str(),
            first.ssh.port,
            first.ssh.user.as_deref()
        ),
        ("192.168.1.5", Some(22), Some("ops"))
    );
    assert_eq!(
        first.ssh.bastion,
        Some(Jump {
            name: "jump".into(),
            address: "jump.example.com".into(),
            port: Some(2200),
            user: Some("me".into())
        })
    );
    assert_eq!(
        cluster
            .with("storage")
            .map(|member| member.ssh.port)
            .collect::<Vec<_>>(),
        [Some(2200); 3]
    );
    let storage = cluster.storage.as_ref().unwrap();
    assert_eq!(
        (storage.plugin.as_str(), storage.pointer.as_str()),
        ("storage-glusterfs", "/storage/glusterfs")
    );
    assert_eq!(
        storage.config,
        json!({"volume": "data", "brick": "/data/brick", "arbiter": "storage03"})
    );
    assert_eq!(
        cluster
            .uses()
            .map(|one| one.plugin.as_str())
            .collect::<Vec<_>>(),
        [
            "storage-glusterfs",
            "gateway-keepalived",
            "network-calico",
            "platform-rainbond-5"
        ]
    );
}

#[test]
fn a_migration_uses_both_storages_and_the_migration_plugin() {
    let moving = edited(&[(
        "{ use: glusterfs, ",
        "{ use: glusterfs, migrating-from: nfs, nfs: { server: 10.99.0.11, export: /grdata }, migration: { exclude: [compute02] }, ",
    )]);
    let cluster = cluster(&moving);
    let migrating = cluster.migrating.as_ref().unwrap();
    assert_eq!(
        (
            migrating.from.plugin.as_str(),
            migrating.from.pointer.as_str()
        ),
        ("storage-nfs", "/storage/nfs")
    );
    assert_eq!(migrating.by.config, json!({"exclude": ["compute02"]}));
    assert_eq!(
        cluster
            .uses()
            .map(|one| one.plugin.as_str())
            .take(3)
            .collect::<Vec<_>>(),
        ["storage-glusterfs", "storage-nfs", "migrate-storage"]
    );
    let code = |text: &str| {
        arcus_cluster::File::parse("cluster.yaml", text)
            .unwrap()
            .cluster()
            .unwrap_err()[0]
            .code
            .clone()
    };
    assert_eq!(
        code(&moving.replace("migrating-from: nfs", "migrating-from: glusterfs")),
        "cluster.migrating-from"
    );
    assert_eq!(
        code(&moving.replace("migrating-from: nfs, ", "")),
        "cluster.unknown-key"
    );
}

#[test]
fn a_node_as_jump_host_is_reached_directly() {
    let cluster = cluster(&edited(&[(
        "cluster:\n",
        "ssh: { bastion: manage02 }\ncluster:\n",
    )]));
    for member in &cluster.nodes {
        let through = member
            .ssh
            .bastion
            .as_ref()
            .map(|jump| jump.address.as_str());
        assert_eq!(
            through,
            (member.node.name != "manage02").then_some("10.99.0.12"),
            "{}",
            member.node.name
        );
        assert_eq!((member.ssh.port, &member.ssh.user), (None, &None));
    }
}

#[test]
fn managers_are_gateways_by_default_with_a_note() {
    let cluster = cluster(&edited(&[("[manage, gateway]", "[manage]")]));
    assert_eq!(
        cluster
            .with("gateway")
            .map(|member| member.node.name.as_str())
            .collect::<Vec<_>>(),
        ["manage01", "manage02", "manage03"]
    );
    assert_eq!(
        cluster
            .notes
            .iter()
            .map(|one| (one.code.as_str(), one.severity))
            .collect::<Vec<_>>(),
        [("cluster.default-role", Severity::Note)]
    );
}

#[test]
fn addresses_have_a_canonical_form() {
    let cluster = cluster(&edited(&[
        ("10.99.0.21", "\"FD00:0:0::0021\""),
        ("10.99.0.22", "\"::ffff:10.99.0.22\""),
    ]));
    assert_eq!(cluster.node("compute01").unwrap().node.address, "fd00::21");
    assert_eq!(
        cluster.node("compute02").unwrap().node.address,
        "10.99.0.22"
    );
}

#[test]
fn a_relaxation_allows_only_its_own_rule() {
    let no_vip = (
        "gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }\n",
        "",
    );
    let even = (
        "  - { name: manage03, address: 10.99.0.13, roles: [manage, gateway] }\n",
        "",
    );
    let one_compute = (
        "  - { name: compute02, address: 10.99.0.22, roles: [compute] }\n",
        "",
    );
    let storage = ("roles: [storage]", "roles: [compute]");
    let midonet = (
        "use: calico, calico: { pods: 10.244.0.0/16 }",
        "use: midonet",
    );
    for (edit, name, code) in [
        (no_vip, "vip", "cluster.no-virtual-address"),
        (even, "manage-count", "cluster.node-count"),
        (one_compute, "compute-count", "cluster.node-count"),
        (storage, "storage-count", "cluster.node-count"),
        (midonet, "network-count", "cluster.node-count"),
    ] {
        let before = findings(&edited(&[edit]));
        assert_eq!(codes(&before), [code], "{name}");
        assert!(
            before[0]
                .help
                .as_deref()
                .unwrap()
                .contains(&format!("`{name}`")),
            "the help has the name of the requirement"
        );
        let relaxed = cluster(&format!(
            "{}preflight: {{ relax: [cpu, {name}] }}\n",
            edited(&[edit])
        ));
        assert_eq!(codes(&relaxed.relaxed), [code]);
        assert!(relaxed.notes.is_empty());
        assert_eq!(relaxed.relax[1].name, name);
        assert_eq!(relaxed.relax[1].pointer, "/preflight/relax/1");
        let other = findings(&format!(
            "{}preflight: {{ relax: [cpu, memory] }}\n",
            edited(&[edit])
        ));
        assert_eq!(codes(&other), [code], "{name}");
    }
}

#[test]
fn some_rules_cannot_be_relaxed() {
    let text = format!(
        "{}preflight: {{ relax: [no-lock-nodes, manage-count, duplicate-name, cluster.no-lock-nodes] }}\n",
        edited(&[("[manage, gateway]", "[gateway]")])
    );
    assert_eq!(codes(&findings(&text)), ["cluster.no-lock-nodes"]);
}

#[test]
fn the_template_is_valid_with_real_addresses() {
    let id = Uuid::from_u128(0x4f1c_2f0e_7d3a_4c56_9b1e_2a8f_0c6d_5e41);
    let text = template("demo", id);
    assert!(text.lines().count() <= 60, "{}", text.lines().count());
    let filled = cluster(&text.replace("192.0.2.", "10.1.2."));
    assert!(filled.notes.is_empty(), "{:?}", filled.notes);
    assert_eq!((filled.name.as_str(), filled.id), ("demo", id));
    assert_eq!(filled.uses().count(), 7);
    // Without changes, it only has a warning about its addresses.
    let as_is = cluster(&text);
    assert_eq!(codes(&as_is.notes), ["cluster.example-address"]);
}

#[test]
fn the_schema_has_descriptions_for_editors() {
    let schema = schema();
    let nodes = &schema["$defs"]["NodeEntry"]["properties"];
    for (pointer, name) in [
        ("/properties/nodes/description", "nodes"),
        ("/properties/cluster", "cluster"),
    ] {
        assert!(schema.pointer(pointer).is_some(), "{name}");
    }
    assert_eq!(
        nodes["name"]["description"],
        "Name of the node in this file and in messages."
    );
    assert_eq!(schema["additionalProperties"], false);
}

fn keepalived() -> serde_json::Value {
    json!({
        "type": "object",
        "properties": {
            "vip": {"type": "string", "pattern": "^[0-9a-f.:]+/[0-9]+$", "x-expected": "an address with the length of its prefix, such as `10.0.0.100/24`"},
            "multicast": {"type": "boolean", "default": false},
            "version": {"type": "string"},
        },
        "required": ["vip"],
        "additionalProperties": false,
    })
}

#[test]
fn settings_of_plugins() {
    let file = |settings: &str| {
        File::parse(
            "cluster.yaml",
            &edited(&[("{ vip: 10.99.0.100/24 }", settings)]),
        )
        .unwrap()
    };
    let findings = |settings: &str| {
        file(settings)
            .check_config("/gateway/keepalived", &keepalived())
            .iter()
            .map(|one| format!("{} {one}", one.pointer))
            .collect::<Vec<_>>()
            .join("\n")
    };
    assert_eq!(
        file("{ vip: 10.99.0.100/24, version: 5.10 }")
            .config("/gateway/keepalived", &keepalived())
            .unwrap(),
        json!({"vip": "10.99.0.100/24", "version": "5.10"})
    );
    let settings = [
        "{ vip: 10.99.0.100, multicst: yes, multicast: maybe }",
        "{ vip: 10.99, vpi: 1 }",
        "{}",
        "nothing",
    ];
    let mut table: String = settings
        .into_iter()
        .map(|settings| format!("## {settings}\n{}\n\n", findings(settings)))
        .collect();
    // Missing settings have the position of their parent.
    let absent = File::parse(
        "cluster.yaml",
        &edited(&[(", keepalived: { vip: 10.99.0.100/24 }", "")]),
    )
    .unwrap();
    let found = absent.check_config("/gateway/keepalived", &keepalived());
    table += &format!("## absent\n{}\n", found[0]);
    insta::assert_snapshot!(table);
}

#[test]
fn an_invalid_schema_is_a_mistake_in_the_plugin() {
    let file = File::parse("cluster.yaml", VALID).unwrap();
    let found = file
        .config("/network/calico", &json!({"$ref": "file:///etc/passwd"}))
        .unwrap_err();
    assert_eq!(found[0].code, "plugin.bad-schema");
    assert_eq!(
        (found[0].span.unwrap().line, found[0].span.unwrap().column),
        (14, 25)
    );
}

#[test]
fn unknown_plugins_and_requirements_are_reported() {
    let text = format!(
        "{}preflight: {{ relax: [cpu, memroy, vip] }}\nplugins: {{ storage-moosefs: ./a.wasm }}\n",
        edited(&[
            (
                "use: calico, calico: { pods: 10.244.0.0/16 }",
                "use: calcio"
            ),
            (
                "use: glusterfs, glusterfs: { volume: data, brick: /data/brick, arbiter: storage03 }",
                "use: moosefs"
            )
        ])
    );
    let file = File::parse("cluster.yaml", &text).unwrap();
    let cluster = file.cluster().unwrap();
    let known = [
        "network-calico",
        "network-flannel",
        "gateway-keepalived",
        "platform-rainbond-5",
    ];
    let mut found: String = file
        .unknown_plugins(&cluster, &known)
        .iter()
        .map(|one| format!("{one}\n"))
        .collect();
    found += &file
        .unknown_plugins(&cluster, &[])
        .iter()
        .map(|one| format!("{one}\n"))
        .collect::<String>();
    found += &file
        .unknown_relaxations(&cluster, &["cpu".into(), "memory".into()])
        .iter()
        .map(|one| format!("{one}\n"))
        .collect::<String>();
    insta::assert_snapshot!(found);
}
