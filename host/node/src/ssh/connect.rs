//! One connection: the byte stream, the key exchange, and the check of the host key.
use std::borrow::Cow;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use russh::client::{DisconnectReason, Msg};
use russh::keys::{Algorithm, EcdsaCurve, HashAlg, PublicKeyBase64, PublicKeyOrCertificate};
use russh::{ChannelOpenFailure, ChannelStream, cipher, client};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;

use super::dial::{self, DialError, Greeted, Transcript};
use super::notes::Notes;
use super::session::Connection;
use crate::known_hosts::Verdict;
use crate::{ConnectError, Endpoint, HostKey, HostKeyTrouble, KnownHosts};

/// A connection before or after the login.
pub type Handle = client::Handle<HostKeyCheck>;
/// Host key algorithms to offer.
pub type Algorithms = Vec<Algorithm>;

/// For each address, unless the operator's configuration has a `ConnectTimeout`.
pub const TCP_WITHIN: Duration = Duration::from_secs(4);
/// A server that looks up our name first (`UseDNS`, TCP wrappers) waits for dead name servers: 24 s for two of them.
const HANDSHAKE_WITHIN: Duration = Duration::from_secs(30);

/// Checks the host key, and keeps what the server says. Nothing secret is sent before the key is accepted.
#[derive(Clone)]
pub struct HostKeyCheck {
    host: String,
    port: u16,
    /// None: accept no key.
    known: Option<Arc<KnownHosts>>,
    received: Received,
}

/// What the server has sent, shared with the task of the connection.
#[derive(Clone, Default)]
pub struct Received(Arc<Mutex<ServerData>>);

#[derive(Clone, Default)]
pub struct ServerData {
    pub key: Option<HostKey>,
    /// Why the key is not accepted.
    pub trouble: Option<HostKeyTrouble>,
    /// Why the server ended the connection.
    pub disconnect: Option<String>,
    /// What it shows to users during the login, such as `System is booting up`.
    pub banner: Option<String>,
}

impl Received {
    pub fn get(&self) -> ServerData {
        self.0.lock().map(|data| data.clone()).unwrap_or_default()
    }

    fn update(&self, change: impl FnOnce(&mut ServerData)) {
        if let Ok(mut data) = self.0.lock() {
            change(&mut data);
        }
    }
}

/// Text of a server as one short line.
fn one_line(text: &str) -> Option<String> {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    (!line.is_empty()).then(|| crate::shortened(&line, 300))
}

impl HostKeyCheck {
    /// Accepts pinned keys only.
    pub fn strict(endpoint: &Endpoint, known: Arc<KnownHosts>) -> Self {
        let (host, port) = endpoint.known_as();
        Self {
            host: host.into(),
            port,
            known: Some(known),
            received: Received::default(),
        }
    }

    /// Accepts no key, but keeps it for `arcus trust`.
    pub fn rejecting(endpoint: &Endpoint) -> Self {
        Self {
            known: None,
            ..Self::strict(endpoint, Arc::default())
        }
    }

    pub fn received(&self) -> Received {
        self.received.clone()
    }

    fn trouble_with(&self, key: &HostKey) -> Option<HostKeyTrouble> {
        let host = self.host.clone();
        let (algorithm, fingerprint) = (key.algorithm.clone(), key.fingerprint());
        let verdict = match &self.known {
            Some(known) => known.check(&self.host, self.port, key),
            None => Verdict::Unknown,
        };
        match verdict {
            Verdict::Pinned => None,
            Verdict::Unknown => Some(HostKeyTrouble::Unknown {
                host,
                algorithm,
                fingerprint,
            }),
            Verdict::Changed { line, pinned } => Some(HostKeyTrouble::Changed {
                host,
                line,
                pinned,
                algorithm,
                fingerprint,
            }),
            Verdict::Revoked { line } => Some(HostKeyTrouble::Revoked {
                host,
                line,
                fingerprint,
            }),
        }
    }
}

impl client::Handler for HostKeyCheck {
    type Error = russh::Error;

    async fn check_server_key(
        &mut self,
        key: &PublicKeyOrCertificate,
    ) -> Result<bool, Self::Error> {
        // Arcus offers no algorithm with host certificates, so a server cannot send one.
        let PublicKeyOrCertificate::PublicKey { key, .. } = key else {
            return Ok(false);
        };
        let algorithm = match key.algorithm() {
            Algorithm::Rsa { .. } => "ssh-rsa".to_owned(),
            other => other.as_str().to_owned(),
        };
        let key = HostKey {
            algorithm,
            blob: key.public_key_bytes(),
        };
        let trouble = self.trouble_with(&key);
        let accepted = trouble.is_none();
        self.received
            .update(|data| (data.key, data.trouble) = (Some(key), trouble));
        Ok(accepted)
    }

