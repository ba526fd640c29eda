//! The rules of iptables that pods need. A reload of the node's firewall removes them.

use crate::Config;
use crate::layout::{self, Layout};
use arcus_sdk::prelude::*;

const PROGRAM: &str = "/usr/sbin/iptables -w";

/// A rule for the range of the pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    /// Other machines do not know the pods' addresses.
    Masquerade,
    /// Docker and ufw drop forwarded packets by default.
    FromPods,
    ToPods,
}

/// The rules of this cluster. Kubernetes needs iptables in any case; without it, only masquerading does.
pub fn rules(cluster: &Cluster<Config>) -> &'static [Rule] {
    match (cluster.config.masquerade, &cluster.offers.kubernetes) {
        (true, _) => &Rule::ALL,
        (false, Some(_)) => &[Rule::FromPods, Rule::ToPods],
        (false, None) => &[],
    }
}

impl Rule {
    const ALL: [Rule; 3] = [Rule::Masquerade, Rule::FromPods, Rule::ToPods];

    /// The command that checks (`-C`), appends (`-A`) or deletes (`-D`) the rule.
    fn command(self, change: &str, layout: &Layout<'_>) -> String {
        let range = layout.range;
        match self {
            Rule::Masquerade => format!(
                "{PROGRAM} -t nat {change} POSTROUTING -s {range} ! -d {range} -j MASQUERADE"
            ),
            Rule::FromPods => format!("{PROGRAM} {change} FORWARD -s {range} -j ACCEPT"),
            Rule::ToPods => format!("{PROGRAM} {change} FORWARD -d {range} -j ACCEPT"),
        }
    }

    /// Rules come last in their chains, so the operator's own rules still apply.
    fn add_if_missing(self, layout: &Layout<'_>) -> String {
        let (check, append) = (self.command("-C", layout), self.command("-A", layout));
        format!("{check} 2>/dev/null || {append}")
    }

    fn ask(self, layout: &Layout<'_>) -> Ask<Output> {
        let range = layout.range.to_string();
        match self {
            Rule::Masquerade => probe::query("masquerade", [range.as_str(), range.as_str()]),
            Rule::FromPods => probe::query("from-pods", [range.as_str()]),
            Rule::ToPods => probe::query("to-pods", [range.as_str()]),
        }
    }

    fn purpose(self) -> &'static str {
        match self {
            Rule::Masquerade => "masquerades",
            Rule::FromPods => "forwards packets from",
            Rule::ToPods => "forwards packets to",
        }
    }
}

/// Commands of the unit that add missing rules.
pub fn add(rules: &[Rule], layout: &Layout<'_>) -> Vec<String> {
    let line = |rule: &Rule| format!("/bin/sh -c '{}'", rule.add_if_missing(layout));
    rules.iter().map(line).collect()
}

/// Commands of the unit that delete the rules. A restart deletes only those that the cluster no longer wants.
pub fn delete(wanted: &[Rule], layout: &Layout<'_>) -> [String; 3] {
    let line = |rule: Rule| {
        let delete = format!("{} 2>/dev/null", rule.command("-D", layout));
        match wanted.contains(&rule) {
            true => format!("-{}", arcus_sdk::Unit::only_at_stop(delete)),
            false => format!("-/bin/sh -c '{delete}'"),
        }
    };
    Rule::ALL.map(line)
}

/// The range in the rules of a unit file.
pub fn range_in(unit: &str) -> Option<&str> {
    unit.split_once("POSTROUTING -s ")?.1.split(' ').next()
}

/// The queries for [`missing`], in its order.
pub fn asks(rules: &[Rule], layout: &Layout<'_>) -> Vec<Ask<Output>> {
    rules.iter().map(|rule| rule.ask(layout)).collect()
}

/// Which rules the kernel lacks. `None`: it has all.
pub fn missing(rules: &[Rule], layout: &Layout<'_>, outputs: &[&Output]) -> Option<String> {
    // Status 1 means that the rule does not exist.
    if let Some(broken) = outputs
        .iter()
        .find(|output| !matches!(output.status, 0 | 1))
    {
        let said = String::from_utf8_lossy(&broken.stderr);
        let said = said.lines().next().unwrap_or_default();
        return Some(format!(
            "iptables ends with status {}: {said}",
            broken.status
        ));
    }
    let lacking = rules
        .iter()
        .zip(outputs)
        .filter(|(_, output)| !output.is_ok());
    let lacking: Vec<String> = lacking
        .map(|(rule, _)| format!("{} {}", rule.purpose(), layout.range))
        .collect();
    (!lacking.is_empty()).then(|| format!("iptables has no rule that {}", lacking.join(", or ")))
}

/// Evaluates `rules`: the kernel has all rules.
pub fn has_rules(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let outputs = case.all::<Output>()?.into_iter();
    let outputs: Vec<&Output> = outputs.map(|(_, output)| output).collect();
    missing(rules(cluster), &layout::read(cluster)?, &outputs).map_or_else(met, unmet)
}

/// A command of the unit that leaves a process behind, which adds the rules again: firewalld deletes them when it starts and
/// when it reloads. Only for clusters whose firewalls Arcus opens.
pub fn keep(cluster: &Cluster<Config>, layout: &Layout<'_>) -> Option<String> {
    let again = |rule: &Rule| rule.add_if_missing(layout) + "; ";
    let all: String = rules(cluster).iter().map(again).collect();
    let exists = format!("[ -e /sys/class/net/{} ]", crate::files::DEVICE);
    (!all.is_empty() && cluster.preparation.firewall)
        .then(|| format!("/bin/sh -c 'while sleep 5; do {exists} || continue; {all}done &'"))
}
