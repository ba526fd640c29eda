//! Drills whose names begin with `app-`: a machine fails, and a test application must keep answering at the virtual
//! address. It must not lose what it has stored. Each drill brings the application and removes it.

use arcus_sdk::prelude::*;

/// The application's objects, with words in capitals for what differs.
const OBJECTS: &str = include_str!("test_app.yaml");
/// Its namespace, and its directory in the shared one.
const NAME: &str = "arcus-drill";
/// Path of its program.
const PATH: &str = "/cgi-bin/numbers";
/// The application gets the first of these ports that is free on all gateways.
const PORTS: std::ops::Range<u16> = 8090..8190;
/// Milliseconds between two requests. Each is a synced write, which slow disks must be able to follow.
const EVERY: u32 = 100;
/// Longest time in seconds until the application answers on all gateways, also after a reboot.
const STARTS: u32 = 180;

/// Longest outage in milliseconds, and duration of an isolation in seconds. The address must move.
const ADDRESS: (u32, u32) = (5_000, 20);
/// The same for a machine that stores files. GlusterFS waits for it, by default for up to 20 s.
const STORAGE: (u32, u32) = (30_000, 45);
/// Requests to the API: interval and longest outage in milliseconds. The address must move, and etcd elect a leader.
pub const API: (u32, u32) = (500, 15_000);

/// What the drills need from a Kubernetes plugin.
///
/// Its manifest must permit `v1/pods`, the query `ready`, and the commands that [`TestApp::steps`] needs. Its
/// goals must have `test-app`, with [`answers`].
pub struct TestApp<'a> {
    /// All nodes of Kubernetes.
    pub nodes: Vec<&'a Node>,
    /// Those that have `kubectl`. Three survive the loss of one.
    pub control_planes: Vec<&'a Node>,
    /// `kubectl` with the arguments that it always needs.
    pub kubectl: &'a [&'a str],
    /// A path on control planes for the application's objects.
    pub file: &'a str,
    /// A container image with BusyBox.
    pub image: &'a str,
}

object! {
    pub(crate) struct HostPorts in "v1/pods" {
        pub ports: Vec<u16> = "spec.containers[*].ports[*].hostPort",
    }
}

survey! {
    struct Facts(gateways: &[&Node], planes: &[&Node]) {
        interfaces: PerNode<Observed<Vec<NetworkInterface>>> = survey::each(gateways.iter().copied(), probe::interfaces()),
        sockets: PerNode<Observed<Vec<Socket>>> = survey::each(gateways.iter().copied(), probe::sockets()),
        pods: PerNode<Observed<Vec<HostPorts>>> = survey::each(planes.iter().copied(), probe::list::<HostPorts>()),
    }
}

/// Where the application answers now.
struct Place<'a> {
    address: &'a str,
    port: u16,
    gateways: Vec<&'a Node>,
    /// The gateway that has the address.
    holder: &'a Node,
    /// Directory for its data. `None`: it stores nothing.
    directory: Option<String>,
}

impl<'a> TestApp<'a> {
    /// The drills that are possible now: one machine of each role fails, but none twice in the same way.
    pub fn drills<C>(&self, cluster: &'a Cluster<C>) -> Vec<Drill> {
        let Some(place) = self.place(cluster) else {
            return Vec::new();
        };
        let servers = servers(cluster).filter(|_| place.directory.is_some());
        let servers: Vec<&Node> = servers.collect();
        let has_other_role = |node: &Node| {
            let mut roles = [&place.gateways, &self.control_planes, &servers].into_iter();
            roles.any(|nodes| is_one_of(nodes, node))
        };
        let mut workers = self.nodes.iter().filter(|node| !has_other_role(node));
        let roles = [
            ("gateway", Some(&place.holder)),
            ("control-plane", self.control_planes.first()),
            ("storage", servers.first()),
            ("worker", workers.next()),
        ];
        let mut lost: Vec<&Node> = Vec::new();
        let mut drills = Vec::new();
        for (role, node) in roles {
            let Some(node) = node.filter(|node| !is_one_of(&lost, node)) else {
                continue;
            };
            let mut others = self.control_planes.iter();
            let runner = others.find(|other| other.name != node.name);
            if let Some(runner) = runner.filter(|_| self.can_fail(cluster, node)) {
                let limits = match is_one_of(&servers, node) {
                    true => STORAGE,
                    false => ADDRESS,
                };
                lost.push(node);
                drills.extend(self.of_node(&place, role, node, runner, limits));
            }
        }
        drills
    }

    /// Whether the cluster survives the loss of this node: others vote, and others have its files.
    fn can_fail<C>(&self, cluster: &Cluster<C>, node: &Node) -> bool {
        let mut offers = cluster.offers.storage.iter();
        (!is_one_of(&self.control_planes, node) || self.control_planes.len() > 2)
            && !offers.any(|(_, offer)| offer.local.contains(&node.name))
    }

