//! The connection to the API. It notices a dead connection within seconds, because the API's address moves.

use std::time::Duration;

use anyhow::{Context, Result};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use kube::client::ConfigExt as _;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use serde_json::json;

use crate::credentials::Credentials;
use crate::state::NAMESPACE;

/// Time limit of one request.
const REQUEST: Duration = Duration::from_secs(3);

/// Connects with the credentials on standard input. systemd opens their file, so the controller needs no access to it.
pub async fn connect(api: &str) -> Result<Client> {
    let own: Credentials = serde_json::from_reader(std::io::stdin().lock())
        .context("standard input has no credentials; run `arcus apply`")?;
    let kubeconfig: Kubeconfig = serde_json::from_value(json!({
        "current-context": "own",
        "contexts": [{ "name": "own", "context": { "cluster": "own", "user": "own" } }],
        "clusters": [{ "name": "own", "cluster": { "server": api, "certificate-authority-data": own.authority } }],
        "users": [{ "name": "own", "user": { "token": own.token } }],
    }))?;
    with(kubeconfig).await
}

/// Connects as a kubeconfig says, but never through a proxy.
pub async fn with(kubeconfig: Kubeconfig) -> Result<Client> {
    let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?;
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    tcp.set_connect_timeout(Some(Duration::from_secs(1)));
    // The next holder of the address answers a probe with a reset.
    tcp.set_keepalive(Some(Duration::from_secs(1)));
    tcp.set_keepalive_interval(Some(Duration::from_secs(1)));
    tcp.set_tcp_user_timeout(Some(Duration::from_secs(5)));
    let tls = config.rustls_https_connector_with_connector(tcp)?;
    let service = tower::ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .map_err(tower::BoxError::from)
        .service(hyper_util::client::legacy::Client::builder(TokioExecutor::new()).build(tls));
    Ok(Client::new(service, NAMESPACE))
}

/// Waits for the answer to a request, with a deadline.
pub async fn answer<T>(request: impl Future<Output = kube::Result<T>>) -> Result<T> {
    let answer = tokio::time::timeout(REQUEST, request).await;
    match answer.context("the API does not answer")? {
        Err(kube::Error::Api(status)) => Err(anyhow::Error::msg(status.message)),
        other => Ok(other?),
    }
}

/// As [`answer`], for a request that creates or deletes something. It is no error if that is done, or out of date.
pub async fn done<T>(request: impl Future<Output = kube::Result<T>>) -> Result<()> {
    answer(async {
        match request.await {
            Err(kube::Error::Api(status)) if [404, 409].contains(&status.code) => Ok(()),
            other => other.map(drop),
        }
    })
    .await
}
