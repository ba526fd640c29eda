//! Versions of Kubernetes, and all differences between its minor versions that matter here.

use arcus_sdk::prelude::*;
use std::fmt;

/// A version such as 1.34.3.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    pub minor: u32,
    pub patch: u32,
}

/// What holds from a minor version on, until the next entry.
struct Release {
    since: u32,
    /// Version of kubeadm's configuration. `v1beta4` writes arguments as a list.
    config: &'static str,
    /// Version of the image `pause`, which containerd starts in every pod.
    pause: &'static str,
    /// Repository of CoreDNS, where kubeadm does not know that of `registry.k8s.io`.
    coredns: Option<&'static str>,
}

const fn release(
    since: u32,
    config: &'static str,
    pause: &'static str,
    coredns: Option<&'static str>,
) -> Release {
    Release {
        since,
        config,
        pause,
        coredns,
    }
}

const COREDNS: Option<&str> = Some("registry.k8s.io/coredns");

const RELEASES: [Release; 10] = [
    release(20, "v1beta2", "3.2", None),
    release(21, "v1beta2", "3.4.1", None),
    release(22, "v1beta3", "3.5", COREDNS),
    release(23, "v1beta3", "3.6", COREDNS),
    release(24, "v1beta3", "3.7", COREDNS),
    release(25, "v1beta3", "3.8", None),
    release(26, "v1beta3", "3.9", None),
    release(31, "v1beta4", "3.10", None),
    release(34, "v1beta4", "3.10.1", None),
    release(36, "v1beta4", "3.10.2", None),
];

/// The oldest and the newest minor version that this plugin knows.
pub const KNOWN: (u32, u32) = (20, 37);
/// The first minor version whose kubeadm needs neither `crictl` nor `conntrack`.
const NO_CRICTL: u32 = 32;

impl Version {
    /// Parses `1.34.3` and `v1.34.3`.
    pub fn parse(text: &str) -> Option<Self> {
        let (minor, patch) = text
            .trim()
            .trim_start_matches('v')
            .strip_prefix("1.")?
            .split_once('.')?;
        // Vendors add a suffix, such as 1.34.3+build1.
        let patch = patch
            .split(|c: char| !c.is_ascii_digit())
            .next()
            .unwrap_or_default();
        Some(Version {
            minor: minor.parse().ok()?,
            patch: patch.parse().ok()?,
        })
    }

    /// The version in the cluster file, or why it is not supported. For a minor version, its first release.
    pub fn supported(text: &str) -> Result<Self, Problem> {
        let refused = |message: String| {
            let (oldest, newest) = KNOWN;
            problem("kubernetes.version", message)
                .at("/version")
                .help(format!("use a version from 1.{oldest} to 1.{newest}"))
        };
        match Self::parse(text).or_else(|| Self::parse(&format!("{text}.0"))) {
            Some(version) if (KNOWN.0..=KNOWN.1).contains(&version.minor) => Ok(version),
            Some(version) => Err(refused(format!(
                "this plugin does not know Kubernetes 1.{}",
                version.minor
            ))),
            None => Err(refused(format!("{text} is not a version of Kubernetes"))),
        }
    }

    fn release(self) -> &'static Release {
        let mut before = RELEASES.iter().rev();
        let found = before.find(|release| release.since <= self.minor);
        found.unwrap_or(&RELEASES[0])
    }

    /// `apiVersion` of kubeadm's configuration.
    pub fn config(self) -> String {
        format!("kubeadm.k8s.io/{}", self.release().config)
    }

    /// Whether kubeadm's configuration has arguments of programs as a list instead of a map.
    pub fn lists_arguments(self) -> bool {
        self.release().config == "v1beta4"
    }

    /// Version of the image `pause`.
    pub fn pause(self) -> &'static str {
        self.release().pause
    }

    /// Repository of CoreDNS, if it must be set together with `registry.k8s.io`.
    pub fn coredns(self) -> Option<&'static str> {
        self.release().coredns
    }

    /// Whether kubeadm needs the programs `crictl` and `conntrack`.
    pub fn needs_crictl_and_conntrack(self) -> bool {
        self.minor < NO_CRICTL
    }
}

impl fmt::Display for Version {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "1.{}.{}", self.minor, self.patch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_parsed_and_compared() {
        let of = |text: &str| Version::parse(text);
        assert_eq!(
            of("v1.34.3+vendor2"),
            Some(Version {
                minor: 34,
                patch: 3
            })
        );
        assert!(of("1.9.11") < of("1.34.3") && of("1.34.9") < of("1.34.10"));
        for text in ["", "1.34", "2.0.1", "1.x.2", "1.34."] {
            assert_eq!(of(text), None, "{text}");
        }
        assert_eq!(
            Version::supported("1.19.4").unwrap_err().message,
            "this plugin does not know Kubernetes 1.19"
        );
    }

    #[test]
    fn each_minor_version_has_its_release() {
        let config = |minor| Version { minor, patch: 0 }.config();
        for (minors, wanted) in [
            (20..=21, "kubeadm.k8s.io/v1beta2"),
            (22..=30, "kubeadm.k8s.io/v1beta3"),
            (31..=37, "kubeadm.k8s.io/v1beta4"),
        ] {
            assert!(minors.map(config).all(|found| found == wanted), "{wanted}");
        }
        assert_eq!(
            Version {
                minor: 35,
                patch: 1
            }
            .pause(),
            "3.10.1"
        );
    }
}
