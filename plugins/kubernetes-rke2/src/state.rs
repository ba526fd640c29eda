//! What is installed: whether the cluster exists, and which machines belong to it.

use crate::config::Config;
use crate::release::Release;
use crate::{machine, paths, settings};
use arcus_kubernetes::admin::Admin;
use arcus_kubernetes::api::{self, Listed};
use arcus_kubernetes::layout::{self, Endpoint};
use arcus_sdk::copies::{self, Kept};
use arcus_sdk::prelude::*;

/// The state of all nodes.
pub struct State<'a> {
    pub endpoint: Endpoint<'a>,
    machines: PerNode<Machine>,
    /// Servers that belong to a cluster, also if their first start was interrupted.
    members: Vec<&'a Node>,
    /// Nodes as each server lists them.
    views: PerNode<Observed<Vec<Listed>>>,
    /// The server that runs commands for the whole cluster.
    pub leader: &'a Node,
    /// Nodes as the leader lists them.
    pub listed: Observed<Vec<Listed>>,
}

probes! {
    pub struct Machine(node: &Node) {
        pub facts: machine::Facts = machine::Facts::ask(),
        /// Id of the cluster that it belongs to. `None`: Arcus has installed nothing.
        pub mark: Observed<Option<FileFact>> = probe::content(paths::MARK, 100),
        started: Observed<Option<FileFact>> = probe::file(first_file(node)),
        pub settings: Observed<Option<FileFact>> = probe::content(paths::SETTINGS, 16_384),
        pub registries: Observed<Option<FileFact>> = probe::file(paths::REGISTRIES),
        /// Why Arcus keeps new pods away.
        pub closed: Observed<Option<FileFact>> = probe::content(paths::CLOSED, 100),
        /// The service of the other role.
        pub other_unit: Observed<Option<ServiceFact>> = probe::service(other_unit(node)),
        /// RKE2 has no such service, but kubeadm has.
        pub kubelet: Observed<Option<ServiceFact>> = probe::service("kubelet.service"),
        pub certificates: Observed<Output> = probe::query("certificates", []),
        pub pause_image: Option<Observed<Output>> = layout::is_control_plane(node).then(|| probe::query("pause-image", [])),
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>) {
        machines: PerNode<Machine> = survey::each_of(layout::all(cluster), Machine::ask),
        views: PerNode<Observed<Vec<Listed>>> = survey::each(layout::control_planes(cluster), probe::list::<Listed>()),
    }
}

/// The service of RKE2 on this node.
pub fn unit(node: &Node) -> &'static str {
    match layout::is_control_plane(node) {
        true => "rke2-server.service",
        false => "rke2-agent.service",
    }
}

fn other_unit(node: &Node) -> &'static str {
    match layout::is_control_plane(node) {
        true => "rke2-agent.service",
        false => "rke2-server.service",
    }
}

/// A file that exists after the first start of RKE2.
pub fn first_file(node: &Node) -> &'static str {
    match layout::is_control_plane(node) {
        true => paths::SERVER_TOKEN,
        false => paths::PASSWORD,
    }
}

impl<'a> State<'a> {
    /// Reads all nodes in one round trip.
    pub fn look(cluster: &'a Cluster<Config>, endpoint: Endpoint<'a>) -> Self {
        let Facts { machines, views } = cluster.survey(Facts::ask(cluster));
        let mut members = layout::control_planes(cluster);
        members.retain(|node| machines.of(node).started.is_known_and(Option::is_some));
        let leader = oldest(&members, &views).unwrap_or(endpoint.first);
        State {
            endpoint,
            machines,
            members,
            listed: views.of(leader).clone(),
            views,
            leader,
        }
    }

    /// The same state, with another server than this one as leader. `None`: no other answers.
    pub fn without(mut self, node: &Node) -> Option<Self> {
        self.members.retain(|own| own.name != node.name);
        self.leader = oldest(&self.members, &self.views)?;
        self.listed = self.views.of(self.leader).clone();
        self.listed.known().is_some().then_some(self)
    }

