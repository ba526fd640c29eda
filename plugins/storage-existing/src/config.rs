//! Settings of the plugin in the cluster file, and the checks that need no node.

use arcus_sdk::prelude::*;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

impl Config {
    /// Mount options, as in fstab.
    pub fn options(&self) -> &[String] {
        &self.options
    }

    /// Whether the cluster file sets the options.
    pub fn names_options(&self) -> bool {
        self.options != ["defaults"]
    }
}

/// Local file systems. Each node would have its own directory.
const OWN: [&str; 12] = [
    "ext2", "ext3", "ext4", "xfs", "btrfs", "tmpfs", "overlay", "zfs", "vfat", "f2fs", "bind",
    "none",
];

/// Reports every mistake that the cluster file shows.
pub fn read(cluster: &Cluster<Config>) -> Result<(), Vec<Problem>> {
    let config = &cluster.config;
    let mut problems = Vec::new();
    let plain = |text: &str| {
        !text.is_empty()
            && !text.starts_with('-')
            && !text
                .chars()
                .any(|c| c.is_whitespace() || c.is_control() || "'\"`$\\;&|<>(){}*?!#".contains(c))
    };
    if !plain(&config.source) {
        let message = format!("the source {:?} is not valid in fstab", config.source);
        problems.push(
            problem("existing.source", message)
                .at("/source")
                .help("write it like 10.0.0.9:/srv/shared"),
        );
    }
    if OWN.contains(&config.r#type.as_str()) {
        let message = format!(
            "{} is a local file system, so nodes would not see each other's files",
            config.r#type
        );
        problems.push(
            problem("existing.not-shared", message)
                .at("/type")
                .help("use a network file system such as NFS, GlusterFS or CephFS"),
        );
    }
    for (place, option) in config.options.iter().enumerate() {
        if !plain(option) || option.contains(',') {
            let message = format!("the option {option:?} is not valid in fstab");
            problems.push(
                problem("existing.option", message)
                    .at(format!("/options/{place}"))
                    .help("write a list: [_netdev, noatime]"),
            );
        }
    }
    if problems.is_empty() {
        Ok(())
    } else {
        Err(problems)
    }
}
