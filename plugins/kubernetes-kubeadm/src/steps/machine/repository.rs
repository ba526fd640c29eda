//! Adds the package repositories of Kubernetes and containerd, unless the node's own repositories have the packages.

use crate::config::names::CONTAINERD_IO;
use crate::config::package_source::{self, is_red_hat};
use crate::config::version::Version;
use crate::config::{Config, paths};
use crate::facts::node_report::NodeReport;
use crate::facts::signing_key;
use arcus_sdk::prelude::*;

/// Stands for every version, in the query `offered` and in `repository.sh`.
const ANY: &str = "any";

/// The steps that add repositories to one node.
pub struct Sources<'a> {
    pub cluster: &'a Cluster<Config>,
    pub node: &'a Node,
    pub os: &'a Observed<Os>,
    pub folder: &'a Planned,
}

impl Sources<'_> {
    /// `after`: the steps that install the certificates of authorities.
    pub fn kubernetes(&self, version: Version, after: &[Planned], plan: &mut Plan) -> Planned {
        self.add("repository", &self.of_kubernetes(version), plan)
            .title(format!(
                "find the packages of Kubernetes {version}; add their repository if needed"
            ))
            .after(after)
    }

    /// With an expired key, `apt-get update` fails for the operator too. If no key is valid, the repository is removed.
    pub fn renew_key(&self, version: Version, report: &NodeReport, plan: &mut Plan) {
        if has_expired_key(report) {
            let report = [probe::query("node-report", []).on(self.node)];
            let program = self.program(plan);
            plan.job("renew-key", self.node, argv(&self.of_kubernetes(version)))
                .ignore_exit_status()
                .until(report, "the node has no expired key", 10)
                .timeout_s(600)
                .after([&program])
                .title("renew the expired key of Kubernetes' package repository");
        }
    }

    fn of_kubernetes(&self, version: Version) -> Vec<String> {
        let (config, is_rpm) = (&self.cluster.config, is_red_hat(self.os));
        let url = package_source::url(config, version.minor, is_rpm);
        let mut arguments = vec!["kubeadm".into(), version.to_string(), url];
        arguments.extend(package_source::keys(config, version.minor, is_rpm));
        arguments
    }

    /// Docker's repository for the Red Hat family. None: the bundle has the package.
    pub fn docker(&self, plan: &mut Plan) -> Option<Planned> {
        if self.cluster.preparation.bundle.is_some() {
            return None;
        }
        let os = self.os.known();
        let (release, arch) = os.map_or(("", ""), |os| {
            (os.version.split('.').next().unwrap_or_default(), &os.arch)
        });
        // Docker has no folders for systems that count differently, such as openEuler and Anolis 23.
        let release = ["7", "9", "10"].into_iter().find(|it| *it == release);
        let (url, key) =
            package_source::docker_source(&self.cluster.config, release.unwrap_or("8"), arch);
        let arguments = [CONTAINERD_IO.into(), ANY.into(), url, key];
        let found = self.add("docker-repository", &arguments, plan);
        Some(found.title("find the package of containerd; add Docker's repository if needed"))
    }

    fn add(&self, verb: &str, arguments: &[String], plan: &mut Plan) -> Planned {
        let (name, version) = (arguments[0].as_str(), arguments[1].as_str());
        let program = self.program(plan);
        plan.job(verb, self.node, argv(arguments))
            .until(
                [probe::query("offered", [name, version]).on(self.node)],
                format!("the node can install {name}"),
                10,
            )
            .timeout_s(600)
            .known(self.os)
            .after([&program])
    }

    fn program(&self, plan: &mut Plan) -> Planned {
        let program = file(paths::REPOSITORY).content(include_str!("repository.sh"));
        let after = std::slice::from_ref(self.folder);
        plan.file_once("repository-program", self.node, program.mode(0o700), after)
    }
}

/// `arguments`: those of `repository.sh`.
fn argv(arguments: &[String]) -> impl Iterator<Item = &str> {
    std::iter::once(paths::REPOSITORY).chain(arguments.iter().map(String::as_str))
}

/// Evaluates `repository` and `docker-repository`.
pub fn is_offered(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Output>(0)?.is_ok() {
        true => met(),
        false => unmet("the package lists of the node lack it"),
    }
}

fn has_expired_key(report: &NodeReport) -> bool {
    let key = Vec::from_iter(report.key.all()).join("\n");
    let now = report.seconds.number();
    (signing_key::expiry(&key).zip(now)).is_some_and(|(end, now)| end <= now)
}

/// Evaluates `renew-key`.
pub fn has_valid_key(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let report = NodeReport::of(case.get(0)?);
    report.key.first()?;
    match has_expired_key(&report) {
        true => unmet("the key has expired"),
        false => met(),
    }
}
