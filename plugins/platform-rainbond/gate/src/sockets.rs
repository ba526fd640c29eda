//! Relays WebSockets message by message. A tunnel of bytes could carry further requests past the gate.

use std::time::Duration;

use futures::{SinkExt as _, Stream, StreamExt as _, TryStreamExt as _, future};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::login::User;
use crate::refusal::Refusal;

/// Time limit of a terminal's first message.
const FIRST_MESSAGE: Duration = Duration::from_secs(30);
const MAX_MESSAGE_BYTES: usize = 4 << 20;

type Socket = WebSocketStream<TokioIo<Upgraded>>;

/// The first message of a terminal, which names the pod.
#[derive(Deserialize, Serialize)]
struct Start {
    namespace: Option<String>,
    /// The API takes this as the namespace if the other is empty.
    #[serde(rename = "T_id")]
    team_id: Option<String>,
    #[serde(flatten)]
    others: Map<String, Value>,
}

/// Runs until one side closes. `terminal`: the user, if the first message must name one of their namespaces.
pub async fn relay(client: OnUpgrade, server: OnUpgrade, terminal: Option<User>) -> Option<()> {
    let mut client = open(client, Role::Server).await?;
    let mut server = open(server, Role::Client).await?;
    if let Some(user) = terminal {
        let first = tokio::time::timeout(FIRST_MESSAGE, data(&mut client).try_next()).await;
        match checked(&first.ok()?.ok()??.into_data(), &user) {
            Ok(start) => server.send(Message::text(start)).await.ok()?,
            Err(refusal) => {
                let (_, why, _) = refusal.describe();
                client.send(Message::text(why)).await.ok()?;
                return client.close(None).await.ok();
            }
        }
    }
    let ((to_client, from_client), (to_server, from_server)) = (client.split(), server.split());
    let up = data(from_client).forward(to_server);
    let down = data(from_server).forward(to_client);
    tokio::select! {
        ended = up => ended.ok(),
        ended = down => ended.ok(),
    }
}

async fn open(upgrade: OnUpgrade, role: Role) -> Option<Socket> {
    let limit = Some(MAX_MESSAGE_BYTES);
    let config = WebSocketConfig::default().read_buffer_size(8192);
    let config = config.max_message_size(limit).max_frame_size(limit);
    let stream = TokioIo::new(upgrade.await.ok()?);
    Some(WebSocketStream::from_raw_socket(stream, role, Some(config)).await)
}

/// Without pongs: the library has answered each ping. The pings go on, so that idle connections stay open.
fn data<S>(socket: S) -> impl Stream<Item = Result<Message, Error>> + Unpin
where
    S: Stream<Item = Result<Message, Error>> + Unpin,
{
    socket.try_filter(|message| future::ready(!message.is_pong()))
}

/// Writes the message anew, so that the API reads the namespace that was checked.
fn checked(message: &[u8], user: &User) -> Result<String, Refusal> {
    let unclear = Refusal::Unclear("the first message must name one namespace");
    let mut start: Start = serde_json::from_slice(message).map_err(|_| unclear.clone())?;
    // Go ignores the case of keys, and takes some letters outside ASCII for `s` and `k`.
    let is_twin = |key: &String| !key.is_ascii() || key.eq_ignore_ascii_case("namespace");
    let names = [&start.namespace, &start.team_id].into_iter().flatten();
    let namespace = names.into_iter().find(|it| !it.is_empty()).cloned();
    let namespace = namespace.filter(|_| !start.others.keys().any(is_twin));
    let namespace = namespace.ok_or(unclear)?;
    if !user.has_namespace(&namespace) {
        return Err(Refusal::OtherTeam);
    }
    start.namespace = Some(namespace);
    serde_json::to_string(&start).map_err(Refusal::failed)
}
