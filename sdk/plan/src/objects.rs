//! Rules of the probe `objects`: what a plugin may read from Kubernetes, and which fields it gets.
//!
//! Every request is a list of one permitted resource. Its path never has the name of an object, so it cannot reach a
//! subresource such as `exec` or `proxy`.

use arcus_contract::facts::{Answer, Fact, ObjectsProbe, Output};
use arcus_contract::types::Problem;
use serde_json::Value;

use crate::manifest::{Concern, Manifest, Permissions};
use crate::pattern;

/// The resource that needs `permissions.kubernetes-secrets`.
pub const SECRETS: &str = "v1/secrets";
/// What can be read of a Secret. Its annotations can have a copy of its data.
const SECRET_METADATA: [&str; 3] = ["name", "namespace", "labels"];
/// Arguments of `kubectl` that show quickly whether the API answers.
pub const IS_READY: [&str; 4] = ["--request-timeout=3s", "get", "--raw", "/readyz"];
const MAX_FIELDS: usize = 64;
/// Longest selector or path of a field, in bytes.
const MAX_TEXT: usize = 1024;

/// Checks the permissions of a manifest. `Err`: the field, and why it is invalid.
pub(crate) fn check(manifest: &Manifest) -> Result<(), (&'static str, String)> {
    let permissions = &manifest.permissions;
    for resource in &permissions.kubernetes {
        let reason = match resource.as_str() {
            SECRETS => "needs `permissions.kubernetes-secrets` instead",
            other if is_resource(other) => continue,
            _ => "is no resource such as `v1/pods` or `apps/v1/deployments`",
        };
        return Err(("permissions.kubernetes", format!("{resource:?} {reason}")));
    }
    let mut namespaces = permissions.kubernetes_secrets.iter();
    if let Some(wrong) = namespaces.find(|it| *it != "*" && !is_name(it)) {
        let reason = format!("{wrong:?} is neither a namespace nor `*`");
        return Err(("permissions.kubernetes-secrets", reason));
    }
    let is_allowed = |path: &String| {
        manifest.concern == Concern::Kubernetes
            && pattern::is_under(path, "/")
            && path.ends_with("/kubectl")
    };
    if !permissions.kubectl.iter().all(is_allowed) {
        let reason = "it must be the absolute path of `kubectl`, in a Kubernetes plugin";
        return Err(("permissions.kubectl", reason.into()));
    }
    Ok(())
}

fn is_resource(text: &str) -> bool {
    let is_version = |it: &str| matches!(it.as_bytes(), [b'v', b'0'..=b'9', ..]);
    text.split('/').all(is_name)
        && match Vec::from_iter(text.split('/'))[..] {
            ["v1", _] => true,
            [_, version, _] => is_version(version),
            _ => false,
        }
}

/// A name that cannot change the meaning of a URL.
fn is_name(text: &str) -> bool {
    let is_plain = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit();
    text.len() <= 253
        && text.starts_with(is_plain)
        && text.chars().all(|it| is_plain(it) || ".-".contains(it))
}

/// `Err`: why a plugin with these permissions may not send the probe.
pub fn permit(permissions: &Permissions, probe: &ObjectsProbe) -> Result<(), String> {
    if let Some(wrong) = probe.namespace.as_ref().filter(|it| !is_name(it)) {
        return Err(format!("{wrong:?} is not the name of a namespace"));
    }
    let selectors = [&probe.label_selector, &probe.field_selector];
    let mut texts = probe.fields.iter().chain(selectors);
    if probe.fields.len() > MAX_FIELDS
        || texts.any(|it| it.len() > MAX_TEXT || it.contains(char::is_control))
    {
        return Err(format!(
            "it has more than {MAX_FIELDS} fields, or a text with control characters or more than {MAX_TEXT} bytes"
        ));
    }
    let fields = Fields::parse(&probe.fields)?;
    let missing = |key, value: &str| format!("missing permission permissions.{key} = [{value:?}]");
    if probe.api_resource != SECRETS {
        return match permissions.kubernetes.contains(&probe.api_resource) {
            true => Ok(()),
            false => Err(missing("kubernetes", &probe.api_resource)),
        };
    }
    let namespace = probe.namespace.as_deref().unwrap_or("*");
    let mut permitted = permissions.kubernetes_secrets.iter();
    if !permitted.any(|it| it == "*" || it == namespace) {
        return Err(missing("kubernetes-secrets", namespace));
    }
    let is_public = |path: &Vec<Part<'_>>| matches!(path[..], [Part::Key("metadata"), Part::Key(key), ..] if SECRET_METADATA.contains(&key));
    match fields.0.iter().all(is_public) {
        true => Ok(()),
        false => Err("a plugin can read only the name, namespace and labels of a Secret".into()),
    }
}

