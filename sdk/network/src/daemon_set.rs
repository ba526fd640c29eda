//! Networks that Kubernetes runs on every node: installs them from their official manifest, and verifies them.

use crate::{any_answer, other_networks, peers};
use arcus_kubernetes::api;
use arcus_sdk::{FileSpec, prelude::*};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Seconds in which the pods of a new network may start.
const SETTLE: u32 = 120;
/// Seconds until the network runs on all nodes. They download its images first.
const RUNNING_S: u32 = 600;
/// Number of pods that are tried on each node.
const TRIED: usize = 2;
/// The port of the kubelet.
const KUBELET: u16 = 10250;

/// A network with an official manifest, and the names there. The plugin's own manifest permits the commands and queries
/// here.
pub struct DaemonSet {
    /// Name of the network, of the artifact and of the folder on the nodes.
    pub network: &'static str,
    pub namespace: &'static str,
    /// Name of the daemon set.
    pub name: &'static str,
    /// The container that connects the node.
    pub container: &'static str,
    /// The volume for CNI programs.
    pub programs: &'static str,
    /// What to check if pods do not answer.
    pub help: &'static str,
}

/// A setting that cannot change after the installation.
pub struct Fixed<'a> {
    /// Its key in the cluster file.
    pub key: &'static str,
    /// The text before its value in the patches.
    pub marker: &'static str,
    pub value: &'a str,
}

/// A running pod.
struct Pod {
    node: String,
    owner: String,
    is_ready: bool,
    /// `None`: it uses the network of its node.
    address: Option<String>,
}

/// Whether the cluster file has a Kubernetes plugin. Its offer comes too late, because it needs that of the network.
/// But all of these plugins declare this role.
pub fn is_on_kubernetes<C>(cluster: &Cluster<C>) -> bool {
    !cluster.role("control-plane").is_empty()
}

/// The control planes. The first is installed first: it holds the virtual address.
fn control_planes<'a, C>(cluster: &'a Cluster<C>, kubernetes: &KubernetesOffer) -> Vec<&'a Node> {
    let names = kubernetes.nodes.iter();
    let mut nodes: Vec<&Node> = names.filter_map(|name| cluster.node(name)).collect();
    if let Some(gateway) = &cluster.offers.gateway {
        nodes.sort_by_key(|node| !gateway.nodes.contains(&node.name));
    }
    nodes
}

impl DaemonSet {
    /// The folder on control planes that `kubectl` reads.
    fn folder(&self) -> String {
        format!("/var/lib/arcus-{}", self.network)
    }

    /// The part of the daemon set that depends on the cluster: the folder of the CNI programs, and these variables.
    pub fn patch<C>(&self, cluster: &Cluster<C>, variables: &Value) -> Value {
        let pods = cluster.requirements.pods.as_ref();
        let programs = pods.map_or("/opt/cni/bin", |pods| pods.cni_programs.as_str());
        let spec = json!({
            "containers": [{ "name": self.container, "env": variables }],
            "volumes": [{ "name": self.programs, "hostPath": { "path": programs } }],
        });
        json!({
            "apiVersion": "apps/v1",
            "kind": "DaemonSet",
            "metadata": { "name": self.name, "namespace": self.namespace },
            "spec": { "template": { "spec": spec } },
        })
    }

