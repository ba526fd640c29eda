//! The annotations of ingress-nginx, and Traefik's provider for them.

use crate::Config;
use crate::facts::Ingress;
use serde_json::json;

/// The class that `strict` adds.
pub const NGINX: &str = "nginx";
/// That of the class while the provider serves it. No other program and no other provider takes it.
pub const CONTROLLER: &str = "traefik.io/ingress-nginx";
pub const PREFIX: &str = "nginx.ingress.kubernetes.io/";
/// Before this version, the provider can serve a page without its password, and its redirect fails behind a proxy.
const FIRST_VERSION: [u32; 3] = [3, 7, 6];

/// The annotations that it reads, without those that Arcus refuses or that need further settings of Traefik.
const READ: &str = "affinity affinity-canary-behavior allowlist-source-range app-root auth-method auth-realm \
    auth-response-headers auth-secret auth-secret-type auth-signin auth-type auth-url backend-protocol canary canary-by-cookie \
    canary-by-header canary-by-header-pattern canary-by-header-value canary-weight canary-weight-total client-body-buffer-size \
    cors-allow-credentials cors-allow-headers cors-allow-methods cors-allow-origin cors-expose-headers cors-max-age \
    custom-http-errors default-backend enable-access-log enable-cors from-to-www-redirect limit-burst-multiplier limit-connections \
    limit-rpm limit-rps permanent-redirect permanent-redirect-code proxy-body-size proxy-buffer-size proxy-buffering \
    proxy-buffers-number proxy-connect-timeout proxy-http-version proxy-max-temp-file-size proxy-next-upstream \
    proxy-next-upstream-timeout proxy-next-upstream-tries proxy-read-timeout proxy-request-buffering proxy-send-timeout \
    proxy-ssl-name proxy-ssl-secret proxy-ssl-server-name proxy-ssl-verify rewrite-target server-alias service-upstream \
    session-cookie-domain session-cookie-expires session-cookie-max-age session-cookie-name session-cookie-path \
    session-cookie-samesite session-cookie-secure ssl-passthrough temporal-redirect temporal-redirect-code upstream-hash-by \
    upstream-vhost use-regex whitelist-source-range x-forwarded-prefix";

impl Config {
    /// Whether the provider serves the class `nginx`. An image without a version in its tag counts as old.
    pub(crate) fn reads_nginx(&self) -> bool {
        let name = self.image().split('@').next().unwrap_or_default();
        let (_, tag) = name.rsplit_once(':').unwrap_or_default();
        let mut numbers =
            (tag.trim_start_matches('v').split(['.', '-'])).map_while(|it| it.parse().ok());
        let version: [u32; 3] = std::array::from_fn(|_| numbers.next().unwrap_or(0));
        self.strict && !tag.contains('/') && version >= FIRST_VERSION
    }
}

impl Ingress {
    /// The annotation of ingress-nginx with this name.
    pub fn of_nginx(&self, name: &str) -> Option<&str> {
        self.annotations
            .get(&format!("{PREFIX}{name}"))
            .map(String::as_str)
    }

    pub fn is_on(&self, name: &str) -> Option<bool> {
        self.of_nginx(name)
            .map(|it| it.eq_ignore_ascii_case("true"))
    }
}

pub fn is_read(key: &str) -> bool {
    (key.strip_prefix(PREFIX)).is_some_and(|name| READ.split(' ').any(|it| it == name))
}

/// The annotations for any nginx that need the provider. Those of redirects work with each class, and a range for
/// everyone, which cert-manager writes for Let's Encrypt, has no effect.
pub fn keys(ingress: &Ingress) -> impl Iterator<Item = &str> {
    let needs_it = |(key, value): &(&String, &String)| match key.split_once('/') {
        Some((_, "allowlist-source-range" | "whitelist-source-range"))
            if value.split(',').any(|it| it.trim() == "0.0.0.0/0") =>
        {
            false
        }
        Some((_, "ssl-redirect" | "force-ssl-redirect")) | None => false,
        Some((domain, _)) => domain.contains(NGINX),
    };
    ingress
        .annotations
        .iter()
        .filter(needs_it)
        .map(|it| it.0.as_str())
}

/// [`keys`] and [`is_read`] for the policies, by their placeholders.
pub fn in_cel() -> [(&'static str, String); 2] {
    let keys = "variables.notes.filter(key, key.matches('^[^/]*nginx[^/]*/') && !key.matches('/(force-)?ssl-redirect$') \
        && !(key.matches('/(allow|white)list-source-range$') && variables.notes[key].split(',').exists(it, it.trim() == '0.0.0.0/0')))";
    let read = Vec::from_iter(READ.split(' ').map(|it| format!("{PREFIX}{it}")));
    [
        ("<of-nginx>", keys.into()),
        ("<read>", json!(read).to_string()),
    ]
}