/// `kubectl` with its kubeconfig. `None`: the cluster has no Kubernetes.
pub fn kubectl(permissions: &Permissions) -> Option<Vec<String>> {
    let program = permissions.kubectl.as_deref().unwrap_or("kubectl");
    let words = [program, "--kubeconfig", permissions.kubeconfig.as_ref()?];
    Some(words.map(String::from).into())
}

/// The answer after `kubectl` has failed on this node.
pub fn failure(node: &str, output: &Output) -> Problem {
    let text = String::from_utf8_lossy(&output.stderr);
    let line = text.lines().map(str::trim).rfind(|it| !it.is_empty());
    let why = line.map_or_else(|| format!("exit status {}", output.status), String::from);
    let message = format!("the API does not answer: {why}");
    Problem::new("kubernetes.silent", message)
        .on(node)
        .retryable()
}

/// The answer if the API does not know the resource.
pub fn no_resource(node: &str, probe: &ObjectsProbe) -> Answer {
    if probe.optional {
        return Ok(Fact::Objects(Vec::new()));
    }
    let message = format!("the API has no resource {}", probe.api_resource);
    let help = "install its CRD; `kubectl api-resources` lists what the API has";
    Err(Problem::new("kubernetes.no-resource", message)
        .on(node)
        .help(help))
}

/// The paths of the wanted fields.
pub struct Fields<'a>(Vec<Vec<Part<'a>>>);

#[derive(PartialEq)]
enum Part<'a> {
    /// Of a map, or the index in a list.
    Key(&'a str),
    Each,
    /// The first element of a list in which this key has this value.
    Where(&'a str, &'a str),
}

impl<'a> Fields<'a> {
    /// `Err`: names the path that is invalid.
    pub fn parse(paths: &'a [String]) -> Result<Self, String> {
        let one = |path: &'a String| {
            parts(path).ok_or_else(|| format!("{path:?} is not the path of a field"))
        };
        paths.iter().map(one).collect::<Result<_, _>>().map(Self)
    }

    /// Returns a JSON array with the value of each field in this object.
    pub fn of(&self, object: &Value) -> String {
        Value::from_iter(self.0.iter().map(|path| select(path, object))).to_string()
    }
}

fn parts(path: &str) -> Option<Vec<Part<'_>>> {
    let (mut parts, mut rest) = (Vec::new(), path);
    loop {
        let key;
        (key, rest) = rest.split_at(rest.find(['.', '[']).unwrap_or(rest.len()));
        parts.push((!key.is_empty()).then_some(Part::Key(key))?);
        while let Some(open) = rest.strip_prefix('[') {
            let inner;
            (inner, rest) = open.split_once(']')?;
            parts.push(match inner.split_once('=') {
                // The filters of JSONPath would silently match nothing.
                Some(_) if inner.starts_with('?') => return None,
                Some((key, value)) => Part::Where(key, value),
                None if inner == "*" => Part::Each,
                None => Part::Key(inner),
            });
        }
        if rest.is_empty() {
            return Some(parts);
        }
        rest = rest.strip_prefix('.')?;
    }
}

fn select(path: &[Part<'_>], object: &Value) -> Value {
    let mut found = vec![object];
    for part in path {
        for value in std::mem::take(&mut found) {
            let mut items = value.as_array().into_iter().flatten();
            match *part {
                Part::Key(key) => {
                    found.extend(value.get(key).or_else(|| items.nth(key.parse().ok()?)))
                }
                Part::Each => found.extend(items),
                Part::Where(key, wanted) => found.extend(items.find(|it| it[key] == wanted)),
            }
        }
    }
    let mut found = found.into_iter().filter(|it| !it.is_null()).cloned();
    match path.contains(&Part::Each) {
        true => found.collect(),
        false => found.next().unwrap_or_default(),
    }
}
