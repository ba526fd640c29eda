//! Checks the settings that plugins have marked in their schemas.

use std::net::IpAddr;

use arcus_plan::marks::{self, Mark};

use crate::valid_parts::ip;
use crate::{Cluster, Configured, Diagnostic, File, helm_values};

impl File {
    /// Checks the marked settings of these plugins. Adds their virtual addresses to `cluster`.
    ///
    /// # Errors
    /// All findings, if at least one is an error.
    pub fn check_marks(
        &self,
        cluster: &mut Cluster,
        plugins: &[Configured<'_>],
    ) -> Result<(), Vec<Diagnostic>> {
        let mut found = Vec::new();
        for plugin in plugins {
            for (mark, setting) in marks::find(plugin.manifest, &plugin.config) {
                if mark == Mark::HelmValues && !self.is_record {
                    let all = helm_values::differences(&self.text, plugin.pointer, &setting);
                    found.extend(all);
                }
                let text = setting.value.as_str().unwrap_or_default();
                if mark == Mark::Address
                    && let Some(vip) = text.split('/').next().and_then(ip)
                {
                    let at = format!("{}{}", plugin.pointer, setting.pointer);
                    found.extend(self.taken(cluster, &at, vip));
                    cluster.virtual_addresses.push((at, vip));
                }
            }
        }
        self.add(cluster, found)
    }

    /// An error if a node has this virtual address.
    fn taken(&self, cluster: &Cluster, at: &str, vip: IpAddr) -> Option<Diagnostic> {
        cluster.nodes.iter().find_map(|member| {
            let own = [
                ("address", &member.node.address),
                ("ssh/address", &member.ssh.address),
            ];
            let (key, _) = own.into_iter().find(|(_, it)| ip(it) == Some(vip))?;
            let name = &member.node.name;
            let message = format!("the virtual address {vip} is already the address of `{name}`");
            let finding = self
                .diagnose("cluster.vip-is-node", at, message)
                .help("choose an unused address in the nodes' network");
            Some(finding.related(self.span(&format!("{}/{key}", member.pointer)), "used here"))
        })
    }
}
