//! What `defaults: YEAR` sets, with the manifests of the built-in plugins.

use arcus_cluster::{Cluster, Configured, File};
use arcus_plan::manifest::Manifest;
use serde_json::{Value, json};

use crate::documentation::plugins;

fn file(year: &str, sections: &str) -> File {
    let text = format!(
        "cluster: {{ name: a, id: 4f1c2f0e-7d3a-4c56-9b1e-2a8f0c6d5e41 }}\n\
         nodes: [{{ name: a, address: 10.0.0.1, roles: [worker] }}]\n\
         defaults: {year}\n{sections}"
    );
    File::parse("cluster.yaml", &text).unwrap()
}

fn configured<'a>(
    file: &File,
    cluster: &'a Cluster,
    all: &'a [(String, Manifest)],
) -> Vec<Configured<'a>> {
    Vec::from_iter(cluster.uses().map(|used| {
        let (_, manifest) = all.iter().find(|it| it.0 == used.plugin).unwrap();
        Configured {
            manifest,
            pointer: &used.pointer,
            config: file.config(&used.pointer, &manifest.schema).unwrap(),
        }
    }))
}

/// The names of what the edition sets, and the settings that each plugin then has.
fn resolved(sections: &str) -> (Vec<String>, Value) {
    let (file, all) = (file("2027", sections), plugins());
    let cluster = file.cluster().unwrap();
    let used = configured(&file, &cluster, &all);
    let settings = file.edition_settings(2027, &used);
    let mut configs = json!({});
    for Configured {
        manifest,
        mut config,
        ..
    } in used
    {
        for setting in settings.iter().filter(|it| it.plugin == manifest.name) {
            setting.add_to(&mut config, &manifest.schema).unwrap();
        }
        configs[&manifest.name] = config;
    }
    (settings.iter().map(|it| it.name()).collect(), configs)
}

/// Running clusters rely on this list. A new default needs a new edition.
#[test]
fn the_edition_2027_never_changes() {
    let mut found = Vec::new();
    for (name, manifest) in plugins() {
        found.extend(arcus_plan::edition::of(&manifest.defaults, 2027).map(|it| {
            let (needs, unless) = (it.needs.join(" "), it.unless.join(" "));
            format!("{name}{} = {} [{needs}] [{unless}]", it.setting, it.value)
        }));
    }
    found.sort();
    assert_eq!(
        found,
        [
            "agent/disks = true [/agent/volumes] []",
            "agent/fence-without-storage = true [/failover /storage] []",
            "agent/trim = true [/agent/volumes] []",
            "ingress-traefik/strict = true [] []",
            "kubernetes-kubeadm/hardening = \"cis\" [] []",
            "machines/close-storage = true [/storage] [/storage/glusterfs/options/auth.allow]",
            "network-routes/policies = true [/kubernetes] []",
            "storage-glusterfs/options/cluster.post-op-delay-secs = 0 [] [/storage/glusterfs/options/post-op-delay-secs]",
            "storage-glusterfs/shards = true [/agent/volumes] []",
        ]
    );
}

#[test]
fn all_defaults_fit_their_schemas_and_are_documented() {
    let (names, configs) = resolved(
        "failover: fast
storage: { use: glusterfs, glusterfs: { options: { cluster.heal-timeout: 5 } } }
kubernetes: { use: kubeadm, kubeadm: { version: 1.34.3 } }
network: routes
ingress: traefik
agent: { Volumes: yes }",
    );
    assert_eq!(names.len(), 9, "{names:?}");
    assert_eq!(
        configs["storage-glusterfs"]["options"],
        json!({ "cluster.heal-timeout": 5, "cluster.post-op-delay-secs": 0 })
    );
    for name in names {
        assert!(
            include_str!("../../../docs/reference/cluster-file.md").contains(&name),
            "{name}"
        );
    }
}

#[test]
fn each_default_can_be_turned_off_in_any_spelling() {
    let (names, _) = resolved(
        "failover: fast
machines: { closeStorage: no }
storage: { use: glusterfs, glusterfs: { shards: false, Options: { cluster.post-op-delay-secs: 1 } } }
kubernetes: { use: kubeadm, kubeadm: { version: 1.34.3, hardening: none } }
network: { use: routes, routes: { policies: false } }
ingress: { use: traefik, Traefik: { strict: off } }
agent: { volumes: true, disks: false, trim: false, fence_without_storage: false }",
    );
    assert_eq!(names, [""; 0]);
}

#[test]
fn a_default_applies_only_where_it_can_work() {
    const LAST_WRITE: &str = "storage.glusterfs.options.cluster.post-op-delay-secs";
    for (sections, wanted) in [
        ("failover: fast\nnetwork: routes", &[][..]),
        (
            "storage: glusterfs\nagent: { volumes: no }",
            &["machines.close-storage", LAST_WRITE],
        ),
        (
            "storage: { use: nfs, nfs: { server: nas, export: /a }, migrating-from: glusterfs }",
            &["machines.close-storage", LAST_WRITE],
        ),
        (
            "storage: { use: glusterfs, glusterfs: { options: { auth.allow: 10.0.0.7 } } }",
            &[LAST_WRITE],
        ),
    ] {
        assert_eq!(resolved(sections).0, wanted, "{sections}");
    }
}

#[test]
fn a_platform_turns_policies_on_without_an_edition() {
    const KUBERNETES: &str = "kubernetes: { use: kubeadm, kubeadm: { version: 1.34.3 } }";
    let all = plugins();
    let policies = |sections: &str| {
        let text = format!(
            "cluster: {{ name: a, id: 4f1c2f0e-7d3a-4c56-9b1e-2a8f0c6d5e41 }}\n\
             nodes: [{{ name: a, address: 10.0.0.1, roles: [worker] }}]\n{KUBERNETES}\n{sections}"
        );
        let file = File::parse("cluster.yaml", &text).unwrap();
        let cluster = file.cluster().unwrap();
        let mut used = configured(&file, &cluster, &all);
        file.enforce_policies(&cluster, &mut used).unwrap();
        let on = used.iter().filter(|it| it.config["policies"] == true);
        Vec::from_iter(on.map(|it| it.manifest.name.clone())).join(" ")
    };
    for (sections, wanted) in [
        ("network: routes\nplatform: rainbond", "network-routes"),
        ("network: flannel\nplatform: rainbond", "network-flannel"),
        ("network: calico\nplatform: rainbond", ""),
        ("platform: rainbond", ""),
        ("network: routes", ""),
    ] {
        assert_eq!(policies(sections), wanted, "{sections}");
    }
}

#[test]
fn only_known_years_are_accepted() {
    for year in ["2027", "\"2027\""] {
        assert_eq!(file(year, "").cluster().unwrap().edition, Some(2027));
    }
    for year in ["2026", "\"2031\"", "latest", "true"] {
        let found = file(year, "").cluster().unwrap_err();
        assert_eq!(found[0].code, "cluster.unknown-edition");
        assert!(found[0].message.starts_with("expected `2027`"), "{found:?}");
        assert!(found[0].help.as_ref().unwrap().contains("newer Arcus"));
    }
}
