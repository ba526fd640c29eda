//! Reads a command `kubectl get`, and prints what it would print. `None` always means that kubectl must do it.

use std::collections::BTreeMap;

use serde::Serialize as _;
use serde_json::{Value, json};

use super::jsonpath;

/// Longer lists are left to kubectl, which sends only the fields that the query prints.
const MAX_ITEMS: u32 = 100;

/// Group and version, kind, the names that kubectl accepts beside the kind, and whether it is in a namespace. The first
/// name is the one in paths.
struct Resource(&'static str, &'static str, &'static [&'static str], bool);

/// Secrets are missing on purpose: they must not leave the node for a query that prints only their names.
#[rustfmt::skip]
const RESOURCES: [Resource; 16] = [
    Resource("v1", "ConfigMap", &["configmaps"], true),
    Resource("v1", "Node", &["nodes"], false),
    Resource("v1", "PersistentVolume", &["persistentvolumes", "pv"], false),
    Resource("v1", "PersistentVolumeClaim", &["persistentvolumeclaims", "pvc"], true),
    Resource("v1", "Pod", &["pods"], true),
    Resource("v1", "Service", &["services"], true),
    Resource("apiregistration.k8s.io/v1", "APIService", &["apiservices"], false),
    Resource("apps/v1", "DaemonSet", &["daemonsets"], true),
    Resource("apps/v1", "Deployment", &["deployments"], true),
    Resource("apps/v1", "StatefulSet", &["statefulsets"], true),
    Resource("coordination.k8s.io/v1", "Lease", &["leases"], true),
    Resource("networking.k8s.io/v1", "Ingress", &["ingresses"], true),
    Resource("networking.k8s.io/v1", "IngressClass", &["ingressclasses"], false),
    Resource("networking.k8s.io/v1", "NetworkPolicy", &["networkpolicies"], true),
    Resource("policy/v1", "PodDisruptionBudget", &["poddisruptionbudgets"], true),
    Resource("storage.k8s.io/v1", "StorageClass", &["storageclasses"], false),
];

pub struct Get {
    /// The program and its kubeconfig.
    pub login: [String; 2],
    requests: Vec<Request>,
    output: String,
    ignores_missing: bool,
}

struct Request {
    resource: &'static Resource,
    /// None: a list.
    name: Option<String>,
    path: String,
}

impl Get {
    pub fn of(argv: &[String]) -> Option<Self> {
        let (program, rest) = argv.split_first()?;
        let (mut options, mut plain) = (BTreeMap::new(), Vec::new());
        let mut words = rest.iter().map(String::as_str);
        while let Some(word) = words.next() {
            let (name, value) = word
                .split_once('=')
                .map_or((word, None), |it| (it.0, Some(it.1)));
            let value = match name {
                "--all-namespaces" | "--ignore-not-found" if value.is_none() => "",
                "--kubeconfig" | "--namespace" | "--selector" | "--field-selector" | "--output"
                | "--request-timeout" => value.or_else(|| words.next())?,
                _ if word.starts_with('-') => return None,
                _ => {
                    plain.push(word);
                    continue;
                }
            };
            options.insert(name, value);
        }
        let wanted: Vec<(&str, Option<&str>)> = match plain[..] {
            ["get", first, ..] if first.contains('/') => {
                let pairs = plain[1..].iter().map(|it| it.split_once('/'));
                pairs
                    .map(|it| it.map(|it| (it.0, Some(it.1))))
                    .collect::<Option<_>>()?
            }
            ["get", kinds] => kinds.split(',').map(|kind| (kind, None)).collect(),
            ["get", kind, ..] => plain[2..].iter().map(|it| (kind, Some(*it))).collect(),
            _ => return None,
        };
        let requests = wanted.into_iter().map(|it| Request::new(it, &options));
        let output = *options.get("--output")?;
        let is_known = matches!(output, "json" | "name") || output.starts_with("jsonpath=");
        is_known.then_some(Self {
            login: [program.clone(), (*options.get("--kubeconfig")?).to_owned()],
            requests: requests.collect::<Option<_>>()?,
            output: output.to_owned(),
            ignores_missing: options.contains_key("--ignore-not-found"),
        })
    }

