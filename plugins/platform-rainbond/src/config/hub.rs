//! The login of Rainbond's own registry. The chart's default password is the same everywhere, so Arcus sets another.

use crate::config::layout::Kubernetes;
use crate::config::{Config, HubPassword, compat, paths};
use crate::steps::names;
use arcus_kubernetes::{api, yaml};
use arcus_sdk::prelude::*;
use arcus_sdk::{base64_secret, secret_password};
use serde_json::{Value, json};

pub const USER: &str = "admin";
/// Name of the password in the manifest.
const SECRET: &str = "hub-password";
/// Time in seconds until the registry has a new password. The operator restarts, and then the kubelet updates a volume.
const LOGIN_S: u32 = 600;

/// The registry, for the plugin of Kubernetes.
pub fn registry(cluster: &Cluster<Config>) -> Registry {
    let password = match cluster.config.hub_password {
        Some(HubPassword::Derived) => compat::password(cluster),
        Some(HubPassword::Generated) | None => secret_password(SECRET),
    };
    Registry {
        name: names::REGISTRY.into(),
        urls: vec![format!("https://{}", names::REGISTRY)],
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

/// Waits until the registry accepts the password that the nodes have.
pub fn wait(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    fallback: Option<&str>,
    folders: &[(&Node, Planned)],
    ready: &Planned,
    plan: &mut Plan,
) {
    let login = match cluster.config.hub_password {
        Some(HubPassword::Derived) => Piece::Text(compat::login(cluster)),
        Some(HubPassword::Generated) | None => base64_secret(format!("{USER}:"), SECRET),
    };
    let options = text!["header = \"Authorization: Basic ", login, "\"\n"];
    let options = file(paths::HUB_LOGIN).content(with_fallback(options, fallback));
    let leader = kubernetes.leader;
    let mut before = vec![ready.clone()];
    // Nodes store the secrets that they use. So the password outlives the leader, whatever installs Kubernetes.
    for (node, folder) in folders {
        let written = plan.file("hub-login", node, options.clone().mode(0o600));
        before.push(
            written
                .title("write the login of Rainbond's registry")
                .after([folder]),
        );
    }
    let request = probe::query("login", []).on(leader);
    let expect = "Rainbond's registry accepts its password";
    plan.wait("login", leader, [request], expect, LOGIN_S)
        .after(&before);
}

/// Evaluates `login`.
pub fn is_accepted(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let output = case.get::<Output>(0)?;
    match output.text().trim() {
        "200" => met(),
        "000" | "" => unmet(api::reason(output)),
        code => unmet(format!("the registry answers with {code}")),
    }
}
