//! The function that evaluates each goal.

use crate::config::Config;
use crate::steps::operations::{new_addresses, one_copy, refill, remove_node, repair, reset};
use crate::steps::servers::{agreement, clones, daemon, disk, guard, old_copy, peers, unit};
use crate::steps::volumes::{
    acceptance, access, bricks, create, growth, healing, mounting, placement, reserve, tls, tuning,
};
use arcus_sdk::prelude::*;

/// Gives each goal to the steps of both volumes; see `Layout::id`.
macro_rules! goals_of_volumes {
    ($($verb:literal => $goal:expr,)+) => {
        Goals::new()$(.on($verb, $goal).on(concat!("disks-", $verb), $goal))+
    };
}

pub fn all() -> Goals<Config> {
    let goals = goals_of_volumes! {
        "create" => create::is_created,
        "options" => tuning::is_set,
        "allow" => access::is_set,
        "disallow" => access::is_disallowed,
        "tls-stop" => tls::is_stopped,
        "tls-unmount" => tls::is_unmounted,
        "tls" => tls::is_set,
        "ctime" => tuning::compares_ctime,
        "healer" => tuning::has_healer,
        "reset" => tuning::is_reset,
        "unmark" => tuning::is_unmarked,
        "reserve" => reserve::is_kept,
        "release" => reserve::is_released,
        "restore" => refill::is_online,
        "accepted" => acceptance::is_accepted,
        "start" => create::is_started,
        "brick-start" => bricks::none_is_starting,
        "stop-brick" => bricks::has_port_or_is_stopped,
        "brick" => bricks::are_online,
        "mount" => mounting::is_mounted,
        "fstab" => mounting::is_in_fstab,
        "move-aside" => old_copy::is_moved,
        "discard" => old_copy::is_moved,
        "retire" => growth::is_retired,
        "replace" => growth::has_brick,
        "add" => growth::has_brick,
        "online" => healing::are_online,
        "guard" => one_copy::is_set,
        "unguard" => one_copy::is_set,
        "vacate" => refill::is_vacant,
        "refill" => refill::is_refilled,
        "released" => shared::is_released,
        "served" => mounting::is_served,
        "healed" => healing::is_healed,
        "copied" => remove_node::is_copied,
    };
    goals
        .on("glusterd", daemon::answers)
        .on("run-guard", guard::reports)
        .on("unit-loaded", unit::is_loaded)
        .on("oom", arcus_sdk::oom::is_protected)
        .on("move", new_addresses::has_run)
        .on("finish-move", new_addresses::has_run)
        .on("detach", growth::is_detached)
        .on("disks-place", placement::is_placed)
        .on("format", disk::is_formatted)
        .on("stop-bricks", reset::are_unused)
        .on("delete", reset::is_deleted)
        .on("unfence", reset::has_no_fences)
        .on("new-id", clones::is_unique)
        .on("peer", peers::has_joined)
        .on("connected", peers::has_joined)
        .on("pack", agreement::is_packed)
        .on("drop-nfs", agreement::is_without_nfs)
        .on("take", agreement::is_taken)
        .on("tls-key", tls::has_certificate)
        .on("rejoined", repair::has_rejoined)
        .on("restart", repair::has_rejoined)
}
