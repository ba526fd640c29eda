//! Measures what disks cost the bricks of `examples/kubernetes`: healing, and space.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::claim::Claim;
use crate::node::Node;
use crate::users::Users;

/// A pattern of `pgrep -f` for the brick of the volume with shards.
pub const SHARDS: &str = "'glusterfs[d] .*/data/brick-shards'";
/// ext4 writes to a mounted disk every 5 s, so the brick misses two writes.
const OUTAGE: Duration = Duration::from_secs(12);

/// The cost of healing.
pub struct Healing {
    pub seconds: f64,
    /// By all three bricks together.
    pub megabytes_read: f64,
}

/// Stops the brick for disks on k3 for a moment, and waits until it has all copies again.
pub fn heal_after_an_outage(users: &Users<'_>) -> Result<Healing> {
    let node = |name| users.world.node(name);
    let nodes = [node("k1")?, node("k2")?, node("k3")?];
    let read = |nodes: &[Node<'_>]| -> Result<f64> {
        let line = format!("awk '/^rchar/ {{ print $2 }}' /proc/$(pgrep -f {SHARDS})/io");
        nodes.iter().map(|node| megabytes(node, &line)).sum()
    };
    users.heals(&nodes)?;
    nodes[2].sh(&format!("pkill -KILL -f {SHARDS}"))?;
    sleep(OUTAGE);
    let (before, begun) = (read(&nodes[..2])?, Instant::now());
    nodes[2].sh("gluster volume start data-disks force")?;
    users.heals(&nodes)?;
    Ok(Healing {
        seconds: begun.elapsed().as_secs_f64(),
        megabytes_read: read(&nodes)? - before,
    })
}

/// Writes 200 MB to the disk, deletes them, and trims it. Returns the megabytes that the storage has got back.
pub fn freed_by_trimming(users: &Users<'_>, claim: &Claim<'_>) -> Result<f64> {
    claim.sh("head -c 200000000 /dev/urandom >deleted; sync deleted; rm deleted")?;
    let before = used(&users.node)?;
    users.world.node("k1")?.sh("arcus-agent trim")?;
    Ok(before - used(&users.node)?)
}

/// The megabytes that the bricks of this node take.
pub fn used(node: &Node<'_>) -> Result<f64> {
    megabytes(node, "df --block-size=1 --output=used /data | tail -n 1")
}

/// Runs a line that prints a number of bytes.
fn megabytes(node: &Node<'_>, line: &str) -> Result<f64> {
    Ok(node.sh(line)?.trim().parse::<f64>()? / 1e6)
}
