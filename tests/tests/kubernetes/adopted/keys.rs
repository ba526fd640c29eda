//! The adopted cluster gets its Secrets encrypted, and its authorities renewed.

use anyhow::{Result, ensure};

use super::{Cluster, SOON};

const VALUE: &str = "readable-in-etcd";

impl Cluster<'_> {
    pub(super) fn stores_secret_in_clear(&self) -> Result<()> {
        let first = self.world.node("k1")?;
        first.kubectl(&format!(
            "create secret generic early --from-literal=word={VALUE}"
        ))?;
        let is_stored =
            format!("until grep -qa {VALUE} /var/lib/etcd/member/snap/db; do sleep 1; done");
        first
            .sh(&format!("timeout 30 sh -c '{is_stored}'"))
            .map(drop)
    }

    pub(super) fn has_encrypted_secret(&self) -> Result<()> {
        let first = self.world.node("k1")?;
        first.sh(&format!(
            "! grep -ca {VALUE} /var/lib/etcd/member/snap/db /var/lib/etcd/snapshot.db"
        ))?;
        let read = first.kubectl("get secret early -o jsonpath={.data.word} | base64 -d")?;
        ensure!(read == VALUE, "the Secret has {read}");
        Ok(())
    }

    pub(super) fn renews_authorities(&self) -> Result<()> {
        let each = |command: &str| {
            let line = format!(
                "cd /etc/kubernetes/pki; for it in ca etcd/ca front-proxy-ca; do {command} || exit; done"
            );
            self.world
                .nodes()
                .iter()
                .try_for_each(|node| node.sh(&line).map(drop))
        };
        each("openssl x509 -in $it.crt -signkey $it.key -days 5 -out $it.crt")?;
        let verified = self.checkout.run(&["verify", "--no-wait"], SOON)?;
        verified.says("expires in 4 days")?;
        self.apply(&[])?;
        each("openssl x509 -in $it.crt -noout -checkend 300000000")?;
        for node in self.world.nodes() {
            node.sh("cd /etc/kubernetes; grep -qF $(base64 -w 0 pki/ca.crt) kubelet.conf")?;
        }
        self.checkout.nothing_is_left("with new authorities", SOON)
    }
}
