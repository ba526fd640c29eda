//! Cluster files of release 1 mean what they meant.

use std::path::Path;

use crate::common::{checked, cluster, edited};
use arcus_cluster::{Cluster, File};
use serde_json::json;

const RAINBOND_5: &str = "use: rainbond-5, rainbond-5: { version: 5.10 }";

fn example(name: &str) -> (File, Cluster) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/release-1");
    let text = std::fs::read_to_string(folder.join(format!("clusters/{name}.yaml"))).unwrap();
    let file = File::parse("cluster.yaml", &text).unwrap();
    let mut cluster = file.cluster().unwrap();
    file.rename_relaxations(&mut cluster, &[]);
    (file, cluster)
}

fn relaxed(cluster: &Cluster) -> Vec<&str> {
    cluster.relax.iter().map(|one| one.name.as_str()).collect()
}

#[test]
fn examples_select_rainbond_5_with_all_their_settings() {
    for (name, version) in [
        ("flannel", "5.1"),
        ("guide", "5.0"),
        ("ha", "5.1"),
        ("nas", "5.1"),
        ("nfs-then-glusterfs", "5.1"),
        ("offline", "5.1"),
        ("rainbond-5.0", "5.0"),
        ("separate-gateways", "5.1"),
    ] {
        let (file, cluster) = example(name);
        let used = cluster.platform.as_ref().unwrap();
        assert_eq!(used.plugin, "platform-rainbond-5", "{name}");
        let settings = file.config(&used.pointer, &json!({ "type": "object" }));
        let settings = settings.unwrap();
        assert_eq!(settings, file.value()["platform"]["rainbond"], "{name}");
        assert_eq!(settings["version"], version, "{name}");
        let mut wanted = vec!["cpu", "memory", "disk-size", "os", "time-sync"];
        wanted.extend((name == "offline").then_some("manage-count"));
        assert_eq!(relaxed(&cluster), wanted, "{name}");
    }
}

#[test]
fn the_address_of_the_managers_is_that_of_the_control_plane() {
    let (file, cluster) = example("separate-gateways");
    assert_eq!(
        cluster.gateway.unwrap().config,
        json!({ "vip": "10.99.0.100/24", "control-plane": "10.99.0.101/24" })
    );
    assert_eq!(
        cluster.hints[0],
        "cluster.yaml:36: `managers` is now `control-plane`"
    );
    let mistake = file.diagnose("test", "/gateway/keepalived/control-plane", "wrong");
    assert_eq!(mistake.span.unwrap().line, 36);
}

#[test]
fn only_a_version_5_selects_rainbond_5() {
    for (settings, plugin) in [
        ("{ version: 5.0 }", "platform-rainbond-5"),
        ("{ version: '5.1' }", "platform-rainbond-5"),
        ("{ version: 6 }", "platform-rainbond"),
        ("{}", "platform-rainbond"),
    ] {
        let section = format!("use: rainbond, rainbond: {settings}");
        let cluster = cluster(&edited(&[(RAINBOND_5, &section)]));
        assert_eq!(cluster.platform.unwrap().plugin, plugin, "{settings}");
        assert_eq!(cluster.hints.is_empty(), plugin == "platform-rainbond");
    }
}

#[test]
fn plugins_with_a_path_keep_their_names_and_settings() {
    let text = edited(&[
        (RAINBOND_5, "use: rainbond, rainbond: { version: 5.1 }"),
        ("vip: 10.99.0.100/24", "managers: 10.99.0.101/24"),
    ]);
    let paths = "plugins: { platform-rainbond: ./a.wasm, gateway-keepalived: ./b.wasm }\n";
    let cluster = cluster(&(text + paths));
    assert_eq!(cluster.platform.unwrap().plugin, "platform-rainbond");
    assert!(cluster.gateway.unwrap().config["managers"].is_string());
}

#[test]
fn a_name_that_a_plugin_accepts_today_is_not_renamed() {
    let relax = "preflight: { relax: [manager-count, disk-room, selinux, swap, typo] }\n";
    let file = File::parse("cluster.yaml", &(edited(&[]) + relax)).unwrap();
    let mut cluster = checked(&file).unwrap();
    file.rename_relaxations(&mut cluster, &["manager-count".into(), "swap".into()]);
    assert_eq!(
        relaxed(&cluster),
        ["manager-count", "disk-free", "swap", "typo"]
    );
    assert_eq!(cluster.hints.len(), 2, "{:?}", cluster.hints);
}
