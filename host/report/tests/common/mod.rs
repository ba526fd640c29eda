//! Made-up reports: a complete one, and the unfinished and failed ones that must stay honest.

pub mod browser;

use arcus_report::{
    Acceptance, Approved, Asset, Check, Cluster, Drill, Language, Monitor, Node, Page, Permission,
    Plugin, Relaxed, Report, Run, SharedDirectory, Step, Title, Verification, VirtualAddress,
};
use jiff::tz::TimeZone;

/// The steps of `examples/rainbond-5/ha` on new machines: plugin, node, other node, action, title.
const STEPS: &str = include_str!("../../../src/cli/output/samples.txt");

/// Plugin, id, titles, role of the nodes (`-`: the whole cluster).
const CHECKS: [(&str, &str, &str, &str, &str); 20] = [
    (
        "storage-glusterfs",
        "glusterd",
        "glusterd service",
        "glusterd 服务",
        "storage",
    ),
    (
        "storage-glusterfs",
        "peers",
        "connections to other storage nodes",
        "与其他存储节点的连接",
        "storage",
    ),
    (
        "storage-glusterfs",
        "volume",
        "volume state, type and bricks",
        "卷的状态、类型和 brick",
        "-",
    ),
    (
        "storage-glusterfs",
        "heal",
        "files that need healing",
        "待修复的文件",
        "-",
    ),
    (
        "storage-glusterfs",
        "mounted",
        "mount of the volume",
        "卷的挂载",
        "manage compute",
    ),
    (
        "storage-glusterfs",
        "fstab",
        "entry in /etc/fstab",
        "/etc/fstab 中的条目",
        "manage compute",
    ),
    (
        "storage-glusterfs",
        "shared",
        "shared test file",
        "共享测试文件",
        "manage compute",
    ),
    (
        "network-calico",
        "running",
        "Calico service",
        "Calico 服务",
        "manage compute",
    ),
    (
        "network-calico",
        "sessions",
        "BGP sessions with other nodes",
        "与其他节点的 BGP 会话",
        "manage compute",
    ),
    (
        "network-calico",
        "routes",
        "routes to other nodes' pods",
        "到其他节点 Pod 的路由",
        "manage compute",
    ),
    (
        "gateway-keepalived",
        "keepalived",
        "keepalived service",
        "keepalived 服务",
        "gateway",
    ),
    (
        "gateway-keepalived",
        "configuration",
        "keepalived's files",
        "keepalived 配置文件",
        "gateway",
    ),
    (
        "gateway-keepalived",
        "one-holder",
        "gateways with the address",
        "持有虚拟 IP 的网关",
        "-",
    ),
    (
        "gateway-keepalived",
        "answers",
        "ARP answers for the address",
        "虚拟 IP 的 ARP 应答",
        "-",
    ),
    (
        "platform-rainbond-5",
        "cluster-status",
        "status that Rainbond reports",
        "Rainbond 报告的集群状态",
        "-",
    ),
    (
        "platform-rainbond-5",
        "services",
        "health of Rainbond's services",
        "Rainbond 各服务的健康状态",
        "-",
    ),
    (
        "platform-rainbond-5",
        "member",
        "node state in Rainbond",
        "节点在 Rainbond 中的状态",
        "manage compute",
    ),
    (
        "platform-rainbond-5",
        "etcd",
        "etcd on the node",
        "节点上的 etcd",
        "manage",
    ),
    (
        "platform-rainbond-5",
        "api",
        "Rainbond's API on the node",
        "节点上的 Rainbond API",
        "manage",
    ),
    (
        "platform-rainbond-5",
        "gateway",
        "gateway on the node",
        "节点上的网关",
        "gateway",
    ),
];

fn title(en: &str, zh: &str) -> Title {
    Title {
        en: en.into(),
        zh: zh.into(),
    }
}

fn words(text: &str) -> Vec<String> {
    text.split(' ').map(str::to_owned).collect()
}

