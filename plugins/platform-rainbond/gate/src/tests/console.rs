//! Simulates the console. It answers everybody, as the unprotected routes of the real one do.

use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};

use futures::{SinkExt as _, StreamExt as _};
use http_body_util::BodyExt as _;
use hyper::body::{Bytes, Incoming};
use hyper::http::request::{Builder, Parts};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use serde_json::json;
use tokio::io::DuplexStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::Role;

use crate::gate::Gate;
use crate::upstream::{self, Body, Upstream};

/// The way through the console to the API's port for browsers.
pub const PORT: &str = "/console/regions/rainbond/websocket";
const PIPE_BYTES: usize = 1 << 16;

#[derive(Clone, Copy, Default, PartialEq)]
pub enum Health {
    #[default]
    Works,
    Down,
    Hangs,
    Answers(u16, &'static str),
}

#[derive(Default)]
pub struct State {
    pub health: Health,
    /// It has no user yet.
    pub is_new: bool,
    /// How often the gate has asked for a user.
    pub questions: usize,
    /// All other requests.
    pub received: Vec<(Parts, Bytes)>,
    pub messages: Vec<String>,
}

#[derive(Clone, Default)]
pub struct Console(Arc<Mutex<State>>);

impl Console {
    pub fn state(&self) -> std::sync::MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    async fn answer(self, mut request: Request<Incoming>) -> Response<Body> {
        let (status, text) = match request.uri().path() {
            "/console/users/details" | "/openapi/v1/currentuser" => self.user(&request).await,
            "/console/config/info" if request.headers().contains_key("host") => {
                let setting = json!({ "is_user_register": { "value": !self.state().is_new } });
                (200, json!({ "data": { "bean": setting } }).to_string())
            }
            _ => {
                // Like the real one, it makes a WebSocket of any route.
                let is_socket = request.headers().contains_key("upgrade");
                if is_socket {
                    tokio::spawn(self.clone().echo(hyper::upgrade::on(&mut request)));
                }
                let (head, body) = request.into_parts();
                let body = body.collect().await.unwrap().to_bytes();
                self.state().received.push((head, body));
                (if is_socket { 101 } else { 200 }, String::new())
            }
        };
        let response = Response::builder().status(status);
        response.body(upstream::body(text)).unwrap()
    }

    async fn user(&self, request: &Request<Incoming>) -> (u16, String) {
        self.state().questions += 1;
        let health = self.state().health;
        match health {
            Health::Hangs => return std::future::pending().await,
            Health::Answers(status, text) => return (status, text.into()),
            Health::Works | Health::Down => {}
        }
        let header = |name| Some(request.headers().get(name)?.to_str().unwrap());
        if request.uri().path().starts_with("/openapi") {
            return match header("authorization") {
                Some("a-key") => (200, json!({ "bean": { "user_id": 2 } }).to_string()),
                _ => (401, String::new()),
            };
        }
        let token = header("authorization").and_then(|it| it.strip_prefix("GRJWT "));
        let team = |name, namespace| json!({ "team_name": name, "namespace": namespace });
        let teams = match token.or(header("cookie").and_then(|it| it.strip_prefix("token="))) {
            Some("admin" | "new") => vec![],
            Some("ann") => vec![team("t1", "shop"), team("t3", "rbd-system")],
            Some("bob") => vec![team("t2", "blog")],
            _ => return (401, String::new()),
        };
        let user = json!({ "is_enterprise_admin": token == Some("admin"), "teams": teams });
        (200, json!({ "data": { "bean": user } }).to_string())
    }

    async fn echo(self, upgrade: hyper::upgrade::OnUpgrade) {
        let stream = TokioIo::new(upgrade.await.unwrap());
        let mut socket = WebSocketStream::from_raw_socket(stream, Role::Server, None).await;
        while let Some(Ok(message)) = socket.next().await {
            if message.is_text() {
                self.state().messages.push(message.to_string());
                socket.send(message).await.unwrap();
            }
        }
    }
}

impl Upstream for Console {
    type Stream = DuplexStream;

    async fn connect(&self) -> io::Result<DuplexStream> {
        if self.state().health == Health::Down {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        let ((near, far), console) = (tokio::io::duplex(PIPE_BYTES), self.clone());
        let service = service_fn(move |request| {
            let answer = console.clone().answer(request);
            async { Ok::<_, Infallible>(answer.await) }
        });
        let connection = http1::Builder::new().serve_connection(TokioIo::new(far), service);
        tokio::spawn(connection.with_upgrades());
        Ok(near)
    }
}

/// A gate, and the server behind it.
pub struct Site {
    gate: Arc<Gate<Console>>,
    pub server: Console,
}

impl Site {
    pub fn of_console() -> Self {
        let server = Console::default();
        let gate = Arc::new(Gate::new(server.clone(), None));
        Self { gate, server }
    }

    pub fn of_pods() -> Self {
        let server = Console::default();
        let gate = Arc::new(Gate::new(Console::default(), Some(server.clone())));
        Self { gate, server }
    }

    pub async fn send(&self, request: Builder, body: impl Into<Bytes>) -> Response<Incoming> {
        let request = request.body(upstream::body(body)).unwrap();
        upstream::send(self, request).await.unwrap()
    }

    /// The status of the answer. The server has received the request exactly if that is 200.
    pub async fn status(&self, request: Builder, body: impl Into<Bytes>) -> u16 {
        let before = self.server.state().received.len();
        let status = self.send(request, body).await.status().as_u16();
        let received = self.server.state().received.len() - before;
        assert_eq!(received, usize::from(status == 200), "{status}");
        status
    }
}

impl Upstream for Site {
    type Stream = DuplexStream;

    async fn connect(&self) -> io::Result<DuplexStream> {
        let (near, far) = tokio::io::duplex(PIPE_BYTES);
        let client = Ipv4Addr::new(192, 0, 2, 7).into();
        tokio::spawn(self.gate.clone().serve(far, client));
        Ok(near)
    }
}

/// `line`: the method and the target. An empty `user` has no login.
pub fn request(user: &str, line: &str) -> Builder {
    let (method, target) = line.split_once(' ').unwrap();
    let request = Request::builder().method(method).uri(target);
    match user {
        "" => request,
        _ => request.header("authorization", format!("GRJWT {user}")),
    }
}
