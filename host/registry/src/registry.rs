//! Lists, fetches and publishes versions in a registry. <https://github.com/opencontainers/distribution-spec>

use std::cell::{OnceCell, RefCell};

use http_auth::ChallengeParser;
use secrecy::SecretString;
use serde::Deserialize;

use crate::artefact::{Artefact, Contents, MANIFEST, MAX_MANIFEST};
use crate::client::{
    Client, Elsewhere, Method, Network, Reply, refused_redirect, resolve_redirect,
};
use crate::digest;
use crate::error::RegistryError;
use crate::login::{Login, Logins};
use crate::place::{Place, Version, is_tag};

/// Most redirects for one request.
const MAX_REDIRECTS: usize = 3;
/// Most pages of a list of versions, and most bytes of a page.
const MAX_PAGES: usize = 50;
const MAX_LIST: u64 = 1 << 20;
/// Most bytes of an answer whose body is only an error message.
const MAX_MESSAGE: u64 = 64 << 10;

/// A repository in a registry.
pub struct Registry<'a> {
    place: Place,
    base: String,
    login: Option<&'a Login>,
    logins: &'a Logins,
    network: &'a Network,
    client: Client,
    /// For hosts with TLS, if this registry has none.
    tls: OnceCell<Client>,
    /// `Authorization` header for this registry. Never sent to another host.
    authorization: RefCell<Option<SecretString>>,
}

/// A component from a registry.
#[derive(Debug)]
pub struct Pulled {
    pub component: Vec<u8>,
    /// Text of its signature.
    pub signature: Option<String>,
    /// Its address, with the digest.
    pub place: Place,
}

/// A published component.
#[derive(Debug, PartialEq, Eq)]
pub struct Pushed {
    /// Its address, with the tag.
    pub place: Place,
    /// Digest of its manifest.
    pub digest: String,
    /// The registry already had it.
    pub known: bool,
}

#[derive(Deserialize)]
struct Tags {
    #[serde(default)]
    tags: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Token {
    #[serde(default)]
    token: String,
    #[serde(default)]
    access_token: String,
}

#[derive(Deserialize)]
struct Errors {
    errors: Vec<OneError>,
}

#[derive(Deserialize)]
struct OneError {
    #[serde(default)]
    code: String,
    #[serde(default)]
    message: String,
}

impl<'a> Registry<'a> {
    /// Prepares the connection. The first request connects.
    ///
    /// # Errors
    /// If this machine has no valid proxy settings or certificates.
    pub fn open(
        place: &Place,
        logins: &'a Logins,
        network: &'a Network,
    ) -> Result<Self, RegistryError> {
        let plain = place.is_here() || network.plain.contains(&place.host);
        let base = format!(
            "{}://{}/v2/{}",
            if plain { "http" } else { "https" },
            place.server(),
            place.repository
        );
        Ok(Self {
            place: place.clone(),
            base,
            login: logins.of(&place.host),
            logins,
            network,
            client: Client::open(network, !plain)?,
            tls: OnceCell::new(),
            authorization: RefCell::default(),
        })
    }

    /// All tags that are versions, the highest last.
    ///
    /// # Errors
    /// If the registry does not return them.
    pub fn versions(&self) -> Result<Vec<semver::Version>, RegistryError> {
        let mut versions = Vec::new();
        let mut url = format!("{}/tags/list", self.base);
        for _ in 0..MAX_PAGES {
            let reply =
                self.request(&Method::Get("application/json"), &url, &[], MAX_LIST, false)?;
            let reply = self.expect(reply, 200, &url)?;
            let tags: Tags = serde_json::from_slice(&reply.body)
                .map_err(|error| self.nonsense(&url, &error.to_string()))?;
            // `Version::tag` has replaced `+` by `_`.
            versions.extend(
                tags.tags
                    .unwrap_or_default()
                    .iter()
                    .filter_map(|tag| semver::Version::parse(&tag.replace('_', "+")).ok()),
            );
            let Some(next) = reply.header("link").and_then(next_page) else {
                break;
            };
            url = resolve_redirect(&url, next, Elsewhere::Never)?.to;
        }
        versions.sort();
        Ok(versions)
    }

    /// The highest version. Returns a pre-release only if there is no release.
    ///
    /// # Errors
    /// If there is no version, or the registry does not return the list.
    pub fn newest(&self) -> Result<Version, RegistryError> {
        let versions = self.versions()?;
        let newest = versions
            .iter()
            .rfind(|version| version.pre.is_empty())
            .or(versions.last());
        newest
            .map(|version| Version::tag(&version.to_string()))
            .ok_or_else(|| {
                RegistryError::new(
                    "registry.no-version",
                    format!("{} has no version in the form 1.2.3", self.place.source()),
                    format!("name a tag: {}:TAG", self.place.source()),
                )
            })
    }

