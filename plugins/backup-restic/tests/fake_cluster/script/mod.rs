//! The plugin with its real script and the real restic, on one node.
//!
//! A test with `should_panic(expected = "known fault: …")` asserts the right result, and names the wrong one of today.
//! With the correction, remove that attribute and the line under "Known limits" in the README.

mod cluster;
mod restore;
mod sandbox;
mod save;
