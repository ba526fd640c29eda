//! Keeps system updates from restarting the cluster's services, and reports the nodes that need a reboot afterwards.

use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Finding};

const FOLDER: &str = "/etc/needrestart/conf.d";
/// Number of units in a warning.
const MAX_NAMED: usize = 5;

fn exemptions() -> FileSpec {
    file(format!("{FOLDER}/arcus.conf")).content(include_str!("needrestart.conf"))
}

/// Red Hat's family restarts no service after an update of a library.
fn may_have_needrestart(os: &Observed<Os>) -> bool {
    os.known().and_then(Family::of) != Some(Family::RedHat)
}

/// A node without needrestart gets the file too, because the operator can install the program at any time.
pub fn plan(node: &Node, os: &Observed<Os>, plan: &mut Plan) {
    if !may_have_needrestart(os) {
        return;
    }
    let parent = (plan.directory("needrestart-parent", node, "/etc/needrestart", 0o755)).known(os);
    let folder = (plan.directory("needrestart-folder", node, FOLDER, 0o755)).after([&parent]);
    plan.file("needrestart", node, exemptions())
        .title("exempt the services of the cluster from needrestart")
        .after([&folder]);
}

probes! {
    pub struct Facts() {
        os: Observed<Os> = probe::os(),
        exempted: Observed<FileMatch> = probe::file_is(exemptions()),
        outdated: Observed<Output> = probe::query("updates", []),
    }
}

impl Facts {
    /// Both checks only warn: `arcus node reboot` refuses to start while a check fails.
    pub fn check(&self, node: &Node, checks: &mut Checks) {
        (checks.on(node, "updates")).evaluate(&self.outdated, needs_reboot);
        if may_have_needrestart(&self.os) {
            (checks.on(node, "needrestart")).evaluate(&self.exempted, |found| match found {
                FileMatch::Same => passed("the services of the cluster are exempt"),
                FileMatch::Differs | FileMatch::Absent => {
                    warned("an automatic update can restart the services of the cluster")
                }
            });
        }
    }
}

fn needs_reboot(output: &Output) -> Finding {
    if !output.is_ok() {
        return warned(format!("cannot be read: {}", output.error_text().trim()));
    }
    let text = output.text();
    let all = |kind: &str| Vec::from_iter(text.lines().filter_map(|it| it.strip_prefix(kind)));
    let mut reasons = Vec::new();
    if let Some(kernel) = all("kernel vmlinuz-").last() {
        reasons.push(format!("the kernel {kernel} was installed after the boot"));
    }
    if !all("requested").is_empty() {
        reasons.push("a package asks for a reboot in /run/reboot-required".into());
    }
    let units = all("replaced ");
    if !units.is_empty() {
        let (named, others) = units.split_at(units.len().min(MAX_NAMED));
        let mut names = named.join(", ");
        if !others.is_empty() {
            names += &format!(", and {} more", others.len());
        }
        reasons.push(format!(
            "replaced programs or libraries still run in {names}"
        ));
    }
    match reasons.is_empty() {
        true => passed("no reboot is needed"),
        false => warned(reasons.join("; ")),
    }
}
