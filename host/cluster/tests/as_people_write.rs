//! Files as people write and save them mean the same as the clean form.

use arcus_cluster::{Diagnostic, File};
use serde_json::json;

const CLEAN: &str = "cluster: { name: demo, id: 4f1c2f0e-7d3a-4c56-9b1e-2a8f0c6d5e41 }
nodes:
  - { name: k1.example.com, address: 10.0.0.1, roles: [storage], ssh: { port: 2222, user: ops } }
  - { name: k2, address: 10.0.0.2, roles: [storage], ssh: { port: 2222, user: root } }
storage:
  use: glusterfs
  glusterfs: { brick: /data/brick, version: 1.34.3, size: 10Gi, fast: true, mode: vxlan }
";

/// The nodes and the settings of the storage.
fn meaning(bytes: &[u8]) -> Result<String, Vec<Diagnostic>> {
    let text = |pattern| json!({ "type": "string", "pattern": pattern });
    let schema = json!({ "type": "object", "properties": {
        "brick": text("^(/[a-z]+)+$"), "version": text("^[0-9.]+$"), "size": text("^[0-9]+Gi$"),
        "fast": { "type": "boolean" }, "mode": { "enum": ["vxlan"] },
    }});
    let file = File::from_bytes("cluster.yaml", bytes)?;
    let cluster = file.cluster()?;
    let storage = cluster.storage.unwrap();
    let settings = file.config(&storage.pointer, &schema)?;
    Ok(format!("{:?} {} {settings}", cluster.nodes, storage.plugin))
}

fn code(bytes: &[u8]) -> String {
    meaning(bytes).unwrap_err()[0].code.clone()
}

#[test]
fn other_spellings_mean_the_same() {
    let clean = meaning(CLEAN.as_bytes()).unwrap();
    for edits in [
        &[("1.34.3", "v1.34.3")][..],
        &[("2222", "\"2222\"")],
        &[("10Gi", "10G")],
        &[("10Gi", "10 GB")],
        &[("/data/brick", "/data/brick/")],
        &[("true", "\"true\"")],
        &[("vxlan", "VXLAN")],
        &[("10Gi", "10.0G")],
        &[("true", "Yes")],
        &[("k1.example.com", "K1.Example.com")],
        &[("roles: [storage]", "Roles: Storage")],
        &[("brick:", "Brick:"), ("use:", "USE:")],
        &[("use: glusterfs", "use: GlusterFS")],
        &[("glusterfs", "GlusterFS")],
        &[
            ("nodes:", "x-roles: &roles [storage]\nnodes:"),
            ("roles: [storage]", "roles: *roles"),
        ],
        &[
            (
                "ssh: { port: 2222, user: ops",
                "ssh: &ssh { port: 2222, user: ops",
            ),
            ("port: 2222, user: root", "user: root, <<: *ssh"),
        ],
        &[(
            "port: 2222, user: root",
            "<<: [{ user: root }, { user: ops, port: 2222 }]",
        )],
    ] {
        let text = edits
            .iter()
            .fold(CLEAN.to_owned(), |text, (from, to)| text.replace(from, to));
        assert_ne!(text, CLEAN);
        assert_eq!(meaning(text.as_bytes()).unwrap(), clean, "{text}");
    }
}

#[test]
fn a_fraction_of_a_size_is_rounded_up() {
    let size = |text| meaning(CLEAN.replace("10Gi", text).as_bytes()).unwrap();
    assert_eq!(size("1.5Ti"), size("1536Gi"));
    assert_eq!(size("1.3 TB"), size("1332Gi"));
}

#[test]
fn a_section_with_a_plain_value_names_its_plugin() {
    let file = File::parse("cluster.yaml", &format!("{CLEAN}ingress: Traefik\n")).unwrap();
    let ingress = file.cluster().unwrap().ingress.unwrap();
    assert_eq!(ingress.plugin, "ingress-traefik");
}

#[test]
fn a_mistake_is_shown_at_the_key_as_it_is_typed() {
    let text = CLEAN.replace("glusterfs: {", "Gluster_FS: {");
    for (from, to, code, shown) in [
        ("fast: true", "FAST: maybe", "config.wrong-type", "maybe"),
        (
            "fast:",
            "Mode: vxlan, fast:",
            "config.duplicate-key",
            "Mode",
        ),
        (
            "nodes:",
            "Storage: nfs\nnodes:",
            "cluster.duplicate-key",
            "Storage",
        ),
        (
            "[storage]",
            "[storage, Storage]",
            "cluster.duplicate",
            "roles",
        ),
    ] {
        let text = text.replace(from, to);
        let found = meaning(text.as_bytes()).unwrap_err();
        let span = found[0].span.unwrap();
        assert_eq!(found[0].code, code);
        assert_eq!(&text[span.offset..][..span.len], shown);
    }
}

#[test]
fn other_encodings_mean_the_same() {
    let clean = meaning(CLEAN.as_bytes()).unwrap();
    let text = format!("\u{feff}# 集群\r\n{CLEAN}");
    for unit in [u16::to_le_bytes, u16::to_be_bytes] {
        let bytes: Vec<u8> = text.encode_utf16().flat_map(unit).collect();
        assert_eq!(meaning(&bytes).unwrap(), clean);
    }
    let with_gbk = |before: &str, after: &str| {
        [
            before.as_bytes(),
            b"\xbc\xaf\xc8\xba\xc2\x85",
            after.as_bytes(),
            CLEAN.as_bytes(),
        ]
        .concat()
    };
    assert_eq!(meaning(&with_gbk("# ", "\n")).unwrap(), clean);
    assert_eq!(
        code(&with_gbk("ssh: { user: \"a #", "\" }\n")),
        "file.encoding"
    );
}

#[test]
fn aliases_are_limited() {
    let levels = (1..40).map(|n| format!("x-{n}: &a{n} [*a{0}, *a{0}, *a{0}]\n", n - 1));
    let bomb = format!("x-0: &a0 x\n{}", levels.collect::<String>());
    assert_eq!(code(bomb.as_bytes()), "yaml.alias");
    assert_eq!(code(b"a: &a [*a]"), "yaml.alias");
}

#[test]
fn a_wrong_value_is_refused_without_a_regular_expression() {
    let found = meaning(CLEAN.replace("10Gi", "ten").as_bytes()).unwrap_err();
    assert_eq!(
        found[0].message,
        "expected text of another form for `size`, found the text `ten`"
    );
    assert_eq!(
        code(CLEAN.replace("k2", "k2..a").as_bytes()),
        "cluster.bad-name"
    );
}
