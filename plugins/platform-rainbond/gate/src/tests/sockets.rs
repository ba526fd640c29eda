//! The terminal, and live logs.

use futures::{SinkExt as _, StreamExt as _};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::Role;

use super::console::{PORT, Site, request};

type Socket = WebSocketStream<TokioIo<Upgraded>>;

/// `Err`: the status of the refusal.
async fn open(site: &Site, user: &str, route: &str) -> Result<Socket, u16> {
    let request = request(user, &format!("GET {PORT}/{route}"))
        .header("connection", "Upgrade")
        .header("upgrade", "websocket");
    let response = site.send(request, "").await;
    if response.status() != 101 {
        return Err(response.status().as_u16());
    }
    let stream = TokioIo::new(hyper::upgrade::on(response).await.unwrap());
    Ok(WebSocketStream::from_raw_socket(stream, Role::Client, None).await)
}

async fn answer(socket: &mut Socket, text: &str) -> String {
    socket.send(Message::text(text)).await.unwrap();
    socket.next().await.unwrap().unwrap().to_string()
}

#[tokio::test]
async fn a_terminal_opens_in_a_namespace_of_the_user() {
    let site = Site::of_console();
    for (user, id, namespace, used) in [
        ("ann", "0a1b", "shop", "shop"),
        ("ann", "shop", "", "shop"),
        ("admin", "", "kube-system", "kube-system"),
    ] {
        let mut socket = open(&site, user, "docker_console").await.unwrap();
        let mut start = json!({ "T_id": id, "C_id": "pod", "Md5": "0", "namespace": namespace });
        let received = answer(&mut socket, &start.to_string()).await;
        start["namespace"] = used.into();
        assert_eq!(serde_json::from_str::<Value>(&received).unwrap(), start);
        assert_eq!(answer(&mut socket, "1ls\n").await, "1ls\n");
    }
}

#[tokio::test]
async fn another_or_a_second_namespace_closes_the_terminal() {
    let site = Site::of_console();
    for (start, says) in [
        (
            r#"{"namespace":"blog","T_id":"shop"}"#,
            "none of your teams",
        ),
        (r#"{"T_id":"blog"}"#, "none of your teams"),
        (
            r#"{"namespace":"shop","namespace":"blog"}"#,
            "one namespace",
        ),
        (
            r#"{"namespace":"shop","Namespace":"blog"}"#,
            "one namespace",
        ),
        (
            r#"{"namespace":"shop","nameſpace":"blog"}"#,
            "one namespace",
        ),
        (r#"{"namespace":"shop"} {}"#, "one namespace"),
        (r#"{"C_id":"pod"}"#, "one namespace"),
    ] {
        let mut socket = open(&site, "ann", "docker_console").await.unwrap();
        let refusal = answer(&mut socket, start).await;
        assert!(refusal.contains(says), "{start}: {refusal}");
        assert!(socket.next().await.unwrap().unwrap().is_close());
    }
    assert_eq!(site.server.state().messages, [""; 0]);
}

#[tokio::test]
async fn only_members_open_sockets_and_only_on_their_routes() {
    let site = Site::of_console();
    for route in ["docker_console", "event_log", "services/0a1b/pubsub"] {
        assert_eq!(open(&site, "", route).await.err(), Some(401));
        assert_eq!(open(&site, "new", route).await.err(), Some(403));
    }
    assert_eq!(open(&site, "ann", "docker_log").await.err(), Some(403));
    assert_eq!(open(&site, "ann", "app/upload/0a1b").await.err(), Some(200));
    let mut socket = open(&site, "ann", "event_log").await.unwrap();
    assert_eq!(answer(&mut socket, "event_id=1").await, "event_id=1");
}

#[tokio::test(start_paused = true)]
async fn a_silent_terminal_is_closed() {
    let site = Site::of_console();
    let mut socket = open(&site, "ann", "docker_console").await.unwrap();
    assert!(socket.next().await.unwrap().is_err());
}
