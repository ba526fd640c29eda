//! HTTP requests with limits on time, size, redirects and connections without TLS.

use std::io::Read as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::ring;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use secrecy::{ExposeSecret as _, SecretString};
use ureq::http::header::{ACCEPT, AUTHORIZATION, HeaderMap, HeaderValue};
use ureq::http::{Response, Uri};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::{Agent, Body, Proxy};

use crate::error::RegistryError;

/// Time limit for connecting.
const CONNECT: Duration = Duration::from_secs(15);
/// Most bytes of all headers of an answer.
const MAX_HEADERS: usize = 16 << 10;

/// Network settings.
#[derive(Debug, Clone)]
pub struct Network {
    /// Proxy for HTTPS.
    pub proxy: Option<String>,
    /// Hosts without proxy, as in `NO_PROXY`.
    pub no_proxy: Option<String>,
    /// A file and a folder with trusted certificates, instead of the system's.
    pub authorities: (Option<PathBuf>, Option<PathBuf>),
    /// More trusted certificates, in PEM format.
    pub private_authority: Vec<u8>,
    /// Hosts without TLS. The local machine never needs TLS.
    pub plain: Vec<String>,
    /// Time limit for one request with its answer.
    pub patience: Duration,
}

impl Default for Network {
    fn default() -> Self {
        Self {
            proxy: None,
            no_proxy: None,
            authorities: (None, None),
            private_authority: vec![],
            plain: vec![],
            patience: Duration::from_secs(300),
        }
    }
}

/// A request.
pub(crate) enum Method<'a> {
    Get(&'a str),
    /// Writes the body of a good answer to this file.
    Save(&'a std::path::Path),
    Head,
    Post,
    /// Content and its media type.
    Put(&'a [u8], &'a str),
}

/// An answer.
pub(crate) struct Reply {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Vec<u8>,
}

impl Reply {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }
}

/// Connections either with TLS or without.
pub(crate) struct Client {
    agent: Agent,
}

impl Client {
    /// `tls` is false for a registry without TLS.
    pub(crate) fn open(network: &Network, tls: bool) -> Result<Self, RegistryError> {
        Self::with(network, tls, if tls { proxy(network)? } else { None })
    }

    fn with(network: &Network, tls: bool, proxy: Option<Proxy>) -> Result<Self, RegistryError> {
        let config = Agent::config_builder()
            .http_status_as_error(false)
            // The caller checks each redirect.
            .max_redirects(0)
            .max_redirects_will_error(false)
            .user_agent("arcus")
            .timeout_connect(Some(CONNECT))
            .timeout_global(Some(network.patience))
            .max_response_header_size(MAX_HEADERS)
            // With TLS, never use plain HTTP.
            .https_only(tls)
            .proxy(proxy);
        let config = if tls {
            #[expect(deprecated, reason = "the other provider takes minutes to build")]
            let tls = TlsConfig::builder()
                .unversioned_rustls_crypto_provider(Arc::new(ring::default_provider()))
                .root_certs(authorities(network)?)
                .build();
            config.tls_config(tls)
        } else {
            config
        };
        Ok(Self {
            agent: config.build().into(),
        })
    }

    /// Without TLS, for a host that is not the registry. It uses the proxy.
    pub(crate) fn plain_elsewhere(network: &Network) -> Result<Self, RegistryError> {
        Self::with(network, false, proxy(network)?)
    }

