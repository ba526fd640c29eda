//! Reads a running cluster from one of its control planes, in one round trip.

use std::collections::BTreeMap;
use std::net::IpAddr;

use arcus_cluster::File;
use arcus_contract::facts::{Fact, Mounted, NetworkInterface, Probe};
use arcus_contract::text::quoted;
use arcus_node::{Answer, Endpoint, NodeRequest, NodeResponse, Transport};
use ipnet::IpNet;
use serde_json::Value;
use uuid::Uuid;

use crate::kubernetes::{self, Facts, Kubernetes};
use crate::rainbond::{self, Rainbond, Roles};
use arcus_engine::interface_with;
use arcus_engine::{Error, ErrorDetail, Kind};

/// A running cluster.
#[derive(Debug, Clone, Default, serde::Serialize)]
pub struct RunningCluster {
    pub kubernetes: Kubernetes,
    /// In the order of the API. Control planes come first.
    pub nodes: Vec<RunningNode>,
    /// Name of the node that answered.
    pub asked: Option<String>,
    /// Virtual address in the settings of keepalived, with prefix length.
    pub virtual_address: Option<String>,
    /// Network of the node that answered, such as `10.0.0.0/24`.
    pub subnet: Option<String>,
    /// Name of the network between pods, such as `flannel`.
    pub network: Option<String>,
    /// A directory that other machines serve.
    pub storage: Option<SharedMount>,
    /// It is a volume of GlusterFS with several copies of each file.
    #[serde(skip)]
    pub is_replicated: bool,
    /// What provides volumes to applications.
    pub provisioners: Vec<String>,
    /// Names of services that `/etc/hosts` leads to one node, and the node.
    pub fixed_names: Vec<(String, String)>,
    /// Day on which the certificate of the API expires.
    pub expires: Option<String>,
    pub rainbond: Option<Rainbond>,
    /// Id of the cluster, if Arcus has changed it before.
    pub id: Option<Uuid>,
    /// Settings that the cluster file does not have, each on one line with the reason.
    pub left_out: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct RunningNode {
    pub name: String,
    pub address: String,
    pub is_control_plane: bool,
    /// It runs applications.
    pub is_worker: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct SharedMount {
    pub source: String,
    pub fstype: String,
    pub target: String,
}

/// `kubectl` of each installer, the administrator's kubeconfig, and the certificate of the API.
const INSTALLERS: [(&[&str], &str, &str); 3] = [
    (
        &["kubectl"],
        "/etc/kubernetes/admin.conf",
        "/etc/kubernetes/pki/apiserver.crt",
    ),
    (
        &["/var/lib/rancher/rke2/bin/kubectl"],
        "/etc/rancher/rke2/rke2.yaml",
        "/var/lib/rancher/rke2/server/tls/serving-kube-apiserver.crt",
    ),
    (
        &["k3s", "kubectl"],
        "/etc/rancher/k3s/k3s.yaml",
        "/var/lib/rancher/k3s/server/tls/serving-kube-apiserver.crt",
    ),
];
/// Labels of control planes, and keys of the taints that keep applications away from them.
const CONTROL_PLANE: [&str; 2] = [
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
];
/// File systems that other machines serve, as the kernel names them.
const NETWORK_FILE_SYSTEMS: [&str; 5] = ["nfs", "nfs4", "fuse.glusterfs", "ceph", "fuse.ceph"];

/// Asks a control plane about its cluster. Changes nothing.
///
/// # Errors
/// If the node cannot be reached, or is no control plane.
pub async fn read(
    transport: &dyn Transport,
    endpoint: &Endpoint,
    roles: &Roles,
) -> Result<RunningCluster, Error> {
    let unreachable = |problem| Error::one(Kind::Unreachable, ErrorDetail::of(None, problem));
    let link = transport
        .connect(endpoint)
        .await
        .map_err(|error| unreachable(error.to_problem()))?;
    let answers = link.look(looks()).await;
    link.close().await;
    let answers = answers.map_err(|lost| unreachable(lost.to_problem()))?;
    parse(Answers(answers.into_iter()), &endpoint.name, roles)
}

/// The questions, in the order in which [`parse`] takes the answers.
fn looks() -> Vec<NodeRequest> {
    let mut looks = Vec::new();
    for (kubectl, kubeconfig, certificate) in INSTALLERS {
        let get = |arguments: &[&str]| {
            let head = ["--kubeconfig", kubeconfig, "--request-timeout=10s", "get"];
            command(&[kubectl, &head, arguments].concat())
        };
        looks.push(get(&[
            "nodes,services,storageclasses",
            "--namespace=default",
            "--output=json",
        ]));
        looks.push(get(&[
            "configmap",
            "kubeadm-config",
            "--namespace=kube-system",
            "--output=jsonpath={.data.ClusterConfiguration}",
        ]));
        looks.push(get(&[
            "rainbondclusters.rainbond.io",
            "rainbondcluster",
            "--namespace=rbd-system",
            rainbond::FIELDS,
        ]));
        looks.push(command(&[
            "openssl",
            "x509",
            "-noout",
            "-enddate",
            "-in",
            certificate,
        ]));
    }
    looks.extend([
        NodeRequest::Probe(Probe::Interfaces),
        NodeRequest::Probe(Probe::Mounts),
        NodeRequest::Probe(Probe::Package("kubelet".into())),
        NodeRequest::Probe(Probe::Package("rke2-server".into())),
        command(&["grep", "^cgroupDriver:", "/var/lib/kubelet/config.yaml"]),
        command(&["ls", "/etc/cni/net.d"]),
        command(&["ls", "-t", "/var/lib/arcus"]),
        command(&["cat", "/etc/hosts"]),
        command(&["gluster", "--mode=script", "volume", "info"]),
        // All settings, without those that Arcus writes too.
        command(&[
            "grep",
            "-rvE",
            "^ *(#|$|server|capabilities)",
            "/etc/containerd/certs.d",
        ]),
        // Only the addresses: these files can have passwords.
        command(&[
            "find",
            "/etc/keepalived",
            "-name",
            "*.conf",
            "-exec",
            "sed",
            "-n",
            "/virtual_ipaddress/,/}/p",
            "{}",
            "+",
        ]),
    ]);
    looks
}

fn command(argv: &[&str]) -> NodeRequest {
    NodeRequest::Command {
        argv: argv.iter().map(ToString::to_string).collect(),
        stdin: String::new(),
        timeout_s: 20,
        limit: 8 << 20,
    }
}

/// The answers that are left. What a node says is untrusted: it is parsed into addresses, numbers and names.
struct Answers(std::vec::IntoIter<Answer>);

impl Answers {
    fn fact(&mut self) -> Option<Fact> {
        self.0.next()?.ok()?.fact()
    }

    /// The output of a command, or why there is none.
    fn output(&mut self) -> Result<String, String> {
        match self.0.next() {
            Some(Ok(NodeResponse::Fact(Fact::Query(output))))
                if output.status == 0 && !output.truncated =>
            {
                String::from_utf8(output.stdout).map_err(|error| error.to_string())
            }
            Some(Ok(NodeResponse::Fact(Fact::Query(output)))) => {
                let error = String::from_utf8_lossy(&output.stderr);
                Err(error.lines().last().unwrap_or_default().to_owned())
            }
            Some(Err(problem)) => Err(problem.message),
            _ => Err("the node gave another answer".into()),
        }
    }

    /// Version of a package. `Some(None)`: it is not installed.
    fn package(&mut self) -> Option<Option<String>> {
        match self.fact()? {
            Fact::Package(version) => Some(version),
            _ => None,
        }
    }

    fn lines(&mut self) -> Vec<String> {
        let text = self.output().unwrap_or_default();
        text.lines().map(|line| line.trim().to_owned()).collect()
    }
}

/// What one of [`INSTALLERS`] answered.
struct Api {
    objects: Vec<Value>,
    /// Settings that kubeadm stores in the cluster.
    kubeadm: Value,
    /// Settings of Rainbond.
    rainbond: Option<String>,
    expires: Option<String>,
}

fn parse(mut answers: Answers, node: &str, roles: &Roles) -> Result<RunningCluster, Error> {
    let (mut api, mut errors) = (None, Vec::new());
    for _ in INSTALLERS {
        let objects = answers.output().and_then(|text| {
            let list: Value = serde_json::from_str(&text).map_err(|error| error.to_string())?;
            Ok(list["items"].as_array().cloned().unwrap_or_default())
        });
        let kubeadm = answers.output().ok().and_then(|it| File::plain_yaml(&it));
        let [rainbond, expires] = [(); 2].map(|()| answers.output().ok());
        match objects {
            Ok(objects) if api.is_none() => {
                api = Some(Api {
                    objects,
                    kubeadm: kubeadm.unwrap_or_default(),
                    rainbond,
                    expires: expires.as_deref().and_then(day),
                });
            }
            Ok(_) => {}
            Err(error) => errors.push(error),
        }
    }
    let interfaces = match answers.fact() {
        Some(Fact::Interfaces(interfaces)) => interfaces,
        _ => Vec::new(),
    };
    let mounts = match answers.fact() {
        Some(Fact::Mounts(mounts)) => mounts,
        _ => Vec::new(),
    };
    let (kubelet, rke2) = (answers.package(), answers.package());
    let cgroup_driver = answers.lines();
    let [networks, ids, hosts, volumes, mirrors] = [(); 5].map(|()| answers.lines());
    let keepalived = answers.lines();
    let Some(api) = api else {
        return Err(no_control_plane(node, &errors));
    };
    let nodes = nodes(&api.objects)?;
    let asked = nodes
        .iter()
        .find(|node| interface_with(&interfaces, &node.address).is_some());
    let subnet = asked.and_then(|node| subnet(&interfaces, &node.address));
    let driver = |line: &String| Some(line.split_once(':')?.1.trim().to_owned());
    let mut left_out = Vec::new();
    let rainbond = api
        .rainbond
        .as_ref()
        .and_then(|fields| rainbond::describe(fields, &nodes, roles));
    if api.rainbond.is_some() && rainbond.is_none() {
        left_out
            .push("Rainbond: Arcus cannot read its settings; write the section `platform`".into());
    }
    let facts = Facts {
        kubeadm: api.kubeadm,
        package: rke2.filter(Option::is_some).or(kubelet),
        cgroup_driver: cgroup_driver
            .iter()
            .find_map(driver)
            .filter(|name| is_name(name)),
        mirrors: registry_mirrors(&mirrors, &mut left_out),
    };
    let storage = mounts.iter().find_map(shared_mount);
    Ok(RunningCluster {
        kubernetes: kubernetes::describe(&api.objects, &nodes, facts, &mut left_out)?,
        asked: asked.map(|node| node.name.clone()),
        virtual_address: virtual_address(&keepalived, subnet),
        subnet: subnet.map(|subnet| subnet.trunc().to_string()),
        network: networks.iter().find_map(|name| network(name)),
        is_replicated: storage
            .as_ref()
            .is_some_and(|mount| is_replicated(mount, &volumes)),
        storage,
        provisioners: provisioners(&api.objects),
        fixed_names: hosts
            .iter()
            .flat_map(|line| fixed_names(line, &nodes))
            .collect(),
        expires: api.expires,
        rainbond,
        id: ids.iter().find_map(|name| name.parse().ok()),
        nodes,
        left_out,
    })
}

fn no_control_plane(node: &str, errors: &[String]) -> Error {
    // Other installers have no program or no kubeconfig there.
    let is_absent = |error: &str| error.contains("no such file") || error.contains("no program");
    let reason = errors.iter().find(|error| !is_absent(error));
    let reason = reason.map(|error| format!(": {error}")).unwrap_or_default();
    let message = format!("no control plane of Kubernetes answers on {node}{reason}");
    Error::new(Kind::Input, "adopt.no-control-plane", message)
        .help("name a control plane; `arcus init` writes a file for machines without Kubernetes")
}

/// Objects of one kind.
pub fn objects<'a>(all: &'a [Value], kind: &'a str) -> impl Iterator<Item = &'a Value> {
    all.iter().filter(move |object| object["kind"] == kind)
}

/// All nodes, control planes first.
fn nodes(all: &[Value]) -> Result<Vec<RunningNode>, Error> {
    let mut nodes = Vec::new();
    for object in objects(all, "Node") {
        let name = object["metadata"]["name"].as_str().unwrap_or_default();
        if !is_name(name) {
            let message = format!("a cluster file cannot have a node with the name `{name}`");
            return Err(Error::new(Kind::Input, "adopt.node-name", message).help(
                "Arcus manages only nodes whose names have up to 63 lower-case letters, digits, `-` and `.`",
            ));
        }
        let addresses = object["status"]["addresses"].as_array();
        let internal = addresses.into_iter().flatten().find_map(|entry| {
            let address = entry["address"].as_str()?.parse::<IpAddr>().ok()?;
            (entry["type"] == "InternalIP").then(|| address.to_string())
        });
        let Some(address) = internal else {
            let message = format!("Kubernetes knows no internal address of {name}");
            return Err(Error::new(Kind::Input, "adopt.no-address", message)
                .help("run `kubectl get nodes -o wide`, and start the kubelet of this node"));
        };
        let labels = &object["metadata"]["labels"];
        let taints = object["spec"]["taints"].as_array();
        let is_kept_free = taints.into_iter().flatten().any(|taint| {
            let key = taint["key"].as_str().unwrap_or_default();
            CONTROL_PLANE.contains(&key) && taint["effect"] != "PreferNoSchedule"
        });
        nodes.push(RunningNode {
            name: name.to_owned(),
            address,
            is_control_plane: CONTROL_PLANE.iter().any(|label| !labels[label].is_null()),
            is_worker: !is_kept_free,
        });
    }
    nodes.sort_by_key(|node| !node.is_control_plane);
    match nodes.first() {
        Some(first) if first.is_control_plane => Ok(nodes),
        _ => Err(Error::new(
            Kind::Input,
            "adopt.no-control-plane",
            "Kubernetes lists no control plane, so Arcus cannot manage it",
        )
        .help("write a cluster file with `kubernetes: { use: existing }`")),
    }
}

/// Whether the text is one word, such as a version or a host name.
pub fn is_plain(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.len() <= 253
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || ".:+~/_-".contains(c))
        && !text.ends_with(':')
}

/// Whether a cluster file can have a node with this name.
fn is_name(text: &str) -> bool {
    let is_end = |c: Option<char>| c.is_some_and(|c| c.is_ascii_lowercase() || c.is_ascii_digit());
    text.len() <= 63
        && is_end(text.chars().next())
        && is_end(text.chars().next_back())
        && text
            .chars()
            .all(|c| is_end(Some(c)) || c == '-' || c == '.')
}

/// Parses `notAfter=Dec 22 23:39:00 2027 GMT`.
fn day(text: &str) -> Option<String> {
    let time = text
        .trim()
        .strip_prefix("notAfter=")?
        .strip_suffix(" GMT")?;
    let time = jiff::civil::DateTime::strptime("%b %d %H:%M:%S %Y", time).ok()?;
    Some(time.date().to_string())
}

/// The network of the node's own address.
fn subnet(interfaces: &[NetworkInterface], address: &str) -> Option<IpNet> {
    let mut nets = interface_with(interfaces, address)?.addresses.iter();
    let own = nets.find(|net| net.split('/').next() == Some(address))?;
    own.parse().ok()
}

/// The first address in a block `virtual_ipaddress`. Without a prefix length, it gets that of the nodes' network.
fn virtual_address(lines: &[String], subnet: Option<IpNet>) -> Option<String> {
    let mut words = lines
        .iter()
        .filter_map(|line| line.split_whitespace().next());
    let found = words.find_map(|word| {
        let net = word.parse::<IpNet>().ok();
        let address = net.map(|net| net.addr()).or_else(|| word.parse().ok())?;
        Some((
            address,
            net.filter(|net| net.prefix_len() < net.max_prefix_len()),
        ))
    });
    let (address, net) = found?;
    let inside = subnet.filter(|subnet| subnet.contains(&address));
    let prefix = net.or(inside)?.prefix_len();
    Some(format!("{address}/{prefix}"))
}

/// `flannel` from `10-flannel.conflist`.
fn network(file: &str) -> Option<String> {
    let (name, end) = file.rsplit_once('.')?;
    let name = name.trim_start_matches(|c: char| c.is_ascii_digit() || c == '-');
    (["conf", "conflist"].contains(&end) && is_name(name)).then(|| name.to_owned())
}

/// A directory that other machines serve. The kubelet mounts the volumes of pods, which do not count.
fn shared_mount(mount: &Mounted) -> Option<SharedMount> {
    let is_shared = mount.live
        && NETWORK_FILE_SYSTEMS.contains(&mount.fstype.as_str())
        && !mount.target.starts_with("/var/lib/")
        && !mount.target.starts_with("/run/");
    let fstype = mount.fstype.trim_start_matches("fuse.");
    is_shared.then(|| SharedMount {
        source: mount.source.clone(),
        fstype: if fstype == "nfs4" { "nfs" } else { fstype }.to_owned(),
        target: mount.target.clone(),
    })
}

/// `volumes` is the output of `gluster volume info`. A node that cannot show the volume is no proof of a single copy.
fn is_replicated(mount: &SharedMount, volumes: &[String]) -> bool {
    let name = mount.source.rsplit([':', '/']).next().unwrap_or_default();
    let mut lines = volumes
        .iter()
        .skip_while(|line| line.strip_prefix("Volume Name: ") != Some(name));
    let kind = lines.find_map(|line| line.strip_prefix("Type: "));
    mount.fstype == "glusterfs" && kind != Some("Distribute")
}

fn provisioners(all: &[Value]) -> Vec<String> {
    let classes = objects(all, "StorageClass");
    let names = classes.filter_map(|class| class["provisioner"].as_str());
    names.map(str::to_owned).collect()
}

/// Names in a line of `/etc/hosts` that lead to a node, except its own.
fn fixed_names(line: &str, nodes: &[RunningNode]) -> Vec<(String, String)> {
    let line = line.split('#').next().unwrap_or_default();
    let mut words = line.split_whitespace();
    let address = words.next().unwrap_or_default();
    let Some(node) = nodes.iter().find(|node| node.address == address) else {
        return Vec::new();
    };
    let is_own = |name: &str| name.split('.').next() == node.name.split('.').next();
    words
        .filter(|name| is_plain(name) && !is_own(name))
        .map(|name| (name.to_owned(), node.name.clone()))
        .collect()
}

/// Registries with their mirrors, from lines such as `/etc/containerd/certs.d/docker.io/hosts.toml:[host."https://…"]`.
/// Registries with further settings are left out, because Arcus would not write these.
fn registry_mirrors(lines: &[String], left_out: &mut Vec<String>) -> Vec<(String, Vec<String>)> {
    let mut found: BTreeMap<&str, Option<Vec<String>>> = BTreeMap::new();
    for line in lines {
        let Some((path, setting)) = line.split_once("/hosts.toml:") else {
            continue;
        };
        let registry = path.rsplit('/').next().unwrap_or_default();
        let url = setting.trim().strip_prefix("[host.\"");
        let url = url.and_then(|rest| rest.strip_suffix("\"]"));
        let urls = found.entry(registry).or_insert_with(|| Some(Vec::new()));
        match url.filter(|url| url.starts_with("http")) {
            Some(url) => urls.iter_mut().for_each(|urls| urls.push(url.to_owned())),
            None => *urls = None,
        }
    }
    let mut mirrors = Vec::new();
    for (registry, urls) in found {
        match urls {
            Some(urls) => mirrors.push((registry.to_owned(), urls)),
            None => left_out.push(format!(
                "the registry {}: its hosts.toml has settings that `mirrors` lacks; copy this file to new nodes",
                quoted(registry)
            )),
        }
    }
    mirrors
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Machine;

    fn running() -> RunningCluster {
        let node = RunningNode {
            name: "k1".into(),
            address: "10.0.0.11".into(),
            is_control_plane: true,
            is_worker: true,
        };
        RunningCluster {
            nodes: vec![node],
            ..RunningCluster::default()
        }
    }

    #[test]
    fn only_a_volume_without_copies_is_missing_storage() {
        let mount = SharedMount {
            source: "10.0.0.11:/data".into(),
            fstype: "glusterfs".into(),
            target: "/srv".into(),
        };
        for (kind, is_missing) in [("Type: Replicate", false), ("Type: Distribute", true)] {
            let volumes = [
                "Volume Name: other",
                "Type: Distribute",
                "Volume Name: data",
                kind,
            ]
            .map(String::from);
            let cluster = RunningCluster {
                is_replicated: is_replicated(&mount, &volumes),
                storage: Some(mount.clone()),
                ..running()
            };
            assert_eq!(
                cluster
                    .missing()
                    .iter()
                    .any(|one| one.code == "adopt.storage"),
                is_missing
            );
        }
    }

    #[test]
    fn a_listed_host_outside_the_cluster_is_named() {
        let machines = [("k1", "10.0.0.11"), ("db", "10.0.0.50")].map(|(name, address)| Machine {
            name: name.into(),
            address: address.into(),
            ..Machine::default()
        });
        let found = running().strangers(&machines[0], &machines);
        assert!(
            matches!(found.as_slice(), [one] if one.starts_with("the host \"db\" (10.0.0.50)")),
            "{found:?}"
        );
    }
}
