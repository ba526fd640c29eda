//! Downloads, uploads and new folders.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::console::{PORT, Site, request};
use crate::files::MAX_UPLOAD_BYTES;
use crate::upstream::Upstream as _;

const MULTIPART: &str = "multipart/form-data; boundary=b";
const PAIRS: &str = "application/x-www-form-urlencoded";

/// As the web pages send a folder: the files come first.
fn form(file: &str, namespaces: &[&str]) -> String {
    let part = |name: &str, value: &str| {
        format!("--b\r\nContent-Disposition: form-data; name={name}\r\n\r\n{value}\r\n")
    };
    let fields = namespaces.iter().map(|it| part("\"namespace\"", it));
    part("\"files\"; filename=\"a\"", file) + &String::from_iter(fields) + "--b--\r\n"
}

async fn upload(site: &Site, user: &str, query: &str, kind: &str, body: String) -> u16 {
    let line = format!("POST {PORT}/v2/file-operate/upload{query}");
    let request = request(user, &line).header("content-type", kind);
    site.status(request, body).await
}

#[tokio::test]
async fn a_download_needs_one_namespace_of_the_user() {
    let site = Site::of_console();
    for (user, query, status) in [
        ("ann", "namespace=shop", 200),
        ("ann", "namespace=shop&namespace=%73hop", 200),
        ("admin", "namespace=rbd-system", 200),
        ("", "namespace=shop", 401),
        ("bob", "namespace=shop", 403),
        ("ann", "namespace=t1", 403),
        ("ann", "namespace=rbd-system", 403),
        ("ann", "namespace=shop&n%61mespace=blog", 400),
        ("admin", "namespace=blog&namespace=shop", 400),
        ("ann", "namespace=", 400),
        ("ann", "path=/", 400),
    ] {
        let line = format!("GET {PORT}/v2/file-operate/download/%E6%96%87%20a?{query}");
        let found = site.status(request(user, &line), "").await;
        assert_eq!(found, status, "{user} {query}");
    }
}

#[tokio::test]
async fn an_upload_arrives_whole_with_its_namespace_first_in_the_query() {
    let (site, body) = (Site::of_console(), form(&"x".repeat(3 << 20), &["shop"]));
    let status = upload(&site, "ann", "?path=/a", MULTIPART, body.clone()).await;
    assert_eq!(status, 200);
    let (head, received) = site.server.state().received.remove(0);
    assert_eq!(head.uri.query(), Some("namespace=shop&path=/a"));
    assert_eq!(head.headers["content-length"], body.len().to_string());
    assert!(received == body);
}

#[tokio::test]
async fn an_upload_with_another_or_a_second_namespace_never_arrives() {
    let site = Site::of_console();
    let own = "?namespace=shop";
    for (query, kind, body, status) in [
        (own, MULTIPART, form("a", &[]), 200),
        ("", PAIRS, "namespace=shop".into(), 200),
        ("", MULTIPART, form("a", &["blog"]), 403),
        ("", PAIRS, "namespace=blog".into(), 403),
        ("", MULTIPART, form("a", &["shop", "blog"]), 400),
        ("", MULTIPART, form("a", &[]), 400),
        (own, MULTIPART, form("a", &["blog"]), 400),
        (own, PAIRS, "namespace=blog".into(), 400),
        (own, MULTIPART, "namespace=blog".into(), 400),
        (own, PAIRS, "a&".repeat(1 << 16) + "namespace=blog", 413),
    ] {
        let start = format!("{query} {body:.200}");
        let found = upload(&site, "ann", query, kind, body).await;
        assert_eq!(found, status, "{start}");
    }
}

#[tokio::test]
async fn the_api_gets_only_the_type_that_the_gate_has_read() {
    let site = Site::of_pods();
    let request = request("ann", "POST /v2/file-operate/mkdir")
        .header("content-type", MULTIPART)
        .header("content-type", PAIRS);
    let body = form("&namespace=blog&", &["shop"]);
    assert_eq!(site.status(request, body).await, 200);
    let (head, _) = site.server.state().received.remove(0);
    let types = Vec::from_iter(head.headers.get_all("content-type"));
    assert_eq!(types, [MULTIPART]);
}

#[tokio::test]
async fn an_upload_past_the_limit_is_refused_before_its_first_byte() {
    let mut stream = Site::of_console().connect().await.unwrap();
    let head = format!(
        "POST {PORT}/v2/file-operate/upload HTTP/1.1\r\nCookie: token=ann\r\n\
         Content-Type: {MULTIPART}\r\nContent-Length: {}\r\n\r\n",
        MAX_UPLOAD_BYTES + 1
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    let mut status = [0; 12];
    stream.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 413");
}