    /// Sends a request, and reads at most `most` bytes of the answer.
    pub(crate) fn send(
        &self,
        method: &Method<'_>,
        url: &str,
        query: &[(&str, &str)],
        authorization: Option<&SecretString>,
        most: u64,
    ) -> Result<Reply, RegistryError> {
        let failed = |error: ureq::Error| unreached(url, error);
        let authorization = authorization.map(header).transpose()?;
        let query = query.iter().copied();
        let response = match method {
            Method::Get(_) | Method::Save(_) | Method::Head => {
                let request = match method {
                    Method::Get(accept) => self.agent.get(url).header(ACCEPT, *accept),
                    Method::Save(_) => self.agent.get(url).header(ACCEPT, "*/*"),
                    _ => self.agent.head(url).header(ACCEPT, "*/*"),
                };
                let request = request.query_pairs(query);
                match authorization {
                    Some(value) => request.header(AUTHORIZATION, value).call(),
                    None => request.call(),
                }
            }
            Method::Post | Method::Put(..) => {
                let request = if let Method::Post = method {
                    self.agent.post(url)
                } else {
                    self.agent.put(url)
                };
                let request = request.query_pairs(query);
                let request = match authorization {
                    Some(value) => request.header(AUTHORIZATION, value),
                    None => request,
                };
                match method {
                    Method::Put(content, media_type) => {
                        request.content_type(*media_type).send(*content)
                    }
                    _ => request.send_empty(),
                }
            }
        };
        let mut response = response.map_err(failed)?;
        if let Method::Save(path) = method
            && response.status() == 200
        {
            let mut body = response.body_mut().as_reader().take(most);
            let saved = std::fs::File::create(path)
                .and_then(|mut file| std::io::copy(&mut body, &mut file));
            saved.map_err(|error| failed(error.into()))?;
            return Ok(Reply {
                status: 200,
                headers: HeaderMap::new(),
                body: Vec::new(),
            });
        }
        // The answer is only an error message.
        read(
            response,
            url,
            if let Method::Save(_) = method {
                most.min(1 << 20)
            } else {
                most
            },
        )
    }
}

fn header(secret: &SecretString) -> Result<HeaderValue, RegistryError> {
    let mut value = HeaderValue::from_str(secret.expose_secret()).map_err(|_| {
        RegistryError::new(
            "registry.logins",
            "a login has characters that HTTP headers do not allow",
            "log in again: `docker login HOST`",
        )
    })?;
    value.set_sensitive(true);
    Ok(value)
}

fn read(response: Response<Body>, url: &str, most: u64) -> Result<Reply, RegistryError> {
    let too_large = || {
        RegistryError::denied(
            "registry.too-large",
            format!("the answer from {url} is larger than {most} bytes"),
            "do not use this registry, and tell its operator",
        )
    };
    let (parts, body) = response.into_parts();
    if body.content_length().is_some_and(|length| length > most) {
        return Err(too_large());
    }
    let mut bytes = Vec::new();
    body.into_reader()
        .take(most + 1)
        .read_to_end(&mut bytes)
        .map_err(|error| match error.downcast::<ureq::Error>() {
            Ok(error) => unreached(url, error),
            Err(error) => unreached(url, ureq::Error::Io(error)),
        })?;
    if bytes.len() as u64 > most {
        return Err(too_large());
    }
    Ok(Reply {
        status: parts.status.as_u16(),
        headers: parts.headers,
        body: bytes,
    })
}

fn unreached(url: &str, error: ureq::Error) -> RegistryError {
    let tls = match &error {
        ureq::Error::Rustls(_) | ureq::Error::Tls(_) => true,
        ureq::Error::Io(error) => error
            .get_ref()
            .is_some_and(|inner| inner.is::<rustls::Error>()),
        _ => false,
    };
    match error {
        _ if tls => RegistryError::denied(
            "registry.tls",
            format!("{url}: {error}"),
            "the certificate must be from an authority that this machine trusts, or in SSL_CERT_FILE; for a registry without TLS, add plain-http = [\"HOST:PORT\"] to your policy",
        ),
        ureq::Error::Timeout(what) => RegistryError::new(
            "registry.too-slow",
            format!("{url} did not answer in time ({what})"),
            "try again later",
        ),
        ureq::Error::LargeResponseHeader(..) => RegistryError::denied(
            "registry.too-large",
            format!("the answer from {url} has too many headers"),
            "do not use this registry, and tell its operator",
        ),
        error => RegistryError::new(
            "registry.not-reached",
            format!("cannot reach {url}: {error}"),
            "check the name, the network and HTTPS_PROXY; for a registry without TLS, add plain-http to your policy; without a network, run `arcus plugin pack` elsewhere and `arcus plugin add FILE` here",
        ),
    }
}

