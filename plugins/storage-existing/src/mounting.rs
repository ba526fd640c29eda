//! Compares a mount with the cluster file.

use crate::config::Config;
use arcus_sdk::prelude::*;

/// A difference between the mount and the cluster file.
pub struct Difference {
    /// The message.
    pub message: String,
    /// Whether something else is mounted, which can contain data.
    pub other: bool,
}

/// The first difference; `None` if the mount is right.
pub fn difference(config: &Config, path: &str, mounts: &[Mounted]) -> Option<Difference> {
    let wrong = |other: bool, message: String| Some(Difference { message, other });
    let Some(found) = mounts.at(path) else {
        return wrong(false, "nothing is mounted".into());
    };
    if !found.live {
        return wrong(
            false,
            format!("{} is in /etc/fstab, but is not mounted", found.source),
        );
    }
    if !same_source(&found.source, &config.source) || !same_type(&found.fstype, &config.r#type) {
        return wrong(
            true,
            format!(
                "{} ({}) is mounted instead of {} ({})",
                found.source, found.fstype, config.source, config.r#type
            ),
        );
    }
    if found.options.iter().any(|option| option == "ro") {
        wrong(false, "mounted read-only".into())
    } else {
        None
    }
}

/// The mount helper of GlusterFS removes a slash, and a final slash means nothing.
pub fn same_source(one: &str, other: &str) -> bool {
    let plain = |source: &str| source.trim_end_matches('/').replacen(":/", ":", 1);
    plain(one) == plain(other)
}

/// The kernel shows `nfs4` and `fuse.glusterfs` for the types `nfs` and `glusterfs` in fstab.
fn same_type(one: &str, other: &str) -> bool {
    let plain = |name: &str| match name.strip_prefix("fuse.").unwrap_or(name) {
        "nfs4" => "nfs".to_owned(),
        name => name.to_owned(),
    };
    plain(one) == plain(other)
}
