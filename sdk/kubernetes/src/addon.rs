//! For plugins that add objects to any Kubernetes: one file has all of them, and the API must have exactly those.
//!
//! The manifest must permit the command of [`Addon::apply`], and the queries `api` and `difference`. Its goals must have
//! `apply`, with [`is_applied`].

use crate::{api, layout};
use arcus_sdk::prelude::*;

/// Exit status of `kubectl diff` if the API has something else.
const DIFFERS: i32 = 1;

/// The Kubernetes of the cluster file, and a node that runs `kubectl`.
#[derive(Debug, Clone, Copy)]
pub struct Addon<'a> {
    pub offer: &'a KubernetesOffer,
    pub leader: &'a Node,
}

/// The offer of Kubernetes. `what` needs it, such as `Traefik`.
pub fn offer<'a, C>(cluster: &'a Cluster<C>, what: &str) -> Result<&'a KubernetesOffer, Problem> {
    cluster.offers.kubernetes.as_ref().ok_or_else(|| {
        let message = format!("{what} needs Kubernetes, and the cluster file has no such section");
        problem("kubernetes.missing", message).help(
            "add a section such as `kubernetes: { use: kubeadm, kubeadm: { version: 1.34.3 } }`",
        )
    })
}

/// Whether this Kubernetes is older than 1.30, and so has no `ValidatingAdmissionPolicy`.
pub fn lacks_policies(offer: &KubernetesOffer) -> bool {
    let minor = offer.version.split('.').nth(1);
    minor.is_some_and(|it| it.parse::<u32>().is_ok_and(|minor| minor < 30))
}

/// Asks all control planes, and takes the first answer. For small lists, this saves the round trip of [`Addon::find`].
pub fn ask_any<C, T: 'static>(
    cluster: &Cluster<C>,
    probe: impl Probes<Answers = Observed<T>> + 'static,
) -> Survey<Observed<T>> {
    let nodes = (cluster.offers.kubernetes.iter()).flat_map(|offer| cluster.named(&offer.nodes));
    survey::each(nodes, probe).convert(|answers| {
        let answers = answers.into_iter().map(|(_, answer)| answer);
        // What the API says is more useful than that a node is off.
        let best =
            answers.min_by_key(|it| it.problem().map(|it| !it.code.starts_with("kubernetes.")));
        best.unwrap_or_else(|| Unknown(no_control_plane()))
    })
}

fn no_control_plane() -> Problem {
    let message = "no other node can run `kubectl`";
    problem("kubernetes.no-control-plane", message).help("start the control plane first")
}

fn is_ready(offer: &KubernetesOffer) -> Ask<Output> {
    probe::query("api", [offer.kubeconfig.as_str()])
}

survey! {
    struct Candidates(nodes: &[&Node], offer: &KubernetesOffer, path: &str) {
        files: PerNode<Observed<Option<FileFact>>> = survey::each(nodes.iter().copied(), probe::file(path)),
        api: PerNode<Observed<Output>> = survey::each(nodes.iter().copied(), is_ready(offer)),
    }
}

impl<'a> Addon<'a> {
    /// Chooses the first node by name on which `kubectl` works. Before the installation: the first one.
    pub fn find<C>(cluster: &'a Cluster<C>, without: Option<&Node>) -> Result<Self, Problem> {
        let offer = offer(cluster, "this plugin")?;
        let mut nodes = layout::by_name(cluster.named(&offer.nodes));
        nodes.retain(|node| without.is_none_or(|other| other.name != node.name));
        let answers = cluster.ask_each(nodes.iter().copied(), is_ready(offer));
        Self::first_that_works(offer, &nodes, &answers)
    }

