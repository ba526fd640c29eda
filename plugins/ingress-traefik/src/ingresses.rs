//! Finds each Ingress that Traefik does not serve as it is written, and the reason.

use arcus_kubernetes::{api, checks};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;
use serde_json::Value;

/// An annotation of nginx with one of these words limits who can see a page.
pub const PROTECTIONS: [&str; 6] = [
    "auth",
    "source-range",
    "snippet",
    "modsecurity",
    "owasp",
    "jwt",
];
/// The class that `strict` adds.
pub const NGINX: &str = "nginx";
const CONTROLLER: &str = "traefik.io/ingress-controller";
const OLD_CLASS: &str = "kubernetes.io/ingress.class";
const ROUTER: &str = "traefik.ingress.kubernetes.io/router.";

/// All Ingresses, their classes and all Services, from the query `ingresses`.
pub struct Objects(Vec<Value>);

impl Objects {
    pub fn read(output: &Output) -> Result<Self, String> {
        let list = output.json::<Value>().filter(|_| output.is_ok());
        match list.map(|mut list| list["items"].take()) {
            Some(Value::Array(items)) => Ok(Self(items)),
            _ if output.truncated => Err("the list of Ingresses and Services is too long".into()),
            _ => Err(api::reason(output)),
        }
    }

    fn all(&self, kind: &'static str) -> impl Iterator<Item = &Value> {
        self.0.iter().filter(move |item| item["kind"] == kind)
    }

    fn class(&self, name: &str) -> Option<&Value> {
        self.all("IngressClass")
            .find(|class| class["metadata"]["name"] == name)
    }

    fn is_served(&self, ingress: &Value) -> bool {
        match ingress["spec"]["ingressClassName"].as_str() {
            Some(name) => self
                .class(name)
                .is_some_and(|class| class["spec"]["controller"] == CONTROLLER),
            None => ["", "traefik"].contains(&annotation(ingress, OLD_CLASS)),
        }
    }

    fn served(&self) -> impl Iterator<Item = &Value> {
        self.all("Ingress").filter(|it| self.is_served(it))
    }

    pub fn has_users(&self) -> bool {
        self.served().next().is_some()
    }

    /// A message for each Ingress that `strict` would serve without its protection.
    pub fn unprotected(&self) -> impl Iterator<Item = String> {
        self.all("Ingress")
            .filter(|it| self.is_served(it) || it["spec"]["ingressClassName"] == NGINX)
            .filter_map(|it| {
                let (name, key) = (name(it), protection(it)?);
                Some(format!(
                    "Traefik would serve the Ingress {name}, but ignore its {key}"
                ))
            })
    }

    /// The check `ingresses`.
    pub fn finding(&self, is_strict: bool) -> Finding {
        let troubles = self.all("Ingress").filter_map(|ingress| {
            let why = self.trouble(ingress, is_strict)?;
            Some(format!("{}: {why}", name(ingress)))
        });
        let served = format!("Traefik serves {}", self.served().count());
        checks::of_applications(troubles.collect(), served)
    }

    fn trouble(&self, ingress: &Value, is_strict: bool) -> Option<String> {
        if !self.is_served(ingress) {
            return self.lacks_controller(ingress);
        }
        if let Some(key) = protection(ingress) {
            return Some(format!("Traefik ignores {key}, so the page is public"));
        }
        if annotation(ingress, &format!("{ROUTER}middlewares")).contains("@kubernetescrd") {
            return Some("this Traefik reads no Middleware objects".into());
        }
        let backends = paths(ingress).map(|(_, path)| &path["backend"]);
        let default = ingress["spec"].get("defaultBackend");
        (backends.chain(default))
            .find_map(|backend| self.lacks_backend(ingress, backend))
            .or_else(|| self.hidden_path(ingress, is_strict))
            .or_else(|| Some(format!("Traefik ignores {}", of_nginx(ingress).next()?)))
    }

