//! `hardening: cis`: the scored checks of the CIS benchmark 1.12 that a cluster of kubeadm fails.

use crate::config::{Config, layout};
use crate::facts::node_report::NodeReport;
use crate::facts::state::State;
use crate::steps::keys::serving;
use crate::steps::nodes::join::Prepared;
use crate::steps::shared::reconfigure;
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

const POLICY: &str = "/var/lib/arcus-kubernetes/audit-policy.yaml";
const LOGS: &str = "/var/log/kubernetes/audit";
/// The argument that all three programs of a control plane get.
pub const PROFILING: (&str, &str) = ("profiling", "false");
pub const API_SERVER: [(&str, &str); 7] = [
    ("audit-log-maxage", "30"),
    ("audit-log-maxbackup", "10"),
    ("audit-log-maxsize", "100"),
    ("audit-log-path", "/var/log/kubernetes/audit/audit.log"),
    ("audit-policy-file", POLICY),
    PROFILING,
    ("service-account-extend-token-expiration", "false"),
];

/// What the container of the API server needs for its audit log.
pub fn volumes() -> [Value; 2] {
    [
        json!({ "name": "arcus-audit-policy", "hostPath": POLICY, "mountPath": POLICY, "pathType": "File", "readOnly": true }),
        json!({ "name": "arcus-audit-log", "hostPath": LOGS, "mountPath": LOGS, "pathType": "DirectoryOrCreate" }),
    ]
}

/// What a check requires of a line of the query `hardening`.
#[derive(Clone, Copy)]
enum Rule {
    IsSet,
    Is(&'static str),
    AtLeast(u32),
    /// Of each file with this name.
    OnlyForOwner,
}

/// A check of the benchmark: its number, and the beginning of its line in the query `hardening`.
struct Check(&'static str, &'static str, Rule);

#[rustfmt::skip]
const CHECKS: [Check; 12] = [
    Check("1.1.12", "owner /var/lib/etcd", Rule::Is("etcd:etcd")),
    Check("1.2.5", "kube-apiserver --kubelet-certificate-authority", Rule::IsSet),
    Check("1.2.15", "kube-apiserver --profiling", Rule::Is("false")),
    Check("1.2.16", "kube-apiserver --audit-log-path", Rule::IsSet),
    Check("1.2.17", "kube-apiserver --audit-log-maxage", Rule::AtLeast(30)),
    Check("1.2.18", "kube-apiserver --audit-log-maxbackup", Rule::AtLeast(10)),
    Check("1.2.19", "kube-apiserver --audit-log-maxsize", Rule::AtLeast(100)),
    Check("1.2.30", "kube-apiserver --service-account-extend-token-expiration", Rule::Is("false")),
    Check("1.3.2", "kube-controller-manager --profiling", Rule::Is("false")),
    Check("1.4.1", "kube-scheduler --profiling", Rule::Is("false")),
    Check("4.1.1", "mode kubelet.service", Rule::OnlyForOwner),
    Check("4.1.9", "mode config.yaml", Rule::OnlyForOwner),
];

impl Check {
    fn applies_to(&self, node: &Node) -> bool {
        self.0.starts_with("4.") || layout::is_control_plane(node)
    }

    /// The program and its argument. `None`: it checks a file.
    fn argument(&self) -> Option<(&str, &str)> {
        self.1.split_once(" --")
    }

    /// What the node has. `Err`: it fails the check.
    fn result(&self, seen: &NodeReport) -> Result<String, String> {
        let is_private = |mode: &str| u32::from_str_radix(mode, 8).is_ok_and(|it| it & !0o600 == 0);
        let passes = |value: &&str| match self.2 {
            Rule::IsSet => !value.is_empty(),
            Rule::Is(wanted) => *value == wanted,
            Rule::AtLeast(least) => value.parse().is_ok_and(|it: u32| it >= least),
            Rule::OnlyForOwner => value.split(' ').next().is_some_and(is_private),
        };
        match (seen.all(self.1).find(|it| !passes(it)), seen.first(self.1)) {
            (Some(value), _) => Err(format!("it is {value}")),
            (None, Some(value)) => Ok(value.into()),
            (None, None) => Err("it is not set".into()),
        }
    }

