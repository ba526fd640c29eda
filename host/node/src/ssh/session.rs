//! Shells over a connection, through sudo if the login is not root.
use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use russh::client::Msg;
use russh::{ChannelMsg, ChannelOpenFailure, ChannelReadHalf, ChannelStream, ChannelWriteHalf};
use secrecy::ExposeSecret;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::{Mutex, Notify, Semaphore, mpsc};
use tokio::time::{Instant, timeout, timeout_at};

use super::connect::Handle;
use crate::library::PATH;
use crate::script::nonce;
use crate::shell::{Broken, Drain, Feed, Piece, Shell, Shells, last_line, shell_ended};
use crate::{ConnectError, Endpoint, Prompt, Wanted, frames};

/// OpenSSH allows ten sessions per connection by default (`MaxSessions`).
const SESSIONS: usize = 8;
/// Unread output of one channel. No batch asks for more.
const BUFFER: usize = 160 << 20;
const OPEN_WITHIN: Duration = Duration::from_secs(20);
/// For a login shell with a slow `.bashrc`, and a sudo that asks slow name servers.
const SUDO_WITHIN: Duration = Duration::from_secs(45);
/// After that time without output, an unfinished line is a prompt.
const PROMPT_AFTER: Duration = Duration::from_secs(2);

/// A connection that is logged in.
pub struct Connection {
    handle: Handle,
    sessions: Arc<Semaphore>,
    /// The connection of the jump host must live as long as this one.
    _jump_host: Option<Arc<Connection>>,
}

impl Connection {
    pub fn new(handle: Handle, jump_host: Option<Arc<Connection>>) -> Self {
        Self {
            handle,
            sessions: Arc::new(Semaphore::new(SESSIONS)),
            _jump_host: jump_host,
        }
    }

    pub fn is_lost(&self) -> bool {
        self.handle.is_closed()
    }

    /// A TCP connection from this host to another one.
    pub async fn tunnel(&self, host: &str, port: u16) -> Result<ChannelStream<Msg>, russh::Error> {
        Ok(self
            .handle
            .channel_open_direct_tcpip(host, u32::from(port), "127.0.0.1", 0)
            .await?
            .into_stream())
    }

    /// Runs a command line in the user's login shell.
    async fn exec(self: &Arc<Self>, command: &str) -> Result<Shell, Broken> {
        let lost = |reason: String| Broken {
            code: "node.lost",
            reason,
        };
        let permit = self
            .sessions
            .clone()
            .acquire_owned()
            .await
            .map_err(|_| lost("Arcus is shutting down".into()))?;
        let open = async {
            let mut pause = Duration::from_millis(20);
            let channel = loop {
                match self.handle.channel_open_session().await {
                    // The server frees a session a moment after it closed it, and some servers allow fewer than ten: wait for
                    // one of ours to end.
                    Err(russh::Error::ChannelOpenFailure(
                        ChannelOpenFailure::ConnectFailed | ChannelOpenFailure::ResourceShortage,
                    )) if pause < Duration::from_secs(4) => {
                        tokio::time::sleep(pause).await;
                        pause *= 2;
                    }
                    other => break other?,
                }
            };
            // Without waiting for an answer, the script can follow at once.
            channel.exec(false, command).await?;
            Ok::<_, russh::Error>(channel)
        };
        let channel = match timeout(OPEN_WITHIN, open).await {
            Ok(Ok(channel)) => channel,
            Ok(Err(russh::Error::ChannelOpenFailure(reason))) => {
                return Err(Broken {
                    code: "node.no-shell",
                    reason: format!("the server allows no further session: {reason:?}"),
                });
            }
            Ok(Err(error)) => return Err(lost(format!("the connection is lost: {error}"))),
            Err(_) => {
                return Err(lost(format!(
                    "the server opened no session within {} s",
                    OPEN_WITHIN.as_secs()
                )));
            }
        };
        let (read, write) = channel.split();
        let writer = Box::new(write.make_writer());
        let (pieces, inbox) = mpsc::unbounded_channel();
        let waiting = Arc::new(AtomicUsize::new(0));
        // This task always drains the channel, because a full one stalls all others of the connection. The permit is free
        // when the server has closed the channel, because the server counts sessions too.
        let end = Arc::new(End::default());
        tokio::spawn({
            let (waiting, end) = (waiting.clone(), end.clone());
            async move {
                tokio::select! {
                    () = forward(read, pieces, waiting, &end) => end.closed.notify_one(),
                    () = end.stop.notified() => {}
                }
                drop(permit);
            }
        });
        Ok(Shell {
            feed: Box::new(SshFeed {
                writer,
                channel: Some(write),
                end: end.clone(),
            }),
            drain: Box::new(SshDrain {
                inbox,
                waiting,
                end,
                _connection: self.clone(),
            }),
            early: vec![],
        })
    }
}

