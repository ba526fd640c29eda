//! The adopted cluster has no `backup`, so its control planes keep daily copies.

use anyhow::{Result, ensure};

use super::{Cluster, SOON};

impl Cluster<'_> {
    pub(super) fn keeps_daily_copies(&self) -> Result<()> {
        let first = self.world.node("k1")?;
        let sh = |line: &str| first.sh(&format!("cd /var/lib/arcus-machines/daily && {line}"));
        let save = "systemctl start arcus-daily.service";
        first.sh(save)?;

        let platform = "/usr/local/sbin/arcus-save-broken";
        sh(&format!("rm -r 2*; ln -s /bin/false {platform}; ! {save}"))?;
        sh(&format!("test ! -e error && ! {save}"))?;
        let verified = self.checkout.run(&["verify", "--no-wait"], SOON)?;
        verified
            .says("today's copy is missing")?
            .says("no copy of Kubernetes leaves the cluster")?;

        sh(&format!(
            "rm {platform}; mkdir $(seq -f 2020-01-0%g 9); {save}"
        ))?;
        let kept = sh("test -s $(date +%F)/etcd.db && stat -c %a . && ls")?;
        let kept = Vec::from_iter(kept.lines());
        ensure!(
            kept.len() == 8 && kept[..2] == ["700", "2020-01-04"],
            "the mode and the content of the folder: {kept:?}"
        );
        Ok(())
    }
}