    /// For an Ingress that Traefik does not serve. Another controller has a class, or has given it an address.
    fn lacks_controller(&self, ingress: &Value) -> Option<String> {
        let class = ingress["spec"]["ingressClassName"].as_str();
        let name = class.unwrap_or(annotation(ingress, OLD_CLASS));
        match self.class(name) {
            _ if ingress["status"]["loadBalancer"]["ingress"].is_array() && class.is_none() => None,
            Some(found) if found["spec"]["controller"] == CONTROLLER => Some(format!(
                "replace the annotation {OLD_CLASS} with `ingressClassName`"
            )),
            Some(_) => None,
            None => Some(format!("there is no ingress class `{name}`")),
        }
    }

    fn lacks_backend(&self, ingress: &Value, backend: &Value) -> Option<String> {
        let Some(name) = backend["service"]["name"].as_str() else {
            return Some("a backend is no Service".into());
        };
        let namespace = &ingress["metadata"]["namespace"];
        let is_it = |it: &&Value| {
            it["metadata"]["name"] == name && it["metadata"]["namespace"] == *namespace
        };
        let Some(service) = self.all("Service").find(is_it) else {
            return Some(format!("there is no Service `{name}`"));
        };
        let wanted = &backend["service"]["port"];
        let (key, wanted) = match wanted.get("name") {
            Some(name) => ("name", name),
            None => ("port", &wanted["number"]),
        };
        if service["spec"]["type"] == "ExternalName" {
            return Some(format!("the Service `{name}` is an ExternalName"));
        }
        let has_port = list(&service["spec"]["ports"]).any(|port| port[key] == *wanted);
        (!has_port).then(|| format!("the Service `{name}` has no port {wanted}"))
    }

    /// Traefik prefers the rule with the longest text, so a prefix can win against an exact path.
    fn hidden_path(&self, ingress: &Value, is_strict: bool) -> Option<String> {
        let has_priority = |it: &Value| !annotation(it, &format!("{ROUTER}priority")).is_empty();
        let mut exact = paths(ingress).filter(|(_, path)| path["pathType"] == "Exact");
        exact.find_map(|(host, exact)| {
            let path = exact["path"].as_str().filter(|_| !has_priority(ingress))?;
            let others = self.served().filter(|it| !has_priority(it)).flat_map(paths);
            let prefix = others
                .filter(|(own, it)| *own == host && it["pathType"] == "Prefix")
                .filter(|(_, it)| it["backend"] != exact["backend"])
                .filter_map(|(_, it)| it["path"].as_str())
                .find(|prefix| hides(prefix, path, is_strict))?;
            Some(format!(
                "the prefix {prefix} gets the requests for {path}, which needs an Ingress of its own with {ROUTER}priority"
            ))
        })
    }
}

/// Whether Traefik's rule for the prefix matches this exact path, and is longer than that of the path.
fn hides(prefix: &str, path: &str, is_strict: bool) -> bool {
    let (matches, rule) = match prefix.trim_end_matches('/') {
        short if is_strict && !short.is_empty() => (
            format!("{path}/").starts_with(&format!("{short}/")),
            format!(r#"(Path("{short}") || PathPrefix("{short}/"))"#),
        ),
        _ => (
            path.starts_with(prefix),
            format!(r#"PathPrefix("{prefix}")"#),
        ),
    };
    matches && rule.len() > format!(r#"Path("{path}")"#).len()
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// Each path, with its host.
fn paths(ingress: &Value) -> impl Iterator<Item = (&Value, &Value)> {
    list(&ingress["spec"]["rules"])
        .flat_map(|rule| list(&rule["http"]["paths"]).map(move |path| (&rule["host"], path)))
}

fn name(object: &Value) -> String {
    let text = |key: &str| object["metadata"][key].as_str().unwrap_or_default();
    format!("{}/{}", text("namespace"), text("name"))
}

fn annotation<'a>(object: &'a Value, key: &str) -> &'a str {
    let value = object["metadata"]["annotations"][key].as_str();
    value.unwrap_or_default()
}

/// The annotations for nginx.
fn of_nginx(ingress: &Value) -> impl Iterator<Item = &str> {
    let all = ingress["metadata"]["annotations"].as_object();
    let keys = all.into_iter().flat_map(|all| all.keys());
    keys.map(String::as_str)
        .filter(|key| key.split_once('/').is_some_and(|it| it.0.contains(NGINX)))
}

fn protection(ingress: &Value) -> Option<&str> {
    of_nginx(ingress).find(|key| PROTECTIONS.iter().any(|word| key.contains(word)))
}
