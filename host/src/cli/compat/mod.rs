//! What release 1 had on the command line, in JSON output and in the operator's files. See `docs/reference/compatibility.md`.

pub mod arguments;
pub mod files;
pub mod json;

use arcus_cluster::Cluster;

use crate::cli::console::Console;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Prints what to write instead of the former names in the cluster file.
pub fn hints(console: &Console, cluster: &Cluster) {
    for text in &cluster.hints {
        hint(console, text);
    }
}

fn hint(console: &Console, text: &str) {
    console.note(safe!("hint: {}", Untrusted::line(text)));
}