    fn first_that_works(
        offer: &'a KubernetesOffer,
        nodes: &[&'a Node],
        answers: &PerNode<Observed<Output>>,
    ) -> Result<Self, Problem> {
        let works = |node: &&&Node| answers.of(node).is_known_and(|output| output.is_ok());
        let leader = nodes.iter().find(works).or(nodes.first());
        let leader = leader.ok_or_else(no_control_plane)?;
        Ok(Self { offer, leader })
    }

    /// For a plan: chooses the node that has the file of the objects, if it answers. So all rounds choose the same one,
    /// also if the API is down for a moment.
    pub fn with_file<C>(cluster: &'a Cluster<C>, path: &str) -> Result<Self, Problem> {
        Self::choose(cluster, path, false).map(|(with_file, _)| with_file)
    }

    /// For checks: the results of [`Addon::with_file`] and of [`Addon::find`], in one round trip. If only a node that does
    /// not answer can have the file, the first is that node. So a check names it, and not a missing file.
    pub fn with_file_and_api<C>(
        cluster: &'a Cluster<C>,
        path: &str,
    ) -> Result<(Self, Self), Problem> {
        Self::choose(cluster, path, true)
    }

    fn choose<C>(
        cluster: &'a Cluster<C>,
        path: &str,
        is_check: bool,
    ) -> Result<(Self, Self), Problem> {
        let offer = offer(cluster, "this plugin")?;
        let nodes = layout::by_name(cluster.named(&offer.nodes));
        let seen = cluster.survey(Candidates::ask(&nodes, offer, path));
        let found = Self::first_that_works(offer, &nodes, &seen.api)?;
        let rank = |node: &&Node| match seen.files.of(node) {
            Known(Some(_)) => 0,
            Unknown(_) if is_check => 1,
            Known(None) if node.name == found.leader.name => 2,
            Known(None) => 3,
            Unknown(_) => 4,
        };
        let leader = nodes.into_iter().min_by_key(rank).unwrap_or(found.leader);
        Ok((Self { leader, offer }, found))
    }

    /// The command with these arguments.
    pub fn kubectl(self, arguments: &[&str]) -> Vec<String> {
        let program = ["kubectl", "--kubeconfig", &self.offer.kubeconfig];
        let words = program.iter().chain(arguments);
        words.map(ToString::to_string).collect()
    }

    /// A query of the manifest whose only placeholder is the kubeconfig.
    pub fn query(self, id: &str) -> Ask<Output> {
        probe::query(id, [self.offer.kubeconfig.as_str()])
    }

    /// Writes the objects to `path`, and gives them to the API once all nodes have joined. `options` follow `apply`.
    pub fn apply<C>(
        self,
        cluster: &Cluster<C>,
        (path, objects): (&str, String),
        options: &[&str],
        after: &Planned,
        plan: &mut Plan,
    ) -> Planned {
        let objects = file(path).content(objects);
        let written = plan.file("objects", self.leader, objects.clone());
        let argv = self.kubectl(&[&["apply", "--filename", path], options].concat());
        plan.command("apply", self.leader, argv)
            .until(
                [
                    probe::file_is(objects).on(self.leader),
                    self.query("difference").on(self.leader),
                ],
                format!("the API has the objects of {path}"),
                30,
            )
            .timeout_s(300)
            // The step that writes the file holds nothing back if it is in sync.
            .after([&written.after([after]), after])
            .needs(milestone::KUBERNETES_JOINED, layout::answering(cluster))
    }
}

/// Evaluates `apply`. It also notices objects that somebody has changed or deleted.
pub fn is_applied<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    if *case.get::<FileMatch>(0)? != FileMatch::Same {
        return unmet("the settings have changed");
    }
    Ok(is_same(case.get(1)?)?)
}

/// Reads the query `difference`. `Err`: what differs.
pub fn is_same(difference: &Output) -> Result<(), String> {
    let text = difference.text();
    // Such as `diff -u -N /tmp/LIVE-1/apps.v1.DaemonSet.ns.name /tmp/MERGED-2/apps.v1.DaemonSet.ns.name`.
    let objects = text.lines().filter(|line| line.starts_with("diff "));
    let objects: Vec<&str> = objects.filter_map(|it| it.rsplit('/').next()).collect();
    match (difference.status, objects.as_slice()) {
        (0, _) => Ok(()),
        (DIFFERS, [one]) => Err(format!("the API lacks {one}, or it differs")),
        (DIFFERS, [one, ..]) => Err(format!("{} objects differ, such as {one}", objects.len())),
        _ => Err(api::reason(difference)),
    }
}
