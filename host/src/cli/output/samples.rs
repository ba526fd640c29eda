//! Sample reports for tests.

use std::collections::BTreeMap;

use arcus_contract::actions::{Disruption, Group, GroupKind};
use arcus_engine::{Diff, ErrorDetail, PlanPreview, PlannedLater, PlannedStep};

fn step(plugin: &str, node: &str, id: &str, action: &str, title: &str, what: &str) -> PlannedStep {
    PlannedStep {
        id: id.into(),
        plugin: plugin.into(),
        node: node.into(),
        about: None,
        title: title.into(),
        action: action.into(),
        what: what.into(),
        why: "first time: it is not there".into(),
        diff: None,
        is_new: false,
        disrupts: vec![],
        loses: None,
        replaces: vec![],
        group: None,
        once: false,
        until: None,
        undo: "restored".into(),
        outside_limit: false,
    }
}

/// A plan that contains each kind of entry.
pub fn preview() -> PlanPreview {
    let diff = Diff {
        path: "/etc/keepalived/keepalived.conf".into(),
        text: Some("--- /etc/keepalived/keepalived.conf\n+++ /etc/keepalived/keepalived.conf\n@@ -1,2 +1,2 @@\n global_defs {\n-  priority 90\n+  priority 100\n".into()),
        note: None,
    };
    let configuration = |node: &str| PlannedStep {
        diff: Some(diff.clone()),
        why: "drift since 2026-05-01T10:00:00.000Z: its content differs".into(),
        ..step(
            "gateway-keepalived",
            node,
            &format!("conf-{node}"),
            "file",
            "write the configuration",
            "file /etc/keepalived/keepalived.conf 0640 root:root",
        )
    };
    let secret = PlannedStep {
        diff: Some(Diff {
            path: "/etc/keepalived/secret".into(),
            text: None,
            note: Some("its content is secret and not shown".into()),
        }),
        ..step(
            "gateway-keepalived",
            "manage01",
            "secret-manage01",
            "file",
            "write the secret",
            "file /etc/keepalived/secret 0600 root:root",
        )
    };
    PlanPreview {
        mode: arcus_engine::PlanMode::default(),
        cluster: "demo".into(),
        steps: vec![
            step(
                "storage-glusterfs",
                "storage01",
                "package-storage01",
                "package",
                "install the server",
                "install glusterfs-server",
            ),
            PlannedStep {
                disrupts: vec![Disruption::Data],
                loses: Some("data".into()),
                once: true,
                until: Some("the volume is started".into()),
                ..step(
                    "storage-glusterfs",
                    "storage01",
                    "volume",
                    "command",
                    "create the volume data",
                    "run gluster volume create data replica 3 arbiter 1",
                )
            },
            configuration("manage01"),
            secret,
            PlannedStep {
                group: Some(Group {
                    name: "keepalived".into(),
                    kind: GroupKind::Step,
                }),
                disrupts: vec![Disruption::Outage],
                ..step(
                    "gateway-keepalived",
                    "manage01",
                    "service-manage01",
                    "service",
                    "run keepalived",
                    "keepalived.service running, enabled",
                )
            },
            PlannedStep {
                outside_limit: true,
                ..configuration("manage02")
            },
            PlannedStep {
                about: Some("compute01".into()),
                ..step(
                    "platform-rainbond-5",
                    "manage01",
                    "install-compute01",
                    "job",
                    "install the node compute01",
                    "run as a job grctl node install compute01",
                )
            },
        ],
        later: vec![PlannedLater {
            id: "up-compute01".into(),
            plugin: "platform-rainbond-5".into(),
            node: "manage01".into(),
            title: "start compute01".into(),
            kinds: vec!["command".into()],
            why: "its id is known once it is installed".into(),
            disrupts: vec![Disruption::Quorum],
            loses: None,
            outside_limit: false,
        }],
        blocked: vec![PlannedLater {
            id: "peer-storage03".into(),
            plugin: "storage-glusterfs".into(),
            node: "storage01".into(),
            title: "add storage03 to the pool".into(),
            kinds: vec!["command".into()],
            why: "storage03 did not answer".into(),
            disrupts: vec![],
            loses: None,
            outside_limit: false,
        }],
        refused: vec![],
        runnable: 6,
        needs_missing: false,
        satisfied: 12,
        leaving: vec![],
        abandoned: vec![],
        left_out: BTreeMap::new(),
        routine: 0,
        warnings: vec![ErrorDetail {
            code: "gateway.vrid-unknown".into(),
            message: "other VRRP routers are not known yet".into(),
            help: Some("they are checked before keepalived starts".into()),
            plugin: Some("gateway-keepalived".into()),
            ..ErrorDetail::default()
        }],
        relaxed: vec!["cpu".into(), "memory".into()],
        defaults: BTreeMap::new(),
        new_defaults: vec![],
        missing: BTreeMap::from([(
            "storage03".into(),
            ErrorDetail {
                code: "node.unreachable".into(),
                message: "storage03: cannot reach root@10.0.0.33:22: timed out".into(),
                help: Some("Is the machine up?".into()),
                node: Some("storage03".into()),
                ..ErrorDetail::default()
            },
        )]),
        unanswered: BTreeMap::from([(
            "compute02".into(),
            ErrorDetail {
                code: "node.timeout".into(),
                message: "compute02: no answer came in 30 s".into(),
                ..ErrorDetail::default()
            },
        )]),
        plugins: BTreeMap::from([("storage-glusterfs".into(), "ab12".into())]),
        digest: "cd34".into(),
        envelope: arcus_plan::envelope::Envelope::default(),
    }
}

/// The plan of `examples/rainbond-5/ha` on new machines, with this number of compute nodes.
pub fn ha(compute: usize) -> PlanPreview {
    let mut steps = Vec::new();
    let mut later = Vec::new();
    for line in include_str!("samples.txt").lines() {
        let [plugin, node, about, action, title] =
            line.split(" | ").collect::<Vec<_>>().try_into().unwrap();
        // Repeat the steps of the second compute node for all further ones.
        let numbers = match line.contains("compute02") {
            true => (2..=compute.max(2)).collect(),
            false => vec![0],
        };
        for number in numbers {
            let name = |text: &str| text.replace("compute02", &format!("compute{number:02}"));
            let one = PlannedStep {
                about: (about != "-").then(|| name(about)),
                ..step(plugin, &name(node), "id", action, &name(title), "")
            };
            match action {
                "later" => later.push(PlannedLater {
                    plugin: one.plugin,
                    node: one.node,
                    title: one.title,
                    ..preview().later[0].clone()
                }),
                _ => steps.push(one),
            }
        }
    }
    for one in &mut later {
        one.disrupts.clear();
    }
    let names = |names: &str| names.split(' ').map(Into::into).collect();
    PlanPreview {
        cluster: "ha".into(),
        runnable: steps.len(),
        needs_missing: false,
        steps,
        later,
        blocked: vec![],
        relaxed: names(
            "cpu memory disk-root disk-docker disk-opt-rainbond disk-cache disk-data os time-sync",
        ),
        missing: BTreeMap::new(),
        unanswered: BTreeMap::new(),
        ..preview()
    }
}
