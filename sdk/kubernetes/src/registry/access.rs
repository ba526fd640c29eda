//! The setting `registries`: a private authority and a login for each registry or mirror.

use arcus_sdk::contract::inputs::Proxy;
use arcus_sdk::prelude::*;
use arcus_sdk::{base64_secret, secret_name};
use serde::Deserialize;
use std::collections::BTreeMap;

/// By host, with its port.
pub type Registries = BTreeMap<String, Entry>;

/// What one host needs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Entry {
    /// A file of the operator. The schema makes it the artifact `authority-HOST`.
    pub authority: Option<String>,
    /// `None`: anonymous.
    pub login: Option<Login>,
}

/// A user of a registry.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Login {
    /// Its name.
    pub user: String,
    /// `<secret:NAME>`
    password: String,
}

impl Login {
    /// Name of the secret with the password.
    pub fn secret(&self) -> &str {
        secret_name(&self.password).unwrap_or_default()
    }

    /// `USER:PASSWORD` in Base64.
    pub fn encoded(&self) -> Piece {
        base64_secret(format!("{}:", self.user), self.secret())
    }
}

/// How containerd reaches registries.
#[derive(Debug, Clone, Copy)]
pub struct Access<'a> {
    /// The setting `registries`.
    pub registries: &'a Registries,
    /// The setting `private-registry`.
    pub private: Option<&'a str>,
    /// The proxy of containerd.
    pub proxy: Option<&'a Proxy>,
    /// RKE2 configures containerd. It takes each path of a mirror as it is, and sends no login unless it is asked for one.
    pub is_rke2: bool,
}

/// `private` and `proxy`.
impl<'a> From<(Option<&'a str>, Option<&'a Proxy>)> for Access<'a> {
    fn from((private, proxy): (Option<&'a str>, Option<&'a Proxy>)) -> Self {
        static NONE: Registries = BTreeMap::new();
        Self {
            registries: &NONE,
            private,
            proxy,
            is_rke2: false,
        }
    }
}

impl<'a> Access<'a> {
    /// The entries for the host in a URL.
    fn entries(self, host: &str) -> impl Iterator<Item = &'a Entry> {
        let all = self.registries.iter();
        all.filter_map(move |(name, entry)| (server(name) == host).then_some(entry))
    }

    /// Whether `registries` has an authority for the host in a URL.
    pub fn has_authority(self, host: &str) -> bool {
        self.entries(host).any(|it| it.authority.is_some())
    }

    /// Whether `registries` has a login for the host in a URL.
    pub fn has_login(self, host: &str) -> bool {
        self.entries(host).any(|it| it.login.is_some())
    }

    /// The roots of the APIs at which containerd looks for the images of a registry, in its order.
    pub fn roots(self, registry: &str, mirrors: &super::Mirrors) -> Vec<String> {
        let is_named = self.registries.contains_key(registry) || self.private == Some(registry);
        let others = mirrors.get("_default").filter(|_| !is_named);
        let root = |url: &String| {
            let url = url.trim_end_matches('/');
            let has_path = url.split('/').count() > 3;
            match is_project(url) || has_path && (self.is_rke2 || url.ends_with("/v2")) {
                true => url.to_owned(),
                false => format!("{url}/v2"),
            }
        };
        let mirrors = mirrors.get(registry).or(others).into_iter().flatten();
        let own = format!("https://{}/v2", server(registry));
        mirrors.map(root).chain([own]).collect()
    }
}

/// The host that serves a registry.
pub fn server(registry: &str) -> &str {
    match registry {
        "docker.io" => "registry-1.docker.io",
        other => other,
    }
}

/// Whether the URL of a mirror continues after `/v2`, as that of a project in Harbor does.
pub fn is_project(url: &str) -> bool {
    let path = Vec::from_iter(url.trim_end_matches('/').split('/').skip(3));
    path.contains(&"v2") && path.last() != Some(&"v2")
}

/// Where a node has the authority of a registry.
pub fn authority_path(folder: &str, registry: &str) -> String {
    format!("{folder}/arcus-authority-{}.pem", server(registry))
}

/// Copies the authorities into `folder`, which `created` creates.
pub fn copy_authorities(
    registries: &Registries,
    node: &Node,
    (folder, created): (&str, &Planned),
    plan: &mut Plan,
) -> Vec<Planned> {
    let named = registries.iter().filter(|(_, it)| it.authority.is_some());
    let copy = |(name, _): (&String, _)| {
        let wanted = file(authority_path(folder, name)).artifact(format!("authority-{name}"));
        plan.file("registry-authority", node, wanted)
            .of(format!("{name}@{}", node.name))
            .after([created])
    };
    named.map(copy).collect()
}
