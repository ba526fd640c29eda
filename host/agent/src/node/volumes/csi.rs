//! Mounts volumes for the kubelet, as a CSI driver. It has a few short calls of gRPC on one socket, so it needs no
//! generated code. Field numbers: `csi.proto` of CSI 1.0, and `pluginregistration/v1/api.proto` of the kubelet.

use std::collections::HashMap;
use std::convert::Infallible;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::{HeaderMap, HeaderValue};
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use rustix::mount::{MountFlags, UnmountFlags, mount_bind, mount_remount, unmount};
use tokio::net::UnixListener;

use super::{disks, failures, folders, recovery, usage};
use crate::config::Config;
use crate::node::mount::Mount;
use crate::node::system::{KUBELET, kernel};
use crate::repeat;
use crate::state::{ALL_PODS, DISK, DRIVER, READERS};

/// The kubelet sends the socket's path, percent-encoded, as the HTTP authority. That is valid only before an `@`.
const SOCKET: &str = "plugins_registry/volumes@arcus.sock";
/// Bytes before each message: a flag for compression, and the length.
const PREFIX: usize = 5;
const MAX_REQUEST: usize = 1 << 20;
/// The status `ABORTED` of gRPC. The kubelet tries again, and keeps the volume as in use until it has unmounted it.
const FAILED: u16 = 10;
/// Capabilities of a driver.
const STATISTICS: u64 = 2;
const GROWTH: u64 = 3;

#[derive(Message)]
struct PluginInfo {
    #[prost(string, tag = "1")]
    kind: String,
    #[prost(string, tag = "2")]
    name: String,
    #[prost(string, tag = "3")]
    endpoint: String,
    #[prost(string, repeated, tag = "4")]
    versions: Vec<String>,
}

#[derive(Message)]
struct RegistrationStatus {
    #[prost(string, tag = "2")]
    error: String,
}

#[derive(Message)]
struct NodeInfo {
    #[prost(string, tag = "1")]
    id: String,
}

#[derive(Message)]
struct Publish {
    #[prost(string, tag = "1")]
    volume: String,
    /// The metadata of the attachment.
    #[prost(map = "string, string", tag = "2")]
    context: HashMap<String, String>,
    #[prost(string, tag = "4")]
    target: String,
    #[prost(bool, tag = "6")]
    read_only: bool,
}

/// The request to unmount a volume, to measure it, or to enlarge it.
#[derive(Message)]
struct Mounted {
    #[prost(string, tag = "1")]
    volume: String,
    #[prost(string, tag = "2")]
    target: String,
}

#[derive(Message)]
struct Growth {
    #[prost(string, tag = "1")]
    volume: String,
    #[prost(message, optional, tag = "3")]
    bytes: Option<Number>,
}

/// Any message whose first field is a number.
#[derive(Message)]
struct Number {
    #[prost(uint64, tag = "1")]
    value: u64,
}

/// Any message whose first field is messages.
#[derive(Message)]
struct Messages {
    #[prost(bytes, repeated, tag = "1")]
    all: Vec<Vec<u8>>,
}

fn messages(all: impl IntoIterator<Item = impl Message>) -> Messages {
    let all = all.into_iter().map(|it| it.encode_to_vec()).collect();
    Messages { all }
}

#[derive(Message)]
struct Usage {
    #[prost(uint64, tag = "1")]
    free: u64,
    #[prost(uint64, tag = "2")]
    total: u64,
    #[prost(uint64, tag = "3")]
    used: u64,
    /// 1: bytes. 2: files.
    #[prost(uint32, tag = "4")]
    unit: u32,
}

static REGISTERED: AtomicBool = AtomicBool::new(false);

/// Whether the kubelet has accepted the driver. The object CSINode also lists a driver of an earlier boot.
pub fn is_registered() -> bool {
    REGISTERED.load(Ordering::Relaxed)
}

fn socket() -> PathBuf {
    Path::new(KUBELET).join(SOCKET)
}