fn nodes(compute: usize) -> Vec<Node> {
    let node = |name: String, last: usize, roles: &str| Node {
        name,
        address: format!("10.99.0.{last}"),
        roles: words(roles),
        reached: Some(true),
        system: Some("debian 12, Linux 6.1.0-28-amd64".into()),
    };
    let manage =
        (1..=3).map(|number| node(format!("manage0{number}"), 10 + number, "manage gateway"));
    let compute =
        (1..=compute).map(|number| node(format!("compute{number:02}"), 100 + number, "compute"));
    let storage = (1..=3).map(|number| node(format!("storage0{number}"), 30 + number, "storage"));
    manage.chain(compute).chain(storage).collect()
}

fn with_role<'a>(nodes: &'a [Node], roles: &'a str) -> impl Iterator<Item = &'a Node> {
    nodes.iter().filter(move |node| {
        node.roles
            .iter()
            .any(|role| roles.split(' ').any(|one| one == role))
    })
}

fn checks(nodes: &[Node]) -> Vec<Check> {
    let mut all = Vec::new();
    for (plugin, id, en, zh, roles) in CHECKS {
        let check = |node: Option<&Node>| Check {
            plugin: plugin.into(),
            id: id.into(),
            title: title(en, zh),
            node: node.map(|node| node.name.clone()),
            result: "passed".into(),
            detail: "as configured".into(),
        };
        match roles {
            "-" => all.push(check(None)),
            _ => all.extend(with_role(nodes, roles).map(|node| check(Some(node)))),
        }
    }
    all
}

fn assets(nodes: &[Node]) -> Vec<Asset> {
    let asset = |node: &Node, kind: &str, name: &str| Asset {
        node: Some(node.name.clone()),
        kind: kind.into(),
        name: name.into(),
        ..Asset::default()
    };
    let mut all = Vec::new();
    for node in with_role(nodes, "manage") {
        all.push(asset(node, "member", "etcd"));
        all.push(Asset {
            value: Some("2.2.7-1+b2".into()),
            ..asset(node, "software", "keepalived")
        });
        all.push(Asset {
            time: Some("2027-03-10T09:12:00Z".into()),
            ..asset(node, "certificate", "Rainbond's API")
        });
    }
    for node in with_role(nodes, "storage") {
        let kind = if node.name == "storage03" {
            "arbiter"
        } else {
            "brick"
        };
        all.push(Asset {
            value: Some(kind.into()),
            ..asset(node, "data", "/data/brick")
        });
        all.push(Asset {
            value: Some("10.3-5".into()),
            ..asset(node, "software", "glusterfs-server")
        });
    }
    all.push(Asset {
        time: Some("2026-05-01T22:00:00Z".into()),
        ..asset(&nodes[0], "snapshot", "etcd")
    });
    all
}

/// An apply on new machines. Like the real one, some steps take much longer than others.
fn apply(nodes: &[Node]) -> Run {
    let mut busy = std::collections::BTreeMap::new();
    let mut phase = ("", 0);
    let mut steps = Vec::new();
    for line in STEPS.lines() {
        let [plugin, node, about, action, title] =
            line.split(" | ").collect::<Vec<_>>().try_into().unwrap();
        if phase.0 != plugin {
            phase = (plugin, busy.values().copied().max().unwrap_or(0));
        }
        let names: Vec<&str> = match node.starts_with("compute02") {
            true => with_role(nodes, "compute")
                .skip(1)
                .map(|node| node.name.as_str())
                .collect(),
            false => vec![node],
        };
        for name in names {
            let took_ms = match action {
                "job" => 31_000,
                "package" => 4200,
                "wait" => 2600,
                _ => 240,
            };
            let began_ms = *busy.get(name).unwrap_or(&0).max(&phase.1);
            busy.insert(name.to_owned(), began_ms + took_ms);
            steps.push(Step {
                plugin: plugin.into(),
                id: format!("step-{}:{name}{about}", steps.len()),
                node: name.into(),
                title: title.into(),
                action: action.into(),
                end: Some("done".into()),
                detail: String::new(),
                began_ms,
                took_ms,
            });
        }
    }
    Run {
        id: "20260501T100000-a1b2c3".into(),
        command: "apply".into(),
        operator: "eva@desk".into(),
        at: "2026-05-01T10:00:00.000Z".into(),
        ended_at: Some("2026-05-01T10:04:12.000Z".into()),
        end: Some("done".into()),
        accepted: vec![],
        steps,
    }
}

