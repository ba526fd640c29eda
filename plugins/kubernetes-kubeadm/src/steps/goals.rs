//! The function that evaluates the goal of each step, by the verb in its id.

use crate::config::Config;
use crate::steps::addons::{coredns, metrics, system_pods};
use crate::steps::components::{change_endpoint, component_repair, failover, hardening, settings};
use crate::steps::keys::{authorities, certificates, late_encryption, serving};
use crate::steps::machine::{containerd, images, kernel, node_name, programs, repository};
use crate::steps::nodes::{
    cordon, init, invitation, join, kubelet, labels_and_volumes, marks, rejoin, reset, taints,
    upgrade,
};
use crate::steps::recovery::{backup, kubelet_certificates, rebuild, repair, restore, runtime};
use crate::steps::shared::{membership, snapshot};
use arcus_kubernetes::{admin, drain, local_volumes, test_app};
use arcus_sdk::prelude::*;

pub fn all() -> Goals<Config> {
    drain::goals(Goals::new())
        // shared/
        .on("expel", membership::is_expelled)
        .on("member", |_, case| membership::serves(case))
        .on("disarm", membership::has_quorum)
        .on("others-before-upgrade", membership::has_quorum)
        .on("others-before-restart", membership::has_quorum)
        .on("quorum", membership::has_quorum)
        .on("snapshot", snapshot::is_saved)
        .on("keep-snapshot", snapshot::is_saved)
        .on("keep-key", snapshot::is_saved)
        // keys/
        .on("renew", certificates::are_valid)
        .on("authorities", authorities::are_renewed)
        .on("trusts", |_, case| membership::serves(case))
        .on("encrypt-read", late_encryption::reads)
        .on("encrypt-store", late_encryption::is_stored)
        .on("encrypt-write", late_encryption::writes)
        .on("encrypt-finish", late_encryption::has_finished)
        .on("approve", serving::is_approved)
        // machine/
        .on("mask-swap", kernel::is_swap_masked)
        .on("swapoff", kernel::is_without_swap)
        .on("old-mirror-folder", containerd::has_no_folder)
        .on("node-name", node_name::is_fixed)
        .on("hold", programs::are_held)
        .on("repository", repository::is_offered)
        .on("docker-repository", repository::is_offered)
        .on("renew-key", repository::has_valid_key)
        // components/
        .on("reach", change_endpoint::is_valid)
        .on("certify", change_endpoint::is_valid)
        .on("announce", change_endpoint::is_announced)
        .on("parts", component_repair::are_restored)
        .on("service-rules", component_repair::have_rules)
        .on("older-kubelet", component_repair::is_older)
        .on("timeouts", failover::has_timeouts)
        .on("store-election", failover::is_stored)
        .on("election", failover::elects_fast)
        .on("protect", hardening::is_protected)
        .on("settings", settings::are_changed)
        .on("presettings", settings::are_prepared)
        // nodes/
        .on("settle", admin::has_settled)
        .on("note-pods", local_volumes::are_noted)
        .on("local-pods", local_volumes::have_returned)
        .on("other-local-pods", local_volumes::have_returned)
        .on("delete", admin::is_deleted)
        .on("address", init::has_address)
        .on("init", init::is_initialised)
        .on("token", invitation::has_token)
        .on("certificates", invitation::has_certificates)
        .on("revoke", invitation::is_revoked)
        .on("pull", images::has_pulled)
        .on("join", join::has_joined)
        .on("ready", kubelet::is_ready)
        .on("register", kubelet::is_registered)
        .on("apply-objects", labels_and_volumes::are_applied)
        .on("returned", rejoin::has_returned)
        .on("reset", reset::is_reset)
        .on("clean", reset::is_clean)
        .on("taints", taints::are_set)
        .on("rebooted", upgrade::is_restarted)
        .on("upgrade", upgrade::is_upgraded)
        .on("restart-kubelet", upgrade::is_restarted)
        .on("uncordon", upgrade::is_uncordoned)
        // addons/
        .on("apply-metrics", arcus_kubernetes::addon::is_applied)
        .on("cordon", cordon::is_set)
        .on("restore-marks", marks::are_restored)
        .on("prune", backup::is_pruned)
        .on("name-servers", coredns::have_settled)
        .on("restart-name-servers", coredns::are_current)
        .on("spread-name-servers", coredns::are_spread)
        .on("metrics", metrics::is_ready)
        .on("delete-metrics", metrics::is_deleted)
        .on("system-pods", system_pods::are_ready)
        .on("test-app", test_app::answers)
        // recovery/
        .on("move-data", repair::is_moved)
        .on("shrink", repair::has_space)
        .on("bootstrap", kubelet_certificates::has_certificate)
        .on("sign", kubelet_certificates::has_certificate)
        .on("prepare-rebuild", rebuild::has_run)
        .on("rebuild", rebuild::has_run)
        .on("finish-rebuild", rebuild::has_run)
        .on("rebuilt", rebuild::is_listed)
        .on("runtime", runtime::works)
        .on("read-snapshot", restore::is_read)
        .on("stop-etcd", restore::is_stopped)
        .on("restore", restore::is_restored)
}
