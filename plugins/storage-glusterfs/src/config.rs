//! Settings of the plugin in the cluster file.

pub mod layout;
pub mod requirements;
pub mod shards;

use crate::steps::servers::disk;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Settings of the plugin in the cluster file.
#[derive(Debug, serde::Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Config {
    /// Name of the volume.
    #[serde(default = "default_volume")]
    pub volume: String,
    /// Directory of the volume's files on every storage node.
    #[serde(default = "default_brick")]
    pub brick: String,
    /// Empty disks that Arcus formats and mounts for the bricks.
    pub disk: Option<disk::Disks>,
    /// Name of the storage node that stores only file names.
    pub arbiter: Option<String>,
    /// Allow two copies without an arbiter.
    #[serde(default)]
    pub accept_split_brain_risk: bool,
    /// Allow the brick on the system disk.
    #[serde(default)]
    pub accept_brick_on_root: bool,
    /// The nodes' package repositories already contain GlusterFS.
    #[serde(default)]
    pub own_repository: bool,
    /// Seconds that writes wait when a node disappears.
    #[serde(default = "default_ping_timeout")]
    pub ping_timeout: u32,
    /// Encrypt the traffic between clients and bricks.
    #[serde(default)]
    pub tls: bool,
    /// Keep the agent's new disks in a second, sharded volume.
    #[serde(default)]
    pub shards: bool,
    /// More volume options.
    #[serde(default)]
    pub options: BTreeMap<String, Setting>,
}

fn default_volume() -> String {
    "data".into()
}
fn default_brick() -> String {
    "/data/glusterfs".into()
}
fn default_ping_timeout() -> u32 {
    10
}

/// Value of a volume option in YAML.
#[derive(Debug, serde::Deserialize)]
#[serde(untagged)]
pub enum Setting {
    /// `yes` and `no` in YAML are `on` and `off` in GlusterFS.
    Switch(bool),
    Number(i64),
    /// Any other single word.
    Word(String),
}

impl Setting {
    /// The value as `gluster volume set` expects it.
    pub fn word(&self) -> String {
        match self {
            Setting::Switch(true) => "on".into(),
            Setting::Switch(false) => "off".into(),
            Setting::Number(number) => number.to_string(),
            Setting::Word(word) => word.clone(),
        }
    }
}

/// Volume options that the plugin sets: name, value, and help for an operator who sets them, too.
pub fn own_options(
    config: &Config,
    majority: bool,
    fast: bool,
) -> Vec<(&'static str, String, &'static str)> {
    // With two copies, a quorum would stop all writes when either node fails. The operator accepted the risk of
    // split-brain to avoid that.
    let quorum = |value: &str| if majority { value } else { "none" }.to_owned();
    // The quorum of clients protects the files. That of servers also stops and starts bricks, and glusterd can start one
    // twice and lose its port.
    let servers = quorum(if fast { "none" } else { "server" });
    let ping_timeout = config.ping_timeout.to_string();
    vec![
        ("cluster.quorum-type", quorum("auto"), "remove it"),
        ("cluster.server-quorum-type", servers, "remove it"),
        ("network.ping-timeout", ping_timeout, "use `ping-timeout`"),
    ]
}

/// How often GlusterFS looks for files to heal. Files that a client was writing when their node returned wait for the
/// next run. The default of GlusterFS is ten minutes.
pub const HEAL_OPTION: &str = "cluster.heal-timeout";
/// Seconds.
pub const HEAL_TIMEOUT: u32 = 60;

/// Seconds until all copies are healed after a few writes: one heal interval and the healing itself.
pub fn after_restore(config: &Config) -> u32 {
    let given = config
        .options
        .get(HEAL_OPTION)
        .and_then(|given| given.word().parse::<u32>().ok());
    given.unwrap_or(HEAL_TIMEOUT).min(86_400) + 60
}

/// Reports options that cannot be set here.
pub fn option_mistakes(config: &Config) -> Vec<Problem> {
    let mut problems = Vec::new();
    // The names are the same with and without a majority.
    let own = own_options(config, true, false);
    for (name, value) in &config.options {
        let pointer = format!("/options/{name}");
        if let Some((.., help)) = own.iter().find(|(own, ..)| own == name) {
            let message = format!("the option {name} is set by the plugin");
            problems.push(
                problem("gluster.option-own", message)
                    .at(pointer)
                    .help(*help),
            );
        } else if !is_word(&value.word()) {
            let message =
                format!("the value of {name} may contain only letters, digits, `.`, `_` and `-`");
            problems.push(
                problem("gluster.option-value", message)
                    .at(pointer)
                    .help("set it by hand; Arcus does not change options that the cluster file does not contain"),
            );
        }
    }
    problems
}

/// The same rule as `<ident>` in the manifest's commands.
fn is_word(text: &str) -> bool {
    text.len() <= 128
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b))
}
