//! Adds the package repositories of Kubernetes and containerd, unless the node's own repositories have the packages.

use crate::config::{Config, Region};
use crate::machine::CONTAINERD_IO;
use crate::paths;
use crate::version::Version;
use arcus_kubernetes::{api, registry};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Stands for every version, in the query `offered` and in `repository.sh`.
const ANY: &str = "any";

/// The signed repository of this minor version, with a final slash.
fn kubernetes_url(config: &Config, version: Version, is_rpm: bool) -> String {
    let base = match config.region {
        Some(Region::China) => "https://mirrors.aliyun.com/kubernetes-new/core/stable",
        None => "https://pkgs.k8s.io/core:/stable:",
    };
    let kind = if is_rpm { "rpm" } else { "deb" };
    format!("{base}/v1.{}/{kind}/", version.minor)
}

/// That repository and its key.
fn kubernetes_source(config: &Config, version: Version, is_rpm: bool) -> (String, String) {
    let url = kubernetes_url(config, version, is_rpm);
    let key = match is_rpm {
        true => format!("{url}repodata/repomd.xml.key"),
        false => format!("{url}Release.key"),
    };
    (url, key)
}

/// Docker's repository for the Red Hat family, and its key.
fn docker_source(config: &Config, release: &str, arch: &str) -> (String, String) {
    let base = match config.region {
        Some(Region::China) => "https://mirrors.aliyun.com/docker-ce/linux/centos",
        None => "https://download.docker.com/linux/centos",
    };
    (
        format!("{base}/{release}/{arch}/stable/"),
        format!("{base}/gpg"),
    )
}

fn is_red_hat(os: &Observed<Os>) -> bool {
    os.known().and_then(Family::of) == Some(Family::RedHat)
}

/// The steps that add repositories to one node.
pub struct Sources<'a> {
    cluster: &'a Cluster<Config>,
    node: &'a Node,
    os: &'a Observed<Os>,
    folder: &'a Planned,
    program: Option<Planned>,
}

impl<'a> Sources<'a> {
    pub fn new(
        cluster: &'a Cluster<Config>,
        node: &'a Node,
        os: &'a Observed<Os>,
        folder: &'a Planned,
    ) -> Self {
        Self {
            cluster,
            node,
            os,
            folder,
            program: None,
        }
    }

    /// `after`: the steps that install curl.
    pub fn kubernetes(&mut self, version: Version, after: &[Planned], plan: &mut Plan) -> Planned {
        let (url, key) = kubernetes_source(&self.cluster.config, version, is_red_hat(self.os));
        self.add(
            "repository",
            ["kubeadm", &version.to_string(), &url, &key],
            plan,
        )
        .title(format!(
            "find the packages of Kubernetes {version}; add their repository if needed"
        ))
        .after(after)
    }

    /// Docker's repository for the Red Hat family. None: the bundle has the package.
    pub fn docker(&mut self, plan: &mut Plan) -> Option<Planned> {
        if self.cluster.preparation.bundle.is_some() {
            return None;
        }
        let os = self.os.known();
        let (release, arch) = os.map_or(("", ""), |os| {
            (os.version.split('.').next().unwrap_or_default(), &os.arch)
        });
        let (url, key) = docker_source(&self.cluster.config, release, arch);
        let found = self.add("docker-repository", [CONTAINERD_IO, ANY, &url, &key], plan);
        Some(found.title("find the package of containerd; add Docker's repository if needed"))
    }

    /// `arguments`: those of `repository.sh`.
    fn add(&mut self, verb: &str, arguments: [&str; 4], plan: &mut Plan) -> Planned {
        let node = self.node;
        let program = self.program.get_or_insert_with(|| {
            let program = file(paths::REPOSITORY).content(include_str!("repository.sh"));
            plan.file("repository-program", node, program.mode(0o700))
                .after([self.folder])
        });
        let [name, version, ..] = arguments;
        plan.job(verb, node, [paths::REPOSITORY].into_iter().chain(arguments))
            .until(
                [probe::query("offered", [name, version]).on(node)],
                format!("the node can install {name}"),
                10,
            )
            .timeout_s(600)
            .known(self.os)
            .after([&*program])
    }
}

/// What a bundle needs.
pub fn downloads(config: &Config, version: Version) -> DownloadSet {
    let source = |name: &str| PackageSource {
        name: name.into(),
        version: Some(config.packages()),
        deb: Some(kubernetes_source(config, version, false)),
        rpm: Some(kubernetes_source(config, version, true)),
    };
    let mut packages = crate::machine::PROGRAMS.map(source).to_vec();
    packages.push(PackageSource {
        name: CONTAINERD_IO.into(),
        version: None,
        deb: None,
        rpm: Some(docker_source(config, "$releasever", "$basearch")),
    });
    let images = config.image_repository();
    let list = format!(
        "/usr/bin/kubeadm config images list --kubernetes-version v{version} --image-repository {images}"
    );
    DownloadSet {
        packages,
        images: vec![
            format!("{images}/pause:{}", version.pause()),
            config.drill_image.clone(),
        ],
        image_lists: vec![list.split(' ').map(str::to_owned).collect()],
        mirrors: config.mirrors().into_iter().collect(),
    }
}

/// Evaluates `repository` and `docker-repository`.
pub fn is_offered(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Output>(0)?.is_ok() {
        true => met(),
        false => unmet("the package lists of the node lack it"),
    }
}

/// Adds the preflight check `packages`: the node's repositories have the version, or the public one has it.
pub fn inspect(cluster: &Cluster<Config>, version: Version, nodes: &[&Node], checks: &mut Checks) {
    let offered = probe::query("offered", ["kubeadm", version.to_string().as_str()]);
    let seen = cluster.ask_each(nodes.iter().copied(), (probe::os(), offered));
    let index = |node: &Node| {
        let os = &seen.of(node).0;
        let name = if is_red_hat(os) {
            "repodata/repomd.xml"
        } else {
            "Packages"
        };
        kubernetes_url(&cluster.config, version, is_red_hat(os)) + name
    };
    let proxy = cluster.preparation.proxy.as_ref();
    let lacking = nodes
        .iter()
        .filter(|node| !seen.of(node).1.is_known_and(OutputText::is_ok));
    let mut batch = cluster.batch();
    let indexes = batch
        .each_of(lacking.map(|node| (*node, registry::request("download", &index(node), proxy))));
    let indexes = batch.send().take(indexes);
    for node in nodes {
        checks
            .on(node, "packages")
            .evaluate(&seen.of(node).1, |own| match indexes.get(&node.name) {
                None => passed("in the repositories of the node"),
                Some(Known(output)) => public(&index(node), version, output, own),
                Some(Unknown(problem)) if problem.code == "query.missing" => {
                    warned("unknown until curl is installed")
                }
                Some(Unknown(problem)) => unknown(problem.message.as_str()),
            });
    }
}

/// `own`: the query `offered`, which names repositories of the operator that look like those of Kubernetes.
fn public(url: &str, version: Version, index: &Output, own: &Output) -> Finding {
    let why = match index.is_ok() {
        // The index of an rpm repository lists no versions.
        true if url.ends_with(".xml")
            || index.text().contains(&format!("\nVersion: {version}-")) =>
        {
            return passed(format!("from {}", registry::authority(url)));
        }
        true => format!("{url} has no version {version}"),
        false => format!("{url}: {}", api::reason(index)),
    };
    match own.text().lines().next() {
        Some(file) => warned(format!(
            "{why}; the apply fails unless the repository in {file} has it"
        )),
        None => failed(why),
    }
}