fn authorities(network: &Network) -> Result<RootCerts, RegistryError> {
    let (file, folder) = &network.authorities;
    let mut found = match (file, folder) {
        (None, None) => rustls_native_certs::load_native_certs(),
        (file, folder) => {
            rustls_native_certs::load_certs_from_paths(file.as_deref(), folder.as_deref())
        }
    };
    let private = CertificateDer::pem_slice_iter(&network.private_authority);
    found.certs.extend(private.flatten());
    if found.certs.is_empty() {
        let why = found
            .errors
            .first()
            .map(|error| format!(": {error}"))
            .unwrap_or_default();
        return Err(RegistryError::new(
            "registry.no-authorities",
            format!("this machine has no trusted certificates{why}"),
            "install the package ca-certificates, or set SSL_CERT_FILE to a file with certificates",
        ));
    }
    Ok(found
        .certs
        .iter()
        .map(|certificate| Certificate::from_der(certificate).to_owned())
        .collect::<Vec<_>>()
        .into())
}

fn proxy(network: &Network) -> Result<Option<Proxy>, RegistryError> {
    let Some(text) = &network.proxy else {
        return Ok(None);
    };
    // The error does not show the value, which may contain a password.
    let wrong = |_| {
        RegistryError::new(
            "registry.proxy",
            "HTTPS_PROXY is not a valid proxy address",
            "use the format http://HOST:PORT",
        )
    };
    let given = Proxy::new(text).map_err(wrong)?;
    let mut proxy = Proxy::builder(given.protocol())
        .host(given.host())
        .port(given.port());
    if let Some(user) = given.username() {
        proxy = proxy.username(user);
    }
    if let Some(password) = given.password() {
        proxy = proxy.password(password);
    }
    for one in network
        .no_proxy
        .iter()
        .flat_map(|text| text.split(','))
        .map(str::trim)
        .filter(|one| !one.is_empty())
    {
        proxy = proxy.no_proxy(one);
    }
    proxy.build().map(Some).map_err(wrong)
}

/// The target of a redirect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Redirect {
    /// The complete URL.
    pub to: String,
    /// Whether it is the same host, which may get the login again.
    pub same: bool,
}

pub(crate) fn refused_redirect(from: &str, location: &str, why: &str) -> RegistryError {
    RegistryError::denied(
        "registry.redirect",
        format!("{from} redirects to `{location}`, {why}"),
        "do not use this registry, and tell its operator",
    )
}

/// Which other hosts a redirect may lead to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Elsewhere {
    Never,
    WithTls,
    /// For a layer of an image, whose digest is checked. Aliyun's registry sends them without TLS. A host name is needed
    /// then, because services of a machine or a cloud are at fixed addresses.
    AlsoPlain,
}

