//! Keeps search domains with a wildcard from pods. A pod tries them first, so it would get that address for outside
//! names, and for full names of Services.

use crate::facts::node_report::NodeReport;
use crate::steps::machine::timeouts::DROP_INS;
use arcus_sdk::prelude::*;

/// `node-report.sh` reads its comments.
const DROP_IN: &str = "/etc/systemd/system/kubelet.service.d/40-arcus-resolver.conf";
const FOR_PODS: &str = "/var/lib/arcus-kubernetes/resolv.conf";

/// The file after whose change the kubelet restarts, if the node needs it.
pub fn drop_in(report: &NodeReport) -> Option<&'static str> {
    report.wildcards.evidence().map(|_| DROP_IN)
}

/// A flag of the kubelet names the file, because an upgrade replaces its configuration.
pub fn plan(
    node: &Node,
    report: &NodeReport,
    folder: &Planned,
    plan: &mut Plan,
) -> Option<Planned> {
    let path = drop_in(report)?;
    let domains = Vec::from_iter(report.wildcards.all());
    let line = |line: &str| {
        let words = Vec::from_iter(line.split_whitespace().filter(|it| !domains.contains(it)));
        (words.len() > 1).then(|| words.join(" ") + "\n")
    };
    let text = String::from_iter(report.resolver.all().filter_map(line));
    let copied = plan.file("pod-resolver", node, file(FOR_PODS).content(text));
    let command = report.kubelet_command.evidence();
    let unit = format!(
        "[Service]\nExecStart=\n{} --resolv-conf={FOR_PODS}\n",
        command.unwrap_or_default()
    );
    let notes = String::from_iter(domains.iter().map(|it| format!("# Without {it}\n")));
    let parent = plan.directory("resolver-folder", node, DROP_INS, 0o755);
    let named = plan.file(
        "kubelet-resolver",
        node,
        file(path).content(format!("# Written by Arcus.\n{notes}{unit}")),
    );
    let named = named.later_unless(command.is_some(), "the kubelet is installed");
    let title = format!(
        "give new pods no search domain {}, because of its wildcard",
        domains.join(", ")
    );
    Some(named.title(title).after([&parent, &copied.after([folder])]))
}
