//! Sends requests to the console or the API.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

const CONNECT: Duration = Duration::from_secs(5);

pub type Body = UnsyncBoxBody<Bytes, io::Error>;

pub fn body(bytes: impl Into<Bytes>) -> Body {
    let full = Full::new(bytes.into());
    full.map_err(|never| match never {}).boxed_unsync()
}

pub fn streamed(incoming: Incoming) -> Body {
    incoming.map_err(io::Error::other).boxed_unsync()
}

/// A server: its address, or a simulation in tests.
pub trait Upstream: Send + Sync + 'static {
    type Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static;

    fn connect(&self) -> impl Future<Output = io::Result<Self::Stream>> + Send;
}

impl Upstream for SocketAddr {
    type Stream = TcpStream;

    async fn connect(&self) -> io::Result<TcpStream> {
        let stream = tokio::time::timeout(CONNECT, TcpStream::connect(self)).await??;
        stream.set_nodelay(true)?;
        Ok(stream)
    }
}

/// Each request has a connection of its own. So no answer can reach another user, whatever the server reads into a request.
pub async fn send(to: &impl Upstream, request: Request<Body>) -> io::Result<Response<Incoming>> {
    let stream = TokioIo::new(to.connect().await?);
    let mut client = http1::Builder::new();
    let handshake = client.title_case_headers(true).handshake(stream);
    let (mut sender, connection) = handshake.await.map_err(io::Error::other)?;
    tokio::spawn(connection.with_upgrades());
    sender.send_request(request).await.map_err(io::Error::other)
}