/// Answers the kubelet for ever.
pub async fn serve(config: &'static Config, mount: &'static Mount) {
    if config.shared.is_none() || !config.me().runs_pods {
        return std::future::pending().await;
    }
    let listen = async || {
        REGISTERED.store(false, Ordering::Relaxed);
        let _ = fs::remove_file(socket());
        let listener =
            UnixListener::bind(socket()).context("the kubelet has no folder for drivers")?;
        // `kubeadm reset` removes it, and so does a refusal.
        while socket().exists() {
            let accepted = tokio::time::timeout(Duration::from_secs(1), listener.accept()).await;
            let Ok(accepted) = accepted else { continue };
            let service = service_fn(move |request| respond(config, mount, request));
            let server = http2::Builder::new(TokioExecutor::new());
            tokio::spawn(server.serve_connection(TokioIo::new(accepted?.0), service));
        }
        Ok(())
    };
    repeat("volumes", Duration::from_secs(1), listen).await
}

async fn respond(
    config: &'static Config,
    mount: &'static Mount,
    request: Request<Incoming>,
) -> Result<Response<impl hyper::body::Body<Data = Bytes, Error = Infallible>>> {
    let method = request.uri().path().to_owned();
    let body = Limited::new(request.into_body(), MAX_REQUEST)
        .collect()
        .await;
    let body = body.map_err(anyhow::Error::from_boxed)?.to_bytes();
    let work = move || {
        call(
            config,
            mount,
            &method,
            body.get(PREFIX..).unwrap_or_default(),
        )
    };
    let (mut frame, mut trailers) = (Vec::new(), HeaderMap::new());
    match tokio::task::spawn_blocking(work).await? {
        Ok(message) => {
            frame.push(0);
            frame.extend(u32::try_from(message.len())?.to_be_bytes());
            frame.extend(message);
            trailers.insert("grpc-status", 0.into());
        }
        Err(error) => {
            let text =
                format!("{error:#}").replace(|c: char| !c.is_ascii_graphic() || c == '%', " ");
            trailers.insert("grpc-status", FAILED.into());
            trailers.insert("grpc-message", HeaderValue::try_from(text)?);
        }
    }
    let body = Full::new(Bytes::from(frame)).with_trailers(async { Some(Ok(trailers)) });
    Ok(Response::builder()
        .header("content-type", "application/grpc")
        .body(body)?)
}

fn call(config: &Config, mount: &Mount, method: &str, request: &[u8]) -> Result<Vec<u8>> {
    match method {
        "/pluginregistration.Registration/GetInfo" => {
            let info = PluginInfo {
                kind: "CSIPlugin".into(),
                name: DRIVER.into(),
                endpoint: socket().to_string_lossy().into_owned(),
                versions: vec!["1.0.0".into()],
            };
            return Ok(info.encode_to_vec());
        }
        "/csi.v1.Node/NodeGetInfo" => {
            let id = config.own.clone();
            return Ok(NodeInfo { id }.encode_to_vec());
        }
        "/pluginregistration.Registration/NotifyRegistrationStatus" => {
            let error = RegistrationStatus::decode(request)?.error;
            REGISTERED.store(error.is_empty(), Ordering::Relaxed);
            if !error.is_empty() {
                // For example, it has started before the API. It tries again only with a new socket.
                eprintln!("the kubelet refuses the driver: {error}");
                fs::remove_file(socket())?;
            }
        }
        "/csi.v1.Node/NodeGetCapabilities" => {
            let all = [GROWTH]
                .into_iter()
                .chain(config.disks.then_some(STATISTICS));
            return Ok(messages(all.map(|value| messages([Number { value }]))).encode_to_vec());
        }
        "/csi.v1.Node/NodeGetVolumeStats" => return measure(&Mounted::decode(request)?),
        "/csi.v1.Node/NodeExpandVolume" => {
            let Growth { volume, bytes } = Growth::decode(request)?;
            disks::grow(
                mount,
                &volume,
                bytes.context("the request has no size")?.value,
            )?;
        }
        "/csi.v1.Node/NodePublishVolume" => publish(mount, &Publish::decode(request)?)?,
        "/csi.v1.Node/NodeUnpublishVolume" => unpublish(&Mounted::decode(request)?)?,
        _ => bail!("the agent has no call {method}"),
    }
    Ok(Vec::new())
}

