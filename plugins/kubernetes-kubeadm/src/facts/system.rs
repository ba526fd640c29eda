//! The operating system of a node: packages, kernel modules, swap, and the files of containerd and the kubelet.

use crate::config::containerd_config;
use crate::config::names::{self, CONTAINERD_IO, CONTAINERD_UNIT};
use crate::config::paths::{self, KUBELET_FILE};
use crate::config::version::Version;
use crate::facts::node_report::NodeReport;
use arcus_kubernetes::inotify;
use arcus_sdk::iptables;
use arcus_sdk::prelude::*;

/// Configuration files are read up to this size in bytes.
const CONFIG_LIMIT: u32 = 65_536;

probes! {
    pub struct KernelModule(name: &str, key: &str) {
        is_loaded: Observed<bool> = probe::kernel_module(name),
        parameter: Observed<Option<String>> = probe::sysctl(key),
    }

    pub struct SystemFacts() {
        pub os: Observed<Os> = probe::os(),
        pub swaps: Observed<Output> = probe::query("swaps", []),
        pub bridges: KernelModule = KernelModule::ask("br_netfilter", names::FILTERS_BRIDGES),
        pub conntrack: KernelModule = KernelModule::ask("nf_conntrack", names::UNANSWERED),
        pub inotify: inotify::Limits = inotify::Limits::ask(),
        pub iptables: iptables::Package = iptables::Package::ask(),
        pub docker_package: Observed<Option<String>> = probe::package(CONTAINERD_IO),
        pub containerd_package: Observed<Option<String>> = probe::package("containerd"),
        pub containerd_unit: Observed<Option<ServiceFact>> = probe::service(CONTAINERD_UNIT),
        containerd_config: Observed<Option<FileFact>> = probe::content(paths::CONTAINERD, CONFIG_LIMIT),
        /// Arcus writes it only together with the configuration.
        containerd_limits: Observed<Option<FileFact>> = probe::file(paths::CONTAINERD_LIMITS),
        pub logins: Observed<Option<FileFact>> = probe::file(paths::LOGINS),
        pub kubelet_package: Observed<Option<String>> = probe::package("kubelet"),
        /// It exists once the node has joined.
        kubelet_config: Observed<Option<FileFact>> = probe::content(paths::KUBELET_CONFIG, CONFIG_LIMIT),
        /// It exists while the node joins again.
        pub node_marks: Observed<Option<FileFact>> = probe::content(paths::NODE_MARKS, CONFIG_LIMIT),
        /// The unit of a kubelet that is no package.
        kubelet_unit: Observed<Option<FileFact>> = probe::content(KUBELET_FILE, CONFIG_LIMIT),
    }
}

impl KernelModule {
    /// Then nothing can load it.
    pub fn is_built_in(&self) -> bool {
        self.is_loaded == Known(false) && self.parameter.is_known_and(Option::is_some)
    }
}

impl SystemFacts {
    pub fn family(&self) -> Option<Family> {
        self.os.known().and_then(Family::of)
    }

    /// Whether the machine uses swap now or after a boot, as far as it answered, and its kubelet does not allow that.
    pub fn may_swap(&self, report: &NodeReport) -> bool {
        (!self.swaps.is_known_and(|output| !swaps(output)) || report.swap.evidence().is_some())
            && self.kubelet_setting("failSwapOn").as_deref() != Some("false")
    }

    /// A field of the kubelet's configuration.
    pub fn kubelet_setting(&self, key: &str) -> Option<String> {
        let text = self.kubelet_text();
        let mut lines = text.lines();
        let value = lines.find_map(|line| line.strip_prefix(key)?.strip_prefix(": "));
        value.map(|value| value.trim_matches('"').to_owned())
    }

    /// The kubelet's configuration. Empty: there is none.
    pub fn kubelet_text(&self) -> String {
        self.kubelet_config
            .known()
            .and_then(Option::as_ref)
            .map(FileText::text)
            .unwrap_or_default()
    }

    /// Version of the package `kubelet`.
    pub fn kubelet_version(&self) -> Option<Version> {
        Version::parse(self.kubelet_package.known()?.as_ref()?)
    }

    pub fn containerd_text(&self) -> Option<String> {
        Some(self.containerd_config.known()?.as_ref()?.text())
    }

    /// The image with which containerd begins each pod, if its settings name one.
    pub fn pause_image(&self) -> Option<String> {
        let text = self.containerd_text()?;
        let line = text
            .lines()
            .find(|line| line.trim_start().starts_with("sandbox") && line.contains("pause"))?;
        line.split(['"', '\'']).nth(1).map(str::to_owned)
    }

    /// Whether the kubelet is a file of the operator. It would keep running instead of a package.
    pub fn has_files(&self) -> bool {
        let is_ours = |unit: &FileFact| unit.text().starts_with("# Written by Arcus.");
        self.kubelet_unit
            .is_known_and(|unit| unit.as_ref().is_some_and(is_ours))
    }

    /// Whether others have installed the kubelet, and not as a package.
    pub fn lacks_package(&self) -> bool {
        self.kubelet_package.is_known_and(Option::is_none)
    }

    /// Whether others have installed containerd, and not as a package.
    pub fn has_own_containerd(&self) -> bool {
        self.containerd_unit.is_known_and(Option::is_some)
            && self.docker_package.is_known_and(Option::is_none)
            && self.containerd_package.is_known_and(Option::is_none)
    }

    /// The configuration of containerd, if others have written it and pods run with it. Arcus does not change it.
    pub fn own_configuration(&self) -> Option<String> {
        self.others_text()
            .filter(|_| self.replaced_configuration().is_none())
    }

    /// What is wrong with the configuration of containerd on a member, after a package has replaced it.
    pub fn replaced_configuration(&self) -> Option<String> {
        let (text, path) = (self.others_text()?, paths::CONTAINERD);
        if let Some((number, line)) = containerd_config::turns_off_kubernetes(&text) {
            return Some(format!(
                "line {number} of {path} turns Kubernetes off: `{line}`"
            ));
        }
        let was_ours = self.containerd_limits.is_known_and(Option::is_some);
        (was_ours && !containerd_config::has_settings_of_others(&text))
            .then(|| format!("{path} has the defaults of a package, and none for Kubernetes"))
    }

    /// The configuration of containerd on a member, unless Arcus has written it.
    fn others_text(&self) -> Option<String> {
        let text = self.containerd_text()?;
        let is_member = self.has_joined() || self.node_marks.is_known_and(Option::is_some);
        (is_member && !text.starts_with(containerd_config::HEADER)).then_some(text)
    }

    /// Whether the node has joined a cluster, as far as it answered.
    pub fn has_joined(&self) -> bool {
        self.kubelet_config.is_known_and(Option::is_some)
    }
}

/// `/proc/swaps` has a line for each swap area below its header.
pub fn swaps(output: &Output) -> bool {
    output.text().lines().count() > 1
}