    /// Fetches a component of at most `most` bytes.
    ///
    /// # Errors
    /// If it does not exist, is too large, has another format, or does not match its digest.
    pub fn pull(&self, version: &Version, most: u64) -> Result<Pulled, RegistryError> {
        let place = self.place.at(version.clone());
        let url = format!("{}/manifests/{}", self.base, version.word());
        let reply = self.request(&Method::Get(MANIFEST), &url, &[], MAX_MANIFEST, false)?;
        let reply = self.expect(reply, 200, &url)?;
        let actual = digest(&reply.body);
        let expected = [
            reply.header("docker-content-digest"),
            if let Version::Digest(wanted) = version {
                Some(wanted.as_str())
            } else {
                None
            },
        ];
        if let Some(digest) = expected
            .into_iter()
            .flatten()
            .find(|digest| *digest != actual)
        {
            return Err(RegistryError::denied(
                "registry.wrong-digest",
                format!("the manifest of {place} has the digest {actual}, expected {digest}"),
                "it was damaged or replaced: do not use it, and tell its owner",
            ));
        }
        let contents = Contents::read(&reply.body, &place.to_string(), most)?;
        let url = format!("{}/blobs/{}", self.base, contents.layer.digest);
        let reply = self.request(&Method::Get("*/*"), &url, &[], contents.layer.size, true)?;
        let component = self.expect(reply, 200, &url)?.body;
        contents.check(&component, &place.to_string())?;
        Ok(Pulled {
            component,
            signature: contents.signature,
            place: self.place.at(Version::Digest(actual)),
        })
    }

    /// Publishes a component under its version, or under the tag of the address. Never replaces an existing version.
    ///
    /// # Errors
    /// If the registry refuses it, or another component already has this version.
    pub fn push(&self, artefact: &Artefact) -> Result<Pushed, RegistryError> {
        let version = match &self.place.version {
            None => Version::tag(&artefact.version),
            Some(Version::Tag(tag)) => Version::Tag(tag.clone()),
            Some(Version::Digest(_)) => {
                return Err(RegistryError::new(
                    "registry.place",
                    "a component is published with a version, not with a digest",
                    format!("{}:{}", self.place.source(), artefact.version),
                ));
            }
        };
        if !is_tag(version.word()) {
            return Err(RegistryError::new(
                "registry.place",
                format!("`{}` is not a valid tag", version.word()),
                "use another one: oci://HOST/REPOSITORY:TAG",
            ));
        }
        let place = self.place.at(version.clone());
        let url = format!("{}/manifests/{}", self.base, version.word());
        let existing = self.request(&Method::Get(MANIFEST), &url, &[], MAX_MANIFEST, false)?;
        if existing.status != 404 {
            let existing = self.expect(existing, 200, &url)?;
            if existing.body == artefact.manifest {
                return Ok(Pushed {
                    place,
                    digest: artefact.digest(),
                    known: true,
                });
            }
            return Err(RegistryError::new(
                "registry.version-taken",
                format!(
                    "{place} already exists, with another component: {}",
                    digest(&existing.body)
                ),
                "others may have pinned it: publish a new version",
            ));
        }
        for content in [&artefact.config, &artefact.component] {
            self.upload(content)?;
        }
        let reply = self.request(
            &Method::Put(&artefact.manifest, MANIFEST),
            &url,
            &[],
            MAX_MESSAGE,
            false,
        )?;
        self.expect(reply, 201, &url)?;
        Ok(Pushed {
            place,
            digest: artefact.digest(),
            known: false,
        })
    }

    /// A manifest or a blob of an image. `origin`: the registry in the image's name, which a mirror must know.
    pub(crate) fn get(
        &self,
        method: &Method<'_>,
        path: &str,
        origin: &str,
        most: u64,
    ) -> Result<Reply, RegistryError> {
        let url = format!("{}/{path}", self.base);
        let query = if origin == self.place.host {
            String::new()
        } else {
            format!("?ns={origin}")
        };
        // Large registries redirect both to other hosts.
        let reply = self.request(method, &format!("{url}{query}"), &[], most, true)?;
        self.expect(reply, 200, &url)
    }

