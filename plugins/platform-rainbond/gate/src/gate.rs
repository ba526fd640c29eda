//! Decides on each request, and forwards it.

use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{CONNECTION, CONTENT_LENGTH, HeaderValue, TRANSFER_ENCODING, UPGRADE};
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper::{Request, Response, StatusCode, Uri, Version};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::login::{self, Credentials, Logins, User};
use crate::refusal::Refusal;
use crate::routes::{self, Access};
use crate::upstream::{self, Body, Upstream};
use crate::{files, sockets, teams};

/// Time limit of a request's headers, and of an idle connection.
const HEADERS: Duration = Duration::from_secs(75);
/// Headers that concern only one connection. With the last two, some Python servers would move the start of the path.
const NOT_FORWARDED: [&str; 9] = [
    "connection",
    "expect",
    "keep-alive",
    "proxy-connection",
    "sec-websocket-extensions",
    "te",
    "upgrade",
    "script-name",
    "script_name",
];

pub struct Gate<U> {
    console: U,
    /// The API's port for browsers. `None`: this gate stands in front of the console.
    api: Option<U>,
    logins: Logins,
}

impl<U: Upstream> Gate<U> {
    pub fn new(console: U, api: Option<U>) -> Self {
        let logins = Logins::default();
        Self {
            console,
            api,
            logins,
        }
    }

    /// Answers the requests of one connection.
    pub async fn serve<S>(self: Arc<Self>, stream: S, client: IpAddr)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let service = service_fn(|request| async {
            let answer = self.answer(request, client).await;
            Ok::<_, Infallible>(answer.unwrap_or_else(|refusal| {
                // The path can have a key, so it is not logged.
                if let Refusal::Failed(why) = &refusal {
                    eprintln!("refused a request of {client}: {why}");
                }
                refusal.response()
            }))
        });
        let mut server = http1::Builder::new();
        server.timer(TokioTimer::new()).header_read_timeout(HEADERS);
        let connection = server.serve_connection(TokioIo::new(stream), service);
        // Errors here are those of the client.
        let _ = connection.with_upgrades().await;
    }

    async fn answer(
        &self,
        request: Request<Incoming>,
        client: IpAddr,
    ) -> Result<Response<Body>, Refusal> {
        let (mut head, body) = request.into_parts();
        let mut body = upstream::streamed(body);
        let route = match self.api {
            None => routes::of_console(&head.method, &head.uri)?,
            Some(_) => routes::of_pods(&head.method, &head.uri)?,
        };
        let upgrade = head.extensions.remove::<OnUpgrade>();
        let upgrade = upgrade.filter(|_| route.is_socket);
        let user = self.admit(&route.access, &head).await?;
        if let (Access::Files, Some(user)) = (&route.access, &user) {
            let namespace;
            (namespace, body) = files::namespace(&mut head, body).await?;
            if !user.has_namespace(&namespace) {
                return Err(Refusal::OtherTeam);
            }
        }
        if route.access == Access::NewTeam && user.as_ref().is_some_and(|it| !it.is_administrator) {
            body = teams::require_new_namespace(&mut head, body).await?;
        }
        prepare(&mut head, client)?;
        match upgrade {
            Some(upgrade) => {
                let terminal = user.filter(|_| route.access == Access::Terminal);
                self.open_socket(head, upgrade, terminal).await
            }
            None if route.is_socket => Err(Refusal::Unclear("this route is a WebSocket")),
            None => {
                let mut response = self.forward(head, body).await?;
                response.headers_mut().remove(CONNECTION);
                Ok(response.map(upstream::streamed))
            }
        }
    }

    /// Checks all that the head of the request tells. Returns the user if the route depends on teams or rights.
    async fn admit(&self, access: &Access, head: &Parts) -> Result<Option<User>, Refusal> {
        let (who, console) = (Credentials::of(&head.headers), &self.console);
        let user = match access {
            Access::Public => return Ok(None),
            Access::Registration => return login::check_has_user(console).await.map(|()| None),
            Access::Login => return self.logins.check(who?, console).await.map(|()| None),
            Access::Key => return who?.check_key(console).await.map(|()| None),
            _ => who?.user(console).await?,
        };
        match access {
            Access::Administrator if !user.is_administrator => Err(Refusal::NoAdministrator),
            Access::Team(name) if !user.has_team(name) => Err(Refusal::OtherTeam),
            Access::NewTeam => Ok(Some(user)),
            _ if !user.has_any_team() => Err(Refusal::OtherTeam),
            _ => Ok(Some(user)),
        }
    }

    async fn forward(&self, head: Parts, body: Body) -> Result<Response<Incoming>, Refusal> {
        let server = self.api.as_ref().unwrap_or(&self.console);
        let response = upstream::send(server, Request::from_parts(head, body)).await;
        let mut response = response.map_err(Refusal::failed)?;
        *response.version_mut() = Version::HTTP_11;
        Ok(response)
    }

    async fn open_socket(
        &self,
        mut head: Parts,
        client: OnUpgrade,
        terminal: Option<User>,
    ) -> Result<Response<Body>, Refusal> {
        let headers = &mut head.headers;
        headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
        headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
        headers.remove(CONTENT_LENGTH);
        headers.remove(TRANSFER_ENCODING);
        let mut response = self.forward(head, upstream::body("")).await?;
        if response.status() == StatusCode::SWITCHING_PROTOCOLS {
            let server = hyper::upgrade::on(&mut response);
            tokio::spawn(sockets::relay(client, server, terminal));
        }
        Ok(response.map(upstream::streamed))
    }
}

/// Makes this the only request of its connection, with the target that was checked.
fn prepare(head: &mut Parts, client: IpAddr) -> Result<(), Refusal> {
    if let Some(target) = head.uri.path_and_query() {
        head.uri = Uri::from(target.clone());
    }
    for name in NOT_FORWARDED {
        head.headers.remove(name);
    }
    let headers = &mut head.headers;
    headers.insert(CONNECTION, HeaderValue::from_static("close"));
    let client = HeaderValue::try_from(client.to_string()).map_err(Refusal::failed)?;
    headers.append("x-forwarded-for", client);
    Ok(())
}
