//! The plugin with its real script and the real restic, on one node.
//! `ARCUS_RESTIC` can name another program, such as a newer restic.

mod cluster;
mod disks;
mod hooks;
mod marks;
mod plugins;
mod released;
mod restore;
mod round_trip;
mod sandbox;
mod save;
