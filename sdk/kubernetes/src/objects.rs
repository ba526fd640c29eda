//! Labels of nodes, and volumes in the shared directory. One file has all of these objects, and `kubectl apply` gives
//! them to the API. The API remembers which fields came from this file, so it also removes them.
//!
//! The manifest must permit to read `v1/nodes`, `v1/configmaps` and `v1/persistentvolumes`.

use crate::admin::Admin;
use crate::{api, layout, paths, yaml};
use arcus_sdk::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Shown by `kubectl get nodes`.
const WORKER_LABEL: &str = "node-role.kubernetes.io/worker";
/// A ConfigMap in `kube-system` that names the applied version of the file.
const RECORD: &str = "arcus";
/// Class of the volumes. Claims name it.
const CLASS: &str = "shared";
/// Folder of the volumes in the shared directory.
const VOLUMES: &str = "volumes";
/// Keys and values of labels can have this many characters.
const MAX_LABEL: usize = 63;

/// The settings of volumes.
#[derive(Debug, Clone, Copy)]
pub struct Volumes<'a> {
    /// Where every node mounts the shared directory.
    pub directory: &'a str,
    /// Their sizes, by name.
    pub sizes: &'a BTreeMap<String, String>,
}

impl Volumes<'_> {
    /// The shared directory, if there are volumes.
    pub fn shared<C>(self, cluster: &Cluster<C>) -> Option<SharedDirectory> {
        let nodes = layout::all(cluster).into_iter();
        (!self.sizes.is_empty()).then(|| SharedDirectory {
            path: self.directory.into(),
            nodes: nodes.map(|node| node.name.clone()).collect(),
            attach: true,
            users: vec![],
        })
    }

    /// Reports volumes without a storage plugin.
    pub fn without_storage<C>(self, cluster: &Cluster<C>) -> Option<Problem> {
        let message = "volumes need a shared directory, and the cluster file has no storage";
        (!self.sizes.is_empty() && cluster.offers.storage.is_empty()).then(|| {
            problem("kubernetes.no-storage", message)
                .at("/volumes")
                .help("add a section `storage`, such as `storage: { use: glusterfs, glusterfs: { … } }`")
        })
    }
}

/// Adds the steps after those in `joined`. `nodes`: those that the API lists then. `returning`: one of them joins again,
/// and loses the labels that it has now.
pub fn plan<C>(
    cluster: &Cluster<C>,
    admin: Admin<'_>,
    nodes: &[&Node],
    returning: Option<&Node>,
    volumes: Volumes<'_>,
    joined: &[Planned],
    plan: &mut Plan,
) {
    let leader = admin.node;
    let mut before = joined.to_vec();
    before.extend(directories(cluster, volumes, leader, plan));
    let record = probe::get::<Record>(RECORD).namespace("kube-system");
    let objects = file(paths::OBJECTS).content(text(cluster, &objects(nodes, volumes)));
    let written = plan
        .file("objects", leader, objects.clone())
        .title("write the labels of nodes and the volumes")
        .after(&before);
    let argv = admin.kubectl(&[
        "apply",
        "--server-side",
        "--force-conflicts",
        "--field-manager=arcus",
        "--filename",
        paths::OBJECTS,
    ]);
    plan.command("apply-objects", leader, argv)
        .until(
            [
                probe::file_is(objects).on(leader),
                probe::content(paths::OBJECTS, 1_024).on(leader),
                record.on(leader),
                probe::list::<api::Listed>().on(leader),
                probe::list::<Volume>().on(leader),
            ],
            "the API has the labels and volumes",
            10,
        )
        .title("set the labels of nodes, and create the volumes")
        .after([&written])
        .known(&settled(returning));
}

object! {
    pub(crate) struct Volume in "v1/persistentvolumes" {
        pub name: String = "metadata.name",
        pub folder: String = "spec.hostPath.path",
    }

    pub(crate) struct Record in "v1/configmaps" {
        pub id: String = "data.objects",
    }
}

