//! The plugin with its real program and the real restic, on one node.
//! `ARCUS_RESTIC` can name another program, such as a newer restic.

mod choice;
mod cluster;
mod disks;
mod dumps;
mod hooks;
mod locks;
mod marks;
mod plugins;
mod released;
mod requests;
mod restore;
mod round_trip;
mod sandbox;
mod save;
