//! Copies the bundle to each node, and lets the node serve its images to its own containerd. So pods also start whose
//! image must be downloaded each time, such as those without a tag.

use crate::Config;
use arcus_sdk::bundle::MIRROR;
use arcus_sdk::contract::inputs::Bundle;
use arcus_sdk::prelude::*;

const FOLDER: &str = "/var/lib/arcus-bundle";
const UNPACK: &str = "/var/lib/arcus-bundle/unpack";
const SERVER: &str = "/usr/local/sbin/arcus-images";
const SOCKET: &str = "arcus-bundle.socket";
/// Time limit in seconds for one piece, and for unpacking.
const COPY_S: u32 = 3600;

/// Returns for each node the step after which it can install the packages.
pub fn plan(
    cluster: &Cluster<Config>,
    plan: &mut Plan,
) -> Result<Vec<Option<Planned>>, Vec<Problem>> {
    let Some(bundle) = &cluster.preparation.bundle else {
        return Ok(vec![None; cluster.nodes.len()]);
    };
    let pieces = format!("{FOLDER}/pieces-{}", bundle.id);
    let note = probe::file(format!("{FOLDER}/unpacked-{}", bundle.id));
    let seen = cluster.ask_each(
        &cluster.nodes,
        (
            probe::os(),
            note.clone(),
            probe::mounts(),
            probe::directory(&pieces),
        ),
    );
    let mut refused = Vec::new();
    let of_node = |node: &Node| {
        let (os, unpacked, mounts, begun) = seen.of(node);
        let runs_pods = cluster.offers.kubernetes.is_some()
            && ["control-plane", "worker"]
                .iter()
                .any(|it| node.has_role(it));
        let own = Vec::from_iter(
            bundle
                .pieces
                .iter()
                .filter(|(name, _)| runs_pods || name.starts_with("packages")),
        );
        let has_images = own.iter().any(|(name, _)| name.starts_with("images"));
        refused.extend(os.known().and_then(|os| other_system(bundle, node, os)));
        let mut last = None;
        if !unpacked.is_known_and(Option::is_some) {
            let copies = if begun.is_known_and(Option::is_some) {
                1
            } else {
                2
            };
            let bytes = own.iter().map(|(_, size)| size * copies).sum();
            refused.extend(mounts.known().and_then(|it| too_full(node, it, bytes)));
            let folder = plan
                .directory("bundle-folder", node, FOLDER, 0o755)
                .known(unpacked);
            let program = plan
                .file(
                    "unpack-program",
                    node,
                    file(UNPACK).content(include_str!("unpack.sh")).mode(0o700),
                )
                .after([&folder]);
            let mut before = plan
                .directory("pieces-folder", node, &pieces, 0o700)
                .after([&program]);
            for (number, (name, _)) in (1..).zip(&own) {
                let copied = plan.file(
                    &format!("copy-{name}"),
                    node,
                    file(format!("{pieces}/{name}")).artifact(name).mode(0o600),
                );
                before = copied
                    .title(format!("copy the bundle, part {number} of {}", own.len()))
                    .timeout_s(COPY_S)
                    .after([&before]);
            }
            let job = plan.job("unpack", node, [UNPACK, &bundle.id]).until(
                [note.on(node)],
                "the bundle is unpacked",
                10,
            );
            last = Some(
                job.title("unpack the bundle")
                    .timeout_s(COPY_S)
                    .after([&before]),
            );
        }
        if has_images {
            serve(node, last.as_ref(), plan);
        }
        last
    };
    let unpacked = cluster.nodes.iter().map(of_node).collect();
    if refused.is_empty() {
        Ok(unpacked)
    } else {
        Err(refused)
    }
}

fn serve(node: &Node, unpacked: Option<&Planned>, plan: &mut Plan) {
    let head = "# Written by Arcus.\n[Unit]\nDescription=Images of the bundle\n";
    let socket = format!(
        "{head}\n[Socket]\nListenStream={MIRROR}\nAccept=yes\nMaxConnections=256\nTriggerLimitIntervalSec=0\n\n[Install]\nWantedBy=sockets.target\n"
    );
    let service = format!(
        "{head}CollectMode=inactive-or-failed\n\n[Service]\nExecStart=-{SERVER}\nUser=nobody\nStandardInput=socket\nStandardError=journal\nLogLevelMax=notice\nRuntimeMaxSec=3600\n"
    );
    let written = [
        plan.file(
            "images-program",
            node,
            file(SERVER).content(include_str!("images.sh")).mode(0o755),
        ),
        plan.file(
            "images-socket",
            node,
            file(format!("/etc/systemd/system/{SOCKET}")).content(socket),
        ),
        plan.file(
            "images-service",
            node,
            file("/etc/systemd/system/arcus-bundle@.service").content(service),
        ),
    ];
    plan.service("serve-images", node, SOCKET)
        .after(&written)
        .after(unpacked);
}

/// The problem has no node, so that it stops all of them.
fn other_system(bundle: &Bundle, node: &Node, os: &Os) -> Option<Problem> {
    let own = format!("{} {} {}", os.id, os.version, os.arch);
    let message = format!(
        "the bundle is for {}, but {} has {own}",
        bundle.system, node.name
    );
    let help = format!("run `arcus bundle create` on a machine with {own}");
    let major = os.version.split('.').next().unwrap_or_default();
    let fits =
        [own.as_str(), &format!("{} {major} {}", os.id, os.arch)].contains(&bundle.system.as_str());
    (!fits).then(|| problem("bundle.other-system", message).help(help))
}

fn too_full(node: &Node, mounts: &[Mounted], bytes: u64) -> Option<Problem> {
    let above = mounts.iter().filter(|it| {
        it.live
            && format!("{FOLDER}/").starts_with(&format!("{}/", it.target.trim_end_matches('/')))
    });
    let disk = above
        .max_by_key(|it| it.target.len())
        .filter(|it| it.size_bytes > 0)?;
    let message = format!(
        "the bundle needs {} MB in {FOLDER} on {}, which has {} MB free",
        bytes / 1_000_000,
        node.name,
        disk.free_bytes / 1_000_000
    );
    (disk.free_bytes < bytes)
        .then(|| problem("bundle.no-space", message).help("make room, or mount a disk there"))
}

/// Evaluates `unpack`.
pub fn is_unpacked(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    case.get::<Option<FileFact>>(0)?
        .as_ref()
        .map_or(unmet("the node lacks this bundle"), |_| met())
}
