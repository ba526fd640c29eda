//! The cost of a disk follows its data, not the size of its claim.

use anyhow::{Result, ensure};
use arcus_lab::bricks;
use arcus_lab::claim::Claim;
use arcus_lab::users::Users;

pub fn a_large_disk_heals_quickly_and_frees_space(users: &Users<'_>) -> Result<()> {
    let claim = Claim::disk(users, "huge", "200Gi")?;
    let read = bricks::heal_after_an_outage(users)?.megabytes_read;
    let freed = bricks::freed_by_trimming(users, &claim)?;
    ensure!((1.0..500.0).contains(&read), "healing has read {read} MB");
    ensure!(freed > 190.0, "the storage has got {freed} of 200 MB back");
    claim.delete()
}
