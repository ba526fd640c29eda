//! A command that systemd runs every hour on several nodes, on each at another minute.

use crate::{Checks, Cluster, FileSpec, Plan, Planned, failed, file, passed, probe};
use arcus_contract::facts::FileMatch;
use arcus_contract::types::Node;

/// The manifest must allow the files `NAME.service` and `NAME.timer` in /etc/systemd/system, and the unit `NAME.timer`.
pub struct Hourly<'a> {
    /// Name of both units, without suffix.
    pub name: &'a str,
    /// What the command does, for `systemctl status`.
    pub description: &'a str,
    /// The command as in `ExecStart`.
    pub command: String,
    /// The nodes that run it.
    pub nodes: Vec<&'a Node>,
}

impl Hourly<'_> {
    /// The unit of the timer.
    pub fn unit(&self) -> String {
        format!("{}.timer", self.name)
    }

    fn path(&self, kind: &str) -> String {
        format!("/etc/systemd/system/{}.{kind}", self.name)
    }

    fn files(&self, node: &Node) -> [FileSpec; 2] {
        let place = self.nodes.iter().filter(|it| it.name < node.name).count();
        // In steps of 7 minutes after the first three, so that a node keeps its minute when others are added after it.
        let minute = (place % 3 * 20 + place / 3 * 7 + 3) % 60;
        let head = format!(
            "# Written by Arcus.\n[Unit]\nDescription={}\n\n",
            self.description
        );
        [
            file(self.path("service")).content(format!(
                "{head}[Service]\nType=oneshot\nNice=10\nExecStart={}\n",
                self.command
            )),
            file(self.path("timer")).content(format!(
                "{head}[Timer]\nOnCalendar=*:{minute:02}\n\n[Install]\nWantedBy=timers.target\n"
            )),
        ]
    }

    /// Adds the steps of one node. The timer starts after `after`.
    pub fn plan(&self, node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
        let [service, timer] = self.files(node);
        let written = [
            plan.file("timer-service", node, service),
            plan.file("timer-unit", node, timer),
        ];
        let started = plan.service("timer", node, self.unit());
        started.after(&written).after(after)
    }

    /// Adds the steps that remove the timer from a node.
    pub fn remove(&self, node: &Node, plan: &mut Plan) -> Planned {
        let stopped = plan
            .service("stop-timer", node, self.unit())
            .stopped()
            .disabled();
        let removed = plan
            .absent("forget-timer-service", node, self.path("service"))
            .after([&stopped]);
        plan.absent("forget-timer-unit", node, self.path("timer"))
            .after([&removed])
    }

    /// Adds the check `id` on each node: the timer runs, also after a reboot, and `programs` are as Arcus wrote them.
    pub fn verify<C>(
        &self,
        cluster: &Cluster<C>,
        id: &str,
        programs: &[FileSpec],
        checks: &mut Checks,
    ) {
        let mut batch = cluster.batch();
        let seen = batch.each_of(self.nodes.iter().map(|node| {
            let files = self.files(node).into_iter().chain(programs.iter().cloned());
            (
                *node,
                (
                    probe::service(self.unit()),
                    Vec::from_iter(files.map(probe::file_is)),
                ),
            )
        }));
        let seen = batch.send().take(seen);
        for node in &self.nodes {
            let (unit, files) = seen.of(node);
            let files: crate::Observed<Vec<_>> = files.iter().cloned().collect();
            let runs =
                unit.is_known_and(|it| it.as_ref().is_some_and(|it| it.active && it.enabled));
            checks.on(node, id).evaluate(&files, |files| {
                if !runs {
                    failed(format!("{} does not run, or is not enabled", self.unit()))
                } else if files.iter().any(|found| *found != FileMatch::Same) {
                    failed(format!("files of {} are changed or missing", self.unit()))
                } else {
                    passed(format!("{} runs", self.unit()))
                }
            });
        }
    }
}