    /// `None`: the application could not answer at a virtual address after the loss of a gateway.
    fn place<C>(&self, cluster: &'a Cluster<C>) -> Option<Place<'a>> {
        let gateway = cluster.offers.gateway.as_ref()?;
        let gateways = cluster.named(&gateway.nodes);
        if gateways.len() < 2 || !gateways.iter().all(|node| is_one_of(&self.nodes, node)) {
            return None;
        }
        let seen = cluster.survey(Facts::ask(&gateways, &self.control_planes));
        let has_address = |node: &&Node| {
            let interfaces = seen.interfaces.of(node);
            interfaces.is_known_and(|all| all.with_address(&gateway.address).is_some())
        };
        let holder = gateways.iter().copied().find(has_address)?;
        // Ports of pods are in no list of sockets.
        let (_, pods) = seen.pods.known().next()?;
        let is_free = |port: &u16| {
            let mut sockets = seen.sockets.iter();
            sockets.all(|(_, it)| it.is_known_and(|all| all.tcp(*port).is_none()))
                && !pods.iter().any(|pod| pod.ports.contains(port))
        };
        let mut mounted = gateways.iter().chain(&self.control_planes);
        let shared = cluster.requirements.shared.as_ref();
        let shared = shared.filter(|shared| {
            shared.attach && mounted.all(|node| shared.nodes.contains(&node.name))
        });
        Some(Place {
            address: &gateway.address,
            port: PORTS.into_iter().find(is_free)?,
            directory: shared.map(|shared| format!("{}/{NAME}", shared.path)),
            holder,
            gateways,
        })
    }

    /// Two drills that take away this node. `runner` starts and removes the application, and watches the API.
    fn of_node(
        &self,
        place: &Place<'_>,
        role: &str,
        node: &Node,
        runner: &Node,
        (at_most, isolation): (u32, u32),
    ) -> [Drill; 2] {
        let local = Node {
            name: "local".into(),
            address: String::new(),
            roles: vec![],
            labels: vec![],
        };
        let check = match place.directory {
            Some(_) => post(place.address, place.port, PATH),
            None => connect(place.address, place.port),
        };
        let title = |what: &str| {
            format!(
                "{what} {}, while an application answers at {}",
                node.name, place.address
            )
        };
        let drill = |builder: DrillBuilder| {
            builder
                .before_fault(self.steps(place, runner))
                .monitor("application", &local, check.clone(), EVERY, at_most)
                .monitor("api", runner, responds("ready", []), API.0, API.1)
                .during_fault("test-app", runner, place.requests(), EXPECTED, STARTS)
                .drill()
        };
        let id = |fault: &str| format!("app-{role}-{fault}");
        [
            drill(DrillBuilder::isolate(
                id("isolate"),
                title("isolate"),
                node,
                isolation,
            )),
            drill(DrillBuilder::power(id("power"), title("power off"), node)),
        ]
    }

    /// Starts the application on all gateways.
    fn steps(&self, place: &Place<'_>, runner: &Node) -> Plan {
        let mut steps = Plan::default();
        if let Some(directory) = &place.directory {
            steps
                .directory("test-app-directory", runner, directory, 0o777)
                .undo(command(&["rm", "-rf", directory]));
        }
        steps
            .file(
                "test-app-objects",
                runner,
                file(self.file).content(self.objects(place)),
            )
            .undo(Action::Absent(self.file.into()));
        let kubectl = |arguments: &[&str]| command(&[self.kubectl, arguments].concat());
        let stop = [
            "delete",
            "namespace",
            NAME,
            "--ignore-not-found",
            "--timeout=180s",
        ];
        steps
            .action(
                "test-app",
                runner,
                "start a test application",
                kubectl(&["apply", "--filename", self.file]),
                200,
            )
            .until(place.requests(), EXPECTED, STARTS)
            .undo(kubectl(&stop));
        steps
    }

    fn objects(&self, place: &Place<'_>) -> String {
        let names = place.gateways.iter().map(|node| format!("{:?}", node.name));
        let gateways: Vec<String> = names.collect();
        let volume = match &place.directory {
            // Without the mount there is no such directory, and the pod does not start.
            Some(path) => format!("hostPath: {{ path: {path}, type: Directory }}"),
            None => "emptyDir: {}".to_owned(),
        };
        OBJECTS
            .replace("GATEWAYS", &gateways.join(", "))
            .replace("PORT", &place.port.to_string())
            .replace("VOLUME", &volume)
            .replace("IMAGE", self.image)
    }
}

/// What [`answers`] checks.
const EXPECTED: &str = "the test application answers on every gateway";

impl Place<'_> {
    /// The requests for [`answers`]: each gateway tries itself.
    fn requests(&self) -> Vec<Request> {
        let reach = |node: &&Node| probe::reach(&node.address, self.port).on(node);
        self.gateways.iter().map(reach).collect()
    }
}

/// Evaluates `test-app`.
pub fn answers<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let reached = case.all::<Reachability>()?;
    match reached
        .iter()
        .find(|(_, reached)| **reached != Reachability::Open)
    {
        Some((node, _)) => unmet(format!("it does not answer on {node}")),
        None => met(),
    }
}

fn is_one_of(nodes: &[&Node], node: &Node) -> bool {
    nodes.iter().any(|own| own.name == node.name)
}

/// Nodes that clients of the shared directory ask, in this order.
fn servers<C>(cluster: &Cluster<C>) -> impl Iterator<Item = &Node> {
    let offers = cluster.offers.storage.iter();
    let servers = offers.flat_map(|(_, offer)| &offer.servers);
    servers.filter_map(|(address, _)| cluster.nodes.iter().find(|node| node.address == *address))
}

fn command(argv: &[&str]) -> Action {
    Action::Command(Command {
        argv: argv.iter().map(ToString::to_string).collect(),
        stdin: Vec::new(),
        ignore_exit_status: false,
    })
}