/// Answers every `every` ms, except in the gaps.
fn answers(every: i64, end: i64, gaps: &[(i64, i64)]) -> Vec<i64> {
    (-500 / every..end / every)
        .map(|count| count * every + count * 7 % 5)
        .filter(|at| gaps.iter().all(|(from, to)| at < from || at >= to))
        .collect()
}

fn drill(id: &str, fault: &str, node: &str, title: &str, gap: i64, limit: u64) -> Drill {
    let end = gap + 6000;
    Drill {
        id: id.into(),
        title: title.into(),
        expected: vec!["only the best gateway holds 10.99.0.100".into()],
        run: "20260501T101500-d4e5f6".into(),
        at: "2026-05-01T10:15:00.000Z".into(),
        fault: fault.into(),
        node: node.into(),
        passed: true,
        restored: true,
        detail: String::new(),
        holders: [
            Some("manage01".into()),
            Some("manage02".into()),
            Some("manage01".into()),
        ],
        restoring_ms: end - 3000,
        ended_ms: end,
        monitors: vec![Monitor {
            id: "address".into(),
            vantage: "local".into(),
            method: "TCP connect to 10.99.0.100 port 80 every 20 ms, timeout 250 ms".into(),
            outage_ms: Some(gap as u64),
            at_most_ms: limit,
            fail_back_ms: Some(129),
            acknowledged: None,
            lost: None,
            answers_ms: answers(20, end, &[(8, gap), (end - 2500, end - 2371)]),
        }],
    }
}

fn drills() -> Vec<Drill> {
    let mut storage = drill(
        "storage-power",
        "power",
        "storage01",
        "power off storage01, which clients of the volume use first",
        3260,
        8000,
    );
    storage.holders = [None, None, None];
    storage.expected = vec![
        "all other bricks are online".into(),
        "no file needs healing".into(),
    ];
    storage.monitors = vec![Monitor {
        id: "writes".into(),
        vantage: "compute01".into(),
        method: "synced writes of 64 bytes below /grdata, 100 ms apart".into(),
        acknowledged: Some(412),
        lost: Some(0),
        answers_ms: answers(110, 9260, &[(20, 3260)]),
        ..storage.monitors[0].clone()
    }];
    vec![
        drill(
            "vip-stop",
            "stop",
            "manage01",
            "stop keepalived on manage01, which has 10.99.0.100",
            131,
            300,
        ),
        drill(
            "vip-power",
            "power",
            "manage01",
            "power off manage01, which has 10.99.0.100",
            884,
            1200,
        ),
        storage,
    ]
}

fn plugins() -> Vec<Plugin> {
    let permission = |(kind, values): (&str, &str)| Permission {
        kind: kind.into(),
        values: values.split(", ").map(str::to_owned).collect(),
    };
    let plugin = |name: &str, summary: &str, permissions: &[(&str, &str)]| Plugin {
        name: name.into(),
        version: "0.1.0".into(),
        summary: summary.into(),
        sha256: "5f0c".repeat(16),
        approved: None,
        permissions: permissions.iter().copied().map(permission).collect(),
    };
    let calico = plugin(
        "network-calico",
        "Checks the pod network that Calico provides.",
        &[
            ("write", "/etc/sysctl.d"),
            ("command", "sysctl"),
            ("query", "calicoctl, ip"),
        ],
    );
    let approved = Approved {
        by: "eva@desk".into(),
        at: "2026-04-30T16:20:00Z".into(),
        signed_by: Some("site".into()),
    };
    vec![
        plugin(
            "storage-glusterfs",
            "Replicated volume on the storage nodes, mounted as the shared directory.",
            &[
                (
                    "write",
                    "/data, /grdata, /etc/fstab, /var/lib/arcus-gluster",
                ),
                (
                    "packages",
                    "glusterfs-server, glusterfs-client, glusterfs-fuse",
                ),
                ("services", "glusterd.service"),
                ("command", "gluster, setfattr"),
                ("query", "gluster, getfattr"),
            ],
        ),
        Plugin {
            approved: Some(approved),
            ..calico
        },
        plugin(
            "gateway-keepalived",
            "Virtual address that moves to another gateway when its holder fails.",
            &[
                ("write", "/etc/keepalived"),
                ("packages", "keepalived"),
                ("services", "keepalived.service"),
                ("secrets", "auth-pass"),
            ],
        ),
        plugin(
            "platform-rainbond-5",
            "Rainbond 5, installed with grctl.",
            &[
                ("write", "/opt/arcus"),
                ("command", "grctl, etcdctl, mysql"),
            ],
        ),
    ]
}

