//! The life of the cluster that `arcus init` writes: one workload, a list of operations, and the same validation after each.

mod ceph;
mod cluster;
mod operations;
mod traffic;
mod validation;
mod workload;

use anyhow::{Context, Result};
use arcus_lab::{Folder, NodeSpec, Options, World, wait_until};
use arcus_tests::{Checkout, Scenes, bare, target};

use cluster::Cluster;
pub use cluster::init_for_the_lab;
use operations::Operation;

const LIFE: &str = "power-loss,replace-machine,upgrade,update-systems,reboot-with-own-data,lose-with-own-data,\
    add-worker,remove-worker,grow-storage,replace-disk,change-vip,serve-paths,install-late-hook,restore-pvc,restore-everything";
const REPLACEMENTS: &str = "replace-half-repaired,restore-everything,grow-storage,replace-keeping-disks,\
    replace-elsewhere,replace-moving-disks";
const RESTORES: &str =
    "dump-local-volume,back-up-to-s3,back-up-to-sftp,add-worker,restore-etcd,restore-unfinished";
const BACKUPS: &str = "restore-namespace,restore-addon,clone-databases,clone-beside-healing,\
    keep-unchanged,grow-storage,clone-two-sets";
const EMERGENCIES: &str = "lose-two-snapshot,lose-two,lose-two-elsewhere,add-worker,rename-host,damage-runtime,\
    damage-runtime-offline,expire-certificates,move-one,move-all";
const STORAGE: &str = "undelete-pvcs,fill-storage,reject-peer,move-to-debian-13";
const AWAY: &str = "maintain-node,work-after-loss,restore-beside-writer,break-api-server,\
    revert-one,revert-running,lose-all-power,revert-all";
const NETWORK: &str = "cloud-restart-network,cloud-apply-netplan,cloud-change-port";
const CEPH: &str = "ceph-check,ceph-lose-power,ceph-lose-api,ceph-lose-storage,ceph-evict,ceph-pause,ceph-replace,restore-pvc";
const REAL: &str = "install-real-crds,use-real-provisioner";
const HEALTH: &str = "stay-healthy,hide-bricks,stop-brick,split-file,use-up-inodes,stop-schedulers,\
    add-proxy,shrink-mtu,replace-runtime-settings,\
    change-name-server,cut-off-pods,change-control-plane,crowd-name-servers,leave-objects,fill-root-disk";

#[test]
#[ignore = "needs root and time: cargo xtask test --long life"]
fn no_acknowledged_write_is_lost_in_the_life_of_a_cluster() -> Result<()> {
    live(&std::env::var("ARCUS_OPERATIONS").unwrap_or(LIFE.into()))
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long life-cloud"]
fn the_same_life_works_on_cloud_images() -> Result<()> {
    live(&format!("{NETWORK},{LIFE}"))
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long life-ceph"]
fn a_storage_outside_the_cluster_fails_over() -> Result<()> {
    live(CEPH)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long life-replacements"]
fn each_kind_of_new_machine_replaces_a_dead_one() -> Result<()> {
    live(REPLACEMENTS)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long life-restores"]
fn restores_work_whatever_the_cluster_was_doing() -> Result<()> {
    live(RESTORES)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long life-backups"]
fn a_backup_is_one_moment_and_each_part_of_it_returns() -> Result<()> {
    live(BACKUPS)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long life-emergencies"]
fn each_emergency_of_the_machines_has_a_way_out() -> Result<()> {
    live(EMERGENCIES)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long life-storage"]
fn each_emergency_of_the_storage_has_a_way_out() -> Result<()> {
    live(STORAGE)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long life-health"]
fn each_fault_is_named_with_advice_that_works() -> Result<()> {
    live(HEALTH)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long life-away"]
fn a_node_can_be_away_or_go_back_in_time() -> Result<()> {
    live(AWAY)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long real-charts"]
fn real_crds_and_the_real_provisioner_work_as_addons() -> Result<()> {
    live(REAL)
}

#[test]
fn each_operation_is_in_a_part_and_in_the_guide() -> Result<()> {
    let used = operations::named(
        &[
            LIFE,
            REPLACEMENTS,
            RESTORES,
            BACKUPS,
            EMERGENCIES,
            STORAGE,
            HEALTH,
            AWAY,
            NETWORK,
            CEPH,
            REAL,
        ]
        .join(","),
    )?;
    for Operation { name, .. } in operations::ALL {
        assert!(used.iter().any(|it| it.name == *name), "{name}");
        assert!(
            include_str!("README.md").contains(&format!("`{name}`")),
            "{name}"
        );
    }
    let unknown = operations::named("upgrade,other")
        .err()
        .context("it was accepted")?;
    assert!(
        unknown
            .to_string()
            .contains("`other`; choose from power-loss,")
    );
    Ok(())
}

/// For the cluster of another test, which needs a backup.
pub fn replace_a_dead_machine(world: &World, checkout: &Checkout<'_>) -> Result<()> {
    let cluster = Cluster::open(world, checkout)?;
    workload::start(&cluster)?;
    // The node of an earlier scene may still be returning.
    wait_until("a healthy cluster", cluster::SOON, || {
        Ok(cluster.arcus("status --health").is_ok())
    })?;
    perform(&cluster, operations::named("replace-machine")?[0])
}

/// `names`: the operations, with commas.
fn live(names: &str) -> Result<()> {
    let operations = operations::named(names)?;
    let folder = names.contains("-real-").then(Folder::from_env);
    let world = lab(
        &cluster::machines(names),
        folder.transpose()?,
        names.contains("clone-"),
    )?;
    let checkout = Checkout::of_lab(&world)?.with_artifact("helm", &world.helm()?);
    let cluster = Cluster::open(&world, &checkout)?;
    let mut scenes = Scenes::default();
    if cluster.ledger.is_empty() {
        scenes.require("build the cluster", || cluster.build());
        scenes.require("start the workload", || workload::start(&cluster));
    }
    for operation in operations {
        scenes.require(operation.name, || perform(&cluster, operation));
    }
    scenes.end();
    Ok(())
}

/// With `ARCUS_LAB_KEEP`, the lab of `cargo xtask lab`, which is started if necessary and stays up.
fn lab(machines: &[NodeSpec], folder: Option<Folder>, has_xfs: bool) -> Result<World> {
    let with_images = |options: Options| {
        let options = if has_xfs { options.xfs("6g") } else { options };
        folder.iter().fold(options, Options::folder)
    };
    if std::env::var_os("ARCUS_LAB_KEEP").is_none() {
        return bare(machines, with_images);
    }
    let dir = target().join("lab");
    if World::attach(&dir).is_err() {
        World::end(&dir)?;
        let kept = |options| Options {
            dir: Some(dir.clone()),
            keep: true,
            ..with_images(options)
        };
        bare(machines, kept)?.leave();
    }
    World::attach(&dir)
}

fn perform(cluster: &Cluster<'_>, operation: &Operation) -> Result<()> {
    operation.check_needs(cluster)?;
    let pauses = traffic::during(cluster, || (operation.run)(cluster))?;
    validation::check(cluster)?;
    // As the manual says. The disks of the lab are small.
    for member in cluster.all()? {
        member
            .machine
            .sh("rm -rf /var/lib/etcd-2* /var/lib/containerd/damaged-*")?;
    }
    validation::check_pauses(&pauses, operation.stops_everything)
}
