//! The plugin with its real script and the real restic, on one node.
//! `ARCUS_RESTIC` can name another program, such as a newer restic.

mod cluster;
mod hooks;
mod plugins;
mod restore;
mod sandbox;
mod save;
