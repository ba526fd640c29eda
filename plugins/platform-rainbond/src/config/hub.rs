//! The login of Rainbond's own registry. The chart's default password is the same everywhere, so Arcus sets another.

use crate::config::{Config, HubPassword, compat};
use arcus_kubernetes::yaml;
use arcus_sdk::prelude::*;
use arcus_sdk::secret_password;
use serde_json::{Value, json};

pub const USER: &str = "admin";
/// Name of the password in the manifest.
pub const SECRET: &str = "hub-password";

/// The registry, for the plugin of Kubernetes.
pub fn registry(cluster: &Cluster<Config>) -> Registry {
    let password = match cluster.config.hub_password {
        Some(HubPassword::Derived) => compat::password(cluster),
        Some(HubPassword::Generated) | None => secret_password(SECRET),
    };
    Registry {
        name: REGISTRY.into(),
        urls: vec![format!("https://{}", REGISTRY)],
        login: Some((USER.into(), password)),
        verify_certificate: false,
    }
}

/// The password, for a YAML document.
pub fn password(cluster: &Cluster<Config>) -> Value {
    match cluster.config.hub_password {
        Some(HubPassword::Derived) => json!(compat::password(cluster)),
        Some(HubPassword::Generated) | None => yaml::secret(SECRET),
    }
}

/// The content, in which the secret has this value while no node stores one.
pub fn with_fallback(mut pieces: Vec<Piece>, fallback: Option<&str>) -> Vec<Piece> {
    for piece in &mut pieces {
        if let Piece::EncodedSecret(secret) = piece
            && secret.name == SECRET
        {
            secret.fallback = fallback.map(str::to_owned);
        }
    }
    pieces
}

/// Name of the registry that Rainbond brings.
pub const REGISTRY: &str = "goodrain.me";