    /// `kubectl` on the leader.
    pub fn admin(&self) -> Admin<'a> {
        Admin {
            node: self.leader,
            program: [paths::KUBECTL, "--kubeconfig", paths::ADMIN],
        }
    }

    pub fn machine(&self, node: &Node) -> &Machine {
        self.machines.of(node)
    }

    /// The node's entry in the API.
    pub fn entry(&self, node: &Node) -> Option<&Listed> {
        api::find(self.listed.known()?, &node.name)
    }

    /// Whether a server of the cluster file belongs to a cluster.
    pub fn exists(&self) -> bool {
        !self.members.is_empty()
    }

    /// Whether the machine answers.
    pub fn answers(&self, node: &Node) -> bool {
        self.machine(node).started.known().is_some()
    }

    /// Whether RKE2 has run on the machine.
    pub fn has_started(&self, node: &Node) -> bool {
        self.machine(node).started.is_known_and(Option::is_some)
    }

    /// Whether Arcus manages RKE2 on this machine for the first time.
    pub fn is_adopted(&self, node: &Node) -> bool {
        self.has_started(node) && self.machine(node).mark.is_known_and(Option::is_none)
    }

    /// Nodes get the leader's token. After `rke2 token rotate` on another server, that is the old one.
    pub fn compare_tokens(&self) -> Result<(), Problem> {
        let tokens = self
            .members
            .iter()
            .map(|it| (*it, &self.machine(it).started));
        let help = "copy that file from the server with the newest token to the other servers; then run `arcus apply`";
        let holder = copies::holder(Kept::Key(paths::SERVER_TOKEN), tokens);
        holder.map(drop).map_err(|it| it.help(help))
    }

    /// Whether the operator has configured registries before Arcus came.
    pub fn has_own_registries(&self, node: &Node) -> bool {
        self.is_adopted(node) && self.machine(node).registries.is_known_and(Option::is_some)
    }

    /// Whether the API knows the node, but its machine is new.
    pub fn is_replaced(&self, node: &Node) -> bool {
        self.machine(node).started.is_known_and(Option::is_none) && self.entry(node).is_some()
    }

    /// Whether this server creates the cluster.
    pub fn creates(&self, node: &Node) -> bool {
        !self.exists() && node.name == self.endpoint.first.name
    }

    /// Whether the node needs the address and the token of the cluster. The server that created it has neither.
    pub fn joins(&self, node: &Node) -> bool {
        let has_server = |file: &Option<FileFact>| {
            file.as_ref()
                .is_some_and(|file| settings::has_server(&file.text()))
        };
        let joined = self.machine(node).settings.is_known_and(has_server);
        match layout::is_control_plane(node) {
            true => joined || !self.creates(node) && !self.has_started(node),
            false => true,
        }
    }

    /// Whether others keep new pods away from the node. That stays so.
    pub fn stays_closed(&self, node: &Node) -> bool {
        !self.is_closed(node) && self.entry(node).is_some_and(|entry| entry.cordoned)
    }

    /// Whether the node runs an older release.
    pub fn is_old(&self, node: &Node, release: Release) -> bool {
        let own = self.entry(node).map(|entry| Release::parse(&entry.version));
        self.has_started(node) && own.flatten().is_some_and(|own| own < release)
    }

    /// Whether Arcus keeps new pods away from the node, because its upgrade or removal has begun and not ended.
    pub fn is_closed(&self, node: &Node) -> bool {
        self.machine(node).closed.is_known_and(Option::is_some)
    }
}

/// The server that joined first: it stays the same while others join.
fn oldest<'a>(members: &[&'a Node], views: &PerNode<Observed<Vec<Listed>>>) -> Option<&'a Node> {
    let age = |node: &&&Node| {
        let own = views.of(node).known();
        let created = own.and_then(|nodes| Some(api::find(nodes, &node.name)?.created.clone()));
        (created.is_none(), created)
    };
    members.iter().min_by_key(age).copied()
}
