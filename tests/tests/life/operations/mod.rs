//! What happens to a cluster, and what its operator then types. Each operation begins and ends with a healthy cluster.

mod addons;
mod addresses;
mod away;
mod broken_part;
mod control_plane;
mod deleted;
mod diagnosis;
mod dumps;
mod full;
mod ingress;
mod local;
mod maintenance;
mod majority;
mod moments;
mod network;
mod outside;
mod parts;
mod pool;
mod replace;
mod repositories;
mod restore;
mod reverted;
mod staying;
mod storage;

use anyhow::{Context, Result, ensure};
use arcus_lab::System;

use super::cluster::{Cluster, OLD_VERSION};

type Action = fn(&Cluster<'_>) -> Result<()>;

pub struct Operation {
    pub name: &'static str,
    /// Each fails with the name of what is missing.
    needs: &'static [Action],
    pub run: Action,
    /// Writers may pause for any time.
    pub stops_everything: bool,
}

pub const ALL: &[Operation] = &[
    new("power-loss", &[], maintenance::power_loss),
    new("replace-machine", &[], replace::machine),
    new("replace-half-repaired", &[], replace::half_repaired),
    new("replace-keeping-disks", &[], replace::keeping_disks),
    new("replace-elsewhere", &[spare], replace::elsewhere),
    new("replace-moving-disks", &[spare], replace::moving_disks),
    new("upgrade", &[old_version], maintenance::upgrade),
    new("update-systems", &[], maintenance::update_systems),
    new("reboot-with-own-data", &[], staying::in_reboot),
    new("lose-with-own-data", &[], staying::in_power_loss),
    new("work-after-loss", &[], away::after_a_loss).with_outage(),
    new("restore-beside-writer", &[], away::beside_a_writer).with_outage(),
    new("maintain-node", &[], away::in_maintenance),
    new("break-api-server", &[], away::without_api_server),
    new("revert-one", &[], reverted::one),
    new("revert-running", &[], reverted::running),
    new("revert-all", &[], reverted::all).with_outage(),
    new("lose-all-power", &[], reverted::none).with_outage(),
    new("add-worker", &[no_worker, spare], maintenance::add_worker),
    new("remove-worker", &[worker], maintenance::remove_worker),
    new("change-vip", &[], maintenance::change_vip),
    new("change-control-plane", &[spare], control_plane::change),
    new("serve-paths", &[], ingress::serve),
    new("install-late-hook", &[], addons::with_late_hook),
    new("install-real-crds", &[], addons::with_real_definitions),
    new("use-real-provisioner", &[], local::with_real_provisioner),
    new("grow-storage", &[one_set], storage::grow),
    new("replace-disk", &[], storage::replace_disk),
    new("restore-pvc", &[], restore::pvc),
    new("clone-databases", &[], moments::databases),
    new("clone-beside-healing", &[], moments::beside_healing),
    new("clone-two-sets", &[two_sets], moments::in_two_sets),
    new("keep-unchanged", &[], moments::unchanged),
    new("restore-namespace", &[], parts::namespace),
    new("restore-addon", &[], parts::addon),
    new("dump-local-volume", &[], dumps::of_local_volume),
    new("back-up-to-s3", &[], repositories::s3),
    new("back-up-to-sftp", &[], repositories::sftp),
    new("restore-etcd", &[worker], restore::etcd),
    new("restore-everything", &[], restore::everything).with_outage(),
    new(
        "restore-unfinished",
        &[old_version, worker],
        restore::unfinished,
    )
    .with_outage(),
    new("lose-two", &[], majority::same_addresses).with_outage(),
    new("lose-two-elsewhere", &[no_worker], majority::elsewhere).with_outage(),
    new(
        "lose-two-snapshot",
        &[no_worker, old_version],
        majority::from_snapshot,
    )
    .with_outage(),
    new("move-all", &[], addresses::all).with_outage(),
    new("move-one", &[], addresses::one),
    new("expire-certificates", &[], broken_part::certificates).with_outage(),
    new("damage-runtime", &[], broken_part::runtime).with_outage(),
    new(
        "damage-runtime-offline",
        &[spare],
        broken_part::runtime_offline,
    )
    .with_outage(),
    new("rename-host", &[], broken_part::host_name),
    new("fill-storage", &[one_set], full::fill).with_outage(),
    new("undelete-pvcs", &[], deleted::claims).with_outage(),
    new("reject-peer", &[], pool::rejection),
    new("move-to-debian-13", &[], pool::move_to_debian_13),
    new("cloud-restart-network", &[cloud], network::restart),
    new("cloud-apply-netplan", &[cloud], network::apply_netplan),
    new("cloud-change-port", &[cloud], storage::change_port),
    new("shrink-mtu", &[], network::shrink_mtu),
    new(
        "replace-runtime-settings",
        &[],
        broken_part::runtime_settings,
    ),
    new("ceph-check", &[ceph], outside::check),
    new("ceph-lose-power", &[ceph], outside::lose_power),
    new("ceph-lose-api", &[ceph], outside::lose_api),
    new("ceph-lose-storage", &[ceph], outside::lose_storage),
    new("ceph-evict", &[ceph], outside::evict),
    new("ceph-pause", &[ceph], outside::pause),
    new("ceph-replace", &[ceph], outside::replace),
    new("stay-healthy", &[], diagnosis::no_false_alarm),
    new("hide-bricks", &[], diagnosis::hide_bricks),
    new("stop-brick", &[], diagnosis::stop_brick),
    new("split-file", &[], diagnosis::split_file),
    new("use-up-inodes", &[], diagnosis::use_up_inodes),
    new("stop-schedulers", &[], diagnosis::stop_schedulers),
    new("add-proxy", &[], diagnosis::add_proxy),
    new("change-name-server", &[], diagnosis::change_name_server),
    new("cut-off-pods", &[], diagnosis::cut_off_pods),
    new(
        "crowd-name-servers",
        &[no_worker],
        diagnosis::crowd_name_servers,
    ),
    new("leave-objects", &[], diagnosis::leave_objects).with_outage(),
    new("fill-root-disk", &[], diagnosis::fill_root_disk).with_outage(),
];

const fn new(name: &'static str, needs: &'static [Action], run: Action) -> Operation {
    Operation {
        name,
        needs,
        run,
        stops_everything: false,
    }
}

/// `names`: with commas.
pub fn named(names: &str) -> Result<Vec<&'static Operation>> {
    let known = Vec::from_iter(ALL.iter().map(|it| it.name)).join(", ");
    let find = |name: &str| {
        let found = ALL.iter().find(|it| it.name == name.trim());
        found.with_context(|| format!("there is no operation `{name}`; choose from {known}"))
    };
    names.split(',').map(find).collect()
}

