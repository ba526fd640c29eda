//! Networks that Kubernetes runs on every node: installs them from their official manifest, and verifies them.

mod connections;
mod health;
pub(crate) mod listing;
mod reset;

use arcus_kubernetes::api;
use arcus_sdk::{FileSpec, prelude::*};
use serde_json::{Value, json};

/// Seconds in which the pods of a new network may start.
const SETTLE: u32 = 120;
/// The port of the kubelet.
const KUBELET: u16 = 10250;

/// A network with an official manifest, and the names there. The plugin's own manifest includes
/// `queries/daemon-set.toml`, and has the query `version`.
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
    /// What its pod writes on a node at its start, and new pods need.
    pub files: Files,
    /// Beginnings of the names of its interfaces.
    pub interfaces: &'static [&'static str],
    /// Lists the network policies of all kinds that it enforces. [`crate::policies`] has those of Kubernetes.
    pub policies: fn(&KubernetesOffer) -> Asks<crate::Policies>,
}

/// Files on a node.
pub struct Files {
    /// In the directory with the CNI configuration.
    pub settings: &'static [&'static str],
    /// In the directory with the CNI programs.
    pub programs: &'static [&'static str],
    /// Whole paths.
    pub others: &'static [&'static str],
}

/// What the cluster file asks for.
pub struct Wanted<'a> {
    /// None: a new cluster gets the default of the plugin's manifest, and a running one keeps its version.
    pub version: Option<&'a str>,
    /// Parts of objects that replace those of the manifest. They contain `fixed`.
    pub patches: &'a [Value],
    pub fixed: &'a [Fixed<'a>],
}

/// A setting that cannot change after the installation.
pub struct Fixed<'a> {
    /// Its key in the cluster file.
    pub key: &'static str,
    /// The text before its value in the patches.
    pub marker: &'static str,
    pub value: &'a str,
}

impl Fixed<'_> {
    /// Its value in the settings on a control plane.
    fn installed<'t>(&self, settings: &'t str) -> Option<&'t str> {
        settings
            .split_once(self.marker)?
            .1
            .split(['"', '\\'])
            .next()
    }
}

/// Whether the cluster file has a Kubernetes plugin. Its offer comes too late, because it needs that of the network.
/// But all of these plugins declare this role.
pub fn is_on_kubernetes<C>(cluster: &Cluster<C>) -> bool {
    !cluster.role("control-plane").is_empty()
}

/// Refuses the setting `version` where a platform's installer brings the network.
pub fn refuse_version(network: &str, version: Option<&str>) -> Result<(), Vec<Problem>> {
    let message = format!("the platform's installer chooses the version of {network}");
    let refused = problem(format!("{network}.version"), message).at("/version");
    version.map_or(Ok(()), |_| Err(vec![refused.help("delete `version`")]))
}

