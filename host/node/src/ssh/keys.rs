//! The operator's key files. Each is read once for all nodes.
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use russh::keys::{Certificate, PrivateKey, PublicKey};
use secrecy::{ExposeSecret, SecretString};
use tokio::sync::{Mutex, OnceCell};

use crate::{Endpoint, Identity, Login, Wanted};

/// Key files that were read.
#[derive(Default)]
pub struct KeyFiles(Mutex<HashMap<PathBuf, Arc<OnceCell<Arc<KeyFile>>>>>);

/// One key.
pub struct KeyFile {
    /// For messages.
    pub name: String,
    pub content: Content,
    /// From `FILE-cert.pub`.
    pub certificate: Option<Certificate>,
}

/// What a key file holds.
pub enum Content {
    Private(Arc<PrivateKey>),
    /// A private key with a passphrase.
    Encrypted(Encrypted),
    /// A public key: the agent has the private one.
    Public(PublicKey),
    /// There is no such file.
    Missing,
    Unusable(String),
}

pub struct Encrypted {
    path: PathBuf,
    text: SecretString,
    /// Known without the passphrase, except in old formats.
    pub public: Option<PublicKey>,
    opened: OnceCell<Result<Arc<PrivateKey>, String>>,
}

impl KeyFile {
    fn check(&self) -> Result<(), String> {
        match &self.content {
            Content::Missing => Err(format!("there is no identity file {}", self.name)),
            Content::Unusable(reason) => {
                Err(format!("cannot use the identity {}: {reason}", self.name))
            }
            Content::Private(_) | Content::Encrypted(_) | Content::Public(_) => Ok(()),
        }
    }
}

impl Encrypted {
    /// Decrypts the key. Asks for its passphrase once.
    pub async fn open(
        &self,
        login: &Login,
        asking: impl FnOnce(),
    ) -> Result<Arc<PrivateKey>, String> {
        self.opened
            .get_or_init(|| async {
                asking();
                let wanted = Wanted::Passphrase {
                    path: self.path.clone(),
                };
                let passphrase = login
                    .prompt
                    .secret(&wanted)
                    .await
                    .ok_or("it has a passphrase, which was not given")?;
                decode(self.text.clone(), Some(passphrase))
                    .await
                    .map_err(|_| "wrong passphrase".to_owned())
            })
            .await
            .clone()
    }
}

impl KeyFiles {
    /// Checks the keys that the operator has named.
    pub async fn check(&self, login: &Login) -> Result<(), String> {
        for identity in &login.identities {
            match identity {
                Identity::File {
                    explicit: false, ..
                } => {}
                Identity::File { path, .. } => self.file(path).await.check()?,
                Identity::Text { name, pem } => read_text(name, pem).await.check()?,
            }
        }
        Ok(())
    }

    /// The keys for an endpoint, in the order in which they are tried.
    pub async fn of(&self, login: &Login, endpoint: &Endpoint) -> Vec<Arc<KeyFile>> {
        let configured = endpoint.options.identities.as_deref();
        let mut keys = Vec::new();
        let mut paths: Vec<&Path> = Vec::new();
        for identity in &login.identities {
            match identity {
                Identity::Text { name, pem } => keys.push(Arc::new(read_text(name, pem).await)),
                // The configuration replaces the default keys, but not those that the operator named.
                Identity::File {
                    explicit: false, ..
                } if configured.is_some() => {}
                Identity::File { path, .. } => paths.push(path),
            }
        }
        for path in configured.into_iter().flatten() {
            if !paths.contains(&path.as_path()) {
                paths.push(path);
            }
        }
        for path in paths {
            keys.push(self.file(path).await);
        }
        keys
    }

    async fn file(&self, path: &Path) -> Arc<KeyFile> {
        let cell = self
            .0
            .lock()
            .await
            .entry(path.to_owned())
            .or_default()
            .clone();
        cell.get_or_init(|| async { Arc::new(read(path).await) })
            .await
            .clone()
    }
}

async fn read(path: &Path) -> KeyFile {
    let content = match tokio::fs::read(path).await {
        Ok(bytes) => content(path, arcus_plan::text::decode(bytes).into()).await,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Content::Missing,
        Err(error) => Content::Unusable(error.to_string()),
    };
    // `id-cert.pub` belongs to `id` and to `id.pub`.
    let name = path.display().to_string();
    let beside = format!("{}-cert.pub", name.strip_suffix(".pub").unwrap_or(&name));
    KeyFile {
        name,
        content,
        certificate: certificate(Path::new(&beside)).await,
    }
}

/// A certificate from a file. None: there is none that can be read.
pub async fn certificate(path: &Path) -> Option<Certificate> {
    let text = arcus_plan::text::decode(tokio::fs::read(path).await.ok()?);
    Certificate::from_openssh(text.trim()).ok()
}

async fn read_text(name: &str, pem: &SecretString) -> KeyFile {
    let content = match decode(pem.clone(), None).await {
        Ok(key) => Content::Private(key),
        Err(error) => Content::Unusable(error.to_string()),
    };
    KeyFile {
        name: name.to_owned(),
        content,
        certificate: None,
    }
}

async fn content(path: &Path, text: SecretString) -> Content {
    if let Ok(key) = PublicKey::from_openssh(text.expose_secret().trim()) {
        return Content::Public(key);
    }
    match decode(text.clone(), None).await {
        Ok(key) => Content::Private(key),
        Err(russh::keys::Error::KeyIsEncrypted) => {
            let public = match PrivateKey::from_openssh(text.expose_secret()) {
                Ok(key) => Some(key.public_key().clone()),
                Err(_) => {
                    let beside = format!("{}.pub", path.display());
                    let text =
                        arcus_plan::text::decode(tokio::fs::read(beside).await.unwrap_or_default());
                    PublicKey::from_openssh(text.trim()).ok()
                }
            };
            Content::Encrypted(Encrypted {
                path: path.to_owned(),
                text,
                public,
                opened: OnceCell::new(),
            })
        }
        Err(error) => Content::Unusable(error.to_string()),
    }
}

/// Deriving a key from a passphrase is slow on purpose, so it runs on a thread of its own.
async fn decode(
    text: SecretString,
    passphrase: Option<SecretString>,
) -> Result<Arc<PrivateKey>, russh::keys::Error> {
    tokio::task::spawn_blocking(move || {
        russh::keys::decode_secret_key(
            text.expose_secret(),
            passphrase.as_ref().map(ExposeSecret::expose_secret),
        )
        .map(Arc::new)
    })
    .await
    .unwrap_or(Err(russh::keys::Error::CouldNotReadKey))
}
