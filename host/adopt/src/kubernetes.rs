//! Recognises how Kubernetes was installed, and finds the settings that its plugin needs.

use arcus_contract::text::quoted;
use ipnet::Ipv4Net;
use serde_json::Value;

use crate::running::{RunningNode, is_plain, objects};
use crate::source::split_port;
use crate::yaml::string;
use arcus_engine::{Error, Kind};

/// What installed Kubernetes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Installer {
    Kubeadm,
    Rke2,
    K3s,
    /// Another one.
    #[default]
    Other,
}

impl Installer {
    /// The plugin that manages its clusters, without `kubernetes-`.
    pub fn plugin(self) -> &'static str {
        match self {
            Self::Kubeadm => "kubeadm",
            Self::Rke2 => "rke2",
            Self::K3s | Self::Other => "existing",
        }
    }

    /// Whether Arcus can add nodes and upgrade.
    pub fn is_managed(self) -> bool {
        matches!(self, Self::Kubeadm | Self::Rke2)
    }
}

/// The Kubernetes of a running cluster.
#[derive(Debug, Clone, Default, serde::Serialize)]
pub struct Kubernetes {
    pub installer: Installer,
    /// Settings of the plugin: keys, and values in YAML.
    pub settings: Vec<(&'static str, String)>,
    /// Where clients reach the API, if that is no node: an address or a name.
    pub api: Option<String>,
    /// Snapshots of the database are copied to another machine.
    pub has_remote_snapshots: bool,
}

/// What was read besides the API's objects.
#[derive(Default)]
pub struct Facts {
    /// Settings that kubeadm stores in the cluster.
    pub kubeadm: Value,
    /// Version of the package of the kubelet, or of RKE2. `Some(None)`: it is not installed as a package.
    pub package: Option<Option<String>>,
    /// What manages the resource limits of containers.
    pub cgroup_driver: Option<String>,
    /// Registries and the URLs of their mirrors.
    pub mirrors: Vec<(String, Vec<String>)>,
}

/// Annotation with the arguments of RKE2 and K3s.
const ARGUMENTS: [&str; 2] = ["rke2.io/node-args", "k3s.io/node-args"];
/// Arguments that an RKE2 cluster keeps forever, and that its plugin has no setting for.
const FIXED: [&str; 5] = [
    "cluster-dns",
    "cluster-domain",
    "disable-cloud-controller",
    "disable-kube-proxy",
    "egress-selector-mode",
];

/// Describes the Kubernetes whose API has these objects. The first node is a control plane. Adds what its settings
/// cannot hold to `left_out`.
///
/// # Errors
/// If the API lists no version.
pub fn describe(
    all: &[Value],
    nodes: &[RunningNode],
    facts: Facts,
    left_out: &mut Vec<String>,
) -> Result<Kubernetes, Error> {
    let first = objects(all, "Node").find(|node| node["metadata"]["name"] == nodes[0].name);
    let first = first.unwrap_or(&Value::Null);
    let kubelet = first["status"]["nodeInfo"]["kubeletVersion"].as_str();
    let version = facts.kubeadm["kubernetesVersion"].as_str().or(kubelet);
    let version = version
        .unwrap_or_default()
        .trim_start_matches('v')
        .to_owned();
    if !version.starts_with("1.") || !is_plain(&version) {
        let message = format!("`{version}` is not a version of Kubernetes");
        return Err(Error::new(Kind::Input, "adopt.version", message)
            .help("check the output of `kubectl get nodes` on this node"));
    }
    if facts.kubeadm.is_object() {
        return Ok(kubeadm(version, nodes, facts, left_out));
    }
    let arguments = ARGUMENTS.iter().find_map(|key| {
        let text = first["metadata"]["annotations"][key].as_str()?;
        serde_json::from_str::<Vec<String>>(text).ok()
    });
    let Some(arguments) = arguments.map(Arguments) else {
        return Ok(other(version, all, nodes, first));
    };
    let pods = arguments.range("cluster-cidr", "10.42.0.0/16", left_out);
    let services = arguments.range("service-cidr", "10.43.0.0/16", left_out);
    let has_remote_snapshots = arguments.value("etcd-s3").is_some();
    let kubernetes = match version.contains("+rke2") {
        true => rke2(version, &arguments, pods, services, facts),
        false => {
            let mut settings = existing(&version, nodes, pods, services);
            settings.push(("kubeconfig", "/etc/rancher/k3s/k3s.yaml".into()));
            Kubernetes {
                installer: Installer::K3s,
                settings,
                ..Kubernetes::default()
            }
        }
    };
    Ok(Kubernetes {
        has_remote_snapshots,
        ..kubernetes
    })
}

fn kubeadm(
    version: String,
    nodes: &[RunningNode],
    facts: Facts,
    left_out: &mut Vec<String>,
) -> Kubernetes {
    let stored = &facts.kubeadm;
    let word = |value: &Value| value.as_str().filter(|text| !text.is_empty()).map(string);
    let mut range = |key: &str| range(stored["networking"][key].as_str()?, left_out);
    let endpoint = stored["controlPlaneEndpoint"]
        .as_str()
        .filter(|text| !text.is_empty());
    let endpoint = endpoint.map(|text| split_port(text).0.to_owned());
    let is_node = |host: &String| {
        let mut nodes = nodes.iter();
        nodes.any(|node| node.address == *host || node.name == *host)
    };
    let api = endpoint.filter(|host| !is_node(host));
    let mut settings = vec![("version", string(&version))];
    // All values are written: the cluster keeps them if a default of the plugin changes.
    let mut add = |key, value: Option<String>| settings.extend(value.map(|value| (key, value)));
    match facts.package {
        Some(Some(package)) => add("package-version", Some(string(&package))),
        // The operator gives Arcus the same files.
        Some(None) => add("artifacts", Some("true".into())),
        None => {}
    }
    add("services", range("serviceSubnet"));
    add("pods", range("podSubnet"));
    add("domain", word(&stored["networking"]["dnsDomain"]));
    add("image-repository", word(&stored["imageRepository"]));
    add("cgroup-driver", facts.cgroup_driver.as_deref().map(string));
    let is_hardened = stored["apiServer"]["extraArgs"]
        .to_string()
        .contains("/arcus");
    add("hardening", (!is_hardened).then(|| "none".into()));
    // Clients can stay at a name, because it can point to another address.
    let name = api
        .as_ref()
        .filter(|host| host.parse::<std::net::IpAddr>().is_err());
    add("names", name.map(|name| format!("[{}]", string(name))));
    let mirror = |(registry, urls): &(String, Vec<String>)| {
        let urls: Vec<String> = urls.iter().map(|url| quoted(url)).collect();
        format!("{}: [{}]", string(registry), urls.join(", "))
    };
    let mirrors: Vec<String> = facts.mirrors.iter().map(mirror).collect();
    let mirrors = format!("{{ {} }}", mirrors.join(", "));
    add("mirrors", (!facts.mirrors.is_empty()).then_some(mirrors));
    Kubernetes {
        installer: Installer::Kubeadm,
        settings,
        api,
        has_remote_snapshots: false,
    }
}

fn rke2(
    version: String,
    arguments: &Arguments,
    pods: String,
    services: String,
    facts: Facts,
) -> Kubernetes {
    let mut further: Vec<String> = FIXED
        .iter()
        .filter_map(|key| Some(format!("{key}: {}", quoted(&arguments.value(key)?))))
        .collect();
    // Arcus would remove the ingress controller, which applications need. Later releases have two.
    let disabled = arguments.value("disable").unwrap_or_default();
    let minor = version
        .split('.')
        .nth(1)
        .and_then(|minor| minor.parse::<u32>().ok());
    let usual = minor
        .filter(|minor| *minor < 36)
        .map(|_| "ingress-nginx".to_owned());
    if let Some(ingress) = arguments.value("ingress-controller").or(usual)
        && !disabled.contains("ingress")
    {
        further.push(format!("ingress-controller: {}", string(&ingress)));
    }
    let cni = string(arguments.value("cni").as_deref().unwrap_or("canal"));
    let mut settings = vec![("version", string(&version))];
    settings.extend(
        facts
            .package
            .flatten()
            .map(|package| ("package-version", string(&package))),
    );
    settings.extend([("cni", cni), ("pods", pods), ("services", services)]);
    if !further.is_empty() {
        settings.push(("settings", format!("{{ {} }}", further.join(", "))));
    }
    Kubernetes {
        installer: Installer::Rke2,
        settings,
        ..Kubernetes::default()
    }
}

/// Of both ranges, only parts are known.
fn other(version: String, all: &[Value], nodes: &[RunningNode], first: &Value) -> Kubernetes {
    let wide = |address: Option<&str>, usual: &str| {
        let address = address.and_then(|text| text.split('/').next()?.parse().ok());
        let net = address.and_then(|address| Ipv4Net::new(address, 16).ok());
        net.map_or_else(|| usual.to_owned(), |net| net.trunc().to_string())
    };
    let mut services = objects(all, "Service");
    let service = services.find(|service| service["metadata"]["name"] == "kubernetes");
    let service = service.and_then(|one| one["spec"]["clusterIP"].as_str());
    let pods = wide(first["spec"]["podCIDR"].as_str(), "10.244.0.0/16");
    Kubernetes {
        settings: existing(&version, nodes, pods, wide(service, "10.96.0.0/16")),
        ..Kubernetes::default()
    }
}

fn existing(
    version: &str,
    nodes: &[RunningNode],
    pods: String,
    services: String,
) -> Vec<(&'static str, String)> {
    let version = version.split(['+', '-']).next().unwrap_or_default();
    let api = format!("https://{}:6443", nodes[0].address);
    vec![
        ("version", string(version)),
        ("api", api),
        ("pods", pods),
        ("services", services),
    ]
}

/// Arguments of RKE2 or K3s: `--cni`, `canal`.
struct Arguments(Vec<String>);

impl Arguments {
    /// The values of an argument, separated by commas. A switch is `true`.
    fn value(&self, key: &str) -> Option<String> {
        let is_key = |word: &str| word.strip_prefix("--") == Some(key);
        let places = (0..self.0.len()).filter(|place| is_key(&self.0[*place]));
        let value = |place: usize| match self.0.get(place + 1) {
            Some(value) if !value.starts_with("--") => value.clone(),
            _ => "true".to_owned(),
        };
        let values: Vec<String> = places.map(value).collect();
        (!values.is_empty()).then(|| values.join(","))
    }

    fn range(&self, key: &str, usual: &str, left_out: &mut Vec<String>) -> String {
        let own = self.value(key).and_then(|text| range(&text, left_out));
        own.unwrap_or_else(|| usual.to_owned())
    }
}

/// An IPv4 range. Clusters with two families list both.
fn range(text: &str, left_out: &mut Vec<String>) -> Option<String> {
    let mut found = None;
    for one in text.split(',').map(str::trim).filter(|one| !one.is_empty()) {
        match one.parse::<Ipv4Net>() {
            Ok(net) if found.is_none() => found = Some(net.to_string()),
            _ => left_out.push(format!(
                "the address range {}: the setting takes one range of IPv4",
                quoted(one)
            )),
        }
    }
    found
}