probes! {
    struct Folders(paths: &[String]) {
        listed: Observed<Vec<Volume>> = probe::list::<Volume>(),
        mounts: Observed<Vec<Mounted>> = probe::mounts(),
        folders: Vec<Observed<Option<DirectoryFact>>> = Vec::from_iter(paths.iter().map(probe::directory)),
    }
}

fn find<'a>(listed: &'a [Volume], name: &str) -> Option<&'a Volume> {
    listed.iter().find(|volume| volume.name == name)
}

/// Refuses another shared directory for a volume that exists. Kubernetes cannot change its folder.
fn moved_volume(listed: &[Volume], volumes: Volumes<'_>) -> Option<Problem> {
    volumes.sizes.keys().find_map(|name| {
        let old = find(listed, name)?
            .folder
            .strip_suffix(&format!("/{VOLUMES}/{name}"))?;
        let new = volumes.directory;
        let message =
            format!("the volume {name} is in {old}, so `shared-directory` cannot become {new}");
        let help = format!("change it back to {old}");
        (old != new).then(|| {
            problem("kubernetes.fixed", message)
                .at("/shared-directory")
                .help(help)
        })
    })
}

/// Unknown as long as a node joins again: what the API says about it is about to change.
pub fn settled(returning: Option<&Node>) -> Observed<()> {
    returning.map_or(Known(()), |node| {
        let message = format!("{} joins again first", node.name);
        Unknown(problem("kubernetes.joins-again", message).on(node))
    })
}

/// Creates the folders of the volumes. Pods can run as any user, so all of them may write. A volume that the API lists
/// has had its folder, and an empty one must not replace it.
fn directories<C>(
    cluster: &Cluster<C>,
    volumes: Volumes<'_>,
    leader: &Node,
    plan: &mut Plan,
) -> Vec<Planned> {
    if volumes.sizes.is_empty() {
        return Vec::new();
    }
    let folder = format!("{}/{VOLUMES}", volumes.directory);
    let parent = plan
        .directory("volumes", leader, &folder, 0o755)
        .needs(milestone::STORAGE_MOUNTED, [leader]);
    let path = |name: &String| format!("{folder}/{name}");
    let paths = Vec::from_iter(volumes.sizes.keys().map(path));
    let seen = cluster.ask_node(leader, Folders::ask(&paths));
    let listed = seen.listed.or_problem().unwrap_or_default();
    if let Some(problem) = moved_volume(&listed, volumes) {
        plan.problem(problem);
    }
    let is_local = cluster
        .offers
        .storage
        .iter()
        .any(|(_, it)| it.local.contains(&leader.name));
    let is_mounted = is_local
        || seen
            .mounts
            .is_known_and(|it| it.at(volumes.directory).is_some_and(|it| it.live));
    let mut steps = Vec::new();
    for (name, found) in volumes.sizes.keys().zip(&seen.folders) {
        let path = path(name);
        if find(&listed, name).is_none() || found.is_known_and(Option::is_some) {
            steps.push(
                plan.directory("volume", leader, path, 0o777)
                    .of(name)
                    .after([&parent]),
            );
        } else if is_mounted && found.known().is_some() {
            let message =
                format!("the folder of the volume {name} is missing, so its pods do not start");
            plan.warn(problem("kubernetes.folder-missing", message).help(format!(
                "move it back to {path}, or run `arcus restore --claim`; to begin with no files, run `mkdir -m 777 {path}`"
            )));
        }
    }
    steps
}

/// All objects except the record.
fn objects(nodes: &[&Node], volumes: Volumes<'_>) -> Vec<Value> {
    let nodes = nodes.iter().map(|node| {
        json!({
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": { "name": node.name, "labels": labels(node) },
        })
    });
    let volumes = volumes.sizes.iter().map(|(name, size)| {
        json!({
            "apiVersion": "v1",
            "kind": "PersistentVolume",
            "metadata": { "name": name },
            "spec": {
                "capacity": { "storage": size },
                "accessModes": ["ReadWriteMany", "ReadWriteOnce", "ReadOnlyMany"],
                "persistentVolumeReclaimPolicy": "Retain",
                "storageClassName": CLASS,
                // Pods do not start on a node where the shared directory is not mounted: there is no such folder.
                "hostPath": {
                    "path": format!("{}/{VOLUMES}/{name}", volumes.directory),
                    "type": "Directory",
                },
            },
        })
    });
    nodes.chain(volumes).collect()
}

