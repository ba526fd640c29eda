//! The defaults of the built-in plugins.

use arcus_cluster::{Cluster, Concern, Configured, File, Use};
use arcus_plan::manifest::Manifest;
use serde_json::{Value, json};

use crate::documentation::plugins;

fn file(sections: &str) -> File {
    let text = format!(
        "cluster: {{ name: a, id: 4f1c2f0e-7d3a-4c56-9b1e-2a8f0c6d5e41 }}\n\
         nodes: [{{ name: a, address: 10.0.0.1, roles: [worker] }}]\n\
         {sections}"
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

/// The names of the defaults, and the settings that each plugin then has.
fn resolved(sections: &str) -> (Vec<String>, Value) {
    let (file, all) = (file(sections), plugins());
    let mut cluster = file.cluster().unwrap();
    (cluster.machines).get_or_insert_with(|| Use::built_in(Concern::Machines, Default::default()));
    let used = configured(&file, &cluster, &all);
    let settings = file.default_settings(&used);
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
            &[
                "machines.close-storage",
                LAST_WRITE,
                "agent.fence-without-storage",
            ],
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
fn a_platform_turns_policies_on() {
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
fn the_line_stays_valid_and_changes_nothing() {
    for year in ["2027", "\"2027\""] {
        let with = resolved(&format!("defaults: {year}\nstorage: glusterfs"));
        assert_eq!(with, resolved("storage: glusterfs"));
    }
}

#[test]
fn the_line_that_a_plan_shows_turns_the_default_off() {
    for (name, manifest) in plugins() {
        for entry in &manifest.defaults {
            assert!(
                entry.off.as_ref().is_some_and(|it| *it != entry.value),
                "{name}{}",
                entry.setting
            );
        }
    }
}
