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

/// Starts MinIO on port 9000, as the unit `minio`, with the region `home` and the login `shop`, `a secret key`.
/// Returns the certificate of its private CA.
pub fn start_s3(world: &World) -> Result<String> {
    let node = world.node(NAME)?;
    node.sh("systemctl stop minio; rm -rf /srv/s3; mkdir /srv/s3")?;
    fs::copy(crate::base::minio()?, node.path("/srv/s3/minio")?)?;
    node.sh(
        "set -e; cd /srv/s3; new='openssl req -x509 -newkey rsa:2048 -nodes'
         $new -subj /CN=authority -keyout ca.key -out ca.pem
         $new -subj /CN=minio -CA ca.pem -CAkey ca.key -addext subjectAltName=IP:10.99.0.9 -keyout private.key -out public.crt
         systemd-run --unit minio --collect --same-dir -E MINIO_UPDATE=off -E MINIO_BROWSER=off -E MINIO_SITE_REGION=home \
           -E MINIO_ROOT_USER=shop -E 'MINIO_ROOT_PASSWORD=a secret key' ./minio server --certs-dir /srv/s3 /srv/s3/data
         curl -sf --retry 60 --retry-delay 1 --retry-all-errors --cacert ca.pem https://10.99.0.9:9000/minio/health/cluster
         cat ca.pem",
    )
}

/// Writes the repository's password to a file. Returns the option that gives it to Arcus.
pub fn password(world: &World) -> Result<String> {
    secret(world, "backup-password", "a long password")
}

/// The same for any secret.
pub fn secret(world: &World, name: &str, value: &str) -> Result<String> {
    let file = world.dir().join(name);
    fs::write(&file, value)?;
    fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
    Ok(format!("--secret={name}=file:{}", file.display()))
}
