//! Writes the programs `repair` and `restore` to a node.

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

fn with_parts(script: &str) -> String {
    let body = |part: &'static str| part.trim_start_matches("#!/bin/sh\n");
    script
        .replace(
            "# <rebuild.sh>\n",
            body(include_str!("../recovery/rebuild.sh")),
        )
        .replace(
            "# <containers.sh>\n",
            body(include_str!("../recovery/containers.sh")),
        )
}
