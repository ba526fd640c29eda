//! Copies the bundle to each node, and lets the node serve its images to its own containerd. So pods also start whose
//! image must be downloaded each time, such as those without a tag.

use crate::Config;
use arcus_sdk::Unit;
use arcus_sdk::bundle::MIRROR;
use arcus_sdk::contract::inputs::Bundle;
use arcus_sdk::prelude::*;

const FOLDER: &str = "/var/lib/arcus-bundle";
const UNPACK: &str = "/var/lib/arcus-bundle/unpack";
const SERVER: &str = "/usr/local/sbin/arcus-images";
const SOCKET: &str = "arcus-bundle.socket";
/// Time limit in seconds for one piece, and for unpacking.
const COPY_S: u32 = 3600;

probes! {
    pub struct Facts(bundle: &Bundle) {
        os: Observed<Os> = probe::os(),
        unpacked: Observed<Option<FileFact>> = ask_unpacked(bundle),
        mounts: Observed<Vec<Mounted>> = probe::mounts(),
        begun: Observed<Option<DirectoryFact>> = probe::directory(pieces_folder(bundle)),
    }
}

fn ask_unpacked(bundle: &Bundle) -> Ask<Option<FileFact>> {
    probe::file(format!("{FOLDER}/unpacked-{}", bundle.id))
}

fn pieces_folder(bundle: &Bundle) -> String {
    format!("{FOLDER}/pieces-{}", bundle.id)
}

/// Returns the step after which the node can install the packages.
pub fn plan(
    cluster: &Cluster<Config>,
    node: &Node,
    facts: Option<&Facts>,
    plan: &mut Plan,
) -> Option<Planned> {
    let (bundle, facts) = cluster.preparation.bundle.as_ref().zip(facts)?;
    let has_role = node.has_role("control-plane") || node.has_role("worker");
    let runs_pods = has_role && cluster.offers.kubernetes.is_some();
    let all = bundle.pieces.iter();
    let own = Vec::from_iter(all.filter(|(name, _)| runs_pods || name.starts_with("packages")));
    if let Some(problem) = facts
        .os
        .known()
        .and_then(|os| other_system(bundle, node, os))
    {
        plan.problem(problem);
    }
    let is_unpacked = facts.unpacked.is_known_and(Option::is_some);
    let last = (!is_unpacked).then(|| copy(bundle, &own, node, facts, plan));
    if own.iter().any(|(name, _)| name.starts_with("images")) {
        serve(node, last.as_ref(), plan);
    }
    last
}

/// `own`: the names and sizes of the pieces that this node needs.
fn copy(
    bundle: &Bundle,
    own: &[&(String, u64)],
    node: &Node,
    facts: &Facts,
    plan: &mut Plan,
) -> Planned {
    let has_begun = facts.begun.is_known_and(Option::is_some);
    let copies = if has_begun { 1 } else { 2 };
    let bytes = own.iter().map(|(_, size)| size * copies).sum();
    if let Some(problem) = facts
        .mounts
        .known()
        .and_then(|it| too_full(node, it, bytes))
    {
        plan.problem(problem);
    }
    let folder = (plan.directory("bundle-folder", node, FOLDER, 0o755)).known(&facts.unpacked);
    let program = file(UNPACK).content(include_str!("unpack.sh")).mode(0o700);
    let program = plan.file("unpack-program", node, program).after([&folder]);
    let pieces = pieces_folder(bundle);
    let mut before = (plan.directory("pieces-folder", node, &pieces, 0o700)).after([&program]);
    for (number, (name, _)) in (1..).zip(own) {
        let piece = file(format!("{pieces}/{name}")).artifact(name).mode(0o600);
        before = (plan.file(&format!("copy-{name}"), node, piece))
            .title(format!("copy the bundle, part {number} of {}", own.len()))
            .timeout_s(COPY_S)
            .after([&before]);
    }
    let note = ask_unpacked(bundle).on(node);
    plan.job("unpack", node, [UNPACK, &bundle.id])
        .until([note], "the bundle is unpacked", 10)
        .title("unpack the bundle")
        .timeout_s(COPY_S)
        .after([&before])
}

fn serve(node: &Node, unpacked: Option<&Planned>, plan: &mut Plan) {
    let socket = Unit::new("Images of the bundle")
        .section("Socket")
        .set("ListenStream", MIRROR)
        .set("Accept", "yes")
        .set("MaxConnections", "256")
        .set("TriggerLimitIntervalSec", "0")
        .wanted_by("sockets.target");
    let service = Unit::new("Images of the bundle")
        .set("CollectMode", "inactive-or-failed")
        .section("Service")
        .set("ExecStart", format!("-{SERVER}"))
        .set("User", "nobody")
        .set("StandardInput", "socket")
        .set("StandardError", "journal")
        .set("LogLevelMax", "notice")
        .set("RuntimeMaxSec", "3600")
        .file("arcus-bundle@.service");
    let program = file(SERVER).content(include_str!("images.sh")).mode(0o755);
    let written = [
        plan.file("images-program", node, program),
        plan.file("images-socket", node, socket.file(SOCKET)),
        plan.file("images-service", node, service),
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
