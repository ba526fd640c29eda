//! Lends the passwords of a platform's registries to the Kubernetes plugin, which writes them without seeing them.
//!
//! A lent secret has the name `PLUGIN/NAME`. No manifest can declare such a name.

use std::collections::BTreeMap;

use arcus_contract::inputs::Registry;
use arcus_contract::text::secret_password;
use arcus_plan::manifest::{Concern, Manifest, Secret};

use crate::model::error::{Error, Kind};

/// The plugin that declares a secret which `plugin` uses, and the secret's name there.
pub fn owner<'a>(plugin: &'a str, name: &'a str) -> (&'a str, &'a str) {
    name.split_once('/').unwrap_or((plugin, name))
}

/// The secrets in the logins of all required registries, by `PLUGIN/NAME`.
#[derive(Default)]
pub struct LentSecrets(BTreeMap<String, Secret>);

impl LentSecrets {
    /// Records the secrets of the registries that this plugin requires, and gives them their full names.
    pub fn collect(&mut self, owner: &Manifest, registries: &mut [Registry]) {
        for registry in registries {
            let declared = &owner.permissions.secrets;
            let secret = registry.secret();
            if let Some((name, secret)) = secret.and_then(|name| declared.get_key_value(name))
                && let Some((_, password)) = &mut registry.login
            {
                let name = format!("{}/{name}", owner.name);
                *password = secret_password(&name);
                self.0.insert(name, secret.clone());
            }
        }
    }

    /// Adds the secrets to the permissions of a Kubernetes plugin.
    ///
    /// # Errors
    /// If it writes files and does not know secret logins. It would write the reference as the password.
    pub fn lend(&self, to: &mut Manifest) -> Result<(), Error> {
        let permissions = &mut to.permissions;
        if permissions.registry_passwords {
            permissions.secrets.extend(self.0.clone());
            return Ok(());
        }
        let writes_files = permissions.actions.iter().any(|kind| kind == "file");
        match self.0.keys().next() {
            Some(name) if to.concern == Concern::Kubernetes && writes_files => {
                let (platform, name) = owner(&to.name, name);
                let message = format!(
                    "{} cannot give nodes the login of a registry: its password is the secret `{name}` of {platform}",
                    to.name
                );
                Err(Error::new(Kind::Input, "plugin.secret-login", message).help(format!(
                    "use a version of {} with the permission `registry-passwords`; the README of {platform} names other ways",
                    to.name
                )))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use arcus_contract::inputs::RequirementSet;
    use arcus_plan::vet::offers;

    use super::*;

    fn manifest(concern: &str, permissions: &str) -> Result<Manifest, String> {
        Manifest::from_toml(&format!(
            "name = \"{concern}-x\"\nversion = \"0.1.0\"\nconcern = \"{concern}\"\ncontract = \"0.5\"\nsummary = \"x\"\n[permissions]\n{permissions}"
        ))
        .map_err(|error| error.to_string())
    }

    fn platform() -> Manifest {
        let secrets = "secrets.hub = { origin = \"generated\", length = 32 }\nsecrets.other = { origin = \"operator\" }";
        manifest("platform", secrets).unwrap()
    }

    fn registry(password: &str) -> Registry {
        Registry {
            name: "apps.example.com".into(),
            urls: vec![],
            login: Some(("admin".into(), password.into())),
            verify_certificate: true,
        }
    }

    fn lent(password: &str) -> (LentSecrets, Registry) {
        let (mut lent, mut registries) = (LentSecrets::default(), [registry(password)]);
        lent.collect(&platform(), &mut registries);
        let [registry] = registries;
        (lent, registry)
    }

    #[test]
    fn kubernetes_gets_only_the_secret_of_the_login() {
        let (lent, registry) = lent("<secret:hub>");
        assert_eq!(registry.secret(), Some("platform-x/hub"));
        let mut kubernetes = manifest("kubernetes", "registry-passwords = true").unwrap();
        lent.lend(&mut kubernetes).unwrap();
        let hub = platform().permissions.secrets["hub"].clone();
        let wanted = BTreeMap::from([("platform-x/hub".to_owned(), hub)]);
        assert_eq!(kubernetes.permissions.secrets, wanted);
        let mut storage = manifest("storage", "actions = [\"file\"]").unwrap();
        lent.lend(&mut storage).unwrap();
        assert!(storage.permissions.secrets.is_empty());
    }

    #[test]
    fn a_kubernetes_plugin_without_the_permission_is_refused() {
        let mut old = manifest("kubernetes", "actions = [\"file\"]").unwrap();
        let error = lent("<secret:hub>").0.lend(&mut old).unwrap_err();
        assert_eq!(error.troubles[0].code, "plugin.secret-login");
        lent("plain").0.lend(&mut old).unwrap();
        // It writes no login.
        let mut checker = manifest("kubernetes", "").unwrap();
        lent("<secret:hub>").0.lend(&mut checker).unwrap();
    }

    #[test]
    fn no_plugin_can_name_the_secret_of_another() {
        let declared = "secrets.\"platform-x/hub\" = { origin = \"operator\" }";
        let refusal = manifest("storage", declared).unwrap_err();
        assert!(refusal.contains("slash"), "{refusal}");
        let refusal = manifest("storage", "registry-passwords = true").unwrap_err();
        assert!(refusal.contains("only a Kubernetes plugin"), "{refusal}");
        let vetted = |password: &str| {
            let requirements = RequirementSet {
                registries: vec![registry(password)],
                ..RequirementSet::default()
            };
            offers::requirements(&platform(), &[], &requirements)
        };
        assert!(vetted("<secret:hub>").is_ok());
        assert!(vetted("<secret:kubernetes-x/registry-login>").is_err());
    }
}
