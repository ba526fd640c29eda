//! The operating system of a node: packages, kernel modules, swap, and the files of containerd and the kubelet.

use crate::config::containerd_config;
use crate::config::names::{self, CONTAINERD_IO, CONTAINERD_UNIT};
use crate::config::paths::{self, KUBELET_FILE};
use crate::config::version::Version;
use crate::facts::node_report::NodeReport;
use arcus_sdk::prelude::*;

/// Configuration files are read up to this size in bytes.
const CONFIG_LIMIT: u32 = 65_536;

/// Whether a kernel module is loaded, and whether its parameters exist.
type Module = (Observed<bool>, Observed<Option<String>>);

/// What [`plan`] reads from each node.
#[derive(Clone)]
pub struct SystemFacts {
    pub os: Observed<Os>,
    /// Versions of the packages [`CONTAINERD_IO`], `containerd` and `kubelet`.
    pub packages: [Observed<Option<String>>; 3],
    pub swaps: Observed<Output>,
    pub bridges: Module,
    pub conntrack: Module,
    /// The kubelet's configuration. It exists once the node has joined.
    kubelet: Observed<Option<FileFact>>,
    containerd: (Observed<Option<FileFact>>, Observed<Option<ServiceFact>>),
    /// The unit of a kubelet that is no package.
    own_unit: Observed<Option<FileFact>>,
}

impl SystemFacts {
    pub fn ask() -> Probes {
        (
            probe::os(),
            (
                probe::package(CONTAINERD_IO),
                probe::package("containerd"),
                probe::package("kubelet"),
            ),
            probe::query("swaps", []),
            (
                (
                    probe::kernel_module("br_netfilter"),
                    probe::sysctl(names::FILTERS_BRIDGES),
                ),
                (
                    probe::kernel_module("nf_conntrack"),
                    probe::sysctl(names::UNANSWERED),
                ),
            ),
            probe::content(paths::KUBELET_CONFIG, CONFIG_LIMIT),
            (
                probe::content(paths::CONTAINERD, CONFIG_LIMIT),
                probe::service(CONTAINERD_UNIT),
            ),
            probe::content(KUBELET_FILE, CONFIG_LIMIT),
        )
    }

    pub fn of(answers: &Answers) -> Self {
        let (os, packages, swaps, (bridges, conntrack), kubelet, containerd, own_unit) =
            answers.clone();
        SystemFacts {
            os,
            packages: packages.into(),
            swaps,
            bridges,
            conntrack,
            kubelet,
            containerd,
            own_unit,
        }
    }

    pub fn family(&self) -> Option<Family> {
        self.os.known().and_then(Family::of)
    }

    /// Whether the machine uses swap now or after a boot, as far as it answered, and its kubelet does not allow that.
    pub fn may_swap(&self, report: &NodeReport) -> bool {
        (!self.swaps.is_known_and(|output| !swaps(output)) || report.first("swap").is_some())
            && self.kubelet_setting("failSwapOn").as_deref() != Some("false")
    }

    /// The check `swap`: the kubelet does not start with it. `target`: the unit that turns it on at boot.
    pub fn swap(&self, report: &NodeReport, target: Option<&ServiceFact>) -> arcus_sdk::Finding {
        if !self.may_swap(report) {
            passed("none that the kubelet refuses")
        } else if self.swaps.is_known_and(swaps) {
            failed("in use, so the kubelet will not start again")
        } else if target.is_some_and(|unit| unit.masked) {
            passed("off, also after a reboot")
        } else {
            failed(format!(
                "the next boot turns on swap, and the kubelet will not start: {}",
                report.first("swap").unwrap_or_default()
            ))
        }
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
        self.kubelet
            .known()
            .and_then(Option::as_ref)
            .map(FileText::text)
            .unwrap_or_default()
    }

    /// Version of the package `kubelet`.
    pub fn kubelet_package(&self) -> Option<Version> {
        Version::parse(self.packages[2].known()?.as_ref()?)
    }

    pub fn containerd_text(&self) -> Option<String> {
        Some(self.containerd.0.known()?.as_ref()?.text())
    }

    /// The image with which containerd begins each pod, if its settings name one.
    pub fn pause_image(&self) -> Option<String> {
        let text = self.containerd_text()?;
        let line = text
            .lines()
            .find(|line| line.trim_start().starts_with("sandbox") && line.contains("pause"))?;
        line.split(['"', '\'']).nth(1).map(str::to_owned)
    }

    /// Parameters of the kernel that pods need, and the modules that must be loaded for them.
    pub fn kernel() -> ([(&'static str, &'static str); 3], [&'static str; 2]) {
        (
            names::SYSCTLS.map(|(_, key)| (key, "1")),
            ["overlay", "br_netfilter"],
        )
    }

    /// Whether the kubelet is a file of the operator. It would keep running instead of a package.
    pub fn has_files(&self) -> bool {
        let is_ours = |unit: &FileFact| unit.text().starts_with("# Written by Arcus.");
        self.own_unit
            .is_known_and(|unit| unit.as_ref().is_some_and(is_ours))
    }

    /// Whether others have installed the kubelet, and not as a package.
    pub fn lacks_package(&self) -> bool {
        self.packages[2].is_known_and(Option::is_none)
    }

    /// Whether others have installed containerd, and not as a package.
    pub fn has_own_containerd(&self) -> bool {
        self.containerd.1.is_known_and(Option::is_some)
            && self.packages[..2]
                .iter()
                .all(|package| package.is_known_and(Option::is_none))
    }

    /// The configuration of containerd, if others have written it and pods run with it. Arcus does not change it.
    pub fn own_configuration(&self) -> Option<String> {
        let text = self.containerd_text()?;
        (self.has_joined() && !text.starts_with(containerd_config::HEADER)).then_some(text)
    }

    /// Whether the node has joined a cluster, as far as it answered.
    pub fn has_joined(&self) -> bool {
        self.kubelet.is_known_and(Option::is_some)
    }
}

/// The probes for [`SystemFacts::of`].
pub type Probes = (
    Ask<Os>,
    (
        Ask<Option<String>>,
        Ask<Option<String>>,
        Ask<Option<String>>,
    ),
    Ask<Output>,
    (
        (Ask<bool>, Ask<Option<String>>),
        (Ask<bool>, Ask<Option<String>>),
    ),
    Ask<Option<FileFact>>,
    (Ask<Option<FileFact>>, Ask<Option<ServiceFact>>),
    Ask<Option<FileFact>>,
);

type Answers = <Probes as arcus_sdk::Probes>::Answers;

/// The kernel has the module built in, so nothing can load it.
pub fn is_built_in((loaded, parameter): &Module) -> bool {
    *loaded == Known(false) && parameter.is_known_and(Option::is_some)
}

/// `/proc/swaps` has a line for each swap area below its header.
pub fn swaps(output: &Output) -> bool {
    output.text().lines().count() > 1
}