fn acceptance() -> Vec<Acceptance> {
    let line = |en: &str, zh: &str, checks: usize, drills: &[&str]| Acceptance {
        title: title(en, zh),
        result: "passed".into(),
        checks,
        passed: checks,
        drills: drills.iter().map(|id| (*id).to_owned()).collect(),
    };
    vec![
        line(
            "3.4 All nodes share the storage, also after a reboot",
            "3.4 所有节点共享存储，重启后依然有效",
            15,
            &["storage-power"],
        ),
        line(
            "5.2 The first manager is installed, and its services are healthy",
            "5.2 首个管理节点已安装，各服务健康",
            8,
            &[],
        ),
        line(
            "6.2 All managers are in service",
            "6.2 所有管理节点均已投入运行",
            9,
            &[],
        ),
        line(
            "7.2 The virtual address moves when its holder fails",
            "7.2 持有节点故障时虚拟 IP 自动切换",
            8,
            &["vip-stop", "vip-power"],
        ),
        line(
            "8.2 All compute nodes are in service",
            "8.2 所有计算节点均已投入运行",
            5,
            &[],
        ),
    ]
}

/// A cluster with this number of compute nodes that was applied, verified and drilled.
pub fn complete(compute: usize) -> Report {
    let nodes = nodes(compute);
    let operator = "eva@desk".to_owned();
    let names = |roles: &str| {
        with_role(&nodes, roles)
            .map(|node| node.name.clone())
            .collect::<Vec<_>>()
    };
    let first = apply(&nodes);
    let drill = Run {
        id: "20260501T101500-d4e5f6".into(),
        command: "drill".into(),
        at: "2026-05-01T10:15:00.000Z".into(),
        ended_at: Some("2026-05-01T10:17:30.000Z".into()),
        accepted: vec!["outage".into()],
        steps: drills()
            .into_iter()
            .map(|drill| Step {
                plugin: "gateway-keepalived".into(),
                id: drill.id,
                node: drill.node,
                title: drill.title,
                action: drill.fault,
                end: Some("done".into()),
                took_ms: 9000,
                ..Step::default()
            })
            .collect(),
        ..first.clone()
    };
    let small = Run {
        id: "20260502T080000-778899".into(),
        at: "2026-05-02T08:00:00.000Z".into(),
        ended_at: Some("2026-05-02T08:00:09.000Z".into()),
        accepted: vec!["outage".into()],
        operator: "li.wei@ops".into(),
        steps: first
            .steps
            .iter()
            .filter(|step| step.title.contains("keepalived.conf"))
            .map(|step| Step {
                began_ms: 300,
                ..step.clone()
            })
            .collect(),
        ..first.clone()
    };
    Report {
        arcus: "0.1.0".into(),
        at: "2026-05-02T08:05:00Z".into(),
        operator: operator.clone(),
        redacted: false,
        cluster: Cluster {
            name: "ha".into(),
            id: "6b0d6a51-3a3f-4f0e-9a55-2f7d1c1e8a10".into(),
            file_sha256: "9c1d".repeat(16),
        },
        shared: Some(SharedDirectory {
            path: "/grdata".into(),
            storage: "glusterfs".into(),
            source: "10.99.0.31:/data".into(),
            nodes: names("manage compute"),
            mounted: names("manage compute"),
        }),
        addresses: vec![VirtualAddress {
            address: "10.99.0.100".into(),
            purpose: "users".into(),
            nodes: names("gateway"),
            holders: vec!["manage01".into()],
        }],
        verification: Some(Verification {
            at: "2026-05-02T08:00:40Z".into(),
            operator,
            file_sha256: "9c1d".repeat(16),
            checks: checks(&nodes),
            assets: assets(&nodes),
        }),
        relaxed: vec![
            Relaxed {
                name: "cpu".into(),
                title: Some(title("number of processors", "处理器数量")),
            },
            Relaxed {
                name: "memory".into(),
                title: Some(title("size of the memory", "内存大小")),
            },
            Relaxed {
                name: "time-sync".into(),
                title: Some(title("time synchronisation", "时间同步")),
            },
        ],
        plugins: plugins(),
        runs: vec![small, drill, first],
        drills: drills(),
        acceptance: acceptance(),
        nodes,
    }
}

