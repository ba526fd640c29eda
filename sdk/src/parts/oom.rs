//! Protects a service, and the clients of FUSE mounts, from the kernel's OOM killer. Nothing restarts for that.
//!
//! The manifest must include `queries/oom.toml`, and permit to write the folders of the drop-ins.

use crate::prelude::*;
use crate::{Finding, Unit};

/// Guaranteed and node-critical pods have -997. The kernel adds 1 for each thousandth of the memory that a process uses,
/// so with -999 it would still kill a large brick before a small pod.
const SCORE: i32 = -1000;
/// What the query prints in a container. systemd ignores the setting there.
const REFUSED: &str = "refused\n";

/// What to protect on one node.
pub struct Protection<'a> {
    /// How the names of the processes begin, as in the manifest. It has no `-`.
    pub program: &'a str,
    /// The name of a unit.
    pub service: Option<&'a str>,
    /// Mount points.
    pub mounts: Vec<&'a str>,
}

impl Protection<'_> {
    fn targets(&self) -> Vec<String> {
        let group = self.service.map(|it| format!("/system.slice/{it}"));
        Vec::from_iter(self.mounts.iter().map(ToString::to_string).chain(group))
    }

    /// The probe for [`check`].
    pub fn ask(&self) -> Ask<Output> {
        probe::query("oom", self.targets().iter().map(String::as_str))
    }

    /// Adds drop-ins for later starts, and the step `oom` for the processes that already run.
    pub fn plan(&self, node: &Node, plan: &mut Plan) {
        let path = format!("/usr/local/sbin/arcus-oom-{}", self.program);
        let program = file(&path).content(include_str!("oom.sh")).mode(0o700);
        let mut requests = vec![self.ask().on(node)];
        let mut written = vec![plan.file("oom-program", node, program)];
        let mounts = self
            .mounts
            .iter()
            .map(|it| (Unit::name_of_mount(it), "Mount"));
        let service = self.service.map(|it| (it.to_owned(), "Service"));
        for (place, (unit, section)) in service.into_iter().chain(mounts).enumerate() {
            let folder = format!("/etc/systemd/system/{unit}.d");
            let folder = plan.directory(&format!("oom-folder-{place}"), node, folder, 0o755);
            let drop_in = Unit::drop_in()
                .section(section)
                .set("OOMScoreAdjust", SCORE);
            let drop_in = drop_in.file(format!("{unit}.d/oom-arcus-no-restart.conf"));
            requests.push(probe::file_is(drop_in.clone()).on(node));
            written.push(
                plan.file(&format!("oom-unit-{place}"), node, drop_in)
                    .after([&folder]),
            );
        }
        plan.command(
            "oom",
            node,
            [vec![path, "set".into()], self.targets()].concat(),
        )
        .until(requests, "its processes have the lowest OOM score", 10)
        .title(format!("protect {} from the OOM killer", self.program))
        .after(&written);
    }
}

/// `Err`: what lacks the protection although it could have it.
fn outcome(output: &Output) -> Result<Finding, String> {
    match output.text().as_str() {
        _ if !output.is_ok() => Err(String::from_utf8_lossy(&output.stderr).trim().into()),
        "" => Ok(passed("the kernel kills pods first")),
        REFUSED => Ok(passed(
            "none: the kernel allows no lower score here, as in a container",
        )),
        text => Err(format!(
            "not protected: {}",
            Vec::from_iter(text.lines()).join(", ")
        )),
    }
}

/// Evaluates `oom`.
pub fn is_protected<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    if !case.files_match()? {
        return unmet("systemd has no OOM score for it");
    }
    Ok(outcome(case.query("oom")?).map(drop)?)
}

/// Adds the check `oom`, which only warns. Other checks report a node that does not answer.
pub fn check(node: &Node, answer: &Observed<Output>, checks: &mut Checks) {
    let finding = match answer {
        Known(output) => outcome(output).unwrap_or_else(warned),
        Unknown(problem) if problem.code == "query.missing" => warned("it is not installed"),
        Unknown(_) => return,
    };
    checks.on(node, "oom").is(finding);
}

/// Simulates the program on the fake cluster. `oom` in the memory of a machine is what its check prints.
#[cfg(not(target_family = "wasm"))]
pub fn simulate(world: &mut crate::fake::World, run: &crate::fake::Invocation) -> Option<Output> {
    let program = run.argv.first().filter(|it| it.contains("/arcus-oom-"))?;
    world.read(&run.node, program)?;
    let memory = &mut world.machine(&run.node).memory;
    if run.argv[1] == "set" {
        memory.retain(|key, value| key != "oom" || value == REFUSED);
    }
    Some(run.prints(memory.get("oom").cloned().unwrap_or_default()))
}
