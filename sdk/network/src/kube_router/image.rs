//! Finds nodes that cannot get the image of kube-router, and lets them try again when a new bundle arrives.

use super::{NAMESPACE, Settings, enforcers};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::pods::Pod;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

/// What a kubelet reports about a container whose image it cannot get.
const REASONS: [&str; 4] = [
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "RegistryUnavailable",
];

fn waits(pod: &Pod) -> bool {
    !pod.is_deleted && REASONS.contains(&pod.reason.as_str())
}

/// The pod of this node, if it cannot get its image.
pub(super) fn waiting_on<'p>(node: &Node, listed: &'p [Pod]) -> Option<&'p Pod> {
    listed.iter().find(|it| it.node == node.name && waits(it))
}

pub(super) const ADVICE: &str = "offline, run `arcus bundle create` with this cluster file, then `arcus apply --bundle` with the new file; \
    otherwise copy the image to your mirror, or name another one in `policies-image`; a node tries again within five minutes";

pub(super) fn warn(image: &str, listed: &[Pod], plan: &mut Plan) {
    let waiting = listed.iter().filter(|it| waits(it));
    let nodes = Vec::from_iter(waiting.map(|it| it.node.as_str()));
    if let Some(first) = nodes.first() {
        let message = format!(
            "network policies are not enforced on {} of the nodes, such as {first}: they cannot pull {image}",
            nodes.len()
        );
        plan.warn(problem("policies.no-image", message).help(ADVICE));
    }
}

/// A kubelet waits up to five minutes between two pulls. A new pod pulls at once.
pub(super) struct Retries<'p> {
    /// A file that names the bundle of this apply. So a node tries once for each bundle.
    note: Option<FileSpec>,
    /// The pods that wait for the image, on nodes that have not tried this bundle.
    due: Vec<&'p Pod>,
}

impl<'p> Retries<'p> {
    pub(super) fn find<C: Settings>(cluster: &Cluster<C>, listed: &'p [Pod]) -> Self {
        let path = format!("{}/policies-bundle", C::FOLDER);
        let bundle = cluster.preparation.bundle.as_ref();
        let note = bundle.map(|it| file(path).content(format!("{}\n", it.id)));
        let mut nodes = cluster.pod_nodes();
        nodes.retain(|node| waiting_on(node, listed).is_some());
        let mut due = Vec::new();
        if let Some(note) = note.as_ref().filter(|_| !nodes.is_empty()) {
            let tried = cluster.ask_each(nodes.iter().copied(), probe::file_is(note.clone()));
            nodes.retain(|node| tried.of(node).is_known_and(|it| *it != FileMatch::Same));
            due.extend(nodes.iter().filter_map(|node| waiting_on(node, listed)));
        }
        Self { note, due }
    }

    /// Returns the step that deletes the pod of this node.
    pub(super) fn plan(
        &self,
        addon: Addon<'_>,
        node: &Node,
        folder: &Planned,
        plan: &mut Plan,
    ) -> Option<Planned> {
        // A node unpacks the bundle before it runs this step.
        let noted = plan.file("note-bundle", node, self.note.clone()?);
        let noted = noted.after([folder]);
        let pod = &self.due.iter().find(|it| it.node == node.name)?.name;
        let delete = ["delete", "pod", "--ignore-not-found", "--wait=false", pod];
        let argv = addon.kubectl(&[&["--namespace", NAMESPACE], &delete[..]].concat());
        let old = enforcers().matching(format!("metadata.name={pod}"));
        let step = plan
            .command("pull-again", addon.leader, argv)
            .until([old.on(addon.leader)], "its old pod has ended", 120)
            .about(node)
            .title(format!(
                "let {} pull the image of kube-router again",
                node.name
            ));
        Some(step.after([&noted]))
    }
}
