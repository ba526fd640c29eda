//! Asks the console who a user is.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use http_body_util::{BodyExt as _, Limited};
use hyper::body::Bytes;
use hyper::header::{AUTHORIZATION, CONNECTION, COOKIE, HOST, HeaderMap, HeaderName, HeaderValue};
use hyper::{Request, StatusCode};
use serde::Deserialize;
use serde_json::Value;
use tokio::time::Instant;

use crate::refusal::Refusal;
use crate::upstream::{self, Upstream};

/// Time limit of the console's answer.
const ANSWER: Duration = Duration::from_secs(20);
/// A page sends many requests at once, and the answer is expensive. Teams and rights are never remembered.
pub const REMEMBERED: Duration = Duration::from_secs(10);
const MAX_ANSWER_BYTES: usize = 16 << 20;
const CREDENTIALS: [HeaderName; 3] = [
    AUTHORIZATION,
    COOKIE,
    HeaderName::from_static("x-internal-token"),
];

#[derive(Deserialize)]
pub struct User {
    #[serde(rename = "is_enterprise_admin")]
    pub is_administrator: bool,
    teams: Vec<Team>,
}

#[derive(Deserialize)]
struct Team {
    team_name: String,
    namespace: Option<String>,
}

impl User {
    pub fn has_any_team(&self) -> bool {
        self.is_administrator || !self.teams.is_empty()
    }

    pub fn has_team(&self, name: &str) -> bool {
        self.is_administrator || self.teams().any(|it| it.team_name == name)
    }

    pub fn has_namespace(&self, name: &str) -> bool {
        self.is_administrator || self.teams().any(|it| it.namespace.as_deref() == Some(name))
    }

    /// Before the gate, users could give a team any namespace. So those of the system never count.
    fn teams(&self) -> impl Iterator<Item = &Team> {
        let is_system = |name: &str| {
            name.starts_with("kube-") || ["rbd-system", "arcus-system"].contains(&name)
        };
        (self.teams.iter()).filter(move |it| !it.namespace.as_deref().is_some_and(is_system))
    }
}

/// The headers of a request by which the console knows its user.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Credentials(Vec<(HeaderName, HeaderValue)>);

impl Credentials {
    pub fn of(headers: &HeaderMap) -> Result<Self, Refusal> {
        let mut found = Vec::new();
        for name in CREDENTIALS {
            for value in headers.get_all(&name) {
                found.push((name.clone(), usual_scheme(value)));
            }
        }
        match found.is_empty() {
            true => Err(Refusal::NoLogin),
            false => Ok(Self(found)),
        }
    }

    /// The answer of a page that needs these credentials.
    async fn ask(&self, console: &impl Upstream, path: &str) -> Result<Bytes, Refusal> {
        let mut request = Request::get(path)
            .header(HOST, "localhost")
            .header(CONNECTION, "close");
        for (name, value) in &self.0 {
            request = request.header(name, value);
        }
        let request = request.body(upstream::body("")).map_err(Refusal::failed)?;
        let answer = async {
            let response = upstream::send(console, request).await;
            let response = response.map_err(Refusal::failed)?;
            match response.status() {
                StatusCode::OK => {}
                StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => return Err(Refusal::NoLogin),
                other => return Err(Refusal::Failed(format!("the console answers {other}"))),
            }
            let body = Limited::new(response.into_body(), MAX_ANSWER_BYTES);
            Ok(body.collect().await.map_err(Refusal::failed)?.to_bytes())
        };
        let answer = tokio::time::timeout(ANSWER, answer).await;
        answer.map_err(Refusal::failed)?
    }

    pub async fn user(&self, console: &impl Upstream) -> Result<User, Refusal> {
        #[derive(Deserialize)]
        struct Answer {
            data: Bean<User>,
        }
        let answer = self.ask(console, "/console/users/details").await?;
        Ok(parse::<Answer>(&answer)?.data.bean)
    }

    /// Checks an access key, which scripts use instead of a login.
    pub async fn check_key(&self, console: &impl Upstream) -> Result<(), Refusal> {
        #[derive(Deserialize)]
        struct Owner {
            #[serde(rename = "user_id")]
            _id: u64,
        }
        let answer = self.ask(console, "/openapi/v1/currentuser").await?;
        parse::<Bean<Owner>>(&answer).map(drop)
    }
}

/// Refuses while the console has no user.
pub async fn check_has_user(console: &impl Upstream) -> Result<(), Refusal> {
    let anybody = Credentials(Vec::new());
    let info: Value = parse(&anybody.ask(console, "/console/config/info").await?)?;
    match info["data"]["bean"]["is_user_register"]["value"] == true {
        true => Ok(()),
        false => Err(Refusal::NoAdministrator),
    }
}

#[derive(Deserialize)]
struct Bean<T> {
    bean: T,
}

/// The error has no part of the answer, because it is logged.
fn parse<'a, T: Deserialize<'a>>(answer: &'a [u8]) -> Result<T, Refusal> {
    serde_json::from_slice(answer).map_err(|_| Refusal::failed("the console names no user"))
}

/// Clients of the console's MCP server send the same token as `Bearer`.
fn usual_scheme(value: &HeaderValue) -> HeaderValue {
    let token = value.as_bytes().strip_prefix(b"Bearer ");
    let usual = token.and_then(|it| HeaderValue::from_bytes(&[b"GRJWT ", it].concat()).ok());
    usual.unwrap_or_else(|| value.clone())
}

/// The credentials that the console has accepted in the last seconds.
#[derive(Default)]
pub struct Logins(Mutex<HashMap<Credentials, Instant>>);

impl Logins {
    pub async fn check(&self, who: Credentials, console: &impl Upstream) -> Result<(), Refusal> {
        let all = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_recent = |since: &Instant| since.elapsed() < REMEMBERED;
        if all().get(&who).is_some_and(is_recent) {
            return Ok(());
        }
        who.user(console).await?;
        all().retain(|_, since| is_recent(since));
        all().insert(who, Instant::now());
        Ok(())
    }
}
