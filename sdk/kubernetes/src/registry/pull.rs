//! The check `pull`: each node asks the mirrors and registries of the cluster file for an image, with their logins and
//! authorities. The manifest must include `queries/pull.toml`.

use super::{Access, Mirrors, authority, way};
use crate::api;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

/// How many images of a registry are tried. One can have been deleted there, or need the login of its pod.
const SAMPLES: usize = 3;

object! {
    /// The images that a node has.
    pub struct Images in "v1/nodes" {
        names: Vec<String> = "status.images[*].names[*]",
    }
}

/// What the check needs to know.
#[derive(Debug, Clone, Copy)]
pub struct Test<'a> {
    /// URLs by registry.
    pub mirrors: &'a Mirrors,
    /// Logins, authorities and proxy.
    pub access: Access<'a>,
    /// An image that each new node must pull, with registry and tag.
    pub needed: Option<&'a str>,
    /// The answer to `probe::list`.
    pub images: &'a [Images],
}

/// A registry, and how to test it.
struct Target<'a> {
    name: &'a str,
    roots: Vec<String>,
    /// `NAME:TAG`, without the registry.
    samples: Vec<&'a str>,
    /// No image of it is known, so "not found" is no fault.
    is_guess: bool,
    /// Pods pull from it without `imagePullSecrets`.
    is_public: bool,
}

impl<'a> Test<'a> {
    /// Adds the check, unless the cluster file names no mirror and no registry.
    pub fn verify<C>(self, cluster: &Cluster<C>, nodes: &[&Node], checks: &mut Checks) {
        let targets = self.targets();
        if targets.is_empty() {
            return;
        }
        let first = targets
            .iter()
            .map(|it| self.ask(it, &it.roots[0], it.samples[0]));
        let first = cluster.ask_each(nodes.iter().copied(), Vec::from_iter(first));
        // A healthy node sends only one request for each registry.
        let open = |node: &Node| {
            let all = targets.iter().zip(first.of(node));
            Vec::from_iter(
                all.filter(|(it, answer)| !self.delivers(it, answer))
                    .map(|it| it.0),
            )
        };
        let all = cluster.survey(survey::each_of(nodes.iter().copied(), |node| {
            Vec::from_iter(open(node).into_iter().map(|it| self.ask_all(it)))
        }));
        let names = Vec::from_iter(targets.iter().map(|it| it.name)).join(", ");
        for node in nodes {
            let (check, answers) = (checks.on(node, "pull"), all.of(node));
            if let Some(problem) = answers.iter().flatten().find_map(Observed::problem) {
                check.unanswered(problem);
                continue;
            }
            let tried = open(node).into_iter().zip(answers);
            let troubles =
                Vec::from_iter(tried.filter_map(|(it, answers)| self.trouble(it, answers)));
            check.is(finding(&troubles, &names));
        }
    }

