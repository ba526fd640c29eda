//! The traits that a plugin implements: [`Plugin`], and the one of its concern. A platform and an ingress have none.

use crate::{Checks, Cluster, Goals, Plan};
use arcus_contract::checks::Drill;
use arcus_contract::inputs::{
    DownloadSet, FenceOffer, GatewayOffer, KubernetesOffer, NetworkOffer, Opening, OutsideOffer,
    RequirementSet, RestoreRequest, SavedBackup, StorageOffer,
};
use arcus_contract::tasks::{TaskOutcome, TaskRequest, VolumeLine};
use arcus_contract::types::{Node, Problem};
use serde::de::DeserializeOwned;

/// Every plugin implements this for a type without fields: the host calls each function in a new instance.
///
/// The host sees the functions with a default only if `export!` names their interface, for example `+ drills`.
pub trait Plugin: Sized + 'static {
    /// The plugin's section of the cluster file. The host has checked it against the schema in the manifest. What serde still
    /// refuses is reported as `plugin.config`, with its place in the file.
    type Config: DeserializeOwned;

    /// Adds the complete desired state to `plan`, also steps that are already in sync and steps that must wait for others.
    ///
    /// `Err`: no plan is possible. Those of [`Plan::problem`] are reported too.
    fn plan(cluster: &Cluster<Self::Config>, plan: &mut Plan) -> Result<(), Vec<Problem>>;

    /// Checks the cluster. Reads only.
    fn verify(cluster: &Cluster<Self::Config>, checks: &mut Checks) -> Result<(), Vec<Problem>>;

    /// Functions that evaluate the goals of steps (`until`), by the verb in the step's id. They cannot read from nodes.
    fn goals() -> Goals<Self::Config> {
        Goals::new()
    }

    /// `+ requirements`: what the plugin needs from machines and from other plugins, from the cluster file alone. Reading from nodes
    /// is refused. Report every mistake in the configuration here.
    fn requirements(cluster: &Cluster<Self::Config>) -> Result<RequirementSet, Vec<Problem>> {
        let _ = cluster;
        Ok(RequirementSet::default())
    }

    /// `+ requirements`: reports offers of other plugins, in `cluster.offers`, that this plugin cannot use. Cannot read from nodes.
    fn check_offers(cluster: &Cluster<Self::Config>) -> Vec<Problem> {
        let _ = cluster;
        Vec::new()
    }

    /// `+ roll_back`: adds the steps that take back this plugin's change, after one of its steps has failed in an apply. They run
    /// without a prompt.
    fn roll_back(cluster: &Cluster<Self::Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let _ = (cluster, plan);
        Ok(())
    }

    /// `+ membership`: adds the steps of `arcus repair`, for what an apply cannot solve. None: nothing to repair.
    fn repair(cluster: &Cluster<Self::Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let _ = (cluster, plan);
        Ok(())
    }

    /// `+ membership`: adds the steps that remove this node from the cluster. `Err`: it cannot be removed, or only by hand.
    fn remove_node(
        cluster: &Cluster<Self::Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        let _ = (cluster, node, plan);
        Ok(())
    }

    /// `+ fencing`, for storage plugins: how the storage shuts a lost node out. As [`Storage::offer`].
    fn fence(cluster: &Cluster<Self::Config>) -> Result<Option<FenceOffer>, Vec<Problem>> {
        let _ = cluster;
        Ok(None)
    }

    /// `+ outside_fence`, for a storage whose servers are no nodes; see [`crate::outside`]. As [`Storage::offer`].
    fn outside_fence(
        cluster: &Cluster<Self::Config>,
    ) -> Result<Option<OutsideOffer>, Vec<Problem>> {
        let _ = cluster;
        Ok(None)
    }

    /// `+ fencing`: adds the steps that release the work of a node, because the operator declares that it is off.
    fn fence_node(
        cluster: &Cluster<Self::Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        let _ = (cluster, node, plan);
        Ok(())
    }

    /// `+ firewall`: what must pass the firewalls of the nodes; see [`crate::firewall`]. As [`Storage::offer`].
    fn openings(cluster: &Cluster<Self::Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        let _ = cluster;
        Ok(Vec::new())
    }

    /// `+ maintenance`: adds the steps that remove what the plugin's commands and programs have created. The host undoes
    /// packages, files, directories, services and mounts by itself. The files of applications stay, unless `delete_data`.
    fn reset(
        cluster: &Cluster<Self::Config>,
        delete_data: bool,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        let _ = (cluster, delete_data, plan);
        Ok(())
    }

    /// `+ maintenance`: adds the steps after which this node may reboot.
    fn before_reboot(
        cluster: &Cluster<Self::Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        let _ = (cluster, node, plan);
        Ok(())
    }

    /// `+ maintenance`: adds the steps after which this node has caught up, and works again.
    fn after_reboot(
        cluster: &Cluster<Self::Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        let _ = (cluster, node, plan);
        Ok(())
    }

    /// `backup` and `+ restore`: adds the steps of one stage of `arcus restore`; see [`crate::backup`].
    fn restore(
        cluster: &Cluster<Self::Config>,
        request: &RestoreRequest,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        let _ = (cluster, request, plan);
        Ok(())
    }

    /// `+ restore`: adds the steps that give the claim the files of a deleted volume. `copy` is the operator's choice.
    fn undelete(
        cluster: &Cluster<Self::Config>,
        request: &RestoreRequest,
        copy: Option<&str>,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        let _ = (cluster, request, copy, plan);
        Ok(())
    }

    /// `backup`: the lines of `arcus restore --list`, the oldest first. `None`: the stage `open` must run first.
    fn backups(
        cluster: &Cluster<Self::Config>,
        request: &RestoreRequest,
    ) -> Result<Option<Vec<SavedBackup>>, Vec<Problem>> {
        let _ = (cluster, request);
        Ok(Some(Vec::new()))
    }

    /// `+ volumes`: adds the steps of a task that this plugin knows, unless they have run.
    fn task(
        cluster: &Cluster<Self::Config>,
        request: &TaskRequest,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        let _ = (cluster, request, plan);
        Ok(())
    }

    /// `+ volumes`: the result of a task that this plugin has finished.
    fn outcome(
        cluster: &Cluster<Self::Config>,
        request: &TaskRequest,
    ) -> Result<Option<TaskOutcome>, Vec<Problem>> {
        let _ = (cluster, request);
        Ok(None)
    }

    /// `+ volumes`: what this plugin knows about the PVCs, for `arcus volumes`.
    fn volumes(cluster: &Cluster<Self::Config>) -> Result<Vec<VolumeLine>, Vec<Problem>> {
        let _ = cluster;
        Ok(Vec::new())
    }

    /// `+ downloads`: what a bundle needs besides the packages of the manifest. As [`Storage::offer`].
    fn downloads(cluster: &Cluster<Self::Config>) -> Result<DownloadSet, Vec<Problem>> {
        let _ = cluster;
        Ok(DownloadSet::default())
    }

    /// `+ pending`: unfinished work, most urgent first. Makes no claim about nodes that did not answer.
    fn pending(cluster: &Cluster<Self::Config>) -> Result<Vec<Problem>, Vec<Problem>> {
        let _ = cluster;
        Ok(Vec::new())
    }

    /// `+ health`: the quick checks of `arcus status`. Reads only, if possible in one round trip. In the manifest, `health` names the
    /// line of each check. The line shows the details of its passed [`Checks::of_cluster`]. Witnesses and assets are ignored.
    fn health(cluster: &Cluster<Self::Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        let _ = (cluster, checks);
        Ok(())
    }

    /// `+ drills`: the faults that `arcus drill` can inject; see [`crate::DrillBuilder`]. Called right before a drill.
    fn drills(cluster: &Cluster<Self::Config>) -> Result<Vec<Drill>, Vec<Problem>> {
        let _ = cluster;
        Ok(Vec::new())
    }
}

