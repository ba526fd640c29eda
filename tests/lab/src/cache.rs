//! Where the lab keeps the systems of its nodes. `cargo xtask` includes this file to check the free space there.

use std::path::PathBuf;

pub fn folder() -> PathBuf {
    let dir = |name: &str| {
        std::env::var_os(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    dir("ARCUS_LAB_CACHE")
        .or_else(|| dir("XDG_CACHE_HOME").map(|cache| cache.join("arcus-lab")))
        .or_else(|| dir("HOME").map(|home| home.join(".cache/arcus-lab")))
        .unwrap_or_else(|| PathBuf::from("/var/cache/arcus-lab"))
}