    async fn auth_banner(
        &mut self,
        banner: &str,
        _: &mut client::Session,
    ) -> Result<(), Self::Error> {
        self.received.update(|data| data.banner = one_line(banner));
        Ok(())
    }

    async fn disconnected(
        &mut self,
        reason: DisconnectReason<Self::Error>,
    ) -> Result<(), Self::Error> {
        match reason {
            DisconnectReason::ReceivedDisconnect(info) => {
                self.received
                    .update(|data| data.disconnect = one_line(&info.message));
                Ok(())
            }
            DisconnectReason::Error(error) => Err(error),
        }
    }
}

/// Kinds of host keys, in the order of preference.
const KINDS: [&str; 5] = [
    "ssh-ed25519",
    "ecdsa-sha2-nistp256",
    "ecdsa-sha2-nistp384",
    "ecdsa-sha2-nistp521",
    "ssh-rsa",
];

/// All algorithms, those for these kinds of keys first: the server uses the first one that it has a key for.
pub fn preferring(names: &[String]) -> Algorithms {
    let mut all: Algorithms = names.iter().flat_map(|name| algorithms(name)).collect();
    for algorithm in KINDS.into_iter().flat_map(algorithms) {
        if !all.contains(&algorithm) {
            all.push(algorithm);
        }
    }
    all
}

/// The algorithms without those for this kind of key.
pub fn without(mut all: Algorithms, name: &str) -> Algorithms {
    let seen = algorithms(name);
    all.retain(|algorithm| !seen.contains(algorithm));
    all
}

/// The signature algorithms for one kind of key, without SHA-1.
fn algorithms(name: &str) -> Algorithms {
    match name {
        "ssh-ed25519" => vec![Algorithm::Ed25519],
        "ecdsa-sha2-nistp256" => vec![Algorithm::Ecdsa {
            curve: EcdsaCurve::NistP256,
        }],
        "ecdsa-sha2-nistp384" => vec![Algorithm::Ecdsa {
            curve: EcdsaCurve::NistP384,
        }],
        "ecdsa-sha2-nistp521" => vec![Algorithm::Ecdsa {
            curve: EcdsaCurve::NistP521,
        }],
        "ssh-rsa" => vec![
            Algorithm::Rsa {
                hash: Some(HashAlg::Sha512),
            },
            Algorithm::Rsa {
                hash: Some(HashAlg::Sha256),
            },
        ],
        _ => vec![],
    }
}

fn config(algorithms: Algorithms) -> Arc<client::Config> {
    let mut config = client::Config::default();
    // Without it, each command waits for a delayed acknowledgement: 47 ms instead of 2 ms.
    config.nodelay = true;
    config.keepalive_interval = Some(Duration::from_secs(15));
    config.keepalive_max = 3;
    config.preferred.key = Cow::Owned(algorithms);
    // Servers have instructions for AES, which makes it the fastest for downloads.
    config.preferred.cipher = Cow::Borrowed(&[
        cipher::AES_256_GCM,
        cipher::AES_128_GCM,
        cipher::CHACHA20_POLY1305,
        cipher::AES_256_CTR,
        cipher::AES_192_CTR,
        cipher::AES_128_CTR,
    ]);
    Arc::new(config)
}

/// One attempt. `within` is the time limit for each address.
pub async fn connect(
    endpoint: &Endpoint,
    check: HostKeyCheck,
    algorithms: Algorithms,
    jump_host: Option<Arc<Connection>>,
    within: Duration,
    notes: &Notes,
) -> Result<Handle, ConnectError> {
    let config = config(algorithms);
    // From an earlier attempt.
    check.received.update(|data| *data = ServerData::default());
    let transcript = Transcript::default();
    if let Some(jump_host) = jump_host {
        let stream = tunnel(endpoint, &jump_host, within).await?;
        return handshake(endpoint, config, stream, check, transcript, notes).await;
    }
    if let Some(command) = &endpoint.options.proxy_command {
        let stream =
            dial::proxy(command, transcript.clone()).map_err(|error| ConnectError::Setup {
                node: endpoint.name.clone(),
                reason: format!("cannot start the ProxyCommand `{command}`: {error}"),
            })?;
        return handshake(endpoint, config, stream, check, transcript, notes)
            .await
            .map_err(|error| match error {
                ConnectError::Handshake { reason, .. } => unreachable(
                    endpoint,
                    format!("the ProxyCommand `{command}` did not connect: {reason}"),
                ),
                other => other,
            });
    }
    match dial::tcp(&endpoint.address, endpoint.port, within).await {
        Ok(stream) => {
            let _ = stream.set_nodelay(true);
            handshake(endpoint, config, stream, check, transcript, notes).await
        }
        Err(DialError::Refused) => Err(ConnectError::Refused {
            node: endpoint.name.clone(),
            target: endpoint.to_string(),
            limited: false,
        }),
        Err(DialError::Failed(reason)) => Err(unreachable(endpoint, reason)),
    }
}

