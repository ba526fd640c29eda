//! A command that systemd runs every hour on several nodes, on each at another minute.

use crate::prelude::*;
use crate::{FileSpec, Unit};

probes! {
    /// The timer on one node. As a field of [`probes!`], it saves the round trip of [`Hourly::verify`].
    pub struct Installed(timer: &Hourly, node: &Node, programs: &[FileSpec]) {
        unit: Observed<Option<ServiceFact>> = probe::service(timer.unit()),
        files: Observed<Vec<FileMatch>> =
            Vec::from_iter(timer.files(node).iter().chain(programs).cloned().map(probe::file_is))
                .convert(Observed::from_iter),
    }
}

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
    /// Adds a command that runs after the earlier ones have succeeded.
    pub fn then(mut self, command: &str) -> Self {
        self.command += &format!("\nExecStart={command}");
        self
    }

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
        let service = Unit::new(self.description)
            .section("Service")
            .set("Type", "oneshot")
            .set("Nice", 10);
        [
            // Not with `set`: the command can have further lines.
            file(self.path("service")).content(format!("{service}ExecStart={}\n", self.command)),
            Unit::new(self.description)
                .section("Timer")
                .set("OnCalendar", format!("*:{minute:02}"))
                .wanted_by("timers.target")
                .file(self.unit()),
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
        let ask = |node| Installed::ask(self, node, programs);
        let seen = cluster.survey(survey::each_of(self.nodes.iter().copied(), ask));
        for node in &self.nodes {
            self.check(checks, node, id, seen.of(node));
        }
    }

    /// Adds the check of [`Hourly::verify`] for one node.
    pub fn check(&self, checks: &mut Checks, node: &Node, id: &str, seen: &Installed) {
        let Installed { unit, files } = seen;
        let runs = unit.is_known_and(|it| it.as_ref().is_some_and(|it| it.active && it.enabled));
        checks.on(node, id).evaluate(files, |files| {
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
