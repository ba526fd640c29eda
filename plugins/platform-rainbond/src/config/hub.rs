//! The login of Rainbond's own registry. The chart's default password is the same everywhere, so Arcus sets another.

use arcus_sdk::prelude::*;
use arcus_sdk::secret_password;

pub const USER: &str = "admin";
/// Name of the password in the manifest.
pub const SECRET: &str = "hub-password";

/// The registry, for the plugin of Kubernetes.
pub fn registry() -> Registry {
    Registry {
        name: REGISTRY.into(),
        urls: vec![format!("https://{}", REGISTRY)],
        login: Some((USER.into(), secret_password(SECRET))),
        verify_certificate: false,
    }
}

/// Name of the registry that Rainbond brings.
pub const REGISTRY: &str = "goodrain.me";