    fn upload(&self, content: &[u8]) -> Result<(), RegistryError> {
        let digest = digest(content);
        let url = format!("{}/blobs/{digest}", self.base);
        if self.request(&Method::Head, &url, &[], 0, false)?.status == 200 {
            return Ok(());
        }
        let url = format!("{}/blobs/uploads/", self.base);
        let reply = self.request(&Method::Post, &url, &[], MAX_MESSAGE, false)?;
        let reply = self.expect(reply, 202, &url)?;
        let to = reply
            .header("location")
            .ok_or_else(|| self.nonsense(&url, "it names no upload location"))?;
        let to = resolve_redirect(&url, to, Elsewhere::Never)?.to;
        let reply = self.request(
            &Method::Put(content, "application/octet-stream"),
            &to,
            &[("digest", &digest)],
            MAX_MESSAGE,
            false,
        )?;
        self.expect(reply, 201, &to).map(drop)
    }

    /// Sends a request. Logs in if the registry requires it, and follows redirects. Redirects to another host need
    /// `elsewhere`, and never get the login.
    fn request(
        &self,
        method: &Method<'_>,
        url: &str,
        query: &[(&str, &str)],
        most: u64,
        elsewhere: bool,
    ) -> Result<Reply, RegistryError> {
        // An error message can be longer than the expected answer.
        let most = most.max(MAX_MESSAGE);
        let (mut url, mut on_registry, mut refused, mut redirects) =
            (url.to_owned(), true, false, 0);
        loop {
            let authorization = if on_registry {
                self.authorization.borrow().clone()
            } else {
                None
            };
            let plain;
            let client = match !on_registry && url.starts_with("http://") {
                true => {
                    plain = Client::plain_elsewhere(self.network)?;
                    &plain
                }
                false => self.client_for(&url)?,
            };
            let reply = client.send(method, &url, query, authorization.as_ref(), most)?;
            match reply.status {
                401 if on_registry && !refused => {
                    refused = true;
                    self.log_in(&reply, &url)?;
                }
                301 | 302 | 303 | 307 | 308 => {
                    let to = reply
                        .header("location")
                        .ok_or_else(|| self.nonsense(&url, "its redirect has no location"))?;
                    if !matches!(method, Method::Get(_) | Method::Save(_) | Method::Head) {
                        let why = "but uploads do not follow redirects";
                        return Err(refused_redirect(&url, to, why));
                    }
                    redirects += 1;
                    if redirects > MAX_REDIRECTS {
                        return Err(refused_redirect(&url, to, "after too many redirects"));
                    }
                    let elsewhere = match method {
                        _ if !elsewhere => Elsewhere::Never,
                        Method::Save(_) => Elsewhere::AlsoPlain,
                        _ => Elsewhere::WithTls,
                    };
                    let redirect = resolve_redirect(&url, to, elsewhere)?;
                    // After a redirect to another host, the login is never sent again.
                    on_registry = on_registry && redirect.same;
                    url = redirect.to;
                }
                _ => return Ok(reply),
            }
        }
    }

    /// The connection for this URL: without TLS only for this registry, if it has none.
    fn client_for(&self, url: &str) -> Result<&Client, RegistryError> {
        if self.base.starts_with("https://") || url.starts_with("http://") {
            return Ok(&self.client);
        }
        if self.tls.get().is_none() {
            let _ = self.tls.set(Client::open(self.network, true)?);
        }
        Ok(self.tls.get().expect("it was just set"))
    }

    /// Logs in after the registry has refused a request with a challenge.
    fn log_in(&self, reply: &Reply, url: &str) -> Result<(), RegistryError> {
        let headers = reply
            .headers
            .get_all("www-authenticate")
            .iter()
            .filter_map(|value| value.to_str().ok());
        let challenges: Vec<_> = headers
            .flat_map(|text| {
                ChallengeParser::new(text)
                    .map_while(Result::ok)
                    .collect::<Vec<_>>()
            })
            .collect();
        let of = |scheme: &str| {
            challenges
                .iter()
                .find(|challenge| challenge.scheme.eq_ignore_ascii_case(scheme))
        };
        let authorization = if let Some(bearer) = of("bearer") {
            let parameter = |name: &str| {
                bearer
                    .params
                    .iter()
                    .find(|(key, _)| key.eq_ignore_ascii_case(name))
                    .map(|(_, value)| value.to_unescaped())
            };
            let realm = parameter("realm")
                .ok_or_else(|| self.nonsense(url, "its challenge has no `realm`"))?;
            self.token(
                &realm,
                parameter("service").as_deref(),
                parameter("scope").as_deref(),
            )?
        } else if of("basic").is_some() {
            self.sendable(&self.base, self.login)?
                .ok_or_else(|| self.no_login("it requires a login"))?
                .basic()
        } else {
            return Err(self.no_login("it requires an unsupported kind of login"));
        };
        *self.authorization.borrow_mut() = Some(authorization);
        Ok(())
    }

