//! What is installed: whether the cluster exists, and which machines belong to it.

use crate::config::layout::{self, Endpoint};
use crate::config::version::Version;
use crate::config::{Config, ENCRYPTION, paths};
use crate::facts::answers::{Answers, ControlPlane, NodeFacts};
use crate::facts::api_objects::{Addon, Cordon};
use crate::facts::applied;
use crate::facts::authorities::Authorities;
use crate::facts::etcd::{self, Member};
use crate::facts::installed::{self, Installed};
use crate::facts::node_report::NodeReport;
use arcus_kubernetes::admin::Admin;
use arcus_kubernetes::api::{self, Listed};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// The state of all nodes.
pub struct State<'a> {
    pub endpoint: Endpoint<'a>,
    machines: PerNode<NodeFacts>,
    reports: BTreeMap<String, NodeReport>,
    /// Control planes that have the administrator's kubeconfig, so they belong to the cluster.
    members: Vec<&'a Node>,
    /// All control planes answered, and none has Kubernetes.
    has_no_cluster: bool,
    /// The operator has not configured the encryption of Secrets.
    wants_key: bool,
    /// All control planes have said with which file their API server encrypts.
    knows_encryption: bool,
    /// The job that creates the cluster.
    init: Observed<Option<JobFact>>,
    /// The control plane that runs commands for the whole cluster.
    pub leader: &'a Node,
    planes: PerNode<ControlPlane>,
    /// Nodes as the API lists them, sorted by name.
    pub listed: Observed<Vec<Listed>>,
    /// Read only if a node is cordoned.
    cordons: Vec<Cordon>,
    /// Members of etcd.
    pub etcd: Observed<Vec<Member>>,
    /// Settings of the cluster.
    pub installed: Observed<Installed>,
}

/// Whether a node belongs to the cluster.
#[derive(Debug, Clone, PartialEq)]
pub enum Standing {
    Joined,
    /// It has no Kubernetes. If the cluster lists it, its machine was replaced.
    Bare {
        replaced: bool,
    },
    /// It has files of Kubernetes, but the cluster does not list it: joining failed, or etcd has lost it.
    Left,
    /// It joins now.
    Joining,
    /// It did not answer, and the API does not list it.
    Unknown,
}

impl<'a> State<'a> {
    /// Reads all nodes in one round trip.
    pub fn look(cluster: &'a Cluster<Config>, endpoint: Endpoint<'a>) -> Self {
        let Answers {
            machines,
            planes,
            init,
        } = cluster.survey(Answers::ask(cluster, endpoint.first));
        let mut members = layout::control_planes(cluster);
        let has_no_cluster =
            (planes.iter()).all(|(_, it)| it.kubeconfig.is_known_and(Option::is_none));
        members.retain(|it| planes.of(it).kubeconfig.is_known_and(Option::is_some));
        // The oldest stays the same while others join. It needs etcd to change members.
        let listed = members.iter().find_map(|it| planes.of(it).listed.known());
        let age = |node: &&Node| {
            let lacks_etcd = planes.of(node).etcd_members().is_none();
            let entry = listed.and_then(|nodes| api::find(nodes, &node.name));
            (lacks_etcd, entry.is_none(), entry.map(|it| &it.created))
        };
        let leader = (members.iter().copied().min_by_key(age)).unwrap_or(endpoint.first);
        let seen = planes.of(leader);
        let has_cordon = seen
            .listed
            .is_known_and(|all| all.iter().any(|it| it.cordoned));
        let cordons = has_cordon.then(|| cluster.ask_node(leader, probe::list::<Cordon>()));
        let report =
            |(name, it): (&str, &NodeFacts)| (name.to_owned(), NodeReport::seen(&it.report));
        let reports: BTreeMap<String, NodeReport> = machines.iter().map(report).collect();
        let knows = |(name, _): (&str, _)| reports[name].encryption.first().is_ok();
        let knows_encryption = planes.iter().all(knows);
        State {
            knows_encryption,
            reports,
            cordons: cordons
                .and_then(|it| it.or_problem().ok())
                .unwrap_or_default(),
            listed: by_name(&seen.listed),
            etcd: api::parsed(seen.etcd.clone(), etcd::members, leader),
            installed: Installed::seen(&seen.installed, leader),
            wants_key: cluster.config.wants_key(),
            endpoint,
            machines,
            members,
            has_no_cluster,
            init,
            leader,
            planes,
        }
    }

