//! Connects a `kube::Client` to the fake API, through the faults of the network.

use std::convert::Infallible;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::StreamExt as _;
use http_body_util::{Either, Full, StreamBody};
use hyper::body::{Bytes, Frame};
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use kube::Client;
use serde_json::{Value, json};
use tokio::time::{sleep, sleep_until};

use super::objects::{Answer, Change, Objects, PLURALS, Resource};
use super::scenario::Kind::SlowApi;
use super::world::world;
use crate::state::NAMESPACE;

/// As the real client has it.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Milliseconds of one delay. Two slow ones can exceed the time limit of a request, so its answer is lost.
const FAST: u32 = 20;
const SLOW: u32 = 2500;

type Lines = futures::stream::BoxStream<'static, Result<Frame<Bytes>, Infallible>>;
type Body = Either<Full<Bytes>, StreamBody<Lines>>;

/// A client on this node. When the second value is dropped, its process has ended: the tasks that it has spawned get
/// no more answers.
pub fn client(node: usize) -> (Client, Arc<()>) {
    let process = Arc::new(());
    let weak = Arc::downgrade(&process);
    let service = tower::service_fn(move |request| send(node, weak.clone(), request));
    (Client::new(service, NAMESPACE), process)
}

async fn send(
    node: usize,
    process: Weak<()>,
    request: Request<kube::client::Body>,
) -> io::Result<Response<Body>> {
    let usual = || world(|world| Duration::from_millis(world.random.below(FAST).into()));
    sleep(slowness(node).unwrap_or_else(usual)).await;
    if process.strong_count() == 0 {
        return std::future::pending().await;
    }
    if !world(|world| world.reaches_api(node)) {
        sleep(CONNECT_TIMEOUT).await;
        return Err(io::ErrorKind::TimedOut.into());
    }
    let (head, body) = request.into_parts();
    let body = body.collect_bytes().await.map_err(io::Error::other)?;
    count(1, body.len());
    let Some((resource, name)) = target(head.uri.path()) else {
        assert!(
            head.uri.path().ends_with("/events"),
            "no model for {}",
            head.uri
        );
        return Ok(Response::new(Either::Left(Full::new(body))));
    };
    if parameter(&head, "watch=").is_some() {
        let version = parameter(&head, "resourceVersion=")
            .unwrap()
            .parse()
            .unwrap();
        let changes = world(|world| world.objects.watch(node, resource, version));
        let changes = changes.take_while(move |_| std::future::ready(process.strong_count() > 0));
        let lines = changes.then(move |change| deliver(node, change));
        return Ok(Response::new(Either::Right(StreamBody::new(lines.boxed()))));
    }
    let answer = world(|world| serve(&mut world.objects, &head, resource, name, &body));
    if let Some(delay) = slowness(node) {
        sleep(delay).await;
    }
    let status = *answer.as_ref().err().unwrap_or(&StatusCode::OK);
    let text = answer.unwrap_or_else(|status| {
        let reason = status.canonical_reason().unwrap().replace(' ', "");
        json!({ "status": "Failure", "code": status.as_u16(), "reason": reason, "message": reason })
            .to_string()
    });
    count(0, text.len());
    let mut response = Response::new(Either::Left(Full::from(text)));
    *response.status_mut() = status;
    Ok(response)
}

fn count(requests: usize, bytes: usize) {
    world(|world| {
        world.crowd.traffic.requests += requests;
        world.crowd.traffic.bytes += bytes;
    });
}

fn slowness(node: usize) -> Option<Duration> {
    let millis = world(|world| world.has(node, SlowApi).then(|| world.random.below(SLOW)));
    Some(Duration::from_millis(millis?.into()))
}

async fn deliver(node: usize, (time, line): Change) -> Result<Frame<Bytes>, Infallible> {
    if let Some(delay) = slowness(node) {
        sleep_until(time + 2 * delay).await;
    }
    count(0, line.len());
    Ok(Frame::data(line))
}

/// The resource, and the name of the object if the path has one.
fn target(path: &str) -> Option<(Resource, Option<&str>)> {
    let path = path.strip_suffix("/status").unwrap_or(path);
    let (rest, last) = path.rsplit_once('/')?;
    PLURALS
        .iter()
        .find_map(|&(plural, resource)| match last == plural {
            true => Some((resource, None)),
            false => rest.ends_with(plural).then_some((resource, Some(last))),
        })
}

fn parameter<'a>(head: &'a Parts, prefix: &str) -> Option<&'a str> {
    let query = head.uri.query()?;
    query.split('&').find_map(|it| it.strip_prefix(prefix))
}

fn serve(
    objects: &mut Objects,
    head: &Parts,
    resource: Resource,
    name: Option<&str>,
    body: &[u8],
) -> Answer {
    let body = || serde_json::from_slice::<Value>(body).unwrap();
    let accepted = head.headers.get("accept").and_then(|it| it.to_str().ok());
    match (&head.method, name) {
        (&Method::GET, Some(name)) if accepted.is_some_and(|it| it.contains("Metadata")) => {
            let metadata = &objects.get(resource, name)?.value["metadata"];
            Ok(json!({ "metadata": metadata }).to_string())
        }
        (&Method::GET, Some(name)) => Ok(objects.get(resource, name)?.text.clone()),
        (&Method::GET, None) => {
            let selector = parameter(head, "fieldSelector=spec.nodeName%3D");
            let node = selector.and_then(|it| it.split('%').next());
            Ok(objects.list(resource, |it| {
                node.is_none_or(|node| it["spec"]["nodeName"] == node)
            }))
        }
        (&Method::POST, None) => objects.create(resource, body()),
        (&Method::PUT, Some(name)) => objects.replace(resource, name, body()),
        (&Method::PATCH, Some(name)) => objects.patch(resource, name, body()),
        (&Method::DELETE, Some(name)) => {
            let (options, old) = (body(), objects.get(resource, name)?);
            let uid = &options["preconditions"]["uid"];
            if !uid.is_null() && *uid != old.value["metadata"]["uid"] {
                Err(StatusCode::CONFLICT)
            } else if options["gracePeriodSeconds"] == 0 {
                objects.remove(resource, name)
            } else {
                objects.delete(resource, name)
            }
        }
        _ => panic!("no model for {} {}", head.method, head.uri),
    }
}