/// The folder of the CNI programs.
fn cni_programs<C>(cluster: &Cluster<C>) -> &str {
    let pods = cluster.requirements.pods.as_ref();
    pods.map_or("/opt/cni/bin", |pods| pods.cni_programs.as_str())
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

probes! {
    struct Plane(kubernetes: &KubernetesOffer, manifest: &str, artifact: &FileSpec, settings: &str) {
        api: Observed<Output> = probe::query("api", [kubernetes.kubeconfig.as_str()]),
        manifest: Observed<Option<FileFact>> = probe::file(manifest),
        version: Observed<Output> = probe::query("version", []),
        artifact: Observed<FileMatch> = probe::file_is(artifact.clone()),
        settings: Observed<Option<FileFact>> = probe::content(settings, 8_192),
    }

    struct Machine() {
        interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
        sockets: Observed<Vec<Socket>> = probe::sockets(),
    }

    /// What a control plane knows about the nodes of the network.
    struct Members(folder: &str) {
        pods: Observed<Vec<listing::Pod>> = probe::list::<listing::Pod>(),
        manifest: Observed<Option<FileFact>> = probe::file(format!("{folder}/manifest.yaml")),
    }
}

survey! {
    struct Facts(planes: &[&Node], probes: Asks<Plane>, state: Survey<health::State>) {
        seen: PerNode<Plane> = survey::each(planes.iter().copied(), probes),
        state: health::State = state,
    }
}

impl DaemonSet {
    /// The folder on control planes that `kubectl` reads.
    fn folder(&self) -> String {
        format!("/var/lib/arcus-{}", self.network)
    }

    /// The part of the daemon set that depends on the cluster: the folder of the CNI programs, and these variables.
    pub fn patch<C>(&self, cluster: &Cluster<C>, variables: &Value) -> Value {
        let programs = cni_programs(cluster);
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

    /// Name of the manifest as an artifact.
    fn artifact(&self) -> String {
        format!("{}-manifest", self.network)
    }

    /// A bundle needs the manifest, and the images in it.
    pub fn downloads<C>(&self, cluster: &Cluster<C>) -> DownloadSet {
        let manifest = is_on_kubernetes(cluster).then(|| format!("artifact:{}", self.artifact()));
        DownloadSet {
            images: manifest.into_iter().collect(),
            ..DownloadSet::default()
        }
    }

    /// Installs the network, and repairs it on single nodes.
    pub fn plan<C>(
        &self,
        cluster: &Cluster<C>,
        kubernetes: &KubernetesOffer,
        wanted: &Wanted<'_>,
        plan: &mut Plan,
    ) {
        let planes = control_planes(cluster, kubernetes);
        let folder = self.folder();
        let path = format!("{folder}/manifest.yaml");
        let artifact = file(&path).artifact(self.artifact());
        let settings = format!("{folder}/kustomization.yaml");
        let Some(&first) = planes.first() else {
            return;
        };
        let probes = Plane::ask(kubernetes, &path, &artifact, &settings);
        let state = self.ask_state(cluster, first);
        let Facts { seen, mut state } = cluster.survey(Facts::ask(&planes, probes, state));

        let installed: Vec<String> = seen
            .iter()
            .filter_map(|(_, plane)| Some(plane.settings.known()?.as_ref()?.text()))
            .collect();
        for fixed in wanted.fixed {
            if let Some(problem) = self.changed(fixed, &installed, &settings) {
                plan.problem(problem);
            }
        }
        let has_manifest = |node: &&Node| seen.of(node).manifest.is_known_and(Option::is_some);
        let answers = |node: &&Node| seen.of(node).api.is_known_and(OutputText::is_ok);
        // The same one as before, if it answers.
        let leader = planes.iter().copied().filter(answers);
        let leader = leader.min_by_key(|node| !has_manifest(node));
        let leader = leader.unwrap_or(first);
        if leader.name != first.name {
            state = cluster.survey(self.ask_state(cluster, leader));
        }
        let copies = planes.iter().copied().filter(has_manifest);
        let copies = copies.map(|node| (node, seen.of(node).version.known().map(OutputText::text)));
        // The operator gives the artifact only to install or update the network.
        let is_provided = seen
            .iter()
            .any(|(_, plane)| plane.artifact.known().is_some());
        let source = match is_provided {
            true => Ok(None),
            false => self.source(
                &Vec::from_iter(copies),
                wanted.version,
                state.runs_anywhere(self),
            ),
        };
        // Arcus downloads an artifact that a step needs.
        let manifest = match source {
            Ok(Some(node)) => file(&path).from_node(node, &path),
            Ok(None) => artifact,
            Err(problem) => return plan.problem(problem),
        };
        let settings = file(settings).content(kustomization(wanted.patches));
        let saved = file(format!("{folder}/backup-files")).content("manifest.yaml\n");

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
            plan.file("backup-files", node, saved.clone())
                .title("name the files for the backup")
                .after([&folder]);
            if node.name == leader.name {
                let applied = self.apply(kubernetes, node, (&manifest, &settings), &written, plan);
                self.run_everywhere(cluster, (kubernetes, node), &state, applied, plan);
            }
        }
    }

    /// The control plane whose manifest the others get. None: the published one is needed.
    ///
    /// Each of the `copies` has the answer to the query `version`: lines with `NAME:vVERSION`, and other lines only if it is
    /// another variant than the one that Arcus downloads.
    fn source<'n>(
        &self,
        copies: &[(&'n Node, Option<String>)],
        version: Option<&str>,
        runs: bool,
    ) -> Result<Option<&'n Node>, Problem> {
        let (network, artifact) = (self.network, self.artifact());
        let Some(version) = version.map(|it| it.trim_start_matches('v')) else {
            if runs && copies.is_empty() {
                let message =
                    format!("{network} runs, but no control plane that answers has its manifest");
                let help = format!(
                    "write its version as `version` below `{network}:`, or give its manifest with `--artifact {artifact}=PATH`"
                );
                return Err(problem("artifact.missing", message).help(help));
            }
            return Ok(copies.first().map(|(node, _)| *node));
        };
        let lines = |text: &Option<String>| {
            Vec::from_iter(text.iter().flat_map(|it| it.lines()).map(str::to_owned))
        };
        let tag = format!(":v{version}");
        let mut all = copies.iter();
        if let Some((node, _)) = all.find(|(_, it)| lines(it).iter().any(|it| it.ends_with(&tag))) {
            return Ok(Some(node));
        }
        let mut all = copies.iter().flat_map(|(_, it)| lines(it));
        let Some(variant) = all.find(|line| !line.contains(":v")) else {
            return Ok(None);
        };
        let message = format!(
            "the manifest of {network} has `{variant}`, but the one that Arcus downloads does not"
        );
        let help =
            format!("give the same variant of version {version} with `--artifact {artifact}=PATH`");
        Err(problem("artifact.missing", message).help(help))
    }

    /// Refuses another value than that in the `installed` settings. Running pods and nodes would keep the old one.
    fn changed(&self, fixed: &Fixed<'_>, installed: &[String], path: &str) -> Option<Problem> {
        let Fixed { key, value, .. } = fixed;
        let old = installed
            .iter()
            .filter_map(|text| fixed.installed(text))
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
        let seen = cluster.ask_each(cluster.pod_nodes(), Machine::ask());
        for node in cluster.pod_nodes() {
            let Machine {
                interfaces: Known(interfaces),
                sockets: Known(sockets),
            } = seen.of(node)
            else {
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
            let probes = Members::ask(&self.folder());
            let known = cluster.ask_each(control_planes(cluster, kubernetes), probes);
            let may_belong = known.iter().any(|(_, plane)| match &plane.pods {
                Known(pods) => pods.iter().any(|pod| pod.node == node.name),
                Unknown(_) => plane.manifest.is_known_and(Option::is_some),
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
}

/// Evaluates `apply`.
pub fn is_applied<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    if !case.files_match()? {
        return unmet("the manifest or its settings have changed");
    }
    let differences = case.query("differences")?;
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
