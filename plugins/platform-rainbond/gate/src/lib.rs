//! The gate: a proxy that lets nobody into Rainbond without a login. README.md describes it.

mod files;
mod gate;
mod login;
mod refusal;
mod routes;
mod sockets;
mod teams;
#[cfg(test)]
mod tests;
mod upstream;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tokio::net::TcpListener;

use crate::gate::Gate;

/// The agent's binary is the gate if it has this name.
pub const NAME: &str = "arcus-rainbond-gate";
const USAGE: &str = "usage: arcus-rainbond-gate LISTEN CONSOLE [API], each as ADDRESS:PORT";

#[tokio::main(flavor = "current_thread")]
pub async fn main() -> ExitCode {
    let Err(error) = run().await;
    eprintln!("error: {error:#}");
    ExitCode::FAILURE
}

async fn run() -> Result<Infallible> {
    let addresses: Result<Vec<SocketAddr>, _> =
        std::env::args().skip(1).map(|it| it.parse()).collect();
    let (own, gate) = match addresses.context(USAGE)?[..] {
        [own, console] => (own, Gate::new(console, None)),
        [own, console, api] => (own, Gate::new(console, Some(api))),
        _ => bail!(USAGE),
    };
    let gate = Arc::new(gate);
    let listener = TcpListener::bind(own).await;
    let listener = listener.with_context(|| format!("cannot listen on {own}"))?;
    loop {
        let Ok((stream, client)) = listener.accept().await else {
            // All file descriptors are in use.
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        // A terminal sends single keys.
        let _ = stream.set_nodelay(true);
        tokio::spawn(gate.clone().serve(stream, client.ip()));
    }
}
