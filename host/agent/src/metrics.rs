//! Serves metrics for Prometheus, and the health of a gateway.

use std::convert::Infallible;
use std::fmt::{Display, Write as _};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use anyhow::{Context, Result};
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;

/// The first byte of a request of a backup. No request of HTTP begins with it.
pub const EXPORT_BYTE: u8 = 0;
/// Time limit of a connection.
const CONNECTION: Duration = Duration::from_secs(5);

/// Metrics in the text format of Prometheus.
#[derive(Default)]
pub struct Page(pub String);

impl Page {
    /// Adds a gauge. Each sample has its labels as text, such as `node="k1"`, and its value.
    pub fn gauge<V: Display>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (String, V)>,
    ) {
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} gauge");
        for (labels, value) in samples {
            let _ = writeln!(self.0, "{name}{{{labels}}} {value}");
        }
    }
}

/// Answers `/metrics` and `/healthz`, at the node's own address and at 127.0.0.1. The error of `health` is its reason.
/// `export` gets the requests of backups.
pub async fn serve(
    own: IpAddr,
    port: u16,
    metrics: impl Fn() -> Page + Copy + Send + Sync + 'static,
    health: impl Fn() -> Result<(), &'static str> + Copy + Send + Sync + 'static,
    export: impl Fn(std::net::TcpStream) + Copy + Send + 'static,
) -> Result<Infallible> {
    // At boot, the node may not have its address yet.
    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await;
    let listener = listener.with_context(|| format!("cannot listen on port {port}"))?;
    let respond = move |path: &str| match (path, health()) {
        ("/metrics", _) => (StatusCode::OK, metrics().0),
        ("/healthz", Ok(())) => (StatusCode::OK, "ok\n".into()),
        ("/healthz", Err(why)) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")),
        _ => (StatusCode::NOT_FOUND, "try /metrics\n".into()),
    };
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        let local = stream.local_addr().map(|local| local.ip());
        if !local.is_ok_and(|local| local == own || local.is_loopback()) {
            continue;
        }
        let service = service_fn(move |request| {
            let (status, body) = respond(request.uri().path());
            let response = Response::builder()
                .status(status)
                .header("content-type", "text/plain; version=0.0.4");
            std::future::ready(response.body(Full::new(Bytes::from(body))))
        });
        let answer = async move {
            let mut first = [0];
            if stream.peek(&mut first).await? == 1 && first == [EXPORT_BYTE] {
                let stream = stream.into_std()?;
                stream.set_nonblocking(false)?;
                // Its request must follow at once, or anybody could keep threads busy.
                stream.set_read_timeout(Some(Duration::from_millis(100)))?;
                std::thread::Builder::new().spawn(move || export(stream))?;
                return anyhow::Ok(());
            }
            let mut server = http1::Builder::new();
            server.keep_alive(false);
            Ok(server
                .serve_connection(TokioIo::new(stream), service)
                .await?)
        };
        tokio::spawn(tokio::time::timeout(CONNECTION, answer));
    }
}