    fn targets(self) -> Vec<Target<'a>> {
        let needed = self.needed.and_then(|it| it.split_once('/'));
        let is_mirror = |host: &&str| {
            self.mirrors
                .values()
                .flatten()
                .any(|it| authority(it) == *host)
        };
        let hosts = self
            .access
            .registries
            .keys()
            .map(String::as_str)
            .chain(self.access.private);
        let mut names = BTreeSet::from_iter(hosts.filter(|it| !is_mirror(it)));
        names.extend(self.mirrors.keys().map(String::as_str));
        if names.remove("_default") {
            names.extend(needed.map(|it| it.0));
            names.extend(Some("docker.io").filter(|it| !self.pulled(it).is_empty()));
        }
        let target = |name: &'a str| {
            let needed = needed.filter(|it| it.0 == name).map(|it| it.1);
            let mut samples =
                Vec::from_iter(needed.into_iter().chain(self.pulled(name)).take(SAMPLES));
            let is_guess = samples.is_empty();
            samples.extend(is_guess.then_some("library/busybox:latest"));
            Target {
                name,
                roots: self.access.roots(name, self.mirrors),
                samples,
                is_guess,
                is_public: needed.is_some() || name == "docker.io",
            }
        };
        names.into_iter().map(target).collect()
    }

    /// Images that nodes have pulled from this registry, Docker's official ones first. An imported image has no name with a digest.
    fn pulled(self, registry: &str) -> Vec<&'a str> {
        let names = self.images.iter().flat_map(|it| &it.names);
        let own = BTreeSet::from_iter(
            names.filter_map(|it| it.strip_prefix(registry)?.strip_prefix('/')),
        );
        let digests = BTreeSet::from_iter(own.iter().filter_map(|it| Some(it.split_once('@')?.0)));
        let is_plain = |it: &str| {
            it.bytes()
                .all(|b| b.is_ascii_alphanumeric() || b"._-/:".contains(&b))
        };
        let is_pulled =
            |it: &&str| is_plain(it) && it.split_once(':').is_some_and(|it| digests.contains(it.0));
        let mut pulled = Vec::from_iter(own.iter().copied().filter(is_pulled));
        pulled.sort_by_key(|it| !it.starts_with("library/"));
        pulled
    }

    fn has_login(self, root: &str) -> bool {
        self.access.has_login(authority(root)) || self.access.private == Some(authority(root))
    }

    fn ask(self, target: &Target<'_>, root: &str, image: &str) -> Ask<Output> {
        let (access, host) = (self.access, authority(root));
        let (name, version) =
            (image.split_once('@').or(image.split_once(':'))).unwrap_or((image, "latest"));
        let name = name.split(':').next().unwrap_or(name);
        let url = match target.is_guess && !target.is_public {
            true => format!(
                "{}/",
                root.split_inclusive("/v2/")
                    .next()
                    .unwrap_or(root)
                    .trim_end_matches('/')
            ),
            false => format!("{root}/{name}/manifests/{version}"),
        };
        let [way, proxy] = way(&url, access.proxy);
        let way = access.proxy.map_or("as-containerd", |_| &way);
        let trust = if access.has_authority(host) {
            "authority"
        } else {
            "system"
        };
        let login = match self.has_login(root) {
            true if access.is_rke2 || access.has_login(host) => "challenge",
            true => "header",
            false => "none",
        };
        let origin = format!("https://{}/", target.name);
        probe::query("pull", [way, &proxy, &url, &origin, trust, login])
    }

    /// Each sample at the first root, then at the second, and so on.
    fn ask_all(self, target: &Target<'_>) -> Vec<Ask<Output>> {
        let at = |root| {
            target
                .samples
                .iter()
                .map(move |it| self.ask(target, root, it))
        };
        target
            .roots
            .iter()
            .map(String::as_str)
            .flat_map(at)
            .collect()
    }

    fn delivers(self, target: &Target<'_>, answer: &Observed<Output>) -> bool {
        // Without an image, only connection and login are tested. Some registries refuse HEAD or anonymous tokens there.
        let only_answers = |status: &str| {
            matches!(status, "404" | "405") || status == "401" && !self.has_login(&target.roots[0])
        };
        answer.is_known_and(|it| {
            let status = it.text();
            status.trim() == "200"
                || target.is_guess && !target.is_public && only_answers(status.trim())
        })
    }

    /// From the answers to [`Self::ask_all`]: whether nothing can be pulled, and the causes.
    fn trouble(self, target: &Target<'_>, answers: &[Observed<Output>]) -> Option<(bool, String)> {
        let (mut causes, mut is_certain) = (Vec::new(), true);
        for (root, answers) in target
            .roots
            .iter()
            .zip(answers.chunks(target.samples.len()))
        {
            if answers.iter().any(|it| self.delivers(target, it)) {
                let text = format!(
                    "images of {} come from {root}, because {}",
                    target.name,
                    causes.join("; ")
                );
                return (!causes.is_empty()).then_some((false, text));
            }
            let output = answers[0].known()?;
            is_certain &= match output.text().trim() {
                "404" => !target.is_guess,
                "401" | "403" => target.is_public || self.has_login(root),
                _ => true,
            };
            causes.push(format!(
                "{root} {}",
                self.cause(root, target.samples[0], output)
            ));
        }
        Some((
            is_certain,
            format!("cannot pull from {}: {}", target.name, causes.join("; ")),
        ))
    }

    fn cause(self, root: &str, image: &str, output: &Output) -> String {
        let (host, reason) = (authority(root), api::reason(output));
        let path = format!("a project of Harbor is https://{host}/v2/PROJECT");
        // The exit codes are those of curl.
        match (output.status, output.text().trim()) {
            (0, "401" | "403") if self.has_login(root) => {
                format!("refuses the login for {image}: check user, password and project")
            }
            (0, "401") => format!("asks for a login: give {host} a `login` in `registries`"),
            (0, "404") => format!("does not have {image}: check its path ({path})"),
            (0, "page") => format!("is a web page, and no registry ({path})"),
            (0, "429") => "has reached its rate limit (status 429)".into(),
            (0, status) => format!("answers with status {status}"),
            (60, _) if !self.access.has_authority(host) => {
                format!("is not trusted ({reason}): give {host} an `authority` in `registries`")
            }
            _ => format!("is not reached ({reason})"),
        }
    }
}

fn finding(troubles: &[(bool, String)], names: &str) -> Finding {
    let text = Vec::from_iter(troubles.iter().map(|it| it.1.as_str())).join("; ");
    match troubles.iter().map(|(is_fatal, _)| *is_fatal).max() {
        None => passed(names),
        Some(false) => warned(text),
        Some(true) => failed(text),
    }
}
