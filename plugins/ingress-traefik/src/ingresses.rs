//! Finds each Ingress that Traefik does not serve as it is written, and the reason.

use crate::facts::{Backend, Class, Ingress, Path, Port, Service, Target};
use arcus_kubernetes::checks;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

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

/// All Ingresses, their classes and all Services.
pub struct Objects {
    pub ingresses: Vec<Ingress>,
    pub classes: Vec<Class>,
    pub services: Vec<Service>,
}

probes! {
    struct Lists() {
        ingresses: Observed<Vec<Ingress>> = probe::list::<Ingress>(),
        classes: Observed<Vec<Class>> = probe::list::<Class>(),
        services: Observed<Vec<Service>> = probe::list::<Service>(),
    }
}

impl Objects {
    pub fn ask() -> Asks<Observed<Self>> {
        Lists::ask().convert(|it| match (it.ingresses, it.classes, it.services) {
            (Known(ingresses), Known(classes), Known(services)) => Known(Self {
                ingresses,
                classes,
                services,
            }),
            (Unknown(why), ..) | (_, Unknown(why), _) | (.., Unknown(why)) => Unknown(why),
        })
    }

    fn class(&self, name: &str) -> Option<&Class> {
        self.classes.iter().find(|class| class.name == name)
    }

    fn is_served(&self, ingress: &Ingress) -> bool {
        match &ingress.class {
            Some(name) => (self.class(name)).is_some_and(|it| it.controller == CONTROLLER),
            None => ["", "traefik"].contains(&annotation(ingress, OLD_CLASS)),
        }
    }

    pub fn served(&self) -> impl Iterator<Item = &Ingress> {
        self.ingresses.iter().filter(|it| self.is_served(it))
    }

    /// A message for each Ingress that `strict` would serve without its protection.
    pub fn unprotected(&self) -> impl Iterator<Item = String> {
        self.ingresses
            .iter()
            .filter(|it| self.is_served(it) || it.class.as_deref() == Some(NGINX))
            .filter_map(|it| {
                let (name, key) = (name(it), protection(it)?);
                Some(format!(
                    "Traefik would serve the Ingress {name}, but ignore its {key}"
                ))
            })
    }

    /// The check `ingresses`.
    pub fn finding(&self, is_strict: bool) -> Finding {
        let troubles = self.ingresses.iter().filter_map(|ingress| {
            let why = self.trouble(ingress, is_strict)?;
            Some(format!("{}: {why}", name(ingress)))
        });
        let served = format!("Traefik serves {}", self.served().count());
        let finding = checks::of_applications(troubles.collect(), served);
        match (self.ingresses.iter()).find(|it| self.trouble(it, is_strict).is_some()) {
            Some(Ingress { namespace, name, .. }) => finding.help(format!(
                "correct or delete each one, beginning with `kubectl --namespace {namespace} edit ingress {name}`"
            )),
            None => finding,
        }
    }

    fn trouble(&self, ingress: &Ingress, is_strict: bool) -> Option<String> {
        if !self.is_served(ingress) {
            return self.lacks_controller(ingress);
        }
        if let Some(key) = protection(ingress) {
            return Some(format!("Traefik ignores {key}, so the page is public"));
        }
        if annotation(ingress, &format!("{ROUTER}middlewares")).contains("@kubernetescrd") {
            return Some("this Traefik reads no Middleware objects".into());
        }
        let backends = paths(ingress).map(|(_, path)| &path.backend);
        (backends.chain(&ingress.default_backend))
            .find_map(|backend| self.lacks_backend(ingress, backend))
            .or_else(|| self.hidden_path(ingress, is_strict))
            .or_else(|| Some(format!("Traefik ignores {}", of_nginx(ingress).next()?)))
    }

    /// For an Ingress that Traefik does not serve. Another controller has a class, or has given it an address.
    fn lacks_controller(&self, ingress: &Ingress) -> Option<String> {
        let class = ingress.class.as_deref();
        let name = class.unwrap_or(annotation(ingress, OLD_CLASS));
        match self.class(name) {
            _ if ingress.addresses.is_some() && class.is_none() => None,
            Some(found) if found.controller == CONTROLLER => Some(format!(
                "replace the annotation {OLD_CLASS} with `ingressClassName`"
            )),
            Some(_) => None,
            None => Some(format!("there is no ingress class `{name}`")),
        }
    }

    fn lacks_backend(&self, ingress: &Ingress, backend: &Backend) -> Option<String> {
        let Some(Target { name, port }) = &backend.service else {
            return Some("a backend is no Service".into());
        };
        let is_it = |it: &&Service| it.name == *name && it.namespace == ingress.namespace;
        let Some(service) = self.services.iter().find(is_it) else {
            return Some(format!("there is no Service `{name}`"));
        };
        let why = match port {
            _ if service.kind == "ExternalName" => "is an ExternalName".into(),
            Port::Name(it) if !service.port_names.contains(it) => format!("has no port {it:?}"),
            Port::Number(it) if !service.ports.contains(it) => format!("has no port {it}"),
            _ => return None,
        };
        Some(format!("the Service `{name}` {why}"))
    }

    /// Traefik prefers the rule with the longest text, so a prefix can win against an exact path.
    fn hidden_path(&self, ingress: &Ingress, is_strict: bool) -> Option<String> {
        let has_priority = |it: &Ingress| !annotation(it, &format!("{ROUTER}priority")).is_empty();
        let mut exact = paths(ingress).filter(|(_, path)| path.path_type == "Exact");
        exact.find_map(|(host, exact)| {
            let path = (!has_priority(ingress)).then_some(&exact.path)?;
            let others = self.served().filter(|it| !has_priority(it)).flat_map(paths);
            let prefix = others
                .filter(|(own, it)| *own == host && it.path_type == "Prefix")
                .filter(|(_, it)| it.backend != exact.backend)
                .map(|(_, it)| &it.path)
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

/// Each path, with its host.
fn paths(ingress: &Ingress) -> impl Iterator<Item = (&String, &Path)> {
    (ingress.rules.iter()).flat_map(|rule| rule.http.paths.iter().map(|path| (&rule.host, path)))
}

pub fn name(ingress: &Ingress) -> String {
    format!("{}/{}", ingress.namespace, ingress.name)
}

fn annotation<'a>(ingress: &'a Ingress, key: &str) -> &'a str {
    ingress.annotations.get(key).map_or("", String::as_str)
}

/// Such a range, which cert-manager writes for Let's Encrypt, has no effect.
fn allows_everyone(key: &str, value: &str) -> bool {
    let keys = ["/allowlist-source-range", "/whitelist-source-range"];
    keys.iter().any(|it| key.ends_with(it)) && value.split(',').any(|it| it.trim() == "0.0.0.0/0")
}

/// The annotations for nginx that would have an effect.
fn of_nginx(ingress: &Ingress) -> impl Iterator<Item = &str> {
    (ingress.annotations.iter())
        .filter(|(key, value)| !allows_everyone(key, value))
        .map(|it| it.0.as_str())
        .filter(|key| key.split_once('/').is_some_and(|it| it.0.contains(NGINX)))
}

fn protection(ingress: &Ingress) -> Option<&str> {
    of_nginx(ingress).find(|key| PROTECTIONS.iter().any(|word| key.contains(word)))
}
