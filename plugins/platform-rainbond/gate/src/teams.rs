//! Keeps users from giving a new team a namespace that exists. They would get the files and the terminal of its pods.

use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderValue, TRANSFER_ENCODING};
use hyper::http::request::Parts;
use serde::Deserialize;

use crate::files;
use crate::refusal::Refusal;
use crate::upstream::{self, Body};

/// Rainbond takes the first although it exists, and gives the second rights in the whole cluster.
const RESERVED: [&str; 2] = ["default", "rbd-plugins"];

#[derive(Deserialize)]
struct NewTeam {
    namespace: String,
    #[serde(default)]
    bind_existing_namespace: bool,
}

/// Returns the body again. The console then reads it as the gate did, whatever type the client has named.
pub async fn require_new_namespace(head: &mut Parts, body: Body) -> Result<Body, Refusal> {
    let bytes = files::read_small(body).await?;
    let team: NewTeam = serde_json::from_slice(&bytes)
        .map_err(|_| Refusal::Unclear("a new team must be JSON, with one namespace"))?;
    if team.bind_existing_namespace || RESERVED.contains(&team.namespace.as_str()) {
        return Err(Refusal::NoAdministrator);
    }
    let headers = &mut head.headers;
    headers.remove(TRANSFER_ENCODING);
    headers.insert(CONTENT_LENGTH, bytes.len().into());
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    Ok(upstream::body(bytes))
}
