//! Checks drills against the permissions of their plugin: their steps, what they stop, and where they write.

use std::collections::BTreeMap;

use arcus_contract::actions::{Action, Desired, Step};
use arcus_contract::checks::{AvailabilityCheck, Drill, Fault, Monitor};
use arcus_contract::types::Node;

use super::{Denial, all_allowed, may_write, permit};
use crate::manifest::Manifest;
use crate::pattern;

/// The local machine as an observer.
const LOCAL: &str = "local";

/// Checks a drill against the permissions. `traffic_units` serve the traffic of virtual addresses: a gateway plugin may kill
/// them.
///
/// # Errors
/// All denials.
pub fn drill(
    manifest: &Manifest,
    nodes: &[Node],
    traffic_units: &[&str],
    drill: &Drill,
) -> Result<(), Vec<Denial>> {
    let mut denials = drill_steps(manifest, nodes, &drill.before_fault)
        .err()
        .unwrap_or_default();
    let mut deny = |permission: Option<String>, reason: String| {
        denials.push(Denial {
            plugin: manifest.name.clone(),
            step: drill.id.clone(),
            permission,
            reason,
        });
    };
    let known: BTreeMap<&str, &Node> = nodes
        .iter()
        .map(|node| (node.name.as_str(), node))
        .collect();
    let plain = |text: &str| {
        !text.is_empty()
            && text.len() <= 100
            && text
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b"-_.".contains(&b))
    };
    if !plain(&drill.id) || drill.monitors.iter().any(|monitor| !plain(&monitor.id)) {
        deny(
            None,
            "ids of drills and monitors are 1 to 100 letters, digits, `-`, `_` and `.`".into(),
        );
    }
    let services = &manifest.permissions.services;
    let (node, cut_off) = match &drill.fault {
        Fault::Stop((node, unit)) => {
            if !services.contains(unit) {
                deny(
                    Some(format!("permissions.services = [{unit:?}]")),
                    format!("it may not stop {unit}"),
                );
            }
            (node, false)
        }
        Fault::Kill((node, unit)) => {
            if !services.contains(unit) && !traffic_units.contains(&unit.as_str()) {
                deny(
                    Some(format!("permissions.services = [{unit:?}]")),
                    format!("it may not kill {unit}"),
                );
            }
            (node, false)
        }
        Fault::Isolate((node, seconds)) => {
            if !(5..=120).contains(seconds) {
                deny(
                    None,
                    format!("an isolation must take 5 to 120 s, not {seconds} s"),
                );
            }
            (node, true)
        }
        Fault::Power(node) => (node, true),
    };
    if !known.contains_key(node.as_str()) {
        deny(None, format!("the cluster has no node `{node}`"));
    }
    for monitor in &drill.monitors {
        self::monitor(
            manifest,
            &known,
            monitor,
            cut_off.then_some(node.as_str()),
            &mut deny,
        );
    }
    for step in drill.during_fault.iter().chain(&drill.after_restore) {
        match (&step.action, &step.goal) {
            (Action::Wait, Some(goal)) => {
                for problem in goal
                    .requests
                    .iter()
                    .filter_map(|request| permit(manifest, request).err())
                {
                    deny(None, format!("{}: {}", step.id, problem.message));
                }
            }
            _ => deny(
                None,
                format!("{}: it must be a `wait` with a goal", step.id),
            ),
        }
    }
    all_allowed(denials)
}

/// Checks the steps before the fault of a drill, like those of a plan. The host also calls this before it undoes steps that
/// it reads from a node.
///
/// # Errors
/// All denials.
pub fn drill_steps(manifest: &Manifest, nodes: &[Node], steps: &[Step]) -> Result<(), Vec<Denial>> {
    let desired = Desired {
        steps: steps.to_vec(),
        warnings: vec![],
    };
    let mut denials = super::plan(manifest, nodes, &desired)
        .err()
        .unwrap_or_default();
    for step in steps {
        let mut deny = |reason: String| {
            denials.push(Denial {
                plugin: manifest.name.clone(),
                step: step.id.clone(),
                permission: None,
                reason,
            });
        };
        if step.undo.is_none() && !matches!(step.action, Action::Wait) {
            deny("it has no `undo`, so the drill cannot remove it".into());
        }
        for action in std::iter::once(&step.action).chain(&step.undo) {
            if matches!(
                action,
                Action::Job(_) | Action::CopyTree(_) | Action::Fetch(_) | Action::Deferred(_)
            ) {
                deny(format!("a drill cannot use the action `{}`", action.word()));
            }
        }
        if !step.disrupts.is_empty() {
            deny("it has risks, which nobody accepts for a drill".into());
        }
    }
    all_allowed(denials)
}

