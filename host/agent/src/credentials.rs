//! Turns the tokens of the agent's service accounts into files, on a control plane. Arcus copies each to its node.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use kube::config::Kubeconfig;
use kube::{Api, ResourceExt as _};
use serde::{Deserialize, Serialize};

use crate::client::{self, answer};
use crate::state;

const FOLDER: &str = "/etc/arcus-agent/issued";
/// Seconds in which Kubernetes fills new Secrets with their tokens.
const FILLED_S: u32 = 45;

/// What one service account needs to connect.
#[derive(Serialize, Deserialize)]
pub struct Credentials {
    /// Certificate of the cluster's authority.
    pub authority: ByteString,
    pub token: String,
}

/// Writes a file for each service account, and removes all others.
pub async fn write(kubeconfig: &str) -> Result<()> {
    let mut files = wanted(kubeconfig).await;
    for _ in 0..FILLED_S {
        if files.is_ok() {
            break;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
        files = wanted(kubeconfig).await;
    }
    let mut folder = DirBuilder::new();
    folder.recursive(true).mode(0o700).create(FOLDER)?;
    let files = files?;
    for (path, content) in &files {
        state::store(path, content)?;
    }
    for path in unwanted(&files)? {
        fs::remove_file(path)?;
    }
    Ok(())
}

/// Fails unless all files have the current tokens.
pub async fn check(kubeconfig: &str) -> Result<()> {
    let files = wanted(kubeconfig).await?;
    for (path, content) in &files {
        let is_current = fs::read(path).is_ok_and(|found| found == *content);
        ensure!(is_current, "{} lacks the current token", path.display());
    }
    match unwanted(&files)?.first() {
        Some(path) => bail!("{} is of a deleted account", path.display()),
        None => Ok(()),
    }
}

/// The files of deleted accounts. A new node with the name of a removed one would get such a token.
fn unwanted(wanted: &[(PathBuf, Vec<u8>)]) -> Result<Vec<PathBuf>> {
    let paths = fs::read_dir(FOLDER)?.map(|entry| Ok(entry?.path()));
    let mut paths: Vec<PathBuf> = paths.collect::<Result<_>>()?;
    paths.retain(|path| wanted.iter().all(|(own, _)| own != path));
    Ok(paths)
}

/// Path and content of all files.
async fn wanted(kubeconfig: &str) -> Result<Vec<(PathBuf, Vec<u8>)>> {
    let client = client::with(Kubeconfig::read_from(kubeconfig)?).await?;
    let tokens = ListParams::default().fields("type=kubernetes.io/service-account-token");
    let secrets = answer(Api::<Secret>::default_namespaced(client).list(&tokens)).await?;
    ensure!(!secrets.items.is_empty(), "the agent has no accounts");
    let file = |secret: Secret| {
        let name = secret.name_any();
        let mut data = secret.data.unwrap_or_default();
        let (authority, token) = (data.remove("ca.crt").zip(data.remove("token")))
            .with_context(|| format!("Kubernetes has not made the token {name}"))?;
        let token = String::from_utf8(token.0)?;
        let content = serde_json::to_vec(&Credentials { authority, token })?;
        Ok((Path::new(FOLDER).join(name + ".json"), content))
    };
    secrets.into_iter().map(file).collect()
}