fn unreachable(endpoint: &Endpoint, reason: String) -> ConnectError {
    ConnectError::Unreachable {
        node: endpoint.name.clone(),
        target: endpoint.to_string(),
        reason,
    }
}

/// A TCP connection from the jump host to an endpoint.
async fn tunnel(
    endpoint: &Endpoint,
    jump_host: &Connection,
    within: Duration,
) -> Result<ChannelStream<Msg>, ConnectError> {
    let within = within.max(Duration::from_secs(10));
    match timeout(within, jump_host.tunnel(&endpoint.address, endpoint.port)).await {
        Ok(Ok(stream)) => Ok(stream),
        Ok(Err(russh::Error::ChannelOpenFailure(
            ChannelOpenFailure::AdministrativelyProhibited,
        ))) => Err(ConnectError::Setup {
            node: endpoint.name.clone(),
            reason: "its jump host forbids forwarding (AllowTcpForwarding, PermitOpen)".into(),
        }),
        Ok(Err(error)) => Err(unreachable(
            endpoint,
            format!("the jump host could not connect to it: {error}"),
        )),
        Err(_) => Err(unreachable(
            endpoint,
            format!(
                "the jump host did not connect to it within {} s",
                within.as_secs()
            ),
        )),
    }
}

/// Exchanges keys over a stream. The transcript is for messages of a server or program that refuses the connection.
async fn handshake<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    endpoint: &Endpoint,
    config: Arc<client::Config>,
    stream: S,
    check: HostKeyCheck,
    transcript: Transcript,
    notes: &Notes,
) -> Result<Handle, ConnectError> {
    let (node, target) = (endpoint.name.clone(), endpoint.to_string());
    let received = check.received();
    let stream = Greeted::new(stream, transcript.clone());
    let exchange = timeout(
        HANDSHAKE_WITHIN,
        client::connect_stream(config, stream, check),
    );
    let failed = match notes.slow_handshake(endpoint, exchange).await {
        Ok(Ok(handle)) => return Ok(handle),
        Ok(Err(error)) => Some(error),
        Err(_) => None,
    };
    let received = received.get();
    if let Some(trouble) = received.trouble {
        return Err(ConnectError::HostKey {
            node,
            target,
            trouble,
        });
    }
    let reason = match failed {
        Some(error) => match received.disconnect.or_else(|| transcript.text()) {
            Some(words) => format!("it answered `{words}`"),
            None => match error {
                russh::Error::Disconnect => "it closed the connection without a message".into(),
                error => error.to_string(),
            },
        },
        None => format!("no answer within {} s", HANDSHAKE_WITHIN.as_secs()),
    };
    Err(ConnectError::Handshake {
        node,
        target,
        reason,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// See `tests/transcripts/README.md`.
    const OLD: &str = include_str!("../../tests/transcripts/kexinit");

    fn names(list: &[impl AsRef<str>]) -> Vec<String> {
        list.iter().map(|name| name.as_ref().to_owned()).collect()
    }

    #[test]
    fn algorithms_agree_with_a_server_of_centos_7() {
        let theirs = |what: &str| -> Vec<&str> {
            let line = OLD
                .lines()
                .find_map(|line| line.strip_prefix(what)?.strip_prefix(": "))
                .expect("a line");
            line.split(',').collect()
        };
        // RFC 4253: the first algorithm of the client that the server has.
        let agreed = |what: &str, ours: Vec<String>| {
            ours.into_iter()
                .find(|name| theirs(what).contains(&name.as_str()))
        };
        let ours = config(preferring(&[])).preferred.clone();
        let key: Vec<String> = ours.key.iter().map(ToString::to_string).collect();
        assert_eq!(
            agreed("KEX algorithms", names(&ours.kex)).as_deref(),
            Some("curve25519-sha256")
        );
        assert_eq!(
            agreed("ciphers", names(&ours.cipher)).as_deref(),
            Some("aes256-gcm@openssh.com")
        );
        assert!(
            agreed("MACs", names(&ours.mac)).is_some_and(|name| name.starts_with("hmac-sha2-"))
        );
        assert_eq!(
            agreed("host key algorithms", key).as_deref(),
            Some("ssh-ed25519")
        );
        // Only its RSA key is pinned: never with SHA-1.
        let rsa = preferring(&["ssh-rsa".into()])
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(
            agreed("host key algorithms", rsa).as_deref(),
            Some("rsa-sha2-512")
        );
    }
}