fn monitor(
    manifest: &Manifest,
    known: &BTreeMap<&str, &Node>,
    monitor: &Monitor,
    cut_off: Option<&str>,
    deny: &mut impl FnMut(Option<String>, String),
) {
    let anywhere = matches!(
        monitor.check,
        AvailabilityCheck::Connect(_)
            | AvailabilityCheck::Ping(_)
            | AvailabilityCheck::Get(_)
            | AvailabilityCheck::Post(_)
    );
    for node in std::iter::once(&monitor.observer).chain(&monitor.others) {
        if node == LOCAL && anywhere {
            continue;
        }
        if !known.contains_key(node.as_str()) {
            deny(
                None,
                format!(
                    "{}: the observer `{node}` is not a node of the cluster, or cannot make this check",
                    monitor.id
                ),
            );
        } else if cut_off == Some(node) {
            deny(
                None,
                format!(
                    "{}: {node} is cut off by the fault, so it cannot observe",
                    monitor.id
                ),
            );
        }
    }
    match &monitor.check {
        AvailabilityCheck::Write(directory) => {
            if directory == "/" || !may_write(manifest, directory) {
                deny(
                    Some(format!("permissions.write = {directory:?}")),
                    format!("{}: it may not write below {directory}", monitor.id),
                );
            }
            if monitor.others.is_empty() {
                deny(
                    None,
                    format!("{}: no other node reads back the written data", monitor.id),
                );
            }
        }
        AvailabilityCheck::Query(query) => match manifest
            .query(&query.id)
            .map(|known| known.filled(&query.args))
        {
            None => deny(
                Some(format!("permissions.query with id = {:?}", query.id)),
                format!("{}: there is no such query", monitor.id),
            ),
            Some(Err(reason)) => deny(
                None,
                format!("{}: query {:?}: {reason}", monitor.id, query.id),
            ),
            Some(Ok(_)) => {}
        },
        AvailabilityCheck::Connect((address, _))
        | AvailabilityCheck::Ping(address)
        | AvailabilityCheck::Get((address, _, _))
        | AvailabilityCheck::Post((address, _, _)) => {
            if address.parse::<std::net::IpAddr>().is_err() {
                deny(
                    None,
                    format!("{}: {address:?} is not an IP address", monitor.id),
                );
            }
        }
    }
    if let AvailabilityCheck::Get((address, port, path))
    | AvailabilityCheck::Post((address, port, path)) = &monitor.check
        && !pattern::is_url(&format!("http://{address}:{port}{path}"))
    {
        deny(None, format!("{}: {path:?} is not a path", monitor.id));
    }
    if !(10..=60_000).contains(&monitor.every_ms) {
        deny(
            None,
            format!(
                "{}: the interval must be 10 to 60000 ms, not {} ms",
                monitor.id, monitor.every_ms
            ),
        );
    }
}

#[cfg(test)]
mod tests {
    use arcus_contract::actions::{Deferred, Disruption};
    use arcus_contract::files::{Content, File, Part};

    use super::*;
    use crate::samples;

    const MANIFEST: &str = "name = \"storage-x\"\nversion = \"0.1.0\"\nconcern = \"storage\"\ncontract = \"0.5\"\nsummary = \"x\"\n\
        [permissions]\nactions = [\"file\", \"absent\"]\nwrite = [\"/shared\"]\nservices = [\"x.service\"]\n[[permissions.query]]\nid = \"heal\"\nargv = [\"x\", \"heal\"]\n";

    fn node(name: &str) -> Node {
        Node {
            name: name.into(),
            address: "10.0.0.1".into(),
            roles: vec!["storage".into()],
            labels: vec![],
        }
    }

    fn a_drill(fault: Fault, check: AvailabilityCheck, observer: &str, others: &[&str]) -> Drill {
        let monitor = Monitor {
            id: "check".into(),
            observer: observer.into(),
            others: others.iter().map(|name| (*name).into()).collect(),
            check,
            every_ms: 100,
            at_most_ms: 1,
        };
        Drill {
            id: "x-stop".into(),
            title: String::new(),
            fault,
            before_fault: vec![],
            monitors: vec![monitor],
            during_fault: vec![],
            after_restore: vec![],
        }
    }

    fn denied(drill: &Drill) -> Vec<String> {
        let manifest = Manifest::from_toml(MANIFEST).unwrap();
        match super::drill(&manifest, &[node("a"), node("b")], &["gate.service"], drill) {
            Ok(()) => vec![],
            Err(denials) => denials.into_iter().map(|denial| denial.reason).collect(),
        }
    }