impl Operation {
    const fn with_outage(self) -> Self {
        Self {
            stops_everything: true,
            ..self
        }
    }

    pub fn check_needs(&self, cluster: &Cluster<'_>) -> Result<()> {
        let mut all = self.needs.iter().chain([&(health as Action)]);
        all.try_for_each(|need| need(cluster))
            .with_context(|| format!("`{}` needs", self.name))
    }
}

fn health(cluster: &Cluster<'_>) -> Result<()> {
    let said = cluster.arcus("status --health");
    // That command waits only a few seconds for each node, which a busy lab can miss.
    said.or_else(|_| cluster.arcus("verify --read-only"))
        .map(drop)
        .context("a healthy cluster; repair it, or run `cargo xtask lab down`")
}

fn spare(cluster: &Cluster<'_>) -> Result<()> {
    cluster.spare().map(drop)
}

fn worker(cluster: &Cluster<'_>) -> Result<()> {
    cluster.worker().map(drop)
}

fn no_worker(cluster: &Cluster<'_>) -> Result<()> {
    ensure!(
        cluster.worker().is_err(),
        "a cluster without a worker; run `remove-worker` first"
    );
    Ok(())
}

fn ceph(cluster: &Cluster<'_>) -> Result<()> {
    super::ceph::server(cluster.world).map(drop)
}

fn cloud(cluster: &Cluster<'_>) -> Result<()> {
    ensure!(
        cluster.world.node("node1")?.spec().system == System::Cloud,
        "cloud images; start a new lab"
    );
    Ok(())
}

fn old_version(cluster: &Cluster<'_>) -> Result<()> {
    ensure!(
        cluster.checkout.text()?.contains(OLD_VERSION),
        "Kubernetes {OLD_VERSION}; start a new lab"
    );
    Ok(())
}

fn one_set(cluster: &Cluster<'_>) -> Result<()> {
    ensure!(
        !cluster.checkout.text()?.contains("/bricks/2"),
        "unused disks; start a new lab"
    );
    Ok(())
}

fn two_sets(cluster: &Cluster<'_>) -> Result<()> {
    ensure!(
        one_set(cluster).is_err(),
        "the operation `grow-storage` before it"
    );
    Ok(())
}