async fn forward(
    mut read: ChannelReadHalf,
    pieces: mpsc::UnboundedSender<Piece>,
    waiting: Arc<AtomicUsize>,
    end: &End,
) {
    while let Some(message) = read.wait().await {
        let piece = match message {
            ChannelMsg::Data { data } => Piece::Out(data.to_vec()),
            ChannelMsg::ExtendedData { data, ext: 1 } => Piece::Err(data.to_vec()),
            ChannelMsg::ExitStatus { exit_status } => {
                let _ = end.status.set(format!("status {exit_status}"));
                continue;
            }
            ChannelMsg::ExitSignal { signal_name, .. } => {
                let _ = end.status.set(format!("signal {signal_name:?}"));
                continue;
            }
            ChannelMsg::Close => break,
            _ => continue,
        };
        let size = match &piece {
            Piece::Out(bytes) | Piece::Err(bytes) => bytes.len(),
        };
        if waiting.fetch_add(size, Ordering::Relaxed) > BUFFER || pieces.send(piece).is_err() {
            // Too much output, or no reader: drain the rest, so that the other channels continue.
            while read.wait().await.is_some() {}
            break;
        }
    }
}

/// How a channel ends.
#[derive(Default)]
struct End {
    /// The script sent its last frame, so the server is about to close the channel.
    through: AtomicBool,
    /// How the program on the server ended: `status 1`, `signal KILL`.
    status: OnceLock<String>,
    /// The server closed it.
    closed: Notify,
    /// Stop waiting for the server.
    stop: Notify,
}

struct SshFeed {
    writer: Box<dyn AsyncWrite + Send + Unpin>,
    channel: Option<ChannelWriteHalf<Msg>>,
    end: Arc<End>,
}

impl Drop for SshFeed {
    /// A script that still runs must find its output closed, and stop. But if the server is about to close the channel
    /// itself, we must wait for that: russh forgets a channel that we close, and the server's message, which says that the
    /// permit is free, would be lost.
    fn drop(&mut self) {
        let (Some(channel), Ok(runtime)) =
            (self.channel.take(), tokio::runtime::Handle::try_current())
        else {
            return;
        };
        let end = self.end.clone();
        runtime.spawn(async move {
            let patience = if end.through.load(Ordering::Relaxed) {
                Duration::from_secs(10)
            } else {
                Duration::ZERO
            };
            if timeout(patience, end.closed.notified()).await.is_err() {
                let _ = timeout(Duration::from_secs(5), channel.close()).await;
                tokio::time::sleep(Duration::from_secs(2)).await;
                end.stop.notify_one();
            }
        });
    }
}

#[async_trait]
impl Feed for SshFeed {
    async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.writer.write_all(bytes).await?;
        self.writer.flush().await
    }
}

struct SshDrain {
    inbox: mpsc::UnboundedReceiver<Piece>,
    waiting: Arc<AtomicUsize>,
    end: Arc<End>,
    _connection: Arc<Connection>,
}

#[async_trait]
impl Drain for SshDrain {
    async fn next(&mut self) -> Option<Piece> {
        let piece = self.inbox.recv().await?;
        let (Piece::Out(bytes) | Piece::Err(bytes)) = &piece;
        self.waiting.fetch_sub(bytes.len(), Ordering::Relaxed);
        Some(piece)
    }

    fn through(&mut self) {
        self.end.through.store(true, Ordering::Relaxed);
    }

    fn status(&self) -> Option<String> {
        self.end.status.get().cloned()
    }
}

/// How a user becomes root.
pub struct Sudo {
    node: String,
    user: String,
    prompt: Arc<dyn Prompt>,
    /// It is known to need no password, so the script need not wait.
    free: AtomicBool,
    /// It is known to need a password.
    asks: AtomicBool,
    /// The shell of the first attempt, for the first batch.
    ready: Mutex<Option<Shell>>,
}

impl Sudo {
    pub fn new(endpoint: &Endpoint, prompt: Arc<dyn Prompt>) -> Self {
        Self {
            node: endpoint.name.clone(),
            user: endpoint.user.clone(),
            prompt,
            free: AtomicBool::new(false),
            asks: AtomicBool::new(false),
            ready: Mutex::new(None),
        }
    }
}

/// Shells of one node.
pub struct SshShells {
    connection: Arc<Connection>,
    /// None: the login is root.
    sudo: Option<Sudo>,
}

