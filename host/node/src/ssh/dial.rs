//! Opens the byte stream to an SSH server: TCP, or a `ProxyCommand`.
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::{TcpStream, lookup_host};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// How long the resolver may take. Its own limit is 5 s for each name server and attempt.
const LOOKUP_WITHIN: Duration = Duration::from_secs(30);
/// The next address is tried after that time, even if the one before has not failed yet (RFC 8305).
const STAGGER: Duration = Duration::from_millis(250);
/// What is kept of the text before the handshake, and of the messages of a `ProxyCommand`.
const MOST_TEXT: usize = 512;

/// Why there is no TCP connection.
#[derive(Debug, PartialEq, Eq)]
pub enum DialError {
    /// Every address refused it.
    Refused,
    /// One sentence.
    Failed(String),
}

/// Connects to the first address of a host that answers. Each address has the whole time limit.
pub async fn tcp(host: &str, port: u16, within: Duration) -> Result<TcpStream, DialError> {
    let addresses = match timeout(LOOKUP_WITHIN, lookup_host((host, port))).await {
        Ok(Ok(addresses)) => addresses.collect(),
        Ok(Err(error)) => return Err(DialError::Failed(plain(&error))),
        Err(_) => {
            let seconds = LOOKUP_WITHIN.as_secs();
            return Err(DialError::Failed(format!(
                "no name server answered within {seconds} s"
            )));
        }
    };
    first_of(addresses, within).await
}

async fn first_of(addresses: Vec<SocketAddr>, within: Duration) -> Result<TcpStream, DialError> {
    let only = addresses.len() == 1;
    let mut waiting = addresses.into_iter();
    let mut attempts = JoinSet::new();
    let (mut reasons, mut all_refused) = (Vec::new(), true);
    loop {
        if let Some(address) = waiting.next() {
            attempts.spawn(
                async move { (address, timeout(within, TcpStream::connect(address)).await) },
            );
        }
        let pause = if waiting.len() > 0 {
            STAGGER
        } else {
            within * 2
        };
        let (address, reason) = match timeout(pause, attempts.join_next()).await {
            Ok(Some(Ok((_, Ok(Ok(stream)))))) => return Ok(stream),
            Ok(Some(Ok((address, Ok(Err(error)))))) => {
                all_refused &= error.kind() == io::ErrorKind::ConnectionRefused;
                (address, plain(&error))
            }
            Ok(Some(Ok((address, Err(_))))) => {
                all_refused = false;
                (
                    address,
                    format!("no answer within {} s", within.as_secs_f32().ceil()),
                )
            }
            Ok(None) => break,
            Ok(Some(Err(_))) | Err(_) => continue,
        };
        reasons.push(if only {
            reason
        } else {
            format!("{}: {reason}", address.ip())
        });
    }
    Err(if all_refused && !reasons.is_empty() {
        DialError::Refused
    } else if reasons.is_empty() {
        DialError::Failed("the name has no address".into())
    } else {
        DialError::Failed(reasons.join("; "))
    })
}

/// Without "(os error 113)".
fn plain(error: &io::Error) -> String {
    let text = error.to_string();
    text.split(" (os error")
        .next()
        .unwrap_or_default()
        .to_owned()
}

/// A process whose stdin and stdout are the connection. It ends with the connection.
pub struct Proxy {
    stdin: ChildStdin,
    stdout: ChildStdout,
    _process: Child,
}

/// Text that another side printed, for an error message.
#[derive(Clone, Default)]
pub struct Transcript(Arc<Mutex<Vec<u8>>>);

impl Transcript {
    fn push(&self, bytes: &[u8]) {
        if let Ok(mut text) = self.0.lock() {
            let room = MOST_TEXT.saturating_sub(text.len());
            text.extend_from_slice(&bytes[..bytes.len().min(room)]);
        }
    }

    /// The first lines, up to the identification of an SSH server.
    pub fn text(&self) -> Option<String> {
        let text = self.0.lock().ok()?;
        let text = String::from_utf8_lossy(&text);
        let lines: Vec<&str> = text
            .lines()
            .map(str::trim)
            .take_while(|line| !line.starts_with("SSH-"))
            .filter(|line| !line.is_empty())
            .take(3)
            .collect();
        (!lines.is_empty()).then(|| lines.join("; "))
    }
}

/// Starts a `ProxyCommand`. Its messages go into the transcript.
pub fn proxy(command: &str, messages: Transcript) -> io::Result<Proxy> {
    // Ctrl-C on the terminal must not end the connection: Arcus finishes the running step first.
    let mut process = Command::new("/bin/sh")
        .args(["-c", &format!("trap '' INT; exec {command}")])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    let missing = || io::Error::other("a process without pipes");
    let stdin = process.stdin.take().ok_or_else(missing)?;
    let stdout = process.stdout.take().ok_or_else(missing)?;
    let mut stderr = process.stderr.take().ok_or_else(missing)?;
    tokio::spawn(async move {
        let mut bytes = [0; 512];
        while let Ok(read @ 1..) = stderr.read(&mut bytes).await {
            messages.push(&bytes[..read]);
        }
    });
    Ok(Proxy {
        stdin,
        stdout,
        _process: process,
    })
}

impl AsyncRead for Proxy {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stdout).poll_read(context, buffer)
    }
}

impl AsyncWrite for Proxy {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stdin).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stdin).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stdin).poll_shutdown(context)
    }
}

/// A stream whose first bytes are kept: a server that refuses a connection can say why before the handshake.
pub struct Greeted<S> {
    stream: S,
    greeting: Transcript,
}

impl<S> Greeted<S> {
    pub fn new(stream: S, greeting: Transcript) -> Self {
        Self { stream, greeting }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Greeted<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let result = Pin::new(&mut self.stream).poll_read(context, buffer);
        self.greeting.push(&buffer.filled()[before..]);
        result
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Greeted<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_dead_address_does_not_use_up_the_time_of_a_good_one() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let good = listener.local_addr().unwrap();
        // While the queue of a listener is full, the kernel does not answer further attempts.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let full = socket.listen(0).unwrap();
        let dead = full.local_addr().unwrap();
        let _queued = TcpStream::connect(dead).await.unwrap();
        let dial = first_of(vec![dead, dead, good], Duration::from_secs(3600));
        let stream = timeout(Duration::from_secs(60), dial).await.unwrap();
        assert_eq!(stream.unwrap().peer_addr().unwrap(), good);
    }

    #[tokio::test]
    async fn each_address_is_reported() {
        // It does not listen, but keeps other tests from getting its port.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let closed = socket.local_addr().unwrap();
        let within = Duration::from_secs(60);
        assert_eq!(
            first_of(vec![closed, closed], within).await.unwrap_err(),
            DialError::Refused
        );
        let DialError::Failed(reason) =
            first_of(vec![closed, "255.255.255.255:22".parse().unwrap()], within)
                .await
                .unwrap_err()
        else {
            panic!()
        };
        assert!(
            reason.contains("127.0.0.1: ") && reason.contains("255.255.255.255: "),
            "{reason}"
        );
    }
}