/// The mount point as the kernel lists it: the kubelet's folder is often a link to another disk.
fn target(path: &str) -> Result<PathBuf> {
    let inner = Path::new(path).strip_prefix(KUBELET).ok();
    let inner = inner.filter(|it| it.starts_with("pods") && !path.contains("/../"));
    let inner = inner.with_context(|| format!("{path} does not belong to a pod"))?;
    Ok(Path::new(KUBELET).canonicalize()?.join(inner))
}

fn publish(mount: &Mount, request: &Publish) -> Result<()> {
    let target = target(&request.target)?;
    let result = mount_volume(mount, request, &target);
    failures::of_this_node().note(&request.volume, &target, &result);
    result
}

fn mount_volume(mount: &Mount, request: &Publish, target: &Path) -> Result<()> {
    if let Some(bytes) = request.context.get(DISK) {
        return disks::publish(
            mount,
            &request.volume,
            target,
            bytes.parse()?,
            request.read_only,
        );
    }
    let readers = request.context.get(READERS).filter(|it| !it.is_empty());
    if kernel::mount_at(target).is_none() {
        let is_this_pod =
            |id: &str| id == ALL_PODS || request.target.contains(&format!("/pods/{id}/"));
        ensure!(
            request.read_only || readers.is_none_or(|ids| ids.split(',').any(is_this_pod)),
            "this node may only read the volume; the pod waits until no other node writes to it"
        );
        let folder = mount.inside(|it| folders::open(it, &request.volume))??;
        ensure!(
            folder.is_dir(),
            "this volume is a disk; write `volumeAttributes: {{ {DISK}: \"true\" }}` and ReadWriteOnce in its PersistentVolume"
        );
        fs::create_dir_all(target)?;
        if readers.is_some_and(|it| it == ALL_PODS) && !request.read_only {
            super::read_only::bind(mount.usable()?, &folder, target)?;
        } else {
            mount_bind(&folder, target)
                .with_context(|| format!("cannot mount {}", folder.display()))?;
        }
        // A fence or a migration may have begun meanwhile.
        if let Err(why) = mount.usable() {
            unmount(target, UnmountFlags::DETACH)?;
            return Err(why);
        }
    }
    if request.read_only || readers.is_some() {
        mount_remount(target, MountFlags::BIND | MountFlags::RDONLY, "")?;
    }
    Ok(())
}

fn measure(request: &Mounted) -> Result<Vec<u8>> {
    let target = target(&request.target)?;
    let both = usage::of(
        &request.volume,
        &target,
        disks::has(&request.volume, &target),
    )?;
    let usage = |(unit, (used, free))| Usage {
        free,
        total: used + free,
        used,
        unit,
    };
    Ok(messages((1..).zip(both).map(usage)).encode_to_vec())
}

fn unpublish(request: &Mounted) -> Result<()> {
    let target = target(&request.target)?;
    if disks::has(&request.volume, &target) {
        disks::unpublish(&request.volume, &target)?;
    }
    failures::of_this_node().forget(&target);
    usage::full_disks().remove(&request.volume);
    let _changing = recovery::CHANGING.lock();
    if kernel::mount_at(&target).is_some() {
        // The pod's containers have ended. Without `DETACH`, a storage that hangs would keep the pod for ever.
        unmount(&target, UnmountFlags::DETACH | UnmountFlags::NOFOLLOW)?;
    }
    let error = fs::remove_dir(&target)
        .err()
        .filter(|it| it.kind() != ErrorKind::NotFound);
    ensure!(
        error.is_none(),
        "cannot remove {}: {error:?}",
        target.display()
    );
    Ok(())
}