/// A clean environment. Works in every login shell, also csh and fish.
fn clean(home: &str, user: &str) -> String {
    format!("env -i HOME={home} USER={user} LOGNAME={user} PATH={PATH} LC_ALL=C")
}

/// A command line that becomes root and then runs `sh -s`. It prints `began` when the login shell runs it, and `ready` as
/// root. Only these decide what happened: messages depend on the language of the node.
fn sudo_command(options: &str, began: &str, ready: &str) -> String {
    format!(
        "echo {began}; exec env LC_ALL=C LANGUAGE=C sudo {options} -H -- {} sh -c 'echo {ready}; exec sh -s'",
        clean("/root", "root")
    )
}

/// The random numbers of one attempt to become root.
struct Marks {
    began: String,
    ready: String,
    /// The prompt for the password.
    question: String,
    /// Whether sudo may ask at all.
    may_ask: bool,
}

impl Marks {
    fn new(may_ask: bool) -> Self {
        Self {
            began: nonce(),
            ready: nonce(),
            question: nonce(),
            may_ask,
        }
    }
}

/// Why there is no shell of root.
enum Refusal {
    /// It asks for a password.
    Asked(Box<Shell>),
    /// It ended with these messages.
    Ended {
        status: String,
        messages: String,
    },
    Broken(Broken),
}

impl SshShells {
    pub fn new(connection: Arc<Connection>, sudo: Option<Sudo>) -> Self {
        Self { connection, sudo }
    }

    /// Becomes root once, so that connecting fails for a user who may not. The first batch uses the shell.
    pub async fn try_sudo(&self, endpoint: &Endpoint) -> Result<(), ConnectError> {
        let Some(sudo) = &self.sudo else {
            return Ok(());
        };
        let shell = self.open().await.map_err(|broken| match broken.code {
            "node.lost" | "node.timeout" => ConnectError::Login {
                node: endpoint.name.clone(),
                target: endpoint.to_string(),
                reason: broken.reason,
            },
            code => ConnectError::Sudo {
                node: endpoint.name.clone(),
                user: endpoint.user.clone(),
                code,
                reason: broken.reason,
            },
        })?;
        *sudo.ready.lock().await = Some(shell);
        Ok(())
    }

    async fn root(&self, sudo: &Sudo) -> Result<Shell, Broken> {
        let user = &sudo.user;
        let mut without_password = None;
        if !sudo.asks.load(Ordering::Relaxed) {
            let marks = Marks::new(false);
            let command = sudo_command("-n", &marks.began, &marks.ready);
            let shell = self.connection.exec(&command).await?;
            if sudo.free.load(Ordering::Relaxed) {
                // The parser skips the two lines before the first frame.
                return Ok(shell);
            }
            match await_ready(shell, &marks, user, false).await {
                Ok(shell) => {
                    sudo.free.store(true, Ordering::Relaxed);
                    return Ok(shell);
                }
                Err(Refusal::Broken(broken)) => return Err(broken),
                Err(Refusal::Ended { status, messages }) if status == "status 127" => {
                    return Err(no_sudo(format!(
                        "{user} is not root, and there is no sudo on this node: {messages}"
                    )));
                }
                Err(Refusal::Ended { messages, .. }) => without_password = Some(messages),
                Err(Refusal::Asked(_)) => {
                    return Err(no_sudo(format!(
                        "sudo asks {user} a question although it was called with -n"
                    )));
                }
            }
        }
        let wanted = Wanted::Sudo {
            node: sudo.node.clone(),
            user: user.clone(),
        };
        let Some(password) = sudo.prompt.secret(&wanted).await else {
            let messages = without_password.unwrap_or_default();
            return Err(no_sudo(format!(
                "sudo needs the password of {user}, and none was given (sudo says: {messages})"
            )));
        };
        let marks = Marks::new(true);
        let options = format!("-S -k -p '[{}]'", marks.question);
        let command = sudo_command(&options, &marks.began, &marks.ready);
        let shell = self.connection.exec(&command).await?;
        let mut shell = match await_ready(shell, &marks, user, false).await {
            // With NOPASSWD for this command, sudo does not ask, and the password is not sent.
            Ok(shell) => return Ok(shell),
            Err(Refusal::Asked(shell)) => *shell,
            Err(Refusal::Broken(broken)) => return Err(broken),
            Err(Refusal::Ended { messages, .. }) => return Err(not_root(user, &messages)),
        };
        let line = zeroize::Zeroizing::new(format!("{}\n", password.expose_secret()));
        shell
            .feed
            .send(line.as_bytes())
            .await
            .map_err(|error| Broken {
                code: "node.lost",
                reason: format!("the connection is lost: {error}"),
            })?;
        match await_ready(shell, &marks, user, true).await {
            Ok(shell) => {
                sudo.asks.store(true, Ordering::Relaxed);
                Ok(shell)
            }
            Err(Refusal::Broken(broken)) => Err(broken),
            Err(Refusal::Asked(_)) => Err(Broken {
                code: "node.sudo-refused",
                reason: format!("sudo refused the password of {user}"),
            }),
            Err(Refusal::Ended { messages, .. }) => Err(not_root(user, &messages)),
        }
    }
}