/// The node's labels in the cluster file, and its role.
fn labels(node: &Node) -> BTreeMap<&str, &str> {
    let own = node.labels.iter();
    let mut labels: BTreeMap<&str, &str> = own
        .map(|(key, value)| (key.as_str(), value.as_str()))
        .collect();
    if node.has_role(layout::WORKER) {
        labels.insert(WORKER_LABEL, "");
    }
    labels
}

/// The file: the record with an id of the objects, and the objects.
fn text<C>(cluster: &Cluster<C>, objects: &[Value]) -> String {
    let objects = yaml::documents(objects);
    let record = yaml::document(&json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": { "name": RECORD, "namespace": "kube-system" },
        "data": { "objects": cluster.stable_uuid(&objects) },
    }));
    format!("{record}---\n{objects}")
}

/// Evaluates `apply-objects`. The requests are the file's comparison, its beginning, the record, the nodes and the
/// volumes.
pub fn are_applied<C>(cluster: &Cluster<C>, volumes: Volumes<'_>, case: &Case<'_>) -> GoalResult {
    let record = &case.object::<Record>(2)?.unwrap_or_default().id;
    let file = case.get::<Option<FileFact>>(1)?.as_ref();
    let has_record = !record.is_empty() && file.is_some_and(|file| file.text().contains(record));
    if !has_record || *case.get::<FileMatch>(0)? != FileMatch::Same {
        return unmet("the labels or volumes in the cluster file have changed");
    }
    let nodes = api::nodes_of(case, 3)?;
    let (joined, missing): (Vec<&Node>, Vec<&Node>) = layout::all(cluster)
        .into_iter()
        .partition(|node| api::find(&nodes, &node.name).is_some());
    // The file leaves out nodes that cannot join now. Any other one will join without its labels.
    if let Some(node) = missing.first()
        && !text(cluster, &objects(&joined, volumes)).contains(record)
    {
        return unmet(format!("the API does not list {}", node.name));
    }
    for node in joined {
        let Some(listed) = api::find(&nodes, &node.name) else {
            continue;
        };
        for (key, value) in labels(node) {
            if listed.labels.get(key).map(String::as_str) != Some(value) {
                return unmet(format!("{} lacks the label {key}={value}", node.name));
            }
        }
    }
    let listed = case.list::<Volume>(4)?;
    match volumes
        .sizes
        .keys()
        .find(|name| find(&listed, name).is_none())
    {
        Some(name) => unmet(format!("there is no volume {name}")),
        None => met(),
    }
}

/// Labels in the cluster file that Kubernetes does not allow.
pub fn wrong_labels<C>(cluster: &Cluster<C>) -> Vec<Problem> {
    let mut found = Vec::new();
    for node in layout::all(cluster) {
        let wrong = node
            .labels
            .iter()
            .find(|(key, value)| !is_key(key) || !(value.is_empty() || is_word(value)));
        if let Some((key, value)) = wrong {
            let message = format!(
                "{} has the label `{key}: {value}`, which Kubernetes does not allow",
                node.name
            );
            found.push(problem("kubernetes.label", message).on(node).help(
                "use letters, digits, `-`, `_` and `.`, with a letter or digit at both ends",
            ));
        }
    }
    found
}

/// A key of a label: a word, after a domain and `/` if it has one.
fn is_key(key: &str) -> bool {
    match key.split_once('/') {
        Some((domain, name)) => domain.split('.').all(is_word) && is_word(name),
        None => is_word(key),
    }
}

fn is_word(text: &str) -> bool {
    let ends = [text.chars().next(), text.chars().next_back()];
    text.len() <= MAX_LABEL
        && ends
            .iter()
            .all(|end| end.is_some_and(|c| c.is_ascii_alphanumeric()))
        && text
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b"-_.".contains(&b))
}
