//! The backups move to a real server for S3 or SFTP, and a PVC returns from there.

use anyhow::Result;
use arcus_lab::backups::{self, SECTION};

use super::maintenance::APPLY;
use super::restore;
use crate::life::cluster::Cluster;

const LOGIN: &str = "repository-password";

fn choose(cluster: &Cluster<'_>, section: &str) -> Result<()> {
    let text = cluster.checkout.text()?;
    let old = text
        .split_inclusive('\n')
        .find(|it| it.starts_with("backup: "));
    cluster.checkout.replace(old.unwrap_or(SECTION), section)
}

fn section(settings: &str) -> String {
    format!("backup: {{ use: restic, restic: {{ {settings} }} }}\n")
}

pub fn s3(cluster: &Cluster<'_>) -> Result<()> {
    std::fs::write(
        cluster.checkout.folder().join("s3.pem"),
        backups::start_s3(cluster.world)?,
    )?;
    let server =
        "repository: 's3:https://10.99.0.9:9000/cluster', s3-region: home, s3-path-style: true";
    let apply = |more: &str, key: &str| {
        choose(cluster, &section(&format!("{server}, {more}")))?;
        cluster.try_arcus(&format!(
            "{APPLY} {}",
            backups::secret(cluster.world, LOGIN, key)?
        ))
    };
    apply("user: shop", "a secret key")?
        .code(1)?
        .says("CA in `authority`")?;
    apply("user: other, authority: s3.pem", "a secret key")?
        .code(1)?
        .says("check `user`")?;
    apply("user: shop, authority: s3.pem", "a wrong key")?
        .code(1)?
        .says("the secret `repository-password`")?;
    apply("user: shop, authority: s3.pem", "a secret key")?.code(0)?;
    use_and_leave(cluster, "minio")
}

pub fn sftp(cluster: &Cluster<'_>) -> Result<()> {
    let server = cluster.world.node(&backups::machine().name)?;
    server.sh(
        "systemctl stop sftp; rm -rf /srv/sftp /root/sftp-keys
         systemd-run --unit sftp --collect /usr/sbin/sshd -D -p 2222 -o AuthorizedKeysFile=/root/sftp-keys -o UsePAM=no",
    )?;
    let host_key = server.sh("cat /etc/ssh/ssh_host_ed25519_key.pub")?;
    for member in cluster.planes()? {
        let key = member.machine.sh(&format!(
            "cd /root/.ssh && printf '[10.99.0.9]:2222 {host_key}' >>known_hosts && rm -f id_ed25519 && \
             ssh-keygen -q -t ed25519 -N '' -f id_ed25519 && cat id_ed25519.pub"
        ))?;
        server.sh(&format!("printf '{key}' >>/root/sftp-keys"))?;
    }
    choose(
        cluster,
        &section("repository: 'sftp:root@10.99.0.9:/srv/sftp', sftp-port: 2222"),
    )?;
    cluster.arcus(APPLY)?;
    use_and_leave(cluster, "sftp")
}

/// The server hangs while a disk is sent. That run must end by itself, and the next one must work.
fn use_and_leave(cluster: &Cluster<'_>, unit: &str) -> Result<()> {
    let (server, [node, ..]) = (
        cluster.world.node(&backups::machine().name)?,
        cluster.planes()?,
    );
    let settings = "/var/lib/arcus-backup/notes/working/settings";
    node.machine.sh(&format!(
        "echo patience-seconds=10 >>{settings}; systemd-run --unit hung --collect arcus-backup now
         timeout 120 sh -c 'until pgrep -f \"arcus-agent expor[t]\"; do sleep 0.05; done'"
    ))?;
    server.sh(&format!("systemctl kill --signal STOP {unit}"))?;
    let ended = node.machine.sh(&format!(
        "sed -i /^patience/d {settings}; timeout 200 flock /srv/shared/.arcus-backup.lock flock /run/arcus-backup.lock true"
    ));
    server.sh(&format!("systemctl kill --signal CONT {unit}"))?;
    ended?;
    cluster
        .try_arcus("status --health")?
        .says("the repository does not answer")?;
    restore::pvc(cluster)?;

    choose(cluster, SECTION)?;
    cluster.try_arcus(APPLY)?.says("--accept adopt:backups")?;
    cluster.arcus(&format!("{APPLY} --accept adopt:backups"))?;
    server
        .sh(&format!("systemctl stop {unit}; rm -rf /srv/s3 /srv/sftp"))
        .map(drop)
}
