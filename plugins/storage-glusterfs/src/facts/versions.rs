//! The versions of GlusterFS in the pool.

use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

/// Its version is that of GlusterFS, on every system.
pub const PACKAGE: &str = "glusterfs-server";

/// The first number of the version of a package, such as `1:10.3-5`.
pub fn major(version: &str) -> Option<u32> {
    version.rsplit(':').next()?.split('.').next()?.parse().ok()
}

/// The nodes with their versions, if these differ.
pub fn mixed<'a>(
    all: impl IntoIterator<Item = (&'a str, &'a Observed<Option<String>>)>,
) -> Option<String> {
    let read = |(node, version): (_, &Observed<Option<String>>)| {
        Some((node, major(version.known()?.as_ref()?)?))
    };
    let found = Vec::from_iter(all.into_iter().filter_map(read));
    let listed = found
        .iter()
        .map(|(node, major)| format!("{major} on {node}"));
    let kinds = BTreeSet::from_iter(found.iter().map(|it| it.1));
    (kinds.len() > 1).then(|| Vec::from_iter(listed).join(", "))
}