    /// Whether the cluster file overrides it. Then no apply changes the result.
    fn is_overridden(&self, config: &Config) -> bool {
        matches!(self.argument(), Some(("kube-apiserver", name)) if config.api_server.contains_key(name)
            || name == serving::AUTHORITY && !config.has_serving_certificates())
    }
}

/// Writes the audit policy, without which the API server does not start.
pub fn prepare(cluster: &Cluster<Config>, prepared: &mut Prepared, plan: &mut Plan) {
    let planes = layout::control_planes(cluster);
    for node in planes.iter().filter(|_| cluster.config.is_hardened()) {
        let own = prepared.entry(node.name.clone()).or_default();
        let policy = file(POLICY).content(include_str!("audit-policy.yaml"));
        let written = plan.file("audit-policy", node, policy.mode(0o600));
        own.push(written.after(&*own));
    }
}

/// Sets the owners and modes of files. `settled`: unknown while other steps write these files.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    prepared: &Prepared,
    settled: &Observed<()>,
    after: &[Planned],
    plan: &mut Plan,
) {
    let nodes = layout::all(cluster).into_iter();
    for node in nodes.filter(|_| cluster.config.is_hardened()) {
        let role = match layout::is_control_plane(node) {
            true => layout::CONTROL_PLANE,
            false => layout::WORKER,
        };
        let input = [(role, "yes".to_owned())];
        let each = |step: Planned| step.after(prepared[&node.name].iter().chain(after));
        let (job, written) = reconfigure::job("protect", node, &input, each, plan);
        let seen = [probe::query("hardening", []).on(node)];
        job.until(seen, "only their owners can read them", 10)
            .title("protect the files of the kubelet and of etcd")
            .known(settled)
            .known(&state.after_leaving(node))
            .after(written.iter().chain(after));
    }
}

/// Evaluates `protect`.
pub fn is_protected(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (node, seen) = (case.node()?, NodeReport::of(case.get(0)?));
    let mut files = (CHECKS.iter()).filter(|it| it.argument().is_none() && it.applies_to(node));
    let failure = files.find_map(|it| Some(format!("{}: {}", it.1, it.result(&seen).err()?)));
    failure.map_or(met(), unmet)
}

/// Adds a check `cis-NUMBER` for each check of the benchmark. Without the setting, it adds only `hardening`.
pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) {
    let (config, nodes) = (&cluster.config, layout::all(cluster));
    let seen = cluster.ask_each(nodes.iter().copied(), probe::query("hardening", []));
    if !config.is_hardened() {
        let fails = |check: &&Check| {
            let fails = |it: &Output| check.result(&NodeReport::of(it)).is_err();
            (nodes.iter()).any(|node| check.applies_to(node) && seen.of(node).is_known_and(fails))
        };
        let failed = Vec::from_iter(CHECKS.iter().filter(fails).map(|it| it.0)).join(", ");
        if !failed.is_empty() {
            let found = format!("the cluster fails these checks of the CIS benchmark: {failed}");
            checks.of_cluster("hardening").warned(found);
        }
        return;
    }
    for node in &nodes {
        for check in CHECKS.iter().filter(|it| it.applies_to(node)) {
            let id = format!("cis-{}", check.0.replace('.', "-"));
            checks.on(node, &id).evaluate(seen.of(node), |output| {
                let seen = NodeReport::of(output);
                let program = check.argument().map(|it| it.0);
                if let Some(name) = program.filter(|name| !seen.all("runs").any(|it| it == *name)) {
                    return pending(
                        arcus_kubernetes::pods::START_S,
                        format!("{name} does not run"),
                    );
                }
                match check.result(&seen) {
                    Ok(value) => passed(value),
                    Err(why) if check.is_overridden(config) => {
                        warned(format!("{why}, because of a setting in the cluster file"))
                    }
                    Err(why) => failed(why),
                }
            });
        }
    }
}
