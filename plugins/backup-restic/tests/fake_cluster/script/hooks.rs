//! A pod's command before its volume is saved. The lab suite `kubernetes` has the real kubectl.

use super::cluster::TestCluster;

fn with_hook() -> TestCluster {
    let cluster = TestCluster::saved(&[
        ("claims/shop_db_1/rows", "one"),
        ("claims/shop_web_2/page", "hello"),
    ]);
    cluster.install(
        "/usr/local/sbin/kubectl",
        include_str!("kubectl-standin.sh"),
    );
    cluster.sh("cd /var/lib/arcus-backup; sed -i 's|^kubeconfig=.*|kubeconfig=/srv/etcd|' wanted/settings notes/working/settings");
    cluster
}

fn restored(cluster: &TestCluster) -> String {
    let mut new = cluster.reinstalled();
    new.restore_all(None);
    new.files("claims")
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn the_command_is_a_line_or_a_list_and_runs_first() {
    let cluster = with_hook();
    cluster.install("/srv/hook", "cp rows dump && [ \"$(cat dump)\" = one ]");
    assert!(cluster.save_now());
    assert!(restored(&cluster).starts_with("shop_db_1/dump:one"));
    let list = r#"[
        "sh", "-c", "printf '%s|' \"$@\" \u003e arguments", "", "a b", "\\", "$HOME", "数据", "x\ny", "a\/b"]"#;
    cluster.install("/srv/hook", list);
    assert!(cluster.save_now());
    assert_eq!(
        cluster.sh("cat /srv/shared/claims/shop_db_1/arguments"),
        "a b|\\|$HOME|数据|x\ny|a/b|"
    );
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_volume_whose_command_fails_keeps_its_last_backup() {
    let cluster = with_hook();
    cluster.install("/srv/hook", "echo secret; echo half > dump; exit 3");
    cluster.write(&[("claims/shop_web_2/page", "newer")]);
    assert!(!cluster.save_now());
    let says = "warned: error: claims/shop_db_1 is not saved: the command of the pod shop/db has failed with status 3";
    assert_eq!(cluster.check("run"), says);
    assert_eq!(
        restored(&cluster),
        "shop_db_1/rows:one shop_web_2/page:newer"
    );
    cluster.install("/srv/hook", "true");
    cluster.sh("touch /srv/api-down");
    assert!(!cluster.save_now(), "it is saved without its dump");
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_claim_whose_folder_is_lost_keeps_its_last_backup() {
    let cluster = with_hook();
    cluster.install("/srv/hook", "true");
    cluster.sh("sleep 1; mv /srv/shared/claims/shop_db_1 /srv/away");
    assert!(!cluster.save_now());
    assert!(
        cluster
            .check("volumes")
            .contains("could not save claims/shop_db_1")
    );
    assert_eq!(
        restored(&cluster),
        "shop_db_1/rows:one shop_web_2/page:hello"
    );
}