    /// Installs the network. `patches` are parts of objects that replace those of the manifest. They contain `fixed`.
    pub fn plan<C>(
        &self,
        cluster: &Cluster<C>,
        kubernetes: &KubernetesOffer,
        patches: &[Value],
        fixed: &[Fixed<'_>],
        plan: &mut Plan,
    ) {
        let planes = control_planes(cluster, kubernetes);
        let api = probe::query("api", [kubernetes.kubeconfig.as_str()]);
        let folder = self.folder();
        let path = format!("{folder}/manifest.yaml");
        let artifact = file(&path).artifact(format!("{}-manifest", self.network));
        let settings = format!("{folder}/kustomization.yaml");
        let probes = (
            api,
            probe::file(&path),
            probe::file_is(artifact.clone()),
            probe::content(&settings, 8_192),
        );
        let seen = cluster.ask_each(planes.iter().copied(), probes);

        let installed: Vec<String> = seen
            .iter()
            .filter_map(|(_, (.., file))| Some(file.known()?.as_ref()?.text()))
            .collect();
        for problem in fixed
            .iter()
            .filter_map(|fixed| self.changed(fixed, &installed, &settings))
        {
            plan.problem(problem);
        }
        let has_manifest = |node: &&Node| seen.of(node).1.is_known_and(Option::is_some);
        let answers = |node: &&Node| seen.of(node).0.is_known_and(OutputText::is_ok);
        // The same one as before, if it answers.
        let leader = planes.iter().copied().filter(answers);
        let leader = leader.min_by_key(|node| !has_manifest(node));
        let Some(leader) = leader.or(planes.first().copied()) else {
            return;
        };
        // The operator provides the manifest only to install or update the network.
        let is_provided = seen
            .iter()
            .any(|(_, (_, _, same, _))| same.known().is_some());
        let manifest = match planes.iter().copied().find(has_manifest) {
            Some(node) if !is_provided => file(&path).from_node(node, &path),
            _ => artifact,
        };
        let settings = file(settings).content(kustomization(patches));

        // Each control plane has the files, so that none is needed for later changes.
        for node in planes {
            let folder = plan.directory("folder", node, &folder, 0o755);
            let written = [
                plan.file("manifest", node, manifest.clone())
                    .title(format!("copy the manifest of {}", self.network))
                    .after([&folder]),
                plan.file("settings", node, settings.clone())
                    .title(format!("write the settings of {}", self.network))
                    .after([&folder]),
            ];
            if node.name == leader.name {
                let applied = self.apply(kubernetes, node, (&manifest, &settings), &written, plan);
                self.wait(cluster, kubernetes, node, &applied, plan);
            }
        }
    }

    /// Refuses another value than that in the `installed` settings. Running pods and nodes would keep the old one.
    fn changed(&self, fixed: &Fixed<'_>, installed: &[String], path: &str) -> Option<Problem> {
        let Fixed { key, marker, value } = fixed;
        let old = installed
            .iter()
            .filter_map(|text| text.split_once(marker)?.1.split(['"', '\\']).next())
            .find(|old| old != value)?;
        let network = self.network;
        let message =
            format!("{network} was installed with `{key}: {old}`, which cannot change to {value}");
        let help = format!(
            "write `{key}: {old}`; or, if {network} has never run, remove {path} on all control planes"
        );
        Some(
            problem(format!("{network}.{key}-changed"), message)
                .at(format!("/{key}"))
                .help(help),
        )
    }

    fn apply(
        &self,
        kubernetes: &KubernetesOffer,
        leader: &Node,
        (manifest, settings): (&FileSpec, &FileSpec),
        written: &[Planned],
        plan: &mut Plan,
    ) -> Planned {
        let folder = self.folder();
        let argv = [
            "kubectl",
            "--kubeconfig",
            &kubernetes.kubeconfig,
            "apply",
            "--server-side",
            "--force-conflicts",
            "--field-manager=arcus",
            "--kustomize",
            &folder,
        ];
        plan.command("apply", leader, argv)
            .until(
                [
                    probe::query("differences", [kubernetes.kubeconfig.as_str()]).on(leader),
                    probe::file_is(manifest.clone()).on(leader),
                    probe::file_is(settings.clone()).on(leader),
                ],
                "Kubernetes has all objects of the manifest",
                30,
            )
            .title(format!("install {} on Kubernetes", self.network))
            .after(written)
            .needs_anywhere(milestone::KUBERNETES_INITIALISED)
            .provides(milestone::NETWORK_READY)
    }

    /// Refuses a bridge of an earlier cluster on a node that is new to this one. No pod can start with its address.
    pub fn refuse_old_bridges<C>(
        &self,
        cluster: &Cluster<C>,
        kubernetes: &KubernetesOffer,
        bridge: &str,
        plan: &mut Plan,
    ) {
        let seen = cluster.ask_each(cluster.pod_nodes(), (probe::interfaces(), probe::sockets()));
        for node in cluster.pod_nodes() {
            let (Known(interfaces), Known(sockets)) = seen.of(node) else {
                continue;
            };
            let addresses = interfaces
                .named(bridge)
                .into_iter()
                .flat_map(|own| &own.addresses);
            let (Some(address), None) = (
                addresses.into_iter().find(|own| !own.contains(':')),
                sockets.tcp(KUBELET),
            ) else {
                continue;
            };
            // The kubelet of a member can be stopped.
            let probes = (
                probe::query("all-pods", [kubernetes.kubeconfig.as_str()]),
                probe::file(format!("{}/manifest.yaml", self.folder())),
            );
            let known = cluster.ask_each(control_planes(cluster, kubernetes), probes);
            let may_belong = known.iter().any(|(_, (listed, manifest))| {
                match listed.known().filter(|listed| listed.is_ok()) {
                    Some(listed) => pods(listed).iter().any(|pod| pod.node == node.name),
                    None => manifest.is_known_and(Option::is_some),
                }
            });
            if !may_belong {
                let message = format!(
                    "the bridge {bridge} of {} has {address} from an earlier cluster",
                    node.name
                );
                let help = format!("run `ip link delete {bridge}` on {}", node.name);
                plan.problem(problem("network.old-bridge", message).on(node).help(help));
            }
        }
    }

    /// Waits for its pods. This is a step of its own, because nodes join only after the objects exist.
    fn wait<C>(
        &self,
        cluster: &Cluster<C>,
        kubernetes: &KubernetesOffer,
        leader: &Node,
        after: &Planned,
        plan: &mut Plan,
    ) {
        let pods = probe::query("all-pods", [kubernetes.kubeconfig.as_str()]).on(leader);
        // While a node does not answer, the step is blocked, and does not wait for its pod.
        let mut requests = vec![pods];
        requests.extend(probe::os().on_each(cluster.pod_nodes()));
        let expect = format!("{} runs on all nodes", self.network);
        plan.wait("running", leader, requests, &expect, RUNNING_S)
            .after([after])
            .needs_anywhere(milestone::KUBERNETES_JOINED);
    }

    /// Evaluates `running`.
    pub fn is_running<C>(&self, cluster: &Cluster<C>, case: &Case<'_>) -> GoalResult {
        let listed = case.get::<Output>(0)?;
        if !listed.is_ok() {
            return unmet(api::reason(listed));
        }
        let pods = pods(listed);
        for node in cluster.pod_nodes() {
            self.runs_on(node, &pods)
                .map_err(|why| format!("{}: {why}", node.name))?;
        }
        met()
    }

    /// Verifies that the network runs on every node, and connects pods on different nodes.
    pub fn verify<C>(
        &self,
        cluster: &Cluster<C>,
        kubernetes: &KubernetesOffer,
        checks: &mut Checks,
    ) {
        let members = cluster.pod_nodes();
        let mut batch = cluster.batch();
        let listed = batch.each(
            control_planes(cluster, kubernetes),
            probe::query("all-pods", [kubernetes.kubeconfig.as_str()]),
        );
        let search = other_networks::search(cluster, &members, &mut batch);
        let mut got = batch.send();
        let listed = got.take(listed);
        other_networks::check(
            checks,
            &other_networks::find(cluster, &members, self.network, search, &mut got),
        );
        let Some(listed) = any_answer(&listed) else {
            return;
        };
        let listed = listed.as_ref().map(|listed| match listed.is_ok() {
            true => Ok(pods(listed)),
            false => Err(api::reason(listed)),
        });
        for node in &members {
            checks
                .on(node, "running")
                .evaluate(&listed, |listed| match listed {
                    Ok(pods) => match self.runs_on(node, pods) {
                        Ok(()) => passed(format!("its pod of {} is Ready", self.name)),
                        Err(why) => pending(SETTLE, why),
                    },
                    Err(why) => failed(why),
                });
        }
        if let Known(Ok(pods)) = &listed {
            self.connections(cluster, &members, pods, checks);
        }
    }

    /// `Err`: why the network does not run on this node.
    fn runs_on(&self, node: &Node, pods: &[Pod]) -> Result<(), String> {
        let own = |pod: &&Pod| pod.owner == self.name && pod.node == node.name;
        match pods.iter().find(own) {
            Some(pod) if pod.is_ready => Ok(()),
            Some(_) => Err(format!("its pod of {} is not Ready", self.name)),
            None => Err(format!("it has no pod of {}", self.name)),
        }
    }

    /// Sends packets from each node to pods on others.
    fn connections<C>(
        &self,
        cluster: &Cluster<C>,
        members: &[&Node],
        pods: &[Pod],
        checks: &mut Checks,
    ) {
        let mut addresses: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for pod in pods.iter().filter(|pod| pod.is_ready) {
            let own = addresses.entry(&pod.node).or_default();
            own.extend(pod.address.as_deref().filter(|_| own.len() < TRIED));
        }
        addresses.retain(|_, own| !own.is_empty());
        let others = |place: usize| {
            let mut others = peers(members, place);
            others.retain(|other| addresses.contains_key(other.name.as_str()));
            others
        };
        let ping = |address: &&str| probe::query("reach", [*address]);
        let pings = |node: &Node| addresses[node.name.as_str()].iter().map(ping).collect();
        let mut batch = cluster.batch();
        let ticket = batch.each_of(members.iter().enumerate().map(|(place, node)| {
            let asked: Vec<Vec<_>> = others(place).into_iter().map(pings).collect();
            (*node, asked)
        }));
        let answers = batch.send().take(ticket);
        if answers.iter().all(|(_, answers)| answers.is_empty()) {
            let why = "only one node has pods, so no connection was tested";
            return checks.of_cluster("pods").warned(why);
        }
        for (place, node) in members.iter().enumerate() {
            let (others, answers) = (others(place), answers.of(node));
            if others.is_empty() {
                continue;
            }
            let check = checks.on(node, "pods");
            if let Some(problem) = answers.iter().flatten().find_map(Observed::problem) {
                check.unanswered(problem);
                continue;
            }
            // Some pods do not answer pings.
            let answers_ping = |one: &Observed<Output>| one.is_known_and(OutputText::is_ok);
            let silent: Vec<&str> = others
                .iter()
                .zip(answers)
                .filter(|(_, answers)| !answers.iter().any(answers_ping))
                .map(|(other, _)| other.name.as_str())
                .collect();
            check.is(match silent.is_empty() {
                true => passed(format!("pods on {0} of {0} nodes answer", others.len())),
                false => {
                    let silent = silent.join(", ");
                    let why = format!("no answer from pods on {silent}; {}", self.help);
                    pending(SETTLE, why)
                }
            });
        }
    }
}

/// Evaluates `apply`. The requests are the comparison by `kubectl`, then that of each file.
pub fn is_applied<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    for place in 1..case.len() {
        if *case.get::<FileMatch>(place)? != FileMatch::Same {
            return unmet("the manifest or its settings have changed");
        }
    }
    let differences = case.get::<Output>(0)?;
    match differences.status {
        0 => met(),
        1 => unmet("objects in Kubernetes differ from the manifest"),
        _ => unmet(api::reason(differences)),
    }
}

/// The file with which `kubectl` changes the manifest.
fn kustomization(patches: &[Value]) -> String {
    let patches = patches.iter().map(|patch| format!("- patch: '{patch}'\n"));
    let patches: String = patches.collect();
    format!("# Written by Arcus.\nresources: [manifest.yaml]\npatches:\n{patches}")
}

/// Parses the answer to `all-pods`: a line for each pod, and `<none>` for missing values.
fn pods(listed: &Output) -> Vec<Pod> {
    let parse = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [node, owner, ready, uses_host, address] = words.try_into().ok()?;
        let has_own = uses_host != "true" && address.parse::<std::net::IpAddr>().is_ok();
        Some(Pod {
            node: node.to_owned(),
            owner: owner.to_owned(),
            is_ready: ready == "True",
            address: has_own.then(|| address.to_owned()),
        })
    };
    listed.text().lines().filter_map(parse).collect()
}