    pub fn paths(&self) -> impl Iterator<Item = &str> {
        self.requests.iter().map(|it| it.path.as_str())
    }

    /// `bodies` has the API's answer for each path.
    pub fn print(&self, bodies: &BTreeMap<String, Value>) -> Option<String> {
        let mut items = Vec::new();
        for request in &self.requests {
            let body = bodies.get(&request.path)?;
            let is_missing = body["reason"] == "NotFound"
                && (request.name.as_ref()).is_some_and(|name| body["details"]["name"] == **name);
            if !(is_missing && self.ignores_missing) {
                items.extend(request.objects(body)?);
            }
        }
        if items.is_empty() && self.ignores_missing {
            return Some(String::new());
        }
        if self.output == "name" {
            return items.iter().map(name).collect();
        }
        let all = match &self.requests[..] {
            [only] if only.name.is_some() => items.pop()?,
            _ => {
                json!({"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": ""}, "items": items})
            }
        };
        if let Some(template) = self.output.strip_prefix("jsonpath=") {
            return jsonpath::print(template, &all);
        }
        let mut text = Vec::new();
        let indented = serde_json::ser::PrettyFormatter::with_indent(b"    ");
        let mut writer = serde_json::Serializer::with_formatter(&mut text, indented);
        all.serialize(&mut writer).ok()?;
        Some(jsonpath::as_go_writes(&String::from_utf8(text).ok()?) + "\n")
    }
}

impl Request {
    fn new((kind, name): (&str, Option<&str>), options: &BTreeMap<&str, &str>) -> Option<Self> {
        let is_it = |it: &&Resource| it.2.contains(&kind) || it.1.to_lowercase() == kind;
        let resource = RESOURCES.iter().find(is_it)?;
        let &Resource(version, _, names, is_namespaced) = resource;
        let in_all = options.contains_key("--all-namespaces");
        let mut path = format!(
            "/{}/{version}",
            if version == "v1" { "api" } else { "apis" }
        );
        if is_namespaced && !in_all {
            path += &format!("/namespaces/{}", segment(options.get("--namespace")?)?);
        }
        path += &format!("/{}", names[0]);
        let selectors = [
            ("--selector", "labelSelector"),
            ("--field-selector", "fieldSelector"),
        ];
        let selectors = String::from_iter(selectors.iter().filter_map(|(option, key)| {
            let value = options.get(option)?.bytes().map(|it| format!("%{it:02X}"));
            Some(format!("&{key}={}", String::from_iter(value)))
        }));
        path += &match name {
            None => format!("?limit={MAX_ITEMS}{selectors}"),
            Some(name) if selectors.is_empty() && !in_all => format!("/{}", segment(name)?),
            Some(_) => return None,
        };
        Some(Self {
            resource,
            name: name.map(String::from),
            path,
        })
    }

    fn objects(&self, body: &Value) -> Option<Vec<Value>> {
        let &Resource(version, kind, ..) = self.resource;
        let is_whole = body["metadata"]["continue"]
            .as_str()
            .is_none_or(str::is_empty);
        let mut objects = match self.name {
            Some(_) if body["kind"] == kind => vec![body.clone()],
            None if body["kind"] == format!("{kind}List") && is_whole => {
                body["items"].as_array()?.clone()
            }
            _ => return None,
        };
        for object in &mut objects {
            let object = object.as_object_mut()?;
            object.insert("apiVersion".into(), version.into());
            object.insert("kind".into(), kind.into());
            object
                .get_mut("metadata")?
                .as_object_mut()?
                .remove("managedFields");
        }
        Some(objects)
    }
}

/// A name that cannot change the meaning of a path.
fn segment(name: &str) -> Option<&str> {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || matches!(it, '.' | '-');
    (name.starts_with(char::is_alphanumeric) && name.chars().all(is_plain)).then_some(name)
}

/// A line of `--output name`.
fn name(object: &Value) -> Option<String> {
    let group = object["apiVersion"].as_str()?.split_once('/');
    Some(format!(
        "{}{}/{}\n",
        object["kind"].as_str()?.to_lowercase(),
        group.map(|it| format!(".{}", it.0)).unwrap_or_default(),
        object["metadata"]["name"].as_str()?
    ))
}
