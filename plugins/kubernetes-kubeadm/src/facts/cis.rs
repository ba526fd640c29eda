//! The scored checks of the CIS benchmark 1.12 that a cluster of kubeadm fails, and their results on a node.

use crate::config::{Config, arguments, layout};
use arcus_sdk::prelude::*;

/// What a check requires of a line of the query `hardening`.
#[derive(Clone, Copy)]
enum Rule {
    IsSet,
    Is(&'static str),
    AtLeast(u32),
    /// Of each file with this name.
    OnlyForOwner,
}

/// A check of the benchmark.
pub struct CisCheck {
    pub number: &'static str,
    /// The beginning of its line in the query `hardening`.
    pub line: &'static str,
    rule: Rule,
}

const fn check(number: &'static str, line: &'static str, rule: Rule) -> CisCheck {
    CisCheck { number, line, rule }
}

impl CisCheck {
    pub fn applies_to(&self, node: &Node) -> bool {
        self.number.starts_with("4.") || layout::is_control_plane(node)
    }

    /// The program and its argument. `None`: it checks a file.
    pub fn argument(&self) -> Option<(&str, &str)> {
        self.line.split_once(" --")
    }

    /// What the node has. `Err`: it fails the check.
    pub fn result(&self, seen: &Output) -> Result<String, String> {
        let text = seen.text();
        let values = || {
            text.lines()
                .filter_map(|it| it.strip_prefix(self.line)?.strip_prefix(' '))
        };
        let is_private = |mode: &str| u32::from_str_radix(mode, 8).is_ok_and(|it| it & !0o600 == 0);
        let passes = |value: &&str| match self.rule {
            Rule::IsSet => !value.is_empty(),
            Rule::Is(wanted) => *value == wanted,
            Rule::AtLeast(least) => value.parse().is_ok_and(|it: u32| it >= least),
            Rule::OnlyForOwner => value.split(' ').next().is_some_and(is_private),
        };
        match (values().find(|it| !passes(it)), values().next()) {
            (Some(value), _) => Err(format!("it is {value}")),
            (None, Some(value)) => Ok(value.into()),
            (None, None) => Err("it is not set".into()),
        }
    }

    /// Whether the cluster file overrides it. Then no apply changes the result.
    pub fn is_overridden(&self, config: &Config) -> bool {
        match self.argument() {
            Some(("kube-apiserver", name)) => {
                config.api_server.contains_key(name)
                    || name == arguments::KUBELET_AUTHORITY && !config.has_serving_certificates()
            }
            Some(("kube-controller-manager", name)) => config.controller_manager.contains_key(name),
            Some(("kube-scheduler", name)) => config.scheduler.contains_key(name),
            _ => false,
        }
    }
}
#[rustfmt::skip]
pub const CHECKS: [CisCheck; 12] = [
    check("1.1.12", "owner /var/lib/etcd", Rule::Is("etcd:etcd")),
    check("1.2.5", "kube-apiserver --kubelet-certificate-authority", Rule::IsSet),
    check("1.2.15", "kube-apiserver --profiling", Rule::Is("false")),
    check("1.2.16", "kube-apiserver --audit-log-path", Rule::IsSet),
    check("1.2.17", "kube-apiserver --audit-log-maxage", Rule::AtLeast(30)),
    check("1.2.18", "kube-apiserver --audit-log-maxbackup", Rule::AtLeast(10)),
    check("1.2.19", "kube-apiserver --audit-log-maxsize", Rule::AtLeast(100)),
    check("1.2.30", "kube-apiserver --service-account-extend-token-expiration", Rule::Is("false")),
    check("1.3.2", "kube-controller-manager --profiling", Rule::Is("false")),
    check("1.4.1", "kube-scheduler --profiling", Rule::Is("false")),
    check("4.1.1", "mode kubelet.service", Rule::OnlyForOwner),
    check("4.1.9", "mode config.yaml", Rule::OnlyForOwner),
];