/// Waits until root's shell has started, or sudo asks for a password. With `answered`, it has asked before.
async fn await_ready(
    mut shell: Shell,
    marks: &Marks,
    user: &str,
    answered: bool,
) -> Result<Shell, Refusal> {
    let broken = |code, reason| Refusal::Broken(Broken { code, reason });
    let mut began = answered;
    let (mut out, mut err) = (std::mem::take(&mut shell.early), Vec::new());
    let deadline = Instant::now() + SUDO_WITHIN;
    loop {
        // PAM modules can ask in their own words, and then sudo does not use ours.
        let asks = began && marks.may_ask && err.last().is_some_and(|byte| *byte != b'\n');
        let until = if asks {
            deadline.min(Instant::now() + PROMPT_AFTER)
        } else {
            deadline
        };
        let piece = match timeout_at(until, shell.drain.next()).await {
            Ok(piece) => piece,
            Err(_) if asks => {
                shell.early = out;
                return Err(Refusal::Asked(Box::new(shell)));
            }
            Err(_) if began => {
                let seconds = SUDO_WITHIN.as_secs();
                return Err(broken(
                    "node.timeout",
                    format!("sudo did not answer within {seconds} s"),
                ));
            }
            Err(_) => {
                return Err(broken(
                    "node.no-shell",
                    format!(
                        "the login shell of {user} did not run a command within {} s; see its start-up files, such as ~{user}/.bashrc",
                        SUDO_WITHIN.as_secs()
                    ),
                ));
            }
        };
        match piece {
            Some(Piece::Out(bytes)) => {
                out.extend_from_slice(&bytes);
                if !began && frames::find(&out, marks.began.as_bytes()).is_some() {
                    began = true;
                    // That was the login shell.
                    err.clear();
                }
                if let Some(at) = frames::find(&out, marks.ready.as_bytes()) {
                    shell.early = out.split_off(at + marks.ready.len());
                    return Ok(shell);
                }
            }
            Some(Piece::Err(bytes)) => {
                err.extend_from_slice(&bytes);
                if frames::find(&err, marks.question.as_bytes()).is_some() {
                    shell.early = out;
                    return Err(Refusal::Asked(Box::new(shell)));
                }
            }
            None => {
                let Some(status) = shell.drain.status() else {
                    return Err(broken("node.lost", "the connection was lost".into()));
                };
                if !began {
                    let output = if err.is_empty() { &out } else { &err };
                    let (code, reason) = shell_ended(&status, output, &format!("~{user}/.bashrc"));
                    return Err(broken(code, reason));
                }
                return Err(Refusal::Ended {
                    status,
                    messages: last_line(&err).unwrap_or_else(|| "nothing".into()),
                });
            }
        }
        if out.len() + err.len() > 1 << 20 {
            return Err(broken(
                "node.nonsense",
                "the login shell prints without end".into(),
            ));
        }
    }
}

fn no_sudo(reason: String) -> Broken {
    Broken {
        code: "node.no-sudo",
        reason,
    }
}

fn not_root(user: &str, messages: &str) -> Broken {
    no_sudo(format!(
        "{user} may not become root through sudo, which says: {messages}"
    ))
}

#[async_trait]
impl Shells for SshShells {
    async fn open(&self) -> Result<Shell, Broken> {
        match &self.sudo {
            None => {
                self.connection
                    .exec(&format!("exec {} sh -s", clean("\"$HOME\"", "root")))
                    .await
            }
            Some(sudo) => {
                if let Some(shell) = sudo.ready.lock().await.take() {
                    return Ok(shell);
                }
                self.root(sudo).await
            }
        }
    }

    fn is_lost(&self) -> bool {
        self.connection.is_lost()
    }

    async fn close(&self) {
        let goodbye = self
            .connection
            .handle
            .disconnect(russh::Disconnect::ByApplication, "", "");
        let _ = timeout(Duration::from_secs(2), goodbye).await;
    }
}
