//! Finds each Ingress that Traefik does not serve as it is written, and the reason.

use crate::facts::{Backend, Class, Ingress, OLD_CLASS, Port, ROUTER, Service, Target};
use crate::nginx::{self, NGINX};
use crate::routes::Routes;
use crate::{Config, protection, redirects};
use arcus_kubernetes::checks;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// That of the classes that Traefik's own provider serves.
pub const CONTROLLER: &str = "traefik.io/ingress-controller";

/// All Ingresses, their classes and all Services.
pub struct Objects {
    pub ingresses: Vec<Ingress>,
    pub classes: Vec<Class>,
    pub services: Vec<Service>,
    pub is_strict: bool,
    /// See [`Config::reads_nginx`].
    pub reads_nginx: bool,
}

probes! {
    struct Lists() {
        ingresses: Observed<Vec<Ingress>> = probe::list::<Ingress>(),
        classes: Observed<Vec<Class>> = probe::list::<Class>(),
        services: Observed<Vec<Service>> = probe::list::<Service>(),
    }
}

impl Objects {
    pub fn ask(config: &Config) -> Asks<Observed<Self>> {
        let (is_strict, reads_nginx) = (config.strict, config.reads_nginx());
        Lists::ask().convert(move |it| match (it.ingresses, it.classes, it.services) {
            (Known(ingresses), Known(classes), Known(services)) => Known(Self {
                ingresses,
                classes,
                services,
                is_strict,
                reads_nginx,
            }),
            (Unknown(why), ..) | (_, Unknown(why), _) | (.., Unknown(why)) => Unknown(why),
        })
    }

    pub fn class(&self, name: &str) -> Option<&Class> {
        self.classes.iter().find(|class| class.name == name)
    }

    /// Whether Traefik's provider for nginx serves it.
    pub fn is_of_nginx(&self, ingress: &Ingress) -> bool {
        self.reads_nginx && ingress.class_name() == NGINX
    }

    /// With the settings of the cluster file.
    fn is_served(&self, ingress: &Ingress) -> bool {
        self.is_of_nginx(ingress)
            || match ingress.class.as_deref() {
                Some(NGINX) if self.is_strict => true,
                Some(name) => (self.class(name)).is_some_and(|it| it.controller == CONTROLLER),
                None => ["", "traefik"].contains(&ingress.class_name()),
            }
    }

    pub fn served(&self) -> impl Iterator<Item = &Ingress> {
        self.ingresses.iter().filter(|it| self.is_served(it))
    }

    /// The check `ingresses`.
    pub fn finding(&self) -> Finding {
        let routes = Routes::of(self);
        let all = self.ingresses.iter();
        let troubles = Vec::from_iter(all.filter_map(|it| Some((it, self.trouble(it, &routes)?))));
        let lines = troubles
            .iter()
            .map(|(it, why)| format!("{}: {why}", it.full_name()));
        let served = format!("Traefik serves {}", self.served().count());
        let finding = checks::of_applications(lines.collect(), served);
        match troubles.first() {
            Some((Ingress { namespace, name, .. }, _)) => finding.help(format!(
                "correct or delete each one, beginning with `kubectl --namespace {namespace} edit ingress {name}`"
            )),
            None => finding,
        }
    }

    fn trouble(&self, ingress: &Ingress, routes: &Routes<'_>) -> Option<String> {
        if !self.is_served(ingress) {
            return self.lacks_controller(ingress);
        }
        let is_of_nginx = self.is_of_nginx(ingress);
        if let Some(why) = protection::refusal(ingress, is_of_nginx) {
            return Some(why);
        }
        if (ingress.annotation(&format!("{ROUTER}middlewares"))).contains("@kubernetescrd") {
            return Some("this Traefik reads no Middleware objects".into());
        }
        let backends = ingress.paths().map(|(_, path)| &path.backend);
        let mut ignored = nginx::keys(ingress).filter(|it| !(is_of_nginx && nginx::is_read(it)));
        (backends.chain(&ingress.default_backend))
            .find_map(|backend| self.lacks_backend(ingress, backend))
            .or_else(|| routes.hidden_path(ingress))
            .or_else(|| redirects::trouble(self, ingress))
            .or_else(|| Some(format!("Traefik ignores {}", ignored.next()?)))
    }

    /// For an Ingress that Traefik does not serve. Another controller has a class, or has given it an address.
    fn lacks_controller(&self, ingress: &Ingress) -> Option<String> {
        let (class, name) = (ingress.class.as_deref(), ingress.class_name());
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
}
