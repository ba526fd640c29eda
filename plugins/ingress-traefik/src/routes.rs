//! Which Ingress gets a request. Traefik prefers the rule with the longest text, so a prefix can win against a longer path.

use crate::facts::{Ingress, Path, ROUTER, covers};
use crate::ingresses::Objects;
use crate::protection;
use regex_lite::Regex;
use std::collections::BTreeSet;

const SAMPLE: &str = "arcus-verify";

/// One path of an Ingress.
struct Route<'a> {
    ingress: &'a Ingress,
    /// With its aliases. An empty one stands for all.
    hosts: Vec<&'a str>,
    path: &'a Path,
    matcher: Matcher,
    is_of_nginx: bool,
    priority: i64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Matcher {
    Exact,
    Letters,
    Segments,
    Expression,
}

pub struct Routes<'a>(Vec<Route<'a>>);

impl<'a> Routes<'a> {
    pub fn of(objects: &'a Objects) -> Self {
        // As in nginx, one such Ingress makes all paths of its host expressions.
        let has_expressions = |it: &&Ingress| {
            objects.is_of_nginx(it)
                && (it.is_on("use-regex") == Some(true) || it.of_nginx("rewrite-target").is_some())
        };
        let rules = objects
            .served()
            .filter(has_expressions)
            .flat_map(|it| &it.rules);
        let with_expressions = BTreeSet::from_iter(rules.map(|it| &it.host));
        let mut all = Vec::new();
        for ingress in objects.served() {
            let is_of_nginx = objects.is_of_nginx(ingress);
            let aliases = ingress.of_nginx("server-alias").filter(|_| is_of_nginx);
            let given = ingress
                .annotation(&format!("{ROUTER}priority"))
                .parse()
                .ok();
            for (host, path) in ingress.paths() {
                let matcher = match path.path.trim_end_matches('/') {
                    _ if path.path_type == "Exact" => Matcher::Exact,
                    _ if is_of_nginx && with_expressions.contains(host) => Matcher::Expression,
                    short if objects.is_strict && !short.is_empty() => Matcher::Segments,
                    _ => Matcher::Letters,
                };
                let others = aliases.iter().flat_map(|it| it.split(',')).map(str::trim);
                let hosts = Vec::from_iter([host.as_str()].into_iter().chain(others));
                let priority = given
                    .filter(|_| !is_of_nginx)
                    .unwrap_or_else(|| rule(&hosts, &path.path, matcher).len() as i64);
                all.push(Route {
                    ingress,
                    hosts,
                    path,
                    matcher,
                    is_of_nginx,
                    priority,
                });
            }
        }
        Self(all)
    }

    fn of_ingress(&self, ingress: &Ingress) -> impl Iterator<Item = &Route<'a>> {
        self.0
            .iter()
            .filter(move |it| std::ptr::eq(it.ingress, ingress))
    }

    /// An exact path whose requests go to another backend.
    pub fn hidden_path(&self, ingress: &Ingress) -> Option<String> {
        let mut exact = self
            .of_ingress(ingress)
            .filter(|it| it.matcher == Matcher::Exact);
        exact.find_map(|own| {
            let is_other = |it: &&Route<'_>| {
                it.matcher != Matcher::Exact && it.path.backend != own.path.backend
            };
            let other = (self.0.iter().filter(is_other))
                .find(|it| it.priority > own.priority && it.matches(own))?;
            let need = match own.is_of_nginx {
                true => "`pathType: Prefix`".into(),
                false => format!("an Ingress of its own with {ROUTER}priority"),
            };
            Some(format!(
                "the prefix {} gets the requests for {}, which needs {need}",
                other.path.path, own.path.path
            ))
        })
    }

    /// A request that this Ingress should get. Most applications have no such page.
    pub fn sample(&self, ingress: &Ingress) -> Option<String> {
        self.of_ingress(ingress).find_map(|own| {
            let path = format!("{}/{SAMPLE}", own.shortest_request().trim_end_matches('/'));
            let host = own
                .hosts
                .first()
                .filter(|it| !it.is_empty())
                .map_or(SAMPLE.into(), |it| it.replace('*', SAMPLE));
            own.has_path(&path).then(|| format!("https://{host}{path}"))
        })
    }

    /// A path of this protected Ingress whose requests can go to a public one.
    pub fn public_path(&self, ingress: &Ingress) -> Option<String> {
        self.of_ingress(ingress).find_map(|own| {
            let mut winners = self
                .0
                .iter()
                .filter(|it| it.priority >= own.priority && it.matches(own));
            // A canary has the protection of the Ingress that it belongs to.
            let is_public = |it: &&Route<'_>| {
                !(it.is_of_nginx
                    && (protection::has_any(it.ingress)
                        || it.ingress.is_on("canary") == Some(true)))
            };
            let other = winners.find(is_public)?;
            Some(format!(
                "the public path {} of {} gets the requests for {}",
                other.path.path,
                other.ingress.full_name(),
                own.path.path
            ))
        })
    }
}

impl Route<'_> {
    fn shortest_request(&self) -> &str {
        let is_special =
            |it: char| self.matcher == Matcher::Expression && "([{\\?*+|$".contains(it);
        self.path.path.split(is_special).next().unwrap_or_default()
    }

    /// Whether it matches the shortest request for the other one.
    fn matches(&self, other: &Self) -> bool {
        let has_host = |host: &&str| {
            self.hosts
                .iter()
                .any(|it| it.is_empty() || covers(it, host))
        };
        other.hosts.iter().any(has_host) && self.has_path(other.shortest_request())
    }

    fn has_path(&self, request: &str) -> bool {
        let own = self.path.path.as_str();
        match self.matcher {
            Matcher::Exact => request == own,
            Matcher::Letters => request.starts_with(own),
            Matcher::Segments => {
                format!("{request}/").starts_with(&format!("{}/", own.trim_end_matches('/')))
            }
            Matcher::Expression => {
                Regex::new(&format!("(?i)^{own}")).is_ok_and(|it| it.is_match(request))
            }
        }
    }
}

/// The text that Traefik makes of a route.
fn rule(hosts: &[&str], path: &str, matcher: Matcher) -> String {
    let each = Vec::from_iter(hosts.iter().map(|it| format!("Host({it:?})"))).join(" || ");
    let host = match hosts {
        ["", ..] => None,
        [_] => Some(each),
        _ => Some(format!("({each})")),
    };
    let short = path.trim_end_matches('/');
    let of_path = (!path.is_empty()).then(|| match matcher {
        Matcher::Exact => format!("Path({path:?})"),
        Matcher::Letters => format!("PathPrefix({path:?})"),
        Matcher::Segments => format!(r#"(Path("{short}") || PathPrefix("{short}/"))"#),
        Matcher::Expression => format!("PathRegexp({:?})", format!("(?i)^{path}")),
    });
    Vec::from_iter(host.into_iter().chain(of_path)).join(" && ")
}
