//! Turns on the network policies that a plugin needs.

use crate::{Cluster, Concern, Configured, Diagnostic, File};

/// The setting with which a network plugin enforces network policies. A network that always does has none.
pub const POLICIES: &str = "policies";

impl File {
    /// Sets [`POLICIES`] for the network plugin, if the manifest of a plugin has `needs-policies`.
    ///
    /// # Errors
    /// If the file turns the setting off.
    pub fn enforce_policies(
        &self,
        cluster: &Cluster,
        plugins: &mut [Configured<'_>],
    ) -> Result<(), Vec<Diagnostic>> {
        let user = plugins.iter().find(|it| it.manifest.needs_policies);
        // Without Kubernetes, there are no policies, and that plugin reports the missing section.
        let Some(user) = user.filter(|_| cluster.kubernetes.is_some() && !self.is_record) else {
            return Ok(());
        };
        let name = user.manifest.name.clone();
        let network = plugins.iter_mut().find(|it| {
            it.manifest.concern == Concern::Network
                && it.manifest.schema["properties"][POLICIES]["type"] == "boolean"
        });
        let Some(network) = network else {
            return Ok(());
        };
        if network.config[POLICIES] == false {
            let at = format!("{}/{POLICIES}", network.pointer);
            let message = format!(
                "`{POLICIES}` cannot be `false`: {name} needs network policies to protect its pods"
            );
            let help = "delete this line; if the nodes cannot get the image of `policies-image` yet, apply anyway, and bring it later";
            let refusal = self.diagnose("cluster.policies-needed", &at, message);
            return Err(vec![refusal.help(help)]);
        }
        if let Some(settings) = network.config.as_object_mut() {
            settings.insert(POLICIES.into(), true.into());
        }
        Ok(())
    }
}