    /// Gets a token from the server that the registry names. Another host only gets its own login.
    fn token(
        &self,
        realm: &str,
        service: Option<&str>,
        scope: Option<&str>,
    ) -> Result<SecretString, RegistryError> {
        let to = resolve_redirect(&self.base, realm, Elsewhere::WithTls)?;
        let host = to
            .to
            .split('/')
            .nth(2)
            .unwrap_or_default()
            .to_ascii_lowercase();
        let login = if to.same {
            self.login
        } else {
            self.logins.of(host.trim_end_matches(":443"))
        };
        let basic = self.sendable(&to.to, login)?.map(Login::basic);
        let query: Vec<(&str, &str)> = [("service", service), ("scope", scope)]
            .into_iter()
            .filter_map(|(key, value)| Some((key, value?)))
            .collect();
        let reply = self.client_for(&to.to)?.send(
            &Method::Get("application/json"),
            &to.to,
            &query,
            basic.as_ref(),
            MAX_MESSAGE,
        )?;
        match reply.status {
            401 | 403 if basic.is_none() && self.login.is_some() => {
                return Err(self.no_login(&format!("its logins are checked by another host, {host}, which does not get the login of {}", self.place.host)));
            }
            401 | 403 => return Err(self.no_login(&format!("{host} refused to return a token"))),
            _ => {}
        }
        let reply = self.expect(reply, 200, &to.to)?;
        // The error does not show the answer, which may contain a token.
        let token: Token = serde_json::from_slice(&reply.body)
            .map_err(|_| self.nonsense(&to.to, "the answer has no token"))?;
        match (token.token, token.access_token) {
            (token, _) | (_, token) if !token.is_empty() => Ok(format!("Bearer {token}").into()),
            _ => Err(self.nonsense(&to.to, "the answer has no token")),
        }
    }

    /// Refuses to send a login without TLS, except to the local machine.
    fn sendable<'l>(
        &self,
        url: &str,
        login: Option<&'l Login>,
    ) -> Result<Option<&'l Login>, RegistryError> {
        if login.is_some() && url.starts_with("http://") && !self.place.is_here() {
            return Err(RegistryError::denied(
                "registry.login-in-the-clear",
                format!(
                    "{} has no TLS: others could read the login",
                    self.place.host
                ),
                "enable TLS on the registry, or allow access without a login",
            ));
        }
        Ok(login)
    }

    /// Returns the answer if it has this status, otherwise an error.
    fn expect(&self, reply: Reply, wanted: u16, url: &str) -> Result<Reply, RegistryError> {
        if reply.status == wanted {
            return Ok(reply);
        }
        let reason = serde_json::from_slice::<Errors>(&reply.body)
            .ok()
            .and_then(|all| all.errors.into_iter().next())
            .map(|one| format!(": {} {}", one.code, one.message))
            .unwrap_or_default();
        Err(match reply.status {
            401 => self.no_login(&format!("the registry refused the login{reason}")),
            403 => RegistryError::new(
                "registry.forbidden",
                format!("{} refused access{reason}", self.place.source()),
                format!(
                    "ask its operator, or use another login: `docker login {}`",
                    self.place.host
                ),
            ),
            404 => RegistryError::new(
                "registry.not-there",
                format!("{url} does not exist{reason}"),
                "check the name and the version; private repositories also look missing without a login",
            ),
            429 => RegistryError::new(
                "registry.busy",
                format!("{} has received too many requests{reason}", self.place.host),
                "wait, or log in",
            ),
            status => RegistryError::new(
                "registry.refused",
                format!("{url} answered with status {status}{reason}"),
                "ask its operator",
            ),
        })
    }

    fn no_login(&self, why: &str) -> RegistryError {
        let host = &self.place.host;
        RegistryError::new(
            "registry.unauthorized",
            format!("{}: {why}", self.place.source()),
            format!(
                "run `docker login {host}` or `podman login {host}`, or set REGISTRY_AUTH_FILE to their file, or DOCKER_AUTH_CONFIG to its content"
            ),
        )
    }

    fn nonsense(&self, url: &str, why: &str) -> RegistryError {
        RegistryError::new(
            "registry.nonsense",
            format!("invalid answer from {url}: {why}"),
            "check that this is a registry",
        )
    }
}

/// The next page in a `Link` header.
fn next_page(link: &str) -> Option<&str> {
    let (target, rest) = link.trim().strip_prefix('<')?.split_once('>')?;
    rest.contains("next").then_some(target)
}