/// Mounts a shared directory on the nodes in `cluster.requirements.shared`.
pub trait Storage: Plugin {
    /// How a node mounts it, from the cluster file alone: reading from nodes is refused. Report every mistake in the
    /// configuration here.
    fn offer(cluster: &Cluster<Self::Config>) -> Result<StorageOffer, Vec<Problem>>;
}

/// `+ disks`: a storage that mounts a second file system for the agent's disks, at [`crate::DISK_DIRECTORY`].
pub trait Disks: Storage {
    /// How a node mounts it. None: disks are in the shared directory. As [`Storage::offer`], and `cluster.offers.agent` tells
    /// whether the cluster has disks.
    fn offer(cluster: &Cluster<Self::Config>) -> Result<Option<StorageOffer>, Vec<Problem>>;
}

/// Connects pods on different nodes.
pub trait Network: Plugin {
    /// The kind of network and its address range. As [`Storage::offer`].
    fn offer(cluster: &Cluster<Self::Config>) -> Result<NetworkOffer, Vec<Problem>>;
}

/// Keeps a virtual address available when a node fails.
pub trait Gateway: Plugin {
    /// The address. As [`Storage::offer`].
    fn offer(cluster: &Cluster<Self::Config>) -> Result<GatewayOffer, Vec<Problem>>;
}

/// Runs the cluster that platforms are installed on, or connects to one that exists.
pub trait Kubernetes: Plugin {
    /// The cluster's API and address ranges. As [`Storage::offer`], but `cluster.offers` has the offers of the other plugins.
    fn offer(cluster: &Cluster<Self::Config>) -> Result<KubernetesOffer, Vec<Problem>>;
}

/// Moves a shared directory from one storage to another. [`Plugin::plan`] goes forward; both offers are in
/// `cluster.offers.storage`.
pub trait Migration: Plugin {
    /// Goes back to the old storage from any phase.
    fn rollback(cluster: &Cluster<Self::Config>, plan: &mut Plan) -> Result<(), Vec<Problem>>;
    /// Removes the old storage from the nodes. Going back is then no longer possible.
    fn confirm(cluster: &Cluster<Self::Config>, plan: &mut Plan) -> Result<(), Vec<Problem>>;
}

/// Checks machines before the first apply: `+ preflight`, or alone as `export!(preflight: Inspection)`.
pub trait Preflight: Sized + 'static {
    /// As [`Plugin::Config`].
    type Config: DeserializeOwned;
    /// Adds the results. If the cluster file relaxes a check by its id, the host turns a failure into a warning.
    fn inspect(cluster: &Cluster<Self::Config>, checks: &mut Checks) -> Result<(), Vec<Problem>>;
}
