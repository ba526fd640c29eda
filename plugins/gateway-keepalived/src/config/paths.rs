//! Where keepalived's files are.

use crate::config::vrrp::VrrpInstance;
use crate::config::{Config, health};
use arcus_sdk::prelude::*;

/// The main file, unless the daemon's arguments name another one.
pub const PATH: &str = "/etc/keepalived/keepalived.conf";
/// Arcus may change the files in this folder.
const FOLDER: &str = "/etc/keepalived/";
/// Has Arcus's instance where others also use keepalived. Their file includes it.
pub const ADDED: &str = "/etc/keepalived/arcus.conf";
/// Both files begin with this.
pub const HEAD: &str = "# Written by Arcus for the cluster";
/// The password has its own file, so that the configuration can be read and shown.
pub const AUTH: &str = "/etc/keepalived/arcus-auth.conf";
pub const UNIT: &str = "keepalived.service";

/// Where the configuration of a gateway belongs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// The file that keepalived reads first.
    pub main: String,
    /// That file belongs to others: it gets a line that includes Arcus's own file.
    pub added: bool,
    /// The gateway has SELinux, so keepalived runs the copies of the health checks.
    pub selinux: bool,
}

impl Place {
    /// The file with the instance.
    pub fn path(&self) -> &str {
        if self.added { ADDED } else { &self.main }
    }

    /// Why Arcus cannot configure this gateway.
    pub fn refusal(&self, node: &Node) -> Option<Problem> {
        let message = format!(
            "keepalived on {} reads {}, which is not in {FOLDER}",
            node.name, self.main
        );
        let help = format!(
            "move the file to {FOLDER} and name it there in the daemon's arguments, or remove `-f` from them"
        );
        (!self.main.starts_with(FOLDER))
            .then(|| problem("vrrp.other-folder", message).on(node).help(help))
    }
}

/// The health checks: name, path, and the priority that a failure costs.
pub fn scripts(instance: &VrrpInstance) -> Vec<(&'static str, &'static str, u8)> {
    let has_further = !instance.applications.is_empty();
    let weight = instance.penalty * if has_further { 2 } else { 1 };
    let first = instance.check.is_some();
    let first = first.then_some(("gateway", health::PATH, weight));
    let further = has_further.then_some(("applications", health::APPLICATIONS, instance.penalty));
    first.into_iter().chain(further).collect()
}

/// Files that keepalived reads at start. After a change it must reload or restart.
pub fn read_at_start<'a>(config: &Config, instance: &VrrpInstance, main: &'a str) -> Vec<&'a str> {
    let mut files = vec![main, ADDED];
    files.extend(scripts(instance).into_iter().map(|(_, path, _)| path));
    if config.version == 2 {
        files.push(AUTH);
    }
    files
}

/// A killed keepalived leaves the address on its node, while another node takes it too.
pub const PROTECTION: arcus_sdk::oom::Protection<'_> = arcus_sdk::oom::Protection {
    program: "keepalived",
    service: Some(UNIT),
    mounts: Vec::new(),
};
