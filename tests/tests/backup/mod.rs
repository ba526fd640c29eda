//! Backups, and restores of whole clusters.

mod cluster;
mod database;
mod rainbond;
