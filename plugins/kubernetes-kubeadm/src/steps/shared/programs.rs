//! Joins scripts from their parts, and writes the programs `repair` and `restore` to a node.

use crate::config::paths;
use arcus_sdk::prelude::*;

pub fn repair(verb: &str, node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
    let text = with_parts(include_str!("../recovery/repair.sh"));
    plan.file_once(
        verb,
        node,
        file(paths::REPAIR).content(text).mode(0o700),
        after,
    )
}

pub fn restore(node: &Node, plan: &mut Plan) -> Planned {
    let text = with_parts(include_str!("../recovery/restore.sh"));
    plan.file(
        "restore-program",
        node,
        file(paths::RESTORE).content(text).mode(0o700),
    )
}

/// Replaces each line `# <NAME>` with that part. A part can name a later one.
pub fn with_parts(script: &str) -> String {
    let mut text = script.to_owned();
    for (name, part) in [
        ("replace.sh", include_str!("replace.sh")),
        ("rebuild.sh", include_str!("../recovery/rebuild.sh")),
        ("containers.sh", include_str!("../recovery/containers.sh")),
    ] {
        text = text.replace(
            &format!("# <{name}>\n"),
            part.trim_start_matches("#!/bin/sh\n"),
        );
    }
    text
}
