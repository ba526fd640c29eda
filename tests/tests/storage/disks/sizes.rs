//! The cost of a disk follows its data, not the size of its claim.

use anyhow::{Context, Result, ensure};
use arcus_lab::claim::Claim;
use arcus_lab::users::Users;
use arcus_lab::{bricks, wait_until};
use arcus_tests::Checkout;

use super::LIMIT;
use crate::storage::promises;

pub fn a_large_disk_heals_quickly_and_frees_space(users: &Users<'_>) -> Result<()> {
    let claim = Claim::disk(users, "huge", "200Gi")?;
    let read = bricks::heal_after_an_outage(users)?.megabytes_read;
    let freed = bricks::freed_by_trimming(users, &claim)?;
    ensure!((1.0..500.0).contains(&read), "healing has read {read} MB");
    ensure!(freed > 190.0, "the storage has got {freed} of 200 MB back");
    claim.delete()
}

/// The advice of `verify` ends the warning.
pub fn a_full_disk_is_named(users: &Users<'_>, checkout: &Checkout<'_>) -> Result<()> {
    let claim = Claim::disk(users, "full", "128Mi")?;
    claim.sh("! cat /dev/zero >zeros")?;
    let has_metric = |wanted: bool| {
        wait_until("the metric of the alert", LIMIT, || {
            let line = "curl -s http://127.0.0.1:9471/metrics | grep '^arcus_volume_almost_full{claim=.default/full.,unit=.bytes.} 1$'";
            let mut nodes = promises::members(users.world).into_iter();
            Ok(nodes.any(|node| node.sh(line).is_ok()) == wanted)
        })
    };
    has_metric(true)?;
    let named = "the disk of default/full has used";
    let verified = checkout.run(&["verify"], LIMIT)?.says(named)?;
    let mut quoted = verified.stdout.split('`');
    let advice = quoted.find_map(|it| it.strip_prefix("kubectl -n default patch"));
    (users.node).kubectl(&format!("patch {}", advice.context("no command")?))?;
    // A container can enlarge a disk only before the mount.
    claim.stop().and_then(|()| claim.start())?;
    claim.sh("head -c 32M /dev/zero >more")?;
    has_metric(false)?;
    checkout.run(&["verify"], LIMIT)?.never_says(named)?;
    claim.delete()
}