    pub fn machine(&self, node: &Node) -> &NodeFacts {
        self.machines.of(node)
    }

    pub fn plane(&self, node: &Node) -> &ControlPlane {
        self.planes.of(node)
    }

    /// The node in the API. `None`: it is not listed, or the API does not answer.
    pub fn entry(&self, node: &Node) -> Option<&Listed> {
        let nodes = self.listed.known()?;
        nodes.get(nodes.binary_search_by(|it| it.name.cmp(&node.name)).ok()?)
    }

    /// `kubectl` on the leader.
    pub fn admin(&self) -> Admin<'a> {
        Admin {
            node: self.leader,
            program: ["kubectl", "--kubeconfig", paths::ADMIN],
        }
    }

    /// Whether a control plane belongs to the cluster, also if its installation was interrupted.
    pub fn exists(&self) -> bool {
        !self.members.is_empty()
    }

    /// The control plane that `kubeadm init` creates the cluster on. `None`: the cluster exists without it, so it joins
    /// like the others.
    pub fn founder(&self) -> Option<&'a Node> {
        let first = self.endpoint.first;
        let is_member = self.members.iter().any(|node| node.name == first.name);
        // Its new machine has the files of a member before `kubeadm join` has ended.
        let still_joins = self.members.len() > 1 && self.failed_to_join(first);
        (self.members.is_empty() || is_member && !still_joins).then_some(first)
    }

    /// Control planes that belong to the cluster, by name.
    pub fn members(&self) -> &[&'a Node] {
        &self.members
    }

    /// A worker of this cluster, if no control plane has Kubernetes any more.
    pub fn orphan<'c>(&self, cluster: &'c Cluster<Config>) -> Option<&'c Node> {
        let has_kubelet = |node: &&Node| self.machine(node).kubelet.is_known_and(Option::is_some);
        let mut nodes = layout::all(cluster).into_iter();
        nodes.find(|node| self.has_no_cluster && has_kubelet(node))
    }

    /// Refuses control planes with different data: nobody knows which is right.
    pub fn split(&self) -> Option<Problem> {
        let settled = |node: &&&Node| self.standing(node) != Standing::Joining;
        let mut known = self.members.iter().filter(settled).filter_map(|node| {
            let members = self.plane(node).etcd_members()?;
            // Others can have installed etcd with another address than that of the node.
            etcd::find(&members, &node.address)?;
            let id = etcd::cluster_id(self.plane(node).etcd.known()?)?;
            Some((node, id, members))
        });
        let lists = |members: &[Member], node: &Node| etcd::find(members, &node.address).is_some();
        let (first, id, members) = known.next()?;
        // The first control plane starts an empty cluster with the old id if its data is lost.
        let (other, ..) = known.find(|(other, other_id, others)| {
            *other_id != id || lists(&members, other) != lists(others, first)
        })?;
        let message = format!(
            "{} and {} have different data in etcd",
            first.name, other.name
        );
        Some(problem("kubernetes.two-clusters", message).help(
            "one of them lost its data, or returned after a snapshot was restored: switch it off, reinstall it, and run `arcus apply`",
        ))
    }

    /// Whether `kubeadm init` has finished. An interrupted one continues.
    pub fn is_initialised(&self) -> bool {
        let first = self.endpoint.first;
        let is_first = |node: &&Node| node.name == first.name;
        if self.members.iter().any(|node| !is_first(node)) {
            return true;
        }
        let listed = self.listed.known().map(Vec::as_slice);
        self.exists()
            && self
                .init
                .is_known_and(|job| has_finished(job.as_ref(), first, listed))
    }

    /// What can be wrong on this node.
    pub fn report(&self, node: &Node) -> &NodeReport {
        &self.reports[&node.name]
    }

    /// Whether a running cluster has Secrets in clear, and can get the key of Arcus now.
    pub fn lacks_encryption(&self) -> bool {
        let reports = || self.members.iter().map(|it| self.report(it));
        let mut files = reports().flat_map(|it| it.encryption.all());
        // The operator's own key has left the cluster file.
        let drops_own = self.members.iter().any(|it| {
            applied::had(self, it).is_known_and(|had| !had["api-server"][ENCRYPTION].is_null())
        });
        let is_open = |installed: &Installed| match installed.has_key() {
            true => reports().any(|it| it.reading_key.evidence().is_some()),
            false => drops_own || !installed.has_encryption(),
        };
        self.wants_key
            && self.knows_encryption
            && self.is_initialised()
            && !self.is_restoring()
            && self.installed.is_known_and(is_open)
            && (drops_own || files.all(|it| [paths::KEY, paths::READING_KEY].contains(&it)))
    }

    /// Whether the cluster has the key of Arcus for its Secrets, or gets it in this apply.
    pub fn encrypts(&self) -> bool {
        match self.is_initialised() {
            true => self.installed.is_known_and(Installed::has_key) || self.lacks_encryption(),
            false => self.wants_key,
        }
    }

    /// `name`: `coredns` or `kube-proxy`.
    pub fn addon(&self, name: &str) -> &Addon {
        &self.plane(self.leader).addons[name]
    }

    pub fn has_addon(&self, name: &str) -> bool {
        self.addon(name).workload.is_known_and(Option::is_some)
    }

    /// Whether the last attempt to join has failed or still runs, so the node has never worked.
    fn failed_to_join(&self, node: &Node) -> bool {
        let failed = |job: &Option<JobFact>| job.as_ref().is_some_and(|job| job.status != Some(0));
        self.machine(node).join.is_known_and(failed)
    }

    /// Whether the cluster is created, and the node belongs to it.
    pub fn has_joined(&self, node: &Node) -> bool {
        self.is_initialised() && self.standing(node) == Standing::Joined
    }

    /// Whether the node works, but somebody has deleted it from the API.
    pub fn is_deleted(&self, node: &Node) -> bool {
        self.has_joined(node) && self.listed.known().is_some() && self.entry(node).is_none()
    }

    /// Whether a reset of this node would destroy something that works. A restore or repair moves the data aside.
    pub fn has_something_to_lose(&self, node: &Node) -> bool {
        let is_emptied = self.members.iter().any(|member| member.name == node.name)
            && self.report(node).etcd_files.has("member") == Ok(false);
        !self.failed_to_join(node) && !is_emptied
    }

    /// Version of the API on this node. `None`: it has none, or does not answer.
    pub fn version(&self, node: &Node) -> Option<Version> {
        installed::version_of(self.planes.get(&node.name)?.version.known()?).ok()
    }

    /// Whether the node has programs, and the cluster does not say which version it needs.
    pub fn may_differ(&self, node: &Node) -> bool {
        self.installed.known().is_none() && self.machine(node).kubelet.is_known_and(Option::is_some)
    }

    /// Whether Arcus keeps new pods away from this node.
    pub fn is_closed(&self, node: &Node) -> bool {
        // A restored cluster has the cordon, but no machine has the note.
        let is_restored = || self.has_own_cordon(node) && self.has_joined(node);
        self.machine(node)
            .closed
            .is_known_and(|note| note.is_some() || is_restored())
    }

    fn has_own_cordon(&self, node: &Node) -> bool {
        self.cordons
            .iter()
            .any(|it| it.node == node.name && it.of_arcus.is_some())
    }

    /// Whether `arcus restore` is building the cluster from a backup.
    pub fn is_restoring(&self) -> bool {
        self.report(self.endpoint.first)
            .restoring
            .evidence()
            .is_some()
    }

    /// Whether others keep new pods away from this node. That stays so.
    pub fn stays_closed(&self, node: &Node) -> bool {
        self.entry(node).is_some_and(|it| it.cordoned)
            && !self.is_closed(node)
            && !self.has_own_cordon(node)
    }

    /// Whether Arcus has changed the address of the API in the kubelet's kubeconfig.
    pub fn has_moved(&self, node: &Node) -> bool {
        self.machine(node).old_kubelet.is_known_and(Option::is_some)
    }

    /// The address in its settings, if the machine no longer has it.
    pub fn old_address(&self, node: &Node) -> Option<&str> {
        let stored = self.report(node).own_address.evidence();
        arcus_sdk::recovery::moved_from(stored, &self.machine(node).interfaces)
    }

    /// The same state, with the first of these control planes that knows the cluster as leader.
    pub fn led_by(self, mut nodes: impl Iterator<Item = &'a Node>) -> Option<Self> {
        let leader = nodes.find(|node| self.knows_nodes(node))?;
        Some(self.with_leader(leader))
    }

    /// The same state, with another leader than `node` if there is one. A node that is starting would take the lead in
    /// the middle of a run, and the steps are approved only for the first leader.
    pub fn beside(self, node: &Node) -> Self {
        let mut members = self.members.iter().copied();
        match members.find(|it| it.name != node.name && self.runs_etcd(it)) {
            Some(leader) => self.with_leader(leader),
            None => self,
        }
    }

    fn with_leader(mut self, leader: &'a Node) -> Self {
        self.leader = leader;
        let seen = self.planes.of(self.leader);
        self.listed = by_name(&seen.listed);
        self.etcd = api::parsed(seen.etcd.clone(), etcd::members, self.leader);
        self
    }

    /// Whether the API answers this control plane.
    pub fn knows_nodes(&self, node: &Node) -> bool {
        self.plane(node).listed.known().is_some()
    }

    /// Whether etcd on this control plane answers.
    pub fn runs_etcd(&self, node: &Node) -> bool {
        self.plane(node).etcd_members().is_some()
    }

    /// Unknown for a node that must leave first: `kubeadm reset` deletes its files and certificates.
    pub fn after_leaving(&self, node: &Node) -> Observed<()> {
        match self.standing(node) {
            Standing::Left => Unknown(problem("kubernetes.changes", "the node has left")),
            _ => Known(()),
        }
    }

    /// Whether the machine answers.
    pub fn answers(&self, node: &Node) -> bool {
        self.machine(node).kubelet.known().is_some()
    }

    /// Whether the node belongs to the cluster.
    pub fn standing(&self, node: &Node) -> Standing {
        let machine = self.machine(node);
        let is_listed = self.entry(node).is_some();
        let (Known(kubelet), Known(join)) = (&machine.kubelet, &machine.join) else {
            return match is_listed {
                true => Standing::Joined,
                false => Standing::Unknown,
            };
        };
        if join.as_ref().is_some_and(|job| job.running) {
            return Standing::Joining;
        }
        let member = |members: &Vec<Member>| etcd::find(members, &node.address).cloned();
        if kubelet.is_none() {
            let is_plane = layout::is_control_plane(node);
            let replaced = is_listed
                || is_plane && self.etcd.is_known_and(|members| member(members).is_some());
            return Standing::Bare { replaced };
        }
        // Without an answer, a machine with Kubernetes stays as it is.
        let is_missing = match (&self.listed, &self.etcd) {
            (Known(_), Known(members)) => {
                let votes = member(members).is_some_and(|member| member.votes());
                // A kubelet with a valid certificate registers its node again.
                let can_register = !self.failed_to_join(node)
                    && !self.is_elsewhere(node)
                    && machine.mark.is_known_and(Option::is_some)
                    && self
                        .report(node)
                        .expiry()
                        .is_some_and(|(_, has_expired)| !has_expired);
                !is_listed && !can_register || layout::is_control_plane(node) && !votes
            }
            _ => self.has_no_cluster,
        };
        match is_missing {
            true => Standing::Left,
            false => Standing::Joined,
        }
    }

    /// A node that belonged to the cluster and joins again.
    pub fn returning<'c>(&self, cluster: &'c Cluster<Config>) -> Option<&'c Node> {
        let returns = |node: &&Node| {
            let standing = self.standing(node);
            matches!(standing, Standing::Left | Standing::Bare { replaced: true })
                || self.is_deleted(node)
        };
        layout::all(cluster).into_iter().find(returns)
    }

    /// Whether the machine belongs to this cluster, but others have installed its Kubernetes.
    pub fn is_adopted(&self, node: &Node) -> bool {
        let machine = self.machine(node);
        self.exists()
            && machine.kubelet.is_known_and(Option::is_some)
            && machine.mark.is_known_and(Option::is_none)
            && self.shares_authority(node) == Some(true)
    }

    /// Whether the machine trusts the authority of another cluster: somebody has moved it there.
    pub fn is_elsewhere(&self, node: &Node) -> bool {
        self.shares_authority(node) == Some(false)
    }

    /// Whether the machine trusts the same authority as the leader. A renewed one has another file, but the same key.
    fn shares_authority(&self, node: &Node) -> Option<bool> {
        let digest = |node| Some(&self.machine(node).authority.known()?.as_ref()?.sha256);
        let key = |node| {
            Some(
                Authorities::of(self.report(node))
                    .main()?
                    .public_key
                    .clone(),
            )
        };
        let has_same_file = digest(node)? == digest(self.leader)?;
        Some(has_same_file || key(node).is_some_and(|own| Some(own) == key(self.leader)))
    }

    /// Refuses machines whose Kubernetes belongs to another cluster.
    pub fn foreign(&self, cluster: &Cluster<Config>, nodes: &[&Node]) -> Vec<Problem> {
        let problem_of = |node: &&Node| {
            let machine = self.machine(node);
            let runs = |unit: &Option<ServiceFact>| unit.as_ref().is_some_and(|it| it.active);
            if machine.rke2.iter().any(|it| it.is_known_and(runs)) {
                let message = format!(
                    "RKE2 runs on {}, and kubeadm would start a second, empty cluster",
                    node.name
                );
                let help = "write `use: rke2`, or use another machine";
                return Some(problem("kubernetes.foreign", message).on(node).help(help));
            }
            let Known(mark) = &machine.mark else {
                return None;
            };
            let id = mark.as_ref().map(|mark| mark.text().trim().to_owned());
            if machine.kubelet.is_known_and(Option::is_none)
                || id.as_ref() == Some(&cluster.cluster_id)
                || self.is_adopted(node)
            {
                return None;
            }
            let (message, help) = match id {
                Some(id) => (
                    format!("{} belongs to the cluster with the id {id}", node.name),
                    format!("use its cluster file; if that is lost, remove {} on the node, and Arcus adopts its Kubernetes", paths::MARK),
                ),
                None => (
                    format!("{} already has a Kubernetes that does not belong to this cluster", node.name),
                    "use another machine, or delete that Kubernetes with `kubeadm reset`; for a cluster that somebody else runs, write `kubernetes: { use: existing }`".into(),
                ),
            };
            Some(problem("kubernetes.foreign", message).on(node).help(help))
        };
        nodes.iter().filter_map(problem_of).collect()
    }
}

/// Whether the job that created the cluster has succeeded. An adopted cluster has no record of it. Then only an API that
/// answers without this node shows that it has not: a cluster that is down must not be created again.
pub fn has_finished(job: Option<&JobFact>, founder: &Node, listed: Option<&[Listed]>) -> bool {
    match job {
        Some(job) => !job.running && job.status == Some(0),
        None => listed.is_none_or(|nodes| api::find(nodes, &founder.name).is_some()),
    }
}

fn by_name(nodes: &Observed<Vec<Listed>>) -> Observed<Vec<Listed>> {
    nodes.clone().map(|mut nodes| {
        nodes.sort_by(|one, other| one.name.cmp(&other.name));
        nodes
    })
}