/// A cluster file with which nothing was done yet.
pub fn empty() -> Report {
    let mut report = complete(2);
    for node in &mut report.nodes {
        (node.reached, node.system) = (None, None);
    }
    report.verification = None;
    report.runs.clear();
    report.drills.clear();
    report.addresses[0].holders.clear();
    report.shared.as_mut().unwrap().mounted.clear();
    for line in &mut report.acceptance {
        (line.result, line.checks, line.passed) = ("unknown".into(), 0, 0);
        line.drills.clear();
    }
    report
}

/// The first apply failed. What follows was never verified.
pub fn half_built() -> Report {
    let mut report = empty();
    let mut run = apply(&report.nodes);
    run.steps.truncate(40);
    run.end = Some("failed".into());
    let last = run.steps.last_mut().unwrap();
    last.end = Some("failed".into());
    last.detail =
        "package.not-found: no repository has keepalived\nE: Unable to locate package keepalived"
            .into();
    report.runs = vec![run];
    report
}

/// A drill failed and left its node faulty, and checks fail since.
pub fn failed_drill() -> Report {
    let mut report = complete(2);
    let drill = &mut report.drills[0];
    (drill.passed, drill.restored) = (false, false);
    drill.detail = "address: outage of 2410 ms, but at most 300 ms are allowed; the node could not be restored: manage01 did not answer".into();
    let monitor = &mut drill.monitors[0];
    monitor.outage_ms = Some(2410);
    monitor.answers_ms = answers(20, 6000, &[(8, 2410)]);
    report.drills[1].passed = false;
    report.drills[1].detail = "address: no answer during the whole fault".into();
    report.drills[1].monitors[0].outage_ms = None;
    report.drills[1].monitors[0].fail_back_ms = None;
    report.drills[1].monitors[0]
        .answers_ms
        .retain(|at| *at <= 0);
    report.runs[1].end = Some("failed".into());
    report.runs.remove(0);
    report.nodes[0].reached = Some(false);
    report.nodes[0].system = None;
    report.addresses[0].holders = vec!["manage02".into()];
    for check in &mut report.verification.as_mut().unwrap().checks {
        if check.node.as_deref() == Some("manage01") {
            check.result = "unknown".into();
            check.detail = "cannot reach root@10.99.0.11:22: timed out".into();
        }
        if check.id == "one-holder" {
            check.result = "failed".into();
            check.detail = "manage02 has 10.99.0.100, but manage01 should have it".into();
        }
        if check.id == "heal" {
            check.result = "warned".into();
            check.detail = "12 files".into();
        }
    }
    for line in &mut report.acceptance[3..4] {
        (line.result, line.passed) = ("failed".into(), 6);
    }
    report
}

/// Text from nodes and files is not escaped here: only the command line knows which characters are hidden.
pub fn html(report: &Report, language: Language) -> String {
    let page = Page {
        language,
        zone: TimeZone::UTC,
        escape_hidden: str::to_owned,
    };
    page.html(report)
        .unwrap_or_else(|error| panic!("{error:#}"))
}