    #[test]
    fn a_drill_needs_the_permissions_of_its_plugin() {
        let write = |path: &str| AvailabilityCheck::Write(path.into());
        let stop = |unit: &str| Fault::Stop(("a".into(), unit.into()));
        assert_eq!(
            denied(&a_drill(stop("x.service"), write("/shared"), "a", &["b"])),
            Vec::<String>::new()
        );
        assert_eq!(
            denied(&a_drill(
                Fault::Kill(("a".into(), "gate.service".into())),
                AvailabilityCheck::Ping("10.0.0.9".into()),
                "local",
                &[]
            )),
            Vec::<String>::new()
        );
        let bad = [
            (
                a_drill(stop("ssh.service"), write("/shared"), "a", &["b"]),
                "may not stop ssh.service",
            ),
            (
                a_drill(stop("gate.service"), write("/shared"), "a", &["b"]),
                "may not stop gate.service",
            ),
            (
                a_drill(
                    Fault::Kill(("a".into(), "ssh.service".into())),
                    write("/shared"),
                    "a",
                    &["b"],
                ),
                "may not kill ssh.service",
            ),
            (
                a_drill(stop("x.service"), write("/etc"), "a", &["b"]),
                "may not write below /etc",
            ),
            (
                a_drill(stop("x.service"), write("/shared/../etc"), "a", &["b"]),
                "may not write below",
            ),
            (
                a_drill(stop("x.service"), write("/shared"), "a", &[]),
                "no other node reads back",
            ),
            (
                a_drill(stop("x.service"), write("/shared"), "local", &["b"]),
                "is not a node",
            ),
            (
                a_drill(Fault::Power("a".into()), write("/shared"), "a", &["b"]),
                "cut off by the fault",
            ),
            (
                a_drill(Fault::Power("a".into()), write("/shared"), "b", &["a"]),
                "cut off by the fault",
            ),
            (
                a_drill(
                    Fault::Isolate(("a".into(), 600)),
                    AvailabilityCheck::Connect(("10.0.0.9".into(), 80)),
                    "local",
                    &[],
                ),
                "must take 5 to 120 s",
            ),
            (
                a_drill(
                    Fault::Power("nobody".into()),
                    AvailabilityCheck::Connect(("10.0.0.9".into(), 80)),
                    "local",
                    &[],
                ),
                "no node `nobody`",
            ),
            (
                a_drill(
                    stop("x.service"),
                    AvailabilityCheck::Query(arcus_contract::facts::Query {
                        id: "rm".into(),
                        args: vec![],
                    }),
                    "b",
                    &[],
                ),
                "no such query",
            ),
            (
                a_drill(
                    stop("x.service"),
                    AvailabilityCheck::Connect(("$(x)".into(), 80)),
                    "b",
                    &[],
                ),
                "is not an IP address",
            ),
            (
                a_drill(
                    stop("x.service"),
                    AvailabilityCheck::Post(("10.0.0.9".into(), 80, "/a\r\nHost: b".into())),
                    "local",
                    &[],
                ),
                "is not a path",
            ),
        ];
        for (drill, says) in bad {
            let reasons = denied(&drill);
            assert!(
                reasons.iter().any(|reason| reason.contains(says)),
                "{says}: {reasons:?}"
            );
        }
        let mut waits = a_drill(stop("x.service"), write("/shared"), "a", &["b"]);
        waits.id = "../x".into();
        assert!(
            denied(&waits)
                .iter()
                .any(|reason| reason.contains("ids of drills"))
        );
    }

    #[test]
    fn steps_before_the_fault_are_checked_like_a_plan_and_can_be_undone() {
        let file = |path: &str| {
            Action::File(File {
                path: path.into(),
                part: Part::Whole,
                content: Content::Pieces(vec![]),
                mode: 0o644,
                owner: "root".into(),
                group: "root".into(),
                keep_original: false,
            })
        };
        let reasons = |step: Step| {
            let mut drill = a_drill(
                Fault::Stop(("a".into(), "x.service".into())),
                AvailabilityCheck::Write("/shared".into()),
                "a",
                &["b"],
            );
            drill.before_fault = vec![step];
            denied(&drill)
        };
        let good = Step {
            undo: Some(Action::Absent("/shared/app".into())),
            ..samples::step("app:a", "a", file("/shared/app"))
        };
        assert_eq!(reasons(good.clone()), Vec::<String>::new());
        let bad = [
            (
                Step {
                    action: file("/etc/app"),
                    ..good.clone()
                },
                "it may not write /etc/app",
            ),
            (
                Step {
                    undo: Some(Action::Absent("/etc/passwd".into())),
                    ..good.clone()
                },
                "it may not write /etc/passwd",
            ),
            (
                Step {
                    undo: None,
                    ..good.clone()
                },
                "it has no `undo`",
            ),
            (
                Step {
                    disrupts: vec![Disruption::Data],
                    ..good.clone()
                },
                "it has risks",
            ),
            (
                Step {
                    action: Action::Deferred(Deferred {
                        why: "x".into(),
                        kinds: vec!["file".into()],
                    }),
                    ..good.clone()
                },
                "cannot use the action `deferred`",
            ),
            (
                Step {
                    node: "nobody".into(),
                    ..good
                },
                "no node `nobody`",
            ),
        ];
        for (step, says) in bad {
            let reasons = reasons(step);
            assert!(
                reasons.iter().any(|reason| reason.contains(says)),
                "{says}: {reasons:?}"
            );
        }
    }
}
