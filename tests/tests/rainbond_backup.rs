//! Backup and restore of a cluster with Rainbond.
