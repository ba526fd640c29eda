//! Finds the namespace of a download, an upload or a new folder.

use std::io;

use futures::TryStreamExt as _;
use http_body_util::{BodyExt as _, LengthLimitError, Limited, StreamBody};
use hyper::body::{Body as _, Bytes, Frame};
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, TRANSFER_ENCODING};
use hyper::http::request::Parts;
use multer::{Constraints, Multipart, SizeLimit};
use tokio::fs::File;
use tokio::io::{AsyncSeekExt as _, AsyncWriteExt as _};
use tokio_util::io::ReaderStream;

use crate::refusal::Refusal;
use crate::upstream::{self, Body};

const FIELD: &str = "namespace";
/// An upload waits on the node's disk, because the web pages send the namespace after the files.
pub const MAX_UPLOAD_BYTES: u64 = 4 << 30;
/// Limit of a form without files.
const MAX_FORM_BYTES: usize = 64 << 10;
const CHUNK_BYTES: usize = 256 << 10;
const DAMAGED: Refusal = Refusal::Unclear("the form is damaged");

/// Returns the request's only namespace, and its body. The query then begins with the namespace: the API takes the
/// first value, and prefers the query to a multipart form. So it does not matter how the API reads that form.
pub async fn namespace(head: &mut Parts, body: Body) -> Result<(String, Body), Refusal> {
    let query = head.uri.query().unwrap_or_default().to_owned();
    let (mut values, length, body) = read_form(head, body).await?;
    values.extend(in_pairs(query.as_bytes()));
    values.dedup();
    let namespace = match <[String; 1]>::try_from(values) {
        Ok([only]) if !only.is_empty() => only,
        _ => return Err(Refusal::Unclear("the request must name one namespace")),
    };
    let first = form_urlencoded::Serializer::new(String::new())
        .append_pair(FIELD, &namespace)
        .finish();
    let target = format!("{}?{first}&{query}", head.uri.path());
    head.uri = target.parse().map_err(Refusal::failed)?;
    head.headers.remove(TRANSFER_ENCODING);
    head.headers.insert(CONTENT_LENGTH, length.into());
    Ok((namespace, body))
}

/// The namespaces in the body, its length, and the body again.
async fn read_form(head: &mut Parts, body: Body) -> Result<(Vec<String>, u64, Body), Refusal> {
    // Of several such headers, only the one that counts here goes on.
    let kind = head.headers.remove(CONTENT_TYPE);
    head.headers
        .extend(kind.clone().map(|it| (CONTENT_TYPE, it)));
    let kind = kind.as_ref().and_then(|it| it.to_str().ok());
    if let Some(boundary) = kind.and_then(|it| multer::parse_boundary(it).ok()) {
        let (mut file, length) = store(body).await?;
        let values = in_parts(&mut file, boundary).await?;
        file.rewind().await.map_err(Refusal::failed)?;
        let chunks = ReaderStream::with_capacity(file, CHUNK_BYTES).map_ok(Frame::data);
        return Ok((values, length, StreamBody::new(chunks).boxed_unsync()));
    }
    let form = read_small(body).await?;
    Ok((in_pairs(&form), form.len() as u64, upstream::body(form)))
}

/// Reads a body without files.
pub async fn read_small(body: Body) -> Result<Bytes, Refusal> {
    let form = Limited::new(body, MAX_FORM_BYTES).collect().await;
    let form = form.map_err(|error| match error.is::<LengthLimitError>() {
        true => Refusal::TooLarge,
        false => DAMAGED,
    })?;
    Ok(form.to_bytes())
}

fn in_pairs(encoded: &[u8]) -> Vec<String> {
    let pairs = form_urlencoded::parse(encoded).filter(|(name, _)| name == FIELD);
    pairs.map(|(_, value)| value.into_owned()).collect()
}

/// Writes the body to a file without a name. Returns it with its length.
async fn store(mut body: Body) -> Result<(File, u64), Refusal> {
    let failed = |error: io::Error| Refusal::Failed(format!("cannot store an upload: {error}"));
    let mut file = File::from_std(tempfile::tempfile().map_err(failed)?);
    let mut length = 0;
    while length + body.size_hint().lower() <= MAX_UPLOAD_BYTES {
        let Some(frame) = body.frame().await else {
            file.flush().await.map_err(failed)?;
            file.rewind().await.map_err(failed)?;
            return Ok((file, length));
        };
        let chunk = frame.map_err(|_| DAMAGED)?.into_data().unwrap_or_default();
        length += chunk.len() as u64;
        file.write_all(&chunk).await.map_err(failed)?;
    }
    Err(Refusal::TooLarge)
}

async fn in_parts(file: &mut File, boundary: String) -> Result<Vec<String>, Refusal> {
    let limit = SizeLimit::new().for_field(FIELD, MAX_FORM_BYTES as u64);
    let chunks = ReaderStream::with_capacity(file, CHUNK_BYTES);
    let mut form =
        Multipart::with_constraints(chunks, boundary, Constraints::new().size_limit(limit));
    let mut values = Vec::new();
    while let Some(field) = form.next_field().await.map_err(|_| DAMAGED)? {
        if field.name() == Some(FIELD) {
            values.push(field.text().await.map_err(|_| DAMAGED)?);
            values.dedup();
        }
    }
    Ok(values)
}