/// Resolves a `Location` header.
///
/// # Errors
/// If the redirect is not allowed.
pub fn resolve_redirect(
    from: &str,
    location: &str,
    elsewhere: Elsewhere,
) -> Result<Redirect, RegistryError> {
    let refused = |why: &str| refused_redirect(from, location, why);
    let here: Uri = from
        .parse()
        .map_err(|_| refused("which is not allowed from this address"))?;
    let place = |uri: &Uri| {
        let authority = uri.authority()?;
        let scheme = uri.scheme_str()?;
        let plain = !authority.as_str().contains('@') && !authority.host().is_empty();
        let port = authority.port_u16().or(match scheme {
            "https" => Some(443),
            "http" => Some(80),
            _ => None,
        })?;
        plain.then(|| {
            (
                scheme.to_owned(),
                authority.host().to_ascii_lowercase(),
                port,
            )
        })
    };
    let at = place(&here).ok_or_else(|| refused("which is not allowed from this address"))?;
    if location.starts_with('/') && !location.starts_with("//") {
        let authority = here
            .authority()
            .map(|authority| authority.as_str().to_owned())
            .unwrap_or_default();
        let to = format!("{}://{authority}{location}", at.0);
        // Check it like a complete URL.
        return to
            .parse::<Uri>()
            .map(|_| Redirect { to, same: true })
            .map_err(|_| refused("which is not a valid address"));
    }
    let there: Uri = location
        .parse()
        .map_err(|_| refused("which is not a valid address"))?;
    let to = place(&there).ok_or_else(|| refused("which is not a valid address"))?;
    if to == at {
        return Ok(Redirect {
            to: location.to_owned(),
            same: true,
        });
    }
    if elsewhere == Elsewhere::Never {
        return Err(refused(
            "another host, which is not allowed for this request",
        ));
    }
    let top = to.1.rsplit_once('.').map_or("", |it| it.1);
    let is_public_name = !top.is_empty()
        && top.bytes().all(|it| it.is_ascii_alphabetic())
        && !["localhost", "local", "internal"].contains(&top);
    let allows_plain = elsewhere == Elsewhere::AlsoPlain && is_public_name && to.2 == 80;
    if to.0 != "https" && !(to.0 == "http" && allows_plain) {
        return Err(refused("another host without TLS"));
    }
    Ok(Redirect {
        to: location.to_owned(),
        same: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FROM: &str = "https://registry.example.org/v2/x/blobs/sha256:00";

    #[test]
    fn only_the_same_host_may_get_the_login() {
        for (location, to, same) in [
            ("/v2/y?z=1", "https://registry.example.org/v2/y?z=1", true),
            (
                "https://registry.example.org:443/y",
                "https://registry.example.org:443/y",
                true,
            ),
            (
                "https://REGISTRY.example.org/y",
                "https://REGISTRY.example.org/y",
                true,
            ),
            (
                "https://registry.example.org:8443/y",
                "https://registry.example.org:8443/y",
                false,
            ),
            (
                "https://cdn.example.net/y",
                "https://cdn.example.net/y",
                false,
            ),
        ] {
            assert_eq!(
                resolve_redirect(FROM, location, Elsewhere::WithTls).unwrap(),
                Redirect {
                    to: to.into(),
                    same
                },
                "{location}"
            );
        }
    }

    #[test]
    fn a_layer_may_come_from_a_public_name_without_tls() {
        let of = |to| resolve_redirect(FROM, to, Elsewhere::AlsoPlain).map(|it| it.same);
        assert_eq!(of("http://cdn.example.net/y").ok(), Some(false));
        assert_eq!(of("http://registry.example.org/y").ok(), Some(false));
        for location in [
            "http://192.0.2.1/y",
            "http://0xc0.0x0.0x2.0x1/y",
            "http://localhost/y",
            "http://store.internal/y",
            "http://cdn.example.net:2379/y",
            "ftp://cdn.example.net:80/y",
        ] {
            assert!(of(location).is_err(), "{location}");
        }
    }

    #[test]
    fn unsafe_redirects_are_refused() {
        for location in [
            "http://registry.example.org/y",
            "http://cdn.example.net/y",
            "http://169.254.169.254/latest",
            "//cdn.example.net/y",
            "file:///etc/passwd",
            "ftp://x/y",
            "y",
            "",
            "https://user@cdn.example.net/y",
            "https://registry.example.org@cdn.example.net/y",
            "https:///y",
            "/v2/ y",
        ] {
            assert_eq!(
                resolve_redirect(FROM, location, Elsewhere::WithTls)
                    .unwrap_err()
                    .code,
                "registry.redirect",
                "{location}"
            );
        }
        // Uploads and lists stay on the registry.
        assert_eq!(
            resolve_redirect(FROM, "https://cdn.example.net/y", Elsewhere::Never)
                .unwrap_err()
                .code,
            "registry.redirect"
        );
        let plain = "http://localhost:5000/v2/x";
        assert!(
            resolve_redirect(plain, "http://localhost:5000/y", Elsewhere::WithTls)
                .unwrap()
                .same
        );
        for location in ["http://localhost:5001/y", "http://127.0.0.2:5000/y"] {
            assert_eq!(
                resolve_redirect(plain, location, Elsewhere::WithTls)
                    .unwrap_err()
                    .code,
                "registry.redirect",
                "{location}"
            );
        }
    }
}
