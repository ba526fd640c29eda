//! A machine that stores the backups of a cluster. It is no part of the cluster.

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt as _;

use anyhow::Result;

use crate::{NodeSpec, System, World};

/// The line for the cluster file.
pub const SECTION: &str =
    "backup: { use: restic, restic: { repository: 'rest:http://10.99.0.9:8000/one' } }\n";
const NAME: &str = "backups";

pub fn machine() -> NodeSpec {
    NodeSpec::new(NAME, Ipv4Addr::new(10, 99, 0, 9)).like(System::Kubernetes)
}

/// Starts rclone's REST server there.
pub fn start_server(world: &World) -> Result<()> {
    let line = "apt-get -q update && apt-get -q -y install rclone && mkdir /srv/backup && \
                systemd-run --unit rest rclone serve restic --addr :8000 /srv/backup";
    world.node(NAME)?.sh(line).map(drop)
}

/// Writes the repository's password to a file. Returns the option that gives it to Arcus.
pub fn password(world: &World) -> Result<String> {
    let file = world.dir().join("backup-password");
    fs::write(&file, "a long password")?;
    fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
    Ok(format!("--secret=backup-password=file:{}", file.display()))
}
